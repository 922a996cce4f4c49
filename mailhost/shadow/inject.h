/* Gives one shadow to this host's Postfix, by SMTP at our own service (postfix_setup.h). It blocks,
 * so it runs in a thread.
 *
 * It keeps the sender and the parameters of DSN (RFC 3461), and sends the text by BDAT (RFC 3030).
 * XFORWARD puts the old queue ID into the log. The name in EHLO asks for a hold or a filter.
 * Mail without an owner goes into files instead (ownerless.h). */
#ifndef MQ_MAILHOST_SHADOW_INJECT_H
#define MQ_MAILHOST_SHADOW_INJECT_H

#include "mailhost/base/talk.h"
#include "mailhost/shadow/door.h"
#include "mailhost/shadow/spool.h"

#define INJECT_END_MS 120000u /* for the last answer, which waits for the new shadow */

struct inject_recipient {
    char address[SHADOW_ADDRESS_SIZE];
    const char *heir; /* borrowed. The user who gets the message instead; NULL: none does */
    bool accepted;
};

struct inject {
    /* The question. */
    struct door *door;
    int directory, state; /* of the spool, and of the feed */
    struct spool_name name;
    const char *id;
    bool held, ownerless;
    struct inject_recipient *recipients; /* sorted */
    size_t recipients_n;
    const atomic_bool *canceled;
    /* The answer. */
    bool answered; /* Postfix was there */
    bool queued;   /* Postfix has queued it for the accepted recipients */
    char new_id[QUEUE_ID_SIZE];
    char why[TALK_LINE_SIZE]; /* empty: all has worked */
};

void inject_run(struct inject *j);

#endif
