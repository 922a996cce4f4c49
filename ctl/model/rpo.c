#include "ctl/model/rpo.h"

#include "proto/mail_sums.h"

static void site_show(const struct mail_sums *r, const struct mail_site *x, uint64_t now_ms,
                      struct screen *s, json_t *sites)
{
    char behind[SPAN_TEXT_SIZE] = "perhaps", size[SPAN_TEXT_SIZE];
    bool known = r->whole && x->unpositioned == 0 && x->complete_ms != 0;
    uint64_t behind_ms = now_ms > x->complete_ms ? now_ms - x->complete_ms : 0;
    if (known) {
        span_format(behind_ms, behind);
    }
    json_array_append_new(
        sites,
        json_pack("{s:o, s:I, s:I, s:o, s:o, s:o}", "site", json_text_or_null(x->site), "stores",
                  (json_int_t)x->stores, "stores_without_position", (json_int_t)x->unpositioned,
                  "records_behind_seconds", json_seconds(known, behind_ms), "messages_only_there",
                  json_count_or_null(r->whole, x->sole_messages), "bytes_only_there",
                  json_count_or_null(r->whole, x->sole_bytes)));
    const char *site = x->site[0] != '\0' ? x->site : "a store that names no site";
    if (!r->whole) {
        screen_line(s, "If %s burned down now: how many messages are only there is not known",
                    site);
    } else {
        screen_line(s, "If %s burned down now: %s (%s) %s only there; the record is %s behind",
                    site, COUNT(x->sole_messages, "message", "messages"),
                    size_format(x->sole_bytes, size), x->sole_messages == 1 ? "is" : "are", behind);
    }
}

void rpo_show_lag(const struct cluster_view *v, struct screen *s)
{
    struct mail_sums r;
    json_t *rows = json_array();
    mail_sums_read(v->said, &r);
    for (unsigned i = 0; i < r.n; i++) {
        const struct mail_site *x = &r.sites[i];
        struct copy_progress p = mail_sums_progress(v->said, x->site, NULL, x->sole_bytes);
        char size[SPAN_TEXT_SIZE], behind[SPAN_TEXT_SIZE], eta[SPAN_TEXT_SIZE];
        if (x->sole_messages > 0) {
            screen_note(s, "mail of %s: %s (%s) %s not copied; %s behind, ETA %s", x->site,
                        COUNT(x->sole_messages, "message", "messages"),
                        size_format(x->sole_bytes, size), x->sole_messages == 1 ? "is" : "are",
                        p.under_way ? span_format(p.behind_ms, behind) : "?",
                        p.eta_known ? span_format(p.eta_ms, eta) : "?");
        }
        json_array_append_new(
            rows, json_pack("{s:o, s:o, s:o, s:o, s:o}", "site", json_text(x->site),
                            "messages_left", json_count_or_null(r.whole, x->sole_messages),
                            "bytes_left", json_count_or_null(r.whole, x->sole_bytes),
                            "behind_seconds", json_seconds(p.under_way, p.behind_ms), "eta_seconds",
                            json_seconds(p.eta_known, p.eta_ms)));
    }
    screen_set(s, "mail", rows);
}

void rpo_show(const struct cluster_view *v, struct screen *s)
{
    struct mail_sums r;
    json_t *sites = json_array();
    mail_sums_read(v->said, &r);
    for (unsigned i = 0; i < r.n; i++) {
        site_show(&r, &r.sites[i], v->as_of_ms, s, sites);
    }
    screen_set(s, "rpo", json_pack("{s:n, s:o}", "accepted_mail_protected", "sites", sites));
}
