#include "node/health/mail.h"

#include "base/text.h"
#include "proto/mail_sums.h"

struct totals {
    uint64_t stores, messages, bytes; /* messages and bytes: at one site only */
    const struct mail_site *worst;    /* the site that has most of these messages */
    struct copy_progress copying;     /* of the slowest site that has some */
};

static struct totals totals_of(const Mq__StatusView *v, const struct mail_sums *sums)
{
    struct totals t = {.worst = sums->sites, .copying = {.on = true, .under_way = true}};
    for (const struct mail_site *x = sums->sites; x < sums->sites + sums->n; x++) {
        t.stores += x->stores;
        t.messages += x->sole_messages;
        t.bytes += x->sole_bytes;
        t.worst = x->sole_messages > t.worst->sole_messages ? x : t.worst;
        if (x->sole_messages > 0) {
            struct copy_progress p = mail_sums_progress(v, x->site, NULL, x->sole_bytes);
            t.copying.on &= p.on;
            t.copying.under_way &= p.under_way && !p.compares;
            t.copying.behind_ms =
                p.behind_ms > t.copying.behind_ms ? p.behind_ms : t.copying.behind_ms;
        }
    }
    return t;
}

void mail_judge(const Mq__StatusView *v, struct finding *out_f)
{
    char span[SPAN_TEXT_SIZE];
    struct mail_sums sums;
    struct sentence text, next;
    mail_sums_read(v, &sums);
    struct totals t = totals_of(v, &sums);
    *out_f = (struct finding){.id = "", .severity = SEVERITY_OK, .since_ms = AGE_UNKNOWN};
    finding_text(out_f, &text);
    finding_next(out_f, &next);
    if (sums.whole && t.messages > 0 && t.copying.under_way &&
        t.copying.behind_ms <= COPIES_LATE_MS) {
        sentence_add(&text, "all mail is copied to another site; the copies are %s behind",
                     span_format(t.copying.behind_ms, span));
    } else if (t.messages > 0) {
        out_f->id = finding_name(out_f->kind = FINDING_MAIL_ONCE);
        out_f->severity = SEVERITY_YELLOW;
        sentence_add(&text, "%s%s (%s) %s at one site only", sums.whole ? "" : "at least ",
                     COUNT(t.messages, "message", "messages"), size_format(t.bytes, span),
                     t.messages == 1 ? "exists" : "exist");
        sentence_add(&next,
                     t.copying.on
                         ? "clusterctl copy status shows how far the copying is, and "
                           "clusterctl report lost-site %s lists this mail"
                         : "let mailfeed copy the mail to another site: clusterctl copy pair "
                           "--plan. clusterctl report lost-site %s lists it",
                     text_word(t.worst->site, "SITE"));
    } else if (sums.whole && t.stores > 0) {
        sentence_add(&text, "all recorded mail exists at two sites or more");
    } else {
        bool feeds = v->n_feeds > 0; /* a new cluster has none, and no leader has counted yet */
        out_f->id = finding_name(out_f->kind = FINDING_MAIL_UNKNOWN);
        out_f->severity = SEVERITY_BLUE;
        sentence_add(&text, sums.whole ? "no mail is recorded yet"
                            : !feeds   ? "no mail host reports now"
                                     : "it is not known now how much mail exists at one site only");
        if (sums.whole || !feeds) {
            sentence_add(&next, "install mailfeed on your mail hosts, and give each user a shard");
        }
    }
}
