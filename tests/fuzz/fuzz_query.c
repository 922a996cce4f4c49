/* Sends any query to a store that holds some data of every kind. The answer is one that query.h
 * lists, can be read, and is no larger than a page. A query writes nothing, so all inputs use the
 * same store.
 *
 *   input: u8 kind
 *     even: queries built along their descriptor (message_source.h), one after the other
 *     odd: the bytes as they are
 *     bits 1 and 2: 0 is query_run(); 1 to 3 are query_run_short() for no host, s1 and s2 */
#include "proto/refusal.h"
#include "tests/fuzz/db_of_everything.h"

/* A row may be the last that still fits, and a host's queues are never parted. */
#define ANSWER_BYTES_LIMIT (4u << 20)

static struct source source;
static struct rig rig;

/* Adds data that only this target's store has: a tombstone, keys that are listed by prefix, a key
 * that ends in its hash, a setting, and closed items. */
static void fill_more(void)
{
    char key[500];
    CHECK_OK(rig_lease(&rig, "ada", "s1", "feed", 600000));
    struct report *p = report_new(&rig, "ada", "s1", 1, 5, 9);
    report_message(p, 9, 0, 100);
    report_message(p, 10, 1, 100);
    report_vanished(p, 2, 3);
    CHECK_OK(report_run(&rig, p));
    p = report_new(&rig, "ada", "s1", 2, 0, 9);
    for (uint32_t uid = 1; uid <= 30; uid++) {
        report_message(p, uid, uid % 32, uid);
    }
    CHECK_OK(report_run(&rig, p));
    for (int i = 0; i < 20; i++) {
        snprintf(key, sizeof(key), "k%d", i);
        CHECK_OK(rig_set(&rig, i % 2 == 0 ? "ada" : "", key, "value"));
    }
    memset(key, 'x', sizeof(key) - 1);
    key[sizeof(key) - 1] = 0;
    CHECK_OK(rig_set(&rig, "ada", key, "long"));
    CHECK_OK(rig_lease(&rig, QUEUE_HOST, QUEUE_INSTANCE, "feed", 600000));
    CHECK_OK(event_run(&rig, "4jYk1", 150, EVENT(SENT), "x@a.test"));
    CHECK_OK(event_run(&rig, "4jYk1", 151, EVENT(REMOVED), ""));
}

/* Adds a message with keywords, a mailbox whose deletion is held, and an entry that has expired. */
static void fill_bob(void)
{
    char keyword[] = "$Work", *keywords[1] = {keyword};
    CHECK_OK(rig_lease(&rig, "bob", "s1", "feed", 600000));
    for (uint8_t mailbox = 1; mailbox <= 2; mailbox++) {
        struct report *p = report_new(&rig, "bob", "s1", mailbox, 0, 5);
        report_message(p, 1, 0, 100);
        p->messages[0].keywords = keywords;
        p->messages[0].n_keywords = 1;
        CHECK_OK(report_run(&rig, p));
    }
    struct report *p = report_new(&rig, "bob", "s1", 2, 0, 6);
    p->c.deleted = p->c.hold = true;
    CHECK_OK(report_run(&rig, p));
    CHECK_OK(rig_dict_op(&rig, MQ__DICT_OP__KIND__SET, "bob", "k", "old", 0, false, 1));
    rig.time_ms += 2;
    CHECK_OK(rig_set(&rig, "bob", "k2", "new"));
}

/* One certificate names stores until its allowance is used up. QueryStores reports that. */
static void fill_stores(void)
{
    char store[16];
    unsigned n = 0;
    do {
        snprintf(store, sizeof(store), "t%u", n++);
    } while (rig_lease(&rig, "bob", store, "feed", 600000) == OK);
    CHECK_EQ(rig.result->refusal, REFUSAL_STORES_FULL);
}

int LLVMFuzzerInitialize(int *argc, char ***argv);
int LLVMFuzzerInitialize(int *argc, char ***argv)
{
    (void)argc;
    (void)argv;
    CHECK_EQ(setenv("TMPDIR", access("/dev/shm", W_OK) == 0 ? "/dev/shm" : "/tmp", 0), 0);
    arena_init(&source.arena);
    rig_open(&rig, SHARD_DIRECTORY);
    everything_fill(&rig, &source);
    fill_more();
    fill_bob();
    fill_stores();
    rig_commit(&rig);
    return 0;
}

__attribute__((destructor)) static void clean(void)
{
    if (rig.db != NULL) {
        rig_close(&rig);
        arena_deinit(&source.arena);
    }
}

static void ask(uint8_t kind, struct bytes query)
{
    static const char *const readers[4] = {NULL, NULL, "s1", "s2"};
    unsigned who = kind / 2u % 4;
    struct buffer out;
    uint8_t *exact = malloc(query.size + 1); /* one byte too far is seen */
    CHECK(exact != NULL);
    exact = realloc(exact, query.size > 0 ? query.size : 1);
    if (query.size > 0) {
        memcpy(exact, query.data, query.size);
    }
    buffer_init(&out, 0);
    query.data = exact;
    enum status s = who == 0 ? query_run(rig.db, query, &out)
                             : query_run_short(rig.db, query, readers[who], &out);
    CHECK(s == OK || s == STATUS_MALFORMED || s == STATUS_INVALID || s == STATUS_NOT_FOUND ||
          s == STATUS_MOVED || s == STATUS_RESYNC || s == STATUS_TOO_BIG || s == STATUS_OLD);
    CHECK(out.size <= ANSWER_BYTES_LIMIT);
    if (out.size > 0) {
        Mq__QueryResult *r = mq__query_result__unpack(NULL, out.size, out.data);
        CHECK(r != NULL);
        CHECK(r->n_messages <= QUERY_ROWS_MAX && r->n_changes <= QUERY_ROWS_MAX &&
              r->n_dict <= QUERY_ROWS_MAX && r->n_users <= QUERY_ROWS_MAX &&
              r->n_mailboxes <= QUERY_ROWS_MAX && r->n_cursors <= QUERY_ROWS_MAX);
        mq__query_result__free_unpacked(r, NULL);
    }
    buffer_deinit(&out);
    free(exact);
}

int LLVMFuzzerTestOneInput(const uint8_t *in, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *in, size_t size)
{
    source.at = in;
    source.end = in + size;
    uint8_t kind = source_byte(&source);
    if (kind % 2 == 1) {
        ask(kind, (struct bytes){source.at, (size_t)(source.end - source.at)});
        return 0;
    }
    do {
        ask(kind, source_encoded(&source, &mq__query__descriptor));
    } while (source.at < source.end);
    return 0;
}
