/* Keeps self->layout up to date. The directory decides which nodes and shards exist. This node
 * learns of a new layout from its own replica, or sooner from a peer. Data nodes sign each layout,
 * and take no other. Otherwise a hacked witness could remove them, or all shards.
 *
 * The newest layout is also saved as DATA/layout, so that the node finds its peers at the next
 * start. No promise depends on that file: if it is old, the peers send the new layout again. */
#ifndef MQ_NODE_DATA_LAYOUT_WATCH_H
#define MQ_NODE_DATA_LAYOUT_WATCH_H

#include "node/data/layout.h"
#include "node/data/look.h"

struct config;
struct self;
struct shards;

struct layout_watch {
    /* Set by the owner; all else is zero at first. */
    struct self *self;
    struct shards *shards;
    /* self->layout has changed. before: borrowed for the call. */
    void (*changed)(void *arg, const struct layout *before);
    void *arg;

    struct look look;
    struct shard_submit submit;
    bool looking, submitting;
    bool current; /* the directory has applied nothing since the last look */
    uint64_t retired_look_ms, looked_ms;
    uint64_t refused_version; /* logged once */
    struct job save;
    struct block *unsaved, *saving;
    enum status save_status;
    uint64_t save_after_ms;
};

/* The bootstrap file, or DATA/layout if that is newer. Blocks. Errors: as layout_load(), such as
 * NOT_FOUND. */
enum status layout_load_newest(const struct config *c, struct layout *out_f, struct error *e);
void layout_watch_deinit(struct layout_watch *l);
void layout_watch_tick(struct layout_watch *l, uint64_t now_ms);
/* An encoded mq.Layout that the directory has committed. Errors: MALFORMED. */
enum status layout_watch_receive(struct layout_watch *l, struct bytes encoded);
/* True when this node can sign layouts and check them: it has the log key of the layout. */
bool layout_signs(const struct self *self);
/* The command that puts this layout in force, signed if this node can. NULL: no memory. */
struct block *layout_command(const struct self *self, const Mq__Layout *next);

#endif
