/* The decisions about shadows: the 250, the end of a shadow, a replay, and the settings. */
#include "mailhost/shadow/shadows.h"

#include "mailhost/shadow/queue_file.h"
#include "tests/lib/check.h"

#define FIRE_MS       UINT64_C(1800000000000)
#define FILE_OF(text) ((struct bytes){(const uint8_t *)(text), sizeof(text) - 1})

#define VERDICT(...) shadows_verdict(&(struct verdict_facts){__VA_ARGS__})

static void require_accepts_with_two_shadows_or_when_it_may_be_alone(void)
{
    CHECK_EQ(VERDICT(.requires = true, .synced = true, .mirrored = true), SHADOWS_ACCEPT);
    CHECK_EQ(VERDICT(.requires = true, .mirrored = true), SHADOWS_WAIT);
    CHECK_EQ(VERDICT(.requires = true, .synced = true, .may_be_alone = true), SHADOWS_WAIT);
    CHECK_EQ(VERDICT(.requires = true, .synced = true, .silent = true), SHADOWS_WAIT);
    CHECK_EQ(VERDICT(.requires = true, .silent = true, .may_be_alone = true), SHADOWS_WAIT);
    CHECK_EQ(VERDICT(.requires = true, .synced = true, .silent = true, .may_be_alone = true),
             SHADOWS_ACCEPT);
    CHECK_EQ(VERDICT(.requires = true, .synced = true, .silent = true, .refused = true),
             SHADOWS_DEFER);
    CHECK_EQ(VERDICT(.requires = true, .late = true), SHADOWS_DEFER);
    CHECK_EQ(VERDICT(.requires = true, .failed = STATUS_NO_SPACE, .may_be_alone = true),
             SHADOWS_ACCEPT);
    CHECK_EQ(VERDICT(.requires = true, .failed = STATUS_CLOSED), SHADOWS_WAIT);
    CHECK_EQ(VERDICT(.requires = true, .failed = STATUS_CLOSED, .may_be_alone = true),
             SHADOWS_ACCEPT);
    CHECK_EQ(VERDICT(.requires = true, .failed = STATUS_WRONG_FORMAT, .may_be_alone = true),
             SHADOWS_DEFER);
}

static void prefer_never_defers(void)
{
    for (unsigned i = 0; i < 256; i++) {
        static const enum status failures[] = {OK, STATUS_NO_SPACE, STATUS_WRONG_FORMAT, STATUS_IO};
        CHECK_NE(VERDICT(false, failures[i >> 6], i & 1, i & 2, i & 4, i & 8, i & 16, i & 32),
                 SHADOWS_DEFER);
    }
}

static void a_shadow_stays_until_both_stores_are_safe(void)
{
    struct shadow x = {.size = 1, .state_ms = FIRE_MS};
    uint64_t past_ms = FIRE_MS + SHADOW_SAFE_MS + 1, old_ms = FIRE_MS + SHADOW_KEPT_MS + 1;
    CHECK_EQ(shadow_fate(&x, FIRE_MS, old_ms, old_ms), FATE_STAYS);
    x.state = SHADOW_ENDED;
    CHECK_EQ(shadow_fate(&x, FIRE_MS, past_ms - 1, past_ms), FATE_MAY_GO);
    CHECK_EQ(shadow_fate(&x, FIRE_MS, past_ms, past_ms), FATE_GOES);
    CHECK_EQ(shadow_fate(&x, FIRE_MS, 0, old_ms), FATE_GOES);
    CHECK_EQ(shadow_fate(&x, UINT64_MAX, old_ms, old_ms), FATE_STAYS); /* its account is absent */
    CHECK_EQ(shadow_fate(&x, old_ms, old_ms + 1, old_ms + 1), FATE_MAY_GO); /* it has returned */
    x.replays = true;
    CHECK_EQ(shadow_fate(&x, FIRE_MS, old_ms, old_ms), FATE_STAYS);
    x = (struct shadow){
        .size = 1, .state = SHADOW_VANISHED, .flags = SHADOW_ALARMS, .state_ms = FIRE_MS};
    CHECK_EQ(shadow_fate(&x, FIRE_MS, past_ms, past_ms), FATE_STAYS);
    x = (struct shadow){
        .size = 1, .state = SHADOW_ENDED, .flags = SHADOW_TAKEN, .state_ms = FIRE_MS};
    CHECK_EQ(shadow_fate(&x, FIRE_MS, past_ms, past_ms), FATE_LOSES_FILE);
}

static void a_replay_skips_only_what_is_safe(void)
{
    static const struct {
        enum side side;
        enum shadow_state state;
        enum outcome outcome;
        int at_s; /* after the fire; the safe time is 20 s before it */
        bool lost;
        enum replay_step step;
    } rows[] = {
        {SIDE_PARTNER, SHADOW_WAITS, OUTCOME_NONE, 0, false, REPLAY_LOOK},
        {SIDE_PARTNER, SHADOW_WAITS, OUTCOME_SENT, -1, true, REPLAY_SKIP},
        {SIDE_PARTNER, SHADOW_WAITS, OUTCOME_MARKED, -1, true, REPLAY_LOOK},
        {SIDE_PARTNER, SHADOW_ENDED, OUTCOME_STORED, -1, false, REPLAY_SKIP},
        {SIDE_PARTNER, SHADOW_ENDED, OUTCOME_STORED, -19, true, REPLAY_LOOK},
        {SIDE_PARTNER, SHADOW_ENDED, OUTCOME_STORED, -30, true, REPLAY_SKIP},
        {SIDE_PARTNER, SHADOW_ENDED, OUTCOME_BOUNCED, -1, false, REPLAY_LOOK},
        {SIDE_PARTNER, SHADOW_ENDED, OUTCOME_REPLAYED, 30, true, REPLAY_SKIP},
        {SIDE_OWN, SHADOW_WAITS, OUTCOME_DEFERRED, -1, true, REPLAY_SKIP},
        {SIDE_OWN, SHADOW_ENDED, OUTCOME_STORED, 3600, true, REPLAY_LOOK},
        {SIDE_OWN, SHADOW_ENDED, OUTCOME_NONE, -1, true, REPLAY_LOOK},
        {SIDE_OWN, SHADOW_DELETED, OUTCOME_NONE, -1, true, REPLAY_SKIP},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        uint64_t at_ms = FIRE_MS + (uint64_t)(rows[i].at_s * 1000);
        struct shadow x = {.side = rows[i].side,
                           .state = rows[i].state,
                           .flags = rows[i].side == SIDE_PARTNER ? SHADOW_TAKEN : 0,
                           .since_ms = FIRE_MS - 60000,
                           .state_ms = at_ms};
        struct note n = {.outcome = (uint8_t)rows[i].outcome, .at_ms = at_ms};
        struct replay_facts f = {.has_user = true,
                                 .lost_ms = rows[i].lost ? FIRE_MS : 0,
                                 .safe_ms = rows[i].lost ? FIRE_MS - 20000 : 0};
        bool skips = rows[i].step == REPLAY_SKIP;
        CHECK_EQ(replay_plan(&x, &n, &f), rows[i].step);
        n.looks = REPLAY_LOOKS;
        CHECK_EQ(replay_plan(&x, &n, &f), skips ? REPLAY_SKIP : REPLAY_SEND);
        f.unsettled = true;
        CHECK_EQ(replay_plan(&x, &n, &f), skips ? REPLAY_SKIP : REPLAY_WAIT);
        f.absent = true;
        f.now_ms = FIRE_MS + 1000ull * SHADOW_KEPT_MS;
        CHECK_EQ(replay_plan(&x, &n, &f) == REPLAY_PARK, !skips && n.outcome == OUTCOME_STORED);
    }
}

static void mail_that_reaches_the_old_home_after_a_failback_is_not_replayed(void)
{
    struct shadow x = {.side = SIDE_OWN, .state = SHADOW_ENDED, .since_ms = FIRE_MS - 1000};
    struct replay_facts f = {.has_user = true, .lost_ms = FIRE_MS, .left_ms = FIRE_MS + 30000};
    struct note n = {.outcome = OUTCOME_STORED, .at_ms = f.left_ms - REPLAY_CLOCKS_MS};
    CHECK_EQ(replay_plan(&x, &n, &f), REPLAY_SKIP);
    n.at_ms--;
    CHECK_EQ(replay_plan(&x, &n, &f), REPLAY_LOOK);
    n.at_ms++; /* the old home has read its log late */
    x.flags = SHADOW_TAKEN;
    CHECK_EQ(replay_plan(&x, &n, &f), REPLAY_LOOK);
}

static void a_replayed_message_is_searched_for_until_its_checks_are_used_up(void)
{
    struct shadow x = {.side = SIDE_PARTNER, .flags = SHADOW_TAKEN};
    struct note n = {.outcome = OUTCOME_REPLAYED, .at_ms = FIRE_MS, .checks_left = REPLAY_CHECKS};
    struct replay_facts f = {.has_user = true, .now_ms = FIRE_MS + REPLAY_CHECK_MS};
    CHECK_EQ(replay_plan(&x, &n, &f), REPLAY_WAIT);
    f.knows_renames = true;
    for (uint64_t after_ms = REPLAY_CHECK_MS; n.checks_left > 0; n.checks_left--, after_ms *= 2) {
        f.now_ms = FIRE_MS + after_ms - 1;
        CHECK_EQ(replay_plan(&x, &n, &f), REPLAY_WAIT);
        f.now_ms++;
        CHECK_EQ(replay_plan(&x, &n, &f), REPLAY_CHECK);
    }
    CHECK_EQ(replay_plan(&x, &n, &f), REPLAY_SKIP);
}

static void a_delivery_by_local_is_repeated_if_its_end_is_not_known(void)
{
    struct shadow x = {.side = SIDE_PARTNER, .flags = SHADOW_TAKEN};
    struct note none = {0}, stored = {.outcome = OUTCOME_STORED, .at_ms = FIRE_MS};
    struct replay_facts f = {.has_user = true, .expands = true, .heard_ms = FIRE_MS};
    CHECK_EQ(replay_plan(&x, &none, &f), REPLAY_SEND);
    CHECK_EQ(replay_plan(&x, &stored, &f), REPLAY_SEND);
    f.heard_ms += REPLAY_LATE_MS + 1; /* it has waited for another recipient since */
    CHECK_EQ(replay_plan(&x, &stored, &f), REPLAY_SKIP);
    f.heard_ms = FIRE_MS;
    x.state = SHADOW_ENDED;
    CHECK_EQ(replay_plan(&x, &stored, &f), REPLAY_SKIP);
}

static void only_a_domain_that_local_may_get_counts_as_local(void)
{
    struct local_domains d = {0};
    CHECK(local_domains_have(&d, "anna@example.org"));
    local_domains_take("local:mx1\nmx1, Example.org localhost\n", &d);
    CHECK(local_domains_have(&d, "anna@example.org") && local_domains_have(&d, "root@localhost"));
    CHECK(!local_domains_have(&d, "anna@example.org.uk") && !local_domains_have(&d, "anna@"));
    local_domains_take("local:mx1\nmx1, hash:/etc/postfix/domains\n", &d);
    CHECK(local_domains_have(&d, "anna@example.net"));
    local_domains_take("lmtp:inet:mx1:24\nexample.org\n", &d);
    CHECK(!local_domains_have(&d, "anna@example.org"));
}

static void only_an_operator_takes_vanished_mail_that_may_have_been_deleted(void)
{
    struct shadow x = {.side = SIDE_PARTNER, .size = 1, .since_ms = FIRE_MS};
    struct queue_order fire = {FIRE_MS, TAKES_WAITING}, disk = {FIRE_MS, TAKES_VANISHED};
    CHECK(replay_takes(&x, fire, 0) && !replay_takes(&x, disk, 0));
    x.state = SHADOW_VANISHED;
    CHECK(!replay_takes(&x, fire, 0) && replay_takes(&x, disk, 0));
    x.state = SHADOW_DELETED;
    CHECK(!replay_takes(&x, fire, 0) && !replay_takes(&x, disk, 0));
}

static void an_unknown_or_unfinished_queue_file_is_refused_by_name(void)
{
    struct queue_file f;
    CHECK_OK(queue_file_read(FILE_OF("S\1aR\1bD\1c/\1dM\0N\17Message-ID: <x>X\0E\0"), &f, NULL));
    CHECK(f.recipients_n == 2 && !f.recipients[0].marked && f.recipients[1].marked);
    CHECK_STR_EQ(f.message_id, "x");
    queue_file_deinit(&f);
    CHECK_EQ(queue_file_read(FILE_OF("S\1aZ\1bM\0X\0E\0"), &f, NULL), STATUS_WRONG_FORMAT);
    CHECK_STR_EQ(f.why, "its envelope has an unknown record (record type 90)");
    CHECK_EQ(queue_file_read(FILE_OF("S\1aM\0X\0"), &f, NULL), STATUS_WRONG_FORMAT);
    CHECK_EQ(queue_file_read(FILE_OF("S\1ap\0013"), &f, NULL), STATUS_WRONG_FORMAT);
}

static bool plans(const char *main, const char *options, const char *change)
{
    struct postfix_settings now = {main, "10025 inet n - n - - smtpd -o a=b\n", options};
    struct postfix_plan plan = {0};
    bool refused = postfix_plan(&now, SHADOWS_REQUIRE, &plan) == STATUS_CONFLICT;
    bool has =
        refused ? strcmp(plan.first, change) == 0
                : memmem(plan.changes.data, plan.changes.size, change, strlen(change) + 1) != NULL;
    buffer_deinit(&plan.changes);
    return has;
}

static void our_milter_becomes_the_last_one_of_each_service(void)
{
    CHECK(plans("smtpd_milters = a, $mailquorum_milter, b\n", "", "=a, b,$mailquorum_milter"));
    CHECK(!plans("non_smtpd_milters = $smtpd_milters\n", "", "$smtpd_milters,$mailquorum_milter"));
    CHECK(plans("", "587/inet/smtpd_milters = a\n", "587/inet/smtpd_milters=a,$mailquorum_milter"));
    CHECK(plans("", "10025/inet/receive_override_options = no_milters\n",
                "10025/inet/smtpd_milters=$mailquorum_milter"));
    CHECK(plans("", "pickup/unix/receive_override_options = no_milters\n",
                "pickup/unix/receive_override_options"));
    CHECK(plans("non_smtpd_milters = $smtpd_milters, b\n", "", "non_smtpd_milters"));
}

static void mail_of_the_former_owner_of_a_name_is_searched_and_then_held(void)
{
    struct shadow x = {.state = SHADOW_ENDED, .since_ms = FIRE_MS - 9000, .notes_n = 2};
    struct replay_facts f = {
        .has_user = true, .lost_ms = FIRE_MS, .safe_ms = FIRE_MS, .former_ms = FIRE_MS - 1000};
    struct note n = {.outcome = OUTCOME_STORED, .at_ms = x.since_ms};
    CHECK_EQ(replay_plan(&x, &n, &f), REPLAY_HOLD);
    x.notes_n = 1;
    CHECK_EQ(replay_plan(&x, &n, &f), REPLAY_LOOK);
    n.looks = REPLAY_LOOKS;
    CHECK_EQ(replay_plan(&x, &n, &f), REPLAY_HOLD);
    x.since_ms = n.at_ms = f.former_ms;
    CHECK_EQ(replay_plan(&x, &n, &f), REPLAY_SEND);
    x.since_ms--; /* the feed has noted the delivery late */
    CHECK_EQ(replay_plan(&x, &n, &f), REPLAY_HOLD);
    f.vacant = f.unsettled = true;
    CHECK_EQ(replay_plan(&x, &n, &f), REPLAY_HOLD);
    f.restored = true;
    CHECK_EQ(replay_plan(&x, &n, &f), REPLAY_SKIP);
}

static void a_delivery_follows_a_rename_only_if_no_later_owner_can_have_got_it(void)
{
    struct shadow x = {.id = "4k6RfS2Wzgz1SZdq"};
    struct renames r = {0};
    uint64_t made_ms = x.since_ms = queue_id_us(x.id) / 1000, end_ms = made_ms + 500;
    renames_put(&r, &(struct rename){.ended_ms = end_ms, .heir = 1});
    CHECK(replay_find_rename(&x, end_ms - 1, &r, 0, UINT64_MAX) == r.all);
    CHECK(replay_find_rename(&x, end_ms - 1, &r, made_ms + 1, UINT64_MAX) == NULL);
    CHECK(replay_find_rename(&x, end_ms, &r, 0, UINT64_MAX) == NULL);
    CHECK(replay_find_rename(&x, end_ms, &r, 0, end_ms) == r.all);
    CHECK(replay_find_rename(&x, end_ms, &r, 0, end_ms + 1) == NULL);

    x.since_ms = made_ms + 240000; /* the clock of this host is ahead */
    CHECK(replay_find_rename(&x, x.since_ms, &r, 0, end_ms) == r.all);
    CHECK(replay_find_rename(&x, x.since_ms, &r, 0, UINT64_MAX) == NULL);
    x.since_ms = made_ms - 240000; /* it is behind, and the mail came after the end */
    r.all[0].ended_ms = made_ms;
    CHECK(replay_find_rename(&x, x.since_ms, &r, 0, UINT64_MAX) == NULL);
}

static void copied_mail_is_not_held_if_its_account_ends_after_the_fire(void)
{
    struct shadow x = {.state = SHADOW_ENDED, .since_ms = FIRE_MS - 9000, .notes_n = 1};
    struct replay_facts f = {.has_user = true,
                             .vacant = true,
                             .was_open = true,
                             .lost_ms = FIRE_MS,
                             .safe_ms = FIRE_MS - 1000,
                             .former_ms = FIRE_MS + 90000};
    struct note n = {.outcome = OUTCOME_STORED, .at_ms = x.since_ms};
    CHECK_EQ(replay_plan(&x, &n, &f), REPLAY_SKIP);
    n.at_ms = f.safe_ms;
    CHECK_EQ(replay_plan(&x, &n, &f), REPLAY_HOLD);
}

CHECK_MAIN
{
    RUN(mail_of_the_former_owner_of_a_name_is_searched_and_then_held);
    RUN(a_delivery_follows_a_rename_only_if_no_later_owner_can_have_got_it);
    RUN(copied_mail_is_not_held_if_its_account_ends_after_the_fire);
    RUN(require_accepts_with_two_shadows_or_when_it_may_be_alone);
    RUN(prefer_never_defers);
    RUN(a_shadow_stays_until_both_stores_are_safe);
    RUN(a_replay_skips_only_what_is_safe);
    RUN(mail_that_reaches_the_old_home_after_a_failback_is_not_replayed);
    RUN(a_replayed_message_is_searched_for_until_its_checks_are_used_up);
    RUN(a_delivery_by_local_is_repeated_if_its_end_is_not_known);
    RUN(only_a_domain_that_local_may_get_counts_as_local);
    RUN(only_an_operator_takes_vanished_mail_that_may_have_been_deleted);
    RUN(an_unknown_or_unfinished_queue_file_is_refused_by_name);
    RUN(our_milter_becomes_the_last_one_of_each_service);
}
