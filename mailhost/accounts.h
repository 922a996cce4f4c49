/* Keeps the record's word on each account true, and follows it. A handle; one in each feed. It
 * needs a cluster with FEATURE_LEVEL_ACCOUNTS.
 *
 *   a sweep, a visit or the record -> accounts_plan() -> the helper looks at the account
 *   (mailhost/helper/account.h) -> the home tells the record what has changed
 *
 * Dovecot cannot copy an absent account, so a problem names those that lack a whole copy. Another
 * one names those that were absent before the first look, and a third the copies that a failover
 * has left under a former name (mailhost/helper/orphans.h).
 *
 * One look runs at a time. After any failure the next sweep brings the user up again. */
#ifndef MQ_MAILHOST_ACCOUNTS_H
#define MQ_MAILHOST_ACCOUNTS_H

#include "mailhost/copy/homes.h"
#include "mailhost/dovecot/dsync.h"
#include "mailhost/mailbox/visit.h"

#define ACCOUNTS_TELLS      16u    /* commands at the same time */
#define ACCOUNTS_COUNT_MS   500u   /* between two counts, each of which reads all users */
#define ACCOUNTS_COPY_MS    60000u /* a copy that has gone so long before a fire was only lost */
#define ACCOUNTS_AWAITED_MS 5000u  /* a replay that waits says so more often */
#define ACCOUNTS_AGAIN_MS   (24u * 3600 * 1000) /* mail may move to another directory */

struct accounts_tell {
    struct call call;
    struct home_user *user;
    bool finds; /* it is HOME_FINDS */
};

struct accounts {
    /* Set by the owner before; borrowed. All else is zero at first. */
    struct homes *homes;
    struct roster *roster;
    const struct visit_world *world;
    const uint32_t *sweep; /* the last one that has named all users; 0: none has */
    /* Has all work on the user's mail ended? Dovecot would make a new INBOX for such work. */
    bool (*is_clear)(struct accounts *a, const char *user);

    bool is_on;             /* the owner may change these two at any time */
    bool copies;            /* false: only a user who is not open, or is doubted, gets a look */
    struct list due, later; /* later: due again at the next tick */
    struct dsync helper;
    struct home_user *user;           /* of the look under way; NULL: there is none */
    struct account_question question; /* of that look */
    struct uuid inbox;
    const struct home_user *named; /* in the problem; NULL: there is none */
    bool recounts;                 /* the problem may be out of date */
    uint64_t count_ms;             /* it is not renewed before then */
    struct home_user *any;         /* each order to the helper needs the name of a user */
    bool has_begun;                /* a search has been started */
    bool has_searched;             /* a search has shown whether there are orphans */
    uint32_t searched;             /* the sweep of the last search for orphans */
    uint64_t search_ms;            /* the next one is not before then */
    struct accounts_tell tells[ACCOUNTS_TELLS];
};

void accounts_start(struct accounts *a);
/* Something may have changed for this user, who goes before the others. */
void accounts_touch(struct accounts *a, struct home_user *u);
/* As accounts_touch(), but the user gets a look in any case. */
void accounts_doubt(struct accounts *a, struct home_user *u);
/* The user moves here, and this store lacks the home's INBOX. It may have that under a former name
 * of the account. Returns true until a look has searched there, and while that name has not ended.
 * accounts_doubt() brings a look. */
bool accounts_seek(struct accounts *a, struct home_user *u, struct uuid inbox);
/* False while the name may have another owner than the record says. */
bool accounts_know_owner(const struct accounts *a, const struct home_user *u);
/* The helper may have marked a copy with KEPT_WANTED. */
void accounts_search_soon(struct accounts *a);
void accounts_swept(struct accounts *a);
/* To be called often. */
void accounts_tick(struct accounts *a);
/* The memory stays until the loop has run out. */
void accounts_stop(struct accounts *a);

struct accounts_facts {
    bool at_home;
    bool missing;   /* the last sweep did not name the user, or Dovecot has told a visit so */
    bool reported;  /* a visit has found the mailboxes, and the INBOX is not replaced */
    bool outdated;  /* the INBOX is another one than at the last look, or that look is old */
    bool has_come;  /* this store has become the home since the last look */
    bool unsettled; /* an account of this name has ended, and this store may still have its mail */
    bool wakes;     /* the user waits for a raise, and has no order */
    bool forgotten; /* the record has no home of the user, as after `clusterctl user remove` */
    bool has_mail;  /* at the last look; perhaps in a directory that waits for its new name */
    bool renamed;   /* the record says that a renamed directory waits for its new name */
    bool was_renamed;  /* it said so at the last look */
    bool holds_differ; /* since the last look, a reason to keep an ended copy has come or gone */
    bool has_news;     /* the record lacks something else that the last look has found */
    bool unasked;      /* this store has found old mail under the name (struct account_answer) */
    bool asked;        /* the record has judged that mail */
    bool takes_over;   /* a failover brings the user here */
    bool looked;
    enum account_state found, recorded;
};
enum accounts_work { ACCOUNTS_NOTHING, ACCOUNTS_LOOK_AT_FILES, ACCOUNTS_LOOK };

/* These are pure. */
enum accounts_work accounts_plan(const struct accounts_facts *f);
bool accounts_must_tell(const struct accounts_facts *f);
bool accounts_must_ask(const struct accounts_facts *f);
bool accounts_must_reread(const struct accounts_facts *f);
/* The next Home.inbox of an open account. recorded: the present one. */
struct uuid accounts_former_inbox(const struct uuid *recorded, const struct account_answer *found);

#endif
