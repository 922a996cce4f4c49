/* Who is visited, and when, when some users fail or hang. */
#include "tests/unit/mailhost/feed_world.h"

#include <signal.h>
#include <sys/wait.h>

static void hang(const char *name, bool hangs)
{
    account(name)->hangs = hangs;
}

static void all_hang(bool do_hang)
{
    char name[] = "hang1";
    for (; name[4] <= '4'; name[4]++) {
        hang(name, do_hang);
    }
}

/* All that hang were killed once. */
static void known_to_hang(void)
{
    all_hang(true);
    for (size_t i = 2; i < ACCOUNTS; i++) {
        accounts[i].boxes[0].modseq++;
    }
    for (int i = 0; i < TURNS_MAX && feed.counters.slow < 4; i++) {
        deadline();
        turn();
    }
    CHECK(feed.counters.slow >= 4);
    TURN_UNTIL(feed.sweep.step == SWEEP_IDLE);
}

static void begin_with_hanging_users(void)
{
    add("anna", "INBOX", 1);
    for (size_t i = 2; i < ACCOUNTS; i++) {
        add(accounts[i].name, "INBOX", (unsigned)i);
    }
    begin("hang1\nhang2\nhang3\nhang4\nanna\n");
    reported();
    sweeps(1);
    known_to_hang();
}

static void users_that_hang_leave_a_slot_to_the_others(void)
{
    prepare();
    begin_with_hanging_users();
    for (int i = 0; i < 2000 && feed.running_sick < 3; i++) {
        nobody_is_patient();
        turn();
    }
    CHECK_EQ(feed.running_sick, 3u); /* all hang, and nobody else waits */
    for (unsigned i = 6; i < 9; i++) {
        struct uuid inbox = guid_of(1);
        box_of(account("anna"), "INBOX")->modseq = i;
        TURN_UNTIL(feed_user_find(user("anna"), &inbox)->cursor.modseq == i);
    }
    CHECK_EQ(feed.running_sick, 3u);
    all_hang(false);
    deadline();
    sweeps(3);
    for (size_t i = 2; i < ACCOUNTS; i++) {
        CHECK_EQ(user(accounts[i].name)->pending_since_ms, 0u);
        CHECK(!user(accounts[i].name)->apart);
    }
    end();
}

static void touch(const char *name)
{
    Mq__Touch touch = MQ__TOUCH__INIT;
    Mq__Event event = MQ__EVENT__INIT;
    touch.user = (char *)name;
    event.body_case = MQ__EVENT__BODY_TOUCH;
    event.touch = &touch;
    feed.uplink.event(&feed.uplink, &event);
}

/* No sweep comes: what happens now is the hints' doing. */
static void begin_without_sweeps(void)
{
    prepare();
    add("anna", "INBOX", 1);
    add("bo", "INBOX", 2);
    begin("anna\nbo\n");
    reported();
    TURN_UNTIL(user("bo")->clean_ms != 0);
    feed.config.sweep_interval_ms = 3600000;
    TURN_UNTIL(feed.status.interval_ms == 3600000 && feed.sweep.step == SWEEP_IDLE &&
               feed.running == 0);
    visited[0] = '\0';
}

static void a_hint_is_followed_without_a_sweep(void)
{
    begin_without_sweeps();
    box_of(account("bo"), "INBOX")->modseq = 6;
    hinted_add(&feed.hinted, user("bo"), HINT_EVENT);
    struct uuid inbox = guid_of(2);
    TURN_UNTIL(feed_user_find(user("bo"), &inbox)->cursor.modseq == 6);
    CHECK_STR_EQ(visited, "bo ");
    end();
}

static void a_hint_goes_before_the_first_visits_of_other_users(void)
{
    prepare();
    add("anna", "INBOX", 1);
    add("bo", "INBOX", 2);
    begin("hang1\nhang2\nhang3\nhang4\nanna\nbo\n");
    all_hang(true);
    TURN_UNTIL(feed.running == 3 && feed.waiting_n == 3);
    feed.sweep.dirty(&feed.sweep, user("anna")); /* as each further sweep does */
    hinted_add(&feed.hinted, user("bo"), HINT_FLAGS);
    TURN_UNTIL(user("bo")->clean_ms != 0);
    CHECK_EQ(user("anna")->state, USER_WAITING);
    all_hang(false);
    deadline();
    reported();
    end();
}

/* It need not be the first of the programs: the feed asks for Dovecot's facts after each sweep. */
static struct program *program_that_hangs(void)
{
    for (size_t i = 0; i < sizeof(programs) / sizeof(*programs); i++) {
        if (programs[i].child != NULL && programs[i].hangs) {
            return &programs[i];
        }
    }
    return NULL;
}

static void a_hint_of_a_change_that_the_visit_under_way_missed_waits_for_its_end(void)
{
    begin_without_sweeps();
    struct box *inbox = box_of(account("bo"), "INBOX");
    struct uuid guid = guid_of(2);
    inbox->behaviour = HANGS;
    inbox->modseq = 6;
    touch("bo");
    TURN_UNTIL(program_that_hangs() != NULL);
    struct program *session = program_that_hangs();
    inbox->behaviour = GOOD;
    inbox->modseq = 7;
    uint64_t looks = feed.counters.looks;
    hinted_add(&feed.hinted, user("bo"), HINT_EVENT);
    for (int i = 0; i < 3000; i++) { /* more than HINTED_REST_MS */
        turn();
    }
    CHECK_EQ(feed.counters.looks, looks);
    session->hangs = false;
    say(session,
        "* 0 EXISTS\r\n* OK [UIDVALIDITY 77] v\r\n* OK [UIDNEXT 1] n\r\n"
        "* OK [HIGHESTMODSEQ 6] h\r\n");
    session->over = true; /* it dies: the visit fails */
    TURN_UNTIL(feed_user_find(user("bo"), &guid)->cursor.modseq == 7);
    end();
}

/* Each look costs 20 ms of processor; with a limit of 10 % and half of it for hints one comes in
 * 400 ms. */
static void hints_that_find_nothing_wait_for_the_budget_and_those_of_others_with_them(void)
{
    begin_without_sweeps();
    uint64_t looks = feed.counters.looks, from = uv_now(&loop.uv);
    feed.budget.percent = 10;
    cpu_us = 10000;
    while (uv_now(&loop.uv) < from + 3000) {
        touch("anna");
        hinted_add(&feed.hinted, user("anna"), HINT_EVENT);
        turn();
    }
    CHECK(feed.counters.looks > looks);
    CHECK(feed.counters.looks - looks <= 4); /* once a second, and at once */
    CHECK_STR_EQ(visited, "");
    box_of(account("bo"), "INBOX")->modseq = 6;
    cpu_us = 100000; /* the next one is expensive */
    touch("anna");
    TURN_UNTIL(feed.counters.looks > looks + 4 ||
               !budget_repaid(&feed.budget, uv_now(&loop.uv) + 1000));
    hinted_add(&feed.hinted, user("bo"), HINT_EVENT);
    for (int i = 0; i < 100; i++) {
        turn();
    }
    CHECK_STR_EQ(visited, "");
    feed.budget.repaid_at_ms = 0; /* time passes */
    TURN_UNTIL(strcmp(visited, "bo ") == 0);
    end();
}

static void a_user_that_fails_is_not_visited_at_each_sweep(void)
{
    prepare();
    add("anna", "INBOX", 1);
    struct box *work = add("bo", "Work", 3);
    add("bo", "INBOX", 2);
    begin("anna\nbo\n");
    reported();
    work->behaviour = UNREADABLE;
    TURN_UNTIL(user("bo")->failures == 1);
    uint64_t until = feed.counters.sweeps + 4;
    visited[0] = '\0';
    TURN_UNTIL(feed.counters.sweeps >= until); /* a second's patience, 4 sweeps of 100 ms */
    CHECK_STR_EQ(visited, "");
    CHECK(user("bo")->pending_since_ms != 0);
    touch("bo"); /* a person wants it now */
    TURN_UNTIL(user("bo")->failures == 2);
    CHECK(problem(PROBLEM_USER, "bo") != NULL);
    CHECK(user("bo")->patient_until_ms > uv_now(&loop.uv) + TURN_PATIENCE_MIN_MS);
    work->behaviour = GOOD;
    sweeps(2);
    CHECK_EQ(user("bo")->failures, 0u);
    CHECK_EQ(user("bo")->patient_until_ms, 0u);
    end();
}

/* Its last visit has just failed, and it was one of many: the next one is far away. */
static void fail_for_long(const char *name)
{
    struct feed_user *u = user(name);
    for (int i = 0; i < TURNS_MAX && (u->failures == 0 || u->state == USER_RUNNING); i++) {
        deadline();
        turn();
    }
    CHECK(u->failures > 0 && u->state != USER_RUNNING);
    u->failures = 20;
    u->not_before_ms = u->patient_until_ms = uv_now(&loop.uv) + TURN_PATIENCE_MAX_MS;
}

/* Sweeps go on, and nobody's time passes. */
static void some_sweeps(void)
{
    uint64_t until = feed.counters.sweeps + 4;
    TURN_UNTIL(feed.counters.sweeps >= until);
}

static void mail_that_is_mounted_again_ends_a_users_patience(void)
{
    prepare();
    add("anna", "INBOX", 1);
    add("bo", "INBOX", 2);
    begin("anna\nbo\n");
    reported();
    TURN_UNTIL(user("bo")->clean_ms != 0);
    account("bo")->boxes[0].name = NULL;
    fail_for_long("bo");
    some_sweeps();
    CHECK_EQ(user("bo")->failures, 20u);
    CHECK(!user("bo")->apart);
    account("bo")->boxes[0].name = "INBOX";
    TURN_UNTIL(user("bo")->failures == 0);
    CHECK_EQ(user("bo")->pending_since_ms, 0u);
    end();
}

static void a_mailbox_that_can_be_read_again_ends_a_users_patience(void)
{
    prepare();
    add("anna", "INBOX", 1);
    struct box *work = add("bo", "Work", 3);
    add("bo", "INBOX", 2);
    begin("anna\nbo\n");
    reported();
    TURN_UNTIL(user("bo")->clean_ms != 0);
    work->behaviour = UNREADABLE;
    fail_for_long("bo");
    some_sweeps();
    CHECK_EQ(user("bo")->failures, 20u);
    CHECK(user("bo")->apart);
    CHECK(!user("anna")->apart); /* bo spoils nobody's listing */
    CHECK_EQ(user("anna")->failures, 0u);
    work->behaviour = GOOD;
    TURN_UNTIL(user("bo")->failures == 0);
    end();
}

static void the_end_of_the_process_that_held_a_lock_ends_a_users_patience(void)
{
    prepare();
    add("anna", "INBOX", 1);
    add("bo", "INBOX", 2);
    begin("anna\nbo\n");
    reported();
    TURN_UNTIL(user("bo")->clean_ms != 0);
    hang("bo", true);
    box_of(account("bo"), "INBOX")->modseq++;
    fail_for_long("bo");
    pid_t holder = fork();
    CHECK(holder >= 0);
    if (holder == 0) {
        pause();
    }
    CHECK(user("bo")->stuck != NULL);
    user("bo")->stuck->known = true;
    user("bo")->stuck->holder.pid = holder;
    hang("bo", false);
    some_sweeps();
    CHECK_EQ(user("bo")->failures, 20u);
    CHECK_EQ(kill(holder, SIGKILL), 0);
    CHECK_EQ(waitpid(holder, NULL, 0), holder);
    TURN_UNTIL(user("bo")->failures == 0);
    end();
}

static void a_session_that_is_silent_counts_as_slow(void)
{
    prepare();
    add("anna", "INBOX", 1);
    struct box *work = add("anna", "Work", 2);
    begin("anna\n");
    reported();
    work->behaviour = HANGS;
    work->modseq = 6;
    TURN_UNTIL(strstr(examined, "Work") != NULL);
    deadline();
    TURN_UNTIL(feed.running == 0);
    CHECK_EQ(feed.counters.slow, 1u);
    CHECK(user("anna")->apart);
    end();
}

/* Patience is for users with something wrong: after an outage of the cluster all that wait are
 * reported at once. */
static void a_cluster_that_does_not_answer_makes_nobody_sick(void)
{
    prepare();
    config.report_deadline_ms = 5;
    add("anna", "INBOX", 1);
    begin("anna\n");
    reported();
    refusal = STATUS_NO_QUORUM;
    box_of(account("anna"), "INBOX")->modseq++;
    sweeps(3);
    CHECK(feed.counters.failed > 0);
    CHECK_EQ(user("anna")->failures, 0u);
    CHECK_EQ(user("anna")->patient_until_ms, 0u);
    CHECK(user("anna")->pending_since_ms != 0);
    CHECK(uuid_zero(&user("anna")->died_at));
    refusal = OK;
    sweeps(2);
    CHECK_EQ(user("anna")->pending_since_ms, 0u);
    end();
}

static void a_dovecot_that_is_stopped_is_one_problem_and_makes_nobody_sick(void)
{
    prepare();
    add("anna", "INBOX", 1);
    begin("anna\n");
    reported();
    dovecot_down = true;
    box_of(account("anna"), "INBOX")->modseq++;
    sweeps(5);
    CHECK(problem(PROBLEM_DOVECOT, "") != NULL);
    CHECK_EQ(feed.problems.n, 1u);
    CHECK_EQ(user("anna")->failures, 0u);
    dovecot_down = false;
    sweeps(1);
    CHECK_EQ(feed.problems.n, 0u);
    reported();
    end();
}

/* At a boot, for example. */
static void a_feed_that_starts_before_dovecot_waits_for_it(void)
{
    prepare();
    add("anna", "INBOX", 1);
    add("bo", "INBOX", 2);
    dovecot_down = true;
    begin("anna\nbo\n");
    for (int i = 0; i < 5; i++) {
        feed.dovecot_again_ms = feed.dovecot_again_ms != 0; /* a second later */
        sweeps(1);
        CHECK_EQ(feed.problems.n, 1u);
    }
    CHECK(problem(PROBLEM_DOVECOT, "") != NULL);
    CHECK_EQ(user("bo")->failures, 0u);
    dovecot_down = false;
    feed.dovecot_again_ms = 1;
    sweeps(2);
    reported();
    CHECK_EQ(feed.problems.n, 0u);
    CHECK(user("bo")->clean_ms != 0);
    end();
}

static void a_user_whose_name_is_a_pattern_is_named_and_never_asked_for(void)
{
    prepare();
    add("anna", "INBOX", 1);
    begin("anna\na*\n");
    reported();
    sweeps(1);
    CHECK(roster_find(&feed.roster, "a*") == NULL);
    const struct problem *t = problem(PROBLEM_USER_NAME, "");
    CHECK(t != NULL && strcmp(t->names[0], "a*") == 0 && t->numbers[0] == 1);
    CHECK(problem(PROBLEM_USERS_MAX, "") == NULL);
    FILE *f = fopen(users_path, "w");
    CHECK(f != NULL);
    fputs("anna\n", f);
    CHECK_EQ(fclose(f), 0);
    sweeps(2);
    CHECK(problem(PROBLEM_USER_NAME, "") == NULL);
    end();
}

static void a_name_with_a_blank_is_one_name(void)
{
    const char *before = accounts[2].name;
    accounts[2].name = "john smith";
    prepare();
    add("john smith", "INBOX", 1);
    begin(" \tjohn smith \r\n#john\n");
    TURN_UNTIL(feed.counters.applied > 0 && feed.running == 0);
    CHECK_EQ(feed.roster.users_n, 1u);
    CHECK(user("john smith")->clean_ms != 0);
    CHECK(problem(PROBLEM_USER_NAME, "") == NULL);
    end();
    accounts[2].name = before;
}

static void a_name_that_no_shard_can_hold_does_not_count_as_over_the_maximum(void)
{
    prepare();
    add("anna", "INBOX", 1);
    config.users_max = 1;
    begin("j\xfcrgen\nanna\n");
    reported();
    sweeps(1);
    CHECK(problem(PROBLEM_USERS_MAX, "") == NULL);
    CHECK(problem(PROBLEM_USER_NAME, "") != NULL);
    end();
}

static void a_user_who_is_left_out_is_no_problem_whatever_the_name(void)
{
    prepare();
    add("anna", "INBOX", 1);
    config.exclude_users = (struct setting_list){.n = 2, .items = {"test-*", "a\\*"}};
    begin("test-1\na*\nanna\n");
    reported();
    sweeps(1);
    CHECK_EQ(feed.roster.users_n, 1u);
    CHECK(problem(PROBLEM_USER_NAME, "") == NULL);
    end();
}

static void what_was_wrong_with_a_user_who_is_gone_is_nobodys_problem(void)
{
    prepare();
    add("anna", "INBOX", 1);
    struct box *work = add("bo", "Work", 3);
    add("bo", "INBOX", 2);
    begin("anna\nbo\n");
    reported();
    work->behaviour = UNREADABLE;
    for (int i = 0; i < 50 && problem(PROBLEM_USER, "bo") == NULL; i++) {
        sweeps(1);
    }
    CHECK(problem(PROBLEM_USER, "bo") != NULL);
    FILE *f = fopen(users_path, "w");
    CHECK(f != NULL);
    fputs("anna\n", f);
    CHECK_EQ(fclose(f), 0);
    sweeps(3);
    CHECK(problem(PROBLEM_USER, "bo") == NULL);
    CHECK_EQ(user("bo")->pending_since_ms, 0u);
    CHECK_EQ(user("bo")->failures, 0u);
    end();
}

CHECK_MAIN
{
    RUN(a_cluster_that_does_not_answer_makes_nobody_sick);
    RUN(a_dovecot_that_is_stopped_is_one_problem_and_makes_nobody_sick);
    RUN(a_feed_that_starts_before_dovecot_waits_for_it);
    RUN(a_hint_is_followed_without_a_sweep);
    RUN(a_hint_goes_before_the_first_visits_of_other_users);
    RUN(a_hint_of_a_change_that_the_visit_under_way_missed_waits_for_its_end);
    RUN(hints_that_find_nothing_wait_for_the_budget_and_those_of_others_with_them);
    RUN(users_that_hang_leave_a_slot_to_the_others);
    RUN(a_user_whose_name_is_a_pattern_is_named_and_never_asked_for);
    RUN(a_name_with_a_blank_is_one_name);
    RUN(a_name_that_no_shard_can_hold_does_not_count_as_over_the_maximum);
    RUN(a_user_who_is_left_out_is_no_problem_whatever_the_name);
    RUN(what_was_wrong_with_a_user_who_is_gone_is_nobodys_problem);
    RUN(a_user_that_fails_is_not_visited_at_each_sweep);
    RUN(mail_that_is_mounted_again_ends_a_users_patience);
    RUN(a_mailbox_that_can_be_read_again_ends_a_users_patience);
    RUN(the_end_of_the_process_that_held_a_lock_ends_a_users_patience);
    RUN(a_session_that_is_silent_counts_as_slow);
}
