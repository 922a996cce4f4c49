/* protobuf-c unpacks into an arena that is thrown away afterwards. So small commands need no
 * allocation, and big ones have a maximum. */
#include "node/request/command_check.h"

#include <stdbool.h>
#include <stdlib.h>

#include "proto/api.pb-c.h"
#include "proto/batch.h"
#include "proto/command.pb-c.h"
#include "proto/states.h"
#include "proto/unpack.h"
#include "storage/cost.h"

#define ARENA_BYTES        (32u * 1024u)
#define ARENA_BYTES_MAX    (24u * 1024u * 1024u) /* what a command of 1 MiB may unfold to */
#define QUERY_BYTES_MAX_IN (64u * 1024u)

struct overflow {
    struct overflow *next;
    max_align_t data[];
};

struct arena {
    max_align_t inside[ARENA_BYTES / sizeof(max_align_t)];
    size_t used;
    size_t overflow_bytes;
    struct overflow *overflow;
};

static void *arena_alloc(void *data, size_t size)
{
    struct arena *a = data;
    size_t rounded = (size + sizeof(max_align_t) - 1) / sizeof(max_align_t) * sizeof(max_align_t);
    if (rounded <= sizeof(a->inside) - a->used) {
        void *p = (uint8_t *)a->inside + a->used;
        a->used += rounded;
        return p;
    }
    if (rounded > ARENA_BYTES_MAX - a->overflow_bytes) {
        return NULL;
    }
    struct overflow *o = malloc(sizeof(*o) + rounded);
    if (o == NULL) {
        return NULL;
    }
    a->overflow_bytes += rounded;
    o->next = a->overflow;
    a->overflow = o;
    return o->data;
}

static void arena_free(void *data, void *p)
{
    (void)data;
    (void)p;
}

static void arena_reset(struct arena *a)
{
    while (a->overflow != NULL) {
        struct overflow *next = a->overflow->next;
        free(a->overflow);
        a->overflow = next;
    }
    a->used = 0;
    a->overflow_bytes = 0;
}

static struct arena arena; /* only the loop uses it; empty between two calls */
static ProtobufCAllocator allocator = {
    .alloc = arena_alloc, .free = arena_free, .allocator_data = &arena};

/* True: the generated code had to skip something, at any depth. The messages nest three deep at
 * most. */
static bool has_unknown(const ProtobufCMessage *m, int depth)
{
    if (m == NULL || depth > 8) {
        return m != NULL;
    }
    if (m->n_unknown_fields > 0) {
        return true;
    }
    for (unsigned i = 0; i < m->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *f = &m->descriptor->fields[i];
        const uint8_t *at = (const uint8_t *)m + f->offset;
        if (f->type != PROTOBUF_C_TYPE_MESSAGE) {
            continue;
        }
        if (f->label == PROTOBUF_C_LABEL_REPEATED) {
            size_t n = *(const size_t *)(const void *)((const uint8_t *)m + f->quantifier_offset);
            ProtobufCMessage *const *items = *(ProtobufCMessage *const *const *)(const void *)at;
            for (size_t k = 0; k < n; k++) {
                if (has_unknown(items[k], depth + 1)) {
                    return true;
                }
            }
            continue;
        }
        if ((f->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0 &&
            *(const uint32_t *)(const void *)((const uint8_t *)m + f->quantifier_offset) != f->id) {
            continue;
        }
        if (has_unknown(*(ProtobufCMessage *const *)(const void *)at, depth + 1)) {
            return true;
        }
    }
    return false;
}

/* True: an operator wants a log line when this command is applied (node/request/audit.h). No
 * default, so that no new command is forgotten. */
static bool audited(const Mq__Command *c)
{
    switch (c->body_case) {
        case MQ__COMMAND__BODY_USER_ASSIGN:
        case MQ__COMMAND__BODY_OWNER:
        case MQ__COMMAND__BODY_LAYOUT:
        case MQ__COMMAND__BODY_SETTING_SET:
        case MQ__COMMAND__BODY_QUEUE_FORGET:
        case MQ__COMMAND__BODY_STORE_FORGET:
        case MQ__COMMAND__BODY_USER_REMOVE:
        case MQ__COMMAND__BODY_USER_RENAME:
        case MQ__COMMAND__BODY_DICT:
        case MQ__COMMAND__BODY_MAILBOX_ATTRIBUTES:
        case MQ__COMMAND__BODY_HOME_SET:
        case MQ__COMMAND__BODY_HOME_MOVE:
        case MQ__COMMAND__BODY_HOME_CONFIRM:
            return true;
        case MQ__COMMAND__BODY_READ_BACK:
            return c->read_back->decides;
        case MQ__COMMAND__BODY_USER_CHECK:
        case MQ__COMMAND__BODY_LEASE_ACQUIRE: /* what feeds do all day */
        case MQ__COMMAND__BODY_LEASE_RENEW:
        case MQ__COMMAND__BODY_LEASE_RELEASE:
        case MQ__COMMAND__BODY_REPORT:
        case MQ__COMMAND__BODY_QUEUE_REPORT:
        case MQ__COMMAND__BODY_QUEUE_OUTCOME:
        case MQ__COMMAND__BODY_STORE_POSITION:
        case MQ__COMMAND__BODY_SESSION_OPEN:
        case MQ__COMMAND__BODY_SESSION_CLOSE:
        case MQ__COMMAND__BODY_TICK:
        case MQ__COMMAND__BODY_LEVEL_TEST:
        case MQ__COMMAND__BODY__NOT_SET:
        case _MQ__COMMAND__BODY__CASE_IS_INT_SIZE:
            break;
    }
    return false;
}

enum status command_check(struct bytes command, const struct asker *a,
                          struct command_needs *out_needs, struct error *e)
{
    enum status s = OK;
    if (command.size == 0) {
        return error_set(e, STATUS_INVALID, "the command is empty");
    }
    if (command.size > COMMAND_BYTES_MAX) {
        return error_set(e, STATUS_TOO_BIG, "the command is over 1 MiB");
    }
    Mq__Command *m = unpack(&mq__command__descriptor, &allocator, command, FIELDS_LONG_MAX);
    if (m == NULL) {
        s = error_set(e, STATUS_MALFORMED, "the command does not decode");
    } else if (has_unknown(&m->base, 0) || command_level(m) > release_level) {
        s = error_set(e, STATUS_VERSION, "the command carries fields of a later feature level");
    } else if (m->body_case == MQ__COMMAND__BODY__NOT_SET) {
        s = error_set(e, STATUS_INVALID, "the command says nothing");
    } else {
        bool reports = m->body_case == MQ__COMMAND__BODY_LEASE_ACQUIRE ||
                       (m->body_case == MQ__COMMAND__BODY_HOME_CONFIRM &&
                        m->home_confirm->word == HOME_BEGINS);
        *out_needs =
            (struct command_needs){command_level(m), command_cost(m, command.size), audited(m),
                                   reports, m->body_case == MQ__COMMAND__BODY_LAYOUT};
        s = rights_command(a, m, e);
    }
    arena_reset(&arena);
    return s;
}

enum status query_check(struct bytes query, const struct asker *a, struct query_needs *out_needs,
                        struct error *e)
{
    enum status s = OK;
    if (query.size == 0 || query.size > QUERY_BYTES_MAX_IN) {
        return error_set(e, STATUS_INVALID, "the query is empty or too big");
    }
    Mq__Query *m = unpack(&mq__query__descriptor, &allocator, query, FIELDS_MAX);
    if (m == NULL) {
        s = error_set(e, STATUS_MALFORMED, "the query does not decode");
    } else if (m->body_case == MQ__QUERY__BODY__NOT_SET) {
        s = error_set(e, STATUS_INVALID, "the query asks nothing this version knows");
    } else {
        s = rights_query(a, m, &out_needs->reader, e);
        out_needs->audited =
            m->body_case == MQ__QUERY__BODY_DIGEST && (m->digest->recompute || m->digest->repair);
        out_needs->reports =
            m->body_case == MQ__QUERY__BODY_CURSORS || m->body_case == MQ__QUERY__BODY_QUEUES;
    }
    arena_reset(&arena);
    return s;
}
