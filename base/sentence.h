/* Sentences for people, written piece by piece into memory of the caller. A text that is too long
 * is cut after a word, and always ends with a NUL. No call fails. Pure. */
#ifndef MQ_BASE_SENTENCE_H
#define MQ_BASE_SENTENCE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct sentence {
    char *text;
    size_t size, used; /* used < size, without the NUL */
    bool cut;          /* the text was too long; sentence_add() adds no more */
};

/* size > 0. */
void sentence_init(struct sentence *s, char *text, size_t size);
void sentence_add(struct sentence *s, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* "0.03s", "6m12s", "3h", "84d". */
#define SPAN_TEXT_SIZE 24
const char *span_format(uint64_t ms, char text[SPAN_TEXT_SIZE]);
/* The span from at_ms to now_ms; "0.00s" if at_ms is later, because two clocks differ. */
const char *age_format(uint64_t now_ms, uint64_t at_ms, char text[SPAN_TEXT_SIZE]);
/* "512B", "2.9K", "14G". */
const char *size_format(uint64_t bytes, char text[SPAN_TEXT_SIZE]);
/* "1 message is", "0 messages are". The text of COUNT() lives until the end of its block. */
#define COUNT_TEXT_SIZE 128
const char *count_format(uint64_t n, const char *one, const char *many, char text[COUNT_TEXT_SIZE]);
#define COUNT(n, one, many) count_format(n, one, many, (char[COUNT_TEXT_SIZE]){0})
/* The time of day, UTC: "03:01:00Z". */
#define TIME_TEXT_SIZE 16
const char *time_format(uint64_t unix_ms, char text[TIME_TEXT_SIZE]);
/* With the date, as clusterctl reads it: "2026-11-24T03:01:00Z". */
#define DATE_TEXT_SIZE 32
const char *date_format(uint64_t unix_ms, char text[DATE_TEXT_SIZE]);

#endif
