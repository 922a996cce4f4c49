/* What a node hears that asks for a snapshot and gets none. */
#include "tests/fuzz/node_stand.h"

#include "node/net/snapshot_session.h"
#include "proto/peer.pb-c.h"
#include "tests/lib/check.h"

/* If it heard nothing, it would wait for a snapshot that never comes, and ask nobody else. */
static void a_refusal_is_told_and_the_connection_ends(void)
{
    struct session *s = stand_session_open(0, SESSION_SNAPSHOT, STAND_N2);
    Mq__SnapshotRequest m = MQ__SNAPSHOT_REQUEST__INIT;
    uint8_t packed[64];
    size_t at = 0;
    struct frame answer;
    m.shard = 1;
    m.cluster_id = (ProtobufCBinaryData){16, stand.node.layout.cluster.bytes};
    struct frame request = {.kind = FRAME_SNAPSHOT_REQUEST,
                            .header = {packed, mq__snapshot_request__pack(&m, packed)}};
    CHECK_OK(snapshot_session_frame(s, &request));
    CHECK(stand_sent(&s->connection, &at, &answer));
    CHECK_EQ(answer.kind, FRAME_SNAPSHOT_HEAD);
    Mq__SnapshotHead *head =
        mq__snapshot_head__unpack(NULL, answer.header.size, answer.header.data);
    CHECK(head != NULL);
    CHECK_EQ(head->status, STATUS_NO_SHARD); /* it has not been started here yet */
    CHECK_EQ(s->connection.end, CONNECTION_FINISHING);
    mq__snapshot_head__free_unpacked(head, NULL);
    stand_session_close(s);
}

CHECK_MAIN
{
    stand_open();
    stand_reset();
    RUN(a_refusal_is_told_and_the_connection_ends);
}
