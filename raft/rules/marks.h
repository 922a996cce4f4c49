/* Whether a node has gone back to an older state (I3 in docs/design/agreement.md).
 *
 * A *mark* says how far the log of a node was on disk. Each node shows its mark to the others. They
 * keep the newest one, and show it to that node in each message. The node compares it with its own
 * past before it acts on the message. So it never answers a node that knows what it has forgotten.
 *
 * The node judges itself, by marks that carry its own MAC. So no other node can accuse it
 * falsely. */
#ifndef MQ_RAFT_RULES_MARKS_H
#define MQ_RAFT_RULES_MARKS_H

#include <stdbool.h>
#include <stdint.h>

#define MARKS_LIVES_MAX 64u

struct mark {
    uint64_t life;     /* random, drawn at each start; 0: there is no mark */
    uint64_t sequence; /* of the log (raft/log.h); it grows over all lives */
    uint64_t mac;
};

/* What one node tells another. */
struct marks_note {
    struct mark own, yours;
    uint64_t
        checked; /* MAC of the last mark of ours that the receiver showed, and that was right */
};

/* The last starts of this node, the oldest first. The last one is the running process. */
struct marks_past {
    uint64_t n;
    struct {
        uint64_t life, sequence; /* durable at its start, and above all of the life before */
    } lives[MARKS_LIVES_MAX];
};

void marks_begin_life(struct marks_past *p, uint64_t life, uint64_t sequence);
/* True when the past does not have this mark of ours. durable: the sequence of the log now. */
bool marks_forgotten(const struct marks_past *p, uint64_t durable, const struct mark *m);
/* True when the sender's mark is to replace the one that we keep of it. */
bool marks_replaces(const struct mark *kept, const struct marks_note *note);

#endif
