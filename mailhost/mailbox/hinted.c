#include "mailhost/mailbox/hinted.h"

/* A hint from an administrator ends the waiting of a user whose last visit failed. */
static void follow(struct hinted *h, struct feed_user *u, uint64_t now)
{
    bool touched = u->hint >= HINT_TOUCH, quick = h->world->quick && u->hint <= HINT_EVENT;
    if (u->hint == HINT_REMOVED || (touched && u->unread_ms != 0)) {
        u->unread_ms = u->unread_ms != 0 ? now : 0;
        feed_user_unload(u);
    }
    u->hint = HINT_NONE;
    u->hints_from_ms = now + HINTED_REST_MS;
    list_remove(&u->hinted);
    u->quick |= quick;
    if (touched) {
        u->patient_until_ms = 0;
    } else if (u->state == USER_WAITING && !u->in_backlog) {
        return; /* it will be visited */
    }
    if (quick || !u->loaded || u->apart || u->failures > 0 || sweep_add(&h->look, u) != OK) {
        h->visit(h, u);
    } else {
        h->looked++;
    }
}

static bool sets_flags(const struct hinted *h, const struct feed_user *u, uint64_t now)
{
    return h->world->quick && u->hint == HINT_FLAGS && now < u->client_ms + HINTED_PAUSE_MS &&
           now < u->hinted_ms + HINTED_FLAGS_MS;
}

/* A visit that is under way may have missed the change. So the hint waits for the end of that
 * visit. */
static uint32_t follow_those_whose_time_has_come(struct hinted *h, uint64_t now)
{
    uint32_t n = 0;
    list_each_safe(at, &h->users)
    {
        struct feed_user *u = container_of(at, struct feed_user, hinted);
        if (n == HINTED_USERS_MAX) {
            break;
        }
        if (u->state != USER_RUNNING && u->hints_from_ms <= now && !sets_flags(h, u, now)) {
            follow(h, u, now);
            n++;
        }
    }
    return n;
}

void hinted_turn(struct hinted *h)
{
    uint64_t now = uv_now(h->world->loop);
    if (hinted_looks(h) || now < h->next_look_ms || !budget_repaid(h->budget, now)) {
        return;
    }
    h->looked = h->differ = 0;
    if (follow_those_whose_time_has_come(h, now) > 0) {
        h->next_look_ms = now + HINTED_LOOK_MS;
    }
    if (h->looked > 0) {
        h->world->counters->looks++;
        sweep_look(&h->look);
    }
}

static void look_dirty(struct sweep *s, struct feed_user *u)
{
    struct hinted *h = s->arg;
    h->differ += u->state == USER_IDLE;
    h->visit(h, u);
}

static void look_done(struct sweep *s, enum status status)
{
    struct hinted *h = s->arg;
    (void)status; /* the next sweep finds what a failed look has missed */
    h->world->counters->cpu_us += s->cpu_us;
    budget_charge(h->budget, uv_now(h->world->loop), s->cpu_us, h->looked, h->differ);
    h->done(h);
}

void hinted_add(struct hinted *h, struct feed_user *u, enum user_hint hint)
{
    u->subscriptions_changed |= h->world->quick && hint == HINT_EVENT;
    u->hint = hint > u->hint ? hint : u->hint;
    if (!list_linked(&u->hinted)) {
        u->hinted_ms = uv_now(h->world->loop);
        list_push_back(&h->users, &u->hinted);
    }
}

void hinted_init(struct hinted *h, struct visit_world *world, struct roster *roster,
                 struct budget *budget)
{
    h->world = world;
    h->budget = budget;
    list_init(&h->users);
    sweep_init(&h->look, world, roster);
    h->look.dirty = look_dirty;
    h->look.done = look_done;
    h->look.arg = h;
}

void hinted_stop(struct hinted *h)
{
    sweep_stop(&h->look);
}

void hinted_deinit(struct hinted *h)
{
    sweep_deinit(&h->look);
}
