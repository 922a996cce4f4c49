/* Several stores of ada's mailbox 1, on top of db_rig.h: which site is whose, a lease at a site,
 * a short report, and a count of all rows. */
#ifndef MQ_TESTS_STORES_RIG_H
#define MQ_TESTS_STORES_RIG_H

#include "storage/db_state.h"
#include "tests/unit/storage/db_rig.h"

__attribute__((unused)) static void owner_at(struct rig *r, const char *user, const char *home)
{
    RIG_COMMAND(c, OWNER, owner, Mq__Owner, MQ__OWNER__INIT);
    c_owner.user = (char *)(uintptr_t)user;
    c_owner.home = (char *)(uintptr_t)home;
    c_owner.generation = 1;
    CHECK_OK(rig_run(r, &c));
}

__attribute__((unused)) static enum status lease_at(struct rig *r, const char *user,
                                                    const char *store, const char *site)
{
    RIG_COMMAND(c, LEASE_ACQUIRE, lease_acquire, Mq__LeaseAcquire, MQ__LEASE_ACQUIRE__INIT);
    c_lease_acquire.user = (char *)(uintptr_t)user;
    c_lease_acquire.store = (char *)(uintptr_t)store;
    c_lease_acquire.site = (char *)(uintptr_t)site;
    c_lease_acquire.holder = (char *)(uintptr_t) "feed";
    c_lease_acquire.ttl_ms = 600000;
    enum status s = rig_run(r, &c);
    if (s == OK) {
        r->lease =
            (struct token){r->result->lease->token->epoch, r->result->lease->token->position};
    }
    return s;
}

/* One message with these flags, seen by a full comparison (from 0) or as a change. */
__attribute__((unused)) static enum status report_one(struct rig *r, const char *store,
                                                      uint64_t from, uint64_t to, uint32_t uid,
                                                      uint32_t flags)
{
    struct report *p = report_new(r, "ada", store, 1, from, to);
    report_message(p, uid, flags, 100);
    p->c.uidnext = 10;
    return report_run(r, p);
}

__attribute__((unused)) static Mq__QueryResult *stores(struct rig *r)
{
    enum status s;
    RIG_QUERY(q, STORES, stores, Mq__QueryStores, MQ__QUERY_STORES__INIT);
    Mq__QueryResult *result = rig_query(r, &q, &s);
    CHECK_OK(s);
    return result;
}

__attribute__((unused)) static enum status store_forget(struct rig *r, const char *store)
{
    RIG_COMMAND(c, STORE_FORGET, store_forget, Mq__StoreForget, MQ__STORE_FORGET__INIT);
    c_store_forget.store = (char *)(uintptr_t)store;
    return rig_run(r, &c);
}

/* As many as are due. */
__attribute__((unused)) static unsigned ticks_until_done(struct rig *r)
{
    struct db_due due;
    unsigned ticks = 0;
    do {
        CHECK_OK(rig_tick(r));
        CHECK_OK(db_commit(r->db, &due));
        ticks++;
    } while (due.due_ms != 0 && due.due_ms <= due.time_ms && ticks < 1000);
    return ticks;
}

struct slot_count {
    uint64_t messages, bytes, diverged, deleted;
};

/* Messages below the mark of a store that it lacks. */
__attribute__((unused)) static uint64_t lacked_below(struct env_txn *txn,
                                                     const struct mailbox_row *m,
                                                     const struct cursor_row *c)
{
    uint64_t n = 0;
    for (uint32_t uid = 1; uid < c->mark_uid; uid++) {
        struct key k = key_u32_u32(m->current.number, uid);
        struct bytes value;
        struct message_row row;
        if (env_get(txn, TABLE_MESSAGE, key_bytes(&k), &value) == OK) {
            CHECK_OK(message_row_decode(value, &row));
            n += !row.expunged && (row.slots & (1u << c->slot)) == 0;
        }
    }
    return n;
}

/* Compares what waits for its copy with the sole messages and with the index. Returns how many rows
 * the index must have for this mailbox. */
__attribute__((unused)) static unsigned check_waiting(struct env_txn *txn,
                                                      const struct mailbox_row *m)
{
    unsigned rows = 0;
    for (const struct cursor_row *c = m->cursors; c < m->cursors + m->cursor_count; c++) {
        const struct waiting *w = &c->waiting;
        struct key k =
            key_waiting(&(struct waiting_row){c->store, c->slot, w->oldest}, m->owner, m->guid);
        struct bytes value;
        CHECK(w->messages <= c->sole_messages);
        CHECK(w->messages + m->held_messages >= c->sole_messages);
        CHECK(w->old_messages <= w->messages && (w->old_messages > 0) == (w->messages > 0));
        CHECK_EQ(env_get(txn, TABLE_STORE, key_bytes(&k), &value) == OK, w->messages > 0);
        rows += w->messages > 0;
    }
    return rows;
}

__attribute__((unused)) static unsigned waiting_rows(struct env_txn *txn)
{
    struct env_cursor *rows;
    struct bytes key, value;
    struct key from = key_waiting_first(0);
    unsigned n = 0;
    CHECK_OK(env_cursor_open(txn, TABLE_STORE, &rows));
    enum status s = env_cursor_seek(rows, key_bytes(&from), &key, &value);
    for (; s == OK && key.data[0] == from.data[0]; s = env_cursor_next(rows, &key, &value)) {
        n++;
    }
    env_cursor_close(rows);
    return n;
}

/* Counts the rows of the mailbox's generation, and compares the counters of its stores. */
__attribute__((unused)) static void check_mailbox_rows(struct env_txn *txn,
                                                       const struct mailbox_row *m)
{
    struct env_cursor *rows;
    struct bytes key, value;
    struct message_row row;
    struct slot_count of[SLOTS_MAX] = {0};
    struct key from = key_u32(m->current.number);
    CHECK_OK(env_cursor_open(txn, TABLE_MESSAGE, &rows));
    enum status s = env_cursor_seek(rows, key_bytes(&from), &key, &value);
    for (; s == OK && get_be32(key.data) == m->current.number;
         s = env_cursor_next(rows, &key, &value)) {
        CHECK_OK(message_row_decode(value, &row));
        CHECK_EQ(row.slots & row.others, 0);
        for (unsigned i = 0; i < SLOTS_MAX; i++) {
            bool has = !row.expunged && (row.slots >> i & 1) != 0;
            of[i].messages += has;
            of[i].bytes += has ? row.size : 0;
            of[i].diverged += row.others >> i & 1;
            of[i].deleted += row.expunged && (row.slots >> i & 1) != 0;
        }
    }
    env_cursor_close(rows);
    for (unsigned i = 0; i < m->cursor_count; i++) {
        const struct cursor_row *c = &m->cursors[i];
        CHECK_EQ(c->messages, of[c->slot].messages);
        CHECK_EQ(c->bytes, of[c->slot].bytes);
        CHECK_EQ(c->diverged, of[c->slot].diverged);
        CHECK_EQ(c->deleted, of[c->slot].deleted);
        bool lacks = mailbox_cursor_live(m, c) && c->messages < m->current.messages;
        CHECK_EQ(c->missing_ms != 0, lacks);
        CHECK_EQ(c->mark_messages, lacked_below(txn, m, c));
        of[c->slot] = (struct slot_count){0};
    }
    for (unsigned i = 0; i < SLOTS_MAX; i++) { /* no store, no marks */
        CHECK_EQ(of[i].messages + of[i].diverged, 0);
    }
}

__attribute__((unused)) static void check_rows(struct rig *r)
{
    struct env_txn *txn;
    struct env_cursor *rows;
    struct bytes key, value;
    struct mailbox_row m;
    unsigned waiting = 0;
    rig_commit(r);
    CHECK_OK(env_begin_read(r->db->env, &txn));
    CHECK_OK(env_cursor_open(txn, TABLE_MAILBOX, &rows));
    enum status s = env_cursor_seek(rows, (struct bytes){NULL, 0}, &key, &value);
    for (; s == OK; s = env_cursor_next(rows, &key, &value)) {
        CHECK_OK(mailbox_row_decode(key, value, &m));
        check_mailbox_rows(txn, &m);
        waiting += check_waiting(txn, &m);
    }
    CHECK_EQ(waiting_rows(txn), waiting);
    env_cursor_close(rows);
    env_abort(txn);
}

#endif
