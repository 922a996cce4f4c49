/* A TLS client for a server that is no part of the cluster, such as a Dovecot. It works on the
 * caller's socket, which does not block. BUSY means: wait for input, and call again. */
#ifndef MQ_PROTO_TLS_FOREIGN_H
#define MQ_PROTO_TLS_FOREIGN_H

#include "base/status.h"

struct ssl_st;

/* The server's certificate must have this name, and come from a CA in ca_file (PEM). NULL: that
 * file cannot be read. fd stays the caller's. */
struct ssl_st *tls_foreign_new(int fd, const char *ca_file, const char *name);
void tls_foreign_free(struct ssl_st *t);
/* OK, BUSY, or CLOSED; then *out_why is a literal. */
enum status tls_foreign_connect(struct ssl_st *t, const char **out_why);
/* OK, BUSY or CLOSED. */
enum status tls_foreign_read(struct ssl_st *t, char *out_byte);
/* For a text that the kernel takes at once. A failure shows at the next read. */
void tls_foreign_write(struct ssl_st *t, const char *text);

#endif
