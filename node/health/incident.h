/* Decides when an incident opens and when it is over, and what it has cost. Pure;
 * node/admin/journal.h runs it on the leader of the directory, and keeps the result.
 *
 *   opens    the status has been orange or red for INCIDENT_LASTS_MS. The incident began with its
 *            oldest such finding. After a time without any quorum, a leader that has lived
 *            through it opens one
 *   served   all users have mail again
 *   over     the status has been OK or blue for INCIDENT_WELL_MS. An old yellow finding must not
 *            join two faults into one, so INCIDENT_CALM_MS without orange end it, too
 *
 * All times are Unix times, and 0 means "not yet". */
#ifndef MQ_NODE_HEALTH_INCIDENT_H
#define MQ_NODE_HEALTH_INCIDENT_H

#include "node/health/verdict.h"

#define INCIDENT_LASTS_MS 5000u /* an election is shorter */
#define INCIDENT_WELL_MS  10000u
#define INCIDENT_CALM_MS  7200000u

struct incident {
    uint32_t number;        /* from 1; 0: there has been none */
    enum severity severity; /* the highest */
    char cause[400];        /* the first line of `status` when it opened */
    uint64_t began_ms, served_ms, over_ms;
    uint64_t calm_ms; /* since then nothing is orange */
    uint64_t users;   /* the most who had no mail at one time */
    bool users_sure;  /* false: their host was only not heard */
    /* The stores whose hosts were lost; empty: none. They alone had `stranded` messages at most.
     * The record knows nothing of the mail that reached them after known_ms. */
    char away[200];
    uint64_t stranded, known_ms;
    uint64_t told; /* a hash of the state that the timeline has last been told */
};

/* What the leader remembers between two steps. Zeroed when it begins to lead. */
struct incident_watch {
    uint64_t bad_ms, well_ms; /* since then the status is orange or red, or OK or blue */
    uint64_t dark_ms;         /* the caller sets it: no node led from then until just now */
};

/* Moves the newest incident on, or replaces it by the next one. v has the verdict. */
void incident_step(struct incident *i, struct incident_watch *w, const Mq__StatusView *v,
                   const struct verdict *verdict);
/* The first line of `status`, for the journal. A witness can read the journal, and the sentence of
 * a feed's problem may name a folder. So such a problem has only its id, host and user. */
#define INCIDENT_WORDS_SIZE 400u
void incident_words(const struct verdict *verdict, char out[INCIDENT_WORDS_SIZE]);

/* Fills a message that the caller has initialised. It borrows from i. */
void incident_encode(const struct incident *i, Mq__Incident *out_m);
void incident_decode(const Mq__Incident *m, struct incident *out_i);

#endif
