/* Findings of the rules: things that an operator should know. Each has a name, a severity, a time,
 * a text, the one next command or action, and a warning about what not to do. The list is limited.
 * It keeps the most severe findings and counts the others. */
#ifndef MQ_NODE_HEALTH_FINDING_H
#define MQ_NODE_HEALTH_FINDING_H

#include "base/sentence.h"
#include "raft/rules/observation.h"

#define FINDINGS_MAX      96
#define FINDING_TEXT_SIZE 800
#define FINDING_NAMED_MAX 16
#define NAMES_SHOWN_MAX   8 /* in a list inside a sentence */

/* In this order causes come before effects. Of two equally severe findings the first one makes the
 * headline. */
enum finding_kind {
    FINDING_TWO_LEADERS,    /* of one term: must never be */
    FINDING_DIVERGENCE,     /* replicas differ at one index */
    FINDING_SUPERSEDED,     /* `recover` has put another cluster in the place of this one */
    FINDING_OLD_CLUSTER,    /* the cluster from before `recover` lives */
    FINDING_WENT_BACK,      /* a node has gone back to an older state */
    FINDING_NO_QUORUM,      /* the observer has no majority: nothing it says is confirmed */
    FINDING_SITE_DOWN,      /* no reporting node hears any node of the site */
    FINDING_WITNESS_DOWN,   /* SITE_DOWN of a site that has only witnesses */
    FINDING_DC_LINK_CUT,    /* two sites do not hear each other, and both live */
    FINDING_ASYMMETRIC,     /* one hears the other, and not the other way */
    FINDING_SOLE_SITE,      /* a site has entries that the others could not go on without */
    FINDING_WRITES_REFUSED, /* only one site would have the writes */
    FINDING_DISK_EMPTY,     /* a node has lost its data directory */
    FINDING_REVOKED,        /* the certificate of a node */
    FINDING_NODE_FROZEN,    /* connections are taken, nothing answers */
    FINDING_NODE_DOWN,
    FINDING_MEMBER_CHANGE,
    FINDING_SUSPENDED,
    FINDING_DRAINED,
    FINDING_NODE_UNHEARD,  /* not heard for a moment: stopped, or cut off */
    FINDING_UNCONFIRMED,   /* the observer hears a majority, and not the directory's leader */
    FINDING_LINK_CUT,      /* two nodes do not hear each other, and both live */
    FINDING_STARTING,      /* the observer does not know yet how the others are */
    FINDING_QUORUM_LOST,   /* of a shard: too few voters are left */
    FINDING_NO_LEADER,     /* of a shard, though voters are there */
    FINDING_QUORUM_MARGIN, /* a shard that survives no further node */
    FINDING_AMNESIA,       /* a replica that has lost acknowledged entries: it may not vote */
    FINDING_OUTDATED,      /* a replica whose node must be upgraded before it goes on */
    FINDING_REPLICA_STATE, /* a replica that is not good */
    FINDING_NODE_STATE,
    FINDING_DISK_LOW,
    FINDING_TABLE_FULL, /* a client has used up its allowance of a shard's table */
    FINDING_SLOW_DISK,
    FINDING_CROWDED, /* a node ends connections because it has no room for them */
    FINDING_LAG,
    FINDING_CERT_RELOAD, /* a node could not reload its certificates */
    FINDING_CERT_EXPIRES,
    FINDING_CLOCK_OFFSET,
    FINDING_FLAPPING,     /* a link that comes and goes */
    FINDING_STALE_LEADER, /* one of an older term that does not know it yet: harmless */
    FINDING_DURABILITY,   /* answers no longer wait for a second site */
    FINDING_LEADER_MOVED,
    FINDING_AWAY,         /* a shard is led from another site than it prefers */
    FINDING_STALLED,      /* a node stood still for a while */
    FINDING_LEVEL,        /* all nodes are upgraded, and the cluster may use what is new */
    FINDING_UNSEALED,     /* a witness can read mail shards: data nodes lack the key of the log */
    FINDING_FAILING_OVER, /* this kind and the later ones are not about the cluster itself */
    FINDING_FAILED_OVER,
    FINDING_FEED_SILENT,
    FINDING_FEED_SWEEP_LATE,
    FINDING_FEED_WINDOW,
    FINDING_FEED_PROBLEM,  /* a feed reports it; the id comes from proto/words.h */
    FINDING_FEED_PROBLEMS, /* a feed has more problems than are named */
    FINDING_COPY_BEHIND,   /* one of three stores */
    FINDING_MAIL_ONCE,
    FINDING_MAIL_UNKNOWN,
    FINDING_HOME_DOWN,
    FINDING_UNARMED,
    FINDING_FORECAST,     /* a lag or a disk grows steadily towards its limit */
    FINDING_DOVEADM_OPEN, /* at a TCP port */
    FINDING_BACKUP,       /* the daily one is old, or has failed */
    FINDING_HELD,         /* mail was lost by accident, and the copies keep it */
    FINDING_DELETED,      /* a user has deleted much mail */
    FINDING_KINDS
};

struct finding {
    enum finding_kind kind;
    const char *id; /* a literal; docs/messages.md */
    enum severity severity;
    unsigned feed;     /* it is about feeds[feed - 1] of the status view; 0 = about no feed */
    char object[512];  /* node, site, shard or mail host; "" = the cluster, or several */
    uint64_t since_ms; /* an age; AGE_UNKNOWN */
    uint32_t problem;  /* enum problem_kind of FINDING_FEED_PROBLEM; otherwise 0 */
    /* For the pager: the cause of a feed's problem, how many users have it, and hashes of the names
     * that are known. */
    uint32_t cause;
    uint64_t users;
    unsigned named_n;
    uint32_t named[FINDING_NAMED_MAX];
    char text[FINDING_TEXT_SIZE], next[FINDING_TEXT_SIZE / 2], avoid[FINDING_TEXT_SIZE / 2];
};

struct findings {
    struct finding items[FINDINGS_MAX];
    unsigned n, left_out;
    enum severity severity; /* the highest, of what is left out too */
    struct finding scrap;   /* takes the texts of a finding that is left out */
};

/* The names never change; docs/messages.md has a row for each. */
const char *finding_name(enum finding_kind kind);
void findings_init(struct findings *f);
/* Never NULL; texts are empty, since_ms is AGE_UNKNOWN. Borrowed until the next call. */
struct finding *findings_add(struct findings *f, enum finding_kind kind, enum severity severity,
                             const char *object);
bool findings_have(const struct findings *f, enum finding_kind kind);
/* The most severe findings come first, then causes before effects, then by object and text. */
void findings_sort(struct findings *f);
void finding_text(struct finding *f,
                  struct sentence *out_s); /* a sentence over text, next, avoid */
void finding_next(struct finding *f, struct sentence *out_s);
void finding_avoid(struct finding *f, struct sentence *out_s);

/* Names in a sentence: at most NAMES_SHOWN_MAX, then the number of the others. */
struct name_list {
    struct sentence *s;
    unsigned n;
};
void name_list_add(struct name_list *l, const char *name);
void name_list_end(struct name_list *l);

#endif
