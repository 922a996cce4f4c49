/* Each kind of query has its own kind of position. Only advance() knows them. */
#include "ctl/client/page.h"

#include <string.h>

/* false: the position is empty, too long, or the one before. */
static bool move_to(struct pages *p, const void *next, size_t size)
{
    if (size == 0 || size > sizeof(p->position) ||
        (size == p->position_size && memcmp(next, p->position, size) == 0)) {
        return false;
    }
    memcpy(p->position, next, size);
    p->position_size = size;
    return true;
}

static bool after_key(struct pages *p, ProtobufCBinaryData key, ProtobufCBinaryData *out_after)
{
    *out_after = (ProtobufCBinaryData){key.len, p->position};
    return move_to(p, key.data, key.len);
}

static bool after_name(struct pages *p, const char *name, char **out_after)
{
    *out_after = (char *)p->position;
    return name[0] != '\0' && move_to(p, name, strlen(name) + 1);
}

static bool after_number(struct pages *p, uint64_t number)
{
    return number != 0 && move_to(p, &number, sizeof(number));
}

/* Makes the query ask for the page behind this one. */
static bool advance(struct pages *p)
{
    const Mq__QueryResult *r = p->page;
    Mq__Query *q = p->query;
    switch (q->body_case) {
        case MQ__QUERY__BODY_LOSS:
            return after_key(p, r->loss_after, &q->loss->after);
        case MQ__QUERY__BODY_HOMES:
            return after_key(p, r->loss_after, &q->homes->after);
        case MQ__QUERY__BODY_HOLDINGS:
            return after_key(p, r->loss_after, &q->holdings->after);
        case MQ__QUERY__BODY_QUEUE_ITEMS:
            return after_key(p, r->queue_after, &q->queue_items->after);
        case MQ__QUERY__BODY_MAILBOXES:
            return r->n_mailboxes > 0 &&
                   after_key(p, r->mailboxes[r->n_mailboxes - 1]->guid, &q->mailboxes->after);
        case MQ__QUERY__BODY_DICT:
            return r->n_dict > 0 && after_key(p, r->dict[r->n_dict - 1]->key, &q->dict->after);
        case MQ__QUERY__BODY_USERS:
            return r->n_users > 0 &&
                   after_name(p, r->users[r->n_users - 1]->name, &q->users->after);
        case MQ__QUERY__BODY_QUEUES:
            return r->n_queues > 0 &&
                   after_name(p, r->queues[r->n_queues - 1]->user, &q->queues->after_user);
        case MQ__QUERY__BODY_STORES:
            q->stores->after = r->n_stores > 0 ? r->stores[r->n_stores - 1]->number : 0;
            return after_number(p, q->stores->after);
        case MQ__QUERY__BODY_CHANGES:
            q->changes->since = r->n_changes > 0 ? r->changes[r->n_changes - 1]->change : 0;
            return after_number(p, q->changes->since);
        case MQ__QUERY__BODY_MESSAGES: {
            const Mq__Message *last =
                r->n_messages > 0 ? r->messages[r->n_messages - 1]->message : NULL;
            q->messages->after_uid = last != NULL ? last->uid : 0;
            return after_number(p, q->messages->after_uid);
        }
        default:
            return false;
    }
}

bool pages_next(struct pages *p)
{
    if (p->status != OK || (p->page != NULL && !p->page->more)) {
        return false;
    }
    if (p->page != NULL && !advance(p)) {
        p->status =
            ctl_refuse(p->c, STATUS_INTERNAL, "%s: the answer cannot be read", p->c->answer.node);
        return false;
    }
    if (p->page != NULL) {
        (void)pages_end(p);
        p->status = ctl_query_more(p->c, p->user, p->shard, p->query, &p->page);
    } else if (p->first != NULL) {
        p->page = p->first;
        p->first = NULL;
    } else {
        p->status = ctl_query(p->c, p->user, p->shard, p->query, &p->page);
    }
    return p->status == OK;
}

enum status pages_end(struct pages *p)
{
    mq__query_result__free_unpacked(p->page, NULL);
    p->page = NULL;
    return p->status;
}
