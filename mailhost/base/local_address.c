#include "mailhost/base/local_address.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>
#include <sys/un.h>

#include "base/address.h"

#define PATH_BYTES_MAX (sizeof(((struct sockaddr_un *)0)->sun_path) - 1)

static bool parse_path(const char *path, struct sockaddr_un *out_a)
{
    size_t n = strlen(path);
    if (path[0] != '/' || n > PATH_BYTES_MAX) {
        return false;
    }
    out_a->sun_family = AF_UNIX;
    memcpy(out_a->sun_path, path, n + 1);
    return true;
}

static bool parse_port(const char *text, struct sockaddr_storage *out_a)
{
    struct sockaddr_in *v4 = (struct sockaddr_in *)out_a;
    struct sockaddr_in6 *v6 = (struct sockaddr_in6 *)out_a;
    char host[64], port[8];
    if (!address_split(text, host, sizeof(host), port, sizeof(port))) {
        return false;
    }
    in_port_t number = htons((uint16_t)strtoul(port, NULL, 10));
    if (text[0] == '[') {
        v6->sin6_family = AF_INET6;
        v6->sin6_port = number;
        return inet_pton(AF_INET6, host, &v6->sin6_addr) == 1 &&
               IN6_IS_ADDR_LOOPBACK(&v6->sin6_addr);
    }
    v4->sin_family = AF_INET;
    v4->sin_port = number;
    return inet_pton(AF_INET, host, &v4->sin_addr) == 1 && ntohl(v4->sin_addr.s_addr) >> 24 == 127;
}

enum status local_address_parse(const char *text, struct sockaddr_storage *out_a, struct error *e)
{
    memset(out_a, 0, sizeof(*out_a));
    if (strncmp(text, "unix:", 5) == 0 ? parse_path(text + 5, (struct sockaddr_un *)out_a)
                                       : parse_port(text, out_a)) {
        return OK;
    }
    return error_set(e, STATUS_INVALID,
                     "'%s' is neither a loopback address with a port (127.0.0.1:PORT or "
                     "[::1]:PORT) nor unix:/PATH of at most %u bytes",
                     text, (unsigned)PATH_BYTES_MAX);
}
