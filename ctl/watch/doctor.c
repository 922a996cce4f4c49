/* clusterctl doctor runs the checks, and compares them with the last accepted run. The journal has
 * that run as {"checks": {NAME: mark}}, with a mark for each check that did not pass. A mark
 * changes when the result does, or when it is about another fault, node, host or domain. */
#include "ctl/watch/doctor.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/suggestion.h"
#include "ctl/client/config.h"
#include "ctl/client/fleet.h"
#include "ctl/client/journal.h"
#include "ctl/cluster/status.h"
#include "ctl/mail/copy.h"
#include "ctl/mail/queue_read.h"
#include "ctl/watch/dns.h"

#define MARK_SIZE 32u

static enum status take_queue(void *hosts, const Mq__Queue *q)
{
    return json_object_set_new_nocheck(hosts, queue_host(q->user), json_true()) == 0
               ? OK
               : STATUS_NO_MEMORY;
}

static enum status read_queues(struct ctl *c, const Mq__LayoutShard *shard, void *hosts)
{
    return queues_read(c, shard->shard, take_queue, hosts);
}

enum status doctor_new(struct ctl *c, struct doctor **out_d)
{
    const struct tls_identity *own = caller_identity(c->caller);
    struct doctor *d = *out_d = calloc(1, sizeof(*d));
    if (d == NULL || (d->facts.dns = dns_new()) == NULL) {
        return ctl_refuse(c, STATUS_NO_MEMORY, "out of memory");
    }
    screen_init(&d->stores, "stores");
    d->facts.view = c->view;
    d->facts.v = c->view->said;
    d->facts.now_ms = clock_wall_ms(&clock_system);
    d->facts.own_expires_ms = own != NULL ? own->expires_ms : 0;
    d->facts.of_stores = d->stores.messages;
    d->facts.settings = c->view->quorum ? &d->settings : NULL;
    mail_sums_read(d->facts.v, &d->facts.sums);
    enum status s = c->view->quorum ? config_values(c, &d->settings) : OK;
    return s == OK && d->facts.sums.whole
               ? ctl_each_shard(c, read_queues, d->facts.queue_hosts = json_object())
               : s;
}

void doctor_free(struct doctor *d)
{
    if (d != NULL) {
        dns_free(d->facts.dns);
        json_decref(d->facts.queue_hosts);
        json_decref(d->backup);
        json_decref(d->drill);
        json_decref(d->accepted);
        screen_deinit(&d->stores);
        free(d);
    }
}

/* ---- which checks ---- */

static bool is_wanted(const struct ctl *c, const struct check *k)
{
    const struct arguments *a = &c->arguments;
    bool wanted = a->args_n == 0;
    for (unsigned i = 0; i < a->args_n; i++) {
        wanted |= strcmp(a->args[i], k->name) == 0 || strcmp(a->args[i], k->group) == 0;
    }
    return wanted;
}

static bool wants_stores(const struct ctl *c)
{
    bool wanted = false;
    for (const struct check *k = checks; k < checks + checks_n; k++) {
        wanted |= k->objects != NULL && is_wanted(c, k);
    }
    return wanted;
}

static enum status check_arguments(struct ctl *c)
{
    for (unsigned i = 0; i < c->arguments.args_n; i++) {
        const char *word = c->arguments.args[i];
        struct suggestion near;
        bool known = false;
        suggestion_init(&near, word);
        for (const struct check *k = checks; k < checks + checks_n; k++) {
            known |= strcmp(word, k->name) == 0 || strcmp(word, k->group) == 0;
            suggestion_offer(&near, k->name);
            suggestion_offer(&near, k->group);
        }
        if (!known) {
            return ctl_usage(c, "there is no check or group %s%s", word,
                             suggestion_text(&near, ". The groups are " CHECK_GROUPS));
        }
    }
    return OK;
}

/* ---- the settings of the nodes ---- */

/* first: the values of the first node that has answered, by key. */
static void take_settings(const Mq__ConfigView *v, json_t *first, struct outcome *o,
                          struct screen *s)
{
    for (size_t i = 0; i < v->n_rows; i++) {
        const Mq__ConfigRow *r = v->rows[i];
        const json_t *other = json_object_get(first, r->key);
        json_t *row = json_pack("{s:o, s:o, s:o, s:o, s:o, s:o}", "key", json_text(r->key), "node",
                                json_text(v->node), "file", json_text(r->file), "default",
                                json_text(r->fallback), "cluster", json_text_or_null(r->cluster),
                                "running", json_text(r->running));
        const json_t *value = json_object_get(other, "running");
        if (other == NULL) {
            json_object_set(first, r->key, row);
        } else if (!r->own && !json_equal(value, json_object_get(row, "running"))) {
            outcome_note(o, CHECK_FAILED, r->key, "is %s on %s and %s on %s",
                         json_string_value(value),
                         json_string_value(json_object_get(other, "node")), r->running, v->node);
        }
        if (!r->own && (strcmp(r->file, r->fallback) != 0 || r->cluster[0] != '\0')) {
            json_array_append(json_object_get(s->data, "settings"), row);
        }
        json_decref(row);
    }
    outcome_note(o, check_that(v->text[0] == '\0'), v->node, "%s%s",
                 v->text[0] != '\0' ? "cannot take a setting: " : "", v->text);
}

static enum status gather_settings(struct ctl *c, struct outcome *o, struct screen *s)
{
    Mq__AdminConfig config = MQ__ADMIN_CONFIG__INIT;
    Mq__Admin admin = ADMIN_OF(CONFIG, config, &config);
    struct fleet *f;
    if (fleet_open(c, &f) != OK) {
        return c->error.status;
    }
    json_t *first = json_object();
    screen_set(s, "settings", json_array());
    for (struct fleet_node *n = f->nodes; n < f->nodes + f->n; n++) {
        Mq__AdminResult *result = NULL;
        if (fleet_ask(c, n, &admin, &result) == OK && result->config != NULL) {
            take_settings(result->config, first, o, s);
        } else if (n->why.text[0] != '\0') {
            outcome_note(o, CHECK_UNKNOWN, n->name, "does not answer");
        }
        mq__admin_result__free_unpacked(result, NULL);
    }
    if (f->socket_only) {
        outcome_note(o, CHECK_UNKNOWN, "", "only the node of this machine was asked");
    }
    json_decref(first);
    fleet_close(f);
    return OK;
}

static enum status gather(struct ctl *c, struct doctor *d, struct screen *s)
{
    enum status status =
        is_wanted(c, check_find("settings")) ? gather_settings(c, &d->facts.node_settings, s) : OK;
    if (!c->view->quorum) {
        return status;
    }
    status = status == OK ? journal_get(c, JOURNAL_BACKUP, &d->backup) : status;
    status = status == OK ? journal_get(c, "drill", &d->drill) : status;
    status = status == OK ? journal_get(c, "doctor", &d->accepted) : status;
    d->facts.backup = d->backup;
    d->facts.drill = d->drill;
    return status == OK && wants_stores(c) && d->facts.sums.whole
               ? copy_compare(c, &d->stores, &d->facts.store_pairs)
               : status;
}

/* ---- against the accepted run ---- */

/* Empty for a check that passes. */
static const char *mark_of(const struct outcome *o, char text[MARK_SIZE])
{
    snprintf(text, MARK_SIZE, "%s/%016" PRIx64, outcome_word(o), o->sum);
    return o->result == CHECK_PASSED ? "" : text;
}

static bool has_changed(const struct doctor *d, size_t i)
{
    char text[MARK_SIZE];
    const json_t *was = json_object_get(json_object_get(d->accepted, "checks"), checks[i].name);
    return strcmp(json_is_string(was) ? json_string_value(was) : "",
                  mark_of(&d->outcomes[i], text)) != 0;
}

/* The marks of the checks that have not run stay. */
static enum status accept_run(struct ctl *c, struct doctor *d)
{
    char text[MARK_SIZE];
    json_t *marks = json_object();
    (void)json_object_update(marks, json_object_get(d->accepted, "checks"));
    for (size_t i = 0; i < checks_n; i++) {
        if (d->outcomes[i].result != CHECK_NONE) {
            json_object_set_new(marks, checks[i].name, json_string(mark_of(&d->outcomes[i], text)));
        }
    }
    json_decref(d->accepted);
    d->accepted = json_pack("{s:o}", "checks", marks);
    return journal_put(c, "doctor", json_incref(d->accepted));
}

static enum status tell_changes(struct ctl *c, const struct doctor *d)
{
    char *worse[CHECKS_MAX], *better[CHECKS_MAX];
    Mq__AdminDoctor changes = MQ__ADMIN_DOCTOR__INIT;
    Mq__Admin admin = ADMIN_OF(DOCTOR, doctor, &changes);
    changes.worse = worse;
    changes.better = better;
    for (size_t i = 0; i < checks_n; i++) {
        enum check_result result = d->outcomes[i].result;
        if (result != CHECK_NONE && has_changed(d, i)) {
            *(result == CHECK_PASSED ? &better[changes.n_better++] : &worse[changes.n_worse++]) =
                (char *)(uintptr_t)checks[i].name;
        }
    }
    return changes.n_worse + changes.n_better > 0
               ? ctl_admin(c, SHARD_DIRECTORY, &admin, CALL_REPEAT, NULL)
               : OK;
}

/* ---- the screen ---- */

struct tally {
    unsigned all, failed, unknown, accepted;
    struct sentence unknowns;
};

static void show_finding(const struct doctor *d, const struct check *k, struct screen *s)
{
    char text[CHECK_VALUE_SIZE + 200];
    for (size_t i = 0; i < json_array_size(d->stores.messages); i++) {
        json_t *message = json_array_get(d->stores.messages, i);
        if (check_owns(k, message)) {
            json_array_append(s->messages, message);
        }
    }
    if (k->objects == NULL) {
        text_format(text, sizeof(text), "%s: %s (limit: %s)", k->name,
                    d->outcomes[k - checks].value, k->limit);
        screen_message(s, "DOCTOR", SEVERITY_YELLOW, k->name, text, k->cure);
    }
}

static void show_check(const struct doctor *d, const struct check *k, struct tally *t,
                       struct screen *s)
{
    const struct outcome *o = &d->outcomes[k - checks];
    bool changed = has_changed(d, (size_t)(k - checks));
    bool accepted = o->result != CHECK_PASSED && !changed;
    screen_row(s,
               json_pack("{s:s, s:s, s:s, s:o, s:s, s:s, s:b, s:b}", "check", k->name, "group",
                         k->group, "result", outcome_word(o), "value", json_text(o->value), "limit",
                         k->limit, "cure", k->cure, "accepted", accepted, "changed", changed));
    t->all++;
    if (accepted) {
        t->accepted++;
        screen_cell(s, "RESULT", "accepted");
    } else if (o->result == CHECK_FAILED) {
        t->failed++;
        show_finding(d, k, s);
    } else if (o->result == CHECK_UNKNOWN) {
        sentence_add(&t->unknowns, "%s%s", t->unknown++ > 0 ? ", " : "", k->name);
    }
}

static void show(const struct ctl *c, const struct doctor *d, struct screen *s)
{
    static const struct column columns[] = {{"CHECK", "check", AS_IS},
                                            {"GROUP", "group", WIDE_ONLY},
                                            {"RESULT", "result", AS_IS},
                                            {"LIMIT", "limit", AS_IS},
                                            {"VALUE", "value", AS_IS},
                                            {"CURE", "cure", WIDE_ONLY},
                                            {0}};
    const struct options *o = &c->arguments.options;
    char unknowns[800];
    struct tally t = {0};
    struct sentence summary;
    sentence_init(&t.unknowns, unknowns, sizeof(unknowns));
    screen_table(s, "checks", columns);
    for (const struct check *k = checks; k < checks + checks_n; k++) {
        if (is_wanted(c, k)) {
            show_check(d, k, &t, s);
        }
    }
    sentence_init(&summary, s->summary, sizeof(s->summary));
    sentence_add(&summary, "%u of %s passed", t.all - t.failed - t.unknown - t.accepted,
                 COUNT(t.all, "check", "checks"));
    if (t.failed > 0) {
        sentence_add(&summary, ", %u failed", t.failed);
    }
    if (t.unknown > 0) {
        sentence_add(&summary, ", %u could not be made", t.unknown);
    }
    if (t.accepted > 0) {
        sentence_add(&summary, ", and you have accepted %u", t.accepted);
    }
    s->verdict = true;
    s->severity = t.failed + t.unknown > 0 ? SEVERITY_YELLOW
                  : t.accepted > 0         ? SEVERITY_BLUE
                                           : SEVERITY_OK;
    s->code = status_exit_code(c->view, s->severity);
    screen_set(s, "accepted", json_time(journal_time_ms(d->accepted)));
    if (t.unknown > 0) {
        screen_note(s, "not checked: %s", unknowns);
    }
    if (d->facts.store_pairs > 0 && c->arguments.args_n > 0) {
        screen_note(s,
                    "never copied: passwords, the user database, the configuration of Dovecot "
                    "and Postfix, and mail that waits in a queue");
    }
    if (o->output == OUTPUT_TABLE && !o->verbose && c->arguments.args_n == 0) {
        bool calm = c->view->said->verdict->summary_severity < SEVERITY_ORANGE;
        s->rows_n = 0;
        screen_note(s, "Each value and limit: clusterctl doctor -v%s",
                    calm && t.failed > 0 ? ". If this is meant: clusterctl doctor --accept" : "");
    }
}

enum status run_doctor(struct ctl *c)
{
    const struct options *o = &c->arguments.options;
    struct doctor *d = NULL;
    if (check_arguments(c) != OK || status_fetch_patiently(c) != OK) {
        return c->error.status;
    }
    if (o->accept && !c->view->quorum) {
        return ctl_refuse(c, STATUS_NO_QUORUM, "no run can be accepted without a majority");
    }
    struct screen *s = status_screen(c, "doctor");
    enum status status = doctor_new(c, &d);
    status = status == OK ? gather(c, d, s) : status;
    for (const struct check *k = checks; status == OK && k < checks + checks_n; k++) {
        if (is_wanted(c, k)) {
            ctl_doing(c, "check %s", k->name);
            ctl_progress(c);
            check_run(k, &d->facts, &d->outcomes[k - checks]);
        }
    }
    c->doing[0] = '\0';
    status = status == OK && o->accept ? accept_run(c, d) : status;
    status = status == OK && o->event ? tell_changes(c, d) : status;
    if (status == OK) {
        show(c, d, s);
    }
    doctor_free(d);
    return status;
}
