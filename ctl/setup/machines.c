#include "ctl/setup/machines.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <netdb.h>
#include <string.h>
#include <unistd.h>

#include "base/address.h"
#include "ctl/setup/topology.h"

#define NODE_PORT   7410u
#define HOSTS       2u
#define ANSWER_SIZE 256
#define USAGE                                                                            \
    "usage: clusterctl init --host [SITE=]NAME[@ADDRESS] --host ... --witness NAME, or " \
    "clusterctl init --from topology.ini. At a terminal clusterctl init asks"

struct machine {
    char name[ANSWER_SIZE];    /* in DNS. A mail host has it in the certificate of its Dovecot */
    char address[ANSWER_SIZE]; /* IPv4, of a mail host */
    char site[ANSWER_SIZE];
    char label[ANSWER_SIZE]; /* its name in the cluster */
    bool spare;
};

/* Debian gives the machine's own name the address 127.0.1.1, which no other machine can dial. */
static void look_up(struct machine *m)
{
    struct addrinfo *all = NULL, wish = {.ai_family = AF_INET, .ai_socktype = SOCK_STREAM};
    if (getaddrinfo(m->name, NULL, &wish, &all) != 0) {
        return;
    }
    for (const struct addrinfo *a = all; a != NULL && m->address[0] == '\0'; a = a->ai_next) {
        struct sockaddr_in at;
        memcpy(&at, a->ai_addr, sizeof(at));
        if (ntohl(at.sin_addr.s_addr) >> IN_CLASSA_NSHIFT != IN_LOOPBACKNET) {
            (void)inet_ntop(AF_INET, &at.sin_addr, m->address, sizeof(m->address));
        }
    }
    freeaddrinfo(all);
}

static bool is_ip_address(const char *text, int family)
{
    struct in6_addr any;
    return inet_pton(family, text, &any) == 1;
}

/* The first label of the name, if the cluster can use it. */
static void choose_label(struct machine *m, const char *otherwise)
{
    text_format(m->label, sizeof(m->label), "%.*s", (int)strcspn(m->name, "."), m->name);
    for (char *at = m->label; *at != '\0'; at++) {
        *at = (char)tolower((unsigned char)*at);
    }
    if (!topology_node_name_valid(m->label) || is_ip_address(m->name, AF_INET)) {
        text_format(m->label, sizeof(m->label), "%s", otherwise);
    }
}

/* ---- from a person, or from the flags ---- */

/* An empty answer keeps the proposal in `value`. */
static void ask(struct ctl *c, const char *question, char value[ANSWER_SIZE])
{
    char line[ANSWER_SIZE], answer[ANSWER_SIZE];
    do {
        fprintf(c->err, value[0] != '\0' ? "  %s [%s]: " : "  %s: ", question, value);
        if (fgets(line, sizeof(line), stdin) != NULL && sscanf(line, "%255s", answer) == 1) {
            memcpy(value, answer, ANSWER_SIZE);
        }
    } while (value[0] == '\0' && !feof(stdin) && !ferror(stdin));
}

static void ask_for_all(struct ctl *c, struct machine m[HOSTS + 1])
{
    for (unsigned i = 0; i < HOSTS; i++) {
        fprintf(
            c->err, "%s\n",
            i == 0 ? "The first mail host, which serves your users now" : "The second mail host");
        ask(c, "Its name, as in the TLS certificate of its Dovecot", m[i].name);
        look_up(&m[i]);
        ask(c, "Its own IPv4 address, at which the two other machines reach it", m[i].address);
        text_format(m[i].site, sizeof(m[i].site), "site%u", i + 1);
        ask(c, "A name for its data centre, which you cannot change later", m[i].site);
    }
    char own[ANSWER_SIZE] = "";
    while (strcmp(own, "yes") != 0 && strcmp(own, "no") != 0 && !feof(stdin) && !ferror(stdin)) {
        own[0] = '\0';
        ask(c, "Does it have users whose mail the first host lacks? (yes or no)", own);
    }
    m[1].spare = strcmp(own, "no") == 0;
    fprintf(c->err, "The witness, a small machine at a third place\n");
    ask(c, "Its name or address", m[HOSTS].name);
}

static void take_host(const char *text, unsigned number, struct machine *m)
{
    const char *equals = strchr(text, '='), *name = equals != NULL ? equals + 1 : text;
    int size = (int)strcspn(name, "@");
    text_format(m->name, sizeof(m->name), "%.*s", size, name);
    if (equals != NULL) {
        text_format(m->site, sizeof(m->site), "%.*s", (int)(equals - text), text);
    } else {
        text_format(m->site, sizeof(m->site), "site%u", number);
    }
    if (name[size] == '@') {
        text_format(m->address, sizeof(m->address), "%s", name + size + 1);
    } else {
        look_up(m);
    }
}

/* ---- the topology ---- */

static enum status check(struct ctl *c, const struct machine m[HOSTS + 1], const char *cluster)
{
    const char *witness = m[HOSTS].name;
    for (const struct machine *h = m; h < m + HOSTS; h++) {
        if (!address_is_host_name(h->name) || is_ip_address(h->name, AF_INET)) {
            return ctl_usage(c,
                             "\"%s\" is no name of a mail host. Give the name that stands in the "
                             "certificate of its Dovecot, such as mx1.example.org",
                             h->name);
        }
        if (!is_ip_address(h->address, AF_INET)) {
            return ctl_usage(c, "%s needs an IPv4 address: --host %s@ADDRESS", h->name, h->name);
        }
        if (!topology_name_valid(h->site) || strcmp(h->site, "witness") == 0) {
            return ctl_usage(c, "\"%s\" is no name for a data centre. Use a-z, 0-9 and -", h->site);
        }
    }
    if (!address_is_host_name(witness) && !is_ip_address(witness, AF_INET6)) {
        return ctl_usage(c, "\"%s\" is no name or address of a witness", witness);
    }
    if (strcmp(m[0].site, m[1].site) == 0 || strcmp(m[0].address, m[1].address) == 0) {
        return ctl_usage(c, "each mail host needs a data centre and an address of its own");
    }
    for (const struct machine *h = m; h < m + HOSTS; h++) {
        if (strcasecmp(witness, h->name) == 0 || strcmp(witness, h->address) == 0) {
            return ctl_usage(c, "the witness must be a third machine, and not %s", h->name);
        }
    }
    return topology_name_valid(cluster) ? OK : ctl_usage(c, "--name: use a-z, 0-9 and -");
}

static void choose_labels(struct machine m[HOSTS + 1])
{
    choose_label(&m[0], "mx1");
    choose_label(&m[1], "mx2");
    choose_label(&m[HOSTS], "witness");
    if (strcmp(m[0].label, m[1].label) == 0 || strcmp(m[0].label, m[HOSTS].label) == 0 ||
        strcmp(m[1].label, m[HOSTS].label) == 0) {
        text_format(m[0].label, sizeof(m->label), "mx1");
        text_format(m[1].label, sizeof(m->label), "mx2");
        text_format(m[HOSTS].label, sizeof(m->label), "witness");
    }
}

static void describe(const struct machine m[HOSTS + 1], const char *cluster, struct sentence *s)
{
    const struct machine *w = &m[HOSTS];
    bool brackets = is_ip_address(w->name, AF_INET6);
    sentence_add(s, "; Made by clusterctl init.\n[cluster]\nname = %s\ninstall_directory = %s\n",
                 cluster, TOPOLOGY_INSTALL_DIRECTORY);
    for (unsigned i = 0; i < HOSTS; i++) {
        const struct machine *h = &m[i];
        sentence_add(s, "\n[node %s]\nsite = %s\naddress = %s:%u\n", h->label, h->site, h->address,
                     NODE_PORT);
        sentence_add(s, "\n[host %s]\nsite = %s\ndovecot = %s@%s\n", h->label, h->site, h->name,
                     h->address);
        sentence_add(s, "%s", h->spare ? "spare = yes\n" : "");
        sentence_add(s, "\n[shard mail-%s]\npreference = %s %s\n%s", h->site, h->site,
                     m[1 - i].site, i == 0 ? "shared_dict = yes\n" : "");
    }
    sentence_add(s, "\n[node %s]\nsite = witness\nrole = witness\naddress = %s%s%s:%u\n", w->label,
                 brackets ? "[" : "", w->name, brackets ? "]" : "", NODE_PORT);
}

enum status machines_topology(struct ctl *c, char out_text[MACHINES_TOPOLOGY_SIZE])
{
    const struct options *o = &c->arguments.options;
    const char *cluster = o->name != NULL ? o->name : MACHINES_CLUSTER_NAME;
    struct machine m[HOSTS + 1] = {0};
    struct sentence text;
    if (o->hosts.n == HOSTS && o->witness != NULL) {
        take_host(o->hosts.items[0], 1, &m[0]);
        take_host(o->hosts.items[1], 2, &m[1]);
        m[1].spare = o->spare;
        text_format(m[HOSTS].name, sizeof(m->name), "%s", o->witness);
    } else if (o->hosts.n == 0 && o->witness == NULL && !o->spare && ctl_at_terminal(c)) {
        ask_for_all(c, m);
    } else {
        return ctl_usage(c, USAGE);
    }
    if (check(c, m, cluster) != OK) {
        return c->error.status;
    }
    choose_labels(m);
    sentence_init(&text, out_text, MACHINES_TOPOLOGY_SIZE);
    describe(m, cluster, &text);
    return OK;
}
