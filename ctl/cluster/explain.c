/* clusterctl explain says why users move by themselves, or do not (node/failover/pair_plan.h).
 *
 * clusterctl explain SHARD shows which node leads the shard, since when and why. It lists every
 * candidate with every condition, and says why the leader is not at the home site. The node
 * supplies the wording (node/health/explain.h). */
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "ctl/cli/moment.h"
#include "ctl/cluster/status.h"
#include "proto/pair.h"
#include "proto/words.h"

static json_t *predicate_json(const Mq__Predicate *p)
{
    return json_pack("{s:o, s:o, s:o}", "name", json_text(p->name), "ok",
                     p->known ? json_boolean(p->ok) : json_null(), "text", json_text(p->text));
}

/* Returns the text of the first condition that fails, or else of the first unknown one. */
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

static void show_stage(const Mq__PairView *p, struct screen *s)
{
    char names[2][TEXT_NAME_SIZE], moment[MOMENT_TEXT_SIZE];
    static const char *const texts[PAIR_STAGES] = {
        [PAIR_UNARMED] = "not armed. No user moves by itself while a line here blocks that:",
        [PAIR_ARMING] = "the guards are being armed",
        [PAIR_ARMED] = "armed. Users move when no line here blocks that:",
        [PAIR_REFUSED] = "gets no more lease. Its users move when no line here blocks that:",
        [PAIR_TAKEN] = "has no lease, and the shards get the order to move its users",
        [PAIR_MOVED] = "has failed over. It gets no lease until it has the new map"};
    bool lost = p->stage >= PAIR_REFUSED;
    screen_line(s, "%s and %s, since %s: %s%s%s", text_name(p->stores[0], names[0]),
                text_name(p->stores[1], names[1]), moment_format(p->since_ms, moment),
                lost ? text_word(p->stores[0], "STORE") : "", lost ? " " : "",
                p->stage < PAIR_STAGES ? texts[p->stage] : "is in a stage of a later version");
}

static json_t *show_pair(const Mq__PairView *p, struct screen *s)
{
    char moment[MOMENT_TEXT_SIZE], spans[2][SPAN_TEXT_SIZE];
    json_t *conditions = json_array(), *returning = json_array();
    show_stage(p, s);
    for (size_t i = 0; i < p->n_conditions; i++) {
        /* Before a host is lost, the wait for its lease would read as a fault. */
        if (p->stage >= PAIR_REFUSED || strcmp(p->conditions[i]->name, "fenced") != 0) {
            screen_line(s, "  %s  %s", p->conditions[i]->ok ? "ok    " : "BLOCKS",
                        p->conditions[i]->text);
        }
        json_array_append_new(conditions, predicate_json(p->conditions[i]));
    }
    if (p->still_armed[0] != '\0') {
        screen_line(s, "  %s has not confirmed this, and may still stop without a lease",
                    text_word(p->still_armed, "STORE"));
    }
    if (p->moved_ms != 0) {
        screen_line(s, "  The last failover was at %s", moment_format(p->moved_ms, moment));
    }
    for (size_t i = 0; i < p->n_returning; i++) {
        screen_line(s,
                    "  The users of %s go home by themselves when the pair is armed, and both "
                    "hosts have been well, up to "
                    "date and not paused for %s (failover.return_after). So far: %s",
                    text_word(p->returning[i], "STORE"), span_format(p->return_after_ms, spans[0]),
                    span_format(p->well_ms, spans[1]));
        json_array_append_new(returning, json_text(p->returning[i]));
    }
    return json_pack("{s:[o, o], s:s, s:o, s:o, s:o, s:o}", "stores", json_text(p->stores[0]),
                     json_text(p->stores[1]), "stage", words_pair_stage(p->stage), "since",
                     json_time(p->since_ms), "moved",
                     p->moved_ms != 0 ? json_time(p->moved_ms) : json_null(), "conditions",
                     conditions, "returning", returning);
}

static enum status explain_failover(struct ctl *c)
{
    if (status_fetch(c, -1) != OK) {
        return c->error.status;
    }
    const Mq__StatusView *v = c->view->said;
    struct screen *s = status_screen(c, "explain_failover");
    json_t *pairs = json_array();
    s->code = status_exit_code(c->view, status_brief(c->view, s));
    screen_set(s, "mode", json_text(words_mode(v->mode)));
    screen_set(s, "paused", json_boolean(v->paused));
    screen_set(s, "pairs", pairs);
    for (size_t i = 0; i < v->n_pairs; i++) {
        if (v->pairs[i]->n_stores == 2) {
            json_array_append_new(pairs, show_pair(v->pairs[i], s));
        }
    }
    if (v->n_pairs == 0) {
        screen_line(s, "No user moves by itself. failover.mode is %s%s", words_mode(v->mode),
                    v->mode == MODE_AUTO
                        ? ", and no two mail hosts have named each other as partners"
                        : "");
    }
    screen_note(s, "clusterctl events has the reason for each earlier step (MQ-EVENT-FAILOVER)");
    return OK;
}

enum status run_explain(struct ctl *c)
{
    const Mq__LayoutShard *wanted;
    if (c->arguments.args_n == 0) {
        return explain_failover(c);
    }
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
