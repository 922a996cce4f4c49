/* What a command answers: a verdict, lines for people, one table, and the same as JSON (the
 * envelope of api v1). A command fills a screen, and screen_print writes it as the user asked.
 *
 * A row is a JSON object with facts. Each column names the fact that it shows, so a command writes
 * a fact once for table, CSV and JSON. An unknown fact is null in JSON and "?" in a table, never 0
 * or an old value. Identifiers of 64 bits are strings in JSON. The screen removes control
 * characters from all text before it reaches a terminal. */
#ifndef MQ_CTL_OUTPUT_SCREEN_H
#define MQ_CTL_OUTPUT_SCREEN_H

#include <jansson.h>
#include <stdio.h>

#include "base/buffer.h"
#include "base/identity.h"
#include "base/sentence.h"
#include "base/severity.h"
#include "base/text.h"
#include "ctl/cli/exit_code.h"
#include "ctl/cli/options.h"

#define SCREEN_COLUMNS_MAX 24
#define SCREEN_ROWS_MAX    1000000u

enum column_form {
    AS_IS = 0,     /* a text, a number, yes or no, or the words of a list */
    AS_SIZE = 1,   /* the fact is bytes */
    AS_SPAN = 2,   /* the fact is seconds */
    OR_DASH = 4,   /* null or "" means that there is none, and not that it is unknown */
    WIDE_ONLY = 8, /* a table shows it with -o wide only */
};

struct column {
    const char *heading;
    const char *key; /* of the fact; NULL: screen_cell() fills the column */
    unsigned form;   /* bits of enum column_form */
};

struct screen {
    const char *kind; /* NULL: the command has printed its answer by itself */
    enum exit_code code;
    enum severity severity;
    bool verdict;  /* the summary is printed with its severity in front */
    unsigned told; /* so many first messages are in the summary; the text leaves them out */
    bool messages_elsewhere; /* only JSON has the messages; another command prints them */
    char summary[1024];
    bool answer;         /* the lines are printed even with --quiet */
    bool verbatim;       /* the same, and they are never wrapped */
    struct buffer lines; /* before the table, each with its newline */
    struct buffer notes; /* behind it */
    struct column columns[SCREEN_COLUMNS_MAX];
    char headings[SCREEN_COLUMNS_MAX][NAME_MAX_BYTES + 1];
    unsigned columns_n, rows_n;
    struct buffer cells; /* NUL-terminated, row by row */
    size_t row_at;       /* where the last row begins in cells */
    json_t *data, *messages;
    json_t *rows; /* borrowed from data; may be NULL */
    /* where it comes from */
    char banner[NAME_MAX_BYTES + 64]; /* stands before the lines; may be empty */
    char cluster_name[NAME_MAX_BYTES + 1];
    char cluster_id[UUID_TEXT_SIZE];
    uint64_t epoch; /* of the directory; 0 = unknown */
    char node[NAME_MAX_BYTES + 1];
    bool quorum;
    uint64_t age_ms, as_of_ms;
};

void screen_init(struct screen *s, const char *kind);
void screen_deinit(struct screen *s); /* may be repeated */
void screen_line(struct screen *s, const char *format, ...) __attribute__((format(printf, 2, 3)));
void screen_note(struct screen *s, const char *format, ...) __attribute__((format(printf, 2, 3)));
void screen_summary(struct screen *s, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Sets a fact of the whole answer. The value is taken. */
void screen_set(struct screen *s, const char *key, json_t *value);
/* Begins the table. `list` is the key of its rows in JSON; with NULL they are not in JSON. A column
 * without a heading ends `columns`. */
void screen_table(struct screen *s, const char *list, const struct column *columns);
/* One more column, before the first row. The heading is copied. */
void screen_column(struct screen *s, const char *heading, const char *key, unsigned form);
/* Adds a row. `facts` is taken. The cell of a fact that the row lacks is empty. */
void screen_row(struct screen *s, json_t *facts);
/* Replaces a cell of the last row, where people need other words than the plain fact. */
void screen_cell(struct screen *s, const char *heading, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void screen_message(struct screen *s, const char *id, enum severity severity, const char *object,
                    const char *text, const char *hint);
/* Adds to the last message since when it holds (Unix time; 0: unknown), and what not to do. */
void screen_message_more(struct screen *s, uint64_t since_ms, const char *avoid);
/* Tables and sentences are at most 100 columns wide, except with -o wide. A cell that does not
 * fit is cut and ends in ~. Colours appear only when `out` is a terminal that wants them. */
void screen_print(const struct screen *s, const struct options *o, FILE *out);
/* How many lines a terminal gets from screen_print(). 0: memory has run out. */
unsigned screen_height(const struct screen *s);
/* True if `out` is a terminal, and neither an option nor the environment forbids colours. */
bool screen_coloured(const struct options *o, FILE *out);
#define COLOUR_END "\033[0m"

/* Prints JSON without a final newline. It escapes hidden characters (base/text.h), because a
 * terminal may show the output. */
void screen_dump_json(const json_t *value, size_t flags, FILE *out);

/* JSON values. Bytes that are no UTF-8 become "?". */
json_t *json_text(const char *text);
json_t *json_text_or_null(const char *text); /* null for NULL and "" */
json_t *json_text_sized(const char *text, size_t size);
json_t *json_u64(uint64_t value); /* identifiers and indexes of 64 bits: a string */
json_t *json_u64_or_null(bool known, uint64_t value);
json_t *json_count(uint64_t value); /* what can be added up: a number */
json_t *json_count_or_null(bool known, uint64_t value);
json_t *json_time(uint64_t unix_ms);     /* RFC 3339; null for 0 */
json_t *json_date(int64_t unix_seconds); /* RFC 3339; null outside the years 0 to 9999 */
json_t *json_seconds(bool known, uint64_t ms);
json_t *json_hex(struct bytes b);
void hex_format(struct bytes b, char *text, size_t size); /* cut at size - 1 */
/* The number of columns that the text takes on a terminal. */
size_t text_width(const char *text);
/* The number of bytes at the start of the text that fit into `width` columns. */
size_t text_fits(const char *text, size_t width);

#endif
