#include "mailhost/mailbox/former.h"

#include <string.h>

#include "base/log_line.h"
#include "mailhost/mailbox/turn.h"

static void ask_next(struct former *f);

void former_init(struct former *f, const struct visit_world *world, struct roster *roster,
                 const struct user_filter *filter)
{
    memset(f, 0, sizeof(*f));
    f->world = world;
    f->roster = roster;
    f->filter = filter;
}

static void take(struct former *f, const Mq__QueryResult *r)
{
    struct feed_user *u;
    for (size_t i = 0; i < r->n_users; i++) {
        const char *name = r->users[i]->name;
        u = roster_find(f->roster, name);
        if (u == NULL && user_filter_follows(f->filter, f->world->config, name) &&
            roster_get(f->roster, name, &u) == OK) {
            log_info("event=feed.former_user user=%s", u->name);
        }
        if (u != NULL) {
            u->recorded = f->round;
        }
    }
}

static bool has_reported(const struct feed_user *u)
{
    uint32_t i = 0;
    while (i < u->mailboxes_n && !u->mailboxes[i].present) {
        i++;
    }
    return i < u->mailboxes_n;
}

/* Only a user whom an earlier round has found counts as removed. A new user may not have been
 * reported yet. */
static void look_for(void *arg, struct feed_user *u)
{
    const struct former *f = arg;
    if (u->recorded != 0 && u->recorded != f->round && u->state == USER_IDLE && has_reported(u)) {
        log_info("event=feed.user_not_recorded user=%s then=\"the user is reported again\"",
                 u->name);
        u->recorded = 0;
        feed_user_unload(u);
    }
}

static void answered(struct call *c)
{
    struct former *f = c->arg;
    const Mq__QueryResult *r = c->rows; /* NULL also if there is no such shard */
    f->after_size = 0;
    f->whole = f->whole && (r != NULL || c->status == STATUS_NO_SHARD);
    if (r != NULL) {
        take(f, r);
        if (r->more && r->loss_after.len > 0 && r->loss_after.len <= sizeof(f->after)) {
            f->after_size = r->loss_after.len;
            memcpy(f->after, r->loss_after.data, f->after_size);
        }
    }
    if (f->after_size == 0) {
        f->shard = (f->shard + 1) % SHARDS_MAX;
    }
    if (f->shard == SHARD_DIRECTORY && f->whole) {
        roster_each(f->roster, look_for, f);
    }
    ask_next(f);
}

static void ask_next(struct former *f)
{
    Mq__Query q = MQ__QUERY__INIT;
    Mq__QueryCursors body = MQ__QUERY_CURSORS__INIT;
    if (f->shard == SHARD_DIRECTORY) {
        return;
    }
    body.store = (char *)(uintptr_t)f->world->config->store;
    body.after = (ProtobufCBinaryData){f->after_size, f->after};
    q.body_case = MQ__QUERY__BODY_CURSORS;
    q.cursors = &body;
    f->call = (struct call){.shard = f->shard, .done = answered, .arg = f};
    if (call_start(&f->call, f->world->uplink, &q.base) != OK) {
        f->shard = SHARD_DIRECTORY;
        f->asked_ms = 0;
    }
}

void former_swept(struct former *f)
{
    uint64_t now_ms = uv_now(f->world->loop);
    bool due = f->asked_ms == 0 || now_ms - f->asked_ms >= FORMER_MS;
    if (f->shard == SHARD_DIRECTORY && due && uplink_ready(f->world->uplink)) {
        f->asked_ms = now_ms;
        f->after_size = 0;
        f->round++;
        f->whole = true;
        f->shard = SHARD_DIRECTORY + 1;
        ask_next(f);
    }
}

bool former_asks(struct feed_user *u, uint64_t now_ms)
{
    bool ask = u->unnamed == 0 ? !u->loaded || has_reported(u)
                               : has_reported(u) && now_ms >= u->unnamed_until_ms;
    if (ask) {
        u->unnamed_until_ms = now_ms + turn_patience_ms(++u->unnamed);
    }
    return ask;
}
