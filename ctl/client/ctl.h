/* One run of clusterctl: the command line, the configuration, the caller, and the answer.
 *
 * A command asks the cluster, fills c->screen and returns OK. Or it returns an error, and c->error
 * has the same status with a sentence. Only ctl_report prints the one or the other.
 *
 * Every function in ctl/ that takes a struct ctl fails in this way. One that asks the cluster
 * returns the errors of caller_call, the status of the cluster's refusal, UNKNOWN_OUTCOME,
 * NO_MEMORY, or INTERNAL for an answer that cannot be read. Its header names any further errors. */
#ifndef MQ_CTL_CLIENT_CTL_H
#define MQ_CTL_CLIENT_CTL_H

#include <stdio.h>

#include "base/version.h"
#include "ctl/cli/arguments.h"
#include "ctl/client/caller.h"
#include "ctl/client/ctl_config.h"
#include "ctl/model/cluster_view.h"
#include "ctl/output/screen.h"
#include "proto/layout.h"
#include "proto/revoked.h"

#define CTL_TIMEOUT_MS 10000

/* A request with one body: Mq__Query q = QUERY_OF(USER, user, &body). */
#define REQUEST_OF(type, which, field, body)                                            \
    {                                                                                   \
        .base = PROTOBUF_C_MESSAGE_INIT(&mq__##type##__descriptor), .body_case = which, \
        .field = body                                                                   \
    }
#define QUERY_OF(which, field, body)   REQUEST_OF(query, MQ__QUERY__BODY_##which, field, body)
#define ADMIN_OF(which, field, body)   REQUEST_OF(admin, MQ__ADMIN__BODY_##which, field, body)
#define COMMAND_OF(which, field, body) REQUEST_OF(command, MQ__COMMAND__BODY_##which, field, body)

#define PLAN_HASH_SIZE 17

struct question {              /* about a plan that a person at a terminal has seen (plan.h) */
    char hash[PLAN_HASH_SIZE]; /* empty: there is no question */
    char name[256], reason[256];
};

struct ctl {
    struct arguments arguments;
    struct ctl_config config;
    struct revoked revoked; /* the caller refuses these nodes */
    struct caller *caller;
    uint64_t deadline_at_ms;
    uint64_t patience_ms; /* from each progress to the deadline; 0: the deadline stays */
    uint64_t shown_ms;    /* the start of the run, or its last line of progress */
    uint64_t answers;     /* for that line */
    bool changed;         /* a part of the command is applied, or may be */
    bool has_ordered;     /* it has sent more than queries */
    struct {
        uint64_t epoch, index;
    } confirmed[SHARDS_MAX];   /* of the last linearizable query to each shard; index 0: none */
    struct call_answer answer; /* of the last call; the screen names it as its source */
    Mq__QueryResult *layout_result; /* once asked for */
    struct cluster_view *view;      /* of the last status_fetch */
    bool keeps_view;  /* status_fetch does not ask again: several screens show one view */
    char doing[256];  /* put before a refusal: "user li", "mailbox INBOX of li" */
    const char *hint; /* said after a CONFLICT; NULL = nothing */
    struct screen screen;
    struct error error;
    enum exit_code error_code; /* EXIT_USAGE or EXIT_CONFIG; 0: the status decides */
    struct question question;
    FILE *out, *err;
};

/* Reads the configuration and opens the caller, before every command that is not OFFLINE. Fails
 * with the errors of ctl_config_load and caller_open. */
enum status ctl_connect(struct ctl *c);
/* Only reads the configuration, and the revocations beside it. */
enum status ctl_configure(struct ctl *c, struct error *e);
/* revocations.c. Both add to c->revoked: from its file, or from a node and into that file. */
void revocations_load(struct ctl *c);
void revocations_learn(struct ctl *c, Mq__Revocation *const *list, size_t n);
/* The file of --config or of MAILQUORUM_CONFIG; NULL without both. */
const char *ctl_config_given(const struct ctl *c);
/* A person reads the answer, and can answer a question. */
bool ctl_at_terminal(const struct ctl *c);
/* Ends the process by force if it still runs a little after deadline_at_ms. */
void ctl_limit_time(const struct ctl *c);
/* A long command has got further, and has more to do. The time limit begins again, and standard
 * error gets a line with c->doing about once a second. */
void ctl_progress(struct ctl *c);
/* From here on there is no deadline. */
void ctl_endless(struct ctl *c);

/* Begins the answer, and drops an earlier one. */
struct screen *ctl_screen(struct ctl *c, const char *kind);
void ctl_doing(struct ctl *c, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* These two set c->error. ctl_usage returns INVALID, and ctl_refuse returns `s`. */
enum status ctl_usage(struct ctl *c, const char *format, ...) __attribute__((format(printf, 2, 3)));
enum status ctl_refuse(struct ctl *c, enum status s, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Prints the screen after OK, or else the error. Frees the screen, and returns the exit code. */
enum exit_code ctl_report(struct ctl *c, enum status s);

/* A call that the cluster must apply. The payload of its answer is in c->answer. */
enum status ctl_call(struct ctl *c, Mq__RequestHeader *header, const ProtobufCMessage *m,
                     unsigned flags);
enum status ctl_call_packed(struct ctl *c, Mq__RequestHeader *header, struct bytes payload,
                            unsigned flags);
/* A call to the present node whose failure does not matter. It waits a second at most. */
void ctl_tell(struct ctl *c, Mq__RequestHeader *header, const ProtobufCMessage *m);
/* The next ones are calls for `user`, or for `shard` if the user is NULL or empty. The caller
 * frees *out_result. A query is linearizable; with --local the node answers from its own state. */
enum status ctl_query(struct ctl *c, const char *user, uint32_t shard, Mq__Query *query,
                      Mq__QueryResult **out_result);
/* For the later queries of a long reading; it counts as progress. Without a user, the node answers
 * from a state that is at least as new as that of the last ctl_query() to this shard. That spares
 * the round trip to a majority. */
enum status ctl_query_more(struct ctl *c, const char *user, uint32_t shard, Mq__Query *query,
                           Mq__QueryResult **out_result);
/* The header of a request, as ctl_query_more(), ctl_admin() and ctl_submit() make it. */
Mq__RequestHeader ctl_header(const struct ctl *c, Mq__Op op, const char *user, uint32_t shard);
/* out_result may be NULL. */
enum status ctl_admin(struct ctl *c, uint32_t shard, Mq__Admin *admin, unsigned flags,
                      Mq__AdminResult **out_result);
/* The command must be safe to repeat. */
enum status ctl_submit(struct ctl *c, const char *user, uint32_t shard, Mq__Command *command);

/* The nodes and shards, as the answering node has them; asked for once. */
enum status ctl_layout(struct ctl *c, const Mq__Layout **out_f);
/* Asks again, and a majority confirms it. Earlier answers are freed. */
enum status ctl_newest_layout(struct ctl *c, const Mq__Layout **out_f);
/* A shard or a node by name or number. NOT_FOUND, with a suggestion, for an unknown one. */
enum status ctl_shard(struct ctl *c, const char *text, const Mq__LayoutShard **out_shard);
enum status ctl_node(struct ctl *c, const char *text, const Mq__LayoutNode **out_node);
/* Calls `each` for every shard but the directory, and returns its first error. */
enum status ctl_each_shard(struct ctl *c,
                           enum status (*each)(struct ctl *c, const Mq__LayoutShard *shard,
                                               void *arg),
                           void *arg);
/* --limit, or UINT64_MAX without it. */
uint64_t ctl_limit(const struct ctl *c);

#endif
