/* What each store holds of the shards that this node leads, for its view. One job on a read thread
 * reads the counters in the shards' states (QueryStores) each HOLDINGS_MS. It scans only for the
 * names of users with held or large deletions, and only when these counters have changed. */
#ifndef MQ_NODE_HOLDINGS_H
#define MQ_NODE_HOLDINGS_H

#include "base/executor.h"
#include "base/identity.h"
#include "proto/api.pb-c.h"
#include "raft/rules/observation.h"

struct self;
struct shards;
struct replica;

#define HOLDINGS_MS       1000u
#define HOLDINGS_NAMES_MS 60000u /* a note ends by time, and a user may be renamed */
/* Rows of one shard. A store with mailboxes or users gets its own while there are fewer than the
 * first number. Other stores are summed by site, and the last row takes all further sites. */
#define HOLDINGS_STORES_MAX 24u
#define HOLDINGS_ROWS_MAX   32u

struct holding { /* the fields of mq.SiteHolding */
    char site[NAME_MAX_BYTES + 1], store[NAME_MAX_BYTES + 1];
    uint32_t stores, unpositioned;
    uint64_t complete_ms, heard_ms, homes, messages, sole_messages, sole_bytes;
    uint64_t waiting_messages, waiting_bytes, waiting_ms, waiting_after_ms;
};

struct full_table { /* a table in which an allowance is used up; table 0: none is full */
    uint32_t table; /* base/allowance.h */
    uint64_t used, max, held;
    char holder[NAME_MAX_BYTES + 1];
};

struct shard_holdings {
    bool known;
    uint32_t n;
    struct full_table full;
    struct deleted_mail deleted;
    uint64_t notes_changed; /* of the shard, when the names were read */
    uint64_t names_ms;      /* when all of them were read */
    struct holding sites[HOLDINGS_ROWS_MAX];
};

struct holdings {
    struct self *self;
    const struct shards *shards;
    struct job job;
    bool running;
    uint64_t asked_ms;
    uint32_t asked_n;
    struct holdings_ask {
        shard_id shard;
        struct replica *replica;
        struct shard_holdings found;
    } asked[SHARDS_MAX]; /* only the job touches it while it runs */
    struct shard_holdings by_shard[SHARDS_MAX];
};

void holdings_init(struct holdings *h, struct self *self, const struct shards *shards);
void holdings_tick(struct holdings *h, uint64_t now_ms);
/* Pure: adds the stores of an answer. */
void holdings_add(struct shard_holdings *s, const Mq__StoreSums *store);
/* NULL: no full table is known. Otherwise it fills `out` and returns it; strings are borrowed. */
Mq__FullTable *holdings_full(const struct holdings *h, shard_id shard, Mq__FullTable *out);
/* NULL: this node does not lead the shard, or has not asked yet. */
const struct shard_holdings *holdings_of(const struct holdings *h, shard_id shard);
/* Fills out, with room for HOLDINGS_ROWS_MAX; strings are borrowed. False: this node does not lead
 * the shard, or has not asked yet. */
bool holdings_view(const struct holdings *h, shard_id shard, Mq__SiteHolding *out, size_t *out_n);

#endif
