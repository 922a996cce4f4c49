#include "mailhost/shadow/postfix_setup.h"

#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "base/sentence.h"
#include "mailhost/base/postconf.h"
#include "mailhost/helper/queue_door.h"
#include "mailhost/helper/received.h"

#define VALUE_SIZE     4096u
#define OURS           "$mailquorum_milter"
#define NO_MILTERS     "no_milters"
#define WAS_NO_MILTERS "$mailquorum_no_milters" /* empty; it marks the place for the undo */
#define BETWEEN        ", \t"

#define MILTER                                                                  \
    "{ unix:" DOOR_MILTER                                                       \
    ", protocol=6, default_action=%s, connect_timeout=2s, command_timeout=5s, " \
    "content_timeout=30s }"

static const struct {
    const char *name, *line;
} services[] = {
    {"mailquorum-cleanup",
     "mailquorum-cleanup unix n - n - 0 cleanup -o message_size_limit=0 -o hopcount_limit=100"},
    {"mailquorum",
     "mailquorum unix n - n - 20 smtpd -o syslog_name=postfix/replay"
     " -o cleanup_service_name=mailquorum-cleanup -o smtpd_milters=" OURS
     " -o content_filter= -o smtpd_proxy_filter= -o receive_override_options="
     "no_address_mappings,no_header_body_checks,no_unknown_recipient_checks"
     " -o mynetworks=127.0.0.1 -o smtpd_authorized_xforward_hosts=127.0.0.1"
     " -o smtpd_client_restrictions= -o smtpd_helo_restrictions=$mailquorum_replay_checks"
     " -o smtpd_sender_restrictions= -o smtpd_relay_restrictions=permit_mynetworks,reject"
     " -o smtpd_recipient_restrictions= -o smtpd_data_restrictions="
     " -o smtpd_end_of_data_restrictions= -o smtpd_delay_reject=yes"
     " -o smtpd_reject_unlisted_sender=no -o smtpd_tls_security_level=none"
     " -o smtpd_sasl_auth_enable=no -o smtpd_upstream_proxy_protocol="
     " -o smtpd_discard_ehlo_keywords= -o smtpd_discard_ehlo_keyword_address_maps="
     " -o smtpd_recipient_limit=100000 -o local_header_rewrite_clients="
     " -o parent_domain_matches_subdomains=smtpd_access_maps -o message_size_limit=0"},
};

struct planner {
    const struct postfix_settings *now;
    bool on;
    struct postfix_plan *plan;
    enum status status;
};

struct value {
    bool set;
    char text[VALUE_SIZE];
};

/* ---- texts ---- */

static const char *next_line(const char *line)
{
    line += strcspn(line, "\n");
    return line + (*line == '\n');
}

/* What follows `start` in the first line that begins so, with single blanks. */
static struct value find_line(const char *lines, const char *start)
{
    struct value v = {0};
    size_t n = 0;
    while (*lines != '\0' && strncmp(lines, start, strlen(start)) != 0) {
        lines = next_line(lines);
    }
    v.set = *lines != '\0';
    for (const char *c = v.set ? lines + strlen(start) : ""; *c != '\n' && *c != '\0'; c++) {
        if (n < VALUE_SIZE - 1 && (*c != ' ' || (n > 0 && v.text[n - 1] != ' '))) {
            v.text[n++] = *c;
        }
    }
    return v;
}

static bool of_master(const char *name)
{
    return strchr(name, '/') != NULL;
}

static struct value value_of(const struct planner *p, const char *name)
{
    char start[SETUP_NAME_SIZE + 2];
    snprintf(start, sizeof(start), "%s =", name);
    return find_line(of_master(name) ? p->now->options : p->now->main, start);
}

/* NULL: the list does not have this word. */
static char *find_word(char *list, const char *word)
{
    for (char *at = list + strspn(list, BETWEEN); *at != '\0'; at += strspn(at, BETWEEN)) {
        size_t n = strcspn(at, BETWEEN);
        if (n == strlen(word) && strncmp(at, word, n) == 0) {
            return at;
        }
        at += n;
    }
    return NULL;
}

static bool ends_with(char *list, const char *word)
{
    const char *at = find_word(list, word);
    return at != NULL && at[strlen(word) + strspn(at + strlen(word), BETWEEN)] == '\0';
}

/* false: the list did not have it. */
static bool remove_word(char *list, const char *word)
{
    char *at = find_word(list, word), *rest = at != NULL ? at + strlen(word) : NULL;
    if (at == NULL) {
        return false;
    }
    rest += at == list ? strspn(rest, BETWEEN) : 0;
    while (at > list && strchr(BETWEEN, at[-1]) != NULL) {
        at--;
    }
    memmove(at, rest, strlen(rest) + 1);
    return true;
}

static void add_word(char *list, const char *word)
{
    size_t n = strlen(list);
    snprintf(list + n, VALUE_SIZE - n, "%s%s", n > 0 ? "," : "", word);
}

/* ---- changes ---- */

static void refuse(struct planner *p, const char *name)
{
    if (p->status == OK && p->on) {
        p->status = STATUS_CONFLICT;
        snprintf(p->plan->first, sizeof(p->plan->first), "%s", name);
    }
}

/* value: NULL for a removal. */
static void change(struct planner *p, const char *option, const char *name, const char *value)
{
    struct buffer *b = &p->plan->changes;
    char text[SETUP_NAME_SIZE + VALUE_SIZE + 1];
    snprintf(text, sizeof(text), "%s%s%s", name, value != NULL ? "=" : "",
             value != NULL ? value : "");
    if (p->status == OK && b->size == 0) {
        snprintf(p->plan->first, sizeof(p->plan->first), "%s", name);
    }
    p->status = p->status == OK ? buffer_append(b, option, strlen(option) + 1) : p->status;
    p->status = p->status == OK ? buffer_append(b, text, strlen(text) + 1) : p->status;
}

/* postconf -P takes no blank in a value. */
static void want(struct planner *p, const char *name, const char *value)
{
    struct value now = value_of(p, name);
    if (value == NULL ? !now.set : now.set && strcmp(now.text, value) == 0) {
        return;
    }
    if (value != NULL && (strlen(now.text) + sizeof(WAS_NO_MILTERS) >= VALUE_SIZE - 1 ||
                          (of_master(name) && strchr(value, ' ') != NULL))) {
        refuse(p, name);
    }
    change(p,
           of_master(name) ? value != NULL ? "-Pe" : "-PX"
           : value != NULL ? "-e"
                           : "-X",
           name, value);
}

/* A list that ends with one of main.cf has our milter already. */
static void plan_milters(struct planner *p, const char *name)
{
    struct value v = value_of(p, name);
    bool inherits = ends_with(v.text, "$smtpd_milters") || ends_with(v.text, "$non_smtpd_milters");
    if (!inherits && strstr(v.text, "smtpd_milters") != NULL) {
        refuse(p, name);
    }
    if (p->on ? inherits || ends_with(v.text, OURS) : find_word(v.text, OURS) == NULL) {
        return;
    }
    (void)remove_word(v.text, OURS);
    if (p->on) {
        add_word(v.text, OURS);
    }
    want(p, name, v.text[0] != '\0' || of_master(name) ? v.text : NULL);
}

/* The return port of a content filter must ask our milter, and still no other. */
static void plan_override(struct planner *p, const char *name)
{
    struct value v = value_of(p, name);
    char milters[SETUP_NAME_SIZE], start[SETUP_NAME_SIZE];
    if (!remove_word(v.text, p->on ? NO_MILTERS : WAS_NO_MILTERS)) {
        return;
    }
    snprintf(milters, sizeof(milters), "%.*ssmtpd_milters", (int)(strrchr(name, '/') + 1 - name),
             name);
    snprintf(start, sizeof(start), "%.*s ", (int)strcspn(name, "/"), name);
    struct value own = value_of(p, milters);
    (void)remove_word(own.text, OURS);
    if (own.text[0] != '\0' || strstr(find_line(p->now->services, start).text, " smtpd ") == NULL) {
        refuse(p, name);
    }
    if (p->on) {
        want(p, "mailquorum_no_milters", "");
        want(p, milters, OURS);
    }
    add_word(v.text, p->on ? WAS_NO_MILTERS : NO_MILTERS);
    want(p, name, v.text);
}

static void plan_options(struct planner *p)
{
    char name[SETUP_NAME_SIZE];
    for (const char *line = p->now->options; *line != '\0'; line = next_line(line)) {
        snprintf(name, sizeof(name), "%.*s", (int)strcspn(line, " \n"), line);
        const char *option = of_master(name) ? strrchr(name, '/') + 1 : "";
        if (strncmp(name, "mailquorum/", strlen("mailquorum/")) == 0) {
            continue;
        } else if (strcmp(option, "smtpd_milters") == 0 ||
                   strcmp(option, "non_smtpd_milters") == 0) {
            plan_milters(p, name);
        } else if (strcmp(option, "receive_override_options") == 0) {
            plan_override(p, name);
        } else if (strcmp(option, "smtpd_milter_maps") == 0 && value_of(p, name).text[0] != '\0') {
            refuse(p, name);
        }
    }
}

static void plan_services(struct planner *p)
{
    for (size_t i = 0; i < sizeof(services) / sizeof(*services); i++) {
        char name[SETUP_NAME_SIZE];
        size_t n = (size_t)snprintf(name, sizeof(name), "%s ", services[i].name);
        struct value now = find_line(p->now->services, name);
        snprintf(name, sizeof(name), "%s/unix", services[i].name);
        if (p->on ? strcmp(now.text, services[i].line + n) != 0 : now.set) {
            change(p, p->on ? "-Me" : "-MX", name, p->on ? services[i].line : NULL);
        }
    }
}

struct filter_label postfix_filter_label(struct bytes filter)
{
    struct filter_label l;
    snprintf(l.text, sizeof(l.text), "f%08x.filter.",
             (unsigned)hash_bytes(HASH_START, filter.data, filter.size));
    return l;
}

static void add_filter(struct sentence *table, const char *label, const char *filter)
{
    sentence_add(table,
                 "%s{ %s" REPLAY_HELO " = FILTER %s }, { %shold." REPLAY_HELO " = FILTER %s }",
                 table->used > 0 ? ", " : "", label, filter, label, filter);
}

/* The filter of main.cf comes first. A key also matches the names below it. */
static void plan_replay_checks(struct planner *p)
{
    char name[SETUP_NAME_SIZE] = "content_filter", filters[VALUE_SIZE - 200], text[VALUE_SIZE];
    struct sentence table;
    sentence_init(&table, filters, sizeof(filters));
    for (const char *line = p->now->options; name[0] != '\0'; line = next_line(line)) {
        const char *option = of_master(name) ? strrchr(name, '/') + 1 : name;
        struct value v =
            strcmp(option, "content_filter") == 0 ? value_of(p, name) : (struct value){0};
        struct filter_label l =
            postfix_filter_label((struct bytes){(uint8_t *)v.text, strlen(v.text)});
        if (v.text[0] != '\0' && table.used == 0) {
            add_filter(&table, "filter.", v.text);
        }
        if (v.text[0] != '\0' && strstr(filters, l.text) == NULL) {
            add_filter(&table, l.text, v.text);
        }
        snprintf(name, sizeof(name), "%.*s", (int)strcspn(line, " \n"), line);
    }
    if (table.cut) {
        refuse(p, "content_filter");
    }
    snprintf(text, sizeof(text), "check_helo_access inline:{ hold." REPLAY_HELO "=HOLD }%s%s%s",
             table.used > 0 ? ", check_helo_access inline:{ " : "", filters,
             table.used > 0 ? " }" : "");
    want(p, "mailquorum_replay_checks", text);
}

static void plan_definitions(struct planner *p, enum shadow_mode mode)
{
    char text[VALUE_SIZE];
    want(p, "enable_long_queue_ids", "yes");
    snprintf(text, sizeof(text), MILTER, mode == SHADOWS_REQUIRE ? "tempfail" : "accept");
    want(p, "mailquorum_milter", text);
    plan_replay_checks(p);
}

enum status postfix_plan(const struct postfix_settings *now, enum shadow_mode mode,
                         struct postfix_plan *out)
{
    struct planner p = {.now = now, .on = mode != SHADOWS_OFF, .plan = out};
    struct value overrides = value_of(&p, "receive_override_options");
    if (find_word(overrides.text, NO_MILTERS) != NULL) {
        refuse(&p, "receive_override_options");
    }
    if (value_of(&p, "smtpd_milter_maps").text[0] != '\0') {
        refuse(&p, "smtpd_milter_maps");
    }
    if (p.on) {
        plan_definitions(&p, mode);
    }
    plan_services(&p);
    plan_milters(&p, "smtpd_milters");
    plan_milters(&p, "non_smtpd_milters");
    plan_options(&p);
    if (!p.on) {
        want(&p, "mailquorum_milter", NULL);
        want(&p, "mailquorum_replay_checks", NULL);
        want(&p, "mailquorum_no_milters", NULL);
    }
    return p.status;
}

enum status postfix_plan_here(const struct feed_config *c, enum shadow_mode mode,
                              const atomic_bool *canceled, struct postfix_plan *out)
{
    static const char *const options[] = {"-n", "-M", "-P"};
    struct buffer b[3] = {0};
    enum status s = OK;
    for (unsigned i = 0; i < 3 && s == OK; i++) {
        const char *words[] = {options[i], NULL};
        s = postconf_run(c->postconf, postconf_first(c), words, canceled, &b[i]) ? OK : STATUS_IO;
    }
    struct postfix_settings now = {(char *)b[0].data, (char *)b[1].data, (char *)b[2].data};
    s = s == OK ? postfix_plan(&now, mode, out) : s;
    for (unsigned i = 0; i < 3; i++) {
        buffer_deinit(&b[i]);
    }
    return s;
}
