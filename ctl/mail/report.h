/* The state of one loss report. Only report.c and report_queue.c use it. */
#ifndef MQ_CTL_MAIL_REPORT_H
#define MQ_CTL_MAIL_REPORT_H

#include <string.h>

#include "ctl/client/ctl.h"
#include "ctl/model/report_proof.h"
#include "proto/queue_cover.h"

struct report {
    struct ctl *c;
    const char *sites[2]; /* that are lost; the second may be empty */
    char site[200];       /* their names, for people */
    struct screen *s;
    const Mq__LayoutShard *shard; /* at hand */
    uint64_t now_ms, rows, rows_max;
    uint64_t users, mailboxes, messages, bytes, unreported;
    json_t *json_users, *json_boxes, *json_box; /* json_box: borrowed, the last one */
    struct uuid box_guid;
    char box_user[256];
    /* queues */
    uint64_t queues, queued, queued_bytes, unplaced, unplaced_messages;
    json_t *json_queue, *json_unplaced, *json_queue_windows; /* owned */
    Mq__AdminResult *feeds;                                  /* what feeds say of themselves */
    struct queue_cover cover;
    uint64_t shadowed; /* queued messages that are not counted, because another site has them */
    struct proof_facts facts;
};

static inline bool report_is_lost(const struct report *r, const char *site)
{
    return site[0] != '\0' && (strcmp(site, r->sites[0]) == 0 || strcmp(site, r->sites[1]) == 0);
}
/* Counts one more row, and returns whether it is shown. */
bool report_room(struct report *r);
/* Fetches the status of each feed, which names its site. Fails as ctl/client/ctl.h says. */
enum status report_feeds(struct report *r);
/* Adds the queues of r->shard whose hosts are at the lost site. Fails as report_feeds() does. */
enum status report_queues(struct report *r);
/* Has the feed of this host, or of this store, been heard in the last day? The other argument is
 * NULL. */
bool report_feed_heard(const struct report *r, const char *host, const char *store);
/* How many feeds of the site leave out users or queues. */
unsigned report_feeds_with_problems(const struct report *r);
/* Notes the age of the facts of one store or queue. The report keeps the greatest age. */
void report_window(struct report *r, uint64_t window_ms);
/* Shows the results for the queues, in lines and in the data. */
void report_queues_show(struct report *r);

#endif
