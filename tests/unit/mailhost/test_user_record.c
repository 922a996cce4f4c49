/* A part of a user's record never passes for all of it. */
#include "mailhost/cluster/user_record.h"

#include "tests/lib/check.h"

static const struct uuid inbox = {{1}};
static const struct user_record of_mailboxes = {0}, of_messages = {.mailbox = &inbox};

static void an_empty_page_must_be_the_last(void)
{
    Mq__QueryResult page = MQ__QUERY_RESULT__INIT;
    CHECK(user_record_page_valid(&of_mailboxes, &page));
    page.more = true;
    CHECK(!user_record_page_valid(&of_mailboxes, &page));
    CHECK(!user_record_page_valid(&of_messages, &page));
}

static void the_next_page_begins_behind_a_whole_row_of_the_kind_that_was_asked_for(void)
{
    Mq__QueryResult page = MQ__QUERY_RESULT__INIT;
    Mq__Message message = MQ__MESSAGE__INIT;
    Mq__MessageRow row = MQ__MESSAGE_ROW__INIT, *rows[] = {&row};
    page.more = true;
    page.messages = rows;
    page.n_messages = 1;
    CHECK(!user_record_page_valid(&of_messages, &page));
    row.message = &message;
    CHECK(user_record_page_valid(&of_messages, &page));
    CHECK(!user_record_page_valid(&of_mailboxes, &page));
}

CHECK_MAIN
{
    RUN(an_empty_page_must_be_the_last);
    RUN(the_next_page_begins_behind_a_whole_row_of_the_kind_that_was_asked_for);
}
