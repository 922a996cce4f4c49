/* The items of one queue, to compare a sweep with, so that only differences are reported. Pure.
 *
 * It has the items that are open in the cluster, those that sweeps have closed and the log has not
 * explained yet, and those that the log has ended and sweeps have not missed yet. Queue id and
 * arrival name an item. An item takes 64 bytes, up to three times that while the table is sparse.
 * There are at most QUEUE_TABLE_MAX. Pointers hold until the next put. */
#ifndef MQ_MAILHOST_QUEUE_QUEUE_TABLE_H
#define MQ_MAILHOST_QUEUE_QUEUE_TABLE_H

#include "base/status.h"
#include "mailhost/queue/postqueue.h"

#define QUEUE_TABLE_MAX 1000000u

struct queue_entry {
    uint64_t content; /* hash of what is reported of it */
    uint64_t arrival;
    uint32_t seen;   /* number of the sweep that listed it last */
    uint8_t missing; /* complete sweeps in a row that did not list it */
    bool gone;       /* closed by sweeps: the log may still say how */
    bool ended;      /* the log has said how; if the cluster did not take that, sweeps close it */
    uint8_t state;   /* of the slot; the table's own */
    char id[POSTQUEUE_ID_MAX + 1];
};

struct queue_table {
    struct queue_entry *slots;
    uint32_t capacity; /* a power of two, or 0 */
    uint32_t used;     /* entries */
    uint32_t taken;    /* entries and the slots of removed ones */
};

void queue_table_init(struct queue_table *t);
void queue_table_deinit(struct queue_table *t);
/* Empties the table, and frees its memory. */
void queue_table_clear(struct queue_table *t);
struct queue_entry *queue_table_find(struct queue_table *t, const char *id, uint64_t arrival);
/* Does the table have an item with this id that has not ended, whatever its arrival? */
bool queue_table_has(const struct queue_table *t, const char *id);
/* Finds the entry, or adds one with content 0. FULL, NO_MEMORY. */
enum status queue_table_put(struct queue_table *t, const char *id, uint64_t arrival,
                            struct queue_entry **out_e);
void queue_table_remove(struct queue_table *t, struct queue_entry *e);
/* The log tells the end of all items of this id. Those that sweeps have closed are removed, and
 * their number is returned. The others stay, as ended. */
uint32_t queue_table_end_id(struct queue_table *t, const char *id);
/* Returns the next entry from *at on, and moves *at behind it. NULL: there is none. *at is 0 at
 * first. The caller may remove the entry. */
struct queue_entry *queue_table_next(struct queue_table *t, uint32_t *at);

/* A hash of what a sweep tells about an item. The order of the recipients does not change it. */
struct queue_content {
    uint64_t hash;
};
void queue_content_begin(struct queue_content *c, int state, uint64_t size, const char *sender,
                         bool forced_expire, uint32_t omitted);
void queue_content_recipient(struct queue_content *c, const char *address, const char *orig_address,
                             const char *reply);
uint64_t queue_content_of(const struct postqueue_item *item);

#endif
