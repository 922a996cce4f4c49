#include "node/admin/plan.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "base/must.h"
#include "base/text.h"
#include "node/admin/task.h"

void plan_init(struct plan *p)
{
    memset(p, 0, sizeof(*p));
    mq__plan__init(&p->message);
    p->covered = HASH_START;
    p->good = true;
}

void plan_cover(struct plan *p, uint64_t value)
{
    p->covered = hash_bytes(p->covered, &value, sizeof(value));
}

void plan_precondition(struct plan *p, const char *name, bool ok, const char *format, ...)
{
    size_t i = p->message.n_preconditions;
    must(i < PLAN_LINES_MAX);
    va_list args;
    va_start(args, format);
    text_format_list(p->texts[i], sizeof(p->texts[i]), format, args);
    va_end(args);
    mq__precondition__init(&p->preconditions[i]);
    p->preconditions[i].name = (char *)(uintptr_t)name;
    p->preconditions[i].ok = ok;
    p->message.n_preconditions++;
    p->good = p->good && ok;
}

bool plan_fact(struct plan *p, const char *format, ...)
{
    if (p->message.n_facts == PLAN_LINES_MAX) {
        return false;
    }
    va_list args;
    va_start(args, format);
    text_format_list(p->lines[p->message.n_facts++], PLAN_LINE_BYTES, format, args);
    va_end(args);
    return true;
}

static void point(struct plan *p)
{
    for (size_t i = 0; i < PLAN_LINES_MAX; i++) {
        p->preconditions[i].text = p->texts[i];
        p->pointers[i] = &p->preconditions[i];
        p->facts[i] = p->lines[i];
    }
    snprintf(p->hash, sizeof(p->hash), "%016" PRIx64, p->covered);
    p->message.preconditions = p->pointers;
    p->message.facts = p->facts;
    p->message.hash = p->hash;
    p->message.effect = p->effect;
    p->message.undo = p->undo;
}

void plan_copy(struct plan *to, const struct plan *from)
{
    memcpy(to, from, sizeof(*to));
    point(to);
}

void plan_finish(struct request *r, struct plan *p, Mq__Outcome outcome, enum status s,
                 const char *text)
{
    Mq__AdminResult result = MQ__ADMIN_RESULT__INIT;
    point(p);
    result.plan = &p->message;
    result.text = (char *)(uintptr_t)text;
    task_finish(r, outcome, s, text, &result);
}

bool plan_agreed(struct request *r, struct plan *p, bool apply, const char *hash)
{
    point(p);
    if (!apply) {
        plan_finish(r, p, MQ__OUTCOME__OUTCOME_APPLIED, OK,
                    p->good ? "" : "a condition does not hold, so applying it will be refused");
    } else if (strcmp(hash, p->hash) != 0) {
        plan_finish(r, p, MQ__OUTCOME__OUTCOME_REFUSED, STATUS_PLAN_STALE,
                    "the cluster has changed since the plan was made. What to do: look at "
                    "the new plan");
    } else if (!p->good) {
        plan_finish(r, p, MQ__OUTCOME__OUTCOME_REFUSED, STATUS_CONFLICT,
                    "a condition does not hold");
    } else {
        return true;
    }
    return false;
}
