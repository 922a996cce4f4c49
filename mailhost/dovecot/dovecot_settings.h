/* Reads what `doveadm config -n` prints: the settings that somebody has changed. Only what
 * `clusterctl doctor stores` and `mailfeed configure` need is taken from them. Dovecot 2.3 and 2.4
 * have different names for most of them. Pure.
 *
 * A plugin counts when any protocol has it: Sieve belongs to deliveries, and ACLs to all. */
#ifndef MQ_MAILHOST_DOVECOT_DOVECOT_SETTINGS_H
#define MQ_MAILHOST_DOVECOT_DOVECOT_SETTINGS_H

#include "base/settings.h"
#include "mailhost/dovecot/route_settings.h"
#include "proto/store_facts.h"

#define PLUGIN_NAME_SIZE 64u

struct dovecot_settings {
    const struct setting_list *copied; /* [copy] namespaces; borrowed, may be NULL */
    struct store_facts facts;          /* STORE_RETENTION: as far as the files tell */
    struct config_sections sections;
    bool maildir;             /* with the Maildir++ layout, where a dot separates folders */
    bool mbox;                /* each namespace without a format of its own is mbox */
    bool has_sdbox;           /* some namespace has this format */
    bool inbox_format;        /* the namespace of the INBOX has a format of its own */
    bool has_inbox, has_kept; /* these namespaces exist */
    bool server_keeps;        /* doveadm-server has the options of our own file */
    bool replicator;
    struct route_settings routing;
    /* The names of mail_plugins, with blanks between them. */
    char plugins[CONFIG_LINE_MAX + 1], doveadm_plugins[CONFIG_LINE_MAX + 1];
    bool doveadm_apart; /* Dovecot 2.3: the second list replaces the first one for doveadm */
    struct {
        bool is_private, is_public, is_virtual, inbox, apart, has_format, mbox;
        char separator;
        char prefix[STORE_PREFIX_SIZE];
    } space; /* the namespace at hand */
};

/* s is zeroed at first. The line has no line end. */
void dovecot_settings_take(struct dovecot_settings *s, const char *line);
/* After the last line. */
void dovecot_settings_end(struct dovecot_settings *s);
/* Did doveadm have a plugin before that it lacks afterwards? If so, out_name gets its name. */
bool dovecot_settings_lost_plugin(const struct dovecot_settings *before,
                                  const struct dovecot_settings *after,
                                  char out_name[PLUGIN_NAME_SIZE]);

#endif
