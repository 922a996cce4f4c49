/* When a silent user becomes a problem, what it says, and when it is none any more. */
#include "mailhost/mailbox/stuck.h"

#include "tests/lib/check.h"

#define AFTER_MS 60000u

static uv_loop_t loop;
static struct problems problems;
static struct stuck stuck;
static struct feed_user *user;

static void begin(void)
{
    memset(&problems, 0, sizeof(problems));
    CHECK_EQ(uv_loop_init(&loop), 0);
    stuck_init(&stuck, &loop, AFTER_MS, &problems);
    user = calloc(1, sizeof(*user) + 5);
    memcpy(user->name, "anna", 5);
}

static void end(void)
{
    stuck_over(&stuck, user);
    free(user);
    CHECK_EQ(uv_loop_close(&loop), 0);
}

static void a_short_silence_is_no_problem(void)
{
    begin();
    stuck_silent(&stuck, user, AFTER_MS / 2);
    CHECK_EQ(problems.n, 0u);
    CHECK(!stuck_named(user));
    end();
}

static void a_long_one_is_and_ends_with_an_answer(void)
{
    begin();
    stuck_silent(&stuck, user, AFTER_MS + 1);
    CHECK(stuck_named(user));
    const struct problem *t = problem_find(&problems, PROBLEM_USER_STUCK, "anna");
    CHECK(t != NULL);
    CHECK_EQ(t->cause, CAUSE_NONE);
    CHECK_EQ(t->numbers[0], AFTER_MS + 1);
    stuck_over(&stuck, user);
    CHECK_EQ(problems.n, 0u);
    CHECK(user->stuck == NULL);
    end();
}

static void the_silence_of_visits_in_a_row_adds_up(void)
{
    begin();
    stuck_silent(&stuck, user, AFTER_MS / 2);
    user->stuck->since_ms -= AFTER_MS / 2 + 1; /* half a minute later */
    stuck_silent(&stuck, user, AFTER_MS / 2);
    CHECK(stuck_named(user));
    end();
}

static void a_known_holder_is_named_with_pid_age_and_command(void)
{
    begin();
    stuck_silent(&stuck, user, AFTER_MS / 2);
    struct user_stuck *x = user->stuck;
    x->known = true;
    x->holder = (struct lock_holder){.pid = 4711, .age_s = 300, .command = "dovecot/imap anna"};
    x->since_ms = uv_now(&loop) - AFTER_MS;
    stuck_silent(&stuck, user, AFTER_MS);
    const struct problem *t = problem_find(&problems, PROBLEM_USER_STUCK, "anna");
    CHECK(t != NULL && t->cause == CAUSE_LOCKED);
    CHECK_EQ(t->numbers[1], 4711);
    CHECK_EQ(t->numbers[2], 300000);
    CHECK_STR_EQ(t->names[0], "dovecot/imap anna");
    snprintf(x->holder.host, sizeof(x->holder.host), "mail2");
    snprintf(x->holder.file, sizeof(x->holder.file), "/m/dovecot-uidlist.lock");
    stuck_silent(&stuck, user, AFTER_MS);
    CHECK_EQ(t->cause, CAUSE_LOCKED_FAR);
    CHECK_STR_EQ(t->names[0], "mail2");
    CHECK_STR_EQ(t->names[1], "/m/dovecot-uidlist.lock");
    end();
}

/* The look itself runs on libuv's pool: nobody holds a lock here, and it says so. */
static void a_look_that_finds_nobody_changes_nothing(void)
{
    begin();
    stuck_look(&stuck, user, INT32_MAX, AFTER_MS / 2);
    CHECK(stuck.busy);
    stuck_look(&stuck, user, INT32_MAX, AFTER_MS / 2); /* one at a time */
    uv_run(&loop, UV_RUN_DEFAULT);
    CHECK(!stuck.busy);
    CHECK(user->stuck != NULL);
    CHECK(!user->stuck->known);
    end();
}

CHECK_MAIN
{
    RUN(a_short_silence_is_no_problem);
    RUN(a_long_one_is_and_ends_with_an_answer);
    RUN(the_silence_of_visits_in_a_row_adds_up);
    RUN(a_known_holder_is_named_with_pid_age_and_command);
    RUN(a_look_that_finds_nobody_changes_nothing);
}
