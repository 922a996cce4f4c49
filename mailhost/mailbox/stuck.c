#include "mailhost/mailbox/stuck.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/log_line.h"

void stuck_init(struct stuck *s, uv_loop_t *loop, uint64_t locked_after_ms,
                struct problems *problems)
{
    memset(s, 0, sizeof(*s));
    s->loop = loop;
    s->locked_after_ms = locked_after_ms;
    s->problems = problems;
}

/* Returns NULL if there is no memory. Then the feed goes on, and does not report this user. */
static struct user_stuck *state_of(struct stuck *s, struct feed_user *u, uint64_t silent_ms)
{
    if (u->stuck == NULL) {
        u->stuck = calloc(1, sizeof(*u->stuck));
        if (u->stuck != NULL) {
            uint64_t now = uv_now(s->loop);
            u->stuck->since_ms = now > silent_ms ? now - silent_ms : 0;
        }
    }
    return u->stuck;
}

/* ---- the look ---- */

static void look(uv_work_t *w)
{
    struct stuck *s = w->data;
    s->found = lock_holder_find(s->group, &s->holder);
}

static void looked(uv_work_t *w, int status)
{
    struct stuck *s = w->data;
    struct user_stuck *x = s->user->stuck;
    s->busy = false;
    if (status == 0 && s->found && x != NULL) {
        x->known = true;
        x->holder = s->holder;
    }
}

void stuck_look(struct stuck *s, struct feed_user *u, int64_t group, uint64_t silent_ms)
{
    if (s->busy || state_of(s, u, silent_ms) == NULL) {
        return;
    }
    s->user = u;
    s->group = group;
    s->found = false;
    s->work.data = s;
    s->busy = uv_queue_work(s->loop, &s->work, look, looked) == 0;
}

static struct problem_facts facts_of(const struct user_stuck *x, uint64_t now_ms)
{
    const struct lock_holder *h = &x->holder;
    const char *command = h->command[0] != '\0' ? h->command : "?";
    struct problem_facts f = {.numbers = {now_ms - x->since_ms}};
    if (!x->known) {
        return f;
    }
    f.numbers[1] = (uint64_t)h->pid;
    f.numbers[2] = h->age_s * 1000;
    if (h->host[0] != '\0') {
        f.cause = CAUSE_LOCKED_FAR;
        f.names[0] = h->host;
        f.names[1] = h->file;
    } else if (h->file[0] != '\0') {
        f.cause = CAUSE_LOCKED_FILE;
        f.names[0] = h->file;
        f.names[1] = command;
    } else {
        f.cause = CAUSE_LOCKED;
        f.names[0] = command;
    }
    return f;
}

void stuck_silent(struct stuck *s, struct feed_user *u, uint64_t silent_ms)
{
    struct user_stuck *x = state_of(s, u, silent_ms);
    uint64_t now = uv_now(s->loop);
    struct words words;
    if (x == NULL || now - x->since_ms < s->locked_after_ms) {
        return;
    }
    struct problem_facts facts = facts_of(x, now);
    problem_raise(s->problems, PROBLEM_USER_STUCK, u->name, clock_wall_ms(&clock_system), &facts);
    if (x->said) {
        return;
    }
    x->said = true;
    problem_words(PROBLEM_USER_STUCK, &facts, &words);
    log_error("event=feed.user_stuck message=%s user=%s pid=%lld text=\"%s\"", words.id, u->name,
              (long long)(x->known ? x->holder.pid : 0), words.text);
}

void stuck_over(struct stuck *s, struct feed_user *u)
{
    if (u->stuck == NULL) {
        return;
    }
    if (u->stuck->said) {
        problem_clear(s->problems, PROBLEM_USER_STUCK, u->name);
        log_info("event=feed.user_answers user=%s after_s=%llu", u->name,
                 (unsigned long long)((uv_now(s->loop) - u->stuck->since_ms) / 1000));
    }
    free(u->stuck);
    u->stuck = NULL;
}

bool stuck_holder_ended(struct feed_user *u)
{
    struct user_stuck *x = u->stuck;
    bool ended = x != NULL && x->known && x->holder.pid > 0 && x->holder.host[0] == '\0' &&
                 kill((pid_t)x->holder.pid, 0) != 0 && errno == ESRCH;
    if (ended) {
        x->known = false;
    }
    return ended;
}

bool stuck_named(const struct feed_user *u)
{
    return u->stuck != NULL && u->stuck->said;
}
