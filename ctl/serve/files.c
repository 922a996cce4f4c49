#include "ctl/serve/files.h"

#include <string.h>

/* CMakeLists.txt sets MQ_CONSOLE to the directory. */
#define EMBED(symbol, file)                                                 \
    __asm__(".pushsection .rodata\n" #symbol ": .incbin \"" MQ_CONSOLE file \
            "\"\n.byte 0\n"                                                 \
            ".popsection");                                                 \
    extern const char symbol[] __attribute__((visibility("hidden")))

EMBED(console_html, "index.html");
EMBED(console_css, "console.css");
EMBED(console_js, "console.js");
EMBED(console_icon, "icon.svg");

const struct console_file *console_file_find(const char *path)
{
    static const struct console_file files[] = {
        {"/", "text/html; charset=utf-8", console_html},
        {"/console.css", "text/css; charset=utf-8", console_css},
        {"/console.js", "text/javascript; charset=utf-8", console_js},
        {"/icon.svg", "image/svg+xml", console_icon}};
    for (size_t i = 0; i < sizeof(files) / sizeof(*files); i++) {
        if (strcmp(files[i].path, path) == 0) {
            return &files[i];
        }
    }
    return NULL;
}
