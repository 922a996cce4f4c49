#include "base/cluster_settings.h"

#include <string.h>

#include "base/address.h"
#include "base/setting_text.h"
#include "base/suggestion.h"

#define KIB 1024ull
#define MIB (1024ull * KIB)
#define GIB (1024ull * MIB)
#define S   struct cluster_settings
#define STEPS(key, phase, when)                                                                  \
    {                                                                                            \
        SETTING_STRING("incident", key, S, steps[phase], "",                                     \
                       "what your people do " when ": OWNER: STEP; OWNER: STEP"),                \
            "clusterctl incident show and the console name these steps when they are due", false \
    }

const struct cluster_setting cluster_setting_rows[] = {
    {SETTING_BOOLEAN("raft", "preference", S, preference, "yes",
                     "move the lead of a shard back to the site that it prefers"),
     "with no, leaders stay where they are until somebody moves them. Nothing is interrupted",
     false},
    {SETTING_BOOLEAN("raft", "unprotected_writes", S, unprotected_writes, "yes",
                     "accept writes while a data site is behind and the witness's log is full"),
     "with no, such writes are refused until that site has caught up, so no site is the only one "
     "that has them. With yes, they go on and status warns",
     false},
    {SETTING_BYTES("raft", "checkpoint_bytes", S, checkpoint_bytes, "64MB", 256 * KIB, 64 * GIB,
                   "save the state (a checkpoint) after this much new log"),
     "more means fewer checkpoints, and a longer start after a crash", false},
    {SETTING_DURATION("raft", "checkpoint_interval", S, checkpoint_interval_ms, "5s", 100, 3600000,
                      "save the state (a checkpoint) at least this often"),
     "longer means fewer checkpoints, and a longer start after a crash", false},
    {SETTING_BYTES("limits", "client_bytes_max", S, client_bytes_max, "32MB", 2 * MIB, 4 * GIB,
                   "most bytes of requests that wait for an answer, for one connection"),
     "a client above it gets MQ-REQUEST-OVERLOAD, and asks again", false},
    {SETTING_INTEGER("limits", "client_requests_max", S, client_requests_max, "4096", 1, 65536,
                     "most requests that wait for an answer, for one connection"),
     "a client above it gets MQ-REQUEST-OVERLOAD, and asks again", false},
    {SETTING_BYTES("limits", "node_bytes_max", S, node_bytes_max, "256MB", 4 * MIB, 64 * GIB,
                   "most bytes of requests that wait for an answer, for all connections of a node"),
     "requests above it get MQ-REQUEST-OVERLOAD, from every client", false},
    {SETTING_INTEGER("limits", "node_requests_max", S, node_requests_max, "65536", 16, 1000000,
                     "most requests that wait for an answer, for all connections"),
     "requests above it get MQ-REQUEST-OVERLOAD, from every client", false},
    {SETTING_LIST("users", "shard", S, user_shards, "*=home",
                  "which shard a new user gets: PATTERN=SHARD, the first that matches; home: the "
                  "shard of the mail host's site; none: an administrator assigns"),
     "users whom a mail host reports get their shard by these rules. Users who have one keep it",
     false},
    {SETTING_LIST("copy", "to", S, copy_to, "",
                  "where each mail store copies its mail: STORE=STORE@host:port, perhaps with "
                  "+STORE@host:port for a third site, or STORE=off; clusterctl copy pair and copy "
                  "off write it"),
     "the feeds follow within seconds. No mail is deleted", false},
    {SETTING_DURATION("copy", "delay_max", S, delay_max_ms, "1m", 1000, 86400000,
                      "how long mail may wait for its copy, and a mail host may be silent"),
     "status turns yellow when mail waits longer, and red when a home is silent longer. The "
     "copying does not change",
     false},
    {SETTING_CHOICE("failover", "mode", S, mode, "observe", "observe|manual|auto",
                    "observe: mail is recorded and copied. manual: the mail hosts also send each "
                    "login and each delivery to the user's home. auto: they also fence a lost "
                    "host, and move its users"),
     "the mail hosts follow within seconds. With observe, each host serves whoever comes: send "
     "users and their mail to their homes yourself. With auto, a host that hears neither the "
     "cluster nor its partner stops its Dovecot",
     false},
    {SETTING_BOOLEAN(
         "failover", "paused", S, paused, "no",
         "in the mode auto, fence no host and move no user; clusterctl pause and resume write it"),
     "the mail hosts follow within seconds. A takeover that has begun to move users goes on",
     false},
    {SETTING_DURATION(
         "failover", "max_lag", S, lag_max_ms, "1m", 1000, 365ull * 86400000,
         "a user does not move by itself if the copy was further behind when the home failed"),
     "such a user has no mail until you run clusterctl failover, or the home is back", false},
    {SETTING_DURATION(
         "failover", "interval_min", S, interval_min_ms, "60m", 0, 365ull * 86400000,
         "least time between two automatic failovers of a pair, unless a host is dead"),
     "for so long after a failover, users move only from a host that is silent for a minute",
     false},
    {SETTING_DURATION("failover", "return_after", S, return_after_ms, SETTING_NEVER, 1000,
                      365ull * 86400000,
                      "in the mode auto, users go home by themselves after a failover, when their "
                      "host has been well and up to date for so long; or never"),
     "this also holds for an earlier failover. Each user has no mail for some seconds, as with "
     "clusterctl failback, at any time of the day",
     false},
    {SETTING_LIST("queue", "takeover", S, takeovers, "",
                  "the last takeover of each store's queue; a failover and clusterctl queue "
                  "takeover write it"),
     "with a higher number the partner replays the shadows of that host", false},
    {SETTING_LIST("queue", "alone", S, alone, "",
                  "the last time in which a store's host accepted mail without a second shadow; "
                  "the feeds write it"),
     "the loss report trusts these times. Do not change them by hand", false},
    {SETTING_STRING("queue", "emergency", S, emergency, "",
                    "until when only users and partners may send; clusterctl emergency writes it"),
     "the mail hosts follow within two seconds", false},
    {SETTING_LIST("mail", "domains", S, mail_domains, "",
                  "the domains whose mail you take and send"),
     "clusterctl doctor checks their MX and SPF records", false},
    {SETTING_LIST("mail", "hosts", S, mail_hosts, "",
                  "the names under which the internet knows your mail servers: SITE=NAME, at least "
                  "one for each site with a mail store"),
     "clusterctl doctor looks for these names and their addresses in the DNS", false},
    STEPS("steps_0", 0, "in the first 30 minutes of an incident"),
    STEPS("steps_30m", 1, "from 30 minutes to 2 hours"),
    STEPS("steps_2h", 2, "from 2 to 8 hours"),
    STEPS("steps_8h", 3, "from 8 to 24 hours"),
    {SETTING_INTEGER("cluster", "feature_level", S, feature_level, "1", 1, 1000,
                     "features that the cluster uses; raise it after an upgrade"),
     "the nodes use what the new release has added. Older releases can't take part any more", true},
};
const size_t cluster_setting_rows_n =
    sizeof(cluster_setting_rows) / sizeof(cluster_setting_rows[0]);

const char *cluster_setting_key(const struct cluster_setting *s, char key[CLUSTER_SETTING_KEY_MAX])
{
    snprintf(key, CLUSTER_SETTING_KEY_MAX, "%s.%s", s->row.section, s->row.key);
    return key;
}

const struct cluster_setting *cluster_setting_find(const char *key, struct error *e)
{
    char keys[sizeof(cluster_setting_rows) / sizeof(cluster_setting_rows[0])]
             [CLUSTER_SETTING_KEY_MAX];
    struct suggestion near;
    suggestion_init(&near, key);
    for (size_t i = 0; i < cluster_setting_rows_n; i++) {
        if (strcmp(cluster_setting_key(&cluster_setting_rows[i], keys[i]), key) == 0) {
            return &cluster_setting_rows[i];
        }
        suggestion_offer(&near, keys[i]);
    }
    (void)error_set(e, STATUS_INVALID, "there is no setting %s of the cluster%s", key,
                    suggestion_text(&near, "; clusterctl config get lists them"));
    return NULL;
}

enum status cluster_setting_check(const struct cluster_setting *s, const char *value,
                                  struct cluster_settings *out_s, struct error *e)
{
    struct cluster_settings scratch;
    memset(&scratch, 0, sizeof(scratch));
    void *out = out_s != NULL ? out_s : &scratch;
    if (s->row.type != SETTING_TYPE_LIST) {
        return setting_parse(&s->row, value, out, e);
    }
    struct setting_list *list = (struct setting_list *)(void *)((char *)out + s->row.offset);
    if (strlen(value) >= SETTING_TEXT_MAX) {
        return error_set(e, STATUS_TOO_BIG, "%s.%s has room for %d bytes. Use shorter names",
                         s->row.section, s->row.key, SETTING_TEXT_MAX - 1);
    }
    list->n = 0; /* the value replaces the default */
    enum status status = setting_parse(&s->row, value, out, e);
    for (unsigned i = 0; status == OK && i < list->n; i++) {
        const char *is = strchr(list->items[i], '=');
        struct copy_target to[COPIES];
        if (s->row.offset == offsetof(S, copy_to) &&
            (is == NULL || (strcmp(is + 1, COPY_OFF) != 0 && !copy_targets_parse(is + 1, to)))) {
            status =
                error_set(e, STATUS_INVALID, "%s is not STORE=STORE@host:port", list->items[i]);
        } else if (is == NULL && s->row.offset != offsetof(S, mail_domains)) {
            status = error_set(e, STATUS_INVALID, "%s: %s is not %s", s->row.key, list->items[i],
                               s->row.offset == offsetof(S, mail_hosts)    ? "SITE=NAME"
                               : s->row.offset == offsetof(S, user_shards) ? "PATTERN=SHARD"
                                                                           : "STORE=TIME");
        }
    }
    return status;
}

const char *cluster_setting_item(const struct setting_list *list, const char *name)
{
    size_t n = strlen(name);
    for (unsigned i = 0; i < list->n; i++) {
        if (strncmp(list->items[i], name, n) == 0 && list->items[i][n] == '=') {
            return list->items[i] + n + 1;
        }
    }
    return "";
}

bool copy_targets_parse(const char *text, struct copy_target out[COPIES])
{
    struct copy_target found[COPIES] = {0};
    char all[SETTING_ITEM_MAX], *rest = all;
    bool valid = (size_t)snprintf(all, sizeof(all), "%s", text) < sizeof(all);
    for (struct copy_target *t = found; valid && rest != NULL && t < found + COPIES; t++) {
        const char *one = strsep(&rest, "+"), *address = address_behind_name(one);
        valid = address != NULL;
        if (valid) {
            snprintf(t->store, sizeof(t->store), "%.*s", (int)(address - 1 - one), one);
            snprintf(t->address, sizeof(t->address), "%s", address);
        }
    }
    valid =
        valid && rest == NULL && strcmp(found[COPY_PARTNER].store, found[COPY_THIRD].store) != 0;
    for (unsigned i = 0; i < COPIES; i++) {
        out[i] = valid ? found[i] : (struct copy_target){0};
    }
    return valid;
}
