/* Delivered mail that a replay cannot send, because another person may have the name of its
 * recipient by now. It waits for the administrator outside Postfix, where nothing can release it:
 *
 *   [feed] state_directory/OWNERLESS/ID-N.eml   the message ID for its recipient number N
 *
 * The first line of a file is `Delivered-To`. Only the administrator removes a file. The functions
 * block. */
#ifndef MQ_MAILHOST_SHADOW_OWNERLESS_H
#define MQ_MAILHOST_SHADOW_OWNERLESS_H

#include "base/buffer.h"

#define OWNERLESS "ownerless"

/* The file is on the disk when this returns OK. It may be repeated. NO_MEMORY, or the status of an
 * errno. */
enum status ownerless_write(int state, const char *id, size_t n, const char *address,
                            struct bytes text);
/* OK, or the status of an errno. The number is then not known, and *out_n is 0. */
enum status ownerless_count(int state, uint64_t *out_n);

#endif
