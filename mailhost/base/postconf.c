#include "mailhost/base/postconf.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/must.h"
#include "mailhost/base/talk.h"

#define POLL_MS 100

const atomic_bool postconf_quietly = false;

const char *postconf_first(const struct feed_config *c)
{
    return c->config_directories.n > 0 ? c->config_directories.items[0] : NULL;
}

static bool read_to_end(int fd, const atomic_bool *canceled, struct buffer *out)
{
    char piece[4096];
    uint64_t until_ms = talk_deadline_ms();
    while ((canceled == NULL || !*canceled) && clock_monotonic_ms(&clock_system) < until_ms) {
        if (poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, POLL_MS) > 0) {
            ssize_t n = read(fd, piece, sizeof(piece));
            if (n <= 0 || buffer_append(out, piece, (size_t)n) != OK) {
                return n == 0 && buffer_append(out, "", 1) == OK;
            }
        }
    }
    return false;
}

bool postconf_run(const char *program, const char *directory, const char *const *words,
                  const atomic_bool *canceled, struct buffer *out)
{
    const char *argv[4 + POSTCONF_WORDS_MAX] = {program, "-c", directory};
    size_t n = directory != NULL ? 3 : 1;
    posix_spawn_file_actions_t actions;
    int ends[2], status = -1;
    pid_t pid;
    do {
        must(n < 4 + POSTCONF_WORDS_MAX);
        argv[n++] = *words;
    } while (*words++ != NULL);
    buffer_clear(out);
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return false;
    }
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, ends[1], STDOUT_FILENO);
    if (canceled != NULL) {
        posix_spawn_file_actions_addopen(&actions, STDERR_FILENO, "/dev/null", O_WRONLY, 0);
    }
    bool started = posix_spawn(&pid, argv[0], &actions, NULL, (char **)argv, environ) == 0;
    posix_spawn_file_actions_destroy(&actions);
    close(ends[1]);
    bool whole = read_to_end(ends[0], canceled, out);
    close(ends[0]);
    if (started && !whole) {
        kill(pid, SIGKILL);
    }
    while (started && waitpid(pid, &status, 0) < 0 && errno == EINTR) {
    }
    return whole && status == 0;
}
