/* Each rule that keeps a message at the copy has a row here that fails without the rule. */
#include "mailhost/copy/prune.h"

#include "tests/lib/check.h"

#define DELETED   1000u /* the bounds */
#define GAINED    2000u
#define CHANGED   500u /* the home */
#define EARLY_UID 1u

static struct prune_seen seen;
static const struct uuid inbox = {{1}}, work = {{2}};

struct situation {
    const char *what;
    bool no_home, no_copy, in_progress, copy_leads;
    bool named; /* a run has named the folder as deleted */
    uint32_t uidvalidity, unreadable;
    uint64_t messages, held, deleted, sole, missing_ms, deleted_ms;
    uint64_t third_alone; /* messages that only a third store has */
    enum prune_work work;
    bool waits;
};

static void judge(const struct situation *x)
{
    Mq__StoreCursor home = MQ__STORE_CURSOR__INIT, copy = MQ__STORE_CURSOR__INIT;
    Mq__StoreCursor third = {.store = "third", .present = true, .sole_messages = x->third_alone};
    Mq__StoreCursor *stores[] = {&home, &copy, &third};
    Mq__Mailbox m = MQ__MAILBOX__INIT;
    struct prune_plan p = {
        .home = "beijing", .copy = "shanghai", .bounds = {DELETED, GAINED}, .home_ms = 5000};
    struct uuid guid = {{x->named ? 3 : 4}};
    prune_seen_add(&seen, &(struct deletion){.mailbox = {{3}}});
    m.guid = (ProtobufCBinaryData){sizeof(guid), guid.bytes};
    m.uidvalidity = x->uidvalidity;
    home.store = (char *)(uintptr_t)p.home;
    copy.store = (char *)(uintptr_t)p.copy;
    home.present = !x->no_home;
    home.in_progress = x->in_progress;
    home.lead = !x->copy_leads;
    copy.present = !x->no_copy;
    copy.deleted = x->deleted;
    copy.sole_messages = x->sole;
    copy.missing_ms = x->missing_ms;
    m.stores = stores;
    m.n_stores = x->third_alone > 0 ? 3 : 2;
    copy.messages = x->messages;
    home.damaged = x->unreadable;
    home.messages = x->messages + (x->missing_ms != 0);
    m.messages = home.messages + x->third_alone;
    copy.missing_ms = x->third_alone > 0 ? 1 : copy.missing_ms;
    m.held_messages = x->held;
    m.deleted_ms = x->deleted_ms;
    if (prune_judge(&p, &seen, &m) != x->work || p.waits != x->waits) {
        CHECK_STR_EQ(x->what, "");
    }
}

static void a_mailbox_is_judged_by_the_record(void)
{
    static const struct situation table[] = {
        {"equal", .messages = 5},
        {"the home cannot read what the copy lacks", .missing_ms = 1, .unreadable = 1},
        {"expunged at home", .deleted = 1, .work = PRUNE_MESSAGES},
        {"perhaps never reported", .sole = 1, .work = PRUNE_MESSAGES},
        {"the home does not lead yet", .deleted = 1, .copy_leads = true},
        {"a gain is not copied", .missing_ms = GAINED, .waits = true},
        {"a third store has stray mail", .third_alone = 2},
        {"and a gain is not copied", .third_alone = 2, .missing_ms = 1, .waits = true},
        {"a later gain is not copied", .missing_ms = GAINED + 1},
        {"a new folder is not copied", .no_copy = true, .messages = 1, .waits = true},
        {"an empty one is not", .no_copy = true},
        {"the home has not reported all gains", .in_progress = true, .waits = true},
        {"held", .held = 1, .waits = true},
        {"held where only the copy has it", .no_home = true, .held = 1, .waits = true},
        {"a folder that the home never had", .no_home = true, .sole = 3, .uidvalidity = 5},
        {"one that it never reported", .no_home = true, .named = true, .uidvalidity = 5,
         .work = PRUNE_UNREPORTED},
        {"one that it deleted as a copy", .no_home = true, .named = true, .uidvalidity = 4},
        {"a deleted folder", .no_home = true, .deleted_ms = DELETED, .work = PRUNE_FOLDER},
        {"one that was deleted later", .no_home = true, .deleted_ms = DELETED + 1},
    };
    for (size_t i = 0; i < sizeof(table) / sizeof(*table); i++) {
        judge(&table[i]);
    }
}

static bool takes(const struct uuid *mailbox, bool whole, uint32_t uid, const char *guid,
                  int64_t expunged_ms)
{
    const struct prune_plan p = {.bounds = {DELETED, GAINED}, .changed_ms = CHANGED};
    Mq__Message m = MQ__MESSAGE__INIT;
    Mq__MessageRow row = MQ__MESSAGE_ROW__INIT;
    m.uid = uid;
    m.guid = (ProtobufCBinaryData){strlen(guid), (uint8_t *)(uintptr_t)guid};
    m.internal_date = expunged_ms;
    row.message = &m;
    row.early = uid == EARLY_UID;
    row.expunged = expunged_ms != 0;
    return prune_takes(&p, &seen, mailbox, whole ? PRUNE_FOLDER : PRUNE_MESSAGES, &row);
}

static void a_deletion_after_the_bound_waits_for_its_own_gains(void)
{
    CHECK(takes(&inbox, false, 7, "a", DELETED));
    CHECK(!takes(&inbox, false, 7, "a", DELETED + 1));
    CHECK(takes(&inbox, true, 7, "a", DELETED + 1)); /* a job expunges the mail of a folder */
}

static void an_early_message_goes_only_if_the_present_home_has_offered_it(void)
{
    struct deletion d = {inbox, dsync_guid128((struct bytes){(const uint8_t *)"a", 1}), EARLY_UID};
    prune_seen_add(&seen, &d);
    CHECK(!takes(&inbox, false, EARLY_UID, "a", 0));
    prune_seen_add_offered(&seen, &d, CHANGED - 1);
    CHECK(!takes(&inbox, false, EARLY_UID, "a", 0));
    prune_seen_add_offered(&seen, &d, CHANGED);
    CHECK(takes(&inbox, false, EARLY_UID, "a", 0));

    d.mailbox = work; /* no run has named this one as expunged */
    prune_seen_add_offered(&seen, &d, CHANGED);
    CHECK(!takes(&work, false, EARLY_UID, "a", 0));
}

static void an_unreported_message_goes_only_if_a_run_has_named_it(void)
{
    struct deletion d = {.mailbox = inbox, .uid = 7};
    CHECK(uuid_parse("4706816aba3e25717850c26c9cd0d89d", &d.guid)); /* SHA-1 of abc ends so */
    CHECK(!takes(&inbox, false, 7, "abc", 0));
    prune_seen_add(&seen, &d);
    CHECK(takes(&inbox, false, 7, "abc", 0));
    CHECK(takes(&inbox, false, 7, "4706816aba3e25717850c26c9cd0d89d", 0));
    CHECK(!takes(&inbox, false, 7, "delivered at the copy", 0));
    CHECK(!takes(&inbox, false, 8, "abc", 0));
    CHECK(!takes(&work, false, 7, "abc", 0));

    /* The home has deleted the whole folder. */
    d.mailbox = work;
    prune_seen_add_offered(&seen, &d, CHANGED - 1); /* no run can offer it again */
    CHECK(!takes(&work, true, 7, "abc", 0));
    prune_seen_add(&seen, &(struct deletion){.mailbox = work});
    CHECK(takes(&work, true, 7, "abc", 0));
    CHECK(!takes(&work, false, 7, "abc", 0));
    CHECK(!takes(&work, true, 8, "delivered at the copy", 0));
    prune_seen_deinit(&seen);
}

static void a_set_of_uids_has_ranges_and_an_end(void)
{
    static struct uid_set s;
    static const uint32_t uids[] = {3, 7, 8, 9, 4294967294u};
    for (size_t i = 0; i < sizeof(uids) / sizeof(*uids); i++) {
        CHECK(uid_set_add(&s, uids[i]));
    }
    CHECK_STR_EQ(s.text, "3,7:9,4294967294");
    memset(&s, 0, sizeof(s));
    uint32_t uid = 4000000000u;
    while (uid_set_add(&s, uid) && uid_set_add(&s, uid + 1)) {
        uid += 3;
    }
    CHECK_EQ(s.last, uid - 2);
    CHECK_EQ(strlen(s.text), s.size);
}

CHECK_MAIN
{
    RUN(a_mailbox_is_judged_by_the_record);
    RUN(a_deletion_after_the_bound_waits_for_its_own_gains);
    RUN(an_early_message_goes_only_if_the_present_home_has_offered_it);
    RUN(an_unreported_message_goes_only_if_a_run_has_named_it);
    RUN(a_set_of_uids_has_ranges_and_an_end);
}
