/* clusterctl init: from topology.ini to a directory that holds everything a new cluster needs.
 *
 *     DIR/NAME.join                    all the files of one machine (join.h)
 *     DIR/topology.ini                 if the command has made it (machines.h)
 *     DIR/bootstrap.pb                 who the cluster is
 *     DIR/ca/{ca.crt,ca.key}          unless --ca names one; the key belongs on no node
 *     DIR/NODE/{mailquorumd.conf,node.crt,node.key,ca.crt,bootstrap.pb}
 *     DIR/mail-HOST/{mailfeed.conf,host.crt,host.key,ca.crt}    for each mail host
 *     DIR/operator/{clusterctl.conf,operator.crt,operator.key,ca.crt}
 *     DIR/console/{console.conf,console.crt,console.key,ca.crt}    a viewer, for serve and doctor
 *
 * `snapshot restore` is the same, with the pages of each shard in DIR/NODE (restore.h).
 *
 * The command checks everything before it writes the first file. DIR must be new or empty, so
 * nothing is ever overwritten. If the command fails half-way, it leaves the files that it has made
 * and says so. */
#include "ctl/setup/init.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/address.h"
#include "base/clock.h"
#include "base/must.h"
#include "base/disk.h"
#include "base/text.h"
#include "ctl/client/cert.h"
#include "ctl/client/ctl.h"
#include "ctl/setup/join.h"
#include "ctl/setup/log_key.h"
#include "ctl/setup/machines.h"
#include "ctl/setup/restore.h"
#include "ctl/setup/topology_layout.h"
#include "proto/seal.h"

#define CA_BYTES_MAX 65536

struct layout_run {
    const struct topology *t;
    char made[MACHINES_TOPOLOGY_SIZE]; /* the text of t; empty: it has come from a file */
    const char *snapshot;              /* NULL: the shards begin empty */
    struct log_key snapshot_key;
    char dir[PATH_MAX]; /* absolute */
    char ca_dir[PATH_MAX];
    struct buffer ca, layout;
    char log_key[SEAL_KEY_LINE_BYTES];
    struct uuid cluster;
    struct error error;
};

/* ---- files ---- */

static enum status path_format(struct layout_run *r, char out[PATH_MAX], const char *format, ...)
    __attribute__((format(printf, 3, 4)));

static enum status path_format(struct layout_run *r, char out[PATH_MAX], const char *format, ...)
{
    va_list args;
    va_start(args, format);
    int n = vsnprintf(out, PATH_MAX, format, args);
    va_end(args);
    return n > 0 && n < PATH_MAX
               ? OK
               : error_set(&r->error, STATUS_TOO_BIG, "%s: the path is too long", r->dir);
}

enum status init_write_file(const char *path, struct bytes data, mode_t mode, struct error *e)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
    if (fd < 0) {
        return error_set(e, status_from_errno(errno), "%s: %s", path, strerror(errno));
    }
    size_t at = 0;
    while (at < data.size) {
        ssize_t n = write(fd, data.data + at, data.size - at);
        if (n < 0 && errno != EINTR) {
            break;
        }
        at += n > 0 ? (size_t)n : 0;
    }
    int failed = at < data.size || fsync(fd) != 0 ? errno : 0;
    if (close(fd) != 0 || failed != 0) {
        return error_set(e, status_from_errno(failed), "%s: %s", path, strerror(failed));
    }
    return OK;
}

static enum status file_write(struct layout_run *r, const char *path, struct bytes data)
{
    return init_write_file(path, data, 0644, &r->error);
}

static enum status directory_make(struct layout_run *r, const char *path)
{
    if (mkdir(path, 0700) != 0 && errno != EEXIST) {
        return error_set(&r->error, status_from_errno(errno), "%s: %s", path, strerror(errno));
    }
    return OK;
}

/* New or empty. */
static enum status directory_open(struct layout_run *r, const char *path)
{
    enum status s = directory_make(r, path);
    s = s == OK ? cert_directory_check(path, &r->error) : s;
    DIR *d = s == OK ? opendir(path) : NULL;
    if (d == NULL) {
        return s != OK ? s
                       : error_set(&r->error, status_from_errno(errno), "%s: %s", path,
                                   strerror(errno));
    }
    for (struct dirent *entry; (entry = readdir(d)) != NULL;) {
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0) {
            s = error_set(&r->error, STATUS_EXISTS,
                          "%s is not empty (%s): the files of a cluster need a new directory", path,
                          entry->d_name);
            break;
        }
    }
    (void)closedir(d);
    if (s == OK && realpath(path, r->dir) == NULL) {
        s = error_set(&r->error, status_from_errno(errno), "%s: %s", path, strerror(errno));
    }
    return s;
}

static enum status ca_read(struct layout_run *r)
{
    char path[PATH_MAX];
    enum status s = path_format(r, path, "%s/%s", r->ca_dir, CERT_CA_FILE);
    FILE *f = s == OK ? fopen(path, "re") : NULL;
    uint8_t *at;
    if (f == NULL) {
        return s != OK ? s
                       : error_set(&r->error, status_from_errno(errno), "%s: %s", path,
                                   strerror(errno));
    }
    s = buffer_reserve(&r->ca, CA_BYTES_MAX, &at);
    if (s == OK) {
        r->ca.size += fread(at, 1, CA_BYTES_MAX, f);
        s = r->ca.size > 0 && r->ca.size < CA_BYTES_MAX
                ? OK
                : error_set(&r->error, STATUS_INVALID, "%s is no certificate", path);
    }
    (void)fclose(f);
    return s;
}

/* ---- what a directory of the result holds ---- */

static enum status certificate_make(struct layout_run *r, const char *dir, const char *base,
                                    struct cert_request *request)
{
    char certificate[PATH_MAX], key[PATH_MAX], ca[PATH_MAX];
    enum status s = path_format(r, certificate, "%s/%s.crt", dir, base);
    if (s == OK) {
        s = path_format(r, key, "%s/%s.key", dir, base);
    }
    if (s == OK) {
        s = path_format(r, ca, "%s/%s", dir, CERT_CA_FILE);
    }
    if (s == OK) {
        s = cert_issue(r->ca_dir, request, certificate, key, &r->error);
    }
    return s == OK ? file_write(r, ca, (struct bytes){r->ca.data, r->ca.size}) : s;
}

static enum status text_write(struct layout_run *r, const char *dir, const char *name,
                              const char *text)
{
    char path[PATH_MAX];
    enum status s = path_format(r, path, "%s/%s", dir, name);
    return s == OK ? file_write(r, path, (struct bytes){(const uint8_t *)text, strlen(text)}) : s;
}

/* Where the files of `name` will lie on their machine. */
static enum status installed(struct layout_run *r, char out[PATH_MAX], const char *name)
{
    const char *given = r->t->install_directory;
    return given[0] != '\0' ? path_format(r, out, "%s", given)
                            : path_format(r, out, "%s/%s", r->dir, name);
}

/* A witness keeps the log of mail shards, and must not read it. */
static bool has_log_key(const struct topology_node *n)
{
    return n->role != ROLE_WITNESS;
}

enum status init_write_node_config(const char *cluster, const struct topology_node *n,
                                   const char *dir, const char *at, struct error *e)
{
    char path[PATH_MAX + 32], fresh[PATH_MAX + 40], beside[PATH_MAX + 32];
    char *text = NULL;
    text_format(path, sizeof(path), "%s/mailquorumd.conf", dir);
    if (access(path, F_OK) == 0) {
        return error_set(e, STATUS_EXISTS, "%s exists", path);
    }
    text_format(fresh, sizeof(fresh), "%s.new", path); /* join would keep half a file for ever */
    text_format(beside, sizeof(beside), "%s/data", at);
    const char *data = n->data_directory[0] != '\0' ? n->data_directory : beside;
    int size = asprintf(&text,
                        "; mailquorumd of node %s, cluster %s. Made by clusterctl.\n"
                        "[node]\nname = %s\ndata_directory = %s\nlisten = %s\n%s%s%s"
                        "\n[tls]\nca = %s/ca.crt\ncertificate = %s/node.crt\nkey = %s/node.key\n"
                        "\n[cluster]\nbootstrap = %s/bootstrap.pb\n%s%s%s",
                        n->name, cluster, n->name, data, n->listen,
                        n->socket[0] != '\0' ? "socket = " : "", n->socket,
                        n->socket[0] != '\0' ? "\n" : "", at, at, at, at,
                        has_log_key(n) ? "\n[raft]\nlog_key = " : "", has_log_key(n) ? at : "",
                        has_log_key(n) ? "/log.key\n" : "");
    if (size < 0) {
        return error_set(e, STATUS_NO_MEMORY, "out of memory");
    }
    (void)unlink(fresh);
    enum status s = init_write_file(fresh, (struct bytes){(uint8_t *)text, (size_t)size}, 0644, e);
    free(text);
    return s != OK || rename(fresh, path) == 0
               ? s
               : error_set(e, status_from_errno(errno), "%s: %s", path, strerror(errno));
}

static enum status node_make(struct layout_run *r, const struct topology_node *n)
{
    char dir[PATH_MAX], at[PATH_MAX], layout[PATH_MAX], log_key[PATH_MAX], host[160], port[8];
    struct cert_request request = {.identity = {.kind = TLS_NODE}};
    enum status s = path_format(r, dir, "%s/%s", r->dir, n->name);
    if (s == OK) {
        s = directory_make(r, dir);
    }
    if (s == OK) {
        s = path_format(r, layout, "%s/bootstrap.pb", dir);
    }
    if (s != OK) {
        return s;
    }
    memcpy(request.identity.name, n->name, sizeof(request.identity.name));
    text_format(request.identity.role, sizeof(request.identity.role), "%s",
                n->role == ROLE_WITNESS ? TLS_WITNESS : "");
    if (address_split(n->address, host, sizeof(host), port, sizeof(port))) {
        request.sans[0] = host;
    }
    s = certificate_make(r, dir, "node", &request);
    if (s == OK) {
        s = file_write(r, layout, (struct bytes){r->layout.data, r->layout.size});
    }
    if (s == OK && has_log_key(n)) {
        s = path_format(r, log_key, "%s/log.key", dir);
        s = s == OK ? cert_log_key_write(log_key, r->log_key, &r->error) : s;
    }
    s = s == OK ? installed(r, at, n->name) : s;
    return s == OK ? init_write_node_config(r->t->cluster_name, n, dir, at, &r->error) : s;
}

/* A host routes to the host that has its copy. */
static void write_routing(FILE *f, const struct topology *t, const struct topology_host *h)
{
    const struct topology_host *to = topology_copy_host(t, h);
    if (to != NULL && h->dovecot[0] != '\0' && to->dovecot[0] != '\0') {
        fprintf(f, "\n[routing]\nhosts = %s=%s\nhosts = %s=%s\n", h->store, h->dovecot, to->store,
                to->dovecot);
        fprintf(f, "; if this machine does not trust their certificates: ca = FILE\n");
    }
}

/* The nodes of its own site first, then the others that hold mail. */
static enum status feed_config(struct layout_run *r, const struct topology_host *h,
                               const char *name, const char *dir)
{
    char at[PATH_MAX], id[UUID_TEXT_SIZE];
    char *text = NULL;
    size_t size = 0;
    enum status s = installed(r, at, name);
    FILE *f = s == OK ? open_memstream(&text, &size) : NULL;
    if (f == NULL) {
        return s != OK ? s : error_set(&r->error, STATUS_NO_MEMORY, "out of memory");
    }
    fprintf(f,
            "; mailfeed of mail host %s, cluster %s. Made by clusterctl init.\n"
            "; Its certificate says that it serves the store %s at %s.\n[feed]\n",
            h->name, r->t->cluster_name, h->store, h->site);
    for (int pass = 0; pass < 2; pass++) {
        for (unsigned i = 0; i < r->t->nodes_n; i++) {
            const struct topology_node *n = &r->t->nodes[i];
            if (n->role != ROLE_WITNESS && (strcmp(n->site, h->site) == 0) == (pass == 0)) {
                fprintf(f, "nodes = %s@%s\n", n->name, n->address);
            }
        }
    }
    uuid_format(&r->cluster, id);
    fprintf(f, "cluster_id = %s\n", id);
    fprintf(f,
            "\n[tls]\nca = %s/ca.crt\ncertificate = %s/host.crt\nkey = %s/host.key\n"
            "\n[dovecot]\n; where the userdb cannot list its users: users_file = FILE instead, one "
            "a line\niterate = yes\n",
            at, at, at);
    write_routing(f, r->t, h);
    if (fclose(f) != 0) {
        s = error_set(&r->error, STATUS_NO_MEMORY, "out of memory");
    }
    if (s == OK) {
        s = text_write(r, dir, "mailfeed.conf", text);
    }
    free(text);
    return s;
}

/* A machine may be a node and a mail host under one name. */
const char *init_host_prefix(const char *name)
{
    return strncmp(name, "mail-", 5) == 0 ? "" : "mail-";
}

static enum status host_make(struct layout_run *r, const struct topology_host *h)
{
    char dir[PATH_MAX];
    struct cert_request request = {.identity = {.kind = TLS_HOST}};
    memcpy(request.identity.name, h->name, sizeof(h->name));
    memcpy(request.identity.site, h->site, sizeof(h->site));
    memcpy(request.identity.store, h->store, sizeof(h->store));
    enum status s = path_format(r, dir, "%s/%s%s", r->dir, init_host_prefix(h->name), h->name);
    if (s == OK) {
        s = directory_make(r, dir);
    }
    if (s == OK) {
        s = certificate_make(r, dir, "host", &request);
    }
    return s == OK ? feed_config(r, h, strrchr(dir, '/') + 1, dir) : s;
}

static enum status operator_config(struct layout_run *r, const char *dir, const char *base,
                                   const char *file)
{
    char at[PATH_MAX], id[UUID_TEXT_SIZE];
    char *text = NULL;
    size_t size = 0;
    enum status s = installed(r, at, base);
    FILE *f = s == OK ? open_memstream(&text, &size) : NULL;
    if (f == NULL) {
        return s != OK ? s : error_set(&r->error, STATUS_NO_MEMORY, "out of memory");
    }
    uuid_format(&r->cluster, id);
    fprintf(
        f, "; clusterctl for cluster %s. Made by clusterctl init.\n[cluster]\nname = %s\nid = %s\n",
        r->t->cluster_name, r->t->cluster_name, id);
    for (unsigned i = 0; i < r->t->nodes_n; i++) {
        fprintf(f, "node = %s@%s\n", r->t->nodes[i].name, r->t->nodes[i].address);
    }
    fprintf(f, "\n[tls]\nca = %s/ca.crt\ncertificate = %s/%s.crt\nkey = %s/%s.key\n", at, at, base,
            at, base);
    if (fclose(f) != 0) {
        s = error_set(&r->error, STATUS_NO_MEMORY, "out of memory");
    }
    if (s == OK) {
        s = text_write(r, dir, file, text);
    }
    free(text);
    return s;
}

static enum status operator_make(struct layout_run *r, bool views)
{
    static const struct tls_identity admin = {.kind = TLS_OPERATOR,
                                              .name = "admin",
                                              .role = "admin"},
                                     viewer = {
                                         .kind = TLS_OPERATOR, .name = "console", .role = "viewer"};
    const char *base = views ? "console" : "operator";
    char dir[PATH_MAX];
    struct cert_request request = {.identity = views ? viewer : admin};
    enum status s = path_format(r, dir, "%s/%s", r->dir, base);
    if (s == OK) {
        s = directory_make(r, dir);
    }
    if (s == OK) {
        s = certificate_make(r, dir, base, &request);
    }
    return s == OK ? operator_config(r, dir, base, views ? "console.conf" : "clusterctl.conf") : s;
}

static enum status ca_make(struct layout_run *r, const char *given)
{
    enum status s;
    if (given != NULL) {
        s = path_format(r, r->ca_dir, "%s", given);
    } else {
        s = path_format(r, r->ca_dir, "%s/ca", r->dir);
        if (s == OK) {
            s = directory_make(r, r->ca_dir);
        }
        if (s == OK) {
            s = cert_ca_new(r->ca_dir, r->t->cluster_name, &r->error);
        }
    }
    return s == OK ? ca_read(r) : s;
}

/* This machine may know revocations that are newer than the backup. They count only if the new
 * cluster gets the same CA, because the configuration here may be that of another cluster. */
static void find_revocations(struct ctl *c)
{
    const char *ca = c->arguments.options.ca;
    char file[PATH_MAX];
    uint8_t *ours = NULL, *theirs = NULL;
    size_t size;
    text_format(file, sizeof(file), "%s/" CERT_CA_FILE, ca != NULL ? ca : "");
    if (ca == NULL || ctl_configure(c, &(struct error){0}) != OK ||
        disk_read_file(&disk_posix, file, &ours, &size) != OK ||
        disk_read_file(&disk_posix, c->config.ca, &theirs, &size) != OK ||
        strstr((char *)theirs, (char *)ours) == NULL) {
        c->revoked.n = 0;
    }
    free(ours);
    free(theirs);
}

static enum status plan(struct layout_run *r, struct ctl *c)
{
    struct random random;
    uint64_t log_key;
    random_init_system(&random);
    enum status s = seal_key_new(&random, r->log_key, &log_key);
    if (s == OK) {
        s = topology_layout(r->t, &random, clock_wall_ms(&clock_system), log_key, &r->layout,
                            &r->cluster);
    }
    if (s != OK) {
        return error_set(&r->error, s, "%s", status_text(s));
    }
    if (r->snapshot == NULL) {
        return OK;
    }
    s = log_key_find_for_file(c, r->snapshot, &r->snapshot_key, &r->error);
    find_revocations(c);
    return s == OK ? restore_plan(r->snapshot, r->snapshot_key.keys, &c->revoked, &r->layout,
                                  &c->screen, &r->error)
                   : s;
}

/* `join` knows only the places of the packages. The pages of a restore are too large for it. */
static bool has_join_files(const struct layout_run *r)
{
    return r->snapshot == NULL && strcmp(r->t->install_directory, TOPOLOGY_INSTALL_DIRECTORY) == 0;
}

static enum status join_file_of_host(struct layout_run *r, const struct topology_host *h)
{
    Mq__JoinFile head = MQ__JOIN_FILE__INIT;
    char rules[SETTING_ITEM_MAX];
    const struct topology_shard *shard = h->spare ? topology_home_shard(r->t, h) : NULL;
    const char *at = strchr(h->dovecot, '@');
    head.name = (char *)h->name;
    head.address = at != NULL ? (char *)at + 1 : head.address;
    if (shard != NULL) {
        text_format(rules, sizeof(rules), "queue/*=home *=%s", shard->name);
        head.user_rules = rules;
    }
    return join_file_pack(r->dir, &head, &r->error);
}

/* The file of a mail host replaces that of the node with the same name, and has its files too. */
static enum status join_files_make(struct layout_run *r)
{
    enum status s = OK;
    for (unsigned i = 0; s == OK && i < r->t->nodes_n; i++) {
        Mq__JoinFile head = MQ__JOIN_FILE__INIT;
        head.name = (char *)r->t->nodes[i].name;
        s = join_file_pack(r->dir, &head, &r->error);
    }
    for (unsigned i = 0; s == OK && i < r->t->hosts_n; i++) {
        s = join_file_of_host(r, &r->t->hosts[i]);
    }
    return s;
}

static enum status make_all(struct layout_run *r, const char *ca)
{
    char path[PATH_MAX];
    enum status s = ca_make(r, ca);
    if (s == OK) {
        s = path_format(r, path, "%s/bootstrap.pb", r->dir);
    }
    if (s == OK) {
        s = file_write(r, path, (struct bytes){r->layout.data, r->layout.size});
    }
    for (unsigned i = 0; s == OK && i < r->t->nodes_n; i++) {
        s = node_make(r, &r->t->nodes[i]);
    }
    for (unsigned i = 0; s == OK && i < r->t->hosts_n; i++) {
        s = host_make(r, &r->t->hosts[i]);
    }
    if (s == OK && r->snapshot != NULL) {
        s = restore_write(r->snapshot, r->snapshot_key.keys, &r->layout, r->dir, &r->error);
    }
    s = s == OK ? operator_make(r, true) : s;
    s = s == OK ? operator_make(r, false) : s;
    s = s == OK && r->made[0] != '\0' ? text_write(r, r->dir, "topology.ini", r->made) : s;
    return s == OK && has_join_files(r) ? join_files_make(r) : s;
}

/* ---- the command ---- */

/* No feed follows another cluster by itself: the old one may be alive. */
static void show_binding(struct screen *s)
{
    char command[200];
    text_format(command, sizeof(command),
                "sed -i -e '$a [feed]\\ncluster_id=%s' -e '/^cluster_id/d' mailfeed.conf",
                s->cluster_id);
    screen_set(s, "bind_command", json_text(command));
    screen_line(s, "Root binds each feed to the new cluster, in /etc/mailquorum of its mail host:");
    screen_line(s, "%s", command);
    s->verbatim = true;
    screen_note(
        s,
        "Name the new nodes in each mailfeed.conf, and restart mailfeed. clusterctl status -v "
        "then names each home that has moved since the backup.");
}

static void show_next(const struct layout_run *r, struct screen *s)
{
    if (has_join_files(r)) {
        screen_note(s,
                    "next: copy each NAME.join of that directory to its machine, and only there. "
                    "Then run as root: clusterctl join NAME.join");
        screen_note(s,
                    "Keep a copy of the whole directory in a safe place outside both data centres. "
                    "You need it to replace a machine, and to open a backup.");
        return;
    }
    screen_note(s,
                "next: copy the directory of each node to its machine, and start mailquorumd "
                "--config .../mailquorumd.conf there.");
    screen_note(s,
                "Do not copy %s to a node. Then run: clusterctl --config "
                "%s/operator/clusterctl.conf status",
                r->ca_dir, r->dir);
    screen_note(s,
                "Keep a copy of %s and of the log.key of a data node in a safe place outside both "
                "data centres. Without log.key you cannot restore a backup.",
                r->ca_dir);
}

static void show(const struct layout_run *r, struct screen *s)
{
    static const struct column columns[] = {{"NODE", "name", AS_IS},
                                            {"SITE", "site", AS_IS},
                                            {"ROLE", "role", AS_IS},
                                            {"ADDRESS", "address", AS_IS},
                                            {0}};
    const struct topology *t = r->t;
    uuid_format(&r->cluster, s->cluster_id);
    snprintf(s->cluster_name, sizeof(s->cluster_name), "%s", t->cluster_name);
    screen_summary(s, "made the files of %s (%s): %s, %s and the directory, in %s", t->cluster_name,
                   s->cluster_id, COUNT(t->nodes_n, "node", "nodes"),
                   COUNT(t->shards_n - 1, "shard", "shards"), r->dir);
    screen_table(s, "nodes", columns);
    for (unsigned i = 0; i < t->nodes_n; i++) {
        const struct topology_node *n = &t->nodes[i];
        screen_row(s, json_pack("{s:i, s:o, s:o, s:s, s:o}", "node", (int)i + 1, "name",
                                json_text(n->name), "site", json_text(n->site), "role",
                                node_role_name((enum node_role)n->role), "address",
                                json_text(n->address)));
    }
    screen_set(s, "directory", json_text(r->dir));
    for (unsigned i = 0; i < t->warnings_n; i++) {
        screen_message(s, "TOPOLOGY", SEVERITY_YELLOW, "", t->warnings[i], "");
    }
    show_next(r, s);
    if (r->snapshot != NULL) {
        s->verdict = s->code != EXIT_HEALTHY;
        screen_note(s, "This cluster has a new log.key. Keep the old one for the old backups.");
        screen_note(s,
                    "mailquorumd must own the *.seed files. Delete them when the cluster is well.");
        show_binding(s);
    }
}

static enum status topology_get(struct ctl *c, struct layout_run *r, struct topology **out_t)
{
    const struct options *o = &c->arguments.options;
    if (r->snapshot != NULL && (o->from == NULL || o->out == NULL)) {
        return ctl_usage(
            c, "usage: clusterctl snapshot restore FILE --from topology.ini --out DIR [--ca DIR]");
    }
    if (o->from != NULL && (o->hosts.n > 0 || o->witness != NULL || o->name != NULL || o->spare)) {
        return ctl_usage(c, "--from excludes --host, --spare, --witness and --name");
    }
    if (o->from == NULL && machines_topology(c, r->made) != OK) {
        return c->error.status;
    }
    struct bytes made = {(const uint8_t *)r->made, strlen(r->made)};
    enum status s = o->from != NULL ? topology_load(o->from, out_t, &c->error)
                                    : topology_parse("your machines", made, out_t, &c->error);
    c->error_code = s != OK ? EXIT_CONFIG : c->error_code;
    return s;
}

enum status run_init(struct ctl *c)
{
    const struct options *o = &c->arguments.options;
    struct topology *t = NULL;
    struct layout_run r = {.snapshot = c->arguments.args[0]};
    if (topology_get(c, &r, &t) != OK) {
        return c->error.status;
    }
    must(t != NULL);
    const char *out = o->out != NULL ? o->out : t->cluster_name;
    r.t = t;
    struct screen *screen = ctl_screen(c, "init");
    enum status s = plan(&r, c);
    s = s == OK ? directory_open(&r, out) : s;
    if (s == OK && (s = make_all(&r, o->ca)) != OK) {
        (void)error_prefix(&r.error, "%s is not complete. Remove it before you try again", out);
    }
    if (s == OK) {
        show(&r, screen);
    }
    c->error = r.error;
    seal_free(r.snapshot_key.keys);
    buffer_deinit(&r.ca);
    buffer_deinit(&r.layout);
    topology_free(t);
    return s;
}
