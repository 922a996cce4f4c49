/* Takes over a state from another node: the install of a snapshot, and the repair of a lost
 * environment.
 *
 * Install (K3): the engine asks for it -> a snapshot is fetched into a new environment -> one
 * synced log record names it and empties the log -> the engine starts again from disk (U10). A
 * witness stores only the descriptor.
 *
 * Repair (K4): the environment is lost and the log is whole -> a snapshot is fetched whose index
 * the log covers -> a record names it and keeps the log.
 *
 * A fetch that fails is tried again from another source. After three failures an install ends with
 * a new start of the engine, because the engine knows no other way to give it up. */
#include "base/log_line.h"
#include "raft/shard_internal.h"

#define RETRY_MS           500
#define FAILURES_MAX       3
#define STOPPED_RETRY_MS   5000
#define STOPS_AFTER        3     /* checkpoints that the others had time for */
#define STOPS_AFTER_MS_MAX 15000 /* the replica serves no reads meanwhile */
#define HOPELESS_MS        5000

static void take_descriptor(struct shard *s, uint64_t index, uint64_t term,
                            uint64_t configuration_index, struct block *configuration)
{
    struct block *old = s->log_state.configuration;
    s->log_state.snapshot_index = index;
    s->log_state.snapshot_term = term;
    s->log_state.configuration_index = configuration_index;
    s->log_state.configuration = configuration != NULL ? block_ref(configuration) : NULL;
    block_unref(old);
}

static void forget_configurations(struct shard *s)
{
    for (uint32_t i = 0; i < s->configurations_n; i++) {
        block_unref(s->configurations[i].block);
    }
    s->configurations_n = 0;
}

static void restart(struct shard *s, uint64_t sequence)
{
    s->install_sequence = sequence;
    s->reopen = true;
    s->reopen_same = sequence == 0;
    s->installed_index = sequence == 0 ? 0 : s->log_state.snapshot_index;
    s->announce_until_ms = 0;
    /* The next engine starts as a follower, so answer the requests that wait for this leader. */
    shard_writer_lost(s);
    shard_reader_lost(s, STATUS_NO_LEADER);
    block_unref(s->install_snapshot.configuration);
    s->install_snapshot.configuration = NULL;
    shard_set_state(s, SHARD_RESTARTING, "starting again from disk");
}

void shard_install_begin(struct shard *s, const struct engine_snapshot *snapshot)
{
    block_unref(s->install_snapshot.configuration);
    s->install_snapshot = *snapshot;
    block_ref(snapshot->configuration);
    s->install_failures = 0;
    s->install_retry_ms = 0;
    s->install_heard_ms = host_now(s->host);
    shard_install_cancel(s); /* of a repair: its snapshot may end below what this one needs */
    log_info("event=shard.installing shard=%u name=%s index=%llu term=%llu", s->o.shard, s->o.name,
             (unsigned long long)snapshot->index, (unsigned long long)snapshot->term);
    shard_set_state(s, SHARD_INSTALLING, "fetching a snapshot");
}

static void install_witness(struct shard *s)
{
    struct engine_snapshot *i = &s->install_snapshot;
    take_descriptor(s, i->index, i->term, i->configuration_index, i->configuration);
    forget_configurations(s);
    s->checkpointer.index = i->index;
    s->installs_total++;
    restart(s, log_install(s->host->log, &s->log_state));
}

/* The index that a snapshot must reach to help; 0: any snapshot is better than our own state.
 * Before a skip replicas differ, because some have applied the entry. */
static uint64_t beyond(const struct shard *s)
{
    uint64_t skip = s->barred_ms != 0 ? shard_skip_ahead(s) : 0;
    return s->barred_ms == 0 ? 0 : skip != 0 ? skip : s->barred_index;
}

/* May this snapshot be used? An install must reach the index that the engine asked for, because it
 * empties the log. A repair must join the log as it is now (K4): in its range, and with the same
 * history. */
static bool installable(const struct shard *s, const struct sm_descriptor *d)
{
    struct log *l = s->host->log;
    if (d->term > s->log_state.term + ENGINE_TERM_JUMP_MAX) {
        return false;
    }
    if (s->state == SHARD_INSTALLING) {
        return d->index >= s->install_snapshot.index;
    }
    if ((s->state != SHARD_LOST && s->state != SHARD_STOPPED) || d->index < beyond(s) ||
        d->index + 1 < log_first_index(l, s->o.shard) || d->index > s->stored) {
        return false;
    }
    if (d->index == s->log_state.snapshot_index) {
        return d->term == s->log_state.snapshot_term;
    }
    const struct log_entry *e = log_entry_find(l, s->o.shard, d->index);
    return e == NULL || e->term == d->term; /* NULL: the index lies just below the log */
}

void shard_install_fetched(struct shard *s, enum status status, const struct uuid *environment,
                           const struct sm_descriptor *d)
{
    s->fetch = NULL;
    s->dirty = true;
    if (s->closing) {
        return;
    }
    if (status != OK) {
        log_warn("event=shard.fetch_failed shard=%u name=%s status=%s", s->o.shard, s->o.name,
                 status_name(status));
        s->install_failures++;
        s->install_retry_ms =
            host_now(s->host) + (s->state == SHARD_STOPPED ? STOPPED_RETRY_MS : RETRY_MS);
        if (status == STATUS_VERSION && s->state != SHARD_INSTALLING) {
            shard_lose_environment(s, status);
        } else if (status == STATUS_VERSION) {
            s->outdated = status;
            s->lost = true;
            restart(s, 0);
        } else if (s->state == SHARD_INSTALLING && s->install_failures >= FAILURES_MAX) {
            restart(s, 0);
        }
        return;
    }
    if (!installable(s, d)) {
        log_warn("event=shard.snapshot_unfit shard=%u name=%s index=%llu", s->o.shard, s->o.name,
                 (unsigned long long)d->index);
        s->install_failures++;
        s->install_retry_ms = host_now(s->host) + RETRY_MS;
        return;
    }
    s->installs_total++;
    s->log_state.environment = *environment;
    if (s->state == SHARD_INSTALLING) {
        take_descriptor(s, d->index, d->term, d->configuration_index, d->configuration);
        forget_configurations(s);
        /* The snapshot may come from a term that is new to us. Adopt it, or the log is
         * inconsistent. */
        if (d->term > s->log_state.term) {
            s->log_state.term = d->term;
            s->log_state.vote = 0;
        }
        restart(s, log_install(s->host->log, &s->log_state));
    } else {
        restart(s, shard_put_state(s)); /* the log stays: it covers the snapshot's index */
    }
    log_info("event=shard.installed shard=%u name=%s index=%llu", s->o.shard, s->o.name,
             (unsigned long long)d->index);
}

/* The n-th member that can give a state: first the leader, then members with a link that is up,
 * then the others. */
static node_id choose_source(const struct shard *s, uint32_t n)
{
    int leader = shard_member_find(s, s->leader);
    uint32_t sources = 0;
    for (int rank = 0; rank < 3; rank++) {
        for (uint32_t i = 0; i < s->o.members_n; i++) {
            bool up = s->host->peer_up[s->o.members[i].node];
            int its = (int)i == leader ? 0 : up ? 1 : 2;
            if (i == s->self || !shard_keeps_state(s, i) || its != rank) {
                continue;
            }
            if (sources++ == n) {
                return s->o.members[i].node;
            }
        }
    }
    return sources > 0 ? choose_source(s, n % sources) : 0;
}

/* True when an entry that failed here fails everywhere: the others had time for a checkpoint beyond
 * it, and none came. Then our own state is as good as any. The replica goes back to it and stops
 * before the entry. If the entry is skipped, it does so at once. */
static bool stops_here(struct shard *s)
{
    uint64_t wait_ms = STOPS_AFTER * (uint64_t)s->host->o.checkpoint_ms;
    wait_ms = wait_ms < STOPS_AFTER_MS_MAX ? wait_ms : STOPS_AFTER_MS_MAX;
    return s->state == SHARD_LOST && s->barred_ms != 0 && s->fetch == NULL && !s->closing &&
           !s->reopen &&
           (host_now(s->host) >= s->barred_ms + wait_ms ||
            shard_skips_look(s, s->checkpointer.index));
}

void shard_install_turn(struct shard *s)
{
    if (stops_here(s)) {
        restart(s, 0);
        s->reopen_same = false;
        return;
    }
    if (s->state == SHARD_INSTALLING && shard_stateless(s)) {
        install_witness(s);
        return;
    }
    bool repair = (s->state == SHARD_LOST || s->state == SHARD_STOPPED) && s->engine != NULL;
    if ((s->state != SHARD_INSTALLING && !repair) || s->fetch != NULL || s->closing || s->reopen ||
        host_now(s->host) < s->install_retry_ms) {
        return;
    }
    uint64_t min_index = s->install_snapshot.index;
    uint64_t max_index = UINT64_MAX;
    if (repair) {
        min_index = log_first_index(s->host->log, s->o.shard) - 1;
        min_index = min_index > s->repair_min_index ? min_index : s->repair_min_index;
        uint64_t least = beyond(s);
        min_index = min_index > least ? min_index : least;
        max_index = s->stored;
    }
    node_id source = choose_source(s, s->install_failures);
    enum status status = STATUS_UNREACHABLE;
    if (source != 0) {
        status = snapshot_fetch_start(s, source, min_index, max_index, &s->fetch);
    }
    if (status != OK) {
        s->fetch = NULL;
        s->install_failures++;
        s->install_retry_ms = host_now(s->host) + RETRY_MS;
        if (s->state == SHARD_INSTALLING && s->install_failures >= 4 * FAILURES_MAX) {
            restart(s, 0);
        }
    }
}

/* True when an install has no hope left. While installing, the engine votes for nobody. If somebody
 * asks for its vote, and neither the leader nor the source of the snapshot has been heard for a
 * while, both may be gone for good. The older state and its log are still on the disk, and the one
 * that asks may have what comes after them. */
bool shard_install_hopeless(const struct shard *s, uint64_t now_ms)
{
    int leader = shard_member_find(s, s->leader);
    bool led = leader >= 0 && now_ms < s->peers[leader].contact_ms + HOPELESS_MS;
    bool busy =
        s->fetch != NULL && snapshot_fetch_busy(s->fetch); /* all may be here, and be checked */
    return s->state == SHARD_INSTALLING && !led && !busy &&
           now_ms >= s->install_heard_ms + HOPELESS_MS;
}

void shard_install_give_up(struct shard *s)
{
    log_warn(
        "event=shard.install_given_up shard=%u name=%s text=\"the leader and the source of the "
        "snapshot are silent; the older state goes on\"",
        s->o.shard, s->o.name);
    shard_install_restart(s);
}

void shard_install_restart(struct shard *s)
{
    shard_install_cancel(s);
    restart(s, 0);
}

/* Tells the leader of a finished install. The engine that asked for it is gone, and so is the
 * answer that the leader waits for (U10). So we answer for it: the log equals the leader's up to
 * the installed index, because that index is committed.
 *
 * Until the leader has heard it, its next offer of a snapshot is dropped. Under load that offer
 * always names a newer one, and snapshots would never end. */
bool shard_install_settling(struct shard *s, const struct engine_message *m, uint64_t now_ms)
{
    if (now_ms >= s->announce_until_ms || m->term != engine_term(s->engine)) {
        return false;
    }
    if (m->kind == MESSAGE_APPEND && s->leader == m->from &&
        s->result_form.kind == MESSAGE_APPEND_RESULT) {
        struct engine_message result = s->result_form;
        result.from = s->o.replica;
        result.to = m->from;
        result.term = m->term;
        result.append_result.rejected = 0;
        result.append_result.last_log_index = s->installed_index;
        shard_send_message(s, &result);
    }
    return m->kind == MESSAGE_INSTALL;
}

void shard_install_cancel(struct shard *s)
{
    if (s->fetch != NULL) {
        snapshot_fetch_cancel(s->fetch);
        s->fetch = NULL;
    }
}
