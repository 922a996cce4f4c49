/* What the log says of who did what, and how often. */
#include "node/request/audit.h"

#include "proto/api.pb-c.h"
#include "tests/lib/check.h"

static const char *describe(const ProtobufCMessage *m)
{
    static char text[200];
    struct sentence s;
    sentence_init(&s, text, sizeof(text));
    audit_describe(m, &s);
    return text;
}

static void a_line_names_the_request_and_its_object_but_no_value(void)
{
    char user[] = "anna", store[] = "dovecot-bj", key[] = "raft.preference", space[] = "prefs";
    uint8_t secret[] = "secret";
    Mq__Command c = MQ__COMMAND__INIT;
    Mq__Report report = MQ__REPORT__INIT;
    Mq__DictTransaction t = MQ__DICT_TRANSACTION__INIT;
    Mq__DictOp op = MQ__DICT_OP__INIT, *ops = &op;
    Mq__Admin a = MQ__ADMIN__INIT;
    Mq__AdminConfigSet set = MQ__ADMIN_CONFIG_SET__INIT;
    report.user = user;
    report.store = store;
    c.body_case = MQ__COMMAND__BODY_REPORT;
    c.report = &report;
    CHECK_STR_EQ(describe(&c.base), "report: user anna, store dovecot-bj");
    op.user = user;
    op.namespace_ = space;
    op.value = (ProtobufCBinaryData){6, secret};
    t.n_ops = 1;
    t.ops = &ops;
    c.body_case = MQ__COMMAND__BODY_DICT;
    c.dict = &t;
    CHECK_STR_EQ(describe(&c.base), "dict: user anna, namespace prefs");
    set.key = key;
    a.body_case = MQ__ADMIN__BODY_CONFIG_SET;
    a.config_set = &set;
    CHECK_STR_EQ(describe(&a.base), "config_set: key raft.preference");
    a.body_case = MQ__ADMIN__BODY__NOT_SET;
    CHECK_STR_EQ(describe(&a.base), "a message that this release does not know");
}

static void a_flood_has_a_few_lines_and_the_next_one_has_the_count(void)
{
    struct audit_allowance s = {0};
    unsigned omitted = 1;
    for (unsigned i = 0; i < 1000; i++) {
        CHECK_EQ(audit_allowance_take(&s, 50000, 5, &omitted), i < 5);
    }
    CHECK_EQ(omitted, 0);
    CHECK(!audit_allowance_take(&s, 50000 + AUDIT_WINDOW_MS - 1, 5, &omitted));
    CHECK(audit_allowance_take(&s, 50000 + AUDIT_WINDOW_MS, 5, &omitted));
    CHECK_EQ(omitted, 996);
}

/* report { half a million empty messages }: a viewer may send it, and it is refused. */
static void a_request_that_would_unfold_is_not_decoded_for_its_line(void)
{
    size_t size = 1000000;
    char text[200];
    struct sentence s;
    uint8_t *bomb = calloc(1, 4 + size);
    CHECK(bomb != NULL);
    bomb[0] = 7 << 3 | 2;
    bomb[1] = (uint8_t)(0x80 | (size & 0x7f));
    bomb[2] = (uint8_t)(0x80 | (size >> 7 & 0x7f));
    bomb[3] = (uint8_t)(size >> 14);
    for (size_t i = 0; i < size; i += 2) {
        bomb[4 + i] = 15 << 3 | 2;
    }
    sentence_init(&s, text, sizeof(text));
    audit_describe_request(MQ__OP__OP_SUBMIT, (struct bytes){bomb, 4 + size}, &s);
    CHECK_STR_EQ(text, "what does not decode");
    free(bomb);
}

CHECK_MAIN
{
    RUN(a_request_that_would_unfold_is_not_decoded_for_its_line);
    RUN(a_line_names_the_request_and_its_object_but_no_value);
    RUN(a_flood_has_a_few_lines_and_the_next_one_has_the_count);
}
