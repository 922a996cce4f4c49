/* The part of `mailfeed configure` for Postfix, and `mailfeed wait`. */
#include "mailhost/configure.h"

#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/text.h"
#include "mailhost/base/postconf.h"
#include "mailhost/helper/doveadm_server.h"
#include "mailhost/shadow/shadows.h"

#define DIAL_PAUSE_US 200000u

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
static int dial_milter(const struct feed_config *c)
{
    struct sockaddr_un a = {AF_UNIX, DOOR_MILTER};
    struct buffer b = {0};
    int fd = -1;
    if (postconf_run(c->postconf, postconf_first(c), WORDS("-hx", "queue_directory"), NULL, &b)) {
        char *directory = (char *)b.data;
        directory[strcspn(directory, "\n")] = '\0';
        fd = chdir(directory) == 0 ? socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0) : -1;
    }
    if (fd >= 0 && connect(fd, (struct sockaddr *)&a, sizeof(a)) != 0) {
        close(fd);
        fd = -1;
    }
    buffer_deinit(&b);
    return fd;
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
    int feed = wanted == SHADOWS_REQUIRE && mode != CONFIGURE_PRINT ? dial_milter(c) : -2;
    printf("# For [postfix] shadow = %s, Postfix needs these commands%s%s:\n",
           words_shadow_mode(wanted), postconf_first(c) != NULL ? ", with -c " : "",
           postconf_first(c) != NULL ? postconf_first(c) : "");
    (void)make_changes(NULL, changes, e);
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
    return s;
}

bool configure_wait(const struct feed_config *c)
{
    uint64_t until_ms = clock_monotonic_ms(&clock_system) + SHADOWS_CLEAR_MS, now_ms;
    bool cleared = c->shadow == SHADOWS_OFF;
    while (!cleared && (now_ms = clock_monotonic_ms(&clock_system)) < until_ms) {
        char answer[MILTER_SHORT_SIZE];
        int fd = dial_milter(c);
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
