/* Keeps copying within its limits of bandwidth and processor time, and measures its rate. Pure.
 *
 * Each byte and each microsecond of a processor is paid for with the time that it may take at the
 * limit. All runs pause while more than THROTTLE_BURST_MS is unpaid. */
#ifndef MQ_MAILHOST_COPY_THROTTLE_H
#define MQ_MAILHOST_COPY_THROTTLE_H

#include "mailhost/base/feed_config.h"

#define THROTTLE_BURST_MS     500u
#define THROTTLE_PAUSE_MAX_MS 10000u /* dsync gives up when the other side is silent for long */
#define THROTTLE_SECONDS      30u    /* over which the rate is measured */

struct throttle { /* zeroed at first */
    struct copy_limits limits;
    uint64_t bytes_paid_us, cpu_paid_us; /* monotonic times */
    uint64_t second;                     /* of the newest entry of `sent` */
    uint64_t sent[THROTTLE_SECONDS];     /* bytes, by second */
};

/* The limits at this minute of the local day. */
struct copy_limits throttle_limits(const struct feed_config *c, unsigned minute);
void throttle_charge(struct throttle *t, uint64_t now_ms, uint64_t bytes, uint64_t cpu_us);
bool throttle_pauses(const struct throttle *t, uint64_t now_ms);
/* Bytes a second, since the oldest remembered second in which something was sent. */
uint64_t throttle_rate(const struct throttle *t, uint64_t now_ms);

#endif
