#include "node/health/mail.h"

#include "base/text.h"
#include "node/health/setup.h"
#include "proto/record_age.h"

static void set_kind(struct finding *f, enum finding_kind kind, enum severity severity)
{
    f->kind = kind;
    f->id = finding_name(kind);
    f->severity = severity;
}

/* A store whose messages wait although its feed has no partner. NULL: there is none. */
static const struct mail_sum *unpaired(const Mq__StatusView *v, const struct mail_sums *sums)
{
    for (const struct mail_sum *x = sums->stores; x < sums->stores + sums->stores_n; x++) {
        const Mq__FeedView *feed = record_feed(v, x->store);
        if (x->waiting_messages > 0 && feed != NULL && feed->status->copy_to[0] == '\0') {
            return x;
        }
    }
    return NULL;
}

static const struct mail_sum *waits_longest(const struct mail_sums *sums)
{
    const struct mail_sum *x = sums->sites;
    while (x->waiting_messages == 0 || x->waiting_ms != sums->all.waiting_ms) {
        if (++x == sums->sites + sums->sites_n) {
            return &sums->all;
        }
    }
    return x;
}

static void once(const Mq__StatusView *v, const struct mail_sums *sums, struct finding *f)
{
    char size[SPAN_TEXT_SIZE], span[SPAN_TEXT_SIZE];
    struct sentence s;
    const struct mail_sum *all = &sums->all, *alone = unpaired(v, sums);
    set_kind(f, FINDING_MAIL_ONCE, SEVERITY_YELLOW);
    f->since_ms = record_ms_since(v, all->waiting_ms);
    finding_text(f, &s);
    sentence_add(&s, "%s%s (%s) %s at one site only, %sfor %s", sums->whole ? "" : "at least ",
                 COUNT(all->waiting_messages, "message", "messages"),
                 size_format(all->waiting_bytes, size),
                 all->waiting_messages == 1 ? "exists" : "exist",
                 all->waiting_messages == 1 ? "" : "the oldest ", span_format(f->since_ms, span));
    finding_next(f, &s);
    sentence_add(&s,
                 alone == NULL ? "clusterctl copy status shows how far the copying is, and "
                                 "clusterctl report lost-site %s lists this mail"
                 : !setup_can_pair(v)
                     ? SETUP_SECOND_SITE ". clusterctl report lost-site %s lists this mail"
                     : "let mailfeed copy the mail to another site: clusterctl copy pair "
                       "--plan. clusterctl report lost-site %s lists it",
                 text_word((alone != NULL ? alone : waits_longest(sums))->site, "SITE"));
}

static void uncounted(const Mq__StatusView *v, const struct mail_sums *sums, struct finding *f)
{
    struct sentence s;
    bool feeds = v->n_feeds > 0; /* a new cluster has none, and no leader has counted yet */
    set_kind(f, FINDING_MAIL_UNKNOWN, SEVERITY_BLUE);
    finding_text(f, &s);
    sentence_add(&s, sums->whole ? "no mail is recorded yet"
                     : !feeds    ? "no mail host reports now"
                                 : "it is not known now how much mail is held, or exists at one "
                                   "site only");
    if (!feeds) {
        finding_next(f, &s);
        sentence_add(&s, "start mailfeed on your mail hosts: clusterctl join does that");
    }
}

/* The age of the store that the record knows least about. */
static struct record_age worst_age(const Mq__StatusView *v, const struct mail_sums *sums,
                                   const char **out_store)
{
    struct record_age worst = {0};
    *out_store = "";
    for (const struct mail_sum *x = sums->stores; x < sums->stores + sums->stores_n; x++) {
        struct record_age a = record_age_of(v, x->store, x->complete_ms);
        if (a.state > worst.state || (a.state == worst.state && a.ms >= worst.ms)) {
            worst = a;
            *out_store = x->store;
        }
    }
    return worst;
}

/* No message is known to have waited too long. */
static void in_time(const Mq__StatusView *v, const struct mail_sums *sums, bool held,
                    struct finding *f)
{
    char span[SPAN_TEXT_SIZE];
    struct sentence s;
    const char *store;
    const struct mail_sum *all = &sums->all;
    struct record_age age = worst_age(v, sums, &store);
    bool waits = all->waiting_messages > 0;
    bool found_late = waits && record_ms_since(v, all->waiting_after_ms) > v->delay_max_ms;
    if (age.state != RECORD_FRESH || found_late) {
        set_kind(f, FINDING_MAIL_UNKNOWN, SEVERITY_BLUE);
    }
    finding_text(f, &s);
    if (age.state > RECORD_SLOW) {
        sentence_add(&s, "it is not known how much mail exists at one site only: ");
        record_age_text(&age, store, &s);
        return;
    }
    if (waits) {
        sentence_add(&s,
                     all->waiting_messages == 1 ? "%s has waited %s for its copy"
                                                : "%s wait for their copy, the oldest for %s",
                     COUNT(all->waiting_messages, "message", "messages"),
                     span_format(record_ms_since(v, all->waiting_ms), span));
    } else if (record_inbox_is_lost(v)) {
        sentence_add(&s, "the mail of a lost INBOX may exist at one site only");
    } else if (record_lacks_absent_mail(v)) {
        sentence_add(&s, "the mail of some accounts exists at one site only");
    } else {
        sentence_add(&s, held ? "held mail may exist at one site only, and no other mail waits"
                              : "all recorded mail exists at two sites or more");
    }
    if (age.state == RECORD_SLOW) {
        sentence_add(&s, ". Mail of the last %s may not be recorded yet",
                     span_format(age.ms, span));
    } else if (found_late) {
        sentence_add(&s, ". It may have waited longer before it was recorded");
    } else if (!waits && age.known) {
        sentence_add(&s, ", as of %s ago", span_format(age.ms, span));
    }
}

void mail_judge(const Mq__StatusView *v, const struct mail_sums *sums, bool held,
                struct finding *out_f)
{
    const struct mail_sum *all = &sums->all;
    *out_f = (struct finding){.id = "", .severity = SEVERITY_OK, .since_ms = AGE_UNKNOWN};
    if (all->waiting_messages > 0 &&
        (record_ms_since(v, all->waiting_ms) > v->delay_max_ms || unpaired(v, sums) != NULL)) {
        once(v, sums, out_f);
    } else if (!sums->whole || all->stores == 0) {
        uncounted(v, sums, out_f);
    } else {
        in_time(v, sums, held || mail_sums_hold(sums), out_f);
    }
}
