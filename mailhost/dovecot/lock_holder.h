/* Finds the process that holds the lock for which a child of ours waits, by /proc and by Dovecot's
 * own lock files.
 *
 *   lock_holder_find(group, ...)   group: the process group of a child that has gone silent
 *     /proc/locks   a process of the group that waits ("->") for a kernel lock, and its holder
 *     NAME.lock     else: a lock file that says "pid:host", beside the files that the group has
 *                   open
 *
 * The holder may wait for another process in turn: the last one is the answer. The search reads
 * /proc and folders of mail. On a file system that hangs it hangs too, so it runs on a thread of
 * its own. It may find nothing: a child may be silent without waiting for a lock. A holder on
 * another host has no age and no command. */
#ifndef MQ_MAILHOST_DOVECOT_LOCK_HOLDER_H
#define MQ_MAILHOST_DOVECOT_LOCK_HOLDER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define LOCK_HOLDER_COMMAND_MAX 160u
#define LOCK_HOLDER_FILE_MAX    256u
#define LOCK_HOLDER_HOST_MAX    64u

struct lock_holder {
    int64_t pid;
    uint64_t age_s;                            /* of the process */
    char command[LOCK_HOLDER_COMMAND_MAX + 1]; /* words parted by blanks; empty: cannot be seen */
    char file[LOCK_HOLDER_FILE_MAX + 1];       /* of a lock file; empty: a kernel lock */
    char host[LOCK_HOLDER_HOST_MAX + 1];       /* empty: this one */
};

bool lock_holder_find(int64_t group, struct lock_holder *out_h);

/* ---- pure parts, public for the tests ---- */

struct lock_lines { /* reads /proc/locks; `at` is its text, and all else is zero at first */
    const char *at;
    uint64_t number; /* of the lock that was held last, and by whom */
    int64_t holder;
};
/* Finds the next process that waits, and the holder of its lock. false: there are no more. It skips
 * pids that we cannot see (0, -1). */
bool lock_holder_next(struct lock_lines *l, int64_t *out_waiter, int64_t *out_holder);
/* "pid:host" of a lock file; false when it is none. */
bool lock_holder_parse_file(const char *text, int64_t *out_pid,
                            char out_host[LOCK_HOLDER_HOST_MAX + 1]);
/* Field 5 (process group) and 22 (start, in ticks since boot) of /proc/PID/stat. */
bool lock_holder_parse_stat(const char *text, int64_t *out_group, uint64_t *out_start_ticks);

#endif
