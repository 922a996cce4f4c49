/* The connection of a feed: the resolver of its site is silent, or a name has dead addresses. */
#include "mailhost/cluster/uplink.h"

#include <unistd.h>

#include "tests/lib/check.h"
#include "tests/lib/held_resolver.h"

static struct uplink uplink;
static bool stopped;

static void on_stopped(struct uplink *u)
{
    (void)u;
    stopped = true;
}

/* Port 1 of this machine: whoever dials it is refused at once. */
static void a_silent_resolver_does_not_keep_it_from_the_next_node(void)
{
    static const struct setting_list nodes = {2, {"a@a.example:1", "b@127.0.0.1:1"}};
    static const struct uuid any;
    uv_loop_t loop;
    CHECK_EQ(uv_loop_init(&loop), 0);
    uplink.stopped = on_stopped;
    resolver_hold(true);
    CHECK_OK(uplink_start(&uplink, &loop, &nodes, NULL, &any));
    while (!resolver_waits()) {
        uv_run(&loop, UV_RUN_NOWAIT);
    }
    CHECK_EQ(uplink.node, 0);
    uv_timer_start(&uplink.timer, uplink.timer.timer_cb, 0, 0); /* its deadline has passed */
    while (!uplink.socket_open) {
        uv_run(&loop, UV_RUN_ONCE);
    }
    CHECK_EQ(uplink.node, 1);
    CHECK_EQ(resolver_asked(), 1);
    resolver_hold(false);
    uplink_stop(&uplink);
    uv_run(&loop, UV_RUN_DEFAULT);
    CHECK(stopped);
    CHECK_EQ(uv_loop_close(&loop), 0);
}

static int listen_on_loopback(unsigned *out_port)
{
    struct sockaddr_in a = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof(a);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    CHECK_EQ(bind(fd, (const struct sockaddr *)&a, size), 0);
    CHECK_EQ(listen(fd, 1), 0);
    CHECK_EQ(getsockname(fd, (struct sockaddr *)&a, &size), 0);
    *out_port = ntohs(a.sin_port);
    return fd;
}

/* The list has one node: if its other address were not tried, the feed would never connect. */
static void a_dead_first_address_does_not_keep_it_from_the_second(void)
{
    static struct setting_list nodes = {.n = 1};
    static const struct uuid any;
    uv_loop_t loop;
    unsigned port;
    int fd = listen_on_loopback(&port);
    snprintf(nodes.items[0], sizeof(nodes.items[0]), "a@a.example:%u", port);
    CHECK_EQ(uv_loop_init(&loop), 0);
    memset(&uplink, 0, sizeof(uplink));
    stopped = false;
    uplink.stopped = on_stopped;
    resolver_dead_first(true);
    CHECK_OK(uplink_start(&uplink, &loop, &nodes, NULL, &any));
    while (uplink.state != UPLINK_OPEN) {
        uv_run(&loop, UV_RUN_ONCE);
    }
    CHECK_EQ(uplink.tried, 2);
    CHECK_EQ(uplink.backoff_ms, UPLINK_BACKOFF_MIN_MS); /* without a pause */
    uplink_stop(&uplink);
    uv_run(&loop, UV_RUN_DEFAULT);
    CHECK(stopped);
    CHECK_EQ(uv_loop_close(&loop), 0);
    close(fd);
}

/* Returns the node that follows when the connection to node `lost` of four ends. */
static unsigned node_after(unsigned lost, bool has_answered)
{
    static const struct setting_list nodes = {
        4, {"a@127.0.0.1:1", "b@127.0.0.1:1", "c@127.0.0.1:1", "d@127.0.0.1:1"}};
    static const struct uuid any;
    uv_loop_t loop;
    CHECK_EQ(uv_loop_init(&loop), 0);
    memset(&uplink, 0, sizeof(uplink));
    uplink.stopped = on_stopped;
    CHECK_OK(uplink_start(&uplink, &loop, &nodes, NULL, &any));
    uplink.node = lost;
    uplink.has_answered = has_answered;
    while (uplink.node == lost) {
        uv_run(&loop, UV_RUN_ONCE);
    }
    unsigned next = uplink.node;
    CHECK(!uplink.has_answered);
    uplink_stop(&uplink);
    uv_run(&loop, UV_RUN_DEFAULT);
    CHECK_EQ(uv_loop_close(&loop), 0);
    return next;
}

static void the_list_begins_again_only_after_a_node_that_has_answered(void)
{
    CHECK_EQ(node_after(2, true), 0);
    CHECK_EQ(node_after(2, false), 3);
    CHECK_EQ(node_after(0, true), 1);
}

CHECK_MAIN
{
    RUN(a_silent_resolver_does_not_keep_it_from_the_next_node);
    RUN(a_dead_first_address_does_not_keep_it_from_the_second);
    RUN(the_list_begins_again_only_after_a_node_that_has_answered);
}
