/* What passes from a home to its copy. The recorded streams of tests/recorded/dsync come from real
 * Dovecots (tests/system/copies/test_deletion_filter.py). The others are written here. */
#include "mailhost/copy/deletion_filter.h"

#include "tests/lib/check.h"

#define INBOX "11111111111111111111111111111111"
#define WORK  "22222222222222222222222222222222"
#define SENT  "33333333333333333333333333333333"
#define NEW   "44444444444444444444444444444444"

#define FIELDS                                                          \
    "VERSION\tdsync\t3\t5\n"                                            \
    "Hbackup_recv\tno_backup_overwrite\n"                               \
    "Smailbox_guid\tlast_common_uid\tlast_messages_count\n"             \
    "Nname\texistence\tmailbox_guid\tuid_next\tlast_renamed_or_created" \
    "\tsubscribed\tlast_subscription_change\n"                          \
    "Dhierarchy_sep\tescape_char\tmailboxes\tdirs\tunsubscribes\n"      \
    "Bmailbox_guid\tuid_next\tmessages_count\n"                         \
    "Atype\tkey\tstream\n"                                              \
    "Ctype\tuid\tguid\n"                                                \
    "Rguid\tuid\n"                                                      \
    "Mguid\tuid\tstream\n"                                              \
    "Ferror\n"                                                          \
    ".\n"

static struct deletion_filter filter;
static struct deletion_filter_mailbox known[8];
static size_t known_n;
static struct buffer to_copy, to_home;

/* ---- a run ---- */

static void know(const char *guid, uint64_t messages, uint32_t uidnext)
{
    struct deletion_filter_mailbox *k = &known[known_n++];
    CHECK(uuid_parse(guid, &k->guid));
    k->home_messages = messages;
    k->home_uidnext = uidnext;
}

static enum status home(const char *text)
{
    buffer_clear(&to_copy);
    return deletion_filter_from_home(&filter, (const uint8_t *)text, strlen(text), &to_copy);
}

static enum status copy(const char *text)
{
    buffer_clear(&to_home);
    return deletion_filter_from_copy(&filter, (const uint8_t *)text, strlen(text), &to_home);
}

static bool passed(const char *text)
{
    return to_copy.size == strlen(text) && memcmp(to_copy.data, text, to_copy.size) == 0;
}

static bool passed_first(const char *text)
{
    return to_copy.size >= strlen(text) && memcmp(to_copy.data, text, strlen(text)) == 0;
}

/* text: what follows the nodes of the home's tree. */
static bool passed_last(const char *text)
{
    size_t n = strlen(text);
    return to_copy.size >= n && memcmp(to_copy.data + to_copy.size - n, text, n) == 0;
}

/* Both sides have greeted. states: of a run with a state, or "". */
static void begin(const char *states, bool held)
{
    deletion_filter_deinit(&filter);
    deletion_filter_init(&filter, known, known_n, held);
    CHECK_OK(copy("\n+\n" FIELDS "H\n"));
    CHECK_OK(home(FIELDS "H\t\n"));
    CHECK_OK(home(states));
    if (states[0] != '\0') {
        CHECK_OK(home(".\n"));
    }
}

/* The trees of folders. The deletion filter keeps that of the home, until the home goes on. */
static void trees(const char *at_home, const char *deletes, const char *in_copy)
{
    CHECK_OK(home(at_home));
    CHECK_OK(home(".\n"));
    CHECK_OK(home(deletes));
    CHECK(passed(""));
    CHECK_OK(copy(in_copy));
    CHECK_EQ(to_home.size, 0);
    CHECK_OK(copy(".\nD/\t%\n"));
}

/* Both sides open a mailbox: GUID, UIDNEXT and messages of each. */
static void box(const char *at_home, const char *in_copy)
{
    char line[128];
    snprintf(line, sizeof(line), "B%s\n", at_home);
    CHECK_OK(home(line));
    snprintf(line, sizeof(line), "B%s\n", in_copy);
    CHECK_OK(copy(line));
    CHECK_OK(home(".\n"));
}

/* A user with an INBOX alone. */
static void open_inbox(const char *states, bool held, const char *at_home, const char *in_copy)
{
    begin(states, held);
    trees("NINBOX\ty\t" INBOX "\t31\n", "D/\t%\n", "NINBOX\ty\t" INBOX "\t31\n");
    box(at_home, in_copy);
}

/* The run has ended, and nothing of the last piece has passed. */
static void ended(enum status status, enum deletion_filter_end end, const char *why)
{
    CHECK_EQ(status, STATUS_CONFLICT);
    CHECK_EQ(filter.end, end);
    CHECK_STR_EQ(filter.why, why);
    CHECK(passed(""));
    CHECK_EQ(home(".\n"), STATUS_CONFLICT);
    CHECK_EQ(copy(".\n"), STATUS_CONFLICT);
}

/* ---- what the home has lost ---- */

static void ten_losses_that_the_record_does_not_know_end_the_run(void)
{
    known_n = 0;
    know(INBOX, 30, 31);
    open_inbox("", false, INBOX "\t31\t21", INBOX "\t31\t30");
    CHECK_OK(home("Cs\t10\tx\n"));
    CHECK(passed("Cs\t10\tx\n"));
    open_inbox("", false, INBOX "\t31\t20", INBOX "\t31\t30");
    ended(home("Cs\t11\tx\n"), DELETION_FILTER_HOME_LOST,
          "10 messages that the record has at home are gone there, the last ones from INBOX");
    CHECK_STR_EQ(deletion_filter_goodbye(&filter, true), "X\n");
    CHECK_STR_EQ(deletion_filter_goodbye(&filter, false), "X\n");
}

static void an_empty_list_of_changes_is_judged_too(void)
{
    known_n = 0;
    know(INBOX, 30, 31);
    open_inbox("", false, INBOX "\t31\t0", INBOX "\t31\t30");
    CHECK_EQ(home(".\n"), STATUS_CONFLICT); /* without a state it deletes all */
    CHECK(passed(""));
}

static void losses_that_the_record_knows_pass(void)
{
    known_n = 0;
    know(INBOX, 0, 31); /* POP3, an emptied Trash, a large move */
    open_inbox("", false, INBOX "\t31\t0", INBOX "\t31\t30");
    CHECK_OK(home(".\n"));
    CHECK(passed(".\n"));
}

static void new_mail_does_not_hide_losses(void)
{
    known_n = 0;
    know(INBOX, 30, 31);
    open_inbox("", false, INBOX "\t131\t100", INBOX "\t31\t30"); /* 100 new, 30 lost */
    CHECK_EQ(home("Cs\t31\tx\n"), STATUS_CONFLICT);
    open_inbox("", false, INBOX "\t131\t130", INBOX "\t31\t30");
    CHECK_OK(home("Cs\t31\tx\n"));
}

static void losses_of_all_mailboxes_count_together(void)
{
    known_n = 0;
    know(INBOX, 30, 31);
    know(WORK, 30, 31);
    open_inbox("", false, INBOX "\t31\t25", INBOX "\t31\t30");
    CHECK_OK(home("Ce\t1\n.\n.\nS" INBOX "\t30\t25\n"));
    box(WORK "\t31\t26", WORK "\t31\t30");
    CHECK_OK(home("Ce\t1\n.\n.\nS" WORK "\t30\t26\n"));
    CHECK_EQ(filter.lost, 9);
    open_inbox("", false, INBOX "\t31\t25", INBOX "\t31\t30");
    CHECK_OK(home("Ce\t1\n.\n.\nS" INBOX "\t30\t25\n"));
    box(WORK "\t31\t25", WORK "\t31\t30");
    CHECK_EQ(home("Ce\t1\n"), STATUS_CONFLICT);
}

static void a_state_tells_what_earlier_runs_have_passed_on(void)
{
    known_n = 0;
    know(INBOX, 30, 31);
    know(WORK, 30, 31);
    open_inbox("S" INBOX "\t30\t30\nS" WORK "\t30\t22\n", false, INBOX "\t31\t29",
               INBOX "\t31\t30");
    CHECK_OK(home("Ce\t1\n"));
    open_inbox("S" INBOX "\t30\t30\nS" WORK "\t30\t22\n", false, INBOX "\t31\t28",
               INBOX "\t31\t30");
    CHECK_EQ(home("Ce\t1\n"), STATUS_CONFLICT);
    /* A state from before the record says nothing. */
    open_inbox("S" INBOX "\t20\t20\nS" WORK "\t10\t10\n", false, INBOX "\t31\t21",
               INBOX "\t21\t20");
    CHECK_OK(home("Ce\t1\n"));
}

static void a_mailbox_without_losses_passes_whatever_others_have_lost(void)
{
    known_n = 0;
    know(INBOX, 30, 31);
    know(WORK, 30, 31);
    open_inbox("S" INBOX "\t30\t30\nS" WORK "\t30\t0\n", false, INBOX "\t32\t31", INBOX "\t31\t30");
    CHECK_OK(home("Cs\t31\tx\n"));
}

static void a_lower_uidnext_than_in_the_record_ends_the_run(void)
{
    known_n = 0;
    know(INBOX, 30, 101); /* an old backup was restored */
    open_inbox("", false, INBOX "\t100\t99", INBOX "\t101\t30");
    ended(home("Cs\t1\tx\n"), DELETION_FILTER_HOME_LOST,
          "UIDNEXT of INBOX is 100 at home, and 101 in the record");
}

static void a_mailbox_that_the_record_does_not_know_passes_while_the_copy_has_no_mail_of_it(void)
{
    known_n = 0;
    open_inbox("", false, INBOX "\t31\t30", INBOX "\t1\t0");
    CHECK_OK(home("Cs\t1\tx\n"));
    open_inbox("", false, INBOX "\t31\t30", INBOX "\t2\t1");
    ended(home("Cs\t1\tx\n"), DELETION_FILTER_HOME_LOST,
          "the home has INBOX, and the record does not know that");
}

static void a_copy_that_lacks_messages_changes_nothing(void)
{
    known_n = 0;
    know(INBOX, 30, 31);
    open_inbox("", false, INBOX "\t31\t20", INBOX "\t31\t5");
    CHECK_EQ(home("Cs\t1\tx\n"), STATUS_CONFLICT);
}

static void only_a_copying_run_passes(void)
{
    static const char *const others[] = {"H\t\002\n" /* backup */, "H\002\t\n", "H\002\t\002\n"};
    for (size_t i = 0; i < sizeof(others) / sizeof(*others); i++) {
        deletion_filter_deinit(&filter);
        deletion_filter_init(&filter, NULL, 0, false);
        CHECK_OK(home(FIELDS));
        ended(home(others[i]), DELETION_FILTER_BROKEN,
              "the home runs another command than `doveadm sync -1`");
    }
}

static void a_run_that_brings_mail_home_may_only_read(void)
{
    deletion_filter_deinit(&filter);
    deletion_filter_init(&filter, NULL, 0, false);
    filter.way = MAIL_STRANDED;
    CHECK_OK(home(FIELDS));
    CHECK_OK(copy("\n+\n" FIELDS "H\n"));
    CHECK_OK(home("H\002\t\n"));
    CHECK_OK(copy("NWork\ty\t" WORK "\t31\n.\nD/\t%\n"));
    CHECK(to_home.size > 0);
    CHECK_OK(home(".\nD/\t%\nB" WORK "\t1\t0\n.\nRx\t1\n"));
    CHECK(passed_last(".\nD/\t%\nB" WORK "\t1\t0\n.\nRx\t1\n"));
    deletion_filter_deinit(&filter);
    deletion_filter_init(&filter, NULL, 0, false);
    filter.way = MAIL_STRANDED;
    CHECK_OK(home(FIELDS));
    ended(home("H\t\n"), DELETION_FILTER_BROKEN, "the home wants to write, and should only read");
}

/* dsync believes whoever has changed a flag last. */
static void the_flags_of_a_former_home_give_way(void)
{
    static const char fields[] =
        "VERSION\tdsync\t3\t5\n"
        "Hbackup_recv\tno_backup_overwrite\n"
        "Nname\texistence\tmailbox_guid\tuid_next\n"
        "Dhierarchy_sep\tescape_char\tmailboxes\tdirs\n"
        "Bmailbox_guid\tuid_next\tmessages_count\thighest_modseq\n"
        "Ctype\tuid\tguid\tmodseq\tadd_flags\tremove_flags\tfinal_flags\n"
        ".\n";
    known_n = 0;
    know(INBOX, 30, 31);
    deletion_filter_deinit(&filter);
    deletion_filter_init(&filter, known, known_n, false);
    filter.follows = true;
    CHECK_OK(copy("\n+\n"));
    CHECK_OK(copy(fields));
    CHECK_OK(copy("H\n"));
    CHECK_OK(home(fields));
    CHECK_OK(home("H\t\n"));
    trees("NINBOX\ty\t" INBOX "\t31\n", "D/\t%\n", "NINBOX\ty\t" INBOX "\t31\n");
    box(INBOX "\t31\t30\t900", INBOX "\t31\t30\t70");
    CHECK_OK(home("Cs\t1\tx\t12\t\002\t\002\t28\n")); /* \Seen and \Recent */
    CHECK(passed("Cs\t1\tx\t900\t8\t17\t28\n"));
    CHECK_OK(home("Cs\t2\ty\t12\n"));
    CHECK(passed("Cs\t2\ty\t900\t0\t1f\n"));
}

/* ---- folders ---- */

static void a_deleted_folder_must_be_gone_in_the_record(void)
{
    static const char tree[] = "NINBOX\ty\t" INBOX "\t31\nNWork\001tSub\ty\t" WORK "\t31\n";
    static const char deletes[] = "D/\t%\t" SENT " 5 " WORK " 1797561164\t" NEW " 5\n";
    known_n = 0;
    know(INBOX, 30, 31);
    begin("", false);
    trees("NINBOX\ty\t" INBOX "\t31\n", deletes, tree);
    CHECK_OK(home("B" INBOX "\t31\t30\n"));
    CHECK(memmem(to_copy.data, to_copy.size, deletes, sizeof(deletes) - 1) != NULL);
    know(WORK, 30, 31);
    begin("", false);
    trees("NINBOX\ty\t" INBOX "\t31\n", deletes, tree);
    ended(home("B" INBOX "\t31\t30\n"), DELETION_FILTER_HOME_LOST,
          "the home has deleted Work/Sub, and the record still has it there");
}

static void a_folder_that_is_merely_missing_passes(void)
{
    known_n = 0;
    know(INBOX, 30, 31);
    know(WORK, 30, 31); /* dsync leaves it in the copy */
    begin("", false);
    trees("NINBOX\ty\t" INBOX "\t31\n", "D/\t%\n",
          "NINBOX\ty\t" INBOX "\t31\nNWork\ty\t" WORK "\t31\n");
    CHECK_OK(home(".\n"));
    CHECK(passed_last(".\nD/\t%\n.\n"));
}

static void the_home_decides_names_and_subscriptions(void)
{
    known_n = 0;
    begin("", false);
    trees("NNeu\ty\t" WORK "\t31\t8\t1\t5\nNLeer\ty\n", "D/\t%\n",
          "NWork\ty\t" WORK "\t31\t99\t\002\t99\n");
    CHECK_OK(home(".\n"));
    CHECK(passed_first("NNeu\ty\t" WORK "\t31\t9999999999\t1\t9999999999\n"
                       "NLeer\tn\t\002\t\002\t9999999999\t\002\t9999999999\n"));
}

static void a_subscription_without_a_mailbox_ends_unless_the_home_has_it(void)
{
    static const char in_copy[] =
        "NOld\tn\t\002\t\002\t\002\t\t7\nNDir\ty\n"
        "NLate\ty\t" WORK "\t31\t\002\t\t7\n";
    known_n = 0;
    begin("", false);
    trees("NINBOX\ty\t" INBOX "\t1\n", "D/\t%\n", in_copy);
    CHECK_OK(home(".\n"));
    CHECK(passed_first("NOld\tn\t\002\t\002\t\002\t\002\t9999999999\nNINBOX\t"));
    begin("", false); /* a home without folders decides nothing */
    trees("", "D/\t%\n", in_copy);
    CHECK_OK(home(".\n"));
    CHECK(passed("D/\t%\n.\n"));
}

static void the_home_decides_the_subscription_of_a_deleted_folder(void)
{
    known_n = 0;
    begin("", false);
    trees("NLeer\ty\n", "D/\t%\t\002\t" NEW " 6\t" WORK " 7 " SENT " 8\n", "");
    CHECK_OK(home(".\n"));
    CHECK(passed_last(".\nD/\t%\t\002\t" NEW " 6\t" WORK " 9999999999 " SENT " 9999999999\n.\n"));
}

static void another_run_follows_a_rename(void)
{
    static const struct {
        const char *in_copy;
        bool renamed;
    } cases[] = {{"NWork\ty\t" WORK "\t31\n", true},
                 {"Na-b\ty\t" WORK "\t31\n", true},
                 {"Na.b\ty\t" WORK "\t31\nNSent\ty\t" SENT "\t1\n", false},
                 {"Na_b\ty\t" WORK "\t31\n", false}}; /* Maildir++ has no dot in a name */
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        known_n = 0;
        begin("", false);
        trees("Na.b\ty\t" WORK "\t31\t8\n", "D/\t%\n", cases[i].in_copy);
        CHECK_OK(home(".\n"));
        CHECK(passed_last(".\nD/\t%\n.\n"));
        CHECK_EQ(filter.renamed, cases[i].renamed);
    }
    begin("", false);
    trees("Na-b\ty\t" WORK "\t31\t8\n", "D/\t%\n", "Na_b\ty\t" WORK "\t31\n");
    CHECK_OK(home(".\n"));
    CHECK(filter.renamed);
}

static void the_old_folder_of_a_name_that_is_used_again_is_renamed(void)
{
    static const char deletes[] = "D/\t%\t" WORK " 1797561164\n";
    for (int held = 0; held <= 1; held++) {
        known_n = 0;
        begin("", held);
        trees("NWork\ty\t" NEW "\t2\n", deletes,
              "NWork\ty\t" WORK "\t31\t70\nNSent\ty\t" SENT "\t9\t80\n");
        CHECK_OK(home(".\n"));
        CHECK(passed_first("NWork-" WORK "\ty\t" WORK "\t\002\t9999999999\nNWork\ty\t" NEW));
        CHECK(passed_last(held ? ".\nD/\t%\n.\n" : ".\nD/\t%\t" WORK " 1797561164\n.\n"));
    }
    CHECK(filter.renamed);
    begin("", false); /* what never had mail may be merged */
    trees("NWork\ty\t" NEW "\t2\n", deletes, "NWork\ty\t" WORK "\t1\t70\n");
    CHECK_OK(home(".\n"));
    CHECK(!filter.renamed);
    CHECK(passed_last(".\nD/\t%\t" WORK " 1797561164\n.\n"));
}

static void another_inbox_than_that_of_the_copy_ends_the_run(void)
{
    for (int held = 0; held <= 1; held++) {
        known_n = 0;
        know(NEW, 2, 3);
        begin("", held);
        trees("NINBOX\ty\t" NEW "\t3\n", "D/\t%\n", "NINBOX\ty\t" INBOX "\t2\n");
        ended(home("B" NEW "\t3\t2\n"), DELETION_FILTER_REPLACED,
              "the INBOX at home is another one than in the copy");
    }
    begin("", false); /* Dovecot has made this one by itself */
    trees("NINBOX\ty\t" NEW "\t3\n", "D/\t%\n", "NINBOX\ty\t" INBOX "\t1\n");
    CHECK_OK(home("B" NEW "\t3\t2\n"));
}

/* ---- held deletions ---- */

static void a_held_run_with_a_state_leaves_deletions_out(void)
{
    known_n = 0;
    know(INBOX, 30, 31);
    open_inbox("S" INBOX "\t30\t30\n", true, INBOX "\t32\t1", INBOX "\t31\t30");
    CHECK_OK(home("Ce\t1\nCf\t2\tx\nCe\t3\nCs\t31\ty\n.\n"));
    CHECK(passed("Cf\t2\tx\nCs\t31\ty\n.\n"));
}

static void a_state_must_not_hide_released_deletions(void)
{
    known_n = 0;
    know(INBOX, 10, 31);
    open_inbox("S" INBOX "\t30\t10\n", false, INBOX "\t32\t11", INBOX "\t31\t30");
    ended(home("Cs\t31\tx\n"), DELETION_FILTER_STALE,
          "INBOX still has messages in the copy that the home lost before the last run");
    open_inbox("", false, INBOX "\t32\t11", INBOX "\t31\t30");
    CHECK_OK(home("Cs\t31\tx\n"));
}

static void a_held_run_keeps_deleted_folders(void)
{
    known_n = 0;
    know(WORK, 30, 31);
    begin("", true);
    trees("NINBOX\ty\t" INBOX "\t31\n", "D/\t%\t" WORK " 5\t" SENT " 5\t" NEW " 6\n",
          "NINBOX\ty\t" INBOX "\t31\nNWork\ty\t" WORK "\t31\n");
    CHECK_OK(home(".\n"));
    CHECK(passed_last(".\nD/\t%\t\002\t\002\t" NEW " 9999999999\n.\n"));
}

static void fill(const uint32_t *uids, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        char guid[16];
        int size = snprintf(guid, sizeof(guid), "g\t%u", uids[i]);
        CHECK_OK(
            deletion_filter_fill(&filter, uids[i], (struct bytes){(uint8_t *)guid, (size_t)size}));
    }
}

static void a_held_run_without_a_state_puts_in_what_the_home_lacks(void)
{
    static const uint32_t uids[] = {1, 2, 4, 5, 6, 9};
    struct uuid inbox;
    CHECK(uuid_parse(INBOX, &inbox));
    known_n = 0;
    know(INBOX, 30, 31);
    /* A state that has no common message is none. */
    open_inbox("S" INBOX "\t0\t0\n", true, INBOX "\t11\t3", INBOX "\t10\t6");
    CHECK_EQ(home("Cs\t2\th2\nCe\t4\nCs\t"), STATUS_BUSY);
    CHECK(uuid_equal(&filter.wanted, &inbox));
    CHECK(passed(""));
    CHECK_EQ(home("7\th7\nCs\t10\th10\n.\n.\nS" INBOX "\t10\t3\n"), STATUS_BUSY);
    fill(uids, 6);
    CHECK_EQ(deletion_filter_fill(&filter, 9, (struct bytes){0}), STATUS_INVALID);
    CHECK_OK(deletion_filter_filled(&filter, &to_copy));
    CHECK(
        passed("Cs\t1\tg\001t1\nCs\t2\th2\nCs\t4\tg\001t4\nCs\t5\tg\001t5\nCs\t6\tg\001t6\n"
               "Cs\t7\th7\nCs\t9\tg\001t9\nCs\t10\th10\n.\n.\nS" INBOX "\t10\t3\n"));
}

static void each_mailbox_of_a_held_run_is_filled_by_itself(void)
{
    static const uint32_t first[] = {1, 7}, second[] = {3, 4};
    known_n = 0;
    open_inbox("", true, INBOX "\t8\t0", INBOX "\t8\t2");
    CHECK_EQ(home(".\n.\nS" INBOX "\t7\t0\n"), STATUS_BUSY);
    fill(first, 2);
    CHECK_OK(deletion_filter_filled(&filter, &to_copy));
    CHECK(passed("Cs\t1\tg\001t1\nCs\t7\tg\001t7\n.\n.\nS" INBOX "\t7\t0\n"));
    box(WORK "\t5\t1", WORK "\t5\t2");
    CHECK_EQ(home("Cs\t4\th4\n.\n"), STATUS_BUSY);
    fill(second, 2);
    buffer_clear(&to_copy);
    CHECK_OK(deletion_filter_filled(&filter, &to_copy));
    CHECK(passed("Cs\t3\tg\001t3\nCs\t4\th4\n.\n"));
    CHECK_OK(home(".\nS" WORK "\t4\t1\n"));
    box(SENT "\t5\t1", SENT "\t1\t0"); /* the copy has nothing to lose there */
    CHECK_OK(home("Ce\t1\nCs\t4\th4\n"));
    CHECK(passed("Ce\t1\nCs\t4\th4\n"));
}

/* ---- streams that we do not understand ---- */

static void broken(enum status status, enum status expected, const char *why)
{
    CHECK_EQ(status, expected);
    CHECK_EQ(filter.end, DELETION_FILTER_BROKEN);
    CHECK_STR_EQ(filter.why, why);
}

static void items_in_another_order_end_the_run(void)
{
    static const char why[] = "the dsync stream of the home: malformed bytes";
    known_n = 0;
    know(INBOX, 30, 31);
    open_inbox("", false, INBOX "\t31\t30", INBOX "\t31\t30");
    broken(home("Cx\t1\n"), STATUS_MALFORMED, why);
    open_inbox("", false, INBOX "\t31\t30", INBOX "\t31\t30");
    CHECK_OK(home("Cs\t1\tx\n.\n"));
    broken(home("Ce\t1\n"), STATUS_MALFORMED, why); /* after the end of the changes */
    begin("", false);
    broken(home("Ce\t1\n"), STATUS_MALFORMED, why);
    begin("", false); /* the home must wait for the copy's tree, and for its mailbox */
    CHECK_OK(home("NINBOX\ty\t" INBOX "\t31\n.\nD/\t%\n"));
    broken(home("B" INBOX "\t31\t30\n"), STATUS_MALFORMED, why);
    begin("", false);
    trees("NINBOX\ty\t" INBOX "\t31\n", "D/\t%\n", "NINBOX\ty\t" INBOX "\t31\n");
    CHECK_OK(home("B" INBOX "\t31\t30\n.\n"));
    broken(home("Cs\t1\tx\n"), STATUS_MALFORMED, why);
    begin("", false);
    broken(copy("Q\n"), STATUS_MALFORMED, "the dsync stream of the copy: malformed bytes");
}

static void a_mailbox_that_is_alike_has_no_changes(void)
{
    known_n = 0;
    begin("", false);
    trees("NINBOX\ty\t" INBOX "\t31\n", "D/\t%\n", "NINBOX\ty\t" INBOX "\t31\n");
    CHECK_OK(home("B" INBOX "\t31\t30\n"));
    CHECK_OK(copy("B" INBOX "\t31\t30\n"));
    CHECK_OK(home("B" WORK "\t31\t30\n"));
    CHECK_OK(copy("B" WORK "\t31\t30\n"));
    CHECK_OK(home(".\n"));
    CHECK(passed(".\n"));
}

static void nobody_says_goodbye_within_a_message(void)
{
    known_n = 0;
    deletion_filter_deinit(&filter);
    deletion_filter_init(&filter, known, 0, false);
    CHECK_STR_EQ(deletion_filter_goodbye(&filter, true), "");
    CHECK_STR_EQ(deletion_filter_goodbye(&filter, false), "");
    open_inbox("", false, INBOX "\t31\t30", INBOX "\t1\t0");
    CHECK_OK(home("Cs\t1\tx\n.\nMx\t1\t\nSubject: x\r\n"));
    CHECK_STR_EQ(deletion_filter_goodbye(&filter, true), "");
    CHECK_STR_EQ(deletion_filter_goodbye(&filter, false), "X\n");
    CHECK_OK(home("\r\n.\r\n"));
    CHECK_STR_EQ(deletion_filter_goodbye(&filter, true), "X\n");
}

/* ---- recorded runs ---- */

struct piece {
    bool from_home;
    struct bytes data;
};

static struct {
    uint8_t bytes[65536];
    struct piece pieces[64];
    size_t pieces_n, home_bytes;
} tape;

static void load(const char *name)
{
    char path[256], direction;
    size_t n, at = 0;
    snprintf(path, sizeof(path), MQ_SOURCE "/tests/recorded/dsync/%s", name);
    FILE *f = fopen(path, "r");
    CHECK(f != NULL);
    tape.pieces_n = tape.home_bytes = 0;
    while (fscanf(f, "%c%zu", &direction, &n) == 2 && fgetc(f) == '\n') {
        CHECK(tape.pieces_n < 64 && n <= sizeof(tape.bytes) - at);
        CHECK_EQ(fread(tape.bytes + at, 1, n, f), n);
        CHECK_EQ(fgetc(f), '\n');
        tape.pieces[tape.pieces_n++] = (struct piece){direction == '>', {tape.bytes + at, n}};
        tape.home_bytes += direction == '>' ? n : 0;
        at += n;
    }
    fclose(f);
    CHECK(tape.pieces_n > 4);
}

/* Each piece in parts of `part` bytes, and one more cut after the byte `cut` of the home's. */
static enum status play(size_t part, size_t cut)
{
    enum status status = OK;
    size_t home_at = 0;
    deletion_filter_deinit(&filter);
    deletion_filter_init(&filter, known, known_n, false);
    buffer_clear(&to_copy);
    buffer_clear(&to_home);
    for (size_t i = 0; i < tape.pieces_n && status == OK; i++) {
        const struct piece *p = &tape.pieces[i];
        for (size_t at = 0, n; at < p->data.size && status == OK; at += n) {
            n = p->data.size - at < part ? p->data.size - at : part;
            if (p->from_home) {
                n = home_at < cut && home_at + n > cut ? cut - home_at : n;
                home_at += n;
                status = deletion_filter_from_home(&filter, p->data.data + at, n, &to_copy);
            } else {
                status = deletion_filter_from_copy(&filter, p->data.data + at, n, &to_home);
            }
        }
    }
    return status;
}

/* Whatever the parts, the same passes, and the run ends in the same way. */
static void play_in_parts(enum status expected, enum deletion_filter_end end)
{
    CHECK_EQ(play(SIZE_MAX, 0), expected);
    CHECK_EQ(filter.end, end);
    struct buffer whole = to_copy;
    to_copy = (struct buffer){0};
    for (size_t part = 1; part < 200; part += part < 8 ? 1 : 37) {
        CHECK_EQ(play(part, 0), expected);
        CHECK_EQ(to_copy.size, whole.size);
        CHECK_MEM_EQ(to_copy.data, whole.data, whole.size);
    }
    for (size_t cut = 1; cut < tape.home_bytes; cut++) {
        CHECK_EQ(play(SIZE_MAX, cut), expected);
        CHECK_EQ(to_copy.size, whole.size);
        CHECK_MEM_EQ(to_copy.data, whole.data, whole.size);
    }
    buffer_deinit(&whole);
}

static size_t line_size(const uint8_t *at, const uint8_t *end)
{
    const uint8_t *line_end = at == end ? NULL : memchr(at, '\n', (size_t)(end - at));
    return line_end == NULL ? (size_t)(end - at) : (size_t)(line_end - at) + 1;
}

/* All that the home has sent has passed. Its folders have other times. */
static bool unchanged(void)
{
    struct buffer sent = {0};
    for (size_t i = 0; i < tape.pieces_n; i++) {
        const struct piece *p = &tape.pieces[i];
        CHECK_OK(buffer_append(&sent, p->data.data, p->from_home ? p->data.size : 0));
    }
    const uint8_t *a = sent.data, *b = to_copy.data;
    const uint8_t *a_end = a + sent.size, *b_end = b + to_copy.size;
    bool same = true;
    while (same && (a < a_end || b < b_end)) {
        size_t a_n = line_size(a, a_end), b_n = line_size(b, b_end);
        same = a_n > 0 && b_n > 0 &&
               ((a_n == b_n && memcmp(a, b, a_n) == 0) ||
                (*a == 'N' && memmem(b, b_n, "\t9999999999", 11) != NULL));
        a += a_n;
        b += b_n;
    }
    buffer_deinit(&sent);
    return same;
}

static void a_first_copy_passes_unchanged(void)
{
    known_n = 0;
    load("first-2.3");
    play_in_parts(OK, DELETION_FILTER_RUNS);
    CHECK(unchanged());
}

static void an_ordinary_day_passes_unchanged(void)
{
    static const char *const tapes[][2] = {{"changes-2.3", "208f89368c61256b166f000083ecc375"},
                                           {"changes-2.4", "297d3e080e68256b831a00008df37e05"}};
    for (size_t i = 0; i < sizeof(tapes) / sizeof(*tapes); i++) {
        known_n = 0;
        know(tapes[i][1], 30, 31);
        load(tapes[i][0]);
        play_in_parts(OK, DELETION_FILTER_RUNS);
        CHECK(unchanged());
        CHECK_EQ(filter.lost, 5);
    }
}

static void lost_files_and_a_lost_index_end_the_run(void)
{
    known_n = 0;
    know("72b2a0169e61256b8a78000083ecc375", 30, 31);
    load("losses-2.3"); /* its list has no deletion */
    play_in_parts(STATUS_CONFLICT, DELETION_FILTER_HOME_LOST);
    CHECK_EQ(filter.lost, 15);
    CHECK(memmem(tape.bytes, sizeof(tape.bytes), "Cs\t", 3) != NULL);
    CHECK(memmem(to_copy.data, to_copy.size, "Cs\t", 3) == NULL);
}

static void a_folder_that_was_made_again_gets_its_name(void)
{
    static const char *const tapes[][2] = {{"name-again-2.3", "d198df1da861256b537c000083ecc375"},
                                           {"name-again-2.4", "f002c81c5a68256b0b1d00008df37e05"}};
    for (size_t i = 0; i < sizeof(tapes) / sizeof(*tapes); i++) {
        char line[128];
        const char *guid = tapes[i][1];
        int size =
            snprintf(line, sizeof(line), "NWork-%s\ty\t%s\t\002\t\002\t9999999999\nN", guid, guid);
        known_n = 0;
        load(tapes[i][0]);
        play_in_parts(OK, DELETION_FILTER_RUNS);
        CHECK(memmem(to_copy.data, to_copy.size, line, (size_t)size) != NULL);
    }
}

CHECK_MAIN
{
    RUN(ten_losses_that_the_record_does_not_know_end_the_run);
    RUN(an_empty_list_of_changes_is_judged_too);
    RUN(losses_that_the_record_knows_pass);
    RUN(new_mail_does_not_hide_losses);
    RUN(losses_of_all_mailboxes_count_together);
    RUN(a_state_tells_what_earlier_runs_have_passed_on);
    RUN(a_mailbox_without_losses_passes_whatever_others_have_lost);
    RUN(a_lower_uidnext_than_in_the_record_ends_the_run);
    RUN(a_mailbox_that_the_record_does_not_know_passes_while_the_copy_has_no_mail_of_it);
    RUN(a_copy_that_lacks_messages_changes_nothing);
    RUN(only_a_copying_run_passes);
    RUN(a_run_that_brings_mail_home_may_only_read);
    RUN(the_flags_of_a_former_home_give_way);
    RUN(a_deleted_folder_must_be_gone_in_the_record);
    RUN(a_folder_that_is_merely_missing_passes);
    RUN(the_home_decides_names_and_subscriptions);
    RUN(the_home_decides_the_subscription_of_a_deleted_folder);
    RUN(a_subscription_without_a_mailbox_ends_unless_the_home_has_it);
    RUN(another_run_follows_a_rename);
    RUN(the_old_folder_of_a_name_that_is_used_again_is_renamed);
    RUN(another_inbox_than_that_of_the_copy_ends_the_run);
    RUN(a_held_run_with_a_state_leaves_deletions_out);
    RUN(a_state_must_not_hide_released_deletions);
    RUN(a_held_run_keeps_deleted_folders);
    RUN(a_held_run_without_a_state_puts_in_what_the_home_lacks);
    RUN(each_mailbox_of_a_held_run_is_filled_by_itself);
    RUN(items_in_another_order_end_the_run);
    RUN(a_mailbox_that_is_alike_has_no_changes);
    RUN(nobody_says_goodbye_within_a_message);
    RUN(a_first_copy_passes_unchanged);
    RUN(an_ordinary_day_passes_unchanged);
    RUN(lost_files_and_a_lost_index_end_the_run);
    RUN(a_folder_that_was_made_again_gets_its_name);
    deletion_filter_deinit(&filter);
    buffer_deinit(&to_copy);
    buffer_deinit(&to_home);
}
