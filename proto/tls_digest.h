/* SHA-256 of bytes that come in pieces.
 *
 * tls_digest_new -> tls_digest_update for each piece -> tls_digest_finish, once -> tls_digest_free.
 * A call fails only when memory is missing. tls_digest_finish() also reports a failure of an
 * earlier update. */
#ifndef MQ_PROTO_TLS_DIGEST_H
#define MQ_PROTO_TLS_DIGEST_H

#include "base/buffer.h"

#define TLS_DIGEST_SIZE 32

struct tls_digest;
/* New and finish fail with NO_MEMORY. */
enum status tls_digest_new(struct tls_digest **out_d);
void tls_digest_update(struct tls_digest *d, struct bytes b);
enum status tls_digest_finish(struct tls_digest *d, uint8_t out_sum[TLS_DIGEST_SIZE]);
void tls_digest_free(struct tls_digest *d); /* NULL is ok */

#define TLS_SHA1_SIZE 20u
/* Only to compute what another program has computed. All zero if OpenSSL fails. */
void tls_digest_sha1(struct bytes b, uint8_t out_sum[TLS_SHA1_SIZE]);

#endif
