/* Decides how to make the directory and the shards agree about one user. They disagree after a node
 * has died in the middle of a change, and after a restore: a backup has each shard at another time.
 *
 * The record of a user is in a shard, so the directory follows the shards. If several shards have
 * the user, one of them keeps the record. A removal or move that has begun is finished.
 *
 * A plan is one action. The caller carries it out, asks all shards again, and plans again. No other
 * change of this user may be under way (node/admin/assigner.h). Pure. */
#ifndef MQ_NODE_USER_REPAIR_H
#define MQ_NODE_USER_REPAIR_H

#include <stdbool.h>

#include "base/identity.h"

enum presence {
    PRESENCE_ABSENT,
    PRESENCE_LIVES,
    PRESENCE_LEFT,   /* the user's mail was deleted everywhere a month ago */
    PRESENCE_GOES,   /* a removal or move has begun */
    PRESENCE_UNKNOWN /* the shard has not answered */
};

struct user_facts {
    shard_id listed; /* by the directory; 0: it lacks the user */
    uint32_t flags;  /* of the directory: USER_OWNER_APPLIED, USER_RENAMING */
    struct user_in_shard {
        enum presence presence;
        shard_id moves_to; /* 0: the user does not move */
        bool entries;      /* of the dictionary, which no feed can report again */
    } in[SHARDS_MAX];
};

enum user_action {
    USER_ACTION_NONE,   /* all agree, or a shard must answer first */
    USER_ACTION_LIST,   /* the directory notes that the shard has the user */
    USER_ACTION_RELIST, /* the directory names this shard instead of another one */
    USER_ACTION_UNLIST, /* the directory forgets the name */
    USER_ACTION_ASSIGN, /* the shard gets a new user */
    USER_ACTION_ADOPT,  /* the shard gets a user whose record is lost, without a site for a home */
    USER_ACTION_FINISH, /* the shard finishes the removal or move */
    USER_ACTION_DROP    /* the shard forgets the user, and passes the user to no other shard */
};

struct user_repair {
    enum user_action action;
    shard_id shard;
};

struct user_repair user_repair_plan(const struct user_facts *f);

#endif
