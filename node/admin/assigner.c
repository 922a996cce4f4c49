/* A task submits a few commands, one after the other. A command that is refused for now, or has an
 * unknown outcome, is submitted again until the task's deadline. Then a repair takes over. */
#include "node/admin/assigner.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/log_line.h"
#include "node/admin/task.h"
#include "node/admin/user_repair.h"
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
#define SETTLE_MS     1000u /* a new leader first applies what the former one has committed */
#define WALK_PAUSE_MS 10000u
#define REPAIR_MS     10000u /* for one action */
#define ACTIONS_MAX   8u     /* of one repair; the next walk goes on */

#define UNKNOWN_TEXT "it is being finished or taken back. What to do: clusterctl user show"

enum step {
    STEP_ASSIGN, /* in the directory */
    STEP_OWNER,  /* in the shard, like each step without a comment */
    STEP_NOTE,   /* in the directory */
    STEP_ASSIGNED,
    STEP_EMPTY,
    STEP_ARRIVE, /* in the shard to which the user moves */
    STEP_UNLIST, /* in the directory */
    STEP_FORGET,
    STEP_REMOVED,
    STEP_RESERVE, /* in the directory */
    STEP_RENAME,
    STEP_RELIST, /* in the directory */
    STEP_RENAMED,
    STEP_CHECK /* in the directory, then in each shard */
};

struct assignment {
    struct list link;
    struct assigner *assigner;
    struct request *request; /* NULL: it is a repair, or it has been answered */
    char user[USER_BYTES_MAX + 1];
    char priority[NAME_MAX_BYTES + 1];
    char to[USER_BYTES_MAX + 1]; /* the new name */
    struct tls_identity asker;   /* TLS_NOBODY: this node asks */
    shard_id shard;
    enum step step;
    shard_id moves_to;             /* 0: the user does not move */
    bool uncopied;                 /* the removal does not wait for copies */
    char site[SITE_BYTES_MAX + 1]; /* of the home of a user who moves */
    bool submitted;
    uint64_t term; /* of the directory, when the task began */
    uint64_t retry_ms, deadline_ms;
    struct user_facts *facts; /* NULL: it is no repair */
    enum user_action action;  /* of a repair */
    unsigned actions_n;
};

struct assigner {
    struct service *service;
    struct list active;
    unsigned active_n;
    /* The walk reads a page of the directory, and then the same range of names in each shard. */
    Mq__QueryResult *page;          /* NULL: the directory is next */
    bool found[PAGE_USERS];         /* the shard that the page names has this user */
    char after[USER_BYTES_MAX + 1]; /* the range begins behind this name */
    shard_id shard;
    char shard_after[USER_BYTES_MAX + 1];
    bool walking;  /* a query is under way */
    bool hurries;  /* the first walk of a leader does not pause between pages */
    uint64_t term; /* in which this node has last walked */
    uint64_t walk_ms;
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

static void end(struct assignment *t)
{
    list_remove(&t->link);
    t->assigner->active_n--;
    free(t->facts);
    free(t);
}

void assigner_free(struct assigner *a)
{
    if (a == NULL) {
        return;
    }
    list_each_safe(n, &a->active)
    {
        end(container_of(n, struct assignment, link));
    }
    mq__query_result__free_unpacked(a->page, NULL);
    free(a);
}

static uint64_t now_of(const struct assigner *a)
{
    return a->service->self->loop->now_ms;
}

/* 0: this node does not lead the directory. */
static uint64_t term_led(const struct assigner *a)
{
    const struct node_shard *directory = shards_find(a->service->shards, SHARD_DIRECTORY);
    bool leads = directory != NULL && directory->leads;
    return leads && a->service->self->me->role != ROLE_WITNESS ? directory->term : 0;
}

/* The next shard; SHARD_DIRECTORY after the last. */
static shard_id shard_behind(const struct assigner *a, shard_id shard)
{
    while (++shard < SHARDS_MAX) {
        if (shards_record(a->service->shards, shard) != NULL) {
            return shard;
        }
    }
    return SHARD_DIRECTORY;
}

/* ---- the steps of a task ---- */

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
    return step == STEP_ASSIGN || step == STEP_NOTE || step == STEP_UNLIST ||
           step == STEP_RESERVE || step == STEP_RELIST;
}

static struct block *pack(const struct assignment *t)
{
    Mq__Command command = MQ__COMMAND__INIT;
    Mq__UserAssign assign = MQ__USER_ASSIGN__INIT;
    Mq__Owner owner = MQ__OWNER__INIT;
    Mq__UserRemove remove = MQ__USER_REMOVE__INIT;
    Mq__UserRename rename = MQ__USER_RENAME__INIT;
    Mq__UserCheck check = MQ__USER_CHECK__INIT;
    Mq__UserFence fence = MQ__USER_FENCE__INIT;
    char *user = (char *)(uintptr_t)t->user;
    fence.cluster = get_be64(t->assigner->service->self->layout->cluster.bytes);
    fence.term = t->term;
    assign.fence = owner.fence = remove.fence = rename.fence = check.fence = &fence;
    if (t->step == STEP_OWNER || t->step == STEP_ARRIVE) {
        owner.user = user;
        owner.generation = 1;
        owner.arrives = t->step == STEP_ARRIVE || t->action == USER_ACTION_ADOPT;
        owner.home = (char *)(uintptr_t)(owner.arrives ? t->site : home_of(t));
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
        remove.left = t->action == USER_ACTION_FINISH;
        remove.to = t->moves_to;
        remove.uncopied = t->uncopied;
        remove.last = t->step == STEP_FORGET;
        command.body_case = MQ__COMMAND__BODY_USER_REMOVE;
        command.user_remove = &remove;
    } else if (t->step == STEP_CHECK) {
        check.user = user;
        command.body_case = MQ__COMMAND__BODY_USER_CHECK;
        command.user_check = &check;
    } else {
        rename.user = user;
        rename.shard = t->shard;
        rename.last = t->step == STEP_RELIST;
        rename.to = (char *)(uintptr_t)t->to;
        command.body_case = MQ__COMMAND__BODY_USER_RENAME;
        command.user_rename = &rename;
    }
    return pack_block(&command.base);
}

static void next(struct assignment *t);
static void suspect(struct assigner *a, const char *user);
static void check_all(struct assignment *t);
static void on_checked(struct assignment *t, const struct response *response);

static void done(struct assignment *t)
{
    if (t->facts != NULL) {
        check_all(t);
        return;
    }
    if (t->step == STEP_ASSIGNED) {
        log_info("event=user.assigned user=%s shard=%u", t->user, t->shard);
    } else if (t->step == STEP_REMOVED) {
        log_info("event=user.removed user=%s shard=%u why=\"%s\"", t->user, t->shard,
                 t->moves_to != 0 ? "moved to another shard" : "by an administrator");
    } else {
        log_info("event=user.renamed user=%s to=%s shard=%u", t->user, t->to, t->shard);
    }
    answer(t, MQ__OUTCOME__OUTCOME_APPLIED, OK, "");
    end(t);
}

/* Repairs finish the change or take it back. After a repair that gives up, the walk tries again. */
static void give_up(struct assignment *t)
{
    struct assignment was = *t;
    end(t);
    if (was.actions_n == 0) {
        suspect(was.assigner, was.user);
        suspect(was.assigner, was.to);
    }
}

/* True when another submit of the command would not help. */
static bool refused_for_good(const struct assignment *t, const struct response *response)
{
    bool may_refuse = t->step == STEP_ASSIGN || t->step == STEP_EMPTY || t->step == STEP_RESERVE ||
                      t->step == STEP_RENAME;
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

/* The shard says where the user goes, also to a repair, and sets the next step. A shard that lacks
 * the user says nothing. Then only the directory changes, and a move does not become a removal. */
static bool learn_way(struct assignment *t, struct bytes result)
{
    Mq__Result *r = mq__result__unpack(NULL, result.size, result.data);
    if (r == NULL) {
        return false;
    }
    t->step = STEP_UNLIST;
    if (r->body_case == MQ__RESULT__BODY_USER) {
        if (r->user->shard != t->moves_to) {
            answer(t, MQ__OUTCOME__OUTCOME_REFUSED, STATUS_CONFLICT,
                   "an earlier move or removal of this user is being finished. Try again");
        }
        t->moves_to = r->user->shard;
        snprintf(t->site, sizeof(t->site), "%s", r->user->site);
        t->step = t->moves_to != 0 && t->action != USER_ACTION_DROP ? STEP_ARRIVE : STEP_UNLIST;
    }
    mq__result__free_unpacked(r, NULL);
    return true;
}

static void on_step(struct request *own, const struct response *response)
{
    struct assignment *t = own->arg;
    bool applied = response->outcome == MQ__OUTCOME__OUTCOME_APPLIED;
    bool shard_is_gone =
        response->status == STATUS_NO_SHARD && (t->step == STEP_ARRIVE || t->step == STEP_FORGET);
    t->submitted = false;
    if (response->status == STATUS_STALE_TOKEN) {
        answer(t, MQ__OUTCOME__OUTCOME_UNKNOWN, STATUS_UNKNOWN_OUTCOME, UNKNOWN_TEXT);
        end(t);
    } else if (t->step == STEP_CHECK) {
        on_checked(t, response);
    } else if (applied && t->step == STEP_EMPTY && learn_way(t, response->payload)) {
        next(t);
    } else if (shard_is_gone || (applied && t->step != STEP_EMPTY)) {
        t->step++;
        if (t->step == STEP_ASSIGNED || t->step == STEP_REMOVED || t->step == STEP_RENAMED) {
            done(t);
        } else {
            next(t);
        }
    } else if (refused_for_good(t, response)) {
        answer(t, MQ__OUTCOME__OUTCOME_REFUSED, response->status, refusal_words(t, response));
        if (t->step == STEP_RENAME) {
            give_up(t); /* the new name is reserved */
        } else {
            end(t);
        }
    } else {
        t->retry_ms = now_of(t->assigner) + RETRY_STEP_MS;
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

/* ---- new tasks ---- */

/* r: NULL for a repair. */
static struct assignment *add(struct assigner *a, struct request *r, const char *user,
                              shard_id shard, enum step step)
{
    struct assignment *t = calloc(1, sizeof(*t));
    if (t == NULL) {
        return NULL;
    }
    t->assigner = a;
    t->request = r;
    snprintf(t->user, sizeof(t->user), "%s", user);
    t->shard = shard;
    t->step = step;
    t->term = term_led(a);
    t->deadline_ms = r != NULL ? r->deadline_ms : 0;
    list_push_back(&a->active, &t->link);
    a->active_n++;
    return t;
}

/* Another task has this name. Two assignments may run together: the directory takes the first. */
static bool is_busy(const struct assigner *a, const char *user, enum step first)
{
    list_each(n, &a->active)
    {
        const struct assignment *t = container_of(n, struct assignment, link);
        bool both_assign = first == STEP_ASSIGN && t->step < STEP_ASSIGNED && t->facts == NULL;
        if (!both_assign && (strcmp(t->user, user) == 0 || strcmp(t->to, user) == 0)) {
            return true;
        }
    }
    return false;
}

static bool name_fits(const char *user)
{
    return user[0] != '\0' && strlen(user) <= USER_BYTES_MAX;
}

/* to: the new name, or NULL. Returns NULL if it has refused the request. */
static struct assignment *change(struct request *r, const char *user, const char *to,
                                 shard_id shard, enum step step)
{
    struct assigner *a = r->service->admin->assigner;
    struct assignment *t = NULL;
    if (!name_fits(user) || (to != NULL && !name_fits(to))) {
        request_refuse(r, STATUS_INVALID, "a user's name has 1 to 255 bytes");
    } else if (shard == SHARD_DIRECTORY || shards_record(r->service->shards, shard) == NULL) {
        request_refuse(r, STATUS_NO_SHARD,
                       "no such shard for users. What to do: clusterctl shards");
    } else if (a->active_n >= 4 * ACTIVE_MAX || is_busy(a, user, step) ||
               (to != NULL && is_busy(a, to, step))) {
        request_refuse(r, STATUS_OVERLOAD,
                       "another change of this user, or too many at once, goes on");
    } else if ((t = add(a, r, user, shard, step)) == NULL) {
        request_refuse(r, STATUS_NO_MEMORY, NULL);
    } else {
        snprintf(t->to, sizeof(t->to), "%s", to != NULL ? to : "");
    }
    return t;
}

static struct assignment *assignment_new(struct request *r, const Mq__AdminUserAssign *m)
{
    const struct service *s = r->service;
    struct assignment *t = NULL;
    shard_id shard = m->shard != SHARD_DIRECTORY ? m->shard
                                                 : user_rule_shard(&s->cluster_config->user_shards,
                                                                   shards_layout(s->shards),
                                                                   m->user, r->asker.identity.site);
    if (!name_fits(m->user) || strlen(m->priority) > NAME_MAX_BYTES) {
        request_refuse(r, STATUS_INVALID,
                       "a user's name has 1 to 255 bytes, a priority at most 63");
    } else if (shard == SHARD_DIRECTORY) {
        request_refuse(r, STATUS_NOT_FOUND,
                       "no rule gives this user a shard. What to do: clusterctl user assign");
    } else if ((t = change(r, m->user, NULL, shard, STEP_ASSIGN)) != NULL) {
        snprintf(t->priority, sizeof(t->priority), "%s", m->priority);
        t->asker = r->asker.identity;
    }
    return t;
}

static struct assignment *removal_new(struct request *r, const Mq__AdminUserRemove *m)
{
    struct assignment *t = NULL;
    if (m->to != 0 && (m->to == m->shard || shards_record(r->service->shards, m->to) == NULL)) {
        request_refuse(r, STATUS_INVALID, "a user can move only to another shard that exists");
    } else if ((t = change(r, m->user, NULL, m->shard, STEP_EMPTY)) != NULL) {
        t->moves_to = m->to;
        t->uncopied = m->uncopied;
    }
    return t;
}

void assigner_start(struct request *r, const Mq__Admin *m)
{
    struct assignment *t = NULL;
    if (term_led(r->service->admin->assigner) == 0) {
        request_refuse(r, STATUS_INVALID, "send changes of users to the directory");
    } else if (m->body_case == MQ__ADMIN__BODY_USER_ASSIGN) {
        t = assignment_new(r, m->user_assign);
    } else if (m->body_case == MQ__ADMIN__BODY_USER_REMOVE) {
        t = removal_new(r, m->user_remove);
    } else {
        t = change(r, m->user_rename->user, m->user_rename->to, m->user_rename->shard,
                   STEP_RESERVE);
    }
    if (t != NULL) {
        next(t);
    }
}

/* ---- repairs ---- */

static void suspect(struct assigner *a, const char *user)
{
    if (term_led(a) == 0 || a->active_n >= ACTIVE_MAX || !name_fits(user) ||
        is_busy(a, user, STEP_CHECK)) {
        return;
    }
    struct user_facts *facts = malloc(sizeof(*facts));
    struct assignment *t = facts == NULL ? NULL : add(a, NULL, user, SHARD_DIRECTORY, STEP_CHECK);
    if (t == NULL) {
        free(facts);
        return;
    }
    t->facts = facts;
    check_all(t);
}

/* The next tick submits the first question. */
static void check_all(struct assignment *t)
{
    memset(t->facts, 0, sizeof(*t->facts));
    t->step = STEP_CHECK;
    t->shard = SHARD_DIRECTORY;
    t->deadline_ms = UINT64_MAX; /* no question is repeated */
}

static void act(struct assignment *t, struct user_repair plan)
{
    static const struct {
        enum step first;
        const char *words;
    } actions[] = {
        [USER_ACTION_LIST] = {STEP_NOTE, "the directory notes that this shard has the user"},
        [USER_ACTION_RELIST] = {STEP_UNLIST, "the directory named another shard"},
        [USER_ACTION_UNLIST] = {STEP_UNLIST, "a rename has left this name in the directory"},
        [USER_ACTION_ASSIGN] = {STEP_OWNER, "the assignment is finished"},
        [USER_ACTION_ADOPT] = {STEP_OWNER, "no shard had the user, who now needs a home"},
        [USER_ACTION_FINISH] = {STEP_EMPTY, "the user has left, or a removal or move had begun"},
        [USER_ACTION_DROP] = {STEP_EMPTY, "the directory does not name this shard"}};
    if (plan.action == USER_ACTION_NONE || t->actions_n++ == ACTIONS_MAX) {
        end(t);
        return;
    }
    log_info("event=user.repair user=%s shard=%u text=\"%s\"", t->user, plan.shard,
             actions[plan.action].words);
    bool relists = plan.action == USER_ACTION_RELIST;
    t->action = plan.action;
    t->step = actions[plan.action].first;
    t->shard = relists ? t->facts->listed : plan.shard;
    t->moves_to = relists ? plan.shard : 0;
    t->site[0] = '\0';
    t->deadline_ms = now_of(t->assigner) + REPAIR_MS;
    next(t);
}

static enum presence presence_of(const Mq__ResultUser *u)
{
    return u->state == MQ__RESULT_USER__STATE__ABSENT    ? PRESENCE_ABSENT
           : u->state == MQ__RESULT_USER__STATE__PRESENT ? PRESENCE_LIVES
           : u->state == MQ__RESULT_USER__STATE__LEFT    ? PRESENCE_LEFT
           : u->state == MQ__RESULT_USER__STATE__GOING   ? PRESENCE_GOES
                                                         : PRESENCE_UNKNOWN;
}

static void on_checked(struct assignment *t, const struct response *response)
{
    struct user_facts *f = t->facts;
    Mq__Result *r = response->outcome == MQ__OUTCOME__OUTCOME_APPLIED
                        ? mq__result__unpack(NULL, response->payload.size, response->payload.data)
                        : NULL;
    const Mq__ResultUser *u = r != NULL && r->body_case == MQ__RESULT__BODY_USER ? r->user : NULL;
    bool answered = u != NULL && u->shard < SHARDS_MAX;
    if (!answered) {
        f->in[t->shard].presence = PRESENCE_UNKNOWN;
    } else if (t->shard == SHARD_DIRECTORY) {
        f->listed = u->shard;
        f->flags = u->flags;
        f->in[f->listed].presence = PRESENCE_UNKNOWN; /* this node's layout may lack it yet */
        snprintf(t->priority, sizeof(t->priority), "%s", u->priority);
    } else {
        f->in[t->shard] = (struct user_in_shard){presence_of(u), u->shard, u->entries};
    }
    mq__result__free_unpacked(r, NULL);
    if (!answered && t->shard == SHARD_DIRECTORY) {
        end(t);
    } else if ((t->shard = shard_behind(t->assigner, t->shard)) != SHARD_DIRECTORY) {
        next(t);
    } else {
        act(t, user_repair_plan(f));
    }
}

/* ---- the walk ---- */

/* The last name of the range; "" if the range has no end. */
static char *range_end(const struct assigner *a)
{
    static char none[] = "";
    return a->page->more && a->page->n_users > 0 ? a->page->users[a->page->n_users - 1]->name
                                                 : none;
}

static int compare_name(const void *name, const void *user)
{
    return strcmp(name, (*(Mq__User *const *)user)->name);
}

/* q: users of a->shard. NULL: the shard does not answer, and that makes no user a suspect. */
static void compare_shard(struct assigner *a, const Mq__QueryResult *q)
{
    Mq__User **page = a->page->users;
    size_t n = a->page->n_users;
    for (size_t i = 0; q == NULL && i < n; i++) {
        a->found[i] |= page[i]->shard == a->shard;
    }
    for (size_t i = 0; q != NULL && i < q->n_users; i++) {
        const Mq__User *u = q->users[i];
        Mq__User **listed = n == 0 ? NULL : bsearch(u->name, page, n, sizeof(*page), compare_name);
        if (listed != NULL && (*listed)->shard == a->shard && !u->ends) {
            a->found[listed - page] = true;
        } else {
            suspect(a, u->name);
        }
        snprintf(a->shard_after, sizeof(a->shard_after), "%s", u->name);
    }
}

/* All shards have been compared with the page. */
static void end_page(struct assigner *a)
{
    for (size_t i = 0; i < a->page->n_users; i++) {
        if (!a->found[i] || a->page->users[i]->flags != USER_OWNER_APPLIED) {
            suspect(a, a->page->users[i]->name);
        }
    }
    snprintf(a->after, sizeof(a->after), "%s", range_end(a));
    bool last = a->after[0] == '\0';
    a->walk_ms = now_of(a) + (last ? WALK_PAUSE_MS : a->hurries ? 0 : PAGE_PAUSE_MS);
    a->hurries = a->hurries && !last;
    mq__query_result__free_unpacked(a->page, NULL);
    a->page = NULL;
}

static void walk(struct assigner *a, uint64_t now_ms);

static void on_page(struct request *own, const struct response *response)
{
    struct assigner *a = own->arg;
    Mq__QueryResult *q =
        response->outcome == MQ__OUTCOME__OUTCOME_APPLIED
            ? mq__query_result__unpack(NULL, response->payload.size, response->payload.data)
            : NULL;
    bool more = false;
    a->walking = false;
    if (a->page != NULL) {
        compare_shard(a, q);
        more = q != NULL && q->more && q->n_users > 0;
        mq__query_result__free_unpacked(q, NULL);
    } else if (q != NULL && q->n_users <= PAGE_USERS) {
        a->page = q;
        memset(a->found, 0, sizeof(a->found));
    } else {
        mq__query_result__free_unpacked(q, NULL);
        a->walk_ms = now_of(a) + PAGE_PAUSE_MS;
        return;
    }
    if (!more) {
        a->shard = shard_behind(a, a->shard);
        memcpy(a->shard_after, a->after, sizeof(a->after));
    }
    if (a->shard == SHARD_DIRECTORY) {
        end_page(a);
    } else if (!a->service->self->stopping) {
        walk(a, now_of(a));
    }
}

static void walk(struct assigner *a, uint64_t now_ms)
{
    Mq__Query query = MQ__QUERY__INIT;
    Mq__QueryUsers users = MQ__QUERY_USERS__INIT;
    uint8_t packed[2 * USER_BYTES_MAX + 32];
    users.after = a->page == NULL ? a->after : a->shard_after;
    users.until = a->page == NULL ? users.until : range_end(a);
    users.limit = PAGE_USERS;
    query.body_case = MQ__QUERY__BODY_USERS;
    query.users = &users;
    struct bytes payload = {packed, mq__query__pack(&query, packed)};
    struct request *own = request_new_own(a->service, MQ__OP__OP_QUERY, a->shard, payload,
                                          now_ms + STEP_MS, on_page, a);
    if (own != NULL) {
        own->header.consistency = MQ__CONSISTENCY__LOCAL;
        a->walking = true;
        request_advance(own);
    }
}

void assigner_tick(struct assigner *a, uint64_t now_ms)
{
    bool stopping = a->service->self->stopping;
    list_each_safe(at, &a->active)
    {
        struct assignment *t = container_of(at, struct assignment, link);
        if (now_ms >= t->deadline_ms) {
            answer(t, MQ__OUTCOME__OUTCOME_UNKNOWN, STATUS_UNKNOWN_OUTCOME, UNKNOWN_TEXT);
        }
        if (!t->submitted && now_ms >= t->deadline_ms) {
            give_up(t);
        } else if (!t->submitted && now_ms >= t->retry_ms && !stopping) {
            next(t);
        }
    }
    uint64_t term = term_led(a);
    if (term == 0 || a->walking || stopping) {
        return;
    }
    if (term != a->term) { /* a new leader begins at once, and with the first user */
        mq__query_result__free_unpacked(a->page, NULL);
        a->page = NULL;
        a->shard = SHARD_DIRECTORY;
        a->after[0] = '\0';
        a->term = term;
        a->hurries = true;
        a->walk_ms = now_ms + SETTLE_MS;
    }
    if (now_ms >= a->walk_ms && a->active_n < ACTIVE_MAX) {
        walk(a, now_ms);
    }
}
