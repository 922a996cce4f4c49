/* When a host without a probe account may take users. */
#include "mailhost/self_probe.h"

#include "tests/lib/check.h"

static void one_failure_holds_back_the_users_of_a_silent_partner(void)
{
    struct self_probe p = {.has_passed = true, .failures = 1, .cause = CAUSE_LOGIN};
    CHECK_EQ(self_probe_verdict(&p), SELF_PROBE_WELL);
    p.silent_ms = 1;
    CHECK_EQ(self_probe_verdict(&p), SELF_PROBE_UNTRIED);
    p.failures = SELF_PROBE_FAILURES;
    CHECK_EQ(self_probe_verdict(&p), SELF_PROBE_FAILS);
    p.failures = 0;
    CHECK_EQ(self_probe_verdict(&p), SELF_PROBE_WELL);
}

CHECK_MAIN
{
    RUN(one_failure_holds_back_the_users_of_a_silent_partner);
}
