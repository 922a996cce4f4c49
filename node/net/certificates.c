#include "node/net/certificates.h"

#include <string.h>

#include "base/log_line.h"
#include "node/events.h"
#include "node/config.h"
#include "node/data/layout.h"
#include "proto/net/loop.h"
#include "proto/net/connection.h"
#include "node/self.h"

static bool add_those_of_layout(struct certificates *c)
{
    const Mq__Layout *m = c->self->layout->message;
    bool more = false;
    for (size_t i = 0; i < m->n_revoked; i++) {
        more |= revoked_add(&c->revoked, m->revoked[i]) == OK;
    }
    return more;
}

void certificates_follow(struct certificates *c)
{
    if (add_those_of_layout(c)) {
        connection_close_revoked(c->self->loop);
    }
}

static enum status read_own(struct certificates *c, struct tls_context **out_tls, struct error *e,
                            const char **out_id)
{
    const struct config *config = c->self->config;
    struct tls_context *fresh;
    *out_id = "MQ-TLS-FILES";
    enum status s = tls_context_new(config->ca, config->certificate, config->key, &fresh, e);
    if (s != OK) {
        return s;
    }
    s = tls_context_revoke(fresh, &c->revoked, e);
    const struct tls_identity *own = tls_context_identity(fresh);
    if (s == OK && (own->kind != TLS_NODE || strcmp(own->name, config->name) != 0)) {
        *out_id = "MQ-TLS-NAME";
        s = error_set(e, STATUS_WRONG_NODE,
                      "certificate %s is of %s %s, this is node %s. What to do: clusterctl cert "
                      "issue",
                      config->certificate, tls_identity_kind_name(own->kind), own->name,
                      config->name);
    }
    if (s == OK && tls_identity_is_witness(own) != (c->self->me->role == ROLE_WITNESS)) {
        *out_id = "MQ-TLS-NAME";
        s = error_set(
            e, STATUS_WRONG_NODE,
            "certificate %s has the wrong role. What to do: clusterctl cert issue node %s%s",
            config->certificate, config->name,
            tls_identity_is_witness(own) ? "" : " --role witness");
    }
    if (s != OK) {
        tls_context_free(fresh);
        return s;
    }
    *out_tls = fresh;
    return OK;
}

enum status certificates_open(struct certificates *c, struct self *self, struct error *e,
                              const char **out_id)
{
    c->self = self;
    (void)add_those_of_layout(c);
    return read_own(c, &c->self->tls, e, out_id);
}

void certificates_close(struct certificates *c)
{
    for (unsigned i = 0; i < CERTIFICATES_OLD_MAX; i++) {
        tls_context_free(c->old[i]);
    }
}

/* ---- again ---- */

static void keep_old(struct certificates *c, struct tls_context *old)
{
    struct tls_context **slot = &c->old[c->reloads++ % CERTIFICATES_OLD_MAX];
    list_each(at, &c->self->loop->connections)
    {
        struct connection *connection = container_of(at, struct connection, link);
        if (*slot != NULL && connection->context == *slot) {
            connection_close(connection, STATUS_TLS,
                             "certificates were read again %u times since it began",
                             CERTIFICATES_OLD_MAX);
        } else if (connection->tls != NULL && tls_outdated(connection->tls, c->self->tls)) {
            connection_close(connection, STATUS_TLS, "our certificate was renewed");
        }
    }
    tls_context_free(*slot);
    *slot = old;
}

void certificates_reload(struct certificates *c)
{
    struct tls_context *fresh;
    struct error e = {0};
    const char *id;
    c->refused = false;
    if (read_own(c, &fresh, &e, &id) != OK) {
        c->refused = true;
        log_error("event=tls.reload_refused message=%s text=\"%s\"", id, e.text);
        return;
    }
    struct tls_context *old = c->self->tls;
    c->self->tls = fresh;
    keep_old(c, old);
    log_info("event=tls.reloaded expires_ms=%llu",
             (unsigned long long)tls_context_identity(fresh)->expires_ms);
    events_add(c->self->events, "MQ-EVENT-CERTIFICATE", EVENT_OK, c->self->me->name, NULL,
               "certificates were read again and are in use");
}
