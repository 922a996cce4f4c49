/* Gives mail hosts their leases, and keeps the last word of each. A handle; one in each node.
 *
 *   a feed asks its node -> FRAME_GRANT to all nodes -> each data node keeps the word
 *   -> the leader of the directory makes a linearizable read -> FRAME_GRANT back -> the feed
 *
 * A host that begins or ends to accept mail alone asks in the same way, and the leader writes that
 * into the setting queue.alone (proto/queue_order.h).
 *
 * The link between the sites may be cut while both hear the witness. So a witness passes each frame
 * on. It cannot forge one, because data nodes sign them with the key of the log. A question that
 * it sends again is dropped.
 *
 * A frame may be lost. The request then fails at its deadline, and the feed asks again. */
#ifndef MQ_NODE_FAILOVER_GRANTS_H
#define MQ_NODE_FAILOVER_GRANTS_H

#include "node/data/feed_table.h"
#include "node/request/request.h"

#define GRANTS_ASKED_MAX 512u /* requests of feeds that wait at this node */
#define GRANTS_READS_MAX 256u /* of the leader */

struct grants_word {
    Mq__HostLeaseAsk *ask; /* owned */
    uint64_t heard_ms;
};

struct grants {
    struct service *service; /* borrowed; all else is zero at first */
    struct grants_word words[FEEDS_MAX];
    unsigned words_n;
    uint64_t sequence; /* of our last question */
    /* By node: the last sequence that has come at all, and by a witness. */
    uint64_t newest[NODES_MAX + 1], relayed[NODES_MAX + 1];
    struct grants_asked {
        struct request *request; /* NULL: the slot is free */
        uint64_t nonce;
        bool alone;
    } asked[GRANTS_ASKED_MAX];
    struct grants_read {
        struct grants *grants; /* NULL: the slot is free */
        char store[NAME_MAX_BYTES + 1];
        uint64_t nonce;
        node_id asker, via;
    } reads[GRANTS_READS_MAX];
    uint64_t alone_ms[FEEDS_MAX]; /* of the last write, by a hash of the store */
};

/* Takes the request of a feed, whose rights are checked. It has `host_lease` or `alone`. */
void grants_ask(struct grants *g, struct request *r, const Mq__Admin *question);
/* FRAME_GRANT of a peer. MALFORMED: close the connection. */
enum status grants_receive(struct grants *g, node_id from, const struct frame *f);
void grants_tick(struct grants *g, uint64_t now_ms);
/* NULL: this node has never heard the store. */
const struct grants_word *grants_find(const struct grants *g, const char *store);
void grants_deinit(struct grants *g);

#endif
