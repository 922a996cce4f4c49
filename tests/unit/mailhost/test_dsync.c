/* One end of a run of dsync. The test plays Dovecot: it listens where doveadm-server does, and
 * connects as dsync would. Helper and workers are real. */
#include "mailhost/dovecot/dsync.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>

#include "mailhost/helper/doveadm_server.h"
#include "mailhost/process/helper_client.h"
#include "tests/lib/check.h"

#define HELLO        "VERSION\tdoveadm-server\t1\t0\n"
#define GREETING     "\n+\nVERSION\tdsync\t"
#define USER_COMMAND "user\t-f\tuser\tanna\n"
#define COPY_COMMAND "dsync-server\t-uanna\t-T\t60\n"
/* States of one mailbox, up to these MODSEQs. */
#define STATE_5 "AQAAABEREREREREREREREREREREHAAAAAwAAAAUAAAAAAAAAAAAAAAAAAAADAAAAqsyh4Q=="
#define STATE_6 "AQAAABEREREREREREREREREREREHAAAAAwAAAAYAAAAAAAAAAAAAAAAAAAADAAAAYIEITg=="

static char dir[] = "/tmp/mq-test-dsync-XXXXXX";
static struct feed_config config;
static struct dsync dsync;
static uv_loop_t loop;
static int server; /* Dovecot's socket */
static unsigned opens, ends, drains, closes;
static char got[64];
static size_t got_n;

static void opened(struct dsync *d)
{
    (void)d;
    opens++;
}

static void data(struct dsync *d, const uint8_t *from, size_t size)
{
    (void)d;
    CHECK(got_n + size < sizeof(got));
    memcpy(got + got_n, from, size);
    got_n += size;
    got[got_n] = '\0';
}

static void drained(struct dsync *d)
{
    (void)d;
    drains++;
}

static void ended(struct dsync *d)
{
    (void)d;
    ends++;
}

static void closed(struct dsync *d)
{
    (void)d;
    closes++;
}

/* ---- Dovecot ---- */

static struct sockaddr_un address_of(const char *path)
{
    struct sockaddr_un a = {.sun_family = AF_UNIX};
    CHECK(strlen(path) < sizeof(a.sun_path));
    memcpy(a.sun_path, path, strlen(path));
    return a;
}

static void says(int fd, const char *text)
{
    CHECK_EQ(send(fd, text, strlen(text), MSG_NOSIGNAL), (ssize_t)strlen(text));
}

/* So that the other side sees each byte alone. */
static void says_slowly(int fd, const char *text)
{
    for (const char *at = text; *at != '\0'; at++) {
        CHECK_EQ(send(fd, at, 1, MSG_NOSIGNAL), 1);
        usleep(1000);
    }
}

/* As recv. The feed goes on meanwhile. */
static ssize_t hears_some(int fd, char *text, size_t size)
{
    ssize_t n;
    while ((n = recv(fd, text, size, MSG_DONTWAIT)) < 0 && errno == EAGAIN) {
        uv_run(&loop, UV_RUN_NOWAIT);
        usleep(200);
    }
    return n;
}

static void hears(int fd, const char *expected)
{
    char text[1024] = "";
    for (size_t n = 0; n < strlen(expected);) {
        ssize_t more = hears_some(fd, text + n, strlen(expected) - n);
        CHECK(more > 0);
        n += (size_t)more;
    }
    CHECK_STR_EQ(text, expected);
}

/* A worker asks once whose name it is. */
static void hears_copy_command(int fd)
{
    char next;
    hears(fd, "\tanna\t");
    CHECK_EQ(recv(fd, &next, 1, MSG_PEEK), 1);
    if (next == 'u') {
        hears(fd, USER_COMMAND);
        says(fd, "{\"anna\":{}}\n+\n");
        hears(fd, "\tanna\t");
    }
    hears(fd, COPY_COMMAND);
}

/* Also of what it has not read. */
static void hears_end(int fd)
{
    char text[512];
    while (hears_some(fd, text, sizeof(text)) > 0) {
    }
    close(fd);
}

static int connected(void)
{
    int fd = accept(server, NULL, NULL);
    CHECK(fd >= 0);
    hears(fd, HELLO);
    says(fd, "+\n");
    return fd;
}

/* Each run at home begins so. */
static void lists(int fd)
{
    hears(fd, "\tanna\tmailbox status\t--\thighestmodseq guid\t*\n");
    says(fd, "INBOX\t5\t11111111111111111111111111111111\t\n+\n");
}

/* Reads the command of a run at home. Returns Dovecot's connection to the address that it names. */
static int dials(int fd, const char *user, const char *state)
{
    char expected[512], path[128] = "";
    snprintf(expected, sizeof(expected),
             "\t%s\tsync\t-1\t-T\t60\t-x\t*mailquorum-work-*\t-s\t%s%s\ttcp:", user, state,
             state[0] == '\0' ? "\t-f" : "");
    hears(fd, expected);
    for (size_t n = 0; n == 0 || path[n - 1] != '\n'; n++) {
        CHECK(n < sizeof(path) - 1 && recv(fd, path + n, 1, 0) == 1);
    }
    path[strlen(path) - 1] = '\0';
    struct sockaddr_un a = address_of(path);
    int stream = socket(AF_UNIX, SOCK_STREAM, 0);
    CHECK_EQ(connect(stream, (struct sockaddr *)&a, sizeof(a)), 0);
    says(stream, "VERSION\tdoveadm-server\t1\t2\n");
    hears(stream, "+\n");
    says(stream, "\tanna\tdsync-server\t-uanna\n");
    return stream;
}

/* ---- the feed ---- */

static void until(const unsigned *count, unsigned n)
{
    while (*count < n) {
        CHECK(uv_run(&loop, UV_RUN_ONCE) != 0 || *count >= n);
    }
    CHECK_EQ(*count, n);
}

static void until_ended(enum dsync_end end, const char *why)
{
    until(&ends, ends + 1);
    CHECK_EQ(dsync.end, end);
    if (why != NULL) {
        CHECK_STR_EQ(dsync.why, why);
    }
}

static void until_got(const char *text)
{
    while (got_n < strlen(text)) {
        uv_run(&loop, UV_RUN_ONCE);
    }
    CHECK_STR_EQ(got, text);
    got_n = 0;
}

static void start_home(const char *state)
{
    struct bytes s = {(const uint8_t *)state, strlen(state)};
    CHECK_OK(dsync_start_home(&dsync, "anna", s));
}

/* A run at the copy, until the feed has the stream. */
static int stream_of_copy(void)
{
    unsigned n = opens;
    CHECK_OK(dsync_start(&dsync, DSYNC_COPY, "anna", NULL, NULL));
    int fd = connected();
    hears_copy_command(fd);
    says(fd, GREETING);
    until(&opens, n + 1);
    until_got(GREETING);
    return fd;
}

/* A run at home, until the feed has the stream. */
static int stream_of_home(int fd, const char *state)
{
    unsigned n = opens;
    lists(fd);
    int stream = dials(fd, "anna", state);
    until(&opens, n + 1);
    return stream;
}

/* The helper keeps its deadline. The feed waits longer. */
static void begin_with(uint64_t helper_deadline_ms)
{
    opens = ends = drains = closes = 0;
    got_n = 0;
    config.pull_deadline_ms = helper_deadline_ms;
    CHECK_EQ(uv_loop_init(&loop), 0);
    config.helper = helper_start(&config);
    CHECK(config.helper >= 0);
    config.pull_deadline_ms = 60000;
    dsync_init(&dsync, &loop, &config);
}

static void begin(void)
{
    begin_with(60000);
}

/* Then nothing is left of the run: rmdir() would fail at the end of the program. */
static void finish(void)
{
    dsync_close(&dsync, closed);
    until(&closes, 1);
    CHECK_EQ(uv_run(&loop, UV_RUN_DEFAULT), 0);
    CHECK_EQ(uv_loop_close(&loop), 0);
    close(config.helper);
}

/* ---- what must hold ---- */

static void home_keeps_its_connection_and_gives_each_run_the_state_of_the_last(void)
{
    begin();
    start_home("");
    int fd = connected();
    int stream = stream_of_home(fd, "");
    says(stream, "mail");
    until_got("mail");
    CHECK_OK(dsync_write(&dsync, "\n+\nthanks", 9));
    until(&drains, 1);
    hears(stream, "\n+\nthanks");
    says(fd, STATE_5 "\t\n+\n"); /* the answer may come before the end of the stream */
    says(stream, "last");
    close(stream);
    until_ended(DSYNC_OK, "");
    CHECK_STR_EQ(got, "last");
    CHECK_EQ(dsync.state.size, strlen(STATE_5));
    CHECK_MEM_EQ(dsync.state.data, STATE_5, strlen(STATE_5));

    start_home(STATE_5);
    stream = stream_of_home(fd, STATE_5);
    close(stream);
    says_slowly(fd, STATE_6 "\t\n+\n"); /* this is more than the listing had */
    until_ended(DSYNC_OK, "");
    CHECK_MEM_EQ(dsync.state.data, STATE_5, strlen(STATE_5));
    finish();
    CHECK_EQ(recv(fd, got, 1, 0), 0); /* its worker has ended */
    close(fd);
}

static void a_copy_has_a_new_connection_for_each_run(void)
{
    begin();
    for (int i = 0; i < 2; i++) {
        int fd = stream_of_copy();
        CHECK_OK(dsync_write(&dsync, "mail", 4));
        dsync_finish(&dsync);
        CHECK_EQ(dsync_write(&dsync, "mail", 4), STATUS_CLOSED);
        hears(fd, "mail");
        hears_end(fd);
        until_ended(DSYNC_OK, "");
    }
    finish();
}

static void no_run_writes_into_the_mail_of_another_name(void)
{
    begin();
    CHECK_OK(dsync_start(&dsync, DSYNC_COPY, "anna", NULL, NULL));
    int fd = connected();
    hears(fd, "\tanna\t" USER_COMMAND);
    says(fd, "{\"anna\":{\"user\":\"anna@example.org\"}}\n+\n");
    until_ended(DSYNC_FAILED, "Dovecot takes this name for that of anna@example.org");
    close(fd);
    finish();
}

/* Dovecot answers a command with + and then reads the next one. */
static void the_feed_gets_no_connection_that_takes_commands(void)
{
    begin();
    CHECK_OK(dsync_start(&dsync, DSYNC_COPY, "anna", NULL, NULL));
    int fd = connected();
    hears_copy_command(fd);
    says_slowly(fd, "\n+\nVERSION\tdsyn");
    uv_run(&loop, UV_RUN_NOWAIT);
    CHECK_EQ(opens, 0u);
    close(fd);
    until_ended(DSYNC_FAILED, "Dovecot has closed the connection. Its log may say why");
    CHECK_EQ(opens, 0u);
    finish();
}

static void each_answer_of_dovecot_has_its_end(void)
{
    static const struct {
        const char *answer;
        enum dsync_end end;
        const char *why;
    } cases[] = {
        {"\n-NOUSER\n", DSYNC_NO_USER, "Dovecot does not know this user"},
        {"\n-CHANGED\n", DSYNC_AGAIN, "mailboxes have changed during the run"},
        {"\n-UNKNOWN\n", DSYNC_AGAIN, "mailboxes have changed during the run"},
        {"\n-TEMPFAIL\n", DSYNC_FAILED, "Dovecot ended the run with TEMPFAIL. Its log says why"},
        {"\n-REFERRAL a.far.example\n", DSYNC_FAILED,
         "Dovecot ended the run with REFERRAL a.far.example. Its log says why"},
    };
    begin();
    start_home("");
    int fd = connected();
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        int stream = stream_of_home(fd, "");
        close(stream);
        says(fd, "QUJD\t");
        says(fd, cases[i].answer);
        until_ended(cases[i].end, cases[i].why);
        CHECK_EQ(dsync.state.size, 0u);

        CHECK_OK(dsync_start(&dsync, DSYNC_COPY, "anna", NULL, NULL));
        hears_copy_command(fd);
        says_slowly(fd, cases[i].answer);
        until_ended(cases[i].end, cases[i].why);
        close(fd);
        dsync_prepare(&dsync); /* the next order comes while the worker waits for Dovecot */
        start_home("");
        fd = connected();
    }
    lists(fd);
    hears(fd, "\tanna\tsync\t");
    says(fd, "\n-NOUSER\n"); /* without any stream */
    until_ended(DSYNC_NO_USER, NULL);
    finish();
    close(fd);
}

static void a_dovecot_that_is_gone_is_found_again(void)
{
    char path[64], moved[64];
    snprintf(path, sizeof(path), "%s/doveadm-server", dir);
    snprintf(moved, sizeof(moved), "%s/moved", dir);
    begin();
    CHECK_EQ(rename(path, moved), 0);
    start_home("");
    until_ended(DSYNC_FAILED, NULL);
    CHECK(strstr(dsync.why, "cannot connect to Dovecot at ") == dsync.why);
    CHECK_EQ(rename(moved, path), 0);
    start_home("");
    int fd = connected();
    close(fd);
    until_ended(DSYNC_FAILED, NULL);
    start_home("");
    fd = connected();
    close(stream_of_home(fd, ""));
    says(fd, "QUJD\t\n+\n");
    until_ended(DSYNC_OK, "");
    close(fd); /* a restart between two runs */
    usleep(50000);
    start_home("");
    fd = connected();
    finish();
    close(fd);
}

/* Otherwise the run would succeed, and the probe would stay in the user's folders for good. */
static void a_step_that_dovecot_has_missed_fails_the_whole_task(void)
{
    begin();
    dsync.tidy = TIDY_PROBE;
    start_home("");
    int fd = connected();
    hears(fd, "\tanna\tmailbox list\t--\t" WORK_FOLDER "probe-%\n");
    close(fd);
    until_ended(DSYNC_FAILED, "Dovecot has closed the connection. Its log may say why");
    finish();
}

static void a_task_fails_if_doveadm_once_did_not_name_the_sockets(void)
{
    struct feed_config before = config;
    char mark[64];
    snprintf(mark, sizeof(mark), "%s/failed", dir);
    snprintf(config.doveadm_config, sizeof(config.doveadm_config), "mkdir %s || echo %s", mark,
             dir);
    begin();
    dsync.tidy = TIDY_PROBE;
    start_home("");
    while (ends == 0) {
        CHECK_EQ(poll(&(struct pollfd){server, POLLIN, 0}, 1, 1), 0);
        uv_run(&loop, UV_RUN_NOWAIT);
    }
    CHECK(strstr(dsync.why, "does not say where Dovecot's sockets are") != NULL);
    finish();
    CHECK_EQ(rmdir(mark), 0);
    config = before;
}

static void a_connection_serves_only_so_many_commands(void)
{
    begin();
    for (int round = 0; round < 2; round++) {
        int fd = -1;
        for (unsigned i = 0; i < SERVER_COMMANDS_MAX; i++) {
            CHECK_OK(dsync_start(&dsync, DSYNC_OWN, "anna", NULL, NULL));
            fd = fd < 0 ? connected() : fd;
            hears(fd, "\tanna\tmailbox list\t--\t*\n");
            says(fd, "\n+\n");
            until_ended(DSYNC_OK, "");
        }
        hears_end(fd);
    }
    finish();
}

/* One order for all users would miss its deadline in each sweep. */
static void a_slow_dovecot_is_asked_for_some_more_paths_in_each_order(void)
{
    int fd = -1;
    config.users_max = 2;
    begin_with(3000);
    for (const char *const *user = WORDS("\tanna", "\tli"); *user != NULL; user++) {
        CHECK_OK(dsync_start(&dsync, DSYNC_STAMPS, "anna", NULL, "1 0 anna\n1 0 li\n"));
        fd = fd < 0 ? connected() : fd;
        hears(fd, *user);
        hears(fd, "\tmailbox path\t-t\tmailbox\t--\t" WORK_FOLDER "stamp\n");
        sleep(1);
        says(fd, "\n+\n");
        until_ended(DSYNC_OK, "");
        CHECK(!uv_is_active((uv_handle_t *)&dsync.timer)); /* this worker stays when it is idle */
    }
    close(fd);
    finish();
}

static void a_silent_dovecot_ends_a_run_at_each_step(void)
{
    for (int step = 0; step < 4; step++) {
        int stream = -1;
        begin();
        start_home("");
        int fd = step == 0 ? accept(server, NULL, NULL) : connected();
        if (step > 1) {
            stream = stream_of_home(fd, "");
        }
        if (step > 2) {
            close(stream);
        }
        config.pull_deadline_ms = 20;
        uv_timer_start(&dsync.timer, dsync.timer.timer_cb, 20, 0);
        until_ended(DSYNC_FAILED, "Dovecot does not answer");
        hears_end(fd);
        if (step == 2) {
            hears_end(stream);
        }
        finish();
    }
}

static void a_canceled_run_ends_when_dovecot_has_ended_it(void)
{
    begin();
    start_home("");
    int fd = connected();
    dsync_cancel(&dsync);
    until_ended(DSYNC_FAILED, "canceled");
    hears_end(fd);

    start_home("");
    fd = connected();
    int stream = stream_of_home(fd, "");
    dsync_pause(&dsync);
    CHECK_OK(dsync_write(&dsync, "X\n", 2));
    dsync_cancel(&dsync);
    dsync_cancel(&dsync);
    says(stream, "too late");
    hears(stream, "X\n");
    CHECK_EQ(hears_some(stream, got, 1), 0);
    uv_run(&loop, UV_RUN_NOWAIT);
    CHECK_EQ(ends, 1u);
    close(stream);
    says(fd, "QUJD\t\n+\n");
    until_ended(DSYNC_FAILED, "canceled");
    CHECK_EQ(got_n, 0u);
    CHECK_EQ(dsync.state.size, 0u);

    start_home(""); /* the connection is still good */
    close(stream_of_home(fd, ""));
    while (dsync.phase != DSYNC_AWAITS_RESULT) {
        uv_run(&loop, UV_RUN_ONCE);
    }
    dsync_cancel(&dsync);
    says(fd, "\n-TEMPFAIL\n");
    until_ended(DSYNC_FAILED, "canceled");
    finish();
    close(fd);
}

/* fd: its connection to Dovecot */
static void kill_worker(int fd)
{
    struct ucred worker;
    socklen_t size = sizeof(worker);
    CHECK_EQ(getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &worker, &size), 0);
    CHECK_EQ(kill(worker.pid, SIGKILL), 0);
    while (!helper_ended(dsync.worker)) {
        usleep(1000);
    }
}

static void a_worker_that_dies_is_replaced(void)
{
    begin();
    start_home("");
    int fd = connected();
    int stream = stream_of_home(fd, "");
    kill_worker(fd);
    until_ended(DSYNC_FAILED, "the helper's worker has ended");
    hears_end(stream);
    close(fd);

    start_home("");
    fd = connected();
    stream = stream_of_home(fd, "");
    says(fd, "QUJD\t\n+\n");
    while (dsync.phase != DSYNC_AWAITS_STREAM) {
        uv_run(&loop, UV_RUN_ONCE);
    }
    kill_worker(fd);
    says(stream, "last"); /* its part was done */
    until_got("last");
    close(stream);
    until_ended(DSYNC_OK, "");
    close(fd);

    fd = stream_of_copy();
    kill_worker(fd);
    says(fd, "mail");
    until_got("mail");
    close(fd);
    until_ended(DSYNC_OK, "");
    close(stream_of_copy());
    finish();
}

static void an_idle_worker_ends_and_the_next_run_has_a_new_one(void)
{
    begin();
    for (int round = 0; round < 2; round++) {
        start_home("");
        int fd = connected();
        close(stream_of_home(fd, ""));
        says(fd, "QUJD\t\n+\n");
        until_ended(DSYNC_OK, "");
        CHECK(uv_is_active((uv_handle_t *)&dsync.timer));
        uv_timer_start(&dsync.timer, dsync.timer.timer_cb, 0, 0);
        hears_end(fd);
        CHECK_EQ(dsync.worker, -1);
    }
    CHECK_EQ(ends, 2u);
    finish();
}

static void a_slow_side_makes_the_other_wait(void)
{
    static uint8_t much[DSYNC_QUEUE_MAX + 1];
    begin();
    int fd = stream_of_copy();
    CHECK_EQ(dsync_write(&dsync, much, sizeof(much)), STATUS_OK);
    CHECK_EQ(dsync_write(&dsync, much, sizeof(much)), STATUS_FULL);
    CHECK(dsync_queued(&dsync) > 0);
    for (size_t n = 0; n < sizeof(much);) {
        ssize_t taken = hears_some(fd, (char *)much, sizeof(much));
        CHECK(taken > 0);
        n += (size_t)taken;
    }
    until(&drains, 1);
    dsync_pause(&dsync);
    says(fd, "mail");
    uv_run(&loop, UV_RUN_NOWAIT);
    CHECK_EQ(got_n, 0u);
    dsync_resume(&dsync);
    until_got("mail");
    CHECK_EQ(shutdown(fd, SHUT_RD), 0); /* Dovecot reads no more */
    CHECK_OK(dsync_write(&dsync, much, 1));
    until(&drains, 2);
    CHECK_EQ(dsync_write(&dsync, much, 1), STATUS_CLOSED);
    close(fd);
    until_ended(DSYNC_OK, "");
    finish();
}

static void a_state_that_is_too_big_is_left_out(void)
{
    static char big[DSYNC_STATE_MAX + 2];
    memset(big, 'A', sizeof(big) - 1);
    begin();
    start_home(big);
    int fd = connected();
    close(stream_of_home(fd, ""));
    for (size_t n = 0; n < sizeof(big) - 1;) {
        ssize_t sent = send(fd, big, sizeof(big) - 1 - n, MSG_NOSIGNAL);
        CHECK(sent > 0);
        n += (size_t)sent;
    }
    says(fd, "\t\n+\n");
    until_ended(DSYNC_OK, "");
    CHECK_EQ(dsync.state.size, 0u);
    big[DSYNC_STATE_MAX] = '\0'; /* the biggest one */
    start_home(big);
    lists(fd);
    for (size_t n = 0; n < DSYNC_STATE_MAX;) {
        ssize_t heard = recv(fd, big, DSYNC_STATE_MAX, 0);
        CHECK(heard > 0);
        n += (size_t)heard;
    }
    finish();
    close(fd);
}

/* Sends an order as a feed would that somebody else has taken over. */
static bool worker_takes(const char *user, size_t user_n, const char *state)
{
    struct dsync_order order = {.task = DSYNC_HOME};
    struct iovec v[] = {{&order, sizeof(order)}, {(void *)state, strlen(state)}};
    struct msghdr m = {.msg_iov = v, .msg_iovlen = 2};
    struct dsync_word word;
    int worker = helper_send_for_worker(config.helper, DOVEADM_DSYNC);
    memcpy(order.user, user, user_n);
    CHECK(sendmsg(worker, &m, 0) > 0);
    CHECK(recv(worker, &word, sizeof(word), 0) == sizeof(word));
    CHECK_EQ(word.end, DSYNC_FAILED);
    close(worker);
    int fd = accept4(server, NULL, NULL, SOCK_NONBLOCK);
    close(fd);
    return fd >= 0;
}

static void nobody_can_smuggle_a_command(void)
{
    static const char *const users[] = {"", "-A", "*", "a\tb", "a\nb", "a\001tb", " a", "a\xff"};
    static const char *const states[] = {"QUJD\tx", "QUJD\n", "QU JD", "-", "\001t"};
    char endless[USER_NAME_MAX + 1];
    memset(endless, 'a', sizeof(endless));
    begin();
    fcntl(server, F_SETFL, O_NONBLOCK);
    for (size_t i = 0; i < sizeof(users) / sizeof(*users); i++) {
        CHECK_EQ(dsync_start(&dsync, DSYNC_COPY, users[i], NULL, NULL), STATUS_INVALID);
        CHECK(!worker_takes(users[i], strlen(users[i]), ""));
    }
    for (size_t i = 0; i < sizeof(states) / sizeof(*states); i++) {
        CHECK(!worker_takes("anna", 4, states[i]));
    }
    CHECK(!worker_takes(endless, sizeof(endless), ""));
    fcntl(server, F_SETFL, 0);
    finish();
}

static void new_numbers_are_one_command_whatever_the_mailbox_is_called(void)
{
    begin();
    CHECK_OK(dsync_start_raise(&dsync, "anna", "-a\tb\n\001", 5000, 900));
    int fd = connected();
    hears(fd,
          "\tanna\tmailbox update\t--min-next-uid\t5000\t--min-highest-modseq\t900\t--\t"
          "-a\001tb\001n\0011\n");
    says(fd, "\n+\n");
    until_ended(DSYNC_OK, NULL);
    CHECK_OK(dsync_start_raise(&dsync, "anna", "Work", 1, 1)); /* by the same connection */
    hears(fd, "\tanna\tmailbox update\t--min-next-uid\t1\t--min-highest-modseq\t1\t--\tWork\n");
    says(fd, "\n-NOTFOUND\n");
    until_ended(DSYNC_FAILED, NULL);
    close(fd);
    finish();
}

static void removes_the_folder(int fd)
{
    hears(fd, "\tanna\tmailbox list\t--\t" WORK_REJOIN "%\n");
    says(fd, WORK_REJOIN "\t\n+\n");
    hears(fd, "\tanna\tmailbox delete\t--\t" WORK_REJOIN "\n");
    says(fd, "\n+\n");
}

static void finds(int fd, const char *name)
{
    hears(fd, "\tanna\tmailbox status\tguid\t*\t*\n");
    says(fd, name);
    says(fd, "\t11111111111111111111111111111111\t\n+\n");
}

/* Stranded mail passes through a folder of its own (stranded.h). */
static void stranded_mail_is_collected_pulled_and_moved_by_fixed_commands(void)
{
    struct dsync_mailbox inbox = {0};
    memset(&inbox.guid, 0x11, sizeof(inbox.guid));
    inbox.source = inbox.guid;
    begin();
    CHECK_OK(dsync_start(&dsync, DSYNC_LEND, "anna", &inbox, "5:7,9"));
    int fd = connected();
    removes_the_folder(fd);
    hears(fd, "\tanna\tmailbox create\t--\tmailquorum-work-rejoin\n");
    says(fd, "\n+\n");
    hears(fd,
          "\tanna\tcopy\t--\tmailquorum-work-rejoin\tmailbox-guid\t11111111111111111111111111111111"
          "\tuid\t5:7,9\n");
    says(fd, "\n+\n");
    until_ended(DSYNC_OK, NULL);
    CHECK_OK(dsync_start(&dsync, DSYNC_KEEP, "anna", &inbox, "1:4"));
    finds(fd, "-a\001tb");
    hears(fd, "\tanna\tmove\t--\t-a\001tb\tmailbox\tmailquorum-work-rejoin\tuid\t1:4\n");
    says(fd, "\n+\n");
    removes_the_folder(fd);
    until_ended(DSYNC_OK, NULL);
    CHECK_OK(dsync_start(&dsync, DSYNC_KEEP, "anna", &inbox,
                         "1:4")); /* the folder stays if this fails */
    finds(fd, "Work");
    hears(fd, "\tanna\tmove\t--\tWork\tmailbox\tmailquorum-work-rejoin\tuid\t1:4\n");
    says(fd, "\n-NOTFOUND\n");
    until_ended(DSYNC_FAILED, NULL);
    CHECK_OK(dsync_start(&dsync, DSYNC_PULL, "anna", NULL, NULL));
    removes_the_folder(fd);
    hears(fd, "\tanna\tsync\t-1\t-T\t60\t-R\t-m\tmailquorum-work-rejoin\t-s\t\ttcp:");
    close(fd);
    until_ended(DSYNC_FAILED, NULL);
    CHECK_OK(dsync_start(&dsync, DSYNC_PUSH, "anna", &inbox, NULL));
    fd = connected();
    hears(fd, "\tanna\tsync\t-1\t-T\t60\t-f\t-g\t11111111111111111111111111111111\t-s\t\ttcp:");
    close(fd);
    until_ended(DSYNC_FAILED, NULL);
    CHECK_OK(dsync_start(&dsync, DSYNC_LEND, "anna", &inbox, "1\tall"));
    until_ended(DSYNC_FAILED, "the helper refuses this order");
    CHECK_OK(dsync_start(&dsync, DSYNC_KEEP, "anna", &inbox, "all"));
    until_ended(DSYNC_FAILED, "the helper refuses this order");
    finish();
}

static void the_helper_has_a_stated_maximum_of_workers(void)
{
    int workers[HELPER_WORKERS_MAX];
    begin();
    for (unsigned i = 0; i < HELPER_WORKERS_MAX; i++) {
        while ((workers[i] = helper_send_for_worker(config.helper, DOVEADM_DSYNC)) < 0) {
            usleep(1000); /* too many questions wait */
        }
    }
    if (dsync_start(&dsync, DSYNC_COPY, "anna", NULL, NULL) != STATUS_BUSY) {
        until_ended(DSYNC_FAILED, "the helper's worker has ended");
    }
    for (unsigned i = 0; i < HELPER_WORKERS_MAX; i++) {
        CHECK(!helper_ended(workers[i]));
        close(workers[i]);
    }
    while (poll(&(struct pollfd){server, POLLIN, 0}, 1, 1) == 0) {
        if (dsync.phase == DSYNC_IDLE) { /* none of them was gone yet */
            enum status s = dsync_start(&dsync, DSYNC_COPY, "anna", NULL, NULL);
            CHECK(s == OK || s == STATUS_BUSY);
        }
        uv_run(&loop, UV_RUN_NOWAIT);
    }
    close(accept(server, NULL, NULL));
    until_ended(DSYNC_FAILED, NULL);
    finish();
}

static void without_a_helper_no_run_starts(void)
{
    int pair[2];
    begin();
    close(config.helper);
    CHECK_EQ(socketpair(AF_UNIX, SOCK_SEQPACKET, 0, pair), 0);
    close(pair[1]);
    config.helper = pair[0];
    CHECK_EQ(dsync_start(&dsync, DSYNC_COPY, "anna", NULL, NULL), STATUS_CLOSED);
    finish();
}

CHECK_MAIN
{
    char path[64];
    signal(SIGPIPE, SIG_IGN); /* as mailfeed does */
    CHECK(mkdtemp(dir) != NULL);
    snprintf(path, sizeof(path), "%s/doveadm-server", dir);
    snprintf(config.doveadm, sizeof(config.doveadm), "/bin/sh");
    snprintf(config.doveadm_config, sizeof(config.doveadm_config), "echo %s", dir);
    config.imap_children_max = 1;
    dsync.opened = opened;
    dsync.data = data;
    dsync.drained = drained;
    dsync.ended = ended;
    struct sockaddr_un a = address_of(path);
    server = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    CHECK(bind(server, (struct sockaddr *)&a, sizeof(a)) == 0 && listen(server, 8) == 0);
    RUN(home_keeps_its_connection_and_gives_each_run_the_state_of_the_last);
    RUN(a_copy_has_a_new_connection_for_each_run);
    RUN(no_run_writes_into_the_mail_of_another_name);
    RUN(the_feed_gets_no_connection_that_takes_commands);
    RUN(each_answer_of_dovecot_has_its_end);
    RUN(a_dovecot_that_is_gone_is_found_again);
    RUN(a_step_that_dovecot_has_missed_fails_the_whole_task);
    RUN(a_task_fails_if_doveadm_once_did_not_name_the_sockets);
    RUN(a_connection_serves_only_so_many_commands);
    RUN(a_slow_dovecot_is_asked_for_some_more_paths_in_each_order);
    RUN(a_silent_dovecot_ends_a_run_at_each_step);
    RUN(a_canceled_run_ends_when_dovecot_has_ended_it);
    RUN(a_worker_that_dies_is_replaced);
    RUN(an_idle_worker_ends_and_the_next_run_has_a_new_one);
    RUN(a_slow_side_makes_the_other_wait);
    RUN(a_state_that_is_too_big_is_left_out);
    RUN(nobody_can_smuggle_a_command);
    RUN(new_numbers_are_one_command_whatever_the_mailbox_is_called);
    RUN(stranded_mail_is_collected_pulled_and_moved_by_fixed_commands);
    RUN(the_helper_has_a_stated_maximum_of_workers);
    RUN(without_a_helper_no_run_starts);
    CHECK_EQ(unlink(path), 0);
    CHECK_EQ(rmdir(dir), 0); /* nothing is left of any run */
}
