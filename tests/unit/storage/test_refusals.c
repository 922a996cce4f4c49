/* Refusals that no other test of storage/ meets, each once, with the last value that is still taken
 * beside it where that is cheap. They go into the record of what apply answers (test_recorded.c).
 * */
#include "proto/refusal.h"
#include "storage/apply.h"
#include "tests/unit/storage/queue_rig.h"
#include "tests/unit/storage/stores_rig.h"

#define BAD "\x01"

static void names_and_texts(void)
{
    struct rig r;
    char bad[] = BAD;
    uint8_t guid[3] = {1, 2, 3};
    rig_open(&r, 1);
    CHECK_OK(rig_owner(&r, "ada"));
    CHECK_REFUSED(&r, rig_lease(&r, BAD, "s", "h", 5000), REFUSAL_USER_NAME);
    CHECK_REFUSED(&r, rig_lease(&r, "ada", "", "h", 5000), REFUSAL_STORE_NAME);
    CHECK_REFUSED(&r, rig_lease(&r, "ada", "s", "", 5000), REFUSAL_HOLDER_NAME);
    CHECK_REFUSED(&r, lease_at(&r, "ada", "s", BAD), REFUSAL_SITE_NAME);
    RIG_COMMAND(session, SESSION_OPEN, session_open, Mq__SessionOpen, MQ__SESSION_OPEN__INIT);
    session_session_open.client = bad;
    CHECK_REFUSED(&r, rig_run(&r, &session), REFUSAL_CLIENT_NAME);
    RIG_COMMAND(box, MAILBOX_ATTRIBUTES, mailbox_attributes, Mq__MailboxAttributes,
                MQ__MAILBOX_ATTRIBUTES__INIT);
    char ada[] = "ada";
    box_mailbox_attributes.user = ada;
    box_mailbox_attributes.mailbox = (ProtobufCBinaryData){sizeof(guid), guid};
    CHECK_REFUSED(&r, rig_run(&r, &box), REFUSAL_MAILBOX_GUID);
    RIG_COMMAND(owner, OWNER, owner, Mq__Owner, MQ__OWNER__INIT);
    owner_owner.user = ada;
    owner_owner.generation = 0;
    CHECK_REFUSED(&r, rig_run(&r, &owner), REFUSAL_OWNER_OLD);
    rig_close(&r);
}

static void foundings(void)
{
    struct rig r;
    uint8_t id[16] = {1};
    Mq__LayoutNode node = MQ__LAYOUT_NODE__INIT, *nodes[] = {&node};
    Mq__LayoutShard shard = MQ__LAYOUT_SHARD__INIT, *shards[] = {&shard};
    RIG_COMMAND(c, LAYOUT, layout, Mq__Layout, MQ__LAYOUT__INIT);
    rig_open(&r, 1);
    CHECK_REFUSED(&r, rig_run(&r, &c), REFUSAL_LAYOUT_ELSEWHERE);
    rig_close(&r);
    rig_open(&r, SHARD_DIRECTORY);
    CHECK_REFUSED(&r, rig_run(&r, &c), REFUSAL_LAYOUT_INCOMPLETE);
    char *name = malloc(300001);
    memset(name, 'x', 300000);
    name[300000] = '\0';
    c_layout.cluster_id = c_layout.bootstrap_id = (ProtobufCBinaryData){16, id};
    c_layout.nodes = nodes;
    c_layout.shards = shards;
    c_layout.n_nodes = c_layout.n_shards = 1;
    c_layout.cluster_name = name;
    CHECK_REFUSED(&r, rig_run(&r, &c), REFUSAL_LAYOUT_TOO_BIG);
    name[1] = '\0';
    shard.shard = 1;
    CHECK_OK(rig_run(&r, &c));
    RIG_COMMAND(a, USER_ASSIGN, user_assign, Mq__UserAssign, MQ__USER_ASSIGN__INIT);
    a_user_assign.user = (char[]){"queue/mx1"};
    a_user_assign.shard = 1;
    CHECK_OK(rig_run(&r, &a));
    shard.shard = a_user_assign.shard = 2;
    c_layout.version = 2;
    CHECK_REFUSED(&r, rig_run(&r, &c), REFUSAL_LAYOUT_CHANGED);
    c_layout.version = 1;
    CHECK_OK(rig_run(&r, &c));
    CHECK_OK(rig_run(&r, &a)); /* the queue has lost its shard, and gets another */
    a_user_assign.user = name;
    CHECK_OK(rig_run(&r, &a));
    shard.shard = 3;
    c_layout.version = 2;
    CHECK_REFUSED(&r, rig_run(&r, &c), REFUSAL_SHARD_HAS_USERS);
    free(name);
    rig_close(&r);
}

/* n equal operations. */
static enum status operations(struct rig *r, const char *space, Mq__DictOp__Kind kind,
                              uint64_t ttl_ms, size_t n)
{
    static Mq__DictOp ops[1001];
    static Mq__DictOp *list[1001];
    uint8_t key[] = "k", value[] = "1";
    RIG_COMMAND(c, DICT, dict, Mq__DictTransaction, MQ__DICT_TRANSACTION__INIT);
    for (size_t i = 0; i < n; i++) {
        mq__dict_op__init(&ops[i]);
        ops[i].kind = kind;
        ops[i].namespace_ = (char *)(uintptr_t)space;
        ops[i].key = (ProtobufCBinaryData){1, key};
        ops[i].value = (ProtobufCBinaryData){1, value};
        ops[i].ttl_ms = ttl_ms;
        ops[i].delta = 1;
        ops[i].create = true;
        list[i] = &ops[i];
    }
    c_dict.ops = list;
    c_dict.n_ops = n;
    return rig_run(r, &c);
}

static void dictionaries(void)
{
    struct rig r;
    rig_open(&r, 1);
    CHECK_REFUSED(&r, operations(&r, "", MQ__DICT_OP__KIND__SET, 0, 1), REFUSAL_DICT_NAMESPACE);
    CHECK_REFUSED(&r, operations(&r, "n", MQ__DICT_OP__KIND__SET, UINT64_MAX, 1), REFUSAL_DICT_TTL);
    CHECK_REFUSED(&r, operations(&r, "n", (Mq__DictOp__Kind)7, 0, 1), REFUSAL_DICT_KIND);
    CHECK_REFUSED(&r, operations(&r, "n", MQ__DICT_OP__KIND__SET, 0, 0), REFUSAL_DICT_OPERATIONS);
    CHECK_REFUSED(&r, operations(&r, "n", MQ__DICT_OP__KIND__SET, 0, 1001),
                  REFUSAL_DICT_OPERATIONS);
    CHECK_OK(operations(&r, "n", MQ__DICT_OP__KIND__SET, 0, 1000));
    CHECK_REFUSED(&r, operations(&r, "n", MQ__DICT_OP__KIND__INCREMENT, 0, 91),
                  REFUSAL_DICT_INCREMENTS);
    CHECK_OK(operations(&r, "n", MQ__DICT_OP__KIND__INCREMENT, 0, 90));
    rig_close(&r);
}

static enum status keywords(struct rig *r, char *const *words, size_t n)
{
    struct report *p = report_new(r, "ada", "s", 1, 0, 5);
    report_message(p, 1, 0, 100);
    p->messages[0].keywords = (char **)(uintptr_t)words;
    p->messages[0].n_keywords = n;
    return report_run(r, p);
}

static void messages(void)
{
    struct rig r;
    char words[65][8], *list[65], none[] = "";
    rig_open(&r, 1);
    CHECK_OK(rig_owner(&r, "ada"));
    CHECK_OK(rig_lease(&r, "ada", "s", "h", 600000));
    for (unsigned i = 0; i < 65; i++) {
        snprintf(words[i], sizeof(words[i]), "k%02u", i);
        list[i] = words[i];
    }
    char *const swapped[] = {words[1], words[0]}, *const empty[] = {none};
    CHECK_REFUSED(&r, keywords(&r, list, 65), REFUSAL_MESSAGE_KEYWORDS);
    CHECK_REFUSED(&r, keywords(&r, swapped, 2), REFUSAL_KEYWORD_ORDER);
    CHECK_REFUSED(&r, keywords(&r, empty, 1), REFUSAL_KEYWORD_TEXT);
    CHECK_OK(keywords(&r, list, 64));
    rig_close(&r);
}

/* Each host names its store, and then one more host comes. test_allowances.c covers a host that
 * takes all it can get. */
static void a_mailbox_has_sixteen_stores(void)
{
    struct rig r;
    char store[16];
    rig_open(&r, 1);
    CHECK_OK(rig_owner(&r, "ada"));
    r.author = store;
    for (unsigned i = 0; i <= SLOTS_MAX; i++) {
        snprintf(store, sizeof(store), "s%u", i);
        CHECK_OK(rig_lease(&r, "ada", store, "h", 600000));
        enum status s = report_run(&r, report_new(&r, "ada", store, 1, 0, 5));
        CHECK_EQ(s, i < SLOTS_MAX ? OK : STATUS_FULL);
    }
    CHECK_EQ(r.result->refusal, REFUSAL_MAILBOX_STORES_FULL);
    rig_close(&r);
}

static void a_second_store_with_a_new_uidvalidity_waits_for_the_first(void)
{
    struct rig r;
    rig_open(&r, 1);
    owner_at(&r, "ada", "shanghai");
    CHECK_OK(lease_at(&r, "ada", "s", "beijing"));
    CHECK_OK(report_run(&r, report_new(&r, "ada", "s", 1, 0, 5)));
    struct report *p = report_new(&r, "ada", "s", 1, 0, 6);
    p->c.uidvalidity = 2;
    p->c.last_uid = 10;
    p->c.last = false;
    CHECK_OK(report_run(&r, p));
    CHECK_OK(lease_at(&r, "ada", "t", "shanghai")); /* at home: it will lead */
    p = report_new(&r, "ada", "t", 1, 0, 6);
    p->c.uidvalidity = 3;
    CHECK_REFUSED(&r, report_run(&r, p), REFUSAL_UIDVALIDITY_BUSY);
    rig_close(&r);
}

/* The store that leads is silent, so another may take over; but not with an older UIDVALIDITY. */
static void an_heir_has_no_earlier_uidvalidity(void)
{
    struct rig r;
    rig_open(&r, 1);
    owner_at(&r, "ada", "shenzhen");
    CHECK_OK(lease_at(&r, "ada", "s", "beijing"));
    struct report *p = report_new(&r, "ada", "s", 1, 0, 5);
    p->c.uidvalidity = 5;
    CHECK_OK(report_run(&r, p));
    r.time_ms += LEAD_SILENT_MS + 1;
    CHECK_OK(lease_at(&r, "ada", "t", "shanghai"));
    p = report_new(&r, "ada", "t", 1, 0, 6);
    p->c.uidvalidity = 4;
    CHECK_REFUSED(&r, report_run(&r, p), REFUSAL_UIDVALIDITY_LATER);
    p = report_new(&r, "ada", "t", 1, 0, 6);
    p->c.uidvalidity = 6;
    CHECK_OK(report_run(&r, p));
    rig_close(&r);
}

static enum status events(struct rig *r, size_t n, size_t position_size)
{
    static Mq__QueueEvent event;
    static Mq__QueueEvent *list[501];
    char user[] = QUEUE_HOST, instance[] = QUEUE_INSTANCE, id[] = "4jYk1", position[402];
    Mq__Token token = MQ__TOKEN__INIT;
    RIG_COMMAND(c, QUEUE_OUTCOME, queue_outcome, Mq__QueueOutcome, MQ__QUEUE_OUTCOME__INIT);
    mq__queue_event__init(&event);
    event.id = id;
    event.kind = MQ__QUEUE_EVENT__KIND__REMOVED;
    for (size_t i = 0; i < n; i++) {
        list[i] = &event;
    }
    memset(position, 'p', position_size);
    position[position_size] = '\0';
    token.epoch = r->lease.epoch;
    token.position = r->lease.position;
    c_queue_outcome.user = user;
    c_queue_outcome.instance = instance;
    c_queue_outcome.lease = &token;
    c_queue_outcome.position = position;
    c_queue_outcome.events = list;
    c_queue_outcome.n_events = n;
    return rig_run(r, &c);
}

static void queues(void)
{
    struct rig r;
    static Mq__QueueRecipient recipient;
    static Mq__QueueRecipient *recipients[65];
    char address[] = "bo@far.test";
    queue_stand(&r);
    struct page *p = page_new(&r, 1000, 0, 0);
    Mq__QueueItem *i = page_item(p, "4jYk1", 1000, STATE(DEFERRED), address, "");
    mq__queue_recipient__init(&recipient);
    recipient.address = address;
    for (unsigned k = 0; k < 65; k++) {
        recipients[k] = &recipient;
    }
    i->recipients = recipients;
    i->n_recipients = 65;
    CHECK_REFUSED(&r, page_end(&r, p), REFUSAL_ITEM_RECIPIENTS);
    p = page_new(&r, 1000, 0, 0);
    page_missing(p, "no id!", 1000);
    CHECK_REFUSED(&r, page_end(&r, p), REFUSAL_QUEUE_ID);
    CHECK_REFUSED(&r, events(&r, 501, 10), REFUSAL_EVENTS_TOO_MANY);
    CHECK_REFUSED(&r, events(&r, 1, 401), REFUSAL_LOG_POSITION);
    CHECK_OK(events(&r, 500, 400));
    rig_close(&r);
}

CHECK_MAIN
{
    RUN(names_and_texts);
    RUN(foundings);
    RUN(dictionaries);
    RUN(messages);
    RUN(a_mailbox_has_sixteen_stores);
    RUN(a_second_store_with_a_new_uidvalidity_waits_for_the_first);
    RUN(an_heir_has_no_earlier_uidvalidity);
    RUN(queues);
}
