/* Tests of the db: digests across batches and crashes, checkpoints, full disks, snapshots,
 * installs. */
#include "storage/db_state.h"
#include "tests/unit/storage/queue_rig.h"

#include <fcntl.h>
#include <sys/stat.h>

/* ---- a log with everything in it ---- */

static void add_report(struct rig *r, struct random *random, uint8_t b)
{
    struct report *p = report_new(r, "ada", "s", b, 0, 5);
    p->c.uidvalidity = 1 + (uint32_t)random_below(random, 30) / 29;
    for (uint32_t uid = 1; uid < 300; uid += 1 + (uint32_t)random_below(random, 30)) {
        report_message(p, uid, (uint32_t)random_below(random, 32), uid);
    }
    report_run(r, p);
}

/* A page of a sweep that lists some, misses some, and may end; or a line of the log. */
static void add_queue(struct rig *r, struct random *random)
{
    static const char *const recipients[] = {"bo@far.test", "carl@far.test"};
    struct token lease = r->lease;
    char id[16];
    if (r->queue_lease.position == 0) {
        return;
    }
    r->lease = r->queue_lease;
    if (random_below(random, 3) == 0) {
        snprintf(id, sizeof(id), "m%u", (unsigned)random_below(random, 40));
        event_full(r, id, 1500 + random_below(random, 2000),
                   (Mq__QueueEvent__Kind)(1 + random_below(random, 6)), "bo@far.test", "", "next");
    } else {
        struct page *p = page_new(r, r->queue_sweep_ms + 1000, r->queue_after_ms, 0);
        for (unsigned i = 0; i < 40; i++) {
            snprintf(id, sizeof(id), "m%u", i);
            if (random_below(random, 3) == 0) {
                page_item(p, id, 1000, (Mq__QueueItem__State)(1 + random_below(random, 6)),
                          recipients[random_below(random, 2)], "later");
            } else if (random_below(random, 2) == 0) {
                page_missing(p, id, 1000);
            }
        }
        bool last = random_below(random, 4) != 0;
        if ((last ? page_end(r, p) : page_run(r, p)) == OK) {
            r->queue_sweep_ms += 1000;
            r->queue_after_ms = last ? r->queue_sweep_ms : r->queue_after_ms;
        }
    }
    r->lease = lease;
}

static void add_entry(struct rig *r, struct random *random)
{
    char key[32];
    char value[300];
    snprintf(key, sizeof(key), "key%u", (unsigned)random_below(random, 500));
    memset(value, 'a' + (int)random_below(random, 26), sizeof(value));
    value[random_below(random, sizeof(value))] = 0;
    switch (random_below(random, 8)) {
        case 0:
            rig_dict_op(r, MQ__DICT_OP__KIND__UNSET, "", key, NULL, 0, false, 0);
            break;
        case 1:
            rig_dict_op(r, MQ__DICT_OP__KIND__SET, "", key, value, 0, false,
                        1 + random_below(random, 3000));
            break;
        case 2:
            rig_dict_op(r, MQ__DICT_OP__KIND__INCREMENT, "ada", "counter", NULL, 1, true, 0);
            break;
        default:
            rig_set(r, "", key, value);
            break;
    }
}

static void add_random(struct rig *r, struct random *random)
{
    r->time_ms += random_below(random, 200);
    switch (random_below(random, 9)) {
        case 0:
            rig_tick(r);
            break;
        case 8: {
            struct token session = r->session;
            r->session = (struct token){0, 0};
            add_queue(r, random);
            r->session = session;
            break;
        }
        case 1:
        case 2:
            add_report(r, random, (uint8_t)(1 + random_below(random, 5)));
            break;
        case 3: {
            RIG_COMMAND(c, SESSION_OPEN, session_open, Mq__SessionOpen, MQ__SESSION_OPEN__INIT);
            struct token none = {0, 0};
            r->session = none;
            rig_run(r, &c);
            r->session = (struct token){r->result->session->session->epoch,
                                        r->result->session->session->position};
            r->sequence = 0;
            break;
        }
        default:
            r->sequence += random_below(random, 4) == 0 ? 0 : 1; /* a retry now and then */
            r->sequence += r->sequence == 0 ? 1 : 0;
            add_entry(r, random);
            break;
    }
}

static struct digest digest_at(struct db *s)
{
    return db_position(s).digest;
}

/* Feeds r the log of source in random runs, with commits, checkpoints and crashes between. */
static void follow(struct rig *r, const struct rig *source, const struct digest *digests,
                   struct random *random)
{
    while (r->index < source->log_size) {
        struct db_entry entries[16];
        uint32_t n = 0;
        uint64_t most = 1 + random_below(random, 15);
        for (; n < most && r->index + n < source->log_size; n++) {
            entries[n] = (struct db_entry){r->index + n + 1, 1, source->log[r->index + n]};
        }
        CHECK_OK(db_apply(r->db, entries, n, NULL, NULL));
        r->index += n;
        CHECK(digest_equal(digest_at(r->db), digests[r->index]));
        switch (random_below(random, 12)) {
            case 0:
            case 1:
                rig_commit(r);
                break;
            case 2:
                rig_checkpoint(r);
                break;
            case 3: /* crash: back to the checkpoint */
                db_close(r->db);
                rig_start(r);
                CHECK(digest_equal(digest_at(r->db), digests[r->index]));
                break;
            default:
                break;
        }
    }
}

static void two_dbs_fed_the_same_log_with_other_batches_crashes_and_restarts_have_equal_digests(
    void)
{
    struct rig a;
    struct rig b;
    struct random random;
    static struct digest digests[2001];
    random_init_seed(&random, check_seed());
    rig_open(&a, 1);
    CHECK_OK(rig_owner(&a, "ada"));
    digests[a.index] = digest_at(a.db);
    CHECK_OK(rig_lease(&a, "ada", "s", "feed", 600000));
    digests[a.index] = digest_at(a.db);
    struct token lease = a.lease;
    CHECK_OK(rig_owner(&a, QUEUE_HOST));
    digests[a.index] = digest_at(a.db);
    CHECK_OK(rig_lease(&a, QUEUE_HOST, QUEUE_INSTANCE, "feed", 600000));
    digests[a.index] = digest_at(a.db);
    a.queue_lease = a.lease;
    a.lease = lease;
    for (int i = 0; i < 1500; i++) {
        add_random(&a, &random);
        CHECK(a.index < 2000);
        digests[a.index] = digest_at(a.db);
        if (random_below(&random, 10) == 0) {
            rig_commit(&a);
        }
    }
    rig_check_digest(&a);
    rig_open(&b, 1);
    follow(&b, &a, digests, &random);
    rig_check_digest(&b);
    CHECK(digest_equal(digest_at(a.db), digest_at(b.db)));
    /* And at one index of the past, by their rings. */
    enum status s;
    RIG_QUERY(q, DIGEST, digest, Mq__QueryDigest, MQ__QUERY_DIGEST__INIT);
    q_digest.index = a.index - DIGEST_RING + 1; /* the oldest that it keeps */
    Mq__QueryResult *result = rig_query(&a, &q, &s);
    CHECK_OK(s);
    uint8_t bytes[16];
    digest_encode(digests[q_digest.index], bytes);
    CHECK_MEM_EQ(result->digest.data, bytes, 16);
    mq__query_result__free_unpacked(result, NULL);
    q_digest.index = a.index - DIGEST_RING;
    result = rig_query(&a, &q, &s);
    CHECK_EQ(s, STATUS_NOT_FOUND);
    mq__query_result__free_unpacked(result, NULL);
    rig_close(&b);
    rig_close(&a);
}

/* ---- checkpoints ---- */

static void a_start_goes_back_to_exactly_the_checkpoint(void)
{
    struct rig r;
    struct checkpoint_descriptor d;
    struct error e = {0};
    rig_open(&r, 1);
    for (int i = 0; i < 50; i++) {
        CHECK_OK(rig_set(&r, "", "k", "before"));
    }
    rig_checkpoint(&r);
    struct digest at = digest_at(r.db);
    for (int i = 0; i < 500; i++) {
        char key[32];
        snprintf(key, sizeof(key), "after%d", i);
        CHECK_OK(rig_set(&r, "", key, "x"));
        rig_commit(&r); /* in the file, in no side file */
    }
    for (int i = 0; i < 3; i++) { /* it can be repeated */
        db_close(r.db);
        CHECK_OK(db_open(&r.options, &r.environment, &r.db, &d, &e));
        CHECK_EQ(d.index, 50);
        CHECK_EQ(d.configuration->size, 4);
        CHECK_EQ(d.configuration_index, 1);
        checkpoint_descriptor_deinit(&d);
        CHECK(digest_equal(digest_at(r.db), at));
        CHECK_EQ(db_position(r.db).index, 50);
    }
    r.index = 50;
    rig_check_digest(&r);
    rig_close(&r);
}

static void a_checkpoint_that_was_not_durable_changes_nothing(void)
{
    struct rig r;
    struct checkpoint *c;
    struct checkpoint *second;
    rig_open(&r, 1);
    CHECK_OK(rig_set(&r, "", "a", "1"));
    rig_checkpoint(&r);
    CHECK_OK(rig_set(&r, "", "b", "1"));
    CHECK_OK(checkpoint_begin(r.db, NULL, 0, &c));
    CHECK_EQ(checkpoint_begin(r.db, NULL, 0, &second), STATUS_BUSY);
    checkpoint_release(r.db, c, false);
    db_close(r.db);
    rig_start(&r);
    CHECK_EQ(r.index, 1);
    rig_close(&r);
}

static void a_damaged_side_file_loses_the_environment(void)
{
    struct rig r;
    struct checkpoint_descriptor d;
    struct error e = {0};
    char path[600];
    uint8_t byte;
    rig_open(&r, 1);
    CHECK_OK(rig_set(&r, "", "a", "1"));
    rig_checkpoint(&r);
    db_close(r.db);
    r.db = NULL;
    snprintf(path, sizeof(path), "%s/checkpoint", r.directory);
    for (off_t at = 0; at < 300; at += 7) {
        int fd = open(path, O_RDWR);
        CHECK(fd >= 0);
        struct stat st;
        CHECK_OK(fstat(fd, &st));
        off_t where = at % st.st_size;
        CHECK_EQ(pread(fd, &byte, 1, where), 1);
        byte ^= 0x40;
        CHECK_EQ(pwrite(fd, &byte, 1, where), 1);
        CHECK_EQ(db_open(&r.options, &r.environment, &r.db, &d, &e), STATUS_CORRUPT);
        byte ^= 0x40;
        CHECK_EQ(pwrite(fd, &byte, 1, where), 1);
        close(fd);
    }
    struct uuid other = {{7}};
    CHECK_EQ(db_open(&r.options, &other, &r.db, &d, &e), STATUS_WRONG_NODE);
    CHECK_OK(db_open(&r.options, &r.environment, &r.db, &d, &e));
    checkpoint_descriptor_deinit(&d);
    db_close(r.db);
    r.db = NULL;
    CHECK_OK(unlink(path));
    CHECK_EQ(db_open(&r.options, &r.environment, &r.db, &d, &e), STATUS_CORRUPT);
    rig_close(&r);
}

static void a_byte_changed_behind_our_back_is_found_by_recomputing(void)
{
    struct rig r;
    enum status s;
    char path[600];
    rig_open(&r, 1);
    CHECK_OK(rig_set(&r, "", "key", "a value that is easy to find"));
    rig_checkpoint(&r);
    db_close(r.db);
    snprintf(path, sizeof(path), "%s/data.mdb", r.directory);
    int fd = open(path, O_RDWR);
    static uint8_t data[1 << 20];
    ssize_t size = pread(fd, data, sizeof(data), 0);
    CHECK(size > 0);
    unsigned found = 0;
    for (uint8_t *at = data;
         (at = memmem(at, (size_t)(data + size - at), "easy to find", 12)) != NULL; at++) {
        CHECK_EQ(pwrite(fd, "E", 1, at - data), 1);
        found++;
    }
    CHECK(found > 0);
    close(fd);
    rig_start(&r);
    RIG_QUERY(q, DIGEST, digest, Mq__QueryDigest, MQ__QUERY_DIGEST__INIT);
    q_digest.recompute = true;
    Mq__QueryResult *result = rig_query(&r, &q, &s);
    CHECK_OK(s);
    CHECK(memcmp(result->digest.data, result->digest2.data, 16) != 0);
    mq__query_result__free_unpacked(result, NULL);
    rig_close(&r);
}

/* ---- a full disk ---- */

static uint64_t pretended_free;
static const char *failing_site;

static enum status pretend_free(struct disk *d, const char *path, uint64_t *out_bytes)
{
    (void)d;
    (void)path;
    *out_bytes = pretended_free;
    return OK;
}

static enum status failing_sync(struct disk *d, struct disk_file *f, const char *site)
{
    if (failing_site != NULL && strcmp(site, failing_site) == 0) {
        return STATUS_IO;
    }
    return disk_posix.ops->sync(d, f, site);
}

static struct disk_ops small_ops;
static struct disk small_disk = {&small_ops};

static void small_disk_init(void)
{
    small_ops = *disk_posix.ops;
    small_ops.free_bytes = pretend_free;
    small_ops.sync = failing_sync;
    pretended_free = UINT64_MAX;
    failing_site = NULL;
}

static void a_full_disk_refuses_writes_and_resumes_when_there_is_space(void)
{
    struct rig r;
    enum status s;
    small_disk_init();
    rig_open(&r, 1);
    db_close(r.db);
    r.options.disk = &small_disk;
    small_ops.reserve = NULL;
    rig_start(&r);
    CHECK_OK(rig_set(&r, "", "a", "1"));
    rig_commit(&r);
    pretended_free = 4096;
    RIG_COMMAND(c, TICK, tick, Mq__Tick, MQ__TICK__INIT);
    Mq__Command *list[1] = {&c};
    struct db_position before = db_position(r.db);
    CHECK_EQ(rig_apply_block(&r, rig_batch(&r, list, 1)), STATUS_NO_SPACE);
    CHECK_EQ(db_position(r.db).index, before.index);
    CHECK_OK(db_lost(r.db));
    Mq__QueryResult *result = rig_dict(&r, "", "a", false, &s); /* reads go on */
    CHECK_OK(s);
    mq__query_result__free_unpacked(result, NULL);
    pretended_free = UINT64_MAX;
    CHECK_OK(rig_set(&r, "", "b", "1"));
    rig_check_digest(&r);
    rig_close(&r);
}

static void what_the_log_holds_is_applied_on_a_full_disk_in_blocks_taken_before(void)
{
    struct rig r;
    struct db_due due;
    small_disk_init();
    rig_open(&r, 1);
    db_close(r.db);
    r.options.disk = &small_disk;
    r.options.reserve_bytes = 4 * DB_RESERVED_BYTES_MIN;
    rig_start(&r);
    CHECK_OK(rig_set(&r, "", "a", "1"));
    CHECK_OK(db_commit(r.db, &due));
    CHECK(!due.disk_low);
    pretended_free = 4096;
    CHECK_OK(rig_set(&r, "", "b", "1"));
    CHECK_OK(db_commit(r.db, &due));
    CHECK(due.disk_low);
    pretended_free = UINT64_MAX;
    CHECK_OK(db_commit(r.db, &due)); /* with nothing new: hears of the space */
    CHECK(!due.disk_low);
    rig_check_digest(&r);
    rig_close(&r);
}

static enum status reserve_answer;
static uint64_t reserve_end;
static unsigned reserve_asked;

static enum status answered_reserve(struct disk *d, struct disk_file *f, uint64_t at, uint64_t end)
{
    (void)d;
    (void)f;
    reserve_asked++;
    CHECK_EQ(at, reserve_end); /* only what was not given before */
    CHECK(end > at);
    reserve_end = reserve_answer == OK ? end : reserve_end;
    return reserve_answer;
}

/* A new entry of 60 kB, and a commit; false: it was refused, and nothing has happened. */
static bool db_grows(struct rig *r, bool *out_low)
{
    static char value[60000];
    static unsigned n;
    struct db_due due;
    char key[32];
    snprintf(key, sizeof(key), "grow%u", n++);
    memset(value, 'v', sizeof(value) - 1);
    RIG_COMMAND(c, TICK, tick, Mq__Tick, MQ__TICK__INIT);
    Mq__Command *list[1] = {&c};
    struct db_position before = db_position(r->db);
    enum status s = rig_apply_block(r, rig_batch(r, list, 1));
    if (s == OK) {
        CHECK_OK(rig_set(r, "", key, value));
    } else {
        CHECK_EQ(s, STATUS_NO_SPACE);
        CHECK_EQ(db_position(r->db).index, before.index);
    }
    CHECK_OK(db_commit(r->db, &due));
    CHECK_OK(db_lost(r->db));
    *out_low = due.disk_low;
    return s == OK;
}

static void blocks_that_cannot_be_taken_ahead_cost_nothing(void)
{
    static const enum status others[] = {STATUS_UNSUPPORTED, STATUS_IO, STATUS_PERMISSION,
                                         STATUS_INVALID, STATUS_NO_MEMORY};
    struct rig r;
    bool low;
    small_disk_init();
    rig_open(&r, 1);
    db_close(r.db);
    r.options.disk = &small_disk;
    r.options.reserve_bytes = 4 * DB_RESERVED_BYTES_MIN;
    small_ops.reserve = answered_reserve;
    reserve_end = 0;
    rig_start(&r);
    for (unsigned i = 0; i < sizeof(others) / sizeof(others[0]); i++) {
        reserve_asked = 0;
        reserve_answer = others[i];
        CHECK(db_grows(&r, &low) && !low);
        CHECK(reserve_asked > 0);
    }
    /* A full disk does cost, and another failure behind it is not one. */
    reserve_answer = STATUS_NO_SPACE;
    CHECK(!db_grows(&r, &low) && low);
    reserve_answer = STATUS_IO;
    CHECK(db_grows(&r, &low) && !low);
    reserve_answer = OK;
    reserve_asked = 0;
    for (unsigned i = 0; i < 100; i++) { /* 6 MB: over half of what is taken at once, twice */
        CHECK(db_grows(&r, &low) && !low);
    }
    CHECK(reserve_asked >= 2 && reserve_asked < 10);
    /* Full, with blocks ahead: it is said first, and refused when they are nearly used up. */
    unsigned quiet = 0, warned = 0;
    reserve_answer = STATUS_NO_SPACE;
    while (quiet + warned < 200 && db_grows(&r, &low)) {
        CHECK(low || warned == 0);
        quiet += !low;
        warned += low;
    }
    CHECK(warned > 0 && quiet + warned < 200);
    reserve_answer = STATUS_UNSUPPORTED;
    CHECK(db_grows(&r, &low) && !low);
    rig_check_digest(&r);
    rig_close(&r);
}

static void a_map_that_runs_full_in_the_middle_loses_nothing_answered(void)
{
    struct rig r;
    struct rig whole;
    char value[3000];
    enum status s = OK;
    memset(value, 'v', sizeof(value));
    value[sizeof(value) - 1] = 0;
    rig_open(&whole, 1);
    rig_open(&r, 1);
    db_close(r.db);
    r.options.map_bytes = 2 << 20;
    r.options.reserve_bytes = 1; /* so that LMDB itself meets the end */
    rig_start(&r);
    for (int i = 0; i < 2000 && whole.index < 2000; i++) {
        char key[32];
        snprintf(key, sizeof(key), "k%d", i);
        CHECK_OK(rig_set(&whole, "", key, value));
    }
    unsigned refused = 0;
    while (r.index < whole.log_size && refused < 3) {
        s = rig_apply_block(&r, block_ref(whole.log[r.index]));
        if (s == OK && r.index % 20 == 0) {
            s = db_commit(r.db, NULL);
        }
        if (s != OK) {
            CHECK_EQ(s, STATUS_NO_SPACE);
            CHECK_EQ(db_position(r.db).index, r.index); /* what was answered stands */
            refused++;
        }
    }
    CHECK_EQ(refused, 3);
    CHECK_OK(db_lost(r.db));
    db_close(r.db);
    r.options.map_bytes = RIG_MAP_BYTES;
    rig_start(&r);
    while (r.index < whole.log_size) {
        struct db_entry e = {r.index + 1, 1, whole.log[r.index]};
        CHECK_OK(db_apply(r.db, &e, 1, NULL, NULL));
        r.index++;
    }
    CHECK(digest_equal(digest_at(r.db), digest_at(whole.db)));
    rig_check_digest(&r);
    rig_close(&r);
    rig_close(&whole);
}

static void a_failed_checkpoint_sync_loses_the_environment(void)
{
    struct rig r;
    struct checkpoint *c;
    struct checkpoint_descriptor d;
    struct db_entry e = {2, 1, NULL};
    small_disk_init();
    rig_open(&r, 1);
    db_close(r.db);
    r.options.disk = &small_disk;
    rig_start(&r);
    CHECK_OK(rig_set(&r, "", "a", "1"));
    CHECK_OK(checkpoint_begin(r.db, NULL, 0, &c));
    failing_site = "checkpoint.data";
    CHECK_EQ(checkpoint_finish(r.db, c, &d), STATUS_IO);
    checkpoint_release(r.db, c, false);
    failing_site = NULL;
    CHECK_EQ(db_lost(r.db), STATUS_IO);
    CHECK_EQ(db_apply(r.db, &e, 1, NULL, NULL), STATUS_IO);
    CHECK_EQ(checkpoint_begin(r.db, NULL, 0, &c), STATUS_IO);
    rig_close(&r);
}

/* ---- snapshots ---- */

static void fill(struct rig *r, int n)
{
    char value[500];
    memset(value, 'x', sizeof(value));
    value[sizeof(value) - 1] = 0;
    for (int i = 0; i < n; i++) {
        char key[32];
        snprintf(key, sizeof(key), "key%d", i);
        CHECK_OK(rig_set(r, "", key, value));
        if (i % 50 == 49) {
            rig_commit(r);
        }
    }
}

/* Reads the whole snapshot into a new environment of `to`, in random pieces, while `r` writes
 * on. */
static enum status install(struct rig *r, struct rig *to, struct snapshot *snapshot,
                           const struct checkpoint_descriptor *d, bool damaged)
{
    struct install *i;
    struct error e = {0};
    static uint8_t piece[SNAPSHOT_PIECE_BYTES];
    struct random random;
    uint64_t size = env_meta_size(&d->meta);
    random_init_seed(&random, 3);
    rig_environment(to, 2);
    CHECK_OK(install_begin(&to->options, &to->environment, d, size, &i));
    CHECK_EQ(install_write(i, 4096, piece, 1), STATUS_INVALID);
    for (uint64_t at = 0; at < size;) {
        size_t got;
        CHECK_OK(
            snapshot_read(snapshot, at, piece, 1 + random_below(&random, sizeof(piece)), &got));
        for (size_t j = 1; damaged && j < got;
             j++) { /* in every value, as some pages are free ones */
            piece[j - 1] = piece[j - 1] == 'x' && piece[j] == 'x' ? 'y' : piece[j - 1];
        }
        CHECK_OK(install_write(i, at, piece, got));
        at += got;
        fill(r, 20);
    }
    return install_commit(i, &e);
}

static void a_snapshot_is_exactly_its_checkpoint_while_writing_goes_on(void)
{
    struct rig r;
    struct rig to;
    struct snapshot *snapshot;
    struct snapshot *second;
    struct checkpoint_descriptor d;
    struct checkpoint_descriptor d2;
    rig_open(&r, 1);
    rig_open(&to, 1);
    fill(&r, 3000);
    CHECK_EQ(snapshot_open(r.db, r.index, &snapshot, &d), STATUS_NOT_FOUND);
    rig_checkpoint(&r);
    uint64_t index = r.index;
    CHECK_OK(snapshot_open(r.db, index, &snapshot, &d));
    CHECK_OK(snapshot_open(r.db, 1, &second, &d2));
    CHECK_EQ(d.index, index);
    fill(&r, 500);
    rig_checkpoint(&r); /* the snapshot's pin outlives the db's */
    CHECK_OK(install(&r, &to, snapshot, &d, false));
    snapshot_close(snapshot);
    snapshot_close(second);
    db_close(to.db);
    struct checkpoint_descriptor opened;
    CHECK_OK(db_open(&to.options, &to.environment, &to.db, &opened, NULL));
    CHECK_EQ(opened.index, index);
    CHECK(digest_equal(opened.digest, d.digest));
    CHECK_EQ(opened.configuration->size, 4);
    checkpoint_descriptor_deinit(&opened);
    checkpoint_descriptor_deinit(&d);
    checkpoint_descriptor_deinit(&d2);
    to.index = index;
    rig_check_digest(&to);
    while (to.index < r.log_size) { /* and it goes on from there */
        struct db_entry e = {to.index + 1, 1, r.log[to.index]};
        CHECK_OK(db_apply(to.db, &e, 1, NULL, NULL));
        to.index++;
    }
    CHECK(digest_equal(digest_at(to.db), digest_at(r.db)));
    rig_close(&to);
    rig_close(&r);
}

static void a_snapshot_with_changed_bytes_is_refused_and_removed(void)
{
    struct rig r;
    struct rig to;
    struct snapshot *snapshot;
    struct checkpoint_descriptor d;
    rig_open(&r, 1);
    rig_open(&to, 1);
    fill(&r, 200);
    rig_checkpoint(&r);
    CHECK_OK(snapshot_open(r.db, 0, &snapshot, &d));
    CHECK_EQ(install(&r, &to, snapshot, &d, true), STATUS_CORRUPT);
    CHECK_NE(access(to.directory, F_OK), 0);
    snapshot_close(snapshot);
    checkpoint_descriptor_deinit(&d);
    rig_environment(&to, 1);
    rig_close(&to);
    rig_close(&r);
}

static void a_snapshot_loses_its_pin_when_it_stands_still_and_not_while_it_goes_on(void)
{
    struct rig r;
    struct snapshot *snapshot;
    struct checkpoint_descriptor d;
    uint8_t page[4096];
    size_t got;
    rig_open(&r, 1);
    db_close(r.db);
    r.options.pin_growth_bytes = 1 << 20;
    rig_start(&r);
    fill(&r, 100);
    rig_checkpoint(&r);
    CHECK_OK(snapshot_open(r.db, 0, &snapshot, &d));
    checkpoint_descriptor_deinit(&d);
    for (int i = 0; i < 10; i++) { /* 4,000 at once only while it is the newest */
        fill(&r, i == 0 ? 4000 : 800);
        CHECK_OK(snapshot_read(snapshot, 8192, page, sizeof(page), &got));
        rig_checkpoint(&r);
    }
    fill(&r, 4000);
    CHECK_EQ(snapshot_read(snapshot, 8192, page, sizeof(page), &got), STATUS_CANCELED);
    snapshot_close(snapshot);
    rig_restart(&r);
    rig_check_digest(&r);
    rig_close(&r);
}

static void an_install_that_ends_early_leaves_nothing(void)
{
    struct rig r;
    struct install *i;
    struct error e = {0};
    struct checkpoint_descriptor d = {.index = 5};
    uint8_t page[8192] = {0};
    rig_open(&r, 1);
    rig_environment(&r, 2);
    CHECK_EQ(install_begin(&r.options, &r.environment, &d, 100, &i), STATUS_INVALID);
    CHECK_OK(install_begin(&r.options, &r.environment, &d, 12288, &i));
    CHECK_OK(install_write(i, 0, page, sizeof(page)));
    CHECK_EQ(install_commit(i, &e), STATUS_INVALID);
    CHECK_NE(access(r.directory, F_OK), 0);
    CHECK_OK(install_begin(&r.options, &r.environment, &d, 8192, &i));
    CHECK_OK(install_write(i, 0, page, sizeof(page)));
    CHECK_EQ(install_commit(i, &e), STATUS_CORRUPT); /* no meta page */
    CHECK_OK(install_begin(&r.options, &r.environment, &d, 8192, &i));
    install_abort(i);
    CHECK_NE(access(r.directory, F_OK), 0);
    rig_environment(&r, 1);
    rig_close(&r);
}

static void a_reference_keeps_the_environment_readable_after_close(void)
{
    struct rig r;
    struct buffer out;
    uint8_t bytes[64];
    rig_open(&r, 1);
    CHECK_OK(rig_set(&r, "", "a", "1"));
    rig_commit(&r);
    struct db *s = db_ref(r.db);
    db_close(r.db);
    r.db = NULL;
    RIG_QUERY(q, DIGEST, digest, Mq__QueryDigest, MQ__QUERY_DIGEST__INIT);
    (void)q_digest;
    buffer_init(&out, 0);
    CHECK_OK(query_run(s, (struct bytes){bytes, mq__query__pack(&q, bytes)}, &out));
    buffer_deinit(&out);
    db_unref(s);
    rig_close(&r);
}

static struct digest digest_with(struct env *env, uint32_t table, const char *key,
                                 const char *value)
{
    struct env_txn *txn;
    struct digest d;
    uint64_t pairs;
    CHECK_OK(env_begin_write(env, &txn));
    if (key != NULL) {
        CHECK_OK(env_put(txn, table, (struct bytes){(const uint8_t *)key, strlen(key)},
                         (struct bytes){(const uint8_t *)value, strlen(value)}, false));
    }
    CHECK_OK(db_recompute(txn, &d, &pairs));
    env_abort(txn);
    return d;
}

/* The position is left out: it holds the digest. */
static void one_row_of_any_table_changes_the_digest(void)
{
    struct rig r;
    rig_open(&r, 1);
    struct env *env = r.db->env;
    struct digest empty = digest_with(env, 0, NULL, NULL);
    for (uint32_t t = TABLE_POSITION + 1; t < TABLE_COUNT; t++) {
        struct digest one = digest_with(env, t, "some key", "value 1");
        CHECK(!digest_equal(one, empty));
        CHECK(!digest_equal(one, digest_with(env, t, "some key", "value 2")));
        CHECK(!digest_equal(one, digest_with(env, t, "same key", "value 1")));
        CHECK(!digest_equal(one, digest_with(env, t, "some ke", "yvalue 1")));
        CHECK(t + 1 == TABLE_COUNT ||
              !digest_equal(one, digest_with(env, t + 1, "some key", "value 1")));
    }
    CHECK(digest_equal(empty, digest_with(env, TABLE_POSITION, "some key", "value 1")));
    rig_close(&r);
}

CHECK_MAIN
{
    RUN(two_dbs_fed_the_same_log_with_other_batches_crashes_and_restarts_have_equal_digests);
    RUN(a_start_goes_back_to_exactly_the_checkpoint);
    RUN(a_checkpoint_that_was_not_durable_changes_nothing);
    RUN(a_damaged_side_file_loses_the_environment);
    RUN(one_row_of_any_table_changes_the_digest);
    RUN(a_byte_changed_behind_our_back_is_found_by_recomputing);
    RUN(a_full_disk_refuses_writes_and_resumes_when_there_is_space);
    RUN(what_the_log_holds_is_applied_on_a_full_disk_in_blocks_taken_before);
    RUN(blocks_that_cannot_be_taken_ahead_cost_nothing);
    RUN(a_map_that_runs_full_in_the_middle_loses_nothing_answered);
    RUN(a_failed_checkpoint_sync_loses_the_environment);
    RUN(a_snapshot_is_exactly_its_checkpoint_while_writing_goes_on);
    RUN(a_snapshot_with_changed_bytes_is_refused_and_removed);
    RUN(a_snapshot_loses_its_pin_when_it_stands_still_and_not_while_it_goes_on);
    RUN(an_install_that_ends_early_leaves_nothing);
    RUN(a_reference_keeps_the_environment_readable_after_close);
}
