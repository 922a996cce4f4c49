/* clusterctl store list asks each shard for its stores, in pages.
 *
 * clusterctl store forget STORE removes a retired mail store from the record. Each shard does that
 * by itself, in steps. The command polls until no shard knows the store. */
#include "ctl/mail/store.h"

#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/suggestion.h"
#include "base/text.h"
#include "ctl/client/page.h"
#include "ctl/client/plan.h"

static enum status add(struct ctl *c, struct store_sums *s, const Mq__LayoutShard *shard,
                       const Mq__StoreSums *from)
{
    struct store_sum x = {.shard = shard->shard,
                          .complete_ms = from->complete_ms,
                          .heard_ms = from->heard_ms,
                          .mailboxes = from->mailboxes,
                          .messages = from->messages,
                          .bytes = from->bytes,
                          .sole_messages = from->sole_messages,
                          .sole_bytes = from->sole_bytes,
                          .waiting_messages = from->waiting_messages,
                          .waiting_bytes = from->waiting_bytes,
                          .waiting_ms = from->waiting_ms,
                          .missing_messages = from->missing_messages,
                          .missing_bytes = from->missing_bytes,
                          .diverged = from->diverged,
                          .homes = from->homes};
    snprintf(x.shard_name, sizeof(x.shard_name), "%s", shard->name);
    snprintf(x.store, sizeof(x.store), "%s", from->store);
    snprintf(x.site, sizeof(x.site), "%s", from->site);
    if (s->n == STORES_LISTED_MAX) {
        return ctl_refuse(c, STATUS_TOO_BIG, "there are more than %u stores", STORES_LISTED_MAX);
    }
    if (buffer_append(&s->list, &x, sizeof(x)) != OK) {
        return ctl_refuse(c, STATUS_NO_MEMORY, "out of memory");
    }
    s->of = (void *)s->list.data;
    s->n++;
    return OK;
}

enum status store_sums_add_shard(struct ctl *c, const Mq__LayoutShard *shard, void *sums)
{
    struct store_sums *out_s = sums;
    Mq__QueryStores body = MQ__QUERY_STORES__INIT;
    Mq__Query query = QUERY_OF(STORES, stores, &body);
    struct pages p = {.c = c, .shard = shard->shard, .query = &query};
    body.names = out_s->names;
    while (pages_next(&p)) {
        if (body.after == 0 && p.page->shard_sums != NULL) {
            out_s->mailboxes += p.page->shard_sums->mailboxes;
            out_s->messages += p.page->shard_sums->messages;
            out_s->bytes += p.page->shard_sums->bytes;
            out_s->held_messages += p.page->shard_sums->held_messages;
        }
        for (size_t i = 0; i < p.page->n_stores && p.status == OK; i++) {
            p.status = add(c, out_s, shard, p.page->stores[i]);
        }
    }
    return pages_end(&p);
}

enum status store_sums_fetch(struct ctl *c, bool names, struct store_sums *out_s)
{
    *out_s = (struct store_sums){.names = names};
    return ctl_each_shard(c, store_sums_add_shard, out_s);
}

struct store_sum store_sums_of(const struct store_sums *s, const char *store)
{
    struct store_sum all = {0};
    for (unsigned i = 0; i < s->n; i++) {
        if (strcmp(s->of[i].store, store) == 0) {
            if (all.mailboxes == 0 ||
                (s->of[i].mailboxes > 0 && s->of[i].complete_ms < all.complete_ms)) {
                all.complete_ms = s->of[i].complete_ms;
            }
            all.mailboxes += s->of[i].mailboxes;
            all.homes += s->of[i].homes;
            all.messages += s->of[i].messages;
            all.bytes += s->of[i].bytes;
            all.sole_messages += s->of[i].sole_messages;
            all.sole_bytes += s->of[i].sole_bytes;
            if (s->of[i].waiting_messages > 0 &&
                (all.waiting_messages == 0 || s->of[i].waiting_ms < all.waiting_ms)) {
                all.waiting_ms = s->of[i].waiting_ms;
            }
            all.waiting_messages += s->of[i].waiting_messages;
            all.waiting_bytes += s->of[i].waiting_bytes;
        }
    }
    return all;
}

bool store_sums_have(const struct store_sums *s, const char *store)
{
    for (unsigned i = 0; i < s->n; i++) {
        if (strcmp(s->of[i].store, store) == 0) {
            return true;
        }
    }
    return false;
}

enum status store_sums_refuse(struct ctl *c, const struct store_sums *s, const char *what,
                              const char *name)
{
    struct suggestion near;
    suggestion_init(&near, name);
    for (unsigned i = 0; i < s->n; i++) {
        suggestion_offer(&near, s->of[i].store);
    }
    return ctl_refuse(c, STATUS_NOT_FOUND, "there is no %s %s%s", what, name,
                      suggestion_text(&near, "; clusterctl store list names the stores"));
}

void store_sums_free(struct store_sums *s)
{
    buffer_deinit(&s->list);
    memset(s, 0, sizeof(*s));
}

static uint64_t behind_ms(const struct store_sum *s, uint64_t now_ms)
{
    return now_ms > s->complete_ms ? now_ms - s->complete_ms : 0;
}

const char *store_behind(const struct store_sum *s, uint64_t now_ms, char text[SPAN_TEXT_SIZE])
{
    return s->complete_ms == 0 ? "?" : span_format(behind_ms(s, now_ms), text);
}

json_t *store_sum_json(const struct store_sum *s, uint64_t now_ms)
{
    return json_pack("{s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o}",
                     "store", json_text(s->store), "site", json_text_or_null(s->site), "shard",
                     json_text(s->shard_name), "reported_up_to", json_time(s->complete_ms),
                     "behind_seconds", json_seconds(s->complete_ms != 0, behind_ms(s, now_ms)),
                     "heard", json_time(s->heard_ms), "mailboxes", json_count(s->mailboxes),
                     "messages", json_count(s->messages), "size_bytes", json_count(s->bytes),
                     "messages_only_there", json_count(s->sole_messages), "bytes_only_there",
                     json_count(s->sole_bytes), "messages_missing", json_count(s->missing_messages),
                     "bytes_missing", json_count(s->missing_bytes), "messages_diverged",
                     json_count(s->diverged));
}

static const struct column columns[] = {{"STORE", "store", AS_IS},
                                        {"SITE", "site", AS_IS},
                                        {"SHARD", "shard", AS_IS},
                                        {"BEHIND", "behind_seconds", AS_SPAN},
                                        {"MAILBOXES", "mailboxes", AS_IS},
                                        {"MESSAGES", "messages", AS_IS},
                                        {"SIZE", "size_bytes", AS_SIZE},
                                        {"ONLY HERE", "messages_only_there", AS_IS},
                                        {"MISSING", "messages_missing", AS_IS},
                                        {0}};

enum status run_store_list(struct ctl *c)
{
    struct store_sums sums;
    struct screen *s = ctl_screen(c, "stores");
    char text[SPAN_TEXT_SIZE];
    uint64_t now_ms = clock_wall_ms(&clock_system);
    enum status status = store_sums_fetch(c, c->arguments.options.all, &sums);
    screen_table(s, "stores", columns);
    for (unsigned i = 0; i < sums.n; i++) {
        screen_row(s, store_sum_json(&sums.of[i], now_ms));
    }
    screen_summary(s, "%s of %s (%s)", COUNT(sums.messages, "message", "messages"),
                   COUNT(sums.mailboxes, "mailbox", "mailboxes"), size_format(sums.bytes, text));
    store_sums_free(&sums);
    return status;
}

/* ---- ages ---- */

enum status store_ages_fetch(struct ctl *c, bool names, struct store_ages *out_a)
{
    Mq__AdminStatus status = MQ__ADMIN_STATUS__INIT;
    Mq__Admin admin = ADMIN_OF(STATUS, status, &status);
    status.local = true; /* feeds are in the memory of each node */
    out_a->feeds = NULL;
    enum status s = store_sums_fetch(c, names, &out_a->sums);
    return s == OK ? ctl_admin(c, 0, &admin, CALL_REPEAT, &out_a->feeds) : s;
}

void store_ages_free(struct store_ages *a)
{
    store_sums_free(&a->sums);
    mq__admin_result__free_unpacked(a->feeds, NULL);
    a->feeds = NULL;
}

struct record_age store_age(const struct store_ages *a, const char *store)
{
    if (a->feeds == NULL || a->feeds->status == NULL) {
        return (struct record_age){.state = RECORD_NO_FEED};
    }
    return record_age_of(a->feeds->status, store, store_sums_of(&a->sums, store).complete_ms);
}

void store_age_show(const struct store_ages *a, const char *store, struct screen *s)
{
    char text[400];
    struct sentence line;
    struct record_age age = store_age(a, store);
    if (json_object_get(s->data, "ages") == NULL) {
        screen_set(s, "ages", json_array());
    }
    json_t *rows = json_object_get(s->data, "ages");
    json_t *name = json_text(store);
    for (size_t i = 0; i < json_array_size(rows); i++) {
        if (json_equal(json_object_get(json_array_get(rows, i), "store"), name)) {
            json_decref(name);
            return;
        }
    }
    json_array_append_new(
        rows, json_pack("{s:o, s:o, s:b}", "store", name, "age_seconds",
                        json_seconds(age.known, age.ms), "old", age.state != RECORD_FRESH));
    sentence_init(&line, text, sizeof(text));
    record_age_text(&age, store, &line);
    screen_line(s, "  %s%s", text,
                age.state != RECORD_FRESH ? ". It is not known what it has now" : "");
}

/* ---- store forget ---- */

#define LOOK_MS 500

static enum status make(struct plan *p, void *arg)
{
    struct store_sums *sums = arg;
    const char *store = p->name;
    struct suggestion near;
    char span[SPAN_TEXT_SIZE];
    if (store_sums_fetch(p->c, true, sums) != OK) {
        return p->c->error.status;
    }
    json_t *rows = json_array();
    screen_set(p->s, "store", json_text(store));
    screen_set(p->s, "shards", rows);
    plan_add_text(p, store);
    suggestion_init(&near, store);
    for (unsigned i = 0; i < sums->n; i++) {
        const struct store_sum *x = &sums->of[i];
        suggestion_offer(&near, x->store);
        if (strcmp(x->store, store) == 0) {
            plan_add_number(p, x->shard);
            plan_add_number(p, x->messages);
            plan_add_number(p, x->sole_messages);
            json_array_append_new(rows, store_sum_json(x, clock_wall_ms(&clock_system)));
            screen_line(p->s, "  %s: %s, %s", x->shard_name,
                        COUNT(x->mailboxes, "mailbox", "mailboxes"),
                        COUNT(x->messages, "message", "messages"));
        }
    }
    struct store_sum all = store_sums_of(sums, store);
    screen_summary(p->s, "%s: %s removed from the record, %" PRIu64 " of them %s at no other site",
                   store, COUNT(all.messages, "message is", "messages are"), all.sole_messages,
                   all.sole_messages == 1 ? "is" : "are");
    screen_line(p->s, "  these counts are %s old. Later mail of this store is not known",
                store_behind(&all, clock_wall_ms(&clock_system), span));
    text_format(p->undo, sizeof(p->undo), "start its feed, which reports everything again");
    return store_sums_have(sums, store)
               ? OK
               : ctl_refuse(p->c, STATUS_NOT_FOUND, "no shard knows a store %s%s", store,
                            suggestion_text(&near, ""));
}

static enum status apply(struct plan *p, void *arg)
{
    struct ctl *c = p->c;
    struct store_sums *sums = arg;
    Mq__StoreForget body = MQ__STORE_FORGET__INIT;
    Mq__Command command = COMMAND_OF(STORE_FORGET, store_forget, &body);
    uint64_t messages = store_sums_of(sums, p->name).messages;
    enum status s = OK;
    bool left = true;
    uint64_t end_ms = c->deadline_at_ms; /* a look is no progress */
    body.store = (char *)p->name;
    body.reason = (char *)c->arguments.options.reason;
    for (unsigned i = 0; s == OK && i < sums->n; i++) {
        if (strcmp(sums->of[i].store, body.store) == 0) {
            ctl_doing(c, "store %s in shard %s", body.store, sums->of[i].shard_name);
            s = ctl_submit(c, NULL, sums->of[i].shard, &command);
        }
    }
    while (s == OK && left && caller_now_ms() + LOOK_MS < end_ms) {
        store_sums_free(sums);
        s = store_sums_fetch(c, true, sums);
        left = store_sums_have(sums, body.store);
        (void)poll(NULL, 0, left ? LOOK_MS : 0);
    }
    screen_summary(p->s,
                   left ? "%s is being removed from the record, with %s. clusterctl store list "
                          "shows what is left"
                        : "%s is removed from the record, with %s",
                   body.store, COUNT(messages, "message", "messages"));
    p->s->code = left ? EXIT_TIMED_OUT : EXIT_HEALTHY;
    return s;
}

enum status run_store_forget(struct ctl *c)
{
    static const struct plan_ops ops = {"store_forget", make, apply};
    struct store_sums sums = {0};
    c->hint = "stop its feeds and wait 10 minutes. No mail queue may have the same name";
    enum status s = plan_run(c, &ops, &sums);
    store_sums_free(&sums);
    return s;
}
