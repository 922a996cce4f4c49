/* The processes of a cgroup, and of all cgroups below it (cgroups(7), version 1 or 2).
 *
 * name: an absolute path, or one in the hierarchy of systemd, such as system.slice/dovecot.service.
 * A cgroup that does not exist has no processes: systemd removes it with its service. */
#ifndef MQ_MAILHOST_GUARD_CGROUP_H
#define MQ_MAILHOST_GUARD_CGROUP_H

#include <stdbool.h>

struct cgroup_count {
    unsigned processes;
    bool dovecot; /* one of them is Dovecot's master */
    /* It cannot be fenced: it is unreadable, has a process that the caller cannot kill, or has the
     * caller itself. */
    bool unfit;
};

/* Adds the cgroup to *count. */
void cgroup_look(const char *name, struct cgroup_count *count);
/* The same, and each process gets SIGKILL. A process may fork meanwhile, so repeat this until it
 * counts none. It kills nothing in a cgroup that has the caller or process 1, because a mistyped
 * name must not end the machine. */
void cgroup_kill(const char *name, struct cgroup_count *count);

#endif
