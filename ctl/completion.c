/* clusterctl completion bash|zsh, and the hidden clusterctl complete. The latter asks a node for
 * names and waits 300 ms at most. Without an answer it offers the names in the configuration. */
#include <string.h>

#include "ctl/cli/complete.h"
#include "ctl/client/ctl.h"
#include "ctl/cli/time_limit.h"

#define LIVE_MS_MAX 300
#define HARD_MS_MAX 1000 /* the process then ends, and offers nothing */

enum status run_completion(struct ctl *c)
{
    struct error e = {0};
    if (complete_script(c->arguments.args[0], c->out, &e) != OK) {
        return ctl_usage(c, "%s", e.text);
    }
    return OK;
}

static void configured_names(const struct ctl *c,
                             void (*each)(void *arg, const char *name, const char *says), void *arg)
{
    for (unsigned i = 0; i < c->config.nodes.n; i++) {
        char name[SETTING_ITEM_MAX];
        snprintf(name, sizeof(name), "%s", c->config.nodes.items[i]);
        char *at = strchr(name, '@');
        if (at != NULL) {
            *at = '\0';
            each(arg, name, at + 1);
        }
    }
}

static const Mq__Layout *live(struct ctl *c)
{
    const Mq__Layout *f = NULL;
    time_limit_start(HARD_MS_MAX, EXIT_TIMED_OUT, "");
    c->deadline_at_ms = caller_now_ms() + LIVE_MS_MAX;
    if (c->caller == NULL && ctl_connect(c) != OK) {
        return NULL;
    }
    return ctl_layout(c, &f) == OK ? f : NULL;
}

static bool first_of_site(const Mq__Layout *f, size_t i)
{
    for (size_t j = 0; j < i; j++) {
        if (strcmp(f->nodes[j]->site, f->nodes[i]->site) == 0) {
            return false;
        }
    }
    return true;
}

static void list(void *arg, enum complete_kind kind,
                 void (*each)(void *each_arg, const char *name, const char *says), void *each_arg)
{
    struct ctl *c = arg;
    const Mq__Layout *f = live(c);
    if (f == NULL) {
        if (kind == COMPLETE_NODES) {
            configured_names(c, each, each_arg);
        }
        return;
    }
    for (size_t i = 0; kind == COMPLETE_SHARDS && i < f->n_shards; i++) {
        each(each_arg, f->shards[i]->name, "shard");
    }
    for (size_t i = 0; kind != COMPLETE_SHARDS && i < f->n_nodes; i++) {
        if (kind == COMPLETE_NODES) {
            each(each_arg, f->nodes[i]->name, f->nodes[i]->site);
        } else if (first_of_site(f, i)) {
            each(each_arg, f->nodes[i]->site, "site");
        }
    }
}

/* Uses the --config of the line that is being completed. */
static void take_config(struct ctl *c)
{
    for (unsigned i = 0; i + 1 < c->arguments.args_n; i++) {
        if (strcmp(c->arguments.args[i], "--config") == 0) {
            c->arguments.options.config = c->arguments.args[i + 1];
        } else if (strncmp(c->arguments.args[i], "--config=", 9) == 0) {
            c->arguments.options.config = c->arguments.args[i] + 9;
        }
    }
}

enum status run_complete(struct ctl *c)
{
    struct complete_names names = {.arg = c, .list = list};
    take_config(c);
    complete(c->arguments.args, c->arguments.args_n, &names, c->out);
    return OK;
}
