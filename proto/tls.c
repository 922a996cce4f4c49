/* TLS 1.3 over memory, for all connections inside the cluster.
 *
 * A session reads ciphertext from the bytes of the current call, and writes ciphertext into the
 * buffer of the current call, through a BIO of our own. So nothing is copied twice.
 * tls_receive() takes all bytes that it gets; part of a record waits inside OpenSSL for the
 * rest.
 *
 *   begin       the client calls tls_receive() with nothing
 *   handshake   each side checks the other's certificate by the cluster's CA, and reads its name
 *   ready       records in both directions
 *   end         close_notify or a failure; every later call returns the same status
 *
 * The handshake fails when the other side shows no certificate, or one that is foreign, expired
 * or without a name; or when it speaks an older TLS, no TLS, or none of our protocols (ALPN).
 * `cipher` then has an alert for it, and tls_error_text() has the reason. Missing memory ends
 * the session. */
#include "proto/tls.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "base/must.h"
#include "proto/revoked.h"
#include "proto/tls_key_file.h"

#define SERIAL_BYTES_MAX 20u /* RFC 5280 */

#define RECORD_PLAIN_MAX     16384u
#define RECORD_OVERHEAD_MAX  64u
#define PEER_CHAIN_BYTES_MAX 32768
#define LATE_MESSAGES_MAX    32u /* after the handshake; our own side sends none */

#define CIPHERSUITES "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256"
#define GROUPS       "X25519:P-256"

struct tls_context {
    unsigned references; /* its owner and each session */
    SSL_CTX *ctx;
    BIO_METHOD *bio;
    struct tls_identity identity;
    const struct revoked *revoked; /* NULL: no list */
};

struct tls {
    struct tls_context *context;
    SSL *ssl;
    bool server, ready;
    enum status ended;                 /* OK while it lives */
    uint8_t alpns[TLS_ALPNS_MAX * 64]; /* length byte, name, ... as ALPN has it */
    size_t alpns_size;
    char alpn[64];
    struct tls_identity peer;
    unsigned late_messages;
    const char *refusal; /* why we refuse the other side, where OpenSSL has no words for it */
    char refusal_text[TLS_REVOKED_TEXT_SIZE];
    char error_text[256];
    /* of the current call only */
    const uint8_t *in;
    size_t in_size;
    struct buffer *out;
    enum status out_status;
};

/* ---- the BIO: this call's bytes ---- */

static int bio_write(BIO *b, const char *data, size_t size, size_t *out_written)
{
    struct tls *t = BIO_get_data(b);
    BIO_clear_retry_flags(b);
    if (t->out == NULL) {
        return 0;
    }
    enum status s = buffer_append(t->out, data, size);
    if (s != OK) {
        t->out_status = s;
        return 0;
    }
    *out_written = size;
    return 1;
}

static int bio_read(BIO *b, char *data, size_t size, size_t *out_read)
{
    struct tls *t = BIO_get_data(b);
    BIO_clear_retry_flags(b);
    if (t->late_messages > LATE_MESSAGES_MAX) {
        t->refusal = "the other side changes its keys again and again";
        return 0;
    }
    if (t->in_size == 0) {
        BIO_set_retry_read(b);
        return 0;
    }
    size_t n = size < t->in_size ? size : t->in_size;
    memcpy(data, t->in, n);
    t->in += n;
    t->in_size -= n;
    *out_read = n;
    return 1;
}

static long bio_ctrl(BIO *b, int command, long number, void *pointer)
{
    (void)b;
    (void)number;
    (void)pointer;
    return command == BIO_CTRL_FLUSH ? 1 : 0;
}

static int bio_create(BIO *b)
{
    BIO_set_init(b, 1);
    return 1;
}

static BIO_METHOD *bio_method_new(void)
{
    int index = BIO_get_new_index();
    BIO_METHOD *m =
        index < 0 ? NULL : BIO_meth_new(index | BIO_TYPE_SOURCE_SINK, "mailquorum call");
    if (m != NULL) {
        BIO_meth_set_write_ex(m, bio_write);
        BIO_meth_set_read_ex(m, bio_read);
        BIO_meth_set_ctrl(m, bio_ctrl);
        BIO_meth_set_create(m, bio_create);
    }
    return m;
}

/* ---- certificates ---- */

static const char *last_reason(void)
{
    unsigned long code = ERR_peek_last_error();
    const char *reason = code != 0 ? ERR_reason_error_string(code) : NULL;
    return reason != NULL ? reason : "unknown TLS error";
}

static uint64_t unix_ms(const ASN1_TIME *time)
{
    struct tm tm;
    if (ASN1_TIME_to_tm(time, &tm) != 1) {
        return 0;
    }
    time_t at = timegm(&tm);
    return at < 0 ? 0 : (uint64_t)at * 1000;
}

static void serial_write(const X509 *x, char out_hex[2 * SERIAL_BYTES_MAX + 1])
{
    const ASN1_INTEGER *serial = X509_get0_serialNumber(x);
    const uint8_t *bytes = ASN1_STRING_get0_data(serial);
    int size = ASN1_STRING_length(serial);
    for (int i = 0; i < size && i < (int)SERIAL_BYTES_MAX; i++) {
        snprintf(out_hex + 2 * i, 3, "%02X", bytes[i]);
    }
}

/* Reads the name from the certificate. It must have exactly one mq:// URI. Returns NULL, or the
 * reason why the name is unusable. */
static const char *identity_read(X509 *x, struct tls_identity *out_identity)
{
    GENERAL_NAMES *names = X509_get_ext_d2i(x, NID_subject_alt_name, NULL, NULL);
    struct tls_identity found = {.kind = TLS_NOBODY};
    const char *why = NULL;
    for (int i = 0; names != NULL && i < sk_GENERAL_NAME_num(names); i++) {
        const GENERAL_NAME *n = sk_GENERAL_NAME_value(names, i);
        if (n->type != GEN_URI) {
            continue;
        }
        const char *uri = (const char *)ASN1_STRING_get0_data(n->d.uniformResourceIdentifier);
        int size = ASN1_STRING_length(n->d.uniformResourceIdentifier);
        if (size < 5 || memcmp(uri, "mq://", 5) != 0) {
            continue;
        }
        if (found.kind != TLS_NOBODY) {
            why = "certificate names more than one mq:// identity";
        } else if (!tls_identity_parse(uri, (size_t)size, &found)) {
            why = "certificate has a malformed mq:// name";
        }
    }
    GENERAL_NAMES_free(names);
    if (why == NULL && found.kind == TLS_NOBODY) {
        why = "certificate has no mq:// name";
    }
    if (why == NULL) {
        found.expires_ms = unix_ms(X509_get0_notAfter(x));
        found.issued_ms = unix_ms(X509_get0_notBefore(x));
        char unit[sizeof(TLS_RENEWED) + 1] = "";
        (void)X509_NAME_get_text_by_NID(X509_get_subject_name(x), NID_organizationalUnitName, unit,
                                        sizeof(unit));
        found.renewed = strcmp(unit, TLS_RENEWED) == 0;
        serial_write(x, found.serial);
        *out_identity = found;
    }
    return why;
}

enum status tls_identity_read(const char *file, struct tls_identity *out_i, struct error *e)
{
    FILE *f = fopen(file, "re");
    if (f == NULL) {
        return error_set(e, status_from_errno(errno), "%s: %s", file, strerror(errno));
    }
    X509 *x = PEM_read_X509(f, NULL, NULL, NULL);
    const char *why = x != NULL ? identity_read(x, out_i) : "it has no certificate";
    X509_free(x);
    (void)fclose(f);
    ERR_clear_error();
    return why == NULL ? OK : error_set(e, STATUS_INVALID, "%s: %s", file, why);
}

static bool is_revoked(const struct tls_context *c, const struct tls_identity *whose,
                       char out_text[TLS_REVOKED_TEXT_SIZE])
{
    if (c->revoked == NULL || !revoked_has(c->revoked, whose)) {
        return false;
    }
    snprintf(out_text, TLS_REVOKED_TEXT_SIZE,
             "the certificate of %s %s with serial number %s is revoked",
             tls_identity_kind_name(whose->kind), whose->name, whose->serial);
    return true;
}

/* The reason why the other side's own certificate is refused; NULL: it is good. *out_error becomes
 * the alert. */
static const char *peer_refusal(struct tls *t, X509 *x, int *out_error)
{
    const char *why = identity_read(x, &t->peer);
    *out_error = X509_V_ERR_APPLICATION_VERIFICATION;
    if (why == NULL && is_revoked(t->context, &t->peer, t->refusal_text)) {
        *out_error = X509_V_ERR_CERT_REVOKED;
        return t->refusal_text;
    }
    if (why != NULL || t->server) {
        return why;
    }
    if (t->alpns_size == sizeof(ALPN_MAIL) &&
        memcmp(t->alpns + 1, ALPN_MAIL, t->alpns_size - 1) == 0) {
        return t->peer.kind != TLS_HOST ? "certificate is not a mail host's" : NULL;
    }
    return t->peer.kind != TLS_NODE ? "certificate is not a node's" : NULL;
}

/* OpenSSL calls this for each certificate of the chain. The last one is the other side's own. */
static int on_verify(int ok, X509_STORE_CTX *store)
{
    if (ok != 1 || X509_STORE_CTX_get_error_depth(store) != 0) {
        return ok;
    }
    SSL *ssl = X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx());
    struct tls *t = SSL_get_app_data(ssl);
    int error;
    t->refusal = peer_refusal(t, X509_STORE_CTX_get_current_cert(store), &error);
    if (t->refusal != NULL) {
        memset(&t->peer, 0, sizeof(t->peer));
        X509_STORE_CTX_set_error(store, error);
        return 0;
    }
    return 1;
}

/* A message after the handshake asks for new keys. That costs the sender 27 bytes and us a hundred
 * times as much as other bytes, so it could stop the loop. */
static void on_message(int sent, int version, int type, const void *data, size_t size, SSL *ssl,
                       void *arg)
{
    struct tls *t = SSL_get_app_data(ssl);
    (void)version;
    (void)data;
    (void)size;
    (void)arg;
    t->late_messages += sent == 0 && type == SSL3_RT_HANDSHAKE && t->ready ? 1 : 0;
}

/* ---- ALPN ---- */

static int on_client_hello(SSL *ssl, int *alert, void *arg)
{
    struct tls *t = SSL_get_app_data(ssl);
    const unsigned char *data;
    size_t size;
    (void)arg;
    if (SSL_client_hello_get0_ext(ssl, TLSEXT_TYPE_application_layer_protocol_negotiation, &data,
                                  &size) != 1) {
        t->refusal = "the client names no protocol (ALPN)";
        *alert = SSL_AD_NO_APPLICATION_PROTOCOL;
        return SSL_CLIENT_HELLO_ERROR;
    }
    return SSL_CLIENT_HELLO_SUCCESS;
}

static int on_alpn(SSL *ssl, const unsigned char **out, unsigned char *out_size,
                   const unsigned char *in, unsigned int in_size, void *arg)
{
    struct tls *t = SSL_get_app_data(ssl);
    unsigned char *chosen;
    (void)arg;
    if (SSL_select_next_proto(&chosen, out_size, t->alpns, (unsigned)t->alpns_size, in, in_size) !=
        OPENSSL_NPN_NEGOTIATED) {
        return SSL_TLSEXT_ERR_ALERT_FATAL;
    }
    *out = chosen;
    return SSL_TLSEXT_ERR_OK;
}

/* ---- context ---- */

/* Refuses a key with a passphrase, because a daemon can't ask at a terminal. */
static int on_passphrase(char *data, int size, int writing, void *arg)
{
    (void)data;
    (void)size;
    (void)writing;
    (void)arg;
    return -1;
}

static enum status key_load(SSL_CTX *ctx, const char *path, struct error *e)
{
    FILE *f = NULL;
    enum status s = tls_key_open(path, &f, e);
    if (s != OK) {
        return s;
    }
    EVP_PKEY *key = PEM_read_PrivateKey(f, NULL, on_passphrase, NULL);
    fclose(f);
    if (key == NULL) {
        return error_set(e, STATUS_INVALID,
                         "key %s is not a PEM private key without passphrase (%s)", path,
                         last_reason());
    }
    if (SSL_CTX_use_PrivateKey(ctx, key) != 1 || SSL_CTX_check_private_key(ctx) != 1) {
        s = error_set(e, STATUS_INVALID, "key %s does not belong to the certificate (%s)", path,
                      last_reason());
    }
    EVP_PKEY_free(key);
    return s;
}

/* Checks our own certificate as the others will. */
static enum status own_check(struct tls_context *c, const char *path, struct error *e)
{
    X509 *x = SSL_CTX_get0_certificate(c->ctx);
    STACK_OF(X509) *chain = NULL;
    SSL_CTX_get0_chain_certs(c->ctx, &chain);
    X509_STORE_CTX *store = X509_STORE_CTX_new();
    if (store == NULL ||
        X509_STORE_CTX_init(store, SSL_CTX_get_cert_store(c->ctx), x, chain) != 1) {
        X509_STORE_CTX_free(store);
        return error_set(e, STATUS_NO_MEMORY, "certificate %s: out of memory", path);
    }
    enum status s = OK;
    if (X509_verify_cert(store) != 1) {
        s = error_set(e, STATUS_TLS, "certificate %s: %s", path,
                      X509_verify_cert_error_string(X509_STORE_CTX_get_error(store)));
    }
    X509_STORE_CTX_free(store);
    const char *why = s == OK ? identity_read(x, &c->identity) : NULL;
    if (why != NULL) {
        s = error_set(e, STATUS_TLS, "certificate %s: %s. What to do: clusterctl cert renew", path,
                      why);
    }
    return s;
}

static bool settings_apply(SSL_CTX *ctx)
{
    SSL_CTX_set_options(ctx, SSL_OP_NO_TICKET | SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION);
    SSL_CTX_set_mode(ctx, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
    SSL_CTX_set_session_cache_mode(ctx, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_read_ahead(ctx, 1);
    SSL_CTX_set_max_cert_list(ctx, PEER_CHAIN_BYTES_MAX);
    SSL_CTX_set_verify(ctx, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, on_verify);
    SSL_CTX_set_verify_depth(ctx, 2);
    SSL_CTX_set_client_hello_cb(ctx, on_client_hello, NULL);
    SSL_CTX_set_msg_callback(ctx, on_message);
    SSL_CTX_set_alpn_select_cb(ctx, on_alpn, NULL);
    return SSL_CTX_set_min_proto_version(ctx, TLS1_3_VERSION) == 1 &&
           SSL_CTX_set_max_proto_version(ctx, TLS1_3_VERSION) == 1 &&
           SSL_CTX_set_num_tickets(ctx, 0) == 1 && SSL_CTX_set_max_early_data(ctx, 0) == 1 &&
           SSL_CTX_set_recv_max_early_data(ctx, 0) == 1 &&
           SSL_CTX_set_ciphersuites(ctx, CIPHERSUITES) == 1 &&
           SSL_CTX_set1_groups_list(ctx, GROUPS) == 1;
}

static enum status files_load(struct tls_context *c, const char *ca, const char *certificate,
                              const char *key, struct error *e)
{
    if (SSL_CTX_load_verify_file(c->ctx, ca) != 1) {
        return error_set(e, STATUS_TLS, "CA %s: cannot read a PEM certificate (%s)", ca,
                         last_reason());
    }
    if (SSL_CTX_use_certificate_chain_file(c->ctx, certificate) != 1) {
        return error_set(e, STATUS_TLS, "certificate %s: cannot read a PEM certificate (%s)",
                         certificate, last_reason());
    }
    enum status s = key_load(c->ctx, key, e);
    return s == OK ? own_check(c, certificate, e) : s;
}

enum status tls_context_new(const char *ca_file, const char *certificate_file, const char *key_file,
                            struct tls_context **out_c, struct error *e)
{
    ERR_clear_error();
    struct tls_context *c = calloc(1, sizeof(*c));
    if (c == NULL) {
        return error_set(e, STATUS_NO_MEMORY, "TLS: out of memory");
    }
    c->references = 1;
    c->ctx = SSL_CTX_new(TLS_method());
    c->bio = bio_method_new();
    enum status s = OK;
    if (c->ctx == NULL || c->bio == NULL || !settings_apply(c->ctx)) {
        s = error_set(e, STATUS_INTERNAL, "TLS: cannot set up TLS 1.3 (%s)", last_reason());
    }
    if (s == OK) {
        s = files_load(c, ca_file, certificate_file, key_file, e);
    }
    ERR_clear_error();
    if (s != OK) {
        tls_context_free(c);
        return s;
    }
    *out_c = c;
    return OK;
}

enum status tls_context_revoke(struct tls_context *c, const struct revoked *list, struct error *e)
{
    char text[TLS_REVOKED_TEXT_SIZE];
    c->revoked = list;
    if (is_revoked(c, &c->identity, text)) {
        return error_set(e, STATUS_TLS, "%s. What to do: clusterctl cert renew", text);
    }
    return OK;
}

void tls_context_free(struct tls_context *c)
{
    if (c != NULL && --c->references == 0) {
        SSL_CTX_free(c->ctx);
        BIO_meth_free(c->bio);
        free(c);
    }
}

const struct tls_identity *tls_context_identity(const struct tls_context *c)
{
    return &c->identity;
}

/* ---- session ---- */

static enum status alpns_copy(struct tls *t, const char *const *alpns)
{
    for (size_t i = 0; alpns[i] != NULL && (t->server || i == 0); i++) {
        size_t n = strlen(alpns[i]);
        if (i >= TLS_ALPNS_MAX || n == 0 || n > 63) {
            return STATUS_INVALID;
        }
        t->alpns[t->alpns_size++] = (uint8_t)n;
        memcpy(t->alpns + t->alpns_size, alpns[i], n);
        t->alpns_size += n;
    }
    return t->alpns_size > 0 ? OK : STATUS_INVALID;
}

static bool ssl_setup(struct tls_context *c, struct tls *t)
{
    t->ssl = SSL_new(c->ctx);
    BIO *bio = t->ssl != NULL ? BIO_new(c->bio) : NULL;
    if (bio == NULL) {
        return false;
    }
    BIO_set_data(bio, t);
    SSL_set_bio(t->ssl, bio, bio);
    SSL_set_app_data(t->ssl, t);
    if (t->server) {
        SSL_set_accept_state(t->ssl);
        return true;
    }
    SSL_set_connect_state(t->ssl);
    return SSL_set_alpn_protos(t->ssl, t->alpns, (unsigned)t->alpns_size) == 0;
}

enum status tls_new(struct tls_context *c, bool server, const char *const *alpns,
                    struct tls **out_t)
{
    struct tls *t = calloc(1, sizeof(*t));
    if (t == NULL) {
        return STATUS_NO_MEMORY;
    }
    t->context = c;
    c->references++;
    t->server = server;
    enum status s = alpns_copy(t, alpns);
    if (s == OK && !ssl_setup(c, t)) {
        s = STATUS_NO_MEMORY;
    }
    ERR_clear_error();
    if (s != OK) {
        tls_free(t);
        return s;
    }
    *out_t = t;
    return OK;
}

void tls_free(struct tls *t)
{
    if (t != NULL) {
        SSL_free(t->ssl);
        tls_context_free(t->context);
        free(t);
    }
}

static enum status end(struct tls *t, enum status s, const char *text)
{
    t->ended = s;
    t->ready = false;
    snprintf(t->error_text, sizeof(t->error_text), "%s", text);
    return s;
}

/* Ends the session, and translates the reason of OpenSSL into words for people. */
static enum status end_by_library(struct tls *t)
{
    unsigned long code = ERR_peek_error();
    int reason = ERR_GET_REASON(code);
    long verify = SSL_get_verify_result(t->ssl);
    char text[256];
    if (t->out_status != OK) {
        return end(t, t->out_status, "output buffer is full");
    }
    if (t->refusal != NULL) {
        return end(t, STATUS_TLS, t->refusal);
    }
    if (reason == SSL_R_CERTIFICATE_VERIFY_FAILED && verify != X509_V_OK) {
        return end(t, STATUS_TLS, X509_verify_cert_error_string(verify));
    }
    if (reason >= SSL_AD_REASON_OFFSET && reason < SSL_AD_REASON_OFFSET + 256) {
        snprintf(text, sizeof(text), "the other side refused: %s",
                 SSL_alert_desc_string_long(reason - SSL_AD_REASON_OFFSET));
        return end(t, STATUS_TLS, text);
    }
    return end(t, STATUS_TLS, code != 0 ? last_reason() : "the session broke off");
}

static enum status handshake(struct tls *t)
{
    int rc = SSL_do_handshake(t->ssl);
    if (rc != 1) {
        int why = SSL_get_error(t->ssl, rc);
        return why == SSL_ERROR_WANT_READ ? STATUS_BUSY : end_by_library(t);
    }
    const unsigned char *name;
    unsigned size;
    SSL_get0_alpn_selected(t->ssl, &name, &size);
    if (size == 0 || size >= sizeof(t->alpn)) {
        return end(t, STATUS_TLS, "the other side chose no protocol (ALPN)");
    }
    memcpy(t->alpn, name, size);
    t->alpn[size] = '\0';
    if (SSL_get_verify_result(t->ssl) != X509_V_OK || t->peer.kind == TLS_NOBODY) {
        return end(t, STATUS_TLS, "the other side showed no valid certificate");
    }
    if (tls_revoked(t, t->refusal_text)) { /* the list has grown since the certificate came */
        return end(t, STATUS_TLS, t->refusal_text);
    }
    t->ready = true;
    return OK;
}

static enum status read_all(struct tls *t, struct buffer *plain)
{
    for (;;) {
        uint8_t *at;
        enum status s = buffer_reserve(plain, RECORD_PLAIN_MAX, &at);
        if (s != OK) {
            return end(t, s, "input buffer is full");
        }
        size_t n = 0;
        int rc = SSL_read_ex(t->ssl, at, RECORD_PLAIN_MAX, &n);
        if (rc == 1) {
            plain->size += n;
            continue;
        }
        switch (SSL_get_error(t->ssl, rc)) {
            case SSL_ERROR_WANT_READ:
                return OK;
            case SSL_ERROR_ZERO_RETURN:
                return end(t, STATUS_CLOSED, "closed by the other side");
            default:
                return end_by_library(t);
        }
    }
}

enum status tls_receive(struct tls *t, const uint8_t *data, size_t size, struct buffer *plain,
                        struct buffer *cipher)
{
    if (t->ended != OK) {
        return t->ended;
    }
    ERR_clear_error();
    t->in = data;
    t->in_size = size;
    t->out = cipher;
    t->out_status = OK;
    enum status s = t->ready ? OK : handshake(t);
    if (s == OK) {
        s = read_all(t, plain);
    }
    t->in = NULL;
    t->in_size = 0;
    t->out = NULL;
    ERR_clear_error();
    return s == STATUS_BUSY ? OK : s;
}

enum status tls_send(struct tls *t, const uint8_t *data, size_t size, struct buffer *cipher)
{
    if (t->ended != OK) {
        return t->ended;
    }
    if (!t->ready) {
        return STATUS_BUSY;
    }
    if (size == 0) {
        return OK;
    }
    enum status s =
        buffer_reserve(cipher, size + (size / RECORD_PLAIN_MAX + 1) * RECORD_OVERHEAD_MAX, NULL);
    if (s != OK) {
        return s;
    }
    ERR_clear_error();
    t->out = cipher;
    t->out_status = OK;
    size_t written = 0;
    if (SSL_write_ex(t->ssl, data, size, &written) != 1) {
        s = end_by_library(t);
    } else {
        must(written == size);
    }
    t->out = NULL;
    ERR_clear_error();
    return s;
}

bool tls_ready(const struct tls *t)
{
    return t->ready;
}

const char *tls_alpn(const struct tls *t)
{
    return t->alpn;
}

const struct tls_identity *tls_peer(const struct tls *t)
{
    return &t->peer;
}

bool tls_outdated(const struct tls *t, const struct tls_context *now)
{
    return now->identity.renewed && t->context->identity.issued_ms < now->identity.issued_ms;
}

bool tls_revoked(const struct tls *t, char out_text[TLS_REVOKED_TEXT_SIZE])
{
    const X509 *x = SSL_get0_peer_certificate(t->ssl);
    return x != NULL && is_revoked(t->context, &t->peer, out_text);
}

bool tls_expired(const struct tls *t, uint64_t wall_ms)
{
    return t->ready && wall_ms >= t->peer.expires_ms;
}

const char *tls_error_text(const struct tls *t)
{
    return t->error_text;
}
