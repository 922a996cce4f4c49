/* Reads the rows of the table of commands (ctl/commands.c). */
#include <limits.h>
#include <string.h>

#include "ctl/cli/commands.h"

size_t command_noun_size(const struct command *c)
{
    return strcspn(c->words, " ");
}

bool command_has_noun(const struct command *c, const char *noun, size_t size)
{
    return command_noun_size(c) == size && memcmp(c->words, noun, size) == 0;
}

bool command_begins_noun(const struct command *c)
{
    for (const struct command *before = commands; before < c; before++) {
        if (command_has_noun(before, c->words, command_noun_size(c))) {
            return false;
        }
    }
    return true;
}

const struct noun *noun_find(const char *name, size_t size)
{
    for (size_t i = 0; i < nouns_n; i++) {
        if (strlen(nouns[i].name) == size && memcmp(nouns[i].name, name, size) == 0) {
            return &nouns[i];
        }
    }
    return NULL;
}

bool command_takes(const struct command *c, const struct option_row *row)
{
    for (size_t i = 0; c != NULL && i < COMMAND_FLAGS_MAX && c->flags[i] != NULL; i++) {
        if (strcmp(c->flags[i], row->name) == 0) {
            return true;
        }
    }
    return false;
}

const char *command_arg(const struct command *c, unsigned n, size_t *out_size)
{
    const char *at = c->args != NULL ? c->args : "";
    for (; *at != '\0'; n--) {
        size_t size = strcspn(at, " ");
        if (n == 0) {
            at += at[0] == '[';
            *out_size = strcspn(at, " ].");
            return at;
        }
        at += size + (at[size] == ' ');
    }
    return NULL;
}

void command_args_range(const struct command *c, unsigned *out_min, unsigned *out_max)
{
    const char *at = c->args != NULL ? c->args : "";
    *out_min = 0;
    *out_max = 0;
    while (*at != '\0') {
        size_t size = strcspn(at, " ");
        *out_min += at[0] != '[';
        *out_max += 1;
        at += size + (at[size] == ' ');
    }
    if (c->args != NULL && strstr(c->args, "...") != NULL) {
        *out_max = UINT_MAX;
    }
}

static bool has_exit(const struct command *c, enum exit_code code)
{
    for (size_t i = 0; i < COMMAND_EXITS_MAX && c->exits[i] != EXIT_HEALTHY; i++) {
        if (c->exits[i] == code) {
            return true;
        }
    }
    switch (code) {
        case EXIT_HEALTHY:
        case EXIT_BUG:
        case EXIT_REFUSED:
        case EXIT_USAGE:
            return true;
        case EXIT_DEGRADED:
        case EXIT_CRITICAL:
            return (c->marks & COMMAND_VIEW) != 0;
        case EXIT_NO_QUORUM:
        case EXIT_TIMED_OUT:
        case EXIT_UNREACHABLE:
        case EXIT_DENIED:
        case EXIT_VERSION:
        case EXIT_CONFIG:
            return (c->marks & COMMAND_OFFLINE) == 0;
        default:
            return false;
    }
}

void command_each_exit(const struct command *c, void (*each)(void *arg, enum exit_code code),
                       void *arg)
{
    for (size_t i = 0; i < exit_rows_n; i++) {
        if (has_exit(c, exit_rows[i].code)) {
            each(arg, exit_rows[i].code);
        }
    }
}
