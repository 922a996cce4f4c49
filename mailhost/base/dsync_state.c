/* A state is base64 of a version, one row for each mailbox, and the CRC-32 of all that. */
#include "mailhost/base/dsync_state.h"

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>
#include <zlib.h>

enum { VERSION_SIZE = 4, AT_LAST_UID = 20, AT_MODSEQ = 24, CRC_SIZE = 4 };

/* ---- bytes in base64: each lies within two digits ---- */

static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

static size_t decoded_size(struct bytes text)
{
    size_t n = 0;
    while (n < text.size && memchr(digits, text.data[n], 64) != NULL) {
        n++;
    }
    return n * 6 / 8;
}

static unsigned two_digits(const uint8_t *text)
{
    return (unsigned)((strchr(digits, text[0]) - digits) << 6 | (strchr(digits, text[1]) - digits));
}

static void read_bytes(const uint8_t *text, size_t at, size_t size, uint8_t *out)
{
    for (size_t bit = at * 8; bit < (at + size) * 8; bit += 8) {
        *out++ = (uint8_t)(two_digits(text + bit / 6) >> (4 - bit % 6));
    }
}

static void write_bytes(uint8_t *text, size_t at, size_t size, const uint8_t *data)
{
    for (size_t bit = at * 8; bit < (at + size) * 8; bit += 8) {
        size_t shift = 4 - bit % 6;
        unsigned both = two_digits(text + bit / 6) & ~(0xffu << shift);
        both |= (unsigned)*data++ << shift;
        text[bit / 6] = (uint8_t)digits[both >> 6];
        text[bit / 6 + 1] = (uint8_t)digits[both & 0x3f];
    }
}

/* ---- rows ---- */

uint64_t dsync_state_part(const struct uuid *guid, uint32_t uidnext, uint64_t highestmodseq)
{
    uint64_t numbers[] = {uidnext, highestmodseq};
    return XXH3_64bits_withSeed(guid, sizeof(*guid), XXH3_64bits(numbers, sizeof(numbers)));
}

uint64_t dsync_state_digest(struct bytes state)
{
    uint8_t row[DSYNC_STATE_ROW_SIZE];
    uint64_t digest = 0;
    size_t size = decoded_size(state);
    for (size_t at = VERSION_SIZE; at + sizeof(row) <= size; at += sizeof(row)) {
        struct uuid guid;
        read_bytes(state.data, at, sizeof(row), row);
        memcpy(guid.bytes, row, sizeof(guid));
        digest +=
            dsync_state_part(&guid, get_le32(row + AT_LAST_UID) + 1, get_le64(row + AT_MODSEQ));
    }
    return digest;
}

/* A row and a struct dsync_listed both begin with the GUID. */
static int compare_guids(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct uuid));
}

void dsync_state_limit(char *state, struct dsync_listed *listed, size_t listed_n)
{
    uint8_t *text = (uint8_t *)state, row[DSYNC_STATE_ROW_SIZE];
    size_t size = decoded_size((struct bytes){text, strlen(state)}), at = VERSION_SIZE;
    if (size % sizeof(row) != VERSION_SIZE + CRC_SIZE) {
        state[0] = '\0'; /* we do not know this format, so the next run compares everything */
        return;
    }
    qsort(listed, listed_n, sizeof(*listed), compare_guids);
    read_bytes(text, 0, VERSION_SIZE, row);
    uLong crc = crc32(0, row, VERSION_SIZE);
    for (; at + CRC_SIZE < size; at += sizeof(row)) {
        read_bytes(text, at, sizeof(row), row);
        const struct dsync_listed *l =
            bsearch(row, listed, listed_n, sizeof(*listed), compare_guids);
        if (l != NULL && l->highestmodseq < get_le64(row + AT_MODSEQ)) {
            put_le64(row + AT_MODSEQ, l->highestmodseq);
            write_bytes(text, at, sizeof(row), row);
        }
        crc = crc32(crc, row, sizeof(row));
    }
    put_le32(row, (uint32_t)crc);
    write_bytes(text, at, CRC_SIZE, row);
}
