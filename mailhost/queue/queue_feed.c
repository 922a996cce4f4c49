/* The steps of one instance; see the header. move_on() decides what comes next: a tick every
 * QUEUE_FEED_TICK_MS calls it, and so does the end of a page or of a listing. */
#include "mailhost/queue/queue_feed.h"

#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/log_line.h"
#include "base/must.h"
#include "mailhost/queue/queue_feed_internal.h"

#define SYSTEM_LOG     "/var/log/mail.log"
#define MAILDROP_AGE_S 60u /* pickup takes younger ones at once, under another id */

static void end_sweep(struct queue_feed *q, bool complete);
static void move_on(struct queue_feed *q);

static uint64_t wall_ms(void)
{
    return clock_wall_ms(&clock_system);
}

static void clear_pieces(struct queue_feed *q)
{
    buffer_clear(&q->pieces);
    q->pieces_items = q->pieces_missing = q->pieces_events = 0;
}

static void try_later(struct queue_feed *q, enum queue_step step)
{
    q->step = step;
    q->next_ms = queue_now_ms(q) + q->world->config->queue_interval_ms;
}

/* ---- problems: once in the log, and in `clusterctl status` for as long as they last ---- */

/* The settings are read again at each interval. */
static void settings_problem(struct queue_feed *q, enum problem_cause cause, const char *why)
{
    struct problems *t = q->world->problems;
    if (problem_find(t, PROBLEM_QUEUE_POSTFIX, q->directory) == NULL) {
        log_error("event=feed.queue_left_out message=MQ-FEED-QUEUE-POSTFIX directory=%s why=\"%s\"",
                  q->directory, why);
    }
    problem_raise(t, PROBLEM_QUEUE_POSTFIX, q->directory, wall_ms(),
                  &(struct problem_facts){.cause = cause, .names = {q->instance}});
    try_later(q, QUEUE_SETTINGS);
}

/* OK clears the problem. */
static void say_log(struct queue_feed *q, enum status s)
{
    const char *name = q->log_path[0] != '\0' ? q->log_path : "journalctl";
    bool absent = s == OK && !q->log.journal && q->log.file.fd < 0;
    if (s == OK && !absent) {
        if (problem_clear(q->world->problems, PROBLEM_QUEUE_LOG, q->instance)) {
            log_info("event=feed.queue_log_read instance=%s log=%s", q->instance, name);
        }
        return;
    }
    s = absent ? STATUS_NOT_FOUND : s;
    if (problem_find(q->world->problems, PROBLEM_QUEUE_LOG, q->instance) == NULL) {
        log_warn(
            "event=feed.queue_log_unreadable message=MQ-FEED-QUEUE-LOG instance=%s log=%s "
            "why=\"%s\"",
            q->instance, name, status_text(s));
    }
    problem_raise(q->world->problems, PROBLEM_QUEUE_LOG, q->instance, wall_ms(),
                  &(struct problem_facts){.names = {name}, .numbers = {s}});
}

/* A file of syslog does not say who has written a line. */
static void say_forgeable(struct queue_feed *q)
{
    struct stat st;
    if (q->log.file.fd >= 0 &&
        (q->log_of_syslog || (fstat(q->log.file.fd, &st) == 0 && (st.st_mode & S_IWOTH) != 0))) {
        problem_raise(q->world->problems, PROBLEM_QUEUE_FORGEABLE, q->instance, wall_ms(),
                      &(struct problem_facts){.names = {q->log_path}});
    } else {
        problem_clear(q->world->problems, PROBLEM_QUEUE_FORGEABLE, q->instance);
    }
}

static void say_incomplete(struct queue_feed *q)
{
    const struct child *c = &q->child;
    log_warn(
        "event=feed.queue_listing_failed message=MQ-FEED-QUEUE-SWEEP instance=%s exit=%lld "
        "signal=%d timed_out=%d bad_lines=%u items=%u error=\"%s\" then=\"nothing is closed\"",
        q->instance, (long long)c->exit_status, c->signal, c->timed_out, q->parser.bad,
        q->parser.items, c->error);
    problem_raise(q->world->problems, PROBLEM_QUEUE_SWEEP, q->instance, wall_ms(),
                  &(struct problem_facts){.cause = c->timed_out ? CAUSE_SILENT : CAUSE_NONE,
                                          .numbers = {c->deadline_ms}});
}

/* postqueue has ended: does Postfix run? */
static void say_down(struct queue_feed *q, bool down)
{
    struct problems *t = q->world->problems;
    const char *host = q->world->config->host;
    if (!down) {
        problem_clear(t, PROBLEM_QUEUE_DOWN, q->instance);
        return;
    }
    if (problem_find(t, PROBLEM_QUEUE_DOWN, q->instance) == NULL) {
        log_warn("event=feed.postfix_down message=MQ-FEED-QUEUE-DOWN instance=%s host=%s",
                 q->instance, host);
    }
    problem_clear(t, PROBLEM_QUEUE_SWEEP, q->instance); /* the stop may have cut a listing */
    problem_raise(t, PROBLEM_QUEUE_DOWN, q->instance, wall_ms(),
                  &(struct problem_facts){.names = {host}});
}

/* Half of the child's deadline has passed without any output. */
static void say_silent(struct queue_feed *q)
{
    bool settings = q->step == QUEUE_SETTINGS;
    uint64_t silent_ms = q->child.deadline_ms / 2;
    log_warn("event=feed.queue_child_silent message=%s instance=%s program=%s seconds=%llu",
             settings ? "MQ-FEED-QUEUE-POSTFIX" : "MQ-FEED-QUEUE-SWEEP", q->instance,
             settings ? "postconf" : "postqueue", (unsigned long long)silent_ms / 1000);
    problem_raise(q->world->problems, settings ? PROBLEM_QUEUE_POSTFIX : PROBLEM_QUEUE_SWEEP,
                  settings ? q->directory : q->instance, wall_ms(),
                  &(struct problem_facts){.cause = CAUSE_SILENT, .numbers = {silent_ms}});
}

static void say_wordless(struct queue_feed *q, bool wordless)
{
    struct problems *t = q->world->problems;
    const char *name = q->log_path[0] != '\0' ? q->log_path : "the journal";
    if (!wordless) {
        problem_clear(t, PROBLEM_QUEUE_WORDLESS, q->instance);
        return;
    }
    bool strange = q->log.strange > q->log.lines / 2;
    if (problem_find(t, PROBLEM_QUEUE_WORDLESS, q->instance) == NULL) {
        log_warn(
            "event=feed.queue_log_wordless message=MQ-FEED-QUEUE-WORDLESS instance=%s log=%s "
            "syslog_name=%s lines=%llu not_understood=%llu the_last=\"%s\"",
            q->instance, name, q->syslog_name, (unsigned long long)q->log.lines,
            (unsigned long long)q->log.strange, q->log.strange_line);
    }
    problem_raise(
        t, PROBLEM_QUEUE_WORDLESS, q->instance, wall_ms(),
        &(struct problem_facts){.cause = strange ? CAUSE_STRANGE : CAUSE_NONE,
                                .names = {name, strange ? q->log.strange_line : q->syslog_name}});
}

static void time_text(uint64_t ms, char out[24])
{
    struct tm tm;
    time_t t = (time_t)(ms / 1000);
    if (ms == 0 || gmtime_r(&t, &tm) == NULL || strftime(out, 24, "%Y-%m-%dT%H:%M:%SZ", &tm) == 0) {
        memcpy(out, "the start", sizeof("the start"));
    }
}

/* Lines of the log may have been missed, since about the last complete sweep. */
static void say_gap(struct queue_feed *q)
{
    const char *name = q->log_path[0] != '\0' ? q->log_path : "the journal";
    char from[24], to[24];
    time_text(q->complete_ms, from);
    time_text(wall_ms(), to);
    log_warn(
        "event=feed.queue_log_gap message=MQ-FEED-QUEUE-GAP instance=%s log=%s position=\"%s\" "
        "from=\"%s\" to=\"%s\"",
        q->instance, name, q->position, from, to);
    problem_raise(q->world->problems, PROBLEM_QUEUE_GAP, q->instance, wall_ms(),
                  &(struct problem_facts){.names = {name}, .numbers = {q->complete_ms, wall_ms()}});
}

/* ---- settings ---- */

static void settings_output(struct child *c, const uint8_t *data, size_t size)
{
    struct queue_feed *q = c->arg;
    size_t room = sizeof(q->settings_text) - 1 - q->settings_n;
    size_t n = size < room ? size : room;
    memcpy(q->settings_text + q->settings_n, data, n);
    q->settings_n += n;
}

/* Lines: syslog_name, maillog_file (empty: syslog), multi_instance_name (empty: the only one),
 * mail_owner. */
static bool take_settings(struct queue_feed *q)
{
    const struct feed_config *c = q->world->config;
    char *rest = q->settings_text;
    q->settings_text[q->settings_n] = '\0';
    char *name = strsep(&rest, "\n");
    char *file = rest == NULL ? NULL : strsep(&rest, "\n");
    char *instance = rest == NULL ? NULL : strsep(&rest, "\n");
    char *owner = rest == NULL ? NULL : strsep(&rest, "\n");
    if (instance == NULL || name[0] == '\0' || strlen(name) >= sizeof(q->syslog_name) ||
        strlen(instance) > QUEUE_INSTANCE_MAX) {
        return false;
    }
    memcpy(q->syslog_name, name, strlen(name) + 1);
    if (instance[0] != '\0') {
        memcpy(q->instance, instance, strlen(instance) + 1);
    }
    const struct passwd *account = owner == NULL ? NULL : getpwnam(owner);
    q->owner = account != NULL ? (int64_t)account->pw_uid : -1;
    const char *path = c->queue_log;
    if (strcmp(path, "journal") == 0) {
        path = "";
    } else if (path[0] == '\0') {
        bool device = strncmp(file, "/dev/", 5) == 0 && strncmp(file, "/dev/shm/", 9) != 0;
        path = file[0] == '/' && !device ? file : access(SYSTEM_LOG, R_OK) == 0 ? SYSTEM_LOG : "";
    }
    snprintf(q->log_path, sizeof(q->log_path), "%s", path);
    q->log_of_syslog =
        file[0] == '\0' || (strcmp(path, SYSTEM_LOG) == 0 && strcmp(file, path) != 0);
    return true;
}

static void settings_ended(struct child *c)
{
    struct queue_feed *q = c->arg;
    char why[CHILD_ERROR_MAX + 40];
    if (q->step != QUEUE_SETTINGS) {
        return;
    }
    if (!child_succeeded(c) || !take_settings(q)) {
        snprintf(why, sizeof(why), "postconf fails: %s", c->error);
        settings_problem(q, CAUSE_NONE, why);
        return;
    }
    if (q->world->name_taken(q->world->arg, q)) {
        snprintf(why, sizeof(why), "another one is named %s", q->instance);
        settings_problem(q, CAUSE_NAME_TAKEN, why);
        return;
    }
    problem_clear(q->world->problems, PROBLEM_QUEUE_POSTFIX, q->directory);
    log_info("event=feed.queue_instance instance=%s directory=%s syslog_name=%s log=%s",
             q->instance, q->directory, q->syslog_name,
             q->log_path[0] != '\0' ? q->log_path : "journal");
    q->step = QUEUE_LOAD;
    q->next_ms = 0;
}

/* The child may never end, because a process that waits for a disk survives SIGKILL. */
static void child_silent(struct child *c)
{
    struct queue_feed *q = c->arg;
    if (q->step < QUEUE_STOPPING && !queue_asks(q)) { /* else it waits for us */
        say_silent(q);
    }
}

static enum status start_child(struct queue_feed *q, const char *const argv[],
                               void (*output)(struct child *, const uint8_t *, size_t),
                               void (*ended)(struct child *))
{
    q->child.output = output;
    q->child.ended = ended;
    q->child.silent = child_silent;
    q->child.arg = q;
    enum status s =
        child_start(&q->child, q->world->loop, argv, q->world->config->queue_deadline_ms);
    if (s != OK) {
        log_error("event=feed.queue_no_memory instance=%s", q->instance);
    }
    return s;
}

static void start_settings(struct queue_feed *q)
{
    const char *const argv[] = {q->world->config->postconf,
                                "-c",
                                q->directory,
                                "-hx",
                                "syslog_name",
                                "maillog_file",
                                "multi_instance_name",
                                "mail_owner",
                                NULL};
    q->settings_n = 0;
    if (start_child(q, argv, settings_output, settings_ended) != OK) {
        try_later(q, QUEUE_SETTINGS);
    }
}

/* ---- loading ---- */

static void start_load(struct queue_feed *q)
{
    q->loaded = false;
    q->counters.loads++;
    clear_pieces(q);
    queue_table_clear(&q->table);
    q->gone_n = 0;
    buffer_clear(&q->items_after);
    queue_ask(q, QUEUE_ASK_QUEUE);
}

static void put_event(struct queue_feed *q, const struct maillog_event *e)
{
    if (queue_wire_event(&q->pieces, e) != OK) {
        log_error("event=feed.queue_event_lost instance=%s id=%s", q->instance, e->id);
        return;
    }
    q->counters.events++;
    q->pieces_events++;
}

static bool on_event(struct queue_log *l, const struct maillog_event *e);
static void close_timers(struct queue_feed *q);

static void on_log_stopped(struct queue_log *l)
{
    close_timers(l->arg);
}

/* The cluster has all events up to this position, or will never take them. */
static void log_reported(struct queue_feed *q)
{
    queue_log_position(&q->log, q->position_done);
    q->outcome_tries = 0;
}

static void look_for_gaps(struct queue_feed *q)
{
    uint64_t gaps = queue_log_gaps(&q->log), now = queue_now_ms(q);
    if (gaps > q->gaps_said) {
        say_gap(q);
        q->gap_until_ms = now + QUEUE_FEED_GAP_SAID_MS;
    } else if (q->gap_until_ms != 0 && now > q->gap_until_ms) {
        problem_clear(q->world->problems, PROBLEM_QUEUE_GAP, q->instance);
        q->gap_until_ms = 0;
    }
    q->gaps_said = gaps;
}

/* The log stays open for as long as the feed runs. Loading the table again does not move the
 * position, because the cluster has all that was reported. */
static enum status open_log(struct queue_feed *q)
{
    q->log.event = on_event;
    q->log.stopped = on_log_stopped;
    q->log.arg = q;
    enum status s =
        queue_log_open(&q->log, q->world->loop, q->log_path, q->world->config->journalctl, q->owner,
                       q->syslog_name, q->position);
    q->log_open = s == OK;
    if (s == OK) {
        snprintf(q->position_sent, sizeof(q->position_sent), "%s", q->position);
        log_reported(q);
        look_for_gaps(q);
    }
    return s;
}

static void loaded(struct queue_feed *q)
{
    q->loaded = true;
    if (!q->log_open) {
        open_log(q);
    }
    log_info("event=feed.queue_loaded instance=%s items=%u complete_ms=%llu", q->instance,
             q->table.used, (unsigned long long)q->complete_ms);
    q->step = QUEUE_WAIT;
    q->next_ms = queue_now_ms(q); /* the sweep begins when the log has no more */
    q->quiet = false;
}

/* ---- the log ---- */

static bool on_event(struct queue_log *l, const struct maillog_event *e)
{
    struct queue_feed *q = l->arg;
    if (e->kind == MAILLOG_DEFERRED || e->kind == MAILLOG_HELD) { /* the next sweep tells more */
        q->counters.deferred += e->kind == MAILLOG_DEFERRED;
        return true;
    }
    bool ends =
        e->kind == MAILLOG_REMOVED || e->kind == MAILLOG_DELETED || e->kind == MAILLOG_REQUEUED;
    bool known = queue_table_has(&q->table, e->id);
    struct maillog_event expired;
    if (known && e->kind == MAILLOG_REMOVED && queue_expired_find(&q->expired, e->id, &expired)) {
        put_event(q, &expired);
    }
    if (ends || (known && e->kind == MAILLOG_EXPIRED)) {
        queue_expired_forget(&q->expired, e->id);
    } else if (e->kind == MAILLOG_EXPIRED) {
        queue_expired_keep(&q->expired, e);
    }
    if (!known) {
        return true; /* it came and went between two sweeps */
    }
    put_event(q, e);
    if (ends) {
        q->gone_n -= queue_table_end_id(&q->table, e->id);
    }
    return q->pieces_events + 1 < QUEUE_WIRE_EVENTS_MAX && /* one line may be two events */
           q->pieces.size < QUEUE_WIRE_BYTES;
}

/* Reads until the log has no more for now, or there is enough for a command. */
static enum status read_log(struct queue_feed *q)
{
    enum status s = OK;
    uint64_t before = q->log.lines;
    q->quiet = false;
    for (unsigned i = 0; i < QUEUE_FEED_READS_MAX && s == OK && !q->quiet; i++) {
        s = queue_log_poll(&q->log, queue_now_ms(q), wall_ms() / 1000);
        q->quiet = q->log.lines == before || s != OK;
        before = q->log.lines;
        if (q->pieces_events > 0 && !q->quiet) {
            break;
        }
    }
    return s;
}

static void poll_log(struct queue_feed *q)
{
    uint64_t now = queue_now_ms(q);
    enum status s = q->log_open ? OK : open_log(q);
    s = s == OK ? read_log(q) : s;
    say_log(q, s);
    if (!q->log_open) {
        q->quiet = true;
        return;
    }
    say_forgeable(q);
    look_for_gaps(q);
    queue_log_position(&q->log, q->position);
    bool moved = strcmp(q->position, q->position_sent) != 0;
    if (q->pieces_events > 0 || (moved && now > q->position_ms + QUEUE_FEED_POSITION_MS)) {
        queue_ask(q, QUEUE_ASK_OUTCOME);
    }
}

/* A log that always has more (a queue that drains) puts off a sweep for one interval and no
 * longer. */
static bool sweep_due(const struct queue_feed *q)
{
    uint64_t now = queue_now_ms(q);
    return now >= q->next_ms &&
           (q->quiet || now >= q->next_ms + q->world->config->queue_interval_ms);
}

static void outcome_answered(struct queue_feed *q)
{
    clear_pieces(q);
    log_reported(q);
    snprintf(q->position_sent, sizeof(q->position_sent), "%s", q->position);
    q->position_ms = queue_now_ms(q);
    if (q->loaded && !sweep_due(q)) {
        poll_log(q);
    }
}

/* Reads and reports the same lines again. If the cluster still refuses them, they are skipped. The
 * items that they end are in the table again once that is loaded, and later sweeps miss them. */
static void outcome_gave_up(struct queue_feed *q)
{
    clear_pieces(q);
    q->loaded = false;
    if (++q->outcome_tries < QUEUE_FEED_OUTCOME_TRIES) {
        queue_log_again(&q->log, q->position_done);
        return;
    }
    log_warn("event=feed.queue_outcomes_lost instance=%s from=\"%s\" to=\"%s\"", q->instance,
             q->position_done, q->position);
    log_reported(q);
}

/* ---- the listing ---- */

/* The rest of postqueue's output is not read. */
static void cut_listing(struct queue_feed *q)
{
    q->step = QUEUE_CUT;
    if (child_active(&q->child)) {
        child_kill(&q->child); /* its end ends the sweep */
    }
}

static bool page_full(const struct queue_feed *q)
{
    return q->pieces_items >= QUEUE_WIRE_ITEMS_MAX || q->pieces.size >= QUEUE_WIRE_BYTES;
}

/* Is this a new item that need not be reported? Either it has no recipient left: Postfix is about
 * to remove it, and the log has told what became of them. Or pickup takes it in a moment. */
static bool passes_by(const struct queue_feed *q, const struct postqueue_item *item)
{
    if (item->state == MQ__QUEUE_ITEM__STATE__MAILDROP) {
        return item->arrival + MAILDROP_AGE_S > q->sweep_ms / 1000;
    }
    return item->recipients_n == 0 && item->recipients_omitted == 0 &&
           item->state != MQ__QUEUE_ITEM__STATE__CORRUPT;
}

/* An administrator may hold a message for weeks, so it does not count as the oldest. */
static void tally(struct queue_tally *t, const struct postqueue_item *item)
{
    t->messages++;
    t->deferred += item->state == MQ__QUEUE_ITEM__STATE__DEFERRED;
    if (item->state != MQ__QUEUE_ITEM__STATE__HOLD &&
        (t->oldest == 0 || item->arrival < t->oldest)) {
        t->oldest = item->arrival;
    }
}

static bool on_item(struct postqueue *p, const struct postqueue_item *item)
{
    struct queue_feed *q = p->arg;
    uint64_t content = queue_content_of(item);
    struct queue_entry *e = queue_table_find(&q->table, item->id, item->arrival);
    tally(&q->listing, item);
    if (e != NULL && e->content == content && e->missing == 0 && !e->gone && !e->ended) {
        e->seen = q->sweep;
        return true;
    }
    if ((e == NULL || e->ended) && passes_by(q, item)) {
        return true;
    }
    enum status s = queue_table_put(&q->table, item->id, item->arrival, &e);
    s = s == OK ? queue_wire_item(&q->pieces, item) : s;
    if (s != OK) {
        cut_listing(q); /* this item is not reported, so the sweep is not complete */
        problem_raise(q->world->problems, PROBLEM_QUEUE_FULL, q->instance, wall_ms(),
                      &(struct problem_facts){.numbers = {QUEUE_TABLE_MAX}});
        return false;
    }
    q->gone_n -= e->gone ? 1 : 0;
    e->gone = e->ended = false;
    e->content = content;
    e->seen = q->sweep;
    e->missing = 0;
    q->counters.changed++;
    q->pieces_items++;
    return !page_full(q);
}

static void listing_output(struct child *c, const uint8_t *data, size_t size)
{
    struct queue_feed *q = c->arg;
    if (q->step != QUEUE_LISTING) {
        return;
    }
    size_t used = postqueue_input(&q->parser, (const char *)data, size);
    if (q->step != QUEUE_LISTING || !page_full(q)) {
        return;
    }
    memcpy(q->rest, data + used, size - used);
    q->rest_at = 0;
    q->rest_n = size - used;
    child_pause(c);
    queue_ask(q, QUEUE_ASK_PAGE);
}

/* Reads the rest of the output that came with the last page. Then postqueue may go on. */
static void listing_goes_on(struct queue_feed *q)
{
    const char *rest = (const char *)q->rest;
    q->rest_at += postqueue_input(&q->parser, rest + q->rest_at, q->rest_n - q->rest_at);
    if (q->step != QUEUE_LISTING) {
        return;
    }
    if (page_full(q)) {
        queue_ask(q, QUEUE_ASK_PAGE);
        return;
    }
    q->rest_at = q->rest_n = 0;
    child_resume(&q->child);
}

static void next_missing_page(struct queue_feed *q)
{
    struct queue_entry *e = NULL;
    while (q->pieces_missing < QUEUE_WIRE_MISSING_MAX &&
           (e = queue_table_next(&q->table, &q->missing_at)) != NULL) {
        if (e->seen == q->sweep || e->gone || e->arrival >= q->sweep_ms / 1000) {
            continue;
        }
        if (queue_wire_missing(&q->pieces, e->id, e->arrival) != OK) {
            queue_gave_up(q);
            return;
        }
        e->missing++;
        q->pieces_missing++;
        q->counters.missing++;
    }
    q->step = e == NULL ? QUEUE_LAST_PAGE : QUEUE_MISSING;
    queue_ask(q, QUEUE_ASK_PAGE);
}

/* The items that were listed before the cut are reported, and none is closed. */
static void end_cut_listing(struct queue_feed *q)
{
    if (child_active(&q->child) || queue_asks(q)) {
        return;
    }
    if (q->pieces_items > 0 && q->loaded) {
        queue_ask(q, QUEUE_ASK_PAGE);
    } else {
        end_sweep(q, false);
    }
}

static void listing_ended(struct child *c)
{
    struct queue_feed *q = c->arg;
    bool whole = child_succeeded(c) && postqueue_end(&q->parser);
    /* "Queue report unavailable - mail system is down". Root reads the queue all the same. */
    bool down = strstr(c->error, "ail system is down") != NULL;
    if (q->step == QUEUE_LISTING) {
        q->step = whole ? QUEUE_MISSING : QUEUE_CUT;
        say_down(q, down);
        if (!whole && !down) {
            say_incomplete(q);
        }
    }
    if (q->step < QUEUE_STOPPING) {
        move_on(q);
    }
}

static void start_listing(struct queue_feed *q)
{
    const char *const argv[] = {q->world->config->postqueue, "-c", q->directory, "-j", NULL};
    uint64_t now = wall_ms();
    q->step = QUEUE_LISTING;
    q->sweep = q->sweep + 1 == 0 ? 1 : q->sweep + 1;
    q->sweep_ms = now > q->sweep_ms ? now : q->sweep_ms + 1;
    q->sweep_started_ms = queue_now_ms(q);
    q->page = 0;
    q->missing_at = 0;
    q->rest_at = q->rest_n = 0;
    q->counters.sweeps++;
    q->listing = (struct queue_tally){0};
    clear_pieces(q);
    q->parser.on_item = on_item;
    q->parser.arg = q;
    postqueue_begin(&q->parser);
    if (start_child(q, argv, listing_output, listing_ended) != OK) {
        end_sweep(q, false);
    }
}

static void end_sweep(struct queue_feed *q, bool complete)
{
    uint64_t now = queue_now_ms(q), interval_ms = q->world->config->queue_interval_ms;
    uint64_t due = q->sweep_started_ms + interval_ms;
    const struct queue_counters *n = &q->counters;
    clear_pieces(q);
    q->step = QUEUE_WAIT;
    q->quiet = false;
    q->next_ms = due > now + QUEUE_FEED_TICK_MS ? due : now + QUEUE_FEED_TICK_MS;
    q->counters.incomplete += complete ? 0 : 1;
    if (complete) {
        problem_clear(q->world->problems, PROBLEM_QUEUE_SWEEP, q->instance);
        problem_clear(q->world->problems, PROBLEM_QUEUE_FULL, q->instance);
        problem_clear(q->world->problems, PROBLEM_QUEUE_REFUSED, q->instance);
    }
    log_info(
        "event=feed.queue_status instance=%s complete=%d took_ms=%llu listed=%u open=%u "
        "sweeps=%llu incomplete=%llu changed=%llu missing=%llu events=%llu deferred=%llu "
        "loads=%llu lines=%llu",
        q->instance, complete, (unsigned long long)(now - q->sweep_started_ms), q->parser.items,
        q->table.used, (unsigned long long)n->sweeps, (unsigned long long)n->incomplete,
        (unsigned long long)n->changed, (unsigned long long)n->missing,
        (unsigned long long)n->events, (unsigned long long)n->deferred,
        (unsigned long long)n->loads, (unsigned long long)q->log.lines);
}

/* Keeps the items that this sweep has closed in the cluster, so that the log can still say how they
 * ended. An item goes at once if the log has said that already, or if there is no room. */
static void mark_gone(struct queue_feed *q)
{
    uint32_t at = 0, vanished = 0;
    struct queue_entry *e;
    while ((e = queue_table_next(&q->table, &at)) != NULL) {
        if (e->missing < 2 || e->gone) {
            continue;
        }
        vanished += e->ended ? 0 : 1;
        if (e->ended || q->gone_n == QUEUE_GONE_MAX) {
            queue_table_remove(&q->table, e);
            continue;
        }
        e->gone = true;
        e->missing = 0;
        q->gone_n++;
    }
    uint64_t lines = q->log.ours + q->counters.events; /* a transport may have its own name */
    say_wordless(q, queue_silence_sweep(&q->silence, lines, vanished));
}

static void end_complete_sweep(struct queue_feed *q)
{
    q->complete_ms = q->sweep_ms;
    q->listed = q->listing;
    q->listed.end_ms = queue_now_ms(q);
    mark_gone(q);
    end_sweep(q, true);
}

static void page_answered(struct queue_feed *q)
{
    q->page++;
    clear_pieces(q);
    if (q->loaded) {
        move_on(q);
    } else {
        queue_gave_up(q);
    }
}

/* ---- answers ---- */

void queue_answered(struct queue_feed *q)
{
    switch (q->ask.kind) {
        case QUEUE_ASK_QUEUE:
            queue_ask(q, QUEUE_ASK_ITEMS);
            break;
        case QUEUE_ASK_ITEMS:
            loaded(q);
            break;
        case QUEUE_ASK_PAGE:
            page_answered(q);
            break;
        case QUEUE_ASK_OUTCOME:
            outcome_answered(q);
            break;
        default:
            break;
    }
}

void queue_gave_up(struct queue_feed *q)
{
    if (q->step > QUEUE_WAIT) {
        q->loaded = false;
        cut_listing(q);
        end_cut_listing(q);
        return;
    }
    if (q->ask.kind == QUEUE_ASK_OUTCOME || q->pieces_events > 0) { /* or the lease for them */
        outcome_gave_up(q);
    }
    try_later(q, QUEUE_LOAD);
}

/* ---- the end ---- */

static void on_timer_closed(uv_handle_t *h)
{
    struct queue_feed *q = h->data;
    ask_close(&q->ask);
}

static void close_timers(struct queue_feed *q)
{
    uv_close((uv_handle_t *)&q->timer, on_timer_closed);
}

static void release_lease(struct queue_feed *q)
{
    q->step = QUEUE_RELEASING;
    if (q->lease.held && uplink_ready(q->world->uplink)) {
        queue_ask(q, QUEUE_ASK_RELEASE);
    }
}

static void close_log(struct queue_feed *q)
{
    q->step = QUEUE_CLOSING;
    if (q->log_open) {
        queue_log_stop(&q->log);
    } else {
        close_timers(q);
    }
}

/* ---- what comes next ---- */

static void wait_step(struct queue_feed *q)
{
    bool up = uplink_ready(q->world->uplink);
    if (!q->loaded) {
        q->step = QUEUE_LOAD;
        q->next_ms = 0;
    } else if (up && !ask_lease_enough(&q->ask)) {
        queue_ask(q, q->lease.held ? ASK_RENEW : ASK_ACQUIRE);
    } else if (up && sweep_due(q)) {
        start_listing(q);
    } else if (up) {
        poll_log(q);
    }
}

/* A page is answered, postqueue has ended, or it is time to look. */
static void move_on(struct queue_feed *q)
{
    bool due = queue_now_ms(q) >= q->next_ms;
    switch (q->step) {
        case QUEUE_SETTINGS:
            if (due) {
                start_settings(q);
            }
            break;
        case QUEUE_LOAD:
            if (due && uplink_ready(q->world->uplink)) {
                start_load(q);
            }
            break;
        case QUEUE_WAIT:
            wait_step(q);
            break;
        case QUEUE_LISTING:
            listing_goes_on(q);
            break;
        case QUEUE_CUT:
            end_cut_listing(q);
            break;
        case QUEUE_MISSING:
            next_missing_page(q);
            break;
        case QUEUE_LAST_PAGE:
            end_complete_sweep(q);
            break;
        case QUEUE_STOPPING:
            release_lease(q);
            break;
        case QUEUE_RELEASING:
            close_log(q);
            break;
        case QUEUE_CLOSING:
            break;
    }
}

static void on_tick(uv_timer_t *t)
{
    struct queue_feed *q = t->data;
    if (!queue_asks(q) && !child_active(&q->child)) {
        move_on(q);
    }
}

enum status queue_feed_start(struct queue_feed *q, struct queue_world *world, const char *directory)
{
    const char *name = strrchr(directory, '/');
    name = name == NULL ? directory : name + 1;
    if (strlen(name) > QUEUE_INSTANCE_MAX || strlen(directory) >= sizeof(q->directory) ||
        name[0] == '\0') {
        return STATUS_INVALID;
    }
    q->world = world;
    snprintf(q->directory, sizeof(q->directory), "%s", directory);
    snprintf(q->instance, sizeof(q->instance), "%s", name);
    snprintf(q->user, sizeof(q->user), "queue/%s", world->config->host);
    queue_table_init(&q->table);
    buffer_init(&q->items_after, 0);
    buffer_init(&q->pieces, QUEUE_WIRE_BYTES_MAX);
    q->log.file.fd = -1;
    queue_ask_init(q);
    must(uv_timer_init(world->loop, &q->timer) == 0);
    q->timer.data = q;
    must(uv_timer_start(&q->timer, on_tick, 0, QUEUE_FEED_TICK_MS) == 0);
    return OK;
}

void queue_feed_stop(struct queue_feed *q)
{
    if (q->step < QUEUE_STOPPING) {
        q->step = QUEUE_STOPPING;
        ask_give_up(&q->ask);
        child_kill(&q->child);
    }
}

void queue_feed_deinit(struct queue_feed *q)
{
    queue_table_deinit(&q->table);
    buffer_deinit(&q->items_after);
    buffer_deinit(&q->pieces);
    buffer_deinit(&q->log.pending);
}

bool queue_feed_finished(const struct queue_feed *q)
{
    return q->counters.sweeps > q->counters.incomplete && q->step == QUEUE_WAIT && q->quiet &&
           !queue_asks(q);
}
