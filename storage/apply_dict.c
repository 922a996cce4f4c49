/* Dictionary transactions: set, unset, and atomic increment. A transaction is applied whole or not
 * at all, within one shard. Values are bytes; an increment reads and writes decimal text, as
 * Dovecot's dictionaries do.
 *
 *   plan    checks every operation, and computes the result of each increment, also after
 *           earlier operations of the same transaction; only this step may refuse
 *   write   carries out the operations in order
 *
 * An expired entry counts as absent, even if no tick has removed it yet. */
#include "storage/apply_allowance.h"

#include <string.h>

#define TTL_MS_MAX    (UINT64_C(100) * 365 * 24 * 3600 * 1000)
#define DECIMAL_BYTES 21u

struct planned {
    struct key key;
    uint64_t expires_ms;
    bool unset;
    bool hashed;
    struct bytes value;
    uint8_t decimal[DECIMAL_BYTES];
};

static bool parse_decimal(struct bytes text, int64_t *out)
{
    size_t at = 0;
    bool negative = text.size > 0 && text.data[0] == '-';
    at += negative ? 1 : 0;
    if (text.size == at || text.size - at > 19) {
        return false;
    }
    uint64_t v = 0;
    for (; at < text.size; at++) {
        if (text.data[at] < '0' || text.data[at] > '9') {
            return false;
        }
        v = v * 10 + (uint64_t)(text.data[at] - '0');
    }
    if (v > (uint64_t)INT64_MAX) {
        return false;
    }
    *out = negative ? -(int64_t)v : (int64_t)v;
    return true;
}

static struct bytes format_decimal(int64_t v, uint8_t out[DECIMAL_BYTES])
{
    size_t at = DECIMAL_BYTES;
    uint64_t left = v < 0 ? 0 - (uint64_t)v : (uint64_t)v;
    do {
        out[--at] = (uint8_t)('0' + left % 10);
        left /= 10;
    } while (left > 0);
    if (v < 0) {
        out[--at] = '-';
    }
    return (struct bytes){out + at, DECIMAL_BYTES - at};
}

static enum status check_op(struct apply *a, const Mq__DictOp *op)
{
    struct bytes space = apply_text(op->namespace_);
    if (!apply_name_ok(space, NAMESPACE_BYTES_MAX)) {
        return apply_refuse(a, REFUSAL_DICT_NAMESPACE);
    }
    if (op->key.len == 0 || op->key.len > DICT_KEY_BYTES_MAX) {
        return apply_refuse(a, REFUSAL_DICT_KEY);
    }
    if (op->value.len > DICT_VALUE_BYTES_MAX) {
        return apply_refuse(a, REFUSAL_DICT_VALUE);
    }
    if (op->ttl_ms > TTL_MS_MAX) {
        return apply_refuse(a, REFUSAL_DICT_TTL);
    }
    if (op->kind != MQ__DICT_OP__KIND__SET && op->kind != MQ__DICT_OP__KIND__UNSET &&
        op->kind != MQ__DICT_OP__KIND__INCREMENT) {
        return apply_refuse(a, REFUSAL_DICT_KIND);
    }
    return OK;
}

/* The last operation before plan[i] with the same key. NULL: there is none. */
static const struct planned *find_earlier(const struct planned *plan, size_t i)
{
    for (size_t j = i; j-- > 0;) {
        if (plan[j].key.size == plan[i].key.size &&
            memcmp(plan[j].key.data, plan[i].key.data, plan[i].key.size) == 0) {
            return &plan[j];
        }
    }
    return NULL;
}

/* The value before operation i: from the last earlier operation with the same key, else from the
 * table. False: there is none. */
static bool value_before(struct apply *a, const struct planned *plan, size_t i,
                         struct bytes *out_value, uint64_t *out_expires_ms)
{
    const struct planned *earlier = find_earlier(plan, i);
    if (earlier != NULL) {
        *out_value = earlier->value;
        *out_expires_ms = earlier->expires_ms;
        return !earlier->unset;
    }
    struct bytes stored;
    struct dict_row row;
    if (!rows_get(a->rows, TABLE_DICT, &plan[i].key, &stored)) {
        return false;
    }
    rows_fail(a->rows, dict_row_decode(stored, &row));
    if (a->rows->failed != OK ||
        (row.expires_ms != 0 && row.expires_ms <= a->rows->system.time_ms)) {
        return false;
    }
    *out_value = row.value;
    *out_expires_ms = row.expires_ms;
    return true;
}

/* An increment keeps the expiry time of the entry, unless it brings its own. */
static enum status plan_increment(struct apply *a, const Mq__DictOp *op, struct planned *plan,
                                  size_t i, int64_t *out_value)
{
    struct bytes text;
    uint64_t expires_ms = 0;
    int64_t v = 0;
    if (value_before(a, plan, i, &text, &expires_ms)) {
        if (!parse_decimal(text, &v)) {
            return apply_refuse(a, REFUSAL_DICT_NOT_A_NUMBER);
        }
    } else if (!op->create) {
        /* The test level answers differently here. */
        return apply_refuse(
            a, a->level < FEATURE_LEVEL_TEST ? REFUSAL_DICT_ABSENT : REFUSAL_LEVEL_TEST);
    }
    if (__builtin_add_overflow(v, op->delta, &v) || v == INT64_MIN) {
        return apply_refuse(a, REFUSAL_DICT_OVERFLOW);
    }
    plan[i].value = format_decimal(v, plan[i].decimal);
    if (op->ttl_ms == 0) {
        plan[i].expires_ms = expires_ms;
    }
    *out_value = v;
    return OK;
}

static enum status plan_op(struct apply *a, const Mq__DictOp *op, struct planned *plan, size_t i)
{
    enum status s = check_op(a, op);
    uint32_t owner = 0;
    if (s != OK) {
        return s;
    }
    struct bytes user = apply_text(op->user);
    if (user.size > 0) {
        owner = apply_owner(a, user, &s);
        if (owner == 0) {
            return s;
        }
    }
    struct bytes space = apply_text(op->namespace_);
    plan[i].key = key_dict(owner, space, apply_data(op->key));
    plan[i].hashed = key_dict_hashed(space, apply_data(op->key));
    plan[i].expires_ms = op->ttl_ms == 0 ? 0 : a->rows->system.time_ms + op->ttl_ms;
    plan[i].unset = op->kind == MQ__DICT_OP__KIND__UNSET;
    plan[i].value = apply_data(op->value);
    if (op->kind == MQ__DICT_OP__KIND__INCREMENT) {
        return plan_increment(a, op, plan, i, &a->dict.values[a->dict.n_values++]);
    }
    return OK;
}

/* ---- allowances: an entry counts with its key, for whoever wrote it last ---- */

void apply_dict_count(struct apply *a, uint64_t taker, uint64_t before, uint64_t after)
{
    uint64_t now = allowance_taker(a);
    a->rows->system.dict_bytes += after - before;
    if (taker == now) {
        allowance_change(a, ALLOWANCE_DICT, 0, now, (int64_t)(after - before));
        return;
    }
    allowance_change(a, ALLOWANCE_DICT, 0, taker, -(int64_t)before);
    allowance_change(a, ALLOWANCE_DICT, 0, now, (int64_t)after);
}

static size_t size_after(const Mq__DictOp *op, const struct planned *p)
{
    size_t key = p->hashed ? op->key.len : 0;
    return p->unset ? 0 : p->key.size + DICT_ROW_HEAD_BYTES + key + p->value.size;
}

/* The bytes by which the entry grows, at most. A transaction frees a stored entry only once. */
static int64_t growth(struct apply *a, const Mq__DictOp *op, const struct planned *plan, size_t i)
{
    struct bytes old;
    size_t before = 0;
    if (rows_get(a->rows, TABLE_DICT, &plan[i].key, &old)) {
        const struct planned *earlier = find_earlier(plan, i);
        before = earlier != NULL ? size_after(op, earlier) : plan[i].key.size + old.size;
    }
    return (int64_t)size_after(op, &plan[i]) - (int64_t)before;
}

static void write_op(struct apply *a, const Mq__DictOp *op, const struct planned *p)
{
    struct rows *r = a->rows;
    struct bytes old;
    struct dict_row row = {0};
    bool there = rows_get(r, TABLE_DICT, &p->key, &old);
    if (there) {
        rows_fail(r, dict_row_decode(old, &row));
    }
    if (there && row.expires_ms != 0 && row.expires_ms != p->expires_ms) {
        rows_expiry_delete(r, row.expires_ms, EXPIRY_DICT, key_bytes(&p->key));
        there = rows_get(r, TABLE_DICT, &p->key, &old);
    }
    uint64_t before = there ? p->key.size + old.size : 0;
    if (p->unset) {
        if (there) {
            rows_delete(r, TABLE_DICT, &p->key);
            apply_dict_count(a, row.taker, before, 0);
        }
        return;
    }
    bool due_stands = there && row.expires_ms == p->expires_ms;
    struct dict_row now = {
        .expires_ms = p->expires_ms, .taker = allowance_taker(a), .value = p->value};
    if (p->hashed) {
        now.key = apply_data(op->key);
    }
    struct bytes value = {r->scratch, dict_row_encode(&now, r->scratch)};
    if (there) {
        rows_replace(r, TABLE_DICT, &p->key, old, value);
    } else if (r->failed == OK) {
        rows_put_new(r, TABLE_DICT, &p->key, value);
    }
    if (p->expires_ms != 0 && !due_stands) {
        rows_expiry_put(r, p->expires_ms, EXPIRY_DICT, key_bytes(&p->key), (struct bytes){NULL, 0});
    }
    apply_dict_count(a, row.taker, before, p->key.size + value.size);
}

static enum status no_memory(struct apply *a)
{
    /* The limits of a transaction fit the arena, so the machine is out of memory. */
    rows_fail(a->rows, STATUS_NO_MEMORY);
    return STATUS_NO_MEMORY;
}

enum status apply_dict(struct apply *a, const Mq__DictTransaction *c)
{
    size_t increments = 0;
    int64_t grows = 0;
    if (c->n_ops == 0 || c->n_ops > DICT_OPS_MAX) {
        return apply_refuse(a, REFUSAL_DICT_OPERATIONS);
    }
    for (size_t i = 0; i < c->n_ops; i++) {
        increments += c->ops[i]->kind == MQ__DICT_OP__KIND__INCREMENT ? 1 : 0;
    }
    if (increments > DICT_INCREMENTS_MAX) {
        return apply_refuse(a, REFUSAL_DICT_INCREMENTS);
    }
    struct planned *plan = arena_alloc(a->arena, c->n_ops * sizeof(*plan));
    a->dict = (Mq__ResultDict)MQ__RESULT_DICT__INIT;
    a->dict.values = arena_alloc(a->arena, (increments + 1) * sizeof(int64_t));
    if (plan == NULL || a->dict.values == NULL) {
        return no_memory(a);
    }
    for (size_t i = 0; i < c->n_ops; i++) {
        enum status s = plan_op(a, c->ops[i], plan, i);
        if (s != OK || a->rows->failed != OK) {
            return s;
        }
        grows += growth(a, c->ops[i], plan, i);
    }
    if (grows > 0 && !allowance_has_room(a, ALLOWANCE_DICT, 0, a->rows->system.dict_bytes,
                                         DICT_BYTES_MAX, (uint64_t)grows)) {
        return apply_refuse(a, REFUSAL_DICT_FULL);
    }
    for (size_t i = 0; i < c->n_ops; i++) {
        write_op(a, c->ops[i], &plan[i]);
    }
    if (increments > 0) {
        a->answer = MQ__RESULT__BODY_DICT;
    }
    return OK;
}
