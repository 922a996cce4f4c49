/* clusterctl explain SHARD shows which node leads the shard, since when and why. It lists every
 * candidate with every condition, and says why the leader is not at the home site. The node
 * supplies the wording (node/health/explain.h). */
#include <stdlib.h>
#include <string.h>

#include "ctl/cluster/status.h"

static json_t *predicate_json(const Mq__Predicate *p)
{
    return json_pack("{s:o, s:o, s:o}", "name", json_text(p->name), "ok",
                     p->known ? json_boolean(p->ok) : json_null(), "text", json_text(p->text));
}

/* The first condition that fails, in words; else that of the first that is not known. */
static const char *reason_of(const Mq__Candidate *c)
{
    const char *unknown = "all conditions hold";
    for (size_t i = c->n_predicates; i > 0; i--) {
        const Mq__Predicate *p = c->predicates[i - 1];
        unknown = !p->known ? p->text : unknown;
    }
    for (size_t i = 0; i < c->n_predicates; i++) {
        if (c->predicates[i]->known && !c->predicates[i]->ok) {
            return c->predicates[i]->text;
        }
    }
    return unknown;
}

static void candidate_row(const struct cluster_view *v, const struct view_shard *shard,
                          const Mq__Candidate *c, struct screen *s)
{
    unsigned n = 0;
    while (n < v->nodes_n && v->nodes[n].node != c->node) {
        n++;
    }
    bool known = n < v->nodes_n;
    json_t *predicates = json_array();
    screen_row(s, json_pack("{s:o, s:o, s:b, s:O}", "node",
                            known ? json_text(v->nodes[n].name) : json_null(), "site",
                            known ? json_text(v->nodes[n].site) : json_null(), "may_lead",
                            c->may_lead, "conditions", predicates));
    screen_cell(s, "MAY LEAD", "%s",
                known && shard->leader == (int)n ? "leads"
                : c->may_lead                    ? "yes"
                                                 : "NO");
    screen_cell(s, "WHY", "%s", reason_of(c));
    for (size_t i = 0; i < c->n_predicates; i++) {
        const Mq__Predicate *p = c->predicates[i];
        json_array_append_new(predicates, predicate_json(p));
        screen_cell(s, p->name, "%s", !p->known ? "?" : p->ok ? "ok" : "NO");
    }
    json_decref(predicates);
}

static void show_candidates(const struct cluster_view *v, const struct view_shard *shard,
                            const Mq__Explanation *e, struct screen *s)
{
    static const struct column columns[] = {
        {"NODE", "node", AS_IS}, {"SITE", "site", AS_IS}, {"MAY LEAD", NULL, AS_IS}, {0}};
    size_t conditions = e->n_candidates > 0 ? e->candidates[0]->n_predicates : 0;
    conditions = conditions < SCREEN_COLUMNS_MAX - 4 ? conditions : SCREEN_COLUMNS_MAX - 4;
    screen_table(s, "candidates", columns);
    for (size_t i = 0; i < conditions; i++) {
        screen_column(s, e->candidates[0]->predicates[i]->name, NULL, AS_IS);
    }
    screen_column(s, "WHY", NULL, AS_IS);
    for (size_t i = 0; i < e->n_candidates; i++) {
        candidate_row(v, shard, e->candidates[i], s);
    }
}

static void show(const struct cluster_view *v, const struct view_shard *shard, struct screen *s)
{
    const Mq__Explanation *e = v->said->explanation;
    bool led = shard->leader >= 0;
    screen_line(s, "%s: %s", shard->name, e->leader);
    if (e->away[0] != '\0') {
        screen_line(s, "%s", e->away);
    }
    if (v->quorum) {
        screen_line(s, "%s %s. Changes of leader in the last 10 minutes: %u", shard->name,
                    e->survives, e->moves);
    }
    screen_set(s, "shard", json_text(shard->name));
    screen_set(s, "leader", led ? json_text(v->nodes[shard->leader].name) : json_null());
    screen_set(s, "site", led ? json_text(v->nodes[shard->leader].site) : json_null());
    screen_set(s, "term", json_u64_or_null(led, shard->term));
    screen_set(s, "leader_since",
               shard->led_ms > 0 ? json_time(v->as_of_ms - shard->led_ms) : json_null());
    screen_set(s, "why", json_text(e->leader));
    screen_set(s, "away", json_text_or_null(e->away));
    screen_set(s, "survives", v->quorum ? json_text(e->survives) : json_null());
    screen_set(s, "moves", json_integer(e->moves));
    show_candidates(v, shard, e, s);
}

enum status run_explain(struct ctl *c)
{
    const Mq__LayoutShard *wanted;
    if (ctl_shard(c, c->arguments.args[0], &wanted) != OK ||
        status_fetch(c, (int)wanted->shard) != OK) {
        return c->error.status;
    }
    const struct view_shard *shard = cluster_view_shard(c->view, wanted->shard);
    if (shard == NULL || c->view->said->explanation == NULL) {
        return ctl_refuse(c, STATUS_VERSION, "%s runs a version that cannot explain this",
                          c->answer.node);
    }
    struct screen *s = status_screen(c, "explain");
    s->code = status_exit_code(c->view, status_brief(c->view, s));
    show(c->view, shard, s);
    return OK;
}
