#include "ctl/cluster/layout_change.h"

#include <poll.h>
#include <stdlib.h>

#include "ctl/setup/join.h"
#include "ctl/cluster/status.h"

#define WATCH_MS    250
#define VOTERS_MIN  3u
#define MEMBERS_FIT (MEMBERS_MAX - 4u) /* the rest is for replicas that are being replaced */

static enum status look(struct layout_change *l)
{
    enum status s = ctl_newest_layout(l->c, &l->before);
    s = s == OK ? status_fetch_patiently(l->c) : s;
    for (unsigned i = 0; s == OK && l->view == NULL && i < l->c->view->shards_n; i++) {
        const struct view_shard *seen = &l->c->view->shards[i];
        l->leaderless[seen->shard % SHARDS_MAX] = seen->leader < 0;
    }
    l->view = l->c->view;
    return s;
}

Mq__LayoutNode *layout_change_node(struct layout_change *l)
{
    const Mq__LayoutNode *n;
    return ctl_node(l->c, l->c->arguments.args[0], &n) == OK
               ? layout_node(&l->next->message, n->node)
               : NULL;
}

/* ---- checks ---- */

static void check(struct plan *p, const char *name, const char *text, const char *culprit)
{
    screen_line(p->s, "  %s %s%s%s", culprit == NULL ? "ok" : "NO", text,
                culprit == NULL ? "" : ": see ", culprit == NULL ? "" : culprit);
    plan_check(p, name, culprit == NULL, text);
}

static bool shall_vote(const Mq__LayoutNode *n)
{
    return n != NULL && n->role != ROLE_STANDBY && n->maintenance < MAINTENANCE_SUSPENDED;
}

/* Counts the voters at one site, or at all sites if `site` is NULL. */
static unsigned voters_of(const Mq__Layout *f, const Mq__LayoutShard *s, const char *site)
{
    unsigned voters = 0;
    for (size_t i = 0; s != NULL && i < s->n_members; i++) {
        const Mq__LayoutNode *n = layout_node(f, s->members[i]->node);
        voters += shall_vote(n) && (site == NULL || strcmp(n->site, site) == 0);
    }
    return voters;
}

/* A replaced node is gone at once. A node that leaves helps until its successor votes. */
static bool keeps_quorum(const struct layout_change *l, const struct view_shard *s)
{
    unsigned good = 0, stay = 0, good_stay = 0, data = 0;
    for (unsigned i = 0; i < s->replicas_n; i++) {
        const struct view_replica *r = &s->replicas[i];
        const Mq__LayoutNode *n = layout_node(&l->next->message, l->view->nodes[r->node].node);
        bool works = r->voter && r->ok && n != NULL && n->joined != l->next->message.version;
        good += works;
        stay += r->voter && shall_vote(n);
        good_stay += works && shall_vote(n);
        data += works && shall_vote(n) && n->role == ROLE_DATA;
    }
    return s->leader >= 0 && good > s->voters / 2 && good_stay > stay / 2 && data > 0;
}

/* A shard without a leader blocks no change, unless the change takes a vote or a state from it. */
static bool is_left_alone(const struct layout_change *l, const struct view_shard *s)
{
    for (unsigned i = 0; i < s->replicas_n; i++) {
        const struct view_replica *r = &s->replicas[i];
        const Mq__LayoutNode *n = layout_node(&l->next->message, l->view->nodes[r->node].node);
        if (r->voter && r->ok && (!shall_vote(n) || n->joined == l->next->message.version)) {
            return false;
        }
    }
    screen_line(&l->c->screen, "  warning: %s has no leader. It changes when it has one again",
                s->name);
    return true;
}

/* In a new shard suspended nodes vote too, until it has a leader. */
static bool most_are_up(const struct cluster_view *v)
{
    int lead = 0;
    for (unsigned i = 0; i < v->nodes_n; i++) {
        lead += v->nodes[i].role == ROLE_STANDBY ? 0 : v->nodes[i].up ? 1 : -1;
    }
    return lead > 0;
}

static void warn_of_site(struct layout_change *l)
{
    const Mq__Layout *f = &l->next->message;
    const Mq__LayoutShard *directory = layout_shard(f, SHARD_DIRECTORY);
    unsigned all = voters_of(f, directory, NULL);
    for (size_t i = 0; i < f->n_nodes; i++) {
        unsigned there = voters_of(f, directory, f->nodes[i]->site);
        if (all - there <= all / 2) {
            screen_line(&l->c->screen,
                        "  warning: the loss of %s then stops the cluster (%u of %u votes)",
                        f->nodes[i]->site, there, all);
            return;
        }
    }
}

static void check_all(struct plan *p, struct layout_change *l)
{
    const Mq__Layout *next = &l->next->message;
    const char *changing = NULL, *weak = NULL, *size = NULL;
    for (size_t i = 0; i < l->before->n_nodes; i++) {
        const Mq__LayoutNode *n = l->before->nodes[i];
        changing = n->joining || n->maintenance == MAINTENANCE_LEAVES ? "clusterctl member watch"
                                                                      : changing;
    }
    for (size_t i = 0; i < next->n_shards; i++) {
        const Mq__LayoutShard *s = next->shards[i], *was = layout_shard(l->before, s->shard);
        const struct view_shard *seen = cluster_view_shard(l->view, s->shard);
        unsigned voters = voters_of(next, s, NULL);
        bool few = voters < VOTERS_MIN && seen != NULL && voters < seen->voters;
        bool works = was == NULL ? most_are_up(l->view)
                                 : seen != NULL && (seen->leader < 0 ? is_left_alone(l, seen)
                                                                     : keeps_quorum(l, seen));
        weak = works ? weak : "clusterctl status";
        size = few || s->n_members > MEMBERS_FIT ? "clusterctl shards" : size;
    }
    if (!l->urgent) {
        check(p, "alone", "no other node is joining or leaving", changing);
    }
    check(p, "quorum", "no shard loses a majority that works", weak);
    check(p, "size", "no shard falls below 3 voters or grows beyond 12 members", size);
    warn_of_site(l);
}

/* ---- progress ---- */

/* A node that is down can't take its role. That holds up only its own joining. */
static void open_work(const struct layout_change *l, const struct view_shard *s, struct sentence *t)
{
    for (unsigned i = 0; i < s->replicas_n && t->used == 0; i++) {
        const struct view_replica *r = &s->replicas[i];
        const struct view_node *node = &l->view->nodes[r->node];
        const Mq__LayoutNode *n = layout_node(l->before, node->node);
        if (n != NULL && n->joining && !node->up) {
            sentence_add(t, "%s is not heard. Has clusterctl join run there?", node->name);
        } else if (r->pending && shall_vote(n) && node->up) {
            sentence_add(t, "%s catches up in %s: %s, %s behind", node->name, s->name,
                         r->known ? r->state : "it starts",
                         COUNT(r->lag_entries, "entry", "entries"));
        } else if (r->pending && !shall_vote(n)) {
            sentence_add(t,
                         r->voter
                             ? "%s gives up its vote in %s when the rest of its site is in order"
                             : "%s gets its new role in %s",
                         node->name, s->name);
        } else if (n != NULL && n->maintenance == MAINTENANCE_DRAINED &&
                   s->leader == (int)r->node) {
            sentence_add(t, "%s hands %s over", node->name, s->name);
        }
    }
}

/* Says the first thing that is not done yet, or nothing. */
static void progress(const struct layout_change *l, struct sentence *t)
{
    for (size_t i = 0; i < l->before->n_shards && t->used == 0; i++) {
        const struct view_shard *s = cluster_view_shard(l->view, l->before->shards[i]->shard);
        if (s != NULL && s->leader >= 0) {
            open_work(l, s, t);
        } else if (!l->leaderless[l->before->shards[i]->shard]) {
            sentence_add(t, "%s elects a leader", l->before->shards[i]->name);
        }
    }
    for (size_t i = 0; i < l->view->said->n_nodes && t->used == 0; i++) {
        const Mq__NodeView *v = l->view->said->nodes[i];
        const Mq__LayoutNode *n = layout_node(l->before, v->node);
        if (n == NULL || n->joining || n->maintenance == MAINTENANCE_LEAVES ||
            (v->up && v->layout < l->before->version)) {
            sentence_add(t, "the nodes record the change");
        }
    }
}

static enum status watch(struct layout_change *l)
{
    const struct options *o = &l->c->arguments.options;
    char now[400], last[sizeof(now)] = "";
    uint64_t until_ms = o->timeout_ms != 0 ? caller_now_ms() + o->timeout_ms : UINT64_MAX;
    struct sentence t;
    ctl_endless(l->c);
    do {
        (void)poll(NULL, 0, WATCH_MS);
        l->c->deadline_at_ms = caller_now_ms() + 3 * CTL_TIMEOUT_MS;
        if (look(l) != OK) {
            return l->c->error.status;
        }
        sentence_init(&t, now, sizeof(now));
        progress(l, &t);
        if (t.used == 0) {
            return OK;
        }
        text_clean(now);
        if (!o->quiet && strcmp(now, last) != 0) {
            fprintf(l->c->err, "%s\n", now);
            memcpy(last, now, sizeof(last));
        }
    } while (caller_now_ms() < until_ms);
    return ctl_refuse(l->c, STATUS_TIMEOUT, "the change goes on without this command: %s", now);
}

/* ---- plan and submit ---- */

static enum status make(struct plan *p, void *arg)
{
    struct layout_change *l = arg;
    if (look(l) != OK) {
        return l->c->error.status;
    }
    l->next = layout_draft_new(l->before);
    enum status s = l->next != NULL
                        ? l->edit(l)
                        : ctl_refuse(l->c, STATUS_INTERNAL, "the node's answer cannot be read");
    if (s == OK) {
        plan_add_number(p, l->before->version);
        plan_add_text(p, l->effect);
        check_all(p, l);
        text_format(p->undo, sizeof(p->undo), "%s", l->undo);
        screen_set(p->s, "effect", json_text(l->effect));
        screen_summary(p->s, "%s", l->effect);
    }
    return s;
}

/* The file stays if the outcome is unknown, because the cluster may expect this certificate. */
static enum status submit_with_file(struct layout_change *l, Mq__Command *command, struct screen *s)
{
    struct ctl *c = l->c;
    struct invitation file;
    enum status status = invitation_begin(&file, c, &l->next->message, l->invited, &c->error);
    if (status != OK) {
        return status;
    }
    status = ctl_submit(c, NULL, SHARD_DIRECTORY, command);
    if (invitation_end(&file, c->answer.outcome != MQ__OUTCOME__OUTCOME_REFUSED, &c->error) != OK) {
        return c->error.status;
    }
    screen_set(s, "file", json_text(file.path));
    screen_note(s, "next: move %s to the new machine. It has secret keys.", file.path);
    screen_note(s, "Run there: clusterctl join %s.join", l->invited->name);
    screen_note(s, "Follow it here: clusterctl member watch");
    return status;
}

static enum status apply(struct plan *p, void *arg)
{
    struct layout_change *l = arg;
    const struct options *o = &l->c->arguments.options;
    Mq__Command command = COMMAND_OF(LAYOUT, layout, &l->next->message);
    bool waits = l->invited == NULL && !o->no_wait;
    text_format(l->next->reason, sizeof(l->next->reason), "%s%s%s",
                o->reason != NULL ? o->reason : "", o->reason != NULL ? ": " : "", l->effect);
    screen_summary(p->s, "%s: %s", waits ? "done" : "begun", l->effect);
    enum status s = l->invited != NULL ? submit_with_file(l, &command, p->s)
                                       : ctl_submit(l->c, NULL, SHARD_DIRECTORY, &command);
    if (l->advice != NULL) {
        screen_note(p->s, "%s", l->advice);
    }
    return s == OK && waits ? watch(l) : s;
}

enum status layout_change_run(struct ctl *c, enum status (*edit)(struct layout_change *l))
{
    static const struct plan_ops ops = {"layout_change", make, apply};
    struct layout_change l = {.c = c, .edit = edit};
    random_init_system(&l.random);
    enum status s = plan_run(c, &ops, &l);
    free(l.next);
    return s;
}

enum status run_member_watch(struct ctl *c)
{
    screen_summary(ctl_screen(c, "layout_change"), "done: no node is joining or leaving");
    return watch(&(struct layout_change){.c = c});
}
