/* The rules for mail and feeds, and the first line of `status` that they make with the others. */
#include "node/health/mail.h"

#include "node/health/feeds.h"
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
    verdict_judge_mail(&m.view, &w.verdict);
    return &w.verdict;
}

static void only_in_beijing(uint64_t first_shard, uint64_t second_shard)
{
    m.holdings[0][0].sole_messages = first_shard;
    m.holdings[1][0].sole_messages = second_shard;
}

static void give_problems(unsigned n, const char *object)
{
    static Mq__FeedProblem problem, *list[16];
    mq__feed_problem__init(&problem);
    problem.kind = PROBLEM_USER;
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
    static const char unknown[] = "it is not known now how much mail exists at one site only";
    static const struct {
        bool quorum, second_known;
        unsigned sites, feeds, first, second;
        enum severity severity;
        const char *text;
    } rows[] = {
        {true, true, 2, 2, 10, 20, SEVERITY_YELLOW, "30 messages (2.9K) exist at one site only"},
        {true, true, 2, 2, 1, 0, SEVERITY_YELLOW, "1 message (2.9K) exists at one site only"},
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
        only_in_beijing(rows[i].first, rows[i].second);
        CHECK_STR_EQ(judge_all()->mail.text, rows[i].text);
        CHECK_STR_EQ(w.verdict.mail.id, ids[rows[i].severity]);
        CHECK_EQ(w.verdict.summary_severity, rows[i].severity);
    }
}

static void mail_on_its_way_is_safe_until_the_copy_is_late(void)
{
    static const struct {
        const char *to;
        uint64_t behind_ms, unsure, age_ms;
        bool whole;
        const char *next; /* NULL: mail is safe */
    } rows[] = {
        {"shanghai", COPIES_LATE_MS, 0, 0, true, NULL},
        {"shanghai", COPIES_LATE_MS + 1, 0, 0, true, "copy status"},
        {"shanghai", 0, 0, 0, true, "copy status"},    /* nothing is under way */
        {"shanghai", 1000, 1, 0, true, "copy status"}, /* a first copy */
        {"shanghai", 1000, 0, 0, false, "copy status"},
        {"shanghai", 1000, 0, FEED_SILENT_MS + 1, true, "copy pair"},
        {"", 1000, 0, 0, true, "copy pair"},
    };
    for (unsigned i = 0; i < ROWS(rows); i++) {
        begin();
        mx1->copy_to = MAIL_TEXT(rows[i].to);
        mx1->copy_since_ms = rows[i].behind_ms > 0 ? MAIL_NOW_MS - rows[i].behind_ms : 0;
        mx1->copy_unsure = rows[i].unsure;
        m.feeds[0].age_ms = rows[i].age_ms;
        m.shards[1].sites_known = rows[i].whole;
        CHECK_EQ(judge_all()->mail.severity, rows[i].next != NULL ? SEVERITY_YELLOW : SEVERITY_OK);
        CHECK(rows[i].next == NULL || strstr(w.verdict.mail.next, rows[i].next) != NULL);
    }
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
        {0, LATE, 3600000, false, false, 0, 0, NULL, 0}, /* six intervals may pass */
        {0, 0, 10000, false, false, 3, 3, "MQ-FEED-USER", 5000},
        {0, 0, 10000, false, false, 5, 4, "MQ-FEED-USER", 5000}, /* the fourth counts them */
        {0, 0, 10000, false, true, 0, 1, "FEED_PROBLEMS", AGE_UNKNOWN},
    };
    for (unsigned i = 0; i < ROWS(rows); i++) {
        begin();
        m.feeds[0].age_ms = rows[i].age_ms;
        mx1->sweep_end_ms = MAIL_NOW_MS - rows[i].swept_ms;
        mx1->sweep_interval_ms = rows[i].interval_ms;
        mx1->stopping = rows[i].stopping;
        mx1->more_problems = rows[i].more;
        give_problems(rows[i].problems, "anna");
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

static void the_summary_speaks_of_mail_and_then_of_the_worst_finding(void)
{
    static const struct {
        unsigned once;
        bool known, stopped, expires, told;
        enum severity severity;
        const char *begins;
    } rows[] = {
        {0, true, false, false, false, SEVERITY_OK,
         "all recorded mail exists at two sites or more. The cluster is well"},
        {0, false, false, false, true, SEVERITY_BLUE,
         "it is not known now how much mail exists at one site only. The cluster is well"},
        {0, true, true, false, false, SEVERITY_YELLOW,
         "all recorded mail exists at two sites or more. FEED_SILENT: the feed of store beijing"},
        {0, false, true, false, false, SEVERITY_YELLOW, "FEED_SILENT: "},
        {2, true, true, true, true, SEVERITY_ORANGE,
         "MAIL_ONCE: 2 messages (2.9K) exist at one site only. CERT_EXPIRES"},
    };
    for (unsigned i = 0; i < ROWS(rows); i++) {
        begin();
        only_in_beijing(rows[i].once, 0);
        m.shards[1].sites_known = rows[i].known;
        mx1->stopping = rows[i].stopped;
        w.nodes[SH2].certificate_left_ms = rows[i].expires ? 1000 : AGE_UNKNOWN;
        CHECK_EQ(judge_all()->summary_severity, rows[i].severity);
        CHECK_EQ(w.verdict.mail_told, rows[i].told);
        w.verdict.summary[strlen(rows[i].begins)] = '\0';
        CHECK_STR_EQ(w.verdict.summary, rows[i].begins);
    }
}

static void foreign_names_reach_neither_the_pager_nor_a_command(void)
{
    begin();
    mx1->host = m.holdings[0][0].site = m.holdings[1][0].site = MAIL_TEXT("x\033[2J; rm");
    give_problems(4, "an\nna");
    CHECK(strpbrk(judge_all()->summary, "\033\n") == NULL);
    CHECK(strstr(w.verdict.mail.next, "lost-site SITE ") != NULL);
    CHECK_STR_EQ(found(FINDING_FEED_PROBLEMS)->next, "clusterctl feed show HOST");
}

CHECK_MAIN
{
    RUN(mail_is_safe_only_where_it_is_known_to_exist_twice);
    RUN(mail_on_its_way_is_safe_until_the_copy_is_late);
    RUN(a_feed_is_named_when_it_is_silent_or_late_or_has_problems);
    RUN(the_summary_speaks_of_mail_and_then_of_the_worst_finding);
    RUN(foreign_names_reach_neither_the_pager_nor_a_command);
}
