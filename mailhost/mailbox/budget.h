/* How much processor time the feed may spend to find out that nothing has changed. Pure.
 *
 * One setting, `[dovecot] sweep_cpu`, is the limit for all programs that the feed starts, whoever
 * asks for them. A change that is found costs nothing here: there are only as many as there is
 * mail. So a busy host stays current, and false hints are slowed down.
 *
 *   - A look at users that hints named, and a visit, charge the part that found nothing.
 *   - Half of the limit repays the charges. The next look waits until they are repaid, and takes
 *     all hints that came meanwhile together.
 *   - Sweeps have what is left, and always half of the limit: a hint that waits is found by
 *   them. */
#ifndef MQ_MAILHOST_MAILBOX_BUDGET_H
#define MQ_MAILHOST_MAILBOX_BUDGET_H

#include <stdbool.h>
#include <stdint.h>

#define BUDGET_DEBT_MAX_MS 60000u /* many users may fail together; hints do not wait longer */

struct budget {
    uint64_t percent;      /* of one processor */
    uint64_t repaid_at_ms; /* when all charges up to now are repaid */
    uint64_t charged_us;   /* since the last sweep; the owner clears it */
};

/* Of `looked` users `found` had a change. */
void budget_charge(struct budget *b, uint64_t now_ms, uint64_t cpu_us, uint32_t looked,
                   uint32_t found);
bool budget_repaid(const struct budget *b, uint64_t now_ms);
/* Returns the time from the start of a sweep to that of the next one, at least interval_ms.
 * sweep_us: the processor time of the sweep. */
uint64_t budget_interval_ms(const struct budget *b, uint64_t sweep_us, uint64_t interval_ms);

#endif
