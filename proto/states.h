/* States that programs tell each other. They travel as numbers, so only append; proto/words.h turns
 * them into words for people. */
#ifndef MQ_PROTO_STATES_H
#define MQ_PROTO_STATES_H

/* The state of a replica, as its own node reports it. */
enum shard_state {
    SHARD_OPENING, /* the environment is being put back */
    SHARD_RUNNING,
    SHARD_INSTALLING, /* running, and fetching a snapshot */
    SHARD_RESTARTING, /* engine stopped for a moment, to start from disk */
    SHARD_LOST,     /* environment lost, log whole: votes, does not apply; needs a snapshot (K4) */
    SHARD_STOPPED,  /* before an entry that no replica can apply: votes, serves what came before */
    SHARD_OUTDATED, /* the log has a later feature level than this release, or a key that this node
                       lacks: votes, does not apply, keeps its db, and goes on after that */
    SHARD_AMNESIA,  /* does not vote: member replace is needed */
    SHARD_REFUSED,  /* W6 or another reason in text: member replace is needed */
    SHARD_CLOSED
};

enum node_state {
    NODE_RUNNING,
    NODE_STOPPING,
    NODE_BOOTSTRAPPING,   /* the details say what it awaits */
    NODE_EMPTIED,         /* it has lost its data directory, and must be replaced */
    NODE_WENT_BACK,       /* to an older state, and must be replaced */
    NODE_WENT_BACK_VOTED, /* the same, and it has voted before it was told */
    NODE_RETIRED          /* `clusterctl recover` has taken its logs */
};

/* How far a node takes part in its shards. */
enum maintenance {
    MAINTENANCE_NONE,
    MAINTENANCE_DRAINED,   /* it votes, and leads only if no other node can */
    MAINTENANCE_SUSPENDED, /* it gets the log, and does not vote */
    MAINTENANCE_LEAVES
};

/* What the answers of a shard's leader wait for. */
enum durability_state {
    DURABILITY_MAJORITY,
    DURABILITY_CROSS_SITE, /* a majority, and two sites have all that was acknowledged */
    DURABILITY_FALLEN      /* cross-site is wanted, but the second site is gone or slow */
};

/* Where the lag of a replica is going. */
enum lag_course {
    LAG_COURSE_NONE, /* it leads, or its lag is not known */
    LAG_COURSE_UNKNOWN,
    LAG_NEVER,      /* below the limit, and not on the way to it */
    LAG_BREACH,     /* below it, and reaches it in eta_ms */
    LAG_CLEARS,     /* above it, and below it again in eta_ms */
    LAG_NOT_FALLING /* above it, and staying there */
};

/* Long-running operations of a node. */
enum operation_kind {
    OPERATION_UNKNOWN,
    OPERATION_SNAPSHOT, /* counted in bytes */
    OPERATION_CHECKPOINT,
    OPERATION_VERIFY, /* counted in replicas */
    OPERATION_VERIFY_DEEP
};

/* How an administrator wants the home and the copy of a user made equal
 * (mailhost/copy/repair.h). */
enum repair {
    REPAIR_NONE,
    REPAIR_RESTORE, /* each store gets what it lacks from the other one */
    REPAIR_SEED,    /* the copy is an old image of the home: mail that only it has is deleted */
    REPAIRS
};

/* The setting failover.mode. */
enum failover_mode {
    MODE_UNKNOWN,
    MODE_OBSERVE, /* each mail host serves every user who connects to it */
    MODE_MANUAL,  /* the mail hosts send each user to the home; an operator moves users */
    MODE_AUTO     /* they also fence a lost host, and move its users (proto/pair.h) */
};

/* The stage of a user who has a next home. */
enum move_stage {
    MOVE_FORCED,   /* a failover: the next home takes the user at once */
    MOVE_WAITS,    /* a switchover: the home must release the user first */
    MOVE_RELEASED, /* the home has released the user; the next home has all mail */
    MOVE_AUTOMATIC /* as FORCED, but no operator has seen what the next home lacks */
};

/* What a feed says with HomeConfirm. */
enum home_word {
    HOME_CONFIRMS, /* the next home is ready, or a repair is done */
    HOME_BEGINS,   /* the user has no mail yet, and needs a home for the first message */
    /* From the present home: */
    HOME_RELEASES,
    HOME_RECLAIMS, /* it takes a release back; the user waits for another try */
    HOME_REPAIRS,  /* a copy has stranded mail */
    HOME_TELLS,    /* what has become of the account */
    HOME_FINDS     /* from any store: an INBOX lay under this name before the feed knew it */
};

/* The account behind a name, as its home sees it. */
enum account_state {
    ACCOUNT_OPEN,
    ACCOUNT_ABSENT, /* Dovecot does not know the name, and the mail is still there */
    ACCOUNT_ENDED,  /* the mail has gone, too */
    ACCOUNTS
};

/* Dovecot cannot copy an absent account. This says where it has mail that no other site has. */
enum uncopied { UNCOPIED_NONE, UNCOPIED_AT_HOME, UNCOPIED_ELSEWHERE };

/* Where the home of the account is whose renamed directory has a new name. */
enum former_home { FORMER_NONE, FORMER_HERE, FORMER_ELSEWHERE };

/* The mail that a run of the copier carries. */
enum mail_way {
    MAIL_TO_COPY,
    MAIL_REFILL, /* all of one mailbox, to a work folder of the copy */
    /* To the home: */
    MAIL_STRANDED, /* some messages of one mailbox */
    MAIL_LOST,     /* a folder that the home may lack */
    MAIL_KEPT,     /* messages that one mailbox has lost, and the copy has kept */
    MAIL_WAYS
};

/* How a run of the copier of mail ends. */
enum mail_end {
    MAIL_END_DONE,
    MAIL_END_AGAIN,         /* done, and the next run has more to do */
    MAIL_END_WAITS,         /* done. Deletions wait until the copy has reported all new mail */
    MAIL_END_NOT_KEPT,      /* done. Deletions wait, because the copy could not keep the mail */
    MAIL_END_DIVERGED,      /* only as the cause of a problem: the copy has mail of its own */
    MAIL_END_NOT_REPAIRED,  /* only as a cause, too: the runs of a repair fail */
    MAIL_END_FAILED,        /* Dovecot has failed on one side */
    MAIL_END_LOST,          /* the connection between the feeds has ended */
    MAIL_END_NO_USER,       /* the Dovecot or the feed of the copy does not know the user */
    MAIL_END_NOT_HOME,      /* the record has another home of the user */
    MAIL_END_NO_HOME,       /* the record has no home of the user */
    MAIL_END_UNSURE,        /* the gate needs the cluster for this run, and it does not answer */
    MAIL_END_REPLACED,      /* home and copy have different INBOXes */
    MAIL_END_SAME_STORAGE,  /* home and copy are the same files */
    MAIL_END_OTHER_CLUSTER, /* the two feeds are bound to different clusters */
    MAIL_END_DISK_FULL,     /* the copy has less room than its reserve */
    MAIL_ENDS
};

/* [postfix] shadow of a mail host. */
enum shadow_mode {
    SHADOWS_OFF,
    SHADOWS_PREFER, /* Postfix accepts mail also without a shadow */
    SHADOWS_REQUIRE /* it does that only while the record has the host as alone */
};

/* A step on the way of a message (`clusterctl trace`). `other` is the field of mq.TraceRow. */
enum trace_step {
    TRACE_ACCEPTED, /* its own host has the shadow. other: the Message-ID */
    TRACE_SHADOWED, /* the partner has it. other: the same */
    TRACE_HELD,
    TRACE_DEFERRED,
    TRACE_DELIVERED,
    TRACE_SENT,    /* to a foreign host */
    TRACE_HANDED,  /* bounced, or passed on. other: the new queue ID, if it is known */
    TRACE_COPIED,  /* both stores have all mail of that time */
    TRACE_REMOVED, /* from the queue */
    TRACE_VANISHED,
    TRACE_TAKEN,    /* the partner has taken it over */
    TRACE_FOUND,    /* in the mailbox, so it needs no replay */
    TRACE_REPLAYED, /* other: the new queue ID */
    TRACE_STEPS
};

/* Does a mail host serve its users? */
enum mail_service { SERVICE_UNKNOWN, SERVICE_UP, SERVICE_DOWN };

#define MESSAGE_ID_MAX 250u   /* a trace has so many bytes of a Message-ID */
#define FEED_SILENT_MS 15000u /* a feed reports every 3 s; after so long it is silent */

#endif
