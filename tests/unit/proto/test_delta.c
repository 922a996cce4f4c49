/* Tests deltas. A frame arrives as it was sent, a small change costs few bytes, and the receiver
 * refuses a delta that does not fit. */
#include "proto/delta.h"

#include "tests/lib/check.h"

#define EMPTY_VIEW 0, 8, 0, 0, 0, 0, FRAME_PEER_VIEW, 0, 0, 0 /* one step that adds a head */
#define RECEIVE(slot, ...) \
    receive(slot, (const uint8_t[]){__VA_ARGS__}, sizeof((uint8_t[]){__VA_ARGS__}))

static struct deltas sender, receiver;

static void hang_up(void)
{
    deltas_deinit(&sender);
    deltas_deinit(&receiver);
}

static struct block *view_new(const void *data, size_t size)
{
    struct block *frame;
    CHECK_OK(frame_block_new(FRAME_PEER_VIEW, (struct bytes){NULL, 0}, (struct bytes){data, size},
                             &frame));
    return frame;
}

/* Returns the size of the steps. */
static size_t travel(unsigned slot, const char *view)
{
    struct block *frame = view_new(view, strlen(view));
    struct frame delta, got;
    CHECK_OK(delta_encode(&sender, slot, frame, &delta));
    delta_sent(&sender, slot, frame);
    block_unref(frame);
    CHECK_OK(delta_decode(&receiver, &delta, &got));
    CHECK_EQ(got.payload.size, strlen(view));
    CHECK_MEM_EQ(got.payload.data, view, strlen(view));
    return delta.payload.size;
}

static enum status receive(uint8_t slot, const uint8_t *steps, size_t size)
{
    struct frame got, delta = {FRAME_DELTA, {&slot, 1}, {steps, size}};
    return delta_decode(&receiver, &delta, &got);
}

static void a_small_change_costs_few_bytes_also_if_it_moves_the_rest(void)
{
    travel(0, "node bj1, age 98 ms, leads mail-beijing");
    travel(1, "another slot has another frame");
    CHECK_EQ(travel(0, "node bj1, age 98 ms, leads mail-beijing"), 2);
    CHECK_EQ(travel(0, "node bj1, age 99 ms, leads mail-beijing"), 5);
    CHECK(travel(0, "node bj1, age 100 ms, leads mail-beijing") <= 10);
    CHECK(travel(0, "node bj1, age 1 ms, leads mail-beijing") <= 10);
    travel(0, "");
    hang_up();
}

static void a_delta_that_was_not_sent_changes_nothing(void)
{
    struct block *dropped = view_new("the window is full", 18);
    struct frame delta;
    travel(0, "the first view");
    CHECK_OK(delta_encode(&sender, 0, dropped, &delta));
    travel(0, "the window is free");
    block_unref(dropped);
    hang_up();
}

static void the_largest_frame_is_a_delta_and_a_larger_one_is_not(void)
{
    static char view[DELTA_FRAME_BYTES_MAX];
    struct frame delta;
    memset(view, 'x', DELTA_FRAME_BYTES_MAX - FRAME_HEAD_SIZE);
    travel(0, view);
    struct block *larger = view_new(view, strlen(view) + 1);
    CHECK_EQ(delta_encode(&sender, 0, larger, &delta), STATUS_TOO_BIG);
    block_unref(larger);

    static uint8_t steps[17 * (DELTA_FRAME_BYTES_MAX / 15 + 1)];
    for (size_t at = 0; at < sizeof(steps); at += 17) {
        steps[at + 1] = 15;
    }
    CHECK_EQ(receive(0, steps, sizeof(steps)), STATUS_TOO_BIG);
    hang_up();
}

static void a_delta_that_does_not_fit_is_refused(void)
{
    CHECK_EQ(RECEIVE(0, 8, 0), STATUS_MALFORMED); /* the slot is empty */
    CHECK_OK(RECEIVE(0, EMPTY_VIEW));
    CHECK_OK(RECEIVE(0, 8, 0));
    CHECK_EQ(RECEIVE(0, 8, 1 << 4), STATUS_MALFORMED); /* drops more than there is */
    CHECK_EQ(RECEIVE(0, 7, 1), STATUS_MALFORMED);      /* lacks the added byte */
    CHECK_EQ(RECEIVE(0, 8, 0, 0), STATUS_MALFORMED);   /* half a step */
    CHECK_EQ(RECEIVE(0, 7, 0), STATUS_MALFORMED);      /* less than a frame */
    CHECK_EQ(RECEIVE(0, 8, 1, 0), STATUS_MALFORMED);   /* more than a frame */
    CHECK_EQ(RECEIVE(0, 4, 1 << 4 | 1, FRAME_FORWARD, 3, 0), STATUS_MALFORMED);
    CHECK_EQ(RECEIVE(DELTA_SLOTS, EMPTY_VIEW), STATUS_MALFORMED);
    hang_up();
}

CHECK_MAIN
{
    RUN(a_small_change_costs_few_bytes_also_if_it_moves_the_rest);
    RUN(a_delta_that_was_not_sent_changes_nothing);
    RUN(the_largest_frame_is_a_delta_and_a_larger_one_is_not);
    RUN(a_delta_that_does_not_fit_is_refused);
}
