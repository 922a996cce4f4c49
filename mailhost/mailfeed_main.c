/* mailfeed CONFIG: reads the command line and the file, runs the loop, ends with what the feed
 * says. Exit codes: 0 done; 1 when --once or a command has failed; 64 usage; 78 configuration. */
#include <errno.h>
#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/log_line.h"
#include "base/program.h"
#include "base/version.h"
#include "mailhost/configure.h"
#include "mailhost/erase.h"
#include "mailhost/feed.h"
#include "mailhost/start_check.h"
#include "proto/net/notify.h"

#define CONFIG_FILE "/etc/mailquorum/mailfeed.conf"

enum { EXIT_USAGE = 64, EXIT_CONFIG = 78 };

static const struct program program = {
    .name = "mailfeed",
    .summary = "reports what a mail server holds to a Mailquorum cluster",
    .synopsis =
        {"mailfeed [--check-config | --once] [--ask SOCKET] [--debug] CONFIG",
         "mailfeed configure [--yes] [--shadows | --print | --undo | --undo-postfix] [CONFIG]",
         "mailfeed erase USER [--yes] [CONFIG]", "mailfeed wait [CONFIG | --queue DIRECTORY]",
         "mailfeed check [CONFIG]", "mailfeed --helper CONFIG | --print-config"},
    .text =
        "mailfeed runs on a mail host, beside Dovecot and Postfix. It reads the mailboxes by IMAP "
        "and reports them to the nodes of the cluster. After a restart it goes on where it "
        "stopped. It can also copy the mail to another site. Mail goes on when "
        "mailfeed does not run, except in the mode auto, after a boot in the mode manual "
        "(mailguard(8)), or with [postfix] shadow = require.\n\nTo copy mail, run "
        "mailfeed configure once as root. It shows a "
        "file for Dovecot's conf.d, asks, writes the file, checks it, reloads Dovecot, and tries "
        "it. With this file Dovecot tells mailfeed about each change, and keeps the copies of "
        "deleted mail. With [routing] hosts it also sends each login and each delivery to the "
        "user's home. Your own files for Dovecot stay as they are. With [postfix] shadow it also "
        "changes the settings of Postfix by postconf, after it has shown them.\n\nmailfeed wait "
        "ends when the messages that the other site has taken over are out of the queue, or after "
        "60 s. systemd runs it before Postfix. On the host of a container, --queue names the "
        "absolute path of the queue.\n\nmailfeed check fails if this host routes users, and "
        "Dovecot would not read our file, as after an upgrade to Dovecot 2.4. It also keeps "
        "local accounts away from port 24. systemd runs it before Dovecot, and after "
        "nftables.\n\nmailfeed erase removes the copy and the "
        "kept mail of one user from this host at once. It shows what it removes, and asks. It "
        "refuses a user who is at home here, unless Dovecot no longer knows the user.\n\nmailfeed "
        "is two processes. The feed "
        "talks to the network and "
        "has no rights. The helper runs doveadm with the rights that doveadm needs, and opens no "
        "connection. When root starts mailfeed, it starts the helper itself, and then becomes the "
        "user that [feed] user names.",
    .options = {{"--check-config", "check the configuration file, and end"},
                {"--once", "look at all mailboxes once, report them, and end"},
                {"--ask SOCKET", "use the helper that listens at this socket (systemd does this)"},
                {"--helper", "be the helper of the feed at standard input"},
                {"--print-config", "print every setting with its default"},
                {"--debug", "write more log lines"},
                {"--yes", "configure and erase: do not ask"},
                {"--shadows", "configure: set shadow = require, and restart the feed"},
                {"--print", "configure: only print the settings"},
                {"--undo", "configure: remove all our settings; kept mail stays"},
                {"--undo-postfix", "configure: remove only those in Postfix"},
                {"--help", "print this text"}},
    .exits = {{"0", "done"},
              {"1", "--once could not report everything, or configure, erase or check has failed"},
              {"64", "usage"},
              {"78", "configuration"}},
    .files = {{CONFIG_FILE, "the configuration"},
              {"/etc/dovecot/conf.d/zz-mailquorum.conf", "the file of mailfeed configure"},
              {"/var/lib/mailfeed/homes", "the cluster, the partner and the home of each user"},
              {"/var/lib/mailfeed/shadows", "the queue files of both hosts"},
              {"/var/lib/mailquorum-kept", "the copies of deleted mail"},
              {"/var/lib/mailquorum-map", "where Dovecot looks up the home of each user"}},
    .see_also = {"clusterctl(1)", "mailfeed.conf(5)", "mailguard(8)", "mailquorumd(8)"},
    .file_name = "mailfeed.conf",
    .file_text =
        "The file says to which nodes this host reports, and how mailfeed asks the mail server.",
    .settings = feed_config_table,
};

static int usage(FILE *out)
{
    program_usage(&program, out);
    return out == stdout ? 0 : EXIT_USAGE;
}

static int manual(bool of_file)
{
    struct program p = program;
    p.settings_n = feed_config_table_n;
    (of_file ? program_man_file : program_man)(&p, "Mailquorum " MAILQUORUM_VERSION, stdout);
    return 0;
}

/* The helper starts before the feed opens any connection. */
static int open_helper(const struct feed_config *config, const char *socket)
{
    int helper = socket != NULL ? helper_connect(socket) : helper_start(config);
    if (helper < 0) {
        fprintf(stderr, "mailfeed: no helper%s%s: %s\n", socket != NULL ? " at " : "",
                socket != NULL ? socket : "", strerror(errno));
    }
    return helper;
}

/* --once copies nothing, and may run beside the feed that has the directory. */
static enum status open_state(struct feed_config *c, bool once, struct error *e)
{
    const char *of_systemd = getenv("STATE_DIRECTORY");
    if (c->state_directory[0] == '\0' && of_systemd != NULL) {
        snprintf(c->state_directory, sizeof(c->state_directory), "%s", of_systemd);
    }
    if (once || c->state_directory[0] == '\0') {
        c->state_directory[0] = '\0';
        return OK;
    }
    return state_file_open(c->state_directory, c->user, &c->state, e);
}

static int run(const struct feed_config *config, struct tls_context *tls, bool once)
{
    struct feed *f = calloc(1, sizeof(*f));
    struct error e = {0};
    struct loop *loop = calloc(1, sizeof(*loop));
    if (f == NULL || loop == NULL || loop_init(loop, &feed_loop_ops, f) != OK) {
        return 1;
    }
    /* The trial, two probes and name lookups may all wait for a dead site. A sync must not. */
    setenv("UV_THREADPOOL_SIZE", config->shadow != SHADOWS_OFF ? "24" : "8", 0);
    /* With an arena for each of these threads, each one would keep its largest burst. */
    (void)mallopt(M_ARENA_MAX, 1);
    int code = EXIT_CONFIG;
    if (feed_start(f, loop, config, tls, once, &e) != OK) {
        fprintf(stderr, "mailfeed: %s\n", e.text);
    } else {
        notify_send("READY=1\nSTATUS=started");
        loop_unref(loop);
        uv_run(&loop->uv, UV_RUN_DEFAULT);
        code = f->exit_code;
        log_info("event=feed.stopped code=%d", code);
    }
    feed_deinit(f);
    if (loop_deinit(loop)) { /* else a resolver still writes to it */
        free(loop);
    }
    free(f);
    return code;
}

/* Learns the store of this host from its certificate. */
static bool identify(struct feed_config *config, struct error *e)
{
    struct tls_context *tls;
    if (feed_config_identify(config, &tls, e) != OK) {
        return false;
    }
    tls_context_free(tls);
    return true;
}

/* Postfix comes first, so that a fault of Dovecot cannot leave it with a milter that is gone. An
 * undo must be able to refuse before anything has changed. */
static enum status configure_both(const struct feed_config *c, enum configure_mode mode,
                                  struct error *e)
{
    enum status s = mode == CONFIGURE_UNDO ? configure_run(c, mode, e) : OK;
    s = s == OK ? configure_postfix(c, mode, e) : s;
    return s == OK && mode < CONFIGURE_UNDO ? configure_run(c, mode, e) : s;
}

static int configure(int argc, char **argv)
{
    static struct feed_config config;
    enum configure_mode mode = CONFIGURE_ASK;
    struct error e = {0};
    const char *file = NULL;
    bool shadows = false;
    for (int i = 2; i < argc; i++) {
        if (strcmp(argv[i], "--help") == 0) {
            return usage(stdout);
        } else if (strcmp(argv[i], "--yes") == 0) {
            mode = mode == CONFIGURE_ASK ? CONFIGURE_YES : mode;
        } else if (strcmp(argv[i], "--shadows") == 0) {
            shadows = true;
        } else if (strcmp(argv[i], "--print") == 0 && mode != CONFIGURE_UNDO) {
            mode = CONFIGURE_PRINT;
        } else if (strcmp(argv[i], "--undo") == 0 && mode != CONFIGURE_PRINT) {
            mode = CONFIGURE_UNDO;
        } else if (strcmp(argv[i], "--undo-postfix") == 0 && mode != CONFIGURE_PRINT) {
            mode = CONFIGURE_UNDO_POSTFIX;
        } else if (argv[i][0] == '-' || file != NULL) {
            fprintf(stderr, "mailfeed: unexpected argument '%s'\n", argv[i]);
            return usage(stderr);
        } else {
            file = argv[i];
        }
    }
    if (shadows && mode >= CONFIGURE_PRINT) {
        return usage(stderr);
    }
    file = file != NULL ? file : CONFIG_FILE;
    bool loaded = feed_config_load(file, &config, &e) == OK &&
                  (config.routes_n == 0 || mode >= CONFIGURE_UNDO || identify(&config, &e));
    if (!loaded || (shadows ? configure_shadows(&config, file, mode, &e)
                            : configure_both(&config, mode, &e)) != OK) {
        fflush(stdout);
        fprintf(stderr, "mailfeed: %s\n", e.text);
        return loaded ? 1 : EXIT_CONFIG;
    }
    return 0;
}

static int erase(int argc, char **argv)
{
    static struct feed_config config;
    struct error e = {0};
    const char *words[2] = {NULL, CONFIG_FILE};
    unsigned n = 0;
    bool asks = true;
    for (int i = 2; i < argc; i++) {
        if (strcmp(argv[i], "--help") == 0) {
            return usage(stdout);
        } else if (strcmp(argv[i], "--yes") == 0) {
            asks = false;
        } else if (argv[i][0] == '-' || n == 2) {
            fprintf(stderr, "mailfeed: unexpected argument '%s'\n", argv[i]);
            return usage(stderr);
        } else {
            words[n++] = argv[i];
        }
    }
    if (n == 0) {
        return usage(stderr);
    }
    bool loaded = feed_config_load(words[1], &config, &e) == OK && identify(&config, &e);
    if (!loaded || erase_run(&config, words[0], asks, &e) != OK) {
        fflush(stdout);
        fprintf(stderr, "mailfeed: %s\n", e.text);
        return loaded ? 1 : EXIT_CONFIG;
    }
    return 0;
}

/* Postfix must start in the end, whatever is wrong with us. */
static int wait_for_feed(int argc, char **argv)
{
    static struct feed_config config;
    struct error e = {0};
    const char *file = argc > 2 ? argv[2] : CONFIG_FILE;
    const char *queue = argc == 4 && strcmp(file, "--queue") == 0 ? argv[3] : NULL;
    if (queue != NULL ? queue[0] != '/' : argc > 3 || file[0] == '-') {
        return usage(strcmp(file, "--help") == 0 ? stdout : stderr);
    }
    if (queue == NULL && access(file, F_OK) == 0 && feed_config_load(file, &config, &e) != OK) {
        fprintf(stderr, "mailfeed: %s\n", e.text);
    } else if (!configure_wait(&config, queue)) {
        puts(
            "It is not known whether the other site has taken over this queue. If it has, some "
            "mail arrives twice.");
    }
    return 0;
}

/* A host without a readable configuration has no feed, so its guard decides. */
static int check_start(int argc, char **argv)
{
    static struct feed_config config;
    const char *file = argc > 2 ? argv[2] : CONFIG_FILE;
    if (argc > 3 || file[0] == '-') {
        return usage(strcmp(file, "--help") == 0 ? stdout : stderr);
    }
    if (feed_config_load(file, &config, &(struct error){0}) != OK) {
        return 0;
    }
    (void)identify(&config, &(struct error){0}); /* a bad certificate must not stop Dovecot */
    if (start_check_passes(&config)) {
        return 0;
    }
    puts(
        "Dovecot does not read the settings of Mailquorum, so it would serve users who live "
        "elsewhere. What to do: run mailfeed configure, and then start Dovecot.");
    return 1;
}

static int serve(int argc, char **argv)
{
    static struct feed_config config;
    struct tls_context *tls;
    struct error e = {0};
    bool check = false, once = false, helper = false;
    const char *file = NULL, *socket = NULL;
    for (int i = 1; i < argc; i++) {
        if (strcmp(argv[i], "--help") == 0) {
            return usage(stdout);
        } else if (strcmp(argv[i], "--print-config") == 0) {
            settings_print(feed_config_table, feed_config_table_n, stdout);
            return 0;
        } else if (strcmp(argv[i], "--man") == 0 || strcmp(argv[i], "--man-config") == 0) {
            return manual(strcmp(argv[i], "--man-config") == 0);
        } else if (strcmp(argv[i], "--check-config") == 0) {
            check = true;
        } else if (strcmp(argv[i], "--once") == 0) {
            once = true;
        } else if (strcmp(argv[i], "--helper") == 0) {
            helper = true;
        } else if (strcmp(argv[i], "--ask") == 0 && i + 1 < argc) {
            socket = argv[++i];
        } else if (strcmp(argv[i], "--debug") == 0) {
            log_line_set_level(LOG_LEVEL_DEBUG);
        } else if (argv[i][0] == '-' || file != NULL) {
            fprintf(stderr, "mailfeed: unexpected argument '%s'\n", argv[i]);
            return usage(stderr);
        } else {
            file = argv[i];
        }
    }
    if (file == NULL) {
        return usage(stderr);
    }
    if (feed_config_load(file, &config, &e) != OK) {
        fprintf(stderr, "mailfeed: %s\n", e.text);
        return EXIT_CONFIG;
    }
    if (helper) {
        helper_serve(STDIN_FILENO, &config);
        return 0;
    }
    config.helper = check ? -1 : open_helper(&config, socket);
    if (config.helper < 0 && !check) {
        return 1;
    }
    if (feed_config_identify(&config, &tls, &e) != OK) {
        fprintf(stderr, "mailfeed: %s\n", e.text);
        return EXIT_CONFIG;
    }
    if (check) {
        tls_context_free(tls);
        printf("%s: ok\n", file);
        return 0;
    }
    /* The key is read. Nothing after the state directory needs root. */
    if (open_state(&config, once, &e) != OK ||
        (config.user[0] != '\0' && helper_give_up_rights(config.user, config.postfix, &e) != OK)) {
        fprintf(stderr, "mailfeed: %s\n", e.text);
        tls_context_free(tls);
        return EXIT_CONFIG;
    }
    signal(SIGPIPE, SIG_IGN);
    return run(&config, tls, once);
}

int main(int argc, char **argv)
{
    const char *command = argc > 1 ? argv[1] : "";
    return strcmp(command, "configure") == 0 ? configure(argc, argv)
           : strcmp(command, "erase") == 0   ? erase(argc, argv)
           : strcmp(command, "check") == 0   ? check_start(argc, argv)
           : strcmp(command, "wait") == 0    ? wait_for_feed(argc, argv)
                                             : serve(argc, argv);
}
