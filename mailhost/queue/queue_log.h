/* The log of one Postfix instance as events: a file (log_file.h), or journalctl as a child. A
 * handle.
 *
 *   queue_log_open(position) -> queue_log_poll() now and then -> event() for each
 *   -> queue_log_position()
 *
 * Only a poll reads anything, so an owner who does not poll loses nothing: the log waits where it
 * is. A poll fails when the file cannot be read, or when journalctl has ended. It is started again
 * after QUEUE_LOG_AGAIN_MS, and polls fail until it has said something or has lived for
 * QUEUE_LOG_ALIVE_MS. */
#ifndef MQ_MAILHOST_QUEUE_QUEUE_LOG_H
#define MQ_MAILHOST_QUEUE_QUEUE_LOG_H

#include "mailhost/queue/log_file.h"
#include "mailhost/queue/maillog.h"
#include "mailhost/process/child.h"

#define QUEUE_LOG_AGAIN_MS 5000u
#define QUEUE_LOG_ALIVE_MS \
    10000u /* a journalctl that runs for so long works, even if it is silent */
#define QUEUE_LOG_PENDING_MAX  (2 * CHILD_READ_MAX) /* of journalctl's output, not looked at yet */
#define QUEUE_LOG_STRANGE_MAX  80u
#define QUEUE_LOG_POSITION_MAX (MAILLOG_CURSOR_MAX + 16)

struct queue_log {
    uv_loop_t *loop;
    const char *journalctl, *name; /* borrowed; name: the instance's syslog_name */
    int64_t owner;
    bool journal, stopping, child_failed, again;
    struct log_file file;
    struct child child;
    uint64_t start_ms; /* journalctl is not started again before then */
    uint64_t alive_ms; /* if journalctl still runs then, it has not failed */
    struct buffer pending;
    bool skipping; /* inside a line that is too long */
    char cursor[MAILLOG_CURSOR_MAX + 1];
    uint64_t lines, now_s;
    uint64_t journal_gaps;
    uint64_t ours;    /* lines under the name of this instance, whatever they say */
    uint64_t strange; /* lines of a file that maillog_line() does not understand */
    char strange_line[QUEUE_LOG_STRANGE_MAX + 1]; /* the beginning of the last one */
    char path[512];
    char space[MAILLOG_LINE_MAX];
    /* false: enough for this poll */
    bool (*event)(struct queue_log *l, const struct maillog_event *e);
    void (*stopped)(
        struct queue_log
            *l); /* after queue_log_stop, when nothing is open any more; maybe from inside it */
    void *arg;
};

/* path: empty means the journal. position: of last time, or empty. owner: Postfix' account.
 * Everybody can write to the journal under Postfix' name, so only lines of this account and of root
 * count there (-1: all count). Callbacks and arg are set by the caller before. PERMISSION, IO and
 * others as log_file_open(). */
enum status queue_log_open(struct queue_log *l, uv_loop_t *loop, const char *path,
                           const char *journalctl, int64_t owner, const char *name,
                           const char *position);
/* A file fails as log_file_read(). The journal: CLOSED (journalctl has failed), NO_MEMORY. */
enum status queue_log_poll(struct queue_log *l, uint64_t now_ms, uint64_t now_s);
/* How often lines may have been missed since the log was opened. A journal does not tell which
 * lines it has thrown away. */
uint64_t queue_log_gaps(const struct queue_log *l);
/* The position up to which everything has been handed out; empty: there is none yet. */
void queue_log_position(const struct queue_log *l, char out[QUEUE_LOG_POSITION_MAX]);
/* Hands out again everything since that position. */
void queue_log_again(struct queue_log *l, const char *position);
void queue_log_stop(struct queue_log *l);

#endif
