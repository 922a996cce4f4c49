/* What one node knows at one moment: its own state, and what every other node last said of itself.
 * The rules see nothing else.
 *
 * A node is named by its place in nodes[]. Ages are in milliseconds at that moment; AGE_UNKNOWN
 * means never, or not known. If a node said something longer ago than SAID_MS_MAX, it is no news
 * (`speaks` is false). Then only the ages of its last report are used, as history.
 *
 * All memory is borrowed from the caller, and texts end with a NUL. The answers do not depend on
 * the order of nodes, shards and feeds. */
#ifndef MQ_RAFT_RULES_OBSERVATION_H
#define MQ_RAFT_RULES_OBSERVATION_H

#include <stdbool.h>
#include <stdint.h>

#include "base/identity.h"
#include "base/allowance.h"
#include "base/severity.h"
#include "proto/states.h"
#include "raft/rules/move.h"

#define AGE_UNKNOWN UINT64_MAX
#define SAID_MS_MAX 1000u /* an older report does not count as current */
#define DEAF_MS_MIN 2000u /* a node that has not heard another for so long is cut off from it */
#define RETURNED_MS 5000u /* a node that is heard for so long without a break is back */
#define SETTLING_MS 5000u /* so long after its start a node may not have heard all others yet */

/* A feed that has reported within the last day. */
struct observed_feed {
    char host[NAME_MAX_BYTES + 1];
    uint64_t certificate_left_ms; /* AGE_UNKNOWN: not known */
};

/* How the connections of a node to another one end. */
enum link_answer {
    ANSWER_UNKNOWN, /* not tried yet */
    ANSWER_GOOD,    /* it answers */
    ANSWER_REFUSED, /* the machine refuses or ends connections: no process listens */
    ANSWER_NONE,    /* connections are taken, and then nothing comes */
    ANSWER_TIMEOUT  /* no connection can be made */
};

/* How a node hears another one, as the node itself reports it. */
struct observed_link {
    uint64_t
        heard_age_ms; /* now, not when it was said; counted from its start when it never heard it */
    uint64_t heard_for_ms; /* without a break, when it said so; 0: it does not hear it */
    enum link_answer answer;
    uint64_t clock_error_us; /* 0: the other's clock is not known */
    int64_t clock_offset_us; /* the other's clock minus its own */
    unsigned breaks; /* how often it was lost in the last minutes, not by a restart of the other */
};

/* The resources of a node that too many connections can use up. */
enum crowd { CROWD_HANDSHAKES, CROWD_NODES, CROWD_CLIENTS, CROWD_SNAPSHOTS, CROWD_ANSWERS, CROWDS };

/* Connections that were ended because there was no room for them. */
struct observed_crowd {
    uint64_t ended; /* since it began; 0: none within the last minute */
    uint64_t since_ms;
    char last[64]; /* who had the last one: an address, or the name in a certificate */
};

struct observed_node {
    node_id node;
    enum node_role role;
    char name[NAME_MAX_BYTES + 1], site[NAME_MAX_BYTES + 1];
    bool joining;
    char predecessor[NAME_MAX_BYTES + 1], successor[NAME_MAX_BYTES + 1]; /* as in mq.NodeView */
    bool revoked;       /* it is not heard, and its last known certificate is revoked */
    bool backup_failed; /* the last daily backup on its machine */
    bool voteless;      /* it has no vote now, whatever its role */
    enum maintenance maintenance;
    uint64_t until_ms; /* when the maintenance ends, Unix time */
    bool speaks;
    uint64_t said_age_ms; /* since its last report came; 0 for the observer */
    uint64_t up_ms;       /* how long it had run at that report */
    uint64_t stall_ms,
        stall_age_ms;      /* it stood still for so long, so long ago; AGE_UNKNOWN: never */
    enum node_state state; /* in its last report; the rest is valid when it speaks */
    char details[128];     /* of the state, for people; may be empty */
    uint64_t disk_free_bytes, disk_total_bytes, sync_us;
    bool disk_full;               /* it takes no writes */
    uint64_t certificate_left_ms; /* AGE_UNKNOWN: not known */
    bool reload_refused;          /* it uses certificates and a list from before a change */
    uint32_t level;               /* the highest feature level it understands; 0 = not known */
    struct observed_crowd crowds[CROWDS];
    bool unsealed; /* a witness can read the commands of mail shards that it leads */
    struct observed_link links[NODES_MAX];
};

struct observed_replica {
    unsigned place;
    bool voter;
    /* Reported by its own node; unknown unless `known`. */
    bool known, leads;
    enum shard_state state;
    unsigned fetched_percent; /* while it is installing */
    char details[128];        /* of the state, for people; may be empty */
    uint64_t term, last_index, applied_index, digest_index;
    uint64_t first_index, commit_index; /* first: the oldest entry of its log; 0: not known */
    uint8_t digest[16];                 /* at digest_index; zeros: it keeps no state */
    int follows;                        /* place of the leader it follows in its term; -1 = none */
    uint64_t leader_age_ms;             /* since it heard that one */
    /* Reported by the leader. */
    bool lag_known;
    uint64_t lag_ms, lag_entries, lag_bytes, contact_age_ms;
    uint64_t match_index; /* it has everything up to there */
    int64_t lag_slope_us; /* microseconds of lag a second */
    bool lag_slope_known;
};

/* The deletions of a shard that an administrator should know of. */
#define DELETED_NAMED     4u
#define DELETED_NAME_SIZE 256u
struct deleted_mail {
    uint64_t held_mailboxes, held_messages;
    char held_users[DELETED_NAMED][DELETED_NAME_SIZE]; /* the first ones by name */
    unsigned held_users_n;
    bool more_held_users;
    uint64_t large_users; /* with a large deletion that is not held */
    char largest_user[DELETED_NAME_SIZE];
    uint64_t largest_messages, largest_since_ms; /* Unix time */
};

struct observed_shard {
    shard_id shard;
    char name[NAME_MAX_BYTES + 1];
    unsigned preference_n;
    char preference[8][NAME_MAX_BYTES + 1];
    struct observed_replica replicas[MEMBERS_MAX];
    unsigned replicas_n;
    int leader;          /* place; -1 = none known now. See observation_leader() */
    bool leader_hearsay; /* another node says so; the leader itself is not heard here */
    bool changes_hands;  /* its leader has just handed over; the next one may not be heard yet */
    uint64_t term;
    /* Reported by the leader itself. */
    bool led_known;
    uint64_t led_ms, quiet_ms; /* leads for so long; the preference rests for so long yet, or for
                                  ever (AGE_UNKNOWN) */
    enum move_cause cause;
    bool protects; /* it refuses writes that only one site would have */
    enum durability_state durability;
    struct {
        enum allowance_table table; /* where its allowance is used up; ALLOWANCE_NONE */
        uint64_t used, max, held;
        char holder[NAME_MAX_BYTES + 1];
    } full;
    struct deleted_mail deleted;
    int before;         /* place of the leader before; -1 = none known */
    int lost;           /* place of the leader whose loss caused the move; -1 = none */
    uint64_t silent_ms; /* for how long that one had not been heard */
    enum handover why;  /* MOVE_HANDOVER; HANDOVER_NONE: not known */
    unsigned moves;     /* changes of leader in the last ten minutes */
};

struct observation {
    unsigned self;       /* the observer's place */
    bool bootstrapped;   /* false: the cluster does not exist yet */
    bool replaced;       /* not bootstrapped, because others have seen this node with data */
    uint64_t running_ms; /* for so long the observer has had its shards open */
    bool quorum;         /* a majority confirmed this view just now */
    bool local;          /* no majority was asked to confirm it */
    uint64_t wall_ms;
    const char *note; /* what it says of itself when it has no quorum; "" = nothing */
    struct observed_node *nodes;
    unsigned nodes_n;
    struct observed_shard *shards;
    unsigned shards_n;
    struct observed_feed *feeds;
    unsigned feeds_n;
    uint32_t level;         /* feature level of the cluster; 0 = not known */
    uint64_t backup_age_ms; /* of the last complete one, or of a younger cluster; 0 = not known */
};

/* True when the observer has just started, or the cluster has just been bootstrapped. What the
 * observer has not heard is unknown then, and not lost. */
bool observation_settling(const struct observation *o);
/* True when the observer waits for the first report of that node, and no other node misses it. */
bool observation_awaited(const struct observation *o, unsigned place);
/* True when the last report of that node said that it stops, and nothing newer is known of it. */
bool observation_stopped(const struct observation *o, unsigned place);
/* Does `a` hear `b`? Only a recent report of `a` counts, and `b` must have been heard within
 * limit_ms before it. A node that just stood still gets that time on top. */
enum hearing { HEARING_UNKNOWN, HEARING_NO, HEARING_YES };
enum hearing observation_hears(const struct observation *o, unsigned a, unsigned b,
                               uint64_t limit_ms);
/* The same for any two nodes now. The observer hears all nodes that speak to it. It calls a link
 * cut only after DEAF_MS_MIN, as all nodes do, because the other node may have stopped. */
enum hearing observation_hears_now(const struct observation *o, unsigned a, unsigned b);
/* True when a majority has confirmed the view, or when the observer itself hears a majority of the
 * voting nodes (itself included). Then the view is current. */
bool observation_majority_heard(const struct observation *o);
/* Nodes that vote, and those of them that speak. */
struct observed_votes {
    unsigned all, heard;
};
struct observed_votes observation_votes(const struct observation *o);
/* True when the node reports to the observer, or to another node that does, or is awaited. */
bool observation_alive(const struct observation *o, unsigned place);
/* True when some node has heard it without a break for RETURNED_MS. Others may still be dialling a
 * node that has just come back. */
bool observation_settled(const struct observation *o, unsigned place);
/* True when messages can pass in both directions, as far as is known. */
bool observation_connected(const struct observation *o, unsigned a, unsigned b);
/* Fills leader, leader_hearsay and term of the shard from its replicas. The leader is the one that
 * says so itself, in the highest term. Without one it is the leader that a reporting replica
 * follows in that term and has heard just now. */
void observation_leader(const struct observation *o, struct observed_shard *s);
unsigned observation_voters(const struct observed_shard *s);
/* A voter that is alive and whose replica is good, as far as is known. */
bool observation_voter_good(const struct observation *o, const struct observed_replica *r);
/* True when the replica never votes again: it has lost acknowledged entries, or the others refuse
 * it. */
bool observation_votes_no_more(const struct observed_replica *r);
/* The replica on a node; NULL = none. */
const struct observed_replica *observation_replica(const struct observed_shard *s, unsigned place);
bool observation_same_site(const struct observation *o, unsigned a, unsigned b);
/* True for the node with the lowest number of its site. So a loop can visit each site once. */
bool observation_first_of_site(const struct observation *o, unsigned place);
/* The place of the node or shard with the next higher number, whatever the order in the arrays; -1
 * after the last. Begin with `after` 0 for nodes, and -1 for shards. */
int observation_next_node(const struct observation *o, node_id after);
int observation_next_shard(const struct observation *o, int64_t after);
/* The shortest time since any node that speaks has heard it; AGE_UNKNOWN when none can say. */
uint64_t observation_unheard_ms(const struct observation *o, unsigned place);

#endif
