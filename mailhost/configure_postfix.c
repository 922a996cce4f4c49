/* The part of `mailfeed configure` for Postfix, and `mailfeed wait`. */
#include "mailhost/configure.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/spawn.h"
#include "base/text.h"
#include "mailhost/base/postconf.h"
#include "mailhost/delivery_path.h"
#include "mailhost/helper/map.h"
#include "mailhost/shadow/shadows.h"

#define DIAL_PAUSE_US 200000u

/* A transport keeps its old value, which counts while OWN_TRANSPORT is empty. So a purge can take
 * the change back when this program is gone (debian/mailfeed.postrm). See postconf(5). */
#define OWN_TRANSPORT   "mailquorum_lmtp"
#define TRANSPORT_BEGIN "${" OWN_TRANSPORT "?{$" OWN_TRANSPORT "}:{"
#define TRANSPORT_END   "}}"

static bool run(const struct feed_config *c, const char *program, const char *const *words,
                bool quiet)
{
    struct buffer b = {0};
    bool good = fflush(stdout) == 0 && postconf_run(program, postconf_first(c), words,
                                                    quiet ? &postconf_quietly : NULL, &b);
    buffer_deinit(&b);
    return good;
}

/* Returns a connection to our milter, or -1. */
static int dial_milter(const char *queue)
{
    struct sockaddr_un a = {AF_UNIX, DOOR_MILTER};
    int fd =
        queue != NULL && chdir(queue) == 0 ? socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0) : -1;
    if (fd >= 0 && connect(fd, (struct sockaddr *)&a, sizeof(a)) != 0) {
        close(fd);
        fd = -1;
    }
    return fd;
}

/* Returns `out`, or NULL if postconf fails. */
static const char *find_queue(const struct feed_config *c, char out[PATH_MAX])
{
    struct buffer b = {0};
    bool found =
        postconf_run(c->postconf, postconf_first(c), WORDS("-hx", "queue_directory"), NULL, &b);
    if (found) {
        const char *line = (const char *)b.data;
        text_format(out, PATH_MAX, "%.*s", (int)strcspn(line, "\n"), line);
    }
    buffer_deinit(&b);
    return found ? out : NULL;
}

/* With c == NULL it only prints them. */
static enum status make_changes(const struct feed_config *c, const struct buffer *changes,
                                struct error *e)
{
    const char *option = (const char *)changes->data, *end = option + changes->size;
    while (option < end) {
        const char *argument = option + strlen(option) + 1;
        if (c == NULL) {
            printf("# postconf %s '%s'\n", option, argument);
        } else if (!run(c, c->postconf, WORDS(option, argument), false)) {
            return error_set(e, STATUS_IO,
                             "postconf has failed, as the lines above say. Postfix was not "
                             "reloaded. What to do: repeat the command, or add --undo-postfix");
        }
        option = argument + strlen(argument) + 1;
    }
    return OK;
}

/* The program postfix stands beside postconf. */
static enum status reload(const struct feed_config *c, struct error *e)
{
    char program[FEED_PATH_MAX + 8];
    const char *slash = strrchr(c->postconf, '/');
    text_format(program, sizeof(program), "%.*spostfix",
                slash != NULL ? (int)(slash + 1 - c->postconf) : 0, c->postconf);
    if (!run(c, program, WORDS("status"), true)) {
        printf("Postfix does not run. It reads its settings when it starts.\n");
        return OK;
    }
    if (!run(c, program, WORDS("reload"), true)) {
        return error_set(e, STATUS_IO, "the settings are written. What to do: postfix reload");
    }
    printf("Postfix was reloaded.\n");
    return OK;
}

static enum status carry_out(const struct feed_config *c, enum shadow_mode wanted,
                             enum configure_mode mode, const struct buffer *changes,
                             struct error *e)
{
    char queue[PATH_MAX];
    bool needs_feed = wanted == SHADOWS_REQUIRE && mode != CONFIGURE_PRINT;
    int feed = needs_feed ? dial_milter(find_queue(c, queue)) : -2;
    if (mode != CONFIGURE_SHOWN) {
        printf("# For [postfix] shadow = %s, Postfix needs these commands%s%s:\n",
               words_shadow_mode(wanted), postconf_first(c) != NULL ? ", with -c " : "",
               postconf_first(c) != NULL ? postconf_first(c) : "");
        (void)make_changes(NULL, changes, e);
    }
    if (feed == -1) {
        printf("WARNING: Postfix will answer all mail with 451 until you restart mailfeed.\n");
    } else if (feed >= 0) {
        close(feed);
    }
    if (mode == CONFIGURE_PRINT) {
        return OK;
    }
    enum status s = mode == CONFIGURE_ASK ? configure_ask("Run this, and reload Postfix?", e) : OK;
    s = s == OK ? make_changes(c, changes, e) : s;
    return s == OK ? reload(c, e) : s;
}

/* The value as main.cf has it; empty if postconf fails. */
static void read_setting(const struct feed_config *c, const char *name, char out[DELIVERY_TEXT_MAX])
{
    struct buffer b = {0};
    bool known =
        postconf_run(c->postconf, postconf_first(c), WORDS("-h", name), &postconf_quietly, &b) &&
        b.size < DELIVERY_TEXT_MAX;
    const char *value = known ? (const char *)b.data : "";
    text_format(out, DELIVERY_TEXT_MAX, "%.*s", (int)strcspn(value, "\n"), value);
    buffer_deinit(&b);
}

enum status configure_transport(const struct feed_config *c, const char *setting,
                                const char *transport, enum configure_mode mode, struct error *e)
{
    char old[DELIVERY_TEXT_MAX], own[2 * DELIVERY_TEXT_MAX], line[3 * DELIVERY_TEXT_MAX];
    read_setting(c, setting, old);
    if (strncmp(old, "lmtp:unix:", 10) != 0 || strstr(old, "dovecot") == NULL ||
        strpbrk(old, "{}") != NULL) {
        return OK;
    }
    text_format(own, sizeof(own), OWN_TRANSPORT " = %s", transport);
    text_format(line, sizeof(line), "%s = " TRANSPORT_BEGIN "%s" TRANSPORT_END, setting, old);
    printf(
        "# Dovecot 2.3 passes mail on only by TCP, so Postfix needs this command:\n"
        "# postconf -e '%s' '%s'\n",
        own, line);
    enum status s = mode == CONFIGURE_ASK ? configure_ask("Run this, and reload Postfix?", e) : OK;
    if (s == OK && !run(c, c->postconf, WORDS("-e", own, line), false)) {
        return error_set(e, STATUS_IO, "postconf has failed, as the lines above say");
    }
    return s == OK ? reload(c, e) : s;
}

/* After a purge the setting is there, and empty. */
enum status configure_transport_again(const struct feed_config *c, struct error *e)
{
    char line[DELIVERY_TEXT_MAX];
    struct buffer b = {0};
    text_format(line, sizeof(line), OWN_TRANSPORT " = lmtp:inet:%s:%u\n",
                feed_config_route(c, c->store)->address, MAP_LMTP_PORT);
    bool stale = c->postfix &&
                 postconf_run(c->postconf, postconf_first(c), WORDS("-n", OWN_TRANSPORT),
                              &postconf_quietly, &b) &&
                 b.data[0] != '\0' && strcmp((const char *)b.data, line) != 0;
    buffer_deinit(&b);
    if (!stale) {
        return OK;
    }
    line[strlen(line) - 1] = '\0';
    printf("# postconf -e '%s'\n", line);
    return run(c, c->postconf, WORDS("-e", line), false)
               ? reload(c, e)
               : error_set(e, STATUS_IO, "postconf has failed, as the lines above say");
}

static enum status restore_transports(const struct feed_config *c, struct error *e)
{
    char now[DELIVERY_TEXT_MAX], line[2 * DELIVERY_TEXT_MAX];
    int begin = (int)strlen(TRANSPORT_BEGIN), end = (int)strlen(TRANSPORT_END);
    bool done = true;
    read_setting(c, OWN_TRANSPORT, now);
    if (now[0] == '\0') {
        return OK;
    }
    for (unsigned i = 0; i < DELIVERY_SETTINGS; i++) {
        read_setting(c, delivery_settings[i], now);
        int size = (int)strlen(now) - begin - end;
        if (size > 0 && strncmp(now, TRANSPORT_BEGIN, (size_t)begin) == 0) {
            text_format(line, sizeof(line), "%s = %.*s", delivery_settings[i], size, now + begin);
            done = run(c, c->postconf, WORDS("-e", line), true) && done;
            printf("# postconf -e '%s'\n", line);
        }
    }
    return done && run(c, c->postconf, WORDS("-X", OWN_TRANSPORT), true)
               ? reload(c, e)
               : error_set(e, STATUS_IO, "postconf fails. What to do: postfix check");
}

/* A host that has never had shadows needs no word about them. */
enum status configure_postfix(const struct feed_config *c, enum configure_mode mode,
                              struct error *e)
{
    enum shadow_mode wanted = mode >= CONFIGURE_UNDO ? SHADOWS_OFF : (enum shadow_mode)c->shadow;
    struct postfix_plan plan = {0};
    enum status s = c->postfix ? postfix_plan_here(c, wanted, &postconf_quietly, &plan) : OK;
    if (s == STATUS_CONFLICT) {
        s = error_set(e, s,
                      "with its setting %s, Postfix would not ask our milter as the last one. What "
                      "to do: see \"Settings that you must change\" in shadows.md",
                      plan.first);
    } else if (s != OK) {
        s = c->shadow == SHADOWS_OFF ? OK
                                     : error_set(e, s, "postconf fails. What to do: postfix check");
    } else if (plan.changes.size > 0) {
        s = carry_out(c, wanted, mode, &plan.changes, e);
    } else if (wanted != SHADOWS_OFF && mode != CONFIGURE_PRINT) {
        printf("The settings of Postfix are up to date.\n");
    }
    buffer_deinit(&plan.changes);
    /* While the host routes, Dovecot 2.3 would crash at its unix socket. */
    bool ends_routing = mode >= CONFIGURE_UNDO || (c->routes_n == 0 && mode != CONFIGURE_PRINT);
    return s == OK && c->postfix && ends_routing && map_mode(c) != MODE_MANUAL
               ? restore_transports(c, e)
               : s;
}

/* A file that sets `shadow` already does not load with these lines, and loses them again. */
static enum status require_shadows(const char *file, struct error *e)
{
    static const char lines[] = "\n[postfix]\nshadow = require\n";
    static struct feed_config tried;
    int fd = open(file, O_WRONLY | O_APPEND | O_CLOEXEC);
    off_t size = fd >= 0 ? lseek(fd, 0, SEEK_END) : -1;
    bool written =
        size >= 0 && write(fd, lines, sizeof(lines) - 1) == sizeof(lines) - 1 && fsync(fd) == 0;
    enum status s = written ? feed_config_load(file, &tried, e)
                            : error_set(e, STATUS_IO, "cannot write %s: %s", file, strerror(errno));
    if (s != OK && size >= 0 && ftruncate(fd, size) == 0 && written) {
        s = error_prefix(e, "nothing has changed. Remove your own line for `shadow` first");
    }
    close(fd);
    return s;
}

/* The feed restarts first. Otherwise Postfix would ask a milter that does not listen yet. */
enum status configure_shadows(struct feed_config *c, const char *file, enum configure_mode mode,
                              struct error *e)
{
    bool required = c->shadow == SHADOWS_REQUIRE;
    if (!c->postfix || !c->dovecot) {
        return error_set(e, STATUS_CONFLICT, "shadows need Postfix and Dovecot on this host");
    }
    c->shadow = SHADOWS_REQUIRE;
    printf(
        "This sets [postfix] shadow = require in %s, and restarts mailfeed.\nPostfix then "
        "accepts a message when both sites have it, and none while the feed is down.\n",
        file);
    enum status s = configure_postfix(c, CONFIGURE_PRINT, e);
    s = s == OK && mode == CONFIGURE_ASK ? configure_ask("Do this, and reload Postfix?", e) : s;
    s = s == OK && !required ? require_shadows(file, e) : s;
    if (s == OK && !spawn_wait(WORDS("systemctl", "restart", "mailfeed"))) {
        return error_set(
            e, STATUS_IO,
            "systemd has not restarted the feed, and Postfix is as it was. What to "
            "do: restart it, and run mailfeed configure (in containers: containers.md)");
    }
    if (s == OK && !configure_wait(c, NULL)) {
        return error_set(e, STATUS_IO,
                         "the feed does not answer, and Postfix is as it was. What "
                         "to do: read clusterctl status, and repeat the command");
    }
    return s == OK ? configure_postfix(c, CONFIGURE_SHOWN, e) : s;
}

bool configure_wait(const struct feed_config *c, const char *queue)
{
    uint64_t until_ms = clock_monotonic_ms(&clock_system) + SHADOWS_CLEAR_MS, now_ms;
    bool cleared = queue == NULL && c->shadow == SHADOWS_OFF;
    char found[PATH_MAX];
    while (!cleared && (now_ms = clock_monotonic_ms(&clock_system)) < until_ms) {
        char answer[MILTER_SHORT_SIZE];
        queue = queue != NULL ? queue : find_queue(c, found);
        int fd = dial_milter(queue);
        cleared = fd >= 0 && send(fd, MILTER_START, MILTER_SHORT_SIZE, MSG_NOSIGNAL) > 0 &&
                  poll(&(struct pollfd){fd, POLLIN, 0}, 1, (int)(until_ms - now_ms)) > 0 &&
                  read(fd, answer, sizeof(answer)) > 0;
        if (fd >= 0) {
            close(fd);
        }
        usleep(cleared ? 0 : DIAL_PAUSE_US);
    }
    return cleared;
}
