/* clusterctl cert revoke. A thief may keep the cluster from electing a leader. So the command first
 * tells each data node, which refuses the certificates at once. The nodes then record that in the
 * layout (node/admin/steward.h).
 *
 * clusterctl cert revocations lists what the layout, a node or this machine knows. */
#include <poll.h>

#include "base/clock.h"
#include "base/text.h"
#include "ctl/client/cert.h"
#include "ctl/client/fleet.h"
#include "ctl/client/plan.h"
#include "ctl/cluster/status.h"
#include "proto/revoked.h"

#define LOOK_MS 200

struct revoking {
    Mq__Revocation revocation;
    char what[200];
};

static enum status find_limit(struct ctl *c, Mq__Revocation *r)
{
    const char *keep = c->arguments.options.keep;
    struct tls_identity kept;
    if (keep == NULL) {
        r->before_ms = (clock_wall_ms(&clock_system) / 1000 + 1 - CERT_BACKDATED_S) * 1000;
        return OK;
    }
    enum status s = tls_identity_read(keep, &kept, &c->error);
    if (s == OK && (kept.kind != r->kind || strcmp(kept.name, r->name) != 0)) {
        return ctl_usage(c, "--keep: %s is the certificate of %s %s", keep,
                         tls_identity_kind_name(kept.kind), kept.name);
    }
    r->before_ms = s == OK ? kept.issued_ms : 0;
    return s;
}

/* A misspelt name would revoke nothing, and the operator would not know. */
static void check_name(struct plan *p, const Mq__Revocation *r)
{
    const Mq__LayoutNode *node;
    if (r->kind == TLS_NODE) {
        bool known = ctl_node(p->c, r->name, &node) == OK;
        if (!known) {
            screen_line(p->s, "  warning: %s", p->c->error.text);
        }
        p->c->error = (struct error){0};
    } else {
        screen_line(p->s, "  The cluster has no list of these names. Check the spelling.");
    }
}

static enum status make(struct plan *p, void *arg)
{
    struct revoking *v = arg;
    struct ctl *c = p->c;
    Mq__Revocation *r = &v->revocation;
    const struct tls_identity *own = caller_identity(c->caller);
    const char *kind = c->arguments.args[0], *keep = c->arguments.options.keep;
    r->kind = tls_identity_kind_of(kind);
    r->name = (char *)c->arguments.args[1];
    if (!revocation_valid(r)) {
        return ctl_usage(c, "name a node, host or operator: clusterctl cert revoke KIND NAME");
    }
    enum status s = find_limit(c, r);
    if (s != OK) {
        return s;
    }
    if (own != NULL && own->issued_ms < revoked_before_ms(&r, 1, own->kind, own->name)) {
        return ctl_refuse(c, STATUS_CONFLICT,
                          "this command uses such a certificate. First run clusterctl cert renew "
                          "for it, then add --keep %s",
                          c->config.certificate);
    }
    p->name = r->name;
    text_format(v->what, sizeof(v->what), "all certificates of %s %s%s", kind, r->name,
                keep != NULL ? " that are older than the new one" : "");
    plan_add_text(p, v->what);
    check_name(p, r);
    screen_summary(p->s, "nodes and feeds refuse %s, and close their connections", v->what);
    text_format(p->undo, sizeof(p->undo), "none. A certificate that is issued later is good");
    return OK;
}

/* Fails if no node has taken it. */
static enum status tell_nodes(struct ctl *c, Mq__Revocation *r)
{
    Mq__Admin admin = ADMIN_OF(REVOKE, revoke, r);
    struct fleet *f = NULL;
    unsigned told = 0;
    if (fleet_open(c, &f) != OK) {
        return c->error.status;
    }
    (void)ctl_refuse(c, STATUS_UNREACHABLE, "the configuration names no data node");
    for (unsigned i = 0; i < f->n; i++) {
        Mq__AdminResult *result = NULL;
        told += fleet_ask(c, &f->nodes[i], &admin, &result) == OK;
        c->error = f->nodes[i].why.status != OK ? f->nodes[i].why : c->error;
        mq__admin_result__free_unpacked(result, NULL);
    }
    fleet_close(f);
    return told > 0 ? OK : c->error.status;
}

static bool await_record(struct ctl *c, const Mq__Revocation *r)
{
    const Mq__Layout *f;
    while (ctl_newest_layout(c, &f) != OK ||
           revoked_before_ms(f->revoked, f->n_revoked, r->kind, r->name) < r->before_ms) {
        if (caller_now_ms() + 2 * LOOK_MS >= c->deadline_at_ms) {
            return false;
        }
        (void)poll(NULL, 0, LOOK_MS);
    }
    return true;
}

static enum status apply(struct plan *p, void *arg)
{
    struct revoking *v = arg;
    struct ctl *c = p->c;
    Mq__Revocation *r = &v->revocation;
    if (tell_nodes(c, r) != OK) {
        return c->error.status;
    }
    c->changed = true;
    revocations_learn(c, &r, 1);
    if (!await_record(c, r)) {
        return ctl_refuse(c, STATUS_UNKNOWN_OUTCOME,
                          "the nodes that answer refuse %s until they restart. They record it when "
                          "they have a quorum. Then run this command again, to be sure",
                          v->what);
    }
    (void)poll(NULL, 0, 1000); /* a certificate of this very second would be revoked, too */
    c->error = (struct error){0};
    screen_summary(p->s, "revoked %s. The feeds learn it from the nodes that are not stolen",
                   v->what);
    if (r->kind == TLS_NODE && c->arguments.options.keep == NULL) {
        screen_note(p->s, "next: clusterctl member replace %s --ca DIR", r->name);
    }
    return OK;
}

enum status run_cert_revoke(struct ctl *c)
{
    static const struct plan_ops ops = {"cert_revoke", make, apply};
    struct revoking v = {.revocation = MQ__REVOCATION__INIT};
    return plan_run(c, &ops, &v);
}

enum status run_cert_revocations(struct ctl *c)
{
    static const struct column columns[] = {{"KIND", "kind", AS_IS},
                                            {"NAME", "name", AS_IS},
                                            {"ISSUED BEFORE", "issued_before", AS_IS},
                                            {"RECORDED", "recorded", AS_IS},
                                            {0}};
    const Mq__Layout *f;
    bool all_recorded = true;
    if (status_fetch_patiently(c) != OK || ctl_layout(c, &f) != OK) {
        return c->error.status;
    }
    struct screen *s = ctl_screen(c, "cert_revocations");
    screen_table(s, "revocations", columns);
    for (const Mq__Revocation *r = c->revoked.items; r < c->revoked.items + c->revoked.n; r++) {
        bool recorded =
            revoked_before_ms(f->revoked, f->n_revoked, r->kind, r->name) >= r->before_ms;
        all_recorded &= recorded;
        screen_row(
            s, json_pack("{s:s, s:o, s:o, s:b}", "kind",
                         tls_identity_kind_name((enum tls_identity_kind)r->kind), "name",
                         json_text(r->name), "issued_before",
                         json_time(r->before_ms + 1000 * CERT_BACKDATED_S), "recorded", recorded));
    }
    screen_summary(s, "%s revoked certificates", COUNT(s->rows_n, "name has", "names have"));
    if (!all_recorded) {
        screen_note(s, "next: with a quorum, repeat cert revoke for each one that is not recorded");
    }
    return OK;
}
