#include "proto/tls_foreign.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <string.h>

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
