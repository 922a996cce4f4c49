/* The settings that Postfix needs for shadows, as a plan of changes. `mailfeed configure` carries
 * it out, and the feed checks that it is empty.
 *
 * Our milter must be the last one of each service. Otherwise a takeover would deliver what a later
 * one has rejected. Replays have a service of their own, without aliases, checks or other milters.
 * Each change to a setting of the administrator only adds one word, so no file remembers what was
 * there before. enable_long_queue_ids stays when the rest is undone. */
#ifndef MQ_MAILHOST_SHADOW_POSTFIX_SETUP_H
#define MQ_MAILHOST_SHADOW_POSTFIX_SETUP_H

#include "base/buffer.h"
#include "mailhost/base/feed_config.h"

#define SETUP_NAME_SIZE 120u

struct postfix_settings { /* what postconf prints with these options */
    const char *main;     /* -n */
    const char *services; /* -M */
    const char *options;  /* -P */
};

struct postfix_plan {
    /* Pairs of strings, each with its NUL: an option of postconf, and its argument. No state
     * between two of them names something that does not exist. */
    struct buffer changes;
    char first[SETUP_NAME_SIZE]; /* the setting of the first change, or the one that is refused */
};

/* How a replay asks for this content filter, at the beginning of its name in EHLO. A host that does
 * not have this filter takes its first one. Pure. */
struct filter_label {
    char text[24];
};
struct filter_label postfix_filter_label(struct bytes filter);

/* Pure. `out` is zeroed before, and its buffer is the caller's. NO_MEMORY. CONFLICT: only the
 * administrator can change the setting out->first. */
enum status postfix_plan(const struct postfix_settings *now, enum shadow_mode mode,
                         struct postfix_plan *out);
/* The same for the first instance of this host, with IO if postconf fails. It blocks. canceled: as
 * for postconf_run(). */
enum status postfix_plan_here(const struct feed_config *c, enum shadow_mode mode,
                              const atomic_bool *canceled, struct postfix_plan *out);

#endif
