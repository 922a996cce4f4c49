/* TLS 1.3 over memory: bytes in, bytes out, no sockets.
 *
 * Both sides always show a certificate of the cluster's CA. The certificate names its holder as a
 * URI in the SAN: mq://node/NAME, mq://host/NAME or mq://operator/NAME?role=admin. ALPN tells which
 * protocol follows: peer, client, snapshot or mail. There is no session resumption, no
 * renegotiation and no early data.
 *
 * All sessions of a loop share a context. A session is a handle; the connection that made it owns
 * it. */
#ifndef MQ_PROTO_TLS_H
#define MQ_PROTO_TLS_H

#include <stdbool.h>

#include "base/buffer.h"
#include "base/error.h"
#include "base/identity.h"

#define ALPN_PEER     "mailquorum-peer/1"
#define ALPN_CLIENT   "mailquorum-client/1"
#define ALPN_SNAPSHOT "mailquorum-snapshot/1"
#define ALPN_MAIL     "mailquorum-mail/2" /* between the feeds of two mail hosts */

enum tls_identity_kind { TLS_NOBODY = 0, TLS_NODE, TLS_HOST, TLS_OPERATOR };
struct tls_identity {
    enum tls_identity_kind kind;
    char name[NAME_MAX_BYTES + 1];
    char role[16];                  /* operators: viewer | operator | admin; nodes: witness | "" */
    char site[NAME_MAX_BYTES + 1];  /* hosts: where it stands */
    char store[NAME_MAX_BYTES + 1]; /* hosts: the mail store that it serves */
    uint64_t expires_ms;            /* Unix time of notAfter */
    uint64_t issued_ms;             /* Unix time of notBefore */
    bool renewed;                   /* by `cert renew`: its first use revokes the older ones */
    char serial[41];                /* hex, as openssl prints it */
};

/* Reads the URI of the SAN, and writes it. Pure.
 *
 *     mq://node/NAME   mq://node/NAME?role=witness
 *     mq://host/NAME?site=SITE&store=STORE   mq://operator/NAME?role=ROLE
 *
 * Names are [a-z0-9.-], 1 to NAME_MAX_BYTES. Any other form is false or INVALID. An operator
 * without a role is a viewer. A host without site and store speaks for no store. expires_ms and
 * serial do not change. */
bool tls_identity_parse(const char *uri, size_t size, struct tls_identity *out_identity);
#define TLS_URI_MAX 256
enum status tls_identity_format(const struct tls_identity *identity, char uri[TLS_URI_MAX]);
const char *tls_identity_kind_name(enum tls_identity_kind kind);
enum tls_identity_kind tls_identity_kind_of(const char *name); /* TLS_NOBODY: there is none */
#define TLS_RENEWED "renewed" /* the OU of such a subject. Release 1.0.0 refuses an unknown URI */
#define TLS_WITNESS "witness"
bool tls_identity_is_witness(const struct tls_identity *i);
/* Reads the identity from a PEM file. It checks no signature. Errors: NOT_FOUND, PERMISSION or
 * INVALID. */
enum status tls_identity_read(const char *file, struct tls_identity *out_i, struct error *e);
/* The author of a command (proto/batch.h) as text: "operator/li serial=5A0F", or "-" for the leader
 * itself. */
struct author;
#define AUTHOR_TEXT_SIZE 128
const char *author_format(const struct author *a, char text[AUTHOR_TEXT_SIZE]);

struct tls_context;
/* Reads PEM files. Refuses certificates that are expired or not yet valid, and a key that does not
 * match. PERMISSION when group or others may read the key file. Also NOT_FOUND, INVALID, TLS,
 * NO_MEMORY or INTERNAL. */
enum status tls_context_new(const char *ca_file, const char *certificate_file, const char *key_file,
                            struct tls_context **out_c, struct error *e);
/* Sessions hold a reference, so the memory stays until the last of them is freed. */
void tls_context_free(struct tls_context *c);
/* From now on all sessions of this context refuse the certificates on the list. The list is
 * borrowed. Its owner may add to it at any time, and must then end the sessions that
 * tls_revoked() finds. TLS when our own certificate is on the list. */
struct revoked;
enum status tls_context_revoke(struct tls_context *c, const struct revoked *list, struct error *e);
/* Our own name, as our certificate has it. */
const struct tls_identity *tls_context_identity(const struct tls_context *c);

struct tls;
/* alpns ends with NULL and is copied. A client offers only the first. A server accepts any of them,
 * and refuses a client that offers none. A client accepts only the certificate of a node, or
 * with ALPN_MAIL that of a mail host; the caller must compare the name (tls_peer). Errors: INVALID
 * or NO_MEMORY. */
#define TLS_ALPNS_MAX 4
enum status tls_new(struct tls_context *c, bool server, const char *const *alpns,
                    struct tls **out_t);
void tls_free(struct tls *t);
/* Takes ciphertext from the socket. Appends plaintext to `plain`, and ciphertext for the other side
 * to `cipher`. Send `cipher` also after a failure, because it has the alert. To begin, a client
 * calls this once with size 0.
 *
 * CLOSED on a clean end, TLS on a failure (tls_error_text). In TLS 1.3 a client is ready before the
 * server has checked its certificate. So a refusal may arrive as TLS from a later call. TOO_BIG or
 * NO_MEMORY when a buffer can't grow. */
enum status tls_receive(struct tls *t, const uint8_t *data, size_t size, struct buffer *plain,
                        struct buffer *cipher);
/* Encrypts plaintext and appends it to `cipher`, in records of up to 16 KiB. Each call makes at
 * least one record, so send many small frames in one call. BUSY before the handshake is done. Also
 * TLS, TOO_BIG or NO_MEMORY. */
enum status tls_send(struct tls *t, const uint8_t *data, size_t size, struct buffer *cipher);
bool tls_ready(const struct tls *t); /* handshake done, peer verified */
const char *tls_alpn(const struct tls *t);
const struct tls_identity *tls_peer(const struct tls *t);
/* True when the certificate of the other side is on the list now. out_text says which one. */
#define TLS_REVOKED_TEXT_SIZE 160
bool tls_revoked(const struct tls *t, char out_text[TLS_REVOKED_TEXT_SIZE]);
/* True when `now` has a renewal of the certificate with which we began this session. */
bool tls_outdated(const struct tls *t, const struct tls_context *now);
/* True when the certificate of the other side has ended since the handshake. wall_ms: Unix time. */
bool tls_expired(const struct tls *t, uint64_t wall_ms);
const char *tls_error_text(const struct tls *t); /* "certificate has expired", ... */

#endif
