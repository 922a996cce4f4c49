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
    "Hbackup_recv\tno_backup_overwrite\tbackup_send\tsync_ns_prefix"    \
    "\tsync_box\tpurge_remote\n"                                        \
    "Smailbox_guid\tlast_common_uid\tlast_messages_count\n"             \
    "Nname\texistence\tmailbox_guid\tuid_next\tlast_renamed_or_created" \
    "\tsubscribed\tlast_subscription_change\n"                          \
    "Dhierarchy_sep\tescape_char\tmailboxes\tdirs\tunsubscribes\n"      \
    "Bmailbox_guid\tuid_next\tmessages_count\thighest_modseq\n"         \
    "Atype\tkey\tstream\tvalue\tdeleted\tlast_change\tmodseq\n"         \
    "Ctype\tuid\tguid\tmodseq\tadd_flags\tremove_flags\tfinal_flags\n"  \
    "Rguid\tuid\n"                                                      \
    "Mguid\tuid\tstream\n"                                              \
    "Ferror\n"                                                          \
    ".\n"

static struct deletion_filter filter;
static struct deletion_filter_rules rules;
static const struct setting_list namespaces = {.n = 1, .items = {"Public/"}};
static struct deletion left_out;
static struct buffer to_copy, to_home;

/* ---- a run ---- */

static void on_left_out(void *arg, const struct deletion *d)
{
    (void)arg;
    left_out = *d;
}

/* `rules` counts for this run only. */
static void init(void)
{
    rules.prefix = "INBOX.";
    rules.namespaces = &namespaces;
    rules.left_out = on_left_out;
    deletion_filter_deinit(&filter);
    deletion_filter_init(&filter, &rules);
    rules = (struct deletion_filter_rules){0};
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
static void begin(const char *states)
{
    init();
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
static void open_inbox(const char *states, const char *at_home, const char *in_copy)
{
    begin(states);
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

/* ---- the hello ---- */

static enum status hello(const char *text)
{
    init();
    CHECK_OK(home(FIELDS));
    return home(text);
}

static void only_a_copying_run_passes(void)
{
    static const char *const others[] = {"H\t\002\n" /* backup */, "H\002\t\n", "H\002\t\002\n",
                                         "H\t\t\n"};
    for (size_t i = 0; i < sizeof(others) / sizeof(*others); i++) {
        ended(hello(others[i]), DELETION_FILTER_BROKEN,
              "the home runs another command than `doveadm sync -1`");
    }
}

static void the_hello_is_written_anew(void)
{
    CHECK_OK(hello("H\t\t\002\tShared/\001nPublic/\tWork\t\n"));
    CHECK(passed("H\t\t\002\tINBOX.\001nPublic/\n"));
    ended(hello("H\t\t\002\t\001nPublic/\001nOther/\n"), DELETION_FILTER_BROKEN,
          "the home sends a namespace that [copy] namespaces does not name at the copy");
}

static void a_run_that_names_the_kept_mail_ends(void)
{
    static const char why[] = "the home names the kept mail of the copy";
    ended(hello("H\t\t\002\tmailquorum..kept//\n"), DELETION_FILTER_BROKEN, why);
    rules.way = MAIL_STRANDED;
    ended(hello("H\002\t\t\t\002\tmailquorum..kept//all\n"), DELETION_FILTER_BROKEN, why);
    begin("");
    ended(home("Nmailquorum..kept\001t\001tall\ty\t" WORK "\t31\n"), DELETION_FILTER_BROKEN, why);
}

static void a_greeting_that_dovecot_could_read_in_another_way_ends_the_run(void)
{
    static const char *const lines[] = {"Hbackup_recv\tbackup_recv\n", "Huid\nHbackup_recv\n",
                                        "Hbackup_\001recv\n"};
    for (size_t i = 0; i < sizeof(lines) / sizeof(*lines); i++) {
        init();
        CHECK_OK(home("VERSION\tdsync\t3\t5\n"));
        CHECK_EQ(home(lines[i]), STATUS_MALFORMED);
    }
}

static void a_copy_that_sends_mail_ends_the_run(void)
{
    static const char *const items[] = {"Cs\t1\tx\n", "Mx\t1\t\n", "Ap\tkey\n"};
    for (size_t i = 0; i < sizeof(items) / sizeof(*items); i++) {
        open_inbox("", INBOX "\t31\t30", INBOX "\t31\t30");
        CHECK_EQ(copy(items[i]), STATUS_CONFLICT);
        CHECK_EQ(to_home.size, 0);
    }
}

static void a_run_that_brings_mail_home_may_only_read(void)
{
    rules.way = MAIL_STRANDED;
    CHECK_OK(hello("H\002\t\t\n"));
    CHECK_OK(copy("\n+\n" FIELDS "H\n"));
    CHECK_OK(copy("NWork\ty\t" WORK "\t31\n.\nD/\t%\n"));
    CHECK(to_home.size > 0);
    CHECK_OK(home(".\nD/\t%\nB" WORK "\t1\t0\n.\nRx\t1\n"));
    CHECK(passed_last(".\nD/\t%\nB" WORK "\t1\t0\n.\nRx\t1\n"));
    rules.way = MAIL_STRANDED;
    ended(hello("H\t\n"), DELETION_FILTER_BROKEN,
          "the home runs another command than `doveadm sync -1 -R`");
}

/* ---- flags: dsync believes whoever has changed one last ---- */

static void the_flags_of_a_former_home_give_way(void)
{
    rules.follows = true;
    open_inbox("", INBOX "\t31\t30\t900", INBOX "\t31\t30\t70");
    CHECK_OK(home("Cs\t1\tx\t12\t\002\t\002\t28\n")); /* \Seen and \Recent */
    CHECK(passed("Cs\t1\tx\t900\t8\t17\t28\n"));
    CHECK_OK(home("Cs\t2\ty\t12\n"));
    CHECK(passed("Cs\t2\ty\t900\t0\t1f\n"));
}

static void a_change_of_flags_wins_although_the_copy_is_ahead(void)
{
    open_inbox("S" INBOX "\t30\t30\n", INBOX "\t31\t30\t71", INBOX "\t31\t30\t70");
    CHECK_OK(home("Cf\t1\tx\t69\t8\nCf\t2\ty\t70\t\002\t8\nCf\t3\tz\t75\t8\n"));
    CHECK(passed("Cf\t1\tx\t71\t8\nCf\t2\ty\t71\t\002\t8\nCf\t3\tz\t75\t8\n"));
}

static void an_attribute_wins_although_the_copy_is_ahead(void)
{
    begin("");
    trees("NINBOX\ty\t" INBOX "\t31\n", "D/\t%\n", "NINBOX\ty\t" INBOX "\t31\n");
    CHECK_OK(home("B" INBOX "\t31\t30\t75\n"));
    CHECK_OK(copy("B" INBOX "\t31\t30\t70\n"));
    CHECK_OK(home("Ap\tsieve\t\t\002\t\002\t99\t70\nkeep;\r\n.\r\n"));
    CHECK(passed("Ap\tsieve\t\t\002\t\002\t99\t71\nkeep;\r\n.\r\n"));
    CHECK_OK(home("As\tacl\t\002\t\002\t\nAp\tnote\t\002\tx\t\002\t\002\t75\n"));
    CHECK(passed("As\tacl\t\002\t\002\t\t\002\t71\nAp\tnote\t\002\tx\t\002\t\002\t75\n"));
    CHECK_EQ(home("Ap\n"), STATUS_MALFORMED);
}

/* ---- folders ---- */

static void a_folder_that_is_merely_missing_passes(void)
{
    begin("");
    trees("NINBOX\ty\t" INBOX "\t31\n", "D/\t%\n",
          "NINBOX\ty\t" INBOX "\t31\nNWork\ty\t" WORK "\t31\n");
    CHECK_OK(home(".\n"));
    CHECK(passed_last(".\nD/\t%\n.\n"));
}

static void the_home_decides_names_and_subscriptions(void)
{
    begin("");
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
    begin("");
    trees("NINBOX\ty\t" INBOX "\t1\n", "D/\t%\n", in_copy);
    CHECK_OK(home(".\n"));
    CHECK(passed_first("NOld\tn\t\002\t\002\t\002\t\002\t9999999999\nNINBOX\t"));
    begin(""); /* a home without folders decides nothing */
    trees("", "D/\t%\n", in_copy);
    CHECK_OK(home(".\n"));
    CHECK(passed("D/\t%\n.\n"));
}

static void the_home_decides_the_subscription_of_a_deleted_folder(void)
{
    begin("");
    trees("NLeer\ty\n", "D/\t%\t\002\t" NEW " 6\t" WORK " 7 " SENT " 8\n", "");
    CHECK_OK(home(".\n"));
    CHECK(passed_last(".\nD/\t%\t\002\t\002\t" WORK " 9999999999 " SENT " 9999999999\n.\n"));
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
        begin("");
        trees("Na.b\ty\t" WORK "\t31\t8\n", "D/\t%\n", cases[i].in_copy);
        CHECK_OK(home(".\n"));
        CHECK(passed_last(".\nD/\t%\n.\n"));
        CHECK_EQ(filter.renamed, cases[i].renamed);
    }
    begin("");
    trees("Na-b\ty\t" WORK "\t31\t8\n", "D/\t%\n", "Na_b\ty\t" WORK "\t31\n");
    CHECK_OK(home(".\n"));
    CHECK(filter.renamed);
}

static void the_old_folder_of_a_name_that_is_used_again_is_renamed(void)
{
    static const char deletes[] = "D/\t%\t" WORK " 1797561164\n";
    begin("");
    trees("NWork\ty\t" NEW "\t2\n", deletes,
          "NWork\ty\t" WORK "\t31\t70\nNSent\ty\t" SENT "\t9\t80\n");
    CHECK_OK(home(".\n"));
    CHECK(passed_first("NWork-" WORK "\ty\t" WORK "\t\002\t9999999999\nNWork\ty\t" NEW));
    CHECK(filter.renamed);
    begin(""); /* what never had mail may be merged */
    trees("NWork\ty\t" NEW "\t2\n", deletes, "NWork\ty\t" WORK "\t1\t70\n");
    CHECK_OK(home(".\n"));
    CHECK(!filter.renamed);
    CHECK(passed_last(".\nD/\t%\n.\n"));
}

static void another_inbox_than_that_of_the_copy_ends_the_run(void)
{
    begin("");
    trees("NINBOX\ty\t" NEW "\t3\n", "D/\t%\n", "NINBOX\ty\t" INBOX "\t2\n");
    ended(home("B" NEW "\t3\t2\n"), DELETION_FILTER_REPLACED,
          "the INBOX at home is another one than in the copy");
    begin(""); /* Dovecot has made this one by itself */
    trees("NINBOX\ty\t" NEW "\t3\n", "D/\t%\n", "NINBOX\ty\t" INBOX "\t1\n");
    CHECK_OK(home("B" NEW "\t3\t2\n"));
}

/* ---- deletions ---- */

static void a_run_with_a_state_leaves_expunges_out(void)
{
    struct uuid inbox, work;
    CHECK(uuid_parse(INBOX, &inbox) && uuid_parse(WORK, &work));
    open_inbox("S" INBOX "\t30\t30\n", INBOX "\t32\t1", INBOX "\t31\t30");
    CHECK_OK(home("Ce\t1\t" WORK "\nCf\t2\tx\nCe\t3\nCs\t31\ty\n.\n"));
    CHECK(passed("Cf\t2\tx\nCs\t31\ty\n.\n"));
    CHECK(left_out.uid == 1 && uuid_equal(&left_out.mailbox, &inbox) &&
          uuid_equal(&left_out.guid, &work));
}

static void an_unreadable_message_is_left_out_and_its_copy_stays(void)
{
    struct deletion bad[] = {{.uid = 2}, {.uid = 4}};
    CHECK(uuid_parse(INBOX, &bad[0].mailbox) && uuid_parse(INBOX, &bad[1].mailbox));
    rules.unreadable = (struct bytes){(const uint8_t *)bad, sizeof(bad)};
    open_inbox("", INBOX "\t6\t5", INBOX "\t3\t2");
    CHECK_EQ(home("Cs\t1\ta\nCs\t2\tb\nCs\t3\tc\nCs\t4\td\nCs\t5\te\n.\n"), STATUS_BUSY);
    CHECK_OK(deletion_filter_fill(&filter, 2, (struct bytes){(const uint8_t *)"B", 1}));
    buffer_clear(&to_copy);
    CHECK_OK(deletion_filter_filled(&filter, &to_copy));
    CHECK(passed_first("Cs\t2\tB") && passed_last("\nCs\t3\tc\nCs\t5\te\n.\n"));
}

static void a_refill_writes_only_into_its_work_folder(void)
{
    rules.way = MAIL_REFILL;
    CHECK(uuid_parse(INBOX, &rules.source) && uuid_parse(NEW, &rules.staged));
    begin("");
    trees("NINBOX\ty\t" INBOX "\t9\n", "D/\t%\n", "Nrefill\ty\t" NEW "\t1\n");
    CHECK_OK(home("B" INBOX "\t9\t8\n"));
    CHECK(passed_first(".\nD/") && passed_last("B" NEW "\t9\t8\n"));
    CHECK_OK(copy("B" NEW "\t1\t0\n"));
    CHECK(memcmp(to_home.data, "B" INBOX, strlen("B" INBOX)) == 0);
    CHECK_OK(home("Ap\tsieve\t\nkeep;\r\n.\r\n"));
    CHECK(passed(""));
    CHECK_EQ(home("B" WORK "\t9\t8\n"), STATUS_MALFORMED);
}

static void a_list_without_a_gap_needs_no_list_of_the_copy(void)
{
    open_inbox("", INBOX "\t6\t3", INBOX "\t3\t2");
    CHECK_OK(home("Cs\t1\tx\nCs\t2\ty\nCs\t5\tz\n.\n"));
    open_inbox("", INBOX "\t4\t3", INBOX "\t4\t3"); /* the totals lie */
    CHECK_OK(home("Cs\t1\tx\nCs\t2\ty\n"));
    CHECK_EQ(home(".\n"), STATUS_BUSY);
}

static void a_state_that_is_taken_back_still_counts_at_the_copy(void)
{
    init();
    CHECK_OK(home(FIELDS "H\t\nS" INBOX "\t30\t30\n"));
    CHECK_OK(home("S" INBOX "\t0\t0\n"));
    CHECK(passed(""));
}

static void a_run_keeps_deleted_folders(void)
{
    begin("");
    trees("NINBOX\ty\t" INBOX "\t31\n", "D/\t%\t" WORK " 5\t" SENT " 5\t" NEW " 6\n",
          "NINBOX\ty\t" INBOX "\t31\nNWork\ty\t" WORK "\t31\n");
    CHECK_OK(home(".\n"));
    CHECK(passed_last(".\nD/\t%\t\002\t\002\t" NEW " 9999999999\n.\n"));
    CHECK(left_out.uid == 0 && left_out.mailbox.bytes[0] == 0x22);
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

static void a_run_without_a_state_puts_in_what_the_home_lacks(void)
{
    static const uint32_t uids[] = {1, 2, 4, 5, 6, 9};
    struct uuid inbox;
    CHECK(uuid_parse(INBOX, &inbox));
    /* A state that has no common message is none. */
    open_inbox("S" INBOX "\t0\t0\n", INBOX "\t11\t3", INBOX "\t10\t6");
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

static void each_mailbox_of_a_run_is_filled_by_itself(void)
{
    static const uint32_t first[] = {1, 7}, second[] = {3, 4};
    open_inbox("", INBOX "\t8\t0", INBOX "\t8\t2");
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
    CHECK(passed("Cs\t4\th4\n"));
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
    open_inbox("", INBOX "\t31\t30", INBOX "\t31\t30");
    broken(home("Cx\t1\n"), STATUS_MALFORMED, why);
    open_inbox("", INBOX "\t31\t30", INBOX "\t31\t30");
    CHECK_OK(home("Cs\t1\tx\n"));
    broken(home("Cs\t1\tx\n"), STATUS_MALFORMED, why);
    open_inbox("", INBOX "\t2\t1", INBOX "\t2\t1");
    CHECK_OK(home("Cs\t1\tx\n.\n"));
    broken(home("Ce\t1\n"), STATUS_MALFORMED, why); /* after the end of the changes */
    begin("");
    broken(home("Ce\t1\n"), STATUS_MALFORMED, why);
    begin(""); /* the home must wait for the copy's tree, and for its mailbox */
    CHECK_OK(home("NINBOX\ty\t" INBOX "\t31\n.\nD/\t%\n"));
    broken(home("B" INBOX "\t31\t30\n"), STATUS_MALFORMED, why);
    begin("");
    trees("NINBOX\ty\t" INBOX "\t31\n", "D/\t%\n", "NINBOX\ty\t" INBOX "\t31\n");
    CHECK_OK(home("B" INBOX "\t31\t30\n.\n"));
    broken(home("Cs\t1\tx\n"), STATUS_MALFORMED, why);
    begin("");
    broken(copy("Q\n"), STATUS_MALFORMED, "the dsync stream of the copy: malformed bytes");
}

static void a_mailbox_that_is_alike_has_no_changes(void)
{
    begin("");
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
    init();
    CHECK_STR_EQ(deletion_filter_goodbye(&filter, true), "");
    CHECK_STR_EQ(deletion_filter_goodbye(&filter, false), "");
    open_inbox("", INBOX "\t31\t30", INBOX "\t1\t0");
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
    init();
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
                while (status == STATUS_BUSY) {
                    status = deletion_filter_filled(&filter, &to_copy);
                }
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

static bool passed_somewhere(const char *text)
{
    return memmem(to_copy.data, to_copy.size, text, strlen(text)) != NULL;
}

static void a_first_copy_passes(void)
{
    load("first-2.3");
    play_in_parts(OK, DELETION_FILTER_RUNS);
    CHECK(passed_somewhere("\nMguid") && passed_somewhere("\nCs\t1\t"));
}

static void an_ordinary_day_passes_without_its_deletions(void)
{
    static const char *const tapes[] = {"changes-2.3", "changes-2.4", "losses-2.3"};
    for (size_t i = 0; i < sizeof(tapes) / sizeof(*tapes); i++) {
        load(tapes[i]);
        play_in_parts(OK, DELETION_FILTER_RUNS);
        CHECK(passed_somewhere("\nCs\t31\t"));
        CHECK(!passed_somewhere("\nCe\t3\t"));
    }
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
        load(tapes[i][0]);
        play_in_parts(OK, DELETION_FILTER_RUNS);
        CHECK(memmem(to_copy.data, to_copy.size, line, (size_t)size) != NULL);
    }
}

CHECK_MAIN
{
    RUN(only_a_copying_run_passes);
    RUN(the_hello_is_written_anew);
    RUN(a_run_that_names_the_kept_mail_ends);
    RUN(a_greeting_that_dovecot_could_read_in_another_way_ends_the_run);
    RUN(a_copy_that_sends_mail_ends_the_run);
    RUN(a_run_that_brings_mail_home_may_only_read);
    RUN(the_flags_of_a_former_home_give_way);
    RUN(a_change_of_flags_wins_although_the_copy_is_ahead);
    RUN(an_attribute_wins_although_the_copy_is_ahead);
    RUN(a_folder_that_is_merely_missing_passes);
    RUN(the_home_decides_names_and_subscriptions);
    RUN(a_subscription_without_a_mailbox_ends_unless_the_home_has_it);
    RUN(the_home_decides_the_subscription_of_a_deleted_folder);
    RUN(another_run_follows_a_rename);
    RUN(the_old_folder_of_a_name_that_is_used_again_is_renamed);
    RUN(another_inbox_than_that_of_the_copy_ends_the_run);
    RUN(a_run_with_a_state_leaves_expunges_out);
    RUN(an_unreadable_message_is_left_out_and_its_copy_stays);
    RUN(a_refill_writes_only_into_its_work_folder);
    RUN(a_list_without_a_gap_needs_no_list_of_the_copy);
    RUN(a_state_that_is_taken_back_still_counts_at_the_copy);
    RUN(a_run_keeps_deleted_folders);
    RUN(a_run_without_a_state_puts_in_what_the_home_lacks);
    RUN(each_mailbox_of_a_run_is_filled_by_itself);
    RUN(items_in_another_order_end_the_run);
    RUN(a_mailbox_that_is_alike_has_no_changes);
    RUN(nobody_says_goodbye_within_a_message);
    RUN(a_first_copy_passes);
    RUN(an_ordinary_day_passes_without_its_deletions);
    RUN(a_folder_that_was_made_again_gets_its_name);
    deletion_filter_deinit(&filter);
    buffer_deinit(&to_copy);
    buffer_deinit(&to_home);
}
