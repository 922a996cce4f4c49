/* clusterctl member add, replace, promote, move, remove and abort: each is one edit of the
 * layout. */
#include "base/address.h"
#include "ctl/cluster/layout_change.h"
#include "ctl/setup/topology.h"

#define ADVICE "Also correct the list of nodes in clusterctl.conf and in each mailfeed.conf."

static enum status set_address(struct layout_change *l, Mq__LayoutNode *n)
{
    const char *address = l->c->arguments.options.address;
    char host[128], port[8];
    if (address == NULL || !address_split(address, host, sizeof(host), port, sizeof(port))) {
        return ctl_usage(l->c, "--address HOST:PORT says where the other nodes reach %s", n->name);
    }
    for (size_t i = 0; i < l->before->n_nodes; i++) {
        const Mq__LayoutNode *other = l->before->nodes[i];
        if (other->node != n->node && strcmp(other->address, address) == 0) {
            return ctl_refuse(l->c, STATUS_EXISTS, "%s has the address %s", other->name, address);
        }
    }
    n->address = (char *)address;
    l->advice = ADVICE;
    return OK;
}

/* The node gets new replicas: in the shards of the node `like`, or with 0 in all. */
static void let_join(struct layout_change *l, Mq__LayoutNode *n, node_id like)
{
    const Mq__Layout *f = &l->next->message;
    n->joined = f->version;
    n->joining = true;
    n->disk = 0;
    for (size_t i = 0; i < f->n_shards; i++) {
        if (like == 0 || layout_member(f->shards[i], like) != NULL) {
            layout_draft_set_role(l->next, f->shards[i], n->node, &l->random);
            f->shards[i]->changed = true;
        }
    }
}

/* Makes l->invited. */
static enum status invite(struct layout_change *l, const char *name, const Mq__LayoutNode *like)
{
    if (!topology_name_valid(name) || !topology_name_valid(like->site)) {
        return ctl_usage(l->c, "names of nodes and sites have lower-case letters, digits and -");
    }
    for (size_t i = 0; i < l->before->n_nodes; i++) {
        if (strcmp(l->before->nodes[i]->name, name) == 0) {
            return ctl_refuse(l->c, STATUS_EXISTS,
                              "%s is a member. For a new machine: clusterctl member replace %s",
                              name, name);
        }
    }
    Mq__LayoutNode *n = l->invited = layout_draft_add_node(l->next);
    if (n == NULL) {
        return ctl_refuse(l->c, STATUS_FULL, "a cluster has at most %d nodes", NODES_MAX);
    }
    n->name = (char *)name;
    n->site = like->site;
    n->role = like->role;
    let_join(l, n, like->node);
    text_format(l->undo, sizeof(l->undo), "clusterctl member abort; later, member remove %s", name);
    return set_address(l, n);
}

static enum status add(struct layout_change *l)
{
    const struct options *o = &l->c->arguments.options;
    const char *name = l->c->arguments.args[0];
    Mq__LayoutNode like = {.site = (char *)o->site, .role = ROLE_DATA};
    while (o->role != NULL && like.role <= ROLE_STANDBY &&
           strcmp(o->role, node_role_name((enum node_role)like.role)) != 0) {
        like.role++;
    }
    if (o->site == NULL || o->address == NULL || like.role > ROLE_STANDBY) {
        return ctl_usage(
            l->c, "a new node needs --site and --address; --role is data, witness or standby");
    }
    text_format(l->effect, sizeof(l->effect), "%s joins site %s as a %s node at %s", name, o->site,
                node_role_name((enum node_role)like.role), o->address);
    return invite(l, name, &like);
}

static const Mq__NodeView *heard(const struct layout_change *l, node_id node)
{
    for (size_t i = 0; i < l->view->said->n_nodes; i++) {
        const Mq__NodeView *v = l->view->said->nodes[i];
        if (v->node == node && v->up) {
            return v;
        }
    }
    return NULL;
}

/* A second disk may die during a change, so a lost node need not wait for its end. */
static enum status replace_in_place(struct layout_change *l, Mq__LayoutNode *n)
{
    const struct options *o = &l->c->arguments.options;
    const Mq__NodeView *said = heard(l, n->node);
    bool emptied = said != NULL && said->state >= NODE_EMPTIED;
    if (n->maintenance == MAINTENANCE_LEAVES) {
        return ctl_refuse(l->c, STATUS_CONFLICT, "%s is leaving. See clusterctl member abort",
                          n->name);
    }
    if (o->ca == NULL && (!emptied || o->address != NULL)) {
        return ctl_refuse(
            l->c, STATUS_CONFLICT,
            "for a new machine add --ca DIR, and --address if that changes. If %s "
            "still has its configuration, start it with an empty data directory first",
            n->name);
    }
    enum status s = o->address != NULL ? set_address(l, n) : OK;
    l->urgent = said == NULL || emptied || n->joining;
    l->invited = o->ca != NULL ? n : NULL;
    n->replaces = n->replaces || !n->joining;
    let_join(l, n, n->node);
    text_format(l->effect, sizeof(l->effect),
                "%s at %s gets all its data anew. Its old data%s no longer used", n->name,
                n->address, o->ca != NULL ? " and its old certificate are" : " are");
    text_format(l->undo, sizeof(l->undo), "none. If this machine fails too, replace %s again",
                n->name);
    return s;
}

static enum status replace(struct layout_change *l)
{
    const struct options *o = &l->c->arguments.options;
    Mq__LayoutNode *n = layout_change_node(l);
    if (n == NULL || o->name == NULL || strcmp(o->name, n->name) == 0) {
        return n == NULL ? l->c->error.status : replace_in_place(l, n);
    }
    n->maintenance = MAINTENANCE_LEAVES;
    enum status s = invite(l, o->name, n);
    text_format(l->effect, sizeof(l->effect), "%s joins at %s, and then %s leaves", o->name,
                s == OK ? o->address : "", n->name);
    return s;
}

static enum status promote(struct layout_change *l)
{
    const Mq__Layout *f = &l->next->message;
    Mq__LayoutNode *n = layout_change_node(l);
    if (n == NULL || n->role != ROLE_STANDBY) {
        return n == NULL ? l->c->error.status
                         : ctl_refuse(l->c, STATUS_CONFLICT, "%s is no standby", n->name);
    }
    n->role = ROLE_DATA;
    for (size_t i = 0; i < f->n_shards; i++) {
        f->shards[i]->changed = true;
        if (layout_member(f->shards[i], n->node) == NULL) {
            layout_draft_set_role(l->next, f->shards[i], n->node, &l->random);
        }
    }
    text_format(l->effect, sizeof(l->effect), "%s votes in each shard once it has caught up",
                n->name);
    text_format(l->undo, sizeof(l->undo), "clusterctl member remove %s", n->name);
    return OK;
}

static enum status move(struct layout_change *l)
{
    Mq__LayoutNode *n = layout_change_node(l);
    if (n == NULL) {
        return l->c->error.status;
    }
    /* A wrong address would cut off a voter that the checks have counted on. */
    if (heard(l, n->node) != NULL) {
        return ctl_refuse(l->c, STATUS_CONFLICT, "%s still answers at %s. Stop it first", n->name,
                          n->address);
    }
    l->urgent = true;
    text_format(l->undo, sizeof(l->undo), "clusterctl member move %s --address %s", n->name,
                n->address);
    enum status s = set_address(l, n);
    text_format(l->effect, sizeof(l->effect), "the others reach %s at %s", n->name, n->address);
    return s;
}

static enum status remove_member(struct layout_change *l)
{
    Mq__LayoutNode *n = layout_change_node(l);
    if (n == NULL) {
        return l->c->error.status;
    }
    n->maintenance = MAINTENANCE_LEAVES;
    l->urgent = n->joining || heard(l, n->node) == NULL;
    l->advice = ADVICE;
    text_format(l->effect, sizeof(l->effect),
                "%s leaves the cluster, and its certificate is revoked", n->name);
    text_format(l->undo, sizeof(l->undo),
                "clusterctl member add %s --site %s --role %s --address %s", n->name, n->site,
                node_role_name((enum node_role)n->role), n->address);
    return OK;
}

static enum status abort_change(struct layout_change *l)
{
    const Mq__Layout *f = &l->next->message;
    struct sentence s;
    sentence_init(&s, l->effect, sizeof(l->effect));
    for (size_t i = 0; i < f->n_nodes; i++) {
        Mq__LayoutNode *n = f->nodes[i];
        bool stays = n->maintenance == MAINTENANCE_LEAVES && !n->joining;
        if (stays || (n->joining && !n->replaces)) {
            n->maintenance = stays ? MAINTENANCE_NONE : MAINTENANCE_LEAVES;
            sentence_add(&s, "%s%s %s", s.used > 0 ? ", and " : "", n->name,
                         stays ? "stays" : "does not join");
        }
    }
    l->urgent = true;
    text_format(l->undo, sizeof(l->undo), "begin the change again");
    return s.used > 0 ? OK
                      : ctl_refuse(l->c, STATUS_NOT_FOUND,
                                   "no node is being added or removed. A replaced node cannot "
                                   "come back: replace it again, or remove it");
}

enum status run_member_add(struct ctl *c)
{
    return layout_change_run(c, add);
}

enum status run_member_replace(struct ctl *c)
{
    return layout_change_run(c, replace);
}

enum status run_member_promote(struct ctl *c)
{
    return layout_change_run(c, promote);
}

enum status run_member_move(struct ctl *c)
{
    return layout_change_run(c, move);
}

enum status run_member_remove(struct ctl *c)
{
    return layout_change_run(c, remove_member);
}

enum status run_member_abort(struct ctl *c)
{
    return layout_change_run(c, abort_change);
}
