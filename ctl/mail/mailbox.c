/* clusterctl mailbox list, show, changes, touch: what the cluster holds of a user's mailboxes. */
#include "ctl/mail/mailbox.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "ctl/client/page.h"

/* ---- list ---- */

static const struct column list_columns[] = {{"MAILBOX", "name", AS_IS},
                                             {"MESSAGES", "messages", AS_IS},
                                             {"MISSING", NULL, AS_IS},
                                             {"UNSEEN", "unseen", AS_IS},
                                             {"SIZE", "size_bytes", AS_SIZE},
                                             {"UIDVALIDITY", "uidvalidity", AS_IS},
                                             {"UIDNEXT", "uidnext", AS_IS},
                                             {"MODSEQ", "highestmodseq", AS_IS},
                                             {"CHANGE", "change", AS_IS},
                                             {"GUID", "guid", WIDE_ONLY},
                                             {0}};

/* MISSING counts the messages that the store furthest behind lacks. It is "-" if only one store has
 * the mailbox. */
static void list_row(const Mq__Mailbox *m, struct screen *s)
{
    uint64_t most = 0;
    for (size_t i = 0; i < m->n_stores; i++) {
        uint64_t has = m->stores[i]->messages;
        most = has < m->messages && m->messages - has > most ? m->messages - has : most;
    }
    screen_row(s, mailbox_json(m));
    screen_cell(s, "MISSING", m->n_stores > 1 ? "%" PRIu64 : "-", most);
}

enum status run_mailbox_list(struct ctl *c)
{
    Mq__QueryMailboxes body = MQ__QUERY_MAILBOXES__INIT;
    Mq__Query query = QUERY_OF(MAILBOXES, mailboxes, &body);
    struct pages p = {.c = c, .user = c->arguments.args[0], .query = &query};
    uint64_t left = ctl_limit(c);
    body.user = (char *)c->arguments.args[0];
    ctl_doing(c, "user %s", body.user);
    struct screen *s = ctl_screen(c, "mailboxes");
    screen_set(s, "user", json_text(body.user));
    screen_table(s, "mailboxes", list_columns);
    while ((body.limit = pages_rows(left)) > 0 && pages_next(&p)) {
        for (size_t i = 0; i < p.page->n_mailboxes; i++) {
            list_row(p.page->mailboxes[i], s);
        }
        left -= p.page->n_mailboxes < left ? p.page->n_mailboxes : left;
    }
    screen_summary(s, "%s", COUNT(s->rows_n, "mailbox", "mailboxes"));
    return pages_end(&p);
}

/* ---- show ---- */

static void show_head(const Mq__Mailbox *m, struct screen *s)
{
    char guid[40], size[SPAN_TEXT_SIZE];
    hex_format((struct bytes){m->guid.data, m->guid.len}, guid, sizeof(guid));
    screen_summary(s, "%s of %s: %s, %" PRIu64 " unseen, %s", m->name, m->user,
                   COUNT(m->messages, "message", "messages"), m->unseen,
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
    screen_set(s, "mailbox", mailbox_json(m));
}

static const struct column message_columns[] = {{"UID", "uid", AS_IS},
                                                {"MODSEQ", "modseq", AS_IS},
                                                {"SIZE", "size_bytes", AS_IS},
                                                {"FLAGS", NULL, AS_IS},
                                                {"STORES", NULL, AS_IS},
                                                {"GUID", "guid", WIDE_ONLY},
                                                {0}};

static void message_row(const Mq__MessageRow *row, struct screen *s)
{
    char flags[600];
    if (row->message != NULL) {
        flags_format(row->message, flags, sizeof(flags));
        screen_row(s, message_json(row));
        screen_cell(s, "FLAGS", "%s", flags);
        screen_cell(s, "STORES", "%zu", row->n_stores);
    }
}

static enum status show_messages(struct ctl *c, const Mq__Mailbox *m, struct screen *s)
{
    Mq__QueryMessages body = MQ__QUERY_MESSAGES__INIT;
    Mq__Query query = QUERY_OF(MESSAGES, messages, &body);
    struct pages p = {.c = c, .user = c->arguments.args[0], .query = &query};
    uint64_t left = ctl_limit(c);
    screen_table(s, "messages", message_columns);
    body.user = m->user;
    body.mailbox = m->guid;
    while ((body.limit = pages_rows(left)) > 0 && pages_next(&p)) {
        for (size_t i = 0; i < p.page->n_messages; i++) {
            message_row(p.page->messages[i], s);
        }
        left -= p.page->n_messages < left ? p.page->n_messages : left;
    }
    return pages_end(&p);
}

/* Finds the mailbox by name, or by GUID if the argument is 32 hex digits. The result holds exactly
 * one mailbox. */
static enum status mailbox_get(struct ctl *c, Mq__QueryResult **out_result)
{
    Mq__QueryMailbox body = MQ__QUERY_MAILBOX__INIT;
    Mq__Query query = QUERY_OF(MAILBOX, mailbox, &body);
    struct uuid guid;
    const char *name = c->arguments.args[1];
    body.user = (char *)c->arguments.args[0];
    ctl_doing(c, "mailbox %s of %s", name, body.user);
    if (uuid_parse(name, &guid)) {
        body.mailbox = (ProtobufCBinaryData){sizeof(guid.bytes), guid.bytes};
    } else {
        body.name = (char *)name;
    }
    enum status s = ctl_query(c, body.user, 0, &query, out_result);
    if (s == OK && (*out_result)->n_mailboxes == 0) {
        mq__query_result__free_unpacked(*out_result, NULL);
        return ctl_refuse(c, STATUS_NOT_FOUND, "%s has no mailbox %s", body.user, name);
    }
    return s;
}

enum status run_mailbox_show(struct ctl *c)
{
    Mq__QueryResult *result;
    if (c->arguments.options.output == OUTPUT_CSV && !c->arguments.options.messages) {
        return ctl_usage(c, "without --messages there is no table to write as csv");
    }
    if (mailbox_get(c, &result) != OK) {
        return c->error.status;
    }
    struct screen *s = ctl_screen(c, "mailbox");
    show_head(result->mailboxes[0], s);
    enum status status =
        c->arguments.options.messages ? show_messages(c, result->mailboxes[0], s) : OK;
    mq__query_result__free_unpacked(result, NULL);
    return status;
}

/* ---- changes ---- */

static const struct column change_columns[] = {{"CHANGE", "change", AS_IS},
                                               {"UID", "uid", AS_IS},
                                               {"WHAT", NULL, AS_IS},
                                               {"FLAGS", NULL, AS_IS},
                                               {0}};

static void change_row(const Mq__Change *change, struct screen *s)
{
    char flags[600] = "";
    const Mq__Message *m = change->row != NULL ? change->row->message : NULL;
    if (m != NULL) {
        flags_format(m, flags, sizeof(flags));
    }
    screen_row(s, json_pack("{s:o, s:I, s:b, s:o}", "change", json_u64(change->change), "uid",
                            (json_int_t)change->uid, "expunged", change->expunged, "message",
                            change->row != NULL ? message_json(change->row) : json_null()));
    screen_cell(s, "WHAT", "%s", change->expunged ? "expunged" : "present");
    screen_cell(s, "FLAGS", "%s", flags);
}

/* Reads --since, and refuses a change number that the mailbox no longer remembers. */
static enum status since_of(struct ctl *c, const Mq__Mailbox *m, uint64_t *out_since)
{
    const char *text = c->arguments.options.since;
    *out_since = m->horizon;
    if (text != NULL && !setting_parse_integer(text, out_since)) {
        return ctl_usage(c, "--since %s: this is not a change number", text);
    }
    if (*out_since > m->change) {
        return ctl_refuse(c, STATUS_INVALID, "the mailbox is at change %" PRIu64 " only",
                          m->change);
    }
    if (*out_since < m->horizon) {
        return ctl_refuse(c, STATUS_RESYNC,
                          "changes up to %" PRIu64
                          " are no longer known. Read the whole mailbox (clusterctl mailbox "
                          "show --messages), then go on with --since %" PRIu64,
                          m->horizon, m->change);
    }
    return OK;
}

static enum status show_changes(struct ctl *c, const Mq__Mailbox *m, uint64_t since,
                                struct screen *s)
{
    Mq__QueryChanges body = MQ__QUERY_CHANGES__INIT;
    Mq__Query query = QUERY_OF(CHANGES, changes, &body);
    struct pages p = {.c = c, .user = c->arguments.args[0], .query = &query};
    uint64_t left = ctl_limit(c);
    screen_table(s, "changes", change_columns);
    body.user = m->user;
    body.mailbox = m->guid;
    body.since = since;
    while ((body.limit = pages_rows(left)) > 0 && pages_next(&p)) {
        for (size_t i = 0; i < p.page->n_changes; i++) {
            change_row(p.page->changes[i], s);
            since = p.page->changes[i]->change;
        }
        left -= p.page->n_changes < left ? p.page->n_changes : left;
    }
    bool more = p.page != NULL && p.page->more;
    if (pages_end(&p) != OK) {
        return p.status;
    }
    /* If --limit has cut the list, the next call must begin after the last row. */
    uint64_t next = more || since > m->change ? since : m->change;
    screen_set(s, "next_since", json_u64(next));
    screen_set(s, "complete", json_boolean(!more));
    screen_note(s, "%sgo on with --since %" PRIu64, more ? "there is more: " : "", next);
    return OK;
}

enum status run_mailbox_changes(struct ctl *c)
{
    Mq__QueryResult *result;
    if (mailbox_get(c, &result) != OK) {
        return c->error.status;
    }
    struct screen *s = ctl_screen(c, "mailbox_changes");
    const Mq__Mailbox *m = result->mailboxes[0];
    uint64_t since;
    screen_set(s, "mailbox", mailbox_json(m));
    enum status status = since_of(c, m, &since);
    status = status == OK ? show_changes(c, m, since, s) : status;
    screen_summary(s, "%s: change %" PRIu64 ", %s since %" PRIu64, m->name, m->change,
                   COUNT(s->rows_n, "change", "changes"), since);
    mq__query_result__free_unpacked(result, NULL);
    return status;
}

/* ---- touch ---- */

enum status run_mailbox_touch(struct ctl *c)
{
    Mq__RequestHeader header = ctl_header(c, MQ__OP__OP_TOUCH, NULL, 0);
    Mq__Touch touch = MQ__TOUCH__INIT;
    struct screen *s = ctl_screen(c, "touch");
    touch.user = (char *)c->arguments.args[0];
    touch.mailbox = (char *)(c->arguments.args_n > 1 ? c->arguments.args[1] : "");
    screen_summary(s, "the connected feeds were asked to look at %s", touch.user);
    screen_set(s, "user", json_text(touch.user));
    return ctl_call(c, &header, &touch.base, CALL_REPEAT);
}
