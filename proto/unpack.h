/* Decodes what a client or a peer sent. protobuf-c takes about a microsecond and up to a hundred
 * bytes for each field, also for an empty or unknown one of two bytes. So a megabyte could hold up
 * the loop for a second. This counts the fields first, which costs a few nanoseconds each, and
 * refuses more than the message can need. */
#ifndef MQ_PROTO_UNPACK_H
#define MQ_PROTO_UNPACK_H

#include <protobuf-c/protobuf-c.h>

#include "base/buffer.h"

#define FIELDS_MAX 1024u /* for ordinary messages */
/* For long messages: a page of a mail queue (300 messages with 64 recipients), or a node's view of
 * 64 shards. */
#define FIELDS_LONG_MAX (128u * 1024u)

/* NULL: malformed, too many fields, or out of memory. allocator NULL: malloc. */
void *unpack(const ProtobufCMessageDescriptor *d, ProtobufCAllocator *allocator, struct bytes b,
             uint32_t fields_max);
/* These encode a message. NULL: no memory. */
struct block *pack_block(const ProtobufCMessage *m);
enum status pack_append(const ProtobufCMessage *m, struct buffer *out); /* TOO_BIG or NO_MEMORY */

#endif
