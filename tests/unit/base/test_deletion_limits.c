/* Which deletions are an ordinary day, and which are held. Each row is a user's day. */
#include "base/deletions.h"

#include "tests/lib/check.h"

#define BOXES_MAX 5

struct box {
    const char *name;
    uint64_t had, has;
    bool gone;
    uint64_t before; /* messages that were deleted earlier */
    uint64_t came;
};

struct story {
    const char *what;
    struct box boxes[BOXES_MAX];
    uint64_t lost_today; /* before, of 500 */
    uint64_t store_lost; /* of 100,000 */
    enum deletions_limit expected;
};

static const struct story stories[] = {
    {"nothing happens", {{"INBOX", 500, 500, false, 0, 0}}, 0, 0, DELETIONS_PASS},
    {"one message is deleted",
     {{"INBOX", 5, 4, false, 0, 0}, {"Work", 200, 200, false, 0, 0}},
     0,
     0,
     DELETIONS_PASS},
    {"old mail is filed while as much new mail comes",
     {{"INBOX", 30, 30, false, 0, 15}, {"Work", 0, 15, false, 0, 15}},
     0,
     0,
     DELETIONS_PASS},
    {"a few filed messages do not explain that all were replaced",
     {{"INBOX", 30, 30, false, 0, 30}, {"Work", 0, 15, false, 0, 15}},
     0,
     0,
     DELETIONS_REPLACED},
    {"one move does not explain both a loss and a replacement",
     {{"INBOX", 30, 30, false, 0, 15}, {"Old", 15, 0, false, 0, 0}, {"Work", 0, 15, false, 0, 15}},
     0,
     0,
     DELETIONS_REPLACED},
    {"the trash is emptied",
     {{"INBOX", 10, 10, false, 0, 0},
      {"Trash", 9000, 0, false, 0, 0},
      {"Work", 200, 200, false, 0, 0}},
     0,
     0,
     DELETIONS_PASS},
    {"junk below INBOX is emptied, and a folder in the trash goes",
     {{"INBOX/Spam", 3000, 0, false, 0, 0},
      {"Trash/old", 4000, 0, true, 0, 0},
      {"Work", 500, 500, false, 0, 0}},
     0,
     0,
     DELETIONS_PASS},
    {"POP3 fetches all",
     {{"INBOX", 3000, 0, false, 3000, 0}, {"Sent", 99, 99, false, 0, 0}},
     0,
     0,
     DELETIONS_PASS},
    {"more than POP3 fetches", {{"INBOX", 5001, 0, false, 9000, 0}}, 0, 0, DELETIONS_OF_MAILBOX},
    {"the INBOX of somebody who has all mail there",
     {{"INBOX", 3000, 0, false, 2999, 0}},
     0,
     0,
     DELETIONS_OF_MAILBOX},
    {"a script empties the INBOX of somebody who keeps mail",
     {{"INBOX", 300, 0, false, 0, 0}, {"Work", 100, 100, false, 0, 0}},
     0,
     0,
     DELETIONS_OF_MAILBOX},
    {"all is moved to the archive",
     {{"Archive", 10, 5010, false, 0, 0},
      {"INBOX", 5000, 0, false, 0, 0},
      {"Work", 200, 200, false, 0, 0}},
     0,
     0,
     DELETIONS_PASS},
    {"all is moved to the trash",
     {{"INBOX", 500, 0, false, 0, 0},
      {"Trash", 0, 500, false, 0, 0},
      {"Work", 200, 200, false, 0, 0}},
     0,
     0,
     DELETIONS_PASS},
    {"two folders are merged",
     {{"A", 60, 0, true, 0, 0}, {"B", 60, 0, true, 0, 0}, {"C", 5, 125, false, 0, 0}},
     0,
     0,
     DELETIONS_PASS},
    {"the layout is lost",
     {{"INBOX", 5, 5, false, 0, 0},
      {"Sent", 3, 0, true, 0, 0},
      {"Work", 4, 0, true, 0, 0},
      {"Trash", 0, 0, true, 0, 0}},
     0,
     0,
     DELETIONS_OF_FOLDERS},
    {"one small folder of two goes",
     {{"INBOX", 5, 5, false, 0, 0}, {"Sent", 3, 3, false, 0, 0}, {"Work", 4, 0, true, 0, 0}},
     0,
     0,
     DELETIONS_PASS},
    {"empty folders go",
     {{"INBOX", 5, 5, false, 0, 0},
      {"A", 0, 0, true, 0, 0},
      {"B", 0, 0, true, 0, 0},
      {"C", 0, 0, true, 0, 0}},
     0,
     0,
     DELETIONS_PASS},
    {"half of a large mailbox",
     {{"Work", 102, 51, false, 0, 0}, {"Sent", 9000, 9000, false, 0, 0}},
     0,
     0,
     DELETIONS_OF_MAILBOX},
    {"less than half of it",
     {{"Work", 102, 52, false, 0, 0}, {"Sent", 9000, 9000, false, 0, 0}},
     0,
     0,
     DELETIONS_PASS},
    {"a fifth of the user", {{"Work", 500, 400, false, 0, 0}}, 0, 0, DELETIONS_OF_USER},
    {"less than a fifth", {{"Work", 500, 401, false, 0, 0}}, 0, 0, DELETIONS_PASS},
    {"a fifth in small steps", {{"Work", 410, 400, false, 0, 0}}, 90, 0, DELETIONS_OF_USER},
    {"a thousand of many", {{"Work", 100000, 99000, false, 0, 0}}, 0, 0, DELETIONS_OF_USER},
    {"many users lose some", {{"Work", 1000, 990, false, 0, 0}}, 0, 1990, DELETIONS_OF_STORE},
    {"a script encrypts all mail",
     {{"INBOX", 4, 4, false, 0, 4}, {"Sent", 3, 3, false, 0, 3}, {"Work", 5, 5, false, 0, 5}},
     0,
     0,
     DELETIONS_REPLACED},
    {"it has got so far",
     {{"INBOX", 400, 400, false, 0, 0}, {"Work", 100, 100, false, 0, 100}},
     0,
     0,
     DELETIONS_REPLACED},
    {"a mailbox that keeps the last hundred alerts",
     {{"Alerts", 100, 100, false, 900, 29}, {"Work", 50, 50, false, 0, 0}},
     0,
     0,
     DELETIONS_PASS},
    {"drafts are saved again",
     {{"Drafts", 9, 9, false, 0, 9}, {"Sent", 0, 0, false, 0, 0}},
     0,
     0,
     DELETIONS_PASS},
    {"POP3 fetches, and as much comes",
     {{"INBOX", 300, 300, false, 3000, 300}},
     0,
     0,
     DELETIONS_PASS},
    {"much new mail comes",
     {{"INBOX", 20, 500, false, 0, 480}, {"Work", 5, 5, false, 0, 0}},
     0,
     0,
     DELETIONS_PASS},
    {"one that loses little meanwhile",
     {{"Work", 1000, 991, false, 0, 0}},
     0,
     1991,
     DELETIONS_PASS},
};

static void an_ordinary_day_holds_nobody_and_an_accident_is_held(void)
{
    for (size_t i = 0; i < sizeof(stories) / sizeof(stories[0]); i++) {
        const struct story *s = &stories[i];
        struct deletions d;
        struct deletions_day day = {
            .since_ms = s->lost_today > 0 ? 1 : 0, .had = 500, .lost = s->lost_today};
        struct deletions_day store = {.since_ms = 1, .had = 100000, .lost = s->store_lost};
        deletions_init(&d, &day);
        for (unsigned k = 0; k < BOXES_MAX && s->boxes[k].name != NULL; k++) {
            const struct box *b = &s->boxes[k];
            deletions_count(&d, &(struct deletions_box){.use = deletions_use(b->name),
                                                        .ever = b->before + b->had,
                                                        .came = b->came,
                                                        .had = b->had,
                                                        .has = b->has,
                                                        .gone = b->gone});
        }
        enum deletions_limit got = deletions_judge(&d, &store);
        if (got != s->expected) {
            printf("%s: %d\n", s->what, got);
        }
        CHECK_EQ(got, s->expected);
    }
}

static void a_day_ends_after_24_hours(void)
{
    struct deletions_day day = {0};
    deletions_note(&day, 1000, 500, 0);
    CHECK_EQ(day.since_ms, 0);
    deletions_note(&day, 1000, 500, 60);
    deletions_note(&day, DELETIONS_DAY_MS, 440, 30);
    CHECK_EQ(day.lost, 90);
    CHECK_EQ(day.had, 500);
    deletions_note(&day, 1000 + DELETIONS_DAY_MS, 410, 10);
    CHECK_EQ(day.lost, 10);
    CHECK_EQ(day.had, 410);
}

static void trash_is_known_by_common_names(void)
{
    CHECK_EQ(deletions_use("INBOX"), MAILBOX_INBOX);
    CHECK_EQ(deletions_use("inbox/Work"), MAILBOX_KEEPS);
    CHECK_EQ(deletions_use("INBOX/trash"), MAILBOX_TRASH);
    CHECK_EQ(deletions_use("Gel\u00f6schte Elemente/2024"), MAILBOX_TRASH);
    CHECK_EQ(deletions_use("Trashcan"), MAILBOX_KEEPS);
    CHECK_EQ(deletions_use(""), MAILBOX_KEEPS);
}

static struct deletions after(struct deletions_box box)
{
    struct deletions d;
    deletions_init(&d, &(struct deletions_day){.since_ms = 1, .had = 5000, .lost = box.lost_today});
    deletions_count(&d, &box);
    return d;
}

static void half_of_a_mailbox_may_go_in_two_looks(void)
{
    const struct deletions_day store = {0};
    struct deletions first = after((struct deletions_box){.had = 120, .has = 80});
    struct deletions second = after((struct deletions_box){.had = 80, .has = 40, .lost_today = 40});
    CHECK_EQ(deletions_judge(&first, &store), DELETIONS_PASS);
    CHECK_EQ(deletions_judge(&second, &store), DELETIONS_OF_MAILBOX);
}

static void a_uidnext_that_falls_holds_even_one_message(void)
{
    const struct deletions_day store = {0};
    struct deletions d = after((struct deletions_box){.had = 80, .has = 79, .went_back = true});
    CHECK_EQ(deletions_judge(&d, &store), DELETIONS_WENT_BACK);
}

CHECK_MAIN
{
    RUN(a_uidnext_that_falls_holds_even_one_message);
    RUN(half_of_a_mailbox_may_go_in_two_looks);
    RUN(an_ordinary_day_holds_nobody_and_an_accident_is_held);
    RUN(a_day_ends_after_24_hours);
    RUN(trash_is_known_by_common_names);
}
