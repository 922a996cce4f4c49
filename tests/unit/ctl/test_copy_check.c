/* Two mail stores side by side: what would be lost is named, and nothing else. */
#include "ctl/model/copy_check.h"

#include "tests/lib/check.h"

#define GB (1ull << 30)

static struct copy_store beijing, shanghai;
static size_t refusals;

static void two_equal_stores(void)
{
    static const struct store_facts facts = {
        .version = 203,
        .traits = STORE_SIEVE | STORE_RETENTION,
        .quota_bytes = GB,
        .free_bytes = 100 * GB,
        .separator = '/',
        .probe = STORE_PROBE_PASSED,
    };
    static const Mq__FeedStatus feed = {.users = 2, .copy_to = (char *)""};
    beijing = (struct copy_store){"beijing", &feed, 1, 10 * GB, 0, "", facts};
    store_facts_add_user(&beijing.facts, "anna");
    store_facts_add_user(&beijing.facts, "bo");
    shanghai = (struct copy_store){"shanghai", &feed, 1, 10 * GB, 0, "", beijing.facts};
}

/* "users sieve ": what the findings are about, in their order */
static const char *findings(void)
{
    static char out[400];
    struct screen s;
    screen_init(&s, "test");
    refusals = copy_check_pair(&beijing, &shanghai, &s);
    out[0] = '\0';
    for (size_t i = 0; i < json_array_size(s.messages); i++) {
        size_t n = strlen(out);
        snprintf(out + n, sizeof(out) - n, "%s ",
                 json_string_value(json_object_get(json_array_get(s.messages, i), "object")));
    }
    screen_deinit(&s);
    return out;
}

static void equal_stores_can_be_copies_of_each_other(void)
{
    two_equal_stores();
    CHECK_STR_EQ(findings(), "");
    shanghai.facts.version = 204;
    CHECK_STR_EQ(findings(), "");
}

static void what_only_the_home_uses_would_be_lost(void)
{
    two_equal_stores();
    beijing.facts.traits |= STORE_ACL | STORE_METADATA | STORE_CRYPT | STORE_PUBLIC;
    shanghai.facts.traits &= ~(uint32_t)STORE_SIEVE;
    CHECK_STR_EQ(findings(), "public sieve acl metadata mail_crypt ");
    beijing.homes = 0; /* nobody would miss it */
    CHECK_STR_EQ(findings(), "");
}

static void a_key_that_needs_a_password_is_named_whatever_the_copy_has(void)
{
    two_equal_stores();
    beijing.facts.traits |= STORE_CRYPT | STORE_CRYPT_PASSWORD;
    shanghai.facts.traits |= STORE_CRYPT;
    CHECK_STR_EQ(findings(), "mail_crypt ");
}

static void only_a_store_with_a_partner_needs_no_probe_message(void)
{
    two_equal_stores();
    beijing.facts.probe = STORE_PROBE_NOT_READ;
    shanghai.facts.probe = STORE_PROBE_UNTRIED;
    CHECK_STR_EQ(findings(), "probe probe ");
    CHECK_EQ(refusals, 2);
    beijing.facts.probe = STORE_PROBE_UNTRIED;
    beijing.feed = shanghai.feed = &(Mq__FeedStatus){.copy_to = (char *)"other"};
    CHECK_STR_EQ(findings(), "");
}

static void a_copy_needs_room_for_what_exists_once(void)
{
    two_equal_stores();
    shanghai.facts.free_bytes = 10 * GB + 1;
    CHECK_STR_EQ(findings(), "");
    shanghai.facts.free_bytes = 10 * GB;
    CHECK_STR_EQ(findings(), "space ");
}

static void a_smaller_quota_is_named_and_a_larger_one_is_not(void)
{
    two_equal_stores();
    shanghai.homes = 0;
    shanghai.facts.quota_bytes = GB + 1;
    CHECK_STR_EQ(findings(), "");
    shanghai.facts.quota_bytes = 0;
    CHECK_STR_EQ(findings(), "");
    shanghai.facts.quota_bytes = GB - 1;
    CHECK_STR_EQ(findings(), "quota ");
    beijing.facts.quota_bytes = 0;
    CHECK_STR_EQ(findings(), "quota ");
}

static void folders_need_the_same_prefix_and_separator(void)
{
    two_equal_stores();
    beijing.facts.separator = '.';
    snprintf(beijing.facts.prefix, STORE_PREFIX_SIZE, "INBOX.");
    CHECK_STR_EQ(findings(), "prefix separator ");
}

static void folders_that_dovecot_leaves_out_are_named(void)
{
    two_equal_stores();
    shanghai.homes = 0;
    beijing.facts.traits |= STORE_APART | STORE_DOVEADM_PORT;
    shanghai.facts.traits |= STORE_APART | STORE_INBOX_APART;
    CHECK_STR_EQ(findings(), "location doveadm_port namespace ");
}

static void what_cannot_be_copied_safely_forbids_the_pair(void)
{
    static const struct {
        enum store_trait changed;
        const char *findings;
        size_t refusals;
    } rows[] = {{STORE_RETENTION, "retention ", 1},    {STORE_MBOX, "mbox ", 1},
                {STORE_NO_INDEX, "index ", 1},         {STORE_PLUGIN_MISSING, "plugins ", 1},
                {STORE_VIRTUAL_COPIED, "virtual ", 1}, {STORE_DOVEADM_OPEN, "inet_listener ", 0}};
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        two_equal_stores();
        shanghai.homes = 0; /* it may become a home */
        shanghai.facts.traits ^= rows[i].changed;
        CHECK_STR_EQ(findings(), rows[i].findings);
        CHECK_EQ(refusals, rows[i].refusals);
    }
    two_equal_stores();
    beijing.facts.uidl_format = 1;
    CHECK_STR_EQ(findings(), "pop3_uidl_format ");
    CHECK_EQ(refusals, 1u);
}

static void a_format_without_dots_changes_names_of_folders(void)
{
    two_equal_stores();
    shanghai.facts.traits |= STORE_DOTLESS;
    CHECK_STR_EQ(findings(), "dots ");
    shanghai.homes = 0;
    shanghai.facts.traits = beijing.facts.traits;
    beijing.facts.traits |= STORE_DOTLESS;
    CHECK_STR_EQ(findings(), "");
}

static void a_user_whom_one_store_does_not_know_is_found(void)
{
    two_equal_stores();
    store_facts_add_user(&beijing.facts, "li");
    CHECK(store_facts_lacks(&beijing.facts, &shanghai.facts, "li"));
    CHECK(!store_facts_lacks(&shanghai.facts, &beijing.facts, "li"));
    CHECK(!store_facts_lacks(&beijing.facts, &shanghai.facts, "anna"));
    CHECK_STR_EQ(findings(), "users "); /* li has no mail yet */
    beijing.unknown = 1;
    CHECK_STR_EQ(findings(), "users ");
}

static void other_versions_of_dovecot_are_named(void)
{
    two_equal_stores();
    beijing.facts.version = 202;
    CHECK_STR_EQ(findings(), "version ");
}

static void a_store_of_which_nothing_is_known_is_no_good_copy(void)
{
    two_equal_stores();
    beijing.facts.version = 0;
    CHECK_STR_EQ(findings(), "dovecot ");
    shanghai.feed = NULL;
    CHECK_STR_EQ(findings(), "dovecot dovecot ");
}

static void facts_travel_whole_or_not_at_all(void)
{
    struct store_facts back;
    Mq__StoreFacts m;
    char prefix[STORE_PREFIX_SIZE + 1] = "INBOX/";
    two_equal_stores();
    snprintf(beijing.facts.prefix, STORE_PREFIX_SIZE, "INBOX/");
    beijing.facts.uidl_format = 7;
    store_facts_encode(&beijing.facts, &m);
    CHECK(store_facts_decode(&m, &back));
    CHECK_MEM_EQ(&back, &beijing.facts, sizeof(back));
    m.n_users--;
    CHECK(!store_facts_decode(&m, &back));
    m.n_users++;
    memset(prefix, 'x', sizeof(prefix) - 1);
    m.prefix = prefix;
    CHECK(!store_facts_decode(&m, &back));
}

CHECK_MAIN
{
    RUN(equal_stores_can_be_copies_of_each_other);
    RUN(what_only_the_home_uses_would_be_lost);
    RUN(a_key_that_needs_a_password_is_named_whatever_the_copy_has);
    RUN(only_a_store_with_a_partner_needs_no_probe_message);
    RUN(a_copy_needs_room_for_what_exists_once);
    RUN(a_smaller_quota_is_named_and_a_larger_one_is_not);
    RUN(folders_need_the_same_prefix_and_separator);
    RUN(folders_that_dovecot_leaves_out_are_named);
    RUN(what_cannot_be_copied_safely_forbids_the_pair);
    RUN(a_format_without_dots_changes_names_of_folders);
    RUN(a_user_whom_one_store_does_not_know_is_found);
    RUN(other_versions_of_dovecot_are_named);
    RUN(a_store_of_which_nothing_is_known_is_no_good_copy);
    RUN(facts_travel_whole_or_not_at_all);
}
