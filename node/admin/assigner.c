/* A task submits two or three commands, one after the other. A command that is refused for now, or
 * has an unknown outcome, is submitted again. */
#include "node/admin/assigner.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/log_line.h"
#include "node/admin/task.h"
#include "node/data/user_rule.h"
#include "node/data/cluster_config.h"
#include "node/data/layout.h"
#include "node/data/shards.h"
#include "proto/net/loop.h"
#include "node/self.h"
#include "proto/unpack.h"
#include "storage/record.h"

#define ACTIVE_MAX    64u
#define STEP_MS       3000u
#define RETRY_STEP_MS 200u
#define PAGE_USERS    500u
#define PAGE_PAUSE_MS 250u
#define WALK_PAUSE_MS 10000u
#define ENDS_PAUSE_MS (3600u * 1000u)

enum step {
    STEP_ASSIGN, /* in the directory */
    STEP_OWNER,  /* in the shard, as all without a remark */
    STEP_NOTE,   /* in the directory */
    STEP_ASSIGNED,
    STEP_EMPTY,
    STEP_ARRIVE, /* in the shard to which the user moves */
    STEP_UNLIST, /* in the directory */
    STEP_FORGET,
    STEP_REMOVED,
    STEP_RENAME,
    STEP_RELIST, /* in the directory */
    STEP_RENAMED
};

struct assignment {
    struct list link;
    struct assigner *assigner;
    struct request *request; /* NULL: it was resumed after a crash, or its deadline is over */
    char user[USER_BYTES_MAX + 1];
    char priority[NAME_MAX_BYTES + 1];
    char to[USER_BYTES_MAX + 1]; /* the new name */
    bool left;                   /* to be removed only if the user has left */
    struct tls_identity asker;   /* TLS_NOBODY: this node resumes it */
    shard_id shard;
    enum step step;
    shard_id moves_to;             /* 0: the user does not move */
    char site[SITE_BYTES_MAX + 1]; /* of the home of a user who moves */
    bool submitted;
    uint64_t retry_ms;
};

struct assigner {
    struct service *service;
    struct list active;
    unsigned active_n;
    bool walking;
    shard_id shard; /* whose users it walks through */
    char after[USER_BYTES_MAX + 1];
    uint64_t walk_ms, ends_ms; /* when the directory is next, and the others */
};

enum status assigner_new(struct service *s, struct assigner **out_a)
{
    struct assigner *a = calloc(1, sizeof(*a));
    if (a == NULL) {
        return STATUS_NO_MEMORY;
    }
    a->service = s;
    list_init(&a->active);
    *out_a = a;
    return OK;
}

void assigner_free(struct assigner *a)
{
    if (a == NULL) {
        return;
    }
    for (struct list *n = list_pop(&a->active); n != NULL; n = list_pop(&a->active)) {
        free(container_of(n, struct assignment, link));
    }
    free(a);
}

static void end(struct assignment *t)
{
    list_remove(&t->link);
    t->assigner->active_n--;
    free(t);
}

static void answer(struct assignment *t, Mq__Outcome outcome, enum status s, const char *text)
{
    struct request *r = t->request;
    Mq__AdminResult result = MQ__ADMIN_RESULT__INIT;
    if (r == NULL) {
        return;
    }
    t->request = NULL;
    result.text = (char *)(uintptr_t)text;
    task_finish(r, outcome, s, text, &result);
}

/* The site that the user's shard prefers; "" when it has no preference. */
static const char *home_of(const struct assignment *t)
{
    const Mq__LayoutShard *record = shards_record(t->assigner->service->shards, t->shard);
    return record != NULL && record->n_preference > 0 ? record->preference[0] : "";
}

static bool in_directory(enum step step)
{
    return step == STEP_ASSIGN || step == STEP_NOTE || step == STEP_UNLIST || step == STEP_RELIST;
}

static struct block *pack(const struct assignment *t)
{
    Mq__Command command = MQ__COMMAND__INIT;
    Mq__UserAssign assign = MQ__USER_ASSIGN__INIT;
    Mq__Owner owner = MQ__OWNER__INIT;
    Mq__UserRemove remove = MQ__USER_REMOVE__INIT;
    Mq__UserRename rename = MQ__USER_RENAME__INIT;
    char *user = (char *)(uintptr_t)t->user;
    if (t->step == STEP_OWNER || t->step == STEP_ARRIVE) {
        owner.user = user;
        owner.generation = 1;
        owner.arrives = t->step == STEP_ARRIVE;
        owner.home = (char *)(uintptr_t)(t->step == STEP_OWNER ? home_of(t) : t->site);
        command.body_case = MQ__COMMAND__BODY_OWNER;
        command.owner = &owner;
    } else if (t->step < STEP_ASSIGNED) {
        assign.user = user;
        assign.shard = t->shard;
        assign.priority = (char *)(uintptr_t)t->priority;
        assign.flags = t->step == STEP_NOTE ? USER_OWNER_APPLIED : 0;
        command.body_case = MQ__COMMAND__BODY_USER_ASSIGN;
        command.user_assign = &assign;
    } else if (t->step < STEP_REMOVED) {
        remove.user = user;
        remove.shard = t->shard;
        remove.left = t->left;
        remove.to = t->moves_to;
        remove.last = t->step == STEP_FORGET;
        command.body_case = MQ__COMMAND__BODY_USER_REMOVE;
        command.user_remove = &remove;
    } else {
        rename.user = user;
        rename.to = (char *)(uintptr_t)t->to;
        command.body_case = MQ__COMMAND__BODY_USER_RENAME;
        command.user_rename = &rename;
    }
    return pack_block(&command.base);
}

static void next(struct assignment *t);

static void done(struct assignment *t)
{
    if (t->step == STEP_ASSIGNED) {
        log_info("event=user.assigned user=%s shard=%u", t->user, t->shard);
    } else if (t->step == STEP_REMOVED) {
        log_info("event=user.removed user=%s shard=%u why=\"%s\"", t->user, t->shard,
                 t->moves_to != 0 ? "moved to another shard"
                 : t->left        ? "no mail since a month"
                                  : "by an administrator");
    } else {
        log_info("event=user.renamed user=%s to=%s shard=%u", t->user, t->to, t->shard);
    }
    answer(t, MQ__OUTCOME__OUTCOME_APPLIED, OK, "");
    end(t);
}

/* To submit the command again would not help. */
static bool refused_for_good(const struct assignment *t, const struct response *response)
{
    bool may_refuse = t->step == STEP_ASSIGN || t->step == STEP_EMPTY || t->step == STEP_RENAME ||
                      t->step == STEP_RELIST;
    return may_refuse && response->outcome == MQ__OUTCOME__OUTCOME_REFUSED &&
           (response->status == STATUS_CONFLICT || response->status == STATUS_INVALID ||
            response->status == STATUS_NOT_FOUND || response->status == STATUS_FULL);
}

static const char *refusal_words(const struct assignment *t, const struct response *response)
{
    if (t->step != STEP_ASSIGN) {
        return response->text;
    }
    return response->status == STATUS_CONFLICT
               ? "the user is assigned to another shard. What to do, if that was a mistake: "
                 "clusterctl user remove, and then assign the user again"
           : response->status == STATUS_FULL
               ? "this mail host has reported as many new users as it may. What to do: "
                 "clusterctl user assign"
               : "no such shard, or an impossible name";
}

/* The shard says where the user goes, also to a task that was resumed after a crash. */
static bool learn_way(struct assignment *t, struct bytes result)
{
    Mq__Result *r = mq__result__unpack(NULL, result.size, result.data);
    bool read = r != NULL, moves = read && r->body_case == MQ__RESULT__BODY_USER;
    if (moves && r->user->shard != t->moves_to) {
        answer(t, MQ__OUTCOME__OUTCOME_REFUSED, STATUS_CONFLICT,
               "an earlier move or removal of this user is being finished. Try again");
    }
    t->moves_to = moves ? r->user->shard : 0;
    snprintf(t->site, sizeof(t->site), "%s", moves ? r->user->site : "");
    mq__result__free_unpacked(r, NULL);
    return read;
}

static void on_step(struct request *own, const struct response *response)
{
    struct assignment *t = own->arg;
    t->submitted = false;
    bool shard_is_gone =
        response->status == STATUS_NO_SHARD && (t->step == STEP_ARRIVE || t->step == STEP_FORGET);
    if (shard_is_gone || (response->outcome == MQ__OUTCOME__OUTCOME_APPLIED &&
                          (t->step != STEP_EMPTY || learn_way(t, response->payload)))) {
        t->step++;
        t->step += t->step == STEP_ARRIVE && t->moves_to == 0;
        t->retry_ms = 0;
        if (t->step == STEP_ASSIGNED || t->step == STEP_REMOVED || t->step == STEP_RENAMED) {
            done(t);
        } else {
            next(t);
        }
    } else if (refused_for_good(t, response)) {
        answer(t, MQ__OUTCOME__OUTCOME_REFUSED, response->status, refusal_words(t, response));
        end(t);
    } else {
        t->retry_ms = t->assigner->service->self->loop->now_ms + RETRY_STEP_MS;
    }
}

static void next(struct assignment *t)
{
    struct service *s = t->assigner->service;
    struct block *b = pack(t);
    uint64_t now = s->self->loop->now_ms;
    struct request *own =
        b == NULL ? NULL
                  : request_new_own(s, MQ__OP__OP_SUBMIT,
                                    in_directory(t->step)    ? SHARD_DIRECTORY
                                    : t->step == STEP_ARRIVE ? t->moves_to
                                                             : t->shard,
                                    (struct bytes){b->data, b->size}, now + STEP_MS, on_step, t);
    block_unref(b);
    if (own == NULL) {
        t->retry_ms = now + RETRY_STEP_MS;
        return;
    }
    if (t->asker.kind != TLS_NOBODY) {
        own->asker.identity = t->asker;
    }
    t->submitted = true;
    request_advance(own);
}

static struct assignment *add(struct assigner *a, const char *user, const char *priority,
                              shard_id shard, enum step step)
{
    struct assignment *t = calloc(1, sizeof(*t));
    if (t == NULL) {
        return NULL;
    }
    t->assigner = a;
    snprintf(t->user, sizeof(t->user), "%s", user);
    snprintf(t->priority, sizeof(t->priority), "%s", priority);
    t->shard = shard;
    t->step = step;
    list_push_back(&a->active, &t->link);
    a->active_n++;
    return t;
}

void assign_start(struct request *r, const Mq__AdminUserAssign *m)
{
    struct assigner *a = r->service->admin->assigner;
    const struct service *s = r->service;
    bool by_rule = m->shard == SHARD_DIRECTORY;
    shard_id shard =
        by_rule ? user_rule_shard(&s->cluster_config->user_shards, shards_layout(s->shards),
                                  m->user, r->asker.identity.site)
                : m->shard;
    if (m->user[0] == '\0' || strlen(m->user) > USER_BYTES_MAX ||
        strlen(m->priority) > NAME_MAX_BYTES) {
        request_refuse(r, STATUS_INVALID,
                       "a user's name has 1 to 255 bytes, a priority at most 63");
    } else if (by_rule && shard == SHARD_DIRECTORY) {
        request_refuse(r, STATUS_NOT_FOUND,
                       "no rule gives this user a shard. What to do: clusterctl user assign");
    } else if (shards_record(s->shards, shard) == NULL) {
        request_refuse(r, STATUS_NO_SHARD,
                       "no such shard for users. What to do: clusterctl shards");
    } else if (a->active_n >= 4 * ACTIVE_MAX) {
        request_refuse(r, STATUS_OVERLOAD, "too many assignments at once");
    } else {
        struct assignment *t = add(a, m->user, m->priority, shard, STEP_ASSIGN);
        if (t == NULL) {
            request_refuse(r, STATUS_NO_MEMORY, NULL);
            return;
        }
        t->request = r;
        t->asker = r->asker.identity;
        next(t);
    }
}

/* ---- removing and renaming ---- */

static bool known(const struct assigner *a, const char *user)
{
    list_each(n, &a->active)
    {
        if (strcmp(container_of(n, struct assignment, link)->user, user) == 0) {
            return true;
        }
    }
    return false;
}

/* A task for a user that has a shard. NULL: it is refused. */
static struct assignment *change(struct request *r, const char *user, shard_id shard,
                                 enum step step)
{
    struct assigner *a = r->service->admin->assigner;
    struct assignment *t = NULL;
    if (shard == SHARD_DIRECTORY || shards_record(r->service->shards, shard) == NULL) {
        request_refuse(r, STATUS_NO_SHARD,
                       "no such shard for users. What to do: clusterctl shards");
    } else if (user[0] == '\0' || strlen(user) > USER_BYTES_MAX) {
        request_refuse(r, STATUS_INVALID, "a user's name has 1 to 255 bytes");
    } else if (a->active_n >= 4 * ACTIVE_MAX || known(a, user)) {
        request_refuse(r, STATUS_OVERLOAD,
                       "another change of this user, or too many at once, goes on");
    } else if ((t = add(a, user, "", shard, step)) == NULL) {
        request_refuse(r, STATUS_NO_MEMORY, NULL);
    } else {
        t->request = r;
    }
    return t;
}

void user_remove_start(struct request *r, const Mq__AdminUserRemove *m)
{
    if (m->to != 0 && (m->to == m->shard || shards_record(r->service->shards, m->to) == NULL)) {
        request_refuse(r, STATUS_INVALID, "a user can move only to another shard that exists");
        return;
    }
    struct assignment *t = change(r, m->user, m->shard, STEP_EMPTY);
    if (t != NULL) {
        t->moves_to = m->to;
        next(t);
    }
}

void user_rename_start(struct request *r, const Mq__AdminUserRename *m)
{
    if (strlen(m->to) > USER_BYTES_MAX) {
        request_refuse(r, STATUS_INVALID, "a user's name has 1 to 255 bytes");
        return;
    }
    struct assignment *t = change(r, m->user, m->shard, STEP_RENAME);
    if (t != NULL) {
        snprintf(t->to, sizeof(t->to), "%s", m->to);
        next(t);
    }
}

/* ---- what a crash left, and who has left ---- */

/* The next shard, or the directory after the last one. Shards are asked once an hour. */
static void next_shard(struct assigner *a, uint64_t now_ms)
{
    const Mq__Layout *f = shards_layout(a->service->shards);
    shard_id last = a->shard;
    a->after[0] = '\0';
    a->shard = SHARD_DIRECTORY;
    for (size_t i = 0; f != NULL && now_ms >= a->ends_ms && i < f->n_shards; i++) {
        shard_id s = f->shards[i]->shard;
        if (s > last && (a->shard == SHARD_DIRECTORY || s < a->shard)) {
            a->shard = s;
        }
    }
    if (a->shard == SHARD_DIRECTORY) {
        a->walk_ms = now_ms + WALK_PAUSE_MS;
        a->ends_ms = now_ms >= a->ends_ms ? now_ms + ENDS_PAUSE_MS : a->ends_ms;
    }
}

/* A user of the directory whose shard may not know the user, or one whom a shard should forget. */
static void take_user(struct assigner *a, const Mq__User *u)
{
    bool ends = a->shard != SHARD_DIRECTORY;
    if ((!ends && u->owner_applied) || a->active_n >= ACTIVE_MAX || known(a, u->name) ||
        strlen(u->name) > USER_BYTES_MAX) {
        return;
    }
    shard_id shard = ends ? a->shard : u->shard;
    struct assignment *t = add(a, u->name, u->priority, shard, ends ? STEP_EMPTY : STEP_OWNER);
    if (t != NULL) {
        t->left = ends;
        log_info("event=user.%s user=%s shard=%u", ends ? "ends" : "resumed", u->name, shard);
    }
}

static void on_page(struct request *own, const struct response *response)
{
    struct assigner *a = own->arg;
    uint64_t now = a->service->self->loop->now_ms;
    Mq__QueryResult *q =
        response->outcome == MQ__OUTCOME__OUTCOME_APPLIED
            ? mq__query_result__unpack(NULL, response->payload.size, response->payload.data)
            : NULL;
    a->walking = false;
    a->walk_ms = now + PAGE_PAUSE_MS;
    for (size_t i = 0; q != NULL && i < q->n_users; i++) {
        take_user(a, q->users[i]);
        snprintf(a->after, sizeof(a->after), "%s", q->users[i]->name);
    }
    if (q != NULL && q->more && q->loss_after.len > 0 && q->loss_after.len < sizeof(a->after)) {
        memcpy(a->after, q->loss_after.data, q->loss_after.len);
        a->after[q->loss_after.len] = '\0';
    } else if (q == NULL || !q->more || q->n_users == 0) {
        next_shard(a, now);
    }
    mq__query_result__free_unpacked(q, NULL);
}

static void walk(struct assigner *a, uint64_t now_ms)
{
    struct service *s = a->service;
    Mq__Query query = MQ__QUERY__INIT;
    Mq__QueryUsers users = MQ__QUERY_USERS__INIT;
    Mq__QueryCursors ends = MQ__QUERY_CURSORS__INIT; /* of no user and no store: who should end */
    uint8_t packed[USER_BYTES_MAX + 32];
    if (a->shard == SHARD_DIRECTORY) {
        users.after = a->after;
        users.limit = PAGE_USERS;
        query.body_case = MQ__QUERY__BODY_USERS;
        query.users = &users;
    } else {
        ends.after = (ProtobufCBinaryData){strlen(a->after), (uint8_t *)a->after};
        query.body_case = MQ__QUERY__BODY_CURSORS;
        query.cursors = &ends;
    }
    size_t size = mq__query__pack(&query, packed);
    struct request *own = request_new_own(
        s, MQ__OP__OP_QUERY, a->shard, (struct bytes){packed, size}, now_ms + STEP_MS, on_page, a);
    a->walk_ms = now_ms + PAGE_PAUSE_MS;
    if (own != NULL) {
        own->header.consistency = MQ__CONSISTENCY__LOCAL;
        a->walking = true;
        request_advance(own);
    }
}

void assigner_resume(struct assigner *a)
{
    a->after[0] = '\0';
    a->shard = SHARD_DIRECTORY;
    a->ends_ms = 0;
    a->walk_ms = a->service->self->loop->now_ms + 1000;
}

void assigner_tick(struct assigner *a, uint64_t now_ms)
{
    const struct self *self = a->service->self;
    list_each_safe(at, &a->active)
    {
        struct assignment *t = container_of(at, struct assignment, link);
        if (t->request != NULL && now_ms >= t->request->deadline_ms) {
            answer(t, MQ__OUTCOME__OUTCOME_UNKNOWN, STATUS_UNKNOWN_OUTCOME,
                   "it is being finished. What to do: clusterctl user show");
            if ((t->step == STEP_ASSIGN || t->step == STEP_EMPTY || t->step == STEP_RENAME) &&
                !t->submitted) {
                end(t);
                continue;
            }
        }
        if (!t->submitted && now_ms >= t->retry_ms && !self->stopping) {
            next(t);
        }
    }
    struct node_shard *directory = shards_find(a->service->shards, SHARD_DIRECTORY);
    bool leads = directory != NULL && directory->leads && self->me->role != ROLE_WITNESS;
    if (leads && !a->walking && now_ms >= a->walk_ms && !self->stopping) {
        walk(a, now_ms);
    }
}
