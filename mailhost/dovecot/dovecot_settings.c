/* config_sections.c parses the lines. The first one is a comment with the version. */
#include "mailhost/dovecot/dovecot_settings.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static bool is(const char *a, const char *b)
{
    return strcmp(a, b) == 0;
}

/* "1G", "500 M", "100000" */
static uint64_t size_of(const char *value)
{
    static const char units[] = "kmgt";
    char *end;
    uint64_t bytes = strtoull(value, &end, 10);
    end += strspn(end, " ");
    const char *unit = *end == '\0' ? NULL : strchr(units, *end | 0x20);
    return unit == NULL ? bytes : bytes << (10 * (unit - units + 1));
}

/* ---- settings ---- */

static void take_plugin(struct store_facts *f, const char *name)
{
    f->traits |= is(name, "sieve")        ? STORE_SIEVE
                 : is(name, "acl")        ? STORE_ACL
                 : is(name, "mail_crypt") ? STORE_CRYPT
                                          : 0;
}

static void take_plugins(struct store_facts *f, char *names)
{
    const char *name;
    while ((name = strsep(&names, " ")) != NULL) {
        take_plugin(f, name);
    }
}

/* `*:storage=1G` of Dovecot 2.3. Rules for single folders do not matter. */
static void take_quota_rule(struct store_facts *f, const char *rule)
{
    const char *size = strstr(rule, "storage=");
    size = size == NULL ? strstr(rule, "bytes=") : size;
    if (rule[0] == '*' && size != NULL) {
        f->quota_bytes = size_of(strchr(size, '=') + 1);
    }
}

static void take_space_setting(struct dovecot_settings *s, const char *key, const char *value)
{
    if (is(key, "type")) {
        s->space.is_private = is(value, "private");
        s->space.is_public = is(value, "public");
    } else if (is(key, "alias_for")) {
        s->space.is_private = false; /* the same mail has another name already */
    } else if (is(key, "inbox")) {
        s->space.inbox = is(value, "yes");
    } else if (is(key, "separator")) {
        s->space.separator = value[0];
    } else if (is(key, "prefix")) {
        snprintf(s->space.prefix, sizeof(s->space.prefix), "%s", value);
    } else if (is(key, "location") || is(key, "mail_path")) {
        s->space.apart = value[0] != '\0';
    }
}

static void take_setting(struct dovecot_settings *s, const char *key, char *value)
{
    struct store_facts *f = &s->facts;
    if (config_sections_in(&s->sections, "namespace")) {
        take_space_setting(s, key, value);
    } else if (is(key, "mail_plugins")) {
        take_plugins(f, value);
    } else if (config_sections_in(&s->sections, "mail_plugins") && is(value, "yes")) {
        take_plugin(f, key);
    } else if (is(key, "mail_attribute_dict")) {
        f->traits |= value[0] != '\0' ? STORE_METADATA : 0;
    } else if (is(key, "quota_rule")) {
        take_quota_rule(f, value);
    } else if (is(key, "quota_storage_size") ||
               (is(key, "storage_size") && config_sections_in(&s->sections, "quota"))) {
        f->quota_bytes = size_of(value);
    } else if (is(key, "mail_crypt_require_encrypted_user_key") ||
               is(key, "crypt_user_key_require_encrypted")) {
        f->traits |= STORE_CRYPT_PASSWORD;
    } else if (is(key, "doveadm_port")) {
        f->traits |= STORE_DOVEADM_PORT;
    } else if (is(key, "mail_location")) {
        s->maildir = strncmp(value, "maildir:", 8) == 0 && strstr(value, ":LAYOUT=fs") == NULL;
    } else if (is(key, "mail_driver")) {
        s->maildir = is(value, "maildir");
    } else if (is(key, "mailbox_list_layout")) {
        s->maildir = is(value, "maildir++");
    }
}

/* ---- sections ---- */

static bool is_copied(const struct dovecot_settings *s)
{
    size_t n = strlen(s->space.prefix);
    for (unsigned i = 0; s->copied != NULL && i < s->copied->n; i++) {
        const char *item = s->copied->items[i];
        if (strncmp(item, s->space.prefix, n) == 0 &&
            item[n] == (s->space.is_public ? '=' : '\0')) {
            return true;
        }
    }
    return false;
}

static void close_space(struct dovecot_settings *s)
{
    if (s->space.inbox) {
        s->facts.separator = s->space.separator;
        memcpy(s->facts.prefix, s->space.prefix, sizeof(s->facts.prefix));
        /* Dovecot 2.4 copies the INBOX wherever it is. */
        s->facts.traits |= s->space.apart && s->facts.version == 203 ? STORE_INBOX_APART : 0;
    } else if (!is_copied(s)) {
        s->facts.traits |= s->space.is_private && s->space.apart ? STORE_APART : 0;
        s->facts.traits |= s->space.is_public ? STORE_PUBLIC : 0;
    }
}

/* ---- lines ---- */

void dovecot_settings_take(struct dovecot_settings *s, const char *line)
{
    struct config_sections *c = &s->sections;
    unsigned major, minor, depth = c->depth;
    bool in_space = config_sections_in(c, "namespace");
    bool setting = config_sections_take(c, line) != NULL;
    if (s->facts.version == 0 && sscanf(line, "# %u.%u.", &major, &minor) == 2) {
        s->facts.version = 100 * major + minor;
    } else if (c->depth < depth && in_space) {
        close_space(s);
    } else if (c->depth > depth && config_sections_in(c, "namespace")) {
        memset(&s->space, 0, sizeof(s->space));
        s->space.is_private = true;
    } else if (c->depth > depth) {
        s->facts.traits |= config_sections_in(c, "mail_attribute") ? STORE_METADATA : 0;
    } else if (setting) {
        char *value = c->line + (depth > 0 ? c->ends[depth - 1] : 0);
        const char *key = strsep(&value, "=");
        take_setting(s, key, value);
    }
}

void dovecot_settings_end(struct dovecot_settings *s)
{
    if (s->facts.separator == '\0') {
        s->facts.separator = s->maildir ? '.' : '/';
    }
    s->facts.traits |= s->maildir || s->facts.separator == '.' ? STORE_DOTLESS : 0;
}
