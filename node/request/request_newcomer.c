/* A mail host is about to report a user who has no shard. The leader of the directory gives the
 * user one, by the rules of users.shard (node/data/user_rule.h). Then the request goes on.
 *
 * First the host asks what the record has. The answer is "nothing", and the user gets no shard yet:
 * Dovecot may not know the name either, if it is a mistake in users_file.
 *
 * Two sites may report the same user at once. The directory takes the first assignment and refuses
 * the other one, and both requests go on to the same shard. */
#include "node/request/request_advance.h"

#include "node/data/cluster_config.h"
#include "node/data/shards.h"
#include "node/data/user_rule.h"

static void on_assigned(struct request *own, const struct response *a)
{
    struct request *r = own->arg;
    r->stage = REQUEST_NEW;
    if (a->outcome == MQ__OUTCOME__OUTCOME_APPLIED || a->status == STATUS_CONFLICT) {
        request_advance(r);
    } else if (a->outcome == MQ__OUTCOME__OUTCOME_UNKNOWN) {
        request_wait(r, STATUS_BUSY);
    } else {
        request_refuse(r, a->status, a->text);
    }
}

bool request_is_newcomer(const struct request *r)
{
    return r->reports && r->asker.identity.kind == TLS_HOST && !r->asker.internal;
}

static void answer_nothing(struct request *r)
{
    struct response nothing = {.outcome = MQ__OUTCOME__OUTCOME_APPLIED, .status = OK};
    const struct service *s = r->service;
    if (user_rule_shard(&s->cluster_config->user_shards, shards_layout(s->shards), r->user,
                        r->asker.identity.site) == SHARD_DIRECTORY) {
        request_refuse(r, STATUS_NOT_FOUND,
                       "no rule gives this user a shard. What to do: clusterctl user assign");
    } else {
        request_finish(r, &nothing);
    }
}

void request_newcomer(struct request *r)
{
    if (r->header.op == MQ__OP__OP_QUERY) {
        answer_nothing(r);
        return;
    }
    Mq__Admin admin = MQ__ADMIN__INIT;
    Mq__AdminUserAssign assign = MQ__ADMIN_USER_ASSIGN__INIT;
    uint8_t packed[USER_BYTES_MAX + 32];
    assign.user = r->user;
    assign.shard = SHARD_DIRECTORY; /* by the rules */
    admin.body_case = MQ__ADMIN__BODY_USER_ASSIGN;
    admin.user_assign = &assign;
    struct bytes payload = {packed, mq__admin__pack(&admin, packed)};
    struct request *own = request_new_own(r->service, MQ__OP__OP_ADMIN, SHARD_DIRECTORY, payload,
                                          r->deadline_ms, on_assigned, r);
    if (own == NULL) {
        request_refuse(r, STATUS_NO_MEMORY, NULL);
        return;
    }
    own->asker.identity = r->asker.identity;
    r->stage = REQUEST_TASK;
    request_advance(own);
}
