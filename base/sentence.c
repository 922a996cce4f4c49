#include "base/sentence.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/must.h"
#include "base/text.h"

void sentence_init(struct sentence *s, char *text, size_t size)
{
    must(size > 0);
    *s = (struct sentence){.text = text, .size = size};
    text[0] = '\0';
}

void sentence_add(struct sentence *s, const char *format, ...)
{
    if (s->cut) {
        return;
    }
    va_list args;
    va_start(args, format);
    size_t n = (size_t)vsnprintf(s->text + s->used, s->size - s->used, format, args);
    va_end(args);
    s->cut = n >= s->size - s->used;
    s->used = s->cut ? s->size - 1 : s->used + n;
    if (s->cut) {
        text_cut(s->text, s->size);
    }
}

const char *span_format(uint64_t ms, char text[SPAN_TEXT_SIZE])
{
    struct sentence s;
    unsigned long long seconds = ms / 1000;
    sentence_init(&s, text, SPAN_TEXT_SIZE);
    if (ms < 60000) {
        sentence_add(&s, "%llu.%02us", seconds, (unsigned)(ms % 1000 / 10));
    } else if (seconds < 3600) {
        sentence_add(&s, "%llum%02us", seconds / 60, (unsigned)(seconds % 60));
    } else if (seconds < 2 * 86400) {
        sentence_add(&s, "%lluh", seconds / 3600);
    } else {
        sentence_add(&s, "%llud", seconds / 86400);
    }
    return text;
}

const char *age_format(uint64_t now_ms, uint64_t at_ms, char text[SPAN_TEXT_SIZE])
{
    return span_format(now_ms > at_ms ? now_ms - at_ms : 0, text);
}

const char *size_format(uint64_t bytes, char text[SPAN_TEXT_SIZE])
{
    static const char units[] = "BKMGTP";
    unsigned unit = 0;
    double value = (double)bytes;
    while (value >= 1024 && unit < 5) {
        value /= 1024;
        unit++;
    }
    snprintf(text, SPAN_TEXT_SIZE, unit == 0 || value >= 10 ? "%.0f%c" : "%.1f%c", value,
             units[unit]);
    return text;
}

const char *time_format(uint64_t unix_ms, char text[TIME_TEXT_SIZE])
{
    struct sentence s;
    unsigned seconds = (unsigned)(unix_ms / 1000 % 86400);
    sentence_init(&s, text, TIME_TEXT_SIZE);
    sentence_add(&s, "%02u:%02u:%02uZ", seconds / 3600, seconds / 60 % 60, seconds % 60);
    return text;
}

/* Pure code may not call gmtime_r(). This is Howard Hinnant's civil_from_days(): its years begin in
 * March, and an era has 400 years. */
const char *date_format(uint64_t unix_ms, char text[DATE_TEXT_SIZE])
{
    char time[TIME_TEXT_SIZE];
    struct sentence s;
    uint64_t days = unix_ms / 86400000 + 719468;
    unsigned of_era = (unsigned)(days % 146097);
    unsigned year = (of_era - of_era / 1460 + of_era / 36524 - of_era / 146096) / 365;
    unsigned of_year = of_era - (365 * year + year / 4 - year / 100);
    unsigned month = (5 * of_year + 2) / 153;
    sentence_init(&s, text, DATE_TEXT_SIZE);
    sentence_add(
        &s, "%llu-%02u-%02uT%s", (unsigned long long)(days / 146097 * 400 + year + (month >= 10)),
        (month + 2) % 12 + 1, of_year - (153 * month + 2) / 5 + 1, time_format(unix_ms, time));
    return text;
}

const char *count_format(uint64_t n, const char *one, const char *many, char text[COUNT_TEXT_SIZE])
{
    struct sentence s;
    sentence_init(&s, text, COUNT_TEXT_SIZE);
    sentence_add(&s, "%llu %s", (unsigned long long)n, n == 1 ? one : many);
    return text;
}
