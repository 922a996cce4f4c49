/* One query while it is answered. Only query*.c uses this. */
#ifndef MQ_STORAGE_QUERY_STATE_H
#define MQ_STORAGE_QUERY_STATE_H

#include "proto/api.pb-c.h"
#include "storage/arena.h"
#include "storage/query.h"
#include "storage/db_state.h"

#define OWNERS_SCAN_MAX 16384u /* users and mailboxes that one page looks at */

struct query {
    struct db *db;
    struct env_txn *txn;
    struct arena *arena;
    bool is_short;      /* refuse queries that read every pair */
    const char *reader; /* the store whose host asks; NULL: the reader sees everything */
    uint32_t reader_store;
    bool reader_copies; /* the user at hand is at home there, is copied there, or moves there */
    struct db_position position;
    struct system_row system;
    size_t bytes;       /* the rough size of the answer so far */
    uint64_t scanned;   /* users and mailboxes, for OWNERS_SCAN_MAX */
    enum status failed; /* the first failure */
    Mq__QueryResult result;
};

/* False when the key is absent, or after a failure. */
bool query_get(struct query *q, enum table t, const struct key *k, struct bytes *out_value);
void query_fail(struct query *q, enum status s);
/* NULL: no memory; failed is set. */
void *query_alloc(struct query *q, size_t size);
char *query_string(struct query *q, struct bytes text);
ProtobufCBinaryData query_data(struct query *q, struct bytes data);
/* The number of rows on a page, from the limit of the request. */
uint32_t query_limit(uint32_t asked);
/* False when the page is full (then more is set). */
bool query_room(struct query *q, size_t rows, uint32_t limit);
/* Sets q->reader_store; 0 when the shard does not know that store. */
void query_find_reader(struct query *q);
/* True if the store with the number `home` copies its users to this store. */
bool query_copies_to(struct query *q, uint32_t home, const char *store);
/* Sets q->reader_copies for this user. */
void query_know_user(struct query *q, const struct owner_row *owner);
/* The row of a user; its site is borrowed from the transaction. MOVED: the shard does not have the
 * user. Also INVALID or CORRUPT. */
enum status query_owner_row(struct query *q, const char *user, struct owner_row *out_row);
/* The number of a user. MOVED: the shard does not have the user. */
enum status query_owner(struct query *q, const char *user, uint32_t *out_owner);
/* False: the page is full. */
typedef bool query_owner_fn(struct query *q, struct bytes user, const struct owner_row *owner,
                            void *arg);
/* Calls each() for the users behind `after`, in the order of their names. A page also ends after
 * OWNERS_SCAN_MAX users and mailboxes. Then the result says where the next page begins. */
void query_each_owner(struct query *q, struct bytes after, query_owner_fn *each, void *arg);
/* Calls each() for the mailboxes of one owner behind `after`. each() returns false to stop. */
void query_each_mailbox(struct query *q, uint32_t owner, ProtobufCBinaryData after,
                        bool (*each)(struct query *q, const struct mailbox_row *m, void *arg),
                        void *arg);
char *query_store_name(struct query *q, uint32_t number);
/* NULL after a failure. */
Mq__StoreSums *query_make_sums(struct query *q, const struct store_row *row);
/* The state of a store with its sums (number 0: the sums of the shard). False: the store is
 * unknown, or the query has failed. */
bool query_store_state(struct query *q, uint32_t number, struct store_row *out_row);

/* NULL: neither a home nor a next one. */
Mq__Home *query_make_home(struct query *q, const struct home *row);
/* These refuse with INVALID, MOVED, NOT_FOUND or RESYNC, and fail as query.h says. */
enum status query_homes(struct query *q, const Mq__QueryHomes *c);
enum status query_holdings(struct query *q, const Mq__QueryHoldings *c);
enum status query_mailboxes(struct query *q, const Mq__QueryMailboxes *c);
enum status query_mailbox(struct query *q, const Mq__QueryMailbox *c);
enum status query_messages(struct query *q, const Mq__QueryMessages *c);
enum status query_changes(struct query *q, const Mq__QueryChanges *c);
enum status query_cursors(struct query *q, const Mq__QueryCursors *c);
enum status query_queues(struct query *q, const Mq__QueryQueues *c);
enum status query_queue_items(struct query *q, const Mq__QueryQueueItems *c);
enum status query_stores(struct query *q, const Mq__QueryStores *c);
enum status query_loss(struct query *q, const Mq__QueryLoss *c);

#endif
