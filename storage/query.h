/* Reads the state of one shard. query_run() uses a read transaction of its own, on any thread,
 * while apply goes on. It sees the last commit. A linearizable reader must first wait until its
 * index is committed.
 *
 * Answers come in pages of at most QUERY_ROWS_MAX rows and about QUERY_BYTES_MAX bytes; `more` says
 * that another page follows. The queues of one host are never split: a host with very many has a
 * larger page for itself, of at most STORES_MAX rows.
 *
 * OK comes with an encoded mq.QueryResult, which has index, term and time of the transaction. The
 * refusals are MALFORMED, INVALID, NOT_FOUND, MOVED (this shard does not have the user) and RESYNC
 * (the changes asked for are below the horizon). The result of a refusal, if any, has index and
 * horizon. Failures are TOO_BIG, NO_MEMORY, CORRUPT, and those of env.h. */
#ifndef MQ_STORAGE_QUERY_H
#define MQ_STORAGE_QUERY_H

#include "base/buffer.h"
#include "base/status.h"

#define QUERY_ROWS_MAX          1000u
#define QUERY_BYTES_MAX         (512u * 1024u)
#define QUERY_REQUEST_BYTES_MAX (64u * 1024u)

struct db;

/* `query` is an encoded mq.Query. The result is appended to `out`. */
enum status query_run(struct db *s, struct bytes query, struct buffer *out);
/* The same, for threads on which other reads wait. A digest that would read every pair is refused
 * at once with TOO_BIG; scrub.h does that work. reader: NULL, or the store whose host asks: it
 * sees only mailboxes that this store has reported, and those of users who are copied there or
 * move there. */
enum status query_run_short(struct db *s, struct bytes query, const char *reader,
                            struct buffer *out);
/* The last committed index, for readers that wait. Any thread. */
uint64_t query_committed_index(const struct db *s);

#endif
