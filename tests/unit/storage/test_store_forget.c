/* A store that no longer exists is forgotten. Its copies leave the record, and the record no longer
 * claims mail that only this store had. */
#include "storage/apply.h"
#include "tests/unit/storage/queue_rig.h"
#include "tests/unit/storage/stores_rig.h"

#define SILENCE_MS LEASE_TTL_MS_MAX

/* A full comparison of one mailbox with messages 1 to n. */
static enum status report_box(struct rig *r, const char *user, const char *store, uint32_t box,
                              uint32_t n)
{
    struct report *p = report_new(r, user, store, 1, 0, 5);
    put_le32(p->guid, box);
    for (uint32_t uid = 1; uid <= n; uid++) {
        report_message(p, uid, 0, 100);
    }
    return report_run(r, p);
}

static const Mq__StoreSums *sums_of(const Mq__QueryResult *result, const char *store)
{
    for (size_t i = 0; i < result->n_stores; i++) {
        if (strcmp(result->stores[i]->store, store) == 0) {
            return result->stores[i];
        }
    }
    return NULL;
}

/* Ada's mailbox is in Beijing and Shanghai, Bo's in Beijing alone. */
static void stand(struct rig *r)
{
    rig_open(r, 1);
    owner_at(r, "ada", "beijing");
    owner_at(r, "bo", "beijing");
    CHECK_OK(lease_at(r, "bo", "bj", "beijing"));
    CHECK_OK(report_box(r, "bo", "bj", 7, 3));
    CHECK_OK(lease_at(r, "ada", "bj", "beijing"));
    CHECK_OK(report_box(r, "ada", "bj", 1, 4));
    CHECK_OK(lease_at(r, "ada", "sh", "shanghai"));
    CHECK_OK(report_box(r, "ada", "sh", 1, 2));
}

static void its_copies_go_out_of_the_record(void)
{
    struct rig r;
    enum status s;
    stand(&r);
    r.time_ms += SILENCE_MS;
    CHECK_OK(store_forget(&r, "bj"));
    CHECK_OK(store_forget(&r, "bj")); /* said twice */
    ticks_until_done(&r);
    Mq__QueryResult *result = stores(&r);
    CHECK_EQ(result->n_stores, 1);
    CHECK_EQ(result->shard_sums->mailboxes, 1);
    CHECK_EQ(result->shard_sums->messages, 2);
    CHECK_EQ(sums_of(result, "sh")->sole_messages, 2);
    CHECK_EQ(sums_of(result, "sh")->missing_messages, 0);
    mq__query_result__free_unpacked(result, NULL);
    uint8_t guid[16];
    memset(guid, 1, sizeof(guid));
    RIG_QUERY(q, MAILBOXES, mailboxes, Mq__QueryMailboxes, MQ__QUERY_MAILBOXES__INIT);
    q_mailboxes.user = (char *)(uintptr_t) "bo";
    result = rig_query(&r, &q, &s);
    CHECK_EQ(result->n_mailboxes, 0);
    mq__query_result__free_unpacked(result, NULL);
    CHECK_EQ(store_forget(&r, "bj"), STATUS_NOT_FOUND);
    rig_check_digest(&r);
    CHECK_OK(lease_at(&r, "ada", "bj", "guangzhou")); /* the name begins anew, also elsewhere */
    CHECK_OK(report_box(&r, "ada", "bj", 1, 4));
    rig_check_digest(&r);
    rig_close(&r);
}

static void one_that_speaks_or_names_a_queue_is_not_forgotten(void)
{
    struct rig r;
    stand(&r);
    CHECK_EQ(store_forget(&r, ""), STATUS_INVALID);
    CHECK_EQ(store_forget(&r, "gz"), STATUS_NOT_FOUND);
    r.time_ms += SILENCE_MS - 1;
    CHECK_EQ(store_forget(&r, "sh"), STATUS_CONFLICT);
    queue_open(&r);
    CHECK_OK(page_end(&r, page_new(&r, 2000000, 0, 0)));
    r.time_ms += SILENCE_MS;
    CHECK_EQ(store_forget(&r, QUEUE_INSTANCE), STATUS_CONFLICT);
    CHECK_OK(queue_forget(&r, QUEUE_HOST, QUEUE_INSTANCE));
    ticks_until_done(&r);
    CHECK_OK(store_forget(&r, QUEUE_INSTANCE));
    ticks_until_done(&r);
    CHECK_EQ(store_forget(&r, QUEUE_INSTANCE), STATUS_NOT_FOUND);
    rig_check_digest(&r);
    rig_close(&r);
}

static void a_queue_of_the_same_name_is_no_sign_of_life(void)
{
    struct rig r;
    stand(&r);
    owner_at(&r, "queue/mx9", "");
    r.time_ms += SILENCE_MS;
    CHECK_OK(lease_at(&r, "queue/mx9", "bj", ""));
    CHECK_OK(store_forget(&r, "bj"));
    rig_check_digest(&r);
    rig_close(&r);
}

/* A replica that has restarted finds no lease under the name. The others must do the same. */
static void the_lease_of_a_queue_ends_with_the_name_of_the_store(void)
{
    struct rig r;
    stand(&r);
    CHECK_OK(lease_at(&r, "ada", QUEUE_INSTANCE, "beijing"));
    CHECK_OK(report_box(&r, "ada", QUEUE_INSTANCE, 9, 1));
    r.time_ms += SILENCE_MS;
    queue_open(&r);
    CHECK_EQ(queue_forget(&r, QUEUE_HOST, QUEUE_INSTANCE), STATUS_CONFLICT); /* caches the lease */
    CHECK_OK(store_forget(&r, QUEUE_INSTANCE));
    ticks_until_done(&r);
    CHECK_EQ(page_end(&r, page_new(&r, r.time_ms, 0, 0)), STATUS_STALE_TOKEN);
    rig_close(&r);
}

/* The store has many mailboxes of many users. No tick does too much, and a restart in the middle
 * loses nothing. The store gets no lease until the end. */
static void it_goes_by_ticks_and_over_a_restart(void)
{
    struct rig r;
    char user[16];
    unsigned ticks = 0;
    stand(&r);
    for (uint32_t u = 0; u < 300; u++) {
        snprintf(user, sizeof(user), "u%03u", u);
        CHECK_OK(rig_owner(&r, user));
        CHECK_OK(lease_at(&r, user, "bj", "beijing"));
        for (uint32_t box = 0; box < 10; box++) {
            CHECK_OK(report_box(&r, user, "bj", box == 9 ? UINT32_MAX : box, 1));
        }
        if (u % 2 == 0) {
            CHECK_OK(lease_at(&r, user, "sh", "shanghai"));
            CHECK_OK(report_box(&r, user, "sh", 0, 1));
        }
    }
    r.time_ms += SILENCE_MS;
    rig_checkpoint(&r);
    CHECK_OK(store_forget(&r, "bj"));
    for (bool done = false; !done; ticks++) {
        CHECK_OK(rig_tick(&r));
        done = lease_at(&r, "ada", "bj", "beijing") == OK;
        CHECK(done || r.status == STATUS_BUSY);
        if (ticks == 1) {
            rig_restart(&r);
        }
        CHECK(ticks < 100);
    }
    CHECK(ticks > 3);
    Mq__QueryResult *result = stores(&r);
    CHECK_EQ(sums_of(result, "bj")->mailboxes, 0);
    CHECK_EQ(sums_of(result, "sh")->mailboxes, 151);
    CHECK_EQ(result->shard_sums->mailboxes, 151);
    mq__query_result__free_unpacked(result, NULL);
    rig_check_digest(&r);
    rig_close(&r);
}

/* A site uses the number of its first store. After that store is forgotten, a store at another site
 * gets the number. */
static void the_others_of_its_site_stay_one_place(void)
{
    struct rig r;
    rig_open(&r, 1);
    owner_at(&r, "ada", "");
    CHECK_OK(lease_at(&r, "ada", "b1", "beijing"));
    r.time_ms += SILENCE_MS;
    CHECK_OK(lease_at(&r, "ada", "b2", "beijing"));
    CHECK_OK(report_one(&r, "b2", 0, 5, 1, 0));
    CHECK_OK(lease_at(&r, "ada", "b3", "beijing"));
    CHECK_OK(report_one(&r, "b3", 0, 5, 1, 0));
    CHECK_OK(store_forget(&r, "b1"));
    ticks_until_done(&r);
    CHECK_OK(lease_at(&r, "ada", "s1", "shanghai"));
    Mq__QueryResult *result = stores(&r);
    CHECK_EQ(sums_of(result, "s1")->number, 1);
    CHECK_EQ(sums_of(result, "b2")->sole_messages + sums_of(result, "b3")->sole_messages, 1);
    mq__query_result__free_unpacked(result, NULL);
    CHECK_OK(report_one(&r, "s1", 0, 5, 1, 0));
    result = stores(&r);
    CHECK_EQ(sums_of(result, "b2")->sole_messages + sums_of(result, "b3")->sole_messages, 0);
    mq__query_result__free_unpacked(result, NULL);
    rig_check_digest(&r);
    rig_close(&r);
}

CHECK_MAIN
{
    RUN(its_copies_go_out_of_the_record);
    RUN(one_that_speaks_or_names_a_queue_is_not_forgotten);
    RUN(a_queue_of_the_same_name_is_no_sign_of_life);
    RUN(the_lease_of_a_queue_ends_with_the_name_of_the_store);
    RUN(it_goes_by_ticks_and_over_a_restart);
    RUN(the_others_of_its_site_stay_one_place);
}
