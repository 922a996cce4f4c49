#include "ctl/output/paragraph.h"

#include <string.h>

#include "ctl/output/screen.h"

#define CONTINUED " \\" /* for a shell, the next line belongs to this one */

static void new_line(size_t indent, FILE *out)
{
    fprintf(out, "\n%*s", (int)indent, "");
}

/* The bytes of one word of a command. A value in single quotes is one word, because a shell would
 * take a line break there as a part of the value. */
static size_t argument_size(const char *text)
{
    size_t n = text[0] == '\'' ? 1 + strcspn(text + 1, "'\n") : 0;
    n = text[n] == '\'' ? n : 0;
    return n + strcspn(text + n, " \n");
}

/* The bytes of the command that begins here; 0: none does. It ends with its clause, or with the
 * word after its last option. *out_options: it has options, so it is no sentence about the tool. */
static size_t command_size(const char *text, bool *out_options)
{
    size_t n = strcspn(text, " \n"), options_end = 0;
    if (strncmp(text, "clusterctl ", n + 1) != 0 &&
        strncmp(text, "mailfeed configure", strlen("mailfeed configure")) != 0) {
        return 0;
    }
    for (bool after_option = false; text[n] == ' ' && strchr(".,;:)", text[n - 1]) == NULL;) {
        bool option = strncmp(text + n, " --", 3) == 0;
        n += 1 + argument_size(text + n + 1);
        options_end = option || after_option ? n : options_end;
        after_option = option;
    }
    *out_options = options_end > 0;
    return options_end > 0 ? options_end : n;
}

void paragraph_print(const char *text, size_t at, size_t indent, FILE *out)
{
    paragraph_print_within(text, at, indent, PARAGRAPH_WIDTH, out);
}

void paragraph_print_within(const char *text, size_t at, size_t indent, size_t width, FILE *out)
{
    char word[1024];
    bool first = true, options = false;
    const char *command_end = text; /* of a command that needs several lines */
    while (*text != '\0') {
        if (strncmp(text, "\n\n", 2) == 0) {
            fputc('\n', out);
            new_line(indent, out);
            at = indent;
            first = true;
            text += 2;
            continue;
        }
        if (*text == ' ' || *text == '\n') {
            text++;
            continue;
        }
        bool in_command = text < command_end;
        size_t size = in_command ? argument_size(text) : strcspn(text, " \n");
        size = size < sizeof(word) - 1 ? size : sizeof(word) - 1;
        memcpy(word, text, size);
        word[size] = '\0';
        size_t needed = text_width(word), command = command_size(text, &options);
        size_t room = command > 0 && indent + command <= width ? command : needed;
        if (options && indent + command > width) {
            command_end = text + command;
        }
        room += text + size < command_end ? strlen(CONTINUED) : 0;
        if (!first && at + 1 + room > width) {
            fputs(in_command ? CONTINUED : "", out);
            new_line(indent, out);
            at = indent;
        } else if (!first) {
            fputc(' ', out);
            at++;
        }
        fputs(word, out);
        at += needed;
        first = false;
        text += size;
    }
    fputc('\n', out);
}
