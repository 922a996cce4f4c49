#include "node/health/setup.h"

#include <string.h>

#include "base/text.h"
#include "proto/record_age.h"

struct hosts {
    const Mq__FeedStatus *largest; /* of those that copy: it is home to most users */
    const Mq__FeedStatus *unrouted, *unfenced, *unshadowed;
    unsigned copying;
};

bool setup_can_pair(const Mq__StatusView *v)
{
    const char *site = NULL;
    for (size_t i = 0; i < v->n_feeds; i++) {
        const Mq__FeedStatus *f = v->feeds[i]->status;
        if (f->store[0] == '\0' || v->feeds[i]->silent || f->facts == NULL) {
            continue;
        }
        if (site != NULL && strcmp(site, f->site) != 0) {
            return true;
        }
        site = f->site;
    }
    return false;
}

static struct hosts find_hosts(const Mq__StatusView *v, const struct mail_sums *sums)
{
    struct hosts h = {0};
    for (size_t i = v->n_feeds; i-- > 0;) {
        const Mq__FeedStatus *f = v->feeds[i]->status;
        if (f->copy_to[0] == '\0' || v->feeds[i]->silent) {
            continue;
        }
        if (h.largest == NULL || mail_sums_store(sums, f->store).homes >=
                                     mail_sums_store(sums, h.largest->store).homes) {
            h.largest = f;
        }
        h.copying++;
        h.unrouted = !f->can_route ? f : h.unrouted;
        h.unfenced = !f->can_fence ? f : h.unfenced;
        bool is_third = strcmp(record_partner(v, f->copy_to), f->store) != 0;
        h.unshadowed = f->has_postfix && f->shadows == NULL && !is_third ? f : h.unshadowed;
    }
    return h;
}

static const char *shard_at(const struct observation *o, const char *site)
{
    for (const struct observed_shard *s = o->shards; s < o->shards + o->shards_n; s++) {
        if (s->shard != SHARD_DIRECTORY && s->preference_n > 0 &&
            strcmp(s->preference[0], site) == 0) {
            return s->name;
        }
    }
    return "SHARD";
}

void setup_judge(const struct observation *o, const Mq__StatusView *v, const struct mail_sums *sums,
                 struct sentence *out_s)
{
    struct hosts h = find_hosts(v, sums);
    /* The nodes refuse the mode `auto` until two hosts have reported that they copy. */
    if (h.copying < (v->mode == MODE_AUTO ? 1 : 2)) {
        sentence_add(out_s, setup_can_pair(v) ? "clusterctl copy pair" : SETUP_SECOND_SITE);
    } else if (v->mode == MODE_AUTO) {
        if (h.unshadowed != NULL) {
            sentence_add(out_s, "on %s: mailfeed configure --shadows",
                         text_word(h.unshadowed->host, "HOST"));
        }
    } else if (h.unrouted != NULL) {
        sentence_add(out_s, "wait for the trial of %s. It needs [routing] hosts (failover.md)",
                     text_word(h.unrouted->host, "HOST"));
    } else if (v->hosts_claim_users) {
        sentence_add(out_s, "clusterctl config set users.shard 'queue/*=home *=%s'",
                     shard_at(o, h.largest->site));
    } else if (h.unfenced != NULL) {
        sentence_add(out_s, "on %s: systemctl status mailguard dovecot",
                     text_word(h.unfenced->host, "HOST"));
    } else {
        sentence_add(out_s, "clusterctl config set failover.mode auto");
    }
}
