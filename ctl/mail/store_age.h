/* How old are the counts of a plan? A command that prints a count from the record also prints the
 * age of each store behind it (proto/record_age.h). An old count is never shown as 0. */
#ifndef MQ_CTL_MAIL_STORE_AGE_H
#define MQ_CTL_MAIL_STORE_AGE_H

#include "ctl/mail/store.h"
#include "proto/record_age.h"

struct store_ages {
    struct store_sums sums;
    Mq__AdminResult *feeds; /* owned */
};

/* Call it before the counts are read, so that they are at least as fresh as it says. names: see
 * store_sums_fetch(). Free with store_ages_free() after any result. */
enum status store_ages_fetch(struct ctl *c, bool names, struct store_ages *out_a);
void store_ages_free(struct store_ages *a);
/* It borrows from a. */
struct record_age store_age(const struct store_ages *a, const char *store);
/* Do the feed and the Dovecot of this store answer? */
static inline bool store_age_answers(const struct store_ages *a, const char *store)
{
    return store_age(a, store).state <= RECORD_LATE;
}
/* Adds a line with the age of this store, and a row to "ages" in the data, once. */
void store_age_show(const struct store_ages *a, const char *store, struct screen *s);

#endif
