/* What a user and a store lose in a day. A report counts here if its store is the user's home.
 *
 *   user    a user who has lost DELETED_LARGE messages gets a note in `status`. Nothing is held
 *   store   a store that has lost too many old messages is held: each further loss of old mail
 *           stays in the record (apply_held.c), until the day ends or an administrator releases it
 *
 * Both sums are balances. The record has no index of GUIDs, so it cannot look for a message in the
 * user's other folders. But a message keeps its date when it is moved or copied. So a message that
 * arrives with an earlier date makes up for one loss of the same user on that day. Only an old
 * message makes up for an old one. The feed reports mailboxes that have grown first.
 *
 * One user counts for at most half of the store's limit. So one user alone never holds a store.
 *
 * A day begins with the first message that counts. Each shard has its own sum of a store. */
#include "storage/apply.h"

#include "proto/states.h"

#define DELIVERY_SLACK_MS 2000u /* dates have whole seconds, and two clocks differ */

static bool is_before(int64_t date, uint64_t ms, uint64_t by_ms)
{
    return ms > by_ms && date < (int64_t)((ms - by_ms) / 1000);
}

static bool is_old(const struct apply *a, int64_t date)
{
    return is_before(date, a->rows->system.time_ms, DELETED_OLD_MS);
}

void apply_deleted_loss(const struct apply *a, struct deleted *d, int64_t date)
{
    d->messages++;
    d->old += is_old(a, date);
}

void apply_deleted_gain(struct apply *a, struct deleted *d, uint32_t store, uint64_t home_ms,
                        int64_t date)
{
    const struct store_row *s = rows_store_state(a->rows, store, false);
    /* The first report of a user brings all old mail. That must not excuse a day of losses. */
    if (s != NULL && s->complete_ms > home_ms &&
        is_before(date, s->complete_ms, DELIVERY_SLACK_MS)) {
        d->messages--;
        d->old -= is_old(a, date);
    }
}

struct deleted apply_deleted_mailbox(struct apply *a, const struct mailbox_row *m,
                                     const struct cursor_row *own)
{
    struct deleted d = {(int64_t)own->messages, (int64_t)own->messages};
    struct env_cursor *rows;
    struct bytes key, value;
    struct message_row row;
    struct key from = key_u32(m->current.number);
    enum status s = env_cursor_open(a->rows->txn, TABLE_MESSAGE, &rows);
    if (s != OK) {
        rows_fail(a->rows, s);
        return d;
    }
    s = env_cursor_seek(rows, key_bytes(&from), &key, &value);
    for (uint32_t n = 0;
         s == OK && n < REPORT_SCAN_MAX && key.size == 8 && get_be32(key.data) == m->current.number;
         n++) {
        s = message_row_decode(value, &row);
        if (s == OK) {
            d.old -= !row.expunged && (row.slots & (1u << own->slot)) != 0 && !is_old(a, row.date);
            s = env_cursor_next(rows, &key, &value);
        }
    }
    env_cursor_close(rows);
    rows_fail(a->rows, s == STATUS_NOT_FOUND ? OK : s);
    return d;
}

/* Returns whether the store has lost too much. */
static bool count_for_store(struct store_row *s, struct user_day *user, uint64_t now_ms)
{
    if (s->day_ms == 0 || s->day_ms + DELETED_DAY_MS <= now_ms) {
        s->day_ms = now_ms;
        s->day_lost = 0;
    }
    if (user->store_day_ms != s->day_ms) {
        user->store_day_ms = s->day_ms;
        user->counted = 0;
    }
    uint64_t share = (s->messages + s->day_lost) * DELETED_STORE_PERCENT / 100;
    uint64_t limit = share > DELETED_STORE_MIN ? share : DELETED_STORE_MIN;
    uint64_t old = user->lost.old > 0 ? (uint64_t)user->lost.old : 0;
    s->day_lost -= user->counted < s->day_lost ? user->counted : s->day_lost;
    user->counted = old < limit / 2 ? old : limit / 2;
    s->day_lost += user->counted;
    return s->day_lost > limit;
}

static void note_large(struct apply *a, struct user_day *day, bool begins)
{
    bool large = day->lost.messages >= DELETED_LARGE;
    bool noted = day->noted_ms != 0 || (large && begins);
    struct store_row *shard = noted ? rows_store_state(a->rows, 0, true) : NULL;
    if (shard != NULL) {
        day->noted_ms = !large ? 0 : day->noted_ms != 0 ? day->noted_ms : a->rows->system.time_ms;
        shard->notes_changed++;
        rows_store_touch(a->rows, shard);
    }
}

/* The user's losses belong to an earlier day of the store: another day, or a released one. */
static bool is_settled(const struct store_row *s, const struct user_day *day, uint64_t now_ms)
{
    return day->store_day_ms != s->day_ms || s->day_ms + DELETED_DAY_MS <= now_ms;
}

bool apply_deleted_count(struct apply *a, const char *user, uint32_t store, struct deleted d,
                         bool held)
{
    struct owner_row owner;
    struct user_day *day = &owner.day;
    uint64_t now_ms = a->rows->system.time_ms;
    struct store_row *s = rows_store_state(a->rows, store, false);
    if ((d.messages == 0 && d.old == 0) || s == NULL ||
        !apply_owner_get(a, apply_text(user), &owner)) {
        return held;
    }
    if (!user_day_lasts(day, now_ms)) { /* its part of the store's sum stays there */
        *day = (struct user_day){.since_ms = now_ms};
    }
    if (day->lost.old > 0 && is_settled(s, day, now_ms)) {
        day->lost.old = 0;
    }
    day->lost.messages += d.messages;
    day->lost.old += d.old;
    bool too_much = count_for_store(s, day, now_ms);
    rows_store_touch(a->rows, s);
    /* A restore moves old mail through work folders, which no feed reports. */
    held |= too_much && d.old > 0 && day->lost.old > 0 && owner.home.repair != REPAIR_RESTORE;
    note_large(a, day, d.messages > 0 && !held);
    apply_owner_put(a, apply_text(user), &owner);
    return held;
}

void apply_deleted_accept(struct apply *a, uint32_t store)
{
    struct store_row *s = rows_store_state(a->rows, store, false);
    if (s != NULL && s->day_ms != 0) {
        s->day_ms = s->day_lost = 0;
        rows_store_touch(a->rows, s);
    }
}
