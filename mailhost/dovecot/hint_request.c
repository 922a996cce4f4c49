#include "mailhost/dovecot/hint_request.h"

#include <jansson.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

/* Returns where the body begins, or NULL if the header is not complete. */
static const uint8_t *header_end(const uint8_t *data, size_t size)
{
    size_t n = size < HINT_HEADER_MAX ? size : HINT_HEADER_MAX;
    const uint8_t *at = memmem(data, n, "\r\n\r\n", 4);
    return at == NULL ? NULL : at + 4;
}

static enum status content_length(const char *line, size_t size, size_t *out_length)
{
    size_t n = 0, at = 0;
    while (at < size && (line[at] == ' ' || line[at] == '\t')) {
        at++;
    }
    if (at == size) {
        return STATUS_MALFORMED;
    }
    for (; at < size && line[at] != ' '; at++) {
        if (line[at] < '0' || line[at] > '9') {
            return STATUS_MALFORMED;
        }
        n = n * 10 + (size_t)(line[at] - '0');
        if (n > HINT_BODY_MAX) {
            return STATUS_TOO_BIG;
        }
    }
    *out_length = n;
    return OK;
}

/* A request without Content-Length has no body. */
static enum status body_length(const uint8_t *data, const uint8_t *end, size_t *out_length)
{
    static const char name[] = "content-length:";
    const char *line = (const char *)data, *last = (const char *)end;
    enum status s = OK;
    *out_length = 0;
    while (line < last && s == OK) {
        const char *next = memchr(line, '\n', (size_t)(last - line));
        size_t n = (size_t)(next - line);
        n -= n > 0 && line[n - 1] == '\r';
        if (n >= sizeof(name) - 1 && strncasecmp(line, name, sizeof(name) - 1) == 0) {
            s = content_length(line + sizeof(name) - 1, n - (sizeof(name) - 1), out_length);
        } else if (n >= 18 && strncasecmp(line, "transfer-encoding:", 18) == 0) {
            s = STATUS_MALFORMED;
        }
        line = next + 1;
    }
    return s;
}

/* name: of an event, or of an IMAP command. */
static enum user_hint kind_of(const char *name)
{
    static const struct {
        const char *name;
        enum user_hint kind;
    } kinds[] = {{"mail_delivery_finished", HINT_MAIL},
                 {"mail_user_session_finished", HINT_MESSAGES},
                 {"APPEND", HINT_MESSAGES},
                 {"CLOSE", HINT_MESSAGES},
                 {"COPY", HINT_MESSAGES},
                 {"EXPUNGE", HINT_MESSAGES},
                 {"MOVE", HINT_MESSAGES},
                 {"REPLACE", HINT_MESSAGES},
                 {"FETCH", HINT_FLAGS},
                 {"STORE", HINT_FLAGS}};
    for (size_t i = 0; name != NULL && i < sizeof(kinds) / sizeof(*kinds); i++) {
        if (strcasecmp(name + (strncasecmp(name, "UID ", 4) == 0 ? 4 : 0), kinds[i].name) == 0) {
            return kinds[i].kind;
        }
    }
    return HINT_EVENT;
}

static void hint_of(const uint8_t *body, size_t size, struct hint *out)
{
    json_t *event = json_loadb((const char *)body, size, JSON_DISABLE_EOF_CHECK, NULL);
    const json_t *fields = json_object_get(event, "fields");
    const char *user = json_string_value(json_object_get(fields != NULL ? fields : event, "user"));
    const json_t *command = json_object_get(fields, "cmd_name");
    *out = (struct hint){.kind = kind_of(json_string_value(json_object_get(event, "event")))};
    out->kind = out->kind == HINT_EVENT ? kind_of(json_string_value(command)) : out->kind;
    if (user != NULL && doveadm_user_valid(user)) {
        snprintf(out->user, USER_NAME_MAX + 1, "%s", user);
    }
    json_decref(event);
}

static enum status take_line(const uint8_t *data, size_t size, size_t *out_used, struct hint *out)
{
    const uint8_t *end = memchr(data, '\n', size);
    if (end == NULL) {
        return size >= HINT_BODY_MAX ? STATUS_TOO_BIG : STATUS_BUSY;
    }
    hint_of(data, (size_t)(end - data), out);
    *out_used = (size_t)(end - data) + 1;
    return OK;
}

enum status hint_request_take(const uint8_t *data, size_t size, size_t *out_used, struct hint *out)
{
    size_t length;
    if (hint_request_is_line(data, size)) {
        return take_line(data, size, out_used, out);
    }
    const uint8_t *body = size == 0 ? NULL : header_end(data, size);
    if (body == NULL) {
        return size >= HINT_HEADER_MAX ? STATUS_TOO_BIG : STATUS_BUSY;
    }
    enum status s = body_length(data, body, &length);
    if (s != OK) {
        return s;
    }
    if (size - (size_t)(body - data) < length) {
        return STATUS_BUSY;
    }
    hint_of(body, length, out);
    *out_used = (size_t)(body - data) + length;
    return OK;
}
