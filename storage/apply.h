/* Apply: what each command does to the rows of a shard.
 *
 * It depends only on the command and the rows. It reads no clock, file or setting, and no random
 * numbers. So replicas that apply the same entries have the same rows, answers and digest. The time
 * is `rows->system.time_ms`: the greater of the time before and the time in the batch header.
 *
 * A handler checks everything before it writes, because a refusal must leave no trace. It returns
 * OK, or the status of its refusal (proto/refusal.h), and puts its answer into one of the result
 * fields.
 *
 * A failure of the environment is no refusal. rows->failed keeps it, and the batch ends. */
#ifndef MQ_STORAGE_APPLY_H
#define MQ_STORAGE_APPLY_H

#include "base/identity.h"
#include "proto/batch.h"
#include "proto/command.pb-c.h"
#include "proto/refusal.h"
#include "storage/arena.h"
#include "storage/rows.h"

#define LEASE_TTL_MS_MIN    1000u
#define LEASE_TTL_MS_MAX    600000u
#define REPORT_MESSAGES_MAX 1000u
#define REPORT_VANISHED_MAX 1000u
#define REPORT_REMOVALS_MAX 500u   /* a page that would remove more rows ends earlier */
#define REPORT_SCAN_MAX     16384u /* rows one page looks at */
#define PENDING_STALE_MS \
    60000u /* another store may take over an unfinished new generation after this */
#define DICT_OPS_MAX             1000u
#define READ_BACK_MESSAGES_MAX   100u
#define DICT_INCREMENTS_MAX      90u /* their answers fit ANSWER_BYTES_MAX */
#define LAYOUT_BYTES_MAX         262144u
#define SETTINGS_MAX             64u
#define SETTING_KEY_BYTES_MAX    64u
#define SETTING_VALUE_BYTES_MAX  2048u
#define SETTING_REASON_BYTES_MAX 200u

struct queue;

struct apply {
    struct rows *rows;
    struct arena *arena;
    shard_id shard;
    /* of the entry and command at hand */
    uint64_t epoch;
    uint64_t index;
    uint32_t level; /* never falls; results depend on it */
    uint32_t ordinal;
    struct bytes command; /* encoded */
    struct author author; /* who asked for it */
    struct queue *queue;  /* of the command at hand, in the arena (apply_queue.h) */
    enum refusal refusal;
    Mq__Result__BodyCase answer; /* which of these is the answer */
    Mq__Token token;
    Mq__ResultLease lease;
    Mq__ResultReport report;
    Mq__ResultDict dict;
    Mq__ResultSession session;
    Mq__ResultMoved moved;
    Mq__ResultUser user;
    Mq__ResultQueue queue_place;
};

struct apply_sink {
    void (*answer)(void *arg, uint64_t index, uint32_t ordinal, enum status s,
                   struct block *payload);
    void *arg;
};

/* Applies the payload of one entry, then brings the digest up to date. A payload that is no batch
 * changes nothing and has no answers. After any status but OK the environment can't go on. sink may
 * be NULL. Errors: NO_MEMORY, CORRUPT, or another failure of env.h. */
enum status apply_batch(struct apply *a, uint64_t index, struct bytes batch,
                        const struct apply_sink *sink);

/* Helpers of the handlers. */
struct bytes apply_text(const char *s);
struct bytes apply_data(ProtobufCBinaryData d);
/* True for 1 to max bytes of valid UTF-8 without control characters. */
bool apply_name_ok(struct bytes name, size_t max);
/* The same; an empty text is good, too. */
bool apply_text_ok(const char *s, size_t max);
/* Notes the reason and returns its status. */
enum status apply_refuse(struct apply *a, enum refusal why);
/* The number of a user in this shard; 0 when there is none, with MOVED or INVALID in
 * *out_status. */
uint32_t apply_owner(struct apply *a, struct bytes user, enum status *out_status);
/* The row of a user, zeroed when the shard does not have the user (false). Its site is borrowed
 * until the next write. */
bool apply_owner_get(struct apply *a, struct bytes user, struct owner_row *out_row);
void apply_owner_put(struct apply *a, struct bytes user, const struct owner_row *row);
struct token apply_token(const struct apply *a);
bool apply_token_equal(const Mq__Token *t, struct token own);

/* The handlers. Each returns OK, the status of a refusal (proto/refusal.h lists them), or a failure
 * of the environment, such as CORRUPT or NO_MEMORY. */
enum status apply_setting_set(struct apply *a, const Mq__SettingSet *c);
enum status apply_layout(struct apply *a, const Mq__Layout *c);
bool apply_shard_known(struct apply *a, uint32_t shard); /* by the directory's layout */
void apply_answer_user(struct apply *a, uint32_t shard, uint64_t generation);
enum status apply_user_assign(struct apply *a, const Mq__UserAssign *c);
enum status apply_owner_command(struct apply *a, const Mq__Owner *c);
enum status apply_lease_acquire(struct apply *a, const Mq__LeaseAcquire *c);
enum status apply_lease_renew(struct apply *a, const Mq__LeaseRenew *c);
enum status apply_lease_release(struct apply *a, const Mq__LeaseRelease *c);
enum status apply_report(struct apply *a, const Mq__Report *c);
enum status apply_mailbox_attributes(struct apply *a, const Mq__MailboxAttributes *c);
enum status apply_dict(struct apply *a, const Mq__DictTransaction *c);
enum status apply_session_open(struct apply *a, const Mq__SessionOpen *c);
enum status apply_session_close(struct apply *a, const Mq__SessionClose *c);
enum status apply_queue_report(struct apply *a, const Mq__QueueReport *c);
enum status apply_queue_outcome(struct apply *a, const Mq__QueueOutcome *c);
enum status apply_queue_forget(struct apply *a, const Mq__QueueForget *c);
enum status apply_store_position(struct apply *a, const Mq__StorePosition *c);
enum status apply_store_forget(struct apply *a, const Mq__StoreForget *c);
enum status apply_user_remove(struct apply *a, const Mq__UserRemove *c);
enum status apply_user_rename(struct apply *a, const Mq__UserRename *c);
enum status apply_user_check(struct apply *a, const Mq__UserCheck *c);
enum status apply_home_set(struct apply *a, const Mq__HomeSet *c);
enum status apply_home_move(struct apply *a, const Mq__HomeMove *c);
enum status apply_home_confirm(struct apply *a, const Mq__HomeConfirm *c);
enum status apply_read_back(struct apply *a, const Mq__ReadBack *c);
enum status apply_tick(struct apply *a);

/* Counts a changed dictionary entry for its owner. Sizes include the key; 0: there is no entry. */
void apply_dict_count(struct apply *a, uint64_t taker, uint64_t before, uint64_t after);
/* Removes a session with its answers, but not its expiry row. */
void apply_session_remove(struct apply *a, struct session_row *s);

/* apply_home.c */
/* The generation is higher than the last one, and than `above`. */
void apply_home_begin(struct apply *a, struct bytes user, uint32_t store, uint64_t above);
/* The feeds must learn the home under the user's new name. */
void apply_home_renamed(struct apply *a, struct bytes user);
/* The store is neither the home nor the next home of this user any more. */
void apply_home_end(struct apply *a, struct bytes user, uint32_t store);

/* apply_waiting.c: the age of messages that wait for their copy. */

struct waiting_rows { /* the rows that one mailbox has in the index */
    uint32_t owner;
    uint8_t guid[MAILBOX_GUID_BYTES];
    unsigned n;
    struct waiting_row of[SLOTS_MAX];
};
void apply_waiting_count(struct waiting *w, uint32_t uid, uint64_t size, bool in);
/* The mailbox has a new generation, in which so many messages wait. They keep the age. */
void apply_waiting_restart(struct waiting *w, uint64_t messages, uint64_t bytes);
/* apply_sums_take() and apply_sums_settle() call these. m NULL: the mailbox does not exist. */
void apply_waiting_take(const struct mailbox_row *m, struct waiting_rows *out_r);
void apply_waiting_settle(struct apply *a, const struct waiting_rows *before,
                          struct mailbox_row *m);

/* apply_store.c: the sites of stores, which store leads a mailbox, and sums. */

#define LEAD_SILENT_MS (10u * 60 * 1000) /* then another store may lead */

/* Checks, before anything is written, whether this store (0: a new one) may be at this site (empty:
 * not told). Errors: INVALID, or BUSY while the store is being forgotten. */
enum status apply_store_check(struct apply *a, uint32_t number, struct bytes site);
/* Gives a number to a new store. 0: refused, because this author has no room for another one. */
uint32_t apply_store_new(struct apply *a, struct bytes name);
/* Notes that a store has reported. The first site that it names stays its site. STORE_NAMED: it
 * only has a lease. Then it may be a Postfix instance and no mail store. */
void apply_store_heard(struct apply *a, uint32_t number, struct bytes site, enum store_stage stage);

enum lead {
    LEAD_FOLLOWS,
    LEAD_OWN,     /* it leads, or no store does */
    LEAD_TAKES,   /* it has a better right than the one that leads */
    LEAD_INHERITS /* the one that leads is silent */
};
/* What a store may do to a mailbox (NULL: a new one) of a user with this home (0: none). own: the
 * store's live cursor, NULL when it has none yet. */
enum lead apply_lead(struct apply *a, struct mailbox_row *m, const struct cursor_row *own,
                     uint32_t store, uint32_t home);
/* Gives the lead to the user's home, or to the oldest store if the home lacks the mailbox. Before
 * the next changes of that store count, it must compare everything. */
void apply_lead_pass(struct mailbox_row *m, uint32_t home);
/* True if the home copies its users to a partner, and this store is not the home, one of its
 * copies, or the next home. */
bool apply_store_is_stranger(struct apply *a, uint32_t store, struct bytes name,
                             const struct home *h);
/* True if the user has neither a home nor a next home, and this store is at the user's site. */
bool apply_home_due(struct apply *a, uint32_t store, const struct owner_row *owner);

struct store_sums {
    unsigned n;
    struct store_row of[SLOTS_MAX + 1]; /* what the mailbox adds to each; the first to the shard */
    struct waiting_rows waiting;
};
/* Call apply_sums_take() before a command changes a mailbox (NULL: it does not exist), and
 * apply_sums_settle() afterwards. That also notes since when a store lacks messages. */
void apply_sums_take(const struct mailbox_row *m, struct store_sums *out_s);
void apply_sums_settle(struct apply *a, const struct store_sums *before, struct mailbox_row *m);
/* Counts a message in (or out) for the cursors of all stores that have it. */
void apply_marks_count(struct apply *a, struct mailbox_row *m, const struct generation *g,
                       uint32_t uid, const struct message_row *row, bool in);

/* The store with this bit has read the message. hash: empty if it could not; NULL if instead an
 * administrator says that it is right. The row's hash then lies in `room`. Pure. */
void apply_readback_judge(struct message_row *row, uint16_t bit, const struct bytes *hash,
                          uint8_t room[2 * HASH_BYTES]);
/* The store with this bit no longer has the message. Pure. */
void apply_readback_forget(struct message_row *row, uint16_t bit);
void apply_readback_count(struct cursor_row *c, uint32_t uid, const struct proof *p, bool in);
void apply_readback_answer(struct apply *a, const struct cursor_row *c);

/* apply_message.c: one message of one generation, and the counters. The caller must mark the
 * mailbox row as changed. */

/* True if the message is damaged in the store of `slot`, and sound in another one. */
bool apply_message_sound_elsewhere(struct apply *a, const struct generation *g, uint32_t uid,
                                   uint8_t slot);
/* True if some stores other than that of `slot` have the message, and some lack it. */
bool apply_message_splits_copies(struct apply *a, const struct mailbox_row *m, uint32_t uid,
                                 uint8_t slot);
/* A store that leads (own: its mark, 0: it has none yet) reports this message. True when the store
 * itself had another message under this UID, or when that one is held. A UID is never reused. */
bool apply_message_conflicts(struct apply *a, const struct generation *g, uint16_t own,
                             const Mq__Message *c);
/* Inserts or updates a message as the store of `slot` reported it. If another store leads and has
 * the message, only the mark of this store changes. An expunged message comes back only through the
 * store that leads, or the one that removed it. If two stores have different messages under one
 * UID, the record has that of the store that leads. The record only notes that the other store
 * differs. */
void apply_message_upsert(struct apply *a, struct mailbox_row *m, struct generation *g,
                          uint8_t slot, bool leads, bool unread, const Mq__Message *c);
/* apply_readback_judge() for a message of the current generation. False: the store lacks it. The
 * strings of *out_row have only their sizes. */
bool apply_message_read(struct apply *a, struct mailbox_row *m, uint8_t slot, uint32_t uid,
                        const struct bytes *hash, struct message_row *out_row);
/* The store no longer has a message under this UID: clears its mark. The message is expunged when
 * no store has it any more, or when this store leads. hold: then it is held instead, and so is one
 * that was held before. */
void apply_message_unmark(struct apply *a, struct mailbox_row *m, struct generation *g,
                          uint32_t uid, uint8_t slot, bool leads, bool hold);
/* Expunges a held message, unless the store that leads has it again. */
void apply_message_release(struct apply *a, struct mailbox_row *m, uint32_t uid);
/* Removes the oldest tombstone if it is from before_ms or earlier; the horizon rises. False when
 * there is none; *out_due_ms is then the time when the oldest one is due (0: none is left). */
bool apply_tombstone_drop(struct apply *a, struct generation *g, uint64_t before_ms,
                          uint64_t *out_due_ms);

/* apply_report.c: the store of this cursor no longer has the mailbox. If another store has it, a
 * job clears the marks of this one. Otherwise the mailbox is removed, and the result is NULL.
 * hold: a mailbox with messages stays, and they are held. If copies have it, the cursor stays, too,
 * and begins anew. */
struct mailbox_row *apply_mailbox_lost(struct apply *a, struct mailbox_row *m,
                                       const struct cursor_row *own, const char *user, bool hold);
/* True if this store has lost the mailbox, and has not reported it again. */
static inline bool apply_lead_lost(const struct cursor_row *lead)
{
    return !lead->compared && !lead->in_progress;
}
/* Removes the record of a mailbox, whatever it has. */
void apply_mailbox_drop(struct apply *a, struct mailbox_row *m, const char *user);

/* apply_deleted.c */

#define DELETED_OLD_MS        (7 * DELETED_DAY_MS)
#define DELETED_STORE_PERCENT 2u
#define DELETED_STORE_MIN     5000u
#define DELETED_LARGE         200 /* messages of one user */

/* These count one lost or gained message with this date. home_ms: since when the store is the
 * user's home. */
void apply_deleted_loss(const struct apply *a, struct deleted *d, int64_t date);
void apply_deleted_gain(struct apply *a, struct deleted *d, uint32_t store, uint64_t home_ms,
                        int64_t date);
/* What a store loses with a whole mailbox. Messages behind REPORT_SCAN_MAX rows count as old. */
struct deleted apply_deleted_mailbox(struct apply *a, const struct mailbox_row *m,
                                     const struct cursor_row *own);
/* Adds this to the day of the user and of the store. Returns whether the losses are held. held: the
 * feed has asked for that. */
bool apply_deleted_count(struct apply *a, const char *user, uint32_t store, struct deleted d,
                         bool held);
/* An administrator has looked at the store's losses, so its day begins again. */
void apply_deleted_accept(struct apply *a, uint32_t store);

/* apply_held.c */

/* Deletions in this mailbox are held from now on. Call apply_held_settle() after each change. */
void apply_held_begin(struct apply *a, struct mailbox_row *m, uint32_t store);
void apply_held_settle(struct mailbox_row *m);
/* Starts a job that accepts the held deletions of the mailbox. */
void apply_held_release(struct apply *a, const struct mailbox_row *m, const char *user);

/* apply_user_end.c: the user's mail was deleted everywhere long ago, or the removal has begun.
 * Errors: CORRUPT, or another failure of env.h. */
enum status user_should_end(struct env_txn *txn, const struct owner_row *owner, uint64_t now_ms,
                            bool *out_end);
/* The reasons why the record must not forget a user. */
struct user_ties {
    uint32_t unheard_store; /* it has not reported since a move or an end; 0: none */
    bool has_waiting_mail;
    bool was_renamed; /* shadows may still have this name */
};
enum status user_find_ties(struct env_txn *txn, const struct owner_row *owner, uint64_t now_ms,
                           struct user_ties *out_ties);

/* How far a tick came with a job. */
enum progress {
    JOB_DONE,
    JOB_GOES_ON,   /* in the next tick */
    JOB_STEPS_BACK /* it goes on when all others are done */
};
/* apply_store_forget.c, apply_held.c, apply_user_end.c */
enum progress apply_store_forget_step(struct apply *a, struct job_row *j, uint32_t *left);
/* Drops some of the user's mailboxes, and returns how many. */
uint32_t apply_user_drop_mailboxes(struct apply *a, uint32_t owner, const char *user);
enum progress apply_user_remove_step(struct apply *a, struct job_row *j, uint32_t *left);
enum progress apply_held_release_step(struct apply *a, struct job_row *j, uint32_t *left);

#define JOB_SCAN_MAX 16384u /* rows that one step looks at */
/* apply_tick.c: the UIDs of the job's generation that the job is for, from j->next_uid on. False:
 * the end of the generation is reached. */
bool apply_job_uids(struct apply *a, struct job_row *j, uint32_t *uids, uint32_t max,
                    uint32_t *out_n);

/* Removes a generation: its report failed, or its mailbox is gone. */
void apply_generation_drop(struct apply *a, struct generation *g);

#endif
