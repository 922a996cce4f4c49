/* Implements env_fault.h. The signal handler calls only async-signal-safe functions. */
#include "storage/env_fault.h"

#include <fcntl.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/lock.h"
#include "storage/env.h"

#define PLACE_PATH_MAX 4200u
#define SYNC_SECONDS   5u /* a disk that hangs must not keep the process */

struct env_place {
    struct env_place *next; /* free ones */
    char directory[PLACE_PATH_MAX];
    char lock[PLACE_PATH_MAX];
    char mark[PLACE_PATH_MAX]; /* empty: nothing is open here */
};

_Thread_local struct env_place *env_place_at_work;

static struct lock unused_lock = {PTHREAD_MUTEX_INITIALIZER};
static struct env_place *unused;

struct env_place *env_place_new(const char *directory)
{
    lock_take(&unused_lock);
    struct env_place *p = unused;
    unused = p != NULL ? p->next : NULL;
    lock_give(&unused_lock);
    p = p != NULL ? p : calloc(1, sizeof(*p));
    if (p != NULL) {
        snprintf(p->directory, sizeof(p->directory), "%s", directory);
        snprintf(p->lock, sizeof(p->lock), "%s/" ENV_LOCK_FILE, directory);
        snprintf(p->mark, sizeof(p->mark), "%s/" ENV_FAULT_FILE, directory);
    }
    return p;
}

void env_place_free(struct env_place *p)
{
    if (p != NULL) {
        p->mark[0] = '\0';
        lock_take(&unused_lock);
        p->next = unused;
        unused = p;
        lock_give(&unused_lock);
    }
}

static void say(const char *text)
{
    (void)!write(STDERR_FILENO, text, strlen(text));
}

/* Several threads may hit the same damage. The first one writes the mark, and the others wait for
 * the end of the process. */
static void on_fault(int number)
{
    static atomic_flag busy = ATOMIC_FLAG_INIT;
    const struct env_place *p = env_place_at_work;
    signal(SIGALRM, SIG_DFL);
    alarm(SYNC_SECONDS);
    while (atomic_flag_test_and_set(&busy)) {
        pause();
    }
    if (p != NULL && p->mark[0] != '\0') {
        int failed = rename(p->lock, p->mark);
        say("event=environment.fault message=MQ-DB-FAULT directory=");
        say(p->directory);
        say(failed == 0 ? " marked=1\n" : " marked=0\n");
        int fd = open(p->directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        if (fd >= 0) {
            (void)fsync(fd);
        }
    }
    signal(number, SIG_DFL);
    (void)raise(number); /* the default action follows after the return */
}

void env_catch_faults(void)
{
    static const int numbers[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGABRT}; /* LMDB aborts, too */
    struct sigaction action = {.sa_handler = on_fault};
    sigemptyset(&action.sa_mask);
    for (unsigned i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++) {
        (void)sigaction(numbers[i], &action, NULL);
    }
}
