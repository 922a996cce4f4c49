#include "node/admin/notifier.h"

#include <unistd.h>

#include "base/clock.h"
#include "base/log_line.h"
#include "node/admin/admin.h"
#include "node/admin/own_view.h"
#include "node/config.h"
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

static void tell(struct notifier *n, const char *summary)
{
    const char *words[] = {n->admin->self->config->notify_command, severity_name(n->seen), summary,
                           NULL};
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

static void on_read(struct shard_read *r)
{
    struct notifier *n = container_of(r, struct notifier, read);
    const struct self *self = n->admin->self;
    char summary[1024];
    struct sentence s;
    enum severity now, before = n->seen;
    sentence_init(&s, summary, sizeof(summary));
    n->state = NOTIFIER_IDLE;
    n->due_ms = self->loop->now_ms + NOTIFIER_JUDGE_MS;
    if (self->stopping || self->failed ||
        status_view_summary(n->admin, r->status == OK, &now, &s) != OK) {
        return;
    }
    n->seen = now == SEVERITY_BLUE ? SEVERITY_OK : now; /* a note wakes nobody */
    if (n->seen == before && n->seen != n->admin->own_view->noticed) {
        tell(n, summary);
    }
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
    n->due_ms = self->loop->now_ms + NOTIFIER_JUDGE_MS;
    if (self->stopping || self->failed) {
        return;
    }
    if (n->code != 0) {
        log_error("event=notify.failed message=MQ-NOTIFY program=%s code=%d why=\"%s\"",
                  self->config->notify_command, (int)n->code,
                  n->code < 0 ? uv_strerror((int)n->code) : "it has failed");
        n->due_ms = self->loop->now_ms + NOTIFIER_AGAIN_MS;
    } else {
        log_info("event=notify.told severity=%s", severity_name(n->seen));
        struct own_view *own = n->admin->own_view;
        uint64_t wall_ms = clock_wall_ms(&clock_system);
        own->noticed = n->seen;
        own->noticed_ms = wall_ms > own->noticed_ms ? wall_ms : own->noticed_ms + 1;
    }
}

void notifier_tick(struct notifier *n, const struct admin *admin, uint64_t now_ms)
{
    const struct node_shard *directory = &admin->shards->by_id[SHARD_DIRECTORY];
    n->admin = admin;
    if (directory->leader != 0 || n->led_ms == 0 || !admin->self->bootstrapped) {
        n->led_ms = now_ms;
    }
    for (node_id i = 1; i <= NODES_MAX && directory->leader != 0; i++) {
        const Mq__NodeView *other = view_last(admin->views, i);
        if (other != NULL && other->noticed_ms > admin->own_view->noticed_ms) {
            admin->own_view->noticed = other->noticed;
            admin->own_view->noticed_ms = other->noticed_ms;
        }
    }
    if (admin->self->config->notify_command[0] == '\0' || now_ms < n->due_ms) {
        return;
    }
    if (n->state != NOTIFIER_IDLE) {
        if (n->state == NOTIFIER_TELLS && uv_is_active((uv_handle_t *)&n->child)) {
            (void)uv_kill(-n->child.pid, SIGKILL);
        }
    } else if (directory->leads || now_ms - n->led_ms >= NOTIFIER_ALONE_MS) {
        read_directory(n, now_ms);
    } else {
        n->seen = (enum severity)admin->own_view->noticed;
    }
}

void notifier_stop(struct notifier *n)
{
    if (n->state == NOTIFIER_TELLS && !uv_is_closing((uv_handle_t *)&n->child)) {
        uv_close((uv_handle_t *)&n->child, NULL);
    }
}
