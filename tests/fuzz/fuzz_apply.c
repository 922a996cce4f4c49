/* Applies any commands in any committed entries to a real store. A command that stops one replica
 * would stop them all. Apply must go on, and the running digest must equal the recomputed one. If
 * the input asks for a replay, a second store gets the same log in other commits and must have the
 * same digest.
 *
 * The target makes one store with a user, two stores of mail, a queue, a dictionary and a session.
 * Each input begins with a copy of its files.
 *
 *   input: u8 flags (1: replay), then steps, by their first byte
 *     00..9f   a command built along its descriptor (message_source.h) joins the batch;
 *              odd: in a session (u8 which, u8 sequence); bits 1 and 2 choose the author
 *     a0..bf   raw: u8 size, bytes of the command
 *     c0..cf   u8 n of 1..15, n bytes, u16 times: that many copies of the bytes before a built
 *              command, as one command
 *     d0..ef   the batch ends and is applied; from e0 on it is committed too;
 *              the low bits move the time
 *     f0..f7   raw entry: u8 size, bytes of the payload
 *     f8..ff   the last built command again
 *
 * A new field in a command changes the meaning of such inputs. So an input may also be "LOG!" and
 * a log of tests/recorded, which keeps its meaning. It is applied to an empty store. */
#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>

#include "proto/tls.h"
#include "tests/fuzz/db_of_everything.h"

#define FUZZ_MAP    (256ull << 20)
#define FILES_MAX   8u
#define STEPS_MAX   400u
#define REPLAY      1u
#define COPIES_EACH 8u
#define LOG_MAGIC   "LOG!"

static struct {
    struct rig rig;
    struct source source;
    struct {
        char name[64];
        uint8_t *data;
        size_t size;
    } files[FILES_MAX];
    size_t files_n;
    struct batch_builder batch;
    uint8_t *command; /* COMMAND_BYTES_MAX */
    uint8_t *last;    /* the same */
    size_t last_size;
    struct token base_tokens[SOURCE_TOKENS];
    struct block **log;
    size_t log_n;
} fuzz;

/* ---- the store all inputs begin with ---- */

static void keep_files(void)
{
    DIR *d = opendir(fuzz.rig.directory);
    CHECK(d != NULL);
    for (struct dirent *e = readdir(d); e != NULL; e = readdir(d)) {
        char path[900];
        struct stat st;
        snprintf(path, sizeof(path), "%s/%s", fuzz.rig.directory, e->d_name);
        if (stat(path, &st) != 0 || !S_ISREG(st.st_mode)) {
            continue;
        }
        CHECK(fuzz.files_n < FILES_MAX);
        size_t i = fuzz.files_n++;
        int fd = open(path, O_RDONLY);
        snprintf(fuzz.files[i].name, sizeof(fuzz.files[i].name), "%.63s", e->d_name);
        fuzz.files[i].size = (size_t)st.st_size;
        fuzz.files[i].data = malloc(fuzz.files[i].size + 1);
        CHECK_EQ(read(fd, fuzz.files[i].data, fuzz.files[i].size), (ssize_t)fuzz.files[i].size);
        close(fd);
    }
    closedir(d);
}

/* The files as they were, and the store open on them. */
static void begin(void)
{
    for (size_t i = 0; i < fuzz.files_n; i++) {
        char path[900];
        snprintf(path, sizeof(path), "%s/%s", fuzz.rig.directory, fuzz.files[i].name);
        int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC, 0600);
        CHECK(fd >= 0);
        CHECK_EQ(write(fd, fuzz.files[i].data, fuzz.files[i].size), (ssize_t)fuzz.files[i].size);
        close(fd);
    }
    rig_start(&fuzz.rig);
}

int LLVMFuzzerInitialize(int *argc, char ***argv);
int LLVMFuzzerInitialize(int *argc, char ***argv)
{
    (void)argc;
    (void)argv;
    CHECK_EQ(setenv("TMPDIR", access("/dev/shm", W_OK) == 0 ? "/dev/shm" : "/tmp", 0), 0);
    rig_open(&fuzz.rig, SHARD_DIRECTORY);
    arena_init(&fuzz.source.arena);
    everything_fill(&fuzz.rig, &fuzz.source);
    memcpy(fuzz.base_tokens, fuzz.source.tokens, sizeof(fuzz.base_tokens));
    db_close(fuzz.rig.db);
    fuzz.rig.db = NULL;
    fuzz.rig.options.map_bytes = FUZZ_MAP;
    keep_files();
    fuzz.command = malloc(COMMAND_BYTES_MAX);
    fuzz.last = malloc(COMMAND_BYTES_MAX);
    fuzz.log = calloc(STEPS_MAX + 2, sizeof(struct block *));
    CHECK(fuzz.command != NULL && fuzz.last != NULL && fuzz.log != NULL);
    batch_builder_init(&fuzz.batch);
    return 0;
}

__attribute__((destructor)) static void clean(void)
{
    if (fuzz.command == NULL) {
        return;
    }
    rig_close(&fuzz.rig);
    batch_builder_deinit(&fuzz.batch);
    arena_deinit(&fuzz.source.arena);
    for (size_t i = 0; i < fuzz.files_n; i++) {
        free(fuzz.files[i].data);
    }
    free(fuzz.command);
    free(fuzz.last);
    free(fuzz.log);
}

/* ---- steps ---- */

static void on_answer(void *arg, uint64_t index, uint32_t ordinal, enum status s,
                      struct block *payload)
{
    (void)arg;
    (void)index;
    (void)ordinal;
    Mq__Result *r = payload == NULL ? NULL : mq__result__unpack(NULL, payload->size, payload->data);
    CHECK(payload == NULL || r != NULL);
    CHECK_NE(s, STATUS_INTERNAL);
    const Mq__Token *t = r == NULL                                  ? NULL
                         : r->body_case == MQ__RESULT__BODY_LEASE   ? r->lease->token
                         : r->body_case == MQ__RESULT__BODY_SESSION ? r->session->session
                                                                    : NULL;
    if (t != NULL) {
        source_learn(&fuzz.source, (struct token){t->epoch, t->position});
    }
    if (r != NULL) {
        mq__result__free_unpacked(r, NULL);
    }
    block_unref(payload);
}

/* Two entries stop a replica, and have to: one with a level that this version does not know, and
 * the skip of an entry that the replica has not skipped. Returns false for those. */
static bool apply_to(struct rig *r, struct block *b)
{
    struct batch_header h;
    struct db_sink sink = {on_answer, NULL};
    enum status s = batch_decode_header((struct bytes){b->data, b->size}, &h);
    if (s == STATUS_VERSION || (s == OK && h.skip_index != 0 && h.skip_index != r->index + 1)) {
        return false;
    }
    struct db_entry e = {++r->index, 1, b};
    CHECK_OK(db_apply(r->db, &e, 1, &sink, NULL));
    return true;
}

/* Takes the block. */
static void entry(struct block *b)
{
    if (apply_to(&fuzz.rig, b)) {
        fuzz.log[fuzz.log_n++] = b;
    } else {
        block_unref(b);
    }
}

static void end_batch(void)
{
    struct block *b;
    struct batch_header h = {
        .level = release_level, .epoch = {1, 77, 0}, .time_ms = fuzz.rig.time_ms};
    h.count = fuzz.batch.count;
    h.shard = fuzz.rig.options.shard;
    CHECK_OK(batch_builder_finish(&fuzz.batch, &h, &b));
    entry(b);
}

/* The first author has made the store, so only that one may use its session. */
static struct author author_of(uint8_t step)
{
    static const struct {
        enum tls_identity_kind kind;
        const char *name;
    } authors[4] = {{TLS_OPERATOR, "li"}, {TLS_HOST, "mx1"}, {TLS_HOST, "mx2"}, {TLS_NOBODY, ""}};
    const char *name = authors[step / 2 % 4].name;
    return (struct author){.kind = (uint8_t)authors[step / 2 % 4].kind,
                           .name = {(const uint8_t *)name, strlen(name)},
                           .serial = {(const uint8_t *)"5A0F", 4}};
}

static void add(uint8_t step, struct bytes command)
{
    struct source *s = &fuzz.source;
    struct batch_item item = {.command = command, .author = author_of(step)};
    if (step < 0xa0 && step % 2 == 1) {
        item.session = s->tokens[source_byte(s) % SOURCE_TOKENS];
        item.sequence = source_byte(s);
    }
    if (command.size > COMMAND_BYTES_MAX) {
        return;
    }
    if (batch_builder_add(&fuzz.batch, &item) == STATUS_FULL) {
        if (fuzz.log_n >= STEPS_MAX) {
            return;
        }
        end_batch();
        CHECK_OK(batch_builder_add(&fuzz.batch, &item));
    }
}

static void copies(uint8_t step)
{
    struct source *s = &fuzz.source;
    struct bytes piece = source_bytes(s, source_byte(s) % 16u);
    size_t times = source_byte(s);
    times = (times << 8 | source_byte(s)) * COPIES_EACH;
    struct bytes tail = source_encoded(s, &mq__command__descriptor);
    size_t size = 0;
    for (; times > 0 && size + piece.size + tail.size <= COMMAND_BYTES_MAX; times--) {
        memcpy(fuzz.command + size, piece.data, piece.size);
        size += piece.size;
        times = piece.size == 0 ? 1 : times;
    }
    if (tail.size > 0 && tail.size <= COMMAND_BYTES_MAX - size) {
        memcpy(fuzz.command + size, tail.data, tail.size);
        size += tail.size;
    }
    add(step, (struct bytes){fuzz.command, size});
}

static void step(void)
{
    static const uint64_t later_ms[16] = {
        0,        1,        1000,      30000,      60001,      600001,     700000, 3600000,
        86400000, 86400000, 691200000, 2592000000, 1ull << 36, 1ull << 40, 2000,   10000};
    struct source *s = &fuzz.source;
    uint8_t c = source_byte(s);
    if (c < 0xa0) {
        struct bytes built = source_encoded(s, &mq__command__descriptor);
        fuzz.last_size = built.size <= COMMAND_BYTES_MAX ? built.size : 0;
        memcpy(fuzz.last, built.size > 0 ? built.data : fuzz.last, fuzz.last_size);
        add(c, built);
    } else if (c < 0xc0) {
        add(c, source_bytes(s, source_byte(s)));
    } else if (c < 0xd0) {
        copies(c);
    } else if (c < 0xf0) {
        fuzz.rig.time_ms += later_ms[c & 15];
        end_batch();
        if (c >= 0xe0) {
            rig_commit(&fuzz.rig);
        }
    } else if (c >= 0xf8) {
        add(c, (struct bytes){fuzz.last, fuzz.last_size});
    } else {
        struct bytes raw = source_bytes(s, source_byte(s));
        struct block *b = block_copy(raw.data, raw.size);
        CHECK(b != NULL);
        entry(b);
    }
}

/* The log again, from the start, with no commit in between and no one who waits for answers. */
static void replay(struct digest wanted)
{
    db_close(fuzz.rig.db);
    begin();
    for (size_t i = 0; i < fuzz.log_n; i++) {
        struct db_entry e = {fuzz.rig.index + 1, 1, fuzz.log[i]};
        CHECK_OK(db_apply(fuzz.rig.db, &e, 1, NULL, NULL));
        fuzz.rig.index++;
    }
    CHECK(digest_equal(db_position(fuzz.rig.db).digest, wanted));
    rig_check_digest(&fuzz.rig);
}

/* tests/unit/storage/test_recorded.c has the form. */
static void apply_log(struct source *s)
{
    struct rig r;
    struct bytes head = source_bytes(s, 8);
    rig_open(&r, head.size == 8 ? head.data[0] % SHARDS_MAX : 0);
    while ((head = source_bytes(s, 8)).size == 8) {
        struct bytes batch = source_bytes(s, get_le32(head.data));
        struct block *b = block_copy(batch.data, batch.size);
        CHECK(b != NULL);
        (void)apply_to(&r, b);
        block_unref(b);
    }
    rig_check_digest(&r);
    rig_close(&r);
}

int LLVMFuzzerTestOneInput(const uint8_t *in, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *in, size_t size)
{
    fuzz.source.at = in;
    fuzz.source.end = in + size;
    if (size >= strlen(LOG_MAGIC) && memcmp(in, LOG_MAGIC, strlen(LOG_MAGIC)) == 0) {
        fuzz.source.at += strlen(LOG_MAGIC);
        apply_log(&fuzz.source);
        return 0;
    }
    memcpy(fuzz.source.tokens, fuzz.base_tokens, sizeof(fuzz.base_tokens));
    fuzz.rig.time_ms = 1000000;
    fuzz.log_n = 0;
    fuzz.last_size = 0;
    uint8_t flags = source_byte(&fuzz.source);
    begin();
    while (fuzz.source.at < fuzz.source.end && fuzz.log_n < STEPS_MAX) {
        step();
    }
    end_batch();
    rig_check_digest(&fuzz.rig);
    if ((flags & REPLAY) != 0) {
        replay(db_position(fuzz.rig.db).digest);
    }
    db_close(fuzz.rig.db);
    fuzz.rig.db = NULL;
    for (size_t i = 0; i < fuzz.log_n; i++) {
        block_unref(fuzz.log[i]);
    }
    return 0;
}
