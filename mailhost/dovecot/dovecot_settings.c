/* config_sections.c parses the lines. The first one is a comment with the version. */
#include "mailhost/dovecot/dovecot_settings.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "mailhost/helper/doveadm_command.h"

static bool is(const char *a, const char *b)
{
    return strcmp(a, b) == 0;
}

static bool begins(const char *text, const char *start)
{
    return strncmp(text, start, strlen(start)) == 0;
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

/* ---- plugins ---- */

/* Takes the next name from a list. false: there is none. */
static bool next_plugin(const char **list, char out[PLUGIN_NAME_SIZE])
{
    *list += strspn(*list, " ,");
    size_t n = strcspn(*list, " ,");
    snprintf(out, PLUGIN_NAME_SIZE, "%.*s", (int)n, *list);
    *list += n;
    return n > 0;
}

static bool has_plugin(const char *list, const char *name)
{
    char each[PLUGIN_NAME_SIZE];
    while (next_plugin(&list, each)) {
        if (is(each, name)) {
            return true;
        }
    }
    return false;
}

static bool doveadm_has(const struct dovecot_settings *s, const char *name)
{
    return has_plugin(s->doveadm_plugins, name) ||
           (!s->doveadm_apart && has_plugin(s->plugins, name));
}

static void take_plugins(struct dovecot_settings *s, const char *names)
{
    const char *path = s->sections.line;
    bool doveadm = begins(path, "protocol/doveadm/mail_plugins");
    s->facts.traits |= (has_plugin(names, "sieve") ? STORE_SIEVE : 0) |
                       (has_plugin(names, "acl") ? STORE_ACL : 0) |
                       (has_plugin(names, "mail_crypt") ? STORE_CRYPT : 0);
    s->doveadm_apart = s->doveadm_apart || (doveadm && s->facts.version == 203);
    if (doveadm || begins(path, "mail_plugins")) {
        char *list = doveadm ? s->doveadm_plugins : s->plugins;
        size_t n = strlen(list);
        snprintf(list + n, sizeof(s->plugins) - n, " %s", names);
    }
}

/* Without one of these, doveadm reads or writes the mail in another way than IMAP does. */
static bool doveadm_lacks_a_plugin(const struct dovecot_settings *s)
{
    const char *list = "acl listescape mail_crypt zlib";
    char name[PLUGIN_NAME_SIZE];
    while (next_plugin(&list, name)) {
        if (has_plugin(s->plugins, name) && !doveadm_has(s, name)) {
            return true;
        }
    }
    return false;
}

bool dovecot_settings_lost_plugin(const struct dovecot_settings *before,
                                  const struct dovecot_settings *after,
                                  char out_name[PLUGIN_NAME_SIZE])
{
    const char *list = before->plugins;
    while (next_plugin(&list, out_name)) {
        if (doveadm_has(before, out_name) && !doveadm_has(after, out_name)) {
            return true;
        }
    }
    return false;
}

/* ---- settings ---- */

/* Dovecot 2.3 and 2.4 write one format in different ways. The hash is that of 2.4's way. */
static uint64_t uidl_hash(const char *format)
{
    static const char *const names[][2] = {
        {"%08Xu", "%{uid|hex(8)}"}, {"%08Xv", "%{uidvalidity|hex(8)}"},
        {"%Mf", "%{filename|md5}"}, {"%u", "%{uid}"},
        {"%v", "%{uidvalidity}"},   {"%f", "%{filename}"},
        {"%g", "%{guid}"},          {"%m", "%{md5}"}};
    const size_t n = sizeof(names) / sizeof(*names);
    uint64_t hash = HASH_START;
    while (*format != '\0') {
        size_t i = 0;
        while (i < n && !begins(format, names[i][0])) {
            i++;
        }
        hash = i < n ? hash_bytes(hash, names[i][1], strlen(names[i][1]))
                     : hash_bytes(hash, format, *format != ' ');
        format += i < n ? strlen(names[i][0]) : 1;
    }
    return hash;
}

static void take_uidl_format(struct store_facts *f, const char *format)
{
    uint64_t hash = uidl_hash(format);
    f->uidl_format = hash == uidl_hash("%08Xu%08Xv") ? 0 : hash;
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
    } else if (is(key, "mail_path")) {
        s->space.apart = value[0] != '\0';
    } else if (is(key, "location") || is(key, "mail_driver")) {
        s->space.apart = s->space.apart || (is(key, "location") && value[0] != '\0');
        s->space.has_format = value[0] != '\0';
        s->space.is_virtual = begins(value, "virtual");
        s->space.mbox = begins(value, "mbox");
    }
}

static void take_storage_setting(struct dovecot_settings *s, const char *key, const char *value)
{
    if (is(key, "mail_location")) {
        s->maildir = begins(value, "maildir:") && strstr(value, ":LAYOUT=fs") == NULL;
        s->mbox = begins(value, "mbox:");
        s->facts.traits |= strstr(value, ":INDEX=MEMORY") != NULL ? STORE_NO_INDEX : 0;
    } else if (is(key, "mail_driver")) {
        s->maildir = is(value, "maildir");
        s->mbox = is(value, "mbox");
    } else if (is(key, "mailbox_list_layout")) {
        s->maildir = is(value, "maildir++");
    } else if (is(key, "mail_index_path")) {
        s->facts.traits |= is(value, "MEMORY") ? STORE_NO_INDEX : 0;
    }
}

static void take_server_setting(struct dovecot_settings *s, const char *key, const char *value)
{
    if (is(key, "executable")) {
        s->server_keeps = strstr(value, KEPT_PREFIX) != NULL;
    } else if (is(key, "port") && !is(value, "0")) {
        s->facts.traits |= STORE_DOVEADM_OPEN;
    }
}

static void take_setting(struct dovecot_settings *s, const char *key, const char *value)
{
    struct store_facts *f = &s->facts;
    s->has_sdbox |= (is(key, "mail_location") || is(key, "location") || is(key, "mail_driver")) &&
                    (begins(value, "sdbox") || begins(value, "dbox"));
    if (config_sections_in(&s->sections, "namespace")) {
        take_space_setting(s, key, value);
    } else if (begins(s->sections.line, "service/doveadm/")) {
        take_server_setting(s, key, value);
    } else if (is(key, "mail_plugins")) {
        take_plugins(s, value);
    } else if (config_sections_in(&s->sections, "mail_plugins") && is(value, "yes")) {
        take_plugins(s, key);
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
    } else if (is(key, "mail_replica")) {
        s->replicator = value[0] != '\0';
    } else if (is(key, "pop3_uidl_format")) {
        take_uidl_format(f, value);
    } else {
        take_storage_setting(s, key, value);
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
    if (is(s->space.prefix, KEPT_PREFIX)) {
        s->has_kept = true;
    } else if (s->space.inbox) {
        s->has_inbox = true;
        s->inbox_format = s->space.has_format;
        s->facts.separator = s->space.separator;
        memcpy(s->facts.prefix, s->space.prefix, sizeof(s->facts.prefix));
        /* Dovecot 2.4 copies the INBOX wherever it is. */
        s->facts.traits |= s->space.apart && s->facts.version == 203 ? STORE_INBOX_APART : 0;
        s->facts.traits |= s->space.mbox ? STORE_MBOX : 0;
    } else if (is_copied(s)) {
        s->facts.traits |= s->space.mbox ? STORE_MBOX : 0;
        s->facts.traits |= s->space.is_virtual ? STORE_VIRTUAL_COPIED : 0;
    } else if (!s->space.is_virtual) { /* a virtual one only shows the mail of other folders */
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
    if (c->depth < depth) {
        route_settings_close(&s->routing);
    } else if (setting || c->depth > depth) {
        route_settings_take(&s->routing, c->line, c->depth > depth);
    }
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
    s->facts.traits |= s->mbox && !s->inbox_format ? STORE_MBOX : 0;
    s->facts.traits |= doveadm_lacks_a_plugin(s) ? STORE_PLUGIN_MISSING : 0;
    s->facts.traits |= route_settings_unrouted(&s->routing) == NULL ? STORE_ROUTING : 0;
    if (s->has_kept && s->server_keeps && doveadm_has(s, "lazy_expunge")) {
        s->facts.traits |= STORE_RETENTION;
    }
}
