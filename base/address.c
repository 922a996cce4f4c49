#include "base/address.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/identity.h"

#define PORT_DIGITS         5u
#define HOST_NAME_BYTES_MAX 100u

bool address_split(const char *address, char *out_host, size_t host_size, char *out_port,
                   size_t port_size)
{
    const char *colon = strrchr(address, ':');
    if (colon == NULL) {
        return false;
    }
    const char *host = address;
    size_t host_n = (size_t)(colon - address);
    size_t port_n = strlen(colon + 1);
    bool brackets = host_n >= 2 && host[0] == '[' && host[host_n - 1] == ']';
    if (brackets) {
        host++;
        host_n -= 2;
    }
    for (size_t i = 0; i < host_n; i++) {
        /* Brackets must surround an IPv6 address, and nothing else. */
        if (host[i] == '[' || host[i] == ']' || (host[i] == ':' && !brackets)) {
            return false;
        }
    }
    if (host_n == 0 || host_n >= host_size || port_n == 0 || port_n > PORT_DIGITS ||
        port_n >= port_size || strspn(colon + 1, "0123456789") != port_n) {
        return false;
    }
    unsigned long port = strtoul(colon + 1, NULL, 10);
    if (port == 0 || port > 65535) {
        return false;
    }
    memcpy(out_host, host, host_n);
    out_host[host_n] = '\0';
    memcpy(out_port, colon + 1, port_n + 1);
    return true;
}

const char *address_behind_name(const char *text)
{
    char host[160], port[8];
    const char *at = strchr(text, '@');
    bool valid = at != NULL && at != text && at - text <= NAME_MAX_BYTES &&
                 address_split(at + 1, host, sizeof(host), port, sizeof(port));
    return valid ? at + 1 : NULL;
}

bool address_is_host_name(const char *text)
{
    size_t n = strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._");
    return n > 0 && n <= HOST_NAME_BYTES_MAX && text[n] == '\0' && text[0] != '-';
}

bool address_is_own(const char *ipv4)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr = {inet_addr(ipv4)}};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    bool own = fd >= 0 && bind(fd, (struct sockaddr *)&at, sizeof(at)) == 0;
    close(fd);
    return own;
}
