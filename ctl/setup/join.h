/* The join file (proto/join.proto). `member add` and `member replace` write it where the CA is, and
 * `clusterctl join` unpacks it on the new machine. */
#ifndef MQ_CTL_SETUP_JOIN_H
#define MQ_CTL_SETUP_JOIN_H

#include <limits.h>

#include "ctl/client/ctl.h"

struct invitation {
    char path[PATH_MAX];
    char part[PATH_MAX]; /* its name while the cluster may still refuse the layout */
};

/* Issues a certificate, notes its date in n, which is a node of the layout, and writes the file.
 * Fails as cert_issue does, with NOT_FOUND without the log key, or with NO_MEMORY. */
enum status invitation_begin(struct invitation *i, const struct ctl *c, const Mq__Layout *layout,
                             Mq__LayoutNode *n, struct error *e);
/* Gives the file its name, or removes it. Fails with an error of the disk. */
enum status invitation_end(struct invitation *i, bool taken, struct error *e);

#endif
