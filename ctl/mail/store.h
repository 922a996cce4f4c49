/* What the cluster knows of the mail stores. Each store has one row for each shard. */
#ifndef MQ_CTL_MAIL_STORE_H
#define MQ_CTL_MAIL_STORE_H

#include "ctl/client/ctl.h"
#include "proto/record_age.h"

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

/* Reads the rows of every shard. names: include the names that hold no mail. Free with
 * store_sums_free() after any result. Fails with TOO_BIG above STORES_LISTED_MAX rows. */
enum status store_sums_fetch(struct ctl *c, bool names, struct store_sums *out_s);
/* The same for one shard. sums: a struct store_sums that was zeroed once. */
enum status store_sums_add_shard(struct ctl *c, const Mq__LayoutShard *shard, void *sums);
/* The homes, mailboxes, messages and bytes of one store, over all shards. complete_ms is the
 * earliest of the shards in which the store has mailboxes; 0: unknown. */
struct store_sum store_sums_of(const struct store_sums *s, const char *store);
bool store_sums_have(const struct store_sums *s, const char *store);
/* Fails with NOT_FOUND: there is no `what` of this name. It suggests a store. */
enum status store_sums_refuse(struct ctl *c, const struct store_sums *s, const char *what,
                              const char *name);
void store_sums_free(struct store_sums *s);
json_t *store_sum_json(const struct store_sum *s, uint64_t now_ms);
/* Formats the time since the store's last complete report: "1.20s", or "?" if there was none. */
const char *store_behind(const struct store_sum *s, uint64_t now_ms, char text[SPAN_TEXT_SIZE]);

/* How old are the counts of a plan? A command that prints a count from the record also prints the
 * age of each store behind it (proto/record_age.h). An old count is never shown as 0. */
struct store_ages {
    struct store_sums sums;
    Mq__AdminResult *feeds; /* owned */
};

/* Call it before the counts are read, so that they are at least as fresh as it says. names: see
 * store_sums_fetch(). Free with store_ages_free() after any result. */
enum status store_ages_fetch(struct ctl *c, bool names, struct store_ages *out_a);
void store_ages_free(struct store_ages *a);
/* It borrows from a. */
struct record_age store_age(const struct store_ages *a, const char *store);
/* Do the feed and the Dovecot of this store answer? */
static inline bool store_age_answers(const struct store_ages *a, const char *store)
{
    return store_age(a, store).state <= RECORD_LATE;
}
/* Adds a line with the age of this store, and a row to "ages" in the data, once. */
void store_age_show(const struct store_ages *a, const char *store, struct screen *s);

#endif
