/* Tests the file of `snapshot save`. The reader returns the data that was written, and detects any
 * changed, missing or added byte. The writer overwrites nothing and leaves no unfinished file
 * behind. */
#include "ctl/setup/snapshot_file.h"

#include <signal.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ctl/setup/snapshot_seal.h"
#include "tests/lib/check.h"

#define PAGE 4096u
#define KEY(digit)                \
    "mailquorum-log-key-1 " digit \
    "00000000000000000000000000000000000000000000000000000000000000a\n"

static char directory[64], path[80], part[90];
static uint8_t id[16] = {1, 2, 3}, digest[16] = {9, 8, 7}, pages[4 * PAGE];

static const struct snapshot_visitor nobody;
static struct seal *keys;

static struct seal *keys_of(const char *text)
{
    struct seal *parsed = NULL;
    struct error e = {0};
    CHECK_OK(seal_parse(text, strlen(text), &parsed, &e));
    return parsed;
}

static void begin(void)
{
    keys = keys_of(KEY("1"));
    snprintf(directory, sizeof(directory), "/tmp/mq-snapshot-XXXXXX");
    CHECK(mkdtemp(directory) != NULL);
    snprintf(path, sizeof(path), "%s/f", directory);
    snprintf(part, sizeof(part), "%s.part", path);
    for (size_t i = 0; i < sizeof(pages); i++) {
        pages[i] = (uint8_t)(i * 31 + i / 7);
    }
}

static void end(void)
{
    seal_free(keys);
    (void)unlink(path);
    CHECK_EQ(access(part, F_OK), -1);
    CHECK_EQ(rmdir(directory), 0);
}

static struct snapshot_writer *open_writer(void)
{
    Mq__SnapshotFileHead head = MQ__SNAPSHOT_FILE_HEAD__INIT;
    struct snapshot_writer *w = NULL;
    struct error e = {0};
    char name[] = "mail-demo";
    head.version = SNAPSHOT_VERSION;
    head.cluster_id = (ProtobufCBinaryData){sizeof(id), id};
    head.cluster_name = name;
    head.taken_ms = 1800000000000;
    CHECK_OK(snapshot_writer_open(path, keys, &head, &w, &e));
    return w;
}

static void begin_shard(struct snapshot_writer *w, uint32_t shard, uint64_t size)
{
    Mq__SnapshotFileShard m = MQ__SNAPSHOT_FILE_SHARD__INIT;
    struct error e = {0};
    char name[] = "mail", node[] = "bj1";
    m.shard = shard;
    m.name = name;
    m.node = node;
    m.epoch_number = 1;
    m.index = 100 + shard;
    m.term = 7;
    m.size = size;
    m.digest = (ProtobufCBinaryData){sizeof(digest), digest};
    m.environment = (ProtobufCBinaryData){sizeof(id), id};
    CHECK_OK(snapshot_writer_shard(w, &m, &e));
}

static enum status piece(struct snapshot_writer *w, uint64_t offset, size_t size, bool last)
{
    struct error e = {0};
    return snapshot_writer_data(w, offset, (struct bytes){pages + offset, size}, last, &e);
}

/* Two shards, and one between them that was broken off. */
static void write_two(void)
{
    struct error e = {0};
    struct snapshot_writer *w = open_writer();
    begin_shard(w, 0, PAGE);
    CHECK_OK(piece(w, 0, PAGE, true));
    begin_shard(w, 1, 4 * PAGE);
    CHECK_OK(piece(w, 0, 2 * PAGE, false));
    CHECK_OK(snapshot_writer_undo(w, &e));
    begin_shard(w, 2, 3 * PAGE);
    CHECK_OK(piece(w, 0, 2 * PAGE, false));
    CHECK_OK(piece(w, 2 * PAGE, PAGE, true));
    CHECK_EQ(access(path, F_OK), -1); /* no name before it is whole */
    CHECK_OK(snapshot_writer_finish(w, &nobody, &e));
    CHECK_OK(snapshot_writer_publish(w, path, &e));
    snapshot_writer_free(w);
}

static uint32_t shards[8], shards_n;
static uint64_t bytes_n;

static enum status on_shard(void *arg, const Mq__SnapshotFileShard *m)
{
    (void)arg;
    CHECK_EQ(m->index, 100 + m->shard);
    CHECK_EQ(memcmp(m->digest.data, digest, sizeof(digest)), 0);
    shards[shards_n++] = m->shard;
    return OK;
}

static enum status on_data(void *arg, uint64_t offset, struct bytes data, bool last)
{
    (void)arg;
    (void)last;
    CHECK_EQ(memcmp(data.data, pages + offset, data.size), 0);
    bytes_n += data.size;
    return OK;
}

static void what_was_written_is_read_back(void)
{
    struct snapshot_visitor v = {.shard = on_shard, .data = on_data};
    struct error e = {0};
    begin();
    write_two();
    CHECK_OK(snapshot_file_read(path, keys, &v, &e));
    CHECK_EQ(shards_n, 2);
    CHECK_EQ(shards[0], 0);
    CHECK_EQ(shards[1], 2);
    CHECK_EQ(bytes_n, 4 * PAGE);
    end();
}

static void what_is_there_is_whole(void)
{
    struct error e = {0};
    CHECK_OK(snapshot_file_read(path, keys, &nobody, &e));
}

static long read_file(const char *name, uint8_t *to, size_t most)
{
    FILE *f = fopen(name, "r");
    CHECK(f != NULL);
    long n = (long)fread(to, 1, most, f);
    fclose(f);
    return n;
}

static enum status read_with(const uint8_t *data, long size)
{
    struct error e = {0};
    FILE *f = fopen(path, "w");
    CHECK(f != NULL && fwrite(data, 1, (size_t)size, f) == (size_t)size && fclose(f) == 0);
    enum status s = snapshot_file_read(path, keys, &nobody, &e);
    CHECK_EQ(s == OK, e.text[0] == '\0');
    return s;
}

static void any_byte_changed_cut_off_or_added_is_found(void)
{
    static uint8_t data[8 * PAGE];
    begin();
    write_two();
    long size = read_file(path, data, sizeof(data));
    CHECK(size > 4 * (long)PAGE);
    CHECK_OK(read_with(data, size));
    for (long i = 0; i < size; i++) {
        bool sparse = i > 200 && i < size - 200 && i % 37 != 0; /* pages: a part of them */
        for (int bit = 0; bit < 8 && !sparse; bit += 3) {
            data[i] ^= (uint8_t)(1u << bit);
            CHECK_NE(read_with(data, size), OK);
            data[i] ^= (uint8_t)(1u << bit);
        }
    }
    for (long cut = 0; cut<size; cut += cut> 200 && cut < size - 200 ? 97 : 1) {
        CHECK_NE(read_with(data, cut), OK);
    }
    data[size] = 0;
    CHECK_NE(read_with(data, size + 1), OK);
    CHECK_OK(read_with(data, size));
    end();
}

struct pieces { /* of a file; the preface counts as the first */
    uint8_t data[8 * PAGE];
    long at[12];
    unsigned n;
};

static void cut_into_pieces(const char *name, struct pieces *out)
{
    long size = read_file(name, out->data, sizeof(out->data));
    out->at[0] = 0;
    out->at[1] = SNAPSHOT_PREFACE_SIZE;
    for (out->n = 1; out->at[out->n] < size; out->n++) {
        long at = out->at[out->n];
        out->at[out->n + 1] = at + SNAPSHOT_PIECE_HEAD_SIZE + get_le32(out->data + at);
    }
}

/* In `order`, a digit is a piece of the first file, and a letter from "a" on one of the second. */
static enum status read_pieces(const struct pieces *first, const struct pieces *second,
                               const char *order)
{
    static uint8_t data[16 * PAGE];
    long size = 0;
    for (const char *c = order; *c != '\0'; c++) {
        const struct pieces *p = *c >= 'a' ? second : first;
        int i = *c - (*c >= 'a' ? 'a' : '0');
        memcpy(data + size, p->data + p->at[i], (size_t)(p->at[i + 1] - p->at[i]));
        size += p->at[i + 1] - p->at[i];
    }
    return read_with(data, size);
}

/* 0 preface, 1 head, 2 and 3 a shard, 4 to 6 a shard, 7 end. Both files have the same content. */
static void no_piece_can_be_dropped_moved_repeated_or_taken_from_another_file(void)
{
    static const char *const forged[] = {"0123457",  "014567",   "01237",      "017",
                                         "0123456",  "0123",     "01",         "0",
                                         "01456237", "01234657", "0123234567", "012345677",
                                         "a1234567", "0b234567", "01cd4567",   "01234f67",
                                         "0123efgh", "0123456h", "0bcdefgh",   "01234567abcdefgh"};
    static struct pieces first, second;
    begin();
    write_two();
    cut_into_pieces(path, &first);
    CHECK_EQ(unlink(path), 0);
    write_two();
    cut_into_pieces(path, &second);
    CHECK_EQ(first.n, 8);
    CHECK_OK(read_pieces(&first, &second, "01234567"));
    CHECK_OK(read_pieces(&first, &second, "abcdefgh"));
    for (size_t i = 0; i < sizeof(forged) / sizeof(forged[0]); i++) {
        CHECK_EQ(read_pieces(&first, &second, forged[i]), STATUS_CORRUPT);
    }
    end();
}

/* It has the same key, and the same place in the file, as the piece that came instead of it. */
static void a_piece_that_was_taken_back_cannot_return(void)
{
    static struct pieces file, earlier;
    struct error e = {0};
    begin();
    struct snapshot_writer *w = open_writer();
    begin_shard(w, 0, 2 * PAGE);
    CHECK_OK(piece(w, 0, PAGE, false));
    cut_into_pieces(part, &earlier);
    CHECK_OK(snapshot_writer_undo(w, &e));
    begin_shard(w, 0, 2 * PAGE);
    CHECK_OK(piece(w, 0, PAGE, false));
    CHECK_OK(piece(w, PAGE, PAGE, true));
    CHECK_OK(snapshot_writer_finish(w, &nobody, &e));
    cut_into_pieces(part, &file);
    snapshot_writer_free(w);
    CHECK_OK(read_pieces(&file, &earlier, "ab2345"));
    CHECK_EQ(read_pieces(&file, &earlier, "012d45"), STATUS_CORRUPT);
    CHECK_EQ(read_pieces(&file, &earlier, "01cd45"), STATUS_CORRUPT);
    end();
}

static void a_visitor_sees_no_changed_byte(void)
{
    static struct pieces file;
    struct snapshot_visitor v = {.data = on_data};
    struct error e = {0};
    begin();
    write_two();
    cut_into_pieces(path, &file);
    file.data[file.at[4] - 1] ^= 1;
    CHECK_EQ(read_with(file.data, file.at[file.n]), STATUS_CORRUPT);
    bytes_n = 0;
    CHECK_EQ(snapshot_file_read(path, keys, &v, &e), STATUS_CORRUPT);
    CHECK_EQ(bytes_n, 0);
    end();
}

static void only_the_key_that_has_sealed_it_opens_it(void)
{
    static uint8_t data[8 * PAGE];
    struct seal *other = keys_of(KEY("2")), *changed = keys_of(KEY("2") KEY("1"));
    struct error e = {0};
    uint64_t key_id;
    begin();
    write_two();
    long size = read_file(path, data, sizeof(data));
    CHECK(memmem(data, (size_t)size, pages, 16) == NULL);
    CHECK(memmem(data, (size_t)size, "mail-demo", 9) == NULL);
    CHECK_OK(snapshot_file_key_id(path, &key_id, &e));
    CHECK_EQ(key_id, seal_id(keys));
    CHECK_EQ(snapshot_file_read(path, other, &nobody, &e), STATUS_NO_KEY);
    CHECK_OK(snapshot_file_read(path, changed, &nobody, &e));
    put_le64(data + SNAPSHOT_MAGIC_SIZE, seal_id(other));
    CHECK_EQ(read_with(data, size), STATUS_NO_KEY);
    CHECK_EQ(snapshot_file_read(path, changed, &nobody, &e), STATUS_CORRUPT);
    seal_free(other);
    seal_free(changed);
    end();
}

static void a_missing_shard_has_no_pages(void)
{
    Mq__SnapshotFileShard m = MQ__SNAPSHOT_FILE_SHARD__INIT;
    struct error e = {0};
    begin();
    struct snapshot_writer *w = open_writer();
    m.state = MQ__SNAPSHOT_STATE__SNAPSHOT_MISSING;
    CHECK_OK(snapshot_writer_shard(w, &m, &e));
    CHECK_EQ(piece(w, 0, PAGE, true), STATUS_MALFORMED);
    m.size = PAGE;
    CHECK_EQ(snapshot_writer_shard(w, &m, &e), STATUS_MALFORMED);
    CHECK_OK(snapshot_writer_finish(w, &nobody, &e));
    snapshot_writer_free(w);
    end();
}

static void a_shard_that_would_fill_the_disk_is_not_begun(void)
{
    Mq__SnapshotFileShard m = MQ__SNAPSHOT_FILE_SHARD__INIT;
    struct error e = {0};
    m.index = 100;
    m.size = 1ull << 60;
    m.digest = (ProtobufCBinaryData){sizeof(digest), digest};
    m.environment = (ProtobufCBinaryData){sizeof(id), id};
    begin();
    struct snapshot_writer *w = open_writer();
    snapshot_writer_keep_free(w, 1);
    CHECK_EQ(snapshot_writer_shard(w, &m, &e), STATUS_NO_SPACE);
    m.size = PAGE;
    snapshot_writer_keep_free(w, 1ull << 60);
    CHECK_EQ(snapshot_writer_shard(w, &m, &e), STATUS_NO_SPACE);
    snapshot_writer_keep_free(w, 1);
    CHECK_OK(snapshot_writer_shard(w, &m, &e));
    snapshot_writer_free(w);
    end();
}

static void nothing_is_overwritten_and_nothing_unfinished_stays(void)
{
    Mq__SnapshotFileHead head = MQ__SNAPSHOT_FILE_HEAD__INIT;
    struct snapshot_writer *second = NULL;
    struct error e = {0};
    char name[] = "mail-demo";
    begin();
    head.cluster_id = (ProtobufCBinaryData){sizeof(id), id};
    head.cluster_name = name;
    struct snapshot_writer *w = open_writer();
    CHECK_EQ(snapshot_writer_open(path, keys, &head, &second, &e), STATUS_EXISTS); /* .part */
    begin_shard(w, 0, 2 * PAGE);
    CHECK_OK(piece(w, 0, PAGE, false));
    CHECK_EQ(snapshot_writer_finish(w, &nobody, &e), STATUS_INVALID);
    snapshot_writer_free(w);
    CHECK_EQ(access(part, F_OK), -1);
    CHECK_EQ(access(path, F_OK), -1);
    write_two();
    CHECK_EQ(snapshot_writer_open(path, keys, &head, &second, &e), STATUS_EXISTS);
    end();
}

static enum status open_again(struct snapshot_writer **out_w, struct error *e)
{
    Mq__SnapshotFileHead head = MQ__SNAPSHOT_FILE_HEAD__INIT;
    char name[] = "mail-demo";
    head.version = SNAPSHOT_VERSION;
    head.cluster_id = (ProtobufCBinaryData){sizeof(id), id};
    head.cluster_name = name;
    return snapshot_writer_open(path, keys, &head, out_w, e);
}

/* The child is killed with the file open, as a save may be. */
static void what_a_killed_save_has_left_is_begun_again(void)
{
    struct snapshot_writer *w = NULL;
    struct error e = {0};
    int status, ready[2];
    char byte;
    begin();
    CHECK_EQ(pipe(ready), 0);
    pid_t child = fork();
    CHECK(child >= 0);
    if (child == 0) {
        struct snapshot_writer *its = open_writer();
        begin_shard(its, 0, 4 * PAGE);
        CHECK_OK(piece(its, 0, 3 * PAGE, false));
        CHECK_EQ(write(ready[1], "x", 1), 1);
        for (;;) {
            pause();
        }
    }
    CHECK_EQ(read(ready[0], &byte, 1), 1);
    CHECK_EQ(open_again(&w, &e), STATUS_EXISTS); /* it lives */
    CHECK(strstr(e.text, "being taken") != NULL);
    CHECK_EQ(kill(child, SIGKILL), 0);
    CHECK_EQ(waitpid(child, &status, 0), child);
    close(ready[0]);
    close(ready[1]);
    CHECK_EQ(access(part, F_OK), 0);
    write_two();
    what_is_there_is_whole();
    end();
}

static void put_part(const char *text)
{
    FILE *f = fopen(part, "w");
    CHECK(f != NULL && fputs(text, f) >= 0 && fclose(f) == 0 && chmod(part, 0600) == 0);
}

static void a_file_of_somebody_else_is_not_taken_for_one(void)
{
    static const char *const theirs[] = {"a letter to my mother", "x"};
    struct snapshot_writer *w = NULL;
    struct error e = {0};
    char read_back[64] = "";
    begin();
    for (size_t i = 0; i < 2; i++) {
        put_part(theirs[i]);
        CHECK_EQ(open_again(&w, &e), STATUS_EXISTS);
        FILE *f = fopen(part, "r");
        CHECK(f != NULL && fgets(read_back, sizeof(read_back), f) != NULL && fclose(f) == 0);
        CHECK_STR_EQ(read_back, theirs[i]);
    }
    put_part(""); /* killed before its first byte */
    CHECK_OK(open_again(&w, &e));
    snapshot_writer_free(w);
    end();
}

/* In a directory of all users anybody may have made it, to change the snapshot later. */
static void a_file_that_others_may_read_gets_no_snapshot(void)
{
    struct snapshot_writer *w = NULL;
    struct error e = {0};
    begin();
    put_part("");
    CHECK_EQ(chmod(part, 0604), 0);
    CHECK_EQ(open_again(&w, &e), STATUS_EXISTS);
    CHECK_EQ(chmod(part, 0600), 0);
    CHECK_OK(open_again(&w, &e));
    snapshot_writer_free(w);
    if (geteuid() == 0) {
        put_part("");
        CHECK_EQ(chown(part, 65534, 65534), 0);
        CHECK_EQ(open_again(&w, &e), STATUS_EXISTS);
        CHECK_EQ(unlink(part), 0);
    }
    end();
}

static void pages_out_of_order_are_refused(void)
{
    begin();
    struct snapshot_writer *w = open_writer();
    CHECK_EQ(piece(w, 0, PAGE, true), STATUS_MALFORMED); /* no shard */
    begin_shard(w, 0, 3 * PAGE);
    CHECK_EQ(piece(w, PAGE, PAGE, false), STATUS_MALFORMED); /* a gap */
    CHECK_EQ(piece(w, 0, 4 * PAGE, true), STATUS_MALFORMED); /* too much */
    CHECK_EQ(piece(w, 0, PAGE, true), STATUS_MALFORMED);     /* too early the last */
    CHECK_EQ(piece(w, 0, 3 * PAGE, false), STATUS_MALFORMED);
    CHECK_OK(piece(w, 0, 3 * PAGE, true));
    snapshot_writer_free(w);
    end();
}

/* As a node may describe one: the file stays as it was, so that another node's copy can follow. */
static void a_shard_that_could_not_be_read_back_is_not_written(void)
{
    Mq__SnapshotFileShard good = MQ__SNAPSHOT_FILE_SHARD__INIT, bad[5];
    struct error e = {0};
    good.index = 100;
    good.size = PAGE;
    good.digest = (ProtobufCBinaryData){sizeof(digest), digest};
    good.environment = (ProtobufCBinaryData){sizeof(id), id};
    for (size_t i = 0; i < 5; i++) {
        bad[i] = good;
    }
    bad[0].digest = (ProtobufCBinaryData){0, NULL};
    bad[1].environment.len = 15;
    bad[2].size = 0;
    bad[3].size = PAGE + 1;
    bad[4].index = 0;
    begin();
    struct snapshot_writer *w = open_writer();
    for (size_t i = 0; i < 5; i++) {
        CHECK_EQ(snapshot_writer_shard(w, &bad[i], &e), STATUS_MALFORMED);
        CHECK_OK(snapshot_writer_undo(w, &e));
    }
    CHECK_OK(snapshot_writer_shard(w, &good, &e));
    CHECK_OK(piece(w, 0, PAGE, true));
    CHECK_OK(snapshot_writer_finish(w, &nobody, &e));
    snapshot_writer_free(w);
    end();
}

CHECK_MAIN
{
    RUN(what_was_written_is_read_back);
    RUN(any_byte_changed_cut_off_or_added_is_found);
    RUN(no_piece_can_be_dropped_moved_repeated_or_taken_from_another_file);
    RUN(a_piece_that_was_taken_back_cannot_return);
    RUN(a_visitor_sees_no_changed_byte);
    RUN(only_the_key_that_has_sealed_it_opens_it);
    RUN(a_missing_shard_has_no_pages);
    RUN(a_shard_that_would_fill_the_disk_is_not_begun);
    RUN(nothing_is_overwritten_and_nothing_unfinished_stays);
    RUN(what_a_killed_save_has_left_is_begun_again);
    RUN(a_file_of_somebody_else_is_not_taken_for_one);
    RUN(a_file_that_others_may_read_gets_no_snapshot);
    RUN(pages_out_of_order_are_refused);
    RUN(a_shard_that_could_not_be_read_back_is_not_written);
}
