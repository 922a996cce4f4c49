/* What a queue feed has to complain of, said once in the log and for as long as it lasts in
 * `clusterctl status`. */
#include <string.h>
#include <time.h>

#include "base/clock.h"
#include "base/log_line.h"
#include "node/feed/queue/queue_feed_internal.h"

static uint64_t wall_ms(void)
{
    return clock_wall_ms(&clock_system);
}

void queue_say_settings(struct queue_feed *q, enum trouble_cause cause, const char *why)
{
    struct troubles *t = q->world->troubles;
    if (trouble_find(t, TROUBLE_QUEUE_POSTFIX, q->directory) == NULL) {
        log_error("event=feed.queue_left_out message=MQ-FEED-QUEUE-POSTFIX directory=%s why=\"%s\"",
                  q->directory, why);
    }
    trouble_raise(t, TROUBLE_QUEUE_POSTFIX, q->directory, wall_ms(),
                  &(struct trouble_facts){.cause = cause, .names = {q->instance}});
}

void queue_say_log(struct queue_feed *q, enum status s)
{
    const char *name = q->log_path[0] != '\0' ? q->log_path : "journalctl";
    bool absent = s == OK && !q->log.journal && q->log.file.fd < 0;
    if (s == OK && !absent) {
        if (trouble_clear(q->world->troubles, TROUBLE_QUEUE_LOG, q->instance)) {
            log_info("event=feed.queue_log_read instance=%s log=%s", q->instance, name);
        }
        return;
    }
    s = absent ? STATUS_NOT_FOUND : s;
    if (trouble_find(q->world->troubles, TROUBLE_QUEUE_LOG, q->instance) == NULL) {
        log_warn(
            "event=feed.queue_log_unreadable message=MQ-FEED-QUEUE-LOG instance=%s log=%s "
            "why=\"%s\"",
            q->instance, name, status_text(s));
    }
    trouble_raise(q->world->troubles, TROUBLE_QUEUE_LOG, q->instance, wall_ms(),
                  &(struct trouble_facts){.names = {name}, .numbers = {s}});
}

void queue_say_incomplete(struct queue_feed *q)
{
    const struct child *c = &q->child;
    log_warn(
        "event=feed.queue_listing_failed message=MQ-FEED-QUEUE-SWEEP instance=%s exit=%lld "
        "signal=%d timed_out=%d bad_lines=%u items=%u error=\"%s\" then=\"nothing is closed\"",
        q->instance, (long long)c->exit_status, c->signal, c->timed_out, q->parser.bad,
        q->parser.items, c->error);
    trouble_raise(q->world->troubles, TROUBLE_QUEUE_SWEEP, q->instance, wall_ms(),
                  &(struct trouble_facts){.cause = c->timed_out ? CAUSE_SILENT : CAUSE_NONE,
                                          .numbers = {c->deadline_ms}});
}

void queue_say_down(struct queue_feed *q, bool down)
{
    struct troubles *t = q->world->troubles;
    const char *host = q->world->config->host;
    if (!down) {
        trouble_clear(t, TROUBLE_QUEUE_DOWN, q->instance);
        return;
    }
    if (trouble_find(t, TROUBLE_QUEUE_DOWN, q->instance) == NULL) {
        log_warn("event=feed.postfix_down message=MQ-FEED-QUEUE-DOWN instance=%s host=%s",
                 q->instance, host);
    }
    trouble_clear(t, TROUBLE_QUEUE_SWEEP, q->instance); /* the stop may have cut a listing */
    trouble_raise(t, TROUBLE_QUEUE_DOWN, q->instance, wall_ms(),
                  &(struct trouble_facts){.names = {host}});
}

/* Its deadline is half over, and it has neither ended nor said anything. */
void queue_say_silent(struct queue_feed *q)
{
    bool settings = q->step == QUEUE_SETTINGS;
    uint64_t silent_ms = q->child.deadline_ms / 2;
    log_warn("event=feed.queue_child_silent message=%s instance=%s program=%s seconds=%llu",
             settings ? "MQ-FEED-QUEUE-POSTFIX" : "MQ-FEED-QUEUE-SWEEP", q->instance,
             settings ? "postconf" : "postqueue", (unsigned long long)silent_ms / 1000);
    trouble_raise(q->world->troubles, settings ? TROUBLE_QUEUE_POSTFIX : TROUBLE_QUEUE_SWEEP,
                  settings ? q->directory : q->instance, wall_ms(),
                  &(struct trouble_facts){.cause = CAUSE_SILENT, .numbers = {silent_ms}});
}

void queue_say_wordless(struct queue_feed *q, bool wordless)
{
    struct troubles *t = q->world->troubles;
    const char *name = q->log_path[0] != '\0' ? q->log_path : "the journal";
    if (!wordless) {
        trouble_clear(t, TROUBLE_QUEUE_WORDLESS, q->instance);
        return;
    }
    bool strange = q->log.strange > q->log.lines / 2;
    if (trouble_find(t, TROUBLE_QUEUE_WORDLESS, q->instance) == NULL) {
        log_warn(
            "event=feed.queue_log_wordless message=MQ-FEED-QUEUE-WORDLESS instance=%s log=%s "
            "syslog_name=%s lines=%llu not_understood=%llu the_last=\"%s\"",
            q->instance, name, q->syslog_name, (unsigned long long)q->log.lines,
            (unsigned long long)q->log.strange, q->log.strange_line);
    }
    trouble_raise(
        t, TROUBLE_QUEUE_WORDLESS, q->instance, wall_ms(),
        &(struct trouble_facts){.cause = strange ? CAUSE_STRANGE : CAUSE_NONE,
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

void queue_say_gap(struct queue_feed *q)
{
    const char *name = q->log_path[0] != '\0' ? q->log_path : "the journal";
    char from[24], to[24];
    time_text(q->complete_ms, from);
    time_text(wall_ms(), to);
    log_warn(
        "event=feed.queue_log_gap message=MQ-FEED-QUEUE-GAP instance=%s log=%s position=\"%s\" "
        "from=\"%s\" to=\"%s\"",
        q->instance, name, q->position, from, to);
    trouble_raise(q->world->troubles, TROUBLE_QUEUE_GAP, q->instance, wall_ms(),
                  &(struct trouble_facts){.names = {name}, .numbers = {q->complete_ms, wall_ms()}});
}

void queue_forget_gap(struct queue_feed *q)
{
    trouble_clear(q->world->troubles, TROUBLE_QUEUE_GAP, q->instance);
}
