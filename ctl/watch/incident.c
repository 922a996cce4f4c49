/* clusterctl incident list, show and close. The nodes open an incident, write its timeline, and say
 * when it is over (node/health/incident.h). A person closes it, after five checks. The report of
 * that is an entry of its own in the journal, so a node and a person never write the same one. */
#include <inttypes.h>
#include <limits.h>
#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "ctl/client/config.h"
#include "ctl/client/event_feed.h"
#include "ctl/client/journal.h"
#include "ctl/cluster/status.h"
#include "ctl/mail/home.h"
#include "ctl/mail/store.h"
#include "ctl/setup/init.h"
#include "ctl/watch/doctor.h"
#include "proto/record_age.h"
#include "proto/words.h"

#define LISTED        50u
#define BURST_MS_MAX  60000u
#define BURST_LOOK_MS 1000

struct record {
    Mq__Incident *incident; /* owned, as the report */
    json_t *report;         /* NULL: it is not closed */
};

static void record_free(struct record *r)
{
    mq__incident__free_unpacked(r->incident, NULL);
    json_decref(r->report);
}

static void take_incident(void *arg, const Mq__DictEntry *e)
{
    *(Mq__Incident **)arg = mq__incident__unpack(NULL, e->value.len, e->value.data);
}

/* Reads the incident that the argument names, or else the newest one. r->incident stays NULL if
 * there is none. */
static enum status record_read(struct ctl *c, struct record *r)
{
    char key[JOURNAL_KEY_SIZE] = JOURNAL_INCIDENTS;
    const char *given = c->arguments.args[0];
    uint64_t number;
    if (given != NULL && (!setting_parse_integer(given, &number) || number > UINT32_MAX)) {
        return ctl_usage(c, "%s is no number. clusterctl incident list shows the incidents", given);
    }
    if (given != NULL) {
        snprintf(key, sizeof(key), JOURNAL_INCIDENT, ~(uint32_t)number);
    }
    if (journal_each(c, key, 1, take_incident, &r->incident) != OK) {
        return c->error.status;
    }
    if (r->incident == NULL) {
        return given == NULL
                   ? OK
                   : ctl_refuse(c, STATUS_NOT_FOUND,
                                "there is no incident %s: clusterctl incident list", given);
    }
    snprintf(key, sizeof(key), JOURNAL_REPORT, r->incident->number);
    return journal_get(c, key, &r->report);
}

static uint64_t span_ms(uint64_t from_ms, uint64_t to_ms)
{
    return to_ms > from_ms ? to_ms - from_ms : 0;
}

static uint64_t lasted_ms(const Mq__Incident *i)
{
    return span_ms(i->began_ms, i->over_ms != 0 ? i->over_ms : clock_wall_ms(&clock_system));
}

static json_t *incident_json(const Mq__Incident *i, bool closed)
{
    bool away = i->away[0] != '\0';
    return json_pack(
        "{s:o, s:s, s:s, s:o, s:o, s:o, s:o, s:o, s:o, s:b, s:o, s:o, s:o, s:o}", "number",
        json_count(i->number), "state",
        i->over_ms == 0 ? "open"
        : closed        ? "closed"
                        : "over",
        "severity", severity_name(status_severity(i->severity)), "cause", json_text(i->cause),
        "began", json_time(i->began_ms), "over", json_time(i->over_ms), "lasted_seconds",
        json_seconds(true, lasted_ms(i)), "users", json_count(i->users), "served",
        json_time(i->served_ms), "users_sure", i->users_sure, "served_after_seconds",
        json_seconds(i->served_ms != 0, span_ms(i->began_ms, i->served_ms)), "stores_away",
        json_text_or_null(i->away), "messages_only_there", json_count_or_null(away, i->stranded),
        "reported_up_to", json_time(i->known_ms));
}

/* Without a majority, one node says what it has. */
static enum status find_node(struct ctl *c)
{
    struct options *o = &c->arguments.options;
    if (o->nodes.n == 0 && status_fetch_patiently(c) != OK) {
        return c->error.status;
    }
    o->local = o->local || (o->nodes.n == 0 && !c->view->quorum);
    return OK;
}

/* ---- list ---- */

struct listing {
    struct screen *s;
    json_t *closed; /* has the key of each report */
    unsigned open;
};

static void take_report_key(void *arg, const Mq__DictEntry *e)
{
    json_object_setn_new(arg, (const char *)e->key.data, e->key.len, json_true());
}

static void list_incident(void *arg, const Mq__DictEntry *e)
{
    char key[JOURNAL_KEY_SIZE], date[DATE_TEXT_SIZE];
    struct listing *l = arg;
    Mq__Incident *i;
    take_incident(&i, e);
    if (i != NULL) {
        snprintf(key, sizeof(key), JOURNAL_REPORT, i->number);
        screen_row(l->s, incident_json(i, json_object_get(l->closed, key) != NULL));
        screen_cell(l->s, "BEGAN", "%s", date_format(i->began_ms, date));
        l->open += i->over_ms == 0;
    }
    mq__incident__free_unpacked(i, NULL);
}

enum status run_incident_list(struct ctl *c)
{
    static const struct column columns[] = {
        {"NO", "number", AS_IS},   {"STATE", "state", AS_IS},
        {"BEGAN", NULL, AS_IS},    {"LASTED", "lasted_seconds", AS_SPAN},
        {"USERS", "users", AS_IS}, {"SERVED AFTER", "served_after_seconds", AS_SPAN | OR_DASH},
        {"CAUSE", "cause", AS_IS}, {0}};
    uint64_t limit = c->arguments.options.limit;
    if (find_node(c) != OK) {
        return c->error.status;
    }
    struct listing l = {.s = ctl_screen(c, "incidents"), .closed = json_object()};
    screen_table(l.s, "incidents", columns);
    enum status s = journal_each(c, JOURNAL_REPORTS, UINT64_MAX, take_report_key, l.closed);
    s = s == OK ? journal_each(c, JOURNAL_INCIDENTS, limit != 0 ? limit : LISTED, list_incident, &l)
                : s;
    screen_summary(l.s, "%s, %u open", COUNT(l.s->rows_n, "incident", "incidents"), l.open);
    json_decref(l.closed);
    return s;
}

/* ---- show ---- */

/* The console shows the same sentences. */
static void say(struct screen *s, const char *text)
{
    screen_line(s, "%s", text);
    json_array_append_new(json_object_get(s->data, "facts"), json_text(text));
}

static void show_cost(const Mq__Incident *i, struct screen *s)
{
    char text[800], span[SPAN_TEXT_SIZE], time[TIME_TEXT_SIZE];
    const char *users = COUNT(i->users, "user", "users");
    text_format(text, sizeof(text), "Cause: %s", i->cause);
    say(s, text);
    if (i->users == 0) {
        text_format(text, sizeof(text), "No user is known to have been without a mail server");
    } else if (i->served_ms == 0) {
        text_format(text, sizeof(text), "Up to %s %s no mail now", users,
                    !i->users_sure  ? "may have"
                    : i->users == 1 ? "has"
                                    : "have");
    } else {
        text_format(text, sizeof(text), "%s %s no mail. All were served again after %s, at %s",
                    users, i->users_sure ? "had" : "may have had",
                    span_format(span_ms(i->began_ms, i->served_ms), span),
                    time_format(i->served_ms, time));
    }
    say(s, text);
    if (i->away[0] != '\0') {
        bool any = i->stranded > 0;
        text_format(
            text, sizeof(text),
            "Left behind in store %s: %s%s%sall mail that came after %s. The queues of lost "
            "hosts stayed there, too. This mail is lost if those disks have not survived. "
            "While a site is away, clusterctl report lost-site SITE lists its mail",
            i->away, any ? "at most " : "", any ? COUNT(i->stranded, "message", "messages") : "",
            any ? " without a copy, and " : "",
            i->known_ms != 0 ? time_format(i->known_ms, time) : "an unknown time");
        say(s, text);
    }
}

/* steps: "OWNER: STEP; OWNER: STEP", which this cuts into pieces. */
static void show_phase(struct screen *s, const char *phase, char *steps, uint64_t due_ms)
{
    bool due = due_ms <= clock_wall_ms(&clock_system);
    for (char *step; (step = strsep(&steps, ";")) != NULL;) {
        step += strspn(step, " ");
        const char *owner = strstr(step, ": ") != NULL ? strsep(&step, ":") : "";
        step += strspn(step, " ");
        if (step[0] == '\0') {
            continue;
        }
        json_array_append_new(json_object_get(s->data, "steps"),
                              json_pack("{s:s, s:o, s:o, s:o, s:b}", "phase", phase, "owner",
                                        json_text_or_null(owner), "step", json_text(step), "from",
                                        json_time(due_ms), "due", due));
        if (due) {
            screen_line(s, "Due (%s): %s%s%s", phase, owner, owner[0] != '\0' ? ": " : "", step);
        }
    }
}

static enum status show_steps(struct ctl *c, const Mq__Incident *i, struct screen *s)
{
    static const struct {
        const char *name;
        uint64_t from_minutes;
    } phases[INCIDENT_PHASES] = {
        {"0-30 min", 0}, {"30 min-2 h", 30}, {"2-8 h", 120}, {"8-24 h", 480}};
    struct cluster_settings settings;
    enum status status = config_values(c, &settings);
    for (unsigned p = 0; status == OK && p < INCIDENT_PHASES; p++) {
        show_phase(s, phases[p].name, settings.steps[p],
                   i->began_ms + phases[p].from_minutes * 60000);
    }
    return status;
}

static void take_events(void *arg, const Mq__DictEntry *e)
{
    Mq__EventsView *v = mq__events_view__unpack(NULL, e->value.len, e->value.data);
    for (size_t i = 0; v != NULL && i < v->n_events; i++) {
        (void)event_list_add(arg, v->node, v->events[i]);
    }
    mq__events_view__free_unpacked(v, NULL);
}

static const char *kind_of(const struct event_row *row)
{
    static const char *const kinds[][2] = {
        {"MQ-EVENT-CHANGED", "command"},   {"MQ-EVENT-SETTING", "command"},
        {"MQ-EVENT-FAILOVER", "decision"}, {"MQ-EVENT-LEADER", "decision"},
        {"MQ-EVENT-STATUS", "status"},     {"MQ-EVENT-INCIDENT", "status"},
        {"MQ-EVENT-QUEUE", "decision"}};
    for (size_t i = 0; i < sizeof(kinds) / sizeof(*kinds); i++) {
        if (strcmp(row->id, kinds[i][0]) == 0) {
            return kinds[i][1];
        }
    }
    return "event";
}

static enum status show_timeline(struct ctl *c, const Mq__Incident *i, struct screen *s)
{
    char prefix[JOURNAL_KEY_SIZE], date[DATE_TEXT_SIZE];
    struct event_list list = {0};
    json_t *timeline = json_array();
    snprintf(prefix, sizeof(prefix), JOURNAL_EVENTS, i->number);
    enum status status = journal_each(c, prefix, UINT64_MAX, take_events, &list);
    event_list_order(&list);
    screen_line(s, "Timeline:");
    for (size_t k = 0; k < list.n; k++) {
        const struct event_row *row = &list.rows[k];
        json_t *event = event_row_json(row);
        json_object_set_new(event, "kind", json_string(kind_of(row)));
        json_array_append_new(timeline, event);
        screen_line(s, "  %s %-8s %s: %s", date_format(row->unix_ms, date), kind_of(row), row->node,
                    row->text);
    }
    screen_set(s, "timeline", timeline);
    event_list_free(&list);
    return status;
}

static void show_checks(json_t *five, struct screen *s)
{
    static const struct column columns[] = {
        {"CHECK", "check", AS_IS}, {"RESULT", "result", AS_IS}, {"VALUE", "value", AS_IS}, {0}};
    screen_table(s, "checks", columns);
    for (size_t k = 0; k < json_array_size(five); k++) {
        screen_row(s, json_incref(json_array_get(five, k)));
    }
}

static enum status show(struct ctl *c, const struct record *r)
{
    char date[DATE_TEXT_SIZE], span[SPAN_TEXT_SIZE], text[400];
    const Mq__Incident *i = r->incident;
    struct screen *s = ctl_screen(c, "incident");
    screen_set(s, "incident", i != NULL ? incident_json(i, r->report != NULL) : json_null());
    if (i == NULL) {
        screen_summary(s, "there has been no incident");
        return OK;
    }
    s->answer = true;
    s->verdict = i->over_ms == 0;
    s->severity = i->over_ms == 0 ? status_severity(i->severity) : SEVERITY_OK;
    screen_summary(
        s, "incident %u began at %s, and %s %s", i->number, date_format(i->began_ms, date),
        i->over_ms == 0 ? "has been open for" : "was over after", span_format(lasted_ms(i), span));
    screen_set(s, "facts", json_array());
    screen_set(s, "steps", json_array());
    show_cost(i, s);
    const char *name = json_string_value(json_object_get(r->report, "name"));
    screen_set(s, "signed_by", json_text_or_null(name));
    if (name != NULL) {
        text_format(text, sizeof(text), "Closed at %s, and signed by %s",
                    date_format(journal_time_ms(r->report), date), name);
        say(s, text);
        show_checks(json_object_get(r->report, "checks"), s);
    } else if (i->over_ms != 0) {
        screen_note(s, "next: clusterctl incident close %u --name 'YOUR NAME'", i->number);
    } else {
        screen_note(s, "It is over when all is well again. clusterctl status says what to do");
    }
    enum status status = i->over_ms == 0 ? show_steps(c, i, s) : OK;
    return status == OK ? show_timeline(c, i, s) : status;
}

enum status run_incident_show(struct ctl *c)
{
    struct record r = {0};
    enum status s = find_node(c);
    s = s == OK ? record_read(c, &r) : s;
    s = s == OK ? show(c, &r) : s;
    record_free(&r);
    return s;
}

/* ---- close ---- */

enum { OF_SMTP, OF_DNS, OF_LOGINS, OF_STORES, OF_SIGNATURE, FIVE };

/* A host must take logins if users live there, or if it says that it could. */
static bool must_log_in(const struct mail_sums *sums, const Mq__FeedView *feed)
{
    const Mq__FeedStatus *s = feed->status;
    return (s->probe != NULL && s->probe->has_user) ||
           (s->facts != NULL && mail_sums_store(sums, s->store).homes > 0);
}

/* Returns whether an answer may still come. */
static bool judge_logins(const Mq__StatusView *v, uint64_t burst, struct outcome *o)
{
    struct mail_sums sums;
    bool waits = false;
    mail_sums_read(v, &sums);
    *o = (struct outcome){0};
    for (size_t i = 0; i < v->n_feeds; i++) {
        const Mq__HostProbe *p = v->feeds[i]->status->probe;
        const char *host = v->feeds[i]->status->host;
        if (!must_log_in(&sums, v->feeds[i])) {
            continue;
        }
        if (p == NULL || !p->has_user) {
            outcome_note(o, CHECK_FAILED, host, "has no [probe] user");
        } else if (p->burst != burst) {
            outcome_note(o, CHECK_UNKNOWN, host, "has not answered");
            waits |= !v->feeds[i]->silent;
        } else {
            outcome_note(o, check_that(p->logins > 0 && p->logins_passed == p->logins), host,
                         "%u of %u in %.1f s", p->logins_passed, p->logins,
                         (double)p->logins_us / 1e6);
        }
    }
    return waits;
}

/* A hint may get lost, so each look repeats it. A feed tries each number once. */
static enum status try_logins(struct ctl *c, struct outcome *o)
{
    Mq__Touch touch = MQ__TOUCH__INIT;
    Mq__RequestHeader header = ctl_header(c, MQ__OP__OP_TOUCH, NULL, SHARD_DIRECTORY);
    uint64_t until_ms = caller_now_ms() + BURST_MS_MAX;
    enum status s;
    touch.burst = clock_wall_ms(&clock_system);
    do {
        ctl_doing(c, "a burst of logins");
        ctl_progress(c);
        s = ctl_call(c, &header, &touch.base, CALL_REPEAT);
        (void)poll(NULL, 0, s == OK ? BURST_LOOK_MS : 0);
        s = s == OK ? status_fetch_patiently(c) : s;
    } while (s == OK && judge_logins(c->view->said, touch.burst, o) && caller_now_ms() < until_ms);
    return s;
}

/* New mail is always on its way. But all mail from before the end of the incident must have its
 * copy, and each store must have reported since then. */
static void judge_store(const Mq__StatusView *v, const struct store_sum *x, uint64_t over_ms,
                        struct outcome *o)
{
    struct record_age age = record_age_of(v, x->store, x->complete_ms);
    if (age.state > RECORD_SLOW || x->complete_ms < over_ms) {
        outcome_note(o, CHECK_UNKNOWN, x->store, "has not reported all its mail lately");
    } else if (age.feed->status->copy_to[0] == '\0') {
        outcome_note(o, CHECK_FAILED, x->store, "has no partner");
    } else if (x->waiting_messages > 0 &&
               (x->waiting_ms <= over_ms || record_ms_since(v, x->waiting_ms) > v->delay_max_ms)) {
        outcome_note(o, CHECK_FAILED, x->store, "has %s without a copy",
                     COUNT(x->waiting_messages, "message", "messages"));
    } else if (x->diverged > 0 || record_feed_problem(age.feed->status, PROBLEM_DAMAGED) != NULL ||
               record_feed_problem(age.feed->status, PROBLEM_COPY) != NULL ||
               mail_sums_lag(v, x->store).ms > v->delay_max_ms) {
        outcome_note(o, CHECK_FAILED, x->store, "differs from another store");
    }
}

static enum status count_repair(void *arg, const struct subject *u, const Mq__LayoutShard *shard)
{
    (void)u;
    (void)shard;
    ++*(uint64_t *)arg;
    return OK;
}

static enum status judge_stores(struct ctl *c, uint64_t over_ms, struct outcome *o)
{
    struct store_sums sums;
    uint64_t repairs = 0;
    enum status s = store_sums_fetch(c, false, &sums);
    s = s == OK ? home_look_each(c, NULL, true, count_repair, &repairs) : s;
    for (unsigned i = 0; s == OK && i < sums.n; i++) {
        if (sums.of[i].mailboxes > 0) {
            judge_store(c->view->said, &sums.of[i], over_ms, o);
        }
    }
    if (repairs + sums.held_messages > 0) {
        outcome_note(o, CHECK_FAILED, "", "%s being repaired, and %s held",
                     COUNT(repairs, "user is", "users are"),
                     COUNT(sums.held_messages, "message is", "messages are"));
    }
    outcome_note(o, CHECK_PASSED, "", "%s; none from before the end waits for its copy",
                 COUNT(sums.messages, "message", "messages"));
    store_sums_free(&sums);
    return s;
}

static enum status check_five(struct ctl *c, const Mq__Incident *i, struct outcome five[FIVE])
{
    static const char *const of_dns[] = {"domains", "addresses", "mx", "spf"};
    const char *name = c->arguments.options.name;
    struct doctor *d = NULL;
    enum status s = try_logins(c, &five[OF_LOGINS]);
    s = s == OK ? judge_stores(c, i->over_ms, &five[OF_STORES]) : s;
    s = s == OK ? doctor_new(c, &d) : s;
    for (size_t k = 0; s == OK && k < sizeof(of_dns) / sizeof(*of_dns); k++) {
        check_run(check_find(of_dns[k]), &d->facts, &five[OF_DNS]);
    }
    if (s == OK) {
        check_run(check_find("smtp"), &d->facts, &five[OF_SMTP]);
    }
    bool signs = name != NULL && name[strspn(name, " ")] != '\0';
    outcome_note(&five[OF_SIGNATURE], check_that(signs), "", "%.100s", signs ? name : "no --name");
    doctor_free(d);
    c->doing[0] = '\0';
    return s;
}

/* Returns the rows of the report. Each check that does not pass becomes a message. */
static json_t *judge_five(const struct outcome five[FIVE], struct screen *s)
{
    static const char *const rows[FIVE][2] = {
        [OF_SMTP] = {"smtp", "each Postfix must greet within 200 ms: clusterctl doctor smtp feeds"},
        [OF_DNS] = {"dns", "clusterctl doctor dns"},
        [OF_LOGINS] = {"logins", "clusterctl doctor probes, and the log of Dovecot on that host"},
        [OF_STORES] = {"stores", "clusterctl copy status"},
        [OF_SIGNATURE] = {"signature", "add --name 'YOUR NAME'"}};
    json_t *list = json_array();
    for (unsigned k = 0; k < FIVE; k++) {
        char text[CHECK_VALUE_SIZE + 32];
        json_array_append_new(list,
                              json_pack("{s:s, s:s, s:o}", "check", rows[k][0], "result",
                                        outcome_word(&five[k]), "value", json_text(five[k].value)));
        if (five[k].result != CHECK_PASSED) {
            text_format(text, sizeof(text), "%s: %s", rows[k][0],
                        five[k].result != CHECK_NONE ? five[k].value : "no mail host could try it");
            screen_message(s, "PRECONDITION", SEVERITY_YELLOW, rows[k][0], text, rows[k][1]);
        }
    }
    return list;
}

static enum status write_report(struct ctl *c, uint32_t number)
{
    char path[PATH_MAX], *text = NULL;
    size_t size = 0;
    FILE *f = open_memstream(&text, &size);
    if (f != NULL) {
        screen_print(&c->screen, &(struct options){.output = OUTPUT_WIDE, .no_color = true}, f);
        (void)fclose(f);
    }
    text_format(path, sizeof(path), "%s/incident-%u.txt", c->arguments.options.out, number);
    enum status s =
        text != NULL ? init_write_file(path, (struct bytes){(uint8_t *)text, size}, 0644, &c->error)
                     : ctl_refuse(c, STATUS_NO_MEMORY, "out of memory");
    free(text);
    screen_note(&c->screen, "the report is in %s", path);
    c->error_code = s == OK ? 0 : EXIT_PARTLY;
    return s == OK ? OK
                   : error_prefix(&c->error,
                                  "it is closed, and clusterctl incident show %u has the "
                                  "report. The file is not written",
                                  number);
}

static enum status close_record(struct ctl *c, struct record *r)
{
    char key[JOURNAL_KEY_SIZE];
    struct outcome five[FIVE] = {0};
    uint32_t number = r->incident->number;
    if (check_five(c, r->incident, five) != OK) {
        return c->error.status;
    }
    struct screen *s = ctl_screen(c, "incident_refused");
    r->report = json_pack("{s:o, s:o}", "name", json_text(five[OF_SIGNATURE].value), "checks",
                          judge_five(five, s));
    if (json_array_size(s->messages) > 0) {
        show_checks(json_object_get(r->report, "checks"), s);
        screen_summary(s, "REFUSED: incident %u stays, because %zu of its 5 checks did not pass",
                       number, json_array_size(s->messages));
        s->severity = SEVERITY_YELLOW;
        s->code = EXIT_REFUSED;
        return OK;
    }
    snprintf(key, sizeof(key), JOURNAL_REPORT, number);
    if (journal_put(c, key, json_incref(r->report)) != OK || show(c, r) != OK) {
        return c->error.status;
    }
    return c->arguments.options.out != NULL ? write_report(c, number) : OK;
}

enum status run_incident_close(struct ctl *c)
{
    const char *out = c->arguments.options.out;
    struct record r = {0};
    enum status s = record_read(c, &r);
    if (s == OK && r.incident == NULL) {
        s = ctl_refuse(c, STATUS_NOT_FOUND, "there has been no incident");
    } else if (s == OK && r.incident->over_ms == 0) {
        s = ctl_refuse(
            c, STATUS_CONFLICT,
            "incident %u is still open. It is over when the status has been OK or BLUE for 10 "
            "seconds, or no worse than YELLOW for 2 hours. clusterctl status says what is left",
            r.incident->number);
    } else if (s == OK && r.report != NULL) {
        s = ctl_refuse(c, STATUS_EXISTS,
                       "incident %u is closed already: clusterctl incident show %u",
                       r.incident->number, r.incident->number);
    } else if (s == OK && out != NULL &&
               ((mkdir(out, 0755) != 0 && errno != EEXIST) || access(out, W_OK) != 0)) {
        s = ctl_usage(c, "cannot write the report into %s: %s", out, strerror(errno));
    } else if (s == OK) {
        s = close_record(c, &r);
    }
    record_free(&r);
    return s;
}
