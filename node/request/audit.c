#include "node/request/audit.h"

#include <string.h>

#include "base/hash.h"
#include "base/log_line.h"
#include "node/events.h"
#include "proto/net/loop.h"
#include "node/self.h"
#include "proto/api.pb-c.h"
#include "proto/unpack.h"

/* ---- in words ---- */

static const void *field_at(const ProtobufCMessage *m, const ProtobufCFieldDescriptor *f)
{
    return (const uint8_t *)m + f->offset;
}

/* The field that the body has set. NULL: none. */
static const ProtobufCFieldDescriptor *body_of(const ProtobufCMessage *m)
{
    for (unsigned i = 0; i < m->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *f = &m->descriptor->fields[i];
        if ((f->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0 &&
            *(const uint32_t *)(const void *)((const uint8_t *)m + f->quantifier_offset) == f->id) {
            return f;
        }
    }
    return NULL;
}

static void describe_fields(const ProtobufCMessage *m, struct sentence *s)
{
    static const char *const told[] = {"user",     "store", "instance", "client", "namespace",
                                       "key",      "to",    "host",     "shard",  "index",
                                       "old_host", "name",  "reason"};
    const char *before = ": ";
    for (size_t i = 0; i < sizeof(told) / sizeof(told[0]); i++) {
        const ProtobufCFieldDescriptor *f =
            protobuf_c_message_descriptor_get_field_by_name(m->descriptor, told[i]);
        if (f == NULL || f->label == PROTOBUF_C_LABEL_REPEATED) {
            continue;
        }
        if (f->type == PROTOBUF_C_TYPE_STRING) {
            const char *text = *(char *const *)field_at(m, f);
            if (text[0] != '\0') {
                sentence_add(s, "%s%s %s", before, told[i], text);
                before = ", ";
            }
        } else if (f->type == PROTOBUF_C_TYPE_UINT32) {
            sentence_add(s, "%s%s %u", before, told[i], *(const uint32_t *)field_at(m, f));
            before = ", ";
        } else if (f->type == PROTOBUF_C_TYPE_UINT64) {
            sentence_add(s, "%s%s %llu", before, told[i],
                         (unsigned long long)*(const uint64_t *)field_at(m, f));
            before = ", ";
        }
    }
}

void audit_describe(const ProtobufCMessage *m, struct sentence *s)
{
    const ProtobufCFieldDescriptor *f = body_of(m);
    if (f == NULL) {
        sentence_add(s, "a message that this release does not know");
        return;
    }
    const ProtobufCMessage *body = *(ProtobufCMessage *const *)field_at(m, f);
    bool repairs = body->descriptor == &mq__home_set__descriptor &&
                   ((const Mq__HomeSet *)(const void *)body)->repair != 0;
    sentence_add(s, "%s", repairs ? "repair" : f->name);
    if (body->descriptor == &mq__dict_transaction__descriptor) {
        const Mq__DictTransaction *t = (const Mq__DictTransaction *)(const void *)body;
        body = t->n_ops > 0 ? &t->ops[0]->base : body;
    }
    describe_fields(body, s);
}

void audit_describe_request(uint32_t op, struct bytes payload, struct sentence *s)
{
    static const struct {
        const char *name;
        const ProtobufCMessageDescriptor *descriptor;
    } ops[] = {
        [MQ__OP__OP_SUBMIT] = {"", &mq__command__descriptor},
        [MQ__OP__OP_QUERY] = {"query ", &mq__query__descriptor},
        [MQ__OP__OP_ADMIN] = {"", &mq__admin__descriptor},
        [MQ__OP__OP_SUBSCRIBE] = {"subscribe", &mq__subscribe__descriptor},
        [MQ__OP__OP_TOUCH] = {"touch", &mq__touch__descriptor},
        [MQ__OP__OP_FEED_STATUS] = {"feed_status", &mq__feed_status__descriptor},
    };
    if (op >= sizeof(ops) / sizeof(ops[0]) || ops[op].name == NULL) {
        sentence_add(s, "operation %u", op);
        return;
    }
    ProtobufCMessage *m = unpack(ops[op].descriptor, NULL, payload,
                                 op == MQ__OP__OP_SUBMIT ? FIELDS_LONG_MAX : FIELDS_MAX);
    sentence_add(s, "%s", ops[op].name);
    if (m == NULL) {
        sentence_add(s, "what does not decode");
        return;
    }
    if (op <= MQ__OP__OP_ADMIN) {
        audit_describe(m, s);
    } else {
        describe_fields(m, s);
    }
    protobuf_c_message_free_unpacked(m, NULL);
}

/* ---- how many lines ---- */

bool audit_allowance_take(struct audit_allowance *s, uint64_t now_ms, unsigned lines_max,
                          unsigned *out_omitted)
{
    if (now_ms - s->since_ms >= AUDIT_WINDOW_MS) {
        s->since_ms = now_ms;
        s->lines = 0;
    }
    if (s->lines == lines_max) {
        s->omitted++;
        return false;
    }
    s->lines++;
    *out_omitted = s->omitted;
    s->omitted = 0;
    return true;
}

static struct audit_allowance *allowance_of(struct audit_allowance allowances[AUDIT_ALLOWANCES],
                                            const struct tls_identity *i, const char *what)
{
    uint64_t h = hash_bytes(HASH_START + i->kind, i->name, strlen(i->name));
    return &allowances[hash_bytes(h, what, strcspn(what, ": ")) % AUDIT_ALLOWANCES];
}

/* ---- the line ---- */

void audit_connected(struct audit *a, const struct tls_identity *who, const char *address)
{
    uint64_t now_ms = a->self->loop->now_ms;
    uint64_t hash = hash_bytes(hash_bytes(HASH_START, who->serial, strlen(who->serial)), address,
                               strlen(address));
    struct audit_viewer *last = &a->viewers[hash % AUDIT_ALLOWANCES];
    bool is_news = who->kind == TLS_OPERATOR;
    if (is_news && strcmp(who->role, "viewer") == 0) {
        is_news = last->hash != hash || now_ms - last->logged_ms >= AUDIT_VIEWER_MS;
        *last = is_news ? (struct audit_viewer){hash, now_ms} : *last;
    }
    log_line(is_news ? LOG_LEVEL_INFO : LOG_LEVEL_DEBUG,
             "event=client.connected address=%s identity=%s/%s serial=%s", address,
             tls_identity_kind_name(who->kind), who->name, who->serial);
}

void audit_changed(struct audit *a, const struct tls_identity *who, const char *address,
                   const char *what, const char *outcome)
{
    unsigned omitted;
    if (!audit_allowance_take(allowance_of(a->changed, who, what), a->self->loop->now_ms,
                              AUDIT_CHANGED_MAX, &omitted)) {
        return;
    }
    log_info(
        "event=request.changed message=MQ-EVENT-CHANGED identity=%s/%s serial=%s address=%s "
        "request=\"%s\" outcome=%s omitted=%u",
        tls_identity_kind_name(who->kind), who->name, who->serial, address, what, outcome, omitted);
    if (!events_crowded(a->self->events, "MQ-EVENT-CHANGED", who->name)) {
        /* A mail host confirms each move of a user, and a timeline leaves such routine out. */
        events_add(a->self->events, "MQ-EVENT-CHANGED",
                   who->kind == TLS_HOST ? EVENT_OK : EVENT_BLUE, who->name, NULL,
                   "%s %s (certificate %s) from %s: %s: %s", tls_identity_kind_name(who->kind),
                   who->name, who->serial[0] != '\0' ? who->serial : "none", address, what,
                   outcome);
    }
}

void audit_refused(struct audit *a, const struct tls_identity *who, const char *address,
                   const char *what, enum status status)
{
    unsigned omitted;
    if (audit_allowance_take(allowance_of(a->refused, who, ""), a->self->loop->now_ms,
                             AUDIT_REFUSED_MAX, &omitted)) {
        log_warn(
            "event=request.refused message=MQ-REQUEST-DENIED identity=%s/%s serial=%s "
            "address=%s request=\"%s\" status=%s omitted=%u",
            tls_identity_kind_name(who->kind), who->name, who->serial, address, what,
            status_name(status), omitted);
    }
}

void audit_snapshot(struct audit *a, const struct tls_identity *who, const char *address,
                    shard_id shard)
{
    char what[64];
    struct sentence text;
    if (who->kind == TLS_NODE) {
        return; /* nodes fetch snapshots all the time */
    }
    sentence_init(&text, what, sizeof(what));
    sentence_add(&text, "snapshot of shard %u", shard);
    audit_changed(a, who, address, what, "begun");
}
