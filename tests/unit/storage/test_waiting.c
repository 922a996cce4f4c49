/* The age of the oldest message that waits for its copy. */
#include "tests/unit/storage/stores_rig.h"

static struct rig r;
static bool reads_back;

static void begin(void)
{
    reads_back = false;
    rig_open(&r, 1);
    owner_at(&r, "ada", "beijing");
}

/* The store has the UIDs from first to last in this mailbox, and no others. */
static void has(const char *store, uint8_t mailbox, uint32_t first, uint32_t last, bool hold)
{
    CHECK_OK(lease_at(&r, "ada", store, strcmp(store, "home") == 0 ? "beijing" : "shanghai"));
    struct report *p = report_new(&r, "ada", store, mailbox, 0, 5 + r.index);
    for (uint32_t uid = first; uid <= last; uid++) {
        report_message(p, uid, 0, 100);
    }
    p->c.hold = hold;
    p->c.reads_back = reads_back;
    CHECK_OK(report_run(&r, p));
    if (!reads_back) {
        check_rows(&r);
    }
}

enum { UNREADABLE = 0, IS_RIGHT = -1 };

/* The store has read UID 1 of mailbox 1. text: a number for each text, or one of the above. Returns
 * how many of its messages are damaged. */
static uint32_t reads(const char *store, int text)
{
    uint8_t guid[16], hash[HASH_BYTES] = {(uint8_t)text};
    Mq__MessageRead row = MQ__MESSAGE_READ__INIT, *rows = &row;
    RIG_COMMAND(c, READ_BACK, read_back, Mq__ReadBack, MQ__READ_BACK__INIT);
    memset(guid, 1, sizeof(guid));
    row.uid = 1;
    row.hash = (ProtobufCBinaryData){text > 0 ? sizeof(hash) : 0, hash};
    c_read_back.user = (char *)(uintptr_t) "ada";
    c_read_back.store = (char *)(uintptr_t)store;
    c_read_back.mailbox = (ProtobufCBinaryData){sizeof(guid), guid};
    struct report *any = report_new(&r, "ada", store, 1, 0, 0);
    c_read_back.uidvalidity = any->c.uidvalidity;
    free(any);
    c_read_back.messages = &rows;
    c_read_back.n_messages = 1;
    c_read_back.decides = text == IS_RIGHT;
    CHECK_OK(rig_run(&r, &c));
    return r.result->report->damaged;
}

static Mq__StoreSums sums(const char *store)
{
    Mq__StoreSums found = {0};
    Mq__QueryResult *result = stores(&r);
    for (size_t i = 0; i < result->n_stores; i++) {
        found = strcmp(result->stores[i]->store, store) == 0 ? *result->stores[i] : found;
    }
    mq__query_result__free_unpacked(result, NULL);
    return found; /* without its texts */
}

static void a_mailbox_that_the_copy_lacks_has_an_age_and_the_oldest_mailbox_counts(void)
{
    begin();
    uint64_t first_ms = r.time_ms += 1000;
    has("home", 2, 1, 3, false);
    uint64_t second_ms = r.time_ms += 1000;
    has("home", 1, 1, 2, false);
    CHECK_EQ(sums("home").waiting_messages, 5);
    CHECK_EQ(sums("home").waiting_bytes, 500);
    CHECK_EQ(sums("home").waiting_ms, first_ms);
    rig_restart(&r);
    has("copy", 2, 1, 3, false);
    CHECK_EQ(sums("home").waiting_ms, second_ms);
    CHECK_EQ(sums("copy").waiting_ms, 0);
    has("copy", 1, 1, 2, false);
    CHECK_EQ(sums("home").waiting_messages + sums("home").waiting_ms, 0);
    rig_close(&r);
}

static void a_busy_mailbox_stays_young_until_its_copy_has_a_gap(void)
{
    uint64_t gap_ms = 0;
    begin();
    for (uint32_t uid = 3; uid < 40; uid++) {
        r.time_ms += 1000;
        gap_ms = uid == 20 ? r.time_ms : gap_ms;
        has("home", 1, 1, uid, false);
        has("copy", 1, gap_ms == 0 ? 1 : 2, uid - 2, false);
        uint64_t since_ms = sums("home").waiting_ms;
        CHECK(since_ms + (uid == 3 ? 0 : 1000) <= r.time_ms);
        CHECK(gap_ms == 0 ? since_ms + 3000 >= r.time_ms : since_ms <= gap_ms);
    }
    rig_close(&r);
}

static void a_new_message_does_not_get_the_age_of_an_old_gap(void)
{
    begin();
    has("home", 1, 1, 1, false);
    uint64_t new_ms = r.time_ms += 500000;
    has("home", 1, 1, 2, false);
    r.time_ms += 1000;
    has("copy", 1, 1, 1, false);
    CHECK_EQ(sums("home").waiting_ms, new_ms);
    rig_close(&r);
}

static void it_is_known_after_which_time_the_oldest_message_came(void)
{
    RIG_COMMAND(c, STORE_POSITION, store_position, Mq__StorePosition, MQ__STORE_POSITION__INIT);
    begin();
    has("home", 1, 1, 0, false);
    c_store_position.store = (char *)(uintptr_t) "home";
    uint64_t looked_ms = c_store_position.complete_wall_ms = r.time_ms;
    CHECK_OK(rig_run(&r, &c));
    r.time_ms += 50000;
    has("home", 1, 1, 1, false);
    c_store_position.complete_wall_ms = r.time_ms;
    CHECK_OK(rig_run(&r, &c));
    CHECK_EQ(sums("home").waiting_after_ms, looked_ms);
    rig_close(&r);
}

static void held_deletions_do_not_wait_for_a_copy(void)
{
    begin();
    has("home", 1, 1, 5, false);
    has("copy", 1, 1, 5, false);
    has("home", 1, 4, 5, true);
    CHECK_EQ(sums("copy").sole_messages, 3);
    CHECK_EQ(sums("copy").waiting_messages + sums("copy").waiting_ms, 0);
    rig_close(&r);
}

static void begin_with_an_unread_message(void)
{
    begin();
    reads_back = true;
    has("home", 1, 1, 1, false);
    has("copy", 1, 1, 1, false);
}

static void a_message_waits_until_both_stores_have_read_it(void)
{
    begin_with_an_unread_message();
    CHECK_EQ(reads("home", 7), 0);
    CHECK_EQ(sums("home").waiting_messages, 1);
    CHECK_EQ(reads("copy", UNREADABLE), 1);
    CHECK_EQ(sums("home").waiting_messages + sums("home").sole_messages, 2);
    CHECK_EQ(reads("copy", 7), 0);
    has("copy", 1, 1, 1, false);
    CHECK_EQ(sums("home").waiting_messages + sums("home").sole_messages, 0);
    rig_close(&r);
}

static void an_agreed_hash_never_changes(void)
{
    begin_with_an_unread_message();
    reads("home", 7);
    reads("copy", 7);
    CHECK_EQ(reads("home", 8), 1);
    CHECK(!r.result->report->disputed && sums("copy").sole_messages == 1);
    CHECK_EQ(reads("home", IS_RIGHT), 1);
    has("copy", 1, 1, 0, false);
    has("copy", 1, 1, 1, false);
    CHECK_EQ(reads("copy", 8), 1);
    CHECK_EQ(sums("home").waiting_messages, 1);
    rig_close(&r);
}

static void without_an_agreed_hash_an_administrator_decides(void)
{
    begin_with_an_unread_message();
    reads("home", 7);
    CHECK_EQ(reads("copy", 8), 1);
    CHECK(r.result->report->disputed);
    rig_restart(&r);
    CHECK_EQ(reads("copy", IS_RIGHT), 0);
    CHECK_EQ(reads("home", 7), 1);
    CHECK(!r.result->report->disputed);
    CHECK_EQ(reads("home", 8), 0);
    CHECK_EQ(sums("home").waiting_messages + sums("copy").waiting_messages, 0);
    rig_close(&r);
}

CHECK_MAIN
{
    RUN(a_message_waits_until_both_stores_have_read_it);
    RUN(an_agreed_hash_never_changes);
    RUN(without_an_agreed_hash_an_administrator_decides);
    RUN(a_mailbox_that_the_copy_lacks_has_an_age_and_the_oldest_mailbox_counts);
    RUN(a_busy_mailbox_stays_young_until_its_copy_has_a_gap);
    RUN(a_new_message_does_not_get_the_age_of_an_old_gap);
    RUN(it_is_known_after_which_time_the_oldest_message_came);
    RUN(held_deletions_do_not_wait_for_a_copy);
}
