/* The files of ctl/serve/console/, which are part of the program. */
#ifndef MQ_CTL_SERVE_FILES_H
#define MQ_CTL_SERVE_FILES_H

struct console_file {
    const char *path, *type, *text;
};

/* path: of a request. NULL: there is no such file. */
const struct console_file *console_file_find(const char *path);

#endif
