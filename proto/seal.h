/* Encrypts the commands of mail shards in the log. Data nodes have the key, and a witness has none.
 * So a witness can store and forward log entries, but can't read or forge them.
 *
 * The leader seals a batch (proto/batch.h) -> the log and the other nodes see only the sealed batch
 * -> each data node opens it before it applies it. A sealed batch:
 *
 *   0 the header of the batch, readable, with the magic "MQS1"
 *   64 u64 id of the key   72 nonce, 24 bytes   96 tag, 16 bytes   112 the items, encrypted
 *
 * The tag also covers the header and the entry's place in the log, so that no entry can be moved.
 *
 * The cipher is XAES-256-GCM (c2sp.org/XAES-256-GCM): AES-256-GCM (NIST SP 800-38D) with a key of
 * its own for each entry, derived by NIST SP 800-108r1. Its random nonces have 192 bits. They need
 * no counter, which a crash or the clone of a machine could repeat. One key is good for 2^80
 * entries. Plain GCM has nonces of 96 bits and allows 2^32 entries, which a busy cluster writes in
 * a few weeks. */
#ifndef MQ_PROTO_SEAL_H
#define MQ_PROTO_SEAL_H

#include <stdbool.h>

#include "base/buffer.h"
#include "base/error.h"
#include "base/random.h"

#define SEAL_BYTES          48u /* a sealed entry is longer by so many bytes */
#define SEAL_KEYS_MAX       8u
#define SEAL_KEY_LINE_BYTES 96u /* with the end of the line and NUL */

/* The keys of a cluster. They never change after loading, so any thread may use them. */
struct seal;

struct seal_place {
    uint64_t index, term; /* of the entry */
};

/* Reads a text file with one key in each line; "#" begins a comment. The first key seals, and all
 * keys open. PERMISSION when others than its owner may read the file. Also NOT_FOUND, IO and the
 * failures of seal_parse(). */
enum status seal_load(const char *file, struct seal **out_s, struct error *e);
/* The same from the text of a file. Errors: INVALID, TOO_BIG or NO_MEMORY. */
enum status seal_parse(const char *text, size_t size, struct seal **out_s, struct error *e);
void seal_free(struct seal *s);
/* Makes a new key, as a line of that file. Its id is no secret. INTERNAL when it can't. */
enum status seal_key_new(struct random *random, char out_line[SEAL_KEY_LINE_BYTES],
                         uint64_t *out_id);
/* The id of the key that seals. */
uint64_t seal_id(const struct seal *s);
bool seal_has(const struct seal *s, uint64_t id);

struct seal_cipher;
/* A cipher for one file. Its key is derived from the key `id` and from `salt`, and opens no log
 * entry. The caller ends it with seal_cipher_deinit(). Errors: NO_KEY or NO_MEMORY. */
enum status seal_file_cipher(const struct seal *s, uint64_t id, struct bytes salt,
                             struct seal_cipher *out_c);

bool seal_closed(struct bytes batch);
/* *out_sealed: a new block. Errors: NO_MEMORY. */
enum status seal_close(const struct seal *s, struct seal_place place, struct bytes batch,
                       struct block **out_sealed);
/* *out_batch: a new block, the batch as it was. NO_KEY: sealed with a key that is not in the file.
 * CORRUPT: forged, damaged, or of another place. s may be NULL: no keys. Also NO_MEMORY. */
enum status seal_open(const struct seal *s, struct seal_place place, struct bytes sealed,
                      struct block **out_batch);
/* HMAC-SHA-256 (RFC 2104) with a key that is derived from the key `id`. False: there is no such
 * key, or no memory. */
#define SEAL_SIGNATURE_SIZE 32u
bool seal_sign(const struct seal *s, uint64_t id, struct bytes text,
               uint8_t out[SEAL_SIGNATURE_SIZE]);
bool seal_verify(const struct seal *s, uint64_t id, struct bytes text, struct bytes signature);
/* The same MAC over a head and a payload of any size, cut to 128 bits. It is never the signature of
 * a protobuf message. */
#define SEAL_TAG_BYTES      16u
#define SEAL_HEAD_BYTES_MAX 64u
bool seal_tag(const struct seal *s, uint64_t id, struct bytes head, struct bytes payload,
              uint8_t out[SEAL_TAG_BYTES]);
/* Takes the same time for all tags. */
bool seal_tag_equal(const uint8_t a[SEAL_TAG_BYTES], const uint8_t b[SEAL_TAG_BYTES]);
/* HMAC-SHA-256 under a key of the caller, cut to 64 bits. 0 without memory. */
uint64_t seal_mac(struct bytes key, struct bytes text);

#endif
