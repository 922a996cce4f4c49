/* clusterctl emergency on, off: they write the setting queue.emergency, which our milter obeys. */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/allow_list.h"
#include "ctl/client/config.h"
#include "ctl/cluster/status.h"
#include "proto/queue_order.h"

#define FOR_MS_MAX (7ull * 86400000)

struct emergency {
    struct config_change change;
    char value[SETTING_TEXT_MAX];
    uint64_t partners;
};

static enum status add_partners(struct ctl *c, char *line, unsigned number, struct emergency *m)
{
    line[strcspn(line, "#")] = '\0';
    for (const char *item; (item = strsep(&line, " \t\r\n")) != NULL;) {
        size_t n = strlen(m->value);
        if (item[0] == '\0') {
            continue;
        }
        if (!allow_list_takes(item)) {
            return ctl_usage(c, "%s, line %u: %s is no IP address, network, domain or mail address",
                             c->arguments.options.allow, number, item);
        }
        if ((size_t)snprintf(m->value + n, sizeof(m->value) - n, " %s", item) >=
            sizeof(m->value) - n) {
            return ctl_usage(c, "%s has more than %zu bytes of partners. Name networks or domains",
                             c->arguments.options.allow, sizeof(m->value));
        }
        m->partners++;
    }
    return OK;
}

static enum status read_partners(struct ctl *c, const char *path, struct emergency *m)
{
    FILE *in = fopen(path, "re");
    char *line = NULL;
    size_t size = 0;
    enum status s = OK;
    for (unsigned n = 1; in != NULL && s == OK && getline(&line, &size, in) > 0; n++) {
        s = add_partners(c, line, n, m);
    }
    if (in == NULL || ferror(in)) {
        s = ctl_usage(c, "cannot read %s: %s", path, strerror(errno));
    }
    free(line);
    if (in != NULL) {
        fclose(in);
    }
    return s;
}

/* Only our milter can refuse mail, so a host without shadows goes on as before. */
static enum status check_hosts(struct plan *p)
{
    const Mq__StatusView *v = p->c->view->said;
    bool any = false;
    for (size_t i = 0; i < v->n_feeds; i++) {
        const Mq__FeedStatus *f = v->feeds[i]->status;
        any |= f->shadows != NULL;
        if (f->has_postfix &&
            (f->shadows == NULL || !f->shadows->captures || v->feeds[i]->silent)) {
            screen_line(p->s, "%s may go on taking all mail, because %s", f->host,
                        v->feeds[i]->silent ? "its feed is silent"
                                            : "its Postfix does not always ask our milter");
        }
    }
    return any ? OK
               : ctl_refuse(p->c, STATUS_CONFLICT,
                            "no Postfix asks our milter. Set [postfix] shadow first (shadows.md)");
}

static enum status make_on(struct plan *p, void *arg)
{
    struct emergency *m = arg;
    const struct options *o = &p->c->arguments.options;
    char until[TIME_TEXT_SIZE];
    if (status_fetch_patiently(p->c) != OK || check_hosts(p) != OK) {
        return p->c->error.status;
    }
    uint64_t until_ms = p->c->view->as_of_ms + o->for_ms;
    snprintf(m->value, sizeof(m->value), "%" PRIu64, until_ms);
    if ((o->allow != NULL && read_partners(p->c, o->allow, m) != OK) ||
        config_read(p->c, &m->change) != OK) {
        return p->c->error.status;
    }
    screen_set(p->s, "until", json_time(until_ms));
    screen_set(p->s, "partners", json_count(m->partners));
    screen_summary(p->s,
                   "until %s only users who have logged in, and %s, may send mail. All others get "
                   "a 451, and try again later",
                   time_format(until_ms, until), COUNT(m->partners, "partner", "partners"));
    return OK;
}

static enum status make_off(struct plan *p, void *arg)
{
    struct emergency *m = arg;
    if (config_read(p->c, &m->change) != OK) {
        return p->c->error.status;
    }
    p->needless = m->change.before[0] == '\0';
    screen_summary(p->s, "%s", p->needless ? "there is no emergency" : "all may send mail again");
    return OK;
}

static enum status apply(struct plan *p, void *arg)
{
    struct emergency *m = arg;
    m->change.value = m->value;
    return config_write(p->c, &m->change);
}

enum status run_emergency_on(struct ctl *c)
{
    uint64_t for_ms = c->arguments.options.for_ms;
    return for_ms == 0 || for_ms > FOR_MS_MAX
               ? ctl_usage(c, "say how long, at most 7d. For example: --for 2h")
               : plan_run(c, &(struct plan_ops){"emergency", make_on, apply},
                          &(struct emergency){.change.key = EMERGENCY_SETTING});
}

enum status run_emergency_off(struct ctl *c)
{
    return plan_run(c, &(struct plan_ops){"emergency", make_off, apply},
                    &(struct emergency){.change.key = EMERGENCY_SETTING});
}
