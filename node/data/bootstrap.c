/* greeting heard -> decide -> save identity (a job) -> saved -> shards_start()
 *
 * The save is the commit point. After a crash before it, the node decides again by the same
 * rule. */
#include "node/data/bootstrap.h"

#include <string.h>

#include "base/clock.h"
#include "base/log_line.h"
#include "node/config.h"
#include "node/data/data_directory.h"
#include "node/data/seed.h"
#include "node/data/shards.h"
#include "proto/net/loop.h"
#include "node/self.h"

static void begin(struct bootstrap *f)
{
    f->began_ms = clock_monotonic_ms(&clock_system);
    shards_start(f->shards);
}

static void on_saved(void *arg, enum status s)
{
    struct bootstrap *f = arg;
    if (s != OK) {
        self_fail(f->self, s, "MQ-DATA-IO", "cannot write the identity of this node");
        return;
    }
    if (f->decided && !f->self->bootstrapped) {
        f->self->bootstrapped = true;
        log_info("event=bootstrap.done cluster=%s node=%s", f->self->layout->cluster_name,
                 f->self->me->name);
        begin(f);
    }
}

void bootstrap_init(struct bootstrap *f, struct self *self, struct shards *shards)
{
    memset(f, 0, sizeof(*f));
    f->self = self;
    f->shards = shards;
    self->data->saved = on_saved;
    self->data->saved_arg = f;
}

/* The one node of a recovered cluster awaits no greeting that could tell it of its past. So it
 * begins only on the disk that had the old cluster, and only while `recover` offers the seeds. */
static bool has_recovered_before(const struct self *self)
{
    return self->layout->message->n_recovered_from > 0 && self->me->joined == 0 &&
           !(self->data->succeeds && seed_exists(self->config->bootstrap_file, SHARD_DIRECTORY));
}

static void decide(struct bootstrap *f)
{
    struct self *self = f->self;
    char text[sizeof(f->text)];
    if (self->data->bootstrapped) {
        return;
    }
    enum bootstrap_verdict v = bootstrap_decide(self->layout, self->me->node, self->data->disk_id,
                                                f->greetings, text, sizeof(text));
    if (v == BOOTSTRAP_BEGIN && has_recovered_before(self)) {
        v = bootstrap_refuse(self->me->name, text, sizeof(text));
    }
    bool changed = strcmp(text, f->text) != 0;
    memcpy(f->text, text, sizeof(f->text));
    f->replaced = v == BOOTSTRAP_REPLACED;
    if (v == BOOTSTRAP_BEGIN) {
        f->decided = true;
        self->data->bootstrapped = true;
        self->data->joined = self->me->joined;
        data_directory_save(self->data, executor_threads_executor(self->loop->threads));
    } else if (changed && v == BOOTSTRAP_REPLACED) {
        log_warn("event=bootstrap.refused message=MQ-BOOTSTRAP-REPLACED node=%s text=\"%s\"",
                 self->me->name, text);
    } else if (changed) {
        log_info("event=bootstrap.waiting node=%s text=\"%s\"", self->me->name, text);
    }
}

void bootstrap_start(struct bootstrap *f)
{
    /* With a layout from before it joined, the node would take the replica ids of its
     * predecessor. */
    if (!f->self->data->bootstrapped) {
        decide(f);
    } else if (!f->decided && f->self->me->joined == f->self->data->joined) {
        f->decided = f->self->bootstrapped = true;
        begin(f);
    }
}

void bootstrap_heard(struct bootstrap *f, node_id node, bool blank, bool knows_us)
{
    const struct layout *layout = f->self->layout;
    for (uint32_t i = 0; i < layout->nodes_n; i++) {
        if (layout->nodes[i].node == node) {
            f->greetings[i] =
                (struct bootstrap_greeting){.heard = true, .blank = blank, .knows_us = knows_us};
        }
    }
    if (!blank) {
        bootstrap_saw_bootstrapped(f, node);
    }
    decide(f);
}

void bootstrap_saw_bootstrapped(struct bootstrap *f, node_id node)
{
    struct self *self = f->self;
    if (node <= NODES_MAX && !self->data->acquainted[node] && !self->stopping) {
        self->data->acquainted[node] = true;
        data_directory_save(self->data, executor_threads_executor(self->loop->threads));
    }
}

void bootstrap_tick(struct bootstrap *f, uint64_t now_ms)
{
    if (!f->decided && now_ms - f->reported_ms > 30000) {
        if (f->reported_ms != 0) {
            log_info("event=bootstrap.waiting node=%s text=\"%s\"", f->self->me->name, f->text);
        }
        f->reported_ms = now_ms;
    }
}
