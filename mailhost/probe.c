#include "mailhost/probe.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/disk.h"
#include "base/list.h"
#include "base/log_line.h"
#include "base/text.h"
#include "mailhost/helper/map.h"

#define HEADER       "X-Mailquorum-Probe"
#define COMMAND_SIZE 1024u
#define PENALTY_MS   15000u /* Dovecot may delay a login so long, after wrong ones of others */

/* ---- one probe, in a thread ---- */

static bool begins(const struct talk *k, const char *start)
{
    return strncmp(k->line, start, strlen(start)) == 0;
}

static struct talk dial(const struct probe *p, unsigned port)
{
    const struct feed_config *c = p->owner->config;
    struct talk k = {.canceled = &p->owner->canceled,
                     .from = p->host != NULL ? feed_config_route(c, c->store)->address : NULL};
    talk_dial(&k, p->host != NULL ? p->host->address : c->probe_smtp_address, port);
    return k;
}

static bool fail(struct probe *p, enum problem_cause step, bool refused, const char *answer)
{
    p->running.end = refused ? PROBE_REFUSED : PROBE_FAILED;
    p->running.step = step;
    text_format(p->running.answer, sizeof(p->running.answer), "%s", answer);
    return false;
}

/* *out_found: a search (RFC 4731) has counted a message. */
static bool imap_answer(struct talk *k, uint64_t until_ms, bool *out_found)
{
    while (talk_read_line(k, until_ms) && !begins(k, "p ") && !begins(k, "* BYE")) {
        const char *count = begins(k, "* ESEARCH") ? strstr(k->line, " COUNT ") : NULL;
        if (count != NULL && out_found != NULL) {
            *out_found = count[strlen(" COUNT ")] != '0';
        }
    }
    return begins(k, "p OK");
}

/* command: with the tag "p". */
static bool imap(struct talk *k, const char *command, bool *out_found)
{
    talk_send(k, command);
    return imap_answer(k, talk_deadline_ms(), out_found);
}

static bool imap_greets(struct talk *k)
{
    return talk_read_line(k, talk_deadline_ms()) && begins(k, "* OK");
}

/* These codes (RFC 5530) are about the account. Any other answer is a fault of the host. */
static bool is_refusal(const struct talk *k)
{
    return begins(k, "p NO [AUTH") || begins(k, "p NO [EXPIRED") ||
           begins(k, "p NO [CONTACTADMIN") || begins(k, "p NO [PRIVACYREQUIRED");
}

static bool make_login(struct probe *p, char command[COMMAND_SIZE])
{
    const struct feed_config *c = p->owner->config;
    uint8_t *password;
    size_t size;
    if (disk_read_file(&disk_posix, c->probe_password_file, &password, &size) != OK) {
        return fail(p, CAUSE_LOGIN, true, "the feed cannot read [probe] password_file");
    }
    size = strcspn((char *)password, "\r\n");
    bool fits = snprintf(command, COMMAND_SIZE, "p LOGIN %s {%zu+}\r\n%.*s\r\n", c->probe_user,
                         size, (int)size, (char *)password) < (int)COMMAND_SIZE;
    free(password);
    return fits || fail(p, CAUSE_LOGIN, true, "the password is too long");
}

/* Dovecot takes a connection from its own address for a secure one. */
static bool logs_in(struct probe *p, struct talk *k)
{
    char command[COMMAND_SIZE];
    if (p == &p->owner->partner &&
        !(imap(k, "p STARTTLS\r\n", NULL) &&
          talk_start_tls(k, p->owner->config->route_ca, p->host->name))) {
        return fail(p, CAUSE_LOGIN, false, k->line);
    }
    if (!make_login(p, command)) {
        return false;
    }
    talk_send(k, command);
    return imap_answer(k, talk_deadline_ms() + PENALTY_MS, NULL) ||
           fail(p, CAUSE_LOGIN, is_refusal(k), k->line + (begins(k, "p ") ? 2 : 0));
}

static bool delivers(struct probe *p)
{
    const struct feed_config *c = p->owner->config;
    char recipient[COMMAND_SIZE], message[COMMAND_SIZE];
    text_format(recipient, sizeof(recipient), "RCPT TO:<%s%s>\r\n", c->probe_user,
                strchr(c->probe_user, '@') != NULL ? "" : MAP_TRIAL_DOMAIN);
    text_format(message, sizeof(message),
                HEADER ": <%s>\r\nAuto-Submitted: auto-generated\r\nSubject: probe\r\n\r\n.\r\n",
                c->store);
    struct talk k = dial(p, MAP_LMTP_PORT);
    bool greets = talk_smtp(&k, "") == 2 && talk_smtp(&k, "LHLO mailquorum.invalid\r\n") == 2 &&
                  talk_smtp(&k, "MAIL FROM:<>\r\n") == 2;
    int reply = greets ? talk_smtp(&k, recipient) : 0;
    bool done = reply == 2 && talk_smtp(&k, "DATA\r\n") == 3 && talk_smtp(&k, message) == 2;
    talk_close(&k);
    return done || fail(p, CAUSE_DELIVERY, reply == 5, k.line);
}

/* "$" stands for the result of the search (RFC 5182). */
static bool finds_and_deletes(struct probe *p, struct talk *k)
{
    char search[COMMAND_SIZE];
    bool found = false;
    text_format(search, sizeof(search), "p SEARCH RETURN (SAVE COUNT) HEADER " HEADER " <%s>\r\n",
                p->owner->config->store);
    if (!imap(k, "p SELECT INBOX\r\n", NULL) || !imap(k, search, &found) ||
        !imap(k, "p STORE $ +FLAGS.SILENT (\\Deleted)\r\n", NULL) ||
        !imap(k, "p UID EXPUNGE $\r\n", NULL)) {
        return fail(p, CAUSE_LOGIN, false, k->line);
    }
    return found || fail(p, CAUSE_DELIVERY, true, "its mail does not arrive in its INBOX");
}

static void try_smtp(struct probe *p)
{
    uint64_t began_us = clock_monotonic_us();
    struct talk k = dial(p, (unsigned)p->owner->config->probe_smtp_port);
    p->running.smtp_tried = true;
    if (talk_smtp(&k, "") == 2) {
        p->running.smtp_us = clock_monotonic_us() - began_us;
        (void)talk_smtp(&k, "QUIT\r\n");
    } else {
        text_format(p->running.smtp_answer, sizeof(p->running.smtp_answer), "%s", k.line);
    }
    talk_close(&k);
}

/* All logins of a round are sent before the first answer is read. */
static unsigned try_round(struct probe *p, const char *login)
{
    struct talk talks[PROBE_BURST_SESSIONS], *end = talks + PROBE_BURST_SESSIONS;
    uint64_t until_ms = talk_deadline_ms();
    unsigned passed = 0;
    for (struct talk *k = talks; k < end; k++) {
        *k = dial(p, TALK_IMAP_PORT);
    }
    for (struct talk *k = talks; k < end && imap_greets(k); k++) {
        talk_send(k, login);
    }
    for (struct talk *k = talks; k < end; k++) {
        if (imap_answer(k, until_ms, NULL)) {
            passed++;
            (void)imap(k, "p LOGOUT\r\n", NULL);
        }
        talk_close(k);
    }
    return passed;
}

/* A burst of wrong passwords would make Dovecot delay the logins from this address. */
static void try_burst(struct probe *p)
{
    char login[COMMAND_SIZE];
    struct probe_burst *b = &p->bursting;
    uint64_t began_us = clock_monotonic_us();
    bool may = p->running.end == PROBE_PASSED && make_login(p, login);
    for (unsigned i = 0; may && i < PROBE_BURST_ROUNDS && b->passed == i * PROBE_BURST_SESSIONS;
         i++) {
        b->passed += try_round(p, login);
    }
    b->took_us = clock_monotonic_us() - began_us;
}

static void try_dovecot(struct probe *p, bool has_user)
{
    uint64_t began_us = clock_monotonic_us();
    struct talk k = dial(p, TALK_IMAP_PORT);
    p->running.end = PROBE_PASSED;
    if (!imap_greets(&k)) {
        fail(p, CAUSE_NONE, false, k.line);
    } else if (!has_user || (logs_in(p, &k) && delivers(p) && finds_and_deletes(p, &k))) {
        (void)imap(&k, "p LOGOUT\r\n", NULL);
    }
    talk_close(&k);
    p->running.took_us = clock_monotonic_us() - began_us;
}

static void run_probe(uv_work_t *w)
{
    struct probe *p = container_of(w, struct probe, work);
    const struct feed_config *c = p->owner->config;
    bool has_user = c->probe_user[0] != '\0';
    p->running = (struct probe_outcome){0};
    if (c->dovecot) {
        try_dovecot(p, has_user);
    }
    /* A Postfix that hangs must not delay the news that Dovecot fails, or is well again. */
    bool is_news = p->running.end == PROBE_FAILED || p->last.end == PROBE_FAILED;
    if ((has_user || !c->dovecot) && c->postfix && c->probe_smtp_port != 0 && !is_news) {
        try_smtp(p);
    }
    if (has_user && p->bursting.number != 0) {
        try_burst(p);
    }
}

/* ---- the handle ---- */

/* A wrong password that comes often makes Dovecot delay all logins from this address. */
static void on_probed(uv_work_t *w, int status)
{
    struct probe *p = container_of(w, struct probe, work);
    (void)status;
    p->runs = false;
    p->last = p->running;
    p->burst = p->bursting.number != 0 ? p->bursting : p->burst;
    p->failures = p->last.end == PROBE_FAILED ? p->failures + 1 : 0;
    p->has_passed |= p->failures == 0 && p->last.end != PROBE_UNTRIED;
    p->smtp_failures = p->last.smtp_answer[0] != '\0' ? p->smtp_failures + 1 : 0;
    bool is_own = p == &p->owner->own, fails = p->failures + p->smtp_failures > 0;
    uint64_t pause_ms = is_own ? (fails ? PROBE_AGAIN_MS : PROBE_PAUSE_MS)
                               : (fails ? PROBE_PAUSE_MS : PROBE_SLOW_MS);
    p->next_ms = uv_now(w->loop) + (p->last.end == PROBE_REFUSED ? PROBE_SLOW_MS : pause_ms);
}

/* store: that of the host, or NULL for no probe. */
static void start(struct probes *all, struct probe *p, const char *store)
{
    bool bursts = p == &all->own && all->burst != p->burst.number;
    if (p->runs || all->canceled || (uv_now(all->loop) < p->next_ms && !bursts)) {
        return;
    }
    p->bursting = (struct probe_burst){.number = bursts ? all->burst : 0};
    p->owner = all;
    p->host = store != NULL ? feed_config_route(all->config, store) : NULL;
    if (p->host == NULL && (store == NULL || all->config->probe_smtp_address[0] == '\0')) {
        *p = (struct probe){0};
    } else {
        p->runs = uv_queue_work(all->loop, &p->work, run_probe, on_probed) == 0;
    }
}

static void set_problem(struct probes *p, enum problem_kind kind, bool has, struct problem_facts f)
{
    struct words words;
    if (!has) {
        problem_clear(p->problems, kind, "");
        return;
    }
    if (problem_find(p->problems, kind, "") == NULL) {
        problem_words(kind, &f, &words);
        log_warn("event=probe.failed message=%s why=\"%s\"", words.id, words.text);
    }
    problem_raise(p->problems, kind, "", clock_wall_ms(&clock_system), &f);
}

/* A partner that is gone has a problem of its own. */
static void say_partner(struct probes *p)
{
    const struct probe *other = &p->partner;
    bool smtp = other->smtp_failures >= PROBE_FAILURES;
    bool dovecot = other->failures >= PROBE_FAILURES ||
                   (other->last.end == PROBE_REFUSED && p->own.last.end == PROBE_PASSED);
    bool explained = problem_find(p->problems, PROBLEM_COPY_FEED, "") != NULL ||
                     problem_find(p->problems, PROBLEM_PROXY, "") != NULL;
    set_problem(
        p, PROBLEM_PROBE_PARTNER, (dovecot || smtp) && !explained,
        (struct problem_facts){.cause = dovecot ? CAUSE_NONE : CAUSE_SMTP,
                               .names = {p->config->copies[COPY_PARTNER].store,
                                         dovecot ? other->last.answer : other->last.smtp_answer}});
}

static enum self_probe_verdict self_verdict(const struct probes *p)
{
    return p->needs_self ? self_probe_verdict(&p->self) : SELF_PROBE_WELL;
}

void probes_tick(struct probes *p, struct probes_moment now)
{
    const struct feed_config *c = p->config;
    const struct probe_outcome *own = &p->own.last;
    start(p, &p->own, c->store);
    start(p, &p->partner, c->probe_user[0] != '\0' ? c->copies[COPY_PARTNER].store : NULL);
    p->self.loop = p->loop;
    p->self.config = c;
    p->has_users = now.users[0] != NULL;
    p->needs_self = now.routes && c->probe_user[0] == '\0' && p->own.host != NULL;
    bool greets = own->end == PROBE_PASSED;
    if (p->needs_self && greets && !now.fenced && !p->canceled) {
        self_probe_tick(&p->self, now.users, now.partner_is_silent);
    } else {
        self_probe_rest(&p->self);
    }
    set_problem(p, PROBLEM_PROBE,
                (probes_fail(p) || self_verdict(p) == SELF_PROBE_FAILS) && !now.fenced,
                (struct problem_facts){.cause = greets ? p->self.cause : own->step,
                                       .names = {greets ? p->self.why : own->answer}});
    set_problem(p, PROBLEM_PROBE_SMTP, p->own.smtp_failures >= PROBE_FAILURES,
                (struct problem_facts){.names = {own->smtp_answer}});
    bool unproven = self_verdict(p) == SELF_PROBE_UNPROVEN;
    set_problem(p, PROBLEM_PROBE_USER, own->end == PROBE_REFUSED || unproven,
                (struct problem_facts){.cause = unproven ? CAUSE_UNSET : CAUSE_NONE,
                                       .names = {unproven ? p->self.why : own->answer}});
    say_partner(p);
}

void probes_burst(struct probes *p, uint64_t number)
{
    p->burst = number;
}

bool probes_encode(const struct probes *p, Mq__HostProbe *out_m)
{
    const struct probe_outcome *last = &p->own.last;
    mq__host_probe__init(out_m);
    out_m->has_user = p->config->probe_user[0] != '\0';
    out_m->passed = last->end == PROBE_PASSED;
    out_m->took_us = last->took_us;
    out_m->smtp_tried = last->smtp_tried;
    out_m->smtp_passed = last->smtp_tried && last->smtp_answer[0] == '\0';
    out_m->smtp_us = last->smtp_us;
    out_m->burst = p->own.burst.number;
    out_m->logins = PROBE_BURST_ROUNDS * PROBE_BURST_SESSIONS;
    out_m->logins_passed = p->own.burst.passed;
    out_m->logins_us = p->own.burst.took_us;
    return last->end != PROBE_UNTRIED || last->smtp_tried;
}

void probes_stop(struct probes *p)
{
    p->canceled = true;
    self_probe_stop(&p->self);
}

bool probes_have_passed(const struct probes *p)
{
    return p->own.has_passed;
}

bool probes_pass(const struct probes *p)
{
    return p->own.has_passed && p->own.failures == 0;
}

bool probes_fail(const struct probes *p)
{
    return p->own.failures >= PROBE_FAILURES;
}

bool probes_prove(const struct probes *p)
{
    return p->has_users && self_verdict(p) == SELF_PROBE_WELL;
}
