#include "ctl/model/metrics.h"

#include <math.h>
#include <stdarg.h>
#include <string.h>

#include "proto/mail_sums.h"
#include "proto/pair.h"
#include "proto/queue_cover.h"
#include "proto/record_age.h"
#include "proto/usage.h"
#include "proto/words.h"

#define LABELS_MAX 3
#define HEARD_MS   2000u /* a link that has been silent for longer is down */

/* X(name, labels, help). docs/monitoring.md is checked against this table. */
#define METRICS(X)                                                                                \
    X(quorum, (0), "Whether a majority of the nodes has confirmed these values")                  \
    X(severity, (0), "Of the status: 0 ok, 1 blue, 2 yellow, 3 orange, 4 red")                    \
    X(finding_severity, ("id"), "Of each finding of the status, by its name in the messages")     \
    X(users, ("store", "site"), "Users whose home is this store")                                 \
    X(users_served, ("store", "site"), "Those of them whose mail server works")                   \
    X(store_up, ("store", "site"), "Whether the mail server of the store works")                  \
    X(copy_lag_messages, ("store", "site"), "Messages that wait for their copy")                  \
    X(copy_lag_bytes, ("store", "site"), "Size of the messages that wait for their copy")         \
    X(copy_lag_seconds, ("store", "site"), "How long the oldest message has waited for its copy") \
    X(record_age_seconds, ("store", "site"), "Time since the store has reported all its mail")    \
    X(feed_up, ("host", "store", "site"), "Whether the feed of the mail host reports")            \
    X(kept_messages_total, ("host"), "Deleted messages that the copies on this host have kept")   \
    X(queue_messages, ("host"), "Messages in the queues of Postfix")                              \
    X(queue_deferred_messages, ("host"), "Those of them that are deferred")                       \
    X(queue_oldest_seconds, ("host"), "Age of the oldest queued message that is not on hold")     \
    X(accepted_mail_protected, (0), "Whether no accepted mail would be lost with a site")         \
    X(unprotected_messages, ("host"), "Accepted messages that the loss of the host would take")   \
    X(shadow_bytes, ("host"), "Size of the shadows on the host")                                  \
    X(shadow_raw_bytes, ("host"), "The same before compression")                                  \
    X(replay_messages, ("host"), "Messages that the host has still to replay")                    \
    X(deferrals_total, ("host"), "Messages that the feed has answered with 451 since its start")  \
    X(probe_success, ("host", "probe"), "Whether the last probe has passed")                      \
    X(probe_duration_seconds, ("host", "probe"), "How long the last probe took, if it passed")    \
    X(failover_mode, ("mode"), "The setting failover.mode, or paused")                            \
    X(failover_armed, ("store"), "Whether the users of the store would move by themselves")       \
    X(failover_timestamp_seconds, ("store"), "When its pair has last failed over; 0 for never")   \
    X(incidents_total, (0), "Incidents so far")                                                   \
    X(incident_open, (0), "Whether an incident is open")                                          \
    X(quorum_margin, ("shard"), "Voters that may still fail; less than 0 means no quorum")        \
    X(commit_seconds, ("shard"), "99th percentile of the last seconds of writes; 0 without any")  \
    X(writes_total, ("shard"), "Writes that the present leader has answered")                     \
    X(elections_total, ("shard"), "The term of the shard")                                        \
    X(replica_lag_seconds, ("shard", "node"), "How far the replica is behind its leader")         \
    X(node_up, ("node", "site", "role"), "Whether the node is heard")                             \
    X(node_info, ("node", "version"), "The release of the node")                                  \
    X(sync_seconds, ("node"), "How long a sync of the log takes")                                 \
    X(link_up, ("node", "peer"), "Whether the node hears its peer")                               \
    X(link_rtt_seconds, ("node", "peer"), "Round-trip time from the node to its peer")            \
    X(disk_free_bytes, ("machine", "disk"), "Free space for a node, for mail, or for kept mail")  \
    X(disk_free_ratio, ("machine", "disk"), "The same, as a part of the whole disk")              \
    X(usage_ratio, ("kind", "object"), "A lag or the use of a disk, as a part of its limit")      \
    X(forecast_seconds, ("kind", "object"), "When it will reach its limit, as status announces")  \
    X(certificate_expiry_timestamp_seconds, ("kind", "name"), "When the certificate expires")

#define ID_OF(name, labels, help) M_##name,
#define LIST(...)   \
    {               \
        __VA_ARGS__ \
    }
#define ROW_OF(name, labels, help) {#name, LIST labels, help},

enum metric { METRICS(ID_OF) METRICS_N };
static const struct {
    const char *name, *labels[LABELS_MAX], *help;
} rows[METRICS_N] = {METRICS(ROW_OF)};

/* The arguments behind the value are the texts of the labels. NAN: the value is not known. */
static void put(json_t *all, enum metric m, double value, ...)
{
    va_list args;
    json_t *sample = json_object();
    va_start(args, value);
    for (unsigned i = 0; i < LABELS_MAX && rows[m].labels[i] != NULL; i++) {
        json_object_set_new(sample, rows[m].labels[i], json_text(va_arg(args, const char *)));
    }
    va_end(args);
    json_object_set_new(sample, "value", isfinite(value) ? json_real(value) : json_null());
    json_array_append_new(json_object_get(all, rows[m].name), sample);
}

static double if_known(bool known, uint64_t value, double unit)
{
    return known ? (double)value / unit : NAN;
}

/* ---- mail ---- */

static void add_store(json_t *all, const Mq__StatusView *v, const struct mail_sums *sums,
                      const char *store, const char *site)
{
    struct mail_sum x = mail_sums_store(sums, store);
    struct record_age age = record_age_of(v, store, x.complete_ms);
    uint32_t service = record_service(v, store);
    bool waits = x.waiting_messages > 0, heard = service != SERVICE_UNKNOWN;
    bool none_waits = strcmp(v->verdict->mail->id, "MAIL_UNKNOWN") != 0 &&
                      (age.state == RECORD_FRESH || (x.stores == 0 && heard));
    bool counted = sums->whole && (waits || none_waits);
    put(all, M_users, if_known(sums->whole, x.homes, 1), store, site);
    put(all, M_users_served,
        if_known(sums->whole && (heard || x.homes == 0), service == SERVICE_UP ? x.homes : 0, 1),
        store, site);
    put(all, M_store_up, if_known(heard, service == SERVICE_UP, 1), store, site);
    put(all, M_copy_lag_messages, if_known(counted, x.waiting_messages, 1), store, site);
    put(all, M_copy_lag_bytes, if_known(counted, x.waiting_bytes, 1), store, site);
    put(all, M_copy_lag_seconds,
        if_known(counted, waits ? record_ms_since(v, x.waiting_ms) : 0, 1e3), store, site);
    put(all, M_record_age_seconds, if_known(sums->whole && age.known, age.ms, 1e3), store, site);
}

static void add_stores(json_t *all, const Mq__StatusView *v)
{
    struct mail_sums sums;
    mail_sums_read(v, &sums);
    for (const struct mail_sum *x = sums.stores; x < sums.stores + sums.stores_n; x++) {
        add_store(all, v, &sums, x->store, x->site);
    }
    for (size_t i = 0; i < v->n_feeds; i++) {
        const Mq__FeedStatus *f = v->feeds[i]->status;
        if (record_feed(v, f->store) == v->feeds[i] && f->facts != NULL &&
            mail_sums_store(&sums, f->store).store[0] == '\0') {
            add_store(all, v, &sums, f->store, f->site);
        }
    }
}

static void add_disk(json_t *all, const char *machine, const char *disk, bool heard,
                     uint64_t free_bytes, uint64_t total_bytes)
{
    bool known = heard && total_bytes > 0;
    put(all, M_disk_free_bytes, if_known(known, free_bytes, 1), machine, disk);
    put(all, M_disk_free_ratio, if_known(known, free_bytes, (double)total_bytes), machine, disk);
}

static void add_probe(json_t *all, const char *host, const char *probe, bool heard, bool passed,
                      uint64_t took_us)
{
    put(all, M_probe_success, if_known(heard, passed, 1), host, probe);
    put(all, M_probe_duration_seconds, if_known(heard && passed, took_us, 1e6), host, probe);
}

/* Without shadows, all queued mail is unprotected. */
static void add_shadows(json_t *all, const Mq__FeedStatus *f, bool heard)
{
    const Mq__HostShadows *h = f->shadows;
    if (h != NULL) {
        put(all, M_unprotected_messages,
            if_known(heard && (h->protected_ms != 0 || h->unprotected > 0), h->unprotected, 1),
            f->host);
        put(all, M_shadow_bytes, if_known(heard, h->bytes, 1), f->host);
        put(all, M_shadow_raw_bytes, if_known(heard, h->raw_bytes, 1), f->host);
        put(all, M_replay_messages, if_known(heard, h->replays_left, 1), f->host);
        put(all, M_deferrals_total, if_known(heard, h->deferrals, 1), f->host);
    } else if (f->queue != NULL) {
        put(all, M_unprotected_messages, if_known(heard, f->queue->messages, 1), f->host);
    }
}

static void add_feed(json_t *all, const Mq__StatusView *v, const Mq__FeedView *feed)
{
    const Mq__FeedStatus *f = feed->status;
    const Mq__HostQueue *q = f->queue;
    const Mq__HostProbe *p = f->probe;
    bool heard = !feed->silent;
    put(all, M_feed_up, heard, f->host, f->store, f->site);
    put(all, M_kept_messages_total, if_known(heard, f->kept_total, 1), f->host);
    put(all, M_certificate_expiry_timestamp_seconds,
        if_known(heard && feed->certificate_expires_ms != 0, feed->certificate_expires_ms, 1e3),
        "host", f->host);
    if (q != NULL) {
        put(all, M_queue_messages, if_known(heard, q->messages, 1), f->host);
        put(all, M_queue_deferred_messages, if_known(heard, q->deferred, 1), f->host);
        put(all, M_queue_oldest_seconds,
            if_known(heard, q->oldest_ms != 0 ? record_ms_since(v, q->oldest_ms) : 0, 1e3),
            f->host);
    }
    add_shadows(all, f, heard);
    if (p != NULL && f->store[0] != '\0') {
        add_probe(all, f->host, "dovecot", heard, p->passed, p->took_us);
    }
    if (p != NULL && p->smtp_tried) {
        add_probe(all, f->host, "smtp", heard, p->smtp_passed, p->smtp_us);
    }
    if (f->mail_disk != NULL) {
        add_disk(all, f->host, "mail", heard, f->mail_disk->free_bytes, f->mail_disk->total_bytes);
    }
    if (f->kept_disk != NULL && f->kept_disk->total_bytes != 0) {
        add_disk(all, f->host, "kept", heard, f->kept_disk->free_bytes, f->kept_disk->total_bytes);
    }
}

static void add_failover(json_t *all, const Mq__StatusView *v)
{
    put(all, M_failover_mode, if_known(v->quorum, 1, 1),
        v->paused && v->mode == MODE_AUTO ? "paused" : words_mode(v->mode));
    for (size_t i = 0; i < v->n_pairs; i++) {
        const Mq__PairView *p = v->pairs[i];
        for (size_t k = 0; k < p->n_stores && !p->replaced; k++) {
            put(all, M_failover_armed, if_known(v->quorum, p->stage == PAIR_ARMED, 1),
                p->stores[k]);
            put(all, M_failover_timestamp_seconds, if_known(v->quorum, p->moved_ms, 1e3),
                p->stores[k]);
        }
    }
    if (v->quorum && v->incident != NULL) {
        put(all, M_incidents_total, v->incident->number);
        put(all, M_incident_open, v->incident->number != 0 && v->incident->over_ms == 0);
    }
}

/* ---- the cluster ---- */

static void add_node(json_t *all, const Mq__StatusView *v, const Mq__NodeView *n,
                     const struct view_node *row)
{
    put(all, M_node_up, n->up, n->name, n->site, node_role_name(row->role));
    put(all, M_node_info, if_known(n->up, 1, 1), n->name, n->version);
    put(all, M_sync_seconds, if_known(n->up && n->fsync_us > 0, n->fsync_us, 1e6), n->name);
    put(all, M_certificate_expiry_timestamp_seconds,
        if_known(n->up, n->certificate_expires_ms, 1e3), "node", n->name);
    add_disk(all, n->name, "node", n->up, n->disk_free_bytes, n->disk_total_bytes);
    for (size_t i = 0; n->up && i < n->n_hears; i++) {
        const Mq__Hearing *h = n->hears[i];
        for (size_t k = 0; k < v->n_nodes; k++) {
            if (v->nodes[k]->node == h->node) {
                bool up = h->age_ms < HEARD_MS && v->nodes[k]->up;
                put(all, M_link_up, up, n->name, v->nodes[k]->name);
                put(all, M_link_rtt_seconds, if_known(up && h->rtt_us > 0, h->rtt_us, 1e6), n->name,
                    v->nodes[k]->name);
            }
        }
    }
}

static void add_shard(json_t *all, const struct cluster_view *v, const struct view_shard *s,
                      const Mq__ShardView *said)
{
    bool led = v->quorum && said->leader_known && !said->leader_hearsay;
    int margin = (int)s->voters_up - (int)(s->voters / 2 + 1);
    put(all, M_quorum_margin, margin, s->name);
    put(all, M_commit_seconds, if_known(led, said->write_p99_us, 1e6), s->name);
    put(all, M_writes_total, if_known(led, said->writes_total, 1), s->name);
    put(all, M_elections_total, if_known(led, s->term, 1), s->name);
    for (const struct view_replica *r = s->replicas; r < s->replicas + s->replicas_n; r++) {
        put(all, M_replica_lag_seconds, if_known(led && r->lag_known, r->lag_ms, 1e3), s->name,
            v->nodes[r->node].name);
    }
}

static void add_usage(void *arg, enum usage_kind kind, const char *object, double usage)
{
    put(arg, M_usage_ratio, usage, usage_name(kind), object);
}

/* The most severe findings come first, so the first one with a name counts. */
static void add_verdict(json_t *all, const Mq__StatusView *v)
{
    const Mq__Verdict *verdict = v->verdict;
    struct queue_cover cover = queue_cover_of(v, NULL);
    bool promised = cover.state == COVER_PROMISED;
    bool known = promised ? cover.old_mail == OLD_MAIL_COPIED : cover.state != COVER_UNKNOWN;
    put(all, M_accepted_mail_protected, if_known(known, promised, 1));
    put(all, M_quorum, v->quorum);
    put(all, M_severity, verdict->summary_severity);
    for (size_t i = 0; i <= verdict->n_findings; i++) {
        const Mq__Finding *f = i < verdict->n_findings ? verdict->findings[i] : verdict->mail;
        size_t first = 0;
        while (first < i && strcmp(verdict->findings[first]->id, f->id) != 0) {
            first++;
        }
        if (first == i && f->severity != SEVERITY_OK) {
            put(all, M_finding_severity, f->severity, f->id);
        }
    }
    for (size_t i = 0; i < v->n_forecasts; i++) {
        const Mq__Forecast *f = v->forecasts[i];
        put(all, M_forecast_seconds, (double)f->eta_ms / 1e3, usage_name(f->kind), f->object);
    }
}

/* ---- the text ---- */

static void add_label(struct sentence *line, const char *name, const char *value)
{
    sentence_add(line, "%s=\"", name);
    for (const char *at = value != NULL ? value : ""; *at != '\0'; at++) {
        sentence_add(line, "%s%c", *at == '"' || *at == '\\' ? "\\" : "", *at);
    }
    sentence_add(line, "\"");
}

static void print_metric(enum metric m, const json_t *samples, struct screen *s)
{
    const char *name = rows[m].name;
    bool counts = strstr(name, "_total") != NULL;
    screen_line(s, "# HELP mailquorum_%s %s.", name, rows[m].help);
    screen_line(s, "# TYPE mailquorum_%s %s", name, counts ? "counter" : "gauge");
    for (size_t i = 0; i < json_array_size(samples); i++) {
        const json_t *sample = json_array_get(samples, i),
                     *value = json_object_get(sample, "value");
        char labels[1024];
        struct sentence l;
        sentence_init(&l, labels, sizeof(labels));
        for (unsigned k = 0; k < LABELS_MAX && rows[m].labels[k] != NULL; k++) {
            sentence_add(&l, "%s", k == 0 ? "{" : ",");
            add_label(&l, rows[m].labels[k],
                      json_string_value(json_object_get(sample, rows[m].labels[k])));
        }
        if (json_is_number(value) && !l.cut) {
            screen_line(s, "mailquorum_%s%s%s %.15g", name, labels, l.used > 0 ? "}" : "",
                        json_number_value(value));
        }
    }
}

/* ---- the twelve figures ---- */

static const struct figure {
    const char *id, *title, *unit;
    enum metric metric;
    enum { SUM, HIGHEST, LOWEST } of;
    const char *probe;    /* only samples with this label; NULL: all */
    const char *findings; /* that give it their colour */
} figures[METRICS_FIGURES] = {
    {"served", "Users served", "count", M_users_served, SUM, NULL, " FAILING_OVER HOME_DOWN "},
    {"uncopied", "Messages not copied", "count", M_copy_lag_messages, SUM, NULL, " MAIL_ONCE "},
    {"lag", "Lag of the copy", "seconds", M_copy_lag_seconds, HIGHEST, NULL,
     " MAIL_ONCE COPY_BEHIND "},
    {"queued", "Messages in queues", "count", M_queue_messages, SUM, NULL, ""},
    {"oldest", "Oldest in a queue", "seconds", M_queue_oldest_seconds, HIGHEST, NULL, ""},
    {"probe", "Dovecot probe", "seconds", M_probe_duration_seconds, HIGHEST, "dovecot",
     " MQ-PROBE-DOVECOT MQ-PROBE-USER "},
    {"smtp", "SMTP greeting", "seconds", M_probe_duration_seconds, HIGHEST, "smtp",
     " MQ-PROBE-SMTP "},
    {"margin", "Nodes that may fail", "count", M_quorum_margin, LOWEST, NULL,
     " NO_QUORUM QUORUM_LOST QUORUM_MARGIN SITE_DOWN WITNESS_DOWN NODE_DOWN "},
    {"commit", "Commit time", "seconds", M_commit_seconds, HIGHEST, NULL, " NO_LEADER "},
    {"sync", "Disk sync", "seconds", M_sync_seconds, HIGHEST, NULL, " SLOW_DISK "},
    {"disk", "Least free disk", "ratio", M_disk_free_ratio, LOWEST, NULL,
     " DISK_LOW MQ-COPY-DISK-LOW MQ-COPY-DISK-FULL "},
    {"certificate", "Certificates last", "seconds", M_certificate_expiry_timestamp_seconds, LOWEST,
     NULL, " CERT_EXPIRES "},
};

static enum severity severity_of(const struct figure *f, const json_t *all)
{
    const json_t *findings = json_object_get(all, rows[M_finding_severity].name);
    for (size_t i = 0; i < json_array_size(findings); i++) {
        char id[80];
        const json_t *finding = json_array_get(findings, i);
        double severity = json_number_value(json_object_get(finding, "value"));
        text_format(id, sizeof(id), " %s ", json_string_value(json_object_get(finding, "id")));
        if (strstr(f->findings, id) != NULL) {
            return severity < (double)SEVERITY_RED ? (enum severity)severity : SEVERITY_RED;
        }
    }
    return SEVERITY_OK;
}

static json_t *figure_json(const struct figure *f, const json_t *all, uint64_t now_ms)
{
    const json_t *samples = json_object_get(all, rows[f->metric].name);
    double result = NAN;
    bool partial = false;
    for (size_t i = 0; i < json_array_size(samples); i++) {
        const json_t *sample = json_array_get(samples, i),
                     *value = json_object_get(sample, "value");
        const char *probe = json_string_value(json_object_get(sample, "probe"));
        double x = json_number_value(value);
        if (f->probe != NULL && (probe == NULL || strcmp(probe, f->probe) != 0)) {
            continue;
        }
        if (!json_is_number(value)) {
            partial = true;
        } else if (isnan(result) || (f->of != SUM && (x > result) == (f->of == HIGHEST))) {
            result = x;
        } else if (f->of == SUM) {
            result += x;
        }
    }
    result -= f->metric == M_certificate_expiry_timestamp_seconds ? (double)now_ms / 1e3 : 0;
    bool known = isfinite(result) && !(partial && result == 0);
    return json_pack("{s:s, s:s, s:s, s:o, s:b, s:s, s:s}", "id", f->id, "title", f->title, "unit",
                     f->unit, "value", known ? json_real(result) : json_null(), "partial", partial,
                     "worse", f->of == LOWEST || f->metric == M_users_served ? "lower" : "higher",
                     "severity", severity_name(severity_of(f, all)));
}

void metrics_show(const struct cluster_view *v, struct screen *s)
{
    const Mq__StatusView *said = v->said;
    json_t *all = json_object(), *twelve = json_array();
    for (enum metric m = 0; m < METRICS_N; m++) {
        json_object_set_new(all, rows[m].name, json_array());
    }
    add_verdict(all, said);
    add_stores(all, said);
    add_failover(all, said);
    usage_each(said, add_usage, all);
    for (size_t i = 0; i < said->n_feeds; i++) {
        add_feed(all, said, said->feeds[i]);
    }
    for (unsigned i = 0; i < v->nodes_n; i++) {
        add_node(all, said, said->nodes[i], &v->nodes[i]);
    }
    for (unsigned i = 0; i < v->shards_n; i++) {
        add_shard(all, v, &v->shards[i], said->shards[i]);
    }
    buffer_clear(&s->lines);
    (void)buffer_append(&s->lines, METRICS_UP_HEAD, strlen(METRICS_UP_HEAD));
    screen_line(s, "mailquorum_up 1");
    for (enum metric m = 0; m < METRICS_N; m++) {
        print_metric(m, json_object_get(all, rows[m].name), s);
    }
    for (const struct figure *f = figures; f < figures + METRICS_FIGURES; f++) {
        json_array_append_new(twelve, figure_json(f, all, v->as_of_ms));
    }
    screen_set(s, "metrics", all);
    screen_set(s, "figures", twelve);
    screen_set(s, "text", json_text_sized((const char *)s->lines.data, s->lines.size));
}
