/* Reads and writes the journal of the cluster (proto/journal.h). */
#ifndef MQ_CTL_CLIENT_JOURNAL_H
#define MQ_CTL_CLIENT_JOURNAL_H

#include "ctl/client/ctl.h"
#include "proto/journal.h"

/* Calls `each` for the entries whose keys begin so, in their order, `max` at most. */
enum status journal_each(struct ctl *c, const char *prefix, uint64_t max,
                         void (*each)(void *arg, const Mq__DictEntry *e), void *arg);
/* The caller frees *out_value. It is NULL if there is no such entry, or if it is no JSON. */
enum status journal_get(struct ctl *c, const char *key, json_t **out_value);
/* value: an object, which is taken. It gets "time_ms", and "by" with the name in our certificate.
 * Only an administrator may write. */
enum status journal_put(struct ctl *c, const char *key, json_t *value);
/* The same, for a command whose work is done. It waits a second at most, and cannot fail. */
void journal_tell(struct ctl *c, const char *key, json_t *value);
/* As journal_tell(), for an entry without a value. It makes the entry, or removes it. */
void journal_mark(struct ctl *c, const char *key, bool is_set);
/* "time_ms" of a value; 0 for NULL. */
uint64_t journal_time_ms(const json_t *value);

#endif
