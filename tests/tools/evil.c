/* Reports mail, a queue and a feed's problems whose names are those of evil-names.txt: as a hostile
 * mail user, sender and mail host would.
 *
 *   evil ADDRESS CA CERT KEY HOST
 *
 * User `anna` has each name as a mailbox, the queue of HOST as a sender, a recipient and a reply,
 * and HOST's feed in its problems. Prints how many the cluster took; it refuses some by itself. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/words.h"
#include "tests/lib/evil_names.h"
#include "tests/lib/load_client.h"

#define NAMES_MAX 64u
#define STORE     "evil-store"

static struct load load;
static char names[NAMES_MAX][512];
static unsigned names_n;
static char queue[128];

static void keep(const char *name)
{
    CHECK(names_n < NAMES_MAX);
    snprintf(names[names_n++], sizeof(names[0]), "%s", name);
}

static enum status submit(char *user, const Mq__Command *command, Mq__Result **out_result)
{
    Mq__RequestHeader header = MQ__REQUEST_HEADER__INIT;
    struct buffer payload = {0};
    struct load_answer a = {0};
    header.op = MQ__OP__OP_SUBMIT;
    header.user = user;
    CHECK_OK(load_pack(&command->base, &payload));
    load_call(&load, 0, &header, (struct bytes){payload.data, payload.size}, 10000, &a);
    if (out_result != NULL) {
        *out_result = mq__result__unpack(NULL, a.result.size, a.result.data);
    }
    if (a.outcome != MQ__OUTCOME__OUTCOME_APPLIED) {
        printf("refused: %s: %s\n", status_name(a.status), a.text);
    }
    buffer_deinit(&payload);
    buffer_deinit(&a.result);
    return a.outcome == MQ__OUTCOME__OUTCOME_APPLIED ? OK : a.status;
}

/* site: empty for a queue, whose place the certificate tells. */
static Mq__Token lease(char *user, char *store, char *site)
{
    Mq__Command c = MQ__COMMAND__INIT;
    Mq__LeaseAcquire acquire = MQ__LEASE_ACQUIRE__INIT;
    Mq__Token token = MQ__TOKEN__INIT;
    Mq__Result *r = NULL;
    char holder[] = "evil";
    c.body_case = MQ__COMMAND__BODY_LEASE_ACQUIRE;
    c.lease_acquire = &acquire;
    acquire.user = user;
    acquire.store = store;
    acquire.holder = holder;
    acquire.site = site;
    acquire.ttl_ms = 60000;
    CHECK_OK(submit(user, &c, &r));
    CHECK(r != NULL && r->body_case == MQ__RESULT__BODY_LEASE);
    token.epoch = r->lease->token->epoch;
    token.position = r->lease->token->position;
    mq__result__free_unpacked(r, NULL);
    return token;
}

static unsigned mailboxes(void)
{
    char user[] = "anna", store[] = STORE, site[] = "beijing";
    Mq__Token token = lease(user, store, site);
    unsigned taken = 0;
    for (unsigned i = 0; i < names_n; i++) {
        Mq__Command c = MQ__COMMAND__INIT;
        Mq__Report r = MQ__REPORT__INIT;
        uint8_t guid[16] = {(uint8_t)(i + 1)};
        c.body_case = MQ__COMMAND__BODY_REPORT;
        c.report = &r;
        r.user = user;
        r.store = store;
        r.lease = &token;
        r.mailbox = (ProtobufCBinaryData){sizeof(guid), guid};
        r.name = names[i];
        r.uidvalidity = r.uidnext = r.first_uid = 1;
        r.highestmodseq = r.to_modseq = 1;
        r.last_uid = UINT32_MAX;
        r.last = true;
        taken += submit(user, &c, NULL) == OK;
    }
    return taken;
}

static unsigned mails(void)
{
    char instance[] = "postfix", site[] = "beijing", none[] = "";
    Mq__Token token = lease(queue, instance, none);
    unsigned taken = 0;
    uint64_t after_ms = 0;
    for (unsigned i = 0; i < names_n;
         i++) { /* a sweep each, so that one that is refused takes no other with it */
        char id[16];
        Mq__Command c = MQ__COMMAND__INIT;
        Mq__QueueReport r = MQ__QUEUE_REPORT__INIT;
        Mq__QueueItem item = MQ__QUEUE_ITEM__INIT, *items[] = {&item};
        Mq__QueueRecipient to = MQ__QUEUE_RECIPIENT__INIT, *recipients[] = {&to};
        snprintf(id, sizeof(id), "E%u", i);
        to.address = to.reply = names[i];
        item.id = id;
        item.arrival = 1700000000;
        item.state = MQ__QUEUE_ITEM__STATE__DEFERRED;
        item.sender = names[i];
        item.recipients = recipients;
        item.n_recipients = 1;
        c.body_case = MQ__COMMAND__BODY_QUEUE_REPORT;
        c.queue_report = &r;
        r.user = queue;
        r.instance = instance;
        r.site = site;
        r.lease = &token;
        r.sweep_ms = 1700000100000 + i;
        r.after_ms = after_ms;
        r.items = items;
        r.n_items = 1;
        r.complete = r.last = true;
        if (submit(queue, &c, NULL) == OK) {
            after_ms = r.sweep_ms;
            taken++;
        }
    }
    return taken;
}

/* Of each kind a problem, and one that nobody knows. */
static enum status problems(char *host)
{
    char store[] = STORE, site[] = "beijing", version[] = "0.1.0";
    Mq__FeedProblem rows[16], *list[16];
    char *parameters[16][2];
    uint64_t numbers[] = {1, 2, 3};
    Mq__FeedStatus s = MQ__FEED_STATUS__INIT;
    Mq__RequestHeader header = MQ__REQUEST_HEADER__INIT;
    struct buffer payload = {0};
    struct load_answer a = {0};
    for (unsigned i = 0; i < 16; i++) {
        mq__feed_problem__init(&rows[i]);
        list[i] = &rows[i];
        rows[i].kind = i < 15 ? i + 1 : 4711;
        rows[i].object = parameters[i][0] = names[(2 * i) % names_n];
        parameters[i][1] = names[(2 * i + 1) % names_n];
        rows[i].names = parameters[i];
        rows[i].n_names = 2;
        rows[i].numbers = numbers;
        rows[i].n_numbers = 3;
        rows[i].since_ms = 1700000000000;
    }
    s.host = host;
    s.site = site;
    s.store = store;
    s.version = version;
    s.problems = list;
    s.n_problems = 16;
    header.op = MQ__OP__OP_FEED_STATUS;
    CHECK_OK(load_pack(&s.base, &payload));
    load_call(&load, 0, &header, (struct bytes){payload.data, payload.size}, 10000, &a);
    if (a.outcome != MQ__OUTCOME__OUTCOME_APPLIED) {
        printf("refused: %s: %s\n", status_name(a.status), a.text);
    }
    buffer_deinit(&payload);
    buffer_deinit(&a.result);
    return a.outcome == MQ__OUTCOME__OUTCOME_APPLIED ? OK : STATUS_DENIED;
}

int main(int argc, char **argv)
{
    struct error e = {0};
    CHECK(argc == 6);
    struct load_options options = {argv[1], argv[2], argv[3], argv[4], 1, false};
    snprintf(queue, sizeof(queue), "queue/%s", argv[5]);
    evil_names_each(keep);
    CHECK_OK(load_init(&load, &options, &e));
    CHECK(load_wait(&load, 20000));
    unsigned boxes = mailboxes(), items = mails();
    enum status s = problems(argv[5]);
    printf("names=%u mailboxes=%u mails=%u problems=%s\n", names_n, boxes, items, status_name(s));
    load_deinit(&load);
    return boxes > 0 && items > 0 && s == OK ? 0 : 1;
}
