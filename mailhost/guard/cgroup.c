#include "mailhost/guard/cgroup.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/vfs.h>
#include <unistd.h>

#define DEPTH_MAX 32u
#define DIRECTORY (O_RDONLY | O_DIRECTORY | O_CLOEXEC)

struct walk {
    struct cgroup_count *count;
    int signal; /* 0: only look */
    bool has_us;
};

static bool is_dovecot(pid_t pid)
{
    char path[32], name[sizeof("dovecot\n")] = "";
    snprintf(path, sizeof(path), "/proc/%d/comm", pid);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    bool is = fd >= 0 && read(fd, name, sizeof(name) - 1) > 0 && strcmp(name, "dovecot\n") == 0;
    if (fd >= 0) {
        close(fd);
    }
    return is;
}

/* The kernel lists a process of another pid namespace as 0. */
static void visit(struct walk *w, pid_t pid)
{
    bool vital = pid == 1 || pid == getpid();
    w->has_us |= vital;
    w->count->processes++;
    w->count->unfit |= vital || pid <= 0 || (kill(pid, w->signal) != 0 && errno != ESRCH);
    w->count->dovecot = w->count->dovecot || is_dovecot(pid);
}

/* errno says that the cgroup has just been removed. */
static bool is_gone(void)
{
    return errno == ENOENT || errno == ENODEV;
}

static void visit_processes(struct walk *w, int directory)
{
    int fd = openat(directory, "cgroup.procs", O_RDONLY | O_CLOEXEC), pid;
    FILE *in = fd >= 0 ? fdopen(fd, "r") : NULL;
    if (in == NULL) {
        w->count->unfit |= !is_gone();
        if (fd >= 0) {
            close(fd);
        }
        return;
    }
    while (fscanf(in, "%d", &pid) == 1) {
        visit(w, pid);
    }
    fclose(in);
}

static void walk(struct walk *w, int parent, const char *name, unsigned depth)
{
    struct statfs fs;
    int fd = openat(parent, name, DIRECTORY);
    DIR *d = fd >= 0 ? fdopendir(fd) : NULL;
    if (d == NULL) {
        w->count->unfit |= !is_gone();
        if (fd >= 0) {
            close(fd);
        }
        return;
    }
    bool fits = depth < DEPTH_MAX && fstatfs(fd, &fs) == 0 &&
                (fs.f_type == CGROUP_SUPER_MAGIC || fs.f_type == CGROUP2_SUPER_MAGIC);
    w->count->unfit |= !fits;
    if (fits) {
        visit_processes(w, fd);
    }
    for (const struct dirent *e; fits && (e = readdir(d)) != NULL;) {
        if (e->d_type == DT_DIR && strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0) {
            walk(w, fd, e->d_name, depth + 1);
        }
    }
    closedir(d);
}

static void walk_from_top(struct walk *w, const char *name)
{
    char path[PATH_MAX];
    const char *top = name[0] == '/' ? ""
                      : access("/sys/fs/cgroup/cgroup.procs", F_OK) == 0
                          ? "/sys/fs/cgroup/"
                          : "/sys/fs/cgroup/systemd/";
    snprintf(path, sizeof(path), "%s%s", top, name);
    walk(w, AT_FDCWD, path, 0);
}

void cgroup_look(const char *name, struct cgroup_count *count)
{
    walk_from_top(&(struct walk){.count = count}, name);
}

void cgroup_kill(const char *name, struct cgroup_count *count)
{
    struct walk w = {.count = count};
    walk_from_top(&w, name);
    if (!w.has_us) {
        walk_from_top(&(struct walk){.count = &(struct cgroup_count){0}, .signal = SIGKILL}, name);
    }
}
