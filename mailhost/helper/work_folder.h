/* Moves mail inside one store while a copy or a home is repaired (mailhost/copy/repair.h). It runs
 * in a worker of the helper, and blocks.
 *
 * The mail passes through work folders of the user, whose names contain WORK_FOLDER. No feed
 * reports these folders, and no normal run copies them. Each function may be interrupted anywhere,
 * and then be called again. It deletes a folder of the user only when Dovecot says that it is
 * empty.
 *
 * uids: as IMAP writes them. false: s->end and s->why say what failed. */
#ifndef MQ_MAILHOST_HELPER_WORK_FOLDER_H
#define MQ_MAILHOST_HELPER_WORK_FOLDER_H

#include "mailhost/helper/doveadm_server.h"

#define WORK_PROBE WORK_FOLDER "probe" /* empty; if the copy sees it, both are one storage */

struct folder_name {
    char text[2 * DSYNC_MAILBOX_MAX];
};

/* The whole name of a work folder on this host. */
struct folder_name work_folder_name(const struct dsync_order *o, const char *folder);
/* A `folder` for this store alone. Two hosts with one storage may try their probes at one time. */
struct folder_name work_folder_own(const struct folder_names *names, const char *folder);
/* Removes the work folder with its messages. It need not exist. */
void work_folder_remove(struct doveadm_server *s, const struct dsync_order *o, const char *folder);
/* Removes WORK_REFILL in each namespace. */
void work_folder_remove_refills(struct doveadm_server *s, const struct dsync_order *o);
/* The name of the user's mailbox with this GUID; empty: there is none. */
bool work_folder_find(struct doveadm_server *s, const struct uuid *guid, struct folder_name *out);
bool work_folder_probe(struct doveadm_server *s, const struct dsync_order *o);
/* The folder gives new messages at least the numbers of o->mailbox. */
bool work_folder_raise(struct doveadm_server *s, const struct dsync_order *o, const char *name);
/* In each namespace of the user, new folders get a UIDVALIDITY above that of o->mailbox and above
 * the clock (uidvalidity.h). Then this and all earlier raises are on the disk. Dovecot itself syncs
 * no raise with sdbox and mdbox. */
bool work_folder_settle(struct doveadm_server *s, const struct dsync_order *o);

/* At the copy: copies messages of the mailbox into a new WORK_REJOIN. */
bool work_folder_lend(struct doveadm_server *s, const struct dsync_order *o, const char *uids);
/* At home: moves messages of WORK_REJOIN to the mailbox, and removes the folder. */
bool work_folder_keep(struct doveadm_server *s, const struct dsync_order *o, const char *uids);
/* At the copy: makes WORK_REFILL with the GUID `staged`. One that has this GUID stays as it is. */
bool work_folder_stage(struct doveadm_server *s, const struct dsync_order *o);
/* At the copy: WORK_REFILL takes the place of the mailbox, which give_up() empties. The mailbox
 * must have no other messages than these. If an unfinished work_folder_restore() of this mailbox
 * has left other mail here, that mail gets the folder Recovered-NUMBER. */
bool work_folder_swap(struct doveadm_server *s, const struct dsync_order *o, const char *uids,
                      bool (*give_up)(struct doveadm_server *s, const struct dsync_order *o,
                                      const char *uids));
/* At a new home: the mailbox for which this WORK_REFILL was filled gets the messages that it lacks.
 * If anything is left, the folder gets the name Recovered-NUMBER. */
bool work_folder_salvage(struct doveadm_server *s, const char *name);
/* At home: gets a lost mailbox back with its UIDs. pull() fetches the mailbox with this GUID from
 * the copy. It fills a work folder, where no delivery can take a UID. The mail that has come
 * meanwhile is added, and then the folder gets its name. An INBOX ends with DSYNC_MORE once. */
bool work_folder_restore(struct doveadm_server *s, const struct dsync_order *o,
                         bool (*pull)(struct doveadm_server *s, const struct dsync_order *o));

#endif
