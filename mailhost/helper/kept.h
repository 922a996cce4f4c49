/* The kept mail of this host: what its copies have deleted in the last days. It runs in processes
 * of the helper, and blocks.
 *
 *   [copy] kept_directory/KEPT_MARK        says that the directory is ours, and is mounted
 *   [copy] kept_directory/USER/            belongs to root
 *       GUID                               the name that the mailbox with this GUID had
 *       mail/                              a Maildir of the user: Dovecot's namespace KEPT_PREFIX
 *       mail/.GUID/                        the messages that this mailbox has lost
 *       mail/.GUID-replaced/               those that a repair took from a copy, damaged or not
 *       mail/.GUID-damaged/                those that it took from a home
 *   [copy] kept_directory/KEPT_ACCOUNTS/   see account_note.h
 *   [copy] kept_directory/KEPT_ENDED/USER/GUID/   the copy and kept mail of an ended account
 *
 * A deletion is a move into this namespace. So it fails where the namespace does not work, and
 * destroys nothing. Dovecot's plugin lazy_expunge is a second safeguard: it keeps whatever else an
 * order of the feed or a stream of the other store expunges. Its folders there have other names.
 *
 * The helper destroys kept mail of users only in kept_expire(). It goes by root's configuration
 * and by the ctime of each file, which nobody can set back. No order of the feed has a say in
 * that. But the feed of this host writes the stream of a run, so it must be trusted not to name
 * the namespace there. */
#ifndef MQ_MAILHOST_HELPER_KEPT_H
#define MQ_MAILHOST_HELPER_KEPT_H

#include "mailhost/helper/doveadm_server.h"

#define KEPT_PASSES 8u /* of kept_expire() in one retention */
/* An empty file. Without it nothing is kept in the directory, and nothing is removed from it. */
#define KEPT_MARK ".mailquorum"

#define KEPT_ACCOUNTS   ".accounts"
#define KEPT_ENDED      ".ended"
#define KEPT_ENDED_NOTE "note" /* in the directory of an ended account */
#define KEPT_HELD       "held" /* an empty file; an account with it does not expire */
/* A link whose text is the name of a user who may lack this copy. The account does not expire until
 * the administrator removes the link. */
#define KEPT_WANTED "wanted"
/* A copy on another disk stays there under a name that begins so. KEPT_ENDED has a link to it. */
#define KEPT_BESIDE ".mailquorum-ended-"

#define KEPT_REPLACED "-replaced"
#define KEPT_DAMAGED  "-damaged"

/* Returns the directory, or -1 if it lacks KEPT_MARK. */
int kept_open(const struct doveadm_server *s);
/* Can a file have the name of this user? */
bool kept_takes_user(const char *name);
/* Makes the directories of s->user. out_directory: the first of them, open; may be NULL. */
bool kept_prepare(struct doveadm_server *s, int *out_directory);
/* DSYNC_PRUNE and DSYNC_PRUNE_FOLDER. The name of o->mailbox is as the record has it.
 * out_kept: how many of these messages the mailbox still had. */
bool kept_prune(struct doveadm_server *s, const struct dsync_order *o, const char *uids,
                uint64_t *out_kept);
/* Keeps messages that a repair has replaced. It destroys those that Dovecot cannot read, because
 * Dovecot cannot keep them either. The mailbox is `source`, with its name on this host. */
bool kept_replace(struct doveadm_server *s, const struct dsync_order *o, const char *uids);
/* The name that this mailbox of s->user had when it last lost a message. false: it is not known. */
bool kept_name(const struct doveadm_server *s, const struct uuid *mailbox,
               char out[DSYNC_MAILBOX_MAX + 1]);
/* Removes what is older than [copy] retention, also of users who no longer exist. Dovecot then
 * frees the room that these users' deletions still take in an mdbox. */
void kept_expire(struct doveadm_server *s);
/* For `mailfeed erase`: counts the files of s->user and of ended accounts with this name or this
 * INBOX. With `removes` it removes them. No order of the feed leads here. */
bool kept_erase(struct doveadm_server *s, const struct uuid *inbox, bool removes,
                uint64_t *out_files);

#endif
