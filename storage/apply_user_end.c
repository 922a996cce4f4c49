/* Removes or renames a user. node/admin/assigner.c leads through the steps, and repeats each one
 * until it is applied.
 *
 *   remove   in the shard: the user is GOING, and commands for the user are refused as for a
 *            stranger. A job removes mailboxes and dictionary entries; then the user is EMPTY
 *            -> in the directory: the user has no shard, and may get one again
 *            -> in the shard, `last`: the empty row goes
 *   move     as remove, but the row keeps the next shard and the site of the home. That shard gets
 *            the user before the directory names it. The feeds then report the mailboxes anew
 *   rename   in the directory: it lists both names, as USER_RENAMING
 *            -> in the shard: the row gets the new name. Other rows name the user by number
 *            -> in the directory, `last`: the old name goes
 *
 * After a crash a query finds all who are GOING or EMPTY (user_should_end), and the steps begin
 * again. It also finds users who left: their mail was deleted everywhere USER_LEFT_MS ago. An
 * absent user has not left. Neither has a name that leads to a renamed account, because shadows may
 * still have it. If a user database lists nobody, the deletions are held. So a held mailbox counts
 * as deleted only while the feed that lost it still reports.
 *
 * A store that has missed a move takes itself for the home. One that has missed the end of an
 * account keeps the old mail under the name. Only the row can correct that, so it stays until each
 * store has reported again. Only the record knows since when a message waits for its copy, and the
 * shadows depend on that time. So such a user stays, too. So does the old name of a renamed
 * account, for USER_LEFT_MS. */
#include "storage/apply_allowance.h"

#include <string.h>

#include "proto/level.h"
#include "proto/states.h"
#include "storage/record_queue.h"

#define STEP_MAILBOXES_MAX 64u
#define MOVE_SILENT_MS     120000u
#define DROP_ROWS          8u /* a removed mailbox touches its own row, its user, jobs and sums */

/* ---- who has left ---- */

/* The feed that lost the mailbox had a month to find it again. */
static bool mailbox_left(struct env_txn *txn, const struct mailbox_row *m, uint64_t now_ms)
{
    struct key k = key_store_state(m->held_store);
    struct bytes value;
    struct store_row store;
    return m->cursor_count == 0 && m->held_ms != 0 && m->held_ms + USER_LEFT_MS <= now_ms &&
           env_get(txn, TABLE_STORE, key_bytes(&k), &value) == OK &&
           store_row_decode(m->held_store, value, &store) == OK &&
           store.heard_ms + LEAD_SILENT_MS > now_ms;
}

/* *out_store: a store that may have missed a move or an end; 0: there is none. */
static enum status find_unheard_store(struct env_txn *txn, const struct home *h,
                                      uint32_t *out_store)
{
    struct env_cursor *stores;
    struct bytes key, value;
    struct store_row row;
    struct key from = key_store_state(1);
    uint64_t news_ms = h->ended_ms != 0 ? h->changed_ms : h->generation > 1 ? h->since_ms : 0;
    *out_store = 0;
    if (news_ms == 0) {
        return OK;
    }
    enum status s = env_cursor_open(txn, TABLE_STORE, &stores);
    if (s != OK) {
        return s;
    }
    s = env_cursor_seek(stores, key_bytes(&from), &key, &value);
    while (s == OK && key.size == from.size && key.data[0] == from.data[0] &&
           (s = store_row_decode(get_be32(key.data + 1), value, &row)) == OK) {
        if (row.stage == STORE_REPORTED && row.number != h->store && row.complete_ms < news_ms) {
            *out_store = row.number;
            break;
        }
        s = env_cursor_next(stores, &key, &value);
    }
    env_cursor_close(stores);
    return s == STATUS_NOT_FOUND ? OK : s;
}

/* A home without a partner has no copies to wait for. */
static enum status find_waiting_mail(struct env_txn *txn, const struct owner_row *owner,
                                     bool *out_found)
{
    struct env_cursor *mailboxes;
    struct bytes key, value;
    struct mailbox_row m;
    struct key from = key_u32(owner->number), partner = key_store_copy(owner->home.store);
    *out_found = false;
    enum status s = env_get(txn, TABLE_STORE, key_bytes(&partner), &value);
    if (s != OK || (s = env_cursor_open(txn, TABLE_MAILBOX, &mailboxes)) != OK) {
        return s == STATUS_NOT_FOUND ? OK : s;
    }
    s = env_cursor_seek(mailboxes, key_bytes(&from), &key, &value);
    while (s == OK && !*out_found && key.size > 4 && get_be32(key.data) == owner->number &&
           (s = mailbox_row_decode(key, value, &m)) == OK) {
        for (const struct cursor_row *c = m.cursors; c < m.cursors + m.cursor_count; c++) {
            *out_found |= c->waiting.messages > 0;
        }
        s = env_cursor_next(mailboxes, &key, &value);
    }
    env_cursor_close(mailboxes);
    return s == STATUS_NOT_FOUND ? OK : s;
}

enum status user_find_ties(struct env_txn *txn, const struct owner_row *owner, uint64_t now_ms,
                           struct user_ties *out_ties)
{
    const struct home *h = &owner->home;
    *out_ties = (struct user_ties){.was_renamed = renames_lead_on(&h->renames) &&
                                                  now_ms < h->ended_ms + USER_LEFT_MS};
    enum status s = find_unheard_store(txn, h, &out_ties->unheard_store);
    return s == OK ? find_waiting_mail(txn, owner, &out_ties->has_waiting_mail) : s;
}

enum status user_should_end(struct env_txn *txn, const struct owner_row *owner, uint64_t now_ms,
                            bool *out_end)
{
    struct env_cursor *mailboxes;
    struct bytes key, value;
    struct mailbox_row m;
    struct key from = key_u32(owner->number);
    uint32_t unheard = 0;
    enum status s =
        owner->home.account == ACCOUNT_ENDED ? find_unheard_store(txn, &owner->home, &unheard) : OK;
    bool stays = s != OK || unheard != 0 || owner->home.account == ACCOUNT_ABSENT ||
                 renames_lead_on(&owner->home.renames);
    *out_end = owner->stage != OWNER_LIVES ||
               (!stays && owner->left_ms != 0 && owner->left_ms + USER_LEFT_MS <= now_ms);
    if (*out_end || stays || owner->mailboxes == 0) {
        return s;
    }
    s = env_cursor_open(txn, TABLE_MAILBOX, &mailboxes);
    if (s != OK) {
        return s;
    }
    *out_end = true;
    s = env_cursor_seek(mailboxes, key_bytes(&from), &key, &value);
    for (; s == OK && *out_end && key.size > 4 && get_be32(key.data) == owner->number;
         s = *out_end ? env_cursor_next(mailboxes, &key, &value) : s) {
        s = mailbox_row_decode(key, value, &m);
        *out_end = s == OK && mailbox_left(txn, &m, now_ms);
    }
    env_cursor_close(mailboxes);
    return s == STATUS_NOT_FOUND ? OK : s;
}

/* ---- who may move ---- */

/* The next shard takes the first store at the site of the home as the home, so there must be no
 * second one. */
static enum refusal mailbox_stays(struct apply *a, struct mailbox_row *m, uint32_t home,
                                  uint32_t home_place)
{
    if (m->held_ms != 0 || (home != 0 && mailbox_cursor_find(m, home) == NULL)) {
        return REFUSAL_MOVE_UNSETTLED;
    }
    for (unsigned i = 0; i < m->cursor_count; i++) {
        const struct cursor_row *c = &m->cursors[i];
        const struct store_row *store = rows_store_state(a->rows, c->store, false);
        if (store == NULL || store->heard_ms + MOVE_SILENT_MS < a->rows->system.time_ms) {
            return REFUSAL_MOVE_SILENT;
        }
        if (c->diverged > 0 ||
            (c->store == home ? c->messages < m->current.messages : store->place == home_place)) {
            return REFUSAL_MOVE_UNSETTLED;
        }
    }
    return REFUSAL_NONE;
}

static bool seek_own(struct apply *a, enum table t, const struct key *from, struct bytes *out_key,
                     struct bytes *out_value)
{
    return rows_seek(a->rows, t, key_bytes(from), out_key, out_value) && out_key->size > 4 &&
           memcmp(out_key->data, from->data, 4) == 0;
}

/* A move forgets the record. So the record must have nothing that the feeds cannot report again. */
static enum refusal user_stays(struct apply *a, const struct owner_row *owner, uint32_t home_place)
{
    struct key k = key_u32(owner->number);
    struct bytes key, value;
    struct mailbox_row m;
    const struct home *h = &owner->home;
    enum refusal why = h->account == ACCOUNT_ENDED                 ? REFUSAL_MOVE_ENDED
                       : h->next != 0 || h->repair != 0            ? REFUSAL_MOVE_UNSETTLED
                       : seek_own(a, TABLE_DICT, &k, &key, &value) ? REFUSAL_MOVE_ENTRIES
                                                                   : REFUSAL_NONE;
    while (why == REFUSAL_NONE && seek_own(a, TABLE_MAILBOX, &k, &key, &value)) {
        rows_fail(a->rows, mailbox_row_decode(key, value, &m));
        if (a->rows->failed != OK) {
            break;
        }
        memcpy(k.data, key.data, key.size);
        k.data[key.size] = 0;
        k.size = key.size + 1;
        why = mailbox_stays(a, &m, owner->home.store, home_place);
    }
    return why;
}

/* Copies a text into the arena. NULL: rows have failed. */
static char *copy_text(struct apply *a, struct bytes text)
{
    char *copy = arena_alloc(a->arena, text.size + 1);
    if (copy == NULL) {
        rows_fail(a->rows, STATUS_NO_MEMORY);
        return NULL;
    }
    memcpy(copy, text.data, text.size);
    copy[text.size] = '\0';
    return copy;
}

/* Answers where the user goes. A user who is going already keeps the first destination. */
static enum status plan_move(struct apply *a, struct owner_row *row, uint32_t to)
{
    bool begins = row->stage == OWNER_LIVES;
    const struct store_row *home =
        row->home.store != 0 ? rows_store_state(a->rows, row->home.store, false) : NULL;
    struct bytes from =
        home != NULL ? (struct bytes){(const uint8_t *)home->site, home->site_size} : row->site;
    char *site = copy_text(a, from);
    if (site == NULL) {
        return STATUS_NO_MEMORY;
    }
    enum refusal why = begins ? user_stays(a, row, home != NULL ? home->place : 0) : REFUSAL_NONE;
    if (why != REFUSAL_NONE) {
        return apply_refuse(a, why);
    }
    row->site = apply_text(site);
    row->moves_to = begins ? to : row->moves_to;
    apply_answer_user(a, row->moves_to, row->generation);
    a->user.site = site;
    return OK;
}

/* ---- commands ---- */

static void set_stage(struct apply *a, const char *user, struct owner_row *row,
                      enum owner_stage stage)
{
    row->stage = stage;
    apply_owner_put(a, apply_text(user), row);
    rows_owner_forget(a->rows, apply_text(user));
}

static bool name_ok(const char *user)
{
    return apply_name_ok(apply_text(user), USER_BYTES_MAX) &&
           strncmp(user, QUEUE_USER_PREFIX, strlen(QUEUE_USER_PREFIX)) != 0;
}

/* Reads a user of the directory. The priority is a copy in the arena, so it outlives a write. */
static bool listed_get(struct apply *a, const char *user, struct user_row *out_row)
{
    struct key k = key_text(0, apply_text(user));
    struct bytes value;
    if (!rows_get(a->rows, TABLE_USER, &k, &value)) {
        return false;
    }
    rows_fail(a->rows, user_row_decode(value, out_row));
    char *priority = a->rows->failed == OK ? copy_text(a, out_row->priority) : NULL;
    out_row->priority.data = (const uint8_t *)priority;
    return priority != NULL;
}

/* row NULL: the directory forgets the user. */
static void listed_put(struct apply *a, const char *user, const struct user_row *row)
{
    struct key k = key_text(0, apply_text(user));
    uint8_t bytes[512];
    if (row == NULL) {
        rows_delete(a->rows, TABLE_USER, &k);
    } else {
        rows_put(a->rows, TABLE_USER, &k, (struct bytes){bytes, user_row_encode(row, bytes)});
    }
}

static enum status remove_from_directory(struct apply *a, const Mq__UserRemove *c)
{
    struct user_row row;
    if (listed_get(a, c->user, &row) && row.shard == c->shard) {
        row.shard = c->to;
        listed_put(a, c->user, c->to != 0 && apply_shard_known(a, c->to) ? &row : NULL);
    }
    return OK;
}

static enum status remove_empty(struct apply *a, const char *user, const struct owner_row *row)
{
    if (row->stage == OWNER_GOES) {
        return apply_refuse(a, REFUSAL_USER_GOING);
    }
    if (row->stage == OWNER_EMPTY) {
        struct key k = key_text(0, apply_text(user));
        rows_delete(a->rows, TABLE_OWNER, &k);
    }
    return OK;
}

enum status apply_user_remove(struct apply *a, const Mq__UserRemove *c)
{
    struct owner_row row;
    struct user_ties ties = {0};
    bool end = true;
    if (!name_ok(c->user)) {
        return apply_refuse(a, REFUSAL_USER_NAME);
    }
    if (a->shard == SHARD_DIRECTORY) {
        return remove_from_directory(a, c);
    }
    rows_flush(a->rows); /* user_should_end() reads the environment */
    if (!apply_owner_get(a, apply_text(c->user), &row)) {
        return a->rows->failed;
    }
    if (c->last) {
        return remove_empty(a, c->user, &row);
    }
    if (c->left) {
        rows_fail(a->rows, user_should_end(a->rows->txn, &row, a->rows->system.time_ms, &end));
    }
    if (!end) {
        return apply_refuse(a, REFUSAL_USER_BACK);
    }
    if (a->level >= FEATURE_LEVEL_ACCOUNTS && row.stage == OWNER_LIVES) {
        rows_fail(a->rows, user_find_ties(a->rows->txn, &row, a->rows->system.time_ms, &ties));
    }
    if (ties.was_renamed) {
        return apply_refuse(a, REFUSAL_USER_RENAMED);
    }
    if (ties.unheard_store != 0) {
        return apply_refuse(a, REFUSAL_HOME_UNHEARD);
    }
    if (!c->left && row.stage == OWNER_LIVES &&
        (row.home.uncopied != UNCOPIED_NONE || (ties.has_waiting_mail && !c->uncopied))) {
        return apply_refuse(a, REFUSAL_USER_UNCOPIED);
    }
    enum status s = c->to != 0 || row.moves_to != 0 ? plan_move(a, &row, c->to) : OK;
    if (s != OK) {
        return s;
    }
    if (row.stage == OWNER_LIVES && a->rows->failed == OK) {
        struct job_row j = {.kind = JOB_REMOVE_USER, .owner = row.number};
        memcpy(j.user, c->user, strlen(c->user) + 1);
        set_stage(a, c->user, &row, OWNER_GOES);
        apply_home_end(a, apply_text(c->user), row.home.store);
        apply_home_end(a, apply_text(c->user), row.home.next);
        rows_job_new(a->rows, &j);
    }
    return OK;
}

/* Moves the row to the new name. `from` is absent when this was done before. */
static enum status rename_owner(struct apply *a, const Mq__UserRename *c)
{
    struct key from = key_text(0, apply_text(c->user)), to = key_text(0, apply_text(c->to));
    struct bytes value;
    uint8_t copy[ROW_BYTES_MAX];
    bool taken = rows_get(a->rows, TABLE_OWNER, &to, &value);
    if (!rows_get(a->rows, TABLE_OWNER, &from, &value)) {
        return taken || a->rows->failed != OK ? OK : apply_refuse(a, REFUSAL_USER_UNKNOWN);
    }
    if (taken) {
        return apply_refuse(a, REFUSAL_USER_EXISTS);
    }
    memcpy(copy, value.data, value.size);
    value.data = copy;
    rows_delete(a->rows, TABLE_OWNER, &from);
    rows_put_new(a->rows, TABLE_OWNER, &to, value);
    return OK;
}

/* Lists both names. The new one may be reserved already, by an attempt that did not end. */
static enum status reserve_name(struct apply *a, const Mq__UserRename *c)
{
    struct user_row from, to;
    bool listed = listed_get(a, c->user, &from), taken = listed_get(a, c->to, &to);
    if (!listed && taken && to.shard == c->shard) {
        return OK; /* a repeated command */
    }
    if (!listed || from.shard != c->shard || (from.flags & USER_OWNER_APPLIED) == 0) {
        return apply_refuse(a, REFUSAL_USER_UNKNOWN);
    }
    if (taken && (to.shard != c->shard || (to.flags & from.flags & USER_RENAMING) == 0)) {
        return apply_refuse(a, REFUSAL_USER_EXISTS);
    }
    from.flags |= USER_RENAMING;
    listed_put(a, c->user, &from);
    listed_put(a, c->to, taken ? &to : &from);
    return OK;
}

static enum status drop_old_name(struct apply *a, const Mq__UserRename *c)
{
    struct user_row row;
    if (listed_get(a, c->user, &row) && (row.flags & USER_RENAMING) != 0) {
        listed_put(a, c->user, NULL);
    }
    if (listed_get(a, c->to, &row)) {
        row.flags &= ~USER_RENAMING;
        listed_put(a, c->to, &row);
    }
    return OK;
}

enum status apply_user_rename(struct apply *a, const Mq__UserRename *c)
{
    if (!name_ok(c->user) || !name_ok(c->to)) {
        return apply_refuse(a, REFUSAL_USER_NAME);
    }
    if (a->shard == SHARD_DIRECTORY) {
        return c->last ? drop_old_name(a, c) : reserve_name(a, c);
    }
    if (a->rows->system.jobs > 0) {
        return apply_refuse(a, REFUSAL_USER_JOBS); /* some jobs have the name of a user */
    }
    enum status s = rename_owner(a, c);
    rows_owner_forget(a->rows, apply_text(c->user));
    if (s == OK) {
        apply_home_renamed(a, apply_text(c->to));
    }
    return s;
}

enum status apply_user_check(struct apply *a, const Mq__UserCheck *c)
{
    struct user_row listed;
    struct owner_row row;
    if (!apply_name_ok(apply_text(c->user), USER_BYTES_MAX)) {
        return apply_refuse(a, REFUSAL_USER_NAME);
    }
    apply_answer_user(a, 0, 0);
    rows_flush(a->rows); /* user_should_end() reads the environment */
    if (listed_get(a, c->user, &listed)) {
        a->user.state = MQ__RESULT_USER__STATE__PRESENT;
        a->user.shard = listed.shard;
        a->user.flags = listed.flags;
        a->user.priority = (char *)(uintptr_t)listed.priority.data;
    } else if (apply_owner_get(a, apply_text(c->user), &row)) {
        struct key k = key_u32(row.number);
        struct bytes key, value;
        bool end = false;
        rows_fail(a->rows, user_should_end(a->rows->txn, &row, a->rows->system.time_ms, &end));
        a->user.state = row.stage != OWNER_LIVES ? MQ__RESULT_USER__STATE__GOING
                        : end                    ? MQ__RESULT_USER__STATE__LEFT
                                                 : MQ__RESULT_USER__STATE__PRESENT;
        a->user.shard = row.moves_to;
        a->user.entries = seek_own(a, TABLE_DICT, &k, &key, &value);
    }
    return a->rows->failed;
}

/* ---- the job ---- */

/* The user's first mailboxes. */
static uint32_t find_mailboxes(struct apply *a, uint32_t owner,
                               uint8_t guids[STEP_MAILBOXES_MAX][MAILBOX_GUID_BYTES])
{
    struct env_cursor *mailboxes;
    struct bytes key, value;
    struct key from = key_u32(owner);
    uint32_t n = 0;
    enum status s = env_cursor_open(a->rows->txn, TABLE_MAILBOX, &mailboxes);
    if (s != OK) {
        rows_fail(a->rows, s);
        return 0;
    }
    s = env_cursor_seek(mailboxes, key_bytes(&from), &key, &value);
    for (; s == OK && n < STEP_MAILBOXES_MAX && key.size == 4 + MAILBOX_GUID_BYTES &&
           get_be32(key.data) == owner;
         s = env_cursor_next(mailboxes, &key, &value)) {
        memcpy(guids[n++], key.data + 4, MAILBOX_GUID_BYTES);
    }
    env_cursor_close(mailboxes);
    rows_fail(a->rows, s == STATUS_NOT_FOUND ? OK : s);
    return n;
}

/* True when no entry is left. */
static bool drop_entries(struct apply *a, uint32_t owner, uint32_t *left)
{
    struct key from = key_u32(owner), k;
    struct bytes key, value;
    struct dict_row row;
    while (*left > DROP_ROWS && rows_seek(a->rows, TABLE_DICT, key_bytes(&from), &key, &value) &&
           key.size > 4 && key.size <= sizeof(k.data) && get_be32(key.data) == owner) {
        uint64_t size = key.size + value.size;
        rows_fail(a->rows, dict_row_decode(value, &row));
        memcpy(k.data, key.data, key.size);
        k.size = key.size;
        rows_delete(a->rows, TABLE_DICT, &k);
        apply_dict_count(a, row.taker, size, 0);
        *left -= 2;
    }
    return *left > DROP_ROWS;
}

uint32_t apply_user_drop_mailboxes(struct apply *a, uint32_t owner, const char *user)
{
    uint8_t guids[STEP_MAILBOXES_MAX][MAILBOX_GUID_BYTES];
    struct store_sums before;
    rows_flush(a->rows);
    uint32_t n = find_mailboxes(a, owner, guids);
    for (uint32_t i = 0; i < n && a->rows->failed == OK; i++) {
        struct mailbox_row *m = rows_mailbox_find(a->rows, owner, guids[i]);
        apply_sums_take(m, &before);
        apply_mailbox_drop(a, m, user);
        apply_sums_settle(a, &before, NULL);
    }
    return n;
}

enum progress apply_user_remove_step(struct apply *a, struct job_row *j, uint32_t *left)
{
    struct owner_row row;
    uint32_t n = apply_user_drop_mailboxes(a, j->owner, j->user);
    *left = *left > n * DROP_ROWS ? *left - n * DROP_ROWS : 0;
    if (n > 0 || !drop_entries(a, j->owner, left)) {
        return JOB_GOES_ON;
    }
    if (apply_owner_get(a, apply_text(j->user), &row)) {
        set_stage(a, j->user, &row, OWNER_EMPTY);
    }
    return JOB_DONE;
}
