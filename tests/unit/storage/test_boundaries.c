/* No command may stop a shard: apply always answers, and replicas that take the same log in other
 * batches, with other commits and with
 * restarts between have the same state.
 *
 * First every number of every command with each boundary value, sent twice and with its opposites
 * (each switch turned, all lists
 * empty). Then random commands made of such values; MQ_COMMANDS=N for more than the usual ones, as
 * ./test.sh --full core/boundaries does. */
#include "tests/unit/storage/command_maker.h"

#define REPLICAS      3u
#define ENTRIES_MAX   256u /* of a round; then all replicas are compared */
#define BATCH_MAX     24u
#define RANDOM_PLACES 7u

static struct {
    struct rig
        rigs[REPLICAS]; /* 0 answers, 1 applies several entries at once, 2 begins anew each round */
    struct maker maker;
    struct batch_builder batch;
    struct place *places[BATCH_MAX]; /* of the commands in it */
    const ProtobufCFieldDescriptor *kinds[BATCH_MAX];
    struct db_entry entries[ENTRIES_MAX];
    uint32_t entries_n;
    uint64_t time_ms, commands, applied;
} world;

static const ProtobufCFieldDescriptor *kind_of(Mq__Command__BodyCase body)
{
    return protobuf_c_message_descriptor_get_field(&mq__command__descriptor, (unsigned)body);
}

static void on_answer(void *arg, uint64_t index, uint32_t ordinal, enum status s,
                      struct block *payload)
{
    (void)arg;
    (void)index;
    maker_learn(&world.maker, world.places[ordinal], s, payload);
    world.applied += s == OK ? 1 : 0;
    world.maker.settings +=
        s == OK && world.kinds[ordinal] == kind_of(MQ__COMMAND__BODY_SETTING_SET) ? 1 : 0;
    block_unref(payload);
}

static void setup(uint64_t seed)
{
    CHECK_EQ(setenv("TMPDIR", access("/dev/shm", W_OK) == 0 ? "/dev/shm" : "/tmp", 0), 0);
    memset(&world, 0, sizeof(world));
    for (uint32_t i = 0; i < REPLICAS; i++) {
        rig_open(&world.rigs[i], SHARD_DIRECTORY);
    }
    maker_init(&world.maker, seed);
    batch_builder_init(&world.batch);
    world.time_ms = 1000000;
}

/* ---- replicas ---- */

static void apply_some(struct rig *r, uint32_t from, uint32_t n, const struct db_sink *sink)
{
    CHECK_OK(db_apply(r->db, world.entries + from, n, sink, NULL));
    r->index += n;
}

static void catch_up(struct rig *r)
{
    for (uint32_t i = 0; i < world.entries_n;) {
        uint32_t n = 1 + (uint32_t)random_below(&world.maker.random, world.entries_n - i);
        apply_some(r, i, n, NULL);
        i += n;
        if (random_below(&world.maker.random, 2) == 0) {
            rig_commit(r);
        }
    }
}

/* All replicas are at the end of the round, one of them after a restart from its checkpoint, and
 * equal. */
static void end_round(void)
{
    catch_up(&world.rigs[1]);
    catch_up(&world.rigs[2]);
    db_close(world.rigs[2].db);
    rig_start(&world.rigs[2]);
    catch_up(&world.rigs[2]);
    struct digest wanted = db_position(world.rigs[0].db).digest;
    for (uint32_t i = 0; i < REPLICAS; i++) {
        CHECK_EQ(db_position(world.rigs[i].db).index, world.rigs[0].index);
        CHECK(digest_equal(db_position(world.rigs[i].db).digest, wanted));
        rig_checkpoint(&world.rigs[i]);
    }
    for (uint32_t i = 0; i < world.entries_n; i++) {
        block_unref(world.entries[i].payload);
    }
    world.entries_n = 0;
}

static void end_batch(void)
{
    struct db_sink sink = {on_answer, NULL};
    struct batch_header h = {.shard = SHARD_DIRECTORY,
                             .count = world.batch.count,
                             .level = 1,
                             .epoch = {1, 77, 0},
                             .time_ms = world.time_ms};
    struct db_entry *e = &world.entries[world.entries_n];
    *e = (struct db_entry){world.rigs[0].index + 1, 1, NULL};
    CHECK_OK(batch_builder_finish(&world.batch, &h, &e->payload));
    apply_some(&world.rigs[0], world.entries_n++, 1, &sink);
    if (world.entries_n == ENTRIES_MAX) {
        end_round();
    }
}

static void teardown(void)
{
    end_round();
    for (uint32_t i = 0; i < REPLICAS; i++) {
        rig_check_digest(&world.rigs[i]);
        rig_close(&world.rigs[i]);
    }
    batch_builder_deinit(&world.batch);
    arena_deinit(&world.maker.arena);
    printf("%" PRIu64 " commands, %" PRIu64 " of them applied, the others refused\n",
           world.commands, world.applied);
}

static void add(struct place *place, const ProtobufCFieldDescriptor *kind,
                const struct batch_item *item)
{
    world.kinds[world.batch.count] = kind;
    world.places[world.batch.count] = place;
    CHECK_OK(batch_builder_add(&world.batch, item));
    world.commands++;
}

/* ---- one number after the other ---- */

static enum status send(const ProtobufCFieldDescriptor *kind, struct place *place)
{
    struct batch_item item = {.command = maker_command(&world.maker, kind, place)};
    add(place, kind, &item);
    end_batch();
    return place->status;
}

static void open_place(struct place *p, const char *user, const char *store, uint32_t box)
{
    memset(p, 0, sizeof(*p));
    snprintf(p->user, sizeof(p->user), "%s", user);
    snprintf(p->store, sizeof(p->store), "%s", store);
    p->box = box;
    send(kind_of(MQ__COMMAND__BODY_OWNER), p);
    send(kind_of(MQ__COMMAND__BODY_LEASE_ACQUIRE), p);
}

static bool of_queue(const ProtobufCFieldDescriptor *kind)
{
    return strncmp(kind->name, "queue", 5) == 0;
}

static void number_with_opposites(const ProtobufCFieldDescriptor *kind, uint32_t target,
                                  uint64_t value, uint32_t box)
{
    struct maker *m = &world.maker;
    struct place place;
    char user[32];
    snprintf(user, sizeof(user), "%s%u", of_queue(kind) ? "queue/mx" : "u", box);
    open_place(&place, user, "s1", box);
    CHECK_EQ(place.status, OK);
    send(kind, &place); /* as usual: what follows meets something */
    m->target = target;
    m->value = value;
    send(kind, &place);
    send(kind, &place);
    uint32_t switches = m->switches;
    for (m->turned = 1; m->turned <= switches; m->turned++) {
        send(kind, &place);
    }
    m->turned = 0;
    m->no_lists = true;
    send(kind, &place);
    m->target = 0;
    send(kind, &place);
    m->no_lists = false;
    send(kind, &place);
    send(kind_of(MQ__COMMAND__BODY_LEASE_RELEASE), &place);
    world.time_ms += 700000;
    send(kind_of(MQ__COMMAND__BODY_TICK), &place);
}

static void each_number_of_each_command_may_be_a_boundary(void)
{
    uint32_t box = 0;
    setup(1);
    for (unsigned i = 0; i < mq__command__descriptor.n_fields; i++) {
        const ProtobufCFieldDescriptor *kind = &mq__command__descriptor.fields[i];
        struct place place = {.user = "x", .store = "s1"};
        maker_command(&world.maker, kind, &place);
        uint32_t numbers = world.maker.numbers;
        for (uint32_t n = 1; n <= numbers; n++) {
            for (size_t v = 0; v < MAKER_BOUNDARIES; v++) {
                number_with_opposites(kind, n, maker_boundaries[v], ++box);
            }
        }
    }
    CHECK(box > 300);
    teardown();
}

/* ---- at random ---- */

/* After a refusal the test renews the lease or the owner, so that most commands get deeper than
 * that. */
static const ProtobufCFieldDescriptor *next_kind(struct place *p)
{
    struct random *r = &world.maker.random;
    bool repair = random_below(r, 8) != 0;
    if (repair && p->status == STATUS_STALE_TOKEN) {
        return kind_of(MQ__COMMAND__BODY_LEASE_ACQUIRE);
    }
    if (repair && p->status == STATUS_MOVED) {
        return kind_of(MQ__COMMAND__BODY_OWNER);
    }
    const ProtobufCFieldDescriptor *kind =
        &mq__command__descriptor.fields[random_below(r, mq__command__descriptor.n_fields)];
    bool queue = strncmp(p->user, "queue/", 6) == 0;
    if (queue != of_queue(kind) && random_below(r, 2) == 0) {
        return kind_of(queue ? MQ__COMMAND__BODY_QUEUE_REPORT : MQ__COMMAND__BODY_REPORT);
    }
    return kind;
}

static void random_batch(struct place *places)
{
    static const uint64_t later_ms[] = {0,    10,     100,     1000,     5000,
                                        5000, 100000, 4000000, 86400000, 2592000000};
    struct maker *m = &world.maker;
    struct random *r = &m->random;
    uint64_t n = 1 + random_below(r, BATCH_MAX);
    for (uint64_t i = 0; i < n; i++) {
        struct place *p = &places[random_below(r, RANDOM_PLACES)];
        m->wild = random_below(r, 3) == 0 ? 0 : random_below(r, 2) == 0 ? 4 : 30;
        const ProtobufCFieldDescriptor *kind = next_kind(p);
        struct batch_item item = {.command = maker_command(m, kind, p)};
        if (random_below(r, 4) == 0) {
            item.session = m->sessions[random_below(r, MAKER_SESSIONS)];
            item.sequence = random_below(r, 50) == 0
                                ? maker_boundaries[random_below(r, MAKER_BOUNDARIES)]
                                : m->serial;
        }
        add(p, kind, &item);
        if (i + 1 < n && random_below(r, 6) == 0) { /* the same again */
            add(p, kind, &item);
            i++;
        }
    }
    uint64_t step = random_below(r, 20) == 0 ? 10 : 5;
    world.time_ms += later_ms[random_below(r, step)];
    end_batch();
}

static void random_commands_of_boundaries_are_always_answered(void)
{
    static const struct {
        const char *user, *store;
        uint32_t box;
    } of[RANDOM_PLACES] = {{"ada", "s1", 1}, {"ada", "s2", 1},       {"ada", "s1", 2},
                           {"bob", "s1", 1}, {"queue/mx1", "pf", 1}, {"queue/mx2", "pf", 1},
                           {"bob", "s2", 1}};
    const char *wanted = getenv("MQ_COMMANDS");
    uint64_t commands = wanted != NULL ? strtoull(wanted, NULL, 10) : 50000;
    struct place places[RANDOM_PLACES];
    setup(check_seed());
    for (uint32_t i = 0; i < RANDOM_PLACES; i++) {
        open_place(&places[i], of[i].user, of[i].store, of[i].box);
    }
    while (world.commands < commands) {
        random_batch(places);
    }
    CHECK(world.applied > commands / 10);
    teardown();
}

/* A mailbox may hold as much as 65,536 messages of 1 TiB, and one store half of that. In the past a
 * sum that wrapped would have stopped every replica. */
static void a_sum_that_a_feed_feeds_never_wraps(void)
{
    struct rig r;
    rig_open(&r, 1);
    CHECK_OK(rig_owner(&r, "ada"));
    CHECK_OK(rig_lease(&r, "ada", "s1", "feed", 600000));
    for (uint32_t page = 0; page <= 33; page++) {
        struct report *p = report_new(&r, "ada", "s1", 1, 0, 10);
        p->c.first_uid = page * 1000 + 1;
        p->c.last_uid = page * 1000 + 1000;
        p->c.last = false;
        for (uint32_t i = 0; i < 1000; i++) {
            report_message(p, p->c.first_uid + i, 0, MESSAGE_SIZE_MAX);
        }
        CHECK_EQ(report_run(&r, p), page < 33 ? OK : STATUS_TOO_BIG);
    }
    CHECK_OK(rig_lease(&r, "ada", "s2", "feed", 600000));
    struct report *first = report_new(&r, "ada", "s2", 1, 0, 10);
    report_message(first, 900000, 0, MESSAGE_SIZE_MAX);
    CHECK_OK(report_run(&r, first)); /* there is room for others */
    CHECK_OK(rig_lease(&r, "ada", "s1", "feed", 600000));
    CHECK_OK(report_run(&r, report_new(&r, "ada", "s1", 1, 0, 11))); /* lists none: all go */
    rig_check_digest(&r);
    rig_close(&r);
}

CHECK_MAIN
{
    RUN(a_sum_that_a_feed_feeds_never_wraps);
    RUN(each_number_of_each_command_may_be_a_boundary);
    RUN(random_commands_of_boundaries_are_always_answered);
}
