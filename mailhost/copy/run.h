/* One run of one user: what the schedule (schedule.h) asks for, and what the sender (sender.h)
 * answers. */
#ifndef MQ_MAILHOST_COPY_RUN_H
#define MQ_MAILHOST_COPY_RUN_H

#include "mailhost/copy/prune.h"
#include "mailhost/copy/relay.h"
#include "mailhost/copy/repair.h"

struct run {
    const char *user;           /* borrowed, as the state */
    const struct buffer *state; /* of the last run; may be empty */
    bool is_long;               /* it counts against the lanes for long runs */
    bool probes;                /* a folder with the GUID `probe` is made first */
    struct uuid probe;
    const struct buffer *unreadable; /* the messages to leave out (deletion_filter_rules) */
    bool lacks_folders;              /* see MailBegin, also for the next two */
    struct uuid inbox;
    bool has_twin;
    bool must_gain; /* the run fails if it ends `in_vain` */
    struct prune_bounds prune;
    struct repair_progress repair;
    const struct buffer *replayed; /* for a repair: see FRAME_MAIL_BEGIN; may be NULL */
    uint64_t started_ms;
    /* The answer: */
    bool yielded; /* it was ended, or never began, because the run to the partner goes first */
    bool began;   /* the gate has agreed, so the copy may have changed */
    struct repair_progress reached; /* REPAIR_NONE: the gate did not take part in it */
    bool in_vain;                   /* the home has needed none of the stranded messages */
    enum mail_way way;
    struct dsync_mailbox mailbox; /* of any other way than MAIL_TO_COPY */
    enum mail_end end;
    char why[RELAY_TEXT_MAX + 1];
};

#endif
