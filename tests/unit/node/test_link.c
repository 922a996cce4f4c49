/* Links to a node that is configured by name, while the resolver is silent: as when its site is cut
 * off. */
#include "node/net/link.h"

#include "node/node.h"
#include "tests/lib/check.h"
#include "tests/lib/held_resolver.h"

static struct node node;

static void on_tick(void *arg, uint64_t now_ms)
{
    (void)arg;
    (void)now_ms;
}

static const struct loop_ops loop_operations = {.flush = connection_flush_all, .tick = on_tick};

static const struct link_ops link_operations; /* no link comes up */

/* Port 1 of this machine: whoever dials it is refused at once. */
static struct link *open_link(void)
{
    memset(&node, 0, sizeof(node));
    struct layout_node *to = &node.layout.nodes[1];
    node.layout.nodes_n = 2;
    node.self = node_facts(&node);
    node.self.me = &node.layout.nodes[0];
    to->node = 2;
    snprintf(to->name, sizeof(to->name), "b");
    snprintf(to->address, sizeof(to->address), "b.example:1");
    CHECK_OK(loop_init(&node.loop, &loop_operations, &node));
    CHECK_OK(links_init(&node.links, &node.self, &link_operations, NULL));
    return links_find(&node.links, 2);
}

static void turn(uint64_t now_ms)
{
    node.loop.now_ms = now_ms;
    connection_tick_all(&node.loop, now_ms, 0);
    links_tick(&node.links, now_ms);
    uv_run(&node.loop.uv, UV_RUN_NOWAIT);
}

static bool refused(const struct link *l)
{
    return l->refused;
}

static bool waits(const struct link *l)
{
    return l->lookup.question != NULL && resolver_waits();
}

static void turn_until(bool (*what)(const struct link *l), const struct link *l)
{
    uint64_t until_ms = clock_monotonic_ms(&clock_system) + 20000;
    while (!what(l)) {
        uint64_t now_ms = clock_monotonic_ms(&clock_system);
        CHECK(now_ms < until_ms);
        turn(now_ms);
        uv_sleep(1);
    }
}

static void close_link(void)
{
    links_stop(&node.links);
    for (int i = 0; i < 10; i++) {
        uv_run(&node.loop.uv, UV_RUN_NOWAIT);
    }
    links_deinit(&node.links);
}

/* The resolver's thread finds the loop, and nobody else. */
static void close_loop(void)
{
    resolver_hold(false);
    while (uv_loop_close(&node.loop.uv) == UV_EBUSY) {
        uv_run(&node.loop.uv, UV_RUN_ONCE);
    }
}

/* A minute passes after the link was lost, and with it many deadlines. */
static void a_silent_resolver_is_asked_once(void)
{
    struct link *l = open_link();
    unsigned before = resolver_asked();
    resolver_hold(true);
    l->ended = true;
    l->channels[0].probes = l->channels[1].probes = 4;
    uint64_t end_ms = node.loop.now_ms;
    for (uint64_t left_ms = 60000; left_ms > 0; left_ms -= LOOP_TICK_MS) {
        turn(end_ms - left_ms);
    }
    while (resolver_asked() == before) {
        uv_sleep(1); /* its thread begins */
    }
    CHECK_EQ(resolver_asked(), before + 1);
    CHECK_EQ(l->answer, ANSWER_TIMEOUT);
    CHECK(strstr(l->text, "the resolver does not answer") != NULL);
    resolver_hold(false);
    turn_until(refused, l); /* it was dialled */
    close_link();
    if (!loop_deinit(&node.loop)) { /* it was asked again meanwhile */
        close_loop();
    }
}

static void while_the_resolver_is_silent_the_last_address_is_dialled(void)
{
    struct link *l = open_link();
    turn_until(refused, l);
    resolver_hold(true);
    turn_until(waits, l);
    l->refused = false;
    turn_until(refused, l);
    CHECK(waits(l)); /* still */
    resolver_hold(false);
    close_link();
    if (!loop_deinit(&node.loop)) { /* it was asked again meanwhile */
        close_loop();
    }
}

static void a_node_that_stops_does_not_wait_for_the_resolver(void)
{
    (void)open_link();
    unsigned before = resolver_asked();
    resolver_hold(true);
    turn(node.loop.now_ms);
    while (resolver_asked() == before) {
        uv_sleep(1);
    }
    close_link();
    CHECK(!loop_deinit(&node.loop));
    close_loop();
}

static void on_end(struct connection *c, enum status why, const char *text)
{
    (void)c;
    (void)why;
    (void)text;
}

static const struct connection_ops connection_operations = {.closed = on_end};

static void pass(uint64_t *now_ms, uint64_t ms)
{
    for (uint64_t end_ms = *now_ms + ms; *now_ms < end_ms;) {
        *now_ms += LOOP_TICK_MS;
        links_tick(&node.links, *now_ms);
    }
}

static bool round_ended(const struct link *l)
{
    return l->channels[0].state == LINK_IDLE && l->channels[0].tried > 0;
}

/* It is refused at each. Only then does the link pause. */
static void each_address_of_a_name_is_dialled(void)
{
    struct link *l = open_link();
    resolver_dead_first(true);
    turn_until(round_ended, l);
    CHECK_EQ(l->channels[0].tried, 2);
    CHECK_EQ(l->answer, ANSWER_REFUSED);
    resolver_dead_first(false);
    close_link();
    if (!loop_deinit(&node.loop)) { /* it was asked again meanwhile */
        close_loop();
    }
}

/* It is frozen for a minute, as when its virtual machine moves: pongs wait in its sockets. */
static void a_node_that_stood_still_keeps_its_links(void)
{
    struct link *l = open_link();
    uint64_t now_ms = node.loop.now_ms;
    for (int c = 0; c < CHANNEL_COUNT; c++) {
        struct link_channel *ch = &l->channels[c];
        CHECK_OK(connection_init_tcp(&ch->connection, &node.loop, &connection_operations, 65536));
        ch->state = LINK_UP;
        ch->pong_ms = now_ms;
    }
    struct connection *control = &l->channels[CHANNEL_CONTROL].connection;
    pass(&now_ms, 1000);
    now_ms += 60000;
    pass(&now_ms, PONG_MS_MAX - 2000);
    CHECK(!connection_closing(control));
    now_ms += 60000;     /* a pause does not begin the wait anew */
    pass(&now_ms, 1000); /* now the other is silent */
    CHECK(connection_closing(control));
    close_link();
    CHECK(loop_deinit(&node.loop));
}

CHECK_MAIN
{
    RUN(a_silent_resolver_is_asked_once);
    RUN(while_the_resolver_is_silent_the_last_address_is_dialled);
    RUN(each_address_of_a_name_is_dialled);
    RUN(a_node_that_stood_still_keeps_its_links);
    RUN(a_node_that_stops_does_not_wait_for_the_resolver);
}
