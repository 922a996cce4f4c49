/* The encoder keeps equal bytes. At a difference it looks for the nearest place from which both
 * frames agree again, because a number in a protobuf message can change its length. A wrong guess
 * only makes the delta longer. */
#include "proto/delta.h"

#include <stdbool.h>
#include <string.h>

#include "base/must.h"

#define KEEP_MAX    255u
#define CHANGE_MAX  15u /* bytes that one step drops, and bytes that it adds */
#define AGREE_BYTES 3u

struct step {
    size_t keep, drop, add;
};

void deltas_deinit(struct deltas *d)
{
    for (unsigned i = 0; i < DELTA_SLOTS; i++) {
        block_unref(d->slots[i]);
        d->slots[i] = NULL;
    }
    buffer_deinit(&d->work);
}

static struct bytes slot_bytes(const struct deltas *d, unsigned slot)
{
    const struct block *b = d->slots[slot];
    return b != NULL ? (struct bytes){b->data, b->size} : (struct bytes){(const uint8_t *)"", 0};
}

static struct bytes after(struct bytes b, size_t n)
{
    return (struct bytes){b.data + n, b.size - n};
}

static bool agree(struct bytes a, struct bytes b)
{
    return a.size >= AGREE_BYTES && b.size >= AGREE_BYTES &&
           memcmp(a.data, b.data, AGREE_BYTES) == 0;
}

static struct step plan_step(struct bytes old, struct bytes fresh)
{
    size_t keep = 0;
    while (keep < KEEP_MAX && keep < old.size && keep < fresh.size &&
           old.data[keep] == fresh.data[keep]) {
        keep++;
    }
    old = after(old, keep);
    fresh = after(fresh, keep);
    size_t drop_max = old.size < CHANGE_MAX ? old.size : CHANGE_MAX;
    size_t add_max = fresh.size < CHANGE_MAX ? fresh.size : CHANGE_MAX;
    for (size_t both = 0; both < drop_max + add_max; both++) {
        for (size_t add = both > drop_max ? both - drop_max : 0; add <= both && add <= add_max;
             add++) {
            if (agree(after(old, both - add), after(fresh, add))) {
                return (struct step){keep, both - add, add};
            }
        }
    }
    return (struct step){keep, drop_max, add_max};
}

enum status delta_encode(struct deltas *d, unsigned slot, const struct block *frame,
                         struct frame *out_delta)
{
    must(slot < DELTA_SLOTS);
    struct bytes old = slot_bytes(d, slot), fresh = {frame->data, frame->size};
    uint8_t header = (uint8_t)slot;
    if (frame->size > DELTA_FRAME_BYTES_MAX) {
        return STATUS_TOO_BIG;
    }
    buffer_clear(&d->work);
    enum status s = buffer_append(&d->work, &header, 1);
    while (s == OK && fresh.size > 0) {
        struct step step = plan_step(old, fresh);
        uint8_t bytes[2 + CHANGE_MAX] = {(uint8_t)step.keep, (uint8_t)(step.drop << 4 | step.add)};
        memcpy(bytes + 2, fresh.data + step.keep, step.add);
        s = buffer_append(&d->work, bytes, 2 + step.add);
        old = after(old, step.keep + step.drop);
        fresh = after(fresh, step.keep + step.add);
    }
    if (s == OK) {
        *out_delta =
            (struct frame){FRAME_DELTA, {d->work.data, 1}, {d->work.data + 1, d->work.size - 1}};
    }
    return s;
}

void delta_sent(struct deltas *d, unsigned slot, struct block *frame)
{
    struct block *old = d->slots[slot];
    d->slots[slot] = block_ref(frame);
    block_unref(old);
}

static enum status follow_steps(struct bytes old, struct bytes steps, struct buffer *out_frame)
{
    enum status s = OK;
    while (s == OK && steps.size >= 2) {
        struct step step = {steps.data[0], steps.data[1] >> 4, steps.data[1] & CHANGE_MAX};
        steps = after(steps, 2);
        if (step.keep + step.drop > old.size || step.add > steps.size) {
            return STATUS_MALFORMED;
        }
        if (out_frame->size + step.keep + step.add > DELTA_FRAME_BYTES_MAX) {
            return STATUS_TOO_BIG;
        }
        s = buffer_append(out_frame, old.data, step.keep);
        s = s == OK ? buffer_append(out_frame, steps.data, step.add) : s;
        old = after(old, step.keep + step.drop);
        steps = after(steps, step.add);
    }
    return s == OK && steps.size > 0 ? STATUS_MALFORMED : s;
}

enum status delta_decode(struct deltas *d, const struct frame *delta, struct frame *out_frame)
{
    if (delta->header.size != 1 || delta->header.data[0] >= DELTA_SLOTS) {
        return STATUS_MALFORMED;
    }
    unsigned slot = delta->header.data[0];
    buffer_clear(&d->work);
    enum status s = follow_steps(slot_bytes(d, slot), delta->payload, &d->work);
    if (s != OK) {
        return s;
    }
    /* A reader may put off a frame of another kind. Its delta would then be applied twice. */
    size_t size;
    if (frame_decode((struct bytes){d->work.data, d->work.size}, out_frame, &size) != OK ||
        size != d->work.size ||
        (out_frame->kind != FRAME_RAFT && out_frame->kind != FRAME_PEER_VIEW)) {
        return STATUS_MALFORMED;
    }
    block_unref(d->slots[slot]);
    d->slots[slot] = block_copy(d->work.data, size);
    return d->slots[slot] != NULL ? OK : STATUS_NO_MEMORY;
}
