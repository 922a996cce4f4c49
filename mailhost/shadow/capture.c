#include "mailhost/shadow/capture.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/log_line.h"
#include "base/must.h"
#include "mailhost/shadow/queue_file.h"
#include "mailhost/shadow/spool_file.h"

#define LOG_READS_MAX 16u

static uint64_t wall_ms(void)
{
    return clock_wall_ms(&clock_system);
}

/* ---- one message ---- */

struct job {
    uv_work_t work;
    struct capture *capture;
    struct shadow *shadow; /* the thread reads only its name */
    enum status status;
    struct block *raw, *packed;
    struct queue_file file;
};

static void pack_file(uv_work_t *w)
{
    struct job *j = container_of(w, struct job, work);
    int fd;
    enum status s = door_ask(j->capture->door, DOOR_OPEN, j->shadow->id, &fd);
    s = s == OK ? spool_file_read(fd, &j->raw) : s;
    if (s == OK) {
        struct bytes raw = {j->raw->data, j->raw->size};
        s = queue_file_read(raw, &j->file, NULL);
        s = s == OK ? spool_file_pack(raw, &j->packed) : s;
    }
    j->status = s;
}

static void write_file(uv_work_t *w)
{
    struct job *j = container_of(w, struct job, work);
    j->status = spool_file_write(j->capture->spool->directory, spool_name(j->shadow).text,
                                 (struct bytes){j->packed->data, j->packed->size});
}

/* A message that has left the queue meanwhile is counted, and is no fault. */
static void say_failure(struct capture *c, struct shadow *x, enum status s, const char *why)
{
    bool strange = s == STATUS_WRONG_FORMAT;
    if (s != x->failed && s != STATUS_NOT_FOUND && s != STATUS_NO_SPACE && s != STATUS_CLOSED) {
        log_error("event=shadow.failed message=MQ-SHADOW-FILE id=%s why=\"%s\"", x->id,
                  strange ? why : status_text(s));
        c->problem_until_ms = uv_now(c->spool->loop) + CAPTURE_PROBLEM_MS;
        problem_raise(c->problems, PROBLEM_SHADOW_FILE, "", wall_ms(),
                      &(struct problem_facts){.cause = strange ? CAUSE_STRANGE : CAUSE_NONE,
                                              .names = {x->id, why},
                                              .numbers = {s}});
    }
    x->failed = s;
    x->again_ms = uv_now(c->spool->loop) + CAPTURE_AGAIN_MS;
    c->full_until_ms = s == STATUS_NO_SPACE ? x->again_ms + CAPTURE_AGAIN_MS : c->full_until_ms;
    c->mute_until_ms = s == STATUS_CLOSED ? x->again_ms + CAPTURE_AGAIN_MS : c->mute_until_ms;
}

static void end_job(struct job *j)
{
    struct shadow *x = j->shadow;
    if (j->status != OK) {
        say_failure(j->capture, x, j->status, j->file.why);
    }
    x->captures = false;
    x->packed = NULL;
    x->message_id = NULL;
    x->users--;
    j->capture->jobs--;
    queue_file_deinit(&j->file);
    block_unref(j->raw);
    block_unref(j->packed);
    free(j);
}

static void on_written(uv_work_t *w, int canceled)
{
    struct job *j = container_of(w, struct job, work);
    (void)canceled;
    if (j->status == OK) {
        j->shadow->failed = OK;
        spool_stored(j->capture->spool, j->shadow, (struct bytes){j->packed->data, j->packed->size},
                     j->file.message_id);
    }
    end_job(j);
}

/* The partner gets the file while this host syncs its own. */
static void on_packed(uv_work_t *w, int canceled)
{
    struct job *j = container_of(w, struct job, work);
    struct spool *spool = j->capture->spool;
    char address[SHADOW_ADDRESS_SIZE];
    (void)canceled;
    if (j->status != OK || (j->status = spool_room(spool, j->packed->size)) != OK) {
        end_job(j);
        return;
    }
    for (size_t i = 0; i < j->file.recipients_n; i++) {
        if (j->file.recipients[i].marked) {
            shadow_address(j->file.recipients[i].address, false, address);
            spool_note(spool, j->shadow, address, OUTCOME_MARKED, wall_ms(), "");
        }
    }
    j->shadow->packed = j->packed;
    j->shadow->message_id = j->file.message_id;
    j->capture->packed(j->capture, j->shadow);
    must(uv_queue_work(w->loop, w, write_file, on_written) == 0);
}

static void read_log(struct capture *c);

void capture_message(struct capture *c, struct shadow *x)
{
    if (x->size > 0 || x->captures || uv_now(c->spool->loop) < x->again_ms) {
        return;
    }
    bool is_long = queue_id_us(x->id) != 0;
    struct job *j = is_long ? calloc(1, sizeof(*j)) : NULL;
    if (j == NULL) {
        say_failure(c, x, is_long ? STATUS_NO_MEMORY : STATUS_WRONG_FORMAT, "a short queue ID");
        return;
    }
    read_log(c); /* the partner should learn of a hold before it has the file */
    j->capture = c;
    j->shadow = x;
    x->captures = true;
    x->users++;
    c->jobs++;
    must(uv_queue_work(c->spool->loop, &j->work, pack_file, on_packed) == 0);
}

/* ---- the log ---- */

/* A pipe or local(8) also logs "sent", for mail that may go anywhere. */
static bool dovecot_has_saved(const struct maillog_event *e)
{
    const char *last = strrchr(e->reply, ' ');
    return last != NULL && strcmp(last, " Saved") == 0;
}

static enum outcome outcome_of(const struct maillog_event *e, const struct shadow *successor)
{
    if (e->kind == MAILLOG_DEFERRED || e->kind == MAILLOG_BOUNCED) {
        return e->kind == MAILLOG_DEFERRED ? OUTCOME_DEFERRED : OUTCOME_BOUNCED;
    }
    if (successor != NULL || e->kind == MAILLOG_FORWARDED) {
        bool safe = successor != NULL && (successor->flags & SHADOW_MIRRORED) != 0;
        return safe ? OUTCOME_SENT : OUTCOME_MARKED;
    }
    return e->by_smtp || e->kind == MAILLOG_DISCARDED ? OUTCOME_SENT
           : dovecot_has_saved(e)                     ? OUTCOME_STORED
                                                      : OUTCOME_MARKED;
}

/* An event gets the time at which it is read. That is never too early, and needs no time zone. */
static bool on_event(struct queue_log *l, const struct maillog_event *e)
{
    struct spool *s = ((struct capture *)l->arg)->spool;
    char address[SHADOW_ADDRESS_SIZE];
    bool begins = e->kind <= MAILLOG_DISCARDED || e->kind == MAILLOG_HELD;
    struct shadow *x = begins ? spool_add(s, SIDE_OWN, e->id) : spool_find(s, SIDE_OWN, e->id);
    if (x == NULL || e->kind == MAILLOG_EXPIRED) {
        return true;
    }
    x->seen_ms = wall_ms();
    if (e->kind <= MAILLOG_DISCARDED) {
        const struct shadow *next = spool_find(s, SIDE_OWN, e->successor);
        shadow_address((struct bytes){(const uint8_t *)e->recipient, strlen(e->recipient)}, true,
                       address);
        spool_note(s, x, address, outcome_of(e, next), x->seen_ms, next != NULL ? next->id : "");
        /* The log does not say for whom. The recipient may have a note of its own mailbox, too. */
        if (e->kind == MAILLOG_FORWARDED) {
            spool_note(s, x, "", OUTCOME_MARKED, x->seen_ms, "");
        }
        return true;
    }
    memcpy(x->successor, e->successor, sizeof(x->successor));
    spool_set_state(s, x,
                    e->kind == MAILLOG_HELD       ? SHADOW_HELD
                    : e->kind == MAILLOG_REMOVED  ? SHADOW_ENDED
                    : e->kind == MAILLOG_REQUEUED ? SHADOW_REQUEUED
                                                  : SHADOW_DELETED,
                    x->seen_ms);
    return true;
}

static void on_log_stopped(struct queue_log *l)
{
    (void)l;
}

static void read_log(struct capture *c)
{
    struct spool_head *head = &c->spool->head;
    char position[QUEUE_LOG_POSITION_MAX];
    uint64_t now_ms = wall_ms(), lines = UINT64_MAX;
    enum status s = c->log_open && !c->stopping ? OK : STATUS_CLOSED;
    for (unsigned i = 0; s == OK && lines != c->log.lines && i < LOG_READS_MAX; i++) {
        lines = c->log.lines;
        s = queue_log_poll(&c->log, uv_now(c->spool->loop), now_ms / 1000);
    }
    if (s != OK || (!c->log.journal && c->log.file.fd < 0)) {
        return;
    }
    c->logged_ms = lines == c->log.lines ? now_ms : c->logged_ms;
    queue_log_position(&c->log, position);
    if (c->gaps != queue_log_gaps(&c->log) || strcmp(position, head->position) != 0) {
        head->gap_ms = c->gaps != queue_log_gaps(&c->log) ? now_ms : head->gap_ms;
        c->gaps = queue_log_gaps(&c->log);
        memcpy(head->position, position, sizeof(position));
        (void)spool_save_head(c->spool);
    }
}

/* Without a stored position, nothing is known about earlier mail. That counts as a gap. */
static void open_log(struct capture *c, const struct queue_feed *q)
{
    struct spool *s = c->spool;
    c->log.event = on_event;
    c->log.stopped = on_log_stopped;
    c->log.arg = c;
    c->log_open = queue_log_open(&c->log, s->loop, q->log_path, s->config->journalctl, q->owner,
                                 q->syslog_name, s->head.position) == OK;
    s->head.gap_ms = s->head.position[0] == '\0' ? wall_ms() : s->head.gap_ms;
}

/* ---- the listing ---- */

static void list_queue(uv_work_t *w)
{
    struct capture *c = container_of(w, struct capture, errand.work);
    const struct buffer *ids = &c->errand.removals;
    enum status s = OK;
    int fd;
    for (size_t at = 0; s == OK && at < ids->size; at += QUEUE_ID_SIZE) {
        s = door_ask(&c->slow_door, DOOR_REMOVE, (const char *)ids->data + at, NULL);
    }
    s = s == OK && ids->size > 0 ? door_ask(&c->slow_door, DOOR_SYNC, "", NULL) : s;
    if (c->errand.listens) {
        enum status listens = door_ask(c->door, DOOR_LISTEN, "", &c->errand.socket);
        s = s == OK ? listens : s;
    }
    s = s == OK ? door_ask(&c->slow_door, DOOR_LIST, "", &fd) : s;
    c->errand.status = s == OK ? spool_file_read(fd, &c->errand.lines) : s;
}

static void take_listed(struct capture *c, const char *id, enum shadow_state state)
{
    struct shadow *x = spool_add(c->spool, SIDE_OWN, id);
    if (x == NULL) {
        return;
    }
    x->seen = c->listings;
    x->seen_ms = wall_ms();
    if (x->state_ms < c->errand.began_ms || (x->state == SHADOW_WAITS && state == SHADOW_HELD)) {
        spool_set_state(c->spool, x, state, x->seen_ms);
    }
    spool_flag(c->spool, x, SHADOW_LISTED, true);
    c->has_work |= x->size == 0;
}

/* One listing may miss a file that moves. */
static void find_vanished(struct capture *c)
{
    list_each(at, &c->spool->all)
    {
        struct shadow *x = container_of(at, struct shadow, link);
        if (x->side != SIDE_OWN || !shadow_waits(x) || x->seen + 2 > c->listings ||
            x->seen_ms + CAPTURE_VANISH_MS > c->errand.began_ms) {
            continue;
        }
        spool_set_state(c->spool, x, SHADOW_VANISHED, wall_ms());
        spool_flag(c->spool, x, SHADOW_ALARMS, x->size > 0 && (x->flags & SHADOW_LISTED) != 0);
    }
}

static void take_listing(struct capture *c)
{
    char *at = (char *)c->errand.lines->data, *end = at + c->errand.lines->size;
    const struct buffer *removed = &c->errand.removals;
    for (size_t i = 0; i < removed->size; i += QUEUE_ID_SIZE) {
        struct shadow *x = spool_find(c->spool, SIDE_OWN, (const char *)removed->data + i);
        if (x != NULL && x->state <= SHADOW_VANISHED && (x->flags & SHADOW_TAKEN) == 0) {
            spool_set_state(c->spool, x, SHADOW_DELETED, wall_ms());
            spool_flag(c->spool, x, SHADOW_GIVEN, true);
        }
    }
    buffer_deinit(&c->errand.removals);
    c->listings++;
    for (char *next; (next = memchr(at, '\n', (size_t)(end - at))) != NULL; at = next + 1) {
        *next = '\0';
        take_listed(c, at + 1, *at == 'H' ? SHADOW_HELD : SHADOW_WAITS);
    }
    read_log(c);
    find_vanished(c);
    c->listed_ms = c->errand.began_ms;
}

static void on_listed(uv_work_t *w, int canceled)
{
    struct capture *c = container_of(w, struct capture, errand.work);
    uint64_t rest_ms = CAPTURE_LIST_REST * (wall_ms() - c->errand.began_ms);
    uint64_t max_ms = c->spool->config->queue_interval_ms;
    (void)canceled;
    c->lists = false;
    c->failed = c->errand.status;
    if (c->errand.socket >= 0 && c->stopping) {
        close(c->errand.socket);
    } else if (c->errand.socket >= 0 && !milter_port_open(c->port, w->loop, c->errand.socket)) {
        c->failed = STATUS_IO;
    }
    if (c->errand.status == OK) {
        take_listing(c);
        block_unref(c->errand.lines);
    } else if (c->errand.status == STATUS_UNREACHABLE) {
        acceptor_close(&c->port->acceptor);
    }
    rest_ms = rest_ms < max_ms ? rest_ms : max_ms;
    c->list_ms = uv_now(w->loop) + (rest_ms > CAPTURE_LIST_MS ? rest_ms : CAPTURE_LIST_MS);
}

/* Removals that have failed stay with the errand. */
static void begin_listing(struct capture *c)
{
    if (c->errand.removals.size == 0) {
        c->errand.removals = c->removals;
        c->removals = (struct buffer){0};
    }
    c->lists = true;
    c->errand.listens = !c->port->acceptor.open;
    c->errand.began_ms = wall_ms();
    c->errand.socket = -1;
    must(uv_queue_work(c->spool->loop, &c->errand.work, list_queue, on_listed) == 0);
}

static void catch_up(struct capture *c)
{
    list_each(at, &c->spool->all)
    {
        struct shadow *x = container_of(at, struct shadow, link);
        if (c->jobs >= CAPTURE_LISTED_MAX) {
            return;
        }
        if (x->side == SIDE_OWN && shadow_waits(x) && x->seen == c->listings) {
            capture_message(c, x);
        }
    }
    c->has_work = false;
}

/* ---- the owner ---- */

bool capture_is_mute(const struct capture *c)
{
    return uv_now(c->spool->loop) < c->mute_until_ms || c->failed == STATUS_CLOSED;
}

enum status capture_remove(struct capture *c, const char *id)
{
    char name[QUEUE_ID_SIZE] = "";
    snprintf(name, sizeof(name), "%s", id);
    c->list_ms = 0;
    return buffer_append(&c->removals, name, sizeof(name));
}

bool capture_removes(const struct capture *c)
{
    return c->removals.size > 0 || c->errand.removals.size > 0;
}

void capture_tick(struct capture *c, const struct queue_feed *instance)
{
    uint64_t now_ms = uv_now(c->spool->loop);
    if (now_ms >= c->log_ms) {
        c->log_ms = now_ms + CAPTURE_LOG_MS;
        if (!c->log_open && instance != NULL) {
            open_log(c, instance);
        }
        read_log(c);
    }
    if (!c->lists && now_ms >= c->list_ms) {
        begin_listing(c);
    }
    if (c->has_work) {
        catch_up(c);
    }
    if (now_ms >= c->problem_until_ms) {
        problem_clear(c->problems, PROBLEM_SHADOW_FILE, "");
    }
}

void capture_stop(struct capture *c)
{
    c->stopping = true;
    if (c->log_open) {
        queue_log_stop(&c->log);
    }
}

void capture_deinit(struct capture *c)
{
    door_deinit(&c->slow_door);
    buffer_deinit(&c->removals);
    buffer_deinit(&c->errand.removals);
    buffer_deinit(&c->log.pending);
}
