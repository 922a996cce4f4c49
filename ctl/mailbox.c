/* clusterctl mailbox list, show, changes, touch: what the cluster holds of a user's mailboxes. */
#include "ctl/mailbox.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "ctl/page.h"

static uint64_t limit_of(const struct ctl *c)
{
    return c->arguments.options.limit != 0 ? c->arguments.options.limit : UINT64_MAX;
}

/* ---- list ---- */

/* Messages that the store furthest behind has not; "-" when only one has the mailbox. */
static void missing_cell(const Mq__Mailbox *m, struct screen *s)
{
    uint64_t most = 0;
    for (size_t i = 0; i < m->n_stores; i++) {
        uint64_t has = m->stores[i]->messages;
        most = has < m->messages && m->messages - has > most ? m->messages - has : most;
    }
    if (m->n_stores > 1) {
        screen_cell(s, "%" PRIu64, most);
    } else {
        screen_cell(s, "-");
    }
}

static void list_row(const Mq__Mailbox *m, struct screen *s, json_t *rows)
{
    char guid[40], size[SPAN_TEXT_SIZE];
    hex_format((struct bytes){m->guid.data, m->guid.len}, guid, sizeof(guid));
    screen_cell(s, "%s", m->name);
    screen_cell(s, "%" PRIu64, m->messages);
    missing_cell(m, s);
    screen_cell(s, "%" PRIu64, m->unseen);
    screen_cell(s, "%s", size_format(m->bytes, size));
    screen_cell(s, "%u", m->uidvalidity);
    screen_cell(s, "%u", m->uidnext);
    screen_cell(s, "%" PRIu64, m->highestmodseq);
    screen_cell(s, "%" PRIu64, m->change);
    screen_cell(s, "%s", guid);
    json_array_append_new(rows, mailbox_json(m));
}

enum exit_code run_mailbox_list(struct ctl *c)
{
    Mq__Query query = MQ__QUERY__INIT;
    Mq__QueryMailboxes body = MQ__QUERY_MAILBOXES__INIT;
    struct call_answer a = {0};
    struct screen s;
    enum exit_code code = EXIT_HEALTHY;
    struct pages p = {.c = c, .user = c->arguments.args[0], .query = &query, .answer = &a};
    uint64_t left = limit_of(c);
    body.user = (char *)c->arguments.args[0];
    text_format(c->doing, sizeof(c->doing), "user %s", body.user);
    query.body_case = MQ__QUERY__BODY_MAILBOXES;
    query.mailboxes = &body;
    screen_init(&s, "mailboxes");
    screen_columns(&s, "MAILBOX", "MESSAGES", "MISSING", "UNSEEN", "SIZE", "UIDVALIDITY", "UIDNEXT",
                   "MODSEQ", "CHANGE", NULL);
    screen_column_wide(&s, "GUID");
    json_t *rows = json_array();
    json_object_set_new(s.data, "user", json_text(body.user));
    json_object_set_new(s.data, "mailboxes", rows);
    while ((body.limit = pages_rows(left)) > 0 && pages_next(&p, &code)) {
        for (size_t i = 0; i < p.page->n_mailboxes; i++) {
            list_row(p.page->mailboxes[i], &s, rows);
        }
        left -= p.page->n_mailboxes < left ? p.page->n_mailboxes : left;
    }
    if (pages_end(&p) != OK) {
        screen_deinit(&s);
        return code;
    }
    ctl_source(c, &s, &a);
    snprintf(s.summary, sizeof(s.summary), "%s",
             COUNT(s.cells_n / s.columns_n, "mailbox", "mailboxes"));
    return ctl_finish(c, &s, EXIT_HEALTHY);
}

/* ---- show ---- */

static void show_head(const Mq__Mailbox *m, struct screen *s)
{
    char guid[40], size[SPAN_TEXT_SIZE];
    hex_format((struct bytes){m->guid.data, m->guid.len}, guid, sizeof(guid));
    text_format(s->summary, sizeof(s->summary), "%s of %s: %s, %" PRIu64 " unseen, %s", m->name,
                m->user, COUNT(m->messages, "message", "messages"), m->unseen,
                size_format(m->bytes, size));
    screen_line(s,
                "GUID %s, UIDVALIDITY %u, UIDNEXT %u, HIGHESTMODSEQ %" PRIu64 ", change %" PRIu64
                " (changes known since %" PRIu64 ")%s",
                guid, m->uidvalidity, m->uidnext, m->highestmodseq, m->change, m->horizon,
                m->subscribed ? ", subscribed" : "");
    for (size_t i = 0; i < m->n_stores; i++) {
        const Mq__StoreCursor *cursor = m->stores[i];
        uint64_t missing =
            m->messages - (cursor->messages < m->messages ? cursor->messages : m->messages);
        screen_line(s,
                    "store %s%s: %s, %" PRIu64 " missing; reported up to MODSEQ %" PRIu64
                    " (UIDVALIDITY %u, UIDNEXT %u)%s",
                    cursor->store, cursor->lead ? " (the record follows it)" : "",
                    COUNT(cursor->messages, "message", "messages"), missing, cursor->modseq,
                    cursor->uidvalidity, cursor->uidnext,
                    cursor->in_progress ? ", a report is under way" : "");
    }
    json_object_set_new(s->data, "mailbox", mailbox_json(m));
}

static void message_row(const Mq__MessageRow *row, struct screen *s, json_t *rows)
{
    char flags[600], guid[140];
    const Mq__Message *m = row->message;
    if (m == NULL) {
        return;
    }
    flags_format(m, flags, sizeof(flags));
    hex_format((struct bytes){m->guid.data, m->guid.len}, guid, sizeof(guid));
    screen_cell(s, "%u", m->uid);
    screen_cell(s, "%" PRIu64, m->modseq);
    screen_cell(s, "%" PRIu64, m->size);
    screen_cell(s, "%s", flags);
    screen_cell(s, "%zu", row->n_stores);
    screen_cell(s, "%s", guid);
    json_array_append_new(rows, message_json(row));
}

static enum status show_messages(struct ctl *c, const Mq__Mailbox *m, struct screen *s,
                                 enum exit_code *out_code)
{
    Mq__Query query = MQ__QUERY__INIT;
    Mq__QueryMessages body = MQ__QUERY_MESSAGES__INIT;
    struct call_answer a = {0};
    struct pages p = {.c = c, .user = c->arguments.args[0], .query = &query, .answer = &a};
    uint64_t left = limit_of(c);
    json_t *rows = json_array();
    json_object_set_new(s->data, "messages", rows);
    screen_columns(s, "UID", "MODSEQ", "SIZE", "FLAGS", "STORES", NULL);
    screen_column_wide(s, "GUID");
    body.user = m->user;
    body.mailbox = m->guid;
    query.body_case = MQ__QUERY__BODY_MESSAGES;
    query.messages = &body;
    while ((body.limit = pages_rows(left)) > 0 && pages_next(&p, out_code)) {
        for (size_t i = 0; i < p.page->n_messages; i++) {
            message_row(p.page->messages[i], s, rows);
        }
        left -= p.page->n_messages < left ? p.page->n_messages : left;
    }
    return pages_end(&p);
}

/* By name, or by GUID when it is 32 hex digits. The result holds exactly one mailbox. */
static enum status mailbox_get(struct ctl *c, struct call_answer *a, Mq__QueryResult **out_result,
                               enum exit_code *out_code)
{
    Mq__Query query = MQ__QUERY__INIT;
    Mq__QueryMailbox body = MQ__QUERY_MAILBOX__INIT;
    struct uuid guid;
    const char *name = c->arguments.args[1];
    body.user = (char *)c->arguments.args[0];
    text_format(c->doing, sizeof(c->doing), "mailbox %s of %s", name, body.user);
    if (uuid_parse(name, &guid)) {
        body.mailbox = (ProtobufCBinaryData){sizeof(guid.bytes), guid.bytes};
    } else {
        body.name = (char *)name;
    }
    query.body_case = MQ__QUERY__BODY_MAILBOX;
    query.mailbox = &body;
    enum status s = ctl_query(c, body.user, 0, &query, a, out_result, out_code);
    if (s == OK && (*out_result)->n_mailboxes == 0) {
        mq__query_result__free_unpacked(*out_result, NULL);
        *out_code = ctl_refuse(c, STATUS_NOT_FOUND, "%s has no mailbox %s", body.user, name);
        return STATUS_NOT_FOUND;
    }
    return s;
}

enum exit_code run_mailbox_show(struct ctl *c)
{
    Mq__QueryResult *result;
    struct call_answer a = {0};
    struct screen s;
    enum exit_code code;
    if (c->arguments.options.output == OUTPUT_CSV && !c->arguments.options.messages) {
        return ctl_usage(c, "without --messages there is no table to write as csv");
    }
    if (mailbox_get(c, &a, &result, &code) != OK) {
        return code;
    }
    screen_init(&s, "mailbox");
    ctl_source(c, &s, &a);
    show_head(result->mailboxes[0], &s);
    enum status status =
        c->arguments.options.messages ? show_messages(c, result->mailboxes[0], &s, &code) : OK;
    mq__query_result__free_unpacked(result, NULL);
    if (status != OK) {
        screen_deinit(&s);
        return code;
    }
    return ctl_finish(c, &s, EXIT_HEALTHY);
}

/* ---- changes ---- */

static void change_row(const Mq__Change *change, struct screen *s, json_t *rows)
{
    char flags[600] = "";
    const Mq__Message *m = change->row != NULL ? change->row->message : NULL;
    if (m != NULL) {
        flags_format(m, flags, sizeof(flags));
    }
    screen_cell(s, "%" PRIu64, change->change);
    screen_cell(s, "%u", change->uid);
    screen_cell(s, "%s", change->expunged ? "expunged" : "present");
    screen_cell(s, "%s", flags);
    json_array_append_new(
        rows, json_pack("{s:o, s:I, s:b, s:o}", "change", json_u64(change->change), "uid",
                        (json_int_t)change->uid, "expunged", change->expunged, "message",
                        change->row != NULL ? message_json(change->row) : json_null()));
}

/* From where: within what the mailbox still knows. */
static enum status since_of(struct ctl *c, const Mq__Mailbox *m, uint64_t *out_since,
                            enum exit_code *out_code)
{
    const char *text = c->arguments.options.since;
    *out_since = m->horizon;
    if (text != NULL && !setting_parse_integer(text, out_since)) {
        *out_code = ctl_usage(c, "--since %s: this is not a change number", text);
        return STATUS_INVALID;
    }
    if (*out_since > m->change) {
        *out_code =
            ctl_refuse(c, STATUS_INVALID, "the mailbox is at change %" PRIu64 " only", m->change);
        return STATUS_INVALID;
    }
    if (*out_since < m->horizon) {
        *out_code = ctl_refuse(c, STATUS_RESYNC,
                               "changes up to %" PRIu64
                               " are no longer known. Read the whole mailbox (clusterctl mailbox "
                               "show --messages), then go on with --since %" PRIu64,
                               m->horizon, m->change);
        return STATUS_RESYNC;
    }
    return OK;
}

static enum status show_changes(struct ctl *c, const Mq__Mailbox *m, uint64_t since,
                                struct screen *s, enum exit_code *out_code)
{
    Mq__Query query = MQ__QUERY__INIT;
    Mq__QueryChanges body = MQ__QUERY_CHANGES__INIT;
    struct call_answer a = {0};
    struct pages p = {.c = c, .user = c->arguments.args[0], .query = &query, .answer = &a};
    uint64_t left = limit_of(c);
    json_t *rows = json_array();
    json_object_set_new(s->data, "changes", rows);
    body.user = m->user;
    body.mailbox = m->guid;
    body.since = since;
    query.body_case = MQ__QUERY__BODY_CHANGES;
    query.changes = &body;
    while ((body.limit = pages_rows(left)) > 0 && pages_next(&p, out_code)) {
        for (size_t i = 0; i < p.page->n_changes; i++) {
            change_row(p.page->changes[i], s, rows);
            since = p.page->changes[i]->change;
        }
        left -= p.page->n_changes < left ? p.page->n_changes : left;
    }
    bool more = p.page != NULL && p.page->more;
    if (pages_end(&p) != OK) {
        return p.status;
    }
    /* Cut by --limit: the rest comes behind the last row. */
    uint64_t next = more || since > m->change ? since : m->change;
    json_object_set_new(s->data, "next_since", json_u64(next));
    json_object_set_new(s->data, "complete", json_boolean(!more));
    screen_note(s, "%sgo on with --since %" PRIu64, more ? "there is more: " : "", next);
    return OK;
}

enum exit_code run_mailbox_changes(struct ctl *c)
{
    Mq__QueryResult *result;
    struct call_answer a = {0};
    struct screen s;
    enum exit_code code;
    if (mailbox_get(c, &a, &result, &code) != OK) {
        return code;
    }
    screen_init(&s, "mailbox_changes");
    ctl_source(c, &s, &a);
    screen_columns(&s, "CHANGE", "UID", "WHAT", "FLAGS", NULL);
    const Mq__Mailbox *m = result->mailboxes[0];
    uint64_t since;
    json_object_set_new(s.data, "mailbox", mailbox_json(m));
    enum status status = since_of(c, m, &since, &code);
    status = status == OK ? show_changes(c, m, since, &s, &code) : status;
    text_format(s.summary, sizeof(s.summary), "%s: change %" PRIu64 ", %s since %" PRIu64, m->name,
                m->change, COUNT(s.cells_n / s.columns_n, "change", "changes"), since);
    mq__query_result__free_unpacked(result, NULL);
    if (status != OK) {
        screen_deinit(&s);
        return code;
    }
    return ctl_finish(c, &s, EXIT_HEALTHY);
}

/* ---- touch ---- */

enum status mailbox_touch(struct ctl *c, const char *user, const char *mailbox,
                          struct call_answer *a, enum exit_code *out_code)
{
    Mq__RequestHeader header = MQ__REQUEST_HEADER__INIT;
    Mq__Touch touch = MQ__TOUCH__INIT;
    uint8_t packed[2048];
    touch.user = (char *)user;
    touch.mailbox = (char *)mailbox;
    if (mq__touch__get_packed_size(&touch) > sizeof(packed)) {
        *out_code = ctl_usage(c, "the names are too long");
        return STATUS_TOO_BIG;
    }
    struct bytes payload = {packed, mq__touch__pack(&touch, packed)};
    header.op = MQ__OP__OP_TOUCH;
    return ctl_call(c, &header, payload, CALL_REPEAT, a, out_code);
}

enum exit_code run_mailbox_touch(struct ctl *c)
{
    struct call_answer a = {0};
    struct screen s;
    enum exit_code code;
    const char *user = c->arguments.args[0];
    if (mailbox_touch(c, user, c->arguments.args_n > 1 ? c->arguments.args[1] : "", &a, &code) !=
        OK) {
        return code;
    }
    screen_init(&s, "touch");
    ctl_source(c, &s, &a);
    text_format(s.summary, sizeof(s.summary), "the connected feeds were asked to look at %s", user);
    json_object_set_new(s.data, "user", json_text(user));
    return ctl_finish(c, &s, EXIT_HEALTHY);
}
