#include "mailhost/cluster/user_record.h"

#include <string.h>

static void on_answer(struct call *c);

/* last: the page before; NULL: this is the first. */
static enum status ask_page(struct user_record *r, const Mq__QueryResult *last)
{
    Mq__Query q = MQ__QUERY__INIT;
    Mq__QueryMailboxes boxes = MQ__QUERY_MAILBOXES__INIT;
    Mq__QueryMessages messages = MQ__QUERY_MESSAGES__INIT;
    if (r->mailbox != NULL) {
        messages.user = (char *)r->user;
        messages.mailbox = (ProtobufCBinaryData){sizeof(r->mailbox->bytes),
                                                 (uint8_t *)(uintptr_t)r->mailbox->bytes};
        messages.after_uid = last != NULL ? last->messages[last->n_messages - 1]->message->uid : 0;
        messages.expunged = true;
        messages.early_ms = r->early_ms;
        messages.surplus = r->surplus != NULL ? (char *)r->surplus : messages.surplus;
        q.body_case = MQ__QUERY__BODY_MESSAGES;
        q.messages = &messages;
    } else {
        boxes.user = (char *)r->user;
        boxes.after = last != NULL ? last->mailboxes[last->n_mailboxes - 1]->guid : boxes.after;
        q.body_case = MQ__QUERY__BODY_MAILBOXES;
        q.mailboxes = &boxes;
    }
    r->call = (struct call){
        .user = r->user, .deadline_ms = USER_RECORD_MS_MAX, .done = on_answer, .arg = r};
    return call_start(&r->call, r->uplink, &q.base);
}

bool user_record_page_valid(const struct user_record *r, const Mq__QueryResult *page)
{
    for (size_t i = 0; i < page->n_messages; i++) {
        if (page->messages[i]->message == NULL) {
            return false;
        }
    }
    return !page->more || (r->mailbox != NULL ? page->n_messages : page->n_mailboxes) > 0;
}

static void on_answer(struct call *c)
{
    struct user_record *r = c->arg;
    const Mq__QueryResult *page = c->rows;
    enum status s = page == NULL || user_record_page_valid(r, page) ? c->status : STATUS_MALFORMED;
    if (s == OK && r->page(r, page) && page->more) {
        s = ask_page(r, page);
    }
    if (!c->waits) {
        r->done(r, s);
    }
}

void user_record_ask(struct user_record *r)
{
    enum status s = ask_page(r, NULL);
    if (s != OK) {
        r->done(r, s);
    }
}

enum status user_record_confirm(struct call *call, struct uplink *uplink, Mq__HomeConfirm *m)
{
    Mq__Command c = MQ__COMMAND__INIT;
    c.body_case = MQ__COMMAND__BODY_HOME_CONFIRM;
    c.home_confirm = m;
    call->user = m->user;
    return call_start(call, uplink, &c.base);
}

const Mq__StoreCursor *user_record_store(const Mq__Mailbox *m, const char *store)
{
    for (size_t i = 0; i < m->n_stores; i++) {
        if (strcmp(m->stores[i]->store, store) == 0 && m->stores[i]->present) {
            return m->stores[i];
        }
    }
    return NULL;
}

static bool is_among(char *const *stores, size_t n, const char *store)
{
    while (n > 0 && strcmp(stores[n - 1], store) != 0) {
        n--;
    }
    return n > 0;
}

bool user_record_has(const Mq__MessageRow *m, const char *store)
{
    return is_among(m->stores, m->n_stores, store);
}

bool user_record_damaged(const Mq__MessageRow *m, const char *store)
{
    return is_among(m->damaged, m->n_damaged, store);
}

static uint64_t less(uint64_t n, uint64_t by)
{
    return n > by ? n - by : 0;
}

/* A message also counts as the sole one of a store if it is damaged in the others. */
uint64_t user_record_elsewhere(const Mq__Mailbox *m, const Mq__StoreCursor *a,
                               const Mq__StoreCursor *b)
{
    uint64_t sole = 0, damaged = 0, lacked = m->messages;
    for (size_t i = 0; i < m->n_stores; i++) {
        const Mq__StoreCursor *c = m->stores[i];
        if (c == a || c == b) {
            uint64_t lacks = less(m->messages, c->messages);
            lacked = lacks < lacked ? lacks : lacked;
            damaged += c->damaged;
        } else if (c->present) {
            sole += c->sole_messages;
        }
    }
    sole = less(sole, damaged);
    return sole < lacked ? sole : lacked;
}

uint64_t user_record_beyond(const Mq__Mailbox *m, const Mq__StoreCursor *a,
                            const Mq__StoreCursor *b)
{
    bool third = false;
    for (size_t i = 0; i < m->n_stores; i++) {
        third |= m->stores[i]->present && m->stores[i] != a && m->stores[i] != b;
    }
    if (a == NULL || !third) {
        return a != NULL ? a->sole_messages : 0;
    }
    if (b == NULL) {
        return a->messages;
    }
    uint64_t n = less(m->messages + b->damaged,
                      b->messages + m->held_messages + user_record_elsewhere(m, a, b));
    return n < a->sole_messages ? a->sole_messages : n < a->messages ? n : a->messages;
}
