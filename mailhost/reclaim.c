#include "mailhost/reclaim.h"

#include "base/log_line.h"

static void on_ordered(struct call *c)
{
    struct reclaim_user *u = c->arg;
    log_info("event=home.reclaimed user=%s status=%s", u->record.user, status_name(c->status));
    homes_ask(u->reclaim->homes, u->record.user);
}

/* A store that has lost its disk, or went back to a snapshot, has held messages. */
static bool on_page(struct user_record *r, const Mq__QueryResult *page)
{
    struct reclaim_user *u = r->arg;
    u->is_whole &= page->home != NULL && page->home->stage == MOVE_AUTOMATIC &&
                   page->home->generation == u->generation;
    for (size_t i = 0; i < page->n_mailboxes; i++) {
        u->is_whole &= page->mailboxes[i]->held_messages == 0;
    }
    return u->is_whole;
}

static void on_record(struct user_record *r, enum status status)
{
    struct reclaim_user *u = r->arg;
    Mq__HomeSet set = MQ__HOME_SET__INIT;
    Mq__Command c = MQ__COMMAND__INIT;
    if (status != OK || !u->is_whole) {
        return;
    }
    set.user = (char *)r->user;
    set.store = (char *)u->reclaim->homes->config->store;
    set.generation = u->generation;
    set.reason = (char *)"the home is back, and the failover has not opened this user";
    c.body_case = MQ__COMMAND__BODY_HOME_SET;
    c.home_set = &set;
    u->command = (struct call){.user = r->user, .done = on_ordered, .arg = u};
    (void)call_start(&u->command, r->uplink, &c.base);
}

static bool is_reported(const struct feed_user *u)
{
    return u != NULL && u->clean_ms != 0 && u->pending_since_ms == 0 && !u->inbox_replaced;
}

/* Each user that was looked at moves to the end of the list, so that all get a turn. */
void reclaim_tick(struct reclaim *r)
{
    struct homes *h = r->homes;
    struct reclaim_user *u = r->users, *end = r->users + RECLAIM_USERS;
    for (unsigned i = 0; i < RECLAIM_LOOKS_MAX && i < h->evicted_n; i++) {
        while (u < end && (u->record.call.waits || u->command.waits)) {
            u++;
        }
        if (u == end) {
            return;
        }
        struct home_user *user = container_of(list_pop(&h->evicted), struct home_user, evict);
        list_push_back(&h->evicted, &user->evict);
        if (!user->automatic || uv_now(h->loop) < user->reclaim_ms ||
            !is_reported(roster_find(r->roster, user->name))) {
            continue;
        }
        user->reclaim_ms = uv_now(h->loop) + RECLAIM_AGAIN_MS;
        *u = (struct reclaim_user){.reclaim = r,
                                   .record = {.uplink = h->uplink,
                                              .user = user->name,
                                              .page = on_page,
                                              .done = on_record,
                                              .arg = u},
                                   .generation = user->move_generation - 1,
                                   .is_whole = true};
        user_record_ask(&u->record);
    }
}
