/* clusterctl status shows the node's verdict. Its short screen speaks of users, of the mail that is
 * at risk, and of one next step. The long screen (-v, -o wide, JSON) also has a row for the nodes
 * of each site, and a message for each finding. */
#include "ctl/cluster/status.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "ctl/model/round.h"
#include "ctl/model/metrics.h"
#include "ctl/model/rpo.h"
#include "ctl/output/paragraph.h"
#include "proto/queue_cover.h"
#include "proto/record_age.h"
#include "proto/words.h"

#define ASK_MS_MAX 3000u /* a round over all nodes */
#define ROUNDS_MAX 5u
#define LINES_MAX  12u /* of the short screen */
#define OTHERS_MAX 3u  /* findings that it names beside the worst one */

/* ---- fetching ---- */

static enum status ask(struct ctl *c, int explain, uint64_t until_ms, struct cluster_view *v,
                       struct call_answer *a, struct error *e)
{
    Mq__RequestHeader header = MQ__REQUEST_HEADER__INIT;
    Mq__AdminStatus status = MQ__ADMIN_STATUS__INIT;
    Mq__Admin admin = ADMIN_OF(STATUS, status, &status);
    uint8_t packed[64];
    status.local = c->arguments.options.local;
    status.lag_limit_ms = c->arguments.options.max_ms;
    status.explain = explain >= 0;
    header.shard = explain >= 0 ? (uint32_t)explain : 0;
    header.op = MQ__OP__OP_ADMIN;
    struct bytes payload = {packed, mq__admin__pack(&admin, packed)};
    enum status s = caller_call(c->caller, &header, payload, CALL_THIS_NODE, until_ms, a, e);
    if (s != OK) {
        return s;
    }
    if (a->outcome != MQ__OUTCOME__OUTCOME_APPLIED) {
        s = a->status != OK ? a->status : STATUS_INTERNAL;
        return error_set(e, s, "%s: %s", a->node, a->text[0] != '\0' ? a->text : status_text(s));
    }
    Mq__AdminResult *result = mq__admin_result__unpack(NULL, a->payload.size, a->payload.data);
    s = result != NULL && result->status != NULL ? cluster_view_read(result->status, v)
                                                 : STATUS_MALFORMED;
    v->result = result;
    if (s == OK) {
        revocations_learn(c, result->status->revoked, result->status->n_revoked);
    }
    return s == OK ? OK
                   : error_set(e, STATUS_INTERNAL, "%s: the node's answer cannot be read", a->node);
}

/* Asks each node once, until one has a majority behind it. The node that answered last comes first.
 * *out_why is the error to report when no node answers. */
static struct cluster_view *ask_round(struct ctl *c, int explain, struct call_answer *out_answer,
                                      struct error *out_why)
{
    struct cluster_view *best = NULL;
    unsigned n = caller_nodes_n(c->caller), first = caller_present(c->caller), best_at = first;
    uint64_t end = caller_now_ms() + ASK_MS_MAX;
    end = end < c->deadline_at_ms ? end : c->deadline_at_ms;
    for (unsigned i = 0; i < n && !(best != NULL && (best->quorum || c->arguments.options.local));
         i++) {
        struct cluster_view *v = calloc(1, sizeof(*v));
        struct call_answer a = {0};
        struct error now = {0};
        caller_turn_to(c->caller, (first + i) % n);
        uint64_t until = round_until_ms(caller_now_ms(), end, n - i);
        enum status s = v != NULL ? ask(c, explain, until, v, &a, &now)
                                  : error_set(&now, STATUS_NO_MEMORY, "out of memory");
        if (s == OK && (best == NULL || v->quorum)) {
            cluster_view_free(best);
            best = v;
            best_at = (first + i) % n;
            *out_answer = a;
        } else {
            cluster_view_free(v);
        }
        if (out_why->text[0] == '\0' || (s != OK && out_why->status == STATUS_UNREACHABLE)) {
            *out_why = now;
        }
    }
    if (best != NULL) {
        caller_turn_to(c->caller, best_at);
    }
    return best;
}

enum status status_fetch(struct ctl *c, int explain)
{
    struct error e = {0};
    if (c->keeps_view) {
        return OK;
    }
    cluster_view_free(c->view);
    c->view = ask_round(c, explain, &c->answer, &e);
    if (c->view == NULL && !c->arguments.options.local && caller_pass_witnesses(c->caller)) {
        c->view = ask_round(c, explain, &c->answer, &e);
    }
    return c->view != NULL
               ? OK
               : ctl_refuse(c, e.status != OK ? e.status : STATUS_UNREACHABLE, "%s", e.text);
}

enum status status_fetch_patiently(struct ctl *c)
{
    enum status s;
    unsigned rounds = 0;
    do {
        s = status_fetch(c, STATUS_EXPLAIN_NOTHING);
    } while ((s == STATUS_UNREACHABLE || s == STATUS_TIMEOUT || s == STATUS_CLOSED) &&
             ++rounds < ROUNDS_MAX && caller_now_ms() + ASK_MS_MAX < c->deadline_at_ms);
    return s;
}

/* ---- what the node's rules say (node/health) ---- */

enum severity status_severity(uint32_t number)
{
    return number < SEVERITY_COUNT ? (enum severity)number : SEVERITY_RED;
}

static void finding_show(const Mq__Finding *f, struct screen *s)
{
    screen_message(s, f->id, status_severity(f->severity), f->object, f->text, f->next);
    screen_message_more(s, f->since_ms, f->avoid);
}

enum severity status_findings(const struct cluster_view *v, struct screen *s)
{
    const Mq__Verdict *verdict = v->said->verdict;
    for (size_t i = 0; i < verdict->n_findings; i++) {
        finding_show(verdict->findings[i], s);
    }
    if (verdict->left_out > 0) {
        screen_note(s, "%s not shown",
                    COUNT(verdict->left_out, "more finding is", "more findings are"));
    }
    return status_severity(verdict->severity);
}

enum severity status_feed(const struct cluster_view *v, size_t feed, struct screen *s)
{
    const Mq__Verdict *verdict = v->said->verdict;
    const Mq__FeedView *f = v->said->feeds[feed];
    bool shown = false;
    for (size_t i = 0; i < verdict->n_findings; i++) {
        if (verdict->findings[i]->feed == feed + 1) {
            finding_show(verdict->findings[i], s);
            shown = true;
        }
    }
    if (!shown && f->severity != SEVERITY_OK) { /* the node's list of findings was full */
        screen_note(s,
                    "the findings about the feed on %s are not shown, because there are too many",
                    f->status->host);
    }
    return status_severity(f->severity);
}

enum severity status_mail(const struct cluster_view *v, struct screen *s)
{
    const Mq__Finding *mail = v->said->verdict->mail;
    if (mail->severity != SEVERITY_OK) {
        finding_show(mail, s);
    }
    return status_severity(mail->severity);
}

enum exit_code status_exit_code(const struct cluster_view *v, enum severity severity)
{
    if (!v->quorum && !v->local_majority) {
        return EXIT_NO_QUORUM;
    }
    return severity == SEVERITY_RED      ? EXIT_CRITICAL
           : severity >= SEVERITY_YELLOW ? EXIT_DEGRADED
                                         : EXIT_HEALTHY;
}

struct screen *status_screen(struct ctl *c, const char *kind)
{
    const struct cluster_view *v = c->view;
    struct screen *s = ctl_screen(c, kind);
    bool local = c->arguments.options.local;
    uuid_format(&v->cluster, s->cluster_id);
    snprintf(s->cluster_name, sizeof(s->cluster_name), "%s", v->cluster_name);
    snprintf(s->node, sizeof(s->node), "%s", c->answer.node);
    s->quorum = v->quorum && !local;
    s->age_ms = v->quorum_ms;
    s->as_of_ms = v->as_of_ms;
    const struct view_shard *directory = cluster_view_shard(v, SHARD_DIRECTORY);
    if (directory != NULL) {
        s->epoch = directory->epoch;
    }
    if (!v->quorum && !v->local_majority) {
        s->verdict = true;
        s->severity = SEVERITY_RED;
        screen_summary(s, "NO QUORUM VIEW: this is what %s knows by itself; ? = not known now",
                       v->node);
    } else if (local) {
        screen_line(s,
                    "LOCAL VIEW: this is what %s knows by itself (--local); no majority was asked",
                    v->node);
    }
    return s;
}

/* ---- the screen ---- */

/* The shards that the site leads; null when that is not known. */
static json_t *leads_of(const struct cluster_view *v, const char *site)
{
    json_t *list = json_array();
    bool unknown = false;
    for (const struct view_shard *s = v->shards; s < v->shards + v->shards_n; s++) {
        unknown = unknown || s->leader < 0;
        if (s->leader >= 0 && strcmp(v->nodes[s->leader].site, site) == 0) {
            json_array_append_new(list, json_text(s->name));
        }
    }
    if (json_array_size(list) == 0 && unknown) {
        json_decref(list);
        return json_null();
    }
    return list;
}

struct site_sum {
    unsigned nodes, up;
    bool disk_known, lag_known;
    uint64_t disk_percent, lag_ms;
};

static struct site_sum site_sum(const struct cluster_view *v, const char *site)
{
    struct site_sum sum = {.disk_percent = 100};
    for (unsigned i = 0; i < v->nodes_n; i++) {
        const struct view_node *n = &v->nodes[i];
        if (strcmp(n->site, site) != 0) {
            continue;
        }
        sum.nodes++;
        sum.up += n->up;
        if (n->up && n->disk_total_bytes > 0) {
            uint64_t percent = n->disk_free_bytes * 100 / n->disk_total_bytes;
            sum.disk_known = true;
            sum.disk_percent = percent < sum.disk_percent ? percent : sum.disk_percent;
        }
        for (unsigned j = 0; j < v->shards_n; j++) {
            const struct view_replica *r = cluster_view_replica(&v->shards[j], i);
            if (r != NULL && r->lag_known) {
                sum.lag_known = true;
                sum.lag_ms = r->lag_ms > sum.lag_ms ? r->lag_ms : sum.lag_ms;
            }
        }
    }
    return sum;
}

static void site_row(const struct cluster_view *v, const char *site, struct screen *s)
{
    struct site_sum sum = site_sum(v, site);
    screen_row(
        s, json_pack("{s:o, s:i, s:i, s:o, s:o, s:o}", "site", json_text(site), "nodes",
                     (int)sum.nodes, "up", (int)sum.up, "leads", leads_of(v, site),
                     "disk_free_percent", json_count_or_null(sum.disk_known, sum.disk_percent),
                     "worst_lag_seconds", json_seconds(v->quorum && sum.lag_known, sum.lag_ms)));
    screen_cell(s, "NODES", "%u/%u", sum.up, sum.nodes);
    screen_cell(s, "DISK FREE", sum.disk_known ? "%" PRIu64 "%%" : "?", sum.disk_percent);
    if (v->quorum && !sum.lag_known && sum.up > 0) {
        screen_cell(s, "WORST LAG", "-");
    }
}

static json_t *survival_json(const Mq__Verdict *verdict)
{
    json_t *sites = json_object();
    json_t *without_witness = json_object();
    for (size_t i = 0; i < verdict->n_sites; i++) {
        const Mq__SiteLoss *loss = verdict->sites[i];
        json_object_set_new(sites, loss->site, json_boolean(loss->serves));
        json_object_set_new(without_witness, loss->site,
                            json_boolean(loss->serves_without_witness));
    }
    int nodes = verdict->survives_nodes < 0 ? 0 : verdict->survives_nodes;
    return json_pack("{s:o, s:o, s:o, s:o}", "text", json_text(verdict->survives), "any_nodes",
                     verdict->n_sites > 0 ? json_integer(nodes) : json_null(), "sites", sites,
                     "sites_with_witness", without_witness);
}

static void survival_show(const struct cluster_view *v, struct screen *s)
{
    const Mq__Verdict *verdict = v->said->verdict;
    screen_set(s, "survives", v->quorum ? survival_json(verdict) : json_null());
    if (v->quorum) {
        screen_line(s, "The record of mail %s", verdict->survives);
    }
}

static void shadows_show(const struct cluster_view *v, struct screen *s)
{
    struct queue_cover cover = queue_cover_of(v->said, NULL);
    json_t *facts = rpo_cover_json(&cover);
    const char *text = json_string_value(json_object_get(facts, "text"));
    char size[SPAN_TEXT_SIZE];
    uint64_t files = 0, bytes = 0, raw_bytes = 0;
    for (size_t i = 0; i < v->said->n_feeds; i++) {
        const Mq__HostShadows *h = v->said->feeds[i]->status->shadows;
        if (h != NULL && !v->said->feeds[i]->silent) {
            files += h->own + h->of_partner;
            bytes += h->bytes;
            raw_bytes += h->raw_bytes;
        }
    }
    double saved = raw_bytes > bytes ? 1 - (double)bytes / (double)raw_bytes : 0;
    json_object_set_new(facts, "compression_saves", files > 0 ? json_real(saved) : json_null());
    if (files > 0) {
        screen_line(s, "%s. The spools have %s in %s, and compression saves %.0f%%", text,
                    COUNT(files, "shadow", "shadows"), size_format(bytes, size), saved * 100);
    } else if (v->quorum && text != NULL) {
        screen_line(s, "%s", text);
    }
    screen_set(s, "accepted_mail", facts);
}

/* Only the feeds that copy mail read it back. */
static void read_back_show(const struct cluster_view *v, struct screen *s)
{
    char span[SPAN_TEXT_SIZE];
    uint64_t since_ms = UINT64_MAX;
    for (size_t i = 0; i < v->said->n_feeds; i++) {
        const Mq__FeedStatus *f = v->said->feeds[i]->status;
        since_ms = f->copy_to[0] != '\0' && f->scrubbed_ms < since_ms ? f->scrubbed_ms : since_ms;
    }
    screen_set(s, "read_back_since", json_time(since_ms != UINT64_MAX ? since_ms : 0));
    if (since_ms == 0) {
        screen_line(s, "New mail is read back at both sites. Some old mail has not been read yet");
    } else if (since_ms != UINT64_MAX) {
        screen_line(s, "All copied mail was read back at both sites within the last %s",
                    span_format(record_ms_since(v->said, since_ms), span));
    }
}

enum severity status_brief(const struct cluster_view *v, struct screen *s)
{
    s->severity = status_findings(v, s);
    s->messages_elsewhere = true;
    if (s->severity <= SEVERITY_BLUE || !v->quorum) { /* the source has said the latter */
        return s->severity;
    }
    screen_summary(s, "%s", v->said->verdict->headline);
    s->told = 1;
    s->verdict = true;
    screen_note(s, "clusterctl status says what to do");
    return s->severity;
}

/* Shows the next step for the last message in the summary, and what would make things worse. The
 * cluster's problem comes after the mail's problem there, and is more urgent. */
static void next_show(struct screen *s)
{
    const json_t *worst = s->told > 0 ? json_array_get(s->messages, s->told - 1) : NULL;
    json_t *next = json_object_get(worst, "hint");
    json_t *avoid = json_object_get(worst, "do_not");
    if (json_is_string(next)) {
        screen_line(s, "next: %s", json_string_value(next));
    }
    if (json_is_string(avoid)) {
        screen_line(s, "do not: %s", json_string_value(avoid));
    }
    screen_set(s, "next", json_is_string(next) ? json_incref(next) : json_null());
    screen_set(s, "do_not", json_is_string(avoid) ? json_incref(avoid) : json_null());
}

/* The next step of the set-up. NULL: there is none, or next_show() has shown another advice. */
static const char *step_of(const struct cluster_view *v, const struct screen *s)
{
    const char *step = v->said->verdict->step;
    return step[0] != '\0' && !json_is_string(json_object_get(s->data, "next")) ? step : NULL;
}

static void show_sites(const struct cluster_view *v, struct screen *s)
{
    static const struct column columns[] = {{"SITE", "site", AS_IS},
                                            {"NODES", NULL, AS_IS},
                                            {"LEADS", "leads", AS_IS},
                                            {"DISK FREE", NULL, AS_IS},
                                            {"WORST LAG", "worst_lag_seconds", AS_SPAN},
                                            {0}};
    screen_table(s, "sites", columns);
    for (unsigned i = 0; i < v->nodes_n; i++) {
        bool seen = false;
        for (unsigned j = 0; j < i; j++) {
            seen = seen || strcmp(v->nodes[j].site, v->nodes[i].site) == 0;
        }
        if (!seen) {
            site_row(v, v->nodes[i].site, s);
        }
    }
}

static unsigned nodes_up(const struct cluster_view *v)
{
    unsigned up = 0;
    for (unsigned i = 0; i < v->nodes_n; i++) {
        up += v->nodes[i].up;
    }
    return up;
}

static unsigned shards_led(const struct cluster_view *v)
{
    unsigned led = 0;
    for (unsigned i = 0; i < v->shards_n; i++) {
        led += v->shards[i].leader >= 0;
    }
    return led;
}

/* Says which node gave the view, and how many nodes are up and shards have a leader. */
static void source_format(const struct cluster_view *v, char *text, size_t size)
{
    char clock[TIME_TEXT_SIZE];
    (void)time_format(v->as_of_ms, clock);
    if (v->quorum) {
        snprintf(
            text, size,
            "%u of %u nodes are up, %u of %u shards have a leader. Cluster %s, %s, confirmed by a "
            "majority (%s, %" PRIu64 " ms)",
            nodes_up(v), v->nodes_n, shards_led(v), v->shards_n, v->cluster_name, clock, v->node,
            v->quorum_ms);
    } else {
        snprintf(text, size, "%s hears %u of %u nodes. Cluster %s, %s, %s of %s; ? = not known now",
                 v->node, nodes_up(v), v->nodes_n, v->cluster_name, clock,
                 v->local_majority ? "local view" : "NO QUORUM VIEW, local view", v->node);
    }
}

static const char *mode_of(const Mq__StatusView *v)
{
    return v->paused && v->mode == MODE_AUTO ? "paused" : words_mode(v->mode);
}

/* The first line is the node's summary. The messages that it reports come first. */
static void summary_show(const struct cluster_view *v, struct screen *s)
{
    const Mq__Verdict *verdict = v->said->verdict;
    if (verdict->mail_told) {
        finding_show(verdict->mail, s);
        s->told++;
    }
    s->told += status_findings(v, s) > SEVERITY_BLUE;
    s->severity = status_severity(verdict->summary_severity);
    s->verdict = true;
    screen_summary(s, "%s", verdict->summary);
    screen_set(s, "headline", json_text(verdict->summary));
}

static void show_long(const struct cluster_view *v, struct screen *s)
{
    char source[400];
    source_format(v, source, sizeof(source));
    if (s->severity <= SEVERITY_BLUE) {
        screen_summary(s, "%s. %s", v->said->verdict->summary, source);
    }
    survival_show(v, s);
    shadows_show(v, s);
    read_back_show(v, s);
    next_show(s);
    if (step_of(v, s) != NULL) {
        screen_line(s, "next: %s", step_of(v, s));
        screen_set(s, "next", json_text(step_of(v, s)));
    }
    if (s->severity > SEVERITY_BLUE) {
        screen_line(s, "%s", source);
    }
    screen_set(s, "nodes_up", json_integer(nodes_up(v)));
    screen_set(s, "nodes", json_integer(v->nodes_n));
    screen_set(s, "shards_led", v->quorum ? json_integer(shards_led(v)) : json_null());
    screen_set(s, "shards", json_integer(v->shards_n));
    screen_set(s, "failover", v->quorum ? json_text(mode_of(v->said)) : json_null());
    if (v->quorum) {
        screen_line(s, "Failover: %s", mode_of(v->said));
    }
    rpo_show(v, s);
    rpo_show_third(v, s);
    show_sites(v, s);
}

/* Names the findings that are not blue and that the summary does not report, each name once. */
static void others_add(const Mq__StatusView *v, struct sentence *text)
{
    const Mq__Verdict *verdict = v->verdict;
    struct queue_cover cover = queue_cover_of(v, NULL);
    size_t named = 0, more = verdict->left_out;
    for (size_t i = 1; i < verdict->n_findings; i++) {
        const Mq__Finding *f = verdict->findings[i];
        size_t first = 1;
        while (strcmp(verdict->findings[first]->id, f->id) != 0) {
            first++;
        }
        if (f->severity > SEVERITY_BLUE && first == i && named < OTHERS_MAX) {
            sentence_add(text, "%s%s", named++ == 0 ? "Also: " : ", ", f->id);
        } else {
            more += f->severity > SEVERITY_BLUE && first == i;
        }
    }
    if (named == 0) {
        queue_cover_text(&cover, text);
    } else if (more > 0) {
        sentence_add(text, " and %zu more", more);
    }
}

/* The record knows nothing of the last moments of a silent host. Its shadows may. */
static void silent_hosts_show(const Mq__StatusView *v, struct screen *s)
{
    for (size_t i = 0; i < v->n_feeds; i++) {
        const Mq__FeedStatus *f = v->feeds[i]->status;
        if (!v->feeds[i]->silent || f->shadows == NULL) {
            continue;
        }
        char since[TIME_TEXT_SIZE];
        struct queue_cover cover = queue_cover_of(v, f->site);
        if (f->stopping && f->shadows->mode == SHADOWS_REQUIRE) {
            screen_line(s, "Postfix on %s answers all mail with 451 until its feed runs", f->host);
        } else if (cover.state == COVER_PROMISED) {
            screen_line(
                s, "Shadows have all new mail that %s accepted with require; no APPEND or flags",
                f->site);
        } else if (cover.protected_ms != 0) {
            screen_line(s, "Shadows have the new mail that %s has accepted until %s", f->site,
                        time_format(cover.protected_ms, since));
        }
    }
}

static void show_short(const struct cluster_view *v, struct screen *s)
{
    const Mq__Verdict *verdict = v->said->verdict;
    char line[400];
    struct sentence last;
    s->messages_elsewhere = true;
    buffer_deinit(&s->notes); /* the last line counts the findings that are left out */
    rpo_show_hosts(v, s);
    silent_hosts_show(v->said, s);
    next_show(s);
    if (verdict->reminder > 0 && verdict->reminder <= verdict->n_findings) {
        const Mq__Finding *f = verdict->findings[verdict->reminder - 1];
        screen_line(s, "%s: %s", f->id, f->text);
        screen_line(s, "next: %s", f->next);
    }
    if (v->quorum) {
        screen_note(s, "Cluster %s has %u of %u nodes, and %s", v->cluster_name, nodes_up(v),
                    v->nodes_n, verdict->survives);
    } else {
        source_format(v, line, sizeof(line));
        screen_note(s, "%s", line);
    }
    sentence_init(&last, line, sizeof(line));
    if (v->quorum) {
        sentence_add(&last, "Failover: %s. ", mode_of(v->said));
    }
    others_add(v->said, &last);
    const char *step = step_of(v, s);
    if (step == NULL) {
        screen_note(s, "%s. More: clusterctl status -v", line);
    } else if (last.used + strlen(". next: ") + strlen(step) <= PARAGRAPH_WIDTH) {
        screen_note(s, "%s. next: %s", line, step);
    } else { /* a command that is broken into two lines cannot be pasted */
        screen_note(s, "%s", line);
        screen_note(s, "next: %s", step);
    }
    if (screen_height(s) > LINES_MAX) { /* advice is never cut */
        s->rows_n = 0;
    }
}

enum status status_once(struct ctl *c, enum exit_code *out_cluster)
{
    if (status_fetch(c, STATUS_EXPLAIN_NOTHING) != OK) {
        *out_cluster = exit_code_of(c->error.status);
        return c->error.status;
    }
    const struct cluster_view *v = c->view;
    struct screen *s = status_screen(c, "status");
    enum severity cluster = status_severity(v->said->verdict->cluster_severity);
    const struct options *o = &c->arguments.options;
    summary_show(v, s);
    if (o->output == OUTPUT_TABLE && !o->verbose && !o->nagios) {
        show_short(v, s);
    } else {
        show_long(v, s);
    }
    screen_set(s, "cluster_severity", json_text(severity_name(cluster)));
    s->code = status_exit_code(v, s->severity);
    *out_cluster = status_exit_code(v, cluster);
    return OK;
}

enum status run_metrics(struct ctl *c)
{
    if (status_fetch(c, STATUS_EXPLAIN_NOTHING) != OK) {
        return c->error.status;
    }
    struct screen *s = status_screen(c, "metrics");
    s->summary[0] = '\0'; /* Prometheus reads nothing but metrics */
    s->severity = status_severity(c->view->said->verdict->summary_severity);
    s->verbatim = true;
    metrics_show(c->view, s);
    return OK;
}
