/* Checks a command before it becomes part of an entry, and a query before it runs. Each is decoded
 * within bounds of memory. The check refuses what this feature level does not know, because
 * replicas could apply it differently. It also refuses an asker without the right (node/rights.h).
 * Pure. */
#ifndef MQ_NODE_COMMAND_CHECK_H
#define MQ_NODE_COMMAND_CHECK_H

#include "base/buffer.h"
#include "node/rights.h"

struct command_needs {
    uint32_t level; /* the cluster must have it */
    uint32_t cost;  /* the most that applying it may cost (storage/cost.h) */
    bool audited;   /* node/request/audit.h */
    bool reports;   /* a feed says it before it reports a user */
    bool layout;    /* it has a new one, which the node must check against its own */
};
struct query_needs {
    const char *reader; /* as rights_query() */
    bool audited;
    bool reports;
};

/* OK fills out_needs. Otherwise MALFORMED, INVALID, TOO_BIG, VERSION or DENIED. */
enum status command_check(struct bytes command, const struct asker *a,
                          struct command_needs *out_needs, struct error *e);
enum status query_check(struct bytes query, const struct asker *a, struct query_needs *out_needs,
                        struct error *e);

#endif
