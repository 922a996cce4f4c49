/* Compares one mailbox of a copy with its home, for a repair (repair.h). A request.
 *
 * A message is *stranded* if the copy has it, and the home lacks it. For example, a site was lost
 * with its last messages, its users got another home, and then its store came back as the copy. Or
 * the message is lost or damaged at home. Such mail takes this way:
 *
 *   gate     finds the messages, and copies them into the folder WORK_REJOIN of its own store
 *   copier   pulls this folder, and moves its messages to where they belong. Dovecot at home gives
 *            them their UIDs, as it does with all new mail
 *   later    a normal run has copied them under these UIDs. The old ones are *surplus* then
 *
 * The messages stay in their old place until that end. So after any failure all begins again, and
 * the next run removes the folder on each side.
 *
 * The request compares GUIDs, because the UIDs mean nothing here. A message that the home has
 * deleted is not stranded, so no deleted mail comes back. The record may be some seconds old. So
 * the home asks its Dovecot, too, and nothing comes twice. */
#ifndef MQ_MAILHOST_COPY_STRANDED_H
#define MQ_MAILHOST_COPY_STRANDED_H

#include "mailhost/dovecot/message_list.h"
#include "mailhost/base/uid_set.h"
#include "mailhost/cluster/user_record.h"

#define STRANDED_MAX       500u                   /* at a time; the next run finds the others */
#define STRANDED_KNOWN_MAX (192u * 1024u * 1024u) /* for 4 million messages */

enum stranded_step {
    STRANDED_IDLE,
    STRANDED_RECORD, /* reads what the home has and had */
    STRANDED_HOME,   /* lists the same mailbox in Dovecot */
    STRANDED_COPY    /* looks which messages are not among these */
};

struct stranded_question {
    const char *user, *home; /* home: the store. Both are borrowed until done() */
    struct uuid mailbox;     /* at home */
    struct uuid source;      /* has the messages to compare. Zero: WORK_REJOIN, at home */
    struct uuid staged;      /* not zero: this folder counts in place of what the home has */
    uint32_t below_uid;      /* later messages are left out */
    uint32_t copy_uidnext;   /* as the record has it; for `gap` */
    bool copy_unread;        /* the copy still reads new messages of this mailbox back */
    uint64_t ordered_ms;     /* of the repair */
    uint64_t gained_ms;      /* mail that the home has lost since then may have moved */
    uint64_t deleted_ms;     /* not 0: what the home has deleted since then is stranded, too */
};

struct stranded_damage {
    struct uuid hash; /* of its GUID */
    uint32_t uid;
    bool came; /* the work folder has this message */
};

struct stranded {
    /* Set by the owner before; borrowed. */
    uv_loop_t *loop;
    const struct feed_config *config;
    struct uplink *uplink;
    void (*done)(struct stranded *s, enum status status);
    void *arg;
    /* For done(). */
    struct uid_set uids;
    struct uid_set surplus; /* at home: the damaged messages that the work folder replaces */
    uint32_t highest_uid;   /* of all that were compared; 0: there were none */
    uint32_t compared;      /* how many were compared */
    bool unsure;            /* a message that the home may lack was left out */
    bool unreported;        /* the answer must wait until the copy has reported and read more */
    bool disputed;          /* the stores have different texts of a message, and no right one */
    bool moved;             /* a message may have moved to where the copy lacks it */
    bool surplus_waits;     /* such a message was left out of `surplus` */
    /* A message of the home is damaged in the copy. Or the copy lacks it, and has given out its UID
     * or a later one. */
    bool gap;

    enum stranded_step step;
    enum status failed; /* an error while the facts were collected */
    struct stranded_question q;
    uint32_t recorded;   /* messages of the copy in the record, less those that it has listed */
    struct buffer known; /* facts, sorted for the last step */
    struct stranded_damage damage[STRANDED_MAX]; /* at home */
    uint32_t damage_n;
    struct user_record record;
    struct message_list *list; /* NULL: none is under way */
};

void stranded_find(struct stranded *s, const struct stranded_question *q);
/* done() comes soon. */
void stranded_cancel(struct stranded *s);

#endif
