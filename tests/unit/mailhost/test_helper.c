/* How the helper's children end: real processes, the shell as doveadm. */
#include "mailhost/helper/helper.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "mailhost/dovecot/doveadm.h"
#include "mailhost/process/helper_client.h"
#include "tests/lib/check.h"

static char dir[] = "/tmp/mq-test-helper-XXXXXX";
static struct child child;
static struct feed_config config;
static uv_loop_t loop;
static unsigned ends;
static char said[32];

static void output(struct child *c, const uint8_t *data, size_t size)
{
    size_t n = strlen(said);
    (void)c;
    CHECK(n + size < sizeof(said));
    memcpy(said + n, data, size);
    said[n + size] = '\0';
}

static void ended(struct child *c)
{
    (void)c;
    ends++;
}

/* -c is followed by what the shell does. Like Dovecot's imap it works on at its end, whether by the
 * end of its input, by SIGTERM, or because nobody reads what it says. Returns when it has said its
 * pid. */
static void start_with(bool session, const char *work)
{
    struct buffer no_settings = {0};
    said[0] = '\0';
    ends = 0;
    config.pull_deadline_ms = 600000;
    config.imap_children_max = 1;
    snprintf(config.doveadm, sizeof(config.doveadm), "/bin/sh");
    snprintf(config.doveadm_config, sizeof(config.doveadm_config),
             "trap 'echo x >%s/end; exit' TERM PIPE; echo $$; %s read x; echo x >%s/end", dir, work,
             dir);
    child.output = output;
    child.ended = ended;
    CHECK_EQ(uv_loop_init(&loop), 0);
    config.helper = helper_start(&config);
    CHECK(config.helper >= 0);
    if (session) {
        CHECK_OK(doveadm_start_session(&child, &loop, &config, "anna", &no_settings));
    } else {
        CHECK_OK(doveadm_start(&child, &loop, &config, DOVEADM_STATUS, "anna", -1));
    }
    while (strchr(said, '\n') == NULL || child.pid == 0) {
        uv_run(&loop, UV_RUN_ONCE);
    }
    CHECK_EQ(child.pid, strtol(said, NULL, 10));
}

static void start(bool session)
{
    start_with(session, "");
}

static void finish(void)
{
    uv_run(&loop, UV_RUN_DEFAULT);
    CHECK_EQ(uv_loop_close(&loop), 0);
    CHECK_EQ(ends, 1u);
    close(config.helper);
}

static bool worked_at_its_end(void)
{
    char path[64];
    snprintf(path, sizeof(path), "%s/end", dir);
    return unlink(path) == 0;
}

/* The parent, or the group, of a process; 0 when it has ended. */
static pid_t stat_of(int64_t pid, bool parent)
{
    char path[64], state = 'Z';
    int numbers[2] = {0};
    snprintf(path, sizeof(path), "/proc/%lld/stat", (long long)pid);
    FILE *f = fopen(path, "r");
    if (f == NULL) {
        return 0;
    }
    int n = fscanf(f, "%*d (%*[^)]) %c %d %d", &state, &numbers[0], &numbers[1]);
    CHECK(n == 3 || (n == EOF && errno == ESRCH)); /* it may end while the file is open */
    fclose(f);
    return state == 'Z' || state == 'X' ? 0 : numbers[parent ? 0 : 1];
}

static void wait_until_gone(int64_t pid)
{
    for (int i = 0; i < 6000 && stat_of(pid, false) != 0; i++) {
        usleep(10000);
    }
    CHECK_EQ(stat_of(pid, false), 0);
}

static void a_session_that_is_ended_does_nothing_at_its_end(void)
{
    start(true);
    child_kill(&child);
    finish();
    CHECK_EQ(child.signal, SIGKILL);
    CHECK(!worked_at_its_end());
    start(false); /* any other child may */
    child_kill(&child);
    finish();
    CHECK(worked_at_its_end());
}

static void a_session_is_not_killed_while_its_lock_file_is_empty(void)
{
    char work[128], lock[64];
    struct stat st;
    snprintf(lock, sizeof(lock), "%s/lock", dir);
    snprintf(work, sizeof(work), "{ while [ $((i+=1)) -lt 20000 ]; do :; done; echo $$; } >%s;",
             lock);
    start_with(true, work);
    child_kill(&child);
    finish();
    CHECK_EQ(child.signal, SIGKILL);
    CHECK(stat(lock, &st) == 0 && st.st_size > 0);
    CHECK_EQ(unlink(lock), 0);
}

static void a_session_ends_with_its_keeper(void)
{
    start(true);
    CHECK_EQ(kill(stat_of(child.pid, true), SIGKILL), 0);
    finish();
    CHECK_EQ(child.signal, SIGKILL);
    wait_until_gone(child.pid);
    CHECK(!worked_at_its_end());
}

static void a_session_ends_with_the_feed(void)
{
    int pids[2];
    int64_t pid;
    CHECK_EQ(pipe(pids), 0);
    pid_t feed = fork();
    CHECK(feed >= 0);
    if (feed == 0) {
        start(true);
        CHECK_EQ(write(pids[1], &child.pid, sizeof(child.pid)), (ssize_t)sizeof(child.pid));
        pause();
    }
    CHECK_EQ(read(pids[0], &pid, sizeof(pid)), (ssize_t)sizeof(pid));
    close(pids[0]);
    close(pids[1]);
    CHECK(stat_of(pid, false) != 0);
    CHECK_EQ(kill(feed, SIGKILL), 0);
    CHECK_EQ(waitpid(feed, NULL, 0), feed);
    wait_until_gone(pid);
    CHECK(!worked_at_its_end());
}

/* Sends a question as a feed would that somebody else has taken over. */
static bool takes(const int pipes[3], int file)
{
    struct doveadm_question q = {.ask = DOVEADM_STATUS_ALL};
    struct helper_word word;
    int helper = helper_start(&config);
    int keeper = helper_send(helper, &q, pipes, file);
    bool taken = keeper >= 0 && recv(keeper, &word, sizeof(word), 0) == sizeof(word);
    close(keeper);
    close(helper);
    return taken;
}

/* doveadm would open it anew, as root. */
static void no_file_is_read_that_the_feed_may_not_read(void)
{
    int pipes[3];
    for (int i = 0; i < 3; i++) {
        int ends_of[2];
        CHECK_EQ(pipe2(ends_of, O_CLOEXEC), 0);
        pipes[i] = ends_of[i == 0 ? 0 : 1];
    }
    snprintf(config.doveadm, sizeof(config.doveadm), "/bin/true");
    int users = memfd_create("users", MFD_CLOEXEC | MFD_ALLOW_SEALING);
    CHECK(!takes(pipes, users)); /* it could still become another one */
    CHECK_EQ(fcntl(users, F_ADD_SEALS, HELPER_SEALS), 0);
    CHECK(takes(pipes, users));
    int secret = open("/etc/passwd", O_PATH | O_CLOEXEC);
    CHECK(!takes(pipes, secret));
    pipes[0] = secret;
    CHECK(!takes(pipes, users));
}

/* The kernel rounds the room for them up, and has written one behind it. */
static void more_files_than_a_question_has_are_refused(void)
{
    int ends_of[2], keeper[2], pipes[2];
    struct doveadm_question q = {.ask = DOVEADM_STATUS_ALL};
    struct helper_word word;
    union {
        struct cmsghdr header;
        char bytes[CMSG_SPACE(6 * sizeof(int))];
    } control = {.header = {CMSG_LEN(6 * sizeof(int)), SOL_SOCKET, SCM_RIGHTS}};
    struct iovec v = {&q, sizeof(q)};
    struct msghdr m = {.msg_iov = &v,
                       .msg_iovlen = 1,
                       .msg_control = control.bytes,
                       .msg_controllen = sizeof(control.bytes)};
    snprintf(config.doveadm, sizeof(config.doveadm), "/bin/true");
    int helper = helper_start(&config); /* first: it has none of our descriptors */
    int users = memfd_create("users", MFD_CLOEXEC | MFD_ALLOW_SEALING);
    CHECK_EQ(fcntl(users, F_ADD_SEALS, HELPER_SEALS), 0);
    CHECK_EQ(socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, keeper), 0);
    CHECK_EQ(pipe2(pipes, O_CLOEXEC), 0);
    CHECK_EQ(pipe2(ends_of, O_CLOEXEC), 0);
    int fds[6] = {keeper[1], pipes[0], pipes[1], ends_of[1], users, users};
    memcpy(CMSG_DATA(&control.header), fds, sizeof(fds));
    CHECK_EQ(sendmsg(helper, &m, 0), (ssize_t)sizeof(q));
    close(keeper[1]);
    CHECK_EQ(recv(keeper[0], &word, sizeof(word), 0), 0);
    CHECK(!helper_ended(helper));
    close(keeper[0]);
    close(helper);
}

/* The program has ended, and another one still writes to its output. */
static void output_that_is_not_read_to_its_end_is_not_whole(void)
{
    static const char *const argv[] = {"/bin/sh", "-c", "{ echo late; exec sleep 60; } & exit 0",
                                       NULL};
    int fd, unread = 0;
    ends = 0;
    said[0] = '\0';
    child.output = output;
    child.ended = ended;
    CHECK_EQ(uv_loop_init(&loop), 0);
    CHECK_OK(child_start(&child, &loop, argv, 600000));
    child_pause(&child); /* the loop stands still */
    while (child.state == CHILD_RUNS) {
        uv_run(&loop, UV_RUN_ONCE);
    }
    CHECK_EQ(uv_fileno((uv_handle_t *)&child.out, &fd), 0);
    while (unread == 0) {
        CHECK_EQ(ioctl(fd, FIONREAD, &unread), 0);
    }
    int64_t group = child.pid;
    child_resume(&child);
    CHECK_EQ(uv_timer_start(&child.timer, child.timer.timer_cb, 0, 0), 0); /* time passes */
    uv_run(&loop, UV_RUN_DEFAULT);
    CHECK_EQ(uv_loop_close(&loop), 0);
    CHECK_EQ(ends, 1u);
    CHECK_STR_EQ(said, "");
    CHECK_EQ(child.exit_status, 0);
    CHECK(!child_succeeded(&child));
    CHECK_EQ(kill((pid_t)-group, SIGKILL), 0);
}

static void the_free_space_is_known_where_nothing_is_yet(void)
{
    char path[64];
    snprintf(path, sizeof(path), "%s/anna/Maildir", dir);
    said[0] = '\0';
    ends = 0;
    CHECK_EQ(uv_loop_init(&loop), 0);
    config.helper = helper_start(&config);
    CHECK_OK(doveadm_start(&child, &loop, &config, DOVEADM_SPACE, path, -1));
    finish();
    CHECK(child_succeeded(&child));
    CHECK(strtoull(said, NULL, 10) > 0);
}

CHECK_MAIN
{
    CHECK(mkdtemp(dir) != NULL);
    RUN(a_session_that_is_ended_does_nothing_at_its_end);
    RUN(a_session_is_not_killed_while_its_lock_file_is_empty);
    RUN(a_session_ends_with_its_keeper);
    RUN(a_session_ends_with_the_feed);
    RUN(no_file_is_read_that_the_feed_may_not_read);
    RUN(more_files_than_a_question_has_are_refused);
    RUN(output_that_is_not_read_to_its_end_is_not_whole);
    RUN(the_free_space_is_known_where_nothing_is_yet);
    rmdir(dir);
}
