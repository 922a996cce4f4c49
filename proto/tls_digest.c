#include "proto/tls_digest.h"

#include <openssl/evp.h>
#include <string.h>

void tls_digest_sha1(struct bytes b, uint8_t out_sum[TLS_SHA1_SIZE])
{
    if (EVP_Digest(b.data, b.size, out_sum, NULL, EVP_sha1(), NULL) != 1) {
        memset(out_sum, 0, TLS_SHA1_SIZE);
    }
}

bool tls_digest_sha256(struct bytes b, uint8_t out_sum[TLS_SHA256_SIZE])
{
    return EVP_Digest(b.data, b.size, out_sum, NULL, EVP_sha256(), NULL) == 1;
}
