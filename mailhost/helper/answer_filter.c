#include "mailhost/helper/answer_filter.h"

#include <stdlib.h>
#include <string.h>

/* mailhost/dovecot/dovecot_settings.c and the sweep read these settings. */
static const char whole[] =
    " alias_for autoexpunge autoexpunge_max_mails doveadm_port driver inbox list mail_driver "
    "mail_plugins mailbox_list_layout name pop3_uidl_format port prefix quota_rule "
    "quota_storage_size "
    "separator storage_size type ";
static const char reduced[] =
    " acl crypt_user_key_require_encrypted executable lazy_expunge location mail_attribute_dict "
    "mail_crypt mail_crypt_require_encrypted_user_key mail_index_path mail_location mail_path "
    "sieve ";
/* A reduced value keeps these parts. */
static const char *const marks[] = {":LAYOUT=fs", ":INDEX=MEMORY", KEPT_PREFIX};

static bool is_listed(const char *list, const char *name, size_t n)
{
    char word[64];
    return n < sizeof(word) - 2 && memchr(name, ' ', n) == NULL &&
           snprintf(word, sizeof(word), " %.*s ", (int)n, name) > 0 && strstr(list, word) != NULL;
}

static void print_reduced(const char *value, FILE *out)
{
    if (value[0] == '\0' || strcmp(value, "no") == 0 || strcmp(value, "MEMORY") == 0) {
        fputs(value, out);
        return;
    }
    value += value[0] == '"';
    size_t kind = strspn(value, "abcdefghijklmnopqrstuvwxyz");
    if (value[kind] == ':') {
        fprintf(out, "%.*s:", (int)kind, value);
    } else {
        fputs("yes", out);
    }
    for (size_t i = 0; i < sizeof(marks) / sizeof(*marks); i++) {
        fputs(strstr(value, marks[i]) != NULL ? marks[i] : "", out);
    }
}

/* The line has `name`, then `equals`, then the value. */
static void print_setting(const char *line, const char *name, const char *equals, FILE *out)
{
    const char *end = strstr(name, equals);
    if (end == NULL) {
        return;
    }
    const char *value = end + strlen(equals);
    if (is_listed(whole, name, (size_t)(end - name))) {
        fprintf(out, "%s\n", line);
    } else if (is_listed(reduced, name, (size_t)(end - name))) {
        fprintf(out, "%.*s", (int)(value - line), line);
        print_reduced(value, out);
        fputc('\n', out);
    }
}

/* SECTION/NAME/KEY=VALUE */
static void print_path_line(const char *line, FILE *out)
{
    const char *slash = memrchr(line, '/', strcspn(line, "="));
    print_setting(line, slash != NULL ? slash + 1 : line, "=", out);
}

/* `KIND NAME {`, `KEY = VALUE` or `}`. A name in quotes may have " = " in it, and a value may end
 * with a brace. */
static void print_section_line(const char *line, bool first, FILE *out)
{
    const char *text = line + strspn(line, " "), *equals = strstr(text, " = ");
    size_t n = strlen(text);
    bool in_name = equals != NULL && memchr(text, '"', (size_t)(equals - text)) != NULL;
    bool opens = n > 2 && strcmp(text + n - 2, " {") == 0 && (equals == NULL || in_name);
    if (text[0] == '#' ? first : opens || strcmp(text, "}") == 0) {
        fprintf(out, "%s\n", line);
    } else {
        print_setting(line, text, " = ", out);
    }
}

bool answer_filter_needed(enum doveadm_ask ask)
{
    return ask == DOVEADM_CONFIG || ask == DOVEADM_SETTINGS || ask == DOVEADM_USERS;
}

bool answer_filter_copy(const struct feed_config *c, enum doveadm_ask ask, FILE *in, FILE *out)
{
    char *line = NULL;
    size_t size = 0;
    ssize_t n;
    for (bool first = true; (n = getline(&line, &size, in)) > 0; first = false) {
        n -= line[n - 1] == '\n';
        line[n] = '\0';
        if (ask == DOVEADM_CONFIG) {
            print_path_line(line, out);
        } else if (ask == DOVEADM_SETTINGS) {
            print_section_line(line, first, out);
        } else if (feed_config_follows(c, line)) {
            line[n] = '\n';
            fwrite(line, 1, (size_t)n + 1, out); /* the feed reports a name with a NUL */
        }
    }
    free(line);
    return feof(in) && fflush(out) == 0 && !ferror(out);
}
