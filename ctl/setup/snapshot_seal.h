/* Encrypts and authenticates the frames of a snapshot file (snapshot_file.h) with the log key.
 *
 *   preface   "MQSNAP1\n"   u64 id of the log key   salt, 32 random bytes
 *   piece     u32 size of the frame   nonce, 24 bytes   tag, 16 bytes   the frame, encrypted
 *
 * The log key and the preface give the key of this one file. So no piece of another file, and no
 * log entry, can pass as a piece. The tag of a piece also covers the tag of the piece before it. So
 * no piece can be dropped, repeated or moved. The last frame says that the file ends.
 *
 * Each function may fail with NO_MEMORY. */
#ifndef MQ_CTL_SETUP_SNAPSHOT_SEAL_H
#define MQ_CTL_SETUP_SNAPSHOT_SEAL_H

#include "proto/seal.h"
#include "proto/seal_cipher.h"

#define SNAPSHOT_MAGIC           "MQSNAP1\n"
#define SNAPSHOT_MAGIC_SIZE      8u
#define SNAPSHOT_PREFACE_SIZE    48u
#define SNAPSHOT_PIECE_HEAD_SIZE (4u + SEAL_NONCE_SIZE + SEAL_TAG_SIZE)

struct snapshot_seal {
    struct seal_cipher cipher;
    uint8_t tag[SEAL_TAG_SIZE]; /* of the last piece; zero before the first */
};

/* Appends the preface of a new file to `out`. */
enum status snapshot_seal_begin(struct snapshot_seal *s, const struct seal *keys,
                                struct buffer *out);
/* For the file that begins with this preface. NO_KEY: `keys` lacks its key. */
enum status snapshot_seal_init(struct snapshot_seal *s, const struct seal *keys,
                               const uint8_t preface[SNAPSHOT_PREFACE_SIZE]);
void snapshot_seal_deinit(struct snapshot_seal *s); /* zeroed is ok */
/* Appends the next piece to `out`. */
enum status snapshot_seal_close(struct snapshot_seal *s, struct bytes frame, struct buffer *out);
/* Puts the frame of the next piece into `out`. CORRUPT: it is not the next piece of this file. */
enum status snapshot_seal_open(struct snapshot_seal *s, struct bytes piece, struct buffer *out);

#endif
