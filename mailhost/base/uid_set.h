/* A set of UIDs as IMAP writes it (RFC 3501, sequence-set): 3,7:9. Pure. */
#ifndef MQ_MAILHOST_BASE_UID_SET_H
#define MQ_MAILHOST_BASE_UID_SET_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define UID_SET_BYTES_MAX (16u * 1024u)

struct uid_set { /* all zero: empty */
    char text[UID_SET_BYTES_MAX + 1];
    size_t size, range_at; /* range_at: where the last range begins in text */
    uint32_t first, last;  /* of that range */
    uint64_t n;
};

/* uid: above all others. false: the set is full. */
bool uid_set_add(struct uid_set *s, uint32_t uid);

#endif
