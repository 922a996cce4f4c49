/* A crowd at the door leaves the loop its time. */
#include "proto/net/acceptor.h"

#include <dlfcn.h>
#include <errno.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "tests/lib/check.h"

#define CROWD 100u

static uv_loop_t loop;
static struct acceptor acceptor;
static int crowd[CROWD];
static unsigned taken;
static bool no_memory, no_ipv6;

/* In front of libc's, for libuv too: a kernel that was started with ipv6.disable=1. */
int socket(int family, int type, int protocol)
{
    static int (*real)(int, int, int);
    if (real == NULL) {
        *(void **)&real = dlsym(RTLD_NEXT, "socket");
    }
    if (family == AF_INET6 && no_ipv6) {
        errno = EAFNOSUPPORT;
        return -1;
    }
    return real(family, type, protocol);
}

static void on_closed(uv_handle_t *h)
{
    free(h);
}

static bool take(struct acceptor *a)
{
    uv_tcp_t *c = no_memory ? NULL : malloc(sizeof(*c));
    if (c == NULL) {
        return false;
    }
    CHECK_EQ(uv_tcp_init(a->stream.loop, c), 0);
    CHECK_EQ(uv_accept(&a->stream, (uv_stream_t *)c), 0);
    uv_close((uv_handle_t *)c, on_closed);
    taken++;
    return true;
}

static void open_with_a_crowd(void)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int size = sizeof(address);
    memset(&acceptor, 0, sizeof(acceptor));
    taken = 0;
    CHECK_EQ(uv_loop_init(&loop), 0);
    acceptor.take = take;
    CHECK_EQ(acceptor_open_tcp(&acceptor, &loop, (struct sockaddr *)&address), 0);
    CHECK_EQ(uv_tcp_getsockname(&acceptor.tcp, (struct sockaddr *)&address, &size), 0);
    for (unsigned i = 0; i < CROWD; i++) {
        crowd[i] = socket(AF_INET, SOCK_STREAM, 0);
        CHECK_EQ(connect(crowd[i], (struct sockaddr *)&address, sizeof(address)), 0);
    }
}

static void close_all(void)
{
    acceptor_close(&acceptor);
    acceptor_close(&acceptor);
    CHECK_EQ(uv_run(&loop, UV_RUN_DEFAULT), 0);
    CHECK_EQ(uv_loop_close(&loop), 0);
    for (unsigned i = 0; i < CROWD; i++) {
        close(crowd[i]);
    }
}

static void few_are_taken_in_a_turn_and_all_in_the_end(void)
{
    open_with_a_crowd();
    for (unsigned before = 0; taken < CROWD; before = taken) {
        uv_run(&loop, UV_RUN_ONCE);
        CHECK(taken - before <= 2 * ACCEPTS_MAX); /* timers run before the poll, too */
    }
    close_all();
}

static void whoever_finds_no_memory_is_taken_later(void)
{
    open_with_a_crowd();
    no_memory = true;
    for (int i = 0; i < 5; i++) {
        uv_run(&loop, UV_RUN_ONCE);
    }
    CHECK_EQ(taken, 0);
    no_memory = false;
    while (taken < CROWD) {
        uv_run(&loop, UV_RUN_ONCE);
    }
    close_all();
}

static void every_address_takes(int family)
{
    struct sockaddr_in6 every = {.sin6_family = AF_INET6};
    struct sockaddr_storage bound;
    struct sockaddr_in v4 = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int size = sizeof(bound);
    CHECK_EQ(uv_loop_init(&loop), 0);
    CHECK_EQ(acceptor_open_tcp(&acceptor, &loop, (struct sockaddr *)&every), 0);
    CHECK_EQ(uv_tcp_getsockname(&acceptor.tcp, (struct sockaddr *)&bound, &size), 0);
    CHECK_EQ(bound.ss_family, family);
    v4.sin_port = ((const struct sockaddr_in *)&bound)->sin_port;
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    CHECK_EQ(connect(fd, (const struct sockaddr *)&v4, sizeof(v4)), 0);
    close(fd);
    acceptor_close(&acceptor);
    CHECK_EQ(uv_run(&loop, UV_RUN_DEFAULT), 0);
    CHECK_EQ(uv_loop_close(&loop), 0);
}

static void every_address_is_both_families_or_the_one_that_the_kernel_has(void)
{
    every_address_takes(AF_INET6);
    no_ipv6 = true;
    every_address_takes(AF_INET);
    no_ipv6 = false;
}

CHECK_MAIN
{
    RUN(few_are_taken_in_a_turn_and_all_in_the_end);
    RUN(every_address_is_both_families_or_the_one_that_the_kernel_has);
    RUN(whoever_finds_no_memory_is_taken_later);
}
