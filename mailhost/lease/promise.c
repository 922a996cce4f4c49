#include "mailhost/lease/promise.h"

#include <string.h>

#include "base/clock.h"
#include "base/must.h"
#include "mailhost/copy/relay.h"
#include "proto/net/loop.h"

#define OUT_BYTES_MAX 4096u

static const char *const alpns[] = {ALPN_MAIL, NULL};

static void send_question(struct promise *p)
{
    p->state = PROMISE_ASKED;
    p->since_ms = clock_boot_ms();
    relay_promise(&p->connection, &p->config->cluster, false);
}

static void on_ready(struct connection *c)
{
    struct promise *p = container_of(c, struct promise, connection);
    const struct tls_identity *peer = tls_peer(c->tls);
    if (peer->kind != TLS_HOST || strcmp(peer->store, p->target.store) != 0) {
        connection_close(c, STATUS_WRONG_NODE, "it serves another store");
        return;
    }
    connection_set_established(c, 0);
    lookup_answered(&p->lookup, &c->tcp);
    p->tried = 0;
    send_question(p);
}

static enum status on_frame(struct connection *c, const struct frame *f)
{
    struct promise *p = container_of(c, struct promise, connection);
    bool granted;
    if (p->state != PROMISE_ASKED || !relay_read_promise(f, &p->config->cluster, &granted)) {
        return STATUS_MALFORMED;
    }
    p->state = PROMISE_READY;
    p->answered(p, tls_peer(c->tls)->store, granted, p->since_ms);
    return OK;
}

static void on_closed(struct connection *c, enum status why, const char *text)
{
    (void)why;
    (void)text; /* the copier reports a partner that does not answer */
    container_of(c, struct promise, connection)->state = PROMISE_CLOSED;
}

static void on_found(struct lookup *l, const char *problem)
{
    (void)l;
    (void)problem;
}

static void dial(struct promise *p)
{
    static const struct connection_ops ops = {
        .ready = on_ready, .frame = on_frame, .closed = on_closed};
    uint64_t wait_ms;
    (void)lookup_start(&p->lookup, &p->loop->uv); /* the last addresses serve meanwhile */
    p->tried = p->tried < p->lookup.addresses.n ? p->tried : 0;
    const struct sockaddr *address =
        addresses_next(&p->lookup.addresses, p->tried++, PROMISE_ANSWER_MS, &wait_ms);
    if (address != NULL &&
        connection_init_tcp(&p->connection, p->loop, &ops, OUT_BYTES_MAX) == OK) {
        p->state = PROMISE_DIALS;
        p->since_ms = clock_boot_ms();
        connection_dial(&p->connection, address, *p->tls, alpns);
    }
}

void promise_ask(struct promise *p)
{
    const struct copy_target *partner = &p->config->copies[COPY_PARTNER];
    if (memcmp(partner, &p->target, sizeof(p->target)) != 0) {
        promise_close(p);
        p->target = *partner;
        must(partner->store[0] == '\0' ||
             lookup_init(&p->lookup, p->target.address, on_found) == OK);
    } else if (p->state == PROMISE_READY) {
        send_question(p);
    } else if (p->state != PROMISE_CLOSED && clock_boot_ms() > p->since_ms + PROMISE_ANSWER_MS) {
        promise_close(p);
    }
    if (p->state == PROMISE_CLOSED && partner->store[0] != '\0') {
        dial(p);
    }
}

void promise_close(struct promise *p)
{
    lookup_forget(&p->lookup);
    if (p->state != PROMISE_CLOSED) {
        connection_close(&p->connection, STATUS_CLOSED, "no promise is awaited");
    }
}
