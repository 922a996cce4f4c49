/* Fills the record as the feeds of two mail stores would, without any Dovecot.
 *
 *   fill_record NODE CA CERTIFICATE KEY USERS FOLDERS
 *
 * The users u0, u1 and so on must have shards that prefer Beijing. The stores beijing and shanghai
 * report one message in each folder. The last digit of a user's number says what happens in the
 * first folder:
 *
 *   0  shanghai lacks the message
 *   1  beijing loses it by accident, so the deletion is held
 *   2  the user deletes it in beijing */
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "tests/lib/check.h"
#include "tests/lib/load_client.h"

#define BATCH 2000u /* users with one request under way each */

enum step { LEASES, REPORTS, LOSES };

static struct user {
    struct client_request request;
    unsigned number;
    bool waits, applied;
    Mq__Token lease;
} users[BATCH];
static struct load load;
static time_t began;

static void on_done(struct client_request *r)
{
    struct user *u = r->arg;
    u->waits = false;
    u->applied = r->outcome == MQ__OUTCOME__OUTCOME_APPLIED;
    Mq__Result *result = mq__result__unpack(NULL, r->result.size, r->result.data);
    if (u->applied && result != NULL && result->body_case == MQ__RESULT__BODY_LEASE) {
        u->lease = *result->lease->token;
    }
    if (!u->applied && result != NULL && result->refusal != 0) {
        fprintf(stderr, "fill_record: u%u: %s\n", u->number, result->text);
        exit(1);
    }
    mq__result__free_unpacked(result, NULL);
}

static void submit(struct user *u, enum step step, char *store, unsigned folder)
{
    char name[20], folder_name[20];
    uint8_t guid[16] = {1, (uint8_t)folder};
    Mq__Command c = MQ__COMMAND__INIT;
    Mq__LeaseAcquire lease = MQ__LEASE_ACQUIRE__INIT;
    Mq__Report report = MQ__REPORT__INIT;
    Mq__Message message = MQ__MESSAGE__INIT, *messages = &message;
    struct buffer packed = {0};
    snprintf(name, sizeof(name), "u%u", u->number);
    snprintf(folder_name, sizeof(folder_name), "folder%u", folder);
    put_le32(guid + 4, u->number);
    lease.user = report.user = name;
    lease.store = lease.site = report.store = store;
    lease.holder = (char *)"fill/secret";
    lease.ttl_ms = 600000;
    report.lease = &u->lease;
    report.mailbox = message.guid = (ProtobufCBinaryData){sizeof(guid), guid};
    report.name = folder_name;
    report.uidvalidity = report.first_uid = message.uid = 1;
    report.uidnext = 2;
    report.last_uid = UINT32_MAX;
    report.highestmodseq = report.to_modseq = step == LOSES ? 3 : 2;
    report.last = true;
    report.hold = step == LOSES && u->number % 10 == 1;
    report.messages = &messages;
    report.n_messages = step == REPORTS && (store[0] == 'b' || folder > 0 || u->number % 10 != 0);
    message.modseq = 2;
    message.size = 3000;
    message.internal_date = began; /* the loss of much old mail would hold all deletions */
    if (step == LEASES) {
        c.body_case = MQ__COMMAND__BODY_LEASE_ACQUIRE;
        c.lease_acquire = &lease;
    } else {
        c.body_case = MQ__COMMAND__BODY_REPORT;
        c.report = &report;
    }
    CHECK_OK(load_pack(&c.base, &packed));
    u->request = (struct client_request){.header = MQ__REQUEST_HEADER__INIT,
                                         .payload = {packed.data, packed.size},
                                         .deadline_ms = 60000,
                                         .done = on_done,
                                         .arg = u};
    u->request.header.op = MQ__OP__OP_SUBMIT;
    u->request.header.user = name;
    u->waits = load_submit(&load, 0, &u->request) == OK;
    buffer_deinit(&packed);
}

/* Repeats each command until it is applied, because an election may come between. */
static void for_all(unsigned n, enum step step, const char *store, unsigned folder)
{
    for (unsigned i = 0; i < n; i++) {
        users[i].applied = step == LOSES && users[i].number % 10 != 1 && users[i].number % 10 != 2;
    }
    for (unsigned left = n; left > 0;) {
        left = 0;
        for (unsigned i = 0; i < n; i++) {
            if (!users[i].applied && !users[i].waits && load_ready(&load, 0)) {
                submit(&users[i], step, (char *)(uintptr_t)store, folder);
            }
            left += !users[i].applied;
        }
        load_turn(&load, left > 0 ? 100 : 0);
    }
}

static void report_all(unsigned n, const char *store, unsigned folders)
{
    for_all(n, LEASES, store, 0);
    for (unsigned folder = 0; folder < folders; folder++) {
        for_all(n, REPORTS, store, folder);
    }
}

int main(int argc, char **argv)
{
    struct error e = {0};
    if (argc != 7) {
        fprintf(stderr, "usage: fill_record NODE CA CERTIFICATE KEY USERS FOLDERS\n");
        return 2;
    }
    struct load_options o = {
        .nodes = argv[1], .ca = argv[2], .certificate = argv[3], .key = argv[4], .links = 1};
    unsigned all = (unsigned)strtoul(argv[5], NULL, 10);
    unsigned folders = (unsigned)strtoul(argv[6], NULL, 10);
    began = time(NULL);
    CHECK_OK(load_init(&load, &o, &e));
    for (unsigned first = 0; first < all; first += BATCH) {
        unsigned n = all - first < BATCH ? all - first : BATCH;
        for (unsigned i = 0; i < n; i++) {
            users[i].number = first + i;
        }
        report_all(n, "shanghai", folders);
        report_all(n, "beijing", folders);
        for_all(n, LOSES, "beijing", 0);
    }
    load_deinit(&load);
    return 0;
}
