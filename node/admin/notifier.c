#include "node/admin/notifier.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "base/log_line.h"
#include "node/admin/admin.h"
#include "node/admin/own_view.h"
#include "node/config.h"
#include "node/data/layout.h"
#include "node/data/shards.h"
#include "node/data/view.h"
#include "proto/net/loop.h"
#include "node/self.h"

static void on_closed(uv_handle_t *h);

static void on_exit_of(uv_process_t *child, int64_t code, int signal)
{
    container_of(child, struct notifier, child)->code = signal != 0 ? 128 + signal : code;
    uv_close((uv_handle_t *)child, on_closed);
}

static void tell(struct notifier *n)
{
    char key[17];
    snprintf(key, sizeof(key), "%016" PRIx64, n->order.page.key);
    const char *words[] = {n->admin->self->config->notify_command,
                           severity_name(n->order.page.severity), n->order.subject, key, NULL};
    uv_stdio_container_t streams[] = {{.flags = UV_IGNORE},
                                      {.flags = UV_INHERIT_FD, .data.fd = STDERR_FILENO},
                                      {.flags = UV_INHERIT_FD, .data.fd = STDERR_FILENO}};
    uv_process_options_t o = {.exit_cb = on_exit_of,
                              .file = words[0],
                              .args = (char **)(uintptr_t)words,
                              .flags = UV_PROCESS_DETACHED, /* a group that can be killed */
                              .stdio_count = 3,
                              .stdio = streams};
    n->state = NOTIFIER_TELLS;
    n->due_ms = n->admin->self->loop->now_ms + NOTIFIER_RUN_MS_MAX;
    int failure = uv_spawn(&n->admin->self->loop->uv, &n->child, &o);
    if (failure != 0) {
        on_exit_of(&n->child, failure, 0);
    }
}

static void on_judged(void *arg, const struct observation *o, const Mq__StatusView *view,
                      const struct verdict *verdict)
{
    struct notifier *n = arg;
    struct pager_sight sight = {o, view, verdict, n->admin->self->loop->now_ms};
    if (pager_step(&n->pager, &sight, &n->order)) {
        tell(n);
    }
}

static void on_read(struct shard_read *r)
{
    struct notifier *n = container_of(r, struct notifier, read);
    const struct self *self = n->admin->self;
    n->state = NOTIFIER_IDLE;
    n->due_ms = self->loop->now_ms + NOTIFIER_JUDGE_MS;
    if (self->stopping || self->failed) {
        return;
    }
    for (uint32_t i = 0; i < self->layout->nodes_n; i++) {
        const struct layout_node *from = &self->layout->nodes[i];
        uint64_t age_ms;
        (void)view_find(n->admin->views, from->node, &age_ms);
        /* The last view of a node that died long ago would bring back pages that have ended. */
        if (age_ms < PAGER_FORGET_MS / 2) {
            pager_learn(&n->pager, view_last(n->admin->views, from->node), from->role);
        }
    }
    status_view_judge(n->admin, r->status == OK, on_judged, n);
}

static void read_directory(struct notifier *n, uint64_t now_ms)
{
    struct node_shard *directory = shards_find(n->admin->shards, SHARD_DIRECTORY);
    n->state = NOTIFIER_READS;
    n->read = (struct shard_read){
        .deadline_ms = now_ms + STATUS_QUORUM_MS_MAX, .done = on_read, .status = STATUS_NOT_FOUND};
    if (directory == NULL) {
        on_read(&n->read);
        return;
    }
    shard_read(directory->shard, &n->read);
    loop_again(n->admin->self->loop);
}

static void on_closed(uv_handle_t *h)
{
    struct notifier *n = container_of((uv_process_t *)h, struct notifier, child);
    const struct self *self = n->admin->self;
    n->state = NOTIFIER_IDLE;
    n->due_ms = self->loop->now_ms; /* more pages may be due */
    if (self->stopping || self->failed) {
        return;
    }
    if (n->code != 0) {
        log_error("event=notify.failed message=MQ-NOTIFY program=%s code=%d why=\"%s\"",
                  self->config->notify_command, (int)n->code,
                  n->code < 0 ? uv_strerror((int)n->code) : "it has failed");
        pager_failed(&n->pager, self->loop->now_ms);
    } else {
        log_info("event=notify.told severity=%s finding=\"%s\"",
                 severity_name(n->order.page.severity), n->order.page.name);
        pager_told(&n->pager, &n->order.page);
        n->admin->own_view->sent_ms = 0; /* if this node dies now, no other one repeats the page */
    }
}

void notifier_tick(struct notifier *n, const struct admin *admin, uint64_t now_ms)
{
    n->admin = admin;
    if (admin->self->config->notify_command[0] == '\0' || now_ms < n->due_ms) {
        return;
    }
    if (n->state == NOTIFIER_IDLE) {
        read_directory(n, now_ms);
    } else if (n->state == NOTIFIER_TELLS && uv_is_active((uv_handle_t *)&n->child)) {
        (void)uv_kill(-n->child.pid, SIGKILL);
    }
}

void notifier_stop(struct notifier *n)
{
    if (n->state == NOTIFIER_TELLS && !uv_is_closing((uv_handle_t *)&n->child)) {
        uv_close((uv_handle_t *)&n->child, NULL);
    }
}
