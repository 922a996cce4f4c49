#include "proto/usage.h"

#include "proto/mail_sums.h"
#include "proto/record_age.h"

static double disk_usage(uint64_t free_bytes, uint64_t total_bytes, uint64_t reserve_bytes)
{
    double room = 0.9 * (double)total_bytes - (double)reserve_bytes;
    return room > 0 && free_bytes <= total_bytes ? (double)(total_bytes - free_bytes) / room : 1;
}

static void each_of_host(const Mq__FeedStatus *s, each_usage *each, void *arg)
{
    const Mq__HostDisk *mail = s->mail_disk, *kept = s->kept_disk;
    if (mail == NULL || mail->total_bytes == 0) {
        return;
    }
    each(arg, USAGE_MAIL_DISK, s->host,
         disk_usage(mail->free_bytes, mail->total_bytes, mail->reserve_bytes));
    if (kept != NULL && kept->total_bytes != 0 && kept->total_bytes != mail->total_bytes) {
        each(arg, USAGE_KEPT_DISK, s->host,
             disk_usage(kept->free_bytes, kept->total_bytes, kept->reserve_bytes));
    }
}

void usage_each(const Mq__StatusView *v, each_usage *each, void *arg)
{
    struct mail_sums sums;
    mail_sums_read(v, &sums);
    for (size_t i = 0; i < v->n_nodes; i++) {
        const Mq__NodeView *n = v->nodes[i];
        if (n->up && n->disk_total_bytes != 0) {
            each(arg, USAGE_NODE_DISK, n->name,
                 disk_usage(n->disk_free_bytes, n->disk_total_bytes, 0));
        }
    }
    for (size_t i = 0; i < v->n_feeds; i++) {
        const Mq__FeedStatus *s = v->feeds[i]->status;
        if (v->feeds[i]->silent) {
            continue;
        }
        each_of_host(s, each, arg);
        if (sums.whole && v->delay_max_ms != 0 && record_feed(v, s->store) == v->feeds[i]) {
            struct mail_sum x = mail_sums_store(&sums, s->store);
            uint64_t lag_ms = x.waiting_messages > 0 ? record_ms_since(v, x.waiting_ms) : 0;
            if (lag_ms > 0 || record_age_of(v, s->store, x.complete_ms).state <= RECORD_SLOW) {
                each(arg, USAGE_COPY_LAG, s->store, (double)lag_ms / (double)v->delay_max_ms);
            }
        }
    }
}

const char *usage_name(uint32_t kind)
{
    static const char *const names[USAGE_KINDS] = {"copy_lag", "node_disk", "mail_disk",
                                                   "kept_disk"};
    return kind < USAGE_KINDS ? names[kind] : "";
}
