/* One look of the helper at an account: what account.c and account_rename.c share. The functions
 * block. */
#ifndef MQ_MAILHOST_HELPER_LOOK_H
#define MQ_MAILHOST_HELPER_LOOK_H

#include <fcntl.h>

#include "mailhost/helper/account_note.h"

#define LOOK_DIRECTORY (O_RDONLY | O_DIRECTORY | O_CLOEXEC)
/* In the directory of an ended account. Its places have the names 0, 1 and 2. */
#define LOOK_ENDED_KEPT "kept"

struct look {
    struct doveadm_server *dovecot;
    const char *prefix;
    const struct formers *formers;
    int top, notes; /* the kept directory, and KEPT_ACCOUNTS in it; -1: there is none */
    struct account_note noted;
    struct account_note now; /* as Dovecot has the user; NOTE_NONE: it has no such user */
    struct uuid lost;        /* these two are as in struct account_answer */
    uint64_t other;
};

void look_open(struct look *l, struct doveadm_server *s, const struct dsync_order *o);
void look_close(struct look *l);
/* Ends the task with errno as its reason. Returns false. */
bool look_cannot_note(const struct look *l);
/* Returns false only if Dovecot says that it has no such user. */
bool look_may_know(struct doveadm_server *s, const char *user);
bool look_ask_is_empty(const struct look *l, bool *out_is_empty);

/* The last name of this account. Returns false if it has had none here. */
bool look_find_name(const struct look *l, const struct uuid *inbox, char out[USER_NAME_MAX + 1]);
/* Also returns false if that is the user's own name. */
bool look_find_other_name(const struct look *l, const struct uuid *inbox,
                          char out[USER_NAME_MAX + 1]);
/* Is the account with this INBOX still in the place that was noted for the user `name`? */
bool look_still_has(const struct look *l, const char *name, const struct uuid *inbox);
/* Have two names had this INBOX in different directories, as after a `cp`? Its last name may then
 * be that of another person. */
bool look_has_twin(const struct look *l, const struct uuid *inbox);
/* Has a repair given this INBOX to the user, although it has had another name here? */
bool look_is_restored(const struct look *l, const struct uuid *inbox);
void look_note_restored(const struct look *l, const struct uuid *inbox);
void look_note_name(const struct look *l, const struct uuid *inbox);

/* Writes the path of a file in KEPT_ENDED/USER/GUID. */
const char *look_ended_path(const struct look *l, const char *user, const struct uuid *inbox,
                            const char *file, char out[PATH_MAX]);
/* Makes and opens that directory. */
int look_open_ended(const struct look *l, const char *user, const struct uuid *inbox, bool anew);
/* Moves a place into that directory, if it exists and belongs to `owner`. */
bool look_put_away(const char *place, uid_t owner, int ended, const char *name);

#endif
