/* Checkpoints of a shard, and which entries its log may remove afterwards (K0, K1).
 *
 * begin (apply lane: commits and pins the state) -> finish (sync lane: syncs the data, writes the
 * side file) -> the engine is told: this is Raft's snapshot -> the small state goes into the log ->
 * the log is cut -> release (apply lane: the pin before it goes). One runs at a time.
 *
 * A checkpoint is due after some amount of log or of changed pages, or after some time. After a
 * failed sync of the data the environment is lost. Entries stay for voters that lack them, up to a
 * limit. A witness's checkpoint is only a log record. */
#include <string.h>

#include "base/log_line.h"
#include "raft/shard_internal.h"

#define WITNESS_BYTES (1024u * 1024u)
#define FULL_RETRY_MS 1000

/* How much of the shared log one shard may hold back: twice what is kept for peers, and a segment
 * that is only partly needed. One old entry holds back everything that was written after it. Only
 * the shard that has it is asked to cut; cutting at another frees nothing. */
static uint64_t allowance_bytes(const struct shard *s)
{
    const struct host_options *o = &s->host->o;
    uint64_t segment = o->segment_bytes == 0 ? LOG_SEGMENT_BYTES : o->segment_bytes;
    return 2 * o->retain_bytes + segment;
}

bool shard_holds_too_much(const struct shard *s, uint64_t after, uint64_t index)
{
    return log_held_bytes(s->host->log, s->o.shard, after, index) > allowance_bytes(s);
}

/* The most of the whole log that one shard may use. The rest is for the others. */
static uint64_t most_bytes(const struct shard *s)
{
    return log_bytes_max(s->host->log) / 4 * 3;
}

/* Collects what decides which entries stay for others (raft/rules/keep.h). */
static struct keep_view keep_look(const struct shard *s, uint64_t index,
                                  const struct keep_levels *levels)
{
    const struct host *h = s->host;
    struct keep_view v = {.index = index,
                          .levels = *levels,
                          .witness = shard_witness(s),
                          .protects = h->o.protect_writes,
                          .limit_bytes = shard_witness(s) ? h->o.witness_bytes : most_bytes(s)};
    v.held_bytes = log_held_bytes(h->log, s->o.shard, keep_wanted(&v), index);
    return v;
}

bool shard_log_full(const struct shard *s)
{
    if (!shard_witness(s)) {
        return false;
    }
    struct keep_levels levels = shard_keep_levels(s, MEMBERS_MAX);
    struct keep_view v = keep_look(s, s->commit < s->stored ? s->commit : s->stored, &levels);
    return keep_full(&v);
}

/* The number of entries to keep behind index: those that must stay, and those that any voter lacks,
 * within the limit. One more entry stays, because its term is the next prev. */
static uint32_t trailing(const struct shard *s, uint64_t index)
{
    struct keep_levels levels = shard_keep_levels(s, MEMBERS_MAX);
    struct keep_view v = keep_look(s, index, &levels);
    uint64_t must_from = keep_after(&v);
    uint64_t from = levels.lowest < index ? levels.lowest : index;
    from -= from > 0 ? 1 : 0;
    uint64_t part = s->host->o.retain_bytes / s->host->shards_n;
    uint64_t bytes_max = shard_holds_too_much(s, from, index) ? 0 : part;
    while (from < index && log_bytes_after(s->host->log, s->o.shard, from) > bytes_max) {
        from += (index - from + 1) / 2;
    }
    must_from -= must_from > 0 && must_from < index ? 1 : 0;
    from = from < must_from ? from : must_from;
    if (shard_holds_rot(s) && s->rotten_index <= index) {
        from = from > s->rotten_index ? from : s->rotten_index;
    }
    uint64_t n = index - from;
    return n < UINT32_MAX ? (uint32_t)n : UINT32_MAX;
}

/* The engine accepts a snapshot only up to an entry that this process knows to be committed
 * (U11). */
static bool engine_can_take(const struct shard *s, uint64_t index)
{
    return shard_active(s) && !engine_installing(s->engine) && index <= s->commit &&
           index <= s->stored && index <= engine_last_stored(s->engine) &&
           s->configuration_cursor >= index;
}

static void tell_engine(struct shard *s, uint64_t index, uint64_t term,
                        uint64_t configuration_index, struct block *configuration)
{
    struct engine_snapshot snapshot = {index, term, configuration_index, configuration};
    enum status status = engine_snapshot_taken(s->engine, host_now(s->host), &snapshot,
                                               s->lost ? 0 : trailing(s, index));
    if (status == STATUS_EXISTS) { /* the engine came by a newer one meanwhile */
        return;
    }
    shard_check_engine(s, status, "snapshot");
    if (status != OK) {
        return;
    }
    struct block *old = s->log_state.configuration;
    s->log_state.snapshot_index = index;
    s->log_state.snapshot_term = term;
    s->log_state.configuration_index = configuration_index;
    s->log_state.configuration = block_ref(configuration);
    block_unref(old);
    shard_put_state(s);
    uint64_t cut = engine_first_index(s->engine) - 1;
    log_cut(s->host->log, s->o.shard, cut < index ? cut : index);
}

/* True when the old snapshot must stay. After an install a witness has no entry at its snapshot's
 * index. The engine knows the term there only until a newer snapshot replaces it. A voter that ends
 * at that index needs that term to continue. */
static bool snapshot_is_needed(const struct shard *s, uint64_t index)
{
    uint64_t old = s->log_state.snapshot_index;
    return old > 0 && engine_first_index(s->engine) > old && index - trailing(s, index) <= old;
}

static void feed(struct shard *s)
{
    struct shard_checkpointer *c = &s->checkpointer;
    if (!c->feed || !engine_can_take(s, c->descriptor.index) ||
        (shard_witness(s) && snapshot_is_needed(s, c->descriptor.index))) {
        return;
    }
    c->feed = false;
    if (c->descriptor.index > s->log_state.snapshot_index) {
        tell_engine(s, c->descriptor.index, c->descriptor.term, c->descriptor.configuration_index,
                    c->descriptor.configuration);
    }
}

static void work_release(struct job *j)
{
    struct shard_checkpointer *c = container_of(j, struct shard_checkpointer, job);
    struct shard *s = container_of(c, struct shard, checkpointer);
    s->o.machine.ops->checkpoint_release(s->o.machine.self, c->checkpoint, c->status == OK);
}

static void on_released(struct job *j)
{
    struct shard_checkpointer *c = container_of(j, struct shard_checkpointer, job);
    struct shard *s = container_of(c, struct shard, checkpointer);
    c->checkpoint = NULL;
    c->running = false;
    s->dirty = true;
}

static void release(struct shard *s)
{
    struct shard_checkpointer *c = &s->checkpointer;
    c->job.work = work_release;
    c->job.done = on_released;
    host_job(s->host, LANE_APPLY, &c->job);
}

static void work_finish(struct job *j)
{
    struct shard_checkpointer *c = container_of(j, struct shard_checkpointer, job);
    struct shard *s = container_of(c, struct shard, checkpointer);
    c->status =
        s->o.machine.ops->checkpoint_finish(s->o.machine.self, c->checkpoint, &c->descriptor);
}

static void on_finished(struct job *j)
{
    struct shard_checkpointer *c = container_of(j, struct shard_checkpointer, job);
    struct shard *s = container_of(c, struct shard, checkpointer);
    s->dirty = true;
    if (c->status == OK) {
        c->retry_ms = 0;
        c->index = c->descriptor.index;
        c->feed = true;
        s->checkpoints_total++;
    } else if (c->status == STATUS_NO_SPACE) {
        c->retry_ms = host_now(s->host) + FULL_RETRY_MS;
    } else if (!s->closing) { /* never tried again: its pages are marked clean */
        shard_lose_environment(s, c->status);
    }
    release(s);
}

static void work_begin(struct job *j)
{
    struct shard_checkpointer *c = container_of(j, struct shard_checkpointer, job);
    struct shard *s = container_of(c, struct shard, checkpointer);
    const struct state_machine *m = &s->o.machine;
    c->status = m->ops->checkpoint_begin(m->self, c->descriptor.configuration,
                                         c->descriptor.configuration_index, &c->checkpoint);
    if (c->status == OK) { /* all is committed: this call only reads what is due */
        (void)m->ops->commit(m->self, &s->applier.job_due);
    }
}

static void on_begun(struct job *j)
{
    struct shard_checkpointer *c = container_of(j, struct shard_checkpointer, job);
    struct shard *s = container_of(c, struct shard, checkpointer);
    struct shard_applier *a = &s->applier;
    a->busy = false;
    s->dirty = true;
    if (c->status != OK) {
        c->running = false;
        if (status_passes(c->status)) {
            c->retry_ms = host_now(s->host) + FULL_RETRY_MS;
        } else {
            shard_lose_environment(s, c->status);
        }
        return;
    }
    shard_apply_committed(s);
    a->due.dirty_bytes = 0;
    block_unref(c->descriptor.configuration);
    c->descriptor.configuration = NULL;
    c->job.work = work_finish;
    c->job.done = on_finished;
    host_job(s->host, LANE_SYNC, &c->job);
}

/* Is a checkpoint due? Entries that are kept for an absent voter hold back segments, too, but a
 * checkpoint would not change that. */
static bool due(const struct shard *s, uint64_t now)
{
    const struct shard_checkpointer *c = &s->checkpointer;
    uint64_t applied = s->applier.applied;
    if (applied <= c->index || now < c->retry_ms) {
        return false;
    }
    return c->asked || now >= c->started_ms + s->host->o.checkpoint_ms ||
           c->dirty_bytes >= DIRTY_BYTES_MAX ||
           log_bytes_after(s->host->log, s->o.shard, c->index) >= s->host->o.checkpoint_bytes ||
           log_wants_checkpoint(s->host->log, s->o.shard, c->index);
}

/* Takes a checkpoint without a state: a log record of an entry. False: not possible now. */
static bool take_record(struct shard *s, uint64_t index)
{
    const struct log_entry *e = log_entry_find(s->host->log, s->o.shard, index);
    uint64_t configuration_index;
    struct block *configuration = shard_configuration_at(s, index, &configuration_index);
    if (e == NULL || configuration == NULL) {
        return false;
    }
    s->checkpointer.index = index;
    s->checkpoints_total++;
    tell_engine(s, index, e->term, configuration_index, configuration);
    return true;
}

static void witness_turn(struct shard *s, uint64_t now)
{
    struct shard_checkpointer *c = &s->checkpointer;
    uint64_t index = s->commit < s->stored ? s->commit : s->stored;
    bool bytes = log_bytes_after(s->host->log, s->o.shard, c->index) >= WITNESS_BYTES;
    if (index <= c->index || now < c->retry_ms ||
        (!bytes && now < c->started_ms + s->host->o.checkpoint_ms) || !engine_can_take(s, index)) {
        return;
    }
    if (snapshot_is_needed(s, index)) {
        c->retry_ms = now + FULL_RETRY_MS;
        return;
    }
    if (take_record(s, index)) {
        c->started_ms = now;
    }
}

/* True when there are few other replicas with a state. After the next loss our last checkpoint and
 * log may be all that is left, and a witness counts on them. */
static bool others_are_few(const struct shard *s)
{
    uint32_t states = 0;
    for (uint32_t i = 0; i < s->o.members_n; i++) {
        states += i != s->self && shard_voter(s, i) && shard_keeps_state(s, i);
    }
    return states < shard_majority(s);
}

/* For a replica that has lost its state: lets its log begin at such a record, as a witness's does.
 * It votes and stores entries as before, and a snapshot from there on repairs it. A running
 * snapshot that no longer joins the log is cancelled.
 *
 * It waits until a whole segment becomes free, because only that helps. While an entry is barred it
 * does nothing: the state on the disk, and the log from there on, may still be needed. */
void shard_checkpoint_lost(struct shard *s)
{
    struct log *l = s->host->log;
    uint64_t index = s->commit < s->stored ? s->commit : s->stored;
    uint64_t fetching = s->fetch != NULL ? snapshot_fetch_index(s->fetch) : 0;
    struct keep_lost v = {.index = index,
                          .safe = shard_keep_levels(s, s->self).safe,
                          .fetching = fetching,
                          .held_bytes = log_held_bytes(l, s->o.shard, 0, index),
                          .limit_bytes = others_are_few(s) ? most_bytes(s) : allowance_bytes(s),
                          .snapshot_held_bytes = log_held_bytes(l, s->o.shard, fetching, index),
                          .snapshot_limit_bytes = most_bytes(s)};
    uint64_t to = keep_lost(&v);
    bool frees = log_held_bytes(l, s->o.shard, s->log_state.snapshot_index, to) > 0;
    if (s->barred_ms != 0 || s->checkpointer.running || to <= s->log_state.snapshot_index ||
        !frees || !engine_can_take(s, to) || !take_record(s, to)) {
        return;
    }
    log_warn(
        "event=shard.log_given_up shard=%u name=%s index=%llu text=\"its state is lost and no "
        "snapshot came; the others have these entries\"",
        s->o.shard, s->o.name, (unsigned long long)to);
    if (fetching < to) {
        shard_install_cancel(s);
    }
}

void shard_checkpoint_turn(struct shard *s)
{
    struct shard_checkpointer *c = &s->checkpointer;
    struct shard_applier *a = &s->applier;
    uint64_t now = host_now(s->host);
    if (shard_stateless(s)) {
        witness_turn(s, now);
        return;
    }
    feed(s);
    if (c->running || c->feed || a->busy || a->fetching || a->n > 0 || s->open_busy || s->reopen ||
        !due(s, now)) {
        return;
    }
    uint64_t configuration_index;
    struct block *configuration = shard_configuration_at(s, a->applied, &configuration_index);
    if (configuration == NULL) {
        return; /* the configuration is not known yet; a later turn has it */
    }
    block_unref(c->descriptor.configuration);
    memset(&c->descriptor, 0, sizeof(c->descriptor));
    c->descriptor.configuration = block_ref(configuration);
    c->descriptor.configuration_index = configuration_index;
    c->asked = false;
    c->running = true;
    c->started_ms = now;
    c->dirty_bytes = 0;
    a->busy = true; /* the apply slot, until the pin is there */
    c->job.work = work_begin;
    c->job.done = on_begun;
    host_job(s->host, LANE_APPLY, &c->job);
}
