#include "mailhost/base/problem.h"

#include <stdio.h>
#include <string.h>

static bool same_object(const struct problem *x, const char *object)
{
    return strncmp(x->object, object, sizeof(x->object) - 1) == 0;
}

static int index_of(const struct problems *t, enum problem_kind kind, const char *object)
{
    for (uint32_t i = 0; i < t->n; i++) {
        if (t->items[i].kind == kind && same_object(&t->items[i], object)) {
            return (int)i;
        }
    }
    return -1;
}

const struct problem *problem_find(const struct problems *t, enum problem_kind kind,
                                   const char *object)
{
    int at = index_of(t, kind, object);
    return at < 0 ? NULL : &t->items[at];
}

bool problem_names_other(const struct problems *t, enum problem_kind kind, const char *object,
                         const char *name)
{
    const struct problem *x = problem_find(t, kind, object);
    return x != NULL && strcmp(x->names[0], name) != 0;
}

static void take_out(struct problems *t, uint32_t at)
{
    memmove(&t->items[at], &t->items[at + 1], (t->n - at - 1) * sizeof(t->items[0]));
    t->n--;
    t->more = false;
    t->version++;
}

static unsigned count_of(const struct problems *t, enum problem_kind kind)
{
    unsigned n = 0;
    for (uint32_t i = 0; i < t->n; i++) {
        n += t->items[i].kind == kind;
    }
    return n;
}

/* Each kind keeps one place, so that many users with one problem hide no other problem. The most
 * severe problems get the other places. */
static unsigned weight(enum problem_kind kind, unsigned others_of_its_kind)
{
    return (others_of_its_kind == 0 ? SEVERITY_COUNT : 0) +
           (unsigned)problem_severity(kind, MODE_MANUAL);
}

/* The list is full. Drops the newest of the least important problems if `kind` weighs more. */
static bool make_room(struct problems *t, enum problem_kind kind)
{
    unsigned least = weight(kind, count_of(t, kind));
    uint32_t at = PROBLEMS_MAX;
    for (uint32_t i = PROBLEMS_MAX; i > 0; i--) {
        enum problem_kind its = t->items[i - 1].kind;
        unsigned w = weight(its, count_of(t, its) - 1);
        at = w < least ? i - 1 : at;
        least = w < least ? w : least;
    }
    if (at < PROBLEMS_MAX) {
        take_out(t, at);
    }
    t->more = true;
    return at < PROBLEMS_MAX;
}

void problem_raise(struct problems *t, enum problem_kind kind, const char *object, uint64_t now_ms,
                   const struct problem_facts *facts)
{
    int at = index_of(t, kind, object);
    if (at < 0 && t->n == PROBLEMS_MAX && !make_room(t, kind)) {
        return;
    }
    struct problem *x = &t->items[at < 0 ? t->n : (uint32_t)at];
    if (at < 0) {
        x->kind = kind;
        snprintf(x->object, sizeof(x->object), "%s", object);
        x->since_ms = now_ms;
        t->n++;
        t->version++;
    }
    x->cause = facts->cause;
    for (size_t i = 0; i < PROBLEM_NAMES_MAX; i++) {
        snprintf(x->names[i], sizeof(x->names[i]), "%s",
                 facts->names[i] != NULL ? facts->names[i] : "");
    }
    memcpy(x->numbers, facts->numbers, sizeof(x->numbers));
}

void problem_encode(const struct problem *x, struct problem_message *out)
{
    mq__feed_problem__init(&out->row);
    out->row.kind = x->kind;
    out->row.cause = x->cause;
    out->row.object = (char *)(uintptr_t)x->object;
    out->row.since_ms = x->since_ms;
    for (size_t i = 0; i < PROBLEM_NAMES_MAX; i++) {
        out->names[i] = (char *)(uintptr_t)x->names[i];
    }
    out->row.names = out->names;
    out->row.n_names = PROBLEM_NAMES_MAX;
    out->row.numbers = (uint64_t *)(uintptr_t)x->numbers;
    out->row.n_numbers = PROBLEM_NUMBERS_MAX;
}

void problem_words(enum problem_kind kind, const struct problem_facts *facts, struct words *out)
{
    struct problems one = {.n = 0};
    struct problem_message m;
    problem_raise(&one, kind, "", 0, facts);
    problem_encode(&one.items[0], &m);
    words_of_problem(&m.row, out);
}

bool problem_clear(struct problems *t, enum problem_kind kind, const char *object)
{
    int at = index_of(t, kind, object);
    if (at >= 0) {
        take_out(t, (uint32_t)at);
    }
    return at >= 0;
}
