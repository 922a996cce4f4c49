/* clusterctl cert ca init, issue, renew and log-key. ctl/client/cert.c makes the files, and these
 * commands choose their names. */
#include <errno.h>
#include <fnmatch.h>
#include <glob.h>
#include <string.h>
#include <sys/stat.h>

#include "ctl/client/cert.h"
#include "base/text.h"
#include "ctl/client/ctl.h"
#include "proto/seal.h"

static enum status directory_ensure(const char *path, struct error *e)
{
    if (mkdir(path, 0700) == 0 || errno == EEXIST) {
        return OK;
    }
    return error_set(e, status_from_errno(errno), "%s: %s", path, strerror(errno));
}

enum status run_cert_ca_init(struct ctl *c)
{
    const struct options *o = &c->arguments.options;
    const char *dir = o->out != NULL ? o->out : "ca";
    enum status status = directory_ensure(dir, &c->error);
    if (status == OK) {
        status = cert_ca_new(dir, o->name != NULL ? o->name : "mailquorum", &c->error);
    }
    if (status != OK) {
        return c->error.status;
    }
    struct screen *s = ctl_screen(c, "cert_ca");
    screen_summary(s, "made %s/%s and %s/%s; keep the key off the nodes", dir, CERT_CA_FILE, dir,
                   CERT_CA_KEY_FILE);
    screen_set(s, "directory", json_text(dir));
    return OK;
}

static enum status role_fill(const struct options *o, struct tls_identity *i, struct error *e)
{
    if (o->site != NULL || o->store != NULL) {
        return error_set(e, STATUS_INVALID, "--site and --store are for mail hosts");
    }
    if (i->kind != TLS_OPERATOR) {
        snprintf(i->role, sizeof(i->role), "%s", o->role != NULL ? TLS_WITNESS : "");
        return o->role == NULL || strcmp(o->role, TLS_WITNESS) == 0
                   ? OK
                   : error_set(e, STATUS_INVALID, "the only --role of a node is witness");
    }
    const char *role = o->role != NULL ? o->role : "viewer";
    if (strcmp(role, "viewer") != 0 && strcmp(role, "operator") != 0 &&
        strcmp(role, "admin") != 0) {
        return error_set(e, STATUS_INVALID, "--role %s: it is viewer, operator or admin", role);
    }
    snprintf(i->role, sizeof(i->role), "%s", role);
    return OK;
}

static enum status host_fill(const struct options *o, struct tls_identity *i, struct error *e)
{
    if (o->role != NULL) {
        return error_set(e, STATUS_INVALID, "--role is for operators");
    }
    if (o->site == NULL || o->store == NULL) {
        return error_set(e, STATUS_INVALID,
                         "a mail host's certificate needs --site SITE and --store STORE: it may "
                         "report for these only");
    }
    if (strlen(o->site) > NAME_MAX_BYTES || strlen(o->store) > NAME_MAX_BYTES) {
        return error_set(e, STATUS_INVALID, "the name of a site or store is over %d bytes",
                         NAME_MAX_BYTES);
    }
    snprintf(i->site, sizeof(i->site), "%s", o->site);
    snprintf(i->store, sizeof(i->store), "%s", o->store);
    return OK;
}

enum status run_cert_log_key(struct ctl *c)
{
    const char *dir = c->arguments.options.out != NULL ? c->arguments.options.out : ".";
    char path[4096], line[SEAL_KEY_LINE_BYTES];
    uint64_t id;
    struct random random;
    int n = snprintf(path, sizeof(path), "%s/log.key", dir);
    if (n < 0 || (size_t)n >= sizeof(path)) {
        return ctl_usage(c, "%s: the path is too long", dir);
    }
    random_init_system(&random);
    enum status status = directory_ensure(dir, &c->error);
    if (status == OK && seal_key_new(&random, line, &id) != OK) {
        status = error_set(&c->error, STATUS_INTERNAL, "no key could be made");
    }
    status = status == OK ? cert_log_key_write(path, line, &c->error) : status;
    if (status != OK) {
        return c->error.status;
    }
    struct screen *s = ctl_screen(c, "cert_log_key");
    screen_summary(s, "made %s; every data and standby node needs it, and no witness may have it",
                   path);
    screen_set(s, "key", json_text(path));
    return OK;
}

static enum status request_fill(const struct ctl *c, struct cert_request *r, struct error *e)
{
    const struct options *o = &c->arguments.options;
    const char *kind = c->arguments.args[0];
    const char *name = c->arguments.args[1];
    r->identity.kind = tls_identity_kind_of(kind);
    if (r->identity.kind == TLS_NOBODY) {
        return error_set(e, STATUS_INVALID,
                         "a certificate is for a node, a host or an operator, not for \"%s\"",
                         kind);
    }
    if (strlen(name) > NAME_MAX_BYTES) {
        return error_set(e, STATUS_INVALID, "the name is longer than %d bytes", NAME_MAX_BYTES);
    }
    memcpy(r->identity.name, name, strlen(name) + 1);
    enum status s = r->identity.kind == TLS_HOST ? host_fill(o, &r->identity, e)
                                                 : role_fill(o, &r->identity, e);
    if (s != OK) {
        return s;
    }
    if (o->sans.n >= CERT_SANS_MAX) {
        return error_set(e, STATUS_TOO_BIG, "more than %d --san", CERT_SANS_MAX - 1);
    }
    memcpy(r->sans, o->sans.items, o->sans.n * sizeof(o->sans.items[0]));
    return OK;
}

enum status run_cert_issue(struct ctl *c)
{
    const struct options *o = &c->arguments.options;
    const char *ca = o->ca != NULL ? o->ca : "ca";
    const char *dir = o->out != NULL ? o->out : ".";
    struct cert_request r = {0};
    char certificate[4096], key[4096];
    enum status status = request_fill(c, &r, &c->error);
    if (status != OK) {
        c->error_code = EXIT_USAGE;
        return status;
    }
    int n = snprintf(certificate, sizeof(certificate), "%s/%s.crt", dir, r.identity.name);
    int m = snprintf(key, sizeof(key), "%s/%s.key", dir, r.identity.name);
    if (n < 0 || m < 0 || (size_t)n >= sizeof(certificate) || (size_t)m >= sizeof(key)) {
        return ctl_usage(c, "%s: the path is too long", dir);
    }
    status = directory_ensure(dir, &c->error);
    if (status == OK) {
        status = cert_issue(ca, &r, certificate, key, &c->error);
    }
    if (status != OK) {
        return c->error.status;
    }
    struct screen *s = ctl_screen(c, "cert");
    screen_summary(s, "issued %s and %s, valid for %d days", certificate, key, CERT_DAYS);
    screen_set(s, "certificate", json_text(certificate));
    screen_set(s, "key", json_text(key));
    return OK;
}

static enum status renew(struct ctl *c, const char *certificate)
{
    const char *ca = c->arguments.options.ca != NULL ? c->arguments.options.ca : "ca";
    static const char *const then[] = {[TLS_NODE] = "systemctl reload mailquorumd",
                                       [TLS_HOST] = "systemctl reload mailfeed",
                                       [TLS_OPERATOR] = ""};
    struct tls_identity i;
    char key[4096];
    text_format(key, sizeof(key), "%.*skey", (int)(strlen(certificate) - strlen("crt")),
                certificate);
    enum status s = cert_renew(ca, certificate, key, &i, &c->error);
    if (s == OK) {
        screen_row(&c->screen,
                   json_pack("{s:s, s:o, s:o, s:o, s:s}", "kind", tls_identity_kind_name(i.kind),
                             "name", json_text(i.name), "certificate", json_text(certificate),
                             "key", json_text(key), "then", then[i.kind]));
    }
    return s;
}

enum status run_cert_renew(struct ctl *c)
{
    static const struct column columns[] = {{"KIND", "kind", AS_IS},
                                            {"NAME", "name", AS_IS},
                                            {"FILE", "certificate", AS_IS},
                                            {"THEN", "then", AS_IS},
                                            {0}};
    static const char *const patterns[] = {"", "/*.crt", "/*/*.crt"};
    struct screen *s = ctl_screen(c, "cert_renew");
    glob_t found = {0};
    enum status status = OK;
    screen_table(s, "certificates", columns);
    for (size_t i = 0; i < sizeof(patterns) / sizeof(patterns[0]); i++) {
        char pattern[4096];
        text_format(pattern, sizeof(pattern), "%s%s", c->arguments.args[0], patterns[i]);
        (void)glob(pattern, i > 0 ? GLOB_APPEND : 0, NULL, &found);
    }
    for (size_t i = 0; status == OK && i < found.gl_pathc; i++) {
        const char *name = basename(found.gl_pathv[i]);
        if (fnmatch("*.crt", name, 0) == 0 && strcmp(name, CERT_CA_FILE) != 0) {
            status = renew(c, found.gl_pathv[i]);
        }
    }
    globfree(&found);
    if (status == OK && s->rows_n == 0) {
        return ctl_refuse(c, STATUS_NOT_FOUND, "%s has no *.crt of a node, a host or an operator",
                          c->arguments.args[0]);
    }
    screen_summary(s, "renewed %s, valid for %d days",
                   COUNT(s->rows_n, "certificate", "certificates"), CERT_DAYS);
    screen_note(s,
                "next: install each certificate and its key over the old files on its machine. "
                "Keep the owner and the mode of the key. The first use of a new certificate "
                "revokes the old one, on each machine that has it.");
    return status;
}
