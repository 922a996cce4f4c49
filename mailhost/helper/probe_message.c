#include "mailhost/helper/probe_message.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/text.h"
#include "mailhost/base/mailbox_name.h"
#include "mailhost/helper/kept.h"
#include "mailhost/helper/work_folder.h"

#define RUN(s, ...) doveadm_server_run(s, WORDS(__VA_ARGS__))
#define MESSAGE                                      \
    "Subject: A probe message of Mailquorum\r\n\r\n" \
    "mailfeed tries whether mail can be copied to this host.\r\nIt removes this message itself."
#define REPLY_MAX 16384u

struct note {
    char user[USER_NAME_MAX + 1];
    char folder[MAILBOX_NAME_MAX];
    char guid[256]; /* empty: the message is not saved yet */
};

static bool write_note(struct doveadm_server *s, int file, const struct note *n)
{
    return (pwrite(file, n, sizeof(*n), 0) == sizeof(*n) && fsync(file) == 0) ||
           doveadm_server_fail(s, DSYNC_FAILED, "cannot write to %s: %s", s->config->kept_directory,
                               strerror(errno));
}

static bool copy_value(struct doveadm_server *s, char *out, size_t size)
{
    const char *value = doveadm_server_value(s);
    snprintf(out, size, "%s", value != NULL ? value : "");
    return out[0] != '\0' || doveadm_server_fail(s, DSYNC_FAILED, "Dovecot does not find it");
}

/* The text follows the command, and ends as in SMTP. */
static bool save(struct doveadm_server *s, struct note *n)
{
    static const char text[] = MESSAGE "\r\n.\r\n";
    if (!RUN(s, "mailbox create", "--", n->folder) ||
        !doveadm_server_send(s, WORDS("save", "-m", n->folder))) {
        return false;
    }
    (void)send(s->fd, text, strlen(text), MSG_NOSIGNAL); /* the answer shows a failure */
    return doveadm_server_receive(s) && RUN(s, "fetch", "guid", "mailbox", n->folder) &&
           copy_value(s, n->guid, sizeof(n->guid));
}

/* ---- IMAP ---- */

/* The session holds both ends of its input, so only a kill ends it (doveadm_command.h). */
static pid_t start_session(const struct doveadm_server *s, const char *commands, int *out_fd)
{
    struct doveadm_question q = {.ask = DOVEADM_SESSION};
    int in[2], out[2];
    snprintf(q.user, sizeof(q.user), "%s", s->user);
    const char **argv = doveadm_command(s->config, &q, memfd_create("settings", MFD_CLOEXEC));
    if (argv == NULL || pipe(in) != 0 || pipe(out) != 0 || dprintf(in[1], "%s", commands) < 0) {
        free(argv);
        return -1;
    }
    pid_t pid = fork();
    if (pid == 0) {
        dup2(in[0], STDIN_FILENO);
        dup2(out[1], STDOUT_FILENO);
        dup2(out[1], STDERR_FILENO);
        execv(argv[0], (char *const *)argv);
        _exit(127);
    }
    free(argv);
    close(out[1]);
    *out_fd = out[0];
    return pid;
}

/* Dovecot's first error names the cause. The user and the file stand before it. */
static const char *reason_in(char *reply)
{
    char *at = strstr(reply, "Error: ");
    at = at != NULL ? at : strstr(reply, "Fatal: ");
    if (at == NULL) {
        return "IMAP does not give the text that was saved";
    }
    at[strcspn(at, "\r\n")] = '\0';
    for (char *later; (later = strstr(at, " failed: ")) != NULL;) {
        at = later + strlen(" failed: ");
    }
    return at;
}

static bool read_back(struct doveadm_server *s, const struct note *n)
{
    char name[MAILBOX_NAME_IMAP_MAX + 1] = "", commands[sizeof(name) + 64], reply[REPLY_MAX] = "";
    size_t size = 0;
    ssize_t got = 1;
    int fd;
    (void)mailbox_name_to_imap(n->folder, name); /* IMAP refuses an empty name */
    snprintf(commands, sizeof(commands), "a EXAMINE {%zu+}\r\n%s\r\nb FETCH 1 BODY.PEEK[]\r\n",
             strlen(name), name);
    pid_t pid = start_session(s, commands, &fd);
    if (pid < 0) {
        return doveadm_server_fail(s, DSYNC_FAILED, "cannot start a process: %s", strerror(errno));
    }
    while (got > 0 && strstr(reply, "\nb ") == NULL) {
        got = read(fd, reply + size, sizeof(reply) - 1 - size);
        size += got > 0 ? (size_t)got : 0;
    }
    kill(pid, SIGKILL);
    waitpid(pid, NULL, 0);
    return strstr(reply, "}\r\n" MESSAGE) != NULL ||
           doveadm_server_fail(s, DSYNC_FAILED, "%s", reason_in(reply));
}

/* ---- deleting ---- */

static bool find_kept(struct doveadm_server *s, const struct note *n, char out[MAILBOX_NAME_MAX])
{
    return RUN(s, "fetch", "mailbox", "mailbox", KEPT_PREFIX "*", "guid", n->guid) &&
           copy_value(s, out, MAILBOX_NAME_MAX);
}

/* With -Z Dovecot keeps nothing, so it also removes a message that it cannot read. */
static bool tidy(struct doveadm_server *s, const struct note *n)
{
    char name[MAILBOX_NAME_MAX];
    doveadm_server_disconnect(s); /* a failure may have left it `lost` */
    s->user = n->user;
    if (n->guid[0] != '\0' && find_kept(s, n, name) &&
        RUN(s, "expunge", "mailbox", name, "guid", n->guid) && strstr(name, WORK_MESSAGE) != NULL) {
        (void)RUN(s, "mailbox delete", "-e", "--", name);
    }
    text_format(name, sizeof(name), "%s%%", n->folder); /* see work_folder_remove() */
    if (!RUN(s, "mailbox list", "--", name)) {
        return s->end == DSYNC_NO_USER;
    }
    return doveadm_server_value(s) == NULL || RUN(s, "mailbox delete", "-Z", "--", n->folder);
}

static enum store_probe take_steps(struct doveadm_server *s, int file, struct note *n)
{
    char kept[MAILBOX_NAME_MAX];
    s->user = n->user;
    if (!write_note(s, file, n) || !kept_prepare(s, NULL)) {
        return STORE_PROBE_NOT_KEPT;
    }
    if (!tidy(s, n) || !save(s, n)) {
        return STORE_PROBE_NOT_SAVED;
    }
    if (!read_back(s, n)) {
        return STORE_PROBE_NOT_READ;
    }
    bool is_kept = write_note(s, file, n) && RUN(s, "expunge", "mailbox", n->folder, "all") &&
                   find_kept(s, n, kept);
    return is_kept ? STORE_PROBE_PASSED : STORE_PROBE_NOT_KEPT;
}

enum store_probe probe_message_try(struct doveadm_server *s, const struct folder_names *names)
{
    static struct note n, left; /* s->user borrows from them */
    char path[PATH_MAX], why[sizeof(s->why)];
    snprintf(n.user, sizeof(n.user), "%s", s->user);
    text_format(n.folder, sizeof(n.folder), "%s%s", names->prefix,
                work_folder_own(names, WORK_MESSAGE).text);
    snprintf(path, sizeof(path), "%s/.probe", s->config->kept_directory);
    int file = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (file < 0) {
        doveadm_server_fail(s, DSYNC_FAILED, "cannot write %s: %s", path, strerror(errno));
        return STORE_PROBE_NOT_KEPT;
    }
    if (read(file, &left, sizeof(left)) == sizeof(left)) {
        (void)tidy(s, &left); /* the steps below say what is wrong with Dovecot */
    }
    enum store_probe result = take_steps(s, file, &n);
    memcpy(why, s->why, sizeof(why));
    if (tidy(s, &n)) {
        unlink(path);
    }
    memcpy(s->why, why, sizeof(why));
    close(file);
    return result;
}
