/* A line is KEY:PASSWORD::::::FIELDS. With the field `noauthenticate` Dovecot takes the other
 * fields, and asks the next passdb. No setting of `result_success` changes that. */
#include "mailhost/helper/map.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <ifaddrs.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/text.h"
#include "mailhost/helper/doveadm_command.h"

#define GOES_ON ":::::::noauthenticate"
/* This ends the lookup of LMTP, which PAM could not answer. No password has this hash. */
#define ENDS       ":{CRYPT}*::::::"
#define SERVE      "proxy:remove host:remove hostip:remove starttls:remove proxy_timeout:remove"
#define DENY       "host=moving.invalid"
#define MANUAL     "# mode manual\n"
#define OBSERVE    "# mode observe\n"
#define FIELDS_MAX 400u

/* ---- files ---- */

static const char *path_of(const struct feed_config *c, const char *name, char out[PATH_MAX])
{
    text_format(out, PATH_MAX, "%s/%s", c->map_directory, name);
    return out;
}

static bool has_text(int directory, const char *name, const char *text, size_t size)
{
    char part[16384];
    ssize_t n = -1;
    size_t at = 0;
    int fd = openat(directory, name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    while (fd >= 0 && (n = read(fd, part, sizeof(part))) > 0 && (size_t)n <= size - at &&
           memcmp(part, text + at, (size_t)n) == 0) {
        at += (size_t)n;
    }
    close(fd);
    return n == 0 && at == size;
}

/* Dovecot compares the size of the file, and its time in whole seconds. */
static bool replace(int directory, const char *name, const char *text, size_t size)
{
    struct stat old = {0};
    time_t now = (time_t)(clock_wall_ms(&clock_system) / 1000);
    (void)fstatat(directory, name, &old, 0);
    struct timespec later = {.tv_sec = old.st_mtime < now ? now : old.st_mtime + 1};
    int fd = openat(directory, "new", O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0640);
    ssize_t n = 0;
    while (fd >= 0 && size > 0 && (n = write(fd, text, size)) > 0) {
        text += n;
        size -= (size_t)n;
    }
    bool done = fd >= 0 && size == 0 && fchmod(fd, 0640) == 0 &&
                futimens(fd, (struct timespec[]){later, later}) == 0 && fsync(fd) == 0 &&
                renameat(directory, "new", directory, name) == 0;
    int why = errno;
    close(fd);
    errno = why;
    return done;
}

struct text {
    FILE *out; /* NULL: there was no memory */
    char *data;
    size_t size;
};

/* Frees the text. The helper of a feed that was killed may still write, so there is a lock. */
static enum status put(const struct feed_config *c, const char *name, struct text *t,
                       struct error *e)
{
    bool whole = t->out != NULL && !ferror(t->out);
    whole = t->out != NULL && fclose(t->out) == 0 && whole;
    int directory = whole ? open(c->map_directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    bool done = directory >= 0 && flock(directory, LOCK_EX) == 0 &&
                (has_text(directory, name, t->data, t->size) ||
                 replace(directory, name, t->data, t->size)) &&
                fsync(directory) == 0;
    int why = errno;
    close(directory);
    free(t->data);
    return done ? OK
                : error_set(e, STATUS_IO, "cannot write %s/%s: %s", c->map_directory, name,
                            strerror(why));
}

/* ---- users ---- */

bool map_takes_user(const struct feed_config *c, const char *user)
{
    for (const char *at = user; *at != '\0'; at++) {
        bool letter = (*at | 0x20) >= 'a' && (*at | 0x20) <= 'z';
        if (!letter && (unsigned char)*at < 0x80 && strchr("0123456789.-_@+", *at) == NULL) {
            return false;
        }
    }
    return doveadm_user_allowed(c, user) && strncmp(user, MAP_TRIAL, strlen(MAP_TRIAL)) != 0;
}

/* auth_username_format may take the domain away. */
static void add_trial_user(FILE *out, const char *word)
{
    fprintf(out, MAP_TRIAL "%s" GOES_ON " " MAP_FIELD "=_trial%s\n", word, word);
    fprintf(out, MAP_TRIAL "%s" MAP_TRIAL_DOMAIN GOES_ON " " MAP_FIELD "=_trial%s\n", word, word);
}

static void add_user(const struct feed_config *c, FILE *out, char *pair)
{
    const char *store = strsep(&pair, " "), *user = strsep(&pair, "\n");
    if (user != NULL && map_takes_user(c, user)) {
        const struct route_host *host = feed_config_route(c, store);
        fprintf(out, "%s" GOES_ON " " MAP_FIELD "=%s\n", user,
                host != NULL                     ? host->store
                : strcmp(store, MAP_MOVING) == 0 ? MAP_MOVING
                                                 : MAP_UNKNOWN);
    }
}

enum status map_write_users(const struct feed_config *c, const char *file, FILE *pairs,
                            struct error *e)
{
    char pair[NAME_MAX_BYTES + USER_NAME_MAX + sizeof(" \n")];
    struct text t = {0};
    t.out = open_memstream(&t.data, &t.size);
    if (t.out != NULL && strcmp(file, MAP_HOMES) == 0) {
        add_trial_user(t.out, MAP_TRIAL_DENIED);
        add_trial_user(t.out, MAP_TRIAL_FORGED);
        for (unsigned i = 0; i < c->routes_n; i++) {
            add_trial_user(t.out, c->routes[i].store);
        }
    }
    while (t.out != NULL && pairs != NULL && fgets(pair, sizeof(pair), pairs) != NULL) {
        add_user(c, t.out, pair);
    }
    return put(c, file, &t, e);
}

/* ---- routes ---- */

const struct route_host *map_forged_host(const struct feed_config *c, const char *own)
{
    return &c->routes[strcmp(c->routes[0].store, own) == 0 ? 1 : 0];
}

/* name: that the certificate of the host must have. With multiplexing over TLS, the proxy of
 * Dovecot 2.4.1 keeps back an answer in one of about twenty IMAP sessions, which then hang. */
static const char *proxy(const struct feed_config *c, const struct route_host *own,
                         const struct route_host *to, const char *name, char out[FIELDS_MAX])
{
    text_format(out, FIELDS_MAX, "host=%s hostip=%s%s%s proxy_timeout:remove proxy_no_multiplex=y",
                name, to->address,
                c->route_nat ? "" : " source_ip=", c->route_nat ? "" : own->address);
    return to == own ? SERVE : out;
}

/* asks: LMTP must ask the administrator's passdb whether the user exists. */
static void add_route(FILE *out, const char *key, const char *fields, bool asks)
{
    fprintf(out, "login/%s" GOES_ON " %s\n", key, fields);
    fprintf(out, "lmtp/%s%s%s\n", key, asks ? GOES_ON " " : ENDS, fields);
}

static void add_trial_route(FILE *out, const char *word, const char *fields)
{
    fprintf(out, "login/_trial%s" ENDS "%s\nlmtp/_trial%s" ENDS "%s\n", word, fields, word, fields);
}

enum status map_write_routes(const struct feed_config *c, const char *own, enum failover_mode mode,
                             uint32_t silent, struct error *e)
{
    char fields[FIELDS_MAX];
    const struct route_host *here = feed_config_route(c, own);
    bool routes = mode != MODE_OBSERVE;
    struct text t = {0};
    if (here == NULL) {
        return error_set(e, STATUS_INVALID, "[routing] hosts does not name this store");
    }
    if ((t.out = open_memstream(&t.data, &t.size)) == NULL) {
        return put(c, MAP_ROUTES, &t, e);
    }
    fprintf(t.out, "%send" GOES_ON "\n", routes ? MANUAL : OBSERVE);
    add_route(t.out, "", SERVE, false); /* the feed does not follow this user */
    add_route(t.out, MAP_UNKNOWN, routes ? "" : SERVE, routes);
    add_route(t.out, MAP_MOVING, routes ? DENY : SERVE, false);
    add_trial_route(t.out, MAP_TRIAL_DENIED, "host=" MAP_TRIAL "is-no-fault.invalid");
    add_trial_route(
        t.out, MAP_TRIAL_FORGED,
        proxy(c, here, map_forged_host(c, own), MAP_TRIAL "is-no-fault.invalid", fields));
    for (const struct route_host *to = c->routes; to < c->routes + c->routes_n; to++) {
        const char *way = proxy(c, here, to, to->name, fields);
        add_route(t.out, to->store, routes ? way : SERVE, false);
        add_trial_route(t.out, to->store, way);
        if (to != here) { /* mail that goes round in a circle would bounce */
            fprintf(t.out, "loop/%s/%s" GOES_ON " " MAP_FIELD "=" MAP_MOVING "\n", to->store,
                    to->address);
        }
        if (to != here && (silent >> (to - c->routes) & 1) != 0) {
            fprintf(t.out, "silent/%s" GOES_ON " " MAP_FIELD "=" MAP_MOVING "\n", to->store);
        }
    }
    return put(c, MAP_ROUTES, &t, e);
}

enum failover_mode map_mode(const struct feed_config *c)
{
    char path[PATH_MAX], line[sizeof(OBSERVE)] = "";
    FILE *in = fopen(path_of(c, MAP_ROUTES, path), "re");
    if (in == NULL) {
        return MODE_UNKNOWN;
    }
    bool observes = fgets(line, sizeof(line), in) != NULL && strcmp(line, OBSERVE) == 0;
    fclose(in);
    return observes ? MODE_OBSERVE : MODE_MANUAL;
}

/* ---- callers ---- */

/* Dovecot logs an error for a key that stands twice. */
static void add_caller(struct text *t, const char *address)
{
    char line[FIELDS_MAX];
    text_format(line, sizeof(line), "\nfrom/%s" GOES_ON " " MAP_CALLER_FIELD "=known", address);
    if (fflush(t->out) == 0 && strstr(t->data, line) == NULL) {
        fputs(line, t->out);
    }
}

/* Each address of this host counts, because Postfix may dial from any of them. The first line ends
 * the lookup of an unknown caller before a name is looked at, so all names get the same 451. */
static enum status write_callers(const struct feed_config *c, struct error *e)
{
    char address[ROUTE_ADDRESS_SIZE];
    struct ifaddrs *own;
    struct text t = {0};
    if (getifaddrs(&own) != 0) {
        return error_set(e, STATUS_IO, "cannot list the addresses of this host: %s",
                         strerror(errno));
    }
    if ((t.out = open_memstream(&t.data, &t.size)) == NULL) {
        goto out;
    }
    fprintf(t.out,
            "to/%s/%u/" ENDS "proxy=yes host=caller-is-no-mail-host.invalid hostip=" MAP_NOWHERE
            " proxy_timeout=1",
            feed_config_route(c, c->store)->address, MAP_LMTP_PORT);
    for (const struct ifaddrs *a = own; a != NULL; a = a->ifa_next) {
        const struct sockaddr_in *at = (const void *)a->ifa_addr;
        if (at != NULL && at->sin_family == AF_INET) {
            add_caller(&t, inet_ntop(AF_INET, &at->sin_addr, address, sizeof(address)));
        }
    }
    for (unsigned i = 0; i < c->routes_n; i++) {
        add_caller(&t, c->routes[i].address);
    }
    for (unsigned i = 0; i < c->lmtp_clients.n; i++) {
        if (feed_config_is_address(c->lmtp_clients.items[i])) {
            add_caller(&t, c->lmtp_clients.items[i]);
        }
    }
    fputs("\n", t.out);
out:
    freeifaddrs(own);
    return put(c, MAP_CALLERS, &t, e);
}

/* ---- the directory ---- */

/* New files get the group of a directory with S_ISGID. */
enum status map_create(const struct feed_config *c, gid_t group, bool closed, struct error *e)
{
    char path[PATH_MAX];
    struct stat st;
    bool made = mkdir(c->map_directory, 0700) == 0;
    if ((made && (chown(c->map_directory, (uid_t)-1, group) != 0 ||
                  chmod(c->map_directory, S_ISGID | 0750) != 0)) ||
        (!made && errno != EEXIST) || stat(c->map_directory, &st) != 0) {
        return error_set(e, STATUS_IO, "[routing] directory: cannot make %s: %s", c->map_directory,
                         strerror(errno));
    }
    if (st.st_uid != geteuid() || st.st_mode != (S_IFDIR | S_ISGID | 0750)) {
        return error_set(e, STATUS_PERMISSION,
                         "[routing] directory: %s must be a directory of root with mode 2750, and "
                         "with the group of Dovecot's auth process. What to do: name a new one",
                         c->map_directory);
    }
    enum failover_mode mode = closed && map_mode(c) == MODE_UNKNOWN ? MODE_MANUAL : map_mode(c);
    enum status s = OK;
    for (const char *const *name = (const char *const[]){MAP_HOMES, MAP_MOVES, NULL};
         s == OK && *name != NULL; name++) {
        s = access(path_of(c, *name, path), F_OK) == 0 ? OK : map_write_users(c, *name, NULL, e);
    }
    s = s == OK ? map_write_routes(c, c->store, mode != MODE_UNKNOWN ? mode : MODE_OBSERVE, 0, e)
                : s;
    return s == OK ? write_callers(c, e) : s;
}

void map_remove(const struct feed_config *c)
{
    char path[PATH_MAX];
    if (unlink(path_of(c, MAP_ROUTES, path)) == 0) { /* else the directory may not be ours */
        unlink(path_of(c, MAP_HOMES, path));
        unlink(path_of(c, MAP_MOVES, path));
        unlink(path_of(c, MAP_CALLERS, path));
        unlink(path_of(c, "new", path));
        rmdir(c->map_directory);
    }
}
