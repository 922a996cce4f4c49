/* A program that this process started: its output as it comes, input if wanted, a deadline for its
 * silence, and one end. A handle.
 *
 *   child_start -> output() for what it writes to stdout -> it exits and its pipes end -> ended()
 *   once
 *
 * After ended() the memory may be used again. child_pause() stops reading and child_resume() goes
 * on: that is all the back-pressure there is. The last lines of stderr are kept for the log.
 *
 * child_start() returns NO_MEMORY and never calls back, or OK. A program that cannot be run ends
 * with exit status 127 and the reason. The deadline passes when neither the program nor the owner
 * (child_touch) has said anything for so long. Then the process group of this child gets SIGTERM,
 * two seconds later SIGKILL, and ended() says timed_out.
 *
 * This process has no right to run doveadm: child_ask() has the helper start it (helper.h). All
 * else is the same. When the helper has ended, so has the child. */
#ifndef MQ_MAILHOST_PROCESS_CHILD_H
#define MQ_MAILHOST_PROCESS_CHILD_H

#include <stdbool.h>
#include <uv.h>

#include "base/buffer.h"
#include "mailhost/process/helper_client.h"

#define CHILD_ERROR_MAX     512
#define CHILD_READ_MAX      (64u * 1024u)
#define CHILD_INPUT_MAX     (64u * 1024u)
#define CHILD_KILL_GRACE_MS 2000u

enum child_state {
    CHILD_NONE, /* the memory is the owner's */
    CHILD_RUNS,
    CHILD_EXITED, /* its output is still being read */
    CHILD_CLOSES  /* libuv closes our handles; ended() follows */
};

struct child {
    int64_t pid;          /* it leads a process group; 0: not known yet */
    uv_process_t process; /* of child_start */
    uv_poll_t keeper;     /* of child_ask */
    int keeper_fd;        /* -1: none */
    uv_pipe_t in, out, err;
    uv_timer_t timer;
    uv_write_t write;
    struct buffer input; /* not yet written */
    size_t writing;
    enum child_state state;
    bool out_ended, err_ended, paused;
    bool timed_out, killed; /* why it ended, if not by itself */
    unsigned handles;       /* open libuv handles */
    uint64_t deadline_ms;
    uint64_t cpu_us; /* of the child and of those it waited for; known at its end */
    int64_t exit_status;
    int signal;
    char error[CHILD_ERROR_MAX]; /* last lines of stderr, line ends as '|' */
    size_t error_n;
    /* How many lines stderr had, and how many of them the owner calls harmless (NULL: none is). */
    uint32_t error_lines, error_lines_harmless;
    bool status_explained; /* harmless() sets it: its line explains any exit status */
    uint32_t asked;        /* enum doveadm_ask */
    bool unreachable; /* harmless() has read that the server behind the program does not answer */
    char error_line[CHILD_ERROR_MAX]; /* the one at hand, cut at the maximum */
    size_t error_line_n;
    char read_buffer[CHILD_READ_MAX];
    char error_buffer[1024];
    /* The owner sets these before child_start. */
    void (*output)(struct child *c, const uint8_t *data, size_t size);
    bool (*harmless)(struct child *c, const char *line);
    void (*silent)(struct child *c); /* at half the deadline; may be NULL */
    void (*ended)(struct child *c);  /* success: !timed_out, exit_status 0, signal 0 */
    void *arg;
};

/* argv[0] is the path. NO_MEMORY. */
enum status child_start(struct child *c, uv_loop_t *loop, const char *const argv[],
                        uint64_t deadline_ms);
/* helper: the socket to it. file: that of the question, or -1; still the caller's to close.
 * NO_MEMORY. */
enum status child_ask(struct child *c, uv_loop_t *loop, int helper,
                      const struct doveadm_question *question, int file, uint64_t deadline_ms);
/* FULL when too much waits to be written. CLOSED: the child has ended. */
enum status child_write(struct child *c, const void *data, size_t size);
void child_pause(struct child *c);
void child_resume(struct child *c);
/* The owner still waits for this child: the deadline starts again. */
void child_touch(struct child *c);
/* Ends it now; ended() still comes. */
void child_kill(struct child *c);
static inline bool child_active(const struct child *c)
{
    return c->state != CHILD_NONE;
}
static inline bool child_succeeded(const struct child *c)
{
    return !c->timed_out && !c->killed && c->exit_status == 0 && c->signal == 0;
}

#endif
