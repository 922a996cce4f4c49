#include "mailhost/trial.h"

#include <string.h>

#include "base/text.h"
#include "mailhost/base/postconf.h"
#include "mailhost/base/talk.h"
#include "mailhost/delivery_path.h"
#include "mailhost/helper/map.h"

static bool fail(struct trial *t, enum problem_kind kind, enum problem_cause cause,
                 const char *first, const char *second)
{
    t->outcome.fault = kind;
    t->outcome.cause = cause;
    text_format(t->outcome.names[0], PROBLEM_NAME_SIZE, "%s", first);
    text_format(t->outcome.names[1], PROBLEM_NAME_SIZE, "%s", second);
    return false;
}

/* ---- Postfix ---- */

/* directory: NULL for the default one. */
static bool ask_postconf(struct trial *t, const char *directory, bool services,
                         struct delivery_path *p)
{
    const char *words[2 + DELIVERY_SETTINGS] = {services ? "-M" : "-x"};
    struct buffer b = {0};
    memcpy(words + 1, delivery_settings, services ? 0 : sizeof(delivery_settings));
    bool answered = postconf_run(t->config->postconf, directory, words, &t->canceled, &b);
    for (char *rest = answered ? (char *)b.data : NULL; rest != NULL && *rest != '\0';) {
        delivery_path_take(p, strsep(&rest, "\n"));
    }
    buffer_deinit(&b);
    return answered;
}

bool trial_postfix(struct trial *t)
{
    const struct feed_config *c = t->config;
    const struct setting_list *instances = &c->config_directories;
    char good[sizeof("lmtp:inet::24") + ROUTE_ADDRESS_SIZE];
    snprintf(good, sizeof(good), "lmtp:inet:%s:24", feed_config_route(c, c->store)->address);
    for (unsigned i = 0; c->postfix && (i == 0 || i < instances->n); i++) {
        const char *directory = instances->n > 0 ? instances->items[i] : NULL;
        struct delivery_path p = {0};
        if (!ask_postconf(t, directory, false, &p) || !ask_postconf(t, directory, true, &p)) {
            return fail(t, PROBLEM_ROUTING, CAUSE_INSTANCES, "", "");
        }
        const char *setting = delivery_path_fault(&p, c, t->version);
        if (setting != NULL) {
            return fail(t, PROBLEM_ROUTING, CAUSE_POSTFIX, setting, good);
        }
    }
    return true;
}

/* ---- Dovecot ---- */

/* Returns the first digit of LMTP's answer to this recipient, or 0. */
static int try_address(const struct feed_config *c, struct talk *k, const char *start,
                       const char *word, const char *end)
{
    char command[400];
    snprintf(command, sizeof(command), "RCPT TO:<%s%s%s>\r\n", start, word, end);
    talk_dial(k, feed_config_route(c, c->store)->address, MAP_LMTP_PORT);
    int reply = talk_smtp(k, "") == 2 && talk_smtp(k, "LHLO mailquorum.invalid\r\n") == 2 &&
                        talk_smtp(k, "MAIL FROM:<>\r\n") == 2
                    ? talk_smtp(k, command)
                    : 0;
    talk_close(k);
    return reply;
}

static int try_recipient(const struct feed_config *c, struct talk *k, const char *word)
{
    return try_address(c, k, MAP_TRIAL, word, MAP_TRIAL_DOMAIN);
}

bool trial_refuses_user(struct trial *t, const char *user)
{
    struct talk k = {.canceled = &t->canceled};
    return try_address(t->config, &k, "", user,
                       strchr(user, '@') != NULL ? "" : MAP_TRIAL_DOMAIN) == 5;
}

static bool is_reached(const struct feed_config *c, struct talk *k, const char *store)
{
    int reply = try_recipient(c, k, store);
    return reply == 2 || (reply == 5 && strncmp(k->line, "550", 3) == 0);
}

static bool serves(struct trial *t)
{
    const struct feed_config *c = t->config;
    struct talk k = {.canceled = &t->canceled};
    return is_reached(t->config, &k, c->store) ||
           fail(t, PROBLEM_ROUTING, CAUSE_NO_LMTP, feed_config_route(c, c->store)->address, k.line);
}

static bool denies(struct trial *t)
{
    struct talk k = {.canceled = &t->canceled};
    return try_recipient(t->config, &k, MAP_TRIAL_DENIED) == 4 ||
           fail(t, PROBLEM_ROUTING, CAUSE_NO_PROXY, k.line, "");
}

static bool reaches(struct trial *t, const struct route_host *host)
{
    struct talk k = {.canceled = &t->canceled};
    if (!is_reached(t->config, &k, host->store)) {
        return fail(t, PROBLEM_PROXY, CAUSE_NONE, host->store, k.line);
    }
    talk_dial(&k, host->address, TALK_IMAP_PORT);
    bool offers = talk_read_line(&k, talk_deadline_ms()) && strstr(k.line, " STARTTLS") != NULL;
    talk_close(&k);
    return offers || fail(t, PROBLEM_PROXY, CAUSE_NO_IMAP, host->store, k.line);
}

bool trial_dovecot(struct trial *t)
{
    return serves(t) && denies(t);
}

/* A forged name that is deferred also shows that LMTP asks the map. That spares Dovecot's log a
 * second error. */
bool trial_all(struct trial *t)
{
    const struct feed_config *c = t->config;
    struct talk k = {.canceled = &t->canceled};
    t->outcome.fault = 0;
    if (!trial_postfix(t) || !serves(t)) {
        return false;
    }
    for (const struct route_host *h = c->routes; h < c->routes + c->routes_n; h++) {
        if (strcmp(h->store, c->store) != 0 && !reaches(t, h)) {
            (void)denies(t); /* a fault of this host matters more */
            return false;
        }
    }
    const char *other = map_forged_host(c, c->store)->store;
    int reply = try_recipient(t->config, &k, MAP_TRIAL_FORGED);
    if (reply == 4 || !denies(t)) {
        return reply == 4;
    }
    return reply != 0 ? fail(t, PROBLEM_ROUTING, CAUSE_ANY_CERTIFICATE, other, "")
                      : fail(t, PROBLEM_PROXY, CAUSE_NONE, other, k.line);
}

struct problem_facts trial_facts(const struct trial_outcome *o)
{
    return (struct problem_facts){.cause = o->cause, .names = {o->names[0], o->names[1]}};
}
