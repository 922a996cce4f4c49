/* What a feed must know without the nodes: its cluster, its partner, the mode, its pair, the
 * revoked certificates, and the home of each user. A handle; one in each feed. It keeps all this in
 * a synced file (state_file.h).
 *
 *   the watch    asks each shard which homes have changed, every HOMES_WATCH_MS
 *   a question   asks for one user, if the gate does not know the user or the sender as its home
 *   homes_plan   decides what a row of the record changes here
 *   homes_admit  decides whether a store may write a user's mail to this one
 *
 * A home changes only for a higher generation. So a record that was restored from a backup, or has
 * forgotten a user, cannot turn the direction round. The user is *disputed* then: the copying goes
 * on, and `status` asks an administrator to confirm the home.
 *
 * A user who is created while there is no quorum has no home yet. Neither feed can know which of
 * them should send, so the first copy of this user waits for the nodes. */
#ifndef MQ_MAILHOST_COPY_HOMES_H
#define MQ_MAILHOST_COPY_HOMES_H

#include "base/list.h"
#include "mailhost/base/feed_config.h"
#include "mailhost/base/problem.h"
#include "mailhost/cluster/call.h"
#include "mailhost/copy/state_file.h"
#include "mailhost/helper/dsync_order.h"
#include "proto/pair.h"
#include "proto/revoked.h"

#define HOMES_BUCKETS       32768u
#define HOMES_WATCH_MS      2000u
#define HOMES_HURRY_MS      150u   /* instead, while users move */
#define HOMES_MOVES_MS      10000u /* the watch hurries for so long after news of a move */
#define HOMES_ALONE_MS      4000u  /* without an answer to the watch for so long: homes_alone() */
#define HOMES_QUESTIONS_MAX 8u     /* at the same time */

/* The part of a user that the file has. */
struct known_home {
    char store[NAME_MAX_BYTES + 1];
    uint64_t generation; /* 0: the home is not known */
    uint64_t changed_ms; /* Home.changed_ms of the newest row that counted */
    bool closed; /* the user moves to or from this store. It serves no client, and admits no run */
    bool unraised; /* it came here while it was absent. No client is served before a takeover */
};

struct home_user {
    struct home_user *next; /* in its bucket */
    struct known_home home;
    uint64_t line;       /* the file has this home when it has synced so many lines */
    uint64_t read_ms;    /* replicated time of the newest answer; an older one may come later */
    uint64_t asked_ms;   /* when the last question that was answered began */
    uint64_t run_ms;     /* when the last run of its home was admitted here */
    struct list dispute; /* homes->disputed */
    bool homeless;       /* the last answer of the record named no home */
    bool unraised; /* Home.unraised. Such a home sends no mail, which may be another person's */
    bool gave_up;  /* it is closed for a move away from here, which the record has forgotten */
    /* While this store shall become the home (takeover.h), or give the user up (handover.h). */
    struct list move;  /* homes->moving */
    struct list leave; /* homes->leaving */
    struct list evict; /* homes->evicted: a failover takes the user from this store */
    char leaves_to[NAME_MAX_BYTES + 1];
    bool vouched;             /* Home.vouched */
    bool automatic;           /* the order is MOVE_AUTOMATIC */
    bool fails_over;          /* it is any move that is not planned */
    bool paused;              /* the map denies the user, who is not closed yet */
    uint64_t move_generation; /* that HomeConfirm must name */
    uint64_t not_before_ms;
    uint64_t reclaim_ms; /* for mailhost/reclaim.h: the next try */
    unsigned failures;
    struct {                         /* for mailhost/accounts.h */
        enum account_state recorded; /* these ten are as in the record */
        uint64_t ended_ms, unsure_ms;
        uint64_t moved_ms; /* to this home; 0: it is the first one */
        uint32_t absences;
        struct uuid inbox, successor;
        enum uncopied uncopied;
        bool doubted;
        struct renames renames;
        struct list renamed; /* homes->renamed: the user has renames */
        uint64_t anew_ms;    /* when the record has begun this home again; it is in the file */
        uint64_t forgot_ms;  /* replicated time. The safe times do not cover mail from before */
        struct account_answer found; /* by the last look of the helper */
        uint64_t found_ms;           /* since when the looks find that state */
        uint64_t looked_ms;          /* 0: there was no look */
        uint64_t settled_ms;         /* ended_ms at that look */
        struct uuid visited;         /* the INBOX, as the roster had it then */
        bool was_renamed;            /* one of the renames waited at that look */
        uint8_t dormant, old_home;   /* in the question of that look */
        bool was_home;               /* this store has been the home since that look */
        bool was_replaced;           /* the INBOX was replaced at that look */
        struct uuid offered;         /* the INBOX that the home's last run has brought */
        uint64_t offered_ms;         /* the first such run */
        struct uuid sought;          /* accounts_seek() */
        bool was_sought;
        bool lags;           /* the user waits in a failover, because this copy is behind */
        bool asked;          /* the record has judged the INBOX that this store has found */
        uint64_t awaited_ms; /* a replay last waited for the account then; or 0 */
        bool is_doubted;     /* accounts_doubt() */
        struct list due;
    } account;
    struct { /* for mailhost/routes.h */
        struct list changed, drain;
        uint64_t version, changed_ms, in_force_ms;
        bool kept_out;     /* by its last change */
        uint32_t sessions; /* how many were found here that should not be, in total */
    } route;
    char name[];
};

struct home_question {
    struct call call;
    char user[USER_NAME_MAX + 1];
    uint64_t began_ms;
};

/* Times of a store, by the clock of this host; 0: not known. */
struct store_times {
    uint64_t complete_ms; /* it has reported all that it had then */
    uint64_t safe_ms;     /* all mail up to then also has its copy */
};
enum { TIMES_OWN, TIMES_PARTNER, TIMES };

struct homes {
    /* Set by the owner before; borrowed. */
    uv_loop_t *loop;
    struct feed_config *config; /* its `cluster` follows the file */
    struct uplink *uplink;
    struct problems *problems;
    bool (*has_shard)(void *arg, shard_id shard); /* with users of this store */
    bool (*has_user)(void *arg, const char *user);
    /* The user has another home than before, or its `closed` or `unraised` has changed. */
    void (*changed)(void *arg, struct home_user *u);
    /* The record has a new row of the user. forgot: it has forgotten the user's mailboxes. */
    void (*told)(void *arg, struct home_user *u, bool forgot);
    void *arg;
    /* What the cluster has said about the partner (FeedAnswer). */
    char partner[SETTING_ITEM_MAX];
    uint64_t partner_version;
    enum failover_mode mode;
    struct pair_place place;
    uint64_t place_line;    /* the file has it when it has synced so many lines */
    struct uuid configured; /* [feed] cluster_id */
    bool recovered;         /* `clusterctl recover` has replaced the configured cluster */
    struct revoked revoked;
    struct state_file file;
    struct home_user *buckets[HOMES_BUCKETS];
    struct list disputed, moving, leaving, evicted, renamed;
    uint64_t disputed_n, moving_n, leaving_n, evicted_n, renamed_n;
    uint64_t reused_ms; /* the last time by which any name has gone to another owner; or 0 */
    struct store_times times[TIMES]; /* with shadows: of the last whole round of the watch */
    struct home_question questions[HOMES_QUESTIONS_MAX];
    struct {
        struct call call;
        shard_id shard; /* the one that is being asked, or comes next */
        uint8_t after[USER_NAME_MAX];
        size_t after_size;
        uint64_t first_page_ms;        /* replicated time, of this shard in this round */
        uint64_t since_ms[SHARDS_MAX]; /* replicated time: all earlier changes are known */
        enum { SHARD_UNASKED, SHARD_OF_OTHERS, SHARD_OURS } found[SHARDS_MAX];
        uint64_t next_ms, heard_ms, hurry_until_ms;
        /* When this round has begun, and the last one in which each shard has answered. */
        uint64_t began_ms, whole_ms;
        struct store_times times[TIMES]; /* of this round, so far */
        bool repeats;                    /* the next round reads all homes */
        bool fails, failed; /* a shard was silent: in this or the last round; in this round */
    } watch;
};

/* Reads the file, and sets config->cluster. [feed] cluster_id overrides the file: so root binds the
 * feed to another cluster. The homes stay then. CORRUPT, or another error of the disk. */
enum status homes_open(struct homes *h, struct error *e);
/* To be called often, until the feed closes. */
void homes_tick(struct homes *h);
/* After the loop has run out. */
void homes_deinit(struct homes *h);
/* A node has answered. The feed belongs to its cluster from now on: it had none, or `clusterctl
 * recover` has put this one in the place of its own. */
void homes_bind(struct homes *h, const struct uuid *cluster);
void homes_keep_partner(struct homes *h, const char *to, uint64_t version);
/* mode: FeedAnswer.mode. One that is not known changes nothing. */
void homes_keep_mode(struct homes *h, uint32_t mode);
void homes_keep_place(struct homes *h, const struct pair_place *place);
/* True when h->revoked has grown. */
bool homes_keep_revoked(struct homes *h, const Mq__FeedAnswer *a);

/* NULL: the home is not known. */
struct home_user *homes_find(const struct homes *h, const char *user);
/* The user whose name has this hash, as in struct rename; or NULL. */
struct home_user *homes_find_heir(const struct homes *h, uint64_t heir);
/* The former name of the account whose renamed directory waits for this name; or NULL. */
const struct home_user *homes_find_former(const struct homes *h, const char *user,
                                          struct uuid *out_inbox);
/* The names that the account with this INBOX has had before `user`. */
struct formers homes_formers(const struct homes *h, const char *user, struct uuid inbox);
/* May the store `from` write the user's mail to this one? The run waits since since_ms, by the
 * loop's clock. DONE: yes. AGAIN: a question or a sync is under way, so ask again soon. Else
 * NOT_HOME, NO_HOME or UNSURE. */
enum mail_end homes_admit(struct homes *h, const char *user, const char *from, uint64_t since_ms);
/* Asks the record for the user's home, if there is room for a question. */
void homes_ask(struct homes *h, const char *user);
/* In no order; also users whose home is not known. */
void homes_each(struct homes *h, void (*each)(void *arg, struct home_user *u), void *arg);
/* A sum of all users who have ever moved, or move now. Two hosts with the same sum know of the same
 * moves. 0: it would prove nothing, because this host does not route, or a third store may have
 * taken users. It looks at each user. */
uint64_t homes_moves(struct homes *h);
/* The user leaves. Only a later generation, or the end of the order, opens it again. */
void homes_close(struct homes *h, struct home_user *u);
/* The watch has no row of a removed user. So the last one counts as unread, and accounts.h asks. */
void homes_removed(struct homes *h, const char *user);
/* Call this when the record has mail of the user, and no home. */
void homes_forgotten(struct homes *h, const char *user);
/* The takeover of the user has ended. */
void homes_moved(struct homes *h, struct home_user *u);
static inline bool homes_synced(const struct homes *h, const struct home_user *u)
{
    return u->line <= h->file.synced;
}
/* Has this store given up the mail of each account with this name that has ended by then? */
static inline bool homes_settled(const struct home_user *u, uint64_t ended_ms)
{
    return ended_ms <= u->account.settled_ms;
}
/* Has a look found the account, and has the record judged all mail that lay here before? */
static inline bool homes_checked(const struct home_user *u)
{
    return u->account.looked_ms != 0 && u->account.found.state == ACCOUNT_OPEN &&
           !u->account.found.unasked;
}
/* Does this store lack the mail of an absent account, as far as the last look knows? */
static inline bool homes_lacks_inbox(const struct home_user *u)
{
    return !uuid_zero(&u->account.inbox) && !uuid_equal(&u->account.inbox, &u->account.found.inbox);
}
/* True while a shard of this store's users does not answer: nobody should wait for the record. */
bool homes_alone(const struct homes *h);

struct homes_plan {
    struct known_home home;
    bool disputed;
    bool moves_here; /* an administrator wants this store to become the home, and it may */
    bool leaves;     /* this store is the home, and must release the user in a switchover */
};
/* row: what the record says. here: this store. Pure. */
struct homes_plan homes_plan(const struct known_home *known, const Mq__Home *row, const char *here);

#endif
