/* Which pages go out, and who sends them. Five nodes take a step every two seconds. */
#include "node/health/pager.h"

#include "proto/words.h"
#include "tests/lib/mail_world.h"
#include "tests/unit/node/rules_world.h"

#define ROWS(rows) (sizeof(rows) / sizeof((rows)[0]))
#define STEP_MS    2000u

static struct mail_world m;
static struct {
    struct pager pagers[WORLD_NODES];
    unsigned side[WORLD_NODES]; /* nodes hear each other when this is equal; only 0 has a quorum */
    bool dead[WORLD_NODES], fails[WORLD_NODES];
    uint64_t now_ms;
    char pages[1000]; /* "bj1 red HELD b; " */
    char subject[2 * FINDING_TEXT_SIZE];
} c;

/* Letters stand for what is wrong: see situation(). */
static const char *wrong;

static void give_problems(void)
{
    static Mq__FeedProblem problems[8], *list[8];
    static char users[8][2];
    Mq__FeedStatus *s = &m.statuses[0];
    s->problems = list;
    for (const char *at = wrong; *at != '\0'; at++) {
        bool lost = *at >= '1' && *at <= '3';
        if (lost || (*at >= '7' && *at <= '9')) {
            Mq__FeedProblem *p = list[s->n_problems] = &problems[s->n_problems];
            mq__feed_problem__init(p);
            p->kind = lost ? PROBLEM_INBOX_REPLACED : PROBLEM_USER;
            users[s->n_problems][0] = *at;
            p->object = users[s->n_problems++];
            s->inboxes_replaced += lost;
        }
        s->inboxes_replaced += *at == '+';
    }
}

static bool is(char letter)
{
    return strchr(wrong, letter) != NULL;
}

/*   d, D   the disk of sh2 is low: yellow, orange      h   a table of a shard is full
 *   b      a blue note                                 u   a shard has not counted its mail
 *   1-3    this user has lost the INBOX                +   so has a user who is not named
 *   7-9    this user has a yellow problem              s   the feed is silent
 *   A, B   mail of this user is held                   M   so is that of more users */
static void situation(unsigned self)
{
    world(self);
    mail_world_init(&m);
    mail_world_wait(&m, 0, 0, 0);
    w.o.wall_ms += c.now_ms;
    w.nodes[SH2].disk_total_bytes = 100;
    w.nodes[SH2].disk_free_bytes = is('D') ? 1 : is('d') ? 5 : 50;
    w.shards[SHARD_BJ].full.table = is('h') ? ALLOWANCE_STORES : ALLOWANCE_NONE;
    w.shards[SHARD_BJ].full.max = 1000;
    w.shards[SHARD_BJ].deleted = (struct deleted_mail){.held_mailboxes = is('A') + is('B'),
                                                       .held_users = {"anna", "bo"},
                                                       .held_users_n = is('A') + is('B'),
                                                       .more_held_users = is('M')};
    w.nodes[SH2].stall_ms = 5000;
    w.nodes[SH2].stall_age_ms = is('b') ? 0 : AGE_UNKNOWN;
    m.shards[1].sites_known = !is('u');
    m.feeds[0].age_ms = is('s') ? FEED_SILENT_MS + 1 : 0;
    give_problems();
    judge();
    m.view.quorum = c.side[self] == 0;
    if (!m.view.quorum) {
        findings_add(&w.verdict.findings, FINDING_NO_QUORUM, SEVERITY_RED, "");
    }
    verdict_judge_mail(&w.o, &m.view, &w.verdict);
}

static void hear(unsigned self, unsigned other, Mq__NodeView *v)
{
    static Mq__PagerPage pages[PAGER_PAGES_MAX], *list[PAGER_PAGES_MAX];
    mq__node_view__init(v);
    v->node = w.nodes[other].node;
    v->role = w.nodes[other].role;
    v->up = !c.dead[other] && c.side[other] == c.side[self];
    v->pager_rank = c.pagers[other].rank;
    v->pages = list;
    for (; v->up && other != self && v->n_pages < c.pagers[other].pages_n; v->n_pages++) {
        mq__pager_page__init(&pages[v->n_pages]);
        pager_encode(&c.pagers[other].pages[v->n_pages], list[v->n_pages] = &pages[v->n_pages]);
    }
    pager_learn(&c.pagers[self], v, w.nodes[other].role);
}

static void step(unsigned self)
{
    static Mq__NodeView nodes[WORLD_NODES], *list[WORLD_NODES];
    struct pager *p = &c.pagers[self];
    struct pager_order order;
    situation(self);
    for (unsigned i = 0; i < WORLD_NODES; i++) {
        hear(self, i, list[i] = &nodes[i]);
    }
    m.view.nodes = list;
    m.view.n_nodes = WORLD_NODES;
    while (pager_step(p, &(struct pager_sight){&w.o, &m.view, &w.verdict, c.now_ms}, &order)) {
        if (c.fails[self]) {
            pager_failed(p, c.now_ms);
            continue;
        }
        size_t n = strlen(c.pages);
        snprintf(c.pages + n, sizeof(c.pages) - n, "%s%.4s %s %s", n > 0 ? "; " : "",
                 w.nodes[self].name, severity_name(order.page.severity), order.page.name);
        memcpy(c.subject, order.subject, sizeof(c.subject));
        pager_told(p, &order.page);
    }
}

/* Returns the pages of this time. */
static const char *lasts(const char *letters, unsigned seconds)
{
    wrong = letters;
    c.pages[0] = '\0';
    for (uint64_t end_ms = c.now_ms + seconds * 1000u; c.now_ms < end_ms;) {
        c.now_ms += STEP_MS;
        for (unsigned i = 0; i < WORLD_NODES; i++) {
            if (!c.dead[i]) {
                step(i);
            }
        }
    }
    return c.pages;
}

static void begin(void)
{
    memset(&c, 0, sizeof(c));
    CHECK_STR_EQ(lasts("", 60), "");
}

static void restart(unsigned node)
{
    c.dead[node] = false;
    memset(&c.pagers[node], 0, sizeof(c.pagers[node]));
}

#define DISK "DISK_LOW sh2"
#define LOST "bj1 red MQ-FEED-INBOX-REPLACED mx1"

static void each_new_finding_that_lasts_is_one_page(void)
{
    static const struct {
        const char *wrong;
        unsigned seconds;
        const char *pages;
    } stories[][5] = {
        {{"d", 10, ""}, {"d", 2, "bj1 yellow " DISK}, {"d", 600, ""}, {"", 12, "bj1 ok " DISK}},
        {{"d", 8, ""}, {"", 2, ""}, {"d", 8, ""}, {"", 60, ""}}, /* too short */
        {{"d", 12, "bj1 yellow " DISK}, {"", 8, ""}, {"d", 60, ""}},
        {{"b", 60, ""}, {"", 60, ""}},
        /* Yellow hides neither another yellow, nor a finding that gets worse. */
        {{"h", 12, "bj1 yellow TABLE_FULL mail-beijing"},
         {"hd", 12, "bj1 yellow " DISK},
         {"hD", 12, "bj1 orange " DISK},
         {"hd", 12, ""},
         {"hD", 12, "bj1 orange " DISK}},
        /* More users with a yellow problem are no news. With a red one they are. */
        {{"7", 12, "bj1 yellow MQ-FEED-USER mx1"}, {"789", 60, ""}, {"9", 60, ""}},
        {{"12", 60, LOST}, {"123", 60, LOST}, {"23", 60, ""}, {"21", 60, LOST}},
        {{"1+", 60, LOST}, {"1++", 60, LOST}, {"2+", 60, ""}},
        {{"A", 60, "bj1 red HELD"},
         {"AB", 60, "bj1 red HELD"},
         {"A", 60, ""},
         {"", 12, "bj1 ok HELD"}},
        {{"ABM", 600, "bj1 red HELD"}},
        /* A finding that cannot be seen has not ended. */
        {{"h", 12, "bj1 yellow TABLE_FULL mail-beijing"}, {"u", 60, ""}, {"h", 60, ""}},
        {{"1", 12, LOST},
         {"1s", 60, "bj1 yellow FEED_SILENT mx1"},
         {"1", 60, "bj1 ok FEED_SILENT mx1"},
         {"", 12, "bj1 ok MQ-FEED-INBOX-REPLACED mx1"}},
    };
    for (unsigned i = 0; i < ROWS(stories); i++) {
        begin();
        for (unsigned k = 0; k < 5 && stories[i][k].wrong != NULL; k++) {
            CHECK_STR_EQ(lasts(stories[i][k].wrong, stories[i][k].seconds), stories[i][k].pages);
        }
    }
}

static void the_subject_is_the_cause_and_names_the_newest_user_first(void)
{
    static const char subject[] = "MQ-FEED-INBOX-REPLACED: 3 users have lost mail on mx1 (2 1 and";
    begin();
    (void)lasts("h", 20);
    (void)lasts("h12+", 20);
    CHECK(strncmp(c.subject, subject, strlen(subject)) == 0);
    (void)lasts("h", 20);
    CHECK_STR_EQ(c.subject, "ENDED: MQ-FEED-INBOX-REPLACED mx1. The status is now YELLOW");
}

static void another_node_neither_repeats_nor_loses_a_page(void)
{
    begin();
    CHECK_STR_EQ(lasts("d", 12), "bj1 yellow " DISK);
    CHECK_STR_EQ(lasts("dh", 10), "");
    c.dead[BJ1] = true;
    CHECK_STR_EQ(lasts("dh", 6), "bj2 yellow TABLE_FULL mail-beijing");
    restart(BJ1);
    CHECK_STR_EQ(lasts("dh", 60), "");
    CHECK_STR_EQ(lasts("h", 60), "bj1 ok " DISK);
}

static void another_node_sends_the_page_when_a_command_fails(void)
{
    begin();
    c.fails[BJ1] = true;
    CHECK_STR_EQ(lasts("d", 20), "bj2 yellow " DISK);
    CHECK_STR_EQ(lasts("d", 100), "");
    for (unsigned i = 0; i < WORLD_NODES; i++) {
        c.fails[i] = true;
    }
    CHECK_STR_EQ(lasts("D", 100), "");
    c.fails[SH2] = false;
    CHECK_STR_EQ(lasts("D", 60), "sh2 orange " DISK);
}

static void a_minority_pages_once_and_the_majority_tells_the_end(void)
{
    begin();
    c.side[BJ1] = c.side[BJ2] = 1;
    CHECK_STR_EQ(lasts("d", 60), "bj1 red NO_QUORUM; sh1 yellow " DISK);
    c.side[BJ1] = c.side[BJ2] = 0;
    CHECK_STR_EQ(lasts("d", 60), "bj1 ok NO_QUORUM");
}

static void a_witness_suppresses_nothing(void)
{
    begin();
    CHECK_STR_EQ(lasts("d", 12), "bj1 yellow " DISK);
    struct pager_page forged = c.pagers[BJ1].pages[0];
    begin();
    forged.told_ms = UINT64_MAX;
    pager_told(&c.pagers[WIT1], &forged);
    CHECK_STR_EQ(lasts("d", 12), "bj1 yellow " DISK);
}

static void a_witness_that_is_alone_pages_and_tells_the_end(void)
{
    begin();
    c.side[WIT1] = 1;
    CHECK_STR_EQ(lasts("", 30), "");
    CHECK_STR_EQ(lasts("", 30), "wit1 red NO_QUORUM");
    c.side[WIT1] = 0;
    CHECK_STR_EQ(lasts("", 60), "wit1 ok NO_QUORUM");
}

CHECK_MAIN
{
    RUN(each_new_finding_that_lasts_is_one_page);
    RUN(the_subject_is_the_cause_and_names_the_newest_user_first);
    RUN(another_node_neither_repeats_nor_loses_a_page);
    RUN(another_node_sends_the_page_when_a_command_fails);
    RUN(a_minority_pages_once_and_the_majority_tells_the_end);
    RUN(a_witness_suppresses_nothing);
    RUN(a_witness_that_is_alone_pages_and_tells_the_end);
}
