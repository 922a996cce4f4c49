/* Feature levels in a db (proto/level.h): what a release does not understand changes nothing. */
#include "tests/unit/storage/db_rig.h"

static struct block *at_level(struct block *batch, uint32_t level)
{
    struct block *b = block_copy(batch->data, batch->size);
    put_le32(b->data + 12, level); /* proto/batch.h */
    block_unref(batch);
    return b;
}

static struct block *an_entry(struct rig *r, uint32_t level)
{
    RIG_COMMAND(c, SESSION_OPEN, session_open, Mq__SessionOpen, MQ__SESSION_OPEN__INIT);
    Mq__Command *commands[] = {&c};
    return at_level(rig_batch(r, commands, 1), level);
}

static void an_entry_of_a_later_level_is_not_applied_and_the_db_stays_good(void)
{
    struct rig r;
    rig_open(&r, 1);
    CHECK_OK(rig_set(&r, "", "k", "v"));
    struct db_position before = db_position(r.db);
    CHECK_EQ(rig_apply_block(&r, an_entry(&r, release_level + 1)), STATUS_VERSION);
    CHECK_EQ(db_position(r.db).index, before.index);
    CHECK_OK(db_lost(r.db));
    CHECK_OK(rig_apply_block(&r, an_entry(&r, release_level)));
    rig_checkpoint(&r);
    rig_restart(&r);
    rig_check_digest(&r);
    rig_close(&r);
}

/* As the next release leaves it: the checkpoint says so, whatever the rows look like. */
static void a_db_of_a_later_level_is_neither_opened_nor_called_damaged(void)
{
    struct rig r;
    struct checkpoint_descriptor d;
    struct db *s;
    struct install *i;
    struct error e = {0};
    rig_open(&r, 1);
    CHECK_OK(rig_set(&r, "", "k", "v"));
    rig_checkpoint(&r);
    db_close(r.db);
    CHECK_OK(checkpoint_read(&disk_posix, r.directory, &d, &e));
    CHECK_EQ(d.level, release_level);
    d.level = release_level + 1;
    CHECK_OK(checkpoint_write(&disk_posix, r.directory, &d));
    CHECK_EQ(db_open(&r.options, &r.environment, &s, &d, &e), STATUS_VERSION);
    CHECK_EQ(install_begin(&r.options, &r.environment, &d, 1 << 20, &i), STATUS_VERSION);
    d.level = release_level; /* as if the next release were installed */
    CHECK_OK(checkpoint_write(&disk_posix, r.directory, &d));
    checkpoint_descriptor_deinit(&d);
    rig_start(&r);
    rig_check_digest(&r);
    rig_close(&r);
}

CHECK_MAIN
{
    RUN(an_entry_of_a_later_level_is_not_applied_and_the_db_stays_good);
    RUN(a_db_of_a_later_level_is_neither_opened_nor_called_damaged);
}
