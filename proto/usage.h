/* A usage says how near the lag of mail, or a disk, is to its limit. It is 0 far from the limit,
 * and 1 where `status` turns yellow. The node makes its forecast from usages
 * (node/health/forecast.h), and Prometheus gets the same ones. Pure. */
#ifndef MQ_PROTO_USAGE_H
#define MQ_PROTO_USAGE_H

#include "proto/api.pb-c.h"

/* These numbers travel: only append. */
enum usage_kind {
    USAGE_COPY_LAG,  /* of a store: the wait of its oldest message, against copy.delay_max */
    USAGE_NODE_DISK, /* of a node, against 90 % of the disk */
    USAGE_MAIL_DISK, /* of a mail host, against 90 % less its reserve */
    USAGE_KEPT_DISK, /* the same, where kept mail has a disk of its own */
    USAGE_KINDS
};

/* object: borrowed from the view. */
typedef void each_usage(void *arg, enum usage_kind kind, const char *object, double usage);
/* v has its verdict. A usage that is not known now is left out. */
void usage_each(const Mq__StatusView *v, each_usage *each, void *arg);
/* For programs: "copy_lag", "node_disk", ...; "" for an unknown kind. */
const char *usage_name(uint32_t kind);

#endif
