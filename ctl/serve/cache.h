/* The newest answer of each command that the console shows. A handle.
 *
 * One child (`clusterctl poll`) looks at the cluster once a second, and prints several screens of
 * each look. Each other command runs by a timer of its own, and sooner when the status has changed.
 * It asks the node that has answered the last look, and without a quorum it asks with --local. An
 * error is an answer, too, and replaces an older one. */
#ifndef MQ_CTL_SERVE_CACHE_H
#define MQ_CTL_SERVE_CACHE_H

#include "ctl/serve/history.h"
#include "ctl/serve/subcommand.h"

#define CACHE_FRESH_MS 15000u /* older metrics are not given out */

/* The first CACHE_POLLED are the screens of `poll`, in its order. */
enum cache_object {
    CACHE_STATUS,
    CACHE_MEMBERS,
    CACHE_SHARDS,
    CACHE_FEEDS,
    CACHE_EXPLAIN,
    CACHE_METRICS,
    CACHE_POLLED,
    CACHE_EVENTS = CACHE_POLLED,
    CACHE_OPERATIONS,
    CACHE_INCIDENT,
    CACHE_INCIDENTS,
    CACHE_QUEUES,
    CACHE_COPIES,
    CACHE_USERS,
    CACHE_DOCTOR,
    CACHE_HISTORY,
    CACHE_OBJECTS
};

struct cache_entry {
    struct cache *cache;
    struct block *answer; /* NULL: there is none yet */
    uint64_t answered_ms, started_ms, due_ms;
    struct subcommand command;
};

struct cache {
    /* The owner sets these; borrowed. All else is zero at first. */
    struct event_base *base;
    const char *config; /* NULL: the default */

    struct cache_entry entries[CACHE_OBJECTS];
    unsigned polled;               /* lines of the present `poll` */
    char node[NAME_MAX_BYTES + 1]; /* that has answered the last look; empty: none has */
    bool quorum;
    uint64_t state;           /* a hash of what the status says */
    struct block *exposition; /* the metrics as text; NULL: no node answers */
    struct history history;
};

/* Starts the commands that are due. */
void cache_tick(struct cache *c, uint64_t now_ms);
void cache_close(struct cache *c);
/* name: as it follows /v1/. NULL: there is no such object. */
const struct cache_entry *cache_find(const struct cache *c, const char *name);
/* Runs a command that has no timer, in the same way as the others. words: NULL ends them. Fails as
 * subcommand_start(). */
enum status cache_ask(const struct cache *c, const char *const *words, struct subcommand *command);

#endif
