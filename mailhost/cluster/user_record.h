/* Reads the record of one user in pages: the home, and what each store has of each mailbox. With
 * `mailbox` it reads the messages of that mailbox instead, also the expunged ones. A request.
 *
 *   user_record_ask -> page() for each page, until it returns false -> done() once
 *
 * The cluster answers with its newest state, or not at all. */
#ifndef MQ_MAILHOST_CLUSTER_USER_RECORD_H
#define MQ_MAILHOST_CLUSTER_USER_RECORD_H

#include "mailhost/cluster/call.h"

#define USER_RECORD_MS_MAX 5000u /* for each page */

struct user_record {
    /* Set by the owner before; borrowed. */
    struct uplink *uplink;
    const char *user;
    const struct uuid *mailbox; /* NULL: all of them */
    const char *surplus;        /* see QueryMessages; NULL: all messages */
    uint64_t early_ms;          /* see QueryMessages */
    /* Returns whether it wants the next page. */
    bool (*page)(struct user_record *r, const Mq__QueryResult *result);
    void (*done)(struct user_record *r, enum status status);
    void *arg;
    struct call call; /* unless it waits, the memory is the owner's */
};

void user_record_ask(struct user_record *r);
/* Is each row whole, and can the next page be asked for? Otherwise done() gets MALFORMED, because a
 * part of the record must not pass for all of it. Pure. */
bool user_record_page_valid(const struct user_record *r, const Mq__QueryResult *page);
/* Submits the command, with the errors of call_start(): CLOSED, FULL, TOO_BIG, NO_MEMORY. */
enum status user_record_confirm(struct call *call, struct uplink *uplink, Mq__HomeConfirm *m);
/* The row of a store that has the mailbox now, or NULL. */
const Mq__StoreCursor *user_record_store(const Mq__Mailbox *m, const char *store);
/* How many messages of the mailbox neither store has, at least. They lie in a third store. a and b:
 * of user_record_store(). */
uint64_t user_record_elsewhere(const Mq__Mailbox *m, const Mq__StoreCursor *a,
                               const Mq__StoreCursor *b);
/* How many messages `a` has, and `b` lacks or has damaged. */
uint64_t user_record_beyond(const Mq__Mailbox *m, const Mq__StoreCursor *a,
                            const Mq__StoreCursor *b);
/* Does the store have the message, damaged or not? For an expunged message, true means that the
 * store has deleted it. */
bool user_record_has(const Mq__MessageRow *m, const char *store);
bool user_record_damaged(const Mq__MessageRow *m, const char *store);

#endif
