#include "node/health/incident.h"

#include <string.h>

#include "base/hash.h"
#include "base/text.h"
#include "node/health/homes.h"
#include "proto/record_age.h"

static const struct finding *find(const struct findings *f, enum finding_kind kind,
                                  const char *object)
{
    for (const struct finding *at = f->items; at < f->items + f->n; at++) {
        if (at->kind == kind && (object == NULL || strcmp(at->object, object) == 0)) {
            return at;
        }
    }
    return NULL;
}

void incident_words(const struct verdict *verdict, char out[INCIDENT_WORDS_SIZE])
{
    const struct findings *f = &verdict->findings;
    if (find(f, FINDING_HELD, NULL) != NULL) {
        text_format(
            out, INCIDENT_WORDS_SIZE,
            "HELD: a store has lost mail by accident. clusterctl held list names the users");
    } else if (f->n > 0 && f->items[0].kind == FINDING_FEED_PROBLEM) {
        text_format(out, INCIDENT_WORDS_SIZE, "%s on %s", f->items[0].id, f->items[0].object);
        text_clean(out);
    } else {
        text_format(out, INCIDENT_WORDS_SIZE, "%s", verdict->summary);
    }
}

/* ---- the beginning ---- */

/* A failover begins only some seconds after its host has fallen silent. A lost site has a more
 * exact time than that. */
static uint64_t age_of(const Mq__StatusView *v, const struct findings *f, const struct finding *at)
{
    bool of_host = at->kind == FINDING_FAILING_OVER && find(f, FINDING_SITE_DOWN, NULL) == NULL;
    const Mq__FeedView *feed = of_host ? record_feed(v, at->object) : NULL;
    return feed != NULL && feed->age_ms > at->since_ms ? feed->age_ms : at->since_ms;
}

static uint64_t beginning(const Mq__StatusView *v, const struct findings *f, uint64_t seen_ms)
{
    for (const struct finding *at = f->items; at < f->items + f->n; at++) {
        uint64_t age_ms = age_of(v, f, at);
        if (at->severity >= SEVERITY_ORANGE && age_ms < v->as_of_ms &&
            v->as_of_ms - age_ms < seen_ms) {
            seen_ms = v->as_of_ms - age_ms;
        }
    }
    return seen_ms;
}

static void begin(struct incident *i, uint64_t began_ms, enum severity severity, const char *cause)
{
    *i = (struct incident){.number = i->number + 1,
                           .severity = severity,
                           .began_ms = began_ms > i->over_ms ? began_ms : i->over_ms};
    text_format(i->cause, sizeof(i->cause), "%s", cause);
}

/* ---- users and mail ---- */

static bool is_red(const struct findings *f, enum finding_kind kind, const char *store)
{
    const struct finding *at = find(f, kind, store);
    return at != NULL && at->severity == SEVERITY_RED;
}

/* A feed is also unknown for some seconds after a restart of the nodes. That is no outage. */
static bool is_away(const Mq__StatusView *v, const struct findings *f, const struct mail_sum *x)
{
    return record_service(v, x->store) != SERVICE_UP &&
           (find(f, FINDING_SITE_DOWN, x->site) != NULL ||
            find(f, FINDING_HOME_DOWN, x->store) != NULL ||
            find(f, FINDING_FAILING_OVER, x->store) != NULL ||
            find(f, FINDING_FAILED_OVER, x->store) != NULL);
}

static void count_users(struct incident *i, const Mq__StatusView *v, const struct findings *f,
                        const struct mail_sums *sums)
{
    uint64_t users = 0;
    for (const struct mail_sum *x = sums->stores; x < sums->stores + sums->stores_n; x++) {
        bool sure = record_service(v, x->store) == SERVICE_DOWN ||
                    is_red(f, FINDING_FAILING_OVER, x->store);
        users += sure || is_away(v, f, x) ? x->homes : 0;
        i->users_sure |= sure && x->homes > 0;
    }
    if (users > 0) {
        i->users = users > i->users ? users : i->users;
        i->served_ms = 0;
    } else if (i->users > 0 && i->served_ms == 0 && homes_count(v, sums).unknown == 0) {
        i->served_ms = v->as_of_ms;
    }
}

static bool is_named(const char *names, const char *store)
{
    size_t n = strlen(store);
    for (const char *at = names; strlen(at) >= n && *at != '\0'; at++) {
        if ((at == names || at[-1] == ' ') && memcmp(at, store, n) == 0 &&
            (at[n] == ' ' || at[n] == '\0')) {
            return true;
        }
    }
    return false;
}

/* The count falls while the other stores report their last copies. It stays when a store is back,
 * because it tells what a lost disk would have cost. A store that is lost later adds to it. */
static void count_stranded(struct incident *i, const Mq__StatusView *v, const struct findings *f,
                           const struct mail_sums *sums)
{
    char names[sizeof(i->away)];
    struct sentence s;
    uint64_t stranded = 0, known_ms = UINT64_MAX;
    sentence_init(&s, names, sizeof(names));
    for (const struct mail_sum *x = sums->stores; x < sums->stores + sums->stores_n; x++) {
        if (is_away(v, f, x) && record_ms_since(v, x->heard_ms) > INCIDENT_LASTS_MS) {
            const char *name = text_word(x->store, "?");
            size_t n = strlen(i->away);
            if (!is_named(i->away, name)) {
                text_format(i->away + n, sizeof(i->away) - n, "%s%s", n > 0 ? " and " : "", name);
                i->stranded += x->sole_messages;
                i->known_ms = n == 0 || x->complete_ms < i->known_ms ? x->complete_ms : i->known_ms;
            }
            sentence_add(&s, "%s%s", s.used > 0 ? " and " : "", name);
            stranded += x->sole_messages;
            known_ms = x->complete_ms < known_ms ? x->complete_ms : known_ms;
        }
    }
    bool all_away = s.used > 0 && s.used == strlen(i->away);
    if (all_away && (known_ms <= i->known_ms || stranded > i->stranded)) {
        i->stranded = stranded;
        i->known_ms = known_ms;
    }
}

/* ---- a step ---- */

/* Counts and ages in the first line change all the time, so this hash leaves them out. */
static uint64_t state_of(const struct incident *i, const struct verdict *verdict)
{
    const struct findings *f = &verdict->findings;
    const char *id = f->severity > SEVERITY_BLUE ? f->items[0].id : "";
    uint8_t facts[] = {(uint8_t)severity_higher(verdict->summary_severity, SEVERITY_BLUE),
                       i->served_ms != 0};
    return hash_bytes(hash_bytes(HASH_START, facts, sizeof(facts)), id, strlen(id));
}

static uint64_t since(bool holds, uint64_t since_ms, uint64_t now_ms)
{
    return !holds ? 0 : since_ms != 0 && since_ms <= now_ms ? since_ms : now_ms;
}

void incident_step(struct incident *i, struct incident_watch *w, const Mq__StatusView *v,
                   const struct verdict *verdict)
{
    struct mail_sums sums;
    uint64_t now_ms = v->as_of_ms;
    enum severity severity = verdict->summary_severity;
    bool bad = severity >= SEVERITY_ORANGE, is_open = i->number != 0 && i->over_ms == 0;
    w->bad_ms = since(bad, w->bad_ms, now_ms);
    w->well_ms = since(severity <= SEVERITY_BLUE && verdict->whole, w->well_ms, now_ms);
    if (!is_open && w->dark_ms != 0) {
        begin(i, w->dark_ms, SEVERITY_RED, "NO_QUORUM: the cluster had no majority");
    } else if (!is_open && bad && now_ms - w->bad_ms >= INCIDENT_LASTS_MS) {
        char words[INCIDENT_WORDS_SIZE];
        incident_words(verdict, words);
        begin(i, beginning(v, &verdict->findings, w->bad_ms), severity, words);
    } else if (!is_open) {
        return;
    }
    mail_sums_read(v, &sums);
    if (sums.whole) {
        count_users(i, v, &verdict->findings, &sums);
        count_stranded(i, v, &verdict->findings, &sums);
    }
    i->severity = severity_higher(i->severity, severity);
    i->calm_ms = since(!bad, i->calm_ms, now_ms);
    i->told = state_of(i, verdict);
    if (w->well_ms != 0 && now_ms - w->well_ms >= INCIDENT_WELL_MS) {
        i->over_ms = w->well_ms > i->served_ms ? w->well_ms : i->served_ms;
    } else if (i->calm_ms != 0 && now_ms - i->calm_ms >= INCIDENT_CALM_MS) {
        i->over_ms = now_ms;
    }
}

/* ---- as a message ---- */

void incident_encode(const struct incident *i, Mq__Incident *out_m)
{
    out_m->number = i->number;
    out_m->severity = i->severity;
    out_m->cause = (char *)(uintptr_t)i->cause;
    out_m->began_ms = i->began_ms;
    out_m->served_ms = i->served_ms;
    out_m->calm_ms = i->calm_ms;
    out_m->over_ms = i->over_ms;
    out_m->users = i->users;
    out_m->users_sure = i->users_sure;
    out_m->away = (char *)(uintptr_t)i->away;
    out_m->stranded = i->stranded;
    out_m->known_ms = i->known_ms;
    out_m->told = i->told;
}

void incident_decode(const Mq__Incident *m, struct incident *out_i)
{
    *out_i = (struct incident){
        .number = m->number,
        .severity = m->severity < SEVERITY_COUNT ? (enum severity)m->severity : SEVERITY_RED,
        .began_ms = m->began_ms,
        .served_ms = m->served_ms,
        .calm_ms = m->calm_ms,
        .over_ms = m->over_ms,
        .users = m->users,
        .users_sure = m->users_sure,
        .stranded = m->stranded,
        .known_ms = m->known_ms,
        .told = m->told};
    text_format(out_i->cause, sizeof(out_i->cause), "%s", m->cause);
    text_format(out_i->away, sizeof(out_i->away), "%s", m->away);
}
