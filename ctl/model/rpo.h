/* Shows what may be lost with a site: how far the records lag behind its mail stores, and which
 * mail only that site has. Each of these is one line. The numbers come from the counters that the
 * leaders put into the view. Pure, except that it writes to the screen. */
#ifndef MQ_CTL_MODEL_RPO_H
#define MQ_CTL_MODEL_RPO_H

#include "ctl/model/cluster_view.h"
#include "ctl/output/screen.h"
#include "proto/queue_cover.h"

/* A note for each site whose mail is not all copied, and "mail" in the data. */
void rpo_show_lag(const struct cluster_view *v, struct screen *s);
/* Lines, and "rpo" in the data. */
void rpo_show(const struct cluster_view *v, struct screen *s);
/* For the short screen of `status`: a table with the mail hosts and the users of each site, and a
 * line for each site whose mail host is not up. */
void rpo_show_hosts(const struct cluster_view *v, struct screen *s);
/* How far each store of a third site is behind. */
void rpo_show_third(const struct cluster_view *v, struct screen *s);
/* A new object with its state, its sentence and its numbers. */
json_t *rpo_cover_json(const struct queue_cover *c);

#endif
