/* What `doveadm config -n` of both versions says, shortened. */
#include "mailhost/dovecot/dovecot_settings.h"

#include "tests/lib/check.h"

static struct dovecot_settings settings;

static const struct store_facts *read_settings(const char *text)
{
    char copy[4000], *rest = copy, *line;
    snprintf(copy, sizeof(copy), "%s", text);
    memset(&settings, 0, sizeof(settings));
    while ((line = strsep(&rest, "\n")) != NULL) {
        dovecot_settings_take(&settings, line);
    }
    dovecot_settings_end(&settings);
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
    RUN(other_text_does_no_harm);
}
