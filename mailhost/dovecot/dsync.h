/* One end of a run of dsync, at this host's Dovecot. The owner joins it with the other end. A
 * handle that serves one run after the other.
 *
 *   dsync_init -> dsync_start -> opened() -> data() for what Dovecot
 *   says, dsync_write() for what the other end says -> ended() once for each start
 *
 * The start returns a failure and never calls back, or OK. Without opened(), ended() says why. A
 * new run may start in ended().
 *
 * When the other end has said all, call dsync_finish(). Dovecot often closes first: then
 * dsync_write() returns CLOSED, which is no failure.
 *
 * A worker of the helper (dsync_worker.h) opens the stream, for which this process has no right.
 * [dovecot] pull_deadline says how long Dovecot may be silent. dsync itself gives up a run after
 * this time, and this handle after twice the time.
 *
 * The worker ends after DSYNC_IDLE_MS without a task, so that a takeover or a burst of mail leaves
 * no processes behind. After DSYNC_STAMPS it stays, because it has learned the users' paths. */
#ifndef MQ_MAILHOST_DOVECOT_DSYNC_H
#define MQ_MAILHOST_DOVECOT_DSYNC_H

#include <uv.h>

#include "base/buffer.h"
#include "mailhost/helper/dsync_order.h"

#define DSYNC_QUEUE_MAX (1024u * 1024u) /* written, and not yet taken by Dovecot */
#define DSYNC_CANCEL_MS 10000u
#define DSYNC_IDLE_MS   30000u
#define DSYNC_MOVE_MS   600000u /* for Dovecot to move the messages of a whole mailbox */

enum dsync_phase { /* what the run waits for */
                   DSYNC_IDLE,
                   DSYNC_AWAITS_START,
                   DSYNC_AWAITS_BOTH,   /* at home: the end of the stream, and how the run ended */
                   DSYNC_AWAITS_STREAM, /* only the end of the stream */
                   DSYNC_AWAITS_RESULT, /* at home: Dovecot has closed the stream */
                   DSYNC_CLOSES         /* libuv closes our handles; ended() follows */
};

enum dsync_output { DSYNC_WRITES, DSYNC_FINISHES, DSYNC_FINISHED };

struct dsync {
    /* The owner sets these before dsync_init. */
    void (*opened)(struct dsync *d);
    void (*data)(struct dsync *d, const uint8_t *data, size_t size); /* from Dovecot */
    /* Nothing that was written waits any more: Dovecot has taken it, or reads no more. */
    void (*drained)(struct dsync *d);
    void (*ended)(struct dsync *d);
    void *arg;
    enum dsync_tidy tidy;     /* for the next start only */
    struct undelete undelete; /* for the tasks of undelete.h */
    struct formers formers;   /* for those of account.h */

    /* For ended(). */
    enum dsync_end end;
    struct buffer state;     /* DSYNC_OK at home: for the next run; may be empty */
    char why[DSYNC_WHY_MAX]; /* any other end: a sentence without its full stop */

    uv_loop_t *loop;
    const struct feed_config *config;
    enum dsync_phase phase;
    enum dsync_output output;
    enum dsync_task task;
    bool paused, canceled;
    int worker; /* the socket to it; -1: none */
    pid_t peer; /* Dovecot's process at the stream */
    uint64_t peer_cpu_us;
    unsigned handles;
    uv_poll_t word; /* from the worker */
    uv_pipe_t stream;
    uv_timer_t timer;
    uv_write_t write;
    uv_shutdown_t shutdown;
    struct buffer queue, flight; /* flight: libuv writes it */
    void (*closed)(struct dsync *d);
    char in[DSYNC_STATE_MAX + 1];
};

/* config: borrowed until the handle is closed. */
void dsync_init(struct dsync *d, uv_loop_t *loop, const struct feed_config *config);
/* enum dsync_task says what `mailbox` and `text` mean for each task. Both are borrowed for the
 * call, and may be NULL. The name of the mailbox is as doveadm prints it. A task that is no run
 * ends without opened(). INVALID: no Dovecot has a user of this name. BUSY: the helper has no
 * worker for us now. CLOSED: the helper has ended. */
enum status dsync_start(struct dsync *d, enum dsync_task task, const char *user,
                        const struct dsync_mailbox *mailbox, const char *text);
/* DSYNC_HOME. state: that of the last run, if it ended with DSYNC_OK, or empty. One of more than
 * DSYNC_STATE_MAX bytes is not used. INVALID, BUSY and CLOSED as dsync_start(). */
enum status dsync_start_home(struct dsync *d, const char *user, struct bytes state);
/* DSYNC_RAISE, or DSYNC_SALVAGE for a WORK_REFILL. INVALID, BUSY and CLOSED as dsync_start().
 * TOO_BIG: the name is too long. */
enum status dsync_start_raise(struct dsync *d, const char *user, const char *mailbox,
                              uint32_t uidnext, uint64_t modseq);
/* DSYNC_ACCOUNT. INVALID, BUSY and CLOSED as dsync_start(). */
enum status dsync_start_account(struct dsync *d, const char *user,
                                const struct account_question *q);
/* Between two runs: Dovecot starts its process now, so that the next run need not wait for it. */
void dsync_prepare(struct dsync *d);
/* At home, in data(): the processor time of Dovecot since the last call, or since opened(). */
uint64_t dsync_take_cpu_us(struct dsync *d);
/* FULL while DSYNC_QUEUE_MAX bytes wait. One call may bring more, such as a list that the deletion
 * filter has filled up (deletion_filter.h). CLOSED: Dovecot reads no more, or dsync_finish() was
 * called. NO_MEMORY. */
enum status dsync_write(struct dsync *d, const void *data, size_t size);
size_t dsync_queued(const struct dsync *d);
/* data() does not come until dsync_resume(), except for the first bytes right after opened(). */
void dsync_pause(struct dsync *d);
void dsync_resume(struct dsync *d);
/* Call this when the other end has sent everything. */
void dsync_finish(struct dsync *d);
/* Ends the run with DSYNC_FAILED. Dovecot gets what was written and then the end of its input, and
 * data() is called no more. ended() comes when Dovecot has closed the stream, too, or after
 * DSYNC_CANCEL_MS. */
void dsync_cancel(struct dsync *d);
/* Ends a run at once, and ended() still comes before closed(). The memory is the owner's in
 * closed(). */
void dsync_close(struct dsync *d, void (*closed)(struct dsync *d));
/* A callback for an owner who has nothing to do. */
void dsync_ignore(struct dsync *d);

#endif
