/* The steps by which this store becomes the home of one user. Pure; takeover.h carries them out.
 *
 *   CLOSES    The file of the homes says that no run of the old home is admitted any more, and it
 *             is synced. The runs under way have ended, and the map denies the user (routes.h).
 *   LISTS     doveadm mailbox status: what this store has of the user
 *   ASKS      the record: the highest numbers that the other stores have given out
 *   RAISES    UIDNEXT and HIGHESTMODSEQ of each mailbox go above these numbers. The old home may
 *             have given out many more that it never reported, so there is TAKEOVER_ROOM between.
 *   SETTLES   The counters of UIDVALIDITY rise, too, and all raised numbers are synced.
 *   CONFIRMS  Only now the record has the new home. A visit that is under way ends first.
 *
 * A user without a copy is not taken over, because a mail store that is not mounted looks the same.
 * The user waits, and `status` says so. The first mailbox in this store ends that. In an automatic
 * failover a user also waits if the copy was too far behind. A copy that may be the mail of a
 * former owner of the name is opened only by an order that names the user.
 *
 * An absent account goes from LISTS to CONFIRMS. All steps are repeated when it returns. In a
 * switchover it stays with its home, unless this store has all its mail. */
#ifndef MQ_MAILHOST_TAKEOVER_PLAN_H
#define MQ_MAILHOST_TAKEOVER_PLAN_H

#include <stdbool.h>
#include <stdint.h>

#define TAKEOVER_ROOM UINT64_C(100000)
/* Each try raises the numbers again. Tries that fail for weeks must not use up all UIDs. */
#define TAKEOVER_ROOM_MAX (100 * TAKEOVER_ROOM)
/* After `clusterctl recover` the old cluster may live on, and make takeovers of its own. */
#define TAKEOVER_ROOM_RECOVERED (10 * TAKEOVER_ROOM)

enum takeover_step {
    TAKEOVER_IDLE,
    TAKEOVER_CLOSES,
    TAKEOVER_LISTS,
    TAKEOVER_ASKS,
    TAKEOVER_RAISES,
    TAKEOVER_SETTLES,
    TAKEOVER_CONFIRMS,
    /* The ends. */
    TAKEOVER_TAKEN,
    TAKEOVER_FAILED,
    TAKEOVER_NO_COPY,
    TAKEOVER_BEHIND,
    TAKEOVER_FORMER,
    TAKEOVER_UNCHECKED,
    TAKEOVER_WITHDRAWN
};

struct takeover_facts {
    enum takeover_step step; /* the one that has just ended */
    bool failed;
    bool absent;       /* the account is absent, so Dovecot cannot list or raise it */
    bool behind;       /* the copy was further behind than failover.max_lag */
    bool former_inbox; /* the record says that the home has lost the INBOX of this user alone */
    bool foreign_inbox,
        foreign_mail; /* this store has an old INBOX, and mail, that the home lacks */
    bool unchecked;   /* neither the home nor a look has shown that the mail here is the user's */
    bool unsought;    /* the home's INBOX may lie here under a former name of the account */
    bool withdrawn;   /* the record has another order by now, or the feed stops */
    uint32_t listed, raised; /* mailboxes of this store */
    /* Mailboxes of the record: all, those that this store has reported, and those of them that it
     * still has. */
    uint32_t recorded, reported, found;
};

enum takeover_step takeover_plan(const struct takeover_facts *f);
/* Dovecot here does not know the user. Is the account absent, or does only this host lack it?
 * absent_ms: as in struct account_answer. A name that vanished here before since_ms, and never at
 * the home, is that of a user who would have no mail. */
bool takeover_plan_absent(bool recorded, bool nobody_listed, uint64_t absent_ms, uint64_t since_ms);
/* A lost home may have raised its numbers by a room of its own, which the record lacks. A report
 * proves nothing, because one with the old numbers can arrive late. So each failover needs more
 * room than a switchover. generation: of the next home. */
uint64_t takeover_plan_room(bool recovered, bool fails_over, uint64_t generation);
/* The next UID or MODSEQ of a mailbox. own: what this store has. others: the highest that another
 * store has reported. The result is at most `max`, and never below `own`. */
uint64_t takeover_plan_number(uint64_t own, uint64_t others, uint64_t room, uint64_t max);
/* Does the copy of a mailbox lack mail of its home? All numbers count messages. Those that the home
 * cannot read do not count, because no run could copy them. Those that only the copy has make up
 * for none: an old image has mail that was deleted since. */
bool takeover_plan_lacks(uint64_t at_home, uint64_t damaged, uint64_t here, uint64_t only_here);

#endif
