/* The table of flags. No flag means two things; long names are never abbreviated. */
#include "ctl/cli/options.h"

#include <string.h>

#define ROW(name, letter, global, kind, field, value, help)                      \
    {                                                                            \
        name, letter, global, kind, offsetof(struct options, field), value, help \
    }

const struct option_row option_rows[] = {
    ROW("output", 'o', true, OPTION_CHOICE, output, "table|json|wide|ndjson|csv",
        "format of the answer (default table)"),
    ROW("node", 0, true, OPTION_LIST, nodes, "NODE",
        "ask this node: its name in the configuration, host:port or unix:PATH; repeatable"),
    ROW("config", 0, true, OPTION_TEXT, config, "FILE",
        "configuration file (default /etc/mailquorum/clusterctl.conf)"),
    ROW("local", 0, true, OPTION_YES, local, NULL,
        "show what the answering node itself has; a node without the shard asks another"),
    ROW("plan", 0, true, OPTION_YES, plan, NULL, "show what would happen, and change nothing"),
    ROW("apply", 0, true, OPTION_TEXT, apply, "HASH", "carry out the plan with this hash"),
    ROW("confirm", 0, true, OPTION_TEXT, confirm, "NAME",
        "carry out without a question: repeat the first argument here, or else the store"),
    ROW("reason", 0, true, OPTION_TEXT, reason, "TEXT", "why you do this; it is recorded"),
    ROW("timeout", 0, true, OPTION_DURATION, timeout_ms, "TIME",
        "give up after this time without progress (default 10s; more for slow commands)"),
    ROW("no-color", 0, true, OPTION_YES, no_color, NULL, "no colours"),
    ROW("quiet", 'q', true, OPTION_YES, quiet, NULL, "print nothing but the answer"),
    ROW("verbose", 'v', true, OPTION_YES, verbose, NULL,
        "show more: each node that is asked, each retry, and all of status"),
    ROW("help", 'h', true, OPTION_YES, help, NULL, "show this text"),

    ROW("from", 0, false, OPTION_TEXT, from, "FILE",
        "topology.ini, the description of the cluster"),
    ROW("host", 0, false, OPTION_LIST, hosts, "HOST",
        "a mail host as [SITE=]NAME[@ADDRESS], with the name in the certificate of its Dovecot; "
        "give it twice"),
    ROW("spare", 0, false, OPTION_YES, spare, NULL,
        "the second mail host has no users of its own, so all are at home on the first one"),
    ROW("witness", 0, false, OPTION_TEXT, witness, "NAME", "name or address of the third machine"),
    ROW("yes", 0, false, OPTION_YES, yes, NULL, "do not ask"),
    ROW("out", 0, false, OPTION_TEXT, out, "DIR", "directory for the new files"),
    ROW("ca", 0, false, OPTION_TEXT, ca, "DIR", "the CA: a directory with ca.crt and ca.key"),
    ROW("name", 0, false, OPTION_TEXT, name, "NAME",
        "name of the cluster, new name of the node, or name of the person who signs"),
    ROW("san", 0, false, OPTION_LIST, sans, "NAME",
        "another host name or IP address for the certificate; repeatable"),
    ROW("role", 0, false, OPTION_TEXT, role, "ROLE",
        "of an operator: viewer (default), operator or admin. Of a node: data (default), witness "
        "or standby"),
    ROW("site", 0, false, OPTION_TEXT, site, "SITE",
        "site of the mail host or node, or the site that the shard prefers"),
    ROW("address", 0, false, OPTION_TEXT, address, "ADDRESS",
        "host:port at which the other nodes reach the node"),
    ROW("log-key", 0, false, OPTION_TEXT, log_key, "FILE",
        "log.key of a data node (default: the installed one, or one that init has left beside the "
        "CA or beside the directory of --config)"),
    ROW("keep", 0, false, OPTION_TEXT, keep, "FILE",
        "this certificate, and newer ones with its name, stay good"),
    ROW("durability", 0, false, OPTION_TEXT, durability, "MODE",
        "cross-site: a write waits for two sites. majority: it does not"),
    ROW("for", 0, false, OPTION_DURATION, for_ms, "TIME", "it ends by itself after this time"),
    ROW("allow", 0, false, OPTION_TEXT, allow, "FILE", "the partners who may still send mail"),
    ROW("no-wait", 0, false, OPTION_YES, no_wait, NULL,
        "begin the change, and do not wait for its end"),
    ROW("store", 0, false, OPTION_TEXT, store, "STORE",
        "the mail store whose users are meant; in a certificate, the store that the host serves"),
    ROW("max", 0, false, OPTION_DURATION, max_ms, "TIME",
        "exit code 10 if a replica is further behind than this"),
    ROW("eta", 0, false, OPTION_YES, eta, NULL,
        "say when a replica will be further behind than --max (default 5s), judged by its trend"),
    ROW("deep", 0, false, OPTION_YES, deep, NULL,
        "compute every digest anew from the whole database"),
    ROW("to", 0, false, OPTION_TEXT, to, "TARGET",
        "mail store that should be the home, or node that should lead the shard"),
    ROW("old-host-is-off", 0, false, OPTION_TEXT, old_host, "TEXT",
        "how you have ended logins and deliveries at the old home; it is recorded"),
    ROW("uncopied", 0, false, OPTION_YES, uncopied, NULL,
        "also users whose mail waits for its copy; a failover may then lack that mail"),
    ROW("priority", 0, false, OPTION_TEXT, priority, "CLASS", "priority class of the user"),
    ROW("messages", 0, false, OPTION_YES, messages, NULL, "show the messages too"),
    ROW("since", 0, false, OPTION_TEXT, since, "POINT",
        "what came after this: an age (10m) or a time in UTC; for mailbox changes a change "
        "number"),
    ROW("folder", 0, false, OPTION_TEXT, folder, "NAME", "only this folder, with / between levels"),
    ROW("moved", 0, false, OPTION_YES, moved, NULL,
        "also mail that lies in another folder now; it is then in both"),
    ROW("good", 0, false, OPTION_TEXT, good, "STORE",
        "where two stores have different texts of a message, this one is right"),
    ROW("accept", 0, false, OPTION_YES, accept, NULL,
        "take what this run finds as meant; later runs report what has changed"),
    ROW("event", 0, false, OPTION_YES, event, NULL,
        "make an event of a change against the accepted run"),
    ROW("nagios", 0, false, OPTION_YES, nagios, NULL,
        "print one line, and use the exit codes 0 to 3 of a Nagios check"),
    ROW("watch", 0, false, OPTION_YES, watch, NULL, "look again and again, and print each look"),
    ROW("exit-when-healthy", 0, false, OPTION_YES, exit_when_healthy, NULL,
        "look again and again until the cluster is well, or until --timeout"),
    ROW("interval", 0, false, OPTION_DURATION, interval_ms, "TIME",
        "time between two looks (default 1s, at least 200ms)"),
    ROW("follow", 0, false, OPTION_YES, follow, NULL, "go on, and print events as they happen"),
    ROW("state", 0, false, OPTION_CHOICE, state,
        "any|incoming|active|deferred|hold|maildrop|corrupt",
        "only waiting messages in this state"),
    ROW("recipient", 0, false, OPTION_TEXT, recipient, "ADDRESS",
        "only messages to this recipient; @domain for a whole domain"),
    ROW("closed", 0, false, OPTION_YES, closed, NULL,
        "also show messages that have left the queue"),
    ROW("all", 0, false, OPTION_YES, all, NULL,
        "also show names that hold no mail: Postfix instances, and stores that are not reported "
        "yet"),
    ROW("limit", 0, false, OPTION_NUMBER, limit, "N", "at most this many rows (default all)"),
    ROW("user", 0, false, OPTION_TEXT, user, "USER",
        "only this user; for dict, the entry of this user instead of a shared one"),
    ROW("ttl", 0, false, OPTION_DURATION, ttl_ms, "TIME", "the entry expires after this time"),
};
const size_t option_rows_n = sizeof(option_rows) / sizeof(option_rows[0]);

bool options_json(const struct options *o)
{
    return o->output == OUTPUT_JSON || o->output == OUTPUT_NDJSON;
}

const struct option_row *option_find(const char *name, size_t size)
{
    for (size_t i = 0; i < option_rows_n; i++) {
        if (strlen(option_rows[i].name) == size && memcmp(option_rows[i].name, name, size) == 0) {
            return &option_rows[i];
        }
    }
    return NULL;
}

const struct option_row *option_find_letter(char letter)
{
    for (size_t i = 0; i < option_rows_n; i++) {
        if (letter != 0 && option_rows[i].letter == letter) {
            return &option_rows[i];
        }
    }
    return NULL;
}
