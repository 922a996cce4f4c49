/* What would go wrong when the mail of one store is copied to another. Pure.
 *
 * Each finding becomes a message COPY_CHECK in the screen, with what to do. Without a message
 * nothing would be lost. */
#ifndef MQ_CTL_MODEL_COPY_CHECK_H
#define MQ_CTL_MODEL_COPY_CHECK_H

#include "ctl/output/screen.h"
#include "proto/store_facts.h"

struct copy_store {
    char name[TEXT_NAME_SIZE];  /* as sentences have it (text_name) */
    const Mq__FeedStatus *feed; /* of a host of this store; NULL: none speaks */
    uint64_t homes;             /* users who are at home there */
    uint64_t sole_bytes;        /* mail that no other site has */
    /* How many of these users the other store does not know, and the name of one. */
    uint64_t unknown;
    char unknown_user[256];
    struct store_facts facts; /* that the feed has sent */
};

/* Checks both directions. If nothing is known of a store, that is the only finding. Returns how
 * many findings forbid the pair: mail would not be copied safely, or clients would not survive a
 * failover. */
size_t copy_check_pair(const struct copy_store *a, const struct copy_store *b, struct screen *s);

#endif
