/* Reads a queue file of Postfix 3.7 to 3.10. Pure. The format is private to Postfix (its
 * src/global/rec_type.h), so a record of an unknown type is refused, and never passed over.
 *
 * A record is a byte for its type, its length in groups of 7 bits, and its data. Pointers lead to
 * what milters have added. The file must reach its end record. Its first record is not looked at,
 * because Postfix fills it in after it has asked the milters. */
#ifndef MQ_MAILHOST_SHADOW_QUEUE_FILE_H
#define MQ_MAILHOST_SHADOW_QUEUE_FILE_H

#include <stdbool.h>

#include "base/buffer.h"
#include "proto/states.h"

#define QUEUE_FILE_WHY_SIZE 80u

/* Addresses have no quotes. All struct bytes borrow from the file. */
struct queue_recipient {
    struct bytes address;
    struct bytes original; /* ORCPT (RFC 3461), not as xtext */
    unsigned notify;       /* bits: NEVER, SUCCESS, FAILURE, DELAY */
    bool marked;           /* Postfix has marked it as done */
};

struct queue_file {
    struct bytes sender, envelope_id;
    unsigned returns;    /* RET: 1 is FULL, 2 is HDRS */
    struct bytes filter; /* the content filter that it has still to pass */
    bool eight_bit;
    /* After a REDIRECT there is only one recipient. */
    struct queue_recipient *recipients;
    size_t recipients_n;
    char message_id[MESSAGE_ID_MAX + 1]; /* visible ASCII, without its brackets */
    char why[QUEUE_FILE_WHY_SIZE];       /* of WRONG_FORMAT */
    struct buffer memory;
};

/* text: gets the message with CR LF appended; may be NULL. queue_file_deinit() must follow in any
 * case. WRONG_FORMAT, NO_MEMORY, or TOO_BIG for `text`. */
enum status queue_file_read(struct bytes file, struct queue_file *out, struct buffer *text);
void queue_file_deinit(struct queue_file *f);

#endif
