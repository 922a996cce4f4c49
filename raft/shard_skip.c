/* How a shard gets past an entry that no replica can apply (raft/skip.h). */
#include "raft/shard_internal.h"

uint64_t shard_barred_term(const struct shard *s)
{
    const struct log_entry *e =
        s->barred_index != 0 ? log_entry_find(s->host->log, s->o.shard, s->barred_index) : NULL;
    return e != NULL ? e->term : 0;
}

bool shard_skips_look(struct shard *s, uint64_t from)
{
    skips_look(&s->skips, s->host->log, s->o.shard, s->applier.applied, shard_decided(s));
    return s->barred_index != 0 &&
           skips_pass(&s->skips, s->barred_index, shard_barred_term(s), from);
}

uint64_t shard_skip_ahead(const struct shard *s)
{
    struct skips all = {.looked = s->barred_index};
    skips_look(&all, s->host->log, s->o.shard, s->barred_index, s->stored);
    const struct skip *found = skips_find(&all, s->barred_index, shard_barred_term(s));
    return found != NULL ? found->at : 0;
}

static enum status append(struct shard *s, uint64_t index, uint64_t term)
{
    struct batch_header header = {.shard = s->o.shard,
                                  .level = s->host->o.level,
                                  .epoch = s->o.epoch,
                                  .skip_index = index,
                                  .skip_term = term};
    struct batch_builder none;
    struct engine_entry entry = {.term = engine_term(s->engine), .type = ENTRY_COMMAND};
    batch_builder_init(&none);
    enum status status = batch_builder_finish(&none, &header, &entry.payload);
    if (status == OK) {
        status = engine_submit(s->engine, host_now(s->host), &entry, 1);
        shard_check_engine(s, status, "skip");
    }
    block_unref(entry.payload);
    batch_builder_deinit(&none);
    return status;
}

enum status shard_skip(struct shard *s, uint64_t index, uint64_t term)
{
    if (!shard_is_leader(s)) {
        return STATUS_NOT_LEADER;
    }
    if (s->state != SHARD_STOPPED || index != s->barred_index || term != shard_barred_term(s)) {
        return STATUS_CONFLICT;
    }
    if (shard_handing_over(s) || s->muted) {
        return STATUS_BUSY;
    }
    s->dirty = true;
    return shard_skip_ahead(s) != 0 ? OK : append(s, index, term);
}
