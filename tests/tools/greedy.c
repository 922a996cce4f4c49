/* A mail host that takes all places for stores that a shard gives it: it leases one instance of its
 * queue after the other.
 *
 *   greedy --nodes H:P,H:P --ca F --cert F --key F --host NAME [--most N]
 *
 * Ends after N of them, or when one is refused; the last line is "taken=N status=S text=...". */
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/api.pb-c.h"
#include "tests/lib/load_client.h"

#define DEADLINE_MS 10000u
#define TRIES_MAX   10

static struct load load;

static void take(const char *host, unsigned i, struct buffer *packed, struct load_answer *out_a)
{
    char user[300], store[32];
    Mq__LeaseAcquire lease = MQ__LEASE_ACQUIRE__INIT;
    Mq__Command command = MQ__COMMAND__INIT;
    Mq__RequestHeader header = MQ__REQUEST_HEADER__INIT;
    snprintf(user, sizeof(user), "queue/%s", host);
    snprintf(store, sizeof(store), "greedy%u", i);
    lease.user = user;
    lease.store = store;
    lease.holder = user;
    lease.ttl_ms = 1000;
    command.body_case = MQ__COMMAND__BODY_LEASE_ACQUIRE;
    command.lease_acquire = &lease;
    header.op = MQ__OP__OP_SUBMIT;
    header.user = user;
    buffer_clear(packed);
    if (load_pack(&command.base, packed) != OK) {
        return;
    }
    /* An election leaves the outcome unknown. A second lease of a store takes no second place. */
    for (int tries = 0; tries < TRIES_MAX; tries++) {
        load_call(&load, 0, &header, (struct bytes){packed->data, packed->size}, DEADLINE_MS,
                  out_a);
        if (out_a->status == OK || out_a->status == STATUS_FULL) {
            return;
        }
    }
}

int main(int argc, char **argv)
{
    static const struct option options[] = {{"nodes", required_argument, NULL, 'n'},
                                            {"ca", required_argument, NULL, 'a'},
                                            {"cert", required_argument, NULL, 'c'},
                                            {"key", required_argument, NULL, 'k'},
                                            {"host", required_argument, NULL, 'h'},
                                            {"most", required_argument, NULL, 'm'},
                                            {NULL, 0, NULL, 0}};
    struct load_options o = {.links = 1};
    struct load_answer a = {.outcome = MQ__OUTCOME__OUTCOME_APPLIED};
    struct error e = {0};
    struct buffer packed;
    const char *host = "";
    unsigned taken = 0, most = UINT32_MAX;
    for (int c; (c = getopt_long(argc, argv, "", options, NULL)) != -1;) {
        o.nodes = c == 'n' ? optarg : o.nodes;
        o.ca = c == 'a' ? optarg : o.ca;
        o.certificate = c == 'c' ? optarg : o.certificate;
        o.key = c == 'k' ? optarg : o.key;
        host = c == 'h' ? optarg : host;
        most = c == 'm' ? (unsigned)strtoul(optarg, NULL, 10) : most;
    }
    if (load_init(&load, &o, &e) != OK || !load_wait(&load, DEADLINE_MS)) {
        fprintf(stderr, "greedy: %s\n", e.text[0] != '\0' ? e.text : load.links[0].why);
        return 2;
    }
    buffer_init(&packed, 4096);
    while (taken < most) {
        take(host, taken, &packed, &a);
        if (a.outcome != MQ__OUTCOME__OUTCOME_APPLIED || a.status != OK) {
            break;
        }
        taken++;
    }
    printf("taken=%u status=%s text=%s\n", taken, status_name(a.status), a.text);
    buffer_deinit(&a.result);
    buffer_deinit(&packed);
    load_deinit(&load);
    return 0;
}
