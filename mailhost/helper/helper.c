/* Each child has a keeper process of its own, which simply waits for it. */
#include "mailhost/helper/helper.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <poll.h>
#include <pwd.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/wait.h>
#include <unistd.h>

#include "mailhost/helper/answer_filter.h"
#include "mailhost/helper/doveadm_server.h"
#include "base/clock.h"
#include "mailhost/helper/drain.h"
#include "mailhost/helper/dsync_worker.h"
#include "mailhost/helper/kept.h"
#include "mailhost/helper/map.h"
#include "mailhost/helper/probe_message.h"
#include "mailhost/helper/queue_door.h"
#include "mailhost/helper/self_probe_steps.h"

#define EXIT_REFUSED 64
#define EXIT_FAILED  74
#define REST_MS_MAX  1000 /* to wait for a busy child before it is killed */

/* Beside those of the visits: one for each session of the gate, and some for takeovers, sweeps and
 * maps. The limit only stops a feed that somebody has taken over. A sound feed must stay below it,
 * because all its questions would wait for the end of some child. */
#define OTHER_KEEPERS_MAX 320u

/* The kernel fills all of the control buffer, whose size is rounded up. */
#define FDS_ROOM ((sizeof(union helper_control) - CMSG_LEN(0)) / sizeof(int))

struct order { /* a question and what came with it */
    struct doveadm_question q;
    int fds[FDS_ROOM];
    unsigned fds_n;
};

/* ---- the child ---- */

/* Only the keeper holds the two ends of the lifeline when doveadm runs. When the keeper ends, the
 * kernel closes one after the other, and signals the owner of the one that is still open: the
 * child's group, by SIGKILL. PR_SET_PDEATHSIG would be simpler, but it is lost when the child
 * becomes another user, as imap does. */
static bool hold_lifeline(const int lifeline[2])
{
    bool held = true;
    for (int i = 0; i < 2; i++) {
        held = held && fcntl(lifeline[i], F_SETOWN, -getpid()) == 0 &&
               fcntl(lifeline[i], F_SETSIG, SIGKILL) == 0 &&
               fcntl(lifeline[i], F_SETFL, O_ASYNC) == 0;
    }
    return held;
}

/* A session must not notice that the feed is gone: Dovecot would expunge at its end. So it holds
 * the other ends of its own pipes, sees no end of input, and its output never fails. */
static bool hold_own_pipes(void)
{
    bool held = true;
    for (int i = 0; i < 3; i++) {
        char path[32];
        snprintf(path, sizeof(path), "/proc/self/fd/%d", i);
        held = held && open(path, O_RDWR) >= 0;
    }
    return held;
}

static void execute(const char *const *argv) __attribute__((noreturn));
static void execute(const char *const *argv)
{
    execv(argv[0], (char *const *)argv);
    dprintf(STDERR_FILENO, "cannot run %s: %s\n", argv[0], strerror(errno));
    _exit(127);
}

/* This process stands between doveadm and the feed, and ends as doveadm does. */
static int run_filtered(const struct order *o, const struct feed_config *config,
                        const char *const *argv)
{
    int ends[2], status = 0;
    pid_t pid = pipe2(ends, O_CLOEXEC) == 0 ? fork() : -1;
    if (pid < 0) {
        dprintf(STDERR_FILENO, "cannot start a process: %s\n", strerror(errno));
        return 127;
    }
    if (pid == 0) {
        dup2(ends[1], STDOUT_FILENO);
        execute(argv);
    }
    close(ends[1]);
    FILE *in = fdopen(ends[0], "r"), *out = fdopen(STDOUT_FILENO, "w");
    if (in == NULL || out == NULL || !answer_filter_copy(config, o->q.ask, in, out) ||
        waitpid(pid, &status, 0) != pid) {
        return EXIT_FAILED;
    }
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

static void leave(struct doveadm_server *s)
{
    (void)s;
    _exit(EXIT_FAILED);
}

/* The file that came with the question. */
static FILE *open_file(void)
{
    return lseek(3, 0, SEEK_SET) == 0 ? fdopen(3, "r") : NULL;
}

static int write_map(const struct order *o, const struct feed_config *config)
{
    struct error e = {0};
    bool small = o->q.ask == DOVEADM_MAP_MOVES;
    FILE *pairs = open_file();
    if (pairs == NULL || map_write_users(config, small ? MAP_MOVES : MAP_HOMES, pairs, &e) != OK ||
        (small && map_write_routes(config, o->q.names.store, o->q.mode, o->q.silent, &e) != OK)) {
        dprintf(STDERR_FILENO, "%s\n", e.text);
        return EXIT_FAILED;
    }
    return 0;
}

/* Only doveadm-server itself knows whether Dovecot was reloaded after a change of its files. */
static int ask_server(const struct order *o, const struct feed_config *config)
{
    static struct doveadm_server s;
    s.config = config;
    s.user = o->q.user;
    s.fd = s.feed = -1;
    s.leave = leave;
    if (o->q.ask == DOVEADM_DRAIN) {
        FILE *users = open_file(), *out = fdopen(STDOUT_FILENO, "w");
        const struct route_host *lost = o->q.lost != 0 ? &config->routes[o->q.lost - 1] : NULL;
        return users != NULL && out != NULL && drain_users(&s, users, lost, out) ? 0 : EXIT_FAILED;
    }
    if (o->q.ask == DOVEADM_SELF_PROBE) {
        int end = self_probe_steps(&s);
        dprintf(STDOUT_FILENO, "%s", end == SELF_PROBE_PASSED ? "" : s.why);
        return end;
    }
    if (o->q.ask == DOVEADM_KEPT) {
        dprintf(STDOUT_FILENO, "%s", doveadm_server_keeps(&s) ? "yes\n" : "");
    } else {
        enum store_probe result = probe_message_try(&s, &o->q.names);
        dprintf(STDOUT_FILENO, "%d %s\n", result, result == STORE_PROBE_PASSED ? "" : s.why);
    }
    return 0;
}

static void run_child(const struct order *o, const struct feed_config *config,
                      const char *const *argv, const int lifeline[2])
{
    sigset_t none;
    bool session = o->q.ask == DOVEADM_SESSION;
    setsid();                            /* a group of its own */
    bool held = hold_lifeline(lifeline); /* before dup2() reuses its numbers */
    for (int i = 0; i < 3; i++) {
        dup2(o->fds[FD_IN + i], i);
    }
    if (!session && o->fds_n > FD_FILE) {
        dup2(o->fds[FD_FILE], 3);
    }
    signal(SIGCHLD, SIG_DFL);
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    if (!held || (session && !hold_own_pipes())) {
        dprintf(STDERR_FILENO, "cannot run %s: %s\n", argv[0], strerror(errno));
        _exit(127);
    }
    bool of_map = o->q.ask == DOVEADM_MAP_HOMES || o->q.ask == DOVEADM_MAP_MOVES;
    if (o->q.ask >= DOVEADM_KEPT || answer_filter_needed(o->q.ask)) {
        closefrom(o->fds_n > FD_FILE ? 4 : 3); /* no exec closes the lifeline here */
        _exit(of_map                     ? write_map(o, config)
              : o->q.ask >= DOVEADM_KEPT ? ask_server(o, config)
                                         : run_filtered(o, config, argv));
    }
    execute(argv);
}

/* ---- the keeper ---- */

static void on_child(int signal)
{
    (void)signal; /* the signal only interrupts ppoll() */
}

static void say(const struct order *o, struct helper_word word)
{
    send(o->fds[FD_FEED], &word, sizeof(word), MSG_NOSIGNAL);
}

/* The process runs, or waits for a disk. See proc(5). */
static bool is_busy(pid_t pid)
{
    char text[128];
    snprintf(text, sizeof(text), "/proc/%d/stat", pid);
    int fd = open(text, O_RDONLY | O_CLOEXEC);
    ssize_t n = read(fd, text, sizeof(text) - 1);
    close(fd);
    text[n > 0 ? n : 0] = '\0';
    const char *name_end = strrchr(text, ')');
    return name_end != NULL &&
           (strncmp(name_end, ") R", 3) == 0 || strncmp(name_end, ") D", 3) == 0);
}

/* Dovecot creates a lock file first, and then writes its pid into it. If it is killed in between,
 * the empty file blocks the mailbox for two minutes, deliveries included. A process that sleeps is
 * not at that point. */
static void wait_for_rest(pid_t pid)
{
    for (int ms = 0; ms < REST_MS_MAX && is_busy(pid); ms++) {
        usleep(1000);
    }
}

/* Passes on the feed's signals until the child has ended. A session always gets SIGKILL, because
 * Dovecot would expunge at an orderly end. */
static void wait_for_child(const struct order *o, pid_t pid)
{
    struct pollfd feed = {.fd = o->fds[FD_FEED], .events = POLLIN};
    struct rusage used;
    struct helper_word word = {0};
    sigset_t none;
    sigemptyset(&none);
    while (wait4(pid, &word.status, WNOHANG, &used) == 0) {
        unsigned char number = SIGKILL;
        if (ppoll(&feed, 1, NULL, &none) <= 0) {
            continue;
        }
        if (recv(feed.fd, &number, 1, 0) <= 0) {
            feed.fd = -1;
        }
        bool has_session = o->q.ask == DOVEADM_SESSION || o->q.ask == DOVEADM_PROBE;
        int with = number == SIGTERM && !has_session ? SIGTERM : SIGKILL;
        if (with == SIGKILL) {
            wait_for_rest(pid);
        }
        if (kill(-pid, with) != 0) {
            kill(pid, with); /* just started, it has no group yet */
        }
    }
    word.cpu_us = (uint64_t)(used.ru_utime.tv_sec + used.ru_stime.tv_sec) * 1000000 +
                  (uint64_t)(used.ru_utime.tv_usec + used.ru_stime.tv_usec);
    say(o, word);
}

/* The feed may not enter home directories, so the helper measures the disk. A user without mail has
 * no directory yet, so this goes up to a parent. */
static struct statvfs find_disk(char *path)
{
    struct statvfs v;
    while (statvfs(path, &v) != 0) {
        char *slash = strrchr(path, '/');
        if (slash == NULL || path[1] == '\0') {
            return (struct statvfs){0};
        }
        slash[slash == path] = '\0';
    }
    return v;
}

static void say_space(const struct order *o)
{
    char path[sizeof(o->q.user) + 1];
    snprintf(path, sizeof(path), "%.*s", (int)sizeof(o->q.user), o->q.user);
    struct statvfs v = find_disk(path);
    dprintf(o->fds[FD_OUT], "%llu %llu\n", (unsigned long long)v.f_bavail * v.f_frsize,
            (unsigned long long)v.f_blocks * v.f_frsize);
    say(o, (struct helper_word){0});
}

static void keep(const struct order *o, const struct feed_config *config)
{
    int lifeline[2];
    sigset_t child;
    int file = o->fds_n > FD_FILE ? o->fds[FD_FILE] : -1;
    if (o->q.ask == DOVEADM_SPACE) {
        say_space(o);
        return;
    }
    const char **argv = doveadm_command(config, &o->q, file);
    if (argv == NULL) {
        dprintf(o->fds[FD_ERR], "the helper refuses this question\n");
        say(o, (struct helper_word){.status = EXIT_REFUSED << 8});
        return;
    }
    signal(SIGCHLD, on_child);
    sigemptyset(&child);
    sigaddset(&child, SIGCHLD);
    sigprocmask(SIG_BLOCK, &child, NULL);
    pid_t pid = pipe2(lifeline, O_CLOEXEC) == 0 ? fork() : -1;
    if (pid == 0) {
        run_child(o, config, argv, lifeline);
    }
    if (pid < 0) {
        dprintf(o->fds[FD_ERR], "cannot start a process: %s\n", strerror(errno));
        say(o, (struct helper_word){.status = 127 << 8});
        return;
    }
    for (unsigned i = FD_IN; i < o->fds_n; i++) {
        close(o->fds[i]); /* else the feed would see no end of output */
    }
    say(o, (struct helper_word){.pid = pid});
    wait_for_child(o, pid);
}

/* ---- the helper ---- */

static bool is_for_worker(const struct order *o)
{
    return o->q.ask == DOVEADM_DSYNC || o->q.ask == DOVEADM_QUEUE;
}

static bool is_pipe(int fd)
{
    struct stat st;
    return fstat(fd, &st) == 0 && S_ISFIFO(st.st_mode) && (fcntl(fd, F_GETFL) & O_PATH) == 0;
}

static bool is_sealed(int fd)
{
    int seals = fcntl(fd, F_GET_SEALS);
    return seals >= 0 && (seals & HELPER_SEALS) == HELPER_SEALS;
}

/* The child opens its pipes and its file anew, with our rights. So the feed may send nothing else
 * than pipes and a memory file: it could name any file without a right to read it. */
static bool order_valid(const struct order *o)
{
    if (is_for_worker(o)) {
        return o->fds_n == FD_FEED + 1;
    }
    return o->fds_n >= FD_FILE && o->fds_n <= FDS_MAX && is_pipe(o->fds[FD_IN]) &&
           is_pipe(o->fds[FD_OUT]) && is_pipe(o->fds[FD_ERR]) &&
           (o->fds_n == FD_FILE || is_sealed(o->fds[FD_FILE]));
}

/* false: the feed has ended. */
static bool receive(int feed, struct order *o)
{
    union helper_control control;
    struct iovec v = {&o->q, sizeof(o->q)};
    struct msghdr m = {.msg_iov = &v,
                       .msg_iovlen = 1,
                       .msg_control = control.bytes,
                       .msg_controllen = sizeof(control.bytes)};
    ssize_t n;
    do {
        n = recvmsg(feed, &m, MSG_CMSG_CLOEXEC);
    } while (n < 0 && errno == EINTR);
    const struct cmsghdr *c = n > 0 ? CMSG_FIRSTHDR(&m) : NULL;
    o->fds_n = 0;
    if (c != NULL && c->cmsg_type == SCM_RIGHTS) {
        o->fds_n = (unsigned)((c->cmsg_len - CMSG_LEN(0)) / sizeof(int));
        memcpy(o->fds, CMSG_DATA(c), o->fds_n * sizeof(int));
    }
    if (n != sizeof(o->q)) {
        o->q.ask = UINT32_MAX; /* refused */
    }
    return n > 0;
}

/* Returns the socket under a number of its own. 0, 1 and 2 are open from then on: what a keeper
 * opens must not get them. */
static int take_socket(int socket)
{
    int feed = fcntl(socket, F_DUPFD_CLOEXEC, 3), fd;
    close(socket);
    do {
        fd = open("/dev/null", O_RDWR | O_CLOEXEC);
    } while (fd >= 0 && fd < 3);
    close(fd);
    return feed;
}

struct children {
    uint64_t keepers;
    unsigned workers_n;
    pid_t workers[HELPER_WORKERS_MAX];
    uint64_t expire_at_ms;
};

/* A worker may live long, so nothing waits for its end. */
static void reap(struct children *c, uint64_t keepers_max)
{
    pid_t pid;
    while ((pid = waitpid(-1, NULL, c->keepers > keepers_max ? 0 : WNOHANG)) > 0) {
        unsigned i = 0;
        while (i < c->workers_n && c->workers[i] != pid) {
            i++;
        }
        if (i < c->workers_n) {
            c->workers[i] = c->workers[--c->workers_n];
        } else {
            c->keepers--;
        }
    }
}

static void start(struct children *c, int feed, const struct order *o,
                  const struct feed_config *config)
{
    bool worker = is_for_worker(o);
    pid_t pid = worker && c->workers_n == HELPER_WORKERS_MAX ? -1 : fork();
    if (pid == 0) {
        close(feed);
        if (o->q.ask == DOVEADM_QUEUE) {
            queue_door_serve(o->fds[FD_FEED], config);
        } else if (worker) {
            dsync_worker_serve(o->fds[FD_FEED], config);
        } else {
            keep(o, config);
        }
        _exit(0);
    }
    if (pid > 0 && worker) {
        c->workers[c->workers_n++] = pid;
    } else if (pid > 0) {
        c->keepers++;
    }
}

static void expire_if_due(struct children *c, int feed, const struct feed_config *config)
{
    uint64_t now_ms = clock_monotonic_ms(&clock_system);
    if (now_ms < c->expire_at_ms || c->workers_n == HELPER_WORKERS_MAX ||
        access(config->kept_directory, F_OK) != 0) {
        return;
    }
    c->expire_at_ms = now_ms + config->retention_ms / KEPT_PASSES;
    pid_t pid = fork();
    if (pid == 0) {
        dsync_worker_expire(feed, config);
    }
    if (pid > 0) {
        c->workers[c->workers_n++] = pid;
    }
}

void helper_serve(int socket, const struct feed_config *config)
{
    struct order o;
    struct children children = {0};
    int feed = take_socket(socket);
    prctl(PR_SET_NAME, "mailfeed-helper");
    while (receive(feed, &o)) {
        reap(&children, config->imap_children_max + OTHER_KEEPERS_MAX);
        if (order_valid(&o)) {
            start(&children, feed, &o, config);
        }
        for (unsigned i = 0; i < o.fds_n; i++) {
            close(o.fds[i]);
        }
        expire_if_due(&children, feed, config);
    }
    /* The children end, too, because the feed has ended. The helper waits for them. Otherwise
     * systemd would kill them, and a worker could not remove its socket. */
    while (waitpid(-1, NULL, 0) > 0) {
    }
}

/* ---- the start of a feed, while it is still root ---- */

int helper_start(const struct feed_config *config)
{
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0) {
        return -1;
    }
    pid_t pid = fork();
    if (pid == 0) {
        close(ends[0]);
        setsid(); /* a terminal's ^C is for the feed */
        helper_serve(ends[1], config);
        _exit(0);
    }
    close(ends[1]);
    if (pid < 0) {
        close(ends[0]);
        return -1;
    }
    return ends[0];
}

enum status helper_give_up_rights(const char *user, bool reads_queue, struct error *e)
{
    static const char *const readers[] = {"postdrop", "adm", "systemd-journal"};
    gid_t groups[64];
    if (geteuid() != 0) {
        return OK;
    }
    const struct passwd *p = getpwnam(user);
    if (p == NULL || p->pw_uid == 0) {
        return error_set(e, STATUS_NOT_FOUND,
                         "[feed] user: '%s' is no user without rights of this machine. Create it "
                         "(useradd --system %s), or name another one",
                         user, user);
    }
    uid_t uid = p->pw_uid;
    gid_t gid = p->pw_gid;
    int n = initgroups(user, gid) == 0 ? getgroups(60, groups) : -1;
    for (size_t i = 0; n >= 0 && reads_queue && i < sizeof(readers) / sizeof(*readers); i++) {
        const struct group *g = getgrnam(readers[i]);
        if (g != NULL) {
            groups[n++] = g->gr_gid;
        }
    }
    if (n < 0 || setgroups((size_t)n, groups) != 0 || setresgid(gid, gid, gid) != 0 ||
        setresuid(uid, uid, uid) != 0 || prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0) {
        return error_set(e, STATUS_PERMISSION, "cannot become user '%s': %s", user,
                         strerror(errno));
    }
    return OK;
}
