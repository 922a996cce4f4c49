/* The workarounds around libraft 0.22: one small function for each fault F1 to F14 of
 * docs/design/engine.md.
 *
 * engine.c calls each workaround at the place where its fault would enter. A workaround looks at
 * the public fields of struct raft and at one message. It changes the message, or says that it must
 * be dropped. Workarounds have no state, do no input or output, and can't fail. Tests can switch a
 * workaround off, and then see the fault of the library. */
#ifndef MQ_RAFT_WORKAROUND_H
#define MQ_RAFT_WORKAROUND_H

#include <raft.h>

#include <stdbool.h>
#include <stdint.h>

#include "raft/engine.h"

bool workaround_enabled(enum engine_workaround workaround);

/* Reads the trail as libraft does. Term 0: the index is in neither log nor snapshot. */
uint64_t workaround_last_index(const struct raft *r);
uint64_t workaround_term_of(const struct raft *r, uint64_t index);

/* Incoming messages. */
void workaround_prev0(const struct raft *r,
                      struct engine_message *m); /* F1: re-anchors at our snapshot */
void workaround_commit(const struct raft *r,
                       struct engine_message *m); /* F7: a message that ends below our commit */
bool workaround_reject(const struct raft *r,
                       const struct engine_message *m); /* F8: true = drop an old rejection */
bool workaround_voteres(const struct raft *r);          /* F10: true = drop, not a candidate */
bool workaround_busy(const struct raft *r);             /* F11: true = drop, installing */
uint32_t workaround_split(const struct engine_entry *entries,
                          uint32_t n); /* F5: entries in the next part */
bool workaround_confirm(
    const struct raft *r,
    const struct engine_message *m); /* F6: true = confirm the change we hold first */

/* Outgoing messages. */
void workaround_prevote(const struct raft *r,
                        struct engine_message *m);           /* F3: a refusal tells our own term */
void workaround_stale(bool older, struct engine_message *m); /* F9: no false acknowledgement */
uint64_t workaround_commit_max(uint64_t known, uint64_t reported); /* F7: own maximum */

/* Questions to the library. */
bool workaround_noop_missing(
    const struct raft *r); /* F12: leads, and the last entry is not of its own term */
bool workaround_noop_committed(
    const struct raft *r); /* F12: an entry of the own term is committed */
bool workaround_solo(
    const struct raft *r); /* F2: the only voter is us: a new leadership needs a new term */
struct raft_server *workaround_standby(struct raft *r); /* F4: our own row, if we are a standby */
uint64_t workaround_timer(const struct raft *r, uint64_t last_tick); /* F13 */

#endif
