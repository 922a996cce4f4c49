/* clusterctl drain, undrain, site suspend and site resume: nodes take part less, for a stated
 * time. */
#include "ctl/cluster/layout_change.h"

#define DRAIN_MS   (4 * UINT64_C(3600000))
#define SUSPEND_MS (72 * UINT64_C(3600000))

/* Returns the end, by the clock of the cluster. */
static uint64_t order(struct layout_change *l, const char *effect, uint64_t usual_ms,
                      const char *undo)
{
    char span[SPAN_TEXT_SIZE];
    const char *name = l->c->arguments.args[0];
    uint64_t ms = l->c->arguments.options.for_ms != 0 ? l->c->arguments.options.for_ms : usual_ms;
    text_format(l->effect, sizeof(l->effect), "%s %s%s", name, effect,
                ms != 0 ? span_format(ms, span) : "");
    text_format(l->undo, sizeof(l->undo), "clusterctl %s %s", undo, name);
    l->urgent = true;
    return ms != 0 ? l->view->as_of_ms + ms : 0;
}

static enum status set_node(struct layout_change *l, enum maintenance maintenance,
                            uint64_t until_ms)
{
    const Mq__Layout *f = &l->next->message;
    Mq__LayoutNode *n = layout_change_node(l);
    if (n == NULL || n->maintenance > MAINTENANCE_DRAINED) {
        return n == NULL ? l->c->error.status
                         : ctl_refuse(l->c, STATUS_CONFLICT, "%s is suspended or leaving", n->name);
    }
    n->maintenance = maintenance;
    n->until_ms = until_ms;
    for (unsigned i = 0; i < l->view->nodes_n; i++) {
        const Mq__LayoutNode *other = layout_node(f, l->view->nodes[i].node);
        if (maintenance == MAINTENANCE_NONE ||
            (other != NULL && l->view->nodes[i].up && other->role == ROLE_DATA &&
             other->maintenance == MAINTENANCE_NONE)) {
            return OK;
        }
    }
    return ctl_refuse(l->c, STATUS_CONFLICT, "no other node could lead. See clusterctl status");
}

static enum status set_site(struct layout_change *l, enum maintenance maintenance,
                            uint64_t until_ms)
{
    const Mq__Layout *f = &l->next->message;
    const char *site = l->c->arguments.args[0];
    bool found = false;
    for (size_t i = 0; i < f->n_nodes; i++) {
        Mq__LayoutNode *n = f->nodes[i];
        if (strcmp(n->site, site) == 0 && n->maintenance != MAINTENANCE_LEAVES) {
            n->maintenance = maintenance;
            n->until_ms = until_ms;
            found = true;
        }
    }
    return found ? OK
                 : ctl_refuse(l->c, STATUS_NOT_FOUND, "there is no site %s. See clusterctl members",
                              site);
}

static enum status drain(struct layout_change *l)
{
    return set_node(l, MAINTENANCE_DRAINED, order(l, "leads no shard for ", DRAIN_MS, "undrain"));
}

static enum status undrain(struct layout_change *l)
{
    return set_node(l, MAINTENANCE_NONE, order(l, "may lead again", 0, "drain"));
}

static enum status suspend(struct layout_change *l)
{
    l->advice = "This moves no mail. If users are at home there, see clusterctl switchover.";
    return set_site(l, MAINTENANCE_SUSPENDED,
                    order(l, "has no votes for ", SUSPEND_MS, "site resume"));
}

static enum status resume(struct layout_change *l)
{
    return set_site(
        l, MAINTENANCE_NONE,
        order(l, "gets the vote back for each node that has caught up", 0, "site suspend"));
}

enum status run_drain(struct ctl *c)
{
    return layout_change_run(c, drain);
}

enum status run_undrain(struct ctl *c)
{
    return layout_change_run(c, undrain);
}

enum status run_site_suspend(struct ctl *c)
{
    return layout_change_run(c, suspend);
}

enum status run_site_resume(struct ctl *c)
{
    return layout_change_run(c, resume);
}
