/* The home's side of a run: one connection to the other feed, with one end of dsync (relay.h). A
 * handle that makes one run after the other; the copier (copier.h) has several.
 *
 *   runner_dial -> READY -> runner_start: BEGIN -> the gate agrees -> `sync -1` -> END from both
 *   sides -> over(), once for each run
 *
 * While a user is mended (mend.h), the gate may answer that the run goes the other way. */
#ifndef MQ_NODE_BODIES_RUNNER_H
#define MQ_NODE_BODIES_RUNNER_H

#include "node/bodies/mend.h"
#include "node/bodies/relay.h"
#include "node/bodies/stranded.h"

#define RUNNER_ANSWER_MS_MAX 30000u /* for a gate to let a run begin, or to confirm its end */

enum runner_state {
    RUNNER_CLOSED,
    RUNNER_CONNECTS,
    RUNNER_READY,
    RUNNER_PROBES, /* Dovecot makes the folder that the copy must not see */
    RUNNER_ASKS,   /* the gate */
    RUNNER_OPENS,  /* dsync */
    RUNNER_RUNS,   /* dsync does */
    RUNNER_ENDS,   /* dsync has ended; the gate has not confirmed it yet */
    RUNNER_STOPS,  /* the gate, or the connection, has ended; dsync has not yet */
    RUNNER_KEEPS   /* stranded mail is here, and goes to its mailbox */
};

struct run {
    const char *user;           /* borrowed, as the state */
    const struct buffer *state; /* of the last run; may be empty */
    struct uuid probe;          /* not zero: a folder with this GUID is made first */
    bool keeps;                 /* the copy must delete nothing yet */
    struct mend_progress mend;
    /* For over(). A good run to the copy has its state in relay.dsync. */
    struct mend_progress reached; /* MEND_NONE: the gate did not take part in it */
    enum mail_way way;
    struct dsync_mailbox mailbox; /* of a run to the home */
    enum mail_end end;
    char why[RELAY_TEXT_MAX + 1];
    uint64_t started_ms;
};

struct runner;

struct runner_ops {
    /* why NULL: the runner is READY. */
    void (*dialled)(struct runner *r, const char *why);
    /* The gate has agreed. The owner turns the name of run.mailbox into that of this host. false:
     * the run must not begin. */
    bool (*agreed)(struct runner *r);
    void (*sent)(struct runner *r, size_t bytes);
    void (*over)(struct runner *r);
};

struct runner {
    struct relay relay;
    struct loop *loop;
    const struct feed_config *config;
    const struct runner_ops *ops;
    enum runner_state state;
    uint64_t since_ms; /* of the state */
    bool connected;
    struct run run;
    struct stranded stranded;
};

/* r is zeroed. All arguments are borrowed. */
void runner_init(struct runner *r, struct loop *loop, const struct feed_config *config,
                 struct uplink *uplink, const struct runner_ops *ops);
/* CLOSED only. dialled() follows, unless the runner stays CLOSED. */
void runner_dial(struct runner *r, const struct sockaddr *address, struct tls_context *tls);
/* READY only. over() may come before this returns. */
void runner_start(struct runner *r, const struct run *run);
/* To be called often: ends what takes too long. */
void runner_tick(struct runner *r);
/* Ends the connection, and so the run. */
void runner_hang_up(struct runner *r, const char *why);
/* For good. The memory stays until the loop has run out; then runner_deinit(). */
void runner_close(struct runner *r);
void runner_deinit(struct runner *r);

#endif
