#include "ctl/client/ctl_config.h"

#include <ini.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"

static const struct setting rows[] = {
    SETTING_STRING("cluster", "name", struct ctl_config, cluster_name, "",
                   "name of the cluster, for the screen"),
    SETTING_STRING("cluster", "id", struct ctl_config, cluster_id_text, "",
                   "id of the cluster; a node of another cluster is refused"),
    SETTING_LIST("cluster", "node", struct ctl_config, nodes, "",
                 "a node of the cluster, NAME@HOST:PORT; one line for each node"),
    SETTING_STRING("cluster", "socket", struct ctl_config, socket, "",
                   "unix socket of a node on this machine"),
    SETTING_STRING("tls", "ca", struct ctl_config, ca, "", "certificate of the cluster's CA"),
    SETTING_STRING("tls", "certificate", struct ctl_config, certificate, "",
                   "certificate that clusterctl uses"),
    SETTING_STRING("tls", "key", struct ctl_config, key, "",
                   "key of this certificate, readable by its owner only"),
    SETTING_STRING("serve", "listen", struct ctl_config, serve.listen, "127.0.0.1:7480",
                   "address of clusterctl serve. Any other than loopback needs the next two, and "
                   "one of the last two"),
    SETTING_STRING("serve", "certificate", struct ctl_config, serve.certificate, "",
                   "certificate for HTTPS, with its chain"),
    SETTING_STRING("serve", "key", struct ctl_config, serve.key, "",
                   "key of this certificate, readable by its owner only"),
    SETTING_STRING("serve", "password_file", struct ctl_config, serve.password_file, "",
                   "file with the password of all clients, of at least 16 characters, and readable "
                   "by its owner only; default: the password is the sha256sum of [tls] key, and "
                   "the metrics need none"),
    SETTING_STRING(
        "serve", "client_ca", struct ctl_config, serve.client_ca, "",
        "a client with a certificate of this CA needs no password; not the cluster's CA"),
};

/* What clusterctl takes from mailquorumd.conf. The node judges the other lines. */
static const struct setting node_rows[] = {
    SETTING_STRING("node", "socket", struct ctl_config, socket, "", ""),
    SETTING_STRING("tls", "ca", struct ctl_config, ca, "", ""),
    SETTING_STRING("tls", "certificate", struct ctl_config, certificate, "", ""),
    SETTING_STRING("tls", "key", struct ctl_config, key, "", ""),
    SETTING_STRING("cluster", "bootstrap", struct ctl_config, bootstrap, "", ""),
    SETTING_STRING("raft", "log_key", struct ctl_config, log_key, "", ""),
};

struct node_file {
    struct ctl_config *config;
    bool is; /* the file has the section [node] */
};

static enum status on_node_line(void *arg, const char *section, const char *key, const char *value,
                                unsigned line, struct error *e)
{
    struct node_file *f = arg;
    (void)line;
    (void)e;
    f->is |= strcmp(section, "node") == 0;
    for (size_t i = 0; i < sizeof(node_rows) / sizeof(node_rows[0]); i++) {
        const struct setting *row = &node_rows[i];
        if (strcmp(row->section, section) == 0 && strcmp(row->key, key) == 0) {
            text_format((char *)f->config + row->offset, row->size, "%s", value);
        }
    }
    return OK;
}

static enum status load(const char *file, struct bytes text, struct ctl_config *c, struct error *e)
{
    struct node_file node = {.config = c};
    enum status s = settings_walk(ini_parse_stream, file, text, on_node_line, &node, e);
    if (!node.is) {
        memset(c, 0, sizeof(*c));
        return settings_load(ini_parse_stream, file, text, rows, sizeof(rows) / sizeof(rows[0]), c,
                             e);
    }
    return s == OK && c->socket[0] == '\0'
               ? error_set(e, STATUS_INVALID, "%s: this node has no socket: add [node] socket",
                           file)
               : s;
}

enum status ctl_config_load(const char *file, struct ctl_config *out_c, struct error *e)
{
    struct ctl_config c;
    struct bytes text;
    uint8_t *data = NULL;
    memset(&c, 0, sizeof(c));
    ini_max_line = SETTINGS_LINE_BYTES_MAX;
    enum status s = settings_read_file(file, &text, &data, e);
    s = s == OK ? load(file, text, &c, e) : s;
    free(data);
    if (s != OK) {
        return s;
    }
    if (c.cluster_id_text[0] != '\0' && !uuid_parse(c.cluster_id_text, &c.cluster_id)) {
        return error_set(e, STATUS_INVALID, "%s: [cluster] id is not 32 hex digits", file);
    }
    if (c.nodes.n == 0 && c.socket[0] == '\0') {
        return error_set(e, STATUS_INVALID, "%s: it names no node: add [cluster] node or socket",
                         file);
    }
    *out_c = c;
    return OK;
}

const struct setting *ctl_config_settings(size_t *out_n)
{
    *out_n = sizeof(rows) / sizeof(rows[0]);
    return rows;
}
