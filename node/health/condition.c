#include "node/health/condition.h"

#include <string.h>

#include "base/text.h"
#include "proto/words.h"
#include "raft/rules/clocks.h"
#include "raft/rules/lag.h"

/* ---- nodes ---- */

/* True when a shard of this node has no majority of good voters with space. */
static bool stops_writes(const struct observation *o, unsigned place)
{
    for (const struct observed_shard *s = o->shards; s < o->shards + o->shards_n; s++) {
        const struct observed_replica *own = observation_replica(s, place);
        unsigned able = 0;
        for (const struct observed_replica *r = s->replicas; r < s->replicas + s->replicas_n; r++) {
            able += observation_voter_good(o, r) && !o->nodes[r->place].disk_full;
        }
        if (own != NULL && own->voter && able <= observation_voters(s) / 2) {
            return true;
        }
    }
    return false;
}

static void disk(const struct observation *o, unsigned place, struct findings *f)
{
    const struct observed_node *n = &o->nodes[place];
    struct sentence s;
    if (!n->disk_full &&
        (n->disk_total_bytes == 0 || n->disk_free_bytes >= n->disk_total_bytes / 10)) {
        return;
    }
    bool stops = n->disk_full && stops_writes(o, place);
    bool little = n->disk_full || n->disk_free_bytes < n->disk_total_bytes / 33;
    enum severity severity = stops ? SEVERITY_RED : little ? SEVERITY_ORANGE : SEVERITY_YELLOW;
    struct finding *at = findings_add(f, FINDING_DISK_LOW, severity, n->name);
    finding_text(at, &s);
    sentence_add(&s, "the disk of %s has %llu MB left (%llu %%)%s", n->name,
                 (unsigned long long)(n->disk_free_bytes >> 20),
                 (unsigned long long)(n->disk_free_bytes / (n->disk_total_bytes / 100 + 1)),
                 stops ? ", and too few other nodes take writes. New mail is not recorded, and "
                         "no user can fail over"
                 : n->disk_full ? ", so this node takes no writes"
                                : "");
    finding_next(at, &s);
    sentence_add(&s, "make space on %s. Writes %s", n->name,
                 n->disk_full ? "then go on by themselves" : "are refused before the disk is full");
}

static void reload(const struct observed_node *n, struct findings *f)
{
    struct sentence s;
    if (!n->reload_refused) {
        return;
    }
    struct finding *at = findings_add(f, FINDING_CERT_RELOAD, SEVERITY_ORANGE, n->name);
    finding_text(at, &s);
    sentence_add(&s,
                 "%s could not reload its certificates, and still uses "
                 "the old ones",
                 n->name);
    finding_next(at, &s);
    sentence_add(
        &s, "correct the file that event=tls.reload_refused names in the log of %s, then kill -HUP",
        n->name);
}

static void certificate(const struct observed_node *n, struct findings *f)
{
    char span[SPAN_TEXT_SIZE];
    struct sentence s;
    if (n->certificate_left_ms == AGE_UNKNOWN || n->certificate_left_ms >= CERTIFICATE_YELLOW_MS) {
        return;
    }
    bool soon = n->certificate_left_ms < CERTIFICATE_ORANGE_MS;
    struct finding *at =
        findings_add(f, FINDING_CERT_EXPIRES, soon ? SEVERITY_ORANGE : SEVERITY_YELLOW, n->name);
    finding_text(at, &s);
    sentence_add(&s, "the certificate of %s expires in %s", n->name,
                 span_format(n->certificate_left_ms, span));
    finding_next(at, &s);
    sentence_add(
        &s,
        "clusterctl cert renew, install the certificate on %s, then systemctl reload mailquorumd",
        n->name);
}

static bool ends_sooner(const struct observed_feed *a, const struct observed_feed *b)
{
    return a->certificate_left_ms < b->certificate_left_ms ||
           (a->certificate_left_ms == b->certificate_left_ms && strcmp(a->host, b->host) < 0);
}

/* One finding for all hosts: it names the certificate that expires first, and counts the others.
 * Many hosts may have got theirs on one day. */
static void feeds_certificates(const struct observation *o, struct findings *f)
{
    const struct observed_feed *first = NULL;
    char span[SPAN_TEXT_SIZE];
    struct sentence s;
    unsigned n = 0;
    for (unsigned i = 0; i < o->feeds_n; i++) {
        const struct observed_feed *feed = &o->feeds[i];
        if (feed->certificate_left_ms < CERTIFICATE_YELLOW_MS) {
            n++;
            first = first == NULL || ends_sooner(feed, first) ? feed : first;
        }
    }
    if (first == NULL) {
        return;
    }
    bool soon = first->certificate_left_ms < CERTIFICATE_ORANGE_MS;
    struct finding *at = findings_add(f, FINDING_CERT_EXPIRES,
                                      soon ? SEVERITY_ORANGE : SEVERITY_YELLOW, first->host);
    finding_text(at, &s);
    sentence_add(&s, "the certificate of the feed on %s expires in %s", first->host,
                 span_format(first->certificate_left_ms, span));
    if (n > 1) {
        sentence_add(&s, ". The %s of %s soon", n == 2 ? "certificate" : "certificates",
                     COUNT(n - 1, "more feed expires", "more feeds expire"));
    }
    finding_next(at, &s);
    sentence_add(&s,
                 "clusterctl cert renew, install the certificate on %s, then systemctl reload "
                 "mailfeed",
                 text_word(first->host, "HOST"));
}

static void node_state(const struct observed_node *n, struct findings *f)
{
    char span[SPAN_TEXT_SIZE];
    struct sentence s;
    if (n->state != NODE_RUNNING && n->state < NODE_EMPTIED && !n->joining) {
        struct finding *at = findings_add(f, FINDING_NODE_STATE, SEVERITY_YELLOW, n->name);
        finding_text(at, &s);
        sentence_add(&s, "%s: ", n->name);
        words_of_node(n->state, n->details, &s);
    }
    if (n->sync_us >= SYNC_SLOW_US) {
        struct finding *at = findings_add(f, FINDING_SLOW_DISK, SEVERITY_YELLOW, n->name);
        finding_text(at, &s);
        sentence_add(&s, "the disk of %s takes %s for a sync", n->name,
                     span_format(n->sync_us / 1000, span));
        finding_next(at, &s);
        sentence_add(&s, "look at the disk of %s, and who else writes there", n->name);
    }
    if (n->stall_age_ms <= STALL_SHOWN_MS && n->stall_ms >= STALL_MS_MIN) {
        struct finding *at = findings_add(f, FINDING_STALLED, SEVERITY_BLUE, n->name);
        at->since_ms = n->stall_age_ms;
        finding_text(at, &s);
        sentence_add(&s, "%s stood still for %s", n->name, span_format(n->stall_ms, span));
        sentence_add(&s, " until %s ago", span_format(n->stall_age_ms, span));
    }
}

static void crowded(const struct observed_node *n, struct findings *f)
{
    static const struct {
        const char *of, *next, *at; /* next: before who had the last one; at: before the node */
    } words[CROWDS] = {
        [CROWD_HANDSHAKES] = {"without a certificate", "find out who connects from ",
                              "; let the firewall admit only nodes, mail hosts and administrators "
                              "to "},
        [CROWD_NODES] = {"of nodes", "look at the log of ", ", which connects too often to "},
        [CROWD_CLIENTS] = {"of clients", "end what is not needed of ",
                           ", or raise [limits] connections_max and "
                           "connections_per_certificate_max of "},
        [CROWD_SNAPSHOTS] = {"for snapshots", "wait until other snapshots are done; then ",
                             " asks again "},
        [CROWD_ANSWERS] = {"that did not end their requests or read their answers",
                           "look at what is run by ", ", or raise [limits] node_bytes_max of "},
    };
    struct sentence s;
    for (unsigned i = 0; i < CROWDS; i++) {
        const struct observed_crowd *c = &n->crowds[i];
        if (c->ended == 0) {
            continue;
        }
        struct finding *at = findings_add(f, FINDING_CROWDED, SEVERITY_YELLOW, n->name);
        at->since_ms = c->since_ms;
        finding_text(at, &s);
        sentence_add(&s, "%s had no room and closed %llu connections %s. The last one was from %s",
                     n->name, (unsigned long long)c->ended, words[i].of, c->last);
        finding_next(at, &s);
        sentence_add(&s, "%s%s%s%s", words[i].next, c->last, words[i].at, n->name);
    }
}

static void flapping(const struct observation *o, unsigned i, struct findings *f)
{
    struct sentence s;
    for (unsigned k = 0; k < o->nodes_n; k++) {
        unsigned breaks = o->nodes[i].links[k].breaks;
        if (k == i || breaks <= BREAKS_MAX) {
            continue;
        }
        struct finding *at = findings_add(f, FINDING_FLAPPING, SEVERITY_YELLOW, o->nodes[i].name);
        finding_text(at, &s);
        sentence_add(&s, "the connection from %s to %s was lost %u times in 5 minutes",
                     o->nodes[i].name, o->nodes[k].name, breaks);
        finding_next(at, &s);
        sentence_add(&s, "look at the network between %s and %s, and at the log of %s",
                     o->nodes[i].name, o->nodes[k].name, o->nodes[k].name);
    }
}

/* ---- clocks: as the observer measured them, its own being 0 ---- */

static int64_t median_offset(const struct observation *o)
{
    int64_t sorted[NODES_MAX];
    unsigned n = 0;
    for (unsigned i = 0; i < o->nodes_n; i++) {
        const struct observed_link *l = &o->nodes[o->self].links[i];
        if (i != o->self && (!o->nodes[i].speaks || l->clock_error_us == 0)) {
            continue;
        }
        int64_t offset = i == o->self ? 0 : l->clock_offset_us;
        unsigned at = n++;
        while (at > 0 && sorted[at - 1] > offset) {
            sorted[at] = sorted[at - 1];
            at--;
        }
        sorted[at] = offset;
    }
    return sorted[(n - 1) / 2];
}

static void clocks(const struct observation *o, struct findings *f)
{
    struct sentence s;
    int64_t median = median_offset(o);
    for (unsigned i = 0; i < o->nodes_n; i++) {
        const struct observed_link *l = &o->nodes[o->self].links[i];
        if (i != o->self && (!o->nodes[i].speaks || l->clock_error_us == 0)) {
            continue;
        }
        int64_t off = (i == o->self ? 0 : l->clock_offset_us) - median;
        uint64_t size = off < 0 ? 0 - (uint64_t)off : (uint64_t)off;
        uint64_t error = i == o->self ? 0 : l->clock_error_us;
        if (size <= CLOCK_OFFSET_US_MAX + error) {
            continue;
        }
        struct finding *at =
            findings_add(f, FINDING_CLOCK_OFFSET, SEVERITY_YELLOW, o->nodes[i].name);
        finding_text(at, &s);
        sentence_add(&s, "the clock of %s is %c%llu ms from the median (limit %u)",
                     o->nodes[i].name, off < 0 ? '-' : '+', (unsigned long long)(size / 1000),
                     CLOCK_OFFSET_US_MAX / 1000);
        bool far = size > CLOCKS_APART_MS_MAX * 1000ull + error;
        sentence_add(
            &s,
            far ? ". The node lets other nodes lead its shards"
                : ". This affects the times in its log, and until when it accepts a certificate");
        finding_next(at, &s);
        sentence_add(&s, "chronyc %s on %s", far ? "makestep" : "tracking", o->nodes[i].name);
    }
}

/* ---- replicas: of each node the worst, and how many more ---- */

static void more_text(unsigned more, const char *what, struct sentence *s)
{
    if (more > 0) {
        sentence_add(s, ". %u more of its replicas %s", more, what);
    }
}

static enum severity state_severity(const struct observed_replica *r)
{
    return observation_votes_no_more(r) ? SEVERITY_ORANGE : SEVERITY_YELLOW;
}

static void judge_states(const struct observation *o, unsigned place, struct findings *f)
{
    const struct observed_replica *worst = NULL;
    const char *shard = "";
    const char *node = o->nodes[place].name;
    struct sentence s;
    unsigned n = 0;
    for (int i = observation_next_shard(o, -1); i >= 0;
         i = observation_next_shard(o, o->shards[i].shard)) {
        const struct observed_replica *r = observation_replica(&o->shards[i], place);
        if (r == NULL || !r->known || r->state == SHARD_RUNNING ||
            (r->state == SHARD_OPENING && observation_settling(o))) {
            continue;
        }
        n++;
        if (worst == NULL || state_severity(r) > state_severity(worst)) {
            worst = r;
            shard = o->shards[i].name;
        }
    }
    if (worst == NULL || o->nodes[place].state >= NODE_WENT_BACK) {
        return;
    }
    bool amnesia = worst->state == SHARD_AMNESIA;
    bool outdated = worst->state == SHARD_OUTDATED;
    struct finding *at = findings_add(f,
                                      amnesia    ? FINDING_AMNESIA
                                      : outdated ? FINDING_OUTDATED
                                                 : FINDING_REPLICA_STATE,
                                      state_severity(worst), node);
    finding_text(at, &s);
    sentence_add(&s, "the replica of %s on %s: ", shard, node);
    words_of_replica(worst->state, worst->fetched_percent, worst->details, &s);
    more_text(n - 1, "are not in order", &s);
    finding_next(at, &s);
    if (worst->state == SHARD_STOPPED) {
        sentence_add(&s,
                     "install the release of the nodes that are past this entry. If there is none: "
                     "clusterctl entry skip %s %llu --plan",
                     shard, (unsigned long long)worst->applied_index + 1);
    } else if (observation_votes_no_more(worst)) {
        sentence_add(
            &s,
            "this replica may not vote again. Restart %s with an empty data directory, then: "
            "clusterctl member replace %s",
            node, node);
    } else if (outdated) {
        sentence_add(
            &s,
            "install the release and the log.key of the other data nodes on %s. It keeps its data",
            node);
    } else {
        sentence_add(&s, "wait, because it heals by itself. The log of %s says how far it is",
                     node);
    }
}

static void lag_text(const struct observed_replica *r, const struct lag_verdict *v,
                     struct sentence *s)
{
    char span[SPAN_TEXT_SIZE];
    sentence_add(s, "%s behind (%s, %llu kB)", span_format(r->lag_ms, span),
                 COUNT(r->lag_entries, "entry", "entries"),
                 (unsigned long long)(r->lag_bytes >> 10));
    if (r->lag_slope_known) {
        bool falls = r->lag_slope_us < 0;
        uint64_t size = falls ? 0 - (uint64_t)r->lag_slope_us : (uint64_t)r->lag_slope_us;
        sentence_add(s, falls ? ", and catches up %s a second" : ", and loses %s more a second",
                     span_format(size / 1000, span));
    }
    if (v->course == LAG_BREACH || v->course == LAG_CLEARS) {
        sentence_add(s, ". It will be %s its limit in %s",
                     v->course == LAG_BREACH ? "over" : "below", span_format(v->eta_ms, span));
    } else if (v->course == LAG_NOT_FALLING) {
        sentence_add(s, ". It does not catch up");
    }
}

static void judge_lags(const struct observation *o, unsigned place, struct findings *f)
{
    const struct observed_replica *worst = NULL;
    struct lag_verdict verdict = {.severity = SEVERITY_OK};
    const char *shard = "";
    const char *node = o->nodes[place].name;
    struct sentence s;
    unsigned n = 0;
    for (int i = observation_next_shard(o, -1); i >= 0;
         i = observation_next_shard(o, o->shards[i].shard)) {
        const struct observed_replica *r = observation_replica(&o->shards[i], place);
        if (r == NULL || !r->lag_known || (r->known && r->state != SHARD_RUNNING)) {
            continue;
        }
        struct lag_verdict v = lag_judge(r->lag_ms, r->lag_slope_known, r->lag_slope_us, 0);
        n += v.severity > SEVERITY_OK ? 1 : 0;
        if (v.severity > verdict.severity ||
            (v.severity == verdict.severity && worst != NULL && r->lag_ms > worst->lag_ms)) {
            worst = r;
            verdict = v;
            shard = o->shards[i].name;
        }
    }
    if (worst == NULL) {
        return;
    }
    struct finding *at = findings_add(f, FINDING_LAG, verdict.severity, node);
    at->since_ms = worst->lag_ms;
    finding_text(at, &s);
    sentence_add(&s, "the replica of %s on %s is ", shard, node);
    lag_text(worst, &verdict, &s);
    more_text(n - 1, "are behind", &s);
    finding_next(at, &s);
    sentence_add(
        &s, "look at the disk of %s and the network to it. clusterctl lag --eta shows the trend",
        node);
}

/* ---- tables of shards ---- */

static const struct {
    const char *what, *next;
} tables[ALLOWANCE_TABLES] = {
    [ALLOWANCE_STORES] =
        {"stores",
         "clusterctl store list --all shows them, and clusterctl store forget removes old ones"},
    [ALLOWANCE_SESSIONS] =
        {"sessions",
         "find out what opens so many sessions. Each one ends after an hour without a command"},
    [ALLOWANCE_DICT] = {"bytes of dictionary entries",
                        "remove entries with clusterctl dict unset, or let them expire"},
    [ALLOWANCE_ITEMS] =
        {"queued messages",
         "clusterctl queue list shows them, and clusterctl queue forget removes old queues"},
};

static void full_table(const struct observed_shard *s, struct findings *f)
{
    struct sentence text;
    if (s->full.table == ALLOWANCE_NONE) {
        return;
    }
    bool little = s->full.used >= s->full.max - s->full.max / 16;
    struct finding *at =
        findings_add(f, FINDING_TABLE_FULL, little ? SEVERITY_ORANGE : SEVERITY_YELLOW, s->name);
    finding_text(at, &text);
    sentence_add(
        &text,
        "%s has used up its allowance of the %s in %s (%llu of %llu; all together use %llu). "
        "It gets no more. Others still have room",
        s->full.holder[0] != '\0' ? s->full.holder : "a node", tables[s->full.table].what, s->name,
        (unsigned long long)s->full.held, (unsigned long long)s->full.max,
        (unsigned long long)s->full.used);
    finding_next(at, &text);
    sentence_add(&text, "%s", tables[s->full.table].next);
}

/* Adds a finding when all nodes understand a higher feature level than the cluster uses. */
static void level(const struct observation *o, struct findings *f)
{
    uint32_t all = UINT32_MAX;
    struct sentence s;
    for (unsigned i = 0; i < o->nodes_n; i++) {
        uint32_t own = o->nodes[i].speaks ? o->nodes[i].level : 0;
        all = own < all ? own : all;
    }
    if (o->level == 0 || o->nodes_n == 0 || all <= o->level) {
        return;
    }
    struct finding *at = findings_add(f, FINDING_LEVEL, SEVERITY_BLUE, "");
    finding_text(at, &s);
    sentence_add(&s, "all nodes are upgraded to feature level %u, but the cluster still uses %u",
                 all, o->level);
    finding_next(at, &s);
    sentence_add(&s, "clusterctl config set cluster.feature_level %u --plan", all);
}

static void unsealed(const struct observation *o, struct findings *f)
{
    const char *witness = NULL;
    unsigned n = 0;
    struct sentence s;
    for (unsigned i = 0; i < o->nodes_n; i++) {
        witness = o->nodes[i].role == ROLE_WITNESS ? o->nodes[i].name : witness;
        n += o->nodes[i].speaks && o->nodes[i].unsealed;
    }
    if (witness == NULL || n == 0) {
        return;
    }
    struct finding *at = findings_add(f, FINDING_UNSEALED, SEVERITY_YELLOW, witness);
    finding_text(at, &s);
    sentence_add(&s, "%s can read what mail shards write, because %s no key to encrypt the log",
                 witness, COUNT(n, "node has", "nodes have"));
    finding_next(at, &s);
    sentence_add(&s,
                 "run clusterctl cert log-key --out new, copy new/log.key to all data nodes, and "
                 "name it there in [raft] log_key");
}

void condition_judge(const struct observation *o, struct findings *f)
{
    for (unsigned i = 0; i < o->nodes_n; i++) {
        if (o->nodes[i].speaks) {
            node_state(&o->nodes[i], f);
            crowded(&o->nodes[i], f);
            disk(o, i, f);
            reload(&o->nodes[i], f);
            certificate(&o->nodes[i], f);
            flapping(o, i, f);
        }
    }
    for (unsigned i = 0; i < o->shards_n; i++) {
        full_table(&o->shards[i], f);
    }
    feeds_certificates(o, f);
    clocks(o, f);
    level(o, f);
    unsealed(o, f);
    for (unsigned i = 0; i < o->nodes_n; i++) {
        judge_states(o, i, f);
        if (observation_majority_heard(o) && observation_alive(o, i)) {
            judge_lags(o, i, f);
        }
    }
}
