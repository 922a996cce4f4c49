/* clusterctl drain, undrain, site suspend and site resume: nodes take part less, for a stated
 * time. */
#include "ctl/layout_change.h"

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

static enum exit_code set_node(struct layout_change *l, enum duty duty, uint64_t until_ms)
{
    const Mq__Founding *f = &l->next->message;
    enum exit_code code;
    Mq__FoundingNode *n = layout_change_node(l, &code);
    if (n == NULL || n->duty > DUTY_DRAINED) {
        return n == NULL ? code
                         : ctl_refuse(l->c, STATUS_CONFLICT, "%s is suspended or leaving", n->name);
    }
    n->duty = duty;
    n->until_ms = until_ms;
    for (unsigned i = 0; i < l->view->nodes_n; i++) {
        const Mq__FoundingNode *other = layout_node(f, l->view->nodes[i].node);
        if (duty == DUTY_FULL || (other != NULL && l->view->nodes[i].up &&
                                  other->role == ROLE_DATA && other->duty == DUTY_FULL)) {
            return EXIT_HEALTHY;
        }
    }
    return ctl_refuse(l->c, STATUS_CONFLICT, "no other node could lead. See clusterctl status");
}

static enum exit_code set_site(struct layout_change *l, enum duty duty, uint64_t until_ms)
{
    const Mq__Founding *f = &l->next->message;
    const char *site = l->c->arguments.args[0];
    bool found = false;
    for (size_t i = 0; i < f->n_nodes; i++) {
        Mq__FoundingNode *n = f->nodes[i];
        if (strcmp(n->site, site) == 0 && n->duty != DUTY_LEAVES) {
            n->duty = duty;
            n->until_ms = until_ms;
            found = true;
        }
    }
    return found ? EXIT_HEALTHY
                 : ctl_refuse(l->c, STATUS_NOT_FOUND, "there is no site %s. See clusterctl members",
                              site);
}

static enum exit_code drain(struct layout_change *l)
{
    return set_node(l, DUTY_DRAINED, order(l, "leads no shard for ", DRAIN_MS, "undrain"));
}

static enum exit_code undrain(struct layout_change *l)
{
    return set_node(l, DUTY_FULL, order(l, "may lead again", 0, "drain"));
}

static enum exit_code suspend(struct layout_change *l)
{
    l->advice = "This moves no mail. If users are at home there, see clusterctl home set.";
    return set_site(l, DUTY_SUSPENDED, order(l, "has no votes for ", SUSPEND_MS, "site resume"));
}

static enum exit_code resume(struct layout_change *l)
{
    return set_site(
        l, DUTY_FULL,
        order(l, "gets the vote back for each node that has caught up", 0, "site suspend"));
}

enum exit_code run_drain(struct ctl *c)
{
    return layout_change_run(c, drain);
}

enum exit_code run_undrain(struct ctl *c)
{
    return layout_change_run(c, undrain);
}

enum exit_code run_site_suspend(struct ctl *c)
{
    return layout_change_run(c, suspend);
}

enum exit_code run_site_resume(struct ctl *c)
{
    return layout_change_run(c, resume);
}
