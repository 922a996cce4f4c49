/* The inside of struct shard. These files share it, and each has one of its tasks:
 *
 *   shard.c          carry_out, turns and ticks         shard_start.c    birth and start
 *   shard_send.c     messages, and when they may go     shard_write.c    batches, entries, outcomes
 *   shard_apply.c    committed entries -> state machine shard_read.c     rounds and read indexes
 *   shard_checkpoint.c  checkpoints and cutting         shard_install.c  install, repair, restart
 *   shard_view.c     what others may know of it         shard_lead.c     who should lead
 *   shard_early.c    a leader's process is gone         shard_moves.c    the history of leadership
 *   shard_time.c     replicated time                    shard_skip.c     past a bad entry
 *   shard_members.c  who is a member, and changes       shard_sites.c    the second site
 *   shard_witness.c  what a witness may do
 *
 * Only files of raft/ include this. */
#ifndef MQ_RAFT_SHARD_INTERNAL_H
#define MQ_RAFT_SHARD_INTERNAL_H

#include <limits.h>

#include "proto/batch.h"
#include "proto/seal.h"
#include "raft/host.h"
#include "raft/log.h"
#include "raft/message.h"
#include "raft/rules/candidate.h"
#include "raft/rules/clocks.h"
#include "raft/rules/durability.h"
#include "raft/rules/early.h"
#include "raft/rules/fitness.h"
#include "raft/rules/lag.h"
#include "raft/shard.h"
#include "raft/skip.h"

#define APPLY_ENTRIES_MAX   64
#define APPLY_BYTES_MAX     (2u * 1024u * 1024u)
#define APPEND_ENTRIES_MAX  64
#define APPEND_BYTES_MAX    (1024u * 1024u)
#define APPEND_FETCHES_MAX  8
#define CONFIGURATIONS_KEPT 8
#define PENDING_ENTRIES_MAX 1024
#define LAG_SAMPLES         512
#define HELD_MAX            65536
#define HELD_BYTES_MAX      (32u * 1024u * 1024u)
#define DIRTY_BYTES_MAX     (32u * 1024u * 1024u)

/* A frame that waits until a term or vote record before it is durable. */
struct held_frame {
    struct list link;
    uint64_t sequence;
    node_id node;
    enum channel channel;
    struct block *frame;
};

struct shard_peer {
    uint64_t replica;
    enum membership_role role; /* in the newest configuration */
    uint64_t round;            /* leader: the last round of reads that it has confirmed */
    struct lag_series lag;     /* leader */
    bool contact;
    uint64_t contact_ms;
    struct candidate_rest rest; /* since it lost the lead */
    enum fitness_grade fitness; /* as it last said */
    bool log_full;              /* a witness, as it last said */
    uint64_t fetching,
        fetching_ms; /* index of the snapshot that it fetches, and when it last said so */
    uint64_t read_index, read_index_told; /* the commit index that its readers need, and got */
};

#define MOVES_KEPT 16

/* The last change of leader, and the last handover by this replica. */
struct shard_moves {
    uint64_t leader, before; /* replicas; the last known one, and the one before it */
    uint64_t term;
    uint64_t since_ms;
    enum move_cause cause;
    uint64_t lost; /* the replica whose loss caused the change; 0 = none */
    uint64_t silent_ms;
    uint64_t asked_ms;          /* somebody handed it to us; 0 = never */
    uint64_t at_ms[MOVES_KEPT]; /* of the last changes, a ring */
    uint32_t next;
    node_id handed_to; /* by us; 0 = nobody */
    enum handover handed_why;
    uint64_t handed_ms;
};

struct load {
    uint64_t bytes, cost;
};

/* An entry of ours that is not applied yet, with the requests that wait for it. */
struct pending_entry {
    uint64_t index;
    struct load load;
    struct list submits;
};

struct shard_writer {
    struct batch_builder builder;
    struct list open;        /* submits in the builder, in order */
    struct list backlog;     /* submits that wait for their turn, in order of arrival */
    struct fair_queue turns; /* the same submits, in the order of their turns */
    struct load open_load;
    struct pending_entry *entries; /* ring of PENDING_ENTRIES_MAX */
    uint32_t entries_first, entries_n;
    struct load log_load; /* open and in entries: submitted and not yet applied */
    uint64_t backlog_bytes;
    struct list applied;  /* their answers wait for a second site */
    struct list finished; /* outcomes to be told in the next turn */
    bool tick_pending;
    uint64_t tick_index;
};

struct shard_applier {
    struct job job;
    bool busy; /* the apply slot: an apply, a commit or the beginning of a checkpoint */
    struct sm_entry entries[APPLY_ENTRIES_MAX];
    uint32_t n;
    struct sm_results results;
    bool want_results, want_commit;
    struct sm_position position;
    struct sm_due job_due; /* the job's own; due is the loop's, of the last commit */
    struct sm_due due;
    enum status status, commit_status;
    struct log_fetch fetch;
    bool fetching;
    uint64_t applied;   /* result of finished jobs */
    uint64_t visible;   /* committed: readers see it */
    uint64_t commit_ms; /* when visible last rose */
    uint64_t moved_ms;  /* when apply last moved, or had nothing to do */
    uint64_t moved_sum; /* applied and visible then */
    uint64_t paused_until_ms;
    /* The last commit found no space. It is tried again before anything new is applied. */
    bool commit_owed;
    bool commit_asked;
    uint8_t digest[16];
};

struct read_round {
    uint64_t number;
    uint64_t index;
    uint64_t sent_ms;
    bool running;
};

struct remote_read;

struct shard_reader {
    struct list waiting;  /* for a round (leader) or a read index (others) */
    struct list in_round; /* leader: in the running round */
    struct list applying; /* index known, not yet visible */
    struct list finished;
    struct list remote_waiting, remote_in_round; /* struct remote_read */
    struct read_round round;
    uint64_t ask_id; /* others: the request in flight to the leader; 0 = none */
    uint64_t ask_sent_ms;
    uint64_t next_id;
};

struct shard_checkpointer {
    struct job job;
    struct sm_checkpoint *checkpoint;
    struct sm_descriptor descriptor;
    enum status status;
    bool running; /* begin .. release */
    bool feed;    /* descriptor waits to be told to the engine */
    bool asked;
    uint64_t index; /* of the newest durable one */
    uint64_t started_ms;
    uint64_t retry_ms; /* the disk was full: not before */
    uint64_t dirty_bytes;
};

struct kept_configuration {
    uint64_t index;
    struct block *block;
};

/* Replicated time, and our monotonic time then. Not known after a start, until a leader has told
 * it. */
struct shard_time {
    bool known;
    uint64_t time_ms, at_ms;
    int draw; /* raft/rules/clocks.h */
};

/* An early campaign (raft/rules/early.h). */
struct shard_early {
    bool armed;
    struct early_campaign campaign;
    uint64_t due_ms;     /* of the next look */
    uint64_t granted_ms; /* a (pre-)vote, to another */
};

struct shard {
    struct host *host;
    struct shard_options o;
    uint32_t self;         /* index of ours in o.members */
    uint32_t wishes_n;     /* so many of o.members, from the first on, come from the owner */
    uint32_t voters_n;     /* of the newest configuration */
    uint64_t change_index; /* its entry */
    bool members_stale;    /* the running step has changed it */
    struct durability durability;
    uint64_t answered_index; /* leader: nothing above it was acknowledged */
    enum shard_state state;
    char text[160];
    struct engine *engine;
    struct log_state log_state; /* as last put into the log; configuration is counted */
    uint64_t hold_sequence;     /* messages wait for this */
    struct list held;
    uint32_t held_n;
    uint64_t held_bytes;
    uint64_t stored; /* highest index whose entries are all durable */
    uint64_t commit;
    enum engine_role role;
    uint64_t leader;
    uint64_t led_since_ms;
    uint64_t quiet_until_ms; /* preference */
    uint64_t transfer_tried_ms;
    uint64_t handover_replica; /* no new entries until it has the last one durably; 0 = nobody */
    uint64_t handover_until_ms;
    bool handover_chosen;  /* a person asked for the last one */
    uint64_t heartbeat_ms; /* last sent */
    uint64_t let_go_ms;    /* last barrier of a quiet shard */
    uint64_t starved_by;   /* a witness that leads in starved_term, and lacks what we need */
    uint64_t starved_term;
    uint64_t witness_terms_paid_ms; /* when the terms that witnesses have raised no longer count */
    struct fitness fitness;
    uint64_t full_since_ms; /* no space for writes; 0 = there is */
    bool muted;             /* our log hangs: we send nothing, so that the others elect */
    struct shard_peer peers[MEMBERS_MAX];
    struct shard_early early;
    struct keep_levels keep; /* as the leader last said */
    bool fell_behind;        /* leader: a witness may keep entries that a voter has by now */
    struct kept_configuration configurations[CONFIGURATIONS_KEPT];
    uint32_t configurations_n;
    uint64_t configuration_cursor;
    struct log_fetch configuration_fetch;
    bool configuration_fetching;
    uint32_t fetches_n; /* append fetches in flight */
    /* Entries up to this index cannot be read back, and none is kept for other nodes. 0 = all
     * entries are readable. */
    uint64_t rotten_index;
    bool dirty;
    uint64_t stop_index; /* applied at host_stop(); the last checkpoint must reach it */
    bool closing;
    struct job open_job;
    struct uuid open_environment;
    struct sm_descriptor open_descriptor;
    struct error open_error;
    enum status open_status;
    bool open_busy;
    bool inspected;              /* the environment, in this life of the process */
    uint64_t bootstrap_sequence; /* birth: the state and first entry become durable */
    struct shard_time time;
    struct shard_writer writer;
    struct shard_applier applier;
    struct shard_reader reader;
    struct shard_checkpointer checkpointer;
    struct snapshot_fetch *fetch; /* install or repair under way */
    struct engine_snapshot install_snapshot;
    uint64_t install_sequence; /* the commit point is on its way to the disk */
    uint64_t install_retry_ms;
    uint32_t install_failures;
    uint64_t install_heard_ms; /* its begin, or the last piece of a snapshot */
    uint64_t installed_index;  /* of the last install, told to the leader until announce_until_ms */
    uint64_t announce_until_ms;
    struct engine_message result_form; /* our last AppendEntries result: version and features */
    uint64_t reopen_ms;                /* not before */
    /* Open the engine (and the environment) again from disk when everything is quiet. */
    bool reopen;
    bool reopen_same;     /* only the engine: the environment stays as it is */
    bool damaged;         /* shard_repair: it is given up as soon as another one leads */
    bool lost;            /* the environment can't be used; a snapshot replaces it */
    enum status outdated; /* VERSION, NO_KEY: lost only until this node has the release or the key
                             of the others. No snapshot replaces it. OK: it is not */
    uint64_t repair_min_index; /* of that snapshot: below it the log can't be read back */
    uint64_t barred_index; /* an entry that failed to apply, or 0; only a later snapshot helps */
    uint64_t barred_ms;    /* when; 0: its own state is no good either */
    enum status barred_why;
    struct block *barred_payload; /* counted */
    struct skips skips;           /* committed ones */
    struct {
        uint64_t time_ms, index;
    } lag_samples[LAG_SAMPLES];
    uint32_t lag_samples_n;
    uint64_t lag_sample_every_ms;
    struct shard_moves moves;
    uint64_t writes_total, reads_total, installs_total, checkpoints_total, dropped_total,
        early_total;
};

/* Tests switch a rule off to show what it prevents (tests/unit/raft/test_host.c). Product code
 * never does. */
enum shard_rule { SHARD_RULE_W6 = 1, SHARD_RULE_HOLD = 2, SHARD_RULE_ROUND = 4 };
extern unsigned shard_rules_off;

/* The file is encoded word by word, so all fields must have 64 bits. */
struct marks_file {
    uint64_t key[4];  /* of our own marks */
    uint64_t verdict; /* enum past */
    struct marks_past past;
    struct mark peers[NODES_MAX + 1];
};

struct host_marks {
    char directory[PATH_MAX];
    struct marks_file file;
    struct mark own;
    uint64_t checked[NODES_MAX + 1]; /* marks_note.checked */
    bool heard[NODES_MAX + 1];       /* in this life */
    bool voted;                      /* in this life, in any shard */
    uint64_t await_until_ms, told_ms, told_sequence;
    uint64_t saved_ms; /* 0: save at once */
    bool unsaved, saving, saves_verdict;
    struct job job;
    uint8_t encoded[sizeof(struct marks_file) + 8]; /* the job's */
    enum status save_status;
};

struct host {
    struct host_options o;
    struct log *log;
    struct host_marks marks;
    struct shard *shards[SHARDS_MAX];
    uint32_t shards_n;
    uint64_t durable;
    bool failed;
    bool peer_up[NODES_MAX + 1];
    struct {
        uint64_t wall_ms, at_ms; /* its clock, and our monotonic then; 0: never read */
    } peer_clocks[NODES_MAX + 1];
    struct list snapshot_sources;
    uint32_t snapshots_abandoned; /* their sources are freed when their job is done */
    bool stopping;
    bool log_full; /* as looked at last */
    uint64_t room_look_ms;
    bool frozen;  /* host_freeze: nothing new begins */
    bool closing; /* host_close: no job runs any more */
    uint64_t stop_deadline_ms;
    void (*stop_done)(void *arg);
    void *stop_arg;
};

static inline uint64_t host_now(const struct host *h)
{
    return clock_monotonic_ms(h->o.clock);
}
void host_fail(struct host *h, enum status s, const char *message_id, const char *text);
/* The clock of another node as it is now; false: not known, or read too long ago. */
bool host_peer_wall(const struct host *h, node_id node, uint64_t *out_wall_ms);
/* Submits a job to a lane of the host's executor. */
void host_job(struct host *h, enum lane lane, struct job *j);

/* host_marks.c */
/* Fails with an error of the disk. */
enum status host_marks_open(struct host *h, struct error *e);
/* Every frame leaves here, with the marks of this moment. The frame is borrowed. */
void host_send(struct host *h, node_id to, enum channel channel, struct block *frame);
void host_marks_tell(struct host *h, node_id to);
/* Call it before the message that came with the note. It may silence all replicas. */
void host_marks_heard(struct host *h, node_id from, const struct marks_note *note);
void host_retire(struct host *h);
/* True when the retirement is durable. No restart can then bring the node into an election. */
bool host_retired_for_good(const struct host *h);
void host_marks_tick(struct host *h, uint64_t now_ms);
/* After a start a replica takes no part until each voter has shown its mark of us, or for a moment.
 * Otherwise it could make a majority with others before the one that knows more is heard. */
bool shard_awaits_marks(const struct shard *s);

/* shard_witness.c */
bool shard_witness(const struct shard *s); /* also in the directory, whose state it has */
/* index: of an entry in the log, or of the snapshot. */
uint64_t shard_term_at(const struct shard *s, uint64_t index);
/* False without memory, or without a log key. */
bool shard_tag(const struct shard *s, uint64_t index, uint64_t term_before,
               const struct engine_entry *e, struct entry_tag *out_tag);
/* Removes from the message of a witness all that it may not say. False: drop the message. */
bool shard_screen_witness(struct shard *s, struct message_envelope *env, struct engine_message *m);

/* shard.c */
struct shard *shard_new(struct host *h, const struct shard_options *o);
void shard_free(struct shard *s);
/* Ends all requests and all work. The memory stays. */
void shard_close(struct shard *s);
/* The node has gone back to an older state: the replica never votes again. */
void shard_silence(struct shard *s);
enum status shard_begin(struct shard *s, struct error *e); /* NOT_FOUND or PERMISSION */
void shard_set_state(struct shard *s, enum shard_state state, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
bool shard_active(const struct shard *s); /* the engine takes events */
void shard_receive_raft(struct shard *s, struct message_envelope *env, struct engine_message *m);
void shard_turn(struct shard *s);
void shard_tick(struct shard *s, uint64_t now_ms);
uint64_t shard_deadline_ms(const struct shard *s, uint64_t now_ms);
void shard_durable(struct shard *s);
/* Sends now, or after the term and vote records before it are durable. Takes the frame. */
void shard_send(struct shard *s, node_id node, enum channel channel, struct block **frame);
/* Encodes and sends one message of the engine. */
void shard_send_message(struct shard *s, const struct engine_message *m);
bool shard_stateless(const struct shard *s);                    /* a witness of a mail shard */
bool shard_keeps_state(const struct shard *s, uint32_t member); /* and others may rely on that */
bool shard_own_term_committed(const struct shard *s);
void shard_check_engine(struct shard *s, enum status status, const char *what);
uint64_t shard_put_state(struct shard *s);
struct block *shard_configuration_at(const struct shard *s, uint64_t index, uint64_t *out_index);
void shard_start_engine(struct shard *s);
void shard_open_environment(struct shard *s, const struct uuid *environment);
bool shard_quiet(const struct shard *s); /* no job of ours is running */

/* What one step of the engine asks for; the engine's carry_out. */
void shard_carry_out(void *arg, const struct engine_update *u);
void shard_keep_log_state(struct shard *s, const struct log_state *from);
void shard_keep_configuration(struct shard *s, uint64_t index, struct block *block);
/* shard_members.c */
int shard_member_find(const struct shard *s, uint64_t replica); /* -1 */
bool shard_voter(const struct shard *s, uint32_t member);
uint32_t shard_majority(const struct shard *s);
enum membership_role shard_wish(const struct shard_member *m);
/* Makes the table of members anew. Their indexes may change. */
void shard_members_follow(struct shard *s);
/* We lead, and the newest configuration can no longer be taken back. */
bool shard_members_settled(const struct shard *s);
void shard_members_tick(struct shard *s, uint64_t now_ms);
/* shard_sites.c */
struct second_site {
    uint64_t index; /* data voters of two sites have the log up to here */
    bool awaited;   /* answers wait for that */
};
struct second_site shard_second_site(const struct shard *s);
void shard_sites_tick(struct shard *s, uint64_t now_ms);
/* shard_send.c */
void shard_release_held(struct shard *s);
/* An entry at or before index can't be read back. The next checkpoint removes the damaged entry. A
 * follower that needs it gets a snapshot. */
void shard_log_rotten(struct shard *s, uint64_t index);
/* True when the log has such an entry, and this replica can send a snapshot instead. */
bool shard_holds_rot(const struct shard *s);
void shard_send_append(struct shard *s, const struct engine_message *m);

/* shard_write.c */
void shard_writer_init(struct shard *s);
void shard_writer_deinit(struct shard *s);
void shard_writer_turn(struct shard *s);
void shard_writer_tick(struct shard *s, uint64_t now_ms);
void shard_writer_lost(struct shard *s);
void shard_writer_results(struct shard *s, const struct sm_results *results, uint64_t applied);
void shard_writer_complete(struct shard *s);
/* shard_time.c */
uint64_t shard_time_ms(const struct shard *s);
/* True when the leader knows the time for a batch. After an outage of all nodes that takes a
 * moment. */
bool shard_time_begin(struct shard *s);
void shard_time_tick(struct shard *s);
bool shard_clock_off(const struct shard *s);
/* Moves the time up to that of the applied entries, because their leader's clock may be a little
 * faster than ours. */
void shard_time_applied(struct shard *s);
/* Takes the time from a message of the leader; 0: the leader does not know it. */
void shard_time_heard(struct shard *s, uint64_t time_ms);
/* The highest index that can be applied: it is committed, and durable here. */
static inline uint64_t shard_decided(const struct shard *s)
{
    return s->commit < s->stored ? s->commit : s->stored;
}
/* shard_apply.c */
void shard_apply_turn(struct shard *s);
void shard_apply_deinit(struct shard *s);
void shard_apply_reset(struct shard *s, uint64_t applied, const uint8_t digest[16]);
void shard_lose_environment(struct shard *s, enum status why);
bool shard_apply_behind(const struct shard *s);
/* For how long apply has not moved although it has something to do. */
uint64_t shard_apply_stuck_ms(struct shard *s, uint64_t now_ms);
/* Call it when all applied entries are committed to the db, so that readers see them. */
void shard_apply_committed(struct shard *s);
/* shard_skip.c */
/* Looks for new skips among the committed entries. True: from a state at `from` this replica gets
 * past the entry that it could not apply. */
bool shard_skips_look(struct shard *s, uint64_t from);
/* The term of the entry that could not be applied; 0: there is none. */
uint64_t shard_barred_term(const struct shard *s);
/* The index of a skip of the entry that could not be applied, committed or not; 0: none. */
uint64_t shard_skip_ahead(const struct shard *s);
/* shard_read.c */
void shard_reader_init(struct shard *s);
void shard_reader_turn(struct shard *s);
void shard_reader_tick(struct shard *s, uint64_t now_ms);
void shard_reader_lost(struct shard *s, enum status why);
void shard_reader_complete(struct shard *s);
void shard_receive_round(struct shard *s, const struct frame *f, node_id from);
void shard_receive_ack(struct shard *s, const struct frame *f, node_id from);
void shard_receive_index(struct shard *s, const struct frame *f, node_id from);
void shard_receive_index_ack(struct shard *s, const struct frame *f, node_id from);
/* shard_checkpoint.c */
void shard_checkpoint_turn(struct shard *s);
/* True for a witness that has no more room for the entries that a data site lacks. */
bool shard_log_full(const struct shard *s);
/* Cuts the log of a replica that has lost its state, when it holds back too much. */
void shard_checkpoint_lost(struct shard *s);
/* True when the entries above `after`, up to and including index, hold back more of the common log
 * than one shard may. */
bool shard_holds_too_much(const struct shard *s, uint64_t after, uint64_t index);
/* shard_install.c */
void shard_install_begin(struct shard *s, const struct engine_snapshot *snapshot);
void shard_install_turn(struct shard *s);
void shard_install_tick(struct shard *s, uint64_t now_ms);
void shard_install_fetched(struct shard *s, enum status status, const struct uuid *environment,
                           const struct sm_descriptor *d);
void shard_install_cancel(struct shard *s);
bool shard_install_hopeless(const struct shard *s, uint64_t now_ms);
void shard_install_give_up(struct shard *s);
void shard_install_restart(struct shard *s); /* only the engine, from disk */
/* Tells the leader of a finished install. True: drop the message, because the leader does not know
 * of the install yet. */
bool shard_install_settling(struct shard *s, const struct engine_message *m, uint64_t now_ms);
/* shard_lead.c */
void shard_lead_tick(struct shard *s, uint64_t now_ms);
/* False while the log hangs, because no vote would become durable, and late votes would only
 * disturb. Also false while the replica awaits marks. */
bool shard_may_campaign(const struct shard *s);
/* Starts the transfer when its target has all entries. Gives up a handover that takes too long. */
void shard_handover_turn(struct shard *s);
/* How well this replica could lead, as it tells the others. */
enum fitness_grade shard_grade(const struct shard *s);
/* How long the preference rests yet. */
uint64_t shard_rests_ms(const struct shard *s, uint64_t now_ms);
bool shard_handing_over(const struct shard *s);
/* What stays in the logs, as the leader knows it. `member` is told what is safe without its own
 * state; MEMBERS_MAX: all count. */
struct keep_levels shard_keep_levels(const struct shard *s, uint32_t member);
/* True when the leader refuses writes that only one site would have (protect_writes). */
bool shard_protects(const struct shard *s);
/* shard_early.c */
void shard_early_lost(struct shard *s, node_id node, uint64_t round_trip_us);
/* We have granted a vote or pre-vote, so that candidate goes first. */
void shard_early_granted(struct shard *s, uint64_t now_ms);
void shard_early_tick(struct shard *s, uint64_t now_ms);
/* shard_view.c */
/* Time since the leader first had an entry above match; 0 when there is none. */
uint64_t shard_lag_ms(const struct shard *s, uint64_t match, uint64_t now_ms);
void shard_lag_sample(struct shard *s, uint64_t now_ms);
void shard_lag_forget(struct shard *s); /* another leads */
/* shard_moves.c */
/* Call it after each step, with the leader of the current term (0 = not known). */
void shard_moves_follow(struct shard *s, uint64_t leader, uint64_t term, uint64_t now_ms);
/* We hand over to that node. */
void shard_moves_handed(struct shard *s, node_id to, enum handover why, uint64_t now_ms);
void shard_moves_view(const struct shard *s, uint64_t now_ms, struct shard_view *v);
/* snapshot_fetch.c. The start fails only with NO_MEMORY. */
enum status snapshot_fetch_start(struct shard *s, node_id node, uint64_t min_index,
                                 uint64_t max_index, struct snapshot_fetch **out_f);
void snapshot_fetch_cancel(struct snapshot_fetch *f); /* frees when its job is done */
bool snapshot_fetch_busy(const struct snapshot_fetch *f);
/* The bytes written so far. *out_size: of the whole snapshot; 0 = not known yet. */
uint64_t snapshot_fetch_bytes(const struct snapshot_fetch *f, uint64_t *out_size);
/* The index of the snapshot; 0 = not known yet. */
uint64_t snapshot_fetch_index(const struct snapshot_fetch *f);
/* snapshot_source.c */
void snapshot_sources_close(struct host *h);

#endif
