#include "mailhost/mailbox/user_filter.h"

#include <pwd.h>
#include <stdio.h>
#include <string.h>

#define STATIC_UID_MAX  99u  /* distributions give these to services only */
#define SERVICE_UID_MAX 999u /* most services, but old systems gave people 500 and more */
#define NOBODY_UID      65534u

void user_filter_init(struct user_filter *f)
{
    buffer_init(&f->services, USER_FILTER_BYTES_MAX);
    user_filter_begin(f);
}

void user_filter_deinit(struct user_filter *f)
{
    buffer_deinit(&f->services);
}

void user_filter_begin(struct user_filter *f)
{
    f->userdbs = f->passwds = 0;
    f->userdb[0] = '\0';
    buffer_clear(&f->services);
}

/* userdb/0/driver=passwd in Dovecot 2.3, userdb/NAME/driver=passwd in 2.4. The last such line of a
 * database counts. */
void user_filter_setting(struct user_filter *f, const char *line)
{
    const char *driver = strncmp(line, "userdb/", 7) == 0 ? strstr(line, "/driver=") : NULL;
    if (driver == NULL) {
        return;
    }
    size_t n = (size_t)(driver - line);
    if (strncmp(f->userdb, line, n) == 0 && f->userdb[n] == '\0') {
        f->passwds -= f->passwd;
    } else {
        f->userdbs++;
        snprintf(f->userdb, sizeof(f->userdb), "%.*s", (int)n, line);
    }
    f->passwd = strcmp(driver, "/driver=passwd") == 0;
    f->passwds += f->passwd;
}

/* A person may have a uid up to SERVICE_UID_MAX, too, but then has a home directory. */
static bool is_service(const struct passwd *p)
{
    bool homeless = strcmp(p->pw_dir, "/") == 0 || strcmp(p->pw_dir, "/nonexistent") == 0;
    return p->pw_uid <= STATIC_UID_MAX ||
           ((p->pw_uid <= SERVICE_UID_MAX || p->pw_uid == NOBODY_UID) && homeless);
}

void user_filter_ready(struct user_filter *f, const struct feed_config *c, const char *passwd_file)
{
    const struct passwd *p;
    if (!c->iterate || c->users.n > 0 || f->userdbs == 0 || f->passwds != f->userdbs) {
        return;
    }
    FILE *file = fopen(passwd_file, "re");
    while (file != NULL && (p = fgetpwent(file)) != NULL) {
        if (is_service(p) &&
            buffer_append(&f->services, p->pw_name, strlen(p->pw_name) + 1) != OK) {
            break;
        }
    }
    if (file != NULL) {
        fclose(file);
    }
}

static bool is_named(const struct buffer *names, const char *name)
{
    for (size_t at = 0; at < names->size; at += strlen((const char *)names->data + at) + 1) {
        if (strcmp((const char *)names->data + at, name) == 0) {
            return true;
        }
    }
    return false;
}

bool user_filter_follows(const struct user_filter *f, const struct feed_config *c, const char *name)
{
    return feed_config_follows(c, name) && !is_named(&f->services, name);
}
