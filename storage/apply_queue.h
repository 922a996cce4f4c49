/* One mail queue while a command or a tick changes it. Only apply_queue.c, apply_queue_item.c and
 * apply_tick.c use this.
 *
 *     queue_begin() -> queue_item_load() -> change q->item -> queue_item_put() or
 *     queue_item_close() ... -> queue_end()
 *
 * One item is loaded at a time. Its texts are borrowed until the next load, from the command or
 * from a copy of the old row. Each put adjusts the counters of the queue. */
#ifndef MQ_STORAGE_APPLY_QUEUE_H
#define MQ_STORAGE_APPLY_QUEUE_H

#include "storage/apply.h"
#include "storage/record_queue.h"

#define QUEUE_ITEMS_MAX   300u
#define QUEUE_MISSING_MAX 500u
#define QUEUE_EVENTS_MAX  500u
#define QUEUE_CLOCK_S     2u /* the error between two times of a host; logs have whole seconds */

struct queue {
    struct apply *a;
    uint32_t owner;
    uint32_t store;
    struct key key;
    struct queue_row row;
    bool known;     /* the queue has a row */
    uint32_t items; /* open and closed ones, before the command */
    /* the item at hand */
    struct key item_key;
    struct item_row item;
    bool stored;            /* it has a row */
    struct item_row before; /* the stored row; only its counted fields are valid */
    uint8_t position[QUEUE_POSITION_BYTES_MAX];
    uint8_t site[SITE_BYTES_MAX];
    uint8_t old[ITEM_ROW_BYTES_MAX];
    uint8_t out[ITEM_ROW_BYTES_MAX];
};

/* Checks names, owner and lease. The queue lives in the arena. Fails as a handler of apply.h does,
 * with INVALID, MOVED or STALE_TOKEN for example. */
enum status queue_begin(struct apply *a, const char *user, const char *instance,
                        const Mq__Token *lease, struct queue **out_q);
void queue_end(struct queue *q);

/* False: there is no such item, and q->item is a new, zeroed one. */
bool queue_item_load(struct queue *q, struct bytes id, uint64_t arrival);
/* Loads the newest item with this id that had arrived at `at` (0: the newest of all). */
bool queue_item_newest(struct queue *q, struct bytes id, uint64_t at);
void queue_item_put(struct queue *q);
/* certain: the log says that it ended at `at`. Otherwise sweeps have missed it. */
void queue_item_close(struct queue *q, uint64_t at, bool certain);
/* The item exists after all. Put it afterwards. */
void queue_item_reopen(struct queue *q);
/* 1..max letters and digits. */
bool queue_id_ok(struct bytes id);

/* Removes old closed items, or the whole queue if it is forgotten. Returns the number of rows that
 * it changed. */
uint32_t queue_expire(struct apply *a, struct bytes what, uint32_t left);

#endif
