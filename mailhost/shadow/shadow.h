/* What a feed knows of one message, and the rules that need nothing else. Pure. Times are Unix
 * times of this host. The numbers of both enums travel, and are on the disk. */
#ifndef MQ_MAILHOST_SHADOW_SHADOW_H
#define MQ_MAILHOST_SHADOW_SHADOW_H

#include "base/buffer.h"
#include "base/list.h"
#include "mailhost/base/queue_id.h"

#define SHADOW_SAFE_MS      300000u            /* both safe times must be so far past its end */
#define SHADOW_KEPT_MS      172800000u         /* at most, after the end */
#define SHADOW_TAKEN_MS     (30ull * 86400000) /* the old host may take so long to return */
#define SHADOW_ADDRESS_SIZE 321u
#define SHADOW_NOTES_MAX    100000u

enum side { SIDE_OWN, SIDE_PARTNER, SIDES }; /* whose Postfix has accepted it */

enum shadow_state {
    SHADOW_WAITS,
    SHADOW_HELD,
    SHADOW_VANISHED, /* without a line in the log */
    SHADOW_ENDED,
    SHADOW_REQUEUED, /* as `successor` */
    SHADOW_DELETED,  /* or never accepted */
    SHADOW_STATES
};

/* The outcome of a note can only rise. */
enum outcome {
    OUTCOME_NONE,
    OUTCOME_DEFERRED,
    OUTCOME_MARKED, /* as done in the file, or passed on without a shadow: it may be anywhere */
    OUTCOME_SENT,   /* to a foreign host, or on under an ID with a shadow */
    OUTCOME_BOUNCED,
    OUTCOME_STORED, /* by Dovecot's LMTP */
    OUTCOME_FOUND,  /* by a takeover, in the mailbox */
    OUTCOME_REPLAYED,
    OUTCOMES
};

/* A note has one recipient. The file may lack it: local(8) expands /etc/aliases and .forward at
 * delivery. The address "" stands for all to whom local(8) has forwarded under a new queue ID. */
struct note {
    char *address;
    uint64_t at_ms;
    uint8_t outcome;
    bool told;        /* to the partner */
    bool in_file;     /* this and the rest are for replay.h */
    bool awaits_name; /* the account is renamed, and its new name is not enabled */
    bool keeps_user;  /* this process has replayed the message to `user` */
    uint8_t looks, checks_left;
    struct home_user *named; /* by the address */
    struct home_user *user;  /* who has that mailbox now, after a rename */
    uint64_t renamed_ms;     /* since when the account has the name of `user`; 0: always */
};

/* The notes on the disk have these flags. */
enum shadow_flag {
    SHADOW_MIRRORED = 1,  /* the partner has its file */
    SHADOW_LISTED = 2,    /* a list of the queue has had it */
    SHADOW_ALARMS = 4,    /* it has vanished, and was accepted for certain */
    SHADOW_TAKEN = 8,     /* this host has taken it over from the partner */
    SHADOW_COPIED = 16,   /* each delivery is copied, or its account has left */
    SHADOW_WAS_HELD = 32, /* it was on hold when it was last in the queue */
    SHADOW_GIVEN = 64     /* the partner has taken it over, and may not have replayed it yet */
};

struct shadow {
    struct shadow *next; /* in its bucket */
    struct list link;    /* spool->all */
    struct list untold, unsent, due;
    char id[QUEUE_ID_SIZE], successor[QUEUE_ID_SIZE];
    enum side side;
    enum shadow_state state;
    unsigned flags;
    uint32_t size, raw_size; /* of its synced file; 0: it has none */
    uint64_t since_ms, state_ms;
    struct note *notes; /* sorted by address */
    uint32_t notes_n;
    bool in_store;  /* a note says that a mail store may have it */
    unsigned users; /* threads and transfers; it is not removed while there are any */
    /* For capture.h: */
    bool captures, writes;
    enum status failed;
    struct block *packed; /* until it is written */
    char *message_id;     /* the same */
    uint64_t asked_ms, again_ms, seen_ms;
    uint32_t seen; /* the last listing, or the last connection of the partner, that has named it */
    bool asks;     /* for mirror.h: its next note asks whether the partner has the file */
    uint64_t progress_ms; /* of the loop: the partner last answered while the file was on its way */
    /* For replay.h: */
    bool loaded, replays;
    bool alias_lacks; /* an address that the file lacks may not have got the message */
    uint64_t judged;  /* spool->version at which nothing was left to do */
};

/* The form in which notes have the address of a queue file, or that of the log, which is quoted. */
void shadow_address(struct bytes address, bool quoted, char out[SHADOW_ADDRESS_SIZE]);
/* NULL: there is no such note, or with `adds` no room for it. The pointer is valid until the next
 * note is added. */
struct note *shadow_note(struct shadow *s, const char *address, bool adds);

static inline bool shadow_waits(const struct shadow *s)
{
    return s->state <= SHADOW_HELD;
}
/* Could the loss of a site cost this message, if it had no shadow? safe_ms: of both stores. */
bool shadow_at_risk(const struct shadow *s, uint64_t safe_ms);

enum shadow_fate {
    FATE_STAYS,
    FATE_MAY_GO, /* if the spool needs room */
    FATE_LOSES_FILE,
    FATE_GOES
};
/* counted_ms: only a safe time after that covers the message. UINT64_MAX: none does, because the
 * mail of an absent account is not copied. */
enum shadow_fate shadow_fate(const struct shadow *s, uint64_t counted_ms, uint64_t safe_ms,
                             uint64_t now_ms);

#endif
