#include "mailhost/erase.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/sentence.h"
#include "base/text.h"
#include "mailhost/configure.h"
#include "mailhost/copy/homes.h"
#include "mailhost/helper/account.h"
#include "mailhost/helper/kept.h"

#define RUN(s, ...) doveadm_server_run(s, WORDS(__VA_ARGS__))

struct erase {
    struct doveadm_server server;
    struct homes homes;
    struct buffer folders; /* their names, each with a NUL */
    uint64_t folders_n, messages;
};

/* A store becomes a home only after its feed has synced that, so the file is never behind. */
static enum status check_home(struct erase *x, struct feed_config *c, struct error *e)
{
    uv_loop_t loop = {0}; /* only its clock is read */
    if (c->state_directory[0] == '\0') {
        text_format(c->state_directory, sizeof(c->state_directory), "/var/lib/mailfeed");
    }
    c->state = open(c->state_directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    c->cluster = (struct uuid){0};
    x->homes = (struct homes){.loop = &loop, .config = c};
    enum status s = homes_open(&x->homes, e);
    const struct home_user *u = homes_find(&x->homes, x->server.user);
    if (s == OK && (u == NULL || u->home.closed || strcmp(u->home.store, c->store) == 0)) {
        s = error_set(e, STATUS_CONFLICT,
                      "%s, so the mail here may be the only one. Nothing has changed. What to do: "
                      "remove the user from Dovecot's user database first",
                      u == NULL ? "the feed knows no home of this user"
                                : "this store is the home of this user");
    } else if (s == OK) {
        printf("The home of this user is store %s.\n", u->home.store);
    }
    homes_deinit(&x->homes);
    close(c->state);
    return s;
}

static bool list_namespace(struct erase *x, const char *prefix)
{
    struct doveadm_server *s = &x->server;
    const char *name, *messages;
    bool answered = doveadm_server_list(s, "messages", prefix);
    while ((name = doveadm_server_value(s)) != NULL &&
           (messages = doveadm_server_value(s)) != NULL) {
        answered = true; /* a file that is listed as a folder makes the command fail */
        x->folders_n++;
        x->messages += strtoull(messages, NULL, 10);
        if (buffer_append(&x->folders, name, strlen(name) + 1) != OK) {
            return doveadm_server_fail(s, DSYNC_FAILED, "out of memory");
        }
    }
    return answered;
}

/* Public folders count as mail of one user, but they belong to all. So they stay. */
static bool list_folders(struct erase *x, const struct feed_config *c)
{
    buffer_clear(&x->folders);
    x->folders_n = x->messages = 0;
    bool listed = list_namespace(x, c->names.prefix) &&
                  (doveadm_server_lists_inbox(c->names.prefix) || list_namespace(x, NULL));
    for (unsigned i = 0; listed && i < c->copy_namespaces.n; i++) {
        const char *item = c->copy_namespaces.items[i];
        listed = strchr(item, '=') != NULL || list_namespace(x, item);
    }
    return listed;
}

/* With -Z Dovecot keeps nothing. It empties the INBOX of a Maildir, and then says that it cannot
 * delete that folder. So a second list shows whether all mail is gone. */
static bool delete_folders(struct erase *x, const struct feed_config *c)
{
    struct doveadm_server *s = &x->server;
    for (size_t at = 0; at < x->folders.size;) {
        char *name = (char *)x->folders.data + at, *last;
        at += strlen(name) + 1;
        (void)RUN(s, "mailbox delete", "-s", "-Z", "--", name);
        /* The list lacks a parent that is only a directory. It goes with its last child. */
        while ((last = strrchr(name, c->names.separator)) != NULL) {
            *last = '\0';
            (void)RUN(s, "mailbox delete", "-e", "--", name);
        }
    }
    return list_folders(x, c) && RUN(s, "purge") &&
           (x->messages == 0 ||
            doveadm_server_fail(s, DSYNC_FAILED, "%s left. Dovecot's log says why",
                                COUNT(x->messages, "message is", "messages are")));
}

static enum status erase(struct erase *x, struct feed_config *c, bool asks, struct error *e)
{
    struct doveadm_server *s = &x->server;
    uint64_t kept;
    char path[PATH_MAX];
    struct uuid inbox;
    bool has_mail = account_has_mail(s, path, &inbox);
    bool exists = RUN(s, "mailbox path", "INBOX");
    if (exists ? !doveadm_server_owns_name(s) : s->end != DSYNC_NO_USER) {
        return error_set(e, STATUS_IO, "nothing has changed: %s", s->why);
    }
    if (exists && (check_home(x, c, e) != OK || configure_read_names(c, e) != OK)) {
        return e->status;
    }
    if ((exists && !list_folders(x, c)) || !kept_erase(s, &inbox, false, &kept)) {
        return error_set(e, STATUS_IO, "nothing has changed: %s", s->why);
    }
    if (exists) {
        printf("This removes the copy of %s: %s in %s.\n", s->user,
               COUNT(x->messages, "message", "messages"), COUNT(x->folders_n, "folder", "folders"));
    } else {
        printf(
            "Dovecot does not know %s, and so cannot find the folders. If they still exist, "
            "remove their directory yourself.\n",
            s->user);
    }
    printf("This removes the kept mail of %s in %s: %s.\n", s->user, c->kept_directory,
           COUNT(kept, "file", "files"));
    if (asks && configure_ask("Remove this mail for good?", e) != OK) {
        return e->status;
    }
    if (asks && exists && check_home(x, c, e) != OK) { /* the question may have waited long */
        return e->status;
    }
    if ((exists && !delete_folders(x, c)) || !kept_erase(s, &inbox, true, &kept)) {
        return error_set(e, STATUS_IO, "not all mail was removed: %s", s->why);
    }
    if (exists) {
        printf("The mail was removed. Mail that the home still has may be copied again.\n");
    } else if (has_mail) {
        printf("Only the kept mail was removed. The folders are still in %s.\n", path);
    } else {
        printf(kept > 0 ? "The kept mail was removed.\n" : "Nothing was found.\n");
    }
    return OK;
}

static void leave(struct doveadm_server *s)
{
    (void)s;
    _exit(1); /* there is no feed to wait for, so poll() itself has failed */
}

enum status erase_run(struct feed_config *config, const char *user, bool asks, struct error *e)
{
    static struct erase x;
    if (!doveadm_user_valid(user)) {
        return error_set(e, STATUS_INVALID, "name one user, without * and ?");
    }
    x.server.config = config;
    x.server.user = user;
    x.server.fd = x.server.feed = -1;
    x.server.leave = leave;
    enum status s = erase(&x, config, asks, e);
    buffer_deinit(&x.folders);
    return s;
}
