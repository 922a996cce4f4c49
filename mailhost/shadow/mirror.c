#include "mailhost/shadow/mirror.h"

#include <fcntl.h>
#include <string.h>

#include "base/clock.h"
#include "base/log_line.h"
#include "base/must.h"
#include "mailhost/copy/relay.h"
#include "mailhost/shadow/queue_file.h"
#include "mailhost/shadow/spool_file.h"
#include "proto/unpack.h"

#define PIECE_BYTES       (64u * 1024u)
#define WORD_BYTES        (128u * 1024u) /* of pieces */
#define WORD_NOTES        256u
#define WORD_OUTCOMES     512u
#define WORD_TAKEN        1000u
#define WINDOW_WORDS      64u /* without an answer */
#define WINDOW_BULK_WORDS 12u /* for later pieces of a file, so that they do not fill the link */
#define DISK_BYTES_PER_MS 20000u
#define TICK_MS_MAX       100u

/* ---- files ---- */

static void free_slot(struct mirror_slot *slot)
{
    slot->shadow->users--;
    block_unref(slot->packed);
    *slot = (struct mirror_slot){.mirror = slot->mirror};
}

static void read_file(uv_work_t *w)
{
    struct mirror_slot *slot = container_of(w, struct mirror_slot, work);
    struct block *raw = NULL;
    struct queue_file file = {0};
    int fd =
        openat(slot->mirror->spool->directory, spool_name(slot->shadow).text, O_RDONLY | O_CLOEXEC);
    enum status s = spool_file_read(fd, &slot->read);
    s = s == OK ? spool_file_unpack((struct bytes){slot->read->data, slot->read->size}, &raw) : s;
    slot->status = s == OK ? queue_file_read((struct bytes){raw->data, raw->size}, &file, NULL) : s;
    memcpy(slot->message_id, file.message_id, sizeof(slot->message_id));
    queue_file_deinit(&file);
    block_unref(raw);
}

/* A damaged file goes. If the message still waits, the next listing makes it anew. After any other
 * failure the next connection tries again. */
static void on_read(uv_work_t *w, int canceled)
{
    struct mirror_slot *slot = container_of(w, struct mirror_slot, work);
    (void)canceled;
    slot->packed = slot->read;
    if (slot->status == STATUS_CORRUPT || slot->status == STATUS_NOT_FOUND) {
        spool_drop_file(slot->mirror->spool, slot->shadow);
    } else if (slot->status != OK) {
        dialer_close(&slot->mirror->dialer);
    }
    if (slot->status != OK) {
        log_error("event=shadow.unreadable id=%s why=\"%s\"", slot->shadow->id,
                  status_text(slot->status));
        free_slot(slot);
    }
}

static struct mirror_slot *slot_of(struct mirror *m, const struct shadow *x)
{
    for (struct mirror_slot *slot = m->slots; slot < m->slots + MIRROR_SLOTS; slot++) {
        if (slot->shadow == x) {
            return slot;
        }
    }
    return NULL;
}

static void fill_slot(struct mirror *m, struct mirror_slot *slot, struct shadow *x)
{
    slot->shadow = x;
    x->users++;
    if (list_linked(&x->untold)) { /* its notes go before it */
        list_remove(&x->untold);
        list_push_front(&m->spool->untold, &x->untold);
    }
    if (x->packed != NULL) {
        slot->packed = block_ref(x->packed);
        snprintf(slot->message_id, sizeof(slot->message_id), "%s", x->message_id);
    } else {
        must(uv_queue_work(m->spool->loop, &slot->work, read_file, on_read) == 0);
    }
}

static void fill_slots(struct mirror *m)
{
    struct mirror_slot *slot;
    while (!list_empty(&m->unsent) && (slot = slot_of(m, NULL)) != NULL) {
        struct shadow *x = container_of(m->unsent.next, struct shadow, unsent);
        if (x->asked_ms == 0 && slot >= m->slots + MIRROR_SLOTS / 2) {
            return;
        }
        list_remove(&x->unsent);
        if ((x->flags & SHADOW_MIRRORED) == 0 && (x->size > 0 || x->packed != NULL) &&
            shadow_at_risk(x, m->spool->safe_ms) && slot_of(m, x) == NULL) {
            fill_slot(m, slot, x);
        }
    }
}

/* Shadows for which a client waits stay at the front, in their order. */
void mirror_send(struct mirror *m, struct shadow *x)
{
    struct list *before = m->unsent.next;
    if (list_linked(&x->unsent)) {
        return;
    }
    while (before != &m->unsent && container_of(before, struct shadow, unsent)->asked_ms != 0) {
        before = before->next;
    }
    list_push_back(x->asked_ms != 0 ? before : &m->unsent, &x->unsent);
}

/* ---- words ---- */

struct word {
    Mq__ShadowWord m;
    Mq__ShadowNote notes[WORD_NOTES], *note_pointers[WORD_NOTES];
    Mq__ShadowOutcome outcomes[WORD_OUTCOMES], *outcome_pointers[WORD_OUTCOMES];
    unsigned outcomes_n;
    Mq__ShadowPiece pieces[MIRROR_SLOTS], *piece_pointers[MIRROR_SLOTS];
    char *taken[WORD_TAKEN];
};

/* What a takeover has done here says nothing about the next one. false: outcomes are left over. */
static bool add_note(struct word *w, struct shadow *x)
{
    Mq__ShadowNote *m = w->note_pointers[w->m.n_notes] = &w->notes[w->m.n_notes];
    w->m.n_notes++;
    mq__shadow_note__init(m);
    m->id = x->id;
    m->outcomes = w->outcome_pointers + w->outcomes_n;
    for (uint32_t i = 0; i < x->notes_n; i++) {
        struct note *n = &x->notes[i];
        if (n->told) {
            continue;
        }
        if (w->outcomes_n == WORD_OUTCOMES) {
            return false;
        }
        Mq__ShadowOutcome *o = m->outcomes[m->n_outcomes++] = &w->outcomes[w->outcomes_n++];
        mq__shadow_outcome__init(o);
        o->address = n->address;
        o->outcome = n->outcome == OUTCOME_FOUND      ? OUTCOME_STORED
                     : n->outcome == OUTCOME_REPLAYED ? OUTCOME_SENT
                                                      : n->outcome;
        o->at_ms = n->at_ms;
        n->told = true;
    }
    m->has_state = true;
    m->state = x->state;
    m->state_ms = x->state_ms;
    m->successor = x->successor;
    m->asks = x->asks;
    x->asks = false;
    return true;
}

static void add_pieces(struct mirror *m, struct word *w)
{
    size_t bytes = 0;
    m->turn++;
    for (unsigned i = 0; i < MIRROR_SLOTS && bytes < WORD_BYTES; i++) {
        struct mirror_slot *slot = &m->slots[(m->turn + i) % MIRROR_SLOTS];
        if (slot->packed == NULL || slot->word != 0 ||
            (slot->sent == 0 ? list_linked(&slot->shadow->untold)
                             : m->words - m->answers >= WINDOW_BULK_WORDS)) {
            continue;
        }
        uint32_t left = slot->packed->size - slot->sent;
        Mq__ShadowPiece *p = w->piece_pointers[w->m.n_pieces] = &w->pieces[w->m.n_pieces];
        w->m.n_pieces++;
        mq__shadow_piece__init(p);
        p->id = slot->shadow->id;
        p->size = slot->packed->size;
        p->offset = slot->sent;
        p->data = (ProtobufCBinaryData){left < PIECE_BYTES ? left : PIECE_BYTES,
                                        slot->packed->data + slot->sent};
        p->message_id = slot->sent == 0 ? slot->message_id : p->message_id;
        slot->sent += (uint32_t)p->data.len;
        slot->word = slot->sent == p->size ? m->words + 1 : 0;
        bytes += p->data.len;
    }
}

/* Without memory nothing is told, and the next word tries again. */
static void add_taken(struct mirror *m, struct word *w)
{
    if (m->taken_of != m->takeover) {
        bool whole = true;
        buffer_clear(&m->taken);
        list_each(at, &m->spool->all)
        {
            const struct shadow *x = container_of(at, struct shadow, link);
            whole &= x->side == SIDE_OWN || (x->flags & SHADOW_TAKEN) == 0 ||
                     buffer_append(&m->taken, x->id, sizeof(x->id)) == OK;
        }
        m->taken_of = whole ? m->takeover : m->taken_of;
        m->taken.size = whole ? m->taken.size : 0;
    }
    while (m->taken.size > 0 && w->m.n_taken < WORD_TAKEN) {
        m->taken.size -= QUEUE_ID_SIZE;
        w->taken[w->m.n_taken++] = (char *)m->taken.data + m->taken.size;
    }
    m->told_takeover = m->taken.size == 0 ? m->taken_of : m->told_takeover;
}

/* false: there was nothing to say. */
static bool send_word(struct mirror *m)
{
    struct word w; /* large, so not zeroed */
    struct list *untold = &m->spool->untold;
    struct uuid cluster = m->spool->config->cluster;
    uint64_t now_ms = uv_now(m->spool->loop);
    mq__shadow_word__init(&w.m);
    w.outcomes_n = 0;
    w.m.notes = w.note_pointers;
    w.m.pieces = w.piece_pointers;
    w.m.taken = w.taken;
    while (!list_empty(untold) && w.m.n_notes < WORD_NOTES &&
           add_note(&w, container_of(untold->next, struct shadow, untold))) {
        (void)list_pop(untold);
    }
    add_pieces(m, &w);
    add_taken(m, &w);
    if (w.m.n_notes + w.m.n_pieces + w.m.n_taken == 0 && now_ms < m->word_ms &&
        m->stops == (m->stop_word != 0)) {
        return false;
    }
    m->words++;
    m->word_ms = now_ms + MIRROR_WORD_MS;
    m->whole_word =
        m->whole_word == 0 && m->listed && list_empty(untold) ? m->words : m->whole_word;
    m->stop_word = m->stop_word == 0 && m->stops ? m->words : m->stop_word;
    w.m.cluster = (ProtobufCBinaryData){sizeof(cluster), cluster.bytes};
    w.m.spool = m->spool->head.id;
    w.m.wall_ms = clock_wall_ms(&clock_system);
    w.m.protected_ms = m->protected_ms;
    w.m.whole = m->whole_word != 0;
    w.m.alone = m->alone;
    w.m.stops = m->stops;
    w.m.replayed = m->replayed;
    w.m.takeover = m->told_takeover;
    return relay_shadows(&m->dialer.connection, &w.m.base);
}

void mirror_turn(struct mirror *m)
{
    if (m->dialer.state != DIALER_READY) {
        return;
    }
    if (m->refusal == OK) {
        fill_slots(m);
    }
    while (m->words - m->answers < WINDOW_WORDS && send_word(m)) {
    }
}

/* ---- answers ---- */

static void take_answer(struct mirror *m, const char *id, bool stored)
{
    struct shadow *x = spool_find(m->spool, SIDE_OWN, id);
    struct mirror_slot *slot = x != NULL ? slot_of(m, x) : NULL;
    if (x == NULL) {
        return;
    }
    if (slot != NULL && slot->word != 0) {
        free_slot(slot);
    }
    spool_flag(m->spool, x, SHADOW_MIRRORED, stored);
    if (!stored) {
        mirror_send(m, x);
    }
}

static uint64_t overdue_ms(const struct mirror *m)
{
    uint64_t most = 0;
    for (const struct mirror_slot *slot = m->slots; slot < m->slots + MIRROR_SLOTS; slot++) {
        uint64_t disk_ms = slot->sent / DISK_BYTES_PER_MS;
        most = slot->waited_ms > most + disk_ms ? slot->waited_ms - disk_ms : most;
    }
    return most;
}

static enum status on_frame(struct dialer *d, const struct frame *f)
{
    struct mirror *m = container_of(d, struct mirror, dialer);
    Mq__ShadowAnswer *a = f->kind == FRAME_MAIL_SHADOWS
                              ? unpack(&mq__shadow_answer__descriptor, NULL, f->payload, FIELDS_MAX)
                              : NULL;
    if (a == NULL) {
        return STATUS_MALFORMED;
    }
    for (size_t i = 0; i < a->n_stored + a->n_lacks; i++) {
        take_answer(m, i < a->n_stored ? a->stored[i] : a->lacks[i - a->n_stored], i < a->n_stored);
    }
    for (struct mirror_slot *slot = m->slots; slot < m->slots + MIRROR_SLOTS; slot++) {
        if (slot->packed != NULL && !mirror_has_told(m, slot->word)) {
            slot->shadow->progress_ms = uv_now(m->spool->loop);
        }
    }
    m->answers += a->of_word && m->answers < m->words;
    m->refusal = a->status == OK ? OK : a->status == STATUS_NO_SPACE ? STATUS_NO_SPACE : STATUS_IO;
    m->silent_ms = m->refusal == OK      ? overdue_ms(m)
                   : mirror_is_silent(m) ? m->silent_ms
                                         : MIRROR_SILENT_MS;
    mq__shadow_answer__free_unpacked(a, NULL);
    return OK;
}

/* ---- the connection ---- */

static void on_ready(struct dialer *d)
{
    struct mirror *m = container_of(d, struct mirror, dialer);
    list_each(at, &m->spool->all)
    {
        struct shadow *x = container_of(at, struct shadow, link);
        if (x->side != SIDE_OWN) {
            continue;
        }
        x->asks = true;
        for (uint32_t i = 0; i < x->notes_n; i++) {
            x->notes[i].told = x->notes[i].outcome == OUTCOME_NONE;
        }
        list_remove(&x->untold);
        list_push_back(&m->spool->untold, &x->untold);
    }
    m->word_ms = 0;
}

static void on_closed(struct dialer *d)
{
    struct mirror *m = container_of(d, struct mirror, dialer);
    for (struct mirror_slot *slot = m->slots; slot < m->slots + MIRROR_SLOTS; slot++) {
        struct shadow *x = slot->shadow;
        if (slot->packed != NULL) {
            free_slot(slot);
            mirror_send(m, x);
        }
    }
    m->words = m->answers = m->whole_word = m->stop_word = m->told_takeover = m->taken_of = 0;
    m->taken.size = 0;
    m->refusal = OK;
}

/* After a cut the kernel would try again only after long pauses. A new connection is faster. */
void mirror_tick(struct mirror *m)
{
    uint64_t now_ms = uv_now(m->spool->loop);
    uint64_t passed_ms = now_ms - m->ticked_ms < TICK_MS_MAX ? now_ms - m->ticked_ms : TICK_MS_MAX;
    m->ticked_ms = now_ms;
    m->silent_ms += passed_ms;
    for (struct mirror_slot *slot = m->slots; slot < m->slots + MIRROR_SLOTS; slot++) {
        slot->waited_ms += mirror_has_told(m, slot->word) ? passed_ms : 0;
    }
    if (m->silent_ms >= MIRROR_HANG_UP_MS && m->refusal == OK &&
        clock_boot_ms() > m->dialer.since_ms + MIRROR_HANG_UP_MS) {
        dialer_close(&m->dialer);
    }
    if (now_ms >= m->dial_ms && !uuid_zero(&m->spool->config->cluster)) {
        m->dial_ms = now_ms + (mirror_is_silent(m) ? MIRROR_REDIAL_MS : MIRROR_DIAL_MS);
        dialer_turn(&m->dialer);
    }
}

void mirror_start(struct mirror *m)
{
    list_init(&m->unsent);
    m->dialer.out_bytes_max = 2 * WINDOW_WORDS * (size_t)WORD_BYTES;
    m->dialer.ready = on_ready;
    m->dialer.frame = on_frame;
    m->dialer.closed = on_closed;
    for (unsigned i = 0; i < MIRROR_SLOTS; i++) {
        m->slots[i].mirror = m;
    }
}

void mirror_deinit(struct mirror *m)
{
    for (unsigned i = 0; i < MIRROR_SLOTS; i++) {
        block_unref(m->slots[i].packed);
    }
    buffer_deinit(&m->taken);
}
