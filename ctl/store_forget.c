/* clusterctl store forget STORE: a mail store that is not there any more goes out of the record of
 * every shard that knows it.
 *
 *   --plan                       what would go, with a hash over it
 *   --apply HASH --reason TEXT   the same, if it is still that much
 *   --confirm STORE --reason TEXT
 *
 * Each shard does it by itself, in steps. The command looks until no shard knows the store. */
#include <inttypes.h>
#include <poll.h>
#include <string.h>

#include "base/clock.h"
#include "base/hash.h"
#include "base/suggestion.h"
#include "base/text.h"
#include "ctl/store.h"

#define LOOK_MS        500
#define HASH_TEXT_SIZE 17

struct forgetting {
    struct ctl *c;
    const char *store;
    struct store_sums sums;
    struct call_answer answer;
    unsigned shards; /* that know it */
    uint64_t messages, sole_messages;
    char hash[HASH_TEXT_SIZE];
};

static bool is_it(const struct forgetting *f, unsigned i)
{
    return strcmp(f->sums.of[i].store, f->store) == 0;
}

static enum status look(struct forgetting *f, enum exit_code *out_code)
{
    struct uuid cluster = caller_cluster(f->c->caller);
    uint64_t h = hash_bytes(HASH_START, f->store, strlen(f->store) + 1);
    store_sums_free(&f->sums);
    f->shards = 0;
    f->messages = f->sole_messages = 0;
    enum status s = store_sums_fetch(f->c, true, &f->answer, &f->sums, out_code);
    for (unsigned i = 0; s == OK && i < f->sums.n; i++) {
        const struct store_sum *x = &f->sums.of[i];
        if (is_it(f, i)) {
            f->shards++;
            f->messages += x->messages;
            f->sole_messages += x->sole_messages;
            h = hash_bytes(h, &x->shard, sizeof(x->shard));
            h = hash_bytes(h, &x->messages, sizeof(x->messages));
            h = hash_bytes(h, &x->sole_messages, sizeof(x->sole_messages));
        }
    }
    h = hash_bytes(h, cluster.bytes, sizeof(cluster.bytes));
    snprintf(f->hash, sizeof(f->hash), "%016" PRIx64, h);
    return s;
}

static enum exit_code unknown(struct forgetting *f)
{
    struct suggestion near;
    suggestion_init(&near, f->store);
    for (unsigned i = 0; i < f->sums.n; i++) {
        suggestion_offer(&near, f->sums.of[i].store);
    }
    return ctl_refuse(f->c, STATUS_NOT_FOUND, "no shard knows a store %s%s", f->store,
                      suggestion_text(&near, ""));
}

static void fill(const struct forgetting *f, struct screen *s)
{
    json_t *rows = json_array();
    uint64_t now_ms = clock_wall_ms(&clock_system);
    ctl_source(f->c, s, &f->answer);
    for (unsigned i = 0; i < f->sums.n; i++) {
        if (is_it(f, i)) {
            json_array_append_new(rows, store_sum_json(&f->sums.of[i], now_ms));
        }
    }
    json_object_set_new(s->data, "store", json_text(f->store));
    json_object_set_new(s->data, "hash", json_text(f->hash));
    json_object_set_new(s->data, "shards", rows);
}

static enum exit_code show_plan(struct forgetting *f)
{
    struct screen s;
    bool asked = f->c->arguments.options.plan;
    screen_init(&s, "store_forget_plan");
    fill(f, &s);
    text_format(s.summary, sizeof(s.summary),
                "PLAN %s  %s: %s removed from the record, %" PRIu64 " of them %s at no other site",
                f->hash, f->store, COUNT(f->messages, "message is", "messages are"),
                f->sole_messages, f->sole_messages == 1 ? "is" : "are");
    for (unsigned i = 0; i < f->sums.n; i++) {
        const struct store_sum *x = &f->sums.of[i];
        if (is_it(f, i)) {
            screen_line(&s, "  %s: %s, %s", x->shard_name,
                        COUNT(x->mailboxes, "mailbox", "mailboxes"),
                        COUNT(x->messages, "message", "messages"));
        }
    }
    if (!asked) {
        screen_message(&s, "NOT_CONFIRMED", SEVERITY_YELLOW, f->store,
                       "nothing was done: neither --apply nor --confirm was given", "");
        s.severity = SEVERITY_YELLOW;
    }
    screen_note(&s, "undo: start its feed, which reports everything again");
    screen_note(&s, "to do it: clusterctl store forget %s --apply %s --reason TEXT", f->store,
                f->hash);
    return ctl_finish(f->c, &s, asked ? EXIT_HEALTHY : EXIT_NOT_CONFIRMED);
}

static enum status submit(struct forgetting *f, const struct store_sum *x, enum exit_code *out_code)
{
    Mq__RequestHeader header = MQ__REQUEST_HEADER__INIT;
    Mq__Command command = MQ__COMMAND__INIT;
    Mq__StoreForget body = MQ__STORE_FORGET__INIT;
    Mq__Result *result;
    body.store = (char *)(uintptr_t)f->store;
    body.reason = (char *)(uintptr_t)f->c->arguments.options.reason;
    command.body_case = MQ__COMMAND__BODY_STORE_FORGET;
    command.store_forget = &body;
    header.shard = x->shard;
    text_format(f->c->doing, sizeof(f->c->doing), "store %s in shard %s", f->store, x->shard_name);
    enum status s = ctl_submit(f->c, &header, &command, CALL_REPEAT, &f->answer, &result, out_code);
    if (s == OK) {
        mq__result__free_unpacked(result, NULL);
    }
    return s;
}

static enum exit_code carry_out(struct forgetting *f)
{
    struct screen s;
    enum exit_code code = EXIT_HEALTHY;
    uint64_t messages = f->messages;
    screen_init(&s, "store_forgotten");
    fill(f, &s);
    for (unsigned i = 0; i < f->sums.n; i++) {
        if (is_it(f, i) && submit(f, &f->sums.of[i], &code) != OK) {
            screen_deinit(&s);
            return code;
        }
    }
    while (f->shards > 0 && caller_now_ms() + LOOK_MS < f->c->deadline_at_ms) {
        if (look(f, &code) != OK) {
            screen_deinit(&s);
            return code;
        }
        (void)poll(NULL, 0, f->shards > 0 ? LOOK_MS : 0);
    }
    text_format(s.summary, sizeof(s.summary),
                f->shards == 0 ? "%s is removed from the record, with %s"
                               : "%s is being removed from the record, with %s. clusterctl store "
                                 "list shows what is left",
                f->store, COUNT(messages, "message", "messages"));
    return ctl_finish(f->c, &s, f->shards == 0 ? EXIT_HEALTHY : EXIT_TIMED_OUT);
}

static enum exit_code run_with(struct forgetting *f)
{
    const struct options *o = &f->c->arguments.options;
    enum exit_code code;
    if (o->confirm != NULL && strcmp(o->confirm, f->store) != 0) {
        return ctl_refuse(f->c, STATUS_NOT_CONFIRMED, "--confirm %s is not the store's name, %s",
                          o->confirm, f->store);
    }
    if (look(f, &code) != OK) {
        return code;
    }
    if (f->shards == 0) {
        return unknown(f);
    }
    if (o->apply != NULL && strcmp(o->apply, f->hash) != 0) {
        return ctl_refuse(
            f->c, STATUS_PLAN_STALE,
            "the plan has changed: its hash is now %s, not %s. Look at it again with --plan",
            f->hash, o->apply);
    }
    return o->apply != NULL || o->confirm != NULL ? carry_out(f) : show_plan(f);
}

enum exit_code run_store_forget(struct ctl *c)
{
    struct forgetting f = {.c = c, .store = c->arguments.args[0]};
    c->hint = "stop its feeds and wait 10 minutes. No mail queue may have the same name";
    text_format(c->doing, sizeof(c->doing), "store %s", f.store);
    enum exit_code code = run_with(&f);
    store_sums_free(&f.sums);
    return code;
}
