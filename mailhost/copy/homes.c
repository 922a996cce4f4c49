/* The file has seven kinds of lines. A tab separates their fields:
 *
 *   cluster ID [CONFIGURED_ID]     the second one only after `clusterctl recover`
 *   partner VERSION STORE@host:port[+STORE@host:port]
 *   mode NUMBER
 *   pair NUMBER STAGE LOST LAG_BEFORE_MS PARTNER
 *   revoked KIND NAME BEFORE_MS
 *   anew MS USER                   the record has begun this home again, as after `user move`
 *   home GENERATION CHANGED_MS open|closed|unraised STORE USER
 *
 * A user is never removed: a user database that is empty for a moment must not open the gate. */
#include "mailhost/copy/homes.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/hash.h"
#include "base/log_line.h"
#include "base/text.h"
#include "proto/home_move.h"

#define FIELDS 6u

/* ---- decisions ---- */

struct homes_plan homes_plan(const struct known_home *known, const Mq__Home *row, const char *here)
{
    struct homes_plan p = {.home = *known};
    bool higher = row->store[0] != '\0' && row->generation > known->generation;
    /* A backup may have an order that was carried out, or taken back, long ago. */
    bool counts = higher || row->changed_ms >= known->changed_ms;
    if (higher) {
        snprintf(p.home.store, sizeof(p.home.store), "%s", row->store);
        p.home.generation = row->generation;
    }
    if (counts) {
        p.home.changed_ms = row->changed_ms;
        bool to_here = strcmp(row->next, here) == 0;
        bool from_here = !to_here && row->next[0] != '\0' && strcmp(row->store, here) == 0 &&
                         strcmp(p.home.store, here) == 0;
        bool waits = row->stage == MOVE_WAITS; /* but a release may be on its way to the record */
        p.moves_here = to_here && !waits;
        p.leaves = from_here && home_move_is_planned(row->stage);
        p.home.closed = p.moves_here || (from_here && (!waits || (known->closed && !higher)));
        p.home.unraised = row->unraised && strcmp(p.home.store, here) == 0;
    }
    p.disputed = strcmp(p.home.store, row->store) != 0 ||
                 (!counts && (p.home.closed || row->next[0] != '\0'));
    return p;
}

static struct home_user *find(const struct homes *h, const char *user);

enum mail_end homes_admit(struct homes *h, const char *user, const char *from, uint64_t since_ms)
{
    struct home_user *u = find(h, user);
    if (u != NULL && !u->home.closed && !u->unraised && strcmp(u->home.store, from) == 0 &&
        strcmp(from, h->config->store) != 0) {
        u->run_ms = since_ms;
        return homes_synced(h, u)     ? MAIL_END_DONE
               : h->file.failed == OK ? MAIL_END_AGAIN
                                      : MAIL_END_UNSURE;
    }
    if (u != NULL && u->asked_ms >= since_ms) {
        return u->home.generation == 0 ? MAIL_END_NO_HOME : MAIL_END_NOT_HOME;
    }
    if (homes_alone(h)) {
        return MAIL_END_UNSURE; /* the sender may know a later generation, and must try again */
    }
    homes_ask(h, user);
    return MAIL_END_AGAIN;
}

bool homes_alone(const struct homes *h)
{
    return uv_now(h->loop) > h->watch.heard_ms + HOMES_ALONE_MS;
}

/* ---- the table ---- */

static uint64_t hash_of(const char *user)
{
    return hash_bytes(HASH_START, user, strlen(user));
}

static size_t bucket_of(const char *user)
{
    return hash_of(user) % HOMES_BUCKETS;
}

static struct home_user *find(const struct homes *h, const char *user)
{
    struct home_user *u = h->buckets[bucket_of(user)];
    while (u != NULL && strcmp(u->name, user) != 0) {
        u = u->next;
    }
    return u;
}

struct home_user *homes_find(const struct homes *h, const char *user)
{
    struct home_user *u = find(h, user);
    return u != NULL && u->home.generation != 0 ? u : NULL;
}

struct home_user *homes_find_heir(const struct homes *h, uint64_t heir)
{
    struct home_user *u = h->buckets[heir % HOMES_BUCKETS];
    while (u != NULL && hash_of(u->name) != heir) {
        u = u->next;
    }
    return u != NULL && u->home.generation != 0 ? u : NULL;
}

const struct home_user *homes_find_former(const struct homes *h, const char *user,
                                          struct uuid *out_inbox)
{
    uint64_t heir = hash_of(user);
    list_each(at, &h->renamed)
    {
        const struct home_user *u = container_of(at, struct home_user, account.renamed);
        const struct renames *r = &u->account.renames;
        for (const struct rename *x = r->all; x < r->all + r->n && !u->homeless; x++) {
            if (x->waits && x->heir == heir) {
                *out_inbox = x->inbox;
                return u;
            }
        }
    }
    return NULL;
}

/* Each former name leads to a later one, which need not be the next. */
struct formers homes_formers(const struct homes *h, const char *user, struct uuid inbox)
{
    struct formers f = {0};
    unsigned n = 0;
    for (unsigned i = 0; i <= n && !uuid_zero(&inbox); i++) {
        uint64_t heir = hash_of(i == 0 ? user : f.names[i - 1]);
        list_each(at, &h->renamed)
        {
            const struct home_user *u = container_of(at, struct home_user, account.renamed);
            const struct rename *x = renames_find(&u->account.renames, &inbox);
            if (x != NULL && x->heir == heir && !u->homeless && n < RENAMES_MAX) {
                text_format(f.names[n++], sizeof(f.names[0]), "%s", u->name);
            }
        }
    }
    return f;
}

/* NULL: out of memory. */
static struct home_user *find_or_add(struct homes *h, const char *user)
{
    struct home_user *u = find(h, user), **first = &h->buckets[bucket_of(user)];
    if (u == NULL && (u = calloc(1, sizeof(*u) + strlen(user) + 1)) != NULL) {
        memcpy(u->name, user, strlen(user) + 1);
        u->next = *first;
        *first = u;
    }
    return u;
}

static void set_member(struct list *all, uint64_t *n, struct list *link, bool member)
{
    if (member && !list_linked(link)) {
        list_push_back(all, link);
        ++*n;
    } else if (!member && list_linked(link)) {
        list_remove(link);
        --*n;
    }
}

void homes_moved(struct homes *h, struct home_user *u)
{
    set_member(&h->moving, &h->moving_n, &u->move, false);
    u->failures = 0;
    u->not_before_ms = 0;
}

void homes_each(struct homes *h, void (*each)(void *arg, struct home_user *u), void *arg)
{
    for (size_t i = 0; i < HOMES_BUCKETS; i++) {
        for (struct home_user *u = h->buckets[i]; u != NULL; u = u->next) {
            each(arg, u);
        }
    }
}

/* A user at the first home does not count, because only one host may know a new name. */
static void add_move(void *arg, struct home_user *u)
{
    const struct known_home *k = &u->home;
    if (k->generation > 1 || k->closed) {
        uint64_t home = hash_bytes(HASH_START + k->closed, k->store, strlen(k->store));
        *(uint64_t *)arg +=
            home_move_sum(home, (struct bytes){(uint8_t *)u->name, strlen(u->name)}, k->generation);
    }
}

uint64_t homes_moves(struct homes *h)
{
    uint64_t sum = 1;
    if (h->mode < MODE_MANUAL || h->config->routes_n != 2) {
        return 0;
    }
    homes_each(h, add_move, &sum);
    return sum;
}

static void dispute(struct homes *h, struct home_user *u, bool disputed)
{
    if (disputed && !list_linked(&u->dispute)) {
        log_warn("event=home.unconfirmed message=MQ-HOME-UNCONFIRMED user=%s home=%s", u->name,
                 u->home.store);
    }
    set_member(&h->disputed, &h->disputed_n, &u->dispute, disputed);
}

void homes_removed(struct homes *h, const char *user)
{
    struct home_user *u = homes_find(h, user);
    if (u != NULL) {
        u->read_ms = 0;
    }
}

void homes_forgotten(struct homes *h, const char *user)
{
    const struct home_user *u = homes_find(h, user);
    /* The copy often reports first, so a missing home is normal there. Only the home can tell that
     * the record has forgotten it. */
    if (u != NULL && strcmp(u->home.store, h->config->store) == 0) {
        homes_ask(h, user);
        dispute(h, find(h, user), true);
    } else {
        homes_removed(h, user);
    }
}

/* ---- the file ---- */

static void add_cluster(struct homes *h)
{
    char id[UUID_TEXT_SIZE], configured[UUID_TEXT_SIZE];
    uuid_format(&h->config->cluster, id);
    uuid_format(&h->configured, configured);
    state_file_add(&h->file, "cluster\t%s%s%s", id, h->recovered ? "\t" : "",
                   h->recovered ? configured : "");
}

static void add_partner(struct homes *h)
{
    state_file_add(&h->file, "partner\t%" PRIu64 "\t%s", h->partner_version, h->partner);
}

static void add_mode(struct homes *h)
{
    state_file_add(&h->file, "mode\t%u", h->mode);
}

static uint64_t add_place(struct homes *h)
{
    const struct pair_place *p = &h->place;
    return state_file_add(&h->file, "pair\t%" PRIu64 "\t%u\t%d\t%" PRIu64 "\t%s", p->number,
                          p->stage, p->lost, p->lag_before_ms, p->partner);
}

static void add_revoked(struct homes *h, const Mq__Revocation *r)
{
    state_file_add(&h->file, "revoked\t%s\t%s\t%" PRIu64,
                   tls_identity_kind_name((enum tls_identity_kind)r->kind), r->name, r->before_ms);
}

static uint64_t add_user(struct homes *h, const struct home_user *u)
{
    if (u->account.anew_ms != 0) {
        state_file_add(&h->file, "anew\t%" PRIu64 "\t%s", u->account.anew_ms, u->name);
    }
    return state_file_add(&h->file, "home\t%" PRIu64 "\t%" PRIu64 "\t%s\t%s\t%s",
                          u->home.generation, u->home.changed_ms,
                          u->home.closed     ? "closed"
                          : u->home.unraised ? "unraised"
                                             : "open",
                          u->home.store, u->name);
}

static void add_each(void *arg, struct home_user *u)
{
    (void)add_user(arg, u);
}

static void add_all(struct state_file *f)
{
    struct homes *h = container_of(f, struct homes, file);
    add_cluster(h);
    add_partner(h);
    add_mode(h);
    if (h->place.number != 0) {
        (void)add_place(h);
    }
    for (size_t i = 0; i < h->revoked.n; i++) {
        add_revoked(h, h->revoked.list[i]);
    }
    homes_each(h, add_each, h);
}

static bool take_line(struct state_file *f, char *line)
{
    struct homes *h = container_of(f, struct homes, file);
    char *field[FIELDS] = {""};
    unsigned n = 0;
    while (n < FIELDS && line != NULL) {
        field[n++] = strsep(&line, "\t");
    }
    if ((n == 2 || n == 3) && strcmp(field[0], "cluster") == 0) {
        struct uuid then;
        h->recovered = n == 3 && uuid_parse(field[2], &then) && uuid_equal(&then, &h->configured);
        return uuid_parse(field[1], &h->config->cluster);
    }
    if (n == 3 && strcmp(field[0], "partner") == 0) {
        h->partner_version = strtoull(field[1], NULL, 10);
        snprintf(h->partner, sizeof(h->partner), "%s", field[2]);
        return true;
    }
    if (n == 2 && strcmp(field[0], "mode") == 0) {
        unsigned long mode = strtoul(field[1], NULL, 10);
        h->mode = (enum failover_mode)mode;
        return mode <= MODE_AUTO;
    }
    if (n == FIELDS && strcmp(field[0], "pair") == 0) {
        h->place = (struct pair_place){.number = strtoull(field[1], NULL, 10),
                                       .stage = (enum pair_stage)strtoul(field[2], NULL, 10),
                                       .lost = strcmp(field[3], "0") != 0,
                                       .lag_before_ms = strtoull(field[4], NULL, 10)};
        snprintf(h->place.partner, sizeof(h->place.partner), "%s", field[5]);
        return h->place.stage < PAIR_STAGES;
    }
    if (n == 4 && strcmp(field[0], "revoked") == 0) {
        Mq__Revocation r = {.kind = tls_identity_kind_of(field[1]),
                            .name = field[2],
                            .before_ms = strtoull(field[3], NULL, 10)};
        return revoked_add(&h->revoked, &r) != STATUS_INVALID;
    }
    bool is_anew = n == 3 && strcmp(field[0], "anew") == 0;
    bool is_home = n == FIELDS && strcmp(field[0], "home") == 0;
    struct home_user *u = (is_anew || is_home) && doveadm_user_valid(field[n - 1])
                              ? find_or_add(h, field[n - 1])
                              : NULL;
    if (u != NULL && is_anew) {
        u->account.forgot_ms = u->account.anew_ms = strtoull(field[1], NULL, 10);
    } else if (u != NULL) {
        u->home.generation = strtoull(field[1], NULL, 10);
        u->home.changed_ms = strtoull(field[2], NULL, 10);
        u->home.unraised = strcmp(field[3], "unraised") == 0;
        u->home.closed = strcmp(field[3], "open") != 0 && !u->home.unraised;
        snprintf(u->home.store, sizeof(u->home.store), "%s", field[4]);
    }
    return u != NULL;
}

/* A node must not be able to add fields or lines to the file. */
static bool fits(const char *text, size_t size)
{
    return strlen(text) < size && strpbrk(text, "\t\n") == NULL;
}

/* The old cluster may have moved users here after the last entry that the surviving node has. Their
 * generations would beat those of the new record for ever, so this store forgets them. */
static void give_up_own_home(void *arg, struct home_user *u)
{
    struct homes *h = arg;
    if (strcmp(u->home.store, h->config->store) == 0) {
        u->home = (struct known_home){0};
        u->line = add_user(h, u);
        set_member(&h->leaving, &h->leaving_n, &u->leave, false);
        set_member(&h->evicted, &h->evicted_n, &u->evict, false);
    }
    u->read_ms = 0;
}

void homes_bind(struct homes *h, const struct uuid *cluster)
{
    char id[UUID_TEXT_SIZE];
    if (!uuid_equal(&h->config->cluster, cluster) && !uuid_zero(cluster)) {
        h->recovered = !uuid_zero(&h->config->cluster);
        if (h->recovered) {
            homes_each(h, give_up_own_home, h);
        }
        h->partner_version = 0; /* the other cluster may have older versions of the settings */
        memset(h->watch.since_ms, 0, sizeof(h->watch.since_ms));
        h->config->cluster = *cluster;
        add_cluster(h);
        uuid_format(cluster, id);
        log_info("event=feed.bound cluster=%s", id);
    }
}

void homes_keep_partner(struct homes *h, const char *to, uint64_t version)
{
    if (fits(to, sizeof(h->partner)) &&
        (version != h->partner_version || strcmp(to, h->partner) != 0)) {
        snprintf(h->partner, sizeof(h->partner), "%s", to);
        h->partner_version = version;
        add_partner(h);
    }
}

void homes_keep_mode(struct homes *h, uint32_t mode)
{
    if (mode != MODE_UNKNOWN && mode <= MODE_AUTO && mode != h->mode) {
        h->mode = mode;
        add_mode(h);
    }
}

/* From PAIR_TAKEN on, orders to move users are about to come. So the watch hurries. */
void homes_keep_place(struct homes *h, const struct pair_place *place)
{
    h->place = *place;
    h->place_line = add_place(h);
    if (place->stage >= PAIR_TAKEN) {
        h->watch.next_ms = 0;
        h->watch.hurry_until_ms = uv_now(h->loop) + HOMES_MOVES_MS;
    }
}

void homes_close(struct homes *h, struct home_user *u)
{
    u->home.closed = true;
    u->line = add_user(h, u);
}

/* A node in the hands of an attacker must not be able to revoke future certificates. */
bool homes_keep_revoked(struct homes *h, const Mq__FeedAnswer *a)
{
    bool more = false;
    for (size_t i = 0; i < a->n_revoked; i++) {
        if (a->revoked[i]->before_ms <= clock_wall_ms(&clock_system) &&
            revoked_add(&h->revoked, a->revoked[i]) == OK) {
            add_revoked(h, a->revoked[i]);
            more = true;
        }
    }
    return more;
}

/* ---- what the record says ---- */

/* A closed user is not served anywhere, and so leaves first. */
static void follow_order(struct homes *h, struct home_user *u, const Mq__Home *row,
                         const struct homes_plan *p)
{
    bool is_forced_anew =
        row->stage == MOVE_FORCED && (u->automatic || u->move_generation != row->generation + 1);
    u->not_before_ms = is_forced_anew ? 0 : u->not_before_ms;
    u->move_generation = row->generation + 1;
    u->gave_up = p->disputed && p->home.closed && strcmp(row->store, h->config->store) == 0;
    if (!p->moves_here && !p->leaves) {
        homes_moved(h, u);
    }
    set_member(&h->moving, &h->moving_n, &u->move, p->moves_here);
    set_member(&h->leaving, &h->leaving_n, &u->leave, p->leaves);
    if (p->leaves && p->home.closed) {
        list_remove(&u->leave);
        list_push_front(&h->leaving, &u->leave);
    }
    snprintf(u->leaves_to, sizeof(u->leaves_to), "%s", row->next);
    u->vouched = row->vouched;
    u->automatic = row->stage == MOVE_AUTOMATIC;
    u->fails_over = row->next[0] != '\0' && !home_move_is_planned(row->stage);
    set_member(&h->evicted, &h->evicted_n, &u->evict,
               u->fails_over && p->home.closed && !p->moves_here);
}

static void take_row(struct homes *h, struct home_user *u, const Mq__Home *row, uint64_t read_ms)
{
    if (read_ms < u->read_ms || !fits(row->store, sizeof(u->home.store))) {
        return;
    }
    struct known_home before = u->home;
    struct homes_plan p = homes_plan(&before, row, h->config->store);
    bool changes = strcmp(p.home.store, before.store) != 0 || p.home.closed != before.closed ||
                   p.home.unraised != before.unraised;
    bool is_news = u->read_ms == 0 || p.home.changed_ms != before.changed_ms;
    bool forgot = row->absences != u->account.absences;
    struct renames *renames = &u->account.renames;
    bool waited = renames_wait(renames);
    (void)renames_decode((struct bytes){row->renames.data, row->renames.len}, renames);
    bool begins_anew =
        (row->arrived || row->generation <= before.generation) && row->since_ms > before.changed_ms;
    if (forgot || begins_anew || row->account != u->account.recorded ||
        waited != renames_wait(renames)) {
        u->account.forgot_ms = row->changed_ms;
    }
    u->account.anew_ms = begins_anew ? row->changed_ms : u->account.anew_ms;
    set_member(&h->renamed, &h->renamed_n, &u->account.renamed, renames_lead_on(renames));
    u->account.recorded = row->account < ACCOUNTS ? (enum account_state)row->account : ACCOUNT_OPEN;
    u->account.ended_ms = row->ended_ms;
    u->account.unsure_ms = row->unsure_ms;
    u->account.moved_ms = row->generation > 1 ? row->since_ms : 0;
    if (row->ended_ms > h->reused_ms && (row->account != ACCOUNT_ENDED || row->unsure_ms != 0)) {
        h->reused_ms = row->ended_ms;
    }
    u->account.absences = row->absences;
    u->account.inbox = uuid_of(row->inbox.data, row->inbox.len);
    u->account.successor = uuid_of(row->successor.data, row->successor.len);
    u->account.doubted = row->doubted;
    u->account.uncopied = (enum uncopied)row->uncopied;
    u->read_ms = read_ms;
    u->homeless = false;
    u->unraised = row->unraised;
    u->home = p.home;
    if (changes || p.home.generation != before.generation ||
        p.home.changed_ms != before.changed_ms) {
        uint64_t line = add_user(h, u);
        u->line = changes ? line : u->line;
    }
    dispute(h, u, p.disputed);
    follow_order(h, u, row, &p);
    if (row->next[0] != '\0' && p.home.changed_ms != before.changed_ms) {
        h->watch.hurry_until_ms = uv_now(h->loop) + HOMES_MOVES_MS;
    }
    if (changes) {
        h->changed(h->arg, u);
    }
    if (is_news || forgot) {
        h->told(h->arg, u, forgot);
    }
}

static bool has_order(const struct home_user *u)
{
    return list_linked(&u->move) || list_linked(&u->leave) || list_linked(&u->evict);
}

/* The user was removed or renamed, and stays closed under this name. A late visit may have given
 * the name a shard again, but no home. If the answer was wrong, the watch repeats the order. */
static void end_order(struct homes *h, struct home_user *u)
{
    homes_moved(h, u);
    set_member(&h->leaving, &h->leaving_n, &u->leave, false);
    set_member(&h->evicted, &h->evicted_n, &u->evict, false);
    h->watch.repeats = true;
}

static void on_answer(struct call *c)
{
    struct homes *h = c->arg;
    const struct home_question *q = container_of(c, struct home_question, call);
    bool answered =
        c->status == OK || c->status == STATUS_NOT_FOUND || c->status == STATUS_NO_SHARD;
    struct home_user *u = answered ? find_or_add(h, q->user) : NULL;
    if (u == NULL) {
        return;
    }
    u->asked_ms = q->began_ms;
    u->homeless = c->rows == NULL || c->rows->home == NULL;
    if (!u->homeless) {
        take_row(h, u, c->rows->home, c->rows->applied_ms);
    } else if (has_order(u)) {
        end_order(h, u);
    }
}

/* NULL: this user has a question under way, or there is no room. */
static struct home_question *question_for(struct homes *h, const char *user)
{
    struct home_question *unused = NULL;
    for (unsigned i = 0; i < HOMES_QUESTIONS_MAX; i++) {
        struct home_question *q = &h->questions[i];
        if (q->call.waits && strcmp(q->user, user) == 0) {
            return NULL;
        }
        unused = q->call.waits ? unused : q;
    }
    return unused;
}

void homes_ask(struct homes *h, const char *user)
{
    Mq__Query query = MQ__QUERY__INIT;
    Mq__QueryMailboxes m = MQ__QUERY_MAILBOXES__INIT;
    struct home_question *q = question_for(h, user);
    if (q == NULL) {
        return;
    }
    snprintf(q->user, sizeof(q->user), "%s", user);
    q->began_ms = uv_now(h->loop);
    m.user = q->user;
    m.limit = 1;
    query.body_case = MQ__QUERY__BODY_MAILBOXES;
    query.mailboxes = &m;
    q->call = (struct call){.user = q->user, .done = on_answer, .arg = h};
    (void)call_start(&q->call, h->uplink, &query.base); /* after a failure the caller asks again */
}

/* ---- the watch ---- */

static void watch_next(struct homes *h);

/* The partner can bring any number of names into the record. So the table takes only users whom
 * this host knows, who move here, or whose copy should be here although Dovecot lacks the name.
 * A renamed account may have had the name on its way from one that this host knows. */
static bool take_page(struct homes *h, const Mq__QueryResult *r)
{
    for (size_t i = 0; i < r->n_homes; i++) {
        const Mq__Home *row = r->homes[i];
        if (!doveadm_user_valid(row->user) ||
            (strcmp(row->next, h->config->store) != 0 && find(h, row->user) == NULL &&
             !h->has_user(h->arg, row->user) && row->renames.len < RENAME_BYTES &&
             (row->account != ACCOUNT_ABSENT || row->inbox.len == 0))) {
            continue;
        }
        struct home_user *u = find_or_add(h, row->user);
        if (u == NULL) {
            return false;
        }
        take_row(h, u, row, r->applied_ms);
        h->watch.found[h->watch.shard] = SHARD_OURS;
    }
    return !r->more || (r->loss_after.len > 0 && r->loss_after.len <= sizeof(h->watch.after));
}

static void lower(uint64_t *ms, uint64_t to_ms, uint64_t ahead_ms)
{
    to_ms = to_ms > ahead_ms ? to_ms - ahead_ms : 0;
    *ms = to_ms < *ms ? to_ms : *ms;
}

/* If the clock of the record is ahead of ours, a delivery would look older than it is. */
static void take_times(struct homes *h, const Mq__QueryResult *r)
{
    uint64_t wall_ms = clock_wall_ms(&clock_system);
    uint64_t ahead_ms = r->applied_ms > wall_ms ? r->applied_ms - wall_ms : 0;
    for (size_t i = 0; i < r->n_stores; i++) {
        const Mq__StoreSums *s = r->stores[i];
        struct store_times *t = &h->watch.times[strcmp(s->store, h->config->store) != 0];
        if (s->mailboxes > 0 || s->homes > 0) {
            lower(&t->complete_ms, s->complete_ms, ahead_ms);
            lower(&t->safe_ms, s->complete_ms, ahead_ms);
            lower(&t->safe_ms, s->waiting_messages > 0 ? s->waiting_after_ms : UINT64_MAX,
                  ahead_ms);
        }
    }
}

static void end_times(struct homes *h)
{
    for (unsigned i = 0; i < TIMES; i++) {
        struct store_times *t = &h->watch.times[i];
        if (!h->watch.failed) {
            h->times[i] = t->complete_ms != UINT64_MAX ? *t : (struct store_times){0};
        }
        *t = (struct store_times){UINT64_MAX, UINT64_MAX};
    }
}

static void on_page(struct call *c)
{
    struct homes *h = c->arg;
    const Mq__QueryResult *r = c->rows;
    bool taken = r != NULL && take_page(h, r);
    if ((taken || c->status == STATUS_NO_SHARD) &&
        h->watch.found[h->watch.shard] == SHARD_UNASKED) {
        h->watch.found[h->watch.shard] = SHARD_OF_OTHERS;
    }
    if (taken && h->watch.after_size == 0) {
        h->watch.first_page_ms = r->applied_ms;
        take_times(h, r);
    }
    h->watch.after_size = taken && r->more ? r->loss_after.len : 0;
    if (h->watch.after_size > 0) {
        memcpy(h->watch.after, r->loss_after.data, h->watch.after_size);
    } else if (taken) {
        h->watch.since_ms[h->watch.shard++] = h->watch.first_page_ms;
    } else {
        h->watch.failed = h->watch.failed || c->status != STATUS_NO_SHARD;
        h->watch.fails = h->watch.fails || h->watch.failed;
        h->watch.shard++;
    }
    h->watch.heard_ms = taken && !h->watch.fails ? uv_now(h->loop) : h->watch.heard_ms;
    watch_next(h);
}

/* The directory has no homes. It shows a feed that copies whether there is a quorum, before any
 * user has a shard. A host that returns must have its map before Dovecot has named any user. So one
 * that routes asks each possible shard once. */
static bool is_watched(const struct homes *h, shard_id shard)
{
    return shard == SHARD_DIRECTORY
               ? h->config->copies[COPY_PARTNER].store[0] != '\0'
               : h->has_shard(h->arg, shard) ||
                     (h->config->routes_n > 0 && h->watch.found[shard] != SHARD_OF_OTHERS);
}

/* The watch has no row of a removed user. So this asks for the evicted users, one in each round.
 * Takeover and handover ask for theirs after a failure. */
static void ask_for_evicted(struct homes *h)
{
    struct list *first = list_pop(&h->evicted);
    if (first != NULL) {
        list_push_back(&h->evicted, first);
        homes_ask(h, container_of(first, struct home_user, evict)->name);
    }
}

static void watch_next(struct homes *h)
{
    Mq__Query q = MQ__QUERY__INIT;
    Mq__QueryHomes m = MQ__QUERY_HOMES__INIT;
    h->watch.began_ms = h->watch.shard == SHARD_DIRECTORY ? uv_now(h->loop) : h->watch.began_ms;
    while (h->watch.shard < SHARDS_MAX && !is_watched(h, h->watch.shard)) {
        h->watch.shard++;
    }
    if (h->watch.shard == SHARDS_MAX) {
        h->watch.heard_ms = h->watch.failed ? h->watch.heard_ms : uv_now(h->loop);
        h->watch.whole_ms = h->watch.failed ? h->watch.whole_ms : h->watch.began_ms;
        end_times(h);
        h->watch.fails = h->watch.failed;
        h->watch.failed = false;
        h->watch.shard = SHARD_DIRECTORY;
        if (h->watch.repeats) {
            memset(h->watch.since_ms, 0, sizeof(h->watch.since_ms));
            h->watch.repeats = false;
        }
        ask_for_evicted(h);
        h->watch.next_ms =
            uv_now(h->loop) +
            (uv_now(h->loop) < h->watch.hurry_until_ms ? HOMES_HURRY_MS : HOMES_WATCH_MS);
        return;
    }
    m.store = h->config->store;
    m.copies = true;
    if (h->config->shadow != SHADOWS_OFF && h->watch.after_size == 0) {
        m.partner = h->config->copies[COPY_PARTNER].store;
    }
    m.changed_ms = h->watch.since_ms[h->watch.shard];
    m.after = (ProtobufCBinaryData){h->watch.after_size, h->watch.after};
    q.body_case = MQ__QUERY__BODY_HOMES;
    q.homes = &m;
    h->watch.call = (struct call){.shard = h->watch.shard, .done = on_page, .arg = h};
    (void)call_start(&h->watch.call, h->uplink, &q.base); /* if not, the next tick asks */
}

/* ---- the owner ---- */

static void say_problems(struct homes *h)
{
    const struct feed_config *c = h->config;
    uint64_t now_ms = clock_wall_ms(&clock_system);
    if (h->disputed_n == 0) {
        problem_clear(h->problems, PROBLEM_HOME, "");
    } else {
        const struct home_user *u = container_of(h->disputed.next, struct home_user, dispute);
        const char *home = u->gave_up       ? c->copies[COPY_PARTNER].store
                           : u->home.closed ? c->store
                                            : u->home.store;
        problem_raise(
            h->problems, PROBLEM_HOME, "", now_ms,
            &(struct problem_facts){.names = {u->name, home}, .numbers = {h->disputed_n}});
    }
    if (h->evicted_n == 0 || h->place.stage >= PAIR_REFUSED) { /* the nodes report these stages */
        problem_clear(h->problems, PROBLEM_CLOSED, "");
    } else {
        problem_raise(
            h->problems, PROBLEM_CLOSED, "", now_ms,
            &(struct problem_facts){.names = {c->store, c->store}, .numbers = {h->evicted_n}});
    }
    if (h->file.failed == OK &&
        (h->file.directory >= 0 || c->copies[COPY_PARTNER].store[0] == '\0')) {
        problem_clear(h->problems, PROBLEM_STATE, "");
    } else {
        problem_raise(
            h->problems, PROBLEM_STATE, "", now_ms,
            &(struct problem_facts){.cause = h->file.directory < 0 ? CAUSE_UNSET : CAUSE_NONE,
                                    .names = {c->state_directory},
                                    .numbers = {h->file.failed}});
    }
}

void homes_tick(struct homes *h)
{
    if (h->config->dovecot && !h->watch.call.waits && uv_now(h->loop) >= h->watch.next_ms &&
        uplink_ready(h->uplink)) {
        watch_next(h);
    }
    state_file_turn(&h->file, h->loop);
    say_problems(h);
}

enum status homes_open(struct homes *h, struct error *e)
{
    struct feed_config *c = h->config;
    h->configured = c->cluster;
    list_init(&h->disputed);
    list_init(&h->moving);
    list_init(&h->leaving);
    list_init(&h->evicted);
    list_init(&h->renamed);
    h->watch.heard_ms = uv_now(h->loop);
    end_times(h);
    memset(h->times, 0, sizeof(h->times));
    h->file.directory = c->state_directory[0] != '\0' ? c->state : -1;
    h->file.name = "homes";
    h->file.add_all = add_all;
    c->cluster = (struct uuid){0};
    enum status s = state_file_read(&h->file, take_line);
    if (s != OK) {
        return error_set(e, s,
                         "cannot read %s/homes: %s. What to do: if the file is damaged, check that "
                         "clusterctl home list is right, and remove the file",
                         c->state_directory, status_text(s));
    }
    if (!h->recovered && !uuid_zero(&h->configured) && !uuid_equal(&h->configured, &c->cluster)) {
        c->cluster = (struct uuid){0};
        homes_bind(h, &h->configured);
    }
    return OK;
}

void homes_deinit(struct homes *h)
{
    for (size_t i = 0; i < HOMES_BUCKETS; i++) {
        while (h->buckets[i] != NULL) {
            struct home_user *u = h->buckets[i];
            h->buckets[i] = u->next;
            free(u);
        }
    }
    state_file_deinit(&h->file);
}
