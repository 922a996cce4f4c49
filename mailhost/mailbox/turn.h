/* Decides which user is visited next, and how long a sick user waits. Pure.
 *
 * A user is sick when its last visit failed or its listing is slow: each visit of it may hold its
 * slot for the whole deadline. A few sick users (a hung NFS volume) must not starve the others:
 *
 *   - A quarter of the slots, at least one, belongs to the sick users and is given to them first,
 *     so that they are not starved either.
 *   - The other slots are for the healthy. Sick users may have all but one of them while no healthy
 *     user waits.
 *   - If there is only one slot, a rest of three times its length follows a sick visit: sick users
 *     get a quarter of the time.
 *   - After each failure a user waits twice as long, from TURN_PATIENCE_MIN_MS up to
 *     TURN_PATIENCE_MAX_MS, unless a sweep sees a sign of recovery. */
#ifndef MQ_MAILHOST_MAILBOX_TURN_H
#define MQ_MAILHOST_MAILBOX_TURN_H

#include <stdbool.h>
#include <stdint.h>

#define TURN_SICK_PART       4u /* of the slots, or of the time of the only one */
#define TURN_PATIENCE_MIN_MS 1000u
#define TURN_PATIENCE_MAX_MS 300000u
#define TURN_UNREAD_MIN_MS   60000u
#define TURN_UNREAD_MAX_MS   3600000u

enum turn_lane { TURN_HEALTHY, TURN_SICK, TURN_NOBODY };
#define TURN_LANES TURN_NOBODY

struct turn {
    uint64_t slots;
    uint64_t running[TURN_LANES];
    bool waits[TURN_LANES];
    bool rests; /* turn_rest_ms() has not passed yet */
};

enum turn_lane turn_next(const struct turn *t);
/* From the end of a sick visit to the beginning of the next one; 0 with more than one slot. */
uint64_t turn_rest_ms(uint64_t slots, uint64_t took_ms);
/* How long a user waits after so many failures in a row; 0 after none. */
uint64_t turn_patience_ms(unsigned failures);
/* How long the feed waits before it tries unreadable messages again, after so many failed tries.
 * Each try reads all mail of the user. */
uint64_t turn_unread_ms(unsigned times);

#endif
