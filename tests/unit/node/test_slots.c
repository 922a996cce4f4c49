/* Who gives a slot back: whoever holds the most, and nobody else. */
#include "proto/net/slots.h"

#include "tests/lib/check.h"

#define ALL  6u
#define EACH 4u

struct held {
    struct slot slot;
    uint64_t unused_ms;
};

static struct slots slots;
static struct held held[16];
static unsigned held_n;

static uint64_t unused_ms(const struct slot *p)
{
    return container_of(p, struct held, slot)->unused_ms;
}

static void begin(void)
{
    memset(held, 0, sizeof(held));
    held_n = 0;
    slots_init(&slots);
}

/* The number of the slot that goes for it, or -1. */
static int come(uint64_t identity)
{
    struct slot *fresh = &held[held_n++].slot;
    slots_add(&slots, fresh, identity);
    struct slot *gone = slots_surplus(&slots, fresh, ALL, EACH, unused_ms);
    if (gone == NULL) {
        return -1;
    }
    slots_remove(&slots, gone);
    return (int)(container_of(gone, struct held, slot) - held);
}

static void there_is_room_up_to_the_limits(void)
{
    begin();
    for (unsigned i = 0; i < EACH; i++) {
        CHECK_EQ(come(1), -1);
    }
    CHECK_EQ(come(2), -1);
    CHECK_EQ(come(3), -1);
    CHECK_EQ(slots.n, ALL);
}

static void over_its_own_limit_an_identity_loses_what_it_used_least(void)
{
    begin();
    CHECK_EQ(come(2), -1);
    for (unsigned i = 0; i < EACH; i++) {
        CHECK_EQ(come(1), -1);
    }
    held[0].unused_ms = 9000; /* another's */
    held[2].unused_ms = 10;
    held[3].unused_ms = 20;
    CHECK_EQ(come(1), 3);
    CHECK_EQ(come(1), 2);
    CHECK_EQ(come(1), 7); /* all are in use: the new one goes */
}

static void whoever_holds_the_most_gives_way_to_a_newcomer(void)
{
    begin();
    CHECK_EQ(come(2), -1);
    CHECK_EQ(come(1), -1);
    CHECK_EQ(come(2), -1);
    CHECK_EQ(come(1), -1);
    CHECK_EQ(come(1), -1);
    CHECK_EQ(come(1), -1);
    held[0].unused_ms = 9000;
    CHECK_EQ(come(3), 5); /* the newest of the greatest holder, as all of it is in use */
    held[1].unused_ms = 1;
    CHECK_EQ(come(4), 1);
}

static void among_equals_the_new_one_goes_unless_a_slot_is_of_no_use(void)
{
    begin();
    for (unsigned i = 0; i < ALL; i++) {
        CHECK_EQ(come(10 + i), -1);
    }
    CHECK_EQ(come(20), 6);
    held[4].unused_ms = 5;
    CHECK_EQ(come(21), 4);
}

static void what_is_removed_twice_counts_once(void)
{
    begin();
    CHECK_EQ(come(1), -1);
    CHECK_EQ(come(1), -1);
    slots_remove(&slots, &held[0].slot);
    slots_remove(&slots, &held[0].slot);
    CHECK_EQ(slots.n, 1);
}

CHECK_MAIN
{
    RUN(there_is_room_up_to_the_limits);
    RUN(over_its_own_limit_an_identity_loses_what_it_used_least);
    RUN(whoever_holds_the_most_gives_way_to_a_newcomer);
    RUN(among_equals_the_new_one_goes_unless_a_slot_is_of_no_use);
    RUN(what_is_removed_twice_counts_once);
}
