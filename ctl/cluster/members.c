/* clusterctl members, shards, lag: the view as tables. A cell that is not known now is "?". */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "ctl/model/lag_eta.h"
#include "ctl/model/rpo.h"
#include "ctl/cluster/status.h"
#include "proto/words.h"

/* Ends a screen of the view. worse: the command has found a problem of its own. */
static enum status conclude(struct ctl *c, bool worse)
{
    enum exit_code code = status_exit_code(c->view, status_brief(c->view, &c->screen));
    c->screen.code = worse && code == EXIT_HEALTHY ? EXIT_DEGRADED : code;
    return OK;
}

/* ---- members ---- */

static const struct column member_columns[] = {{"NODE", "name", AS_IS},
                                               {"SITE", "site", AS_IS},
                                               {"ROLE", "role", AS_IS},
                                               {"VOTE", "voter", AS_IS},
                                               {"SEEN", "seen_seconds", AS_SPAN},
                                               {"VERSION", "version", AS_IS},
                                               {"LEVEL", "feature_level", AS_IS},
                                               {"LEADS", "leads", AS_IS},
                                               {"DISK FREE", "disk_free_bytes", AS_SIZE},
                                               {"FSYNC", NULL, AS_IS},
                                               {"CERT", NULL, AS_IS},
                                               {"STATE", "state", AS_IS},
                                               {0}};

static json_t *leads_of(const struct cluster_view *v, unsigned node)
{
    json_t *list = v->quorum ? json_array() : json_null();
    for (unsigned i = 0; v->quorum && i < v->shards_n; i++) {
        if (v->shards[i].leader == (int)node) {
            json_array_append_new(list, json_text(v->shards[i].name));
        }
    }
    return list;
}

static bool votes(const struct cluster_view *v, unsigned node)
{
    for (unsigned i = 0; i < v->shards_n; i++) {
        const struct view_replica *r = cluster_view_replica(&v->shards[i], node);
        if (r != NULL && r->voter) {
            return true;
        }
    }
    return false;
}

static void member_row(const struct cluster_view *v, unsigned i, struct screen *s)
{
    const struct view_node *n = &v->nodes[i];
    char span[SPAN_TEXT_SIZE];
    uint64_t now = clock_wall_ms(&clock_system);
    bool disk = n->up && n->disk_total_bytes > 0, synced = n->up && n->fsync_us > 0;
    screen_row(
        s, json_pack(
               "{s:i, s:o, s:o, s:s, s:o, s:b, s:b, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o}",
               "node", (int)n->node, "name", json_text(n->name), "site", json_text(n->site), "role",
               node_role_name(n->role), "address", json_text(n->address), "up", n->up, "voter",
               votes(v, i), "seen_seconds", json_seconds(n->heard_known, n->heard_ms), "version",
               n->up ? json_text(n->version) : json_null(), "feature_level",
               json_count_or_null(n->up, n->feature_level), "state",
               n->up ? json_text(n->state) : json_null(), "leads", leads_of(v, i),
               "disk_free_bytes", json_count_or_null(disk, n->disk_free_bytes), "disk_total_bytes",
               json_count_or_null(disk, n->disk_total_bytes), "fsync_seconds",
               synced ? json_real((double)n->fsync_us / 1e6) : json_null(), "certificate_expires",
               n->up ? json_time(n->certificate_expires_ms) : json_null()));
    if (!n->up) {
        screen_cell(s, "SEEN", "DOWN %s", n->heard_known ? span_format(n->heard_ms, span) : "?");
    }
    screen_cell(s, "FSYNC", synced ? "%.1f ms" : "?", (double)n->fsync_us / 1000);
    screen_cell(s, "CERT", "%s",
                n->up && n->certificate_expires_ms > now
                    ? span_format(n->certificate_expires_ms - now, span)
                    : "?");
}

enum status run_members(struct ctl *c)
{
    if (status_fetch(c, STATUS_EXPLAIN_NOTHING) != OK) {
        return c->error.status;
    }
    struct screen *s = status_screen(c, "members");
    screen_table(s, "members", member_columns);
    for (unsigned i = 0; i < c->view->nodes_n; i++) {
        member_row(c->view, i, s);
    }
    screen_set(s, "feature_level", json_count(c->view->feature_level));
    return conclude(c, false);
}

/* ---- shards ---- */

static json_t *replica_json(const struct cluster_view *v, const struct view_replica *r)
{
    bool own = r->known;
    bool lag = v->quorum && r->lag_known;
    bool eta = r->course == LAG_BREACH || r->course == LAG_CLEARS;
    const char *course = lag_course(v, r);
    return json_pack(
        "{s:o, s:b, s:b, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "node",
        json_text(v->nodes[r->node].name), "voter", r->voter, "up", v->nodes[r->node].up, "state",
        own ? json_text(r->state) : json_null(), "applied_index",
        json_u64_or_null(own, r->applied_index), "commit_index",
        json_u64_or_null(own, r->commit_index), "lag_seconds", json_seconds(lag, r->lag_ms),
        "lag_entries", json_count_or_null(lag, r->lag_entries), "lag_bytes",
        json_count_or_null(lag, r->lag_bytes), "lag_trend",
        lag && r->slope_known ? json_real((double)r->slope_us / 1e6) : json_null(), "lag_course",
        json_text_or_null(course), "eta_seconds", json_seconds(lag && eta, r->eta_ms));
}

static json_t *shard_json(const struct cluster_view *v, const struct view_shard *shard)
{
    json_t *preference = json_array();
    json_t *replicas = json_array();
    bool led = shard->leader >= 0;
    for (unsigned i = 0; i < shard->preference_n; i++) {
        json_array_append_new(preference, json_text(shard->preference[i]));
    }
    for (unsigned i = 0; i < shard->replicas_n; i++) {
        json_array_append_new(replicas, replica_json(v, &shard->replicas[i]));
    }
    return json_pack("{s:i, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:i, s:i, s:o}", "shard",
                     (int)shard->shard, "name", json_text(shard->name), "leader",
                     led ? json_text(v->nodes[shard->leader].name) : json_null(), "site",
                     led ? json_text(v->nodes[shard->leader].site) : json_null(), "term",
                     json_u64_or_null(led, shard->term), "epoch",
                     json_u64_or_null(shard->epoch != 0, shard->epoch), "preference", preference,
                     "durability",
                     led ? json_text(words_durability(shard->cross_site)) : json_null(), "voters",
                     (int)shard->voters, "voters_up", (int)shard->voters_up, "replicas", replicas);
}

static const struct column shard_columns[] = {{"SHARD", "shard", AS_IS},
                                              {"NAME", "name", AS_IS},
                                              {"LEADER", "leader", AS_IS},
                                              {"SITE", "site", AS_IS},
                                              {"TERM", "term", AS_IS},
                                              {"COMMIT", NULL, AS_IS},
                                              {"VOTERS UP", NULL, AS_IS},
                                              {"PREFERENCE", "preference", AS_IS},
                                              {"DURABILITY", "durability", AS_IS},
                                              {0}};

static void shard_row(const struct cluster_view *v, const struct view_shard *shard,
                      struct screen *s)
{
    bool led = shard->leader >= 0;
    const struct view_replica *leader =
        led ? cluster_view_replica(shard, (unsigned)shard->leader) : NULL;
    screen_row(s, shard_json(v, shard));
    if (led && shard->preference_n > 0 &&
        strcmp(v->nodes[shard->leader].site, shard->preference[0]) != 0) {
        screen_cell(s, "SITE", "%s (away)", v->nodes[shard->leader].site);
    }
    screen_cell(s, "COMMIT", leader != NULL && leader->known ? "%" PRIu64 : "?",
                leader != NULL ? leader->commit_index : 0);
    screen_cell(s, "VOTERS UP", "%u/%u", shard->voters_up, shard->voters);
}

enum status run_shards(struct ctl *c)
{
    if (status_fetch(c, STATUS_EXPLAIN_NOTHING) != OK) {
        return c->error.status;
    }
    struct screen *s = status_screen(c, "shards");
    screen_table(s, "shards", shard_columns);
    for (unsigned i = 0; i < c->view->shards_n; i++) {
        shard_row(c->view, &c->view->shards[i], s);
    }
    return conclude(c, false);
}

/* ---- lag ---- */

static void lag_cell(const struct cluster_view *v, const struct view_shard *shard, unsigned node,
                     struct screen *s)
{
    const struct view_replica *r = cluster_view_replica(shard, node);
    const struct view_node *n = &v->nodes[node];
    char span[SPAN_TEXT_SIZE];
    if (r == NULL) {
        screen_cell(s, n->name, " ");
    } else if (!n->up) {
        screen_cell(s, n->name, "down %s", n->heard_known ? span_format(n->heard_ms, span) : "");
    } else if (v->quorum && shard->leader == (int)node) {
        screen_cell(s, n->name, "-");
    } else if (v->quorum && r->known && !r->ok) {
        screen_cell(s, n->name, "%.20s", r->state);
    } else {
        screen_cell(s, n->name, "%s",
                    v->quorum && r->lag_known ? span_format(r->lag_ms, span) : "?");
    }
}

static bool over_max(const struct cluster_view *v, uint64_t max_ms)
{
    for (unsigned i = 0; i < v->shards_n; i++) {
        for (unsigned j = 0; j < v->shards[i].replicas_n; j++) {
            const struct view_replica *r = &v->shards[i].replicas[j];
            bool leads = v->shards[i].leader == (int)r->node;
            if (!leads && (!r->lag_known || r->lag_ms > max_ms)) {
                return true;
            }
        }
    }
    return false;
}

enum status run_lag(struct ctl *c)
{
    static const struct column columns[] = {
        {"SHARD", "name", AS_IS}, {"LEADER", "leader", AS_IS}, {0}};
    const struct options *o = &c->arguments.options;
    char eta[LAG_ETA_SIZE], span[SPAN_TEXT_SIZE], eta_heading[NAME_MAX_BYTES];
    if (status_fetch(c, STATUS_EXPLAIN_NOTHING) != OK) {
        return c->error.status;
    }
    const struct cluster_view *v = c->view;
    struct screen *s = status_screen(c, "lag");
    unsigned shown = v->nodes_n < SCREEN_COLUMNS_MAX - 4 ? v->nodes_n : SCREEN_COLUMNS_MAX - 4;
    screen_table(s, "shards", columns);
    for (unsigned i = 0; i < shown; i++) {
        screen_column(s, v->nodes[i].name, NULL, AS_IS);
    }
    screen_column(s, "DURABILITY", "durability", AS_IS);
    snprintf(eta_heading, sizeof(eta_heading), "ETA>%s",
             span_format(o->max_ms != 0 ? o->max_ms : 5000, span));
    if (o->eta) {
        screen_column(s, eta_heading, NULL, AS_IS);
    }
    for (const struct view_shard *shard = v->shards; shard < v->shards + v->shards_n; shard++) {
        screen_row(s, shard_json(v, shard));
        for (unsigned j = 0; j < shown; j++) {
            lag_cell(v, shard, j, s);
        }
        lag_eta_format(v, shard, eta, sizeof(eta));
        screen_cell(s, eta_heading, "%s", eta);
    }
    rpo_show_lag(v, s);
    if (shown < v->nodes_n) {
        screen_note(s, "%s: see -o json", COUNT(v->nodes_n - shown, "more node", "more nodes"));
    }
    return conclude(c, o->max_ms != 0 && over_max(v, o->max_ms));
}
