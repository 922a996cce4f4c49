#include "node/admin/operations.h"

#include <stdio.h>
#include <string.h>

#include "base/allowance.h"

/* A free slot, else that of the operation that ended first. */
static struct operation *slot(struct operations *o)
{
    struct operation *best = NULL;
    for (unsigned i = 0; i < OPERATIONS_MAX; i++) {
        struct operation *at = &o->items[i];
        if (at->id == 0) {
            return at;
        }
        if (!at->running && (best == NULL || at->ended_ms < best->ended_ms)) {
            best = at;
        }
    }
    return best;
}

/* A client may ask for one verification after the other. They must leave room for operations of
 * other kinds. */
static bool has_room(const struct operations *o, enum operation_kind kind)
{
    unsigned own = 0, running = 0;
    for (unsigned i = 0; i < OPERATIONS_MAX; i++) {
        running += o->items[i].running;
        own += o->items[i].running && o->items[i].kind == kind;
    }
    return allowance_allows(own, running, OPERATIONS_MAX, 1);
}

struct operation *operation_begin(struct operations *o, uint64_t now_ms, enum operation_kind kind,
                                  const char *object, uint64_t total)
{
    struct operation *op = has_room(o, kind) ? slot(o) : NULL;
    if (op == NULL) {
        return NULL;
    }
    memset(op, 0, sizeof(*op));
    op->id = ++o->next_id;
    op->kind = kind;
    op->total = total;
    op->started_ms = op->moved_ms = now_ms;
    op->running = true;
    snprintf(op->object, sizeof(op->object), "%s", object);
    return op;
}

void operation_move(struct operation *op, uint64_t now_ms, uint64_t done, const char *step,
                    const char *waits)
{
    if (op == NULL || !op->running) {
        return;
    }
    op->moved_ms = done != op->done ? now_ms : op->moved_ms;
    op->done = done;
    if (step != NULL) {
        snprintf(op->step, sizeof(op->step), "%s", step);
    }
    if (waits != NULL) {
        snprintf(op->waits, sizeof(op->waits), "%s", waits);
    }
}

void operation_end(struct operation *op, uint64_t now_ms, enum status outcome)
{
    if (op == NULL || !op->running) {
        return;
    }
    op->running = false;
    op->ended_ms = now_ms;
    op->outcome = outcome;
    op->waits[0] = '\0';
    if (outcome == OK && op->total > 0) {
        op->done = op->total;
    }
}
