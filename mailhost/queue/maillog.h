/* What Postfix logs about messages, or single recipients, that leave the queue. Pure.
 *
 *   a line of a file      maillog_line() parts it into time, tag and text:
 *                         "Nov 24 13:42:59 mx postfix/smtp[77]: 4jYkW...: to=<...>, ..."
 *                         It takes what rsyslog, syslog-ng, busybox and journalctl write, also
 *                         with ISO times, and with facility and priority
 *   a line of journalctl  maillog_journal() does the same for `-o json`
 *   both                  maillog_event() reads tag and text; false: they tell of no end
 *
 * Addresses, host names and replies of other servers stand in these lines. The parser reads field
 * by field, so that none of them can forge an event. */
#ifndef MQ_MAILHOST_QUEUE_MAILLOG_H
#define MQ_MAILHOST_QUEUE_MAILLOG_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "mailhost/queue/postqueue.h"

#define MAILLOG_LINE_MAX         8192u
#define MAILLOG_CURSOR_MAX       300u
#define MAILLOG_WORDS_BEFORE_TAG 3u /* host, facility, priority */

/* The kinds up to MAILLOG_DISCARDED are about one recipient. */
enum maillog_kind {
    MAILLOG_SENT,
    MAILLOG_BOUNCED,
    MAILLOG_DEFERRED,
    MAILLOG_FORWARDED, /* local sent it on as `successor` */
    MAILLOG_DISCARDED,
    MAILLOG_EXPIRED,  /* the message goes back to its sender; MAILLOG_REMOVED follows */
    MAILLOG_REMOVED,  /* qmgr has done with it */
    MAILLOG_DELETED,  /* postsuper -d */
    MAILLOG_REQUEUED, /* taken up again by pickup, as `successor` */
    MAILLOG_HELD      /* by a check or a milter, before it is accepted */
};

struct maillog_event {
    enum maillog_kind kind;
    uint64_t at; /* seconds since 1970; 0 = not known */
    char id[POSTQUEUE_ID_MAX + 1];
    char recipient[POSTQUEUE_ADDRESS_MAX + 1];
    char orig_recipient[POSTQUEUE_ADDRESS_MAX + 1]; /* always set for local(8) */
    char reply[POSTQUEUE_REPLY_MAX + 1];
    char successor[POSTQUEUE_ID_MAX + 1]; /* of MAILLOG_SENT: if the reply ends with "queued as" */
    bool by_smtp;
};

struct maillog_part { /* borrowed from the line */
    const char *data;
    size_t size;
};
struct maillog_entry {
    uint64_t at;
    struct maillog_part tag; /* "postfix/smtp" */
    struct maillog_part text;
};

/* now: seconds since 1970. A traditional time has no year: it gets the one that puts it closest
 * before now. false: it is no such line. */
bool maillog_line(const char *line, size_t size, uint64_t now, struct maillog_entry *out_e);
/* Reads a message of the mail facility. Its cursor, if it has one, goes to out_cursor
 * (MAILLOG_CURSOR_MAX + 1 bytes), and its texts to `space` (MAILLOG_LINE_MAX bytes). */
bool maillog_journal(const char *line, size_t size, char *space, struct maillog_entry *out_e,
                     char *out_cursor);
/* The tag is "NAME/SERVICE". Any name will do, because a transport may have its own
 * (-o syslog_name=...). The queue id tells whose message it is. */
bool maillog_event(const struct maillog_entry *e, struct maillog_event *out_event);

#endif
