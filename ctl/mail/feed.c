/* clusterctl feed list, show: the last status that each feed on a mail host reported. A node that
 * has just started learns of a silent feed from the other nodes. The newest report wins. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/suggestion.h"
#include "ctl/cluster/status.h"
#include "proto/mail_sums.h"
#include "proto/record_age.h"
#include "proto/words.h"

static json_t *problem_json(const Mq__FeedProblem *t)
{
    struct words words;
    words_of_problem(t, &words);
    return json_pack("{s:o, s:o, s:o, s:o, s:o}", "id", json_text(words.id), "object",
                     json_text_or_null(t->object), "since", json_time(t->since_ms), "text",
                     json_text(words.text), "hint", json_text_or_null(words.hint));
}

static json_t *shadows_json(const Mq__HostShadows *h)
{
    return h == NULL
               ? json_null()
               : json_pack("{s:s, s:b, s:b, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "mode",
                           words_shadow_mode(h->mode), "captures", h->captures, "paired", h->paired,
                           "unprotected", json_count(h->unprotected), "protected_up_to",
                           json_time(h->protected_ms), "own", json_count(h->own), "of_partner",
                           json_count(h->of_partner), "bytes", json_count(h->bytes), "raw_bytes",
                           json_count(h->raw_bytes), "replays_left", json_count(h->replays_left),
                           "deferrals", json_count(h->deferrals));
}

static json_t *feed_json(const Mq__FeedView *feed)
{
    const Mq__FeedStatus *f = feed->status;
    json_t *problems = json_array();
    for (size_t i = 0; i < f->n_problems; i++) {
        json_array_append_new(problems, problem_json(f->problems[i]));
    }
    return json_pack(
        "{s:o, s:o, s:o, s:o, s:o, s:o, s:b, s:b, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, "
        "s:b, s:o, s:o, s:b, s:o}",
        "host", json_text(f->host), "site", json_text(f->site), "store",
        json_text_or_null(f->store), "version", json_text(f->version), "node",
        json_text(feed->node), "age_seconds", json_seconds(true, feed->age_ms), "silent",
        feed->silent, "stopped", f->stopping, "started", json_time(f->started_ms), "users",
        json_count(f->users), "users_pending", json_count(f->users_pending), "mailboxes",
        json_count(f->mailboxes), "sweep_end", json_time(f->sweep_end_ms), "sweep_took_seconds",
        json_seconds(f->sweep_end_ms != 0, f->sweep_took_ms), "sweep_interval_seconds",
        json_seconds(true, f->sweep_interval_ms), "pending_since", json_time(f->pending_since_ms),
        "problems", problems, "more_problems", f->more_problems, "copy_to",
        json_text_or_null(f->copy_to), "mode", json_text(words_mode(f->mode)), "can_route",
        f->can_route, "shadows", shadows_json(f->shadows));
}

static const char *ago(uint64_t at_ms, uint64_t now_ms, char span[SPAN_TEXT_SIZE])
{
    return at_ms == 0 ? "-" : age_format(now_ms, at_ms, span);
}

static const struct column columns[] = {{"HOST", "host", AS_IS},
                                        {"SITE", "site", AS_IS},
                                        {"STORE", "store", OR_DASH},
                                        {"NODE", "node", AS_IS},
                                        {"HEARD", "age_seconds", AS_SPAN},
                                        {"USERS", "users", AS_IS},
                                        {"PENDING", "users_pending", AS_IS},
                                        {"MAILBOXES", "mailboxes", AS_IS},
                                        {"SWEPT", NULL, AS_IS},
                                        {"WAITING", NULL, AS_IS},
                                        {"PROBLEMS", NULL, AS_IS},
                                        {0}};

static void feed_row(const Mq__FeedView *feed, uint64_t now_ms, struct screen *s)
{
    const Mq__FeedStatus *f = feed->status;
    char a[SPAN_TEXT_SIZE];
    screen_row(s, feed_json(feed));
    if (f->stopping || feed->silent) {
        screen_cell(s, "HEARD", "%s %s", f->stopping ? "stopped" : "SILENT",
                    span_format(feed->age_ms, a));
    }
    screen_cell(s, "SWEPT", "%s", ago(f->sweep_end_ms, now_ms, a));
    screen_cell(s, "WAITING", "%s", ago(f->pending_since_ms, now_ms, a));
    screen_cell(s, "PROBLEMS", "%zu%s", f->n_problems, f->more_problems ? "+" : "");
}

static enum status conclude(struct ctl *c, enum severity severity)
{
    c->screen.code = status_exit_code(c->view, severity);
    c->screen.severity = c->view->quorum ? severity : c->screen.severity;
    return OK;
}

enum status run_feed_list(struct ctl *c)
{
    enum severity severity = SEVERITY_OK;
    unsigned silent = 0;
    if (status_fetch(c, STATUS_EXPLAIN_NOTHING) != OK) {
        return c->error.status;
    }
    struct screen *s = status_screen(c, "feeds");
    screen_table(s, "feeds", columns);
    for (size_t i = 0; i < c->view->said->n_feeds; i++) {
        const Mq__FeedView *f = c->view->said->feeds[i];
        severity = severity_higher(severity, status_feed(c->view, i, s));
        silent += f->silent ? 1 : 0;
        feed_row(f, clock_wall_ms(&clock_system), s);
    }
    if (c->view->quorum) {
        screen_summary(s, "%s, %u silent", COUNT(s->rows_n, "feed", "feeds"), silent);
    }
    if (s->rows_n == 0) {
        screen_note(s,
                    "no feed has spoken in the last day. What to do: start mailfeed on "
                    "the mail hosts");
    }
    return conclude(c, severity);
}

static void show_store(const Mq__FeedStatus *f, uint64_t now_ms, struct screen *s)
{
    char a[SPAN_TEXT_SIZE], b[SPAN_TEXT_SIZE];
    screen_line(s, "  %s with %s", COUNT(f->users, "user", "users"),
                COUNT(f->mailboxes, "mailbox", "mailboxes"));
    if (f->sweep_end_ms != 0) {
        screen_line(s,
                    "  last complete look at all mailboxes %s ago; it took %s, and there is one "
                    "every %" PRIu64 " s",
                    ago(f->sweep_end_ms, now_ms, a), span_format(f->sweep_took_ms, b),
                    f->sweep_interval_ms / 1000);
    } else {
        screen_line(s, "  no complete look at all mailboxes yet");
    }
    if (f->users_pending > 0) {
        screen_line(s, "  %s changes that are not reported yet, the oldest for %s",
                    COUNT(f->users_pending, "user has", "users have"),
                    ago(f->pending_since_ms, now_ms, a));
    } else {
        screen_line(s, "  all changes that it knows are reported");
    }
    if (f->copy_to[0] == '\0') {
        screen_line(s, "  its mail is not copied");
    } else {
        const char *third = mail_sums_third(f);
        screen_line(s, "  copies its mail to store %s%s%s", f->copy_to,
                    third != NULL ? ", and also to " : "", third != NULL ? third : "");
        screen_line(s, "  mode %s. %s", words_mode(f->mode),
                    f->can_route ? "It has passed the trial of its routing"
                                 : "It has not passed the trial of its routing, which also needs "
                                   "the other hosts (docs/failover.md)");
    }
}

static void show_shadows(const Mq__HostShadows *h, struct screen *s)
{
    char size[SPAN_TEXT_SIZE];
    screen_line(s,
                "  shadow %s: it has %" PRIu64 " of its own and %" PRIu64 " of its partner, in %s",
                words_shadow_mode(h->mode), h->own, h->of_partner, size_format(h->bytes, size));
    screen_line(s, "  accepted messages that only this host has: %s",
                COUNT_IF_KNOWN(h->unprotected, h->protected_ms == 0));
    if (h->deferrals > 0) {
        screen_line(s, "  it has answered %s with 451 since its start",
                    COUNT(h->deferrals, "message", "messages"));
    }
    if (h->replays_left > 0) {
        screen_line(s, "  %" PRIu64 " of %s left to replay", h->replays_left,
                    COUNT(h->replays_total, "message is", "messages are"));
    }
}

static void show_feed(const Mq__FeedView *feed, uint64_t now_ms, struct screen *s)
{
    const Mq__FeedStatus *f = feed->status;
    char a[SPAN_TEXT_SIZE], name[TEXT_NAME_SIZE];
    bool has_store = f->store[0] != '\0';
    screen_line(s, "%s: %s%s, site %s, mailfeed %s, started %s ago", f->host,
                has_store ? "store " : "only Postfix", f->store, f->site, f->version,
                ago(f->started_ms, now_ms, a));
    screen_line(s, "  heard by %s %s ago%s", feed->node, span_format(feed->age_ms, a),
                f->stopping    ? ": it was stopped"
                : feed->silent ? ": SILENT"
                               : "");
    if (has_store) {
        show_store(f, now_ms, s);
    }
    if (f->queue != NULL && !feed->silent) {
        screen_line(s, "  %s in the queues of Postfix",
                    COUNT(f->queue->messages, "message", "messages"));
    }
    if (f->shadows != NULL && !feed->silent) {
        show_shadows(f->shadows, s);
    }
    for (size_t i = 0; i < f->n_problems; i++) {
        const Mq__FeedProblem *t = f->problems[i];
        struct words words;
        words_of_problem(t, &words);
        screen_line(s, "  %s %s%sfor %s: %s", words.id,
                    t->object[0] != '\0' ? text_name(t->object, name) : "",
                    t->object[0] != '\0' ? " " : "", ago(t->since_ms, now_ms, a), words.text);
        if (words.hint[0] != '\0') {
            screen_line(s, "    what to do: %s", words.hint);
        }
    }
    if (f->more_problems) {
        screen_line(s, "  and more problems: the log of the feed has them all");
    }
}

enum status run_feed_show(struct ctl *c)
{
    enum severity severity = SEVERITY_OK;
    struct suggestion near;
    const char *host = c->arguments.args[0];
    if (status_fetch(c, STATUS_EXPLAIN_NOTHING) != OK) {
        return c->error.status;
    }
    struct screen *s = status_screen(c, "feed");
    json_t *rows = json_array();
    screen_set(s, "feeds", rows);
    suggestion_init(&near, host != NULL ? host : "");
    for (size_t i = 0; i < c->view->said->n_feeds; i++) {
        const Mq__FeedView *f = c->view->said->feeds[i];
        suggestion_offer(&near, f->status->host);
        if (host == NULL || strcmp(f->status->host, host) == 0) {
            severity = severity_higher(severity, status_feed(c->view, i, s));
            show_feed(f, clock_wall_ms(&clock_system), s);
            json_array_append_new(rows, feed_json(f));
        }
    }
    if (json_array_size(rows) == 0) {
        return ctl_refuse(c, STATUS_NOT_FOUND, "no feed%s%s has spoken in the last day%s",
                          host != NULL ? " on " : "", host != NULL ? host : "",
                          suggestion_text(&near, ""));
    }
    return conclude(c, severity);
}
