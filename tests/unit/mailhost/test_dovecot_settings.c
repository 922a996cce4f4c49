/* What `doveadm config -n` of both versions says, shortened. */
#include "mailhost/dovecot/dovecot_settings.h"

#include "mailhost/helper/answer_filter.h"
#include "tests/lib/check.h"

static struct dovecot_settings settings;
static struct feed_config config;

static const char *filtered(enum doveadm_ask ask, const char *text)
{
    static char passed[4000];
    passed[0] = '\0';
    FILE *in = fmemopen((char *)(uintptr_t)text, strlen(text), "r");
    FILE *out = fmemopen(passed, sizeof(passed), "w");
    CHECK(answer_filter_copy(&config, ask, in, out));
    fclose(in);
    fclose(out);
    return passed;
}

static void take_text(const char *text)
{
    char copy[4000], *rest = copy, *line;
    snprintf(copy, sizeof(copy), "%s", text);
    memset(&settings, 0, sizeof(settings));
    settings.copied = &config.copy_namespaces;
    while ((line = strsep(&rest, "\n")) != NULL) {
        dovecot_settings_take(&settings, line);
    }
    dovecot_settings_end(&settings);
}

/* The feed must learn the same from what the helper lets pass. */
static const struct store_facts *read_settings(const char *text)
{
    struct store_facts behind_the_helper;
    take_text(filtered(DOVEADM_SETTINGS, text));
    memcpy(&behind_the_helper, &settings.facts, sizeof(behind_the_helper));
    take_text(text);
    CHECK_MEM_EQ(&behind_the_helper, &settings.facts, sizeof(behind_the_helper));
    return &settings.facts;
}

static void dovecot_2_3_is_understood(void)
{
    const struct store_facts *f = read_settings(
        "# 2.3.19.1 (9b53102964): /etc/dovecot/dovecot.conf\n"
        "# OS: Linux 6.1.0 x86_64 Debian 12.11\n"
        "doveadm_port = 12345\n"
        "mail_attribute_dict = file:%h/attributes\n"
        "mail_location = maildir:~/Maildir\n"
        "mail_plugins = \" acl quota\"\n"
        "namespace arch {\n"
        "  location = maildir:~/arch\n"
        "  prefix = Archive/\n"
        "}\n"
        "namespace inbox {\n"
        "  inbox = yes\n"
        "  location = \n"
        "  mailbox Trash {\n"
        "    auto = no\n"
        "  }\n"
        "  mailbox \"a/b = c\" {\n"
        "  }\n"
        "  prefix = INBOX/\n"
        "  separator = /\n"
        "}\n"
        "namespace public {\n"
        "  type = public\n"
        "}\n"
        "plugin {\n"
        "  quota_rule = *:storage=2G\n"
        "  quota_rule2 = Trash:storage=+100M\n"
        "}\n"
        "protocol lmtp {\n"
        "  mail_plugins = acl quota sieve\n"
        "}\n");
    CHECK_EQ(f->version, 203);
    CHECK_EQ(f->traits, STORE_METADATA | STORE_ACL | STORE_SIEVE | STORE_PUBLIC | STORE_APART |
                            STORE_DOTLESS | STORE_DOVEADM_PORT);
    CHECK_EQ(f->quota_bytes, 2ull << 30);
    CHECK_EQ(f->separator, '/');
    CHECK_STR_EQ(f->prefix, "INBOX/");
}

static void dovecot_2_4_is_understood(void)
{
    const struct store_facts *f = read_settings(
        "# 2.4.1-4 (7d8c0e5759): /etc/dovecot/dovecot.conf\n"
        "dovecot_config_version = 2.4.0\n"
        "mail_driver = mdbox\n"
        "mail_plugins {\n"
        "  acl = yes\n"
        "  mail_crypt = no\n"
        "}\n"
        "namespace inbox {\n"
        "  inbox = yes\n"
        "  mail_path = ~/mdbox\n"
        "}\n"
        "mail_attribute {\n"
        "  dict file {\n"
        "    path = ~/attributes\n"
        "  }\n"
        "}\n"
        "quota \"User quota\" {\n"
        "  storage_size = 500 M\n"
        "}\n"
        "protocol lmtp {\n"
        "  mail_plugins {\n"
        "    sieve = yes\n"
        "  }\n"
        "}\n");
    CHECK_EQ(f->version, 204);
    CHECK_EQ(f->traits, STORE_METADATA | STORE_ACL | STORE_SIEVE);
    CHECK_EQ(f->quota_bytes, 500ull << 20);
    CHECK_EQ(f->separator, '/');
    CHECK_STR_EQ(f->prefix, "");
}

static void an_inbox_with_a_location_of_its_own_is_left_out_by_2_3(void)
{
    CHECK_EQ(read_settings("# 2.3.19 (x): y\nnamespace inbox {\n  inbox = yes\n"
                           "  location = mdbox:~/mdbox\n}\n")
                 ->traits,
             STORE_INBOX_APART);
}

static void maildir_separates_by_dots_unless_told_otherwise(void)
{
    CHECK_EQ(read_settings("mail_location = maildir:~/Maildir\n")->separator, '.');
    CHECK_EQ(read_settings("mail_location = maildir:~/Maildir:LAYOUT=fs\n")->separator, '/');
    CHECK_EQ(read_settings("mail_driver = maildir\n")->separator, '.');
}

#define V23 "# 2.3.19 (x): y\n"
#define V24 "# 2.4.1 (x): y\n"
#define KEPT_SPACE \
    "  namespace mailquorum {\n    location = maildir:/k\n    prefix = " KEPT_PREFIX "\n  }\n"
#define KEPT_SERVER "service doveadm {\n  executable = doveadm-server -o a=" KEPT_PREFIX "\n}\n"

#define LAZY_2_4               "  mail_plugins {\n    lazy_expunge = yes\n  }\n"
#define DOVEADM(plugins, more) "protocol doveadm {\n  mail_plugins = " plugins "\n" more "}\n"
#define LISTENER(service, port) \
    "service " service " {\n  inet_listener {\n    port = " port "\n  }\n}\n"

static void each_trait_follows_its_settings(void)
{
    static const struct {
        const char *text;
        uint32_t traits;
    } rows[] = {
        {V23 KEPT_SERVER DOVEADM("lazy_expunge", KEPT_SPACE), STORE_RETENTION},
        {V23 DOVEADM("lazy_expunge", KEPT_SPACE), 0},
        {V23 KEPT_SERVER DOVEADM("lazy_expunge", ""), 0},
        {V23 "mail_plugins = lazy_expunge\n" KEPT_SERVER DOVEADM("fts", KEPT_SPACE), 0},
        {V24 KEPT_SERVER "protocol doveadm {\n" LAZY_2_4 KEPT_SPACE "}\n", STORE_RETENTION},
        {V23 "mail_plugins = zlib\n" DOVEADM("quota", ""), STORE_PLUGIN_MISSING},
        {V23 "mail_plugins = zlib fts\n" DOVEADM("\" zlib\"", ""), 0},
        {V24 "mail_plugins = listescape\n" DOVEADM("quota", ""), 0},
        {V23 "mail_location = mbox:~/mail:INBOX=/var/mail/%u\n", STORE_MBOX},
        {V23 "mail_location = mdbox:~/mbox:INDEX=MEMORY\n", STORE_NO_INDEX},
        {V24 "mail_driver = mbox\nmail_index_path = MEMORY\n", STORE_MBOX | STORE_NO_INDEX},
        {V24 "mail_driver = mbox\nnamespace a {\n  inbox = yes\n  mail_driver = sdbox\n}\n", 0},
        {V23 "namespace a {\n  location = virtual:/v\n  prefix = All/\n}\n", 0},
        {V24 "namespace a {\n  mail_driver = virtual\n  mail_path = /v\n  prefix = All/\n}\n", 0},
        {V23 "namespace a {\n  location = virtual:/v\n  prefix = Copied/\n}\n",
         STORE_VIRTUAL_COPIED},
        {V23 "namespace a {\n  location = mbox:/v\n  prefix = Copied/\n}\n", STORE_MBOX},
        {V23 LISTENER("doveadm", "12345"), STORE_DOVEADM_OPEN},
        {V23 LISTENER("doveadm", "0") LISTENER("lmtp", "24"), 0},
    };
    config.copy_namespaces = (struct setting_list){.n = 1, .items = {"Copied/"}};
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        CHECK_EQ(i << 32 | read_settings(rows[i].text)->traits, i << 32 | rows[i].traits);
    }
}

static void both_versions_can_have_the_same_pop3_format(void)
{
    uint64_t courier = read_settings("pop3_uidl_format = %v.%u\n")->uidl_format;
    CHECK(courier != 0 && courier != read_settings("pop3_uidl_format = %u.%v\n")->uidl_format);
    CHECK_EQ(read_settings("pop3_uidl_format = %{uidvalidity}.%{uid}\n")->uidl_format, courier);
    CHECK_EQ(
        read_settings("pop3_uidl_format = %{uid | hex(8)}%{uidvalidity | hex(8)}\n")->uidl_format,
        0u);
}

static void no_secret_passes_the_helper(void)
{
    CHECK_STR_EQ(filtered(DOVEADM_SETTINGS, V23 "# SECRET\n"
                                                "doveadm_password = SECRET {\n"
                                                "mail_attribute_dict = redis:password=SECRET\n"
                                                "passdb {\n  args = SECRET\n  driver = static\n}\n"
                                                "service a {\n  executable = login SECRET\n}\n"
                                                "x = driver = SECRET\n"),
                 V23
                 "mail_attribute_dict = redis:\npassdb {\n  driver = static\n}\n"
                 "service a {\n  executable = yes\n}\n");
    CHECK_STR_EQ(filtered(DOVEADM_CONFIG,
                          "doveadm_password=SECRET/driver=SECRET\n"
                          "imapc_password=SECRET {\nSECRET\n"
                          "namespace/a/location=imapc:SECRET\n"
                          "namespace/a/mailbox/Trash/autoexpunge=30 days\n"),
                 "namespace/a/location=imapc:\nnamespace/a/mailbox/Trash/autoexpunge=30 days\n");
    config.exclude_users = (struct setting_list){.n = 1, .items = {"boss"}};
    CHECK_STR_EQ(filtered(DOVEADM_USERS, "anna\nboss\nbo"), "anna\nbo\n");
}

static void other_text_does_no_harm(void)
{
    CHECK_EQ(read_settings("}\n}\n{\n=\n = x\na {\nb {\nc {\nd {\ne {\nf {\ng {\nh {\ni {\nj {\n"
                           "inbox = yes\n}\n")
                 ->traits,
             0);
}

CHECK_MAIN
{
    RUN(dovecot_2_3_is_understood);
    RUN(dovecot_2_4_is_understood);
    RUN(an_inbox_with_a_location_of_its_own_is_left_out_by_2_3);
    RUN(maildir_separates_by_dots_unless_told_otherwise);
    RUN(each_trait_follows_its_settings);
    RUN(both_versions_can_have_the_same_pop3_format);
    RUN(no_secret_passes_the_helper);
    RUN(other_text_does_no_harm);
}
