#include "mailhost/silence.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include "mailhost/helper/map.h"

static void set_option(int fd, int level, int name, int value)
{
    (void)setsockopt(fd, level, name, &value, sizeof(value));
}

bool silence_tick(struct silence *s, const char *address, uint64_t now_ms)
{
    if (!s->is_open && now_ms >= s->again_ms) {
        talk_dial(&s->talk, address, MAP_LMTP_PORT);
        set_option(s->talk.fd, IPPROTO_TCP, TCP_USER_TIMEOUT, SILENCE_MS); /* also for the SYN */
        set_option(s->talk.fd, IPPROTO_TCP, TCP_KEEPIDLE, 1);
        set_option(s->talk.fd, IPPROTO_TCP, TCP_KEEPINTVL, 1);
        set_option(s->talk.fd, SOL_SOCKET, SO_KEEPALIVE, 1);
        s->is_open = true;
        s->again_ms = now_ms + SILENCE_AGAIN_MS;
    }
    if (s->is_open) {
        ssize_t n = recv(s->talk.fd, s->talk.line, sizeof(s->talk.line), 0);
        if (n > 0) {
            s->lasts = false;
        } else if (n == 0 || errno != EAGAIN) {
            s->lasts = n < 0 && (errno == ETIMEDOUT || errno == EHOSTUNREACH);
            silence_close(s);
        }
    }
    return s->lasts;
}

void silence_close(struct silence *s)
{
    if (s->is_open) {
        talk_close(&s->talk);
    }
    s->is_open = false;
}
