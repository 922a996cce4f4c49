/* What a witness may do: vote, and keep the entries of others (docs/design/agreement.md).
 *
 * A witness may win an election, because it may have the newest log. It then appends nothing. It
 * only passes its entries on, and hands over to a data node that has them all. So a data node has
 * made each entry, and has put a tag on it: a MAC under the log key, which no witness has.
 *
 * The tag covers the term of the entry before. So entries of two histories cannot be joined. */
#include "raft/shard_internal.h"

/* A witness may raise our term by so much, and by one more in each TERM_MS. Without a limit it
 * could put two data nodes ENGINE_TERM_JUMP_MAX apart, and they would never hear each other
 * again. */
#define TERMS_MAX (1u << 20)
#define TERM_MS   50u

bool shard_witness(const struct shard *s)
{
    return s->o.members[s->self].role == ROLE_WITNESS;
}

uint64_t shard_term_at(const struct shard *s, uint64_t index)
{
    const struct log_entry *e = log_entry_find(s->host->log, s->o.shard, index);
    return e != NULL ? e->term : s->log_state.snapshot_term;
}

bool shard_tag(const struct shard *s, uint64_t index, uint64_t term_before,
               const struct engine_entry *e, struct entry_tag *out_tag)
{
    const uint64_t place[] = {s->o.shard, s->o.epoch.number, s->o.epoch.id, index,
                              e->term,    term_before,       e->type};
    uint8_t head[sizeof(place)];
    for (size_t i = 0; i < sizeof(place) / 8; i++) {
        put_le64(head + 8 * i, place[i]);
    }
    struct bytes payload = {e->payload != NULL ? e->payload->data : NULL,
                            e->payload != NULL ? e->payload->size : 0};
    return seal_tag(s->host->o.seal, s->host->o.log_key, (struct bytes){head, sizeof(head)},
                    payload, out_tag->bytes);
}

static bool tags_are_right(const struct shard *s, const struct engine_message *m)
{
    uint64_t term_before = m->append.prev_term;
    for (uint32_t i = 0; i < m->append.n && s->host->o.seal != NULL; i++) {
        const struct engine_entry *e = &m->append.entries[i];
        struct entry_tag right;
        if (!shard_tag(s, m->append.prev_index + 1 + i, term_before, e, &right) ||
            !seal_tag_equal(right.bytes, e->tag.bytes)) {
            return false;
        }
        term_before = e->term;
    }
    return true;
}

static bool may_raise_term(struct shard *s, uint64_t term)
{
    uint64_t own = engine_term(s->engine), now_ms = host_now(s->host);
    uint64_t rise = term > own ? term - own : 0;
    uint64_t owed_ms = s->witness_terms_paid_ms > now_ms ? s->witness_terms_paid_ms - now_ms : 0;
    if (rise > TERMS_MAX - owed_ms / TERM_MS) {
        return false;
    }
    s->witness_terms_paid_ms = now_ms + owed_ms + rise * TERM_MS;
    return true;
}

bool shard_screen_witness(struct shard *s, struct message_envelope *env, struct engine_message *m)
{
    env->keep = s->keep;
    env->time_ms = 0;
    if (m->kind == MESSAGE_INSTALL) {
        s->starved_by = m->from;
        s->starved_term = m->term;
        return false; /* it would empty our log. A data node that leads asks for it again */
    }
    if (m->kind == MESSAGE_APPEND) {
        m->append.commit = 0;
        bool usurps = m->term == engine_term(s->engine) && s->leader != 0 && s->leader != m->from;
        if (usurps || !tags_are_right(s, m)) {
            return false;
        }
    }
    if (m->kind ==
        MESSAGE_TIMEOUT_NOW) { /* our log may be longer, and the library wants it equal */
        m->timeout_now.last_index = engine_last_index(s->engine);
        m->timeout_now.last_term = shard_term_at(s, m->timeout_now.last_index);
        m->timeout_now.chosen = false;
    }
    return may_raise_term(s, m->term);
}
