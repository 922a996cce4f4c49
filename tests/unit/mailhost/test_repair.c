/* What the gate does next for a user who is repaired. */
#include "mailhost/copy/repair.h"

#include "tests/lib/check.h"

#define NONE (-1)

struct box {
    const char *name;
    uint32_t uidvalidity;
    int at_home, in_copy; /* messages */
    uint64_t deleted_ms;
};

static struct repair_scan scan;

static void scan_box(const struct repair_progress *p, const struct box *b, uint8_t number)
{
    uint8_t guid[16] = {number};
    Mq__StoreCursor home = MQ__STORE_CURSOR__INIT, copy = home, *both[] = {&home, &copy};
    Mq__Mailbox m = MQ__MAILBOX__INIT;
    home.store = (char *)(uintptr_t) "home";
    copy.store = (char *)(uintptr_t) "copy";
    home.present = b->at_home != NONE;
    copy.present = b->in_copy != NONE;
    home.messages = (uint64_t)b->at_home;
    copy.messages = (uint64_t)b->in_copy;
    m.uidvalidity = home.uidvalidity = copy.uidvalidity = b->uidvalidity;
    m.guid = (ProtobufCBinaryData){sizeof(guid), guid};
    m.name = (char *)(uintptr_t)b->name;
    m.messages = (uint64_t)(b->at_home > b->in_copy ? b->at_home : b->in_copy);
    m.deleted_ms = b->deleted_ms;
    m.stores = both;
    m.n_stores = 2;
    repair_scan_mailbox(&scan, p, &m);
}

/* All actions up to the run to the copy, with the number of the mailbox in the copy. */
static const char *actions(enum repair kind, const struct box *boxes)
{
    static char text[200];
    struct repair_progress p = {.kind = kind};
    for (size_t n = 0;;) {
        scan = (struct repair_scan){.home = "home", .copy = "copy"};
        for (uint8_t i = 0; boxes[i].name != NULL; i++) {
            scan_box(&p, &boxes[i], (uint8_t)(i + 1));
        }
        enum repair_action a = repair_plan(&scan, &p);
        if (a == REPAIR_RUN) {
            snprintf(text + n, sizeof(text) - n, "run");
            return text;
        }
        if (a != REPAIR_ASK_AGAIN) {
            n += (size_t)snprintf(text + n, sizeof(text) - n, "%s %u, ",
                                  a == REPAIR_COMPARE ? "compare" : "send",
                                  scan.mailbox.source.bytes[0]);
            p.after = scan.mailbox.guid;
        }
    }
}

static void each_order_has_its_own_steps(void)
{
    const struct box boxes[] = {{"INBOX", 5, 9, 9, 0},
                                {"Work", 5, 3, 4, 0},
                                {"Late", 5, NONE, 2, 0},
                                {"Deleted", 5, NONE, 2, 1},
                                {0}};
    CHECK_STR_EQ(actions(REPAIR_NONE, boxes), "run");
    CHECK_STR_EQ(actions(REPAIR_SEED, boxes), "compare 2, run");
    CHECK_STR_EQ(actions(REPAIR_RESTORE, boxes), "send 1, send 3, compare 2, run");
}

static void the_mail_of_a_former_owner_never_comes_home(void)
{
    struct box boxes[] = {
        {"INBOX", 5, 1, NONE, 0}, {"INBOX", 4, NONE, 9, 1}, {"Work", 4, NONE, 9, 0}, {0}};
    CHECK_STR_EQ(actions(REPAIR_RESTORE, boxes), "run");
    struct repair_progress undelete = {.kind = REPAIR_RESTORE, .undelete.since_ms = 1};
    CHECK_EQ(repair_plan(&scan, &undelete), REPAIR_RUN);
    CHECK_EQ(undelete.kind, REPAIR_NONE);
    boxes[1] = (struct box){"INBOX", 6, NONE, 9, 0}; /* the copy has made it later */
    CHECK_STR_EQ(actions(REPAIR_RESTORE, boxes), "send 2, send 3, compare 2, run");
}

static void the_copy_gives_up_nothing_before_it_is_replaced(void)
{
    static const struct {
        enum repair_step step;
        struct repair_comparison found;
        enum repair_work work;
        enum repair_step next;
    } rows[] = {
        {REPAIR_MESSAGES, {.stranded = true, .gap = true}, REPAIR_LEND, REPAIR_MESSAGES},
        {REPAIR_MESSAGES, {.gap = true}, REPAIR_REFILL, REPAIR_MESSAGES},
        {REPAIR_MESSAGES, {.gap = true, .moved = true}, REPAIR_NEXT, REPAIR_MESSAGES},
        {REPAIR_TIDY, {.gap = true, .moved = true}, REPAIR_REFILL, REPAIR_TIDY},
        {REPAIR_MESSAGES, {.surplus = true}, REPAIR_NEXT, REPAIR_MESSAGES},
        {REPAIR_TIDY, {.surplus = true}, REPAIR_DROP, REPAIR_TIDY},
        {REPAIR_TIDY, {.stranded = true, .surplus = true}, REPAIR_LEND, REPAIR_MESSAGES},
    };
    scan = (struct repair_scan){0};
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        struct repair_progress p = {.kind = REPAIR_RESTORE, .step = rows[i].step};
        CHECK_EQ(repair_judge(&scan, rows[i].found, &p), rows[i].work);
        CHECK_EQ(p.step, rows[i].next);
    }
    struct repair_progress p = {.kind = REPAIR_RESTORE, .step = REPAIR_MESSAGES};
    scan = (struct repair_scan){.mailbox.guid.bytes = {1}, .unscrubbed = true};
    CHECK_EQ(repair_judge(&scan, (struct repair_comparison){.gap = true}, &p), REPAIR_SCRUB);
    CHECK(uuid_zero(&p.after));
}

CHECK_MAIN
{
    RUN(each_order_has_its_own_steps);
    RUN(the_mail_of_a_former_owner_never_comes_home);
    RUN(the_copy_gives_up_nothing_before_it_is_replaced);
}
