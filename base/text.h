/* Makes foreign names and sentences safe to show: on a screen, in a log, in a command line. They
 * come from mail users, senders, other nodes and other programs. Pure. */
#ifndef MQ_BASE_TEXT_H
#define MQ_BASE_TEXT_H

#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The number of bytes of the UTF-8 character at `at`. 0 when there is none: the bytes are overlong,
 * a surrogate, or cut. A NUL ends a character too, so `left` may be SIZE_MAX for a C string. */
size_t text_character(const char *at, size_t left, uint32_t *out_code);
/* Invisible characters that change how a text looks: control characters, line and paragraph
 * separators, and marks that change the direction of writing. */
bool text_hidden(uint32_t code);
/* Replaces each hidden character, and each byte that is not UTF-8, by a question mark. In place. */
void text_clean(char *text);
/* Ends a sentence that has overflowed its `size` bytes with its last whole word and "...". A very
 * short text stays as it is. */
void text_cut(char *text, size_t size);
/* As snprintf, for sentences and names that people read: text_cut() ends what does not fit. */
void text_format(char *out, size_t size, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void text_format_list(char *out, size_t size, const char *format, va_list args);
/* Returns the name if a shell takes it for one plain word and not for an option, otherwise the
 * placeholder. Use it for every command that a message shows. */
const char *text_word(const char *name, const char *placeholder);
/* Prepares a name for a sentence. A plain word is returned as it is. Any other name is cleaned,
 * quoted, and cut with "..." if it is long; it is then in `out`. */
#define TEXT_NAME_SIZE 140
const char *text_name(const char *name, char out[TEXT_NAME_SIZE]);

#endif
