/* Mail that a copy has, and the home lacks. For example, a site was lost with its last messages,
 * its users got another home, and then its store came back as the copy.
 *
 * A repair (repair.h) brings this mail home, one mailbox at a time:
 *
 *   gate     finds the messages, and copies them into the folder WORK_REJOIN of its own store
 *   copier   pulls this folder, and moves its messages to where they belong. Dovecot at home gives
 *            them their UIDs, as it does with all new mail
 *   later    the record knows that the home has them. Then the next normal run makes the copy equal
 *
 * The messages stay in their old place until that last run. So after any failure all begins again,
 * and the next run removes the folder on each side.
 *
 * This request finds the messages. It compares GUIDs, because the UIDs mean nothing here. A message
 * is stranded if the home does not have it, and has not deleted it either. So no deleted mail comes
 * back. At home the record may be some seconds old. So Dovecot is asked, too, and nothing comes
 * twice. */
#ifndef MQ_MAILHOST_COPY_STRANDED_H
#define MQ_MAILHOST_COPY_STRANDED_H

#include "mailhost/dovecot/message_list.h"
#include "mailhost/base/uid_set.h"
#include "mailhost/cluster/user_record.h"

#define STRANDED_MAX       500u                  /* at a time; the next run finds the others */
#define STRANDED_KNOWN_MAX (64u * 1024u * 1024u) /* for 4 million messages */

enum stranded_step {
    STRANDED_IDLE,
    STRANDED_RECORD, /* reads what the home has and had */
    STRANDED_HOME,   /* the same from Dovecot */
    STRANDED_COPY    /* looks which messages are not among these */
};

struct stranded_question {
    const char *user, *home; /* home: the store. Both are borrowed until done() */
    struct uuid mailbox;     /* at home */
    struct uuid source;      /* has the messages to compare. Zero: WORK_REJOIN, at home */
    uint32_t below_uid;      /* later messages are left out */
    uint32_t copy_uidnext;   /* as the record has it; for `gap` */
    bool deleted_too;        /* also messages that the home has deleted */
    uint64_t deleted_ms;     /* but only those that it has deleted since this time */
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
    uint32_t highest_uid; /* of all that were compared; 0: there were none */
    bool unsure;          /* a message that the home may lack was left out */
    bool gap; /* the copy lacks a message of the home, and has given out its UID or a later one */

    enum stranded_step step;
    enum status failed; /* while the record was read */
    struct stranded_question q;
    struct buffer known; /* hashes of GUIDs, sorted for the last step */
    struct user_record record;
    struct message_list *list; /* NULL: none is under way */
};

void stranded_find(struct stranded *s, const struct stranded_question *q);
/* done() comes soon. */
void stranded_cancel(struct stranded *s);

#endif
