/* Who tried what, and who changed what. Two kinds of requests get a log line: those that were
 * refused for want of a right, and those that an operator wants to know of. `clusterctl events`
 * shows the changes too.
 *
 *     event=request.refused identity=host/mx1 serial=5A0F address=192.0.2.7:4711
 *         request="report: user anna, store shanghai" status=denied omitted=0
 *     event=request.changed ... (the same) outcome=applied
 *
 * A flood does not fill the disk: each identity has a number of lines in ten seconds, and the next
 * line says how many were left out. Each kind of change counts by itself, so that the repairs of
 * many users do not hide a takeover. The replicated log has every change in any case (mq-replay
 * --commands). */
#ifndef MQ_NODE_AUDIT_H
#define MQ_NODE_AUDIT_H

#include "base/sentence.h"
#include "node/rights.h"

#define AUDIT_ALLOWANCES  64u /* two uses share one if their hashes are equal */
#define AUDIT_WINDOW_MS   10000u
#define AUDIT_REFUSED_MAX 5u       /* lines of an identity in a window */
#define AUDIT_CHANGED_MAX 1000u    /* somebody may import a list of users */
#define AUDIT_VIEWER_MS   3600000u /* a console connects often, and gets one line in so long */

struct self;

struct audit { /* zeroed, but for self */
    struct self *self;
    struct audit_allowance {
        uint64_t since_ms;
        unsigned lines, omitted;
    } refused[AUDIT_ALLOWANCES], changed[AUDIT_ALLOWANCES];
    struct audit_viewer {
        uint64_t hash, logged_ms; /* of its certificate and address */
    } viewers[AUDIT_ALLOWANCES];
};

/* Says "report: user anna, store dovecot-bj" of a message whose one field `body` has a name. Values
 * are left out. */
void audit_describe(const ProtobufCMessage *m, struct sentence *s);
/* True: there may be one more line, and *out_omitted lines were left out since the last one. */
bool audit_allowance_take(struct audit_allowance *s, uint64_t now_ms, unsigned lines_max,
                          unsigned *out_omitted);

/* Like audit_describe(), for an encoded request; op: mq.Op. */
void audit_describe_request(uint32_t op, struct bytes payload, struct sentence *s);

void audit_connected(struct audit *a, const struct tls_identity *who, const char *address);
void audit_refused(struct audit *a, const struct tls_identity *who, const char *address,
                   const char *what, enum status status);
void audit_changed(struct audit *a, const struct tls_identity *who, const char *address,
                   const char *what, const char *outcome);
/* A client gets a snapshot of a shard's whole state. */
void audit_snapshot(struct audit *a, const struct tls_identity *who, const char *address,
                    shard_id shard);

#endif
