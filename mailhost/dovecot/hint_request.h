/* Requests from an exporter of Dovecot's events, and the user of each event. They are HTTP/1.1
 * requests (http-post), or the events alone, one a line (unix, Dovecot 2.4). Pure and bounded.
 *
 * hint_request_take() looks at the bytes that have come. OK: they begin with a whole request, and
 * its JSON names a user (`fields.user` of Dovecot's event exporter, or `user`, as other notifiers
 * have it). The owner answers an HTTP request, but no single line, and calls again. A request
 * without a user is answered, too. BUSY: more bytes are needed. MALFORMED and TOO_BIG: the
 * connection is not worth keeping. A body needs a Content-Length, as exporters send it. */
#ifndef MQ_MAILHOST_DOVECOT_HINT_REQUEST_H
#define MQ_MAILHOST_DOVECOT_HINT_REQUEST_H

#include "base/status.h"
#include "mailhost/dovecot/listing.h"

#define HINT_HEADER_MAX (8u * 1024u)
#define HINT_BODY_MAX   (64u * 1024u)

/* What may have changed. Of two hints about a user the later one in this list counts. */
enum user_hint {
    HINT_NONE,
    HINT_FLAGS,    /* a client has set some, or has fetched a message */
    HINT_MESSAGES, /* a client has added, moved or deleted some */
    HINT_EVENT,    /* any other event of Dovecot */
    HINT_MAIL,     /* a message was delivered */
    HINT_TOUCH,    /* an administrator has asked for a look */
    HINT_REMOVED   /* the record has nothing of the user any more */
};

struct hint {
    char user[USER_NAME_MAX + 1]; /* empty: none */
    enum user_hint kind;          /* HINT_FLAGS to HINT_MAIL */
};

static inline bool hint_request_is_line(const uint8_t *data, size_t size)
{
    return size > 0 && data[0] == '{';
}
/* *out_used and *out are set with OK only. BUSY, MALFORMED, TOO_BIG: see above. */
enum status hint_request_take(const uint8_t *data, size_t size, size_t *out_used, struct hint *out);

#endif
