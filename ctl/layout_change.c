#include "ctl/layout_change.h"

#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>

#include "base/hash.h"
#include "ctl/join.h"
#include "ctl/status.h"

#define WATCH_MS    250
#define VOTERS_MIN  3u
#define MEMBERS_FIT (MEMBERS_MAX - 4u) /* the rest is for replicas that are being replaced */

static enum status look(struct layout_change *l, enum exit_code *out_code)
{
    struct call_answer a = {0};
    cluster_view_free(l->view);
    l->view = NULL;
    enum status s = ctl_newest_founding(l->c, &l->before, out_code);
    s = s == OK ? status_fetch(l->c, STATUS_EXPLAIN_NOTHING, &l->view, &a, out_code) : s;
    ctl_source(l->c, &l->screen, &a);
    return s;
}

Mq__FoundingNode *layout_change_node(struct layout_change *l, enum exit_code *out_code)
{
    const Mq__FoundingNode *n;
    return ctl_node(l->c, l->c->arguments.args[0], &n, out_code) == OK
               ? layout_node(&l->next->message, n->node)
               : NULL;
}

/* ---- checks ---- */

static void check(struct layout_change *l, const char *name, const char *text, const char *culprit)
{
    screen_line(&l->screen, "  %s %s%s%s", culprit == NULL ? "ok" : "NO", text,
                culprit == NULL ? "" : ": see ", culprit == NULL ? "" : culprit);
    json_array_append_new(
        json_object_get(l->screen.data, "rails"),
        json_pack("{s:s, s:b, s:s}", "name", name, "ok", culprit == NULL, "text", text));
    l->refused = l->refused || culprit != NULL;
}

static bool shall_vote(const Mq__FoundingNode *n)
{
    return n != NULL && n->role != ROLE_STANDBY && n->duty < DUTY_SUSPENDED;
}

/* site NULL: all. */
static unsigned voters_of(const Mq__Founding *f, const Mq__FoundingShard *s, const char *site)
{
    unsigned voters = 0;
    for (size_t i = 0; s != NULL && i < s->n_members; i++) {
        const Mq__FoundingNode *n = layout_node(f, s->members[i]->node);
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
        const Mq__FoundingNode *n = layout_node(&l->next->message, l->view->nodes[r->node].node);
        bool works = r->voter && r->ok && n != NULL && n->joined != l->next->message.version;
        good += works;
        stay += r->voter && shall_vote(n);
        good_stay += works && shall_vote(n);
        data += works && shall_vote(n) && n->role == ROLE_DATA;
    }
    return s->leader >= 0 && good > s->voters / 2 && good_stay > stay / 2 && data > 0;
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
    const Mq__Founding *f = &l->next->message;
    const Mq__FoundingShard *directory = layout_shard(f, SHARD_DIRECTORY);
    unsigned all = voters_of(f, directory, NULL);
    for (size_t i = 0; i < f->n_nodes; i++) {
        unsigned there = voters_of(f, directory, f->nodes[i]->site);
        if (all - there <= all / 2) {
            screen_line(&l->screen,
                        "  warning: the loss of %s then stops the cluster (%u of %u votes)",
                        f->nodes[i]->site, there, all);
            return;
        }
    }
}

static void check_all(struct layout_change *l)
{
    const Mq__Founding *next = &l->next->message;
    const char *changing = NULL, *weak = NULL, *size = NULL;
    for (size_t i = 0; i < l->before->n_nodes; i++) {
        const Mq__FoundingNode *n = l->before->nodes[i];
        changing = n->joining || n->duty == DUTY_LEAVES ? "clusterctl member watch" : changing;
    }
    for (size_t i = 0; i < next->n_shards; i++) {
        const Mq__FoundingShard *s = next->shards[i], *was = layout_shard(l->before, s->shard);
        const struct view_shard *seen = cluster_view_shard(l->view, s->shard);
        unsigned voters = voters_of(next, s, NULL);
        bool few = voters < VOTERS_MIN && seen != NULL && voters < seen->voters;
        bool works = was == NULL ? most_are_up(l->view) : seen != NULL && keeps_quorum(l, seen);
        weak = works ? weak : "clusterctl status";
        size = few || s->n_members > MEMBERS_FIT ? "clusterctl shards" : size;
    }
    json_object_set_new(l->screen.data, "rails", json_array());
    if (!l->urgent) {
        check(l, "alone", "no other node is joining or leaving", changing);
    }
    check(l, "quorum", "each shard has a leader, and keeps a majority that works", weak);
    check(l, "size", "no shard falls below 3 voters or grows beyond 12 members", size);
    warn_of_site(l);
}

/* ---- progress ---- */

/* A node that is down can't take its seat. That holds up only its own joining. */
static void open_work(const struct layout_change *l, const struct view_shard *s, struct sentence *t)
{
    for (unsigned i = 0; i < s->replicas_n && t->used == 0; i++) {
        const struct view_replica *r = &s->replicas[i];
        const struct view_node *node = &l->view->nodes[r->node];
        const Mq__FoundingNode *n = layout_node(l->before, node->node);
        if (n != NULL && n->joining && !node->up) {
            sentence_add(t, "%s is not heard. Has clusterctl join run there?", node->name);
        } else if (r->pending && shall_vote(n) && node->up) {
            sentence_add(t, "%s catches up in %s: %s, %s behind", node->name, s->name,
                         r->own ? r->state : "it starts",
                         COUNT(r->lag_entries, "entry", "entries"));
        } else if (r->pending && !shall_vote(n)) {
            sentence_add(t,
                         r->voter
                             ? "%s gives up its vote in %s when the rest of its site is in order"
                             : "%s gets its new role in %s",
                         node->name, s->name);
        } else if (n != NULL && n->duty == DUTY_DRAINED && s->leader == (int)r->node) {
            sentence_add(t, "%s hands %s over", node->name, s->name);
        }
    }
}

/* Says the first thing that is not done yet, or nothing. */
static void progress(const struct layout_change *l, struct sentence *t)
{
    for (size_t i = 0; i < l->before->n_shards && t->used == 0; i++) {
        const struct view_shard *s = cluster_view_shard(l->view, l->before->shards[i]->shard);
        if (s == NULL || s->leader < 0) {
            sentence_add(t, "%s elects a leader", l->before->shards[i]->name);
        } else {
            open_work(l, s, t);
        }
    }
    for (size_t i = 0; i < l->view->said->n_nodes && t->used == 0; i++) {
        const Mq__NodeView *v = l->view->said->nodes[i];
        const Mq__FoundingNode *n = layout_node(l->before, v->node);
        if (n == NULL || n->joining || n->duty == DUTY_LEAVES ||
            (v->up && v->layout < l->before->version)) {
            sentence_add(t, "the nodes record the change");
        }
    }
}

static enum exit_code watch(struct layout_change *l)
{
    const struct options *o = &l->c->arguments.options;
    char now[400], last[sizeof(now)] = "";
    uint64_t until_ms = o->timeout_ms != 0 ? caller_now_ms() + o->timeout_ms : UINT64_MAX;
    struct sentence t;
    enum exit_code code;
    ctl_endless(l->c);
    do {
        (void)poll(NULL, 0, WATCH_MS);
        l->c->deadline_at_ms = caller_now_ms() + 3 * CTL_TIMEOUT_MS;
        if (look(l, &code) != OK) {
            return code;
        }
        sentence_init(&t, now, sizeof(now));
        progress(l, &t);
        if (t.used == 0) {
            return EXIT_HEALTHY;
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

static enum exit_code submit(struct layout_change *l)
{
    const struct options *o = &l->c->arguments.options;
    Mq__RequestHeader header = MQ__REQUEST_HEADER__INIT;
    Mq__Command command = MQ__COMMAND__INIT;
    Mq__Result *result = NULL;
    struct call_answer a = {0};
    struct invitation file;
    struct error e = {0};
    enum exit_code code = EXIT_HEALTHY;
    text_format(l->next->reason, sizeof(l->next->reason), "%s%s%s",
                o->reason != NULL ? o->reason : "", o->reason != NULL ? ": " : "", l->effect);
    if (l->invited != NULL &&
        invitation_begin(&file, l->c, &l->next->message, l->invited, &e) != OK) {
        return ctl_fail(l->c, &e);
    }
    command.body_case = MQ__COMMAND__BODY_FOUNDING;
    command.founding = &l->next->message;
    enum status s = ctl_submit(l->c, &header, &command, CALL_REPEAT, &a, &result, &code);
    mq__result__free_unpacked(result, NULL);
    bool refused = a.outcome == MQ__OUTCOME__OUTCOME_REFUSED;
    if (l->invited == NULL) {
        return s != OK || o->no_wait ? code : watch(l);
    }
    if (invitation_end(&file, !refused, &e) != OK) {
        return ctl_fail(l->c, &e);
    }
    json_object_set_new(l->screen.data, "file", json_text(file.path));
    screen_note(&l->screen, "next: move %s to the new machine. It has secret keys.", file.path);
    screen_note(&l->screen, "Run there: clusterctl join %s.join", l->invited->name);
    screen_note(&l->screen, "Follow it here: clusterctl member watch");
    return code;
}

static enum exit_code plan_or_submit(struct layout_change *l)
{
    struct ctl *c = l->c;
    const struct options *o = &c->arguments.options;
    struct screen *s = &l->screen;
    const char *object = c->arguments.args[0];
    char hash[17];
    snprintf(hash, sizeof(hash), "%016" PRIx64,
             hash_bytes(HASH_START + l->before->version, l->effect, strlen(l->effect)));
    if (o->confirm != NULL && strcmp(o->confirm, object) != 0) {
        return ctl_refuse(c, STATUS_NOT_CONFIRMED, "--confirm %s is not %s", o->confirm, object);
    }
    if (o->apply != NULL && strcmp(o->apply, hash) != 0) {
        return ctl_refuse(c, STATUS_PLAN_STALE,
                          "the plan has changed: look at it again with --plan");
    }
    check_all(l);
    json_object_set_new(s->data, "hash", json_text(hash));
    json_object_set_new(s->data, "effect", json_text(l->effect));
    json_object_set_new(s->data, "undo", json_text(l->undo));
    text_format(s->summary, sizeof(s->summary), "PLAN %s  %s", hash, l->effect);
    if (l->refused) {
        s->severity = SEVERITY_YELLOW;
        screen_message(s, "RAIL", s->severity, "", "a condition does not hold. Nothing changed",
                       "");
        return ctl_finish(c, s, EXIT_REFUSED);
    }
    screen_note(s, "undo: %s", l->undo);
    if ((c->arguments.command->marks & COMMAND_DANGEROUS) != 0 && o->apply == NULL &&
        o->confirm == NULL) {
        return ctl_finish_plan(c, s, object, hash);
    }
    text_format(s->summary, sizeof(s->summary), "%s: %s",
                l->invited != NULL || o->no_wait ? "begun" : "done", l->effect);
    enum exit_code code = submit(l);
    if (l->advice != NULL) {
        screen_note(s, "%s", l->advice);
    }
    return code == EXIT_HEALTHY ? ctl_finish(c, s, code) : code;
}

enum exit_code layout_change_run(struct ctl *c, enum exit_code (*edit)(struct layout_change *l))
{
    struct layout_change l = {.c = c};
    enum exit_code code;
    random_init_system(&l.random);
    screen_init(&l.screen, "layout_change");
    if (look(&l, &code) == OK) {
        l.next = layout_draft_new(l.before);
        code = l.next != NULL ? edit(&l)
                              : ctl_refuse(c, STATUS_INTERNAL, "the node's answer cannot be read");
        code = code == EXIT_HEALTHY ? plan_or_submit(&l) : code;
    }
    screen_deinit(&l.screen);
    cluster_view_free(l.view);
    free(l.next);
    return code;
}

enum exit_code run_member_watch(struct ctl *c)
{
    struct layout_change l = {.c = c};
    screen_init(&l.screen, "layout_change");
    enum exit_code code = watch(&l);
    if (code == EXIT_HEALTHY) {
        snprintf(l.screen.summary, sizeof(l.screen.summary), "done: no node is joining or leaving");
        screen_print(&l.screen, &c->arguments.options, c->out);
    }
    screen_deinit(&l.screen);
    cluster_view_free(l.view);
    return code;
}
