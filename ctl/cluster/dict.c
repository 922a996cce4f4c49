/* clusterctl dict get, set, unset, inc. A write opens a session first. An attempt with an unknown
 * outcome can then be repeated until the outcome is known, and is carried out only once. A user's
 * entry lives in the user's shard. A shared entry lives in the shard that the layout names. */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "ctl/client/ctl.h"

#define VALUE_BYTES_MAX  65536u /* of an entry; the node checks it, too */
#define VALUE_READ_BYTES 4096u

struct owner {
    const char *user; /* "" = shared */
    uint32_t shard;   /* of shared entries */
};

static enum status owner_find(struct ctl *c, struct owner *out_owner)
{
    const Mq__Layout *f;
    ctl_doing(c, "entry %s of %s", c->arguments.args[1], c->arguments.args[0]);
    if (c->arguments.options.user != NULL) {
        *out_owner = (struct owner){c->arguments.options.user, 0};
        return OK;
    }
    enum status s = ctl_layout(c, &f);
    if (s != OK) {
        return s;
    }
    for (size_t i = 0; i < f->n_shards; i++) {
        if (f->shards[i]->shared_dict) {
            *out_owner = (struct owner){"", f->shards[i]->shard};
            return OK;
        }
    }
    return ctl_refuse(c, STATUS_NOT_FOUND,
                      "no shard of this cluster holds shared entries; use --user");
}

/* ---- get ---- */

enum status run_dict_get(struct ctl *c)
{
    Mq__QueryDict body = MQ__QUERY_DICT__INIT;
    Mq__Query query = QUERY_OF(DICT, dict, &body);
    Mq__QueryResult *result;
    struct owner owner;
    if (owner_find(c, &owner) != OK) {
        return c->error.status;
    }
    const char *key = c->arguments.args[1];
    body.namespace_ = (char *)c->arguments.args[0];
    body.user = (char *)owner.user;
    body.key = (ProtobufCBinaryData){strlen(key), (uint8_t *)(char *)key};
    body.limit = 1;
    if (ctl_query(c, owner.user, owner.shard, &query, &result) != OK) {
        return c->error.status;
    }
    if (result->n_dict == 0) {
        mq__query_result__free_unpacked(result, NULL);
        return ctl_refuse(c, STATUS_NOT_FOUND, "there is no entry %s in %s", key, body.namespace_);
    }
    const Mq__DictEntry *entry = result->dict[0];
    struct screen *s = ctl_screen(c, "dict_entry");
    s->verbatim = true;
    screen_line(s, "%.*s", (int)entry->value.len, (const char *)entry->value.data);
    screen_set(s, "namespace", json_text(body.namespace_));
    screen_set(s, "user", json_text_or_null(owner.user));
    screen_set(s, "key", json_text(key));
    screen_set(s, "value", json_text_sized((const char *)entry->value.data, entry->value.len));
    screen_set(s, "value_hex", json_hex((struct bytes){entry->value.data, entry->value.len}));
    screen_set(s, "expires", json_time(entry->expires_ms));
    mq__query_result__free_unpacked(result, NULL);
    return OK;
}

/* ---- writes ---- */

static Mq__RequestHeader header_of(const struct owner *owner)
{
    Mq__RequestHeader header = MQ__REQUEST_HEADER__INIT;
    header.op = MQ__OP__OP_SUBMIT;
    header.user = (char *)owner->user;
    header.shard = owner->shard;
    return header;
}

/* A repeated call may open two sessions. One of them then expires. */
static enum status session_open(struct ctl *c, const struct owner *owner, Mq__Token *out_token)
{
    Mq__SessionOpen open = MQ__SESSION_OPEN__INIT;
    Mq__Command command = COMMAND_OF(SESSION_OPEN, session_open, &open);
    const struct call_answer *a = &c->answer;
    open.client = "clusterctl";
    enum status s = ctl_submit(c, owner->user, owner->shard, &command);
    if (s != OK) { /* the outcome of the write is known, even if that of this call is not */
        return a->status == OK
                   ? s
                   : ctl_refuse(c, a->status,
                                "no session could be opened, so nothing was changed: %s",
                                a->text[0] != '\0' ? a->text : status_text(a->status));
    }
    Mq__Result *result = mq__result__unpack(NULL, a->payload.size, a->payload.data);
    if (result != NULL && result->body_case == MQ__RESULT__BODY_SESSION &&
        result->session->session != NULL) {
        out_token->epoch = result->session->session->epoch;
        out_token->position = result->session->session->position;
    } else {
        s = ctl_refuse(c, STATUS_INTERNAL, "the node opened no session");
    }
    mq__result__free_unpacked(result, NULL);
    return s;
}

/* A failure does not matter, because the session expires. */
static void session_close(struct ctl *c, const struct owner *owner, Mq__Token *token)
{
    Mq__RequestHeader header = header_of(owner);
    Mq__SessionClose close = MQ__SESSION_CLOSE__INIT;
    Mq__Command command = COMMAND_OF(SESSION_CLOSE, session_close, &close);
    close.session = token;
    close.acknowledged = 1;
    ctl_tell(c, &header, &command.base);
}

static enum status write_entry(struct ctl *c, Mq__DictOp *op)
{
    Mq__DictTransaction transaction = MQ__DICT_TRANSACTION__INIT;
    Mq__Command command = COMMAND_OF(DICT, dict, &transaction);
    Mq__Token token = MQ__TOKEN__INIT;
    const char *key = c->arguments.args[1];
    struct owner owner = {0};
    if (owner_find(c, &owner) != OK || session_open(c, &owner, &token) != OK) {
        return c->error.status;
    }
    op->namespace_ = (char *)c->arguments.args[0];
    op->user = (char *)owner.user;
    op->key = (ProtobufCBinaryData){strlen(key), (uint8_t *)(char *)key};
    transaction.n_ops = 1;
    transaction.ops = &op;
    Mq__RequestHeader header = header_of(&owner);
    header.session = &token;
    header.sequence = 1;
    if (ctl_call(c, &header, &command.base, CALL_REPEAT) != OK) {
        return c->error.status;
    }
    Mq__Result *result = mq__result__unpack(NULL, c->answer.payload.size, c->answer.payload.data);
    if (result == NULL) {
        return ctl_refuse(c, STATUS_INTERNAL, "the node's answer cannot be read");
    }
    session_close(c, &owner, &token);
    struct screen *s = ctl_screen(c, "dict_write");
    bool number = result->body_case == MQ__RESULT__BODY_DICT && result->dict->n_values > 0;
    if (number) {
        screen_summary(s, "%" PRId64, result->dict->values[0]);
    } else {
        screen_summary(s, "applied at index %" PRIu64, c->answer.index);
    }
    screen_set(s, "key", json_text(key));
    screen_set(s, "index", json_u64(c->answer.index));
    screen_set(s, "value", number ? json_text(s->summary) : json_null());
    mq__result__free_unpacked(result, NULL);
    return OK;
}

/* Reads all of standard input, and drops the last newline. */
static enum status read_value(struct buffer *out)
{
    uint8_t *at;
    size_t n;
    do {
        if (buffer_reserve(out, VALUE_READ_BYTES, &at) != OK) {
            return STATUS_TOO_BIG;
        }
        n = fread(at, 1, VALUE_READ_BYTES, stdin);
        out->size += n;
    } while (n == VALUE_READ_BYTES);
    out->size -= out->size > 0 && out->data[out->size - 1] == '\n';
    return ferror(stdin) ? STATUS_IO : OK;
}

enum status run_dict_set(struct ctl *c)
{
    Mq__DictOp op = MQ__DICT_OP__INIT;
    const char *value = c->arguments.args[2];
    struct buffer input;
    buffer_init(&input, VALUE_BYTES_MAX + 2 * VALUE_READ_BYTES);
    enum status s = strcmp(value, "-") == 0 ? read_value(&input) : OK;
    op.kind = MQ__DICT_OP__KIND__SET;
    op.value = strcmp(value, "-") == 0
                   ? (ProtobufCBinaryData){input.size, input.data}
                   : (ProtobufCBinaryData){strlen(value), (uint8_t *)(char *)value};
    op.ttl_ms = c->arguments.options.ttl_ms;
    s = s == OK
            ? write_entry(c, &op)
            : ctl_refuse(c, s, "the value on standard input cannot be read: %s", status_text(s));
    buffer_deinit(&input);
    return s;
}

enum status run_dict_unset(struct ctl *c)
{
    Mq__DictOp op = MQ__DICT_OP__INIT;
    op.kind = MQ__DICT_OP__KIND__UNSET;
    return write_entry(c, &op);
}

enum status run_dict_inc(struct ctl *c)
{
    Mq__DictOp op = MQ__DICT_OP__INIT;
    const char *text = c->arguments.args[2];
    char *rest;
    errno = 0;
    long long delta = strtoll(text, &rest, 10);
    if (errno != 0 || rest == text || *rest != '\0') {
        return ctl_usage(c, "%s is not a whole number", text);
    }
    c->hint = "the entry must exist and be a number. clusterctl dict set makes one";
    op.kind = MQ__DICT_OP__KIND__INCREMENT;
    op.delta = delta;
    return write_entry(c, &op);
}
