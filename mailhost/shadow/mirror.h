/* Brings the shadows of this host, and their notes, to the intake of the partner (intake.h). A
 * handle. proto/feed.proto has the messages.
 *
 * Each new connection names all own shadows, and the partner says which files it lacks. Up to
 * MIRROR_SLOTS files travel at a time, in small pieces, so a large one delays no other. A file for
 * which a client waits goes first, and the others have only half of the slots.
 *
 * The partner is *silent* when it has not answered for MIRROR_SILENT_MS, has not stored a file in
 * that time, or has no room. Only time in which this feed ran counts. */
#ifndef MQ_MAILHOST_SHADOW_MIRROR_H
#define MQ_MAILHOST_SHADOW_MIRROR_H

#include "mailhost/copy/dialer.h"
#include "mailhost/shadow/spool.h"
#include "proto/feed.pb-c.h"

#define MIRROR_SLOTS      32u
#define MIRROR_SILENT_MS  3000u
#define MIRROR_HANG_UP_MS 10000u
#define MIRROR_WORD_MS    500u /* at most, between two words */
#define MIRROR_DIAL_MS    250u
#define MIRROR_REDIAL_MS  1000u /* instead, once the partner is silent */

struct mirror_slot {
    struct mirror *mirror;
    struct shadow *shadow; /* NULL: the slot is free */
    struct block *packed;  /* NULL: a thread reads it */
    char message_id[MESSAGE_ID_MAX + 1];
    uint32_t sent;
    uint64_t word, waited_ms; /* the word with its last piece; the time since the answer to it */
    uv_work_t work;
    struct block *read;
    enum status status;
};

struct mirror {
    /* The owner sets `loop`, `config` and `tls` of the dialer before, and the spool. It keeps the
     * next six up to date; mq.ShadowWord explains them. */
    struct dialer dialer;
    struct spool *spool;
    uint64_t protected_ms, takeover;
    bool listed, alone, stops, replayed; /* listed: the spool has all that waits in the queue */

    struct list unsent;
    struct mirror_slot slots[MIRROR_SLOTS];
    unsigned turn; /* the slot that goes first */
    uint64_t silent_ms;
    enum status refusal; /* the partner's last reason */
    uint64_t ticked_ms, dial_ms, word_ms;
    /* Of this connection: */
    uint64_t words, answers;
    uint64_t whole_word, stop_word; /* the first word with that flag; 0: none yet */
    uint64_t told_takeover;
    struct buffer taken; /* IDs that are not told yet */
    uint64_t taken_of;   /* the order for which they were collected */
};

void mirror_start(struct mirror *m);
/* Queues the shadow for the partner. It goes first if a client waits for it. */
void mirror_send(struct mirror *m, struct shadow *x);
void mirror_turn(struct mirror *m);
void mirror_tick(struct mirror *m);
static inline bool mirror_is_silent(const struct mirror *m)
{
    return m->silent_ms >= MIRROR_SILENT_MS;
}
/* Has the partner answered this word? 0 stands for none. */
static inline bool mirror_has_told(const struct mirror *m, uint64_t word)
{
    return word != 0 && m->answers >= word;
}
/* After the loop has run out; dialer_close() comes before. */
void mirror_deinit(struct mirror *m);

#endif
