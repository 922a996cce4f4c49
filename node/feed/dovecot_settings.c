/* Lines are `KEY = VALUE`, `NAME ... {` and `}`. The first one is a comment with the version. */
#include "node/feed/dovecot_settings.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static bool is(const char *a, const char *b)
{
    return strcmp(a, b) == 0;
}

static const char *section(const struct dovecot_settings *s)
{
    return s->depth == 0 || s->depth > SETTINGS_DEPTH ? "" : s->sections[s->depth - 1];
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
    if (is(section(s), "namespace")) {
        take_space_setting(s, key, value);
    } else if (is(key, "mail_plugins")) {
        take_plugins(f, value);
    } else if (is(section(s), "mail_plugins") && is(value, "yes")) {
        take_plugin(f, key);
    } else if (is(key, "mail_attribute_dict")) {
        f->traits |= value[0] != '\0' ? STORE_METADATA : 0;
    } else if (is(key, "quota_rule")) {
        take_quota_rule(f, value);
    } else if (is(key, "quota_storage_size") ||
               (is(key, "storage_size") && is(section(s), "quota"))) {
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

static void open_section(struct dovecot_settings *s, const char *name)
{
    if (s->depth < SETTINGS_DEPTH) {
        snprintf(s->sections[s->depth], SETTINGS_WORD_SIZE, "%s", name);
    }
    s->depth++;
    if (is(name, "namespace")) {
        memset(&s->space, 0, sizeof(s->space));
        s->space.is_private = true;
    } else if (is(name, "mail_attribute")) {
        s->facts.traits |= STORE_METADATA;
    }
}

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

static void close_section(struct dovecot_settings *s)
{
    if (is(section(s), "namespace") && s->space.inbox) {
        s->facts.separator = s->space.separator;
        memcpy(s->facts.prefix, s->space.prefix, sizeof(s->facts.prefix));
        /* Dovecot 2.4 copies the INBOX wherever it is. */
        s->facts.traits |= s->space.apart && s->facts.version == 203 ? STORE_INBOX_APART : 0;
    } else if (is(section(s), "namespace") && !is_copied(s)) {
        s->facts.traits |= s->space.is_private && s->space.apart ? STORE_APART : 0;
        s->facts.traits |= s->space.is_public ? STORE_PUBLIC : 0;
    }
    s->depth -= s->depth > 0;
}

/* ---- lines ---- */

static char *trim(char *text)
{
    text += strspn(text, " \t");
    size_t n = strlen(text);
    while (n > 0 && strchr(" \t\r", text[n - 1]) != NULL) {
        n--;
    }
    text[n] = '\0';
    return text;
}

static char *unquote(char *value)
{
    size_t n = strlen(value);
    if (n < 2 || value[0] != '"' || value[n - 1] != '"') {
        return value;
    }
    value[n - 1] = '\0';
    return trim(value + 1);
}

void dovecot_settings_take(struct dovecot_settings *s, char *line)
{
    unsigned major, minor;
    char *at = trim(line), *value = strchr(at, '=');
    size_t n = strlen(at);
    if (at[0] == '#') {
        if (s->facts.version == 0 && sscanf(at, "# %u.%u.", &major, &minor) == 2) {
            s->facts.version = 100 * major + minor;
        }
    } else if (is(at, "}")) {
        close_section(s);
    } else if (n > 0 && at[n - 1] == '{') {
        at[strcspn(at, " ")] = '\0';
        open_section(s, at);
    } else if (value != NULL) {
        *value = '\0';
        take_setting(s, trim(at), unquote(trim(value + 1)));
    }
}

void dovecot_settings_end(struct dovecot_settings *s)
{
    if (s->facts.separator == '\0') {
        s->facts.separator = s->maildir ? '.' : '/';
    }
    s->facts.traits |= s->maildir || s->facts.separator == '.' ? STORE_DOTLESS : 0;
}
