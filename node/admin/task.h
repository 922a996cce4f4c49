/* What the tasks of operators share: the parts of the node that they ask, a way to wait, and the
 * answer. A task finds them as request->service->admin. */
#ifndef MQ_NODE_TASK_H
#define MQ_NODE_TASK_H

#include "node/admin/operations.h"
#include "node/failover/arbiter.h"
#include "node/health/forecast.h"
#include "node/request/service.h"

struct assigner;
struct incident;
struct own_view;
struct views;

struct admin {
    /* borrowed; node.c sets them before admin_init() */
    struct self *self;
    struct links *links;
    struct views *views;
    struct own_view *own_view;
    struct shards *shards;
    struct feed_table *feeds;
    struct cluster_config *cluster_config;
    const struct bootstrap *bootstrap;
    /* its own */
    struct operations operations;
    struct assigner *assigner;
    struct arbiter arbiter;
    const struct incident *incident; /* the newest one, from the journal; NULL: not read yet */
    /* The backups, from the journal, too. Without one, the time is that of the bootstrap. */
    struct {
        uint64_t complete_ms;       /* Unix time of the last complete one; 0: not read yet */
        bool failed[NODES_MAX + 1]; /* by node_id */
    } backups;
    struct forecaster forecaster;
    struct list tasks; /* struct task, link */
};

/* A task that does not end at once embeds this, and gets each tick. */
struct task {
    struct list link;
    void (*tick)(struct task *t, uint64_t now_ms); /* may free the task */
};

/* Packs the result and ends the request. text NULL: the usual text of the status. */
void task_finish(struct request *r, Mq__Outcome outcome, enum status s, const char *text,
                 const Mq__AdminResult *result);

#endif
