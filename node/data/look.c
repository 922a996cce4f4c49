#include "node/data/look.h"

#include "node/data/replica.h"
#include "proto/net/loop.h"
#include "proto/frame.h"

static void work(struct job *j)
{
    struct look *l = container_of(j, struct look, job);
    l->status = j->lane == LANE_SCRUB ? replica_scrub(l->replica, l->deadline_ms, &l->result)
                                      : replica_query_since(l->replica, l->query, l->reader,
                                                            l->min_index, &l->result);
}

void look_start(struct look *l, struct loop *loop, enum lane lane, void (*done)(struct job *j))
{
    buffer_clear(&l->result);
    l->result.size_max = FRAME_PAYLOAD_MAX;
    l->job.work = work;
    l->job.done = done;
    executor_submit(executor_threads_executor(loop->threads), lane, &l->job);
}
