/* The messages that this host's Dovecot has in one mailbox now, in the order of their UIDs. A
 * request; the record may be some seconds older. */
#ifndef MQ_MAILHOST_DOVECOT_MESSAGE_LIST_H
#define MQ_MAILHOST_DOVECOT_MESSAGE_LIST_H

#include "mailhost/process/child.h"

#define MESSAGE_LINE_MAX 256u /* a UID and a GUID */
#define MESSAGE_GUID_MAX 64u  /* storage/record.h */

struct message_list {
    /* Any other status than OK makes the listing fail. */
    enum status (*message)(struct message_list *l, uint32_t uid, struct bytes guid);
    void (*done)(struct message_list *l, enum status status);
    void *arg;
    enum status status;
    bool head; /* the line with the names of the columns has passed */
    char line[MESSAGE_LINE_MAX];
    size_t line_n;
    struct child child;
};

/* l is zeroed, with message, done and arg set. mailbox: NULL for WORK_REJOIN (stranded.h).
 * NO_MEMORY: never calls back. */
enum status message_list_start(struct message_list *l, uv_loop_t *loop, const struct feed_config *f,
                               const char *user, const struct uuid *mailbox);
/* The GUID as the record has it: over the maximum it keeps its beginning, and a hash of all of it
 * follows. Returns its size. */
size_t message_guid(struct bytes guid, char out[MESSAGE_GUID_MAX + 1]);

#endif
