/* The rules for mail and feeds, and the first line of `status` that they make with the others. */
#include "node/health/mail.h"

#include "node/health/feeds.h"
#include "node/health/incident.h"
#include "proto/store_facts.h"
#include "proto/words.h"
#include "tests/lib/mail_world.h"
#include "tests/unit/node/rules_world.h"

#define ROWS(rows) (sizeof(rows) / sizeof((rows)[0]))

static struct mail_world m;
static Mq__FeedStatus *const mx1 = &m.statuses[0];

static void begin(void)
{
    world(BJ1);
    mail_world_init(&m);
}

static const struct verdict *judge_all(void)
{
    judge();
    verdict_judge_mail(&w.o, &m.view, &w.verdict);
    return &w.verdict;
}

static void reported(unsigned site, uint64_t ago_ms)
{
    m.holdings[0][site].complete_ms = m.holdings[1][site].complete_ms = MAIL_NOW_MS - ago_ms;
    m.holdings[0][site].heard_ms = m.holdings[1][site].heard_ms = MAIL_NOW_MS - ago_ms;
}

static void begins_with(const char *text, const char *beginning)
{
    char part[1024];
    snprintf(part, sizeof(part), "%.*s", (int)strlen(beginning), text);
    CHECK_STR_EQ(part, beginning);
}

static void give_problems(enum problem_kind kind, unsigned n, const char *object)
{
    static Mq__FeedProblem problem, *list[16];
    mq__feed_problem__init(&problem);
    problem.kind = kind;
    problem.object = MAIL_TEXT(object);
    problem.since_ms = MAIL_NOW_MS - 5000;
    for (unsigned i = 0; i < n; i++) {
        list[i] = &problem;
    }
    mx1->problems = list;
    mx1->n_problems = n;
}

static void mail_is_safe_only_where_it_is_known_to_exist_twice(void)
{
    static const char unknown[] =
        "it is not known now how much mail is held, or exists at one site only";
    static const struct {
        bool quorum, second_known;
        unsigned sites, feeds, first, second;
        enum severity severity;
        const char *text;
    } rows[] = {
        {true, true, 2, 2, 10, 20, SEVERITY_YELLOW, "30 messages (2.9K) exist at one site only"},
        {true, true, 2, 2, 1, 0, SEVERITY_YELLOW, "1 message (100B) exists at one site only"},
        {true, false, 2, 2, 10, 0, SEVERITY_YELLOW,
         "at least 10 messages (1000B) exist at one site only"},
        {true, true, 2, 2, 0, 0, SEVERITY_OK, "all recorded mail exists at two sites or more"},
        {true, false, 2, 2, 0, 0, SEVERITY_BLUE, unknown},
        {false, true, 2, 2, 0, 0, SEVERITY_BLUE, unknown},
        {true, false, 2, 0, 0, 0, SEVERITY_BLUE, "no mail host reports now"},
        {true, true, 0, 2, 0, 0, SEVERITY_BLUE, "no mail is recorded yet"},
    };
    static const char *const ids[] = {"", "MAIL_UNKNOWN", "MAIL_ONCE"};
    for (unsigned i = 0; i < ROWS(rows); i++) {
        begin();
        m.view.quorum = rows[i].quorum;
        m.view.n_feeds = rows[i].feeds;
        m.shards[0].n_sites = rows[i].sites;
        m.shards[1].n_sites = rows[i].second_known ? rows[i].sites : 0;
        m.shards[1].sites_known = rows[i].second_known;
        mail_world_wait(&m, rows[i].first, rows[i].second, 70000);
        begins_with(judge_all()->mail.text, rows[i].text);
        CHECK_STR_EQ(w.verdict.mail.id, ids[rows[i].severity]);
        CHECK_EQ(w.verdict.summary_severity, rows[i].severity);
    }
}

static void the_oldest_message_and_the_age_of_the_record_decide(void)
{
    static const char unknown[] = "it is not known how much mail exists at one site only: store ";
    static const struct {
        unsigned messages;
        uint64_t waited_ms, unseen_ms, reported_ms,
            interval_ms; /* unseen: before the record knew */
        enum severity mail, all;
        const char *text;
    } rows[] = {
        {0, 0, 0, 4000, 0, SEVERITY_OK, SEVERITY_OK,
         "all recorded mail exists at two sites or more, as of 4.00s ago"},
        {1, 400, 0, 4000, 0, SEVERITY_OK, SEVERITY_OK, "1 message has waited 0.40s for its copy"},
        {3, 60000, 0, 4000, 0, SEVERITY_OK, SEVERITY_OK, "3 messages wait for their copy, the old"},
        {3, 60001, 0, 4000, 0, SEVERITY_YELLOW, SEVERITY_YELLOW, "3 messages (300B) exist at one"},
        {3, 50000, 10001, 4000, 0, SEVERITY_BLUE, SEVERITY_BLUE, "3 messages wait for their copy"},
        {0, 0, 0, 60000, 0, SEVERITY_OK, SEVERITY_OK, "all recorded mail"},
        {0, 0, 0, 500000, 600000, SEVERITY_BLUE, SEVERITY_YELLOW, /* a very large store */
         "all recorded mail exists at two sites or more. Mail of the last 8m20s may not be"},
        {0, 0, 0, 80001, 10000, SEVERITY_BLUE, SEVERITY_YELLOW, unknown},
    };
    for (unsigned i = 0; i < ROWS(rows); i++) {
        begin();
        mx1->copy_to = MAIL_TEXT("shanghai");
        mx1->sweep_interval_ms = rows[i].interval_ms;
        mail_world_wait(&m, rows[i].messages, 0, rows[i].waited_ms);
        m.holdings[0][0].waiting_after_ms -= rows[i].unseen_ms;
        reported(0, rows[i].reported_ms);
        begins_with(judge_all()->mail.text, rows[i].text);
        CHECK_EQ(w.verdict.mail.severity, rows[i].mail);
        CHECK_EQ(w.verdict.summary_severity, rows[i].all);
        CHECK(rows[i].mail != SEVERITY_YELLOW || strstr(w.verdict.mail.next, "copy status"));
    }
}

static void mail_without_a_partner_is_yellow_at_once(void)
{
    static Mq__StoreFacts facts = MQ__STORE_FACTS__INIT;
    begin();
    CHECK_EQ(judge_all()->mail.severity, SEVERITY_YELLOW);
    CHECK(strstr(w.verdict.mail.next, "start mailfeed at a second site") != NULL);
    m.statuses[0].facts = m.statuses[1].facts = &facts;
    CHECK(strstr(judge_all()->mail.next, "copy pair") != NULL);
}

static void held_deletions_of_all_shards_are_one_red_finding_with_names(void)
{
    begin();
    mail_world_wait(&m, 0, 0, 0);
    m.holdings[0][1].sole_messages = 9;
    w.shards[SHARD_BJ].deleted = (struct deleted_mail){
        .held_mailboxes = 1, .held_messages = 9, .held_users = {"anna"}, .held_users_n = 1};
    w.shards[SHARD_SH].deleted = (struct deleted_mail){
        .held_mailboxes = 2, .held_messages = 3, .held_users = {"li"}, .held_users_n = 1};
    begins_with(judge_all()->summary,
                "HELD: 2 users have lost 12 messages in 3 mailboxes (anna li)");
    CHECK_EQ(w.verdict.summary_severity, SEVERITY_RED);
    CHECK_EQ(w.verdict.cluster_severity, SEVERITY_OK);
    CHECK(strstr(w.verdict.next, "clusterctl repair anna --plan") == w.verdict.next);
    w.shards[SHARD_SH].deleted.more_held_users = true;
    begins_with(judge_all()->summary, "HELD: more than 2 users have lost 12 messages");
    CHECK_EQ(found(FINDING_HELD)->named_n, 0); /* or each further user would send a page */
}

static void a_large_deletion_is_a_blue_note_with_its_undelete(void)
{
    begin();
    mail_world_wait(&m, 0, 0, 0);
    w.shards[SHARD_BJ].deleted =
        (struct deleted_mail){.large_users = 2, .largest_user = "anna", .largest_messages = 300};
    w.shards[SHARD_SH].deleted = (struct deleted_mail){
        .large_users = 1, .largest_user = "li", .largest_messages = 900, .largest_since_ms = 61500};
    CHECK_EQ(judge_all()->summary_severity, SEVERITY_BLUE);
    CHECK(&w.verdict.findings.items[w.verdict.reminder - 1] == found(FINDING_DELETED));
    begins_with(found(FINDING_DELETED)->text,
                "900 messages of li were deleted, and much mail of 2 more users");
    CHECK(strstr(found(FINDING_DELETED)->next, "undelete li --since 1970-01-01T00:01:01Z") != NULL);
}

static void a_home_is_down_when_nothing_else_explains_a_long_silence(void)
{
    enum { LONG = 60001 };
    enum more { NONE, STOPPED, NODES_STOPPED, DOVECOT, NO_USERS, NO_QUORUM, FORGOTTEN, STARTED };
    static const struct {
        uint64_t feed_ms, record_ms;
        enum more more;
        const char *summary; /* NULL: it is not down */
    } rows[] = {
        {LONG, LONG, NONE, "HOME_DOWN: 12 users probably have no mail. Store beijing is their"},
        {LONG, LONG, FORGOTTEN, "HOME_DOWN: 12 users probably"},
        {0, LONG, DOVECOT, "HOME_DOWN: 12 users have no mail"},
        {0, LONG - 1, DOVECOT, NULL},
        {LONG - 1, LONG, NONE, NULL}, /* a restart */
        {LONG, 1000, NONE, NULL},     /* only this node does not hear the feed */
        {LONG, LONG, STOPPED, NULL},
        {LONG, LONG, NODES_STOPPED, NULL},
        {LONG, LONG, NO_USERS, NULL},
        {LONG, LONG, NO_QUORUM, NULL},
        {LONG, LONG, STARTED, NULL},
    };
    for (unsigned i = 0; i < ROWS(rows); i++) {
        enum more more = rows[i].more;
        begin();
        mx1->copy_to = MAIL_TEXT("shanghai");
        m.feeds[0].age_ms = rows[i].feed_ms;
        reported(0, rows[i].record_ms);
        m.holdings[0][0].homes = m.holdings[1][0].homes = more == NO_USERS ? 0 : 6;
        mx1->stopping = more == STOPPED;
        w.nodes[BJ1].state = w.nodes[BJ2].state =
            more == NODES_STOPPED ? NODE_STOPPING : NODE_RUNNING;
        m.view.quorum = more != NO_QUORUM;
        m.view.n_feeds = more == FORGOTTEN || more == STARTED ? 0 : 2;
        w.nodes[BJ1].up_ms = more == STARTED ? 20000 : 3600000;
        give_problems(PROBLEM_DOVECOT, 1, "");
        mx1->n_problems = more == DOVECOT;
        mx1->problems[0]->since_ms = MAIL_NOW_MS - rows[i].record_ms;
        CHECK_EQ(judge_all()->summary_severity == SEVERITY_RED, rows[i].summary != NULL);
        CHECK(w.verdict.summary_severity >= SEVERITY_YELLOW);
        if (rows[i].summary != NULL) {
            begins_with(w.verdict.summary, rows[i].summary);
            CHECK(strstr(w.verdict.next, "clusterctl failover beijing --to ") != NULL);
        }
    }
}

static void a_site_that_was_shut_down_in_good_order_is_red_too(void)
{
    begin();
    mx1->copy_to = MAIL_TEXT("shanghai");
    mx1->stopping = true;
    m.feeds[0].age_ms = 60001;
    reported(0, 60001);
    m.holdings[0][0].homes = 6;
    CHECK(strstr(judge_all()->next, "clusterctl failover beijing --plan") != NULL);
    judge();
    findings_add(&w.verdict.findings, FINDING_SITE_DOWN, SEVERITY_ORANGE, "beijing");
    verdict_judge_mail(&w.o, &m.view, &w.verdict);
    begins_with(w.verdict.summary, "HOME_DOWN: 6 users probably have no mail");
}

static void users_who_have_lost_their_inbox_are_red_and_come_first(void)
{
    begin();
    give_problems(PROBLEM_INBOX_REPLACED, 16, "li");
    mx1->inboxes_replaced = 500;
    begins_with(judge_all()->summary,
                "MQ-FEED-INBOX-REPLACED: 500 users have lost mail on mx1 (li li li li li li li li "
                "and 492 more)");
    CHECK_EQ(w.verdict.summary_severity, SEVERITY_RED);
    CHECK(strstr(w.verdict.summary, ". MAIL_ONCE: 30 messages") != NULL);
    mail_world_wait(&m, 0, 0, 0);
    begins_with(judge_all()->mail.text, "the mail of a lost INBOX may exist at one site only");
}

static void a_feed_is_named_when_it_is_silent_or_late_or_has_problems(void)
{
    enum { LATE = FEED_SWEEP_LATE_MS_MIN + 1, SILENT = FEED_SILENT_MS + 1 };
    static const struct {
        uint64_t age_ms, swept_ms, interval_ms;
        bool stopping, more;
        unsigned problems, findings;
        const char *first;
        uint64_t since_ms;
    } rows[] = {
        {SILENT - 1, LATE - 1, 10000, false, false, 0, 0, NULL, 0},
        {SILENT, LATE, 10000, false, false, 1, 1, "FEED_SILENT", SILENT}, /* the rest is old */
        {7, 0, 10000, true, false, 0, 1, "FEED_SILENT", 7},
        {0, LATE, 10000, false, false, 0, 1, "FEED_SWEEP_LATE", LATE},
        {0, LATE, 3600000, false, false, 0, 0, NULL, 0},         /* six intervals may pass */
        {0, 0, 10000, false, false, 5, 1, "MQ-FEED-USER", 5000}, /* they are alike */
        {0, 0, 10000, false, true, 16, 2, "MQ-FEED-USER", 5000},
    };
    for (unsigned i = 0; i < ROWS(rows); i++) {
        begin();
        m.feeds[0].age_ms = rows[i].age_ms;
        mx1->sweep_end_ms = MAIL_NOW_MS - rows[i].swept_ms;
        mx1->sweep_interval_ms = rows[i].interval_ms;
        mx1->stopping = rows[i].stopping;
        mx1->more_problems = rows[i].more;
        give_problems(PROBLEM_USER, rows[i].problems, "anna");
        const struct findings *f = &judge_all()->findings;
        CHECK_EQ(f->n, rows[i].findings);
        CHECK_EQ(m.feeds[0].severity, f->n > 0 ? SEVERITY_YELLOW : SEVERITY_OK);
        CHECK_EQ(m.feeds[0].silent, found(FINDING_FEED_SILENT) != NULL);
        CHECK_EQ(m.feeds[1].severity, SEVERITY_OK);
        CHECK_EQ(w.verdict.cluster_severity, SEVERITY_OK);
        if (f->n > 0) {
            CHECK_STR_EQ(f->items[0].id, rows[i].first);
            CHECK_EQ(f->items[0].since_ms, rows[i].since_ms);
            CHECK_EQ(f->items[0].feed, 1);
        }
    }
}

static void sweeps_over_a_minute_apart_are_named_where_mail_is_copied(void)
{
    for (unsigned i = 0; i < 8; i++) {
        bool copies = i % 2, over = i / 2 % 2, slow = i / 4;
        begin();
        mx1->copy_to = copies ? MAIL_TEXT("shanghai") : MAIL_TEXT("");
        *(slow ? &mx1->sweep_took_ms : &mx1->sweep_interval_ms) = FEED_WINDOW_MS_MAX + over;
        judge_all();
        CHECK_EQ(found(FINDING_FEED_WINDOW) != NULL, copies && over);
    }
}

static void an_open_port_of_doveadm_is_yellow(void)
{
    Mq__StoreFacts facts = MQ__STORE_FACTS__INIT;
    for (unsigned is_open = 0; is_open < 2; is_open++) {
        begin();
        mail_world_wait(&m, 0, 0, 1000);
        facts.traits = STORE_RETENTION | (is_open ? STORE_DOVEADM_OPEN : 0);
        mx1->facts = &facts;
        CHECK_EQ(judge_all()->summary_severity, is_open ? SEVERITY_YELLOW : SEVERITY_OK);
        CHECK_EQ(found(FINDING_DOVEADM_OPEN) != NULL, is_open);
    }
}

static void the_summary_speaks_of_mail_and_then_of_the_worst_finding(void)
{
    static const struct {
        unsigned once;
        bool known, stopped, expires, told;
        enum severity severity;
        const char *begins;
    } rows[] = {
        {0, true, false, false, false, SEVERITY_OK,
         "all recorded mail exists at two sites or more, as of 2.00s ago. The cluster is well"},
        {0, false, false, false, true, SEVERITY_BLUE,
         "it is not known now how much mail is held, or exists at one site only. The cluster is "
         "well"},
        {0, true, true, false, false, SEVERITY_YELLOW, "FEED_SILENT: the feed of store beijing"},
        {0, false, true, false, false, SEVERITY_YELLOW,
         "it is not known who is served. FEED_SILENT: "},
        {2, true, true, true, true, SEVERITY_ORANGE,
         "MAIL_ONCE: 2 messages (200B) exist at one site only, the oldest for 1.00s. CERT_EXPIRES"},
    };
    for (unsigned i = 0; i < ROWS(rows); i++) {
        begin();
        mail_world_wait(&m, rows[i].once, 0, 1000);
        m.shards[1].sites_known = rows[i].known;
        mx1->stopping = rows[i].stopped;
        w.nodes[SH2].certificate_left_ms = rows[i].expires ? 1000 : AGE_UNKNOWN;
        CHECK_EQ(judge_all()->summary_severity, rows[i].severity);
        CHECK_EQ(w.verdict.mail_told, rows[i].told);
        begins_with(w.verdict.summary, rows[i].begins);
    }
}

static void the_summary_calls_users_served_only_where_their_host_has_said_so(void)
{
    enum more { NONE, DOVECOT, ONE_USER, BURNT, NODES_DOWN, EXPIRES, UNCOUNTED, NEVER_LOOKED };
    static const struct {
        uint64_t feed_ms;
        enum more more;
        enum mail_service service;
        const char *begins;
    } rows[] = {
        {2000, NONE, SERVICE_UP, "25 users are served, and all recorded mail exists at two sites"},
        {2000, EXPIRES, SERVICE_UP, "25 users are served, and all recorded mail exists at two"},
        {2000, NODES_DOWN, SERVICE_UP, "25 users are served, and all recorded mail"},
        {9000, BURNT, SERVICE_UNKNOWN, "it is not known whether 12 of 25 users are served"},
        {FEED_SILENT_MS + 1, NONE, SERVICE_UNKNOWN, "it is not known whether 12 of 25 users are"},
        {2000, NEVER_LOOKED, SERVICE_UNKNOWN, "all recorded mail"},
        {2000, DOVECOT, SERVICE_DOWN, "12 of 25 users have no mail. CERT_EXPIRES"},
        {2000, ONE_USER, SERVICE_UP, "all recorded mail exists at two sites or more, as of"},
        {2000, UNCOUNTED, SERVICE_UP, "it is not known who is served. CERT_EXPIRES"},
    };
    for (unsigned i = 0; i < ROWS(rows); i++) {
        enum more more = rows[i].more;
        begin();
        mail_world_wait(&m, 0, 0, 0);
        m.holdings[0][0].homes = 12;
        m.holdings[1][1].homes = 13;
        m.feeds[0].age_ms = rows[i].feed_ms;
        m.shards[1].sites_known = more != UNCOUNTED;
        mx1->sweep_end_ms = more == NEVER_LOOKED ? 0 : mx1->sweep_end_ms;
        mx1->started_ms = MAIL_NOW_MS - 9000;
        give_problems(more == DOVECOT ? PROBLEM_DOVECOT : PROBLEM_USER,
                      more == DOVECOT || more == ONE_USER, "");
        if (more == EXPIRES || more == DOVECOT || more == UNCOUNTED) {
            w.nodes[SH2].certificate_left_ms = 1000;
        }
        judge();
        if (more == BURNT || more == NODES_DOWN) {
            findings_add(&w.verdict.findings, FINDING_SITE_DOWN, SEVERITY_ORANGE, "beijing")
                ->since_ms = 9500;
        }
        verdict_judge_mail(&w.o, &m.view, &w.verdict);
        begins_with(w.verdict.summary, rows[i].begins);
        CHECK_EQ(m.feeds[0].service, rows[i].service);
    }
}

static void foreign_names_reach_neither_the_pager_nor_a_command(void)
{
    begin();
    mx1->host = m.holdings[0][0].site = m.holdings[1][0].site = MAIL_TEXT("x\033[2J; rm");
    give_problems(PROBLEM_USER, 4, "an\nna");
    mx1->more_problems = true;
    mx1->store = m.holdings[0][0].store = m.holdings[1][0].store = mx1->host;
    CHECK(strpbrk(judge_all()->summary, "\033\n") == NULL);
    CHECK(strstr(w.verdict.mail.next, "lost-site SITE ") != NULL);
    CHECK_STR_EQ(found(FINDING_FEED_PROBLEMS)->next, "clusterctl feed show HOST");
}

static void the_journal_gets_a_problem_without_its_folder(void)
{
    char words[INCIDENT_WORDS_SIZE], *folders[] = {MAIL_TEXT("Divorce")};
    begin();
    give_problems(PROBLEM_MESSAGE, 1, "anna");
    mx1->problems[0]->names = folders;
    mx1->problems[0]->n_names = 1;
    CHECK(strstr(judge_all()->summary, "Divorce") != NULL);
    incident_words(&w.verdict, words);
    CHECK_STR_EQ(words, "MQ-FEED-MESSAGE on mx1: anna");
}

CHECK_MAIN
{
    RUN(mail_is_safe_only_where_it_is_known_to_exist_twice);
    RUN(the_oldest_message_and_the_age_of_the_record_decide);
    RUN(mail_without_a_partner_is_yellow_at_once);
    RUN(held_deletions_of_all_shards_are_one_red_finding_with_names);
    RUN(a_large_deletion_is_a_blue_note_with_its_undelete);
    RUN(a_home_is_down_when_nothing_else_explains_a_long_silence);
    RUN(a_site_that_was_shut_down_in_good_order_is_red_too);
    RUN(users_who_have_lost_their_inbox_are_red_and_come_first);
    RUN(a_feed_is_named_when_it_is_silent_or_late_or_has_problems);
    RUN(sweeps_over_a_minute_apart_are_named_where_mail_is_copied);
    RUN(an_open_port_of_doveadm_is_yellow);
    RUN(the_summary_speaks_of_mail_and_then_of_the_worst_finding);
    RUN(the_summary_calls_users_served_only_where_their_host_has_said_so);
    RUN(foreign_names_reach_neither_the_pager_nor_a_command);
    RUN(the_journal_gets_a_problem_without_its_folder);
}
