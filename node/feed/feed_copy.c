/* Joins the copier and the gate (node/bodies/) with the feed. A user is copied after a visit has
 * reported the changes, so that the record knows what the home has before the copy gets it. */
#include "node/feed/feed.h"

void feed_copy_visited(struct feed *f, struct feed_user *u, const struct visit *v)
{
    if (f->config.copy_to[0] == '\0' || f->once || f->state != FEED_RUNS) {
        return;
    }
    if (v->end == VISIT_UNKNOWN_USER || !u->leads) {
        copier_forget(&f->copier, &u->copy);
    } else if (v->reported) {
        copier_mark(&f->copier, &u->copy, COPY_CHANGED);
    } else if (v->first) {
        copier_mark(&f->copier, &u->copy, COPY_UNKNOWN);
    }
}

void feed_copy_hinted(struct feed *f, struct feed_user *u, enum user_hint hint)
{
    if (f->copier.lanes_n > 0 && hint == HINT_TOUCH) {
        copier_touch(&f->copier, &u->copy);
    }
}

static void on_suspect(struct copier *c, struct copy_user *u)
{
    feed_take_hint(c->arg, u->name, u->mend.kind != MEND_NONE ? HINT_TOUCH : HINT_EVENT);
}

static void name_here(struct copier *c, char *name)
{
    const struct feed *f = c->arg;
    mailbox_name_swap_separator(name, f->world.separator);
}

static void gate_name_here(struct gate *g, char *name)
{
    struct feed *f = g->arg;
    name_here(&f->copier, name);
}

/* The mailboxes have another history now, so their MODSEQs do not tell what has changed. */
static void on_restored(struct copier *c, struct copy_user *copy)
{
    struct feed_user *u = container_of(copy, struct feed_user, copy);
    for (uint32_t i = 0; i < u->mailboxes_n; i++) {
        u->mailboxes[i].cursor.resync = true;
    }
    feed_take_hint(c->arg, u->name, HINT_TOUCH);
}

static void on_copied(struct gate *g, const char *user)
{
    feed_take_hint(g->arg, user, HINT_EVENT);
}

/* An unfinished first sweep knows nothing. Later changes may be unreported for a moment. */
static bool is_reported(struct gate *g, const char *user)
{
    struct feed *f = g->arg;
    const struct feed_user *u = roster_find(&f->roster, user);
    return f->swept && (u == NULL || u->clean_ms != 0 || u->pending_since_ms == 0);
}

/* From now on the user's losses here are those of a home. */
static void on_taken(struct takeover *t, const char *user)
{
    struct feed *f = t->arg;
    struct feed_user *u = roster_find(&f->roster, user);
    if (u != NULL) {
        u->leads = true;
    }
    feed_take_hint(f, user, HINT_EVENT);
}

enum status feed_copy_start(struct feed *f, struct error *e)
{
    f->copier.loop = f->gate.loop = f->connections;
    f->copier.config = f->gate.config = &f->config;
    f->copier.tls = f->gate.tls = &f->tls;
    f->copier.troubles = &f->troubles;
    f->copier.suspect = on_suspect;
    f->copier.name_here = name_here;
    f->copier.restored = on_restored;
    f->gate.name_here = gate_name_here;
    f->copier.uplink = f->gate.uplink = &f->uplink;
    f->gate.copied = on_copied;
    f->gate.reported = is_reported;
    f->copier.arg = f->gate.arg = f;
    f->takeover = (struct takeover){.loop = f->loop,
                                    .config = &f->config,
                                    .uplink = &f->uplink,
                                    .gate = &f->gate,
                                    .positions = &f->positions,
                                    .taken = on_taken,
                                    .arg = f};
    if (f->once) {
        return OK;
    }
    if (f->config.copy_to[0] != '\0' && copier_start(&f->copier) != OK) {
        return error_set(e, STATUS_NO_MEMORY, "out of memory");
    }
    return f->config.copy_listen[0] != '\0' ? gate_start(&f->gate, e) : OK;
}

void feed_copy_tick(struct feed *f)
{
    copier_tick(&f->copier);
    if (f->config.dovecot && !f->once) {
        takeover_tick(&f->takeover);
    }
}

void feed_copy_stop(struct feed *f)
{
    takeover_stop(&f->takeover);
    copier_stop(&f->copier);
    gate_stop(&f->gate);
}

void feed_copy_deinit(struct feed *f)
{
    takeover_deinit(&f->takeover);
    copier_deinit(&f->copier);
}
