/* Two mail stores that take each other's users by themselves, in the mode `auto`. The directory has
 * the stage of each pair. docs/design/failover.md explains why these times are safe.
 *
 *   UNARMED <-> ARMING -> ARMED <-> REFUSED -> TAKEN -> MOVED -> UNARMED
 *
 * Each change of the stage has a higher number. A host answers a stage with that number, when it
 * has done what the stage asks of it. */
#ifndef MQ_PROTO_PAIR_H
#define MQ_PROTO_PAIR_H

#include <stdbool.h>

#include "base/identity.h"

#define HOST_LEASE_MS  10000u /* from the moment at which the feed has asked */
#define HOST_RENEW_MS  1000u
#define PAIR_WAIT_MS   15000u /* covers a lease, the watchdog of the guard, and the kill */
#define PAIR_SILENT_MS 5000u  /* after so long a host is lost */
#define PAIR_SICK_MS   30000u /* the same for a host that still asks, but serves no user */

/* These numbers travel: only append. */
enum pair_stage {
    PAIR_UNARMED, /* no host needs a lease, and none is failed over */
    PAIR_ARMING,  /* both hosts sync that they need a lease */
    PAIR_ARMED,
    PAIR_REFUSED, /* the lost host gets no lease. Its partner waits PAIR_WAIT_MS */
    PAIR_TAKEN,   /* the lost host is fenced. The shards get the order to move its users */
    PAIR_MOVED,   /* The shards have the order. The lost host needs its map to serve again */
    PAIR_STAGES
};

/* What one host knows of its pair. Zeroed memory stands for no pair. */
struct pair_place {
    char partner[NAME_MAX_BYTES + 1];
    enum pair_stage stage;
    bool lost; /* from REFUSED on: this host is the lost one */
    uint64_t number;
    /* A user who has lacked mail since before this Unix time is not taken automatically. */
    uint64_t lag_before_ms;
};

#endif
