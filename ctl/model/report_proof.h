/* Decides whether a loss report may state "nothing would be lost" as a fact, and not only as far as
 * is known. The functions are pure, and name what the proof lacks. */
#ifndef MQ_CTL_MODEL_REPORT_PROOF_H
#define MQ_CTL_MODEL_REPORT_PROOF_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/api.pb-c.h"

#define PROOF_WINDOW_MS_MAX (10ull * 60 * 1000) /* older facts prove nothing */

enum proof_gap {
    PROOF_ROWS = 1,                  /* something would be lost */
    PROOF_LOCAL = 2,                 /* only one node was asked */
    PROOF_NO_STORE = 4,              /* no store of the site has reported anything */
    PROOF_STORE_POSITION = 8,        /* a store was never reported completely */
    PROOF_USERS_UNREPORTED = 16,     /* some users were never reported */
    PROOF_NO_QUEUE = 32,             /* no queue of the site was ever reported */
    PROOF_QUEUE_POSITION = 64,       /* a queue of the site was never listed completely */
    PROOF_QUEUE_WITHOUT_SITE = 128,  /* a queue may be at the site */
    PROOF_FEED_UNHEARD = 256,        /* a feed of the site has not reported in the last day */
    PROOF_FEED_PROBLEM = 512,        /* a feed of the site leaves out users or queues */
    PROOF_WINDOW = 1024,             /* the last complete report is too old */
    PROOF_STORE_WITHOUT_SITE = 2048, /* a store may be at the site, but counts as a copy */
    PROOF_DIVERGED = 4096,           /* the site has messages that the record cannot list */
    PROOF_STORE_OLD = 8192,          /* a store may have changed since (proto/record_age.h) */
};
#define PROOF_GAPS 14u

struct proof_facts {
    bool nothing, local;
    unsigned stores, stores_unpositioned, stores_without_site; /* at the site, or with copies */
    unsigned stores_old;
    uint64_t diverged; /* messages there that have the UIDs of other messages */
    uint64_t users_unreported, queues, queues_unpositioned, queues_without_site;
    unsigned feeds_unheard, feeds_with_problems;
    uint64_t window_ms; /* the longest one of these stores and queues */
};

/* Bits of proof_gap; 0: proved. */
unsigned proof_gaps(const struct proof_facts *f);
/* The name of one gap for programs, and its text for people. */
const char *proof_gap_name(unsigned gap);
const char *proof_gap_text(unsigned gap);
/* Does the feed itself say that it leaves out users or queues? */
bool proof_feed_leaves_out(const Mq__FeedStatus *s);

#endif
