/* over() is the one place where a run ends. */
#include "mailhost/copy/sender.h"

#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "proto/net/loop.h"

static const char *const alpns[] = {ALPN_MAIL, NULL};

static void enter(struct sender *r, enum sender_state state)
{
    r->state = state;
    r->since_ms = r->loop->now_ms;
}

/* ---- the end of a run ---- */

/* failure: of this side; NULL: none. The reason of the gate comes first. */
static void over(struct sender *r, const char *failure)
{
    struct run *run = &r->run;
    if (failure != NULL && run->end < MAIL_END_FAILED) {
        run->end = MAIL_END_FAILED;
        text_format(run->why, sizeof(run->why), "%s", failure);
    }
    enter(r, r->connected ? SENDER_READY : SENDER_CLOSED);
    r->ops->over(r);
}

static void on_stranded(struct stranded *x, enum status status)
{
    struct sender *r = x->arg;
    r->run.in_vain = status == OK && x->uids.n + x->surplus.n == 0;
    if (r->run.in_vain && r->run.must_gain) {
        over(r, "the copy sends the same messages again and again, and the home takes none");
        return;
    }
    status = status != OK ? status
                          : dsync_start(&r->relay.dsync, DSYNC_KEEP, r->run.user, &r->run.mailbox,
                                        x->uids.text);
    if (status != OK) {
        over(r, status_text(status));
    }
}

/* Dovecot at home and the gate have both ended. */
static void both_ended(struct sender *r)
{
    struct run *run = &r->run;
    const struct dsync *d = &r->relay.dsync;
    if (r->state == SENDER_ASKS || run->end >= MAIL_END_FAILED) {
        over(r, "the other feed has ended the run before it began");
    } else if (d->end == DSYNC_MORE) {
        run->reached = run->repair;
        over(r, NULL);
    } else if (d->end == DSYNC_OK && run->way == MAIL_KEPT) {
        enter(r, SENDER_KEEPS);
        r->relay.dsync.undelete = run->repair.undelete;
        enum status s =
            dsync_start(&r->relay.dsync, DSYNC_UNDELETE_KEEP, run->user, &run->mailbox, NULL);
        if (s != OK) {
            over(r, status_text(s));
        }
    } else if (d->end == DSYNC_OK && run->way == MAIL_STRANDED) {
        enter(r, SENDER_KEEPS);
        stranded_find(&r->stranded,
                      &(struct stranded_question){.user = run->user,
                                                  .home = r->config->store,
                                                  .mailbox = run->mailbox.guid,
                                                  .below_uid = UINT32_MAX,
                                                  .ordered_ms = run->repair.ordered_ms,
                                                  .deleted_ms = run->repair.undelete.since_ms});
    } else {
        over(r, d->end == DSYNC_OK ? NULL : d->why);
    }
}

/* The gate has ended the run, or there is no gate any more. */
static void gate_ended(struct sender *r, enum mail_end end, const char *why)
{
    r->run.end = end;
    snprintf(r->run.why, sizeof(r->run.why), "%s", why);
    if (r->state == SENDER_OPENS || r->state == SENDER_RUNS) {
        enter(r, SENDER_STOPS);
        if (end < MAIL_END_FAILED) {
            dsync_finish(&r->relay.dsync); /* the Dovecot of the copy has closed first */
        } else {
            dsync_cancel(&r->relay.dsync);
        }
    } else if (r->state == SENDER_ASKS || r->state == SENDER_ENDS) {
        both_ended(r);
    }
}

/* ---- dsync ---- */

static struct sender *sender_of(struct dsync *d)
{
    return container_of(d, struct sender, relay.dsync);
}

static void on_opened(struct dsync *d)
{
    struct sender *r = sender_of(d);
    if (r->state == SENDER_OPENS) {
        enter(r, SENDER_RUNS);
        connection_resume(&r->relay.connection);
    }
}

static void on_data(struct dsync *d, const uint8_t *data, size_t size)
{
    if (sender_of(d)->state == SENDER_RUNS) {
        relay_send(&sender_of(d)->relay, (struct bytes){data, size});
        sender_of(d)->ops->sent(sender_of(d), size);
    }
}

static void on_dsync_drained(struct dsync *d)
{
    relay_dsync_drained(&sender_of(d)->relay);
}

static void ask_gate(struct sender *r);

static void on_dsync_ended(struct dsync *d)
{
    struct sender *r = sender_of(d);
    if (r->state == SENDER_PROBES && d->end == DSYNC_OK && r->connected) {
        ask_gate(r);
    } else if (d->task == DSYNC_KEEP && d->end == DSYNC_OK && r->stranded.surplus.n > 0) {
        if (dsync_start(d, DSYNC_REPLACE_DAMAGED, r->run.user, &r->run.mailbox,
                        r->stranded.surplus.text) != OK) {
            over(r, "the damaged messages could not be removed");
        }
    } else if (r->state == SENDER_PROBES || r->state == SENDER_KEEPS) {
        over(r, d->end == DSYNC_OK ? NULL : d->why);
    } else if (r->state == SENDER_STOPS) {
        both_ended(r);
    } else {
        enter(r, SENDER_ENDS);
        relay_end(&r->relay, d->end == DSYNC_OK ? MAIL_END_DONE : MAIL_END_FAILED, d->why);
        connection_resume(&r->relay.connection);
    }
}

static enum status start_dsync(struct sender *r)
{
    const struct run *run = &r->run;
    struct dsync *d = &r->relay.dsync;
    if (run->way != MAIL_TO_COPY) {
        enum dsync_task task = run->way == MAIL_REFILL ? DSYNC_PUSH
                               : run->way == MAIL_LOST ? DSYNC_RESTORE
                                                       : DSYNC_PULL;
        return dsync_start(d, task, run->user, &run->mailbox, NULL);
    }
    bool repairs = run->reached.kind != REPAIR_NONE;
    /* A run without a state follows a failure or a restart, which may have left a probe behind. */
    bool probed = run->probes || run->state->size == 0;
    d->tidy = repairs ? TIDY_REJOIN : probed ? TIDY_PROBE : TIDY_NOTHING;
    return dsync_start_home(d, run->user,
                            (struct bytes){run->state->data, repairs ? 0 : run->state->size});
}

/* ---- the gate ---- */

static void ask_gate(struct sender *r)
{
    Mq__MailBegin m = MQ__MAIL_BEGIN__INIT;
    Mq__MailRepair repair;
    repair_encode(&r->run.repair, &repair);
    m.user = (char *)(uintptr_t)r->run.user;
    m.repair = &repair;
    m.deleted_ms = r->run.prune.deleted_ms;
    m.gained_ms = r->run.prune.gained_ms;
    m.unreadable = (ProtobufCBinaryData){r->run.unreadable->size, r->run.unreadable->data};
    m.lacks_folders = r->run.lacks_folders;
    m.inbox = (ProtobufCBinaryData){sizeof(r->run.inbox), r->run.inbox.bytes};
    m.has_twin = r->run.has_twin;
    m.probe = (ProtobufCBinaryData){sizeof(r->run.probe), r->run.probe.bytes};
    enter(r, SENDER_ASKS);
    const struct buffer *ids = r->run.replayed;
    relay_begin(&r->relay, &m,
                ids != NULL ? (struct bytes){ids->data, ids->size} : (struct bytes){0});
}

static bool read_folder(const Mq__MailFolder *f, struct dsync_mailbox *out)
{
    if (f == NULL || f->guid.len != sizeof(out->guid) || strlen(f->name) >= sizeof(out->name)) {
        return false;
    }
    *out = (struct dsync_mailbox){.uidvalidity = f->uidvalidity,
                                  .uidnext = f->uidnext,
                                  .modseq = f->modseq,
                                  .messages = f->messages,
                                  .subscribed = f->subscribed != 0};
    memcpy(out->guid.bytes, f->guid.data, sizeof(out->guid));
    out->source = out->guid;
    snprintf(out->name, sizeof(out->name), "%s", f->name);
    return true;
}

/* No mail comes home unless this feed has read the order itself. */
static enum status take_begin(struct sender *r, struct bytes header)
{
    struct run *run = &r->run;
    Mq__MailBegin *m = mq__mail_begin__unpack(NULL, header.size, header.data);
    bool valid = m != NULL && m->way < MAIL_WAYS &&
                 (m->way == MAIL_TO_COPY ||
                  (run->repair.kind != REPAIR_NONE && read_folder(m->folder, &run->mailbox)));
    if (valid) {
        run->way = (enum mail_way)m->way;
        run->reached = repair_decode(m->repair);
    }
    mq__mail_begin__free_unpacked(m, NULL);
    if (!valid) {
        return STATUS_MALFORMED;
    }
    run->began = true;
    r->ops->agreed(r);
    enum status s = start_dsync(r);
    enter(r, SENDER_OPENS);
    if (s != OK) {
        r->relay.dsync.end = DSYNC_FAILED;
        snprintf(r->relay.dsync.why, sizeof(r->relay.dsync.why), "%s", status_text(s));
        enter(r, SENDER_ENDS);
        relay_end(&r->relay, MAIL_END_FAILED, status_text(s));
    }
    return OK;
}

static enum status take_end(struct sender *r, struct bytes header)
{
    Mq__MailEnd *m = mq__mail_end__unpack(NULL, header.size, header.data);
    if (m == NULL) {
        return STATUS_MALFORMED;
    }
    gate_ended(r, m->end < MAIL_ENDS ? (enum mail_end)m->end : MAIL_END_FAILED, m->text);
    mq__mail_end__free_unpacked(m, NULL);
    return OK;
}

static enum status on_frame(struct connection *connection, const struct frame *f)
{
    struct sender *r = container_of(relay_of(connection), struct sender, relay);
    if (f->kind == FRAME_MAIL_DATA) {
        return r->state == SENDER_OPENS  ? STATUS_BUSY
               : r->state == SENDER_RUNS ? relay_take(&r->relay, f->payload)
                                         : OK;
    }
    if (f->kind == FRAME_MAIL_BEGIN && r->state == SENDER_ASKS) {
        return take_begin(r, f->header);
    }
    return f->kind == FRAME_MAIL_END && r->state >= SENDER_ASKS ? take_end(r, f->header)
                                                                : STATUS_MALFORMED;
}

static void on_ready(struct connection *connection)
{
    struct sender *r = container_of(relay_of(connection), struct sender, relay);
    const struct tls_identity *peer = tls_peer(connection->tls);
    if (strcmp(peer->store, r->target->store) != 0) {
        connection_close(connection, STATUS_WRONG_NODE, "%s serves store %s, and not store %s",
                         peer->name, peer->store, r->target->store);
        return;
    }
    connection_set_established(connection, 0);
    enter(r, SENDER_READY);
    r->ops->dialled(r, NULL);
}

static void on_drained(struct connection *connection)
{
    relay_connection_drained(relay_of(connection));
}

static void on_closed(struct connection *connection, enum status why, const char *text)
{
    struct sender *r = container_of(relay_of(connection), struct sender, relay);
    bool dialled = r->state == SENDER_CONNECTS;
    (void)why;
    r->connected = false;
    if (r->state > SENDER_READY) {
        gate_ended(r, MAIL_END_LOST, text);
        return;
    }
    enter(r, SENDER_CLOSED);
    if (dialled) {
        r->ops->dialled(r, text);
    }
}

/* ---- the owner ---- */

void sender_init(struct sender *r, struct loop *loop, const struct feed_config *config,
                 const struct copy_target *target, struct uplink *uplink,
                 const struct sender_ops *ops)
{
    struct dsync *d = &r->relay.dsync;
    r->loop = loop;
    r->config = config;
    r->target = target;
    r->ops = ops;
    d->opened = on_opened;
    d->data = on_data;
    d->drained = on_dsync_drained;
    d->ended = on_dsync_ended;
    dsync_init(d, &loop->uv, config);
    r->stranded = (struct stranded){
        .loop = &loop->uv, .config = config, .uplink = uplink, .done = on_stranded, .arg = r};
}

void sender_dial(struct sender *r, const struct sockaddr *address, struct tls_context *tls)
{
    static const struct connection_ops ops = {
        .ready = on_ready, .frame = on_frame, .drained = on_drained, .closed = on_closed};
    if (connection_init_tcp(&r->relay.connection, r->loop, &ops, RELAY_OUT_BYTES_MAX) == OK) {
        r->connected = true;
        enter(r, SENDER_CONNECTS);
        connection_dial(&r->relay.connection, address, tls, alpns);
    }
}

void sender_start(struct sender *r, const struct run *run)
{
    r->run = *run;
    if (!run->probes) {
        ask_gate(r);
        return;
    }
    enter(r, SENDER_PROBES);
    enum status s = dsync_start(&r->relay.dsync, DSYNC_PROBE, run->user,
                                &(struct dsync_mailbox){.guid = run->probe}, NULL);
    if (s != OK) {
        over(r, status_text(s));
    }
}

void sender_tick(struct sender *r)
{
    bool moves = r->state == SENDER_ASKS
                     ? r->run.repair.kind != REPAIR_NONE
                     : r->run.prune.deleted_ms != 0 || r->run.way == MAIL_REFILL;
    if ((r->state == SENDER_ASKS || r->state == SENDER_ENDS) &&
        r->loop->now_ms - r->since_ms > (moves ? DSYNC_MOVE_MS : SENDER_ANSWER_MS_MAX)) {
        sender_hang_up(r, "the other feed does not answer");
    }
}

void sender_hang_up(struct sender *r, const char *why)
{
    if (r->connected) {
        connection_close(&r->relay.connection, STATUS_CLOSED, "%s", why);
    }
}

void sender_close(struct sender *r)
{
    sender_hang_up(r, "stopping");
    dsync_close(&r->relay.dsync, dsync_ignore);
    stranded_cancel(&r->stranded);
}
