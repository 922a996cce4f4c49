/* A client of Dovecot's socket doveadm-server, for a worker of the helper (dsync_worker.h). It
 * blocks. One connection serves many commands, also of different users, because each new connection
 * costs Dovecot a process.
 *
 *   doveadm_server_run(s, WORDS("mailbox create", name)) -> doveadm_server_value() for its output
 *
 * A command is one line with tabs between its words. The answer has a tab behind each value, and
 * ends with the line `+`, or `-WORD` for a failure. After a failure `end` and `why` describe it. */
#ifndef MQ_MAILHOST_HELPER_DOVEADM_SERVER_H
#define MQ_MAILHOST_HELPER_DOVEADM_SERVER_H

#include <sys/types.h>

#include "base/spawn.h"
#include "mailhost/helper/dsync_order.h"

#define ANSWER_MAX (4u * 1024u * 1024u)

/* A connection is replaced after this time. So it has Dovecot's present settings, and an idle one
 * gives its process back. */
#define SERVER_CONNECTION_MS 60000
/* Each command leaves a signal handler behind in doveadm-server 2.3, and makes all later commands
 * of that process slower. Dovecot counts only connections before it replaces a process. */
#define SERVER_COMMANDS_MAX 32u

struct doveadm_server {
    /* Set by the owner; borrowed. */
    const struct feed_config *config;
    const char *user;                        /* of the next commands */
    int feed;                                /* a socket; it may close while we wait for Dovecot */
    void (*leave)(struct doveadm_server *s); /* ends the process when `feed` has closed */

    int fd; /* -1: not connected */
    /* A task must not skip a step because Dovecot was away for a moment. So after a lost connection
     * each command fails, until the owner clears this or disconnects. */
    bool lost;
    uint64_t connected_ms;
    uint64_t commands; /* on this connection */
    uid_t uid;         /* of Dovecot's process: root, unless `service doveadm` names a user */
    char base[FEED_PATH_MAX]; /* Dovecot's base_dir; empty: not known, or nothing listens there */
    enum dsync_end end;
    char why[DSYNC_WHY_MAX];
    int exit_code;    /* of the last doveadm_server_spawn(); -1: it has none */
    bool logged;      /* Dovecot has told the reason only to its log */
    uint64_t sent_ms; /* wall clock; of the last command */
    size_t answer_n, value_at;
    char answer[ANSWER_MAX + 1];
};

struct doveadm_account { /* as which Dovecot opens the mail of a user */
    uid_t uid;
    gid_t gid;
};

/* Sends a command, and reads its answer. words: ends with NULL. */
bool doveadm_server_run(struct doveadm_server *s, const char *const *words);
/* Like doveadm_server_run(), for an answer of any size. take() gets the values in pieces, still
 * escaped. */
bool doveadm_server_stream(struct doveadm_server *s, const char *const *words,
                           void (*take)(void *arg, const char *data, size_t size), void *arg);
/* Runs the program doveadm instead, which keeps no deleted mail and prints its errors. `out` gets
 * the beginning of what it writes to `fd`, as a string. false: it has failed. */
bool doveadm_server_spawn(struct doveadm_server *s, const char *const *words, int fd, char *out,
                          size_t size);
/* The next value of the answer; valid until the next command. NULL: there is none. */
const char *doveadm_server_value(struct doveadm_server *s);
/* Returns the next value of any answer, and unescapes it in place. *at is 0 at first. */
const char *doveadm_value(char *answer, size_t size, size_t *at);
/* Does this Dovecot have the namespace KEPT_PREFIX, in [copy] kept_directory? Asks as `user`. */
bool doveadm_server_keeps(struct doveadm_server *s);
/* Fails if Dovecot resolves the user's name to another one. */
bool doveadm_server_owns_name(struct doveadm_server *s);
/* A field of the userdb; valid until the next command. "": the user has none. NULL: a failure. */
const char *doveadm_server_field(struct doveadm_server *s, const char *field);
/* The directory with all folders of the user, for a type of `mailbox path`. prefix: of the
 * namespace with the INBOX. The caller frees the result. NULL: there is none. */
char *doveadm_server_top(struct doveadm_server *s, const char *type, const char *prefix);
bool doveadm_server_account(struct doveadm_server *s, struct doveadm_account *out);
/* Fails with the first error that Dovecot has logged for this user since the last command. true:
 * it has logged none, and `end` and `why` stay. It starts a program. */
bool doveadm_server_log_is_clean(struct doveadm_server *s);
/* Between two tasks: ends a connection that is too old, or has served enough commands. */
void doveadm_server_renew(struct doveadm_server *s);
/* Sets `end` and `why`. Returns false. */
bool doveadm_server_fail(struct doveadm_server *s, enum dsync_end end, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* The single steps, for commands that start dsync. */
bool doveadm_server_connect(struct doveadm_server *s); /* unless it is connected */
void doveadm_server_disconnect(struct doveadm_server *s);
bool doveadm_server_send(struct doveadm_server *s, const char *const *words);
bool doveadm_server_receive(struct doveadm_server *s);
/* Reads only as many bytes as `text` has. false: Dovecot has answered something else. */
bool doveadm_server_expect(struct doveadm_server *s, const char *text);
/* Acts as a doveadm-server on this connection, until the client has named its command. */
bool doveadm_server_imitate(struct doveadm_server *s, int fd);
/* Returns which of the two can be read, or has ended; -1: neither within `ms` (-1: no limit). */
int doveadm_server_wait(struct doveadm_server *s, int one, int other, int ms);
/* Asks for these fields of all folders of the namespace. A NULL prefix means the INBOX alone. */
bool doveadm_server_list(struct doveadm_server *s, const char *fields, const char *prefix);
/* Does the list of the user's own namespace have the INBOX? A prefix like `Mail/` hides it. */
bool doveadm_server_lists_inbox(const char *prefix);

#endif
