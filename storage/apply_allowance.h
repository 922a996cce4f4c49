/* The allowances that certificates have in the tables of a shard (base/allowance.h).
 *
 * Each counted row names its taker: a number made from kind and name of the certificate. A
 * renewed certificate has the same number. Code that removes a row must also reduce the allowance
 * of its taker. */
#ifndef MQ_STORAGE_APPLY_ALLOWANCE_H
#define MQ_STORAGE_APPLY_ALLOWANCE_H

#include "base/allowance.h"
#include "storage/apply.h"

/* The certificate that asked for the current command. */
uint64_t allowance_taker(const struct apply *a);
/* True if the author of the command may take `more`. used: by all certificates together. owner: 0,
 * or the user whose mailboxes are counted. */
bool allowance_has_room(struct apply *a, enum allowance_table t, uint32_t owner, uint64_t used,
                        uint64_t max, uint64_t more);
/* The taker has `more` rows or bytes than before (or fewer). A taker that has no row yet must be
 * the author of the current command. */
void allowance_change(struct apply *a, enum allowance_table t, uint32_t owner, uint64_t taker,
                      int64_t more);

#endif
