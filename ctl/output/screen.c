/* Fills a screen and prints it as text. When memory runs out, the screen leaves content out and the
 * command does not fail. The JSON output is in screen_json.c. */
#include "ctl/output/screen.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "ctl/output/paragraph.h"

#define CELL_BYTES_MAX 4096u

static const char *const colours[] = {"\033[32m", "\033[34m", "\033[33m", "\033[38;5;208m",
                                      "\033[31m"};

static enum severity severity_of(const char *name)
{
    for (unsigned i = 0; i < SEVERITY_COUNT; i++) {
        if (name != NULL && strcmp(severity_name((enum severity)i), name) == 0) {
            return (enum severity)i;
        }
    }
    return SEVERITY_BLUE;
}

void screen_init(struct screen *s, const char *kind)
{
    memset(s, 0, sizeof(*s));
    s->kind = kind;
    s->data = json_object();
    s->messages = json_array();
}

void screen_deinit(struct screen *s)
{
    buffer_deinit(&s->lines);
    buffer_deinit(&s->notes);
    buffer_deinit(&s->cells);
    json_decref(s->data);
    json_decref(s->messages);
    s->data = s->messages = NULL;
}

static void add(struct buffer *b, const char *format, va_list args)
{
    char *text = NULL;
    if (vasprintf(&text, format, args) < 0) {
        return;
    }
    text_clean(text);
    if (buffer_append(b, text, strlen(text)) == OK) {
        (void)buffer_append(b, "\n", 1);
    }
    free(text);
}

void screen_line(struct screen *s, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    add(&s->lines, format, args);
    va_end(args);
}

void screen_note(struct screen *s, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    add(&s->notes, format, args);
    va_end(args);
}

void screen_summary(struct screen *s, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    text_format_list(s->summary, sizeof(s->summary), format, args);
    va_end(args);
}

void screen_set(struct screen *s, const char *key, json_t *value)
{
    json_object_set_new(s->data, key, value);
}

/* ---- rows ---- */

void screen_column(struct screen *s, const char *heading, const char *key, unsigned form)
{
    if (s->columns_n < SCREEN_COLUMNS_MAX) {
        char *own = s->headings[s->columns_n];
        snprintf(own, sizeof(s->headings[0]), "%s", heading);
        text_clean(own);
        s->columns[s->columns_n++] = (struct column){own, key, form};
    }
}

void screen_table(struct screen *s, const char *list, const struct column *columns)
{
    if (list != NULL) {
        s->rows = json_array();
        screen_set(s, list, s->rows);
    }
    for (; columns->heading != NULL; columns++) {
        screen_column(s, columns->heading, columns->key, columns->form);
    }
}

static void fact_format(const json_t *fact, unsigned form, struct sentence *cell)
{
    char text[SPAN_TEXT_SIZE];
    double ms = json_number_value(fact) * 1000 + 0.5;
    if (json_is_string(fact)) {
        sentence_add(cell, "%s", json_string_value(fact));
    } else if (json_is_boolean(fact)) {
        sentence_add(cell, "%s", json_is_true(fact) ? "yes" : "no");
    } else if (json_is_number(fact) && (form & AS_SPAN) != 0) {
        sentence_add(cell, "%s", span_format(ms < 1e19 ? (uint64_t)ms : UINT64_MAX, text));
    } else if (json_is_integer(fact) && (form & AS_SIZE) != 0) {
        sentence_add(cell, "%s", size_format((uint64_t)json_integer_value(fact), text));
    } else if (json_is_integer(fact)) {
        sentence_add(cell, "%" PRId64, (int64_t)json_integer_value(fact));
    }
    for (size_t i = 0; i < json_array_size(fact); i++) {
        sentence_add(cell, "%s%s", i > 0 ? " " : "", json_string_value(json_array_get(fact, i)));
    }
    if (cell->used == 0 && ((form & OR_DASH) != 0 || json_is_array(fact))) {
        sentence_add(cell, "-");
    } else if (json_is_null(fact)) {
        sentence_add(cell, "?");
    }
}

void screen_row(struct screen *s, json_t *facts)
{
    bool kept = s->rows_n < SCREEN_ROWS_MAX;
    s->row_at = s->cells.size;
    for (const struct column *c = s->columns; kept && c < s->columns + s->columns_n; c++) {
        char text[CELL_BYTES_MAX];
        struct sentence cell;
        sentence_init(&cell, text, sizeof(text));
        fact_format(c->key != NULL ? json_object_get(facts, c->key) : NULL, c->form, &cell);
        text_clean(text);
        kept = buffer_append(&s->cells, text, strlen(text) + 1) == OK;
    }
    s->cells.size = kept ? s->cells.size : s->row_at;
    s->rows_n += kept;
    json_array_append(s->rows, facts);
    json_decref(facts);
}

void screen_cell(struct screen *s, const char *heading, const char *format, ...)
{
    char text[CELL_BYTES_MAX];
    uint8_t *room;
    va_list args;
    va_start(args, format);
    text_format_list(text, sizeof(text), format, args);
    va_end(args);
    text_clean(text);
    size_t size = strlen(text);
    if (s->row_at == s->cells.size || buffer_reserve(&s->cells, size, &room) != OK) {
        return;
    }
    char *cell = (char *)s->cells.data + s->row_at;
    for (unsigned i = 0; i < s->columns_n; i++, cell += strlen(cell) + 1) {
        if (strcmp(s->headings[i], heading) == 0) {
            size_t old = strlen(cell);
            memmove(cell + size, cell + old, (size_t)((char *)room - cell) - old);
            memcpy(cell, text, size);
            s->cells.size = s->cells.size - old + size;
            return;
        }
    }
}

/* ---- text ---- */

/* The code of the next character; a byte that is no UTF-8 counts as one. */
static uint32_t next_code(const char **text)
{
    uint32_t code = 0;
    size_t n = text_character(*text, SIZE_MAX, &code);
    *text += n > 0 ? n : 1;
    return code;
}

/* CJK and its neighbours. Combining marks are few among mailbox names and are counted as one. */
static bool is_wide(uint32_t c)
{
    return (c >= 0x1100 && c <= 0x115f) || (c >= 0x2e80 && c <= 0xa4cf) ||
           (c >= 0xac00 && c <= 0xd7a3) || (c >= 0xf900 && c <= 0xfaff) ||
           (c >= 0xfe30 && c <= 0xfe6f) || (c >= 0xff00 && c <= 0xff60) ||
           (c >= 0xffe0 && c <= 0xffe6) || (c >= 0x1f300 && c <= 0x1faff) ||
           (c >= 0x20000 && c <= 0x3fffd);
}

size_t text_width(const char *text)
{
    size_t n = 0;
    while (*text != '\0') {
        n += is_wide(next_code(&text)) ? 2 : 1;
    }
    return n;
}

size_t text_fits(const char *text, size_t width)
{
    const char *end = text;
    for (size_t used = 0; *end != '\0';) {
        const char *next = end;
        used += is_wide(next_code(&next)) ? 2 : 1;
        if (used > width) {
            break;
        }
        end = next;
    }
    return (size_t)(end - text);
}

/* ---- the table ---- */

#define CUT_MIN  8u       /* no column is cut to less */
#define UNBROKEN SIZE_MAX /* a width */

struct layout {
    size_t widths[SCREEN_COLUMNS_MAX]; /* 0 = not shown */
    unsigned last;                     /* shown column */
    bool cut;
};

static size_t total_width(const struct screen *s, const struct layout *l)
{
    size_t total = 0;
    for (unsigned i = 0; i < s->columns_n; i++) {
        total += l->widths[i] > 0 ? l->widths[i] + (i != l->last) : 0;
    }
    return total;
}

/* Narrows the widest column until the table fits, or until no more can be cut. */
static void narrow(const struct screen *s, struct layout *l)
{
    for (size_t total = total_width(s, l); total > PARAGRAPH_WIDTH; total--) {
        unsigned widest = 0;
        for (unsigned i = 1; i < s->columns_n; i++) {
            widest = l->widths[i] >= l->widths[widest] ? i : widest;
        }
        size_t least = text_width(s->headings[widest]);
        if (l->widths[widest] <= (least > CUT_MIN ? least : CUT_MIN)) {
            return;
        }
        l->widths[widest]--;
        l->cut = true;
    }
}

/* Computes the widths. A column without a heading and without contents is not shown. */
static void lay_out(const struct screen *s, bool wide, struct layout *out)
{
    const char *cell = (const char *)s->cells.data;
    memset(out, 0, sizeof(*out));
    for (unsigned i = 0; i < s->rows_n * s->columns_n; i++, cell += strlen(cell) + 1) {
        size_t *width = &out->widths[i % s->columns_n], w = text_width(cell);
        *width = w > *width ? w : *width;
    }
    for (unsigned i = 0; i < s->columns_n; i++) {
        size_t heading = text_width(s->headings[i]);
        out->widths[i] = heading > out->widths[i] ? heading : out->widths[i];
        out->widths[i] = wide || (s->columns[i].form & WIDE_ONLY) == 0 ? out->widths[i] : 0;
        out->last = out->widths[i] > 0 ? i : out->last;
    }
    if (!wide) {
        narrow(s, out);
    }
}

/* Prints at most `width` columns of the cell, and returns how many it has printed. */
static size_t print_cut(const char *cell, size_t width, FILE *out)
{
    size_t all = text_width(cell);
    if (all <= width) {
        fputs(cell, out);
        return all;
    }
    char kept[4096];
    snprintf(kept, sizeof(kept), "%.*s", (int)text_fits(cell, width - 1), cell);
    fprintf(out, "%s~", kept);
    return text_width(kept) + 1;
}

static void print_row(const struct screen *s, const char *const *cells, const struct layout *l,
                      FILE *out)
{
    for (unsigned i = 0; i < s->columns_n; i++) {
        if (l->widths[i] > 0) {
            size_t used = print_cut(cells[i], l->widths[i], out);
            fprintf(out, "%*s", i != l->last ? (int)(l->widths[i] - used + 1) : 0, "");
        }
    }
    fputc('\n', out);
}

/* Returns true if it has cut a cell. */
static bool print_table(const struct screen *s, bool wide, FILE *out)
{
    struct layout l;
    const char *row[SCREEN_COLUMNS_MAX];
    const char *cell = (const char *)s->cells.data;
    if (s->rows_n == 0) {
        return false;
    }
    lay_out(s, wide, &l);
    for (unsigned i = 0; i < s->columns_n; i++) {
        row[i] = s->headings[i];
    }
    print_row(s, row, &l, out);
    for (unsigned r = 0; r < s->rows_n; r++) {
        for (unsigned i = 0; i < s->columns_n; i++, cell += strlen(cell) + 1) {
            row[i] = cell;
        }
        print_row(s, row, &l, out);
    }
    return l.cut;
}

/* ---- the rest ---- */

bool screen_coloured(const struct options *o, FILE *out)
{
    const char *term = getenv("TERM");
    const char *none = getenv("NO_COLOR");
    return !o->no_color && (none == NULL || none[0] == '\0') &&
           (term == NULL || strcmp(term, "dumb") != 0) && isatty(fileno(out)) == 1;
}

void screen_print_json(const struct screen *s, bool compact, FILE *out);
void screen_print_csv(const struct screen *s, FILE *out);

/* A line that fits stays as it is. A longer line is wrapped, and its continuation is indented. */
static void print_line(const char *line, size_t width, FILE *out)
{
    size_t lead = strspn(line, " ");
    if (text_width(line) <= width) {
        fprintf(out, "%s\n", line);
    } else {
        fprintf(out, "%*s", (int)lead, "");
        paragraph_print_within(line + lead, lead, lead + 2, width, out);
    }
}

static void print_lines(const struct buffer *b, size_t width, FILE *out)
{
    char line[4096];
    for (size_t at = 0; at < b->size;) {
        const char *from = (const char *)b->data + at;
        const char *end = memchr(from, '\n', b->size - at);
        size_t size = end != NULL ? (size_t)(end - from) : b->size - at;
        if (size < sizeof(line)) {
            memcpy(line, from, size);
            line[size] = '\0';
            print_line(line, width, out);
        } else {
            (void)fwrite(from, 1, size + 1, out);
        }
        at += size + 1;
    }
}

/* Prints the severity in its colour, and then the text. */
static void print_verdict(enum severity severity, const char *text, bool colour, size_t width,
                          FILE *out)
{
    size_t at = strlen(severity_word(severity)) + 1;
    fprintf(out, "%s%s%s ", colour ? colours[severity] : "", severity_word(severity),
            colour ? COLOUR_END : "");
    if (width == UNBROKEN) {
        fprintf(out, "%s\n", text);
    } else {
        paragraph_print_within(text, at, 2, width, out);
    }
}

static void print_messages(const struct screen *s, bool colour, size_t width, FILE *out)
{
    size_t i;
    json_t *m;
    json_array_foreach(s->messages, i, m)
    {
        const char *text = json_string_value(json_object_get(m, "text"));
        const char *hint = json_string_value(json_object_get(m, "hint"));
        const char *avoid = json_string_value(json_object_get(m, "do_not"));
        char line[2048];
        if (i < s->told) {
            continue;
        }
        snprintf(line, sizeof(line), "%s: %s", json_string_value(json_object_get(m, "id")),
                 text != NULL ? text : "");
        text_clean(line);
        print_verdict(severity_of(json_string_value(json_object_get(m, "severity"))), line, colour,
                      width, out);
        if (hint != NULL && hint[0] != '\0') {
            snprintf(line, sizeof(line), "  next: %s", hint);
            text_clean(line);
            print_line(line, width, out);
        }
        if (avoid != NULL && avoid[0] != '\0') {
            snprintf(line, sizeof(line), "  do not: %s", avoid);
            text_clean(line);
            print_line(line, width, out);
        }
    }
}

void screen_print(const struct screen *s, const struct options *o, FILE *out)
{
    bool wide = o->output == OUTPUT_WIDE;
    size_t width = wide ? UNBROKEN : PARAGRAPH_WIDTH;
    bool colour = screen_coloured(o, out);
    if (options_json(o)) {
        screen_print_json(s, o->output == OUTPUT_NDJSON, out);
        return;
    }
    if (o->output == OUTPUT_CSV) {
        screen_print_csv(s, out);
        return;
    }
    char text[sizeof(s->summary)];
    memcpy(text, s->summary, sizeof(text));
    text_clean(text);
    if (s->verdict && text[0] != '\0') {
        print_verdict(s->severity, text, colour, width, out);
    } else if (text[0] != '\0' && !o->quiet) {
        print_line(text, width, out);
    }
    if (!o->quiet || s->answer || s->verbatim) {
        fprintf(out, "%s%s", s->banner, s->banner[0] != '\0' ? "\n" : "");
        print_lines(&s->lines, s->verbatim ? UNBROKEN : width, out);
    }
    bool cut = print_table(s, wide, out);
    if (!s->messages_elsewhere) {
        print_messages(s, colour, width, out);
    }
    if (!o->quiet) {
        print_lines(&s->notes, width, out);
        fputs(cut ? "~ = cut; -o wide shows all of it\n" : "", out);
    }
}

unsigned screen_height(const struct screen *s)
{
    char *text = NULL;
    size_t size = 0;
    unsigned lines = 0;
    FILE *out = open_memstream(&text, &size);
    if (out != NULL) {
        screen_print(s, &(struct options){.output = OUTPUT_TABLE, .no_color = true}, out);
        (void)fclose(out);
    }
    for (size_t i = 0; text != NULL && i < size; i++) {
        lines += text[i] == '\n';
    }
    free(text);
    return lines;
}

void hex_format(struct bytes b, char *text, size_t size)
{
    static const char digits[] = "0123456789abcdef";
    size_t n = b.size < (size - 1) / 2 ? b.size : (size - 1) / 2;
    for (size_t i = 0; i < n; i++) {
        text[2 * i] = digits[b.data[i] >> 4];
        text[2 * i + 1] = digits[b.data[i] & 15];
    }
    text[2 * n] = '\0';
}
