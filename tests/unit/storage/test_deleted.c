/* The losses of a day: a note for one user, and a hold for a store that loses too much. */
#include "storage/apply.h"
#include "tests/unit/storage/stores_rig.h"

#define NOW_MS UINT64_C(1800000000000)
#define MAIL   3000u /* old messages in the INBOX of each user */
enum { INBOX = 1, WORK, TRASH };
enum age { YOUNG = 6, OLD = 8 }; /* days */

static const char *const users[] = {"ada", "bo", "cy"};
static struct rig r;

/* The mailbox has the UIDs from first to last. */
static void has(const char *user, uint8_t box, uint32_t first, uint32_t last, enum age age)
{
    uint64_t modseq = 5 + r.index;
    uint32_t next = 1;
    CHECK_OK(lease_at(&r, user, "bj", "beijing"));
    do {
        struct report *p = report_new(&r, user, "bj", box, 0, modseq);
        uint32_t uid = next > first ? next : first;
        for (; uid <= last && p->c.n_messages < REPORT_MESSAGES_MAX; uid++) {
            report_message(p, uid, 0, 100);
            p->messages[p->c.n_messages - 1].internal_date =
                (int64_t)((NOW_MS - age * DELETED_DAY_MS) / 1000);
        }
        p->c.uidnext = 10000;
        p->c.first_uid = next;
        p->c.last_uid = uid - 1;
        p->c.last = uid > last;
        CHECK_OK(report_run(&r, p));
        next = r.result->report->next_uid;
    } while (next != 0);
}

static void keeps(const char *user, uint32_t n)
{
    has(user, INBOX, 1, n, OLD);
}

static void loses_folder(const char *user, uint8_t box)
{
    CHECK_OK(lease_at(&r, user, "bj", "beijing"));
    struct report *p = report_new(&r, user, "bj", box, 0, 0);
    p->c.deleted = true;
    CHECK_OK(report_run(&r, p));
    ticks_until_done(&r);
}

static void all_is_reported(void)
{
    RIG_COMMAND(c, STORE_POSITION, store_position, Mq__StorePosition, MQ__STORE_POSITION__INIT);
    r.time_ms += 1000;
    c_store_position.store = (char *)(uintptr_t) "bj";
    c_store_position.complete_wall_ms = r.time_ms;
    CHECK_OK(rig_run(&r, &c));
}

static void stand(void)
{
    rig_open(&r, 1);
    r.time_ms = NOW_MS;
    for (unsigned i = 0; i < 3; i++) {
        owner_at(&r, users[i], "beijing");
        keeps(users[i], MAIL);
        all_is_reported();
    }
}

static void end(void)
{
    check_rows(&r);
    rig_check_digest(&r);
    rig_close(&r);
}

static uint64_t held(void)
{
    rig_commit(&r);
    Mq__QueryResult *result = stores(&r);
    uint64_t n = result->shard_sums->held_messages;
    mq__query_result__free_unpacked(result, NULL);
    return n;
}

/* Returns the messages in the note about ada; 0: there is none. */
static uint64_t noted(void)
{
    enum status s;
    rig_commit(&r);
    RIG_QUERY(q, LOSS, loss, Mq__QueryLoss, MQ__QUERY_LOSS__INIT);
    q_loss.large = true;
    Mq__QueryResult *result = rig_query(&r, &q, &s);
    CHECK_OK(s);
    bool ada = result->n_loss_users > 0 && strcmp(result->loss_users[0]->user, "ada") == 0;
    uint64_t n = ada ? result->loss_users[0]->deleted_messages : 0;
    mq__query_result__free_unpacked(result, NULL);
    return n;
}

/* The store has lost exactly as much as it may. */
static void bo_and_cy_reach_the_limit(void)
{
    keeps("bo", MAIL - DELETED_STORE_MIN / 2);
    keeps("cy", MAIL - DELETED_STORE_MIN / 2);
    CHECK_EQ(held(), 0);
}

/* ---- a store ---- */

static void the_first_old_message_beyond_the_limit_is_held_also_after_a_restart(void)
{
    stand();
    bo_and_cy_reach_the_limit();
    rig_checkpoint(&r);
    rig_restart(&r);
    keeps("ada", MAIL - 1);
    CHECK_EQ(held(), 1);
    loses_folder("ada", INBOX);
    CHECK_EQ(held(), MAIL);
    CHECK_EQ(noted(), 0);
    end();
}

static void one_user_alone_holds_no_store(void)
{
    stand();
    has("ada", WORK, 1, MAIL, OLD);
    r.time_ms += DELETED_DAY_MS;
    keeps("ada", 0);
    loses_folder("ada", WORK);
    keeps("bo", MAIL - 100);
    CHECK_EQ(held(), 0);
    CHECK_EQ(noted(), 2 * MAIL);
    end();
}

static void young_mail_does_not_count(void)
{
    stand();
    has("ada", WORK, 1, 50, YOUNG);
    has("ada", TRASH, 1, 50, YOUNG);
    bo_and_cy_reach_the_limit();
    has("ada", WORK, 1, 0, YOUNG);
    loses_folder("ada", TRASH);
    CHECK_EQ(held(), 0);
    end();
}

static void mail_in_another_folder_does_not_count_until_it_goes_there_too(void)
{
    stand();
    bo_and_cy_reach_the_limit();
    has("ada", TRASH, 1, 300, OLD);
    r.time_ms += 15000; /* a client without MOVE */
    keeps("ada", MAIL - 300);
    CHECK_EQ(held() + noted(), 0);
    has("ada", TRASH, 1, 0, OLD);
    CHECK_EQ(held(), 300);
    end();
}

static void new_mail_does_not_make_up_for_old_mail(void)
{
    stand();
    bo_and_cy_reach_the_limit();
    has("ada", WORK, 1, 120, YOUNG);
    keeps("ada", MAIL - 120);
    CHECK_EQ(held(), 120);
    end();
}

static void a_release_begins_a_new_day_and_so_does_the_clock(void)
{
    uint8_t guid[16];
    stand();
    bo_and_cy_reach_the_limit();
    r.time_ms += DELETED_DAY_MS - 1;
    keeps("ada", MAIL - 1);
    CHECK_EQ(held(), 1);
    r.time_ms += 1;
    keeps("ada", MAIL - 2500);
    keeps("bo", 0);
    keeps("cy", 0);
    CHECK_EQ(held(), 1);
    end();

    stand();
    bo_and_cy_reach_the_limit();
    keeps("ada", MAIL - 1);
    memset(guid, INBOX, sizeof(guid));
    RIG_COMMAND(c, MAILBOX_ATTRIBUTES, mailbox_attributes, Mq__MailboxAttributes,
                MQ__MAILBOX_ATTRIBUTES__INIT);
    c_mailbox_attributes.user = (char *)(uintptr_t) "ada";
    c_mailbox_attributes.mailbox = (ProtobufCBinaryData){sizeof(guid), guid};
    c_mailbox_attributes.release = true;
    CHECK_OK(rig_run(&r, &c));
    ticks_until_done(&r);
    r.time_ms += 1;
    for (unsigned i = 0; i < 3; i++) {
        keeps(users[i], 400);
    }
    CHECK_EQ(held(), 0);
    end();
}

/* ---- a user ---- */

static void small_deletions_add_up_to_a_note_that_lasts_a_day(void)
{
    stand();
    keeps("ada", MAIL - DELETED_LARGE + 1);
    CHECK_EQ(noted(), 0);
    rig_checkpoint(&r);
    rig_restart(&r);
    r.time_ms += DELETED_DAY_MS - 1;
    keeps("ada", MAIL - DELETED_LARGE);
    r.time_ms += DELETED_DAY_MS - 1001;
    all_is_reported();
    CHECK_EQ(noted(), DELETED_LARGE);
    all_is_reported();
    CHECK_EQ(noted() + held(), 0);
    end();
}

static void a_note_ends_when_the_mail_is_back(void)
{
    stand();
    keeps("ada", MAIL - 300);
    CHECK_EQ(noted(), 300);
    has("ada", WORK, 1, 300, OLD);
    CHECK_EQ(noted(), 0);
    end();
}

CHECK_MAIN
{
    RUN(the_first_old_message_beyond_the_limit_is_held_also_after_a_restart);
    RUN(one_user_alone_holds_no_store);
    RUN(young_mail_does_not_count);
    RUN(mail_in_another_folder_does_not_count_until_it_goes_there_too);
    RUN(new_mail_does_not_make_up_for_old_mail);
    RUN(a_release_begins_a_new_day_and_so_does_the_clock);
    RUN(small_deletions_add_up_to_a_note_that_lasts_a_day);
    RUN(a_note_ends_when_the_mail_is_back);
}
