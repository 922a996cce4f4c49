#include "ctl/setup/join.h"

#include <errno.h>
#include <pwd.h>
#include <spawn.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/address.h"
#include "base/disk.h"
#include "ctl/client/cert.h"
#include "ctl/setup/init.h"
#include "ctl/setup/log_key.h"
#include "proto/join.pb-c.h"
#include "proto/unpack.h"

#define INSTALL_DIRECTORY "/etc/mailquorum"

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

/* ---- where the CA is ---- */

/* id 0: the cluster needs no key. */
static enum status read_log_key(const struct ctl *c, uint64_t id, Mq__JoinFile *m, struct error *e)
{
    struct log_key key;
    enum status s = log_key_find(c, id, &key, e);
    seal_free(key.keys);
    return s == OK ? read_file(key.path, &m->log_key, e) : id == 0 ? OK : s;
}

/* trusted: the CA of the cluster. The certificate must be good there. */
static enum status issue(const struct invitation *i, const char *ca, const char *trusted,
                         Mq__LayoutNode *n, Mq__JoinFile *m, struct error *e)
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
    s = s == OK ? read_file(trusted, &m->ca, e) : s;
    s = s == OK ? read_file(certificate.text, &m->certificate, e) : s;
    s = s == OK ? read_file(key.text, &m->key, e) : s;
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
    Mq__JoinFile m = MQ__JOIN_FILE__INIT;
    text_format(i->path, sizeof(i->path), "%s/%s.join", o->out != NULL ? o->out : ".", n->name);
    text_format(i->part, sizeof(i->part), "%s.part", i->path);
    enum status s = issue(i, ca, c->config.ca[0] != '\0' ? c->config.ca : own.text, n, &m, e);
    if (s == OK && n->role != ROLE_WITNESS) {
        s = read_log_key(c, layout->log_key, &m, e);
    }
    struct block *packed = pack_block(&layout->base), *whole = NULL;
    if (packed != NULL) {
        m.name = n->name;
        m.layout = (ProtobufCBinaryData){packed->size, packed->data};
        whole = pack_block(&m.base);
    }
    if (s == OK) {
        s = whole == NULL
                ? error_set(e, STATUS_NO_MEMORY, "out of memory")
                : replace_file(i->part, (ProtobufCBinaryData){whole->size, whole->data}, 0600, e);
    }
    block_unref(packed);
    block_unref(whole);
    free(m.ca.data);
    free(m.certificate.data);
    free(m.key.data);
    free(m.log_key.data);
    return s;
}

enum status invitation_end(struct invitation *i, bool taken, struct error *e)
{
    return (taken ? rename(i->part, i->path) : unlink(i->part)) == 0
               ? OK
               : error_set(e, status_from_errno(errno), "%s: %s", i->part, strerror(errno));
}

/* ---- on the new machine ---- */

/* installed: the files go where the package and its service have them. */
static enum status describe(const Mq__JoinFile *m, const Mq__Layout *f, const char *dir,
                            bool installed, struct topology_node *out_n, struct error *e)
{
    for (size_t i = 0; f != NULL && i < f->n_nodes; i++) {
        const char *address = f->nodes[i]->address, *port = strrchr(address, ':');
        if (strcmp(f->nodes[i]->name, m->name) == 0 && port != NULL && m->key.len > 0) {
            text_format(out_n->name, sizeof(out_n->name), "%s", m->name);
            text_format(out_n->listen, sizeof(out_n->listen), installed ? "[::]%s" : "%s",
                        installed ? port : address);
            text_format(out_n->socket, sizeof(out_n->socket), "%s",
                        installed ? TOPOLOGY_SOCKET : "");
            text_format(out_n->data_directory, sizeof(out_n->data_directory), "%s",
                        installed ? TOPOLOGY_DATA_DIRECTORY : path_of(dir, "/data").text);
            out_n->role = m->log_key.len > 0 ? ROLE_DATA : ROLE_WITNESS;
            return OK;
        }
    }
    return error_set(e, STATUS_INVALID,
                     "this is no join file. clusterctl member add and member replace write one");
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

/* A configuration that is there may have settings of the administrator, so it stays. */
static enum status unpack_files(const Mq__JoinFile *m, const Mq__Layout *f,
                                const struct topology_node *n, const char *dir,
                                const struct passwd *owner, struct error *e)
{
    const struct {
        const char *name;
        ProtobufCBinaryData data;
        mode_t mode;
    } files[] = {{"/bootstrap.pb", m->layout, 0644},
                 {"/" CERT_CA_FILE, m->ca, 0644},
                 {"/node.crt", m->certificate, 0644},
                 {"/node.key", m->key, 0600},
                 {"/log.key", m->log_key, 0600}};
    if (has_data_in_use(n->data_directory, f)) {
        return error_set(e, STATUS_EXISTS,
                         "%s has the data of a node. If this is the right machine: stop "
                         "mailquorumd, move that directory away, and run this again",
                         n->data_directory);
    }
    enum status s = cert_directory_check(dir, e);
    for (size_t i = 0; s == OK && i < sizeof(files) / sizeof(files[0]) && files[i].data.len > 0;
         i++) {
        struct path p = path_of(dir, files[i].name);
        s = replace_file(p.text, files[i].data, files[i].mode, e);
        if (s == OK && owner != NULL && files[i].mode == 0600 &&
            chown(p.text, owner->pw_uid, owner->pw_gid) != 0) {
            s = error_set(e, status_from_errno(errno), "%s: %s", p.text, strerror(errno));
        }
    }
    s = s == OK ? init_write_node_config(f->cluster_name, n, dir, dir, e) : s;
    return s == STATUS_EXISTS ? OK : s;
}

static bool systemctl(const char *verb)
{
    const char *words[] = {"systemctl", "--quiet", verb, "mailquorumd", NULL};
    pid_t pid;
    int status;
    return posix_spawnp(&pid, words[0], NULL, NULL, (char **)words, environ) == 0 &&
           waitpid(pid, &status, 0) == pid && status == 0;
}

static enum status start(struct ctl *c, const char *name, const char *dir, bool installed)
{
    if (installed && !(systemctl("enable") && systemctl("restart"))) {
        return ctl_refuse(
            c, STATUS_IO,
            "the files are in %s, but mailquorumd does not start. See journalctl -u mailquorumd",
            dir);
    }
    struct screen *s = ctl_screen(c, "join");
    screen_summary(s, "the files of %s are in %s%s", name, dir,
                   installed ? ", and mailquorumd runs" : "");
    if (!installed) {
        screen_note(s, "next: mailquorumd --config %s/mailquorumd.conf", dir);
    }
    screen_note(s, "Delete %s now, because it has secret keys.", c->arguments.args[0]);
    screen_set(s, "directory", json_text(dir));
    return OK;
}

enum status run_join(struct ctl *c)
{
    bool installed = c->arguments.options.out == NULL;
    const char *out = installed ? INSTALL_DIRECTORY : c->arguments.options.out;
    const struct passwd *owner = installed ? getpwnam("mailquorum") : NULL;
    ProtobufCBinaryData file = {0};
    struct topology_node n = {.role = ROLE_DATA};
    char dir[PATH_MAX];
    if (installed && owner == NULL) {
        return ctl_refuse(c, STATUS_NOT_FOUND,
                          "install the package mailquorumd first, or give --out DIR");
    }
    umask(022);
    enum status s = read_file(c->arguments.args[0], &file, &c->error);
    if (s == OK && ((mkdir(out, 0755) != 0 && errno != EEXIST) || realpath(out, dir) == NULL)) {
        s = error_set(&c->error, status_from_errno(errno), "%s: %s", out, strerror(errno));
    }
    Mq__JoinFile *m = s == OK ? mq__join_file__unpack(NULL, file.len, file.data) : NULL;
    Mq__Layout *f = m != NULL ? mq__layout__unpack(NULL, m->layout.len, m->layout.data) : NULL;
    s = s == OK ? describe(m, f, dir, installed, &n, &c->error) : s;
    s = s == OK ? unpack_files(m, f, &n, dir, owner, &c->error) : s;
    mq__layout__free_unpacked(f, NULL);
    mq__join_file__free_unpacked(m, NULL);
    free(file.data);
    return s == OK ? start(c, n.name, dir, installed) : c->error.status;
}
