/* QueryMailboxes or QueryMessages, page after page. */
#include "node/bodies/user_record.h"

#include <string.h>

#include "node/local/ask.h"

#define NEW_MS 600000u

static void on_answer(struct client_request *request);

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
        q.body_case = MQ__QUERY__BODY_MESSAGES;
        q.messages = &messages;
    } else {
        boxes.user = (char *)r->user;
        boxes.after = last != NULL ? last->mailboxes[last->n_mailboxes - 1]->guid : boxes.after;
        q.body_case = MQ__QUERY__BODY_MAILBOXES;
        q.mailboxes = &boxes;
    }
    buffer_clear(&r->question);
    enum status s = pack_append(&q.base, &r->question);
    memset(&r->request, 0, sizeof(r->request));
    mq__request_header__init(&r->request.header);
    r->request.header.op = MQ__OP__OP_QUERY;
    r->request.header.user = (char *)r->user;
    r->request.deadline_ms = USER_RECORD_MS_MAX;
    r->request.payload = (struct bytes){r->question.data, r->question.size};
    r->request.done = on_answer;
    r->request.arg = r;
    s = s == OK ? uplink_submit(r->uplink, &r->request) : s;
    r->asking = s == OK;
    return s;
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

static void on_answer(struct client_request *request)
{
    struct user_record *r = request->arg;
    enum status s = request->status;
    Mq__QueryResult *result = NULL;
    r->asking = false;
    if (request->outcome == MQ__OUTCOME__OUTCOME_APPLIED && s == OK) {
        result = mq__query_result__unpack(NULL, request->result.size, request->result.data);
        s = result != NULL && user_record_page_valid(r, result) ? OK : STATUS_MALFORMED;
    } else if (s == OK) {
        s = STATUS_UNKNOWN_OUTCOME;
    }
    if (s == OK && r->page(r, result) && result->more) {
        s = ask_page(r, result);
    }
    if (result != NULL) {
        mq__query_result__free_unpacked(result, NULL);
    }
    if (!r->asking) {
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

void user_record_deinit(struct user_record *r)
{
    buffer_deinit(&r->question);
}

enum status user_record_confirm(struct uplink *uplink, Mq__HomeConfirm *m,
                                struct client_request *request)
{
    struct buffer packed = {0};
    Mq__Command c = MQ__COMMAND__INIT;
    c.body_case = MQ__COMMAND__BODY_HOME_CONFIRM;
    c.home_confirm = m;
    mq__request_header__init(&request->header);
    request->header.op = MQ__OP__OP_SUBMIT;
    request->header.user = m->user;
    enum status s = pack_append(&c.base, &packed);
    request->payload = (struct bytes){packed.data, packed.size};
    s = s == OK ? uplink_submit(uplink, request) : s;
    buffer_deinit(&packed);
    return s;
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

bool user_record_is_new(const Mq__QueryResult *r)
{
    return r->home != NULL && r->home->arrived && r->applied_ms < r->home->since_ms + NEW_MS;
}
