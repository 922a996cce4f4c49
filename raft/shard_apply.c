/* Applies committed entries to the state machine, in jobs on the apply lane, one at a time.
 *
 * An entry is applied when it is committed and durable here (U13). Requests get their results at
 * once. The db's transaction is committed after some milliseconds, or when a read waits for
 * it.
 *
 * When the disk is full or memory is missing, apply pauses and tries again; it skips nothing.
 * After any other failure the environment is lost, and the log goes on (K4).
 *
 * If an entry can't be applied, the entry itself may be at fault. Every replica would then fail at
 * it, too. So only a snapshot from beyond the entry is taken. If no other replica has one, this
 * replica goes back to its own state and stops before the entry, until an operator skips it
 * (raft/skip.h). */
#include <stdlib.h>
#include <string.h>

#include "base/log_line.h"
#include "base/must.h"
#include "raft/shard_internal.h"

#define PAUSE_RETRY_MS 1000

static void drop_results(struct shard_applier *a)
{
    for (uint32_t i = 0; i < a->results.count; i++) {
        block_unref(a->results.items[i].payload);
    }
    a->results.count = 0;
}

static void drop_entries(struct shard_applier *a)
{
    for (uint32_t i = 0; i < a->n; i++) {
        block_unref(a->entries[i].payload);
    }
    a->n = 0;
}

void shard_apply_deinit(struct shard *s)
{
    struct shard_applier *a = &s->applier;
    drop_entries(a); /* fetched, and no turn came to apply them */
    drop_results(a);
    free(a->results.items);
    block_unref(s->barred_payload);
    a->results = (struct sm_results){0};
}

static uint64_t apply_limit(const struct shard *s)
{
    bool barred = s->barred_index != 0 && s->barred_index <= shard_decided(s);
    return barred ? s->barred_index - 1 : shard_decided(s);
}

bool shard_apply_behind(const struct shard *s)
{
    return s->applier.visible < s->applier.applied;
}

uint64_t shard_apply_stuck_ms(struct shard *s, uint64_t now_ms)
{
    struct shard_applier *a = &s->applier;
    uint64_t sum = a->applied + a->visible;
    if (shard_stateless(s) || s->lost || a->visible >= shard_decided(s) || sum != a->moved_sum) {
        a->moved_ms = now_ms;
        a->moved_sum = sum;
    }
    return now_ms - a->moved_ms;
}

void shard_apply_reset(struct shard *s, uint64_t applied, const uint8_t digest[16])
{
    struct shard_applier *a = &s->applier;
    a->applied = applied;
    a->visible = applied;
    a->position = (struct sm_position){.index = applied};
    a->paused_until_ms = 0;
    a->commit_owed = false;
    a->due.dirty_bytes = 0;
    a->due.disk_low = false;
    memcpy(a->digest, digest, sizeof(a->digest));
    drop_entries(a); /* they continued another state */
    drop_results(a);
    s->skips = (struct skips){.looked = applied};
}

static void work_apply(struct job *j)
{
    struct shard_applier *a = container_of(j, struct shard_applier, job);
    struct shard *s = container_of(a, struct shard, applier);
    struct state_machine *m = &s->o.machine;
    a->status = OK;
    a->commit_status = OK;
    if (a->n > 0) {
        a->status = m->ops->apply(m->self, a->entries, a->n, a->want_results ? &a->results : NULL,
                                  &a->position);
    }
    if (a->status == OK && a->want_commit) {
        a->commit_status = m->ops->commit(m->self, &a->job_due);
    }
}

/* True when the entry is good, and only this node can't read it yet. */
static bool reads_not_yet(enum status why)
{
    return why == STATUS_VERSION || why == STATUS_NO_KEY;
}

/* Gives up the environment. The replica still stores entries and votes. Waiting requests get the
 * best answer that can be given. */
void shard_lose_environment(struct shard *s, enum status why)
{
    s->lost = true;
    s->barred_ms = 0;
    s->outdated = reads_not_yet(why) ? why : s->outdated;
    shard_writer_lost(s);
    shard_reader_lost(s, STATUS_NOT_FOUND);
    if (s->state == SHARD_INSTALLING ||
        s->state == SHARD_RESTARTING) { /* another environment is on its way already */
        return;
    }
    if (s->outdated == STATUS_NO_KEY) {
        shard_set_state(s, SHARD_OUTDATED,
                        "the log has entries sealed with a key that this node lacks; "
                        "the database is kept");
        return;
    }
    if (s->outdated != OK) {
        shard_set_state(s, SHARD_OUTDATED,
                        "the cluster has a later feature level than this release understands (%u); "
                        "the database is kept",
                        release_level);
        return;
    }
    shard_set_state(s, SHARD_LOST, "environment lost (%s); the log is whole, a snapshot repairs it",
                    status_text(why));
}

void shard_repair(struct shard *s)
{
    s->damaged = !shard_stateless(s) && !s->lost;
}

static void warn_disk_full(const struct shard *s)
{
    log_warn(
        "event=shard.disk_full shard=%u name=%s text=\"writes are refused, reads go on; "
        "free some space\"",
        s->o.shard, s->o.name);
}

static void pause_applying(struct shard *s, enum status why)
{
    struct shard_applier *a = &s->applier;
    if (a->paused_until_ms == 0 && why == STATUS_NO_MEMORY) {
        log_warn(
            "event=shard.no_memory shard=%u name=%s text=\"entries wait until there is memory\"",
            s->o.shard, s->o.name);
    } else if (a->paused_until_ms == 0 && !a->due.disk_low) {
        warn_disk_full(s);
    }
    a->paused_until_ms = host_now(s->host) + PAUSE_RETRY_MS;
}

void shard_apply_committed(struct shard *s)
{
    struct shard_applier *a = &s->applier;
    if (a->commit_owed) {
        a->commit_owed = false;
        a->paused_until_ms = 0;
    }
    if (a->job_due.disk_low && !a->due.disk_low) {
        warn_disk_full(s);
    }
    a->due = a->job_due;
    shard_time_applied(s);
    a->visible = a->applied;
    a->commit_ms = host_now(s->host);
    s->host->o.applied(s->host->o.arg, s, a->visible);
}

static void bar(struct shard *s, uint64_t index, enum status why)
{
    log_error("event=shard.not_applied shard=%u name=%s index=%llu status=%s", s->o.shard,
              s->o.name, (unsigned long long)index, status_name(why));
    s->barred_index = index;
    s->barred_ms = host_now(s->host);
    s->barred_why = why;
}

/* Keeps the payload of the entry that failed, for the operator. */
static void keep_failed(struct shard *s)
{
    const struct shard_applier *a = &s->applier;
    for (uint32_t i = 0; i < a->n; i++) {
        if (a->entries[i].index == a->position.index + 1) {
            block_unref(s->barred_payload);
            s->barred_payload =
                a->entries[i].payload != NULL ? block_ref(a->entries[i].payload) : NULL;
        }
    }
}

/* Entries stay applied even if their commit finds no space. A checkpoint may commit them before the
 * next try. */
static void on_applied(struct job *j)
{
    struct shard_applier *a = container_of(j, struct shard_applier, job);
    struct shard *s = container_of(a, struct shard, applier);
    a->busy = false;
    s->dirty = true;
    if (a->status != OK && !status_passes(a->status)) {
        keep_failed(s);
    }
    drop_entries(a);
    if (status_passes(a->status)) { /* the same entries come again, with the same answers */
        drop_results(a);
        pause_applying(s, a->status);
        return;
    }
    a->commit_owed = status_passes(a->commit_status);
    if (a->status != OK || (a->commit_status != OK && !a->commit_owed)) {
        shard_lose_environment(s, a->status != OK ? a->status : a->commit_status);
        if (a->status != OK && a->status != STATUS_IO && !reads_not_yet(a->status)) {
            bar(s, a->position.index + 1, a->status);
        }
        return;
    }
    a->applied = a->position.index;
    memcpy(a->digest, a->position.digest, sizeof(a->digest));
    shard_writer_results(s, &a->results, a->applied);
    a->results.count = 0;
    if (a->commit_owed) {
        pause_applying(s, a->commit_status);
        return;
    }
    a->paused_until_ms = 0;
    if (a->want_commit) {
        shard_apply_committed(s);
        s->checkpointer.dirty_bytes = a->due.dirty_bytes;
    }
}

static void on_apply_fetched(struct log_fetch *f)
{
    struct shard_applier *a = container_of(f, struct shard_applier, fetch);
    struct shard *s = container_of(a, struct shard, applier);
    a->fetching = false;
    s->dirty = true;
    if (f->status == STATUS_CORRUPT ||
        f->status == STATUS_IO) { /* the entry is unreadable, so a later snapshot must replace it */
        log_error("event=shard.log_unreadable shard=%u name=%s first=%llu n=%u status=%s",
                  s->o.shard, s->o.name, (unsigned long long)f->first, f->n,
                  status_name(f->status));
        s->repair_min_index = f->first + f->n - 1;
        shard_lose_environment(s, f->status);
    }
    if (f->status != OK) {
        return; /* cut or replaced meanwhile: the next turn looks again */
    }
    must(f->first == a->applied + 1);
    for (uint32_t i = 0; i < f->n; i++) {
        const struct log_entry *e = log_entry_find(s->host->log, s->o.shard, f->first + i);
        if (e == NULL || a->busy) {
            block_unref(f->payloads[i]);
            continue;
        }
        a->entries[a->n++] =
            (struct sm_entry){e->index, e->term, e->type == ENTRY_COMMAND ? f->payloads[i] : NULL};
        if (e->type != ENTRY_COMMAND) {
            block_unref(f->payloads[i]);
        }
    }
}

/* Collects cached entries behind `applied`. False when the first of them must be read from disk. */
static bool gather(struct shard *s)
{
    struct shard_applier *a = &s->applier;
    uint64_t bytes = 0;
    uint64_t index = a->applied + 1;
    while (a->n < APPLY_ENTRIES_MAX && index <= apply_limit(s)) {
        const struct log_entry *e = log_entry_find(s->host->log, s->o.shard, index);
        if (e == NULL) {
            return true;
        }
        bool needs_payload = e->type == ENTRY_COMMAND && e->size > 0;
        if (needs_payload && e->payload == NULL) {
            return a->n > 0;
        }
        if (a->n > 0 && bytes + e->size > APPLY_BYTES_MAX) {
            return true;
        }
        a->entries[a->n++] =
            (struct sm_entry){index, e->term, needs_payload ? block_ref(e->payload) : NULL};
        bytes += e->size;
        index++;
    }
    return true;
}

static void fetch(struct shard *s)
{
    struct shard_applier *a = &s->applier;
    uint64_t left = apply_limit(s) - a->applied;
    a->fetching = true;
    a->fetch = (struct log_fetch){.shard = s->o.shard,
                                  .first = a->applied + 1,
                                  .n = left < 32 ? (uint32_t)left : 32,
                                  .done = on_apply_fetched};
    log_fetch_submit(s->host->log, &a->fetch);
}

/* Replaces each skipped entry by its skip. */
static void put_skips(struct shard *s)
{
    struct shard_applier *a = &s->applier;
    for (uint32_t i = 0; i < a->n && s->skips.n > 0; i++) {
        struct sm_entry *e = &a->entries[i];
        const struct skip *skip = skips_find(&s->skips, e->index, e->term);
        if (skip != NULL) {
            log_warn("event=shard.entry_skipped shard=%u name=%s index=%llu by=%llu", s->o.shard,
                     s->o.name, (unsigned long long)e->index, (unsigned long long)skip->at);
            block_unref(e->payload);
            e->payload = block_ref(log_entry_find(s->host->log, s->o.shard, skip->at)->payload);
        }
    }
}

/* Stops before an entry that can't be applied, and goes on when it is skipped. */
static void stop_or_pass(struct shard *s)
{
    if (shard_skips_look(s, s->applier.applied)) {
        s->barred_index = 0;
        s->barred_ms = 0;
        if (s->state == SHARD_STOPPED) {
            shard_install_cancel(s);
            shard_set_state(s, SHARD_RUNNING, "%s", "");
        }
    } else if (s->state == SHARD_RUNNING && s->applier.applied + 1 == s->barred_index &&
               s->barred_index <= shard_decided(s)) {
        shard_set_state(s, SHARD_STOPPED,
                        "before entry %llu, which no replica can apply (%s); local reads go on",
                        (unsigned long long)s->barred_index, status_text(s->barred_why));
    }
}

void shard_apply_turn(struct shard *s)
{
    struct shard_applier *a = &s->applier;
    uint64_t now = host_now(s->host);
    if (shard_stateless(s)) {
        a->applied = s->commit;
        a->visible = s->commit;
        return;
    }
    if (a->busy || a->fetching || s->open_busy || s->reopen ||
        (a->paused_until_ms != 0 && now < a->paused_until_ms)) {
        return;
    }
    stop_or_pass(s);
    bool slowed = s->checkpointer.running && a->due.dirty_bytes > 2 * (uint64_t)DIRTY_BYTES_MAX;
    if (!slowed && !a->commit_owed && a->n == 0 && a->applied < apply_limit(s) && !gather(s)) {
        fetch(s);
        return;
    }
    bool open = shard_apply_behind(s) || a->n > 0;
    a->want_commit = open && (a->commit_asked || now >= a->commit_ms + s->host->o.commit_ms);
    a->want_commit |= a->commit_owed;
    a->want_commit |= a->due.disk_low && now >= a->commit_ms + PAUSE_RETRY_MS;
    if (a->n == 0 && !a->want_commit) {
        return;
    }
    put_skips(s);
    a->want_results = s->writer.entries_n > 0;
    a->commit_asked = false;
    a->busy = true;
    a->job.work = work_apply;
    a->job.done = on_applied;
    host_job(s->host, LANE_APPLY, &a->job);
}
