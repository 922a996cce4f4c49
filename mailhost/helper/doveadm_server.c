/* Each step that waits for Dovecot also notices the end of the feed. */
#include "mailhost/helper/doveadm_server.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <poll.h>
#include <pwd.h>
#include <spawn.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"

#define ANY_FOLDER      WORK_FOLDER "stamp" /* it never exists */
#define CONNECT_S       30                  /* while Dovecot's queue of new connections is full */
#define COMMAND_MAX     (DSYNC_STATE_MAX + 16384u)
#define SPAWN_WORDS_MAX 16u
#define ERROR_HEAD      48u /* bytes of a long error that stay: its start names the folder */
#define ERROR_TAIL      72u /* its end names the file and the reason */
#define HELLO           "VERSION\tdoveadm-server\t1\t0\n" /* minor 0: nothing is multiplexed */

/* Inside a word Dovecot writes these bytes as \001 and a letter. */
static const char special[] = "\001\t\r\n", letters[] = "1trn";

bool doveadm_server_fail(struct doveadm_server *s, enum dsync_end end, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    vsnprintf(s->why, sizeof(s->why), format, args);
    va_end(args);
    s->end = end;
    s->logged = false;
    return false;
}

/* ---- bytes ---- */

int doveadm_server_wait(struct doveadm_server *s, int one, int other, int ms)
{
    struct pollfd p[] = {{one, POLLIN, 0}, {other, POLLIN, 0}, {s->feed, POLLRDHUP, 0}};
    int n;
    do {
        n = poll(p, one == s->feed ? 2 : 3, ms);
    } while (n < 0 && errno == EINTR);
    if (n < 0 || p[2].revents != 0) {
        s->leave(s);
    }
    return p[0].revents != 0 ? one : p[1].revents != 0 ? other : -1;
}

/* Appends to the answer, so that it has at most `size` bytes. false: Dovecot has closed. */
static bool read_answer(struct doveadm_server *s, int fd, size_t size)
{
    ssize_t n;
    doveadm_server_wait(s, fd, -1, -1);
    do {
        n = recv(fd, s->answer + s->answer_n, size - s->answer_n, 0);
    } while (n < 0 && errno == EINTR);
    s->answer_n += n > 0 ? (size_t)n : 0;
    return n > 0;
}

/* Reads a line after which Dovecot waits for us. */
static bool read_line(struct doveadm_server *s, int fd)
{
    s->answer_n = 0;
    do {
        if (!read_answer(s, fd, ANSWER_MAX)) {
            return false;
        }
    } while (s->answer[s->answer_n - 1] != '\n');
    return true;
}

static bool write_all(int fd, const char *text, size_t size)
{
    while (size > 0) {
        ssize_t n = send(fd, text, size, MSG_NOSIGNAL);
        if (n < 0 && errno != EINTR) {
            return false;
        }
        text += n > 0 ? n : 0;
        size -= n > 0 ? (size_t)n : 0;
    }
    return true;
}

/* ---- the connection ---- */

static pid_t spawn(const struct feed_config *config, const char *const *words, int from, int to)
{
    const char *argv[SPAWN_WORDS_MAX + 1] = {config->doveadm, "-c", config->doveadm_config};
    size_t n = config->doveadm_config[0] != '\0' ? 3 : 1;
    posix_spawn_file_actions_t actions;
    pid_t pid;
    while (*words != NULL && n < SPAWN_WORDS_MAX) {
        argv[n++] = *words++;
    }
    argv[n] = NULL;
    posix_spawn_file_actions_init(&actions);
    if (from != STDOUT_FILENO) {
        posix_spawn_file_actions_addopen(&actions, STDOUT_FILENO, "/dev/null", O_WRONLY, 0);
    }
    posix_spawn_file_actions_adddup2(&actions, to, from);
    bool started = posix_spawn(&pid, argv[0], &actions, NULL, (char **)argv, environ) == 0;
    posix_spawn_file_actions_destroy(&actions);
    return started ? pid : -1;
}

bool doveadm_server_spawn(struct doveadm_server *s, const char *const *words, int fd, char *out,
                          size_t size)
{
    char rest[256];
    size_t n = 0;
    int ends[2], status = -1;
    out[0] = '\0';
    s->exit_code = -1;
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return false;
    }
    pid_t pid = spawn(s->config, words, fd, ends[1]);
    close(ends[1]);
    for (ssize_t got = 1; pid > 0 && got > 0;) {
        bool full = n == size - 1;
        doveadm_server_wait(s, ends[0], -1, -1);
        got = read(ends[0], full ? rest : out + n, full ? sizeof(rest) : size - 1 - n);
        n += got > 0 && !full ? (size_t)got : 0;
    }
    close(ends[0]);
    out[n] = '\0';
    if (pid > 0 && waitpid(pid, &status, 0) == pid && WIFEXITED(status)) {
        s->exit_code = WEXITSTATUS(status);
    }
    return s->exit_code == 0;
}

/* A line is "TIME doveadm(USER)<PID><SESSION>: Error: TEXT", or has "Error: " before the prefix. */
bool doveadm_server_log_is_clean(struct doveadm_server *s)
{
    char since[24], prefix[USER_NAME_MAX + sizeof(" doveadm()")];
    snprintf(since, sizeof(since), "%llu", (unsigned long long)(s->sent_ms / 1000));
    snprintf(prefix, sizeof(prefix), " doveadm(%s)", s->user);
    s->answer_n = s->value_at = 0;
    (void)doveadm_server_spawn(s, WORDS("log", "errors", "-s", since), STDOUT_FILENO, s->answer,
                               sizeof(s->answer));
    char *rest = s->answer, *line, *text = NULL;
    while (text == NULL && (line = strsep(&rest, "\n")) != NULL) {
        text = strstr(line, "Warning: ") == NULL ? strstr(line, prefix) : NULL;
        text = text != NULL ? strstr(text + strlen(prefix), ": ") : NULL;
    }
    if (text == NULL) {
        return true;
    }
    text += strncmp(text, ": Error: ", strlen(": Error: ")) == 0 ? strlen(": Error: ") : 2;
    size_t n = strlen(text), head = ERROR_HEAD, tail = n - ERROR_TAIL;
    if (n <= ERROR_HEAD + strlen("...") + ERROR_TAIL) {
        return doveadm_server_fail(s, DSYNC_FAILED, "%s", text);
    }
    while (head > 0 && (text[head] & 0xc0) == 0x80) { /* inside a UTF-8 character */
        head--;
    }
    while ((text[tail] & 0xc0) == 0x80) {
        tail++;
    }
    return doveadm_server_fail(s, DSYNC_FAILED, "%.*s...%s", (int)head, text, text + tail);
}

static bool find_base(struct doveadm_server *s)
{
    (void)doveadm_server_spawn(s, WORDS("config", "-h", "base_dir"), STDOUT_FILENO, s->base,
                               sizeof(s->base));
    s->base[strcspn(s->base, "\n")] = '\0';
    return s->base[0] == '/';
}

/* The kernel says who has sent the greeting. SO_PEERCRED would name the master, which listens. */
static bool read_greeting(struct doveadm_server *s)
{
    union {
        struct cmsghdr header;
        char bytes[CMSG_SPACE(sizeof(struct ucred))];
    } control;
    struct ucred sender = {.uid = geteuid()};
    struct msghdr m = {.msg_iov = &(struct iovec){s->answer, 1},
                       .msg_iovlen = 1,
                       .msg_control = control.bytes,
                       .msg_controllen = sizeof(control.bytes)};
    doveadm_server_wait(s, s->fd, -1, -1);
    const struct cmsghdr *c = recvmsg(s->fd, &m, MSG_PEEK) > 0 ? CMSG_FIRSTHDR(&m) : NULL;
    if (c != NULL && c->cmsg_type == SCM_CREDENTIALS) {
        memcpy(&sender, CMSG_DATA(c), sizeof(sender));
    }
    s->uid = sender.uid;
    setsockopt(s->fd, SOL_SOCKET, SO_PASSCRED, &(int){0}, sizeof(int));
    return read_line(s, s->fd);
}

bool doveadm_server_connect(struct doveadm_server *s)
{
    struct sockaddr_un a = {.sun_family = AF_UNIX};
    struct timeval limit = {.tv_sec = CONNECT_S};
    if (s->fd >= 0 || s->lost) {
        return !s->lost;
    }
    if (s->base[0] != '/' && !find_base(s)) {
        s->lost = true;
        return doveadm_server_fail(
            s, DSYNC_FAILED, "`%s config -h base_dir` does not say where Dovecot's sockets are",
            s->config->doveadm);
    }
    int n = snprintf(a.sun_path, sizeof(a.sun_path), "%s/doveadm-server", s->base);
    s->fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    setsockopt(s->fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit));
    setsockopt(s->fd, SOL_SOCKET, SO_PASSCRED, &(int){1}, sizeof(int));
    errno = ENAMETOOLONG;
    if ((size_t)n >= sizeof(a.sun_path) || connect(s->fd, (struct sockaddr *)&a, sizeof(a)) != 0) {
        doveadm_server_fail(s, DSYNC_FAILED, "cannot connect to Dovecot at %s/doveadm-server: %s",
                            s->base, strerror(errno));
        s->base[0] = '\0'; /* it may have moved */
    } else if (!write_all(s->fd, HELLO, strlen(HELLO)) || !read_greeting(s)) {
        doveadm_server_fail(s, DSYNC_FAILED, "Dovecot closes connections to %s", a.sun_path);
    } else if (s->answer_n != 2 || s->answer[0] != '+') {
        doveadm_server_fail(s, DSYNC_FAILED,
                            "Dovecot wants a password at %s. Only a socket of mode 0600 needs none",
                            a.sun_path);
    } else {
        s->connected_ms = clock_monotonic_ms(&clock_system);
        s->commands = 0;
        return true;
    }
    doveadm_server_disconnect(s);
    s->lost = true;
    return false;
}

void doveadm_server_disconnect(struct doveadm_server *s)
{
    s->lost = false;
    if (s->fd >= 0) {
        close(s->fd);
    }
    s->fd = -1;
    s->answer_n = s->value_at = 0;
}

void doveadm_server_renew(struct doveadm_server *s)
{
    if (clock_monotonic_ms(&clock_system) - s->connected_ms >= SERVER_CONNECTION_MS ||
        s->commands >= SERVER_COMMANDS_MAX) {
        doveadm_server_disconnect(s);
    }
}

static bool lost(struct doveadm_server *s)
{
    doveadm_server_disconnect(s);
    s->lost = true;
    doveadm_server_fail(s, DSYNC_FAILED, "Dovecot has closed the connection. Its log may say why");
    s->logged = true;
    return false;
}

bool doveadm_server_imitate(struct doveadm_server *s, int fd)
{
    bool named = read_line(s, fd) && write_all(fd, "+\n", 2) && read_line(s, fd);
    s->answer_n = 0;
    return named;
}

/* ---- commands ---- */

bool doveadm_server_send(struct doveadm_server *s, const char *const *words)
{
    static char line[COMMAND_MAX];
    size_t n = 0;
    if (!doveadm_server_connect(s)) {
        return false;
    }
    s->answer_n = s->value_at = 0;
    s->sent_ms = clock_wall_ms(&clock_system);
    s->commands++;
    for (const char *word = s->user; word != NULL; word = *words++) {
        line[n++] = '\t';
        for (; *word != '\0' && n < sizeof(line) - 4; word++) {
            const char *at = strchr(special, *word);
            if (at != NULL) {
                line[n++] = '\001';
            }
            line[n++] = at != NULL ? letters[at - special] : *word;
        }
        if (n >= sizeof(line) - 4) {
            return doveadm_server_fail(s, DSYNC_FAILED, "a command for Dovecot is too long");
        }
    }
    line[n++] = '\n';
    return write_all(s->fd, line, n) || lost(s);
}

/* Returns where the last line of the answer begins; NULL: more follows. */
static const char *last_line(const struct doveadm_server *s)
{
    const char *end = s->answer + s->answer_n - 1;
    if (s->answer_n < 3 || *end != '\n') {
        return NULL;
    }
    const char *before = memrchr(s->answer, '\n', (size_t)(end - s->answer));
    return before != NULL && (before[1] == '+' || before[1] == '-') ? before + 1 : NULL;
}

bool doveadm_server_receive(struct doveadm_server *s)
{
    const char *line;
    while ((line = last_line(s)) == NULL) {
        if (s->answer_n == ANSWER_MAX || !read_answer(s, s->fd, ANSWER_MAX)) {
            return lost(s);
        }
    }
    s->answer[s->answer_n - 1] = '\0';
    s->answer_n = (size_t)(line - s->answer) - 1;
    if (line[0] == '+') {
        return true;
    }
    if (strcmp(line, "-NOUSER") == 0) {
        return doveadm_server_fail(s, DSYNC_NO_USER, "Dovecot does not know this user");
    }
    if (strcmp(line, "-CHANGED") == 0 || strcmp(line, "-UNKNOWN") == 0) { /* 2.4 and 2.3 */
        return doveadm_server_fail(s, DSYNC_AGAIN, "mailboxes have changed during the run");
    }
    doveadm_server_fail(s, DSYNC_FAILED, "Dovecot ended the run with %s. Its log says why",
                        line + 1);
    s->logged = true;
    return false;
}

bool doveadm_server_run(struct doveadm_server *s, const char *const *words)
{
    return doveadm_server_send(s, words) && doveadm_server_receive(s);
}

/* The values have no line feed, so the first one begins the last line. */
bool doveadm_server_stream(struct doveadm_server *s, const char *const *words,
                           void (*take)(void *arg, const char *data, size_t size), void *arg)
{
    const char *end = NULL;
    if (!doveadm_server_send(s, words)) {
        return false;
    }
    while (end == NULL) {
        s->answer_n = 0;
        if (!read_answer(s, s->fd, ANSWER_MAX)) {
            return lost(s);
        }
        end = memchr(s->answer, '\n', s->answer_n);
        take(arg, s->answer, end != NULL ? (size_t)(end - s->answer) : s->answer_n);
    }
    return doveadm_server_receive(s);
}

/* Dovecot answers {"USER":{"FIELD":"VALUE"}}. A quote inside a name is escaped. */
const char *doveadm_server_field(struct doveadm_server *s, const char *field)
{
    char key[16];
    if (!doveadm_server_run(s, WORDS("user", "-f", field, s->user))) {
        return NULL;
    }
    snprintf(key, sizeof(key), "{\"%s\":\"", field);
    char *value = strstr(s->answer + 1, key);
    value = value != NULL ? value + strlen(key) : s->answer + s->answer_n;
    value[strcspn(value, "\"\n")] = '\0';
    return value;
}

bool doveadm_server_owns_name(struct doveadm_server *s)
{
    const char *value = doveadm_server_field(s, "user");
    return value != NULL &&
           (value[0] == '\0' || strcmp(value, s->user) == 0 ||
            doveadm_server_fail(s, DSYNC_FAILED, "Dovecot takes this name for that of %.200s",
                                value));
}

/* Dovecot takes a number or a name. Without either it uses the ids that it runs with. */
bool doveadm_server_account(struct doveadm_server *s, struct doveadm_account *out)
{
    const char *value = doveadm_server_field(s, "uid");
    if (value == NULL) {
        return false;
    }
    const struct passwd *user = getpwnam(value);
    out->uid = user != NULL ? user->pw_uid : value[0] ? (uid_t)strtoul(value, NULL, 10) : geteuid();
    if ((value = doveadm_server_field(s, "gid")) == NULL) {
        return false;
    }
    const struct group *group = getgrnam(value);
    out->gid = group != NULL ? group->gr_gid
               : value[0]    ? (gid_t)strtoul(value, NULL, 10)
                             : getegid();
    return true;
}

bool doveadm_server_expect(struct doveadm_server *s, const char *text)
{
    size_t n = strlen(text);
    while (s->answer_n < n && memcmp(s->answer, text, s->answer_n) == 0) {
        if (!read_answer(s, s->fd, n)) {
            return lost(s);
        }
    }
    if (memcmp(s->answer, text, s->answer_n) == 0) {
        return true;
    }
    if (doveadm_server_receive(s)) {
        doveadm_server_fail(s, DSYNC_FAILED, "Dovecot did not start dsync");
    }
    doveadm_server_disconnect(s);
    return false;
}

bool doveadm_server_keeps(struct doveadm_server *s)
{
    const char *directory = s->config->kept_directory;
    size_t n = strlen(directory);
    if (!doveadm_server_run(s, WORDS("mailbox path", KEPT_PREFIX "all"))) {
        return false;
    }
    const char *path = doveadm_server_value(s);
    return (path != NULL && strncmp(path, directory, n) == 0 && path[n] == '/') ||
           doveadm_server_fail(s, DSYNC_FAILED, "Dovecot keeps no deleted mail in %s", directory);
}

const char *doveadm_server_value(struct doveadm_server *s)
{
    return doveadm_value(s->answer, s->answer_n, &s->value_at);
}

const char *doveadm_value(char *answer, size_t size, size_t *at)
{
    const char *end = *at < size ? memchr(answer + *at, '\t', size - *at) : NULL;
    if (end == NULL) {
        return NULL;
    }
    char *value = answer + *at, *out = value;
    for (const char *in = value; in < end; in++) {
        const char *letter = *in == '\001' ? strchr(letters, in[1]) : NULL;
        *out++ = letter != NULL ? special[letter - letters] : *in;
        in += letter != NULL;
    }
    *out = '\0';
    *at = (size_t)(end - answer) + 1;
    return value;
}

/* A single star stays within its namespace, which the INBOX is not part of if the prefix is
 * `INBOX/`. With two patterns Dovecot compares each folder of the user. */
bool doveadm_server_list(struct doveadm_server *s, const char *fields, const char *prefix)
{
    char pattern[SETTING_ITEM_MAX + 1] = "INBOX";
    const char *inbox = NULL;
    if (prefix != NULL) {
        snprintf(pattern, sizeof(pattern), "%s*", prefix);
        inbox = prefix[0] != '\0' && doveadm_server_lists_inbox(prefix) ? "INBOX" : NULL;
    }
    return doveadm_server_run(s, WORDS("mailbox status", "--", fields, pattern, inbox));
}

bool doveadm_server_lists_inbox(const char *prefix)
{
    return prefix[0] == '\0' || strncmp(prefix, "INBOX", strlen("INBOX")) == 0;
}

/* Dovecot names no top. So it is asked for the path of a folder, which is cut off. dbox has its
 * folders one level down. */
char *doveadm_server_top(struct doveadm_server *s, const char *type, const char *prefix)
{
    static const char dbox[] = "/mailboxes";
    char folder[SETTING_ITEM_MAX + sizeof(ANY_FOLDER)];
    snprintf(folder, sizeof(folder), "%s" ANY_FOLDER, prefix);
    const char *path = doveadm_server_run(s, WORDS("mailbox path", "-t", type, "--", folder))
                           ? doveadm_server_value(s)
                           : NULL;
    const char *name = path != NULL && path[0] == '/' ? strstr(path, ANY_FOLDER) : NULL;
    if (name == NULL) {
        return NULL;
    }
    size_t n = (size_t)((const char *)memrchr(path, '/', (size_t)(name - path)) - path);
    bool is_dbox = n > strlen(dbox) && memcmp(path + n - strlen(dbox), dbox, strlen(dbox)) == 0;
    return strndup(path, is_dbox ? n - strlen(dbox) : n);
}
