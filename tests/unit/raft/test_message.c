/* Frames of engine messages: what goes in comes out, and no bytes are taken that were not
 * written by message_encode(). */
#include "raft/message.h"

#include "base/random.h"
#include "tests/lib/check.h"

static const struct message_envelope envelope = {
    .shard = 7,
    .epoch = {.number = 3, .id = UINT64_C(0xfeedfacecafebeef)},
    .keep = {41, 40, 39},
    .fetching = 38,
    .log_full = true,
    .fitness = FITNESS_QUIET,
    .time_ms = 43};

static struct engine_message message(enum engine_message_kind kind)
{
    return (struct engine_message){
        .kind = kind, .from = 11, .to = UINT64_C(1) << 63, .term = 9, .version = 2};
}

/* Encodes, takes the frame apart, decodes. The frame is freed before the result is looked at:
 * nothing may be borrowed. */
static enum status round_trip(const struct engine_message *m, struct message_in *out_in)
{
    struct message_envelope env;
    struct block *block;
    struct frame f;
    size_t size;

    CHECK_OK(message_encode(&envelope, m, &block));
    CHECK_OK(frame_decode((struct bytes){block->data, block->size}, &f, &size));
    CHECK_EQ(size, block->size);
    CHECK_EQ(f.kind, FRAME_RAFT);
    enum status s = message_decode(&f, &env, out_in);
    block_unref(block);
    if (s == OK) {
        CHECK_EQ(env.shard, envelope.shard);
        CHECK(epoch_equal(&env.epoch, &envelope.epoch));
        CHECK_EQ(env.from, m->from);
        CHECK_EQ(env.to, m->to);
        CHECK_EQ(env.fitness, envelope.fitness);
        bool append = m->kind == MESSAGE_APPEND;
        CHECK_EQ(env.keep.lowest, append ? 41 : 0);
        CHECK_EQ(env.keep.safe, append ? 40 : 0);
        CHECK_EQ(env.keep.reached, append ? 39 : 0);
        CHECK(env.log_full);
        CHECK_EQ(env.fetching, m->kind == MESSAGE_APPEND_RESULT ? 38 : 0);
        CHECK_EQ(env.time_ms, append ? 43 : 0);
        CHECK_EQ(out_in->message.kind, m->kind);
        CHECK_EQ(out_in->message.from, m->from);
        CHECK_EQ(out_in->message.to, m->to);
        CHECK_EQ(out_in->message.term, m->term);
        CHECK_EQ(out_in->message.version, m->version);
    }
    return s;
}

static void a_vote_comes_out_as_it_went_in(void)
{
    for (unsigned flags = 0; flags < 4; flags++) {
        struct engine_message m = message(MESSAGE_VOTE);
        struct message_in in;
        m.vote.candidate = m.from;
        m.vote.last_index = 55;
        m.vote.last_term = 8;
        m.vote.pre_vote = (flags & 1) != 0;
        m.vote.disrupt_leader = (flags & 2) != 0;
        CHECK_OK(round_trip(&m, &in));
        CHECK_EQ(in.message.vote.candidate, m.from);
        CHECK_EQ(in.message.vote.last_index, 55);
        CHECK_EQ(in.message.vote.last_term, 8);
        CHECK_EQ(in.message.vote.pre_vote, m.vote.pre_vote);
        CHECK_EQ(in.message.vote.disrupt_leader, m.vote.disrupt_leader);
        message_in_deinit(&in);

        m = message(MESSAGE_VOTE_RESULT);
        m.vote_result.granted = (flags & 1) != 0;
        m.vote_result.pre_vote = (flags & 2) != 0;
        m.vote_result.features = 65535;
        m.vote_result.capacity = 3;
        CHECK_OK(round_trip(&m, &in));
        CHECK_EQ(in.message.vote_result.granted, m.vote_result.granted);
        CHECK_EQ(in.message.vote_result.pre_vote, m.vote_result.pre_vote);
        CHECK_EQ(in.message.vote_result.features, 65535);
        CHECK_EQ(in.message.vote_result.capacity, 3);
        message_in_deinit(&in);
    }
}

static void an_append_result_and_a_timeout_now_come_out_as_they_went_in(void)
{
    struct engine_message m = message(MESSAGE_APPEND_RESULT);
    struct message_in in;

    m.append_result.rejected = 5;
    m.append_result.last_log_index = 4;
    m.append_result.features = 1;
    m.append_result.capacity = 65535;
    CHECK_OK(round_trip(&m, &in));
    CHECK_EQ(in.message.append_result.rejected, 5);
    CHECK_EQ(in.message.append_result.last_log_index, 4);
    CHECK_EQ(in.message.append_result.features, 1);
    CHECK_EQ(in.message.append_result.capacity, 65535);
    message_in_deinit(&in);

    m = message(MESSAGE_TIMEOUT_NOW);
    m.timeout_now.last_index = 77;
    m.timeout_now.last_term = 6;
    m.timeout_now.chosen = true;
    CHECK_OK(round_trip(&m, &in));
    CHECK_EQ(in.message.timeout_now.last_index, 77);
    CHECK_EQ(in.message.timeout_now.last_term, 6);
    CHECK(in.message.timeout_now.chosen);
    message_in_deinit(&in);
}

static struct block *some_bytes(size_t size, unsigned seed)
{
    struct block *b = block_new(size);
    CHECK(b != NULL);
    for (size_t i = 0; i < size; i++) {
        b->data[i] = (uint8_t)(seed + i * 7);
    }
    return b;
}

static void an_append_brings_its_entries(void)
{
    struct engine_entry entries[200];
    struct engine_message m = message(MESSAGE_APPEND);
    struct message_in in;

    for (uint32_t i = 0; i < 200; i++) {
        entries[i] = (struct engine_entry){.term = 1 + i / 50, .type = 1 + i % 3};
        entries[i].payload = i % 4 == 0 ? NULL : some_bytes(i * 13, i);
    }
    m.append.prev_index = 1000;
    m.append.prev_term = 1;
    m.append.commit = 999;
    m.append.n = 200;
    m.append.entries = entries;
    CHECK_OK(round_trip(&m, &in));
    CHECK_EQ(in.message.append.prev_index, 1000);
    CHECK_EQ(in.message.append.prev_term, 1);
    CHECK_EQ(in.message.append.commit, 999);
    CHECK_EQ(in.message.append.n, 200);
    CHECK_EQ(in.n, 200);
    for (uint32_t i = 0; i < 200; i++) {
        const struct engine_entry *got = &in.message.append.entries[i];
        CHECK_EQ(got->term, entries[i].term);
        CHECK_EQ(got->type, entries[i].type);
        CHECK_EQ(got->payload == NULL, entries[i].payload == NULL || entries[i].payload->size == 0);
        if (got->payload != NULL) {
            CHECK_EQ(got->payload->size, entries[i].payload->size);
            CHECK_MEM_EQ(got->payload->data, entries[i].payload->data, got->payload->size);
        }
        block_unref(entries[i].payload);
    }
    message_in_deinit(&in);
    m.append.n = 0;
    m.append.entries = NULL;
    CHECK_OK(round_trip(&m, &in));
    CHECK(in.message.append.entries == NULL && in.message.append.n == 0);
    message_in_deinit(&in);
}

static void an_install_brings_its_configuration(void)
{
    struct engine_message m = message(MESSAGE_INSTALL);
    struct message_in in;
    struct block *frame;

    m.install.last_index = 500;
    m.install.last_term = 9;
    m.install.configuration_index = 480;
    CHECK_EQ(message_encode(&envelope, &m, &frame), STATUS_INVALID);
    m.install.configuration = some_bytes(200, 5);
    CHECK_OK(round_trip(&m, &in));
    CHECK_EQ(in.message.install.last_index, 500);
    CHECK_EQ(in.message.install.last_term, 9);
    CHECK_EQ(in.message.install.configuration_index, 480);
    CHECK_EQ(in.message.install.configuration->size, 200);
    CHECK_MEM_EQ(in.message.install.configuration->data, m.install.configuration->data, 200);
    message_in_deinit(&in);
    block_unref(m.install.configuration);
    m.install.configuration = some_bytes(LOG_CONFIGURATION_BYTES_MAX + 1, 5);
    CHECK_EQ(message_encode(&envelope, &m, &frame), STATUS_TOO_BIG);
    block_unref(m.install.configuration);
}

static void what_does_not_fit_is_refused(void)
{
    static struct engine_entry entries[MESSAGE_ENTRIES_MAX + 1];
    struct engine_message m = message(MESSAGE_APPEND);
    struct block *megabyte = some_bytes(1024 * 1024, 1);
    struct block *frame;

    for (uint32_t i = 0; i <= MESSAGE_ENTRIES_MAX; i++) {
        entries[i] = (struct engine_entry){.term = 1, .type = ENTRY_BARRIER};
    }
    m.append.entries = entries;
    m.append.n = MESSAGE_ENTRIES_MAX + 1;
    CHECK_EQ(message_encode(&envelope, &m, &frame), STATUS_TOO_BIG);
    m.append.n = MESSAGE_ENTRIES_MAX;
    CHECK_OK(message_encode(&envelope, &m, &frame));
    block_unref(frame);
    for (uint32_t i = 0; i < 10; i++) {
        entries[i].payload = megabyte;
    }
    m.append.n = 10;
    CHECK_EQ(message_encode(&envelope, &m, &frame), STATUS_TOO_BIG);
    m.append.n = 4;
    CHECK_OK(message_encode(&envelope, &m, &frame));
    block_unref(frame);
    m.append.n = 1;
    m.append.entries = NULL;
    CHECK_EQ(message_encode(&envelope, &m, &frame), STATUS_INVALID);
    block_unref(megabyte);
}

/* A good frame as header and payload, to be damaged. */
static struct frame good_append(struct block **out_block)
{
    struct engine_entry entries[3] = {
        {.term = 4, .type = ENTRY_COMMAND, .payload = some_bytes(10, 1)},
        {.term = 5, .type = ENTRY_BARRIER},
        {.term = 9, .type = ENTRY_CHANGE, .payload = some_bytes(24, 2)}};
    struct engine_message m = message(MESSAGE_APPEND);
    struct frame f;
    size_t size;

    m.append.prev_index = 10;
    m.append.prev_term = 4;
    m.append.n = 3;
    m.append.entries = entries;
    CHECK_OK(message_encode(&envelope, &m, out_block));
    CHECK_OK(frame_decode((struct bytes){(*out_block)->data, (*out_block)->size}, &f, &size));
    block_unref(entries[0].payload);
    block_unref(entries[2].payload);
    return f;
}

static void put_then_expect_malformed(size_t offset, uint64_t value, size_t width)
{
    struct message_envelope env;
    struct message_in in;
    struct block *block;
    struct frame f = good_append(&block);
    uint8_t *h = block->data + FRAME_HEAD_SIZE + offset;

    CHECK_OK(message_decode(&f, &env, &in));
    message_in_deinit(&in);
    if (width == 8) {
        put_le64(h, value);
    } else if (width == 4) {
        put_le32(h, (uint32_t)value);
    } else {
        *h = (uint8_t)value;
    }
    CHECK_EQ(message_decode(&f, &env, &in), STATUS_MALFORMED);
    block_unref(block);
}

static void each_hostile_field_is_refused(void)
{
    put_then_expect_malformed(0, 2, 1); /* layout */
    put_then_expect_malformed(1, 0, 1); /* kind */
    put_then_expect_malformed(1, 7, 1);
    put_then_expect_malformed(1, MESSAGE_VOTE, 1); /* entries beside another kind */
    put_then_expect_malformed(2, 1, 1);            /* flags of another kind */
    put_then_expect_malformed(2, 128, 1);
    put_then_expect_malformed(24, 0, 8); /* from */
    put_then_expect_malformed(32, 0, 8); /* to */
    put_then_expect_malformed(40, 0, 8); /* term */
    put_then_expect_malformed(40, UINT64_C(1) << 62, 8);
    put_then_expect_malformed(40, 8, 8);                 /* below an entry's */
    put_then_expect_malformed(48, UINT64_C(1) << 62, 8); /* prev index */
    put_then_expect_malformed(56, UINT64_MAX, 8);        /* prev term */
    put_then_expect_malformed(64, UINT64_MAX, 8);        /* commit */
    put_then_expect_malformed(72, UINT64_MAX, 8);        /* what is kept */
    put_then_expect_malformed(88, UINT64_MAX, 8);
    put_then_expect_malformed(96, UINT64_MAX, 8);
    put_then_expect_malformed(80, 2, 4); /* entries */
    put_then_expect_malformed(80, 4, 4);
    put_then_expect_malformed(80, UINT32_MAX, 4);
    put_then_expect_malformed(84, 3, 4);                       /* fitness */
    put_then_expect_malformed(104, UINT64_MAX, 8);             /* replicated time */
    put_then_expect_malformed(MESSAGE_HEADER_SIZE, 0, 8);      /* an entry's term */
    put_then_expect_malformed(MESSAGE_HEADER_SIZE + 8, 11, 4); /* an entry's size */
    put_then_expect_malformed(MESSAGE_HEADER_SIZE + 8, UINT32_MAX, 4);
    put_then_expect_malformed(MESSAGE_HEADER_SIZE + 12, 0, 4); /* an entry's type */
    put_then_expect_malformed(MESSAGE_HEADER_SIZE + 12, 4, 4);
}

static void cut_or_random_bytes_never_do_harm(void)
{
    struct message_envelope env;
    struct message_in in;
    struct block *block;
    struct frame f = good_append(&block);
    uint8_t *bytes = malloc(block->size);
    struct frame cut = f;
    struct random r;

    random_init_seed(&r, check_seed());
    for (size_t size = 0; size < f.header.size; size++) {
        cut.header.size = size;
        CHECK_EQ(message_decode(&cut, &env, &in), STATUS_MALFORMED);
    }
    cut = f;
    for (size_t size = 0; size < f.payload.size; size++) {
        cut.payload.size = size;
        CHECK_EQ(message_decode(&cut, &env, &in), STATUS_MALFORMED);
    }
    for (int i = 0; i < 100000; i++) {
        memcpy(bytes, block->data, block->size);
        for (uint64_t n = 1 + random_below(&r, 4); n > 0; n--) {
            bytes[FRAME_HEAD_SIZE + random_below(&r, block->size - FRAME_HEAD_SIZE)] =
                (uint8_t)random_u64(&r);
        }
        cut.header = (struct bytes){bytes + FRAME_HEAD_SIZE, f.header.size};
        cut.payload = (struct bytes){bytes + FRAME_HEAD_SIZE + f.header.size, f.payload.size};
        if (message_decode(&cut, &env, &in) == OK) {
            CHECK(in.message.term < UINT64_C(1) << 62 && in.message.append.n == in.n);
            message_in_deinit(&in);
        }
    }
    f.kind = FRAME_PING;
    CHECK_EQ(message_peek(&f, &env), STATUS_MALFORMED);
    free(bytes);
    block_unref(block);
}

/* Not a judgement: a figure for whoever looks. */
static void a_frame_costs_little(void)
{
    struct engine_entry entries[4];
    struct engine_message m = message(MESSAGE_APPEND);
    struct timespec t0, t1;
    const int n = 100000;

    for (int i = 0; i < 4; i++) {
        entries[i] =
            (struct engine_entry){.term = 1, .type = ENTRY_COMMAND, .payload = some_bytes(256, 1)};
    }
    m.append.prev_index = m.append.prev_term = 1;
    m.append.n = 4;
    m.append.entries = entries;
    clock_gettime(CLOCK_MONOTONIC, &t0);
    for (int i = 0; i < n; i++) {
        struct message_in in;
        CHECK_OK(round_trip(&m, &in));
        message_in_deinit(&in);
    }
    clock_gettime(CLOCK_MONOTONIC, &t1);
    printf("four entries of 256 bytes, encoded and decoded: %.0f ns\n",
           ((double)(t1.tv_sec - t0.tv_sec) * 1e9 + (double)(t1.tv_nsec - t0.tv_nsec)) / n);
    for (int i = 0; i < 4; i++) {
        block_unref(entries[i].payload);
    }
}

CHECK_MAIN
{
    RUN(a_vote_comes_out_as_it_went_in);
    RUN(an_append_result_and_a_timeout_now_come_out_as_they_went_in);
    RUN(an_append_brings_its_entries);
    RUN(an_install_brings_its_configuration);
    RUN(what_does_not_fit_is_refused);
    RUN(each_hostile_field_is_refused);
    RUN(cut_or_random_bytes_never_do_harm);
    RUN(a_frame_costs_little);
}
