/* over() is the one place where a run ends. */
#include "node/bodies/runner.h"

#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "node/loop.h"

static const char *const alpns[] = {ALPN_MAIL, NULL};

static void enter(struct runner *r, enum runner_state state)
{
    r->state = state;
    r->since_ms = r->loop->now_ms;
}

/* ---- the end of a run ---- */

/* failure: of this side; NULL: none. The reason of the gate comes first. */
static void over(struct runner *r, const char *failure)
{
    struct run *run = &r->run;
    if (failure != NULL && run->end < MAIL_END_FAILED) {
        run->end = MAIL_END_FAILED;
        text_format(run->why, sizeof(run->why), "%s", failure);
    }
    enter(r, r->connected ? RUNNER_READY : RUNNER_CLOSED);
    r->ops->over(r);
}

static void on_stranded(struct stranded *x, enum status status)
{
    struct runner *r = x->arg;
    status = status != OK ? status
                          : dsync_start(&r->relay.dsync, DSYNC_KEEP, r->run.user, &r->run.mailbox,
                                        (char *)x->uids.data);
    if (status != OK) {
        over(r, status_text(status));
    }
}

/* Dovecot at home and the gate have both ended. */
static void both_ended(struct runner *r)
{
    struct run *run = &r->run;
    const struct dsync *d = &r->relay.dsync;
    if (r->state == RUNNER_ASKS || run->end >= MAIL_END_FAILED) {
        over(r, "the other feed has ended the run before it began");
    } else if (d->end == DSYNC_MORE) {
        run->reached = run->mend;
        over(r, NULL);
    } else if (d->end == DSYNC_OK && run->way == MAIL_STRANDED) {
        enter(r, RUNNER_KEEPS);
        stranded_find(&r->stranded,
                      &(struct stranded_question){.user = run->user,
                                                  .home = r->config->store,
                                                  .mailbox = run->mailbox.guid,
                                                  .below_uid = UINT32_MAX,
                                                  .deleted_too = run->mend.kind == MEND_RESTORE});
    } else {
        over(r, d->end == DSYNC_OK ? NULL : d->why);
    }
}

/* The gate has ended the run, or there is no gate any more. */
static void gate_ended(struct runner *r, enum mail_end end, const char *why)
{
    r->run.end = end;
    snprintf(r->run.why, sizeof(r->run.why), "%s", why);
    if (r->state == RUNNER_OPENS || r->state == RUNNER_RUNS) {
        enter(r, RUNNER_STOPS);
        if (end < MAIL_END_FAILED) {
            dsync_finish(&r->relay.dsync); /* the Dovecot of the copy has closed first */
        } else {
            dsync_cancel(&r->relay.dsync);
        }
    } else if (r->state == RUNNER_ASKS || r->state == RUNNER_ENDS) {
        both_ended(r);
    }
}

/* ---- dsync ---- */

static struct runner *runner_of(struct dsync *d)
{
    return container_of(d, struct runner, relay.dsync);
}

static void on_opened(struct dsync *d)
{
    struct runner *r = runner_of(d);
    if (r->state == RUNNER_OPENS) {
        enter(r, RUNNER_RUNS);
        connection_resume(&r->relay.connection);
    }
}

static void on_data(struct dsync *d, const uint8_t *data, size_t size)
{
    if (runner_of(d)->state == RUNNER_RUNS) {
        relay_send(&runner_of(d)->relay, (struct bytes){data, size});
        runner_of(d)->ops->sent(runner_of(d), size);
    }
}

static void on_dsync_drained(struct dsync *d)
{
    relay_dsync_drained(&runner_of(d)->relay);
}

static void ask_gate(struct runner *r);

static void on_dsync_ended(struct dsync *d)
{
    struct runner *r = runner_of(d);
    if (r->state == RUNNER_PROBES && d->end == DSYNC_OK && r->connected) {
        ask_gate(r);
    } else if (r->state == RUNNER_PROBES || r->state == RUNNER_KEEPS) {
        over(r, d->end == DSYNC_OK ? NULL : d->why);
    } else if (r->state == RUNNER_STOPS) {
        both_ended(r);
    } else {
        enter(r, RUNNER_ENDS);
        relay_end(&r->relay, d->end == DSYNC_OK ? MAIL_END_DONE : MAIL_END_FAILED, d->why);
        connection_resume(&r->relay.connection);
    }
}

static enum status start_dsync(struct runner *r)
{
    const struct run *run = &r->run;
    struct dsync *d = &r->relay.dsync;
    if (run->way != MAIL_TO_COPY) {
        return dsync_start(d, run->way == MAIL_LOST ? DSYNC_RESTORE : DSYNC_PULL, run->user,
                           run->way == MAIL_STRANDED ? NULL : &run->mailbox, NULL);
    }
    bool mends = run->reached.kind != MEND_NONE;
    d->tidy = mends ? TIDY_REJOIN : uuid_zero(&run->probe) ? TIDY_NOTHING : TIDY_PROBE;
    return dsync_start_home(d, run->user,
                            (struct bytes){run->state->data, mends ? 0 : run->state->size});
}

/* ---- the gate ---- */

static void ask_gate(struct runner *r)
{
    Mq__MailBegin m = MQ__MAIL_BEGIN__INIT;
    Mq__MailMend mend;
    mend_encode(&r->run.mend, &mend);
    m.user = (char *)(uintptr_t)r->run.user;
    m.mend = &mend;
    m.continues = r->run.state->size > 0 && r->run.mend.kind == MEND_NONE;
    m.keeps = r->run.keeps;
    m.probe = (ProtobufCBinaryData){sizeof(r->run.probe), r->run.probe.bytes};
    enter(r, RUNNER_ASKS);
    relay_begin(&r->relay, &m);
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
    snprintf(out->name, sizeof(out->name), "%s", f->name);
    return true;
}

/* No mail comes home unless this feed has read the order itself. */
static enum status take_begin(struct runner *r, struct bytes header)
{
    struct run *run = &r->run;
    Mq__MailBegin *m = mq__mail_begin__unpack(NULL, header.size, header.data);
    bool valid = m != NULL && m->way < MAIL_WAYS &&
                 (m->way == MAIL_TO_COPY ||
                  (run->mend.kind != MEND_NONE && read_folder(m->folder, &run->mailbox)));
    if (valid) {
        run->way = (enum mail_way)m->way;
        run->reached = mend_decode(m->mend);
    }
    mq__mail_begin__free_unpacked(m, NULL);
    if (!valid) {
        return STATUS_MALFORMED;
    }
    enum status s = r->ops->agreed(r) ? start_dsync(r) : STATUS_CANCELED;
    enter(r, RUNNER_OPENS);
    if (s != OK) {
        r->relay.dsync.end = DSYNC_FAILED;
        snprintf(r->relay.dsync.why, sizeof(r->relay.dsync.why), "%s", status_text(s));
        enter(r, RUNNER_ENDS);
        relay_end(&r->relay, MAIL_END_FAILED, status_text(s));
    }
    return OK;
}

static enum status take_end(struct runner *r, struct bytes header)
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
    struct runner *r = container_of(relay_of(connection), struct runner, relay);
    if (f->kind == FRAME_MAIL_DATA) {
        return r->state == RUNNER_OPENS  ? STATUS_BUSY
               : r->state == RUNNER_RUNS ? relay_take(&r->relay, f->payload)
                                         : OK;
    }
    if (f->kind == FRAME_MAIL_BEGIN && r->state == RUNNER_ASKS) {
        return take_begin(r, f->header);
    }
    return f->kind == FRAME_MAIL_END && r->state >= RUNNER_ASKS ? take_end(r, f->header)
                                                                : STATUS_MALFORMED;
}

static void on_ready(struct connection *connection)
{
    struct runner *r = container_of(relay_of(connection), struct runner, relay);
    const struct tls_identity *peer = tls_peer(connection->tls);
    if (strcmp(peer->store, r->config->copy_store) != 0) {
        connection_close(connection, STATUS_WRONG_NODE, "%s serves store %s, and not store %s",
                         peer->name, peer->store, r->config->copy_store);
        return;
    }
    connection_set_established(connection, 0);
    enter(r, RUNNER_READY);
    r->ops->dialled(r, NULL);
}

static void on_drained(struct connection *connection)
{
    relay_connection_drained(relay_of(connection));
}

static void on_closed(struct connection *connection, enum status why, const char *text)
{
    struct runner *r = container_of(relay_of(connection), struct runner, relay);
    bool dialled = r->state == RUNNER_CONNECTS;
    (void)why;
    r->connected = false;
    if (r->state > RUNNER_READY) {
        gate_ended(r, MAIL_END_LOST, text);
        return;
    }
    enter(r, RUNNER_CLOSED);
    if (dialled) {
        r->ops->dialled(r, text);
    }
}

/* ---- the owner ---- */

void runner_init(struct runner *r, struct loop *loop, const struct feed_config *config,
                 struct uplink *uplink, const struct runner_ops *ops)
{
    struct dsync *d = &r->relay.dsync;
    r->loop = loop;
    r->config = config;
    r->ops = ops;
    d->opened = on_opened;
    d->data = on_data;
    d->drained = on_dsync_drained;
    d->ended = on_dsync_ended;
    dsync_init(d, &loop->uv, config);
    r->stranded = (struct stranded){
        .loop = &loop->uv, .config = config, .uplink = uplink, .done = on_stranded, .arg = r};
}

void runner_dial(struct runner *r, const struct sockaddr *address, struct tls_context *tls)
{
    static const struct connection_ops ops = {
        .ready = on_ready, .frame = on_frame, .drained = on_drained, .closed = on_closed};
    if (connection_init_tcp(&r->relay.connection, r->loop, &ops, RELAY_OUT_BYTES_MAX) == OK) {
        r->connected = true;
        enter(r, RUNNER_CONNECTS);
        connection_dial(&r->relay.connection, address, tls, alpns);
    }
}

void runner_start(struct runner *r, const struct run *run)
{
    r->run = *run;
    r->run.started_ms = r->loop->now_ms;
    if (uuid_zero(&run->probe)) {
        ask_gate(r);
        return;
    }
    enter(r, RUNNER_PROBES);
    enum status s = dsync_start(&r->relay.dsync, DSYNC_PROBE, run->user,
                                &(struct dsync_mailbox){.guid = run->probe}, NULL);
    if (s != OK) {
        over(r, status_text(s));
    }
}

void runner_tick(struct runner *r)
{
    bool mends = r->state == RUNNER_ASKS && r->run.mend.kind != MEND_NONE;
    if ((r->state == RUNNER_ASKS || r->state == RUNNER_ENDS) &&
        r->loop->now_ms - r->since_ms > (mends ? DSYNC_MOVE_MS : RUNNER_ANSWER_MS_MAX)) {
        runner_hang_up(r, "the other feed does not answer");
    }
}

void runner_hang_up(struct runner *r, const char *why)
{
    if (r->connected) {
        connection_close(&r->relay.connection, STATUS_CLOSED, "%s", why);
    }
}

void runner_close(struct runner *r)
{
    runner_hang_up(r, "stopping");
    dsync_close(&r->relay.dsync, dsync_ignore);
    stranded_cancel(&r->stranded);
}

void runner_deinit(struct runner *r)
{
    stranded_deinit(&r->stranded);
}
