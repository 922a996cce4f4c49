#include "ctl/serve/access.h"

#include <arpa/inet.h>
#include <event2/util.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/address.h"
#include "base/disk.h"
#include "ctl/output/screen.h"
#include "proto/tls_digest.h"
#include "proto/tls_foreign.h"
#include "proto/tls_key_file.h"

static bool is_loopback(const struct sockaddr_storage *a)
{
    return a->ss_family == AF_INET
               ? ntohl(((const struct sockaddr_in *)a)->sin_addr.s_addr) >> 24 == IN_LOOPBACKNET
               : IN6_IS_ADDR_LOOPBACK(&((const struct sockaddr_in6 *)a)->sin6_addr);
}

static enum status read_password(struct access *a, const char *path, struct error *e)
{
    char line[ACCESS_PASSWORD_SIZE] = "";
    FILE *f;
    if (tls_key_open(path, &f, e) != OK) {
        return e->status;
    }
    size_t n = fgets(line, sizeof(line), f) != NULL ? strcspn(line, "\r\n") : 0;
    (void)fclose(f);
    memcpy(a->password, line, n);
    return n >= ACCESS_PASSWORD_BYTES_MIN && n < sizeof(line) - 1
               ? OK
               : error_set(e, STATUS_INVALID,
                           "%s: the password must have %u to 254 characters. To make one: openssl "
                           "rand -base64 24",
                           path, ACCESS_PASSWORD_BYTES_MIN);
}

static enum status derive_password(struct access *a, const char *key_file, struct error *e)
{
    uint8_t *key = NULL, sum[TLS_SHA256_SIZE];
    size_t size;
    enum status s = disk_read_file(&disk_posix, key_file, &key, &size);
    s = s != OK || tls_digest_sha256((struct bytes){key, size}, sum) ? s : STATUS_INTERNAL;
    free(key);
    if (s != OK) {
        return error_set(e, s, "%s gives no password: %s", key_file, status_text(s));
    }
    hex_format((struct bytes){sum, sizeof(sum)}, a->password, sizeof(a->password));
    return OK;
}

/* The cluster's CA has also signed the witness, the mail hosts, and revoked certificates. */
static bool has_cluster_ca(const struct ctl_config *c)
{
    uint8_t *ours = NULL, *theirs = NULL;
    size_t size;
    bool has = disk_read_file(&disk_posix, c->ca, &ours, &size) == OK &&
               disk_read_file(&disk_posix, c->serve.client_ca, &theirs, &size) == OK &&
               strstr((char *)theirs, (char *)ours) != NULL;
    free(ours);
    free(theirs);
    return has;
}

enum status access_init(struct access *a, const struct ctl_config *config, struct error *e)
{
    const struct serve_config *c = &config->serve;
    char host[sizeof(c->listen)], port[8];
    bool has_tls = c->certificate[0] != '\0', certifies = c->client_ca[0] != '\0';
    *a = (struct access){.address_size = sizeof(a->address),
                         .is_default = c->password_file[0] == '\0' && !certifies};
    if (!address_split(c->listen, host, sizeof(host), port, sizeof(port)) ||
        evutil_parse_sockaddr_port(c->listen, (struct sockaddr *)&a->address, &a->address_size) !=
            0) {
        return error_set(e, STATUS_INVALID,
                         "[serve] listen: %s is no IP address with a port, such as 127.0.0.1:7480",
                         c->listen);
    }
    if (has_tls != (c->key[0] != '\0') || (certifies && !has_tls)) {
        return error_set(e, STATUS_INVALID, "TLS needs both [serve] certificate and [serve] key");
    }
    if (!is_loopback(&a->address) && (!has_tls || a->is_default)) {
        return error_set(
            e, STATUS_INVALID,
            "other machines can reach %s, and the console shows the names of users. So "
            "set certificate and key in [serve], and password_file or client_ca",
            c->listen);
    }
    if (certifies && has_cluster_ca(config)) {
        return error_set(
            e, STATUS_INVALID,
            "[serve] client_ca must not be the cluster's CA, because each node and each "
            "mail host could then read the console. Use another CA, or a password");
    }
    enum status s = a->is_default                 ? derive_password(a, config->key, e)
                    : c->password_file[0] != '\0' ? read_password(a, c->password_file, e)
                                                  : OK;
    return s == OK && has_tls
               ? tls_foreign_server_new(c->certificate, c->key, c->client_ca, &a->tls, e)
               : s;
}

void access_deinit(struct access *a)
{
    tls_foreign_server_free(a->tls);
    explicit_bzero(a, sizeof(*a));
}

/* RFC 4648. It stops at the first other character. */
static void decode_base64(const char *text, char *out, size_t size)
{
    static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    unsigned bits = 0, bits_n = 0;
    const char *digit;
    for (size_t n = 0;
         *text != '\0' && (digit = strchr(digits, *text++)) != NULL && n + 1 < size;) {
        bits = (bits << 6 | (unsigned)(digit - digits)) & 0xffff;
        bits_n += 6;
        if (bits_n >= 8) {
            bits_n -= 8;
            out[n++] = (char)(bits >> bits_n);
        }
    }
}

/* Any name of a user will do. The time does not tell how much of the password is right. */
static bool has_password(const struct access *a, const char *authorization)
{
    char plain[3 * ACCESS_PASSWORD_SIZE] = {0};
    unsigned differs = a->password[0] == '\0';
    if (authorization == NULL || strncasecmp(authorization, "Basic ", 6) != 0) {
        return false;
    }
    decode_base64(authorization + 6, plain, 2 * ACCESS_PASSWORD_SIZE);
    const char *given = plain + strcspn(plain, ":") + 1;
    for (size_t i = 0; i < sizeof(a->password); i++) {
        differs |= (uint8_t)(given[i] ^ a->password[i]);
    }
    return differs == 0;
}

/* A foreign web page can point its own name at 127.0.0.1, and would then read the metrics. */
static bool is_own_host(const char *header)
{
    char host[128], port[8];
    struct in6_addr address;
    if (!address_split(header, host, sizeof(host), port, sizeof(port))) {
        snprintf(host, sizeof(host), "%s", header);
    }
    return strcasecmp(host, "localhost") == 0 || inet_pton(AF_INET, host, &address) == 1 ||
           inet_pton(AF_INET6, host, &address) == 1;
}

enum access_verdict access_judge(const struct access *a, const char *host,
                                 const char *authorization, bool certified, bool for_metrics)
{
    if (a->is_default && host != NULL && !is_own_host(host)) {
        return ACCESS_FOREIGN_HOST;
    }
    return (a->is_default && for_metrics) || certified || has_password(a, authorization)
               ? ACCESS_GRANTED
               : ACCESS_UNKNOWN_CLIENT;
}
