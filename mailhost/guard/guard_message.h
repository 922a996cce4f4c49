/* What the feed and the guard (guard.h) tell each other. Each message is one packet of a unix
 * socket, and each order gets one report. Times are those of clock_boot_ms(). */
#ifndef MQ_MAILHOST_GUARD_GUARD_MESSAGE_H
#define MQ_MAILHOST_GUARD_GUARD_MESSAGE_H

#include <stdint.h>

#define GUARD_RUN_DIRECTORY "/run/mailguard"
#define GUARD_SOCKET        "socket"

/* An upgrade replaces the two programs one after the other. So only append. */
enum guard_word {
    GUARD_KEEP, /* the guard stays armed or unarmed */
    GUARD_DISARM,
    GUARD_ARM,
    GUARD_REFUSE /* as ARM, and `mailguard serve` ends: the partner takes the users */
};

#define GUARD_WITH_POSTFIX 0x100u /* added to the word: the partner would replay this queue */

/* Added to the word, but only for a guard with GUARD_KNOWS_MAPS: an older one would hang up. */
enum guard_map {
    GUARD_MAP_UNUSED = 0x1000, /* the mode is `observe` */
    GUARD_MAP_OLD = 0x2000,    /* users may have moved, and the map does not say so yet */
    GUARD_MAP_CONFIRMED = 0x3000
};
#define GUARD_MAP_BITS 0x3000u

struct guard_order {
    uint64_t word;     /* enum guard_word */
    uint64_t until_ms; /* the end of the lease. An earlier one than before changes nothing */
    uint64_t number;   /* comes back in the report */
};

enum guard_trait {
    GUARD_ARMED = 1, /* on its disk, too */
    GUARD_FENCES = 2,
    GUARD_SEES_DOVECOT = 4, /* in its cgroups, which it may kill */
    GUARD_STOPS = 8,        /* it waits for GUARD_DISARM, and then ends */
    GUARD_KNOWS_MAPS = 16,
    GUARD_AWAITS_MAP = 32 /* the host routes, and its map was not confirmed since the boot */
};

struct guard_report {
    uint64_t traits; /* bits of enum guard_trait */
    uint64_t number;
    uint64_t forced_ms; /* `mailguard serve` holds for so much longer */
};

#endif
