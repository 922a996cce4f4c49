/* The table of a screen as CSV (RFC 4180): a row of names, then the rows, nothing else. */
#include <string.h>

#include "ctl/output/screen.h"

void screen_print_csv(const struct screen *s, FILE *out);

/* A spreadsheet takes a cell that begins with one of these signs for a formula. Some languages also
 * take the wide forms. An apostrophe prevents that. Numbers and a lone "-" need none. */
static bool formula(const char *text)
{
    static const char *const signs[] = {"=", "+", "-", "@", "＝", "＋", "－", "＠"};
    const char *digits = text + (text[0] == '-' || text[0] == '+');
    bool number = strspn(digits, "0123456789.") == strlen(digits);
    for (size_t i = 0; !number && i < sizeof(signs) / sizeof(signs[0]); i++) {
        if (strncmp(text, signs[i], strlen(signs[i])) == 0) {
            return true;
        }
    }
    return false;
}

/* A semicolon needs quotes too, because it separates cells where the comma is the decimal point. */
static void field(const char *text, bool last, FILE *out)
{
    bool quoted = strpbrk(text, "\",;\r\n") != NULL;
    fputs(quoted ? "\"" : "", out);
    fputs(formula(text) ? "'" : "", out);
    for (const char *p = text; *p != '\0'; p++) {
        fputs(*p == '"' ? "\"" : "", out);
        fputc(*p, out);
    }
    fputs(quoted ? "\"" : "", out);
    fputs(last ? "\r\n" : ",", out);
}

void screen_print_csv(const struct screen *s, FILE *out)
{
    const char *cell = (const char *)s->cells.data;
    for (unsigned i = 0; i < s->columns_n; i++) {
        field(s->headings[i], i + 1 == s->columns_n, out);
    }
    for (unsigned i = 0; i < s->rows_n * s->columns_n; i++) {
        field(cell, i % s->columns_n + 1 == s->columns_n, out);
        cell += strlen(cell) + 1;
    }
}
