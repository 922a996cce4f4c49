/* The commands that give the feeds an order for some users: clusterctl home set, store rejoin, and
 * copy repair, restore and seed. All have the same steps:
 *
 *   choose the users -> look at each in the record -> show the plan with a hash, or submit HomeSet
 *
 * They only write the order into the record. The feeds carry it out (node/feed/takeover.h,
 * node/bodies/mend.h). */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "ctl/commands.h"
#include "ctl/home.h"
#include "ctl/mailbox.h"
#include "proto/states.h"

#define HASH_TEXT_SIZE 17
#define USERS_SHOWN    20u /* of more, `home set` shows those who would leave mail behind */

struct move {
    struct ctl *c;
    const char *to;    /* the new home; of a mend, the store or the first user */
    enum mend mend;    /* MEND_NONE: the command is `home set` */
    const char *store; /* whose users are meant; NULL: they are named */
    bool known;        /* some user has a copy */
    struct call_answer answer;
    struct screen s;
    json_t *rows;
    struct subject user; /* the one at hand */
    struct mover {
        char *name;
        char home[NAME_SIZE]; /* of a mend; empty: this user needs none */
        uint64_t generation;
    } * users;
    unsigned users_n;
    uint64_t hash, lacks, messages;
    unsigned stay; /* users for whom nothing changes */
};

static void add_user(struct move *m, const char *name)
{
    struct mover *users = realloc(m->users, (m->users_n + 1) * sizeof(*users));
    char *copy = strdup(name);
    if (users == NULL || copy == NULL) {
        fputs("clusterctl: out of memory\n", stderr);
        exit(EXIT_BUG);
    }
    m->users = users;
    m->users[m->users_n++] = (struct mover){.name = copy};
}

/* A store is restored or left as a home, and repaired or seeded as a copy. */
static bool store_is_copy(const struct move *m)
{
    return m->store != NULL && (m->mend == MEND_REPAIR || m->mend == MEND_SEED);
}

static void add_home(void *arg, const Mq__Home *h, const Mq__FoundingShard *shard)
{
    struct move *m = arg;
    (void)shard;
    if ((strcmp(h->store, m->store) == 0) != store_is_copy(m)) {
        add_user(m, h->user);
    }
}

/* ---- the plan ---- */

static void show_user(struct move *m, const struct share *x, uint64_t lacks)
{
    const struct subject *u = &m->user;
    screen_line(&m->s,
                "  %s: home %s. %s lacks %" PRIu64 " of %" PRIu64 " messages and %" PRIu64
                " of %" PRIu64 " mailboxes, and %s",
                u->user, u->home[0] != '\0' ? u->home : "none", m->to, lacks, u->messages,
                u->mailboxes - x->mailboxes, u->mailboxes,
                COUNT(x->diverged, "message differs", "messages differ"));
}

/* What the new home lacks of this user. */
static void plan_user(struct move *m, unsigned i)
{
    const struct subject *u = &m->user;
    const struct share to = home_share(u, m->to), *x = &to;
    uint64_t lacks = u->messages - x->messages;
    m->users[i].generation = u->generation;
    m->stay += strcmp(u->home, m->to) == 0;
    m->lacks += lacks;
    m->hash = hash_bytes(m->hash, u->user, strlen(u->user) + 1);
    m->hash = hash_bytes(m->hash, &u->generation, sizeof(u->generation));
    m->hash = hash_bytes(m->hash, &lacks, sizeof(lacks));
    if (lacks > 0 || x->diverged > 0 || m->users_n <= USERS_SHOWN) {
        show_user(m, x, lacks);
    }
    json_t *row = json_pack("{s:o, s:o, s:o, s:o}", "user", json_text(u->user), "home",
                            json_text(u->home), "messages_missing", json_count(lacks),
                            "messages_diverged", json_count(x->diverged));
    json_array_append_new(m->rows, row);
}

/* Of several copies, the fullest. */
static struct share copy_of(const struct move *m)
{
    const struct subject *u = &m->user;
    struct share best = {0};
    for (unsigned k = 0; k < u->stores; k++) {
        if (strcmp(u->of[k].store, u->home) != 0 && u->of[k].messages >= best.messages) {
            best = u->of[k];
        }
    }
    return store_is_copy(m) ? home_share(u, m->store) : best;
}

/* Why a user cannot be mended; NULL: there is no such reason. */
static const char *obstacle(const struct move *m, const struct share *copy)
{
    const struct subject *u = &m->user;
    if (u->home[0] == '\0' || u->next[0] != '\0') {
        return "the user has no home, or is getting another one";
    }
    if (copy->mailboxes == 0) {
        return "the user has no copy";
    }
    if (m->mend != MEND_RESTORE && u->held > 0) {
        return "deletions are held. First use clusterctl copy restore or held release";
    }
    if (m->mend == MEND_SEED && u->generation > 1) {
        return "the copy may have been the home once. Use clusterctl copy repair";
    }
    return NULL;
}

static void plan_mend(struct move *m, unsigned i)
{
    const struct subject *u = &m->user;
    const struct share copy = copy_of(m);
    const char *why_not = obstacle(m, &copy);
    uint64_t lacks = u->messages - copy.messages;
    uint64_t messages = m->mend == MEND_RESTORE ? copy.messages : copy.stranded;
    bool needless = store_is_copy(m) && (copy.mailboxes == 0 || messages + lacks == 0);
    m->known = m->known || copy.mailboxes > 0;
    if (why_not != NULL && !needless) {
        screen_line(&m->s, "  %s is left out: %s", u->user, why_not);
    }
    if (why_not != NULL || needless) {
        m->stay++;
        return;
    }
    snprintf(m->users[i].home, sizeof(m->users[i].home), "%s", u->home);
    m->users[i].generation = u->generation;
    m->messages += messages;
    m->lacks += lacks;
    if (messages > 0) { /* new mail must not change the hash */
        m->hash = hash_bytes(m->hash, u->user, strlen(u->user) + 1);
        m->hash = hash_bytes(m->hash, &u->generation, sizeof(u->generation));
        m->hash = hash_bytes(m->hash, &messages, m->mend == MEND_SEED ? sizeof(messages) : 0);
    }
    if (i - m->stay < USERS_SHOWN) {
        screen_line(&m->s, "  %s: home %s. The copy in %s has %s%s, and lacks %" PRIu64, u->user,
                    u->home, copy.store, COUNT(messages, "message", "messages"),
                    m->mend == MEND_RESTORE ? "" : " of its own", lacks);
    }
    json_array_append_new(
        m->rows,
        json_pack("{s:o, s:o, s:o, s:o}", "user", json_text(u->user), "home", json_text(u->home),
                  "messages", json_count(messages), "messages_missing", json_count(lacks)));
}

static enum status plan(struct move *m, enum exit_code *out_code)
{
    struct ctl *c = m->c;
    m->hash = hash_bytes(HASH_START, &m->mend, sizeof(m->mend));
    m->hash = hash_bytes(m->hash, m->to, strlen(m->to) + 1);
    for (unsigned i = 0; i < m->users_n; i++) {
        enum status s = home_look(c, m->users[i].name, &m->answer, &m->user, out_code);
        if (s != OK) {
            return s;
        }
        (m->mend != MEND_NONE ? plan_mend : plan_user)(m, i);
    }
    return OK;
}

/* ---- the order ---- */

static enum status submit(struct move *m, unsigned i, enum exit_code *out_code)
{
    const struct options *o = &m->c->arguments.options;
    Mq__RequestHeader header = MQ__REQUEST_HEADER__INIT;
    Mq__Command command = MQ__COMMAND__INIT;
    Mq__HomeSet body = MQ__HOME_SET__INIT;
    Mq__Result *result;
    body.user = m->users[i].name;
    body.store = m->mend != MEND_NONE ? m->users[i].home : (char *)(uintptr_t)m->to;
    body.mend = m->mend;
    body.generation = m->users[i].generation;
    body.old_host = (char *)(uintptr_t)(o->old_host != NULL ? o->old_host : "");
    body.reason = (char *)(uintptr_t)o->reason;
    command.body_case = MQ__COMMAND__BODY_HOME_SET;
    command.home_set = &body;
    header.user = body.user;
    snprintf(m->c->doing, sizeof(m->c->doing), "user %.100s to store %.100s, after %u others",
             body.user, body.store, i);
    enum status s = ctl_submit(m->c, &header, &command, CALL_REPEAT, &m->answer, &result, out_code);
    if (s == OK) {
        mq__result__free_unpacked(result, NULL);
    }
    return s == OK && m->mend != MEND_NONE
               ? mailbox_touch(m->c, body.user, "", &m->answer, out_code)
               : s;
}

static const struct {
    const char *command, *message, *messages, *note;
} mends[] = {
    [MEND_REPAIR] = {"repair", "is only in the copy, and goes to the home",
                     "are only in the copy, and go to the home",
                     "mail that a user has deleted at home stays deleted"},
    [MEND_RESTORE] = {"restore", "is in the copy. The home gets it back if it has lost it",
                      "are in the copy. The home gets back those that it has lost",
                      "new mail at home stays, and deliveries may go on"},
    [MEND_SEED] = {"seed", "is only in the seed, and is deleted there",
                   "are only in the seed, and are deleted there",
                   "to bring them home instead: clusterctl copy repair"},
};

static enum exit_code finish_mend(struct move *m, const char *hash, bool done)
{
    unsigned users = m->users_n - m->stay;
    if (!m->known) {
        screen_deinit(&m->s);
        return ctl_refuse(
            m->c, STATUS_NOT_FOUND,
            store_is_copy(m)
                ? "no user with another home has mail in this store. clusterctl store list "
                  "names the stores, and clusterctl home set names another home"
                : "none of these users has a copy. clusterctl home list names the users of each "
                  "store");
    }
    ctl_source(m->c, &m->s, &m->answer);
    json_object_set_new(m->s.data, "hash", json_text(hash));
    json_object_set_new(m->s.data, "messages", json_count(m->messages));
    json_object_set_new(m->s.data, "messages_missing", json_count(m->lacks));
    if (users == 0) {
        snprintf(m->s.summary, sizeof(m->s.summary), "there is nothing to %s",
                 mends[m->mend].command);
        return ctl_finish(m->c, &m->s, EXIT_HEALTHY);
    }
    snprintf(m->s.summary, sizeof(m->s.summary), "%s%s  %s of %s %s", done ? "STARTED" : "PLAN ",
             done ? "" : hash, COUNT(m->messages, "message", "messages"),
             COUNT(users, "user", "users"),
             m->messages == 1 ? mends[m->mend].message : mends[m->mend].messages);
    if (done) {
        screen_note(&m->s, "to see what is left: clusterctl copy status");
        return ctl_finish(m->c, &m->s, EXIT_HEALTHY);
    }
    screen_note(&m->s, "%s", mends[m->mend].note);
    return ctl_finish_plan(m->c, &m->s, m->to, hash);
}

static enum exit_code finish(struct move *m, const char *hash)
{
    const struct options *o = &m->c->arguments.options;
    bool done = o->apply != NULL || o->confirm != NULL;
    unsigned users = m->users_n;
    if (m->mend != MEND_NONE) {
        return finish_mend(m, hash, done);
    }
    ctl_source(m->c, &m->s, &m->answer);
    json_object_set_new(m->s.data, "hash", json_text(hash));
    json_object_set_new(m->s.data, "to", json_text(m->to));
    if (done && m->stay == users) {
        snprintf(m->s.summary, sizeof(m->s.summary), "%.250s stays the home of %u users", m->to,
                 users);
        return ctl_finish(m->c, &m->s, EXIT_HEALTHY);
    }
    if (done) {
        snprintf(
            m->s.summary, sizeof(m->s.summary),
            "%.250s is the next home of %u users. It becomes their home when its feed is ready",
            m->to, users);
        screen_note(&m->s, "to see whether it is: clusterctl home list --store %s",
                    text_word(m->to, "STORE"));
        return ctl_finish(m->c, &m->s, EXIT_HEALTHY);
    }
    snprintf(m->s.summary, sizeof(m->s.summary),
             "PLAN %s  %.250s becomes the home of %u users, and lacks %" PRIu64
             " of their messages",
             hash, m->to, users, m->lacks);
    screen_note(&m->s, "undo: the same command with the old home behind --to");
    if (o->old_host == NULL) {
        screen_note(&m->s,
                    "first switch off the mail server of the old home, and say how: "
                    "--old-host-is-off TEXT");
    }
    return ctl_finish_plan(m->c, &m->s, m->to, hash);
}

static enum exit_code run_with(struct move *m)
{
    const struct options *o = &m->c->arguments.options;
    enum exit_code code;
    char hash[HASH_TEXT_SIZE];
    if (plan(m, &code) != OK) {
        screen_deinit(&m->s);
        return code;
    }
    snprintf(hash, sizeof(hash), "%016" PRIx64, m->hash);
    if (o->apply != NULL && strcmp(o->apply, hash) != 0) {
        screen_deinit(&m->s);
        return ctl_refuse(m->c, STATUS_PLAN_STALE,
                          "this plan has the hash %s now, not %s: look at it again with --plan",
                          hash, o->apply);
    }
    bool wanted = o->apply != NULL || o->confirm != NULL;
    for (unsigned i = 0; wanted && i < m->users_n; i++) {
        bool stays = m->mend != MEND_NONE && m->users[i].home[0] == '\0';
        if (!stays && submit(m, i, &code) != OK) {
            screen_deinit(&m->s);
            return code;
        }
    }
    return finish(m, hash);
}

/* ---- the commands ---- */

static enum exit_code run(struct move *m, const char *screen)
{
    struct ctl *c = m->c;
    const char *confirm = c->arguments.options.confirm;
    enum exit_code code;
    if (confirm != NULL && strcmp(confirm, m->to) != 0) {
        return ctl_refuse(c, STATUS_NOT_CONFIRMED, "--confirm %s is not the name %s", confirm,
                          m->to);
    }
    screen_init(&m->s, screen);
    m->rows = json_array();
    json_object_set_new(m->s.data, "users", m->rows);
    for (unsigned i = 0; m->store == NULL && i < c->arguments.args_n; i++) {
        add_user(m, c->arguments.args[i]);
    }
    if (m->store != NULL &&
        homes_each(c, store_is_copy(m) ? NULL : m->store, &m->answer, add_home, m, &code) != OK) {
        screen_deinit(&m->s);
    } else {
        code = run_with(m);
    }
    while (m->users_n > 0) {
        free(m->users[--m->users_n].name);
    }
    free(m->users);
    return code;
}

static enum exit_code run_for_users(struct ctl *c, enum mend mend, const char *screen)
{
    const struct options *o = &c->arguments.options;
    struct move m = {.c = c, .mend = mend, .store = o->store};
    if ((c->arguments.args_n == 0) == (o->store == NULL)) {
        return ctl_refuse(c, STATUS_INVALID,
                          "name either users, or --store STORE for all of a store");
    }
    m.to = mend == MEND_NONE ? o->to : o->store != NULL ? o->store : c->arguments.args[0];
    return run(&m, screen);
}

static enum exit_code run_for_store(struct ctl *c, enum mend mend, const char *screen)
{
    const char *store = c->arguments.args[0];
    return run(&(struct move){.c = c, .mend = mend, .store = store, .to = store}, screen);
}

enum exit_code run_home_set(struct ctl *c)
{
    c->hint = "switch off the mail server of the old home, and say how: --old-host-is-off TEXT";
    return c->arguments.options.to == NULL
               ? ctl_refuse(c, STATUS_INVALID, "name the new home: --to STORE")
               : run_for_users(c, MEND_NONE, "home_set");
}

enum exit_code run_copy_repair(struct ctl *c)
{
    return run_for_users(c, MEND_REPAIR, "copy_repair");
}

enum exit_code run_copy_restore(struct ctl *c)
{
    return run_for_users(c, MEND_RESTORE, "copy_restore");
}

enum exit_code run_copy_seed(struct ctl *c)
{
    return run_for_store(c, MEND_SEED, "copy_seed");
}

enum exit_code run_store_rejoin(struct ctl *c)
{
    return run_for_store(c, MEND_REPAIR, "store_rejoin");
}
