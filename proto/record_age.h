/* The age of the record's facts about a store. The record has all that the store held at its
 * position (mailhost/mailbox/position.h). It may lack later mail. So every count from the record
 * has this age. A count is not known when the age is over copy.delay_max, or when the store's feed
 * or Dovecot is silent. The node's verdict and the plans both ask here. Pure. */
#ifndef MQ_PROTO_RECORD_AGE_H
#define MQ_PROTO_RECORD_AGE_H

#include "base/sentence.h"
#include "proto/api.pb-c.h"
#include "proto/states.h"

#define RECORD_LATE_SWEEPS 2u /* a feed is late after copy.delay_max and so many sweeps */

/* From good to bad. */
enum record_state {
    RECORD_FRESH,
    RECORD_SLOW,       /* over the limit, because the sweeps of a large store are so far apart */
    RECORD_FIRST,      /* the feed has just begun, and has not reported all mail yet */
    RECORD_LATE,       /* the feed runs, and should have reported all mail by now */
    RECORD_NO_DOVECOT, /* the feed runs, and its Dovecot does not answer */
    RECORD_NO_FEED     /* it is stopped, silent, or not known */
};

struct record_age {
    enum record_state state;
    bool known; /* the store has a position */
    uint64_t ms;
    const Mq__FeedView *feed; /* borrowed; NULL: none is known */
};

/* v has its verdict, or feeds_judge() has seen it. store is empty for a sum of several stores.
 * complete_ms: the position; 0: there is none. */
struct record_age record_age_of(const Mq__StatusView *v, const char *store, uint64_t complete_ms);
/* "store beijing last reported all its mail 39.00s ago, and its feed is silent". */
void record_age_text(const struct record_age *a, const char *store, struct sentence *out_s);

/* "9". When the count is old: "at least 9", or "?" in place of 0. The text of COUNT_IF_KNOWN()
 * lives until the end of its block. */
const char *record_count_format(uint64_t n, bool old, char text[COUNT_TEXT_SIZE]);
#define COUNT_IF_KNOWN(n, old) record_count_format(n, old, (char[COUNT_TEXT_SIZE]){0})

/* The feed of a store, or NULL. If there are several, it prefers one that has seen a Dovecot, then
 * the one that reported last. */
const Mq__FeedView *record_feed(const Mq__StatusView *v, const char *store);
/* The store that has the copy of this store's mail; "": there is none, or it is not known. A node
 * keeps the feeds in memory, so it knows no feed that was lost before its own start. Then the
 * answer is the store that copies to this one, if only one can be meant. */
const char *record_partner(const Mq__StatusView *v, const char *store);
/* enum mail_service, as the node has judged it. */
static inline uint32_t record_service(const Mq__StatusView *v, const char *store)
{
    const Mq__FeedView *feed = record_feed(v, store);
    return feed != NULL ? feed->service : SERVICE_UNKNOWN;
}
/* Has a home lost the INBOX of a user? The record then still counts that mail at the home. */
bool record_inbox_is_lost(const Mq__StatusView *v);
/* Has an account that a Dovecot does not know mail at one site only? No count has that mail. */
bool record_lacks_absent_mail(const Mq__StatusView *v);
/* kind: enum problem_kind. NULL: the feed names no such problem. */
const Mq__FeedProblem *record_feed_problem(const Mq__FeedStatus *s, uint32_t kind);
/* The time from then to the view. Another clock may be ahead: then it is 0. */
static inline uint64_t record_ms_since(const Mq__StatusView *v, uint64_t unix_ms)
{
    return v->as_of_ms > unix_ms ? v->as_of_ms - unix_ms : 0;
}

#endif
