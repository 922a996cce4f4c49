/* One certificate takes as much of each bounded table as it can get. Another certificate must still
 * get its first entry. */
#include "storage/apply_allowance.h"
#include "tests/unit/storage/queue_rig.h"
#include "tests/unit/storage/stores_rig.h"

#include "storage/db_state.h"

#define GREEDY "mx9"
#define LATER  "mx1"

static void the_allowance_is_what_is_still_free(void)
{
    CHECK(allowance_allows(0, 0, 100, 50));
    CHECK(allowance_allows(49, 49, 100, 1));
    CHECK(!allowance_allows(50, 51, 100, 1));
    CHECK(allowance_allows(0, 99, 100, 1)); /* the last slot is for one that has none */
    CHECK(!allowance_allows(1, 99, 100, 1));
    CHECK(!allowance_allows(0, 100, 100, 1));
    CHECK(!allowance_allows(0, 101, 100, 1));
    CHECK(allowance_allows(90, 101, 100, 0)); /* who wants no more is never refused */
}

/* However many come: all that take what they can get leave room for one more. */
static void any_number_of_greedy_ones_leaves_a_place(void)
{
    for (uint64_t max = 2; max < 70; max++) {
        uint64_t used = 0;
        for (uint64_t comes = 1; comes < max; comes++) {
            uint64_t own = 0;
            while (allowance_allows(own, used, max, 1)) {
                own++;
                used++;
            }
            CHECK(own > 0 || used == max);
        }
    }
}

static enum status named(struct rig *r, uint32_t i, const char *user)
{
    char store[16];
    snprintf(store, sizeof(store), "s%u", i);
    return rig_lease(r, user, store, "feed", 1000);
}

static Mq__FullTable full_table(struct rig *r)
{
    Mq__QueryResult *result = stores(r);
    Mq__FullTable t = MQ__FULL_TABLE__INIT;
    if (result->full_table != NULL) {
        t = *result->full_table;
        CHECK_STR_EQ(t.holder, GREEDY);
        t.holder = NULL;
    }
    mq__query_result__free_unpacked(result, NULL);
    return t;
}

static void stores_of_a_shard(void)
{
    struct rig r;
    uint32_t n = 0;
    rig_open(&r, 1);
    CHECK_OK(rig_owner(&r, "queue/mx9"));
    CHECK_OK(rig_owner(&r, "ada"));
    r.author = GREEDY;
    while (named(&r, n, "queue/mx9") == OK) {
        n++;
    }
    CHECK_EQ(r.result->refusal, REFUSAL_STORES_FULL);
    CHECK_EQ(n, STORES_MAX / 2);
    CHECK_EQ(full_table(&r).table, ALLOWANCE_STORES);
    CHECK_EQ(full_table(&r).held, n);
    r.author = LATER;
    CHECK_OK(rig_lease(&r, "ada", "bj", "feed", 1000));
    /* A place that was given back may be taken again. */
    r.time_ms += LEASE_TTL_MS_MAX;
    for (uint32_t i = 0; i < 200; i++) {
        char store[16];
        snprintf(store, sizeof(store), "s%u", i);
        CHECK_OK(store_forget(&r, store));
    }
    ticks_until_done(&r);
    CHECK_EQ(full_table(&r).table, ALLOWANCE_NONE);
    r.author = GREEDY;
    CHECK_OK(named(&r, n, "queue/mx9"));
    rig_check_digest(&r);
    rig_close(&r);
}

/* All but `left` is in use by others; the tables are too big to be filled by a test. */
static void leave(struct rig *r, uint64_t *used, uint64_t max, uint64_t left)
{
    CHECK_OK(rig_tick(r)); /* reads the counters */
    *used = max - left;
}

/* Unsets the key `old` twice, and sets two new keys. */
static enum status free_twice(struct rig *r, char *old, char *value)
{
    static char space[] = "test", fresh[] = "ab";
    Mq__DictOp all[4], *ops[4];
    for (size_t i = 0; i < 4; i++) {
        ops[i] = &all[i];
        mq__dict_op__init(ops[i]);
        all[i].namespace_ = space;
        all[i].kind = i < 2 ? MQ__DICT_OP__KIND__UNSET : MQ__DICT_OP__KIND__SET;
        all[i].key = i < 2 ? (ProtobufCBinaryData){strlen(old), (uint8_t *)old}
                           : (ProtobufCBinaryData){1, (uint8_t *)&fresh[i - 2]};
        all[i].value = (ProtobufCBinaryData){i < 2 ? 0 : strlen(value), (uint8_t *)value};
    }
    RIG_COMMAND(c, DICT, dict, Mq__DictTransaction, MQ__DICT_TRANSACTION__INIT);
    c_dict.n_ops = 4;
    c_dict.ops = ops;
    return rig_run(r, &c);
}

static void dictionary_of_a_shard(void)
{
    static char value[DICT_VALUE_BYTES_MAX];
    struct rig r;
    char key[16];
    uint32_t n = 0;
    memset(value, 'x', sizeof(value) - 1);
    rig_open(&r, 1);
    leave(&r, &r.db->rows.system.dict_bytes, DICT_BYTES_MAX, 100 * DICT_VALUE_BYTES_MAX);
    r.author = GREEDY;
    enum status s = OK;
    for (; s == OK; n++) {
        snprintf(key, sizeof(key), "k%u", n);
        s = rig_set(&r, "", key, value);
    }
    CHECK_EQ(r.result->refusal, REFUSAL_DICT_FULL);
    CHECK_EQ(n, 51); /* the last one was refused */
    CHECK_EQ(free_twice(&r, (char[]){"k9"}, value), STATUS_FULL);
    CHECK_OK(rig_set(&r, "", "k0", "small")); /* what does not grow is never refused */
    CHECK_OK(rig_set(&r, "", "k0", value));
    r.author = LATER;
    CHECK_OK(rig_set(&r, "", "first", value));
    CHECK_OK(rig_set(&r, "", "k1", value)); /* now it is his */
    r.author = GREEDY;
    CHECK_EQ(rig_set(&r, "", "one more", value), STATUS_FULL);
    CHECK_OK(rig_dict_op(&r, MQ__DICT_OP__KIND__UNSET, "", "k2", NULL, 0, false, 0));
    CHECK_OK(rig_dict_op(&r, MQ__DICT_OP__KIND__UNSET, "", "k3", NULL, 0, false, 0));
    CHECK_OK(rig_dict_op(&r, MQ__DICT_OP__KIND__SET, "", "brief", value, 0, false, 1000));
    CHECK_OK(rig_set(&r, "", "k2", value));
    CHECK_EQ(rig_set(&r, "", "k3", value), STATUS_FULL);
    r.time_ms += 1000;
    ticks_until_done(&r);
    CHECK_OK(rig_set(&r, "", "k3", value));
    rig_check_digest(&r);
    rig_close(&r);
}

static enum status list_one(struct rig *r, uint32_t i)
{
    char id[16];
    snprintf(id, sizeof(id), "i%u", i);
    struct page *p = page_new(r, 2000000 + i, i == 0 ? 0 : 2000000 + i - 1, 0);
    page_item(p, id, 1000, STATE(DEFERRED), "b@f.t", "");
    return page_end(r, p);
}

static void items_of_all_queues(void)
{
    struct rig r;
    uint32_t n = 0;
    rig_open(&r, 1);
    leave(&r, &r.db->rows.system.items, ITEMS_MAX, 100);
    r.author = GREEDY;
    queue_open(&r);
    while (list_one(&r, n) == OK) {
        n++;
    }
    CHECK_EQ(r.result->refusal, REFUSAL_QUEUE_FULL);
    CHECK_EQ(n, 50);
    r.author = LATER;
    CHECK_OK(rig_owner(&r, "queue/mx2"));
    CHECK_OK(rig_lease(&r, "queue/mx2", QUEUE_INSTANCE, "feed", 600000));
    struct page *p = page_new(&r, 2000000, 0, 0);
    snprintf(p->user, sizeof(p->user), "queue/mx2");
    page_item(p, "first", 1000, STATE(DEFERRED), "b@f.t", "");
    CHECK_OK(page_end(&r, p));
    r.time_ms += 600000;
    CHECK_OK(queue_forget(&r, QUEUE_HOST, QUEUE_INSTANCE));
    CHECK_EQ(r.db->rows.system.items, ITEMS_MAX - 100 + 1);
    ticks_until_done(&r);
    rig_check_digest(&r);
    rig_close(&r);
}

static enum status report_number(struct rig *r, const char *store, uint32_t i)
{
    struct report *p = report_new(r, "ada", store, 1, 0, 5);
    put_le32(p->guid, i);
    return report_run(r, p);
}

static void mailboxes_of_a_user(void)
{
    struct rig r;
    uint32_t n = 0;
    rig_open(&r, 1);
    CHECK_OK(rig_owner(&r, "ada"));
    r.author = GREEDY;
    CHECK_OK(rig_lease(&r, "ada", "evil", "feed", 600000));
    while (report_number(&r, "evil", n) == OK) {
        n++;
    }
    CHECK_EQ(r.result->refusal, REFUSAL_MAILBOXES_FULL);
    CHECK_EQ(n, MAILBOXES_PER_USER_MAX / 2);
    r.author = LATER;
    CHECK_OK(rig_lease(&r, "ada", "bj", "feed", 600000));
    CHECK_OK(report_number(&r, "bj", n));
    r.time_ms += LEASE_TTL_MS_MAX;
    CHECK_OK(store_forget(&r, "evil"));
    ticks_until_done(&r);
    r.author = GREEDY;
    CHECK_OK(rig_lease(&r, "ada", "evil", "feed", 600000));
    CHECK_OK(report_number(&r, "evil", 0));
    rig_check_digest(&r);
    rig_close(&r);
}

static void stores_of_a_mailbox(void)
{
    struct rig r;
    char store[16];
    uint32_t n = 0;
    enum status s = OK;
    rig_open(&r, 1);
    CHECK_OK(rig_owner(&r, "ada"));
    r.author = GREEDY;
    for (; s == OK; n++) {
        CHECK_OK(named(&r, n, "ada"));
        snprintf(store, sizeof(store), "s%u", n);
        s = report_run(&r, report_new(&r, "ada", store, 1, 0, 5));
    }
    CHECK_EQ(r.result->refusal, REFUSAL_MAILBOX_STORES_FULL);
    CHECK_EQ(n, SLOTS_MAX / 2 + 1);
    r.author = LATER;
    CHECK_OK(rig_lease(&r, "ada", "bj", "feed", 1000));
    CHECK_OK(report_run(&r, report_new(&r, "ada", "bj", 1, 0, 5)));
    rig_check_digest(&r);
    rig_close(&r);
}

CHECK_MAIN
{
    RUN(the_allowance_is_what_is_still_free);
    RUN(any_number_of_greedy_ones_leaves_a_place);
    RUN(stores_of_a_shard);
    RUN(dictionary_of_a_shard);
    RUN(items_of_all_queues);
    RUN(mailboxes_of_a_user);
    RUN(stores_of_a_mailbox);
}
