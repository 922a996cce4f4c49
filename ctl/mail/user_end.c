/* clusterctl user remove USER: the record forgets a user, with mailboxes and dictionary entries.
 *
 * With - for USER the names come from standard input, and the plan is about all of them.
 *
 * clusterctl user rename USER NAME: the record of USER is that of NAME from now on.
 *
 * clusterctl user move USER SHARD: a removal after which the user has that shard. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "ctl/client/page.h"
#include "ctl/client/plan.h"
#include "ctl/mail/user.h"

#define PLAN_LINES 20u
#define USERS_MAX  100000u

struct leaver {
    uint32_t shard;
    uint64_t mailboxes, messages;
    char name[USER_BYTES_MAX + 1];
};

struct removal {
    struct buffer list; /* of struct leaver */
    size_t n;
    uint64_t mailboxes, messages;
};

/* ---- what would go ---- */

static enum status find_shard(struct ctl *c, const char *user, uint32_t *out_shard)
{
    Mq__QueryUser body = MQ__QUERY_USER__INIT;
    Mq__Query query = QUERY_OF(USER, user, &body);
    Mq__QueryResult *result;
    ctl_doing(c, "user %s", user);
    body.user = (char *)(uintptr_t)user;
    enum status s = ctl_query(c, "", SHARD_DIRECTORY, &query, &result);
    if (s != OK) {
        return s;
    }
    if (result->n_users == 0) {
        s = ctl_refuse(c, STATUS_NOT_FOUND, "there is no such user");
    } else {
        *out_shard = result->users[0]->shard;
    }
    mq__query_result__free_unpacked(result, NULL);
    return s;
}

static enum status count_mail(struct ctl *c, struct leaver *u)
{
    Mq__QueryMailboxes body = MQ__QUERY_MAILBOXES__INIT;
    Mq__Query query = QUERY_OF(MAILBOXES, mailboxes, &body);
    struct pages p = {.c = c, .user = u->name, .query = &query};
    body.user = u->name;
    while (pages_next(&p)) {
        for (size_t i = 0; i < p.page->n_mailboxes; i++) {
            u->messages += p.page->mailboxes[i]->messages;
        }
        u->mailboxes += p.page->n_mailboxes;
    }
    return pages_end(&p);
}

static enum status add(struct plan *p, struct removal *r, const char *user)
{
    struct leaver u = {0};
    snprintf(u.name, sizeof(u.name), "%s", user);
    if (find_shard(p->c, u.name, &u.shard) != OK || count_mail(p->c, &u) != OK) {
        return p->c->error.status;
    }
    if (r->n == USERS_MAX || buffer_append(&r->list, &u, sizeof(u)) != OK) {
        return ctl_refuse(p->c, STATUS_TOO_BIG, "more than %u users at once", USERS_MAX);
    }
    if (r->n++ < PLAN_LINES) {
        screen_line(p->s, "  %s: %s", u.name, COUNT(u.messages, "message", "messages"));
    }
    r->mailboxes += u.mailboxes;
    r->messages += u.messages;
    plan_add_text(p, u.name);
    plan_add_number(p, u.messages);
    return OK;
}

/* ---- remove ---- */

static enum status remove_make(struct plan *p, void *arg)
{
    struct removal *r = arg;
    char line[USER_LINE_BYTES];
    bool from_input = strcmp(p->name, "-") == 0;
    enum status s = from_input ? OK : add(p, r, p->name);
    while (s == OK && from_input && user_next_line(line)) {
        s = add(p, r, line);
    }
    if (r->n > PLAN_LINES) {
        screen_line(p->s, "  and %s", COUNT(r->n - PLAN_LINES, "more user", "more users"));
    }
    screen_set(p->s, "users", json_u64(r->n));
    screen_set(p->s, "mailboxes", json_u64(r->mailboxes));
    screen_set(p->s, "messages", json_u64(r->messages));
    screen_summary(p->s, "%s out of the record, with %s in %s",
                   COUNT(r->n, "user goes", "users go"), COUNT(r->messages, "message", "messages"),
                   COUNT(r->mailboxes, "mailbox", "mailboxes"));
    screen_note(p->s,
                "the mail itself is not touched: a mail host that has it reports it again, and "
                "the user gets a shard by the rules of users.shard");
    return s;
}

/* to: the user's next shard; 0: none. */
static enum status take_out(struct ctl *c, struct leaver *u, shard_id to)
{
    Mq__AdminUserRemove body = MQ__ADMIN_USER_REMOVE__INIT;
    Mq__Admin admin = ADMIN_OF(USER_REMOVE, user_remove, &body);
    body.user = u->name;
    body.shard = u->shard;
    body.to = to;
    body.reason = (char *)(uintptr_t)c->arguments.options.reason;
    ctl_doing(c, "user %s", u->name);
    enum status s = ctl_admin(c, SHARD_DIRECTORY, &admin, CALL_REPEAT, NULL);
    if (s == OK) {
        user_tell_feeds(c, u->name, true);
    }
    return s;
}

static enum status remove_apply(struct plan *p, void *arg)
{
    struct removal *r = arg;
    struct leaver *users = (void *)r->list.data;
    enum status s = OK;
    for (size_t i = 0; s == OK && i < r->n; i++) {
        s = take_out(p->c, &users[i], 0);
    }
    screen_summary(p->s, "%s removed from the record", COUNT(r->n, "user is", "users are"));
    return s;
}

enum status run_user_remove(struct ctl *c)
{
    static const struct plan_ops ops = {"user_remove", remove_make, remove_apply};
    struct removal r = {0};
    enum status s = plan_run(c, &ops, &r);
    buffer_deinit(&r.list);
    return s;
}

/* ---- rename ---- */

enum status run_user_rename(struct ctl *c)
{
    Mq__AdminUserRename body = MQ__ADMIN_USER_RENAME__INIT;
    Mq__Admin admin = ADMIN_OF(USER_RENAME, user_rename, &body);
    body.user = (char *)(uintptr_t)c->arguments.args[0];
    body.to = (char *)(uintptr_t)c->arguments.args[1];
    c->hint =
        "if a mail host has already reported the new name: clusterctl user remove it, then "
        "rename";
    if (find_shard(c, body.user, &body.shard) != OK ||
        ctl_admin(c, SHARD_DIRECTORY, &admin, CALL_REPEAT, NULL) != OK) {
        return c->error.status;
    }
    struct screen *s = ctl_screen(c, "user_renamed");
    screen_summary(s, "the record of %s is that of %s now", body.user, body.to);
    screen_set(s, "user", json_text(body.to));
    screen_set(s, "before", json_text(body.user));
    return OK;
}

/* ---- move ---- */

enum status run_user_move(struct ctl *c)
{
    struct leaver u = {0};
    const Mq__LayoutShard *to;
    if (ctl_shard(c, c->arguments.args[1], &to) != OK) {
        return c->error.status;
    }
    if (to->shard == SHARD_DIRECTORY) {
        return ctl_usage(c, "the directory holds no users. See clusterctl shards");
    }
    snprintf(u.name, sizeof(u.name), "%s", c->arguments.args[0]);
    screen_summary(ctl_screen(c, "user_moved"),
                   "%s is in shard %s. The feeds report the mail there", u.name, to->name);
    enum status s = find_shard(c, u.name, &u.shard);
    return s != OK || u.shard == to->shard ? s : take_out(c, &u, to->shard);
}
