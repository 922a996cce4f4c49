/* A feed lets only the configured store copy mail to its own, and deletes nothing that the home
 * never had. */
#include "mailhost/copy/gate.h"

#include "tests/lib/check.h"

static void only_hosts_of_the_configured_store_copy_mail_here(void)
{
    struct feed_config c = {.copy_store = "beijing"};
    struct tls_identity who = {.kind = TLS_HOST, .name = "mx1", .store = "beijing"};
    CHECK(gate_admits(&c, &who));
    who = (struct tls_identity){.kind = TLS_HOST, .name = "mx9", .store = "other"};
    CHECK(!gate_admits(&c, &who));
    who = (struct tls_identity){.kind = TLS_OPERATOR, .name = "wang", .role = "admin"};
    CHECK(!gate_admits(&c, &who));
    c.copy_store[0] = '\0';
    CHECK(!gate_admits(&c, &who));
}

static bool continues;

/* One mailbox, in Shanghai for the second time: its stores have reported these numbers. */
static enum mail_end judge(uint64_t home_messages, uint32_t home_uidnext, uint64_t messages,
                           uint32_t uidnext, uint64_t generation)
{
    static uint8_t guid[16] = {1};
    Mq__Home home = MQ__HOME__INIT;
    Mq__StoreCursor stores[] = {MQ__STORE_CURSOR__INIT, MQ__STORE_CURSOR__INIT};
    Mq__StoreCursor *both[] = {&stores[0], &stores[1]};
    Mq__Mailbox box = MQ__MAILBOX__INIT, *boxes[] = {&box};
    Mq__QueryResult r = MQ__QUERY_RESULT__INIT;
    home.store = stores[0].store = (char *)(uintptr_t) "shanghai";
    stores[1].store = (char *)(uintptr_t) "beijing";
    home.generation = generation;
    stores[0].present = stores[1].present = true;
    stores[0].messages = home_messages;
    stores[0].uidnext = home_uidnext;
    stores[0].missing_ms = home_messages < messages ? 100000 : 0;
    box.guid = (ProtobufCBinaryData){sizeof(guid), guid};
    box.messages = messages;
    box.uidnext = uidnext;
    box.stores = both;
    box.n_stores = 2;
    r.home = &home;
    r.mailboxes = boxes;
    r.n_mailboxes = 1;
    r.applied_ms = 100001;
    return gate_judge(&r, "shanghai", "beijing", continues);
}

static void mail_that_a_former_home_kept_is_noticed_at_once(void)
{
    CHECK_EQ(judge(10, 1011, 10, 1011, 2), MAIL_END_DONE);
    CHECK_EQ(judge(10, 1011, 13, 1011, 2), MAIL_END_DIVERGED);
    /* The copy was the first to report two new messages. */
    CHECK_EQ(judge(10, 1011, 12, 1013, 2), MAIL_END_DONE);
    CHECK_EQ(judge(10, 1011, 13, 1013, 2), MAIL_END_DIVERGED);
    /* A first home has left no gap in the numbers. */
    CHECK_EQ(judge(10, 1011, 13, 1011, 1), MAIL_END_DONE);
    /* The home has deleted new messages after their run, and before its report. */
    continues = true;
    CHECK_EQ(judge(10, 1011, 13, 1011, 2), MAIL_END_DONE);
}

CHECK_MAIN
{
    RUN(mail_that_a_former_home_kept_is_noticed_at_once);
    RUN(only_hosts_of_the_configured_store_copy_mail_here);
}
