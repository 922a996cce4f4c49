/* A batch of commands: the payload of one log entry. The leader encodes it once. The log, the other
 * nodes and apply then share the block.
 *
 *   header, 64 bytes, little-endian:
 *     0 u32 magic "MQB1"   4 u32 count   8 u32 shard   12 u32 feature level
 *     16 u64 epoch number   24 u64 epoch id   32 u64 time_ms: replicated time
 *     40 u64 size of all items
 *     48 u64 index   56 u64 term of an entry that replicas are to skip; zero in all other batches
 *   item, `count` times:
 *     u32 size of the command   u32 author   u64 session epoch   u64 session position
 *     u64 sequence   command bytes, padded with zeros to a multiple of 8
 *
 * A command is an encoded mq.Command (command.proto). Session position 0 means that the command has
 * no session. The log stores the batches of mail shards sealed (proto/seal.h): the items are
 * encrypted, the header is not.
 *
 * The author is the certificate that asked for the command. The node that received the request
 * fills it in. An item holds the offset of its author in the batch, or 0 for a command of the
 * leader itself. The author follows the first command that has it, padded in the same way. Later
 * items refer to it:
 *
 *     u8 kind   u8 size of the name   u8 size of the serial   name   serial */
#ifndef MQ_PROTO_BATCH_H
#define MQ_PROTO_BATCH_H

#include "base/buffer.h"
#include "base/identity.h"
#include "base/status.h"
#include "proto/level.h"

#define BATCH_MAGIC            0x3142514du
#define BATCH_HEADER_SIZE      64u
#define BATCH_ITEM_HEADER_SIZE 32u
#define BATCH_COMMANDS_MAX     4095u
#define BATCH_BYTES_MAX        (64u * 1024u) /* an entry closes at this size */
#define BATCH_AUTHORS_MAX      64u           /* different ones in an entry */
#define COMMAND_BYTES_MAX \
    (1024u * 1024u) /* one command; alone in its entry when over BATCH_BYTES_MAX */

struct batch_header {
    shard_id shard;
    uint32_t count;
    uint32_t level;
    struct epoch epoch; /* parent is not carried: 0 */
    uint64_t time_ms;
    uint64_t skip_index, skip_term; /* raft/skip.h; 0 = none */
};

/* All fields are borrowed. Name and serial are visible ASCII without blanks. author_format() in
 * proto/tls.h prints them. */
struct author {
    uint8_t kind;      /* enum tls_identity_kind; 0 = the leader itself */
    struct bytes name; /* at most NAME_MAX_BYTES */
    struct bytes serial;
};
#define AUTHOR_SERIAL_BYTES_MAX 40u

struct batch_item {
    struct bytes command; /* borrowed from the block */
    struct token session;
    uint64_t sequence;
    struct author author;
};

/* Collects items in a buffer that has room for the header in front. */
struct batch_builder {
    struct buffer buffer;
    uint32_t count;
    uint32_t authors_n;
    uint32_t authors[BATCH_AUTHORS_MAX]; /* their offsets */
};
void batch_builder_init(struct batch_builder *b);
void batch_builder_deinit(struct batch_builder *b);
void batch_builder_clear(struct batch_builder *b);
/* Bytes that a command takes in a batch, without its author. */
size_t batch_item_size(size_t command_size);
/* FULL when the batch would exceed its count, BATCH_BYTES_MAX or BATCH_AUTHORS_MAX. An empty batch
 * accepts a single larger command. INVALID: the author is malformed. Add, close and finish also
 * fail with TOO_BIG or NO_MEMORY. */
enum status batch_builder_add(struct batch_builder *b, const struct batch_item *item);
/* Fills in the header. *out_batch is borrowed until the builder changes. The same errors. */
enum status batch_builder_close(struct batch_builder *b, const struct batch_header *h,
                                struct bytes *out_batch);
/* Closes the batch and empties the builder. The caller owns the block. The same errors. */
enum status batch_builder_finish(struct batch_builder *b, const struct batch_header *h,
                                 struct block **out_block);

/* MALFORMED unless the whole batch is well-formed; VERSION for a level above release_level. */
enum status batch_decode_header(struct bytes batch, struct batch_header *out_header);
/* Returns the next item; *cursor starts at 0. NOT_FOUND after the last item. Errors: MALFORMED. */
enum status batch_next(struct bytes batch, size_t *cursor, struct batch_item *out_item);

#endif
