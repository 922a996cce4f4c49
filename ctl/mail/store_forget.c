/* clusterctl store forget STORE: a mail store that is not there any more goes out of the record of
 * every shard that knows it.
 *
 * Each shard does it by itself, in steps. The command looks until no shard knows the store. */
#include <inttypes.h>
#include <poll.h>
#include <string.h>

#include "base/clock.h"
#include "base/suggestion.h"
#include "ctl/client/plan.h"
#include "ctl/mail/store.h"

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
    body.store = (char *)p->name;
    body.reason = (char *)c->arguments.options.reason;
    for (unsigned i = 0; s == OK && i < sums->n; i++) {
        if (strcmp(sums->of[i].store, body.store) == 0) {
            ctl_doing(c, "store %s in shard %s", body.store, sums->of[i].shard_name);
            s = ctl_submit(c, NULL, sums->of[i].shard, &command);
        }
    }
    while (s == OK && left && caller_now_ms() + LOOK_MS < c->deadline_at_ms) {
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
