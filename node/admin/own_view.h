/* What this node says of itself, as an mq.NodeView. `status` shows it, and every other node gets it
 * each VIEW_MS (FRAME_PEER_VIEW; node/data/view.h keeps what the others send). The view also tells
 * the free space of the disk, and whether the loop stood still, so both are watched here. */
#ifndef MQ_NODE_OWN_VIEW_H
#define MQ_NODE_OWN_VIEW_H

#include <stdbool.h>

#include "base/buffer.h"
#include "base/executor.h"
#include "proto/api.pb-c.h"

struct certificates;
struct bootstrap;
struct holdings;
struct links;
struct listener;
struct pager;
struct self;
struct shards;
struct views;

#define VIEW_MS  200u
#define STALL_MS 1000u /* so long between two ticks: the loop stood still */

struct own_view {
    /* borrowed; node.c sets them. The rest begins as zeros. */
    struct self *self;
    struct links *links;
    struct listener *listener;
    const struct views *views;
    const struct shards *shards;
    const struct holdings *holdings;
    const struct certificates *certificates;
    struct bootstrap *bootstrap;
    const struct pager *pager;
    /* its own */
    uint64_t sent_ms, disk_asked_ms;
    uint64_t started_ms, ticked_ms;
    uint64_t stall_ms, stall_end_ms; /* the loop stood still for so long, until then; 0 = never */
    struct job disk_job;
    bool disk_running;
    uint64_t disk_free_bytes, disk_total_bytes, work_free_bytes, work_total_bytes;
};

void own_view_tick(struct own_view *v, uint64_t now_ms);
/* Builds the view of this moment. The caller frees it. NULL without memory. */
Mq__NodeView *own_view_new(struct own_view *v);
/* True when less is free than the reserve of the log or of the databases. The node then takes no
 * writes. */
bool own_view_disk_full(const struct own_view *v);

#endif
