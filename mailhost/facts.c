#include "mailhost/facts.h"

#include <stdlib.h>
#include <string.h>

#include "base/backoff.h"
#include "base/hash.h"
#include "base/log_line.h"
#include "base/text.h"
#include "mailhost/dovecot/doveadm.h"

struct named {
    struct facts *facts;
    uint32_t sweep;
};

static void take_user(void *arg, struct feed_user *u)
{
    struct named *n = arg;
    if (u->seen == n->sweep && u->unknown == 0) {
        store_facts_add_user(&n->facts->settings.facts, u->name);
        if (n->facts->user == NULL || u->mailboxes_n > 0) {
            n->facts->other_user = n->facts->user;
            n->facts->user = u->name;
        }
    }
}

static void take_disk(struct facts_disk *d, const char *line)
{
    char *total;
    d->free_bytes = strtoull(line, &total, 10);
    d->total_bytes = strtoull(total, NULL, 10);
}

static void take_probe(struct facts *f)
{
    struct facts_probe *p = &f->probe;
    char *reason;
    unsigned long result = strtoul(f->line, &reason, 10);
    bool passed = result == STORE_PROBE_PASSED;
    p->result = result < STORE_PROBES ? (enum store_probe)result : STORE_PROBE_UNTRIED;
    text_format(p->reason, sizeof(p->reason), "%s", reason + strspn(reason, " "));
    text_clean(p->reason);
    p->again_ms = uv_now(f->loop) +
                  (passed ? FACTS_PASSED_MS
                          : backoff_ms(FACTS_FAILED_MS, p->failures++, FACTS_FAILED_MAX_MS));
    log_info("event=feed.probed user=%s result=%d why=\"%s\"", f->user, p->result, p->reason);
}

static void take_line(struct facts *f)
{
    if (f->step == FACTS_SETTINGS) {
        f->settings_hash = hash_bytes(f->settings_hash, f->line, f->line_n);
        dovecot_settings_take(&f->settings, f->line);
    } else if (f->step == FACTS_SPACE) {
        take_disk(&f->disks[DISK_OF_MAIL], f->line);
        f->settings.facts.free_bytes = f->disks[DISK_OF_MAIL].free_bytes;
    } else if (f->step == FACTS_KEPT_SPACE) {
        take_disk(&f->disks[DISK_OF_KEPT], f->line);
    } else if (f->step == FACTS_KEPT) {
        f->keeps = true;
    } else if (f->step == FACTS_PROBE) {
        take_probe(f);
    }
}

static void on_output(struct child *c, const uint8_t *data, size_t size)
{
    struct facts *f = c->arg;
    for (size_t i = 0; i < size; i++) {
        if (data[i] != '\n') {
            f->line[f->line_n] = (char)data[i];
            f->line_n += f->line_n < sizeof(f->line) - 1;
            continue;
        }
        f->line[f->line_n] = '\0';
        take_line(f);
        f->line_n = 0; /* a path stays in `line` */
    }
}

static void ask(struct facts *f, enum facts_step step, enum doveadm_ask question, const char *about)
{
    f->step = step;
    f->line_n = 0;
    if (doveadm_start(&f->child, f->loop, f->config, question, about, -1) != OK) {
        f->step = FACTS_IDLE;
    }
}

static void ask_space(struct facts *f, enum facts_step step, const char *path)
{
    struct facts_disk *d = &f->disks[step == FACTS_SPACE ? DISK_OF_MAIL : DISK_OF_KEPT];
    text_format(d->path, sizeof(d->path), "%s", path);
    ask(f, step, DOVEADM_SPACE, path);
}

static bool probe_is_due(const struct facts *f)
{
    return f->keeps && f->user != NULL && f->config->copies[COPY_PARTNER].store[0] == '\0' &&
           uv_now(f->loop) >= f->probe.again_ms;
}

static void on_ended(struct child *c)
{
    struct facts *f = c->arg;
    f->cpu_us += c->cpu_us;
    if (f->step == FACTS_SETTINGS && child_succeeded(c)) {
        struct folder_names *names = &f->config->names;
        dovecot_settings_end(&f->settings);
        memcpy(names->prefix, f->settings.facts.prefix, sizeof(names->prefix));
        names->separator = f->settings.facts.separator;
        f->config->has_sdbox = f->settings.has_sdbox;
        f->keeps = f->keeps && (f->settings.facts.traits & STORE_RETENTION) != 0;
        if (f->probe.settings_hash != f->settings_hash ||
            f->config->copies[COPY_PARTNER].store[0] != '\0') {
            f->probe = (struct facts_probe){.settings_hash = f->settings_hash};
        }
    }
    bool kept_follows = f->step == FACTS_SPACE && f->config->copies[COPY_PARTNER].store[0] != '\0';
    if (f->stopping || (f->disks_only && !kept_follows)) {
        f->step = FACTS_IDLE;
    } else if (f->disks_only) {
        ask_space(f, FACTS_KEPT_SPACE, f->config->kept_directory);
    } else if (!child_succeeded(c)) {
        log_warn("event=feed.facts_failed step=%d exit=%lld signal=%d timed_out=%d error=\"%s\"",
                 f->step, (long long)c->exit_status, c->signal, c->timed_out, c->error);
        f->step = FACTS_IDLE;
        f->known.version = 0;
    } else if (f->step == FACTS_SETTINGS && f->user != NULL) {
        ask(f, FACTS_PATH, DOVEADM_PATH, f->user);
    } else if (f->step == FACTS_PATH) {
        ask_space(f, FACTS_SPACE, f->line);
    } else if (kept_follows) {
        ask_space(f, FACTS_KEPT_SPACE, f->config->kept_directory);
    } else if ((f->step == FACTS_SPACE || f->step == FACTS_KEPT_SPACE) && !f->keeps &&
               (f->settings.facts.traits & STORE_RETENTION) != 0) {
        ask(f, FACTS_KEPT, DOVEADM_KEPT, f->user);
    } else if (f->step != FACTS_PROBE && probe_is_due(f)) {
        ask(f, FACTS_PROBE, DOVEADM_PROBE, f->user);
    } else {
        f->known = f->settings.facts;
        f->known.probe = f->probe.result;
        memcpy(f->known.probe_reason, f->probe.reason, sizeof(f->probe.reason));
        f->known.traits &= f->step == FACTS_KEPT && !f->keeps ? ~(uint32_t)STORE_RETENTION : ~0u;
        f->step = FACTS_IDLE;
    }
}

void facts_look(struct facts *f, struct roster *roster, uint32_t sweep)
{
    struct named n = {f, sweep};
    if (f->step != FACTS_IDLE || f->stopping) {
        return; /* the last look still waits for Dovecot */
    }
    if (f->known.version != 0 && f->keeps && f->config->copies[COPY_PARTNER].store[0] != '\0' &&
        uv_now(f->loop) < f->looked_ms + FACTS_REST_MS) {
        return;
    }
    f->looked_ms = f->measured_ms = uv_now(f->loop);
    f->disks_only = false;
    memset(&f->settings, 0, sizeof(f->settings));
    f->settings.copied = &f->config->copy_namespaces;
    f->settings_hash = HASH_START;
    f->user = f->other_user = NULL;
    f->child.output = on_output;
    f->child.ended = on_ended;
    f->child.arg = f;
    roster_each(roster, take_user, &n);
    ask(f, FACTS_SETTINGS, DOVEADM_SETTINGS, NULL);
}

void facts_tick(struct facts *f)
{
    if (f->step == FACTS_IDLE && !f->stopping && f->disks[DISK_OF_MAIL].total_bytes != 0 &&
        uv_now(f->loop) >= f->measured_ms + FACTS_DISKS_MS) {
        f->measured_ms = uv_now(f->loop);
        f->disks_only = true;
        ask(f, FACTS_SPACE, DOVEADM_SPACE, f->disks[DISK_OF_MAIL].path);
    }
}

void facts_stop(struct facts *f)
{
    f->stopping = true;
    if (f->step != FACTS_IDLE) {
        child_kill(&f->child);
    }
}
