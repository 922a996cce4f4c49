#include "ctl/serve/subcommand.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define READ_BYTES 16384u

void subcommand_stop(struct subcommand *c)
{
    if (c->pid != 0) {
        (void)kill(c->pid, SIGKILL);
        (void)waitpid(c->pid, NULL, 0);
    }
    if (c->readable != NULL) {
        int fd = event_get_fd(c->readable);
        event_free(c->readable);
        close(fd);
    }
    buffer_deinit(&c->output);
    c->readable = NULL;
    c->pid = 0;
}

static void on_readable(evutil_socket_t fd, short what, void *arg)
{
    struct subcommand *c = arg;
    const uint8_t *end;
    uint8_t *at;
    bool reads = (what & EV_READ) != 0 && buffer_reserve(&c->output, READ_BYTES, &at) == OK;
    ssize_t n = reads ? read(fd, at, READ_BYTES) : 0;
    if (n == 0 || (n < 0 && errno != EINTR)) {
        subcommand_stop(c);
        c->on_end(c);
        return;
    }
    c->output.size += n > 0 ? (size_t)n : 0;
    while ((end = memchr(c->output.data, '\n', c->output.size)) != NULL) {
        struct bytes line = {c->output.data, (size_t)(end - c->output.data) + 1};
        c->on_line(c, line);
        buffer_consume(&c->output, line.size);
    }
}

/* /proc/self/exe is this release, also after an upgrade has replaced the file. A child must end
 * when its pipe does, so it gets back the signal that the server ignores. */
static int spawn(struct subcommand *c, const char *const *words, int output)
{
    posix_spawn_file_actions_t files;
    posix_spawnattr_t attributes;
    sigset_t signals;
    (void)sigemptyset(&signals);
    (void)sigaddset(&signals, SIGPIPE);
    (void)posix_spawnattr_init(&attributes);
    (void)posix_spawnattr_setsigdefault(&attributes, &signals);
    (void)posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGDEF);
    (void)posix_spawn_file_actions_init(&files);
    int failure = posix_spawn_file_actions_adddup2(&files, output, STDOUT_FILENO);
    if (failure == 0 && !c->logs) {
        failure = posix_spawn_file_actions_addopen(&files, STDERR_FILENO, "/dev/null", O_WRONLY, 0);
    }
    if (failure == 0) {
        failure = posix_spawn(&c->pid, "/proc/self/exe", &files, &attributes,
                              (char *const *)(uintptr_t)words, environ);
    }
    (void)posix_spawn_file_actions_destroy(&files);
    (void)posix_spawnattr_destroy(&attributes);
    return failure;
}

enum status subcommand_start(struct subcommand *c, struct event_base *base,
                             const char *const *words)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return status_from_errno(errno);
    }
    buffer_init(&c->output, SUBCOMMAND_LINE_BYTES_MAX);
    c->readable = event_new(base, ends[0], EV_READ | EV_PERSIST, on_readable, c);
    if (c->readable == NULL) {
        close(ends[0]);
    }
    bool waits = c->readable != NULL &&
                 event_add(c->readable, &(struct timeval){.tv_sec = c->silence_s_max}) == 0;
    int failure = waits ? spawn(c, words, ends[1]) : ENOMEM;
    close(ends[1]);
    if (failure != 0) {
        c->pid = 0;
        subcommand_stop(c);
    }
    return failure == 0 ? OK : status_from_errno(failure);
}
