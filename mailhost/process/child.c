/* uv_spawn, or the helper, with pipes, a deadline and one end. The end comes when the process was
 * reaped, its output read to the end, and every handle is closed: `handles` counts them down. */
#include "mailhost/process/child.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/must.h"

static void child_close(struct child *c);

static bool is_open(const struct child *c)
{
    return c->state == CHILD_RUNS || c->state == CHILD_EXITED;
}

/* ---- the end ---- */

static void on_closed(uv_handle_t *h)
{
    struct child *c = h->data;
    if (--c->handles > 0) {
        return;
    }
    buffer_deinit(&c->input);
    c->state = CHILD_NONE;
    c->ended(c);
}

static void close_one(uv_handle_t *h)
{
    if (!uv_is_closing(h)) {
        uv_close(h, on_closed);
    }
}

static void child_close(struct child *c)
{
    c->state = CHILD_CLOSES;
    close_one((uv_handle_t *)&c->timer);
    close_one((uv_handle_t *)&c->in);
    close_one((uv_handle_t *)&c->out);
    close_one((uv_handle_t *)&c->err);
    if (c->process.loop != NULL) { /* uv_spawn was asked; it may have failed */
        close_one((uv_handle_t *)&c->process);
    }
    if (c->keeper_fd >= 0) {
        close_one((uv_handle_t *)&c->keeper);
        close(c->keeper_fd);
    }
}

/* Another process holds the output open. If the loop stood still, there may be more output than
 * time to read it. A listing that is cut must not look whole. */
static void on_drain_timeout(uv_timer_t *t)
{
    struct child *c = t->data;
    int fd, unread = 0;
    if (uv_fileno((uv_handle_t *)&c->out, &fd) == 0 && ioctl(fd, FIONREAD, &unread) == 0) {
        c->killed = c->killed || unread > 0;
    }
    child_close(c);
}

static void maybe_end(struct child *c)
{
    if (c->state != CHILD_EXITED) {
        return;
    }
    if ((c->out_ended && c->err_ended) || c->killed || c->timed_out) {
        child_close(c);
    } else if (!c->paused) {
        uv_timer_start(&c->timer, on_drain_timeout, 1000, 0);
    }
}

/* child_start() starts all children of this process. So the time that the kernel has added since
 * the last one ended belongs to this one. If two are reaped together, the first is charged for
 * both, and the sum is right. */
static uint64_t charged_us;

static uint64_t cpu_of_last_us(void)
{
    struct rusage r;
    if (getrusage(RUSAGE_CHILDREN, &r) != 0) {
        return 0;
    }
    uint64_t all_us = (uint64_t)(r.ru_utime.tv_sec + r.ru_stime.tv_sec) * 1000000 +
                      (uint64_t)(r.ru_utime.tv_usec + r.ru_stime.tv_usec);
    uint64_t us = all_us > charged_us ? all_us - charged_us : 0;
    charged_us = all_us;
    return us;
}

static void exited(struct child *c, int64_t status, int signal, uint64_t cpu_us)
{
    c->cpu_us = cpu_us;
    c->state = CHILD_EXITED;
    c->exit_status = status;
    c->signal = signal;
    uv_timer_stop(&c->timer);
    maybe_end(c);
}

static void on_exit(uv_process_t *p, int64_t status, int signal)
{
    exited(p->data, status, signal, cpu_of_last_us());
}

static void on_word(uv_poll_t *p, int status, int events)
{
    struct child *c = p->data;
    struct helper_word word;
    ssize_t n = recv(c->keeper_fd, &word, sizeof(word), MSG_DONTWAIT);
    (void)status, (void)events;
    if (n < 0 && (errno == EAGAIN || errno == EINTR)) {
        return;
    }
    if (n == sizeof(word) && word.pid > 0) {
        c->pid = word.pid;
        return;
    }
    uv_poll_stop(p);
    if (n != sizeof(word)) { /* the keeper was killed, and its child with it */
        word = (struct helper_word){.status = SIGKILL};
    }
    exited(c, WIFEXITED(word.status) ? WEXITSTATUS(word.status) : 0,
           WIFSIGNALED(word.status) ? WTERMSIG(word.status) : 0, word.cpu_us);
}

static void signal_group(struct child *c, int signal)
{
    if (c->state != CHILD_RUNS) {
        return;
    }
    if (c->keeper_fd >= 0) {
        unsigned char number = (unsigned char)signal;
        send(c->keeper_fd, &number, 1, MSG_NOSIGNAL | MSG_DONTWAIT);
    } else if (uv_kill(-c->process.pid, signal) != 0) { /* a new child has no group yet */
        uv_process_kill(&c->process, signal);
    }
}

static void on_kill(uv_timer_t *t)
{
    signal_group(t->data, SIGKILL);
}

static void terminate(struct child *c)
{
    signal_group(c, SIGTERM);
    uv_timer_start(&c->timer, on_kill, CHILD_KILL_GRACE_MS, 500);
}

static void on_deadline(uv_timer_t *t);

static void on_half(uv_timer_t *t)
{
    struct child *c = t->data;
    uv_timer_start(&c->timer, on_deadline, c->deadline_ms - c->deadline_ms / 2, 0);
    if (c->silent != NULL) {
        c->silent(c);
    }
}

static void on_deadline(uv_timer_t *t)
{
    struct child *c = t->data;
    c->timed_out = true;
    terminate(c);
}

void child_kill(struct child *c)
{
    if (!is_open(c) || c->killed) {
        return;
    }
    c->killed = true;
    if (c->state == CHILD_EXITED) {
        maybe_end(c);
    } else if (!c->timed_out) {
        terminate(c);
    }
}

void child_touch(struct child *c)
{
    if (c->state == CHILD_RUNS && !c->timed_out && !c->killed) {
        uv_timer_start(&c->timer, on_half, c->deadline_ms / 2, 0);
    }
}

/* ---- output ---- */

static void on_out_buffer(uv_handle_t *h, size_t suggested, uv_buf_t *b)
{
    struct child *c = h->data;
    (void)suggested;
    *b = uv_buf_init(c->read_buffer, sizeof(c->read_buffer));
}

static void on_out(uv_stream_t *s, ssize_t n, const uv_buf_t *b)
{
    struct child *c = s->data;
    if (n < 0) {
        uv_read_stop(s);
        c->out_ended = true;
        maybe_end(c);
        return;
    }
    child_touch(c);
    if (n > 0 && !c->killed) {
        c->output(c, (const uint8_t *)b->base, (size_t)n);
    }
}

static void on_err_buffer(uv_handle_t *h, size_t suggested, uv_buf_t *b)
{
    struct child *c = h->data;
    (void)suggested;
    *b = uv_buf_init(c->error_buffer, sizeof(c->error_buffer));
}

static void count_error_line(struct child *c)
{
    c->error_line[c->error_line_n] = '\0';
    c->error_lines++;
    c->error_lines_harmless += c->harmless != NULL && c->harmless(c, c->error_line);
    c->error_line_n = 0;
}

static void on_err(uv_stream_t *s, ssize_t n, const uv_buf_t *b)
{
    struct child *c = s->data;
    if (n < 0) {
        uv_read_stop(s);
        c->err_ended = true;
        if (c->error_line_n > 0) {
            count_error_line(c);
        }
        maybe_end(c);
        return;
    }
    for (ssize_t i = 0; i < n; i++) {
        if (c->error_n == sizeof(c->error) - 1) {
            c->error_n /= 2;
            memmove(c->error, c->error + sizeof(c->error) / 2, c->error_n);
        }
        unsigned char x = (unsigned char)b->base[i];
        if (x == '\n') {
            count_error_line(c);
        } else if (c->error_line_n < sizeof(c->error_line) - 1) {
            c->error_line[c->error_line_n++] = (char)x;
        }
        c->error[c->error_n++] = x == '\n' ? '|' : x < ' ' || x == 0x7f || x == '"' ? ' ' : (char)x;
    }
    c->error[c->error_n] = '\0';
}

void child_pause(struct child *c)
{
    if (is_open(c) && !c->paused && !c->out_ended) {
        uv_read_stop((uv_stream_t *)&c->out);
    }
    c->paused = true;
}

void child_resume(struct child *c)
{
    if (is_open(c) && c->paused && !c->out_ended) {
        int r = uv_read_start((uv_stream_t *)&c->out, on_out_buffer, on_out);
        c->out_ended = r != 0;
    }
    c->paused = false;
    maybe_end(c);
}

/* ---- input ---- */

static void write_more(struct child *c);

static void on_written(uv_write_t *w, int status)
{
    struct child *c = w->data;
    if (status == 0) {
        buffer_consume(&c->input, c->writing);
    }
    c->writing = 0;
    if (status == 0 && is_open(c)) {
        write_more(c);
    }
}

static void write_more(struct child *c)
{
    if (c->writing > 0 || c->input.size == 0) {
        return;
    }
    uv_buf_t b = uv_buf_init((char *)c->input.data, (unsigned)c->input.size);
    c->writing = c->input.size;
    c->write.data = c;
    if (uv_write(&c->write, (uv_stream_t *)&c->in, &b, 1, on_written) != 0) {
        c->writing = 0; /* its end will be seen on the other pipes */
        buffer_clear(&c->input);
    }
}

enum status child_write(struct child *c, const void *data, size_t size)
{
    if (!is_open(c)) {
        return STATUS_CLOSED;
    }
    /* Room is made at start, so that the bytes being written never move. */
    if (size > c->input.capacity - c->input.size) {
        return STATUS_FULL;
    }
    must(buffer_append(&c->input, data, size) == OK);
    write_more(c);
    return OK;
}

/* ---- the start ---- */

static void close_ends(const int ends[3])
{
    for (int i = 0; i < 3; i++) {
        if (ends[i] >= 0) {
            close(ends[i]);
        }
    }
}

/* Real pipes, not the socket pairs libuv makes: Dovecot's imap refuses to speak to a socket.
 * out_ends are the child's. */
static enum status open_pipes(struct child *c, int out_ends[3])
{
    uv_pipe_t *ours[3] = {&c->in, &c->out, &c->err};
    for (int i = 0; i < 3; i++) {
        uv_file fds[2];
        int r = uv_pipe(fds, i == 0 ? 0 : UV_NONBLOCK_PIPE, i == 0 ? UV_NONBLOCK_PIPE : 0);
        if (r != 0) {
            return status_from_errno(-r);
        }
        out_ends[i] = fds[i == 0 ? 0 : 1];
        r = uv_pipe_open(ours[i], fds[i == 0 ? 1 : 0]);
        if (r != 0) {
            close(fds[i == 0 ? 1 : 0]);
            return status_from_errno(-r);
        }
    }
    return OK;
}

static void open_handles(struct child *c, uv_loop_t *loop)
{
    must(uv_pipe_init(loop, &c->in, 0) == 0 && uv_pipe_init(loop, &c->out, 0) == 0);
    must(uv_pipe_init(loop, &c->err, 0) == 0 && uv_timer_init(loop, &c->timer) == 0);
    c->in.data = c->out.data = c->err.data = c->timer.data = c->process.data = c;
    c->handles = 4;
}

static int spawn(struct child *c, uv_loop_t *loop, const char *const argv[], const int ends[3])
{
    uv_stdio_container_t stdio[3];
    for (int i = 0; i < 3; i++) {
        stdio[i].flags = UV_INHERIT_FD;
        stdio[i].data.fd = ends[i];
    }
    uv_process_options_t options = {.file = argv[0],
                                    .args = (char **)argv,
                                    .flags = UV_PROCESS_DETACHED,
                                    .stdio = stdio,
                                    .stdio_count = 3,
                                    .exit_cb = on_exit};
    c->handles++;
    int r = uv_spawn(loop, &c->process, &options);
    c->pid = r == 0 ? c->process.pid : 0;
    return r;
}

/* The process never ran. Its handles must close before the owner may free the memory, so the end is
 * reported as usual. */
static void never_ran(struct child *c, const char *why)
{
    snprintf(c->error, sizeof(c->error), "%s", why);
    c->exit_status = 127;
    child_close(c);
}

/* Sets up everything except the process. */
static enum status prepare(struct child *c, uv_loop_t *loop, uint64_t deadline_ms)
{
    must(c->state == CHILD_NONE);
    memset(c, 0, offsetof(struct child, read_buffer)); /* the owner's fields lie behind it */
    c->keeper_fd = -1;
    buffer_init(&c->input, CHILD_INPUT_MAX);
    if (buffer_reserve(&c->input, CHILD_INPUT_MAX, NULL) != OK) {
        return STATUS_NO_MEMORY;
    }
    c->state = CHILD_RUNS;
    c->deadline_ms = deadline_ms;
    open_handles(c, loop);
    return OK;
}

static void read_output(struct child *c)
{
    must(uv_read_start((uv_stream_t *)&c->out, on_out_buffer, on_out) == 0);
    must(uv_read_start((uv_stream_t *)&c->err, on_err_buffer, on_err) == 0);
    child_touch(c);
}

enum status child_start(struct child *c, uv_loop_t *loop, const char *const argv[],
                        uint64_t deadline_ms)
{
    int ends[3] = {-1, -1, -1};
    enum status s = prepare(c, loop, deadline_ms);
    if (s != OK) {
        return s;
    }
    int r = open_pipes(c, ends) == OK ? spawn(c, loop, argv, ends) : UV_EMFILE;
    close_ends(ends);
    if (r != 0) {
        never_ran(c, uv_strerror(r));
    } else {
        read_output(c);
    }
    return OK;
}

static int ask_helper(struct child *c, uv_loop_t *loop, int helper,
                      const struct doveadm_question *question, const int ends[3], int file)
{
    c->keeper_fd = helper_send(helper, question, ends, file);
    if (c->keeper_fd < 0) {
        return UV_EPIPE;
    }
    must(uv_poll_init(loop, &c->keeper, c->keeper_fd) == 0);
    c->keeper.data = c;
    c->handles++;
    return uv_poll_start(&c->keeper, UV_READABLE, on_word);
}

enum status child_ask(struct child *c, uv_loop_t *loop, int helper,
                      const struct doveadm_question *question, int file, uint64_t deadline_ms)
{
    int ends[3] = {-1, -1, -1};
    enum status s = prepare(c, loop, deadline_ms);
    if (s != OK) {
        return s;
    }
    c->asked = question->ask;
    int r =
        open_pipes(c, ends) == OK ? ask_helper(c, loop, helper, question, ends, file) : UV_EMFILE;
    close_ends(ends);
    if (r != 0) {
        never_ran(c, r == UV_EPIPE ? "the helper that runs doveadm has ended" : uv_strerror(r));
    } else {
        read_output(c);
    }
    return OK;
}
