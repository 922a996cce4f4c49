/* Joins the copier and the gate (mailhost/copy/) with the feed. A delivered message is copied at
 * once. A visit finds the other changes. */
#include "mailhost/feed.h"

#include <string.h>

#include "base/cluster_settings.h"
#include "base/log_line.h"

static bool copies(const struct feed *f)
{
    return f->config.copy_store[0] != '\0' && f->copier.lanes_n > 0 && f->state == FEED_RUNS;
}

void feed_copy_visited(struct feed *f, struct feed_user *u, const struct visit *v)
{
    u->copy.important = feed_config_is_important(&f->config, u->name);
    if (!copies(f)) {
        return;
    }
    u->misled = v->reported ? 0 : u->misled + (v->dovecot != NULL && !u->copier_looks);
    u->copier_looks = false;
    if (v->end == VISIT_UNKNOWN_USER || !u->leads) {
        copier_forget(&f->copier, &u->copy);
        return;
    }
    if (v->first) {
        copier_mark(&f->copier, &u->copy, COPY_UNKNOWN);
    } else if (v->reported) {
        copier_reported(&f->copier, &u->copy, v->gained ? COPY_CHANGED : COPY_FLAGS, v->digest);
    }
    copier_looked(&f->copier, &u->copy, u->clean_ms, v->shrunk);
}

static void visit_quickly(struct feed *f, struct feed_user *u)
{
    u->expects_mail = true;
    feed_enqueue(f, u, FEED_QUICK_MS);
}

/* Anyone on this host may send hints. After false ones a user's hints pass the budget again. */
bool feed_copy_hinted(struct feed *f, struct feed_user *u, enum user_hint hint)
{
    if (copies(f) && hint == HINT_TOUCH) {
        copier_touch(&f->copier, &u->copy);
    }
    if (!copies(f) || hint != HINT_MAIL || !u->leads || u->failures > 0 ||
        u->misled >= FEED_MISLED_MAX) {
        return false;
    }
    copier_mark(&f->copier, &u->copy, COPY_CHANGED);
    visit_quickly(f, u);
    return true;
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

/* Repaired mailboxes have another history, so their MODSEQs do not tell what has changed. */
static void compare_in_full(struct feed_user *u)
{
    for (uint32_t i = 0; u != NULL && i < u->mailboxes_n; i++) {
        u->mailboxes[i].cursor.resync = true;
    }
}

static void look(struct copier *c, struct copy_user *copy)
{
    struct feed *f = c->arg;
    struct feed_user *u = container_of(copy, struct feed_user, copy);
    if (copy->repair.kind == REPAIR_NONE) {
        u->copier_looks = true;
        visit_quickly(f, u);
    } else if (copy->verify_ms == 0) { /* mail has come home */
        feed_take_hint(f, u->name, HINT_TOUCH);
    } else {
        if (copy->repair.kind == REPAIR_RESTORE) {
            compare_in_full(u);
        }
        u->patient_until_ms = 0;
        feed_enqueue(f, u, SCHEDULE_REPORT_MS);
    }
}

static void on_copied(struct gate *g, const char *user, bool repaired)
{
    struct feed *f = g->arg;
    struct feed_user *u = roster_find(&f->roster, user);
    if (repaired) {
        compare_in_full(u);
        feed_take_hint(f, user, HINT_TOUCH);
    } else if (u != NULL && copies(f)) {
        visit_quickly(f, u);
    }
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
        u->raised_ms = uv_now(f->loop);
    }
    feed_take_hint(f, user, HINT_EVENT);
}

/* ---- the partner ---- */

/* The copier and the gate stay from the first partner on. */
static enum status open_ends(struct feed *f, struct error *e)
{
    if (f->copier.lanes_n == 0) {
        if (copier_start(&f->copier) != OK) {
            return error_set(e, STATUS_NO_MEMORY, "out of memory");
        }
        for (uint64_t i = 0; i < f->config.imap_children_max; i++) {
            dsync_init(&f->slots[i].dovecot, f->loop, &f->config);
        }
    }
    return f->gate.acceptor.open ? OK : gate_start(&f->gate, e);
}

static void begin_again(void *arg, struct feed_user *u)
{
    struct feed *f = arg;
    copier_forget(&f->copier, &u->copy);
    if (copies(f) && u->leads) {
        copier_mark(&f->copier, &u->copy, COPY_UNKNOWN);
    }
}

/* The cluster may switch copying off, but it cannot replace a partner that the file names. */
static void on_partner(void *arg, const char *to)
{
    struct feed *f = arg;
    struct error e = {0};
    to = strcmp(to, COPY_OFF) == 0 ? "" : f->config.copy_to[0] != '\0' ? f->config.copy_to : to;
    if (f->state != FEED_RUNS || strlen(to) >= sizeof(f->partner)) {
        return;
    }
    if (feed_config_pair(&f->config, to) && open_ends(f, &e) != OK) {
        log_error("event=copy.not_started why=\"%s\" then=\"it is tried again\"", e.text);
    }
    if (strcmp(f->partner, to) != 0 && f->copier.lanes_n > 0) {
        log_info("event=copy.partner to=\"%s\"", to);
        snprintf(f->partner, sizeof(f->partner), "%s", to);
        gate_hang_up(&f->gate);
        copier_redial(&f->copier);
        roster_each(&f->roster, begin_again, f);
    }
}

enum status feed_copy_start(struct feed *f, struct error *e)
{
    f->copier.loop = f->gate.loop = f->connections;
    f->copier.config = f->gate.config = &f->config;
    f->copier.tls = f->gate.tls = &f->tls;
    f->copier.problems = &f->problems;
    f->copier.name_here = name_here;
    f->copier.look = look;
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
    if (f->once || !f->config.dovecot) {
        return OK;
    }
    f->status.throttle = &f->copier.throttle;
    f->status.partner = on_partner;
    memcpy(f->partner, f->config.copy_to, sizeof(f->partner));
    return f->partner[0] != '\0' ? open_ends(f, e) : OK;
}

void feed_copy_turn(void *feed)
{
    copier_turn(&((struct feed *)feed)->copier);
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
    for (uint64_t i = 0; f->copier.lanes_n > 0 && i < f->config.imap_children_max; i++) {
        dsync_close(&f->slots[i].dovecot, dsync_ignore);
    }
}

void feed_copy_deinit(struct feed *f)
{
    takeover_deinit(&f->takeover);
    copier_deinit(&f->copier);
    gate_deinit(&f->gate);
}
