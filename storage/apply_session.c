/* Opens and closes sessions. The id of a session is (epoch, log position) of the command that
 * opened it. */
#include "storage/apply_allowance.h"

#include <string.h>

static struct bytes position_bytes(uint64_t position, uint8_t bytes[8])
{
    put_be64(bytes, position);
    return (struct bytes){bytes, 8};
}

enum status apply_session_open(struct apply *a, const Mq__SessionOpen *c)
{
    struct bytes client = apply_text(c->client);
    if (client.size > 0 && !apply_name_ok(client, 255)) {
        return apply_refuse(a, REFUSAL_CLIENT_NAME);
    }
    if (!allowance_has_room(a, ALLOWANCE_SESSIONS, 0, a->rows->system.sessions, SESSIONS_MAX, 1)) {
        return apply_refuse(a, REFUSAL_SESSIONS_FULL);
    }
    struct token id = apply_token(a);
    struct session_row *s = rows_session_new(a->rows, id.position);
    if (s == NULL) {
        return a->rows->failed;
    }
    uint8_t what[8];
    s->token = id;
    s->taker = allowance_taker(a);
    s->expires_ms = a->rows->system.time_ms + SESSION_TTL_MS;
    s->due_ms = s->expires_ms;
    s->client_size = (uint8_t)client.size;
    if (client.size > 0) {
        memcpy(s->client, client.data, client.size);
    }
    rows_expiry_put(a->rows, s->due_ms, EXPIRY_SESSION, position_bytes(id.position, what),
                    (struct bytes){NULL, 0});
    a->rows->system.sessions++;
    allowance_change(a, ALLOWANCE_SESSIONS, 0, s->taker, 1);
    a->token = (Mq__Token)MQ__TOKEN__INIT;
    a->token.epoch = id.epoch;
    a->token.position = id.position;
    a->session = (Mq__ResultSession)MQ__RESULT_SESSION__INIT;
    a->session.session = &a->token;
    a->answer = MQ__RESULT__BODY_SESSION;
    return OK;
}

void apply_session_remove(struct apply *a, struct session_row *s)
{
    for (uint32_t slot = 0; slot < SESSION_WINDOW; slot++) {
        struct key k = key_u64_u32(s->token.position, slot);
        rows_delete(a->rows, TABLE_ANSWER, &k);
    }
    allowance_change(a, ALLOWANCE_SESSIONS, 0, s->taker, -1);
    rows_session_delete(a->rows, s);
    a->rows->system.sessions--;
}

enum status apply_session_close(struct apply *a, const Mq__SessionClose *c)
{
    struct session_row *s =
        c->session == NULL ? NULL : rows_session_find(a->rows, c->session->position);
    if (s == NULL || s->token.epoch != c->session->epoch || s->taker != allowance_taker(a)) {
        return a->rows->failed != OK ? a->rows->failed : apply_refuse(a, REFUSAL_SESSION_CLOSED);
    }
    uint8_t what[8];
    rows_expiry_delete(a->rows, s->due_ms, EXPIRY_SESSION, position_bytes(s->token.position, what));
    apply_session_remove(a, s);
    return OK;
}
