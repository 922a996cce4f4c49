#include "proto/tls_foreign.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <string.h>

#include "proto/tls_key_file.h"

#define CHAIN_BYTES_MAX 16384 /* of a client */

struct ssl_st *tls_foreign_new(int fd, const char *ca_file, const char *name)
{
    SSL *t = NULL;
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    if (context != NULL && SSL_CTX_load_verify_file(context, ca_file) == 1) {
        SSL_CTX_set_verify(context, SSL_VERIFY_PEER, NULL);
        t = SSL_new(context);
    }
    SSL_CTX_free(context);
    if (t != NULL && (SSL_set1_host(t, name) != 1 || SSL_set_fd(t, fd) != 1)) {
        SSL_free(t);
        t = NULL;
    }
    ERR_clear_error();
    return t;
}

void tls_foreign_free(struct ssl_st *t)
{
    SSL_free(t);
}

static enum status status_of(const SSL *t, int result)
{
    int error = SSL_get_error(t, result);
    ERR_clear_error();
    return result > 0 ? OK : error == SSL_ERROR_WANT_READ ? STATUS_BUSY : STATUS_CLOSED;
}

enum status tls_foreign_connect(struct ssl_st *t, const char **out_why)
{
    enum status s = status_of(t, SSL_connect(t));
    long why = SSL_get_verify_result(t);
    *out_why =
        why != X509_V_OK ? X509_verify_cert_error_string(why) : "the TLS handshake has failed";
    return s;
}

enum status tls_foreign_read(struct ssl_st *t, char *out_byte)
{
    return status_of(t, SSL_read(t, out_byte, 1));
}

void tls_foreign_write(struct ssl_st *t, const char *text)
{
    (void)status_of(t, SSL_write(t, text, (int)strlen(text)));
}

/* ---- the server ---- */

static enum status use_key(SSL_CTX *server, const char *path, struct error *e)
{
    FILE *file;
    if (tls_key_open(path, &file, e) != OK) {
        return e->status;
    }
    EVP_PKEY *key = PEM_read_PrivateKey(file, NULL, NULL, "");
    bool fits = key != NULL && SSL_CTX_use_PrivateKey(server, key) == 1 &&
                SSL_CTX_check_private_key(server) == 1;
    EVP_PKEY_free(key);
    (void)fclose(file);
    return fits ? OK : error_set(e, STATUS_TLS, "%s is not the key of this certificate", path);
}

enum status tls_foreign_server_new(const char *certificate, const char *key, const char *client_ca,
                                   struct ssl_ctx_st **out_server, struct error *e)
{
    SSL_CTX *server = SSL_CTX_new(TLS_server_method());
    enum status s =
        server != NULL && SSL_CTX_use_certificate_chain_file(server, certificate) == 1
            ? use_key(server, key, e)
            : error_set(e, STATUS_TLS, "%s cannot be read as a certificate", certificate);
    if (s == OK && client_ca[0] != '\0' && SSL_CTX_load_verify_file(server, client_ca) != 1) {
        s = error_set(e, STATUS_TLS, "%s cannot be read as a certificate", client_ca);
    }
    ERR_clear_error();
    if (s != OK) {
        SSL_CTX_free(server);
        return s;
    }
    (void)SSL_CTX_set_min_proto_version(server, TLS1_2_VERSION);
    SSL_CTX_set_verify(server, client_ca[0] != '\0' ? SSL_VERIFY_PEER : SSL_VERIFY_NONE, NULL);
    /* A stranger must not make us keep much memory. */
    (void)SSL_CTX_set_options(server, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_TICKET);
    (void)SSL_CTX_set_num_tickets(server, 0);
    (void)SSL_CTX_set_session_cache_mode(server, SSL_SESS_CACHE_OFF);
    (void)SSL_CTX_set_mode(server, SSL_MODE_RELEASE_BUFFERS);
    (void)SSL_CTX_set_max_cert_list(server, CHAIN_BYTES_MAX);
    *out_server = server;
    return OK;
}

void tls_foreign_server_free(struct ssl_ctx_st *server)
{
    SSL_CTX_free(server);
}

struct ssl_st *tls_foreign_accept(struct ssl_ctx_st *server)
{
    return SSL_new(server);
}

bool tls_foreign_is_certified(const struct ssl_st *t)
{
    return SSL_get0_peer_certificate(t) != NULL && SSL_get_verify_result(t) == X509_V_OK;
}
