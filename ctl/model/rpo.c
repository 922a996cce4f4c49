#include "ctl/model/rpo.h"

#include <stdlib.h>
#include <string.h>

#include "proto/mail_sums.h"
#include "proto/record_age.h"
#include "proto/words.h"

/* How much a site has alone also depends on what the stores elsewhere still have. */
static bool counts_are_old(const Mq__StatusView *v, const struct mail_sums *r)
{
    bool old = !r->whole;
    for (const struct mail_sum *x = r->stores; x < r->stores + r->stores_n; x++) {
        old = old || record_age_of(v, x->store, x->complete_ms).state != RECORD_FRESH;
    }
    return old;
}

/* The earliest position of the site's stores that have mailboxes or users. 0: not known. */
static uint64_t position_of(const struct mail_sums *r, const struct mail_sum *site)
{
    uint64_t ms = UINT64_MAX;
    for (const struct mail_sum *x = r->stores; x < r->stores + r->stores_n; x++) {
        ms = strcmp(x->site, site->site) == 0 && x->complete_ms < ms ? x->complete_ms : ms;
    }
    return !r->whole ? 0 : ms != UINT64_MAX ? ms : site->complete_ms;
}

/* The messages in such directories cannot be counted. */
static bool may_have_orphans(const Mq__StatusView *v, const char *site)
{
    for (size_t i = 0; i < v->n_feeds; i++) {
        const Mq__FeedStatus *f = v->feeds[i]->status;
        if (f != NULL && strcmp(f->site, site) == 0 &&
            (f->seeks_orphans || record_feed_problem(f, PROBLEM_ORPHANS) != NULL)) {
            return true;
        }
    }
    return false;
}

static void site_show(const Mq__StatusView *v, const struct mail_sums *r, const struct mail_sum *x,
                      struct screen *s, json_t *sites)
{
    char behind[SPAN_TEXT_SIZE] = "?", size[SPAN_TEXT_SIZE];
    uint64_t complete_ms = position_of(r, x), behind_ms = record_ms_since(v, complete_ms);
    bool old = counts_are_old(v, r) || record_lacks_absent_mail(v);
    bool counted = r->whole && (!old || x->sole_messages > 0);
    bool orphans = may_have_orphans(v, x->site);
    bool is_known = counted && (!orphans || x->sole_messages > 0);
    if (complete_ms != 0) {
        span_format(behind_ms, behind);
    }
    json_array_append_new(
        sites, json_pack("{s:o, s:I, s:o, s:o, s:o, s:b}", "site", json_text_or_null(x->site),
                         "stores", (json_int_t)x->stores, "records_behind_seconds",
                         json_seconds(complete_ms != 0, behind_ms), "messages_only_there",
                         json_count_or_null(is_known, x->sole_messages), "bytes_only_there",
                         json_count_or_null(is_known, x->sole_bytes), "old", old || orphans));
    const char *site = x->site[0] != '\0' ? x->site : "a store that names no site";
    if (!r->whole) {
        screen_line(s, "If %s burned down now: how many messages are only there is not known",
                    site);
    } else {
        screen_line(
            s, "If %s burned down now: %s %s (%s) %s only there%s; the record is %s behind", site,
            COUNT_IF_KNOWN(x->sole_messages, old), x->sole_messages == 1 ? "message" : "messages",
            counted ? size_format(x->sole_bytes, size) : "?", x->sole_messages == 1 ? "is" : "are",
            orphans ? ", besides any directories of no account" : "", behind);
    }
}

void rpo_show_lag(const struct cluster_view *v, struct screen *s)
{
    struct mail_sums r;
    json_t *rows = json_array();
    mail_sums_read(v->said, &r);
    bool old = counts_are_old(v->said, &r);
    for (const struct mail_sum *x = r.sites; x < r.sites + r.sites_n; x++) {
        struct copy_rate rate = mail_sums_rate(v->said, x->site, NULL, x->waiting_bytes);
        char size[SPAN_TEXT_SIZE], behind[SPAN_TEXT_SIZE], eta[SPAN_TEXT_SIZE];
        uint64_t behind_ms = record_ms_since(v->said, x->waiting_ms);
        bool waits = x->waiting_messages > 0, counted = r.whole && (!old || waits);
        if (waits) {
            screen_note(s, "mail of %s: %s%s (%s) %s not copied; %s behind, ETA %s", x->site,
                        old ? "at least " : "", COUNT(x->waiting_messages, "message", "messages"),
                        size_format(x->waiting_bytes, size),
                        x->waiting_messages == 1 ? "is" : "are", span_format(behind_ms, behind),
                        rate.eta_known ? span_format(rate.eta_ms, eta) : "?");
        }
        json_array_append_new(
            rows, json_pack("{s:o, s:o, s:o, s:o, s:o}", "site", json_text(x->site),
                            "messages_left", json_count_or_null(counted, x->waiting_messages),
                            "bytes_left", json_count_or_null(counted, x->waiting_bytes),
                            "behind_seconds", json_seconds(waits, behind_ms), "eta_seconds",
                            json_seconds(rate.eta_known, rate.eta_ms)));
    }
    screen_set(s, "mail", rows);
}

void rpo_show(const struct cluster_view *v, struct screen *s)
{
    struct mail_sums r;
    json_t *sites = json_array();
    mail_sums_read(v->said, &r);
    for (unsigned i = 0; i < r.sites_n; i++) {
        site_show(v->said, &r, &r.sites[i], s, sites);
    }
    screen_set(s, "rpo", json_pack("{s:n, s:o}", "accepted_mail_protected", "sites", sites));
}

/* Names the hosts of the site's stores, and returns the worst service among them. */
static uint32_t hosts_of(const Mq__StatusView *v, const struct mail_sums *r, const char *site,
                         json_t *out_hosts)
{
    bool down = false, unknown = false;
    for (const struct mail_sum *x = r->stores; x < r->stores + r->stores_n; x++) {
        const Mq__FeedView *f = record_feed(v, x->store);
        if (strcmp(x->site, site) != 0) {
            continue;
        }
        if (f != NULL) {
            json_array_append_new(out_hosts, json_text(f->status->host));
        }
        down |= record_service(v, x->store) == SERVICE_DOWN;
        unknown |= record_service(v, x->store) == SERVICE_UNKNOWN;
    }
    unknown |= json_array_size(out_hosts) == 0;
    return down ? SERVICE_DOWN : unknown ? SERVICE_UNKNOWN : SERVICE_UP;
}

/* The count of a lost site is an upper limit only while the record knows the other sites. */
static void risk_show(const Mq__StatusView *v, const struct mail_sums *r,
                      const struct mail_sum *site, struct screen *s)
{
    char span[SPAN_TEXT_SIZE];
    uint64_t complete_ms = position_of(r, site);
    bool known = complete_ms != 0 && site->site[0] != '\0';
    for (const struct mail_sum *x = r->stores; x < r->stores + r->stores_n; x++) {
        known = known && (strcmp(x->site, site->site) == 0 ||
                          record_age_of(v, x->store, x->complete_ms).state == RECORD_FRESH);
    }
    if (!known) {
        return;
    }
    bool lacks = site->sole_messages > 0;
    screen_line(s, "Mail that %s held %s ago has a copy%s%s. Newer mail is not known", site->site,
                span_format(record_ms_since(v, complete_ms), span),
                lacks ? ", except at most " : "",
                lacks ? COUNT(site->sole_messages, "message", "messages") : "");
}

static int by_site(const void *a, const void *b)
{
    return strcmp(((const struct mail_sum *)a)->site, ((const struct mail_sum *)b)->site);
}

void rpo_show_hosts(const struct cluster_view *v, struct screen *s)
{
    static const struct column columns[] = {{"SITE", "site", OR_DASH},
                                            {"HOST", "hosts", OR_DASH},
                                            {"MAIL", "mail", AS_IS},
                                            {"USERS", "users", AS_IS},
                                            {"NOT COPIED", "not_copied", AS_IS},
                                            {"LAST REPORT", "behind_seconds", AS_SPAN},
                                            {0}};
    struct mail_sums r;
    mail_sums_read(v->said, &r);
    bool old = counts_are_old(v->said, &r);
    qsort(r.sites, r.sites_n, sizeof(r.sites[0]), by_site);
    screen_table(s, NULL, columns);
    for (const struct mail_sum *x = r.sites; x < r.sites + r.sites_n; x++) {
        json_t *hosts = json_array();
        uint32_t service = hosts_of(v->said, &r, x->site, hosts);
        uint64_t complete_ms = position_of(&r, x);
        bool has_more = record_lacks_absent_mail(v->said) ||
                        (x->sole_messages == 0 && may_have_orphans(v->said, x->site));
        screen_row(
            s, json_pack("{s:o, s:o, s:s, s:o, s:s, s:o}", "site", json_text(x->site), "hosts",
                         hosts, "mail", words_service(service), "users",
                         json_count_or_null(r.whole, x->homes), "not_copied",
                         COUNT_IF_KNOWN(x->sole_messages, old || has_more || service != SERVICE_UP),
                         "behind_seconds",
                         json_seconds(complete_ms != 0, record_ms_since(v->said, complete_ms))));
        if (service != SERVICE_UP) {
            risk_show(v->said, &r, x, s);
        }
    }
}

/* Does a store that is a home copy to this one as its third? */
static bool is_third(const Mq__StatusView *v, const struct mail_sums *r, const char *store)
{
    for (const struct mail_sum *x = r->stores; x < r->stores + r->stores_n; x++) {
        const Mq__FeedView *f = x->homes > 0 ? record_feed(v, x->store) : NULL;
        const char *third = f != NULL ? mail_sums_third(f->status) : NULL;
        if (third != NULL && strcmp(third, store) == 0) {
            return true;
        }
    }
    return false;
}

void rpo_show_third(const struct cluster_view *v, struct screen *s)
{
    struct mail_sums r;
    json_t *rows = json_array();
    mail_sums_read(v->said, &r);
    bool old = counts_are_old(v->said, &r);
    for (size_t i = 0; i < v->said->n_feeds; i++) {
        char span[SPAN_TEXT_SIZE];
        const Mq__FeedView *f = v->said->feeds[i];
        const char *store = f->status->store;
        if (record_feed(v->said, store) != f || !is_third(v->said, &r, store)) {
            continue;
        }
        struct copy_lag lag = mail_sums_lag(v->said, store);
        bool known = !(old || f->silent) || lag.messages > 0;
        screen_line(s, "The third store %s lacks %s message%s%s%s", store,
                    COUNT_IF_KNOWN(lag.messages, old || f->silent), lag.messages == 1 ? "" : "s",
                    lag.users > 0 ? "; the oldest change has waited " : "",
                    lag.users > 0 ? span_format(lag.ms, span) : "");
        json_array_append_new(
            rows, json_pack("{s:o, s:o, s:o, s:o}", "store", json_text(store), "messages_left",
                            json_count_or_null(known, lag.messages), "users_waiting",
                            json_count(lag.users), "behind_seconds",
                            json_seconds(lag.users > 0, lag.ms)));
    }
    screen_set(s, "third_stores", rows);
}

json_t *rpo_cover_json(const struct queue_cover *c)
{
    char text[200];
    struct sentence line;
    sentence_init(&line, text, sizeof(text));
    queue_cover_text(c, &line);
    return json_pack(
        "{s:s, s:o, s:o, s:o}", "state", queue_cover_name(c), "text", json_text(text),
        "unprotected",
        json_count_or_null(c->state > COVER_UNKNOWN || c->unprotected > 0, c->unprotected),
        "protected_up_to", json_time(c->protected_ms));
}
