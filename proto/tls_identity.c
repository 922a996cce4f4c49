/* The name in a certificate, as a URI (proto/tls.h). Pure, and without OpenSSL. A URI of any other
 * form names no one. */
#include "proto/tls.h"

#include <stdio.h>
#include <string.h>

#include "proto/batch.h"

static const char *const kind_names[] = {
    [TLS_NOBODY] = "nobody", [TLS_NODE] = "node", [TLS_HOST] = "host", [TLS_OPERATOR] = "operator"};
static const char *const roles[] = {"viewer", "operator", "admin"};

const char *tls_identity_kind_name(enum tls_identity_kind kind)
{
    return (unsigned)kind <= TLS_OPERATOR ? kind_names[kind] : kind_names[TLS_NOBODY];
}

enum tls_identity_kind tls_identity_kind_of(const char *name)
{
    enum tls_identity_kind kind = TLS_OPERATOR;
    while (kind != TLS_NOBODY && strcmp(kind_names[kind], name) != 0) {
        kind--;
    }
    return kind;
}

bool tls_identity_is_witness(const struct tls_identity *i)
{
    return i->kind == TLS_NODE && i->role[0] != '\0';
}

struct reader {
    const char *at;
    size_t size;
};

/* Removes `prefix` from the front. */
static bool skip(struct reader *r, const char *prefix)
{
    size_t n = strlen(prefix);
    if (r->size < n || memcmp(r->at, prefix, n) != 0) {
        return false;
    }
    r->at += n;
    r->size -= n;
    return true;
}

static bool take_name(struct reader *r, char out_name[NAME_MAX_BYTES + 1])
{
    size_t n = 0;
    while (n < r->size &&
           ((r->at[n] >= 'a' && r->at[n] <= 'z') || (r->at[n] >= '0' && r->at[n] <= '9') ||
            r->at[n] == '-' || r->at[n] == '.')) {
        n++;
    }
    if (n == 0 || n > NAME_MAX_BYTES) {
        return false;
    }
    memcpy(out_name, r->at, n);
    out_name[n] = '\0';
    r->at += n;
    r->size -= n;
    return true;
}

static bool take_role(struct reader *r, char out_role[16])
{
    for (size_t i = 0; i < sizeof(roles) / sizeof(roles[0]); i++) {
        if (strlen(roles[i]) == r->size && skip(r, roles[i])) {
            memcpy(out_role, roles[i], strlen(roles[i]) + 1);
            return true;
        }
    }
    return false;
}

bool tls_identity_parse(const char *uri, size_t size, struct tls_identity *out_identity)
{
    struct reader r = {uri, size};
    struct tls_identity i = *out_identity;
    i.role[0] = i.site[0] = i.store[0] = '\0';
    if (!skip(&r, "mq://")) {
        return false;
    }
    i.kind = skip(&r, "node/")       ? TLS_NODE
             : skip(&r, "host/")     ? TLS_HOST
             : skip(&r, "operator/") ? TLS_OPERATOR
                                     : TLS_NOBODY;
    bool ok = i.kind != TLS_NOBODY && take_name(&r, i.name);
    if (ok && i.kind == TLS_HOST && r.size > 0) {
        ok = skip(&r, "?site=") && take_name(&r, i.site) && skip(&r, "&store=") &&
             take_name(&r, i.store);
    } else if (ok && i.kind == TLS_OPERATOR) {
        memcpy(i.role, "viewer", sizeof("viewer"));
        ok = r.size == 0 || (skip(&r, "?role=") && take_role(&r, i.role));
    } else if (ok && i.kind == TLS_NODE && skip(&r, "?role=" TLS_WITNESS)) {
        memcpy(i.role, TLS_WITNESS, sizeof(TLS_WITNESS));
    }
    if (!ok || r.size > 0) {
        return false;
    }
    *out_identity = i;
    return true;
}

enum status tls_identity_format(const struct tls_identity *i, char uri[TLS_URI_MAX])
{
    char text[TLS_URI_MAX], rest[TLS_URI_MAX] = "";
    struct tls_identity back = {0};
    if (i->kind == TLS_OPERATOR || tls_identity_is_witness(i)) {
        snprintf(rest, sizeof(rest), "?role=%s", i->role);
    } else if (i->kind == TLS_HOST && (i->site[0] != '\0' || i->store[0] != '\0')) {
        snprintf(rest, sizeof(rest), "?site=%s&store=%s", i->site, i->store);
    }
    int n = snprintf(text, sizeof(text), "mq://%s/%s%s", tls_identity_kind_name(i->kind), i->name,
                     rest);
    if (n < 0 || (size_t)n >= sizeof(text) || !tls_identity_parse(text, (size_t)n, &back)) {
        return STATUS_INVALID;
    }
    memcpy(uri, text, (size_t)n + 1);
    return OK;
}

const char *author_format(const struct author *a, char text[AUTHOR_TEXT_SIZE])
{
    if (a->kind == TLS_NOBODY) {
        return "-";
    }
    snprintf(text, AUTHOR_TEXT_SIZE, "%s/%.*s serial=%.*s",
             tls_identity_kind_name((enum tls_identity_kind)a->kind), (int)a->name.size,
             (const char *)a->name.data, (int)a->serial.size, (const char *)a->serial.data);
    return text;
}
