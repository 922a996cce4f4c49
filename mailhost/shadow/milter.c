#include "mailhost/shadow/milter.h"

#include <string.h>

#define VERSION       6u
#define NAMES_MACROS  0x100u /* SMFIF_SETSYMLIST */
#define EVENTS_UNSEEN 0x37bu /* SMFIP_NO..., all but NOMAIL */
/* The macros of MAIL FROM (2), and those of the end of the message (5). */
#define MACROS "\0\0\0\2{auth_authen} {client_addr}\0\0\0\0\5i"

static enum status put(struct buffer *out, char letter, const void *data, size_t size)
{
    uint8_t head[5] = {[4] = (uint8_t)letter};
    put_be32(head, (uint32_t)size + 1);
    enum status s = buffer_append(out, head, sizeof(head));
    return s == OK ? buffer_append(out, data, size) : s;
}

static enum status negotiate(struct bytes offer, struct buffer *out)
{
    uint8_t answer[12 + sizeof(MACROS)];
    if (offer.size < 12) {
        return STATUS_MALFORMED;
    }
    uint32_t version = get_be32(offer.data), actions = get_be32(offer.data + 4) & NAMES_MACROS;
    put_be32(answer, version < VERSION ? version : VERSION);
    put_be32(answer + 4, actions);
    put_be32(answer + 8, get_be32(offer.data + 8) & EVENTS_UNSEEN);
    memcpy(answer + 12, MACROS, sizeof(MACROS));
    return put(out, 'O', answer, actions != 0 ? sizeof(answer) : 12);
}

/* "" at the end. */
static const char *next_string(struct bytes *b)
{
    const uint8_t *start = b->data, *end = memchr(start, '\0', b->size);
    size_t n = end != NULL ? (size_t)(end + 1 - start) : b->size;
    *b = (struct bytes){start + n, b->size - n};
    return end != NULL ? (const char *)start : "";
}

static void keep(char *out, size_t size, const char *value, size_t n)
{
    n = n < size ? n : 0;
    memcpy(out, value, n);
    out[n] = '\0';
}

static void take_macros(struct milter *m, struct bytes b)
{
    while (b.size > 0) {
        const char *name = next_string(&b), *value = next_string(&b);
        if (strcmp(name, "i") == 0) {
            keep(m->id, sizeof(m->id), value, strlen(value));
        } else if (strcmp(name, "{client_addr}") == 0) {
            value += strncmp(value, "IPv6:", 5) == 0 ? 5 : 0;
            keep(m->client, sizeof(m->client), value, strlen(value));
        } else if (strcmp(name, "{auth_authen}") == 0) {
            m->logged_in = value[0] != '\0';
        }
    }
}

static enum status take_packet(struct milter *m, char letter, struct bytes b, struct buffer *out)
{
    if (letter == 'D' && b.size > 0) {
        take_macros(m, (struct bytes){b.data + 1, b.size - 1});
    } else if (letter == 'M') {
        const char *sender = next_string(&b);
        sender += sender[0] == '<';
        keep(m->sender, sizeof(m->sender), sender, strcspn(sender, ">"));
        m->question = MILTER_SENDER;
    } else if (letter == 'E' || letter == '!') {
        m->question = letter == 'E' ? MILTER_MESSAGE : MILTER_MAY_START;
    } else if (letter == 'A' || letter == 'K') { /* the next message begins */
        *m = (struct milter){0};
    } else {
        return letter == 'O'   ? negotiate(b, out)
               : letter == 'Q' ? STATUS_CLOSED
                               : put(out, 'c', "", 0);
    }
    return OK;
}

enum status milter_input(struct milter *m, struct buffer *in, struct buffer *out)
{
    enum status s = OK;
    while (s == OK && m->question == MILTER_NOTHING && in->size >= 4) {
        uint32_t size = get_be32(in->data);
        if (size == 0 || size > MILTER_PACKET_MAX) {
            return STATUS_MALFORMED;
        }
        if (in->size - 4 < size) {
            break;
        }
        s = take_packet(m, (char)in->data[4], (struct bytes){in->data + 5, size - 1}, out);
        buffer_consume(in, 4 + size);
    }
    return s;
}

enum status milter_answer(struct milter *m, const char *refusal, struct buffer *out)
{
    *m = (struct milter){0};
    return refusal != NULL ? put(out, 'y', refusal, strlen(refusal) + 1) : put(out, 'c', "", 0);
}

enum status milter_progress(struct buffer *out)
{
    return put(out, 'p', "", 0);
}

bool milter_is_allowed(const struct milter *m, const char *list)
{
    return m->logged_in || allow_list_has("127.0.0.1 ::1", m->client, "") ||
           allow_list_has(list, m->client, m->sender);
}
