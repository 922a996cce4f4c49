#include "mailhost/lease/promise.h"

#include "base/clock.h"

#define OUT_BYTES_MAX 4096u

static void send_question(struct dialer *d)
{
    struct promise *p = container_of(d, struct promise, dialer);
    p->asked_ms = clock_boot_ms();
    relay_promise(&d->connection, &d->config->cluster, (struct relay_promise){.moves = p->moves});
}

static enum status on_frame(struct dialer *d, const struct frame *f)
{
    struct promise *p = container_of(d, struct promise, dialer);
    uint64_t asked_ms = p->asked_ms;
    struct relay_promise answer;
    if (asked_ms == 0 || !relay_read_promise(f, &d->config->cluster, &answer)) {
        return STATUS_MALFORMED;
    }
    p->asked_ms = 0;
    p->answered(p, tls_peer(d->connection.tls)->store, answer, asked_ms);
    return OK;
}

static void on_closed(struct dialer *d)
{
    container_of(d, struct promise, dialer)->asked_ms = 0;
}

void promise_start(struct promise *p)
{
    p->dialer.out_bytes_max = OUT_BYTES_MAX;
    p->dialer.ready = send_question;
    p->dialer.frame = on_frame;
    p->dialer.closed = on_closed;
}

void promise_ask(struct promise *p)
{
    dialer_turn(&p->dialer);
    if (p->dialer.state == DIALER_READY && p->asked_ms == 0) {
        send_question(&p->dialer);
    } else if (p->asked_ms != 0 && clock_boot_ms() > p->asked_ms + PROMISE_ANSWER_MS) {
        dialer_close(&p->dialer);
    }
}
