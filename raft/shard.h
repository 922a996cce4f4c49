/* One shard replica: ties the engine to the log, the state machine, and the peers. All on the
 * loop.
 *
 * Normal path of a write: shard_submit() appends the command to the open batch -> the batch closes
 * into an entry when the log can take it (shard_turn) -> engine_submit() -> carry_out puts it into
 * the log and sends it to the peers -> the log is durable and a majority has it -> commit -> apply
 * job -> result -> done(). Normal path of a linearizable read: shard_read() -> one round to all
 * voters in this term -> applied and committed up to the noted index -> done(OK): the caller begins
 * its read transaction now. On a follower the leader is asked for the index first. A write is
 * *applied* (apply has answered), *refused* (it is never applied) or *unknown* (the leadership
 * ended or the deadline passed while it was in a batch). */
#ifndef MQ_RAFT_SHARD_H
#define MQ_RAFT_SHARD_H

#include "base/buffer.h"
#include "base/error.h"
#include "base/identity.h"
#include "base/list.h"
#include "proto/batch.h"
#include "proto/frame.h"
#include "proto/states.h"
#include "raft/engine.h"
#include "raft/rules/fair.h"
#include "raft/rules/membership.h"
#include "raft/rules/move.h"
#include "raft/state_machine.h"

/* Commands in the log that are not applied yet, by cost: about 4 ms of work. */
#define SHARD_COST_MAX (1u << 18)

struct host;
struct shard;

enum submit_outcome { SUBMIT_APPLIED = 1, SUBMIT_REFUSED = 2, SUBMIT_UNKNOWN = 3 };

/* A request. The caller owns its memory. done() is called exactly once, and never from inside
 * shard_submit() or shard_read(). */
struct shard_submit {
    /* in */
    struct bytes
        command; /* encoded mq.Command, already checked; borrowed until shard_submit returns */
    struct token session;
    uint64_t sequence;
    struct author author; /* borrowed until done */
    uint64_t deadline_ms; /* monotonic; UINT64_MAX = none */
    uint64_t client;      /* who asks: clients take turns; 0 = this node */
    uint32_t cost;        /* of applying it at most, in rows looked at (storage/cost.h) */
    void (*done)(struct shard_submit *r);
    /* out */
    enum submit_outcome outcome;
    enum status status; /* APPLIED: OK, or why apply refused the command; else the reason */
    uint64_t index, term;
    struct block *result; /* encoded mq.Result or NULL; the caller unrefs */
    bool cross_site;      /* data voters of two sites have it on disk */
    /* the shard's */
    struct list link;
    uint32_t ordinal;
    struct fair_item turn; /* while it waits for its turn */
    struct block *kept;    /* a copy of the command meanwhile */
};

struct shard_read {
    uint64_t deadline_ms;
    void (*done)(struct shard_read *r);
    enum status status; /* OK; NO_LEADER, NO_QUORUM, TIMEOUT, NOT_FOUND (environment lost) */
    uint64_t index, term;
    /* the shard's */
    struct list link;
    uint64_t id;
};

#define SHARD_RANK_LAST 2000u

struct shard_member {
    uint64_t replica;
    node_id node;
    enum node_role role;
    char site[NAME_MAX_BYTES + 1];
    uint32_t rank; /* 0 = most preferred to lead (position of its site in the preference) */
    enum maintenance maintenance;
};

struct shard_options {
    shard_id shard;
    char name[NAME_MAX_BYTES + 1];
    struct epoch epoch;
    uint64_t replica;                         /* ours */
    struct shard_member members[MEMBERS_MAX]; /* as wanted; ours is among them */
    uint32_t members_n;
    struct state_machine machine; /* ops NULL: witness of a mail shard */
    bool may_bootstrap;           /* may create the replica when the log never held it (I1) */
    /* A new replica begins empty, and waits until the leader adds it. Otherwise `members` is the
     * first configuration, and must be the same everywhere. */
    bool joins;
    uint64_t seed_index, seed_term; /* the state at birth is that of a backup; 0: it is empty */
    bool cross_site;                /* raft/rules/durability.h */
    struct block *tick_command;     /* encoded mq.Command proposed when sm_due says so; counted */
};

struct shard_peer_view {
    uint64_t replica;
    node_id node;
    bool voter;
    bool pending; /* leader only: it does not have the wanted role for certain */
    bool contact_known;
    uint64_t contact_age_ms; /* since its last answer */
    bool match_known;        /* leader only */
    uint64_t match_index;
    uint64_t lag_entries, lag_bytes, lag_ms;
    bool lag_slope_known;
    int64_t lag_slope_us; /* microseconds of lag a second */
};

struct shard_view {
    shard_id shard;
    const char *name;
    enum shard_state state;
    char text[160]; /* of state, for people; empty when running */
    enum engine_role role;
    struct epoch epoch;
    uint64_t replica, leader_replica;
    node_id leader_node; /* 0 = not known */
    uint64_t term;
    uint64_t first_index, last_index, commit_index, applied_index,
        committed_index; /* committed: visible to readers */
    uint64_t checkpoint_index;
    uint64_t stopped_index, stopped_term; /* of the entry that can't be applied here; 0 = none */
    enum status stopped_why;
    struct bytes stopped_payload; /* borrowed until the loop's next turn */
    uint64_t rotten_index; /* entries up to here could not be read back for a peer; 0 = none */
    uint8_t digest[16];    /* at applied_index */
    bool own_term_committed;
    enum durability_state durability; /* leader only */
    bool protects;          /* it leads and refuses writes: only one site would have them */
    uint64_t time_ms;       /* replicated time now; 0 = not known */
    uint64_t leader_age_ms; /* since this leader was first known here */
    node_id leader_before;  /* 0 = none known */
    enum move_cause cause;  /* why it leads, as known here */
    node_id lost;           /* the leader whose loss caused the move; 0 = none */
    uint64_t silent_ms;     /* for how long that one had not been heard */
    unsigned moves;         /* changes of leader in the last ten minutes */
    uint64_t quiet_ms;      /* the preference rests for so long yet; UINT64_MAX: for ever */
    node_id handed_to;      /* the node to which we last handed over; 0 = never */
    enum handover handed_why;
    uint64_t handed_age_ms;
    struct shard_peer_view peers[MEMBERS_MAX];
    uint32_t peers_n;
    uint64_t writes_total, reads_total, installs_total, checkpoints_total;
    uint64_t early_total;  /* rounds of pre-votes before the timer: a leader's process was gone */
    bool checkpointing;    /* one is being taken */
    node_id snapshot_from; /* a snapshot is being fetched from there; 0 = none */
    uint64_t snapshot_bytes, snapshot_size; /* of it; size 0 = not told yet */
};

void shard_submit(struct shard *s, struct shard_submit *r);
void shard_read(struct shard *s, struct shard_read *r);
/* Completes as soon as everything applied by now is visible to readers (local reads with a
 * minimum position). */
void shard_read_local(struct shard *s, struct shard_read *r, uint64_t min_index);
/* Asks the leader to hand over. That may fail silently after an election timeout, so look at the
 * view. Afterwards the preference rests for 10 minutes. Errors: NOT_LEADER, BUSY, NOT_FOUND (no
 * other member), INVALID (a witness, or no voter). */
enum status shard_transfer(struct shard *s, node_id to);
/* The leader appends a skip for this entry (raft/skip.h). OK: the skip is in the log, and the
 * replicas go on once it is committed. CONFLICT: the leader is not stopped before this entry. BUSY:
 * ask again. Also the failures of engine_submit(). */
enum status shard_skip(struct shard *s, uint64_t index, uint64_t term);
/* Reports that the stored state is damaged. A leader hands over. A snapshot replaces the state only
 * when another replica leads and is in order. Otherwise a mistake of ours that calls all replicas
 * damaged would remove the last one. */
void shard_repair(struct shard *s);
/* Takes members and cross_site of o. Our replica must be among the members. */
void shard_set_wishes(struct shard *s, const struct shard_options *o);
/* The encoded configuration with which a shard of these members is born. Errors: INVALID or
 * NO_MEMORY. */
enum status shard_first_configuration(const struct shard_options *o, struct block **out_block);
void shard_get_view(const struct shard *s, uint64_t now_ms, struct shard_view *out_view);
bool shard_is_leader(const struct shard *s);
shard_id shard_get_id(const struct shard *s);
const struct shard_options *shard_get_options(const struct shard *s);

#endif
