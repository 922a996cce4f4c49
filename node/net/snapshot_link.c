/* dial -> TLS (ALPN snapshot) -> request -> frames ... -> closed. After a hang-up nothing is told
 * to the host any more. */
#include "node/net/snapshot_link.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/net/connection.h"
#include "proto/net/loop.h"
#include "node/net/link.h"
#include "node/self.h"

struct snapshot_link {
    struct connection connection;
    const struct layout_node *to;
    struct snapshot_fetch *fetch; /* NULL after a hang-up */
};

static const char *const alpns[] = {ALPN_SNAPSHOT, NULL};

static struct snapshot_link *link_of(struct connection *c)
{
    return container_of(c, struct snapshot_link, connection);
}

static void on_ready(struct connection *c)
{
    struct snapshot_link *l = link_of(c);
    if (strcmp(tls_peer(c->tls)->name, l->to->name) != 0 ||
        tls_peer(c->tls)->issued_ms < l->to->issued_ms || l->fetch == NULL) {
        connection_close(c, STATUS_WRONG_NODE, "its certificate says %s", tls_peer(c->tls)->name);
        return;
    }
    struct block *request = snapshot_fetch_request(l->fetch);
    if (request == NULL || connection_send_block(c, request) != OK) {
        connection_close(c, STATUS_NO_MEMORY, "out of memory");
    }
    block_unref(request);
}

static enum status on_frame(struct connection *c, const struct frame *f)
{
    struct snapshot_link *l = link_of(c);
    if (l->fetch == NULL) {
        return STATUS_CLOSED;
    }
    connection_set_established(c, 0);
    enum status s = snapshot_fetch_receive(l->fetch, f);
    loop_again(l->connection.loop);
    return s;
}

static void on_closed(struct connection *c, enum status why, const char *text)
{
    struct snapshot_link *l = link_of(c);
    (void)text;
    if (l->fetch != NULL) {
        snapshot_fetch_set_user(l->fetch, NULL);
        snapshot_fetch_closed(l->fetch, why == OK ? STATUS_CLOSED : why);
        loop_again(l->connection.loop);
    }
    free(l);
}

static const struct connection_ops ops = {
    .ready = on_ready, .frame = on_frame, .closed = on_closed};

enum status snapshot_link_dial(struct links *links, struct snapshot_fetch *f)
{
    struct link *peer = links_find(links, snapshot_fetch_node(f));
    if (peer == NULL || peer->lookup.addresses.n == 0) {
        return STATUS_UNREACHABLE;
    }
    struct snapshot_link *l = calloc(1, sizeof(*l));
    if (l == NULL ||
        connection_init_tcp(&l->connection, links->self->loop, &ops, 1024 * 1024) != OK) {
        free(l);
        return STATUS_NO_MEMORY;
    }
    l->to = &peer->to;
    l->fetch = f;
    snapshot_fetch_set_user(f, l);
    snprintf(l->connection.address, sizeof(l->connection.address), "%.63s", l->to->address);
    /* The first address is the one that answered the link. */
    connection_dial(&l->connection, &peer->lookup.addresses.items[0].any, links->self->tls, alpns);
    return OK;
}

void snapshot_link_hang_up(struct snapshot_fetch *f)
{
    struct snapshot_link *l = snapshot_fetch_user(f);
    if (l != NULL) {
        l->fetch = NULL;
        snapshot_fetch_set_user(f, NULL);
        connection_close(&l->connection, STATUS_CLOSED, "not needed any more");
    }
}

void snapshot_link_resume(struct snapshot_fetch *f)
{
    struct snapshot_link *l = snapshot_fetch_user(f);
    if (l != NULL) {
        connection_resume(&l->connection);
    }
}
