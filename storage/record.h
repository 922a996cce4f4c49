/* The tables of a shard, with their keys and rows. The encoding is compact and written by hand:
 * values are little-endian; keys are big-endian, so that they sort as numbers do.
 *
 * Each table states how many rows it may have, and what removes them:
 *
 *   position    1 row, not replicated: index, term and digest of the last commit
 *   system      the counters of the shard, the fences of user changes and takeovers, skipped
 *               entries; in the directory also the layout and the settings
 *   user        directory: one for each user; removed by `user remove`, and when the user has left
 *   owner       one for each user of this shard; removed in the same way (storage/apply_user_end.c)
 *   store       four for each store (name -> number, number -> name, number -> state and sums,
 *               number -> its copies), one for each site, one for the sums of the shard; <=
 *               STORES_MAX stores. `store forget` and ticks remove them, and leave a row that says
 *               that the number is free. Also one for each cursor of a mailbox whose messages wait
 *               for their copy (apply_waiting.c); removed with the last of these
 *   lease       one for each (user, store); removed by release or tick
 *   mailbox     one for each (user, GUID), with the cursors of <= SLOTS_MAX stores inside;
 *               <= MAILBOXES_PER_USER_MAX for a user; removed by a report `deleted`, or by `held
 *               release` when that report was held
 *   message     one for each (generation, UID): a message, or the rest of an expunged one; removed
 *               with the tombstone, or later with the last copy of the message, or with the
 *               generation
 *   tombstone   one for each expunged message, by change number; <= TOMBSTONES_MAX for a mailbox
 *               and TOMBSTONE_TTL_MS old; removed by report and tick
 *   dict        one for each entry; removed by unset or tick
 *   session     <= SESSIONS_MAX; removed by close or tick
 *   answer      <= SESSION_WINDOW for a session; removed with it
 *   expiry      one for each thing that is due at some time; removed by tick
 *   job         one for each task too big for a command (a generation to drop, the marks of a store
 *               to clear, a store to forget); removed by tick
 *   queue       one for each (host, Postfix instance), created by its first report; removed by
 *               `queue forget` and ticks
 *   item        one for each message of a queue. Open ones: <= QUEUE_OPEN_MAX for a queue; sweeps
 *               and outcomes close them. Closed ones: <= QUEUE_CLOSED_MAX for a queue (the next
 *               one replaces the oldest) and QUEUE_CLOSED_TTL_MS old; removed by tick
 *   closed      one for each closed item, in the order of closing; removed with the item, or when
 *               it turns up again
 *   share       one allowance for each (table, certificate) with rows there (apply_allowance.h);
 *               removed with the last of it
 *
 * A generation is one UIDVALIDITY of one mailbox. It has its own number, so that a new one can be
 * built aside. */
#ifndef MQ_STORAGE_RECORD_H
#define MQ_STORAGE_RECORD_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "base/buffer.h"
#include "base/identity.h"
#include "base/status.h"
#include "proto/renames.h"
#include "proto/undelete.h"
#include "storage/digest.h"

enum table {
    TABLE_POSITION,
    TABLE_SYSTEM,
    TABLE_USER,
    TABLE_OWNER,
    TABLE_STORE,
    TABLE_LEASE,
    TABLE_MAILBOX,
    TABLE_MESSAGE,
    TABLE_TOMBSTONE,
    TABLE_DICT,
    TABLE_SESSION,
    TABLE_ANSWER,
    TABLE_EXPIRY,
    TABLE_JOB,
    TABLE_QUEUE,
    TABLE_ITEM,
    TABLE_CLOSED,
    TABLE_ALLOWANCE,
    TABLE_COUNT
};
extern const char *const table_names[TABLE_COUNT];

#define USER_BYTES_MAX         255u
#define STORE_BYTES_MAX        255u
#define HOLDER_BYTES_MAX       255u
#define MAILBOX_NAME_BYTES_MAX 1000u
#define MAILBOX_GUID_BYTES     16u
#define GUID_BYTES_MAX         64u
#define HASH_BYTES             16u
#define UID_MAX                (UINT32_MAX - 1)    /* UIDNEXT is one more */
#define MESSAGE_SIZE_MAX       (UINT64_C(1) << 40) /* also of a message in a queue */
#define MAILBOX_SIZE_MAX       (UINT64_C(1) << 56) /* sum of its messages */
#define KEYWORDS_MAX           64u
#define KEYWORD_BYTES_MAX      255u
#define NAMESPACE_BYTES_MAX    63u
#define DICT_KEY_BYTES_MAX     4096u
#define DICT_VALUE_BYTES_MAX   65536u
#define STORES_MAX             4096u
#define SLOTS_MAX              16u
#define MAILBOXES_PER_USER_MAX 20000u
#define DICT_BYTES_MAX         (UINT64_C(1) << 30) /* of a shard, keys and values */
#define SESSIONS_MAX           65536u
#define SESSION_WINDOW         64u
#define SESSION_TTL_MS         (3600u * 1000u)
#define ANSWER_BYTES_MAX       1024u
#define TOMBSTONES_MAX         100000u
#define TOMBSTONE_TTL_MS       (30ull * 24 * 3600 * 1000)
#define KEY_BYTES_MAX          400u /* longer dictionary keys end in their hash */
#define SITE_BYTES_MAX         63u
#define HOME_TEXT_BYTES_MAX    200u     /* what an administrator says about a move */
#define USER_OWNER_APPLIED     1u       /* flag of UserAssign: the shard has applied the owner */
#define USER_RENAMING          2u       /* flag of both names of a rename; the shard has one */
#define USERS_BY_HOST_MAX      1000000u /* new users that one certificate may report */

struct key {
    uint8_t data[KEY_BYTES_MAX + 16];
    size_t size;
};
static inline struct bytes key_bytes(const struct key *k)
{
    return (struct bytes){k->data, k->size};
}

/* ---- keys ---- */
struct key key_u32(uint32_t a);
struct key key_u64(uint64_t a);
struct key key_u32_u32(uint32_t a, uint32_t b); /* message: generation, uid; lease: owner, store */
struct key key_u32_u64(uint32_t a, uint64_t b); /* tombstone: generation, change */
struct key key_u64_u32(uint64_t a, uint32_t b); /* answer: session position, slot */
struct key key_text(
    char prefix,
    struct bytes text); /* store name ('n'), site ('s'); prefix 0: none (user, owner) */
struct key key_store_number(uint32_t number);
struct key key_store_state(uint32_t number); /* 0: the sums of the shard */
struct key key_store_copy(uint32_t number);  /* the stores that its users are copied to */
struct key key_store_free(uint32_t number);  /* of a store that was forgotten */
struct key key_allowance(uint8_t table, uint32_t owner, uint64_t taker);
struct key key_mailbox(uint32_t owner, const uint8_t guid[MAILBOX_GUID_BYTES]);
/* owner 0: shared. A key over KEY_BYTES_MAX is cut, and ends with the hash of the whole key. */
struct key key_dict(uint32_t owner, struct bytes space, struct bytes key);
bool key_dict_hashed(struct bytes space, struct bytes key);

enum expiry_kind {
    EXPIRY_LEASE = 1,
    EXPIRY_SESSION = 2,
    EXPIRY_DICT = 3,
    EXPIRY_TOMBSTONES = 4,
    EXPIRY_QUEUE = 5 /* closed items */
};
#define EXPIRY_HEAD_BYTES 9u
struct key key_expiry(uint64_t due_ms, enum expiry_kind kind, struct bytes what);

/* ---- rows ---- */
struct position_row {
    uint64_t index;
    uint64_t term;
    struct digest digest;
};
struct system_row {
    uint64_t time_ms;      /* replicated time */
    uint64_t change_floor; /* highest change number of any mailbox that was deleted */
    uint64_t next_job;
    uint32_t next_owner; /* the first is 1 */
    uint32_t next_generation;
    uint32_t next_store;
    uint32_t stores;
    uint32_t sessions;
    uint32_t jobs;
    uint32_t level; /* the highest feature level of any batch (proto/batch.h); 0 = none yet */
    uint64_t dict_bytes;
    uint64_t items; /* of all mail queues */
};
struct user_row {
    uint32_t shard;
    uint32_t flags;
    struct bytes priority;
};
/* The store where a user's mail is delivered and read (storage/apply_home.c). */
struct home {
    uint32_t store;      /* 0: none */
    uint32_t next;       /* the store that becomes the home when its feed is ready; 0: none */
    uint64_t generation; /* the first home has 1; that of the next home will be one higher */
    uint64_t since_ms;
    uint8_t stage;            /* enum move_stage of proto/states.h */
    bool vouched;             /* of a switchover: the operator keeps the user out of the old home */
    uint8_t repair;           /* enum repair of proto/states.h */
    uint64_t repair_ms;       /* when it was ordered */
    uint32_t repair_store;    /* the copy that it is for; 0: the partner of the home */
    uint64_t changed_ms;      /* for the watch of the feeds (query_home.c) */
    struct undelete undelete; /* belongs to the repair */
    bool arrived;             /* it was the home in the shard that the user had before */
    bool displaced;           /* a takeover has moved the user, and no switchover has since */
    uint8_t account;          /* enum account_state of proto/states.h */
    uint64_t ended_ms;        /* mail of the name from before this time is another person's */
    uint32_t absences;        /* how often the record has forgotten the mailboxes for that */
    bool unraised;            /* the user was absent when the store became the home */
    struct uuid inbox;        /* see Home.inbox in proto/api.proto; zero: none */
    uint8_t uncopied;         /* enum uncopied of proto/states.h */
    bool doubted;             /* as in that message */
    struct uuid successor;    /* the same */
    uint64_t unsure_ms;       /* the same */
    struct renames renames;
};
enum owner_stage {
    OWNER_LIVES,
    OWNER_GOES, /* a job removes what the user has */
    OWNER_EMPTY /* it is done; the directory may still have the user */
};
/* Lost messages, less those that were only moved (storage/apply_deleted.c). */
struct deleted {
    int64_t messages;
    int64_t old; /* those of them that are older than DELETED_OLD_MS */
};
#define DELETED_DAY_MS (24ull * 3600 * 1000)
struct user_day {
    uint64_t since_ms; /* 0: nothing is counted */
    uint64_t noted_ms; /* when the loss became large; 0: it is not */
    struct deleted lost;
    uint64_t store_day_ms, counted; /* the day of the store, and the user's part of its sum */
};
/* A note stays for a whole day, even if it comes in the last minute. */
static inline bool user_day_lasts(const struct user_day *d, uint64_t now_ms)
{
    return d->since_ms != 0 &&
           now_ms < (d->noted_ms != 0 ? d->noted_ms : d->since_ms) + DELETED_DAY_MS;
}
struct owner_row {
    uint32_t number;
    uint32_t mailboxes;
    enum owner_stage stage;
    uint64_t left_ms; /* when the last mailbox was deleted; 0: there is one, or there never was */
    uint64_t generation;
    struct home home;
    struct user_day day;
    struct bytes site; /* that the user's shard prefers; empty: not told */
    uint32_t moves_to; /* the shard that gets this user, who is going; 0: none */
};
#define OWNER_ROW_BYTES_MAX (214u + RENAMES_BYTES_MAX + SITE_BYTES_MAX)
#define USER_LEFT_MS        (30ull * 24 * 3600 * 1000) /* then a user without mail is removed */
enum store_stage {
    STORE_NAMED, /* a lease names it: an instance of Postfix, or a store that is not reported yet */
    STORE_REPORTED, /* a mail store */
    STORE_GOING     /* it is being forgotten, by ticks */
};
/* The state of a store, and its sums over the mailboxes of this shard. Row 0 has the sums of the
 * shard (mailboxes, messages, bytes). */
struct store_row {
    uint32_t number;
    enum store_stage stage;
    uint64_t taker; /* who named it first (storage/apply_allowance.h) */
    /* The number of one store at the same site, equal for all stores there. Its own number when the
     * site is unknown. */
    uint32_t place;
    uint64_t complete_ms; /* all mail of that time is reported; 0: not known */
    uint64_t heard_ms;    /* of its last command */
    uint64_t mailboxes;
    uint64_t messages; /* that it holds */
    uint64_t bytes;
    /* How many of these messages no other place holds. Only one store of a place has the count. */
    uint64_t sole_messages;
    uint64_t sole_bytes;
    uint64_t waiting_messages; /* the same, without held deletions (apply_waiting.c) */
    uint64_t waiting_bytes;
    uint64_t missing_messages; /* other stores have them in its mailboxes, and it lacks them */
    uint64_t missing_bytes;
    uint64_t diverged;       /* UIDs under which it has another message than the record */
    uint64_t homes;          /* users whose home it is */
    uint64_t moves;          /* users whose next home it is */
    uint64_t homes_ms;       /* of the shard only: when a home has changed last */
    uint64_t held_mailboxes; /* of the shard only: with held deletions (storage/apply_held.c) */
    uint64_t held_messages;
    uint64_t notes_changed;    /* of the shard only: rises with each change of a user's note */
    uint64_t day_ms, day_lost; /* old messages lost since then (storage/apply_deleted.c) */
    uint8_t site_size;
    char site[SITE_BYTES_MAX];
};
struct lease_row {
    struct token token;
    uint64_t expires_ms;
    struct bytes holder; /* NAME/SECRET */
};
/* The part of a holder that others may see. Whoever also knows the secret can take over the
 * lease. */
static inline struct bytes lease_holder_name(struct bytes holder)
{
    const uint8_t *slash = holder.size > 0 ? memchr(holder.data, '/', holder.size) : NULL;
    return (struct bytes){holder.data, slash != NULL ? (size_t)(slash - holder.data) : holder.size};
}
struct generation {
    uint32_t number; /* 0 = none */
    uint32_t uidvalidity;
    uint32_t uidnext;
    uint32_t tombstones;
    uint64_t highestmodseq;
    uint64_t messages;
    uint64_t unseen;
    uint64_t bytes;
    uint64_t change;
    uint64_t horizon;
    bool tombstones_due; /* the tombstones have an expiry row */
};
struct waiting_since {
    uint64_t recorded_ms; /* when the record learned of the message; 0: there is none */
    uint64_t complete_ms; /* of its store at that time, so the message came later; 0: not known */
};
/* The messages of a cursor that wait for their copy (apply_waiting.c). */
struct waiting {
    uint64_t messages, bytes;
    uint64_t old_messages; /* those below new_uid */
    uint32_t new_uid;
    struct waiting_since oldest, next; /* of the old messages, and of the others */
};
/* A row of their index. It has no value: the key has all of this, and names the mailbox. */
struct waiting_row {
    uint32_t store;
    uint8_t slot;
    struct waiting_since since;
};
struct key key_waiting(const struct waiting_row *r, uint32_t owner,
                       const uint8_t guid[MAILBOX_GUID_BYTES]);
struct key key_waiting_first(uint32_t store); /* no row of this store comes before it */
/* All zero when this is not the key of such a row of this store. */
struct waiting_since key_waiting_since(struct bytes key, uint32_t store);
struct cursor_row {
    uint32_t store;
    uint8_t slot;
    bool in_progress; /* a range has begun; full, from_modseq, to_modseq and next_uid are valid */
    bool compared;    /* a full comparison has ended, so modseq is valid */
    bool full;
    bool new_home; /* the store has become the home, and has not reported all of the mailbox yet */
    uint32_t uidvalidity;
    uint32_t uidnext;
    uint32_t next_uid;
    uint64_t modseq;
    uint64_t from_modseq;
    uint64_t to_modseq;
    uint64_t reported_ms;
    uint64_t messages; /* of the current generation, that carry its mark */
    uint64_t bytes;
    /* How many of these messages have no mark of another place. The lowest slot has the count. */
    uint64_t sole_messages;
    uint64_t sole_bytes;
    uint64_t diverged;   /* UIDs under which the store has another message than the record */
    uint64_t deleted;    /* expunged messages that the store still has */
    uint64_t missing_ms; /* since when it lacks messages of the record; 0: it has all */
    /* The store still lacks mark_messages below mark_uid, which all came before mark_ms. So a copy
     * that always lacks the newest messages does not look old. */
    uint32_t mark_uid;
    uint64_t mark_ms, mark_messages;
    struct waiting waiting;
    /* See apply_readback.c. No unread message lies below unread_uid. */
    uint32_t unread, unread_uid, damaged;
    uint64_t scrubbed_ms; /* the store has read all its messages since then; 0: never */
};
struct mailbox_row {
    uint32_t owner;
    uint8_t guid[MAILBOX_GUID_BYTES];
    bool subscribed;
    uint8_t lead_slot;    /* of the store that the record follows (apply_store.c); a live one */
    uint8_t pending_slot; /* of the store that builds `pending` */
    uint8_t cursor_count;
    uint16_t clearing; /* slots whose marks a job still clears: their stores lost the mailbox */
    uint16_t name_size;
    uint64_t taker;      /* who reported it first (storage/apply_allowance.h) */
    uint64_t pending_ms; /* time of its last page */
    /* Held deletions (storage/apply_held.c): since when, by which store, how many messages. */
    uint64_t held_ms; /* 0: none */
    uint32_t held_store;
    uint64_t held_messages;
    uint64_t deleted_ms; /* when the home deleted the mailbox, which copies still have; 0: never */
    uint32_t lead_uid;   /* the store that leads has given out the UIDs from here on by itself */
    struct generation current;
    struct generation pending; /* a new UIDVALIDITY, invisible until whole */
    struct cursor_row cursors[SLOTS_MAX];
    char name[MAILBOX_NAME_BYTES_MAX];
};
/* What the stores have read of a message (apply_readback.c). Each mask is a part of its `slots`. */
struct proof {
    uint16_t unread;  /* must still read it */
    uint16_t read;    /* have last read the first hash */
    uint16_t damaged; /* have last read something else, or nothing */
    bool agreed;      /* two stores have once read the first hash */
};
struct message_row {
    bool expunged;
    bool held;         /* live, but the store that led the mailbox has lost it */
    uint8_t last_slot; /* the store that reported it last, or that expunged it */
    uint8_t keyword_count;
    uint16_t slots; /* stores that have it, also if expunged; 0: held, and no store has it */
    /* Stores that have another message under this UID, by its GUID. The record has none of it. */
    uint16_t others;
    uint32_t flags;
    uint32_t added_s; /* replicated time of its first report */
    uint64_t change;
    uint64_t modseq;
    int64_t date; /* of an expunged row: the replicated time of the deletion, in ms */
    uint64_t size;
    struct bytes guid;
    struct bytes hash; /* none, one, or two while the stores disagree */
    struct proof proof;
    struct bytes keywords; /* length byte and text, keyword_count times */
};
struct session_row {
    struct token token;
    uint64_t taker;
    uint64_t sequence_max; /* highest seen */
    uint64_t expires_ms;
    uint64_t due_ms; /* the time of its expiry row */
    uint8_t client_size;
    char client[255];
};
struct answer_row {
    uint64_t sequence;
    uint32_t status;
    uint32_t refusal;  /* enum refusal; its words are not kept */
    struct bytes body; /* mq.Result without refusal and text */
};
struct dict_row {
    uint64_t expires_ms; /* 0 = never */
    uint64_t taker;      /* who wrote it last */
    struct bytes key;    /* whole, only when the key is hashed */
    struct bytes value;
};
struct allowance_row {
    uint64_t used;
    uint8_t kind; /* of the certificate */
    uint8_t name_size;
    char name[NAME_MAX_BYTES];
};
#define ALLOWANCE_ROW_BYTES_MAX (9u + NAME_MAX_BYTES)
enum job_kind {
    JOB_DROP_GENERATION = 1,
    JOB_CLEAR_SLOT = 2,
    JOB_FORGET_STORE = 3,
    JOB_HOLD_SLOT = 4,    /* as CLEAR_SLOT, but messages that no store has any more are held */
    JOB_RELEASE_HELD = 5, /* of one mailbox */
    JOB_REMOVE_USER = 6,
    JOB_HOLD_LEAD = 7,  /* the home has lost the mailbox, and others have it: its mail is held */
    JOB_DELETE_SLOT = 8 /* as CLEAR_SLOT, but the home has deleted it: its mail is expunged */
};
struct job_row {
    enum job_kind kind;
    uint8_t slot;
    uint32_t generation;
    uint32_t next_uid;
    uint32_t owner;
    uint8_t guid[MAILBOX_GUID_BYTES];
    /* For a store to forget: the user whose mailboxes come next, from guid on. One more byte means:
     * behind that user. For the later kinds: the mailbox's user, or the one to remove. */
    uint32_t store;
    char user[USER_BYTES_MAX + 2];
};
#define JOB_ROW_BYTES_MAX (40u + USER_BYTES_MAX)

/* ROW_BYTES_MAX is enough for every row but dict (head + key + value) and layout. */
#define ROW_BYTES_MAX       20480u
#define DICT_ROW_HEAD_BYTES 18u
#define DICT_ROW_BYTES_MAX  (DICT_ROW_HEAD_BYTES + DICT_KEY_BYTES_MAX + DICT_VALUE_BYTES_MAX)

/* encode returns the size. decode returns CORRUPT when the bytes are no such row; its strings are
 * borrowed from the bytes. */
size_t position_row_encode(const struct position_row *r, uint8_t *out);
enum status position_row_decode(struct bytes b, struct position_row *out_r);
size_t system_row_encode(const struct system_row *r, uint8_t *out);
enum status system_row_decode(struct bytes b, struct system_row *out_r);
size_t user_row_encode(const struct user_row *r, uint8_t *out);
enum status user_row_decode(struct bytes b, struct user_row *out_r);
size_t owner_row_encode(const struct owner_row *r, uint8_t *out);
enum status owner_row_decode(struct bytes b, struct owner_row *out_r);
size_t lease_row_encode(const struct lease_row *r, uint8_t *out);
enum status lease_row_decode(struct bytes b, struct lease_row *out_r);
size_t mailbox_row_encode(const struct mailbox_row *r, uint8_t *out);
/* owner and guid come from the key. */
enum status mailbox_row_decode(struct bytes key, struct bytes b, struct mailbox_row *out_r);
size_t message_row_encode(const struct message_row *r, uint8_t *out);
enum status message_row_decode(struct bytes b, struct message_row *out_r);
size_t session_row_encode(const struct session_row *r, uint8_t *out);
enum status session_row_decode(struct bytes b, struct session_row *out_r);
size_t answer_row_encode(const struct answer_row *r, uint8_t *out);
enum status answer_row_decode(struct bytes b, struct answer_row *out_r);
size_t dict_row_encode(const struct dict_row *r, uint8_t *out);
enum status dict_row_decode(struct bytes b, struct dict_row *out_r);
size_t allowance_row_encode(const struct allowance_row *r, uint8_t *out);
enum status allowance_row_decode(struct bytes b, struct allowance_row *out_r);
size_t job_row_encode(const struct job_row *r, uint8_t *out);
enum status job_row_decode(struct bytes b, struct job_row *out_r);

/* The row of key_store_copy() has one or two names, with a NUL between them. True if `name` is one
 * of them. */
bool store_copies_have(struct bytes row, struct bytes name);
size_t store_row_encode(const struct store_row *r, uint8_t *out);
/* number comes from the key. Fails with CORRUPT. */
enum status store_row_decode(uint32_t number, struct bytes b, struct store_row *out_r);

/* True if the store of this cursor still has the mailbox. */
static inline bool mailbox_cursor_live(const struct mailbox_row *m, const struct cursor_row *c)
{
    return (m->clearing & (1u << c->slot)) == 0;
}
/* True if the store of this slot has a message under this UID, this one or another. */
static inline bool message_uid_used(const struct message_row *m, uint8_t slot)
{
    return ((m->slots | m->others) & (1u << slot)) != 0;
}
/* The stores that count as having the message. If it is damaged in all, the last reporter does. */
static inline uint16_t message_sound_slots(const struct message_row *m)
{
    uint16_t sound = (uint16_t)(m->slots & ~m->proof.damaged);
    return sound != 0 ? sound : (uint16_t)(m->slots & (1u << m->last_slot));
}
static inline bool message_disputed(const struct message_row *m)
{
    return m->hash.size > HASH_BYTES;
}
/* The next report of this store must compare everything. */
static inline void cursor_restart(struct cursor_row *c)
{
    c->compared = false;
    c->in_progress = false;
}
/* The live cursor of a store, or NULL. */
struct cursor_row *mailbox_cursor_find(struct mailbox_row *m, uint32_t store);
/* The live cursor of the store that leads, or NULL. */
struct cursor_row *mailbox_lead(struct mailbox_row *m);
/* Takes the cursor of this slot out, if there is one; the others keep their order. */
void mailbox_cursor_remove(struct mailbox_row *m, uint8_t slot);

#endif
