#include "node/admin/operation_watch.h"

#include "base/text.h"
#include "node/admin/task.h"
#include "node/config.h"
#include "node/data/layout.h"
#include "node/data/shards.h"
#include "proto/net/loop.h"
#include "node/self.h"

#define LOOK_MS              100u
#define CHECKPOINT_LISTED_MS 1000u

static void snapshot_show(const struct admin *admin, struct operation *op,
                          const struct shard_view *v, uint64_t now_ms)
{
    const struct layout_node *from = layout_find_node(admin->self->layout, v->snapshot_from);
    char step[80];
    text_format(step, sizeof(step), "fetching from %s", from != NULL ? from->name : "?");
    if (v->snapshot_from != 0 && op != NULL) {
        op->total = v->snapshot_size;
        operation_move(op, now_ms, v->snapshot_bytes, step,
                       v->snapshot_size == 0 ? "its answer" : "");
    } else {
        operation_move(op, now_ms, 0, "looking for a node that has a snapshot",
                       "a member with a state that reaches far enough");
    }
}

/* The operation ends when the replica has started again from the snapshot. A small snapshot may be
 * fetched and installed between two looks. */
static void snapshot_look(struct operation_watch *w, struct admin *admin,
                          const struct shard_view *v, uint64_t now_ms)
{
    struct operation **op = &w->snapshots[v->shard];
    uint64_t *installs = &w->installs[v->shard];
    bool wanted = v->state == SHARD_INSTALLING || v->state == SHARD_LOST;
    bool installed = v->installs_total > *installs;
    if ((wanted || installed) && *op == NULL) {
        *op = operation_begin(&admin->operations, now_ms, OPERATION_SNAPSHOT, v->name, 0);
    }
    if (wanted) {
        snapshot_show(admin, *op, v, now_ms);
    } else if (*op != NULL && v->state != SHARD_RESTARTING && v->state != SHARD_OPENING) {
        operation_move(*op, now_ms, (*op)->done, installed ? "in place" : "not needed any more",
                       "");
        operation_end(*op, now_ms, v->state == SHARD_RUNNING ? OK : STATUS_CANCELED);
        *op = NULL;
        *installs = v->installs_total;
    }
}

/* Most checkpoints take milliseconds. Only a slow one is listed. */
static void checkpoint_look(struct operation_watch *w, struct admin *admin,
                            const struct shard_view *v, uint64_t now_ms)
{
    struct operation **op = &w->checkpoints[v->shard];
    uint64_t *since_ms = &w->checkpointing_ms[v->shard];
    if (!v->checkpointing) {
        operation_end(*op, now_ms, OK);
        *op = NULL;
        *since_ms = 0;
        return;
    }
    *since_ms = *since_ms == 0 ? now_ms : *since_ms;
    if (*op == NULL && now_ms - *since_ms >= CHECKPOINT_LISTED_MS) {
        *op = operation_begin(&admin->operations, *since_ms, OPERATION_CHECKPOINT, v->name, 0);
        operation_move(*op, now_ms, 0, "making the state durable", "the disk");
    }
}

void operation_watch_tick(struct operation_watch *w, struct admin *admin, uint64_t now_ms)
{
    if (now_ms - w->looked_ms < LOOK_MS) {
        return;
    }
    w->looked_ms = now_ms;
    for (shard_id i = 0; i < SHARDS_MAX; i++) {
        struct node_shard *ns = shards_find(admin->shards, i);
        struct shard_view v;
        if (ns != NULL) {
            shard_get_view(ns->shard, now_ms, &v);
            snapshot_look(w, admin, &v, now_ms);
            checkpoint_look(w, admin, &v, now_ms);
        }
    }
}

/* ---- the answer ---- */

static void row_fill(Mq__OperationRow *row, const struct operation *op, uint64_t now_ms)
{
    mq__operation_row__init(row);
    row->id = op->id;
    row->kind = op->kind;
    row->object = (char *)(uintptr_t)op->object;
    row->step = (char *)(uintptr_t)op->step;
    row->waits = (char *)(uintptr_t)op->waits;
    row->done = op->done;
    row->total = op->total;
    row->running = op->running;
    row->outcome = (uint32_t)op->outcome;
    row->elapsed_ms = (op->running ? now_ms : op->ended_ms) - op->started_ms;
    row->still_ms = op->running ? now_ms - op->moved_ms : 0;
    row->ended_ms = op->running ? 0 : now_ms - op->ended_ms;
}

void operations_start(struct request *r)
{
    struct admin *admin = r->service->admin;
    Mq__AdminResult result = MQ__ADMIN_RESULT__INIT;
    Mq__OperationsView view = MQ__OPERATIONS_VIEW__INIT;
    Mq__OperationRow rows[OPERATIONS_MAX];
    Mq__OperationRow *pointers[OPERATIONS_MAX];
    for (unsigned i = 0; i < OPERATIONS_MAX; i++) {
        if (admin->operations.items[i].id != 0) {
            row_fill(&rows[view.n_rows], &admin->operations.items[i], admin->self->loop->now_ms);
            pointers[view.n_rows] = &rows[view.n_rows];
            view.n_rows++;
        }
    }
    view.node = admin->self->config->name;
    view.rows = pointers;
    result.operations = &view;
    task_finish(r, MQ__OUTCOME__OUTCOME_APPLIED, OK, "", &result);
}
