/* clusterctl held list: the mail that stores have lost by accident, and that the record keeps until
 * somebody has looked.
 *
 * clusterctl held release [USER] accepts the loss, for a user or for all users of a store. A new
 * person under an old name looks like such an accident, unless the feeds have seen the name vanish.
 * So for a named user whose INBOX the home has lost, the command ends the old account. */
#include <inttypes.h>
#include <string.h>

#include "base/clock.h"
#include "ctl/client/burst.h"
#include "ctl/client/page.h"
#include "ctl/client/plan.h"
#include "ctl/mail/home.h"
#include "proto/states.h"

#define HELD_MAX   1000000u
#define PLAN_LINES 20u

struct held_mailbox {
    shard_id shard;
    struct uuid guid;
    uint64_t messages;
    char user[256];
};

/* The owner whom a name may have had before. */
struct former {
    const char *user; /* borrowed */
    char home[NAME_SIZE];
    bool exists;           /* the name has, or had, an INBOX that the home lacks */
    bool has_ended;        /* the account, as the record has it */
    bool is_moving;        /* a takeover waits for the decision */
    uint32_t absences;     /* Home.absences */
    uint64_t ended_ms;     /* mail from after this time is the new person's */
    struct uuid successor; /* the INBOX of the new person; zero: the home has reported none */
    uint64_t messages, mailboxes;
};

struct held {
    struct screen *s;        /* NULL: no rows */
    struct buffer list;      /* holds `of` */
    struct held_mailbox *of; /* by shard and user */
    size_t n, users;
    uint64_t messages;
    struct former former;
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

/* ---- a former owner ---- */

static const Mq__StoreCursor *cursor_of(const Mq__Mailbox *m, const char *store)
{
    for (size_t i = 0; i < m->n_stores; i++) {
        if (m->stores[i]->present && strcmp(m->stores[i]->store, store) == 0) {
            return m->stores[i];
        }
    }
    return NULL;
}

/* A failover replays the mail from after ended_ms to the new person, and holds older mail. The name
 * has changed its owner before the doubt, or else before the last report. The feeds follow only an
 * end that is later than the last one. */
static enum status former_find(struct ctl *c, struct former *f)
{
    Mq__QueryMailboxes body = MQ__QUERY_MAILBOXES__INIT;
    Mq__Query query = QUERY_OF(MAILBOXES, mailboxes, &body);
    struct pages p = {.c = c, .user = f->user, .query = &query};
    uint64_t doubt_ms = 0, reported_ms = 0, last_ms = 0;
    body.user = (char *)(uintptr_t)f->user;
    while (pages_next(&p) && p.page->home != NULL) {
        const Mq__Home *h = p.page->home;
        struct uuid lost = uuid_of(h->inbox.data, h->inbox.len);
        struct uuid successor = uuid_of(h->successor.data, h->successor.len);
        last_ms = h->ended_ms;
        snprintf(f->home, sizeof(f->home), "%s", h->store);
        f->absences = h->absences;
        f->has_ended = h->account == ACCOUNT_ENDED;
        f->is_moving = h->next[0] != '\0' && h->stage != MOVE_WAITS;
        f->exists |= h->doubted;
        doubt_ms = !h->doubted ? 0 : h->unsure_ms > h->since_ms ? h->unsure_ms : h->since_ms;
        reported_ms = h->since_ms > reported_ms ? h->since_ms : reported_ms;
        for (size_t i = 0; i < p.page->n_mailboxes; i++) {
            const Mq__Mailbox *m = p.page->mailboxes[i];
            const Mq__StoreCursor *home = cursor_of(m, h->store);
            struct uuid guid = uuid_of(m->guid.data, m->guid.len);
            bool is_inbox = strcmp(m->name, "INBOX") == 0;
            /* An INBOX from after the last end has stranded mail of the present owner. */
            f->exists |= is_inbox && home == NULL && h->account == ACCOUNT_OPEN &&
                         !uuid_equal(&guid, &successor) &&
                         (h->ended_ms == 0 || m->uidvalidity * UINT64_C(1000) < h->ended_ms);
            f->mailboxes++;
            if (is_inbox && home != NULL && !uuid_equal(&guid, &lost)) {
                f->successor = guid;
            } else {
                f->messages += m->messages;
            }
            if (home != NULL && home->reported_ms > reported_ms) {
                reported_ms = home->reported_ms;
            }
        }
    }
    f->ended_ms = doubt_ms != 0 ? doubt_ms : reported_ms;
    f->ended_ms = f->ended_ms > last_ms ? f->ended_ms : last_ms + 1;
    return pages_end(&p);
}

static void former_plan(struct plan *p, const struct former *f)
{
    plan_add_text(p, f->user);
    plan_add_number(p, f->absences);
    screen_set(p->s, "users", json_u64(1));
    screen_set(p->s, "mailboxes", json_u64(f->mailboxes));
    screen_set(p->s, "messages", json_u64(f->messages));
    screen_summary(
        p->s,
        "%s: a new person has this name, and gets none of the mail that the home lacks (up to %s)",
        p->name, COUNT(f->messages, "message", "messages"));
    screen_note(p->s,
                "the old copy goes to the kept mail, and expires there. No undelete brings it "
                "back");
    screen_note(p->s, "if another user may lack that mail, the copy stays, and status names it");
    screen_note(p->s, "the new person can read all mail that the home has under this name now");
    screen_note(p->s, "if this name is to get the mail back, stop here: clusterctl %s %s --plan",
                f->is_moving ? "failover --user" : "repair", text_word(f->user, "USER"));
}

/* Each command drops only some mailboxes, and the last one counts an absence. */
static enum status former_end(struct plan *p, const struct former *f)
{
    Mq__Account account = MQ__ACCOUNT__INIT;
    Mq__HomeConfirm body = MQ__HOME_CONFIRM__INIT;
    Mq__Command command = COMMAND_OF(HOME_CONFIRM, home_confirm, &body);
    struct uuid successor = f->successor;
    account.state = ACCOUNT_ENDED;
    account.successor = (ProtobufCBinaryData){sizeof(successor), successor.bytes};
    account.ended_ms = f->ended_ms;
    account.unsure = true;
    body.user = (char *)(uintptr_t)f->user;
    body.store = (char *)(uintptr_t)f->home;
    body.word = HOME_TELLS;
    body.account = &account;
    screen_summary(p->s, "the account of the former owner of %s has ended", p->name);
    for (uint64_t tries = 0; tries <= f->mailboxes; tries++) {
        struct burst b = {.c = p->c};
        struct former now = {.user = f->user};
        (void)burst_add(&b, f->user, BURST_BY_USER, &command.base);
        if (burst_end(&b) != OK || former_find(p->c, &now) != OK) {
            return p->c->error.status;
        }
        if (now.absences != f->absences || now.has_ended || now.mailboxes == 0) {
            return OK;
        }
    }
    return ctl_refuse(p->c, STATUS_BUSY, "the account has not ended yet. Repeat the command");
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
    h->former.user = p->c->arguments.args[0];
    if (h->n == 0 && h->former.user != NULL && former_find(p->c, &h->former) != OK) {
        return p->c->error.status;
    }
    if (h->former.exists) {
        former_plan(p, &h->former);
        return OK;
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
    if (h->former.exists) {
        return former_end(p, &h->former);
    }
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
