/* A shard replica, and the order of the work around its engine.
 *
 * shard_carry_out() does what one step of the engine demands, in the order of U5: term and vote,
 * entries, role, install, messages, commit index. It never calls the engine. Work that this makes
 * possible is done in the next turn. */
#include "raft/shard.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "base/log_line.h"
#include "base/must.h"
#include "base/text.h"
#include "raft/shard_internal.h"

#define CHOSEN_MS 600000u /* of a switchover */

unsigned shard_rules_off;

/* ---- small questions ---- */

bool shard_stateless(const struct shard *s)
{
    return s->o.machine.ops == NULL;
}

bool shard_active(const struct shard *s)
{
    return s->engine != NULL && !s->closing &&
           (s->state == SHARD_RUNNING || s->state == SHARD_INSTALLING || s->state == SHARD_LOST ||
            s->state == SHARD_STOPPED || s->state == SHARD_OUTDATED);
}

bool shard_is_leader(const struct shard *s)
{
    return shard_active(s) && s->role == ENGINE_LEADER;
}

shard_id shard_get_id(const struct shard *s)
{
    return s->o.shard;
}

const struct shard_options *shard_get_options(const struct shard *s)
{
    return &s->o;
}

bool shard_own_term_committed(const struct shard *s)
{
    if (s->role != ENGINE_LEADER) {
        return false;
    }
    if (s->commit == s->log_state.snapshot_index) { /* its entry may be cut already */
        return s->log_state.snapshot_term == engine_term(s->engine);
    }
    const struct log_entry *e = log_entry_find(s->host->log, s->o.shard, s->commit);
    return e != NULL && e->term == engine_term(s->engine);
}

bool shard_quiet(const struct shard *s)
{
    return !s->applier.busy && !s->applier.fetching && !s->checkpointer.running && !s->open_busy &&
           !s->configuration_fetching && s->fetches_n == 0;
}

void shard_set_state(struct shard *s, enum shard_state state, const char *format, ...)
{
    static const char *const names[] = {"opening",          "running", "installing", "restarting",
                                        "environment_lost", "stopped", "outdated",   "amnesia",
                                        "refused",          "closed"};
    va_list args;
    va_start(args, format);
    text_format_list(s->text, sizeof(s->text), format, args);
    va_end(args);
    enum past past = host_past(s->host);
    if ((past == PAST_BACK || past == PAST_BACK_VOTED) && state != SHARD_CLOSED) {
        state = SHARD_AMNESIA; /* whatever a job that was under way has achieved */
        text_format(s->text, sizeof(s->text), "its node has gone back to an older state");
    }
    if (state != s->state) {
        s->state = state;
        if (state >= SHARD_LOST && state != SHARD_CLOSED) {
            log_warn("event=shard.state shard=%u name=%s state=%s text=\"%s\"", s->o.shard,
                     s->o.name, names[state], s->text);
        } else {
            log_info("event=shard.state shard=%u name=%s state=%s", s->o.shard, s->o.name,
                     names[state]);
        }
        s->host->o.shard_changed(s->host->o.arg, s);
    }
    s->dirty = true;
}

/* U19: any error of a step but a refusal means the engine can't go on. */
void shard_check_engine(struct shard *s, enum status status, const char *what)
{
    if (s->members_stale) {
        shard_members_follow(s);
    }
    switch (status) {
        case OK:
        case STATUS_NOT_LEADER:
        case STATUS_NOT_FOUND:
        case STATUS_BUSY:
        case STATUS_FULL:
            return;
        case STATUS_MALFORMED:
        case STATUS_INVALID:
            s->dropped_total++;
            return;
        default:
            log_error("event=shard.engine_failed shard=%u what=%s status=%s", s->o.shard, what,
                      status_name(status));
            host_fail(s->host, status, "MQ-RAFT-ENGINE",
                      "the consensus engine can't go on; restart this node");
    }
}

/* ---- state in the log ---- */

uint64_t shard_put_state(struct shard *s)
{
    return log_put_state(s->host->log, &s->log_state);
}

void shard_keep_log_state(struct shard *s, const struct log_state *from)
{
    struct block *old = s->log_state.configuration;
    s->log_state = *from;
    if (from->configuration != NULL) {
        block_ref(from->configuration);
    }
    block_unref(old);
}

/* ---- configurations ---- */

void shard_keep_configuration(struct shard *s, uint64_t index, struct block *block)
{
    if (s->configurations_n > 0 && s->configurations[s->configurations_n - 1].index >= index) {
        return;
    }
    if (s->configurations_n == CONFIGURATIONS_KEPT) {
        block_unref(s->configurations[0].block);
        memmove(&s->configurations[0], &s->configurations[1],
                sizeof(s->configurations[0]) * (CONFIGURATIONS_KEPT - 1));
        s->configurations_n--;
    }
    s->configurations[s->configurations_n++] = (struct kept_configuration){index, block_ref(block)};
}

static void drop_configurations(struct shard *s)
{
    for (uint32_t i = 0; i < s->configurations_n; i++) {
        block_unref(s->configurations[i].block);
    }
    s->configurations_n = 0;
}

struct block *shard_configuration_at(const struct shard *s, uint64_t index, uint64_t *out_index)
{
    for (uint32_t i = s->configurations_n; i > 0; i--) {
        if (s->configurations[i - 1].index <= index) {
            *out_index = s->configurations[i - 1].index;
            return s->configurations[i - 1].block;
        }
    }
    return NULL;
}

static void configuration_committed(struct shard *s, uint64_t index, struct block *block)
{
    shard_keep_configuration(s, index, block);
    enum status status = engine_configuration_committed(s->engine, host_now(s->host), index,
                                                        (struct bytes){block->data, block->size});
    shard_check_engine(s, status, "configuration");
}

static void on_configuration_fetched(struct log_fetch *f)
{
    struct shard *s = container_of(f, struct shard, configuration_fetch);
    s->configuration_fetching = false;
    if (f->status == OK && shard_active(s) && f->first == s->configuration_cursor + 1) {
        s->configuration_cursor = f->first;
        configuration_committed(s, f->first, f->payloads[0]);
    }
    block_unref(f->status == OK ? f->payloads[0] : NULL);
    s->dirty = true;
}

/* U12: after each start the engine is told of each committed change once, beginning at the
 * snapshot. */
static void follow_configurations(struct shard *s)
{
    struct log *l = s->host->log;
    while (shard_active(s) && !s->configuration_fetching && !engine_installing(s->engine) &&
           s->configuration_cursor < s->commit) {
        uint64_t index = s->configuration_cursor + 1;
        const struct log_entry *e = log_entry_find(l, s->o.shard, index);
        if (e == NULL) {
            return;
        }
        if (e->type != ENTRY_CHANGE) {
            s->configuration_cursor = index;
        } else if (e->payload != NULL) {
            struct block *b = block_ref(e->payload);
            s->configuration_cursor = index;
            configuration_committed(s, index, b);
            block_unref(b);
        } else {
            s->configuration_fetching = true;
            s->configuration_fetch = (struct log_fetch){
                .shard = s->o.shard, .first = index, .n = 1, .done = on_configuration_fetched};
            log_fetch_submit(l, &s->configuration_fetch);
        }
    }
}

/* ---- memory ---- */

struct shard *shard_new(struct host *h, const struct shard_options *o)
{
    struct shard *s = calloc(1, sizeof(*s));
    if (s == NULL) {
        return NULL;
    }
    s->host = h;
    s->o = *o;
    s->state = SHARD_OPENING;
    if (o->tick_command != NULL) {
        block_ref(o->tick_command);
    }
    list_init(&s->held);
    shard_writer_init(s);
    shard_reader_init(s);
    s->lag_sample_every_ms = 50;
    if (shard_member_find(s, o->replica) < 0 || s->writer.entries == NULL) {
        shard_free(s);
        return NULL;
    }
    shard_set_wishes(s, o);
    return s;
}

void shard_silence(struct shard *s)
{
    s->role = ENGINE_FOLLOWER;
    s->leader = 0;
    shard_install_cancel(s);
    shard_reader_lost(s, STATUS_NOT_FOUND);
    shard_writer_lost(s);
    shard_set_state(s, SHARD_AMNESIA, "%s", "");
}

void shard_close(struct shard *s)
{
    s->closing = true;
    shard_install_cancel(s);
    shard_reader_lost(s, STATUS_CLOSED);
    shard_reader_complete(s);
    shard_writer_lost(s);
    shard_writer_complete(s);
}

void shard_free(struct shard *s)
{
    if (s == NULL) {
        return;
    }
    shard_close(s);
    shard_writer_deinit(s);
    shard_apply_deinit(s);
    for (struct list *n = list_pop(&s->held); n != NULL; n = list_pop(&s->held)) {
        struct held_frame *f = container_of(n, struct held_frame, link);
        block_unref(f->frame);
        free(f);
    }
    engine_free(s->engine);
    drop_configurations(s);
    block_unref(s->log_state.configuration);
    block_unref(s->checkpointer.descriptor.configuration);
    block_unref(s->install_snapshot.configuration);
    block_unref(s->open_descriptor.configuration);
    if (s->o.machine.ops != NULL) {
        s->o.machine.ops->close(s->o.machine.self);
    }
    block_unref(s->o.tick_command);
    free(s);
}

/* ---- what one step of the engine asks for ---- */

static void carry_entries(struct shard *s, const struct engine_update *u)
{
    struct log_new_entry small[APPEND_ENTRIES_MAX];
    struct log_new_entry *entries = small;
    if (u->entries_n > APPEND_ENTRIES_MAX) {
        entries = calloc(u->entries_n, sizeof(*entries));
        if (entries == NULL) {
            host_fail(s->host, STATUS_NO_MEMORY, "MQ-MEMORY",
                      "out of memory while appending to the log");
            return;
        }
    }
    for (uint32_t i = 0; i < u->entries_n; i++) {
        const struct engine_entry *e = &u->entries[i];
        entries[i] = (struct log_new_entry){e->term, e->type, e->payload, e->tag};
        if (u->role == ENGINE_LEADER && s->host->o.seal != NULL &&
            !shard_tag(s, u->entries_first + i,
                       i > 0 ? e[-1].term : shard_term_at(s, u->entries_first - 1), e,
                       &entries[i].tag)) {
            host_fail(s->host, STATUS_NO_MEMORY, "MQ-MEMORY", "out of memory for a new entry");
        }
        s->members_stale |= entries[i].type == ENTRY_CHANGE;
    }
    s->members_stale |= u->entries_first <= s->change_index;
    must(u->entries_first > s->applier.applied || s->lost); /* applied is committed: never cut */
    log_append(s->host->log, s->o.shard, u->entries_first, entries, u->entries_n);
    if (s->stored >= u->entries_first) {
        s->stored = u->entries_first - 1;
    }
    if (entries != small) {
        free(entries);
    }
}

static void carry_role(struct shard *s, const struct engine_update *u)
{
    bool was_leader = s->role == ENGINE_LEADER;
    bool changed = u->role != s->role || u->leader != s->leader;
    s->role = u->role;
    s->leader = u->role == ENGINE_LEADER ? s->o.replica : u->leader;
    shard_moves_follow(s, s->leader, u->term, host_now(s->host));
    if (u->role == ENGINE_LEADER && !was_leader) {
        s->answered_index = log_last_index(s->host->log, s->o.shard);
        s->led_since_ms = host_now(s->host);
        log_info("event=shard.leading shard=%u name=%s term=%llu", s->o.shard, s->o.name,
                 (unsigned long long)u->term);
    } else if (was_leader && u->role != ENGINE_LEADER) {
        shard_writer_lost(s);
        shard_reader_lost(s, STATUS_NO_LEADER);
        log_info("event=shard.led_no_more shard=%u name=%s term=%llu", s->o.shard, s->o.name,
                 (unsigned long long)u->term);
    }
    if (changed) {
        shard_lag_forget(s);
        s->host->o.shard_changed(s->host->o.arg, s);
    }
}

void shard_carry_out(void *arg, const struct engine_update *u)
{
    struct shard *s = arg;
    s->dirty = true;
    if (u->term_changed || u->vote_changed) {
        s->log_state.term = u->term;
        s->log_state.vote = u->vote;
        s->hold_sequence = shard_put_state(s);
        s->host->marks.voted |= u->vote != 0;
    }
    if (u->entries_changed) {
        carry_entries(s, u);
    }
    carry_role(s, u); /* before the messages, because a leader's carry the keep levels */
    if (u->install) {
        shard_install_begin(s, &u->snapshot);
    }
    for (uint32_t i = 0; i < u->messages_n; i++) {
        const struct engine_message *m = &u->messages[i];
        if (m->kind == MESSAGE_VOTE_RESULT && m->vote_result.granted) {
            shard_early_granted(s, host_now(s->host));
        }
        if (m->kind == MESSAGE_APPEND) {
            shard_send_append(s, m);
        } else {
            shard_send_message(s, m);
        }
    }
    if (u->commit_changed && u->commit > s->commit) {
        s->commit = u->commit;
    }
}

/* An outdated replica takes no checkpoint, so it never cuts its log. It stops accepting entries
 * when its allowance of the common log is full. */
static bool holds_too_much(const struct shard *s, const struct engine_message *m)
{
    return m->kind == MESSAGE_APPEND && m->append.n > 0 && shard_holds_too_much(s, 0, s->stored);
}

/* A new leader serves no reads until its barrier is committed. For that a follower needs the
 * barrier, and the uncommitted entries of earlier terms before it. */
static bool reads_wait_for(const struct engine_message *m)
{
    for (uint32_t i = 0; i < m->append.n; i++) {
        const struct engine_entry *e = &m->append.entries[i];
        if (m->append.prev_index + i >= m->append.commit &&
            (e->type == ENTRY_BARRIER || e->term < m->term)) {
            return true;
        }
    }
    return false;
}

/* Is there room for a message? When the disk is nearly full, a follower drops entries instead of
 * failing in the middle. It still accepts heartbeats, barriers, and each message that reads wait
 * for, if that needs no new file.
 *
 * If the shard's own entries fill the log, it accepts more: only by going on can it take a
 * checkpoint and cut. A shard without its state can't do that, and accepts none. */
static bool room_for(struct shard *s, const struct engine_message *m)
{
    if (s->outdated != OK && (m->kind == MESSAGE_INSTALL || holds_too_much(s, m))) {
        s->dropped_total++;
        return false;
    }
    uint64_t bytes = 0;
    for (uint32_t i = 0; m->kind == MESSAGE_APPEND && i < m->append.n; i++) {
        const struct block *b = m->append.entries[i].payload;
        bool barrier = m->append.entries[i].type == ENTRY_BARRIER;
        bytes += barrier ? 0 : (b == NULL ? 0 : b->size) + 64;
    }
    if (bytes == 0 || log_has_room(s->host->log, bytes) ||
        (reads_wait_for(m) && log_has_files(s->host->log, bytes)) ||
        (!s->lost && log_wants_checkpoint(s->host->log, s->o.shard, 0))) {
        return true;
    }
    s->dropped_total++;
    return false;
}

static void heard(struct shard_peer *p, const struct message_envelope *env, uint64_t now_ms)
{
    p->contact = true;
    p->contact_ms = now_ms;
    p->log_full = env->log_full;
    if (env->fetching != 0) {
        p->fetching = env->fetching;
        p->fetching_ms = now_ms;
    }
}

void shard_receive_raft(struct shard *s, struct message_envelope *env, struct engine_message *m)
{
    if (!shard_active(s) || shard_awaits_marks(s)) {
        return;
    }
    int member = shard_member_find(s, env->from);
    uint64_t now = host_now(s->host);
    heard(&s->peers[member], env, now);
    if (s->o.members[member].role == ROLE_WITNESS && !shard_screen_witness(s, env, m)) {
        s->dropped_total++;
        return;
    }
    if (m->kind == MESSAGE_APPEND && m->term >= engine_term(s->engine)) {
        s->keep = env->keep;
        /* Entries may have waited on the link, so their time never slows ours down. But it is
         * better than an earlier time or none: this replica may lead before the next heartbeat. */
        if (m->append.n == 0 || !s->time.known || env->time_ms > shard_time_ms(s)) {
            shard_time_heard(s, env->time_ms);
        }
    }
    if (m->kind == MESSAGE_TIMEOUT_NOW) {
        s->moves.asked_ms = now;
        if (m->timeout_now.chosen) { /* the preference does not undo it at once */
            s->quiet_until_ms = now + CHOSEN_MS;
        }
    }
    s->dirty = true;
    if (m->kind == MESSAGE_VOTE && shard_install_hopeless(s, now)) {
        shard_install_give_up(s);
        return;
    }
    bool no_vote = m->kind == MESSAGE_TIMEOUT_NOW && !shard_may_campaign(s);
    if (no_vote || shard_install_settling(s, m, now) || !room_for(s, m)) {
        return;
    }
    shard_check_engine(s, engine_receive(s->engine, now, m), "receive");
}

/* ---- turns and time ---- */

static void advance_stored(struct shard *s)
{
    struct log *l = s->host->log;
    if (s->log_state.replica == 0) {
        return; /* not born yet: the log does not know this shard */
    }
    uint64_t last = log_last_index(l, s->o.shard);
    uint64_t first = log_first_index(l, s->o.shard);
    if (s->stored + 1 < first) {
        s->stored = first - 1;
    }
    while (s->stored < last) {
        const struct log_entry *e = log_entry_find(l, s->o.shard, s->stored + 1);
        if (e == NULL || e->sequence > s->host->durable) {
            return;
        }
        s->stored++;
    }
}

void shard_durable(struct shard *s)
{
    advance_stored(s);
    shard_release_held(s);
    s->dirty = true;
    if (!s->closing && s->bootstrap_sequence != 0 && s->bootstrap_sequence <= s->host->durable) {
        s->bootstrap_sequence = 0;
        shard_start_engine(s);
    }
}

/* U7: never while installing, never as candidate. */
static void report_stored(struct shard *s)
{
    if (engine_installing(s->engine) || s->role == ENGINE_CANDIDATE ||
        s->stored <= engine_last_stored(s->engine)) {
        return;
    }
    shard_check_engine(s, engine_persisted(s->engine, host_now(s->host), s->stored), "persisted");
}

static void submit_barrier(struct shard *s)
{
    if (s->role != ENGINE_LEADER || !engine_needs_barrier(s->engine)) {
        return;
    }
    struct engine_entry barrier = {.term = engine_term(s->engine), .type = ENTRY_BARRIER};
    shard_check_engine(s, engine_submit(s->engine, host_now(s->host), &barrier, 1), "barrier");
}

/* True when the engine may start again from disk. The start takes every entry of the log for
 * durable (U2), so all of them must be. */
static bool may_reopen(struct shard *s)
{
    if (!s->reopen || s->closing || host_now(s->host) < s->reopen_ms || !shard_quiet(s) ||
        s->fetch != NULL || s->install_sequence > s->host->durable) {
        return false;
    }
    advance_stored(s);
    return s->log_state.replica == 0 || s->stored >= log_last_index(s->host->log, s->o.shard);
}

static void reopen_when_quiet(struct shard *s)
{
    if (!may_reopen(s)) {
        return;
    }
    bool same = s->reopen_same;
    s->reopen = false;
    s->reopen_same = false;
    s->install_sequence = 0;
    engine_free(s->engine);
    s->engine = NULL;
    s->checkpointer.feed =
        false; /* it speaks of the environment before, or comes again with the next one */
    if (shard_stateless(s) || same) {
        shard_start_engine(s);
        if (s->lost && s->state == SHARD_RUNNING) {
            shard_lose_environment(s, s->outdated != OK ? s->outdated : STATUS_CORRUPT);
        }
    } else {
        shard_open_environment(s, &s->log_state.environment);
    }
}

void shard_turn(struct shard *s)
{
    if (!s->dirty) {
        return;
    }
    s->dirty = false;
    if (shard_active(s) && host_retired_for_good(s->host)) {
        s->commit = s->stored > s->commit ? s->stored : s->commit;
        s->checkpointer.asked = true;
    }
    if (shard_active(s)) {
        report_stored(s);
        submit_barrier(s);
        shard_handover_turn(s);
        shard_writer_turn(s);
        shard_reader_turn(s);
        follow_configurations(s);
    }
    if (shard_active(s) && !s->lost) {
        shard_apply_turn(s);
        shard_checkpoint_turn(s);
    }
    if (s->state == SHARD_LOST) {
        shard_checkpoint_lost(s);
    }
    shard_install_turn(s);
    reopen_when_quiet(s);
    shard_writer_complete(s);
    shard_reader_complete(s);
}

/* The cluster has a later feature level than this release, so this replica must not lead, even if
 * the shard's log has no entry of that level yet. */
static void judge_level(struct shard *s)
{
    if (s->host->o.level > release_level && s->state == SHARD_RUNNING && !shard_stateless(s)) {
        shard_lose_environment(s, STATUS_VERSION);
    }
}

void shard_tick(struct shard *s, uint64_t now_ms)
{
    if (shard_active(s)) {
        if (shard_may_campaign(s)) {
            if (now_ms >= engine_deadline_ms(s->engine)) {
                shard_check_engine(s, engine_tick(s->engine, now_ms), "tick");
            }
            shard_early_tick(s, now_ms);
        }
        shard_time_tick(s);
        judge_level(s);
        shard_lead_tick(s, now_ms);
        shard_lag_sample(s, now_ms);
        shard_members_tick(s, now_ms);
        shard_sites_tick(s, now_ms);
    }
    shard_writer_tick(s, now_ms);
    shard_reader_tick(s, now_ms);
    shard_install_tick(s, now_ms);
    s->dirty = true;
}

uint64_t shard_deadline_ms(const struct shard *s, uint64_t now_ms)
{
    uint64_t deadline = now_ms + 50;
    if (shard_active(s)) {
        uint64_t engine = engine_deadline_ms(s->engine);
        if (shard_may_campaign(s)) {
            deadline = engine < deadline ? engine : deadline;
            deadline = s->early.armed && s->early.due_ms < deadline ? s->early.due_ms : deadline;
        }
        if (shard_apply_behind(s)) { /* an open transaction is to be committed soon */
            uint64_t commit = s->applier.commit_ms + s->host->o.commit_ms;
            deadline = commit < deadline ? commit : deadline;
        }
    }
    return deadline > now_ms ? deadline : now_ms + 1;
}
