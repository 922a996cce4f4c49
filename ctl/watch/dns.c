#include "ctl/watch/dns.h"

#include <arpa/inet.h>
#include <arpa/nameser.h>
#include <netdb.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

/* Without these, libspf2 declares the types of the system again. */
#define HAVE_NS_TYPE 1
#define HAVE_NETDB_H 1
#include <spf2/spf.h>

#include "base/address.h"

#define ADDRESSES_MAX 16u /* of one name */
#define SILENT        "the name server does not answer"

struct dns {
    SPF_server_t *server;
    bool silent;
};

struct addresses {
    unsigned n;
    struct address {
        bool is_v6;
        SPF_dns_rr_data_t data;
        char text[INET6_ADDRSTRLEN];
    } of[ADDRESSES_MAX];
};

struct dns *dns_new(void)
{
    struct dns *d = calloc(1, sizeof(*d));
    if (d != NULL && (d->server = SPF_server_new(SPF_DNS_CACHE, 0)) == NULL) {
        free(d);
        d = NULL;
    }
    return d;
}

void dns_free(struct dns *d)
{
    if (d != NULL) {
        SPF_server_free(d->server);
        free(d);
    }
}

/* Takes rr. NULL: there is no answer. An answer may have no record. */
static SPF_dns_rr_t *answer(struct dns *d, SPF_dns_rr_t *rr)
{
    if (rr == NULL || rr->herrno == TRY_AGAIN || rr->herrno == NO_RECOVERY) {
        d->silent = true;
    }
    if (rr != NULL && d->silent) {
        SPF_dns_rr_free(rr);
    }
    return d->silent ? NULL : rr;
}

static SPF_dns_rr_t *ask(struct dns *d, const char *name, ns_type type)
{
    return d->silent ? NULL : answer(d, SPF_dns_lookup(d->server->resolver, name, type, 1));
}

/* false: there is no answer. */
static bool addresses_of(struct dns *d, const char *name, struct addresses *out)
{
    out->n = 0;
    for (int is_v6 = 0; is_v6 < 2; is_v6++) {
        SPF_dns_rr_t *rr = ask(d, name, is_v6 ? ns_t_aaaa : ns_t_a);
        if (rr == NULL) {
            return false;
        }
        for (int i = 0; i < rr->num_rr && out->n < ADDRESSES_MAX; i++) {
            struct address *a = &out->of[out->n++];
            a->is_v6 = is_v6;
            memcpy(&a->data, rr->rr[i], is_v6 ? sizeof(a->data.aaaa) : sizeof(a->data.a));
            (void)inet_ntop(is_v6 ? AF_INET6 : AF_INET, &a->data, a->text, sizeof(a->text));
        }
        SPF_dns_rr_free(rr);
    }
    return true;
}

/* ---- the names inside the cluster ---- */

static void note_name(struct outcome *o, const char *address)
{
    char host[SETTING_ITEM_MAX], port[8];
    struct addrinfo *found = NULL;
    if (address_split(address, host, sizeof(host), port, sizeof(port))) {
        int code = getaddrinfo(host, port, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &found);
        outcome_note(o, check_that(code == 0), host,
                     code == 0 ? "resolves" : "does not resolve here");
    }
    if (found != NULL) {
        freeaddrinfo(found);
    }
}

void dns_check_names(const struct checkup *f, struct outcome *o)
{
    for (unsigned i = 0; i < f->view->nodes_n; i++) {
        note_name(o, f->view->nodes[i].address);
    }
    for (unsigned i = 0; f->settings != NULL && i < f->settings->copy_to.n; i++) {
        struct copy_target to[COPIES];
        const char *is = strchr(f->settings->copy_to.items[i], '=');
        if (is != NULL && copy_targets_parse(is + 1, to)) {
            note_name(o, to[COPY_PARTNER].address);
            note_name(o, to[COPY_THIRD].address);
        }
    }
}

/* ---- the names on the internet ---- */

/* The settings have checked that each item is SITE=NAME. */
static const char *name_of(const char *item)
{
    return item + strcspn(item, "=") + (strchr(item, '=') != NULL);
}

static bool is_at(const char *item, const char *other)
{
    return strncmp(item, other, strcspn(item, "=") + 1) == 0;
}

static unsigned hosts_n(const struct checkup *f)
{
    return f->settings != NULL ? f->settings->mail_hosts.n : 0;
}

void dns_check_settings(const struct checkup *f, struct outcome *o)
{
    if (f->settings == NULL) {
        return;
    }
    unsigned domains = f->settings->mail_domains.n;
    outcome_note(o, check_that(domains > 0 && hosts_n(f) > 0), "", "%s and %s",
                 COUNT(domains, "domain", "domains"), COUNT(hosts_n(f), "host", "hosts"));
    for (size_t i = 0; hosts_n(f) > 0 && i < f->v->n_feeds; i++) {
        const char *site = f->v->feeds[i]->status->site;
        if (cluster_setting_item(&f->settings->mail_hosts, site)[0] == '\0') {
            outcome_note(o, CHECK_FAILED, site, "is not in mail.hosts");
        }
    }
}

void dns_check_addresses(const struct checkup *f, struct outcome *o)
{
    struct addresses all;
    for (unsigned i = 0; i < hosts_n(f); i++) {
        const char *name = name_of(f->settings->mail_hosts.items[i]);
        if (!addresses_of(f->dns, name, &all)) {
            outcome_note(o, CHECK_FAILED, "", SILENT);
            return;
        }
        outcome_note(o, check_that(all.n > 0), name, "has %s", all.n > 0 ? all.of[0].text : "none");
    }
}

static bool is_same_name(const char *a, const char *b)
{
    size_t n = strlen(a) - (a[0] != '\0' && a[strlen(a) - 1] == '.');
    return strncasecmp(a, b, n) == 0 && (b[n] == '\0' || strcmp(b + n, ".") == 0);
}

/* site: an item of mail.hosts. Any host of that site will do. */
static bool has_mx(const SPF_dns_rr_t *mx, const struct setting_list *hosts, const char *site)
{
    for (unsigned i = 0; i < hosts->n; i++) {
        for (int k = 0; is_at(site, hosts->items[i]) && k < mx->num_rr; k++) {
            if (is_same_name(mx->rr[k]->mx, name_of(hosts->items[i]))) {
                return true;
            }
        }
    }
    return false;
}

void dns_check_mx(const struct checkup *f, struct outcome *o)
{
    for (unsigned i = 0; hosts_n(f) > 0 && i < f->settings->mail_domains.n; i++) {
        const struct setting_list *hosts = &f->settings->mail_hosts;
        const char *domain = f->settings->mail_domains.items[i];
        SPF_dns_rr_t *mx = ask(f->dns, domain, ns_t_mx);
        if (mx == NULL) {
            outcome_note(o, CHECK_UNKNOWN, "", SILENT);
            return;
        }
        for (unsigned k = 0; k < hosts->n; k++) {
            char object[2 * SETTING_ITEM_MAX + 8];
            text_format(object, sizeof(object), "%s at %.*s", domain,
                        (int)strcspn(hosts->items[k], "="), hosts->items[k]);
            bool has = has_mx(mx, hosts, hosts->items[k]);
            outcome_note(o, check_that(has), object, has ? "has an MX" : "has no MX");
        }
        SPF_dns_rr_free(mx);
    }
}

typedef void each_address(const struct checkup *f, const char *name, const struct address *a,
                          struct outcome *o);

static void addresses_each(const struct checkup *f, each_address *each, struct outcome *o)
{
    struct addresses all;
    for (unsigned i = 0; i < hosts_n(f); i++) {
        const char *name = name_of(f->settings->mail_hosts.items[i]);
        if (!addresses_of(f->dns, name, &all) || all.n == 0) {
            outcome_note(o, CHECK_UNKNOWN, name, "has no known address");
        }
        for (unsigned k = 0; k < all.n; k++) {
            each(f, name, &all.of[k], o);
        }
    }
}

static SPF_result_t spf_of(struct dns *d, const char *domain, const char *helo,
                           const struct address *a)
{
    char sender[SETTING_ITEM_MAX + 16];
    SPF_response_t *response = NULL;
    SPF_request_t *request = d->silent ? NULL : SPF_request_new(d->server);
    if (request == NULL) {
        return SPF_RESULT_TEMPERROR;
    }
    text_format(sender, sizeof(sender), "postmaster@%s", domain);
    (void)(a->is_v6 ? SPF_request_set_ipv6(request, a->data.aaaa)
                    : SPF_request_set_ipv4(request, a->data.a));
    (void)SPF_request_set_helo_dom(request, helo);
    (void)SPF_request_set_env_from(request, sender);
    /* libspf2 lets a loopback address pass without a look at the record. */
    if (!SPF_request_is_loopback(request)) {
        (void)SPF_request_query_mailfrom(request, &response);
    }
    SPF_result_t result = response != NULL ? SPF_response_result(response) : SPF_RESULT_NONE;
    if (response != NULL) {
        SPF_response_free(response);
    }
    SPF_request_free(request);
    return result;
}

static void note_spf(const struct checkup *f, const char *name, const struct address *a,
                     struct outcome *o)
{
    for (unsigned i = 0; i < f->settings->mail_domains.n; i++) {
        char object[SETTING_ITEM_MAX + INET6_ADDRSTRLEN + 8];
        const char *domain = f->settings->mail_domains.items[i];
        SPF_result_t result = spf_of(f->dns, domain, name, a);
        text_format(object, sizeof(object), "%s from %s", domain, a->text);
        outcome_note(
            o,
            result == SPF_RESULT_TEMPERROR ? CHECK_UNKNOWN : check_that(result == SPF_RESULT_PASS),
            object, "is %s", SPF_strresult(result));
    }
}

void dns_check_spf(const struct checkup *f, struct outcome *o)
{
    addresses_each(f, note_spf, o);
}

/* Large providers refuse mail unless the name of the address leads back to it. */
static void note_ptr(const struct checkup *f, const char *name, const struct address *a,
                     struct outcome *o)
{
    struct dns *d = f->dns;
    struct addresses back;
    bool confirmed = false;
    SPF_dns_rr_t *ptr =
        d->silent
            ? NULL
            : answer(d, a->is_v6 ? SPF_dns_rlookup6(d->server->resolver, a->data.aaaa, ns_t_ptr, 1)
                                 : SPF_dns_rlookup(d->server->resolver, a->data.a, ns_t_ptr, 1));
    (void)name;
    if (ptr == NULL) {
        outcome_note(o, CHECK_UNKNOWN, a->text, "gets no answer");
        return;
    }
    for (int i = 0; i < ptr->num_rr && addresses_of(d, ptr->rr[i]->ptr, &back); i++) {
        for (unsigned k = 0; k < back.n; k++) {
            confirmed |= strcmp(back.of[k].text, a->text) == 0;
        }
    }
    outcome_note(o, check_that(confirmed), a->text, "is called %s%s",
                 ptr->num_rr > 0 ? ptr->rr[0]->ptr : "nothing",
                 confirmed || ptr->num_rr == 0 ? "" : ", which has other addresses");
    SPF_dns_rr_free(ptr);
}

void dns_check_ptr(const struct checkup *f, struct outcome *o)
{
    addresses_each(f, note_ptr, o);
}
