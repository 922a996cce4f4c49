/* clusterctl poll is the child of `serve` that looks at the cluster. Each look is one request, and
 * gives the screens of cache.h. It keeps its connection, so it finds a dead node only once. It ends
 * after an hour, and its successor reads a renewed certificate. */
#include <poll.h>

#include "ctl/cluster/status.h"
#include "ctl/serve/cache.h"

#define LOOK_MS  1000u
#define PAUSE_MS 200u /* at least, between two looks */
#define LIFE_MS  3600000u

enum status run_poll(struct ctl *c)
{
    static enum status (*const screens[CACHE_POLLED])(struct ctl * c) = {
        [CACHE_STATUS] = run_status,   [CACHE_MEMBERS] = run_members,
        [CACHE_SHARDS] = run_shards,   [CACHE_FEEDS] = run_feed_list,
        [CACHE_EXPLAIN] = run_explain, [CACHE_METRICS] = run_metrics};
    uint64_t began_ms = caller_now_ms();
    c->arguments.options.output = OUTPUT_NDJSON;
    ctl_endless(c);
    for (uint64_t now_ms = began_ms; now_ms < began_ms + LIFE_MS; now_ms = caller_now_ms()) {
        c->deadline_at_ms = now_ms + CTL_TIMEOUT_MS;
        c->keeps_view = false;
        enum status s = status_fetch(c, STATUS_EXPLAIN_NOTHING);
        c->keeps_view = true;
        for (unsigned i = 0; i < CACHE_POLLED; i++) {
            (void)ctl_report(c, s == OK ? screens[i](c) : s);
        }
        if (fflush(c->out) != 0) {
            break;
        }
        uint64_t took_ms = caller_now_ms() - now_ms;
        (void)poll(NULL, 0, (int)(took_ms + PAUSE_MS < LOOK_MS ? LOOK_MS - took_ms : PAUSE_MS));
    }
    (void)ctl_screen(c, NULL);
    return OK;
}
