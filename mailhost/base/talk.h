/* A client of a line protocol (SMTP, LMTP, IMAP), for the trial, the probes and replays. It blocks,
 * each answer for at most TALK_ANSWER_MS. After a failure `line` says why. */
#ifndef MQ_MAILHOST_BASE_TALK_H
#define MQ_MAILHOST_BASE_TALK_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#define TALK_ANSWER_MS 10000u
#define TALK_LINE_SIZE 800u /* a longer line is cut */
#define TALK_IMAP_PORT 143u

struct talk {
    const atomic_bool *canceled; /* borrowed; another thread may set it to end the talk soon */
    const char *from;            /* borrowed; the IPv4 address to dial from, or NULL */
    int fd;
    struct ssl_st *tls;
    char line[TALK_LINE_SIZE]; /* the last one, or why none came */
};

/* address: IPv4. A failure shows at the first read. talk_close() must follow. */
void talk_dial(struct talk *k, const char *address, unsigned port);
/* After the server has agreed to STARTTLS. Its certificate must have this name. */
bool talk_start_tls(struct talk *k, const char *ca_file, const char *name);
void talk_close(struct talk *k);

uint64_t talk_deadline_ms(void);
bool talk_read_line(struct talk *k, uint64_t until_ms);
/* A failure shows at the next read. */
void talk_send(struct talk *k, const char *text);
/* Returns the first digit of the reply (RFC 5321, 4.2), or 0. command: "" for the greeting. */
int talk_smtp(struct talk *k, const char *command);

#endif
