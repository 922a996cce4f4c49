/* The steps of the header, from the bottom of this file upwards. */
#include "mailhost/configure.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <limits.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/address.h"
#include "base/clock.h"
#include "base/text.h"
#include "mailhost/dovecot/dovecot_settings.h"
#include "mailhost/dovecot/own_file.h"
#include "mailhost/helper/doveadm_server.h"
#include "mailhost/helper/kept.h"
#include "mailhost/helper/map.h"
#include "mailhost/lmtp_firewall.h"
#include "mailhost/trial.h"

#define USERS_TRIED_MAX 50u /* a list may begin with accounts that have no mail */
#define TRIES_MAX       300u
#define TRY_PAUSE_US    100000u

/* The included file comes first, so that it exists before the other one names it. */
enum { FILE_INCLUDED, FILE_MAIN, FILES };

struct file {
    char path[PATH_MAX];
    char before[OWN_FILE_SIZE], after[OWN_FILE_SIZE]; /* empty: there is no file */
};

struct configure {
    const struct feed_config *config;
    char dovecot_conf[FEED_PATH_MAX], plugin_directory[FEED_PATH_MAX];
    char directory[PATH_MAX]; /* conf.d */
    bool made_directory;
    struct file files[FILES];
    struct dovecot_settings before, after;
    struct doveadm_server server;
    char user[USER_NAME_MAX + 1]; /* with whom the file is tried; empty: none */
    unsigned users_tried;
    struct trial trial;
};

/* ---- doveadm ---- */

typedef void take_line(struct configure *c, void *arg, const char *line);

static void read_lines(struct configure *c, FILE *in, take_line *take, void *arg)
{
    char *line = NULL;
    size_t size = 0;
    while (in != NULL && getline(&line, &size, in) > 0) {
        line[strcspn(line, "\r\n")] = '\0';
        take(c, arg, line);
    }
    free(line);
    if (in != NULL) {
        fclose(in);
    }
}

static bool doveadm(struct configure *c, const char *const *words, take_line *take, void *arg)
{
    const char *argv[8] = {c->config->doveadm, "-c", c->config->doveadm_config};
    posix_spawn_file_actions_t actions;
    int ends[2], status = -1;
    pid_t pid;
    size_t n = c->config->doveadm_config[0] != '\0' ? 3 : 1;
    do {
        argv[n++] = *words;
    } while (*words++ != NULL);
    if (fflush(stdout) != 0 || pipe2(ends, O_CLOEXEC) != 0) {
        return false;
    }
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, ends[1], STDOUT_FILENO);
    bool started = posix_spawn(&pid, argv[0], &actions, NULL, (char **)argv, environ) == 0;
    posix_spawn_file_actions_destroy(&actions);
    close(ends[1]);
    read_lines(c, fdopen(ends[0], "r"), take, arg);
    return started && waitpid(pid, &status, 0) == pid && status == 0;
}

/* The first line is `# VERSION (COMMIT): FILE`. */
static void take_setting(struct configure *c, void *settings, const char *line)
{
    const char *file = strstr(line, ": /");
    if (c->dovecot_conf[0] == '\0' && line[0] == '#' && file != NULL) {
        text_format(c->dovecot_conf, sizeof(c->dovecot_conf), "%s", file + 2);
    }
    dovecot_settings_take(settings, line);
}

static bool read_settings(struct configure *c, struct dovecot_settings *out)
{
    bool read = doveadm(c, WORDS("config", "-n"), take_setting, out);
    dovecot_settings_end(out);
    return read;
}

enum status configure_read_names(struct feed_config *config, struct error *e)
{
    static struct configure c;
    c.config = config;
    if (!read_settings(&c, &c.before)) {
        return error_set(e, STATUS_IO, "doveadm cannot read its settings, as the lines above say");
    }
    memcpy(config->names.prefix, c.before.facts.prefix, sizeof(config->names.prefix));
    config->names.separator = c.before.facts.separator;
    return OK;
}

static void take_directory(struct configure *c, void *arg, const char *line)
{
    (void)arg;
    text_format(c->server.base[0] == '\0' ? c->server.base : c->plugin_directory, FEED_PATH_MAX,
                "%s", line);
}

static bool read_directories(struct configure *c)
{
    return doveadm(c, WORDS("config", "-h", "base_dir", "mail_plugin_dir"), take_directory, NULL);
}

/* After a crash, master.pid may name another process, and `doveadm reload` would signal that. */
static bool dovecot_runs(struct configure *c)
{
    return doveadm_server_connect(&c->server) || c->server.base[0] != '\0';
}

static void print_line(struct configure *c, void *arg, const char *line)
{
    (void)c;
    (void)arg;
    puts(line);
}

static enum status reload(struct configure *c, struct error *e)
{
    doveadm_server_disconnect(&c->server);
    if (!doveadm(c, WORDS("reload"), print_line, NULL)) {
        return error_set(e, STATUS_IO, "doveadm reload has failed, as the lines above say");
    }
    printf("Dovecot was reloaded.\n");
    return OK;
}

/* ---- files ---- */

static enum status find_files(struct configure *c, struct error *e)
{
    char top[PATH_MAX];
    text_format(top, sizeof(top), "%s", c->dovecot_conf);
    char *slash = strrchr(top, '/');
    if (slash == NULL) {
        return error_set(e, STATUS_INVALID, "[dovecot] config: '%s' must begin with /", top);
    }
    *slash = '\0';
    text_format(c->directory, sizeof(c->directory), "%s/conf.d", top);
    text_format(c->files[FILE_MAIN].path, PATH_MAX, "%s/" OWN_FILE, top);
    text_format(c->files[FILE_INCLUDED].path, PATH_MAX, "%s/" OWN_FILE_INCLUDED, top);
    for (struct file *f = c->files; f < c->files + FILES; f++) {
        int fd = open(f->path, O_RDONLY | O_CLOEXEC);
        if (fd < 0 && errno == ENOENT) {
            continue;
        }
        ssize_t n = fd < 0 ? -1 : read(fd, f->before, sizeof(f->before) - 1);
        int why = errno;
        close(fd);
        if (n < 0) {
            return error_set(e, STATUS_IO, "cannot read %s: %s", f->path, strerror(why));
        }
    }
    return OK;
}

/* Dovecot never sees half a file. An empty text removes the file. */
static enum status put(const char *path, const char *text, struct error *e)
{
    char fresh[PATH_MAX + 4];
    if (text[0] == '\0') {
        return unlink(path) == 0 || errno == ENOENT
                   ? OK
                   : error_set(e, STATUS_IO, "cannot remove %s: %s", path, strerror(errno));
    }
    text_format(fresh, sizeof(fresh), "%s.new", path);
    int fd = open(fresh, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0644);
    bool written = fd >= 0 && dprintf(fd, "%s", text) == (int)strlen(text) && fsync(fd) == 0 &&
                   rename(fresh, path) == 0;
    int why = errno;
    close(fd);
    if (!written) {
        unlink(fresh);
        return error_set(e, STATUS_IO, "cannot write %s: %s", path, strerror(why));
    }
    return OK;
}

static enum status write_files(struct configure *c, struct error *e)
{
    enum status s = OK;
    c->made_directory = mkdir(c->directory, 0755) == 0;
    for (const struct file *f = c->files; s == OK && f < c->files + FILES; f++) {
        s = put(f->path, f->after, e);
    }
    return s;
}

static bool roll_back(const struct configure *c)
{
    struct error e = {0};
    for (const struct file *f = c->files; f < c->files + FILES; f++) {
        if (put(f->path, f->before, &e) != OK) {
            printf("The earlier state did not come back: %s.\n", e.text);
        }
    }
    if (c->made_directory) {
        rmdir(c->directory);
    }
    return e.status == OK;
}

static bool is_below(const char *path, const char *top)
{
    size_t n = strlen(top);
    return strncmp(path, top, n) == 0 && (path[n] == '/' || path[n] == '\0');
}

static bool is_content(const struct dirent *entry)
{
    return entry->d_name[0] != '.' && strcmp(entry->d_name, "lost+found") != 0;
}

/* The helper removes old files from a directory with the mark, so only an empty one gets it. */
static enum status mark_kept_directory(const char *path, struct error *e)
{
    char mark[PATH_MAX];
    bool empty = true;
    text_format(mark, sizeof(mark), "%s/" KEPT_MARK, path);
    if (access(mark, F_OK) == 0) {
        return OK;
    }
    DIR *d = opendir(path);
    for (const struct dirent *entry; d != NULL && empty && (entry = readdir(d)) != NULL;) {
        empty = !is_content(entry);
    }
    if (d == NULL || closedir(d) != 0 || !empty) {
        return error_set(e, STATUS_CONFLICT,
                         "[copy] kept_directory: %s has other files, which the end of the "
                         "retention could remove. What to do: name a new directory",
                         path);
    }
    int fd = open(mark, O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
    return fd >= 0 && close(fd) == 0
               ? OK
               : error_set(e, STATUS_IO, "cannot write %s: %s", mark, strerror(errno));
}

/* A directory that exists may be another one's, so its owner and mode stay. */
static enum status make_kept_directory(const char *path, struct error *e)
{
    static const char *const confined[] = {
        "/boot", "/etc", "/root", "/tmp", "/usr", "/var/tmp", "/var/lib/mailquorum"};
    struct stat st;
    if ((mkdir(path, 0711) != 0 && errno != EEXIST) || stat(path, &st) != 0) {
        return error_set(e, STATUS_IO, "[copy] kept_directory: cannot make %s: %s", path,
                         strerror(errno));
    }
    if (!S_ISDIR(st.st_mode) || st.st_uid != geteuid() || (st.st_mode & 0733) != 0711) {
        return error_set(e, STATUS_PERMISSION,
                         "[copy] kept_directory: %s must be a directory of root with mode 0711. "
                         "What to do: name a new directory, or change its owner and mode",
                         path);
    }
    for (size_t i = 0; i < sizeof(confined) / sizeof(*confined); i++) {
        if (is_below(path, confined[i])) {
            printf(
                "Under systemd the helper of mailfeed cannot write below %s. If you use systemd, "
                "set [copy] kept_directory to a place below /var/lib, /srv or /home.\n",
                confined[i]);
        }
    }
    return mark_kept_directory(path, e);
}

/* ---- routing ---- */

/* Dovecot would not start with a listener at a foreign address. */
static enum status check_hosts(const struct feed_config *c, struct error *e)
{
    const struct route_host *own = feed_config_route(c, c->store);
    if (own == NULL || !address_is_own(own->address)) {
        return error_set(e, STATUS_INVALID,
                         "[routing] hosts must name store %s, with an address that this host has",
                         c->store);
    }
    return access(c->route_ca, R_OK) == 0
               ? OK
               : error_set(e, STATUS_NOT_FOUND, "[routing] ca: cannot read %s", c->route_ca);
}

/* Without the map this host would serve all users, also those who live elsewhere. */
static enum status may_end_routing(const struct feed_config *c, struct error *e)
{
    return map_mode(c) != MODE_MANUAL
               ? OK
               : error_set(e, STATUS_CONFLICT,
                           "this host routes users, so nothing has changed. What to do: clusterctl "
                           "config set failover.mode observe. If the cluster or the feed is gone "
                           "for good, remove %s/" MAP_ROUTES " just before you repeat the command",
                           c->map_directory);
}

static enum status make_map(const struct configure *c, struct error *e)
{
    const char *name = c->before.routing.group[0] != '\0' ? c->before.routing.group : "dovecot";
    const struct group *group = getgrnam(name);
    /* If Dovecot asks a map that does not exist, the host was rebuilt, and users may have moved. */
    bool closed = (c->before.facts.traits & STORE_ROUTING) != 0;
    return group != NULL ? map_create(c->config, group->gr_gid, closed, e)
                         : error_set(e, STATUS_NOT_FOUND,
                                     "Dovecot's default_internal_group %s does not exist", name);
}

static enum status explain_trial(const struct trial *t, struct error *e)
{
    struct words words;
    struct problem_facts facts = trial_facts(&t->outcome);
    problem_words(t->outcome.fault, &facts, &words);
    return error_set(e, STATUS_CONFLICT, "%s. What to do: %s", words.text, words.hint);
}

/* A reload is only a signal, so the old processes may still answer for a moment. */
static enum status try_routing(struct configure *c, struct error *e)
{
    uint64_t until_ms = clock_monotonic_ms(&clock_system) + TRIES_MAX * TRY_PAUSE_US / 1000;
    while (!trial_dovecot(&c->trial)) {
        if (clock_monotonic_ms(&clock_system) >= until_ms) {
            return explain_trial(&c->trial, e);
        }
        usleep(TRY_PAUSE_US);
    }
    printf("Dovecot follows the map in %s.\n", c->config->map_directory);
    return OK;
}

static enum status finish_routing(struct configure *c, enum configure_mode mode, struct error *e)
{
    const char *own = feed_config_route(c->config, c->config->store)->address;
    if (c->config->lmtp_clients.n == 0 && route_settings_listens(&c->before.routing, own)) {
        printf(
            "Your own LMTP listener at port %u of %s takes mail from anybody, as before. To let "
            "only the mail hosts in, set [routing] lmtp_clients = %s, and add its other clients.\n",
            MAP_LMTP_PORT, own, own);
    }
    lmtp_firewall_set(c->config, &c->before.routing);
    if (!c->after.routing.login_limits) {
        printf(
            "WARNING: this Dovecot takes only 100 IMAP sessions with TLS, or of users who live "
            "elsewhere. What to do: set service_count = 0 in service imap-login.\n");
    }
    const struct trial_outcome *fault = &c->trial.outcome;
    if (configure_transport_again(c->config, e) != OK) {
        return e->status;
    }
    if (!trial_postfix(&c->trial) && fault->cause == CAUSE_POSTFIX &&
        configure_transport(c->config, fault->names[0], fault->names[1], mode, e) != OK) {
        return e->status;
    }
    if (!trial_postfix(&c->trial)) {
        printf("The file is in place. This host cannot route yet:\n");
        if (c->user[0] != '\0' && trial_refuses_user(&c->trial, c->user)) {
            return error_set(e, STATUS_CONFLICT,
                             "Postfix must deliver by LMTP, but that would bounce the mail of %s. "
                             "What to do: let auth_username_format of Dovecot's LMTP %s the "
                             "domain, and repeat the command",
                             c->user, strchr(c->user, '@') != NULL ? "keep" : "remove");
        }
        return explain_trial(&c->trial, e);
    }
    printf(
        "%s\nIf mailfeed runs already, restart it. It tries the other hosts, and clusterctl status "
        "has the result.\n",
        c->config->postfix ? "Postfix delivers by LMTP. Check your transport_maps yourself."
                           : "No Postfix was checked. All mail must arrive by LMTP.");
    return OK;
}

/* ---- before ---- */

static enum status check_before(const struct configure *c, struct error *e)
{
    uint32_t version = c->before.facts.version;
    if (version != 203 && version != 204) {
        return error_set(e, STATUS_INVALID,
                         "this host has Dovecot %u.%u. What to do: install Dovecot 2.3 or 2.4",
                         version / 100, version % 100);
    }
    if (c->before.replicator) {
        return error_set(e, STATUS_CONFLICT,
                         "Dovecot's replicator is on (mail_replica), and could delete no mail with "
                         "our file. What to do: switch it off first, as from-replicator.md says");
    }
    if (!c->before.has_inbox) {
        return error_set(e, STATUS_INVALID,
                         "Dovecot's configuration names no namespace for the INBOX, so it can have "
                         "no second one. What to do: add these three lines to %s, which change "
                         "nothing else:\nnamespace inbox {\n  inbox = yes\n}",
                         c->dovecot_conf);
    }
    return c->config->routes_n > 0 ? check_hosts(c->config, e) : may_end_routing(c->config, e);
}

static enum status plan_files(struct configure *c, struct error *e)
{
    struct file *main = &c->files[FILE_MAIN], *included = &c->files[FILE_INCLUDED];
    char path[PATH_MAX], gateway[PATH_MAX];
    uint32_t version = c->before.facts.version;
    text_format(path, sizeof(path), "%s/old-stats", c->plugin_directory);
    if (version == 203 && realpath(path, gateway) != NULL) {
        own_file_guard(gateway, included->path, main->after);
        return own_file_settings(c->config, &c->before, included->after, e);
    }
    if (version == 203) {
        printf("Run mailfeed configure --undo before you install Dovecot 2.4.\n");
    }
    return own_file_settings(c->config, &c->before, main->after, e);
}

static bool changes(const struct configure *c)
{
    const struct file *f = c->files;
    return strcmp(f[0].before, f[0].after) != 0 || strcmp(f[1].before, f[1].after) != 0;
}

enum status configure_ask(const char *question, struct error *e)
{
    char answer[8] = "";
    if (!isatty(STDIN_FILENO)) {
        return error_set(e, STATUS_CANCELED, "this step was not done. To do it, add --yes");
    }
    printf("%s [y/N] ", question);
    fflush(stdout);
    bool yes = fgets(answer, sizeof(answer), stdin) != NULL &&
               (strcasecmp(answer, "y\n") == 0 || strcasecmp(answer, "yes\n") == 0);
    return yes ? OK : error_set(e, STATUS_CANCELED, "this step was not done");
}

static enum status agree(const struct configure *c, enum configure_mode mode, struct error *e)
{
    for (const struct file *f = c->files; f < c->files + FILES; f++) {
        if (f->after[0] != '\0') {
            printf("---- %s\n%s\n", f->path, f->after);
        }
    }
    return mode == CONFIGURE_YES
               ? OK
               : configure_ask(
                     "Write this, and reload Dovecot? Mail clients may have to connect again.", e);
}

/* ---- after ---- */

static enum status check_after(struct configure *c, struct error *e)
{
    char plugin[PLUGIN_NAME_SIZE];
    const char *path = c->files[FILE_MAIN].path;
    if (!read_settings(c, &c->after)) {
        return error_set(e, STATUS_INVALID,
                         "Dovecot refuses its configuration with %s, as the lines above say", path);
    }
    if (!c->after.has_kept) {
        return error_set(e, STATUS_NOT_FOUND,
                         "Dovecot does not read %s. What to do: add this line at the end of %s, "
                         "and repeat the command:\n!include_try " OWN_FILE,
                         path, c->dovecot_conf);
    }
    if (dovecot_settings_lost_plugin(&c->before, &c->after, plugin)) {
        return error_set(e, STATUS_CONFLICT,
                         "doveadm would lose the plugin %s, because Dovecot reads a global "
                         "mail_plugins after %s. What to do: move that setting into an earlier "
                         "file, such as %s/10-mail.conf, and repeat the command",
                         plugin, path, c->directory);
    }
    if ((c->after.facts.traits & STORE_RETENTION) == 0) {
        return error_set(e, STATUS_CONFLICT,
                         "a setting that Dovecot reads after %s replaces one of ours. What to do: "
                         "remove `executable` from your service doveadm, and move `mail_plugins` "
                         "of your protocol doveadm into an earlier file",
                         path);
    }
    const char *unrouted = route_settings_unrouted(&c->after.routing);
    if (c->config->routes_n > 0 && unrouted != NULL) {
        return error_set(e, STATUS_CONFLICT,
                         "Dovecot would ask a passdb of your protocol %s before the map. What to "
                         "do: move it out of that section, or into a file after %s",
                         unrouted, path);
    }
    return OK;
}

/* The user must work without our file. Otherwise a failure would say nothing about the file. */
static void take_user(struct configure *c, void *arg, const char *name)
{
    (void)arg;
    if (c->user[0] != '\0' || c->users_tried == USERS_TRIED_MAX || name[0] == '#' ||
        !doveadm_user_valid(name) || !feed_config_follows(c->config, name)) {
        return;
    }
    c->users_tried++;
    c->server.user = name;
    if (doveadm_server_run(&c->server, WORDS("mailbox path", "INBOX"))) {
        text_format(c->user, sizeof(c->user), "%s", name);
    }
    c->server.user = c->user;
}

/* A reload is only a signal, so the old processes may still answer for a moment. */
static enum status try_file(struct configure *c, struct error *e)
{
    if (c->user[0] == '\0' && !doveadm_server_connect(&c->server)) {
        return error_set(e, STATUS_IO,
                         "no mail can be copied: %s. What to do: read Dovecot's log, and correct "
                         "your service doveadm",
                         c->server.why);
    }
    if (c->user[0] == '\0') {
        printf("The file was not tried, because Dovecot knows no user yet. %s\n", c->server.why);
        return OK;
    }
    for (unsigned i = 1; !doveadm_server_keeps(&c->server); i++) {
        if (i == TRIES_MAX) {
            return error_set(e, STATUS_IO, "the file does not work for the user %s: %s", c->user,
                             c->server.why);
        }
        doveadm_server_disconnect(&c->server);
        usleep(TRY_PAUSE_US);
    }
    printf("The file works: Dovecot keeps deleted copies in %s.\n", c->config->kept_directory);
    return OK;
}

static enum status put_in_force(struct configure *c, struct error *e)
{
    if (c->config->iterate) {
        (void)doveadm(c, WORDS("user", "*"), take_user, NULL); /* try_file() says if none came */
    } else {
        read_lines(c, fopen(c->config->users_file, "re"), take_user, NULL);
    }
    bool routes = c->config->routes_n > 0;
    bool in_force = !changes(c) && c->user[0] != '\0' && doveadm_server_keeps(&c->server) &&
                    (!routes || trial_dovecot(&c->trial));
    enum status s = in_force ? OK : reload(c, e);
    s = s == OK ? try_file(c, e) : s;
    return s == OK && routes ? try_routing(c, e) : s;
}

/* ---- the command ---- */

static enum status install(struct configure *c, enum configure_mode mode, struct error *e)
{
    bool runs = false;
    enum status s = plan_files(c, e);
    s = s == OK && changes(c) ? agree(c, mode, e) : s;
    s = s == OK ? make_kept_directory(c->config->kept_directory, e) : s;
    s = s == OK && c->config->routes_n > 0 ? make_map(c, e) : s;
    if (s != OK) {
        return s;
    }
    s = changes(c) ? write_files(c, e) : OK;
    s = s == OK ? check_after(c, e) : s;
    if (s == OK) {
        printf("%s %s.\n", c->files[FILE_MAIN].path, changes(c) ? "was written" : "is up to date");
        runs = dovecot_runs(c);
    }
    if (s == OK && !runs) {
        printf("Dovecot does not run. It reads the file when it starts.\n");
    }
    s = runs ? put_in_force(c, e) : s;
    if (s != OK && changes(c) && roll_back(c)) {
        printf("Dovecot's configuration is as it was before.\n");
        if (runs) {
            (void)reload(c, NULL); /* the first failure matters more */
        }
    }
    if (s == OK && c->config->routes_n == 0 && (c->before.facts.traits & STORE_ROUTING) != 0) {
        lmtp_firewall_remove();
    }
    return s == OK && c->config->routes_n > 0 ? finish_routing(c, mode, e) : s;
}

/* Our file may be the reason why Dovecot cannot read its settings, so it goes first. */
static enum status undo(struct configure *c, struct error *e)
{
    bool existed = changes(c);
    enum status s = may_end_routing(c->config, e);
    s = s == OK ? put(c->files[FILE_MAIN].path, "", e) : s;
    s = s == OK ? put(c->files[FILE_INCLUDED].path, "", e) : s;
    if (s != OK) {
        return s;
    }
    printf("%s %s. Kept mail stays in %s.\n", c->files[FILE_MAIN].path,
           existed ? "was removed" : "does not exist", c->config->kept_directory);
    if (existed && !read_directories(c)) {
        return error_set(e, STATUS_IO, "Dovecot was not reloaded, as the lines above say");
    }
    s = existed && dovecot_runs(c) ? reload(c, e) : OK;
    if (s == OK && map_mode(c->config) != MODE_UNKNOWN) {
        map_remove(c->config);
        lmtp_firewall_remove();
        printf(
            "The map was removed. If Postfix delivers to port %u, check that Dovecot still "
            "listens there. Take [routing] hosts out of mailfeed.conf, and restart mailfeed.\n",
            MAP_LMTP_PORT);
    }
    return s;
}

static void leave(struct doveadm_server *s)
{
    (void)s;
    _exit(1); /* there is no feed to wait for, so poll() itself has failed */
}

enum status configure_run(const struct feed_config *config, enum configure_mode mode,
                          struct error *e)
{
    static struct configure c;
    static char text[OWN_FILE_SIZE];
    c.config = c.server.config = config;
    c.server.fd = c.server.feed = -1;
    c.server.leave = leave;
    memcpy(c.dovecot_conf, config->doveadm_config, sizeof(c.dovecot_conf));
    umask(0022);
    bool read = read_settings(&c, &c.before);
    if (c.dovecot_conf[0] == '\0') {
        text_format(c.dovecot_conf, sizeof(c.dovecot_conf), "/etc/dovecot/dovecot.conf");
    }
    if (mode == CONFIGURE_UNDO) {
        return find_files(&c, e) == OK ? undo(&c, e) : e->status;
    }
    if (!read || !read_directories(&c)) {
        return error_set(e, STATUS_IO,
                         "doveadm cannot read %s, as the lines above say. If they name " OWN_FILE
                         ", run mailfeed configure --undo first",
                         c.dovecot_conf);
    }
    c.trial.config = config;
    c.trial.version = c.before.facts.version;
    enum status s = check_before(&c, e);
    if (s == OK && mode == CONFIGURE_PRINT) {
        s = own_file_settings(config, &c.before, text, e);
        fputs(s == OK ? text : "", stdout);
        return s;
    }
    s = s == OK ? find_files(&c, e) : s;
    return s == OK ? install(&c, mode, e) : s;
}
