/* Fuzzes both ends of deltas. Any bytes as a delta give a good frame or an error. A view that the
 * encoder sends arrives unchanged, whatever its slot held before.
 *
 *   input: pieces of u8 slot (bit 7: the bytes are a view to send, not a delta), u16 size, bytes */
#include "proto/delta.h"

#include <string.h>

#include "base/must.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void send_view(struct deltas *sender, struct deltas *receiver, unsigned slot,
                      struct bytes view)
{
    struct block *frame;
    struct frame delta, got;
    must(frame_block_new(FRAME_PEER_VIEW, (struct bytes){NULL, 0}, view, &frame) == OK);
    if (delta_encode(sender, slot, frame, &delta) == OK) {
        delta_sent(sender, slot, frame);
        must(delta.payload.size <= 3 * frame->size);
        must(delta_decode(receiver, &delta, &got) == OK && got.kind == FRAME_PEER_VIEW);
        must(got.payload.size == view.size && memcmp(got.payload.data, view.data, view.size) == 0);
    }
    block_unref(frame);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct deltas sender = {0}, receiver = {0};
    for (size_t at = 0; size - at >= 3;) {
        size_t n = get_le16(data + at + 1), left = size - at - 3;
        struct frame got, f = {FRAME_DELTA, {data + at, 1}, {data + at + 3, n < left ? n : left}};
        unsigned slot = data[at];
        if (slot >= 128) {
            send_view(&sender, &receiver, slot % DELTA_SLOTS, f.payload);
        } else if (delta_decode(&receiver, &f, &got) == OK) {
            must(got.kind == FRAME_RAFT || got.kind == FRAME_PEER_VIEW);
            delta_sent(&sender, slot, receiver.slots[slot]);
        }
        at += 3 + f.payload.size;
    }
    deltas_deinit(&sender);
    deltas_deinit(&receiver);
    return 0;
}
