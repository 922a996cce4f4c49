/* Reads what `doveadm config -n` prints: the settings that somebody has changed. Only what
 * `clusterctl copy check` needs is taken from them. Dovecot 2.3 and 2.4 have different names for
 * most of them. Pure.
 *
 * A plugin counts when any protocol has it: Sieve belongs to deliveries, and ACLs to all. */
#ifndef MQ_MAILHOST_DOVECOT_DOVECOT_SETTINGS_H
#define MQ_MAILHOST_DOVECOT_DOVECOT_SETTINGS_H

#include "base/settings.h"
#include "mailhost/dovecot/config_sections.h"
#include "proto/store_facts.h"

struct dovecot_settings {
    const struct setting_list *copied; /* [copy] namespaces; borrowed, may be NULL */
    struct store_facts facts;
    struct config_sections sections;
    bool maildir; /* and its layout: there a dot separates folders on the disk */
    struct {
        bool is_private, is_public, inbox, apart;
        char separator;
        char prefix[STORE_PREFIX_SIZE];
    } space; /* the namespace at hand */
};

/* Zeroed at first. A line without its end. */
void dovecot_settings_take(struct dovecot_settings *s, const char *line);
/* After the last line. */
void dovecot_settings_end(struct dovecot_settings *s);

#endif
