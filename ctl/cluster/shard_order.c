/* The commands that the leader of a shard plans and carries out. The leader has a hash of its own,
 * and refuses the order if its plan has changed between our two calls.
 *
 * clusterctl shard lead SHARD --to NODE is a planned move of the leader. The move loses nothing, or
 * it is refused. With --apply and without --to, the command asks for the plan of each member until
 * one has this hash.
 *
 * clusterctl entry skip SHARD INDEX lets the shard go on without a log entry that no replica can
 * apply. The leader is stopped before that entry. */
#include <inttypes.h>
#include <string.h>

#include "ctl/client/plan.h"

struct order {
    const Mq__LayoutShard *shard;
    char *to;                /* of shard lead */
    uint64_t index;          /* of entry skip */
    Mq__AdminResult *result; /* the last one; it has a plan */
};

static enum status ask(struct ctl *c, struct order *w, bool apply)
{
    Mq__AdminSwitchover lead = MQ__ADMIN_SWITCHOVER__INIT;
    Mq__AdminEntrySkip skip = MQ__ADMIN_ENTRY_SKIP__INIT;
    Mq__Admin admin = w->index == 0 ? (Mq__Admin)ADMIN_OF(SWITCHOVER, switchover, &lead)
                                    : (Mq__Admin)ADMIN_OF(ENTRY_SKIP, entry_skip, &skip);
    Mq__AdminResult *result;
    lead.to = w->to;
    skip.index = w->index;
    lead.apply = skip.apply = apply;
    lead.plan_hash = skip.plan_hash = apply ? w->result->plan->hash : "";
    lead.reason = skip.reason = apply ? (char *)c->arguments.options.reason : "";
    if (ctl_admin(c, w->shard->shard, &admin, apply ? 0 : CALL_REPEAT, &result) != OK) {
        return c->error.status;
    }
    mq__admin_result__free_unpacked(w->result, NULL);
    w->result = result;
    return result->plan != NULL ? OK
                                : ctl_refuse(c, STATUS_INTERNAL, "the node's answer holds no plan");
}

static void add_to_hash(struct plan *p, const struct order *w)
{
    plan_add_number(p, w->shard->shard);
    plan_add_number(p, w->index);
    plan_add_text(p, w->result->plan->hash);
}

static void take_plan(struct plan *p, const struct order *w)
{
    const Mq__Plan *m = w->result->plan;
    json_t *facts = json_array();
    add_to_hash(p, w);
    for (size_t i = 0; i < m->n_facts; i++) {
        screen_line(p->s, "  %s", m->facts[i]);
        json_array_append_new(facts, json_text(m->facts[i]));
    }
    for (size_t i = 0; i < m->n_preconditions; i++) {
        const Mq__Precondition *r = m->preconditions[i];
        screen_line(p->s, "  %s %s%s%s", r->ok ? "ok" : "NO", r->name,
                    r->text[0] != '\0' ? ": " : "", r->text);
        plan_check(p, r->name, r->ok, r->text);
    }
    text_format(p->undo, sizeof(p->undo), "%s", m->undo);
    screen_set(p->s, "shard", json_text(w->shard->name));
    screen_set(p->s, "effect", json_text(m->effect));
    screen_set(p->s, "facts", facts);
}

static enum status run(struct ctl *c, const struct plan_ops *ops, uint64_t index)
{
    struct order w = {.index = index};
    enum status s = ctl_shard(c, c->arguments.args[0], &w.shard);
    s = s == OK ? plan_run(c, ops, &w) : s;
    mq__admin_result__free_unpacked(w.result, NULL);
    return s;
}

/* ---- shard lead ---- */

/* Finds the member whose plan has the hash of --apply. */
static enum status lead_find(const struct plan *p, struct order *w)
{
    for (size_t i = 0; i < w->shard->n_members; i++) {
        const Mq__LayoutNode *n =
            layout_node(p->c->layout_result->layout, w->shard->members[i]->node);
        struct plan trial = *p;
        if (n == NULL || n->role != ROLE_DATA) {
            continue;
        }
        w->to = n->name;
        if (ask(p->c, w, false) != OK) {
            return p->c->error.status;
        }
        add_to_hash(&trial, w);
        if (!plan_stale(&trial)) {
            return OK;
        }
    }
    return ctl_refuse(p->c, STATUS_PLAN_STALE,
                      "the plan has changed: look at it again with --plan");
}

static enum status lead_make(struct plan *p, void *arg)
{
    struct order *w = arg;
    const char *to = p->c->arguments.options.to;
    const Mq__LayoutNode *n;
    enum status s = to != NULL ? ctl_node(p->c, to, &n) : lead_find(p, w);
    if (s == OK && to != NULL) {
        w->to = n->name;
        s = ask(p->c, w, false);
    }
    if (s != OK) {
        return s;
    }
    const Mq__Plan *m = w->result->plan;
    take_plan(p, w);
    screen_set(p->s, "from", json_text(m->from));
    screen_set(p->s, "to", json_text(m->to));
    screen_set(p->s, "pause_seconds", json_seconds(true, m->pause_ms));
    screen_summary(p->s, "%s %s -> %s: %s", w->shard->name, m->from, m->to, m->effect);
    return OK;
}

static enum status lead_apply(struct plan *p, void *arg)
{
    struct order *w = arg;
    uint64_t began_ms = caller_now_ms();
    enum status s = ask(p->c, w, true);
    screen_summary(p->s, "done in %.2f s: %s is led by %s%s%s",
                   (double)(caller_now_ms() - began_ms) / 1000, w->shard->name, w->to,
                   w->result->text[0] != '\0' ? ", " : "", w->result->text);
    return s;
}

enum status run_shard_lead(struct ctl *c)
{
    static const struct plan_ops ops = {"shard_lead", lead_make, lead_apply};
    if (c->arguments.options.to == NULL && c->arguments.options.apply == NULL) {
        return ctl_usage(
            c, "usage: clusterctl shard lead SHARD --to NODE (you choose the new leader)");
    }
    return run(c, &ops, 0);
}

/* ---- entry skip ---- */

static enum status skip_make(struct plan *p, void *arg)
{
    struct order *w = arg;
    enum status s = ask(p->c, w, false);
    if (s == OK) {
        take_plan(p, w);
        screen_summary(p->s, "%s: %s", w->shard->name, w->result->plan->effect);
    }
    return s;
}

static enum status skip_apply(struct plan *p, void *arg)
{
    struct order *w = arg;
    screen_summary(p->s, "done: %s goes on without entry %" PRIu64, w->shard->name, w->index);
    return ask(p->c, w, true);
}

enum status run_entry_skip(struct ctl *c)
{
    static const struct plan_ops ops = {"entry_skip", skip_make, skip_apply};
    const char *text = c->arguments.args[1];
    uint64_t index;
    if (text[0] < '1' || text[0] > '9' || !setting_parse_integer(text, &index)) {
        return ctl_usage(c, "%s is not the index of an entry. clusterctl status names the index",
                         text);
    }
    return run(c, &ops, index);
}
