/* The steps of a visit; the questions to the cluster are in visit_ask.c, the IMAP session in
 * visit_session.c. visit_advance() is the one place that decides what comes next. */
#include "mailhost/mailbox/visit.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/log_line.h"
#include "base/text.h"
#include "mailhost/mailbox/visit_internal.h"
#include "mailhost/dovecot/doveadm.h"

#define EXIT_NO_USER 67 /* EX_NOUSER of sysexits.h, as doveadm uses it */

/* ---- the end ---- */

static void forget_boxes(struct visit *v)
{
    while (v->boxes_n > 0) {
        free(v->boxes[--v->boxes_n].name);
    }
}

static void note_changes(struct visit *v)
{
    for (uint32_t i = 0; i < v->boxes_n; i++) {
        const struct visit_box *b = &v->boxes[i];
        uint32_t came = b->uidnext > b->had_uidnext ? b->uidnext - b->had_uidnext : 0;
        v->gained |= came > 0 || b->messages > b->had;
        v->shrunk |= b->messages < (uint64_t)b->had + came;
    }
}

void visit_closed(struct visit *v)
{
    note_changes(v);
    forget_boxes(v);
    free(v->boxes);
    free(v->gone);
    listing_deinit(&v->listing);
    buffer_deinit(&v->input);
    v->done(v);
}

/* Closes the visit once nothing of it is under way any more. */
static void maybe_over(struct visit *v)
{
    if (v->step != VISIT_OVER || v->ask.state != ASK_IDLE || child_active(&v->child) ||
        (v->dovecot != NULL && v->dovecot->phase != DSYNC_IDLE)) {
        return;
    }
    v->world->counters->keywords_dropped += v->pull.keywords_dropped;
    imap_pull_deinit(&v->pull);
    ask_close(&v->ask);
}

/* If the session dies in the middle of a mailbox, `why` names it, and the next visit reads it
 * last. */
static size_t died_text(struct visit *v, enum visit_end end)
{
    bool died = v->step >= VISIT_READING && (end == VISIT_FAILED || end == VISIT_SLOW);
    if (!died) {
        return 0;
    }
    v->user->died_at = v->boxes[v->box_at].guid;
    visit_report_name(v, v->boxes[v->box_at].name, v->box_name);
    snprintf(v->why, sizeof(v->why), "mailbox \"%.200s\": ", v->boxes[v->box_at].name);
    return strlen(v->why);
}

void visit_over(struct visit *v, enum visit_end end, const char *format, ...)
{
    if (v->step != VISIT_OVER) {
        va_list args;
        size_t n = died_text(v, end);
        va_start(args, format);
        text_format_list(v->why + n, sizeof(v->why) - n, format, args);
        va_end(args);
        v->end = end;
        v->ended_at = v->step;
        v->step = VISIT_OVER;
        ask_give_up(&v->ask);
        child_kill(&v->child);
        if (v->dovecot != NULL) {
            dsync_cancel(v->dovecot);
        }
    }
    maybe_over(v);
}

/* Dovecot makes the INBOX with the first message or login: a user without any mailbox has no mail
 * yet. One with other folders and no INBOX is not listed whole. */
static bool lacks_inbox(const struct visit *v)
{
    return v->others_listed && !v->inbox_listed;
}

struct problem_facts visit_problem(const struct visit *v)
{
    struct problem_facts f = {.numbers = {v->user->failures}};
    if (v->refused != OK) {
        f.cause = v->refused == STATUS_FULL ? CAUSE_FULL : CAUSE_REFUSED;
        f.numbers[1] = v->refused;
    } else if (v->ended_at >= VISIT_READING) {
        f.cause = CAUSE_DIED;
        f.names[0] = v->box_name;
    } else if (v->end == VISIT_SLOW) {
        f.cause = CAUSE_SILENT;
    } else if (v->boxes_failed > 0) {
        f.cause = v->failed_cause;
        f.numbers[1] = v->boxes_failed;
        f.names[0] = v->failed_name;
    } else if (v->incomplete[0] != '\0') {
        f.cause = CAUSE_UNLISTED;
    } else if (lacks_inbox(v) && v->ended_at >= VISIT_DELETED) {
        f.cause = CAUSE_NO_INBOX;
    }
    return f;
}

void visit_stop(struct visit *v)
{
    if (v->step == VISIT_READING || v->step == VISIT_DISCARDING) {
        v->step = VISIT_SESSION; /* no mailbox is to blame */
    }
    visit_over(v, VISIT_FAILED, "stopping");
}

/* ---- listing ---- */

void visit_add_box(struct visit *v, const struct listing_row *row)
{
    if (v->boxes_n == v->boxes_capacity) {
        uint32_t capacity = v->boxes_capacity == 0 ? 16 : v->boxes_capacity * 2;
        struct visit_box *boxes =
            capacity > 2 * PULL_MAILBOXES_MAX ? NULL : realloc(v->boxes, capacity * sizeof(*boxes));
        if (boxes == NULL) {
            v->listing_status = STATUS_TOO_BIG;
            return;
        }
        v->boxes = boxes;
        v->boxes_capacity = capacity;
    }
    char *name = strdup(row->name);
    if (name == NULL) {
        v->listing_status = STATUS_NO_MEMORY;
        return;
    }
    struct feed_mailbox *m = feed_user_find(v->user, &row->guid);
    bool known = m != NULL && m->present;
    if (known && roster_miscounts(m, row)) {
        m->cursor.resync = true;
    }
    bool counts_on = known && m->cursor.uidvalidity == row->uidvalidity;
    v->boxes[v->boxes_n++] = (struct visit_box){
        .guid = row->guid,
        .uidvalidity = row->uidvalidity,
        .uidnext = row->uidnext,
        .highestmodseq = row->highestmodseq,
        .messages = row->messages,
        .had = known ? m->messages : 0,
        .had_uidnext = counts_on ? m->cursor.uidnext : row->uidnext,
        .name = name,
    };
}

static void on_row(void *arg, const struct listing_row *row)
{
    struct visit *v = arg;
    bool inbox = strcasecmp(row->name, "INBOX") == 0;
    v->inbox_listed = v->inbox_listed || inbox;
    v->others_listed = v->others_listed || (!inbox && v->child.asked != DOVEADM_PUBLIC &&
                                            strstr(row->name, WORK_FOLDER) == NULL);
    if (!visit_maybe_own(v->world, v->user, row->name)) {
        return; /* it is not reported, so the cluster must not keep it either */
    }
    if ((row->has & LISTING_HAS_STATUS) != LISTING_HAS_STATUS) {
        v->rows_short++;
        return;
    }
    if (v->listings == 1) {
        visit_add_box(v, row);
        return;
    }
    for (uint32_t i = 0; i < v->gone_n; i++) { /* it was only renamed: look again soon */
        if (uuid_equal(&v->gone[i], &row->guid)) {
            v->gone[i] = v->gone[--v->gone_n];
            v->user->again = v->left_over = true;
            break;
        }
    }
}

static void listing_output(struct child *c, const uint8_t *data, size_t size)
{
    struct visit *v = c->arg;
    enum status s = listing_input(&v->listing, data, size);
    if (s != OK) {
        v->listing_status = s;
    }
}

/* Files beside the mailboxes are harmless. Their names are kept: if one of them was a mailbox, the
 * mail may still be in it. */
static bool listing_harmless(struct child *c, const char *line)
{
    struct visit *v = c->arg;
    char name[MAILBOX_NAME_MAX + 1], reported[MAILBOX_NAME_MAX + 1];
    if (doveadm_file_name(line, name, sizeof(name))) {
        if (v->files_n == VISIT_FILES_MAX) {
            return false;
        }
        visit_report_name(v, name, reported);
        v->files[v->files_n++] = feed_name_hash(reported);
    }
    return doveadm_harmless(c, line);
}

static void listing_ended(struct child *c)
{
    struct visit *v = c->arg;
    v->cpu_us += c->cpu_us;
    listing_end(&v->listing);
    if (v->step == VISIT_OVER ||
        !doveadm_continue_public(c, v->world->loop, v->world->config, v->user->name)) {
        visit_advance(v);
    }
}

static void listing_start(struct visit *v)
{
    v->step = VISIT_LISTING;
    v->listings++;
    v->listing_status = OK;
    v->rows_short = v->files_n = 0;
    listing_deinit(&v->listing);
    listing_init(&v->listing, on_row, v);
    v->child.output = listing_output;
    v->child.harmless = listing_harmless;
    v->child.ended = listing_ended;
    v->child.arg = v;
    enum status s = doveadm_start(&v->child, v->world->loop, v->world->config, DOVEADM_STATUS,
                                  v->user->name, -1);
    if (s != OK) {
        visit_over(v, VISIT_FAILED, "%s", status_text(s));
    }
}

static int compare_boxes(const void *a, const void *b)
{
    const struct visit_box *x = a, *y = b;
    return memcmp(x->guid.bytes, y->guid.bytes, sizeof(x->guid.bytes));
}

void visit_sort_boxes(struct visit *v)
{
    if (v->boxes_n > 0) {
        qsort(v->boxes, v->boxes_n, sizeof(*v->boxes), compare_boxes);
    }
}

static bool listed(const struct visit_box *boxes, uint32_t n, const struct uuid *guid)
{
    struct visit_box key = {.guid = *guid};
    return n > 0 && bsearch(&key, boxes, n, sizeof(key), compare_boxes) != NULL;
}

uint32_t visit_first_box(const struct visit_box *boxes, uint32_t n, const struct uuid *died_at)
{
    uint32_t i = 0;
    while (i < n && memcmp(boxes[i].guid.bytes, died_at->bytes, sizeof(died_at->bytes)) <= 0) {
        i++;
    }
    return i < n ? i : 0;
}

/* UIDVALIDITY is a time in Dovecot. But a Maildir may get a new GUID and keep its UIDVALIDITY. Then
 * the time in the GUID decides. */
static bool is_older(const struct visit_box *b, const struct feed_mailbox *m)
{
    return b->uidvalidity != m->cursor.uidvalidity
               ? b->uidvalidity < m->cursor.uidvalidity
               : get_le32(b->guid.bytes + 4) < get_le32(m->guid.bytes + 4);
}

bool visit_inbox_replaced(struct feed_user *u, const struct visit_box *boxes, uint32_t n)
{
    const struct visit_box *inbox = NULL;
    uint64_t hash = feed_name_hash("INBOX");
    for (uint32_t i = 0; i < n && inbox == NULL; i++) {
        inbox = strcmp(boxes[i].name, "INBOX") == 0 ? &boxes[i] : NULL;
    }
    const struct feed_mailbox *known = inbox == NULL ? NULL : feed_user_find(u, &inbox->guid);
    for (unsigned to = 0; inbox != NULL && to < COPIES; to++) {
        if (!uuid_zero(&inbox->guid) && uuid_equal(&inbox->guid, &u->copy[to].restored)) {
            return false;
        }
    }
    for (uint32_t i = 0; i < u->mailboxes_n; i++) {
        const struct feed_mailbox *m = &u->mailboxes[i];
        bool missing = m->present && m->name_hash == hash && !listed(boxes, n, &m->guid);
        if (missing && (known == NULL || !known->present || !is_older(inbox, m))) {
            return true;
        }
    }
    return false;
}

static void look_at_inbox(struct visit *v)
{
    struct problems *t = v->world->problems;
    /* A copy that has lost its mail must say so. Then the mail is copied again. */
    bool copy = (!v->user->leads || v->user->home_elsewhere) &&
                v->world->config->copies[COPY_PARTNER].store[0] != '\0';
    v->inbox_held = v->world->config->inbox_replaced == INBOX_REPLACED_HOLD && !copy &&
                    !v->user->forgotten && visit_maybe_own(v->world, v->user, "INBOX") &&
                    visit_inbox_replaced(v->user, v->boxes, v->boxes_n);
    v->user->inbox_replaced = v->inbox_held;
    if (v->inbox_held) {
        problem_raise(t, PROBLEM_INBOX_REPLACED, v->user->name, clock_wall_ms(&clock_system),
                      &(struct problem_facts){.cause = CAUSE_NONE});
    } else {
        problem_clear(t, PROBLEM_INBOX_REPLACED, v->user->name);
    }
}

/* Returns the last line of the child's stderr, in which line ends are '|'. */
static const char *last_line(const struct child *c)
{
    const char *line = c->error;
    for (const char *at = c->error; *at != '\0'; at++) {
        line = at[0] == '|' && at[1] != '\0' ? at + 1 : line;
    }
    return line;
}

static bool is_file(const struct visit *v, uint64_t name_hash)
{
    uint32_t i = 0;
    while (i < v->files_n && v->files[i] != name_hash) {
        i++;
    }
    return i < v->files_n;
}

/* An older mailbox is back under this name, and has taken in the messages. */
static bool is_displaced(const struct visit *v, const struct feed_mailbox *m)
{
    char name[MAILBOX_NAME_MAX + 1];
    for (uint32_t i = 0; i < v->boxes_n; i++) {
        visit_report_name(v, v->boxes[i].name, name);
        if (feed_name_hash(name) == m->name_hash) {
            return is_older(&v->boxes[i], m);
        }
    }
    return false;
}

static enum status find_gone(struct visit *v)
{
    v->gone = calloc(v->user->mailboxes_n + 1, sizeof(*v->gone));
    if (v->gone == NULL) {
        return STATUS_NO_MEMORY;
    }
    for (uint32_t i = 0; i < v->user->mailboxes_n; i++) {
        const struct feed_mailbox *m = &v->user->mailboxes[i];
        if (!m->present || listed(v->boxes, v->boxes_n, &m->guid) ||
            (v->restores && !is_displaced(v, m))) {
            continue;
        }
        if (is_file(v, m->name_hash)) {
            text_format(v->incomplete, sizeof(v->incomplete),
                        "a mailbox of the record is none any more, says Dovecot: %s",
                        last_line(&v->child));
        } else {
            v->gone[v->gone_n++] = m->guid;
        }
    }
    return OK;
}

void visit_report_name(const struct visit *v, const char *name, char out[MAILBOX_NAME_MAX + 1])
{
    snprintf(out, MAILBOX_NAME_MAX + 1, "%s", name);
    mailbox_name_swap_separator(out, v->world->separator);
}

bool visit_maybe_own(const struct visit_world *world, const struct feed_user *u, const char *name)
{
    const struct setting_list *exclude = &world->config->exclude;
    for (unsigned i = 0; i < exclude->n; i++) {
        if (strncmp(name, exclude->items[i], strlen(exclude->items[i])) == 0) {
            return false;
        }
    }
    if (strstr(name, WORK_FOLDER) != NULL || strncmp(name, KEPT_PREFIX, strlen(KEPT_PREFIX)) == 0 ||
        namespace_settings_virtual(&world->configured, name)) {
        return false;
    }
    bool known = u->namespaces_hash != 0 && u->namespaces_hash == world->namespaces.hash;
    return !known || namespaces_own(&world->namespaces, name) ||
           feed_config_is_public(world->config, u->name, name);
}

bool visit_box_differs(struct visit *v, const struct visit_box *b)
{
    struct listing_row row = {.messages = b->messages,
                              .uidvalidity = b->uidvalidity,
                              .uidnext = b->uidnext,
                              .highestmodseq = b->highestmodseq};
    char name[MAILBOX_NAME_MAX + 1];
    const struct feed_mailbox *m = feed_user_find(v->user, &b->guid);
    visit_report_name(v, b->name, name);
    return m == NULL || roster_differs(m, &row, feed_name_hash(name));
}

/* ---- what was lost ---- */

static void count_gone(struct visit *v)
{
    uint64_t inbox = feed_name_hash("INBOX");
    v->judged_whole = !v->inbox_held;
    for (uint32_t i = 0; v->judged_whole && i < v->user->mailboxes_n; i++) {
        const struct feed_mailbox *m = &v->user->mailboxes[i];
        if (m->missed && v->restores) {
            /* The restore brings it back, and empties a mailbox that has its name now. */
            v->judged_whole = m->name_hash != inbox;
        } else if (m->missed) {
            accident_count(&v->gone_sums,
                           &(struct accident_box){
                               .had = m->messages, .inbox = m->name_hash == inbox, .gone = true});
        }
    }
}

/* A missing hint says something only if hints have worked since the user was last seen whole. */
static enum accident_client client_of(const struct visit *v)
{
    const struct feed_user *u = v->user;
    uint64_t hinted_ms = v->world->hinted_ms;
    if (u->client_ms != 0 && u->client_ms + ACCIDENT_HINT_MS >= u->clean_ms) {
        return CLIENT_AT_WORK;
    }
    return v->judged_whole && hinted_ms != 0 && hinted_ms <= u->clean_ms ? CLIENT_ABSENT
                                                                         : CLIENT_UNKNOWN;
}

/* If the visit fails, the next one must not believe the rest of the losses. So the decision stays
 * with the user until all is reported. */
bool visit_judge_losses(struct visit *v)
{
    struct feed_user *u = v->user;
    struct accident_sums sums = v->gone_sums;
    uint64_t now_ms = uv_now(v->world->loop);
    if (u->holding || !u->leads || v->world->config->mass_deletions != MASS_DELETIONS_HOLD) {
        return true; /* a loss in a copy never deletes anything in the record */
    }
    for (const struct visit_box *b = v->boxes; b < v->boxes + v->boxes_n; b++) {
        accident_count(&sums, &(struct accident_box){.had = b->had,
                                                     .has = b->messages,
                                                     .had_uidnext = b->had_uidnext,
                                                     .uidnext = b->uidnext,
                                                     .inbox = strcmp(b->name, "INBOX") == 0});
    }
    enum accident found = accident_judge(&sums, client_of(v));
    if (found == ACCIDENT_NONE) {
        return true;
    }
    u->suspect_ms = u->suspect_ms != 0 ? u->suspect_ms : now_ms;
    if (found != ACCIDENT_WENT_BACK && v->world->hinted_ms != 0 &&
        now_ms < u->suspect_ms + ACCIDENT_HINT_MS) {
        visit_over(v, VISIT_RESUME, "much mail is gone, and the hint of a client may still come");
        return false;
    }
    u->holding = true;
    log_warn("event=feed.deletions_held user=%s had=%llu has=%llu folders=%u why=%s", u->name,
             (unsigned long long)sums.had, (unsigned long long)sums.has, sums.folders_lost,
             accident_name(found));
    return true;
}

/* Dovecot no longer knows the user, so the store has lost all of its mailboxes. That is an ordinary
 * deletion, unless the user database has lost everybody. The copy stays as it is in both cases,
 * because an unknown user has no runs. An absent account deletes nothing, and is no loss. */
static void user_lost(struct visit *v)
{
    v->unknown_user = true;
    forget_boxes(v);
    free(v->gone); /* of the first listing */
    v->gone = NULL;
    v->gone_n = 0;
    if ((v->user->has_account && !v->world->nobody_listed) || find_gone(v) != OK ||
        v->gone_n == 0) {
        visit_over(v, VISIT_UNKNOWN_USER, "Dovecot has no such user");
        return;
    }
    v->user->holding |= v->world->nobody_listed;
    v->step = VISIT_DELETED;
    visit_advance(v);
}

static void listing_failed(struct visit *v)
{
    const struct child *c = &v->child;
    if (c->timed_out) {
        visit_over(v, VISIT_SLOW, "its listing was silent for %llu ms and was killed",
                   (unsigned long long)v->world->config->pull_deadline_ms);
    } else if (c->exit_status == EXIT_NO_USER) {
        user_lost(v);
    } else {
        visit_over(v, VISIT_FAILED, "doveadm mailbox status: exit %lld signal %d: %s",
                   (long long)c->exit_status, c->signal, c->error);
    }
}

/* The visit reports what was listed. Nothing that is missing there counts as deleted. */
static void listing_incomplete(struct visit *v)
{
    const struct child *c = &v->child;
    uint32_t unread = v->listing.bad + v->rows_short;
    log_warn("event=feed.listing_incomplete user=%s exit=%lld bad_rows=%u error=\"%s\"",
             v->user->name, (long long)c->exit_status, unread, c->error);
    text_format(v->incomplete, sizeof(v->incomplete),
                "not all its mailboxes could be listed: exit %lld, %u rows not understood: %s",
                (long long)c->exit_status, unread, last_line(c));
    v->gone_n = 0;
}

/* Which of two mailboxes with one GUID is reported? The one that the record has, else the first by
 * name. */
static bool goes_before(const struct visit *v, const struct feed_mailbox *m, const char *a,
                        const char *b)
{
    char name[MAILBOX_NAME_MAX + 1];
    visit_report_name(v, a, name);
    bool a_known = m != NULL && m->present && m->name_hash == feed_name_hash(name);
    visit_report_name(v, b, name);
    bool b_known = m != NULL && m->present && m->name_hash == feed_name_hash(name);
    return a_known != b_known ? a_known : strcmp(a, b) < 0;
}

static void say_twins(struct visit *v, const char *reported, const char *other)
{
    log_warn(
        "event=feed.same_guid user=%s mailbox=\"%s\" other=\"%s\" then=\"the other one is not "
        "recorded\"",
        v->user->name, reported, other);
    problem_raise(v->world->problems, PROBLEM_SAME_GUID, v->user->name,
                  clock_wall_ms(&clock_system),
                  &(struct problem_facts){.names = {other, reported}});
}

/* The record knows mailboxes by their GUIDs. A copy of a mailbox's files has the same GUID, and so
 * has an alias. */
static void leave_out_twins(struct visit *v)
{
    char name[MAILBOX_NAME_MAX + 1];
    uint32_t n = 0, twins = 0;
    for (uint32_t i = 0; i < v->user->mailboxes_n; i++) {
        v->user->mailboxes[i].twin_hash = 0;
    }
    for (uint32_t i = 0; i < v->boxes_n; i++) {
        struct visit_box b = v->boxes[i], *last = n > 0 ? &v->boxes[n - 1] : NULL;
        if (last == NULL || !uuid_equal(&last->guid, &b.guid)) {
            v->boxes[n++] = b;
            continue;
        }
        struct feed_mailbox *m = feed_user_find(v->user, &b.guid);
        if (goes_before(v, m, b.name, last->name)) {
            struct visit_box other = *last;
            *last = b;
            b = other;
        }
        if (m != NULL) {
            visit_report_name(v, b.name, name);
            m->twin_hash = feed_name_hash(name);
        }
        say_twins(v, last->name, b.name);
        free(b.name);
        twins++;
    }
    v->boxes_n = n;
    if (twins == 0) {
        problem_clear(v->world->problems, PROBLEM_SAME_GUID, v->user->name);
    }
}

/* Marks the mailboxes that the listing lacks. A sweep that sees one of them again ends the waiting
 * of this user. */
static void note_missed(struct visit *v)
{
    for (uint32_t i = 0; i < v->user->mailboxes_n; i++) {
        struct feed_mailbox *m = &v->user->mailboxes[i];
        m->missed = m->present && !listed(v->boxes, v->boxes_n, &m->guid);
    }
}

static void after_listing(struct visit *v)
{
    bool succeeded = doveadm_listing_whole(&v->child) && v->listing_status == OK;
    if (v->listings == 1) {
        v->restores = feed_user_repair(v->user) == REPAIR_RESTORE;
        visit_sort_boxes(v);
        if (v->boxes_n > 0) {
            leave_out_twins(v);
        }
        note_missed(v);
    }
    if (!succeeded && (v->boxes_n == 0 || v->child.timed_out || v->listing_status != OK)) {
        snprintf(v->incomplete, sizeof(v->incomplete), "nothing could be listed");
        if (v->listing_status != OK) {
            visit_over(v, VISIT_FAILED, "the listing: %s", status_text(v->listing_status));
        } else {
            listing_failed(v);
        }
        return;
    }
    if (!succeeded || v->listing.bad > 0 || v->rows_short > 0) {
        listing_incomplete(v);
    } else if (v->listings == 1) {
        look_at_inbox(v);
        count_gone(v);
        if (!v->inbox_held && find_gone(v) != OK) {
            visit_over(v, VISIT_FAILED, "out of memory");
            return;
        }
        if (v->gone_n > 0) {
            listing_start(v);
            return;
        }
    }
    if (visit_judge_losses(v)) {
        v->step = VISIT_DELETED;
        visit_advance(v);
    }
}

/* ---- what comes next ---- */

static bool anything_differs(struct visit *v)
{
    bool differs = v->gone_n > 0 || v->subscriptions_wanted;
    for (uint32_t i = 0; i < v->boxes_n && !differs; i++) {
        differs = visit_box_differs(v, &v->boxes[i]);
    }
    return differs;
}

static void next_deleted(struct visit *v)
{
    if (v->gone_at < v->gone_n) {
        visit_ask(v, ASK_DELETED);
        return;
    }
    v->gone_n = v->gone_at = 0;
    if (v->unknown_user) {
        v->user->holding = false;
        visit_over(v, VISIT_UNKNOWN_USER, "Dovecot has no such user");
    } else if (anything_differs(v)) {
        v->step = VISIT_SESSION;
        visit_session_start(v);
    } else {
        visit_reported(v);
    }
}

/* Reports that the leading store has other messages under the same UIDs. */
static void say_diverged(struct visit *v)
{
    uint64_t diverged = 0;
    for (uint32_t i = 0; i < v->user->mailboxes_n; i++) {
        diverged += v->user->mailboxes[i].diverged;
    }
    if (diverged == 0) {
        problem_clear(v->world->problems, PROBLEM_DIVERGED, v->user->name);
        return;
    }
    problem_raise(
        v->world->problems, PROBLEM_DIVERGED, v->user->name, clock_wall_ms(&clock_system),
        &(struct problem_facts){.names = {v->world->config->store}, .numbers = {diverged}});
}

void visit_reported(struct visit *v)
{
    say_diverged(v);
    if (v->boxes_failed > 0) {
        visit_over(v, VISIT_FAILED, "%u mailboxes could not be read%s%s", v->boxes_failed,
                   v->incomplete[0] != '\0' ? "; " : "", v->incomplete);
    } else if (v->incomplete[0] != '\0') {
        visit_over(v, VISIT_FAILED, "%s", v->incomplete);
    } else if (v->inbox_held) {
        visit_over(v, VISIT_FAILED, "its INBOX is gone, or another mailbox than before");
    } else if (lacks_inbox(v)) {
        visit_over(v, VISIT_FAILED, "Dovecot lists no INBOX of this user");
    } else {
        v->user->holding &= v->left_over;
        v->user->suspect_ms = 0;
        visit_over(v, VISIT_OK, "ok");
    }
}

bool visit_keeps_apart(const struct visit *v, bool before)
{
    if (v->end == VISIT_OK || v->end == VISIT_UNKNOWN_USER) {
        return false; /* the common listing passes over a user that Dovecot does not know */
    }
    return v->end == VISIT_SLOW || (v->listings == 0 ? before : v->incomplete[0] != '\0');
}

bool visit_in_vain(const struct visit *v)
{
    bool looked = v->end == VISIT_OK || v->end == VISIT_FAILED || v->end == VISIT_SLOW ||
                  v->end == VISIT_UNKNOWN_USER;
    return looked && !v->reported && !v->first;
}

/* The home begins with a session, because only that shows an index in memory (CAUSE_UNINDEXED).
 * Public folders need a listing of their own. */
static bool may_be_quick(const struct visit *v)
{
    const struct feed_user *u = v->user;
    char prefix[SETTING_ITEM_MAX];
    return v->dovecot != NULL && (u->mailboxes_n > 0 || u->home_elsewhere) && u->failures == 0 &&
           !u->holding && !feed_config_public(v->world->config, u->name, prefix);
}

void visit_advance(struct visit *v)
{
    const struct feed_user *u = v->user;
    switch (v->step) {
        case VISIT_CURSORS:
            v->resumes = u->resumes != 0 && u->resumes == roster_digest(u) && !v->one_sided;
            if (may_be_quick(v)) {
                visit_quick_start(v);
            } else {
                listing_start(v);
            }
            break;
        case VISIT_QUICK: /* the quick visit was not enough */
            if (v->reported) {
                note_changes(v);
            }
            forget_boxes(v);
            imap_pull_deinit(&v->pull);
            v->digest = 0;
            v->only_anchors = false;
            listing_start(v);
            break;
        case VISIT_LISTING:
            after_listing(v);
            break;
        case VISIT_DELETED:
            next_deleted(v);
            break;
        case VISIT_SESSION:
        case VISIT_READING:
        case VISIT_DISCARDING:
            visit_session_advance(v);
            break;
        case VISIT_OVER:
            maybe_over(v);
            break;
    }
}

static void child_silent(struct child *c)
{
    struct visit *v = c->arg;
    if (c->pid == 0) {
        return; /* not started yet */
    }
    v->world->silent(v->world->arg, v->user, c->pid, c->deadline_ms / 2);
}

void visit_start(struct visit *v, struct visit_world *world, struct feed_user *user)
{
    v->world = world;
    v->user = user;
    v->end = VISIT_FAILED;
    v->child.silent = child_silent;
    v->subscriptions_wanted = user->subscriptions_changed;
    v->delivered = user->delivered;
    user->subscriptions_changed = user->delivered = false;
    visit_ask_init(v);
    world->counters->visits++;
    v->step = VISIT_CURSORS;
    if (user->forgotten) {
        user->forgotten = false;
        feed_user_unload(user);
    }
    v->first = !user->loaded;
    if (user->loaded) {
        visit_advance(v);
    } else {
        visit_ask(v, ASK_CURSORS);
    }
}
