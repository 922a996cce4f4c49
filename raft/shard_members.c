/* The members of a shard. Two lists say who they are: the owner's wishes, and the newest
 * configuration in the log. Only the configuration says who votes.
 *
 * o.members has the replicas of both lists. A replica that is only in the configuration has been
 * replaced, or the owner has not heard of it yet. The leader changes the configuration until it
 * agrees with the wishes (raft/rules/membership.h). */
#include <string.h>

#include "base/log_line.h"
#include "raft/shard_internal.h"

int shard_member_find(const struct shard *s, uint64_t replica)
{
    for (uint32_t i = 0; i < s->o.members_n; i++) {
        if (s->o.members[i].replica == replica) {
            return (int)i;
        }
    }
    return -1;
}

bool shard_voter(const struct shard *s, uint32_t member)
{
    return s->peers[member].role == MEMBERSHIP_VOTER;
}

uint32_t shard_majority(const struct shard *s)
{
    return s->voters_n / 2 + 1;
}

enum membership_role shard_wish(const struct shard_member *m)
{
    return m->maintenance == MAINTENANCE_LEAVES                                 ? MEMBERSHIP_NONE
           : m->maintenance == MAINTENANCE_SUSPENDED || m->role == ROLE_STANDBY ? MEMBERSHIP_STANDBY
                                                                                : MEMBERSHIP_VOTER;
}

enum status shard_first_configuration(const struct shard_options *o, struct block **out_block)
{
    struct engine_configuration c = {.n = o->members_n};
    for (uint32_t i = 0; i < o->members_n; i++) {
        const struct shard_member *m = &o->members[i];
        c.members[i] = (struct engine_member){
            m->replica, m->node, m->role != ROLE_STANDBY ? MEMBER_VOTER : MEMBER_SPARE};
    }
    return engine_configuration_encode(&c, out_block);
}

/* ---- the table ---- */

/* Gives the member the next slot, with all that is known of it. */
static void place(struct shard *s, const struct shard_member *m, const struct shard_peer *known,
                  uint32_t known_n)
{
    struct shard_peer *p = &s->peers[s->o.members_n];
    s->o.members[s->o.members_n++] = *m;
    *p = (struct shard_peer){.replica = m->replica};
    for (uint32_t i = 0; i < known_n; i++) {
        if (known[i].replica == m->replica) {
            *p = known[i];
        }
    }
    p->role = MEMBERSHIP_NONE;
}

void shard_members_follow(struct shard *s)
{
    static const enum membership_role roles[] = {[MEMBER_SPARE] = MEMBERSHIP_NONE,
                                                 [MEMBER_STANDBY] = MEMBERSHIP_STANDBY,
                                                 [MEMBER_VOTER] = MEMBERSHIP_VOTER};
    struct engine_configuration c = {.n = 0};
    struct shard_peer known[MEMBERS_MAX];
    uint32_t known_n = s->o.members_n;
    memcpy(known, s->peers, sizeof(known));
    if (s->engine != NULL) {
        engine_get_configuration(s->engine, &c);
        s->change_index = engine_change_index(s->engine);
    }
    s->members_stale = false;
    s->o.members_n = s->voters_n = 0;
    for (uint32_t i = 0; i < s->wishes_n; i++) {
        place(s, &s->o.members[i], known, known_n);
    }
    for (uint32_t i = 0; i < c.n; i++) {
        const struct engine_member *m = &c.members[i];
        struct shard_member stranger = {.replica = m->replica,
                                        .node = m->node <= NODES_MAX ? m->node : 0,
                                        .role = ROLE_WITNESS, /* we count on no state there */
                                        .maintenance = MAINTENANCE_LEAVES,
                                        .rank = SHARD_RANK_LAST};
        if (shard_member_find(s, m->replica) < 0 && s->o.members_n < MEMBERS_MAX) {
            place(s, &stranger, known, known_n);
        }
        int at = shard_member_find(s, m->replica);
        if (at >= 0) {
            s->peers[at].role = roles[m->role];
        }
        s->voters_n += m->role == MEMBER_VOTER;
    }
    s->self = (uint32_t)shard_member_find(s, s->o.replica);
}

void shard_set_wishes(struct shard *s, const struct shard_options *o)
{
    memcpy(s->o.members, o->members, sizeof(o->members));
    s->wishes_n = o->members_n;
    s->o.cross_site = o->cross_site;
    s->dirty = true;
    shard_members_follow(s);
}

/* ---- the leader ---- */

static enum pace pace_of(const struct shard *s, uint32_t member, uint64_t now_ms)
{
    const struct shard_peer *p = &s->peers[member];
    struct engine_message has;
    if (member == s->self) {
        return PACE_CAUGHT_UP;
    }
    if (!p->contact || now_ms - p->contact_ms > 2 * (uint64_t)s->host->o.election_timeout_ms) {
        return PACE_SILENT;
    }
    if (engine_heartbeat(s->engine, p->replica, &has) != OK || has.append.prev_term != has.term ||
        has.append.prev_index < s->change_index) {
        return PACE_BEHIND;
    }
    bool near = shard_lag_ms(s, has.append.prev_index, now_ms) < s->host->o.election_timeout_ms;
    return near && p->fitness != FITNESS_HINDERED ? PACE_CAUGHT_UP : PACE_MATCHES;
}

static void give_role(struct engine_configuration *c, const struct shard_member *m,
                      enum membership_role role)
{
    uint32_t at = 0;
    while (at < c->n && c->members[at].replica != m->replica) {
        at++;
    }
    if (role == MEMBERSHIP_NONE) {
        c->n--;
        memmove(&c->members[at], &c->members[at + 1], (c->n - at) * sizeof(c->members[0]));
    } else if (at < MEMBERS_MAX) {
        c->n += at == c->n;
        c->members[at] = (struct engine_member){
            m->replica, m->node, role == MEMBERSHIP_VOTER ? MEMBER_VOTER : MEMBER_STANDBY};
    }
}

static void submit_change(struct shard *s, struct shard_member m, enum membership_role role,
                          uint64_t now_ms)
{
    static const char *const names[] = {"none", "standby", "voter"};
    struct engine_configuration c;
    struct engine_entry change = {.term = engine_term(s->engine), .type = ENTRY_CHANGE};
    engine_get_configuration(s->engine, &c);
    give_role(&c, &m, role);
    if (engine_configuration_encode(&c, &change.payload) != OK) {
        return;
    }
    enum status status = engine_submit(s->engine, now_ms, &change, 1);
    block_unref(change.payload);
    shard_check_engine(s, status, "change");
    if (status == OK) {
        log_info("event=shard.member shard=%u name=%s node=%u replica=%016llx role=%s index=%llu",
                 s->o.shard, s->o.name, m.node, (unsigned long long)m.replica, names[role],
                 (unsigned long long)s->change_index);
    }
}

bool shard_members_settled(const struct shard *s)
{
    return shard_own_term_committed(s) && s->configuration_cursor >= s->change_index;
}

/* A new leader waits: it has not heard all members yet, and its owner's wishes may be old. */
void shard_members_tick(struct shard *s, uint64_t now_ms)
{
    struct membership_replica replicas[MEMBERS_MAX];
    enum membership_role role = MEMBERSHIP_NONE;
    if (!shard_members_settled(s) || s->fitness.now == HANDOVER_SPACE || s->lost ||
        shard_handing_over(s) ||
        now_ms < s->led_since_ms + 2 * (uint64_t)s->host->o.election_timeout_ms) {
        return;
    }
    for (uint32_t i = 0; i < s->o.members_n; i++) {
        replicas[i] = (struct membership_replica){.role = s->peers[i].role,
                                                  .wish = shard_wish(&s->o.members[i]),
                                                  .pace = pace_of(s, i, now_ms),
                                                  .leads = i == s->self,
                                                  .site = s->o.members[i].site};
    }
    int member = membership_plan(replicas, s->o.members_n, &role);
    if (member >= 0) {
        submit_change(s, s->o.members[member], role, now_ms);
    }
}
