/* Runs `doveadm sync -1` from one Dovecot to another, through the deletion filter
 * (mailhost/copy/deletion_filter.h).
 *
 *   dsync_joint HOME COPY USER STATE [TAPE]
 *
 * HOME and COPY are the sockets doveadm-server of the two. STATE is what the last run printed, or
 * empty.
 *
 * Prints `done STATE`, `ended WHY` if the deletion filter has ended the run, or `failed` and what
 * Dovecot at home says. TAPE gets both directions as they came, for
 * tests/unit/mailhost/test_deletion_filter.c: `>` or `<` (from the copy), the number of bytes, a
 * line feed, the bytes, a line feed. */
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "mailhost/copy/deletion_filter.h"

#define ANSWER_MAX      (1024 * 1024)
#define RUN_SECONDS_MAX 60

static const char *user;
static const char *copy_socket;
static struct deletion_filter filter;
static FILE *tape;

static void die(const char *what)
{
    fprintf(stderr, "dsync_joint: %s: %s\n", what, strerror(errno));
    exit(2);
}

static int unix_socket(const char *path, struct sockaddr_un *out_a)
{
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    *out_a = (struct sockaddr_un){.sun_family = AF_UNIX};
    snprintf(out_a->sun_path, sizeof(out_a->sun_path), "%s", path);
    if (fd < 0) {
        die("socket");
    }
    return fd;
}

/* One may have closed already. Then its end of the stream says so. */
static void put(int fd, const void *data, size_t size)
{
    for (ssize_t n; size > 0; data = (const char *)data + n, size -= (size_t)n) {
        n = send(fd, data, size, MSG_NOSIGNAL);
        if (n < 0) {
            return;
        }
    }
}

static void put_text(int fd, const char *text)
{
    put(fd, text, strlen(text));
}

/* Up to a line feed, without it. */
static char *get_line(int fd)
{
    static char line[ANSWER_MAX];
    size_t n = 0;
    while (n < sizeof(line) - 1 && read(fd, &line[n], 1) == 1 && line[n] != '\n') {
        n++;
    }
    line[n] = '\0';
    return line;
}

/* A connection that has been greeted. Without the minor version 1, the stream is plain. */
static int doveadm(const char *path)
{
    struct sockaddr_un a;
    int fd = unix_socket(path, &a);
    if (connect(fd, (struct sockaddr *)&a, sizeof(a)) != 0) {
        die(path);
    }
    put_text(fd, "VERSION\tdoveadm-server\t1\t0\n");
    get_line(fd);
    return fd;
}

/* What the copy has in the mailbox that the deletion filter wants to know: UID, GUID, UID, GUID
 * ... */
static enum status fill(struct buffer *out)
{
    char guid[UUID_TEXT_SIZE];
    int fd = doveadm(copy_socket);
    uuid_format(&filter.wanted, guid);
    dprintf(fd, "\t%s\tfetch\tuid guid\tmailbox-guid\t%s\n", user, guid);
    char *rest = get_line(fd), *uid, *id;
    while ((uid = strsep(&rest, "\t")) != NULL && (id = strsep(&rest, "\t")) != NULL) {
        if (deletion_filter_fill(&filter, (uint32_t)strtoul(uid, NULL, 10),
                                 (struct bytes){(uint8_t *)id, strlen(id)}) != OK) {
            die("deletion_filter_fill");
        }
    }
    close(fd);
    return deletion_filter_filled(&filter, out);
}

/* Passes on what one side says. false: the run is over. */
static bool pass(int from, int to, bool from_home)
{
    static uint8_t data[65536];
    ssize_t n = read(from, data, sizeof(data));
    if (n <= 0) {
        shutdown(to, SHUT_WR);
        return false;
    }
    if (tape != NULL) {
        fprintf(tape, "%c%zd\n", from_home ? '>' : '<', n);
        fwrite(data, 1, (size_t)n, tape);
        fputc('\n', tape);
    }
    struct buffer out = {0};
    enum status status = (from_home ? deletion_filter_from_home : deletion_filter_from_copy)(
        &filter, data, (size_t)n, &out);
    while (status == STATUS_BUSY) {
        status = fill(&out);
    }
    put(to, out.data, out.size);
    buffer_deinit(&out);
    if (status != OK) {
        put_text(from_home ? to : from, deletion_filter_goodbye(&filter, true));
        put_text(from_home ? from : to, deletion_filter_goodbye(&filter, false));
    }
    return status == OK;
}

/* Where Dovecot at home wants to find the copy. Without a connection it has answered already. */
static int accept_home(int listener, int order)
{
    struct pollfd fds[] = {{.fd = listener, .events = POLLIN}, {.fd = order, .events = POLLIN}};
    if (poll(fds, 2, -1) <= 0 || fds[0].revents == 0) {
        return -1;
    }
    int home = accept(listener, NULL, NULL);
    get_line(home);
    put_text(home, "+\n");
    get_line(home);
    return home;
}

static void join(int home, int copy)
{
    struct pollfd fds[] = {{.fd = home, .events = POLLIN}, {.fd = copy, .events = POLLIN}};
    bool runs = true;
    while (runs && poll(fds, 2, -1) > 0) {
        if (fds[0].revents != 0 && !pass(home, copy, true)) {
            fds[0].fd = -1;
            runs = filter.end == DELETION_FILTER_RUNS;
        }
        if (runs && fds[1].revents != 0) {
            runs = pass(copy, home, false);
        }
    }
    close(home);
    close(copy);
}

int main(int argc, char **argv)
{
    static const struct setting_list none;
    char directory[] = "/tmp/joint.XXXXXX", path[64];
    struct sockaddr_un a;
    if (argc < 5 || mkdtemp(directory) == NULL) {
        fprintf(stderr, "usage: dsync_joint HOME COPY USER STATE [TAPE]\n");
        return 2;
    }
    alarm(RUN_SECONDS_MAX);
    copy_socket = argv[2];
    user = argv[3];
    tape = argc > 5 ? fopen(argv[5], "w") : NULL;
    deletion_filter_init(&filter,
                         &(struct deletion_filter_rules){.prefix = "", .namespaces = &none});

    snprintf(path, sizeof(path), "%s/copy", directory);
    int listener = unix_socket(path, &a);
    if (bind(listener, (struct sockaddr *)&a, sizeof(a)) != 0 || listen(listener, 1) != 0) {
        die(path);
    }
    int order = doveadm(argv[1]);
    dprintf(order, "\t%s\tsync\t-1\t-s\t%s%s\ttcp:%s\n", user, argv[4],
            argv[4][0] == '\0' ? "\t-f" : "", path);
    int home = accept_home(listener, order);
    if (home >= 0) {
        int copy = doveadm(copy_socket);
        dprintf(copy, "\t%s\tdsync-server\t-u%s\n", user, user);
        join(home, copy);
    }
    unlink(path);
    rmdir(directory);

    char *state = strdup(get_line(order)), *result = get_line(order);
    state[strcspn(state, "\t")] = '\0';
    if (filter.end != DELETION_FILTER_RUNS) {
        printf("ended %s\n", filter.why);
    } else if (strcmp(result, "+") == 0) {
        printf("done %s\n", state);
    } else {
        printf("failed %s\n", result);
    }
    free(state);
    deletion_filter_deinit(&filter);
    return tape != NULL && fclose(tape) != 0 ? 2 : 0;
}
