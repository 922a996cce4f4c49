/* The end of a user: removed by an administrator, gone for a month, or known by another name. */
#include "proto/states.h"
#include "storage/apply.h"
#include "tests/unit/storage/stores_rig.h"

#define MAILBOXES 150u /* more than one step of the job takes */

static enum status report_box(struct rig *r, const char *user, uint8_t box, bool deleted, bool hold)
{
    struct report *p = report_new(r, user, "bj", box, 0, deleted ? 0 : 5 + r->index);
    report_message(p, 1, 0, 100);
    p->c.uidnext = 10;
    p->c.deleted = deleted;
    p->c.hold = hold;
    return report_run(r, p);
}

static enum status user_remove(struct rig *r, const char *user, bool left, bool last)
{
    RIG_COMMAND(c, USER_REMOVE, user_remove, Mq__UserRemove, MQ__USER_REMOVE__INIT);
    c_user_remove.user = (char *)(uintptr_t)user;
    c_user_remove.shard = 1;
    c_user_remove.left = left;
    c_user_remove.last = last;
    return rig_run(r, &c);
}

static enum status user_rename(struct rig *r, const char *user, const char *to)
{
    RIG_COMMAND(c, USER_RENAME, user_rename, Mq__UserRename, MQ__USER_RENAME__INIT);
    c_user_rename.user = (char *)(uintptr_t)user;
    c_user_rename.to = (char *)(uintptr_t)to;
    return rig_run(r, &c);
}

static void stand(struct rig *r, unsigned mailboxes)
{
    rig_open(r, 1);
    owner_at(r, "ada", "beijing");
    CHECK_OK(lease_at(r, "ada", "bj", "beijing"));
    for (unsigned i = 1; i <= mailboxes; i++) {
        CHECK_OK(report_box(r, "ada", (uint8_t)i, false, false));
    }
    CHECK_OK(rig_set(r, "ada", "k", "v"));
}

static uint64_t messages(struct rig *r)
{
    rig_commit(r);
    Mq__QueryResult *sums = stores(r);
    uint64_t n = sums->shard_sums->messages;
    mq__query_result__free_unpacked(sums, NULL);
    return n;
}

static uint64_t homes(struct rig *r)
{
    rig_commit(r);
    Mq__QueryResult *sums = stores(r);
    uint64_t n = sums->stores[0]->homes;
    mq__query_result__free_unpacked(sums, NULL);
    return n;
}

static enum status get_entry(struct rig *r, const char *user)
{
    enum status s;
    rig_commit(r);
    mq__query_result__free_unpacked(rig_dict(r, user, "k", false, &s), NULL);
    return s;
}

/* Should the record of ada end? */
static bool should_end(struct rig *r)
{
    enum status s;
    rig_commit(r);
    RIG_QUERY(q, USERS, users, Mq__QueryUsers, MQ__QUERY_USERS__INIT);
    Mq__QueryResult *found = rig_query(r, &q, &s);
    CHECK_OK(s);
    bool end =
        found->n_users == 1 && strcmp(found->users[0]->name, "ada") == 0 && found->users[0]->ends;
    mq__query_result__free_unpacked(found, NULL);
    return end;
}

static void a_user_moves_only_if_the_feeds_can_report_all_again(void)
{
    struct rig r;
    char ada[] = "ada", bo[] = "bo";
    RIG_COMMAND(c, USER_REMOVE, user_remove, Mq__UserRemove, MQ__USER_REMOVE__INIT);
    c_user_remove.user = ada;
    c_user_remove.to = 2;
    stand(&r, 1);
    CHECK_REFUSED(&r, rig_run(&r, &c), REFUSAL_MOVE_ENTRIES);
    c_user_remove.user = bo;
    owner_at(&r, bo, "beijing");
    CHECK_OK(lease_at(&r, bo, "bj", "beijing"));
    CHECK_OK(report_box(&r, bo, 1, false, false));
    CHECK_OK(report_box(&r, bo, 1, true, true));
    CHECK_REFUSED(&r, rig_run(&r, &c), REFUSAL_MOVE_UNSETTLED);
    CHECK_OK(report_box(&r, bo, 1, false, false));
    ticks_until_done(&r);
    r.time_ms += 600000;
    CHECK_REFUSED(&r, rig_run(&r, &c), REFUSAL_MOVE_SILENT);
    CHECK_OK(lease_at(&r, bo, "bj", "beijing"));
    CHECK_OK(report_box(&r, bo, 2, false, false));
    CHECK_OK(rig_run(&r, &c));
    ticks_until_done(&r);
    CHECK_OK(user_remove(&r, bo, true, false)); /* as a coordinator does after a crash */
    CHECK_EQ(r.result->user->shard, 2);
    CHECK(strcmp(r.result->user->site, "beijing") == 0);
    rig_close(&r);
}

static void a_removed_user_is_gone_with_all_mail_and_entries(void)
{
    struct rig r;
    stand(&r, MAILBOXES);
    CHECK_EQ(messages(&r), MAILBOXES);
    CHECK_EQ(homes(&r), 1);
    CHECK_OK(user_remove(&r, "ada", false, false));
    CHECK_EQ(homes(&r), 0);
    CHECK_OK(user_remove(&r, "ada", false, false)); /* said twice */
    CHECK_EQ(report_box(&r, "ada", 1, false, false), STATUS_MOVED);
    CHECK_EQ(user_remove(&r, "ada", false, true), STATUS_BUSY); /* the job has not ended */
    CHECK(should_end(&r)); /* a coordinator that has crashed finds the user again */
    ticks_until_done(&r);
    CHECK_EQ(messages(&r), 0);
    CHECK_OK(user_remove(&r, "ada", false, true));
    CHECK_OK(user_remove(&r, "ada", false, true));
    CHECK(!should_end(&r));
    owner_at(&r, "ada", "beijing"); /* the feed reports the user anew */
    CHECK_EQ(get_entry(&r, "ada"), STATUS_NOT_FOUND);
    CHECK_OK(lease_at(&r, "ada", "bj", "beijing"));
    CHECK_OK(report_box(&r, "ada", 1, false, false));
    CHECK_EQ(messages(&r), 1);
    rig_check_digest(&r);
    rig_close(&r);
}

static void a_user_without_mail_ends_after_a_month(void)
{
    struct rig r;
    stand(&r, 1);
    r.time_ms += 2 * USER_LEFT_MS;
    CHECK(!should_end(&r)); /* silence of the feed is no deletion */
    CHECK_EQ(user_remove(&r, "ada", true, false), STATUS_CONFLICT);
    CHECK_OK(lease_at(&r, "ada", "bj", "beijing"));
    CHECK_OK(report_box(&r, "ada", 1, true, false));
    r.time_ms += USER_LEFT_MS - 1;
    CHECK_OK(rig_set(&r, "ada", "k", "w"));
    CHECK(!should_end(&r));
    r.time_ms += 1;
    CHECK_OK(user_remove(&r, "ada", true, false));
    rig_close(&r);
}

static void the_old_name_of_a_renamed_account_stays(void)
{
    for (uint64_t heir = 0; heir < 2; heir++) {
        bool end;
        struct owner_row row = {.left_ms = 1, .home.account = ACCOUNT_ENDED};
        renames_put(&row.home.renames, &(struct rename){{{7}}, .ended_ms = 1, .heir = heir});
        CHECK_OK(user_should_end(NULL, &row, 2 * USER_LEFT_MS, &end));
        CHECK_EQ(end, heir == 0);
    }
}

/* The user database does not know the user, so the deletions are held (visit.c). */
static void held_mail_ends_after_a_month_only_if_its_feed_still_reports(void)
{
    struct rig r;
    stand(&r, 2);
    CHECK_OK(report_box(&r, "ada", 1, true, true));
    ticks_until_done(&r);
    r.time_ms += USER_LEFT_MS;
    CHECK_OK(lease_at(&r, "ada", "bj", "beijing"));
    CHECK(!should_end(&r)); /* the store has one mailbox */
    CHECK_OK(report_box(&r, "ada", 2, true, true));
    ticks_until_done(&r);
    r.time_ms += USER_LEFT_MS;
    CHECK_EQ(user_remove(&r, "ada", true, false), STATUS_CONFLICT); /* its feed is silent */
    CHECK_OK(lease_at(&r, "ada", "bj", "beijing"));
    CHECK(should_end(&r));
    CHECK_OK(user_remove(&r, "ada", true, false));
    ticks_until_done(&r);
    CHECK_EQ(messages(&r), 0);
    rig_check_digest(&r);
    rig_close(&r);
}

static void a_renamed_user_keeps_mail_and_entries(void)
{
    struct rig r;
    stand(&r, 2);
    owner_at(&r, "bo", "beijing");
    CHECK_EQ(user_rename(&r, "ada", "bo"), STATUS_CONFLICT);
    CHECK_EQ(user_rename(&r, "cy", "dan"), STATUS_NOT_FOUND);
    CHECK_EQ(user_rename(&r, "ada", "queue/mx1"), STATUS_INVALID);
    CHECK_OK(user_rename(&r, "ada", "eve"));
    CHECK_OK(user_rename(&r, "ada", "eve")); /* said twice */
    CHECK_EQ(report_box(&r, "ada", 1, false, false), STATUS_MOVED);
    CHECK_OK(report_box(&r, "eve", 1, false, false));
    CHECK_OK(get_entry(&r, "eve"));
    CHECK_EQ(messages(&r), 2);
    CHECK_OK(user_remove(&r, "eve", false, false));
    CHECK_EQ(user_rename(&r, "bo", "fay"), STATUS_BUSY); /* a job names users */
    rig_check_digest(&r);
    rig_close(&r);
}

static enum status check_as(struct rig *r, const char *user, uint64_t cluster, uint64_t term)
{
    Mq__UserFence fence = MQ__USER_FENCE__INIT;
    RIG_COMMAND(c, USER_CHECK, user_check, Mq__UserCheck, MQ__USER_CHECK__INIT);
    fence.cluster = cluster;
    fence.term = term;
    c_user_check.user = (char *)(uintptr_t)user;
    c_user_check.fence = &fence;
    return rig_run(r, &c);
}

static void a_shard_that_has_answered_a_leader_refuses_the_former_ones(void)
{
    struct rig r;
    Mq__UserFence old = MQ__USER_FENCE__INIT;
    RIG_COMMAND(c, USER_REMOVE, user_remove, Mq__UserRemove, MQ__USER_REMOVE__INIT);
    c_user_remove.user = (char *)(uintptr_t) "ada";
    c_user_remove.fence = &old;
    old.cluster = 7;
    old.term = 4;
    stand(&r, 1);
    CHECK_OK(check_as(&r, "bo", 7, 5));
    CHECK_EQ(r.result->user->state, MQ__RESULT_USER__STATE__ABSENT);
    CHECK_REFUSED(&r, rig_run(&r, &c), REFUSAL_USER_FENCED);
    CHECK_OK(check_as(&r, "ada", 7, 5));
    CHECK_EQ(r.result->user->state, MQ__RESULT_USER__STATE__PRESENT);
    CHECK(r.result->user->entries);
    old.term = 6;
    CHECK_OK(rig_run(&r, &c));
    CHECK_REFUSED(&r, check_as(&r, "ada", 7, 5), REFUSAL_USER_FENCED);
    CHECK_OK(check_as(&r, "ada", 8, 2)); /* a restored cluster, whose directory is older */
    CHECK_EQ(r.result->user->state, MQ__RESULT_USER__STATE__GOING);
    rig_check_digest(&r);
    rig_close(&r);
}

static void a_user_who_arrives_without_a_site_gets_no_home_by_a_guess(void)
{
    struct rig r;
    RIG_COMMAND(c, OWNER, owner, Mq__Owner, MQ__OWNER__INIT);
    c_owner.user = (char *)(uintptr_t) "ada";
    c_owner.generation = 1;
    c_owner.arrives = true;
    rig_open(&r, 1);
    CHECK_OK(rig_run(&r, &c));
    owner_at(&r, "ada", "beijing"); /* the assignment is repeated */
    CHECK_OK(lease_at(&r, "ada", "bj", "beijing"));
    CHECK_OK(report_box(&r, "ada", 1, false, false));
    CHECK_EQ(homes(&r), 0);
    rig_close(&r);
}

static void a_shard_lists_its_users_in_a_range_of_names(void)
{
    static const char *const names[] = {"a", "b", "bo", "bob"};
    struct rig r;
    enum status s;
    rig_open(&r, 1);
    for (size_t i = 0; i < 4; i++) {
        owner_at(&r, names[i], "beijing");
    }
    rig_commit(&r);
    RIG_QUERY(q, USERS, users, Mq__QueryUsers, MQ__QUERY_USERS__INIT);
    q_users.after = (char *)(uintptr_t) "a";
    q_users.until = (char *)(uintptr_t) "bo";
    q_users.limit = 2;
    Mq__QueryResult *found = rig_query(&r, &q, &s);
    CHECK_EQ(found->n_users, 2);
    CHECK_STR_EQ(found->users[1]->name, "bo");
    CHECK(!found->more);
    mq__query_result__free_unpacked(found, NULL);
    rig_close(&r);
}

CHECK_MAIN
{
    RUN(a_user_moves_only_if_the_feeds_can_report_all_again);
    RUN(a_removed_user_is_gone_with_all_mail_and_entries);
    RUN(a_user_without_mail_ends_after_a_month);
    RUN(the_old_name_of_a_renamed_account_stays);
    RUN(held_mail_ends_after_a_month_only_if_its_feed_still_reports);
    RUN(a_renamed_user_keeps_mail_and_entries);
    RUN(a_shard_that_has_answered_a_leader_refuses_the_former_ones);
    RUN(a_user_who_arrives_without_a_site_gets_no_home_by_a_guess);
    RUN(a_shard_lists_its_users_in_a_range_of_names);
}
