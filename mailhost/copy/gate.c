/* The copy's side of a run. session_over() is the one place where a run ends. */
#include "mailhost/copy/gate.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>

#include "base/hash.h"
#include "base/log_line.h"
#include "mailhost/helper/doveadm_command.h"
#include "proto/net/loop.h"
#include "proto/words.h"

#define CROWD_MIN       4u /* an address with more handshakes waits for those of others */
#define STEPS_CROWD_MAX 8u /* of handshakes, in a turn of the loop */
#define STEPS_MAX       32u

enum gate_state {
    GATE_GREETS,
    GATE_READY,
    GATE_ASKS,    /* waits for the user's mailboxes from the record */
    GATE_LENDS,   /* Dovecot collects stranded mail */
    GATE_REPAIRS, /* Dovecot gives up messages that are replaced */
    GATE_SWAPS,   /* after a refill */
    GATE_PRUNES,  /* after a run */
    GATE_OPENS,   /* waits until Dovecot has started dsync */
    GATE_RUNS,
    GATE_ENDS /* Dovecot gets no more input, and finishes */
};

struct gate_session {
    struct relay relay;
    struct gate *gate;
    struct list link;
    struct slot slot;
    struct slots *slots; /* in which it is counted */
    uint64_t used_ms;    /* when it last had a run */
    uint64_t waits_ms;   /* since when its BEGIN waits for admit(); 0: none does */
    enum gate_state state;
    bool connected;
    char user[USER_NAME_MAX + 1];
    struct user_record record;
    struct message_list *list; /* NULL: no listing is under way */
    struct deletion_filter filter;
    struct setting_list namespaces; /* that may be copied of this user */
    struct buffer passed;
    bool moved;                    /* the user had another home before */
    char home[NAME_MAX_BYTES + 1]; /* the store of the other feed */
    uint64_t changed_ms;           /* of the user's home, as admit() has said */
    struct prune_bounds bounds;    /* for the prune after the run */
    struct buffer unreadable;      /* for the filter */
    struct buffer replayed;        /* queue IDs whose messages must not go home */
    bool lacks_folders;            /* as the home has said in its BEGIN */
    /* TIDY is not done: the record still has held messages that this store gave up, or a surplus
     * waits for a run. */
    bool repeats;
    struct prune prune;
    struct uuid probe, inbox; /* as the home has said in its BEGIN */
    bool has_twin;            /* the same */
    uint64_t ended_ms;        /* as the record has it */
    struct repair_progress repair;
    struct repair_scan scan;
    enum mail_way way;
    struct stranded stranded;
    enum mail_end end;
    char why[RELAY_TEXT_MAX + 1];
};

static const char *const alpns[] = {ALPN_MAIL, NULL};

/* A user may have two sessions: that of a lost connection may go on for a while. If a message goes
 * during a run without a state, dsync gives it a new UID. So a run waits for work that takes mail
 * away, and no prune begins beside a run. */
static bool has_other_session(const struct gate_session *s, const char *user, enum gate_state last)
{
    list_each(n, &s->gate->sessions)
    {
        const struct gate_session *other = container_of(n, struct gate_session, link);
        if (other != s && other->state > GATE_ASKS && other->state <= last &&
            strcmp(other->user, user) == 0) {
            return true;
        }
    }
    return false;
}

/* ---- the end ---- */

static void on_dsync_closed(struct dsync *d)
{
    struct gate_session *s = container_of(d, struct gate_session, relay.dsync);
    list_remove(&s->link);
    buffer_deinit(&s->passed);
    buffer_deinit(&s->unreadable);
    buffer_deinit(&s->replayed);
    deletion_filter_deinit(&s->filter);
    free(s);
}

/* Frees the session once the connection has closed and nothing else is under way. */
static void maybe_free(struct gate_session *s)
{
    if (!s->connected && !s->record.call.waits && s->stranded.step == STRANDED_IDLE &&
        s->prune.step == PRUNE_IDLE && s->list == NULL && s->relay.dsync.phase == DSYNC_IDLE) {
        dsync_close(&s->relay.dsync, on_dsync_closed);
    }
}

static void session_over(struct gate_session *s, enum mail_end end, const char *why)
{
    struct gate *g = s->gate;
    bool ran = s->state > GATE_OPENS || s->state == GATE_PRUNES || s->state == GATE_SWAPS;
    bool not_sent = s->state == GATE_LENDS && end == MAIL_END_FAILED;
    bool swapped = s->state == GATE_SWAPS && s->relay.dsync.task == DSYNC_SWAP;
    s->state = GATE_READY;
    if (s->list != NULL) {
        child_kill(&s->list->child);
    }
    if (end >= MAIL_END_FAILED) {
        log_warn("event=gate.ended user=%s from=%s end=%s why=\"%s\"", s->user,
                 s->connected ? tls_peer(s->relay.connection.tls)->name : "-", words_mail_end(end),
                 why);
    }
    if (not_sent) {
        g->copied(g, s->user, GATE_NOT_SENT);
    } else if (ran && s->way <= MAIL_REFILL) {
        g->copied(g, s->user, s->repair.kind != REPAIR_NONE ? GATE_REPAIRED : GATE_COPIED);
    }
    if (swapped) {
        g->refilled(g, s->user, &s->scan.mailbox.guid);
    }
    if (s->connected) {
        relay_end(&s->relay, end, why);
        dsync_prepare(&s->relay.dsync);
    } else {
        maybe_free(s);
    }
}

/* If Dovecot works on the run, it must end first. */
static void stop_run(struct gate_session *s, enum mail_end end, const char *why)
{
    if (s->state >= GATE_OPENS) {
        s->end = end;
        snprintf(s->why, sizeof(s->why), "%s", why);
        s->state = GATE_ENDS;
        dsync_cancel(&s->relay.dsync);
    } else {
        session_over(s, end, why);
    }
}

/* The deletion filter has ended the run. Both Dovecots are told, so that they log no error. */
static void end_filtered_run(struct gate_session *s)
{
    const char *to_copy = deletion_filter_goodbye(&s->filter, true);
    const char *to_home = deletion_filter_goodbye(&s->filter, false);
    (void)dsync_write(&s->relay.dsync, to_copy, strlen(to_copy));
    relay_send(&s->relay, (struct bytes){(const uint8_t *)to_home, strlen(to_home)});
    stop_run(s, s->filter.end == DELETION_FILTER_REPLACED ? MAIL_END_REPLACED : MAIL_END_FAILED,
             s->filter.why);
}

/* ---- dsync ---- */

static struct gate_session *session_of(struct dsync *d)
{
    return container_of(d, struct gate_session, relay.dsync);
}

/* The former name may have ended since the start. The helper then finds no copy to wait for, and
 * its order has no name to take one from. The user would be copied anew. */
static bool has_missed_rename(struct gate_session *s)
{
    struct gate *g = s->gate;
    struct formers now = g->formers(g, s->user, g->inbox_at_home(g, s->user, s->inbox));
    return memcmp(now.names, s->relay.dsync.formers.names, sizeof(now.names)) != 0;
}

static void on_opened(struct dsync *d)
{
    struct gate_session *s = session_of(d);
    Mq__MailBegin m = MQ__MAIL_BEGIN__INIT;
    Mq__MailFolder folder = MQ__MAIL_FOLDER__INIT;
    Mq__MailRepair repair;
    struct dsync_mailbox *box = &s->scan.mailbox;
    folder.guid = (ProtobufCBinaryData){sizeof(box->guid), box->guid.bytes};
    folder.name = box->name;
    folder.uidvalidity = box->uidvalidity;
    folder.uidnext = box->uidnext;
    folder.modseq = box->modseq;
    folder.messages = box->messages;
    folder.subscribed = box->subscribed;
    repair_encode(&s->repair, &repair);
    m.user = s->user;
    m.repair = &repair;
    m.way = s->way;
    m.folder = s->way != MAIL_TO_COPY ? &folder : NULL;
    if (s->state == GATE_OPENS && has_missed_rename(s)) {
        stop_run(s, MAIL_END_FAILED, "the account has just been renamed");
    } else if (s->state == GATE_OPENS) {
        s->state = GATE_RUNS;
        relay_begin(&s->relay, &m, (struct bytes){0});
    }
}

static void on_data(struct dsync *d, const uint8_t *data, size_t size)
{
    struct gate_session *s = session_of(d);
    if (s->state != GATE_RUNS) {
        return;
    }
    buffer_clear(&s->passed);
    enum status status = deletion_filter_from_copy(&s->filter, data, size, &s->passed);
    relay_send(&s->relay, (struct bytes){s->passed.data, s->passed.size});
    if (status != OK) {
        end_filtered_run(s);
    }
}

static void on_dsync_drained(struct dsync *d)
{
    relay_dsync_drained(&session_of(d)->relay);
}

static void open_dovecot(struct gate_session *s, enum mail_way way);
static void compare(struct gate_session *s, bool staged);
static void ask_record(struct gate_session *s);
static void lend_unless_replayed(struct gate_session *s, struct buffer *uids);

static void send_kept(struct gate_session *s, const struct buffer *answer)
{
    struct dsync_mailbox *m = &s->scan.mailbox;
    if (answer->size != sizeof(*m)) {
        session_over(s, MAIL_END_FAILED, "out of memory");
        return;
    }
    memcpy(m, answer->data, sizeof(*m));
    s->repair.step = m->messages > 0 ? REPAIR_KEPT : REPAIR_TIDY;
    s->repair.after = m->messages > 0 ? m->guid : (struct uuid){0};
    s->repair.after_uid = m->uidnext;
    open_dovecot(s, m->messages > 0 ? MAIL_KEPT : MAIL_TO_COPY);
}

static void on_pruned(struct prune *p)
{
    struct gate_session *s = container_of(p, struct gate_session, prune);
    session_over(s, p->end == MAIL_END_DONE && s->filter.renamed ? MAIL_END_AGAIN : p->end, p->why);
}

/* If this host's Dovecot has left the run early, this reads the reason from its log. Dovecot tells
 * it neither to the home nor to us. */
static bool asks_why(struct gate_session *s)
{
    struct dsync *d = &s->relay.dsync;
    return s->state == GATE_RUNS && d->end == DSYNC_OK && !s->filter.finished &&
           dsync_start(d, DSYNC_WHY, s->user, NULL, NULL) == OK;
}

static void on_dsync_ended(struct dsync *d)
{
    struct gate_session *s = session_of(d);
    if (s->state == GATE_PRUNES) {
        prune_moved(&s->prune);
    } else if (d->task == DSYNC_UNDELETE_LEND && s->connected && d->end == DSYNC_OK) {
        send_kept(s, &d->state);
    } else if (d->task == DSYNC_RECEIVED && s->connected && d->end == DSYNC_OK) {
        lend_unless_replayed(s, &d->state);
    } else if (s->state == GATE_LENDS && s->connected && d->end == DSYNC_OK) {
        open_dovecot(s, MAIL_STRANDED);
    } else if (s->state == GATE_REPAIRS && s->connected && d->end == DSYNC_OK) {
        ask_record(s);
    } else if (s->state == GATE_ENDS && s->end != MAIL_END_DONE) {
        session_over(s, s->end, s->why);
    } else if (asks_why(s)) {
        s->state = GATE_ENDS;
    } else if (d->task == DSYNC_WHY) { /* without a logged error the home judges the run */
        session_over(s, d->end == DSYNC_OK ? MAIL_END_DONE : MAIL_END_FAILED, d->why);
    } else if (d->end == DSYNC_NO_USER) {
        session_over(s, MAIL_END_NO_USER, d->why);
    } else if (d->end == DSYNC_SAME_STORAGE) {
        session_over(s, MAIL_END_SAME_STORAGE, d->why);
    } else if (d->end == DSYNC_OK && d->task == DSYNC_REFILL && s->connected) {
        s->state = GATE_SWAPS;
        compare(s, true);
    } else if (d->end == DSYNC_OK && s->state >= GATE_RUNS && s->bounds.deleted_ms != 0) {
        s->state = GATE_PRUNES;
        prune_start(&s->prune, s->user,
                    &(struct prune_plan){.home = s->home,
                                         .copy = s->gate->config->store,
                                         .bounds = s->bounds,
                                         .waits = has_other_session(s, s->user, GATE_ENDS)});
    } else {
        session_over(s,
                     d->end != DSYNC_OK                ? MAIL_END_FAILED
                     : s->filter.renamed || s->repeats ? MAIL_END_AGAIN
                                                       : MAIL_END_DONE,
                     d->why);
    }
}

/* ---- what the cluster says ---- */

bool gate_admits(const struct feed_config *c, const struct tls_identity *who)
{
    return who->kind == TLS_HOST && who->store[0] != '\0' &&
           (strcmp(who->store, c->copies[COPY_PARTNER].store) == 0 ||
            strcmp(who->store, c->copies[COPY_THIRD].store) == 0);
}

enum mail_end gate_judge(const Mq__QueryResult *r, const char *home, const char *copy)
{
    if (r->home == NULL) {
        return MAIL_END_NO_HOME;
    }
    if (strcmp(r->home->store, home) != 0 || strcmp(home, copy) == 0 ||
        (strcmp(r->home->next, copy) == 0 && r->home->stage != MOVE_WAITS)) { /* see gate_clear */
        return MAIL_END_NOT_HOME;
    }
    return MAIL_END_DONE;
}

static void on_left_out(void *arg, const struct deletion *d)
{
    prune_seen_add(&((struct gate_session *)arg)->gate->seen, d);
}

static void on_offered(void *arg, const struct deletion *message)
{
    struct gate_session *s = arg;
    prune_seen_add_offered(&s->gate->seen, message, s->changed_ms);
}

static void open_dovecot(struct gate_session *s, enum mail_way way)
{
    const struct feed_config *c = s->gate->config;
    struct dsync_mailbox m = {.guid = s->probe,
                              .source = s->gate->inbox_at_home(s->gate, s->user, s->inbox)};
    s->relay.dsync.formers = s->gate->formers(s->gate, s->user, m.source);
    s->relay.dsync.formers.has_twin = s->has_twin && uuid_equal(&m.source, &s->inbox);
    m = way == MAIL_REFILL ? s->scan.mailbox : m;
    s->gate->name_here(s->gate, m.name);
    if (way > MAIL_REFILL) { /* this store sends */
        struct bytes own = s->gate->unreadable(s->gate, s->user);
        buffer_clear(&s->unreadable);
        (void)buffer_append(&s->unreadable, own.data, own.size);
    }
    s->state = GATE_OPENS;
    s->end = MAIL_END_DONE;
    s->way = way;
    feed_config_namespaces(c, s->user, &s->namespaces);
    deletion_filter_deinit(&s->filter); /* of the last run */
    deletion_filter_init(&s->filter, &(struct deletion_filter_rules){
                                         .way = way,
                                         .follows = s->repair.kind != REPAIR_NONE,
                                         .has_sdbox = c->has_sdbox,
                                         .source = m.guid,
                                         .staged = m.staged,
                                         .unreadable = {s->unreadable.data, s->unreadable.size},
                                         .prefix = c->names.prefix,
                                         .namespaces = &s->namespaces,
                                         .left_out = on_left_out,
                                         .offered = way == MAIL_TO_COPY ? on_offered : NULL,
                                         .arg = s});
    enum status status = dsync_start(
        &s->relay.dsync, way == MAIL_REFILL ? DSYNC_REFILL : DSYNC_COPY, s->user, &m, NULL);
    if (status != OK) {
        session_over(s, MAIL_END_FAILED, status_text(status));
    }
}

static bool on_page(struct user_record *r, const Mq__QueryResult *result)
{
    struct gate_session *s = r->arg;
    s->end = gate_judge(result, s->home, s->gate->config->store);
    if (s->end == MAIL_END_DONE && s->gate->disk_full && result->home->repair == REPAIR_NONE) {
        s->end = MAIL_END_DISK_FULL;
    }
    s->scan.record_ms = s->scan.record_ms != 0 ? s->scan.record_ms : result->applied_ms;
    s->moved = result->home != NULL && result->home->generation > 1;
    s->ended_ms = result->home != NULL ? result->home->ended_ms : 0;
    /* Nothing is repaired before the probe has shown that these are not the files of the home. */
    if (repair_follow(&s->repair, result->home) || !uuid_zero(&s->probe)) {
        repair_follow(&s->repair, NULL);
    }
    if (s->end != MAIL_END_DONE) {
        snprintf(s->why, sizeof(s->why), "home is %.100s",
                 result->home != NULL ? result->home->store : "none");
    }
    for (size_t i = 0; i < result->n_mailboxes; i++) {
        repair_scan_mailbox(&s->scan, &s->repair, result->mailboxes[i]);
    }
    return s->end == MAIL_END_DONE;
}

static void ask_record(struct gate_session *s)
{
    s->scan = (struct repair_scan){.home = s->home,
                                   .copy = s->gate->config->store,
                                   .disk_full = s->gate->disk_full,
                                   .lacks_folders = s->lacks_folders};
    s->state = GATE_ASKS;
    user_record_ask(&s->record);
}

/* ---- repairing ---- */

static void move_messages(struct gate_session *s, enum dsync_task task, const char *uids)
{
    struct dsync_mailbox m = s->scan.mailbox;
    s->gate->name_here(s->gate, m.name);
    m.messages = s->stranded.compared;
    s->state = task == DSYNC_LEND ? GATE_LENDS : task == DSYNC_SWAP ? GATE_SWAPS : GATE_REPAIRS;
    log_info("event=gate.%s user=%s mailbox=\"%s\" uids=%.200s",
             task == DSYNC_LEND   ? "lends"
             : task == DSYNC_SWAP ? "swaps"
                                  : "discards",
             s->user, m.name, uids);
    enum status status = dsync_start(&s->relay.dsync, task, s->user, &m, uids);
    if (status != OK) {
        session_over(s, MAIL_END_FAILED, status_text(status));
    }
}

/* The home has a replay of these messages. This store keeps them, and compares again. */
static void lend_unless_replayed(struct gate_session *s, struct buffer *uids)
{
    char text[UID_SET_BYTES_MAX + 1];
    snprintf(text, sizeof(text), "%.*s", (int)uids->size, uids->size > 0 ? (char *)uids->data : "");
    move_messages(s, uids->size > 0 ? DSYNC_REPLACE : DSYNC_LEND,
                  uids->size > 0 ? text : s->stranded.uids.text);
}

static void lend(struct gate_session *s, const struct uid_set *uids)
{
    struct buffer text = {0};
    if (s->replayed.size == 0 || s->repair.undelete.since_ms != 0) {
        move_messages(s, DSYNC_LEND, uids->text);
        return;
    }
    s->state = GATE_LENDS;
    if (buffer_append(&text, uids->text, uids->size) != OK ||
        buffer_append(&text, s->replayed.data, s->replayed.size) != OK ||
        buffer_append(&text, "", 1) != OK ||
        dsync_start(&s->relay.dsync, DSYNC_RECEIVED, s->user, &s->scan.mailbox,
                    (const char *)text.data) != OK) {
        session_over(s, MAIL_END_FAILED, "the replayed messages could not be looked for");
    }
    buffer_deinit(&text);
}

/* The work folder must have each message of the old one that the home has not deleted. */
static void swap(struct gate_session *s, const struct stranded *x)
{
    char compared[32] = "";
    if (x->highest_uid > 0) {
        snprintf(compared, sizeof(compared), "1:%u", x->highest_uid);
    }
    if (x->uids.n > 0) {
        session_over(s, MAIL_END_FAILED,
                     "the home did not send all messages of a mailbox; if one is damaged in both "
                     "stores, correct or delete it");
    } else if (x->disputed) { /* the old mailbox may have the only sound text */
        session_over(s, MAIL_END_FAILED,
                     "the stores have different texts of a message; name the right one with "
                     "clusterctl repair USER --good STORE --plan");
    } else if (x->moved && !s->scan.unusable) {
        session_over(s, MAIL_END_AGAIN, ""); /* the work folder stays for the next try */
    } else {
        move_messages(s, DSYNC_SWAP, compared);
    }
}

static void on_stranded(struct stranded *x, enum status status)
{
    struct gate_session *s = x->arg;
    struct repair_comparison found = {x->uids.n > 0, x->gap, x->surplus.n > 0, x->moved};
    if (!s->connected) {
        maybe_free(s);
    } else if (status != OK || x->unsure) {
        session_over(s, MAIL_END_FAILED,
                     status != OK ? "a mailbox could not be compared"
                                  : "the seed has newer mail than the home has reported; if this "
                                    "stays, run clusterctl repair");
    } else if (x->unreported && uuid_equal(&x->q.source, &x->q.mailbox) && !s->scan.unusable) {
        session_over(s, MAIL_END_FAILED, "the copy has not reported its last changes yet");
    } else if (s->state == GATE_SWAPS) {
        swap(s, x);
    } else {
        s->repeats |= s->repair.step == REPAIR_TIDY &&
                      (x->compared < s->scan.copy_holds ||
                       (x->surplus_waits && s->repair.undelete.since_ms == 0));
        switch (repair_judge(&s->scan, found, &s->repair)) {
            case REPAIR_NEXT:
                ask_record(s);
                break;
            case REPAIR_LEND:
                lend(s, &x->uids);
                break;
            case REPAIR_DISCARD:
                move_messages(s, DSYNC_REPLACE, x->uids.text);
                break;
            case REPAIR_REFILL:
                if (s->scan.disk_full) { /* the rest is for the mail of this store's own users */
                    session_over(s, MAIL_END_DISK_FULL, "a refill needs room");
                } else {
                    open_dovecot(s, MAIL_REFILL);
                }
                break;
            case REPAIR_SCRUB:
                session_over(s, MAIL_END_FAILED,
                             "the home still reads its mail, before that replaces the copy's");
                break;
            case REPAIR_DROP:
                move_messages(s, DSYNC_REPLACE, x->surplus.text);
                break;
        }
    }
}

static void compare(struct gate_session *s, bool staged)
{
    const struct dsync_mailbox *m = &s->scan.mailbox;
    stranded_find(&s->stranded,
                  &(struct stranded_question){
                      .user = s->user,
                      .home = s->home,
                      .mailbox = m->guid,
                      .source = m->source,
                      .staged = staged ? m->staged : (struct uuid){{0}},
                      .below_uid = s->scan.discards ? s->scan.reported_uidnext : UINT32_MAX,
                      .copy_uidnext = s->scan.copy_uidnext,
                      .copy_unread = s->scan.copy_unread,
                      .ordered_ms = s->repair.ordered_ms,
                      .gained_ms = s->repair.gained_ms,
                      .deleted_ms = s->repair.undelete.since_ms});
}

static void lend_kept(struct gate_session *s)
{
    struct dsync_mailbox after = {.guid = s->repair.after, .uidnext = s->repair.after_uid};
    s->state = GATE_LENDS;
    s->relay.dsync.undelete = s->repair.undelete;
    enum status status = dsync_start(&s->relay.dsync, DSYNC_UNDELETE_LEND, s->user, &after, NULL);
    if (status != OK) {
        session_over(s, MAIL_END_FAILED, status_text(status));
    }
}

static void follow_plan(struct gate_session *s)
{
    bool tidies = s->repair.step == REPAIR_TIDY;
    switch (repair_plan(&s->scan, &s->repair)) {
        case REPAIR_ASK_AGAIN:
            ask_record(s);
            break;
        case REPAIR_SEND_FOLDER:
            open_dovecot(s, MAIL_LOST);
            break;
        case REPAIR_COMPARE:
            compare(s, false);
            break;
        case REPAIR_LEND_KEPT:
            lend_kept(s);
            break;
        case REPAIR_RUN:
            s->relay.dsync.tidy = tidies && s->repair.kind != REPAIR_NONE ? TIDY_ALL : TIDY_NOTHING;
            open_dovecot(s, MAIL_TO_COPY);
            break;
    }
}

static void on_record(struct user_record *r, enum status status)
{
    struct gate_session *s = r->arg;
    if (!s->connected) {
        maybe_free(s);
    } else if (status != OK) {
        session_over(s, MAIL_END_UNSURE, "no node answers the feed there (clusterctl feed list)");
    } else if (s->end != MAIL_END_DONE) {
        session_over(s, s->end, s->why);
    } else if (s->repair.kind != REPAIR_NONE && s->gate->config->names.separator == '\0') {
        session_over(s, MAIL_END_FAILED, "the feed of the copy has just started");
    } else if (!s->gate->settled(s->gate, s->user, s->ended_ms)) {
        session_over(s, MAIL_END_FAILED, "the copy still has the mail of an ended account");
    } else if (s->moved && !s->gate->reported(s->gate, s->user)) {
        /* This store may have mail that the home never had, and the record does not know it yet. */
        session_over(s, MAIL_END_FAILED, "the mail of the copy is not reported yet");
    } else {
        follow_plan(s);
    }
}

/* ---- the other feed ---- */

/* AGAIN: the frame waits, and gate_tick() offers it again. */
static enum mail_end admit(struct gate_session *s, const Mq__MailBegin *m)
{
    uint64_t now_ms = uv_now(&s->gate->loop->uv);
    s->waits_ms = s->waits_ms != 0 ? s->waits_ms : now_ms;
    enum mail_end end = s->gate->admit(s->gate, s->home, m, s->waits_ms, &s->changed_ms);
    if (end == MAIL_END_DONE && has_other_session(s, m->user, GATE_PRUNES)) {
        end = MAIL_END_AGAIN;
    }
    if (end == MAIL_END_AGAIN && now_ms - s->waits_ms > GATE_ADMIT_MS_MAX) {
        end = MAIL_END_UNSURE;
    }
    s->waits_ms = end == MAIL_END_AGAIN ? s->waits_ms : 0;
    return end;
}

static enum status take_begin(struct gate_session *s, const struct frame *f)
{
    Mq__MailBegin *m = mq__mail_begin__unpack(NULL, f->header.size, f->header.data);
    buffer_clear(&s->replayed);
    bool valid = m != NULL && buffer_append(&s->replayed, f->payload.data, f->payload.size) == OK &&
                 doveadm_user_valid(m->user) && m->probe.len == sizeof(s->probe);
    enum mail_end admitted = valid ? admit(s, m) : MAIL_END_FAILED;
    if (valid) {
        snprintf(s->user, sizeof(s->user), "%s", m->user);
        memcpy(s->probe.bytes, m->probe.data, sizeof(s->probe));
        s->inbox = (struct uuid){0};
        if (m->inbox.len == sizeof(s->inbox)) {
            memcpy(s->inbox.bytes, m->inbox.data, sizeof(s->inbox));
        }
        s->repair = repair_decode(m->repair);
        s->lacks_folders = m->lacks_folders;
        s->has_twin = m->has_twin;
        s->repeats = false;
        buffer_clear(&s->unreadable);
        (void)buffer_append(&s->unreadable, m->unreadable.data, m->unreadable.len);
        s->bounds =
            (struct prune_bounds){s->repair.kind == REPAIR_NONE ? m->deleted_ms : 0, m->gained_ms};
    }
    mq__mail_begin__free_unpacked(m, NULL);
    if (!valid) {
        return STATUS_MALFORMED;
    }
    if (admitted == MAIL_END_AGAIN) {
        return STATUS_BUSY;
    }
    if (admitted != MAIL_END_DONE) {
        session_over(s, admitted, "the gate does not admit this run");
        return OK;
    }
    if (s->repair.kind == REPAIR_NONE) {
        open_dovecot(s, MAIL_TO_COPY);
    } else {
        ask_record(s);
    }
    return OK;
}

static void pass_on(struct gate_session *s, enum status filtered);

/* ---- a run without a state: the deletion filter needs to know what the copy has ---- */

static enum status on_message(struct message_list *l, uint32_t uid, struct bytes guid)
{
    struct gate_session *s = l->arg;
    return deletion_filter_fill(&s->filter, uid, guid);
}

static void on_listed(struct message_list *l, enum status status)
{
    struct gate_session *s = l->arg;
    s->list = NULL;
    free(l);
    if (s->state != GATE_RUNS) {
        connection_resume(&s->relay.connection);
        maybe_free(s);
    } else if (status != OK) {
        stop_run(s, MAIL_END_FAILED, "the messages of the copy could not be listed");
    } else {
        buffer_clear(&s->passed);
        pass_on(s, deletion_filter_filled(&s->filter, &s->passed));
        connection_resume(&s->relay.connection);
    }
}

static void ask_messages(struct gate_session *s)
{
    s->list = calloc(1, sizeof(*s->list));
    if (s->list != NULL) {
        s->list->message = on_message;
        s->list->done = on_listed;
        s->list->arg = s;
        connection_pause(&s->relay.connection);
    }
    if (s->list == NULL || message_list_start(s->list, &s->gate->loop->uv, s->gate->config, s->user,
                                              &s->filter.wanted) != OK) {
        free(s->list);
        s->list = NULL;
        stop_run(s, MAIL_END_FAILED, "out of memory");
    }
}

/* Gives Dovecot what the deletion filter has let through. CLOSED is no failure, because
 * on_dsync_ended() follows. */
static void pass_on(struct gate_session *s, enum status filtered)
{
    enum status status =
        s->passed.size == 0 ? OK : dsync_write(&s->relay.dsync, s->passed.data, s->passed.size);
    if (status != OK && status != STATUS_CLOSED) {
        stop_run(s, MAIL_END_FAILED, status_text(status));
    } else if (filtered == STATUS_BUSY) {
        ask_messages(s);
    } else if (filtered != OK) {
        end_filtered_run(s);
    }
}

static enum status take_data(struct gate_session *s, struct bytes data)
{
    if (dsync_queued(&s->relay.dsync) > RELAY_QUEUED_MAX || s->list != NULL) {
        return STATUS_BUSY;
    }
    buffer_clear(&s->passed);
    pass_on(s, deletion_filter_from_home(&s->filter, data.data, data.size, &s->passed));
    return OK;
}

static bool has_failed(struct bytes header)
{
    Mq__MailEnd *m = mq__mail_end__unpack(NULL, header.size, header.data);
    bool failed = m == NULL || m->end >= MAIL_END_FAILED;
    mq__mail_end__free_unpacked(m, NULL);
    return failed;
}

/* After this side has ended a run, frames of that run may still arrive. */
static enum status on_frame(struct connection *c, const struct frame *f)
{
    struct gate_session *s = container_of(relay_of(c), struct gate_session, relay);
    if (f->kind == FRAME_MAIL_BEGIN) {
        s->used_ms = s->gate->loop->now_ms;
        return s->state != GATE_READY ? STATUS_MALFORMED
               : s->list != NULL      ? STATUS_BUSY /* the last run's listing is ending */
                                      : take_begin(s, f);
    }
    struct relay_promise asked;
    if (f->kind == FRAME_MAIL_PROMISE && relay_read_promise(f, &s->gate->config->cluster, &asked)) {
        s->used_ms = s->gate->loop->now_ms;
        relay_promise(c, &s->gate->config->cluster, s->gate->promises(s->gate, s->home, asked));
        return OK;
    }
    if (f->kind == FRAME_MAIL_SHADOWS && s->gate->shadows != NULL &&
        strcmp(s->home, s->gate->config->copies[COPY_PARTNER].store) == 0) {
        s->used_ms = s->gate->loop->now_ms;
        return s->gate->shadows(s->gate, c, f);
    }
    if (f->kind == FRAME_MAIL_DATA) {
        return s->state == GATE_RUNS ? take_data(s, f->payload) : OK;
    }
    if (f->kind != FRAME_MAIL_END) {
        return STATUS_MALFORMED;
    }
    if (s->way > MAIL_REFILL && has_failed(f->header)) {
        s->gate->copied(s->gate, s->user, GATE_NOT_SENT);
    }
    if (s->state == GATE_RUNS) {
        s->state = GATE_ENDS;
        dsync_finish(&s->relay.dsync);
    }
    return OK;
}

/* ---- connections ---- */

static uint64_t unused_ms(const struct slot *p)
{
    const struct gate_session *s = container_of(p, struct gate_session, slot);
    uint64_t age_ms = s->gate->loop->now_ms - s->used_ms;
    return s->state <= GATE_READY && age_ms >= GATE_GREETING_MS ? age_ms : 0;
}

/* If there are too many, one session is closed, which may be this one. Returns how many slots its
 * identity has. */
static unsigned take_slot(struct gate_session *s, struct slots *slots, uint64_t identity,
                          unsigned all_max, unsigned each_max)
{
    slots_remove(s->slots, &s->slot);
    s->slots = slots;
    s->used_ms = s->gate->loop->now_ms;
    unsigned own = slots_add(slots, &s->slot, identity);
    struct slot *p = slots_surplus(slots, &s->slot, all_max, each_max, unused_ms);
    if (p != NULL) {
        slots_remove(slots, p);
        connection_close(&container_of(p, struct gate_session, slot)->relay.connection, STATUS_FULL,
                         "too many connections");
    }
    return own;
}

static void on_ready(struct connection *c)
{
    struct gate_session *s = container_of(relay_of(c), struct gate_session, relay);
    if (!gate_admits(s->gate->config, tls_peer(c->tls))) {
        connection_close(c, STATUS_DENIED, "%s is no mail host of the partner of this store (%s)",
                         tls_peer(c->tls)->name, s->gate->config->copies[COPY_PARTNER].store);
        return;
    }
    const char *host = tls_peer(c->tls)->name;
    s->gate->known_address = s->slot.identity;
    take_slot(s, &s->gate->admitted, hash_bytes(HASH_START, host, strlen(host)), GATE_SESSIONS_MAX,
              GATE_SHARE_MAX);
    if (connection_closing(c)) {
        return;
    }
    snprintf(s->home, sizeof(s->home), "%s", tls_peer(c->tls)->store);
    s->state = GATE_READY;
    connection_set_established(c, 0);
}

static void on_drained(struct connection *c)
{
    relay_connection_drained(relay_of(c));
}

static void on_closed(struct connection *c, enum status why, const char *text)
{
    struct gate_session *s = container_of(relay_of(c), struct gate_session, relay);
    s->connected = false;
    slots_remove(s->slots, &s->slot);
    if (s->gate->shadows != NULL) {
        (void)s->gate->shadows(s->gate, c, NULL);
    }
    if (s->state == GATE_GREETS &&
        refused_lines_take(&s->gate->refused_lines, s->slot.identity, s->gate->loop->now_ms)) {
        log_warn("event=gate.refused address=%s status=%s why=\"%s\"", c->address, status_name(why),
                 text);
    }
    stranded_cancel(&s->stranded);
    s->prune.canceled = true;
    if (s->state >= GATE_OPENS) {
        stop_run(s, MAIL_END_LOST, text);
    } else {
        maybe_free(s);
    }
}

static const struct connection_ops ops = {
    .ready = on_ready, .frame = on_frame, .drained = on_drained, .closed = on_closed};

static struct gate_session *session_new(struct gate *g)
{
    struct gate_session *s = calloc(1, sizeof(*s));
    if (s == NULL ||
        connection_init_tcp(&s->relay.connection, g->loop, &ops, RELAY_OUT_BYTES_MAX) != OK) {
        free(s);
        return NULL;
    }
    struct dsync *d = &s->relay.dsync;
    d->opened = on_opened;
    d->data = on_data;
    d->drained = on_dsync_drained;
    d->ended = on_dsync_ended;
    dsync_init(d, &g->loop->uv, g->config);
    s->gate = g;
    s->slots = &g->greeting;
    s->connected = true;
    s->record.uplink = g->uplink;
    s->record.user = s->user;
    s->record.page = on_page;
    s->record.done = on_record;
    s->record.arg = s;
    s->stranded = (struct stranded){.loop = &g->loop->uv,
                                    .config = g->config,
                                    .uplink = g->uplink,
                                    .done = on_stranded,
                                    .arg = s};
    s->prune = (struct prune){.uplink = g->uplink,
                              .dsync = d,
                              .seen = &g->seen,
                              .kept_total = &g->kept_total,
                              .done = on_pruned};
    list_push_back(&g->sessions, &s->link);
    return s;
}

static bool on_accept(struct acceptor *a)
{
    struct gate *g = a->arg;
    struct gate_session *s = session_new(g);
    if (s == NULL) {
        return false;
    }
    struct connection *c = &s->relay.connection;
    struct sockaddr_storage address;
    if (uv_accept(&a->stream, &c->stream) != 0 || !connection_name_address(c, &address)) {
        connection_close(c, STATUS_CLOSED, "it went away");
        return true;
    }
    uint64_t identity = slots_identity(&address);
    bool crowd =
        take_slot(s, &g->greeting, identity, g->greeting_max, g->greeting_max / 2) > CROWD_MIN;
    c->handshake_steps_max = crowd ? STEPS_CROWD_MAX : identity == g->known_address ? 0 : STEPS_MAX;
    connection_start(c, *g->tls, true, alpns); /* does nothing if take_slot() has closed it */
    return true;
}

/* ---- begin and end ---- */

enum status gate_start(struct gate *g, struct error *e)
{
    struct rlimit files = {.rlim_cur = 1024};
    (void)getrlimit(RLIMIT_NOFILE, &files);
    g->greeting_max =
        files.rlim_cur / 4 < GATE_GREETING_MAX ? (unsigned)files.rlim_cur / 4 : GATE_GREETING_MAX;
    list_init(&g->sessions);
    slots_init(&g->greeting);
    slots_init(&g->admitted);
    g->acceptor.take = on_accept;
    g->acceptor.arg = g;
    enum status s = acceptor_open_text(&g->acceptor, &g->loop->uv, g->config->copy_listen, e);
    if (s != OK) {
        acceptor_close(&g->acceptor);
        return error_prefix(e, "[copy] listen");
    }
    s = g->config->state_directory[0] != '\0' ? prune_seen_open(&g->seen, g->config->state) : OK;
    if (s != OK) {
        log_warn("event=gate.no_file file=%s/seen why=\"%s\" then=\"it is kept in memory\"",
                 g->config->state_directory, status_text(s));
    }
    return OK;
}

void gate_tick(struct gate *g)
{
    if (!g->acceptor.open) {
        return;
    }
    list_each_safe(n, &g->sessions)
    {
        struct gate_session *s = container_of(n, struct gate_session, link);
        if (s->state > GATE_READY) {
            s->used_ms = g->loop->now_ms;
        } else if (s->connected && s->waits_ms != 0) {
            connection_resume(&s->relay.connection);
        } else if (s->connected && unused_ms(&s->slot) > GATE_IDLE_MS_MAX) {
            connection_close(&s->relay.connection, STATUS_TIMEOUT, "it has had no run for long");
        }
    }
}

bool gate_clear(struct gate *g, const char *user)
{
    bool clear = true;
    if (!g->acceptor.open) {
        return true;
    }
    list_each_safe(n, &g->sessions)
    {
        struct gate_session *s = container_of(n, struct gate_session, link);
        if (s->state >= GATE_ASKS && strcmp(s->user, user) == 0) {
            clear = false;
            s->prune.canceled = true;
            if (s->state == GATE_OPENS || s->state == GATE_RUNS) {
                stop_run(s, MAIL_END_NOT_HOME, "the user gets another home");
            }
        }
    }
    return clear;
}

bool gate_has_run(const struct gate *g, const char *user)
{
    if (!g->acceptor.open) {
        return false;
    }
    list_each(n, &g->sessions)
    {
        const struct gate_session *s = container_of(n, struct gate_session, link);
        if (s->state >= GATE_ASKS && strcmp(s->user, user) == 0) {
            return true;
        }
    }
    return false;
}

void gate_hang_up(struct gate *g)
{
    if (g->acceptor.open) {
        list_each_safe(n, &g->sessions)
        {
            struct gate_session *s = container_of(n, struct gate_session, link);
            connection_close(&s->relay.connection, STATUS_CLOSED, "copying ends");
        }
    }
}

void gate_stop(struct gate *g)
{
    gate_hang_up(g);
    acceptor_close(&g->acceptor);
}

void gate_deinit(struct gate *g)
{
    prune_seen_deinit(&g->seen);
}
