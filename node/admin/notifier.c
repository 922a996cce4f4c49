#include "node/admin/notifier.h"

#include <jansson.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/log_line.h"
#include "node/admin/own_view.h"
#include "node/admin/task.h"
#include "node/config.h"
#include "node/data/shards.h"
#include "node/data/view.h"
#include "node/loop.h"
#include "node/self.h"

static void on_closed(uv_handle_t *h);

static void on_exit_of(uv_process_t *child, int64_t code, int signal)
{
    container_of(child, struct notifier, child)->code = signal != 0 ? 128 + signal : code;
    uv_close((uv_handle_t *)child, on_closed);
}

static void run(struct notifier *n, enum notifier_state state, const char **words, int output)
{
    uv_stdio_container_t streams[] = {{.flags = UV_IGNORE},
                                      {.flags = UV_INHERIT_FD, .data.fd = output},
                                      {.flags = UV_INHERIT_FD, .data.fd = STDERR_FILENO}};
    uv_process_options_t o = {.exit_cb = on_exit_of,
                              .file = words[0],
                              .args = (char **)(uintptr_t)words,
                              .flags = UV_PROCESS_DETACHED, /* a group that can be killed */
                              .stdio_count = 3,
                              .stdio = streams};
    n->state = state;
    n->due_ms = n->admin->self->loop->now_ms + NOTIFIER_RUN_MS_MAX;
    int failure = uv_spawn(&n->admin->self->loop->uv, &n->child, &o);
    if (failure != 0) {
        on_exit_of(&n->child, failure, 0);
    }
}

static void look(struct notifier *n)
{
    char node[sizeof("unix:") + sizeof(n->admin->self->config->socket)];
    snprintf(node, sizeof(node), "unix:%s", n->admin->self->config->socket);
    n->output = memfd_create("status", MFD_CLOEXEC);
    run(n, NOTIFIER_LOOKS,
        (const char *[]){"clusterctl", "status", "--node", node, "-o", "json", NULL}, n->output);
}

/* False: the look has said nothing. */
static bool judge(struct notifier *n)
{
    const char *word = "", *sentence = "";
    json_t *status = lseek(n->output, 0, SEEK_SET) == 0 ? json_loadfd(n->output, 0, NULL) : NULL;
    close(n->output);
    (void)json_unpack(status, "{s:s, s:s}", "severity", &word, "summary", &sentence);
    enum severity now = SEVERITY_OK, before = n->seen;
    while (now <= SEVERITY_RED && strcmp(word, severity_name(now)) != 0) {
        now++;
    }
    n->seen = now == SEVERITY_BLUE ? SEVERITY_OK : now; /* a note wakes nobody */
    if (now <= SEVERITY_RED && n->seen == before && n->seen != n->admin->own_view->noticed) {
        run(n, NOTIFIER_TELLS,
            (const char *[]){n->admin->self->config->notify_command, severity_name(n->seen),
                             sentence, NULL},
            STDERR_FILENO);
    }
    json_decref(status);
    return now <= SEVERITY_RED;
}

static void on_closed(uv_handle_t *h)
{
    struct notifier *n = container_of((uv_process_t *)h, struct notifier, child);
    const struct self *self = n->admin->self;
    bool told = n->state == NOTIFIER_TELLS;
    n->state = NOTIFIER_IDLE;
    n->due_ms = self->loop->now_ms + NOTIFIER_LOOK_MS;
    if (self->stopping || self->failed) {
        return;
    }
    if (told ? n->code != 0 : !judge(n)) {
        log_error("event=notify.failed message=MQ-NOTIFY program=%s code=%d why=\"%s\"",
                  told ? self->config->notify_command : "clusterctl", (int)n->code,
                  n->code < 0 ? uv_strerror((int)n->code) : "it has failed");
        n->due_ms = self->loop->now_ms + NOTIFIER_AGAIN_MS;
    } else if (told) {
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
    if (directory->leader != 0 || n->led_ms == 0 || !admin->self->founded) {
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
        if (uv_is_active((uv_handle_t *)&n->child)) {
            (void)uv_kill(-n->child.pid, SIGKILL);
        }
    } else if (directory->leads || now_ms - n->led_ms >= NOTIFIER_ALONE_MS) {
        look(n);
    } else {
        n->seen = (enum severity)admin->own_view->noticed;
    }
}

void notifier_stop(struct notifier *n)
{
    if (n->state != NOTIFIER_IDLE && !uv_is_closing((uv_handle_t *)&n->child)) {
        uv_close((uv_handle_t *)&n->child, NULL);
    }
}
