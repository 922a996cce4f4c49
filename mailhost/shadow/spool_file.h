/* The file of one shadow: a queue file as one frame of zstd (RFC 8878), with its size and checksum.
 * These functions block, so they run in threads. */
#ifndef MQ_MAILHOST_SHADOW_SPOOL_FILE_H
#define MQ_MAILHOST_SHADOW_SPOOL_FILE_H

#include "base/buffer.h"

#define SPOOL_FILE_MAX   (1024u * 1024u * 1024u) /* before compression, and after it */
#define SPOOL_FILE_FRESH ".new"                  /* ends the name of a file until it is whole */

/* Each *out is a new block, and the caller's. */
/* NO_MEMORY. */
enum status spool_file_pack(struct bytes raw, struct block **out);
/* CORRUPT, NO_MEMORY. */
enum status spool_file_unpack(struct bytes packed, struct block **out);
/* Before compression. 0: this is no such file. */
uint32_t spool_file_raw_size(struct bytes packed);
/* Reads any file from its start, and closes it. TOO_BIG, NO_MEMORY, or the status of an errno. */
enum status spool_file_read(int fd, struct block **out);
/* Reads and unpacks, with the errors of both. */
enum status spool_file_load(int directory, const char *name, struct block **out);
/* Syncs the file and then the directory. The status of an errno, such as NO_SPACE. */
enum status spool_file_write(int directory, const char *name, struct bytes packed);

#endif
