/* Finds where objects begin and end, a character at a time; jansson reads each of them. */
#include "mailhost/queue/postqueue.h"

#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "proto/command.pb-c.h"

#define STRING_MAX 2048u /* bytes kept of a JSON string; a fully escaped address fits */
#define RECIPIENTS "\"recipients\""

void postqueue_begin(struct postqueue *p)
{
    p->place = BETWEEN_LINES;
    p->in_string = p->dropping = false; /* the last listing may have been cut anywhere */
    p->escape = 0;
    p->bad = p->items = 0;
}

bool postqueue_end(const struct postqueue *p)
{
    return p->place == BETWEEN_LINES && p->bad == 0;
}

/* ---- texts ---- */

void feed_text_clean(char *text, size_t max)
{
    size_t size = 0;
    while (text[size] != '\0') {
        uint32_t code;
        size_t n = text_character(text + size, SIZE_MAX, &code);
        if (n == 0 || code < 0x20 || code == 0x7f) {
            text[size] = '?';
            n = 1;
        }
        if (size + n > max) {
            break;
        }
        size += n;
    }
    text[size] = '\0';
}

/* out stays as it is if there is no such text. false: the text was too long, and ends in "..." */
static bool copy_text(const json_t *object, const char *key, char *out, size_t max)
{
    const char *text = json_string_value(json_object_get(object, key));
    if (text == NULL) {
        return true;
    }
    size_t n = strlen(text);
    snprintf(out, max + 1, "%s", text);
    feed_text_clean(out, n > max ? max - 3 : max);
    if (n > max) {
        memcpy(out + strlen(out), "...", sizeof("..."));
    }
    return n <= max;
}

/* ---- objects ---- */

/* Parses the text from `from` on, and removes it from the buffer. NULL: it is no JSON. */
static json_t *parse(struct postqueue *p, size_t from)
{
    p->text[p->text_n] = '\0';
    p->text_n = from;
    feed_text_clean(p->text + from, SIZE_MAX); /* jansson refuses other bytes */
    return json_loads(p->text + from, JSON_ALLOW_NUL, NULL);
}

static bool end_recipient(struct postqueue *p)
{
    struct postqueue_item *i = &p->item;
    struct postqueue_recipient *r = &p->recipient;
    json_t *j = parse(p, p->recipient_at);
    memset(r, 0, sizeof(*r));
    bool whole = copy_text(j, "address", r->address, POSTQUEUE_ADDRESS_MAX);
    copy_text(j, "orig_address", r->orig_address, POSTQUEUE_ADDRESS_MAX);
    copy_text(j, "delay_reason", r->reply, POSTQUEUE_REPLY_MAX);
    copy_text(j, "bounce_reason", r->reply, POSTQUEUE_REPLY_MAX);
    copy_text(j, "other_reason", r->reply, POSTQUEUE_REPLY_MAX);
    if (!whole || r->address[0] == '\0' || i->recipients_n == POSTQUEUE_RECIPIENTS_MAX) {
        i->recipients_omitted++;
    } else {
        i->recipients[i->recipients_n++] = *r;
    }
    p->place = IN_RECIPIENTS;
    json_decref(j);
    return j != NULL;
}

static int state_of(const char *text)
{
    static const char *const names[] = {"",     "incoming", "active", "deferred",
                                        "hold", "maildrop", "corrupt"};
    for (int i = 1; i < (int)(sizeof(names) / sizeof(*names)); i++) {
        if (strcmp(text, names[i]) == 0) {
            return i;
        }
    }
    return MQ__QUEUE_ITEM__STATE__NONE;
}

static bool id_ok(const char *id)
{
    size_t n = strspn(id, "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz");
    return n > 0 && id[n] == '\0';
}

static bool copy_number(const json_t *object, const char *key, uint64_t *out)
{
    json_int_t n = json_integer_value(json_object_get(object, key));
    *out = n > 0 ? (uint64_t)n : 0;
    return n > 0;
}

/* false: something is missing that every item has. */
static bool end_item(struct postqueue *p, bool *out_enough)
{
    struct postqueue_item *i = &p->item;
    char state[POSTQUEUE_ID_MAX + 1] = "";
    json_t *j = parse(p, 0);
    bool good = copy_number(j, "arrival_time", &i->arrival);
    copy_number(j, "message_size", &i->size);
    copy_text(j, "queue_id", i->id, POSTQUEUE_ID_MAX);
    copy_text(j, "queue_name", state, POSTQUEUE_ID_MAX);
    copy_text(j, "sender", i->sender, POSTQUEUE_ADDRESS_MAX);
    if (strcmp(i->sender, "MAILER-DAEMON") == 0) { /* how postqueue writes the null sender */
        i->sender[0] = '\0';
    }
    i->forced_expire = json_is_true(json_object_get(j, "forced_expire"));
    i->state = state_of(state);
    json_decref(j);
    if (!good || !id_ok(i->id) || i->state == MQ__QUEUE_ITEM__STATE__NONE) {
        return false;
    }
    p->place = BETWEEN_LINES;
    p->items++;
    *out_enough = !p->on_item(p, i);
    return true;
}

/* ---- characters ---- */

/* false: there is no room. */
static bool add(struct postqueue *p, char c)
{
    if (p->text_n == sizeof(p->text) - 1) {
        return false;
    }
    p->text[p->text_n++] = c;
    return true;
}

/* The end of a string that is too long is dropped, but no escape is cut. */
static bool in_string(struct postqueue *p, char c)
{
    if (p->escape == 0) {
        p->dropping = p->text_n - p->string_at > STRING_MAX;
    }
    if (p->escape > 0) {
        p->escape = p->escape == 5 && c != 'u' ? 0 : p->escape - 1;
    } else if (c == '\\') {
        p->escape = 5;
    } else if (c == '"') {
        p->in_string = p->dropping = false;
    }
    return c != '\n' && (p->dropping || add(p, c == '\0' ? '?' : c));
}

static void begin_item(struct postqueue *p)
{
    memset(&p->item, 0, offsetof(struct postqueue_item, recipients));
    p->place = IN_ITEM;
    p->depth = 0;
    p->text_n = p->string_at = 0;
}

/* Between two recipients, which jansson reads one by one. */
static bool in_recipients(struct postqueue *p, char c)
{
    if (c == '{') {
        p->place = IN_RECIPIENT;
        p->recipient_at = p->text_n;
    } else if (c == ']') {
        p->place = IN_ITEM;
    }
    return c == '{' || c == ']' || c == ',' || c == ' ';
}

static bool outside(struct postqueue *p, char c, bool *out_enough)
{
    c = c == '\t' || c == '\r' ? ' ' : c;
    if (p->place == BETWEEN_LINES) {
        if (c != '{') {
            return c == '\n' || c == ' ';
        }
        begin_item(p);
    }
    if (p->place == IN_RECIPIENTS) {
        if (!in_recipients(p, c)) {
            return false;
        }
        if (p->place == IN_RECIPIENTS) {
            return true;
        }
    }
    if (c == '"') {
        p->in_string = true;
        p->string_at = p->text_n;
    }
    p->depth += c == '{' || c == '[';
    p->depth -= c == '}' || c == ']';
    if (c == '\n' || c == '\0' || !add(p, c)) {
        return false;
    }
    if (p->place == IN_RECIPIENT) {
        return p->depth > 2 || end_recipient(p);
    }
    if (c == '[' && p->depth == 2 &&
        strncmp(p->text + p->string_at, RECIPIENTS, sizeof(RECIPIENTS) - 1) == 0) {
        p->place = IN_RECIPIENTS;
    }
    return p->depth > 0 || end_item(p, out_enough);
}

size_t postqueue_input(struct postqueue *p, const char *data, size_t size)
{
    bool enough = false;
    size_t i = 0;
    for (; i < size && !enough; i++) {
        if (p->place == IN_BAD_LINE) {
            p->place = data[i] == '\n' ? BETWEEN_LINES : IN_BAD_LINE;
        } else if (!(p->in_string ? in_string(p, data[i]) : outside(p, data[i], &enough))) {
            p->bad++;
            p->in_string = false;
            p->escape = 0;
            p->place = data[i] == '\n' ? BETWEEN_LINES : IN_BAD_LINE;
        }
    }
    return i;
}
