/* The commands of the directory (layout, users), and `owner`, which tells a shard that it has a
 * user. */
#include "storage/apply.h"

#include <string.h>

#include "proto/layout.h"
#include "proto/tls.h"
#include "storage/apply_allowance.h"
#include "storage/record_queue.h"

/* This key is written into the db. It keeps its older word, so that the recorded log still gives
 * its digests (test_recorded.c). */
static const struct key layout_key = {.data = "founding", .size = 8};

/* In the arena. NULL: there is none, or rows have failed. */
static const Mq__Layout *layout_get(struct apply *a)
{
    struct bytes value;
    if (!rows_get(a->rows, TABLE_SYSTEM, &layout_key, &value)) {
        return NULL;
    }
    Mq__Layout *f = mq__layout__unpack(&a->arena->allocator, value.size, value.data);
    if (f == NULL) {
        rows_fail(a->rows, a->arena->no_memory ? STATUS_NO_MEMORY : STATUS_CORRUPT);
    }
    return f;
}

/* Moves k to the next user whose shard the layout lacks. False: there is none. */
static bool next_orphan(struct apply *a, const Mq__Layout *layout, struct key *k)
{
    struct bytes key, value;
    struct user_row row;
    do {
        k->data[k->size++] = 0;
        if (!rows_seek(a->rows, TABLE_USER, key_bytes(k), &key, &value)) {
            return false;
        }
        rows_fail(a->rows,
                  key.size < sizeof(k->data) ? user_row_decode(value, &row) : STATUS_CORRUPT);
        if (a->rows->failed != OK) {
            return false;
        }
        memcpy(k->data, key.data, key.size);
        k->size = key.size;
    } while (layout_shard(layout, row.shard) != NULL);
    return true;
}

/* Only queues may lose their shard. Their feeds report them anew, and they get another one. */
static enum status drop_shards(struct apply *a, const Mq__Layout *next)
{
    struct key queue = key_text(0, apply_text(QUEUE_USER_PREFIX)), k = {.size = 0};
    while (next_orphan(a, next, &k)) {
        if (k.size < queue.size || memcmp(k.data, queue.data, queue.size) != 0) {
            return apply_refuse(a, REFUSAL_SHARD_HAS_USERS);
        }
    }
    for (k.size = 0; next_orphan(a, next, &k);) {
        rows_delete(a->rows, TABLE_USER, &k);
    }
    return OK;
}

static enum status make_way(struct apply *a, const Mq__Layout *next)
{
    const Mq__Layout *now = layout_get(a);
    if (now == NULL || binary_equal(now->cluster_id, next->restored_from)) {
        return a->rows->failed;
    }
    if (next->version == 0 || !binary_equal(now->bootstrap_id, next->bootstrap_id)) {
        return apply_refuse(a, REFUSAL_BOOTSTRAPPED_OTHERWISE);
    }
    if (next->version != now->version + 1) {
        return apply_refuse(a, REFUSAL_LAYOUT_CHANGED);
    }
    for (size_t i = 0; i < now->n_shards; i++) {
        if (layout_shard(next, now->shards[i]->shard) == NULL) {
            return drop_shards(a, next);
        }
    }
    return OK;
}

enum status apply_layout(struct apply *a, const Mq__Layout *c)
{
    struct bytes old;
    if (a->shard != SHARD_DIRECTORY) {
        return apply_refuse(a, REFUSAL_LAYOUT_ELSEWHERE);
    }
    if (c->cluster_id.len != 16 || c->bootstrap_id.len != 16 || c->n_nodes == 0 ||
        c->n_nodes > NODES_MAX || c->n_shards == 0 || c->n_shards > SHARDS_MAX) {
        return apply_refuse(a, REFUSAL_LAYOUT_INCOMPLETE);
    }
    size_t size = mq__layout__get_packed_size(c);
    if (size > LAYOUT_BYTES_MAX) {
        return apply_refuse(a, REFUSAL_LAYOUT_TOO_BIG);
    }
    uint8_t *bytes = arena_alloc(a->arena, size);
    if (bytes == NULL) {
        rows_fail(a->rows, STATUS_NO_MEMORY);
        return STATUS_NO_MEMORY;
    }
    mq__layout__pack(c, bytes);
    if (rows_get(a->rows, TABLE_SYSTEM, &layout_key, &old) && old.size == size &&
        memcmp(old.data, bytes, size) == 0) {
        return OK;
    }
    enum status s = make_way(a, c);
    if (s == OK) {
        rows_put(a->rows, TABLE_SYSTEM, &layout_key, (struct bytes){bytes, size});
    }
    return s;
}

bool apply_shard_known(struct apply *a, uint32_t shard)
{
    const Mq__Layout *f = layout_get(a);
    return f != NULL && layout_shard(f, shard) != NULL;
}

void apply_answer_user(struct apply *a, uint32_t shard, uint64_t generation)
{
    a->user = (Mq__ResultUser)MQ__RESULT_USER__INIT;
    a->user.shard = shard;
    a->user.generation = generation;
    a->answer = MQ__RESULT__BODY_USER;
}

/* Assigns a user to a shard, once. The same assignment again only changes priority and flags. */
enum status apply_user_assign(struct apply *a, const Mq__UserAssign *c)
{
    struct bytes user = apply_text(c->user);
    struct bytes priority = apply_text(c->priority);
    if (a->shard != SHARD_DIRECTORY) {
        return apply_refuse(a, REFUSAL_ASSIGN_ELSEWHERE);
    }
    if (!apply_name_ok(user, USER_BYTES_MAX) ||
        (priority.size > 0 && !apply_name_ok(priority, NAME_MAX_BYTES))) {
        return apply_refuse(a, REFUSAL_ASSIGN_NAMES);
    }
    if (!apply_shard_known(a, c->shard)) {
        return apply_refuse(a, REFUSAL_ASSIGN_SHARD);
    }
    struct key k = key_text(0, user);
    struct bytes value;
    struct user_row old;
    if (rows_get(a->rows, TABLE_USER, &k, &value)) {
        rows_fail(a->rows, user_row_decode(value, &old));
        if (a->rows->failed == OK && old.shard != c->shard) {
            apply_answer_user(a, old.shard, 1);
            return apply_refuse(a, REFUSAL_ASSIGNED_OTHERWISE);
        }
    } else if (a->author.kind == TLS_HOST) { /* see node/data/user_rule.h */
        if (!allowance_has_room(a, ALLOWANCE_USERS, 0, 0, USERS_BY_HOST_MAX, 1)) {
            return apply_refuse(a, REFUSAL_USERS_FULL);
        }
        allowance_change(a, ALLOWANCE_USERS, 0, allowance_taker(a), 1);
    }
    struct user_row row = {.shard = c->shard, .flags = c->flags, .priority = priority};
    uint8_t bytes[512];
    rows_put(a->rows, TABLE_USER, &k, (struct bytes){bytes, user_row_encode(&row, bytes)});
    apply_answer_user(a, c->shard, 1);
    return OK;
}

enum status apply_owner_command(struct apply *a, const Mq__Owner *c)
{
    struct bytes user = apply_text(c->user);
    struct bytes site = apply_text(c->home);
    if (!apply_name_ok(user, USER_BYTES_MAX) ||
        (site.size > 0 && !apply_name_ok(site, SITE_BYTES_MAX))) {
        return apply_refuse(a, REFUSAL_OWNER_NAMES);
    }
    struct owner_row row;
    if (apply_owner_get(a, user, &row)) {
        if (c->generation < row.generation) {
            return apply_refuse(a, REFUSAL_OWNER_OLD);
        }
        if (row.stage != OWNER_LIVES) {
            return apply_refuse(a, REFUSAL_USER_GOING);
        }
    } else if (a->rows->failed == OK) {
        if (a->rows->system.next_owner == UINT32_MAX) {
            return apply_refuse(a, REFUSAL_OWNERS_FULL);
        }
        row.number = a->rows->system.next_owner++;
        /* Other stores may have been homes before, and the gate must count on that. */
        row.home = (struct home){.generation = c->arrives != 0, .arrived = c->arrives != 0};
    }
    row.generation = c->generation;
    /* A repeated assignment names the site of the shard, which may not be that of a moved user. */
    row.site = site.size > 0 && (c->arrives || !row.home.arrived) ? site : row.site;
    apply_owner_put(a, user, &row);
    apply_answer_user(a, a->shard, row.generation);
    return OK;
}
