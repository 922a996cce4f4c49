/* What the cluster knows of the mail stores: one row a store and shard. */
#ifndef MQ_CTL_MAIL_STORE_H
#define MQ_CTL_MAIL_STORE_H

#include "ctl/client/ctl.h"

#define STORES_LISTED_MAX 65536u

struct store_sum {
    shard_id shard;
    char shard_name[NAME_MAX_BYTES + 1], store[256],
        site[NAME_MAX_BYTES + 1]; /* site empty: not told */
    uint64_t complete_ms, heard_ms, mailboxes, messages, bytes, sole_messages, sole_bytes,
        missing_messages, missing_bytes, diverged, homes;
    uint64_t waiting_messages, waiting_bytes, waiting_ms;
};
struct store_sums {
    struct buffer list; /* holds `of` */
    const struct store_sum *of;
    bool names;
    unsigned n;
    uint64_t mailboxes, messages, bytes; /* of all shards */
    uint64_t held_messages;              /* deletions that wait for an administrator */
};

/* Of every shard; linearizable (or --local). names: also of those that are only a name. Free with
 * store_sums_free() after any result. TOO_BIG for more than STORES_LISTED_MAX. */
enum status store_sums_fetch(struct ctl *c, bool names, struct store_sums *out_s);
/* The homes, mailboxes, messages and bytes of one store, over all shards. complete_ms is the
 * earliest of the shards in which the store has mailboxes; 0: unknown. */
struct store_sum store_sums_of(const struct store_sums *s, const char *store);
bool store_sums_have(const struct store_sums *s, const char *store);
void store_sums_free(struct store_sums *s);
json_t *store_sum_json(const struct store_sum *s, uint64_t now_ms);
/* "1.20s" or "?". */
const char *store_behind(const struct store_sum *s, uint64_t now_ms, char text[SPAN_TEXT_SIZE]);

#endif
