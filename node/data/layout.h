/* Keeps self->founding up to date. The directory decides which nodes and shards exist. This node
 * learns of a new layout from its own replica, or sooner from a peer. Data nodes sign each layout,
 * and take no other. Otherwise a hacked witness could remove them, or all shards.
 *
 * The newest layout is also saved as DATA/layout, so that the node finds its peers at the next
 * start. No promise depends on that file: if it is old, the peers send the new layout again. */
#ifndef MQ_NODE_LAYOUT_H
#define MQ_NODE_LAYOUT_H

#include "node/data/founding.h"
#include "node/data/look.h"

struct config;
struct self;
struct shards;

struct layout {
    /* Set by the owner; all else is zero at first. */
    struct self *self;
    struct shards *shards;
    /* self->founding has changed. before: borrowed for the call. */
    void (*changed)(void *arg, const struct founding *before);
    void *arg;

    struct look look;
    struct shard_submit submit;
    bool looking, submitting;
    bool current; /* the directory has applied nothing since the last look */
    uint64_t looked_ms;
    uint64_t refused_version; /* logged once */
    struct job save;
    struct block *unsaved, *saving;
    enum status save_status;
    uint64_t save_after_ms;
};

/* The founding file, or DATA/layout if that is newer. Blocks. */
enum status layout_load(const struct config *c, struct founding *out_f, struct error *e);
void layout_deinit(struct layout *l);
void layout_tick(struct layout *l, uint64_t now_ms);
/* An encoded mq.Founding that the directory has committed. */
enum status layout_receive(struct layout *l, struct bytes encoded);
/* True when this node can sign layouts and check them: it has the log key of the founding. */
bool layout_signs(const struct self *self);
/* The command that puts this layout in force, signed if this node can. NULL: no memory. */
struct block *layout_command(const struct self *self, const Mq__Founding *next);

#endif
