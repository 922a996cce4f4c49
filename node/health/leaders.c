/* Judges shard by shard. A finding that several shards have in common names all of them. */
#include "node/health/leaders.h"

#include <string.h>

#include "raft/rules/fitness.h"
#include "node/health/footing.h"

/* ---- what must never be ---- */

static void two_leaders(const struct observation *o, const struct observed_shard *s,
                        const struct observed_replica *a, const struct observed_replica *b,
                        struct findings *f)
{
    struct sentence t;
    bool in_order = o->nodes[a->place].node < o->nodes[b->place].node;
    const char *first = o->nodes[(in_order ? a : b)->place].name;
    const char *second = o->nodes[(in_order ? b : a)->place].name;
    struct finding *at = findings_add(f, FINDING_TWO_LEADERS, SEVERITY_RED, s->name);
    finding_text(at, &t);
    sentence_add(
        &t,
        "%s has two leaders in term %llu: %s and %s. This must never happen: writes of one "
        "of them may be lost",
        s->name, (unsigned long long)a->term, first, second);
    finding_next(at, &t);
    sentence_add(&t, "stop %s and %s, keep both data directories, and ask for help with their logs",
                 first, second);
    finding_avoid(at, &t);
    sentence_add(&t, "restart, switch over or empty a data directory before that");
}

static void stale_leader(const struct observation *o, const struct observed_shard *s,
                         const struct observed_replica *old, struct findings *f)
{
    struct sentence t;
    const char *name = o->nodes[old->place].name;
    struct finding *at = findings_add(f, FINDING_STALE_LEADER, SEVERITY_BLUE, s->name);
    finding_text(at, &t);
    sentence_add(
        &t,
        "%s does not know yet that it no longer leads %s (term %llu); the leader is %s (term "
        "%llu). "
        "This is harmless: without a majority it acknowledges nothing, and it steps down by itself",
        name, s->name, (unsigned long long)old->term, o->nodes[s->leader].name,
        (unsigned long long)s->term);
}

static void judge_leaders(const struct observation *o, const struct observed_shard *s,
                          struct findings *f)
{
    for (unsigned i = 0; i < s->replicas_n; i++) {
        const struct observed_replica *a = &s->replicas[i];
        if (!a->known || !a->leads) {
            continue;
        }
        for (unsigned k = 0; k < i; k++) {
            const struct observed_replica *b = &s->replicas[k];
            if (b->known && b->leads && b->term == a->term) {
                two_leaders(o, s, a, b, f);
            }
        }
        if (s->leader >= 0 && (int)a->place != s->leader && a->term < s->term) {
            stale_leader(o, s, a, f);
        }
    }
}

static bool keeps_state(const struct observed_replica *r)
{
    static const uint8_t none[sizeof(r->digest)];
    return r->known && r->state == SHARD_RUNNING && r->digest_index > 0 &&
           memcmp(r->digest, none, sizeof(none)) != 0;
}

static bool comparable(const struct observed_replica *a, const struct observed_replica *b)
{
    return keeps_state(a) && keeps_state(b) && a->digest_index == b->digest_index;
}

static bool same_state(const struct observed_replica *a, const struct observed_replica *b)
{
    return memcmp(a->digest, b->digest, sizeof(a->digest)) == 0;
}

/* Lists the replicas with the same digest as r, or with another one. Returns their number. */
static unsigned likes(const struct observation *o, const struct observed_shard *s,
                      const struct observed_replica *r, bool like, struct sentence *t)
{
    struct name_list l = {.s = t};
    for (int i = observation_next_node(o, 0); i >= 0;
         i = observation_next_node(o, o->nodes[i].node)) {
        const struct observed_replica *other = observation_replica(s, (unsigned)i);
        if (other != NULL && comparable(r, other) && same_state(r, other) == like) {
            name_list_add(&l, o->nodes[i].name);
        }
    }
    name_list_end(&l);
    return l.n;
}

/* Compares each replica with the state that most of them have. */
static void judge_digests(const struct observation *o, const struct observed_shard *s,
                          struct findings *f)
{
    char good[300], bad[300];
    struct sentence yes, no, t;
    const struct observed_replica *most = NULL;
    unsigned most_n = 0;
    for (int i = observation_next_node(o, 0); i >= 0;
         i = observation_next_node(o, o->nodes[i].node)) {
        const struct observed_replica *r = observation_replica(s, (unsigned)i);
        if (r == NULL) {
            continue;
        }
        sentence_init(&yes, good, sizeof(good));
        sentence_init(&no, bad, sizeof(bad));
        unsigned like = likes(o, s, r, true, &yes);
        if (likes(o, s, r, false, &no) > 0 && like > most_n) {
            most = r;
            most_n = like;
        }
    }
    if (most == NULL) {
        return;
    }
    sentence_init(&yes, good, sizeof(good));
    sentence_init(&no, bad, sizeof(bad));
    (void)likes(o, s, most, true, &yes);
    (void)likes(o, s, most, false, &no);
    struct finding *at = findings_add(f, FINDING_DIVERGENCE, SEVERITY_RED, s->name);
    finding_text(at, &t);
    sentence_add(&t, "the replicas of %s differ at index %llu: %s against %s", s->name,
                 (unsigned long long)most->digest_index, bad, good);
    finding_next(at, &t);
    sentence_add(&t, "clusterctl verify --deep names the replica that is wrong");
    finding_avoid(at, &t);
    sentence_add(&t, "switch over, or empty a data directory before that is known");
}

/* ---- where ---- */

static void say_lost(const char *node, uint64_t silent_ms, struct sentence *out_s)
{
    char span[SPAN_TEXT_SIZE];
    sentence_add(out_s, "%s was not heard", node);
    if (silent_ms >= 10) { /* less would read "0.00s" */
        sentence_add(out_s, " for %s", span_format(silent_ms, span));
    }
}

void leaders_why(const struct observation *o, const struct observed_shard *s,
                 struct sentence *out_s)
{
    const char *before = s->before >= 0 ? o->nodes[s->before].name : "the one before";
    if (!s->led_known) {
        sentence_add(out_s, "it is not heard here, but others say that it leads");
    } else if (s->cause == MOVE_FIRST) {
        sentence_add(out_s, "it was elected, because there was no leader");
    } else if (s->cause == MOVE_HANDOVER) {
        if (s->lost >= 0) {
            say_lost(o->nodes[s->lost].name, s->silent_ms, out_s);
            sentence_add(out_s, "; ");
        }
        sentence_add(out_s, "%s handed over the lead", before);
        if (s->why != HANDOVER_NONE) {
            sentence_add(out_s, ": %s", handover_text(s->why));
        }
    } else if (s->cause == MOVE_LOST && s->before == s->leader) {
        sentence_add(out_s, "it led before, lost its majority, and was elected again");
    } else if (s->cause == MOVE_LOST) {
        say_lost(before, s->silent_ms, out_s);
    } else {
        sentence_add(out_s, "the reason is not known");
    }
}

/* True when the leader has moved just now, and nobody asked for it. */
static bool just_moved(const struct observed_shard *s)
{
    return s->led_known && s->led_ms <= MOVED_SHOWN_MS &&
           (s->cause == MOVE_LOST || (s->cause == MOVE_HANDOVER && s->lost >= 0));
}

static void moved(const struct observation *o, struct findings *f)
{
    char names[300], span[SPAN_TEXT_SIZE];
    struct sentence list, t;
    const struct observed_shard *first = NULL;
    struct name_list l = {.s = &list};
    sentence_init(&list, names, sizeof(names));
    for (int i = observation_next_shard(o, -1); i >= 0;
         i = observation_next_shard(o, o->shards[i].shard)) {
        if (just_moved(&o->shards[i])) {
            first = first == NULL ? &o->shards[i] : first;
            name_list_add(&l, o->shards[i].name);
        }
    }
    if (first == NULL) {
        return;
    }
    name_list_end(&l);
    struct finding *at =
        findings_add(f, FINDING_LEADER_MOVED, SEVERITY_BLUE, l.n == 1 ? first->name : "");
    at->since_ms = first->led_ms;
    finding_text(at, &t);
    sentence_add(&t, "%s got a new leader %s ago. %s leads %s (term %llu): ", names,
                 span_format(first->led_ms, span), o->nodes[first->leader].name, first->name,
                 (unsigned long long)first->term);
    leaders_why(o, first, &t);
    finding_next(at, &t);
    sentence_add(&t, "clusterctl explain %s", first->name);
}

static bool is_away(const struct observation *o, const struct observed_shard *s)
{
    return s->leader >= 0 && s->preference_n > 0 &&
           strcmp(o->nodes[s->leader].site, s->preference[0]) != 0;
}

static void away(const struct observation *o, struct findings *f)
{
    char names[300];
    struct sentence list, t;
    const struct observed_shard *first = NULL;
    struct name_list l = {.s = &list};
    sentence_init(&list, names, sizeof(names));
    for (int i = observation_next_shard(o, -1); i >= 0;
         i = observation_next_shard(o, o->shards[i].shard)) {
        if (is_away(o, &o->shards[i])) {
            first = first == NULL ? &o->shards[i] : first;
            name_list_add(&l, o->shards[i].name);
        }
    }
    if (first == NULL) {
        return;
    }
    name_list_end(&l);
    struct finding *at = findings_add(f, FINDING_AWAY, SEVERITY_BLUE, l.n == 1 ? first->name : "");
    finding_text(at, &t);
    if (l.n == 1) {
        sentence_add(&t, "%s is led by %s in %s, but it prefers %s", names,
                     o->nodes[first->leader].name, o->nodes[first->leader].site,
                     first->preference[0]);
    } else {
        sentence_add(&t, "%u shards are not led from the site that they prefer: %s", l.n, names);
    }
    finding_next(at, &t);
    sentence_add(&t, "clusterctl explain %s", first->name);
}

void leaders_judge(const struct observation *o, struct findings *f)
{
    for (unsigned i = 0; i < o->shards_n; i++) {
        judge_leaders(o, &o->shards[i], f);
        judge_digests(o, &o->shards[i], f);
    }
    footing_judge(o, f);
    moved(o, f);
    away(o, f);
}
