/* A caller sends requests to the cluster. It keeps one connection to one node, drives the client
 * engine with poll(2), and answers each call synchronously. It tries the nodes in turn until one
 * answers, and follows the leader that an answer names. Until the deadline it repeats the requests
 * that are safe to repeat: reads, hints, and commands of a session. A repeated command keeps its
 * session and sequence.
 *
 * Happy path: caller_open -> caller_call ... -> caller_close.
 *
 * A call fails with UNREACHABLE when no node answered in time, and with TLS or DENIED when a node
 * refused our certificate. It fails with UNKNOWN_OUTCOME when a change was sent and not answered. A
 * refusal by the cluster is an answer, not a failure: the call returns OK and the outcome is
 * REFUSED. */
#ifndef MQ_CTL_CLIENT_CALLER_H
#define MQ_CTL_CLIENT_CALLER_H

#include <stdio.h>

#include "base/error.h"
#include "ctl/client/ctl_config.h"
#include "ctl/cli/options.h"
#include "proto/api.pb-c.h"
#include "proto/client.h"

#define CALLER_CONNECT_MS_MAX 2000
#define CALLER_PAUSE_MS       100

struct call_answer {
    Mq__Outcome outcome;
    enum status status;
    char text[ERROR_TEXT_MAX];
    char message_id[64];
    char leader[NAME_MAX_BYTES + 1];
    char node[NAME_MAX_BYTES + 1]; /* that answered */
    uint32_t shard;
    uint64_t epoch, index, term, age_ms;
    struct bytes payload; /* of an applied call; borrowed until the caller's next call */
};

enum call_flag {
    CALL_REPEAT = 1,    /* may be carried out more than once: a read, or a command of a session */
    CALL_THIS_NODE = 2, /* ask the present node only, and follow nobody */
};

struct caller;
/* The caller uses the nodes of the options, or else those of the configuration. With --local it
 * prefers the unix socket of the configuration. It logs to `log` unless that is NULL. The
 * configuration is borrowed. Fails with INVALID, TOO_BIG, NO_MEMORY, or as tls_context_new. */
enum status caller_open(const struct ctl_config *config, const struct options *options, FILE *log,
                        struct caller **out_c, struct error *e);
void caller_close(struct caller *c);
/* header: id and deadline are filled in. */
enum status caller_call(struct caller *c, Mq__RequestHeader *header, struct bytes payload,
                        unsigned flags, uint64_t deadline_at_ms, struct call_answer *out_answer,
                        struct error *e);

struct burst_call {
    Mq__RequestHeader header;
    struct bytes payload; /* borrowed */
    Mq__Outcome outcome;  /* of the last attempt; zero before the first */
    struct buffer result; /* of an applied call; the owner frees it */
};
/* Sends all calls that are not applied yet to the present node at once, and waits for the answers.
 * It repeats nothing, and does nothing without a connection. The calls must be safe to repeat. An
 * UNKNOWN outcome stays until the call is applied. */
void caller_burst(struct caller *c, struct burst_call *calls, size_t n, uint64_t deadline_at_ms);
/* A call to witnesses goes on to the nodes of the configuration, unless it is CALL_THIS_NODE. */
bool caller_met_only_witnesses(const struct caller *c);
/* If all nodes so far are witnesses, this adds the nodes of the configuration and returns true. */
bool caller_pass_witnesses(struct caller *c);
unsigned caller_nodes_n(const struct caller *c);
/* The node, counted from 0, that the next call tries first. It is the node that answered last, or
 * the one after the node that failed last. */
unsigned caller_present(const struct caller *c);
/* Makes `node` the present one, and closes the connection to any other node. */
void caller_turn_to(struct caller *c, unsigned node);
uint64_t caller_now_ms(void);
/* Opens a separate, non-blocking TCP connection to a node, for a snapshot. The user of this
 * function closes it. The address comes from the configuration, or else from `address`. *out_tls is
 * the borrowed TLS context. Fails with UNREACHABLE, or with INVALID when there are no
 * certificates. */
enum status caller_dial(struct caller *c, const char *node, const char *address, uint64_t until_ms,
                        int *out_fd, struct tls_context **out_tls, struct error *e);
/* The identity in our certificate; borrowed. NULL: the caller uses only unix sockets. */
const struct tls_identity *caller_identity(const struct caller *c);
/* The cluster's id from the last hello; zero before. */
struct uuid caller_cluster(const struct caller *c);

#endif
