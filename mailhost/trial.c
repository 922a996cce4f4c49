#include "mailhost/trial.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/text.h"
#include "mailhost/delivery_path.h"
#include "mailhost/helper/map.h"

#define POLL_MS   100
#define IMAP_PORT 143u

struct talk {
    struct trial *trial;
    int fd;
    char line[PROBLEM_NAME_SIZE * 4]; /* the last one, or why none came */
};

static bool fail(struct trial *t, enum problem_kind kind, enum problem_cause cause,
                 const char *first, const char *second)
{
    t->outcome.fault = kind;
    t->outcome.cause = cause;
    text_format(t->outcome.names[0], PROBLEM_NAME_SIZE, "%s", first);
    text_format(t->outcome.names[1], PROBLEM_NAME_SIZE, "%s", second);
    return false;
}

/* ---- lines ---- */

static bool give_up(struct talk *k, const char *why)
{
    text_format(k->line, sizeof(k->line), "%s", why);
    return false;
}

static bool wait_for(struct talk *k, short event, uint64_t until_ms)
{
    while (!k->trial->canceled && clock_monotonic_ms(&clock_system) < until_ms) {
        if (poll(&(struct pollfd){.fd = k->fd, .events = event}, 1, POLL_MS) > 0) {
            return true;
        }
    }
    return give_up(k, "no answer");
}

static bool read_line(struct talk *k, uint64_t until_ms)
{
    size_t n = 0;
    for (char byte = 0; byte != '\n';) {
        if (!wait_for(k, POLLIN, until_ms)) {
            return false;
        }
        ssize_t got = read(k->fd, &byte, 1);
        if (got <= 0) {
            return give_up(k, got == 0 ? "the connection has ended" : strerrordesc_np(errno));
        }
        k->line[n] = byte;
        n += byte != '\r' && byte != '\n' && n < sizeof(k->line) - 1;
    }
    k->line[n] = '\0';
    return true;
}

static uint64_t deadline_ms(void)
{
    return clock_monotonic_ms(&clock_system) + TRIAL_ANSWER_MS;
}

/* A failure shows at the first read. */
static void dial(struct talk *k, const char *address, unsigned port)
{
    struct sockaddr_in to = {AF_INET, htons((uint16_t)port), {inet_addr(address)}, {0}};
    k->fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    (void)connect(k->fd, (struct sockaddr *)&to, sizeof(to));
}

/* Returns the first digit of the reply (RFC 5321, 4.2), or 0. command: "" for the greeting. */
static int say(struct talk *k, const char *command)
{
    uint64_t until_ms = deadline_ms();
    if (command[0] != '\0') {
        (void)send(k->fd, command, strlen(command), MSG_NOSIGNAL);
    }
    while (read_line(k, until_ms)) {
        if (strlen(k->line) < 4 || k->line[3] != '-') {
            return k->line[0] >= '2' && k->line[0] <= '5' ? k->line[0] - '0' : 0;
        }
    }
    return 0;
}

/* ---- Postfix ---- */

/* directory: NULL for the default one. */
static bool ask_postconf(struct trial *t, const char *directory, bool services,
                         struct delivery_path *p)
{
    const char *argv[5 + DELIVERY_SETTINGS] = {t->config->postconf, services ? "-M" : "-x", "-c",
                                               directory};
    size_t n = directory != NULL ? 4 : 2;
    memcpy(argv + n, delivery_settings, services ? 0 : sizeof(delivery_settings));
    argv[n + (services ? 0 : DELIVERY_SETTINGS)] = NULL;
    posix_spawn_file_actions_t actions;
    int ends[2], status = -1;
    pid_t pid;
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return false;
    }
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, ends[1], STDOUT_FILENO);
    posix_spawn_file_actions_addopen(&actions, STDERR_FILENO, "/dev/null", O_WRONLY, 0);
    bool started = posix_spawn(&pid, argv[0], &actions, NULL, (char **)argv, environ) == 0;
    posix_spawn_file_actions_destroy(&actions);
    close(ends[1]);
    struct talk k = {.trial = t, .fd = ends[0]};
    uint64_t until_ms = deadline_ms();
    while (read_line(&k, until_ms)) {
        delivery_path_take(p, k.line);
    }
    close(k.fd);
    if (started && (t->canceled || clock_monotonic_ms(&clock_system) >= until_ms)) {
        kill(pid, SIGKILL);
    }
    while (started && waitpid(pid, &status, 0) < 0 && errno == EINTR) {
    }
    return status == 0;
}

bool trial_postfix(struct trial *t)
{
    const struct feed_config *c = t->config;
    const struct setting_list *instances = &c->config_directories;
    char good[sizeof("lmtp:inet::24") + ROUTE_ADDRESS_SIZE];
    snprintf(good, sizeof(good), "lmtp:inet:%s:24", feed_config_route(c, c->store)->address);
    for (unsigned i = 0; c->postfix && (i == 0 || i < instances->n); i++) {
        const char *directory = instances->n > 0 ? instances->items[i] : NULL;
        struct delivery_path p = {0};
        if (!ask_postconf(t, directory, false, &p) || !ask_postconf(t, directory, true, &p)) {
            return fail(t, PROBLEM_ROUTING, CAUSE_INSTANCES, "", "");
        }
        const char *setting = delivery_path_fault(&p, c, t->version);
        if (setting != NULL) {
            return fail(t, PROBLEM_ROUTING, CAUSE_POSTFIX, setting, good);
        }
    }
    return true;
}

/* ---- Dovecot ---- */

/* Returns the first digit of LMTP's answer to this recipient, or 0. */
static int try_address(struct talk *k, const char *start, const char *word, const char *end)
{
    const struct feed_config *c = k->trial->config;
    char command[400];
    snprintf(command, sizeof(command), "RCPT TO:<%s%s%s>\r\n", start, word, end);
    dial(k, feed_config_route(c, c->store)->address, MAP_LMTP_PORT);
    int reply = say(k, "") == 2 && say(k, "LHLO mailquorum.invalid\r\n") == 2 &&
                        say(k, "MAIL FROM:<>\r\n") == 2
                    ? say(k, command)
                    : 0;
    close(k->fd);
    return reply;
}

static int try_recipient(struct talk *k, const char *word)
{
    return try_address(k, MAP_TRIAL, word, MAP_TRIAL_DOMAIN);
}

bool trial_refuses_user(struct trial *t, const char *user)
{
    struct talk k = {.trial = t};
    return try_address(&k, "", user, strchr(user, '@') != NULL ? "" : MAP_TRIAL_DOMAIN) == 5;
}

static bool is_reached(struct talk *k, const char *store)
{
    int reply = try_recipient(k, store);
    return reply == 2 || (reply == 5 && strncmp(k->line, "550", 3) == 0);
}

static bool serves(struct trial *t)
{
    const struct feed_config *c = t->config;
    struct talk k = {.trial = t};
    return is_reached(&k, c->store) ||
           fail(t, PROBLEM_ROUTING, CAUSE_NO_LMTP, feed_config_route(c, c->store)->address, k.line);
}

static bool denies(struct trial *t)
{
    struct talk k = {.trial = t};
    return try_recipient(&k, MAP_TRIAL_DENIED) == 4 ||
           fail(t, PROBLEM_ROUTING, CAUSE_NO_PROXY, k.line, "");
}

static bool reaches(struct trial *t, const struct route_host *host)
{
    struct talk k = {.trial = t};
    if (!is_reached(&k, host->store)) {
        return fail(t, PROBLEM_PROXY, CAUSE_NONE, host->store, k.line);
    }
    dial(&k, host->address, IMAP_PORT);
    bool offers = read_line(&k, deadline_ms()) && strstr(k.line, " STARTTLS") != NULL;
    close(k.fd);
    return offers || fail(t, PROBLEM_PROXY, CAUSE_NO_IMAP, host->store, k.line);
}

bool trial_dovecot(struct trial *t)
{
    return serves(t) && denies(t);
}

/* A forged name that is deferred also shows that LMTP asks the map. That spares Dovecot's log a
 * second error. */
bool trial_all(struct trial *t)
{
    const struct feed_config *c = t->config;
    struct talk k = {.trial = t};
    t->outcome.fault = 0;
    if (!trial_postfix(t) || !serves(t)) {
        return false;
    }
    for (const struct route_host *h = c->routes; h < c->routes + c->routes_n; h++) {
        if (strcmp(h->store, c->store) != 0 && !reaches(t, h)) {
            (void)denies(t); /* a fault of this host matters more */
            return false;
        }
    }
    const char *other = map_forged_host(c, c->store)->store;
    int reply = try_recipient(&k, MAP_TRIAL_FORGED);
    if (reply == 4 || !denies(t)) {
        return reply == 4;
    }
    return reply != 0 ? fail(t, PROBLEM_ROUTING, CAUSE_ANY_CERTIFICATE, other, "")
                      : fail(t, PROBLEM_PROXY, CAUSE_NONE, other, k.line);
}

struct problem_facts trial_facts(const struct trial_outcome *o)
{
    return (struct problem_facts){.cause = o->cause, .names = {o->names[0], o->names[1]}};
}
