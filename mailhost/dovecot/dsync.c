/* A run has two sources: the worker, and the stream that it passes to us. `phase` says which of the
 * two must still end. */
#include "mailhost/dovecot/dsync.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "base/must.h"
#include "base/text.h"
#include "mailhost/process/helper_client.h"

static bool streams(const struct dsync *d)
{
    return d->phase == DSYNC_AWAITS_BOTH || d->phase == DSYNC_AWAITS_STREAM;
}

/* ---- the end ---- */

/* The first reason counts. */
static void settle(struct dsync *d, enum dsync_end end, const char *why)
{
    if (d->end == DSYNC_RUNS) {
        d->end = end;
        text_format(d->why, sizeof(d->why), "%s", why);
        text_clean(d->why);
    }
}

/* The worker ends when its socket is closed. */
static void release_worker(struct dsync *d)
{
    if (d->worker >= 0) {
        close(d->worker);
    }
    d->worker = -1;
}

static void on_idle(uv_timer_t *t)
{
    release_worker(t->data);
}

static void on_timer_closed(uv_handle_t *h)
{
    struct dsync *d = h->data;
    release_worker(d);
    buffer_deinit(&d->state);
    d->closed(d);
}

static void on_closed(uv_handle_t *h)
{
    struct dsync *d = h->data;
    if (--d->handles > 0) {
        return;
    }
    bool last = d->closed != NULL;
    buffer_deinit(&d->queue);
    buffer_deinit(&d->flight);
    d->phase = DSYNC_IDLE;
    if (d->task != DSYNC_STAMPS) {
        uv_timer_start(&d->timer, on_idle, DSYNC_IDLE_MS, 0);
    }
    d->ended(d);
    if (last) {
        uv_close((uv_handle_t *)&d->timer, on_timer_closed);
    }
}

/* A worker that is still at work on this run cannot be used for the next one: it ends. */
static void end_run(struct dsync *d, bool worker_ready)
{
    d->phase = DSYNC_CLOSES;
    uv_timer_stop(&d->timer);
    uv_close((uv_handle_t *)&d->word, on_closed);
    if (d->handles > 1) {
        uv_close((uv_handle_t *)&d->stream, on_closed);
    }
    if (!worker_ready) {
        release_worker(d);
    }
}

static void fail(struct dsync *d, const char *why)
{
    settle(d, DSYNC_FAILED, why);
    end_run(d, d->phase == DSYNC_AWAITS_STREAM);
}

static void on_deadline(uv_timer_t *t)
{
    fail(t->data, "Dovecot does not answer");
}

/* Restarts the deadline. The time in which the owner has paused the stream does not count. */
static void touch(struct dsync *d)
{
    bool moves = !streams(d) && (d->task == DSYNC_RESTORE || d->task >= DSYNC_LEND);
    uint64_t ms = moves ? DSYNC_MOVE_MS : d->config->pull_deadline_ms;
    if (streams(d) && d->paused) {
        uv_timer_stop(&d->timer);
    } else if (!d->canceled) {
        uv_timer_start(&d->timer, on_deadline, streams(d) ? 2 * ms : ms, 0);
    }
}

/* ---- from Dovecot ---- */

static void on_buffer(uv_handle_t *h, size_t suggested, uv_buf_t *b)
{
    struct dsync *d = h->data;
    (void)suggested;
    *b = uv_buf_init(d->in, sizeof(d->in));
}

static void on_read(uv_stream_t *s, ssize_t n, const uv_buf_t *b)
{
    struct dsync *d = s->data;
    if (n >= 0) {
        touch(d);
        if (n > 0 && !d->canceled) {
            d->data(d, (const uint8_t *)b->base, (size_t)n);
        }
        return;
    }
    uv_read_stop(s);
    if (d->phase == DSYNC_AWAITS_BOTH) {
        d->phase = DSYNC_AWAITS_RESULT;
        touch(d);
    } else {
        settle(d, DSYNC_OK, "");
        end_run(d, true);
    }
}

/* Any process may read this clock of another one. */
uint64_t dsync_take_cpu_us(struct dsync *d)
{
    clockid_t clock;
    struct timespec used;
    uint64_t before_us = d->peer_cpu_us;
    if (d->peer > 0 && clock_getcpuclockid(d->peer, &clock) == 0 &&
        clock_gettime(clock, &used) == 0) {
        d->peer_cpu_us = (uint64_t)used.tv_sec * 1000000 + (uint64_t)used.tv_nsec / 1000;
    }
    return d->peer_cpu_us > before_us ? d->peer_cpu_us - before_us : 0;
}

void dsync_pause(struct dsync *d)
{
    if (streams(d) && !d->paused && !d->canceled) {
        uv_read_stop((uv_stream_t *)&d->stream);
        d->paused = true;
        touch(d);
    }
}

void dsync_resume(struct dsync *d)
{
    if (streams(d) && d->paused) {
        must(uv_read_start((uv_stream_t *)&d->stream, on_buffer, on_read) == 0);
        d->paused = false;
        touch(d);
    }
}

/* ---- to Dovecot ---- */

static void write_more(struct dsync *d);

static void on_written(uv_write_t *w, int status)
{
    struct dsync *d = w->data;
    buffer_clear(&d->flight);
    if (!streams(d)) {
        return;
    }
    if (status != 0) { /* Dovecot reads no more; the end of its stream follows */
        d->output = DSYNC_FINISHED;
        buffer_clear(&d->queue);
    }
    touch(d);
    write_more(d);
    if (dsync_queued(d) == 0 && !d->canceled) {
        d->drained(d);
    }
}

static void write_more(struct dsync *d)
{
    if (d->flight.size > 0) {
        return;
    }
    if (d->queue.size > 0) {
        struct buffer written = d->flight;
        d->flight = d->queue;
        d->queue = written;
        uv_buf_t b = uv_buf_init((char *)d->flight.data, (unsigned)d->flight.size);
        must(uv_write(&d->write, (uv_stream_t *)&d->stream, &b, 1, on_written) == 0);
    } else if (d->output == DSYNC_FINISHES) {
        d->output = DSYNC_FINISHED;
        uv_shutdown(&d->shutdown, (uv_stream_t *)&d->stream, NULL);
    }
}

size_t dsync_queued(const struct dsync *d)
{
    return d->queue.size + d->flight.size;
}

enum status dsync_write(struct dsync *d, const void *data, size_t size)
{
    if (!streams(d) || d->output != DSYNC_WRITES) {
        return STATUS_CLOSED;
    }
    if (dsync_queued(d) >= DSYNC_QUEUE_MAX) {
        return STATUS_FULL;
    }
    enum status s = buffer_append(&d->queue, data, size);
    write_more(d);
    return s;
}

void dsync_finish(struct dsync *d)
{
    if (streams(d) && d->output == DSYNC_WRITES) {
        d->output = DSYNC_FINISHES;
        write_more(d);
    }
}

void dsync_cancel(struct dsync *d)
{
    if (d->phase == DSYNC_AWAITS_START) {
        fail(d, "canceled");
    } else if (d->phase != DSYNC_IDLE && d->phase != DSYNC_CLOSES && !d->canceled) {
        settle(d, DSYNC_FAILED, "canceled");
        d->canceled = true;
        dsync_finish(d);
        dsync_resume(d);
        uv_timer_start(&d->timer, on_deadline, DSYNC_CANCEL_MS, 0);
    }
}

/* ---- from the worker ---- */

/* The worker has done its part. If it ends now, the run does not. */
static void await_stream(struct dsync *d)
{
    d->phase = DSYNC_AWAITS_STREAM;
    uv_poll_stop(&d->word);
}

/* size: of the first bytes, which the worker has read. */
static void open_stream(struct dsync *d, int fd, size_t size)
{
    uv_pipe_init(d->loop, &d->stream, 0);
    d->stream.data = d;
    d->handles++;
    int r = fd < 0 ? UV_EMFILE : uv_pipe_open(&d->stream, fd);
    if (r != 0) {
        close(fd);
        fail(d, uv_strerror(r));
        return;
    }
    if (d->task != DSYNC_COPY && d->task != DSYNC_REFILL) {
        struct ucred peer = {0};
        getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof(peer)});
        d->peer = peer.pid;
        (void)dsync_take_cpu_us(d);
        d->phase = DSYNC_AWAITS_BOTH;
    } else {
        await_stream(d);
    }
    touch(d);
    must(uv_read_start((uv_stream_t *)&d->stream, on_buffer, on_read) == 0);
    d->opened(d);
    if (size > 0 && streams(d) && !d->canceled) {
        d->data(d, (const uint8_t *)d->in, size);
    }
}

/* Returns the size of the text in d->in. Less than 0: the worker has ended. */
static ssize_t receive(struct dsync *d, struct dsync_word *out_word, int *out_fd)
{
    union {
        struct cmsghdr header;
        char bytes[CMSG_SPACE(sizeof(int))];
    } control;
    struct iovec v[] = {{out_word, sizeof(*out_word)}, {d->in, sizeof(d->in) - 1}};
    struct msghdr m = {.msg_iov = v,
                       .msg_iovlen = 2,
                       .msg_control = control.bytes,
                       .msg_controllen = sizeof(control.bytes)};
    ssize_t n;
    do {
        n = recvmsg(d->worker, &m, MSG_CMSG_CLOEXEC | MSG_DONTWAIT);
    } while (n < 0 && errno == EINTR);
    const struct cmsghdr *c = n > 0 ? CMSG_FIRSTHDR(&m) : NULL;
    if (c != NULL && c->cmsg_type == SCM_RIGHTS) {
        memcpy(out_fd, CMSG_DATA(c), sizeof(*out_fd));
    }
    n -= (ssize_t)sizeof(*out_word);
    d->in[n < 0 ? 0 : n] = '\0';
    return n;
}

static void on_word(uv_poll_t *p, int status, int events)
{
    struct dsync *d = p->data;
    struct dsync_word word;
    int fd = -1;
    ssize_t size = receive(d, &word, &fd);
    (void)status, (void)events;
    if (size < 0) {
        fail(d, "the helper's worker has ended");
        return;
    }
    if (word.end == DSYNC_RUNS) {
        open_stream(d, fd, (size_t)size);
        return;
    }
    if (word.end == DSYNC_OK && d->end == DSYNC_RUNS) {
        buffer_append(&d->state, d->in, (size_t)size); /* no memory: no state */
    }
    settle(d, word.end, word.end == DSYNC_OK ? "" : d->in);
    if (d->phase == DSYNC_AWAITS_BOTH) {
        await_stream(d);
    } else {
        end_run(d, true);
    }
}

/* ---- the start ---- */

/* text: what follows the order. */
static enum status send_order(struct dsync *d, struct dsync_order *order, const char *user,
                              struct bytes text)
{
    struct iovec v[] = {{order, sizeof(*order)}, {(void *)text.data, text.size}};
    struct msghdr m = {.msg_iov = v, .msg_iovlen = text.size > DSYNC_STATE_MAX ? 1 : 2};
    if (!doveadm_user_valid(user)) {
        return STATUS_INVALID;
    }
    memcpy(order->user, user, strlen(user));
    order->names = d->config->names;
    order->undelete = d->undelete;
    order->formers = d->formers;
    order->tidy = d->tidy;
    d->tidy = TIDY_NOTHING;
    if (d->worker >= 0 && helper_ended(d->worker)) {
        release_worker(d);
    }
    if (d->worker < 0) {
        d->worker = helper_send_for_worker(d->config->helper, DOVEADM_DSYNC);
    }
    if (sendmsg(d->worker, &m, MSG_NOSIGNAL | MSG_DONTWAIT) > 0) {
        return OK;
    }
    return helper_ended(d->config->helper) ? STATUS_CLOSED : STATUS_BUSY;
}

static enum status start(struct dsync *d, struct dsync_order *order, const char *user,
                         struct bytes text)
{
    must(d->phase == DSYNC_IDLE);
    if (d->closed != NULL) {
        return STATUS_CLOSED;
    }
    d->task = order->task;
    enum status s = send_order(d, order, user, text);
    if (s != OK) {
        return s;
    }
    int r = uv_poll_init(d->loop, &d->word, d->worker);
    if (r != 0) {
        release_worker(d);
        return status_from_errno(-r);
    }
    d->word.data = d;
    d->handles = 1;
    d->phase = DSYNC_AWAITS_START;
    d->output = DSYNC_WRITES;
    d->paused = d->canceled = false;
    d->end = DSYNC_RUNS;
    d->why[0] = '\0';
    buffer_clear(&d->state);
    touch(d);
    must(uv_poll_start(&d->word, UV_READABLE, on_word) == 0);
    return OK;
}

enum status dsync_start_home(struct dsync *d, const char *user, struct bytes state)
{
    return start(d, &(struct dsync_order){.task = DSYNC_HOME}, user, state);
}

enum status dsync_start(struct dsync *d, enum dsync_task task, const char *user,
                        const struct dsync_mailbox *mailbox, const char *text)
{
    struct dsync_order order = {.task = task};
    if (mailbox != NULL) {
        order.mailbox = *mailbox;
    }
    return start(d, &order, user,
                 (struct bytes){(const uint8_t *)text, text != NULL ? strlen(text) : 0});
}

enum status dsync_start_raise(struct dsync *d, const char *user, const char *mailbox,
                              uint32_t uidnext, uint64_t modseq)
{
    struct dsync_mailbox m = {.uidnext = uidnext, .modseq = modseq};
    size_t n = (size_t)snprintf(m.name, sizeof(m.name), "%s", mailbox);
    const char *work = strstr(mailbox, WORK_REFILL);
    enum dsync_task task =
        work != NULL && strcmp(work, WORK_REFILL) == 0 ? DSYNC_SALVAGE : DSYNC_RAISE;
    return n >= sizeof(m.name) ? STATUS_TOO_BIG : dsync_start(d, task, user, &m, NULL);
}

enum status dsync_start_account(struct dsync *d, const char *user, const struct account_question *q)
{
    struct dsync_order order = {.task = DSYNC_ACCOUNT, .account = *q};
    return start(d, &order, user, (struct bytes){0});
}

void dsync_prepare(struct dsync *d)
{
    struct dsync_order order = {.task = DSYNC_CONNECT};
    if (d->phase == DSYNC_IDLE && d->worker >= 0) {
        (void)send(d->worker, &order, sizeof(order), MSG_NOSIGNAL | MSG_DONTWAIT);
    }
}

void dsync_init(struct dsync *d, uv_loop_t *loop, const struct feed_config *config)
{
    d->loop = loop;
    d->config = config;
    d->worker = -1;
    d->phase = DSYNC_IDLE;
    d->closed = NULL;
    buffer_init(&d->state, 0);
    buffer_init(&d->queue, 0);
    buffer_init(&d->flight, 0);
    uv_timer_init(loop, &d->timer);
    d->timer.data = d->write.data = d;
}

void dsync_ignore(struct dsync *d)
{
    (void)d;
}

void dsync_close(struct dsync *d, void (*closed)(struct dsync *d))
{
    d->closed = closed;
    if (d->phase == DSYNC_IDLE) {
        uv_close((uv_handle_t *)&d->timer, on_timer_closed);
    } else if (d->phase != DSYNC_CLOSES) {
        fail(d, "closed");
    }
}
