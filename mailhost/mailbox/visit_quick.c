/* The quick form of a visit, for the common changes. Commands on a kept connection to Dovecot
 * replace two programs, and cost a tenth of them.
 *
 *   DSYNC_LIST -> DSYNC_OWN if a name is new -> DSYNC_SUBSCRIBED if folders may have changed ->
 *   for each mailbox that differs: DSYNC_UIDS if it has lost messages, DSYNC_CHANGES, the report
 *
 * It reports only if the user still has all mailboxes, and all numbers add up. In every other case,
 * and after any failure, the visit goes on with its listing. Only that program tells why a mailbox
 * is missing.
 *
 * Each report has the anchor (imap_pull.h). A mailbox that went back to a snapshot may have its old
 * numbers again. So a delivery that has changed no number reports the anchor of the INBOX. A visit
 * that spares the user a run after a restart reports all anchors. */
#include "mailhost/mailbox/visit_internal.h"

#include <stdlib.h>
#include <string.h>

#include "mailhost/base/dsync_state.h"
#include "mailhost/helper/doveadm_server.h"

#define LIST_US 3000u /* that Dovecot needs for DSYNC_LIST; a guess for budget.h */
#define COLUMNS 6     /* of both answers (enum dsync_task) */

struct row {
    const char *values[COLUMNS];
    size_t at; /* in the answer */
};

static bool next_row(struct buffer *answer, struct row *r)
{
    for (int i = 0; i < COLUMNS; i++) {
        r->values[i] = doveadm_value((char *)answer->data, answer->size, &r->at);
    }
    return r->values[COLUMNS - 1] != NULL;
}

static uint64_t number(const struct row *r, int column)
{
    return strtoull(r->values[column], NULL, 10);
}

static uint64_t least(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

/* ---- the mailboxes ---- */

static void read_boxes(struct visit *v, struct buffer *answer)
{
    for (struct row r = {.at = 0}; next_row(answer, &r);) {
        struct listing_row row = {.messages = (uint32_t)number(&r, 1),
                                  .uidnext = (uint32_t)number(&r, 2),
                                  .uidvalidity = (uint32_t)number(&r, 3),
                                  .highestmodseq = number(&r, 4)};
        snprintf(row.name, sizeof(row.name), "%s", r.values[0]);
        v->resumes &= strstr(row.name, WORK_FOLDER) == NULL; /* a run removes what a crash left */
        if (!uuid_parse(r.values[5], &row.guid) || !visit_maybe_own(v->world, v->user, row.name)) {
            continue;
        }
        if (row.uidvalidity == 0) { /* see listing.h */
            v->listing_status = STATUS_MALFORMED;
        } else {
            visit_add_box(v, &row);
        }
    }
}

static bool has_lost(const struct visit_box *b)
{
    return b->messages < b->had + (b->uidnext - b->had_uidnext);
}

static bool differs(struct visit *v, const struct visit_box *b)
{
    return visit_box_differs(v, b) ||
           feed_user_find(v->user, &b->guid)->subscribed != b->subscribed;
}

/* Does one page with the changes since the last report tell all? */
static bool fits_a_page(struct visit *v, const struct visit_box *b)
{
    const struct feed_mailbox *m = feed_user_find(v->user, &b->guid);
    if (m == NULL) {
        return b->messages <= PULL_PAGE_MESSAGES_MAX;
    }
    return m->present && !m->cursor.in_progress &&
           imap_pull_plan(&m->cursor, b->uidvalidity, b->uidnext, b->highestmodseq).from_modseq !=
               0 &&
           b->uidnext - b->had_uidnext <= PULL_PAGE_MESSAGES_MAX &&
           (!has_lost(b) ||
            (b->highestmodseq > m->cursor.modseq && feed_user_repair(v->user) == REPAIR_NONE));
}

static bool begin_reports(struct visit *v)
{
    struct visit_box *inbox = NULL;
    uint32_t differ = 0;
    for (struct visit_box *b = v->boxes; b < v->boxes + v->boxes_n; b++) {
        inbox = strcmp(b->name, "INBOX") == 0 ? b : inbox;
        b->anchors = v->resumes && b->had > 0;
        differ += differs(v, b);
        if ((b->anchors || differs(v, b)) && !fits_a_page(v, b)) {
            return false;
        }
    }
    if (inbox == NULL || (inbox->new_name && v->user->mailboxes_n > 0)) {
        return false;
    }
    inbox->anchors |= differ == 0 && v->delivered && inbox->had > 0;
    v->judged_whole = true;
    if (visit_judge_losses(v)) {
        visit_quick_next(v);
    }
    return true;
}

static bool ask(struct visit *v, enum dsync_task task, const struct dsync_mailbox *m)
{
    return dsync_start(v->dovecot, task, v->user->name, m, NULL) == OK;
}

/* A run's state does not show a name or a subscription, so such a change has no digest. */
static void folders_changed(struct visit *v)
{
    v->digest = 0;
    v->resumes = false;
}

static bool take_boxes(struct visit *v, struct buffer *answer)
{
    uint32_t missing = 0, new_names = 0;
    read_boxes(v, answer);
    visit_sort_boxes(v);
    for (uint32_t i = 0; i < v->user->mailboxes_n; i++) {
        missing += v->user->mailboxes[i].present;
    }
    for (struct visit_box *b = v->boxes; b < v->boxes + v->boxes_n; b++) {
        const struct feed_mailbox *m = feed_user_find(v->user, &b->guid);
        if (b > v->boxes && uuid_equal(&b[-1].guid, &b->guid)) {
            return false;
        }
        visit_report_name(v, b->name, v->box_name);
        b->new_name = m == NULL || m->name_hash != feed_name_hash(v->box_name);
        b->subscribed = m != NULL && m->subscribed;
        v->digest += dsync_state_part(&b->guid, b->uidnext, b->highestmodseq);
        missing -= m != NULL && m->present;
        new_names += b->new_name;
    }
    if (v->listing_status != OK || missing > 0) {
        return false;
    }
    if (new_names == 0 && !v->subscriptions_wanted) {
        return begin_reports(v);
    }
    /* Names need the separator, which a session tells, and the prefix from Dovecot's settings. */
    return v->world->namespaces.hash != 0 && v->world->config->names.separator != '\0' &&
           feed_user_repair(v->user) == REPAIR_NONE &&
           ask(v, new_names > 0 ? DSYNC_OWN : DSYNC_SUBSCRIBED, NULL);
}

/* NULL: no mailbox has this name. */
static struct visit_box *find_box(struct visit *v, const char *name)
{
    struct visit_box *b = v->boxes;
    while (b < v->boxes + v->boxes_n && strcmp(b->name, name) != 0) {
        b++;
    }
    return b < v->boxes + v->boxes_n ? b : NULL;
}

static bool may_be_foreign(const struct visit_box *b)
{
    return b->new_name && strcmp(b->name, "INBOX") != 0;
}

/* A new name in another namespace may be the folder of another user. A session decides that. */
static bool take_own(struct visit *v, struct buffer *answer)
{
    uint32_t foreign = 0;
    size_t at = 0;
    for (uint32_t i = 0; i < v->boxes_n; i++) {
        foreign += may_be_foreign(&v->boxes[i]);
    }
    for (const char *name; (name = doveadm_value((char *)answer->data, answer->size, &at));) {
        const struct visit_box *b = find_box(v, name);
        foreign -= b != NULL && may_be_foreign(b);
    }
    folders_changed(v);
    return foreign == 0 && ask(v, DSYNC_SUBSCRIBED, NULL);
}

static bool take_subscribed(struct visit *v, struct buffer *answer)
{
    size_t at = 0;
    for (uint32_t i = 0; i < v->boxes_n; i++) {
        v->boxes[i].subscribed = false;
    }
    for (const char *name; (name = doveadm_value((char *)answer->data, answer->size, &at));) {
        struct visit_box *b = find_box(v, name);
        if (b != NULL) {
            b->subscribed = true;
        }
    }
    for (const struct visit_box *b = v->boxes; b < v->boxes + v->boxes_n; b++) {
        if (!b->new_name && feed_user_find(v->user, &b->guid)->subscribed != b->subscribed) {
            folders_changed(v);
        }
    }
    return begin_reports(v);
}

/* 0: the record lacks the mailbox. */
static uint64_t reported_modseq(struct visit *v, const struct visit_box *b)
{
    const struct feed_mailbox *m = feed_user_find(v->user, &b->guid);
    return m != NULL ? m->cursor.modseq : 0;
}

static bool ask_changes(struct visit *v)
{
    const struct visit_box *b = &v->boxes[v->box_at];
    struct dsync_mailbox m = {
        .guid = b->guid, .messages = v->survivors, .modseq = reported_modseq(v, b) + 1};
    snprintf(m.name, sizeof(m.name), "%s", b->name);
    return ask(v, DSYNC_CHANGES, &m);
}

static bool read_box(struct visit *v, struct visit_box *b)
{
    b->visited = true;
    v->box_at = (uint32_t)(b - v->boxes);
    v->only_anchors = !differs(v, b);
    v->survivors = b->had;
    imap_pull_deinit(&v->pull);
    if (imap_pull_init(&v->pull) != OK) {
        return false;
    }
    return v->only_anchors || !has_lost(b)
               ? ask_changes(v)
               : ask(v, DSYNC_UIDS, &(struct dsync_mailbox){.guid = b->guid});
}

/* The mailboxes that have lost messages come last. So the record learns of a moved message before
 * it counts the loss (storage/apply_deleted.c). */
void visit_quick_next(struct visit *v)
{
    for (uint32_t i = 0; i < 2 * v->boxes_n; i++) {
        struct visit_box *b = &v->boxes[i % v->boxes_n];
        if (!b->visited && (i >= v->boxes_n || b->messages >= b->had) &&
            (b->anchors || differs(v, b))) {
            if (!read_box(v, b)) {
                visit_advance(v);
            }
            return;
        }
    }
    v->anchored = v->resumes;
    visit_reported(v);
}

/* ---- the messages that are gone ---- */

/* doveadm cannot tell what has vanished since a MODSEQ. So the report names each UID that the
 * mailbox lacks, as Dovecot's own VANISHED may (RFC 7162, 3.2.5). That includes UIDs above the last
 * report's UIDNEXT: a session also reports messages that come while it reads. */
static bool take_uids(struct visit *v, struct buffer *answer)
{
    const struct visit_box *b = &v->boxes[v->box_at];
    struct imap_pull *p = &v->pull;
    uint64_t listed = 0, next = 1;
    p->ranges = calloc(answer->size / 2 + 2, sizeof(*p->ranges));
    if (p->ranges == NULL || buffer_append(answer, "", 1) != OK) {
        return false;
    }
    v->survivors = 0;
    for (char *at = (char *)answer->data; next < b->uidnext; at += *at == ',') {
        uint64_t first = *at != '\0' ? strtoull(at, &at, 10) : b->uidnext;
        uint64_t end = (*at == ':' ? strtoull(at + 1, &at, 10) : first) + 1;
        if (first < next || end <= first) {
            return false;
        }
        if (first > next) {
            p->ranges[p->page.vanished_n++] =
                (struct pull_range){(uint32_t)next, (uint32_t)least(first, b->uidnext) - 1};
        }
        listed += least(end, b->uidnext) - least(first, b->uidnext);
        v->survivors += (uint32_t)(least(end, b->had_uidnext) - least(first, b->had_uidnext));
        next = end;
    }
    p->page.vanished = p->ranges;
    return listed == b->messages && v->survivors <= b->had && ask_changes(v);
}

/* ---- the messages ---- */

static enum status add_message(struct imap_pull *p, const struct row *r)
{
    struct imap_fetch f = {.uid = (uint32_t)number(r, 0),
                           .guid = {(const uint8_t *)r->values[1], strlen(r->values[1])},
                           .modseq = number(r, 2),
                           .internal_date = (int64_t)number(r, 4),
                           .size = number(r, 5)};
    for (const char *flag = r->values[3]; *(flag += strspn(flag, " ")) != '\0';) {
        size_t n = strcspn(flag, " ");
        imap_take_flag(&f, (struct bytes){(const uint8_t *)flag, n});
        flag += n;
    }
    return p->page.messages_n == PULL_PAGE_MESSAGES_MAX || f.keywords_dropped > 0
               ? STATUS_FULL
               : imap_pull_add(p, &f);
}

/* Messages that came after the mailboxes were listed belong to the next visit.
 *
 * The list of a locked Maildir still counts files that are gone, but the fetch does not. Then the
 * anchor is missing. A report of the new mail alone would let it pass for survivors of that loss
 * (accident.h). */
static bool take_messages(struct visit *v, struct buffer *answer)
{
    const struct visit_box *b = &v->boxes[v->box_at];
    uint64_t from_modseq = reported_modseq(v, b);
    struct imap_pull *p = &v->pull;
    uint32_t came = 0;
    enum status s = OK;
    for (struct row r = {.at = 0}; s == OK && next_row(answer, &r) && number(&r, 0) < b->uidnext;) {
        came += from_modseq == 0 || number(&r, 0) >= b->had_uidnext;
        s = add_message(p, &r);
    }
    bool anchored = v->survivors == 0 || p->page.messages_n > came;
    if (s != OK || !anchored || came != b->messages - v->survivors) {
        return false;
    }
    p->uidvalidity = b->uidvalidity;
    p->uidnext = b->uidnext;
    p->highestmodseq = b->highestmodseq;
    p->exists = b->messages;
    p->plan = (struct pull_plan){
        .from_modseq = from_modseq, .to_modseq = b->highestmodseq, .why = "never reported"};
    p->page.first_uid = 1;
    p->page.last_uid = UINT32_MAX;
    p->page.last = true;
    visit_fill_box(v, b->subscribed);
    visit_report_page(v);
    return true;
}

/* ---- the steps ---- */

static void on_answer(struct dsync *d)
{
    static bool (*const take[])(struct visit * v, struct buffer * answer) = {
        [DSYNC_LIST] = take_boxes,
        [DSYNC_OWN] = take_own,
        [DSYNC_SUBSCRIBED] = take_subscribed,
        [DSYNC_CHANGES] = take_messages,
        [DSYNC_UIDS] = take_uids};
    struct visit *v = d->arg;
    if (v->step != VISIT_QUICK || d->end != DSYNC_OK || !take[d->task](v, &d->state)) {
        visit_advance(v);
    }
}

void visit_quick_start(struct visit *v)
{
    v->step = VISIT_QUICK;
    v->cpu_us += LIST_US;
    v->dovecot->ended = on_answer;
    v->dovecot->arg = v;
    if (!ask(v, DSYNC_LIST, NULL)) {
        visit_advance(v);
    }
}
