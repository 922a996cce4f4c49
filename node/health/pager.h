/* Decides which pages go out, and which node sends them. Pure; node/admin/notifier.h runs it.
 *
 * The pager remembers the last page about each finding. A step compares the findings with this
 * memory. A difference counts when it has lasted PAGER_LASTS_MS:
 *
 *   news    the finding is new, or more severe, or it is red and one more user has it: a page
 *   eased   it is less severe, or fewer users have it: no page, but a relapse is news again
 *   ended   it is gone: a page with the severity OK
 *
 * Blue findings never page. Nothing eases or ends while this node cannot see it: while a shard has
 * no leader, or the node or feed that reported it is silent. Without a quorum only red findings
 * page, because the other side of the network reports the rest.
 *
 * Every node takes steps, so each one knows how long a difference has lasted. Only the node with
 * the highest rank pages. That does not depend on who leads a shard. The nodes pass their memories
 * on, and for each finding the newest page counts.
 *
 * Data nodes ignore the rank and the memory of a witness, so it cannot suppress a page. A witness
 * pages only when it hears no data node that could, and it tells the end of its own pages. */
#ifndef MQ_NODE_HEALTH_PAGER_H
#define MQ_NODE_HEALTH_PAGER_H

#include "node/health/verdict.h"

#define PAGER_LASTS_MS  10000u
#define PAGER_FIRST_MS  4000u  /* a node has the highest rank for so long before it pages */
#define PAGER_ALONE_MS  30000u /* the same, for a witness */
#define PAGER_AGAIN_MS  30000u /* after a failure. Another node tries meanwhile */
#define PAGER_FORGET_MS (24 * UINT64_C(3600000)) /* the memory of an end */
#define PAGER_PAGES_MAX 128u
#define PAGER_NAME_SIZE 96u

/* These numbers travel. Of equal ranks the node with the lower number pages. */
enum pager_rank {
    PAGER_NONE, /* it has no command, has just started, or its command has just failed */
    PAGER_NO_QUORUM,
    PAGER_READY,
    PAGER_TELLS /* its command runs, and the others do not know this page yet */
};

struct pager_page {
    uint64_t key;               /* of the finding */
    uint64_t source;            /* of the node or feed that has to report for its end; 0: none */
    uint64_t told_ms;           /* Unix time; it only rises */
    enum severity severity;     /* OK: the finding has ended */
    bool own;                   /* this node has sent it */
    char name[PAGER_NAME_SIZE]; /* "SITE_DOWN beijing" */
    uint64_t users;             /* as in struct finding */
    unsigned named_n;
    uint32_t named[FINDING_NAMED_MAX];
};

enum page_change { PAGE_SAME, PAGE_NEWS, PAGE_EASED, PAGE_ENDED };

struct pager { /* zeroed at first */
    enum pager_rank rank;
    uint64_t ready_ms; /* from then on it may page; 0: it has taken no step yet */
    uint64_t first_ms; /* since then no other node comes before it; 0: one does */
    unsigned pages_n, changes_n;
    struct pager_page pages[PAGER_PAGES_MAX];
    struct pager_change {
        uint64_t key, since_ms;
        enum page_change change;
    } changes[PAGER_PAGES_MAX + FINDINGS_MAX + 1];
};

/* What a node sees at one moment. All is borrowed for the call. */
struct pager_sight {
    const struct observation *o;
    const Mq__StatusView *view; /* its nodes have their ranks */
    const struct verdict *verdict;
    uint64_t now_ms; /* monotonic */
};

struct pager_order {
    struct pager_page page;
    char subject[2 * FINDING_TEXT_SIZE]; /* cleaned */
};

/* True: send this page, and then call pager_told() or pager_failed(). Take no step meanwhile. */
bool pager_step(struct pager *p, const struct pager_sight *s, struct pager_order *out_order);
void pager_told(struct pager *p, const struct pager_page *page);
void pager_failed(struct pager *p, uint64_t now_ms);

/* Learns the pages that another node remembers. role: of that node, by the layout. */
void pager_learn(struct pager *p, const Mq__NodeView *other, enum node_role role);
/* Fills a message that the caller has initialised. It borrows from the page. */
void pager_encode(const struct pager_page *page, Mq__PagerPage *out_m);

#endif
