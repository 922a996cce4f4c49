/* The certificates that the cluster refuses (mq.Revocation). The layout has the list, nodes pass it
 * to the feeds, and each program keeps it on its disk.
 *
 * An entry names a holder and a time, and no serial number. So it covers each certificate that the
 * holder has got until then, even if its serial number is not known. Entries are never removed, so
 * two lists can be merged in any order. */
#ifndef MQ_PROTO_REVOKED_H
#define MQ_PROTO_REVOKED_H

#include "proto/command.pb-c.h"
#include "proto/tls.h"

#define REVOKED_MAX 512u

/* Zeroed: empty. It points into itself, so it must not be moved. */
struct revoked {
    size_t n;
    Mq__Revocation *list[REVOKED_MAX];
    Mq__Revocation items[REVOKED_MAX];
    char names[REVOKED_MAX][NAME_MAX_BYTES + 1];
};

bool revocation_valid(const Mq__Revocation *r);
/* Certificates of this holder that begin before the returned Unix time are revoked. 0: none is. */
uint64_t revoked_before_ms(Mq__Revocation *const *list, size_t n, uint32_t kind, const char *name);
/* Copies it. EXISTS: the list covers it already. Also INVALID or FULL. */
enum status revoked_add(struct revoked *r, const Mq__Revocation *more);
bool revoked_has(const struct revoked *r, const struct tls_identity *certificate);

#endif
