#include "mailhost/dovecot/route_settings.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/text.h"

const char *const route_protocols[ROUTE_PROTOCOLS] = {"imap", "pop3", "sieve", "submission",
                                                      "lmtp"};

/* NULL: the text begins otherwise. */
static const char *behind(const char *text, const char *start)
{
    return text != NULL && strncmp(text, start, strlen(start)) == 0 ? text + strlen(start) : NULL;
}

/* Copies the next word of a list. false: there is none. */
static bool next_word(const char **list, char out[NAME_MAX_BYTES + 1])
{
    *list += strspn(*list, " ,[]");
    size_t n = strcspn(*list, " ,[]");
    snprintf(out, NAME_MAX_BYTES + 1, "%.*s", (int)n, *list);
    *list += n;
    return n > 0;
}

static void take_mechanisms(struct route_settings *s, const char *list)
{
    char word[NAME_MAX_BYTES + 1];
    while (next_word(&list, word)) {
        word[strcspn(word, "=")] = '\0';
        if (strcasecmp(word, "plain") != 0 && strcasecmp(word, "login") != 0) {
            memcpy(s->mechanism, word, sizeof(word));
        }
    }
}

/* Dovecot asks the passdbs of a protocol before all others, in the order of the files. */
static void take_passdb(struct route_settings *s, const char *path, bool opens)
{
    for (unsigned i = 0; i < ROUTE_PROTOCOLS; i++) {
        const char *rest =
            behind(behind(behind(path, "protocol/"), route_protocols[i]), "/passdb/");
        if (rest != NULL) {
            const char *slash = strchr(rest, '/');
            s->protocols[i].passdbs +=
                opens && (slash == NULL || behind(slash, "/driver=") != NULL);
            s->protocols[i].ours_first |=
                s->protocols[i].passdbs == 1 && (behind(rest, ROUTE_OWN_NAME "-") != NULL ||
                                                 behind(rest, "name=" ROUTE_OWN_NAME "-") != NULL);
        }
    }
}

static void take_listener(struct route_settings *s, const char *path, const char *key,
                          const char *value)
{
    const char *name = behind(path, "service/lmtp/inet_listener/");
    if (name == NULL || behind(name, ROUTE_OWN_NAME "/") != NULL) {
        return;
    }
    if (behind(key, "port=") != NULL) {
        s->listener.at_port = strcmp(value, "24") == 0;
    } else if (behind(key, "address=") != NULL || behind(key, "listen=") != NULL) {
        text_format(s->listener.addresses, sizeof(s->listener.addresses), "%s", value);
    }
}

static bool changes_login_limits(const char *path)
{
    const char *rest = behind(path, "service/imap-login/");
    return behind(path, "default_process_limit=") != NULL ||
           behind(rest, "process_limit=") != NULL || behind(rest, "service_count=") != NULL ||
           behind(rest, "restart_request_count=") != NULL;
}

void route_settings_take(struct route_settings *s, const char *path, bool opens_section)
{
    size_t n = strcspn(path, "=");
    const char *slash = memrchr(path, '/', n), *key = slash != NULL ? slash + 1 : path;
    const char *value = path + n + (path[n] == '=');
    take_passdb(s, path, opens_section);
    take_listener(s, path, key, value);
    s->no_tls |= strcmp(path, "ssl=no") == 0;
    s->asks_for_certificates |= strcmp(key, "ssl_verify_client_cert=yes") == 0;
    s->login_limits |= changes_login_limits(path);
    s->login_restarts |= behind(path, "service/imap-login/restart_request_count=") != NULL &&
                         strtoul(value, NULL, 10) > 1;
    s->checks_quota |= strcmp(key, "lmtp_rcpt_check_quota=yes") == 0;
    s->static_userdb |= behind(path, "userdb/") != NULL && strcmp(key, "driver=static") == 0;
    if (behind(key, "auth_mechanisms=") != NULL) {
        take_mechanisms(s, value);
    } else if (behind(path, "auth_mechanisms/") != NULL && strcmp(value, "yes") == 0) {
        take_mechanisms(s, key);
    } else if (behind(key, "lmtp_user_concurrency_limit=") != NULL) {
        text_format(s->deliveries_max, sizeof(s->deliveries_max), "%s", value);
    } else if (behind(path, "default_internal_group=") != NULL) {
        text_format(s->group, sizeof(s->group), "%s", value);
    } else if (behind(path, "service/lmtp/user=") != NULL) {
        text_format(s->lmtp_user, sizeof(s->lmtp_user), "%s", value);
    } else if (behind(path, "listen=") != NULL) {
        text_format(s->listen, sizeof(s->listen), "%s", value);
    }
}

void route_settings_close(struct route_settings *s)
{
    size_t n = strlen(s->lmtp_addresses);
    if (s->listener.at_port) {
        text_format(s->lmtp_addresses + n, sizeof(s->lmtp_addresses) - n, " %s",
                    s->listener.addresses[0] != '\0' ? s->listener.addresses
                    : s->listen[0] != '\0'           ? s->listen
                                                     : "*");
    }
    s->listener.at_port = false;
    s->listener.addresses[0] = '\0';
}

enum status route_settings_check(const struct route_settings *s, uint32_t version, struct error *e)
{
    if (s->no_tls) {
        return error_set(e, STATUS_INVALID,
                         "Dovecot has ssl = no, so passwords would cross between the sites in "
                         "plain text. What to do: give it a certificate, and set ssl = yes");
    }
    if (s->mechanism[0] != '\0') {
        return error_set(e, STATUS_INVALID,
                         "Dovecot cannot pass a login with %s on to the other site. What to do: "
                         "set auth_mechanisms = plain login",
                         s->mechanism);
    }
    if (s->asks_for_certificates && version == 203) {
        return error_set(e, STATUS_INVALID,
                         "Dovecot 2.3 has one CA for its clients and for its proxy, so routing "
                         "would change whose certificates count. What to do: set "
                         "ssl_verify_client_cert = no, or use Dovecot 2.4");
    }
    return OK;
}

const char *route_settings_unrouted(const struct route_settings *s)
{
    for (unsigned i = 0; i < ROUTE_PROTOCOLS; i++) {
        if (!s->protocols[i].ours_first) {
            return route_protocols[i];
        }
    }
    return NULL;
}

bool route_settings_listens(const struct route_settings *s, const char *address)
{
    char word[NAME_MAX_BYTES + 1];
    for (const char *list = s->lmtp_addresses; next_word(&list, word);) {
        if (strcmp(word, address) == 0 || strcmp(word, "*") == 0 || strcmp(word, "0.0.0.0") == 0) {
            return true;
        }
    }
    return false;
}

bool route_settings_needs_limit(const struct route_settings *s, uint32_t version)
{
    const char *now = s->deliveries_max;
    return now[0] == '\0' ? version == 203
                          : strcmp(now, "0") == 0 || strcmp(now, "unlimited") == 0 ||
                                strcmp(now, ROUTE_DELIVERIES_MAX) == 0;
}
