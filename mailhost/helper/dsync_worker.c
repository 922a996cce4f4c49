/* The worker carries out one order after the other. work() sends the last answer to each. */
#include "mailhost/helper/dsync_worker.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>
#include <xxhash.h>

#include "base/clock.h"
#include "base/list.h"
#include "mailhost/base/dsync_state.h"
#include "mailhost/base/uid_set.h"
#include "mailhost/helper/account.h"
#include "mailhost/helper/answer.h"
#include "mailhost/helper/kept.h"
#include "mailhost/helper/orphans.h"
#include "mailhost/helper/reader.h"
#include "mailhost/helper/received.h"
#include "mailhost/helper/stamp.h"
#include "mailhost/helper/undelete.h"
#include "mailhost/helper/work_folder.h"

#define RESOLVED_MAX   16384u
#define RESOLVED_MS    3600000u
#define LISTED_MAX     (DSYNC_STATE_MAX / DSYNC_STATE_ROW_SIZE) /* more than a state has */
#define DSYNC_GREETING "\n+\nVERSION\tdsync\t"

struct worker {
    struct doveadm_server dovecot;
    struct sockaddr_un door; /* where Dovecot connects to; no path: it is closed */
    int door_fd;
    char silence[24]; /* seconds after which dsync gives up */
    struct reading reading;
    struct uid_set uids;
    struct stamps stamps;
    struct account_answer account;
    uint64_t kept;
    struct dsync_listed listed[LISTED_MAX];
    size_t listed_n;
    uint64_t resolved[RESOLVED_MAX]; /* hashes of names that Dovecot resolves to themselves */
};

/* ---- the door: one socket for one connection ---- */

static void close_door(struct worker *w)
{
    if (w->door.sun_path[0] != '\0') {
        unlink(w->door.sun_path);
        *strrchr(w->door.sun_path, '/') = '\0';
        rmdir(w->door.sun_path);
        w->door.sun_path[0] = '\0';
        close(w->door_fd);
    }
}

/* The socket is in Dovecot's own directory, so that a confined Dovecot can connect to it. The
 * socket has mode 0700, and belongs to the user of doveadm-server. */
static bool open_door(struct worker *w)
{
    char *path = w->door.sun_path;
    size_t size = sizeof(w->door.sun_path);
    size_t n = (size_t)snprintf(path, size, "%s/mailfeed-XXXXXX", w->dovecot.base);
    errno = ENAMETOOLONG;
    if (n + sizeof("/s") > size || mkdtemp(path) == NULL) {
        path[0] = '\0';
        return false;
    }
    bool entered = chmod(path, 0711) == 0;
    memcpy(path + n, "/s", sizeof("/s"));
    w->door.sun_family = AF_UNIX;
    w->door_fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (w->door_fd >= 0 && bind(w->door_fd, (struct sockaddr *)&w->door, sizeof(w->door)) == 0 &&
        entered && chown(path, w->dovecot.uid, (gid_t)-1) == 0 && listen(w->door_fd, 1) == 0) {
        return true;
    }
    int why = errno;
    close_door(w);
    errno = why;
    return false;
}

/* ---- the feed ---- */

static void leave(struct doveadm_server *s) __attribute__((noreturn));
static void leave(struct doveadm_server *s)
{
    close_door(container_of(s, struct worker, dovecot));
    _exit(0);
}

/* stream: passed to the feed, and closed here; -1: none. */
static void say(struct worker *w, enum dsync_end end, const char *text, size_t size, int stream)
{
    struct dsync_word word = {end};
    struct iovec v[] = {{&word, sizeof(word)}, {(void *)text, size}};
    if (!helper_answer(w->dovecot.feed, v, 2, stream)) {
        leave(&w->dovecot);
    }
}

/* ---- runs ---- */

/* `doveadm sync -1` with these options. Dovecot comes to the door as a client of a doveadm-server.
 * The command that it names there does not matter: the other store's worker writes its own. */
static bool run_sync(struct worker *w, const struct dsync_order *o, const char *const *options)
{
    struct doveadm_server *s = &w->dovecot;
    char destination[sizeof(w->door.sun_path) + 4];
    struct setting_list more;
    const char *words[16 + 2 * SETTING_LIST_MAX] = {"sync", "-1", "-T", w->silence};
    size_t n = 4;
    if (!doveadm_server_connect(s)) {
        return false;
    }
    if (!open_door(w)) {
        return doveadm_server_fail(s, DSYNC_FAILED, "cannot make a socket for Dovecot in %s: %s",
                                   s->base, strerror(errno));
    }
    feed_config_namespaces(s->config, o->user, &more);
    for (unsigned i = 0; more.n > 0 && i <= more.n; i++) {
        words[n++] = "-n";
        words[n++] = i == 0 ? o->names.prefix : more.items[i - 1];
    }
    while (*options != NULL) {
        words[n++] = *options++;
    }
    snprintf(destination, sizeof(destination), "tcp:%s", w->door.sun_path);
    words[n] = destination;
    bool sent = doveadm_server_send(s, words);
    bool knocks = sent && doveadm_server_wait(s, w->door_fd, s->fd, -1) == w->door_fd;
    int stream = knocks ? accept4(w->door_fd, NULL, NULL, SOCK_CLOEXEC) : -1;
    close_door(w);
    if (stream >= 0 && doveadm_server_imitate(s, stream)) {
        say(w, DSYNC_RUNS, NULL, 0, stream);
    } else if (stream >= 0) {
        close(stream);
    }
    return sent && doveadm_server_receive(s);
}

/* A damaged folder makes the command fail, but it still prints all others. */
static void list_namespace(struct worker *w, const char *prefix)
{
    struct doveadm_server *s = &w->dovecot;
    (void)doveadm_server_list(s, "highestmodseq guid", prefix);
    while (w->listed_n < LISTED_MAX && doveadm_server_value(s) != NULL) { /* the name */
        const char *modseq = doveadm_server_value(s), *guid = doveadm_server_value(s);
        if (guid != NULL && uuid_parse(guid, &w->listed[w->listed_n].guid)) {
            w->listed[w->listed_n++].highestmodseq = strtoull(modseq, NULL, 10);
        }
    }
}

/* Fills w->listed with the mailboxes that a run copies. */
static void list_modseqs(struct worker *w, const struct dsync_order *o)
{
    struct setting_list more;
    feed_config_namespaces(w->dovecot.config, o->user, &more);
    w->listed_n = 0;
    if (!doveadm_server_lists_inbox(o->names.prefix)) {
        list_namespace(w, NULL);
    }
    list_namespace(w, o->names.prefix);
    for (unsigned i = 0; i < more.n; i++) {
        list_namespace(w, more.items[i]);
    }
}

/* The new state takes the place of the old one. It is empty if it does not fit.
 *
 * Without a state and without -f, dsync skips each mailbox whose totals are equal at both sites.
 * But HIGHESTMODSEQ of a copy may be ahead, and then changed flags at home make it equal. */
static bool run_home(struct worker *w, const struct dsync_order *o, char *state)
{
    const char *full = state[0] == '\0' ? "-f" : NULL;
    list_modseqs(w, o);
    if (!run_sync(w, o, WORDS("-x", "*" WORK_FOLDER "*", "-s", state, full))) {
        return false;
    }
    const char *printed = doveadm_server_value(&w->dovecot);
    snprintf(state, DSYNC_STATE_MAX + 1, "%s",
             printed != NULL && strlen(printed) <= DSYNC_STATE_MAX ? printed : "");
    dsync_state_limit(state, w->listed, w->listed_n);
    return true;
}

/* Copies one whole mailbox. It comes to the home, unless the task is DSYNC_PUSH. */
static bool run_mailbox(struct doveadm_server *s, const struct dsync_order *o)
{
    char guid[UUID_TEXT_SIZE];
    uuid_format(&o->mailbox.guid, guid);
    return run_sync(container_of(s, struct worker, dovecot), o,
                    WORDS(o->task == DSYNC_PUSH ? "-f" : "-R", "-g", guid, "-s", ""));
}

/* Dovecot may take the name for that of another user, who is at home here. */
static bool is_own_name(struct worker *w)
{
    struct doveadm_server *s = &w->dovecot;
    uint64_t hash = XXH3_64bits_withSeed(s->user, strlen(s->user),
                                         clock_monotonic_ms(&clock_system) / RESOLVED_MS);
    uint64_t *resolved = &w->resolved[hash % RESOLVED_MAX];
    if (*resolved != hash && doveadm_server_owns_name(s)) {
        *resolved = hash;
    }
    return *resolved == hash;
}

/* The `+` that dsync-server begins with may also end a command, and then Dovecot reads the next one
 * from this connection. So the feed gets it only after dsync's own greeting. */
static bool run_copy(struct worker *w, const struct dsync_order *o)
{
    struct doveadm_server *s = &w->dovecot;
    struct folder_name probe = {""};
    char user[sizeof(o->user) + 2];
    if (!is_own_name(w) ||
        (o->task == DSYNC_REFILL
             ? !work_folder_stage(s, o)
             : !uuid_zero(&o->mailbox.guid) && !work_folder_find(s, &o->mailbox.guid, &probe))) {
        return false;
    }
    if (probe.text[0] != '\0') {
        return doveadm_server_fail(s, DSYNC_SAME_STORAGE, "both hosts see the same folders");
    }
    if (o->task == DSYNC_COPY && !account_prepare(s, o)) {
        return false;
    }
    (void)kept_prepare(s, NULL); /* dsync moves a message that has the UID of another one */
    snprintf(user, sizeof(user), "-u%s", o->user);
    if (!doveadm_server_send(s, WORDS("dsync-server", user, "-T", w->silence)) ||
        !doveadm_server_expect(s, DSYNC_GREETING)) {
        return false;
    }
    say(w, DSYNC_RUNS, s->answer, s->answer_n, s->fd);
    s->fd = -1;
    return true;
}

/* A single star stays within its namespace. */
static bool list_own(struct doveadm_server *s, const char *prefix)
{
    char pattern[SETTING_ITEM_MAX + 1];
    snprintf(pattern, sizeof(pattern), "%s*", prefix);
    return doveadm_server_run(s, WORDS("mailbox list", "--", pattern));
}

/* With the GUID alone, doveadm opens each mailbox, and cuts the sequence number of the anchor down
 * to the size of the first one. */
static bool fetch_changes(struct doveadm_server *s, const struct dsync_mailbox *m)
{
    char guid[UUID_TEXT_SIZE], modseq[24], anchor[24];
    uuid_format(&m->guid, guid);
    snprintf(modseq, sizeof(modseq), "%llu", (unsigned long long)m->modseq);
    snprintf(anchor, sizeof(anchor), "%llu", (unsigned long long)m->messages + (m->messages == 0));
    return doveadm_server_run(
        s,
        WORDS("fetch", "--", "uid guid modseq flags date.received.unixtime size.virtual", "mailbox",
              m->name, "mailbox-guid", guid, "(", "modseq", modseq, "OR", anchor, ")"));
}

static bool fetch_uids(struct worker *w, const struct dsync_mailbox *m)
{
    struct doveadm_server *s = &w->dovecot;
    char guid[UUID_TEXT_SIZE];
    const char *value;
    uuid_format(&m->guid, guid);
    w->uids.n = w->uids.size = 0;
    bool whole = doveadm_server_run(s, WORDS("fetch", "uid", "mailbox-guid", guid));
    while (whole && (value = doveadm_server_value(s)) != NULL) {
        whole = uid_set_add(&w->uids, (uint32_t)strtoul(value, NULL, 10)) ||
                doveadm_server_fail(s, DSYNC_FAILED, "the UIDs have too many gaps");
    }
    return whole;
}

/* The answer takes the place of the text. */
static bool find_received(struct worker *w, const struct dsync_mailbox *m, char *text)
{
    char *ids = text + strspn(text, "0123456789:,");
    if (ids == text || *ids != ' ') {
        return received_find_ids(&w->dovecot, text, text);
    }
    *ids++ = '\0';
    bool whole = received_find_uids(&w->dovecot, &m->source, text, ids, &w->uids);
    snprintf(text, DSYNC_STATE_MAX, "%.*s", (int)w->uids.size, w->uids.text);
    return whole;
}

/* doveadm takes no empty list. */
static bool replace_flags(struct doveadm_server *s, const struct dsync_mailbox *m, const char *uids)
{
    char guid[UUID_TEXT_SIZE];
    const char *flags = m->name[0] != '\0' ? m->name : "\\Draft";
    uuid_format(&m->guid, guid);
    return doveadm_server_run(
               s, WORDS("flags replace", "--", flags, "mailbox-guid", guid, "uid", uids)) &&
           (flags == m->name ||
            doveadm_server_run(s, WORDS("flags remove", flags, "mailbox-guid", guid, "uid", uids)));
}

/* ---- the worker ---- */

#define IS_STRING(array) (memchr(array, '\0', sizeof(array)) != NULL)

static bool order_valid(const struct dsync_order *o, const char *text, size_t text_n)
{
    static const char base64[] =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/=";
    bool uids = o->task >= DSYNC_LEND && o->task != DSYNC_RECEIVED;
    for (unsigned i = 0; i < RENAMES_MAX; i++) {
        if (!IS_STRING(o->formers.names[i]) || !kept_takes_user(o->formers.names[i])) {
            return false;
        }
    }
    return o->task < DSYNC_TASKS && IS_STRING(o->user) && doveadm_user_valid(o->user) &&
           IS_STRING(o->mailbox.name) && IS_STRING(o->names.prefix) &&
           o->account.renames.n <= RENAMES_MAX &&
           text_n <= (uids ? UID_SET_BYTES_MAX : DSYNC_STATE_MAX) &&
           (o->task == DSYNC_STAMPS || o->task == DSYNC_RECEIVED ||
            strspn(text, uids ? "0123456789:," : base64) == text_n);
}

static void prepare(struct doveadm_server *s, const struct dsync_order *o)
{
    s->user = o->user;
    if (o->tidy >= TIDY_REJOIN || o->task == DSYNC_PULL || o->task == DSYNC_RESTORE ||
        o->task == DSYNC_REFILL || (o->task >= DSYNC_LEND && o->task < DSYNC_FLAGS)) {
        (void)kept_prepare(s, NULL); /* Dovecot keeps the messages of a work folder that goes */
    }
    if (o->tidy >= TIDY_PROBE) {
        work_folder_remove(s, o, work_folder_own(&o->names, WORK_PROBE).text);
    }
    if (o->tidy >= TIDY_REJOIN || o->task == DSYNC_PULL) {
        work_folder_remove(s, o, WORK_REJOIN);
    }
    if (o->tidy == TIDY_ALL) {
        work_folder_remove_refills(s, o);
    }
}

static bool restore(struct doveadm_server *s, const struct dsync_order *o)
{
    account_expect_mailbox(s, o);
    return work_folder_restore(s, o, run_mailbox) && work_folder_settle(s, o);
}

static bool carry_out(struct worker *w, struct dsync_order *o, char *text)
{
    struct doveadm_server *s = &w->dovecot;
    switch ((enum dsync_task)o->task) {
        case DSYNC_COPY:
        case DSYNC_REFILL:
            return run_copy(w, o);
        case DSYNC_HOME:
            return run_home(w, o, text);
        case DSYNC_PULL:
            return run_sync(w, o,
                            WORDS("-R", "-m", work_folder_name(o, WORK_REJOIN).text, "-s", ""));
        case DSYNC_PUSH:
            return run_mailbox(s, o);
        case DSYNC_RESTORE:
            return restore(s, o);
        case DSYNC_LIST:
            return doveadm_server_run(s, WORDS("mailbox status", STATUS_FIELDS, "*", "*"));
        case DSYNC_OWN:
            return list_own(s, o->names.prefix);
        case DSYNC_SUBSCRIBED:
            return doveadm_server_run(s, WORDS("mailbox list", "-s", "*", "*"));
        case DSYNC_CHANGES:
            return fetch_changes(s, &o->mailbox);
        case DSYNC_UIDS:
            return fetch_uids(w, &o->mailbox);
        case DSYNC_STAMPS:
            stamp_users(s, o->names.prefix, text, &w->stamps);
            return true;
        case DSYNC_ACCOUNT:
            return account_look(s, o, &w->account);
        case DSYNC_ORPHANS:
            return orphans_list(s, text);
        case DSYNC_WHY:
            return doveadm_server_log_is_clean(s);
        case DSYNC_RAISE:
            return work_folder_raise(s, o, o->mailbox.name);
        case DSYNC_SETTLE:
            return account_keep_former(s, o) && work_folder_settle(s, o);
        case DSYNC_PROBE:
            return work_folder_probe(s, o);
        case DSYNC_LEND:
            return work_folder_lend(s, o, text);
        case DSYNC_KEEP:
            return work_folder_keep(s, o, text);
        case DSYNC_REPLACE:
        case DSYNC_REPLACE_DAMAGED:
            return kept_replace(s, o, text);
        case DSYNC_SWAP:
            return work_folder_swap(s, o, text, kept_replace);
        case DSYNC_SALVAGE:
            return work_folder_salvage(s, o->mailbox.name);
        case DSYNC_FLAGS:
            return replace_flags(s, &o->mailbox, text);
        case DSYNC_READ:
            return reader_read(s, &o->mailbox.guid, text, &w->reading);
        case DSYNC_RECEIVED:
            return find_received(w, &o->mailbox, text);
        case DSYNC_PRUNE:
        case DSYNC_PRUNE_FOLDER:
            return kept_prune(s, o, text, &w->kept);
        case DSYNC_UNDELETE_LEND:
            return undelete_lend(s, o, &o->mailbox);
        case DSYNC_UNDELETE_KEEP:
            return undelete_keep(s, o, &o->mailbox);
        case DSYNC_UNDELETE_HERE:
            return undelete_here(s, o);
        case DSYNC_CONNECT:
        case DSYNC_TASKS:
            break;
    }
    return false;
}

static void work(struct worker *w)
{
    static struct {
        struct dsync_order o;
        char text[DSYNC_STATE_MAX + 2];
    } order;
    struct doveadm_server *s = &w->dovecot;
    ssize_t n = recv(s->feed, &order, sizeof(order.o) + sizeof(order.text) - 1, 0);
    if (n < (ssize_t)sizeof(order.o)) {
        leave(s);
    }
    s->lost = false;
    if (order.o.task == DSYNC_CONNECT) {
        (void)doveadm_server_connect(s); /* the next order says what is wrong */
        return;
    }
    size_t text_n = (size_t)n - sizeof(order.o);
    order.text[text_n] = '\0';
    bool done = false;
    if (order_valid(&order.o, order.text, text_n) && feed_config_follows(s->config, order.o.user)) {
        prepare(s, &order.o);
        done = carry_out(w, &order.o, order.text);
    } else {
        (void)doveadm_server_fail(s, DSYNC_FAILED, "the helper refuses this order");
    }
    bool looks = order.o.task >= DSYNC_LIST && order.o.task <= DSYNC_UIDS;
    /* The feed repeats a failed look in the slow way. */
    if (!done && s->logged && !looks && order.o.task != DSYNC_ACCOUNT) {
        (void)doveadm_server_log_is_clean(s);
    }
    if (!done) {
        say(w, s->end, s->why, strlen(s->why), -1);
    } else if (order.o.task == DSYNC_UIDS) {
        say(w, DSYNC_OK, w->uids.text, w->uids.size, -1);
    } else if (order.o.task == DSYNC_STAMPS) {
        say(w, DSYNC_OK, (const char *)&w->stamps, sizeof(w->stamps), -1);
    } else if (order.o.task == DSYNC_ACCOUNT) {
        say(w, DSYNC_OK, (const char *)&w->account, sizeof(w->account), -1);
    } else if (looks) {
        bool fits = s->answer_n <= DSYNC_STATE_MAX;
        say(w, fits ? DSYNC_OK : DSYNC_FAILED, s->answer, fits ? s->answer_n : 0, -1);
    } else if (order.o.task == DSYNC_UNDELETE_LEND) {
        say(w, DSYNC_OK, (const char *)&order.o.mailbox, sizeof(order.o.mailbox), -1);
    } else if (order.o.task == DSYNC_HOME || order.o.task == DSYNC_RECEIVED ||
               order.o.task == DSYNC_ORPHANS) {
        say(w, DSYNC_OK, order.text, strlen(order.text), -1);
    } else if (order.o.task == DSYNC_READ) {
        say(w, DSYNC_OK, (const char *)&w->reading, sizeof(w->reading), -1);
    } else if (order.o.task == DSYNC_PRUNE || order.o.task == DSYNC_PRUNE_FOLDER) {
        say(w, DSYNC_OK, (const char *)&w->kept, sizeof(w->kept), -1);
    } else if (order.o.task != DSYNC_COPY && order.o.task != DSYNC_REFILL) {
        say(w, DSYNC_OK, NULL, 0, -1);
    }
}

static struct worker worker; /* a process is one worker */

static struct doveadm_server *begin(int feed, const struct feed_config *config)
{
    struct doveadm_server *s = &worker.dovecot;
    s->config = config;
    s->feed = feed;
    s->leave = leave;
    s->fd = -1;
    return s;
}

void dsync_worker_expire(int feed, const struct feed_config *config)
{
    kept_expire(begin(feed, config));
    _exit(0);
}

void dsync_worker_serve(int feed, const struct feed_config *config)
{
    struct doveadm_server *s = begin(feed, config);
    snprintf(worker.silence, sizeof(worker.silence), "%u",
             (unsigned)((config->pull_deadline_ms + 999) / 1000));
    umask(0077);
    while (true) {
        doveadm_server_renew(s);
        if (doveadm_server_wait(s, feed, s->fd, s->fd < 0 ? -1 : SERVER_CONNECTION_MS) == feed) {
            work(&worker);
        } else {
            doveadm_server_disconnect(s);
        }
    }
}
