/* The table of commands, one row each. The parser, --help, the manual pages, completion and the
 * tests that visit each row all read this table. A new command therefore needs one row in
 * commands.c, its run_... here, and its own flags in options.c. A noun with several verbs has a row
 * in nouns[]. */
#ifndef MQ_CTL_CLI_COMMANDS_H
#define MQ_CTL_CLI_COMMANDS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "ctl/cli/exit_code.h"
#include "ctl/cli/options.h"

#define COMMAND_FLAGS_MAX    8
#define COMMAND_EXITS_MAX    6
#define COMMAND_EXAMPLES_MAX 3
#define GROUP_COMMANDS_MAX   8

struct ctl;

enum command_mark {
    COMMAND_NEEDS_LEADER = 1, /* it needs a quorum */
    COMMAND_DANGEROUS = 2,    /* plan, hash or confirmation, and a reason */
    COMMAND_OFFLINE = 4,      /* talks to no node and needs no configuration */
    COMMAND_HIDDEN = 8,       /* for programs and tests: in no list, page or completion */
    COMMAND_VIEW = 16,  /* shows the cluster's health: exit codes 10, 11 and 12 are its answer */
    COMMAND_TABLE = 32, /* its answer has a table, so -o csv works */
};

struct example {
    const char *line; /* without "clusterctl"; its words are parted by one blank each */
    const char *says;
};

struct command {
    const char *words;   /* "cert ca init": the noun, then the verb */
    const char *summary; /* one line, no capital, no full stop */
    const char *text; /* more: paragraphs parted by an empty line, each of them whole sentences */
    /* "USER [MAILBOX]": optional arguments are in [ ] and come last; NULL = none. The words NODE,
     * SHARD, SITE, SETTING, FILE, DIR and a|b are completed. The last may end in "...". */
    const char *args;
    const char *flags[COMMAND_FLAGS_MAX]; /* beside the global ones; NULL ends */
    unsigned marks;
    uint64_t timeout_ms;                     /* 0 = CTL_TIMEOUT_MS */
    enum exit_code exits[COMMAND_EXITS_MAX]; /* beside those that every command has; 0 ends */
    struct example examples[COMMAND_EXAMPLES_MAX];
    enum status (*run)(struct ctl *c);
};

struct noun { /* a first word that several commands share */
    const char *name;
    const char *summary;
    const char *text;
};

struct group { /* of the daily commands, which --help shows */
    const char *name;
    const char *words[GROUP_COMMANDS_MAX]; /* of rows of commands[]; NULL ends */
};

/* The help text that every dangerous command shares. */
#define COMMAND_DANGER_TEXT                                                                        \
    "Dangerous: at a terminal it shows its plan and asks. For scripts, --plan shows the plan and " \
    "a hash. --apply HASH --reason TEXT carries it out, if nothing has changed since. --confirm "  \
    "NAME --reason TEXT does both at once. NAME is the first argument, or else the store."
/* The help explains these terms before it lists the commands. */
#define COMMAND_WORDS_TEXT                                                                       \
    "A node is one mailquorumd. The nodes keep a record of the mail of all sites. A shard is a " \
    "group of users whose record is kept together; one node leads it. A feed (mailfeed) runs "   \
    "beside a mail server and reports what the server holds."

extern const struct command commands[];
extern const size_t commands_n;
extern const struct noun nouns[];
extern const size_t nouns_n;
extern const struct group daily[];
extern const size_t daily_n;

/* The bytes of the command's first word. */
size_t command_noun_size(const struct command *c);
/* No command before it in the table begins with the same noun. */
bool command_begins_noun(const struct command *c);
bool command_has_noun(const struct command *c, const char *noun, size_t size);
/* NULL when no noun with verbs has this name. */
const struct noun *noun_find(const char *name, size_t size);
/* True if the command's row lists this flag. c may be NULL. */
bool command_takes(const struct command *c, const struct option_row *row);
/* Counts the arguments in c->args. *out_max is UINT_MAX if the last one may repeat. */
void command_args_range(const struct command *c, unsigned *out_min, unsigned *out_max);
/* Returns word n of c->args without brackets and dots, or NULL if there is no such word. */
const char *command_arg(const struct command *c, unsigned n, size_t *out_size);
/* Calls each() for every exit code of the command, the lowest first. */
void command_each_exit(const struct command *c, void (*each)(void *arg, enum exit_code code),
                       void *arg);

/* The commands. Each fills c->screen, or fails as ctl/client/ctl.h describes. */
enum status run_init(struct ctl *c);
enum status run_status(struct ctl *c);
enum status run_members(struct ctl *c);
enum status run_shards(struct ctl *c);
enum status run_lag(struct ctl *c);
enum status run_explain(struct ctl *c);
enum status run_verify(struct ctl *c);
enum status run_shard_lead(struct ctl *c);
enum status run_entry_skip(struct ctl *c);
enum status run_member_add(struct ctl *c);
enum status run_member_replace(struct ctl *c);
enum status run_member_promote(struct ctl *c);
enum status run_member_move(struct ctl *c);
enum status run_member_remove(struct ctl *c);
enum status run_member_abort(struct ctl *c);
enum status run_member_watch(struct ctl *c);
enum status run_join(struct ctl *c);
enum status run_drain(struct ctl *c);
enum status run_undrain(struct ctl *c);
enum status run_site_suspend(struct ctl *c);
enum status run_site_resume(struct ctl *c);
enum status run_shard_add(struct ctl *c);
enum status run_shard_set(struct ctl *c);
enum status run_shard_remove(struct ctl *c);
enum status run_user_move(struct ctl *c);
enum status run_user_list(struct ctl *c);
enum status run_user_assign(struct ctl *c);
enum status run_user_remove(struct ctl *c);
enum status run_user_rename(struct ctl *c);
enum status run_user_show(struct ctl *c);
enum status run_mailbox_list(struct ctl *c);
enum status run_mailbox_show(struct ctl *c);
enum status run_mailbox_changes(struct ctl *c);
enum status run_mailbox_touch(struct ctl *c);
enum status run_queue_list(struct ctl *c);
enum status run_queue_show(struct ctl *c);
enum status run_queue_assign(struct ctl *c);
enum status run_queue_forget(struct ctl *c);
enum status run_queue_takeover(struct ctl *c);
enum status run_trace(struct ctl *c);
enum status run_emergency_on(struct ctl *c);
enum status run_emergency_off(struct ctl *c);
enum status run_store_forget(struct ctl *c);
enum status run_copy_pair(struct ctl *c);
enum status run_copy_off(struct ctl *c);
enum status run_copy_status(struct ctl *c);
enum status run_copy_seed(struct ctl *c);
enum status run_repair(struct ctl *c);
enum status run_undelete(struct ctl *c);
enum status run_home_list(struct ctl *c);
enum status run_home_show(struct ctl *c);
enum status run_switchover(struct ctl *c);
enum status run_failover(struct ctl *c);
enum status run_failback(struct ctl *c);
enum status run_drill(struct ctl *c);
enum status run_pause(struct ctl *c);
enum status run_resume(struct ctl *c);
enum status run_held_list(struct ctl *c);
enum status run_held_release(struct ctl *c);
enum status run_feed_list(struct ctl *c);
enum status run_feed_show(struct ctl *c);
enum status run_store_list(struct ctl *c);
enum status run_report_lost_site(struct ctl *c);
enum status run_dict_get(struct ctl *c);
enum status run_dict_set(struct ctl *c);
enum status run_dict_unset(struct ctl *c);
enum status run_dict_inc(struct ctl *c);
enum status run_cert_ca_init(struct ctl *c);
enum status run_cert_issue(struct ctl *c);
enum status run_cert_renew(struct ctl *c);
enum status run_cert_revoke(struct ctl *c);
enum status run_cert_revocations(struct ctl *c);
enum status run_cert_log_key(struct ctl *c);
enum status run_events(struct ctl *c);
enum status run_config_get(struct ctl *c);
enum status run_config_set(struct ctl *c);
enum status run_metrics(struct ctl *c);
enum status run_doctor(struct ctl *c);
enum status run_incident_list(struct ctl *c);
enum status run_incident_show(struct ctl *c);
enum status run_incident_close(struct ctl *c);
enum status run_serve(struct ctl *c);
enum status run_poll(struct ctl *c);
enum status run_op_list(struct ctl *c);
enum status run_recover(struct ctl *c);
enum status run_snapshot_save(struct ctl *c);
enum status run_snapshot_inspect(struct ctl *c);
enum status run_completion(struct ctl *c);
enum status run_complete(struct ctl *c);
enum status run_man(struct ctl *c);

#endif
