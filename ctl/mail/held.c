/* clusterctl held list: the mail that stores have lost by accident, and that the record keeps until
 * somebody has looked.
 *
 * clusterctl held release [USER] accepts the loss, for a user or for all users of a store. */
#include <inttypes.h>
#include <string.h>

#include "base/clock.h"
#include "ctl/client/burst.h"
#include "ctl/client/page.h"
#include "ctl/client/plan.h"

#define HELD_MAX   1000000u
#define PLAN_LINES 20u

struct held_mailbox {
    shard_id shard;
    struct uuid guid;
    uint64_t messages;
    char user[256];
};

struct held {
    struct screen *s;        /* NULL: no rows */
    struct buffer list;      /* holds `of` */
    struct held_mailbox *of; /* by shard and user */
    size_t n, users;
    uint64_t messages;
};

static const struct column columns[] = {
    {"USER", "user", AS_IS},         {"MAILBOX", "mailbox", AS_IS},
    {"MESSAGES", "messages", AS_IS}, {"WHAT", NULL, AS_IS},
    {"SINCE", NULL, AS_IS},          {"STORE", "store", AS_IS},
    {"SHARD", "shard", AS_IS},       {0}};

static void show_row(struct screen *s, const Mq__LossMailbox *b, const char *shard)
{
    char span[SPAN_TEXT_SIZE];
    screen_row(
        s, json_pack("{s:o, s:o, s:o, s:o, s:b, s:o, s:o, s:o}", "user", json_text(b->user),
                     "mailbox", json_text(b->name), "guid",
                     json_hex((struct bytes){b->guid.data, b->guid.len}), "messages",
                     json_u64(b->held_messages), "whole", b->whole, "since", json_time(b->held_ms),
                     "store", json_text_or_null(b->held_store), "shard", json_text(shard)));
    screen_cell(s, "WHAT", "%s", b->whole ? "the folder is gone" : "messages are gone");
    screen_cell(s, "SINCE", "%s", age_format(clock_wall_ms(&clock_system), b->held_ms, span));
}

static enum status take(struct ctl *c, struct held *h, const Mq__LossMailbox *b,
                        const Mq__LayoutShard *shard)
{
    const char *user = c->arguments.args[0], *store = c->arguments.options.store;
    struct held_mailbox x = {.shard = shard->shard, .messages = b->held_messages};
    if ((user != NULL && strcmp(user, b->user) != 0) ||
        (store != NULL && strcmp(store, b->held_store) != 0)) {
        return OK;
    }
    if (h->s != NULL) {
        show_row(h->s, b, shard->name);
    }
    snprintf(x.user, sizeof(x.user), "%s", b->user);
    if (b->guid.len == sizeof(x.guid.bytes)) {
        memcpy(x.guid.bytes, b->guid.data, b->guid.len);
    }
    if (h->n == HELD_MAX || buffer_append(&h->list, &x, sizeof(x)) != OK) {
        return ctl_refuse(c, STATUS_TOO_BIG, "there are too many: name a user");
    }
    h->of = (void *)h->list.data;
    h->users += h->n == 0 || strcmp(h->of[h->n - 1].user, b->user) != 0;
    h->messages += x.messages;
    h->n++;
    return OK;
}

static enum status read_shard(struct ctl *c, const Mq__LayoutShard *shard, void *arg)
{
    Mq__QueryLoss body = MQ__QUERY_LOSS__INIT;
    Mq__Query query = QUERY_OF(LOSS, loss, &body);
    struct pages p = {.c = c, .shard = shard->shard, .query = &query};
    body.held = true;
    while (pages_next(&p)) {
        for (size_t i = 0; i < p.page->n_loss_mailboxes && p.status == OK; i++) {
            p.status = take(c, arg, p.page->loss_mailboxes[i], shard);
        }
    }
    return pages_end(&p);
}

enum status run_held_list(struct ctl *c)
{
    struct held h = {.s = ctl_screen(c, "held")};
    screen_table(h.s, "held", columns);
    enum status status = ctl_each_shard(c, read_shard, &h);
    screen_summary(
        h.s, h.n == 0 ? "no deletion is held" : "%s in %s of %s %s store, and kept in the record",
        COUNT(h.messages, "message", "messages"), COUNT(h.n, "mailbox", "mailboxes"),
        COUNT(h.users, "user", "users"),
        h.messages == 1 ? "is missing in its" : "are missing in their");
    if (h.n > 0) {
        screen_note(h.s,
                    "if the mail is still on the disk, repair the mail server: it is reported "
                    "again by itself");
        screen_note(h.s, "if it is lost there, and should not be: clusterctl repair USER --plan");
        screen_note(h.s, "if it was deleted on purpose: clusterctl held release USER --plan");
    }
    buffer_deinit(&h.list);
    return status;
}

/* ---- release ---- */

static void show_users(const struct held *h, struct screen *s)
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

static enum status release_make(struct plan *p, void *arg)
{
    struct held *h = arg;
    if (ctl_each_shard(p->c, read_shard, h) != OK) {
        return p->c->error.status;
    }
    if (h->n == 0) {
        return ctl_refuse(p->c, STATUS_NOT_FOUND, "no deletion of %s is held", p->name);
    }
    for (size_t i = 0; i < h->n; i++) {
        char guid[UUID_TEXT_SIZE];
        uuid_format(&h->of[i].guid, guid);
        plan_add_text(p, h->of[i].user);
        plan_add_text(p, guid);
        plan_add_number(p, h->of[i].messages);
    }
    screen_set(p->s, "users", json_u64(h->users));
    screen_set(p->s, "mailboxes", json_u64(h->n));
    screen_set(p->s, "messages", json_u64(h->messages));
    screen_summary(p->s, "%s: %s in %s of %s %s out of the record", p->name,
                   COUNT(h->messages, "message", "messages"), COUNT(h->n, "mailbox", "mailboxes"),
                   COUNT(h->users, "user", "users"), h->messages == 1 ? "goes" : "go");
    show_users(h, p->s);
    screen_note(
        p->s,
        "the copies then delete this mail, too. For 7 days clusterctl undelete can bring it "
        "back");
    screen_note(p->s,
                "first wait for each repair of these users that clusterctl copy status shows");
    return OK;
}

static enum status release_apply(struct plan *p, void *arg)
{
    struct held *h = arg;
    Mq__MailboxAttributes body = MQ__MAILBOX_ATTRIBUTES__INIT;
    Mq__Command command = COMMAND_OF(MAILBOX_ATTRIBUTES, mailbox_attributes, &body);
    struct burst b = {.c = p->c};
    body.release = true;
    for (struct held_mailbox *x = h->of; b.status == OK && x < h->of + h->n; x++) {
        body.user = x->user;
        body.mailbox = (ProtobufCBinaryData){sizeof(x->guid.bytes), x->guid.bytes};
        (void)burst_add(&b, x->user, x->shard, &command.base);
    }
    screen_summary(p->s, "the deletion of %s in %s is accepted",
                   COUNT(h->messages, "message", "messages"), COUNT(h->n, "mailbox", "mailboxes"));
    return burst_end(&b);
}

enum status run_held_release(struct ctl *c)
{
    static const struct plan_ops ops = {"held_release", release_make, release_apply};
    struct held h = {0};
    if (c->arguments.args_n == 0 && c->arguments.options.store == NULL) {
        return ctl_refuse(c, STATUS_INVALID, "name a user, or a store with --store");
    }
    enum status s = plan_run(c, &ops, &h);
    buffer_deinit(&h.list);
    return s;
}
