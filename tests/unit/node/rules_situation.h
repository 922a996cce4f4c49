/* A situation: who looks, what happened, and what must be said. */
#ifndef MQ_TESTS_UNIT_RAFT_RULES_SITUATION_H
#define MQ_TESTS_UNIT_RAFT_RULES_SITUATION_H

#include "tests/unit/node/rules_world.h"

/* The names of all findings, the worst first: "SITE_DOWN QUORUM_MARGIN AWAY". */
static inline const char *names(void)
{
    static char text[600];
    size_t at = 0;
    text[0] = '\0';
    for (unsigned i = 0; i < w.verdict.findings.n && at < sizeof(text); i++) {
        int n = snprintf(text + at, sizeof(text) - at, "%s%s", i > 0 ? " " : "",
                         finding_name(w.verdict.findings.items[i].kind));
        at += n > 0 ? (size_t)n : 0;
    }
    return text;
}

struct situation {
    const char *name;
    unsigned observer;
    void (*happens)(void);
    enum severity severity;
    const char *findings; /* the worst first */
    const char *survives;
    const char *headline; /* the beginning of it, behind the name */
};

#define LOSS        "survives the loss of "
#define WHOLE       LOSS "any 1 site or any 2 nodes"
#define NOTHING     "survives no further loss"
#define WITHOUT_BJ  LOSS "site beijing or witness, or of any 1 node, but NOT of site shanghai"
#define WITHOUT_SH  LOSS "site shanghai or witness, or of any 1 node, but NOT of site beijing"
#define NOT_TOLD    "was opened just now: it is not known yet what it survives"
#define NO_SITE     LOSS "any 1 node, but NOT of a site"
#define ONLY_SH     LOSS "site shanghai, but NOT of site beijing or witness"
#define NOT_WITNESS LOSS "site beijing or shanghai, but NOT of site witness"

static inline void replica_is(unsigned shard, unsigned node, enum shard_state state)
{
    replica(shard, node)->state = state;
}

static inline void check_situations(const struct situation *situations, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        const struct situation *s = &situations[i];
        char headline[600];
        world(s->observer);
        s->happens();
        const struct verdict *v = judge();
        printf("%s: %s | %s | %s\n", s->name, names(), v->headline, v->survives);
        CHECK_STR_EQ(names(), s->findings);
        CHECK_EQ(v->findings.severity, s->severity);
        bool bad = s->severity > SEVERITY_BLUE;
        const char *between = strncmp(s->headline, "for ", 4) == 0 ? " " : ": ";
        snprintf(headline, sizeof(headline), "%s%s%s",
                 bad ? finding_name(v->findings.items[0].kind) : "", bad ? between : "",
                 s->headline);
        CHECK_EQ(strncmp(v->headline, headline, strlen(headline)), 0);
        if (s->survives[0] != '\0' || !w.o.quorum) {
            CHECK_STR_EQ(v->survives, s->survives);
        }
        for (unsigned k = 0; strstr(v->survives, "not known") != NULL && k < w.o.nodes_n; k++) {
            CHECK(v->survival.site[k] != SITE_LOSS_SERVES && v->survival.nodes < 0);
        }
        CHECK(s->severity <= SEVERITY_BLUE || v->next[0] != '\0' || !w.o.bootstrapped);
    }
}

#endif
