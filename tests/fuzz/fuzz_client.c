/* Fuzzes the bytes that a node sends, in chunks of any size, to a client with requests in flight.
 * Each request completes exactly once. The client never reads or writes outside its buffers (the
 * sanitizers check that). The first byte is the size of the chunks. Its highest bit says whether
 * the client expects one particular cluster and the clock runs fast. */
#include "proto/client.h"

#include <stdlib.h>
#include <string.h>

#include "tests/fuzz/hello_version.h"

#define REQUESTS 5

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void on_done(struct client_request *r)
{
    int *n = r->arg;
    (*n)++;
}

static void on_event(void *arg, const Mq__Event *event)
{
    (void)arg;
    if (event == NULL) {
        abort();
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct uuid expected = {{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16}};
    struct client c;
    struct client_request r[REQUESTS];
    int done[REQUESTS] = {0};
    bool strict = size > 0 && (data[0] & 128) != 0;
    if (size < 1 || client_init(&c, NULL, strict ? &expected : NULL) != OK) {
        return 0;
    }
    c.on_event = on_event;
    uint8_t *copy = hello_of_today(data, size, 1 + FRAME_HEAD_SIZE);
    size_t chunk = (size_t)data[0] + 1;
    client_connected(&c, 0);
    for (int i = 0; i < REQUESTS; i++) {
        memset(&r[i], 0, sizeof(r[i]));
        mq__request_header__init(&r[i].header);
        r[i].header.op = i % 2 == 0 ? MQ__OP__OP_SUBMIT : MQ__OP__OP_QUERY;
        r[i].done = on_done;
        r[i].arg = &done[i];
        if (client_submit(&c, 0, &r[i]) != OK) {
            abort();
        }
    }
    enum status s = OK;
    for (size_t at = 1; at < size && s == OK; at += chunk) {
        size_t n = size - at < chunk ? size - at : chunk;
        s = client_receive(&c, at, copy + at, n);
        struct bytes out = client_output(&c);
        client_written(&c, out.size / 2);
        client_tick(&c, strict ? at * 1000 : at);
    }
    must(s == OK || client_receive(&c, size, copy, size) == STATUS_CLOSED); /* a failure is final */
    client_disconnected(&c, "end of input");
    client_deinit(&c);
    free(copy);
    for (int i = 0; i < REQUESTS; i++) {
        if (done[i] != 1) {
            abort();
        }
    }
    return 0;
}
