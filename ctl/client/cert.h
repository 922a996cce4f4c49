/* The certificates of a cluster: its own CA, and what that CA signs (ECDSA P-256). No other file of
 * ctl/ uses OpenSSL.
 *
 * The URI in a certificate's SAN identifies the holder (proto/tls.h). The DNS names and addresses
 * beside it are for other tools.
 *
 * The functions fail with INVALID, TOO_BIG, EXISTS, PERMISSION, TLS, or an error of the disk. */
#ifndef MQ_CTL_CLIENT_CERT_H
#define MQ_CTL_CLIENT_CERT_H

#include "base/error.h"
#include "proto/tls.h"

#define CERT_CA_FILE     "ca.crt"
#define CERT_CA_KEY_FILE "ca.key"
#define CERT_CA_DAYS     3650
#define CERT_DAYS        825
#define CERT_BACKDATED_S 300 /* for clocks that are behind */
#define CERT_SANS_MAX    16
#define CERT_WARN_MS     (30 * UINT64_C(86400000)) /* the same as for nodes and feeds */

struct cert_request {
    struct tls_identity identity;    /* kind, name, role, site, store */
    const char *sans[CERT_SANS_MAX]; /* DNS names and IP addresses, borrowed; NULL ends */
    /* `like` is for renewals. Tests use the other fields to make certificates that must be
     * refused. */
    int64_t not_before_s,
        not_after_s;       /* relative to now; both 0 = from 5 minutes ago for CERT_DAYS */
    bool without_identity; /* no mq:// name */
    const char *like;      /* copy the names from this certificate file; NULL: none */
    const char *usage;     /* extended key usage; NULL = by kind; "" = none */
};

/* PERMISSION: another user could replace what is written into this directory. */
enum status cert_directory_check(const char *dir, struct error *e);
/* Writes DIR/ca.crt and DIR/ca.key (0600). The directory must exist. Returns EXISTS when either
 * file is already there. */
enum status cert_ca_new(const char *dir, const char *cluster_name, struct error *e);
/* Signs with the CA in ca_dir and writes both files. Neither may exist yet. The key file has mode
 * 0600. */
enum status cert_issue(const char *ca_dir, const struct cert_request *request,
                       const char *certificate_file, const char *key_file, struct error *e);
/* Replaces both files by a new certificate with the same names, and a new key with the same owner.
 * Also fails as tls_identity_read does. */
enum status cert_renew(const char *ca_dir, const char *certificate_file, const char *key_file,
                       struct tls_identity *out_identity, struct error *e);
/* Writes a log key (proto/seal.h) into a new file with mode 0600. */
enum status cert_log_key_write(const char *path, const char *line, struct error *e);
/* Returns true if our own certificate expires within CERT_WARN_MS; out_text then says so, and what
 * to do. Otherwise out_text is unchanged. */
#define CERT_WARNING_SIZE 768
bool cert_warning(const struct tls_identity *own, uint64_t now_ms,
                  char out_text[CERT_WARNING_SIZE]);

#endif
