/* clusterctl undelete: orders the feeds to bring deleted mail back (mailhost/helper/undelete.h).
 *
 * The plan comes from the record, which remembers deletions for a month. The feeds go by the mail
 * that they have kept. A message was *moved* if it was deleted, and its GUID was added
 * elsewhere. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "ctl/cli/moment.h"
#include "ctl/client/burst.h"
#include "ctl/client/page.h"
#include "ctl/client/plan.h"
#include "ctl/mail/home.h"
#include "ctl/mail/store.h"
#include "proto/mail_sums.h"
#include "proto/states.h"
#include "proto/undelete.h"

#define FOLDERS_SHOWN 20u
#define GUID_SIZE     64u

struct user {
    char name[NAME_SIZE], home[NAME_SIZE];
    uint32_t shard; /* or BURST_BY_USER */
    uint64_t generation;
    uint32_t home_inbox, copy_inbox; /* UIDVALIDITY: of one without a copy, and of one with */
    uint32_t removed_inbox;          /* the same of one that went with its user */
    bool has_former_inbox;           /* as in struct subject */
};

struct counts { /* messages since the moment */
    uint64_t deleted, moved_away, moved_here, added;
};

struct folder {
    struct user *user;
    struct uuid guid;
    char name[NAME_SIZE];
    bool covered; /* by --folder */
    uint64_t held;
    struct counts n;
};

struct change {
    uint8_t guid[GUID_SIZE];
    bool deleted;
    size_t folder;
};

struct job {
    struct ctl *c;
    struct undelete order;
    const char *store;   /* NULL: users are named */
    struct buffer users; /* of struct user */
    struct screen *s;
    struct user *batch;    /* the first of the users who are read together */
    struct buffer folders; /* of these users, one user after the other */
    struct buffer changes; /* of the user at hand */
    struct counts all;
    uint64_t held;                    /* messages of `all` */
    size_t losers;                    /* users who get mail back */
    const struct user *loser;         /* the last of them */
    unsigned covered, changed;        /* folders */
    size_t left_out;                  /* users whose INBOX was replaced */
    const struct user *left_out_user; /* the first of them */
};

static enum status append(struct job *j, struct buffer *list, const void *item, size_t size)
{
    return buffer_append(list, item, size) == OK
               ? OK
               : ctl_refuse(j->c, STATUS_NO_MEMORY, "out of memory");
}

static enum status add_user(struct job *j, const char *name, uint32_t shard)
{
    struct user u = {.shard = shard};
    snprintf(u.name, sizeof(u.name), "%s", name);
    return append(j, &j->users, &u, sizeof(u));
}

static enum status add_home(void *arg, const Mq__Home *h, const Mq__LayoutShard *shard)
{
    struct job *j = arg;
    return strcmp(h->store, j->store) == 0 ? add_user(j, h->user, shard->shard) : OK;
}

/* ---- what has happened to one user ---- */

/* A new order takes the place of the one that the feeds are still working on. */
static bool would_cancel(const struct undelete *order, const Mq__Home *h)
{
    struct undelete open = undelete_decode(h->repair == REPAIR_RESTORE ? h->undelete : NULL);
    return open.since_ms != 0 && (order->since_ms > open.since_ms || order->moved < open.moved ||
                                  (order->folder != 0 && order->folder != open.folder));
}

/* The INBOX of the copy may be that of a former owner of the name, if the home has a younger one.
 * UIDVALIDITY is a time in Dovecot. */
static void take_inbox(struct user *u, const Mq__Mailbox *m)
{
    bool at_home = false, elsewhere = false, copied = false;
    for (size_t i = 0; i < m->n_stores; i++) {
        bool home = strcmp(m->stores[i]->store, u->home) == 0;
        at_home = at_home || home;
        elsewhere = elsewhere || !home;
        copied = copied || (!home && m->stores[i]->messages > 0);
    }
    /* An empty INBOX counts if the home has had it, because its owner may have mail in folders. */
    if (copied || (at_home && elsewhere)) {
        u->copy_inbox = m->uidvalidity;
    } else if (at_home && m->uidvalidity > u->home_inbox) {
        u->home_inbox = m->uidvalidity;
    } else if (elsewhere && m->deleted_ms != 0) {
        u->removed_inbox = m->uidvalidity;
    }
}

static bool is_replaced(const struct user *u)
{
    return u->has_former_inbox || (u->copy_inbox != 0 && u->copy_inbox <= u->home_inbox);
}

static bool was_removed(const struct user *u)
{
    return u->removed_inbox != 0 && u->removed_inbox <= u->home_inbox;
}

/* A user who was removed and made again gets the old mail only if the operator names that user. */
static bool is_left_out(const struct job *j, const struct user *u)
{
    return is_replaced(u) || (j->store != NULL && was_removed(u));
}

static enum status read_folders(void *arg, size_t number, Mq__QueryResult *first)
{
    struct job *j = arg;
    struct user *u = &j->batch[number];
    size_t size_before = j->folders.size;
    Mq__QueryMailboxes body = MQ__QUERY_MAILBOXES__INIT;
    Mq__Query query = QUERY_OF(MAILBOXES, mailboxes, &body);
    struct pages p = {.c = j->c, .user = u->name, .query = &query, .first = first};
    body.user = u->name;
    while (pages_next(&p)) {
        const Mq__Home *h = p.page->home;
        if (h == NULL || h->store[0] == '\0' || h->next[0] != '\0') {
            p.status = ctl_refuse(j->c, STATUS_CONFLICT,
                                  "the user has no home, or is getting another one. clusterctl "
                                  "home show says which");
            break;
        }
        if (would_cancel(&j->order, h)) {
            p.status =
                ctl_refuse(j->c, STATUS_CONFLICT,
                           "an earlier undelete is not finished, and this one asks for less. "
                           "Wait until clusterctl copy status no longer shows it, or ask for "
                           "all folders, from an earlier time");
            break;
        }
        snprintf(u->home, sizeof(u->home), "%s", h->store);
        u->generation = h->generation;
        u->has_former_inbox = h->doubted;
        for (size_t i = 0; i < p.page->n_mailboxes && p.status == OK; i++) {
            const Mq__Mailbox *m = p.page->mailboxes[i];
            struct folder f = {.user = u,
                               .covered = undelete_covers(&j->order, m->name),
                               .held = m->held_messages,
                               .n.deleted = m->held_messages};
            if (m->guid.len == sizeof(f.guid)) {
                memcpy(&f.guid, m->guid.data, sizeof(f.guid));
            }
            snprintf(f.name, sizeof(f.name), "%s", m->name);
            p.status = append(j, &j->folders, &f, sizeof(f));
            if (strcmp(m->name, "INBOX") == 0) {
                take_inbox(u, m);
            }
        }
    }
    if (is_left_out(j, u)) {
        json_array_append_new(json_object_get(j->s->data, "left_out"), json_text(u->name));
        j->left_out_user = j->left_out++ == 0 ? u : j->left_out_user;
        j->folders.size = size_before;
    } else if (was_removed(u)) {
        screen_note(j->s, "%s was removed and made again. Stop here if that is a new person",
                    text_word(u->name, "USER"));
    }
    return pages_end(&p);
}

static Mq__QueryMessages changes_of(const struct job *j, struct folder *f)
{
    Mq__QueryMessages body = MQ__QUERY_MESSAGES__INIT;
    body.user = f->user->name;
    body.mailbox = (ProtobufCBinaryData){sizeof(f->guid), f->guid.bytes};
    body.expunged = true;
    body.changed_ms = j->order.since_ms;
    return body;
}

static enum status read_changes(struct job *j, size_t folder, Mq__QueryResult *first)
{
    Mq__QueryMessages body = changes_of(j, (struct folder *)j->folders.data + folder);
    Mq__Query query = QUERY_OF(MESSAGES, messages, &body);
    struct pages p = {.c = j->c, .user = body.user, .query = &query, .first = first};
    while (pages_next(&p)) {
        for (size_t i = 0; i < p.page->n_messages && p.status == OK; i++) {
            const Mq__MessageRow *row = p.page->messages[i];
            struct change x = {.deleted = row->expunged, .folder = folder};
            ProtobufCBinaryData guid = row->message->guid;
            if (guid.len == 0) {
                continue; /* its file was never readable, so no copy has it */
            }
            memcpy(x.guid, guid.data, guid.len < sizeof(x.guid) ? guid.len : sizeof(x.guid));
            p.status = append(j, &j->changes, &x, sizeof(x));
        }
    }
    return pages_end(&p);
}

static int compare_changes(const void *a, const void *b)
{
    const struct change *x = a, *y = b;
    int order = memcmp(x->guid, y->guid, GUID_SIZE);
    return order != 0 ? order : (x->folder > y->folder) - (x->folder < y->folder);
}

/* A message that was deleted in several folders comes back once. It does not come at all if one of
 * them has it again, as after an earlier undelete. */
static void count_changes(struct job *j)
{
    struct change *x = (struct change *)j->changes.data;
    struct folder *folders = (struct folder *)j->folders.data;
    size_t n = j->changes.size / sizeof(*x);
    if (n > 0) {
        qsort(x, n, sizeof(*x), compare_changes);
    }
    for (size_t first = 0, end = 0; first < n; first = end) {
        struct folder *from = NULL, *to = NULL;
        bool lives = false, is_back = false;
        while (end < n && memcmp(x[first].guid, x[end].guid, GUID_SIZE) == 0) {
            struct folder *f = &folders[x[end].folder];
            bool lost = false, has = false;
            for (size_t here = end; end < n && compare_changes(&x[here], &x[end]) == 0; end++) {
                *(x[end].deleted ? &lost : &has) = true;
            }
            from = lost && !has && (from == NULL || f->covered) ? f : from;
            to = has && !lost ? f : to;
            lives = lives || has;
            is_back = is_back || (lost && has && f->covered);
        }
        from = is_back ? NULL : from;
        if (from != NULL) {
            ++*(lives ? &from->n.moved_away : &from->n.deleted);
        }
        if (to != NULL) {
            ++*(from != NULL ? &to->n.moved_here : &to->n.added);
        }
    }
}

static void show_folder(struct job *j, struct screen *s, const struct folder *f)
{
    const char *user = f->user->name;
    const struct counts *n = &f->n;
    j->covered += f->covered;
    if (!f->covered || n->deleted + n->moved_away + n->moved_here + n->added == 0) {
        return;
    }
    j->all.deleted += n->deleted;
    j->all.moved_away += n->moved_away;
    j->held += f->held;
    if (f->user != j->loser && (n->deleted > 0 || (j->order.moved && n->moved_away > 0))) {
        j->loser = f->user;
        j->losers++;
    }
    if (j->changed++ < FOLDERS_SHOWN) {
        screen_line(s,
                    "  %s, %s: %" PRIu64 " deleted, %" PRIu64 " moved away, %" PRIu64
                    " moved here, %" PRIu64 " added",
                    user, f->name, n->deleted, n->moved_away, n->moved_here, n->added);
    }
    json_array_append_new(json_object_get(s->data, "folders"),
                          json_pack("{s:o, s:o, s:o, s:o, s:o, s:o}", "user", json_text(user),
                                    "folder", json_text(f->name), "deleted", json_count(n->deleted),
                                    "moved_away", json_count(n->moved_away), "moved_here",
                                    json_count(n->moved_here), "added", json_count(n->added)));
}

/* The last folder of a user completes the user's counts. */
static enum status take_changes(void *arg, size_t folder, Mq__QueryResult *first)
{
    struct job *j = arg;
    const struct folder *all = (struct folder *)j->folders.data;
    size_t n = j->folders.size / sizeof(*all), from = folder;
    enum status status = read_changes(j, folder, first);
    if (status != OK || (folder + 1 < n && all[folder + 1].user == all[folder].user)) {
        return status;
    }
    count_changes(j);
    buffer_clear(&j->changes);
    while (from > 0 && all[from - 1].user == all[folder].user) {
        from--;
    }
    for (; from <= folder; from++) {
        show_folder(j, j->s, &all[from]);
    }
    return OK;
}

static enum status plan_batch(struct job *j, struct user *users, size_t n)
{
    struct burst boxes = {.c = j->c, .each = read_folders, .arg = j};
    struct burst messages = {.c = j->c, .each = take_changes, .arg = j};
    j->batch = users;
    buffer_clear(&j->folders);
    for (size_t i = 0; boxes.status == OK && i < n; i++) {
        Mq__QueryMailboxes body = MQ__QUERY_MAILBOXES__INIT;
        Mq__Query query = QUERY_OF(MAILBOXES, mailboxes, &body);
        body.user = users[i].name;
        (void)burst_add(&boxes, body.user, users[i].shard, &query.base);
    }
    messages.status = burst_end(&boxes);
    for (size_t i = 0; messages.status == OK && i < j->folders.size / sizeof(struct folder); i++) {
        struct folder *f = (struct folder *)j->folders.data + i;
        Mq__QueryMessages body = changes_of(j, f);
        Mq__Query query = QUERY_OF(MESSAGES, messages, &body);
        (void)burst_add(&messages, body.user, f->user->shard, &query.base);
    }
    return burst_end(&messages);
}

/* ---- the command ---- */

static enum status choose_users(struct job *j)
{
    const struct arguments *a = &j->c->arguments;
    struct store_sums sums;
    enum status status = store_sums_fetch(j->c, false, &sums);
    j->store = a->args_n == 1 && store_sums_have(&sums, a->args[0]) ? a->args[0] : NULL;
    store_sums_free(&sums);
    if (status == OK && j->store != NULL) {
        status = homes_each(j->c, j->store, add_home, j);
    }
    for (unsigned i = 0; status == OK && j->store == NULL && i < a->args_n; i++) {
        status = add_user(j, a->args[i], BURST_BY_USER);
    }
    return status != OK || j->users.size > 0
               ? status
               : ctl_refuse(
                     j->c, STATUS_NOT_FOUND,
                     "no user is at home in this store. clusterctl home list names the homes");
}

static void describe(const struct job *j, struct screen *s)
{
    char since[MOMENT_TEXT_SIZE];
    size_t users = j->users.size / sizeof(struct user) - j->left_out;
    uint64_t back = j->all.deleted + (j->order.moved ? j->all.moved_away : 0);
    if (j->changed > FOLDERS_SHOWN) {
        screen_line(s, "  and %s: -o json lists all",
                    COUNT(j->changed - FOLDERS_SHOWN, "more folder", "more folders"));
    }
    screen_set(s, "since", json_time(j->order.since_ms));
    screen_set(s, "messages", json_count(back));
    screen_summary(
        s, "%s, which %s lost since %s", COUNT(back, "message comes back", "messages come back"),
        COUNT(j->losers, "user has", "users have"), moment_format(j->order.since_ms, since));
    if (users > 0 && j->order.folder == 0) {
        screen_note(s, "deleted folders come back, too. Their mail may be missing from this count");
    } else if (users > 0 && j->covered == 0) {
        screen_note(
            s,
            "the record has no folder of this name. If it was deleted, its mail comes back, "
            "but is not counted. Otherwise check the name");
    }
    screen_note(s,
                "the command removes nothing. It brings only mail that was copied, and that a copy "
                "still keeps: 7 days, unless [copy] retention says otherwise");
    if (j->held > 0) {
        screen_note(s,
                    "%s held, and an undelete does not end that. clusterctl repair brings held "
                    "mail back, and ends it",
                    COUNT(j->held, "message is", "messages are"));
    }
    if (j->left_out > 0) {
        bool repairs = is_replaced(j->left_out_user);
        screen_note(s,
                    "%s nothing, because the INBOX was replaced; -o json lists all. Unless that "
                    "is a new person under an old name: clusterctl %s %s %s",
                    COUNT(j->left_out, "user gets", "users get"), repairs ? "repair" : "undelete",
                    text_word(j->left_out_user->name, "USER"),
                    repairs ? "--plan" : "--since TIME --plan");
    }
    if (j->all.moved_away > 0 && !j->order.moved) {
        screen_note(s, "%s only moved. With --moved the old folder gets such mail back, too",
                    COUNT(j->all.moved_away, "message was", "messages were"));
    }
}

/* Users go on deleting mail, so the counts are no part of the hash. */
static enum status make(struct plan *p, void *arg)
{
    struct job *j = arg;
    enum status status = choose_users(j);
    struct user *users = (struct user *)j->users.data;
    size_t n = j->users.size / sizeof(*users);
    j->s = p->s;
    screen_set(p->s, "folders", json_array());
    screen_set(p->s, "left_out", json_array());
    plan_add_text(p, j->c->arguments.options.since);
    plan_add_number(p, j->order.folder);
    plan_add_number(p, j->order.moved);
    for (size_t i = 0; status == OK && i < n; i += BURST_CALLS_MAX) {
        status = plan_batch(j, &users[i], n - i < BURST_CALLS_MAX ? n - i : BURST_CALLS_MAX);
    }
    for (size_t i = 0; i < n; i++) {
        plan_add_text(p, users[i].name);
        plan_add_number(p, users[i].generation);
        plan_add_number(p, is_left_out(j, &users[i]));
    }
    if (status == OK) {
        describe(j, p->s);
    }
    return status;
}

/* HomeSet.repair_store: the third store stands in for a partner that is away. */
static char *source_for(const struct store_ages *ages, const char *home)
{
    const Mq__FeedView *f = store_age(ages, home).feed;
    const char *third = f != NULL ? mail_sums_third(f->status) : NULL;
    bool stands_in = third != NULL && !store_age_answers(ages, f->status->copy_to) &&
                     store_age_answers(ages, third);
    return (char *)(uintptr_t)(stands_in ? third : "");
}

static enum status apply(struct plan *p, void *arg)
{
    struct job *j = arg;
    struct user *users = (struct user *)j->users.data;
    size_t n = j->users.size / sizeof(*users);
    Mq__Undelete order;
    Mq__HomeSet body = MQ__HOME_SET__INIT;
    Mq__Command command = COMMAND_OF(HOME_SET, home_set, &body);
    struct burst b = {.c = j->c, .hint = BURST_HINT_ORDERED};
    struct store_ages ages = {0};
    b.status = store_ages_fetch(j->c, false, &ages);
    undelete_encode(&j->order, &order);
    body.repair = REPAIR_RESTORE;
    body.undelete = &order;
    body.reason = (char *)(uintptr_t)j->c->arguments.options.reason;
    for (size_t i = 0; b.status == OK && i < n; i++) {
        if (is_left_out(j, &users[i])) {
            continue;
        }
        body.user = users[i].name;
        body.store = users[i].home;
        body.repair_store = source_for(&ages, body.store);
        body.generation = users[i].generation;
        (void)burst_add(&b, body.user, users[i].shard, &command.base);
    }
    store_ages_free(&ages);
    screen_summary(p->s, "STARTED  the feeds bring the deleted mail of %s back",
                   COUNT(n - j->left_out, "user", "users"));
    screen_note(p->s, "to see what is left: clusterctl copy status");
    return burst_end(&b);
}

enum status run_undelete(struct ctl *c)
{
    const struct options *o = &c->arguments.options;
    uint64_t now_ms = clock_wall_ms(&clock_system);
    struct job j = {
        .c = c,
        .order = {.folder = o->folder != NULL ? undelete_folder(o->folder) : 0, .moved = o->moved}};
    if (o->since == NULL || !moment_parse(o->since, now_ms, &j.order.since_ms) ||
        j.order.since_ms == 0 || j.order.since_ms > now_ms) {
        return ctl_refuse(c, STATUS_INVALID,
                          "say when the deletions began: --since 2h, or --since 2026-11-24T14:00Z");
    }
    enum status status = plan_run(c, &(struct plan_ops){"undelete", make, apply}, &j);
    buffer_deinit(&j.users);
    buffer_deinit(&j.folders);
    buffer_deinit(&j.changes);
    return status;
}
