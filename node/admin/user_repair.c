#include "node/admin/user_repair.h"

#include "storage/record.h"

/* The shard that keeps the record; 0: none has it. A record that is about to end loses to any
 * other. Then dictionary entries count, because they exist nowhere else. The directory's choice
 * counts least. */
static shard_id find_keeper(const struct user_facts *f)
{
    shard_id keeper = 0;
    unsigned best = 0;
    for (shard_id s = 1; s < SHARDS_MAX; s++) {
        const struct user_in_shard *u = &f->in[s];
        unsigned rank = 1u + (s == f->listed ? 1u : 0u) + (u->entries ? 2u : 0u) +
                        (u->presence == PRESENCE_LIVES ? 4u : 0u);
        if ((u->presence == PRESENCE_LIVES || u->presence == PRESENCE_LEFT) && rank > best) {
            best = rank;
            keeper = s;
        }
    }
    return keeper;
}

/* The directory names a shard, and no shard that has answered has the user. */
static enum user_action plan_missing(const struct user_facts *f)
{
    if ((f->flags & USER_RENAMING) != 0) {
        return USER_ACTION_UNLIST; /* the record has the other name */
    }
    if ((f->flags & USER_OWNER_APPLIED) == 0) {
        return USER_ACTION_ASSIGN;
    }
    for (shard_id s = 1; s < SHARDS_MAX; s++) {
        if (f->in[s].presence == PRESENCE_UNKNOWN) {
            return USER_ACTION_NONE;
        }
    }
    /* A backup can miss a moving user in both shards. A removal looks the same. */
    return USER_ACTION_ADOPT;
}

struct user_repair user_repair_plan(const struct user_facts *f)
{
    enum presence listed = f->listed != 0 ? f->in[f->listed].presence : PRESENCE_ABSENT;
    shard_id keeper = find_keeper(f);
    if (listed == PRESENCE_UNKNOWN) {
        return (struct user_repair){USER_ACTION_NONE, 0};
    }
    if (keeper != 0 && f->listed != 0 && f->listed != keeper) {
        return (struct user_repair){USER_ACTION_RELIST, keeper};
    }
    if (keeper != 0 && (f->listed == 0 || f->flags != USER_OWNER_APPLIED)) {
        return (struct user_repair){USER_ACTION_LIST, keeper};
    }
    for (shard_id s = 1; s < SHARDS_MAX; s++) {
        const struct user_in_shard *u = &f->in[s];
        if (s != f->listed && u->presence != PRESENCE_ABSENT && u->presence != PRESENCE_UNKNOWN) {
            /* Only this shard knows the site of the home, and the next shard waits for the user. */
            bool awaited = f->listed != 0 && u->moves_to == f->listed && listed == PRESENCE_ABSENT;
            return (struct user_repair){awaited ? USER_ACTION_FINISH : USER_ACTION_DROP, s};
        }
    }
    if (f->listed == 0 || listed == PRESENCE_LIVES) {
        return (struct user_repair){USER_ACTION_NONE, 0};
    }
    return (struct user_repair){listed == PRESENCE_ABSENT ? plan_missing(f) : USER_ACTION_FINISH,
                                f->listed};
}
