/* clusterctl shard add, set and remove: each is one edit of the layout. */
#include "ctl/cluster/layout_change.h"
#include "ctl/setup/topology.h"
#include "proto/words.h"

static void prefer(Mq__LayoutShard *s, char *site)
{
    for (size_t i = 0; i < s->n_preference; i++) {
        if (strcmp(s->preference[i], site) == 0) {
            return;
        }
    }
    s->preference[s->n_preference++] = site;
}

/* Takes --site and --durability. The other sites with data nodes follow the preferred one. */
static enum status take_options(struct layout_change *l, Mq__LayoutShard *s, const char *kind)
{
    const struct options *o = &l->c->arguments.options;
    s->majority_only = o->durability != NULL ? strcmp(o->durability, words_durability(false)) == 0
                                             : s->majority_only;
    if (o->durability != NULL && strcmp(o->durability, words_durability(!s->majority_only)) != 0) {
        return ctl_usage(l->c, "--durability is majority or cross-site");
    }
    if (o->site != NULL) {
        s->preference = l->next->preference[s->shard];
        s->n_preference = 0;
    }
    for (int pass = 0; o->site != NULL && pass < 2; pass++) {
        for (size_t i = 0; i < s->n_members; i++) {
            const Mq__LayoutNode *n = layout_node(&l->next->message, s->members[i]->node);
            if (n->role == ROLE_DATA && (pass == 1 || strcmp(n->site, o->site) == 0)) {
                prefer(s, n->site);
            }
        }
        if (s->n_preference == 0) {
            return ctl_refuse(l->c, STATUS_NOT_FOUND, "the shard has no data node in %s", o->site);
        }
    }
    text_format(l->effect, sizeof(l->effect), "%s %s prefers %s, with the durability %s", kind,
                s->name, s->n_preference > 0 ? s->preference[0] : "no site",
                words_durability(!s->majority_only));
    return OK;
}

static enum status add(struct layout_change *l)
{
    const Mq__Layout *f = l->before;
    const char *name = l->c->arguments.args[0];
    if (!topology_name_valid(name) || l->c->arguments.options.site == NULL) {
        return ctl_usage(l->c,
                         "a shard needs --site, and a name of lower-case letters, digits and -");
    }
    for (size_t i = 0; i < f->n_shards; i++) {
        if (strcmp(f->shards[i]->name, name) == 0) {
            return ctl_refuse(l->c, STATUS_EXISTS, "there is a shard %s", name);
        }
    }
    Mq__LayoutShard *s = layout_draft_add_shard(l->next, &l->random);
    if (s == NULL) {
        return ctl_refuse(l->c, STATUS_FULL, "this cluster has had %d shards, which is the limit",
                          SHARDS_MAX);
    }
    s->name = (char *)name;
    for (size_t i = 0; i < f->n_nodes; i++) {
        layout_draft_set_role(l->next, s, f->nodes[i]->node, &l->random);
    }
    text_format(l->undo, sizeof(l->undo), "clusterctl shard remove %s", name);
    return take_options(l, s, "the new shard");
}

static enum status set(struct layout_change *l)
{
    const Mq__LayoutShard *s;
    if (ctl_shard(l->c, l->c->arguments.args[0], &s) != OK) {
        return l->c->error.status;
    }
    l->urgent = true;
    text_format(l->undo, sizeof(l->undo), "clusterctl shard set %s --site %s --durability %s",
                s->name, s->n_preference > 0 ? s->preference[0] : "SITE",
                words_durability(!s->majority_only));
    return take_options(l, layout_shard(&l->next->message, s->shard), "shard");
}

/* The directory checks that the shard has no user, in the same step in which it goes. */
static enum status remove_shard(struct layout_change *l)
{
    const Mq__LayoutShard *s;
    if (ctl_shard(l->c, l->c->arguments.args[0], &s) != OK) {
        return l->c->error.status;
    }
    if (s->shard == SHARD_DIRECTORY || s->shared_dict) {
        return ctl_refuse(l->c, STATUS_CONFLICT, "%s holds what all users share, and must stay",
                          s->name);
    }
    layout_draft_remove_shard(l->next, s->shard);
    l->advice = "Each node deletes the files of the shard at its next start.";
    text_format(l->effect, sizeof(l->effect),
                "shard %s is deleted. That is refused while it has users", s->name);
    text_format(l->undo, sizeof(l->undo), "clusterctl shard add %s --site %s", s->name,
                s->n_preference > 0 ? s->preference[0] : "SITE");
    return OK;
}

enum status run_shard_add(struct ctl *c)
{
    return layout_change_run(c, add);
}

enum status run_shard_set(struct ctl *c)
{
    return layout_change_run(c, set);
}

enum status run_shard_remove(struct ctl *c)
{
    return layout_change_run(c, remove_shard);
}
