/* Why the leadership of a shard has moved. */
#ifndef MQ_RAFT_RULES_MOVE_H
#define MQ_RAFT_RULES_MOVE_H

enum move_cause {
    MOVE_UNKNOWN,
    MOVE_FIRST,   /* no leader was known before */
    MOVE_LOST,    /* the one before was not heard, or lost its majority */
    MOVE_HANDOVER /* the one before handed it over */
};

/* Why a leader hands over: up to HANDOVER_CLOCK because it is hindered (fitness.h). The numbers
 * travel between nodes: only append. */
enum handover {
    HANDOVER_NONE,
    HANDOVER_DB,    /* the db is lost */
    HANDOVER_SPACE, /* writes are refused: no space */
    HANDOVER_LOG,   /* a write of the log has waited too long for its sync */
    HANDOVER_APPLY, /* committed entries have waited too long for the apply thread */
    HANDOVER_CLOCK, /* the node's clock is wrong: it leads only if no other node can */
    HANDOVER_STOPPING,
    HANDOVER_WITNESS,    /* it keeps no state */
    HANDOVER_PREFERENCE, /* another site is preferred */
    HANDOVER_ASKED,      /* by an operator */
    HANDOVER_DRAINED,    /* or suspended, or being removed */
    HANDOVER_COUNT
};

#endif
