/* Which losses are an accident, and which may be the work of a client. Each row is one look. */
#include "mailhost/mailbox/accident.h"

#include "tests/lib/check.h"

#define BOXES_MAX 4
/* The mailbox has got `came` messages, after `used` UIDs. */
#define BOX(is_inbox, before, after, used, came)                                                \
    {                                                                                           \
        .had = before, .has = after, .had_uidnext = (used) + 1, .uidnext = (used) + 1 + (came), \
        .inbox = is_inbox                                                                       \
    }
#define INBOX(had, has, came)  BOX(true, had, has, had, came)
#define FOLDER(had, has, came) BOX(false, had, has, had, came)
#define GONE(before)                \
    {                               \
        .had = before, .gone = true \
    }

#define NONE      ACCIDENT_NONE
#define WENT_BACK ACCIDENT_WENT_BACK
#define LAYOUT    ACCIDENT_LAYOUT
#define EMPTIED   ACCIDENT_EMPTIED

static const struct story {
    const char *what;
    struct accident_box boxes[BOXES_MAX];
    enum accident found[3]; /* with the client unknown, absent, and at work */
} stories[] = {
    {"nothing happens", {INBOX(500, 500, 0)}, {NONE, NONE, NONE}},
    {"all mail is gone", {INBOX(300, 0, 0), FOLDER(20, 0, 0)}, {NONE, EMPTIED, NONE}},
    {"all old mail is gone, and new mail has come", {INBOX(300, 2, 2)}, {NONE, EMPTIED, NONE}},
    {"all is gone after a failover", {BOX(true, 300, 0, 100300, 0)}, {NONE, EMPTIED, NONE}},
    {"300 were left of 700, and are gone", {BOX(true, 300, 0, 700, 0)}, {NONE, EMPTIED, NONE}},
    {"ten messages are all", {INBOX(10, 0, 0)}, {NONE, EMPTIED, NONE}},
    {"nine messages are too few", {INBOX(9, 0, 0)}, {NONE, NONE, NONE}},
    {"one message is left", {INBOX(9000, 1, 0)}, {NONE, NONE, NONE}},
    {"a folder is left", {INBOX(300, 0, 0), FOLDER(1, 1, 0)}, {NONE, NONE, NONE}},
    {"all mail is moved", {INBOX(300, 0, 0), FOLDER(0, 300, 300)}, {NONE, NONE, NONE}},
    {"Trash expires", {INBOX(0, 0, 0), FOLDER(300, 0, 0)}, {NONE, NONE, NONE}},
    {"a takeover skips UIDs", {INBOX(300, 300, 100000)}, {NONE, NONE, NONE}},
    {"one large folder is gone", {INBOX(1, 1, 0), GONE(9000)}, {NONE, NONE, NONE}},
    {"two of three folders are gone",
     {INBOX(5, 5, 0), GONE(1), GONE(1), FOLDER(7, 7, 0)},
     {LAYOUT, LAYOUT, NONE}},
    {"two of four folders are gone",
     {FOLDER(5, 5, 0), GONE(1), GONE(1), FOLDER(7, 7, 0)},
     {NONE, NONE, NONE}},
    {"empty folders are gone", {INBOX(5, 5, 0), GONE(0), GONE(0)}, {NONE, NONE, NONE}},
    {"a snapshot lacks one message", {INBOX(60, 59, -1)}, {WENT_BACK, WENT_BACK, WENT_BACK}},
};

static void only_what_no_client_has_done_is_an_accident(void)
{
    for (const struct story *s = stories; s < stories + sizeof(stories) / sizeof(*s); s++) {
        struct accident_sums sums = {0};
        for (unsigned i = 0; i < BOXES_MAX; i++) {
            accident_count(&sums, &s->boxes[i]);
        }
        for (enum accident_client c = CLIENT_UNKNOWN; c <= CLIENT_AT_WORK; c++) {
            CHECK_STR_EQ(accident_judge(&sums, c) == s->found[c] ? "" : s->what, "");
        }
    }
}

CHECK_MAIN
{
    RUN(only_what_no_client_has_done_is_an_accident);
}
