/* Log lines to stderr, one write each, so that lines of several threads never mix. */
#include "base/log_line.h"

#include <stdarg.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/text.h"

#define LINE_MAX_BYTES 1000

static enum log_level level_min = LOG_LEVEL_INFO;
static void (*line_sink)(void *, enum log_level, const char *);
static void *line_sink_arg;

void log_line_set_level(enum log_level level)
{
    level_min = level;
}

void log_line_set_sink(void (*sink)(void *, enum log_level, const char *), void *arg)
{
    line_sink = sink;
    line_sink_arg = arg;
}

struct line {
    char text[LINE_MAX_BYTES + 2];
    size_t used;
    bool quoted; /* between the quotes of a field */
    bool full;
};

/* Appends a whole piece or ends the line, so that no character and no escape is cut. */
static void put(struct line *l, const char *piece, size_t size)
{
    l->full = l->full || l->used + size >= LINE_MAX_BYTES;
    if (!l->full) {
        memcpy(l->text + l->used, piece, size);
        l->used += size;
    }
}

/* systemd names the device and inode of the stream to the journal. Standard error may have been
 * redirected since then. */
static bool to_journal(void)
{
    char stream[64];
    struct stat st;
    const char *journal = getenv("JOURNAL_STREAM");
    if (journal == NULL || fstat(STDERR_FILENO, &st) != 0) {
        return false;
    }
    snprintf(stream, sizeof(stream), "%llu:%llu", (unsigned long long)st.st_dev,
             (unsigned long long)st.st_ino);
    return strcmp(stream, journal) == 0;
}

/* The journal takes the priority off the line, see sd-daemon(3). */
static void put_priority(struct line *l, enum log_level level)
{
    static const char *const priorities[] = {[LOG_LEVEL_DEBUG] = "<7>",
                                             [LOG_LEVEL_INFO] = "<6>",
                                             [LOG_LEVEL_WARN] = "<4>",
                                             [LOG_LEVEL_ERROR] = "<3>"};
    if (line_sink == NULL && to_journal()) {
        put(l, priorities[level], 3);
    }
}

static void put_time(struct line *l)
{
    if (getenv("MQ_LOG_TIME") == NULL) {
        return;
    }
    struct timespec t;
    struct tm tm;
    clock_gettime(CLOCK_REALTIME, &t);
    gmtime_r(&t.tv_sec, &tm);
    int n = snprintf(l->text + l->used, LINE_MAX_BYTES - l->used, "%02d:%02d:%02d.%03ld ",
                     tm.tm_hour, tm.tm_min, tm.tm_sec, t.tv_nsec / 1000000);
    l->used += n > 0 ? (size_t)n : 0;
}

/* Appends at most `size` bytes of a text. Escapes keep the text from ending its field or beginning
 * another. */
static void put_text(struct line *l, const char *text, size_t size)
{
    size_t left = strnlen(text, size);
    while (left > 0 && !l->full) {
        char escape[8];
        uint32_t code = 0xfffd; /* stands for a byte that is no UTF-8 */
        size_t n = text_character(text, left, &code);
        bool ends = code == ' ' || code == '"' || code == '\\'; /* would end an unquoted field */
        if (n == 0 || text_hidden(code) || (ends && !l->quoted)) {
            snprintf(escape, sizeof(escape), "\\u%04x", (unsigned)(code & 0xffff));
            put(l, escape, 6);
        } else if (ends && code != ' ') {
            put(l, "\\", 1);
            put(l, text, 1);
        } else {
            put(l, text, n);
        }
        n = n > 0 ? n : 1;
        text += n;
        left -= n;
    }
}

/* Appends one directive of the format, from its % on, and returns where it ends. An unknown
 * directive ends the line, because the size of its argument is not known. */
static const char *put_directive(struct line *l, const char *from, va_list *args)
{
    char directive[16], number[64];
    size_t size = 1 + strspn(from + 1, "0123456789.-+#lz");
    char kind = from[size];
    const char *dot = memchr(from, '.', size);
    int n = -1;
    if (kind == 's') {
        const char *text = va_arg(*args, const char *);
        put_text(l, text != NULL ? text : "(null)",
                 dot != NULL ? strtoul(dot + 1, NULL, 10) : SIZE_MAX);
        return from + size + 1;
    }
    if (kind != '\0' && strchr("duxc", kind) != NULL && size + 2 <= sizeof(directive)) {
        memcpy(directive, from, size + 1);
        directive[size + 1] = '\0';
        if (memchr(from, 'l', size) != NULL || memchr(from, 'z', size) != NULL) {
            _Static_assert(sizeof(long) == sizeof(long long) && sizeof(long) == sizeof(size_t), "");
            n = snprintf(number, sizeof(number), directive, va_arg(*args, long long));
        } else {
            n = snprintf(number, sizeof(number), directive, va_arg(*args, int));
        }
    }
    if (n < 0 || (size_t)n >= sizeof(number)) {
        l->full = true;
        return from + strlen(from);
    }
    put(l, number, (size_t)n);
    return from + size + 1;
}

void log_line(enum log_level level, const char *format, ...)
{
    struct line l = {.used = 0};
    va_list args;
    if (level < level_min) {
        return;
    }
    put_priority(&l, level);
    put_time(&l);
    va_start(args, format);
    while (*format != '\0' && !l.full) {
        if (format[0] == '%' && format[1] != '%') {
            format = put_directive(&l, format, &args);
            continue;
        }
        l.quoted = l.quoted != (*format == '"');
        put(&l, format, 1);
        format += *format == '%' ? 2 : 1;
    }
    va_end(args);
    l.text[l.used] = '\0';
    if (line_sink != NULL) {
        line_sink(line_sink_arg, level, l.text);
        return;
    }
    l.text[l.used++] = '\n';
    ssize_t written = write(STDERR_FILENO, l.text, l.used);
    (void)written; /* there is no place to report this failure */
}
