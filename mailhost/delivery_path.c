/* A transport is SERVICE or SERVICE:NEXTHOP. See transport(5) and lmtp(8). */
#include "mailhost/delivery_path.h"

#include <stdio.h>
#include <string.h>

#include "base/text.h"

enum {
    VIRTUAL_DOMAINS,
    VIRTUAL_TRANSPORT,
    LOCAL_DOMAINS,
    LOCAL_TRANSPORT,
    MAILBOX_TRANSPORT,
    MAILBOX_COMMAND,
    HOME_MAILBOX,
    RELAY_TRANSPORT,
    DEFAULT_TRANSPORT,
    FALLBACK_TRANSPORT
};

const char *const delivery_settings[DELIVERY_SETTINGS] = {
    "virtual_mailbox_domains", "virtual_transport", "mydestination", "local_transport",
    "mailbox_transport",       "mailbox_command",   "home_mailbox",  "relay_transport",
    "default_transport",       "fallback_transport"};

enum way { WAY_OTHER, WAY_BY_MAP, WAY_ROUND_MAP };

void delivery_path_take(struct delivery_path *p, const char *line)
{
    char name[64], second[16], command[16];
    int words = sscanf(line, "%63s %15s %*s %*s %*s %*s %*s %15s", name, second, command);
    if (words >= 2 && strcmp(second, "=") == 0) {
        const char *value = strchr(line, '=') + 1;
        for (unsigned i = 0; i < DELIVERY_SETTINGS; i++) {
            if (strcmp(name, delivery_settings[i]) == 0) {
                snprintf(p->values[i], DELIVERY_TEXT_MAX, "%s", value + strspn(value, " "));
            }
        }
    } else if (words == 3 && (strcmp(command, "lmtp") == 0 || strcmp(command, "pipe") == 0)) {
        char *names = command[0] == 'l' ? p->lmtp : p->pipes;
        text_format(names + strlen(names), sizeof(p->lmtp) - strlen(names), " %s:", name);
    }
}

static bool has_service(const char *names, const char *transport)
{
    char word[DELIVERY_TEXT_MAX + 2];
    snprintf(word, sizeof(word), " %.*s:", (int)strcspn(transport, ":"), transport);
    return strstr(names, word) != NULL;
}

/* Dovecot dials the port at which it was called. And it defers mail that another mail host sends
 * for a user of that host, because it takes that for a circle. */
static bool is_good_host(const char *hop, const struct feed_config *c)
{
    char host[DELIVERY_TEXT_MAX];
    bool brackets = hop[0] == '[';
    size_t n = strcspn(hop + brackets, brackets ? "]" : ":");
    const char *port = hop + brackets + n + (brackets && hop[1 + n] == ']');
    snprintf(host, sizeof(host), "%.*s", (int)n, hop + brackets);
    const struct route_host *own = feed_config_route(c, c->store);
    for (const struct route_host *h = c->routes; h < c->routes + c->routes_n; h++) {
        if (h != own && (strcmp(host, h->address) == 0 ||
                         (strcmp(host, h->name) == 0 && strcmp(host, own->name) != 0))) {
            return false;
        }
    }
    return n > 0 && (port[0] == '\0' || strcmp(port, ":24") == 0);
}

/* Dovecot 2.3 crashes when it has to be the proxy for a client at its unix socket. */
static enum way way_of(const struct delivery_path *p, unsigned setting, const struct feed_config *c,
                       uint32_t version)
{
    const char *transport = p->values[setting], *hop = transport + strcspn(transport, ":");
    hop += hop[0] == ':';
    if (!has_service(p->lmtp, transport)) {
        return has_service(p->pipes, transport) ? WAY_ROUND_MAP : WAY_OTHER;
    }
    bool good = strncmp(hop, "unix:", 5) == 0
                    ? version != 203
                    : is_good_host(hop + (strncmp(hop, "inet:", 5) == 0 ? 5 : 0), c);
    return good ? WAY_BY_MAP : WAY_ROUND_MAP;
}

static bool is_set(const struct delivery_path *p, unsigned setting)
{
    return p->values[setting][0] != '\0';
}

const char *delivery_path_fault(const struct delivery_path *p, const struct feed_config *c,
                                uint32_t version)
{
    bool has_way = is_set(p, VIRTUAL_DOMAINS);
    if (has_way && way_of(p, VIRTUAL_TRANSPORT, c, version) != WAY_BY_MAP) {
        return delivery_settings[VIRTUAL_TRANSPORT];
    }
    for (unsigned i = RELAY_TRANSPORT; i <= FALLBACK_TRANSPORT; i++) {
        enum way way = way_of(p, i, c, version);
        has_way = has_way || (way == WAY_BY_MAP && i != FALLBACK_TRANSPORT);
        if (way == WAY_ROUND_MAP) {
            return delivery_settings[i];
        }
    }
    /* Beside another way, a plain local(8) only keeps the mail of cron in /var/mail. */
    bool is_local = strncmp(p->values[LOCAL_TRANSPORT], "local:", 6) == 0 ||
                    strcmp(p->values[LOCAL_TRANSPORT], "local") == 0;
    unsigned local = is_local ? MAILBOX_TRANSPORT : LOCAL_TRANSPORT;
    enum way way = way_of(p, local, c, version);
    bool stores = !has_way || way == WAY_ROUND_MAP ||
                  (is_local && (is_set(p, MAILBOX_COMMAND) || is_set(p, HOME_MAILBOX))) ||
                  strncmp(p->values[local], "virtual", 7) == 0;
    return is_set(p, LOCAL_DOMAINS) && stores && way != WAY_BY_MAP ? delivery_settings[local]
                                                                   : NULL;
}
