/* Sends every request of docs/security.md to a real cluster, with real certificates. The cluster
 * must answer DENIED exactly where the document says no.
 *
 *   rights_matrix NODES CA CERTIFICATES DOCUMENT
 *
 * CERTIFICATES has mx1, viewer, operator and admin (.crt, .key). The user anna is assigned. The
 * program prints a line for each certificate: its name, how many requests it sent, and how many
 * were denied. */
#include "tests/lib/rights_table.h"

#include "tests/lib/load_client.h"

#define DEADLINE_MS 20000u

static const char *const certificates[RIGHTS_COLUMNS] = {"mx1", "mx1", "viewer", "operator",
                                                         "admin"};
static struct load loads[RIGHTS_COLUMNS];
static unsigned sent[RIGHTS_COLUMNS], denied[RIGHTS_COLUMNS], wrong;

static enum status ask(enum rights_column column, Mq__Op op, const void *message)
{
    Mq__RequestHeader h = MQ__REQUEST_HEADER__INIT;
    struct load_answer a = {0};
    struct buffer payload = {0};
    h.op = op;
    h.shard = 1;
    CHECK_OK(load_pack(message, &payload));
    load_call(&loads[column], 0, &h, (struct bytes){payload.data, payload.size}, DEADLINE_MS, &a);
    buffer_deinit(&payload);
    buffer_deinit(&a.result);
    return a.status;
}

static void judge(const struct rights_row *row, enum rights_column column, enum status s)
{
    if (s == STATUS_VERSION) {
        return; /* level_test, which only the next release has */
    }
    sent[column]++;
    denied[column] += s == STATUS_DENIED;
    if (row->may[column] != (s != STATUS_DENIED)) {
        wrong++;
        printf("%s, %s, by %s: the document says %s, the cluster %s\n", row->section, row->request,
               certificates[column], row->may[column] ? "yes" : "no", status_name(s));
    }
}

static void try_one(void *arg, struct rights_row *row, enum rights_column column,
                    const void *message)
{
    const Mq__Op *op = arg;
    judge(row, column, ask(column, *op, message));
}

static void try_feeds(void)
{
    for (int i = 0; i < RIGHTS_COLUMNS; i++) {
        bool own = i != RIGHTS_HOST_OTHER;
        enum rights_column column = (enum rights_column)i;
        Mq__Touch touch = MQ__TOUCH__INIT;
        Mq__Subscribe subscribe = MQ__SUBSCRIBE__INIT;
        Mq__FeedStatus status = MQ__FEED_STATUS__INIT;
        touch.user = (char *)"anna";
        subscribe.host = status.host = (char *)(uintptr_t)rights_name("host", "", own);
        subscribe.store = status.store = (char *)(uintptr_t)rights_name("store", "", own);
        status.site = (char *)(uintptr_t)rights_name("site", "", own);
        judge(rights_row_find("Hints", "touch"), column, ask(column, MQ__OP__OP_TOUCH, &touch));
        judge(rights_row_find("Hints", "subscribe"), column,
              ask(column, MQ__OP__OP_SUBSCRIBE, &subscribe));
        judge(rights_row_find("Hints", "feed_status"), column,
              ask(column, MQ__OP__OP_FEED_STATUS, &status));
    }
}

int main(int argc, char **argv)
{
    static Mq__Op submit = MQ__OP__OP_SUBMIT, query = MQ__OP__OP_QUERY, admin = MQ__OP__OP_ADMIN;
    char paths[2][4096];
    struct error e = {0};
    if (argc != 5) {
        fprintf(stderr, "usage: rights_matrix NODES CA CERTIFICATES DOCUMENT\n");
        return 2;
    }
    rights_table_read(argv[4]);
    for (int i = 0; i < RIGHTS_COLUMNS; i++) {
        snprintf(paths[0], sizeof(paths[0]), "%s/%s.crt", argv[3], certificates[i]);
        snprintf(paths[1], sizeof(paths[1]), "%s/%s.key", argv[3], certificates[i]);
        struct load_options o = {
            .nodes = argv[1], .ca = argv[2], .certificate = paths[0], .key = paths[1], .links = 1};
        if (load_init(&loads[i], &o, &e) != OK) {
            fprintf(stderr, "%s\n", e.text);
            return 2;
        }
    }
    rights_table_each("Commands", &mq__command__descriptor, try_one, &submit);
    rights_table_each("Queries", &mq__query__descriptor, try_one, &query);
    rights_table_each("Requests", &mq__admin__descriptor, try_one, &admin);
    try_feeds();
    for (int i = 0; i < RIGHTS_COLUMNS; i++) {
        printf("%s%s: %u requests, %u denied\n", certificates[i],
               i == RIGHTS_HOST_OTHER ? ", of another host's objects" : "", sent[i], denied[i]);
        load_deinit(&loads[i]);
    }
    return wrong == 0 ? 0 : 1;
}
