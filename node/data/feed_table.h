/* The last status of each feed (mq.FeedStatus), in the memory of every node. The nodes pass each
 * status on (node/request/feed_relay.h). So every node has the newest one with its age, also after
 * the feed or its site is gone.
 *
 * Bounds: FEEDS_MAX feeds (host, store) of FEED_STATUS_BYTES_MAX each. One more feed takes the
 * slot of the feed that is silent longest, if that is over FEED_SILENT_MS; otherwise it is refused
 * FULL. A feed that is silent for FEED_FORGET_MS is forgotten. */
#ifndef MQ_NODE_FEED_TABLE_H
#define MQ_NODE_FEED_TABLE_H

#include "base/buffer.h"
#include "base/identity.h"
#include "proto/api.pb-c.h"
#include "proto/states.h"

#define FEEDS_MAX             128u
#define FEED_STATUS_BYTES_MAX (16u * 1024u)
#define FEED_STORE_BYTES_MAX  255u
#define FEED_PROBLEMS_MAX     16u
#define FEED_FORGET_MS        (24ull * 3600 * 1000)

struct feed_word {
    Mq__FeedStatus *status; /* owned */
    char node[NAME_MAX_BYTES + 1];
    uint64_t certificate_expires_ms; /* of the feed's connection, Unix time; 0: not known */
    uint64_t
        heard_ms; /* when that node heard it, on our monotonic clock; may lie before its start */
};

struct feed_table {
    struct feed_word words[FEEDS_MAX];
    uint32_t n;
};

/* Zeroed memory is an empty table. */
void feed_table_deinit(struct feed_table *t);
/* Keeps an encoded mq.FeedStatus that `node` heard age_ms ago. The feed's certificate ends at
 * certificate_expires_ms (0: not known). MALFORMED or TOO_BIG: it is no such status. OLD: a newer
 * one is known. FULL, NO_MEMORY. */
enum status feed_table_put(struct feed_table *t, struct bytes status, const char *node,
                           uint64_t certificate_expires_ms, uint64_t age_ms, uint64_t now_ms);
uint64_t feed_word_age_ms(const struct feed_word *w, uint64_t now_ms);
void feed_table_forget(struct feed_table *t, uint64_t now_ms);

#endif
