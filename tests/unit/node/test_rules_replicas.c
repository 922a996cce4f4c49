/* Which replica is wrong is said against a majority of those that answered, and of nobody else. */
#include "node/health/replicas.h"

#include "tests/lib/check.h"

#define REPLICAS_MAX 8

/* Each letter stands for one replica. In `given`, a letter is the digest, '.' is no digest, and a
 * capital is a damaged replica. In `want`, '=' is same, '!' differs, '~' disputed and '.'
 * silent. */
static const struct {
    const char *name, *given, *want;
} rows[] = {
    {"all agree", "aaaa", "===="},
    {"one differs", "aaba", "==!="},
    {"two differ from three, each in its own way", "abaca", "=!=!="},
    {"a site is silent, and those left agree", "..aa", "..=="},
    {"one alone answers", "...a", "...="},
    {"nobody answers", "....", "...."},
    {"one of three that answer differs", ".aba", ".=!="},
    {"half against half", "aabb", "~~~~"},
    {"one against one, a site being silent", "..ab", "..~~"},
    {"two of four is no majority", "aabc", "~~~~"},
    {"three of five is one", "aaabc", "===!!"},
    {"a damaged replica is no witness: one against one", "..aB", "..=!"},
    {"nor is it one for a half", "aaBb", "==!!"},
    {"two of three that count", "aabB", "==!!"},
    {"a damaged replica may have kept the digest", "aaAb", "===!"},
    {"only damaged ones answer", ".A.A", ".~.~"},
};

static void a_replica_is_judged_among_those_that_answered(void)
{
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct replica_digest replicas[REPLICAS_MAX] = {{0}};
        enum replica_verdict verdicts[REPLICAS_MAX];
        char got[REPLICAS_MAX + 1] = "";
        unsigned n = (unsigned)strlen(rows[i].given);
        for (unsigned k = 0; k < n; k++) {
            char c = rows[i].given[k];
            replicas[k].known = c != '.';
            replicas[k].damaged = c >= 'A' && c <= 'Z';
            replicas[k].digest[15] = (uint8_t)(c | 0x20);
        }
        replicas_judge(replicas, n, verdicts);
        for (unsigned k = 0; k < n; k++) {
            got[k] = ".=!~"[verdicts[k]];
        }
        printf("%s: %s -> %s\n", rows[i].name, rows[i].given, got);
        CHECK_STR_EQ(got, rows[i].want);
    }
}

CHECK_MAIN
{
    RUN(a_replica_is_judged_among_those_that_answered);
}
