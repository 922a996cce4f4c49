#include "mailhost/copy/relay.h"

#include <stdio.h>
#include <string.h>

#include "base/must.h"
#include "proto/unpack.h"

void relay_send(struct relay *r, struct bytes data)
{
    const struct bytes none = {NULL, 0};
    if (connection_send_frame(&r->connection, FRAME_MAIL_DATA, none, data) != OK) {
        connection_close(&r->connection, STATUS_FULL, "the other feed takes no mail");
    } else if (connection_queued(&r->connection) > RELAY_QUEUED_MAX) {
        dsync_pause(&r->dsync);
    }
}

enum status relay_take(struct relay *r, struct bytes data)
{
    if (dsync_queued(&r->dsync) > RELAY_QUEUED_MAX) {
        return STATUS_BUSY;
    }
    enum status s = dsync_write(&r->dsync, data.data, data.size);
    return s == STATUS_CLOSED ? OK : s; /* Dovecot often closes first; how it ended follows */
}

void relay_throttle(struct relay *r, bool on)
{
    r->throttled = on;
    if (on) {
        dsync_pause(&r->dsync);
    } else if (connection_queued(&r->connection) <= RELAY_QUEUED_MAX) {
        dsync_resume(&r->dsync);
    }
}

void relay_connection_drained(struct relay *r)
{
    relay_throttle(r, r->throttled);
}

void relay_dsync_drained(struct relay *r)
{
    connection_resume(&r->connection);
}

static void send_header(struct connection *c, enum frame_kind kind, const ProtobufCMessage *m,
                        struct bytes payload)
{
    uint8_t packed[2048]; /* the limit of proto/frame.c */
    must(protobuf_c_message_get_packed_size(m) <= sizeof(packed));
    struct bytes header = {packed, protobuf_c_message_pack(m, packed)};
    if (connection_send_frame(c, kind, header, payload) != OK) {
        connection_close(c, STATUS_FULL, "the other feed takes no answer");
    }
}

void relay_begin(struct relay *r, const Mq__MailBegin *m, struct bytes payload)
{
    struct uuid cluster = r->dsync.config->cluster;
    Mq__MailBegin bound = *m;
    bound.cluster = (ProtobufCBinaryData){sizeof(cluster), cluster.bytes};
    send_header(&r->connection, FRAME_MAIL_BEGIN, &bound.base, payload);
}

void relay_end(struct relay *r, enum mail_end end, const char *text)
{
    Mq__MailEnd m = MQ__MAIL_END__INIT;
    char cut[RELAY_TEXT_MAX + 1];
    snprintf(cut, sizeof(cut), "%s", text);
    m.end = end;
    m.text = cut;
    send_header(&r->connection, FRAME_MAIL_END, &m.base, (struct bytes){0});
}

void relay_promise(struct connection *c, const struct uuid *cluster, struct relay_promise p)
{
    struct uuid id = *cluster;
    Mq__MailPromise m = MQ__MAIL_PROMISE__INIT;
    m.cluster = (ProtobufCBinaryData){sizeof(id), id.bytes};
    m.granted = p.granted;
    m.moves = p.moves;
    send_header(c, FRAME_MAIL_PROMISE, &m.base, (struct bytes){0});
}

bool relay_read_promise(const struct frame *f, const struct uuid *cluster,
                        struct relay_promise *out)
{
    Mq__MailPromise *m = mq__mail_promise__unpack(NULL, f->header.size, f->header.data);
    bool valid = f->kind == FRAME_MAIL_PROMISE && m != NULL && m->cluster.len == sizeof(*cluster) &&
                 memcmp(m->cluster.data, cluster->bytes, sizeof(*cluster)) == 0;
    *out = (struct relay_promise){valid && m->granted, valid ? m->moves : 0};
    mq__mail_promise__free_unpacked(m, NULL);
    return valid;
}

bool relay_shadows(struct connection *c, const ProtobufCMessage *m)
{
    struct block *b = pack_block(m);
    enum status s = b == NULL ? STATUS_NO_MEMORY
                              : connection_send_frame(c, FRAME_MAIL_SHADOWS, (struct bytes){0},
                                                      (struct bytes){b->data, b->size});
    block_unref(b);
    if (s != OK) {
        connection_close(c, s, "the other feed takes no shadows");
    }
    return s == OK;
}
