#include "mailhost/dovecot/config_sections.h"

#include <stdio.h>
#include <string.h>

/* Appends text, without the quotes that it may have, and `end`. *at moves behind it. */
static bool append(struct config_sections *s, size_t *at, const char *text, size_t size,
                   const char *end)
{
    bool quoted = size >= 2 && text[0] == '"' && text[size - 1] == '"';
    size_t i = quoted ? 1 : 0;
    for (size -= i; i < size && *at < CONFIG_LINE_MAX; i++) {
        i += quoted && text[i] == '\\';
        s->line[(*at)++] = text[i];
    }
    int n = snprintf(s->line + *at, sizeof(s->line) - *at, "%s", end);
    *at += (size_t)n;
    return *at <= CONFIG_LINE_MAX;
}

/* text: what stands before the brace, KIND or KIND NAME. */
static const char *open_section(struct config_sections *s, size_t at, const char *text, size_t size)
{
    const char *blank = memchr(text, ' ', size), *name = blank != NULL ? blank + 1 : text + size;
    size_t name_size = (size_t)(text + size - name);
    bool fits = append(s, &at, text, blank != NULL ? (size_t)(blank - text) : size, "/") &&
                (blank == NULL || append(s, &at, name, name_size, "/"));
    if (s->depth < CONFIG_DEPTH_MAX) {
        s->ends[s->depth] = fits ? at : CONFIG_LINE_MAX;
    }
    s->depth++;
    return fits && blank != NULL && append(s, &at, "driver=", 7, "") &&
                   append(s, &at, name, name_size, "")
               ? s->line
               : NULL;
}

const char *config_sections_take(struct config_sections *s, const char *line)
{
    line += strspn(line, " \t");
    size_t size = strlen(line);
    const char *value = strstr(line, " = ");
    size_t at = s->depth == 0                  ? 0
                : s->depth <= CONFIG_DEPTH_MAX ? s->ends[s->depth - 1]
                                               : CONFIG_LINE_MAX;
    if (strcmp(line, "}") == 0) {
        s->depth -= s->depth > 0;
        return NULL;
    }
    bool in_name = value != NULL && memchr(line, '"', (size_t)(value - line)) != NULL;
    if (size > 2 && (value == NULL || in_name) && strcmp(line + size - 2, " {") == 0) {
        return open_section(s, at, line, size - 2);
    }
    bool setting = line[0] != '#' && value != NULL &&
                   append(s, &at, line, (size_t)(value - line), "=") &&
                   append(s, &at, value + 3, strlen(value + 3), "");
    return setting ? s->line : NULL;
}

bool config_sections_in(const struct config_sections *s, const char *kind)
{
    if (s->depth == 0 || s->depth > CONFIG_DEPTH_MAX) {
        return false;
    }
    const char *at = s->line + (s->depth > 1 ? s->ends[s->depth - 2] : 0);
    return strncmp(at, kind, strlen(kind)) == 0 && at[strlen(kind)] == '/';
}
