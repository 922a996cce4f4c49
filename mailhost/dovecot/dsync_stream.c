#include "mailhost/dovecot/dsync_stream.h"

#include <string.h>

#include "proto/tls_digest.h"

#define ESCAPE '\001'
#define ABSENT '\002'

static const char *const field_names[ITEM_FIELDS] = {
#define DSYNC_FIELD_NAME(field, name) [ITEM_##field] = name,
    DSYNC_FIELD_LIST(DSYNC_FIELD_NAME)
#undef DSYNC_FIELD_NAME
};

void dsync_stream_init(struct dsync_stream *s)
{
    *s = (struct dsync_stream){0};
    buffer_init(&s->line, DSYNC_LINE_MAX);
}

void dsync_stream_deinit(struct dsync_stream *s)
{
    buffer_deinit(&s->line);
}

static bool is(struct bytes b, const char *text)
{
    return b.size == strlen(text) && memcmp(b.data, text, b.size) == 0;
}

/* The next of the parts that tabs separate. false: there is none left. */
static bool take_part(struct bytes *rest, struct bytes *out_part)
{
    if (rest->data == NULL) {
        return false;
    }
    const uint8_t *tab = memchr(rest->data, '\t', rest->size);
    *out_part = *rest;
    if (tab == NULL) {
        *rest = (struct bytes){0};
        return true;
    }
    out_part->size = (size_t)(tab - rest->data);
    rest->data = tab + 1;
    rest->size -= out_part->size + 1;
    return true;
}

/* The place of a letter in DSYNC_KINDS; -1: unknown. */
static int kind_index(uint8_t letter)
{
    const char *at = letter == '\0' ? NULL : strchr(DSYNC_KINDS, letter);
    return at == NULL ? -1 : (int)(at - DSYNC_KINDS);
}

static enum status read_greeting(struct dsync_stream *s, struct bytes line)
{
    static const char version[] = "VERSION\tdsync\t";
    static const char major[] = "VERSION\tdsync\t3\t";
    if (line.size >= sizeof(major) - 1 && memcmp(line.data, major, sizeof(major) - 1) == 0) {
        s->state = STREAM_FIELDS;
        return OK;
    }
    if (line.size >= sizeof(version) - 1 && memcmp(line.data, version, sizeof(version) - 1) == 0) {
        return STATUS_VERSION;
    }
    return is(line, "") || is(line, "+") ? OK : STATUS_MALFORMED;
}

static uint8_t field_named(struct bytes name)
{
    uint8_t field = ITEM_FIELDS - 1;
    while (field != ITEM_NO_FIELD && !is(name, field_names[field])) {
        field--;
    }
    return field;
}

static bool is_plain(struct bytes name)
{
    size_t i = 0;
    while (i < name.size && name.data[i] > ' ') {
        i++;
    }
    return i == name.size;
}

/* A later version may announce a kind that we do not know. It is refused when it comes. */
static enum status read_fields(struct dsync_stream *s, struct bytes line)
{
    if (is(line, ".")) {
        s->state = STREAM_ITEMS;
        return OK;
    }
    int kind = line.size == 0 ? -1 : kind_index(line.data[0]);
    if (kind < 0) {
        return line.size == 0 ? STATUS_MALFORMED : OK;
    }
    struct bytes rest = {line.data + 1, line.size - 1}, name;
    if (s->columns_n[kind] > 0) {
        return STATUS_MALFORMED;
    }
    while (take_part(&rest, &name)) {
        uint8_t field = field_named(name), n = s->columns_n[kind];
        if (n == DSYNC_COLUMNS_MAX || !is_plain(name) ||
            (field != ITEM_NO_FIELD && memchr(s->columns[kind], field, n) != NULL)) {
            return STATUS_MALFORMED;
        }
        s->columns[kind][s->columns_n[kind]++] = field;
    }
    return OK;
}

/* Dovecot writes each value in one way only, but it reads other ways too. It takes \001\002 for an
 * absent field, for example. We would then take the next items for a body, and let them pass. */
static bool is_canonical(struct bytes value)
{
    bool canonical = value.size < 2 || value.data[0] != ABSENT || value.data[1] == ABSENT;
    for (size_t i = 0; canonical && i < value.size; i++) {
        canonical = value.data[i] != ESCAPE ||
                    (i + 1 < value.size && memchr("1trn", value.data[i + 1], 4) != NULL);
    }
    return canonical;
}

static enum status read_item(struct dsync_stream *s, struct bytes line, struct dsync_item *item)
{
    int kind = line.size == 0 ? -1 : kind_index(line.data[0]);
    if (is(line, ".")) {
        item->kind = ITEM_END;
        return OK;
    }
    if (kind < 0) {
        return STATUS_MALFORMED;
    }
    item->kind = (char)line.data[0];
    struct bytes rest = {line.size == 1 ? NULL : line.data + 1, line.size - 1}, value;
    for (unsigned i = 0; take_part(&rest, &value); i++) {
        if (i >= s->columns_n[kind] || !is_canonical(value)) {
            return STATUS_MALFORMED;
        }
        if (value.size != 1 || value.data[0] != ABSENT) {
            item->value[s->columns[kind][i]] = value;
        }
    }
    item->value[ITEM_NO_FIELD] = (struct bytes){0};
    if ((item->kind == 'M' || item->kind == 'A') && item->value[ITEM_STREAM].data != NULL) {
        s->state = STREAM_LINE;
    }
    return OK;
}

static enum status read_line(struct dsync_stream *s, struct bytes raw, struct dsync_item *item)
{
    struct bytes line = {raw.data, raw.size - 1};
    *item = (struct dsync_item){.kind = ITEM_TEXT, .raw = raw};
    /* Dovecot would end the line or the value there, and we would not. */
    if (memchr(line.data, '\r', line.size) != NULL || memchr(line.data, '\0', line.size) != NULL) {
        return STATUS_MALFORMED;
    }
    return s->state == STREAM_GREETS   ? read_greeting(s, line)
           : s->state == STREAM_FIELDS ? read_fields(s, line)
                                       : read_item(s, line, item);
}

/* As Dovecot's i_stream_create_dot() reads it. Returns how many bytes belong to the body. */
static size_t read_body(struct dsync_stream *s, const uint8_t *data, size_t size)
{
    size_t i = 0;
    while (i < size && s->state != STREAM_ITEMS) {
        if (s->state == STREAM_BODY) {
            const uint8_t *end = memchr(data + i, '\n', size - i);
            s->state = end == NULL ? STREAM_BODY : STREAM_LINE;
            i = end == NULL ? size : (size_t)(end - data) + 1;
            continue;
        }
        uint8_t c = data[i++];
        if (s->state == STREAM_LINE && c == '.') {
            s->state = STREAM_DOT;
        } else if (s->state == STREAM_DOT && c == '\r') {
            s->state = STREAM_DOT_CR;
        } else if (s->state != STREAM_LINE && c == '\n') {
            s->state = STREAM_ITEMS;
        } else {
            s->state = c == '\n' ? STREAM_LINE : STREAM_BODY;
        }
    }
    return i;
}

enum status dsync_stream_take(struct dsync_stream *s, const uint8_t *data, size_t size,
                              size_t *out_used, struct dsync_item *out_item)
{
    *out_used = 0;
    if (s->line_whole) {
        buffer_clear(&s->line);
        s->line_whole = false;
    }
    if (size == 0) {
        return STATUS_BUSY;
    }
    if (s->state >= STREAM_BODY) {
        *out_used = read_body(s, data, size);
        *out_item = (struct dsync_item){.kind = ITEM_TEXT, .raw = {data, *out_used}};
        return OK;
    }
    const uint8_t *end = memchr(data, '\n', size);
    struct bytes line = {data, end == NULL ? size : (size_t)(end - data) + 1};
    *out_used = line.size;
    if (end == NULL || s->line.size > 0) {
        enum status status = buffer_append(&s->line, line.data, line.size);
        if (status != OK || end == NULL) {
            return status != OK ? status : STATUS_BUSY;
        }
        s->line_whole = true;
        line = (struct bytes){s->line.data, s->line.size};
    }
    return line.size > DSYNC_LINE_MAX ? STATUS_TOO_BIG : read_line(s, line, out_item);
}

enum status dsync_stream_write(const struct dsync_stream *s, char kind,
                               const struct bytes value[ITEM_FIELDS], struct buffer *out)
{
    static const uint8_t absent = ABSENT;
    int index = kind_index((uint8_t)kind);
    unsigned columns_n = s->columns_n[index];
    const uint8_t *columns = s->columns[index];
    while (columns_n > 0 && value[columns[columns_n - 1]].data == NULL) {
        columns_n--;
    }
    enum status status = buffer_append(out, &kind, 1);
    for (unsigned i = 0; i < columns_n && status == OK; i++) {
        struct bytes v = value[columns[i]];
        status =
            v.data == NULL ? buffer_append(out, &absent, 1) : buffer_append(out, v.data, v.size);
        if (status == OK && i + 1 < columns_n) {
            status = buffer_append(out, "\t", 1);
        }
    }
    return status != OK ? status : buffer_append(out, "\n", 1);
}

enum status dsync_escape(struct bytes text, struct buffer *out)
{
    static const char letters[] = {[0] = '0', [1] = '1', ['\t'] = 't', ['\n'] = 'n', ['\r'] = 'r'};
    enum status status = OK;
    for (size_t i = 0; i < text.size && status == OK; i++) {
        uint8_t c = text.data[i];
        char pair[] = {ESCAPE, c < sizeof(letters) ? letters[c] : '\0'};
        status = pair[1] != '\0' ? buffer_append(out, pair, 2) : buffer_append(out, &c, 1);
    }
    return status;
}

struct uuid dsync_guid128(struct bytes guid)
{
    struct uuid id;
    uint8_t sum[TLS_SHA1_SIZE];
    if (!dsync_uuid(guid, &id)) {
        tls_digest_sha1(guid, sum);
        memcpy(id.bytes, sum + sizeof(sum) - sizeof(id), sizeof(id));
    }
    return id;
}

bool dsync_uuid(struct bytes value, struct uuid *out_guid)
{
    char text[UUID_TEXT_SIZE] = "";
    if (value.size == sizeof(text) - 1) {
        memcpy(text, value.data, value.size);
    }
    return uuid_parse(text, out_guid);
}

bool dsync_number(struct bytes value, uint64_t *out_n)
{
    uint64_t n = 0;
    for (size_t i = 0; i < value.size; i++) {
        if (value.data[i] < '0' || value.data[i] > '9' || i == 19) {
            return false;
        }
        n = n * 10 + (uint64_t)(value.data[i] - '0');
    }
    *out_n = n;
    return value.size > 0;
}
