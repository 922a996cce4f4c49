/* Carries out what pair_plan.h decides. A handle; one in each node. Each data node gathers the
 * facts, so that it can explain them. Only the leader of the directory acts:
 *
 *   a new stage   one SettingSet, which the directory refuses if any setting has changed since
 *   TAKEN         one HomeMove for each shard. A shard follows it once, whoever sends it.
 *                 Then the order for the queue of the lost host (proto/queue_order.h)
 *   a return      one HomeMove for each shard, which moves nobody twice. Then one SettingSet
 *
 * After any failure the next look finds what is left to do. So the next leader goes on. */
#ifndef MQ_NODE_FAILOVER_ARBITER_H
#define MQ_NODE_FAILOVER_ARBITER_H

#include "base/settings.h"
#include "node/failover/grants.h"
#include "node/failover/pair_words.h"
#include "node/failover/pairs.h"

struct arbiter_order {    /* of one shard */
    uint64_t asked, done; /* numbers of the pair; asked 0: nothing is under way */
};

struct arbiter {
    struct grants grants; /* the owner sets its service; all else is zero at first */
    uint64_t started_ms, looked_ms;
    uint64_t sturdy_ms[PAIRS_MAX]; /* when the quorum last could lose one of these two sites */
    uint64_t unwell_ms[PAIRS_MAX]; /* when the wait for a return last began anew */
    uint64_t viewed_ms;
    uint64_t empty_at[PAIRS_MAX]; /* the number of a record whose first store had no users */
    bool wants_view, caught_up[PAIRS_MAX];
    struct arbiter_order orders[PAIRS_MAX][SHARDS_MAX];
    bool writes;
};

void arbiter_tick(struct arbiter *a, uint64_t now_ms);
/* True once a second while a takeover or a return is to come. The owner then calls
 * arbiter_see(). */
bool arbiter_wants_view(struct arbiter *a, uint64_t now_ms);
void arbiter_see(struct arbiter *a, const Mq__StatusView *v);

struct arbiter_view {
    Mq__PairView *pointers[PAIRS_MAX];
    char *alone[SETTING_LIST_MAX];
    struct arbiter_row {
        struct pair pair;
        Mq__PairView view;
        char *stores[2], *returning[2];
        Mq__Predicate conditions[PAIR_CONDITIONS], *pointers[PAIR_CONDITIONS];
        char texts[PAIR_CONDITIONS][PAIR_WORDS_SIZE];
    } rows[PAIRS_MAX];
};

/* Gives the status its pairs, which it then borrows from `room`. */
void arbiter_explain(const struct arbiter *a, struct arbiter_view *room, Mq__StatusView *status);

#endif
