/* The questions to doveadm, and when a listing names all that there are: a program that says what
 * doveadm says, run as doveadm is. */
#include "mailhost/dovecot/doveadm.h"

#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "tests/lib/check.h"

#define ABSENT                                                                                   \
    "doveadm(bo): Error: Mailbox Temp: Failed to lookup mailbox status: Mailbox doesn't exist: " \
    "Temp"
#define UNREADABLE \
    "doveadm(bo): Error: Mailbox Work: Failed to lookup mailbox status: Permission denied"
#define FILE_ERROR "doveadm(bo): Error: stat(/m/.dovecot.sieve/tmp) failed: Not a directory"
#define FILE_LISTED                                                                \
    "doveadm(bo): Error: Mailbox dovecot.sieve: Failed to lookup mailbox status: " \
    "stat(/m/.dovecot.sieve/tmp) failed: Not a directory"

static struct child child;
static struct feed_config config;
static unsigned ends;

static void output(struct child *c, const uint8_t *data, size_t size)
{
    (void)c;
    (void)data;
    (void)size;
}

static void ended(struct child *c)
{
    (void)c;
    ends++;
}

/* The shell plays doveadm: -c is followed by what it does. */
static void run(const char *script)
{
    uv_loop_t loop;
    ends = 0;
    snprintf(config.doveadm, sizeof(config.doveadm), "/bin/sh");
    snprintf(config.doveadm_config, sizeof(config.doveadm_config), "%s", script);
    config.pull_deadline_ms = 60000;
    child.output = output;
    child.ended = ended;
    CHECK_EQ(uv_loop_init(&loop), 0);
    config.helper = helper_start(&config);
    CHECK_OK(doveadm_start(&child, &loop, &config, DOVEADM_USERS, NULL, -1));
    uv_run(&loop, UV_RUN_DEFAULT);
    close(config.helper);
    CHECK_EQ(uv_loop_close(&loop), 0);
    CHECK_EQ(ends, 1u);
}

static void success_is_whole_whatever_was_said(void)
{
    run("echo \"doveadm(x): Info: User no longer exists, skipping\" >&2");
    CHECK(doveadm_listing_whole(&child));
}

static void a_mailbox_that_does_not_exist_is_none_that_is_missing(void)
{
    run("echo \"" ABSENT "\" >&2; echo \"" ABSENT "\" >&2; exit 68");
    CHECK_EQ(child.error_lines, 2u);
    CHECK(doveadm_listing_whole(&child));
}

static void a_file_beside_the_mailboxes_is_none_that_is_missing(void)
{
    char name[20];
    run("echo \"" FILE_ERROR "\" >&2; echo \"" FILE_LISTED "\" >&2; exit 75");
    CHECK(doveadm_listing_whole(&child));
    run("echo \"" FILE_LISTED "\" >&2; exit 65");
    CHECK(doveadm_listing_whole(&child));
    run("echo \"" FILE_LISTED "\" >&2; echo \"" UNREADABLE "\" >&2; exit 75");
    CHECK(!doveadm_listing_whole(&child));
    CHECK(!doveadm_file_name(FILE_ERROR, name, sizeof(name)));
    CHECK(!doveadm_file_name(ABSENT, name, sizeof(name)));
    CHECK(!doveadm_file_name(FILE_LISTED, name, 13));
    CHECK(doveadm_file_name(FILE_LISTED, name, sizeof(name)));
    CHECK_STR_EQ(name, "dovecot.sieve");
}

static void debug_lines_and_warnings_say_nothing_of_mailboxes(void)
{
    run("echo \"doveadm(bo)<7><x>: Debug: Namespace inbox: ok\" >&2; echo \"doveconf: Warning: "
        "Obsolete setting\" >&2; echo \"" FILE_LISTED "\" >&2; exit 75");
    CHECK(doveadm_listing_whole(&child));
    run("echo \"doveadm(bo): Error: Mailbox a: Debug: b: Failed to lookup mailbox status: "
        "Permission denied\" >&2; exit 68");
    CHECK(!doveadm_listing_whole(&child));
}

static void a_last_line_without_its_end_counts_too(void)
{
    run("printf \"" ABSENT "\" >&2; exit 68");
    CHECK(doveadm_listing_whole(&child));
}

static void any_other_problem_makes_it_incomplete(void)
{
    run("echo \"" ABSENT "\" >&2; echo \"" UNREADABLE "\" >&2; exit 68");
    CHECK(!doveadm_listing_whole(&child));
    run("echo \"" ABSENT "\" >&2; exit 75");
    CHECK(!doveadm_listing_whole(&child));
    run("exit 68");
    CHECK(!doveadm_listing_whole(&child));
    run("echo \"" ABSENT "\" >&2; kill -9 $$");
    CHECK(!doveadm_listing_whole(&child));
}

static void a_dovecot_that_does_not_run_is_unreachable(void)
{
    run("echo \"Error: auth-master: userdb list: connect(/run/dovecot/auth-userdb) failed: "
        "Connection refused\" >&2; echo Panic >&2; exit 134");
    CHECK(child.unreachable);
    run("echo \"" UNREADABLE "\" >&2; exit 68");
    CHECK(!child.unreachable);
}

static void what_a_child_took_is_known_at_its_end(void)
{
    run("i=0; while [ $i -lt 200000 ]; do i=$((i + 1)); done");
    CHECK(child.cpu_us > 0);
    uint64_t long_us = child.cpu_us;
    run("exit 0");
    CHECK(child.cpu_us < long_us);
}

static void sessions_are_told_to_expunge_nothing(void)
{
    static const char *const lines[] = {"namespace/inbox/mailbox/Trash/autoexpunge=30 days",
                                        "namespace/inbox/mailbox/Old\\s*/autoexpunge_max_mails=9",
                                        "namespace/inbox/mailbox/Trash/auto=no",
                                        "autoexpunge",
                                        "/autoexpunge=1",
                                        "plugin/x=/autoexpunge=1",
                                        ""};
    static const char expected[] =
        "namespace/inbox/mailbox/Trash/autoexpunge=0\0"
        "namespace/inbox/mailbox/Old\\s*/autoexpunge_max_mails=0";
    struct buffer settings;
    buffer_init(&settings, 100);
    for (size_t i = 0; i < sizeof(lines) / sizeof(*lines); i++) {
        CHECK_OK(doveadm_setting(lines[i], &settings));
    }
    CHECK_EQ(settings.size, sizeof(expected));
    CHECK_MEM_EQ(settings.data, expected, sizeof(expected));
    CHECK(doveadm_setting(lines[0], &settings) != OK); /* too many: no session without them */
    buffer_deinit(&settings);
}

/* ---- what the helper runs ---- */

static int file_of(const char *text, size_t size)
{
    int file = memfd_create("test", MFD_CLOEXEC);
    CHECK_EQ(write(file, text, size), (ssize_t)size);
    return file;
}

/* The command line, its words parted by '|'; "refused" when there is none. */
static const char *command(uint32_t ask, const char *user, int file)
{
    static char text[2000];
    struct doveadm_question q = {.ask = ask};
    memcpy(q.user, user, strlen(user));
    const char **argv = doveadm_command(&config, &q, file);
    size_t n = 0;
    for (size_t i = 0; argv != NULL && argv[i] != NULL; i++) {
        n += (size_t)snprintf(text + n, sizeof(text) - n, "%s|", argv[i]);
    }
    free(argv);
    if (file >= 0) {
        close(file);
    }
    return argv == NULL ? "refused" : text;
}

#define ALONE                                                                               \
    "-o|mail_debug=no|-o|auth_debug=no|-o|log_debug=|"                                      \
    "-o|plugin/last_login_dict=|-o|mail_plugins/last_login=no|-o|*/mailbox_autoexpunge=0|-" \
    "o|*/mailbox_autoexpunge_max_mails=0|-o|plugin/acl=|-o|acl_driver=|"

static void the_words_are_fixed(void)
{
    config = (struct feed_config){.doveadm = "/d", .doveadm_config = "/c"};
    CHECK_STR_EQ(command(DOVEADM_USERS, "", -1), "/d|-c|/c|" ALONE "user|*|");
    config.doveadm_config[0] = '\0';
    CHECK_STR_EQ(command(DOVEADM_SESSION, "anna@example.org", file_of("a/autoexpunge=0", 16)),
                 "/d|" ALONE "exec|imap|-u|anna@example.org|" ALONE "-o|a/autoexpunge=0|");
    CHECK_STR_EQ(command(DOVEADM_SESSION, "anna", file_of("", 0)),
                 "/d|" ALONE "exec|imap|-u|anna|" ALONE);
    CHECK_STR_EQ(command(DOVEADM_DSYNC, "", -1), "refused");
    CHECK_STR_EQ(command(UINT32_MAX, "", -1), "refused");
}

static void a_question_names_one_user_or_none(void)
{
    static const char *const bad[] = {"", "a*", "a?", "-Dall", "a\tb", "a\nb", "a\x1b", "a\x7f"};
    for (size_t i = 0; i < sizeof(bad) / sizeof(*bad); i++) {
        CHECK_STR_EQ(command(DOVEADM_STATUS, bad[i], -1), "refused");
        CHECK_STR_EQ(command(DOVEADM_SESSION, bad[i], file_of("", 0)), "refused");
    }
    CHECK_STR_EQ(command(DOVEADM_USERS, "anna", -1), "refused");
    struct doveadm_question endless = {.ask = DOVEADM_STATUS};
    memset(endless.user, 'a', sizeof(endless.user));
    CHECK(doveadm_command(&config, &endless, -1) == NULL);
}

static void a_file_comes_with_the_questions_that_need_one(void)
{
    CHECK_STR_EQ(command(DOVEADM_STATUS_ALL, "", -1), "refused");
    CHECK_STR_EQ(command(DOVEADM_SESSION, "anna", -1), "refused");
    CHECK_STR_EQ(command(DOVEADM_STATUS, "anna", file_of("", 0)), "refused");
}

static const char *command_for(const char *users, size_t size)
{
    return command(DOVEADM_STATUS_ALL, "", file_of(users, size));
}

static void a_user_whom_the_feed_does_not_follow_is_refused(void)
{
    static const char *const bad[] = {"boss@a", "BOSS@a", "anna@b", "*@a"};
    config.users = (struct setting_list){.n = 1, .items = {"*@a"}};
    config.exclude_users = (struct setting_list){.n = 1, .items = {"boss@*"}};
    CHECK(strcmp(command_for("anna@a\nbo@a\n", 12), "refused") != 0);
    for (size_t i = 0; i < sizeof(bad) / sizeof(*bad); i++) {
        char list[32];
        CHECK_STR_EQ(command(DOVEADM_SESSION, bad[i], file_of("", 0)), "refused");
        CHECK_STR_EQ(command(DOVEADM_MESSAGES, bad[i], -1), "refused");
        CHECK_STR_EQ(command(DOVEADM_KEPT, bad[i], -1), "refused");
        CHECK_STR_EQ(
            command_for(list, (size_t)snprintf(list, sizeof(list), "anna@a\n%s\n", bad[i])),
            "refused");
    }
    CHECK_STR_EQ(command_for("anna@a\nboss@a", 13), "refused");
    CHECK_STR_EQ(command_for("anna@a\0x\n", 9), "refused");
    config.users.n = config.exclude_users.n = 0;
}

static void a_session_is_told_nothing_but_to_expunge_nothing(void)
{
    static const char *const bad[] = {"a/autoexpunge=1",
                                      "mail_location=/x",
                                      "a/autoexpunge=0=0",
                                      "a/autoexpunge",
                                      "/autoexpunge=0",
                                      "mail_plugins=x/autoexpunge=0",
                                      ""};
    for (size_t i = 0; i < sizeof(bad) / sizeof(*bad); i++) {
        CHECK_STR_EQ(command(DOVEADM_SESSION, "anna", file_of(bad[i], strlen(bad[i]) + 1)),
                     "refused");
    }
    CHECK_STR_EQ(command(DOVEADM_SESSION, "anna", file_of("a/autoexpunge=0", 15)), "refused");
}

CHECK_MAIN
{
    RUN(the_words_are_fixed);
    RUN(a_question_names_one_user_or_none);
    RUN(a_file_comes_with_the_questions_that_need_one);
    RUN(a_user_whom_the_feed_does_not_follow_is_refused);
    RUN(a_session_is_told_nothing_but_to_expunge_nothing);
    RUN(sessions_are_told_to_expunge_nothing);
    RUN(success_is_whole_whatever_was_said);
    RUN(a_mailbox_that_does_not_exist_is_none_that_is_missing);
    RUN(a_file_beside_the_mailboxes_is_none_that_is_missing);
    RUN(debug_lines_and_warnings_say_nothing_of_mailboxes);
    RUN(a_last_line_without_its_end_counts_too);
    RUN(what_a_child_took_is_known_at_its_end);
    RUN(any_other_problem_makes_it_incomplete);
    RUN(a_dovecot_that_does_not_run_is_unreachable);
}
