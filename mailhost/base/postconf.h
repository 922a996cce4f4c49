/* Runs postconf, and blocks for at most TALK_ANSWER_MS. */
#ifndef MQ_MAILHOST_BASE_POSTCONF_H
#define MQ_MAILHOST_BASE_POSTCONF_H

#include "base/buffer.h"
#include "mailhost/base/feed_config.h"

#define POSTCONF_WORDS_MAX 32u

/* Pass this as `canceled` to hide the program's errors. It is never true. */
extern const atomic_bool postconf_quietly;

/* The directory of the first instance; NULL: the default one. */
const char *postconf_first(const struct feed_config *c);
/* program: postconf, or another one of Postfix that takes -c. directory: may be NULL. words: ends
 * with NULL. canceled: as in struct talk; with NULL, errors go to stderr. `out` gets the output
 * with a NUL, and is the caller's. false: the program has failed. */
bool postconf_run(const char *program, const char *directory, const char *const *words,
                  const atomic_bool *canceled, struct buffer *out);

#endif
