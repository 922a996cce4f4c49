/* Writes incidents and their timelines into the journal (proto/journal.h). A handle. Once a second
 * each node but a witness does this:
 *
 *   read    the newest incident. The leader of the directory reads it with a majority
 *   judge   only that leader: it moves the incident on (node/health/incident.h)
 *   write   the incident if it has changed, and this node's new events that fall into it
 *
 * Each JOURNAL_BACKUPS_MS it also reads what `clusterctl snapshot save` has noted, for `status`.
 *
 * Each write may be repeated. After a failure the next second tries again, and a new leader goes on
 * from what it reads. A node that ends loses the events of its last second. */
#ifndef MQ_NODE_ADMIN_JOURNAL_H
#define MQ_NODE_ADMIN_JOURNAL_H

#include "node/health/incident.h"

#define JOURNAL_STEP_MS    1000u
#define JOURNAL_BACKUPS_MS 5000u
#define JOURNAL_MARGIN_MS  30000u /* a timeline begins so much earlier, and ends so much later */
#define JOURNAL_DARK_MS    10000u /* so long without a leader of the directory is an incident */
/* A node writes at most so many events into one incident. Commands and failovers have a count of
 * their own, so a flood of other events cannot hide them. */
#define JOURNAL_EVENTS_MAX 200u

struct service;

struct journal_place {  /* in the events of this node */
    uint64_t sequence;  /* all up to this one are dealt with */
    unsigned counts[2]; /* that the newest incident has got: of other events, and of commands */
};

struct journal { /* zeroed at first */
    struct service *service;
    bool busy;
    uint64_t due_ms, backups_due_ms;
    bool has_had_leader;
    uint64_t leaderless_ms; /* Unix time since which this node knows no leader; 0: it knows one */
    struct incident newest; /* as it was read last */
    struct incident_watch watch;
    struct journal_place place;
    /* What the write under way will bring about: */
    struct incident next;
    struct journal_place next_place;
    char words[INCIDENT_WORDS_SIZE]; /* the first line of `status` */
    enum severity severity;
};

void journal_tick(struct journal *j, struct service *s, uint64_t now_ms);

#endif
