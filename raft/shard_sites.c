/* How far a second site has the log of a leader, and whether answers wait for it
 * (raft/rules/durability.h). */
#include <string.h>

#include "base/log_line.h"
#include "raft/shard_internal.h"

static bool holds_data(const struct shard *s, uint32_t member)
{
    return shard_voter(s, member) && s->o.members[member].role == ROLE_DATA;
}

static bool same_site(const struct shard *s, uint32_t a, uint32_t b)
{
    return strcmp(s->o.members[a].site, s->o.members[b].site) == 0;
}

static uint64_t match_of(const struct shard *s, uint32_t member)
{
    return member == s->self ? s->stored : engine_match(s->engine, s->o.members[member].replica);
}

struct second_site shard_second_site(const struct shard *s)
{
    struct second_site best = {0};
    for (uint32_t a = 0; shard_is_leader(s) && a < s->o.members_n; a++) {
        for (uint32_t b = 0; b < a; b++) {
            if (holds_data(s, a) && holds_data(s, b) && !same_site(s, a, b)) {
                uint64_t x = match_of(s, a), y = match_of(s, b), both = x < y ? x : y;
                best.index = both > best.index ? both : best.index;
                best.awaited = s->o.cross_site && !s->durability.fallen;
            }
        }
    }
    return best;
}

void shard_sites_tick(struct shard *s, uint64_t now_ms)
{
    uint64_t heard_ms = 0;
    bool exists = false, connected = false, fallen = s->durability.fallen;
    for (uint32_t i = 0; i < s->o.members_n; i++) {
        if (holds_data(s, i) && !same_site(s, i, s->self)) {
            exists = true;
            connected = connected || s->host->peer_up[s->o.members[i].node];
            heard_ms = s->peers[i].contact_ms > heard_ms ? s->peers[i].contact_ms : heard_ms;
        }
    }
    if (s->role != ENGINE_LEADER || !s->o.cross_site || !exists) {
        s->durability.fallen = false;
        return;
    }
    /* Followers do not hear each other. But if we followed that site, its silence counts. */
    int before = shard_member_find(s, s->moves.before);
    bool followed = before >= 0 && !same_site(s, (uint32_t)before, s->self);
    heard_ms = !followed && heard_ms < s->led_since_ms ? s->led_since_ms : heard_ms;
    uint64_t silent_ms = now_ms - heard_ms,
             lag_ms = shard_lag_ms(s, shard_second_site(s).index, now_ms);
    durability_look(&s->durability, silent_ms > lag_ms ? silent_ms : lag_ms, connected, now_ms);
    if (s->durability.fallen != fallen) {
        log_warn("event=shard.durability shard=%u name=%s now=%s", s->o.shard, s->o.name,
                 fallen ? "cross-site" : "majority");
    }
}
