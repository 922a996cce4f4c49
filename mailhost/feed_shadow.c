/* Joins the shadows (mailhost/shadow/shadows.h) with the feed. */
#include "mailhost/feed.h"

#include <stdlib.h>
#include <string.h>

#include "base/clock.h"

static enum status take_shadows(struct gate *g, struct connection *c, const struct frame *f)
{
    struct shadows *s = ((struct feed *)g->arg)->shadows;
    if (f == NULL) {
        intake_closed(&s->intake, c);
        return OK;
    }
    return intake_frame(&s->intake, c, f->payload);
}

static bool is_whole(const struct feed_user *u)
{
    return u != NULL && u->clean_ms != 0 && !u->inbox_replaced &&
           u->copy[COPY_PARTNER].repair.kind == REPAIR_NONE;
}

/* If the map still kept the user out, Postfix would defer the replay for minutes. */
static bool takes_mail(struct replay *r, const struct home_user *u, bool restored)
{
    struct feed *f = container_of(r, struct shadows, replay)->arg;
    return !u->home.closed && routes_in_force(&f->routes, u) &&
           (!restored ||
            (is_whole(roster_find(&f->roster, u->name)) && accounts_know_owner(&f->accounts, u)));
}

/* The other store must not lend what is about to be replayed, or has arrived by a replay. */
static bool get_replayed(struct copier *c, const char *user, const struct buffer **out)
{
    struct shadows *s = ((struct feed *)c->arg)->shadows;
    const struct spool_user *u = spool_user(&s->spool, user, false);
    *out = u != NULL ? &u->replayed : NULL;
    return !replay_is_due(&s->replay, user);
}

enum status feed_shadow_open(struct feed *f, struct error *e)
{
    if (f->once || f->config.shadow == SHADOWS_OFF) {
        return OK;
    }
    if (f->config.state_directory[0] == '\0') {
        return error_set(e, STATUS_INVALID, "[postfix] shadow: also set [feed] state_directory");
    }
    struct shadows *s = f->shadows = calloc(1, sizeof(*s));
    if (s == NULL) {
        return error_set(e, STATUS_NO_MEMORY, "out of memory");
    }
    s->loop = f->connections;
    s->config = &f->config;
    s->tls = &f->tls;
    s->homes = &f->homes;
    s->problems = &f->problems;
    s->queues = &f->queues;
    s->replay.takes_mail = takes_mail;
    s->arg = f;
    return shadows_open(s, e);
}

void feed_shadow_start(struct feed *f)
{
    if (f->shadows != NULL) {
        f->gate.shadows = take_shadows;
        f->copiers[COPY_PARTNER].replayed = f->copiers[COPY_THIRD].replayed = get_replayed;
        f->takeover.shadows = f->status.shadows = f->shadows;
        shadows_start(f->shadows);
    }
}

/* postconf writes the setting in one line. */
static bool requires_our_milter(const char *directory)
{
    char line[SETTING_ITEM_MAX + 300];
    bool requires = false;
    snprintf(line, sizeof(line), "%s/main.cf", directory);
    FILE *in = fopen(line, "re");
    while (in != NULL && !requires && fgets(line, sizeof(line), in) != NULL) {
        requires = strstr(line, "mailquorum_milter") == line && strstr(line, "tempfail") != NULL;
    }
    if (in != NULL) {
        fclose(in);
    }
    return requires;
}

void feed_shadow_tick(struct feed *f)
{
    if (f->shadows != NULL && f->state != FEED_CLOSING) {
        shadows_tick(f->shadows);
    } else if (f->config.shadow == SHADOWS_OFF && f->queues.state == QUEUE_SET_FOLLOWS &&
               f->queues.n > 0 && uv_now(f->loop) >= f->leftover_ms) {
        f->leftover_ms = uv_now(f->loop) + SHADOWS_RECHECK_MS;
        if (requires_our_milter(f->queues.feeds[0]->directory)) {
            problem_raise(&f->problems, PROBLEM_DEFERS, "", clock_wall_ms(&clock_system),
                          &(struct problem_facts){.cause = CAUSE_UNSET});
        } else {
            problem_clear(&f->problems, PROBLEM_DEFERS, "");
        }
    }
}
