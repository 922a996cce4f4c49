/* What root remembers of each account, for the time when Dovecot no longer knows its name.
 *
 *   [copy] kept_directory/KEPT_ACCOUNTS/USER     the note
 *   [copy] kept_directory/KEPT_ACCOUNTS/.GUID    a link whose text is the last name of this account
 *   [copy] kept_directory/KEPT_ACCOUNTS/.GUID+   two directories have had this GUID
 *   [copy] kept_directory/KEPT_ACCOUNTS/.GUID-H  a repair gave it to the name with the hash H
 *
 * The GUID is that of the INBOX. The first line of a note has the numbers of the struct and the
 * GUID. Then come `sign`, the places and `moved`, one on each line. The functions block. */
#ifndef MQ_MAILHOST_HELPER_ACCOUNT_NOTE_H
#define MQ_MAILHOST_HELPER_ACCOUNT_NOTE_H

#include <limits.h>

#include "mailhost/helper/doveadm_server.h"

#define ACCOUNT_PLACES_MAX 3u

enum note_state {
    NOTE_NONE,
    NOTE_LIVES,
    NOTE_GONE,   /* the user was absent, and the mail has gone. The record may not know that yet */
    NOTE_RETIRED /* the copy went to the kept mail, and no new person has come under the name */
};

struct account_note {
    unsigned state;      /* enum note_state */
    uint64_t since_ms;   /* wall clock; since when this account has the name */
    uint64_t absent_ms;  /* since when Dovecot does not know the name; 0: it does */
    uint64_t ended_ms;   /* the last end of this name that the record has had */
    uint64_t identity;   /* account_identity() of `sign` */
    unsigned owner;      /* the uid of the mail */
    unsigned mount;      /* account_mount() of `sign` */
    unsigned unasked;    /* as in struct account_answer */
    unsigned unsure;     /* the same */
    unsigned at_home;    /* this store has been the home, and got no run since */
    struct uuid inbox;   /* zero: the user has no INBOX here */
    char sign[PATH_MAX]; /* a directory that exists as long as the INBOX does */
    unsigned places_n;
    char places[ACCOUNT_PLACES_MAX][PATH_MAX]; /* directories that belong to this account alone */
    char moved[PATH_MAX]; /* of an ended account: where `sign` is since a rename; or empty */
};

/* A file that is missing or damaged gives NOTE_NONE. */
void account_note_read(int directory, const char *name, struct account_note *out);
/* The note is on the disk when this returns true. */
bool account_note_write(int directory, const char *name, const struct account_note *n);
/* Does `sign` surely not exist? */
bool account_note_has_gone(const struct account_note *n);
/* Asks Dovecot for `sign` and `inbox` of s->user. It makes no INBOX. */
bool account_note_ask_inbox(struct doveadm_server *s, struct account_note *n);
/* Asks for `owner` and the places. prefix: of the namespace with the INBOX. */
bool account_note_ask_places(struct doveadm_server *s, const char *prefix, struct account_note *n);
/* Returns the length of the part of `path` at which its file system is mounted. A disk that is not
 * mounted gives a shorter one. Numbers of devices would change with a boot. */
unsigned account_mount(const char *path);
/* A number that a directory keeps when it is renamed, and that no later directory gets. 0: the
 * directory does not exist. */
uint64_t account_identity(const char *path);
/* When the directory was made, by the wall clock. 0: the file system does not say. UINT64_MAX: the
 * directory does not exist. */
uint64_t account_birth_ms(const char *path);

#endif
