/* accept -> (TLS, ALPN) -> the session's kind, and its slot. */
#include "node/net/listener.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/hash.h"
#include "base/log_line.h"
#include "node/config.h"
#include "proto/net/loop.h"
#include "node/rights.h"
#include "node/self.h"
#include "proto/revoked.h"

#define SESSION_OUT_BYTES_MAX   (64u * 1024u * 1024u)
#define SNAPSHOTS_MAX           16u
#define SNAPSHOTS_OPERATORS_MAX 12u /* the others are for nodes */
#define PEERS_MAX               512u
#define PEERS_EACH_MAX          32u /* a node has one link a channel; the others have not greeted */
#define HANDSHAKE_MS_MIN        2000u /* for each handshake, so that distant ones finish */
#define CROWD_MIN               4u    /* more handshakes of one address wait for those of others */
#define STEPS_CROWD_MAX         8u    /* of handshakes, in a turn of the loop */
#define STEPS_MAX               32u
#define IDLE_MS_MIN             1000u

static const char *const alpns[] = {ALPN_PEER, ALPN_CLIENT, ALPN_SNAPSHOT, NULL};

static void refused(struct listener *l, const struct session *s, const char *why)
{
    l->refused_total++;
    if (refused_lines_take(&l->refused_lines, s->slot.identity, l->self->loop->now_ms)) {
        log_warn(
            "event=connection.refused message=MQ-CONNECTION-REFUSED address=%s refused_total=%llu "
            "text=\"%s\"",
            s->connection.address, (unsigned long long)l->refused_total, why);
    }
}

/* ---- slots ---- */

static uint64_t unused_ms(const struct slot *p)
{
    const struct session *s = container_of(p, struct session, slot);
    uint64_t age = s->self->loop->now_ms - s->connection.opened_ms;
    switch (s->kind) {
        case SESSION_PENDING:
            return age >= HANDSHAKE_MS_MIN ? age : 0;
        case SESSION_PEER:
            return s->greeted ? 0 : age;
        case SESSION_CLIENT:
            return s->requests_n == 0 && !s->subscribed && s->connection.silence_ms >= IDLE_MS_MIN
                       ? s->connection.silence_ms
                       : 0;
        default:
            return 0;
    }
}

static bool is_administrator(const struct session *s)
{
    return s->local || rights_is_admin(&s->identity);
}

/* The last slots of clients are for those who repair the cluster. */
static unsigned clients_max(const struct listener *l, const struct session *s)
{
    uint64_t all = l->descriptors.clients;
    return (unsigned)(is_administrator(s) ? all : all - descriptors_reserved(all));
}

static struct slot *surplus(struct listener *l, struct session *s)
{
    struct slots *p = &l->slots[s->kind];
    unsigned handshakes = (unsigned)l->descriptors.handshakes;
    switch (s->kind) {
        case SESSION_PENDING:
            return slots_surplus(p, &s->slot, handshakes, (handshakes + 1) / 2, unused_ms);
        case SESSION_PEER:
            return slots_surplus(p, &s->slot, PEERS_MAX, PEERS_EACH_MAX, unused_ms);
        case SESSION_CLIENT:
            return slots_surplus(p, &s->slot, clients_max(l, s),
                                 (unsigned)s->self->config->connections_per_certificate_max,
                                 unused_ms);
        default: /* a snapshot that has begun goes on */
            return p->n > (s->identity.kind == TLS_NODE ? SNAPSHOTS_MAX : SNAPSHOTS_OPERATORS_MAX)
                       ? &s->slot
                       : NULL;
    }
}

void listener_turn_away(struct listener *l, struct session *gone, enum crowd crowd)
{
    static const char *const why[CROWDS] = {
        [CROWD_HANDSHAKES] = "too many handshakes",
        [CROWD_NODES] = "too many connections of nodes",
        [CROWD_CLIENTS] = "too many connections of clients",
        [CROWD_SNAPSHOTS] = "too many snapshots",
        [CROWD_ANSWERS] = "too many requests that do not end, or answers that are not read"};
    struct turned_away *t = &l->turned_away[crowd];
    uint64_t now = l->self->loop->now_ms;
    if (t->n == 0 || now - t->last_ms >= CROWDED_MS) {
        t->n = 0;
        t->first_ms = now;
    }
    t->n++;
    t->last_ms = now;
    snprintf(t->last, sizeof(t->last), "%s",
             gone->kind == SESSION_PENDING ? gone->connection.address : gone->identity.name);
    slots_remove(&l->slots[gone->kind], &gone->slot);
    connection_close(&gone->connection, STATUS_OVERLOAD, "%s", why[crowd]);
}

/* Gives the session a slot of that kind. If there are too many, one session is closed, which may
 * be this one. Returns how many slots of the kind its identity has. */
static unsigned take_slot(struct listener *l, struct session *s, enum session_kind kind,
                          uint64_t identity)
{
    static const enum crowd crowds[SESSION_KINDS] = {[SESSION_PENDING] = CROWD_HANDSHAKES,
                                                     [SESSION_PEER] = CROWD_NODES,
                                                     [SESSION_CLIENT] = CROWD_CLIENTS,
                                                     [SESSION_SNAPSHOT] = CROWD_SNAPSHOTS};
    slots_remove(&l->slots[s->kind], &s->slot);
    s->kind = kind;
    unsigned own = slots_add(&l->slots[kind], &s->slot, identity);
    struct slot *p = surplus(l, s);
    if (p != NULL) {
        listener_turn_away(l, container_of(p, struct session, slot), crowds[kind]);
    }
    return own;
}

/* By name: a renewed certificate is the same identity. */
static uint64_t identity_of_certificate(const struct tls_identity *identity)
{
    return hash_bytes(HASH_START ^ (uint64_t)identity->kind, identity->name,
                      strlen(identity->name));
}

/* An address that has shown a good certificate before does not wait behind strangers. */
static uint64_t *known_slot(struct listener *l, uint64_t address)
{
    return &l->known[(address * 0x9e3779b97f4a7c15ull >> 32) % KNOWN_MAX];
}

/* ---- callbacks of a session's connection ---- */

static enum session_kind kind_of(const struct session *s, const char *alpn)
{
    if (strcmp(alpn, ALPN_CLIENT) == 0) {
        return SESSION_CLIENT;
    }
    if (strcmp(alpn, ALPN_PEER) == 0 && s->identity.kind == TLS_NODE) {
        return SESSION_PEER;
    }
    return strcmp(alpn, ALPN_SNAPSHOT) == 0 ? SESSION_SNAPSHOT : SESSION_PENDING;
}

/* The steward records the new entry in the layout. */
static void revoke_older(const struct self *self, struct tls_identity *renewed)
{
    Mq__Revocation r = {
        .kind = renewed->kind, .name = renewed->name, .before_ms = renewed->issued_ms};
    if (revoked_add(self->revoked, &r) == OK) {
        connection_close_revoked(self->loop);
    }
}

/* A session that may not become what it wants keeps its slot among the handshakes. It goes with
 * its next frame or with its time. */
static void on_ready(struct connection *c)
{
    struct session *s = container_of(c, struct session, connection);
    struct listener *l = s->listener;
    const char *alpn = s->local ? ALPN_CLIENT : tls_alpn(c->tls);
    if (!s->local) {
        s->identity = *tls_peer(c->tls);
        *known_slot(l, s->slot.identity) = s->slot.identity;
    }
    if (!s->local && s->identity.renewed) {
        revoke_older(l->self, &s->identity);
    }
    enum session_kind kind = kind_of(s, alpn);
    const struct session_ops *k = &l->kinds[kind];
    if (kind == SESSION_PENDING) {
        connection_close(c, STATUS_DENIED, "a %s's certificate may not speak %s",
                         tls_identity_kind_name(s->identity.kind), alpn);
        return;
    }
    s->arg = k->arg;
    const char *problem = k->ready != NULL ? k->ready(s) : NULL;
    if (problem != NULL) {
        s->denied = true;
        refused(l, s, problem);
        return;
    }
    c->takes_turns = kind == SESSION_CLIENT && !is_administrator(s);
    take_slot(l, s, kind, identity_of_certificate(&s->identity));
}

static enum status on_frame(struct connection *c, const struct frame *f)
{
    struct session *s = container_of(c, struct session, connection);
    if (s->kind != SESSION_PENDING) {
        return s->listener->kinds[s->kind].frame(s, f);
    }
    if (s->denied) { /* its request has been read, so what it was told is not lost */
        connection_finish(c, OK, "finished");
        return OK;
    }
    return STATUS_MALFORMED;
}

static void on_drained(struct connection *c)
{
    struct session *s = container_of(c, struct session, connection);
    const struct session_ops *k = &s->listener->kinds[s->kind];
    if (k->drained != NULL) {
        k->drained(s);
    }
}

static void on_closed(struct connection *c, enum status why, const char *text)
{
    struct session *s = container_of(c, struct session, connection);
    struct listener *l = s->listener;
    bool stranger = s->kind == SESSION_PENDING && !s->denied;
    slots_remove(&l->slots[s->kind], &s->slot);
    if (s->kind != SESSION_PENDING) {
        l->kinds[s->kind].closed(s, text);
    }
    if ((stranger || s->kind == SESSION_CLIENT) && why != OK && why != STATUS_CLOSED) {
        refused(l, s, text);
    }
    list_remove(&s->link);
    free(s);
}

static const struct connection_ops ops = {
    .ready = on_ready, .frame = on_frame, .drained = on_drained, .closed = on_closed};

/* ---- accepting ---- */

static struct session *session_new(struct listener *l, bool local)
{
    struct session *s = calloc(1, sizeof(*s));
    if (s == NULL) {
        return NULL;
    }
    s->self = l->self;
    s->listener = l;
    s->local = local;
    s->number = ++l->sessions_total;
    list_init(&s->requests);
    enum status st =
        local ? connection_init_pipe(&s->connection, l->self->loop, &ops, SESSION_OUT_BYTES_MAX)
              : connection_init_tcp(&s->connection, l->self->loop, &ops, SESSION_OUT_BYTES_MAX);
    if (st != OK) {
        free(s);
        return NULL;
    }
    list_push_back(&l->sessions, &s->link);
    return s;
}

/* Returns false if there is no memory for a session. */
static bool take_tcp(struct acceptor *a)
{
    struct listener *l = a->arg;
    struct session *s = session_new(l, false);
    struct sockaddr_storage address;
    if (s == NULL) {
        return false;
    }
    if (uv_accept(&a->stream, &s->connection.stream) != 0 ||
        !connection_name_address(&s->connection, &address)) {
        connection_close(&s->connection, STATUS_CLOSED, "closed before it was accepted");
        return true;
    }
    uint64_t identity = slots_identity(&address);
    bool crowd = take_slot(l, s, SESSION_PENDING, identity) > CROWD_MIN;
    bool known = *known_slot(l, identity) == identity;
    s->connection.handshake_steps_max = crowd ? STEPS_CROWD_MAX : known ? 0 : STEPS_MAX;
    connection_start(&s->connection, l->self->tls, true, alpns);
    return true;
}

static bool identify(struct session *s)
{
    struct ucred who;
    socklen_t size = sizeof(who);
    uv_os_fd_t fd;
    if (uv_fileno(&s->connection.handle, &fd) != 0 ||
        getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &who, &size) != 0) {
        return false;
    }
    snprintf(s->connection.address, sizeof(s->connection.address), "uid:%u", (unsigned)who.uid);
    if (who.uid != 0 && who.uid != geteuid()) {
        return false;
    }
    s->identity.kind = TLS_OPERATOR;
    snprintf(s->identity.name, sizeof(s->identity.name), "local-uid-%u", (unsigned)who.uid);
    snprintf(s->identity.role, sizeof(s->identity.role), "admin");
    return true;
}

static bool take_pipe(struct acceptor *a)
{
    struct session *s = session_new(a->arg, true);
    if (s == NULL) {
        return false;
    }
    if (uv_accept(&a->stream, &s->connection.stream) != 0) {
        connection_close(&s->connection, STATUS_CLOSED, "closed before it was accepted");
    } else if (!identify(s)) {
        connection_close(&s->connection, STATUS_DENIED,
                         "only root and the user of the daemon may use the socket");
    } else {
        connection_start(&s->connection, NULL, true, NULL);
    }
    return true;
}

static enum status open_tcp(struct listener *l, struct error *e)
{
    l->tcp.take = take_tcp;
    l->tcp.arg = l;
    enum status s = acceptor_open_text(&l->tcp, &l->self->loop->uv, l->self->config->listen, e);
    return s == OK ? OK : error_prefix(e, "[node] listen");
}

static enum status open_pipe(struct listener *l, struct error *e)
{
    const char *path = l->self->config->socket;
    struct stat st;
    if (path[0] == '\0') {
        return OK;
    }
    if (lstat(path, &st) == 0 && S_ISSOCK(st.st_mode)) {
        (void)unlink(path); /* the lock of the data directory says that its owner is gone */
    }
    l->pipe.take = take_pipe;
    l->pipe.arg = l;
    mode_t old = umask(0177);
    int rv = acceptor_open_pipe(&l->pipe, &l->self->loop->uv, path);
    (void)umask(old);
    return rv == 0 ? OK
                   : error_set(e, status_from_errno(-rv), "cannot listen on %s: %s", path,
                               uv_strerror(rv));
}

enum status listener_open(struct listener *l, struct self *self,
                          const struct descriptors_allowance *descriptors,
                          const struct session_ops kinds[SESSION_KINDS], struct error *e)
{
    memset(l, 0, sizeof(*l));
    l->self = self;
    l->descriptors = *descriptors;
    memcpy(l->kinds, kinds, sizeof(l->kinds));
    list_init(&l->sessions);
    for (int i = 0; i < SESSION_KINDS; i++) {
        slots_init(&l->slots[i]);
    }
    enum status s = open_tcp(l, e);
    return s == OK ? open_pipe(l, e) : s;
}

void listener_drop_peer(struct listener *l, node_id peer, uint64_t but_incarnation)
{
    list_each(at, &l->sessions)
    {
        struct session *s = container_of(at, struct session, link);
        if (s->kind == SESSION_PEER && s->greeted && s->peer == peer &&
            (but_incarnation == 0 || s->incarnation != but_incarnation)) {
            connection_close(&s->connection, STATUS_CLOSED, "its process is gone");
        }
    }
}

void listener_replace_peer(struct listener *l, const struct session *fresh)
{
    list_each(at, &l->sessions)
    {
        struct session *s = container_of(at, struct session, link);
        if (s->kind == SESSION_PEER && s->greeted && s->peer == fresh->peer &&
            s->channel == fresh->channel && s->incarnation <= fresh->incarnation) {
            connection_close(&s->connection, STATUS_CLOSED, "it has connected anew");
        }
    }
}

struct under_way listener_under_way(const struct listener *l, const struct session *s)
{
    struct under_way h = {0, 0};
    list_each(at, &l->slots[SESSION_CLIENT].list)
    {
        const struct session *other = container_of(at, struct session, slot.link);
        if (other->slot.identity == s->slot.identity) {
            h.requests += other->requests_n;
            h.bytes += other->request_bytes + connection_held(&other->connection);
        }
    }
    return h;
}

/* The fullest connection of the identity that has the most. */
static struct session *fullest(struct listener *l, uint64_t *out_all)
{
    struct session *found = NULL, *full = NULL;
    uint64_t most = 0, own = 0, identity = 0;
    *out_all = 0;
    list_each(at, &l->slots[SESSION_CLIENT].list)
    {
        struct session *s = container_of(at, struct session, slot.link);
        uint64_t bytes = connection_held(&s->connection);
        bool same = full != NULL && s->slot.identity == identity;
        identity = s->slot.identity;
        own = (same ? own : 0) + bytes;
        full = same && connection_held(&full->connection) >= bytes ? full : s;
        found = own > most ? full : found;
        most = own > most ? own : most;
        *out_all += bytes;
    }
    return found;
}

uint64_t listener_limit_held(struct listener *l, uint64_t bytes_max)
{
    uint64_t all;
    struct session *s = fullest(l, &all);
    while (all > bytes_max) {
        listener_turn_away(l, s, CROWD_ANSWERS);
        s = fullest(l, &all);
    }
    return all;
}

void listener_stop(struct listener *l)
{
    if (l->stopped) {
        return;
    }
    l->stopped = true;
    acceptor_close(&l->tcp);
    acceptor_close(&l->pipe);
    list_each(at, &l->sessions)
    {
        struct session *s = container_of(at, struct session, link);
        connection_close(&s->connection, STATUS_CLOSED, "this node stops");
    }
}
