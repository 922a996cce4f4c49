/* FNV-1a of 64 bits: for tables in memory, for plans and for small files of our own. Values are
 * stored and sent, so the function never changes. An attacker can choose bytes that make two hashes
 * equal. Pure. */
#ifndef MQ_BASE_HASH_H
#define MQ_BASE_HASH_H

#include <stddef.h>
#include <stdint.h>

#define HASH_START UINT64_C(0xcbf29ce484222325)
/* Continues `hash` with more bytes. */
uint64_t hash_bytes(uint64_t hash, const void *data, size_t size);

#endif
