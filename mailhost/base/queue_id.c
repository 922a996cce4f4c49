#include "mailhost/base/queue_id.h"

#include <string.h>

#define SECONDS_BYTES 6u
#define TIME_BYTES    10u

bool queue_id_valid(const char *id)
{
    size_t n = strnlen(id, QUEUE_ID_SIZE);
    return n > 0 && n < QUEUE_ID_SIZE &&
           strspn(id, "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz") == n;
}

/* Seconds, microseconds, `z`, and the inode. */
uint64_t queue_id_us(const char *id)
{
    static const char digits[] = "0123456789BCDFGHJKLMNPQRSTVWXYZbcdfghjklmnpqrstvwxyz";
    uint64_t parts[2] = {0};
    if (!queue_id_valid(id) || strspn(id, digits) <= TIME_BYTES || id[TIME_BYTES] != 'z') {
        return 0;
    }
    for (unsigned i = 0; i < TIME_BYTES; i++) {
        uint64_t *part = &parts[i >= SECONDS_BYTES];
        *part = *part * (sizeof(digits) - 1) + (uint64_t)(strchr(digits, id[i]) - digits);
    }
    return parts[0] * 1000000 + parts[1];
}
