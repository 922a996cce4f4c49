/* clusterctl report lost-site SITE lists the mail that exists only at that site, as far as the
 * cluster knows now. It also shows the time window that the cluster cannot know about.
 *
 * The command asks every shard, page by page. It reads the positions before the rows, so a window
 * may be too long but not too short. */
#include "ctl/mail/report.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/suggestion.h"
#include "base/text.h"
#include "ctl/cli/commands.h"
#include "ctl/client/page.h"
#include "ctl/mail/store.h"
#include "proto/record_age.h"

#define ROWS_SHOWN_TABLE 200u
#define ROWS_SHOWN_ALL   1000000u
#define WINDOWS_SHOWN    12u

/* ---- rows ---- */

/* Formats a GUID as it is if it is printable, and otherwise in hex. */
static void guid_format(ProtobufCBinaryData g, char *text, size_t size)
{
    bool printable = g.len > 0 && g.len < size;
    for (size_t i = 0; i < g.len; i++) {
        printable = printable && g.data[i] > ' ' && g.data[i] < 0x7f;
    }
    if (printable) {
        memcpy(text, g.data, g.len);
        text[g.len] = '\0';
    } else {
        hex_format((struct bytes){g.data, g.len}, text, size);
    }
}

bool report_room(struct report *r)
{
    return r->rows++ < r->rows_max;
}

static const struct column columns[] = {
    {"WHAT", "what", AS_IS}, {"USER", "user", AS_IS},   {"MAILBOX", "mailbox", AS_IS},
    {"UID", "uid", AS_IS},   {"DATE", "date", AS_IS},   {"SIZE", "size_bytes", AS_IS},
    {"GUID", "guid", AS_IS}, {"SHARD", "shard", AS_IS}, {0}};

/* The table is flat, but JSON nests the messages in their mailboxes. So the table has separate
 * rows. */
static void row(struct report *r, const char *kind, const char *user, const char *mailbox,
                const Mq__LossMessage *m)
{
    char guid[160] = "";
    json_t *facts = json_pack("{s:s, s:o, s:o, s:o}", "what", kind, "user", json_text(user),
                              "mailbox", json_text(mailbox), "shard", json_text(r->shard->name));
    if (m != NULL) {
        json_object_set_new(facts, "uid", json_count(m->uid));
        json_object_set_new(facts, "date", json_date(m->internal_date));
        json_object_set_new(facts, "size_bytes", json_count(m->size));
        guid_format(m->guid, guid, sizeof(guid));
        json_object_set_new(facts, "guid", json_text(guid));
    }
    screen_row(r->s, facts);
}

static void take_user(struct report *r, const Mq__LossUser *u)
{
    if (u->mailboxes != u->mailboxes_lost) {
        return; /* some of its mailboxes are elsewhere too */
    }
    r->users++;
    if (report_room(r)) {
        row(r, "user", u->user, "", NULL);
        json_array_append_new(
            r->json_users, json_pack("{s:o, s:I, s:o}", "user", json_text(u->user), "mailboxes",
                                     (json_int_t)u->mailboxes, "shard", json_text(r->shard->name)));
    }
}

/* Returns false if `b` continues the last mailbox of the previous page. */
static bool begins(struct report *r, const Mq__LossMailbox *b)
{
    if (strcmp(r->box_user, b->user) == 0 && b->guid.len == sizeof(r->box_guid.bytes) &&
        memcmp(r->box_guid.bytes, b->guid.data, b->guid.len) == 0) {
        return false;
    }
    snprintf(r->box_user, sizeof(r->box_user), "%s", b->user);
    if (b->guid.len == sizeof(r->box_guid.bytes)) {
        memcpy(r->box_guid.bytes, b->guid.data, b->guid.len);
    }
    return true;
}

static void box_begin(struct report *r, const Mq__LossMailbox *b)
{
    r->mailboxes += b->whole ? 1 : 0;
    if (b->whole && report_room(r)) {
        row(r, "mailbox", b->user, b->name, NULL);
    }
    r->json_box = NULL;
    if (r->rows <= r->rows_max) {
        r->json_box = json_pack("{s:o, s:o, s:o, s:I, s:b, s:o, s:[]}", "user", json_text(b->user),
                                "mailbox", json_text(b->name), "guid",
                                json_hex((struct bytes){b->guid.data, b->guid.len}), "uidvalidity",
                                (json_int_t)b->uidvalidity, "whole", b->whole, "shard",
                                json_text(r->shard->name), "messages");
        json_array_append_new(r->json_boxes, r->json_box);
    }
}

static void take_box(struct report *r, const Mq__LossMailbox *b)
{
    if (begins(r, b)) {
        box_begin(r, b);
    }
    for (size_t i = 0; i < b->n_messages; i++) {
        const Mq__LossMessage *m = b->messages[i];
        r->messages++;
        r->bytes += m->size;
        if (!report_room(r)) {
            continue;
        }
        row(r, "message", b->user, b->name, m);
        if (r->json_box != NULL) {
            json_array_append_new(
                json_object_get(r->json_box, "messages"),
                json_pack("{s:I, s:o, s:o, s:o}", "uid", (json_int_t)m->uid, "guid",
                          json_hex((struct bytes){m->guid.data, m->guid.len}), "date",
                          json_time(m->internal_date > 0 ? (uint64_t)m->internal_date * 1000 : 0),
                          "size_bytes", json_count(m->size)));
        }
    }
}

static enum status read_shard(struct ctl *c, const Mq__LayoutShard *shard, void *arg)
{
    struct report *r = arg;
    Mq__QueryLoss body = MQ__QUERY_LOSS__INIT;
    Mq__Query query = QUERY_OF(LOSS, loss, &body);
    struct pages p = {.c = c, .shard = shard->shard, .query = &query};
    r->shard = shard;
    body.site = (char *)(uintptr_t)r->sites[0];
    body.other_site = (char *)(uintptr_t)r->sites[1];
    while (pages_next(&p)) {
        for (size_t i = 0; i < p.page->n_loss_users; i++) {
            take_user(r, p.page->loss_users[i]);
        }
        for (size_t i = 0; i < p.page->n_loss_mailboxes; i++) {
            take_box(r, p.page->loss_mailboxes[i]);
        }
        r->unreported += p.page->loss_unreported;
    }
    return pages_end(&p) == OK ? report_queues(r) : p.status;
}

/* ---- what it cannot know ---- */

static bool there(const struct report *r, const struct store_sum *x)
{
    return report_is_lost(r, x->site);
}

static void window_line(struct report *r, const struct store_sum *x)
{
    char span[SPAN_TEXT_SIZE];
    bool at_site = there(r, x);
    if (x->site[0] == '\0') {
        screen_line(
            r->s,
            "the site of store %s (shard %s) is not known: its messages count as copies elsewhere",
            x->store, x->shard_name);
    } else if (x->complete_ms == 0) {
        screen_line(r->s, "store %s at %s (shard %s) was never reported completely: %s", x->store,
                    x->site, x->shard_name,
                    at_site ? "you may lose more than is listed"
                            : "it may have more copies than are counted");
    } else if (at_site) {
        screen_line(r->s,
                    "store %s at %s (shard %s): everything that it held %s ago is counted. You may "
                    "also lose what arrived since then",
                    x->store, x->site, x->shard_name, store_behind(x, r->now_ms, span));
    } else {
        screen_line(r->s, "store %s at %s (shard %s): its copies are counted as they were %s ago",
                    x->store, x->site, x->shard_name, store_behind(x, r->now_ms, span));
    }
}

/* Shows what the totals leave out: mail that no feed reports, and mail that is held or diverged. */
static void show_limits(struct report *r, const struct store_sums *sums)
{
    screen_line(r->s,
                "not covered: public mailboxes without a user ([copy] namespaces), Sieve scripts, "
                "and folders that a feed leaves out");
    screen_set(r->s, "not_covered",
               json_pack("[s, s, s, s]", "public_mailboxes", "shared_mailboxes", "sieve_scripts",
                         "excluded_folders"));
    screen_set(r->s, "messages_held", json_u64(sums->held_messages));
    if (sums->held_messages > 0) {
        screen_line(r->s,
                    "%s missing in %s own mail store already, and that store does not count as "
                    "having %s: clusterctl held list",
                    COUNT(sums->held_messages, "more message is", "more messages are"),
                    sums->held_messages == 1 ? "its" : "their",
                    sums->held_messages == 1 ? "it" : "them");
    }
    if (r->facts.diverged > 0) {
        screen_line(r->s, "%s may exist only there: MQ-FEED-DIVERGED in docs/messages.md",
                    COUNT(r->facts.diverged,
                          "more message there has the UID of another one, so it is not listed. It",
                          "more messages there have the UIDs of other messages, so they are not "
                          "listed. They"));
    }
}

static void show_lag(struct report *r, const struct store_sums *sums)
{
    char span[SPAN_TEXT_SIZE];
    uint64_t since_ms = r->now_ms;
    for (unsigned i = 0; i < sums->n; i++) {
        const struct store_sum *x = &sums->of[i];
        bool waits = there(r, x) && x->waiting_messages > 0;
        since_ms = waits && x->waiting_ms < since_ms ? x->waiting_ms : since_ms;
    }
    uint64_t behind_ms = r->now_ms - since_ms;
    if (behind_ms > 0) {
        screen_line(r->s, "copies at other sites have lacked messages for %s",
                    span_format(behind_ms, span));
    }
    screen_set(r->s, "copies_behind_seconds",
               json_seconds(behind_ms > 0 || r->facts.stores_old == 0, behind_ms));
}

/* Shows how old the facts of each store are, first for the stores of the lost site. */
static void show_windows(struct report *r, const struct store_sums *sums)
{
    json_t *windows = json_array();
    unsigned shown = 0;
    for (int at_site = 1; at_site >= 0; at_site--) {
        for (unsigned i = 0; i < sums->n; i++) {
            const struct store_sum *x = &sums->of[i];
            if (there(r, x) != (at_site != 0)) {
                continue;
            }
            json_t *j = store_sum_json(x, r->now_ms);
            json_object_set_new(j, "at_lost_site", json_boolean(at_site));
            json_array_append_new(windows, j);
            if (shown++ < WINDOWS_SHOWN) {
                window_line(r, x);
            }
        }
    }
    if (shown > WINDOWS_SHOWN) {
        screen_line(r->s, "and %s: clusterctl store list",
                    COUNT(shown - WINDOWS_SHOWN, "more store", "more stores"));
    }
    if (r->unreported > 0) {
        screen_line(r->s, "users that no site has ever reported: %" PRIu64, r->unreported);
    }
    show_lag(r, sums);
    report_queues_show(r);
    screen_set(r->s, "windows", windows);
    show_limits(r, sums);
}

void report_window(struct report *r, uint64_t window_ms)
{
    r->facts.window_ms = window_ms > r->facts.window_ms ? window_ms : r->facts.window_ms;
}

/* Counts the stores whose mail may have changed without the record knowing it. */
static void count_old_stores(struct report *r, const struct store_sums *sums)
{
    const Mq__StatusView *v = r->feeds->status;
    for (unsigned i = 0; i < sums->n; i++) {
        const struct store_sum *x = &sums->of[i];
        if (there(r, x) ? x->mailboxes > 0 : x->messages > 0) {
            r->facts.stores_old +=
                v == NULL || record_age_of(v, x->store, x->complete_ms).state != RECORD_FRESH;
        }
    }
}

/* Collects the facts of the stores at the site. Stores with copies elsewhere count too, because
 * their mail is part of the proof. Returns the number of messages at the site. */
static uint64_t store_facts(struct report *r, const struct store_sums *sums)
{
    uint64_t messages = 0;
    for (unsigned i = 0; i < sums->n; i++) {
        const struct store_sum *x = &sums->of[i];
        bool here = there(r, x);
        if (here) {
            r->facts.stores++;
            r->facts.feeds_unheard += report_feed_heard(r, NULL, x->store) ? 0 : 1;
            r->facts.diverged += x->diverged;
            messages += x->messages;
        }
        if (!here && x->messages == 0) {
            continue;
        }
        r->facts.stores_without_site += x->site[0] == '\0' ? 1 : 0;
        if (x->complete_ms == 0) {
            r->facts.stores_unpositioned++;
        } else {
            report_window(r, r->now_ms > x->complete_ms ? r->now_ms - x->complete_ms : 0);
        }
    }
    return messages;
}

static bool has_unread_mail(const Mq__StatusView *v)
{
    for (size_t i = 0; v != NULL && i < v->n_feeds; i++) {
        const Mq__FeedStatus *f = v->feeds[i]->status;
        if (f != NULL && f->copy_to[0] != '\0' && f->scrubbed_ms == 0) {
            return true;
        }
    }
    return false;
}

static unsigned show_proof(struct report *r)
{
    unsigned gaps = proof_gaps(&r->facts);
    json_t *names = json_array();
    for (unsigned i = 0; i < PROOF_GAPS; i++) {
        unsigned gap = gaps & 1u << i;
        if (gap != 0) {
            json_array_append_new(names, json_string(proof_gap_name(gap)));
        }
        if (gap != 0 && r->facts.nothing) {
            screen_line(r->s, "not proved: %s", proof_gap_text(gap));
        }
    }
    if (has_unread_mail(r->feeds->status)) {
        screen_line(r->s,
                    "not checked: the text of some old mail. Until its first scrub, it counts as "
                    "copied by its GUID");
    }
    screen_set(r->s, "proved", json_boolean(gaps == 0));
    screen_set(r->s, "unproved", names);
    return gaps;
}

/* held: how many messages the stores of the site have. */
static void summarize(struct report *r, unsigned gaps, uint64_t held)
{
    char size[SPAN_TEXT_SIZE], span[SPAN_TEXT_SIZE];
    const struct proof_facts *f = &r->facts;
    bool old = f->stores_old > 0;
    const char *age = old && f->stores_unpositioned > 0 ? "?" : span_format(f->window_ms, span);
    if (f->stores == 0 && r->queued == 0) {
        screen_summary(
            r->s,
            "If %s burned down now: the loss is not known, because no mail store there has "
            "reported anything",
            r->site);
    } else if (f->nothing && old) {
        screen_summary(r->s,
                       "If %s burned down now: ? messages would be lost. The record knows of none, "
                       "but its facts are %s old",
                       r->site, age);
    } else if (f->nothing) {
        screen_summary(
            r->s,
            "If %s burned down now: nothing%s would be lost, as of %s ago. Each of the %" PRIu64
            " messages in its stores is at another site too",
            r->site, gaps == 0 ? "" : " that is known", age, held);
    } else {
        screen_summary(
            r->s,
            "If %s burned down now: %s%s (%s) would be lost, with %s and %s, and %s, as of %s ago",
            r->site, old ? "at least " : "", COUNT(r->messages, "message", "messages"),
            size_format(r->bytes, size), COUNT(r->mailboxes, "whole mailbox", "whole mailboxes"),
            COUNT(r->users, "user", "users"), COUNT(r->queued, "queued message", "queued messages"),
            age);
    }
    if (r->messages > 0 && r->cover.state != COVER_OFF) {
        size_t n = strlen(r->s->summary);
        snprintf(r->s->summary + n, sizeof(r->s->summary) - n,
                 r->cover.state >= COVER_SO_FAR
                     ? ". But shadows bring back the new messages that came by Postfix"
                     : ". Shadows may not have all of those that came by Postfix");
    }
    if (r->unplaced_messages > 0) {
        size_t n = strlen(r->s->summary);
        snprintf(r->s->summary + n, sizeof(r->s->summary) - n,
                 "; %s not counted, because the site of the host is not known",
                 COUNT(r->unplaced_messages, "queued message is", "queued messages are"));
    }
}

static void show_totals(struct report *r, const struct store_sums *sums)
{
    bool nothing = r->users == 0 && r->mailboxes == 0 && r->messages == 0 && r->queued == 0;
    uint64_t held = store_facts(r, sums);
    struct proof_facts *f = &r->facts;
    f->nothing = nothing;
    f->local = r->c->arguments.options.local;
    f->users_unreported = r->unreported;
    f->queues = r->queues;
    f->queues_without_site = r->unplaced;
    f->feeds_with_problems = report_feeds_with_problems(r);
    unsigned gaps = show_proof(r);
    summarize(r, gaps, held);
    if (r->rows > r->rows_max) {
        screen_note(r->s,
                    "%" PRIu64 " of %" PRIu64
                    " rows shown; --limit N shows more, -o csv or -o json all",
                    r->rows_max, r->rows);
    }
    screen_set(r->s, "site", json_text(r->site));
    screen_set(r->s, "nothing", json_boolean(nothing && f->stores > 0));
    screen_set(r->s, "totals",
               json_pack("{s:o, s:o, s:o, s:o, s:o, s:o}", "users", json_count(r->users),
                         "mailboxes", json_count(r->mailboxes), "messages", json_count(r->messages),
                         "size_bytes", json_count(r->bytes), "users_never_reported",
                         json_count(r->unreported), "messages_held_there", json_count(held)));
    screen_set(r->s, "rows_left_out",
               json_count(r->rows > r->rows_max ? r->rows - r->rows_max : 0));
}

/* ---- the command ---- */

static enum status check_site(struct report *r, const char *site, const Mq__Layout *f,
                              const struct store_sums *sums)
{
    struct suggestion near;
    bool known = false;
    suggestion_init(&near, site);
    for (size_t i = 0; i < f->n_nodes; i++) {
        suggestion_offer(&near, f->nodes[i]->site);
        known = known || strcmp(f->nodes[i]->site, site) == 0;
    }
    for (unsigned i = 0; i < sums->n; i++) {
        suggestion_offer(&near, sums->of[i].site);
        known = known || (site[0] != '\0' && strcmp(sums->of[i].site, site) == 0);
    }
    return known ? OK
                 : ctl_refuse(r->c, STATUS_NOT_FOUND, "there is no site %s%s", site,
                              suggestion_text(&near, ""));
}

static enum status gather(struct report *r, struct store_sums *sums)
{
    const Mq__Layout *f;
    enum status s = ctl_layout(r->c, &f);
    s = s == OK ? store_sums_fetch(r->c, false, sums) : s;
    for (unsigned i = 0; s == OK && i < r->c->arguments.args_n; i++) {
        s = check_site(r, r->sites[i], f, sums);
    }
    s = s == OK ? report_feeds(r) : s;
    return s == OK ? ctl_each_shard(r->c, read_shard, r) : s;
}

enum status run_report_lost_site(struct ctl *c)
{
    const struct options *o = &c->arguments.options;
    struct screen *s = ctl_screen(c, "lost_site");
    struct store_sums sums = {0};
    bool people = o->output == OUTPUT_TABLE || o->output == OUTPUT_WIDE;
    bool two = c->arguments.args_n > 1;
    struct report r = {
        .c = c, .sites = {c->arguments.args[0], two ? c->arguments.args[1] : ""}, .s = s};
    text_format(r.site, sizeof(r.site), "%s%s%s", r.sites[0], two ? " and " : "", r.sites[1]);
    r.now_ms = clock_wall_ms(&clock_system);
    r.rows_max = o->limit != 0 ? o->limit : people ? ROWS_SHOWN_TABLE : ROWS_SHOWN_ALL;
    r.json_users = json_array();
    r.json_boxes = json_array();
    r.json_queue = json_array();
    r.json_unplaced = json_array();
    r.json_queue_windows = json_array();
    screen_set(s, "users", r.json_users);
    screen_set(s, "mailboxes", r.json_boxes);
    screen_table(s, NULL, columns);
    enum status status = gather(&r, &sums);
    if (status == OK) {
        count_old_stores(&r, &sums);
        show_windows(&r, &sums);
        show_totals(&r, &sums);
    }
    store_sums_free(&sums);
    mq__admin_result__free_unpacked(r.feeds, NULL);
    json_decref(r.json_queue);
    json_decref(r.json_unplaced);
    json_decref(r.json_queue_windows);
    return status;
}
