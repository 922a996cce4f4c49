#include "mailhost/dovecot/namespace_settings.h"

#include <stdio.h>
#include <string.h>

/* The namespace of a line "namespace/NAME/KEY=VALUE", which is added if need be. NULL: the line is
 * about something else, or there are too many. */
static struct namespace_setting *find(struct namespace_settings *s, const char *line,
                                      const char **out_key)
{
    static const char section[] = "namespace/";
    const char *name = line + sizeof(section) - 1;
    const char *end = strncmp(line, section, sizeof(section) - 1) == 0 ? strchr(name, '/') : NULL;
    if (end == NULL || (size_t)(end - name) >= sizeof(s->items->name)) {
        return NULL;
    }
    size_t n = (size_t)(end - name);
    uint32_t i = 0;
    while (i < s->n && (strncmp(s->items[i].name, name, n) != 0 || s->items[i].name[n] != '\0')) {
        i++;
    }
    if (i == NAMESPACES_MAX) {
        return NULL;
    }
    if (i == s->n) {
        s->items[s->n++] = (struct namespace_setting){0};
        memcpy(s->items[i].name, name, n);
    }
    *out_key = end + 1;
    return &s->items[i];
}

static const char *value_of(const char *line, const char *key)
{
    size_t n = strlen(key);
    return strncmp(line, key, n) == 0 && line[n] == '=' ? line + n + 1 : NULL;
}

void namespace_settings_take(struct namespace_settings *s, const char *line)
{
    const char *key, *value;
    struct namespace_setting *item = find(s, line, &key);
    if (item == NULL) {
        return;
    }
    if ((value = value_of(key, "type")) != NULL) {
        item->is_public = strcmp(value, "private") != 0;
    } else if ((value = value_of(key, "prefix")) != NULL) {
        snprintf(item->prefix, sizeof(item->prefix), "%s", value);
    } else if ((value = value_of(key, "location")) != NULL) { /* 2.3 */
        item->has_mail = value[0] != '\0';
        item->is_virtual = strncmp(value, "virtual:", 8) == 0;
    } else if ((value = value_of(key, "mail_path")) != NULL) { /* 2.4 */
        item->has_mail = value[0] != '\0';
    } else if ((value = value_of(key, "mail_driver")) != NULL) {
        item->is_virtual = strcmp(value, "virtual") == 0;
    } else if (value_of(key, "alias_for") != NULL) {
        item->is_alias = true;
    } else if ((value = value_of(key, "list")) != NULL) {
        item->is_hidden = strcmp(value, "no") == 0;
    }
}

bool namespace_settings_unlisted(const struct namespace_settings *s, const char *prefix)
{
    for (uint32_t i = 0; i < s->n; i++) {
        const struct namespace_setting *item = &s->items[i];
        if (item->is_hidden && item->has_mail && !item->is_public && !item->is_alias &&
            !item->is_virtual && strcmp(item->prefix, prefix) == 0) {
            return true;
        }
    }
    return false;
}

bool namespace_settings_virtual(const struct namespace_settings *s, const char *name)
{
    for (uint32_t i = 0; i < s->n; i++) {
        const struct namespace_setting *item = &s->items[i];
        size_t n = strlen(item->prefix);
        if (item->is_virtual && n > 0 && strncmp(name, item->prefix, n) == 0) {
            return true;
        }
    }
    return false;
}
