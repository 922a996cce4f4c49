/* Reads a long answer page by page.
 *
 *   struct pages p = {.c = c, .user = user, .query = &query};
 *   while (pages_next(&p)) {
 *       ... p.page ...
 *   }
 *   return pages_end(&p);
 *
 * Each page is read at its own position of the log. A change between two pages may be missed.
 * Each further page is progress (ctl_query_more). */
#ifndef MQ_CTL_CLIENT_PAGE_H
#define MQ_CTL_CLIENT_PAGE_H

#include "ctl/client/ctl.h"

#define PAGE_ROWS         1000u
#define PAGE_POSITION_MAX 512u

struct pages {
    /* The arguments of ctl_query(); borrowed. All else is zero at first. */
    struct ctl *c;
    const char *user;
    uint32_t shard;
    Mq__Query *query;       /* gets the position of each page, which may point into this struct */
    Mq__QueryResult *first; /* taken: the first page, from a burst. NULL: it is asked for */

    Mq__QueryResult *page; /* valid until the next call */
    enum status status;    /* the caller may set a failure, which ends the reading */
    uint8_t position[PAGE_POSITION_MAX];
    size_t position_size;
};

/* false: there is no further page, or the reading has failed. A page that announces another one,
 * but does not say where it begins, is a failure (INTERNAL): it must not pass for the last one. */
bool pages_next(struct pages *p);
/* Frees the page, and returns the error of ctl_query or of the caller.
 * The caller need not have read all pages. */
enum status pages_end(struct pages *p);

/* The rows to ask for, if the caller wants `left` more. */
static inline uint32_t pages_rows(uint64_t left)
{
    return left < PAGE_ROWS ? (uint32_t)left : PAGE_ROWS;
}

#endif
