/* The homes on the disk of Shanghai's feed. The cluster is played: it has one row, or is silent. */
#include "mailhost/copy/homes.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "tests/lib/check.h"
#include "tests/lib/remove_tree.h"

static uv_loop_t loop;
static struct feed_config config;
static struct uplink uplink;
static struct problems problems;
static struct homes homes;
static struct call *question;
static const struct uuid first = {{1}}, second = {{2}};

enum status call_start(struct call *c, struct uplink *u, const ProtobufCMessage *m)
{
    (void)u;
    (void)m;
    question = c;
    c->waits = true;
    return OK;
}

static void on_told(void *arg, struct home_user *u, bool forgot)
{
    (void)arg;
    (void)u;
    (void)forgot;
}

static void on_changed(void *arg, struct home_user *u)
{
    (void)arg;
    (void)u;
}

static Mq__Home row_of(const char *store, uint64_t generation, const char *next, uint64_t ms)
{
    Mq__Home row = MQ__HOME__INIT;
    row.store = (char *)(uintptr_t)store;
    row.next = (char *)(uintptr_t)next;
    row.generation = generation;
    row.changed_ms = ms;
    return row;
}

static void record_says(const char *user, Mq__Home row)
{
    Mq__QueryResult r = MQ__QUERY_RESULT__INIT;
    r.home = &row;
    homes_ask(&homes, user);
    question->waits = false;
    question->rows = &r;
    question->done(question);
}

static void write_out(void)
{
    homes_tick(&homes);
    uv_run(&loop, UV_RUN_DEFAULT);
    homes_tick(&homes);
}

static enum status restart(struct uuid cluster_id)
{
    struct error e = {0};
    homes_deinit(&homes);
    memset(&homes, 0, sizeof(homes));
    homes.loop = &loop;
    homes.config = &config;
    homes.uplink = &uplink;
    homes.problems = &problems;
    homes.changed = on_changed;
    homes.told = on_told;
    config.cluster = cluster_id;
    return homes_open(&homes, &e);
}

static void begin(void)
{
    struct error e = {0};
    config = (struct feed_config){.store = "shanghai", .state_directory = "/tmp/mq-homes-XXXXXX"};
    CHECK(mkdtemp(config.state_directory) != NULL);
    CHECK_OK(state_file_open(config.state_directory, "", &config.state, &e));
    CHECK_EQ(uv_loop_init(&loop), 0);
    CHECK_OK(restart((struct uuid){0}));
    homes_bind(&homes, &first);
}

static void end(void)
{
    homes_deinit(&homes);
    close(config.state);
    CHECK_EQ(uv_loop_close(&loop), 0);
    remove_tree(config.state_directory);
}

static enum mail_end admit(const char *user)
{
    return homes_admit(&homes, user, "beijing", 1);
}

static void lose_quorum(void)
{
    homes.watch.heard_ms = uv_now(&loop) - HOMES_ALONE_MS - 1;
}

static void append(const char *text)
{
    int fd = openat(config.state, "homes", O_WRONLY | O_APPEND);
    CHECK_EQ(write(fd, text, strlen(text)), strlen(text));
    close(fd);
}

static void a_home_changes_only_for_a_higher_generation(void)
{
    static const struct {
        struct known_home known;
        const char *store;
        uint64_t generation;
        const char *next;
        uint64_t changed_ms;
        const char *then;
    } rows[] = {
        {{"", 0, 0, false, false}, "b", 1, "", 10, "b 1"},
        {{"b", 1, 10, false, false}, "b", 1, "s", 20, "b 1 closed moves"},
        {{"b", 1, 10, false, false}, "b", 1, "third", 20, "b 1"},
        {{"b", 1, 20, true, false}, "b", 1, "s", 20, "b 1 closed moves"}, /* after a restart */
        {{"b", 1, 20, true, false}, "b", 2, "", 30, "b 2"}, /* the plan was taken back */
        {{"b", 1, 20, true, false}, "s", 2, "", 30, "s 2"},
        /* The record came from a backup. */
        {{"s", 2, 30, false, false}, "b", 1, "", 10, "s 2 disputed"},
        {{"b", 3, 50, false, false}, "b", 1, "", 10, "b 3"},
        {{"b", 3, 50, false, false}, "b", 1, "s", 20, "b 3 disputed"},
        {{"b", 1, 20, true, false}, "b", 1, "", 10, "b 1 closed disputed"},
        {{"s", 2, 30, false, false}, "b", 1, "s", 60, "s 2 closed moves disputed"},
        {{"s", 2, 60, true, false}, "s", 3, "", 70, "s 3"},
        /* The record has forgotten the user, and a first report has made a home. */
        {{"s", 2, 30, false, false}, "b", 1, "", 60, "s 2 disputed"},
        {{"s", 2, 30, false, false}, "b", 2, "", 60, "s 2 disputed"},
        {{"b", 1, 10, false, false}, "", 5, "s", 60, "b 1 closed moves disputed"},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        char said[200];
        Mq__Home row = row_of(rows[i].store, rows[i].generation, rows[i].next, rows[i].changed_ms);
        struct homes_plan p = homes_plan(&rows[i].known, &row, "s");
        snprintf(said, sizeof(said), "%s %u%s%s%s", p.home.store, (unsigned)p.home.generation,
                 p.home.closed ? " closed" : "", p.moves_here ? " moves" : "",
                 p.disputed ? " disputed" : "");
        CHECK_STR_EQ(said, rows[i].then);
    }
}

static const char *plan_of(struct known_home known, Mq__Home row, enum move_stage stage)
{
    static char said[100];
    row.stage = stage;
    struct homes_plan p = homes_plan(&known, &row, "s");
    snprintf(said, sizeof(said), "%s%s%s", p.home.closed ? "closed" : "open",
             p.moves_here ? " moves" : "", p.leaves ? " leaves" : "");
    return said;
}

static void a_store_that_may_have_released_a_user_opens_only_for_a_higher_generation(void)
{
    const struct known_home copy = {"b", 1, 10, false, false}, open = {"s", 1, 10, false, false},
                            closed = {"s", 1, 20, true, false};
    CHECK_STR_EQ(plan_of(copy, row_of("b", 1, "s", 20), MOVE_WAITS), "open");
    CHECK_STR_EQ(plan_of(copy, row_of("b", 1, "s", 20), MOVE_RELEASED), "closed moves");
    CHECK_STR_EQ(plan_of(open, row_of("s", 1, "b", 20), MOVE_WAITS), "open leaves");
    CHECK_STR_EQ(plan_of(open, row_of("s", 1, "b", 20), MOVE_RELEASED), "closed leaves");
    CHECK_STR_EQ(plan_of(open, row_of("s", 1, "b", 20), MOVE_FORCED), "closed");
    CHECK_STR_EQ(plan_of(closed, row_of("s", 1, "b", 20), MOVE_WAITS), "closed leaves");
    CHECK_STR_EQ(plan_of(closed, row_of("s", 1, "", 10), MOVE_FORCED), "closed"); /* a backup */
    CHECK_STR_EQ(plan_of(closed, row_of("s", 2, "b", 30), MOVE_WAITS), "open leaves");
    CHECK_STR_EQ(plan_of(closed, row_of("s", 2, "", 30), MOVE_FORCED), "open");
}

static void the_mode_outlives_the_feed_and_a_node_that_does_not_know_it(void)
{
    begin();
    homes_keep_mode(&homes, MODE_MANUAL);
    homes_keep_mode(&homes, MODE_UNKNOWN);
    write_out();
    CHECK_OK(restart((struct uuid){0}));
    CHECK_EQ(homes.mode, MODE_MANUAL);
    end();
}

static void a_run_is_admitted_when_its_home_is_synced_and_then_without_the_nodes(void)
{
    begin();
    record_says("anna", row_of("beijing", 1, "", 10));
    record_says("li", row_of("shanghai", 1, "", 10));
    CHECK_EQ(admit("anna"), MAIL_END_AGAIN);
    write_out();
    CHECK_EQ(admit("anna"), MAIL_END_DONE);
    CHECK_EQ(admit("li"), MAIL_END_NOT_HOME);
    CHECK_OK(restart((struct uuid){0}));
    lose_quorum();
    CHECK_EQ(admit("anna"), MAIL_END_DONE);
    CHECK_EQ(admit("li"), MAIL_END_UNSURE);
    CHECK_EQ(admit("new"), MAIL_END_UNSURE);
    end();
}

static void a_gate_that_has_closed_stays_closed_after_a_restart_without_the_nodes(void)
{
    begin();
    record_says("anna", row_of("beijing", 1, "", 10));
    write_out();
    record_says("anna", row_of("beijing", 1, "shanghai", 20));
    CHECK_EQ(admit("anna"), MAIL_END_NOT_HOME);
    CHECK(!homes_synced(&homes, homes_find(&homes, "anna")));
    write_out();
    CHECK(homes_synced(&homes, homes_find(&homes, "anna")));
    CHECK_OK(restart((struct uuid){0}));
    lose_quorum();
    CHECK_EQ(admit("anna"), MAIL_END_UNSURE);
    end();
}

static void a_home_that_the_record_begins_anew_is_known_as_that_after_a_restart(void)
{
    Mq__Home removed = row_of("beijing", 1, "", 20), moved = row_of("beijing", 2, "", 30);
    Mq__Home taken_over = row_of("shanghai", 2, "", 40);
    removed.since_ms = 20;
    moved.since_ms = 30;
    moved.arrived = true;
    taken_over.since_ms = 40;
    begin();
    record_says("anna", row_of("beijing", 1, "", 10));
    record_says("bo", row_of("beijing", 1, "", 10));
    record_says("li", row_of("beijing", 1, "", 10));
    record_says("anna", removed);
    record_says("bo", moved);
    record_says("li", taken_over);
    write_out();
    CHECK_OK(restart((struct uuid){0}));
    record_says("anna", removed);
    CHECK_EQ(homes_find(&homes, "anna")->account.forgot_ms, 20);
    CHECK_EQ(homes_find(&homes, "bo")->account.forgot_ms, 30);
    CHECK_EQ(homes_find(&homes, "li")->account.forgot_ms, 0);
    end();
}

static void a_feed_stays_with_the_recovered_cluster_although_its_file_names_the_old_one(void)
{
    begin();
    write_out();
    CHECK_OK(restart(first));
    homes_bind(&homes, &second);
    write_out();
    CHECK_OK(restart(first));
    CHECK(uuid_equal(&config.cluster, &second) && homes.recovered);
    end();
}

static void root_binds_a_feed_to_another_cluster_and_the_homes_stay(void)
{
    begin();
    homes_keep_partner(&homes, "beijing@mx1:7411", 7);
    record_says("anna", row_of("shanghai", 2, "", 30));
    write_out();
    CHECK_OK(restart((struct uuid){0}));
    CHECK(uuid_equal(&config.cluster, &first));
    CHECK_EQ(homes.partner_version, 7);
    CHECK_OK(restart(second));
    CHECK(!homes.recovered);
    record_says("anna", row_of("beijing", 1, "", 10));
    write_out();
    CHECK_EQ(admit("anna"), MAIL_END_NOT_HOME);
    CHECK(problem_find(&problems, PROBLEM_HOME, "") != NULL);
    CHECK_OK(restart((struct uuid){0}));
    CHECK(uuid_equal(&config.cluster, &second));
    CHECK_STR_EQ(homes.partner, "beijing@mx1:7411");
    CHECK_EQ(homes.partner_version, 0);
    end();
}

static void a_line_that_a_crash_has_cut_is_dropped_and_other_damage_stops_the_start(void)
{
    begin();
    record_says("anna", row_of("beijing", 1, "", 10));
    write_out();
    append("0badc0de home\t2\t10\topen\tshangh");
    CHECK_OK(restart((struct uuid){0}));
    record_says("bo", row_of("beijing", 1, "", 10));
    write_out();
    CHECK_OK(restart((struct uuid){0}));
    CHECK_EQ(admit("anna"), MAIL_END_DONE);
    record_says("cy", row_of("beijing", 1, "", 10));
    write_out();
    append("rot\n");
    record_says("di", row_of("beijing", 1, "", 10));
    write_out();
    CHECK_EQ(restart((struct uuid){0}), STATUS_CORRUPT);
    end();
}

static void nothing_new_is_admitted_while_the_file_cannot_be_written(void)
{
    begin();
    record_says("anna", row_of("beijing", 1, "", 10));
    write_out();
    CHECK_EQ(unlinkat(config.state, "homes", 0), 0);
    record_says("bo", row_of("beijing", 1, "", 10));
    write_out();
    CHECK_EQ(admit("anna"), MAIL_END_DONE);
    CHECK_EQ(admit("bo"), MAIL_END_UNSURE);
    CHECK(problem_find(&problems, PROBLEM_STATE, "") != NULL);
    homes.file.again_ms = 0;
    write_out();
    CHECK(problem_find(&problems, PROBLEM_STATE, "") == NULL);
    CHECK_OK(restart((struct uuid){0}));
    CHECK_EQ(admit("anna"), MAIL_END_DONE);
    CHECK_EQ(admit("bo"), MAIL_END_DONE);
    end();
}

static void one_more_of_100000_users_costs_one_line(void)
{
    char name[32];
    begin();
    for (unsigned i = 0; i < 100000; i++) {
        snprintf(name, sizeof(name), "u%u@example.org", i);
        record_says(name, row_of("beijing", 1, "", 10));
    }
    write_out();
    uint64_t lines = homes.file.synced;
    record_says("anna", row_of("beijing", 1, "", 10));
    write_out();
    CHECK_EQ(homes.file.synced, lines + 1);
    CHECK_OK(restart((struct uuid){0}));
    CHECK_EQ(admit(name), MAIL_END_DONE);
    end();
}

static void two_feeds_do_not_share_a_directory(void)
{
    struct error e = {0};
    int other;
    begin();
    CHECK_EQ(state_file_open(config.state_directory, "", &other, &e), STATUS_BUSY);
    end();
}

CHECK_MAIN
{
    RUN(a_home_changes_only_for_a_higher_generation);
    RUN(a_store_that_may_have_released_a_user_opens_only_for_a_higher_generation);
    RUN(the_mode_outlives_the_feed_and_a_node_that_does_not_know_it);
    RUN(a_run_is_admitted_when_its_home_is_synced_and_then_without_the_nodes);
    RUN(a_gate_that_has_closed_stays_closed_after_a_restart_without_the_nodes);
    RUN(a_home_that_the_record_begins_anew_is_known_as_that_after_a_restart);
    RUN(a_feed_stays_with_the_recovered_cluster_although_its_file_names_the_old_one);
    RUN(root_binds_a_feed_to_another_cluster_and_the_homes_stay);
    RUN(a_line_that_a_crash_has_cut_is_dropped_and_other_damage_stops_the_start);
    RUN(nothing_new_is_admitted_while_the_file_cannot_be_written);
    RUN(one_more_of_100000_users_costs_one_line);
    RUN(two_feeds_do_not_share_a_directory);
}
