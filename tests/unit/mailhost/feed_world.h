/* A whole feed, with doveadm and the cluster played. For one test program: it defines what
 * mailhost/process/child.c and uplink.c do, and everything in it is used.
 *
 *     prepare(); add("anna", "INBOX", 1); begin("anna\n"); reported();
 *     box_of(account("anna"), "INBOX")->modseq++; sweeps(2); CHECK(...); end(); */
#ifndef MQ_TESTS_UNIT_FEED_FEED_WORLD_H
#define MQ_TESTS_UNIT_FEED_FEED_WORLD_H

#include "mailhost/feed.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "proto/command.pb-c.h"
#include "tests/lib/check.h"

#define TURNS_MAX 20000 /* a millisecond or so each */
#define STEP_US   500
#define BOXES_MAX 8

static struct loop loop;
static struct feed_config config;
static struct feed feed;
static char users_path[] = "/tmp/mq-test-feed-XXXXXX";

/* ---- Dovecot ---- */

enum behaviour { GOOD, UNREADABLE, ABSENT, NO_MAILBOX, MOVED, BYE, HANGS };

struct box {
    const char *name;
    unsigned guid; /* 1.. */
    unsigned modseq, uidvalidity;
    unsigned messages;
    unsigned short_lived; /* of them: they disappear between a listing and its session */
    unsigned uidnext;
    enum behaviour behaviour;
};
struct account {
    const char *name;
    struct box boxes[BOXES_MAX];
    bool hangs; /* whoever asks about it */
    bool gone;  /* Dovecot does not know it */
};
static struct account accounts[] = {{.name = "anna"},  {.name = "bo"},    {.name = "hang1"},
                                    {.name = "hang2"}, {.name = "hang3"}, {.name = "hang4"}};
#define ACCOUNTS (sizeof(accounts) / sizeof(*accounts))
static const char *namespaces; /* as IMAP says them */
static char examined[512];     /* names, in the order in which sessions asked for them */
static char deleted[512];      /* "USER/GUID ", as the cluster was told; with '!': held */
static char held[512];         /* the same for messages in mailboxes that are still there */
static char visited[4096];     /* users whose own listing was asked for */
static uint64_t cpu_us;        /* of each program */

static struct account *account(const char *name)
{
    for (size_t i = 0; i < ACCOUNTS; i++) {
        if (strcmp(accounts[i].name, name) == 0) {
            return &accounts[i];
        }
    }
    CHECK_FAIL("no account %s", name);
}

static struct box *box_of(struct account *a, const char *name)
{
    for (size_t i = 0; i < BOXES_MAX; i++) {
        if (a->boxes[i].name != NULL && strcmp(a->boxes[i].name, name) == 0) {
            return &a->boxes[i];
        }
    }
    return NULL;
}

static struct box *add(const char *user, const char *name, unsigned guid)
{
    struct account *a = account(user);
    for (size_t i = 0; i < BOXES_MAX; i++) {
        if (a->boxes[i].name == NULL) {
            a->boxes[i] = (struct box){.name = name, .guid = guid, .modseq = 5, .uidvalidity = 77};
            return &a->boxes[i];
        }
    }
    CHECK_FAIL("too many mailboxes");
}

static struct uuid guid_of(unsigned n)
{
    struct uuid guid;
    memset(guid.bytes, (int)n, sizeof(guid.bytes));
    return guid;
}

/* ---- programs: mailhost/process/child.h, played ---- */

struct program {
    struct child *child;
    struct account *account; /* of -u; NULL: all */
    char output[16384];
    bool imap, hangs, over;
};
static struct program programs[8];
static unsigned shown;    /* messages, by the last session; the cluster counts as many */
static bool dovecot_down; /* doveadm finds no auth process */

static void say(struct program *p, const char *format, ...) __attribute__((format(printf, 2, 3)));
static void say(struct program *p, const char *format, ...)
{
    size_t n = strlen(p->output);
    va_list args;
    va_start(args, format);
    CHECK(vsnprintf(p->output + n, sizeof(p->output) - n, format, args) <
          (int)(sizeof(p->output) - n));
    va_end(args);
}

static void complain(struct child *c, const char *user, const char *name, const char *why)
{
    char line[300];
    snprintf(line, sizeof(line),
             "doveadm(%s): Error: Mailbox %s: Failed to lookup mailbox status: %s", user, name,
             why);
    c->error_lines++;
    c->error_lines_harmless += c->harmless != NULL && c->harmless(c, line);
    snprintf(c->error, sizeof(c->error), "cut off)|%s|", line); /* the end of more */
}

static unsigned uidnext_of(struct box *b)
{
    b->uidnext = b->uidnext > b->messages ? b->uidnext : b->messages + 1;
    return b->uidnext;
}

static void list_box(struct program *p, struct account *a, struct box *b, bool named)
{
    char guid[UUID_TEXT_SIZE];
    struct uuid id = guid_of(b->guid);
    if (b->behaviour == UNREADABLE) {
        complain(p->child, a->name, b->name, "Permission denied");
        p->child->exit_status = 75;
        return;
    }
    if (b->behaviour == NO_MAILBOX) {
        complain(p->child, a->name, b->name, "Mailbox isn't a valid mbox file");
        p->child->exit_status = 75;
        return;
    }
    if (b->behaviour == ABSENT) {
        complain(p->child, a->name, b->name, "Mailbox doesn't exist: Temp");
        p->child->exit_status = p->child->exit_status == 0 ? 68 : p->child->exit_status;
        return;
    }
    uuid_format(&id, guid);
    say(p, "%s%s%s\t%s\t%u\t%u\t%u\t%u\n", named ? a->name : "", named ? "\t" : "", b->name, guid,
        b->uidvalidity, uidnext_of(b), b->modseq, b->messages);
}

static void list_account(struct program *p, struct account *a, bool named)
{
    p->hangs = p->hangs || a->hangs;
    for (size_t i = 0; i < BOXES_MAX; i++) {
        if (a->boxes[i].name != NULL) {
            list_box(p, a, &a->boxes[i], named);
        }
    }
}

static void list_status(struct program *p, int users_fd)
{
    char users[1024] = "";
    say(p, "%smailbox\tguid\tuidvalidity\tuidnext\thighestmodseq\tmessages\n",
        p->account == NULL ? "Username\t" : "");
    if (p->account != NULL) {
        snprintf(visited + strlen(visited), sizeof(visited) - strlen(visited), "%s ",
                 p->account->name);
        p->child->exit_status = p->account->gone ? 67 : 0;
        list_account(p, p->account, false);
        return;
    }
    CHECK(pread(users_fd, users, sizeof(users) - 1, 0) > 0);
    char *rest = users, *name;
    while ((name = strsep(&rest, "\n")) != NULL) {
        if (*name != '\0') {
            list_account(p, account(name), true);
        }
    }
}

enum status child_start(struct child *c, uv_loop_t *l, const char *const argv[],
                        uint64_t deadline_ms)
{
    (void)c, (void)l, (void)argv, (void)deadline_ms;
    CHECK_FAIL("a feed without Postfix runs nothing but doveadm");
}

enum status child_ask(struct child *c, uv_loop_t *l, int helper, const struct doveadm_question *q,
                      int file, uint64_t deadline_ms)
{
    struct program *p = programs;
    (void)l, (void)helper, (void)deadline_ms;
    while (p->child != NULL) {
        p++;
        CHECK(p < programs + sizeof(programs) / sizeof(*programs));
    }
    memset(p, 0, sizeof(*p));
    p->child = c;
    c->state = CHILD_RUNS;
    c->cpu_us = cpu_us;
    c->exit_status = c->signal = 0;
    c->timed_out = c->killed = c->paused = false;
    c->error[0] = '\0';
    c->error_lines = c->error_lines_harmless = 0;
    c->unreachable = false;
    p->account = q->user[0] != '\0' ? account(q->user) : NULL;
    p->imap = q->ask == DOVEADM_SESSION && !dovecot_down;
    if (p->imap) {
        say(p, "* PREAUTH [CAPABILITY IMAP4rev1] Logged in\r\n");
        return OK;
    }
    p->over = true;
    if (dovecot_down && q->ask != DOVEADM_CONFIG) {
        c->harmless(c,
                    "doveadm(anna): Error: auth-master: userdb lookup(anna): "
                    "connect(/run/dovecot/auth-userdb) failed: Connection refused");
        c->error_lines++;
        c->exit_status = 75;
    } else if (q->ask == DOVEADM_STATUS || q->ask == DOVEADM_STATUS_ALL) {
        list_status(p, file);
    } else if (q->ask == DOVEADM_SUBSCRIBED) {
        say(p, "Username\tmailbox\n"); /* mailbox list -s */
    }
    return OK;
}

static void examine(struct program *p, const char *tag, char *name)
{
    name[strcspn(name, "\"")] = '\0';
    struct box *b = box_of(p->account, name);
    snprintf(examined + strlen(examined), sizeof(examined) - strlen(examined), "%s ", name);
    if (b == NULL || b->behaviour == MOVED) {
        say(p, "%s NO [NONEXISTENT] Mailbox doesn't exist: %s\r\n", tag, name);
    } else if (b->behaviour == BYE) {
        say(p, "* BYE Internal error occurred\r\n");
        p->over = true;
        p->child->exit_status = 89;
    } else if (b->behaviour == HANGS) {
        p->hangs = true;
    } else {
        shown = b->messages - b->short_lived;
        say(p,
            "* %u EXISTS\r\n* OK [UIDVALIDITY %u] v\r\n* OK [UIDNEXT %u] n\r\n"
            "* OK [HIGHESTMODSEQ %u] h\r\n%s OK done\r\n",
            shown, b->uidvalidity, uidnext_of(b), b->modseq, tag);
    }
}

/* All messages, or none that has changed. */
static void fetch(struct program *p, const char *command)
{
    for (unsigned i = 1; i <= shown && strstr(command, "CHANGEDSINCE") == NULL; i++) {
        say(p,
            "* %u FETCH (UID %u FLAGS () MODSEQ (1) INTERNALDATE \"01-Jan-2026 00:00:00 +0000\" "
            "RFC822.SIZE 1 X-GUID g%u)\r\n",
            i, i, i);
    }
}

enum status child_write(struct child *c, const void *data, size_t size)
{
    struct program *p = programs;
    char line[300], *rest = line;
    while (p->child != c) {
        p++;
    }
    CHECK(p->imap && size < sizeof(line));
    memcpy(line, data, size);
    line[size] = '\0';
    const char *tag = strsep(&rest, " ");
    CHECK(strncmp(rest, "LOGOUT", 6) != 0); /* Dovecot would expunge */
    if (strncmp(rest, "EXAMINE \"", 9) == 0) {
        examine(p, tag, rest + 9);
        return OK;
    }
    if (strncmp(rest, "NAMESPACE", 9) == 0) {
        say(p, "* NAMESPACE %s\r\n", namespaces);
    } else if (strncmp(rest, "ENABLE", 6) == 0) {
        say(p, "* ENABLED QRESYNC\r\n");
    } else if (strncmp(rest, "LIST", 4) == 0) {
        say(p, "* LIST () \"/\" INBOX\r\n");
    } else if (strncmp(rest, "UID FETCH", 9) == 0) {
        fetch(p, rest);
    }
    say(p, "%s OK done\r\n", tag);
    return OK;
}

void child_pause(struct child *c)
{
    c->paused = true;
}

void child_resume(struct child *c)
{
    c->paused = false;
}

void child_touch(struct child *c)
{
    (void)c;
}

void child_kill(struct child *c)
{
    c->killed = c->killed || child_active(c);
}

static void program_turn(struct program *p)
{
    struct child *c = p->child;
    char text[sizeof(p->output)];
    if (c == NULL || (c->paused && !c->killed) || (p->hangs && !c->killed && !c->timed_out)) {
        return;
    }
    memcpy(text, p->output, sizeof(text));
    p->output[0] = '\0';
    if (text[0] != '\0' && !c->killed && !p->hangs) {
        c->output(c, (const uint8_t *)text, strlen(text));
    }
    if (p->child == c &&
        (c->killed || c->timed_out || (p->over && p->output[0] == '\0' && !c->paused))) {
        p->child = NULL;
        c->state = CHILD_NONE;
        c->ended(c);
    }
}

/* The deadline of all that hang. */
static void deadline(void)
{
    for (size_t i = 0; i < sizeof(programs) / sizeof(*programs); i++) {
        if (programs[i].child != NULL && programs[i].hangs) {
            programs[i].child->timed_out = true;
        }
    }
}

/* ---- the cluster: mailhost/cluster/uplink.h, played; it takes everything and knows nothing before
 * ---- */

static struct client_request *asked[64];
static size_t asked_n;
static enum status refusal; /* it says so to everything; OK: it takes all */
static char *recorded_user; /* of whom the store has mail, it says; NULL: of nobody */
static uint64_t diverged;   /* it says to each report: so many UIDs have another message */

void uplink_reload(struct uplink *u, struct tls_context *tls)
{
    (void)u, (void)tls;
}

enum status uplink_start(struct uplink *u, uv_loop_t *l, const struct setting_list *nodes,
                         struct tls_context *tls, const struct uuid *cluster)
{
    (void)l, (void)nodes, (void)tls, (void)cluster;
    u->ready = false;
    return OK;
}

void uplink_stop(struct uplink *u)
{
    u->ready = false;
}

const char *uplink_node(const struct uplink *u)
{
    (void)u;
    return "played";
}

void uplink_heard(struct uplink *u, bool answered)
{
    (void)u, (void)answered;
}

static void hear(struct client_request *r, Mq__Result *result, Mq__ResultLease *lease,
                 Mq__ResultReport *report)
{
    Mq__Command *c = mq__command__unpack(NULL, r->payload.size, r->payload.data);
    CHECK(c != NULL);
    if (c->body_case == MQ__COMMAND__BODY_LEASE_ACQUIRE ||
        c->body_case == MQ__COMMAND__BODY_LEASE_RENEW) {
        result->body_case = MQ__RESULT__BODY_LEASE;
        result->lease = lease;
    } else if (c->body_case == MQ__COMMAND__BODY_REPORT && c->report->deleted) {
        snprintf(deleted + strlen(deleted), sizeof(deleted) - strlen(deleted), "%s/%u%s ",
                 r->header.user, c->report->mailbox.data[0], c->report->hold ? "!" : "");
    } else if (c->body_case == MQ__COMMAND__BODY_REPORT) {
        if (c->report->hold) {
            snprintf(held + strlen(held), sizeof(held) - strlen(held), "%s/%u ", r->header.user,
                     c->report->mailbox.data[0]);
        }
        result->body_case = MQ__RESULT__BODY_REPORT;
        result->report = report;
        report->uidvalidity = c->report->uidvalidity;
        report->modseq = c->report->to_modseq;
        report->messages = shown;
        report->diverged = diverged;
        report->leads = true;
    }
    mq__command__free_unpacked(c, NULL);
}

static size_t answer_query(const struct client_request *r, uint8_t *out)
{
    Mq__QueryResult result = MQ__QUERY_RESULT__INIT;
    Mq__User named = MQ__USER__INIT;
    Mq__User *users[1] = {&named};
    Mq__Query *q = mq__query__unpack(NULL, r->payload.size, r->payload.data);
    CHECK(q != NULL);
    if (q->body_case == MQ__QUERY__BODY_CURSORS && q->cursors->user[0] == '\0' &&
        recorded_user != NULL && r->header.shard == 1) {
        named.name = recorded_user;
        result.n_users = 1;
        result.users = users;
    }
    mq__query__free_unpacked(q, NULL);
    return mq__query_result__pack(&result, out);
}

enum status uplink_submit(struct uplink *u, struct client_request *r)
{
    static uint8_t results[sizeof(asked) / sizeof(*asked)][100];
    Mq__Result result = MQ__RESULT__INIT;
    Mq__ResultLease lease = MQ__RESULT_LEASE__INIT;
    Mq__ResultReport report = MQ__RESULT_REPORT__INIT;
    Mq__Token token = MQ__TOKEN__INIT;
    (void)u;
    CHECK(asked_n < sizeof(asked) / sizeof(*asked));
    token.epoch = token.position = 1;
    lease.token = &token;
    r->result = (struct bytes){results[asked_n], 0};
    if (r->header.op == MQ__OP__OP_SUBMIT) {
        hear(r, &result, &lease, &report);
        r->result.size = mq__result__pack(&result, results[asked_n]);
    } else if (r->header.op == MQ__OP__OP_QUERY) {
        r->result.size = answer_query(r, results[asked_n]);
    }
    asked[asked_n++] = r;
    return OK;
}

static void cluster_turn(void)
{
    struct client_request *now[sizeof(asked) / sizeof(*asked)];
    size_t n = asked_n;
    memcpy(now, asked, sizeof(now));
    asked_n = 0;
    for (size_t i = 0; i < n; i++) {
        now[i]->outcome =
            refusal != OK ? MQ__OUTCOME__OUTCOME_REFUSED : MQ__OUTCOME__OUTCOME_APPLIED;
        now[i]->status = refusal;
        now[i]->done(now[i]);
    }
}

/* ---- the world ---- */

static void turn(void)
{
    uv_run(&loop.uv, UV_RUN_NOWAIT);
    for (size_t i = 0; i < sizeof(programs) / sizeof(*programs); i++) {
        program_turn(&programs[i]);
    }
    cluster_turn();
    usleep(STEP_US);
}

#define TURN_UNTIL(what)                                    \
    do {                                                    \
        for (int i_ = 0; i_ < TURNS_MAX && !(what); i_++) { \
            turn();                                         \
        }                                                   \
        CHECK(what);                                        \
    } while (0)

static void prepare(void)
{
    memset(programs, 0, sizeof(programs));
    for (size_t i = 0; i < ACCOUNTS; i++) {
        accounts[i] = (struct account){.name = accounts[i].name};
    }
    examined[0] = deleted[0] = held[0] = visited[0] = '\0';
    asked_n = 0; /* what the feed before still asked when it ended */
    cpu_us = 0;
    namespaces = "((\"\" \"/\")) NIL NIL";
    memset(&config, 0, sizeof(config));
    snprintf(config.host, sizeof(config.host), "mail1");
    snprintf(config.store, sizeof(config.store), "s");
    snprintf(config.site, sizeof(config.site), "beijing");
    snprintf(config.doveadm, sizeof(config.doveadm), "/doveadm");
    config.dovecot = true;
    config.sweep_interval_ms = 100;
    config.sweep_cpu = 100;
    config.imap_children_max = 4;
    config.users_max = 100;
    config.pull_deadline_ms = config.locked_after_ms = 3600000;
    config.lease_ttl_ms = config.report_deadline_ms = 3600000;
    int fd = mkstemp(users_path);
    CHECK(fd >= 0);
    close(fd);
    snprintf(config.users_file, sizeof(config.users_file), "%s", users_path);
}

static void name_users(const char *users)
{
    FILE *f = fopen(users_path, "w");
    CHECK(f != NULL);
    fputs(users, f);
    CHECK_EQ(fclose(f), 0);
}

static void begin(const char *users)
{
    struct error e = {0};
    name_users(users);
    CHECK_OK(loop_init(&loop, &feed_loop_ops, &feed));
    loop_unref(&loop);
    CHECK_OK(feed_start(&feed, &loop, &config, NULL, false, &e));
    feed.uplink.ready = true;
    feed.uplink.up(&feed.uplink);
}

static void end(void)
{
    for (size_t i = 0; i < ACCOUNTS; i++) {
        accounts[i].hangs = false;
    }
    feed_stop(&feed);
    deadline();
    TURN_UNTIL(feed.state == FEED_CLOSING);
    while (uv_run(&loop.uv, UV_RUN_NOWAIT) != 0) {
        cluster_turn();
    }
    CHECK(loop_deinit(&loop));
    feed_deinit(&feed);
    unlink(users_path);
    memcpy(users_path + sizeof(users_path) - 7, "XXXXXX", 6);
}

static struct feed_user *user(const char *name)
{
    struct feed_user *u = roster_find(&feed.roster, name);
    CHECK(u != NULL);
    return u;
}

/* Time passes for whoever waits. */
static void nobody_is_patient(void)
{
    list_each(n, &feed.delayed)
    {
        container_of(n, struct feed_user, queue)->not_before_ms = 0;
    }
}

static void sweeps(unsigned n)
{
    uint64_t until = feed.counters.sweeps + n;
    for (int i = 0; i < TURNS_MAX && feed.counters.sweeps < until; i++) {
        nobody_is_patient();
        turn();
    }
    CHECK(feed.counters.sweeps >= until);
    TURN_UNTIL(feed.running == 0 && feed.sweep.step == SWEEP_IDLE);
}

/* All that is there is in the cluster. */
static void reported(void)
{
    TURN_UNTIL(roster_find(&feed.roster, "anna") != NULL && user("anna")->clean_ms != 0 &&
               user("anna")->pending_since_ms == 0);
    visited[0] = examined[0] = '\0';
}

static const struct problem *problem(enum problem_kind kind, const char *name)
{
    return problem_find(&feed.problems, kind, name);
}

#endif
