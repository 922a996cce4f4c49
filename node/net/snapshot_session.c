#include "node/net/snapshot_session.h"

#include "base/log_line.h"
#include "node/data/layout.h"
#include "proto/net/loop.h"
#include "node/rights.h"
#include "node/self.h"
#include "proto/peer.pb-c.h"

/* The refusal may go out before the request has come. */
static void refuse(struct session *s, enum status why)
{
    Mq__SnapshotHead m = MQ__SNAPSHOT_HEAD__INIT;
    uint8_t packed[256];
    m.status = why;
    m.text = (char *)status_text(why);
    struct bytes header = {packed, mq__snapshot_head__pack(&m, packed)};
    if (connection_send_frame(&s->connection, FRAME_SNAPSHOT_HEAD, header,
                              (struct bytes){NULL, 0}) != OK) {
        connection_close(&s->connection, why, "%s", m.text);
    }
}

/* The other side is told, for otherwise it would try again for as long as its user waits. */
const char *snapshot_session_ready(struct session *s)
{
    struct asker asker = {s->identity, s->identity.kind == TLS_NODE};
    if (rights_snapshot(&asker, NULL) == OK) {
        return NULL;
    }
    refuse(s, STATUS_DENIED);
    return "only an administrator's certificate may take snapshots";
}

enum status snapshot_session_frame(struct session *s, const struct frame *f)
{
    if (s->source != NULL || f->kind != FRAME_SNAPSHOT_REQUEST) {
        return STATUS_MALFORMED;
    }
    node_id from = 0;
    if (s->identity.kind == TLS_NODE) {
        const struct layout_node *node = layout_find_name(s->self->layout, s->identity.name);
        if (node == NULL || s->identity.issued_ms < node->issued_ms ||
            (tls_identity_is_witness(&s->identity) && node->role != ROLE_WITNESS)) {
            connection_close(&s->connection, STATUS_WRONG_NODE, "%s is no node of this cluster",
                             s->identity.name);
            return STATUS_WRONG_NODE;
        }
        from = node->node;
    }
    connection_set_established(&s->connection, 0);
    enum status st = snapshot_source_new(s->self->host, from, f, &s->source);
    if (st != OK) { /* the answer lets the other side ask the next node at once */
        log_warn("event=snapshot.refused to=%s status=%s", s->identity.name, status_name(st));
        refuse(s, st);
        connection_finish(&s->connection, OK, "finished");
        return OK;
    }
    snapshot_source_set_user(s->source, s);
    loop_again(s->self->loop);
    return OK;
}

/* The head may be sent from inside snapshot_source_new(), before the source knows its session. */
struct session *snapshot_session_find(const struct listener *l, struct snapshot_source *c)
{
    if (snapshot_source_user(c) != NULL) {
        return snapshot_source_user(c);
    }
    list_each(at, &l->sessions)
    {
        struct session *s = container_of(at, struct session, link);
        if (s->source == c) {
            return s;
        }
    }
    return NULL;
}

bool snapshot_session_send(struct session *s, struct block *frame)
{
    /* A head that says "not yet" carries no state. */
    bool begins = !s->copied && get_le16(frame->data + 4) == FRAME_SNAPSHOT_DATA;
    s->copied |= begins;
    s->sending = true;
    if (connection_send_block(&s->connection, frame) != OK) {
        connection_close(&s->connection, STATUS_FULL, "a frame of a snapshot does not fit");
    }
    return begins;
}

void snapshot_session_drained(struct session *s)
{
    if (s->sending && s->source != NULL) {
        s->sending = false;
        snapshot_source_written(s->source);
        loop_again(s->self->loop);
    }
}

void snapshot_session_closed(struct session *s, const char *text)
{
    (void)text;
    snapshot_source_free(s->source); /* NULL is ok */
    s->source = NULL;
}
