/* The list of a feed's problems. */
#include "mailhost/base/problem.h"

#include <stdio.h>
#include <string.h>

#include "tests/lib/check.h"

static void raise_user(struct problems *t, const char *user, uint64_t now_ms)
{
    problem_raise(t, PROBLEM_USER, user, now_ms, &(struct problem_facts){.numbers = {now_ms}});
}

static void a_problem_keeps_the_time_it_began_and_its_newest_parameters(void)
{
    struct problems t = {0};
    raise_user(&t, "li", 1000);
    raise_user(&t, "li", 2000);
    const struct problem *x = problem_find(&t, PROBLEM_USER, "li");
    CHECK(x != NULL && x->since_ms == 1000);
    CHECK(x != NULL && x->numbers[0] == 2000);
    CHECK_EQ(t.n, 1);
    CHECK_EQ(t.version, 1);
}

static void what_is_cleared_is_gone_and_the_others_stay_in_order(void)
{
    struct problems t = {0};
    raise_user(&t, "a", 1);
    raise_user(&t, "b", 2);
    raise_user(&t, "c", 3);
    CHECK(problem_clear(&t, PROBLEM_USER, "b"));
    CHECK(!problem_clear(&t, PROBLEM_USER, "b"));
    CHECK(!problem_clear(&t, PROBLEM_SWEEP, "a"));
    CHECK_EQ(t.n, 2);
    CHECK(strcmp(t.items[0].object, "a") == 0 && strcmp(t.items[1].object, "c") == 0);
    CHECK_EQ(t.version, 4);
}

static void a_full_list_says_that_there_are_more_until_one_goes(void)
{
    struct problems t = {0};
    char user[16];
    for (unsigned i = 0; i <= PROBLEMS_MAX; i++) {
        snprintf(user, sizeof(user), "u%u", i);
        raise_user(&t, user, i);
    }
    CHECK_EQ(t.n, PROBLEMS_MAX);
    CHECK(t.more);
    CHECK(problem_find(&t, PROBLEM_USER, user) == NULL);
    raise_user(&t, "u0", 99); /* one that is there is still renewed */
    CHECK(problem_clear(&t, PROBLEM_USER, "u0"));
    CHECK(!t.more);
    raise_user(&t, user, 100);
    CHECK(problem_find(&t, PROBLEM_USER, user) != NULL);
}

static void lost_mail_wins_a_full_list_and_each_kind_keeps_one_place(void)
{
    struct problems t = {0};
    char user[16];
    for (unsigned i = 0; i < 3 * PROBLEMS_MAX; i++) {
        snprintf(user, sizeof(user), "u%u", i);
        problem_raise(&t, i < PROBLEMS_MAX ? PROBLEM_USER : PROBLEM_INBOX_REPLACED, user, i,
                      &(struct problem_facts){0});
    }
    raise_user(&t, "late", 99);
    problem_raise(&t, PROBLEM_DOVECOT, "", 100, &(struct problem_facts){0});
    CHECK(t.n == PROBLEMS_MAX && t.more);
    CHECK_STR_EQ(t.items[0].object, "u0");
    for (unsigned i = 1; i < PROBLEMS_MAX - 1; i++) {
        CHECK_EQ(t.items[i].kind, PROBLEM_INBOX_REPLACED);
    }
    CHECK_EQ(t.items[PROBLEMS_MAX - 1].kind, PROBLEM_DOVECOT);
}

static void long_names_are_cut(void)
{
    struct problems t = {0};
    char name[PROBLEM_OBJECT_SIZE + 50];
    struct problem_facts facts = {.names = {name, name}};
    memset(name, 'o', sizeof(name) - 1);
    name[sizeof(name) - 1] = '\0';
    problem_raise(&t, PROBLEM_USER, name, 1, &facts);
    problem_raise(&t, PROBLEM_USER, name, 2, &facts);
    CHECK_EQ(t.n, 1);
    CHECK_EQ(strlen(t.items[0].object), PROBLEM_OBJECT_SIZE - 1);
    CHECK_EQ(strlen(t.items[0].names[1]), PROBLEM_NAME_SIZE - 1);
    CHECK(problem_clear(&t, PROBLEM_USER, name));
}

CHECK_MAIN
{
    RUN(a_problem_keeps_the_time_it_began_and_its_newest_parameters);
    RUN(what_is_cleared_is_gone_and_the_others_stay_in_order);
    RUN(a_full_list_says_that_there_are_more_until_one_goes);
    RUN(lost_mail_wins_a_full_list_and_each_kind_keeps_one_place);
    RUN(long_names_are_cut);
}
