/* clusterctl user list, assign, show: which shard holds a user. */
#include "ctl/mail/user.h"

#include <fnmatch.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "ctl/client/burst.h"
#include "ctl/client/page.h"

#define BOUND_SIZE 200

static const char *shard_name(struct ctl *c, uint32_t shard)
{
    const Mq__LayoutShard *s = layout_shard(c->layout_result->layout, shard);
    return s != NULL ? s->name : "?";
}

/* Finds the shard, and fills in all but the user. */
static enum status prepare(struct ctl *c, struct user_assignment *w, Mq__AdminUserAssign *out_body)
{
    enum status s = ctl_shard(c, w->shard, &w->to);
    if (s != OK) {
        return s;
    }
    if (w->to->shard == SHARD_DIRECTORY) {
        return ctl_refuse(c, STATUS_INVALID, "the directory cannot hold %s: name another shard",
                          w->what);
    }
    out_body->shard = w->to->shard;
    out_body->priority = (char *)(w->priority != NULL ? w->priority : "");
    return OK;
}

enum status user_assign(struct ctl *c, struct user_assignment *w, Mq__AdminResult **out_result)
{
    Mq__AdminUserAssign assign = MQ__ADMIN_USER_ASSIGN__INIT;
    Mq__Admin admin = ADMIN_OF(USER_ASSIGN, user_assign, &assign);
    enum status s = prepare(c, w, &assign);
    assign.user = (char *)w->user;
    return s == OK ? ctl_admin(c, SHARD_DIRECTORY, &admin, CALL_REPEAT, out_result) : s;
}

/* By themselves the feeds notice a new user only later. If nobody hears this, nothing is lost. */
static void tell_feeds(struct ctl *c, const char *user)
{
    Mq__RequestHeader header = MQ__REQUEST_HEADER__INIT;
    Mq__Touch touch = MQ__TOUCH__INIT;
    touch.user = (char *)user;
    header.op = MQ__OP__OP_TOUCH;
    ctl_tell(c, &header, &touch.base);
}

/* ---- list ---- */

/* The names are sorted, so only those with the plain beginning of the pattern need to be read. The
 * bounds change the last letter of that beginning, and so they stay valid UTF-8. */
static void narrow(Mq__QueryUsers *q, const char *pattern, char after[BOUND_SIZE],
                   char until[BOUND_SIZE])
{
    int n = 0;
    while (n < BOUND_SIZE - 2 && pattern[n] > ' ' && pattern[n] < '~' &&
           strchr("*?[\\", pattern[n]) == NULL) {
        n++;
    }
    if (n > 0) {
        snprintf(q->after = after, BOUND_SIZE, "%.*s%c~", n - 1, pattern, pattern[n - 1] - 1);
        snprintf(q->until = until, BOUND_SIZE, "%.*s%c", n - 1, pattern, pattern[n - 1] + 1);
    }
}

enum status user_each(struct ctl *c, const char *pattern, uint64_t left,
                      enum status (*each)(struct ctl *c, void *arg, const Mq__User *u), void *arg)
{
    Mq__QueryUsers body = MQ__QUERY_USERS__INIT;
    Mq__Query query = QUERY_OF(USERS, users, &body);
    char after[BOUND_SIZE], until[BOUND_SIZE];
    struct pages p = {.c = c, .user = "", .shard = SHARD_DIRECTORY, .query = &query};
    body.limit = PAGE_ROWS;
    narrow(&body, pattern, after, until);
    while (left > 0 && pages_next(&p)) {
        for (size_t i = 0; i < p.page->n_users && left > 0 && p.status == OK; i++) {
            const Mq__User *u = p.page->users[i];
            /* clusterctl queue list shows mail queues. */
            if (strncmp(u->name, "queue/", 6) != 0 && fnmatch(pattern, u->name, 0) == 0) {
                p.status = each(c, arg, u);
                left--;
            }
        }
    }
    return pages_end(&p);
}

static enum status list_user(struct ctl *c, void *screen, const Mq__User *u)
{
    screen_row(screen, json_pack("{s:o, s:o}", "user", json_text(u->name), "shard",
                                 json_text(shard_name(c, u->shard))));
    return OK;
}

enum status run_user_list(struct ctl *c)
{
    static const struct column columns[] = {
        {"USER", "user", AS_IS}, {"SHARD", "shard", AS_IS}, {0}};
    const Mq__Layout *f;
    if (ctl_layout(c, &f) != OK) {
        return c->error.status;
    }
    struct screen *s = ctl_screen(c, "users");
    screen_table(s, "users", columns);
    enum status status = user_each(c, c->arguments.args_n > 0 ? c->arguments.args[0] : "*",
                                   ctl_limit(c), list_user, s);
    screen_summary(s, "%s", COUNT(s->rows_n, "user", "users"));
    return status;
}

/* ---- assign ---- */

bool user_next_line(char line[USER_LINE_BYTES])
{
    do {
        if (fgets(line, USER_LINE_BYTES, stdin) == NULL) {
            return false;
        }
        line[strcspn(line, "\r\n")] = '\0';
    } while (line[0] == '\0');
    return true;
}

/* The names come from standard input. The first that fails ends it; what was assigned stays. */
static enum status assign_all(struct ctl *c, struct user_assignment *w)
{
    char line[USER_LINE_BYTES];
    Mq__AdminUserAssign assign = MQ__ADMIN_USER_ASSIGN__INIT;
    Mq__Admin admin = ADMIN_OF(USER_ASSIGN, user_assign, &assign);
    struct burst b = {.c = c, .hint = BURST_HINT_ASSIGNED, .status = prepare(c, w, &assign)};
    uint64_t n = 0;
    assign.user = line;
    for (; b.status == OK && user_next_line(line); n++) {
        (void)burst_add(&b, line, SHARD_DIRECTORY, &admin.base);
    }
    if (burst_end(&b) != OK) {
        return b.status;
    }
    struct screen *s = ctl_screen(c, "users");
    screen_summary(s, "%s assigned to %s", COUNT(n, "user is", "users are"), w->shard);
    screen_set(s, "assigned", json_u64(n));
    return OK;
}

enum status run_user_assign(struct ctl *c)
{
    Mq__AdminResult *result;
    struct user_assignment w = {.user = c->arguments.args[0],
                                .shard = c->arguments.args[1],
                                .priority = c->arguments.options.priority,
                                .what = "users"};
    if (strcmp(w.user, "-") == 0) {
        return assign_all(c, &w);
    }
    ctl_doing(c, "user %s", w.user);
    if (user_assign(c, &w, &result) != OK) {
        return c->error.status;
    }
    tell_feeds(c, w.user);
    struct screen *s = ctl_screen(c, "user");
    screen_summary(s, "%s is assigned to %s%s%s", w.user, w.to->name,
                   result->text[0] != '\0' ? ": " : "", result->text);
    screen_set(s, "user", json_text(w.user));
    screen_set(s, "shard", json_text(w.to->name));
    mq__admin_result__free_unpacked(result, NULL);
    return OK;
}

enum status run_user_show(struct ctl *c)
{
    Mq__QueryUser body = MQ__QUERY_USER__INIT;
    Mq__Query query = QUERY_OF(USER, user, &body);
    Mq__QueryResult *result;
    const Mq__Layout *f;
    const char *user = c->arguments.args[0];
    if (ctl_layout(c, &f) != OK) {
        return c->error.status;
    }
    ctl_doing(c, "user %s", user);
    body.user = (char *)user;
    if (ctl_query(c, "", SHARD_DIRECTORY, &query, &result) != OK) {
        return c->error.status;
    }
    if (result->n_users == 0) {
        mq__query_result__free_unpacked(result, NULL);
        return ctl_refuse(c, STATUS_NOT_FOUND,
                          "there is no user %s. To make one: clusterctl user assign %s SHARD", user,
                          text_word(user, "USER"));
    }
    const Mq__User *u = result->users[0];
    struct screen *s = ctl_screen(c, "user");
    screen_summary(s, "%s: shard %s%s%s%s", u->name, shard_name(c, u->shard),
                   u->priority[0] != '\0' ? ", priority " : "", u->priority,
                   u->owner_applied
                       ? ""
                       : ", but the shard does not know this user yet (the cluster repairs that)");
    screen_set(s, "user", json_text(u->name));
    screen_set(s, "shard", json_text(shard_name(c, u->shard)));
    screen_set(s, "priority", json_text(u->priority));
    screen_set(s, "flags", json_integer(u->flags));
    mq__query_result__free_unpacked(result, NULL);
    return OK;
}
