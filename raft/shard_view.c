/* What others may know of a shard replica: its positions and role, and on a leader how far each
 * peer is behind.
 *
 * The lag in time is the age of the oldest entry that a peer lacks. Samples of (time, last index)
 * give that age; they become fewer as they grow old. */
#include <stdio.h>
#include <string.h>

#include "raft/shard_internal.h"

static void index_sample(struct shard *s, uint64_t now_ms)
{
    uint32_t n = s->lag_samples_n;
    if (n == 0) {
        s->lag_sample_every_ms = 50;
    }
    if (n > 0 && now_ms < s->lag_samples[n - 1].time_ms + s->lag_sample_every_ms) {
        return;
    }
    if (n == LAG_SAMPLES) {
        for (uint32_t i = 0; i < LAG_SAMPLES / 2; i++) {
            s->lag_samples[i] = s->lag_samples[2 * i];
        }
        n = LAG_SAMPLES / 2;
        s->lag_sample_every_ms *= 2;
    }
    s->lag_samples[n].time_ms = now_ms;
    s->lag_samples[n].index = engine_last_index(s->engine);
    s->lag_samples_n = n + 1;
}

void shard_lag_forget(struct shard *s)
{
    s->lag_samples_n = 0;
    for (uint32_t i = 0; i < s->o.members_n; i++) {
        lag_series_clear(&s->peers[i].lag);
    }
}

uint64_t shard_lag_ms(const struct shard *s, uint64_t match, uint64_t now_ms)
{
    if (match >= engine_last_index(s->engine) || s->lag_samples_n == 0) {
        return 0;
    }
    uint32_t low = 0;
    uint32_t high = s->lag_samples_n;
    while (low < high) {
        uint32_t middle = (low + high) / 2;
        if (s->lag_samples[middle].index > match) {
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    return low < s->lag_samples_n ? now_ms - s->lag_samples[low].time_ms : 0;
}

void shard_lag_sample(struct shard *s, uint64_t now_ms)
{
    if (s->role != ENGINE_LEADER) {
        return;
    }
    index_sample(s, now_ms);
    for (uint32_t i = 0; i < s->o.members_n; i++) {
        if (i != s->self) {
            uint64_t match = engine_match(s->engine, s->o.members[i].replica);
            lag_series_add(&s->peers[i].lag, now_ms, shard_lag_ms(s, match, now_ms));
        }
    }
}

static void view_peer(const struct shard *s, uint32_t i, uint64_t now_ms,
                      struct shard_peer_view *out)
{
    const struct shard_member *m = &s->o.members[i];
    *out = (struct shard_peer_view){
        .replica = m->replica, .node = m->node, .voter = shard_voter(s, i)};
    if (i == s->self) {
        out->contact_known = true;
    } else if (s->peers[i].contact) {
        out->contact_known = true;
        out->contact_age_ms = now_ms - s->peers[i].contact_ms;
    }
    if (!shard_is_leader(s)) {
        return;
    }
    out->pending = s->peers[i].role != shard_wish(m) || !shard_members_settled(s);
    out->match_known = true;
    out->match_index = i == s->self ? s->stored : engine_match(s->engine, m->replica);
    uint64_t last = engine_last_index(s->engine);
    out->lag_entries = last > out->match_index ? last - out->match_index : 0;
    out->lag_bytes = log_bytes_after(s->host->log, s->o.shard, out->match_index);
    out->lag_ms = i == s->self ? 0 : shard_lag_ms(s, out->match_index, now_ms);
    out->lag_slope_known = lag_series_slope(&s->peers[i].lag, now_ms, &out->lag_slope_us);
}

static enum durability_state durability_of(const struct shard *s)
{
    struct second_site second = shard_second_site(s);
    return second.awaited && second.index >= s->answered_index ? DURABILITY_CROSS_SITE
           : s->o.cross_site && s->durability.fallen           ? DURABILITY_FALLEN
                                                               : DURABILITY_MAJORITY;
}

void shard_get_view(const struct shard *s, uint64_t now_ms, struct shard_view *out_view)
{
    struct shard_view *v = out_view;
    memset(v, 0, sizeof(*v));
    v->shard = s->o.shard;
    v->name = s->o.name;
    bool starves = s->state == SHARD_RUNNING && s->engine != NULL &&
                   (s->leader == 0 || s->leader == s->starved_by) &&
                   s->starved_term == engine_term(s->engine);
    v->state = starves ? SHARD_INSTALLING : s->state;
    snprintf(v->text, sizeof(v->text), "%s", s->text);
    v->epoch = s->o.epoch;
    v->replica = s->o.replica;
    v->term = s->log_state.term;
    if (s->log_state.replica != 0) {
        v->first_index = log_first_index(s->host->log, s->o.shard);
        v->last_index = log_last_index(s->host->log, s->o.shard);
    }
    v->commit_index = s->commit;
    v->applied_index = s->applier.applied;
    v->committed_index = s->applier.visible;
    v->checkpoint_index = s->checkpointer.index;
    v->rotten_index = s->rotten_index;
    if (s->state == SHARD_STOPPED) {
        v->stopped_index = s->barred_index;
        v->stopped_term = shard_barred_term(s);
        v->stopped_why = s->barred_why;
        v->stopped_payload = s->barred_payload != NULL
                                 ? (struct bytes){s->barred_payload->data, s->barred_payload->size}
                                 : (struct bytes){NULL, 0};
    }
    memcpy(v->digest, s->applier.digest, sizeof(v->digest));
    v->writes_total = s->writes_total;
    v->reads_total = s->reads_total;
    v->early_total = s->early_total;
    v->installs_total = s->installs_total;
    v->checkpoints_total = s->checkpoints_total;
    v->checkpointing = s->checkpointer.running;
    if (s->fetch != NULL) {
        v->snapshot_from = snapshot_fetch_node(s->fetch);
        v->snapshot_bytes = snapshot_fetch_bytes(s->fetch, &v->snapshot_size);
    }
    if (!shard_active(s)) {
        return;
    }
    v->role = s->role;
    v->leader_replica = s->leader;
    int leader = shard_member_find(s, s->leader);
    v->leader_node = leader >= 0 ? s->o.members[leader].node : 0;
    v->own_term_committed = shard_own_term_committed(s);
    v->durability = durability_of(s);
    v->protects = shard_protects(s);
    v->quiet_ms = s->host->o.preference ? shard_rests_ms(s, now_ms) : UINT64_MAX;
    shard_moves_view(s, now_ms, v);
    v->time_ms = s->time.known ? shard_time_ms(s) : 0;
    v->peers_n = s->o.members_n;
    for (uint32_t i = 0; i < s->o.members_n; i++) {
        view_peer(s, i, now_ms, &v->peers[i]);
    }
}
