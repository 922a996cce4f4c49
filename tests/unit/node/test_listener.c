/* What clients make a node keep in memory has a limit for all of them together. */
#include "node/net/listener.h"

#include "proto/net/loop.h"
#include "node/self.h"
#include "tests/lib/check.h"

static struct loop loop;
static struct self self = {.loop = &loop};
static struct listener listener;
static struct session sessions[3];

static void on_closed(struct connection *c, enum status why, const char *text)
{
    (void)c;
    (void)why;
    (void)text;
}

static const struct connection_ops ops = {.closed = on_closed};

/* A client that has sent a part of a frame. */
static void come(struct session *s, uint64_t certificate, size_t bytes)
{
    uint8_t *at;
    memset(s, 0, sizeof(*s));
    s->kind = SESSION_CLIENT;
    CHECK_OK(connection_init_pipe(&s->connection, &loop, &ops, 65536));
    CHECK_OK(buffer_reserve(&s->connection.in, bytes, &at));
    memset(at, 0, bytes);
    s->connection.in.size += bytes;
    slots_add(&listener.slots[SESSION_CLIENT], &s->slot, certificate);
}

static void requests_that_do_not_end_count_against_whoever_has_the_most(void)
{
    list_init(&loop.connections);
    list_init(&loop.dirty);
    CHECK_OK(uv_loop_init(&loop.uv));
    listener.self = &self;
    slots_init(&listener.slots[SESSION_CLIENT]);
    come(&sessions[0], 1, 40000);
    come(&sessions[1], 2, 50000);
    come(&sessions[2], 1, 30000);
    CHECK_EQ(listener_limit_held(&listener, 120000), 120000);
    CHECK_EQ(listener_limit_held(&listener, 119999), 80000);
    CHECK(connection_closing(&sessions[0].connection));
    CHECK(!connection_closing(&sessions[1].connection) &&
          !connection_closing(&sessions[2].connection));
    CHECK_EQ(listener.turned_away[CROWD_ANSWERS].n, 1);
    for (int i = 0; i < 3; i++) {
        connection_close(&sessions[i].connection, OK, "the test is over");
    }
    CHECK_EQ(uv_run(&loop.uv, UV_RUN_DEFAULT), 0);
    CHECK_EQ(uv_loop_close(&loop.uv), 0);
}

static void a_stranger_who_comes_again_and_again_hides_no_other_refusal(void)
{
    struct refused_lines r = {0};
    CHECK(refused_lines_take(&r, 1, 5000));
    CHECK(!refused_lines_take(&r, 1, 5999));
    CHECK(refused_lines_take(&r, 2, 5999));
    CHECK(refused_lines_take(&r, 1, 6000));
}

static void a_crowd_of_strangers_does_not_fill_the_log(void)
{
    struct refused_lines r = {0};
    unsigned lines = 0;
    for (uint64_t address = 1; address <= 1000; address++) {
        lines += refused_lines_take(&r, address, 5000) ? 1 : 0;
    }
    CHECK_EQ(lines, REFUSED_LINES_MAX);
    CHECK(refused_lines_take(&r, 1000, 6000));
}

CHECK_MAIN
{
    RUN(a_stranger_who_comes_again_and_again_hides_no_other_refusal);
    RUN(a_crowd_of_strangers_does_not_fill_the_log);
    RUN(requests_that_do_not_end_count_against_whoever_has_the_most);
}
