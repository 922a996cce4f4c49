/* Our own sd_notify(3): it sends one datagram to $NOTIFY_SOCKET, if that is set. It reports no
 * failure, because a lost note is no reason to stop. */
#ifndef MQ_PROTO_NET_NOTIFY_H
#define MQ_PROTO_NET_NOTIFY_H

#include <stdint.h>

/* "READY=1", "STOPPING=1", "STATUS=...", "WATCHDOG=1"; several lines in one note are possible. */
void notify_send(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* The time between two notes to the watchdog (half its limit); 0 = there is none. */
uint64_t notify_watchdog_ms(void);

#endif
