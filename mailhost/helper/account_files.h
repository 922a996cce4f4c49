/* Dovecot cannot open an account whose name it no longer knows. These functions look at its files
 * instead, where the note says that they are. They change nothing, and they block. */
#ifndef MQ_MAILHOST_HELPER_ACCOUNT_FILES_H
#define MQ_MAILHOST_HELPER_ACCOUNT_FILES_H

#include "mailhost/helper/account_note.h"

#define ACCOUNT_PATTERN_SIZE (2u * PATH_MAX)

/* Returns when the newest message after `after_ms` was written, by the wall clock. 0: there is no
 * such message. */
uint64_t account_files_written_ms(const struct account_note *n, uint64_t after_ms);
/* Searches n->sign under each other name that a rename of this user could give it, and sets
 * n->moved. Returns false if it is not there. */
bool account_files_find(struct account_note *n, const char *user);
/* Writes the pattern for glob(3) that finds n->sign of any user. */
void account_files_pattern(const struct account_note *n, const char *user,
                           char out[ACCOUNT_PATTERN_SIZE]);
/* Finds the user who would have `path`, which that pattern matches. Returns false if the paths of
 * this host have no names. */
bool account_files_name(const struct account_note *n, const char *user, const char *path,
                        char out[USER_NAME_MAX + 1]);
/* Finds the directory that is to the user `name` what `place` is to `user`. Returns false if there
 * is none. */
bool account_files_place(const char *place, const char *user, const char *name, char out[PATH_MAX]);

#endif
