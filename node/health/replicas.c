#include "node/health/replicas.h"

#include <string.h>

static bool counts(const struct replica_digest *c)
{
    return c->known && !c->damaged;
}

static bool alike(const struct replica_digest *a, const struct replica_digest *b)
{
    return memcmp(a->digest, b->digest, sizeof(a->digest)) == 0;
}

/* The digest that more than half of the counted replicas have; NULL: there is none. */
static const struct replica_digest *majority(const struct replica_digest *replicas, unsigned n)
{
    unsigned all = 0;
    for (unsigned i = 0; i < n; i++) {
        all += counts(&replicas[i]) ? 1 : 0;
    }
    for (unsigned i = 0; i < n; i++) {
        unsigned like = 0;
        for (unsigned k = 0; k < n; k++) {
            like += counts(&replicas[k]) && alike(&replicas[i], &replicas[k]) ? 1 : 0;
        }
        if (counts(&replicas[i]) && 2 * like > all) {
            return &replicas[i];
        }
    }
    return NULL;
}

void replicas_judge(const struct replica_digest *replicas, unsigned n,
                    enum replica_verdict *out_verdicts)
{
    const struct replica_digest *right = majority(replicas, n);
    for (unsigned i = 0; i < n; i++) {
        out_verdicts[i] = !replicas[i].known           ? REPLICA_SILENT
                          : right == NULL              ? REPLICA_DISPUTED
                          : alike(&replicas[i], right) ? REPLICA_SAME
                                                       : REPLICA_DIFFERS;
    }
}
