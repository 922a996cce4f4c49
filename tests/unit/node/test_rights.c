/* docs/security.md says who may do what. Each cell of its tables is compared with node/rights.c,
 * and each message of the wire must have a row there. ./test.sh security/matrix does the same
 * with real certificates. */
#include "tests/lib/rights_table.h"

#include "node/rights.h"
#include "proto/journal.h"

static const struct asker askers[RIGHTS_COLUMNS] = {
    [RIGHTS_HOST_OWN] = {{.kind = TLS_HOST, .name = "mx1", .site = "beijing", .store = "store1"},
                         false},
    [RIGHTS_HOST_OTHER] = {{.kind = TLS_HOST, .name = "mx1", .site = "beijing", .store = "store1"},
                           false},
    [RIGHTS_VIEWER] = {{.kind = TLS_OPERATOR, .name = "a", .role = "viewer"}, false},
    [RIGHTS_OPERATOR] = {{.kind = TLS_OPERATOR, .name = "b", .role = "operator"}, false},
    [RIGHTS_ADMIN] = {{.kind = TLS_OPERATOR, .name = "c", .role = "admin"}, false},
};

static void compare(const struct rights_row *row, enum rights_column column, enum status s)
{
    if (row->may[column] != (s == OK)) {
        CHECK_FAIL("%s, %s, column %d: the document says %s, the program %s", row->section,
                   row->request, column + 1, row->may[column] ? "yes" : "no", status_name(s));
    }
}

static void try_command(void *arg, struct rights_row *row, enum rights_column column,
                        const void *message)
{
    (void)arg;
    compare(row, column, rights_command(&askers[column], message, NULL));
}

static void try_query(void *arg, struct rights_row *row, enum rights_column column,
                      const void *message)
{
    const char *reader;
    (void)arg;
    compare(row, column, rights_query(&askers[column], message, &reader, NULL));
}

static void try_admin(void *arg, struct rights_row *row, enum rights_column column,
                      const void *message)
{
    (void)arg;
    compare(row, column, rights_admin(&askers[column], message, NULL));
}

static void requests_are_as_documented(void)
{
    rights_table_each("Commands", &mq__command__descriptor, try_command, NULL);
    rights_table_each("Queries", &mq__query__descriptor, try_query, NULL);
    rights_table_each("Requests", &mq__admin__descriptor, try_admin, NULL);
}

static void hints_and_words_of_feeds_are_as_documented(void)
{
    for (int i = 0; i < RIGHTS_COLUMNS; i++) {
        bool own = i != RIGHTS_HOST_OTHER;
        enum rights_column column = (enum rights_column)i;
        Mq__Subscribe subscribe = MQ__SUBSCRIBE__INIT;
        Mq__FeedStatus status = MQ__FEED_STATUS__INIT;
        subscribe.host = status.host = (char *)(uintptr_t)rights_name("host", "", own);
        subscribe.store = status.store = (char *)(uintptr_t)rights_name("store", "", own);
        status.site = (char *)(uintptr_t)rights_name("site", "", own);
        compare(rights_row_find("Hints", "touch"), column, rights_touch(&askers[i], NULL));
        compare(rights_row_find("Hints", "subscribe"), column,
                rights_subscribe(&askers[i], &subscribe, NULL));
        compare(rights_row_find("Hints", "feed_status"), column,
                rights_feed_status(&askers[i], &status, NULL));
        compare(rights_row_find("Hints", "snapshot"), column, rights_snapshot(&askers[i], NULL));
    }
}

static void the_document_has_no_other_rows(void)
{
    for (unsigned i = 0; i < rights_rows_n; i++) {
        if (!rights_rows[i].used) {
            CHECK_FAIL("%s: there is no request `%s`", rights_rows[i].section,
                       rights_rows[i].request);
        }
    }
}

static void a_certificate_without_a_store_speaks_for_none(void)
{
    struct asker nobody = {{.kind = TLS_HOST, .name = "mx1"}, false};
    Mq__Command c = MQ__COMMAND__INIT;
    Mq__Report report = MQ__REPORT__INIT;
    Mq__Query q = MQ__QUERY__INIT;
    Mq__QueryMailboxes mailboxes = MQ__QUERY_MAILBOXES__INIT;
    const char *reader;
    c.body_case = MQ__COMMAND__BODY_REPORT;
    c.report = &report; /* for store "" */
    CHECK_EQ(rights_command(&nobody, &c, NULL), STATUS_DENIED);
    q.body_case = MQ__QUERY__BODY_MAILBOXES;
    q.mailboxes = &mailboxes;
    CHECK_EQ(rights_query(&nobody, &q, &reader, NULL), STATUS_DENIED);
}

static enum status lease_of_own_queue(const char *instance, const char *site)
{
    Mq__Command c = MQ__COMMAND__INIT;
    Mq__LeaseAcquire l = MQ__LEASE_ACQUIRE__INIT;
    char user[] = "queue/mx1";
    l.user = user;
    l.store = (char *)(uintptr_t)instance;
    l.site = (char *)(uintptr_t)site;
    c.body_case = MQ__COMMAND__BODY_LEASE_ACQUIRE;
    c.lease_acquire = &l;
    return rights_command(&askers[RIGHTS_HOST_OWN], &c, NULL);
}

/* The first site that is told of a store stays, and its own host would be refused. */
static void the_lease_of_a_queue_says_not_where_the_store_of_another_host_stands(void)
{
    CHECK_EQ(lease_of_own_queue("postfix", ""), OK);
    CHECK_EQ(lease_of_own_queue("store2", ""), OK);
    CHECK_EQ(lease_of_own_queue("store2", "beijing"), STATUS_DENIED);
    CHECK_EQ(lease_of_own_queue("store1", "beijing"), OK);
}

static void a_host_may_keep_its_user_and_order_nothing_else(void)
{
    Mq__Command c = MQ__COMMAND__INIT;
    Mq__HomeSet keeps = MQ__HOME_SET__INIT;
    char own[] = "store1", other[] = "store2";
    keeps.store = own;
    keeps.generation = 1;
    Mq__HomeSet orders[] = {keeps, keeps, keeps, keeps, keeps};
    orders[0].store = other;
    orders[1].generation = 0;
    orders[2].old_host = other;
    orders[3].planned = true;
    orders[4].repair = 1;
    c.body_case = MQ__COMMAND__BODY_HOME_SET;
    c.home_set = &keeps;
    CHECK_OK(rights_command(&askers[RIGHTS_HOST_OWN], &c, NULL));
    for (size_t i = 0; i < sizeof(orders) / sizeof(*orders); i++) {
        c.home_set = &orders[i];
        CHECK_EQ(rights_command(&askers[RIGHTS_HOST_OWN], &c, NULL), STATUS_DENIED);
    }
}

static void a_host_reads_a_user_only_by_its_store(void)
{
    Mq__Query q = MQ__QUERY__INIT;
    Mq__QueryMailboxes mailboxes = MQ__QUERY_MAILBOXES__INIT;
    const char *reader = NULL;
    q.body_case = MQ__QUERY__BODY_MAILBOXES;
    q.mailboxes = &mailboxes;
    CHECK_OK(rights_query(&askers[RIGHTS_HOST_OWN], &q, &reader, NULL));
    CHECK_STR_EQ(reader, "store1");
    CHECK_OK(rights_query(&askers[RIGHTS_VIEWER], &q, &reader, NULL));
    CHECK(reader == NULL);
}

static void of_the_dictionary_a_viewer_reads_only_the_journal(void)
{
    char journal[] = JOURNAL, longer[] = JOURNAL "s", user[] = "anna";
    Mq__Query q = MQ__QUERY__INIT;
    Mq__QueryDict dict = MQ__QUERY_DICT__INIT;
    const char *reader = NULL;
    q.body_case = MQ__QUERY__BODY_DICT;
    q.dict = &dict;
    dict.namespace_ = longer;
    CHECK_EQ(rights_query(&askers[RIGHTS_VIEWER], &q, &reader, NULL), STATUS_DENIED);
    dict.namespace_ = journal;
    CHECK_OK(rights_query(&askers[RIGHTS_VIEWER], &q, &reader, NULL));
    CHECK_EQ(rights_query(&askers[RIGHTS_HOST_OWN], &q, &reader, NULL), STATUS_DENIED);
    dict.user = user;
    CHECK_EQ(rights_query(&askers[RIGHTS_VIEWER], &q, &reader, NULL), STATUS_DENIED);
}

/* Whoever stole a node's key reads and commands nothing as a client. */
static void a_node_s_certificate_is_good_only_between_nodes(void)
{
    struct asker node = {{.kind = TLS_NODE, .name = "bj1"}, false};
    Mq__Command c = MQ__COMMAND__INIT;
    Mq__Tick tick = MQ__TICK__INIT;
    Mq__Admin status = MQ__ADMIN__INIT;
    Mq__AdminStatus body = MQ__ADMIN_STATUS__INIT;
    c.body_case = MQ__COMMAND__BODY_TICK;
    c.tick = &tick;
    status.body_case = MQ__ADMIN__BODY_STATUS;
    status.status = &body;
    CHECK_EQ(rights_command(&node, &c, NULL), STATUS_DENIED);
    CHECK_EQ(rights_admin(&node, &status, NULL), STATUS_DENIED);
    node.internal = true;
    CHECK_OK(rights_command(&node, &c, NULL));
}

CHECK_MAIN
{
    RUN(the_lease_of_a_queue_says_not_where_the_store_of_another_host_stands);
    rights_table_read(MQ_SOURCE "/docs/security.md");
    RUN(requests_are_as_documented);
    RUN(hints_and_words_of_feeds_are_as_documented);
    RUN(the_document_has_no_other_rows);
    RUN(a_certificate_without_a_store_speaks_for_none);
    RUN(a_host_may_keep_its_user_and_order_nothing_else);
    RUN(a_host_reads_a_user_only_by_its_store);
    RUN(of_the_dictionary_a_viewer_reads_only_the_journal);
    RUN(the_lease_of_a_queue_says_not_where_the_store_of_another_host_stands);
    RUN(a_node_s_certificate_is_good_only_between_nodes);
}
