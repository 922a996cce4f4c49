/* Applies one batch: sets the time from its header, carries out each command, and brings the digest
 * up to date.
 *
 * A command of a session has a number, its sequence. The session keeps the answer in slot sequence
 * % 64, until a later command takes the slot. A retry finds the answer there and gets it again. A
 * command below the last 64 is refused OLD, because its answer is gone. */
#include "storage/apply.h"

#include <string.h>

#include "base/must.h"
#include "base/text.h"
#include "storage/apply_allowance.h"

struct bytes apply_text(const char *s)
{
    return (struct bytes){(const uint8_t *)s, s == NULL ? 0 : strlen(s)};
}

struct bytes apply_data(ProtobufCBinaryData d)
{
    return (struct bytes){d.data, d.len};
}

bool apply_name_ok(struct bytes name, size_t max)
{
    if (name.size == 0 || name.size > max) {
        return false;
    }
    for (size_t i = 0; i < name.size;) {
        uint32_t code;
        size_t n = text_character((const char *)name.data + i, name.size - i, &code);
        if (n == 0 || code < 0x20 || code == 0x7f) {
            return false;
        }
        i += n;
    }
    return true;
}

bool apply_text_ok(const char *s, size_t max)
{
    struct bytes text = apply_text(s);
    return text.size == 0 || apply_name_ok(text, max);
}

enum status apply_refuse(struct apply *a, enum refusal why)
{
    a->refusal = why;
    return refusal_status(why);
}

uint32_t apply_owner(struct apply *a, struct bytes user, enum status *out_status)
{
    if (!apply_name_ok(user, USER_BYTES_MAX)) {
        *out_status = apply_refuse(a, REFUSAL_USER_NAME);
        return 0;
    }
    uint32_t owner = rows_owner_find(a->rows, user);
    if (owner == 0) {
        a->moved = (Mq__ResultMoved)MQ__RESULT_MOVED__INIT;
        a->answer = MQ__RESULT__BODY_MOVED;
        *out_status = apply_refuse(a, REFUSAL_USER_ELSEWHERE);
    }
    return owner;
}

struct token apply_token(const struct apply *a)
{
    return (struct token){a->epoch, token_position(a->index, a->ordinal)};
}

bool apply_token_equal(const Mq__Token *t, struct token own)
{
    return t != NULL && t->epoch == own.epoch && t->position == own.position;
}

/* ---- one command ---- */

/* The command that the test level adds. */
static enum status apply_level_test(struct apply *a)
{
    static const struct key key = {.data = "level_test", .size = 10};
    uint8_t position[8];
    put_be64(position, apply_token(a).position);
    rows_put(a->rows, TABLE_SYSTEM, &key, (struct bytes){position, sizeof(position)});
    return a->rows->failed;
}

static enum status dispatch(struct apply *a, const Mq__Command *c)
{
    switch (c->body_case) {
        case MQ__COMMAND__BODY_LAYOUT:
            return apply_layout(a, c->layout);
        case MQ__COMMAND__BODY_USER_ASSIGN:
            return apply_user_assign(a, c->user_assign);
        case MQ__COMMAND__BODY_OWNER:
            return apply_owner_command(a, c->owner);
        case MQ__COMMAND__BODY_LEASE_ACQUIRE:
            return apply_lease_acquire(a, c->lease_acquire);
        case MQ__COMMAND__BODY_LEASE_RENEW:
            return apply_lease_renew(a, c->lease_renew);
        case MQ__COMMAND__BODY_LEASE_RELEASE:
            return apply_lease_release(a, c->lease_release);
        case MQ__COMMAND__BODY_REPORT:
            return apply_report(a, c->report);
        case MQ__COMMAND__BODY_DICT:
            return apply_dict(a, c->dict);
        case MQ__COMMAND__BODY_SESSION_OPEN:
            return apply_session_open(a, c->session_open);
        case MQ__COMMAND__BODY_SESSION_CLOSE:
            return apply_session_close(a, c->session_close);
        case MQ__COMMAND__BODY_TICK:
            return apply_tick(a);
        case MQ__COMMAND__BODY_STORE_POSITION:
            return apply_store_position(a, c->store_position);
        case MQ__COMMAND__BODY_STORE_FORGET:
            return apply_store_forget(a, c->store_forget);
        case MQ__COMMAND__BODY_USER_REMOVE:
            return apply_user_remove(a, c->user_remove);
        case MQ__COMMAND__BODY_USER_RENAME:
            return apply_user_rename(a, c->user_rename);
        case MQ__COMMAND__BODY_USER_CHECK:
            return apply_user_check(a, c->user_check);
        case MQ__COMMAND__BODY_HOME_SET:
            return apply_home_set(a, c->home_set);
        case MQ__COMMAND__BODY_HOME_MOVE:
            return apply_home_move(a, c->home_move);
        case MQ__COMMAND__BODY_HOME_CONFIRM:
            return apply_home_confirm(a, c->home_confirm);
        case MQ__COMMAND__BODY_READ_BACK:
            return apply_read_back(a, c->read_back);
        case MQ__COMMAND__BODY_MAILBOX_ATTRIBUTES:
            return apply_mailbox_attributes(a, c->mailbox_attributes);
        case MQ__COMMAND__BODY_QUEUE_REPORT:
            return apply_queue_report(a, c->queue_report);
        case MQ__COMMAND__BODY_QUEUE_OUTCOME:
            return apply_queue_outcome(a, c->queue_outcome);
        case MQ__COMMAND__BODY_QUEUE_FORGET:
            return apply_queue_forget(a, c->queue_forget);
        case MQ__COMMAND__BODY_SETTING_SET:
            return apply_setting_set(a, c->setting_set);
        case MQ__COMMAND__BODY_LEVEL_TEST:
            return apply_level_test(a);
        case MQ__COMMAND__BODY__NOT_SET:
        default:
            return apply_refuse(a, REFUSAL_NOT_A_COMMAND);
    }
}

static const Mq__UserFence *fence_of(const Mq__Command *c)
{
    return c->body_case == MQ__COMMAND__BODY_USER_ASSIGN   ? c->user_assign->fence
           : c->body_case == MQ__COMMAND__BODY_OWNER       ? c->owner->fence
           : c->body_case == MQ__COMMAND__BODY_USER_REMOVE ? c->user_remove->fence
           : c->body_case == MQ__COMMAND__BODY_USER_RENAME ? c->user_rename->fence
           : c->body_case == MQ__COMMAND__BODY_USER_CHECK  ? c->user_check->fence
                                                           : NULL;
}

/* Refuses what a former leader of the directory still sends (node/admin/assigner.h). The terms of
 * another cluster do not count: a restored directory may be older than this shard. UserAssign does
 * not raise the fence, because an administrator may send it with any term. */
static enum status dispatch_fenced(struct apply *a, const Mq__Command *c)
{
    static const struct key key = {.data = "fence", .size = 5};
    const Mq__UserFence *fence = fence_of(c);
    struct bytes old;
    uint8_t row[16];
    if (fence == NULL) {
        return dispatch(a, c);
    }
    bool known = rows_get(a->rows, TABLE_SYSTEM, &key, &old) && old.size == sizeof(row) &&
                 get_be64(old.data) == fence->cluster;
    uint64_t term = known ? get_be64(old.data + 8) : 0;
    enum status s = fence->term < term ? apply_refuse(a, REFUSAL_USER_FENCED) : dispatch(a, c);
    if (s == OK && fence->term > term && c->body_case != MQ__COMMAND__BODY_USER_ASSIGN) {
        put_be64(row, fence->cluster);
        put_be64(row + 8, fence->term);
        rows_put(a->rows, TABLE_SYSTEM, &key, (struct bytes){row, sizeof(row)});
    }
    return s;
}

static enum status run_command(struct apply *a, struct bytes command)
{
    a->refusal = REFUSAL_NONE;
    a->answer = MQ__RESULT__BODY__NOT_SET;
    a->command = command;
    a->queue = NULL;
    arena_clear(a->arena);
    Mq__Command *c = mq__command__unpack(&a->arena->allocator, command.size, command.data);
    if (c == NULL && a->arena->no_memory) {
        rows_fail(a->rows, STATUS_NO_MEMORY);
        return STATUS_NO_MEMORY;
    }
    arena_extend(a->arena);
    return c == NULL || command_level(c) > a->level ? apply_refuse(a, REFUSAL_NOT_A_COMMAND)
                                                    : dispatch_fenced(a, c);
}

/* Encodes the body of the answer. A session keeps it. */
static struct block *encode_body(struct apply *a)
{
    if (a->answer == MQ__RESULT__BODY__NOT_SET) {
        return NULL;
    }
    Mq__Result r = MQ__RESULT__INIT;
    r.body_case = a->answer;
    switch (a->answer) {
        case MQ__RESULT__BODY_LEASE:
            r.lease = &a->lease;
            break;
        case MQ__RESULT__BODY_REPORT:
            r.report = &a->report;
            break;
        case MQ__RESULT__BODY_DICT:
            r.dict = &a->dict;
            break;
        case MQ__RESULT__BODY_SESSION:
            r.session = &a->session;
            break;
        case MQ__RESULT__BODY_MOVED:
            r.moved = &a->moved;
            break;
        case MQ__RESULT__BODY_USER:
            r.user = &a->user;
            break;
        case MQ__RESULT__BODY_QUEUE:
            r.queue = &a->queue_place;
            break;
        case MQ__RESULT__BODY__NOT_SET:
        default:
            break;
    }
    struct block *b = block_new(mq__result__get_packed_size(&r));
    if (b == NULL) {
        rows_fail(a->rows, STATUS_NO_MEMORY);
        return NULL;
    }
    mq__result__pack(&r, b->data);
    return b;
}

/* Encodes what the caller gets: the body, followed by the refusal with its words. The words belong
 * to this release, so they are no part of the replicated state. Two encoded messages in a row are
 * one message with the fields of both. */
static struct block *encode_answer(struct apply *a, struct bytes body, enum refusal why)
{
    union {
        const char *in;
        char *out;
    } text = {.in = refusal_text(why)};
    Mq__Result r = MQ__RESULT__INIT;
    r.refusal = (uint32_t)why;
    r.text = text.out;
    size_t size = body.size + mq__result__get_packed_size(&r);
    struct block *b = size == 0 ? NULL : block_new(size);
    if (b == NULL) {
        rows_fail(a->rows, size == 0 ? OK : STATUS_NO_MEMORY);
        return NULL;
    }
    if (body.size > 0) {
        memcpy(b->data, body.data, body.size);
    }
    mq__result__pack(&r, b->data + body.size);
    return b;
}

/* ---- sessions ---- */

/* Finds the session of a command. NULL: refused, *out_status says why. Only the certificate that
 * opened a session may use it; otherwise one client could get the stored answers of another. */
static struct session_row *session_of(struct apply *a, const struct batch_item *item,
                                      enum status *out_status)
{
    struct session_row *s = rows_session_find(a->rows, item->session.position);
    if (s == NULL || s->token.epoch != item->session.epoch ||
        s->expires_ms <= a->rows->system.time_ms || s->taker != allowance_taker(a)) {
        *out_status = apply_refuse(a, REFUSAL_SESSION_UNKNOWN);
        return NULL;
    }
    if (item->sequence == 0) {
        *out_status = apply_refuse(a, REFUSAL_SEQUENCE_ZERO);
        return NULL;
    }
    if (s->sequence_max >= SESSION_WINDOW && item->sequence <= s->sequence_max - SESSION_WINDOW) {
        *out_status = apply_refuse(a, REFUSAL_SEQUENCE_OLD);
        return NULL;
    }
    return s;
}

/* True when this (session, sequence) was answered before. The answer is given again, or OLD when a
 * later command has taken its slot. */
static bool answered(struct apply *a, const struct batch_item *item, enum status *out_status,
                     struct block **out_payload)
{
    struct key k = key_u64_u32(item->session.position, (uint32_t)(item->sequence % SESSION_WINDOW));
    struct bytes value;
    struct answer_row row;
    if (!rows_get(a->rows, TABLE_ANSWER, &k, &value)) {
        return false;
    }
    enum status s = answer_row_decode(value, &row);
    if (s != OK) {
        rows_fail(a->rows, s);
        return false;
    }
    if (row.sequence < item->sequence) {
        return false;
    }
    if (row.sequence > item->sequence) {
        *out_status = apply_refuse(a, REFUSAL_SEQUENCE_OLD);
        *out_payload = encode_answer(a, (struct bytes){NULL, 0}, a->refusal);
        return true;
    }
    *out_status = (enum status)row.status;
    *out_payload = encode_answer(a, row.body, (enum refusal)row.refusal);
    return true;
}

static void keep_answer(struct apply *a, const struct batch_item *item, enum status s,
                        struct bytes body)
{
    struct session_row *session = rows_session_find(a->rows, item->session.position);
    if (session == NULL) {
        return; /* the command has closed its own session */
    }
    if (item->sequence > session->sequence_max) {
        session->sequence_max = item->sequence;
    }
    session->expires_ms = a->rows->system.time_ms + SESSION_TTL_MS;
    rows_session_touch(a->rows, session);
    must(body.size <= ANSWER_BYTES_MAX);
    struct answer_row row = {item->sequence, (uint32_t)s, (uint32_t)a->refusal, body};
    uint8_t bytes[ANSWER_BYTES_MAX + 16];
    struct key k = key_u64_u32(item->session.position, (uint32_t)(item->sequence % SESSION_WINDOW));
    rows_put(a->rows, TABLE_ANSWER, &k, (struct bytes){bytes, answer_row_encode(&row, bytes)});
}

static enum status apply_item(struct apply *a, const struct batch_item *item, bool wanted,
                              struct block **out_payload)
{
    bool session = item->session.position != 0;
    enum status s = OK;
    a->refusal = REFUSAL_NONE;
    a->answer = MQ__RESULT__BODY__NOT_SET;
    a->author = item->author;
    if (session) {
        if (session_of(a, item, &s) == NULL) {
            *out_payload = encode_answer(a, (struct bytes){NULL, 0}, a->refusal);
            return s;
        }
        if (answered(a, item, &s, out_payload)) {
            return s;
        }
    }
    s = run_command(a, item->command);
    struct block *body = wanted || session ? encode_body(a) : NULL;
    struct bytes bytes = {body == NULL ? NULL : body->data, body == NULL ? 0 : body->size};
    if (session) {
        keep_answer(a, item, s, bytes);
    }
    if (wanted) {
        *out_payload = encode_answer(a, bytes, a->refusal);
    }
    block_unref(body);
    return s;
}

/* Applies a skip (raft/skip.h), first in the place of the entry that it skips, and again at its own
 * place in the log. If the row is missing then, this state has applied the entry and differs from
 * the others. */
static void apply_skip(struct apply *a, const struct batch_header *h)
{
    struct key key = {.data = "skipped", .size = 15};
    uint8_t term[8];
    struct bytes value;
    put_be64(key.data + 7, h->skip_index);
    put_be64(term, h->skip_term);
    if (a->index == h->skip_index) {
        rows_put(a->rows, TABLE_SYSTEM, &key, (struct bytes){term, sizeof(term)});
    } else if (!rows_get(a->rows, TABLE_SYSTEM, &key, &value)) {
        rows_fail(a->rows, STATUS_CONFLICT);
    }
}

enum status apply_batch(struct apply *a, uint64_t index, struct bytes batch,
                        const struct apply_sink *sink)
{
    struct batch_header h;
    enum status s = batch_decode_header(batch, &h);
    if (s == STATUS_VERSION) {
        return s; /* the replica stops before this entry until it is upgraded */
    }
    bool ours = s == OK && h.shard == a->shard;
    if (ours && h.time_ms > a->rows->system.time_ms) {
        a->rows->system.time_ms = h.time_ms;
    }
    if (ours && h.level > a->rows->system.level) {
        a->rows->system.level = h.level;
    }
    a->level = a->rows->system.level;
    a->index = index;
    a->epoch = ours ? h.epoch.number : 0;
    if (ours && h.skip_index != 0) {
        apply_skip(a, &h);
    }
    size_t cursor = 0;
    struct batch_item item;
    for (uint32_t i = 0; ours && i < h.count && batch_next(batch, &cursor, &item) == OK; i++) {
        struct block *payload = NULL;
        a->ordinal = i;
        s = apply_item(a, &item, sink != NULL, &payload);
        if (a->rows->failed != OK) {
            block_unref(payload);
            return a->rows->failed;
        }
        if (sink != NULL) {
            sink->answer(sink->arg, index, i, s, payload);
        } else {
            block_unref(payload);
        }
    }
    rows_fold(a->rows);
    return a->rows->failed;
}
