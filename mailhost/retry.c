#include "mailhost/retry.h"

#include <string.h>

#define ID_SIZE (POSTQUEUE_ID_MAX + 1)

/* Postfix writes "host NAME[ADDRESS] said:" or "connect to NAME[ADDRESS]". A socket has its path
 * there. */
bool retry_is_local(const char *reason, const char *address)
{
    const char *at = strchr(reason, '[');
    size_t n = at != NULL ? strcspn(++at, "]") : 0;
    return n > 0 &&
           (memchr(at, '/', n) != NULL || strncmp(at, "127.", 4) == 0 ||
            strncmp(at, "::1]", 4) == 0 || (n == strlen(address) && strncmp(at, address, n) == 0));
}

static bool on_item(struct postqueue *p, const struct postqueue_item *item)
{
    struct retry *r = p->arg;
    const struct feed_config *c = r->routes->config;
    const char *address = feed_config_route(c, c->store)->address;
    bool may_arrive = false;
    for (uint32_t i = 0; i < item->recipients_n && !may_arrive; i++) {
        const struct home_user *u = homes_find(r->routes->homes, item->recipients[i].address);
        may_arrive = retry_is_local(item->recipients[i].reply, address) &&
                     (u == NULL || !(u->home.closed || u->paused));
    }
    bool waits =
        item->state != MQ__QUEUE_ITEM__STATE__ACTIVE && item->state != MQ__QUEUE_ITEM__STATE__HOLD;
    if (may_arrive && waits && r->ids.size < RETRY_MESSAGES_MAX * ID_SIZE) {
        (void)buffer_append(&r->ids, item->id, ID_SIZE);
    }
    return true;
}

static void on_output(struct child *c, const uint8_t *data, size_t size)
{
    (void)postqueue_input(&((struct retry *)c->arg)->parser, (const char *)data, size);
}

static void on_ended(struct child *c);

/* id: NULL for the listing. */
static void run_postqueue(struct retry *r, const char *id)
{
    const struct feed_config *c = r->routes->config;
    const char *const argv[] = {
        c->postqueue, "-c", r->queues->feeds[r->instance]->directory, id != NULL ? "-i" : "-j",
        id,           NULL};
    r->child.output = on_output;
    r->child.ended = on_ended;
    r->child.arg = r;
    if (child_start(&r->child, r->routes->loop, argv, c->queue_deadline_ms) != OK) {
        buffer_clear(&r->ids);
    }
}

static void on_ended(struct child *c)
{
    struct retry *r = c->arg;
    uint64_t now_ms = uv_now(r->routes->loop), took_ms = now_ms - r->round_ms;
    if (r->ids.size > 0 && !c->killed && !c->timed_out) {
        run_postqueue(r, (const char *)r->ids.data);
        buffer_consume(&r->ids, r->ids.size > 0 ? ID_SIZE : 0);
        return;
    }
    buffer_clear(&r->ids);
    r->instance = (r->instance + 1) % r->queues->n;
    r->next_ms = now_ms + (took_ms > RETRY_PAUSE_MS ? took_ms : RETRY_PAUSE_MS);
}

void retry_tick(struct retry *r)
{
    uint64_t now_ms = uv_now(r->routes->loop);
    bool is_due = r->routes->opened_ms != 0 && r->round_ms < r->routes->opened_ms + RETRY_MS;
    if (!is_due || child_active(&r->child) || now_ms < r->next_ms || r->queues->n == 0) {
        return;
    }
    r->round_ms = now_ms;
    r->parser.on_item = on_item;
    r->parser.arg = r;
    postqueue_begin(&r->parser);
    run_postqueue(r, NULL);
}

void retry_stop(struct retry *r)
{
    buffer_clear(&r->ids);
    if (child_active(&r->child)) {
        child_kill(&r->child);
    }
}

void retry_deinit(struct retry *r)
{
    buffer_deinit(&r->ids);
}
