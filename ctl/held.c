/* clusterctl held list: the mail that stores have lost on a large scale, and that the record keeps
 * until somebody has looked.
 *
 * clusterctl held release [USER]: accepts it, for a user or for all users of a store.
 *
 *   --plan                       what would go, with a hash over it
 *   --apply HASH --reason TEXT   the same, if it is still that much
 *   --confirm NAME --reason TEXT
 *
 * The command accepts the deletions of one mailbox after the other. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/hash.h"
#include "base/text.h"
#include "ctl/commands.h"
#include "ctl/page.h"
#include "ctl/store.h"

#define HASH_TEXT_SIZE 17
#define HELD_MAX       1000000u
#define ROOM_FIRST     64u
#define PLAN_LINES     20u

struct held_mailbox {
    shard_id shard;
    struct uuid guid;
    uint64_t messages;
    char user[256];
};

struct held {
    struct ctl *c;
    const char *user, *store; /* NULL: any */
    struct call_answer answer;
    struct held_mailbox *of; /* owned; by shard and user */
    size_t n, users;
    uint64_t messages, hash;
    struct screen *s; /* NULL: no rows */
    json_t *rows;
};

static enum status add(struct held *h, const Mq__LossMailbox *b, shard_id shard,
                       enum exit_code *out_code)
{
    if (h->n == 0 || (h->n >= ROOM_FIRST && (h->n & (h->n - 1)) == 0)) { /* 64, 128, 256... */
        size_t room = h->n == 0 ? ROOM_FIRST : 2 * h->n;
        struct held_mailbox *more = h->n >= HELD_MAX ? NULL : realloc(h->of, room * sizeof(*more));
        if (more == NULL) {
            *out_code = ctl_refuse(h->c, STATUS_TOO_BIG, "there are too many: name a user");
            return STATUS_TOO_BIG;
        }
        h->of = more;
    }
    h->users += h->n == 0 || strcmp(h->of[h->n - 1].user, b->user) != 0;
    struct held_mailbox *x = &h->of[h->n++];
    *x = (struct held_mailbox){.shard = shard, .messages = b->held_messages};
    snprintf(x->user, sizeof(x->user), "%s", b->user);
    if (b->guid.len == sizeof(x->guid.bytes)) {
        memcpy(x->guid.bytes, b->guid.data, b->guid.len);
    }
    h->messages += x->messages;
    h->hash = hash_bytes(h->hash, x->user, strlen(x->user) + 1);
    h->hash = hash_bytes(h->hash, x->guid.bytes, sizeof(x->guid.bytes));
    h->hash = hash_bytes(h->hash, &x->messages, sizeof(x->messages));
    return OK;
}

static void show_row(struct held *h, const Mq__LossMailbox *b, const char *shard)
{
    char span[SPAN_TEXT_SIZE];
    uint64_t now_ms = clock_wall_ms(&clock_system);
    uint64_t since_ms = now_ms > b->held_ms ? now_ms - b->held_ms : 0;
    screen_cell(h->s, "%s", b->user);
    screen_cell(h->s, "%s", b->name);
    screen_cell(h->s, "%" PRIu64, b->held_messages);
    screen_cell(h->s, "%s", b->whole ? "the folder is gone" : "some messages");
    screen_cell(h->s, "%s", span_format(since_ms, span));
    screen_cell(h->s, "%s", b->held_store[0] != '\0' ? b->held_store : "?");
    screen_cell(h->s, "%s", shard);
    json_array_append_new(
        h->rows,
        json_pack("{s:o, s:o, s:o, s:o, s:b, s:o, s:o, s:o}", "user", json_text(b->user), "mailbox",
                  json_text(b->name), "guid", json_hex((struct bytes){b->guid.data, b->guid.len}),
                  "messages", json_u64(b->held_messages), "whole", b->whole, "since",
                  json_time(b->held_ms), "store", json_text(b->held_store), "shard",
                  json_text(shard)));
}

static enum status take(struct held *h, const Mq__LossMailbox *b, const Mq__FoundingShard *shard,
                        enum exit_code *out_code)
{
    if ((h->user != NULL && strcmp(h->user, b->user) != 0) ||
        (h->store != NULL && strcmp(h->store, b->held_store) != 0)) {
        return OK;
    }
    if (h->s != NULL) {
        show_row(h, b, shard->name);
    }
    return add(h, b, shard->shard, out_code);
}

static enum status walk_shard(struct held *h, const Mq__FoundingShard *shard,
                              enum exit_code *out_code)
{
    Mq__Query query = MQ__QUERY__INIT;
    Mq__QueryLoss body = MQ__QUERY_LOSS__INIT;
    struct pages p = {.c = h->c, .shard = shard->shard, .query = &query, .answer = &h->answer};
    body.held = true;
    query.body_case = MQ__QUERY__BODY_LOSS;
    query.loss = &body;
    while (pages_next(&p, out_code)) {
        for (size_t i = 0; i < p.page->n_loss_mailboxes && p.status == OK; i++) {
            p.status = take(h, p.page->loss_mailboxes[i], shard, out_code);
        }
    }
    return pages_end(&p);
}

static enum status walk(struct held *h, enum exit_code *out_code)
{
    const Mq__Founding *f;
    struct uuid cluster = caller_cluster(h->c->caller);
    h->hash = hash_bytes(HASH_START, cluster.bytes, sizeof(cluster.bytes));
    enum status s = ctl_founding(h->c, &f, out_code);
    for (size_t i = 0; s == OK && i < f->n_shards; i++) {
        if (f->shards[i]->shard != SHARD_DIRECTORY) {
            text_format(h->c->doing, sizeof(h->c->doing), "shard %s", f->shards[i]->name);
            s = walk_shard(h, f->shards[i], out_code);
        }
    }
    h->c->doing[0] = '\0';
    return s;
}

enum exit_code run_held_list(struct ctl *c)
{
    struct screen s;
    enum exit_code code = EXIT_HEALTHY;
    struct held h = {.c = c, .s = &s, .rows = json_array()};
    h.user = c->arguments.args_n > 0 ? c->arguments.args[0] : NULL;
    h.store = c->arguments.options.store;
    screen_init(&s, "held");
    json_object_set_new(s.data, "held", h.rows);
    screen_columns(&s, "USER", "MAILBOX", "MESSAGES", "WHAT", "SINCE", "STORE", "SHARD", NULL);
    if (walk(&h, &code) != OK) {
        free(h.of);
        screen_deinit(&s);
        return code;
    }
    ctl_source(c, &s, &h.answer);
    snprintf(s.summary, sizeof(s.summary),
             h.n == 0 ? "no deletion is held" : "%s in %s of %s %s store, and kept in the record",
             COUNT(h.messages, "message", "messages"), COUNT(h.n, "mailbox", "mailboxes"),
             COUNT(h.users, "user", "users"),
             h.messages == 1 ? "is missing in its" : "are missing in their");
    if (h.n > 0) {
        screen_note(&s,
                    "if the mail is still on the disk, mend the mail server: it is reported "
                    "again by itself");
        screen_note(&s, "if it was deleted on purpose: clusterctl held release USER --plan");
    }
    free(h.of);
    return ctl_finish(c, &s, EXIT_HEALTHY);
}

/* ---- release ---- */

static enum status submit(struct held *h, const struct held_mailbox *x, enum exit_code *out_code)
{
    Mq__RequestHeader header = MQ__REQUEST_HEADER__INIT;
    Mq__Command command = MQ__COMMAND__INIT;
    Mq__MailboxAttributes body = MQ__MAILBOX_ATTRIBUTES__INIT;
    Mq__Result *result;
    body.user = (char *)(uintptr_t)x->user;
    body.mailbox =
        (ProtobufCBinaryData){sizeof(x->guid.bytes), (uint8_t *)(uintptr_t)x->guid.bytes};
    body.release = true;
    command.body_case = MQ__COMMAND__BODY_MAILBOX_ATTRIBUTES;
    command.mailbox_attributes = &body;
    header.shard = x->shard;
    text_format(h->c->doing, sizeof(h->c->doing), "user %s", x->user);
    enum status s = ctl_submit(h->c, &header, &command, CALL_REPEAT, &h->answer, &result, out_code);
    if (s == OK) {
        mq__result__free_unpacked(result, NULL);
    }
    return s;
}

static void fill(struct held *h, struct screen *s, const char *hash)
{
    ctl_source(h->c, s, &h->answer);
    json_object_set_new(s->data, "hash", json_text(hash));
    json_object_set_new(s->data, "users", json_u64(h->users));
    json_object_set_new(s->data, "mailboxes", json_u64(h->n));
    json_object_set_new(s->data, "messages", json_u64(h->messages));
}

static enum exit_code carry_out(struct held *h, const char *hash)
{
    struct screen s;
    enum exit_code code = EXIT_HEALTHY;
    for (size_t i = 0; i < h->n; i++) {
        if (submit(h, &h->of[i], &code) != OK) {
            return code;
        }
    }
    screen_init(&s, "held_released");
    fill(h, &s, hash);
    snprintf(s.summary, sizeof(s.summary), "the deletion of %s in %s is accepted",
             COUNT(h->messages, "message", "messages"), COUNT(h->n, "mailbox", "mailboxes"));
    return ctl_finish(h->c, &s, EXIT_HEALTHY);
}

static void show_users(struct held *h, struct screen *s)
{
    uint64_t messages = 0;
    size_t shown = 0;
    for (size_t i = 0; i < h->n && shown < PLAN_LINES; i++) {
        messages += h->of[i].messages;
        if (i + 1 == h->n || strcmp(h->of[i].user, h->of[i + 1].user) != 0) {
            screen_line(s, "  %s: %s", h->of[i].user, COUNT(messages, "message", "messages"));
            messages = 0;
            shown++;
        }
    }
    if (h->users > shown) {
        screen_line(s, "  and %s: clusterctl held list",
                    COUNT(h->users - shown, "more user", "more users"));
    }
}

static enum exit_code show_plan(struct held *h, const char *hash, const char *name)
{
    struct screen s;
    bool asked = h->c->arguments.options.plan;
    screen_init(&s, "held_release_plan");
    fill(h, &s, hash);
    text_format(s.summary, sizeof(s.summary), "PLAN %s  %s: %s in %s of %s %s out of the record",
                hash, name, COUNT(h->messages, "message", "messages"),
                COUNT(h->n, "mailbox", "mailboxes"), COUNT(h->users, "user", "users"),
                h->messages == 1 ? "goes" : "go");
    show_users(h, &s);
    if (!asked) {
        screen_message(&s, "NOT_CONFIRMED", SEVERITY_YELLOW, name,
                       "nothing was done: neither --apply nor --confirm was given", "");
        s.severity = SEVERITY_YELLOW;
    }
    screen_note(&s, "the mail itself is not touched: a store that still has it reports it again");
    screen_note(&s, "to do it: the same command with --apply %s --reason TEXT", hash);
    return ctl_finish(h->c, &s, asked ? EXIT_HEALTHY : EXIT_NOT_CONFIRMED);
}

static enum exit_code release(struct held *h)
{
    const struct options *o = &h->c->arguments.options;
    enum exit_code code;
    char hash[HASH_TEXT_SIZE];
    const char *name = h->user != NULL ? h->user : h->store;
    if (o->confirm != NULL && strcmp(o->confirm, name) != 0) {
        return ctl_refuse(h->c, STATUS_NOT_CONFIRMED, "--confirm %s is not the name %s", o->confirm,
                          name);
    }
    if (walk(h, &code) != OK) {
        return code;
    }
    if (h->n == 0) {
        return ctl_refuse(h->c, STATUS_NOT_FOUND, "no deletion of %s is held", name);
    }
    snprintf(hash, sizeof(hash), "%016" PRIx64, h->hash);
    if (o->apply != NULL && strcmp(o->apply, hash) != 0) {
        return ctl_refuse(h->c, STATUS_PLAN_STALE,
                          "this plan has the hash %s now, not %s: look at it again with --plan",
                          hash, o->apply);
    }
    return o->apply != NULL || o->confirm != NULL ? carry_out(h, hash) : show_plan(h, hash, name);
}

enum exit_code run_held_release(struct ctl *c)
{
    struct held h = {.c = c, .store = c->arguments.options.store};
    h.user = c->arguments.args_n > 0 ? c->arguments.args[0] : NULL;
    if (h.user == NULL && h.store == NULL) {
        return ctl_refuse(c, STATUS_INVALID, "name a user, or a store with --store");
    }
    enum exit_code code = release(&h);
    free(h.of);
    return code;
}
