/* Who may read the console: only a client with the password (RFC 7617) or with a certificate.
 *
 * If the file sets neither, the console listens only at a loopback address. Its password is then
 * the SHA-256 of its key file, because a reader of that file could ask the nodes anyway. Only then
 * the metrics need no password. They have no name of a user or a folder. */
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
    bool is_default;                     /* the file sets neither a password nor a CA */
};

/* Reads the files of [serve]. Fails with INVALID, or as tls_foreign_server_new(). */
enum status access_init(struct access *a, const struct ctl_config *config, struct error *e);
void access_deinit(struct access *a);

enum access_verdict { ACCESS_GRANTED, ACCESS_UNKNOWN_CLIENT, ACCESS_FOREIGN_HOST };
/* host, authorization: the headers of a request, or NULL. Pure. */
enum access_verdict access_judge(const struct access *a, const char *host,
                                 const char *authorization, bool certified, bool for_metrics);

#endif
