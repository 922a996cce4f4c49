#include "ctl/setup/snapshot_seal.h"

#include <string.h>

#define SALT_AT  (SNAPSHOT_MAGIC_SIZE + 8u)
#define NONCE_AT 4u
#define TAG_AT   (NONCE_AT + SEAL_NONCE_SIZE)

static void fill_randomly(uint8_t *out, size_t size)
{
    struct random random;
    random_init_system(&random);
    random_fill(&random, out, size);
}

enum status snapshot_seal_begin(struct snapshot_seal *s, const struct seal *keys,
                                struct buffer *out)
{
    uint8_t preface[SNAPSHOT_PREFACE_SIZE] = SNAPSHOT_MAGIC;
    put_le64(preface + SNAPSHOT_MAGIC_SIZE, seal_id(keys));
    fill_randomly(preface + SALT_AT, sizeof(preface) - SALT_AT);
    enum status status = snapshot_seal_init(s, keys, preface);
    return status == OK ? buffer_append(out, preface, sizeof(preface)) : status;
}

enum status snapshot_seal_init(struct snapshot_seal *s, const struct seal *keys,
                               const uint8_t preface[SNAPSHOT_PREFACE_SIZE])
{
    memset(s, 0, sizeof(*s));
    return seal_file_cipher(keys, get_le64(preface + SNAPSHOT_MAGIC_SIZE),
                            (struct bytes){preface, SNAPSHOT_PREFACE_SIZE}, &s->cipher);
}

void snapshot_seal_deinit(struct snapshot_seal *s)
{
    seal_cipher_deinit(&s->cipher);
}

enum status snapshot_seal_close(struct snapshot_seal *s, struct bytes frame, struct buffer *out)
{
    uint8_t *piece;
    enum status status = buffer_reserve(out, SNAPSHOT_PIECE_HEAD_SIZE + frame.size, &piece);
    if (status != OK) {
        return status;
    }
    put_le32(piece, (uint32_t)frame.size);
    fill_randomly(piece + NONCE_AT, SEAL_NONCE_SIZE);
    status = seal_cipher_close(&s->cipher, piece + NONCE_AT, (struct bytes){s->tag, SEAL_TAG_SIZE},
                               frame, piece + SNAPSHOT_PIECE_HEAD_SIZE, piece + TAG_AT);
    if (status == OK) {
        memcpy(s->tag, piece + TAG_AT, SEAL_TAG_SIZE);
        out->size += SNAPSHOT_PIECE_HEAD_SIZE + frame.size;
    }
    return status;
}

enum status snapshot_seal_open(struct snapshot_seal *s, struct bytes piece, struct buffer *out)
{
    struct bytes closed = {piece.data + SNAPSHOT_PIECE_HEAD_SIZE,
                           piece.size - SNAPSHOT_PIECE_HEAD_SIZE};
    uint8_t *frame;
    buffer_clear(out);
    enum status status = buffer_reserve(out, closed.size, &frame);
    if (status == OK) {
        status = seal_cipher_open(&s->cipher, piece.data + NONCE_AT,
                                  (struct bytes){s->tag, SEAL_TAG_SIZE}, closed, frame,
                                  piece.data + TAG_AT);
    }
    if (status == OK) {
        memcpy(s->tag, piece.data + TAG_AT, SEAL_TAG_SIZE);
        out->size = closed.size;
    }
    return status;
}
