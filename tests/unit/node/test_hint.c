/* A client's hint, on its way to the subscribers and the other nodes. */
#include "node/request/hint.h"

#include <string.h>

#include "node/data/layout.h"
#include "proto/net/loop.h"
#include "node/self.h"
#include "tests/lib/check.h"

static struct loop loop;
static const struct layout_node me;
static struct self self = {.loop = &loop, .me = &me};
static struct service service;
static struct request request;
static struct response told;
static unsigned done;

static void on_done(struct request *r, const struct response *response)
{
    CHECK(r == &request);
    told = *response;
    done++;
}

static enum status touch(const void *payload, size_t size)
{
    memset(&service, 0, sizeof(service));
    memset(&request, 0, sizeof(request));
    service.self = &self;
    service.requests_n = 1;
    service.bytes = size;
    list_init(&service.subscribers);
    list_init(&service.free);
    request.service = &service;
    request.done = on_done;
    request.asker.identity =
        (struct tls_identity){.kind = TLS_OPERATOR, .name = "otto", .role = "operator"};
    request.payload = (struct bytes){payload, size};
    done = 0;
    hint_touch(&request);
    CHECK_EQ(done, 1);
    return told.status;
}

static void a_hint_is_for_the_feeds_of_the_users_stores(void)
{
    char *stores[] = {(char *)"beijing", (char *)"shanghai"};
    Mq__Event e = MQ__EVENT__INIT;
    CHECK(hint_is_for(&e, "guangzhou")); /* which ones is not known */
    e.stores = stores;
    e.n_stores = 2;
    CHECK(hint_is_for(&e, "beijing"));
    CHECK(hint_is_for(&e, "shanghai"));
    CHECK(!hint_is_for(&e, "guangzhou"));
    CHECK(!hint_is_for(&e, "beijing2"));
    CHECK(!hint_is_for(&e, ""));
}

static void what_the_other_nodes_would_refuse_is_refused_here(void)
{
    static const uint8_t nobody[] = {18, 1, 'm'};
    static const uint8_t nonsense[] = {0xff, 0xff};
    static const uint8_t no_number[] = {10, 3, 'a', 'd', 'a', 0x80, 0, 7};
    static uint8_t big[1030] = {18, 0x83, 8}; /* a mailbox of 1027 bytes */
    memset(big + 3, 'm', sizeof(big) - 3);
    CHECK_EQ(touch(nobody, sizeof(nobody)), STATUS_MALFORMED);
    CHECK_EQ(touch(nonsense, sizeof(nonsense)), STATUS_MALFORMED);
    CHECK_EQ(touch(no_number, sizeof(no_number)), STATUS_MALFORMED);
    CHECK_EQ(touch(big, sizeof(big)), STATUS_MALFORMED);
}

CHECK_MAIN
{
    RUN(a_hint_is_for_the_feeds_of_the_users_stores);
    RUN(what_the_other_nodes_would_refuse_is_refused_here);
}
