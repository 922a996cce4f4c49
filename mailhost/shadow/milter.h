/* Our side of the milter protocol, version 6, as Postfix speaks it (its MILTER_README). Pure.
 *
 * A packet is its length in 4 bytes, a letter, and data. We ask for two events only: MAIL FROM, for
 * an emergency, and the end of the message, for its queue ID. We never see or change the text. */
#ifndef MQ_MAILHOST_SHADOW_MILTER_H
#define MQ_MAILHOST_SHADOW_MILTER_H

#include "base/allow_list.h"
#include "base/buffer.h"
#include "mailhost/base/queue_id.h"

#define MILTER_PACKET_MAX (64u * 1024u)
#define MILTER_START      "\0\0\0\1!" /* our own packet: `mailfeed wait` asks MILTER_MAY_START */
#define MILTER_SHORT_SIZE 5u

enum milter_question { MILTER_NOTHING, MILTER_SENDER, MILTER_MESSAGE, MILTER_MAY_START };

/* Zeroed at first. A value that is too long is empty. */
struct milter {
    enum milter_question question;
    char id[QUEUE_ID_SIZE];
    char sender[ALLOW_ITEM_SIZE], client[64];
    bool logged_in;
};

/* Takes packets from the front of `in`, until one has a question or none is whole. `out` gets the
 * answers that need no decision. MALFORMED, NO_MEMORY. CLOSED: Postfix has said goodbye. */
enum status milter_input(struct milter *m, struct buffer *in, struct buffer *out);
/* Answers the question. refusal: a reply of SMTP, or NULL for a yes. NO_MEMORY. */
enum status milter_answer(struct milter *m, const char *refusal, struct buffer *out);
/* Tells Postfix that the answer needs more time. Its timeout begins anew. NO_MEMORY. */
enum status milter_progress(struct buffer *out);
/* May this sender send in an emergency? This host itself always may. */
bool milter_is_allowed(const struct milter *m, const char *list);

#endif
