#include "mailhost/accounts.h"

#include <string.h>

#include "base/clock.h"
#include "base/log_line.h"
#include "mailhost/cluster/user_record.h"

/* ---- decisions ---- */

/* After its end is recorded, an account looks absent. */
bool accounts_must_tell(const struct accounts_facts *f)
{
    return f->at_home && f->looked &&
           (f->found == ACCOUNT_OPEN ? f->recorded != ACCOUNT_OPEN || f->wakes
                                     : f->found == ACCOUNT_ENDED || f->recorded == ACCOUNT_OPEN);
}

enum accounts_work accounts_plan(const struct accounts_facts *f)
{
    bool was_missing = f->looked && f->found != ACCOUNT_OPEN;
    if (f->unsettled || accounts_must_tell(f) || f->missing != was_missing ||
        f->found == ACCOUNT_ENDED) {
        return ACCOUNTS_LOOK;
    }
    if (!f->missing) {
        return f->reported && (!f->looked || f->outdated) ? ACCOUNTS_LOOK : ACCOUNTS_NOTHING;
    }
    return f->recorded == ACCOUNT_ABSENT ? ACCOUNTS_LOOK_AT_FILES : ACCOUNTS_NOTHING;
}

static struct accounts_facts facts_of(const struct accounts *a, const struct home_user *u)
{
    const struct feed_user *listed = roster_find(a->roster, u->name);
    struct accounts_facts f = {
        .at_home = strcmp(u->home.store, a->homes->config->store) == 0,
        .missing = listed == NULL || (int32_t)(listed->seen - *a->sweep) < 0 || listed->unknown > 0,
        .unsettled = !homes_settled(u, u->account.ended_ms),
        .wakes = u->home.unraised && !u->home.closed && !list_linked(&u->leave),
        .looked = u->account.looked_ms != 0,
        .found = u->account.found,
        .recorded = u->account.recorded};
    if (!f.missing) {
        struct uuid inbox = feed_user_inbox(listed);
        f.reported = listed->loaded && listed->clean_ms != 0 && !listed->inbox_replaced;
        f.outdated = !uuid_equal(&inbox, &u->account.inbox) ||
                     uv_now(a->homes->loop) >= u->account.looked_ms + ACCOUNTS_AGAIN_MS;
    }
    return f;
}

/* ---- the record ---- */

static void on_told(struct call *c)
{
    struct accounts *a = c->arg;
    const struct home_user *u = container_of(c, struct accounts_tell, call)->user;
    log_info("event=account.told user=%s account=%s status=%s", u->name,
             words_account(u->account.found), status_name(c->status));
    homes_ask(a->homes, u->name);
}

/* NULL: all are under way. */
static struct accounts_tell *free_tell(struct accounts *a)
{
    for (struct accounts_tell *t = a->tells; t < a->tells + ACCOUNTS_TELLS; t++) {
        if (!t->call.waits) {
            return t;
        }
    }
    return NULL;
}

static void tell(struct accounts *a, struct home_user *u)
{
    Mq__HomeConfirm m = MQ__HOME_CONFIRM__INIT;
    Mq__Account account = MQ__ACCOUNT__INIT;
    struct accounts_tell *t = free_tell(a);
    account.state = u->account.found;
    account.ended_ms = u->account.absent_ms;
    m.user = u->name;
    m.store = (char *)a->homes->config->store;
    m.word = HOME_TELLS;
    m.account = &account;
    *t = (struct accounts_tell){{.done = on_told, .arg = a}, u};
    (void)user_record_confirm(&t->call, a->homes->uplink, &m);
}

/* ---- looks ---- */

/* A user database that lists nobody is an accident, and the visits hold the mail. */
static void on_looked(struct dsync *d)
{
    struct accounts *a = container_of(d, struct accounts, helper);
    struct home_user *u = a->user;
    struct account_answer answer;
    a->user = NULL;
    if (d->end != DSYNC_OK || d->state.size != sizeof(answer)) {
        if (a->is_on && (u->account.ended_ms != 0 || u->account.recorded != ACCOUNT_OPEN)) {
            log_warn("event=account.look_failed user=%s why=\"%s\"", u->name, d->why);
        }
        return;
    }
    memcpy(&answer, d->state.data, sizeof(answer));
    u->account.found_ms = u->account.found == answer.state ? u->account.found_ms : uv_now(d->loop);
    u->account.has_mail = answer.has_mail != 0;
    u->account.found = (enum account_state)answer.state;
    u->account.absent_ms = answer.absent_ms;
    u->account.settled_ms = a->ended_ms;
    u->account.inbox = a->inbox;
    u->account.looked_ms = uv_now(d->loop);
    struct accounts_facts f = facts_of(a, u);
    if (a->is_on && accounts_must_tell(&f) &&
        (f.found == ACCOUNT_OPEN || !a->world->nobody_listed)) {
        tell(a, u);
    }
    accounts_tick(a);
}

/* Only while its home is lost does an administrator remove the mail of an account at the copy. */
static bool home_lives(const struct accounts *a, const struct home_user *u)
{
    if (list_linked(&u->move)) {
        return !u->fails_over;
    }
    return u->account.found == ACCOUNT_ENDED &&
           uv_now(a->homes->loop) >= u->account.found_ms + ACCOUNTS_COPY_MS &&
           problem_find(a->homes->problems, PROBLEM_COPY_FEED, "") == NULL;
}

static void look(struct accounts *a, struct home_user *u)
{
    struct accounts_facts f = facts_of(a, u);
    enum accounts_work work = accounts_plan(&f);
    struct account_question q = {.ended_ms = u->account.ended_ms,
                                 .at_home = f.at_home,
                                 .home_lives = !f.at_home && home_lives(a, u),
                                 .only_files = work == ACCOUNTS_LOOK_AT_FILES};
    bool matters = a->copies || f.recorded != ACCOUNT_OPEN || f.unsettled || f.wakes;
    if (f.unsettled && !f.at_home && !a->is_clear(a, u->name)) {
        list_push_back(&a->later, &u->account.due);
        return;
    }
    if (((matters && work != ACCOUNTS_NOTHING) || u->account.is_doubted) &&
        dsync_start_account(&a->helper, u->name, &q) == OK) {
        a->user = u;
        a->ended_ms = q.ended_ms;
        a->inbox = f.missing ? (struct uuid){0} : feed_user_inbox(roster_find(a->roster, u->name));
        u->account.is_doubted = false;
    }
}

void accounts_tick(struct accounts *a)
{
    struct list *first;
    while ((first = list_pop(&a->later)) != NULL) {
        list_push_front(&a->due, first);
    }
    while (a->is_on && *a->sweep != 0 && a->user == NULL && free_tell(a) != NULL &&
           (first = list_pop(&a->due)) != NULL) {
        struct home_user *u = container_of(first, struct home_user, account.due);
        if (u->read_ms != 0 && !u->homeless && feed_config_follows(a->homes->config, u->name)) {
            look(a, u);
        }
    }
}

/* ---- the owner ---- */

void accounts_touch(struct accounts *a, struct home_user *u)
{
    struct accounts_facts f = facts_of(a, u);
    if (f.unsettled || f.missing || f.recorded != ACCOUNT_OPEN || f.wakes ||
        u->account.is_doubted) {
        list_remove(&u->account.due);
        list_push_front(&a->due, &u->account.due);
    } else if (!list_linked(&u->account.due)) {
        list_push_back(&a->due, &u->account.due);
    }
}

static void add_user(void *arg, struct home_user *u)
{
    struct accounts *a = arg;
    if (!list_linked(&u->account.due)) {
        list_push_back(&a->due, &u->account.due);
    }
}

/* Public folders are copied as mail of one user. Dovecot goes on serving them without that user. */
static void say_public_owners(struct accounts *a)
{
    const struct setting_list *all = &a->homes->config->copy_namespaces;
    for (unsigned i = 0; i < all->n; i++) {
        const char *owner = strchr(all->items[i], '=');
        const struct home_user *u = owner != NULL ? homes_find(a->homes, owner + 1) : NULL;
        if (u == NULL || u->account.recorded == ACCOUNT_OPEN) {
            problem_clear(a->homes->problems, PROBLEM_NAMESPACE, all->items[i]);
        } else {
            problem_raise(a->homes->problems, PROBLEM_NAMESPACE, all->items[i],
                          clock_wall_ms(&clock_system),
                          &(struct problem_facts){.cause = CAUSE_UNSET, .names = {u->name}});
        }
    }
}

void accounts_swept(struct accounts *a)
{
    say_public_owners(a);
    homes_each(a->homes, add_user, a);
}

void accounts_start(struct accounts *a)
{
    list_init(&a->due);
    list_init(&a->later);
    a->helper.ended = on_looked;
    dsync_init(&a->helper, a->homes->loop, a->homes->config);
}

void accounts_stop(struct accounts *a)
{
    a->is_on = false;
    dsync_close(&a->helper, dsync_ignore);
}
