/* All shadows of this host and of its partner. A handle. Its directory `shadows` has these files:
 *
 *   own.ID, partner.ID   the shadows (spool_file.h). They alone are synced before a 250
 *   notes                what became of them (mailhost/copy/state_file.h), some moments later
 *   trace-DAY            see trace.h
 *
 * A file without notes counts as waiting, so a lost note doubles a message, and loses none. A
 * message without a file has a row, too, so that it can be counted. */
#ifndef MQ_MAILHOST_SHADOW_SPOOL_H
#define MQ_MAILHOST_SHADOW_SPOOL_H

#include "mailhost/base/feed_config.h"
#include "mailhost/copy/state_file.h"
#include "mailhost/queue/queue_log.h"
#include "mailhost/shadow/shadow.h"
#include "mailhost/shadow/trace.h"

#define SPOOL_BUCKETS      65536u
#define SPOOL_SHADOWS_MAX  400000u
#define SPOOL_NOTES_MS     200u /* between two syncs of the notes, unless somebody waits for one */
#define SPOOL_REPLAYED_MAX (96u * 1024u)

/* A user whose store has lost mail, or for whom mail was replayed. The name "" stands for all
 * addresses whose user is not known. */
struct spool_user {
    struct spool_user *next;
    uint64_t lost_ms;    /* 0: never */
    uint64_t safe_ms;    /* this store has what was delivered before */
    uint64_t generation; /* of the home that a failover gave; 0: a repair brings the mail back */
    uint64_t changed_ms;
    uint64_t line;  /* the line of the notes that has the loss */
    uint64_t waits; /* for replay.h: the last pass that has found work for this user */
    bool was_open;  /* at a failover no account had ever left the name. A restart forgets that */
    struct buffer replayed; /* queue IDs that a check has found, each after a blank */
    char name[];
};

/* The file of the notes keeps these fields. */
struct spool_head {
    uint64_t id, partner_id; /* of the two spools */
    uint64_t gap_ms;         /* mail of before this time may be missing here */
    uint64_t followed;       /* the last order to take over the partner's queue */
    uint64_t obeyed;         /* the last one for the own queue, whose messages are removed */
    bool excused;            /* the partner has stopped on purpose */
    char position[QUEUE_LOG_POSITION_MAX];
};

struct spool {
    /* Set by the owner before; borrowed. */
    uv_loop_t *loop;
    const struct feed_config *config;
    uint64_t (*counted_ms)(struct spool *s, struct shadow *x); /* as in shadow_fate() */

    struct spool_head head;
    uint64_t safe_ms; /* of both stores; the owner keeps it up to date */
    int directory;
    struct state_file file;
    uint64_t sync_ms; /* of the next sync */
    struct trace trace;
    struct shadow *buckets[SPOOL_BUCKETS];
    struct spool_user *users[SPOOL_BUCKETS / 16];
    struct list all;    /* the oldest first */
    struct list untold; /* own shadows with news that the partner lacks */
    uint64_t n, files[SIDES], bytes, raw_bytes, disk_bytes;
    uint64_t free_bytes; /* of the disk, beyond the tenth that must stay free */
    uint64_t version;    /* rises with each loss of a user */
    uint64_t lost_ms;    /* of the last loss */
    uint64_t evicted_ms; /* the last end of a shadow that went too early */
};

struct spool_name {
    char text[sizeof("partner.") + QUEUE_ID_SIZE];
};

/* The status of an errno. Damaged notes only leave a gap. */
enum status spool_open(struct spool *s, struct error *e);
/* In each turn of the loop. With `now`, the notes are synced without a pause. */
void spool_turn(struct spool *s, bool now);
/* Removes what may go. */
void spool_sweep(struct spool *s);
/* After the loop has run out. */
void spool_deinit(struct spool *s);

struct spool_name spool_name(const struct shadow *x);
struct shadow *spool_find(const struct spool *s, enum side side, const char *id);
/* Finds the shadow, or adds one that waits. NULL: the ID is not valid, or there is no room. */
struct shadow *spool_add(struct spool *s, enum side side, const char *id);
/* OK, or NO_SPACE. */
enum status spool_room(const struct spool *s, uint64_t bytes);

/* These four write the notes and the trace, and leave news for the partner. */
void spool_stored(struct spool *s, struct shadow *x, struct bytes packed, const char *message_id);
void spool_set_state(struct spool *s, struct shadow *x, enum shadow_state state, uint64_t at_ms);
/* other: a new queue ID, OWNERLESS for a replay into a file, or "". */
void spool_note(struct spool *s, struct shadow *x, const char *address, enum outcome outcome,
                uint64_t at_ms, const char *other);
void spool_flag(struct spool *s, struct shadow *x, enum shadow_flag flag, bool on);
void spool_trace(struct spool *s, const struct shadow *x, enum trace_step step, const char *address,
                 const char *other);
/* For a file that cannot be read. */
void spool_drop_file(struct spool *s, struct shadow *x);
/* After a change of s->head. Returns the number that s->file.synced reaches with it. */
uint64_t spool_save_head(struct spool *s);

/* NULL: there is no such user, or with `adds` no memory for it. */
struct spool_user *spool_user(struct spool *s, const char *name, bool adds);
void spool_lose(struct spool *s, struct spool_user *u, uint64_t lost_ms, uint64_t safe_ms,
                uint64_t generation);
void spool_replayed(struct spool *s, const char *user, const char *id);

#endif
