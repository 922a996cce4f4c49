/* clusterctl copy status: how much mail of each store is not copied yet, and when it will be. The
 * amounts come from the record, the rates from the feeds. */
#include <inttypes.h>
#include <string.h>

#include "ctl/commands.h"
#include "ctl/home.h"
#include "ctl/rpo.h"
#include "ctl/status.h"
#include "ctl/store.h"

#define MENDS_SHOWN 10u

static void show_store(const struct cluster_view *v, const struct store_sums *sums,
                       const struct feed_view *f, struct screen *s)
{
    char text[SPAN_TEXT_SIZE];
    struct store_sum all = store_sums_of(sums, f->store);
    struct copy_progress p = rpo_progress(v, f->site, f->store, all.sole_bytes);
    screen_cell(s, "%s", f->store);
    screen_cell(s, "%s", f->copy_to[0] != '\0' ? f->copy_to : "off");
    screen_cell(s, "%" PRIu64 "%%",
                all.bytes == 0 ? 100 : (all.bytes - all.sole_bytes) * 100 / all.bytes);
    screen_cell(s, "%" PRIu64, all.sole_messages);
    screen_cell(s, "%s", size_format(all.sole_bytes, text));
    screen_cell(s, "%" PRIu64, p.users);
    screen_cell(s, "%s", p.users > 0 ? span_format(p.behind_ms, text) : "-");
    screen_cell(s, "%s/s", size_format(p.bytes_per_s, text));
    screen_cell(s, "%s",
                all.sole_messages == 0 ? "-"
                : p.eta_known          ? span_format(p.eta_ms, text)
                                       : "?");
    json_array_append_new(
        json_object_get(s->data, "stores"),
        json_pack("{s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "store", json_text(f->store),
                  "to", f->copy_to[0] != '\0' ? json_text(f->copy_to) : json_null(), "bytes",
                  json_count(all.bytes), "messages_left", json_count(all.sole_messages),
                  "bytes_left", json_count(all.sole_bytes), "users_left", json_count(p.users),
                  "behind_seconds", json_seconds(p.users > 0, p.behind_ms), "bytes_per_second",
                  json_count(p.bytes_per_s), "eta_seconds", json_seconds(p.eta_known, p.eta_ms)));
}

static void show_mend(void *arg, const Mq__Home *h, const Mq__FoundingShard *shard)
{
    struct screen *s = arg;
    json_t *rows = json_object_get(s->data, "mends");
    (void)shard;
    if (h->mend != 0) {
        json_array_append_new(
            rows, json_pack("{s:o, s:s}", "user", json_text(h->user), "kind", words_mend(h->mend)));
        if (json_array_size(rows) <= MENDS_SHOWN) {
            screen_note(s, "copy %s is under way for %s", words_mend(h->mend), h->user);
        }
    }
}

static void show(const struct cluster_view *v, const struct store_sums *sums, struct screen *s)
{
    size_t mends = json_array_size(json_object_get(s->data, "mends"));
    screen_columns(s, "STORE", "COPIES TO", "DONE", "MESSAGES LEFT", "SIZE", "USERS", "BEHIND",
                   "RATE", "ETA", NULL);
    s->verdict = true;
    s->severity = rpo_judge(v, s, s->summary, sizeof(s->summary));
    for (unsigned i = 0; i < v->feeds_n; i++) {
        const struct feed_view *f = &v->feeds[i];
        enum severity its = feed_view_judge(f, v->as_of_ms, FEED_MESSAGES_MAX, s);
        s->severity = its > s->severity ? its : s->severity;
        if (cluster_view_feed(v, f->store) == f) {
            show_store(v, sums, f, s);
        }
    }
    if (mends > MENDS_SHOWN) {
        screen_note(s, "and for %s", COUNT(mends - MENDS_SHOWN, "more user", "more users"));
    }
}

enum exit_code run_copy_status(struct ctl *c)
{
    struct cluster_view *v;
    struct call_answer a = {0};
    struct store_sums sums;
    struct screen s;
    enum exit_code code;
    if (status_fetch(c, STATUS_EXPLAIN_NOTHING, &v, &a, &code) != OK) {
        return code;
    }
    screen_init(&s, "copy_status");
    json_object_set_new(s.data, "stores", json_array());
    json_object_set_new(s.data, "mends", json_array());
    if (store_sums_fetch(c, false, &a, &sums, &code) != OK ||
        homes_each(c, NULL, &a, show_mend, &s, &code) != OK) {
        screen_deinit(&s);
    } else {
        ctl_source(c, &s, &a);
        show(v, &sums, &s);
        code = ctl_finish(c, &s, s.severity >= SEVERITY_YELLOW ? EXIT_DEGRADED : EXIT_HEALTHY);
    }
    store_sums_free(&sums);
    cluster_view_free(v);
    return code;
}
