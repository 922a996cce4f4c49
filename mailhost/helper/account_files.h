/* Dovecot cannot open an account whose name it no longer knows. These functions look at its files
 * instead, where the note says that they are. They change nothing, and they block. */
#ifndef MQ_MAILHOST_HELPER_ACCOUNT_FILES_H
#define MQ_MAILHOST_HELPER_ACCOUNT_FILES_H

#include "mailhost/helper/account_note.h"

/* Returns when the newest message after `after_ms` was written, by the wall clock. 0: there is no
 * such message. */
uint64_t account_files_written_ms(const struct account_note *n, uint64_t after_ms);
/* Searches n->sign under each other name that a rename of this user could give it, and sets
 * n->moved. Returns false if it is not there. */
bool account_files_find(struct account_note *n, const char *user);

#endif
