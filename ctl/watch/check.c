#include "ctl/watch/check.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "ctl/client/cert.h"
#include "ctl/client/journal.h"
#include "ctl/watch/dns.h"
#include "proto/pair.h"
#include "proto/record_age.h"
#include "proto/words.h"

#define DAY_MS       UINT64_C(86400000)
#define HEARD_MS     2000u
#define RTT_US_MAX   100000u
#define LAG_MS_MAX   5000u
#define SYNC_US_MAX  100000u
#define SMTP_US_MAX  200000u
#define DRILL_MS_MAX (90 * DAY_MS)

/* The text lives until the end of its block. */
#define SPAN(ms) span_format(ms, (char[SPAN_TEXT_SIZE]){0})

void outcome_note(struct outcome *o, enum check_result result, const char *object,
                  const char *format, ...)
{
    char note[CHECK_VALUE_SIZE];
    va_list args;
    if (result < o->result) {
        return;
    }
    if (result > o->result) {
        *o = (struct outcome){.result = result};
    }
    va_start(args, format);
    text_format_list(note, sizeof(note), format, args);
    va_end(args);
    size_t n = strlen(o->value);
    text_format(o->value + n, sizeof(o->value) - n, "%s%s%s%s", n > 0 ? ", " : "", object,
                object[0] != '\0' && note[0] != '\0' ? " " : "", note);
    o->sum += hash_bytes(hash_bytes(HASH_START, object, strlen(object)), format, strlen(format));
}

const char *outcome_word(const struct outcome *o)
{
    return o->result == CHECK_PASSED ? "ok" : o->result == CHECK_FAILED ? "failed" : "unknown";
}

static uint64_t age_ms(const struct checkup *f, uint64_t unix_ms)
{
    return f->now_ms > unix_ms ? f->now_ms - unix_ms : 0;
}

/* True if the node has this finding. The doctor must not contradict it. object: NULL for any. */
static bool finds(const struct checkup *f, const char *id, const char *object)
{
    for (size_t i = 0; i < f->v->verdict->n_findings; i++) {
        const Mq__Finding *x = f->v->verdict->findings[i];
        if (strcmp(x->id, id) == 0 && (object == NULL || strcmp(x->object, object) == 0)) {
            return true;
        }
    }
    return false;
}

static bool has_store(const Mq__FeedStatus *s)
{
    return s->store[0] != '\0';
}

static bool has_recorded_queue(const struct checkup *f, const Mq__FeedStatus *s)
{
    return json_object_get(f->queue_hosts, s->host) != NULL;
}

/* `queue forget` retires a host that has only Postfix. The nodes name its feed for a day more. */
static bool is_retired(const struct checkup *f, const Mq__FeedView *feed)
{
    return feed->silent && !has_store(feed->status) && f->queue_hosts != NULL &&
           !has_recorded_queue(f, feed->status);
}

/* ---- the cluster ---- */

static void quorum(const struct checkup *f, struct outcome *o)
{
    outcome_note(o, check_that(f->v->quorum), "", f->v->quorum ? "confirmed" : "no majority");
}

static void nodes(const struct checkup *f, struct outcome *o)
{
    for (const struct view_node *n = f->view->nodes; n < f->view->nodes + f->view->nodes_n; n++) {
        outcome_note(o, check_that(n->up), n->name, n->up ? "is up" : "is not heard");
    }
}

static void voters(const struct checkup *f, const struct view_shard *s, struct outcome *o)
{
    (void)f;
    outcome_note(o, check_that(s->voters >= 3 && s->voters % 2 == 1), s->name, "%u", s->voters);
}

static void site_loss(const struct checkup *f, struct outcome *o)
{
    if (f->v->verdict->n_sites == 0) {
        outcome_note(o, CHECK_UNKNOWN, "", "it is not known yet how all nodes are");
    }
    for (size_t i = 0; i < f->v->verdict->n_sites; i++) {
        const Mq__SiteLoss *loss = f->v->verdict->sites[i];
        outcome_note(o, check_that(loss->serves), loss->site,
                     loss->serves ? "may be lost" : "must not be lost");
    }
}

static void witness(const struct checkup *f, struct outcome *o)
{
    const struct view_node *all = f->view->nodes, *end = all + f->view->nodes_n;
    for (const struct view_node *w = all; w < end; w++) {
        for (const struct view_node *n = all; w->role == ROLE_WITNESS && n < end; n++) {
            if (n->role == ROLE_DATA && strcmp(n->site, w->site) == 0) {
                outcome_note(o, CHECK_FAILED, w->name, "shares its site with %s", n->name);
            }
        }
    }
    outcome_note(o, CHECK_PASSED, "", "none stands beside a data node");
}

static void links(const struct checkup *f, const Mq__NodeView *n, struct outcome *o)
{
    size_t heard = 0;
    for (size_t i = 0; i < n->n_hears; i++) {
        heard += n->hears[i]->age_ms < HEARD_MS;
    }
    outcome_note(o, check_that(heard + 1 >= f->v->n_nodes), n->name, "hears %zu of %zu", heard,
                 f->v->n_nodes - 1);
}

static void latency(const struct checkup *f, const Mq__NodeView *n, struct outcome *o)
{
    uint64_t rtt_us = 0;
    (void)f;
    for (size_t i = 0; i < n->n_hears; i++) {
        rtt_us = n->hears[i]->rtt_us > rtt_us ? n->hears[i]->rtt_us : rtt_us;
    }
    outcome_note(o,
                 rtt_us == 0 && n->n_hears > 0 ? CHECK_UNKNOWN : check_that(rtt_us <= RTT_US_MAX),
                 n->name, "%.1f ms", (double)rtt_us / 1000);
}

static void leaders(const struct checkup *f, const struct view_shard *s, struct outcome *o)
{
    const char *site = s->leader >= 0 ? f->view->nodes[s->leader].site : "nowhere";
    bool home = s->leader >= 0 && (s->preference_n == 0 || strcmp(site, s->preference[0]) == 0);
    outcome_note(o, check_that(home), s->name, "is led from %s", site);
}

static void durability(const struct checkup *f, const struct view_shard *s, struct outcome *o)
{
    (void)f;
    outcome_note(o, s->leader < 0 ? CHECK_UNKNOWN : check_that(s->cross_site), s->name, "%s",
                 words_durability(s->cross_site));
}

static void replicas(const struct checkup *f, const struct view_shard *s, struct outcome *o)
{
    uint64_t lag_ms = 0;
    for (const struct view_replica *r = s->replicas; r < s->replicas + s->replicas_n; r++) {
        const char *node = f->view->nodes[r->node].name;
        if (r->known && !r->ok) {
            outcome_note(o, CHECK_FAILED, s->name, "on %s: %s", node, r->state);
        } else if (!r->lag_known) {
            outcome_note(o, CHECK_UNKNOWN, s->name, "on %s", node);
        }
        lag_ms = r->lag_known && r->lag_ms > lag_ms ? r->lag_ms : lag_ms;
    }
    outcome_note(o, check_that(lag_ms <= LAG_MS_MAX), s->name, "%s behind", SPAN(lag_ms));
}

static void versions(const struct checkup *f, struct outcome *o)
{
    for (const struct view_node *n = f->view->nodes; n < f->view->nodes + f->view->nodes_n; n++) {
        bool same =
            strcmp(n->version, MAILQUORUM_VERSION) == 0 && n->feature_level == f->v->feature_level;
        outcome_note(o, n->up ? check_that(same) : CHECK_UNKNOWN, n->name, "%s with level %u",
                     n->up ? n->version : "?", n->feature_level);
    }
    for (size_t i = 0; i < f->v->n_feeds; i++) {
        const Mq__FeedStatus *s = f->v->feeds[i]->status;
        outcome_note(o, check_that(strcmp(s->version, MAILQUORUM_VERSION) == 0), s->host, "%s",
                     s->version);
    }
}

static void settings(const struct checkup *f, struct outcome *o)
{
    *o = f->node_settings;
}

/* ---- machines ---- */

static void note_disk(struct outcome *o, const char *machine, uint64_t free_bytes,
                      uint64_t total_bytes)
{
    uint64_t percent = free_bytes / (total_bytes / 100 + 1);
    outcome_note(o, total_bytes == 0 ? CHECK_UNKNOWN : check_that(percent >= 10), machine,
                 total_bytes == 0 ? "?" : "%" PRIu64 " %%", percent);
}

static void node_disk(const struct checkup *f, const Mq__NodeView *n, struct outcome *o)
{
    (void)f;
    note_disk(o, n->name, n->disk_free_bytes, n->disk_total_bytes);
}

static void mail_disk(const struct checkup *f, const Mq__FeedStatus *s, struct outcome *o)
{
    const Mq__HostDisk *d = s->mail_disk, *kept = s->kept_disk;
    (void)f;
    if (d == NULL) {
        return; /* the host has only a queue, or the check `dovecot` fails */
    }
    d = kept != NULL && kept->total_bytes > 0 &&
                (double)kept->free_bytes * (double)d->total_bytes <
                    (double)d->free_bytes * (double)kept->total_bytes
            ? kept
            : d;
    note_disk(o, s->host, d->free_bytes > d->reserve_bytes ? d->free_bytes - d->reserve_bytes : 0,
              d->total_bytes);
}

static void syncs(const struct checkup *f, const Mq__NodeView *n, struct outcome *o)
{
    (void)f;
    outcome_note(o, n->fsync_us == 0 ? CHECK_UNKNOWN : check_that(n->fsync_us <= SYNC_US_MAX),
                 n->name, "%.1f ms", (double)n->fsync_us / 1000);
}

/* The offsets are those that the answering node has measured. */
static void clocks(const struct checkup *f, const Mq__NodeView *n, struct outcome *o)
{
    const Mq__Hearing *h = NULL;
    for (size_t i = 0; i < f->v->n_nodes; i++) {
        const Mq__NodeView *self = f->v->nodes[i];
        for (size_t k = 0; strcmp(self->name, f->v->node) == 0 && k < self->n_hears; k++) {
            h = self->hears[k]->node == n->node ? self->hears[k] : h;
        }
    }
    outcome_note(o,
                 h != NULL && h->clock_error_us == 0
                     ? CHECK_UNKNOWN
                     : check_that(!finds(f, "CLOCK_OFFSET", n->name)),
                 n->name, "%+.0f ms against %s", h != NULL ? (double)h->clock_offset_us / 1000 : 0,
                 f->v->node);
}

static void note_certificate(const struct checkup *f, struct outcome *o, const char *name,
                             uint64_t expires_ms)
{
    uint64_t left_ms = expires_ms > f->now_ms ? expires_ms - f->now_ms : 0;
    outcome_note(o, expires_ms == 0 ? CHECK_UNKNOWN : check_that(left_ms >= CERT_WARN_MS), name,
                 "%s", expires_ms == 0 ? "?" : SPAN(left_ms));
}

static void node_certificates(const struct checkup *f, const Mq__NodeView *n, struct outcome *o)
{
    note_certificate(f, o, n->name, n->certificate_expires_ms);
}

static void host_certificates(const struct checkup *f, struct outcome *o)
{
    for (size_t i = 0; i < f->v->n_feeds; i++) {
        const Mq__FeedView *feed = f->v->feeds[i];
        note_certificate(f, o, feed->status->host, feed->certificate_expires_ms);
    }
}

static void own_certificate(const struct checkup *f, struct outcome *o)
{
    if (f->own_expires_ms == 0) {
        outcome_note(o, CHECK_PASSED, "", "a unix socket needs none");
    } else {
        note_certificate(f, o, "", f->own_expires_ms);
    }
}

/* ---- mail ---- */

/* The nodes forget a feed after a day, or when all of them restart. The record keeps its queue. */
static void note_missing_feeds(const struct checkup *f, enum check_result result, struct outcome *o)
{
    for (void *at = json_object_iter(f->queue_hosts); at != NULL;
         at = json_object_iter_next(f->queue_hosts, at)) {
        bool known = false;
        for (size_t i = 0; i < f->v->n_feeds; i++) {
            known |= strcmp(f->v->feeds[i]->status->host, json_object_iter_key(at)) == 0;
        }
        if (!known) {
            outcome_note(o, result, json_object_iter_key(at), "has a queue, but no feed");
        }
    }
    if (f->queue_hosts == NULL) {
        outcome_note(o, CHECK_UNKNOWN, "", "a shard does not answer");
    }
}

static void of_missing_feeds(const struct checkup *f, struct outcome *o)
{
    note_missing_feeds(f, CHECK_UNKNOWN, o);
}

static void feeds(const struct checkup *f, struct outcome *o)
{
    for (size_t i = 0; i < f->v->n_feeds; i++) {
        const Mq__FeedView *feed = f->v->feeds[i];
        if (!is_retired(f, feed)) {
            outcome_note(o, check_that(!feed->silent), feed->status->host, "%s ago",
                         SPAN(feed->age_ms));
        }
    }
    note_missing_feeds(f, CHECK_FAILED, o);
    for (const struct mail_sum *x = f->sums.stores; x < f->sums.stores + f->sums.stores_n; x++) {
        if (x->store[0] != '\0' && record_feed(f->v, x->store) == NULL) {
            outcome_note(o, CHECK_FAILED, x->store, "has no feed");
        }
    }
    if (o->result == CHECK_NONE) {
        outcome_note(o, CHECK_FAILED, "", "no mail host reports");
    }
}

/* Each look at all mailboxes asks Dovecot's user database, such as LDAP, for each user. */
static void directory(const struct checkup *f, const Mq__FeedStatus *s, struct outcome *o)
{
    static const enum problem_kind kinds[] = {PROBLEM_SWEEP, PROBLEM_USER_UNKNOWN, PROBLEM_DOVECOT};
    struct words words;
    (void)f;
    for (size_t i = 0; i < sizeof(kinds) / sizeof(*kinds); i++) {
        if (record_feed_problem(s, kinds[i]) != NULL) {
            words_of_problem(record_feed_problem(s, kinds[i]), &words);
            outcome_note(o, CHECK_FAILED, s->host, "says: %s", words.text);
            return;
        }
    }
    if (has_store(s)) {
        outcome_note(o, s->sweep_end_ms == 0 ? CHECK_UNKNOWN : check_that(s->users > 0), s->host,
                     "has %s", COUNT(s->users, "user", "users"));
    }
}

static void partners(const struct checkup *f, const Mq__FeedStatus *s, struct outcome *o)
{
    (void)f;
    if (has_store(s)) {
        outcome_note(o, check_that(s->copy_to[0] != '\0'), s->store, "copies to %s",
                     s->copy_to[0] != '\0' ? s->copy_to : "no store");
    }
}

static void copy_lag(const struct checkup *f, struct outcome *o)
{
    for (const struct mail_sum *x = f->sums.stores; x < f->sums.stores + f->sums.stores_n; x++) {
        uint64_t lag_ms = x->waiting_messages > 0 ? record_ms_since(f->v, x->waiting_ms) : 0;
        bool known =
            f->sums.whole && record_age_of(f->v, x->store, x->complete_ms).state <= RECORD_SLOW;
        bool late = lag_ms > f->v->delay_max_ms;
        outcome_note(o, known || late ? check_that(!late) : CHECK_UNKNOWN, x->store, "%s",
                     known || late ? SPAN(lag_ms) : "?");
    }
}

/* A pass over all mail takes up to one interval, and begins after another one. */
static void read_back(const struct checkup *f, const Mq__FeedStatus *s, struct outcome *o)
{
    uint64_t ms = age_ms(f, s->scrubbed_ms);
    if (s->copy_to[0] == '\0') {
        return;
    }
    if (record_feed_problem(s, PROBLEM_DAMAGED) != NULL) {
        outcome_note(o, CHECK_FAILED, s->host, "has damaged messages");
    } else if (s->scrubbed_ms == 0) {
        outcome_note(o, CHECK_UNKNOWN, s->host, "has not read all its mail yet");
    } else {
        outcome_note(o, check_that(ms / 2 <= s->scrub_interval_ms), s->host, "%s ago", SPAN(ms));
    }
}

static void held(const struct checkup *f, struct outcome *o)
{
    bool holds = finds(f, "HELD", NULL);
    outcome_note(o, f->sums.whole || holds ? check_that(!holds) : CHECK_UNKNOWN, "", "%s",
                 holds           ? "a store has lost mail"
                 : f->sums.whole ? "none"
                                 : "?");
}

static void failover(const struct checkup *f, struct outcome *o)
{
    bool armed = f->v->mode == MODE_AUTO && f->v->n_pairs > 0 && !finds(f, "UNARMED", NULL);
    for (size_t i = 0; i < f->v->n_pairs; i++) {
        armed = armed && (f->v->pairs[i]->stage == PAIR_ARMED || f->v->pairs[i]->replaced);
    }
    outcome_note(o, f->v->quorum ? check_that(armed) : CHECK_UNKNOWN, words_mode(f->v->mode),
                 armed ? "and armed" : "and not armed");
}

static void probes(const struct checkup *f, const Mq__FeedStatus *s, struct outcome *o)
{
    const Mq__HostProbe *p = s->probe;
    (void)f;
    if (p != NULL && p->has_user) {
        outcome_note(o, check_that(p->passed), s->host, p->passed ? "%.0f ms" : "fails",
                     (double)p->took_us / 1000);
    } else if (has_store(s)) {
        outcome_note(o, CHECK_FAILED, s->host, "has no probe user");
    }
}

static bool has_postfix(const struct checkup *f, const Mq__FeedStatus *s)
{
    return s->queue != NULL || !has_store(s) || has_recorded_queue(f, s);
}

/* Returns whether the host has a Postfix. If no host of its site has one, it notes `result`. */
static bool expect_postfix(const struct checkup *f, const Mq__FeedStatus *s,
                           enum check_result result, struct outcome *o)
{
    bool at_site = false;
    for (size_t i = 0; i < f->v->n_feeds; i++) {
        const Mq__FeedView *x = f->v->feeds[i];
        at_site |=
            strcmp(x->status->site, s->site) == 0 && has_postfix(f, x->status) && !is_retired(f, x);
    }
    if (!at_site) {
        outcome_note(o, result, s->site, "has no feed that follows a Postfix");
    }
    return has_postfix(f, s);
}

static void smtp(const struct checkup *f, const Mq__FeedStatus *s, struct outcome *o)
{
    const Mq__HostProbe *p = s->probe;
    if (p != NULL && p->smtp_tried) {
        outcome_note(o, check_that(p->smtp_passed && p->smtp_us <= SMTP_US_MAX), s->host,
                     p->smtp_passed ? "%.0f ms" : "does not greet", (double)p->smtp_us / 1000);
    } else if (expect_postfix(f, s, CHECK_UNKNOWN, o)) {
        outcome_note(o, CHECK_UNKNOWN, s->host, "is not probed: see its [probe]");
    }
}

static void queues(const struct checkup *f, const Mq__FeedStatus *s, struct outcome *o)
{
    if (s->shadows != NULL && !s->shadows->captures) { /* its feed reads main.cf and master.cf */
        outcome_note(o, CHECK_FAILED, s->host, "may accept mail without a shadow");
    } else if (s->queue != NULL) {
        uint64_t ms = s->queue->oldest_ms != 0 ? age_ms(f, s->queue->oldest_ms) : 0;
        outcome_note(o, check_that(ms < 4 * DAY_MS), s->host, "has %s, the oldest of %s",
                     COUNT(s->queue->messages, "message", "messages"), SPAN(ms));
    } else if (expect_postfix(f, s, CHECK_FAILED, o)) {
        outcome_note(o, CHECK_FAILED, s->host, "does not report its queue");
    }
}

/* ---- habits ---- */

static void note_last(const struct checkup *f, struct outcome *o, const json_t *last,
                      uint64_t ms_max)
{
    uint64_t ms = age_ms(f, journal_time_ms(last));
    if (f->settings != NULL) {
        outcome_note(o, check_that(last != NULL && ms <= ms_max), "",
                     last != NULL ? "%s ago" : "none is known", SPAN(ms));
    }
}

static void backup(const struct checkup *f, struct outcome *o)
{
    note_last(f, o, f->backup, BACKUP_MS_MAX);
}

static void drill(const struct checkup *f, struct outcome *o)
{
    note_last(f, o, f->drill, DRILL_MS_MAX);
    if (json_is_false(json_object_get(f->drill, "goal_met"))) {
        outcome_note(o, CHECK_FAILED, "", "the last one has missed its goal");
    }
}

static void pager(const struct checkup *f, struct outcome *o)
{
    const char *site = NULL;
    bool two = false;
    for (size_t i = 0; i < f->v->n_nodes; i++) {
        const Mq__NodeView *n = f->v->nodes[i];
        if (n->up && n->pager_rank > 0) {
            two |= site != NULL && strcmp(site, n->site) != 0;
            site = n->site;
        }
    }
    outcome_note(o, check_that(two), "",
                 two            ? "two sites or more"
                 : site != NULL ? "only %s"
                                : "none",
                 site);
}

/* ---- the table ---- */

#define RENEW "clusterctl cert renew, install the new files, and reload "
#define STORES(name, limit, list)                                                           \
    {                                                                                       \
        name, "stores", limit, "each finding says it. See docs/copying.md", .objects = list \
    }

const struct check checks[] = {
    {"quorum", "cluster", "a majority answers", "clusterctl status", .once = quorum},
    {"nodes", "cluster", "all are up", "start mailquorumd there, or clusterctl member replace NODE",
     .once = nodes},
    {"voters", "cluster", "an odd number, 3 or more",
     "clusterctl member add NAME, or clusterctl member remove NODE", .of_shard = voters},
    {"site-loss", "cluster", "any site may be lost",
     "start the nodes that are down. No site may have half of the voters: docs/members.md",
     .once = site_loss},
    {"witness", "cluster", "at a third site",
     "add a witness elsewhere, and remove this one: docs/members.md", .once = witness},
    {"links", "cluster", "each node hears all",
     "open the port of the nodes in both directions. clusterctl status -v names the link",
     .of_node = links},
    {"latency", "cluster", "100 ms there and back",
     "each write waits for the other site. Look at the network between the sites",
     .of_node = latency},
    {"leaders", "cluster", "at the preferred site", "clusterctl explain SHARD says why not",
     .of_shard = leaders},
    {"durability", "cluster", "cross-site",
     "bring the other site back, or: clusterctl shard set SHARD --durability cross-site --plan",
     .of_shard = durability},
    {"replicas", "cluster", "5 s behind", "clusterctl lag --eta", .of_shard = replicas},
    {"versions", "cluster", "one release and level", "finish the upgrade: docs/upgrade.md",
     .once = versions},
    {"settings", "cluster", "alike on all nodes",
     "make their mailquorumd.conf equal, or: clusterctl config set SETTING VALUE",
     .once = settings},
    {"node-disks", "machines", "10 % free", "make space there", .of_node = node_disk},
    {"mail-disks", "machines", "10 % free beyond the reserve", "make space there",
     .of_host = mail_disk},
    {"syncs", "machines", "100 ms", "give the node a faster disk, or one of its own",
     .of_node = syncs},
    {"clocks", "machines", "100 ms from the median", "run chrony or another NTP client there",
     .of_node = clocks},
    {"node-certificates", "machines", "30 days left", RENEW "mailquorumd",
     .of_node = node_certificates},
    {"host-certificates", "machines", "30 days left", RENEW "mailfeed", .once = host_certificates},
    {"own-certificate", "machines", "30 days left",
     "clusterctl cert renew, and install the new files here", .once = own_certificate},
    {"feeds", "mail", "all report",
     "start mailfeed there. If that host is retired: clusterctl store forget STORE --plan, and "
     "clusterctl queue forget HOST --plan",
     .once = feeds},
    {"directory", "mail", "Dovecot finds all users",
     "try doveadm user USER there, and repair the user database, such as LDAP or SQL",
     .of_host = directory},
    {"partners", "mail", "each store has one", "clusterctl copy pair --plan", .of_host = partners},
    {"copy-lag", "mail", "copy.delay_max", "clusterctl copy status", .once = copy_lag},
    {"read-back", "mail", "twice scrub_interval", "clusterctl feed show HOST",
     .of_host = read_back},
    {"held", "mail", "no deletion is held", "clusterctl held list", .once = held},
    {"failover", "mail", "auto and armed", "clusterctl explain, and docs/failover.md",
     .once = failover},
    {"probes", "mail", "login and delivery work",
     "set [probe] user in mailfeed.conf (docs/failover.md). clusterctl feed show HOST has the "
     "answer",
     .of_host = probes},
    {"smtp", "mail", "greets within 200 ms",
     "look at the log of Postfix there. A slow name server or milter delays the greeting",
     .once = of_missing_feeds, .of_host = smtp},
    {"queues", "mail", "followed, nothing 4 days old",
     "clusterctl feed show HOST has the problems of a feed, and clusterctl queue list HOST its "
     "mail. See docs/mailqueue.md",
     .once = of_missing_feeds, .of_host = queues},
    STORES("dovecot", "2.3 or 2.4, and known", " dovecot version "),
    STORES("users", "alike on the mail hosts", " users "),
    STORES("format", "can be copied", " mbox index dots "),
    STORES("namespaces", "alike, and copied",
           " location namespace public prefix separator virtual "),
    STORES("plugins", "alike on the mail hosts",
           " sieve acl metadata mail_crypt plugins pop3_uidl_format "),
    STORES("room", "the copy takes all mail", " quota space "),
    STORES("retention", "deleted mail is kept", " retention probe "),
    STORES("doveadm", "no TCP port", " doveadm_port inet_listener "),
    {"names", "dns", "nodes and partners resolve",
     "add the name to the DNS, or to /etc/hosts of each machine", .once = dns_check_names},
    {"domains", "dns", "known, for each site",
     "clusterctl config set mail.domains 'example.org', and mail.hosts 'SITE=mx1.example.org ...'",
     .once = dns_check_settings},
    {"addresses", "dns", "each mail host has one", "add an A or AAAA record for this name",
     .once = dns_check_addresses},
    {"mx", "dns", "each site is an MX",
     "add an MX record for that site. Without it no mail arrives there after a failover",
     .once = dns_check_mx},
    {"spf", "dns", "each site may send",
     "add this address to the SPF record. Without it others refuse your mail after a failover",
     .once = dns_check_spf},
    {"ptr", "dns", "each address has its name",
     "ask the owner of this address for a PTR record that leads back to it", .once = dns_check_ptr},
    {"backup", "habits", "2 days old",
     "systemctl status mailquorumd-backup on a data node, or clusterctl snapshot save FILE",
     .once = backup},
    {"drill", "habits", "90 days old", "clusterctl drill USER, or clusterctl drill SITE",
     .once = drill},
    {"pager", "habits", "nodes at two sites can page",
     "set [node] notify_command: docs/members.md. If Prometheus pages you: clusterctl doctor "
     "pager --accept",
     .once = pager},
};
const size_t checks_n = sizeof(checks) / sizeof(checks[0]);
_Static_assert(sizeof(checks) / sizeof(checks[0]) <= CHECKS_MAX, "the doctor has room for all");

const struct check *check_find(const char *name)
{
    for (const struct check *k = checks; k < checks + checks_n; k++) {
        if (strcmp(k->name, name) == 0) {
            return k;
        }
    }
    return NULL;
}

bool check_owns(const struct check *k, const json_t *message)
{
    char word[64];
    const char *object = json_string_value(json_object_get(message, "object"));
    text_format(word, sizeof(word), " %s ", object != NULL ? object : "");
    return k->objects != NULL && strstr(k->objects, word) != NULL;
}

/* Two stores are not compared while the Dovecot of one of them is not known. */
static void judge_stores(const struct check *k, const struct checkup *f, struct outcome *o)
{
    enum check_result others = f->store_pairs > 0 ? CHECK_PASSED : CHECK_UNKNOWN;
    for (size_t i = 0; i < json_array_size(f->of_stores); i++) {
        const json_t *m = json_array_get(f->of_stores, i);
        if (check_owns(k, m)) {
            outcome_note(o, CHECK_FAILED, json_string_value(json_object_get(m, "text")), "%s", "");
        }
        others = check_owns(check_find("dovecot"), m) ? CHECK_UNKNOWN : others;
    }
    outcome_note(o, others, "", "%s compared",
                 others == CHECK_PASSED ? COUNT(f->store_pairs, "pair", "pairs") : "not");
}

void check_run(const struct check *k, const struct checkup *f, struct outcome *o)
{
    struct outcome own = {0};
    if (k->once != NULL) {
        k->once(f, &own);
    } else if (k->objects != NULL) {
        judge_stores(k, f, &own);
    }
    for (size_t i = 0; k->of_node != NULL && i < f->v->n_nodes; i++) {
        const Mq__NodeView *n = f->v->nodes[i];
        if (n->up) {
            k->of_node(f, n, &own);
        } else {
            outcome_note(&own, CHECK_UNKNOWN, n->name, "is not heard");
        }
    }
    for (unsigned i = 0; k->of_shard != NULL && f->v->quorum && i < f->view->shards_n; i++) {
        k->of_shard(f, &f->view->shards[i], &own);
    }
    for (size_t i = 0; k->of_host != NULL && i < f->v->n_feeds; i++) {
        const Mq__FeedView *feed = f->v->feeds[i];
        if (!feed->silent) {
            k->of_host(f, feed->status, &own);
        } else if (!is_retired(f, feed)) {
            outcome_note(&own, CHECK_UNKNOWN, feed->status->host, "is silent");
        }
    }
    if (own.result == CHECK_NONE) {
        outcome_note(&own, CHECK_UNKNOWN, "", "there is nothing to go by");
    }
    outcome_note(o, own.result, "", "%s", own.value);
    o->sum += o->result == own.result ? own.sum : 0;
}
