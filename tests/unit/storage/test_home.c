/* The home of a user, and stores that have different messages under one UID. */
#include "storage/apply.h"
#include "base/sentence.h"
#include "proto/home_move.h"
#include "proto/states.h"
#include "proto/words.h"
#include "tests/unit/storage/stores_rig.h"

/* The stores of this test: "home" in Beijing, where ada belongs, and "copy" in Shanghai. */
static void speak(struct rig *r, const char *store)
{
    CHECK_OK(lease_at(r, "ada", store, strcmp(store, "home") == 0 ? "beijing" : "shanghai"));
}

static void open_home(struct rig *r)
{
    rig_open(r, 1);
    owner_at(r, "ada", "beijing");
}

static bool home_elsewhere; /* as the feed of the next report believes */

/* Everything that the store has in mailbox 1: "A1 B2" is message A under UID 1, and B under 2. */
static enum status report_said(struct rig *r, const char *store, const char *messages)
{
    speak(r, store);
    struct report *p = report_new(r, "ada", store, 1, 0, 5 + r->index);
    p->c.home_elsewhere = home_elsewhere;
    for (const char *at = messages; *at != '\0'; at += at[2] == '\0' ? 2 : 3) {
        report_message(p, (uint32_t)(at[1] - '0'), 0, 100);
        memset(p->guids[p->c.n_messages - 1], at[0], 16);
    }
    return report_run(r, p);
}

static enum status report_deleted(struct rig *r, const char *store)
{
    speak(r, store);
    struct report *p = report_new(r, "ada", store, 1, 0, 0);
    p->c.deleted = true;
    return report_run(r, p);
}

/* "A1:home,copy B2:copy | home 2 copy 2 +1": each message with its stores, then for each store the
 * number of its messages, and how many differ. */
static const char *record(struct rig *r)
{
    static char text[500];
    enum status s;
    size_t n = 0;
    check_rows(r);
    rig_check_digest(r);
    Mq__QueryResult *rows = rig_messages(r, "ada", 1, 0, 0, &s);
    for (size_t i = 0; i < rows->n_messages; i++) {
        const Mq__MessageRow *m = rows->messages[i];
        n += (size_t)snprintf(text + n, sizeof(text) - n, "%c%u", m->message->guid.data[0],
                              m->message->uid);
        for (size_t k = 0; k < m->n_stores; k++) {
            n += (size_t)snprintf(text + n, sizeof(text) - n, "%s%s", k == 0 ? ":" : ",",
                                  m->stores[k]);
        }
        n += (size_t)snprintf(text + n, sizeof(text) - n, " ");
    }
    mq__query_result__free_unpacked(rows, NULL);
    Mq__QueryResult *box = rig_mailbox(r, "ada", 1, &s);
    n += (size_t)snprintf(text + n, sizeof(text) - n, s == OK ? "|" : "none");
    for (size_t i = 0; s == OK && i < box->mailboxes[0]->n_stores; i++) {
        const Mq__StoreCursor *c = box->mailboxes[0]->stores[i];
        n +=
            (size_t)snprintf(text + n, sizeof(text) - n, " %s %u", c->store, (unsigned)c->messages);
        if (c->diverged > 0) {
            n += (size_t)snprintf(text + n, sizeof(text) - n, " +%u", (unsigned)c->diverged);
        }
    }
    mq__query_result__free_unpacked(box, NULL);
    return text;
}

static Mq__QueryResult *mailboxes(struct rig *r)
{
    enum status s;
    RIG_QUERY(q, MAILBOXES, mailboxes, Mq__QueryMailboxes, MQ__QUERY_MAILBOXES__INIT);
    q_mailboxes.user = (char *)(uintptr_t) "ada";
    Mq__QueryResult *result = rig_query(r, &q, &s);
    CHECK_OK(s);
    return result;
}

/* "home 1 > copy": the store, the generation, and the next home. */
static const char *home(struct rig *r)
{
    static char text[100];
    Mq__QueryResult *result = mailboxes(r);
    const Mq__Home *h = result->home;
    snprintf(text, sizeof(text), "%s", "none");
    if (h != NULL) {
        snprintf(text, sizeof(text), "%s %u%s%s", h->store, (unsigned)h->generation,
                 h->next[0] != '\0' ? " > " : "", h->next);
    }
    mq__query_result__free_unpacked(result, NULL);
    return text;
}

/* ---- the home ---- */

static void the_first_store_at_the_users_site_is_the_home(void)
{
    struct rig r;
    open_home(&r);
    CHECK_STR_EQ(home(&r), "none");
    CHECK_OK(report_said(&r, "copy", "A1"));
    CHECK_STR_EQ(home(&r), "none");
    CHECK_OK(report_said(&r, "home", "A1 B2"));
    CHECK_STR_EQ(home(&r), "home 1");
    CHECK_OK(lease_at(&r, "ada", "other", "beijing"));
    CHECK_OK(report_run(&r, report_new(&r, "ada", "other", 1, 0, 5)));
    CHECK_STR_EQ(home(&r), "home 1");
    rig_check_digest(&r);
    rig_close(&r);
}

static void a_user_whose_site_is_not_known_has_no_home(void)
{
    struct rig r;
    rig_open(&r, 1);
    owner_at(&r, "ada", "");
    CHECK_OK(report_said(&r, "home", "A1"));
    CHECK_STR_EQ(home(&r), "none");
    rig_close(&r);
}

static void a_silent_home_keeps_the_lead_and_its_messages(void)
{
    struct rig r;
    open_home(&r);
    CHECK_OK(report_said(&r, "home", "A1 B2"));
    CHECK_OK(report_said(&r, "copy", "A1 B2"));
    r.time_ms += 100 * LEAD_SILENT_MS;
    CHECK_OK(report_said(&r, "copy", "A1"));
    CHECK_STR_EQ(record(&r), "A1:home,copy B2:home | home 2 copy 1");
    CHECK_OK(report_deleted(&r, "copy"));
    CHECK_OK(rig_tick(&r));
    CHECK_STR_EQ(record(&r), "A1:home B2:home | home 2");
    rig_close(&r);
}

/* Another store may have led the mailbox before. */
static void a_home_leads_with_its_first_report(void)
{
    struct rig r;
    open_home(&r);
    CHECK_OK(report_said(&r, "copy", "A1 B2"));
    CHECK_OK(report_said(&r, "home", "A1 B2"));
    CHECK_OK(report_said(&r, "home", "A1"));
    CHECK_STR_EQ(record(&r), "A1:copy,home | copy 1 home 1");
    CHECK_OK(report_said(&r, "copy", "A1 B2")); /* it lags behind */
    CHECK_STR_EQ(record(&r), "A1:copy,home | copy 1 home 1");
    rig_close(&r);
}

/* Its feed would hold the deletions that it repeats. */
static void a_copy_that_still_has_a_deleted_mailbox_is_no_home(void)
{
    struct rig r;
    open_home(&r);
    CHECK_OK(report_said(&r, "home", "A1"));
    CHECK(r.result->report->leads);
    CHECK_OK(report_said(&r, "copy", "A1"));
    CHECK_OK(report_deleted(&r, "home"));
    CHECK_OK(rig_tick(&r));
    CHECK_OK(report_said(&r, "copy", "A1 B2"));
    CHECK_STR_EQ(record(&r), "B2:copy | copy 1");
    CHECK(!r.result->report->leads);
    rig_close(&r);
}

static void a_forgotten_home_ends_and_the_next_one_has_a_higher_generation(void)
{
    struct rig r;
    open_home(&r);
    CHECK_OK(report_said(&r, "home", "A1"));
    CHECK_OK(report_said(&r, "copy", "A1"));
    r.time_ms += LEASE_TTL_MS_MAX;
    CHECK_OK(store_forget(&r, "home"));
    ticks_until_done(&r);
    CHECK_STR_EQ(home(&r), "none");
    CHECK_STR_EQ(record(&r), "A1:copy | copy 1");
    CHECK_OK(lease_at(&r, "ada", "new", "beijing")); /* it gets the number of the old one */
    CHECK_STR_EQ(home(&r), "none");
    CHECK_OK(report_run(&r, report_new(&r, "ada", "new", 1, 0, 5)));
    CHECK_STR_EQ(home(&r), "new 2");
    rig_close(&r);
}

/* ---- moves ---- */

static enum status order(struct rig *r, const char *store, uint64_t generation, Mq__HomeSet how)
{
    RIG_COMMAND(c, HOME_SET, home_set, Mq__HomeSet, MQ__HOME_SET__INIT);
    c_home_set.user = (char *)(uintptr_t) "ada";
    c_home_set.store = (char *)(uintptr_t)store;
    c_home_set.generation = generation;
    c_home_set.old_host = how.old_host != NULL ? how.old_host : c_home_set.old_host;
    c_home_set.repair = how.repair;
    c_home_set.planned = how.planned;
    return rig_run(r, &c);
}

static enum status set_home(struct rig *r, const char *store, uint64_t generation,
                            const char *old_host)
{
    return order(r, store, generation, (Mq__HomeSet){.old_host = (char *)(uintptr_t)old_host});
}

static enum status rejoin(struct rig *r, const char *store, uint64_t generation)
{
    return order(r, store, generation, (Mq__HomeSet){.repair = REPAIR_RESTORE});
}

static enum status repaired(struct rig *r, const char *store, uint64_t repair_ms)
{
    RIG_COMMAND(c, HOME_CONFIRM, home_confirm, Mq__HomeConfirm, MQ__HOME_CONFIRM__INIT);
    c_home_confirm.user = (char *)(uintptr_t) "ada";
    c_home_confirm.store = (char *)(uintptr_t)store;
    c_home_confirm.generation = 1;
    c_home_confirm.repair_ms = repair_ms;
    return rig_run(r, &c);
}

static bool rejoins(struct rig *r)
{
    Mq__QueryResult *result = mailboxes(r);
    bool yes = result->home->repair == REPAIR_RESTORE;
    mq__query_result__free_unpacked(result, NULL);
    return yes;
}

static enum status confirm(struct rig *r, const char *store, uint64_t generation)
{
    RIG_COMMAND(c, HOME_CONFIRM, home_confirm, Mq__HomeConfirm, MQ__HOME_CONFIRM__INIT);
    c_home_confirm.user = (char *)(uintptr_t) "ada";
    c_home_confirm.store = (char *)(uintptr_t)store;
    c_home_confirm.generation = generation;
    return rig_run(r, &c);
}

/* Users of this store, as a feed asks: "ada " */
static const char *watched(struct rig *r, const char *store, bool copies, uint64_t changed_ms)
{
    static char text[100];
    enum status s;
    RIG_QUERY(q, HOMES, homes, Mq__QueryHomes, MQ__QUERY_HOMES__INIT);
    q_homes.store = (char *)(uintptr_t)store;
    q_homes.copies = copies;
    q_homes.changed_ms = changed_ms;
    Mq__QueryResult *result = rig_query(r, &q, &s);
    CHECK_OK(s);
    text[0] = '\0';
    for (size_t i = 0; i < result->n_homes; i++) {
        size_t n = strlen(text);
        snprintf(text + n, sizeof(text) - n, "%s ", result->homes[i]->user);
    }
    mq__query_result__free_unpacked(result, NULL);
    return text;
}

static const char *users_of(struct rig *r, const char *store)
{
    return watched(r, store, false, 0);
}

static void open_two(struct rig *r)
{
    open_home(r);
    CHECK_OK(report_said(r, "home", "A1 B2"));
    CHECK_OK(report_said(r, "copy", "A1"));
}

static void a_home_moves_when_the_feed_of_the_next_one_confirms(void)
{
    struct rig r;
    open_two(&r);
    CHECK_STR_EQ(users_of(&r, "copy"), "");
    CHECK_OK(set_home(&r, "copy", 1, "no power"));
    CHECK_OK(set_home(&r, "copy", 1, "no power")); /* said twice */
    CHECK_STR_EQ(home(&r), "home 1 > copy");
    CHECK_STR_EQ(users_of(&r, "copy"), "ada ");
    CHECK_OK(report_said(&r, "copy", "")); /* the old home still leads */
    CHECK_STR_EQ(record(&r), "A1:home B2:home | home 2 copy 0");
    CHECK_OK(report_said(&r, "copy", "A1"));
    CHECK_OK(confirm(&r, "copy", 2));
    CHECK_OK(confirm(&r, "copy", 2));
    CHECK_STR_EQ(home(&r), "copy 2");
    CHECK_STR_EQ(users_of(&r, "copy"), "ada ");
    CHECK_STR_EQ(users_of(&r, "home"), "");
    CHECK_STR_EQ(users_of(&r, ""), "ada ");
    rig_check_digest(&r);
    rig_close(&r);
}

/* Moves the store "home". seen: the users of the plan, a letter and a generation each. */
static enum status move_store(struct rig *r, const char *to, const char *seen, const char *old_host)
{
    RIG_COMMAND(c, HOME_MOVE, home_move, Mq__HomeMove, MQ__HOME_MOVE__INIT);
    c_home_move.store = (char *)(uintptr_t) "home";
    c_home_move.to = (char *)(uintptr_t)to;
    c_home_move.old_host = (char *)(uintptr_t)old_host;
    for (; *seen != '\0'; seen += 2) {
        c_home_move.seen = home_move_sum(c_home_move.seen, apply_text(*seen == 'a' ? "ada" : "bo"),
                                         (uint64_t)(seen[1] - '0'));
    }
    return rig_run(r, &c);
}

/* ada and bo are at home in "home", and cy in "copy". */
static void open_three_users(struct rig *r)
{
    open_two(r);
    owner_at(r, "bo", "beijing");
    CHECK_OK(lease_at(r, "bo", "home", "beijing"));
    CHECK_OK(report_run(r, report_new(r, "bo", "home", 1, 0, 5)));
    owner_at(r, "cy", "shanghai");
    CHECK_OK(lease_at(r, "cy", "copy", "shanghai"));
    CHECK_OK(report_run(r, report_new(r, "cy", "copy", 1, 0, 5)));
}

static void one_command_moves_the_users_of_a_store_that_the_plan_has_shown_or_nobody(void)
{
    struct rig r;
    open_three_users(&r);
    CHECK_EQ(move_store(&r, "copy", "a1", "off"), STATUS_PLAN_STALE);
    CHECK_EQ(move_store(&r, "copy", "a1b2", "off"), STATUS_PLAN_STALE);
    CHECK_EQ(move_store(&r, "copy", "a1b1", ""), STATUS_CONFLICT);
    CHECK_EQ(move_store(&r, "nowhere", "a1b1", "off"), STATUS_NOT_FOUND);
    CHECK_STR_EQ(users_of(&r, "copy"), "cy ");
    CHECK_OK(move_store(&r, "copy", "a1b1", "off"));
    CHECK_STR_EQ(users_of(&r, "copy"), "ada bo cy ");
    CHECK_STR_EQ(home(&r), "home 1 > copy");
    CHECK_OK(confirm(&r, "copy", 2));
    CHECK_OK(move_store(&r, "copy", "a1b1", "off")); /* said twice */
    CHECK_OK(move_store(&r, "home", "b1", ""));      /* taken back for those who still wait */
    CHECK_STR_EQ(users_of(&r, "copy"), "ada cy ");
    rig_check_digest(&r);
    rig_close(&r);
}

static enum status take_over(struct rig *r, uint64_t cluster, uint64_t number)
{
    Mq__UserFence takeover = MQ__USER_FENCE__INIT;
    RIG_COMMAND(c, HOME_MOVE, home_move, Mq__HomeMove, MQ__HOME_MOVE__INIT);
    takeover.cluster = cluster;
    takeover.term = number;
    c_home_move.store = (char *)(uintptr_t) "home";
    c_home_move.to = (char *)(uintptr_t) "copy";
    c_home_move.takeover = &takeover;
    return rig_run(r, &c);
}

static void a_shard_follows_each_takeover_once(void)
{
    struct rig r;
    open_three_users(&r);
    CHECK_OK(take_over(&r, 1, 7));
    CHECK_STR_EQ(users_of(&r, "copy"), "ada bo cy ");
    CHECK_OK(move_store(&r, "home", "a1b1", ""));
    CHECK_OK(take_over(&r, 1, 7));
    CHECK_OK(take_over(&r, 1, 6));
    CHECK_STR_EQ(home(&r), "home 2");
    CHECK_OK(take_over(&r, 2, 3)); /* a restored cluster counts anew */
    CHECK_STR_EQ(home(&r), "home 2 > copy");
    CHECK_OK(set_home(&r, "copy", 2, "I have seen what is missing"));
    CHECK_OK(take_over(&r, 2, 4));
    CHECK_STR_EQ(home(&r), "home 3 > copy");
    rig_check_digest(&r);
    rig_close(&r);
}

static void users_who_are_moving_already_do_not_make_the_move_of_a_store_stale(void)
{
    struct rig r;
    open_three_users(&r);
    CHECK_OK(set_home(&r, "copy", 1, "off"));
    CHECK_OK(move_store(&r, "copy", "b1", "off"));
    CHECK_STR_EQ(home(&r), "home 1 > copy");
    CHECK_STR_EQ(users_of(&r, "copy"), "ada bo cy ");
    rig_close(&r);
}

/* "ada 2: home 2 copy 1; ": each user's messages, and how many of them each store has. */
static const char *holdings(struct rig *r, const char *user, const char *store, bool repairs)
{
    static char text[200];
    struct sentence line;
    enum status s;
    RIG_QUERY(q, HOLDINGS, holdings, Mq__QueryHoldings, MQ__QUERY_HOLDINGS__INIT);
    q_holdings.user = (char *)(uintptr_t)user;
    q_holdings.store = (char *)(uintptr_t)store;
    q_holdings.repairs = repairs;
    Mq__QueryResult *result = rig_query(r, &q, &s);
    CHECK_OK(s);
    sentence_init(&line, text, sizeof(text));
    for (size_t i = 0; i < result->n_holdings; i++) {
        const Mq__UserHoldings *u = result->holdings[i];
        sentence_add(&line, "%s %u:", u->user, (unsigned)u->messages);
        for (size_t k = 0; k < u->n_stores; k++) {
            sentence_add(&line, " %s %u", u->stores[k]->store, (unsigned)u->stores[k]->messages);
        }
        sentence_add(&line, "; ");
    }
    mq__query_result__free_unpacked(result, NULL);
    return text;
}

static void one_query_says_what_the_stores_have_of_many_users(void)
{
    struct rig r;
    open_three_users(&r);
    CHECK_STR_EQ(holdings(&r, "", "home", false), "ada 2: home 2 copy 1; bo 0: home 0; ");
    CHECK_STR_EQ(holdings(&r, "cy", "", false), "cy 0: copy 0; ");
    CHECK_STR_EQ(holdings(&r, "", "nowhere", false), "");
    CHECK_STR_EQ(holdings(&r, "", "", true), "");
    CHECK_OK(rejoin(&r, "home", 1));
    CHECK_STR_EQ(holdings(&r, "", "", true), "ada 2: home 2 copy 1; ");
    rig_close(&r);
}

static void after_a_move_the_old_home_removes_nothing(void)
{
    struct rig r;
    open_two(&r);
    CHECK_OK(set_home(&r, "copy", 1, "no power"));
    CHECK_OK(confirm(&r, "copy", 2));
    CHECK_OK(report_said(&r, "home", "B2"));
    CHECK_STR_EQ(record(&r), "A1:copy B2:home | home 1 copy 1");
    CHECK_OK(report_said(&r, "copy", "A1 C3"));
    CHECK_OK(report_said(&r, "copy", "C3"));
    CHECK_STR_EQ(record(&r), "B2:home C3:copy | home 1 copy 1");
    rig_close(&r);
}

/* The copy has lost B after its last report. The old home reports in between, or does not. */
static void what_a_new_home_lacks_in_its_first_report_is_absent_and_not_deleted(void)
{
    for (int old_home_reports = 0; old_home_reports < 2; old_home_reports++) {
        struct rig r;
        open_home(&r);
        CHECK_OK(report_said(&r, "home", "A1 B2 C3"));
        CHECK_OK(report_said(&r, "copy", "A1 B2 C3"));
        CHECK_OK(set_home(&r, "copy", 1, "no power"));
        CHECK_OK(confirm(&r, "copy", 2));
        CHECK_OK(old_home_reports ? report_said(&r, "home", "A1 B2 C3") : OK);
        CHECK_OK(report_said(&r, "copy", "A1 C3"));
        CHECK_STR_EQ(record(&r), "A1:home,copy B2:home C3:home,copy | home 3 copy 2");
        CHECK_OK(report_said(&r, "copy", "A1")); /* this one is a deletion */
        CHECK_STR_EQ(record(&r), "A1:home,copy B2:home | home 2 copy 1");
        rig_close(&r);
    }
}

static void a_home_that_comes_back_deletes_nothing_that_it_lost_as_a_copy(void)
{
    struct rig r;
    open_two(&r);
    CHECK_OK(set_home(&r, "copy", 1, "no power"));
    CHECK_OK(confirm(&r, "copy", 2));
    r.time_ms += 1000;
    CHECK_OK(set_home(&r, "home", 2, "no power"));
    CHECK_OK(confirm(&r, "home", 3));
    CHECK_OK(report_said(&r, "home", "B2"));
    CHECK_STR_EQ(record(&r), "A1:copy B2:home | home 1 copy 1");
    rig_close(&r);
}

static void a_forgotten_home_comes_back_only_by_an_order_and_with_a_higher_generation(void)
{
    struct rig r;
    open_home(&r);
    home_elsewhere = true;
    CHECK_OK(report_said(&r, "home", "A1"));
    home_elsewhere = false;
    CHECK_OK(report_said(&r, "copy", "A1"));
    CHECK(r.result->report->homeless);
    CHECK_STR_EQ(home(&r), "none");
    CHECK_OK(set_home(&r, "copy", 0, ""));
    RIG_COMMAND(c, HOME_CONFIRM, home_confirm, Mq__HomeConfirm, MQ__HOME_CONFIRM__INIT);
    c_home_confirm.user = (char *)(uintptr_t) "ada";
    c_home_confirm.store = (char *)(uintptr_t) "copy";
    c_home_confirm.generation = 1;
    c_home_confirm.known_generation = 4;
    CHECK_OK(rig_run(&r, &c));
    CHECK_STR_EQ(home(&r), "copy 5");
    rig_close(&r);
}

static void a_plan_is_taken_back_and_a_late_confirmation_is_refused(void)
{
    struct rig r;
    open_two(&r);
    CHECK_OK(set_home(&r, "copy", 1, "no power"));
    CHECK_OK(set_home(&r, "home", 1, ""));
    CHECK_STR_EQ(home(&r), "home 2");
    CHECK_EQ(confirm(&r, "copy", 2), STATUS_CONFLICT);
    CHECK_EQ(set_home(&r, "copy", 1, "no power"), STATUS_PLAN_STALE);
    CHECK_OK(set_home(&r, "copy", 2, "no power"));
    CHECK_EQ(confirm(&r, "copy", 2), STATUS_CONFLICT);
    CHECK_OK(confirm(&r, "copy", 3));
    CHECK_STR_EQ(home(&r), "copy 3");
    rig_close(&r);
}

static enum status switch_over(struct rig *r, const char *store, uint64_t generation)
{
    return order(r, store, generation, (Mq__HomeSet){.planned = true});
}

static enum status says(struct rig *r, const char *store, enum home_word word, uint64_t generation)
{
    RIG_COMMAND(c, HOME_CONFIRM, home_confirm, Mq__HomeConfirm, MQ__HOME_CONFIRM__INIT);
    c_home_confirm.user = (char *)(uintptr_t) "ada";
    c_home_confirm.store = (char *)(uintptr_t)store;
    c_home_confirm.generation = generation;
    c_home_confirm.word = word;
    return rig_run(r, &c);
}

static void a_switchover_needs_the_release_of_the_home(void)
{
    struct rig r;
    open_two(&r);
    CHECK_EQ(says(&r, "home", HOME_RELEASES, 2), STATUS_PLAN_STALE);
    CHECK_OK(switch_over(&r, "copy", 1));
    CHECK_EQ(confirm(&r, "copy", 2), STATUS_CONFLICT);
    CHECK_EQ(says(&r, "copy", HOME_RELEASES, 2), STATUS_PLAN_STALE);
    CHECK_OK(says(&r, "home", HOME_RELEASES, 2));
    CHECK_OK(says(&r, "home", HOME_RELEASES, 2));
    CHECK_OK(switch_over(&r, "copy", 1)); /* said twice, it does not take the release back */
    CHECK_OK(confirm(&r, "copy", 2));
    CHECK_EQ(says(&r, "home", HOME_RECLAIMS, 2), STATUS_PLAN_STALE);
    CHECK_STR_EQ(home(&r), "copy 2");
    rig_close(&r);
}

static enum status bring_back(struct rig *r, const char *site, uint64_t number)
{
    Mq__UserFence fence = MQ__USER_FENCE__INIT;
    RIG_COMMAND(c, HOME_MOVE, home_move, Mq__HomeMove, MQ__HOME_MOVE__INIT);
    fence.cluster = 1;
    fence.term = number;
    c_home_move.store = (char *)(uintptr_t) "copy";
    c_home_move.to = (char *)(uintptr_t) "home";
    c_home_move.site = (char *)(uintptr_t)site;
    c_home_move.planned = true;
    c_home_move.returns = &fence;
    return rig_run(r, &c);
}

static void a_return_is_a_switchover_of_the_users_whom_a_takeover_has_moved(void)
{
    struct rig r;
    open_three_users(&r);
    CHECK_OK(take_over(&r, 1, 7));
    CHECK_OK(confirm(&r, "copy", 2));
    CHECK_OK(bring_back(&r, "beijing", 6)); /* of a former leader */
    CHECK_OK(bring_back(&r, "singapore", 9));
    CHECK_STR_EQ(home(&r), "copy 2");
    CHECK_OK(bring_back(&r, "beijing", 9));
    CHECK_STR_EQ(home(&r), "copy 2 > home");
    CHECK_STR_EQ(users_of(&r, "copy"), "ada cy "); /* bo had not left yet */
    CHECK_EQ(confirm(&r, "home", 3), STATUS_CONFLICT);
    CHECK_OK(switch_over(&r, "copy", 2)); /* an operator stops the move */
    CHECK_OK(bring_back(&r, "beijing", 9));
    CHECK_STR_EQ(home(&r), "copy 3");
    rig_check_digest(&r);
    rig_close(&r);
}

static void a_user_whom_an_operator_has_sent_away_does_not_return(void)
{
    for (int is_over = 0; is_over < 2; is_over++) {
        struct rig r;
        open_two(&r);
        CHECK_OK(switch_over(&r, "copy", 1));
        if (is_over) {
            CHECK_OK(says(&r, "home", HOME_RELEASES, 2));
            CHECK_OK(confirm(&r, "copy", 2));
        }
        CHECK_OK(take_over(&r, 1, 7));
        CHECK_OK(confirm(&r, "copy", is_over ? 2 : 3));
        CHECK_OK(bring_back(&r, "beijing", 9));
        CHECK_STR_EQ(home(&r), is_over ? "copy 2" : "copy 3");
        rig_close(&r);
    }
}

static void a_release_that_is_taken_back_lets_no_late_confirmation_in(void)
{
    struct rig r;
    open_two(&r);
    CHECK_OK(switch_over(&r, "copy", 1));
    CHECK_OK(says(&r, "home", HOME_RELEASES, 2));
    CHECK_OK(says(&r, "home", HOME_RECLAIMS, 2));
    CHECK_STR_EQ(home(&r), "home 2 > copy");
    CHECK_EQ(says(&r, "home", HOME_RELEASES, 2), STATUS_PLAN_STALE);
    CHECK_EQ(confirm(&r, "copy", 2), STATUS_CONFLICT);
    CHECK_EQ(confirm(&r, "copy", 3), STATUS_CONFLICT);
    CHECK_OK(says(&r, "home", HOME_RELEASES, 3));
    CHECK_EQ(confirm(&r, "copy", 2), STATUS_CONFLICT);
    CHECK_OK(confirm(&r, "copy", 3));
    rig_close(&r);
}

static void a_switchover_waits_for_a_repair_and_a_failover_for_nothing(void)
{
    struct rig r;
    open_two(&r);
    CHECK_EQ(says(&r, "copy", HOME_REPAIRS, 0), STATUS_PLAN_STALE);
    CHECK_OK(switch_over(&r, "copy", 1));
    CHECK_OK(says(&r, "home", HOME_REPAIRS, 0));
    CHECK_STR_EQ(home(&r), "home 1 > copy");
    CHECK_EQ(says(&r, "home", HOME_RELEASES, 2), STATUS_PLAN_STALE);
    CHECK_OK(set_home(&r, "copy", 1, "no power"));
    CHECK_EQ(says(&r, "home", HOME_RECLAIMS, 3), STATUS_PLAN_STALE);
    CHECK_OK(confirm(&r, "copy", 3));
    rig_close(&r);
}

static void a_user_without_mail_gets_a_home_at_the_own_site_only(void)
{
    struct rig r;
    open_home(&r);
    speak(&r, "copy");
    speak(&r, "home");
    CHECK_OK(says(&r, "copy", HOME_BEGINS, 0));
    CHECK_STR_EQ(home(&r), "none");
    CHECK_OK(says(&r, "home", HOME_BEGINS, 0));
    CHECK_OK(says(&r, "home", HOME_BEGINS, 0));
    CHECK_STR_EQ(home(&r), "home 1");
    rig_close(&r);

    open_home(&r); /* the user's mail lies at the other site */
    CHECK_OK(report_said(&r, "copy", "A1"));
    speak(&r, "home");
    CHECK_OK(says(&r, "home", HOME_BEGINS, 0));
    CHECK_STR_EQ(home(&r), "none");
    rig_close(&r);
}

static void no_home_moves_while_the_old_one_may_take_mail(void)
{
    struct rig r;
    char long_text[HOME_TEXT_BYTES_MAX + 2];
    memset(long_text, 'x', sizeof(long_text) - 1);
    long_text[sizeof(long_text) - 1] = '\0';
    open_two(&r);
    CHECK_EQ(set_home(&r, "copy", 1, ""), STATUS_CONFLICT);
    CHECK_EQ(set_home(&r, "copy", 1, long_text), STATUS_INVALID);
    CHECK_OK(set_home(&r, "copy", 1, long_text + 1));
    CHECK_EQ(set_home(&r, "nowhere", 1, "no power"), STATUS_NOT_FOUND);
    rig_close(&r);
}

static void a_store_that_is_forgotten_is_no_next_home(void)
{
    struct rig r;
    open_two(&r);
    CHECK_OK(set_home(&r, "copy", 1, "no power"));
    r.time_ms += LEASE_TTL_MS_MAX;
    CHECK_OK(store_forget(&r, "copy"));
    ticks_until_done(&r);
    CHECK_STR_EQ(home(&r), "home 1");
    CHECK_EQ(confirm(&r, "copy", 2), STATUS_CONFLICT);
    rig_check_digest(&r);
    rig_close(&r);
}

static void a_repair_lasts_until_its_home_confirms_it_or_another_order_comes(void)
{
    struct rig r;
    open_two(&r);
    CHECK(!rejoins(&r));
    CHECK_EQ(rejoin(&r, "copy", 1), STATUS_PLAN_STALE);
    CHECK_EQ(rejoin(&r, "home", 2), STATUS_PLAN_STALE);
    CHECK(!rejoins(&r));
    CHECK_OK(rejoin(&r, "home", 1));
    CHECK(rejoins(&r));
    CHECK_STR_EQ(home(&r), "home 1");
    rig_check_digest(&r);
    uint64_t ordered_ms = r.time_ms;
    CHECK_EQ(repaired(&r, "copy", ordered_ms), STATUS_CONFLICT);
    CHECK_OK(repaired(&r, "home", ordered_ms - 1));
    CHECK(rejoins(&r));
    CHECK_OK(repaired(&r, "home", ordered_ms));
    CHECK(!rejoins(&r));
    CHECK_OK(rejoin(&r, "home", 1));
    CHECK_OK(set_home(&r, "home", 1, ""));
    CHECK(!rejoins(&r));
    CHECK_OK(rejoin(&r, "home", 1));
    CHECK_OK(set_home(&r, "copy", 1, "no power"));
    CHECK_EQ(rejoin(&r, "home", 1), STATUS_PLAN_STALE);
    CHECK_OK(confirm(&r, "copy", 2));
    CHECK(!rejoins(&r));
    rig_close(&r);
}

/* "A1:home -B2:copy": B is gone, because the copy took it away. */
static const char *all_messages(struct rig *r)
{
    static char text[200];
    enum status s;
    size_t n = 0;
    uint8_t guid[MAILBOX_GUID_BYTES];
    RIG_QUERY(q, MESSAGES, messages, Mq__QueryMessages, MQ__QUERY_MESSAGES__INIT);
    Mq__QueryResult *box = rig_mailbox(r, "ada", 1, &s);
    memcpy(guid, box->mailboxes[0]->guid.data, sizeof(guid));
    mq__query_result__free_unpacked(box, NULL);
    q_messages.user = (char *)(uintptr_t) "ada";
    q_messages.mailbox = (ProtobufCBinaryData){sizeof(guid), guid};
    q_messages.expunged = true;
    Mq__QueryResult *result = rig_query(r, &q, &s);
    CHECK_OK(s);
    for (size_t i = 0; i < result->n_messages; i++) {
        const Mq__MessageRow *m = result->messages[i];
        n += (size_t)snprintf(text + n, sizeof(text) - n, "%s%s%c%u:%s", i == 0 ? "" : " ",
                              m->expunged ? "-" : "", m->message->guid.data[0], m->message->uid,
                              m->n_stores == 1 ? m->stores[0] : "several");
    }
    mq__query_result__free_unpacked(result, NULL);
    return text;
}

static void the_record_remembers_who_took_a_message_away(void)
{
    struct rig r;
    open_home(&r);
    CHECK_OK(report_said(&r, "home", "A1 B2"));
    CHECK_OK(report_said(&r, "copy", "A1 B2 C3"));
    CHECK_OK(report_said(&r, "home", "A1"));
    CHECK_OK(report_said(&r, "copy", "A1 B2"));
    CHECK_STR_EQ(all_messages(&r), "A1:several -B2:home -C3:copy");
    rig_close(&r);
}

/* ---- who may read ---- */

static void name_copy(struct rig *r, const char *copy)
{
    RIG_COMMAND(c, STORE_POSITION, store_position, Mq__StorePosition, MQ__STORE_POSITION__INIT);
    c_store_position.store = (char *)(uintptr_t) "home";
    c_store_position.site = (char *)(uintptr_t) "beijing";
    c_store_position.copy = (char *)(uintptr_t)copy;
    CHECK_OK(rig_run(r, &c));
}

/* ---- accounts ---- */

static enum status tell(struct rig *r, const char *store, enum home_word word,
                        enum account_state state, uint64_t generation_or_ms)
{
    Mq__Account account = MQ__ACCOUNT__INIT;
    RIG_COMMAND(c, HOME_CONFIRM, home_confirm, Mq__HomeConfirm, MQ__HOME_CONFIRM__INIT);
    account.state = state;
    account.ended_ms = c_home_confirm.generation = generation_or_ms;
    c_home_confirm.user = (char *)(uintptr_t) "ada";
    c_home_confirm.store = (char *)(uintptr_t)store;
    c_home_confirm.word = word;
    c_home_confirm.account = &account;
    return rig_run(r, &c);
}

/* "absent unraised, 0 users": the account, and how many users all stores count. */
static const char *account(struct rig *r)
{
    static char text[100];
    enum status s;
    uint64_t users = 0;
    RIG_QUERY(q, STORES, stores, Mq__QueryStores, MQ__QUERY_STORES__INIT);
    Mq__QueryResult *stores = rig_query(r, &q, &s), *user = mailboxes(r);
    for (size_t i = 0; i < stores->n_stores; i++) {
        users += stores->stores[i]->homes;
    }
    snprintf(text, sizeof(text), "%s%s, %u users", words_account(user->home->account),
             user->home->unraised ? " unraised" : "", (unsigned)users);
    mq__query_result__free_unpacked(stores, NULL);
    mq__query_result__free_unpacked(user, NULL);
    rig_check_digest(r);
    return text;
}

static void an_absent_user_is_not_counted_and_is_raised_when_it_returns(void)
{
    struct rig r;
    open_two(&r);
    CHECK_EQ(tell(&r, "copy", HOME_TELLS, ACCOUNT_ABSENT, 0), STATUS_PLAN_STALE);
    CHECK_OK(tell(&r, "home", HOME_TELLS, ACCOUNT_ABSENT, 0));
    CHECK_STR_EQ(account(&r), "absent, 0 users");
    CHECK_STR_EQ(record(&r), "none");
    CHECK_OK(set_home(&r, "copy", 1, "no power"));
    CHECK_OK(tell(&r, "copy", HOME_CONFIRMS, ACCOUNT_OPEN, 2));
    CHECK_STR_EQ(home(&r), "copy 2");
    CHECK_STR_EQ(account(&r), "absent unraised, 0 users");
    CHECK_OK(tell(&r, "copy", HOME_TELLS, ACCOUNT_OPEN, 0));
    CHECK_STR_EQ(home(&r), "copy 2 > copy");
    CHECK_OK(confirm(&r, "copy", 3));
    CHECK_STR_EQ(home(&r), "copy 3");
    CHECK_STR_EQ(account(&r), "open, 1 users");
    rig_close(&r);
}

static void the_next_home_may_decline_only_a_released_user(void)
{
    struct rig r;
    open_two(&r);
    CHECK_OK(switch_over(&r, "copy", 1));
    CHECK_EQ(tell(&r, "copy", HOME_TELLS, ACCOUNT_OPEN, 2), STATUS_PLAN_STALE);
    CHECK_OK(says(&r, "home", HOME_RELEASES, 2));
    CHECK_OK(tell(&r, "copy", HOME_TELLS, ACCOUNT_OPEN, 2));
    CHECK_STR_EQ(home(&r), "home 2");
    rig_close(&r);
}

static uint64_t ended_ms(struct rig *r)
{
    Mq__QueryResult *result = mailboxes(r);
    uint64_t ms = result->home->ended_ms;
    mq__query_result__free_unpacked(result, NULL);
    return ms;
}

static void the_end_of_an_account_never_lies_ahead_and_outlives_the_next_person(void)
{
    struct rig r;
    open_two(&r);
    CHECK_OK(tell(&r, "home", HOME_TELLS, ACCOUNT_ENDED, UINT64_MAX));
    CHECK_STR_EQ(account(&r), "ended, 0 users");
    uint64_t first_ms = ended_ms(&r);
    CHECK(first_ms > 0 && first_ms <= r.time_ms);
    CHECK_OK(tell(&r, "home", HOME_TELLS, ACCOUNT_ENDED, 1));
    CHECK_OK(tell(&r, "home", HOME_TELLS, ACCOUNT_OPEN, 0));
    CHECK_OK(set_home(&r, "copy", 1, "no power"));
    CHECK_OK(confirm(&r, "copy", 2));
    CHECK_EQ(ended_ms(&r), first_ms);
    rig_close(&r);
}

static void a_removed_account_without_a_name_begins_again_at_a_home_of_another_site(void)
{
    struct rig r;
    open_home(&r);
    speak(&r, "copy");
    CHECK_OK(tell(&r, "copy", HOME_BEGINS, ACCOUNT_ENDED, 1));
    CHECK_STR_EQ(home(&r), "copy 1 > copy");
    speak(&r, "home");
    CHECK_OK(tell(&r, "home", HOME_BEGINS, ACCOUNT_ENDED, 1));
    CHECK_STR_EQ(home(&r), "copy 1 > copy");
    rig_close(&r);
}

static void a_moved_user_is_removed_only_when_the_old_home_has_reported_since(void)
{
    struct rig r;
    RIG_COMMAND(c, USER_REMOVE, user_remove, Mq__UserRemove, MQ__USER_REMOVE__INIT);
    RIG_COMMAND(p, STORE_POSITION, store_position, Mq__StorePosition, MQ__STORE_POSITION__INIT);
    c_user_remove.user = (char *)(uintptr_t) "ada";
    p_store_position.store = (char *)(uintptr_t) "home";
    open_two(&r);
    CHECK_OK(set_home(&r, "copy", 1, "no power"));
    CHECK_OK(confirm(&r, "copy", 2));
    CHECK_REFUSED(&r, rig_run(&r, &c), REFUSAL_HOME_UNHEARD);
    CHECK_OK(tell(&r, "copy", HOME_TELLS, ACCOUNT_ENDED, 1));
    r.time_ms += 2 * USER_LEFT_MS;
    c_user_remove.left = true; /* nobody has typed this one */
    CHECK_OK(rig_run(&r, &p)); /* it is alive, but has not looked at its mail yet */
    CHECK_REFUSED(&r, rig_run(&r, &c), REFUSAL_USER_BACK);
    p_store_position.complete_wall_ms = r.time_ms;
    CHECK_OK(rig_run(&r, &p));
    CHECK_OK(rig_run(&r, &c));
    rig_close(&r);
}

static void a_user_whose_mail_waits_for_its_copy_is_removed_only_if_the_command_says_so(void)
{
    RIG_COMMAND(c, USER_REMOVE, user_remove, Mq__UserRemove, MQ__USER_REMOVE__INIT);
    RIG_COMMAND(p, STORE_POSITION, store_position, Mq__StorePosition, MQ__STORE_POSITION__INIT);
    c_user_remove.user = (char *)(uintptr_t) "ada";
    p_store_position.store = (char *)(uintptr_t) "home";
    for (unsigned way = 0; way < 3; way++) {
        struct rig r;
        open_two(&r);
        p_store_position.copy = (char *)(uintptr_t) "copy";
        CHECK_OK(rig_run(&r, &p));
        c_user_remove.uncopied = false;
        c_user_remove.to = 2;
        CHECK_REFUSED(&r, rig_run(&r, &c), REFUSAL_USER_UNCOPIED);
        c_user_remove.to = 0;
        CHECK_REFUSED(&r, rig_run(&r, &c), REFUSAL_USER_UNCOPIED);
        if (way == 0) {
            CHECK_OK(report_said(&r, "copy", "A1 B2"));
        } else if (way == 1) {
            p_store_position.copy = (char *)(uintptr_t) ""; /* as after `copy off` */
            CHECK_OK(rig_run(&r, &p));
        } else {
            c_user_remove.uncopied = true;
        }
        CHECK_OK(rig_run(&r, &c));
        rig_close(&r);
    }
}

static enum status tell_home(struct rig *r, Mq__Account account)
{
    RIG_COMMAND(c, HOME_CONFIRM, home_confirm, Mq__HomeConfirm, MQ__HOME_CONFIRM__INIT);
    account.base = ((Mq__Account)MQ__ACCOUNT__INIT).base;
    c_home_confirm.user = (char *)(uintptr_t) "ada";
    c_home_confirm.store = (char *)(uintptr_t) "home";
    c_home_confirm.word = HOME_TELLS;
    c_home_confirm.account = &account;
    return rig_run(r, &c);
}

/* "inbox, uncopied 1": what the row keeps of the mail, and whether a repair is ordered. */
static const char *noted(struct rig *r)
{
    static char text[100];
    Mq__QueryResult *user = mailboxes(r);
    snprintf(text, sizeof(text), "%suncopied %u%s", user->home->inbox.len > 0 ? "inbox, " : "",
             user->home->uncopied, user->home->repair != REPAIR_NONE ? ", repair" : "");
    mq__query_result__free_unpacked(user, NULL);
    return text;
}

static void an_ended_name_stays_until_each_store_has_reported_and_a_renamed_one_a_month(void)
{
    RIG_COMMAND(c, USER_REMOVE, user_remove, Mq__UserRemove, MQ__USER_REMOVE__INIT);
    RIG_COMMAND(p, STORE_POSITION, store_position, Mq__StorePosition, MQ__STORE_POSITION__INIT);
    c_user_remove.user = (char *)(uintptr_t) "ada";
    c_user_remove.uncopied = true;
    p_store_position.store = (char *)(uintptr_t) "copy";
    for (uint8_t renamed = 0; renamed < 2; renamed++) {
        struct rig r;
        uint8_t bytes[RENAMES_BYTES_MAX];
        open_two(&r);
        struct renames renames = {.n = renamed,
                                  .all = {{.inbox = {{7}}, .ended_ms = r.time_ms, .heir = 1}}};
        CHECK_OK(tell_home(&r, (Mq__Account){.state = ACCOUNT_ENDED,
                                             .ended_ms = r.time_ms,
                                             .renames = {renames_encode(&renames, bytes), bytes}}));
        if (renamed) {
            CHECK_REFUSED(&r, rig_run(&r, &c), REFUSAL_USER_RENAMED);
            r.time_ms += USER_LEFT_MS;
        }
        CHECK_REFUSED(&r, rig_run(&r, &c), REFUSAL_HOME_UNHEARD);
        p_store_position.complete_wall_ms = r.time_ms;
        CHECK_OK(rig_run(&r, &p));
        c_user_remove.to = 2;
        CHECK_REFUSED(&r, rig_run(&r, &c), REFUSAL_MOVE_ENDED);
        c_user_remove.to = 0;
        CHECK_OK(rig_run(&r, &c));
        rig_close(&r);
    }
}

static void no_flag_removes_an_absent_user_whose_mail_lacks_its_copy(void)
{
    struct rig r;
    RIG_COMMAND(c, USER_REMOVE, user_remove, Mq__UserRemove, MQ__USER_REMOVE__INIT);
    c_user_remove.user = (char *)(uintptr_t) "ada";
    c_user_remove.uncopied = true;
    open_two(&r);
    CHECK_OK(tell_home(&r, (Mq__Account){.state = ACCOUNT_ABSENT}));
    CHECK_REFUSED(&r, rig_run(&r, &c), REFUSAL_USER_UNCOPIED);
    rig_close(&r);
}

static void a_user_who_has_just_come_from_another_shard_can_fail_over(void)
{
    struct rig r;
    RIG_COMMAND(c, OWNER, owner, Mq__Owner, MQ__OWNER__INIT);
    c_owner.user = (char *)(uintptr_t) "ada";
    c_owner.home = (char *)(uintptr_t) "beijing";
    c_owner.generation = 1;
    c_owner.arrives = true;
    rig_open(&r, 1);
    CHECK_OK(rig_run(&r, &c));
    CHECK_OK(report_said(&r, "copy", "A1"));
    CHECK_STR_EQ(home(&r), "none");
    CHECK_OK(set_home(&r, "copy", 0, ""));
    CHECK_OK(confirm(&r, "copy", 2));
    CHECK_STR_EQ(home(&r), "copy 2");
    rig_close(&r);
}

static void the_row_of_an_absent_user_says_where_mail_lacks_its_copy(void)
{
    struct rig r;
    open_two(&r);
    CHECK_OK(tell_home(&r, (Mq__Account){.state = ACCOUNT_ABSENT}));
    CHECK_STR_EQ(noted(&r), "uncopied 1");
    CHECK_OK(set_home(&r, "copy", 1, "no power"));
    CHECK_OK(tell(&r, "copy", HOME_CONFIRMS, ACCOUNT_OPEN, 2));
    CHECK_STR_EQ(noted(&r), "uncopied 2");
    CHECK_OK(tell(&r, "copy", HOME_TELLS, ACCOUNT_ENDED, 0));
    CHECK_STR_EQ(noted(&r), "uncopied 0");
    rig_close(&r);
}

static void a_message_that_is_younger_than_the_last_report_has_no_copy(void)
{
    for (uint64_t later_ms = 0; later_ms < 2; later_ms++) {
        struct rig r;
        open_home(&r);
        CHECK_OK(report_said(&r, "home", "A1"));
        Mq__QueryResult *user = mailboxes(&r);
        uint64_t written_ms = user->mailboxes[0]->stores[0]->reported_ms + later_ms;
        mq__query_result__free_unpacked(user, NULL);
        CHECK_OK(report_said(&r, "copy", "A1"));
        CHECK_OK(tell_home(&r, (Mq__Account){.state = ACCOUNT_ABSENT, .written_ms = written_ms}));
        CHECK_STR_EQ(noted(&r), later_ms > 0 ? "uncopied 1" : "uncopied 0");
        rig_close(&r);
    }
}

static void only_an_order_that_names_the_user_opens_a_former_inbox(void)
{
    struct rig r;
    struct uuid lost = {{7}};
    open_two(&r);
    CHECK_OK(tell_home(&r, (Mq__Account){.inbox = {sizeof(lost), lost.bytes}}));
    CHECK_OK(says(&r, "home", HOME_REPAIRS, 0));
    CHECK_OK(take_over(&r, 1, 1));
    CHECK_STR_EQ(noted(&r), "inbox, uncopied 0");
    CHECK_OK(set_home(&r, "copy", 1, "no power"));
    CHECK_STR_EQ(noted(&r), "uncopied 0");
    rig_close(&r);
}

static size_t successor_bytes(struct rig *r)
{
    Mq__QueryResult *result = mailboxes(r);
    size_t size = result->home->successor.len;
    mq__query_result__free_unpacked(result, NULL);
    return size;
}

static void the_successor_of_an_account_lasts_until_the_next_end(void)
{
    struct rig r;
    struct uuid inbox = {{7}};
    Mq__Account end = {.state = ACCOUNT_ENDED, .ended_ms = 1, .unsure = true};
    open_two(&r);
    end.successor = (ProtobufCBinaryData){sizeof(inbox), inbox.bytes};
    CHECK_OK(tell_home(&r, end));
    CHECK_OK(tell(&r, "home", HOME_TELLS, ACCOUNT_OPEN, 1));
    CHECK_OK(set_home(&r, "copy", 1, "no power"));
    CHECK_OK(confirm(&r, "copy", 2));
    CHECK_EQ(successor_bytes(&r), sizeof(inbox));
    CHECK_OK(tell(&r, "copy", HOME_TELLS, ACCOUNT_ENDED, 2));
    CHECK_EQ(successor_bytes(&r), 0);
    Mq__QueryResult *result = mailboxes(&r);
    CHECK_EQ(result->home->unsure_ms, 1); /* that outlives the next end */
    mq__query_result__free_unpacked(result, NULL);
    rig_close(&r);
}

static enum status claim(struct rig *r, const char *store, Mq__Claim facts)
{
    RIG_COMMAND(c, HOME_CONFIRM, home_confirm, Mq__HomeConfirm, MQ__HOME_CONFIRM__INIT);
    facts.base = ((Mq__Claim)MQ__CLAIM__INIT).base;
    c_home_confirm.user = (char *)(uintptr_t) "ada";
    c_home_confirm.store = (char *)(uintptr_t)store;
    c_home_confirm.word = HOME_BEGINS;
    c_home_confirm.claim = &facts;
    return rig_run(r, &c);
}

static enum status finds(struct rig *r, const char *store, struct uuid inbox, bool is_alone)
{
    Mq__Claim facts = MQ__CLAIM__INIT;
    Mq__Account account = MQ__ACCOUNT__INIT;
    RIG_COMMAND(c, HOME_CONFIRM, home_confirm, Mq__HomeConfirm, MQ__HOME_CONFIRM__INIT);
    account.inbox = (ProtobufCBinaryData){sizeof(inbox), inbox.bytes};
    c_home_confirm.user = (char *)(uintptr_t) "ada";
    c_home_confirm.store = (char *)(uintptr_t)store;
    facts.is_alone = is_alone;
    c_home_confirm.claim = &facts;
    c_home_confirm.word = HOME_FINDS;
    c_home_confirm.account = &account;
    return rig_run(r, &c);
}

static void a_new_name_begins_where_its_mail_is(void)
{
    struct rig r;
    open_home(&r);
    speak(&r, "copy");
    name_copy(&r, "copy");
    owner_at(&r, "bo", "shanghai");
    CHECK_OK(lease_at(&r, "bo", "copy", "shanghai"));
    CHECK_OK(report_run(&r, report_new(&r, "bo", "copy", 1, 0, 5)));
    CHECK_OK(claim(&r, "home", (Mq__Claim){.has_no_mail = true, .named_ms = r.time_ms}));
    CHECK_STR_EQ(home(&r), "none");
    CHECK_OK(report_said(&r, "copy", "A1"));
    CHECK_OK(claim(&r, "home", (Mq__Claim){.named_ms = 0})); /* no visit has looked yet */
    CHECK_STR_EQ(home(&r), "none");
    CHECK_OK(claim(&r, "home", (Mq__Claim){.has_no_mail = true}));
    CHECK_STR_EQ(home(&r), "copy 1 > copy");
    CHECK_OK(finds(&r, "copy", (struct uuid){{7}}, false)); /* no account has had that mail */
    CHECK_STR_EQ(home(&r), "home 2");
    CHECK_EQ(confirm(&r, "copy", 2), STATUS_CONFLICT);
    CHECK_STR_EQ(account(&r), "open, 2 users");
    rig_close(&r);
}

static void found_mail_is_doubted_only_if_the_home_lacks_it(void)
{
    struct rig r;
    open_two(&r);
    CHECK_OK(report_said(&r, "copy", "A1"));
    Mq__QueryResult *user = mailboxes(&r);
    struct uuid inbox = uuid_of(user->mailboxes[0]->guid.data, user->mailboxes[0]->guid.len);
    mq__query_result__free_unpacked(user, NULL);
    CHECK_OK(finds(&r, "copy", inbox, false));
    CHECK_OK(finds(&r, "home", (struct uuid){{7}}, false));
    CHECK_OK(says(&r, "home", HOME_REPAIRS, 0));
    CHECK_STR_EQ(noted(&r), "uncopied 0, repair");
    CHECK_OK(finds(&r, "copy", (struct uuid){{7}}, false));
    CHECK_STR_EQ(noted(&r), "inbox, uncopied 0");
    CHECK_STR_EQ(home(&r), "home 1");
    CHECK_OK(tell_home(&r, (Mq__Account){.state = ACCOUNT_ENDED, .ended_ms = r.time_ms}));
    CHECK_EQ(finds(&r, "copy", (struct uuid){{7}}, false), STATUS_PLAN_STALE); /* it comes late */
    CHECK_STR_EQ(noted(&r), "uncopied 0");
    rig_close(&r);
}

static void a_new_name_follows_the_users_of_a_lost_store(void)
{
    struct rig r;
    open_home(&r);
    speak(&r, "copy");
    name_copy(&r, "copy");
    owner_at(&r, "bo", "beijing");
    CHECK_OK(lease_at(&r, "bo", "home", "beijing"));
    CHECK_OK(report_run(&r, report_new(&r, "bo", "home", 1, 0, 5)));
    CHECK_OK(claim(&r, "copy", (Mq__Claim){.is_alone = true})); /* only the link is cut */
    CHECK_STR_EQ(home(&r), "none");
    CHECK_OK(take_over(&r, 1, 1));
    CHECK_OK(claim(&r, "copy", (Mq__Claim){.is_alone = false}));
    CHECK_STR_EQ(home(&r), "none");
    CHECK_OK(claim(&r, "copy", (Mq__Claim){.is_alone = true}));
    CHECK_STR_EQ(home(&r), "copy 1 > copy");
    CHECK_OK(finds(&r, "copy", (struct uuid){{7}}, true)); /* it then waits in the failover */
    CHECK_STR_EQ(home(&r), "home 2 > copy");
    rig_close(&r);
}

static void the_new_name_of_a_renamed_account_never_begins_empty(void)
{
    struct rig r;
    open_home(&r);
    speak(&r, "home");
    CHECK_OK(claim(&r, "home", (Mq__Claim){.has_no_mail = true, .former = FORMER_ELSEWHERE}));
    CHECK_OK(claim(&r, "home", (Mq__Claim){.former = FORMER_HERE})); /* no visit has looked yet */
    CHECK_STR_EQ(home(&r), "none");
    CHECK_OK(claim(&r, "home", (Mq__Claim){.has_no_mail = true, .former = FORMER_HERE}));
    CHECK_STR_EQ(home(&r), "home 1 > home");
    rig_close(&r);
}

static size_t seen_by(struct rig *r, const char *reader)
{
    r->reader = reader;
    Mq__QueryResult *result = mailboxes(r);
    r->reader = NULL;
    CHECK(result->home != NULL);
    size_t n = result->n_mailboxes;
    mq__query_result__free_unpacked(result, NULL);
    return n;
}

static void the_store_to_which_a_home_copies_its_users_may_read_them(void)
{
    struct rig r;
    open_home(&r);
    CHECK_OK(report_said(&r, "home", "A1"));
    CHECK_EQ(seen_by(&r, "copy"), 0);
    name_copy(&r, "copy");
    CHECK_EQ(seen_by(&r, "copy"), 1);
    CHECK_EQ(seen_by(&r, "cop"), 0);
    CHECK_EQ(seen_by(&r, "other"), 0);
    name_copy(&r, "");
    CHECK_EQ(seen_by(&r, "copy"), 0);
    rig_check_digest(&r);
    rig_close(&r);
}

static void the_next_home_may_read_a_user_of_whom_it_has_no_copy(void)
{
    struct rig r;
    open_home(&r);
    CHECK_OK(report_said(&r, "home", "A1"));
    speak(&r, "copy");
    CHECK_EQ(seen_by(&r, "copy"), 0);
    CHECK_OK(set_home(&r, "copy", 1, "no power"));
    CHECK_EQ(seen_by(&r, "copy"), 1);
    CHECK_EQ(seen_by(&r, "other"), 0);
    CHECK_OK(set_home(&r, "home", 1, ""));
    CHECK_EQ(seen_by(&r, "copy"), 0);
    rig_close(&r);
}

static void a_feed_watches_the_homes_of_its_store_and_of_its_partner(void)
{
    struct rig r;
    open_two(&r);
    CHECK_STR_EQ(watched(&r, "copy", true, 0), "");
    name_copy(&r, "copy");
    CHECK_STR_EQ(watched(&r, "copy", true, 0), "ada ");
    uint64_t since_ms = r.time_ms += 1000;
    CHECK_STR_EQ(watched(&r, "home", true, since_ms), "");
    CHECK_OK(set_home(&r, "copy", 1, "no power"));
    CHECK_STR_EQ(watched(&r, "home", true, since_ms), "ada ");
    since_ms = r.time_ms += 1000;
    CHECK_STR_EQ(watched(&r, "copy", true, since_ms), "");
    RIG_COMMAND(c, USER_RENAME, user_rename, Mq__UserRename, MQ__USER_RENAME__INIT);
    c_user_rename.user = (char *)(uintptr_t) "ada";
    c_user_rename.to = (char *)(uintptr_t) "eve";
    CHECK_OK(rig_run(&r, &c));
    CHECK_STR_EQ(watched(&r, "copy", true, since_ms), "eve ");
    rig_close(&r);
}

static void a_former_home_learns_of_the_move_without_being_a_copy(void)
{
    struct rig r;
    open_two(&r);
    CHECK_OK(set_home(&r, "copy", 1, "no power"));
    CHECK_OK(confirm(&r, "copy", 2));
    CHECK_STR_EQ(watched(&r, "home", true, 0), "ada ");
    rig_close(&r);
}

static void a_third_store_cannot_report_a_user_who_is_copied(void)
{
    struct rig r;
    open_home(&r);
    CHECK_OK(report_said(&r, "home", "A1"));
    name_copy(&r, "copy");
    CHECK_OK(report_said(&r, "copy", "A1"));
    CHECK_REFUSED(&r, report_said(&r, "third", "A1 X2"), REFUSAL_STORE_STRANGER);
    CHECK_STR_EQ(record(&r), "A1:home,copy | home 1 copy 1");
    CHECK_OK(set_home(&r, "third", 1, "no power"));
    CHECK_OK(report_said(&r, "third", "A1"));
    rig_close(&r);
}

/* ---- different messages under one UID ---- */

static void a_store_that_follows_may_have_another_message_under_a_uid(void)
{
    struct rig r;
    open_home(&r);
    CHECK_OK(report_said(&r, "home", "A1 B2"));
    CHECK_OK(report_said(&r, "copy", "A1 X2 C3"));
    CHECK_EQ(r.result->report->diverged, 1);
    CHECK_STR_EQ(record(&r), "A1:home,copy B2:home C3:copy | home 2 copy 2 +1");
    CHECK_OK(report_said(&r, "copy", "A1 X2 C3"));
    CHECK_STR_EQ(record(&r), "A1:home,copy B2:home C3:copy | home 2 copy 2 +1");
    CHECK_OK(report_said(&r, "copy", "A1 B2")); /* it was repaired */
    CHECK_EQ(r.result->report->diverged, 0);
    CHECK_STR_EQ(record(&r), "A1:home,copy B2:home,copy | home 2 copy 2");
    rig_close(&r);
}

static void mail_that_only_a_copy_has_never_refuses_a_report_of_the_home(void)
{
    struct rig r;
    open_home(&r);
    CHECK_OK(report_said(&r, "home", "A1"));
    CHECK_OK(report_said(&r, "copy", "A1 X2"));
    CHECK_STR_EQ(record(&r), "A1:home,copy X2:copy | home 1 copy 2");
    CHECK_OK(report_said(&r, "home", "A1 B2"));
    CHECK_STR_EQ(record(&r), "A1:home,copy B2:home | home 2 copy 1 +1");
    CHECK_OK(report_said(&r, "copy", "A1"));
    CHECK_STR_EQ(record(&r), "A1:home,copy B2:home | home 2 copy 1");
    CHECK_OK(report_said(&r, "copy", "A1 Y3")); /* also when the copy has lost it meanwhile */
    CHECK_OK(report_said(&r, "copy", "A1"));
    CHECK_OK(report_said(&r, "home", "A1 B2 C3"));
    CHECK_STR_EQ(record(&r), "A1:home,copy B2:home C3:home | home 3 copy 1");
    rig_close(&r);
}

static void the_home_itself_never_reuses_a_uid(void)
{
    struct rig r;
    open_home(&r);
    CHECK_OK(report_said(&r, "home", "A1 B2"));
    CHECK_EQ(report_said(&r, "home", "A1 C2"), STATUS_CONFLICT);
    CHECK_OK(report_said(&r, "home", "A1"));
    CHECK_EQ(report_said(&r, "home", "A1 C2"), STATUS_CONFLICT);
    CHECK_STR_EQ(record(&r), "A1:home | home 1");
    rig_close(&r);
}

static void a_store_that_loses_the_mailbox_differs_no_more(void)
{
    struct rig r;
    open_home(&r);
    CHECK_OK(report_said(&r, "home", "A1 B2 C3"));
    CHECK_OK(report_said(&r, "copy", "A1 X2 Y3"));
    CHECK_OK(report_said(&r, "home", "A1 B2")); /* 3 is a tombstone, and the copy differs from it */
    CHECK_STR_EQ(record(&r), "A1:home,copy B2:home | home 2 copy 1 +2");
    CHECK_OK(report_deleted(&r, "copy"));
    CHECK_OK(rig_tick(&r));
    CHECK_STR_EQ(record(&r), "A1:home B2:home | home 2");
    rig_close(&r);
}

/* The copy lags behind for months. */
static void a_message_that_the_home_expunged_never_comes_back(void)
{
    struct rig r;
    open_home(&r);
    CHECK_OK(report_said(&r, "home", "A1 B2 C3"));
    CHECK_OK(report_said(&r, "copy", "A1 B2 X3"));
    CHECK_OK(report_said(&r, "home", "A1"));
    r.time_ms += 2 * TOMBSTONE_TTL_MS;
    ticks_until_done(&r);
    CHECK_OK(report_said(&r, "copy", "A1 B2 X3"));
    CHECK_STR_EQ(record(&r), "A1:home,copy | home 1 copy 1 +1");
    CHECK_OK(report_said(&r, "copy", "A1"));
    CHECK_STR_EQ(record(&r), "A1:home,copy | home 1 copy 1");
    CHECK_OK(report_said(&r, "copy", "A1 B2")); /* now nothing is known of it any more */
    CHECK_STR_EQ(record(&r), "A1:home,copy B2:copy | home 1 copy 2");
    rig_close(&r);
}

/* The two copies agree with each other, and the home with neither. */
static void what_differed_from_the_old_message_compares_again_with_the_new_one(void)
{
    struct rig r;
    open_home(&r);
    CHECK_OK(report_said(&r, "first", "X2"));
    CHECK_OK(report_said(&r, "copy", "B2"));
    CHECK_STR_EQ(record(&r), "X2:first | first 1 copy 0 +1");
    CHECK_OK(report_said(&r, "home", "B2"));
    CHECK_STR_EQ(record(&r), "B2:home | first 0 +1 copy 0 +1 home 1");
    speak(&r, "copy");
    CHECK_EQ(report_one(&r, "copy", 5 + r.index, 100 + r.index, 1, 0), STATUS_RESYNC);
    CHECK_OK(report_said(&r, "copy", "B2"));
    CHECK_STR_EQ(record(&r), "B2:copy,home | first 0 +1 copy 1 home 1");
    rig_close(&r);
}

/* ---- lag ---- */

static uint64_t missing_since(struct rig *r)
{
    enum status s;
    Mq__QueryResult *box = rig_mailbox(r, "ada", 1, &s);
    CHECK_OK(s);
    CHECK_EQ(box->mailboxes[0]->stores[0]->missing_ms, 0);
    uint64_t since_ms = box->mailboxes[0]->stores[1]->missing_ms;
    mq__query_result__free_unpacked(box, NULL);
    return since_ms;
}

static void it_is_known_since_when_a_copy_lacks_messages(void)
{
    struct rig r;
    open_home(&r);
    CHECK_OK(report_said(&r, "home", "A1"));
    CHECK_OK(report_said(&r, "copy", "A1"));
    CHECK_EQ(missing_since(&r), 0);
    uint64_t since_ms = r.time_ms += 1000;
    CHECK_OK(report_said(&r, "home", "A1 B2"));
    CHECK_EQ(missing_since(&r), since_ms);
    r.time_ms += 1000;
    CHECK_OK(report_said(&r, "home", "A1 B2 C3"));
    CHECK_OK(report_said(&r, "copy", "A1 B2"));
    CHECK_EQ(missing_since(&r), since_ms);
    CHECK_OK(report_said(&r, "copy", "A1 B2 C3"));
    CHECK_EQ(missing_since(&r), 0);
    rig_close(&r);
}

/* Each second a message arrives, and the copy has it two seconds later. */
static void a_copy_of_a_busy_mailbox_is_a_few_seconds_behind_and_no_more(void)
{
    struct rig r;
    char messages[] = "A1 B2 C3 D4 E5 F6 G7 H8 J9";
    char text[sizeof(messages)];
    open_home(&r);
    CHECK_OK(report_said(&r, "home", "A1"));
    CHECK_OK(report_said(&r, "copy", "A1"));
    for (int i = 2; i <= 9; i++) { /* without a mark it would be 8 seconds in the end */
        r.time_ms += 1000;
        snprintf(text, sizeof(text), "%.*s", 3 * i - 1, messages);
        CHECK_OK(report_said(&r, "home", text));
        snprintf(text, sizeof(text), "%.*s", i <= 3 ? 2 : 3 * (i - 2) - 1, messages);
        CHECK_OK(report_said(&r, "copy", text));
        CHECK(missing_since(&r) != 0);
        CHECK(missing_since(&r) + 4000 >= r.time_ms); /* twice the delay */
        CHECK(missing_since(&r) + (i == 2 ? 0 : 1000) <= r.time_ms);
    }
    check_rows(&r);
    CHECK_OK(report_said(&r, "copy", messages));
    CHECK_EQ(missing_since(&r), 0);
    rig_close(&r);
}

/* Later ones arrive there at once. */
static void a_message_that_never_arrives_gets_older_and_older(void)
{
    struct rig r;
    char messages[] = "A1 B2 C3 D4 E5 F6 G7 H8 J9";
    char text[sizeof(messages)];
    open_home(&r);
    CHECK_OK(report_said(&r, "home", "A1 B2"));
    CHECK_OK(report_said(&r, "copy", "A1"));
    uint64_t since_ms = missing_since(&r);
    for (int i = 3; i <= 9; i++) {
        r.time_ms += 1000;
        snprintf(text, sizeof(text), "%.*s", 3 * i - 1, messages);
        CHECK_OK(report_said(&r, "home", text));
        memmove(text + 3, text + 6, strlen(text + 6) + 1);
        CHECK_OK(report_said(&r, "copy", text));
    }
    CHECK_EQ(missing_since(&r), since_ms);
    check_rows(&r);
    rig_close(&r);
}

/* ---- what a copy must delete ---- */

/* "A1 c3": the surplus of the copy. Capitals are expunged, and "?" marks an early message. */
static const char *surplus(struct rig *r, uint64_t early_ms)
{
    static char text[100];
    uint8_t guid[16];
    enum status s;
    size_t n = 0;
    memset(guid, 1, sizeof(guid));
    check_rows(r);
    RIG_QUERY(q, MESSAGES, messages, Mq__QueryMessages, MQ__QUERY_MESSAGES__INIT);
    q_messages.user = (char *)(uintptr_t) "ada";
    q_messages.mailbox = (ProtobufCBinaryData){sizeof(guid), guid};
    q_messages.expunged = true;
    q_messages.early_ms = early_ms;
    q_messages.surplus = (char *)(uintptr_t) "copy";
    Mq__QueryResult *rows = rig_query(r, &q, &s);
    CHECK_OK(s);
    text[0] = '\0';
    for (size_t i = 0; i < rows->n_messages; i++) {
        const Mq__MessageRow *m = rows->messages[i];
        n += (size_t)snprintf(text + n, sizeof(text) - n, "%s%c%u", i > 0 ? " " : "",
                              m->message->guid.data[0] | (m->expunged ? 0 : 0x20), m->message->uid);
        n +=
            (size_t)snprintf(text + n, sizeof(text) - n, "%s", m->early && !m->expunged ? "?" : "");
    }
    mq__query_result__free_unpacked(rows, NULL);
    return text;
}

static void the_record_names_what_the_home_has_deleted_until_the_copy_follows(void)
{
    struct rig r;
    open_home(&r);
    CHECK_OK(report_said(&r, "home", "B2 C3"));
    CHECK_OK(report_said(&r, "copy", "A1 B2 C3 D4"));
    CHECK_OK(report_said(&r, "home", "C3"));
    CHECK_STR_EQ(surplus(&r, 0), "B2 d4"); /* A1 is older than the first report of the home */
    CHECK_STR_EQ(surplus(&r, r.time_ms), "a1? B2 d4");
    CHECK_STR_EQ(surplus(&r, r.time_ms + 1000), "B2 d4");
    CHECK_OK(report_said(&r, "copy", "A1 C3"));
    CHECK_STR_EQ(surplus(&r, 0), "");
    rig_close(&r);
}

static void a_copy_brings_no_released_deletion_back(void)
{
    struct rig r;
    uint8_t guid[16];
    Mq__MailboxAttributes release = MQ__MAILBOX_ATTRIBUTES__INIT;
    Mq__Command c = MQ__COMMAND__INIT;
    open_home(&r);
    CHECK_OK(report_said(&r, "home", "A1"));
    CHECK_OK(report_said(&r, "copy", "A1"));
    speak(&r, "home");
    struct report *p = report_new(&r, "ada", "home", 1, 0, 5 + r.index);
    p->c.hold = true;
    CHECK_OK(report_run(&r, p));
    CHECK_OK(report_said(&r, "copy", "A1"));
    memset(guid, 1, sizeof(guid));
    release.user = (char *)(uintptr_t) "ada";
    release.mailbox = (ProtobufCBinaryData){sizeof(guid), guid};
    release.release = true;
    c.body_case = MQ__COMMAND__BODY_MAILBOX_ATTRIBUTES;
    c.mailbox_attributes = &release;
    CHECK_OK(rig_run(&r, &c));
    ticks_until_done(&r);
    CHECK_OK(report_said(&r, "copy", "A1"));
    CHECK_STR_EQ(surplus(&r, 0), "A1");
    rig_close(&r);
}

static void a_mailbox_that_the_home_has_deleted_stays_deleted_until_a_home_reports_it(void)
{
    struct rig r;
    open_home(&r);
    CHECK_OK(report_said(&r, "home", "A1 B2"));
    CHECK_OK(report_said(&r, "copy", "A1 B2"));
    CHECK_OK(report_deleted(&r, "home"));
    ticks_until_done(&r);
    CHECK_OK(report_said(&r, "copy", "A1 B2"));
    CHECK_STR_EQ(record(&r), "| copy 0");
    CHECK_STR_EQ(surplus(&r, 0), "A1 B2");
    CHECK_OK(report_said(&r, "home", "A1 B2"));
    CHECK_STR_EQ(record(&r), "A1:home,copy B2:home,copy | copy 2 home 2");
    CHECK_STR_EQ(surplus(&r, 0), "");
    rig_close(&r);
}

CHECK_MAIN
{
    RUN(the_record_names_what_the_home_has_deleted_until_the_copy_follows);
    RUN(a_copy_brings_no_released_deletion_back);
    RUN(a_mailbox_that_the_home_has_deleted_stays_deleted_until_a_home_reports_it);
    RUN(the_first_store_at_the_users_site_is_the_home);
    RUN(a_user_whose_site_is_not_known_has_no_home);
    RUN(a_silent_home_keeps_the_lead_and_its_messages);
    RUN(a_home_leads_with_its_first_report);
    RUN(a_copy_that_still_has_a_deleted_mailbox_is_no_home);
    RUN(a_forgotten_home_ends_and_the_next_one_has_a_higher_generation);
    RUN(a_home_moves_when_the_feed_of_the_next_one_confirms);
    RUN(one_command_moves_the_users_of_a_store_that_the_plan_has_shown_or_nobody);
    RUN(a_shard_follows_each_takeover_once);
    RUN(users_who_are_moving_already_do_not_make_the_move_of_a_store_stale);
    RUN(one_query_says_what_the_stores_have_of_many_users);
    RUN(after_a_move_the_old_home_removes_nothing);
    RUN(what_a_new_home_lacks_in_its_first_report_is_absent_and_not_deleted);
    RUN(a_home_that_comes_back_deletes_nothing_that_it_lost_as_a_copy);
    RUN(a_forgotten_home_comes_back_only_by_an_order_and_with_a_higher_generation);
    RUN(the_next_home_may_read_a_user_of_whom_it_has_no_copy);
    RUN(a_feed_watches_the_homes_of_its_store_and_of_its_partner);
    RUN(a_former_home_learns_of_the_move_without_being_a_copy);
    RUN(a_third_store_cannot_report_a_user_who_is_copied);
    RUN(a_plan_is_taken_back_and_a_late_confirmation_is_refused);
    RUN(a_switchover_needs_the_release_of_the_home);
    RUN(a_return_is_a_switchover_of_the_users_whom_a_takeover_has_moved);
    RUN(a_user_whom_an_operator_has_sent_away_does_not_return);
    RUN(a_release_that_is_taken_back_lets_no_late_confirmation_in);
    RUN(a_switchover_waits_for_a_repair_and_a_failover_for_nothing);
    RUN(a_user_without_mail_gets_a_home_at_the_own_site_only);
    RUN(an_absent_user_is_not_counted_and_is_raised_when_it_returns);
    RUN(the_end_of_an_account_never_lies_ahead_and_outlives_the_next_person);
    RUN(a_removed_account_without_a_name_begins_again_at_a_home_of_another_site);
    RUN(a_moved_user_is_removed_only_when_the_old_home_has_reported_since);
    RUN(a_user_whose_mail_waits_for_its_copy_is_removed_only_if_the_command_says_so);
    RUN(the_next_home_may_decline_only_a_released_user);
    RUN(an_ended_name_stays_until_each_store_has_reported_and_a_renamed_one_a_month);
    RUN(no_flag_removes_an_absent_user_whose_mail_lacks_its_copy);
    RUN(a_user_who_has_just_come_from_another_shard_can_fail_over);
    RUN(the_row_of_an_absent_user_says_where_mail_lacks_its_copy);
    RUN(a_message_that_is_younger_than_the_last_report_has_no_copy);
    RUN(only_an_order_that_names_the_user_opens_a_former_inbox);
    RUN(the_successor_of_an_account_lasts_until_the_next_end);
    RUN(a_new_name_begins_where_its_mail_is);
    RUN(the_new_name_of_a_renamed_account_never_begins_empty);
    RUN(found_mail_is_doubted_only_if_the_home_lacks_it);
    RUN(a_new_name_follows_the_users_of_a_lost_store);
    RUN(no_home_moves_while_the_old_one_may_take_mail);
    RUN(a_store_that_is_forgotten_is_no_next_home);
    RUN(a_repair_lasts_until_its_home_confirms_it_or_another_order_comes);
    RUN(the_record_remembers_who_took_a_message_away);
    RUN(the_store_to_which_a_home_copies_its_users_may_read_them);
    RUN(a_store_that_follows_may_have_another_message_under_a_uid);
    RUN(mail_that_only_a_copy_has_never_refuses_a_report_of_the_home);
    RUN(the_home_itself_never_reuses_a_uid);
    RUN(a_store_that_loses_the_mailbox_differs_no_more);
    RUN(a_message_that_the_home_expunged_never_comes_back);
    RUN(what_differed_from_the_old_message_compares_again_with_the_new_one);
    RUN(it_is_known_since_when_a_copy_lacks_messages);
    RUN(a_message_that_never_arrives_gets_older_and_older);
    RUN(a_copy_of_a_busy_mailbox_is_a_few_seconds_behind_and_no_more);
}
