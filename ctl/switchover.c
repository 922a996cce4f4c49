/* clusterctl switchover SHARD --to NODE: a planned move of the leader. The move loses nothing, or
 * it is refused.
 *
 *   --plan                        Shows the rails and a hash, and changes nothing.
 *   --apply HASH --reason TEXT    Carries out exactly that plan. It is refused (21) when any part
 *                                 of the plan has changed. Without --to, the command asks for the
 *                                 plan of each member until one has this hash.
 *   --confirm SHARD --reason TEXT Plans and applies at once.
 *   none of them                  Shows the plan and exits with 22, so that nothing happens by
 *                                 accident. */
#include <inttypes.h>
#include <string.h>

#include "ctl/plan.h"
#include "base/text.h"

struct switchover {
    struct ctl *c;
    const Mq__Founding *founding;
    const Mq__FoundingShard *shard;
    struct call_answer answer;
    Mq__AdminResult *result;
    const Mq__Plan *plan;
};

static void forget(struct switchover *w)
{
    mq__admin_result__free_unpacked(w->result, NULL);
    w->result = NULL;
    w->plan = NULL;
}

/* hash NULL: the plan only. */
static enum status ask(struct switchover *w, const char *to, const char *hash,
                       enum exit_code *out_code)
{
    Mq__Admin admin = MQ__ADMIN__INIT;
    Mq__AdminSwitchover body = MQ__ADMIN_SWITCHOVER__INIT;
    const char *reason = w->c->arguments.options.reason;
    forget(w);
    body.to = (char *)to;
    body.apply = hash != NULL;
    body.plan_hash = (char *)(hash != NULL ? hash : "");
    body.reason = (char *)(reason != NULL ? reason : "");
    admin.body_case = MQ__ADMIN__BODY_SWITCHOVER;
    admin.switchover = &body;
    enum status s = ctl_admin(w->c, w->shard->shard, &admin, hash != NULL ? 0 : CALL_REPEAT,
                              &w->answer, &w->result, out_code);
    if (s != OK) {
        return s;
    }
    w->plan = w->result->plan;
    if (w->plan == NULL) {
        *out_code = ctl_refuse(w->c, STATUS_INTERNAL, "the node's answer holds no plan");
        return STATUS_INTERNAL;
    }
    return OK;
}

static void fill(const struct switchover *w, struct screen *s)
{
    const Mq__Plan *p = w->plan;
    ctl_source(w->c, s, &w->answer);
    json_object_set_new(s->data, "from", json_text(p->from));
    json_object_set_new(s->data, "to", json_text(p->to));
    json_object_set_new(s->data, "pause_seconds", json_real((double)p->pause_ms / 1000));
}

static enum exit_code show_plan(struct switchover *w)
{
    const Mq__Plan *p = w->plan;
    struct screen s;
    char again[300];
    screen_init(&s, "switchover_plan");
    fill(w, &s);
    text_format(s.summary, sizeof(s.summary), "PLAN %s  %s %s -> %s: %s", p->hash, w->shard->name,
                p->from, p->to, p->effect);
    snprintf(again, sizeof(again), "clusterctl switchover %s --to %s", w->shard->name, p->to);
    return plan_show(w->c, p, w->shard->name, again, &s);
}

static enum exit_code carry_out(struct switchover *w, const char *to, const char *hash)
{
    char target[NAME_MAX_BYTES + 1], plan_hash[128];
    enum exit_code code;
    struct screen s;
    snprintf(target, sizeof(target), "%s", to); /* ask() frees the plan they may come from */
    snprintf(plan_hash, sizeof(plan_hash), "%s", hash);
    uint64_t before = caller_now_ms();
    if (ask(w, target, plan_hash, &code) != OK) {
        return code;
    }
    screen_init(&s, "switchover");
    fill(w, &s);
    plan_fill(w->plan, w->shard->name, &s);
    text_format(s.summary, sizeof(s.summary), "done in %.2f s: %s is led by %s%s%s",
                (double)(caller_now_ms() - before) / 1000, w->shard->name, target,
                w->result->text[0] != '\0' ? ", " : "", w->result->text);
    return ctl_finish(w->c, &s, EXIT_HEALTHY);
}

/* The member whose plan has this hash. */
static enum exit_code apply_by_hash(struct switchover *w, const char *hash)
{
    enum exit_code code = EXIT_PLAN_STALE;
    for (size_t i = 0; i < w->shard->n_members; i++) {
        const Mq__FoundingNode *node = layout_node(w->founding, w->shard->members[i]->node);
        if (node == NULL || node->role != ROLE_DATA) {
            continue;
        }
        if (ask(w, node->name, NULL, &code) != OK) {
            return code;
        }
        if (strcmp(w->plan->hash, hash) == 0) {
            return carry_out(w, node->name, hash);
        }
    }
    return ctl_refuse(
        w->c, STATUS_PLAN_STALE,
        "the plan for %s with the hash %s is out of date. Ask for a new one with --plan",
        w->shard->name, hash);
}

static enum exit_code run_with(struct switchover *w)
{
    const struct options *o = &w->c->arguments.options;
    const Mq__FoundingNode *to = NULL;
    enum exit_code code;
    if (o->confirm != NULL && strcmp(o->confirm, w->shard->name) != 0) {
        return ctl_refuse(w->c, STATUS_NOT_CONFIRMED, "--confirm %s is not the shard's name, %s",
                          o->confirm, w->shard->name);
    }
    if (o->to == NULL) {
        return o->apply != NULL ? apply_by_hash(w, o->apply)
                                : ctl_usage(w->c,
                                            "usage: clusterctl switchover SHARD --to NODE (you "
                                            "choose the new leader)");
    }
    if (ctl_node(w->c, o->to, &to, &code) != OK) {
        return code;
    }
    if (o->apply != NULL) {
        return carry_out(w, to->name, o->apply);
    }
    if (ask(w, to->name, NULL, &code) != OK) {
        return code;
    }
    if (o->confirm == NULL || !plan_holds(w->plan)) {
        return show_plan(w);
    }
    return carry_out(w, to->name, w->plan->hash);
}

enum exit_code run_switchover(struct ctl *c)
{
    struct switchover w = {.c = c};
    enum exit_code code;
    if (ctl_founding(c, &w.founding, &code) != OK ||
        ctl_shard(c, c->arguments.args[0], &w.shard, &code) != OK) {
        return code;
    }
    code = run_with(&w);
    forget(&w);
    return code;
}
