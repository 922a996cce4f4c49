/* Which entries stay in a log after a checkpoint, because others may need them.
 *
 * If a data replica cuts too early, another one needs a snapshot of the whole state. If a witness
 * cuts too early, mail may be lost. A witness keeps no state, so the entries that it cuts exist
 * only on data replicas. When those are destroyed, a majority without these entries is left, and no
 * node can go on.
 *
 * The leader knows how far each voter is. With its AppendEntries it sends three levels to all
 * members (keep_levels), and each member decides about its own log (keep_after). 0 means "not known
 * yet", because a new leader has not heard every voter. Then nothing is cut. */
#ifndef MQ_RAFT_RULES_KEEP_H
#define MQ_RAFT_RULES_KEEP_H

#include <stdbool.h>
#include <stdint.h>

#include "base/identity.h"

struct keep_levels {
    uint64_t lowest; /* every voter has all up to here on its disk */
    uint64_t safe;   /* so many data voters have it that no loss which leaves a majority takes it */
    uint64_t reached; /* every data voter that is in contact has it */
};

struct keep_voter {
    bool data;         /* it keeps the state */
    bool reached;      /* it is in contact */
    const char *site;  /* borrowed */
    uint64_t match;    /* on its disk; 0: not known */
    uint64_t fetching; /* index of the snapshot that it fetches; 0: none */
};

/* The levels for a shard's voters, as its leader knows them. No level lies above commit. */
struct keep_levels keep_levels(const struct keep_voter *voters, unsigned n, uint64_t commit);

struct keep_view {
    uint64_t index; /* of the checkpoint: all up to it might be cut */
    struct keep_levels levels;
    bool witness;        /* it keeps no state */
    bool protects;       /* it cuts nothing that is not safe: the leader refuses writes instead */
    uint64_t held_bytes; /* of the log, by what the level that counts here keeps */
    uint64_t limit_bytes;
};

/* The level that counts while there is room: `safe` for a witness, `reached` for others. */
uint64_t keep_wanted(const struct keep_view *v);
/* Entries above the returned index must stay. */
uint64_t keep_after(const struct keep_view *v);
/* True when the log of a witness has no more room for entries that a data site lacks. */
bool keep_full(const struct keep_view *v);

/* A replica that lost its state takes no checkpoint. So its entries hold back the log that all
 * shards of the node share. But it still votes with them, and another voter may need them. */
struct keep_lost {
    uint64_t index;    /* committed, and on its disk */
    uint64_t safe;     /* as in keep_levels, with this replica's log not counted */
    uint64_t fetching; /* index of the snapshot that it fetches, or 0; the log must go on there */
    uint64_t held_bytes, limit_bytes;                   /* of the log, by all that it has */
    uint64_t snapshot_held_bytes, snapshot_limit_bytes; /* by what comes after that snapshot */
};

/* Entries up to the returned index may go; 0: none. */
uint64_t keep_lost(const struct keep_lost *v);

#endif
