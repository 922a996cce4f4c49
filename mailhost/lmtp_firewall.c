#include "mailhost/lmtp_firewall.h"

#include <pwd.h>
#include <stdio.h>
#include <string.h>

#include "base/sentence.h"
#include "base/spawn.h"
#include "mailhost/base/postconf.h"
#include "mailhost/helper/map.h"

#define NFT        "/usr/sbin/nft"
#define TABLE      "table ip mailquorum"
#define NO_TABLE   "add " TABLE "; delete " TABLE "\n" /* nft deletes only a table that exists */
#define FEED_USER  "mailfeed"                          /* as mailfeed.service has it */
#define RULES_SIZE 4096u

/* A repeated SYN has the sequence number of the first one. `young` outlasts SILENCE_MS. */
#define SYN_SET "typeof tcp sequence; flags dynamic; size 65535;"
#define DIAL_CHAIN                                                                         \
    "set dialled { " SYN_SET                                                               \
    " timeout 1m; }\n"                                                                     \
    "set young { " SYN_SET                                                                 \
    " timeout 4500ms; }\n"                                                                 \
    "chain dial {\n"                                                                       \
    "tcp sequence != @dialled add @young { tcp sequence } add @dialled { tcp sequence }\n" \
    "tcp sequence @dialled tcp sequence != @young reject with tcp reset\n}\n"

static bool run_nft(const char *rules, const atomic_bool *quietly)
{
    struct buffer said = {0};
    bool done = postconf_run(NFT, NULL, WORDS(rules), quietly, &said);
    buffer_deinit(&said);
    return done;
}

static bool add_account(struct sentence *uids, const char *name)
{
    const struct passwd *account = getpwnam(name);
    if (account != NULL) {
        sentence_add(uids, ", %u", account->pw_uid);
    }
    return account != NULL;
}

static bool add_postfix(struct sentence *uids, const struct feed_config *c)
{
    struct buffer b = {0};
    bool known = postconf_run(c->postconf, postconf_first(c), WORDS("-xh", "mail_owner"),
                              &postconf_quietly, &b) &&
                 add_account(uids, strsep(&(char *){(char *)b.data}, "\n"));
    buffer_deinit(&b);
    return known;
}

/* Returns NULL, or why the senders of this host are not known. */
static const char *add_senders(struct sentence *uids, const struct feed_config *c)
{
    bool names_one = false;
    (void)add_account(uids, c->user[0] != '\0' ? c->user : FEED_USER);
    for (unsigned i = 0; i < c->lmtp_clients.n; i++) {
        const char *name = c->lmtp_clients.items[i];
        if (feed_config_is_address(name)) {
            continue;
        }
        if (add_account(uids, name)) {
            names_one = true;
        } else {
            printf("[routing] lmtp_clients: this host has no account '%s'. Correct the name.\n",
                   name);
        }
    }
    return c->route_nat                          ? "the mail servers run in containers"
           : c->postfix && !add_postfix(uids, c) ? "postconf does not name Postfix's account"
           : !c->postfix && !names_one
               ? "[routing] lmtp_clients does not name the account of your mail server"
               : NULL;
}

/* After a check of the quota, LMTP passes mail on as the owner of that mailbox. */
static const char *add_proxy(struct sentence *uids, const struct route_settings *dovecot)
{
    const char *user = dovecot->lmtp_user;
    if (user[0] != '\0' && strcmp(user, "root") != 0) {
        return add_account(uids, user) ? NULL : "the user of Dovecot's service lmtp is no account";
    }
    return dovecot->checks_quota ? "Dovecot has lmtp_rcpt_check_quota" : NULL;
}

/* A listener of the administrator keeps its clients, as in the map. */
void lmtp_firewall_set(const struct feed_config *c, const struct route_settings *dovecot)
{
    char rules[RULES_SIZE], uid_list[RULES_SIZE];
    struct sentence s, uids;
    sentence_init(&s, rules, sizeof(rules));
    sentence_init(&uids, uid_list, sizeof(uid_list));
    const char *no_senders = add_senders(&uids, c), *no_proxy = add_proxy(&uids, dovecot);
    sentence_add(&s, NO_TABLE TABLE " {\n" DIAL_CHAIN);
    sentence_add(&s, "chain lmtp {\ntype filter hook output priority 0\n");
    for (const struct route_host *h = c->routes; h < c->routes + c->routes_n; h++) {
        bool is_left_out =
            strcmp(h->store, c->store) == 0
                ? c->lmtp_clients.n == 0 && route_settings_listens(dovecot, h->address)
                : no_proxy != NULL;
        if (no_senders == NULL && !is_left_out) {
            sentence_add(&s,
                         "ip daddr %s tcp dport %u tcp flags syn meta skuid != { 0%s } "
                         "reject with tcp reset\n",
                         h->address, MAP_LMTP_PORT, uid_list);
        }
        sentence_add(&s, "ip daddr %s tcp dport %u tcp flags syn jump dial\n", h->address,
                     MAP_LMTP_PORT);
    }
    sentence_add(&s, "}\n}\n");
    bool is_set = run_nft(rules, no_senders != NULL ? &postconf_quietly : NULL);
    const char *why = no_senders != NULL ? no_senders : !is_set ? NFT " has failed" : no_proxy;
    if (why != NULL) {
        printf("Each account of this host can deliver at port %u, because %s.\n", MAP_LMTP_PORT,
               why);
    }
}

void lmtp_firewall_remove(void)
{
    (void)run_nft(NO_TABLE, &postconf_quietly);
}
