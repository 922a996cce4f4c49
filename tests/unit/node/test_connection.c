/* Deadlines of a connection, over a pair of sockets, with time that the test moves. */
#include "proto/net/connection.h"

#include <sys/socket.h>

#include "proto/net/loop.h"
#include "tests/lib/check.h"

static struct loop loop;
static struct connection connection;
static int other;
static enum status ended;
static unsigned frames_n;

static void on_ready(struct connection *c)
{
    connection_set_established(c, 1000);
}

static enum status on_frame(struct connection *c, const struct frame *f)
{
    (void)c;
    (void)f;
    frames_n++;
    return OK;
}

static void on_closed(struct connection *c, enum status why, const char *text)
{
    (void)c;
    (void)text;
    ended = why;
}

static const struct connection_ops ops = {
    .ready = on_ready, .frame = on_frame, .closed = on_closed};

static void open_both(void)
{
    int pair[2];
    memset(&loop, 0, sizeof(loop));
    list_init(&loop.connections);
    list_init(&loop.dirty);
    CHECK_OK(uv_loop_init(&loop.uv));
    CHECK_OK(socketpair(AF_UNIX, SOCK_STREAM, 0, pair));
    CHECK_OK(connection_init_pipe(&connection, &loop, &ops, 65536));
    CHECK_OK(uv_pipe_open(&connection.pipe, pair[0]));
    connection_start(&connection, NULL, true, NULL);
    other = pair[1];
    ended = OK;
}

static void tick(unsigned n)
{
    for (; n > 0; n--) {
        uv_run(&loop.uv, UV_RUN_NOWAIT);
        loop.now_ms += LOOP_TICK_MS;
        connection_tick_all(&loop, loop.now_ms, 0);
    }
}

static void close_both(void)
{
    connection_close(&connection, STATUS_CLOSED, "the test is over");
    close(other);
    while (uv_loop_close(&loop.uv) == UV_EBUSY) {
        uv_run(&loop.uv, UV_RUN_ONCE);
    }
}

static void a_side_that_says_nothing_for_its_time_is_closed(void)
{
    struct buffer b = {0};
    CHECK_OK(frame_encode(&b, FRAME_PING, (struct bytes){NULL, 0}, (struct bytes){NULL, 0}));
    open_both();
    tick(1000 / LOOP_TICK_MS);
    CHECK(!connection_closing(&connection));
    CHECK_EQ(write(other, b.data, b.size), b.size);
    tick(1000 / LOOP_TICK_MS);
    CHECK(!connection_closing(&connection));
    tick(2);
    CHECK_EQ(ended, STATUS_TIMEOUT);
    close_both();
    buffer_deinit(&b);
}

static void a_pause_of_our_own_is_no_silence_of_the_other_side(void)
{
    open_both();
    loop.now_ms += 60000;
    tick(10);
    CHECK(!connection_closing(&connection));
    close_both();
}

static void a_handshake_waits_for_a_turn_that_has_time_for_it(void)
{
    open_both();
    connection.stage = CONNECTION_HANDSHAKE;
    connection.handshake_steps_max = 2;
    loop.handshake_steps = 2;
    CHECK_EQ(write(other, "x", 1), 1);
    tick(3);
    CHECK_EQ(connection.stage, CONNECTION_HANDSHAKE);
    loop.handshake_steps = 1;
    tick(1);
    CHECK(connection.stage >= CONNECTION_READY);
    CHECK_EQ(loop.handshake_steps, 2);
    close_both();
}

static unsigned frames_after(const struct buffer *frame, unsigned turns)
{
    frames_n = 0;
    CHECK_EQ(write(other, frame->data, frame->size), frame->size);
    tick(turns);
    return frames_n;
}

static void a_client_waits_when_others_have_used_the_time_of_a_turn(void)
{
    struct buffer ping = {0};
    CHECK_OK(frame_encode(&ping, FRAME_PING, (struct bytes){NULL, 0}, (struct bytes){NULL, 0}));
    open_both();
    tick(1);
    connection_flush_all(&loop);
    loop.clients.since_ns = 1;           /* long ago */
    CHECK_EQ(frames_after(&ping, 3), 1); /* a peer never waits */
    connection.takes_turns = true;
    CHECK_EQ(frames_after(&ping, 3), 0);
    connection_flush_all(&loop);
    tick(1);
    CHECK_EQ(frames_n, 1);
    close_both();
    buffer_deinit(&ping);
}

static void whoever_was_left_out_is_read_before_the_others_again(void)
{
    struct buffer ping = {0};
    CHECK_OK(frame_encode(&ping, FRAME_PING, (struct bytes){NULL, 0}, (struct bytes){NULL, 0}));
    open_both();
    tick(1);
    connection.takes_turns = true;
    CHECK_EQ(frames_after(&ping, 1), 1);
    loop.clients.crowded = loop.clients.left_out = true; /* another one found no time */
    connection_flush_all(&loop);
    CHECK_EQ(frames_after(&ping, 3), 0);
    connection_flush_all(&loop); /* now nobody was left out */
    tick(1);
    CHECK_EQ(frames_n, 1);
    close_both();
    buffer_deinit(&ping);
}

/* Whoever has not greeted may be refused yet, and there are a thousand places for such. */
static void a_long_frame_is_taken_only_after_the_greeting(void)
{
    uint8_t head[FRAME_HEAD_SIZE] = {0};
    put_le32(head, FRAME_PAYLOAD_MAX);
    put_le16(head + 4, FRAME_RAFT);
    for (int greeted = 0; greeted < 2; greeted++) {
        open_both();
        tick(1);
        connection.stage = greeted == 1 ? CONNECTION_ESTABLISHED : CONNECTION_READY;
        CHECK_EQ(write(other, head, sizeof(head)), (ssize_t)sizeof(head));
        tick(3);
        CHECK_EQ(ended, greeted == 1 ? OK : STATUS_TOO_BIG);
        CHECK_EQ(connection_held(&connection), greeted == 1 ? sizeof(head) : 0);
        close_both();
    }
}

CHECK_MAIN
{
    RUN(a_long_frame_is_taken_only_after_the_greeting);
    RUN(a_client_waits_when_others_have_used_the_time_of_a_turn);
    RUN(whoever_was_left_out_is_read_before_the_others_again);
    RUN(a_handshake_waits_for_a_turn_that_has_time_for_it);
    RUN(a_side_that_says_nothing_for_its_time_is_closed);
    RUN(a_pause_of_our_own_is_no_silence_of_the_other_side);
}
