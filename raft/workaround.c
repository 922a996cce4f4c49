/* Each function says which fault it prevents, and why that is enough. */
#include "raft/workaround.h"

static uint32_t disabled; /* written by tests before anything runs */

void engine_disable_workarounds(uint32_t mask)
{
    disabled = mask;
}

bool workaround_enabled(enum engine_workaround workaround)
{
    return (disabled & (uint32_t)workaround) == 0;
}

static unsigned trail_records(const struct raft_trail *t)
{
    return t->front <= t->back ? t->back - t->front : t->size - t->front + t->back;
}

uint64_t workaround_last_index(const struct raft *r)
{
    const struct raft_trail *t = &r->trail;
    unsigned n = trail_records(t);

    return n == 0 ? t->snapshot.index : t->records[(t->front + n - 1) % t->size].index;
}

uint64_t workaround_term_of(const struct raft *r, uint64_t index)
{
    const struct raft_trail *t = &r->trail;
    unsigned n = trail_records(t);
    uint64_t term = 0;

    if (n > 0 && index > t->offset && index <= t->records[(t->front + n - 1) % t->size].index) {
        /* A record holds the last index of its term. Go back to the oldest record that reaches the
         * index. */
        do {
            n--;
            term = t->records[(t->front + n) % t->size].term;
        } while (n > 0 && t->records[(t->front + n - 1) % t->size].index >= index);
        return term;
    }
    return index != 0 && index == t->snapshot.index ? t->snapshot.term : 0;
}

/* True when the entries of a message begin at 1 or at a compacted entry. The library can no longer
 * compare them with its log. */
static bool prev_compacted(const struct raft *r, uint64_t prev)
{
    const struct raft_trail *t = &r->trail;

    return t->offset > 0 && prev <= t->offset && prev < t->snapshot.index &&
           (prev == 0 || !r->snapshot.installing);
}

/* With prev_index 0 the library checks nothing, and its compacted entries look missing to it: it
 * would put entries 1.. at the end of its trail. With a higher prev_index that is compacted, it
 * would refuse for ever what it has.
 *
 * Everything up to our snapshot is committed. Every leader of this term or a later one has it, so
 * the message may as well begin there. */
void workaround_prev0(const struct raft *r, struct engine_message *m)
{
    uint64_t known =
        r->trail.snapshot.index - m->append.prev_index; /* entries that we have for certain */
    uint32_t drop = m->append.n;

    if (!workaround_enabled(WORKAROUND_PREV0) || !prev_compacted(r, m->append.prev_index)) {
        return;
    }
    if (drop > known) {
        drop = (uint32_t)known;
    }
    m->append.n -= drop;
    m->append.entries = m->append.n > 0 ? m->append.entries + drop : NULL;
    m->append.prev_index = r->trail.snapshot.index;
    m->append.prev_term = r->trail.snapshot.term;
}

/* The library takes min(leader_commit, end of the message) without comparing with what it has. */
void workaround_commit(const struct raft *r, struct engine_message *m)
{
    if (workaround_enabled(WORKAROUND_COMMIT) &&
        m->append.prev_index + m->append.n < r->commit_index &&
        m->append.commit > r->commit_index) {
        m->append.commit = r->commit_index;
    }
}

uint64_t workaround_commit_max(uint64_t known, uint64_t reported)
{
    return workaround_enabled(WORKAROUND_COMMIT) && known > reported ? known : reported;
}

/* While probing, the library accepts a rejection of match_index itself. Then `next` falls to match,
 * the count of entries in flight underflows, and the peer gets only heartbeats. A peer can't truly
 * reject entries that it has matched. */
bool workaround_reject(const struct raft *r, const struct engine_message *m)
{
    raft_index match;

    return workaround_enabled(WORKAROUND_REJECT) && m->term == r->current_term &&
           m->append_result.rejected > 0 && raft_match_index(r, m->from, &match) == 0 &&
           m->append_result.rejected <= match;
}

/* The library reads candidate_state before it looks at the state. For a follower or leader that is
 * another member of the union. */
bool workaround_voteres(const struct raft *r)
{
    return workaround_enabled(WORKAROUND_VOTERES) && r->state != RAFT_CANDIDATE;
}

/* The library ignores a second InstallSnapshot, and forgets to free it. */
bool workaround_busy(const struct raft *r)
{
    return workaround_enabled(WORKAROUND_BUSY) && r->snapshot.installing;
}

/* The library notes all changes of a message under the index of the first new entry. So a change
 * must begin a part. */
uint32_t workaround_split(const struct engine_entry *entries, uint32_t n)
{
    uint32_t i = 1;

    if (!workaround_enabled(WORKAROUND_SPLIT)) {
        return n;
    }
    while (i < n && entries[i].type != ENTRY_CHANGE) {
        i++;
    }
    return i < n ? i : n;
}

/* A leader appends a change only after the one before is committed. A part that begins with a
 * change, right behind a prev that we match, therefore proves something: a change at or below prev,
 * which we hold as uncommitted, is committed. The library must hear that before the new change
 * replaces it. */
bool workaround_confirm(const struct raft *r, const struct engine_message *m)
{
    uint64_t prev = m->append.prev_index;

    return workaround_enabled(WORKAROUND_CONFIRM) && m->append.n > 0 &&
           m->append.entries[0].type == ENTRY_CHANGE && m->term >= r->current_term &&
           !r->snapshot.installing && r->configuration_uncommitted_index != 0 &&
           r->configuration_uncommitted_index <= prev &&
           workaround_term_of(r, prev) == m->append.prev_term;
}

/* The library answers a pre-vote with the candidate's own term. A refusal must have ours. Otherwise
 * the node with the best log and a low term would ask for ever. A grant keeps the candidate's term,
 * because the candidate compares it. */
void workaround_prevote(const struct raft *r, struct engine_message *m)
{
    if (workaround_enabled(WORKAROUND_PREVOTE) && m->kind == MESSAGE_VOTE_RESULT &&
        m->vote_result.pre_vote && !m->vote_result.granted) {
        m->term = r->current_term;
    }
}

/* The library leaves last_log_index unset in the answer to an older term, and rejected is 0 where
 * prev was 0. A peer that leads by then would take that for an acknowledgement. */
void workaround_stale(bool older, struct engine_message *m)
{
    if (workaround_enabled(WORKAROUND_STALE) && older && m->kind == MESSAGE_APPEND_RESULT) {
        m->append_result.last_log_index = 0;
    }
}

bool workaround_noop_missing(const struct raft *r)
{
    return workaround_enabled(WORKAROUND_NOOP) && r->state == RAFT_LEADER &&
           workaround_term_of(r, workaround_last_index(r)) != r->current_term;
}

bool workaround_noop_committed(const struct raft *r)
{
    return !workaround_enabled(WORKAROUND_NOOP) ||
           workaround_term_of(r, r->commit_index) == r->current_term;
}

bool workaround_solo(const struct raft *r)
{
    const struct raft_configuration *c = &r->configuration;
    unsigned voters = 0;
    bool ours = false;

    for (unsigned i = 0; i < c->n; i++) {
        if (c->servers[i].role == RAFT_VOTER) {
            voters++;
            ours = ours || c->servers[i].id == r->id;
        }
    }
    return voters == 1 && ours;
}

/* The library lets only a voter vote. But a standby may lack the entry that made it a voter, while
 * the others need its vote by now. It is safe to vote: the candidate knows whose votes count. */
struct raft_server *workaround_standby(struct raft *r)
{
    for (unsigned i = 0; i < r->configuration.n; i++) {
        struct raft_server *s = &r->configuration.servers[i];
        if (s->id == r->id && s->role == RAFT_STANDBY) {
            return s;
        }
    }
    return NULL;
}

/* A server demoted to spare keeps its last_send, so raft_timeout() stays in the past. */
uint64_t workaround_timer(const struct raft *r, uint64_t last_tick)
{
    uint64_t due = raft_timeout(r);
    uint64_t floor = last_tick + r->heartbeat_timeout / 2;

    return r->state == RAFT_LEADER && last_tick != 0 && due < floor ? floor : due;
}
