#include "node/failover/pair_words.h"

#include <string.h>

/* A @ stands for the store that the condition is about. */
static const struct {
    const char *name, *holds, *fails;
} conditions[PAIR_CONDITIONS] = {
    [PAIR_IS_AUTO] = {"mode", "failover.mode is auto", "failover.mode is not auto"},
    [PAIR_IS_RESUMED] = {"resumed", "failover is not paused", "failover is paused"},
    [PAIR_IS_PAIRED] = {"paired", "the stores copy to each other", "@ has another partner"},
    [PAIR_IS_SINGLE] = {"single", "each store has one host", "@ has more than one host"},
    [PAIR_IS_RUNNING] = {"running", "nobody has stopped a feed or a guard",
                         "mailfeed or mailguard of @ was stopped"},
    [PAIR_IS_GUARDED] = {"guarded", "no host has said that it cannot be fenced",
                         "mailguard of @ cannot fence its Dovecot"},
    [PAIR_IS_STURDY] = {"quorum", "the quorum survives the loss of either site",
                        "the quorum would not survive the loss of the site of @"},
    [PAIR_IS_READY] = {"ready", "both hosts route and serve their users",
                       "@ is silent or sick, or does not route (mode observe, or no trial passed)"},
    [PAIR_HAS_LOSS] = {"loss", NULL, NULL},
    [PAIR_IS_RESTED] = {"rested", "failover.interval_min holds no failover back",
                        "only a host that is silent for 60s loses its users within "
                        "failover.interval_min"},
    [PAIR_HAS_SURVIVOR] = {"survivor", "@ is well, and has had a quorum for 10s",
                           "@ is silent or sick, has a full disk, has not passed its probes, or "
                           "has not had a quorum for 10s"},
    [PAIR_HAS_LEADERS] = {"leaders", "each shard has a leader", "a shard has no leader"},
    [PAIR_HAS_WAITED] = {"fenced", "@ has waited until the lease of its partner has ended",
                         "@ has not waited for the end of its partner's lease"},
};

const char *pair_words_name(enum pair_condition c)
{
    return conditions[c].name;
}

static void say_loss(const struct pair_facts *f, unsigned i, struct sentence *s)
{
    char span[SPAN_TEXT_SIZE];
    const struct pair_host *h = &f->hosts[i];
    if (h->silent_ms >= PAIR_SILENT_MS) {
        sentence_add(
            s, "%s has been silent for %s%s", f->pair.stores[i], span_format(h->silent_ms, span),
            f->hosts[1 - i].partner_silent_ms < PAIR_SILENT_MS ? ", but its partner has heard it"
                                                               : "");
        return;
    }
    i = f->hosts[1 - i].sick_ms > h->sick_ms ? 1 - i : i;
    if (f->hosts[i].sick_ms >= PAIR_SILENT_MS) {
        sentence_add(s, "%s has served nobody for %s", f->pair.stores[i],
                     span_format(f->hosts[i].sick_ms, span));
    } else {
        sentence_add(s, "no host is lost");
    }
}

void pair_words_condition(const struct pair_facts *f, const struct pair_plan *p,
                          enum pair_condition c, struct sentence *s)
{
    if (c == PAIR_HAS_LOSS) {
        say_loss(f, p->host[c], s);
        return;
    }
    bool warns = c == PAIR_IS_STURDY && p->holds[c] && f->hosts[p->host[c]].vital;
    const char *text = warns ? "still armed, but the loss of the site of @ would stop both hosts"
                       : p->holds[c] ? conditions[c].holds
                                     : conditions[c].fails;
    size_t n = strcspn(text, "@");
    sentence_add(s, "%.*s", (int)n, text);
    if (text[n] == '@') {
        sentence_add(s, "%s%s", f->pair.stores[p->host[c]], text + n + 1);
    }
    if (c == PAIR_IS_RESTED && !p->holds[c]) {
        char span[SPAN_TEXT_SIZE];
        sentence_add(s, ", which ends in %s",
                     span_format(f->pair.moved_ms + f->interval_min_ms - f->wall_ms, span));
    }
}

void pair_words_change(const struct pair_facts *f, const struct pair_plan *p, struct sentence *s)
{
    const char *first = p->next.stores[0], *second = p->next.stores[1];
    if (p->returns) {
        char span[SPAN_TEXT_SIZE];
        sentence_add(s,
                     "%s has been well for %s, so the cluster sends home the users that its "
                     "failover has moved (failover.return_after)",
                     p->next.stores[p->returner], span_format(f->well_ms, span));
        return;
    }
    switch (p->next.stage) {
        case PAIR_UNARMED:
            if (f->pair.stage == PAIR_MOVED) {
                sentence_add(s, "%s has the new map, which sends its users to %s", first, second);
                return;
            }
            sentence_add(s, "no failover between %s and %s, because ", first, second);
            break;
        case PAIR_ARMING:
            sentence_add(s, "%s and %s arm their guards", first, second);
            return;
        case PAIR_ARMED:
            if (f->pair.stage == PAIR_ARMING) {
                sentence_add(s, "%s and %s fail over by themselves", first, second);
                return;
            }
            sentence_add(s, "%s keeps its users, because ", first);
            break;
        case PAIR_REFUSED:
            say_loss(f, p->host[PAIR_HAS_LOSS], s);
            sentence_add(s, ", and gets no more lease");
            return;
        case PAIR_TAKEN:
            sentence_add(s, "the lease of %s has surely ended", first);
            return;
        case PAIR_MOVED:
        case PAIR_STAGES:
            sentence_add(s, "%s takes the users of %s", second, first);
            return;
    }
    pair_words_condition(f, p, p->lacks, s);
}
