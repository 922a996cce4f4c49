/* Adds up what a status view says of mail: how much each site holds alone, and how far the feeds
 * are with copying it. The leaders of the shards keep the counters, so no sum visits a user. The
 * node judges these sums (node/health/mail.h), and clusterctl shows them. Pure. */
#ifndef MQ_PROTO_MAIL_SUMS_H
#define MQ_PROTO_MAIL_SUMS_H

#include <stdbool.h>

#include "proto/api.pb-c.h"

#define MAIL_SITES_MAX 64u

struct mail_site {    /* the fields of mq.SiteHolding, over all shards */
    const char *site; /* borrowed from the view; empty: stores that name no site */
    uint64_t stores, unpositioned, complete_ms, sole_messages, sole_bytes;
};
struct mail_sums {
    bool whole; /* the leader of every shard has reported; otherwise the sums are lower limits */
    unsigned n;
    struct mail_site sites[MAIL_SITES_MAX];
};
void mail_sums_read(const Mq__StatusView *v, struct mail_sums *out_sums);

/* What the feeds of a site, or of one of its stores, report of their copying. */
struct copy_progress {
    bool on;        /* all of them report, and copy */
    bool under_way; /* some mail is on its way, or has just arrived */
    bool compares;  /* the mail that is left may be old: this may be a first copy */
    uint64_t users, behind_ms, bytes_per_s;
    bool eta_known;
    uint64_t eta_ms;
};
/* store: NULL for all. */
struct copy_progress mail_sums_progress(const Mq__StatusView *v, const char *site,
                                        const char *store, uint64_t bytes_left);

#endif
