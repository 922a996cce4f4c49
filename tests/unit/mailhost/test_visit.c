/* What a visit reports, what it deletes, and when its user counts as reported. */
#include "tests/unit/mailhost/feed_world.h"

static void take_away(const char *user, const char *name)
{
    *box_of(account(user), name) = (struct box){0};
}

/* ---- what counts as reported ---- */

static void a_mailbox_that_cannot_be_listed_leaves_its_user_unreported(void)
{
    prepare();
    add("anna", "INBOX", 1);
    add("bo", "INBOX", 2);
    struct box *work = add("bo", "Work", 3);
    begin("anna\nbo\n");
    reported();
    sweeps(1);
    work->behaviour = UNREADABLE;
    box_of(account("bo"), "INBOX")->modseq = 6;
    sweeps(2);
    struct uuid inbox = guid_of(2);
    CHECK_EQ(feed_user_find(user("bo"), &inbox)->cursor.modseq,
             6u); /* what was listed is reported */
    CHECK_STR_EQ(deleted, "");
    uint64_t clean_ms = user("bo")->clean_ms;
    sweeps(3);
    CHECK(user("bo")->pending_since_ms != 0);
    CHECK_EQ(user("bo")->clean_ms, clean_ms);
    const struct problem *t = problem(PROBLEM_USER, "bo");
    CHECK(t != NULL && t->cause == CAUSE_UNLISTED);
    visited[0] = '\0';
    sweeps(3);
    CHECK(strstr(visited, "anna") == NULL); /* the common listing is whole without bo */
    CHECK(strstr(visited, "bo") != NULL);
    work->behaviour = GOOD;
    sweeps(3);
    CHECK(problem(PROBLEM_USER, "bo") == NULL);
    CHECK_EQ(user("bo")->pending_since_ms, 0u);
    CHECK(!user("bo")->apart);
    visited[0] = '\0';
    sweeps(2);
    CHECK_STR_EQ(visited, "");
    end();
}

static void a_mailbox_that_is_listed_and_does_not_exist_is_no_failure(void)
{
    prepare();
    add("anna", "INBOX", 1);
    struct box *temp = add("anna", "Temp", 3);
    begin("anna\n");
    reported();
    temp->behaviour = ABSENT;
    sweeps(3);
    CHECK_STR_EQ(deleted, "anna/3 ");
    CHECK_EQ(user("anna")->failures, 0u);
    CHECK_EQ(user("anna")->pending_since_ms, 0u);
    end();
}

static void a_mailbox_that_a_whole_listing_does_not_name_is_deleted(void)
{
    prepare();
    add("anna", "INBOX", 1);
    add("anna", "Work", 3);
    begin("anna\n");
    reported();
    take_away("anna", "Work");
    sweeps(3);
    CHECK_STR_EQ(deleted, "anna/3 ");
    end();
}

static void most_folders_at_once_are_held_and_one_is_not(void)
{
    static const char *const names[] = {"INBOX", "Old", "Sent", "Work"};
    prepare();
    for (unsigned i = 0; i < 4; i++) {
        add("anna", names[i], i + 1)->messages = 3;
    }
    begin("anna\n");
    reported();
    take_away("anna", "Old");
    sweeps(3);
    CHECK_STR_EQ(deleted, "anna/2 ");
    take_away("anna", "Sent");
    take_away("anna", "Work");
    sweeps(3);
    CHECK_STR_EQ(deleted, "anna/2 anna/3! anna/4! ");
    add("anna", "New", 5)->messages = 1;
    sweeps(3);
    take_away("anna", "New");
    sweeps(3);
    CHECK_STR_EQ(deleted, "anna/2 anna/3! anna/4! anna/5 ");
    end();
}

/* Anna has mail, and hints have worked since before the last sweep. */
static struct box *begin_with_hints(void)
{
    prepare();
    struct box *box = add("anna", "INBOX", 1);
    box->messages = 120;
    begin("anna\n");
    reported();
    feed.world.hinted_ms = 1;
    return box;
}

static void the_time_for_a_hint_passes(void)
{
    CHECK(user("anna")->suspect_ms != 0);
    CHECK_STR_EQ(held, "");
    user("anna")->suspect_ms -= ACCIDENT_HINT_MS;
    sweeps(2);
}

static void what_disappears_between_the_listing_and_the_session_is_judged_too(void)
{
    struct box *box = begin_with_hints();
    box->modseq++;
    box->short_lived = 120;
    sweeps(1);
    the_time_for_a_hint_passes();
    CHECK_STR_EQ(held, "anna/1 ");
    end();
}

static void an_inbox_that_a_client_has_emptied_is_not_held_although_the_hint_is_late(void)
{
    struct box *box = begin_with_hints();
    box->modseq++;
    box->messages = 0;
    sweeps(1);
    feed_take_hint(&feed, "anna", HINT_EVENT);
    the_time_for_a_hint_passes();
    CHECK_STR_EQ(held, "");
    CHECK_EQ(user("anna")->mailboxes[0].messages, 0);
    end();
}

static void a_delivery_does_not_explain_an_empty_inbox(void)
{
    struct box *box = begin_with_hints();
    box->modseq++;
    box->messages = 0;
    feed_take_hint(&feed, "anna", HINT_MAIL);
    sweeps(1);
    the_time_for_a_hint_passes();
    CHECK_STR_EQ(held, "anna/1 ");
    end();
}

static void a_mailbox_that_has_grown_is_reported_first(void)
{
    prepare();
    struct box *inbox = add("anna", "INBOX", 1), *work = add("anna", "Work", 2);
    inbox->messages = 5;
    begin("anna\n");
    reported();
    inbox->messages = 0;
    work->messages = 5;
    inbox->modseq++;
    work->modseq++;
    sweeps(1);
    CHECK(strncmp(examined, "Work INBOX ", 11) == 0);
    end();
}

static void a_user_database_that_has_lost_everybody_is_held(void)
{
    prepare();
    add("anna", "INBOX", 1)->messages = 5;
    begin("anna\n");
    reported();
    sweeps(1);
    take_away("anna", "INBOX");
    account("anna")->gone = true;
    name_users("");
    sweeps(3);
    CHECK_STR_EQ(deleted, "anna/1! ");
    end();
}

static void a_user_that_dovecot_no_longer_knows_has_lost_its_mail(void)
{
    prepare();
    add("anna", "INBOX", 1);
    add("bo", "INBOX", 2)->messages = 5;
    begin("anna\nbo\n");
    reported();
    sweeps(1);
    take_away("bo", "INBOX");
    account("bo")->gone = true;
    name_users("anna\n");
    sweeps(3);
    CHECK_STR_EQ(deleted, "bo/2 ");
    visited[0] = '\0';
    sweeps(2);
    CHECK_STR_EQ(visited, ""); /* nothing more to ask */
    end();
}

static void a_user_who_was_deleted_while_the_feed_was_away_is_asked_for(void)
{
    char bo[] = "bo";
    prepare();
    add("anna", "INBOX", 1);
    account("bo")->gone = true;
    recorded_user = bo;
    begin("anna\n");
    reported();
    for (int i = 0; i < 50 && feed.counters.unknown_users == 0; i++) {
        sweeps(1);
    }
    CHECK_EQ(feed.counters.unknown_users, 1u);
    recorded_user = NULL;
    end();
}

static void a_mailbox_that_moves_under_its_visit_leaves_its_user_unreported(void)
{
    prepare();
    add("anna", "INBOX", 1);
    struct box *work = add("anna", "Work", 2);
    begin("anna\n");
    reported();
    sweeps(1);
    work->behaviour = MOVED;
    work->modseq = 6;
    TURN_UNTIL(strstr(examined, "Work Work") != NULL);
    uint64_t clean_ms = user("anna")->clean_ms, pending_since_ms = user("anna")->pending_since_ms;
    CHECK(pending_since_ms != 0);
    TURN_UNTIL(strstr(examined, "Work Work Work") != NULL);
    TURN_UNTIL(feed.running == 0);
    CHECK_EQ(user("anna")->failures, 0u);
    CHECK_EQ(user("anna")->clean_ms, clean_ms);
    CHECK_EQ(user("anna")->pending_since_ms, pending_since_ms);
    work->behaviour = GOOD;
    TURN_UNTIL(user("anna")->clean_ms > clean_ms);
    CHECK_EQ(user("anna")->pending_since_ms, 0u);
    CHECK_EQ(user("anna")->left_over_n, 0u);
    end();
}

/* ---- files beside the mailboxes, and no mailbox at all ---- */

static void a_file_beside_the_mailboxes_holds_no_deletion_back(void)
{
    prepare();
    add("anna", "INBOX", 1);
    add("anna", "Work", 2);
    add("anna", "notes.txt", 3)->behaviour = NO_MAILBOX;
    begin("anna\n");
    reported();
    take_away("anna", "Work");
    sweeps(3);
    CHECK_STR_EQ(deleted, "anna/2 ");
    CHECK_EQ(feed.problems.n, 0u);
    end();
}

static void a_mailbox_that_dovecot_takes_for_a_file_is_not_deleted(void)
{
    prepare();
    add("anna", "INBOX", 1);
    add("anna", "Other", 3);
    struct box *work = add("anna", "Work", 2);
    begin("anna\n");
    reported();
    work->behaviour = NO_MAILBOX;
    take_away("anna", "Other");
    sweeps(3);
    CHECK_STR_EQ(deleted, "anna/3 ");
    const struct problem *t = problem(PROBLEM_USER, "anna");
    CHECK(t != NULL && t->cause == CAUSE_UNLISTED);
    work->behaviour = GOOD;
    sweeps(3);
    CHECK_EQ(feed.problems.n, 0u);
    end();
}

static void a_user_without_mail_is_no_problem(void)
{
    prepare();
    begin("anna\n");
    sweeps(3);
    CHECK_EQ(feed.problems.n, 0u);
    end();
}

static void folders_without_an_inbox_are_no_success(void)
{
    prepare();
    add("anna", "Work", 2);
    begin("anna\n");
    TURN_UNTIL(problem(PROBLEM_USER, "anna") != NULL);
    const struct problem *t = problem(PROBLEM_USER, "anna");
    CHECK(t != NULL && t->cause == CAUSE_NO_INBOX);
    add("anna", "INBOX", 1);
    sweeps(3);
    CHECK_EQ(feed.problems.n, 0u);
    end();
}

static void of_two_mailboxes_with_one_guid_the_recorded_one_stays(void)
{
    prepare();
    add("anna", "INBOX", 1);
    add("anna", "Work", 2);
    begin("anna\n");
    reported();
    add("anna", "A copy", 2);
    sweeps(3);
    struct uuid guid = guid_of(2);
    CHECK_EQ(feed_user_find(user("anna"), &guid)->name_hash, feed_name_hash("Work"));
    const struct problem *t = problem(PROBLEM_SAME_GUID, "anna");
    CHECK(t != NULL);
    CHECK_STR_EQ(t->names[0], "A copy");
    CHECK_STR_EQ(t->names[1], "Work");
    visited[0] = '\0';
    sweeps(3);
    CHECK_STR_EQ(visited, ""); /* what is known costs no visit */
    take_away("anna", "Work");
    sweeps(3);
    CHECK_EQ(feed_user_find(user("anna"), &guid)->name_hash, feed_name_hash("A copy"));
    CHECK_STR_EQ(deleted, "");
    CHECK_EQ(feed.problems.n, 0u);
    end();
}

static void a_copy_with_other_messages_is_a_problem_until_it_is_repaired(void)
{
    prepare();
    struct box *inbox = add("anna", "INBOX", 1);
    diverged = 2;
    begin("anna\n");
    reported();
    const struct problem *t = problem(PROBLEM_DIVERGED, "anna");
    CHECK(t != NULL);
    CHECK_STR_EQ(t->names[0], "s");
    CHECK_EQ(t->numbers[0], 2);
    diverged = 0;
    inbox->modseq++;
    TURN_UNTIL(problem(PROBLEM_DIVERGED, "anna") == NULL);
    CHECK_EQ(feed.problems.n, 0u);
    end();
}

/* ---- mailboxes at which sessions die ---- */

static void a_mailbox_at_which_the_session_dies_holds_up_no_other(void)
{
    prepare();
    struct box *bad[2] = {add("anna", "Bad1", 2), add("anna", "Bad2", 4)};
    add("anna", "INBOX", 1);
    add("anna", "Work", 3);
    add("anna", "Last", 5);
    begin("anna\n");
    reported();
    for (unsigned i = 1; i <= 5; i++) {
        account("anna")->boxes[i - 1].modseq = 6;
    }
    bad[0]->behaviour = bad[1]->behaviour = BYE;
    sweeps(1);
    CHECK(strstr(examined, "INBOX Bad1 ") == examined);
    sweeps(3);
    CHECK(strstr(examined, "INBOX Bad1 Work Bad2 Last Bad1 ") == examined);
    for (unsigned i = 1; i <= 5; i += 2) {
        struct uuid guid = guid_of(i);
        CHECK_EQ(feed_user_find(user("anna"), &guid)->cursor.modseq, 6u);
    }
    const struct problem *t = problem(PROBLEM_USER, "anna");
    CHECK(t != NULL && t->cause == CAUSE_DIED && strncmp(t->names[0], "Bad", 3) == 0);
    CHECK(user("anna")->pending_since_ms != 0);
    bad[0]->behaviour = bad[1]->behaviour = GOOD;
    sweeps(3);
    CHECK_EQ(user("anna")->pending_since_ms, 0u);
    CHECK(uuid_zero(&user("anna")->died_at));
    end();
}

static void the_turn_begins_behind_the_mailbox_that_died(void)
{
    struct visit_box boxes[3] = {{.guid = guid_of(2)}, {.guid = guid_of(4)}, {.guid = guid_of(6)}};
    static const uint32_t first[8] = {0, 0, 1, 1, 2, 2, 0, 0};
    for (unsigned i = 0; i < 8; i++) { /* 0: none died; odd ones are gone by now */
        struct uuid died_at = guid_of(i);
        CHECK_EQ(visit_first_box(boxes, 3, &died_at), first[i]);
    }
    CHECK_EQ(visit_first_box(NULL, 0, &boxes[0].guid), 0u);
}

/* ---- what is not to be reported any more ---- */

static void what_is_excluded_later_is_deleted_and_then_left_alone(void)
{
    prepare();
    add("anna", "INBOX", 1);
    add("anna", "Virtual/All", 2);
    begin("anna\n");
    reported();
    feed.config.exclude.n = 1;
    snprintf(feed.config.exclude.items[0], sizeof(feed.config.exclude.items[0]), "Virtual/");
    sweeps(3);
    CHECK_STR_EQ(deleted, "anna/2 ");
    CHECK_EQ(user("anna")->pending_since_ms, 0u);
    visited[0] = '\0';
    sweeps(3);
    CHECK_STR_EQ(visited, "");
    end();
}

static void what_has_become_anothers_is_deleted_when_the_users_own_session_said_so(void)
{
    prepare();
    add("anna", "INBOX", 1);
    add("anna", "Shared/x", 2);
    add("bo", "INBOX", 3);
    begin("anna\nbo\n");
    reported();
    sweeps(1);
    namespaces = "((\"\" \"/\")) NIL ((\"Shared/\" \"/\"))";
    box_of(account("bo"), "INBOX")->modseq = 6; /* bo's session tells nothing of anna */
    sweeps(4);
    CHECK_STR_EQ(examined, "INBOX ");
    CHECK_STR_EQ(deleted, "");
    box_of(account("anna"), "INBOX")->modseq = 6;
    sweeps(4);
    CHECK_STR_EQ(deleted, "anna/2 ");
    visited[0] = '\0';
    sweeps(2);
    CHECK_STR_EQ(visited, "");
    end();
}

/* ---- a mail store that is not mounted ---- */

static void new_inbox(void)
{
    add("anna", "INBOX", 9)->uidvalidity = 99;
}

static void nothing_is_deleted_when_the_inbox_is_another_one(void)
{
    prepare();
    add("anna", "INBOX", 1);
    add("anna", "Work", 2);
    begin("anna\n");
    reported();
    take_away("anna", "INBOX");
    take_away("anna", "Work");
    sweeps(3); /* nothing is listed */
    CHECK_STR_EQ(deleted, "");
    CHECK(problem(PROBLEM_INBOX_REPLACED, "anna") != NULL);
    new_inbox();
    sweeps(4);
    uint64_t clean_ms = user("anna")->clean_ms;
    sweeps(2); /* the new one is in the cluster by now */
    struct uuid fresh = guid_of(9);
    CHECK(feed_user_find(user("anna"), &fresh) != NULL);
    CHECK_STR_EQ(deleted, "");
    CHECK(problem(PROBLEM_INBOX_REPLACED, "anna") != NULL);
    CHECK(problem(PROBLEM_USER, "anna") == NULL);
    CHECK_EQ(user("anna")->clean_ms, clean_ms);
    take_away("anna", "INBOX"); /* and back again */
    add("anna", "INBOX", 1);
    add("anna", "Work", 2);
    sweeps(3);
    CHECK_STR_EQ(deleted, "anna/9 ");
    CHECK_EQ(feed.problems.n, 0u);
    CHECK_EQ(user("anna")->pending_since_ms, 0u);
    end();
}

static void what_was_there_is_deleted_when_the_setting_says_so(void)
{
    prepare();
    config.inbox_replaced = INBOX_REPLACED_DELETE;
    add("anna", "INBOX", 1);
    add("anna", "Work", 2);
    begin("anna\n");
    reported();
    take_away("anna", "INBOX");
    take_away("anna", "Work");
    new_inbox();
    sweeps(3);
    CHECK_STR_EQ(deleted, "anna/1 anna/2 ");
    CHECK_EQ(feed.problems.n, 0u);
    end();
}

static void an_inbox_that_is_excluded_may_go(void)
{
    prepare();
    add("anna", "INBOX", 1);
    add("anna", "Work", 2);
    begin("anna\n");
    reported();
    feed.config.exclude.n = 1;
    snprintf(feed.config.exclude.items[0], sizeof(feed.config.exclude.items[0]), "INBOX");
    sweeps(3);
    CHECK_STR_EQ(deleted, "anna/1 ");
    CHECK_EQ(feed.problems.n, 0u);
    end();
}

static void only_an_inbox_that_is_gone_or_another_is_held(void)
{
    struct feed_user *u = calloc(1, sizeof(*u) + 5);
    struct uuid old = guid_of(1);
    struct visit_box work = {.guid = guid_of(2), .name = (char *)"Work"};
    struct visit_box fresh = {.guid = guid_of(3), .name = (char *)"INBOX", .uidvalidity = 9};
    struct feed_mailbox *m;
    CHECK(u != NULL);
    CHECK(!visit_inbox_replaced(u, &fresh, 1)); /* a new user */
    CHECK_OK(feed_user_get(u, &old, &m));
    m->present = true;
    m->name_hash = feed_name_hash("INBOX");
    CHECK(visit_inbox_replaced(u, NULL, 0));
    CHECK(visit_inbox_replaced(u, &work, 1));
    CHECK(visit_inbox_replaced(u, &fresh, 1));
    fresh.guid = old;
    CHECK(!visit_inbox_replaced(u, &fresh, 1));
    free(u->mailboxes);
    free(u);
}

/* It asks less and less often, and gives nothing up. */
static void what_a_busy_cluster_does_not_take_is_sent_again(void)
{
    prepare();
    add("anna", "INBOX", 1);
    refusal = STATUS_OVERLOAD;
    begin("anna\n");
    TURN_UNTIL(feed.counters.retried >= 3);
    CHECK_EQ(feed.counters.refused, feed.counters.retried);
    CHECK_EQ(feed.running, 1u);
    refusal = OK;
    reported();
    CHECK_EQ(user("anna")->failures, 0u);
    end();
}

static void only_a_look_that_finds_nothing_is_in_vain(void)
{
    struct visit v = {.end = VISIT_OK};
    CHECK(visit_in_vain(&v));
    v.end = VISIT_UNKNOWN_USER; /* a hint may name him again and again */
    CHECK(visit_in_vain(&v));
    v.end = VISIT_LEASE_HELD;
    CHECK(!visit_in_vain(&v));
    v.end = VISIT_UNANSWERED;
    CHECK(!visit_in_vain(&v));
    v.end = VISIT_FAILED;
    CHECK(visit_in_vain(&v));
    v.reported = true;
    CHECK(!visit_in_vain(&v));
    v = (struct visit){.end = VISIT_OK, .first = true};
    CHECK(!visit_in_vain(&v));
}

static void a_number_of_messages_that_no_modseq_explains_is_a_change(void)
{
    const struct feed_mailbox m = {
        .cursor = {.uidvalidity = 7, .uidnext = 11, .modseq = 2}, .messages = 9, .present = true};
    struct listing_row row = {.messages = 9, .uidvalidity = 7, .uidnext = 11, .highestmodseq = 2};
    CHECK(!roster_differs(&m, &row, 0));
    row.messages = 10;
    CHECK(roster_differs(&m, &row, 0));
    row.messages = 8;
    CHECK(roster_differs(&m, &row, 0));
    row.highestmodseq = 3; /* an ordinary expunge needs no full comparison */
    CHECK(!roster_miscounts(&m, &row));
}

CHECK_MAIN
{
    RUN(a_number_of_messages_that_no_modseq_explains_is_a_change);
    RUN(only_a_look_that_finds_nothing_is_in_vain);
    RUN(what_a_busy_cluster_does_not_take_is_sent_again);
    RUN(a_mailbox_that_cannot_be_listed_leaves_its_user_unreported);
    RUN(a_mailbox_that_is_listed_and_does_not_exist_is_no_failure);
    RUN(a_file_beside_the_mailboxes_holds_no_deletion_back);
    RUN(a_mailbox_that_dovecot_takes_for_a_file_is_not_deleted);
    RUN(a_user_without_mail_is_no_problem);
    RUN(folders_without_an_inbox_are_no_success);
    RUN(of_two_mailboxes_with_one_guid_the_recorded_one_stays);
    RUN(a_copy_with_other_messages_is_a_problem_until_it_is_repaired);
    RUN(a_mailbox_that_a_whole_listing_does_not_name_is_deleted);
    RUN(most_folders_at_once_are_held_and_one_is_not);
    RUN(what_disappears_between_the_listing_and_the_session_is_judged_too);
    RUN(an_inbox_that_a_client_has_emptied_is_not_held_although_the_hint_is_late);
    RUN(a_delivery_does_not_explain_an_empty_inbox);
    RUN(a_mailbox_that_has_grown_is_reported_first);
    RUN(a_user_database_that_has_lost_everybody_is_held);
    RUN(a_user_that_dovecot_no_longer_knows_has_lost_its_mail);
    RUN(a_user_who_was_deleted_while_the_feed_was_away_is_asked_for);
    RUN(a_mailbox_that_moves_under_its_visit_leaves_its_user_unreported);
    RUN(a_mailbox_at_which_the_session_dies_holds_up_no_other);
    RUN(the_turn_begins_behind_the_mailbox_that_died);
    RUN(what_is_excluded_later_is_deleted_and_then_left_alone);
    RUN(what_has_become_anothers_is_deleted_when_the_users_own_session_said_so);
    RUN(nothing_is_deleted_when_the_inbox_is_another_one);
    RUN(what_was_there_is_deleted_when_the_setting_says_so);
    RUN(an_inbox_that_is_excluded_may_go);
    RUN(only_an_inbox_that_is_gone_or_another_is_held);
}
