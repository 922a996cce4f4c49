/* clusterctl recover makes a new cluster when the majority of the old one is lost for good. It is a
 * save and a restore on one surviving data node:
 *
 * 1. It saves the whole logs of the survivors. That retires them from the old cluster, for good.
 * 2. It puts the seeds of a cluster with this one node beside the bootstrap file.
 * 3. It replaces the bootstrap file. The node sees that, puts its data aside, and begins anew.
 *
 * Before step 3 the command can be run again. The node does the rest without it. */
#include <errno.h>
#include <libgen.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/disk.h"
#include "ctl/client/plan.h"
#include "ctl/cluster/status.h"
#include "ctl/mail/store.h"
#include "ctl/setup/init.h"
#include "ctl/setup/log_key.h"
#include "ctl/setup/restore.h"
#include "ctl/setup/snapshot_save.h"
#include "proto/layout_draft.h"
#include "proto/unpack.h"

#define AGAIN_MS    250
#define ELECTION_MS 5000u

struct recovery {
    struct ctl *c;
    Mq__QueryResult *owner; /* of `old` */
    const Mq__Layout *old;
    const Mq__LayoutNode *me;
    struct layout_draft *left; /* the old layout with the surviving data nodes only */
    struct store_sums sums;
    char dir[PATH_MAX], file[PATH_MAX];
};

/* ---- the plan ---- */

static bool is_first_of_store(const struct store_sums *sums, unsigned at)
{
    for (unsigned i = 0; i < at; i++) {
        if (strcmp(sums->of[i].store, sums->of[at].store) == 0) {
            return false;
        }
    }
    return true;
}

static bool is_here(const struct recovery *r, const struct store_sum *x)
{
    return strcmp(x->site, r->me->site) == 0;
}

/* True for one row of each such store. The name of a queue has a row, too, but no mail. */
static bool is_lost_store(const struct recovery *r, unsigned at)
{
    struct store_sum all = store_sums_of(&r->sums, r->sums.of[at].store);
    return is_first_of_store(&r->sums, at) && !is_here(r, &r->sums.of[at]) &&
           all.mailboxes + all.homes > 0;
}

static enum status find_survivors(struct recovery *r, struct plan *p)
{
    const struct cluster_view *v = r->c->view;
    r->left = layout_draft_new(r->old);
    if (r->left == NULL) {
        return ctl_refuse(r->c, STATUS_NO_MEMORY, "out of memory");
    }
    for (size_t i = 0; i < r->old->n_nodes; i++) {
        const Mq__LayoutNode *n = r->old->nodes[i];
        bool up = false;
        for (unsigned j = 0; j < v->nodes_n; j++) {
            up |= v->nodes[j].node == n->node && v->nodes[j].up;
        }
        r->me = strcmp(n->name, v->node) == 0 ? n : r->me;
        if (up && n->role != ROLE_WITNESS && (!n->joining || n == r->me)) {
            plan_add_text(p, n->name);
            screen_line(p->s, "kept: all that the logs of %s hold", n->name);
        } else {
            layout_draft_remove_node(r->left, n->node);
        }
    }
    return r->me != NULL && r->me->role != ROLE_WITNESS
               ? OK
               : ctl_refuse(r->c, STATUS_INVALID, "%s has no data. Run this on a data node",
                            v->node);
}

/* What two lost stores share is no sole mail of either. So this also compares with the stores
 * here. */
static uint64_t count_loss(const struct recovery *r, const struct store_sum *x)
{
    uint64_t here = 0;
    for (const struct store_sum *y = r->sums.of; y < r->sums.of + r->sums.n; y++) {
        here += y->shard == x->shard && is_here(r, y) ? y->messages - y->sole_messages : 0;
    }
    return x->messages > here + x->sole_messages ? x->messages - here : x->sole_messages;
}

static void show_loss(const struct recovery *r, struct screen *s, json_t *rows,
                      const struct store_sum *first)
{
    uint64_t lost = 0, complete_ms = store_sums_of(&r->sums, first->store).complete_ms;
    json_t *when = json_time(complete_ms);
    const char *other = "";
    for (const struct store_sum *x = r->sums.of; x < r->sums.of + r->sums.n; x++) {
        lost += strcmp(x->store, first->store) == 0 ? count_loss(r, x) : 0;
        other = !is_here(r, x) && strcmp(x->site, first->site) != 0 ? x->site : other;
    }
    screen_line(s,
                "may be lost: %s that the store %s has and %s lacks, and all that it got after %s",
                COUNT(lost, "message", "messages"), first->store, r->me->site,
                complete_ms != 0 ? json_string_value(when) : "an unknown time");
    if (first->site[0] != '\0') {
        screen_line(s,
                    "  each lost message once, and the queues: clusterctl report lost-site %s%s%s "
                    "--local --config " NODE_CONFIG_FILE,
                    first->site, other[0] != '\0' ? " " : "", other);
    }
    json_array_append_new(
        rows, json_pack("{s:o, s:o, s:o}", "store", json_text(first->store), "messages_only_there",
                        json_count(lost), "complete_until", when));
}

static bool has_stopped_shard(const struct cluster_view *v)
{
    bool stopped = !v->quorum;
    for (unsigned i = 0; i < v->shards_n; i++) {
        stopped |= v->shards[i].leader < 0;
    }
    return stopped;
}

/* An election is no lost quorum. ELECTION_MS covers an election_timeout of up to 2 s. */
static enum status look(struct ctl *c)
{
    uint64_t until_ms = caller_now_ms() + ELECTION_MS;
    enum status s;
    while ((s = status_fetch_patiently(c)) == OK && has_stopped_shard(c->view) &&
           caller_now_ms() < until_ms) {
        (void)poll(NULL, 0, AGAIN_MS);
    }
    return s;
}

static void require(struct plan *p, const char *name, bool holds, const char *text,
                    const char *otherwise)
{
    plan_check(p, name, holds, text);
    if (!holds) {
        screen_line(p->s, "NO: %s", otherwise);
    }
}

static void check(const struct recovery *r, struct plan *p)
{
    const Mq__Verdict *v = r->c->view->said->verdict;
    bool has_all = true, first = true;
    for (size_t i = 0; i < r->left->message.n_shards; i++) {
        has_all &= r->left->message.shards[i]->n_members > 0;
    }
    for (size_t i = 0; i < v->n_findings; i++) {
        if (strcmp(v->findings[i]->id, "SUPERSEDED") == 0) {
            first = v->findings[i]->object[0] == '\0';
            screen_line(p->s, "This command has run before. Never make two new clusters");
        }
    }
    require(p, "no_quorum", has_stopped_shard(r->c->view), "a shard has no quorum",
            "the cluster has a quorum. Use clusterctl member replace and failover");
    require(p, "all_shards", has_all, "the survivors have each shard",
            "no survivor has some of the shards. Use clusterctl snapshot restore");
    require(p, "first", first, "no node knows of a new cluster",
            "a new cluster runs already. Add this node there with clusterctl member add");
}

static enum status make(struct plan *p, void *arg)
{
    struct recovery *r = arg;
    struct ctl *c = r->c;
    json_t *rows = json_array();
    screen_set(p->s, "stores", rows);
    enum status s = look(c);
    c->arguments.options.local = true;
    s = s == OK ? ctl_layout(c, &r->old) : s;
    s = s == OK ? find_survivors(r, p) : s;
    s = s == OK ? store_sums_fetch(c, true, &r->sums) : s;
    if (s != OK) {
        return s;
    }
    p->name = r->old->cluster_name;
    screen_summary(p->s, "%s alone becomes a new cluster %s. This cannot be undone", r->me->name,
                   p->name);
    screen_line(p->s,
                "may be lost: the last changes of homes, users and settings, if only the "
                "other nodes had them");
    for (unsigned i = 0; i < r->sums.n; i++) {
        if (is_lost_store(r, i)) {
            show_loss(r, p->s, rows, &r->sums.of[i]);
        }
    }
    screen_line(p->s,
                "must stay off: Postfix, Dovecot and mailquorumd at all sites but %s. Nothing here "
                "can stop them, and they may still serve users. With your confirmation you say "
                "that they are off",
                r->me->site);
    check(r, p);
    return OK;
}

/* ---- the new cluster ---- */

static enum status save(struct recovery *r)
{
    struct snapshot_writer *w = NULL;
    (void)unlink(r->file); /* of an earlier try */
    enum status s = snapshot_save_open(r->c, r->old, r->file, &w);
    s = s == OK ? snapshot_save_shards(r->c, &r->left->message, SAVE_WHOLE_LOGS, w) : s;
    s = s == OK ? snapshot_writer_finish(w, &(struct snapshot_visitor){0}, &r->c->error) : s;
    s = s == OK ? snapshot_writer_publish(w, r->file, &r->c->error) : s;
    snapshot_writer_free(w);
    return s;
}

/* The node keeps its name, its number and its keys. All ids are new. */
static enum status draw_layout(const struct recovery *r, struct buffer *out, struct uuid *out_id)
{
    ProtobufCBinaryData before[LAYOUT_RECOVERIES_MAX] = {r->old->cluster_id};
    struct layout_draft *d = layout_draft_new(r->old);
    struct uuid bootstrap;
    struct random random;
    if (d == NULL) {
        return STATUS_NO_MEMORY;
    }
    Mq__Layout *f = &d->message;
    Mq__LayoutNode *me = &d->nodes[r->me->node];
    random_init_system(&random);
    random_fill(&random, out_id->bytes, sizeof(out_id->bytes));
    random_fill(&random, bootstrap.bytes, sizeof(bootstrap.bytes));
    for (size_t i = 0; i < r->old->n_nodes; i++) {
        layout_draft_remove_node(d, r->old->nodes[i]->node);
    }
    f->nodes[f->n_nodes++] = me;
    me->role = ROLE_DATA;
    me->joined = me->disk = me->until_ms = me->maintenance = 0;
    me->joining = me->replaces = false;
    for (size_t i = 0; i < f->n_shards; i++) {
        layout_draft_set_role(d, f->shards[i], me->node, &random);
        f->shards[i]->epoch_id = 1 + random_below(&random, UINT64_MAX);
        f->shards[i]->changed = false;
        f->shards[i]->seed = NULL;
    }
    size_t n = 1;
    for (; n <= r->old->n_recovered_from && n < LAYOUT_RECOVERIES_MAX; n++) {
        before[n] = r->old->recovered_from[n - 1];
    }
    f->recovered_from = before;
    f->n_recovered_from = n;
    f->cluster_id = (ProtobufCBinaryData){sizeof(out_id->bytes), out_id->bytes};
    f->bootstrap_id = (ProtobufCBinaryData){sizeof(bootstrap.bytes), bootstrap.bytes};
    f->created_ms = clock_wall_ms(&clock_system);
    f->n_former_nodes = f->signature.len = 0;
    enum status s = pack_append(&f->base, out);
    free(d);
    return s;
}

static void remove_seeds(const struct recovery *r)
{
    char path[PATH_MAX];
    for (size_t i = 0; i < r->old->n_shards; i++) {
        (void)unlink(restore_seed_path(r->dir, r->old->shards[i]->shard, path));
    }
}

/* Root runs this command, and the owner of the node's key runs the node. */
static enum status hand_over_seeds(const struct recovery *r)
{
    char path[PATH_MAX];
    struct stat key;
    bool done = stat(r->c->config.key, &key) == 0;
    for (size_t i = 0; done && i < r->old->n_shards; i++) {
        done = chown(restore_seed_path(r->dir, r->old->shards[i]->shard, path), key.st_uid,
                     (gid_t)-1) == 0;
    }
    return done ? OK : status_from_errno(errno);
}

static enum status replace_bootstrap(const struct recovery *r, const struct buffer *layout)
{
    const char *path = r->c->config.bootstrap;
    char part[PATH_MAX];
    text_format(part, sizeof(part), "%s.part", path);
    (void)unlink(part);
    umask(022);
    enum status s =
        init_write_file(part, (struct bytes){layout->data, layout->size}, 0644, &r->c->error);
    s = s == OK ? disk_sync_dir(&disk_posix, r->dir, "recover.seeds") : s;
    s = s == OK ? disk_rename(&disk_posix, part, path) : s;
    return s == OK ? disk_sync_dir(&disk_posix, r->dir, "recover.bootstrap") : s;
}

static enum status restore(struct recovery *r, struct uuid *out_id)
{
    struct ctl *c = r->c;
    struct buffer layout = {0};
    struct log_key key;
    enum status s = log_key_find(c, r->old->log_key, &key, &c->error);
    s = s == OK ? draw_layout(r, &layout, out_id) : s;
    s = s == OK ? restore_plan(r->file, key.keys, &c->revoked, &layout, NULL, &c->error) : s;
    remove_seeds(r);
    s = s == OK ? restore_write(r->file, key.keys, &layout, r->dir, &c->error) : s;
    s = s == OK ? hand_over_seeds(r) : s;
    s = s == OK ? replace_bootstrap(r, &layout) : s;
    (void)unlink(r->file);
    seal_free(key.keys);
    buffer_deinit(&layout);
    return s == OK || c->error.status == s
               ? s
               : ctl_refuse(c, s, "cannot write into %s: %s", r->dir, status_text(s));
}

static enum status await_cluster(struct ctl *c, const struct uuid *id)
{
    c->arguments.options.local = false;
    while (status_fetch(c, -1) != OK || !uuid_equal(&c->view->cluster, id) ||
           has_stopped_shard(c->view)) {
        if (caller_now_ms() + AGAIN_MS >= c->deadline_at_ms) {
            return ctl_refuse(c, STATUS_TIMEOUT,
                              "the new cluster is made, but does not serve yet. See the log of "
                              "mailquorumd, and clusterctl status");
        }
        (void)poll(NULL, 0, AGAIN_MS);
    }
    return OK;
}

/* ---- what comes next ---- */

static void show_homes(const struct recovery *r, struct screen *s)
{
    const char *here = "STORE";
    for (unsigned i = 0; i < r->sums.n; i++) {
        here = is_here(r, &r->sums.of[i]) ? r->sums.of[i].store : here;
    }
    for (unsigned i = 0; i < r->sums.n; i++) {
        const struct store_sum *x = &r->sums.of[i];
        if (is_lost_store(r, i) && store_sums_of(&r->sums, x->store).homes > 0) {
            screen_line(s, "clusterctl failover %s --to %s --old-host-is-off recover", x->store,
                        here);
        }
    }
}

static void show_next(const struct recovery *r, struct screen *s)
{
    screen_line(s, "1. In the section [cluster] of each clusterctl.conf, have these lines:");
    screen_line(s, "id = %s", s->cluster_id);
    screen_line(s, "node = %s@%s", r->me->name, r->me->address);
    screen_line(s, "2. See that clusterctl feed list has the feeds of %s. Then move the users:",
                r->me->site);
    show_homes(r, s);
    screen_line(s,
                "3. When a site is back, with Postfix and Dovecot off, add its nodes one by one:");
    for (size_t i = 0; i < r->old->n_nodes; i++) {
        const Mq__LayoutNode *n = r->old->nodes[i];
        /* A former standby has the third vote, and a witness would make their number even. */
        if (n != r->me && (n->role != ROLE_WITNESS || r->me->role != ROLE_STANDBY)) {
            screen_line(s, "clusterctl member add %s --site %s --role %s --address %s --ca CA",
                        n->name, n->site, node_role_name(n->role), n->address);
        }
    }
    screen_line(
        s,
        "4. Start Dovecot and mailfeed there. If the mail disk has survived, fetch its last mail:");
    for (unsigned i = 0; i < r->sums.n; i++) {
        if (is_lost_store(r, i)) {
            screen_line(s, "clusterctl repair %s", r->sums.of[i].store);
        }
    }
    screen_line(
        s, "5. Start Postfix there when clusterctl feed list has a fresh report of that host.");
    s->verbatim = true;
}

static enum status apply(struct plan *p, void *arg)
{
    struct recovery *r = arg;
    struct ctl *c = r->c;
    struct uuid id;
    (void)p;
    r->owner = c->layout_result; /* later calls must not free it */
    c->layout_result = NULL;
    enum status s = save(r);
    s = s == OK ? restore(r, &id) : s;
    if (s != OK) {
        struct error why = c->error;
        return ctl_refuse(c, s, "%s. No data is lost. Run clusterctl recover again", why.text);
    }
    s = await_cluster(c, &id);
    if (s != OK) {
        return s;
    }
    remove_seeds(r);
    struct screen *screen = ctl_screen(c, "recover");
    uuid_format(&id, screen->cluster_id);
    screen_summary(screen, "the new cluster runs on %s alone", r->me->name);
    screen_set(screen, "cluster_id", json_text(screen->cluster_id));
    show_next(r, screen);
    return OK;
}

enum status run_recover(struct ctl *c)
{
    static const struct plan_ops ops = {.kind = "recover", .make = make, .apply = apply};
    struct recovery r = {.c = c};
    if (c->config.bootstrap[0] == '\0' || c->arguments.options.nodes.n > 0) {
        return ctl_usage(c,
                         "run this on a surviving data node, without --node: clusterctl recover "
                         "--config " NODE_CONFIG_FILE);
    }
    if (c->arguments.options.timeout_ms != 0 && c->arguments.options.timeout_ms < 2 * ELECTION_MS) {
        return ctl_usage(c, "recover first waits for an election. Give it --timeout %us or more",
                         2 * ELECTION_MS / 1000);
    }
    text_format(r.file, sizeof(r.file), "%s", c->config.bootstrap);
    text_format(r.dir, sizeof(r.dir), "%s", dirname(r.file));
    text_format(r.file, sizeof(r.file), "%s/recover.mqsnap", r.dir);
    enum status s = plan_run(c, &ops, &r);
    store_sums_free(&r.sums);
    free(r.left);
    mq__query_result__free_unpacked(r.owner, NULL);
    return s;
}
