/* Who may read the console: at a loopback address everybody, and elsewhere only a client with the
 * password (RFC 7617) or with a certificate, over TLS. */
#ifndef MQ_CTL_SERVE_ACCESS_H
#define MQ_CTL_SERVE_ACCESS_H

#include <sys/socket.h>

#include "ctl/client/ctl_config.h"

#define ACCESS_PASSWORD_BYTES_MIN 16u /* nothing slows down a client that guesses */
#define ACCESS_PASSWORD_SIZE      256u

struct access {
    struct sockaddr_storage address;
    int address_size;
    struct ssl_ctx_st *tls;              /* NULL: plain HTTP */
    char password[ACCESS_PASSWORD_SIZE]; /* empty: there is none; filled up with NULs */
    bool is_open;                        /* it asks for neither */
};

/* Reads the files of [serve]. Fails with INVALID, or as tls_foreign_server_new(). */
enum status access_init(struct access *a, const struct ctl_config *config, struct error *e);
void access_deinit(struct access *a);

enum access_verdict { ACCESS_GRANTED, ACCESS_UNKNOWN_CLIENT, ACCESS_FOREIGN_HOST };
/* host, authorization: the headers of a request, or NULL. Pure. */
enum access_verdict access_judge(const struct access *a, const char *host,
                                 const char *authorization, bool certified);

#endif
