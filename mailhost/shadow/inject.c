#include "mailhost/shadow/inject.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "base/clock.h"
#include "mailhost/helper/received.h"
#include "mailhost/shadow/ownerless.h"
#include "mailhost/shadow/postfix_setup.h"
#include "mailhost/shadow/queue_file.h"
#include "mailhost/shadow/spool_file.h"

struct session {
    struct inject *job;
    struct talk talk;
    char command[4096]; /* Postfix refuses one that this cuts */
    size_t n;
};

static void put_byte(struct session *s, uint8_t c)
{
    s->command[s->n] = (char)(c >= ' ' && c != 0x7f ? c : '?');
    s->n += s->n < sizeof(s->command) - sizeof("\r\n");
}

static void put(struct session *s, const char *text)
{
    while (*text != '\0') {
        put_byte(s, (uint8_t)*text++);
    }
}

static void put_xtext(struct session *s, const char *name, struct bytes b)
{
    put(s, b.size > 0 ? name : "");
    for (size_t i = 0; i < b.size; i++) {
        char text[4];
        bool plain = b.data[i] > ' ' && b.data[i] < 0x7f && b.data[i] != '+' && b.data[i] != '=';
        snprintf(text, sizeof(text), plain ? "%c" : "+%02X", b.data[i]);
        put(s, text);
    }
}

/* Postfix takes the quotes away again, so each local part may have them. */
static void put_address(struct session *s, struct bytes b)
{
    const uint8_t *at = b.size > 0 ? memrchr(b.data, '@', b.size) : NULL;
    size_t local = at != NULL ? (size_t)(at - b.data) : b.size;
    put(s, b.size > 0 ? "<\"" : "<");
    for (size_t i = 0; i < b.size; i++) {
        put(s, i == local                                             ? "\""
               : i < local && (b.data[i] == '"' || b.data[i] == '\\') ? "\\"
                                                                      : "");
        put_byte(s, b.data[i]);
    }
    put(s, b.size > 0 && at == NULL ? "\">" : ">");
}

static bool has_agreed(struct session *s, int reply)
{
    if (reply != 2) {
        memcpy(s->job->why, s->talk.line, sizeof(s->job->why));
    }
    return reply == 2;
}

static bool say(struct session *s)
{
    memcpy(s->command + s->n, "\r\n", sizeof("\r\n"));
    s->n = 0;
    return has_agreed(s, talk_smtp(&s->talk, s->command));
}

static bool is_ascii(struct bytes b)
{
    while (b.size > 0 && b.data[b.size - 1] < 0x80) {
        b.size--;
    }
    return b.size == 0;
}

static bool greet(struct session *s, const struct queue_file *f)
{
    bool ascii = is_ascii(f->sender);
    for (size_t i = 0; i < f->recipients_n; i++) {
        ascii &= is_ascii(f->recipients[i].address);
    }
    put(s, "EHLO ");
    put(s, f->filter.size > 0 ? postfix_filter_label(f->filter).text : "");
    put(s, s->job->held ? "hold." REPLAY_HELO : REPLAY_HELO);
    if (!say(s)) {
        return false;
    }
    put(s, "XFORWARD IDENT=");
    put(s, s->job->id);
    if (!say(s)) {
        return false;
    }
    put(s, "MAIL FROM:");
    put_address(s, f->sender);
    put(s, f->eight_bit ? " BODY=8BITMIME" : "");
    put(s, ascii ? "" : " SMTPUTF8");
    put(s, f->returns == 1 ? " RET=FULL" : f->returns == 2 ? " RET=HDRS" : "");
    put_xtext(s, " ENVID=", f->envelope_id);
    return say(s);
}

static int compare(const void *a, const void *b)
{
    return strcmp(a, b);
}

/* NULL: this recipient is not wanted, or has been accepted. */
static struct inject_recipient *find_wanted(struct inject *j, const struct queue_recipient *r)
{
    char address[SHADOW_ADDRESS_SIZE];
    shadow_address(r->address, false, address);
    struct inject_recipient *wanted =
        bsearch(address, j->recipients, j->recipients_n, sizeof(*wanted), compare);
    return wanted != NULL && !wanted->accepted ? wanted : NULL;
}

static bool name_recipient(struct session *s, const struct queue_recipient *r)
{
    static const char *const events[] = {"NEVER", "SUCCESS", "FAILURE", "DELAY"};
    const char *before = " NOTIFY=";
    struct inject_recipient *wanted = find_wanted(s->job, r);
    if (wanted == NULL) {
        return false;
    }
    put(s, "RCPT TO:");
    put_address(s, wanted->heir != NULL
                       ? (struct bytes){(const uint8_t *)wanted->heir, strlen(wanted->heir)}
                       : r->address);
    for (unsigned i = 0; i < sizeof(events) / sizeof(*events); i++) {
        if ((r->notify & 1u << i) != 0) {
            put(s, before);
            put(s, events[i]);
            before = ",";
        }
    }
    put_xtext(s, " ORCPT=", r->original);
    return wanted->accepted = say(s);
}

static bool send_text(struct session *s, struct bytes text)
{
    struct talk *k = &s->talk;
    uint64_t until_ms = clock_monotonic_ms(&clock_system) + INJECT_END_MS;
    snprintf(s->command, sizeof(s->command), "BDAT %zu LAST\r\n", text.size);
    talk_send(k, s->command);
    while (text.size > 0 && !*k->canceled && clock_monotonic_ms(&clock_system) < until_ms) {
        (void)poll(&(struct pollfd){.fd = k->fd, .events = POLLOUT}, 1, 100);
        ssize_t n = send(k->fd, text.data, text.size, MSG_NOSIGNAL);
        if (n < 0 && errno != EAGAIN && errno != EINTR) {
            break;
        }
        text = n > 0 ? (struct bytes){text.data + n, text.size - (size_t)n} : text;
    }
    return has_agreed(s, talk_read_line(k, until_ms) && k->line[0] == '2' ? 2 : 0);
}

static void converse(struct session *s, const struct queue_file *f, struct bytes text)
{
    struct inject *j = s->job;
    bool any = false;
    j->answered = has_agreed(s, talk_smtp(&s->talk, ""));
    if (!j->answered || !greet(s, f)) {
        return;
    }
    for (size_t i = 0; i < f->recipients_n && !*j->canceled; i++) {
        any |= name_recipient(s, &f->recipients[i]);
    }
    j->queued = any && send_text(s, text);
    const char *id = strrchr(s->talk.line, ' ');
    if (j->queued && id != NULL && queue_id_valid(id + 1)) {
        snprintf(j->new_id, sizeof(j->new_id), "%s", id + 1);
    }
    talk_send(&s->talk, "QUIT\r\n");
}

static void put_aside(struct inject *j, const struct queue_file *f, struct bytes text)
{
    j->answered = true;
    for (size_t i = 0; i < f->recipients_n && !*j->canceled; i++) {
        struct inject_recipient *to = find_wanted(j, &f->recipients[i]);
        enum status s = to != NULL ? ownerless_write(j->state, j->id, i, to->address, text) : OK;
        if (s != OK) {
            snprintf(j->why, sizeof(j->why), "its file in " OWNERLESS " cannot be written: %s",
                     status_text(s));
        } else if (to != NULL) {
            j->queued = to->accepted = true;
        }
    }
}

void inject_run(struct inject *j)
{
    struct session s = {.job = j, .talk = {.canceled = j->canceled}};
    struct block *raw = NULL;
    struct buffer text = {0};
    struct queue_file file = {0};
    enum status status = spool_file_load(j->directory, j->name.text, &raw);
    if (status == OK) {
        status = queue_file_read((struct bytes){raw->data, raw->size}, &file, &text);
    }
    if (status != OK) {
        snprintf(j->why, sizeof(j->why), "its shadow cannot be read: %s", status_text(status));
    } else if (j->ownerless) {
        put_aside(j, &file, (struct bytes){text.data, text.size});
    } else if (door_ask(j->door, DOOR_DIAL, "", &s.talk.fd) != OK) {
        snprintf(j->why, sizeof(j->why), "Postfix does not listen at " DOOR_REPLAY);
    } else {
        converse(&s, &file, (struct bytes){text.data, text.size});
        talk_close(&s.talk);
    }
    queue_file_deinit(&file);
    buffer_deinit(&text);
    block_unref(raw);
}
