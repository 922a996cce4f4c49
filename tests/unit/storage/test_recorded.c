/* What apply has answered and written before, it must answer and write again:
 * tests/recorded/level-N.gz holds commands of feature level N with the results that they had.
 * Another result makes the replicas of two releases differ (docs/upgrade.md).
 *
 * The commands come from the other tests of storage/: tests/recorded/record runs them with
 * MQ_RECORD=DIR. Each db then leaves its log there (db_rig.h), and this program turns the logs into
 * the file. */
#include <dirent.h>

#include "base/hash.h"
#include "proto/refusal.h"
#include "tests/unit/storage/db_rig.h"

#define KINDS_MAX  64u
#define FILE_BYTES (256u << 20)

/* Refused for a reason that takes too many commands to record. */
static bool too_long_to_record(enum refusal r)
{
    return r == REFUSAL_OWNERS_FULL ||     /* 2^32 users */
           r == REFUSAL_MAILBOX_NUMBERS || /* 2^32 mailboxes */
           r == REFUSAL_QUEUE_FULL ||      /* 10^6 queued messages */
           r == REFUSAL_USERS_FULL ||      /* 10^6 users */
           r == REFUSAL_DICT_FULL;         /* 512 MiB */
}

struct replay {
    struct rig rig;
    uint64_t sum; /* of status, refusal and body of each answer */
    const struct block *batch;
    bool kinds[KINDS_MAX]; /* commands, by their place in mq.Command */
    bool refusals[REFUSAL_COUNT];
    bool skip;      /* raft/skip.h */
    unsigned found; /* of these, for the first time */
};

/* ---- coverage ---- */

static void mark(struct replay *r, bool *seen)
{
    r->found += *seen ? 0 : 1;
    *seen = true;
}

static void mark_command(struct replay *r, uint32_t ordinal, enum refusal why)
{
    struct batch_item item;
    size_t cursor = 0;
    for (uint32_t i = 0; i <= ordinal; i++) {
        CHECK_OK(batch_next((struct bytes){r->batch->data, r->batch->size}, &cursor, &item));
    }
    Mq__Command *c = mq__command__unpack(NULL, item.command.size, item.command.data);
    for (unsigned i = 0; c != NULL && why == REFUSAL_NONE && i < mq__command__descriptor.n_fields;
         i++) {
        if (mq__command__descriptor.fields[i].id == (uint32_t)c->body_case) {
            mark(r, &r->kinds[i]);
        }
    }
    if (c != NULL) {
        mq__command__free_unpacked(c, NULL);
    }
}

static unsigned complain_of_missing(const struct replay *r)
{
    unsigned missing = 0;
    for (unsigned i = 0; i < mq__command__descriptor.n_fields; i++) {
        const ProtobufCFieldDescriptor *f = &mq__command__descriptor.fields[i];
        if (!r->kinds[i] && f->id != MQ__COMMAND__BODY_LEVEL_TEST) {
            printf("no recorded command %s is applied\n", f->name);
            missing++;
        }
    }
    if (!r->skip) {
        printf("no recorded entry is skipped\n");
        missing++;
    }
    for (unsigned i = 1; i < REFUSAL_COUNT; i++) {
        if (!r->refusals[i] && i != REFUSAL_LEVEL_TEST && !too_long_to_record((enum refusal)i)) {
            printf("no recorded command is refused %s\n", refusal_name((enum refusal)i));
            missing++;
        }
    }
    return missing;
}

/* ---- one db's log ---- */

static void on_answer(void *arg, uint64_t index, uint32_t ordinal, enum status s,
                      struct block *payload)
{
    struct replay *r = arg;
    uint32_t refusal = REFUSAL_NONE;
    (void)index;
    r->sum = hash_bytes(r->sum, &s, sizeof(s));
    if (payload != NULL) {
        Mq__Result *result = mq__result__unpack(NULL, payload->size, payload->data);
        CHECK(result != NULL);
        refusal = result->refusal;
        char *words = result->text; /* they may change */
        result->text = (char *)(uintptr_t)protobuf_c_empty_string;
        size_t size = mq__result__get_packed_size(result);
        uint8_t *body = malloc(size + 1);
        mq__result__pack(result, body);
        r->sum = hash_bytes(r->sum, body, size);
        free(body);
        result->text = words;
        mq__result__free_unpacked(result, NULL);
        block_unref(payload);
    }
    CHECK(refusal < REFUSAL_COUNT);
    mark(r, &r->refusals[refusal]);
    mark_command(r, ordinal, (enum refusal)refusal);
}

/* Answers and state so far, in 32 bits. */
static uint32_t apply_entry(struct replay *r, uint64_t index, struct block *batch)
{
    struct db_entry e = {index, 1, batch};
    struct db_sink sink = {on_answer, r};
    struct db_position at;
    struct batch_header h;
    r->batch = batch;
    if (batch_decode_header((struct bytes){batch->data, batch->size}, &h) == OK &&
        h.skip_index != 0) {
        mark(r, &r->skip);
    }
    CHECK_OK(db_apply(r->rig.db, &e, 1, &sink, &at));
    uint64_t sum = hash_bytes(r->sum, &at.digest, sizeof(at.digest));
    return (uint32_t)(sum ^ sum >> 32);
}

/* A log in a file:  u32 shard, u32 entries, then for each  u32 size, u32 result, the batch. */
struct text {
    uint8_t *data;
    size_t size, at;
};

static uint32_t take_u32(struct text *t)
{
    CHECK(t->size - t->at >= 4);
    t->at += 4;
    return get_le32(t->data + t->at - 4);
}

static void explain(const struct replay *r, unsigned log, uint32_t entry, unsigned level)
{
    struct batch_item item;
    size_t cursor = 0;
    const char *name = "?";
    if (batch_next((struct bytes){r->batch->data, r->batch->size}, &cursor, &item) == OK) {
        Mq__Command *c = mq__command__unpack(NULL, item.command.size, item.command.data);
        const ProtobufCFieldDescriptor *f =
            c == NULL ? NULL
                      : protobuf_c_message_descriptor_get_field(&mq__command__descriptor,
                                                                (unsigned)c->body_case);
        name = f == NULL ? "?" : f->name;
        mq__command__free_unpacked(c, NULL);
    }
    printf(
        "apply gives another result than before: level %u, log %u, entry %u (%s).\n"
        "  In a cluster that is upgraded node by node, replicas would differ.\n"
        "  Do it only from a new feature level on, and record an example of it: docs/upgrade.md.\n",
        level, log, entry, name);
}

/* False: another result. With `write`, the results are put in instead of compared. */
static bool replay_log(struct replay *r, struct text *t, unsigned log, unsigned level, bool write)
{
    uint32_t shard = take_u32(t);
    uint32_t entries = take_u32(t);
    bool same = true;
    rig_open(&r->rig, shard);
    r->sum = 0;
    for (uint32_t i = 1; i <= entries && same; i++) {
        uint32_t size = take_u32(t);
        uint32_t want = take_u32(t);
        CHECK(t->size - t->at >= size);
        struct block *batch = block_copy(t->data + t->at, size);
        uint32_t result = apply_entry(r, i, batch);
        if (write) {
            put_le32(t->data + t->at - 4, result);
        } else if (result != want) {
            explain(r, log, i, level);
            same = false;
        }
        t->at += size;
        block_unref(batch);
    }
    rig_commit(&r->rig);
    rig_close(&r->rig);
    return same;
}

static void read_all(const char *path, bool packed, struct text *out_t)
{
    char command[600];
    snprintf(command, sizeof(command), "gzip -dc '%s'", path);
    FILE *f = packed ? popen(command, "r") : fopen(path, "rb");
    CHECK(f != NULL);
    *out_t = (struct text){.data = malloc(FILE_BYTES)};
    out_t->size = fread(out_t->data, 1, FILE_BYTES, f);
    CHECK(out_t->size < FILE_BYTES);
    CHECK_EQ(packed ? pclose(f) : fclose(f), 0);
}

/* ---- the test ---- */

static void every_recorded_command_has_the_result_that_it_had(void)
{
    static struct replay r;
    for (unsigned level = 1; level <= release_level && level != FEATURE_LEVEL_TEST; level++) {
        char path[600];
        struct text t;
        snprintf(path, sizeof(path), "%s/tests/recorded/level-%u.gz", MQ_SOURCE, level);
        if (access(path, R_OK) != 0 && release_level == FEATURE_LEVEL_TEST) {
            break; /* the test level follows the last real one */
        }
        read_all(path, true, &t);
        for (unsigned log = 1; t.at < t.size; log++) {
            CHECK(replay_log(&r, &t, log, level, false));
        }
        free(t.data);
    }
    CHECK_EQ(complain_of_missing(&r), 0);
}

/* ---- recording ---- */

#define LOGS_MAX        4096
#define LOG_BYTES_SMALL 65536u

static int by_size(const void *a, const void *b)
{
    const struct text *x = a, *y = b;
    return x->size < y->size ? -1 : x->size > y->size;
}

/* Small logs all, big ones only when they show something new. To standard output. */
static int record(const char *directory)
{
    static struct replay r;
    static struct text logs[LOGS_MAX];
    size_t n = 0;
    DIR *d = opendir(directory);
    for (struct dirent *e = readdir(d); e != NULL && n < LOGS_MAX; e = readdir(d)) {
        char path[600];
        snprintf(path, sizeof(path), "%.300s/%.250s", directory, e->d_name);
        if (e->d_name[0] != '.') {
            read_all(path, false, &logs[n]);
            logs[n].data = realloc(logs[n].data, logs[n].size + 1);
            n++;
        }
    }
    closedir(d);
    qsort(logs, n, sizeof(logs[0]), by_size);
    for (size_t i = 0; i < n; i++) {
        r.found = 0;
        (void)replay_log(&r, &logs[i], 0, 0, true);
        if (logs[i].size <= LOG_BYTES_SMALL || r.found > 0) {
            fwrite(logs[i].data, 1, logs[i].size, stdout);
        }
        free(logs[i].data);
    }
    return fflush(stdout) == 0 ? 0 : 1;
}

CHECK_MAIN
{
    const char *directory = getenv("MQ_RECORDED");
    if (directory != NULL) {
        exit(record(directory));
    }
    RUN(every_recorded_command_has_the_result_that_it_had);
}
