/* The rows that `doveadm -f tab mailbox status` prints, and `mailbox list` and `user`. Pure and
 * bounded.
 *
 * The first line names the columns, and every later line is one mailbox: listing_input() calls
 * row() for each. Without a Username column (one user was asked for) `user` is empty. A line that
 * is too long or does not fit its columns is skipped and counted in `bad`: then the listing is not
 * complete. That includes a Maildir which another process is making, because its UIDVALIDITY is 0
 * for a moment. TOO_BIG: the listing has more than LISTING_ROWS_MAX rows. */
#ifndef MQ_MAILHOST_DOVECOT_LISTING_H
#define MQ_MAILHOST_DOVECOT_LISTING_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buffer.h"
#include "base/identity.h"
#include "mailhost/base/mailbox_name.h"
#include "mailhost/helper/doveadm_command.h"

#define LISTING_LINE_MAX    4096u
#define LISTING_ROWS_MAX    1000000u
#define LISTING_COLUMNS_MAX 16u

enum listing_has {
    LISTING_HAS_NAME = 1,
    LISTING_HAS_GUID = 2,
    LISTING_HAS_UIDVALIDITY = 4,
    LISTING_HAS_UIDNEXT = 8,
    LISTING_HAS_MODSEQ = 16,
    LISTING_HAS_STATUS = 31, /* all that a status listing must have */
};

struct listing_row {
    unsigned has;
    char user[USER_NAME_MAX + 1];
    char name[MAILBOX_NAME_MAX + 1]; /* UTF-8, the server's separator */
    struct uuid guid;
    uint32_t uidvalidity, uidnext, messages;
    uint64_t highestmodseq;
};

struct listing {
    struct buffer line;
    bool overlong; /* the line at hand is being skipped */
    bool header_seen;
    uint8_t columns[LISTING_COLUMNS_MAX];
    uint32_t columns_n;
    uint32_t rows, bad;
    void (*row)(void *arg, const struct listing_row *row);
    void *arg;
    struct listing_row current;
};

void listing_init(struct listing *l, void (*row)(void *arg, const struct listing_row *row),
                  void *arg);
void listing_deinit(struct listing *l);
/* TOO_BIG: more than LISTING_ROWS_MAX rows. NO_MEMORY. */
enum status listing_input(struct listing *l, const uint8_t *data, size_t size);
/* Call this at the end of the output. A last line without its end counts as bad, because the
 * program was killed while it wrote. */
void listing_end(struct listing *l);

#endif
