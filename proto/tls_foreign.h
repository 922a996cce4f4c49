/* TLS with programs that are no part of the cluster.
 *
 * The client is for a server such as Dovecot. It works on the caller's socket, which does not
 * block. BUSY means: wait for input, and call again. The server is for browsers and Prometheus. */
#ifndef MQ_PROTO_TLS_FOREIGN_H
#define MQ_PROTO_TLS_FOREIGN_H

#include <stdbool.h>

#include "base/error.h"

struct ssl_ctx_st;
struct ssl_st;

/* The server's certificate must have this name, and come from a CA in ca_file (PEM). NULL: that
 * file cannot be read. fd stays the caller's. */
struct ssl_st *tls_foreign_new(int fd, const char *ca_file, const char *name);
void tls_foreign_free(struct ssl_st *t);
/* OK, BUSY, or CLOSED; then *out_why is a literal. */
enum status tls_foreign_connect(struct ssl_st *t, const char **out_why);
/* OK, BUSY or CLOSED. */
enum status tls_foreign_read(struct ssl_st *t, char *out_byte);
/* The text must be so short that the kernel takes it at once. A failure shows at the next read. */
void tls_foreign_write(struct ssl_st *t, const char *text);

/* Reads PEM files. client_ca: empty, or the CA whose certificates clients may show. Fails with TLS,
 * or as tls_key_open(). */
enum status tls_foreign_server_new(const char *certificate, const char *key, const char *client_ca,
                                   struct ssl_ctx_st **out_server, struct error *e);
void tls_foreign_server_free(struct ssl_ctx_st *server);
/* For one connection; NULL without memory. */
struct ssl_st *tls_foreign_accept(struct ssl_ctx_st *server);
/* True if the client has shown a certificate of client_ca. */
bool tls_foreign_is_certified(const struct ssl_st *t);

#endif
