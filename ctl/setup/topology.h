/* topology.ini: what an operator wants a new cluster to be.
 *
 *     [cluster]
 *     name = mail-prod
 *     install_directory = /etc/mailquorum     ; where a node's files will be installed;
 *                                             ; empty: where they are made
 *     [node bj1]
 *     site = beijing
 *     role = data                             ; data | witness | standby
 *     address = bj1.example.org:7410          ; where the others reach it
 *     listen = [::]:7410                      ; default: the address; with install_directory:
 *                                             ; its port on every address
 *     socket = /run/mailquorum/mailquorumd.sock      ; default: none;
 *                                                    ; with install_directory: this one
 *     data_directory = /var/lib/mailquorum           ; default: beside its files;
 *                                                    ; with install_directory: this one
 *     [shard mail-1]
 *     preference = beijing shanghai           ; sites, the first is home;
 *                                             ; default: the sites that hold data
 *     members = bj1 bj2 sh1 sh2 wit1          ; default: every node
 *     shared_dict = yes                       ; the one shard that holds `shared` entries;
 *                                             ; default: the first
 *     [directory]
 *     preference = beijing shanghai
 *     [host mx1]                              ; a mail host; default: one a data site, mail-SITE
 *     site = beijing
 *     store = beijing                         ; hosts with the same mail have the same store;
 *                                             ; default, for the only one of a site: the site
 *     dovecot = mx1.example.org@192.0.2.5     ; for routing: the name in the certificate of its
 *                                             ; Dovecot, and its IPv4 address
 *     spare = yes                             ; no user is at home here, even if the host has mail
 *
 * A node and a mail host with the same name are one machine.
 *
 * A table drives the parser. A pure check then looks at the topology as a whole. It refuses two
 * voters, an even number of voters without a witness, and an address or name used twice. It also
 * refuses a member that is not a node, and an unknown site. It warns about a topology that is
 * allowed but survives fewer failures than an operator would expect. */
#ifndef MQ_CTL_SETUP_TOPOLOGY_H
#define MQ_CTL_SETUP_TOPOLOGY_H

#include "base/buffer.h"
#include "base/identity.h"
#include "base/settings.h"

#define TOPOLOGY_WARNINGS_MAX      16
#define TOPOLOGY_HOSTS_MAX         256
#define TOPOLOGY_INSTALL_DIRECTORY "/etc/mailquorum"
#define TOPOLOGY_DATA_DIRECTORY    "/var/lib/mailquorum" /* as the service units have them */
#define TOPOLOGY_SOCKET            "/run/mailquorum/mailquorumd.sock"

struct topology_node {
    char name[NAME_MAX_BYTES + 1];
    char site[NAME_MAX_BYTES + 1];
    int role; /* enum node_role */
    char address[SETTING_ITEM_MAX];
    char listen[128];
    char socket[108];
    char data_directory[512];
};

struct topology_shard {
    char name[NAME_MAX_BYTES + 1];
    struct setting_list preference;
    struct setting_list members;
    bool shared_dict;
};

struct topology_host {
    char name[NAME_MAX_BYTES + 1];
    char site[NAME_MAX_BYTES + 1];
    char store[NAME_MAX_BYTES + 1];
    char dovecot[SETTING_ITEM_MAX]; /* NAME@ADDRESS; empty: the host does not route */
    bool spare;
};

struct topology {
    char cluster_name[NAME_MAX_BYTES + 1];
    char install_directory[512];
    struct topology_node nodes[NODES_MAX];
    unsigned nodes_n;
    struct topology_shard shards[SHARDS_MAX]; /* [0] is the directory */
    unsigned shards_n;
    struct topology_host hosts[TOPOLOGY_HOSTS_MAX];
    unsigned hosts_n;
    char warnings[TOPOLOGY_WARNINGS_MAX][256];
    unsigned warnings_n;
};

/* Reads and checks; the topology is large, so it is allocated. Both fail with INVALID, TOO_BIG or
 * NO_MEMORY, and topology_load also when it cannot read the file. */
enum status topology_load(const char *file, struct topology **out_t, struct error *e);
enum status topology_parse(const char *file, struct bytes text, struct topology **out_t,
                           struct error *e);
void topology_free(struct topology *t);
/* Fills in the defaults and the warnings. Fails with INVALID or TOO_BIG. */
enum status topology_check(struct topology *t, struct error *e);
const struct topology_node *topology_find_node(const struct topology *t, const char *name);
/* Lists the sites in the order of the file, and returns their number. */
unsigned topology_sites(const struct topology *t, const char *out_sites[NODES_MAX]);
bool topology_name_valid(const char *name);
/* Some valid names are reserved. */
bool topology_node_name_valid(const char *name);
/* The mail host to whose store this one's mail can be copied: the first of the only store at other
 * sites. NULL: there is none, or there is a choice. */
const struct topology_host *topology_copy_host(const struct topology *t,
                                               const struct topology_host *h);
/* The first shard that prefers the site of the spare's partner (topology_copy_host). NULL: there is
 * none, or the partner is a spare too. */
const struct topology_shard *topology_home_shard(const struct topology *t,
                                                 const struct topology_host *spare);

#endif
