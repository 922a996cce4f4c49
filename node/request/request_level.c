/* A command may need a later feature level than this node has read, and the node may be behind. The
 * node reads the newest settings of the cluster. Then the request goes on, or is refused
 * VERSION. */
#include "node/request/request_advance.h"

#include "node/data/cluster_config.h"

static void on_newest(struct request *own, const struct response *a)
{
    struct request *r = own->arg;
    struct cluster_config *c = r->service->cluster_config;
    r->stage = REQUEST_NEW;
    if (a->outcome != MQ__OUTCOME__OUTCOME_APPLIED) {
        request_wait(r, a->status);
        return;
    }
    cluster_config_take(c, a->payload);
    if (r->level <= c->level) {
        request_advance(r);
    } else {
        request_refuse(r, STATUS_VERSION,
                       "the cluster's feature level does not have this command yet. What to do: "
                       "clusterctl status -v says when the level can be raised");
    }
}

void request_confirm_level(struct request *r)
{
    uint8_t packed[CLUSTER_CONFIG_QUERY_MAX];
    /* The node that forwarded it has read the newest settings, and will try again. */
    if (r->header.forwarded) {
        request_wait(r, STATUS_BUSY);
        return;
    }
    struct request *own =
        request_new_own(r->service, MQ__OP__OP_QUERY, SHARD_DIRECTORY, cluster_config_query(packed),
                        r->deadline_ms, on_newest, r);
    if (own == NULL) {
        request_refuse(r, STATUS_NO_MEMORY, NULL);
        return;
    }
    r->stage = REQUEST_TASK;
    request_advance(own);
}
