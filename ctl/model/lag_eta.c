#include "ctl/model/lag_eta.h"

#include <stdio.h>

#include "proto/words.h"

const char *lag_course(const struct cluster_view *v, const struct view_replica *r)
{
    if (!v->nodes[r->node].up) {
        return "down";
    }
    return v->quorum && r->lag_known ? words_lag_course(r->course) : "";
}

/* A worse course has a higher rank. */
static int course_rank(const struct view_replica *r)
{
    switch (r->course) {
        case LAG_NOT_FALLING:
            return 4;
        case LAG_CLEARS:
            return 3;
        case LAG_BREACH:
            return 2;
        case LAG_COURSE_UNKNOWN:
            return 1;
        default:
            return 0;
    }
}

/* Among the replicas with a known lag, returns the one that stays above the limit or crosses it
 * first. NULL = not known, as in a view without a quorum. */
static const struct view_replica *worst_of(const struct cluster_view *v,
                                           const struct view_shard *shard)
{
    const struct view_replica *worst = NULL;
    for (unsigned i = 0; v->quorum && i < shard->replicas_n; i++) {
        const struct view_replica *r = &shard->replicas[i];
        if (!r->lag_known || r->course == LAG_COURSE_NONE) {
            continue;
        }
        int by = worst == NULL ? 1 : course_rank(r) - course_rank(worst);
        if (by > 0 || (by == 0 && r->eta_ms < worst->eta_ms)) {
            worst = r;
        }
    }
    return worst;
}

void lag_eta_format(const struct cluster_view *v, const struct view_shard *shard, char *text,
                    size_t size)
{
    const struct view_replica *worst = worst_of(v, shard), *down = NULL;
    unsigned more = 0;
    for (unsigned i = 0; i < shard->replicas_n; i++) {
        const struct view_replica *r = &shard->replicas[i];
        if (r->voter && !v->nodes[r->node].up) {
            more += down != NULL ? 1 : 0;
            down = down != NULL ? down : r;
        }
    }
    if (down != NULL && more > 0) {
        snprintf(text, size, "%s +%u down", v->nodes[down->node].name, more);
    } else if (down != NULL) {
        snprintf(text, size, "%s down", v->nodes[down->node].name);
    } else if (worst == NULL) {
        snprintf(text, size, "?");
    } else {
        struct sentence s;
        sentence_init(&s, text, size);
        if (course_rank(worst) > 0) {
            sentence_add(&s, "%s ", v->nodes[worst->node].name);
        }
        words_of_lag(worst->course, worst->eta_ms, &s);
    }
}
