#include "node/health/changes.h"

static void emptied(const struct observed_node *n, struct findings *f)
{
    struct sentence s;
    struct finding *at = findings_add(f, FINDING_DISK_EMPTY, SEVERITY_ORANGE, n->name);
    finding_text(at, &s);
    sentence_add(&s, "%s has come back with an empty data directory, and may not vote", n->name);
    finding_next(at, &s);
    sentence_add(&s, "clusterctl member replace %s --confirm %s --reason 'empty disk'", n->name,
                 n->name);
}

static void went_back(const struct observed_node *n, struct findings *f)
{
    struct sentence s;
    bool voted = n->state == NODE_WENT_BACK_VOTED;
    struct finding *at =
        findings_add(f, FINDING_WENT_BACK, voted ? SEVERITY_RED : SEVERITY_ORANGE, n->name);
    finding_text(at, &s);
    sentence_add(&s,
                 "%s has gone back to an older state, such as a snapshot of its machine, and no "
                 "longer votes%s",
                 n->name,
                 voted ? ". It has voted before that was noticed, so acknowledged changes of the "
                         "record may be lost"
                       : "");
    finding_next(at, &s);
    sentence_add(&s, "clusterctl member replace %s --confirm %s --reason 'went back'", n->name,
                 n->name);
    if (voted && n->role != ROLE_WITNESS) { /* a hacked witness must not cause this advice */
        sentence_add(&s, ". If a shard takes no writes: clusterctl recover");
    }
}

static void revoked(const struct observed_node *n, struct findings *f)
{
    struct sentence s;
    struct finding *at = findings_add(f, FINDING_REVOKED, SEVERITY_YELLOW, n->name);
    finding_text(at, &s);
    sentence_add(&s, "a certificate of %s is revoked, and it has shown no newer one", n->name);
    finding_next(at, &s);
    sentence_add(&s, "clusterctl member replace %s --ca DIR", n->name);
}

static void superseded(const struct observed_node *n, struct findings *f)
{
    struct sentence s;
    bool exists = n->successor[0] != '\0';
    struct finding *at = findings_add(f, FINDING_SUPERSEDED, SEVERITY_RED, n->successor);
    finding_text(at, &s);
    if (exists) {
        sentence_add(&s,
                     "clusterctl recover has replaced this cluster by a new one on %s. Mail "
                     "that reaches a host of this cluster stays there",
                     n->successor);
    } else {
        sentence_add(&s,
                     "clusterctl recover has taken the logs of %s, which takes no part in this "
                     "cluster any more",
                     n->name);
    }
    finding_next(at, &s);
    sentence_add(&s, exists ? "stop the mail servers and the nodes of this cluster. Bring each "
                              "node into the new one with clusterctl member add there"
                            : "if that command has not ended well, run it again");
}

static void old_cluster(const struct observed_node *n, struct findings *f)
{
    struct sentence s;
    struct finding *at = findings_add(f, FINDING_OLD_CLUSTER, SEVERITY_RED, "");
    finding_text(at, &s);
    sentence_add(&s,
                 "%s of the cluster from before clusterctl recover runs again. The mail hosts "
                 "of its site may serve users whose home is here now",
                 n->predecessor);
    finding_next(at, &s);
    sentence_add(&s,
                 "stop Postfix and Dovecot there, and mailquorumd on %s. Then: clusterctl "
                 "member add %s",
                 n->predecessor, n->predecessor);
}

/* Many nodes may see the same, and one finding says it. */
static void other_clusters(const struct observation *o, struct findings *f)
{
    for (const struct observed_node *n = o->nodes; n < o->nodes + o->nodes_n; n++) {
        bool retired = n->state == NODE_RETIRED && n->role != ROLE_WITNESS;
        if (n->speaks && (n->successor[0] != '\0' || retired) &&
            !findings_have(f, FINDING_SUPERSEDED)) {
            superseded(n, f);
        }
        if (n->speaks && n->predecessor[0] != '\0' && !findings_have(f, FINDING_OLD_CLUSTER)) {
            old_cluster(n, f);
        }
    }
}

static void changing(const struct observed_node *n, struct findings *f)
{
    struct sentence s;
    bool leaves = n->maintenance == MAINTENANCE_LEAVES, awaited = !leaves && !n->speaks;
    struct finding *at = findings_add(f, FINDING_MEMBER_CHANGE, SEVERITY_YELLOW, n->name);
    finding_text(at, &s);
    sentence_add(&s, "%s is %s the cluster%s", n->name, leaves ? "leaving" : "joining",
                 awaited ? ", and is not heard" : "");
    finding_next(at, &s);
    if (awaited) {
        sentence_add(&s, "run clusterctl join %s.join on that machine, or start mailquorumd there",
                     n->name);
    } else {
        sentence_add(&s, "clusterctl member watch");
    }
}

static void resting(const struct observation *o, const struct observed_node *n, struct findings *f)
{
    char span[SPAN_TEXT_SIZE];
    struct sentence s;
    bool drained = n->maintenance == MAINTENANCE_DRAINED;
    uint64_t left_ms = n->until_ms > o->wall_ms ? n->until_ms - o->wall_ms : 0;
    const char *name = drained ? n->name : n->site;
    /* A drain costs no redundancy, and a suspension does. Either is worse shortly before its
     * end. */
    enum severity severity =
        (drained ? SEVERITY_BLUE : SEVERITY_YELLOW) + (left_ms < CHANGES_WARN_MS);
    struct finding *at =
        findings_add(f, drained ? FINDING_DRAINED : FINDING_SUSPENDED, severity, name);
    finding_text(at, &s);
    sentence_add(&s, "%s is %s. That ends by itself in %s", name,
                 drained ? "drained, and leads nothing" : "suspended, and its nodes do not vote",
                 span_format(left_ms, span));
    finding_next(at, &s);
    sentence_add(&s, "to end it now: clusterctl %s %s. For more time: clusterctl %s %s --for TIME",
                 drained ? "undrain" : "site resume", name, drained ? "drain" : "site suspend",
                 name);
}

/* Another finding says what is wrong with the other site, and how severe that is. */
static void fallen(const struct observation *o, struct findings *f)
{
    char names[300];
    struct sentence s;
    struct name_list l = {.s = &s};
    sentence_init(&s, names, sizeof(names));
    for (int i = observation_next_shard(o, -1); i >= 0;
         i = observation_next_shard(o, o->shards[i].shard)) {
        if (o->shards[i].durability == DURABILITY_FALLEN) {
            name_list_add(&l, o->shards[i].name);
        }
    }
    name_list_end(&l);
    if (l.n > 0) {
        finding_text(findings_add(f, FINDING_DURABILITY, SEVERITY_BLUE, ""), &s);
        sentence_add(&s,
                     "writes to %s do not wait for a second site now. If the leader's site and the "
                     "witness are lost, the newest records are lost too",
                     names);
    }
}

void changes_judge(const struct observation *o, struct findings *f)
{
    for (unsigned i = 0; i < o->nodes_n; i++) {
        const struct observed_node *n = &o->nodes[i];
        if (n->speaks && n->state == NODE_EMPTIED) {
            emptied(n, f);
        } else if (n->speaks && (n->state == NODE_WENT_BACK || n->state == NODE_WENT_BACK_VOTED)) {
            went_back(n, f);
        } else if (n->revoked && n->maintenance != MAINTENANCE_LEAVES) {
            revoked(n, f);
        } else if (n->joining || n->maintenance == MAINTENANCE_LEAVES) {
            changing(n, f);
        } else if (n->maintenance == MAINTENANCE_DRAINED ||
                   (n->maintenance == MAINTENANCE_SUSPENDED && observation_first_of_site(o, i))) {
            resting(o, n, f);
        }
    }
    fallen(o, f);
    other_clusters(o, f);
}
