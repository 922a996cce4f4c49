/* One loop around poll(). It syncs only when a mark changes, so no disk delays a fence. */
#include "mailhost/guard/guard.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <poll.h>
#include <pwd.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/log_line.h"
#include "mailhost/guard/cgroup.h"
#include "proto/net/notify.h"
#include "proto/pair.h"

#define BOOT_ID_SIZE 40u

struct guard {
    const struct guard_options *o;
    int state, listener;
    int feed; /* -1: none is connected */
    bool armed, synced, with_postfix;
    bool routes, confirmed; /* as their files */
    uint64_t until_ms;
    uint64_t stop_ms; /* after a signal: when it ends at the latest; else 0 */
    enum { GUARD_SERVES, GUARD_KILLS, GUARD_FENCED } phase;
};

static volatile sig_atomic_t signalled;
static const char *const stopped[GUARD_SERVERS] = {"stopped", "stopped-postfix"};

/* ---- files ---- */

struct path {
    char text[PATH_MAX];
};

static struct path path_of(const char *directory, const char *name)
{
    struct path p;
    snprintf(p.text, sizeof(p.text), "%s/%s", directory, name);
    return p;
}

static void read_boot_id(char out[BOOT_ID_SIZE])
{
    FILE *in = fopen("/proc/sys/kernel/random/boot_id", "re");
    if (in == NULL || fscanf(in, "%39s", out) != 1) {
        snprintf(out, BOOT_ID_SIZE, "unknown");
    }
    if (in != NULL) {
        fclose(in);
    }
}

/* 0: there is none, or it is a time of an earlier boot. */
static uint64_t read_time(const struct guard_options *o, const char *name)
{
    char boot[BOOT_ID_SIZE], then[BOOT_ID_SIZE];
    uint64_t ms = 0;
    FILE *in = fopen(path_of(o->run, name).text, "re");
    if (in == NULL) {
        return 0;
    }
    read_boot_id(boot);
    bool valid = fscanf(in, "%39s %" SCNu64, then, &ms) == 2 && strcmp(boot, then) == 0;
    fclose(in);
    return valid ? ms : 0;
}

static bool write_time(const struct guard_options *o, const char *name, uint64_t ms)
{
    char boot[BOOT_ID_SIZE], fresh[32];
    snprintf(fresh, sizeof(fresh), "%s.new", name);
    FILE *out = fopen(path_of(o->run, fresh).text, "we");
    if (out == NULL) {
        return false;
    }
    read_boot_id(boot);
    fprintf(out, "%s %" PRIu64 "\n", boot, ms);
    return fclose(out) == 0 && rename(path_of(o->run, fresh).text, path_of(o->run, name).text) == 0;
}

/* A disk that fails counts as armed. */
static bool has_mark(const struct guard_options *o, const char *name)
{
    return access(path_of(o->state, name).text, F_OK) == 0 || errno != ENOENT;
}

static uint64_t forced_ms(const struct guard_options *o, uint64_t now_ms)
{
    uint64_t until_ms = read_time(o, "forced");
    return until_ms > now_ms ? until_ms - now_ms : 0;
}

static void note_stopped(const struct guard_options *o, enum guard_server server)
{
    (void)mkdir(o->run, 0755);
    (void)write_time(o, stopped[server], 0);
}

bool guard_check(const struct guard_options *o, enum guard_server server)
{
    uint64_t now_ms = clock_boot_ms();
    bool leased = !has_mark(o, "armed") || (server == GUARD_POSTFIX && !has_mark(o, "postfix")) ||
                  now_ms < read_time(o, "lease");
    bool mapped =
        server == GUARD_POSTFIX || read_time(o, "confirmed") != 0 || !has_mark(o, "routes");
    if ((leased && mapped) || forced_ms(o, now_ms) > 0) {
        return true;
    }
    note_stopped(o, server);
    return false;
}

enum status guard_force(const struct guard_options *o, uint64_t for_ms, struct error *e)
{
    return write_time(o, "forced", clock_boot_ms() + for_ms)
               ? OK
               : error_set(e, status_from_errno(errno),
                           "cannot write to %s: %s. What to do: run this as root, and start "
                           "mailguard first",
                           o->run, strerror(errno));
}

/* ---- the fence ---- */

static struct cgroup_count each_cgroup(const struct guard *g, enum guard_server server,
                                       void (*each)(const char *name, struct cgroup_count *count))
{
    struct cgroup_count count = {0};
    for (char *const *name = g->o->servers[server].cgroups; *name != NULL; name++) {
        each(*name, &count);
    }
    return count;
}

static void fence(struct guard *g, bool with_postfix)
{
    struct cgroup_count found = {0};
    for (enum guard_server s = 0; s < (with_postfix ? GUARD_SERVERS : GUARD_POSTFIX); s++) {
        struct cgroup_count killed = each_cgroup(g, s, cgroup_kill);
        if (killed.processes > 0) {
            note_stopped(g->o, s);
        }
        found.processes += killed.processes;
        found.unfit |= killed.unfit;
    }
    bool empty = found.processes == 0 && !found.unfit;
    if (!empty && g->phase != GUARD_KILLS) {
        log_error("event=guard.kills message=MQ-GUARD-FENCED processes=%u", found.processes);
    } else if (empty && g->phase != GUARD_FENCED) {
        log_warn("event=guard.fenced processes=0");
    }
    g->phase = empty ? GUARD_FENCED : GUARD_KILLS;
}

static void start_if_stopped(const struct guard_options *o, enum guard_server server)
{
    const char *start = o->servers[server].start;
    if (unlink(path_of(o->run, stopped[server]).text) != 0 || start == NULL) {
        return;
    }
    log_info("event=guard.starts command=\"%s\"", start);
    pid_t child = fork();
    if (child == 0) {
        signal(SIGCHLD, SIG_DFL);
        execl("/bin/sh", "sh", "-c", start, NULL);
        _exit(127);
    }
    if (child < 0) {
        note_stopped(o, server);
    }
}

static void serve(struct guard *g)
{
    if (g->phase != GUARD_SERVES) {
        log_info("event=guard.serves");
        g->phase = GUARD_SERVES;
    }
    start_if_stopped(g->o, GUARD_DOVECOT);
    start_if_stopped(g->o, GUARD_POSTFIX);
}

static bool awaits_map(const struct guard *g)
{
    return g->routes && !g->confirmed;
}

static void enforce(struct guard *g)
{
    uint64_t now_ms = clock_boot_ms();
    bool leased = !g->armed || now_ms < g->until_ms;
    if ((leased && !awaits_map(g)) || forced_ms(g->o, now_ms) > 0) {
        serve(g);
    } else if (leased) { /* Postfix needs no map: it queues the mail */
        fence(g, false);
        start_if_stopped(g->o, GUARD_POSTFIX);
    } else {
        fence(g, g->with_postfix);
    }
}

/* ---- the feed ---- */

/* After a failure the next order tries again. */
static void set_armed(struct guard *g, bool armed)
{
    bool first = armed != g->armed;
    if (!first && g->synced) {
        return;
    }
    (void)write_time(g->o, "syncing", 1);
    int fd = armed ? openat(g->state, "armed", O_WRONLY | O_CREAT | O_CLOEXEC, 0644) : -1;
    g->armed = armed;
    g->synced = (armed ? fd >= 0 && fsync(fd) == 0
                       : unlinkat(g->state, "armed", 0) == 0 || errno == ENOENT) &&
                fsync(g->state) == 0;
    if (g->synced) {
        (void)unlink(path_of(g->o->run, "syncing").text);
    }
    if (first) {
        log_info("event=guard.%s disk=\"%s\"", armed ? "armed" : "disarmed",
                 g->synced ? "synced" : strerror(errno));
    }
    if (fd >= 0) {
        close(fd);
    }
}

/* A full or failing disk may lose the mark. The server then starts too early after a reboot. */
static void set_mark(struct guard *g, const char *name, bool *mark, bool set)
{
    if (set != *mark) {
        *mark = set;
        (void)(set ? mknodat(g->state, name, S_IFREG | 0644, 0) : unlinkat(g->state, name, 0));
        (void)fsync(g->state);
    }
}

/* A host that begins to route keeps its Dovecot, so a new mark counts from the next boot on. */
static void set_map(struct guard *g, enum guard_map map)
{
    if (!g->confirmed && (map != GUARD_MAP_OLD || !g->routes)) {
        g->confirmed = write_time(g->o, "confirmed", 1);
    }
    if (g->confirmed) {
        set_mark(g, "routes", &g->routes, map != GUARD_MAP_UNUSED);
    }
}

static struct guard_report obey(struct guard *g, const struct guard_order *order)
{
    uint64_t now_ms = clock_boot_ms();
    if (order->until_ms > g->until_ms && order->until_ms <= now_ms + HOST_LEASE_MS) {
        g->until_ms = order->until_ms;
        (void)write_time(g->o, "lease", g->until_ms); /* if not, a restart fences too early */
    }
    if (order->word != GUARD_KEEP) {
        set_armed(g, order->word != GUARD_DISARM);
    }
    if (order->word == GUARD_REFUSE || (order->word == GUARD_DISARM && !awaits_map(g))) {
        (void)unlink(path_of(g->o->run, "forced").text);
    }
    enforce(g);
    struct cgroup_count found = each_cgroup(g, GUARD_DOVECOT, cgroup_look);
    return (struct guard_report){
        .traits = (g->armed && g->synced ? GUARD_ARMED : 0u) |
                  (g->phase != GUARD_SERVES ? GUARD_FENCES : 0u) |
                  (found.dovecot && !found.unfit ? GUARD_SEES_DOVECOT : 0u) |
                  (g->stop_ms != 0 ? GUARD_STOPS : 0u) | GUARD_KNOWS_MAPS |
                  (awaits_map(g) ? GUARD_AWAITS_MAP : 0u),
        .number = order->number,
        .forced_ms = forced_ms(g->o, now_ms)};
}

static void hang_up(struct guard *g)
{
    if (g->feed >= 0) {
        close(g->feed);
    }
    g->feed = -1;
}

static void hear_feed(struct guard *g)
{
    const uint64_t added = GUARD_WITH_POSTFIX | GUARD_MAP_BITS;
    struct guard_order order;
    if (recv(g->feed, &order, sizeof(order), MSG_TRUNC) != sizeof(order) ||
        (order.word & ~added) > GUARD_REFUSE) {
        hang_up(g);
        return;
    }
    set_mark(g, "postfix", &g->with_postfix, (order.word & GUARD_WITH_POSTFIX) != 0);
    if ((order.word & GUARD_MAP_BITS) != 0) {
        set_map(g, (enum guard_map)(order.word & GUARD_MAP_BITS));
    }
    order.word &= ~added;
    struct guard_report report = obey(g, &order);
    if (send(g->feed, &report, sizeof(report), MSG_NOSIGNAL) < 0) {
        hang_up(g);
    }
}

/* A new feed takes the place of the old one, so that no old order can follow a newer one. */
static void accept_feed(struct guard *g)
{
    int fd = accept4(g->listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd >= 0) {
        hang_up(g);
        g->feed = fd;
    }
}

/* ---- begin and end ---- */

static enum status failed(struct error *e, const char *what, const char *name)
{
    return error_set(e, status_from_errno(errno), "cannot %s %s: %s", what, name, strerror(errno));
}

static enum status open_files(struct guard *g, struct error *e)
{
    const struct guard_options *o = g->o;
    const struct passwd *feed = getpwnam(o->user);
    struct sockaddr_un a = {.sun_family = AF_UNIX};
    if (feed == NULL) {
        return error_set(e, STATUS_NOT_FOUND,
                         "there is no user %s. What to do: name the user of "
                         "mailfeed with --user",
                         o->user);
    }
    (void)mkdir(o->state, 0755);
    (void)mkdir(o->run, 0755);
    if ((g->state = open(o->state, O_RDONLY | O_DIRECTORY | O_CLOEXEC)) < 0) {
        return failed(e, "open", o->state);
    }
    if (flock(g->state, LOCK_EX | LOCK_NB) != 0) {
        return error_set(e, STATUS_BUSY, "another mailguard runs with %s", o->state);
    }
    if ((size_t)snprintf(a.sun_path, sizeof(a.sun_path), "%s/" GUARD_SOCKET, o->run) >=
        sizeof(a.sun_path)) {
        return error_set(e, STATUS_TOO_BIG, "%s is too long for the name of a socket", o->run);
    }
    (void)unlink(a.sun_path);
    g->listener = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    bool listens = g->listener >= 0 && bind(g->listener, (struct sockaddr *)&a, sizeof(a)) == 0 &&
                   chmod(a.sun_path, 0600) == 0 &&
                   chown(a.sun_path, feed->pw_uid, (gid_t)-1) == 0 && listen(g->listener, 4) == 0;
    return listens ? OK : failed(e, "listen at", a.sun_path);
}

static void on_signal(int number)
{
    (void)number;
    signalled = 1;
}

/* The guard is about to end, and nothing would stop the mail server later. */
static void fence_for_good(struct guard *g)
{
    (void)write_time(g->o, "lease", 0);
    (void)write_time(g->o, "forced", 0);
    fence(g, g->with_postfix); /* a wait for the map has spared Postfix */
    for (unsigned ms = 0; ms < GUARD_STOP_MS && g->phase != GUARD_FENCED; ms += GUARD_TICK_MS) {
        fence(g, g->with_postfix);
        usleep(GUARD_TICK_MS * 1000);
    }
}

static void turn(struct guard *g)
{
    struct pollfd p[] = {{g->feed, POLLIN, 0}, {g->listener, POLLIN, 0}};
    enforce(g);
    notify_send("READY=1\nWATCHDOG=1\nSTATUS=%s", awaits_map(g) ? "the map is not confirmed yet"
                                                  : !g->armed   ? "not armed"
                                                  : g->phase == GUARD_SERVES ? "armed"
                                                                             : "fenced: no lease");
    (void)poll(p, 2, (int)(g->armed ? GUARD_TICK_MS : GUARD_IDLE_MS));
    if (p[0].revents != 0) {
        hear_feed(g);
    }
    if (p[1].revents != 0) {
        accept_feed(g);
    }
    if (signalled && g->stop_ms == 0) {
        g->stop_ms = clock_boot_ms() + GUARD_STOP_MS;
    }
}

enum status guard_run(const struct guard_options *o, struct error *e)
{
    struct guard g = {.o = o, .state = -1, .listener = -1, .feed = -1};
    enum status s = open_files(&g, e);
    g.armed = has_mark(o, "armed");
    g.with_postfix = has_mark(o, "postfix");
    g.routes = has_mark(o, "routes");
    g.confirmed = read_time(o, "confirmed") != 0;
    g.until_ms = read_time(o, "lease");
    if (s != OK) {
        if (s != STATUS_BUSY) {
            enforce(&g); /* systemd starts it again and again, so it still fences */
        }
        return s;
    }
    g.synced = read_time(o, "syncing") == 0;
    signal(SIGTERM, on_signal);
    signal(SIGINT, on_signal);
    signal(SIGCHLD, SIG_IGN);
    log_info("event=guard.started armed=%d awaits_map=%d", g.armed, awaits_map(&g));
    while (g.stop_ms == 0 || (g.armed && clock_boot_ms() < g.stop_ms)) {
        turn(&g);
    }
    if (g.armed) {
        fence_for_good(&g);
    }
    return OK;
}
