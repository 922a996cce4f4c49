/* Questions of a visit to the cluster: cursors and reports, one at a time (mailhost/cluster/ask.h),
 * until the report deadline. */
#include "mailhost/mailbox/visit_internal.h"

#include <string.h>

#include "base/log_line.h"
#include "base/must.h"

#define MOVED_PATIENCE_MS 5000u

/* ---- payloads ---- */

static enum status build_cursors(struct visit *v, struct buffer *out)
{
    Mq__Query q = MQ__QUERY__INIT;
    Mq__QueryCursors body = MQ__QUERY_CURSORS__INIT;
    body.user = v->user->name;
    body.store = (char *)v->world->config->store;
    body.limit = VISIT_QUERY_LIMIT;
    if (!uuid_zero(&v->query_after)) {
        body.after = (ProtobufCBinaryData){sizeof(v->query_after.bytes), v->query_after.bytes};
    }
    q.body_case = MQ__QUERY__BODY_CURSORS;
    q.cursors = &body;
    return pack_append(&q.base, out);
}

static enum status build_mailboxes(struct visit *v, struct buffer *out)
{
    Mq__Query q = MQ__QUERY__INIT;
    Mq__QueryMailboxes body = MQ__QUERY_MAILBOXES__INIT;
    body.user = v->user->name;
    body.limit = VISIT_QUERY_LIMIT;
    if (!uuid_zero(&v->query_after)) {
        body.after = (ProtobufCBinaryData){sizeof(v->query_after.bytes), v->query_after.bytes};
    }
    q.body_case = MQ__QUERY__BODY_MAILBOXES;
    q.mailboxes = &body;
    return pack_append(&q.base, out);
}

static enum status build_deleted(struct visit *v, struct buffer *out)
{
    const struct uuid *guid = &v->gone[v->gone_at];
    const struct feed_mailbox *m = feed_user_find(v->user, guid);
    must(m != NULL);
    struct report_box box = {.user = v->user->name,
                             .store = v->world->config->store,
                             .name = "",
                             .guid = *guid,
                             .lease = v->user->lease.token,
                             .uidvalidity = m->cursor.uidvalidity,
                             .uidnext = m->cursor.uidnext,
                             .highestmodseq = m->cursor.modseq,
                             .from_modseq = m->cursor.modseq,
                             .to_modseq = m->cursor.modseq,
                             .hold = v->user->holding && !v->restores};
    return report_encode_deleted(&box, out);
}

static enum status build(struct ask *a, struct buffer *out)
{
    struct visit *v = a->arg;
    switch (a->kind) {
        case ASK_CURSORS:
            return build_cursors(v, out);
        case ASK_MAILBOXES:
            return build_mailboxes(v, out);
        case ASK_DELETED:
            return build_deleted(v, out);
        default:
            v->box.lease = v->user->lease.token;
            v->box.home_elsewhere = v->user->home_elsewhere;
            v->box.reads_back = v->world->config->copies[COPY_PARTNER].store[0] != '\0';
            return report_encode(&v->box, &v->pull.page, &v->slice, out);
    }
}

/* ---- answers that count ---- */

static enum status take_cursor(struct visit *v, const Mq__Cursor *c)
{
    struct uuid guid;
    struct feed_mailbox *m;
    if (c->mailbox.len != sizeof(guid.bytes) || c->cursor == NULL) {
        return STATUS_MALFORMED;
    }
    memcpy(guid.bytes, c->mailbox.data, sizeof(guid.bytes));
    enum status s = feed_user_get(v->user, &guid, &m);
    if (s == OK) {
        m->cursor = report_cursor(c->cursor);
        m->present = c->cursor->present;
        m->name_hash = feed_name_hash(c->name);
        m->subscribed = false;
        m->messages =
            (uint32_t)(c->cursor->messages < UINT32_MAX ? c->cursor->messages : UINT32_MAX);
        m->diverged = c->cursor->diverged;
        m->readback =
            (struct readback_box){.from_uid = {c->cursor->unread_uid, c->cursor->damaged > 0},
                                  .damaged = c->cursor->damaged,
                                  .scrubbed_ms = c->cursor->scrubbed_ms};
        v->user->leads = v->user->leads || c->cursor->lead;
        v->query_after = guid;
    }
    return s;
}

static bool differs(const Mq__Mailbox *b, const Mq__StoreCursor *here, const char *copy)
{
    const Mq__StoreCursor *there = user_record_store(b, copy);
    return here != NULL &&
           (there == NULL || user_record_beyond(b, here, there) > 0 || there->diverged > 0);
}

static enum status take_mailbox(struct visit *v, const Mq__Mailbox *b, const Mq__Home *home)
{
    struct uuid guid;
    if (b->guid.len != sizeof(guid.bytes)) {
        return STATUS_MALFORMED;
    }
    memcpy(guid.bytes, b->guid.data, sizeof(guid.bytes));
    struct feed_mailbox *m = feed_user_find(v->user, &guid);
    if (m != NULL) {
        m->subscribed = b->subscribed;
    }
    /* The first report of a new home deletes nothing. So it must not wait for the next change. */
    const Mq__StoreCursor *here = user_record_store(b, v->world->config->store);
    if (m != NULL && here != NULL && !here->lead && home != NULL &&
        strcmp(home->store, here->store) == 0) {
        m->cursor.resync = true;
    }
    v->one_sided |= differs(b, here, v->world->config->copies[COPY_PARTNER].store);
    v->user->resumes_third &= !differs(b, here, v->world->config->copies[COPY_THIRD].store);
    v->query_after = guid;
    return OK;
}

/* Compares everything if it is time to try messages that Dovecot could not read. */
static void read_again(struct feed_user *u, uint64_t now_ms)
{
    bool due = u->unread_ms != 0 && u->unread_ms <= now_ms;
    for (uint32_t i = 0; due && i < u->mailboxes_n; i++) {
        u->mailboxes[i].cursor.resync = true;
    }
    u->unread_ms = due ? 0 : u->unread_ms;
    u->unread_n += due;
}

static void query_answered(struct visit *v, const Mq__QueryResult *r)
{
    enum status s = OK;
    bool cursors = v->ask.kind == ASK_CURSORS;
    size_t rows = cursors ? r->n_cursors : r->n_mailboxes;
    if (cursors && uuid_zero(&v->query_after)) {
        feed_user_unload(v->user);
    }
    for (size_t i = 0; i < rows && s == OK; i++) {
        s = cursors ? take_cursor(v, r->cursors[i]) : take_mailbox(v, r->mailboxes[i], r->home);
    }
    v->homeless = !cursors && r->home == NULL;
    if (s == OK && !cursors && r->home != NULL) {
        v->user->leads = strcmp(r->home->store, v->world->config->store) == 0;
        for (unsigned to = 0; to < COPIES; to++) {
            const char *third = v->world->config->copies[COPY_THIRD].store;
            repair_follow(&v->user->copy[to].repair,
                          v->user->leads ? repair_order(r->home, third, to) : NULL);
        }
    }
    if (s != OK) {
        visit_over(v, VISIT_FAILED, "the cluster's cursors: %s", status_text(s));
    } else if (r->more && rows > 0) {
        ask_send(&v->ask);
    } else if (cursors && v->user->mailboxes_n > 0) {
        visit_ask(v, ASK_MAILBOXES);
    } else {
        read_again(v->user, uv_now(v->world->loop));
        v->user->loaded = true;
        visit_advance(v);
    }
}

static void deleted_applied(struct visit *v)
{
    struct feed_mailbox *m = feed_user_find(v->user, &v->gone[v->gone_at]);
    m->present = false;
    m->messages = 0;
    m->diverged = 0;
    m->cursor = (struct pull_cursor){0};
    v->world->counters->deleted++;
    v->reported = v->shrunk = true;
    v->gone_at++;
    visit_advance(v);
}

static void applied(struct visit *v, const struct report_place *place)
{
    v->world->counters->applied++;
    switch (v->ask.kind) {
        case ASK_CURSORS:
        case ASK_MAILBOXES:
            query_answered(v, v->ask.call.rows);
            break;
        case ASK_ACQUIRE:
        case ASK_RENEW:
            v->user->lease_said = false;
            ask_go_on(&v->ask);
            break;
        case ASK_DELETED:
            deleted_applied(v);
            break;
        default:
            v->user->leads = place->finished ? place->leads : v->user->leads;
            v->homeless = place->homeless;
            visit_slice_applied(v, place);
            break;
    }
}

/* ---- answers that do not count ---- */

static void again(struct visit *v)
{
    enum status s = v->ask.call.status;
    uint64_t patience_ms =
        s == STATUS_MOVED ? MOVED_PATIENCE_MS : v->world->config->report_deadline_ms;
    uint64_t after_ms = uv_now(v->world->loop) - v->ask.since_ms;
    if (after_ms > patience_ms) {
        log_warn("event=feed.given_up user=%s after_ms=%llu status=%s text=\"%s\"", v->user->name,
                 (unsigned long long)after_ms, status_name(s), v->ask.text);
        visit_over(v, VISIT_UNANSWERED, "no answer that counts: %s", status_name(s));
        return;
    }
    v->world->counters->retried++;
    ask_again(&v->ask);
    child_touch(&v->child); /* the child waits for us, so its silence is no fault */
}

static void split(struct visit *v)
{
    uint32_t half = v->ask.kind == ASK_SLICE ? report_half(&v->pull.page, &v->slice) : 0;
    if (half == 0) {
        visit_over(v, VISIT_FAILED, "too big for the cluster and not to be halved: %s",
                   v->ask.text);
        return;
    }
    v->slice = report_slice(&v->pull.page, v->slice.first_uid, half);
    ask_send(&v->ask);
}

static void refused(struct visit *v)
{
    enum status s = v->ask.call.status;
    const char *text = v->ask.text;
    if (s == STATUS_CONFLICT && v->ask.kind == ASK_ACQUIRE) {
        visit_over(v, VISIT_LEASE_HELD, "another feed reports this user: %s", ask_holder(&v->ask));
        return;
    }
    if (v->step == VISIT_QUICK) {
        visit_advance(v);
        return;
    }
    log_error("event=feed.refused user=%s mailbox=\"%s\" status=%s text=\"%s\"", v->user->name,
              v->box_name, status_name(s), text);
    if (v->ask.kind == ASK_SLICE &&
        (s == STATUS_CONFLICT || s == STATUS_INVALID || s == STATUS_MALFORMED)) {
        visit_session_discard(v);
    } else {
        feed_user_unload(v->user);
        v->refused = s;
        visit_over(v, VISIT_FAILED, "refused: %s: %s", status_name(s), text);
    }
}

static void answered(struct ask *a, enum ask_verdict verdict)
{
    struct visit *v = a->arg;
    const struct client_request *r = &a->call.request;
    struct feed_counters *n = v->world->counters;
    struct report_place place = {0};
    n->unknown += r->outcome == MQ__OUTCOME__OUTCOME_UNKNOWN;
    n->refused += r->outcome == MQ__OUTCOME__OUTCOME_REFUSED;
    if (r->outcome == MQ__OUTCOME__OUTCOME_APPLIED && r->response != NULL) {
        v->user->shard = r->response->shard;
        v->assigned = v->assigned || r->response->shard != SHARD_DIRECTORY;
    }
    if (v->step == VISIT_OVER) {
        visit_over(v, v->end, "over");
        return;
    }
    if (a->kind == ASK_SLICE) {
        verdict = report_judge(verdict, a->call.result, &v->box, &v->slice, &place);
    }
    switch (verdict) {
        case VERDICT_APPLIED:
            applied(v, &place);
            break;
        case VERDICT_AGAIN:
            again(v);
            break;
        case VERDICT_LEASE:
            ask_lease_lost(a);
            break;
        case VERDICT_SPLIT:
            split(v);
            break;
        case VERDICT_UNASSIGNED:
            visit_over(v, VISIT_UNASSIGNED, "no shard has this user: %s", a->text);
            break;
        case VERDICT_RESYNC:
            visit_session_resync(v);
            visit_over(v, VISIT_RESUME, "the cluster asks for a full comparison");
            break;
        case VERDICT_RESUME:
            feed_user_unload(v->user);
            visit_over(v, VISIT_RESUME, "the cluster stands elsewhere");
            break;
        case VERDICT_REFUSED:
            refused(v);
            break;
    }
}

/* ---- asking ---- */

static void closed(struct ask *a)
{
    visit_closed(a->arg);
}

void visit_ask_init(struct visit *v)
{
    const struct visit_world *w = v->world;
    v->ask = (struct ask){.uplink = w->uplink,
                          .config = w->config,
                          .holder = w->holder,
                          .user = v->user->name,
                          .store = w->config->store,
                          .site = w->config->site,
                          .lease = &v->user->lease,
                          .build = build,
                          .answered = answered,
                          .closed = closed,
                          .arg = v};
    ask_init(&v->ask, w->loop);
}

void visit_ask(struct visit *v, int kind)
{
    bool query = kind == ASK_CURSORS || kind == ASK_MAILBOXES;
    if (query) {
        v->query_after = (struct uuid){0};
    }
    ask_begin(&v->ask, kind, query ? ASK_QUERY : ASK_LEASED);
}
