#include "mailhost/accounts.h"

#include <string.h>

#include "base/clock.h"
#include "base/log_line.h"
#include "base/text.h"
#include "mailhost/cluster/user_record.h"
#include "mailhost/helper/orphans.h"

/* ---- decisions ---- */

/* After its end is recorded, an account looks absent. The copy learns of an end only from the
 * record. So if that has forgotten the user, the home tells an end, and also an account that can
 * still end: without a row it would follow no failover. */
bool accounts_must_tell(const struct accounts_facts *f)
{
    if (!f->at_home || !f->looked || f->unsettled || f->unasked) {
        return false;
    }
    if (f->found == ACCOUNT_ENDED || f->forgotten) {
        return f->found == ACCOUNT_ENDED || (f->found == ACCOUNT_ABSENT && f->has_mail);
    }
    return f->has_news || (f->found == ACCOUNT_OPEN ? f->recorded != ACCOUNT_OPEN || f->wakes
                                                    : f->recorded == ACCOUNT_OPEN);
}

/* A home that opens the account would overwrite the answer, so a copy asks after that. */
bool accounts_must_ask(const struct accounts_facts *f)
{
    return f->unasked && !f->asked && !f->forgotten &&
           (f->recorded == ACCOUNT_OPEN || f->at_home || f->takes_over);
}

/* The watch has no row of a removed user, and no visit notices that while the name is missing. */
bool accounts_must_reread(const struct accounts_facts *f)
{
    return !f->forgotten && f->recorded != ACCOUNT_OPEN && (f->at_home ? f->has_mail : !f->missing);
}

enum accounts_work accounts_plan(const struct accounts_facts *f)
{
    bool was_missing = f->looked && f->found != ACCOUNT_OPEN;
    if (f->unsettled && !f->at_home) { /* also if the record has forgotten that end meanwhile */
        return ACCOUNTS_LOOK;
    }
    if (f->forgotten) {
        return f->at_home && f->missing && (!was_missing || accounts_must_tell(f))
                   ? ACCOUNTS_LOOK_AT_FILES
                   : ACCOUNTS_NOTHING;
    }
    if (f->unsettled || accounts_must_tell(f) || f->missing != was_missing ||
        f->found == ACCOUNT_ENDED || f->renamed != f->was_renamed || f->holds_differ ||
        accounts_must_ask(f) || (f->unasked && f->asked)) {
        return ACCOUNTS_LOOK;
    }
    if (!f->missing) {
        return f->reported &&
                       (!f->looked || f->outdated || f->has_come || (f->renamed && f->at_home))
                   ? ACCOUNTS_LOOK
                   : ACCOUNTS_NOTHING;
    }
    return f->recorded == ACCOUNT_ABSENT || (f->renamed && f->at_home) ? ACCOUNTS_LOOK_AT_FILES
                                                                       : ACCOUNTS_NOTHING;
}

struct uuid accounts_former_inbox(const struct uuid *recorded, const struct account_answer *found)
{
    return uuid_zero(recorded)                   ? found->lost
           : uuid_equal(recorded, &found->inbox) ? (struct uuid){0}
                                                 : *recorded;
}

/* With `inbox_replaced = delete` the administrator has accepted each new INBOX. */
static struct uuid former_inbox(const struct accounts *a, const struct home_user *u)
{
    return u->account.found.state == ACCOUNT_OPEN &&
                   a->homes->config->inbox_replaced == INBOX_REPLACED_HOLD
               ? accounts_former_inbox(&u->account.inbox, &u->account.found)
               : (struct uuid){0};
}

static bool has_news(const struct accounts *a, const struct home_user *u)
{
    const struct account_answer *found = &u->account.found;
    struct uuid former = former_inbox(a, u);
    if (memcmp(&found->renames, &u->account.renames, sizeof(found->renames)) != 0) {
        return true;
    }
    if (found->state == ACCOUNT_OPEN) { /* an operator may have opened a closed user elsewhere */
        return found->ended_ms > u->account.ended_ms ||
               (!u->home.closed && !uuid_equal(&former, &u->account.inbox));
    }
    return found->written_ms != 0 && u->account.recorded == ACCOUNT_ABSENT &&
           u->account.uncopied != UNCOPIED_AT_HOME;
}

static bool is_at_home(const struct accounts *a, const struct home_user *u)
{
    return strcmp(u->home.store, a->homes->config->store) == 0;
}

static bool is_missing(const struct accounts *a, const struct feed_user *listed)
{
    return listed == NULL || (int32_t)(listed->seen - *a->sweep) < 0 || listed->unknown > 0;
}

/* An account can be disabled before its new name has taken the copy. */
static uint8_t dormant_heirs(const struct accounts *a, const struct home_user *u)
{
    const struct renames *r = &u->account.renames;
    uint8_t bits = 0;
    for (unsigned i = 0; i < r->n; i++) {
        const struct home_user *heir = homes_find_heir(a->homes, r->all[i].heir);
        if (heir != NULL && heir->account.recorded == ACCOUNT_ABSENT) {
            bits |= (uint8_t)(1u << i);
        }
    }
    return bits;
}

static enum old_home old_home(const struct accounts *a, const struct home_user *u)
{
    if (!a->copies || u->account.ended_ms == 0 || u->account.moved_ms == 0 || !is_at_home(a, u)) {
        return OLD_HOME_HEARD;
    }
    return a->homes->watch.whole_ms == 0                                      ? OLD_HOME_UNKNOWN
           : a->homes->times[TIMES_PARTNER].complete_ms < u->account.moved_ms ? OLD_HOME_AWAY
                                                                              : OLD_HOME_HEARD;
}

static struct accounts_facts facts_of(const struct accounts *a, const struct home_user *u)
{
    const struct feed_user *listed = roster_find(a->roster, u->name);
    struct accounts_facts f = {
        .at_home = is_at_home(a, u),
        .missing = is_missing(a, listed),
        .unsettled = !homes_settled(u, u->account.ended_ms),
        .wakes = u->home.unraised && !u->home.closed && !list_linked(&u->leave),
        .forgotten = u->homeless || u->read_ms == 0,
        .has_mail = !uuid_zero(&u->account.found.inbox) || renames_wait(&u->account.found.renames),
        .renamed = renames_wait(&u->account.renames),
        .was_renamed = u->account.was_renamed,
        .holds_differ =
            dormant_heirs(a, u) != u->account.dormant || old_home(a, u) != u->account.old_home,
        .has_news = has_news(a, u),
        .unasked = u->account.found.unasked != 0,
        .asked = u->account.asked || (is_at_home(a, u) && !u->home.unraised),
        .takes_over = u->fails_over && list_linked(&u->move),
        .looked = u->account.looked_ms != 0,
        .found = (enum account_state)u->account.found.state,
        .recorded = u->account.recorded};
    if (!f.missing) {
        struct uuid inbox = feed_user_inbox(listed);
        f.reported = listed->inbox_replaced || (listed->loaded && listed->clean_ms != 0);
        f.has_come = f.at_home && !u->account.was_home;
        f.outdated = !uuid_equal(&inbox, &u->account.visited) ||
                     listed->inbox_replaced != u->account.was_replaced ||
                     uv_now(a->homes->loop) >= u->account.looked_ms + ACCOUNTS_AGAIN_MS;
    }
    return f;
}

/* ---- the record ---- */

static void on_told(struct call *c)
{
    struct accounts *a = c->arg;
    const struct accounts_tell *t = container_of(c, struct accounts_tell, call);
    struct home_user *u = t->user;
    log_info("event=account.told user=%s account=%s status=%s", u->name,
             t->finds ? "found" : words_account(u->account.found.state), status_name(c->status));
    homes_ask(a->homes, u->name);
    if (t->finds && c->status == OK) {
        u->account.asked = true;
        accounts_touch(a, u);
    }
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

static void tell(struct accounts *a, struct home_user *u, enum home_word word)
{
    Mq__HomeConfirm m = MQ__HOME_CONFIRM__INIT;
    Mq__Account account = MQ__ACCOUNT__INIT;
    Mq__Claim claim = MQ__CLAIM__INIT;
    const struct account_answer *found = &u->account.found;
    struct accounts_tell *t = free_tell(a);
    bool has_ended = found->state == ACCOUNT_ABSENT && u->account.recorded == ACCOUNT_ENDED;
    account.state = has_ended ? ACCOUNT_ENDED : found->state;
    struct uuid inbox =
        word == HOME_FINDS || account.state == ACCOUNT_ABSENT ? found->inbox : former_inbox(a, u);
    uint8_t renames[RENAMES_BYTES_MAX];
    account.renames = (ProtobufCBinaryData){renames_encode(&found->renames, renames), renames};
    account.ended_ms = found->state == ACCOUNT_ENDED ? found->absent_ms : found->ended_ms;
    struct uuid successor = found->successor;
    account.successor = (ProtobufCBinaryData){sizeof(successor), successor.bytes};
    account.unsure = found->unsure != 0;
    account.inbox = (ProtobufCBinaryData){uuid_zero(&inbox) ? 0 : sizeof(inbox), inbox.bytes};
    /* The feed's own time is exact. A report of the record may have missed a message. */
    account.written_ms =
        found->written_ms != 0 && a->question.reported_ms != 0 ? UINT64_MAX : found->written_ms;
    m.user = u->name;
    m.store = (char *)a->homes->config->store;
    m.word = word;
    m.account = &account;
    claim.is_alone = problem_find(a->homes->problems, PROBLEM_COPY_FEED, "") != NULL;
    m.claim = word != HOME_TELLS ? &claim : NULL;
    *t = (struct accounts_tell){{.done = on_told, .arg = a}, u, word == HOME_FINDS};
    (void)user_record_confirm(&t->call, a->homes->uplink, &m);
}

/* ---- mail that no user has ---- */

/* line: one of the n lines that name a wanted copy. */
static void say_wanted(struct accounts *a, const char *line, uint64_t n)
{
    char user[USER_NAME_MAX + 1];
    if (n == 0) {
        problem_clear(a->homes->problems, PROBLEM_ABSENT, "wanted");
        return;
    }
    const char *directory = strchr(line, '/');
    text_format(user, sizeof(user), "%.*s", (int)(directory - line), line);
    problem_raise(a->homes->problems, PROBLEM_ABSENT, "wanted", clock_wall_ms(&clock_system),
                  &(struct problem_facts){
                      user[0] != '\0' ? CAUSE_BEHIND : CAUSE_UNREAD, {directory, user}, {n}});
}

static void on_searched(struct accounts *a, struct buffer *names)
{
    char *rest = buffer_append(names, "", 1) == OK ? (char *)names->data : NULL;
    const char *name, *one = NULL, *wanted = NULL;
    uint64_t n = 0, wanted_n = 0;
    while ((name = strsep(&rest, "\n")) != NULL && rest != NULL) {
        if (strchr(name, '/') != NULL) {
            wanted = wanted_n++ == 0 || name[0] == '/' ? name : wanted;
        } else if (is_missing(a, roster_find(a->roster, name)) &&
                   feed_config_follows(a->homes->config, name)) {
            one = n++ == 0 ? name : one;
        }
    }
    if (name != NULL) {
        say_wanted(a, wanted, wanted_n);
    }
    bool is_whole = name != NULL && strcmp(name, ORPHANS_END) == 0;
    a->has_searched |= n > 0 || is_whole;
    if (n > 0) {
        problem_raise(a->homes->problems, PROBLEM_ORPHANS, "", clock_wall_ms(&clock_system),
                      &(struct problem_facts){.names = {one, one}, .numbers = {n}});
    } else if (is_whole) {
        problem_clear(a->homes->problems, PROBLEM_ORPHANS, "");
        a->search_ms = wanted_n == 0 && a->searched != 0 /* else it is asked for again */
                           ? uv_now(a->homes->loop) + ACCOUNTS_AGAIN_MS
                           : 0;
    }
}

void accounts_search_soon(struct accounts *a)
{
    a->searched = 0;
    a->search_ms = 0;
}

/* Each sweep searches, until a whole list has no orphan and no wanted copy. */
static void search(struct accounts *a)
{
    if (a->copies && a->any != NULL && a->searched != *a->sweep &&
        uv_now(a->homes->loop) >= a->search_ms &&
        dsync_start(&a->helper, DSYNC_ORPHANS, a->any->name, NULL, NULL) == OK) {
        a->searched = *a->sweep;
        a->has_begun = true;
        a->user = a->any;
    }
}

/* ---- looks ---- */

/* The INBOX has had another name here. The copy waits until that name has ended, or is known as a
 * twin. So its look comes next, unless the last one has seen the change. */
static void doubt_other_name(struct accounts *a, const struct account_answer *found)
{
    struct home_user *other = homes_find_heir(a->homes, found->other);
    if (other == NULL || !is_at_home(a, other) || other->account.recorded == ACCOUNT_ENDED) {
        return;
    }
    const struct account_answer *its = &other->account.found;
    if (other->account.looked_ms == 0 ||
        (uuid_equal(&its->inbox, &found->inbox) && !its->has_twin) ||
        (uuid_equal(&its->lost, &found->inbox) && uuid_zero(&found->lost))) {
        accounts_doubt(a, other);
    }
}

/* A user database that lists nobody is an accident, and the visits hold the mail. A user whom the
 * record has forgotten needs a home first. The end follows when the record has that. */
static void on_looked(struct dsync *d)
{
    struct accounts *a = container_of(d, struct accounts, helper);
    struct home_user *u = a->user;
    struct account_answer answer;
    a->user = NULL;
    if (d->task == DSYNC_ORPHANS) {
        if (d->end == DSYNC_OK) {
            on_searched(a, &d->state);
        }
        return;
    }
    if (d->end != DSYNC_OK || d->state.size != sizeof(answer)) {
        if (a->is_on && (u->account.ended_ms != 0 || u->account.recorded != ACCOUNT_OPEN ||
                         !uuid_zero(&a->question.inbox))) {
            log_warn("event=account.look_failed user=%s why=\"%s\"", u->name, d->why);
        }
        return;
    }
    memcpy(&answer, d->state.data, sizeof(answer));
    /* The mail of an ended account may have gone to a disabled name on another disk. */
    bool ends = answer.state == ACCOUNT_ENDED && u->account.found.state != ACCOUNT_ENDED;
    if (u->account.found.state != answer.state) {
        u->account.found_ms = uv_now(d->loop);
    }
    a->recounts |= u->account.looked_ms == 0 || !uuid_equal(&u->account.found.inbox, &answer.inbox);
    if (!a->has_searched && !uuid_equal(&u->account.found.inbox, &answer.inbox)) {
        a->searched = 0; /* the new note shows where to search */
    }
    if (answer.has_wanted != 0 || ends) {
        accounts_search_soon(a);
    }
    u->account.found = answer;
    u->account.settled_ms = a->question.ended_ms;
    u->account.visited = a->inbox;
    u->account.was_replaced = a->question.replaced;
    u->account.was_home = a->question.at_home;
    u->account.was_renamed = renames_wait(&a->question.renames);
    u->account.dormant = a->question.dormant;
    u->account.old_home = a->question.old_home;
    u->account.was_sought |=
        uuid_equal(&a->question.inbox, &u->account.sought) && answer.awaited == 0;
    u->account.looked_ms = uv_now(d->loop);
    u->account.asked &= answer.unasked != 0;
    if (answer.other != 0) {
        doubt_other_name(a, &answer);
    }
    struct accounts_facts f = facts_of(a, u);
    if (a->is_on && accounts_must_ask(&f)) {
        tell(a, u, HOME_FINDS);
    } else if (a->is_on && accounts_must_tell(&f) &&
               (f.found == ACCOUNT_OPEN || !a->world->nobody_listed)) {
        tell(a, u, f.forgotten ? HOME_BEGINS : HOME_TELLS);
        if (f.forgotten && f.found == ACCOUNT_ABSENT && u->home.generation > 1) {
            homes_forgotten(a->homes, u->name); /* the record may not give a moved user this home */
        }
    }
    accounts_tick(a);
}

/* Only while its home is lost does an administrator remove the mail of an account at the copy. */
static bool home_lives(const struct accounts *a, const struct home_user *u)
{
    if (problem_find(a->homes->problems, PROBLEM_COPY_FEED, "") != NULL) {
        return false;
    }
    return list_linked(&u->move)
               ? !u->fails_over
               : u->account.found.state == ACCOUNT_ENDED &&
                     uv_now(a->homes->loop) >= u->account.found_ms + ACCOUNTS_COPY_MS;
}

/* All messages of the user up to this time of the wall clock are in the record. 0: not known. */
static uint64_t reported_ms(const struct accounts *a, const struct feed_user *listed)
{
    uint64_t ms = listed == NULL        ? 0
                  : listed->unknown > 0 ? listed->clean_unknown_ms
                                        : listed->clean_ms;
    uv_update_time(a->homes->loop);
    return ms != 0 ? clock_wall_ms(&clock_system) - (uv_now(a->homes->loop) - ms) : 0;
}

static void look(struct accounts *a, struct home_user *u)
{
    const struct feed_user *listed = roster_find(a->roster, u->name);
    struct accounts_facts f = facts_of(a, u);
    enum accounts_work work = accounts_plan(&f);
    struct account_question q = {
        .ended_ms = u->account.ended_ms,
        .reported_ms =
            f.recorded == ACCOUNT_OPEN && !f.forgotten ? reported_ms(a, listed) : UINT64_MAX,
        .renames = u->account.renames,
        .successor = u->account.successor,
        .dormant = dormant_heirs(a, u),
        .old_home = (uint8_t)old_home(a, u),
        .comes = f.takes_over || (f.at_home && u->home.unraised),
        .lacks = u->account.uncopied != UNCOPIED_NONE || (f.takes_over && u->account.lags),
        .at_home = f.at_home,
        .forgotten = f.forgotten,
        .replaced = !f.missing && listed->inbox_replaced,
        .home_lives = !f.at_home && home_lives(a, u),
        .only_files = work == ACCOUNTS_LOOK_AT_FILES,
        .asked = f.asked && !f.forgotten};
    bool matters = a->copies || f.recorded != ACCOUNT_OPEN || f.unsettled || f.wakes || f.unasked;
    if (f.unsettled && !f.at_home && !a->is_clear(a, u->name)) {
        list_push_back(&a->later, &u->account.due);
        return;
    }
    if (accounts_must_reread(&f) || (u->read_ms == 0 && !u->homeless)) {
        homes_ask(a->homes, u->name);
    }
    if (list_linked(&u->move) && !u->account.was_sought && !uuid_zero(&u->account.sought)) {
        q.inbox = u->account.sought;
    } else if (u->home.unraised || list_linked(&u->move)) {
        q.has_left = homes_find_former(a->homes, u->name, &q.inbox) != NULL;
        q.inbox = q.has_left || u->account.doubted ? q.inbox : u->account.inbox;
    }
    q.inbox = uuid_zero(&q.inbox) && !u->account.doubted ? u->account.successor : q.inbox;
    a->helper.formers = homes_formers(a->homes, u->name, q.inbox);
    if (((matters && work != ACCOUNTS_NOTHING) || u->account.is_doubted) &&
        dsync_start_account(&a->helper, u->name, &q) == OK) {
        a->user = u;
        a->question = q;
        a->inbox = f.missing ? (struct uuid){0} : feed_user_inbox(listed);
        u->account.is_doubted = false;
    }
    a->any = u;
}

/* ---- accounts without a whole copy ---- */

enum gap {
    GAP_UNCOPIED, /* the account is absent, and some of its mail is at one site only */
    GAP_RETURNED, /* it is open again, and the home lacks the INBOX from before */
    GAP_UNKNOWN,  /* only the Dovecot of the copy lacks the name */
    GAP_AWAITED,  /* a replay waits for the account */
    GAP_RENAMED,  /* a replay, or mail without a copy, waits for the new name */
    GAP_NONE
};

static enum gap gap_of(const struct accounts *a, const struct home_user *u)
{
    const struct feed_config *c = a->homes->config;
    bool at_home = is_at_home(a, u), is_known = u->account.found.state == ACCOUNT_OPEN;
    if (u->account.awaited_ms != 0 &&
        (u->account.recorded == ACCOUNT_ABSENT || renames_wait(&u->account.renames)) &&
        uv_now(a->homes->loop) < u->account.awaited_ms + ACCOUNTS_AWAITED_MS) {
        return u->account.recorded == ACCOUNT_ABSENT ? GAP_AWAITED : GAP_RENAMED;
    }
    if (!a->copies || u->homeless || u->account.looked_ms == 0 ||
        !(at_home || strcmp(u->home.store, c->copies[COPY_PARTNER].store) == 0 ||
          strcmp(u->home.store, c->copies[COPY_THIRD].store) == 0)) {
        return GAP_NONE;
    }
    if (at_home && renames_wait(&u->account.renames) && u->account.uncopied != UNCOPIED_NONE &&
        u->account.recorded != ACCOUNT_ABSENT) {
        return GAP_RENAMED;
    }
    if (u->account.recorded == ACCOUNT_ABSENT) {
        return homes_lacks_inbox(u) || (at_home && u->account.uncopied != UNCOPIED_NONE)
                   ? GAP_UNCOPIED
                   : GAP_NONE;
    }
    if (u->account.recorded != ACCOUNT_OPEN) {
        return GAP_NONE;
    }
    if (at_home) {
        return is_known && homes_lacks_inbox(u) && !u->account.was_replaced ? GAP_RETURNED
                                                                            : GAP_NONE;
    }
    bool lasts = uv_now(a->homes->loop) >= u->account.found_ms + ACCOUNTS_COPY_MS;
    return !is_known && lasts && !u->home.closed ? GAP_UNKNOWN : GAP_NONE;
}

struct count {
    const struct accounts *accounts;
    uint64_t users[GAP_NONE + 1];
    const struct home_user *one[GAP_NONE + 1];
};

static void count_user(void *arg, struct home_user *u)
{
    struct count *n = arg;
    enum gap t = gap_of(n->accounts, u);
    n->users[t]++;
    n->one[t] = u;
}

/* The watch has no row of a removed user, so the record is asked for the named ones. */
static void say_problems(struct accounts *a)
{
    static const char *const objects[] = {"", "returned", "unknown", "awaited", "renamed"};
    static const enum problem_cause causes[] = {CAUSE_NONE, CAUSE_FORMER, CAUSE_UNSET,
                                                CAUSE_DELIVERY, CAUSE_NO_NAME};
    struct count n = {.accounts = a};
    a->recounts = false;
    a->named = NULL;
    a->count_ms = uv_now(a->homes->loop) + ACCOUNTS_COUNT_MS;
    homes_each(a->homes, count_user, &n);
    for (enum gap t = 0; t < GAP_NONE; t++) {
        if (n.one[t] == NULL) {
            problem_clear(a->homes->problems, PROBLEM_ABSENT, objects[t]);
            continue;
        }
        a->named = n.one[t];
        homes_ask(a->homes, a->named->name);
        problem_raise(a->homes->problems, PROBLEM_ABSENT, objects[t], clock_wall_ms(&clock_system),
                      &(struct problem_facts){.cause = causes[t],
                                              .names = {a->named->name, a->named->name},
                                              .numbers = {n.users[t]}});
    }
}

/* ---- the owner ---- */

void accounts_tick(struct accounts *a)
{
    struct list *first;
    if (a->is_on && uv_now(a->homes->loop) >= a->count_ms &&
        (a->recounts || (a->named != NULL && a->named->homeless))) {
        say_problems(a);
    }
    if (a->is_on && a->user == NULL && !a->has_begun) {
        search(a); /* a wanted copy must not wait for the looks at all users */
    }
    while ((first = list_pop(&a->later)) != NULL) {
        list_push_front(&a->due, first);
    }
    while (a->is_on && *a->sweep != 0 && a->user == NULL && free_tell(a) != NULL &&
           (first = list_pop(&a->due)) != NULL) {
        struct home_user *u = container_of(first, struct home_user, account.due);
        if ((u->read_ms != 0 || a->homes->watch.whole_ms != 0) &&
            feed_config_follows(a->homes->config, u->name)) {
            look(a, u);
        }
    }
    if (a->is_on && a->user == NULL && list_empty(&a->due)) {
        search(a);
    }
}

void accounts_touch(struct accounts *a, struct home_user *u)
{
    struct accounts_facts f = facts_of(a, u);
    u->account.was_home &= f.at_home;
    a->recounts |= a->named == u || f.recorded != ACCOUNT_OPEN || u->account.doubted;
    if (f.unsettled || f.missing || (f.looked && f.outdated) || f.recorded != ACCOUNT_OPEN ||
        f.wakes || f.unasked || u->account.is_doubted) {
        list_remove(&u->account.due);
        list_push_front(&a->due, &u->account.due);
    } else if (!list_linked(&u->account.due)) {
        list_push_back(&a->due, &u->account.due);
    }
}

void accounts_doubt(struct accounts *a, struct home_user *u)
{
    u->account.is_doubted = true;
    accounts_touch(a, u);
}

bool accounts_know_owner(const struct accounts *a, const struct home_user *u)
{
    struct accounts_facts f = facts_of(a, u);
    return !a->is_on || !(u->account.is_doubted || a->user == u || u->account.doubted ||
                          f.unsettled || f.found == ACCOUNT_ENDED || accounts_must_tell(&f));
}

bool accounts_seek(struct accounts *a, struct home_user *u, struct uuid inbox)
{
    u->account.was_sought &= uuid_equal(&u->account.sought, &inbox);
    u->account.sought = inbox;
    return a->is_on && !u->account.was_sought;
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
    a->recounts = true;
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
