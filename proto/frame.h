/* Frames: all our connections carry them, inside TLS or on the unix socket.
 *
 *   head      u32 size of header and payload   u16 kind   u16 size of the header; little-endian
 *   header    one protobuf message; the kind says which
 *   payload   raw bytes; the kind says what they are
 *
 * Each kind has limits, and a reader refuses a larger frame before it stores it. The parsers are
 * pure, and fuzzers test them. */
#ifndef MQ_PROTO_FRAME_H
#define MQ_PROTO_FRAME_H

#include "base/buffer.h"
#include "base/status.h"

#define FRAME_HEAD_SIZE   8u
#define FRAME_HEADER_MAX  60000u
#define FRAME_PAYLOAD_MAX (4u * 1024u * 1024u)
#define WIRE_VERSION      6u /* versions N and N+1 understand each other */
#define WIRE_VERSION_PEER 6u /* the oldest version that another node may have */

enum frame_kind {
    FRAME_PEER_HELLO = 1,
    FRAME_RAFT = 2,
    FRAME_READ_ROUND = 3,
    FRAME_READ_ACK = 4,
    FRAME_READ_INDEX = 5,
    FRAME_READ_INDEX_ACK = 6,
    FRAME_PING = 7,
    FRAME_PONG = 8,
    FRAME_PEER_VIEW = 9,
    FRAME_FORWARD = 10, /* these two: header and payload as between a client and a node */
    FRAME_FORWARD_RESPONSE = 11,
    FRAME_HINT = 12,       /* header: Event, passed on to the other nodes */
    FRAME_FEED = 13,       /* payload: FeedView, passed on to the other nodes */
    FRAME_MARKS = 14,      /* raft/message.h */
    FRAME_MAIL_BEGIN = 15, /* proto/feed.proto; payload of DATA: what Dovecot says */
    FRAME_MAIL_DATA = 16,
    FRAME_MAIL_END = 17,
    FRAME_LAYOUT = 18, /* payload: Layout, for a node that has an older one */
    FRAME_DELTA = 19,  /* proto/delta.h */
    FRAME_SNAPSHOT_REQUEST = 20,
    FRAME_SNAPSHOT_HEAD = 21,
    FRAME_SNAPSHOT_DATA = 22,
    FRAME_GRANT = 23,              /* node/failover/grants.h; payload: HostGrant */
    FRAME_SNAPSHOT_FILE_HEAD = 24, /* in files only (proto/snapshot.proto) */
    FRAME_SNAPSHOT_FILE_SHARD = 25,
    FRAME_SNAPSHOT_FILE_END = 26,
    FRAME_MAIL_PROMISE = 27, /* proto/feed.proto */
    FRAME_MAIL_SHADOWS = 28,
    FRAME_CLIENT_HELLO = 30,
    FRAME_CLIENT_REQUEST = 31,
    FRAME_CLIENT_RESPONSE = 32,
    FRAME_CLIENT_EVENT = 33,
    FRAME_KIND_COUNT = 40
};

struct frame { /* borrowed views into the reader's buffer */
    enum frame_kind kind;
    struct bytes header;
    struct bytes payload;
};

/* The largest header and payload of a kind; 0 and 0 for an unknown kind. */
void frame_limits(enum frame_kind kind, uint32_t *out_header_max, uint32_t *out_payload_max);
/* Reads the frame at the front of b. OK: it takes *out_size bytes. BUSY: more bytes are needed,
 * *out_size in all (only FRAME_HEAD_SIZE while the head is not complete). TOO_BIG or MALFORMED:
 * close the connection. */
enum status frame_decode(struct bytes b, struct frame *out_frame, size_t *out_size);
/* Appends head, header and payload to a buffer. Errors: MALFORMED, TOO_BIG or NO_MEMORY. */
enum status frame_encode(struct buffer *b, enum frame_kind kind, struct bytes header,
                         struct bytes payload);
/* The same in one counted block, as raft/ hands it to its transport, with the same errors. */
enum status frame_block_new(enum frame_kind kind, struct bytes header, struct bytes payload,
                            struct block **out_block);

#endif
