/* A received hello must have our version, cluster and bootstrap. Its number, name and certificate
 * must all belong to one node of the layout. */
#include "node/net/greeting.h"

#include <string.h>

#include "base/clock.h"
#include "base/must.h"
#include "node/config.h"
#include "node/data/data_directory.h"
#include "node/data/layout.h"
#include "node/data/layout_watch.h"
#include "node/self.h"
#include "proto/layout_draft.h"
#include "proto/peer.pb-c.h"

#define NEWCOMER_SLACK_MS 600000u /* certificates are backdated, and clocks differ */

enum status greeting_send(const struct self *self, struct connection *c, node_id to,
                          enum channel channel)
{
    const struct block *layout = self->layout->encoded;
    bool changed = self->bootstrapped && self->layout->message->version != 0;
    Mq__PeerHello hello = MQ__PEER_HELLO__INIT;
    uint8_t packed[1024];
    hello.version = WIRE_VERSION;
    hello.cluster_id = (ProtobufCBinaryData){16, self->layout->cluster.bytes};
    hello.bootstrap_id = (ProtobufCBinaryData){16, self->layout->id.bytes};
    hello.node = self->me->node;
    hello.name = self->config->name;
    hello.channel = (uint32_t)channel;
    hello.incarnation = self->data->incarnation;
    hello.nonce = self->data->nonce;
    hello.previous_nonce = self->data->previous_nonce;
    hello.blank = !self->bootstrapped;
    hello.joined = self->data->joined;
    hello.acquainted = self->me->joined != 0 || (to <= NODES_MAX && self->data->acquainted[to]);
    hello.reads_deltas = true;
    hello.n_recovered_from = self->layout->message->n_recovered_from;
    hello.recovered_from = self->layout->message->recovered_from;
    hello.retired = self->host != NULL && host_past(self->host) == PAST_RETIRED;
    must(mq__peer_hello__get_packed_size(&hello) <= sizeof(packed));
    return connection_send_frame(c, FRAME_PEER_HELLO,
                                 (struct bytes){packed, mq__peer_hello__pack(&hello, packed)},
                                 (struct bytes){layout->data, changed ? layout->size : 0});
}

/* A node that was away may not know the one that greets it. That one may bring a newer layout,
 * unless its certificate is known to be an old one. */
bool greeting_may_bring_layout(const struct self *self, const struct tls_identity *i)
{
    const Mq__Layout *m = self->layout->message;
    const struct layout_node *node = layout_find_name(self->layout, i->name);
    bool witness = tls_identity_is_witness(i) || (node != NULL && node->role == ROLE_WITNESS);
    bool newcomer = !layout_had_node(m, i->name) && m->n_former_nodes < FORMER_NODES_MAX &&
                    i->issued_ms + NEWCOMER_SLACK_MS >= m->created_ms;
    return i->kind == TLS_NODE && (node != NULL ? i->issued_ms >= node->issued_ms : newcomer) &&
           (!witness || layout_signs(self));
}

/* No text of the hello goes into the log, because an attacker may have written it. */
static enum status check(const struct self *self, struct connection *c, const Mq__PeerHello *h,
                         node_id expected, struct error *e)
{
    const struct tls_identity *identity = tls_peer(c->tls);
    if (h->version < WIRE_VERSION_PEER || h->version > WIRE_VERSION + 1) {
        return error_set(e, STATUS_VERSION,
                         "%s speaks wire version %u, this node %u to %u: upgrade the older one; "
                         "its data are kept",
                         identity->name, h->version, WIRE_VERSION_PEER, WIRE_VERSION + 1);
    }
    if (h->cluster_id.len != 16 ||
        memcmp(h->cluster_id.data, self->layout->cluster.bytes, 16) != 0) {
        return error_set(e, STATUS_WRONG_CLUSTER, "it belongs to another cluster");
    }
    if (h->bootstrap_id.len != 16 ||
        memcmp(h->bootstrap_id.data, self->layout->id.bytes, 16) != 0) {
        return error_set(e, STATUS_WRONG_CLUSTER,
                         "it comes from another bootstrap of this cluster");
    }
    const struct layout_node *node = layout_find_node(self->layout, h->node);
    if (layout_find_name(self->layout, identity->name) == NULL) {
        return error_set(e, STATUS_WRONG_NODE, "its certificate says %s, which is no member",
                         identity->name);
    }
    if (node == NULL || strcmp(node->name, h->name) != 0 || identity->kind != TLS_NODE ||
        strcmp(identity->name, h->name) != 0) {
        return error_set(e, STATUS_WRONG_NODE, "it says node %u, its certificate says %s", h->node,
                         identity->name);
    }
    if (tls_identity_is_witness(identity) && node->role != ROLE_WITNESS) {
        return error_set(e, STATUS_WRONG_NODE, "%s has the certificate of a witness", node->name);
    }
    if (identity->issued_ms < node->issued_ms || (!h->blank && h->joined < node->joined)) {
        return error_set(e, STATUS_WRONG_NODE, "%s was replaced, and this is its old %s",
                         node->name,
                         identity->issued_ms < node->issued_ms ? "certificate" : "data directory");
    }
    if (expected != 0 ? h->node != expected : h->node == self->me->node) {
        return error_set(e, STATUS_WRONG_NODE, "node %s answers where another was expected",
                         node->name);
    }
    if (h->channel >= CHANNEL_COUNT) {
        return error_set(e, STATUS_MALFORMED, "it wants channel %u", h->channel);
    }
    if (h->incarnation == 0) {
        return error_set(e, STATUS_MALFORMED, "its hello has no incarnation");
    }
    return OK;
}

static void note_other_cluster(const struct self *self, const Mq__PeerHello *h,
                               const struct tls_identity *i)
{
    const Mq__Layout *ours = self->layout->message;
    const Mq__Layout theirs = {.n_recovered_from = h->n_recovered_from,
                               .recovered_from = h->recovered_from};
    struct met *m = layout_succeeds(ours, h->cluster_id) && !h->retired ? &self->others->predecessor
                    : layout_succeeds(&theirs, ours->cluster_id)        ? &self->others->successor
                                                                        : NULL;
    if (m != NULL && i->kind == TLS_NODE && !tls_identity_is_witness(i)) {
        memcpy(m->name, i->name, sizeof(m->name));
        m->at_ms = clock_monotonic_ms(&clock_system);
    }
}

enum status greeting_receive(const struct self *self, struct connection *c, const struct frame *f,
                             node_id expected, struct greeting *out_g, struct error *e)
{
    if (f->kind != FRAME_PEER_HELLO) {
        return error_set(e, STATUS_MALFORMED, "it did not begin with a hello");
    }
    Mq__PeerHello *h = mq__peer_hello__unpack(NULL, f->header.size, f->header.data);
    if (h == NULL) {
        return error_set(e, STATUS_MALFORMED, "its hello is malformed");
    }
    bool ours = binary_equal(h->cluster_id, self->layout->message->cluster_id);
    if (!ours) {
        note_other_cluster(self, h, tls_peer(c->tls));
    }
    if (ours && f->payload.size > 0 && greeting_may_bring_layout(self, tls_peer(c->tls))) {
        (void)layout_watch_receive(self->layout_watch, f->payload);
    }
    enum status s = self->failed || connection_closing(c)
                        ? error_set(e, STATUS_CLOSED, "the layout has changed")
                        : check(self, c, h, expected, e);
    if (s == OK) {
        *out_g = (struct greeting){.node = h->node,
                                   .channel = (enum channel)h->channel,
                                   .blank = h->blank,
                                   .acquainted = h->acquainted,
                                   .reads_deltas = h->reads_deltas,
                                   .incarnation = h->incarnation,
                                   .nonce = h->nonce};
    }
    mq__peer_hello__free_unpacked(h, NULL);
    return s;
}
