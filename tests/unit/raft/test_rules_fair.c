/* Turns of clients before the log. */
#include "raft/rules/fair.h"

#include "tests/lib/check.h"

#define ITEMS 64u

static struct fair_queue q;
static struct fair_item items[ITEMS];
static unsigned n;

static void begin(void)
{
    fair_init(&q);
    n = 0;
}

static struct fair_item *add(uint64_t client, uint64_t cost)
{
    struct fair_item *i = &items[n++];
    *i = (struct fair_item){.client = client, .cost = cost, .bytes = 10};
    fair_add(&q, i);
    return i;
}

static struct fair_item *take(void)
{
    struct fair_item *i = fair_next(&q);
    if (i != NULL) {
        fair_remove(&q, i);
    }
    return i;
}

static void the_commands_of_one_client_stay_in_order(void)
{
    begin();
    for (unsigned i = 0; i < 10; i++) {
        add(7, 100 - 10 * i);
    }
    for (unsigned i = 0; i < 10; i++) {
        CHECK(take() == &items[i]);
    }
    CHECK(take() == NULL);
}

static void a_cheap_command_passes_all_dear_ones_of_others(void)
{
    begin();
    for (unsigned i = 0; i < 20; i++) {
        add(i % 4, 1000);
    }
    take();
    struct fair_item *cheap = add(9, 1);
    CHECK(take() == cheap);
}

/* Two who want all there is get the same cost each, not the same number of commands. */
static void clients_share_by_cost(void)
{
    uint64_t got[2] = {0, 0};
    begin();
    for (unsigned i = 0; i < 30; i++) {
        add(0, 10);
        if (i < 10) {
            add(1, 40);
        }
    }
    for (unsigned i = 0; i < 25; i++) {
        struct fair_item *next = take();
        got[next->client] += next->cost;
        CHECK(got[0] <= got[1] + 40 && got[1] <= got[0] + 40);
    }
}

/* It has one command under way at a time, and never one that waits behind another. */
static void one_who_waits_for_each_answer_gets_no_more_than_its_allowance(void)
{
    uint64_t got[2] = {0, 0};
    begin();
    for (unsigned i = 0; i < 20; i++) {
        add(0, 10);
    }
    add(1, 10);
    for (unsigned i = 0; i < 30; i++) {
        struct fair_item *next = take();
        got[next->client] += next->cost;
        CHECK(got[0] <= got[1] + 10 && got[1] <= got[0] + 10);
        if (next->client == 1) {
            add(1, 10);
        }
    }
}

/* Each of them has one cheap command under way at a time, and they are more than are remembered one
 * by one. */
static void a_dear_command_has_its_turn_among_any_number_of_clients(void)
{
    unsigned passed = 0;
    begin();
    struct fair_item *dear = add(0, 1000);
    for (; passed < 8 * FAIR_SERVED; passed++) {
        n = 1;
        add(1 + passed % (2 * FAIR_SERVED), 1);
        if (take() == dear) {
            break;
        }
    }
    CHECK(passed <= FAIR_SERVED);
}

static void what_no_longer_waits_leaves_the_others_as_they_were(void)
{
    begin();
    struct fair_item *a = add(1, 10), *b = add(1, 10), *c = add(1, 10);
    struct fair_item *d = add(1 + FAIR_BUCKETS, 15); /* in the same bucket */
    CHECK_EQ(fair_first(&q, 1)->client_bytes, 30);
    fair_remove(&q, b);
    CHECK_EQ(fair_first(&q, 1)->client_bytes, 20);
    fair_remove(&q, a);
    CHECK(fair_first(&q, 1) == c);
    CHECK_EQ(c->client_bytes, 10);
    CHECK(take() == d);
    CHECK(take() == c);
    CHECK(fair_first(&q, 1) == NULL);
}

CHECK_MAIN
{
    RUN(the_commands_of_one_client_stay_in_order);
    RUN(a_cheap_command_passes_all_dear_ones_of_others);
    RUN(clients_share_by_cost);
    RUN(one_who_waits_for_each_answer_gets_no_more_than_its_allowance);
    RUN(a_dear_command_has_its_turn_among_any_number_of_clients);
    RUN(what_no_longer_waits_leaves_the_others_as_they_were);
}
