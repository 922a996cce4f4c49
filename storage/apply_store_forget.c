/* Forgets a store: removes what it has from the record, then its name. Its number becomes free.
 *
 *   command   the store must be silent, so that it has no live lease; it gets none from now on
 *             (STORE_GOING)
 *   job       goes through all users: the store is no longer the home of any, and loses each
 *             mailbox as if it had reported it as deleted. That creates jobs, and this job goes
 *             behind them after a few mailboxes
 *   end       a step that finds nothing: all those jobs are done, and no cursor names the store
 *
 * The job looks for mailboxes in the environment, so rows that are kept decoded are written
 * first. */
#include <string.h>

#include "storage/apply_allowance.h"

#define STEP_MAILBOXES_MAX 32u
#define STEP_SCAN_MAX      16384u
#define LOSS_ROWS          8u  /* a lost mailbox touches its own row, its user, jobs and sums */
#define SCANS_A_ROW        16u /* looking at so many rows costs as much as changing one */

/* ---- command ---- */

static bool names_queue(struct apply *a, uint32_t store)
{
    struct env_cursor *queues;
    struct bytes key;
    struct bytes value;
    bool found = false;
    enum status s = env_cursor_open(a->rows->txn, TABLE_QUEUE, &queues);
    if (s != OK) {
        rows_fail(a->rows, s);
        return false;
    }
    for (s = env_cursor_seek(queues, (struct bytes){NULL, 0}, &key, &value); s == OK && !found;
         s = env_cursor_next(queues, &key, &value)) {
        found = key.size == 8 && get_be32(key.data + 4) == store;
    }
    env_cursor_close(queues);
    rows_fail(a->rows, s == STATUS_NOT_FOUND ? OK : s);
    return found;
}

enum status apply_store_forget(struct apply *a, const Mq__StoreForget *c)
{
    struct bytes name = apply_text(c->store);
    if (!apply_name_ok(name, STORE_BYTES_MAX)) {
        return apply_refuse(a, REFUSAL_STORE_NAME);
    }
    uint32_t number = rows_store_find(a->rows, name);
    struct store_row *s = number == 0 ? NULL : rows_store_state(a->rows, number, true);
    if (s == NULL) {
        return a->rows->failed != OK ? a->rows->failed : apply_refuse(a, REFUSAL_STORE_UNKNOWN);
    }
    if (s->stage == STORE_GOING) {
        return OK;
    }
    if (s->heard_ms + LEASE_TTL_MS_MAX > a->rows->system.time_ms) {
        return apply_refuse(a, REFUSAL_STORE_HEARD);
    }
    if (names_queue(a, number)) {
        return apply_refuse(a, REFUSAL_STORE_QUEUED);
    }
    struct job_row j = {.kind = JOB_FORGET_STORE, .store = number};
    rows_job_new(a->rows, &j);
    s->stage = STORE_GOING;
    rows_store_touch(a->rows, s);
    return OK;
}

/* ---- mailboxes ---- */

enum found { FOUND_MAILBOX, FOUND_HOME, FOUND_NONE, FOUND_LATER };

/* The first mailbox of this user, from j->guid on, that the store has. */
static enum found find_in_user(struct apply *a, struct job_row *j, uint32_t *scans)
{
    struct env_cursor *mailboxes;
    struct bytes key;
    struct bytes value;
    struct mailbox_row m;
    struct key from = key_mailbox(j->owner, j->guid);
    enum found found = FOUND_NONE;
    enum status s = env_cursor_open(a->rows->txn, TABLE_MAILBOX, &mailboxes);
    if (s != OK) {
        rows_fail(a->rows, s);
        return FOUND_LATER;
    }
    s = env_cursor_seek(mailboxes, key_bytes(&from), &key, &value);
    while (s == OK && found == FOUND_NONE && key.size == from.size &&
           get_be32(key.data) == j->owner) {
        memcpy(j->guid, key.data + 4, sizeof(j->guid));
        if (*scans == 0) {
            found = FOUND_LATER;
            break;
        }
        --*scans;
        s = mailbox_row_decode(key, value, &m);
        if (s == OK && mailbox_cursor_find(&m, j->store) != NULL) {
            found = FOUND_MAILBOX;
        } else if (s == OK) {
            s = env_cursor_next(mailboxes, &key, &value);
        }
    }
    env_cursor_close(mailboxes);
    rows_fail(a->rows, s == STATUS_NOT_FOUND ? OK : s);
    return found;
}

/* Moves the job behind this user. No name contains the byte 1. */
static void pass_user(struct job_row *j)
{
    size_t size = strlen(j->user);
    j->user[size] = '\001';
    j->user[size + 1] = '\0';
}

/* Moves the job to the next user whose home the store is, or to the next mailbox that it has. */
static enum found find_next(struct apply *a, struct job_row *j, uint32_t *scans)
{
    struct bytes key;
    struct bytes value;
    struct owner_row owner;
    while (rows_seek(a->rows, TABLE_OWNER, apply_text(j->user), &key, &value)) {
        rows_fail(a->rows,
                  key.size > USER_BYTES_MAX ? STATUS_CORRUPT : owner_row_decode(value, &owner));
        if (a->rows->failed != OK || *scans == 0) {
            return FOUND_LATER;
        }
        --*scans;
        if (key.size != strlen(j->user) || memcmp(key.data, j->user, key.size) != 0) {
            memcpy(j->user, key.data, key.size);
            j->user[key.size] = '\0';
            memset(j->guid, 0, sizeof(j->guid));
        }
        j->owner = owner.number;
        if (owner.home.store == j->store || owner.home.next == j->store) {
            return FOUND_HOME;
        }
        enum found found = find_in_user(a, j, scans);
        if (found != FOUND_NONE) {
            return found;
        }
        pass_user(j);
    }
    return a->rows->failed == OK ? FOUND_NONE : FOUND_LATER;
}

/* Removes the store from this mailbox, and moves the job on. */
static void lose(struct apply *a, struct job_row *j)
{
    struct mailbox_row *m = rows_mailbox_find(a->rows, j->owner, j->guid);
    struct cursor_row *own = m == NULL ? NULL : mailbox_cursor_find(m, j->store);
    struct store_sums before;
    if (own != NULL) {
        apply_sums_take(m, &before);
        m = apply_mailbox_lost(a, m, own, j->user, false);
        apply_sums_settle(a, &before, m);
    }
    size_t i = sizeof(j->guid);
    while (i > 0 && ++j->guid[i - 1] == 0) {
        i--;
    }
    if (i == 0) {
        pass_user(j);
    }
}

/* ---- the end ---- */

/* The site gets the number of another store there, or is removed with the last one. */
static void leave_place(struct apply *a, const struct store_row *s)
{
    struct key site = key_text('s', (struct bytes){(const uint8_t *)s->site, s->site_size});
    uint32_t place = 0;
    for (uint32_t n = 1; n < a->rows->system.next_store && a->rows->failed == OK; n++) {
        struct store_row *other = n == s->number ? NULL : rows_store_state(a->rows, n, false);
        if (other != NULL && other->place == s->number) {
            place = place == 0 ? n : place;
            other->place = place;
            a->rows->places[n] = 0;
            rows_store_touch(a->rows, other);
        }
    }
    if (place == 0) {
        rows_delete(a->rows, TABLE_STORE, &site);
        return;
    }
    uint8_t bytes[4];
    put_le32(bytes, place);
    rows_put(a->rows, TABLE_STORE, &site, (struct bytes){bytes, sizeof(bytes)});
}

enum progress apply_store_forget_step(struct apply *a, struct job_row *j, uint32_t *left)
{
    uint32_t scans = STEP_SCAN_MAX;
    uint32_t lost = 0;
    enum found found = FOUND_MAILBOX;
    rows_flush(a->rows);
    while (a->rows->failed == OK && lost < STEP_MAILBOXES_MAX &&
           (found = find_next(a, j, &scans)) < FOUND_NONE) {
        if (found == FOUND_HOME) {
            apply_home_end(a, apply_text(j->user), j->store);
        } else {
            lose(a, j);
        }
        lost++;
    }
    uint32_t touched = 1 + lost * LOSS_ROWS + (STEP_SCAN_MAX - scans) / SCANS_A_ROW;
    *left = touched < *left ? *left - touched : 0;
    if (a->rows->failed != OK || found == FOUND_LATER) {
        return JOB_GOES_ON;
    }
    if (lost > 0) {
        return JOB_STEPS_BACK;
    }
    struct store_row *s = rows_store_state(a->rows, j->store, false);
    if (s != NULL) {
        if (s->place == s->number && s->site_size > 0) {
            leave_place(a, s);
        }
        allowance_change(a, ALLOWANCE_STORES, 0, s->taker, -1);
        a->rows->system.stores--;
        rows_store_delete(a->rows, s);
    }
    *left = 0;
    return JOB_DONE;
}
