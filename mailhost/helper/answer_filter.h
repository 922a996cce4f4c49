/* Takes out of doveadm's answers what the feed must not learn. Pure.
 *
 * Dovecot's settings have passwords and keys, and one of them may be as good as root. So a setting
 * passes only if a list has its name. Some of those may have a password in their value, as the
 * address of a database does. They pass only as "yes", or as the kind of their value ("maildir:").
 * Sections pass with their names, and the first comment with the version.
 *
 * A list of users passes without those whom the feed does not follow. */
#ifndef MQ_MAILHOST_HELPER_ANSWER_FILTER_H
#define MQ_MAILHOST_HELPER_ANSWER_FILTER_H

#include <stdio.h>

#include "mailhost/helper/doveadm_command.h"

/* Must the answer to this question pass the filter? */
bool answer_filter_needed(enum doveadm_ask ask);
/* Copies what may pass, until `in` ends. false: reading or writing has failed. */
bool answer_filter_copy(const struct feed_config *c, enum doveadm_ask ask, FILE *in, FILE *out);

#endif
