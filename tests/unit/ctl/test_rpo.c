/* What burns with each site, from the view; and the table as CSV. */
#include "ctl/model/rpo.h"

#include "proto/states.h"
#include "tests/lib/check.h"
#include "tests/lib/mail_world.h"

void screen_print_csv(const struct screen *s, FILE *out);

static struct mail_world w;
static struct cluster_view view = {.said = &w.view, .as_of_ms = MAIL_NOW_MS};

static json_t *show(struct screen *s)
{
    screen_init(s, "test");
    rpo_show(&view, s);
    return json_object_get(json_object_get(s->data, "rpo"), "sites");
}

/* -1: not a number. */
static json_int_t count_of(json_t *sites, size_t i, const char *key)
{
    const json_t *value = json_object_get(json_array_get(sites, i), key);
    return json_is_integer(value) ? json_integer_value(value) : -1;
}

static void shards_are_summed_and_the_worst_position_counts(void)
{
    struct screen s;
    mail_world_init(&w);
    w.holdings[1][1].unpositioned = 1;
    json_t *sites = show(&s);
    CHECK_EQ(json_array_size(sites), 2);
    CHECK_EQ(count_of(sites, 0, "messages_only_there"), 30);
    CHECK_EQ(count_of(sites, 0, "bytes_only_there"), 3000);
    CHECK(json_real_value(json_object_get(json_array_get(sites, 0), "records_behind_seconds")) ==
          2.0);
    /* One of Shanghai's stores never said that all is reported. */
    CHECK(json_is_null(json_object_get(json_array_get(sites, 1), "records_behind_seconds")));
    screen_deinit(&s);
}

static void without_every_leaders_word_nothing_is_said_as_if_it_were_known(void)
{
    struct screen s;
    mail_world_init(&w);
    w.shards[1].sites_known = false;
    json_t *sites = show(&s);
    CHECK_EQ(count_of(sites, 0, "messages_only_there"), -1);
    CHECK(json_is_null(json_object_get(json_array_get(sites, 0), "records_behind_seconds")));
    screen_deinit(&s);
}

static void an_old_count_is_never_zero(void)
{
    for (int silent = 0; silent <= 1; silent++) {
        struct screen s;
        mail_world_init(&w);
        w.feeds[0].silent = silent;
        json_t *sites = show(&s);
        CHECK_EQ(count_of(sites, 0, "messages_only_there"), 30);
        CHECK_EQ(count_of(sites, 1, "messages_only_there"), silent ? -1 : 0);
        screen_deinit(&s);
    }
}

static void a_lost_host_has_no_zero_and_its_risk_needs_the_other_site(void)
{
    for (unsigned i = 0; i < 3; i++) {
        static const char *const risks[] = {"held 2.00s ago has a copy. Newer mail is not known",
                                            "has a copy, except at most 9 messages. Newer mail"};
        static const char *const counts[] = {"?", "at least 9", "at least 9"};
        struct screen s;
        mail_world_init(&w);
        mail_world_wait(&w, i > 0 ? 9 : 0, 0, 1000);
        w.feeds[1].service = SERVICE_UP;
        w.feeds[1].silent = i == 2;
        screen_init(&s, "test");
        rpo_show_hosts(&view, &s);
        CHECK_OK(buffer_append(&s.lines, "", 1));
        CHECK(i < 2 ? strstr((const char *)s.lines.data, risks[i]) != NULL : s.lines.size == 1);
        const char *cell = (const char *)s.cells.data;
        for (unsigned column = 0; column < 4; column++) {
            cell += strlen(cell) + 1;
        }
        CHECK_STR_EQ(cell, counts[i]);
        screen_deinit(&s);
    }
}

static void the_promise_needs_the_copy_of_older_mail(void)
{
    static const struct {
        bool counted;
        uint64_t held, inboxes_replaced;
        const char *state, *text;
    } rows[] = {{true, 0, 0, "promised", "No accepted mail would be lost"},
                {false, 0, 0, "unknown", "older mail is not counted"},
                {true, 1, 0, "new_mail_only", "older mail needs its copy"},
                {false, 1, 0, "new_mail_only", "older mail needs its copy"},
                {true, 0, 1, "new_mail_only", "older mail needs its copy"}};
    Mq__HostShadows shadows = MQ__HOST_SHADOWS__INIT;
    shadows.mode = SHADOWS_REQUIRE;
    shadows.captures = shadows.trusts_partner = true;
    shadows.protected_ms = MAIL_NOW_MS;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        mail_world_init(&w);
        for (unsigned k = 0; k < 2; k++) {
            w.statuses[k].shadows = &shadows;
            w.statuses[k].copy_to = w.statuses[1 - k].store;
        }
        w.shards[1].sites_known = rows[i].counted;
        w.holdings[0][1].sole_messages = rows[i].held;
        w.statuses[0].inboxes_replaced = rows[i].inboxes_replaced;
        struct queue_cover cover = queue_cover_of(&w.view, NULL);
        json_t *facts = rpo_cover_json(&cover);
        CHECK_STR_EQ(json_string_value(json_object_get(facts, "state")), rows[i].state);
        CHECK(strstr(json_string_value(json_object_get(facts, "text")), rows[i].text) != NULL);
        json_decref(facts);
    }
}

static void csv_quotes_what_needs_it(void)
{
    struct screen s;
    char text[200] = "";
    FILE *out = fmemopen(text, sizeof(text), "w");
    screen_init(&s, "test");
    screen_column(&s, "A", "a", AS_IS);
    screen_column(&s, "B", "b", AS_IS);
    screen_row(&s, json_pack("{s:s, s:s}", "a", "plain", "b", "with \"quotes\", and a comma"));
    screen_print_csv(&s, out);
    fclose(out);
    CHECK_STR_EQ(text, "A,B\r\nplain,\"with \"\"quotes\"\", and a comma\"\r\n");
    screen_deinit(&s);
}

CHECK_MAIN
{
    RUN(shards_are_summed_and_the_worst_position_counts);
    RUN(without_every_leaders_word_nothing_is_said_as_if_it_were_known);
    RUN(an_old_count_is_never_zero);
    RUN(a_lost_host_has_no_zero_and_its_risk_needs_the_other_site);
    RUN(the_promise_needs_the_copy_of_older_mail);
    RUN(csv_quotes_what_needs_it);
}
