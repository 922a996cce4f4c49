/* Implements keep.h. */
#include "raft/rules/keep.h"

#include <string.h>

static uint64_t least(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

/* The highest index that any data voter of that site has. */
static uint64_t site_match(const struct keep_voter *voters, unsigned n, const char *site)
{
    uint64_t most = 0;
    for (unsigned i = 0; i < n; i++) {
        if (voters[i].data && strcmp(voters[i].site, site) == 0 && voters[i].match > most) {
            most = voters[i].match;
        }
    }
    return most;
}

/* The number of data voters that have at least as much as this one. */
static unsigned holders(const struct keep_voter *voters, unsigned n, uint64_t match)
{
    unsigned holders = 0;
    for (unsigned i = 0; i < n; i++) {
        holders += voters[i].data && voters[i].match >= match ? 1 : 0;
    }
    return holders;
}

/* The highest index that survives two kinds of loss: any one site, and any voters as long as a
 * majority is left. After either, one data voter must still have it. */
static uint64_t safe(const struct keep_voter *voters, unsigned n)
{
    unsigned data = holders(voters, n, 0);
    unsigned wanted = n - n / 2; /* one more than may be lost */
    uint64_t by_number = 0, by_site = UINT64_MAX;
    wanted = wanted < data ? wanted : data;
    for (unsigned i = 0; i < n; i++) {
        if (!voters[i].data) {
            continue;
        }
        by_site = least(by_site, site_match(voters, n, voters[i].site));
        if (voters[i].match > by_number && holders(voters, n, voters[i].match) >= wanted) {
            by_number = voters[i].match;
        }
    }
    return least(by_number, by_site);
}

struct keep_levels keep_levels(const struct keep_voter *voters, unsigned n, uint64_t commit)
{
    struct keep_levels l = {commit, least(safe(voters, n), commit), commit};
    for (unsigned i = 0; i < n; i++) {
        const struct keep_voter *v = &voters[i];
        uint64_t needs = v->fetching > v->match ? v->fetching : v->match;
        l.lowest = least(l.lowest, needs);
        l.reached = v->data && v->reached ? least(l.reached, needs) : l.reached;
    }
    return l;
}

uint64_t keep_wanted(const struct keep_view *v)
{
    return least(v->index, v->witness ? v->levels.safe : v->levels.reached);
}

/* The log is cut before it is full, because a full log stops the writes of all shards of the node.
 * A witness that has to cut still protects the voters that are in contact, for a quarter more. */
uint64_t keep_after(const struct keep_view *v)
{
    if (v->held_bytes <= v->limit_bytes || (v->witness && v->protects)) {
        return keep_wanted(v);
    }
    if (v->witness && v->held_bytes - v->limit_bytes <= v->limit_bytes / 4) {
        return least(v->index, v->levels.reached);
    }
    return v->index;
}

bool keep_full(const struct keep_view *v)
{
    return v->witness && v->held_bytes > v->limit_bytes;
}

/* Entries that are not safe elsewhere stay, even if the log becomes full. */
uint64_t keep_lost(const struct keep_lost *v)
{
    uint64_t to = least(v->index, v->safe);
    if (v->held_bytes <= v->limit_bytes) {
        return 0;
    }
    bool joins = v->fetching != 0 && v->snapshot_held_bytes <= v->snapshot_limit_bytes;
    return joins ? least(to, v->fetching) : to;
}
