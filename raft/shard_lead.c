/* Leading: heartbeats, and who should lead. A witness hands over at once. So does a replica that
 * can't do the work (raft/rules/fitness.h). The preferred site takes leadership back, with pauses.
 *
 * A transfer may fail without a word (U17), so it is tried again. The library asks the target to
 * take over as soon as it has *sent* the last entry. A target that is still writing that entry
 * ignores the request. So the leader accepts nothing new, waits until the target has the last entry
 * on disk, and only then transfers. */
#include "base/log_line.h"
#include "raft/rules/candidate.h"
#include "raft/shard_internal.h"

#define SETTLE_MS          3000
#define TRY_AGAIN_MS       1500
#define SNAPSHOT_SILENT_MS 30000

bool shard_keeps_state(const struct shard *s, uint32_t member)
{
    return s->o.members[member].role == ROLE_DATA;
}

/* A voter as the rules of keep.h see it. A voter that installs a snapshot is silent for a while. A
 * voter that a new leader has not heard yet may be there, too. */
static struct keep_voter keep_voter(const struct shard *s, uint32_t member, uint64_t now_ms)
{
    const struct shard_peer *p = &s->peers[member];
    uint64_t silent_ms = 2 * (uint64_t)s->host->o.election_timeout_ms;
    bool fetches = p->fetching != 0 && now_ms < p->fetching_ms + SNAPSHOT_SILENT_MS;
    bool contact = p->contact && now_ms < p->contact_ms + silent_ms;
    return (struct keep_voter){
        .data = shard_keeps_state(s, member),
        .reached = member == s->self || fetches || contact || now_ms < s->led_since_ms + silent_ms,
        .site = s->o.members[member].site,
        .match =
            member == s->self ? s->stored : engine_match(s->engine, s->o.members[member].replica),
        .fetching = fetches ? p->fetching : 0,
    };
}

/* How a member without its state must count another voter: one that can't serve may have lost its
 * state, too. */
static struct keep_voter seen_without(const struct shard *s, uint32_t member, uint32_t i,
                                      struct keep_voter v)
{
    bool whole = i == s->self ? !s->lost : s->peers[i].fitness != FITNESS_HINDERED;
    v.data = v.data && i != member;
    v.match = whole ? v.match : 0;
    return v;
}

struct keep_levels shard_keep_levels(const struct shard *s, uint32_t member)
{
    struct keep_voter voters[MEMBERS_MAX], others[MEMBERS_MAX];
    unsigned n = 0;
    if (s->role != ENGINE_LEADER || s->engine == NULL) {
        return s->keep;
    }
    for (uint32_t i = 0; i < s->o.members_n; i++) {
        if (shard_voter(s, i)) {
            voters[n] = keep_voter(s, i, host_now(s->host));
            others[n] = seen_without(s, member, i, voters[n]);
            n++;
        }
    }
    struct keep_levels levels = keep_levels(voters, n, s->commit);
    /* A standby that fetches a snapshot needs the log from there on, or it would never catch up. */
    for (uint32_t i = 0; i < s->o.members_n; i++) {
        if (s->peers[i].role == MEMBERSHIP_STANDBY) {
            struct keep_voter standby = keep_voter(s, i, host_now(s->host));
            standby.data = true;
            levels.reached = keep_levels(&standby, 1, levels.reached).reached;
        }
    }
    if (member < s->o.members_n && shard_keeps_state(s, member)) {
        levels.safe = keep_levels(others, n, s->commit).safe;
    }
    return levels;
}

bool shard_protects(const struct shard *s)
{
    uint64_t silent_ms = 2 * (uint64_t)s->host->o.election_timeout_ms;
    for (uint32_t i = 0; i < s->o.members_n && s->host->o.protect_writes; i++) {
        const struct shard_peer *p = &s->peers[i];
        if (p->log_full && host_now(s->host) < p->contact_ms + silent_ms) {
            return s->role == ENGINE_LEADER;
        }
    }
    return false;
}

static struct candidate candidate(const struct shard *s, uint32_t member, uint64_t now_ms)
{
    const struct shard_peer *p = &s->peers[member];
    uint64_t last = engine_last_index(s->engine);
    uint64_t match = engine_match(s->engine, s->o.members[member].replica);
    /* A member that needs a snapshot never catches up with a witness. */
    bool stuck = shard_witness(s) && match < last &&
                 now_ms >= s->led_since_ms + s->host->o.election_timeout_ms;
    return (struct candidate){
        .votes = shard_voter(s, member),
        .keeps = shard_keeps_state(s, member),
        .contact_age_ms = p->contact && !stuck ? now_ms - p->contact_ms : UINT64_MAX,
        .lag_known = true,
        .lag_entries = last > match ? last - match : 0,
    };
}

/* The grade that a member tells. A member that lost the lead lately counts as one that was hindered
 * a moment ago. */
static enum fitness_grade grade(const struct shard *s, uint32_t member)
{
    const struct shard_peer *p = &s->peers[member];
    bool rests = candidate_rests_ms(&p->rest, host_now(s->host)) > 0;
    return p->fitness == FITNESS_GOOD && rests ? FITNESS_QUIET : p->fitness;
}

static bool goes_before(const struct shard *s, uint32_t a, uint32_t b)
{
    enum fitness_grade x = grade(s, a), y = grade(s, b);
    return x != y ? x < y : s->o.members[a].rank < s->o.members[b].rank;
}

/* The fittest member that may lead (raft/rules/candidate.h), and of equally fit ones the preferred
 * one. -1: there is none. */
static int best_candidate(const struct shard *s, uint64_t now_ms, uint32_t rank_below,
                          enum fitness_grade worst)
{
    int best = -1;
    for (uint32_t i = 0; i < s->o.members_n; i++) {
        if (i == s->self || s->o.members[i].rank >= rank_below || grade(s, i) > worst ||
            (best >= 0 && !goes_before(s, i, (uint32_t)best))) {
            continue;
        }
        struct candidate c = candidate(s, i, now_ms);
        best = candidate_may_lead(&c) ? (int)i : best;
    }
    return best;
}

/* Our own grade. Only we know whom we reach. A member that reaches no majority would lose the lead
 * at once. */
enum fitness_grade shard_grade(const struct shard *s)
{
    enum fitness_grade own = fitness_grade(&s->fitness, host_now(s->host));
    uint32_t reached = 0;
    if (s->state == SHARD_INSTALLING) { /* it answers, and neither votes nor stores */
        return FITNESS_HINDERED;
    }
    for (uint32_t i = 0; i < s->o.members_n; i++) {
        bool up = i == s->self || s->host->peer_up[s->o.members[i].node];
        reached += up && shard_voter(s, i);
    }
    return own == FITNESS_GOOD && reached < shard_majority(s) ? FITNESS_QUIET : own;
}

uint64_t shard_rests_ms(const struct shard *s, uint64_t now_ms)
{
    uint64_t least_ms = UINT64_MAX;
    for (uint32_t i = 0; i < s->o.members_n; i++) {
        uint64_t rests_ms = candidate_rests_ms(&s->peers[i].rest, now_ms);
        bool preferred = s->o.members[i].rank < s->o.members[s->self].rank;
        least_ms = preferred && rests_ms < least_ms ? rests_ms : least_ms;
    }
    if (s->quiet_until_ms > now_ms) {
        return s->quiet_until_ms - now_ms;
    }
    return least_ms != UINT64_MAX ? least_ms : 0;
}

bool shard_handing_over(const struct shard *s)
{
    return s->handover_replica != 0 || engine_transferring(s->engine);
}

static enum status hand_over(struct shard *s, uint64_t now_ms, uint32_t member, enum handover why,
                             bool chosen)
{
    s->transfer_tried_ms = now_ms;
    s->dirty = true;
    if (shard_handing_over(s)) {
        return STATUS_BUSY;
    }
    s->handover_replica = s->o.members[member].replica;
    s->handover_chosen = chosen;
    shard_moves_handed(s, s->o.members[member].node, why, now_ms);
    s->handover_until_ms = now_ms + s->host->o.election_timeout_ms;
    shard_handover_turn(s);
    return OK;
}

void shard_handover_turn(struct shard *s)
{
    uint64_t now = host_now(s->host);
    uint64_t replica = s->handover_replica;
    if (replica == 0) {
        return;
    }
    if (s->role != ENGINE_LEADER || now >= s->handover_until_ms) {
        s->handover_replica = 0;
        return;
    }
    if (engine_match(s->engine, replica) == engine_last_index(s->engine)) {
        s->handover_replica = 0;
        shard_check_engine(s, engine_transfer(s->engine, now, replica), "transfer");
        s->dirty = true;
    }
}

static void transfer_to(struct shard *s, uint32_t member, uint64_t now_ms, enum handover why)
{
    log_info("event=shard.transfer shard=%u name=%s to_node=%u why=\"%s\"", s->o.shard, s->o.name,
             s->o.members[member].node, handover_text(why));
    (void)hand_over(s, now_ms, member, why, false);
}

/* U22: sends an empty AppendEntries with prev = match every heartbeat_ms on the control channel. So
 * a large transfer on the bulk channel delays no heartbeat. */
static void send_heartbeats(struct shard *s, uint64_t now_ms)
{
    if (s->role != ENGINE_LEADER || now_ms < s->heartbeat_ms + s->host->o.heartbeat_ms) {
        return;
    }
    s->heartbeat_ms = now_ms;
    for (uint32_t i = 0; i < s->o.members_n; i++) {
        struct engine_message m;
        if (i != s->self && engine_heartbeat(s->engine, s->o.members[i].replica, &m) == OK) {
            shard_send_message(s, &m);
        }
    }
}

/* A quiet shard may hold back old segments of the common log, here or at a witness: entries that
 * were kept for a voter that has them by now, or for one that is away for too long. One barrier
 * gives every member something newer, so that it can take a checkpoint and cut. */
static void let_go_of_log(struct shard *s, uint64_t now_ms)
{
    struct log *l = s->host->log;
    struct keep_levels keep = shard_keep_levels(s, MEMBERS_MAX);
    uint64_t last = engine_last_index(s->engine);
    bool quiet = s->commit == last && s->applier.applied == last;
    s->fell_behind = s->fell_behind || keep.safe < s->checkpointer.index;
    if (!quiet || s->checkpointer.index < last ||
        now_ms < s->let_go_ms + s->host->o.checkpoint_ms) {
        return;
    }
    bool holds = log_wants_checkpoint(l, s->o.shard, 0) &&
                 (keep.lowest >= last || shard_holds_too_much(s, 0, last));
    if (holds || shard_holds_rot(s) || (s->fell_behind && keep.safe >= last)) {
        s->fell_behind = false;
        s->let_go_ms = now_ms;
        struct engine_entry barrier = {.term = engine_term(s->engine), .type = ENTRY_BARRIER};
        shard_check_engine(s, engine_submit(s->engine, now_ms, &barrier, 1), "barrier");
    }
}

/* ---- who can't do the work ---- */

bool shard_may_campaign(const struct shard *s)
{
    return s->role == ENGINE_LEADER || (!s->fitness.log_hangs && !shard_awaits_marks(s));
}

static void look_at_fitness(struct shard *s, uint64_t now_ms)
{
    const struct shard_applier *a = &s->applier;
    bool full = s->host->log_full || a->paused_until_ms != 0 || a->due.disk_low;
    enum handover before = s->fitness.now;
    s->full_since_ms = !full ? 0 : s->full_since_ms != 0 ? s->full_since_ms : now_ms;
    struct fitness_view v = {.lost = s->lost || s->damaged,
                             .full_ms = full ? now_ms - s->full_since_ms : 0,
                             .log_ms = log_unsynced_ms(s->host->log, now_ms),
                             .apply_ms = shard_apply_stuck_ms(s, now_ms),
                             .clock_off = shard_clock_off(s),
                             .election_timeout_ms = s->host->o.election_timeout_ms};
    fitness_look(&s->fitness, &v, now_ms);
    s->muted = s->muted && s->fitness.log_hangs && s->role == ENGINE_LEADER;
    if (s->fitness.now != before) {
        log_warn("event=shard.fitness shard=%u name=%s leads=%d text=\"%s\"", s->o.shard, s->o.name,
                 s->role == ENGINE_LEADER, handover_text(s->fitness.now));
    }
}

/* True when the others are a majority whose disks answer. */
static bool others_can_commit(const struct shard *s, uint64_t now_ms)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < s->o.members_n; i++) {
        const struct shard_peer *p = &s->peers[i];
        n += i != s->self && shard_voter(s, i) && p->contact &&
             now_ms - p->contact_ms <= CANDIDATE_CONTACT_MS && p->fitness != FITNESS_HINDERED;
    }
    return n >= shard_majority(s);
}

/* For a leader that can't serve, or soon can't: hands over. If nobody may take over, and its log
 * hangs, it falls silent, so that the others elect. */
static void leave(struct shard *s, uint64_t now_ms)
{
    bool any = shard_witness(s) || s->host->stopping;
    enum fitness_grade worst =
        any ? FITNESS_HINDERED
            : fitness_successor(&s->fitness, now_ms, s->host->o.election_timeout_ms);
    bool ready = shard_witness(s) || shard_own_term_committed(s);
    int to = ready ? best_candidate(s, now_ms, UINT32_MAX, worst) : -1;
    if (to >= 0) {
        transfer_to(s, (uint32_t)to, now_ms,
                    s->host->stopping  ? HANDOVER_STOPPING
                    : shard_witness(s) ? HANDOVER_WITNESS
                                       : s->fitness.now);
    } else if (s->fitness.log_hangs && !s->muted && others_can_commit(s, now_ms)) {
        s->muted = true;
        log_warn("event=shard.muted shard=%u name=%s", s->o.shard, s->o.name);
    }
}

/* True when no other replica has a problem. Replicas are given up one at a time: if a mistake of
 * ours made all of them look damaged, none could be replaced. */
static bool others_are_whole(const struct shard *s)
{
    for (uint32_t i = 0; i < s->o.members_n; i++) {
        if (i != s->self && shard_keeps_state(s, i) && s->peers[i].fitness == FITNESS_HINDERED) {
            return false;
        }
    }
    return true;
}

static void give_up_damaged(struct shard *s)
{
    int leader = s->damaged && s->role == ENGINE_FOLLOWER ? shard_member_find(s, s->leader) : -1;
    if (leader >= 0 && shard_keeps_state(s, (uint32_t)leader) && s->state == SHARD_RUNNING &&
        others_are_whole(s)) {
        s->damaged = false;
        shard_lose_environment(s, STATUS_CORRUPT);
    }
}

void shard_lead_tick(struct shard *s, uint64_t now_ms)
{
    look_at_fitness(s, now_ms);
    give_up_damaged(s);
    send_heartbeats(s, now_ms);
    shard_handover_turn(s);
    if (s->role == ENGINE_LEADER && !shard_witness(s) && !shard_handing_over(s)) {
        let_go_of_log(s, now_ms);
    }
    if (s->role != ENGINE_LEADER || shard_handing_over(s) || now_ms < s->transfer_tried_ms + 100) {
        return;
    }
    if (shard_witness(s) || s->host->stopping) {
        leave(s, now_ms);
        return;
    }
    if (s->fitness.now != HANDOVER_NONE) {
        if (now_ms >= s->fitness.since_ms + 2 * s->host->o.heartbeat_ms) {
            leave(s, now_ms); /* the others have said by now whether the same has hit them */
        }
        return;
    }
    uint32_t rank = s->o.members[s->self].rank;
    bool drains = s->o.members[s->self].maintenance != MAINTENANCE_NONE;
    bool prefers = s->host->o.preference && rank > 0 && now_ms >= s->led_since_ms + SETTLE_MS &&
                   now_ms >= s->quiet_until_ms;
    if ((!drains && !prefers) || now_ms < s->transfer_tried_ms + TRY_AGAIN_MS ||
        !shard_own_term_committed(s)) {
        return;
    }
    int to = best_candidate(s, now_ms, rank, drains ? FITNESS_QUIET : FITNESS_GOOD);
    if (to >= 0) {
        transfer_to(s, (uint32_t)to, now_ms, drains ? HANDOVER_DRAINED : HANDOVER_PREFERENCE);
    }
}

enum status shard_transfer(struct shard *s, node_id to)
{
    if (!shard_is_leader(s)) {
        return STATUS_NOT_LEADER;
    }
    for (uint32_t i = 0; i < s->o.members_n; i++) {
        if (s->o.members[i].node == to && i != s->self) {
            if (!shard_keeps_state(s, i) || !shard_voter(s, i)) {
                return STATUS_INVALID;
            }
            return hand_over(s, host_now(s->host), i, HANDOVER_ASKED, true);
        }
    }
    return STATUS_NOT_FOUND;
}
