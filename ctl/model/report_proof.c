#include "ctl/model/report_proof.h"

#include <string.h>

#include "proto/words.h"

static const struct {
    unsigned gap;
    const char *name, *text;
} gaps[PROOF_GAPS] = {
    {PROOF_ROWS, "rows", "something would be lost"},
    {PROOF_LOCAL, "local", "only one node was asked (--local)"},
    {PROOF_NO_STORE, "no-store", "no mail store there has reported anything"},
    {PROOF_STORE_POSITION, "store-position", "a store was never reported completely"},
    {PROOF_USERS_UNREPORTED, "users-unreported", "some users were never reported"},
    {PROOF_NO_QUEUE, "no-queue", "no mail queue there has been reported"},
    {PROOF_QUEUE_POSITION, "queue-position", "a queue there was never listed completely"},
    {PROOF_QUEUE_WITHOUT_SITE, "queue-without-site", "the site of a queue is not known"},
    {PROOF_FEED_UNHEARD, "feed-unheard",
     "the feed of a store or queue there has not spoken in the last day"},
    {PROOF_FEED_PROBLEM, "feed-problem",
     "a feed there leaves users or queues out (clusterctl feed show)"},
    {PROOF_WINDOW, "window",
     "the last complete report of a store or queue is more than 10 minutes old"},
    {PROOF_STORE_WITHOUT_SITE, "store-without-site", "the site of a store is not known"},
    {PROOF_DIVERGED, "diverged", "a store there has other messages under the UIDs of the record"},
    {PROOF_STORE_OLD, "store-old", "the record does not know what a store has now"},
};

unsigned proof_gaps(const struct proof_facts *f)
{
    return (f->nothing ? 0u : PROOF_ROWS) | (f->local ? PROOF_LOCAL : 0u) |
           (f->stores == 0 ? PROOF_NO_STORE : 0u) |
           (f->stores_unpositioned > 0 ? PROOF_STORE_POSITION : 0u) |
           (f->users_unreported > 0 ? PROOF_USERS_UNREPORTED : 0u) |
           (f->queues == 0 ? PROOF_NO_QUEUE : 0u) |
           (f->queues_unpositioned > 0 ? PROOF_QUEUE_POSITION : 0u) |
           (f->queues_without_site > 0 ? PROOF_QUEUE_WITHOUT_SITE : 0u) |
           (f->feeds_unheard > 0 ? PROOF_FEED_UNHEARD : 0u) |
           (f->feeds_with_problems > 0 ? PROOF_FEED_PROBLEM : 0u) |
           (f->window_ms > PROOF_WINDOW_MS_MAX ? PROOF_WINDOW : 0u) |
           (f->stores_without_site > 0 ? PROOF_STORE_WITHOUT_SITE : 0u) |
           (f->diverged > 0 ? PROOF_DIVERGED : 0u) | (f->stores_old > 0 ? PROOF_STORE_OLD : 0u);
}

static unsigned place(unsigned gap)
{
    unsigned i = 0;
    while (i + 1 < PROOF_GAPS && gaps[i].gap != gap) {
        i++;
    }
    return i;
}

const char *proof_gap_name(unsigned gap)
{
    return gaps[place(gap)].name;
}

const char *proof_gap_text(unsigned gap)
{
    return gaps[place(gap)].text;
}

bool proof_feed_leaves_out(const Mq__FeedStatus *s)
{
    static const enum problem_kind kinds[] = {
        PROBLEM_UNASSIGNED,    PROBLEM_USER_NAME, PROBLEM_USER_UNKNOWN, PROBLEM_USERS_MAX,
        PROBLEM_NAMESPACE,     PROBLEM_SAME_GUID, PROBLEM_QUEUE_FULL,   PROBLEM_QUEUE_UNASSIGNED,
        PROBLEM_QUEUE_POSTFIX, PROBLEM_ABSENT,    PROBLEM_ORPHANS,
    };
    for (size_t i = 0; i < s->n_problems; i++) {
        bool leaves_out = s->problems[i]->kind >= PROBLEM_KINDS; /* a newer feed knows */
        for (size_t k = 0; k < sizeof(kinds) / sizeof(kinds[0]); k++) {
            leaves_out = leaves_out || s->problems[i]->kind == kinds[k];
        }
        if (leaves_out) {
            return true;
        }
    }
    return s->more_problems; /* the problems that are not listed may leave something out */
}
