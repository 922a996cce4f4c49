/* These functions are not in text.c, because apply uses that file and may not call printf. */
#include "base/text.h"

#include <stdarg.h>
#include <stdio.h>

void text_format_list(char *out, size_t size, const char *format, va_list args)
{
    if (vsnprintf(out, size, format, args) >= (int)size) {
        text_cut(out, size);
    }
}

void text_format(char *out, size_t size, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    text_format_list(out, size, format, args);
    va_end(args);
}
