/* Joins a connection to another feed with one end of dsync (dsync.h), for one run after the other.
 * A handle, embedded in whoever drives the run: the copier at home (copier.c), the gate at the copy
 * (gate.c).
 *
 *   relay_send   what Dovecot says leaves in FRAME_MAIL_DATA
 *   relay_take   what the other side says goes to Dovecot
 *
 * Each side reads on only when the other has taken what it read: at most RELAY_QUEUED_MAX bytes and
 * one read wait in each direction. */
#ifndef MQ_MAILHOST_COPY_RELAY_H
#define MQ_MAILHOST_COPY_RELAY_H

#include "mailhost/dovecot/dsync.h"
#include "proto/net/connection.h"
#include "proto/feed.pb-c.h"
#include "proto/states.h"

#define RELAY_QUEUED_MAX (256u * 1024u)
#define RELAY_TEXT_MAX   200u

struct relay {
    struct connection connection;
    struct dsync dsync;
    bool throttled;
};

/* out_bytes_max of the connection. */
#define RELAY_OUT_BYTES_MAX (4u * RELAY_QUEUED_MAX)

static inline struct relay *relay_of(struct connection *c)
{
    return container_of(c, struct relay, connection);
}

/* Closes the connection if the data does not fit into its queue. */
void relay_send(struct relay *r, struct bytes data);
/* BUSY: Dovecot takes no more for now. The frame stays with the connection, as connection_ops.frame
 * has it, until dsync has drained. FULL and NO_MEMORY as dsync_write(). */
enum status relay_take(struct relay *r, struct bytes data);
/* Nothing is read from Dovecot while this is on. */
void relay_throttle(struct relay *r, bool on);
/* The owner calls these from connection_ops.drained and from dsync.drained. */
void relay_connection_drained(struct relay *r);
void relay_dsync_drained(struct relay *r);

/* Adds the cluster of this feed. payload: see proto/feed.proto. */
void relay_begin(struct relay *r, const Mq__MailBegin *m, struct bytes payload);
void relay_end(struct relay *r, enum mail_end end, const char *text);

struct relay_promise { /* as MailPromise of proto/feed.proto */
    bool granted;
    uint64_t moves;
};

/* Sends FRAME_MAIL_PROMISE: the question, or the answer. */
void relay_promise(struct connection *c, const struct uuid *cluster, struct relay_promise p);
/* false: it is no such frame, or one of another cluster. */
bool relay_read_promise(const struct frame *f, const struct uuid *cluster,
                        struct relay_promise *out);
/* Sends FRAME_MAIL_SHADOWS. false: it has closed the connection instead. */
bool relay_shadows(struct connection *c, const ProtobufCMessage *m);

#endif
