/* The consensus engine of one shard replica, in our own terms. It does no input or output and keeps
 * no payloads. Each event makes a step, and carry_out() gets what the step demands. engine.c drives
 * libraft's raft_step(). workaround.c keeps away each fault of the library (PREV0,
 * PREVOTE, COMMIT, REJECT, STALE, VOTERES, BUSY, NOOP, SPLIT, CONFIRM). docs/design/engine.md
 * explains the rules (U) and faults (F).
 *
 * Normal path: engine_new -> engine_start (from what survived) -> engine_tick, engine_receive,
 * engine_persisted, engine_submit ... -> engine_free. An install always ends with engine_free and a
 * new engine, started from disk (U10).
 *
 * carry_out() must follow this order (U5): put term and vote into the log -> entries into log and
 * cache -> begin the install -> messages (the caller holds them while a term or vote record before
 * them is not durable) -> commit index. The update and all in it is borrowed until carry_out
 * returns. carry_out must not call the engine.
 *
 * NOT_LEADER, BUSY and FULL are refusals. Each function that makes a step (start, tick, receive,
 * persisted and so on) may also fail with NO_MEMORY or INTERNAL, and with CLOSED before the start.
 * After a failure that is no refusal the engine can't go on, and the caller must end the process
 * (U19). */
#ifndef MQ_RAFT_ENGINE_H
#define MQ_RAFT_ENGINE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buffer.h"
#include "base/identity.h"
#include "base/status.h"
#include "raft/log.h" /* for the type and the tag of an entry */

struct engine;

enum engine_member_role { MEMBER_SPARE = 0, MEMBER_STANDBY = 1, MEMBER_VOTER = 2 };
enum engine_role {
    ENGINE_STOPPED = 0,
    ENGINE_FOLLOWER = 1,
    ENGINE_CANDIDATE = 2,
    ENGINE_LEADER = 3
};

struct engine_member {
    uint64_t replica;
    node_id node; /* in the opaque stable name "nNODE.REPLICA", unique while one is replaced too */
    enum engine_member_role role;
};
struct engine_configuration {
    struct engine_member members[MEMBERS_MAX];
    uint32_t n;
};
/* Makes the payload of an ENTRY_CHANGE, in libraft's own encoding. INVALID: there are no members or
 * too many, or an id is zero or occurs twice. Also NO_MEMORY. */
enum status engine_configuration_encode(const struct engine_configuration *c,
                                        struct block **out_block);
/* Accepts any bytes. MALFORMED: they are not a whole encoding of 1 to MEMBERS_MAX members. */
enum status engine_configuration_decode(struct bytes b, struct engine_configuration *out_c);

struct engine_snapshot {
    uint64_t index;
    uint64_t term;
    uint64_t configuration_index;
    struct block *configuration; /* borrowed */
};

enum engine_message_kind {
    MESSAGE_VOTE = 1,
    MESSAGE_VOTE_RESULT = 2,
    MESSAGE_APPEND = 3,
    MESSAGE_APPEND_RESULT = 4,
    MESSAGE_INSTALL = 5,
    MESSAGE_TIMEOUT_NOW = 6
};

struct engine_entry {
    uint64_t term;
    enum entry_type type;
    struct block *payload; /* counted elsewhere; borrowed here; NULL = empty */
    struct entry_tag tag;  /* only carried along */
};

struct engine_message {
    enum engine_message_kind kind;
    uint64_t from; /* replica */
    uint64_t to;
    uint64_t term;
    union {
        struct {
            uint64_t candidate, last_index, last_term;
            bool disrupt_leader, pre_vote;
        } vote;
        struct {
            bool granted, pre_vote;
            uint16_t features, capacity;
        } vote_result;
        /* Outgoing: n entries after prev_index are to be filled from the log by the sender.
         * Incoming: entries points at them. */
        struct {
            uint64_t prev_index, prev_term, commit;
            uint32_t n;
            const struct engine_entry *entries;
        } append;
        struct {
            uint64_t rejected, last_log_index;
            uint16_t features, capacity;
        } append_result;
        /* The engine fills in the last snapshot it was told of; configuration is borrowed both
         * ways. */
        struct {
            uint64_t last_index, last_term, configuration_index;
            struct block *configuration;
        } install;
        /* chosen: an operator asked for the transfer. Only the shard sets and reads it. */
        struct {
            uint64_t last_index, last_term;
            bool chosen;
        } timeout_now;
    };
    uint8_t version; /* libraft's message version, carried as is */
};

struct engine_update {
    bool term_changed, vote_changed;
    uint64_t term, vote; /* always the current ones */
    bool entries_changed;
    uint64_t entries_first; /* truncate >= this, then append entries[0..n) (U6) */
    const struct engine_entry *entries;
    uint32_t entries_n;
    bool install; /* fetch this snapshot, commit it, then restart the engine from disk (U10, K3) */
    struct engine_snapshot snapshot;
    const struct engine_message *messages;
    uint32_t messages_n;
    bool commit_changed;
    uint64_t commit;   /* the highest so far: it never falls */
    bool role_changed; /* the role or the known leader */
    enum engine_role role;
    uint64_t leader; /* replica, 0 = not known */
};

struct engine_options {
    uint64_t replica;
    uint32_t election_timeout_ms; /* 500; randomised by libraft up to twice */
    uint32_t heartbeat_ms;        /* 50 */
    uint32_t inflight_max;        /* 256 */
    uint64_t seed;
    bool witness; /* it appends nothing when it leads, not even a barrier (U23) */
    void (*carry_out)(void *arg, const struct engine_update *u);
    void *arg;
};

/* The state to start from, as it was recovered. entries[0] has index start_index. Only an
 * ENTRY_CHANGE needs its payload. */
struct engine_start {
    uint64_t term, vote;
    bool has_snapshot;
    struct engine_snapshot snapshot;
    uint64_t start_index;
    const struct engine_entry *entries;
    uint32_t entries_n;
    uint64_t committed; /* the owner has applied up to here; 0: it can't say */
};

/* A message whose term is this much above ours is MALFORMED. Terms end at 2^62, and a damaged or
 * hostile node could otherwise end all elections. */
#define ENGINE_TERM_JUMP_MAX (UINT64_C(1) << 32)

/* Errors: INVALID or NO_MEMORY. */
enum status engine_new(const struct engine_options *o, struct engine **out_engine);
void engine_free(struct engine *e);
/* Call it once. CORRUPT, before anything has happened: the log does not reach its snapshot
 * (W6), or its terms or changes make no sense. The first update has the commit index: that of the
 * snapshot, or 1 (U2). */
enum status engine_start(struct engine *e, uint64_t now_ms, const struct engine_start *s);
/* The time of the next engine_tick(); earlier ticks are ignored. For a leader it is at least
 * heartbeat / 2 after the last one (F13). */
uint64_t engine_deadline_ms(const struct engine *e);
enum status engine_tick(struct engine *e, uint64_t now_ms);
/* May make several steps (SPLIT, CONFIRM), and calls carry_out for each that changed something.
 * MALFORMED: the message is malformed or foreign, and changes nothing. The caller has checked that
 * `from` belongs to the shard. */
enum status engine_receive(struct engine *e, uint64_t now_ms, const struct engine_message *m);
/* Reports the highest index up to which all entries are durable and still in the log (U7). Ignored
 * during an install, and when it is no news. */
enum status engine_persisted(struct engine *e, uint64_t now_ms, uint64_t index);
/* Reports a durable checkpoint. BUSY unless index <= min(applied, persisted, commit) (U11); EXISTS
 * when the engine has a newer one. `trailing`: number of entries to keep behind it. Afterwards the
 * log may remove entries up to engine_first_index() - 1. */
enum status engine_snapshot_taken(struct engine *e, uint64_t now_ms,
                                  const struct engine_snapshot *s, uint32_t trailing);
/* Call it for every committed ENTRY_CHANGE, beginning at the snapshot after each start (U12).
 * INVALID when the arguments are no such change. */
enum status engine_configuration_committed(struct engine *e, uint64_t now_ms, uint64_t index,
                                           struct bytes configuration);
/* Leader only. Submits entries as one batch; payloads are borrowed. NOT_LEADER; BUSY during a
 * transfer, and at a witness; FULL when last - commit would exceed inflight_max (U15). A change
 * must come alone (F14), differ in one member and keep their order, else INVALID. It is BUSY while
 * another change is not confirmed, or no entry of the own term is committed (NOOP). */
enum status engine_submit(struct engine *e, uint64_t now_ms, const struct engine_entry *entries,
                          uint32_t n);
/* True when we lead and the last entry is not of our own term: submit one ENTRY_BARRIER (F12). */
bool engine_needs_barrier(const struct engine *e);
/* Asks a member to take over; 0: the engine chooses. It may fail silently, after an election
 * timeout (U17), so look at the role. NOT_FOUND: there is no such voter. */
enum status engine_transfer(struct engine *e, uint64_t now_ms, uint64_t to_replica);
/* For a leader whose process is gone (U21). engine_forget_leader() lets this follower grant votes:
 * NOT_FOUND when it follows another leader or none, BUSY while installing. engine_campaign() begins
 * one round of pre-votes at once. It is BUSY unless we are a voter that has its whole log on disk
 * and follows nobody, or that is in a pre-vote already. */
enum status engine_forget_leader(struct engine *e, uint64_t now_ms, uint64_t replica);
enum status engine_campaign(struct engine *e, uint64_t now_ms);
bool engine_in_pre_vote(const struct engine *e);
/* Leader only: makes an empty AppendEntries with prev = match (U22), to be sent now. Errors:
 * NOT_LEADER or NOT_FOUND. */
enum status engine_heartbeat(const struct engine *e, uint64_t to_replica,
                             struct engine_message *out_m);

enum engine_role engine_role(const struct engine *e);
uint64_t engine_term(const struct engine *e);
uint64_t engine_leader(const struct engine *e);
uint64_t engine_commit(const struct engine *e);
uint64_t engine_last_index(const struct engine *e);
uint64_t engine_last_stored(const struct engine *e);
/* The first index that the engine may still want to send: the log must keep entries from here on
 * (U8). */
uint64_t engine_first_index(const struct engine *e);
uint64_t engine_match(const struct engine *e, uint64_t replica); /* leader only; 0 = none */
bool engine_installing(const struct engine *e);
bool engine_transferring(const struct engine *e);
void engine_get_configuration(const struct engine *e, struct engine_configuration *out_c);
/* The index of the entry that has the newest configuration, committed or not. */
uint64_t engine_change_index(const struct engine *e);

/* Tests switch a workaround off to show the fault that it prevents
 * (tests/unit/raft/test_workaround.c). Product code never does. */
enum engine_workaround {
    WORKAROUND_PREV0 = 1,
    WORKAROUND_PREVOTE = 2,
    WORKAROUND_COMMIT = 4,
    WORKAROUND_REJECT = 8,
    WORKAROUND_STALE = 16,
    WORKAROUND_VOTERES = 32,
    WORKAROUND_BUSY = 64,
    WORKAROUND_NOOP = 128,
    WORKAROUND_SPLIT = 256,
    WORKAROUND_CONFIRM = 512
};
void engine_disable_workarounds(uint32_t mask); /* process-wide */

#endif
