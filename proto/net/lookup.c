/* uv_getaddrinfo, with a request that outlives its owner. */
#include "proto/net/lookup.h"

#include <stdlib.h>
#include <string.h>

#include "base/address.h"
#include "base/list.h"

struct lookup_question {
    uv_getaddrinfo_t request;
    struct lookup *lookup; /* NULL: forgotten */
};

enum status lookup_init(struct lookup *l, const char *name,
                        void (*found)(struct lookup *l, const char *problem))
{
    char host[256], port[8];
    memset(l, 0, sizeof(*l));
    l->name = name;
    l->found = found;
    if (!address_split(name, host, sizeof(host), port, sizeof(port))) {
        return STATUS_MALFORMED;
    }
    int number = (int)strtol(port, NULL, 10);
    union network_address *first = &l->addresses.items[0];
    l->numeric =
        uv_ip4_addr(host, number, &first->v4) == 0 || uv_ip6_addr(host, number, &first->v6) == 0;
    l->addresses.n = l->numeric ? 1 : 0;
    return OK;
}

static void on_answer(uv_getaddrinfo_t *request, int rv, struct addrinfo *found)
{
    struct lookup_question *q = container_of(request, struct lookup_question, request);
    struct lookup *l = q->lookup;
    free(q);
    if (l != NULL) {
        l->question = NULL;
        if (rv == 0) {
            addresses_set(&l->addresses, found);
        }
        l->found(l, rv == 0 ? NULL : uv_strerror(rv));
    }
    uv_freeaddrinfo(found);
}

enum status lookup_start(struct lookup *l, uv_loop_t *loop)
{
    char host[256], port[8];
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    if (l->numeric || l->question != NULL) {
        return l->addresses.n > 0 ? OK : STATUS_BUSY;
    }
    if (!address_split(l->name, host, sizeof(host), port, sizeof(port))) {
        return STATUS_MALFORMED;
    }
    struct lookup_question *q = calloc(1, sizeof(*q));
    if (q == NULL || uv_getaddrinfo(loop, &q->request, on_answer, host, port, &hints) != 0) {
        free(q);
        return STATUS_NO_MEMORY;
    }
    q->lookup = l;
    l->question = q;
    return STATUS_BUSY;
}

void lookup_answered(struct lookup *l, const uv_tcp_t *connection)
{
    union network_address a;
    int size = sizeof(a);
    if (uv_tcp_getpeername(connection, &a.any, &size) == 0) {
        addresses_answered(&l->addresses, &a.any);
    }
}

void lookup_forget(struct lookup *l)
{
    if (l->question != NULL) {
        l->question->lookup = NULL;
        (void)uv_cancel((uv_req_t *)&l->question->request); /* if no thread has begun with it */
        l->question = NULL;
    }
}
