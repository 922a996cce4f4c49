/* Allowances: fair parts of a limited table. One certificate may take as much as is still free. So
 * the first one gets at most half of the table, the next one a third, and a late one still finds
 * room. The number of certificates need not be known. docs/allowances.md lists the limited
 * tables. */
#ifndef MQ_BASE_ALLOWANCE_H
#define MQ_BASE_ALLOWANCE_H

#include <stdbool.h>
#include <stdint.h>

/* True if a certificate that has `own` of the `used` slots may take `more`. */
static inline bool allowance_allows(uint64_t own, uint64_t used, uint64_t max, uint64_t more)
{
    return more == 0 || (used < max && own <= max - used && more <= max - used - own);
}

/* The tables of a shard in which each certificate has an allowance. */
enum allowance_table {
    ALLOWANCE_NONE,
    ALLOWANCE_STORES,
    ALLOWANCE_SESSIONS,
    ALLOWANCE_DICT,  /* bytes */
    ALLOWANCE_ITEMS, /* of mail queues */
    ALLOWANCE_TABLES,
    ALLOWANCE_MAILBOXES = ALLOWANCE_TABLES, /* of one user */
    ALLOWANCE_USERS                         /* users that this certificate reported first */
};

#endif
