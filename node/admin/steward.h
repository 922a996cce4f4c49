/* Finishes the changes of the layout that operators have begun. It runs on the leader of the
 * directory, and has no memory, so the next leader goes on. A witness cannot sign. While one leads,
 * all other nodes try, and the directory takes the first proposal.
 *
 *   a joining node shows an empty data directory  -> only this directory may join
 *   it has its roles in all shards                -> it is a member
 *   a leaving node has no role any more           -> it is forgotten, and its certificate with it
 *   the time of a drain or a suspension is over   -> the node takes part again */
#ifndef MQ_NODE_STEWARD_H
#define MQ_NODE_STEWARD_H

#include <stdbool.h>
#include <stdint.h>

struct service;

struct steward { /* zeroed at first */
    uint64_t looked_ms;
    bool proposing;
};

void steward_tick(struct steward *s, struct service *service, uint64_t now_ms);

#endif
