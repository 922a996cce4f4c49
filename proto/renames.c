#include "proto/renames.h"

#include <string.h>

static bool goes_before(const struct rename *a, const struct rename *b)
{
    return a->waits != b->waits         ? a->waits > b->waits
           : a->ended_ms != b->ended_ms ? a->ended_ms > b->ended_ms
                                        : memcmp(&a->inbox, &b->inbox, sizeof(a->inbox)) < 0;
}

static void append(struct renames *r, const struct rename *x)
{
    if (r->n < RENAMES_MAX && (x->heir != 0 || x->waits != 0)) {
        r->all[r->n++] = *x;
    }
}

void renames_put(struct renames *r, const struct rename *x)
{
    struct renames next = {0};
    bool placed = false;
    for (const struct rename *old = r->all; old < r->all + r->n; old++) {
        if (!placed && goes_before(x, old)) {
            append(&next, x);
            placed = true;
        }
        if (!uuid_equal(&old->inbox, &x->inbox)) {
            append(&next, old);
        }
    }
    if (!placed) {
        append(&next, x);
    }
    *r = next;
}

const struct rename *renames_find(const struct renames *r, const struct uuid *inbox)
{
    for (const struct rename *x = r->all; x < r->all + r->n; x++) {
        if (uuid_equal(&x->inbox, inbox)) {
            return x;
        }
    }
    return NULL;
}

/* A host that has missed an end gives the next account too early a start. So the first end wins. */
const struct rename *renames_find_at(const struct renames *r, uint64_t at_ms)
{
    const struct rename *found = NULL;
    for (const struct rename *x = r->all; x < r->all + r->n; x++) {
        if (x->since_ms <= at_ms && at_ms < x->ended_ms &&
            (found == NULL || x->ended_ms < found->ended_ms)) {
            found = x;
        }
    }
    return found;
}

size_t renames_encode(const struct renames *r, uint8_t out[RENAMES_BYTES_MAX])
{
    uint8_t *at = out;
    *at++ = (uint8_t)r->n;
    for (const struct rename *x = r->all; x < r->all + r->n; x++, at += RENAME_BYTES) {
        memcpy(at, x->inbox.bytes, sizeof(x->inbox));
        put_le64(at + 16, x->since_ms);
        put_le64(at + 24, x->ended_ms);
        put_le64(at + 32, x->heir);
        at[40] = x->waits != 0;
    }
    return (size_t)(at - out);
}

bool renames_decode(struct bytes b, struct renames *out)
{
    *out = (struct renames){0};
    if (b.size == 0 || b.size > RENAMES_BYTES_MAX || b.size != 1u + b.data[0] * RENAME_BYTES) {
        return b.size == 0;
    }
    for (const uint8_t *at = b.data + 1; at < b.data + b.size; at += RENAME_BYTES) {
        renames_put(out, &(struct rename){.inbox = uuid_of(at, sizeof(struct uuid)),
                                          .since_ms = get_le64(at + 16),
                                          .ended_ms = get_le64(at + 24),
                                          .heir = get_le64(at + 32),
                                          .waits = at[40] & 1u});
    }
    return true;
}
