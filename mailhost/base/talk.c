#include "mailhost/base/talk.h"

#include <arpa/inet.h>
#include <errno.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/text.h"
#include "proto/tls_foreign.h"

#define POLL_MS 100
#define ENDED   "the connection has ended"

static bool give_up(struct talk *k, const char *why)
{
    text_format(k->line, sizeof(k->line), "%s", why);
    return false;
}

static bool is_in_time(const struct talk *k, uint64_t until_ms)
{
    return !*k->canceled && clock_monotonic_ms(&clock_system) < until_ms;
}

static bool wait_for_input(struct talk *k, uint64_t until_ms)
{
    while (is_in_time(k, until_ms)) {
        if (poll(&(struct pollfd){.fd = k->fd, .events = POLLIN}, 1, POLL_MS) > 0) {
            return true;
        }
    }
    return give_up(k, "no answer");
}

void talk_dial(struct talk *k, const char *address, unsigned port)
{
    struct sockaddr_in to = {AF_INET, htons((uint16_t)port), {inet_addr(address)}, {0}};
    k->fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (k->from != NULL) {
        struct sockaddr_in from = {AF_INET, 0, {inet_addr(k->from)}, {0}};
        if (bind(k->fd, (struct sockaddr *)&from, sizeof(from)) != 0) {
            return; /* this host has lost its address, so a stranger might answer there */
        }
    }
    (void)connect(k->fd, (struct sockaddr *)&to, sizeof(to));
}

bool talk_start_tls(struct talk *k, const char *ca_file, const char *name)
{
    uint64_t until_ms = talk_deadline_ms();
    const char *why;
    enum status s;
    if ((k->tls = tls_foreign_new(k->fd, ca_file, name)) == NULL) {
        return give_up(k, "the feed cannot read [routing] ca");
    }
    while ((s = tls_foreign_connect(k->tls, &why)) == STATUS_BUSY) {
        if (!wait_for_input(k, until_ms)) {
            return false;
        }
    }
    return s == OK || give_up(k, why);
}

void talk_close(struct talk *k)
{
    tls_foreign_free(k->tls);
    k->tls = NULL;
    close(k->fd);
}

uint64_t talk_deadline_ms(void)
{
    return clock_monotonic_ms(&clock_system) + TALK_ANSWER_MS;
}

static bool read_byte(struct talk *k, uint64_t until_ms, char *out_byte)
{
    enum status s = OK;
    if (k->tls == NULL) {
        if (!wait_for_input(k, until_ms)) {
            return false;
        }
        ssize_t got = read(k->fd, out_byte, 1);
        return got > 0 || give_up(k, got == 0 ? ENDED : strerrordesc_np(errno));
    }
    while (is_in_time(k, until_ms) && (s = tls_foreign_read(k->tls, out_byte)) == STATUS_BUSY) {
        (void)wait_for_input(k, until_ms);
    }
    return is_in_time(k, until_ms) ? s == OK || give_up(k, ENDED) : give_up(k, "no answer");
}

bool talk_read_line(struct talk *k, uint64_t until_ms)
{
    size_t n = 0;
    for (char byte = 0; byte != '\n';) {
        if (!read_byte(k, until_ms, &byte)) {
            return false;
        }
        k->line[n] = byte;
        n += byte != '\r' && byte != '\n' && n < sizeof(k->line) - 1;
    }
    k->line[n] = '\0';
    return true;
}

/* Each text is small and waits for its answer, so the kernel takes it at once. */
void talk_send(struct talk *k, const char *text)
{
    if (k->tls != NULL) {
        tls_foreign_write(k->tls, text);
    } else {
        (void)send(k->fd, text, strlen(text), MSG_NOSIGNAL);
    }
}

int talk_smtp(struct talk *k, const char *command)
{
    uint64_t until_ms = talk_deadline_ms();
    if (command[0] != '\0') {
        talk_send(k, command);
    }
    while (talk_read_line(k, until_ms)) {
        if (strlen(k->line) < 4 || k->line[3] != '-') {
            return k->line[0] >= '2' && k->line[0] <= '5' ? k->line[0] - '0' : 0;
        }
    }
    return 0;
}
