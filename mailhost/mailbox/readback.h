/* Reads the mail of this store through Dovecot, and tells the record the hash of each message. The
 * record compares (storage/apply_readback.c). A handle; one in each feed whose store has a partner.
 *
 *   a lane takes a user -> the record lists a batch of one mailbox -> Dovecot reads it
 *   (mailhost/helper/reader.h) -> ReadBack -> the user goes to the end of the queue
 *
 * A mailbox has three passes, in the order of their urgency:
 *
 *   UNREAD   the messages that are new in this store. Each report says where they begin
 *   DAMAGED  the damaged ones, again and again, each time later. So a corrected file counts again
 *   SCRUB    all messages, and their flags. All users have their turn, at a pace that reads the
 *            store in half of [copy] scrub_interval. A mailbox is due after the other half
 *
 * The scrub of a copy may find other flags than the record has. A run may be bringing them at that
 * moment. So it waits READBACK_FLAGS_MS, and sets those of the record if they are still the same.
 *
 * The record keeps all that matters. After a restart only the scrub of one mailbox begins again. */
#ifndef MQ_MAILHOST_MAILBOX_READBACK_H
#define MQ_MAILHOST_MAILBOX_READBACK_H

#include "mailhost/helper/reader.h"
#include "mailhost/mailbox/visit.h"

#define READBACK_LANES          16u
#define READBACK_BYTES_MAX      (32u * 1024u * 1024u) /* of a batch with more than one message */
#define READBACK_REST_MIN_MS    2000u
#define READBACK_REST_MAX_MS    300000u
#define READBACK_FLAGS_MS       10000u
#define READBACK_FAILURES_MAX   8u    /* in a row; then the user's scrub waits for the next round */
#define READBACK_UNREADABLE_MAX 1000u /* messages of one user that a run leaves out */
#define READBACK_TURNS_MAX      200u  /* users at whom the scrub looks in one tick */

struct readback_lane {
    struct readback *owner;
    struct feed_user *user; /* NULL: the lane is free */
    struct uuid mailbox;
    uint32_t uidvalidity;
    enum read_pass pass;
    uint32_t first_uid, next_uid; /* of this batch and the next; 0: the pass ends */
    uint64_t scrub_ms;            /* replicated time at which the pass began */
    struct call call;
    struct dsync dovecot;
    struct read_message listed[READER_MESSAGES_MAX]; /* UIDs and flags, as the record has them */
    uint32_t listed_n;
    struct reading reading;
};

struct readback {
    /* Set by the owner before; borrowed. */
    struct visit_world *world;
    /* u->copy[COPY_PARTNER].unreadable has grown. */
    void (*found)(struct readback *r, struct feed_user *u);
    void *arg;
    uint64_t messages; /* of the store; the owner keeps it up to date */

    bool open;
    struct list due, resting, in_turn; /* users */
    struct feed_user *scrubbed;        /* the user who has the turn; NULL: none */
    uint64_t scrub_at_ms;              /* the pause before the next batch begins then */
    uint32_t scrubbed_n; /* size of the last batch, which decides the length of the pause */
    /* The messages of the last batch whose flags differ from the record. They have the flags of the
     * record here. */
    struct read_message wrong[READER_MESSAGES_MAX];
    uint32_t wrong_n;
    struct uuid wrong_in; /* their mailbox, while that batch is repeated; else zero */
    struct readback_lane lanes[READBACK_LANES];
};

void readback_start(struct readback *r);
/* A visit has ended, and may have found work for the user's mailboxes. */
void readback_wake(struct readback *r, struct feed_user *u);
/* Damaged messages may have been replaced, so they are read again at once. */
void readback_again(struct readback *r, struct feed_user *u);
/* Scrubs at once the mailboxes that were last scrubbed before this replicated time, unless such a
 * scrub is under way. With 1 these are the mailboxes that were never scrubbed. */
void readback_now(struct readback *r, struct feed_user *u, uint64_t before_ms);
/* Scrubs one mailbox at once, from its first message. */
void readback_mailbox(struct readback *r, struct feed_user *u, const struct uuid *mailbox);
/* To be called often. */
void readback_tick(struct readback *r);
/* The memory stays until the loop has run out. */
void readback_stop(struct readback *r);

#endif
