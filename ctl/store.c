/* clusterctl store list: asks each shard for its stores, in pages. */
#include "ctl/store.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/text.h"
#include "ctl/page.h"

#define ROOM_FIRST 64u

static enum status add(struct ctl *c, struct store_sums *s, const Mq__FoundingShard *shard,
                       const Mq__StoreSums *from, enum exit_code *out_code)
{
    if (s->n == STORES_LISTED_MAX) {
        *out_code =
            ctl_refuse(c, STATUS_TOO_BIG, "there are more than %u stores", STORES_LISTED_MAX);
        return STATUS_TOO_BIG;
    }
    if (s->n == 0 || (s->n >= ROOM_FIRST && (s->n & (s->n - 1)) == 0)) { /* 64, 128, 256... */
        struct store_sum *more =
            realloc(s->of, (s->n == 0 ? ROOM_FIRST : 2u * s->n) * sizeof(*more));
        if (more == NULL) {
            *out_code = ctl_refuse(c, STATUS_NO_MEMORY, "out of memory");
            return STATUS_NO_MEMORY;
        }
        s->of = more;
    }
    struct store_sum *x = &s->of[s->n++];
    memset(x, 0, sizeof(*x));
    x->shard = shard->shard;
    snprintf(x->shard_name, sizeof(x->shard_name), "%s", shard->name);
    snprintf(x->store, sizeof(x->store), "%s", from->store);
    snprintf(x->site, sizeof(x->site), "%s", from->site);
    x->complete_ms = from->complete_ms;
    x->heard_ms = from->heard_ms;
    x->mailboxes = from->mailboxes;
    x->messages = from->messages;
    x->bytes = from->bytes;
    x->sole_messages = from->sole_messages;
    x->sole_bytes = from->sole_bytes;
    x->missing_messages = from->missing_messages;
    x->missing_bytes = from->missing_bytes;
    x->diverged = from->diverged;
    return OK;
}

static enum status fetch_shard(struct ctl *c, const Mq__FoundingShard *shard, bool names,
                               struct call_answer *a, struct store_sums *out_s,
                               enum exit_code *out_code)
{
    Mq__Query query = MQ__QUERY__INIT;
    Mq__QueryStores body = MQ__QUERY_STORES__INIT;
    struct pages p = {.c = c, .shard = shard->shard, .query = &query, .answer = a};
    query.body_case = MQ__QUERY__BODY_STORES;
    query.stores = &body;
    body.names = names;
    while (pages_next(&p, out_code)) {
        if (body.after == 0 && p.page->shard_sums != NULL) {
            out_s->mailboxes += p.page->shard_sums->mailboxes;
            out_s->messages += p.page->shard_sums->messages;
            out_s->bytes += p.page->shard_sums->bytes;
            out_s->held_messages += p.page->shard_sums->held_messages;
        }
        for (size_t i = 0; i < p.page->n_stores && p.status == OK; i++) {
            p.status = add(c, out_s, shard, p.page->stores[i], out_code);
        }
    }
    return pages_end(&p);
}

enum status store_sums_fetch(struct ctl *c, bool names, struct call_answer *a,
                             struct store_sums *out_s, enum exit_code *out_code)
{
    const Mq__Founding *f;
    memset(out_s, 0, sizeof(*out_s));
    enum status s = ctl_founding(c, &f, out_code);
    for (size_t i = 0; s == OK && i < f->n_shards; i++) {
        if (f->shards[i]->shard != SHARD_DIRECTORY) {
            text_format(c->doing, sizeof(c->doing), "shard %s", f->shards[i]->name);
            s = fetch_shard(c, f->shards[i], names, a, out_s, out_code);
        }
    }
    c->doing[0] = '\0';
    return s;
}

struct store_sum store_sums_of(const struct store_sums *s, const char *store)
{
    struct store_sum all = {0};
    for (unsigned i = 0; i < s->n; i++) {
        if (strcmp(s->of[i].store, store) == 0) {
            all.messages += s->of[i].messages;
            all.bytes += s->of[i].bytes;
            all.sole_messages += s->of[i].sole_messages;
            all.sole_bytes += s->of[i].sole_bytes;
        }
    }
    return all;
}

void store_sums_free(struct store_sums *s)
{
    free(s->of);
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
    return json_pack(
        "{s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "store",
        json_text(s->store), "site", s->site[0] != '\0' ? json_text(s->site) : json_null(), "shard",
        json_text(s->shard_name), "reported_up_to", json_time(s->complete_ms), "behind_seconds",
        json_seconds(s->complete_ms != 0, behind_ms(s, now_ms)), "heard", json_time(s->heard_ms),
        "mailboxes", json_count(s->mailboxes), "messages", json_count(s->messages), "size_bytes",
        json_count(s->bytes), "messages_only_there", json_count(s->sole_messages),
        "bytes_only_there", json_count(s->sole_bytes), "messages_missing",
        json_count(s->missing_messages), "bytes_missing", json_count(s->missing_bytes),
        "messages_diverged", json_count(s->diverged));
}

enum exit_code run_store_list(struct ctl *c)
{
    struct store_sums sums;
    struct call_answer a = {0};
    struct screen s;
    enum exit_code code;
    char text[SPAN_TEXT_SIZE];
    uint64_t now_ms = clock_wall_ms(&clock_system);
    if (store_sums_fetch(c, c->arguments.options.all, &a, &sums, &code) != OK) {
        store_sums_free(&sums);
        return code;
    }
    screen_init(&s, "stores");
    ctl_source(c, &s, &a);
    json_t *rows = json_array();
    screen_columns(&s, "STORE", "SITE", "SHARD", "BEHIND", "MAILBOXES", "MESSAGES", "SIZE",
                   "ONLY HERE", "MISSING", NULL);
    for (unsigned i = 0; i < sums.n; i++) {
        const struct store_sum *x = &sums.of[i];
        screen_cell(&s, "%s", x->store);
        screen_cell(&s, "%s", x->site[0] != '\0' ? x->site : "?");
        screen_cell(&s, "%s", x->shard_name);
        screen_cell(&s, "%s", store_behind(x, now_ms, text));
        screen_cell(&s, "%" PRIu64, x->mailboxes);
        screen_cell(&s, "%" PRIu64, x->messages);
        screen_cell(&s, "%s", size_format(x->bytes, text));
        screen_cell(&s, "%" PRIu64, x->sole_messages);
        screen_cell(&s, "%" PRIu64, x->missing_messages);
        json_array_append_new(rows, store_sum_json(x, now_ms));
    }
    json_object_set_new(s.data, "stores", rows);
    snprintf(s.summary, sizeof(s.summary), "%s of %s (%s)",
             COUNT(sums.messages, "message", "messages"),
             COUNT(sums.mailboxes, "mailbox", "mailboxes"), size_format(sums.bytes, text));
    store_sums_free(&sums);
    return ctl_finish(c, &s, EXIT_HEALTHY);
}
