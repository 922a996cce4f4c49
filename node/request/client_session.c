#include "node/request/client_session.h"

#include <string.h>

#include "base/log_line.h"
#include "base/version.h"
#include "node/config.h"
#include "node/data/layout.h"
#include "node/events.h"
#include "node/request/service.h"
#include "node/self.h"
#include "proto/api.pb-c.h"

/* A feed follows `recover` only when its own site has a node in the new cluster. Until then its
 * host may still serve the users of the old one, and an operator must look at it first. */
static bool may_follow(const struct session *s, const Mq__ClientHello *h)
{
    return layout_succeeds(s->self->layout->message, h->cluster_id) &&
           (s->identity.kind != TLS_HOST || strcmp(s->identity.site, s->self->me->site) == 0);
}

/* Why this client is not served. NULL: it may go on. */
static const char *check_hello(const struct session *s, const Mq__ClientHello *h,
                               enum status *out_why)
{
    if (h->version == 0 || h->version + 1 < WIRE_VERSION || h->version > WIRE_VERSION + 1) {
        *out_why = STATUS_VERSION;
        return "client of another wire version";
    }
    if (h->cluster_id.len != 0 && !may_follow(s, h) &&
        (h->cluster_id.len != 16 ||
         memcmp(h->cluster_id.data, s->self->layout->cluster.bytes, 16) != 0)) {
        *out_why = STATUS_WRONG_CLUSTER;
        return "client of another cluster";
    }
    if (s->identity.kind == TLS_HOST && s->self->me->role == ROLE_WITNESS) {
        *out_why = STATUS_DENIED;
        return "a witness serves no mail host: name data nodes in [feed] nodes";
    }
    return NULL;
}

static enum status send_hello(struct session *s, bool succeeds)
{
    Mq__ClientHello own = MQ__CLIENT_HELLO__INIT;
    char software[] = "mailquorumd " MAILQUORUM_VERSION;
    uint8_t packed[512];
    own.version = WIRE_VERSION;
    own.software = software;
    own.cluster_id = (ProtobufCBinaryData){16, s->self->layout->cluster.bytes};
    own.succeeds = succeeds;
    own.node = s->self->config->name;
    size_t size = mq__client_hello__pack(&own, packed);
    return connection_send_frame(&s->connection, FRAME_CLIENT_HELLO, (struct bytes){packed, size},
                                 (struct bytes){NULL, 0});
}

/* Our hello also goes to a client that is not served. Its user reads the reason there; a closed
 * connection says nothing. */
static enum status on_hello(struct session *s, const struct frame *f)
{
    enum status why = OK;
    if (f->kind != FRAME_CLIENT_HELLO) {
        return STATUS_MALFORMED;
    }
    Mq__ClientHello *h = mq__client_hello__unpack(NULL, f->header.size, f->header.data);
    if (h == NULL) {
        return STATUS_MALFORMED;
    }
    const char *text = check_hello(s, h, &why);
    enum status st = send_hello(s, may_follow(s, h));
    mq__client_hello__free_unpacked(h, NULL);
    if (text != NULL) {
        s->denied = true;
        connection_finish(&s->connection, why, text);
        return OK;
    }
    s->greeted = true;
    connection_set_established(&s->connection, 0);
    struct service *service = s->arg;
    audit_connected(&service->audit, &s->identity, s->connection.address);
    return st;
}

enum status client_session_frame(struct session *s, const struct frame *f)
{
    if (s->denied) {
        return OK;
    }
    if (!s->greeted) {
        return on_hello(s, f);
    }
    if (f->kind != FRAME_CLIENT_REQUEST) {
        return STATUS_MALFORMED;
    }
    if (connection_queued(&s->connection) >= CLIENT_UNSENT_BYTES_MAX) {
        return STATUS_BUSY; /* until client_session_drained() */
    }
    return service_receive(s->arg, s, f);
}

void client_session_drained(struct session *s)
{
    requests_resume(s);
    if (s->request_cost <= CLIENT_COST_MAX) {
        connection_resume(&s->connection);
    }
}

void client_session_closed(struct session *s, const char *text)
{
    log_debug("event=client.disconnected address=%s text=\"%s\"", s->connection.address, text);
    if (s->subscribed && !events_told(s->self->events, "MQ-EVENT-FEED-LOST", s->feed)) {
        events_add(s->self->events, "MQ-EVENT-FEED-LOST", EVENT_YELLOW, s->feed, NULL,
                   "the feed of %s is not connected any more: %.120s", s->feed, text);
    }
    list_remove(&s->subscriber_link);
    requests_orphan(s);
}
