#include "base/allow_list.h"

#include <arpa/inet.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define OF_DOMAINS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789.-"

struct network {
    int family;
    unsigned long bits;
    uint8_t address[16];
};

static bool read_network(const char *text, struct network *out)
{
    char address[INET6_ADDRSTRLEN], *end = NULL;
    size_t n = strcspn(text, "/");
    snprintf(address, sizeof(address), "%.*s", (int)n, text);
    out->family = strchr(address, ':') != NULL ? AF_INET6 : AF_INET;
    unsigned long all = out->family == AF_INET6 ? 128 : 32;
    out->bits = text[n] == '/' ? strtoul(text + n + 1, &end, 10) : all;
    return n < sizeof(address) && inet_pton(out->family, address, out->address) == 1 &&
           out->bits <= all && (end == NULL || (end > text + n + 1 && *end == '\0'));
}

static bool contains(const struct network *net, const struct network *host)
{
    size_t whole = net->bits / 8, rest = net->bits % 8;
    return net->family == host->family && memcmp(net->address, host->address, whole) == 0 &&
           (rest == 0 || (net->address[whole] ^ host->address[whole]) >> (8 - rest) == 0);
}

static const char *domain_of(const char *address)
{
    const char *at = strrchr(address, '@');
    return at != NULL ? at + 1 : address;
}

/* No top-level domain is a number, so a mistyped address does not pass for a domain. */
bool allow_list_takes(const char *item)
{
    struct network net;
    const char *domain = domain_of(item), *top = strrchr(domain, '.');
    return read_network(item, &net) ||
           (strlen(item) < ALLOW_ITEM_SIZE && strpbrk(item, " \t*") == NULL && item[0] != '@' &&
            domain[strspn(domain, OF_DOMAINS)] == '\0' && domain[0] != '.' && top != NULL &&
            top[1 + strspn(top + 1, "0123456789")] != '\0');
}

bool allow_list_has(const char *list, const char *client, const char *sender)
{
    char item[ALLOW_ITEM_SIZE];
    struct network host, net;
    bool has_address = read_network(client, &host), has = false;
    for (size_t n; !has && (n = strcspn(list += strspn(list, " "), " ")) > 0; list += n) {
        snprintf(item, sizeof(item), "%.*s", (int)n, list);
        has = read_network(item, &net)
                  ? has_address && contains(&net, &host)
                  : strcasecmp(item, strchr(item, '@') != NULL ? sender : domain_of(sender)) == 0;
    }
    return has;
}
