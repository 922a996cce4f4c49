#include "ctl/client/journal.h"

#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "ctl/client/page.h"

enum status journal_each(struct ctl *c, const char *prefix, uint64_t max,
                         void (*each)(void *arg, const Mq__DictEntry *e), void *arg)
{
    Mq__QueryDict body = MQ__QUERY_DICT__INIT;
    Mq__Query query = QUERY_OF(DICT, dict, &body);
    struct pages p = {.c = c, .shard = SHARD_DIRECTORY, .query = &query};
    body.namespace_ = JOURNAL;
    body.key = (ProtobufCBinaryData){strlen(prefix), (uint8_t *)(uintptr_t)prefix};
    body.prefix = true;
    body.limit = pages_rows(max);
    while (max > 0 && pages_next(&p)) {
        for (size_t i = 0; i < p.page->n_dict && max > 0; i++, max--) {
            each(arg, p.page->dict[i]);
        }
    }
    return pages_end(&p);
}

static void take_json(void *arg, const Mq__DictEntry *e)
{
    *(json_t **)arg = json_loadb((const char *)e->value.data, e->value.len, 0, NULL);
}

enum status journal_get(struct ctl *c, const char *key, json_t **out_value)
{
    *out_value = NULL;
    return journal_each(c, key, 1, take_json, out_value);
}

/* text NULL: removes the entry. */
static enum status submit(struct ctl *c, const char *key, const char *text, bool waits)
{
    Mq__DictOp op = MQ__DICT_OP__INIT, *ops = &op;
    Mq__DictTransaction transaction = MQ__DICT_TRANSACTION__INIT;
    Mq__Command command = COMMAND_OF(DICT, dict, &transaction);
    Mq__RequestHeader header = ctl_header(c, MQ__OP__OP_SUBMIT, NULL, SHARD_DIRECTORY);
    op.kind = text != NULL ? MQ__DICT_OP__KIND__SET : MQ__DICT_OP__KIND__UNSET;
    op.namespace_ = JOURNAL;
    op.key = (ProtobufCBinaryData){strlen(key), (uint8_t *)(uintptr_t)key};
    if (text != NULL) {
        op.value = (ProtobufCBinaryData){strlen(text), (uint8_t *)(uintptr_t)text};
        op.ttl_ms = JOURNAL_KEEP_MS;
    }
    transaction.n_ops = 1;
    transaction.ops = &ops;
    if (waits) {
        return ctl_call(c, &header, &command.base, CALL_REPEAT);
    }
    struct error before = c->error;
    ctl_tell(c, &header, &command.base);
    c->error = before;
    return OK;
}

static enum status put(struct ctl *c, const char *key, json_t *value, bool waits)
{
    const struct tls_identity *own = caller_identity(c->caller);
    json_object_set_new(value, "time_ms", json_count(clock_wall_ms(&clock_system)));
    json_object_set_new(value, "by", json_text(own != NULL ? own->name : "root"));
    char *text = json_dumps(value, JSON_COMPACT | JSON_REAL_PRECISION(9));
    json_decref(value);
    enum status s = text != NULL ? submit(c, key, text, waits)
                                 : ctl_refuse(c, STATUS_NO_MEMORY, "out of memory");
    free(text);
    return s;
}

enum status journal_put(struct ctl *c, const char *key, json_t *value)
{
    return put(c, key, value, true);
}

void journal_tell(struct ctl *c, const char *key, json_t *value)
{
    (void)put(c, key, value, false);
}

void journal_mark(struct ctl *c, const char *key, bool is_set)
{
    (void)submit(c, key, is_set ? "" : NULL, false);
}

uint64_t journal_time_ms(const json_t *value)
{
    return (uint64_t)json_integer_value(json_object_get(value, "time_ms"));
}
