/* Commands other than reports: users, leases, dictionary, sessions, ticks, limits. */
#include "proto/tls.h"
#include "storage/apply.h"
#include "storage/apply_allowance.h"
#include "storage/db_state.h"
#include "tests/unit/storage/db_rig.h"

static Mq__Command layout_of(Mq__Layout *f, Mq__LayoutShard *shards, Mq__LayoutShard **shard_list,
                             Mq__LayoutNode *node, Mq__LayoutNode **node_list, uint8_t *id)
{
    Mq__Command c = MQ__COMMAND__INIT;
    mq__layout__init(f);
    mq__layout_node__init(node);
    node->node = 1;
    node_list[0] = node;
    for (uint32_t i = 0; i < 2; i++) {
        mq__layout_shard__init(&shards[i]);
        shards[i].shard = i;
        shard_list[i] = &shards[i];
    }
    f->cluster_id = (ProtobufCBinaryData){16, id};
    f->bootstrap_id = (ProtobufCBinaryData){16, id};
    f->n_nodes = 1;
    f->nodes = node_list;
    f->n_shards = 2;
    f->shards = shard_list;
    c.body_case = MQ__COMMAND__BODY_LAYOUT;
    c.layout = f;
    return c;
}

static enum status assign(struct rig *r, const char *user, uint32_t shard, uint32_t flags)
{
    char name[64];
    snprintf(name, sizeof(name), "%s", user);
    RIG_COMMAND(c, USER_ASSIGN, user_assign, Mq__UserAssign, MQ__USER_ASSIGN__INIT);
    c_user_assign.user = name;
    c_user_assign.shard = shard;
    c_user_assign.flags = flags;
    return rig_run(r, &c);
}

static void the_directory_is_bootstrapped_once_and_assigns_users_to_its_shards(void)
{
    struct rig r;
    Mq__Layout f;
    Mq__LayoutShard shards[2];
    Mq__LayoutShard *shard_list[2];
    Mq__LayoutNode node;
    Mq__LayoutNode *node_list[1];
    uint8_t id[16] = {1};
    enum status s;
    rig_open(&r, SHARD_DIRECTORY);
    CHECK_EQ(assign(&r, "ada", 1, 0), STATUS_NOT_FOUND);
    Mq__Command c = layout_of(&f, shards, shard_list, &node, node_list, id);
    CHECK_OK(rig_run(&r, &c));
    CHECK_OK(rig_run(&r, &c));
    id[0] = 2;
    CHECK_EQ(rig_run(&r, &c), STATUS_EXISTS);
    CHECK_EQ(assign(&r, "ada", 9, 0), STATUS_NOT_FOUND);
    CHECK_OK(assign(&r, "ada", 1, 0));
    CHECK_EQ(assign(&r, "ada", 0, 0), STATUS_CONFLICT);
    CHECK_EQ(r.result->user->shard, 1);
    CHECK_OK(assign(&r, "ada", 1, 1));
    CHECK_OK(assign(&r, "bob", 1, 0));
    CHECK_EQ(assign(&r, "", 1, 0), STATUS_INVALID);
    char after[] = "ada";
    RIG_QUERY(q, USERS, users, Mq__QueryUsers, MQ__QUERY_USERS__INIT);
    q_users.limit = 1;
    Mq__QueryResult *result = rig_query(&r, &q, &s);
    CHECK_EQ(result->n_users, 1);
    CHECK(result->more);
    CHECK_STR_EQ(result->users[0]->name, "ada");
    CHECK(result->users[0]->owner_applied);
    mq__query_result__free_unpacked(result, NULL);
    q_users.after = after;
    result = rig_query(&r, &q, &s);
    CHECK_EQ(result->n_users, 1);
    CHECK(!result->more);
    CHECK_STR_EQ(result->users[0]->name, "bob");
    CHECK(!result->users[0]->owner_applied);
    mq__query_result__free_unpacked(result, NULL);
    RIG_QUERY(qf, LAYOUT, layout, Mq__QueryLayout, MQ__QUERY_LAYOUT__INIT);
    result = rig_query(&r, &qf, &s);
    CHECK_OK(s);
    CHECK_EQ(result->layout->n_shards, 2);
    mq__query_result__free_unpacked(result, NULL);
    rig_check_digest(&r);
    rig_close(&r);
}

static enum status rename_in(struct rig *r, const char *user, const char *to, bool last)
{
    RIG_COMMAND(c, USER_RENAME, user_rename, Mq__UserRename, MQ__USER_RENAME__INIT);
    c_user_rename.user = (char *)(uintptr_t)user;
    c_user_rename.to = (char *)(uintptr_t)to;
    c_user_rename.shard = 1;
    c_user_rename.last = last;
    return rig_run(r, &c);
}

/* -1: the directory lacks the user. */
static int flags_of(struct rig *r, const char *user)
{
    RIG_COMMAND(c, USER_CHECK, user_check, Mq__UserCheck, MQ__USER_CHECK__INIT);
    c_user_check.user = (char *)(uintptr_t)user;
    CHECK_OK(rig_run(r, &c));
    return r->result->user->state == MQ__RESULT_USER__STATE__ABSENT ? -1
                                                                    : (int)r->result->user->flags;
}

static void a_rename_first_reserves_the_new_name_in_the_directory(void)
{
    struct rig r;
    Mq__Layout f;
    Mq__LayoutShard shards[2];
    Mq__LayoutShard *shard_list[2];
    Mq__LayoutNode node;
    Mq__LayoutNode *node_list[1];
    uint8_t id[16] = {1};
    rig_open(&r, SHARD_DIRECTORY);
    Mq__Command c = layout_of(&f, shards, shard_list, &node, node_list, id);
    CHECK_OK(rig_run(&r, &c));
    CHECK_OK(assign(&r, "ada", 1, USER_OWNER_APPLIED));
    CHECK_OK(assign(&r, "bob", 0, USER_OWNER_APPLIED));
    CHECK_OK(assign(&r, "cy", 1, 0));
    CHECK_REFUSED(&r, rename_in(&r, "ada", "bob", false), REFUSAL_USER_EXISTS);
    CHECK_REFUSED(&r, rename_in(&r, "ada", "cy", false), REFUSAL_USER_EXISTS);
    CHECK_REFUSED(&r, rename_in(&r, "bob", "eve", false), REFUSAL_USER_UNKNOWN);
    CHECK_REFUSED(&r, rename_in(&r, "cy", "eve", false), REFUSAL_USER_UNKNOWN);
    CHECK_EQ(flags_of(&r, "ada"), USER_OWNER_APPLIED);
    for (int twice = 0; twice < 2; twice++) {
        CHECK_OK(rename_in(&r, "ada", "eve", false));
        CHECK_EQ(flags_of(&r, "ada"), USER_OWNER_APPLIED | USER_RENAMING);
        CHECK_EQ(flags_of(&r, "eve"), USER_OWNER_APPLIED | USER_RENAMING);
    }
    CHECK_REFUSED(&r, assign(&r, "eve", 0, 0), REFUSAL_ASSIGNED_OTHERWISE);
    for (int twice = 0; twice < 2; twice++) {
        CHECK_OK(rename_in(&r, "ada", "eve", true));
        CHECK_OK(rename_in(&r, "ada", "eve", false)); /* the client has lost the answer */
        CHECK_EQ(flags_of(&r, "ada"), -1);
        CHECK_EQ(flags_of(&r, "eve"), USER_OWNER_APPLIED);
    }
    rig_check_digest(&r);
    rig_close(&r);
}

/* The author of the next commands has reported all users that it may. */
static void use_up_users(struct rig *r)
{
    struct bytes name = {(const uint8_t *)r->author, strlen(r->author)};
    struct apply a = {.author = {TLS_HOST, name, {NULL, 0}}};
    struct allowance_row row = {.used = USERS_BY_HOST_MAX};
    uint8_t bytes[ALLOWANCE_ROW_BYTES_MAX];
    struct key k = key_allowance(ALLOWANCE_USERS, 0, allowance_taker(&a));
    rows_put(&r->db->rows, TABLE_ALLOWANCE, &k,
             (struct bytes){bytes, allowance_row_encode(&row, bytes)});
}

static void one_mail_host_cannot_invent_users_without_end(void)
{
    struct rig r;
    Mq__Layout f;
    Mq__LayoutShard shards[2];
    Mq__LayoutShard *shard_list[2];
    Mq__LayoutNode node;
    Mq__LayoutNode *node_list[1];
    uint8_t id[16] = {1};
    rig_open(&r, SHARD_DIRECTORY);
    Mq__Command c = layout_of(&f, shards, shard_list, &node, node_list, id);
    CHECK_OK(rig_run(&r, &c));
    r.author_kind = TLS_HOST;
    CHECK_OK(assign(&r, "ada", 1, 0));
    use_up_users(&r);
    CHECK_EQ(assign(&r, "eve", 1, 0), STATUS_FULL);
    CHECK_OK(assign(&r, "ada", 1, USER_OWNER_APPLIED));
    r.author = "mx2";
    CHECK_OK(assign(&r, "eve", 1, 0));
    r.author_kind = TLS_OPERATOR;
    use_up_users(&r);
    CHECK_OK(assign(&r, "bob", 1, 0));
    rig_check_digest(&r);
    rig_close(&r);
}

static void a_user_of_another_shard_is_refused_as_moved(void)
{
    struct rig r;
    rig_open(&r, 1);
    CHECK_EQ(rig_set(&r, "ada", "k", "v"), STATUS_MOVED);
    CHECK_EQ(rig_lease(&r, "ada", "s", "h", 5000), STATUS_MOVED);
    CHECK_EQ(report_run(&r, report_new(&r, "ada", "s", 1, 0, 1)), STATUS_MOVED);
    CHECK_EQ(assign(&r, "ada", 1, 0), STATUS_INVALID);
    CHECK_OK(rig_owner(&r, "ada"));
    CHECK_OK(rig_set(&r, "ada", "k", "v"));
    CHECK_EQ(rig_set(&r, "eve", "k", "v"), STATUS_MOVED);
    CHECK_OK(rig_set(&r, "", "k", "shared"));
    rig_close(&r);
}

static enum status renew(struct rig *r, const char *user, const char *store, struct token t)
{
    char text[2][64];
    snprintf(text[0], sizeof(text[0]), "%s", user);
    snprintf(text[1], sizeof(text[1]), "%s", store);
    Mq__Token token = MQ__TOKEN__INIT;
    token.epoch = t.epoch;
    token.position = t.position;
    RIG_COMMAND(c, LEASE_RENEW, lease_renew, Mq__LeaseRenew, MQ__LEASE_RENEW__INIT);
    c_lease_renew.user = text[0];
    c_lease_renew.store = text[1];
    c_lease_renew.token = &token;
    c_lease_renew.ttl_ms = 5000;
    return rig_run(r, &c);
}

static enum status release(struct rig *r, const char *user, const char *store, struct token t)
{
    char text[2][64];
    snprintf(text[0], sizeof(text[0]), "%s", user);
    snprintf(text[1], sizeof(text[1]), "%s", store);
    Mq__Token token = MQ__TOKEN__INIT;
    token.epoch = t.epoch;
    token.position = t.position;
    RIG_COMMAND(c, LEASE_RELEASE, lease_release, Mq__LeaseRelease, MQ__LEASE_RELEASE__INIT);
    c_lease_release.user = text[0];
    c_lease_release.store = text[1];
    c_lease_release.token = &token;
    return rig_run(r, &c);
}

static void one_holder_has_the_lease_and_a_stale_token_is_refused(void)
{
    struct rig r;
    rig_open(&r, 1);
    CHECK_OK(rig_owner(&r, "ada"));
    CHECK_OK(rig_lease(&r, "ada", "s", "one", 5000));
    struct token first = r.lease;
    CHECK_EQ(first.position, token_position(r.index, 0));
    CHECK_EQ(rig_lease(&r, "ada", "s", "two", 5000), STATUS_CONFLICT);
    CHECK_STR_EQ(r.result->lease->holder, "one");
    CHECK_OK(rig_lease(&r, "ada", "other", "two", 5000));
    CHECK_OK(renew(&r, "ada", "s", first));
    r.time_ms += 4999;
    CHECK_EQ(rig_lease(&r, "ada", "s", "two", 5000), STATUS_CONFLICT);
    CHECK_OK(renew(&r, "ada", "s", first));
    r.time_ms += 5000; /* the moment it is over, tick or not */
    CHECK_EQ(renew(&r, "ada", "s", first), STATUS_STALE_TOKEN);
    CHECK_OK(rig_lease(&r, "ada", "s", "two", 5000));
    struct token second = r.lease;
    CHECK(second.position > first.position);
    CHECK_EQ(renew(&r, "ada", "s", first), STATUS_STALE_TOKEN);
    CHECK_EQ(release(&r, "ada", "s", first), STATUS_STALE_TOKEN);
    CHECK_EQ(report_run(&r, ({
                 r.lease = first;
                 report_new(&r, "ada", "s", 1, 0, 1);
             })),
             STATUS_STALE_TOKEN);
    CHECK_OK(release(&r, "ada", "s", second));
    CHECK_EQ(renew(&r, "ada", "s", second), STATUS_STALE_TOKEN);
    r.lease = second;
    CHECK_EQ(report_run(&r, report_new(&r, "ada", "s", 1, 0, 1)), STATUS_STALE_TOKEN);
    CHECK_OK(rig_lease(&r, "ada", "s", "one", 1));
    rig_check_digest(&r);
    rig_close(&r);
}

/* Reports look the lease up in a cache. */
static void who_renewed_a_lease_reports_beyond_its_first_end(void)
{
    struct rig r;
    rig_open(&r, 1);
    CHECK_OK(rig_owner(&r, "ada"));
    CHECK_OK(rig_lease(&r, "ada", "s", "one", 5000));
    CHECK_OK(report_run(&r, report_new(&r, "ada", "s", 1, 0, 1)));
    r.time_ms += 3000;
    CHECK_OK(renew(&r, "ada", "s", r.lease));
    r.time_ms += 4999;
    CHECK_OK(report_run(&r, report_new(&r, "ada", "s", 1, 1, 2)));
    r.time_ms += 1;
    CHECK_EQ(report_run(&r, report_new(&r, "ada", "s", 1, 2, 3)), STATUS_STALE_TOKEN);
    rig_close(&r);
}

static void leases_and_entries_fall_due_by_tick(void)
{
    struct rig r;
    struct db_due due;
    enum status s;
    rig_open(&r, 1);
    CHECK_OK(rig_owner(&r, "ada"));
    CHECK_OK(rig_lease(&r, "ada", "s", "one", 5000));
    CHECK_OK(rig_dict_op(&r, MQ__DICT_OP__KIND__SET, "ada", "k", "v", 0, false, 3000));
    CHECK_OK(db_commit(r.db, &due));
    CHECK_EQ(due.time_ms, r.time_ms);
    CHECK_EQ(due.due_ms, r.time_ms + 3000);
    r.time_ms += 2999;
    CHECK_OK(rig_tick(&r));
    Mq__QueryResult *result = rig_dict(&r, "ada", "k", false, &s);
    CHECK_OK(s);
    mq__query_result__free_unpacked(result, NULL);
    r.time_ms += 1;
    CHECK_OK(
        rig_set(&r, "ada", "else", "x")); /* moves the time, no tick yet: absent all the same */
    result = rig_dict(&r, "ada", "k", false, &s);
    CHECK_EQ(s, STATUS_NOT_FOUND);
    mq__query_result__free_unpacked(result, NULL);
    CHECK_EQ(rig_dict_op(&r, MQ__DICT_OP__KIND__INCREMENT, "ada", "k", NULL, 1, false, 0),
             STATUS_CONFLICT);
    CHECK_OK(rig_tick(&r));
    CHECK_OK(db_commit(r.db, &due));
    CHECK_EQ(due.due_ms, 1000000 + 5000);
    r.time_ms += 2000;
    CHECK_OK(rig_tick(&r));
    CHECK_OK(db_commit(r.db, &due));
    CHECK_EQ(due.due_ms, 0);
    rig_check_digest(&r);
    rig_close(&r);
}

static void time_never_goes_back(void)
{
    struct rig r;
    struct db_due due;
    rig_open(&r, 1);
    r.time_ms = 5000;
    CHECK_OK(rig_set(&r, "", "a", "1"));
    r.time_ms = 4000;
    CHECK_OK(rig_dict_op(&r, MQ__DICT_OP__KIND__SET, "", "b", "1", 0, false, 100));
    CHECK_OK(db_commit(r.db, &due));
    CHECK_EQ(due.time_ms, 5000);
    CHECK_EQ(due.due_ms, 5100);
    rig_close(&r);
}

static void a_transaction_is_all_or_nothing(void)
{
    struct rig r;
    enum status s;
    char space[] = "test";
    char user[] = "";
    uint8_t key[2][2] = {"a", "b"};
    uint8_t value[] = "7";
    Mq__DictOp op[3] = {MQ__DICT_OP__INIT, MQ__DICT_OP__INIT, MQ__DICT_OP__INIT};
    Mq__DictOp *ops[3] = {&op[0], &op[1], &op[2]};
    rig_open(&r, 1);
    for (int i = 0; i < 3; i++) {
        op[i].namespace_ = space;
        op[i].user = user;
        op[i].key = (ProtobufCBinaryData){1, key[i == 1]};
        op[i].value = (ProtobufCBinaryData){1, value};
    }
    op[1].kind = MQ__DICT_OP__KIND__INCREMENT;
    op[2].kind = MQ__DICT_OP__KIND__INCREMENT;
    op[1].delta = 1;
    op[2].delta = 5;
    RIG_COMMAND(c, DICT, dict, Mq__DictTransaction, MQ__DICT_TRANSACTION__INIT);
    c_dict.n_ops = 3;
    c_dict.ops = ops;
    CHECK_EQ(rig_run(&r, &c), STATUS_CONFLICT); /* b is missing, so a is not set either */
    Mq__QueryResult *result = rig_dict(&r, "", "a", false, &s);
    CHECK_EQ(s, STATUS_NOT_FOUND);
    mq__query_result__free_unpacked(result, NULL);
    op[1].create = true;
    CHECK_OK(rig_run(&r, &c));
    CHECK_EQ(r.result->dict->n_values, 2);
    CHECK_EQ(r.result->dict->values[0], 1);
    CHECK_EQ(r.result->dict->values[1], 12); /* sees the set before it */
    result = rig_dict(&r, "", "a", false, &s);
    CHECK_OK(s);
    CHECK_EQ(result->dict[0]->value.len, 2);
    CHECK_MEM_EQ(result->dict[0]->value.data, "12", 2);
    mq__query_result__free_unpacked(result, NULL);
    rig_check_digest(&r);
    rig_close(&r);
}

static void increments_keep_to_numbers(void)
{
    struct rig r;
    rig_open(&r, 1);
    CHECK_OK(rig_set(&r, "", "k", "abc"));
    CHECK_EQ(rig_dict_op(&r, MQ__DICT_OP__KIND__INCREMENT, "", "k", NULL, 1, true, 0),
             STATUS_CONFLICT);
    CHECK_OK(rig_set(&r, "", "k", "9223372036854775806"));
    CHECK_OK(rig_dict_op(&r, MQ__DICT_OP__KIND__INCREMENT, "", "k", NULL, 1, false, 0));
    CHECK_EQ(r.result->dict->values[0], INT64_MAX);
    CHECK_EQ(rig_dict_op(&r, MQ__DICT_OP__KIND__INCREMENT, "", "k", NULL, 1, false, 0),
             STATUS_CONFLICT);
    CHECK_OK(rig_set(&r, "", "k", "-5"));
    CHECK_OK(rig_dict_op(&r, MQ__DICT_OP__KIND__INCREMENT, "", "k", NULL, -7, false, 0));
    CHECK_EQ(r.result->dict->values[0], -12);
    CHECK_OK(rig_dict_op(&r, MQ__DICT_OP__KIND__UNSET, "", "k", NULL, 0, false, 0));
    CHECK_OK(rig_dict_op(&r, MQ__DICT_OP__KIND__UNSET, "", "k", NULL, 0, false, 0));
    CHECK_EQ(rig_dict_op(&r, MQ__DICT_OP__KIND__INCREMENT, "", "k", NULL, 1, false, 0),
             STATUS_CONFLICT);
    rig_check_digest(&r);
    rig_close(&r);
}

static void long_keys_end_in_their_hash_and_are_listed_whole(void)
{
    struct rig r;
    enum status s;
    char key[3][4097];
    rig_open(&r, 1);
    for (int i = 0; i < 3; i++) {
        memset(key[i], 'x', 4096);
        key[i][4096] = 0;
        key[i][4095] = (char)('a' + i);
        CHECK_OK(rig_set(&r, "", key[i], "v"));
    }
    CHECK_OK(rig_set(&r, "", "short", "v"));
    Mq__QueryResult *result = rig_dict(&r, "", "x", true, &s);
    CHECK_OK(s);
    CHECK_EQ(result->n_dict, 3);
    CHECK_EQ(result->dict[0]->key.len, 4096);
    mq__query_result__free_unpacked(result, NULL);
    result = rig_dict(&r, "", key[1], false, &s);
    CHECK_OK(s);
    mq__query_result__free_unpacked(result, NULL);
    key[0][4000] = 0;
    result = rig_dict(&r, "", key[0], true, &s);
    CHECK_EQ(result->n_dict, 3);
    mq__query_result__free_unpacked(result, NULL);
    CHECK_OK(rig_dict_op(&r, MQ__DICT_OP__KIND__UNSET, "", key[2], NULL, 0, false, 0));
    result = rig_dict(&r, "", "x", true, &s);
    CHECK_EQ(result->n_dict, 2);
    mq__query_result__free_unpacked(result, NULL);
    rig_check_digest(&r);
    rig_close(&r);
}

static void what_is_over_a_limit_is_refused_by_name(void)
{
    struct rig r;
    static char big[70000];
    char name[300];
    rig_open(&r, 1);
    memset(big, 'v', sizeof(big) - 1);
    CHECK_EQ(rig_set(&r, "", "k", big), STATUS_TOO_BIG);
    big[65536] = 0;
    CHECK_OK(rig_set(&r, "", "k", big));
    big[4097] = 0;
    CHECK_EQ(rig_set(&r, "", big, "v"), STATUS_TOO_BIG);
    memset(name, 'u', sizeof(name));
    name[256] = 0;
    CHECK_EQ(rig_owner(&r, name), STATUS_INVALID);
    name[255] = 0;
    CHECK_OK(rig_owner(&r, name));
    CHECK_EQ(rig_owner(&r, "bad\nname"), STATUS_INVALID);
    CHECK_EQ(rig_owner(&r, "bad\xff"), STATUS_INVALID);
    CHECK_OK(rig_owner(&r, "g\xc3\xb6ran"));
    rig_check_digest(&r);
    rig_close(&r);
}

static void poison_is_refused_and_changes_nothing_else(void)
{
    struct rig r;
    struct batch_builder b;
    struct block *block;
    struct batch_header h = {.shard = 1, .level = 1, .epoch = {1, 77, 0}, .time_ms = 5};
    uint8_t garbage[] = {0xff, 0xff, 0xff, 0x01};
    struct batch_item item = {.command = {garbage, sizeof(garbage)}};
    rig_open(&r, 1);
    batch_builder_init(&b);
    CHECK_OK(batch_builder_add(&b, &item));
    CHECK_OK(batch_builder_finish(&b, &h, &block));
    batch_builder_deinit(&b);
    CHECK_OK(rig_apply_block(&r, block));
    CHECK_EQ(r.status, STATUS_MALFORMED);
    CHECK_OK(rig_apply_block(&r, block_copy("no batch at all", 15)));
    struct db_entry barrier = {++r.index, 2, NULL};
    CHECK_OK(db_apply(r.db, &barrier, 1, NULL, NULL));
    CHECK_EQ(db_position(r.db).index, 3);
    CHECK_EQ(db_position(r.db).term, 2);
    RIG_COMMAND(empty, TICK, tick, Mq__Tick, MQ__TICK__INIT);
    empty.body_case = MQ__COMMAND__BODY__NOT_SET;
    (void)empty_tick;
    CHECK_EQ(rig_run(&r, &empty), STATUS_MALFORMED);
    rig_check_digest(&r);
    rig_close(&r);
}

/* ---- sessions ---- */

static void session(struct rig *r)
{
    RIG_COMMAND(c, SESSION_OPEN, session_open, Mq__SessionOpen, MQ__SESSION_OPEN__INIT);
    CHECK_OK(rig_run(r, &c));
    r->session =
        (struct token){r->result->session->session->epoch, r->result->session->session->position};
}

static enum status increment(struct rig *r, uint64_t sequence)
{
    r->sequence = sequence;
    return rig_dict_op(r, MQ__DICT_OP__KIND__INCREMENT, "", "n", NULL, 1, true, 0);
}

static void a_retry_gets_the_first_answer(void)
{
    struct rig r;
    rig_open(&r, 1);
    session(&r);
    CHECK_OK(increment(&r, 1));
    CHECK_EQ(r.result->dict->values[0], 1);
    CHECK_OK(increment(&r, 1));
    CHECK_EQ(r.result->dict->values[0], 1);
    CHECK_OK(increment(&r, 2));
    CHECK_EQ(r.result->dict->values[0], 2);
    CHECK_OK(increment(&r, 1));
    CHECK_EQ(r.result->dict->values[0], 1);
    /* A refusal is an answer too. */
    r.sequence = 3;
    CHECK_EQ(rig_dict_op(&r, MQ__DICT_OP__KIND__INCREMENT, "", "absent", NULL, 1, false, 0),
             STATUS_CONFLICT);
    struct token kept = r.session;
    r.session = (struct token){0, 0};
    CHECK_OK(rig_set(&r, "", "absent", "1"));
    r.session = kept;
    CHECK_EQ(rig_dict_op(&r, MQ__DICT_OP__KIND__INCREMENT, "", "absent", NULL, 1, false, 0),
             STATUS_CONFLICT);
    CHECK(r.result != NULL && r.result->text[0] != 0);
    rig_checkpoint(&r);
    rig_restart(&r);
    CHECK_OK(increment(&r, 2));
    CHECK_EQ(r.result->dict->values[0], 2);
    rig_check_digest(&r);
    rig_close(&r);
}

/* Does the environment's file have these words? */
static bool store_has(const struct rig *r, const char *words)
{
    char path[600];
    snprintf(path, sizeof(path), "%s/data.mdb", r->directory);
    FILE *f = fopen(path, "rb");
    CHECK(f != NULL);
    size_t size = 64u << 20;
    char *bytes = malloc(size);
    size = fread(bytes, 1, size, f);
    bool found = memmem(bytes, size, words, strlen(words)) != NULL;
    free(bytes);
    fclose(f);
    return found;
}

/* Else a corrected word would make the replicas of two releases differ. */
static void the_words_of_a_refusal_are_answered_again_but_not_kept(void)
{
    struct rig r;
    rig_open(&r, 1);
    session(&r);
    r.sequence = 1;
    CHECK_OK(rig_set(&r, "", "some key", "a value that is kept"));
    r.sequence = 2;
    for (int i = 0; i < 2; i++) {
        CHECK_EQ(rig_dict_op(&r, MQ__DICT_OP__KIND__INCREMENT, "", "absent", NULL, 1, false, 0),
                 STATUS_CONFLICT);
        CHECK_EQ(r.result->refusal, REFUSAL_DICT_ABSENT);
        CHECK_STR_EQ(r.result->text, refusal_text(REFUSAL_DICT_ABSENT));
    }
    rig_commit(&r);
    CHECK(store_has(&r, "a value that is kept"));
    CHECK(!store_has(&r, refusal_text(REFUSAL_DICT_ABSENT)));
    rig_close(&r);
}

static void below_the_window_a_sequence_is_old(void)
{
    struct rig r;
    rig_open(&r, 1);
    session(&r);
    CHECK_OK(increment(&r, 1));
    for (uint64_t i = 2; i <= 64; i++) {
        CHECK_OK(increment(&r, i));
    }
    CHECK_OK(increment(&r, 1)); /* the last moment */
    CHECK_EQ(r.result->dict->values[0], 1);
    CHECK_OK(increment(&r, 65));
    CHECK_EQ(increment(&r, 1), STATUS_OLD);
    CHECK_OK(increment(&r, 2));
    CHECK_EQ(r.result->dict->values[0], 2);
    CHECK_OK(increment(&r, 300));
    CHECK_EQ(increment(&r, 236), STATUS_OLD);
    CHECK_OK(increment(&r, 237)); /* never seen, inside the window */
    CHECK_EQ(r.result->dict->values[0], 67);
    CHECK_EQ(increment(&r, 0), STATUS_INVALID);
    rig_check_digest(&r);
    rig_close(&r);
}

static enum status close_session(struct rig *r)
{
    Mq__Token t = MQ__TOKEN__INIT;
    RIG_COMMAND(c, SESSION_CLOSE, session_close, Mq__SessionClose, MQ__SESSION_CLOSE__INIT);
    t.epoch = r->session.epoch;
    t.position = r->session.position;
    c_session_close.session = &t;
    struct token kept = r->session;
    r->session = (struct token){0, 0};
    enum status s = rig_run(r, &c);
    r->session = kept;
    return s;
}

static void nobody_uses_or_closes_another_s_session(void)
{
    struct rig r;
    rig_open(&r, 1);
    session(&r);
    CHECK_OK(increment(&r, 1));
    r.author = "eve";
    CHECK_EQ(increment(&r, 2), STATUS_NO_SESSION);
    CHECK_EQ(close_session(&r), STATUS_NO_SESSION);
    r.author = "li";
    CHECK_OK(increment(&r, 2));
    CHECK_OK(close_session(&r));
    rig_close(&r);
}

static void a_session_ends_an_hour_after_its_last_command(void)
{
    struct rig r;
    struct db_due due;
    rig_open(&r, 1);
    session(&r);
    r.time_ms += 1800 * 1000;
    CHECK_OK(increment(&r, 1));
    r.time_ms += 1800 * 1000;
    struct token kept = r.session;
    r.session = (struct token){0, 0};
    CHECK_OK(rig_tick(&r)); /* it was used meanwhile: due later */
    CHECK_OK(db_commit(r.db, &due));
    CHECK_EQ(due.due_ms, 1000000 + 1800 * 1000 + 3600 * 1000);
    r.session = kept;
    CHECK_OK(increment(&r, 2));
    r.time_ms += 3600 * 1000;
    CHECK_EQ(increment(&r, 3), STATUS_NO_SESSION);
    r.session = (struct token){0, 0};
    CHECK_OK(rig_tick(&r));
    CHECK_OK(rig_tick(&r));
    CHECK_OK(db_commit(r.db, &due));
    CHECK_EQ(due.due_ms, 0);
    session(&r);
    CHECK_OK(increment(&r, 1));
    CHECK_OK(close_session(&r));
    CHECK_EQ(close_session(&r), STATUS_NO_SESSION);
    CHECK_EQ(increment(&r, 2), STATUS_NO_SESSION);
    CHECK_OK(db_commit(r.db, &due));
    CHECK_EQ(due.due_ms, 0);
    r.session.epoch = 2;
    CHECK_EQ(increment(&r, 2), STATUS_NO_SESSION);
    rig_check_digest(&r);
    rig_close(&r);
}

static void one_certificate_has_half_of_the_sessions(void)
{
    struct rig r;
    Mq__Command *list[4000];
    uint32_t opened = 0;
    rig_open(&r, 1);
    RIG_COMMAND(c, SESSION_OPEN, session_open, Mq__SessionOpen, MQ__SESSION_OPEN__INIT);
    for (size_t i = 0; i < 1000; i++) {
        list[i] = &c;
    }
    while (opened < SESSIONS_MAX / 2) {
        uint32_t n = SESSIONS_MAX / 2 - opened < 1000 ? SESSIONS_MAX / 2 - opened : 1000;
        CHECK_OK(rig_apply_block(&r, rig_batch(&r, list, n)));
        CHECK_OK(r.status);
        opened += n;
        rig_commit(&r);
    }
    CHECK_EQ(rig_run(&r, &c), STATUS_FULL);
    r.author = "another";
    CHECK_OK(rig_run(&r, &c));
    r.time_ms += SESSION_TTL_MS;
    uint32_t ticks = 0;
    struct db_due due;
    do {
        CHECK_OK(rig_tick(&r));
        CHECK_OK(db_commit(r.db, &due));
        ticks++;
    } while (due.due_ms != 0 && due.due_ms <= due.time_ms);
    CHECK(ticks > SESSIONS_MAX / 200); /* each of them bounded */
    CHECK_OK(rig_run(&r, &c));
    rig_check_digest(&r);
    rig_close(&r);
}

/* ---- what a command may unfold to ---- */

/* The page has the maximum size, and each message has the maximum number of keywords. Such a page
 * once took more than 16 MiB, and NO_MEMORY ends the environment of every replica. */
static void a_full_page_of_messages_with_all_their_keywords_is_applied(void)
{
    struct rig r;
    enum status s;
    static char words[KEYWORDS_MAX][8];
    static char *keywords[KEYWORDS_MAX];
    rig_open(&r, 1);
    CHECK_OK(rig_owner(&r, "ada"));
    CHECK_OK(rig_lease(&r, "ada", "s", "feed", 600000));
    for (unsigned i = 0; i < KEYWORDS_MAX; i++) {
        snprintf(words[i], sizeof(words[i]), "k%02u", i);
        keywords[i] = words[i];
    }
    struct report *p = report_new(&r, "ada", "s", 1, 0, 5);
    for (uint32_t uid = 1; uid <= REPORT_MESSAGES_MAX; uid++) {
        report_message(p, uid, 0, uid);
        p->messages[uid - 1].n_keywords = KEYWORDS_MAX;
        p->messages[uid - 1].keywords = keywords;
    }
    CHECK_OK(report_run(&r, p));
    Mq__QueryResult *result = rig_messages(&r, "ada", 1, REPORT_MESSAGES_MAX - 1, 10, &s);
    CHECK_EQ(result->n_messages, 1);
    CHECK_EQ(result->messages[0]->message->n_keywords, KEYWORDS_MAX);
    CHECK_STR_EQ(result->messages[0]->message->keywords[KEYWORDS_MAX - 1], "k63");
    mq__query_result__free_unpacked(result, NULL);
    rig_check_digest(&r);
    rig_close(&r);
}

/* Puts n empty commands of the same kind before the encoded command. Each of them decodes to 48
 * bytes of memory. No field is unknown. */
static struct block *behind_empty_ones(const struct rig *r, Mq__Command *c, uint8_t tag, size_t n)
{
    struct batch_builder b;
    struct block *block;
    struct batch_header h = {.shard = r->options.shard, .level = 1, .epoch = {1, 77, 0}};
    size_t size = mq__command__get_packed_size(c);
    uint8_t *bytes = calloc(1, 2 * n + size);
    CHECK(bytes != NULL && 2 * n + size <= COMMAND_BYTES_MAX);
    for (size_t i = 0; i < n; i++) {
        bytes[2 * i] = tag;
    }
    mq__command__pack(c, bytes + 2 * n);
    struct batch_item item = {.command = {bytes, 2 * n + size}};
    batch_builder_init(&b);
    h.time_ms = r->time_ms;
    CHECK_OK(batch_builder_add(&b, &item));
    CHECK_OK(batch_builder_finish(&b, &h, &block));
    batch_builder_deinit(&b);
    free(bytes);
    return block;
}

/* Decoding may leave the handler almost nothing of the 16 MiB. The handler's own memory comes on
 * top, because NO_MEMORY would stop every replica. The largest number of empty commands that still
 * decodes depends on the library, so the test searches for it. */
static void a_command_that_unfolds_to_nearly_the_limit_stops_no_replica(void)
{
    struct rig r;
    char space[] = "test";
    uint8_t key[] = "k";
    unsigned ok = 0, malformed = 0;
    Mq__DictOp op = MQ__DICT_OP__INIT;
    Mq__DictOp *ops[1] = {&op};
    op.namespace_ = space;
    op.key = (ProtobufCBinaryData){1, key};
    RIG_COMMAND(c, DICT, dict, Mq__DictTransaction, MQ__DICT_TRANSACTION__INIT);
    c_dict.ops = ops;
    c_dict.n_ops = 1;
    rig_open(&r, 1);
    size_t fits = 1, over = COMMAND_BYTES_MAX / 2 - 100;
    while (over - fits > 1) {
        size_t n = fits + (over - fits) / 2;
        CHECK_OK(rig_apply_block(&r, behind_empty_ones(&r, &c, 8 << 3 | 2, n)));
        CHECK(r.status == OK || r.status == STATUS_MALFORMED);
        *(r.status == OK ? &fits : &over) = n;
        ok += r.status == OK;
        malformed += r.status != OK;
    }
    CHECK(ok > 0 && malformed > 0);
    rig_check_digest(&r);
    rig_close(&r);
}

CHECK_MAIN
{
    RUN(the_directory_is_bootstrapped_once_and_assigns_users_to_its_shards);
    RUN(a_rename_first_reserves_the_new_name_in_the_directory);
    RUN(one_mail_host_cannot_invent_users_without_end);
    RUN(a_user_of_another_shard_is_refused_as_moved);
    RUN(one_holder_has_the_lease_and_a_stale_token_is_refused);
    RUN(who_renewed_a_lease_reports_beyond_its_first_end);
    RUN(leases_and_entries_fall_due_by_tick);
    RUN(time_never_goes_back);
    RUN(a_transaction_is_all_or_nothing);
    RUN(increments_keep_to_numbers);
    RUN(long_keys_end_in_their_hash_and_are_listed_whole);
    RUN(what_is_over_a_limit_is_refused_by_name);
    RUN(poison_is_refused_and_changes_nothing_else);
    RUN(a_retry_gets_the_first_answer);
    RUN(the_words_of_a_refusal_are_answered_again_but_not_kept);
    RUN(below_the_window_a_sequence_is_old);
    RUN(nobody_uses_or_closes_another_s_session);
    RUN(a_session_ends_an_hour_after_its_last_command);
    RUN(one_certificate_has_half_of_the_sessions);
    RUN(a_full_page_of_messages_with_all_their_keywords_is_applied);
    RUN(a_command_that_unfolds_to_nearly_the_limit_stops_no_replica);
}
