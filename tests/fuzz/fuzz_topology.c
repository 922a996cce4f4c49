/* Fuzzes topology.ini. A file that clusterctl accepts can be turned into a layout record, and
 * every node accepts that record. */
#include "ctl/setup/topology.h"

#include <stdlib.h>
#include <string.h>

#include "base/must.h"
#include "ctl/setup/topology_layout.h"
#include "node/data/layout.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void found(const struct topology *t)
{
    struct random random;
    struct buffer b = {0};
    struct uuid cluster;
    struct error e = {0};
    random_init_seed(&random, 1);
    must(topology_layout(t, &random, 1700000000000, 99, &b, &cluster) == OK);
    Mq__Layout *m = mq__layout__unpack(NULL, b.size, b.data);
    must(m != NULL);
    must(layout_check(m, &e) == OK);
    must(m->n_nodes == t->nodes_n);
    must(m->n_shards == t->shards_n);
    mq__layout__free_unpacked(m, NULL);
    buffer_deinit(&b);
}

/* A mail host copies its mail only to another store at another site. */
static void check_copies(const struct topology *t)
{
    for (const struct topology_host *h = t->hosts; h < t->hosts + t->hosts_n; h++) {
        const struct topology_host *to = topology_copy_host(t, h);
        must(to == NULL || (strcmp(to->site, h->site) != 0 && strcmp(to->store, h->store) != 0));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct topology *t = NULL;
    struct error e = {0};
    const char *sites[NODES_MAX];
    if (topology_parse("t.ini", (struct bytes){data, size}, &t, &e) != OK) {
        must(strncmp(e.text, "t.ini", 5) == 0);
        must(t == NULL);
        return 0;
    }
    must(topology_sites(t, sites) <= t->nodes_n);
    must(t->warnings_n <= TOPOLOGY_WARNINGS_MAX);
    check_copies(t);
    found(t);
    topology_free(t);
    return 0;
}
