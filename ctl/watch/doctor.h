/* Gathers the facts for the checks (check.h). `clusterctl doctor` and `incident close` use them. */
#ifndef MQ_CTL_WATCH_DOCTOR_H
#define MQ_CTL_WATCH_DOCTOR_H

#include "ctl/client/ctl.h"
#include "ctl/watch/check.h"

struct doctor {
    struct checkup facts;
    struct cluster_settings settings;
    json_t *backup, *drill, *accepted; /* from the journal; owned */
    struct screen stores;              /* has the messages of copy_check */
    struct outcome outcomes[CHECKS_MAX];
};

/* Takes the facts of c->view, the settings and the queues. The caller frees *out_d, also after a
 * failure. */
enum status doctor_new(struct ctl *c, struct doctor **out_d);
void doctor_free(struct doctor *d);

#endif
