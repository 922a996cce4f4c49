/* Deletions by accident: the record keeps what the store lacks, says so, and lets it go when
 * an administrator accepts it. */
#include "proto/states.h"
#include "storage/apply.h"
#include "tests/unit/storage/stores_rig.h"

static enum status report_box(struct rig *r, const char *store, uint8_t box, uint32_t n, bool hold)
{
    struct report *p = report_new(r, "ada", store, box, 0, 5 + r->index);
    for (uint32_t uid = 1; uid <= n; uid++) {
        report_message(p, uid, 0, 100);
    }
    p->c.uidnext = 2000;
    p->c.hold = hold;
    return report_run(r, p);
}

static enum status report_gone(struct rig *r, const char *store, uint8_t box, bool hold)
{
    struct report *p = report_new(r, "ada", store, box, 0, 0);
    p->c.deleted = true;
    p->c.hold = hold;
    return report_run(r, p);
}

static enum status release(struct rig *r, uint8_t box)
{
    uint8_t guid[16];
    memset(guid, box, sizeof(guid));
    RIG_COMMAND(c, MAILBOX_ATTRIBUTES, mailbox_attributes, Mq__MailboxAttributes,
                MQ__MAILBOX_ATTRIBUTES__INIT);
    c_mailbox_attributes.user = (char *)(uintptr_t) "ada";
    c_mailbox_attributes.mailbox = (ProtobufCBinaryData){sizeof(guid), guid};
    c_mailbox_attributes.release = true;
    return rig_run(r, &c);
}

static Mq__QueryResult *loss(struct rig *r, const char *site)
{
    enum status s;
    rig_commit(r);
    RIG_QUERY(q, LOSS, loss, Mq__QueryLoss, MQ__QUERY_LOSS__INIT);
    q_loss.site = (char *)(uintptr_t)site;
    q_loss.held = site[0] == '\0';
    Mq__QueryResult *result = rig_query(r, &q, &s);
    CHECK_OK(s);
    return result;
}

/* Messages that the record has, that are held, and that the store has. */
static void expect(struct rig *r, uint64_t messages, uint64_t held, uint64_t in_store)
{
    rig_commit(r);
    Mq__QueryResult *result = stores(r);
    CHECK_EQ(result->shard_sums->messages, messages);
    CHECK_EQ(result->shard_sums->held_messages, held);
    CHECK_EQ(result->stores[0]->messages, in_store);
    CHECK_EQ(result->stores[0]->sole_messages, in_store);
    mq__query_result__free_unpacked(result, NULL);
    rig_check_digest(r);
}

static void stand(struct rig *r)
{
    rig_open(r, 1);
    owner_at(r, "ada", "beijing");
    CHECK_OK(lease_at(r, "ada", "bj", "beijing"));
    CHECK_OK(report_box(r, "bj", 1, 10, false));
    CHECK_OK(report_box(r, "bj", 2, 700, false));
    CHECK_OK(report_box(r, "bj", 3, 0, false));
}

static void a_lost_folder_stays_until_it_is_released(void)
{
    struct rig r;
    stand(&r);
    CHECK_OK(report_gone(&r, "bj", 2, true));
    CHECK_OK(report_gone(&r, "bj", 3, true)); /* an empty one goes */
    ticks_until_done(&r);
    expect(&r, 710, 700, 10);
    Mq__QueryResult *held = loss(&r, "");
    CHECK_EQ(held->n_loss_mailboxes, 1);
    CHECK_EQ(held->loss_mailboxes[0]->held_messages, 700);
    CHECK(held->loss_mailboxes[0]->whole);
    CHECK_STR_EQ(held->loss_mailboxes[0]->held_store, "bj");
    CHECK_STR_EQ(held->loss_mailboxes[0]->user, "ada");
    mq__query_result__free_unpacked(held, NULL);
    Mq__QueryResult *lost = loss(&r, "beijing"); /* the store has only the first folder */
    CHECK_EQ(lost->n_loss_mailboxes, 1);
    CHECK_EQ(lost->loss_mailboxes[0]->n_messages, 10);
    mq__query_result__free_unpacked(lost, NULL);
    CHECK_OK(release(&r, 2));
    ticks_until_done(&r);
    expect(&r, 10, 0, 10);
    rig_close(&r);
}

static void a_folder_that_returns_is_no_longer_held(void)
{
    struct rig r;
    stand(&r);
    CHECK_OK(report_gone(&r, "bj", 2, true));
    CHECK_OK(report_box(&r, "bj", 2, 300, false)); /* before its marks are cleared */
    ticks_until_done(&r);
    expect(&r, 710, 400, 310);
    CHECK_OK(report_box(&r, "bj", 2, 700, false));
    expect(&r, 710, 0, 710);
    CHECK_OK(release(&r, 2));
    ticks_until_done(&r);
    expect(&r, 710, 0, 710);
    rig_close(&r);
}

static void lost_messages_stay_until_they_are_released(void)
{
    struct rig r;
    stand(&r);
    CHECK_OK(report_box(&r, "bj", 2, 400, true));
    expect(&r, 710, 300, 410);
    CHECK_OK(report_box(&r, "bj", 2, 390, false)); /* an ordinary deletion goes on meanwhile */
    expect(&r, 700, 300, 400);
    CHECK_OK(report_gone(&r, "bj", 2, false)); /* what is held keeps the folder */
    ticks_until_done(&r);
    expect(&r, 700, 690, 10);
    rig_checkpoint(&r);
    CHECK_OK(release(&r, 2));
    rig_restart(&r);
    ticks_until_done(&r);
    expect(&r, 10, 0, 10);
    rig_close(&r);
}

static void a_folder_that_a_restore_has_replaced_is_no_longer_held(void)
{
    struct rig r;
    stand(&r);
    RIG_COMMAND(c, HOME_SET, home_set, Mq__HomeSet, MQ__HOME_SET__INIT);
    c_home_set.user = (char *)(uintptr_t) "ada";
    c_home_set.store = (char *)(uintptr_t) "bj";
    c_home_set.generation = 1;
    c_home_set.repair = REPAIR_RESTORE;
    CHECK_OK(rig_run(&r, &c));
    CHECK_OK(report_box(&r, "bj", 2, 300, true));
    expect(&r, 710, 400, 310);
    CHECK_OK(report_gone(&r, "bj", 2, false));
    ticks_until_done(&r);
    expect(&r, 10, 0, 10);
    rig_close(&r);
}

/* The copy has all; the home has lost some and is the one that decides. */
static void a_release_takes_what_only_a_copy_has(void)
{
    struct rig r;
    stand(&r);
    struct token home = r.lease;
    CHECK_OK(lease_at(&r, "ada", "sh", "shanghai"));
    CHECK_OK(report_box(&r, "sh", 2, 700, false));
    struct token copy = r.lease;
    r.lease = home;
    CHECK_OK(report_box(&r, "bj", 2, 250, true));
    rig_commit(&r);
    Mq__QueryResult *lost = loss(&r, "shanghai"); /* the home is not claimed to have them */
    CHECK_EQ(lost->n_loss_mailboxes, 1);
    CHECK_EQ(lost->loss_mailboxes[0]->n_messages, 450);
    mq__query_result__free_unpacked(lost, NULL);
    r.lease = copy;
    CHECK_OK(report_box(&r, "sh", 2, 700, false)); /* it still has them, and they stay held */
    CHECK_OK(report_box(&r, "sh", 2, 650, false)); /* dsync went on */
    rig_commit(&r);
    Mq__QueryResult *sums = stores(&r);
    CHECK_EQ(sums->shard_sums->held_messages, 450);
    mq__query_result__free_unpacked(sums, NULL);
    CHECK_OK(release(&r, 2));
    ticks_until_done(&r);
    rig_commit(&r);
    sums = stores(&r);
    CHECK_EQ(sums->shard_sums->messages, 260);
    CHECK_EQ(sums->shard_sums->held_mailboxes, 0);
    mq__query_result__free_unpacked(sums, NULL);
    rig_check_digest(&r);
    rig_close(&r);
}

static void expect_folder(struct rig *r, uint64_t held, uint64_t mailboxes_at_home)
{
    rig_commit(r);
    Mq__QueryResult *sums = stores(r);
    CHECK_EQ(sums->shard_sums->held_messages, held);
    CHECK_EQ(sums->stores[0]->mailboxes, mailboxes_at_home);
    mq__query_result__free_unpacked(sums, NULL);
    rig_check_digest(r);
}

/* The gate of the copy deletes folders that the record no longer has at home. */
static void a_lost_folder_that_a_copy_has_stays_at_home_until_it_is_released(void)
{
    struct rig r;
    stand(&r);
    struct token home = r.lease;
    CHECK_OK(lease_at(&r, "ada", "sh", "shanghai"));
    CHECK_OK(report_box(&r, "sh", 2, 700, false));
    r.lease = home;
    CHECK_OK(report_gone(&r, "bj", 2, true));
    ticks_until_done(&r);
    expect_folder(&r, 700, 3);
    CHECK_OK(report_box(&r, "bj", 2, 700, false)); /* it is back */
    expect_folder(&r, 0, 3);
    CHECK_OK(report_gone(&r, "bj", 2, true));
    CHECK_OK(report_box(&r, "bj", 2, 700, false)); /* before the job has begun */
    ticks_until_done(&r);
    expect_folder(&r, 0, 3);
    CHECK_OK(report_gone(&r, "bj", 2, true));
    rig_checkpoint(&r);
    rig_restart(&r);
    ticks_until_done(&r);
    CHECK_OK(release(&r, 2));
    ticks_until_done(&r);
    expect_folder(&r, 0, 2);
    rig_close(&r);
}

static void a_report_of_the_copy_before_the_job_does_not_end_the_hold(void)
{
    struct rig r;
    stand(&r);
    struct token home = r.lease;
    CHECK_OK(lease_at(&r, "ada", "sh", "shanghai"));
    struct token copy = r.lease;
    CHECK_OK(report_box(&r, "sh", 2, 700, false));
    r.lease = home;
    CHECK_OK(report_gone(&r, "bj", 2, true));
    r.lease = copy;
    CHECK_OK(report_box(&r, "sh", 2, 700, false));
    ticks_until_done(&r);
    rig_checkpoint(&r);
    rig_restart(&r);
    expect_folder(&r, 700, 3);
    CHECK_OK(release(&r, 2));
    ticks_until_done(&r);
    expect_folder(&r, 0, 2);
    rig_close(&r);
}

/* So that a feed learns of users who were deleted while it was away. */
static void a_store_knows_whose_mail_it_has(void)
{
    struct rig r;
    enum status s;
    stand(&r);
    owner_at(&r, "bo", "beijing");
    owner_at(&r, "cy", "beijing");
    CHECK_OK(lease_at(&r, "cy", "bj", "beijing"));
    struct report *p = report_new(&r, "cy", "bj", 1, 0, 5);
    report_message(p, 1, 0, 100);
    CHECK_OK(report_run(&r, p));
    rig_commit(&r);
    RIG_QUERY(q, CURSORS, cursors, Mq__QueryCursors, MQ__QUERY_CURSORS__INIT);
    q_cursors.store = (char *)(uintptr_t) "bj";
    q_cursors.limit = 1;
    Mq__QueryResult *first = rig_query(&r, &q, &s);
    CHECK_EQ(first->n_users, 1);
    CHECK_STR_EQ(first->users[0]->name, "ada");
    CHECK(first->more);
    q_cursors.after = first->loss_after;
    Mq__QueryResult *second = rig_query(&r, &q, &s);
    CHECK_EQ(second->n_users, 1);
    CHECK_STR_EQ(second->users[0]->name, "cy");
    mq__query_result__free_unpacked(first, NULL);
    mq__query_result__free_unpacked(second, NULL);
    rig_close(&r);
}

/* Many folders: no tick does too much, and a process that dies in the middle goes on. */
static void a_release_goes_by_ticks_and_over_a_restart(void)
{
    struct rig r;
    unsigned ticks = 0;
    stand(&r);
    for (uint8_t box = 10; box < 40; box++) {
        CHECK_OK(report_box(&r, "bj", box, 900, false));
        CHECK_OK(report_box(&r, "bj", box, 450, true));
        CHECK_OK(report_box(&r, "bj", box, 1, true));
    }
    for (uint8_t box = 40; box < 240; box++) {
        CHECK_OK(report_box(&r, "bj", box, 1, false));
        CHECK_OK(report_gone(&r, "bj", box, true));
    }
    ticks_until_done(&r);
    expect(&r, 710 + 30 * 900 + 200, 30 * 899 + 200, 740);
    rig_checkpoint(&r);
    for (uint8_t box = 1; box < 240; box++) {
        enum status s = release(&r, box);
        CHECK(s == OK || (s == STATUS_NOT_FOUND && box > 3 && box < 10));
    }
    for (; ticks < 5; ticks++) {
        CHECK_OK(rig_tick(&r));
    }
    rig_restart(&r);
    CHECK(ticks_until_done(&r) > 5);
    expect(&r, 740, 0, 740);
    rig_close(&r);
}

CHECK_MAIN
{
    RUN(a_lost_folder_stays_until_it_is_released);
    RUN(a_folder_that_returns_is_no_longer_held);
    RUN(lost_messages_stay_until_they_are_released);
    RUN(a_folder_that_a_restore_has_replaced_is_no_longer_held);
    RUN(a_release_takes_what_only_a_copy_has);
    RUN(a_lost_folder_that_a_copy_has_stays_at_home_until_it_is_released);
    RUN(a_report_of_the_copy_before_the_job_does_not_end_the_hold);
    RUN(a_store_knows_whose_mail_it_has);
    RUN(a_release_goes_by_ticks_and_over_a_restart);
}
