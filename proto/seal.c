#include "proto/seal.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/must.h"
#include "proto/batch.h"
#include "proto/seal_cipher.h"
#include "proto/tls_key_file.h"

#define SEALED_MAGIC 0x3153514du
#define KEY_ID_AT    BATCH_HEADER_SIZE
#define NONCE_AT     (KEY_ID_AT + 8u)
#define TAG_AT       (NONCE_AT + SEAL_NONCE_SIZE)
#define ITEMS_AT     (BATCH_HEADER_SIZE + SEAL_BYTES)
#define EXTRA_SIZE   (NONCE_AT + 16u)
#define WORD         "mailquorum-log-key-1"
#define FILE_BYTES   4096u

struct seal_key {
    uint64_t id;
    struct seal_cipher cipher;
};

struct seal {
    unsigned n;
    struct seal_key keys[SEAL_KEYS_MAX];
};

/* ---- batches ---- */

/* The readable bytes that the tag covers: the head of the sealed batch, and the entry's place. */
static struct bytes extra_of(const uint8_t *sealed, struct seal_place place,
                             uint8_t out[EXTRA_SIZE])
{
    memcpy(out, sealed, NONCE_AT);
    put_le64(out + NONCE_AT, place.index);
    put_le64(out + NONCE_AT + 8, place.term);
    return (struct bytes){out, EXTRA_SIZE};
}

static const struct seal_key *find(const struct seal *s, uint64_t id)
{
    for (unsigned i = 0; s != NULL && i < s->n; i++) {
        if (s->keys[i].id == id) {
            return &s->keys[i];
        }
    }
    return NULL;
}

uint64_t seal_id(const struct seal *s)
{
    return s->keys[0].id;
}

bool seal_has(const struct seal *s, uint64_t id)
{
    return find(s, id) != NULL;
}

bool seal_closed(struct bytes batch)
{
    return batch.size >= ITEMS_AT && get_le32(batch.data) == SEALED_MAGIC;
}

enum status seal_close(const struct seal *s, struct seal_place place, struct bytes batch,
                       struct block **out_sealed)
{
    struct random random;
    uint8_t extra[EXTRA_SIZE];
    struct bytes items = {batch.data + BATCH_HEADER_SIZE, batch.size - BATCH_HEADER_SIZE};
    struct block *b = block_new(ITEMS_AT + items.size);
    if (b == NULL) {
        return STATUS_NO_MEMORY;
    }
    memcpy(b->data, batch.data, BATCH_HEADER_SIZE);
    put_le32(b->data, SEALED_MAGIC);
    put_le64(b->data + KEY_ID_AT, s->keys[0].id);
    random_init_system(&random); /* never seeded: a repeated nonce breaks the cipher */
    random_fill(&random, b->data + NONCE_AT, SEAL_NONCE_SIZE);
    enum status status =
        seal_cipher_close(&s->keys[0].cipher, b->data + NONCE_AT, extra_of(b->data, place, extra),
                          items, b->data + ITEMS_AT, b->data + TAG_AT);
    if (status != OK) {
        block_unref(b);
        return status;
    }
    *out_sealed = b;
    return OK;
}

enum status seal_open(const struct seal *s, struct seal_place place, struct bytes sealed,
                      struct block **out_batch)
{
    uint8_t extra[EXTRA_SIZE];
    if (!seal_closed(sealed)) {
        return STATUS_CORRUPT;
    }
    const struct seal_key *k = find(s, get_le64(sealed.data + KEY_ID_AT));
    if (k == NULL) {
        return STATUS_NO_KEY;
    }
    struct bytes items = {sealed.data + ITEMS_AT, sealed.size - ITEMS_AT};
    struct block *b = block_new(BATCH_HEADER_SIZE + items.size);
    if (b == NULL) {
        return STATUS_NO_MEMORY;
    }
    memcpy(b->data, sealed.data, BATCH_HEADER_SIZE);
    put_le32(b->data, BATCH_MAGIC);
    enum status status =
        seal_cipher_open(&k->cipher, sealed.data + NONCE_AT, extra_of(sealed.data, place, extra),
                         items, b->data + BATCH_HEADER_SIZE, sealed.data + TAG_AT);
    if (status != OK) {
        block_unref(b);
        return status;
    }
    *out_batch = b;
    return OK;
}

/* ---- keys ---- */

/* The id of a key: the first bytes of its hash. It distinguishes keys and reveals nothing about
 * them. */
static bool derive_id(const uint8_t key[SEAL_KEY_SIZE], uint64_t *out_id)
{
    uint8_t hash[EVP_MAX_MD_SIZE];
    bool done = EVP_Digest(key, SEAL_KEY_SIZE, hash, NULL, EVP_sha256(), NULL) == 1;
    *out_id = get_be64(hash);
    return done && *out_id != 0;
}

enum status seal_key_new(struct random *random, char out_line[SEAL_KEY_LINE_BYTES],
                         uint64_t *out_id)
{
    uint8_t key[SEAL_KEY_SIZE];
    random_fill(random, key, sizeof(key));
    if (!derive_id(key, out_id)) {
        return STATUS_INTERNAL;
    }
    int n = snprintf(out_line, SEAL_KEY_LINE_BYTES, WORD " ");
    for (unsigned i = 0; i < SEAL_KEY_SIZE; i++) {
        n += snprintf(out_line + n, SEAL_KEY_LINE_BYTES - (size_t)n, "%02x", key[i]);
    }
    snprintf(out_line + n, SEAL_KEY_LINE_BYTES - (size_t)n, "\n");
    OPENSSL_cleanse(key, sizeof(key));
    return OK;
}

/* Reads "mailquorum-log-key-1 64 digits". */
static bool key_parse(const char *line, uint8_t out_key[SEAL_KEY_SIZE])
{
    const char *digits = line + strlen(WORD) + 1;
    if (strncmp(line, WORD " ", strlen(WORD) + 1) != 0 ||
        strspn(digits, "0123456789abcdef") != 2 * SEAL_KEY_SIZE ||
        digits[2 * SEAL_KEY_SIZE + strspn(digits + 2 * SEAL_KEY_SIZE, " \t\r")] != '\0') {
        return false;
    }
    for (unsigned i = 0; i < SEAL_KEY_SIZE; i++) {
        char byte[3] = {digits[2 * i], digits[2 * i + 1], '\0'};
        out_key[i] = (uint8_t)strtoul(byte, NULL, 16);
    }
    return true;
}

static enum status key_add(struct seal *s, const char *line, unsigned number, struct error *e)
{
    struct seal_key *k = &s->keys[s->n];
    uint8_t key[SEAL_KEY_SIZE];
    if (s->n == SEAL_KEYS_MAX) {
        return error_set(e, STATUS_TOO_BIG, "more than %u keys", SEAL_KEYS_MAX);
    }
    if (!key_parse(line, key)) {
        return error_set(e, STATUS_INVALID,
                         "line %u is no key of the log. What to do: copy the file from another "
                         "data node",
                         number);
    }
    bool done = derive_id(key, &k->id) && seal_cipher_init(&k->cipher, key) == OK;
    OPENSSL_cleanse(key, sizeof(key));
    s->n += done;
    return done ? OK : error_set(e, STATUS_NO_MEMORY, "out of memory");
}

/* Changes `text`. */
static enum status lines_parse(struct seal *s, char *text, struct error *e)
{
    unsigned number = 0;
    for (char *line; (line = strsep(&text, "\n")) != NULL;) {
        number++;
        line[strcspn(line, "#")] = '\0';
        enum status status = line[strspn(line, " \t\r")] != '\0' ? key_add(s, line, number, e) : OK;
        if (status != OK) {
            return status;
        }
    }
    return s->n > 0 ? OK : error_set(e, STATUS_INVALID, "it has no key");
}

enum status seal_parse(const char *text, size_t size, struct seal **out_s, struct error *e)
{
    char copy[FILE_BYTES];
    if (size >= sizeof(copy)) {
        return error_set(e, STATUS_TOO_BIG, "longer than %u bytes", FILE_BYTES - 1);
    }
    memcpy(copy, text, size);
    copy[size] = '\0';
    struct seal *s = calloc(1, sizeof(*s));
    enum status status =
        s != NULL ? lines_parse(s, copy, e) : error_set(e, STATUS_NO_MEMORY, "out of memory");
    OPENSSL_cleanse(copy, sizeof(copy));
    if (status != OK) {
        seal_free(s);
        return status;
    }
    *out_s = s;
    return OK;
}

enum status seal_load(const char *file, struct seal **out_s, struct error *e)
{
    char text[FILE_BYTES];
    FILE *f = NULL;
    enum status status = tls_key_open(file, &f, e);
    if (status != OK) {
        return status;
    }
    size_t n = fread(text, 1, sizeof(text), f);
    status =
        ferror(f) != 0 ? error_set(e, STATUS_IO, "cannot be read") : seal_parse(text, n, out_s, e);
    (void)fclose(f);
    OPENSSL_cleanse(text, sizeof(text));
    return status == OK ? OK : error_prefix(e, "key %s", file);
}

void seal_free(struct seal *s)
{
    for (unsigned i = 0; s != NULL && i < s->n; i++) {
        seal_cipher_deinit(&s->keys[i].cipher);
    }
    free(s);
}

/* ---- files ---- */

enum status seal_file_cipher(const struct seal *s, uint64_t id, struct bytes salt,
                             struct seal_cipher *out_c)
{
    static const uint8_t purpose[] = "mailquorum file 1";
    const struct seal_key *k = find(s, id);
    uint8_t of_files[SEAL_KEY_SIZE], key[SEAL_KEY_SIZE];
    if (k == NULL) {
        return STATUS_NO_KEY;
    }
    bool done =
        HMAC(EVP_sha256(), k->cipher.key, SEAL_KEY_SIZE, purpose, sizeof(purpose), of_files,
             NULL) != NULL &&
        HMAC(EVP_sha256(), of_files, sizeof(of_files), salt.data, salt.size, key, NULL) != NULL &&
        seal_cipher_init(out_c, key) == OK;
    OPENSSL_cleanse(of_files, sizeof(of_files));
    OPENSSL_cleanse(key, sizeof(key));
    return done ? OK : STATUS_NO_MEMORY;
}

/* ---- signatures ---- */

bool seal_sign(const struct seal *s, uint64_t id, struct bytes text,
               uint8_t out[SEAL_SIGNATURE_SIZE])
{
    static const uint8_t purpose[] = "mailquorum signature 1";
    const struct seal_key *k = find(s, id);
    uint8_t key[SEAL_SIGNATURE_SIZE];
    bool done = k != NULL &&
                HMAC(EVP_sha256(), k->cipher.key, SEAL_KEY_SIZE, purpose, sizeof(purpose), key,
                     NULL) != NULL &&
                HMAC(EVP_sha256(), key, sizeof(key), text.data, text.size, out, NULL) != NULL;
    OPENSSL_cleanse(key, sizeof(key));
    return done;
}

bool seal_verify(const struct seal *s, uint64_t id, struct bytes text, struct bytes signature)
{
    uint8_t right[SEAL_SIGNATURE_SIZE];
    return signature.size == sizeof(right) && seal_sign(s, id, text, right) &&
           CRYPTO_memcmp(right, signature.data, sizeof(right)) == 0;
}

bool seal_tag(const struct seal *s, uint64_t id, struct bytes head, struct bytes payload,
              uint8_t out[SEAL_TAG_BYTES])
{
    uint8_t text[1 + SHA256_DIGEST_LENGTH + SEAL_HEAD_BYTES_MAX] = {0}; /* no field has number 0 */
    uint8_t signature[SEAL_SIGNATURE_SIZE] = {0};
    must(head.size <= SEAL_HEAD_BYTES_MAX);
    memcpy(text + 1 + SHA256_DIGEST_LENGTH, head.data, head.size);
    bool done =
        EVP_Digest(payload.data, payload.size, text + 1, NULL, EVP_sha256(), NULL) == 1 &&
        seal_sign(s, id, (struct bytes){text, 1 + SHA256_DIGEST_LENGTH + head.size}, signature);
    memcpy(out, signature, SEAL_TAG_BYTES);
    return done;
}

bool seal_tag_equal(const uint8_t a[SEAL_TAG_BYTES], const uint8_t b[SEAL_TAG_BYTES])
{
    return CRYPTO_memcmp(a, b, SEAL_TAG_BYTES) == 0;
}

uint64_t seal_mac(struct bytes key, struct bytes text)
{
    uint8_t mac[SHA256_DIGEST_LENGTH];
    bool done =
        HMAC(EVP_sha256(), key.data, (int)key.size, text.data, text.size, mac, NULL) != NULL;
    return done ? get_le64(mac) : 0;
}
