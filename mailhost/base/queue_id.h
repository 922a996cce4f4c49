/* The queue IDs of Postfix. Only a long one (enable_long_queue_ids in postconf(5)) is never used
 * again, so only such a message gets a shadow. Pure. */
#ifndef MQ_MAILHOST_BASE_QUEUE_ID_H
#define MQ_MAILHOST_BASE_QUEUE_ID_H

#include <stdbool.h>
#include <stdint.h>

#define QUEUE_ID_SIZE 32u

/* Letters and digits, so it is a safe name for a file. */
bool queue_id_valid(const char *id);
/* The Unix time in microseconds at which Postfix made the file. 0: this is no long ID. */
uint64_t queue_id_us(const char *id);

#endif
