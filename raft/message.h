/* Engine messages as FRAME_RAFT frames between nodes, and back.
 *
 * Normal path: the sender fills in m->append.entries from the log -> message_encode() -> one
 * counted block for the transport -> message_peek() tells the receiver which shard and epoch it is
 * for -> message_decode() -> engine_receive() -> message_in_deinit(). Failure: MALFORMED for any
 * bytes that message_encode() could not have written; nothing is kept then.
 *
 * The header is fixed and little-endian, no protobuf: this is the hot path.
 *    0 u8 layout (1)   1 u8 kind   2 u8 flags (1 granted, 2 pre-vote, 4 disrupt leader,
 *    8 chosen, 16 the log of the sender, a witness, is full)
 *    3 u8 libraft's message version
 *    4 u32 shard   8 u64 epoch number   16 u64 epoch id   24 u64 from (replica)
 *   32 u64 to   40 u64 term
 *   48 u64 a   56 u64 b   64 u64 c, by kind:
 *        vote            last index, last term, 0 (the candidate is `from`)
 *        vote result     features, capacity, 0
 *        append          prev index, prev term, commit
 *        append result   rejected, last log index, features | capacity << 16
 *        install         last index, last term, configuration index
 *        timeout now     last index, last term, 0
 *   72 u64 beside appends: keep.lowest; beside their results: fetching; else 0
 *   80 u32 entries   84 u32 how fit the sender is to lead (raft/rules/fitness.h)
 *   88 u64 keep.safe   96 u64 keep.reached   beside appends; else 0
 *  104 u64 replicated time in milliseconds, 0 = the leader does not know it: beside appends; else 0
 *  112 a note (raft/rules/marks.h): own mark, the receiver's mark, u64 checked; a mark has u64
 *      life, u64 sequence, u64 MAC
 *  168 then 32 bytes an entry: u64 term, u32 size, u32 type, tag
 * The payload is the entries' bytes one after another, or the configuration of an install.
 *
 * The header of FRAME_MARKS is a note alone. */
#ifndef MQ_RAFT_MESSAGE_H
#define MQ_RAFT_MESSAGE_H

#include "base/buffer.h"
#include "base/identity.h"
#include "base/status.h"
#include "proto/frame.h"
#include "raft/engine.h"
#include "raft/rules/fitness.h"
#include "raft/rules/keep.h"
#include "raft/rules/marks.h"

#define MESSAGE_NOTE_SIZE   56u
#define MESSAGE_HEADER_SIZE (112u + MESSAGE_NOTE_SIZE)
#define MESSAGE_ENTRY_SIZE  32u
#define MESSAGE_ENTRIES_MAX 1024u /* in one frame */

/* What travels beside the engine's own message. */
struct message_envelope {
    shard_id shard;
    struct epoch epoch; /* parent is not carried: 0 */
    uint64_t from;      /* replicas, as in the message */
    uint64_t to;
    enum fitness_grade fitness; /* of the sender, to lead */
    struct keep_levels keep;    /* beside appends: what the leader tells */
    uint64_t fetching; /* beside their results: index of the snapshot being fetched; 0 = none */
    uint64_t time_ms;  /* beside appends: replicated time; 0 = not known */
    bool log_full;     /* of a witness: no more room for what a data site lacks */
    struct marks_note note;
};

/* A decoded message. It owns its entries and configuration; message points at them. */
struct message_in {
    struct engine_message message;
    struct engine_entry *entries; /* NULL without */
    uint32_t n;
    struct block *configuration;
};

/* The frame gets `from` and `to` of the message, not of the envelope. TOO_BIG: over the limits
 * above. INVALID: the entries are not filled in. Also NO_MEMORY. */
enum status message_encode(const struct message_envelope *env, const struct engine_message *m,
                           struct block **out_frame);
/* Reads only the envelope, to find out which shard the message is for. Errors: MALFORMED. */
enum status message_peek(const struct frame *f, struct message_envelope *out_env);
/* Errors: MALFORMED or NO_MEMORY. */
enum status message_decode(const struct frame *f, struct message_envelope *out_env,
                           struct message_in *out_m);
void message_in_deinit(struct message_in *m);
/* Writes the note into an encoded FRAME_RAFT or FRAME_MARKS. Other frames stay as they are. */
void message_put_note(struct block *frame, const struct marks_note *note);
/* Reads the note of a FRAME_MARKS. Errors: MALFORMED. */
enum status message_get_note(const struct frame *f, struct marks_note *out_note);

#endif
