/* Asks a node for what the next release changes (FEATURE_LEVEL_TEST in proto/level.h): a new
 * command, and a refusal that became another.
 *
 *   next_level --node H:P --ca F --cert F --key F --user U
 *
 * Prints two lines: what the node said to the new command, and to an increment of an entry that is
 * missing: `applied`, or the outcome, its status and the words. Exit 0: both have an answer. */
#include <getopt.h>
#include <stdio.h>
#include <string.h>

#include "tests/lib/load_client.h"

#define DEADLINE_MS 10000

static bool submit(struct load *l, Mq__RequestHeader *h, const Mq__Command *c,
                   struct load_answer *out_a)
{
    struct buffer packed = {0};
    if (load_pack(&c->base, &packed) != OK) {
        return false;
    }
    h->op = MQ__OP__OP_SUBMIT;
    load_call(l, 0, h, (struct bytes){packed.data, packed.size}, DEADLINE_MS, out_a);
    buffer_deinit(&packed);
    return out_a->outcome != MQ__OUTCOME__OUTCOME_UNKNOWN;
}

/* In a session: it keeps the answer, so replicas that refuse in two ways have two digests. */
static bool open_session(struct load *l, char *user, Mq__Token *out_session)
{
    Mq__RequestHeader h = MQ__REQUEST_HEADER__INIT;
    Mq__Command c = MQ__COMMAND__INIT;
    Mq__SessionOpen open = MQ__SESSION_OPEN__INIT;
    struct load_answer a = {0};
    char name[] = "next_level";
    open.client = name;
    c.body_case = MQ__COMMAND__BODY_SESSION_OPEN;
    c.session_open = &open;
    h.user = user;
    bool answered = submit(l, &h, &c, &a);
    Mq__Result *r = mq__result__unpack(NULL, a.result.size, a.result.data);
    bool opened = answered && r != NULL && r->body_case == MQ__RESULT__BODY_SESSION;
    if (opened) {
        *out_session = *r->session->session;
    }
    mq__result__free_unpacked(r, NULL);
    buffer_deinit(&a.result);
    return opened;
}

static bool ask(struct load *l, Mq__RequestHeader *h, const Mq__Command *c)
{
    struct load_answer a = {0};
    bool answered = submit(l, h, c, &a);
    if (a.outcome == MQ__OUTCOME__OUTCOME_APPLIED) {
        printf("applied\n");
    } else {
        Mq__Result *r = mq__result__unpack(NULL, a.result.size, a.result.data);
        printf("%s %s: %s\n", answered ? "refused" : "unknown", status_name(a.status),
               r != NULL && r->text[0] != '\0' ? r->text : a.text);
        mq__result__free_unpacked(r, NULL);
    }
    buffer_deinit(&a.result);
    return answered;
}

static bool ask_both(struct load *l, char *user)
{
    Mq__RequestHeader h = MQ__REQUEST_HEADER__INIT;
    Mq__Command added = MQ__COMMAND__INIT, missing = MQ__COMMAND__INIT;
    Mq__LevelTest level_test = MQ__LEVEL_TEST__INIT;
    Mq__DictTransaction dict = MQ__DICT_TRANSACTION__INIT;
    Mq__DictOp op = MQ__DICT_OP__INIT, *ops = &op;
    Mq__Token session = MQ__TOKEN__INIT;
    char space[] = "prefs", key[] = "no-such-number";
    if (!open_session(l, user, &session)) {
        printf("no session\n");
        return false;
    }
    h.user = user;
    h.session = &session;
    h.sequence = 1;
    added.body_case = MQ__COMMAND__BODY_LEVEL_TEST;
    added.level_test = &level_test;
    bool answered = ask(l, &h, &added);
    op.kind = MQ__DICT_OP__KIND__INCREMENT;
    op.namespace_ = space;
    op.user = user;
    op.key = (ProtobufCBinaryData){strlen(key), (uint8_t *)key};
    op.delta = 1;
    dict.n_ops = 1;
    dict.ops = &ops;
    missing.body_case = MQ__COMMAND__BODY_DICT;
    missing.dict = &dict;
    h.sequence = 2;
    return ask(l, &h, &missing) && answered;
}

int main(int argc, char **argv)
{
    static const struct option options[] = {{"node", 1, NULL, 'n'}, {"ca", 1, NULL, 'a'},
                                            {"cert", 1, NULL, 'c'}, {"key", 1, NULL, 'k'},
                                            {"user", 1, NULL, 'u'}, {NULL, 0, NULL, 0}};
    struct load_options o = {.links = 1, .fixed = true};
    static struct load load;
    struct error e = {0};
    char *user = NULL;
    int c;
    while ((c = getopt_long(argc, argv, "", options, NULL)) != -1) {
        switch (c) {
            case 'n':
                o.nodes = optarg;
                break;
            case 'a':
                o.ca = optarg;
                break;
            case 'c':
                o.certificate = optarg;
                break;
            case 'k':
                o.key = optarg;
                break;
            case 'u':
                user = optarg;
                break;
            default:
                return 2;
        }
    }
    if (o.nodes == NULL || o.ca == NULL || o.certificate == NULL || o.key == NULL || user == NULL ||
        load_init(&load, &o, &e) != OK) {
        fprintf(stderr, "next_level: %s\n", e.text[0] != '\0' ? e.text : "an option is missing");
        return 2;
    }
    bool answered = ask_both(&load, user);
    load_deinit(&load);
    return answered ? 0 : 1;
}
