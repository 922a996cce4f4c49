/* mailquorumd: one node of a cluster. The table below is its --help and its manual page; everything
 * else is in the configuration file. Exit codes are those of sysexits.h, which the unit's
 * RestartPreventExitStatus= knows. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/log_line.h"
#include "base/program.h"
#include "node/node.h"
#include "storage/env_fault.h"

enum { EXIT_OK = 0, EXIT_USAGE = 64, EXIT_TEMPORARY = 75, EXIT_REFUSED = 78 };

static const struct program program = {
    .name = "mailquorumd",
    .summary = "a node of a Mailquorum cluster",
    .synopsis = {"mailquorumd --config FILE [--check-config]", "mailquorumd --print-config",
                 "mailquorumd --version | --help"},
    .text =
        "mailquorumd is one node of a cluster. The nodes keep a record of the mail of all sites, "
        "and agree on every change by majority. clusterctl(1), mailfeed(8) and other programs "
        "connect to a node. A witness runs the same program, but keeps only logs.\n\nA node that "
        "finds a problem with its files or its disk does not guess. It does not start, or it "
        "stops, and names the problem with a message id (mailquorum-messages(7)). A change that "
        "was answered \"applied\" is not lost by this.",
    .options = {{"--config FILE", "use this configuration file, mailquorumd.conf(5)"},
                {"--check-config", "check the configuration file, and end"},
                {"--print-config", "print every setting with its default"},
                {"--version", "print the version"},
                {"--help", "print this text"}},
    .exits = {{"0", "the node was told to stop"},
              {"1", "the node failed; no acknowledged change is lost"},
              {"64", "the command line is wrong"},
              {"75",
               "the node cannot start now, but may later: address in use, directory locked, disk"},
              {"78",
               "the configuration or the data directory is wrong; a restart does not help. Nothing "
               "was changed"}},
    .signals = {{"SIGTERM, SIGINT",
                 "lets other nodes lead its shards, answers waiting requests, and ends"},
                {"SIGHUP", "reads the certificates and the key again; open connections stay"}},
    .files = {{"/etc/mailquorum/mailquorumd.conf", "the configuration"},
              {"/var/lib/mailquorum", "the data of the node; never restore it from a backup"}},
    .see_also = {"clusterctl(1)", "mailquorumd.conf(5)", "mailquorum-messages(7)", "mailfeed(8)"},
    .file_name = "mailquorumd.conf",
    .file_text =
        "The file describes one node: its name, data directory, address, certificates and limits. "
        "clusterctl-init(1) writes one for each node. Settings of the whole cluster are not in "
        "files: see clusterctl-config(1).",
};

static int usage(FILE *out, int code)
{
    program_usage(&program, out);
    return code;
}

static int manual(bool of_file)
{
    struct program p = program;
    p.settings = config_settings(&p.settings_n);
    (of_file ? program_man_file : program_man)(&p, "Mailquorum " NODE_VERSION, stdout);
    return EXIT_OK;
}

/* True when another start may succeed although no file has changed. */
static bool may_pass(const char *message_id)
{
    static const char *const ids[] = {"MQ-DATA-LOCKED", "MQ-DATA-IO", "MQ-LOG-OPEN",
                                      "MQ-NODE-LISTEN", "MQ-NODE-START"};
    for (size_t i = 0; i < sizeof(ids) / sizeof(ids[0]); i++) {
        if (strcmp(ids[i], message_id) == 0) {
            return true;
        }
    }
    return false;
}

static int refuse(const char *message_id, const struct error *e)
{
    log_error("event=node.refused message=%s text=\"%s\"", message_id, e->text);
    return may_pass(message_id) ? EXIT_TEMPORARY : EXIT_REFUSED;
}

/* *anew: the node puts its data aside first; afterwards: it wants to run again in that way. */
static int run(const struct config *c, bool *anew)
{
    struct error e = {0};
    const char *id = "MQ-NODE-START";
    struct node *n = calloc(1, sizeof(*n));
    if (n == NULL) {
        error_set(&e, STATUS_NO_MEMORY, "out of memory");
        return refuse(id, &e);
    }
    if (node_open(n, c, *anew, &e, &id) != OK) {
        *anew = false;
        (void)node_close(n); /* nothing was looked up yet */
        free(n);
        return refuse(id, &e);
    }
    int code = node_run(n);
    bool closed = node_close(n);
    *anew = n->self.anew;
    log_info("event=node.stopped code=%d anew=%d", code, *anew);
    if (!closed) {
        _exit(code);
    }
    free(n);
    return code;
}

int main(int argc, char **argv)
{
    const char *file = NULL;
    bool check = false;
    for (int i = 1; i < argc; i++) {
        if (strcmp(argv[i], "--config") == 0 && i + 1 < argc) {
            file = argv[++i];
        } else if (strcmp(argv[i], "--check-config") == 0) {
            check = true;
        } else if (strcmp(argv[i], "--print-config") == 0) {
            config_print_example(stdout);
            return EXIT_OK;
        } else if (strcmp(argv[i], "--man") == 0 || strcmp(argv[i], "--man-config") == 0) {
            return manual(strcmp(argv[i], "--man-config") == 0);
        } else if (strcmp(argv[i], "--version") == 0) {
            puts("mailquorumd " NODE_VERSION);
            return EXIT_OK;
        } else {
            return usage(strcmp(argv[i], "--help") == 0 ? stdout : stderr,
                         strcmp(argv[i], "--help") == 0 ? EXIT_OK : EXIT_USAGE);
        }
    }
    if (file == NULL) {
        return usage(stderr, EXIT_USAGE);
    }
    struct config config;
    struct error e = {0};
    if (config_load(file, &config, &e) != OK) {
        return refuse("MQ-CONFIG", &e);
    }
    log_line_set_level((enum log_level)config.log_level);
    if (check) {
        printf("%s: good\n", file);
        return EXIT_OK;
    }
    signal(SIGPIPE, SIG_IGN);
    env_catch_faults();
    int code;
    bool anew = false;
    do {
        code = run(&config, &anew);
    } while (anew);
    return code;
}
