#include "mailhost/mailbox/budget.h"

/* Returns how long it takes to earn so much processor time at this share. */
static uint64_t repay_ms(uint64_t cpu_us, uint64_t percent)
{
    return cpu_us / 10 / percent;
}

void budget_charge(struct budget *b, uint64_t now_ms, uint64_t cpu_us, uint32_t looked,
                   uint32_t found)
{
    uint64_t vain_us = found < looked ? cpu_us * (looked - found) / looked : 0;
    uint64_t from_ms = b->repaid_at_ms > now_ms ? b->repaid_at_ms : now_ms;
    uint64_t at_ms = from_ms + 2 * repay_ms(vain_us, b->percent);
    b->repaid_at_ms = at_ms < now_ms + BUDGET_DEBT_MAX_MS ? at_ms : now_ms + BUDGET_DEBT_MAX_MS;
    b->charged_us += vain_us;
}

bool budget_repaid(const struct budget *b, uint64_t now_ms)
{
    return now_ms >= b->repaid_at_ms;
}

uint64_t budget_interval_ms(const struct budget *b, uint64_t sweep_us, uint64_t interval_ms)
{
    uint64_t others_us = b->charged_us < sweep_us ? b->charged_us : sweep_us;
    uint64_t paced_ms = repay_ms(sweep_us + others_us, b->percent);
    return paced_ms > interval_ms ? paced_ms : interval_ms;
}
