/* A state is base64 of a version, one row for each mailbox, and a checksum. */
#include "mailhost/dovecot/dsync_state.h"

#include <string.h>
#include <xxhash.h>

enum { VERSION_SIZE = 4, AT_LAST_UID = 20, AT_MODSEQ = 24, ROW_SIZE = 44 };

uint64_t dsync_state_part(const struct uuid *guid, uint32_t uidnext, uint64_t highestmodseq)
{
    uint64_t numbers[] = {uidnext, highestmodseq};
    return XXH3_64bits_withSeed(guid, sizeof(*guid), XXH3_64bits(numbers, sizeof(numbers)));
}

uint64_t dsync_state_digest(struct bytes state)
{
    static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    uint8_t row[ROW_SIZE];
    uint64_t digest = 0;
    unsigned bits = 0, bits_n = 0;
    size_t decoded = 0, row_n = 0;
    const char *digit;
    for (size_t i = 0; i < state.size && (digit = memchr(digits, state.data[i], 64)) != NULL; i++) {
        bits = bits << 6 | (unsigned)(digit - digits);
        bits_n += 6;
        if (bits_n >= 8) {
            bits_n -= 8;
            row[row_n] = (uint8_t)(bits >> bits_n);
            row_n += ++decoded > VERSION_SIZE;
        }
        if (row_n == ROW_SIZE) {
            struct uuid guid;
            memcpy(guid.bytes, row, sizeof(guid));
            digest +=
                dsync_state_part(&guid, get_le32(row + AT_LAST_UID) + 1, get_le64(row + AT_MODSEQ));
            row_n = 0;
        }
    }
    return digest;
}
