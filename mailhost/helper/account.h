/* Accounts come and go. A worker of the helper (dsync_worker.h) looks what has become of one, and
 * keeps its mail from the next person under its name. The functions block.
 *
 *   Dovecot knows the name       the helper notes where the mail is (account_note.h)
 *   it no longer does            the account is absent. A disabled one looks like that for years
 *   the mail has gone, too       the account has ended. Only the word of its home counts
 *   another account lies there   the same, also if no look has seen the name vanish
 *   another user has that mail   the same, if it is the very directory
 *   the record says that         each copy moves to the kept mail (kept.h), and expires there
 *   the mail has only moved      the same, but no copy expires before it has its new name
 *   the record has its new name  the account takes its copy and kept mail along
 *   only its GUID has one        that may be a `cp` for another person, so the mail is copied anew
 *   that was at another home     the former home treats its renamed directory as a copy
 *   it opens without its copy    that copy does not expire, and `status` names it (orphans.h)
 *   mail is older than all notes the feed asks the record whether it is the user's
 *
 * An absent account does not end while its disk is not mounted. It never ends if most other users
 * have lost their directories since, because its copy may then be all that is left. Each step can
 * be repeated after a crash. */
#ifndef MQ_MAILHOST_HELPER_ACCOUNT_H
#define MQ_MAILHOST_HELPER_ACCOUNT_H

#include <limits.h>

#include "mailhost/helper/doveadm_server.h"

#define ACCOUNT_SAMPLE_MAX 64u /* other users, who show whether a disk has lost everything */

/* DSYNC_ACCOUNT */
bool account_look(struct doveadm_server *s, const struct dsync_order *o,
                  struct account_answer *out);
/* Before each run to the copy. o->mailbox.source is the GUID of the home's INBOX. false: the run
 * must wait until a former name of the account has ended. If the copy cannot be renamed then, the
 * run copies all mail again. */
bool account_prepare(struct doveadm_server *s, const struct dsync_order *o);
/* Before DSYNC_SETTLE: keeps the copy that a former name may have of o->mailbox.source. */
bool account_keep_former(struct doveadm_server *s, const struct dsync_order *o);
/* Before DSYNC_RESTORE: a later look must not take that mailbox for the INBOX of a new person. */
void account_expect_mailbox(struct doveadm_server *s, const struct dsync_order *o);
/* For `mailfeed erase`: is the noted mail of s->user still there? The results may be empty. */
bool account_has_mail(struct doveadm_server *s, char out_path[PATH_MAX], struct uuid *out_inbox);

#endif
