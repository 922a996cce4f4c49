#include "mailhost/self_probe.h"

#include <string.h>

#include "base/text.h"
#include "mailhost/dovecot/doveadm.h"
#include "mailhost/helper/self_probe_steps.h"

static void on_output(struct child *c, const uint8_t *data, size_t size)
{
    struct self_probe *p = c->arg;
    text_format(p->why, sizeof(p->why), "%.*s", (int)size, (const char *)data);
    text_clean(p->why);
}

static void on_ended(struct child *c)
{
    struct self_probe *p = c->arg;
    p->ended_ms = uv_now(p->loop);
    p->failures = child_succeeded(c) ? 0 : p->failures + 1;
    p->has_passed |= p->failures == 0;
    p->cause = c->exit_status == SELF_PROBE_NO_LOGIN   ? CAUSE_LOGIN
               : c->exit_status == SELF_PROBE_NO_STORE ? CAUSE_DELIVERY
                                                       : CAUSE_NONE;
    if (c->timed_out) {
        text_format(p->why, sizeof(p->why), "it has no answer");
    }
}

/* A lost site stays silent for days. The users move within the first minute. */
static uint64_t pause_ms(const struct self_probe *p)
{
    bool is_needed = p->silent_ms != 0 && p->ended_ms < p->silent_ms + SELF_PROBE_PAUSE_MS;
    return p->failures > 0 ? SELF_PROBE_AGAIN_MS
           : is_needed     ? SELF_PROBE_NEED_MS
                           : SELF_PROBE_PAUSE_MS;
}

void self_probe_tick(struct self_probe *p, const char *const users[2], bool partner_is_silent)
{
    const char *user = users[users[1] != NULL ? p->failures % 2 : 0];
    uint64_t now_ms = uv_now(p->loop);
    p->silent_ms = !partner_is_silent ? 0 : p->silent_ms != 0 ? p->silent_ms : now_ms;
    if (user == NULL || child_active(&p->child) ||
        (p->ended_ms != 0 && now_ms < p->ended_ms + pause_ms(p))) {
        return;
    }
    p->child.output = on_output;
    p->child.ended = on_ended;
    p->child.arg = p;
    p->began_ms = now_ms;
    (void)doveadm_start(&p->child, p->loop, p->config, DOVEADM_SELF_PROBE, user, -1);
}

void self_probe_rest(struct self_probe *p)
{
    p->ended_ms = 0;
    p->failures = p->cause == CAUSE_NONE ? 0 : p->failures;
}

enum self_probe_verdict self_probe_verdict(const struct self_probe *p)
{
    if (p->failures >= SELF_PROBE_FAILURES) {
        return p->has_passed && p->cause != CAUSE_NONE ? SELF_PROBE_FAILS : SELF_PROBE_UNPROVEN;
    }
    bool hangs = child_active(&p->child) && uv_now(p->loop) >= p->began_ms + SELF_PROBE_HANGS_MS;
    /* A failed login is slow, so the users may move before a second one has ended. */
    bool is_doubted = p->failures > 0 && p->silent_ms != 0;
    return p->has_passed && !hangs && !is_doubted ? SELF_PROBE_WELL : SELF_PROBE_UNTRIED;
}

void self_probe_stop(struct self_probe *p)
{
    if (child_active(&p->child)) {
        child_kill(&p->child);
    }
}
