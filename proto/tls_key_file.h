/* Opens files with a secret key. Only their owner may be able to read them. */
#ifndef MQ_PROTO_TLS_KEY_FILE_H
#define MQ_PROTO_TLS_KEY_FILE_H

#include <stdio.h>

#include "base/error.h"

/* PERMISSION when group or others may read the file. The sentence has the command that corrects
 * it. Also NOT_FOUND, IO, INVALID or NO_MEMORY. */
enum status tls_key_open(const char *path, FILE **out_file, struct error *e);

#endif
