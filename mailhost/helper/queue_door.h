/* The feed may not enter the queue of Postfix. For shadows (docs/design/shadows.md) a worker of the
 * helper does these few things there. It follows no link below the queue directory, and takes no
 * name but a long queue ID.
 *
 * The feed sends a struct door_order. The answer is an int32_t with an errno, and perhaps a
 * descriptor. The feed's side is mailhost/shadow/door.h. */
#ifndef MQ_MAILHOST_HELPER_QUEUE_DOOR_H
#define MQ_MAILHOST_HELPER_QUEUE_DOOR_H

#include "mailhost/base/feed_config.h"
#include "mailhost/base/queue_id.h"

/* Both are sockets, below the queue directory. */
#define DOOR_MILTER "mailquorum/milter"
#define DOOR_REPLAY "public/mailquorum"

enum door_task {
    DOOR_LISTEN, /* makes DOOR_MILTER anew, and passes it */
    DOOR_DIAL,   /* passes a connection to DOOR_REPLAY */
    DOOR_OPEN,   /* passes the queue file */
    /* Passes a file with a line for each complete message: H if it is on hold, or else W, and its
     * ID. ENOTSOCK: DOOR_MILTER is gone. */
    DOOR_LIST,
    DOOR_REMOVE, /* removes the message. It is no failure if there is none */
    DOOR_SYNC    /* syncs the removals */
};

struct door_order {
    uint32_t task;
    char id[QUEUE_ID_SIZE];
};

/* Works for the feed at this socket, until that closes. Without shadows it does nothing. */
void queue_door_serve(int feed, const struct feed_config *config);

#endif
