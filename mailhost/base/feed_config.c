#include "mailhost/base/feed_config.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <errno.h>
#include <fnmatch.h>
#include <ini.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/address.h"
#include "mailhost/base/local_address.h"
#include "mailhost/guard/guard_message.h"

#define FEED     struct feed_config
#define OF_NAMES "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789.-"

const struct setting feed_config_table[] = {
    SETTING_LIST("feed", "nodes", FEED, nodes, NULL,
                 "nodes to report to, NAME@host:port; they are tried in this order"),
    SETTING_STRING("feed", "cluster_id", FEED, cluster_id, "",
                   "id of the cluster (32 hex digits); nodes and mail hosts of another cluster are "
                   "refused; default: the first cluster that this feed has met"),
    SETTING_STRING("feed", "state_directory", FEED, state_directory, "",
                   "where the feed keeps its cluster, its partner and the home of each user; "
                   "default: $STATE_DIRECTORY, which is /var/lib/mailfeed under systemd"),
    SETTING_STRING("feed", "user", FEED, user, "mailfeed",
                   "the user without rights that mailfeed becomes when root starts it"),
    SETTING_DURATION("feed", "report_deadline", FEED, report_deadline_ms, "60s", 1000, 3600000,
                     "time to report one page of a mailbox; after that its user waits for the next "
                     "look at all mailboxes"),
    SETTING_DURATION(
        "feed", "lease_ttl", FEED, lease_ttl_ms, "15s", 2000, 3600000,
        "when this feed dies, another feed of the same store takes over after this time"),
    SETTING_INTEGER("feed", "users_max", FEED, users_max, "100000", 1, 1000000,
                    "most users; mailfeed does not follow more, and names one of them"),
    SETTING_STRING("tls", "ca", FEED, ca, NULL, "certificate of the cluster's CA (PEM)"),
    SETTING_STRING("tls", "certificate", FEED, certificate, NULL,
                   "certificate of this host (PEM): it names the host, its site and the mail store "
                   "that it serves"),
    SETTING_STRING("tls", "key", FEED, key, NULL, "key of this certificate, mode 0600"),
    SETTING_BOOLEAN("dovecot", "enabled", FEED, dovecot, "yes", "follow the Dovecot of this host"),
    SETTING_STRING("dovecot", "doveadm", FEED, doveadm, "/usr/bin/doveadm", "path of doveadm"),
    SETTING_STRING("dovecot", "config", FEED, doveadm_config, "",
                   "configuration file for doveadm -c; default: the usual one of doveadm"),
    SETTING_STRING("dovecot", "users_file", FEED, users_file, "",
                   "file with one user on each line; it is read before each look at all mailboxes"),
    SETTING_BOOLEAN("dovecot", "iterate", FEED, iterate, "no",
                    "ask doveadm for the users instead (the userdb must be able to list them)"),
    SETTING_LIST("dovecot", "users", FEED, users, "",
                 "patterns of the users to follow, for example *@example.org; default: all but "
                 "accounts of services in /etc/passwd"),
    SETTING_LIST("dovecot", "exclude_users", FEED, exclude_users, "",
                 "patterns of users to leave out, for example test-*"),
    SETTING_LIST("dovecot", "exclude", FEED, exclude, "",
                 "mailboxes not to report, by the beginning of their names (without blanks), for "
                 "example Virtual/"),
    SETTING_CHOICE(
        "dovecot", "inbox_replaced", FEED, inbox_replaced, "hold", "hold|delete",
        "what to do when a user's INBOX is gone or was replaced. hold: report nothing of this user "
        "as deleted, because the mail store may not be mounted. delete: report it as deleted"),
    SETTING_CHOICE(
        "dovecot", "mass_deletions", FEED, mass_deletions, "hold", "hold|delete",
        "what to do when mail disappears in a way that no client causes. hold: the record "
        "keeps it until clusterctl held release. delete: it is deleted there, too"),
    SETTING_STRING("dovecot", "hints", FEED, hints, "127.0.0.1:7412",
                   "where Dovecot sends hints: loopback address:port, or unix:/path for Dovecot "
                   "2.4; off: no hints. Run mailfeed configure after a change"),
    SETTING_DURATION("dovecot", "sweep_interval", FEED, sweep_interval_ms, "10s", 100, 86400000,
                     "time from the start of one look at all mailboxes to the start of the next"),
    SETTING_INTEGER("dovecot", "sweep_cpu", FEED, sweep_cpu, "10", 1, 100,
                    "most processor time for looking, in percent of one processor; with many users "
                    "the looks are further apart"),
    SETTING_INTEGER("dovecot", "imap_children_max", FEED, imap_children_max, "16", 1, 256,
                    "most users that are read at the same time"),
    SETTING_DURATION(
        "dovecot", "pull_deadline", FEED, pull_deadline_ms, "30s", 100, 3600000,
        "a doveadm that is silent for so long is killed; its user waits while others are read"),
    SETTING_DURATION(
        "dovecot", "locked_after", FEED, locked_after_ms, "60s", 100, 3600000,
        "report a user for whom Dovecot gives no answer for so long, and who holds the lock"),
    SETTING_STRING(
        "copy", "to", FEED, copy_to, "",
        "copy the mail of this store to another one: STORE@host:port, with the store and "
        "the address of the other mailfeed, and perhaps +STORE@host:port for a third site; "
        "default: as clusterctl copy pair says"),
    SETTING_STRING(
        "copy", "listen", FEED, copy_listen, "",
        "address:port where the other store may copy its mail to this one; default: [::]:7411"),
    SETTING_LIST("copy", "namespaces", FEED, copy_namespaces, "",
                 "prefixes of more namespaces to copy: PREFIX for a private one, PREFIX=USER for a "
                 "public one, which then counts as mail of this user; the same on both hosts"),
    SETTING_DURATION("copy", "retention", FEED, retention_ms, "7d", 1000, 3650ull * 86400000,
                     "mail that was deleted at its home stays in this store for so long"),
    SETTING_DURATION("copy", "scrub_interval", FEED, scrub_interval_ms, "30d", 1000,
                     3650ull * 86400000,
                     "the feed reads all mail of this store again in this time"),
    SETTING_STRING("copy", "kept_directory", FEED, kept_directory, "/var/lib/mailquorum-kept",
                   "where this store keeps deleted mail. Run mailfeed configure after a change"),
    SETTING_BYTES(
        "copy", "disk_reserve", FEED, reserve_bytes, "1GB", 0, 1ull << 50,
        "this store takes no copies while the disk of its mail, or that of kept_directory, "
        "has less room"),
    SETTING_LIST("copy", "important_users", FEED, important_users, "",
                 "patterns of the users whose mail is copied first"),
    SETTING_INTEGER("copy", "runs_max", FEED, copy_limits.runs, "32", 1, 64,
                    "most users that are copied at the same time; a quarter of them may be first "
                    "copies or repairs"),
    SETTING_BYTES("copy", "bandwidth_max", FEED, copy_limits.bytes_per_s, "0", 0, 1ull << 40,
                  "most bytes that are sent to the other store in a second; 0: no limit"),
    SETTING_INTEGER(
        "copy", "cpu_max", FEED, copy_limits.cpu_percent, "0", 0, 6400,
        "most processor time of this host's Dovecot for sending copies, in percent of one "
        "processor; 0: no limit"),
    SETTING_STRING(
        "copy", "busy_hours", FEED, busy_hours, "",
        "local time of day when the next three limits hold, too, for example 08:00-18:00"),
    SETTING_INTEGER("copy", "busy_runs_max", FEED, busy_limits.runs, "0", 0, 64,
                    "runs_max in the busy hours; 0: the same"),
    SETTING_BYTES("copy", "busy_bandwidth_max", FEED, busy_limits.bytes_per_s, "0", 0, 1ull << 40,
                  "bandwidth_max in the busy hours; 0: the same"),
    SETTING_INTEGER("copy", "busy_cpu_max", FEED, busy_limits.cpu_percent, "0", 0, 6400,
                    "cpu_max in the busy hours; 0: the same"),
    SETTING_LIST(
        "routing", "hosts", FEED, route_hosts, "",
        "this mail host and those of its copies, each as STORE=NAME@ADDRESS: the name in "
        "the certificate of its Dovecot, and its IPv4 address. Run mailfeed configure after "
        "a change; default: this host does not route"),
    SETTING_LIST(
        "routing", "lmtp_clients", FEED, lmtp_clients, "",
        "who else may deliver to port 24: IPv4 addresses besides the mail hosts, and local "
        "accounts besides Postfix. With this setting, a listener of your own at that port "
        "also defers all others. Run mailfeed configure after a change"),
    SETTING_STRING("routing", "ca", FEED, route_ca, "/etc/ssl/certs/ca-certificates.crt",
                   "the CAs with which Dovecot checks the certificates of these hosts (PEM)"),
    SETTING_BOOLEAN("routing", "nat", FEED, route_nat, "no",
                    "Dovecot runs in a container that does not have the address of this host. NAT "
                    "must give its connections that address"),
    SETTING_STRING("routing", "directory", FEED, map_directory, "/var/lib/mailquorum-map",
                   "where root keeps the map from which Dovecot learns the home of each user"),
    SETTING_STRING("routing", "guard", FEED, guard_socket, GUARD_RUN_DIRECTORY "/" GUARD_SOCKET,
                   "the socket of mailguard, which fences this host in the mode auto"),
    SETTING_STRING("routing", "serving", FEED, serving, "",
                   "address:port where load balancers ask GET /serving, or off; default: port 7413 "
                   "of this host's address in [routing] hosts"),
    SETTING_STRING("probe", "user", FEED, probe_user, "",
                   "an account for probes of login and delivery, which [dovecot] exclude_users "
                   "leaves out; default: only the IMAP greeting is probed"),
    SETTING_STRING("probe", "password_file", FEED, probe_password_file, "",
                   "file with the password of this account; only the feed's user should read it"),
    SETTING_STRING("probe", "smtp_address", FEED, probe_smtp_address, "",
                   "on a host without Dovecot, the IPv4 address at which its Postfix must greet, "
                   "such as 127.0.0.1; default: it is not probed"),
    SETTING_INTEGER("probe", "smtp_port", FEED, probe_smtp_port, "25", 0, 65535,
                    "with a probe user or smtp_address, the port at which Postfix must greet; "
                    "0: none"),
    SETTING_CHOICE("postfix", "enabled", FEED, postfix_enabled, "auto", "auto|yes|no",
                   "follow the mail queue of this host's Postfix; auto: if it has one"),
    SETTING_CHOICE(
        "postfix", "shadow", FEED, shadow, "off", "off|prefer|require",
        "keep each message at both sites before Postfix accepts it. prefer: mail goes on "
        "if that fails. require: it gets a 451 then, unless the cluster has recorded this "
        "host as alone. After a change, restart mailfeed and run mailfeed configure"),
    SETTING_BYTES("postfix", "spool_max", FEED, spool_bytes_max, "10GB", 1u << 20, 1ull << 50,
                  "most room for the shadows of both hosts, in state_directory"),
    SETTING_LIST(
        "postfix", "config_directories", FEED, config_directories, "",
        "configuration directory of each Postfix instance; default: those that postmulti -l lists"),
    SETTING_DURATION("postfix", "interval", FEED, queue_interval_ms, "10s", 200, 86400000,
                     "time from the start of one look at the whole queue to the start of the next"),
    SETTING_DURATION("postfix", "deadline", FEED, queue_deadline_ms, "60s", 1000, 3600000,
                     "a postqueue, postconf or postmulti that is silent for so long is killed"),
    SETTING_STRING("postfix", "log", FEED, queue_log, "",
                   "log file of Postfix, or `journal`; default: maillog_file of the instance, else "
                   "/var/log/mail.log, else the journal"),
    SETTING_STRING("postfix", "postqueue", FEED, postqueue, "/usr/sbin/postqueue",
                   "path of postqueue"),
    SETTING_STRING("postfix", "postconf", FEED, postconf, "/usr/sbin/postconf", "path of postconf"),
    SETTING_STRING("postfix", "postmulti", FEED, postmulti, "/usr/sbin/postmulti",
                   "path of postmulti"),
    SETTING_STRING("postfix", "journalctl", FEED, journalctl, "/usr/bin/journalctl",
                   "path of journalctl"),
};
const size_t feed_config_table_n = sizeof(feed_config_table) / sizeof(feed_config_table[0]);

static enum status check_nodes(struct feed_config *c, struct error *e)
{
    for (unsigned i = 0; i < c->nodes.n; i++) {
        const char *node = c->nodes.items[i];
        if (address_behind_name(node) == NULL) {
            return error_set(
                e, STATUS_INVALID,
                "[feed] nodes: '%s' is not NAME@host:port, with the name in the node's "
                "certificate",
                node);
        }
    }
    if (c->nodes.n == 0) {
        return error_set(e, STATUS_INVALID, "[feed] nodes: at least one node is needed");
    }
    return OK;
}

static enum status check_dovecot(const struct feed_config *c, struct error *e)
{
    struct sockaddr_storage hints;
    if ((c->users_file[0] != '\0') == c->iterate) {
        return error_set(e, STATUS_INVALID,
                         "[dovecot]: give either users_file = FILE or iterate = yes");
    }
    if (access(c->doveadm, X_OK) != 0) {
        return error_set(e, STATUS_NOT_FOUND, "[dovecot] doveadm: cannot run '%s'", c->doveadm);
    }
    if (c->doveadm_config[0] != '\0' && access(c->doveadm_config, F_OK) != 0 && errno == ENOENT) {
        return error_set(e, STATUS_NOT_FOUND, "[dovecot] config: there is no file '%s'",
                         c->doveadm_config);
    }
    if (c->users_file[0] != '\0' && access(c->users_file, R_OK) != 0) {
        return error_set(e, STATUS_NOT_FOUND, "[dovecot] users_file: cannot read '%s'",
                         c->users_file);
    }
    if (c->hints[0] != '\0' && local_address_parse(c->hints, &hints, e) != OK) {
        return error_prefix(e, "[dovecot] hints");
    }
    return OK;
}

static bool matches(const struct setting_list *patterns, const char *user, int flags)
{
    for (unsigned i = 0; i < patterns->n; i++) {
        if (fnmatch(patterns->items[i], user, flags) == 0) {
            return true;
        }
    }
    return false;
}

/* Dovecot usually takes BOSS for boss, so no other spelling may pass exclude_users. */
bool feed_config_follows(const struct feed_config *c, const char *user)
{
    return (c->users.n == 0 || matches(&c->users, user, 0)) &&
           !matches(&c->exclude_users, user, FNM_CASEFOLD);
}

bool feed_config_is_address(const char *item)
{
    return inet_pton(AF_INET, item, &(struct in_addr){0}) == 1;
}

/* The name of a host has a dot, and must not pass for an account. */
static bool is_account_name(const char *item)
{
    return (isalpha((unsigned char)item[0]) || item[0] == '_') && strpbrk(item, ".:/#\"'") == NULL;
}

bool feed_config_is_important(const struct feed_config *c, const char *user)
{
    return matches(&c->important_users, user, 0);
}

bool feed_config_public(const struct feed_config *c, const char *user, char out[SETTING_ITEM_MAX])
{
    for (unsigned i = 0; i < c->copy_namespaces.n; i++) {
        const char *item = c->copy_namespaces.items[i], *owner = strchr(item, '=');
        if (owner != NULL && strcmp(owner + 1, user) == 0) {
            snprintf(out, SETTING_ITEM_MAX, "%.*s", (int)(owner - item), item);
            return true;
        }
    }
    return false;
}

bool feed_config_is_public(const struct feed_config *c, const char *user, const char *name)
{
    char prefix[SETTING_ITEM_MAX];
    return feed_config_public(c, user, prefix) && strncmp(name, prefix, strlen(prefix)) == 0;
}

void feed_config_namespaces(const struct feed_config *c, const char *user, struct setting_list *out)
{
    out->n = feed_config_public(c, user, out->items[0]);
    for (unsigned i = 0; i < c->copy_namespaces.n; i++) {
        if (strchr(c->copy_namespaces.items[i], '=') == NULL) {
            memcpy(out->items[out->n++], c->copy_namespaces.items[i], SETTING_ITEM_MAX);
        }
    }
}

static enum status check_namespaces(const struct feed_config *c, struct error *e)
{
    for (unsigned i = 0; i < c->copy_namespaces.n; i++) {
        const char *item = c->copy_namespaces.items[i], *owner = strchr(item, '=');
        if (strncmp(item, KEPT_NAME, strlen(KEPT_NAME)) == 0) {
            return error_set(e, STATUS_INVALID,
                             "[copy] namespaces: '%s' has the kept mail, which is never copied",
                             item);
        }
        if (owner != NULL &&
            (owner == item || owner[1] == '\0' || !feed_config_is_public(c, owner + 1, item))) {
            return error_set(e, STATUS_INVALID,
                             "[copy] namespaces: '%s' must be PREFIX=USER, with another user for "
                             "each public namespace",
                             item);
        }
    }
    return OK;
}

/* The path goes into Dovecot's configuration, where many other characters have a meaning. */
static enum status check_path(const char *setting, const char *path, struct error *e)
{
    size_t n = strlen(path);
    if (path[0] != '/' || path[n - 1] == '/' || strspn(path, OF_NAMES "/_") != n) {
        return error_set(e, STATUS_INVALID,
                         "%s: '%s' must begin with /, must not end with /, and may have only "
                         "letters, digits and / . _ -",
                         setting, path);
    }
    return OK;
}

const struct route_host *feed_config_route(const struct feed_config *c, const char *store)
{
    for (unsigned i = 0; i < c->routes_n; i++) {
        if (strcmp(c->routes[i].store, store) == 0) {
            return &c->routes[i];
        }
    }
    return NULL;
}

/* Only IPv4 is allowed, because a key of the map cannot have the colons of IPv6. */
static bool parse_route_host(const char *item, struct route_host *out)
{
    size_t store = strspn(item, OF_NAMES);
    const char *name = item + store + (item[store] == '=');
    size_t n = strspn(name, OF_NAMES);
    struct in_addr address;
    snprintf(out->store, sizeof(out->store), "%.*s", (int)store, item);
    snprintf(out->name, sizeof(out->name), "%.*s", (int)n, name);
    return store > 0 && store <= NAME_MAX_BYTES && item[store] == '=' && n > 0 && name[n] == '@' &&
           inet_pton(AF_INET, name + n + 1, &address) == 1 &&
           inet_ntop(AF_INET, &address, out->address, sizeof(out->address)) != NULL;
}

static enum status check_routing(struct feed_config *c, struct error *e)
{
    const struct setting_list *items = &c->route_hosts;
    if (items->n == 1 || items->n > ROUTE_HOSTS_MAX || (items->n > 0 && !c->dovecot)) {
        return error_set(e, STATUS_INVALID,
                         "[routing] hosts: name this host, its partner, and perhaps the host of a "
                         "third store. Each of them needs Dovecot");
    }
    for (struct route_host *h = c->routes; c->routes_n < items->n; c->routes_n++, h++) {
        const char *item = items->items[c->routes_n];
        if (!parse_route_host(item, h)) {
            return error_set(
                e, STATUS_INVALID,
                "[routing] hosts: '%s' is not STORE=NAME@ADDRESS with an IPv4 address, such as "
                "beijing=mx1.example.org@192.0.2.5",
                item);
        }
        for (const struct route_host *other = c->routes; other < h; other++) {
            if (strcmp(h->store, other->store) == 0 || strcmp(h->address, other->address) == 0) {
                return error_set(e, STATUS_INVALID,
                                 "[routing] hosts: '%s' needs a store and an address of its own",
                                 item);
            }
        }
    }
    for (unsigned i = 0; i < c->lmtp_clients.n; i++) {
        const char *item = c->lmtp_clients.items[i];
        if (!feed_config_is_address(item) && !is_account_name(item)) {
            return error_set(e, STATUS_INVALID,
                             "[routing] lmtp_clients: '%s' is neither an IPv4 address nor the name "
                             "of an account",
                             item);
        }
    }
    enum status s = check_path("[routing] ca", c->route_ca, e);
    return s == OK ? check_path("[routing] directory", c->map_directory, e) : s;
}

/* A user whom the feed follows is served by one host only, and so cannot probe the other one. */
static enum status check_probe(const struct feed_config *c, struct error *e)
{
    const char *user = c->probe_user;
    char name[SETTING_ITEM_MAX];
    struct in_addr address;
    if (c->probe_smtp_address[0] != '\0' &&
        (c->dovecot || inet_pton(AF_INET, c->probe_smtp_address, &address) != 1)) {
        return error_set(e, STATUS_INVALID, "[probe] smtp_address: %s",
                         c->dovecot ? "beside Dovecot, set [probe] user instead"
                                    : "write an IPv4 address, such as 127.0.0.1");
    }
    if (user[0] == '\0') {
        return OK;
    }
    if (c->routes_n == 0 || c->probe_password_file[0] == '\0') {
        return error_set(e, STATUS_INVALID,
                         "[probe] user: also set [probe] password_file and [routing] hosts");
    }
    if (user[strspn(user, OF_NAMES "_@")] != '\0') {
        return error_set(e, STATUS_INVALID,
                         "[probe] user: '%s' may have only letters, digits and . - _ @", user);
    }
    /* auth_username_format may take the domain away. */
    snprintf(name, sizeof(name), "%.*s", (int)strcspn(user, "@"), user);
    if (feed_config_follows(c, user) || feed_config_follows(c, name)) {
        return error_set(e, STATUS_INVALID,
                         "[probe] user: each host must serve this user itself. What to do: add "
                         "'%s' to [dovecot] exclude_users, and run mailfeed configure",
                         feed_config_follows(c, user) ? user : name);
    }
    return OK;
}

static enum status check_busy_hours(struct feed_config *c, struct error *e)
{
    const struct copy_limits *busy = &c->busy_limits;
    unsigned hour[2], minute[2];
    char more;
    if (c->busy_hours[0] == '\0' && busy->runs + busy->bytes_per_s + busy->cpu_percent == 0) {
        return OK;
    }
    if (sscanf(c->busy_hours, "%2u:%2u-%2u:%2u%c", &hour[0], &minute[0], &hour[1], &minute[1],
               &more) != 4 ||
        hour[0] > 23 || hour[1] > 24 || minute[0] > 59 || minute[1] > 59) {
        return error_set(
            e, STATUS_INVALID,
            "[copy] busy_hours: write when the busy limits hold, for example 08:00-18:00");
    }
    c->busy_from_minute = hour[0] * 60 + minute[0];
    c->busy_to_minute = hour[1] * 60 + minute[1];
    return OK;
}

static enum status check_copy(struct feed_config *c, struct error *e)
{
    char host[SETTING_ITEM_MAX], port[8];
    if (c->copy_to[0] != '\0' && !copy_targets_parse(c->copy_to, c->copies)) {
        return error_set(e, STATUS_INVALID,
                         "[copy] to: '%s' is not STORE@host:port, with the mail store in the other "
                         "host's certificate",
                         c->copy_to);
    }
    if (c->copy_listen[0] == '\0') {
        snprintf(c->copy_listen, sizeof(c->copy_listen), "[::]:%u", COPY_PORT);
    }
    if (!address_split(c->copy_listen, host, sizeof(host), port, sizeof(port))) {
        return error_set(e, STATUS_INVALID, "[copy] listen: '%s' is not address:port",
                         c->copy_listen);
    }
    c->copy_port = (uint32_t)strtoul(port, NULL, 10);
    if (c->copy_to[0] != '\0' && !c->dovecot) {
        return error_set(e, STATUS_INVALID, "[copy] needs [dovecot] enabled = yes");
    }
    return OK;
}

/* A Postfix that is installed but has no configuration does not count. */
static bool has_postfix(const struct feed_config *c)
{
    return (c->config_directories.n > 0 || access("/etc/postfix/main.cf", F_OK) == 0) &&
           access(c->postqueue, X_OK) == 0;
}

static enum status check_postfix(const struct feed_config *c, struct error *e)
{
    if (access(c->postqueue, X_OK) != 0) {
        return error_set(e, STATUS_NOT_FOUND, "[postfix] postqueue: cannot run '%s'", c->postqueue);
    }
    if (access(c->postconf, X_OK) != 0) {
        return error_set(e, STATUS_NOT_FOUND, "[postfix] postconf: cannot run '%s'", c->postconf);
    }
    if (c->config_directories.n == 0 && access(c->postmulti, X_OK) != 0) {
        return error_set(e, STATUS_NOT_FOUND, "[postfix] postmulti: cannot run '%s'", c->postmulti);
    }
    for (unsigned i = 0; i < c->config_directories.n; i++) {
        if (access(c->config_directories.items[i], X_OK) != 0) {
            return error_set(e, STATUS_NOT_FOUND, "[postfix] config_directories: cannot enter '%s'",
                             c->config_directories.items[i]);
        }
    }
    return OK;
}

enum status feed_config_load(const char *file, struct feed_config *out_c, struct error *e)
{
    struct feed_config *c = out_c;
    memset(c, 0, sizeof(*c));
    ini_max_line = SETTINGS_LINE_BYTES_MAX; /* paths may be deep; inih stops at 200 by itself */
    enum status s =
        settings_load_file(ini_parse_stream, file, feed_config_table, feed_config_table_n, c, e);
    if (s != OK) {
        return s;
    }
    if (strcmp(c->hints, "off") == 0) {
        c->hints[0] = '\0';
    }
    c->postfix = c->postfix_enabled == FEED_ENABLED_YES ||
                 (c->postfix_enabled == FEED_ENABLED_AUTO && has_postfix(c));
    s = check_nodes(c, e);
    if (s == OK && !c->dovecot && !c->postfix) {
        s = error_set(e, STATUS_INVALID, "[dovecot] is off, and there is no Postfix to follow");
    }
    if (s == OK && c->shadow != SHADOWS_OFF && !(c->dovecot && c->postfix)) {
        s = error_set(e, STATUS_INVALID, "[postfix] shadow needs Postfix and Dovecot on this host");
    }
    s = s == OK && c->dovecot ? check_dovecot(c, e) : s;
    s = s == OK && c->postfix ? check_postfix(c, e) : s;
    s = s == OK ? check_copy(c, e) : s;
    s = s == OK ? check_namespaces(c, e) : s;
    s = s == OK ? check_path("[copy] kept_directory", c->kept_directory, e) : s;
    s = s == OK ? check_routing(c, e) : s;
    s = s == OK ? check_probe(c, e) : s;
    s = s == OK ? check_busy_hours(c, e) : s;
    if (s == OK && c->cluster_id[0] != '\0' && !uuid_parse(c->cluster_id, &c->cluster)) {
        s = error_set(e, STATUS_INVALID, "[feed] cluster_id: not 32 hex digits");
    }
    return s == OK ? OK : error_prefix(e, "%s", file);
}

enum status feed_config_identify(struct feed_config *c, struct tls_context **out_tls,
                                 struct error *e)
{
    enum status s = tls_context_new(c->ca, c->certificate, c->key, out_tls, e);
    if (s != OK) {
        return s;
    }
    const struct tls_identity *i = tls_context_identity(*out_tls);
    if (i->kind != TLS_HOST || i->store[0] == '\0') {
        s = error_set(e, STATUS_INVALID,
                      "%s is the certificate of %s %s, and names no mail store. What to do: "
                      "clusterctl cert issue host NAME --site SITE --store STORE",
                      c->certificate, tls_identity_kind_name(i->kind), i->name);
        tls_context_free(*out_tls);
        return s;
    }
    memcpy(c->host, i->name, sizeof(c->host));
    memcpy(c->site, i->site, sizeof(c->site));
    memcpy(c->store, i->store, sizeof(c->store));
    memcpy(c->names.store, i->store, sizeof(c->names.store));
    return OK;
}
