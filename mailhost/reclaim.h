/* Serves users again whom an automatic failover has closed here, and whom the next home has not
 * opened. A handle; one in each feed.
 *
 *   the host is back -> a visit has reported all of the user -> the record shows that this store
 *   has lost nothing -> HomeSet names this store again
 *
 * That command raises the generation, so the record refuses a late confirmation of the next home.
 * If that confirmation comes first, the record refuses the command, and the user has moved. After
 * any failure the user has another turn. A failover of an operator is never taken back. */
#ifndef MQ_MAILHOST_RECLAIM_H
#define MQ_MAILHOST_RECLAIM_H

#include "mailhost/cluster/user_record.h"
#include "mailhost/copy/homes.h"
#include "mailhost/mailbox/roster.h"

#define RECLAIM_USERS     16u  /* at the same time */
#define RECLAIM_LOOKS_MAX 256u /* at closed users, in one tick */
#define RECLAIM_AGAIN_MS  10000u

struct reclaim_user {
    struct reclaim *reclaim;
    struct user_record record;
    struct call command;
    uint64_t generation;
    bool is_whole; /* as far as the record is read */
};

struct reclaim {
    /* Set by the owner before; borrowed. All else is zero at first. */
    struct homes *homes;
    struct roster *roster;

    struct reclaim_user users[RECLAIM_USERS];
};

/* To be called often, while this host has a lease of the quorum and can serve users. */
void reclaim_tick(struct reclaim *r);

#endif
