/* clusterctl status, once or in a loop. --watch prints each look. --exit-when-healthy ends when the
 * cluster has been well in all looks of a second, and ignores the findings about mail. One look is
 * not enough, because the others hear of no problem on a node that has just started.
 *
 * The last look is the answer, and gives the exit code. A look that no node answers does not end
 * the loop. The last look may end up to LOOK_MS_MIN after --timeout, so that it can get an
 * answer. */
#include <poll.h>
#include <stdio.h>

#include "ctl/cluster/status.h"

#define INTERVAL_MS     1000u
#define INTERVAL_MS_MIN 200u
#define LOOK_MS_MIN     3000u
#define WELL_MS         1000u

/* well_ms: when the looks began to be well; UINT64_MAX: the last one was not. */
static enum status look(struct ctl *c, uint64_t until_ms, uint64_t *well_ms)
{
    enum exit_code cluster;
    uint64_t now = caller_now_ms();
    uint64_t left_ms = until_ms > now + LOOK_MS_MIN ? until_ms - now : LOOK_MS_MIN;
    c->deadline_at_ms = now + (left_ms < CTL_TIMEOUT_MS ? left_ms : CTL_TIMEOUT_MS);
    enum status s = status_once(c, &cluster);
    if (c->arguments.options.exit_when_healthy) {
        c->screen.code = cluster;
        now = caller_now_ms();
        *well_ms = cluster != EXIT_HEALTHY ? UINT64_MAX : now < *well_ms ? now : *well_ms;
    }
    return s;
}

enum status run_status(struct ctl *c)
{
    struct options *o = &c->arguments.options;
    enum exit_code cluster;
    if (!o->watch && !o->exit_when_healthy) {
        return status_once(c, &cluster);
    }
    uint64_t interval_ms = o->interval_ms != 0 ? o->interval_ms : INTERVAL_MS;
    uint64_t well_ms = UINT64_MAX;
    uint64_t until_ms = o->timeout_ms != 0 ? caller_now_ms() + o->timeout_ms : UINT64_MAX;
    interval_ms = interval_ms < INTERVAL_MS_MIN ? INTERVAL_MS_MIN : interval_ms;
    if (o->output == OUTPUT_JSON && o->watch) {
        o->output = OUTPUT_NDJSON; /* one line for each look */
    }
    ctl_endless(c);
    for (;;) {
        enum status s = look(c, until_ms, &well_ms);
        uint64_t now = caller_now_ms();
        if ((well_ms <= now && now - well_ms >= WELL_MS) || now >= until_ms ||
            ferror(c->out) != 0) {
            return s;
        }
        if (o->watch) {
            (void)ctl_report(c, s);
            fputs(o->output == OUTPUT_TABLE ? "\n" : "", c->out);
            (void)fflush(c->out);
        }
        (void)poll(NULL, 0, (int)(until_ms - now < interval_ms ? until_ms - now : interval_ms));
    }
}
