/* A skipped entry (raft/skip.h): the skip is applied in its place and leaves a row, which the skip
 * itself finds. */
#include "tests/unit/storage/db_rig.h"

static struct block *skip_of(uint64_t index)
{
    struct batch_builder none;
    struct block *block;
    struct batch_header h = {
        .shard = 1, .level = 1, .epoch = {1, 77, 0}, .skip_index = index, .skip_term = 1};
    batch_builder_init(&none);
    CHECK_OK(batch_builder_finish(&none, &h, &block));
    batch_builder_deinit(&none);
    return block;
}

static void a_skipped_entry_leaves_a_row_and_the_skip_finds_it(void)
{
    struct rig r;
    rig_open(&r, 1);
    CHECK_OK(rig_owner(&r, "anna"));
    CHECK_OK(rig_apply_block(&r, skip_of(2)));
    CHECK_OK(rig_owner(&r, "bert"));
    struct digest before = db_position(r.db).digest;
    CHECK_OK(rig_apply_block(&r, skip_of(2)));
    CHECK_OK(rig_apply_block(&r, skip_of(2))); /* an operator asked twice */
    CHECK(digest_equal(db_position(r.db).digest, before));
    rig_restart(&r);
    CHECK(digest_equal(db_position(r.db).digest, before));
    rig_check_digest(&r);
    rig_close(&r);
}

static void a_state_that_has_applied_the_entry_is_given_up_at_the_skip(void)
{
    struct rig r;
    rig_open(&r, 1);
    CHECK_OK(rig_owner(&r, "anna"));
    CHECK_OK(rig_owner(&r, "bert"));
    CHECK_EQ(rig_apply_block(&r, skip_of(2)), STATUS_CONFLICT);
    CHECK_EQ(db_lost(r.db), STATUS_CONFLICT);
    rig_close(&r);
}

CHECK_MAIN
{
    RUN(a_skipped_entry_leaves_a_row_and_the_skip_finds_it);
    RUN(a_state_that_has_applied_the_entry_is_given_up_at_the_skip);
}
