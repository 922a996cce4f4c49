/* Makes the home and the copy of a user equal again, when normal runs cannot. An administrator
 * orders that in the record (enum repair). This file decides what each run does then. Pure.
 *
 *   FOLDERS   Whole folders that the home lacks go there with their UIDs, one in each run
 *             (work_folder.h). A seed leaves this step out.
 *   MESSAGES  The gate compares mailboxes with the record (stranded.h). Messages that only the copy
 *             has go to the home; a seed gives them up. dsync cannot put a message between two
 *             others, so a mailbox of the copy with such a gap is *refilled*: the home sends all of
 *             it into a work folder, which then takes its place. The home scrubs its mail before,
 *             so that no damage replaces a sound text. Then one run to the copy compares all.
 *   KEPT      Only for `clusterctl undelete`, which refills nothing: kept mail goes to the home
 *             (mailhost/helper/undelete.h).
 *   TIDY      The home may have lost mail meanwhile, so its feed reports the user first. The gate
 *             compares once more, and gives up what it has twice by now. The last run removes the
 *             work folders. Then the home's feed ends the order. But a held message leaves the
 *             record only if the copy reports its end before that, so the step may be repeated.
 *
 * No step takes a message from the copy before another one has replaced it, and the copy keeps it.
 * A message that the home has lost may have moved to another folder. So the copy gives it up only
 * after a later run to the copy, and a refill waits for that run.
 *
 * Both feeds read the order from the record themselves, so neither can start this for the other.
 * The copier keeps the progress in memory only. After a crash all steps begin again, and find
 * nothing to do where they were done. */
#ifndef MQ_MAILHOST_COPY_REPAIR_H
#define MQ_MAILHOST_COPY_REPAIR_H

#include "mailhost/helper/dsync_order.h"
#include "proto/api.pb-c.h"
#include "proto/feed.pb-c.h"
#include "proto/states.h"

enum repair_step { REPAIR_FOLDERS, REPAIR_MESSAGES, REPAIR_KEPT, REPAIR_TIDY };

struct repair_progress {
    enum repair kind;
    uint64_t generation, ordered_ms; /* these two identify the order */
    struct undelete undelete;        /* of the order; each feed reads it from the record */
    enum repair_step step;
    struct uuid after;  /* the step is done with the mailboxes up to this one */
    uint32_t after_uid; /* KEPT: with that one only up to here */
    uint64_t gained_ms; /* replicated time; a run has copied what the home had then. 0: none has */
};

/* An order is for one copy: the one that it names, or else the partner. Returns NULL in place of a
 * home whose order is for the other one. to: COPY_PARTNER or COPY_THIRD. */
const Mq__Home *repair_order(const Mq__Home *home, const char *third, unsigned to);
/* Takes the order of the record. home may be NULL. Returns true if the order has changed. */
bool repair_follow(struct repair_progress *p, const Mq__Home *home);
/* Like repair_follow(), for an order that was read before. */
bool repair_adopt(struct repair_progress *p, const struct repair_progress *order);
/* `out` borrows from p. */
void repair_encode(const struct repair_progress *p, Mq__MailRepair *out);
/* m: may be NULL. Anything that is not understood is REPAIR_NONE. */
struct repair_progress repair_decode(const Mq__MailRepair *m);

/* One pass of the gate over the user's mailboxes in the record, in the order of their GUIDs. */
struct repair_scan {
    const char *home, *copy;      /* stores; borrowed */
    bool disk_full;               /* of the copy */
    bool lacks_folders;           /* see MailBegin. All else is zero at first */
    uint64_t record_ms;           /* replicated time of the first page */
    struct dsync_mailbox mailbox; /* the first that the step has work for; no GUID: none */
    uint32_t reported_uidnext;    /* the record has all of the home's messages below this UID */
    uint32_t copy_uidnext;        /* the same for the copy */
    bool copy_unread;             /* the copy has not read all of these back */
    uint64_t copy_holds;          /* with held messages: how many messages the record has there */
    bool discards;                /* the copy is a seed that has taken no mail of its own */
    bool unusable;                /* the copy must start this mailbox again in any case */
    bool unscrubbed;              /* the home has not read the mailbox since the order */
    bool stray_deleted;           /* the home has reported that `stray` is gone */
    struct dsync_mailbox inbox, stray; /* of the home; another INBOX, which only the copy has */
};

enum repair_action {
    REPAIR_ASK_AGAIN,   /* the next step begins: scan again */
    REPAIR_SEND_FOLDER, /* scan->mailbox */
    REPAIR_COMPARE,     /* scan->mailbox, for repair_judge() */
    REPAIR_LEND_KEPT,   /* if there is no more of it, set the step to TIDY, and make a normal run */
    REPAIR_RUN          /* a normal run */
};

void repair_scan_mailbox(struct repair_scan *s, const struct repair_progress *p,
                         const Mq__Mailbox *m);
/* After the scan. Moves p to where the work stands when the action has succeeded. */
enum repair_action repair_plan(struct repair_scan *s, struct repair_progress *p);

struct repair_comparison { /* of one mailbox (stranded.h) */
    bool stranded, gap, surplus, moved;
};
enum repair_work {
    REPAIR_NEXT,    /* the mailbox is done: scan again */
    REPAIR_LEND,    /* the stranded messages go home */
    REPAIR_DISCARD, /* the copy gives them up */
    REPAIR_REFILL,
    REPAIR_SCRUB, /* the run fails, and the home reads its mail (struct schedule_step) */
    REPAIR_DROP   /* the copy gives up its surplus */
};
/* After REPAIR_COMPARE. Moves p as repair_plan() does. */
enum repair_work repair_judge(const struct repair_scan *s, struct repair_comparison c,
                              struct repair_progress *p);

#endif
