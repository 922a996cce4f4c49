/* The homes of users, as the shards have them. */
#ifndef MQ_CTL_MAIL_HOME_H
#define MQ_CTL_MAIL_HOME_H

#include "ctl/client/ctl.h"

struct store_ages;

#define STORES_SHOWN 64u
#define NAME_SIZE    256u

/* What one store has of a user, over all mailboxes that the record has. */
struct holding {
    char store[NAME_SIZE];
    uint64_t mailboxes, messages, diverged; /* messages: without the damaged ones */
    uint64_t damaged;
    uint64_t stranded;   /* the home lacks them */
    uint64_t missing_ms; /* since when it lacks messages; 0: it lacks none in its mailboxes */
};

struct subject {
    const char *user;
    char home[NAME_SIZE], next[NAME_SIZE]; /* empty: none */
    char repair_store[NAME_SIZE];          /* empty: the partner */
    uint64_t generation, since_ms, repair_ms;
    char site[NAME_SIZE];  /* where the user belongs */
    uint32_t stage;        /* enum move_stage */
    uint32_t repair;       /* enum repair */
    uint32_t account;      /* enum account_state */
    bool uncopied;         /* the account is absent, and has mail at one site only */
    bool has_former_inbox; /* the home lacks it, and it may be another person's */
    bool undeletes;        /* that is what the repair is for */
    uint64_t mailboxes, messages, held, damaged;
    struct holding of[STORES_SHOWN];
    unsigned stores;
};

/* Sums up the record of one user. user: borrowed by *out_u. */
enum status home_look(struct ctl *c, const char *user, struct subject *out_u);
/* For the plan of a command that opens mail which may be a former owner's. */
void home_warn_of_former(struct screen *s, const char *user);
/* u: valid for the call. */
typedef enum status each_subject(void *arg, const struct subject *u, const Mq__LayoutShard *shard);
/* The same, page by page, for all users who have a home. With a store, only for those whose home it
 * is (NULL: all). repairs: only for those with an open repair. An error of `each` ends it. */
enum status home_look_each(struct ctl *c, const char *store, bool repairs, each_subject *each,
                           void *arg);
/* All zero if the store has nothing of the user. */
struct holding home_holding(const struct subject *u, const char *store);
/* Is it unknown what this store lacks now of the user's mail at the home? */
bool home_counts_are_old(const struct store_ages *ages, const struct subject *u, const char *store);

typedef enum status each_home(void *arg, const Mq__Home *h, const Mq__LayoutShard *shard);

/* Calls `each` for the users of all shards; with a store, only for those whose home, or next home,
 * it is (NULL: all). An error of `each` ends it. */
enum status homes_each(struct ctl *c, const char *store, each_home *each, void *arg);

#endif
