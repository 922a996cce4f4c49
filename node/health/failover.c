#include "node/health/failover.h"

#include <string.h>

#include "base/text.h"
#include "proto/pair.h"
#include "proto/record_age.h"

static uint64_t homes_of(const struct mail_sums *sums, const char *store)
{
    return mail_sums_store(sums, store).homes;
}

static bool is_returning(const Mq__PairView *p)
{
    return p->n_returning > 0 && strcmp(p->returning[0], p->stores[0]) == 0;
}

/* Ends the advice. otherwise: the words before a failback that only an operator would start. */
static void advise_return(const Mq__StatusView *v, const Mq__PairView *p,
                          const struct mail_sums *sums, const char *otherwise, struct sentence *s)
{
    char span[SPAN_TEXT_SIZE];
    const Mq__FeedView *feed = record_feed(v, p->stores[0]);
    const char *site = feed != NULL ? feed->status->site : mail_sums_store(sums, p->stores[0]).site;
    if (is_returning(p)) {
        sentence_add(
            s,
            "Its users go home by themselves when it is armed, and has been well for %s%s. Sooner",
            span_format(p->return_after_ms, span), v->paused ? " after clusterctl resume" : "");
    } else {
        sentence_add(s, "%s", otherwise);
    }
    sentence_add(s, ": clusterctl failback %s", text_word(site != NULL ? site : "", "SITE"));
}

static void takeover(const Mq__StatusView *v, const Mq__PairView *p, const struct mail_sums *sums,
                     struct findings *f)
{
    char span[SPAN_TEXT_SIZE];
    struct sentence s;
    const char *lost = p->stores[0], *survivor = p->stores[1];
    const Mq__FeedView *feed = record_feed(v, lost);
    uint64_t left = homes_of(sums, lost);
    bool empty = left == 0 && sums->whole, over = empty && p->stage == PAIR_MOVED;
    struct finding *at = findings_add(f, over ? FINDING_FAILED_OVER : FINDING_FAILING_OVER,
                                      empty ? SEVERITY_ORANGE : SEVERITY_RED, lost);
    at->since_ms = record_ms_since(v, p->since_ms);
    finding_text(at, &s);
    if (over) {
        sentence_add(&s, "store %s serves all %s. It took over from %s %s ago", survivor,
                     COUNT(homes_of(sums, survivor), "user", "users"), lost,
                     span_format(at->since_ms, span));
        finding_next(at, &s);
        sentence_add(&s, "bring %s back. ",
                     text_word(feed != NULL ? feed->status->host : "", "the lost host"));
        advise_return(v, p, sums, "It catches up by itself. Then", &s);
        return;
    }
    if (empty) {
        sentence_add(&s, "the host of store %s is lost. No user lives there", lost);
        text_format(at->next, sizeof(at->next), "bring that host back");
        return;
    }
    sentence_add(&s, "%s of store %s %s no mail. Store %s %s",
                 sums->whole ? COUNT(left, "user", "users") : "the users", lost,
                 sums->whole && left == 1 ? "has" : "have", survivor,
                 p->stage == PAIR_REFUSED ? "takes over when the lease of the lost host has ended"
                                          : "is taking over");
    text_format(at->next, sizeof(at->next),
                "wait half a minute. If users are left then, clusterctl feed list says why");
}

static void away(const Mq__StatusView *v, const Mq__PairView *p, const struct mail_sums *sums,
                 struct findings *f)
{
    struct sentence s;
    struct finding *at = findings_add(f, FINDING_FAILED_OVER, SEVERITY_BLUE, p->stores[0]);
    text_format(at->text, sizeof(at->text),
                "store %s serves no user, after a failover or a switchover", p->stores[0]);
    finding_next(at, &s);
    sentence_add(&s, "%s", is_returning(p) ? "wait. " : "");
    advise_return(v, p, sums, "when its host is well, and nobody works on it", &s);
}

/* p: NULL for a store without a pair. */
static void unarmed(const Mq__StatusView *v, const char *store, const Mq__PairView *p,
                    struct findings *f)
{
    struct sentence s;
    size_t i = 0;
    while (p != NULL && i < p->n_conditions && p->conditions[i]->ok) {
        i++;
    }
    struct finding *at = findings_add(f, FINDING_UNARMED, SEVERITY_YELLOW, store);
    finding_text(at, &s);
    sentence_add(&s, "no user would move if store %s%s%s were lost: %s", store,
                 p != NULL ? " or " : "", p != NULL ? p->stores[1] : "",
                 v->paused             ? "failover is paused"
                 : p == NULL           ? "this store and its partner do not name each other"
                 : i < p->n_conditions ? p->conditions[i]->text
                                       : "the guards are not armed yet");
    if (p != NULL && p->still_armed[0] != '\0') {
        sentence_add(&s,
                     ". The host of %s has not confirmed that, and may still stop without a lease",
                     p->still_armed);
    }
    text_format(at->next, sizeof(at->next), "clusterctl %s", v->paused ? "resume" : "explain");
}

static bool has_pair(const Mq__StatusView *v, const char *store)
{
    for (size_t i = 0; i < v->n_pairs; i++) {
        const Mq__PairView *p = v->pairs[i];
        if (!p->replaced &&
            (strcmp(p->stores[0], store) == 0 || strcmp(p->stores[1], store) == 0)) {
            return true;
        }
    }
    return false;
}

void failover_judge(const Mq__StatusView *v, const struct mail_sums *sums, struct findings *f)
{
    for (unsigned i = 0; v->quorum && v->mode == MODE_AUTO && i < sums->stores_n; i++) {
        const struct mail_sum *x = &sums->stores[i];
        if (x->homes > 0 && x->store[0] != '\0' && !has_pair(v, x->store)) {
            unarmed(v, x->store, NULL, f);
        }
    }
    for (size_t i = 0; v->quorum && i < v->n_pairs; i++) {
        const Mq__PairView *p = v->pairs[i];
        if (p->stage < PAIR_REFUSED && p->moved_ms != 0 && sums->whole &&
            homes_of(sums, p->stores[0]) == 0) {
            away(v, p, sums, f);
        }
        if (p->stage >= PAIR_REFUSED && !p->replaced) {
            takeover(v, p, sums, f);
        } else if (p->stage < PAIR_ARMED && v->mode == MODE_AUTO) {
            unarmed(v, p->stores[0], p, f);
        }
    }
}
