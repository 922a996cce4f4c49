/* clusterctl copy status: how much mail of each store is not copied yet, and when it will be. The
 * amounts and ages come from the record, the rates from the feeds. */
#include <inttypes.h>
#include <string.h>

#include "base/clock.h"
#include "ctl/cli/commands.h"
#include "ctl/mail/home.h"
#include "ctl/cluster/status.h"
#include "ctl/mail/store.h"
#include "ctl/model/rpo.h"
#include "proto/mail_sums.h"
#include "proto/record_age.h"
#include "proto/words.h"

#define REPAIRS_SHOWN 10u

static const struct column columns[] = {{"STORE", "store", AS_IS},
                                        {"COPIES TO", NULL, AS_IS},
                                        {"DONE", NULL, AS_IS},
                                        {"MESSAGES LEFT", "messages_left", AS_IS},
                                        {"SIZE", "bytes_left", AS_SIZE},
                                        {"OLDEST", "behind_seconds", AS_SPAN},
                                        {"AS OF", "age_seconds", AS_SPAN},
                                        {"RATE", NULL, AS_IS},
                                        {"ETA", "eta_seconds", AS_SPAN},
                                        {"READ BACK", "read_back_seconds", AS_SPAN},
                                        {0}};

/* Many small messages take longer than their bytes say, so the lower share counts. */
static uint64_t done_percent(const struct store_sum *x)
{
    if (x->waiting_messages == 0 || x->messages == 0) {
        return 100;
    }
    uint64_t messages = (x->messages - x->waiting_messages) * 100 / x->messages;
    uint64_t bytes = x->bytes == 0 ? 100 : (x->bytes - x->waiting_bytes) * 100 / x->bytes;
    return bytes < messages ? bytes : messages;
}

/* The copy may have lost mail since its last report. store: empty when there is no copy. */
static bool copy_is_old(const Mq__StatusView *v, const struct store_sums *sums, const char *store)
{
    return store[0] != '\0' &&
           record_age_of(v, store, store_sums_of(sums, store).complete_ms).state != RECORD_FRESH;
}

static void show_store(const Mq__StatusView *v, const struct store_sums *sums,
                       const Mq__FeedStatus *f, struct screen *s)
{
    char text[SPAN_TEXT_SIZE];
    struct store_sum all = store_sums_of(sums, f->store);
    struct copy_rate rate = mail_sums_rate(v, f->site, f->store, all.waiting_bytes);
    struct record_age age = record_age_of(v, f->store, all.complete_ms);
    bool waits = all.waiting_messages > 0;
    bool old = age.state != RECORD_FRESH || (all.messages > 0 && copy_is_old(v, sums, f->copy_to));
    screen_row(s, json_pack("{s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:b, s:o, s:o, s:o}", "store",
                            json_text(f->store), "to", json_text_or_null(f->copy_to), "bytes",
                            json_count(all.bytes), "messages_left",
                            json_count_or_null(waits || !old, all.waiting_messages), "bytes_left",
                            json_count_or_null(waits || !old, all.waiting_bytes), "behind_seconds",
                            json_seconds(waits, record_ms_since(v, all.waiting_ms)), "age_seconds",
                            json_seconds(age.known, age.ms), "old", old, "bytes_per_second",
                            json_count(rate.bytes_per_s), "eta_seconds",
                            json_seconds(rate.eta_known, rate.eta_ms), "read_back_seconds",
                            json_seconds(f->scrubbed_ms != 0, record_ms_since(v, f->scrubbed_ms))));
    const char *third = mail_sums_third(f);
    screen_cell(s, "COPIES TO", "%s%s%s", f->copy_to[0] != '\0' ? f->copy_to : "off",
                third != NULL ? "+" : "", third != NULL ? third : "");
    screen_cell(s, "DONE", old && !waits ? "?" : "%" PRIu64 "%%", done_percent(&all));
    screen_cell(s, "MESSAGES LEFT", "%s", COUNT_IF_KNOWN(all.waiting_messages, old));
    screen_cell(s, "RATE", "%s/s", size_format(rate.bytes_per_s, text));
    if (!waits && !old) {
        screen_cell(s, "OLDEST", "-");
        screen_cell(s, "ETA", "-");
    }
}

static enum status show_repair(void *arg, const struct subject *u, const Mq__LayoutShard *shard)
{
    char span[SPAN_TEXT_SIZE];
    struct screen *s = arg;
    json_t *rows = json_object_get(s->data, "repairs");
    uint64_t left = 0;
    (void)shard;
    json_array_append_new(
        rows, json_pack("{s:o, s:s}", "user", json_text(u->user), "kind", words_repair(u->repair)));
    for (unsigned i = 0; i < u->stores; i++) {
        left += u->messages - u->of[i].messages;
    }
    if (json_array_size(rows) <= REPAIRS_SHOWN) {
        screen_note(s, "the %s of %s has run for %s. %s%s",
                    u->undeletes ? "undelete" : words_repair(u->repair), u->user,
                    age_format(clock_wall_ms(&clock_system), u->repair_ms, span),
                    left > 0 ? "The stores differ in " : "The feeds are not done yet",
                    left > 0 ? COUNT(left, "message", "messages") : "");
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
        if (record_feed(v->said, f->status->store) == f) {
            show_store(v->said, sums, f->status, s);
        }
    }
    rpo_show_third(v, s);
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
    enum status status = status_fetch_patiently(c);
    status = status == OK ? store_sums_fetch(c, false, &sums) : status;
    status = status == OK ? home_look_each(c, NULL, true, show_repair, s) : status;
    if (status == OK) {
        show(c->view, &sums, s);
        s->code = s->severity >= SEVERITY_YELLOW ? EXIT_DEGRADED : EXIT_HEALTHY;
    }
    store_sums_free(&sums);
    return status;
}
