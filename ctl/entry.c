/* clusterctl entry skip SHARD INDEX: the shard goes on without a log entry that no copy can apply.
 * Plan, hash and confirmation are those of switchover. The plan comes from the leader, which is
 * stopped before the entry. */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "ctl/plan.h"
#include "base/text.h"

struct skipping {
    struct ctl *c;
    const Mq__FoundingShard *shard;
    uint64_t index;
    struct call_answer answer;
    Mq__AdminResult *result;
};

/* hash NULL: the plan only. */
static enum status ask(struct skipping *w, const char *hash, enum exit_code *out_code)
{
    Mq__Admin admin = MQ__ADMIN__INIT;
    Mq__AdminEntrySkip body = MQ__ADMIN_ENTRY_SKIP__INIT;
    Mq__AdminResult *result;
    const char *reason = w->c->arguments.options.reason;
    body.index = w->index;
    body.apply = hash != NULL;
    body.plan_hash = (char *)(uintptr_t)(hash != NULL ? hash : "");
    body.reason = (char *)(uintptr_t)(reason != NULL ? reason : "");
    admin.body_case = MQ__ADMIN__BODY_ENTRY_SKIP;
    admin.entry_skip = &body;
    enum status s = ctl_admin(w->c, w->shard->shard, &admin, hash != NULL ? 0 : CALL_REPEAT,
                              &w->answer, &result, out_code);
    if (s != OK) {
        return s;
    }
    mq__admin_result__free_unpacked(w->result, NULL);
    w->result = result;
    if (result->plan == NULL) {
        *out_code = ctl_refuse(w->c, STATUS_INTERNAL, "the node's answer holds no plan");
        return STATUS_INTERNAL;
    }
    return OK;
}

static enum exit_code carry_out(struct skipping *w, const char *hash)
{
    char text[128];
    enum exit_code code;
    struct screen s;
    snprintf(text, sizeof(text), "%s", hash); /* ask() frees the plan that it may come from */
    if (ask(w, text, &code) != OK) {
        return code;
    }
    screen_init(&s, "entry_skipped");
    ctl_source(w->c, &s, &w->answer);
    plan_fill(w->result->plan, w->shard->name, &s);
    text_format(s.summary, sizeof(s.summary), "done: %s goes on without entry %" PRIu64,
                w->shard->name, w->index);
    return ctl_finish(w->c, &s, EXIT_HEALTHY);
}

static enum exit_code show_plan(struct skipping *w)
{
    const Mq__Plan *p = w->result->plan;
    struct screen s;
    char again[200];
    screen_init(&s, "entry_skip_plan");
    ctl_source(w->c, &s, &w->answer);
    text_format(s.summary, sizeof(s.summary), "PLAN %s  %s: %s", p->hash, w->shard->name,
                p->effect);
    text_format(again, sizeof(again), "clusterctl entry skip %s %" PRIu64, w->shard->name,
                w->index);
    return plan_show(w->c, p, w->shard->name, again, &s);
}

enum exit_code run_entry_skip(struct ctl *c)
{
    const struct options *o = &c->arguments.options;
    struct skipping w = {.c = c};
    const char *index = c->arguments.args[1];
    enum exit_code code;
    char *end;
    errno = 0;
    w.index = strtoull(index, &end, 10);
    if (errno != 0 || *end != '\0' || index[0] < '1' || index[0] > '9') {
        return ctl_usage(c, "%s is not the index of an entry. clusterctl status names the index",
                         index);
    }
    if (ctl_shard(c, c->arguments.args[0], &w.shard, &code) != OK) {
        return code;
    }
    if (o->confirm != NULL && strcmp(o->confirm, w.shard->name) != 0) {
        return ctl_refuse(c, STATUS_NOT_CONFIRMED, "--confirm %s is not the shard's name, %s",
                          o->confirm, w.shard->name);
    }
    if (o->apply != NULL) {
        code = carry_out(&w, o->apply);
    } else if (ask(&w, NULL, &code) == OK) {
        code = o->confirm != NULL && plan_holds(w.result->plan)
                   ? carry_out(&w, w.result->plan->hash)
                   : show_plan(&w);
    }
    mq__admin_result__free_unpacked(w.result, NULL);
    return code;
}
