/* The home of a user: the store where the user's mail is delivered and read. It stands in the
 * user's row of this shard, because the reports are applied here.
 *
 *   begin    the first store at the user's site that reports a mailbox is the home, unless its
 *            feed knows another home, which the record has forgotten. In the mode `manual` no mail
 *            arrives without a home, so such a store also asks for users who have no mailbox.
 *            A new name begins at another store if only that one has its mail, or if that one
 *            has taken over the users of the site. After `user remove` the home of an absent or
 *            ended account begins again wherever it is, because the copy must learn of the end
 *   lead     the home leads each mailbox that it has, however long it is silent (apply_store.c)
 *   set      an administrator names the next home, of one user or of all users of a store. Nothing
 *            else changes yet
 *            An automatic failover does the same (node/failover/arbiter.h), and marks its users.
 *            An automatic return moves only marked users. Each switchover removes the mark
 *   release  only in a switchover: the feed of the home serves the user no more, and the next home
 *            has all mail. The home may take this back until the next step
 *   confirm  the feed of the next home is ready: it lets no copy of the old home's mail in any
 *            more. Only now the home changes
 *   repair   an administrator or the home wants home and copy equal again (mailhost/copy/repair.h).
 *            This ends when the feed of the home confirms it. A switchover waits for that, and any
 *            other order ends it
 *   tell     the home says what has become of the account. The record forgets the mailboxes of an
 *            absent user, and does not count that user. Such a user moves without a raise, which
 *            then follows at the return: the home is its own next home for that. The next home of
 *            a switchover tells only that it has no copy, which ends the order.
 *            The row keeps the INBOX of an absent user, and whether some mail has no copy. Of an
 *            open user it keeps an INBOX that the home has lost. A new person may have the name
 *            then, so only a repair or a failover that names this user opens that mail
 *   find     a store has an INBOX that lay under the name before its feed knew the name. If the
 *            home lacks it, it may be a former owner's, and the row keeps it in the same way.
 *            That ends a repair
 *   end      a home that is forgotten as a store is no home any more; then the next report of a
 *            store at the user's site begins another one
 *
 * Each home has a higher generation than the one before, and the next home confirms with the
 * generation that it will have. To name the present home again takes a plan back, and to name a
 * third store replaces it. Both raise the generation, and so does a release that is taken back.
 * So a confirmation that comes late is refused. */
#include "storage/apply.h"

#include <string.h>

#include "proto/home_move.h"
#include "proto/level.h"
#include "proto/states.h"

#define CLAIM_CHANGE_MS \
    10000u /* a home that changed so long before a new name may be its old one */

bool apply_owner_get(struct apply *a, struct bytes user, struct owner_row *out_row)
{
    struct key k = key_text(0, user);
    struct bytes value;
    *out_row = (struct owner_row){0};
    if (rows_get(a->rows, TABLE_OWNER, &k, &value)) {
        rows_fail(a->rows, owner_row_decode(value, out_row));
    }
    return out_row->number != 0 && a->rows->failed == OK;
}

void apply_owner_put(struct apply *a, struct bytes user, const struct owner_row *row)
{
    struct key k = key_text(0, user);
    uint8_t bytes[OWNER_ROW_BYTES_MAX];
    rows_put(a->rows, TABLE_OWNER, &k, (struct bytes){bytes, owner_row_encode(row, bytes)});
}

/* Counts the users of a store, and those who move there. */
static void count_users(struct apply *a, const struct home *h, bool in)
{
    struct store_row *home = h->store == 0 ? NULL : rows_store_state(a->rows, h->store, true);
    struct store_row *next = h->next == 0 ? NULL : rows_store_state(a->rows, h->next, true);
    if (home != NULL && h->account == ACCOUNT_OPEN) {
        home->homes = in ? home->homes + 1 : home->homes - 1;
        rows_store_touch(a->rows, home);
    }
    if (next != NULL) {
        next->moves = in ? next->moves + 1 : next->moves - 1;
        rows_store_touch(a->rows, next);
    }
}

/* owner: the row before the change. */
static void change_home(struct apply *a, struct bytes user, struct owner_row *owner,
                        const struct home *h)
{
    count_users(a, h, true);
    count_users(a, &owner->home, false);
    owner->home = *h;
    owner->home.changed_ms = a->rows->system.time_ms;
    apply_owner_put(a, user, owner);
    struct store_row *shard = rows_store_state(a->rows, 0, true);
    if (shard != NULL) {
        shard->homes_ms = a->rows->system.time_ms;
        rows_store_touch(a->rows, shard);
    }
}

void apply_home_renamed(struct apply *a, struct bytes user)
{
    struct owner_row owner;
    if (apply_owner_get(a, user, &owner)) {
        struct home h = owner.home;
        change_home(a, user, &owner, &h);
    }
}

void apply_home_begin(struct apply *a, struct bytes user, uint32_t store, uint64_t above)
{
    struct owner_row owner;
    if (apply_owner_get(a, user, &owner)) {
        above = above > owner.home.generation ? above : owner.home.generation;
        struct home h = {.store = store,
                         .generation = above + 1,
                         .arrived = owner.home.arrived && owner.home.store == 0,
                         .displaced = owner.home.displaced && owner.home.next == store,
                         .account = owner.home.account,
                         .ended_ms = owner.home.ended_ms,
                         .absences = owner.home.absences,
                         .inbox = owner.home.inbox,
                         .doubted = owner.home.doubted,
                         .successor = owner.home.successor,
                         .unsure_ms = owner.home.unsure_ms,
                         .renames = owner.home.renames,
                         .uncopied = owner.home.uncopied != 0 ? UNCOPIED_ELSEWHERE : UNCOPIED_NONE,
                         .since_ms = a->rows->system.time_ms};
        change_home(a, user, &owner, &h);
    }
}

void apply_home_end(struct apply *a, struct bytes user, uint32_t store)
{
    struct owner_row owner;
    if (apply_owner_get(a, user, &owner)) {
        struct home h = owner.home;
        h.store = h.store == store ? 0 : h.store;
        h.next = h.next == store ? 0 : h.next;
        h.stage = h.store != 0 && h.next != 0 ? h.stage : MOVE_FORCED;
        h.vouched = h.vouched && home_move_is_planned(h.stage);
        change_home(a, user, &owner, &h);
    }
}

/* ---- moves ---- */

/* Checks what both kinds of orders have. *out_store: the number of the next home. */
static enum status check_order(struct apply *a, const char *to, const char *old_host,
                               const char *reason, uint32_t *out_store)
{
    if (!apply_text_ok(old_host, HOME_TEXT_BYTES_MAX) ||
        !apply_text_ok(reason, HOME_TEXT_BYTES_MAX)) {
        return apply_refuse(a, REFUSAL_HOME_TEXT);
    }
    uint32_t store = *out_store = rows_store_find(a->rows, apply_text(to));
    const struct store_row *row = store == 0 ? NULL : rows_store_state(a->rows, store, false);
    return row != NULL && row->stage == STORE_REPORTED ? OK
                                                       : apply_refuse(a, REFUSAL_STORE_UNKNOWN);
}

/* True if an order to move the user to this store would change nothing. */
static bool is_ordered(const struct home *h, uint32_t store, bool planned)
{
    return home_move_is_ordered(store == (h->next != 0 ? h->next : h->store), h->stage,
                                h->repair != REPAIR_NONE, planned);
}

/* No repair begins while another store may take the user at any moment. */
static bool may_repair(const struct home *h)
{
    return h->next == 0 || h->stage == MOVE_WAITS;
}

/* 0: the order names none, or an unknown one. */
static uint32_t repair_store(struct apply *a, const char *text)
{
    struct bytes name = apply_text(text);
    return name.size > 0 && name.size <= STORE_BYTES_MAX ? rows_store_find(a->rows, name) : 0;
}

static void order(struct apply *a, struct bytes user, struct owner_row *owner, uint32_t store,
                  const Mq__HomeSet *c)
{
    struct home h = owner->home;
    bool waits = c->planned && h.store != 0 && store != h.store;
    if (!waits) {
        h.repair = (uint8_t)c->repair;
        h.repair_store = repair_store(a, c->repair_store);
        h.repair_ms = a->rows->system.time_ms;
        h.undelete = undelete_decode(c->repair == REPAIR_RESTORE ? c->undelete : NULL);
    }
    if (c->repair == REPAIR_NONE) {
        h.generation += h.next != 0 ? 1 : 0;
        h.next = store == h.store ? 0 : store;
        h.stage = waits ? MOVE_WAITS : MOVE_FORCED;
        h.vouched = waits && c->old_host[0] != '\0';
        h.displaced = h.displaced && !c->planned;
    }
    change_home(a, user, owner, &h);
}

enum status apply_home_set(struct apply *a, const Mq__HomeSet *c)
{
    enum status s = OK;
    struct owner_row owner;
    struct bytes user = apply_text(c->user);
    uint32_t store = 0;
    if (apply_owner(a, user, &s) == 0 ||
        (s = check_order(a, c->store, c->old_host, c->reason, &store)) != OK) {
        return s;
    }
    if (!apply_owner_get(a, user, &owner)) {
        return a->rows->failed;
    }
    const struct home *h = &owner.home;
    bool same_person = c->repair == REPAIR_NONE && !c->planned && store != h->store && h->doubted;
    if (c->repair == REPAIR_NONE && !same_person &&
        is_ordered(h, store, c->planned && store != h->store)) {
        return OK; /* a repeated command */
    }
    /* A query shows no generation of a user without a home, as just after `user move`. */
    bool is_homeless = a->level >= FEATURE_LEVEL_ACCOUNTS && h->store == 0 && h->next == 0;
    if ((c->generation != h->generation && !(is_homeless && c->generation == 0)) ||
        c->repair >= REPAIRS ||
        (c->repair != REPAIR_NONE && (store != h->store || !may_repair(h)))) {
        return apply_refuse(a, REFUSAL_HOME_CHANGED);
    }
    if (h->store != 0 && store != h->store && !c->planned && c->old_host[0] == '\0') {
        return apply_refuse(a, REFUSAL_HOME_OLD_HOST);
    }
    if (c->repair_store[0] != '\0' && repair_store(a, c->repair_store) == 0) {
        return apply_refuse(a, REFUSAL_STORE_UNKNOWN);
    }
    if (same_person) {
        owner.home.doubted = false;
        owner.home.inbox = h->account == ACCOUNT_OPEN ? (struct uuid){0} : h->inbox;
    }
    order(a, user, &owner, store, c);
    return OK;
}

struct walk {
    const Mq__HomeMove *move;
    uint32_t from, to;
    uint8_t name[USER_BYTES_MAX + 1];
    size_t size; /* of the name; 0 before the first user */
    struct owner_row owner;
};

/* Finds the next user whom the move changes. It keeps no cursor, because the caller writes. */
static bool walk_next(struct apply *a, struct walk *w)
{
    struct bytes key;
    struct bytes value;
    while (rows_seek(a->rows, TABLE_OWNER, (struct bytes){w->name, w->size + 1}, &key, &value)) {
        rows_fail(a->rows,
                  key.size > USER_BYTES_MAX ? STATUS_CORRUPT : owner_row_decode(value, &w->owner));
        if (a->rows->failed != OK) {
            break;
        }
        memcpy(w->name, key.data, key.size);
        w->size = key.size;
        w->name[w->size] = 0; /* the lowest key behind this name */
        struct bytes site = apply_text(w->move->site);
        bool belongs = site.size == 0 || (site.size == w->owner.site.size &&
                                          memcmp(site.data, w->owner.site.data, site.size) == 0);
        if (w->owner.stage == OWNER_LIVES && w->owner.home.store == w->from && belongs &&
            !is_ordered(&w->owner.home, w->to, w->move->planned)) {
            return true;
        }
    }
    return false;
}

/* The number of the last takeover of this store, in the cluster of the fence; 0: there was none. */
static uint64_t last_takeover(struct apply *a, uint32_t store, const Mq__UserFence *fence,
                              struct key *out_key)
{
    struct bytes row;
    *out_key = (struct key){.data = "takeover", .size = 12};
    put_be32(out_key->data + 8, store);
    bool found = rows_get(a->rows, TABLE_SYSTEM, out_key, &row) && row.size == 16;
    return found && get_be64(row.data) == fence->cluster ? get_be64(row.data + 8) : 0;
}

/* A former leader may send the order again, when the users have long come back. */
static enum status take_over(struct apply *a, const Mq__HomeMove *c)
{
    struct walk w = {.move = c,
                     .from = rows_store_find(a->rows, apply_text(c->store)),
                     .to = rows_store_find(a->rows, apply_text(c->to))};
    const struct store_row *to = w.to == 0 ? NULL : rows_store_state(a->rows, w.to, false);
    struct key k;
    uint8_t row[16];
    put_be64(row, c->takeover->cluster);
    put_be64(row + 8, c->takeover->term);
    if (w.from == 0 || last_takeover(a, w.from, c->takeover, &k) >= c->takeover->term) {
        return a->rows->failed;
    }
    rows_put(a->rows, TABLE_SYSTEM, &k, (struct bytes){row, sizeof(row)});
    bool has_copies = to != NULL && to->stage == STORE_REPORTED && w.to != w.from;
    while (has_copies && walk_next(a, &w)) {
        struct home h = w.owner.home;
        if (h.next == 0 || home_move_is_planned(h.stage)) {
            h.displaced = h.next != w.to; /* else an operator wants the user there */
            h.generation += h.next != 0;
            h.next = w.to;
            h.stage = MOVE_AUTOMATIC;
            h.vouched = false;
            h.repair = REPAIR_NONE;
            change_home(a, (struct bytes){w.name, w.size}, &w.owner, &h);
        }
    }
    return a->rows->failed;
}

/* As a failback, this also ends the takeover of users who have not left yet. */
static enum status bring_back(struct apply *a, const Mq__HomeMove *c)
{
    Mq__HomeSet each = MQ__HOME_SET__INIT;
    uint32_t to = rows_store_find(a->rows, apply_text(c->to));
    uint32_t homes[] = {rows_store_find(a->rows, apply_text(c->store)), to};
    const struct store_row *row = to == 0 ? NULL : rows_store_state(a->rows, to, false);
    struct key k;
    if (homes[0] == 0 || row == NULL || row->stage != STORE_REPORTED ||
        last_takeover(a, to, c->returns, &k) >= c->returns->term) {
        return a->rows->failed;
    }
    each.planned = true;
    for (unsigned i = 0; i < 2; i++) {
        for (struct walk w = {.move = c, .from = homes[i], .to = to}; walk_next(a, &w);) {
            if (w.owner.home.displaced) {
                order(a, (struct bytes){w.name, w.size}, &w.owner, to, &each);
            }
        }
    }
    return a->rows->failed;
}

/* This reads each user of the shard twice, so that a refusal has changed nothing. */
enum status apply_home_move(struct apply *a, const Mq__HomeMove *c)
{
    if (c->takeover != NULL) {
        return take_over(a, c);
    }
    if (c->returns != NULL) {
        return bring_back(a, c);
    }
    Mq__HomeSet each = MQ__HOME_SET__INIT;
    struct walk first = {.move = c, .from = rows_store_find(a->rows, apply_text(c->store))};
    enum status s = check_order(a, c->to, c->old_host, c->reason, &first.to);
    uint64_t sum = 0;
    uint64_t users = 0;
    if (s != OK || first.from == 0) {
        return s != OK ? s : apply_refuse(a, REFUSAL_STORE_UNKNOWN);
    }
    for (struct walk w = first; walk_next(a, &w); users++) {
        sum = home_move_sum(sum, (struct bytes){w.name, w.size}, w.owner.home.generation);
    }
    if (users == 0) {
        return a->rows->failed; /* a repeated command */
    }
    if (sum != c->seen) {
        return apply_refuse(a, REFUSAL_HOME_CHANGED);
    }
    if (first.from != first.to && !c->planned && c->old_host[0] == '\0') {
        return apply_refuse(a, REFUSAL_HOME_OLD_HOST);
    }
    each.planned = c->planned;
    each.old_host = c->old_host;
    for (struct walk w = first; walk_next(a, &w);) {
        order(a, (struct bytes){w.name, w.size}, &w.owner, w.to, &each);
    }
    return a->rows->failed;
}

/* Notes in owner->home what must outlive the user's mailboxes. Returns when the home last reported
 * one of them. */
static uint64_t sum_up_mail(struct apply *a, struct owner_row *owner)
{
    struct home *h = &owner->home;
    struct key k = key_u32(owner->number);
    struct bytes key, value;
    struct mailbox_row m;
    struct uuid inbox = {0};
    uint64_t messages = 0, reported_ms = 0;
    rows_flush(a->rows);
    while (rows_seek(a->rows, TABLE_MAILBOX, key_bytes(&k), &key, &value) && key.size > 4 &&
           get_be32(key.data) == owner->number && mailbox_row_decode(key, value, &m) == OK) {
        k = key_mailbox(owner->number, m.guid);
        k.data[k.size++] = 0; /* the lowest key behind this mailbox */
        messages += m.current.messages;
        for (const struct cursor_row *c = m.cursors; c < m.cursors + m.cursor_count; c++) {
            bool is_home = c->store == h->store;
            if (h->uncopied != UNCOPIED_AT_HOME &&
                (c->sole_messages + c->diverged > 0 || (is_home && c->in_progress))) {
                h->uncopied = is_home ? UNCOPIED_AT_HOME : UNCOPIED_ELSEWHERE;
            }
            reported_ms = is_home && c->reported_ms > reported_ms ? c->reported_ms : reported_ms;
            if (is_home && m.name_size == strlen("INBOX") &&
                memcmp(m.name, "INBOX", m.name_size) == 0) {
                inbox = uuid_of(m.guid, sizeof(m.guid));
            }
        }
    }
    h->inbox = uuid_zero(&h->inbox) && messages > 0 ? inbox : h->inbox;
    return reported_ms;
}

/* A command drops only so many mailboxes. So the feed repeats it until the state has changed. */
static void tell_account(struct apply *a, const char *user, const Mq__Account *c)
{
    struct owner_row owner;
    uint64_t now_ms = a->rows->system.time_ms;
    if (!apply_owner_get(a, apply_text(user), &owner)) {
        return;
    }
    bool leaves = owner.home.account == ACCOUNT_OPEN && c->state != ACCOUNT_OPEN;
    struct renames renames;
    if (c->renames.len == 0 ||
        !renames_decode((struct bytes){c->renames.data, c->renames.len}, &renames)) {
        renames = owner.home.renames;
    }
    if (c->state != ACCOUNT_ABSENT && !renames_wait(&renames)) {
        owner.home.uncopied = UNCOPIED_NONE;
    } else if (c->written_ms > (leaves ? sum_up_mail(a, &owner) : 0)) {
        owner.home.uncopied = UNCOPIED_AT_HOME;
    }
    if (c->state != ACCOUNT_ABSENT) {
        bool was_doubted = owner.home.doubted;
        owner.home.inbox = uuid_of(c->inbox.data, c->inbox.len);
        owner.home.doubted = !uuid_zero(&owner.home.inbox);
        owner.home.unsure_ms = owner.home.doubted && !was_doubted ? now_ms : owner.home.unsure_ms;
    } else if (leaves && owner.mailboxes == 0 && uuid_zero(&owner.home.inbox)) {
        owner.home.inbox = uuid_of(c->inbox.data, c->inbox.len); /* the user was removed before */
    }
    apply_owner_put(a, apply_text(user), &owner);
    if (leaves) {
        (void)apply_user_drop_mailboxes(a, owner.number, user);
    }
    if (!apply_owner_get(a, apply_text(user), &owner) || (leaves && owner.mailboxes > 0)) {
        return;
    }
    struct home h = owner.home;
    uint64_t ended_ms = c->ended_ms < now_ms ? c->ended_ms : now_ms;
    h.account = (uint8_t)c->state;
    h.renames = renames;
    h.absences += leaves && h.absences < UINT32_MAX;
    if (ended_ms > h.ended_ms) {
        h.ended_ms = ended_ms;
        h.successor = uuid_of(c->successor.data, c->successor.len);
        h.unsure_ms = c->unsure && ended_ms > h.unsure_ms ? ended_ms : h.unsure_ms;
    }
    h.repair = c->state == ACCOUNT_OPEN ? h.repair : REPAIR_NONE;
    if (c->state == ACCOUNT_OPEN && h.unraised && h.next == 0) {
        h.next = h.store;
        h.stage = MOVE_RELEASED;
    }
    owner.left_ms = c->state == ACCOUNT_ENDED && owner.mailboxes == 0 ? now_ms : 0;
    change_home(a, apply_text(user), &owner, &h);
}

/* The user may have been renamed, and then has old UIDs. So the store raises them first. */
static void begin_elsewhere(struct apply *a, struct bytes user, struct owner_row *owner,
                            uint32_t store)
{
    struct home h = owner->home;
    h.store = h.next = store;
    h.generation++;
    h.since_ms = a->rows->system.time_ms;
    h.stage = MOVE_RELEASED;
    h.unraised = true;
    h.displaced = !apply_home_due(a, store, owner);
    change_home(a, user, owner, &h);
}

/* 0: the user's site has no store. */
static uint32_t store_at_site(struct apply *a, const struct owner_row *owner)
{
    struct key k = key_text('s', owner->site);
    struct bytes value;
    return rows_get(a->rows, TABLE_STORE, &k, &value) && value.size == 4 ? get_le32(value.data) : 0;
}

/* Has this store taken, or is it taking, all other users from the store at the user's site? */
static bool stands_in(struct apply *a, const struct owner_row *owner, uint32_t store,
                      const char *name)
{
    uint32_t number = store_at_site(a, owner);
    struct key k = key_store_copy(number);
    struct bytes value;
    const struct store_row *lost = number == 0 ? NULL : rows_store_state(a->rows, number, false);
    const struct store_row *here = rows_store_state(a->rows, store, false);
    return lost != NULL && here != NULL &&
           lost->homes + (owner->home.next == store) <= here->moves &&
           rows_get(a->rows, TABLE_STORE, &k, &value) && store_copies_have(value, apply_text(name));
}

/* The partner has users of this shard, or has had one a moment ago. Its next sweep may then find
 * mail under the new name. */
static bool waits_for_partner(struct apply *a, uint32_t store, uint64_t named_ms)
{
    struct key k = key_store_copy(store);
    struct bytes name;
    if (!rows_get(a->rows, TABLE_STORE, &k, &name)) {
        return false;
    }
    name.size = strnlen((const char *)name.data, name.size);
    uint32_t number = rows_store_find(a->rows, name);
    const struct store_row *partner = number == 0 ? NULL : rows_store_state(a->rows, number, false);
    const struct store_row *shard = rows_store_state(a->rows, 0, false);
    return partner != NULL && shard != NULL && partner->complete_ms < named_ms &&
           (partner->homes > 0 || shard->homes_ms + CLAIM_CHANGE_MS > named_ms);
}

/* 0: no store leads the user's first mailbox. */
static uint32_t store_with_mail(struct apply *a, const struct owner_row *owner)
{
    struct key from = key_u32(owner->number);
    struct bytes key, value;
    struct mailbox_row m;
    rows_flush(a->rows);
    bool found = rows_seek(a->rows, TABLE_MAILBOX, key_bytes(&from), &key, &value) &&
                 key.size > 4 && get_be32(key.data) == owner->number &&
                 mailbox_row_decode(key, value, &m) == OK && mailbox_lead(&m) != NULL;
    return found ? mailbox_lead(&m)->store : 0;
}

static void claim(struct apply *a, struct bytes user, struct owner_row *owner, uint32_t store,
                  const Mq__HomeConfirm *c)
{
    static const Mq__Claim plain = MQ__CLAIM__INIT;
    const Mq__Claim *x = c->claim != NULL ? c->claim : &plain;
    bool is_due = apply_home_due(a, store, owner);
    uint32_t other = is_due && x->has_no_mail ? store_with_mail(a, owner) : 0;
    if (is_due && owner->mailboxes == 0 && x->former != FORMER_NONE) {
        if (x->former == FORMER_HERE && x->has_no_mail) { /* the old name has had a failover */
            begin_elsewhere(a, user, owner, store);
        }
    } else if (is_due && owner->mailboxes == 0 && !waits_for_partner(a, store, x->named_ms)) {
        apply_home_begin(a, user, store, 0);
    } else if (other != 0 && other != store) {
        begin_elsewhere(a, user, owner, other);
    } else if (!is_due && owner->home.store == 0 && owner->home.next == 0 &&
               (c->account != NULL || (x->is_alone && stands_in(a, owner, store, c->store)))) {
        begin_elsewhere(a, user, owner, store);
    }
}

/* A store that has not served the user yet may have become the home only because of this mail. It
 * gives the user to the store at the user's site. If that one is lost, the user then waits as in
 * its failover. A held INBOX is one that the home has lost. */
static void doubt(struct apply *a, struct bytes user, struct owner_row *owner, uint32_t store,
                  const Mq__HomeConfirm *c)
{
    struct home h = owner->home;
    struct uuid inbox = uuid_of(c->account->inbox.data, c->account->inbox.len);
    bool is_lost = c->claim != NULL && c->claim->is_alone && stands_in(a, owner, store, c->store);
    uint32_t home = h.store == store && h.unraised ? store_at_site(a, owner) : h.store;
    struct mailbox_row *m = rows_mailbox_find(a->rows, owner->number, inbox.bytes);
    if (home == 0 || home == store || uuid_zero(&inbox) || !uuid_zero(&h.inbox) ||
        (m != NULL && (m->held_ms != 0 || mailbox_cursor_find(m, home) != NULL))) {
        return;
    }
    h.inbox = inbox;
    h.doubted = true;
    h.repair = REPAIR_NONE; /* whoever has ordered it did not know of this mail */
    if (home != h.store) {
        h.store = home;
        h.next = is_lost ? store : 0;
        h.stage = MOVE_FORCED;
        h.generation++;
        h.since_ms = a->rows->system.time_ms;
        h.unraised = false;
        h.displaced = is_lost;
    }
    change_home(a, user, owner, &h);
}

/* Applies a HomeConfirm of the present home. Each one may arrive twice. */
static enum status follow_home(struct apply *a, struct bytes user, struct owner_row *owner,
                               const Mq__HomeConfirm *c)
{
    struct home h = owner->home;
    if (c->word == HOME_TELLS && c->account != NULL && c->account->state < ACCOUNTS) {
        tell_account(a, c->user, c->account);
        return OK;
    }
    if (c->word == HOME_REPAIRS) {
        Mq__HomeSet repair = MQ__HOME_SET__INIT;
        repair.repair = REPAIR_RESTORE;
        repair.repair_store = c->repair_store;
        if (h.repair == REPAIR_NONE && may_repair(&h) && uuid_zero(&h.inbox)) {
            order(a, user, owner, h.store, &repair);
        }
        return OK;
    }
    if (c->word > HOME_REPAIRS || !home_move_is_planned(h.stage) ||
        c->generation != h.generation + 1 ||
        (c->word == HOME_RELEASES && h.repair != REPAIR_NONE)) {
        return apply_refuse(a, REFUSAL_HOME_CHANGED);
    }
    h.stage = c->word == HOME_RELEASES ? MOVE_RELEASED : MOVE_WAITS;
    h.generation = c->known_generation > h.generation ? c->known_generation : h.generation;
    h.generation += c->word == HOME_RECLAIMS;
    change_home(a, user, owner, &h);
    return OK;
}

/* The mail of a doubted INBOX is at the home now, perhaps in another INBOX. An undelete or a seed
 * brings none of it. */
static void end_repair(struct apply *a, struct bytes user, struct owner_row *owner)
{
    bool restored = owner->home.repair == REPAIR_RESTORE && owner->home.undelete.since_ms == 0;
    owner->home.repair = REPAIR_NONE;
    apply_owner_put(a, user, owner);
    if (restored && owner->home.doubted) {
        struct home h = owner->home;
        h.doubted = false;
        h.inbox = (struct uuid){0};
        change_home(a, user, owner, &h);
    }
}

enum status apply_home_confirm(struct apply *a, const Mq__HomeConfirm *c)
{
    enum status s = OK;
    struct owner_row owner;
    struct bytes user = apply_text(c->user);
    if (apply_owner(a, user, &s) == 0) {
        return s;
    }
    uint32_t store = rows_store_find(a->rows, apply_text(c->store));
    if (!apply_owner_get(a, user, &owner)) {
        return a->rows->failed;
    }
    if (c->word == HOME_BEGINS) {
        if (store != 0) {
            claim(a, user, &owner, store, c);
        }
        return OK;
    }
    if (c->word == HOME_FINDS && c->account != NULL) {
        if (c->account->ended_ms < owner.home.ended_ms) { /* that end may settle the doubt */
            return apply_refuse(a, REFUSAL_HOME_CHANGED);
        }
        if (store != 0 && !apply_store_is_stranger(a, store, apply_text(c->store), &owner.home)) {
            doubt(a, user, &owner, store, c);
        }
        return OK;
    }
    if (c->word == HOME_TELLS && c->account != NULL && store != 0 && store == owner.home.next &&
        store != owner.home.store && owner.home.stage == MOVE_RELEASED &&
        c->generation == owner.home.generation + 1) {
        Mq__HomeSet stays = MQ__HOME_SET__INIT;
        stays.planned = true;
        order(a, user, &owner, owner.home.store, &stays);
        return OK;
    }
    if (c->word != HOME_CONFIRMS) {
        return store != 0 && store == owner.home.store ? follow_home(a, user, &owner, c)
                                                       : apply_refuse(a, REFUSAL_HOME_CHANGED);
    }
    if (store != 0 && store == owner.home.store && c->generation == owner.home.generation) {
        if (owner.home.repair != REPAIR_NONE && c->repair_ms == owner.home.repair_ms) {
            end_repair(a, user, &owner);
        }
        return OK; /* without a repair, this is a repeated confirmation */
    }
    if (store == 0 || store != owner.home.next || owner.home.stage == MOVE_WAITS ||
        c->generation != owner.home.generation + 1) {
        return apply_refuse(a, REFUSAL_HOME_NOT_NEXT);
    }
    apply_home_begin(a, user, store, c->known_generation);
    if (c->account != NULL && apply_owner_get(a, user, &owner)) {
        owner.home.unraised = true;
        apply_owner_put(a, user, &owner);
    }
    return OK;
}
