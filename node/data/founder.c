/* greeting heard -> decide -> save identity (a job) -> saved -> shards_start()
 *
 * The save is the commit point. After a crash before it, the node decides again by the same
 * rule. */
#include "node/data/founder.h"

#include <string.h>

#include "base/clock.h"
#include "base/log_line.h"
#include "node/data/data_directory.h"
#include "node/data/shards.h"
#include "node/loop.h"
#include "node/self.h"

static void begin(struct founder *f)
{
    f->began_ms = clock_monotonic_ms(&clock_system);
    shards_start(f->shards);
}

static void on_saved(void *arg, enum status s)
{
    struct founder *f = arg;
    if (s != OK) {
        self_fail(f->self, s, "MQ-DATA-IO", "cannot write the identity of this node");
        return;
    }
    if (f->decided && !f->self->founded) {
        f->self->founded = true;
        log_info("event=founding.founded cluster=%s node=%s", f->self->founding->cluster_name,
                 f->self->me->name);
        begin(f);
    }
}

void founder_init(struct founder *f, struct self *self, struct shards *shards)
{
    memset(f, 0, sizeof(*f));
    f->self = self;
    f->shards = shards;
    self->data->saved = on_saved;
    self->data->saved_arg = f;
}

static void decide(struct founder *f)
{
    struct self *self = f->self;
    char text[sizeof(f->text)];
    if (self->data->founded) {
        return;
    }
    enum founding_verdict v = founding_decide(self->founding, self->me->node, self->data->disk_id,
                                              f->greetings, text, sizeof(text));
    bool changed = strcmp(text, f->text) != 0;
    memcpy(f->text, text, sizeof(f->text));
    f->replaced = v == FOUNDING_REPLACED;
    if (v == FOUNDING_FOUND) {
        f->decided = true;
        self->data->founded = true;
        self->data->joined = self->me->joined;
        data_directory_save(self->data, executor_threads_executor(self->loop->threads));
    } else if (changed && v == FOUNDING_REPLACED) {
        log_warn("event=founding.refused message=MQ-FOUND-REPLACED node=%s text=\"%s\"",
                 self->me->name, text);
    } else if (changed) {
        log_info("event=founding.waiting node=%s text=\"%s\"", self->me->name, text);
    }
}

void founder_start(struct founder *f)
{
    /* With a layout from before it joined, the node would take the replica ids of its
     * predecessor. */
    if (!f->self->data->founded) {
        decide(f);
    } else if (!f->decided && f->self->me->joined == f->self->data->joined) {
        f->decided = f->self->founded = true;
        begin(f);
    }
}

void founder_heard(struct founder *f, node_id node, bool blank, bool knows_us)
{
    const struct founding *founding = f->self->founding;
    for (uint32_t i = 0; i < founding->nodes_n; i++) {
        if (founding->nodes[i].node == node) {
            f->greetings[i] =
                (struct founding_greeting){.heard = true, .blank = blank, .knows_us = knows_us};
        }
    }
    if (!blank) {
        founder_saw_founded(f, node);
    }
    decide(f);
}

void founder_saw_founded(struct founder *f, node_id node)
{
    struct self *self = f->self;
    if (node <= NODES_MAX && !self->data->acquainted[node] && !self->stopping) {
        self->data->acquainted[node] = true;
        data_directory_save(self->data, executor_threads_executor(self->loop->threads));
    }
}

void founder_tick(struct founder *f, uint64_t now_ms)
{
    if (!f->decided && now_ms - f->reported_ms > 30000) {
        if (f->reported_ms != 0) {
            log_info("event=founding.waiting node=%s text=\"%s\"", f->self->me->name, f->text);
        }
        f->reported_ms = now_ms;
    }
}
