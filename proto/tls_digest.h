/* SHA-256, and SHA-1, which Dovecot uses for the GUIDs of messages. */
#ifndef MQ_PROTO_TLS_DIGEST_H
#define MQ_PROTO_TLS_DIGEST_H

#include "base/buffer.h"

#define TLS_SHA1_SIZE 20u
/* Use it only to compute what another program has computed. All zero if OpenSSL fails. */
void tls_digest_sha1(struct bytes b, uint8_t out_sum[TLS_SHA1_SIZE]);

#define TLS_SHA256_SIZE 32u
/* false: OpenSSL has failed. */
bool tls_digest_sha256(struct bytes b, uint8_t out_sum[TLS_SHA256_SIZE]);

#endif
