/* The settings of mailfeed: one INI file and one table (feed_config_table), which is also the
 * example that --print-config shows. All rooms of the feed read them. */
#ifndef MQ_MAILHOST_BASE_FEED_CONFIG_H
#define MQ_MAILHOST_BASE_FEED_CONFIG_H

#include "base/cluster_settings.h"
#include "base/error.h"
#include "base/identity.h"
#include "base/settings.h"
#include "proto/states.h"
#include "proto/store_facts.h"
#include "proto/tls.h"

#define FEED_PATH_MAX 512
#define KEPT_NAME     "mailquorum..kept" /* KEPT_PREFIX without its separators */

enum feed_enabled { FEED_ENABLED_AUTO, FEED_ENABLED_YES, FEED_ENABLED_NO };
enum feed_mass_deletions { MASS_DELETIONS_HOLD, MASS_DELETIONS_DELETE };
enum feed_inbox_replaced { INBOX_REPLACED_HOLD, INBOX_REPLACED_DELETE };

struct copy_limits { /* 0: none */
    uint64_t runs, bytes_per_s, cpu_percent;
};

/* What the helper needs to name a work folder. It reads no certificate, so it knows no store. */
struct folder_names {
    char prefix[STORE_PREFIX_SIZE]; /* of the namespace with the INBOX */
    char separator;                 /* of that namespace; 0: not known yet */
    char store[NAME_MAX_BYTES + 1];
};

#define ROUTE_HOSTS_MAX    (COPIES + 1u)
#define ROUTE_ADDRESS_SIZE 16u /* INET_ADDRSTRLEN */

/* An item of [routing] hosts. No part has a character that means something to Dovecot. */
struct route_host {
    char store[NAME_MAX_BYTES + 1];
    char name[SETTING_ITEM_MAX]; /* in the certificate of its Dovecot */
    char address[ROUTE_ADDRESS_SIZE];
};

struct feed_config {
    char store[NAME_MAX_BYTES + 1], site[NAME_MAX_BYTES + 1],
        host[NAME_MAX_BYTES + 1]; /* as its certificate says */
    struct setting_list nodes;    /* NAME@host:port */
    char cluster_id[UUID_TEXT_SIZE];
    char user[NAME_MAX_BYTES + 1];       /* the feed becomes this user when root starts it */
    char state_directory[FEED_PATH_MAX]; /* empty: the feed keeps nothing */
    char ca[FEED_PATH_MAX], certificate[FEED_PATH_MAX], key[FEED_PATH_MAX];
    char doveadm[FEED_PATH_MAX], doveadm_config[FEED_PATH_MAX], users_file[FEED_PATH_MAX];
    struct setting_list users, exclude_users; /* patterns of names; users: none stands for all */
    struct setting_list exclude;              /* beginnings of names, as doveadm prints them */
    char hints[128];                          /* loopback address:port or unix:/path; empty: none */
    int mass_deletions;                       /* enum feed_mass_deletions */
    int inbox_replaced;                       /* enum feed_inbox_replaced */
    bool iterate, dovecot, postfix;           /* dovecot, postfix: the feed follows it */
    uint64_t sweep_interval_ms, pull_deadline_ms, locked_after_ms, report_deadline_ms, lease_ttl_ms;
    uint64_t sweep_cpu; /* percent of one processor */
    uint64_t imap_children_max, users_max;
    int postfix_enabled;                    /* enum feed_enabled; `postfix` has the result */
    struct setting_list config_directories; /* of Postfix instances; none: postmulti says */
    char postqueue[FEED_PATH_MAX], postconf[FEED_PATH_MAX], postmulti[FEED_PATH_MAX];
    char queue_log[FEED_PATH_MAX], journalctl[FEED_PATH_MAX];
    uint64_t queue_interval_ms, queue_deadline_ms, spool_bytes_max;
    int shadow;                        /* enum shadow_mode */
    char copy_to[SETTING_ITEM_MAX];    /* for copy_targets_parse(); empty: the cluster says it */
    struct copy_target copies[COPIES]; /* the present ones; only they may copy their mail here */
    char copy_listen[128];             /* address:port */
    uint32_t copy_port;                /* its port */
    struct copy_limits copy_limits, busy_limits;
    char busy_hours[16];
    unsigned busy_from_minute, busy_to_minute; /* its parts, of the local day; equal: never */
    struct setting_list important_users;       /* patterns */
    struct setting_list copy_namespaces;       /* PREFIX, or PREFIX=USER */
    uint64_t retention_ms, reserve_bytes, scrub_interval_ms;
    char kept_directory[FEED_PATH_MAX]; /* has a Maildir++ USER/mail for each user */
    struct setting_list route_hosts;
    struct route_host routes[ROUTE_HOSTS_MAX]; /* its parts; none, or at least two */
    unsigned routes_n;
    struct setting_list lmtp_clients; /* IPv4 addresses */
    char route_ca[FEED_PATH_MAX], map_directory[FEED_PATH_MAX];
    bool route_nat; /* Dovecot cannot bind the address of its host */
    char guard_socket[100];
    char serving[128]; /* address:port, "off", or empty */
    char probe_user[SETTING_ITEM_MAX], probe_password_file[FEED_PATH_MAX]; /* empty: none */
    char probe_smtp_address[SETTING_ITEM_MAX]; /* IPv4, on a host without Dovecot; empty: none */
    uint64_t probe_smtp_port;                  /* 0: no SMTP is probed */
    struct folder_names names;                 /* no setting: the feed learns them from Dovecot */
    bool has_sdbox;                            /* the same; as in struct dovecot_settings */
    struct uuid cluster;                       /* the feed is bound to this one; zero: none yet */
    int helper; /* the socket to the process that runs doveadm, see helper.h */
    int state;  /* state_directory, open and locked */
};

/* Reads and checks everything that can be checked without opening a connection. INVALID, or an
 * error of settings_load_file(). */
enum status feed_config_load(const char *file, struct feed_config *out_c, struct error *e);
/* Reads the certificate, which says what host this is, where it stands and which store it serves.
 * INVALID when it is not a mail host's. out_tls is the caller's. Other errors as
 * tls_context_new(). */
enum status feed_config_identify(struct feed_config *c, struct tls_context **out_tls,
                                 struct error *e);
/* Do [dovecot] users and exclude_users let this user in? */
bool feed_config_follows(const struct feed_config *c, const char *user);
/* NULL: [routing] hosts does not name this store. */
const struct route_host *feed_config_route(const struct feed_config *c, const char *store);
/* Does [copy] important_users name this user? */
/* Is this item of [routing] lmtp_clients an address? Otherwise it names an account. */
bool feed_config_is_address(const char *item);
bool feed_config_is_important(const struct feed_config *c, const char *user);
/* The prefix of the public namespace that counts as mail of this user. false: there is none. */
bool feed_config_public(const struct feed_config *c, const char *user, char out[SETTING_ITEM_MAX]);
/* Is the mailbox in the user's public namespace? name: as doveadm prints it. */
bool feed_config_is_public(const struct feed_config *c, const char *user, const char *name);
/* The prefixes of the user's namespaces that are copied besides that of the INBOX. */
void feed_config_namespaces(const struct feed_config *c, const char *user,
                            struct setting_list *out);
extern const struct setting feed_config_table[];
extern const size_t feed_config_table_n;

#endif
