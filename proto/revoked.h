/* The list of revoked certificates: a text file with one serial number in each line.
 *
 * Serials are hexadecimal, as `openssl x509 -noout -serial` prints them, with or without "serial=".
 * A "#" begins a comment. The file has no secrets, so anybody may read it. One malformed line makes
 * the whole file unusable: a misprint must not let anybody in. */
#ifndef MQ_PROTO_REVOKED_H
#define MQ_PROTO_REVOKED_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/error.h"

#define SERIAL_BYTES_MAX       20u /* RFC 5280 */
#define REVOKED_MAX            8192u
#define REVOKED_FILE_BYTES_MAX (1024u * 1024u)

struct serial {
    uint8_t bytes[SERIAL_BYTES_MAX]; /* big endian, zeros before it */
};

struct revoked {
    struct serial *serials; /* owned; NULL: none */
    unsigned n;
};

void revoked_deinit(struct revoked *r);
/* Replaces the list in *r. INVALID names the line; other failures are TOO_BIG, NO_MEMORY, or the
 * reason why the file can't be read. After a failure *r is as it was. */
enum status revoked_read(const char *file, struct revoked *r, struct error *e);
/* The same from the text of a file, into a new list. Errors: INVALID, TOO_BIG or NO_MEMORY. */
enum status revoked_parse(const char *text, size_t size, struct revoked *out_r, struct error *e);
/* `serial` has the bytes of the number as the certificate has them. */
bool revoked_has(const struct revoked *r, const uint8_t *serial, size_t size);

#endif
