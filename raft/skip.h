/* Skipping an entry that no replica can apply.
 *
 * An operator asks for it -> the leader, which is stopped before that entry, appends a *skip*: a
 * batch without commands whose header names the entry -> the skip commits, because a commit needs
 * no apply -> each replica looks ahead for skips, and applies the skip in the place of the entry.
 * That leaves a row.
 *
 * Later a replica comes to the skip itself. If it finds the row, nothing is left to do. Without the
 * row it has applied the entry, and its state differs from the others'. Then it goes back to its
 * own checkpoint, if that is older than the entry. Otherwise it takes a snapshot from beyond the
 * skip.
 *
 * Only a leader that is stopped itself appends a skip. So there is at least one state without the
 * entry. If that state is lost, and all others have applied the entry, they stop before the skip. A
 * skip is an entry like any other, and can be skipped, too. */
#ifndef MQ_RAFT_SKIP_H
#define MQ_RAFT_SKIP_H

#include "raft/log.h"

#define SKIPS_MAX 32u /* that one replica knows ahead; at one more it takes a snapshot */

struct skip {
    uint64_t index, term; /* of the entry that is skipped */
    uint64_t at;          /* index of the skip */
};

/* The skips in the log of one shard. Zeroed: the search has not begun. */
struct skips {
    uint64_t looked; /* entries up to here are looked at */
    uint32_t n;
    struct skip of[SKIPS_MAX];
};

/* Continues the search up to and including index `to`. Forgets skips at or below `applied`. */
void skips_look(struct skips *k, const struct log *l, shard_id shard, uint64_t applied,
                uint64_t to);
/* NULL: it is not skipped. */
const struct skip *skips_find(const struct skips *k, uint64_t index, uint64_t term);
/* Entry `index` could not be applied. Would a state at `from` get past it? Yes, if the entry is
 * skipped, or if it is itself a skip of an entry that this state has not applied. */
bool skips_pass(const struct skips *k, uint64_t index, uint64_t term, uint64_t from);

#endif
