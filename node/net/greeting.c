/* PeerHello out and in. In: version, cluster, bootstrap, then that number, name and certificate are
 * one node of the layout. */
#include "node/net/greeting.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "node/config.h"
#include "node/data/data_directory.h"
#include "node/data/layout.h"
#include "node/self.h"
#include "proto/peer.pb-c.h"

struct positions {
    Mq__PeerPosition items[SHARDS_MAX];
    Mq__PeerPosition *pointers[SHARDS_MAX];
    size_t n;
    uint64_t now_ms;
};

static void add_position(void *arg, struct shard *s)
{
    struct positions *p = arg;
    struct shard_view v;
    if (p->n >= SHARDS_MAX) {
        return;
    }
    shard_get_view(s, p->now_ms, &v);
    Mq__PeerPosition *item = &p->items[p->n];
    mq__peer_position__init(item);
    item->shard = v.shard;
    item->epoch_number = v.epoch.number;
    item->epoch_id = v.epoch.id;
    item->replica = v.replica;
    item->term = v.term;
    item->last_index = v.last_index;
    item->amnesia = v.state == SHARD_AMNESIA;
    p->pointers[p->n] = item;
    p->n++;
}

enum status greeting_send(const struct self *self, struct connection *c, node_id to,
                          enum channel channel)
{
    struct positions *positions = calloc(1, sizeof(*positions));
    Mq__PeerHello hello = MQ__PEER_HELLO__INIT;
    if (positions == NULL) {
        return STATUS_NO_MEMORY;
    }
    positions->now_ms = clock_monotonic_ms(&clock_system);
    if (self->host != NULL) {
        host_each_shard(self->host, add_position, positions);
    }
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
    hello.n_positions = positions->n;
    hello.positions = positions->pointers;
    size_t size = mq__peer_hello__get_packed_size(&hello);
    uint8_t *packed = malloc(size);
    enum status s = STATUS_NO_MEMORY;
    if (packed != NULL) {
        mq__peer_hello__pack(&hello, packed);
        s = connection_send_frame(c, FRAME_PEER_HELLO, (struct bytes){packed, size},
                                  (struct bytes){NULL, 0});
    }
    free(packed);
    free(positions);
    return s;
}

static enum status check(const struct self *self, struct connection *c, const Mq__PeerHello *h,
                         node_id expected, struct error *e)
{
    if (h->version < WIRE_VERSION_PEER || h->version > WIRE_VERSION + 1) {
        return error_set(e, STATUS_VERSION,
                         "%s speaks wire version %u, this node %u to %u: upgrade the older one; "
                         "its data are kept",
                         h->name, h->version, WIRE_VERSION_PEER, WIRE_VERSION + 1);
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
    const struct tls_identity *identity = tls_peer(c->tls);
    const struct layout_node *node = layout_find_node(self->layout, h->node);
    if (layout_find_name(self->layout, identity->name) == NULL) {
        return error_set(e, STATUS_WRONG_NODE, "its certificate says %s, which is no member",
                         identity->name);
    }
    if (node == NULL || strcmp(node->name, h->name) != 0 || identity->kind != TLS_NODE ||
        strcmp(identity->name, h->name) != 0) {
        return error_set(e, STATUS_WRONG_NODE, "it says node %u %s, its certificate says %s",
                         h->node, h->name, identity->name);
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
    enum status s = check(self, c, h, expected, e);
    if (s == OK) {
        *out_g = (struct greeting){.node = h->node,
                                   .channel = (enum channel)h->channel,
                                   .blank = h->blank,
                                   .acquainted = h->acquainted,
                                   .reads_deltas = h->reads_deltas,
                                   .incarnation = h->incarnation,
                                   .nonce = h->nonce,
                                   .previous_nonce = h->previous_nonce};
    }
    mq__peer_hello__free_unpacked(h, NULL);
    return s;
}
