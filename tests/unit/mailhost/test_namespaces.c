/* Which namespace a name belongs to. */
#include "mailhost/dovecot/config_sections.h"
#include "mailhost/dovecot/namespaces.h"
#include "mailhost/mailbox/visit.h"
#include "tests/lib/check.h"

static struct namespaces set;

static void add(const char *prefix, bool personal)
{
    CHECK_OK(namespaces_add(&set, prefix, strlen(prefix), personal));
}

static void the_longest_prefix_decides(void)
{
    memset(&set, 0, sizeof(set));
    add("", true);
    add("shared/", false);
    add("shared/mine/", true);
    CHECK(namespaces_own(&set, "Work/2026"));
    CHECK(namespaces_own(&set, "sharedish"));
    CHECK(!namespaces_own(&set, "shared/bob/INBOX"));
    CHECK(namespaces_own(&set, "shared/mine/x"));
}

static void inbox_and_what_fits_no_prefix_are_the_users_own(void)
{
    memset(&set, 0, sizeof(set));
    CHECK(namespaces_own(&set, "Work"));
    add("INBOX.", true);
    add("", false);
    CHECK(namespaces_own(&set, "INBOX"));
    CHECK(namespaces_own(&set, "INBOX.Work"));
    CHECK(!namespaces_own(&set, "Work"));
}

static void prefixes_are_compared_as_doveadm_prints_names(void)
{
    memset(&set, 0, sizeof(set));
    add("", true);
    add("&U,BTFw-/", false);
    CHECK(!namespaces_own(&set, "台北/x"));
}

static void other_sets_have_another_hash(void)
{
    struct namespaces one;
    memset(&set, 0, sizeof(set));
    add("", true);
    one = set;
    CHECK_NE(one.hash, 0u);
    add("shared/", false);
    CHECK_NE(one.hash, set.hash);
    memset(&set, 0, sizeof(set));
    add("", false);
    CHECK_NE(one.hash, set.hash);
}

static void what_is_too_much_is_refused(void)
{
    char prefix[NAMESPACE_PREFIX_MAX + 2];
    memset(&set, 0, sizeof(set));
    memset(prefix, 'x', sizeof(prefix));
    CHECK_EQ(namespaces_add(&set, prefix, sizeof(prefix), true), STATUS_TOO_BIG);
    CHECK_EQ(namespaces_add(&set, "&bad", 4, true), STATUS_MALFORMED);
    for (unsigned i = 0; i < NAMESPACES_MAX; i++) {
        add("x/", false);
    }
    CHECK_EQ(namespaces_add(&set, "y/", 2, true), STATUS_TOO_BIG);
}

/* What listings can tell: only of a user whose own last session said the same as the one that is
 * remembered. */
static void excluded_names_and_foreign_ones_are_left_out_of_listings(void)
{
    static struct feed_config config;
    static struct visit_world world;
    struct feed_user *u = calloc(1, sizeof(*u) + 5);
    config.exclude.n = 1;
    snprintf(config.exclude.items[0], sizeof(config.exclude.items[0]), "Virtual/");
    world.config = &config;
    memset(&set, 0, sizeof(set));
    add("", true);
    add("shared/", false);
    world.namespaces = set;
    CHECK(visit_maybe_own(&world, u, "shared/x")); /* it had no session yet */
    CHECK(!visit_maybe_own(&world, u, "Virtual/All"));
    CHECK(visit_maybe_own(&world, u, "Virtually"));
    u->namespaces_hash = set.hash;
    CHECK(!visit_maybe_own(&world, u, "shared/x"));
    CHECK(visit_maybe_own(&world, u, "Work"));
    u->namespaces_hash = set.hash + 1;
    CHECK(visit_maybe_own(&world, u, "shared/x"));
    free(u);
}

static struct namespace_settings settings;

static void take(const char *const *lines)
{
    for (; *lines != NULL; lines++) {
        namespace_settings_take(&settings, *lines);
    }
}

static void private_mail_that_no_listing_has_is_found(void)
{
    settings.n = 0;
    take((const char *const[]){
        "userdb/0/driver=passwd", "namespace/inbox/prefix=", "namespace/inbox/list=yes",
        "namespace/old/type=private", "namespace/old/location=maildir:~/old",
        "namespace/old/prefix=Old/", "namespace/old/list=no", "namespace/again/prefix=Again/",
        "namespace/again/list=no", "namespace/again/location=", NULL});
    CHECK(namespace_settings_unlisted(&settings, "Old/"));
    CHECK(!namespace_settings_unlisted(&settings, "Again/")); /* the same mail */
    CHECK(!namespace_settings_unlisted(&settings, ""));
    take((const char *const[]){"namespace/old/list=children", NULL});
    CHECK(!namespace_settings_unlisted(&settings, "Old/"));
    for (unsigned i = 0; i < 2 * NAMESPACES_MAX; i++) {
        char line[40];
        snprintf(line, sizeof(line), "namespace/%u/prefix=x", i);
        namespace_settings_take(&settings, line);
    }
    CHECK_EQ(settings.n, NAMESPACES_MAX);
}

static void virtual_folders_are_those_below_their_prefix(void)
{
    settings.n = 0;
    take((const char *const[]){"namespace/a/prefix=All/", "namespace/a/location=virtual:~/all",
                               "namespace/b/mail_driver=virtual", "namespace/b/prefix=Search.",
                               "namespace/c/location=virtual:~/x", "namespace/c/prefix=", NULL});
    CHECK(namespace_settings_virtual(&settings, "All/mail"));
    CHECK(namespace_settings_virtual(&settings, "Search.mail"));
    CHECK(!namespace_settings_virtual(&settings, "Allotment"));
    CHECK(!namespace_settings_virtual(&settings, "INBOX"));
}

static void sections_become_lines_with_their_names(void)
{
    static struct config_sections s;
    static const char *const lines[][2] = {
        {"# 2.4.1-4 (7d8c0e5759): /etc/dovecot/dovecot.conf", NULL},
        {"mail_path = ~/Maildir", "mail_path=~/Maildir"},
        {"protocols {", NULL},
        {"  imap = yes", "protocols/imap=yes"},
        {"}", NULL},
        {"userdb passwd {", "userdb/passwd/driver=passwd"},
        {"}", NULL},
        {"namespace archive {", "namespace/archive/driver=archive"},
        {"  mailbox \"Sent \\\"Items\" {",
         "namespace/archive/mailbox/Sent \"Items/driver=Sent \"Items"},
        {"    special_use = \"\\\\Sent\"",
         "namespace/archive/mailbox/Sent \"Items/special_use=\\Sent"},
        {"  }", NULL},
        {"  prefix = \"Old = {\"", "namespace/archive/prefix=Old = {"},
        {"}", NULL},
        {"}", NULL},
        {"a = ", "a="},
    };
    for (size_t i = 0; i < sizeof(lines) / sizeof(*lines); i++) {
        const char *line = config_sections_take(&s, lines[i][0]);
        CHECK((line == NULL) == (lines[i][1] == NULL));
        CHECK_STR_EQ(line != NULL ? line : "", lines[i][1] != NULL ? lines[i][1] : "");
    }
}

static void sections_that_are_too_deep_or_too_long_are_left_out(void)
{
    static struct config_sections s;
    char line[CONFIG_LINE_MAX + 100];
    for (unsigned i = 0; i < 2 * CONFIG_DEPTH_MAX; i++) {
        config_sections_take(&s, "x {");
    }
    CHECK(config_sections_take(&s, "a = b") == NULL);
    for (unsigned i = 0; i < 2 * CONFIG_DEPTH_MAX; i++) {
        config_sections_take(&s, "}");
    }
    CHECK_STR_EQ(config_sections_take(&s, "a = b"), "a=b");
    memset(line, 'x', sizeof(line));
    memcpy(line + sizeof(line) - 3, " {", 3);
    CHECK(config_sections_take(&s, line) == NULL);
    CHECK(config_sections_take(&s, "a = b") == NULL);
    config_sections_take(&s, "}");
    memcpy(line + sizeof(line) - 6, " = xx", 6);
    CHECK(config_sections_take(&s, line) == NULL);
    CHECK_STR_EQ(config_sections_take(&s, "a = b"), "a=b");
}

CHECK_MAIN
{
    RUN(the_longest_prefix_decides);
    RUN(inbox_and_what_fits_no_prefix_are_the_users_own);
    RUN(prefixes_are_compared_as_doveadm_prints_names);
    RUN(other_sets_have_another_hash);
    RUN(excluded_names_and_foreign_ones_are_left_out_of_listings);
    RUN(what_is_too_much_is_refused);
    RUN(private_mail_that_no_listing_has_is_found);
    RUN(virtual_folders_are_those_below_their_prefix);
    RUN(sections_become_lines_with_their_names);
    RUN(sections_that_are_too_deep_or_too_long_are_left_out);
}
