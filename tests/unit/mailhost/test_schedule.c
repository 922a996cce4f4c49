/* The copier's decisions, with a clock that the tests move. */
#include "mailhost/copy/schedule.h"

#include "base/cluster_settings.h"
#include "tests/lib/check.h"

#define LANES 4u
#define USERS 6u

static struct schedule s;
static struct copy_user users[USERS], *const anna = &users[0], *const li = &users[1];
static struct run runs[USERS];
static uint64_t now_ms;

static void pass(uint64_t ms)
{
    now_ms += ms;
    schedule_tick(&s, now_ms);
}

/* NULL: no run may begin. */
static struct copy_user *next_run(void)
{
    struct run r;
    struct copy_user *u =
        schedule_has_run(&s, LANES) ? schedule_next_run(&s, LANES, now_ms, &r) : NULL;
    if (u != NULL) {
        runs[u - users] = r;
    }
    return u;
}

static struct schedule_step end_run(struct copy_user *u, enum mail_end end, bool began)
{
    struct buffer state = {0};
    struct run *r = &runs[u - users];
    CHECK_OK(buffer_append(&state, "state", 5));
    r->end = end;
    r->began = began;
    struct schedule_step step = schedule_ended(&s, u, r, &state, now_ms);
    buffer_deinit(&state);
    return step;
}

static void mark(struct copy_user *u, enum copy_reason why)
{
    schedule_mark(&s, u, why, now_ms);
}

static struct schedule_step check(struct copy_user *u, struct copy_facts f)
{
    f.began_ms = now_ms;
    f.record_ms = 7000000 + now_ms;
    return schedule_checked(&s, u, &f, now_ms);
}

/* Passes time until this user's check is due. Returns how long that took. */
static uint64_t until_check(struct copy_user *u)
{
    uint64_t from_ms = now_ms;
    pass(u->check_ms > now_ms ? u->check_ms - now_ms : 0);
    while (u->check_ms != 0) {
        CHECK(schedule_next_check(&s, now_ms) != NULL);
    }
    return now_ms - from_ms;
}

static void forget_all(void)
{
    for (unsigned i = 0; i < USERS; i++) {
        schedule_forget(&users[i]);
    }
}

/* Anna and Li have had their first runs. */
static void begin(void)
{
    forget_all();
    memset(users, 0, sizeof(users));
    schedule_init(&s);
    now_ms = 100000;
    for (struct copy_user *u = anna; u <= li; u++) {
        mark(u, COPY_UNKNOWN);
        CHECK(next_run() == u && runs[u - users].probes == (u == anna));
        schedule_apart(&s, u);
        end_run(u, MAIL_END_DONE, true);
    }
    until_check(li);
    check(anna, (struct copy_facts){0});
    check(li, (struct copy_facts){0});
}

/* ---- runs ---- */

static void changes_during_a_run_lead_to_one_more(void)
{
    begin();
    mark(anna, COPY_CHANGED);
    CHECK(next_run() == anna);
    mark(anna, COPY_CHANGED);
    mark(anna, COPY_CHANGED);
    CHECK(next_run() == NULL);
    end_run(anna, MAIL_END_DONE, true);
    CHECK(next_run() == anna);
    end_run(anna, MAIL_END_DONE, true);
    CHECK(next_run() == NULL);
}

static void check_that_a_problem_waits_for_a_visit(enum mail_end end)
{
    begin();
    mark(anna, COPY_CHANGED);
    for (unsigned i = 0; i <= SCHEDULE_PROBLEM_FAILURES; i++) {
        bool looked = i == SCHEDULE_PROBLEM_FAILURES;
        if (looked) {
            schedule_looked(&s, anna, now_ms, false, now_ms);
        }
        CHECK(next_run() == anna);
        struct schedule_step step = end_run(anna, end, false);
        CHECK_EQ(step.problem, looked ? PROBLEM_BEGINS : PROBLEM_STAYS);
        CHECK_EQ(step.look, !looked);
        pass(SCHEDULE_PATIENCE_MAX_MS);
    }
}

static void a_deleted_or_new_user_is_a_problem_only_after_a_visit(void)
{
    check_that_a_problem_waits_for_a_visit(MAIL_END_NO_USER);
    check_that_a_problem_waits_for_a_visit(MAIL_END_NO_HOME);
}

static void the_other_store_gets_time_to_become_the_home_of_a_new_user(void)
{
    begin();
    mark(anna, COPY_CHANGED);
    uint64_t settled_ms = now_ms + SCHEDULE_SETTLE_MS;
    for (bool settled = false; !settled; pass(anna->due_ms - now_ms)) {
        CHECK(next_run() == anna);
        settled = now_ms >= settled_ms;
        CHECK_EQ(end_run(anna, MAIL_END_NO_HOME, false).problem,
                 settled ? PROBLEM_BEGINS : PROBLEM_STAYS);
        schedule_looked(&s, anna, now_ms, false, now_ms);
    }
}

static void long_runs_take_a_quarter_of_the_lanes(void)
{
    struct run r;
    begin();
    for (unsigned i = 2; i < USERS; i++) {
        mark(&users[i], COPY_UNKNOWN);
        CHECK_EQ(schedule_has_run(&s, 15), i < 5);
        CHECK(schedule_next_run(&s, 16, now_ms, &r) == &users[i]);
    }
    mark(anna, COPY_CHANGED);
    CHECK(schedule_next_run(&s, 15, now_ms, &r) == anna && !r.is_long);
}

static void a_user_counts_as_copied_only_while_no_change_waits(void)
{
    struct copy_user *bo = &users[2];
    begin();
    CHECK(schedule_is_copied(anna) && !schedule_is_copied(bo));
    schedule_resumed(&s, bo, now_ms);
    CHECK(schedule_is_copied(bo) && next_run() == NULL && bo->check_ms != 0);
    mark(anna, COPY_CHANGED);
    CHECK(!schedule_is_copied(anna) && next_run() == anna && !schedule_is_copied(anna));
    end_run(anna, MAIL_END_FAILED, true);
    CHECK(!schedule_is_copied(anna));
}

static void flags_wait_and_new_mail_goes_first(void)
{
    begin();
    mark(anna, COPY_FLAGS);
    pass(SCHEDULE_FLAGS_MS - 1);
    mark(anna, COPY_FLAGS);
    CHECK(next_run() == NULL);
    pass(1);
    mark(li, COPY_CHANGED);
    CHECK(next_run() == li);
    CHECK(next_run() == anna);
    end_run(anna, MAIL_END_DONE, true);
    mark(anna, COPY_FLAGS);
    mark(anna, COPY_CHANGED);
    CHECK(next_run() == anna);
}

static void first_copies_have_one_lane_and_never_all(void)
{
    begin();
    for (unsigned i = 2; i < USERS; i++) {
        mark(&users[i], COPY_UNKNOWN);
    }
    users[5].important = true;
    mark(&users[5], COPY_CHANGED);
    mark(anna, COPY_CHANGED);
    CHECK(next_run() == &users[5]);
    CHECK(next_run() == anna);
    end_run(anna, MAIL_END_DONE, true);
    CHECK(next_run() == &users[2] && next_run() == &users[3] && next_run() == NULL);
    mark(li, COPY_CHANGED);
    CHECK(next_run() == li);
}

static void a_user_rests_after_a_long_run(void)
{
    begin();
    mark(anna, COPY_CHANGED);
    CHECK(next_run() == anna);
    pass(SCHEDULE_SHORT_MS + 100);
    end_run(anna, MAIL_END_DONE, true);
    mark(anna, COPY_CHANGED);
    pass(100 * SCHEDULE_REST - 1);
    CHECK(next_run() == NULL);
    pass(1);
    CHECK(next_run() == anna);
}

static void new_mail_shortens_the_pause_after_failures(void)
{
    begin();
    mark(anna, COPY_CHANGED);
    for (unsigned i = 1; i <= 8; i++) {
        pass(SCHEDULE_PATIENCE_MAX_MS);
        CHECK(next_run() == anna);
        CHECK_EQ(end_run(anna, MAIL_END_LOST, false).problem,
                 i < SCHEDULE_PROBLEM_FAILURES ? PROBLEM_STAYS : PROBLEM_BEGINS);
    }
    mark(anna, COPY_FLAGS);
    pass(SCHEDULE_PATIENCE_MAIL_MS);
    CHECK(next_run() == NULL);
    mark(anna, COPY_CHANGED);
    CHECK(next_run() == anna);
    CHECK_EQ(end_run(anna, MAIL_END_DONE, true).problem, PROBLEM_ENDS);
}

static void only_a_run_that_has_begun_spoils_the_state(void)
{
    begin();
    mark(anna, COPY_CHANGED);
    mark(li, COPY_CHANGED);
    CHECK(next_run() == anna && next_run() == li);
    end_run(anna, MAIL_END_FAILED, false);
    end_run(li, MAIL_END_FAILED, true);
    CHECK(anna->dsync.size > 0 && li->dsync.size == 0);
}

static void a_user_who_is_forgotten_during_a_run_gets_no_other(void)
{
    begin();
    mark(anna, COPY_CHANGED);
    CHECK(next_run() == anna);
    schedule_forget(anna);
    end_run(anna, MAIL_END_FAILED, true);
    pass(SCHEDULE_PATIENCE_MAX_MS);
    CHECK(next_run() == NULL && s.runs == 0);
}

/* ---- checks ---- */

static void the_record_and_not_a_run_says_whether_mail_is_copied(void)
{
    const struct copy_facts lacks = {.lacks = true};
    begin();
    check(anna, lacks); /* the copy has had no time to report */
    CHECK(next_run() == NULL);
    CHECK_EQ(until_check(anna), SCHEDULE_SETTLE_MS - SCHEDULE_REPORT_MS);
    CHECK_EQ(check(anna, lacks).problem, PROBLEM_ENDS);
    CHECK(next_run() == anna && anna->dsync.size == 0);
    end_run(anna, MAIL_END_DONE, true);
    CHECK_EQ(until_check(anna), SCHEDULE_SETTLE_MS);
    struct schedule_step step = check(anna, lacks);
    CHECK(step.problem == PROBLEM_BEGINS && step.cause == MAIL_END_DONE);
    CHECK_EQ(check(anna, (struct copy_facts){0}).problem, PROBLEM_ENDS);
}

static void checks_come_in_the_order_of_their_times(void)
{
    begin();
    schedule_check_at(&s, &users[2], now_ms + 30);
    schedule_check_at(&s, li, now_ms + 10);
    schedule_check_at(&s, &users[3], now_ms + 20);
    schedule_check_at(&s, li, now_ms + 40);
    pass(30);
    CHECK(schedule_next_check(&s, now_ms) == li && schedule_next_check(&s, now_ms) == &users[3] &&
          schedule_next_check(&s, now_ms) == &users[2]);
}

/* ---- deletions ---- */

static const struct copy_facts surplus = {.surplus = true};

/* Returns the bounds that the next run must have. */
static struct prune_bounds until_due(struct copy_user *u)
{
    struct prune_bounds b;
    until_check(u);
    CHECK(check(u, surplus).look);
    b.deleted_ms = 7000000 + now_ms;
    pass(100);
    CHECK(!schedule_looked(&s, u, now_ms - 100, false, now_ms).look);
    CHECK_EQ(until_check(u), 0);
    check(u, surplus);
    b.gained_ms = 7000000 + now_ms;
    return b;
}

static void deletions_wait_for_a_visit_that_finds_no_further_loss(void)
{
    begin();
    schedule_looked(&s, anna, now_ms, true, now_ms);
    until_check(anna);
    CHECK(check(anna, surplus).look);
    CHECK(schedule_looked(&s, anna, now_ms - 1, false, now_ms).look); /* it began too early */
    pass(100);
    CHECK(schedule_looked(&s, anna, now_ms, true, now_ms).look); /* a second move */
    mark(anna, COPY_CHANGED);
    CHECK(next_run() == anna && runs[0].prune.deleted_ms == 0);
}

static void the_copy_is_asked_again_with_the_same_bounds(void)
{
    begin();
    schedule_looked(&s, anna, now_ms, true, now_ms);
    struct prune_bounds b = until_due(anna);
    CHECK(next_run() == anna);
    CHECK_MEM_EQ(&runs[0].prune, &b, sizeof(b));
    end_run(anna, MAIL_END_WAITS, true);
    mark(anna, COPY_CHANGED); /* new mail does not wait for the record */
    CHECK(next_run() == anna && runs[0].prune.deleted_ms == 0);
    end_run(anna, MAIL_END_DONE, true);
    CHECK_EQ(until_check(anna), SCHEDULE_PATIENCE_MIN_MS);
    check(anna, surplus);
    CHECK(next_run() == anna);
    CHECK_MEM_EQ(&runs[0].prune, &b, sizeof(b));
}

static void a_copy_that_cannot_keep_mail_is_named_until_it_has_followed(void)
{
    begin();
    schedule_looked(&s, anna, now_ms, true, now_ms);
    for (unsigned i = 1; i <= SCHEDULE_PROBLEM_FAILURES; i++) {
        until_due(anna);
        CHECK(next_run() == anna);
        CHECK_EQ(end_run(anna, MAIL_END_NOT_KEPT, true).problem,
                 i < SCHEDULE_PROBLEM_FAILURES ? PROBLEM_STAYS : PROBLEM_BEGINS);
    }
    CHECK_EQ(check(anna, surplus).problem, PROBLEM_STAYS);
    CHECK_EQ(check(anna, (struct copy_facts){0}).problem, PROBLEM_ENDS);
}

static void nothing_is_pruned_while_deletions_are_held_or_the_user_is_repaired(void)
{
    const struct copy_facts stops[] = {{.surplus = true, .held = true},
                                       {.surplus = true, .ordered = {.kind = REPAIR_RESTORE}}};
    for (size_t i = 0; i < sizeof(stops) / sizeof(*stops); i++) {
        begin();
        schedule_looked(&s, anna, now_ms, true, now_ms);
        until_due(anna);
        CHECK(!check(anna, stops[i]).look);
        CHECK(next_run() == anna && runs[0].prune.deleted_ms == 0);
    }
}

static void the_home_undeletes_its_own_kept_mail_before_it_asks_the_copy(void)
{
    const struct copy_facts ordered = {
        .ordered = {.kind = REPAIR_RESTORE, .ordered_ms = 5, .undelete = {.since_ms = 1}}};
    begin();
    CHECK(check(anna, ordered).undelete);
    CHECK(next_run() == anna && runs[0].repair.kind == REPAIR_NONE);
    CHECK(!check(anna, ordered).undelete);
    end_run(anna, MAIL_END_DONE, true);
    CHECK_EQ(schedule_undeleted(&s, anna, 5, false, now_ms).problem, PROBLEM_BEGINS);
    CHECK(!check(anna, ordered).undelete);
    pass(SCHEDULE_SETTLE_MS);
    CHECK(check(anna, ordered).undelete);
    schedule_undeleted(&s, anna, 5, true, now_ms);
    CHECK(!check(anna, ordered).undelete);
    CHECK(next_run() == anna && runs[0].repair.kind == REPAIR_RESTORE);
}

static void new_mail_is_copied_while_a_repair_waits_for_the_record(void)
{
    begin();
    check(anna, (struct copy_facts){.ordered = {.kind = REPAIR_RESTORE, .ordered_ms = 5}});
    mark(anna, COPY_CHANGED);
    for (unsigned i = 0; i <= SCHEDULE_PROBLEM_FAILURES; i++) {
        pass(SCHEDULE_PATIENCE_MAIL_MS);
        CHECK(next_run() == anna && runs[0].repair.kind == REPAIR_RESTORE);
        end_run(anna, MAIL_END_UNSURE, false);
    }
    pass(SCHEDULE_PATIENCE_MAIL_MS);
    CHECK(next_run() == anna && runs[0].repair.kind == REPAIR_NONE);
    end_run(anna, MAIL_END_LOST, false);
    pass(SCHEDULE_PATIENCE_MAIL_MS);
    CHECK(next_run() == anna && runs[0].repair.kind == REPAIR_RESTORE);
    end_run(anna, MAIL_END_UNSURE, false);
    pass(SCHEDULE_PATIENCE_MAIL_MS);
    CHECK(next_run() == anna && runs[0].repair.kind == REPAIR_NONE);
    end_run(anna, MAIL_END_DONE, true);
    CHECK(next_run() == NULL);
    pass(SCHEDULE_PATIENCE_MAX_MS);
    CHECK(next_run() == anna && runs[0].repair.kind == REPAIR_RESTORE);
}

static void the_third_store_yields_to_the_partner_and_that_is_no_failure(void)
{
    begin();
    li->partner = anna; /* Li stands for Anna's row of the third store */
    mark(li, COPY_CHANGED);
    uint64_t since_ms = now_ms;
    CHECK(next_run() == li);
    pass(10 * SCHEDULE_YIELD_MS);
    CHECK(!schedule_must_yield(li, &runs[1], now_ms));
    mark(anna, COPY_CHANGED);
    CHECK(next_run() == anna);
    pass(10 * SCHEDULE_YIELD_MS); /* the partner's gate does not answer */
    CHECK(!schedule_must_yield(li, &runs[1], now_ms));
    anna->agreed_ms = now_ms;
    CHECK(!schedule_must_yield(li, &runs[1], now_ms + SCHEDULE_YIELD_MS - 1));
    pass(SCHEDULE_YIELD_MS);
    CHECK(schedule_must_yield(li, &runs[1], now_ms) &&
          !schedule_must_yield(anna, &runs[0], now_ms));
    runs[1].yielded = true;
    end_run(li, MAIL_END_LOST, true);
    CHECK(li->failures == 0 && li->behind_ms == since_ms && next_run() == NULL);
    end_run(anna, MAIL_END_DONE, true);
    pass(SCHEDULE_YIELD_MS);
    CHECK(next_run() == li);
    end_run(li, MAIL_END_DONE, true);
    CHECK_EQ(li->behind_ms, 0);
}

/* The record has 10 messages. */
static struct copy_facts facts_of_three(uint64_t at_home, uint64_t at_copy, uint64_t third_alone,
                                        const char *repair_store)
{
    Mq__StoreCursor stores[] = {
        {.store = "home", .present = true, .messages = at_home, .missing_ms = 1},
        {.store = "copy", .present = true, .messages = at_copy, .missing_ms = 1},
        {.store = "third", .present = true, .messages = 10, .sole_messages = third_alone}};
    Mq__Mailbox m = {.name = "INBOX",
                     .messages = 10,
                     .n_stores = 3,
                     .stores = (Mq__StoreCursor *[]){&stores[0], &stores[1], &stores[2]}};
    Mq__Home home = {.store = "home",
                     .repair = repair_store != NULL ? REPAIR_RESTORE : REPAIR_NONE,
                     .repair_store = (char *)(uintptr_t)repair_store};
    Mq__QueryResult page = {
        .applied_ms = 100000, .home = &home, .n_mailboxes = 1, .mailboxes = (Mq__Mailbox *[]){&m}};
    struct copy_facts f = {.home = "home", .copy = "copy", .third = "third", .to = COPY_PARTNER};
    schedule_take_page(&f, &page);
    return f;
}

static void a_third_store_hides_no_difference_of_the_other_two(void)
{
    struct copy_facts f = facts_of_three(10, 8, 0, NULL);
    CHECK(f.lacks && !f.strays);
    f = facts_of_three(8, 10, 0, NULL);
    CHECK(!f.lacks && f.old_strays);
    f = facts_of_three(8, 8, 2, NULL);
    CHECK(!f.lacks && !f.strays);
    f = facts_of_three(8, 8, 2, "third");
    CHECK(f.held && f.ordered.kind == REPAIR_NONE);
    f = facts_of_three(8, 8, 2, "");
    CHECK(!f.held && f.ordered.kind == REPAIR_RESTORE);
}

CHECK_MAIN
{
    RUN(new_mail_is_copied_while_a_repair_waits_for_the_record);
    RUN(the_third_store_yields_to_the_partner_and_that_is_no_failure);
    RUN(a_third_store_hides_no_difference_of_the_other_two);
    RUN(changes_during_a_run_lead_to_one_more);
    RUN(the_other_store_gets_time_to_become_the_home_of_a_new_user);
    RUN(long_runs_take_a_quarter_of_the_lanes);
    RUN(a_user_counts_as_copied_only_while_no_change_waits);
    RUN(a_deleted_or_new_user_is_a_problem_only_after_a_visit);
    RUN(flags_wait_and_new_mail_goes_first);
    RUN(first_copies_have_one_lane_and_never_all);
    RUN(a_user_rests_after_a_long_run);
    RUN(new_mail_shortens_the_pause_after_failures);
    RUN(only_a_run_that_has_begun_spoils_the_state);
    RUN(a_user_who_is_forgotten_during_a_run_gets_no_other);
    RUN(the_record_and_not_a_run_says_whether_mail_is_copied);
    RUN(checks_come_in_the_order_of_their_times);
    RUN(deletions_wait_for_a_visit_that_finds_no_further_loss);
    RUN(the_copy_is_asked_again_with_the_same_bounds);
    RUN(a_copy_that_cannot_keep_mail_is_named_until_it_has_followed);
    RUN(nothing_is_pruned_while_deletions_are_held_or_the_user_is_repaired);
    RUN(the_home_undeletes_its_own_kept_mail_before_it_asks_the_copy);
    forget_all();
}
