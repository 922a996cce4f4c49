/* The accounts that have left one name by a rename. The home of the name tells them to the record,
 * so that each account finds its copy and its shadows after a fire. Pure. */
#ifndef MQ_PROTO_RENAMES_H
#define MQ_PROTO_RENAMES_H

#include "base/buffer.h"
#include "base/identity.h"

#define RENAMES_MAX       4u
#define RENAME_BYTES      41u
#define RENAMES_BYTES_MAX (1u + RENAMES_MAX * RENAME_BYTES)

struct rename {
    struct uuid inbox;           /* it identifies the account */
    uint64_t since_ms, ended_ms; /* mail to the name between these times belongs to the account */
    uint64_t heir;               /* hash_bytes() of the new name; 0: that is not known */
    uint64_t waits;              /* 1: the directory is renamed, and the new name is not enabled */
};

/* Those that wait come first, and then the newest. Unused ones are zero, so memcmp() works. */
struct renames {
    uint64_t n;
    struct rename all[RENAMES_MAX];
};

/* Replaces what r has of this account. A full list drops its last one. An account that was not
 * renamed is not listed. */
void renames_put(struct renames *r, const struct rename *x);
/* These two may return NULL. */
const struct rename *renames_find(const struct renames *r, const struct uuid *inbox);
const struct rename *renames_find_at(const struct renames *r, uint64_t at_ms);
/* May one of the accounts still exist? */
static inline bool renames_lead_on(const struct renames *r)
{
    return r->n > 0;
}
static inline bool renames_wait(const struct renames *r)
{
    return r->all[0].waits != 0;
}

/* Returns the size, which is never 0. */
size_t renames_encode(const struct renames *r, uint8_t out[RENAMES_BYTES_MAX]);
/* No bytes are an empty list. Returns false, and an empty list, if the size is wrong. */
bool renames_decode(struct bytes b, struct renames *out);

#endif
