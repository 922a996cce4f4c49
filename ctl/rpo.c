/* Sums over shards; see the header. */
#include "ctl/rpo.h"

#include <inttypes.h>
#include <string.h>

static struct rpo_site *site_of(struct rpo *r, const char *site)
{
    for (unsigned i = 0; i < r->n; i++) {
        if (strcmp(r->sites[i].site, site) == 0) {
            return &r->sites[i];
        }
    }
    if (r->n == RPO_SITES_MAX) {
        return NULL;
    }
    struct rpo_site *x = &r->sites[r->n++];
    snprintf(x->site, sizeof(x->site), "%s", site);
    return x;
}

void rpo_sum(const struct cluster_view *v, struct rpo *out_r)
{
    memset(out_r, 0, sizeof(*out_r));
    out_r->whole = v->quorum;
    for (unsigned i = 0; i < v->shards_n; i++) {
        const struct view_shard *shard = &v->shards[i];
        out_r->whole = out_r->whole && (shard->shard == SHARD_DIRECTORY || shard->sites_known);
        for (unsigned k = 0; k < shard->sites_n; k++) {
            const struct view_holding *h = &shard->sites[k];
            struct rpo_site *x = site_of(out_r, h->site);
            if (x == NULL) {
                out_r->whole = false;
                continue;
            }
            x->stores += h->stores;
            x->unpositioned += h->unpositioned;
            x->sole_messages += h->sole_messages;
            x->sole_bytes += h->sole_bytes;
            if (h->complete_ms != 0 && (x->complete_ms == 0 || h->complete_ms < x->complete_ms)) {
                x->complete_ms = h->complete_ms;
            }
        }
    }
}

static void site_show(const struct rpo *r, const struct rpo_site *x, uint64_t now_ms,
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
        json_pack("{s:o, s:I, s:I, s:o, s:o, s:o}", "site",
                  x->site[0] != '\0' ? json_text(x->site) : json_null(), "stores",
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

/* The site that has most of the mail that exists once. */
static const char *worst_site(const struct rpo *r)
{
    const struct rpo_site *worst = &r->sites[0];
    for (unsigned i = 1; i < r->n; i++) {
        worst = r->sites[i].sole_messages > worst->sole_messages ? &r->sites[i] : worst;
    }
    return worst->site[0] != '\0' ? worst->site : "SITE";
}

struct copy_progress rpo_progress(const struct cluster_view *v, const char *site, const char *store,
                                  uint64_t bytes_left)
{
    struct copy_progress p = {0};
    for (unsigned i = 0; i < v->feeds_n; i++) {
        const struct feed_view *f = &v->feeds[i];
        if (strcmp(f->site, site) != 0 || (store != NULL && strcmp(f->store, store) != 0)) {
            continue;
        }
        if (feed_view_silent(f) || f->copy_to[0] == '\0') {
            return (struct copy_progress){0};
        }
        if (f->copy_since_ms != 0) {
            uint64_t ms = v->as_of_ms > f->copy_since_ms ? v->as_of_ms - f->copy_since_ms : 0;
            p.behind_ms = ms > p.behind_ms ? ms : p.behind_ms;
            p.under_way = true;
        }
        p.on = true;
        p.compares = p.compares || f->copy_unsure > 0;
        p.users += f->copy_waiting;
        p.bytes_per_s += f->copy_bytes_per_s;
    }
    p.eta_known = p.under_way && p.bytes_per_s > 0;
    p.eta_ms = p.eta_known ? bytes_left / p.bytes_per_s * 1000 : 0;
    return p;
}

/* Over the sites that have mail which exists once. */
static struct copy_progress slowest(const struct cluster_view *v, const struct rpo *r)
{
    struct copy_progress all = {.on = true, .under_way = true};
    for (unsigned i = 0; i < r->n; i++) {
        const struct rpo_site *x = &r->sites[i];
        struct copy_progress p = rpo_progress(v, x->site, NULL, x->sole_bytes);
        if (x->sole_messages > 0) {
            all.on = all.on && p.on;
            all.under_way = all.under_way && p.under_way && !p.compares;
            all.behind_ms = p.behind_ms > all.behind_ms ? p.behind_ms : all.behind_ms;
        }
    }
    return all;
}

void rpo_show_lag(const struct cluster_view *v, struct screen *s)
{
    struct rpo r;
    json_t *rows = json_array();
    rpo_sum(v, &r);
    for (unsigned i = 0; i < r.n; i++) {
        const struct rpo_site *x = &r.sites[i];
        struct copy_progress p = rpo_progress(v, x->site, NULL, x->sole_bytes);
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
    json_object_set_new(s->data, "mail", rows);
}

enum severity rpo_judge(const struct cluster_view *v, struct screen *s, char *text, size_t size)
{
    struct rpo r;
    char bytes_text[SPAN_TEXT_SIZE], hint[200];
    char behind[SPAN_TEXT_SIZE];
    uint64_t stores = 0, messages = 0, bytes = 0;
    rpo_sum(v, &r);
    for (unsigned i = 0; i < r.n; i++) {
        stores += r.sites[i].stores;
        messages += r.sites[i].sole_messages;
        bytes += r.sites[i].sole_bytes;
    }
    struct copy_progress p = slowest(v, &r);
    if (r.whole && messages > 0 && p.under_way && p.behind_ms <= COPIES_LATE_MS) {
        snprintf(text, size, "all mail is copied to another site; the copies are %s behind",
                 span_format(p.behind_ms, behind));
        return SEVERITY_OK;
    }
    if (messages > 0) {
        snprintf(text, size, "%s%s (%s) %s at one site only", r.whole ? "" : "at least ",
                 COUNT(messages, "message", "messages"), size_format(bytes, bytes_text),
                 messages == 1 ? "exists" : "exist");
        snprintf(hint, sizeof(hint),
                 p.on ? "clusterctl copy status shows how far the copying is, and "
                        "clusterctl report lost-site %s lists this mail"
                      : "let mailfeed copy the mail to another site: clusterctl copy pair --plan. "
                        "clusterctl report lost-site %s lists it",
                 worst_site(&r));
        screen_message(s, "MAIL_ONCE", SEVERITY_YELLOW, "", text, hint);
    } else if (r.whole && stores > 0) {
        snprintf(text, size, "all recorded mail exists at two sites or more");
        return SEVERITY_OK;
    } else {
        bool feeds = v->feeds_n > 0; /* a new cluster has none, and no leader has counted yet */
        snprintf(text, size,
                 r.whole  ? "no mail is recorded yet"
                 : !feeds ? "no mail host reports now"
                          : "it is not known now how much mail exists at one site only");
        screen_message(s, "MAIL_UNKNOWN", SEVERITY_BLUE, "", text,
                       r.whole || !feeds
                           ? "install mailfeed on your mail hosts, and give each user a shard"
                           : "");
    }
    screen_message_to_front(s, json_array_size(s->messages) - 1);
    return messages > 0 ? SEVERITY_YELLOW : SEVERITY_BLUE;
}

void rpo_show(const struct cluster_view *v, struct screen *s)
{
    struct rpo r;
    json_t *sites = json_array();
    rpo_sum(v, &r);
    for (unsigned i = 0; i < r.n; i++) {
        site_show(&r, &r.sites[i], v->as_of_ms, s, sites);
    }
    json_object_set_new(s->data, "rpo",
                        json_pack("{s:n, s:o}", "accepted_mail_protected", "sites", sites));
}
