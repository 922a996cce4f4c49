/* XAES-256-GCM (c2sp.org/XAES-256-GCM): AES-256-GCM with random nonces of 192 bits. Half of the
 * nonce derives a key for this one message, the other half is the nonce of GCM. Any thread may use
 * it. */
#ifndef MQ_PROTO_SEAL_CIPHER_H
#define MQ_PROTO_SEAL_CIPHER_H

#include "base/buffer.h"

#define SEAL_KEY_SIZE   32u
#define SEAL_NONCE_SIZE 24u
#define SEAL_TAG_SIZE   16u

struct seal_cipher {
    struct evp_cipher_st *blocks, *gcm;
    uint8_t key[SEAL_KEY_SIZE];
    uint8_t mask[16]; /* K1 of the standard: the same for all messages */
};

/* Init, close and open fail with NO_MEMORY when OpenSSL fails. */
enum status seal_cipher_init(struct seal_cipher *c, const uint8_t key[SEAL_KEY_SIZE]);
void seal_cipher_deinit(struct seal_cipher *c); /* zeroed is ok */

/* The tag covers `extra`, which is not encrypted. `out` has room for plain.size bytes. Fails with
 * NO_MEMORY. */
enum status seal_cipher_close(const struct seal_cipher *c, const uint8_t nonce[SEAL_NONCE_SIZE],
                              struct bytes extra, struct bytes plain, uint8_t *out,
                              uint8_t out_tag[SEAL_TAG_SIZE]);
/* CORRUPT: the key is wrong, or something was changed. */
enum status seal_cipher_open(const struct seal_cipher *c, const uint8_t nonce[SEAL_NONCE_SIZE],
                             struct bytes extra, struct bytes closed, uint8_t *out,
                             const uint8_t tag[SEAL_TAG_SIZE]);

#endif
