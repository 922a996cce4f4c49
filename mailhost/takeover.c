/* Each step ends in advance(), which asks takeover_plan() for the next one. */
#include "mailhost/takeover.h"

#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "base/backoff.h"
#include "base/clock.h"
#include "base/log_line.h"
#include "mailhost/dovecot/doveadm.h"
#include "mailhost/helper/uidvalidity.h"

static void advance(struct takeover_user *u, enum status status);

/* ---- lanes ---- */

static bool needs_lane(enum takeover_step step)
{
    return step == TAKEOVER_LISTS || step == TAKEOVER_RAISES || step == TAKEOVER_SETTLES;
}

static void return_lane(struct takeover_user *u)
{
    if (u->lane != NULL) {
        u->lane->user = NULL;
        u->lane = NULL;
    }
}

/* ---- what this store has ---- */

static void on_row(void *arg, const struct listing_row *row)
{
    struct takeover_user *u = arg;
    struct takeover_box *boxes = realloc(u->boxes, (u->facts.listed + 1) * sizeof(*boxes));
    char *name = boxes != NULL ? strdup(row->name) : NULL;
    u->boxes = boxes != NULL ? boxes : u->boxes;
    if (name == NULL || row->has != LISTING_HAS_STATUS) {
        u->status = name == NULL ? STATUS_NO_MEMORY : STATUS_MALFORMED;
        free(name);
        return;
    }
    u->boxes[u->facts.listed++] = (struct takeover_box){
        .guid = row->guid, .uidnext = row->uidnext, .modseq = row->highestmodseq, .name = name};
}

static void on_listing(struct child *c, const uint8_t *data, size_t size)
{
    struct takeover_user *u = c->arg;
    enum status s = listing_input(&u->lane->listing, data, size);
    u->status = s != OK ? s : u->status;
}

/* A work folder gives its mail to a mailbox, which must have its new numbers by then. */
static int work_folders_last(const void *a, const void *b)
{
    const struct takeover_box *x = a, *y = b;
    return (strstr(x->name, WORK_FOLDER) != NULL) - (strstr(y->name, WORK_FOLDER) != NULL);
}

static bool is_absent(const struct takeover_user *u)
{
    const struct takeover *t = u->takeover;
    const struct home_user *user = u->user;
    return t->accounts->is_on && (u->unknown || user->account.found.state == ACCOUNT_ENDED) &&
           takeover_plan_absent(user->account.recorded != ACCOUNT_OPEN || user->home.unraised,
                                t->accounts->world->nobody_listed, user->account.found.absent_ms,
                                user->automatic ? t->homes->place.lag_before_ms : 0);
}

static bool is_switchover(const struct takeover_user *u)
{
    return !u->user->fails_over && strcmp(u->user->home.store, u->takeover->config->store) != 0;
}

/* An absent user stays where its mail is. */
static bool declines(const struct takeover_user *u)
{
    return u->facts.absent && is_switchover(u) && u->user->account.recorded != ACCOUNT_ENDED &&
           (homes_lacks_inbox(u->user) || u->user->account.doubted ||
            u->user->account.uncopied == UNCOPIED_AT_HOME);
}

/* The old home has said so when the account became absent. */
static bool was_copied_whole(const struct home_user *user)
{
    return user->account.recorded == ACCOUNT_ABSENT && user->account.uncopied == UNCOPIED_NONE;
}

static void on_listed(struct child *c)
{
    struct takeover_user *u = c->arg;
    listing_end(&u->lane->listing);
    if (doveadm_continue_public(c, u->takeover->loop, u->takeover->config, u->user->name)) {
        return;
    }
    bool whole = doveadm_listing_whole(c) && u->lane->listing.bad == 0;
    listing_deinit(&u->lane->listing);
    if (u->facts.listed > 0) {
        qsort(u->boxes, u->facts.listed, sizeof(*u->boxes), work_folders_last);
    }
    u->unknown = c->exit_status == EX_NOUSER;
    u->facts.absent = is_absent(u);
    u->facts.former_inbox = u->user->fails_over && u->user->account.doubted;
    u->facts.unchecked = u->takeover->accounts->is_on && !homes_checked(u->user) &&
                         (u->user->home.unraised || (u->user->fails_over && u->facts.listed > 0));
    if (u->facts.absent && was_copied_whole(u->user) && u->takeover->shadows != NULL) {
        shadows_raise(u->takeover->shadows, u->user->name, u->complete_ms);
    }
    if (u->unknown && !u->facts.absent) {
        accounts_doubt(u->takeover->accounts, u->user);
    }
    advance(u, u->status == OK && !whole && !u->facts.absent ? STATUS_IO : u->status);
}

static enum status list(struct takeover_user *u)
{
    u->status = OK;
    u->unknown = false;
    u->lane->child.output = on_listing;
    u->lane->child.ended = on_listed;
    u->lane->child.arg = u;
    listing_init(&u->lane->listing, on_row, u);
    enum status s = doveadm_start(&u->lane->child, u->takeover->loop, u->takeover->config,
                                  DOVEADM_STATUS, u->user->name, -1);
    if (s != OK) {
        listing_deinit(&u->lane->listing);
    }
    return s;
}

/* ---- what others have given out ---- */

static struct takeover_box *find_box(struct takeover_user *u, ProtobufCBinaryData guid)
{
    for (uint32_t i = 0; i < u->facts.listed && guid.len == sizeof(struct uuid); i++) {
        if (memcmp(u->boxes[i].guid.bytes, guid.data, guid.len) == 0) {
            return &u->boxes[i];
        }
    }
    return NULL;
}

/* If a third store has a copy of the mailbox, the record does not say since when its old mail
 * waits. UIDVALIDITY is a time in Dovecot, and then serves as the earliest possible one. */
static bool is_behind(const struct takeover_user *u, const Mq__Mailbox *m,
                      const Mq__StoreCursor *here)
{
    const Mq__StoreCursor *home = user_record_store(m, u->user->home.store);
    if (!u->user->automatic || home == NULL ||
        !takeover_plan_lacks(home->messages, home->damaged, here != NULL ? here->messages : 0,
                             here != NULL ? here->sole_messages : 0)) {
        return false;
    }
    uint64_t since_ms = here != NULL ? here->missing_ms
                        : m->n_stores == 1 && home->waiting_ms != 0
                            ? home->waiting_ms
                            : m->uidvalidity * UINT64_C(1000);
    /* `here` counts only from its first report of the mailbox. The home knows an earlier time, but
     * its mail also waits while a store has not read it back. */
    bool is_read = here != NULL && here->unread_uid == 0 && home->unread_uid == 0;
    if (is_read && home->waiting_ms != 0 && home->waiting_ms < since_ms) {
        since_ms = home->waiting_ms;
    }
    return since_ms != 0 && since_ms < u->takeover->homes->place.lag_before_ms;
}

/* The home has had no such INBOX, although it is too old to have missed a report. An end has
 * removed the home's report of its successor. */
static bool is_of_former_owner(const struct takeover_user *u, const Mq__Mailbox *m)
{
    struct uuid guid = uuid_of(m->guid.data, m->guid.len);
    return u->user->automatic && strcmp(m->name, "INBOX") == 0 &&
           !uuid_equal(&guid, &u->user->account.successor) &&
           user_record_store(m, u->user->home.store) == NULL &&
           m->uidvalidity * UINT64_C(1000) < u->takeover->homes->place.lag_before_ms;
}

static void note_uidvalidity(struct takeover_user *u, uint32_t known)
{
    uint32_t above = uidvalidity_plan(clock_wall_ms(&clock_system) / 1000, known, u->generation);
    u->uidvalidity = above > u->uidvalidity ? above : u->uidvalidity;
}

static bool on_page(struct user_record *r, const Mq__QueryResult *result)
{
    struct takeover_user *u = r->arg;
    u->facts.former_inbox = u->user->fails_over && result->home != NULL && result->home->doubted;
    for (size_t i = 0; i < result->n_mailboxes; i++) {
        const Mq__Mailbox *m = result->mailboxes[i];
        const Mq__StoreCursor *here = user_record_store(m, u->takeover->config->store);
        struct takeover_box *b = find_box(u, m->guid);
        const Mq__StoreCursor *home = user_record_store(m, u->user->home.store);
        u->lacks |= home != NULL && (here != NULL ? here->missing_ms != 0 || here->diverged > 0 ||
                                                        here->messages < home->messages
                                                  : home->messages > 0);
        note_uidvalidity(u, m->uidvalidity);
        u->facts.recorded++;
        u->facts.behind |= is_behind(u, m, here);
        if (home != NULL && home != here && strcmp(m->name, "INBOX") == 0) {
            u->inbox = uuid_of(m->guid.data, m->guid.len);
            u->facts.unchecked &= b == NULL;
            u->facts.unsought =
                b == NULL && accounts_seek(u->takeover->accounts, u->user, u->inbox);
        }
        u->facts.foreign_inbox |= b != NULL && is_of_former_owner(u, m);
        u->facts.foreign_mail |= b != NULL && home == NULL && here != NULL && here->messages > 0;
        u->facts.reported += here != NULL;
        u->facts.found += here != NULL && b != NULL;
        for (size_t k = 0; b != NULL && k < m->n_stores; k++) {
            const Mq__StoreCursor *c = m->stores[k];
            if (c != here) {
                b->others_uidnext = c->uidnext > b->others_uidnext ? c->uidnext : b->others_uidnext;
                b->others_modseq = c->modseq > b->others_modseq ? c->modseq : b->others_modseq;
            }
        }
    }
    /* The account may have ended since the takeover began, and its copy must go first. */
    u->facts.unsought |= result->home != NULL && !homes_settled(u->user, result->home->ended_ms);
    return true;
}

/* An end removes the home's report of its successor, and the fire may come before the next one. */
static bool seeks_unreported_inbox(const struct takeover_user *u)
{
    struct uuid inbox = u->user->account.successor;
    (void)homes_find_former(u->takeover->homes, u->user->name, &inbox);
    return uuid_zero(&u->inbox) && u->facts.listed == 0 && !u->user->account.doubted &&
           !uuid_zero(&inbox) && accounts_seek(u->takeover->accounts, u->user, inbox);
}

static void on_record(struct user_record *r, enum status status)
{
    struct takeover_user *u = r->arg;
    u->facts.unsought |= status == OK && seeks_unreported_inbox(u);
    if (status == OK && !u->lacks && u->takeover->shadows != NULL && u->user->fails_over) {
        shadows_raise(u->takeover->shadows, u->user->name, u->complete_ms);
    }
    advance(u, status);
}

/* ---- new numbers ---- */

static void on_raised(struct dsync *d)
{
    struct takeover_user *u = container_of(d, struct takeover_lane, dsync)->user;
    u->facts.raised += u->facts.step == TAKEOVER_RAISES;
    advance(u, d->end == DSYNC_OK ? OK : STATUS_IO);
}

static enum status raise_next(struct takeover_user *u)
{
    const struct takeover_box *b = &u->boxes[u->facts.raised];
    uint64_t room =
        takeover_plan_room(u->takeover->homes->recovered,
                           u->user->fails_over || u->user->home.unraised, u->generation);
    return dsync_start_raise(
        &u->lane->dsync, u->user->name, b->name,
        (uint32_t)takeover_plan_number(b->uidnext, b->others_uidnext, room, UINT32_MAX),
        takeover_plan_number(b->modseq, b->others_modseq, room, INT64_MAX));
}

static enum status settle(struct takeover_user *u)
{
    note_uidvalidity(u, 0); /* the record may have no mailbox */
    u->wanted = u->user->home.unraised
                    ? u->user->account.inbox /* it has moved while it was absent */
                : u->lacks ? u->inbox
                           : (struct uuid){0};
    struct dsync_mailbox m = {.source = u->wanted, .uidvalidity = u->uidvalidity};
    u->lane->dsync.formers = homes_formers(u->takeover->homes, u->user->name, u->wanted);
    return dsync_start(&u->lane->dsync, DSYNC_SETTLE, u->user->name, &m, NULL);
}

/* ---- the new home ---- */

static void on_confirmed(struct call *c)
{
    advance(c->arg, c->status);
}

static enum status confirm(struct takeover_user *u)
{
    Mq__HomeConfirm m = MQ__HOME_CONFIRM__INIT;
    Mq__Account account = MQ__ACCOUNT__INIT;
    uint64_t known = u->user->home.generation;
    m.user = u->user->name;
    m.store = (char *)u->takeover->config->store;
    m.generation = u->generation;
    m.account = u->facts.absent ? &account : NULL;
    m.word = declines(u) ? HOME_TELLS : HOME_CONFIRMS;
    m.known_generation = known < UINT32_MAX ? (uint32_t)known : UINT32_MAX;
    u->confirm = (struct call){.done = on_confirmed, .arg = u};
    return user_record_confirm(&u->confirm, u->takeover->uplink, &m);
}

/* A visit under way may have read the old numbers. They should not reach the record as the first
 * report of the new home. */
static enum status confirm_after_visit(struct takeover_user *u)
{
    const struct feed_user *visited = roster_find(u->takeover->roster, u->user->name);
    u->awaits_visit = visited != NULL && visited->state == USER_RUNNING;
    return u->awaits_visit ? OK : confirm(u);
}

void takeover_visited(struct takeover *t, const char *user)
{
    for (unsigned i = 0; t->users != NULL && i < TAKEOVER_USERS; i++) {
        struct takeover_user *u = &t->users[i];
        if (u->awaits_visit && strcmp(u->user->name, user) == 0) {
            u->awaits_visit = false;
            enum status s =
                t->stopping || !list_linked(&u->user->move) ? STATUS_CLOSED : confirm(u);
            if (s != OK) {
                advance(u, s);
            }
        }
    }
}

/* ---- the steps ---- */

static void failed(struct takeover_user *u, enum takeover_step end, enum status status)
{
    static const char *const why[TAKEOVER_TAKEN] = {
        [TAKEOVER_CLOSES] = "the file of the homes cannot be written",
        [TAKEOVER_LISTS] = "its mailboxes could not be listed",
        [TAKEOVER_ASKS] = "the record could not be read",
        [TAKEOVER_RAISES] =
            "Dovecot has not raised the numbers of a mailbox, or emptied a work folder",
        [TAKEOVER_SETTLES] = "the raised numbers could not be written to the disk",
        [TAKEOVER_CONFIRMS] = "the cluster has not confirmed it"};
    struct takeover *t = u->takeover;
    bool awaits = end == TAKEOVER_UNCHECKED && u->user->account.found.awaited != 0;
    enum problem_cause cause = end == TAKEOVER_NO_COPY  ? CAUSE_NO_COPY
                               : awaits                 ? CAUSE_NO_NAME
                               : end == TAKEOVER_BEHIND ? CAUSE_BEHIND
                               : end == TAKEOVER_FORMER ? CAUSE_FORMER
                                                        : CAUSE_NONE;
    log_warn("event=home.not_taken user=%s status=%s why=\"%s\"", u->user->name,
             status_name(cause != CAUSE_NONE ? STATUS_NOT_FOUND : status),
             cause == CAUSE_NO_COPY      ? "this store has none of the user's mailboxes"
             : cause == CAUSE_BEHIND     ? "the copy was further behind than failover.max_lag"
             : cause == CAUSE_FORMER     ? "the copy may be the mail of a former owner of the name"
             : awaits                    ? "the copy still has a former name of the account"
             : end == TAKEOVER_UNCHECKED ? "the helper has not looked at the account yet"
             : u->unknown                ? "Dovecot on this host does not know the user"
                                         : why[u->facts.step]);
    homes_ask(t->homes, u->user->name);             /* the user may have been removed */
    u->user->account.lags = end == TAKEOVER_BEHIND; /* a former name may have the rest */
    if (end == TAKEOVER_UNCHECKED ||
        (end == TAKEOVER_BEHIND && accounts_seek(t->accounts, u->user, u->inbox))) {
        accounts_doubt(t->accounts, u->user);
    }
    u->user->not_before_ms =
        uv_now(t->loop) + backoff_ms(TAKEOVER_MS, u->user->failures++, TAKEOVER_MS_MAX);
    if ((cause != CAUSE_NONE || u->user->failures >= TAKEOVER_PROBLEM_FAILURES) &&
        (t->named == NULL || t->named == u->user || awaits ||
         (cause != CAUSE_NONE && t->cause == CAUSE_NONE))) {
        t->named = u->user;
        t->cause = cause;
    }
}

static void over(struct takeover_user *u, enum takeover_step end, enum status status)
{
    struct takeover *t = u->takeover;
    if (end == TAKEOVER_TAKEN) {
        log_info("event=home.%s user=%s mailboxes=%u", declines(u) ? "declined" : "taken",
                 u->user->name, u->facts.listed);
        if (u->user->move_generation == u->generation) { /* else there is a later order */
            homes_moved(t->homes, u->user);
        }
        if (!uuid_zero(&u->wanted)) {
            accounts_search_soon(t->accounts);
        }
        homes_ask(t->homes, u->user->name);
        t->taken(t, u->user->name);
    } else if (end != TAKEOVER_WITHDRAWN) {
        failed(u, end, status);
    }
    while (u->facts.listed > 0) {
        free(u->boxes[--u->facts.listed].name);
    }
    free(u->boxes);
    u->boxes = NULL;
    u->user = NULL;
    u->inbox = u->wanted = (struct uuid){0};
    u->uidvalidity = 0;
    u->unknown = false;
    u->facts = (struct takeover_facts){0};
}

static enum status begin_step(struct takeover_user *u)
{
    switch (u->facts.step) {
        case TAKEOVER_LISTS:
            return list(u);
        case TAKEOVER_ASKS:
            u->record.user = u->user->name;
            user_record_ask(&u->record);
            return OK;
        case TAKEOVER_RAISES:
            return raise_next(u);
        case TAKEOVER_SETTLES:
            return settle(u);
        case TAKEOVER_CONFIRMS:
            return confirm_after_visit(u);
        default:
            return OK; /* CLOSES: takeover_tick() looks whether it is done */
    }
}

static void advance(struct takeover_user *u, enum status status)
{
    do {
        u->facts.failed = status != OK;
        u->facts.withdrawn = u->takeover->stopping || !list_linked(&u->user->move) ||
                             u->user->move_generation != u->generation;
        enum takeover_step next = takeover_plan(&u->facts);
        if (!needs_lane(next)) {
            return_lane(u);
        }
        if (next >= TAKEOVER_TAKEN) {
            over(u, next, status);
            return;
        }
        if (needs_lane(next) && u->lane == NULL) {
            list_push_back(&u->takeover->waiting, &u->wait);
            u->takeover->waiting_n++;
            return;
        }
        u->facts.step = next;
        status = begin_step(u);
    } while (status != OK);
}

/* The step of a waiting user is still the one that has ended. So the plan is asked again. */
static void lend_lanes(struct takeover *t)
{
    for (unsigned i = 0; i < TAKEOVER_LANES; i++) {
        struct list *first;
        while (t->lanes[i].user == NULL && (first = list_pop(&t->waiting)) != NULL) {
            struct takeover_user *u = container_of(first, struct takeover_user, wait);
            t->waiting_n--;
            u->lane = &t->lanes[i];
            u->lane->user = u;
            advance(u, OK);
        }
    }
}

/* ---- who moves here ---- */

static void make_users(struct takeover *t)
{
    t->lanes = t->lanes != NULL ? t->lanes : calloc(TAKEOVER_LANES, sizeof(*t->lanes));
    t->users = t->lanes != NULL ? calloc(TAKEOVER_USERS, sizeof(*t->users)) : NULL;
    list_init(&t->waiting);
    for (unsigned i = 0; t->users != NULL && i < TAKEOVER_USERS; i++) {
        struct takeover_user *u = &t->users[i];
        u->takeover = t;
        u->record =
            (struct user_record){.uplink = t->uplink, .page = on_page, .done = on_record, .arg = u};
    }
    for (unsigned i = 0; t->users != NULL && i < TAKEOVER_LANES; i++) {
        t->lanes[i].dsync.ended = on_raised;
        dsync_init(&t->lanes[i].dsync, t->loop, t->config);
    }
}

static struct takeover_user *slot_of(struct takeover *t, const struct home_user *user)
{
    for (unsigned i = 0; i < TAKEOVER_USERS; i++) {
        if (t->users[i].user == user) {
            return &t->users[i];
        }
    }
    return NULL;
}

static int latest_run_first(const void *a, const void *b)
{
    const struct home_user *const *x = a, *const *y = b;
    return ((*x)->run_ms < (*y)->run_ms) - ((*x)->run_ms > (*y)->run_ms);
}

/* Without memory the order stays as it is. */
static void sort_users(struct takeover *t)
{
    size_t n = t->homes->moving_n;
    struct home_user **all = n > t->sorted_n ? calloc(n, sizeof(struct home_user *)) : NULL;
    t->sorted_n = n;
    if (all == NULL) {
        return;
    }
    for (size_t i = 0; i < n; i++) {
        all[i] = container_of(list_pop(&t->homes->moving), struct home_user, move);
    }
    qsort(all, n, sizeof(struct home_user *), latest_run_first);
    for (size_t i = 0; i < n; i++) {
        list_push_back(&t->homes->moving, &all[i]->move);
    }
    free(all);
}

/* Each user that was looked at moves to the end of the list, so that all get a turn. */
static void begin_users(struct takeover *t)
{
    struct takeover_user *u;
    for (unsigned i = 0;
         i < TAKEOVER_LOOKS_MAX && i < t->homes->moving_n && (u = slot_of(t, NULL)) != NULL; i++) {
        struct home_user *user = container_of(list_pop(&t->homes->moving), struct home_user, move);
        list_push_back(&t->homes->moving, &user->move);
        if (user->not_before_ms <= uv_now(t->loop) && slot_of(t, user) == NULL &&
            homes_settled(user, user->account.ended_ms)) {
            u->user = user;
            u->generation = user->move_generation;
            bool looks = is_switchover(u) && user->account.recorded != ACCOUNT_OPEN;
            u->look_ms = looks ? uv_now(t->loop) : 0;
            bool checks = user->home.unraised && user->account.recorded == ACCOUNT_OPEN &&
                          !homes_checked(user);
            u->check_ms = checks ? uv_now(t->loop) + TAKEOVER_MS : 0;
            if (looks || checks) {
                accounts_doubt(t->accounts, user);
            }
            advance(u, OK);
        }
    }
}

static void say_problem(struct takeover *t)
{
    t->named = t->named != NULL && list_linked(&t->named->move) ? t->named : NULL;
    if (t->named == NULL) {
        problem_clear(t->problems, PROBLEM_TAKEOVER, "");
        return;
    }
    const char *user = t->named->name;
    const struct home_user *former =
        t->cause == CAUSE_NO_NAME ? homes_find_heir(t->homes, t->named->account.found.awaited)
                                  : NULL;
    problem_raise(t->problems, PROBLEM_TAKEOVER, "", clock_wall_ms(&clock_system),
                  &(struct problem_facts){
                      .cause = feed_config_follows(t->config, user) ? t->cause : CAUSE_UNSET,
                      .names = {former != NULL ? former->name : user, user},
                      .numbers = {t->homes->moving_n}});
}

/* The shadows must outlive the move, because the safe time of the old home may jump with it. */
static bool has_noted_loss(struct takeover_user *u)
{
    const struct takeover *t = u->takeover;
    const struct store_times *times = &t->homes->times[TIMES_PARTNER];
    u->complete_ms = times->complete_ms;
    u->lacks = false;
    uint64_t known = u->user->home.generation; /* after `user remove` the record counts anew */
    return t->shadows == NULL || !u->user->fails_over ||
           shadows_lose(t->shadows, u->user->name, times->safe_ms,
                        u->generation > known ? u->generation : known + 1);
}

void takeover_tick(struct takeover *t)
{
    if (t->users == NULL && t->homes->moving_n > 0 && !t->stopping) {
        make_users(t);
    }
    if (t->users == NULL || t->stopping) {
        return;
    }
    if (uplink_ready(t->uplink)) {
        sort_users(t);
        begin_users(t);
    }
    for (unsigned i = 0; i < TAKEOVER_USERS; i++) {
        struct takeover_user *u = &t->users[i];
        if (u->facts.step != TAKEOVER_CLOSES || list_linked(&u->wait)) {
            continue;
        }
        bool synced = homes_synced(t->homes, u->user);
        if (!list_linked(&u->user->move) || (!synced && t->homes->file.failed != OK)) {
            advance(u, t->homes->file.failed);
        } else if (gate_clear(t->gate, u->user->name) && has_noted_loss(u) && synced &&
                   homes_settled(u->user, u->user->account.ended_ms) &&
                   u->user->account.looked_ms >= u->look_ms &&
                   (homes_checked(u->user) || uv_now(t->loop) >= u->check_ms) &&
                   routes_in_force(t->routes, u->user)) {
            advance(u, OK);
        }
    }
    lend_lanes(t);
    say_problem(t);
}

void takeover_stop(struct takeover *t)
{
    t->stopping = true;
    for (unsigned i = 0; t->users != NULL && i < TAKEOVER_LANES; i++) {
        child_kill(&t->lanes[i].child);
        dsync_close(&t->lanes[i].dsync, dsync_ignore);
    }
}

void takeover_deinit(struct takeover *t)
{
    for (unsigned i = 0; t->users != NULL && i < TAKEOVER_USERS; i++) {
        if (list_linked(&t->users[i].wait) || t->users[i].awaits_visit) {
            over(&t->users[i], TAKEOVER_WITHDRAWN, OK);
        }
    }
    free(t->users);
    free(t->lanes);
}
