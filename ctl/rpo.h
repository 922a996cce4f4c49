/* Shows what may be lost with a site: how far the records lag behind its mail stores, and which
 * bodies only that site has. Each of these is one line. The numbers come from the counters that the
 * leaders put into the view. Pure, except that it writes to the screen. */
#ifndef MQ_CTL_RPO_H
#define MQ_CTL_RPO_H

#include "ctl/cluster_view.h"
#include "ctl/screen.h"

#define RPO_SITES_MAX  64u
#define COPIES_LATE_MS 60000u /* mail that waits longer for its copy is not safe */

struct rpo_site {
    char site[NAME_MAX_BYTES + 1]; /* empty: stores that do not say where they stand */
    uint64_t stores, unpositioned, complete_ms, sole_messages, sole_bytes;
};
struct rpo {
    bool whole; /* every shard's leader has told */
    unsigned n;
    struct rpo_site sites[RPO_SITES_MAX];
};

/* What the feeds of a site, or of one of its stores, say of their copying. */
struct copy_progress {
    bool on;        /* all of them speak, and copy */
    bool under_way; /* some mail is on its way, or has just arrived */
    bool compares;  /* the mail that is left may be old: this may be a first copy */
    uint64_t users, behind_ms, bytes_per_s;
    bool eta_known;
    uint64_t eta_ms;
};

/* store: NULL for all. */
struct copy_progress rpo_progress(const struct cluster_view *v, const char *site, const char *store,
                                  uint64_t bytes_left);
/* A note for each site whose mail is not all copied, and "mail" in the data. */
void rpo_show_lag(const struct cluster_view *v, struct screen *s);
void rpo_sum(const struct cluster_view *v, struct rpo *out_r);
/* Lines, and "rpo" in the data. */
void rpo_show(const struct cluster_view *v, struct screen *s);
/* Is mail safe? Mail that exists at one site only is yellow. Adds one message that comes first, and
 * fills text with what the first line says of mail. */
enum severity rpo_judge(const struct cluster_view *v, struct screen *s, char *text, size_t size);

#endif
