#include "mailhost/shadow/intake.h"

#include <string.h>

#include "base/clock.h"
#include "base/log_line.h"
#include "base/must.h"
#include "mailhost/copy/relay.h"
#include "mailhost/shadow/spool_file.h"
#include "proto/unpack.h"

#define FILES       (2 * MIRROR_SLOTS)
#define AGAIN_MS    5000u
#define ANSWER_IDS  512u
#define WORD_FIELDS 16384u
#define ROOM_BYTES  (64u * 1024u) /* with less, the spool counts as full */
#define TAKEN_MAX   (SPOOL_SHADOWS_MAX * QUEUE_ID_SIZE)

struct answer {
    Mq__ShadowAnswer m;
    char *stored[ANSWER_IDS], *lacks[ANSWER_IDS];
};

static void begin_answer(struct answer *a)
{
    mq__shadow_answer__init(&a->m);
    a->m.stored = a->stored;
    a->m.lacks = a->lacks;
}

static void name_file(struct answer *a, char *id, bool stored)
{
    if (a->m.n_stored + a->m.n_lacks < ANSWER_IDS) {
        *(stored ? &a->stored[a->m.n_stored++] : &a->lacks[a->m.n_lacks++]) = id;
    }
}

static void send_answer(struct intake *in, struct answer *a)
{
    in->failed = uv_now(in->spool->loop) < in->again_ms ? in->failed : OK;
    a->m.status = in->failed != OK ? in->failed : spool_room(in->spool, ROOM_BYTES);
    if (in->connection != NULL) {
        (void)relay_shadows(in->connection, &a->m.base);
    }
}

static void fail(struct intake *in, enum status why)
{
    in->failed = why;
    in->again_ms = uv_now(in->spool->loop) + AGAIN_MS;
}

/* ---- files ---- */

static void free_file(struct intake_file *f)
{
    if (f->shadow != NULL) {
        f->shadow->users--;
    }
    buffer_deinit(&f->packed);
    *f = (struct intake_file){0};
}

static void write_file(uv_work_t *w)
{
    struct intake_file *f = container_of(w, struct intake_file, work);
    f->status = spool_file_write(f->intake->spool->directory, spool_name(f->shadow).text,
                                 (struct bytes){f->packed.data, f->packed.size});
}

static void on_written(uv_work_t *w, int canceled)
{
    struct intake_file *f = container_of(w, struct intake_file, work);
    struct intake *in = f->intake;
    struct answer a;
    (void)canceled;
    f->shadow->writes = false;
    if (f->status == OK) {
        spool_stored(in->spool, f->shadow, (struct bytes){f->packed.data, f->packed.size},
                     f->message_id);
    } else {
        log_error("event=shadow.not_stored id=%s why=\"%s\"", f->shadow->id,
                  status_text(f->status));
        fail(in, f->status);
    }
    begin_answer(&a);
    name_file(&a, f->shadow->id, f->status == OK);
    send_answer(in, &a);
    free_file(f);
}

static struct intake_file *file_of(struct intake *in, const struct shadow *x)
{
    for (struct intake_file *f = in->files; f < in->files + FILES; f++) {
        if (f->shadow == x) {
            return f;
        }
    }
    return NULL;
}

static bool has_file(const struct shadow *x)
{
    return x != NULL && (x->size > 0 || (x->flags & SHADOW_TAKEN) != 0);
}

static struct intake_file *begin_file(struct intake *in, struct shadow *x, const Mq__ShadowPiece *p)
{
    struct intake_file *f = file_of(in, NULL);
    uint64_t bytes = p->size;
    for (unsigned i = 0; i < FILES; i++) {
        bytes += in->files[i].size;
    }
    if (f == NULL || spool_room(in->spool, bytes) != OK) {
        fail(in, STATUS_NO_SPACE);
        return NULL;
    }
    *f = (struct intake_file){.intake = in, .shadow = x, .size = p->size};
    snprintf(f->message_id, sizeof(f->message_id), "%s", p->message_id);
    feed_text_clean(f->message_id, MESSAGE_ID_MAX);
    x->users++;
    return f;
}

/* If the intake does not take a file, it says so when the last piece comes. */
static bool take_piece(struct intake *in, const Mq__ShadowPiece *p, struct answer *a)
{
    if (p->size == 0 || p->size > SPOOL_FILE_MAX || p->offset + p->data.len > p->size) {
        return false;
    }
    bool last = p->offset + p->data.len == p->size;
    struct shadow *x = spool_add(in->spool, SIDE_PARTNER, p->id);
    struct intake_file *f = x != NULL ? file_of(in, x) : NULL;
    if (x != NULL) {
        x->seen = in->connections;
    }
    if (x != NULL && x->writes) {
        return true; /* it has come before, and its answer follows */
    }
    f = f == NULL && x != NULL && !has_file(x) && p->offset == 0 ? begin_file(in, x, p) : f;
    if (f != NULL && (f->size != p->size || f->packed.size != p->offset ||
                      buffer_append(&f->packed, p->data.data, p->data.len) != OK)) {
        free_file(f);
        fail(in, STATUS_NO_MEMORY);
        f = NULL;
    }
    if (last && f == NULL) {
        name_file(a, p->id, has_file(x));
    } else if (last) {
        x->writes = true;
        must(uv_queue_work(in->spool->loop, &f->work, write_file, on_written) == 0);
    }
    return true;
}

/* ---- notes ---- */

static uint64_t own_time(const Mq__ShadowWord *w, uint64_t ms)
{
    uint64_t now_ms = clock_wall_ms(&clock_system), age_ms = w->wall_ms > ms ? w->wall_ms - ms : 0;
    return age_ms < now_ms ? now_ms - age_ms : 0;
}

static bool take_note(struct intake *in, const Mq__ShadowWord *w, const Mq__ShadowNote *m,
                      struct answer *a)
{
    char address[SHADOW_ADDRESS_SIZE];
    if (m->state >= SHADOW_STATES || (m->successor[0] != '\0' && !queue_id_valid(m->successor))) {
        return false;
    }
    struct shadow *x = spool_add(in->spool, SIDE_PARTNER, m->id);
    if (m->asks && (x == NULL || file_of(in, x) == NULL)) {
        name_file(a, m->id, has_file(x));
    }
    if (x == NULL) {
        return true;
    }
    x->seen = in->connections;
    for (size_t i = 0; i < m->n_outcomes; i++) {
        const Mq__ShadowOutcome *o = m->outcomes[i];
        shadow_address((struct bytes){(const uint8_t *)o->address, strlen(o->address)}, false,
                       address);
        const struct note *known = shadow_note(x, address, false);
        if (o->outcome <= OUTCOME_STORED && (known == NULL || known->outcome < o->outcome)) {
            spool_note(in->spool, x, address, o->outcome, own_time(w, o->at_ms), "");
        }
    }
    if (m->has_state && (x->flags & SHADOW_TAKEN) == 0) {
        snprintf(x->successor, sizeof(x->successor), "%s", m->successor);
        spool_set_state(in->spool, x, m->state, own_time(w, m->state_ms));
    }
    return true;
}

/* A feed that was killed may have sent the file of a message that it never accepted. */
static void find_vanished(struct intake *in, uint64_t spool_id)
{
    struct spool *s = in->spool;
    list_each(at, &s->all)
    {
        struct shadow *x = container_of(at, struct shadow, link);
        if (x->side == SIDE_PARTNER && shadow_waits(x) && x->seen != in->connections &&
            (x->flags & SHADOW_TAKEN) == 0) {
            bool accepted = spool_id != s->head.partner_id || x->notes_n > 0;
            spool_set_state(s, x, SHADOW_VANISHED, clock_wall_ms(&clock_system));
            spool_flag(s, x, SHADOW_ALARMS, accepted && x->size > 0);
        }
    }
    s->head.partner_id = spool_id;
    (void)spool_save_head(s);
}

/* ---- words ---- */

static enum status take_word(struct intake *in, const Mq__ShadowWord *w, struct answer *a)
{
    struct spool *s = in->spool;
    bool valid = true;
    for (size_t i = 0; i < w->n_notes; i++) {
        valid = valid && take_note(in, w, w->notes[i], a);
    }
    for (size_t i = 0; i < w->n_pieces; i++) {
        valid = valid && take_piece(in, w->pieces[i], a);
    }
    for (size_t i = 0; valid && i < w->n_taken; i++) {
        char id[QUEUE_ID_SIZE] = "";
        snprintf(id, sizeof(id), "%s", w->taken[i]);
        valid = in->taken.size < TAKEN_MAX && buffer_append(&in->taken, id, sizeof(id)) == OK;
    }
    if (!valid) {
        return STATUS_MALFORMED;
    }
    if (w->whole && !in->whole) {
        find_vanished(in, w->spool);
    }
    if (w->stops != s->head.excused) {
        s->head.excused = w->stops;
        in->stop_line = spool_save_head(s);
    }
    in->whole = w->whole;
    in->complete = w->whole && !w->alone;
    in->protected_ms = w->protected_ms != 0 ? own_time(w, w->protected_ms) : 0;
    in->takeover = w->takeover;
    in->replayed = w->replayed;
    in->heard_ms = clock_wall_ms(&clock_system);
    return OK;
}

void intake_closed(struct intake *in, const struct connection *c)
{
    if (c != in->connection) {
        return;
    }
    for (struct intake_file *f = in->files; f < in->files + FILES; f++) {
        if (f->shadow != NULL && !f->shadow->writes) {
            free_file(f);
        }
    }
    in->connection = NULL;
    in->answers_owed = 0;
    in->whole = false;
}

enum status intake_frame(struct intake *in, struct connection *c, struct bytes payload)
{
    const struct uuid *cluster = &in->spool->config->cluster;
    struct answer a;
    Mq__ShadowWord *w = unpack(&mq__shadow_word__descriptor, NULL, payload, WORD_FIELDS);
    enum status s = w == NULL ? STATUS_MALFORMED
                    : w->cluster.len != sizeof(*cluster) ||
                            memcmp(w->cluster.data, cluster->bytes, sizeof(*cluster)) != 0
                        ? STATUS_WRONG_CLUSTER
                        : OK;
    if (s == OK && c != in->connection) {
        if (in->connection != NULL) {
            connection_close(in->connection, STATUS_CLOSED, "the partner has dialled again");
            intake_closed(in, in->connection);
        }
        in->connection = c;
        in->connections++;
        in->taken.size = in->takeover = 0; /* each connection tells all of them */
    }
    begin_answer(&a);
    s = s == OK ? take_word(in, w, &a) : s;
    if (s == OK) {
        a.m.of_word = !w->stops || in->spool->file.synced >= in->stop_line;
        in->answers_owed += !a.m.of_word;
        send_answer(in, &a);
    }
    mq__shadow_word__free_unpacked(w, NULL);
    return s;
}

void intake_tick(struct intake *in)
{
    for (; in->answers_owed > 0 && in->spool->file.synced >= in->stop_line; in->answers_owed--) {
        struct answer a;
        begin_answer(&a);
        a.m.of_word = true;
        send_answer(in, &a);
    }
}

void intake_deinit(struct intake *in)
{
    intake_closed(in, in->connection);
    buffer_deinit(&in->taken);
}
