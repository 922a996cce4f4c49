/* The table of keys, and the checks that concern several keys. */
#include "node/config.h"

#include <ini.h>
#include <string.h>

#include "base/address.h"
#include "base/settings.h"
#include "raft/log.h"

#define KIB 1024ull
#define MIB (1024ull * KIB)
#define GIB (1024ull * MIB)
#define TIB (1024ull * GIB)

static const struct setting table[] = {
    SETTING_STRING("node", "name", struct config, name, NULL,
                   "name of this node, as the bootstrap file and its certificate have it"),
    SETTING_STRING("node", "data_directory", struct config, data_directory, NULL,
                   "directory for the data of this node; an absolute path that no other node uses"),
    SETTING_STRING("node", "listen", struct config, listen, NULL,
                   "address:port on which nodes, feeds and clusterctl reach this node"),
    SETTING_STRING("node", "socket", struct config, socket, "",
                   "unix socket for programs on this machine; empty: none"),
    SETTING_STRING(
        "node", "notify_command", struct config, notify_command, "",
        "program that gets each page: its severity, its subject and the key of its finding"),
    SETTING_STRING("tls", "ca", struct config, ca, NULL, "certificate of the cluster's CA (PEM)"),
    SETTING_STRING("tls", "certificate", struct config, certificate, NULL,
                   "this node's certificate (PEM)"),
    SETTING_STRING("tls", "key", struct config, key, NULL,
                   "private key of this node (PEM, readable by its owner only)"),
    SETTING_STRING("cluster", "bootstrap", struct config, bootstrap_file, NULL,
                   "the bootstrap file made by clusterctl init"),
    SETTING_INTEGER("limits", "connections_max", struct config, connections_max, "1000", 8, 60000,
                    "most client connections at the same time; the last 32 are for administrators"),
    SETTING_INTEGER("limits", "connections_per_certificate_max", struct config,
                    connections_per_certificate_max, "500", 2, 60000,
                    "most connections with certificates of the same name"),
    SETTING_BYTES("limits", "client_bytes_max", struct config, client_bytes_max, "32MB", 2 * MIB,
                  4 * GIB, "most bytes of requests that wait for an answer, for one connection"),
    SETTING_INTEGER("limits", "client_requests_max", struct config, client_requests_max, "4096", 1,
                    65536, "most requests that wait for an answer, for one connection"),
    SETTING_BYTES("limits", "node_bytes_max", struct config, node_bytes_max, "256MB", 4 * MIB,
                  64 * GIB,
                  "most bytes of requests that wait for an answer, for all connections; answers "
                  "that are not read yet count too, and may take half"),
    SETTING_INTEGER("limits", "node_requests_max", struct config, node_requests_max, "65536", 16,
                    1000000, "most requests that wait for an answer, for all connections"),
    SETTING_DURATION("raft", "election_timeout", struct config, election_timeout_ms, "500ms", 100,
                     60000,
                     "a node that hears no leader for this long, or up to twice as long, starts an "
                     "election; use the same value on all nodes"),
    SETTING_DURATION("raft", "heartbeat", struct config, heartbeat_ms, "50ms", 5, 5000,
                     "time between two messages by which a leader shows that it is there"),
    SETTING_BYTES("raft", "segment_bytes", struct config, segment_bytes, "64MB", 4 * MIB, 256 * MIB,
                  "size of one log file; a node with data does not start after a change"),
    SETTING_BYTES("raft", "cache_bytes", struct config, cache_bytes, "8MB", 256 * KIB, 64 * GIB,
                  "memory for recent log entries"),
    SETTING_BYTES("raft", "log_retain", struct config, log_retain_bytes, "256MB", MIB, TIB,
                  "log that is kept for nodes that are behind; each shard gets an equal part"),
    SETTING_BYTES("raft", "witness_log", struct config, witness_log_bytes, "4GB", MIB, TIB,
                  "log that a witness keeps while a data site is behind; each GB takes about 30 MB "
                  "of memory"),
    SETTING_BYTES("raft", "checkpoint_bytes", struct config, checkpoint_bytes, "64MB", 256 * KIB,
                  64 * GIB, "save the state (a checkpoint) after this much new log"),
    SETTING_DURATION("raft", "checkpoint_interval", struct config, checkpoint_interval_ms, "5s",
                     100, 3600000, "save the state (a checkpoint) at least this often"),
    SETTING_DURATION("raft", "commit_interval", struct config, commit_interval_ms, "25ms", 1, 1000,
                     "how long changes may wait before they are committed to the database; a read "
                     "does not wait so long"),
    SETTING_BYTES("raft", "pending_bytes", struct config, pending_bytes, "32MB", 2 * MIB, 4 * GIB,
                  "most bytes of changes of one shard that are accepted and not yet applied"),
    SETTING_BOOLEAN("raft", "preference", struct config, preference, "yes",
                    "move the lead of a shard back to the site that it prefers"),
    SETTING_BOOLEAN(
        "raft", "early_campaign", struct config, early_campaign, "yes",
        "replace a leader whose process has ended at once, and not after election_timeout"),
    SETTING_STRING("raft", "log_key", struct config, log_key, "",
                   "file with the key that encrypts the log of mail shards, so that a witness "
                   "cannot read it; data and standby nodes have the same file, a witness has none"),
    SETTING_BYTES("storage", "map_bytes", struct config, map_bytes, "256GB", 256 * MIB, 4 * TIB,
                  "largest size of the database of one shard"),
    SETTING_BYTES("storage", "reserve_bytes", struct config, reserve_bytes, "64MB", MIB, TIB,
                  "disk space that is always left free; writes are refused before they use it"),
    SETTING_CHOICE("log", "level", struct config, log_level, "info", "debug|info|warn|error",
                   "lowest level of the lines in the log"),
};

#define TABLE_N (sizeof(table) / sizeof(table[0]))

static enum status check(const char *file, const struct config *c, struct error *e)
{
    char host[128], port[8];
    if (!address_split(c->listen, host, sizeof(host), port, sizeof(port))) {
        return error_set(e, STATUS_INVALID,
                         "%s: [node] listen = %s is not address:port (IPv6: [address]:port)", file,
                         c->listen);
    }
    if (c->data_directory[0] != '/') {
        return error_set(e, STATUS_INVALID,
                         "%s: [node] data_directory = %s must be an absolute path", file,
                         c->data_directory);
    }
    if (c->heartbeat_ms * 3 > c->election_timeout_ms) {
        return error_set(e, STATUS_INVALID,
                         "%s: [raft] heartbeat must be at most a third of election_timeout", file);
    }
    if (c->segment_bytes % LOG_BLOCK_BYTES != 0) {
        return error_set(e, STATUS_INVALID, "%s: [raft] segment_bytes must be a multiple of %uKB",
                         file, LOG_BLOCK_BYTES / 1024);
    }
    if (c->map_bytes / 2 < c->reserve_bytes) {
        return error_set(
            e, STATUS_INVALID,
            "%s: [storage] map_bytes must be at least twice reserve_bytes, of which no "
            "write uses any",
            file);
    }
    return OK;
}

enum status config_load(const char *file, struct config *out_c, struct error *e)
{
    struct config c;
    memset(&c, 0, sizeof(c));
    ini_max_line = SETTINGS_LINE_BYTES_MAX; /* paths may be deep; inih stops at 200 by itself */
    enum status s = settings_load_file(ini_parse_stream, file, table, TABLE_N, &c, e);
    if (s == OK) {
        s = check(file, &c, e);
    }
    if (s == OK) {
        *out_c = c;
    }
    return s;
}

void config_print_example(FILE *out)
{
    settings_print(table, TABLE_N, out);
}

const struct setting *config_settings(size_t *out_n)
{
    *out_n = TABLE_N;
    return table;
}
