/* The home's side of a run: one connection to the other feed, with one end of dsync (relay.h). A
 * handle that makes one run after the other; the copier (copier.h) has several.
 *
 *   sender_dial -> READY -> sender_start: BEGIN -> the gate agrees -> `sync -1` -> END from both
 *   sides -> over(), once for each run
 *
 * While a user is repaired (repair.h), the gate may answer that the run goes the other way. */
#ifndef MQ_MAILHOST_COPY_SENDER_H
#define MQ_MAILHOST_COPY_SENDER_H

#include "mailhost/copy/run.h"
#include "mailhost/copy/stranded.h"

#define SENDER_ANSWER_MS_MAX 30000u /* for a gate to let a run begin, or to confirm its end */

enum sender_state {
    SENDER_CLOSED,
    SENDER_CONNECTS,
    SENDER_READY,
    SENDER_PROBES, /* Dovecot makes the folder that the copy must not see */
    SENDER_ASKS,   /* waits for the gate's answer to BEGIN */
    SENDER_OPENS,  /* waits until Dovecot has started dsync */
    SENDER_RUNS,   /* dsync runs */
    SENDER_ENDS,   /* dsync has ended; the gate has not confirmed it yet */
    SENDER_STOPS,  /* the gate, or the connection, has ended; dsync has not yet */
    SENDER_KEEPS   /* stranded mail is here, and goes to its mailbox */
};

struct sender;

struct sender_ops {
    /* why NULL: the sender is READY. */
    void (*dialled)(struct sender *r, const char *why);
    /* The gate has agreed. The owner turns the name of run.mailbox into that of this host. */
    void (*agreed)(struct sender *r);
    void (*sent)(struct sender *r, size_t bytes);
    /* A good run to the copy has its state in relay.dsync. */
    void (*over)(struct sender *r);
};

struct sender {
    struct relay relay;
    struct loop *loop;
    const struct feed_config *config;
    const struct copy_target *target;
    const struct sender_ops *ops;
    enum sender_state state;
    uint64_t since_ms; /* of the state */
    bool connected;
    struct run run;
    struct stranded stranded;
};

/* r is zeroed. All arguments are borrowed. */
void sender_init(struct sender *r, struct loop *loop, const struct feed_config *config,
                 const struct copy_target *target, struct uplink *uplink,
                 const struct sender_ops *ops);
/* CLOSED only. dialled() follows, unless the sender stays CLOSED. */
void sender_dial(struct sender *r, const struct sockaddr *address, struct tls_context *tls);
/* READY only. over() may come before this returns. */
void sender_start(struct sender *r, const struct run *run);
/* To be called often: ends what takes too long. */
void sender_tick(struct sender *r);
/* Ends the connection, and so the run. */
void sender_hang_up(struct sender *r, const char *why);
/* Closes the sender for good. The memory stays until the loop has run out. */
void sender_close(struct sender *r);

#endif
