/* Decodes the question, checks the rights of the operator, and starts the task. The leader of a
 * shard does its switchover and skips its entries. The leader of the directory changes users. The
 * node that was asked does everything else. */
#include "node/admin/admin.h"

#include "node/admin/assigner.h"
#include "node/admin/event_watch.h"
#include "node/admin/operation_watch.h"
#include "node/admin/steward.h"
#include "node/data/layout.h"
#include "node/data/shards.h"
#include "node/request/forward.h"
#include "node/request/hint.h"
#include "node/self.h"
#include "proto/unpack.h"

enum status admin_init(struct admin *a, struct service *s)
{
    list_init(&a->tasks);
    a->arbiter.grants.service = s;
    return assigner_new(s, &a->assigner);
}

void admin_deinit(struct admin *a)
{
    grants_deinit(&a->arbiter.grants);
    assigner_free(a->assigner);
    a->assigner = NULL;
}

void admin_tick(struct admin *a, uint64_t now_ms)
{
    list_each_safe(n, &a->tasks)
    {
        struct task *t = container_of(n, struct task, link);
        t->tick(t, now_ms); /* may free it */
    }
    assigner_tick(a->assigner, now_ms);
    arbiter_tick(&a->arbiter, now_ms);
}

/* True: this node leads the shard of the request. Otherwise the request is on its way. */
static bool to_the_leader(struct request *r)
{
    struct shards *shards = r->service->shards;
    struct node_shard *ns = shards_find(shards, r->shard);
    if (ns != NULL && ns->leads) {
        return true;
    }
    if (shards_record(shards, r->shard) == NULL) {
        request_refuse(r, STATUS_NO_SHARD, NULL);
    } else if (r->header.forwarded) {
        request_refuse(r, STATUS_NOT_LEADER, NULL);
    } else {
        forward_or_wait(r, shards_leader(shards, r->shard));
    }
    return false;
}

/* The node answers from its own memory and asks no other node. */
static bool answered_alone(const Mq__Admin *a)
{
    return a->body_case == MQ__ADMIN__BODY_STATUS || a->body_case == MQ__ADMIN__BODY_EVENTS ||
           a->body_case == MQ__ADMIN__BODY_OPERATIONS || a->body_case == MQ__ADMIN__BODY_CONFIG;
}

/* True: an operator wants a log line (node/request/audit.h). No default, so that no new request is
 * forgotten. */
static bool audited(const Mq__Admin *a)
{
    switch (a->body_case) {
        case MQ__ADMIN__BODY_USER_ASSIGN:
        case MQ__ADMIN__BODY_USER_REMOVE:
        case MQ__ADMIN__BODY_USER_RENAME:
        case MQ__ADMIN__BODY_CONFIG_SET:
        case MQ__ADMIN__BODY_REVOKE:
            return true;
        case MQ__ADMIN__BODY_SWITCHOVER:
            return a->switchover->apply;
        case MQ__ADMIN__BODY_ENTRY_SKIP:
            return a->entry_skip->apply;
        case MQ__ADMIN__BODY_VERIFY:
            return a->verify->deep;
        case MQ__ADMIN__BODY_STATUS:
        case MQ__ADMIN__BODY_EVENTS:
        case MQ__ADMIN__BODY_CONFIG:
        case MQ__ADMIN__BODY_OPERATIONS:
        case MQ__ADMIN__BODY_HOST_LEASE:
        case MQ__ADMIN__BODY_DOCTOR:
        case MQ__ADMIN__BODY_ALONE: /* it becomes an event */
        case MQ__ADMIN__BODY_TRACE:
        case MQ__ADMIN__BODY__NOT_SET:
        case _MQ__ADMIN__BODY__CASE_IS_INT_SIZE:
            break;
    }
    return false;
}

static void start(struct request *r, const Mq__Admin *a)
{
    switch (a->body_case) {
        case MQ__ADMIN__BODY_STATUS:
            r->queries = true;
            status_view_start(r, a->status);
            break;
        case MQ__ADMIN__BODY_VERIFY:
            r->queries = true;
            verify_start(r, a->verify);
            break;
        case MQ__ADMIN__BODY_SWITCHOVER:
            r->queries = !a->switchover->apply;
            if (to_the_leader(r)) {
                switchover_start(r, a->switchover);
            }
            break;
        case MQ__ADMIN__BODY_ENTRY_SKIP:
            r->queries = !a->entry_skip->apply;
            if (to_the_leader(r)) {
                entry_skip_start(r, a->entry_skip);
            }
            break;
        case MQ__ADMIN__BODY_EVENTS:
            r->queries = true;
            events_start(r, a->events);
            break;
        case MQ__ADMIN__BODY_DOCTOR:
            r->queries = true;
            events_of_doctor(r, a->doctor);
            break;
        case MQ__ADMIN__BODY_OPERATIONS:
            r->queries = true;
            operations_start(r);
            break;
        case MQ__ADMIN__BODY_CONFIG:
            r->queries = true;
            config_view_start(r);
            break;
        case MQ__ADMIN__BODY_CONFIG_SET:
            config_set_start(r, a->config_set);
            break;
        case MQ__ADMIN__BODY_USER_ASSIGN:
        case MQ__ADMIN__BODY_USER_REMOVE:
        case MQ__ADMIN__BODY_USER_RENAME:
            if (to_the_leader(r)) {
                assigner_start(r, a);
            }
            break;
        case MQ__ADMIN__BODY_REVOKE:
            steward_revoke(r, a->revoke);
            break;
        case MQ__ADMIN__BODY_HOST_LEASE:
        case MQ__ADMIN__BODY_ALONE:
            r->queries = a->body_case == MQ__ADMIN__BODY_HOST_LEASE;
            grants_ask(&r->service->admin->arbiter.grants, r, a);
            break;
        case MQ__ADMIN__BODY_TRACE:
            r->queries = true;
            hint_trace(r, a->trace);
            break;
        default:
            request_refuse(r, STATUS_INVALID, "nothing this version can do");
    }
}

void admin_start(struct request *r)
{
    Mq__Admin *a = unpack(&mq__admin__descriptor, NULL, r->payload, FIELDS_MAX);
    if (a == NULL) {
        request_refuse(r, STATUS_MALFORMED, "the request does not decode");
        return;
    }
    struct error e = {0};
    r->stage = REQUEST_TASK;
    r->audited = audited(a);
    if (a->body_case != MQ__ADMIN__BODY__NOT_SET && rights_admin(&r->asker, a, &e) != OK) {
        request_refuse(r, e.status, e.text);
    } else if (r->service->self->me->role == ROLE_WITNESS && !answered_alone(a)) {
        forward_refuse(r);
    } else {
        start(r, a);
    }
    mq__admin__free_unpacked(a, NULL);
}
