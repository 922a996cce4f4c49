/* mailguard: reads the command line. It has no configuration file, which a mistake could make
 * unreadable on the day on which the guard is needed. */
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "base/program.h"
#include "base/version.h"
#include "mailhost/guard/guard.h"

#define FORCED_MS_MAX (7ull * 86400000)

enum { EXIT_USAGE = 64 };

static const struct program program = {
    .name = "mailguard",
    .summary = "stops the mail server of this host when its users may move to the other site",
    .synopsis = {"mailguard [OPTION]... CGROUP...", "mailguard [OPTION]... check [postfix]",
                 "mailguard [OPTION]... serve DURATION"},
    .text =
        "In the mode auto, mailfeed brings the guard a lease every second. It comes from the "
        "cluster or from the partner, and lasts ten seconds. When it ends, the guard kills each "
        "process in the cgroups. So the partner can take the users, and no user is served twice. "
        "With shadows it stops Postfix, too, because the partner takes over its queue.\n\nIn the "
        "modes manual and auto, users may have moved while this host was off. So after a boot the "
        "guard keeps Dovecot stopped, until mailfeed has confirmed the homes.\n\nA CGROUP is an "
        "absolute path, or a name such as "
        "system.slice/dovecot.service.\n\nmailguard check says whether the mail server may start. "
        "systemd runs it before Dovecot and Postfix. If the answer is no, the guard starts them "
        "as soon as they may run.\n\nmailguard serve 2h lets this host serve its own users without "
        "a lease, and by the map that it has. "
        "Use it only if you know that the other mail host is off. It ends after this time, with "
        "mailguard serve 0s, with a reboot, or when the cluster moves the users.",
    .options = {{"CGROUP", "what to kill, such as system.slice/dovecot.service"},
                {"check [postfix]", "say whether the mail server may start"},
                {"serve DURATION", "serve without a lease; only if the other mail host is off"},
                {"--start COMMAND", "starts Dovecot again; for the shell"},
                {"--postfix CGROUP", "has Postfix; may be given twice"},
                {"--start-postfix COMMAND", "starts Postfix again"},
                {"--user NAME", "the user of mailfeed; default: mailfeed"},
                {"--state DIRECTORY", "default: " GUARD_STATE_DIRECTORY},
                {"--run DIRECTORY", "default: " GUARD_RUN_DIRECTORY},
                {"--help", "print this text"}},
    .exits = {{"0", "done; check: the mail server may start"},
              {"1", "failed; check: it may not"},
              {"64", "usage"}},
    .signals = {{"SIGTERM",
                 "ask the cluster to disarm both hosts, and end. If that fails, stop "
                 "the mail server first"}},
    .files = {{GUARD_STATE_DIRECTORY "/armed", "exists while this host needs a lease"},
              {GUARD_STATE_DIRECTORY "/routes", "exists while Dovecot must wait after a boot"},
              {GUARD_RUN_DIRECTORY "/" GUARD_SOCKET, "where mailfeed brings the lease"}},
    .see_also = {"mailfeed(8)", "clusterctl(1)"},
};

static int usage(FILE *out)
{
    program_usage(&program, out);
    return out == stdout ? 0 : EXIT_USAGE;
}

static int end(enum status s, const struct error *e)
{
    if (s != OK) {
        fprintf(stderr, "mailguard: %s\n", e->text);
    }
    return s != OK;
}

static int serve(const struct guard_options *o, char **words)
{
    struct error e = {0};
    uint64_t ms;
    if (words[0] == NULL || words[1] != NULL || !setting_parse_duration(words[0], &ms) ||
        ms > FORCED_MS_MAX) {
        fprintf(stderr, "mailguard: say how long, at most 7d. For example: mailguard serve 2h\n");
        return EXIT_USAGE;
    }
    enum status s = guard_force(o, ms, &e);
    if (s == OK && ms > 0) {
        printf(
            "This host serves its own users for %s, also without a lease. Keep the other mail "
            "host off.\n",
            words[0]);
    } else if (s == OK) {
        puts("This host needs its lease again.");
    }
    return end(s, &e);
}

static int run(struct guard_options *o, char **words)
{
    struct error e = {0};
    if (strcmp(words[0], "serve") == 0) {
        return serve(o, words + 1);
    }
    if (strcmp(words[0], "check") == 0) {
        bool of_postfix = words[1] != NULL && strcmp(words[1], "postfix") == 0;
        bool may = guard_check(o, of_postfix ? GUARD_POSTFIX : GUARD_DOVECOT);
        puts(may ? "The mail server may run."
                 : "This host has no lease, or does not know who has moved since it was off.\n"
                   "mailguard starts the mail server when mailfeed has asked the cluster.\n"
                   "If you know that the other mail host is off: mailguard serve 2h");
        return !may;
    }
    for (o->servers[GUARD_DOVECOT].cgroups = words; *words != NULL; words++) {
        if (strchr(*words, '/') == NULL || **words == '-') {
            fprintf(stderr, "mailguard: '%s' is neither a command nor a cgroup\n", *words);
            return usage(stderr);
        }
    }
    return end(guard_run(o, &e), &e);
}

int main(int argc, char **argv)
{
    struct guard_options o = {
        .state = GUARD_STATE_DIRECTORY, .run = GUARD_RUN_DIRECTORY, .user = "mailfeed"};
    const char *postfix[3] = {NULL};
    int i = 1;
    o.servers[GUARD_POSTFIX].cgroups = (char *const *)postfix;
    umask(0022);
    for (; i < argc && argv[i][0] == '-'; i += 2) {
        const char **value = strcmp(argv[i], "--state") == 0   ? &o.state
                             : strcmp(argv[i], "--run") == 0   ? &o.run
                             : strcmp(argv[i], "--user") == 0  ? &o.user
                             : strcmp(argv[i], "--start") == 0 ? &o.servers[GUARD_DOVECOT].start
                             : strcmp(argv[i], "--start-postfix") == 0
                                 ? &o.servers[GUARD_POSTFIX].start
                             : strcmp(argv[i], "--postfix") == 0 ? &postfix[postfix[0] != NULL]
                                                                 : NULL;
        if (strcmp(argv[i], "--man") == 0) {
            program_man(&program, "Mailquorum " MAILQUORUM_VERSION, stdout);
            return 0;
        }
        if (value == NULL) {
            return usage(strcmp(argv[i], "--help") == 0 ? stdout : stderr);
        }
        *value = argv[i + 1];
    }
    return i < argc ? run(&o, argv + i) : usage(stderr);
}
