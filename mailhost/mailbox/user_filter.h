/* Which users does the feed follow? Those that match `[dovecot] users`, and not `exclude_users`.
 *
 * If Dovecot takes its users from /etc/passwd and nothing else, it also lists accounts of services
 * (`nobody`, `systemd-network`). They have no mail, and a look at them fails. The feed leaves them
 * out, unless `[dovecot] users` or `users_file` names the users. */
#ifndef MQ_MAILHOST_MAILBOX_USER_FILTER_H
#define MQ_MAILHOST_MAILBOX_USER_FILTER_H

#include "base/buffer.h"
#include "mailhost/base/feed_config.h"

#define USER_FILTER_BYTES_MAX (256u * 1024u) /* names of services */

struct user_filter {
    unsigned userdbs, passwds; /* of Dovecot's configuration */
    char userdb[64];           /* the last of them */
    bool passwd;               /* is it one of the `passwds`? */
    struct buffer services;    /* names, each with a NUL */
};

void user_filter_init(struct user_filter *f);
void user_filter_deinit(struct user_filter *f);
/* Forgets what the last sweep has read. */
void user_filter_begin(struct user_filter *f);
/* A line of `doveadm config`. */
void user_filter_setting(struct user_filter *f, const char *line);
/* All settings are known. Reads the accounts of services from passwd_file (/etc/passwd) if users
 * come from there. */
void user_filter_ready(struct user_filter *f, const struct feed_config *c, const char *passwd_file);
bool user_filter_follows(const struct user_filter *f, const struct feed_config *c,
                         const char *name);

#endif
