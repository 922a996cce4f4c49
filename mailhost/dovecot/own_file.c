#include "mailhost/dovecot/own_file.h"

#include <string.h>

#include "base/sentence.h"
#include "mailhost/helper/doveadm_command.h"
#include "mailhost/helper/map.h"

#define HEAD                                                                     \
    "# mailfeed configure wrote this file for Dovecot %s. Do not edit it.\n"     \
    "# Run that command again after a change of mailfeed.conf or an upgrade of " \
    "Dovecot.\n"                                                                 \
    "# mailfeed configure --undo removes the file.\n"
#define UNIX_PREFIX "unix:"

static bool is_unix(const char *hints)
{
    return strncmp(hints, UNIX_PREFIX, strlen(UNIX_PREFIX)) == 0;
}

/* Dovecot drops a hint after the timeout. A feed waits as long for one (ACCIDENT_HINT_MS), before
 * it takes an emptied INBOX for an accident. */
static void add_exporter(struct sentence *s, const char *hints, uint32_t version)
{
    sentence_add(s,
                 "\n# Dovecot tells mailfeed which user has changed something.\n"
                 "event_exporter mailquorum {\n"
                 "  format = json\n");
    if (version == 203) {
        sentence_add(s,
                     "  format_args = time-rfc3339\n"
                     "  transport = http-post\n"
                     "  transport_args = http://%s/\n"
                     "  transport_timeout = 3s\n}\n",
                     hints);
    } else if (is_unix(hints)) {
        sentence_add(s,
                     "  time_format = rfc3339\n"
                     "  driver = unix\n"
                     "  event_exporter_unix_path = %s\n}\n",
                     hints + strlen(UNIX_PREFIX));
    } else {
        sentence_add(s,
                     "  time_format = rfc3339\n"
                     "  driver = http-post\n"
                     "  http_post_url = http://%s/\n"
                     "  http_client_request_absolute_timeout = 3s\n}\n",
                     hints);
    }
}

/* Any local user could listen at the port while the feed is down. So an event has only the names of
 * its user and its command. Dovecot has no event for a \Seen that a FETCH has set, but such a FETCH
 * asks for a body without PEEK. */
static void add_metrics(struct sentence *s)
{
    static const char *const metrics[][2] = {
        {"imap",
         "event=imap_command_finished AND (cmd_name=APPEND OR cmd_name=*STORE OR \\\n"
         "    cmd_name=*EXPUNGE OR cmd_name=*COPY OR cmd_name=*MOVE OR cmd_name=*REPLACE OR \\\n"
         "    cmd_name=CLOSE OR cmd_name=CREATE OR cmd_name=RENAME OR cmd_name=DELETE OR \\\n"
         "    cmd_name=*SUBSCRIBE OR cmd_name=SETMETADATA OR cmd_name=SETACL OR "
         "cmd_name=DELETEACL)"},
        {"seen",
         "event=imap_command_finished AND cmd_name=*FETCH AND (cmd_args=\"*BODY[*\" OR \\\n"
         "    cmd_args=\"*BINARY[*\" OR cmd_args=\"*RFC822.TEXT*\" OR cmd_args=\"*RFC822\" OR \\\n"
         "    cmd_args=\"*RFC822 *\" OR cmd_args=\"*RFC822)*\")"},
        {"pop3", "event=mail_user_session_finished AND category=service:pop3"},
        {"delivery", "event=mail_delivery_finished"},
    };
    for (size_t i = 0; i < sizeof(metrics) / sizeof(*metrics); i++) {
        sentence_add(s,
                     "metric mailquorum_%s {\n"
                     "  exporter = mailquorum\n"
                     "  exporter_include = name fields\n"
                     "  fields = user cmd_name\n"
                     "  filter = %s\n}\n",
                     metrics[i][0], metrics[i][1]);
    }
}

#define KEPT_COMMENT "\n# Mail that doveadm-server deletes is kept here. No mail client sees it.\n"
#define KEPT_NAMESPACE           \
    "  namespace mailquorum {\n" \
    "    prefix = " KEPT_PREFIX  \
    "\n"                         \
    "    separator = /\n"        \
    "    hidden = yes\n"         \
    "    list = no\n"            \
    "    subscriptions = no\n"
#define SERVER_COMMENT \
    "\n# doveadm-server keeps what it deletes, has no quota, and serves many runs.\n"
/* Each worker of the helper (HELPER_WORKERS_MAX) may hold one. Dovecot's default is 100. A process
 * serves only 50 connections, because it gets slower with each command (SERVER_COMMANDS_MAX). */
#define SERVER_PROCESSES "  process_limit = 300\n}\n"

/* The target is the namespace itself. Only then the quota leaves it out. */
static void add_retention_2_3(struct sentence *s, const char *directory)
{
    sentence_add(s,
                 KEPT_COMMENT
                 "protocol doveadm {\n"
                 "  mail_plugins = $mail_plugins lazy_expunge\n" KEPT_NAMESPACE
                 "    location = maildir:%s/%%u/mail\n"
                 "    disabled = yes\n"
                 "  }\n}\n" SERVER_COMMENT
                 "service doveadm {\n"
                 "  executable = doveadm-server -o namespace/mailquorum/disabled=no \\\n"
                 "    -o plugin/lazy_expunge=" KEPT_PREFIX
                 " \\\n"
                 "    -o plugin/lazy_expunge_only_last_instance=no -o plugin/quota_rule=*:bytes=0\n"
                 "  service_count = 50\n" SERVER_PROCESSES,
                 directory);
}

/* A namespace inherits each path that it does not set. */
static void add_retention_2_4(struct sentence *s, const char *directory)
{
    sentence_add(s,
                 KEPT_COMMENT
                 "protocol doveadm {\n"
                 "  mail_plugins {\n"
                 "    lazy_expunge = yes\n"
                 "  }\n" KEPT_NAMESPACE
                 "    mail_driver = maildir\n"
                 "    mailbox_list_layout = maildir++\n"
                 "    mail_path = %s/%%{user}/mail\n"
                 "    mail_inbox_path =\n"
                 "    mail_index_path =\n"
                 "    mail_index_private_path =\n"
                 "    mail_cache_path =\n"
                 "    mail_control_path =\n"
                 "    mail_alt_path =\n"
                 "    mail_volatile_path =\n"
                 "    quota_ignore = yes\n"
                 "  }\n}\n" SERVER_COMMENT
                 "service doveadm {\n"
                 "  executable = doveadm-server -o lazy_expunge_mailbox=" KEPT_PREFIX
                 "all \\\n"
                 "    -o lazy_expunge_only_last_instance=no -o quota_enforce=no\n"
                 "  restart_request_count = 50\n" SERVER_PROCESSES,
                 directory);
}

/* ---- routing ---- */

struct routing {
    struct sentence *s;
    const struct feed_config *config;
    uint32_t version;
    const char *protocol; /* the one whose section is being written */
};

/* Dovecot knows only * and ? in a pattern. */
static bool has_plain_patterns(const struct setting_list *patterns)
{
    for (unsigned i = 0; i < patterns->n; i++) {
        if (strpbrk(patterns->items[i], "[]\\\"'#$%!,<{}") != NULL) {
            return false;
        }
    }
    return true;
}

/* A user whom the feed does not follow has no home, and is served as without routing. */
static void add_filter(const struct routing *r)
{
    const struct feed_config *c = r->config;
    if (c->users.n + c->exclude_users.n == 0) {
        return;
    }
    sentence_add(r->s, "    username_filter =%s", c->users.n > 0 ? " " MAP_TRIAL "*" : "");
    for (unsigned i = 0; i < c->users.n; i++) {
        sentence_add(r->s, " %s", c->users.items[i]);
    }
    for (unsigned i = 0; i < c->exclude_users.n; i++) {
        sentence_add(r->s, " !%s", c->exclude_users.items[i]);
    }
    sentence_add(r->s, "\n");
}

static void add_start(const struct routing *r)
{
    static const char *const fields[][2] = {{"noauthenticate", "yes"},   {"proxy", "yes"},
                                            {"host", "no-home.invalid"}, {"hostip", MAP_NOWHERE},
                                            {"starttls", "yes"},         {"proxy_timeout", "1"},
                                            {MAP_FIELD, MAP_UNKNOWN}};
    bool old = r->version == 203;
    sentence_add(r->s,
                 old ? "  passdb {\n    name = " ROUTE_OWN_NAME "-%s\n"
                     : "  passdb " ROUTE_OWN_NAME "-%s {\n",
                 r->protocol);
    add_filter(r);
    sentence_add(r->s, "    driver = static\n%s", old ? "    args =" : "    fields {\n");
    for (size_t i = 0; i < sizeof(fields) / sizeof(*fields); i++) {
        sentence_add(r->s, old ? " %s=%s" : "      %s = %s\n", fields[i][0], fields[i][1]);
    }
    sentence_add(r->s, "%s  }\n", old ? "\n" : "    }\n");
}

static void add_lookup(const struct routing *r, const char *name, const char *file, const char *key)
{
    if (r->version == 203) {
        sentence_add(r->s,
                     "  passdb {\n    driver = passwd-file\n"
                     "    args = username_format=%s %s/%s\n  }\n",
                     key, r->config->map_directory, file);
    } else {
        sentence_add(r->s,
                     "  passdb " ROUTE_OWN_NAME
                     "-%s-%s {\n    driver = passwd-file\n"
                     "    auth_username_format = %s\n    passwd_file_path = %s/%s\n  }\n",
                     r->protocol, name, key, r->config->map_directory, file);
    }
}

/* A listener of the administrator may have clients that we do not know. So only our own address is
 * guarded, until [routing] lmtp_clients names them. A container has another address than its host,
 * so the key then has that of the host as a constant. */
static void add_callers(const struct routing *r, const struct route_settings *now)
{
    const struct feed_config *c = r->config;
    const char *own = feed_config_route(c, c->store)->address;
    bool old = r->version == 203, all = c->lmtp_clients.n > 0;
    char key[160];
    if (!all && route_settings_listens(now, own)) {
        return;
    }
    const char *dialed = old ? "%{real_lip}" : "%{real_local_ip}";
    add_lookup(r, "from", MAP_CALLERS, old ? "from/%{real_rip}" : "from/%{real_remote_ip}");
    snprintf(key, sizeof(key), "to/%s/%s", all ? own : dialed,
             old ? "%{real_lport}/%{passdb:" MAP_CALLER_FIELD "}"
                 : "%{real_local_port}/%{passdb:" MAP_CALLER_FIELD " | default}");
    add_lookup(r, "to", MAP_CALLERS, key);
}

/* The last lookup changes nothing. Without it, Dovecot's auth cache would keep our fields with the
 * entry of a later passdb, and so an old home. */
static void add_protocol(const struct routing *r, const struct route_settings *now)
{
    bool old = r->version == 203, lmtp = strcmp(r->protocol, "lmtp") == 0;
    const char *store = old ? "%{passdb:" MAP_FIELD "}" : "%{passdb:" MAP_FIELD " | default}";
    char key[100];
    sentence_add(r->s, "protocol %s {\n  ssl_client_require_valid_cert = yes\n", r->protocol);
    sentence_add(
        r->s,
        old && !lmtp ? "  ssl_ca = <%s\n  ssl_require_crl = no\n" : "  ssl_client_ca_file = %s\n",
        r->config->route_ca);
    sentence_add(r->s, "%s%s", lmtp ? "  lmtp_proxy = yes\n" : "",
                 lmtp && route_settings_needs_limit(now, r->version)
                     ? "  lmtp_user_concurrency_limit = " ROUTE_DELIVERIES_MAX "\n"
                     : "");
    add_start(r);
    if (lmtp) {
        add_callers(r, now);
    }
    add_lookup(r, MAP_HOMES, MAP_HOMES, "%{user}");
    add_lookup(r, MAP_MOVES, MAP_MOVES, "%{user}");
    if (lmtp) {
        snprintf(key, sizeof(key), "loop/%s/%%{%s}", store, old ? "real_rip" : "real_remote_ip");
        add_lookup(r, "loop", MAP_ROUTES, key);
        snprintf(key, sizeof(key), "silent/%s", store);
        add_lookup(r, "silent", MAP_ROUTES, key);
    }
    snprintf(key, sizeof(key), "%s/%s", lmtp && !now->static_userdb ? "lmtp" : "login", store);
    add_lookup(r, MAP_ROUTES, MAP_ROUTES, key);
    add_lookup(r, "end", MAP_ROUTES, "end");
    sentence_add(r->s, "}\n");
}

static void add_routing(struct routing *r, const struct route_settings *now)
{
    const struct feed_config *c = r->config;
    const struct route_host *own = feed_config_route(c, c->store);
    bool old = r->version == 203;
    sentence_add(r->s, "\n# Each login and each delivery goes to the user's home.\n");
    for (const struct route_host *h = c->routes; h < c->routes + c->routes_n; h++) {
        if (h != own) {
            sentence_add(r->s,
                         old ? "login_trusted_networks = $login_trusted_networks %s\n"
                             : "login_trusted_networks {\n  %s = yes\n}\n",
                         h->address);
        }
    }
    if (!route_settings_listens(now, own->address)) {
        sentence_add(r->s,
                     "service lmtp {\n  inet_listener " ROUTE_OWN_NAME
                     " {\n    %s = %s\n    port = %u\n  }\n}\n",
                     old ? "address" : "listen", own->address, MAP_LMTP_PORT);
    }
    if (!old && !now->login_restarts) {
        sentence_add(r->s,
                     "# A login process with one client ignores the order to end its session.\n"
                     "service imap-login {\n  restart_request_count = unlimited\n}\n");
    }
    for (unsigned i = 0; i < ROUTE_PROTOCOLS; i++) {
        r->protocol = route_protocols[i];
        add_protocol(r, now);
    }
}

/* ---- the file ---- */

enum status own_file_settings(const struct feed_config *c, const struct dovecot_settings *now,
                              char out[OWN_FILE_SIZE], struct error *e)
{
    uint32_t version = now->facts.version;
    struct sentence s;
    if (version == 203 && is_unix(c->hints)) {
        return error_set(e, STATUS_INVALID,
                         "Dovecot 2.3 cannot send hints to a unix socket. What to do: remove "
                         "[dovecot] hints from mailfeed.conf, and restart mailfeed");
    }
    if (c->routes_n > 0 && route_settings_check(&now->routing, version, e) != OK) {
        return e->status;
    }
    if (c->routes_n > 0 &&
        !(has_plain_patterns(&c->users) && has_plain_patterns(&c->exclude_users))) {
        return error_set(e, STATUS_INVALID,
                         "Dovecot must know which users are routed. What to do: use no other "
                         "special characters than * and ? in [dovecot] users and exclude_users");
    }
    sentence_init(&s, out, OWN_FILE_SIZE);
    sentence_add(&s, HEAD, version == 203 ? "2.3" : "2.4");
    if (c->hints[0] != '\0') {
        add_exporter(&s, c->hints, version);
        add_metrics(&s);
    }
    (version == 203 ? add_retention_2_3 : add_retention_2_4)(&s, c->kept_directory);
    if (c->routes_n > 0) {
        add_routing(&(struct routing){.s = &s, .config = c, .version = version}, &now->routing);
    }
    return !s.cut ? OK
                  : error_set(e, STATUS_INVALID,
                              "the file for Dovecot would be too long. What to do: use fewer "
                              "patterns in [dovecot] users and exclude_users");
}

void own_file_guard(const char *gateway, const char *included, char out[OWN_FILE_SIZE])
{
    struct sentence s;
    sentence_init(&s, out, OWN_FILE_SIZE);
    sentence_add(&s,
                 HEAD
                 "\n# Only Dovecot 2.3 has this directory. So Dovecot 2.4 skips the settings, "
                 "and starts.\n!include_try %s",
                 "2.3", gateway);
    for (const char *at = gateway; (at = strchr(at, '/')) != NULL; at++) {
        sentence_add(&s, "/..");
    }
    sentence_add(&s, "%s\n", included);
}
