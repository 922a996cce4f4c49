/* A frame as its difference from an earlier frame of the same connection. Heartbeats and views are
 * nearly all that idle nodes send, and each one is almost equal to the one before it.
 *
 * Both ends of a connection keep a frame in each of some slots. The slots are empty at first. The
 * sender chooses a slot, and sends a FRAME_DELTA. The receiver builds the whole frame from it. Both
 * then keep this frame in the slot.
 *
 *   header    u8 slot
 *   payload   steps, which go through the frame in the slot from its start:
 *             u8 bytes to keep   u8 bytes to drop << 4 | bytes to add   the added bytes
 *
 * A delta that does not fit its slot closes the connection. The next connection starts with empty
 * slots. */
#ifndef MQ_PROTO_DELTA_H
#define MQ_PROTO_DELTA_H

#include "proto/frame.h"

#define DELTA_SLOTS           64u
#define DELTA_FRAME_BYTES_MAX (64u * 1024u) /* a larger frame travels whole */

/* One end of one connection. A zeroed struct is empty. */
struct deltas {
    struct block *slots[DELTA_SLOTS];
    struct buffer work;
};

/* Leaves it empty, and ready for the next connection. */
void deltas_deinit(struct deltas *d);
/* out_delta is borrowed until the next call. The slot does not change before delta_sent(), because
 * the connection may refuse the delta. Errors: TOO_BIG or NO_MEMORY. */
enum status delta_encode(struct deltas *d, unsigned slot, const struct block *frame,
                         struct frame *out_delta);
/* The slot takes its own reference to the frame. */
void delta_sent(struct deltas *d, unsigned slot, struct block *frame);
/* out_frame is a FRAME_RAFT or a FRAME_PEER_VIEW, borrowed until the next call. After MALFORMED,
 * TOO_BIG or NO_MEMORY the caller closes the connection. */
enum status delta_decode(struct deltas *d, const struct frame *delta, struct frame *out_frame);

#endif
