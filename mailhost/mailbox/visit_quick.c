/* The quick form of a visit, for the most common change: new messages in one mailbox. Two commands
 * on Dovecot's socket replace two programs, and cost a tenth of them.
 *
 * It reports only if the numbers prove that nothing was deleted or renamed. In every other case,
 * and after any failure, the visit goes on with its listing.
 *
 * The report has the anchor (imap_pull.h). A mailbox that went back to a snapshot may have its old
 * numbers again after a delivery. So a delivery that has changed no number reports the anchor of
 * the INBOX. */
#include "mailhost/mailbox/visit_internal.h"

#include <stdlib.h>
#include <string.h>

#include "mailhost/dovecot/dsync_state.h"
#include "mailhost/helper/doveadm_server.h"

#define COLUMNS 6 /* of both answers (enum dsync_task) */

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

/* ---- the mailboxes ---- */

static void read_boxes(struct visit *v, struct buffer *answer)
{
    for (struct row r = {.at = 0}; next_row(answer, &r);) {
        struct listing_row row = {.messages = (uint32_t)number(&r, 1),
                                  .uidnext = (uint32_t)number(&r, 2),
                                  .uidvalidity = (uint32_t)number(&r, 3),
                                  .highestmodseq = number(&r, 4)};
        snprintf(row.name, sizeof(row.name), "%s", r.values[0]);
        if (uuid_parse(r.values[5], &row.guid) && visit_maybe_own(v->world, v->user, row.name)) {
            visit_add_box(v, &row);
        }
    }
}

static bool has_only_grown(struct visit *v, const struct visit_box *b)
{
    const struct feed_mailbox *m = feed_user_find(v->user, &b->guid);
    visit_report_name(v, b->name, v->box_name);
    return m != NULL && m->present && m->name_hash == feed_name_hash(v->box_name) &&
           !m->cursor.in_progress &&
           imap_pull_plan(&m->cursor, b->uidvalidity, b->uidnext, b->highestmodseq).from_modseq !=
               0 &&
           b->uidnext - b->had_uidnext <= PULL_PAGE_MESSAGES_MAX &&
           b->messages == b->had + (b->uidnext - b->had_uidnext);
}

static bool take_boxes(struct visit *v, struct buffer *answer)
{
    uint32_t known = 0, differ = 0;
    bool inbox_due = false;
    read_boxes(v, answer);
    for (uint32_t i = 0; i < v->user->mailboxes_n; i++) {
        known += v->user->mailboxes[i].present;
    }
    for (uint32_t i = 0; i < v->boxes_n; i++) {
        const struct visit_box *b = &v->boxes[i];
        v->digest += dsync_state_part(&b->guid, b->uidnext, b->highestmodseq);
        if (visit_box_differs(v, b)) {
            v->box_at = i;
            differ++;
        } else if (differ == 0 && v->delivered && b->had > 0 && strcmp(b->name, "INBOX") == 0) {
            v->box_at = i;
            inbox_due = true;
        }
    }
    if (v->listing_status != OK || known != v->boxes_n || differ > 1) {
        return false;
    }
    if (differ == 0 && !inbox_due) {
        visit_reported(v);
        return true;
    }
    const struct visit_box *b = &v->boxes[v->box_at];
    if (!has_only_grown(v, b)) {
        return false;
    }
    v->only_anchors = differ == 0;
    struct dsync_mailbox since = {.guid = b->guid,
                                  .messages = b->had,
                                  .modseq = feed_user_find(v->user, &b->guid)->cursor.modseq + 1};
    return dsync_start(v->dovecot, DSYNC_CHANGES, v->user->name, &since, NULL) == OK;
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

/* Messages that came after the mailboxes were listed belong to the next visit. */
static bool take_messages(struct visit *v, struct buffer *answer)
{
    const struct visit_box *b = &v->boxes[v->box_at];
    const struct feed_mailbox *m = feed_user_find(v->user, &b->guid);
    struct imap_pull *p = &v->pull;
    uint32_t came = 0;
    enum status s = imap_pull_init(p);
    for (struct row r = {.at = 0}; s == OK && next_row(answer, &r) && number(&r, 0) < b->uidnext;) {
        came += number(&r, 0) >= b->had_uidnext;
        s = add_message(p, &r);
    }
    if (s != OK || m == NULL || came != b->messages - b->had) {
        return false;
    }
    p->uidvalidity = b->uidvalidity;
    p->uidnext = b->uidnext;
    p->highestmodseq = b->highestmodseq;
    p->exists = b->messages;
    p->plan = (struct pull_plan){.from_modseq = m->cursor.modseq, .to_modseq = b->highestmodseq};
    p->page.first_uid = 1;
    p->page.last_uid = UINT32_MAX;
    p->page.last = true;
    visit_fill_box(v, m->subscribed);
    visit_report_page(v);
    return true;
}

/* ---- the steps ---- */

static void on_answer(struct dsync *d)
{
    struct visit *v = d->arg;
    bool goes_on = v->step == VISIT_QUICK && d->end == DSYNC_OK &&
                   (d->task == DSYNC_LIST ? take_boxes : take_messages)(v, &d->state);
    if (!goes_on) {
        visit_advance(v);
    }
}

void visit_quick_start(struct visit *v)
{
    v->step = VISIT_QUICK;
    v->dovecot->ended = on_answer;
    v->dovecot->arg = v;
    if (dsync_start(v->dovecot, DSYNC_LIST, v->user->name, NULL, NULL) != OK) {
        visit_advance(v);
    }
}
