/* The IMAP session of a visit: the child's bytes go through imap_pull; each page stops the reading
 * until the cluster has it. */
#include "mailhost/mailbox/visit_internal.h"

#include <stdio.h>

#include "base/clock.h"
#include "base/log_line.h"
#include "mailhost/mailbox/turn.h"
#include "mailhost/dovecot/doveadm.h"
#include "proto/refusal.h"

#define SESSION_INPUT_MAX (4u * CHILD_READ_MAX)
#define SIZELESS_MAX      65536u /* messages that are read without their sizes at once */

/* ---- the child ---- */

static void session_output(struct child *c, const uint8_t *data, size_t size)
{
    struct visit *v = c->arg;
    if (v->step == VISIT_OVER) {
        return;
    }
    if (buffer_append(&v->input, data, size) != OK) {
        visit_over(v, VISIT_FAILED, "out of memory");
        return;
    }
    if (v->ask.state == ASK_IDLE) {
        visit_session_advance(v);
    }
}

static void session_ended(struct child *c)
{
    struct visit *v = c->arg;
    v->cpu_us += c->cpu_us;
    if (v->step == VISIT_OVER) {
        visit_over(v, v->end, "over");
        return;
    }
    if (v->ask.state != ASK_IDLE) {
        return; /* the page is reported first; visit_session_advance sees that the child is gone */
    }
    visit_session_advance(v);
}

/* The session has ended by itself. That is a failure, because the visit kills a session after its
 * last answer (visit_over). */
static void session_over(struct visit *v)
{
    const struct child *c = &v->child;
    if (c->timed_out) {
        visit_over(v, VISIT_SLOW, "its IMAP session was silent for %llu ms and was killed",
                   (unsigned long long)v->world->config->pull_deadline_ms);
    } else {
        imap_pull_end(&v->pull);
        visit_over(v, VISIT_FAILED, "IMAP session: %s; exit %lld: %s", v->pull.result_text,
                   (long long)c->exit_status, c->error);
    }
}

void visit_session_start(struct visit *v)
{
    buffer_init(&v->input, SESSION_INPUT_MAX);
    v->box_first = visit_first_box(v->boxes, v->boxes_n, &v->user->died_at);
    v->child.output = session_output;
    v->child.ended = session_ended;
    v->child.arg = v;
    enum status s = imap_pull_init(&v->pull);
    s = s == OK ? doveadm_start_session(&v->child, v->world->loop, v->world->config, v->user->name,
                                        &v->world->session_settings)
                : s;
    if (s != OK) {
        visit_over(v, VISIT_FAILED, "%s", status_text(s));
    }
}

static void write_commands(struct visit *v)
{
    struct bytes out = imap_pull_output(&v->pull);
    if (out.size == 0) {
        return;
    }
    enum status s = child_write(&v->child, out.data, out.size);
    imap_pull_written(&v->pull, out.size);
    if (s == STATUS_FULL) { /* this cannot happen with one command at a time */
        visit_over(v, VISIT_FAILED, "the IMAP session does not read its commands");
    }
}

/* ---- pages ---- */

void visit_fill_box(struct visit *v, bool subscribed)
{
    const struct visit_box *b = &v->boxes[v->box_at];
    visit_report_name(v, b->name, v->box_name);
    v->box = (struct report_box){.user = v->user->name,
                                 .store = v->world->config->store,
                                 .name = v->box_name,
                                 .guid = b->guid,
                                 .uidvalidity = v->pull.uidvalidity,
                                 .uidnext = v->pull.uidnext,
                                 .highestmodseq = v->pull.highestmodseq,
                                 .from_modseq = v->pull.plan.from_modseq,
                                 .to_modseq = v->pull.plan.to_modseq,
                                 .subscribed = subscribed,
                                 .hold = v->user->holding};
}

/* Is the page empty, and does the cluster know the name and the subscription already? */
static bool page_says_nothing(struct visit *v, const struct visit_box *b)
{
    const struct feed_mailbox *m = feed_user_find(v->user, &b->guid);
    return v->pull.plan.nothing && m != NULL && m->present &&
           m->name_hash == feed_name_hash(v->box_name) && m->subscribed == v->box.subscribed;
}

/* Messages may have disappeared since the mailboxes were listed. The pages go by the numbers of
 * EXAMINE, and no loss may be reported that was not judged. So this judges these numbers, too. */
static bool judge_again(struct visit *v, struct visit_box *b)
{
    bool same = b->messages == v->pull.exists && b->uidnext == v->pull.uidnext;
    b->messages = v->pull.exists;
    b->uidnext = v->pull.uidnext;
    return same || visit_judge_losses(v);
}

void visit_report_page(struct visit *v)
{
    v->world->counters->pages++;
    v->world->counters->messages += v->pull.page.messages_n;
    v->world->counters->vanished += v->pull.page.vanished_n;
    v->slice = report_slice(&v->pull.page, v->pull.page.first_uid, UINT32_MAX);
    visit_ask(v, ASK_SLICE);
}

/* false: there is nothing to report, the reading goes on. */
static bool report_page(struct visit *v)
{
    struct visit_box *b = &v->boxes[v->box_at];
    if (!judge_again(v, b)) {
        return true;
    }
    visit_fill_box(v, imap_pull_subscribed(&v->pull, b->name));
    if (v->step == VISIT_DISCARDING || page_says_nothing(v, b)) {
        return false;
    }
    child_pause(&v->child);
    visit_report_page(v);
    return true;
}

/* Compares numbers of messages. The pull has read all that there is, if nothing moved since EXAMINE
 * and the range ends there. true: a full comparison must follow. A difference that remains after
 * that is logged once and remembered, so that no visit compares again because of it. */
static bool count_messages(struct visit *v, struct feed_mailbox *m,
                           const struct report_place *place)
{
    const struct imap_pull *p = &v->pull;
    if (p->moved || p->plan.to_modseq != p->highestmodseq ||
        !report_count_differs(place, p->exists, m->excess)) {
        return false;
    }
    log_warn("event=feed.count_differs user=%s mailbox=\"%s\" record=%llu store=%u full=%d",
             v->user->name, v->box_name, (unsigned long long)place->messages, p->exists,
             p->plan.from_modseq == 0);
    if (p->plan.from_modseq == 0) {
        m->excess = (int64_t)place->messages - (int64_t)p->exists;
        return false;
    }
    v->user->again = v->left_over = true;
    return true;
}

/* Moves the cursor in the roster to where the cluster now stands. */
static enum status move_cursor(struct visit *v, const struct report_place *place, uint32_t next_uid)
{
    struct feed_mailbox *m;
    enum status s = feed_user_get(v->user, &v->box.guid, &m);
    if (s != OK) {
        return s;
    }
    m->readback.from_uid[PASS_UNREAD] = place->unread_uid;
    m->readback.damaged = place->damaged;
    m->readback.scrubbed_ms = place->scrubbed_ms;
    if (place->finished) {
        bool recount = count_messages(v, m, place);
        m->cursor = (struct pull_cursor){.uidvalidity = v->box.uidvalidity,
                                         .uidnext = v->box.uidnext,
                                         .modseq = v->box.to_modseq,
                                         .resync = recount};
        m->present = true;
        m->name_hash = feed_name_hash(v->box_name);
        m->subscribed = v->box.subscribed;
        m->messages = v->boxes[v->box_at].messages;
        m->diverged = place->diverged;
        return OK;
    }
    if (m->cursor.uidvalidity != v->box.uidvalidity) {
        m->cursor = (struct pull_cursor){.uidvalidity = v->box.uidvalidity};
    }
    m->cursor.resync = false;
    m->cursor.in_progress = true;
    m->cursor.from_modseq = v->box.from_modseq;
    m->cursor.to_modseq = v->box.to_modseq;
    m->cursor.next_uid = next_uid;
    return OK;
}

/* Counts full comparisons, each when its beginning is applied. */
static void count_full_compare(struct visit *v)
{
    if (v->slice.first_uid == 1 && v->pull.plan.from_modseq == 0) {
        v->world->counters->full_compares++;
        log_info("event=feed.full_compare user=%s mailbox=\"%s\" uidvalidity=%u why=\"%s\"",
                 v->user->name, v->box_name, v->pull.uidvalidity, v->pull.plan.why);
    }
}

void visit_slice_applied(struct visit *v, const struct report_place *place)
{
    const struct pull_page *page = &v->pull.page;
    v->reported |= !v->only_anchors;
    count_full_compare(v);
    uint32_t next_uid = place->next_uid != 0 ? place->next_uid : v->slice.last_uid + 1;
    if (move_cursor(v, place, next_uid) != OK) {
        visit_over(v, VISIT_FAILED, "too many mailboxes, or out of memory");
        return;
    }
    child_touch(&v->child);
    if (!place->finished && next_uid != 0 && next_uid <= page->last_uid) {
        v->slice = report_slice(page, next_uid, UINT32_MAX);
        visit_ask(v, ASK_SLICE);
        return;
    }
    if (v->step == VISIT_QUICK) {
        visit_quick_next(v);
        return;
    }
    child_resume(&v->child);
    visit_session_advance(v);
}

void visit_session_discard(struct visit *v)
{
    v->step = VISIT_DISCARDING;
    child_resume(&v->child);
    visit_session_advance(v);
}

void visit_session_resync(struct visit *v)
{
    struct feed_mailbox *m = feed_user_find(v->user, &v->box.guid);
    if (m != NULL && v->ask.kind == ASK_SLICE) {
        m->cursor.resync = true;
    } else {
        feed_user_unload(v->user);
    }
}

/* ---- messages that Dovecot cannot read ---- */

/* The first failure in a mailbox proves nothing, because a client may have renamed it just then.
 * Each message costs a session. So while one follows another, twice as many are read without their
 * sizes each time: encrypted mail without its key is a whole mailbox of them. */
static void message_failed(struct visit *v)
{
    struct feed_user *u = v->user;
    const struct visit_box *b = &v->boxes[v->box_at];
    bool first = !uuid_equal(&u->sizeless_at, &b->guid);
    bool next = v->pull.page.messages_n == 0 && u->sizeless > 0 && u->sizeless <= SIZELESS_MAX / 2;
    u->sizeless = first ? 0 : next && !v->pull.sizeless_failed ? u->sizeless * 2 : 1;
    u->index_only = !first && (v->pull.sizeless_failed || (next && u->index_only));
    u->sizeless_at = b->guid;
    u->sizeless_due = u->again = v->left_over = true;
    visit_over(v, VISIT_OK, "a message cannot be read");
}

static void say_sizeless(struct visit *v, const char *name)
{
    uint32_t first = v->pull.sizeless_first, last = v->pull.sizeless_last;
    if (first == 0) {
        return;
    }
    last = last < v->pull.uidnext ? last : v->pull.uidnext - 1;
    v->user->unread_ms = uv_now(v->world->loop) + turn_unread_ms(v->user->unread_n);
    log_warn(
        "event=feed.message_unread user=%s mailbox=\"%s\" uid=%u last_uid=%u then=\"recorded "
        "without its size\"",
        v->user->name, name, first, last);
    problem_raise(v->world->problems, PROBLEM_MESSAGE, v->user->name, clock_wall_ms(&clock_system),
                  &(struct problem_facts){.cause = first == last ? CAUSE_NONE : CAUSE_SEVERAL,
                                          .names = {name},
                                          .numbers = {first, last}});
}

/* ---- mailboxes ---- */

static bool wanted(struct visit *v, const struct visit_box *b)
{
    if (!(namespaces_own(&v->pull.namespaces, b->name) ||
          feed_config_is_public(v->world->config, v->user->name, b->name)) ||
        !visit_maybe_own(v->world, v->user, b->name)) {
        return false;
    }
    const struct feed_mailbox *m = feed_user_find(v->user, &b->guid);
    bool subscription = m != NULL && m->subscribed != imap_pull_subscribed(&v->pull, b->name);
    return !b->visited && (subscription || visit_box_differs(v, b));
}

static void box_failed(struct visit *v, const struct visit_box *b, enum problem_cause cause)
{
    v->boxes_failed++;
    v->failed_cause = cause;
    snprintf(v->failed_name, sizeof(v->failed_name), "%s", b->name);
}

/* The first round takes the mailboxes that have grown. So the record learns of a moved message
 * before it counts the loss (storage/apply_deleted.c). */
static void next_box(struct visit *v)
{
    for (; v->boxes_tried < 2 * v->boxes_n; v->boxes_tried++) {
        v->box_at = (v->box_first + v->boxes_tried) % v->boxes_n;
        struct visit_box *b = &v->boxes[v->box_at];
        bool early = b->messages > b->had && uuid_zero(&v->user->died_at);
        if ((v->boxes_tried < v->boxes_n && !early) || !wanted(v, b)) {
            continue;
        }
        const struct feed_mailbox *m = feed_user_find(v->user, &b->guid);
        struct pull_cursor cursor = m != NULL ? m->cursor : (struct pull_cursor){0};
        b->visited = true;
        cursor.anchors = !uuid_equal(&v->user->sizeless_at, &b->guid); /* it may be unreadable */
        if (v->user->sizeless_due && uuid_equal(&v->user->sizeless_at, &b->guid)) {
            v->user->sizeless_due = false;
            cursor.sizeless = v->user->sizeless;
            cursor.index_only = v->user->index_only;
        }
        enum status s = imap_pull_mailbox(&v->pull, b->name, b->uidvalidity, &cursor);
        if (s == OK) {
            v->step = VISIT_READING;
            return;
        }
        box_failed(v, b, CAUSE_UNREAD);
        log_warn("event=feed.mailbox_skipped user=%s mailbox=\"%s\" why=\"%s\"", v->user->name,
                 b->name, status_text(s));
    }
    visit_reported(v); /* no LOGOUT: see doveadm_command.h */
}

static void say_keywords(const struct visit *v, const char *name)
{
    uint64_t n = v->pull.keywords_dropped - v->pull.keywords_dropped_before;
    if (n > 0) {
        log_warn(
            "event=feed.keywords_dropped user=%s mailbox=\"%s\" keywords=%llu why=\"IMAP has no "
            "way to write them, or there are too many\"",
            v->user->name, name, (unsigned long long)n);
    }
}

static void box_done(struct visit *v)
{
    const struct visit_box *b = &v->boxes[v->box_at];
    say_keywords(v, b->name);
    say_sizeless(v, b->name);
    bool discarded = v->step == VISIT_DISCARDING;
    v->step = VISIT_SESSION;
    if (uuid_equal(&b->guid, &v->user->died_at)) {
        v->user->died_at = (struct uuid){0};
    }
    if (uuid_equal(&b->guid, &v->user->sizeless_at) && v->pull.result == OK) {
        v->user->sizeless_at = (struct uuid){0};
    }
    if (discarded) {
        box_failed(v, b, v->ask.refusal == REFUSAL_UID_REUSED ? CAUSE_UIDS_REUSED : CAUSE_UNREAD);
    } else if (v->pull.result == STATUS_CONFLICT || v->pull.result == STATUS_NOT_FOUND ||
               v->pull.result == STATUS_BUSY) {
        /* The mailbox has changed since the listing, or changes too fast. Another visit reads
         * it. */
        v->user->again = v->left_over = true;
    } else if (v->pull.result != OK) {
        box_failed(v, b, v->pull.result == STATUS_INVALID ? CAUSE_UNINDEXED : CAUSE_UNREAD);
        log_warn("event=feed.mailbox_failed user=%s mailbox=\"%s\" why=\"%s\"", v->user->name,
                 b->name, v->pull.result_text);
    }
    if (v->pull.more) { /* finish this mailbox first; each session reads twice as many */
        visit_over(v, VISIT_OK, "messages cannot be read");
        return;
    }
    next_box(v);
}

void visit_session_advance(struct visit *v)
{
    while (v->step != VISIT_OVER && v->ask.state == ASK_IDLE) {
        size_t used;
        enum pull_event e = imap_pull_input(&v->pull, v->input.data, v->input.size, &used);
        buffer_consume(&v->input, used);
        switch (e) {
            case PULL_READY:
                v->world->separator = v->pull.separator;
                v->world->namespaces = v->pull.namespaces;
                v->user->namespaces_hash = v->pull.namespaces.hash;
                next_box(v);
                break;
            case PULL_DONE:
                box_done(v);
                break;
            case PULL_PAGE:
                if (report_page(v)) {
                    return;
                }
                break;
            case PULL_FAILED:
                if (v->pull.fetch_failed && v->step == VISIT_READING) {
                    message_failed(v);
                    return;
                }
                visit_over(v, VISIT_FAILED, "IMAP session: %s", v->pull.result_text);
                return;
            case PULL_MORE:
                write_commands(v);
                if (v->step != VISIT_OVER && !child_active(&v->child)) {
                    session_over(v);
                }
                return;
        }
    }
}
