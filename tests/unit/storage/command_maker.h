/* Builds commands from the descriptor of mq.Command, so that tests cover a new command or field
 * without a change here. Each command starts valid: the db knows its names, tokens and cursors.
 * The maker then replaces some numbers by values at which sums wrap and signs flip.
 *
 *     maker_init(&m, seed);
 *     struct bytes c = maker_command(&m, kind, place);
 *     ...
 *     maker_learn(&m, place, status, payload);
 *
 * A place is a user with a store and a mailbox, or a host with a queue. The next command for a
 * place continues from the cursor, lease and sweep of the last answer. */
#ifndef MQ_TESTS_COMMAND_MAKER_H
#define MQ_TESTS_COMMAND_MAKER_H

#include "storage/arena.h"
#include "storage/record_queue.h"
#include "tests/unit/storage/db_rig.h"

#define MAKER_TOLD     24u
#define MAKER_SESSIONS 4u

static const uint64_t maker_boundaries[] = {0,          1,          1ull << 31, UINT32_MAX,
                                            1ull << 48, 1ull << 63, UINT64_MAX};
#define MAKER_BOUNDARIES (sizeof(maker_boundaries) / sizeof(maker_boundaries[0]))

struct told {
    const char *name; /* field of an answer */
    uint64_t value;
};
struct place {
    char user[32];
    char store[16];
    uint32_t box;
    struct token lease;
    struct told told[MAKER_TOLD];
    enum status status; /* of its last command */
};

struct maker {
    struct random random;
    struct arena arena;
    const struct place *place;
    uint64_t serial;   /* what has to rise from command to command rises with it */
    uint64_t settings; /* their version; the caller counts */
    struct token sessions[MAKER_SESSIONS];
    uint32_t uid;       /* the last one of the list at hand */
    struct token token; /* of the field at hand */
    uint32_t wild;      /* one number in so many is a boundary; 0: none */
    /* The number at position `target` gets `value`. The switch (a bool or an enum) at position
     * `turned` gets another value than usual. Positions count from 1. */
    uint32_t numbers, target;
    uint32_t switches, turned;
    uint64_t value;
    bool no_lists;
};

__attribute__((unused)) static void maker_init(struct maker *m, uint64_t seed)
{
    memset(m, 0, sizeof(*m));
    random_init_seed(&m->random, seed);
    arena_init(&m->arena);
    m->serial = 1000;
}

static void *maker_alloc(struct maker *m, size_t size)
{
    void *p = arena_alloc(&m->arena, size + 1);
    CHECK(p != NULL);
    return memset(p, 0, size + 1);
}

static uint64_t maker_told(const struct maker *m, const char *name)
{
    for (uint32_t i = 0; i < MAKER_TOLD && m->place->told[i].name != NULL; i++) {
        if (strcmp(m->place->told[i].name, name) == 0) {
            return m->place->told[i].value;
        }
    }
    return 0;
}

static uint64_t maker_uid(struct maker *m)
{
    uint64_t jump = m->wild > 0 ? random_below(&m->random, 4) : 0;
    uint64_t boundary = maker_boundaries[random_below(&m->random, MAKER_BOUNDARIES)] - jump;
    bool far = m->wild > 0 && random_below(&m->random, 40) == 0 && boundary > m->uid;
    m->uid = far ? (uint32_t)boundary : m->uid + 1 + (uint32_t)jump;
    return m->uid;
}

/* What this field has in a command that goes on from the last answer. */
static uint64_t maker_usual(struct maker *m, const char *field)
{
    static const struct told fixed[] = {
        {"last_uid", UINT32_MAX}, {"uidnext", 100000}, {"uidvalidity", 7}, {"ttl_ms", 600000},
        {"size", 1000},           {"generation", 1},   {"shard", 1},       {"node", 1}};
    bool on = maker_told(m, "in_progress") != 0 && random_below(&m->random, 4) != 0;
    bool sweeping = maker_told(m, "sweeping") != 0 && random_below(&m->random, 4) != 0;
    if (strcmp(field, "uid") == 0 || strcmp(field, "first") == 0 || strcmp(field, "last") == 0) {
        return maker_uid(m);
    }
    if (strcmp(field, "epoch") == 0 || strcmp(field, "position") == 0) {
        return field[0] == 'e' ? m->token.epoch : m->token.position;
    }
    if (strcmp(field, "first_uid") == 0) {
        m->uid = on ? (uint32_t)maker_told(m, "next_uid") - 1 : 0;
        return m->uid + 1;
    }
    if (strcmp(field, "from_modseq") == 0) {
        return on || random_below(&m->random, 2) == 0 ? 0 : maker_told(m, "modseq");
    }
    if (strcmp(field, "to_modseq") == 0 && on) {
        return maker_told(m, "to_modseq");
    }
    if (strcmp(field, "after_ms") == 0) {
        return maker_told(m, "complete_ms");
    }
    if (strcmp(field, "page") == 0) {
        return sweeping ? maker_told(m, "next_page") : 0;
    }
    if (strcmp(field, "sweep_ms") == 0) {
        return sweeping ? maker_told(m, "sweep_ms") : m->serial * 1000;
    }
    if (strcmp(field, "cluster") == 0) {
        return m->serial; /* else the highest term would fence all later changes of users */
    }
    if (strcmp(field, "expected_version") == 0) {
        return m->settings;
    }
    for (size_t i = 0; i < sizeof(fixed) / sizeof(fixed[0]); i++) {
        if (strcmp(field, fixed[i].name) == 0) {
            return fixed[i].value;
        }
    }
    return strstr(field, "modseq") != NULL ? m->serial : 1 + random_below(&m->random, 4);
}

static uint64_t maker_number(struct maker *m, const char *field)
{
    uint64_t v = maker_usual(m, field);
    if (++m->numbers == m->target) {
        return m->value;
    }
    return m->wild > 0 && random_below(&m->random, m->wild) == 0
               ? maker_boundaries[random_below(&m->random, MAKER_BOUNDARIES)]
               : v;
}

static uint32_t maker_switch(struct maker *m, const ProtobufCFieldDescriptor *f)
{
    static const char *const set[] = {"last", "complete", "create", "subscribed"};
    const ProtobufCEnumDescriptor *e = f->type == PROTOBUF_C_TYPE_ENUM ? f->descriptor : NULL;
    uint32_t n = e == NULL ? 2 : e->n_values;
    uint32_t v = e != NULL && strcmp(e->values[0].name, "NONE") == 0 ? 1 : 0;
    for (size_t i = 0; e == NULL && i < sizeof(set) / sizeof(set[0]); i++) {
        v = strcmp(f->name, set[i]) == 0 ? 1 : v;
    }
    bool any = m->wild > 0 && random_below(&m->random, e != NULL ? 2 : 8) == 0;
    v += ++m->switches == m->turned ? 1 : any ? (uint32_t)random_below(&m->random, n) : 0;
    return v % n;
}

static char *maker_text(struct maker *m, const char *field)
{
    static const char *const texts[][2] = {{"holder", "feed"},      {"name", "INBOX"},
                                           {"namespace", "test"},   {"key", "lag_ms"},
                                           {"site", "here"},        {"home", "here"},
                                           {"value", "5"},          {"keywords", "$Work"},
                                           {"successor", ""},       {"recipient", "x@a.test"},
                                           {"address", "x@a.test"}, {"priority", ""},
                                           {"orig_address", ""}};
    char *text = maker_alloc(m, 64);
    const char *found = "x";
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        found = strcmp(field, texts[i][0]) == 0 ? texts[i][1] : found;
    }
    if (strcmp(field, "user") == 0) {
        found = m->place->user;
    } else if (strcmp(field, "store") == 0 || strcmp(field, "instance") == 0) {
        found = m->place->store;
    } else if (strcmp(field, "id") == 0) {
        snprintf(text, 64, "4jYk%u", (unsigned)random_below(&m->random, 4));
        return text;
    }
    snprintf(text, 64, "%s", found);
    return text;
}

/* GUIDs belong to what they name: the mailbox of the place, the message of the UID. */
static ProtobufCBinaryData maker_data(struct maker *m, const char *field)
{
    ProtobufCBinaryData d = {16, maker_alloc(m, 16)};
    if (strcmp(field, "mailbox") == 0) {
        put_le32(d.data, m->place->box);
    } else if (strcmp(field, "guid") == 0) {
        put_le32(d.data, m->uid);
    } else if (strcmp(field, "key") == 0 || strcmp(field, "value") == 0) {
        d.len = 1;
        d.data[0] = (uint8_t)('1' + random_below(&m->random, 4));
    }
    return d;
}

static ProtobufCMessage *maker_message(struct maker *m, const ProtobufCMessageDescriptor *d);

static void maker_value(struct maker *m, const ProtobufCFieldDescriptor *f, void *at)
{
    switch (f->type) {
        case PROTOBUF_C_TYPE_STRING:
            *(char **)at = maker_text(m, f->name);
            break;
        case PROTOBUF_C_TYPE_BYTES:
            *(ProtobufCBinaryData *)at = maker_data(m, f->name);
            break;
        case PROTOBUF_C_TYPE_MESSAGE:
            m->token = strcmp(f->name, "session") == 0
                           ? m->sessions[random_below(&m->random, MAKER_SESSIONS)]
                           : m->place->lease;
            *(ProtobufCMessage **)at = maker_message(m, f->descriptor);
            break;
        case PROTOBUF_C_TYPE_BOOL:
        case PROTOBUF_C_TYPE_ENUM:
            *(uint32_t *)at = maker_switch(m, f);
            break;
        case PROTOBUF_C_TYPE_UINT32:
            *(uint32_t *)at = (uint32_t)maker_number(m, f->name);
            break;
        case PROTOBUF_C_TYPE_INT64:
        case PROTOBUF_C_TYPE_UINT64:
            *(uint64_t *)at = maker_number(m, f->name);
            break;
        case PROTOBUF_C_TYPE_INT32:
        case PROTOBUF_C_TYPE_SINT32:
        case PROTOBUF_C_TYPE_SFIXED32:
        case PROTOBUF_C_TYPE_SINT64:
        case PROTOBUF_C_TYPE_SFIXED64:
        case PROTOBUF_C_TYPE_FIXED32:
        case PROTOBUF_C_TYPE_FIXED64:
        case PROTOBUF_C_TYPE_FLOAT:
        case PROTOBUF_C_TYPE_DOUBLE:
        default:
            CHECK_FAIL("%s: this type is new here", f->name);
    }
}

static void maker_list(struct maker *m, const ProtobufCFieldDescriptor *f, uint8_t *message)
{
    size_t n = m->no_lists                          ? 0
               : f->type != PROTOBUF_C_TYPE_MESSAGE ? 1
               : m->wild > 0                        ? random_below(&m->random, 6)
                                                    : 2;
    size_t each = f->type == PROTOBUF_C_TYPE_BYTES ? sizeof(ProtobufCBinaryData) : 8;
    uint8_t *list = maker_alloc(m, n * each);
    uint32_t uid = m->uid;
    for (size_t i = 0; i < n; i++) {
        maker_value(m, f, list + i * each);
    }
    m->uid = uid; /* the next list speaks of the same UIDs */
    *(size_t *)(void *)(message + f->quantifier_offset) = n;
    *(void **)(void *)(message + f->offset) = list;
}

static ProtobufCMessage *maker_message(struct maker *m, const ProtobufCMessageDescriptor *d)
{
    uint8_t *message = maker_alloc(m, d->sizeof_message);
    protobuf_c_message_init(d, message);
    for (unsigned i = 0; i < d->n_fields; i++) {
        const ProtobufCFieldDescriptor *f = &d->fields[i];
        if (f->label == PROTOBUF_C_LABEL_REPEATED) {
            maker_list(m, f, message);
        } else {
            maker_value(m, f, message + f->offset);
        }
    }
    return (ProtobufCMessage *)(void *)message;
}

/* Encoded, in the arena until the next one; `kind` is a field of mq.Command. */
__attribute__((unused)) static struct bytes maker_command(struct maker *m,
                                                          const ProtobufCFieldDescriptor *kind,
                                                          const struct place *place)
{
    Mq__Command c = MQ__COMMAND__INIT;
    arena_clear(&m->arena);
    arena_extend(&m->arena);

    m->place = place;
    m->numbers = m->switches = m->uid = 0;
    m->serial++;
    c.body_case = (Mq__Command__BodyCase)kind->id;
    maker_value(m, kind, (uint8_t *)&c + kind->offset);
    size_t size = mq__command__get_packed_size(&c);
    uint8_t *bytes = maker_alloc(m, size);
    mq__command__pack(&c, bytes);
    return (struct bytes){bytes, size};
}

static void maker_keep(struct place *p, const ProtobufCFieldDescriptor *f, const void *at)
{
    for (uint32_t i = 0; i < MAKER_TOLD; i++) {
        if (p->told[i].name == NULL || strcmp(p->told[i].name, f->name) == 0) {
            p->told[i].name = f->name;
            p->told[i].value =
                f->type == PROTOBUF_C_TYPE_UINT64 ? *(const uint64_t *)at : *(const uint32_t *)at;
            return;
        }
    }
}

/* What an answer tells of its place, and the token it gives. The payload stays the caller's. */
__attribute__((unused)) static void maker_learn(struct maker *m, struct place *p, enum status s,
                                                const struct block *payload)
{
    Mq__Result *r = payload == NULL ? NULL : mq__result__unpack(NULL, payload->size, payload->data);
    CHECK(payload == NULL || r != NULL);
    p->status = s;
    for (unsigned i = 0; r != NULL && i < r->base.descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *body = &r->base.descriptor->fields[i];
        if (body->type != PROTOBUF_C_TYPE_MESSAGE || (int)body->id != (int)r->body_case) {
            continue;
        }
        const ProtobufCMessage *told = *(ProtobufCMessage **)(void *)((uint8_t *)r + body->offset);
        for (unsigned k = 0; k < told->descriptor->n_fields; k++) {
            const ProtobufCFieldDescriptor *f = &told->descriptor->fields[k];
            if (f->label != PROTOBUF_C_LABEL_REPEATED && f->type != PROTOBUF_C_TYPE_MESSAGE &&
                f->type != PROTOBUF_C_TYPE_STRING) {
                maker_keep(p, f, (const uint8_t *)told + f->offset);
            }
        }
    }
    if (s == OK && r != NULL && r->body_case == MQ__RESULT__BODY_LEASE) {
        p->lease = (struct token){r->lease->token->epoch, r->lease->token->position};
    }
    if (s == OK && r != NULL && r->body_case == MQ__RESULT__BODY_SESSION) {
        m->sessions[random_below(&m->random, MAKER_SESSIONS)] =
            (struct token){r->session->session->epoch, r->session->session->position};
    }
    if (r != NULL) {
        mq__result__free_unpacked(r, NULL);
    }
}

#endif
