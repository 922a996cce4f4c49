/* This node keeps a status first, then it sends the status to every peer that is connected. */
#include "node/request/feed_relay.h"

#include <stdio.h>

#include "base/cluster_settings.h"
#include "node/config.h"
#include "node/data/cluster_config.h"
#include "node/data/feed_table.h"
#include "node/data/layout.h"
#include "proto/net/loop.h"
#include "node/net/link.h"
#include "node/request/request.h"
#include "node/self.h"
#include "proto/revoked.h"
#include "proto/unpack.h"

#define FEED_VIEW_BYTES_MAX (FEED_STATUS_BYTES_MAX + 256u)

/* The status as a witness gets it. The names in a problem may be those of folders, and a trace has
 * addresses. It borrows from the whole status. */
struct bare_status {
    Mq__FeedStatus status;
    Mq__FeedProblem problems[FEED_PROBLEMS_MAX], *pointers[FEED_PROBLEMS_MAX];
};

static Mq__FeedStatus *strip(const Mq__FeedStatus *whole, struct bare_status *out)
{
    out->status = *whole;
    out->status.trace = NULL;
    out->status.problems = out->pointers;
    for (size_t i = 0; i < whole->n_problems; i++) { /* feed_table_put() has checked their number */
        out->problems[i] = *whole->problems[i];
        out->problems[i].n_names = 0;
        out->pointers[i] = &out->problems[i];
    }
    return &out->status;
}

static void tell(struct service *s, node_id peer, const struct feed_word *w)
{
    uint8_t packed[FEED_VIEW_BYTES_MAX];
    Mq__FeedView v = MQ__FEED_VIEW__INIT;
    struct link *l = links_find(s->links, peer);
    const struct layout_node *to = layout_find_node(s->self->layout, peer);
    struct bare_status bare;
    v.status = to != NULL && to->role != ROLE_WITNESS ? w->status : strip(w->status, &bare);
    v.node = (char *)(uintptr_t)w->node;
    v.age_ms = feed_word_age_ms(w, s->self->loop->now_ms);
    v.certificate_expires_ms = w->certificate_expires_ms;
    if (l == NULL || mq__feed_view__get_packed_size(&v) > sizeof(packed)) {
        return;
    }
    struct bytes payload = {packed, mq__feed_view__pack(&v, packed)};
    (void)link_send_frame(l, CHANNEL_CONTROL, FRAME_FEED, (struct bytes){NULL, 0}, payload);
}

void feed_relay_greet(struct service *s, node_id peer)
{
    feed_table_forget(s->feeds, s->self->loop->now_ms);
    for (uint32_t i = 0; i < s->feeds->n; i++) {
        tell(s, peer, &s->feeds->words[i]);
    }
}

enum status feed_relay_forwarded(struct service *service, struct bytes payload)
{
    uint8_t packed[FEED_STATUS_BYTES_MAX];
    Mq__FeedView *v =
        payload.size > 0 ? mq__feed_view__unpack(NULL, payload.size, payload.data) : NULL;
    enum status s = STATUS_MALFORMED;
    if (v != NULL && v->status != NULL &&
        mq__feed_status__get_packed_size(v->status) <= sizeof(packed)) {
        struct bytes status = {packed, mq__feed_status__pack(v->status, packed)};
        s = feed_table_put(service->feeds, status, v->node, v->certificate_expires_ms, v->age_ms,
                           service->self->loop->now_ms);
    }
    mq__feed_view__free_unpacked(v, NULL);
    /* An old status and a full table are no fault of the peer. */
    return s == STATUS_MALFORMED ? s : OK;
}

/* A unix socket has no certificate, and the certificate of a peer is not that of the feed. */
static uint64_t certificate_expires_ms(const struct session *from)
{
    return from != NULL && from->kind == SESSION_CLIENT ? from->identity.expires_ms : 0;
}

/* The feed also learns of the old certificates of replaced nodes. */
static void answer(struct request *r, const char *store)
{
    const struct cluster_config *c = r->service->cluster_config;
    const struct self *self = r->service->self;
    Mq__Revocation replaced[NODES_MAX], *revoked[REVOKED_MAX + NODES_MAX];
    char *takeovers[SETTING_LIST_MAX];
    Mq__FeedAnswer m = MQ__FEED_ANSWER__INIT;
    m.settings_version = c->settings != NULL ? c->settings->version : 0;
    m.copy_to = (char *)(uintptr_t)cluster_setting_item(&c->copy_to, store);
    m.mode = c->mode;
    m.level = c->level;
    m.takeovers = takeovers;
    m.n_takeovers = cluster_config_items(&c->takeovers, takeovers);
    m.alone = (char *)(uintptr_t)cluster_setting_item(&c->alone, store);
    m.emergency = (char *)(uintptr_t)c->emergency;
    m.revoked = memcpy(revoked, self->revoked->list, sizeof(self->revoked->list));
    m.n_revoked = self->revoked->n;
    for (uint32_t i = 0; i < self->layout->nodes_n; i++) {
        mq__revocation__init(&replaced[i]);
        replaced[i].kind = TLS_NODE;
        replaced[i].name = self->layout->nodes[i].name;
        replaced[i].before_ms = self->layout->nodes[i].issued_ms;
        if (replaced[i].before_ms != 0) {
            revoked[m.n_revoked++] = &replaced[i];
        }
    }
    struct block *b = pack_block(&m.base);
    if (b == NULL) {
        request_refuse(r, STATUS_NO_MEMORY, NULL);
        return;
    }
    request_finish(r, &(struct response){.outcome = MQ__OUTCOME__OUTCOME_APPLIED,
                                         .payload = {b->data, b->size}});
    block_unref(b);
}

void feed_relay_receive(struct request *r)
{
    struct service *service = r->service;
    const char *own_name = service->self->config->name;
    uint64_t now_ms = service->self->loop->now_ms;
    struct error e = {0};
    struct feed_word word = {.heard_ms = now_ms,
                             .certificate_expires_ms = certificate_expires_ms(r->origin)};
    snprintf(word.node, sizeof(word.node), "%s", own_name);
    word.status = unpack(&mq__feed_status__descriptor, NULL, r->payload, FIELDS_MAX);
    enum status s = word.status == NULL ? error_set(&e, STATUS_MALFORMED, "no status of a feed")
                                        : rights_feed_status(&r->asker, word.status, &e);
    if (s == OK) {
        feed_table_forget(service->feeds, now_ms);
        s = feed_table_put(service->feeds, r->payload, own_name, word.certificate_expires_ms, 0,
                           now_ms);
        snprintf(e.text, sizeof(e.text), "%s",
                 s == STATUS_FULL ? "this cluster keeps the status of up to 128 feeds"
                                  : "no status of a feed");
    }
    for (uint32_t i = 1; s == OK && i <= NODES_MAX; i++) {
        tell(service, i, &word);
    }
    if (s == OK) {
        answer(r, word.status->store);
    } else {
        request_refuse(r, s, e.text);
    }
    mq__feed_status__free_unpacked(word.status, NULL);
}
