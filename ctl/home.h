/* The homes of users, as the shards have them. */
#ifndef MQ_CTL_HOME_H
#define MQ_CTL_HOME_H

#include "ctl/ctl.h"

#define STORES_SHOWN 64u
#define NAME_SIZE    256u

/* What one store has of a user, over all mailboxes that the record has. */
struct share {
    char store[NAME_SIZE];
    uint64_t mailboxes, messages, diverged;
    uint64_t stranded;   /* no other site has them */
    uint64_t missing_ms; /* since when it lacks messages; 0: it lacks none in its mailboxes */
};

struct subject {
    const char *user;
    char home[NAME_SIZE], next[NAME_SIZE]; /* empty: none */
    uint64_t generation, since_ms;
    uint32_t mend; /* enum mend */
    uint64_t mailboxes, messages, held;
    struct share of[STORES_SHOWN];
    unsigned stores;
};

/* Sums up the record of one user. user: borrowed by *out_u. */
enum status home_look(struct ctl *c, const char *user, struct call_answer *a, struct subject *out_u,
                      enum exit_code *out_code);
/* All zero if the store has nothing of the user. */
struct share home_share(const struct subject *u, const char *store);

typedef void each_home(void *arg, const Mq__Home *h, const Mq__FoundingShard *shard);

/* Calls `each` for the users of all shards; with a store, only for those whose home, or next home,
 * it is (NULL: all). */
enum status homes_each(struct ctl *c, const char *store, struct call_answer *a, each_home *each,
                       void *arg, enum exit_code *out_code);

#endif
