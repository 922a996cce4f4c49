/* Each message raises two questions. Which kinds of certificate may send it at all? And if a mail
 * host sends it, does the object belong to that host? */
#include "node/rights.h"

#include <string.h>

#include "proto/journal.h"
#include "proto/states.h"

enum party { HOST = 1, VIEWER = 2, OPERATOR = 4, ADMIN = 8, NODE = 16 };
#define READERS   (VIEWER | OPERATOR | ADMIN | NODE)
#define OPERATORS (OPERATOR | ADMIN | NODE)
#define ADMINS    (ADMIN | NODE)

/* A node speaks to nodes. Its certificate opens nothing to a client: a witness may stand at a place
 * where nobody should read the records of mail. */
static enum party party_of(const struct asker *a)
{
    const struct tls_identity *i = &a->identity;
    if (a->internal) {
        return NODE;
    }
    switch (i->kind) {
        case TLS_HOST:
            return HOST;
        case TLS_OPERATOR:
            return strcmp(i->role, "admin") == 0      ? ADMIN
                   : strcmp(i->role, "operator") == 0 ? OPERATOR
                                                      : VIEWER;
        case TLS_NODE:
        case TLS_NOBODY:
            break;
    }
    return 0;
}

bool rights_is_admin(const struct tls_identity *i)
{
    return party_of(&(struct asker){*i, false}) == ADMIN;
}

static enum status denied(const struct asker *a, struct error *e)
{
    const struct tls_identity *i = &a->identity;
    if (i->kind == TLS_HOST) {
        return error_set(e, STATUS_DENIED,
                         "the certificate of host %s may report and read for its own store only. "
                         "What to do: use an operator's certificate (clusterctl cert issue)",
                         i->name);
    }
    return error_set(e, STATUS_DENIED, "the certificate of %s %s%s%s may not do that",
                     tls_identity_kind_name(i->kind), i->name, i->role[0] != '\0' ? ", role " : "",
                     i->role);
}

static enum status foreign(const struct asker *a, const char *what, const char *object,
                           struct error *e)
{
    const struct tls_identity *i = &a->identity;
    return error_set(e, STATUS_DENIED,
                     "the certificate of host %s is for store \"%s\" at site \"%s\", not for %s "
                     "\"%s\". What to do: clusterctl cert issue host %s --site SITE --store "
                     "STORE",
                     i->name, i->store, i->site, what, object, i->name);
}

/* ---- a host's own objects ---- */

static bool is(const char *own, const char *object)
{
    return own[0] != '\0' && strcmp(own, object) == 0;
}

static enum status own_store(const struct asker *a, const char *store, struct error *e)
{
    return is(a->identity.store, store) ? OK : foreign(a, "store", store, e);
}

/* A message may leave the site empty. */
static enum status own_site(const struct asker *a, const char *site, struct error *e)
{
    return site[0] == '\0' || is(a->identity.site, site) ? OK : foreign(a, "site", site, e);
}

static enum status own_host(const struct asker *a, const char *host, struct error *e)
{
    return is(a->identity.name, host) ? OK : foreign(a, "host", host, e);
}

static const char *queue_host(const char *user)
{
    size_t n = strlen(QUEUE_USER_PREFIX);
    return strncmp(user, QUEUE_USER_PREFIX, n) == 0 ? user + n : NULL;
}

/* A queue belongs to its host, whatever the Postfix instance is called. A mailbox belongs to its
 * store. */
static enum status own_records(const struct asker *a, const char *user, const char *store,
                               struct error *e)
{
    const char *host = queue_host(user);
    return host != NULL ? own_host(a, host, e) : own_store(a, store, e);
}

static enum status own_queue(const struct asker *a, const char *user, struct error *e)
{
    const char *host = queue_host(user);
    return own_host(a, host != NULL ? host : "", e);
}

/* ---- commands ---- */

static unsigned command_parties(Mq__Command__BodyCase body)
{
    switch (body) {
        case MQ__COMMAND__BODY_LEASE_ACQUIRE:
        case MQ__COMMAND__BODY_LEASE_RENEW:
        case MQ__COMMAND__BODY_LEASE_RELEASE:
        case MQ__COMMAND__BODY_REPORT:
        case MQ__COMMAND__BODY_QUEUE_REPORT:
        case MQ__COMMAND__BODY_QUEUE_OUTCOME:
        case MQ__COMMAND__BODY_STORE_POSITION:
        case MQ__COMMAND__BODY_HOME_CONFIRM:
        case MQ__COMMAND__BODY_HOME_SET:
        case MQ__COMMAND__BODY_READ_BACK:
        case MQ__COMMAND__BODY_SESSION_OPEN:
        case MQ__COMMAND__BODY_SESSION_CLOSE:
        case MQ__COMMAND__BODY_LEVEL_TEST:
            return HOST | ADMINS;
        case MQ__COMMAND__BODY_DICT:
        case MQ__COMMAND__BODY_MAILBOX_ATTRIBUTES:
        case MQ__COMMAND__BODY_USER_ASSIGN:
        case MQ__COMMAND__BODY_QUEUE_FORGET:
        case MQ__COMMAND__BODY_STORE_FORGET:
        case MQ__COMMAND__BODY_HOME_MOVE:
        case MQ__COMMAND__BODY_LAYOUT:
            return ADMINS;
        case MQ__COMMAND__BODY_OWNER:
        case MQ__COMMAND__BODY_TICK:
        case MQ__COMMAND__BODY_SETTING_SET:
        case MQ__COMMAND__BODY_USER_REMOVE:
        case MQ__COMMAND__BODY_USER_RENAME:
        case MQ__COMMAND__BODY_USER_CHECK:
            return NODE;
        case MQ__COMMAND__BODY__NOT_SET:
        case _MQ__COMMAND__BODY__CASE_IS_INT_SIZE:
            break;
    }
    return 0;
}

/* In this form the record refuses the command if the user has another home. So a host can take back
 * the order that moves its user away (mailhost/reclaim.h), and gets no user of another host. */
static bool keeps_home(const Mq__HomeSet *c)
{
    return c->generation != 0 && c->old_host[0] == '\0' && !c->planned && c->repair == REPAIR_NONE;
}

static enum status own_command(const struct asker *a, const Mq__Command *c, struct error *e)
{
    enum status s = OK;
    if (c->body_case == MQ__COMMAND__BODY_LEASE_ACQUIRE) {
        const Mq__LeaseAcquire *l = c->lease_acquire;
        s = own_records(a, l->user, l->store, e);
        /* The name of a Postfix instance may be that of another host's mail store. */
        bool names_a_site = queue_host(l->user) != NULL && l->site[0] != '\0';
        s = s == OK && names_a_site ? own_store(a, l->store, e) : s;
        return s == OK ? own_site(a, l->site, e) : s;
    }
    if (c->body_case == MQ__COMMAND__BODY_LEASE_RENEW) {
        return own_records(a, c->lease_renew->user, c->lease_renew->store, e);
    }
    if (c->body_case == MQ__COMMAND__BODY_LEASE_RELEASE) {
        return own_records(a, c->lease_release->user, c->lease_release->store, e);
    }
    if (c->body_case == MQ__COMMAND__BODY_REPORT) {
        return own_store(a, c->report->store, e);
    }
    if (c->body_case == MQ__COMMAND__BODY_QUEUE_REPORT) {
        s = own_queue(a, c->queue_report->user, e);
        return s == OK ? own_site(a, c->queue_report->site, e) : s;
    }
    if (c->body_case == MQ__COMMAND__BODY_QUEUE_OUTCOME) {
        return own_queue(a, c->queue_outcome->user, e);
    }
    if (c->body_case == MQ__COMMAND__BODY_READ_BACK) {
        return c->read_back->decides ? denied(a, e) : own_store(a, c->read_back->store, e);
    }
    if (c->body_case == MQ__COMMAND__BODY_HOME_CONFIRM) {
        return own_store(a, c->home_confirm->store, e);
    }
    if (c->body_case == MQ__COMMAND__BODY_HOME_SET) {
        return keeps_home(c->home_set) ? own_store(a, c->home_set->store, e) : denied(a, e);
    }
    if (c->body_case == MQ__COMMAND__BODY_STORE_POSITION) {
        s = own_store(a, c->store_position->store, e);
        return s == OK ? own_site(a, c->store_position->site, e) : s;
    }
    return s;
}

enum status rights_command(const struct asker *a, const Mq__Command *c, struct error *e)
{
    enum party party = party_of(a);
    if ((command_parties(c->body_case) & party) == 0) {
        return denied(a, e);
    }
    return party == HOST ? own_command(a, c, e) : OK;
}

/* ---- queries ---- */

static unsigned query_parties(const Mq__Query *q)
{
    switch (q->body_case) {
        case MQ__QUERY__BODY_USER:
        case MQ__QUERY__BODY_MAILBOXES:
        case MQ__QUERY__BODY_MAILBOX:
        case MQ__QUERY__BODY_MESSAGES:
        case MQ__QUERY__BODY_CHANGES:
        case MQ__QUERY__BODY_CURSORS:
        case MQ__QUERY__BODY_QUEUES:
        case MQ__QUERY__BODY_QUEUE_ITEMS:
        case MQ__QUERY__BODY_HOMES:
            return HOST | READERS;
        case MQ__QUERY__BODY_USERS:
        case MQ__QUERY__BODY_STORES:
        case MQ__QUERY__BODY_LOSS:
        case MQ__QUERY__BODY_HOLDINGS:
        case MQ__QUERY__BODY_LAYOUT:
        case MQ__QUERY__BODY_SETTINGS:
            return READERS;
        case MQ__QUERY__BODY_DIGEST: /* it reads all that the disk holds */
            return q->digest->recompute || q->digest->repair ? OPERATORS : READERS;
        case MQ__QUERY__BODY_DICT:
            return strcmp(q->dict->namespace_, JOURNAL) == 0 && q->dict->user[0] == '\0' ? READERS
                                                                                         : ADMINS;
        case MQ__QUERY__BODY__NOT_SET:
        case _MQ__QUERY__BODY__CASE_IS_INT_SIZE:
            break;
    }
    return 0;
}

enum status rights_query(const struct asker *a, const Mq__Query *q, const char **out_reader,
                         struct error *e)
{
    enum party party = party_of(a);
    *out_reader = NULL;
    if ((query_parties(q) & party) == 0) {
        return denied(a, e);
    }
    if (party != HOST || q->body_case == MQ__QUERY__BODY_USER) {
        return OK;
    }
    if (q->body_case == MQ__QUERY__BODY_CURSORS) {
        return own_store(a, q->cursors->store, e);
    }
    if (q->body_case == MQ__QUERY__BODY_HOMES) {
        return own_store(a, q->homes->store, e);
    }
    if (q->body_case == MQ__QUERY__BODY_QUEUES) {
        return own_queue(a, q->queues->user, e);
    }
    if (q->body_case == MQ__QUERY__BODY_QUEUE_ITEMS) {
        return own_queue(a, q->queue_items->user, e);
    }
    *out_reader = a->identity.store;
    return a->identity.store[0] != '\0' ? OK : foreign(a, "store", "", e);
}

/* ---- what operators ask ---- */

static unsigned admin_parties(const Mq__Admin *m)
{
    switch (m->body_case) {
        case MQ__ADMIN__BODY_STATUS:
        case MQ__ADMIN__BODY_EVENTS:
        case MQ__ADMIN__BODY_CONFIG:
        case MQ__ADMIN__BODY_OPERATIONS:
        case MQ__ADMIN__BODY_DOCTOR:
        case MQ__ADMIN__BODY_TRACE:
            return READERS;
        case MQ__ADMIN__BODY_SWITCHOVER:
            return m->switchover->apply ? OPERATORS : READERS;
        case MQ__ADMIN__BODY_VERIFY: /* deep: every node reads all that its disk holds */
            return m->verify->deep ? OPERATORS : READERS;
        case MQ__ADMIN__BODY_ENTRY_SKIP:
            return m->entry_skip->apply ? ADMINS : READERS;
        case MQ__ADMIN__BODY_USER_ASSIGN:
        case MQ__ADMIN__BODY_USER_REMOVE:
        case MQ__ADMIN__BODY_USER_RENAME:
        case MQ__ADMIN__BODY_CONFIG_SET:
        case MQ__ADMIN__BODY_REVOKE:
            return ADMINS;
        case MQ__ADMIN__BODY_HOST_LEASE:
        case MQ__ADMIN__BODY_ALONE:
            return HOST;
        case MQ__ADMIN__BODY__NOT_SET:
        case _MQ__ADMIN__BODY__CASE_IS_INT_SIZE:
            break;
    }
    return 0;
}

enum status rights_admin(const struct asker *a, const Mq__Admin *m, struct error *e)
{
    if ((admin_parties(m) & party_of(a)) == 0) {
        return denied(a, e);
    }
    if (m->body_case == MQ__ADMIN__BODY_ALONE) {
        return own_store(a, m->alone->store, e);
    }
    if (m->body_case != MQ__ADMIN__BODY_HOST_LEASE) {
        return OK;
    }
    enum status s = own_store(a, m->host_lease->store, e);
    return s == OK ? own_site(a, m->host_lease->site, e) : s;
}

enum status rights_touch(const struct asker *a, struct error *e)
{
    return (OPERATORS & party_of(a)) != 0 ? OK : denied(a, e);
}

enum status rights_snapshot(const struct asker *a, struct error *e)
{
    return (ADMINS & party_of(a)) != 0 ? OK : denied(a, e);
}

/* ---- what feeds say ---- */

enum status rights_subscribe(const struct asker *a, const Mq__Subscribe *m, struct error *e)
{
    if (party_of(a) != HOST) {
        return denied(a, e);
    }
    enum status s = own_host(a, m->host, e);
    return s == OK ? own_store(a, m->store, e) : s;
}

enum status rights_feed_status(const struct asker *a, const Mq__FeedStatus *m, struct error *e)
{
    if (party_of(a) != HOST) {
        return denied(a, e);
    }
    enum status s = own_host(a, m->host, e);
    s = s == OK && m->store[0] != '\0' ? own_store(a, m->store, e) : s;
    return s == OK ? own_site(a, m->site, e) : s;
}
