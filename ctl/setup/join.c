#include "ctl/setup/join.h"

#include <errno.h>
#include <ini.h>
#include <pwd.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/address.h"
#include "base/disk.h"
#include "base/spawn.h"
#include "ctl/client/cert.h"
#include "ctl/client/config.h"
#include "ctl/setup/init.h"
#include "ctl/setup/log_key.h"
#include "proto/unpack.h"

#define QUORUM_WAIT_MS  60000u
#define QUORUM_PAUSE_US 500000u

/* What a machine can run, in the order of the start. */
enum service { NODE, CONSOLE, FEED, SERVICES };
enum part {
    CA,
    LAYOUT,
    NODE_CONFIG,
    NODE_CERTIFICATE,
    LOG_KEY,
    NODE_KEY,
    CONSOLE_CONFIG,
    CONSOLE_CERTIFICATE,
    CONSOLE_KEY,
    FEED_CONFIG,
    FEED_CERTIFICATE,
    FEED_KEY,
    PARTS
};

static const struct {
    const char *package, *unit, *user;
    enum part key; /* the file has this service if it has this part */
    const char *plan;
} services[SERVICES] = {
    [NODE] = {"mailquorumd", "mailquorumd", "mailquorum", NODE_KEY,
              "start the node, which the other machines must reach"},
    [CONSOLE] = {"clusterctl", "mailquorum-console", "mailquorum-console", CONSOLE_KEY,
                 "start the console at 127.0.0.1:7480. It shows names only after a login"},
    [FEED] = {"mailfeed", "mailfeed", "mailfeed", FEED_KEY,
              "run mailfeed configure, which adds one file to Dovecot and reloads it, and may lead "
              "Postfix from the socket of Dovecot to its port 24. Then start "
              "the feed and its guard. No mail is copied, and no user moves, until you say so"},
};

/* A configuration that exists may have settings of the administrator, so it is kept. */
static const struct {
    const char *name;
    enum service service;
    enum { PUBLIC, SECRET, KEPT } kind;
} parts[PARTS] = {
    [CA] = {CERT_CA_FILE, NODE, PUBLIC},
    [LAYOUT] = {"bootstrap.pb", NODE, PUBLIC},
    [NODE_CONFIG] = {"mailquorumd.conf", NODE, KEPT},
    [NODE_CERTIFICATE] = {"node.crt", NODE, PUBLIC},
    [LOG_KEY] = {"log.key", NODE, SECRET},
    [NODE_KEY] = {"node.key", NODE, SECRET},
    [CONSOLE_CONFIG] = {"console.conf", CONSOLE, KEPT},
    [CONSOLE_CERTIFICATE] = {"console.crt", CONSOLE, PUBLIC},
    [CONSOLE_KEY] = {"console.key", CONSOLE, SECRET},
    [FEED_CONFIG] = {"mailfeed.conf", FEED, KEPT},
    [FEED_CERTIFICATE] = {"host.crt", FEED, PUBLIC},
    [FEED_KEY] = {"host.key", FEED, SECRET},
};

struct path {
    char text[PATH_MAX];
};

static struct path path_of(const char *first, const char *second)
{
    struct path p;
    text_format(p.text, sizeof(p.text), "%s%s", first, second);
    return p;
}

static enum status read_file(const char *path, ProtobufCBinaryData *out, struct error *e)
{
    enum status s = disk_read_file(&disk_posix, path, &out->data, &out->len);
    return s == OK ? OK : error_set(e, s, "%s: %s", path, status_text(s));
}

static enum status replace_file(const char *path, ProtobufCBinaryData b, mode_t mode,
                                struct error *e)
{
    (void)unlink(path);
    return init_write_file(path, (struct bytes){b.data, b.len}, mode, e);
}

static struct path part_path(const char *dir, enum part p)
{
    return path_of(path_of(dir, "/").text, parts[p].name);
}

/* ---- where the CA is ---- */

/* Leaves out the parts that are empty. */
static enum status write_join_file(const char *path, Mq__JoinFile m,
                                   const ProtobufCBinaryData data[PARTS], struct error *e)
{
    Mq__JoinPart all[PARTS], *pointers[PARTS];
    m.parts = pointers;
    for (enum part p = 0; p < PARTS; p++) {
        mq__join_part__init(&all[p]);
        all[p].name = (char *)parts[p].name;
        all[p].data = data[p];
        pointers[m.n_parts] = &all[p];
        m.n_parts += data[p].len > 0;
    }
    struct block *whole = pack_block(&m.base);
    enum status s =
        whole == NULL
            ? error_set(e, STATUS_NO_MEMORY, "out of memory")
            : replace_file(path, (ProtobufCBinaryData){whole->size, whole->data}, 0600, e);
    block_unref(whole);
    return s;
}

static void free_parts(ProtobufCBinaryData data[PARTS])
{
    for (enum part p = 0; p < PARTS; p++) {
        free(data[p].data);
    }
}

static struct path directory_of(const char *dir, const char *name, enum service s)
{
    struct path top = path_of(path_of(dir, "/").text, s == FEED ? init_host_prefix(name) : "");
    return path_of(top.text, s == CONSOLE ? "console" : name);
}

/* Reads those parts from `first` on that the directory of `init` has for this machine. */
static enum status read_parts(const char *dir, const char *name, enum part first,
                              ProtobufCBinaryData data[PARTS], struct error *e)
{
    enum status s = OK;
    for (enum part p = first; s == OK && p < PARTS; p++) {
        enum service of = p == CA ? CONSOLE : parts[p].service; /* a machine may have no node */
        struct path file = part_path(directory_of(dir, name, of).text, p);
        bool wanted = parts[p].service != CONSOLE || data[LOG_KEY].len > 0;
        s = wanted && access(file.text, F_OK) == 0 ? read_file(file.text, &data[p], e) : OK;
    }
    return s;
}

enum status join_file_pack(const char *dir, const Mq__JoinFile *head, struct error *e)
{
    ProtobufCBinaryData data[PARTS] = {0};
    struct path file = path_of(directory_of(dir, head->name, NODE).text, ".join");
    enum status s = read_parts(dir, head->name, CA, data, e);
    s = s == OK ? write_join_file(file.text, *head, data, e) : s;
    free_parts(data);
    return s;
}

/* id 0: the cluster needs no key. */
static enum status read_log_key(const struct ctl *c, uint64_t id, ProtobufCBinaryData *out,
                                struct error *e)
{
    struct log_key key;
    enum status s = log_key_find(c, id, &key, e);
    seal_free(key.keys);
    return s == OK ? read_file(key.path, out, e) : id == 0 ? OK : s;
}

/* trusted: the CA of the cluster. The certificate must be good there. */
static enum status issue(const struct invitation *i, const char *ca, const char *trusted,
                         Mq__LayoutNode *n, ProtobufCBinaryData data[PARTS], struct error *e)
{
    struct path certificate = path_of(i->part, ".crt"), key = path_of(i->part, ".key");
    struct cert_request request = {.identity = {.kind = TLS_NODE}};
    struct tls_context *tls = NULL;
    char host[160], port[8];
    text_format(request.identity.name, sizeof(request.identity.name), "%s", n->name);
    text_format(request.identity.role, sizeof(request.identity.role), "%s",
                n->role == ROLE_WITNESS ? TLS_WITNESS : "");
    request.sans[0] =
        address_split(n->address, host, sizeof(host), port, sizeof(port)) ? host : NULL;
    enum status s = cert_issue(ca, &request, certificate.text, key.text, e);
    s = s == OK ? tls_context_new(trusted, certificate.text, key.text, &tls, e) : s;
    n->issued_ms = s == OK ? tls_context_identity(tls)->issued_ms : 0;
    s = s == OK ? read_file(trusted, &data[CA], e) : s;
    s = s == OK ? read_file(certificate.text, &data[NODE_CERTIFICATE], e) : s;
    s = s == OK ? read_file(key.text, &data[NODE_KEY], e) : s;
    tls_context_free(tls);
    (void)unlink(certificate.text);
    (void)unlink(key.text);
    return s == OK ? OK : error_prefix(e, "no certificate from the CA in %s (--ca)", ca);
}

enum status invitation_begin(struct invitation *i, const struct ctl *c, const Mq__Layout *layout,
                             Mq__LayoutNode *n, struct error *e)
{
    const struct options *o = &c->arguments.options;
    const char *ca = o->ca != NULL ? o->ca : "ca";
    struct path own = path_of(ca, "/" CERT_CA_FILE);
    ProtobufCBinaryData data[PARTS] = {0};
    text_format(i->path, sizeof(i->path), "%s/%s.join", o->out != NULL ? o->out : ".", n->name);
    text_format(i->part, sizeof(i->part), "%s.part", i->path);
    enum status s = issue(i, ca, c->config.ca[0] != '\0' ? c->config.ca : own.text, n, data, e);
    if (s == OK && n->role != ROLE_WITNESS) {
        s = read_log_key(c, layout->log_key, &data[LOG_KEY], e);
    }
    struct path top = path_of(ca, "/..");
    if (s == OK && access(directory_of(top.text, n->name, FEED).text, F_OK) == 0 &&
        cert_directory_check(top.text, &(struct error){0}) == OK) {
        s = read_parts(top.text, n->name, CONSOLE_CONFIG, data, e);
    }
    size_t size = mq__layout__get_packed_size(layout);
    if (s == OK && (data[LAYOUT].data = malloc(size)) == NULL) {
        s = error_set(e, STATUS_NO_MEMORY, "out of memory");
    }
    if (s == OK) {
        data[LAYOUT].len = mq__layout__pack(layout, data[LAYOUT].data);
        Mq__JoinFile head = MQ__JOIN_FILE__INIT;
        head.name = n->name;
        s = write_join_file(i->part, head, data, e);
    }
    free_parts(data);
    return s;
}

enum status invitation_end(struct invitation *i, bool taken, struct error *e)
{
    return (taken ? rename(i->part, i->path) : unlink(i->part)) == 0
               ? OK
               : error_set(e, status_from_errno(errno), "%s: %s", i->part, strerror(errno));
}

/* ---- on the new machine ---- */

struct join {
    struct ctl *c;
    Mq__JoinFile *file;
    ProtobufCBinaryData data[PARTS]; /* borrowed from the file */
    Mq__Layout *layout;              /* NULL: the machine has no node */
    struct topology_node node;
    bool installed; /* the files go where the packages and their units have them */
    char dir[PATH_MAX];
    bool again; /* the node's key is there already */
};

static bool has(const struct join *j, enum service s)
{
    return j->data[services[s].key].len > 0;
}

static bool describe_node(struct join *j)
{
    struct topology_node *out = &j->node;
    j->layout = mq__layout__unpack(NULL, j->data[LAYOUT].len, j->data[LAYOUT].data);
    for (size_t i = 0; j->layout != NULL && i < j->layout->n_nodes; i++) {
        const char *address = j->layout->nodes[i]->address, *port = strrchr(address, ':');
        if (strcmp(j->layout->nodes[i]->name, j->file->name) == 0 && port != NULL) {
            text_format(out->name, sizeof(out->name), "%s", j->file->name);
            text_format(out->listen, sizeof(out->listen), j->installed ? "[::]%s" : "%s",
                        j->installed ? port : address);
            text_format(out->socket, sizeof(out->socket), "%s",
                        j->installed ? TOPOLOGY_SOCKET : "");
            text_format(out->data_directory, sizeof(out->data_directory), "%s",
                        j->installed ? TOPOLOGY_DATA_DIRECTORY : path_of(j->dir, "/data").text);
            out->role = j->data[LOG_KEY].len > 0 ? ROLE_DATA : ROLE_WITNESS;
            return true;
        }
    }
    return false;
}

static enum status load(struct join *j, const char *path)
{
    ProtobufCBinaryData bytes = {0};
    size_t known = 0;
    if (read_file(path, &bytes, &j->c->error) != OK) {
        return j->c->error.status;
    }
    j->file = mq__join_file__unpack(NULL, bytes.len, bytes.data);
    free(bytes.data);
    for (size_t i = 0; j->file != NULL && i < j->file->n_parts; i++) {
        for (enum part p = 0; p < PARTS; p++) {
            if (strcmp(j->file->parts[i]->name, parts[p].name) == 0) {
                j->data[p] = j->file->parts[i]->data;
                known++;
            }
        }
    }
    bool whole = known > 0 && known == j->file->n_parts && topology_name_valid(j->file->name) &&
                 (has(j, NODE) ? describe_node(j) : has(j, FEED));
    return whole ? OK
                 : ctl_refuse(j->c, STATUS_INVALID,
                              "this is no join file of this release. clusterctl init, member add "
                              "and member replace write one");
}

/* The node itself puts the data of a cluster aside that `recover` has replaced. */
static bool has_data_in_use(const char *data_directory, const Mq__Layout *f)
{
    ProtobufCBinaryData identity = {0};
    struct error e = {0};
    char id[33];
    bool in_use =
        read_file(path_of(data_directory, "/identity").text, &identity, &e) != STATUS_NOT_FOUND;
    for (size_t i = 0; i < f->n_recovered_from && identity.data != NULL; i++) {
        hex_format((struct bytes){f->recovered_from[i].data, f->recovered_from[i].len}, id,
                   sizeof(id));
        in_use &= memmem(identity.data, identity.len, id, strlen(id)) == NULL;
    }
    free(identity.data);
    return in_use;
}

/* NOT_FOUND: the machine lacks this part. CONFLICT: it has another one. After a rotation the
 * log.key of the machine has more lines than that of init, and may be the last with the new key. */
static enum status compare(const struct join *j, enum part p)
{
    ProtobufCBinaryData there = {0};
    enum status s = read_file(part_path(j->dir, p).text, &there, &(struct error){0});
    bool same = s == OK && (there.len == j->data[p].len || p == LOG_KEY) &&
                memmem(there.data, there.len, j->data[p].data, j->data[p].len) != NULL;
    free(there.data);
    return s == OK && !same ? STATUS_CONFLICT : s;
}

/* The file of `member add` has no configuration of the node. */
static bool is_from_init(const struct join *j)
{
    return j->data[NODE_CONFIG].len > 0 || !has(j, NODE);
}

/* A new node on a mail host whose feed runs, or has newer keys, needs only its own files. */
static void keep_the_feed(struct join *j)
{
    if (!is_from_init(j) && has(j, FEED) &&
        (compare(j, FEED_KEY) == STATUS_CONFLICT ||
         (j->installed &&
          spawn_wait(WORDS("systemctl", "-q", "is-active", services[FEED].unit))))) {
        memset(&j->data[CONSOLE_CONFIG], 0, (PARTS - CONSOLE_CONFIG) * sizeof(*j->data));
    }
}

/* Only the file of a new member replaces keys, and never the CA that a feed uses. */
static bool has_other_keys(const struct join *j)
{
    bool other_ca = compare(j, CA) == STATUS_CONFLICT;
    if (!is_from_init(j)) {
        return other_ca && compare(j, FEED_KEY) != STATUS_NOT_FOUND;
    }
    return other_ca || (has(j, NODE) && compare(j, NODE_KEY) == STATUS_CONFLICT) ||
           (has(j, FEED) && compare(j, FEED_KEY) == STATUS_CONFLICT);
}

static enum status on_setting(void *arg, const char *section, const char *key, const char *value,
                              unsigned line, struct error *e)
{
    struct topology_node *n = arg;
    (void)line;
    if (strcmp(section, "node") == 0 && strcmp(key, "data_directory") == 0) {
        text_format(n->data_directory, sizeof(n->data_directory), "%s", value);
    }
    return strcmp(section, "node") != 0 || strcmp(key, "name") != 0 || strcmp(value, n->name) == 0
               ? OK
               : error_set(e, STATUS_EXISTS,
                           "this machine is the node %s, and not %s. If that is no longer true, "
                           "move this file away",
                           value, n->name);
}

/* A configuration that exists is kept. So it must be for this node, and it says where data lie. */
static enum status check_node(struct join *j, struct error *e)
{
    struct path file = part_path(j->dir, NODE_CONFIG);
    ProtobufCBinaryData text = {0};
    enum status s = OK;
    ini_max_line = SETTINGS_LINE_BYTES_MAX;
    if (read_file(file.text, &text, &(struct error){0}) == OK) {
        s = settings_walk(ini_parse_stream, file.text, (struct bytes){text.data, text.len},
                          on_setting, &j->node, e);
    }
    free(text.data);
    j->again = compare(j, NODE_KEY) == OK;
    return s != OK || j->again || !has_data_in_use(j->node.data_directory, j->layout)
               ? s
               : error_set(e, STATUS_EXISTS,
                           "%s has the data of a node. If this is the right machine: stop "
                           "mailquorumd, move that directory away, and run this again",
                           j->node.data_directory);
}

static enum status check_machine(struct join *j)
{
    keep_the_feed(j);
    for (enum service s = 0; j->installed && s < SERVICES; s++) {
        if (has(j, s) && getpwnam(services[s].user) == NULL) {
            return ctl_refuse(j->c, STATUS_NOT_FOUND,
                              "install the package %s first, or give --out DIR",
                              services[s].package);
        }
    }
    if (j->installed && geteuid() != 0) {
        return ctl_refuse(j->c, STATUS_PERMISSION, "run this command as root");
    }
    if (j->installed && j->file->address[0] != '\0' && !address_is_own(j->file->address)) {
        return ctl_refuse(j->c, STATUS_CONFLICT,
                          "this file is for %s, and this machine does not have its address %s. "
                          "Take the file of this machine. If the address is wrong, begin again "
                          "with clusterctl init",
                          j->file->name, j->file->address);
    }
    if (has_other_keys(j)) {
        return ctl_refuse(j->c, STATUS_EXISTS,
                          "%s has other keys: those of another cluster or host, or newer ones. To "
                          "begin again, purge the packages first (\"Remove it\" in quickstart.md)",
                          j->dir);
    }
    return has(j, NODE) ? check_node(j, &j->c->error) : OK;
}

static enum status agree(const struct join *j)
{
    struct ctl *c = j->c;
    const struct options *o = &c->arguments.options;
    struct screen plan;
    char answer[8];
    screen_init(&plan, "join");
    screen_summary(&plan, "PLAN  this machine becomes %s", j->file->name);
    screen_line(&plan, "- write its keys and its configuration into %s", j->dir);
    for (enum service s = 0; s < SERVICES; s++) {
        if (has(j, s)) {
            screen_line(&plan, "- %s", services[s].plan);
        }
    }
    if (j->file->user_rules[0] != '\0') {
        screen_line(&plan, "- make this host a spare: users.shard = %s", j->file->user_rules);
    }
    if (!options_json(o)) {
        screen_print(&plan, o, c->out);
    }
    screen_deinit(&plan);
    if (o->yes || !ctl_at_terminal(c)) {
        return o->yes || !has(j, FEED)
                   ? OK
                   : ctl_refuse(c, STATUS_NOT_CONFIRMED, "nothing changed. To do this, add --yes");
    }
    (void)fflush(c->out);
    fprintf(c->err, "Do this? [y/N] ");
    bool yes = fgets(answer, sizeof(answer), stdin) != NULL &&
               (strcasecmp(answer, "y\n") == 0 || strcasecmp(answer, "yes\n") == 0);
    return yes ? OK : ctl_refuse(c, STATUS_NOT_CONFIRMED, "not confirmed. Nothing changed");
}

static enum status write_part(const struct join *j, enum part p, struct error *e)
{
    struct path file = part_path(j->dir, p);
    bool secret = parts[p].kind == SECRET;
    enum status s = compare(j, p);
    /* The node's key is the last of its parts. Once it is there, a part that differs is newer. */
    bool kept = parts[p].kind == KEPT || j->again;
    if (s != OK && (s != STATUS_CONFLICT || !kept)) {
        /* Half a configuration would be kept for ever, so a file gets its name when it is whole. */
        struct path fresh = path_of(file.text, ".new");
        if (replace_file(fresh.text, j->data[p], secret ? 0600 : 0644, e) != OK) {
            return e->status;
        }
        if (rename(fresh.text, file.text) != 0) {
            return error_set(e, status_from_errno(errno), "%s: %s", file.text, strerror(errno));
        }
    }
    const struct passwd *owner =
        j->installed && secret ? getpwnam(services[parts[p].service].user) : NULL;
    return owner == NULL || chown(file.text, owner->pw_uid, owner->pw_gid) == 0
               ? OK
               : error_set(e, status_from_errno(errno), "%s: %s", file.text, strerror(errno));
}

static enum status write_parts(const struct join *j, struct error *e)
{
    enum status s = cert_directory_check(j->dir, e);
    for (enum part p = 0; s == OK && p < PARTS; p++) {
        s = j->data[p].len > 0 ? write_part(j, p, e) : OK;
    }
    if (s == OK && has(j, NODE)) {
        s = init_write_node_config(j->layout->cluster_name, &j->node, j->dir, j->dir, e);
    }
    return s == STATUS_EXISTS ? OK : s;
}

/* Rules that an administrator has set stay. */
static enum status set_user_rules(const struct join *j)
{
    struct ctl *c = j->c;
    struct config_change rules = {.key = "users.shard", .value = j->file->user_rules};
    c->deadline_at_ms = caller_now_ms() + QUORUM_WAIT_MS;
    fprintf(c->err, "Waiting for the other machines ...\n");
    enum status s = ctl_connect(c);
    for (bool again = s == OK; again; again = s != OK && caller_now_ms() < c->deadline_at_ms) {
        usleep(QUORUM_PAUSE_US);
        s = config_read(c, &rules);
        s = s == OK && rules.before[0] == '\0' ? config_write(c, &rules) : s;
    }
    return s == OK ? OK
                   : error_prefix(&c->error,
                                  "a spare starts its feed last. Let the other machines join, "
                                  "check port 7410, and repeat this command. The node says");
}

static enum status prepare_feed(const struct join *j)
{
    if (!spawn_wait(WORDS("mailfeed", "configure", j->c->arguments.options.yes ? "--yes" : NULL))) {
        return ctl_refuse(j->c, STATUS_IO,
                          "the mail server is not ready, so the feed was not started. Do what "
                          "mailfeed says above, and then repeat this command");
    }
    return j->file->user_rules[0] != '\0' ? set_user_rules(j) : OK;
}

static enum status start(const struct join *j, enum service s)
{
    const char *unit = services[s].unit;
    if (s == FEED && prepare_feed(j) != OK) {
        return j->c->error.status;
    }
    return spawn_wait(WORDS("systemctl", "--quiet", "enable", unit)) &&
                   spawn_wait(WORDS("systemctl", s == NODE && j->again ? "start" : "restart", unit))
               ? OK
               : ctl_refuse(j->c, STATUS_IO,
                            "the files are in %s, but %s does not start. See journalctl -u %s",
                            j->dir, unit, unit);
}

static void show(const struct join *j)
{
    struct screen *s = ctl_screen(j->c, "join");
    screen_summary(
        s, j->installed ? "DONE  %s has joined. Its files are in %s" : "the files of %s are in %s",
        j->file->name, j->dir);
    const char *file = j->c->arguments.args[0];
    screen_note(s,
                j->installed && unlink(file) == 0 ? "%s was deleted, because it had secret keys."
                                                  : "Delete %s now, because it has secret keys.",
                file);
    if (!j->installed && !is_from_init(j)) {
        screen_note(s, "next: mailquorumd --config %s/mailquorumd.conf", j->dir);
    } else if (j->installed && is_from_init(j)) {
        screen_note(s,
                    "next: let the other machines join. Then, as root on a data node: "
                    "clusterctl status");
    }
    if (!j->installed && j->file->user_rules[0] != '\0') {
        screen_note(s,
                    "This host is a spare. Before its feed starts: clusterctl config set "
                    "users.shard '%s'",
                    j->file->user_rules);
    }
    screen_set(s, "directory", json_text(j->dir));
}

enum status run_join(struct ctl *c)
{
    struct join j = {.c = c, .installed = c->arguments.options.out == NULL};
    const char *out = j.installed ? TOPOLOGY_INSTALL_DIRECTORY : c->arguments.options.out;
    umask(022);
    if ((mkdir(out, 0755) != 0 && errno != EEXIST) || realpath(out, j.dir) == NULL) {
        return ctl_refuse(c, status_from_errno(errno), "%s: %s", out, strerror(errno));
    }
    enum status s = load(&j, c->arguments.args[0]);
    s = s == OK ? check_machine(&j) : s;
    s = s == OK && j.installed ? agree(&j) : s;
    s = s == OK ? write_parts(&j, &c->error) : s;
    for (enum service each = 0; s == OK && j.installed && each < SERVICES; each++) {
        s = has(&j, each) ? start(&j, each) : OK;
    }
    if (s == OK) {
        show(&j);
    }
    mq__layout__free_unpacked(j.layout, NULL);
    mq__join_file__free_unpacked(j.file, NULL);
    return s;
}
