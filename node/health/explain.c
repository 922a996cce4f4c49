#include "node/health/explain.h"

#include <string.h>

#include "node/health/leaders.h"

/* "sh1 yes" or "sh1 NO, not heard for 6m12s". */
static void candidate_words(const struct observation *o, const struct observed_shard *s,
                            const struct observed_replica *r, struct sentence *out_s)
{
    struct candidate c;
    candidate_seen(o, s, r, &c);
    sentence_add(out_s, "%s ", o->nodes[r->place].name);
    for (unsigned i = 0; i < CANDIDATE_CHECKS; i++) {
        enum candidate_check check = (enum candidate_check)i;
        if (candidate_check(&c, check) == CANDIDATE_NO) {
            sentence_add(out_s, "NO, ");
            candidate_reason(&c, check, out_s);
            return;
        }
    }
    sentence_add(out_s, "yes");
}

/* Lists the replicas at a site, or at all sites. Returns their number. */
static unsigned candidates(const struct observation *o, const struct observed_shard *s,
                           const char *site, struct sentence *out_s)
{
    unsigned n = 0;
    for (int i = observation_next_node(o, 0); i >= 0;
         i = observation_next_node(o, o->nodes[i].node)) {
        const struct observed_replica *r = observation_replica(s, (unsigned)i);
        if (r != NULL && i != s->leader && (site == NULL || strcmp(o->nodes[i].site, site) == 0)) {
            sentence_add(out_s, n > 0 ? "; " : "");
            candidate_words(o, s, r, out_s);
            n++;
        }
    }
    return n;
}

void explain_leader(const struct observation *o, const struct observed_shard *s,
                    struct sentence *out_s)
{
    char time[TIME_TEXT_SIZE];
    bool heard = observation_majority_heard(o);
    if (!heard || s->leader < 0) {
        sentence_add(
            out_s,
            heard ? "no leader is known. Who could lead: "
                  : "without a majority the leader is not known. Who could lead, as seen here: ");
        (void)candidates(o, s, NULL, out_s);
        return;
    }
    sentence_add(out_s, "led by %s (%s)", o->nodes[s->leader].name, o->nodes[s->leader].site);
    if (s->led_known && s->led_ms < o->wall_ms) {
        sentence_add(out_s, " since %s", time_format(o->wall_ms - s->led_ms, time));
    }
    sentence_add(out_s, " (term %llu). Reason: ", (unsigned long long)s->term);
    leaders_why(o, s, out_s);
    if (s->protects) {
        sentence_add(out_s,
                     ". It refuses writes that only one site would have "
                     "(raft.unprotected_writes is no)");
    }
    sentence_add(out_s, ". Who else could lead: ");
    if (candidates(o, s, NULL, out_s) == 0) {
        sentence_add(out_s, "no other node");
    }
}

void explain_away(const struct observation *o, const struct observed_shard *s,
                  struct sentence *out_s)
{
    char span[SPAN_TEXT_SIZE];
    bool any = false;
    if (!observation_majority_heard(o) || s->leader < 0 || s->preference_n == 0 ||
        strcmp(o->nodes[s->leader].site, s->preference[0]) == 0) {
        return;
    }
    sentence_add(out_s, "The shard prefers %s. Who could lead there: ", s->preference[0]);
    if (candidates(o, s, s->preference[0], out_s) == 0) {
        sentence_add(out_s, "no node, because no replica is there");
        return;
    }
    for (unsigned i = 0; i < s->replicas_n; i++) {
        struct candidate c;
        candidate_seen(o, s, &s->replicas[i], &c);
        any = any || (strcmp(o->nodes[s->replicas[i].place].site, s->preference[0]) == 0 &&
                      candidate_may_lead(&c));
    }
    if (!any || !s->led_known) {
        return;
    }
    if (s->quiet_ms == AGE_UNKNOWN) {
        sentence_add(out_s, ". The preference is switched off (raft.preference)");
    } else if (s->quiet_ms > 0) {
        sentence_add(out_s, ". The shard has moved here lately. It may move back in %s",
                     span_format(s->quiet_ms, span));
    } else {
        sentence_add(out_s, ". The shard moves there in a moment");
    }
}
