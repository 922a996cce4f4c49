/* One user's steps; advance() decides what comes next. */
#include "mailhost/takeover.h"

#include <stdlib.h>
#include <string.h>

#include "base/backoff.h"
#include "base/log_line.h"
#include "mailhost/dovecot/doveadm.h"

static void advance(struct takeover_user *u);

/* ---- the end of a user's turn ---- */

static void over(struct takeover_user *u, enum status status, const char *what)
{
    if (status != OK) {
        log_warn("event=home.not_taken user=%s step=%d status=%s why=\"%s\"", u->name, u->step,
                 status_name(status), what);
        u->takeover->failed_n++;
    } else {
        log_info("event=home.taken user=%s generation=%llu mailboxes=%u", u->name,
                 (unsigned long long)u->generation, u->boxes_n);
        u->takeover->taken_n++;
        u->takeover->taken(u->takeover, u->name);
    }
    while (u->boxes_n > 0) {
        free(u->boxes[--u->boxes_n].name);
    }
    free(u->boxes);
    u->boxes = NULL;
    u->step = TAKEOVER_IDLE;
}

/* ---- what this store has ---- */

static void on_row(void *arg, const struct listing_row *row)
{
    struct takeover_user *u = arg;
    struct takeover_box *boxes = realloc(u->boxes, (u->boxes_n + 1) * sizeof(*boxes));
    char *name = boxes != NULL ? strdup(row->name) : NULL;
    u->boxes = boxes != NULL ? boxes : u->boxes;
    if (name == NULL || row->has != LISTING_HAS_STATUS) {
        free(name);
        u->failed = name == NULL ? STATUS_NO_MEMORY : STATUS_MALFORMED;
        return;
    }
    u->boxes[u->boxes_n++] =
        (struct takeover_box){row->guid, row->uidnext, row->highestmodseq, name};
}

static void on_listing(struct child *c, const uint8_t *data, size_t size)
{
    struct takeover_user *u = c->arg;
    enum status s = listing_input(&u->listing, data, size);
    u->failed = s != OK ? s : u->failed;
}

static void on_listed(struct child *c)
{
    struct takeover_user *u = c->arg;
    listing_end(&u->listing);
    if (doveadm_continue_public(c, u->takeover->loop, u->takeover->config, u->name)) {
        return;
    }
    bool whole = doveadm_listing_whole(c) && u->listing.bad == 0;
    listing_deinit(&u->listing);
    u->failed = u->failed == OK && !whole ? STATUS_IO : u->failed;
    advance(u);
}

static void list(struct takeover_user *u)
{
    u->child.output = on_listing;
    u->child.ended = on_listed;
    u->child.arg = u;
    listing_init(&u->listing, on_row, u);
    enum status s = doveadm_start(&u->child, u->takeover->loop, u->takeover->config, DOVEADM_STATUS,
                                  u->name, -1);
    if (s != OK) {
        listing_deinit(&u->listing);
        over(u, s, "its mailboxes could not be listed");
    }
}

/* ---- what others have given out ---- */

static struct takeover_box *find_box(struct takeover_user *u, ProtobufCBinaryData guid)
{
    for (uint32_t i = 0; i < u->boxes_n && guid.len == sizeof(struct uuid); i++) {
        if (memcmp(u->boxes[i].guid.bytes, guid.data, guid.len) == 0) {
            return &u->boxes[i];
        }
    }
    return NULL;
}

static bool on_page(struct user_record *r, const Mq__QueryResult *result)
{
    struct takeover_user *u = r->arg;
    for (size_t i = 0; i < result->n_mailboxes; i++) {
        const Mq__Mailbox *m = result->mailboxes[i];
        struct takeover_box *b = find_box(u, m->guid);
        bool here = user_record_store(m, u->takeover->config->store) != NULL;
        u->recorded = u->recorded || here || u->boxes_n == 0;
        u->found = u->found || (here && b != NULL);
        for (size_t k = 0; b != NULL && k < m->n_stores; k++) {
            const Mq__StoreCursor *c = m->stores[k];
            b->uidnext = c->uidnext > b->uidnext ? c->uidnext : b->uidnext;
            b->modseq = c->modseq > b->modseq ? c->modseq : b->modseq;
        }
    }
    return true;
}

static void on_record(struct user_record *r, enum status status)
{
    struct takeover_user *u = r->arg;
    u->failed = status;
    if (status == OK && u->recorded && !u->found) { /* doveadm calls that a success */
        over(u, STATUS_NOT_FOUND, "this store has none of the user's mailboxes; is it mounted?");
        return;
    }
    advance(u);
}

/* ---- new numbers ---- */

static void on_raised(struct dsync *d)
{
    struct takeover_user *u = d->arg;
    u->failed = d->end == DSYNC_OK ? OK : STATUS_IO;
    u->box_at++;
    advance(u);
}

static void raise_next(struct takeover_user *u)
{
    const struct takeover_box *b = &u->boxes[u->box_at];
    uint32_t uidnext =
        b->uidnext < UINT32_MAX - NUMBERS_UNSEEN ? b->uidnext + NUMBERS_UNSEEN : UINT32_MAX;
    enum status s =
        dsync_start_raise(&u->dsync, u->name, b->name, uidnext, b->modseq + NUMBERS_UNSEEN);
    if (s != OK) {
        over(u, s, "Dovecot was not asked for new numbers");
    }
}

/* ---- the new home ---- */

static void on_confirmed(struct call *c)
{
    over(c->arg, c->status, "the cluster has not confirmed it");
}

static void confirm(struct takeover_user *u)
{
    Mq__HomeConfirm m = MQ__HOME_CONFIRM__INIT;
    m.user = u->name;
    m.store = (char *)u->takeover->config->store;
    m.generation = u->generation;
    u->confirm = (struct call){.done = on_confirmed, .arg = u};
    enum status s = user_record_confirm(&u->confirm, u->takeover->uplink, &m);
    if (s != OK) {
        over(u, s, "no node answers");
    }
}

static void advance(struct takeover_user *u)
{
    if (u->failed != OK || u->takeover->stopping) {
        over(u, u->failed != OK ? u->failed : STATUS_CANCELED, "a step has failed");
        return;
    }
    switch (u->step) {
        case TAKEOVER_CLEARS:
            u->step = TAKEOVER_LISTS;
            list(u);
            break;
        case TAKEOVER_LISTS:
            u->step = TAKEOVER_ASKS;
            user_record_ask(&u->record);
            break;
        case TAKEOVER_ASKS:
            u->step = TAKEOVER_RAISES;
            u->box_at = 0;
            /* fall through */
        case TAKEOVER_RAISES:
            if (u->box_at < u->boxes_n) {
                raise_next(u);
                break;
            }
            u->step = TAKEOVER_CONFIRMS;
            confirm(u);
            break;
        case TAKEOVER_IDLE:
        case TAKEOVER_CONFIRMS:
            break;
    }
}

/* ---- who moves here ---- */

static enum status make_users(struct takeover *t)
{
    t->users = t->users != NULL ? t->users : calloc(TAKEOVER_USERS, sizeof(*t->users));
    for (unsigned i = 0; t->users != NULL && i < TAKEOVER_USERS; i++) {
        struct takeover_user *u = &t->users[i];
        if (u->takeover != NULL) {
            continue;
        }
        u->takeover = t;
        u->record = (struct user_record){
            .uplink = t->uplink, .user = u->name, .page = on_page, .done = on_record, .arg = u};
        u->dsync.ended = on_raised;
        u->dsync.arg = u;
        dsync_init(&u->dsync, t->loop, t->config);
    }
    return t->users != NULL ? OK : STATUS_NO_MEMORY;
}

/* False: all slots are taken. */
static bool begin_user(struct takeover *t, const Mq__Home *h)
{
    struct takeover_user *free_one = NULL;
    if (!doveadm_user_valid(h->user) || make_users(t) != OK) {
        return true;
    }
    for (unsigned i = 0; i < TAKEOVER_USERS; i++) {
        struct takeover_user *u = &t->users[i];
        if (u->step != TAKEOVER_IDLE && strcmp(u->name, h->user) == 0) {
            return true;
        }
        free_one = u->step == TAKEOVER_IDLE ? u : free_one;
    }
    if (free_one != NULL) {
        snprintf(free_one->name, sizeof(free_one->name), "%s", h->user);
        free_one->generation = h->generation + 1;
        free_one->failed = OK;
        free_one->recorded = free_one->found = false;
        free_one->step = TAKEOVER_CLEARS;
    }
    return free_one != NULL;
}

static void go_on_after(struct takeover *t, const void *user, size_t size)
{
    t->after_size = size <= sizeof(t->after) ? size : 0;
    memcpy(t->after, user, t->after_size);
}

/* The next question begins behind the last user who got a slot. So users who fail again and again
 * keep nobody else waiting. */
static void take_page(struct takeover *t, const Mq__QueryResult *r)
{
    size_t i = 0;
    while (i < r->n_homes && begin_user(t, r->homes[i])) {
        go_on_after(t, r->homes[i]->user, strlen(r->homes[i]->user));
        i++;
    }
    if (i == r->n_homes && r->more) {
        go_on_after(t, r->loss_after.data, r->loss_after.len);
    } else if (i == r->n_homes) {
        t->after_size = 0;
    }
    t->shard += i == r->n_homes && t->after_size == 0;
}

static void on_homes(struct call *c)
{
    struct takeover *t = c->arg;
    if (c->status != OK) {
        t->after_size = 0;
        t->shard++;
    } else if (!t->stopping) {
        take_page(t, c->rows);
    }
}

static void ask_shard(struct takeover *t)
{
    Mq__Query q = MQ__QUERY__INIT;
    Mq__QueryHomes m = MQ__QUERY_HOMES__INIT;
    m.store = (char *)t->config->store;
    m.after = (ProtobufCBinaryData){t->after_size, t->after};
    m.moving = true;
    m.limit = TAKEOVER_USERS;
    q.body_case = MQ__QUERY__BODY_HOMES;
    q.homes = &m;
    t->question = (struct call){.shard = t->shard, .done = on_homes, .arg = t};
    (void)call_start(&t->question, t->uplink, &q.base); /* if not, the next tick asks */
}

/* All shards were asked. */
static void pause_begin(struct takeover *t, uint64_t now_ms)
{
    bool all_fail = t->failed_n > 0 && t->taken_n == 0;
    t->pause_ms =
        all_fail && t->pause_ms > 0 ? backoff_ms(t->pause_ms, 1, TAKEOVER_MS_MAX) : TAKEOVER_MS;
    t->failed_n = t->taken_n = 0;
    t->shard = 0;
    t->next_ms = now_ms + t->pause_ms;
}

void takeover_tick(struct takeover *t)
{
    uint64_t now_ms = uv_now(t->loop);
    bool room = t->users == NULL;
    for (unsigned i = 0; t->users != NULL && i < TAKEOVER_USERS; i++) {
        struct takeover_user *u = &t->users[i];
        if (u->step == TAKEOVER_CLEARS && gate_clear(t->gate, u->name)) {
            advance(u);
        }
        room = room || u->step == TAKEOVER_IDLE;
    }
    if (!room || t->question.waits || t->stopping || now_ms < t->next_ms ||
        !uplink_ready(t->uplink)) {
        return;
    }
    while (t->shard < SHARDS_MAX && !t->positions->shards[t->shard].known) {
        t->shard++;
    }
    if (t->shard < SHARDS_MAX) {
        ask_shard(t);
    } else {
        pause_begin(t, now_ms);
    }
}

void takeover_stop(struct takeover *t)
{
    t->stopping = true;
    for (unsigned i = 0; t->users != NULL && i < TAKEOVER_USERS; i++) {
        child_kill(&t->users[i].child);
        dsync_close(&t->users[i].dsync, dsync_ignore);
    }
}

void takeover_deinit(struct takeover *t)
{
    free(t->users);
}
