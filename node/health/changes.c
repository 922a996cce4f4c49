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
        } else if (n->joining || n->maintenance == MAINTENANCE_LEAVES) {
            changing(n, f);
        } else if (n->maintenance == MAINTENANCE_DRAINED ||
                   (n->maintenance == MAINTENANCE_SUSPENDED && observation_first_of_site(o, i))) {
            resting(o, n, f);
        }
    }
    fallen(o, f);
}
