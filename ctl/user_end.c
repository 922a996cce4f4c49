/* clusterctl user remove USER: the record forgets a user, with mailboxes and dictionary entries.
 *
 *   --plan                       what would go, with a hash over it
 *   --apply HASH --reason TEXT   the same, if it is still that much
 *   --confirm USER --reason TEXT
 *
 * With - for USER the names come from standard input, and the plan is about all of them.
 *
 * clusterctl user rename USER NAME: the record of USER is that of NAME from now on.
 *
 * clusterctl user move USER SHARD: a removal after which the user has that shard. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "base/text.h"
#include "ctl/page.h"
#include "ctl/user.h"

#define HASH_TEXT_SIZE 17
#define PLAN_LINES     20u
#define USERS_MAX      100000u
#define ROOM_FIRST     64u

struct leaver {
    uint32_t shard;
    uint64_t mailboxes, messages;
    char name[USER_BYTES_MAX + 1];
};

struct removal {
    struct ctl *c;
    struct call_answer answer;
    struct leaver *of; /* owned */
    size_t n;
    uint64_t mailboxes, messages, hash;
};

/* ---- what would go ---- */

static enum status find_shard(struct ctl *c, const char *user, struct call_answer *a,
                              uint32_t *out_shard, enum exit_code *out_code)
{
    Mq__Query query = MQ__QUERY__INIT;
    Mq__QueryUser body = MQ__QUERY_USER__INIT;
    Mq__QueryResult *result;
    text_format(c->doing, sizeof(c->doing), "user %s", user);
    body.user = (char *)(uintptr_t)user;
    query.body_case = MQ__QUERY__BODY_USER;
    query.user = &body;
    enum status s = ctl_query(c, "", SHARD_DIRECTORY, &query, a, &result, out_code);
    if (s != OK) {
        return s;
    }
    if (result->n_users == 0) {
        *out_code = ctl_refuse(c, STATUS_NOT_FOUND, "there is no such user");
        s = STATUS_NOT_FOUND;
    } else {
        *out_shard = result->users[0]->shard;
    }
    mq__query_result__free_unpacked(result, NULL);
    return s;
}

static enum status count_mail(struct removal *r, struct leaver *u, enum exit_code *out_code)
{
    Mq__Query query = MQ__QUERY__INIT;
    Mq__QueryMailboxes body = MQ__QUERY_MAILBOXES__INIT;
    struct pages p = {.c = r->c, .user = u->name, .query = &query, .answer = &r->answer};
    body.user = u->name;
    query.body_case = MQ__QUERY__BODY_MAILBOXES;
    query.mailboxes = &body;
    while (pages_next(&p, out_code)) {
        for (size_t i = 0; i < p.page->n_mailboxes; i++) {
            u->messages += p.page->mailboxes[i]->messages;
        }
        u->mailboxes += p.page->n_mailboxes;
    }
    return pages_end(&p);
}

static enum status add(struct removal *r, const char *user, enum exit_code *out_code)
{
    if (r->n == 0 || (r->n >= ROOM_FIRST && (r->n & (r->n - 1)) == 0)) { /* 64, 128, 256... */
        size_t room = r->n == 0 ? ROOM_FIRST : 2 * r->n;
        struct leaver *more = r->n >= USERS_MAX ? NULL : realloc(r->of, room * sizeof(*more));
        if (more == NULL) {
            *out_code = ctl_refuse(r->c, STATUS_TOO_BIG, "more than %u users at once", USERS_MAX);
            return STATUS_TOO_BIG;
        }
        r->of = more;
    }
    struct leaver *u = &r->of[r->n];
    memset(u, 0, sizeof(*u));
    snprintf(u->name, sizeof(u->name), "%s", user);
    enum status s = find_shard(r->c, u->name, &r->answer, &u->shard, out_code);
    s = s == OK ? count_mail(r, u, out_code) : s;
    if (s == OK) {
        r->n++;
        r->mailboxes += u->mailboxes;
        r->messages += u->messages;
        r->hash = hash_bytes(r->hash, u->name, strlen(u->name) + 1);
        r->hash = hash_bytes(r->hash, &u->messages, sizeof(u->messages));
    }
    return s;
}

static enum status collect(struct removal *r, const char *user, enum exit_code *out_code)
{
    char line[USER_LINE_BYTES];
    struct uuid cluster = caller_cluster(r->c->caller);
    enum status s = OK;
    r->hash = hash_bytes(HASH_START, cluster.bytes, sizeof(cluster.bytes));
    if (strcmp(user, "-") != 0) {
        return add(r, user, out_code);
    }
    while (s == OK && user_next_line(line)) {
        s = add(r, line, out_code);
    }
    return s;
}

/* ---- remove ---- */

static void fill(struct removal *r, struct screen *s, const char *hash)
{
    ctl_source(r->c, s, &r->answer);
    json_object_set_new(s->data, "hash", json_text(hash));
    json_object_set_new(s->data, "users", json_u64(r->n));
    json_object_set_new(s->data, "mailboxes", json_u64(r->mailboxes));
    json_object_set_new(s->data, "messages", json_u64(r->messages));
}

static enum exit_code show_plan(struct removal *r, const char *hash)
{
    struct screen s;
    bool asked = r->c->arguments.options.plan;
    screen_init(&s, "user_remove_plan");
    fill(r, &s, hash);
    snprintf(s.summary, sizeof(s.summary), "PLAN %s  %s out of the record, with %s in %s", hash,
             COUNT(r->n, "user goes", "users go"), COUNT(r->messages, "message", "messages"),
             COUNT(r->mailboxes, "mailbox", "mailboxes"));
    for (size_t i = 0; i < r->n && i < PLAN_LINES; i++) {
        screen_line(&s, "  %s: %s", r->of[i].name, COUNT(r->of[i].messages, "message", "messages"));
    }
    if (r->n > PLAN_LINES) {
        screen_line(&s, "  and %s", COUNT(r->n - PLAN_LINES, "more user", "more users"));
    }
    if (!asked) {
        screen_message(&s, "NOT_CONFIRMED", SEVERITY_YELLOW, r->c->arguments.args[0],
                       "nothing was done: neither --apply nor --confirm was given", "");
        s.severity = SEVERITY_YELLOW;
    }
    screen_note(&s,
                "the mail itself is not touched: a mail host that has it reports it again, and "
                "the user gets a shard by the rules of users.shard");
    screen_note(&s, "to do it: the same command with --apply %s --reason TEXT", hash);
    return ctl_finish(r->c, &s, asked ? EXIT_HEALTHY : EXIT_NOT_CONFIRMED);
}

/* to: the user's next shard; 0: none. */
static enum status take_out(struct removal *r, struct leaver *u, shard_id to,
                            enum exit_code *out_code)
{
    Mq__Admin admin = MQ__ADMIN__INIT;
    Mq__AdminUserRemove body = MQ__ADMIN_USER_REMOVE__INIT;
    Mq__AdminResult *result;
    body.user = u->name;
    body.shard = u->shard;
    body.to = to;
    body.reason = (char *)(uintptr_t)r->c->arguments.options.reason;
    admin.body_case = MQ__ADMIN__BODY_USER_REMOVE;
    admin.user_remove = &body;
    text_format(r->c->doing, sizeof(r->c->doing), "user %s", u->name);
    enum status s =
        ctl_admin(r->c, SHARD_DIRECTORY, &admin, CALL_REPEAT, &r->answer, &result, out_code);
    if (s == OK) {
        mq__admin_result__free_unpacked(result, NULL);
        user_tell_feeds(r->c, u->name, true);
    }
    return s;
}

static enum exit_code carry_out(struct removal *r, const char *hash)
{
    struct screen s;
    enum exit_code code;
    for (size_t i = 0; i < r->n; i++) {
        if (take_out(r, &r->of[i], 0, &code) != OK) {
            return code;
        }
    }
    screen_init(&s, "users_removed");
    fill(r, &s, hash);
    snprintf(s.summary, sizeof(s.summary), "%s removed from the record",
             COUNT(r->n, "user is", "users are"));
    return ctl_finish(r->c, &s, EXIT_HEALTHY);
}

static enum exit_code remove_users(struct removal *r)
{
    const struct options *o = &r->c->arguments.options;
    const char *user = r->c->arguments.args[0];
    char hash[HASH_TEXT_SIZE];
    enum exit_code code;
    if (o->confirm != NULL && strcmp(o->confirm, user) != 0) {
        return ctl_refuse(r->c, STATUS_NOT_CONFIRMED, "--confirm %s is not the user's name, %s",
                          o->confirm, user);
    }
    if (collect(r, user, &code) != OK) {
        return code;
    }
    snprintf(hash, sizeof(hash), "%016" PRIx64, r->hash);
    if (o->apply != NULL && strcmp(o->apply, hash) != 0) {
        return ctl_refuse(r->c, STATUS_PLAN_STALE,
                          "this plan has the hash %s now, not %s: look at it again with --plan",
                          hash, o->apply);
    }
    return o->apply != NULL || o->confirm != NULL ? carry_out(r, hash) : show_plan(r, hash);
}

enum exit_code run_user_remove(struct ctl *c)
{
    struct removal r = {.c = c};
    enum exit_code code = remove_users(&r);
    free(r.of);
    return code;
}

/* ---- rename ---- */

enum exit_code run_user_rename(struct ctl *c)
{
    Mq__Admin admin = MQ__ADMIN__INIT;
    Mq__AdminUserRename body = MQ__ADMIN_USER_RENAME__INIT;
    Mq__AdminResult *result;
    struct call_answer a = {0};
    struct screen s;
    enum exit_code code;
    body.user = (char *)(uintptr_t)c->arguments.args[0];
    body.to = (char *)(uintptr_t)c->arguments.args[1];
    admin.body_case = MQ__ADMIN__BODY_USER_RENAME;
    admin.user_rename = &body;
    c->hint =
        "if a mail host has already reported the new name: clusterctl user remove it, then "
        "rename";
    if (find_shard(c, body.user, &a, &body.shard, &code) != OK ||
        ctl_admin(c, SHARD_DIRECTORY, &admin, CALL_REPEAT, &a, &result, &code) != OK) {
        return code;
    }
    mq__admin_result__free_unpacked(result, NULL);
    screen_init(&s, "user_renamed");
    ctl_source(c, &s, &a);
    text_format(s.summary, sizeof(s.summary), "the record of %s is that of %s now", body.user,
                body.to);
    json_object_set_new(s.data, "user", json_text(body.to));
    json_object_set_new(s.data, "before", json_text(body.user));
    return ctl_finish(c, &s, EXIT_HEALTHY);
}

/* ---- move ---- */

enum exit_code run_user_move(struct ctl *c)
{
    struct removal r = {.c = c};
    struct leaver u = {0};
    struct screen s;
    const Mq__FoundingShard *to;
    enum exit_code code;
    if (ctl_shard(c, c->arguments.args[1], &to, &code) != OK) {
        return code;
    }
    if (to->shard == SHARD_DIRECTORY) {
        return ctl_usage(c, "the directory holds no users. See clusterctl shards");
    }
    snprintf(u.name, sizeof(u.name), "%s", c->arguments.args[0]);
    if (find_shard(c, u.name, &r.answer, &u.shard, &code) == OK &&
        (u.shard == to->shard || take_out(&r, &u, to->shard, &code) == OK)) {
        screen_init(&s, "user_moved");
        ctl_source(c, &s, &r.answer);
        text_format(s.summary, sizeof(s.summary),
                    "%s is in shard %s. The feeds report the mail there", u.name, to->name);
        code = ctl_finish(c, &s, EXIT_HEALTHY);
    }
    return code;
}
