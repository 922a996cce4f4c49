/* Finishes the changes of the layout that operators have begun. It runs on the leader of the
 * directory, and has no memory, so the next leader goes on.
 *
 *   a joining node shows an empty data directory  -> only this directory may join
 *   it has its roles in all shards                -> it is a member
 *   a leaving node has no role any more           -> it is forgotten, and its certificate with it
 *   the time of a drain or a suspension is over   -> the node takes part again
 *
 * A revocation is in force at once on the node that hears it. That node records it in the
 * layout. */
#ifndef MQ_NODE_STEWARD_H
#define MQ_NODE_STEWARD_H

#include <stdbool.h>
#include <stdint.h>

#include "base/identity.h"
#include "proto/command.pb-c.h"

struct request;
struct service;

struct steward { /* zeroed at first */
    uint64_t looked_ms;
    bool proposing;
    uint64_t led_ms[SHARDS_MAX]; /* when the shard was last seen with a leader; 0: not looked at */
};

void steward_tick(struct steward *s, struct service *service, uint64_t now_ms);
void steward_revoke(struct request *r, const Mq__Revocation *revocation);

#endif
