/* What routing must know of Dovecot's settings. dovecot_settings.h feeds it. Pure. */
#ifndef MQ_MAILHOST_DOVECOT_ROUTE_SETTINGS_H
#define MQ_MAILHOST_DOVECOT_ROUTE_SETTINGS_H

#include "base/error.h"
#include "base/identity.h"
#include "mailhost/dovecot/config_sections.h"

#define ROUTE_PROTOCOLS 5u
#define ROUTE_OWN_NAME  "mailquorum" /* of our listener, and how the names of our passdbs begin */
/* Without a limit, `doveadm who` does not list a user's deliveries. */
#define ROUTE_DELIVERIES_MAX "1000"

extern const char *const route_protocols[ROUTE_PROTOCOLS]; /* the last one is LMTP */

struct route_settings { /* zeroed at first */
    struct {
        unsigned passdbs;
        bool ours_first;
    } protocols[ROUTE_PROTOCOLS];
    bool no_tls, asks_for_certificates;
    bool login_limits;                  /* the administrator has changed the limits of imap-login */
    bool login_restarts;                /* imap-login has a restart_request_count above 1 */
    bool checks_quota;                  /* lmtp_rcpt_check_quota */
    char lmtp_user[NAME_MAX_BYTES + 1]; /* of `service lmtp`; empty: root */
    bool static_userdb;                 /* such a userdb asks the passdbs whether a user exists */
    char mechanism[NAME_MAX_BYTES + 1]; /* one that gives a proxy no password */
    char deliveries_max[NAME_MAX_BYTES + 1];  /* empty: the default */
    char group[NAME_MAX_BYTES + 1];           /* default_internal_group; empty: the default */
    char listen[CONFIG_LINE_MAX + 1];         /* empty: the default */
    char lmtp_addresses[CONFIG_LINE_MAX + 1]; /* of other listeners at port 24 */
    struct {
        bool at_port;
        char addresses[CONFIG_LINE_MAX + 1];
    } listener; /* the section that is being read */
};

/* path: a result of config_sections_take(), or the path of a section without a name. */
void route_settings_take(struct route_settings *s, const char *path, bool opens_section);
/* A section has ended. */
void route_settings_close(struct route_settings *s);
/* INVALID: this Dovecot cannot route, and `e` says what to change. version: 203 or 204. */
enum status route_settings_check(const struct route_settings *s, uint32_t version, struct error *e);
/* NULL: each protocol asks the map first. Otherwise the name of one that does not. */
const char *route_settings_unrouted(const struct route_settings *s);
/* Has the administrator an LMTP listener at port 24 of this address? */
bool route_settings_listens(const struct route_settings *s, const char *address);
bool route_settings_needs_limit(const struct route_settings *s, uint32_t version);

#endif
