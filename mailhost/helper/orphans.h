/* Finds the mail of accounts that Dovecot has not known since Mailquorum came. No user database
 * lists them, and they have no note (account_note.h). So this searches the places where the noted
 * users would have their mail under other names. It changes nothing, and it blocks. */
#ifndef MQ_MAILHOST_HELPER_ORPHANS_H
#define MQ_MAILHOST_HELPER_ORPHANS_H

#include "mailhost/helper/doveadm_server.h"

#define ORPHANS_PATTERNS_MAX 16u /* different layouts of the directories on one host */
#define ORPHANS_END          "/" /* no name is like this */

/* DSYNC_ORPHANS. Writes one name on each line, for each mail directory without a note. A user who
 * has had no look yet is among them. ORPHANS_END follows, unless the list is cut, or no note shows
 * where to search. Before the names, each copy with the mark KEPT_WANTED has a line: the text of
 * the mark, and the directory of the ended account, which begins with a slash. A directory that
 * cannot be read has such a line without the text. */
bool orphans_list(struct doveadm_server *s, char out[DSYNC_STATE_MAX + 1]);

#endif
