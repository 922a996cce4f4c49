/* What `clusterctl doctor` needs of the commands about pairs of mail stores. */
#ifndef MQ_CTL_MAIL_COPY_H
#define MQ_CTL_MAIL_COPY_H

#include "ctl/client/ctl.h"

/* Compares the stores of c->view that copy to each other, or could be paired. The screen gets the
 * messages of ctl/model/copy_check.h. *out_pairs is increased by the number of pairs. */
enum status copy_compare(struct ctl *c, struct screen *s, unsigned *out_pairs);

#endif
