/* clusterctl user list, assign, show: which shard holds a user. */
#include "ctl/user.h"

#include <fnmatch.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "ctl/caller.h"
#include "ctl/page.h"

#define TELL_MS_MAX 1000u

static const char *shard_name(struct ctl *c, uint32_t shard)
{
    const Mq__Founding *f = c->founding_result != NULL ? c->founding_result->founding : NULL;
    for (size_t i = 0; f != NULL && i < f->n_shards; i++) {
        if (f->shards[i]->shard == shard) {
            return f->shards[i]->name;
        }
    }
    return "?";
}

enum status user_assign(struct ctl *c, struct user_assignment *w, struct call_answer *a,
                        Mq__AdminResult **out_result, enum exit_code *out_code)
{
    Mq__Admin admin = MQ__ADMIN__INIT;
    Mq__AdminUserAssign assign = MQ__ADMIN_USER_ASSIGN__INIT;
    enum status s = ctl_shard(c, w->shard, &w->to, out_code);
    if (s != OK) {
        return s;
    }
    if (w->to->shard == SHARD_DIRECTORY) {
        *out_code = ctl_refuse(c, STATUS_INVALID,
                               "the directory cannot hold %s: name another shard", w->what);
        return STATUS_INVALID;
    }
    assign.user = (char *)w->user;
    assign.shard = w->to->shard;
    assign.priority = (char *)(w->priority != NULL ? w->priority : "");
    admin.body_case = MQ__ADMIN__BODY_USER_ASSIGN;
    admin.user_assign = &assign;
    return ctl_admin(c, SHARD_DIRECTORY, &admin, CALL_REPEAT, a, out_result, out_code);
}

void user_tell_feeds(struct ctl *c, const char *user, bool removed)
{
    Mq__RequestHeader header = MQ__REQUEST_HEADER__INIT;
    Mq__Touch touch = MQ__TOUCH__INIT;
    struct call_answer a = {0};
    struct error e = {0};
    uint8_t packed[2048];
    touch.user = (char *)user;
    touch.removed = removed;
    if (mq__touch__get_packed_size(&touch) > sizeof(packed)) {
        return;
    }
    struct bytes payload = {packed, mq__touch__pack(&touch, packed)};
    header.op = MQ__OP__OP_TOUCH;
    (void)caller_call(c->caller, &header, payload, CALL_THIS_NODE, caller_now_ms() + TELL_MS_MAX,
                      &a, &e);
}

/* ---- list ---- */

/* Adds the users of a page that match, `left` at most, and returns how many may still come. */
static uint64_t list_page(struct ctl *c, const Mq__QueryResult *page, uint64_t left,
                          struct screen *s, json_t *rows)
{
    const char *pattern = c->arguments.args_n > 0 ? c->arguments.args[0] : "*";
    for (size_t i = 0; i < page->n_users && left > 0; i++) {
        const Mq__User *u = page->users[i];
        if (strncmp(u->name, "queue/", 6) == 0 || fnmatch(pattern, u->name, 0) != 0) {
            continue; /* clusterctl queue list shows mail queues */
        }
        screen_cell(s, "%s", u->name);
        screen_cell(s, "%s", shard_name(c, u->shard));
        json_array_append_new(rows, json_pack("{s:o, s:o}", "user", json_text(u->name), "shard",
                                              json_text(shard_name(c, u->shard))));
        left--;
    }
    return left;
}

enum exit_code run_user_list(struct ctl *c)
{
    Mq__Query query = MQ__QUERY__INIT;
    Mq__QueryUsers body = MQ__QUERY_USERS__INIT;
    const Mq__Founding *f;
    struct call_answer a = {0};
    struct screen s;
    enum exit_code code;
    struct pages p = {.c = c, .user = "", .shard = SHARD_DIRECTORY, .query = &query, .answer = &a};
    uint64_t left = c->arguments.options.limit != 0 ? c->arguments.options.limit : UINT64_MAX;
    if (ctl_founding(c, &f, &code) != OK) {
        return code;
    }
    body.limit = PAGE_ROWS;
    query.body_case = MQ__QUERY__BODY_USERS;
    query.users = &body;
    screen_init(&s, "users");
    screen_columns(&s, "USER", "SHARD", NULL);
    json_t *rows = json_array();
    json_object_set_new(s.data, "users", rows);
    while (left > 0 && pages_next(&p, &code)) {
        left = list_page(c, p.page, left, &s, rows);
    }
    if (pages_end(&p) != OK) {
        screen_deinit(&s);
        return code;
    }
    ctl_source(c, &s, &a);
    snprintf(s.summary, sizeof(s.summary), "%s", COUNT(json_array_size(rows), "user", "users"));
    return ctl_finish(c, &s, EXIT_HEALTHY);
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
static enum exit_code assign_all(struct ctl *c, struct user_assignment *w)
{
    char line[USER_LINE_BYTES];
    struct call_answer a = {0};
    struct screen s;
    enum exit_code code = EXIT_HEALTHY;
    uint64_t n = 0;
    while (user_next_line(line)) {
        Mq__AdminResult *result;
        w->user = line;
        text_format(c->doing, sizeof(c->doing), "user %s, after %" PRIu64 " others", line, n);
        if (user_assign(c, w, &a, &result, &code) != OK) {
            return code;
        }
        mq__admin_result__free_unpacked(result, NULL);
        user_tell_feeds(c, line, false);
        n++;
    }
    screen_init(&s, "users");
    ctl_source(c, &s, &a);
    text_format(s.summary, sizeof(s.summary), "%s assigned to %s", COUNT(n, "user is", "users are"),
                w->shard);
    json_object_set_new(s.data, "assigned", json_u64(n));
    return ctl_finish(c, &s, EXIT_HEALTHY);
}

enum exit_code run_user_assign(struct ctl *c)
{
    Mq__AdminResult *result;
    struct call_answer a = {0};
    struct screen s;
    enum exit_code code;
    struct user_assignment w = {.user = c->arguments.args[0],
                                .shard = c->arguments.args[1],
                                .priority = c->arguments.options.priority,
                                .what = "users"};
    if (strcmp(w.user, "-") == 0) {
        return assign_all(c, &w);
    }
    text_format(c->doing, sizeof(c->doing), "user %s", w.user);
    if (user_assign(c, &w, &a, &result, &code) != OK) {
        return code;
    }
    user_tell_feeds(c, w.user, false);
    screen_init(&s, "user");
    ctl_source(c, &s, &a);
    text_format(s.summary, sizeof(s.summary), "%s is assigned to %s%s%s", w.user, w.to->name,
                result->text[0] != '\0' ? ": " : "", result->text);
    json_object_set_new(s.data, "user", json_text(w.user));
    json_object_set_new(s.data, "shard", json_text(w.to->name));
    mq__admin_result__free_unpacked(result, NULL);
    return ctl_finish(c, &s, EXIT_HEALTHY);
}

enum exit_code run_user_show(struct ctl *c)
{
    Mq__Query query = MQ__QUERY__INIT;
    Mq__QueryUser body = MQ__QUERY_USER__INIT;
    Mq__QueryResult *result;
    const Mq__Founding *f;
    struct call_answer a = {0};
    struct screen s;
    enum exit_code code;
    const char *user = c->arguments.args[0];
    if (ctl_founding(c, &f, &code) != OK) {
        return code;
    }
    text_format(c->doing, sizeof(c->doing), "user %s", user);
    body.user = (char *)user;
    query.body_case = MQ__QUERY__BODY_USER;
    query.user = &body;
    if (ctl_query(c, "", SHARD_DIRECTORY, &query, &a, &result, &code) != OK) {
        return code;
    }
    if (result->n_users == 0) {
        code = ctl_refuse(c, STATUS_NOT_FOUND,
                          "there is no user %s. To make one: clusterctl user assign %s SHARD", user,
                          text_word(user, "USER"));
    } else {
        const Mq__User *u = result->users[0];
        screen_init(&s, "user");
        ctl_source(c, &s, &a);
        text_format(s.summary, sizeof(s.summary), "%s: shard %s%s%s%s", u->name,
                    shard_name(c, u->shard), u->priority[0] != '\0' ? ", priority " : "",
                    u->priority,
                    u->owner_applied
                        ? ""
                        : ", but the shard does not know this user yet (assign the user again)");
        json_object_set_new(s.data, "user", json_text(u->name));
        json_object_set_new(s.data, "shard", json_text(shard_name(c, u->shard)));
        json_object_set_new(s.data, "priority", json_text(u->priority));
        json_object_set_new(s.data, "flags", json_integer(u->flags));
        code = ctl_finish(c, &s, EXIT_HEALTHY);
    }
    mq__query_result__free_unpacked(result, NULL);
    return code;
}
