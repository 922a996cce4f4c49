/* clusterctl copy status: how much mail of each store is not copied yet, and when it will be. The
 * amounts come from the record, the rates from the feeds. */
#include <inttypes.h>
#include <string.h>

#include "ctl/cli/commands.h"
#include "ctl/mail/home.h"
#include "ctl/cluster/status.h"
#include "ctl/mail/store.h"
#include "proto/mail_sums.h"
#include "proto/words.h"

#define REPAIRS_SHOWN 10u

static const struct column columns[] = {{"STORE", "store", AS_IS},
                                        {"COPIES TO", NULL, AS_IS},
                                        {"DONE", NULL, AS_IS},
                                        {"MESSAGES LEFT", "messages_left", AS_IS},
                                        {"SIZE", "bytes_left", AS_SIZE},
                                        {"USERS", "users_left", AS_IS},
                                        {"BEHIND", "behind_seconds", AS_SPAN | OR_DASH},
                                        {"RATE", NULL, AS_IS},
                                        {"ETA", "eta_seconds", AS_SPAN},
                                        {0}};

static void show_store(const struct cluster_view *v, const struct store_sums *sums,
                       const Mq__FeedStatus *f, struct screen *s)
{
    char text[SPAN_TEXT_SIZE];
    struct store_sum all = store_sums_of(sums, f->store);
    struct copy_progress p = mail_sums_progress(v->said, f->site, f->store, all.sole_bytes);
    screen_row(
        s,
        json_pack("{s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "store", json_text(f->store),
                  "to", json_text_or_null(f->copy_to), "bytes", json_count(all.bytes),
                  "messages_left", json_count(all.sole_messages), "bytes_left",
                  json_count(all.sole_bytes), "users_left", json_count(p.users), "behind_seconds",
                  json_seconds(p.users > 0, p.behind_ms), "bytes_per_second",
                  json_count(p.bytes_per_s), "eta_seconds", json_seconds(p.eta_known, p.eta_ms)));
    screen_cell(s, "COPIES TO", "%s", f->copy_to[0] != '\0' ? f->copy_to : "off");
    screen_cell(s, "DONE", "%" PRIu64 "%%",
                all.bytes == 0 ? 100 : (all.bytes - all.sole_bytes) * 100 / all.bytes);
    screen_cell(s, "RATE", "%s/s", size_format(p.bytes_per_s, text));
    if (all.sole_messages == 0) {
        screen_cell(s, "ETA", "-");
    }
}

static enum status show_repair(void *arg, const Mq__Home *h, const Mq__LayoutShard *shard)
{
    struct screen *s = arg;
    json_t *rows = json_object_get(s->data, "repairs");
    (void)shard;
    if (h->repair != 0) {
        json_array_append_new(rows, json_pack("{s:o, s:s}", "user", json_text(h->user), "kind",
                                              words_repair(h->repair)));
        if (json_array_size(rows) <= REPAIRS_SHOWN) {
            screen_note(s, "copy %s is under way for %s", words_repair(h->repair), h->user);
        }
    }
    return OK;
}

static void show(const struct cluster_view *v, const struct store_sums *sums, struct screen *s)
{
    size_t repairs = json_array_size(json_object_get(s->data, "repairs"));
    s->verdict = true;
    s->severity = status_mail(v, s);
    screen_summary(s, "%s", v->said->verdict->mail->text);
    for (size_t i = 0; i < v->said->n_feeds; i++) {
        const Mq__FeedView *f = v->said->feeds[i];
        s->severity = severity_higher(s->severity, status_feed(v, i, s));
        if (cluster_view_feed(v, f->status->store) == f) {
            show_store(v, sums, f->status, s);
        }
    }
    if (repairs > REPAIRS_SHOWN) {
        screen_note(s, "and for %s", COUNT(repairs - REPAIRS_SHOWN, "more user", "more users"));
    }
}

enum status run_copy_status(struct ctl *c)
{
    struct store_sums sums = {0};
    struct screen *s = ctl_screen(c, "copy_status");
    screen_table(s, "stores", columns);
    screen_set(s, "repairs", json_array());
    enum status status = status_fetch(c, STATUS_EXPLAIN_NOTHING);
    status = status == OK ? store_sums_fetch(c, false, &sums) : status;
    status = status == OK ? homes_each(c, NULL, show_repair, s) : status;
    if (status == OK) {
        show(c->view, &sums, s);
        s->code = s->severity >= SEVERITY_YELLOW ? EXIT_DEGRADED : EXIT_HEALTHY;
    }
    store_sums_free(&sums);
    return status;
}
