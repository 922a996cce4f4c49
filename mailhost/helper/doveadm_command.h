/* The command lines of doveadm, one for each question that a program without rights may ask. The
 * helper (helper.h) checks a question and runs its command; doveadm.h asks. Pure.
 *
 * Dovecot does more at a look than to answer. The plugin last_login takes each look for a login. At
 * the end of an IMAP session, however it comes, `autoexpunge` deletes old messages. Three things
 * keep our sessions from that:
 *   - The session is given 0 for each autoexpunge setting. Dovecot 2.4 takes one option for all
 *     mailboxes. 2.3 needs one for each mailbox section of its configuration, which each sweep
 *     reads (doveadm_setting in doveadm.h).
 *   - It never says LOGOUT: it is killed after its last answer, as on any other end.
 *   - It is killed when the feed ends, and when its keeper does.
 * The last two also cover a section that only the userdb names. */
#ifndef MQ_MAILHOST_HELPER_DOVEADM_COMMAND_H
#define MQ_MAILHOST_HELPER_DOVEADM_COMMAND_H

#include "base/buffer.h"
#include "mailhost/base/feed_config.h"

/* EX_NOHOST of sysexits.h: some mailbox or session does not exist, and nothing worse. */
#define DOVEADM_EX_NOTFOUND 68

#define USER_NAME_MAX              255u
#define DOVEADM_SETTINGS_BYTES_MAX (256u * 1024u)
#define STATUS_FIELDS              "guid uidvalidity uidnext highestmodseq messages"
/* Folders with this in their names are ours (work_folder.h). They are never reported. */
#define WORK_FOLDER  "mailquorum-work-"
#define WORK_REJOIN  WORK_FOLDER "rejoin"  /* stranded mail on its way (mailhost/copy/stranded.h) */
#define WORK_REFILL  WORK_FOLDER "refill"  /* a mailbox of the copy, while it is copied again */
#define WORK_MESSAGE WORK_FOLDER "message" /* has the probe message (probe_message.h) */
/* The hidden namespace with deleted mail (mailhost/dovecot/own_file.h). It is never reported or
 * copied. Dovecot lets no client make a folder with such a name. */
#define KEPT_PREFIX "mailquorum..kept//"

enum doveadm_ask {
    DOVEADM_CONFIG,     /* the settings of Dovecot's imap */
    DOVEADM_USERS,      /* the names of all users */
    DOVEADM_STATUS,     /* where the mailboxes of a user stand */
    DOVEADM_STATUS_ALL, /* the same for the users in a file, one a line */
    DOVEADM_SUBSCRIBED, /* which mailboxes the users in a file have subscribed */
    DOVEADM_SESSION,    /* an IMAP session of a user; the file has its settings, each with a NUL */
    DOVEADM_MESSAGES,   /* UID and GUID of each message in `mailbox` of a user */
    DOVEADM_REJOINING,  /* the same for WORK_REJOIN */
    DOVEADM_SETTINGS,   /* the settings that somebody has changed, of all parts of Dovecot */
    DOVEADM_PATH,       /* where the messages of a user's INBOX are, not its index */
    DOVEADM_PUBLIC,     /* as DOVEADM_STATUS, for the public namespace of a user */
    DOVEADM_KEPT,       /* no command line: a line if doveadm-server keeps mail of `user` */
    DOVEADM_PROBE,      /* no command line: an enum store_probe, and a reason (probe_message.h) */
    DOVEADM_SELF_PROBE, /* no command line: an enum self_probe_end as exit code, and a reason */
    /* No command lines. The file has pairs of store and user (map.h): */
    DOVEADM_MAP_HOMES,
    DOVEADM_MAP_MOVES, /* it also writes MAP_ROUTES */
    DOVEADM_DRAIN,     /* no command line: ends the sessions of the users in a file (drain.h) */
    DOVEADM_SPACE,     /* no command line: free and all bytes of the disk with the path `user` */
    DOVEADM_DSYNC,     /* no command line, but a worker (dsync_worker.h) */
    DOVEADM_QUEUE      /* the same (queue_door.h) */
};

struct doveadm_question {
    uint32_t ask;
    char user[USER_NAME_MAX + 1];
    struct uuid mailbox;
    struct folder_names names; /* DOVEADM_PROBE, DOVEADM_MAP_MOVES */
    uint32_t mode;             /* DOVEADM_MAP_MOVES: enum failover_mode */
    uint32_t silent;           /* DOVEADM_MAP_MOVES: as for map_write_routes() */
    uint32_t lost; /* DOVEADM_DRAIN: the place of a host in [routing] hosts, from 1; 0: none */
};
_Static_assert(sizeof(struct doveadm_question) <= 512, "a question is small");

/* A name that doveadm can be asked for, and that a shard can hold: 1..USER_NAME_MAX bytes of UTF-8
 * without control characters, '*' and '?'. It has no blank at either end, and no '-' at the
 * beginning. */
bool doveadm_user_valid(const char *user);
/* May the feed ask about this user? The name must be valid, and the feed must follow the user. */
bool doveadm_user_allowed(const struct feed_config *f, const char *user);
/* Does a session need 0 for the setting of this name? */
bool doveadm_expunges(const char *name, size_t n);
/* The command line for a question; the caller frees it. NULL: no memory, or the feed has no such
 * question. file: that of the question, or -1. */
const char **doveadm_command(const struct feed_config *f, const struct doveadm_question *q,
                             int file);

#endif
