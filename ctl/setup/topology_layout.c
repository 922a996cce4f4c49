#include "ctl/setup/topology_layout.h"

#include <stdlib.h>

#include "base/must.h"
#include "proto/layout_draft.h"
#include "proto/level.h"
#include "proto/unpack.h"

static void add_shard(struct layout_draft *d, const struct topology *t,
                      const struct topology_shard *from, struct random *random)
{
    Mq__LayoutShard *s = layout_draft_add_shard(d, random);
    must(s != NULL && from->preference.n <= NODES_MAX);
    s->name = (char *)from->name;
    s->shared_dict = from->shared_dict;
    for (; s->n_preference < from->preference.n; s->n_preference++) {
        s->preference[s->n_preference] = (char *)from->preference.items[s->n_preference];
    }
    for (unsigned i = 0; i < from->members.n; i++) {
        const struct topology_node *node = topology_find_node(t, from->members.items[i]);
        must(node != NULL);
        layout_draft_set_role(d, s, (node_id)(node - t->nodes) + 1, random);
    }
}

enum status topology_layout(const struct topology *t, struct random *random, uint64_t now_ms,
                            uint64_t log_key, struct buffer *out, struct uuid *out_cluster)
{
    struct layout_draft *d = layout_draft_new(NULL);
    struct uuid id;
    if (d == NULL) {
        return STATUS_NO_MEMORY;
    }
    random_fill(random, out_cluster->bytes, sizeof(out_cluster->bytes));
    random_fill(random, id.bytes, sizeof(id.bytes));
    d->message.cluster_id = (ProtobufCBinaryData){sizeof(out_cluster->bytes), out_cluster->bytes};
    d->message.bootstrap_id = (ProtobufCBinaryData){sizeof(id.bytes), id.bytes};
    d->message.cluster_name = (char *)t->cluster_name;
    d->message.created_ms = now_ms;
    d->message.first_level = release_level;
    d->message.log_key = log_key;
    for (unsigned i = 0; i < t->nodes_n; i++) {
        Mq__LayoutNode *n = layout_draft_add_node(d);
        n->name = (char *)t->nodes[i].name;
        n->site = (char *)t->nodes[i].site;
        n->role = (uint32_t)t->nodes[i].role;
        n->address = (char *)t->nodes[i].address;
    }
    for (unsigned i = 0; i < t->shards_n; i++) {
        add_shard(d, t, &t->shards[i], random);
    }
    enum status s = pack_append(&d->message.base, out);
    free(d);
    return s;
}
