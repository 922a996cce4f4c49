/* Makes the shadows of this host's own mail, and notes what becomes of it. A handle.
 *
 *   capture_message   a thread reads and packs the queue file -> packed() -> a thread syncs it
 *   the log           gives the notes
 *   a listing         of the queue gives the holds, the mail for which no milter was asked, and
 *                     the mail that has vanished
 *   capture_remove    takes messages out of the queue, before the next listing
 *
 * None of this needs the nodes. */
#ifndef MQ_MAILHOST_SHADOW_CAPTURE_H
#define MQ_MAILHOST_SHADOW_CAPTURE_H

#include "mailhost/base/problem.h"
#include "mailhost/queue/queue_feed.h"
#include "mailhost/shadow/door.h"
#include "mailhost/shadow/milter_port.h"
#include "mailhost/shadow/spool.h"

#define CAPTURE_LIST_MS    1000u /* at least, from one listing to the next */
#define CAPTURE_LIST_REST  20u   /* the rest is so many times as long as the last listing */
#define CAPTURE_LOG_MS     100u
#define CAPTURE_VANISH_MS  10000u /* the log may be so late */
#define CAPTURE_AGAIN_MS   5000u
#define CAPTURE_LISTED_MAX 4u /* threads for mail that no client waits for */
#define CAPTURE_PROBLEM_MS 600000u

struct capture {
    /* Set by the owner before; borrowed. */
    struct spool *spool;
    struct problems *problems;
    struct milter_port *port;
    struct door *door;     /* for single files */
    struct door slow_door; /* a separate one for the listings */
    void (*packed)(struct capture *c, struct shadow *x);

    unsigned jobs;
    uint64_t full_until_ms; /* a file has just found no room */
    uint64_t mute_until_ms; /* the helper has just not answered for a file */
    uint64_t problem_until_ms;
    bool stopping;
    /* The log: */
    struct queue_log log;
    bool log_open;
    uint64_t log_ms, gaps;
    uint64_t logged_ms; /* Unix time: it was read to its end then */
    /* The listing: */
    uint32_t listings;
    uint64_t list_ms;
    uint64_t listed_ms; /* Unix time: the last whole one began then */
    bool has_work;      /* a listed message may lack its file */
    enum status failed; /* the result of the last listing */
    struct buffer removals;
    /* The thread has `errand` while `lists` is true. */
    bool lists;
    struct {
        uv_work_t work;
        bool listens;
        struct buffer removals;
        uint64_t began_ms;
        enum status status;
        int socket;
        struct block *lines;
    } errand;
};

/* To be called often. instance: the first one, once its settings are known; or NULL. */
void capture_tick(struct capture *c, const struct queue_feed *instance);
/* Starts to make the shadow, unless the message has its file or is being captured. x->failed
 * reports a failure. */
void capture_message(struct capture *c, struct shadow *x);
/* True while the helper does not answer, so that no shadow can be made. */
bool capture_is_mute(const struct capture *c);
/* NO_MEMORY. */
enum status capture_remove(struct capture *c, const char *id);
/* Are messages still to be removed? */
bool capture_removes(const struct capture *c);
/* The memory stays until the loop has run out. */
void capture_stop(struct capture *c);
void capture_deinit(struct capture *c);

#endif
