/* clusterctl user remove USER: the record forgets a user, with mailboxes and dictionary entries.
 *
 * USER may be a pattern. With - the names come from standard input. The plan is about all of them.
 *
 * clusterctl user rename USER NAME: the record of USER is that of NAME from now on.
 *
 * clusterctl user move USER SHARD: a removal after which the user has that shard. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "ctl/client/burst.h"
#include "ctl/client/plan.h"
#include "ctl/mail/user.h"
#include "proto/refusal.h"
#include "proto/states.h"

#define PLAN_LINES 20u
#define USERS_MAX  100000u

struct leaver {
    uint32_t shard;
    char name[USER_BYTES_MAX + 1];
};

struct removal {
    struct plan *plan;
    struct buffer list; /* of struct leaver */
    size_t n;
    uint64_t mailboxes, messages;
};

/* ---- what would go ---- */

/* Takes the answer to a QueryUser. */
static enum status shard_in(struct ctl *c, Mq__QueryResult *result, uint32_t *out_shard)
{
    bool found = result->n_users > 0;
    *out_shard = found ? result->users[0]->shard : 0;
    mq__query_result__free_unpacked(result, NULL);
    return found ? OK : ctl_refuse(c, STATUS_NOT_FOUND, "there is no such user");
}

static enum status find_shard(struct ctl *c, const char *user, uint32_t *out_shard)
{
    Mq__QueryUser body = MQ__QUERY_USER__INIT;
    Mq__Query query = QUERY_OF(USER, user, &body);
    Mq__QueryResult *result;
    ctl_doing(c, "user %s", user);
    body.user = (char *)(uintptr_t)user;
    enum status s = ctl_query(c, "", SHARD_DIRECTORY, &query, &result);
    return s == OK ? shard_in(c, result, out_shard) : s;
}

static struct leaver *leaver_at(const struct removal *r, size_t i)
{
    return (struct leaver *)r->list.data + i;
}

static enum status take_shard(void *arg, size_t i, Mq__QueryResult *result)
{
    struct removal *r = arg;
    return shard_in(r->plan->c, result, &leaver_at(r, i)->shard);
}

/* The shard refuses these users, too. But a plan that is refused removes none of the others. */
static enum status check_ties(struct ctl *c, const Mq__UserHoldings *u)
{
    if (u->was_renamed) {
        return ctl_refuse(c, STATUS_CONFLICT, "%s: %s", u->user,
                          refusal_text(REFUSAL_USER_RENAMED));
    }
    if (u->unheard_store[0] != '\0') {
        return ctl_refuse(c, STATUS_CONFLICT,
                          "%s has not reported since %s moved or ended, and would keep the old "
                          "mail under that name. Try again after its next scan, or when it is "
                          "back. Only if it is retired: clusterctl store forget %s",
                          u->unheard_store, u->user, u->unheard_store);
    }
    if (u->home != NULL && u->home->uncopied != UNCOPIED_NONE) {
        return ctl_refuse(c, STATUS_CONFLICT,
                          "%s is disabled or renamed, and some of its mail is at one site only. "
                          "Enable it until it is copied, and try again. While its home is up, you "
                          "may remove its directory there instead",
                          u->user);
    }
    if (u->has_waiting_mail && !c->arguments.options.uncopied) {
        return ctl_refuse(c, STATUS_CONFLICT,
                          "some mail of %s is at one site only. Try again when it is copied. If "
                          "this user is excluded from copying, add --uncopied",
                          u->user);
    }
    return OK;
}

static enum status take_mail(void *arg, size_t i, Mq__QueryResult *result)
{
    struct removal *r = arg;
    struct ctl *c = r->plan->c;
    const Mq__UserHoldings *u = result->n_holdings == 1 ? result->holdings[0] : NULL;
    enum status s = u != NULL ? check_ties(c, u)
                              : ctl_refuse(c, STATUS_INTERNAL, "the node's answer cannot be read");
    if (u != NULL && s == OK) {
        r->mailboxes += u->mailboxes;
        r->messages += u->messages;
        if (i < PLAN_LINES) {
            screen_line(r->plan->s, "  %s: %s%s", u->user,
                        u->home != NULL && u->home->account == ACCOUNT_ABSENT
                            ? "absent, and its mail is not counted"
                            : COUNT(u->messages, "message", "messages"),
                        u->has_waiting_mail ? ". Some mail is at one site only" : "");
        }
        plan_add_text(r->plan, u->user);
        plan_add_number(r->plan, u->messages);
    }
    mq__query_result__free_unpacked(result, NULL);
    return s;
}

/* Reads the shard of each user, and then the mail. */
static enum status read_users(struct removal *r)
{
    Mq__QueryUser user = MQ__QUERY_USER__INIT;
    Mq__QueryHoldings holdings = MQ__QUERY_HOLDINGS__INIT;
    Mq__Query for_shard = QUERY_OF(USER, user, &user);
    Mq__Query for_mail = QUERY_OF(HOLDINGS, holdings, &holdings);
    struct burst shards = {.c = r->plan->c, .each = take_shard, .arg = r};
    struct burst mail = {.c = r->plan->c, .each = take_mail, .arg = r};
    for (size_t i = 0; shards.status == OK && i < r->n; i++) {
        user.user = leaver_at(r, i)->name;
        (void)burst_add(&shards, user.user, SHARD_DIRECTORY, &for_shard.base);
    }
    mail.status = burst_end(&shards);
    for (size_t i = 0; mail.status == OK && i < r->n; i++) {
        holdings.user = leaver_at(r, i)->name;
        (void)burst_add(&mail, holdings.user, leaver_at(r, i)->shard, &for_mail.base);
    }
    return burst_end(&mail);
}

static enum status add(struct ctl *c, struct removal *r, const char *user)
{
    struct leaver u = {0};
    snprintf(u.name, sizeof(u.name), "%s", user);
    if (r->n == USERS_MAX || buffer_append(&r->list, &u, sizeof(u)) != OK) {
        return ctl_refuse(c, STATUS_TOO_BIG, "more than %u users at once", USERS_MAX);
    }
    r->n++;
    return OK;
}

/* ---- remove ---- */

static enum status add_match(struct ctl *c, void *removal, const Mq__User *u)
{
    return add(c, removal, u->name);
}

static enum status remove_make(struct plan *p, void *arg)
{
    struct removal *r = arg;
    char line[USER_LINE_BYTES];
    bool from_input = strcmp(p->name, "-") == 0;
    bool is_pattern = strpbrk(p->name, "*?[") != NULL;
    enum status s = from_input   ? OK
                    : is_pattern ? user_each(p->c, p->name, UINT64_MAX, add_match, r)
                                 : add(p->c, r, p->name);
    if (s == OK && is_pattern && r->n == 0) {
        s = ctl_refuse(p->c, STATUS_NOT_FOUND,
                       "no user matches this pattern. clusterctl user list shows the names");
    }
    while (s == OK && from_input && user_next_line(line)) {
        s = add(p->c, r, line);
    }
    r->plan = p;
    s = s == OK ? read_users(r) : s;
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

/* to: the next shard of the users; 0: none. */
static enum status take_out(struct ctl *c, struct leaver *users, size_t n, shard_id to)
{
    Mq__AdminUserRemove body = MQ__ADMIN_USER_REMOVE__INIT;
    Mq__Admin admin = ADMIN_OF(USER_REMOVE, user_remove, &body);
    struct burst b = {.c = c, .hint = BURST_HINT_REMOVED};
    body.to = to;
    body.uncopied = c->arguments.options.uncopied;
    body.reason = (char *)(uintptr_t)c->arguments.options.reason;
    for (size_t i = 0; b.status == OK && i < n; i++) {
        body.user = users[i].name;
        body.shard = users[i].shard;
        (void)burst_add(&b, body.user, SHARD_DIRECTORY, &admin.base);
    }
    return burst_end(&b);
}

static enum status remove_apply(struct plan *p, void *arg)
{
    struct removal *r = arg;
    screen_summary(p->s, "%s removed from the record", COUNT(r->n, "user is", "users are"));
    return take_out(p->c, (struct leaver *)r->list.data, r->n, 0);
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
        "choose another name. Only if a mail host has reported this same user by the new "
        "name: clusterctl user remove that name, then rename";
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
    return s != OK || u.shard == to->shard ? s : take_out(c, &u, 1, to->shard);
}
