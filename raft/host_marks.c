/* The marks of this node and of the others (raft/rules/marks.h).
 *
 * Each Raft message carries a note with them. FRAME_MARKS carries one to the nodes that get no such
 * messages, so followers know each other's marks, too. The file "marks" in the directory of the log
 * has our past and the marks of the others. A start writes it, and later a job every few seconds.
 *
 * A node that has gone back stops all its replicas for good, and sends no more notes. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "base/log_line.h"
#include "raft/shard_internal.h"

#define FILE_NAME "marks"
#define TELL_MS   1000u
#define NEWS_MS   200u
#define SAVE_MS   5000u
#define AWAIT_MS  2000u /* after a start; a node that is up dials again within a second */
#define WORDS     (sizeof(struct marks_file) / 8)

/* ---- the file: struct marks_file as little-endian words, and their sum ---- */

static void encode(struct host_marks *m)
{
    uint64_t words[WORDS];
    memcpy(words, &m->file, sizeof(words));
    for (size_t i = 0; i < WORDS; i++) {
        put_le64(m->encoded + 8 * i, words[i]);
    }
    put_le64(m->encoded + 8 * WORDS, XXH3_64bits(m->encoded, 8 * WORDS));
    m->unsaved = false;
}

static bool decode(struct bytes b, struct marks_file *out_f)
{
    uint64_t words[WORDS];
    if (b.size != 8 * WORDS + 8 || get_le64(b.data + 8 * WORDS) != XXH3_64bits(b.data, 8 * WORDS)) {
        return false;
    }
    for (size_t i = 0; i < WORDS; i++) {
        words[i] = get_le64(b.data + 8 * i);
    }
    memcpy(out_f, words, sizeof(words));
    return out_f->past.n <= MARKS_LIVES_MAX && out_f->verdict <= PAST_RETIRED;
}

static enum status write_file(const struct host *h, const char *site_dir)
{
    return disk_replace_file(h->o.disk, h->marks.directory, FILE_NAME, h->marks.encoded,
                             sizeof(h->marks.encoded), "marks.file", site_dir);
}

/* Without its file the node begins with a new key, and the marks that others keep prove nothing. */
enum status host_marks_open(struct host *h, struct error *e)
{
    struct host_marks *m = &h->marks;
    char path[PATH_MAX + sizeof(FILE_NAME)];
    uint8_t *data = NULL;
    size_t size = 0;
    snprintf(m->directory, sizeof(m->directory), "%s", h->o.log_directory);
    snprintf(path, sizeof(path), "%s/" FILE_NAME, m->directory);
    enum status s = disk_read_file(h->o.disk, path, &data, &size);
    if (s != OK || !decode((struct bytes){data, size}, &m->file)) {
        if (s != STATUS_NOT_FOUND) {
            log_warn("event=marks.unreadable file=%s", path);
        }
        m->file = (struct marks_file){.verdict = PAST_WHOLE};
        random_fill(h->o.random, m->file.key, sizeof(m->file.key));
    }
    free(data);
    m->own.life = random_u64(h->o.random) | 1;
    m->await_until_ms = m->file.past.n > 0 ? host_now(h) + AWAIT_MS : 0;
    m->saved_ms = host_now(h);
    marks_begin_life(&m->file.past, m->own.life, h->durable);
    encode(m);
    s = write_file(h, "marks.directory");
    return s == OK ? OK : error_set(e, s, "cannot write %s: %s", path, status_text(s));
}

/* A crash may lose newer marks of the others, but no verdict. */
static void work_save(struct job *j)
{
    struct host *h = container_of(j, struct host, marks.job);
    h->marks.save_status = write_file(h, h->marks.saves_verdict ? "marks.directory" : NULL);
}

static void on_saved(struct job *j)
{
    struct host_marks *m = container_of(j, struct host_marks, job);
    m->saving = false;
    m->unsaved |= m->save_status != OK;
}

static void save(struct host *h, uint64_t now_ms)
{
    struct host_marks *m = &h->marks;
    m->saved_ms = now_ms;
    m->saving = true;
    m->saves_verdict = m->file.verdict != PAST_WHOLE;
    encode(m);
    m->job = (struct job){.work = work_save, .done = on_saved};
    host_job(h, LANE_SYNC, &m->job);
}

/* ---- notes ---- */

static uint64_t mac_of(const struct host_marks *m, const struct mark *mark)
{
    uint8_t key[sizeof(m->file.key)], text[16];
    for (size_t i = 0; i < sizeof(key) / 8; i++) {
        put_le64(key + 8 * i, m->file.key[i]);
    }
    put_le64(text, mark->life);
    put_le64(text + 8, mark->sequence);
    return seal_mac((struct bytes){key, sizeof(key)}, (struct bytes){text, sizeof(text)});
}

void host_send(struct host *h, node_id to, enum channel channel, struct block *frame)
{
    struct host_marks *m = &h->marks;
    if (m->file.verdict != PAST_WHOLE) {
        return;
    }
    if (m->own.sequence != h->durable) {
        m->own.sequence = h->durable;
        m->own.mac = mac_of(m, &m->own);
    }
    message_put_note(frame, &(struct marks_note){m->own, m->file.peers[to], m->checked[to]});
    h->o.send(h->o.arg, to, channel, frame);
}

void host_marks_tell(struct host *h, node_id to)
{
    uint8_t note[MESSAGE_NOTE_SIZE] = {0};
    struct block *frame;
    if (frame_block_new(FRAME_MARKS, (struct bytes){note, sizeof(note)}, (struct bytes){NULL, 0},
                        &frame) == OK) {
        host_send(h, to, CHANNEL_CONTROL, frame);
        block_unref(frame);
    }
}

static void go_back(struct host *h, node_id told_by, const struct mark *lost)
{
    struct host_marks *m = &h->marks;
    m->file.verdict = m->voted && lost->life != m->own.life ? PAST_BACK_VOTED : PAST_BACK;
    m->unsaved = true;
    m->saved_ms = 0;
    log_error("event=node.went_back message=MQ-WENT-BACK told_by_node=%u sequence=%llu voted=%d",
              told_by, (unsigned long long)lost->sequence, m->file.verdict == PAST_BACK_VOTED);
    for (uint32_t i = 0; i < h->shards_n; i++) {
        if (!h->shards[i]->closing) {
            shard_silence(h->shards[i]);
        }
    }
}

void host_marks_heard(struct host *h, node_id from, const struct marks_note *note)
{
    struct host_marks *m = &h->marks;
    if (m->file.verdict != PAST_WHOLE) {
        return;
    }
    if (marks_forgotten(&m->file.past, h->durable, &note->yours) &&
        note->yours.mac == mac_of(m, &note->yours)) {
        go_back(h, from, &note->yours);
        return;
    }
    m->heard[from] = true;
    m->checked[from] = note->yours.mac;
    if (marks_replaces(&m->file.peers[from], note)) {
        m->file.peers[from] = note->own;
        m->unsaved = true;
    }
}

bool shard_awaits_marks(const struct shard *s)
{
    const struct host_marks *m = &s->host->marks;
    if (m->file.verdict != PAST_WHOLE) {
        return true; /* it hears none any more */
    }
    for (uint32_t i = 0; i < s->o.members_n && host_now(s->host) < m->await_until_ms; i++) {
        if (i != s->self && shard_voter(s, i) && !m->heard[s->o.members[i].node]) {
            return true;
        }
    }
    return false;
}

void host_marks_tick(struct host *h, uint64_t now_ms)
{
    struct host_marks *m = &h->marks;
    bool news = m->told_sequence != h->durable;
    if (now_ms >= m->told_ms + (!news ? TELL_MS : h->stopping ? 0 : NEWS_MS)) {
        m->told_ms = now_ms;
        m->told_sequence = h->durable;
        for (node_id node = 1; node <= NODES_MAX; node++) {
            if (h->peer_up[node]) {
                host_marks_tell(h, node);
            }
        }
    }
    if (m->unsaved && !m->saving && (m->saved_ms == 0 || now_ms >= m->saved_ms + SAVE_MS)) {
        save(h, now_ms);
    }
}

void host_retire(struct host *h)
{
    struct host_marks *m = &h->marks;
    if (m->file.verdict == PAST_RETIRED) {
        return;
    }
    log_warn("event=node.retired message=MQ-RETIRED");
    m->file.verdict = PAST_RETIRED;
    m->unsaved = true;
    m->saved_ms = 0;
    for (uint32_t i = 0; i < h->shards_n; i++) {
        struct shard *s = h->shards[i];
        if (!s->closing && s->engine != NULL && s->state != SHARD_RESTARTING) {
            shard_install_restart(s);
        }
    }
}

bool host_retired_for_good(const struct host *h)
{
    return host_past(h) == PAST_RETIRED && !h->marks.unsaved && !h->marks.saving;
}

enum past host_past(const struct host *h)
{
    return (enum past)h->marks.file.verdict;
}
