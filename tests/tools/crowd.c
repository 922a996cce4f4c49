/* Many connections at once that take a node's places, time or memory, as strangers and greedy
 * clients would.
 *
 *   crowd --node H:P[,H:P...] --ca F --cert F --key F --mode MODE
 *         [--sockets N] [--seconds S] [--addresses N] [--first A.B.C.D]
 *
 *   reconnect  begins a handshake, resets the connection at the first answer, and comes again
 *   slow       begins a handshake with one byte a second
 *   silent     says nothing
 *   idle       a client that has greeted and asks nothing
 *   greedy     a client that asks 60 times for the dictionary `prefs` of user alice, and reads
 *              nothing
 *
 * A client that is turned away connects again at once. The connections come from N consecutive
 * addresses, beginning with --first (127.9.0.1). The program prints what became of the connections
 * and exits with 0. */
#include <arpa/inet.h>
#include <errno.h>
#include <getopt.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/clock.h"
#include "proto/api.pb-c.h"
#include "proto/frame.h"
#include "proto/tls.h"

#define NODES_N_MAX 16
#define GREEDY_N    60 /* requests, each with 512 kB of answer where there is so much */

enum mode { MODE_RECONNECT, MODE_SLOW, MODE_SILENT, MODE_IDLE, MODE_GREEDY, MODES };
static const char *const mode_names[MODES] = {"reconnect", "slow", "silent", "idle", "greedy"};

struct member {
    int fd;
    bool connected, asked;
    size_t said;     /* slow: bytes of `hello` */
    struct tls *tls; /* idle and greedy */
    struct buffer plain, cipher;
};

static struct sockaddr_in nodes[NODES_N_MAX];
static unsigned nodes_n, sockets = 400, seconds = 10, addresses = 1, turn;
static uint32_t first_address = 0x7f090001;
static enum mode mode = MODES;
static struct tls_context *context;
static struct buffer hello; /* a ClientHello */
static int events;
static unsigned long connected_total, ended_total, greeted_total;

static void die(const char *what)
{
    fprintf(stderr, "crowd: %s: %s\n", what, strerror(errno));
    exit(2);
}

static const char *const alpns[] = {ALPN_CLIENT, NULL};

static void watch(struct member *m, int operation, uint32_t wanted)
{
    struct epoll_event e = {.events = wanted, .data.ptr = m};
    if (epoll_ctl(events, operation, m->fd, &e) != 0) {
        die("epoll");
    }
}

static void dial(struct member *m)
{
    struct sockaddr_in from = {.sin_family = AF_INET,
                               .sin_addr.s_addr = htonl(first_address + turn % addresses)};
    const struct sockaddr_in *to = &nodes[turn++ % nodes_n];
    struct linger hard = {1, 0};
    int one = 1;
    memset(m, 0, sizeof(*m));
    m->fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (m->fd < 0) {
        die("socket");
    }
    (void)setsockopt(m->fd, SOL_SOCKET, SO_LINGER, &hard, sizeof(hard));
    (void)setsockopt(m->fd, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, &one, sizeof(one));
    if (bind(m->fd, (struct sockaddr *)&from, sizeof(from)) != 0 ||
        (connect(m->fd, (const struct sockaddr *)to, sizeof(*to)) != 0 && errno != EINPROGRESS)) {
        die("connect");
    }
    watch(m, EPOLL_CTL_ADD, EPOLLOUT);
}

static void come_again(struct member *m)
{
    ended_total++;
    close(m->fd);
    tls_free(m->tls);
    buffer_deinit(&m->plain);
    buffer_deinit(&m->cipher);
    dial(m);
}

/* ---- with a certificate ---- */

static bool flush(struct member *m)
{
    while (m->cipher.size > 0) {
        ssize_t n = send(m->fd, m->cipher.data, m->cipher.size, MSG_NOSIGNAL);
        if (n <= 0) {
            return n < 0 && errno == EAGAIN; /* what it does not take it need not have */
        }
        buffer_consume(&m->cipher, (size_t)n);
    }
    return true;
}

static void say(struct member *m, enum frame_kind kind, struct bytes header, struct bytes payload)
{
    struct buffer frame;
    buffer_init(&frame, 0);
    if (frame_encode(&frame, kind, header, payload) != OK ||
        tls_send(m->tls, frame.data, frame.size, &m->cipher) != OK) {
        die("cannot say it");
    }
    buffer_deinit(&frame);
}

static void ask_much(struct member *m)
{
    Mq__Query query = MQ__QUERY__INIT;
    Mq__QueryDict dict = MQ__QUERY_DICT__INIT;
    uint8_t asked[64];
    char user[] = "alice", name[] = "prefs";
    dict.namespace_ = name;
    dict.user = user;
    dict.prefix = true;
    query.body_case = MQ__QUERY__BODY_DICT;
    query.dict = &dict;
    struct bytes payload = {asked, mq__query__pack(&query, asked)};
    for (uint64_t i = 1; i <= GREEDY_N; i++) {
        Mq__RequestHeader h = MQ__REQUEST_HEADER__INIT;
        uint8_t packed[128];
        h.id = i;
        h.op = MQ__OP__OP_QUERY;
        h.shard = 1;
        h.deadline_ms = 60000;
        say(m, FRAME_CLIENT_REQUEST, (struct bytes){packed, mq__request_header__pack(&h, packed)},
            payload);
    }
}

/* false: it has been turned away. */
static bool greet(struct member *m)
{
    uint8_t data[16384];
    ssize_t n = read(m->fd, data, sizeof(data));
    if (n <= 0) {
        return n < 0 && errno == EAGAIN;
    }
    if (tls_receive(m->tls, data, (size_t)n, &m->plain, &m->cipher) != OK) {
        return false;
    }
    if (tls_ready(m->tls) && !m->asked) {
        Mq__ClientHello h = MQ__CLIENT_HELLO__INIT;
        uint8_t packed[64];
        h.version = WIRE_VERSION;
        say(m, FRAME_CLIENT_HELLO, (struct bytes){packed, mq__client_hello__pack(&h, packed)},
            (struct bytes){NULL, 0});
        m->asked = true;
    }
    if (m->plain.size > 0) { /* its hello */
        greeted_total++;
        buffer_clear(&m->plain);
        if (mode == MODE_GREEDY) {
            ask_much(m);
            watch(m, EPOLL_CTL_MOD, 0); /* and reads nothing more */
        }
    }
    return flush(m);
}

/* ---- all ---- */

static bool begin(struct member *m)
{
    int error = 0;
    socklen_t size = sizeof(error);
    if (getsockopt(m->fd, SOL_SOCKET, SO_ERROR, &error, &size) != 0 || error != 0) {
        return false;
    }
    m->connected = true;
    connected_total++;
    watch(m, EPOLL_CTL_MOD, EPOLLIN);
    if (mode == MODE_SILENT || mode == MODE_SLOW) {
        return true;
    }
    if (mode == MODE_RECONNECT) {
        return send(m->fd, hello.data, hello.size, MSG_NOSIGNAL) == (ssize_t)hello.size;
    }
    return tls_new(context, false, alpns, &m->tls) == OK &&
           tls_receive(m->tls, NULL, 0, &m->plain, &m->cipher) == OK && flush(m);
}

/* What the node says to it is found by the next epoll_wait(). */
static void say_one_byte_more(struct member *members)
{
    for (unsigned i = 0; i < sockets; i++) {
        struct member *m = &members[i];
        if (m->connected && m->said < hello.size &&
            send(m->fd, hello.data + m->said, 1, MSG_NOSIGNAL) == 1) {
            m->said++;
        }
    }
}

static void run(void)
{
    struct member *members = calloc(sockets, sizeof(*members));
    uint64_t end = clock_monotonic_ms(&clock_system) + seconds * 1000ull, said_ms = 0;
    struct epoll_event found[256];
    events = epoll_create1(EPOLL_CLOEXEC);
    if (members == NULL || events < 0) {
        die("memory");
    }
    for (unsigned i = 0; i < sockets; i++) {
        dial(&members[i]);
    }
    while (clock_monotonic_ms(&clock_system) < end) {
        int n = epoll_wait(events, found, 256, 50);
        uint64_t now = clock_monotonic_ms(&clock_system);
        if (mode == MODE_SLOW && now - said_ms >= 1000) {
            said_ms = now;
            say_one_byte_more(members);
        }
        for (int i = 0; i < n; i++) {
            struct member *m = found[i].data.ptr;
            bool stays = (found[i].events & (EPOLLERR | EPOLLHUP)) == 0 &&
                         (!m->connected ? begin(m) : m->tls != NULL && greet(m));
            if (!stays) {
                come_again(m);
            }
        }
    }
    printf("%u sockets for %u s: %lu connections, %lu ended, %lu greeted\n", sockets, seconds,
           connected_total, ended_total, greeted_total);
}

static void add_nodes(const char *text)
{
    char address[32];
    unsigned port;
    int used;
    while (sscanf(text, "%31[0-9.]:%u%n", address, &port, &used) == 2 && nodes_n < NODES_N_MAX) {
        struct sockaddr_in *a = &nodes[nodes_n++];
        a->sin_family = AF_INET;
        a->sin_port = htons((uint16_t)port);
        if (inet_pton(AF_INET, address, &a->sin_addr) != 1) {
            break;
        }
        text += used + (text[used] == ',');
    }
    if (*text != '\0') {
        errno = EINVAL;
        die("--node is address:port,...");
    }
}

static void parse(int argc, char **argv)
{
    static const struct option options[] = {{"node", 1, NULL, 'n'},    {"ca", 1, NULL, 'a'},
                                            {"cert", 1, NULL, 'c'},    {"key", 1, NULL, 'k'},
                                            {"mode", 1, NULL, 'm'},    {"sockets", 1, NULL, 's'},
                                            {"seconds", 1, NULL, 't'}, {"addresses", 1, NULL, 'A'},
                                            {"first", 1, NULL, 'f'},   {NULL, 0, NULL, 0}};
    const char *ca = "", *certificate = "", *key = "";
    struct error e = {0};
    struct in_addr first;
    for (int c; (c = getopt_long(argc, argv, "", options, NULL)) != -1;) {
        switch (c) {
            case 'n':
                add_nodes(optarg);
                break;
            case 'a':
                ca = optarg;
                break;
            case 'c':
                certificate = optarg;
                break;
            case 'k':
                key = optarg;
                break;
            case 'm':
                for (mode = 0; mode < MODES && strcmp(mode_names[mode], optarg) != 0; mode++) {
                }
                break;
            case 's':
                sockets = (unsigned)strtoul(optarg, NULL, 10);
                break;
            case 't':
                seconds = (unsigned)strtoul(optarg, NULL, 10);
                break;
            case 'A':
                addresses = (unsigned)strtoul(optarg, NULL, 10);
                break;
            case 'f':
                first_address = inet_pton(AF_INET, optarg, &first) == 1 ? ntohl(first.s_addr) : 0;
                break;
            default:
                exit(2);
        }
    }
    errno = EINVAL;
    if (nodes_n == 0 || mode == MODES || sockets == 0 || addresses == 0 || first_address == 0 ||
        tls_context_new(ca, certificate, key, &context, &e) != OK) {
        die(e.text[0] != '\0' ? e.text : "see the top of crowd.c");
    }
}

int main(int argc, char **argv)
{
    struct rlimit r;
    struct tls *tls;
    struct buffer plain = {0};
    parse(argc, argv);
    if (getrlimit(RLIMIT_NOFILE, &r) == 0) {
        r.rlim_cur = r.rlim_max;
        (void)setrlimit(RLIMIT_NOFILE, &r);
    }
    if (tls_new(context, false, alpns, &tls) != OK ||
        tls_receive(tls, NULL, 0, &plain, &hello) != OK) {
        die("no greeting");
    }
    run();
    return 0;
}
