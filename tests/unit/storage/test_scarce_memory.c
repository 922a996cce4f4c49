/* A machine without memory stops no db: whichever allocation of apply or commit fails, the same
 * entry goes in at the next try, and the
 * state is that of a replica that never lacked any. */
#include "tests/lib/scarce.h"
#include "tests/unit/storage/command_maker.h"

#define COMMANDS 60u

static uint32_t failures;

/* Until it succeeds, each time with the next allocation missing. */
static void apply_scarcely(struct rig *r, const struct db_entry *e)
{
    enum status s = STATUS_NO_MEMORY;
    for (uint64_t n = 1; s != OK; n++) {
        scarce_fail_at(n);
        s = db_apply(r->db, e, 1, NULL, NULL);
        scarce_fail_at(0);
        CHECK(s == OK || s == STATUS_NO_MEMORY);
        failures += s != OK ? 1 : 0;
    }
    s = STATUS_NO_MEMORY;
    for (uint64_t n = 1; s != OK; n++) {
        scarce_fail_at(n);
        s = db_commit(r->db, NULL);
        scarce_fail_at(0);
        CHECK(s == OK || s == STATUS_NO_MEMORY);
        failures += s != OK ? 1 : 0;
    }
}

static void no_allocation_that_fails_changes_what_is_applied(void)
{
    struct rig rich, poor;
    struct maker m;
    struct place place = {.user = "queue/mx1", .store = "s1", .box = 1};
    rig_open(&rich, SHARD_DIRECTORY);
    rig_open(&poor, SHARD_DIRECTORY);
    maker_init(&m, 1);
    for (uint32_t i = 0; i < COMMANDS; i++) {
        static const Mq__Command__BodyCase first[] = {MQ__COMMAND__BODY_OWNER,
                                                      MQ__COMMAND__BODY_LEASE_ACQUIRE};
        unsigned n = mq__command__descriptor.n_fields;
        const ProtobufCFieldDescriptor *kind =
            i < 2 ? protobuf_c_message_descriptor_get_field(&mq__command__descriptor, first[i])
                  : &mq__command__descriptor.fields[i % n];
        struct bytes command = maker_command(&m, kind, &place);
        Mq__Command *c = mq__command__unpack(NULL, command.size, command.data);
        CHECK(c != NULL);
        rig_run(&rich, c);
        maker_learn(&m, &place, rich.status, NULL);
        if (rich.result != NULL && rich.result->body_case == MQ__RESULT__BODY_LEASE) {
            place.lease = (struct token){1, rich.result->lease->token->position};
        }
        mq__command__free_unpacked(c, NULL);
        apply_scarcely(&poor, &(struct db_entry){rich.index, 1, rich.log[rich.log_size - 1]});
    }
    CHECK(failures > 2 * COMMANDS);
    rig_commit(&rich);
    CHECK(digest_equal(db_position(rich.db).digest, db_position(poor.db).digest));
    arena_deinit(&m.arena);
    rig_close(&rich);
    rig_close(&poor);
}

/* From the moment when the side file is durable its transaction must stay pinned. */
static void a_checkpoint_needs_no_memory_once_it_is_durable(void)
{
    struct rig r;
    struct checkpoint *c;
    enum status s = STATUS_NO_MEMORY;
    rig_open(&r, 1);
    CHECK_OK(rig_set(&r, "", "a", "1"));
    rig_commit(&r);
    for (uint64_t n = 1; s != OK; n++) {
        scarce_fail_at(n);
        s = checkpoint_begin(r.db, NULL, 0, &c);
        scarce_fail_at(0);
        CHECK(s == OK || s == STATUS_NO_MEMORY);
    }
    CHECK_OK(checkpoint_finish(r.db, c, NULL));
    scarce_fail_at(1);
    checkpoint_release(r.db, c, true);
    scarce_fail_at(0);
    CHECK_OK(db_lost(r.db));
    CHECK_OK(rig_set(&r, "", "b", "1"));
    rig_close(&r);
}

CHECK_MAIN
{
    RUN(a_checkpoint_needs_no_memory_once_it_is_durable);
    RUN(no_allocation_that_fails_changes_what_is_applied);
}
