#include "mailhost/shadow/queue_file.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

/* Sizes, times, the full name, inspection, the original recipient, warnings, flags, VERP, and so
 * on. A replay needs none of them. */
#define PASSED_OVER "CTcFIOWKfrePVm"

enum place { IN_ENVELOPE, IN_HEADERS, IN_MESSAGE_ID, IN_BODY, BEHIND_TEXT };

struct reader {
    struct queue_file *file;
    struct buffer *text;
    enum place place;
    bool continues; /* the next record continues the last line */
    struct queue_recipient next;
    struct bytes redirect;
};

static bool skip(struct bytes *b, const char *word)
{
    size_t n = strlen(word);
    bool has = b->size >= n && strncasecmp((const char *)b->data, word, n) == 0;
    *b = has ? (struct bytes){b->data + n, b->size - n} : *b;
    return has;
}

static uint64_t number(struct bytes b)
{
    uint64_t n = 0;
    while (skip(&b, " ")) {
    }
    for (size_t i = 0; i < b.size && i < 18 && b.data[i] >= '0' && b.data[i] <= '9'; i++) {
        n = n * 10 + (uint64_t)(b.data[i] - '0');
    }
    return n;
}

static enum status refuse(struct reader *r, const char *what, int type)
{
    snprintf(r->file->why, sizeof(r->file->why), "%s (record type %d)", what, type);
    return STATUS_WRONG_FORMAT;
}

/* ---- the text ---- */

static void find_message_id(struct reader *r, struct bytes line)
{
    char *id = r->file->message_id;
    size_t n = 0;
    if (r->place == IN_MESSAGE_ID && !skip(&line, " ") && !skip(&line, "\t")) {
        r->place = IN_HEADERS;
    }
    if (r->place == IN_HEADERS && line.size == 0) {
        r->place = IN_BODY;
    } else if (r->place == IN_HEADERS && skip(&line, "Message-ID:")) {
        r->place = IN_MESSAGE_ID;
    }
    for (size_t i = 0; r->place == IN_MESSAGE_ID && i < line.size && line.data[i] != '>'; i++) {
        if (line.data[i] == '<') {
            n = 0;
        } else if (line.data[i] > ' ' && line.data[i] < 0x7f && n < MESSAGE_ID_MAX) {
            id[n++] = (char)line.data[i];
        }
        id[n] = '\0';
    }
    r->place = n > 0 ? IN_BODY : r->place;
}

static enum status take_text(struct reader *r, int type, struct bytes data)
{
    if (type == 'X') {
        r->place = BEHIND_TEXT;
        return OK;
    }
    if (type != 'N' && type != 'L') {
        return refuse(r, "its text has an unknown record", type);
    }
    if (!r->continues) {
        find_message_id(r, data);
    }
    r->continues = type == 'L';
    enum status s = r->text != NULL ? buffer_append(r->text, data.data, data.size) : OK;
    return s == OK && r->text != NULL && type == 'N' ? buffer_append(r->text, "\r\n", 2) : s;
}

/* ---- the envelope ---- */

static void take_attribute(struct reader *r, struct bytes b)
{
    if (skip(&b, "dsn_orig_rcpt=")) {
        r->next.original = b;
    } else if (skip(&b, "notify_flags=")) {
        r->next.notify = (unsigned)number(b);
    } else if (skip(&b, "envelope_id=")) {
        r->file->envelope_id = b;
    } else if (skip(&b, "ret_flags=")) {
        r->file->returns = (unsigned)number(b);
    } else if (skip(&b, "encoding=")) {
        r->file->eight_bit = skip(&b, "8bit");
    }
}

/* '/' is a recipient that a milter has deleted. */
static enum status take_envelope(struct reader *r, int type, struct bytes data)
{
    enum status s = OK;
    if (type == 'R' || type == 'D' || type == '/') {
        r->next.address = data;
        r->next.marked = type == 'D';
        s = type != '/' ? buffer_append(&r->file->memory, &r->next, sizeof(r->next)) : OK;
        r->next = (struct queue_recipient){0};
    } else if (type == 'A') {
        take_attribute(r, data);
    } else if (type == 'S') {
        r->file->sender = data;
    } else if (type == 'L') {
        r->file->filter = data;
    } else if (type == '>') {
        r->redirect = data;
    } else if (type == 'M' && r->place == IN_ENVELOPE) {
        r->place = IN_HEADERS;
    } else if (type == '\0' || strchr(PASSED_OVER, type) == NULL) {
        s = refuse(r, "its envelope has an unknown record", type);
    }
    return s;
}

static enum status finish(struct reader *r)
{
    struct queue_file *f = r->file;
    if (r->place != BEHIND_TEXT || f->sender.data == NULL) {
        return refuse(r, "it ends without a sender or a text", 'E');
    }
    f->recipients = (void *)f->memory.data;
    f->recipients_n = f->memory.size / sizeof(*f->recipients);
    if (r->redirect.size > 0 && f->recipients_n > 0) {
        f->recipients[0].address = r->redirect;
        f->recipients[0].marked = false;
        f->recipients_n = 1;
    }
    return OK;
}

/* ---- records ---- */

/* Moves *at behind the record. */
static bool read_record(struct bytes file, size_t *at, int *out_type, struct bytes *out)
{
    uint64_t size = 0;
    unsigned shift = 0;
    if (*at >= file.size) {
        return false;
    }
    *out_type = file.data[(*at)++];
    do {
        if (*at >= file.size || shift > 28) {
            return false;
        }
        size |= (uint64_t)(file.data[*at] & 0x7f) << shift;
        shift += 7;
    } while ((file.data[(*at)++] & 0x80) != 0);
    if (size > file.size - *at) {
        return false;
    }
    *out = (struct bytes){file.data + *at, size};
    *at += size;
    return true;
}

/* No byte is read twice, unless pointers make a loop. */
enum status queue_file_read(struct bytes file, struct queue_file *out, struct buffer *text)
{
    struct reader r = {.file = out, .text = text};
    struct bytes data;
    enum status s = OK;
    int type = 0;
    *out = (struct queue_file){0};
    for (size_t at = 0, used = 0; s == OK; used += data.size + 2) {
        if (used > file.size || !read_record(file, &at, &type, &data)) {
            return refuse(&r, "it has no end record", type);
        }
        if (type == 'E') {
            return finish(&r);
        } else if (type == 'p') {
            at = number(data) != 0 ? number(data) : at;
        } else if (type != 'w') { /* deleted text */
            bool in_text = r.place > IN_ENVELOPE && r.place < BEHIND_TEXT;
            s = in_text ? take_text(&r, type, data) : take_envelope(&r, type, data);
        }
    }
    return s;
}

void queue_file_deinit(struct queue_file *f)
{
    buffer_deinit(&f->memory);
}
