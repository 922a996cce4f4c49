#include "mailhost/copy/dialer.h"

#include <string.h>

#include "base/clock.h"
#include "base/must.h"
#include "proto/net/loop.h"

static const char *const alpns[] = {ALPN_MAIL, NULL};

static void on_ready(struct connection *c)
{
    struct dialer *d = container_of(c, struct dialer, connection);
    const struct tls_identity *peer = tls_peer(c->tls);
    if (peer->kind != TLS_HOST || strcmp(peer->store, d->target.store) != 0) {
        connection_close(c, STATUS_WRONG_NODE, "it serves another store");
        return;
    }
    connection_set_established(c, 0);
    lookup_answered(&d->lookup, &c->tcp);
    d->tried = 0;
    d->state = DIALER_READY;
    d->ready(d);
}

static enum status on_frame(struct connection *c, const struct frame *f)
{
    struct dialer *d = container_of(c, struct dialer, connection);
    return d->frame(d, f);
}

static void on_closed(struct connection *c, enum status why, const char *text)
{
    struct dialer *d = container_of(c, struct dialer, connection);
    (void)why;
    (void)text; /* the copier reports a partner that does not answer */
    d->state = DIALER_CLOSED;
    d->closed(d);
}

static void on_found(struct lookup *l, const char *problem)
{
    (void)l;
    (void)problem;
}

static void dial(struct dialer *d)
{
    static const struct connection_ops ops = {
        .ready = on_ready, .frame = on_frame, .closed = on_closed};
    uint64_t wait_ms;
    (void)lookup_start(&d->lookup, &d->loop->uv); /* the last addresses serve meanwhile */
    d->tried = d->tried < d->lookup.addresses.n ? d->tried : 0;
    const struct sockaddr *address =
        addresses_next(&d->lookup.addresses, d->tried++, DIALER_DIAL_MS, &wait_ms);
    if (address != NULL &&
        connection_init_tcp(&d->connection, d->loop, &ops, d->out_bytes_max) == OK) {
        d->state = DIALER_DIALS;
        d->since_ms = clock_boot_ms();
        connection_dial(&d->connection, address, *d->tls, alpns);
    }
}

void dialer_turn(struct dialer *d)
{
    const struct copy_target *partner = &d->config->copies[COPY_PARTNER];
    if (memcmp(partner, &d->target, sizeof(d->target)) != 0) {
        dialer_close(d);
        d->target = *partner;
        must(partner->store[0] == '\0' ||
             lookup_init(&d->lookup, d->target.address, on_found) == OK);
    } else if (d->state == DIALER_DIALS && clock_boot_ms() > d->since_ms + DIALER_DIAL_MS) {
        dialer_close(d);
    }
    if (d->state == DIALER_CLOSED && partner->store[0] != '\0') {
        dial(d);
    }
}

void dialer_close(struct dialer *d)
{
    lookup_forget(&d->lookup);
    if (d->state != DIALER_CLOSED) {
        connection_close(&d->connection, STATUS_CLOSED, "it is not needed now");
    }
}
