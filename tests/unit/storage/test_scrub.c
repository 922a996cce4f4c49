/* Damaged dbs: the scrub reads what LMDB would, a fault leaves its mark, and what is marked is
 * looked at before it is mapped again. */
#include "storage/scrub.h"

#include <fcntl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "storage/env_fault.h"
#include "tests/unit/storage/db_rig.h"

#ifndef __has_feature /* gcc */
#define __has_feature(x) 0
#endif
#if defined(__SANITIZE_ADDRESS__) || __has_feature(address_sanitizer)
#define TOUCHED 0 /* it would see LMDB read beyond a page, and end the process in its own way */
#else
#define TOUCHED 2000
#endif

static enum status patience;
static uint64_t asked;

static enum status go_on(void *arg)
{
    (void)arg;
    asked++;
    return patience;
}

static const struct scrub_owner owner = {go_on, NULL};

static void fill(struct rig *r, unsigned rows)
{
    char key[32], value[9000];
    for (unsigned i = 0; i < rows; i++) {
        snprintf(key, sizeof(key), "key%05d", i);
        memset(value, 'a' + (int)(i % 26), sizeof(value));
        value[i % 100 == 0 ? sizeof(value) - 1 : 300] = '\0'; /* some have pages of their own */
        CHECK_OK(rig_set(r, "", key, value));
    }
    rig_checkpoint(r);
}

static void path_of(const struct rig *r, const char *name, char out[600])
{
    snprintf(out, 600, "%s/%s", r->directory, name);
}

static bool marked(const struct rig *r)
{
    char path[600];
    path_of(r, ENV_FAULT_FILE, path);
    return access(path, F_OK) == 0;
}

static enum status scrub(struct rig *r, bool *out_whole, Mq__QueryResult **out_result)
{
    struct buffer out = {.size_max = 1 << 20};
    enum status s = scrub_run(r->db, &owner, &out, out_whole);
    *out_result = s == OK ? mq__query_result__unpack(NULL, out.size, out.data) : NULL;
    buffer_deinit(&out);
    return s;
}

static void a_scrub_gives_the_digest_of_every_pair(void)
{
    struct rig r;
    bool whole;
    Mq__QueryResult *result;
    uint8_t digest[DIGEST_BYTES];
    rig_open(&r, 1);
    fill(&r, 2000);
    digest_encode(db_position(r.db).digest, digest);
    CHECK_OK(rig_set(&r, "", "later", "than the checkpoint"));
    rig_commit(&r);
    CHECK_OK(scrub(&r, &whole, &result));
    CHECK(whole);
    CHECK(result->rows > 2000);
    CHECK_EQ(result->index + 1, r.index);
    CHECK(memcmp(result->digest.data, digest, sizeof(digest)) == 0);
    CHECK(memcmp(result->digest2.data, digest, sizeof(digest)) == 0);
    mq__query_result__free_unpacked(result, NULL);
    patience = STATUS_TIMEOUT;
    CHECK_EQ(scrub(&r, &whole, &result), STATUS_TIMEOUT);
    patience = OK;
    rig_close(&r);
}

/* Noise over every page that holds rows; the process that works on it has them mapped. */
static void damage(const struct rig *r)
{
    char path[600];
    struct stat st;
    uint8_t noise[4096];
    memset(noise, 0xA7, sizeof(noise));
    path_of(r, ENV_DATA_FILE, path);
    int fd = open(path, O_RDWR);
    CHECK(fd >= 0);
    CHECK_OK(fstat(fd, &st));
    for (off_t at = 2 * 4096; at + 4096 <= st.st_size; at += 4096) {
        CHECK_EQ(pwrite(fd, noise, sizeof(noise), at), 4096);
    }
    close(fd);
}

/* A process of its own opens the db, and ends by a signal. */
static void die(struct rig *r, bool damaged)
{
    db_close(r->db);
    r->db = NULL;
    fflush(NULL);
    pid_t pid = fork();
    CHECK(pid >= 0);
    if (pid == 0) {
        struct rlimit none = {0, 0};
        (void)setrlimit(RLIMIT_CORE, &none);
        env_catch_faults();
        rig_start(r);
        if (damaged) {
            damage(r);
            for (int i = 0; i < TOUCHED; i++) {
                char key[32];
                snprintf(key, sizeof(key), "key%05d", i);
                (void)rig_set(r, "", key, "again");
                (void)db_commit(r->db, NULL);
            }
        }
        abort(); /* what LMDB does, too, where it notices */
    }
    int status;
    CHECK_EQ(waitpid(pid, &status, 0), pid);
    CHECK(WIFSIGNALED(status));
}

static void a_db_that_faulted_is_lost_when_its_pages_are_damaged(void)
{
    struct rig r;
    struct error e = {0};
    rig_open(&r, 1);
    fill(&r, 2000);
    CHECK(!marked(&r));
    die(&r, true);
    CHECK(marked(&r));
    CHECK_EQ(scrub_before_open(&r.options, false, &owner, &e), STATUS_CORRUPT);
    CHECK(marked(&r)); /* until a snapshot has replaced it */
    rig_close(&r);
}

static void a_fault_of_our_own_costs_a_look_and_no_db(void)
{
    struct rig r;
    struct error e = {0};
    rig_open(&r, 1);
    fill(&r, 2000);
    uint64_t index = r.index;
    asked = 0;
    CHECK_OK(scrub_before_open(&r.options, false, &owner, &e));
    CHECK_EQ(asked, 0); /* nothing to suspect */
    CHECK_OK(scrub_before_open(&r.options, true, &owner, &e));
    CHECK(asked > 0);
    die(&r, false);
    CHECK(marked(&r));
    CHECK_OK(scrub_before_open(&r.options, false, &owner, &e));
    CHECK(asked > 0);
    CHECK(!marked(&r));
    rig_start(&r);
    CHECK_EQ(r.index, index);
    rig_check_digest(&r);
    rig_close(&r);
}

static void a_file_that_was_cut_is_never_mapped(void)
{
    struct rig r;
    struct error e = {0};
    struct stat st;
    char path[600];
    rig_open(&r, 1);
    fill(&r, 2000);
    db_close(r.db);
    r.db = NULL;
    path_of(&r, ENV_DATA_FILE, path);
    CHECK_OK(stat(path, &st));
    CHECK_OK(truncate(path, st.st_size / 2));
    CHECK_EQ(scrub_before_open(&r.options, false, &owner, &e), STATUS_CORRUPT);
    CHECK_OK(truncate(path, 0));
    CHECK_EQ(scrub_before_open(&r.options, false, &owner, &e), STATUS_CORRUPT);
    rig_close(&r);
}

CHECK_MAIN
{
    RUN(a_scrub_gives_the_digest_of_every_pair);
    RUN(a_db_that_faulted_is_lost_when_its_pages_are_damaged);
    RUN(a_fault_of_our_own_costs_a_look_and_no_db);
    RUN(a_file_that_was_cut_is_never_mapped);
}
