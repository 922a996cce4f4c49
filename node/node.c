/* Building up: files -> certificate -> data directory -> loop and threads -> log recovery
 * (host_open) -> listeners -> links; then the shards, at once or when the cluster is bootstrapped.
 * Taking down is the reverse, after host_stop has handed leaderships over. */
#include "node/node.h"

#include <string.h>
#include <sys/resource.h>

#include "base/log_line.h"
#include "node/net/snapshot_link.h"
#include "node/net/snapshot_session.h"
#include "node/net/greeting.h"
#include "proto/net/notify.h"
#include "node/request/client_session.h"
#include "node/request/feed_relay.h"
#include "node/request/forward.h"

#define STOP_MS_MAX  10000u
#define DRAIN_MS_MAX 1000u
#define STATUS_MS    5000u
#define HANG_MS      30000u /* a log or apply job that takes so long counts as hung */

/* ---- what the host wants of us ---- */

static bool on_send(void *arg, node_id to, enum channel channel, struct block *frame)
{
    struct node *n = arg;
    struct link *l = links_find(&n->links, to);
    return l != NULL && link_send_block(l, channel, frame) == OK;
}

static void on_failed(void *arg, enum status s, const char *message_id, const char *text)
{
    self_fail(&((struct node *)arg)->self, s, message_id, text);
}

static void on_shard_changed(void *arg, struct shard *s)
{
    shards_changed(&((struct node *)arg)->shards, s);
}

static void on_applied(void *arg, struct shard *s, uint64_t index)
{
    struct node *n = arg;
    if (shard_get_id(s) == SHARD_DIRECTORY) {
        cluster_config_applied(&n->cluster_config, index);
        n->layout_watch.current = false;
    }
}

static enum status on_snapshot_dial(void *arg, struct snapshot_fetch *f)
{
    return snapshot_link_dial(&((struct node *)arg)->links, f);
}

static void on_snapshot_hang_up(void *arg, struct snapshot_fetch *f)
{
    (void)arg;
    snapshot_link_hang_up(f);
}

static void on_snapshot_resume(void *arg, struct snapshot_fetch *f)
{
    (void)arg;
    snapshot_link_resume(f);
}

static void on_snapshot_send(void *arg, struct snapshot_source *c, struct block *frame)
{
    struct node *n = arg;
    struct session *s = snapshot_session_find(&n->listener, c);
    if (s != NULL && snapshot_session_send(s, frame)) {
        audit_snapshot(&n->service.audit, &s->identity, s->connection.address,
                       snapshot_source_shard(c));
    }
}

static void on_snapshot_end(void *arg, struct snapshot_source *c)
{
    struct session *s = snapshot_session_find(&((struct node *)arg)->listener, c);
    if (s != NULL) {
        connection_finish(&s->connection, OK, "finished");
    }
}

/* ---- what links want of us ---- */

static void on_link_up(void *arg, node_id to)
{
    struct node *n = arg;
    feed_relay_greet(&n->service, to);
}

static void on_link_down(void *arg, node_id to, enum channel channel)
{
    forward_link_closed(&((struct node *)arg)->service, to, channel);
}

static void on_greeted(void *arg, const struct greeting *g)
{
    bootstrap_heard(&((struct node *)arg)->bootstrap, g->node, g->blank, g->acquainted);
}

static enum status on_answered(void *arg, node_id from, const struct frame *f)
{
    return forward_answered(&((struct node *)arg)->service, from, f);
}

/* A late frame on one of its own connections would bring a dead leader back. */
static void on_gone(void *arg, node_id to, uint64_t but_incarnation)
{
    listener_drop_peer(&((struct node *)arg)->listener, to, but_incarnation);
}

static const struct link_ops link_operations = {.up = on_link_up,
                                                .down = on_link_down,
                                                .greeted = on_greeted,
                                                .answered = on_answered,
                                                .gone = on_gone};

/* ---- a new layout ---- */

/* A removed node gets no more log, so this is its only chance to hear of it. */
static void on_layout(void *arg, const struct layout *before)
{
    struct node *n = arg;
    for (uint32_t i = 0; i < before->nodes_n; i++) {
        const struct layout_node *was = &before->nodes[i];
        const struct layout_node *is = layout_find_node(&n->layout, was->node);
        link_send_layout(links_find(&n->links, was->node));
        if (is == NULL || is->joined != was->joined) {
            listener_drop_peer(&n->listener, was->node, 0);
            view_forget(&n->views, was->node);
        }
    }
    if (links_follow(&n->links) != OK) {
        self_fail(&n->self, STATUS_NO_MEMORY, "MQ-MEMORY", "out of memory for a new node");
    }
    certificates_follow(&n->certificates);
    shards_follow(&n->shards);
    bootstrap_start(&n->bootstrap);
}

/* ---- what the loop wants of us ---- */

static void on_turn(void *arg)
{
    struct node *n = arg;
    if (n->self.host == NULL || n->self.failed) {
        return;
    }
    host_turn(n->self.host);
    for (shard_id i = 0; i < SHARDS_MAX; i++) {
        if (n->shards.by_id[i].leader_changed) {
            n->shards.by_id[i].leader_changed = false;
            service_leader_known(&n->service, i);
        }
    }
}

static void tell_systemd(struct node *n, uint64_t now_ms)
{
    unsigned up = 0, leads = 0;
    if (now_ms - n->notified_ms < STATUS_MS) {
        return;
    }
    n->notified_ms = now_ms;
    for (uint32_t i = 1; i <= NODES_MAX; i++) {
        struct link *l = links_find(&n->links, i);
        up += l != NULL && l->up;
    }
    for (uint32_t i = 0; i < SHARDS_MAX; i++) {
        leads += n->shards.by_id[i].leads;
    }
    notify_send("STATUS=%s; %u of %u peers connected; leads %u shards",
                n->data.bootstrapped ? "running" : n->bootstrap.text, up, n->layout.nodes_n - 1,
                leads);
}

/* A process whose log or apply thread hangs sends no more watchdog notices, so that systemd may
 * restart it. Other nodes lead its shards by then. */
static void feed_watchdog(struct node *n, uint64_t now_ms)
{
    uint64_t log_ms = executor_threads_busy_ms(n->loop.threads, LANE_LOG);
    uint64_t apply_ms = executor_threads_busy_ms(n->loop.threads, LANE_APPLY);
    bool hangs = log_ms >= HANG_MS || apply_ms >= HANG_MS;
    if (hangs && !n->hangs) {
        log_error("event=node.hangs message=MQ-NODE-HANGS thread=%s for_ms=%llu",
                  log_ms >= HANG_MS ? "log" : "apply",
                  (unsigned long long)(log_ms >= HANG_MS ? log_ms : apply_ms));
    }
    n->hangs = hangs;
    if (!hangs && n->watchdog_ms != 0 && now_ms - n->watchdog_sent_ms >= n->watchdog_ms) {
        n->watchdog_sent_ms = now_ms;
        notify_send("WATCHDOG=1");
    }
}

static void on_tick(void *arg, uint64_t now_ms)
{
    struct node *n = arg;
    connection_tick_all(&n->loop, now_ms, clock_wall_ms(&clock_system));
    if (n->self.failed ||
        n->self.host == NULL) { /* the log could not be opened: the loop only ends */
        return;
    }
    links_tick(&n->links, now_ms);
    own_view_tick(&n->own_view, now_ms);
    holdings_tick(&n->holdings, now_ms);
    bootstrap_tick(&n->bootstrap, now_ms);
    shards_tick(&n->shards);
    layout_watch_tick(&n->layout_watch, now_ms);
    steward_tick(&n->steward, &n->service, now_ms);
    notifier_tick(&n->notifier, &n->admin, now_ms);
    service_tick(&n->service, now_ms);
    admin_tick(&n->admin, now_ms);
    status_view_tick(&n->admin, now_ms);
    journal_tick(&n->journal, &n->service, now_ms);
    event_watch_tick(&n->event_watch, &n->admin, now_ms);
    cluster_config_tick(&n->cluster_config, now_ms);
    operation_watch_tick(&n->operation_watch, &n->admin, now_ms);
    tell_systemd(n, now_ms);
    if (n->self.draining && (n->service.requests_n == 0 || now_ms >= n->drain_until_ms)) {
        loop_stop(&n->loop);
    }
    feed_watchdog(n, now_ms);
}

static uint64_t on_deadline(void *arg)
{
    struct node *n = arg;
    return n->self.host != NULL && !n->self.failed ? host_deadline_ms(n->self.host) : UINT64_MAX;
}

static void on_due(void *arg)
{
    struct node *n = arg;
    host_tick(n->self.host);
}

static void on_stopped(void *arg)
{
    struct node *n = arg;
    n->self.draining = true;
    n->drain_until_ms = clock_monotonic_ms(&clock_system) + DRAIN_MS_MAX;
}

static void on_signal(void *arg, int number)
{
    struct node *n = arg;
    if (number == SIGHUP) {
        certificates_reload(&n->certificates);
        return;
    }
    if (n->self.stopping) {
        return;
    }
    n->self.stopping = true;
    n->own_view.sent_ms = 0; /* the others hear now that this is no failure */
    log_info("event=node.stopping signal=%d", number);
    events_add(&n->events, "MQ-EVENT-STOP", EVENT_BLUE, n->self.me->name, NULL,
               "stopping: leaderships are handed over, requests are answered");
    notify_send("STOPPING=1\nSTATUS=handing leaderships over");
    host_stop(n->self.host, clock_monotonic_ms(&clock_system) + STOP_MS_MAX, on_stopped, n);
    loop_again(&n->loop);
}

static const struct loop_ops loop_operations = {.turn = on_turn,
                                                .flush = connection_flush_all,
                                                .tick = on_tick,
                                                .deadline_ms = on_deadline,
                                                .due = on_due,
                                                .signal = on_signal};

/* ---- building up ---- */

static enum status open_identity(struct node *n, struct error *e, const char **id)
{
    const struct config *c = &n->config;
    *id = "MQ-BOOTSTRAP-FILE";
    enum status s = layout_load_newest(c, &n->layout, e);
    if (s != OK) {
        return s;
    }
    n->self.me = layout_find_name(&n->layout, c->name);
    if (n->self.me == NULL && n->layout.message->version != 0) {
        *id = "MQ-NODE-REMOVED";
        return error_set(e, STATUS_WRONG_NODE, LAYOUT_REMOVED_TEXT);
    }
    if (n->self.me == NULL) {
        *id = "MQ-NODE-UNKNOWN";
        return error_set(e, STATUS_WRONG_NODE,
                         "[node] name = %s is no node of the bootstrap file %s", c->name,
                         c->bootstrap_file);
    }
    return certificates_open(&n->certificates, &n->self, e, id);
}

static enum status open_log_key(struct node *n, struct error *e, const char **id)
{
    const char *file = n->config.log_key;
    uint64_t bootstrapped_with = n->layout.message->log_key;
    *id = "MQ-LOG-KEY";
    if (n->self.me->role == ROLE_WITNESS) {
        return file[0] == '\0' ? OK
                               : error_set(e, STATUS_INVALID,
                                           "%s is a witness and must not be able to read mail "
                                           "shards. What to do: delete [raft] log_key, and %s",
                                           n->self.me->name, file);
    }
    if (file[0] == '\0' && bootstrapped_with == 0) {
        return OK;
    }
    if (file[0] == '\0') {
        return error_set(e, STATUS_NO_KEY,
                         "this cluster seals its log, and [raft] log_key is empty. What to do: "
                         "copy log.key from another data node, and name it there");
    }
    enum status s = seal_load(file, &n->self.seal, e);
    if (s == OK && bootstrapped_with != 0 && !seal_has(n->self.seal, bootstrapped_with)) {
        s = error_set(e, STATUS_NO_KEY,
                      "%s lacks the key with which this cluster was bootstrapped. What to do: copy "
                      "log.key from another data node",
                      file);
    }
    return s;
}

static enum status open_host(struct node *n, struct error *e)
{
    const struct config *c = &n->config;
    struct host_options o = {
        .cluster = n->layout.cluster,
        .node = n->self.me->node,
        .log_directory = n->data.log_path,
        .disk = &disk_posix,
        .executor = executor_threads_executor(n->loop.threads),
        .random = &n->random,
        .clock = &clock_system,
        .seal = layout_signs(&n->self) ? n->self.seal : NULL,
        .log_key = n->layout.message->log_key,
        .election_timeout_ms = (uint32_t)c->election_timeout_ms,
        .heartbeat_ms = (uint32_t)c->heartbeat_ms,
        .segment_bytes = (uint32_t)c->segment_bytes,
        .cache_bytes = c->cache_bytes,
        .retain_bytes = c->log_retain_bytes,
        .witness_bytes = n->self.me->role == ROLE_WITNESS ? c->witness_log_bytes : 0,
        .checkpoint_bytes = c->checkpoint_bytes,
        .checkpoint_ms = (uint32_t)c->checkpoint_interval_ms,
        .commit_ms = (uint32_t)c->commit_interval_ms,
        .pending_bytes_max = c->pending_bytes,
        .preference = c->preference,
        .protect_writes = true, /* until the cluster's settings are read */
        .early_campaign = c->early_campaign,
        .send = on_send,
        .failed = on_failed,
        .shard_changed = on_shard_changed,
        .applied = on_applied,
        .snapshot_dial = on_snapshot_dial,
        .snapshot_hang_up = on_snapshot_hang_up,
        .snapshot_resume = on_snapshot_resume,
        .snapshot_send = on_snapshot_send,
        .snapshot_end = on_snapshot_end,
        .arg = n,
    };
    return host_open(&o, &n->self.host, e);
}

/* Raises the limit of descriptors, and decides how many of them connections may use. */
static struct descriptors_allowance raise_descriptors(struct node *n)
{
    struct rlimit r;
    if (getrlimit(RLIMIT_NOFILE, &r) == 0) {
        r.rlim_cur = r.rlim_max;
        (void)setrlimit(RLIMIT_NOFILE, &r);
    }
    if (getrlimit(RLIMIT_NOFILE, &r) != 0) {
        r.rlim_cur = RLIM_INFINITY;
    }
    struct descriptors_allowance allowance =
        descriptors_allowance(r.rlim_cur, n->layout.nodes_n, (uint32_t)n->layout.message->n_shards,
                              n->config.connections_max);
    if (allowance.clients < n->config.connections_max) {
        log_warn(
            "event=node.descriptors message=MQ-NODE-DESCRIPTORS limit=%llu clients=%llu "
            "handshakes=%llu",
            (unsigned long long)r.rlim_cur, (unsigned long long)allowance.clients,
            (unsigned long long)allowance.handshakes);
    }
    return allowance;
}

static const char *on_snapshot_ready(struct session *s)
{
    const char *problem = snapshot_session_ready(s);
    if (problem != NULL) {
        audit_refused(s->arg, &s->identity, s->connection.address, "snapshot", STATUS_DENIED);
    }
    return problem;
}

static enum status open_listener(struct node *n, const struct descriptors_allowance *allowance,
                                 struct error *e)
{
    const struct session_ops kinds[SESSION_KINDS] = {
        [SESSION_PEER] = {.frame = peer_session_frame, .closed = peer_session_closed, .arg = n},
        [SESSION_CLIENT] = {.frame = client_session_frame,
                            .drained = client_session_drained,
                            .closed = client_session_closed,
                            .arg = &n->service},
        [SESSION_SNAPSHOT] = {.ready = on_snapshot_ready,
                              .frame = snapshot_session_frame,
                              .drained = snapshot_session_drained,
                              .closed = snapshot_session_closed,
                              .arg = &n->service.audit},
    };
    n->listener_open = true;
    return listener_open(&n->listener, &n->self, allowance, kinds, e);
}

enum status node_wire(struct node *n)
{
    cluster_config_init(&n->cluster_config, &n->self, &n->shards);
    bootstrap_init(&n->bootstrap, &n->self, &n->shards);
    n->layout_watch = (struct layout_watch){
        .self = &n->self, .shards = &n->shards, .changed = on_layout, .arg = n};
    views_init(&n->views, &n->self);
    n->own_view = (struct own_view){.self = &n->self,
                                    .pager = &n->notifier.pager,
                                    .links = &n->links,
                                    .listener = &n->listener,
                                    .views = &n->views,
                                    .shards = &n->shards,
                                    .holdings = &n->holdings,
                                    .certificates = &n->certificates,
                                    .bootstrap = &n->bootstrap};
    holdings_init(&n->holdings, &n->self, &n->shards);
    shards_init(&n->shards, &n->self, &n->views);
    n->service = (struct service){.self = &n->self,
                                  .links = &n->links,
                                  .listener = &n->listener,
                                  .shards = &n->shards,
                                  .feeds = &n->feeds,
                                  .cluster_config = &n->cluster_config,
                                  .bootstrap = &n->bootstrap,
                                  .admin_start = admin_start,
                                  .admin = &n->admin};
    n->admin = (struct admin){.self = &n->self,
                              .links = &n->links,
                              .views = &n->views,
                              .own_view = &n->own_view,
                              .shards = &n->shards,
                              .feeds = &n->feeds,
                              .cluster_config = &n->cluster_config,
                              .bootstrap = &n->bootstrap};
    enum status s = service_init(&n->service);
    s = s == OK ? admin_init(&n->admin, &n->service) : s;
    return s == OK ? links_init(&n->links, &n->self, &link_operations, n) : s;
}

enum status node_open(struct node *n, const struct config *c, bool anew, struct error *e,
                      const char **out_message_id)
{
    memset(n, 0, sizeof(*n));
    n->config = *c;
    random_init_system(&n->random);
    n->self = node_facts(n);
    enum status s = open_identity(n, e, out_message_id);
    s = s == OK ? open_log_key(n, e, out_message_id) : s;
    if (s != OK) {
        return s;
    }
    struct descriptors_allowance allowance = raise_descriptors(n);
    struct data_directory_options d = {.path = c->data_directory,
                                       .disk = &disk_posix,
                                       .random = &n->random,
                                       .cluster = n->layout.cluster,
                                       .bootstrap_id = n->layout.id,
                                       .node = n->self.me->node,
                                       .name = c->name,
                                       .anew = anew,
                                       .layout = n->layout.message};
    s = data_directory_open(&n->data, &d, out_message_id, e);
    if (s != OK) {
        return s;
    }
    n->data_open = true;
    if (n->data.bootstrapped && n->self.me->joined > n->data.joined) {
        *out_message_id = "MQ-NODE-REMOVED";
        return error_set(e, STATUS_WRONG_NODE, LAYOUT_REMOVED_TEXT);
    }
    *out_message_id = "MQ-NODE-START";
    if (loop_init(&n->loop, &loop_operations, n) != OK || loop_start_threads(&n->loop) != OK) {
        return error_set(e, STATUS_NO_MEMORY, "cannot start threads or the loop");
    }
    n->loop_open = true;
    s = node_wire(n);
    if (s != OK) {
        return error_set(e, s, "out of memory");
    }
    *out_message_id = "MQ-LOG-OPEN";
    s = open_host(n, e);
    if (s == OK) {
        *out_message_id = "MQ-NODE-LISTEN";
        s = open_listener(n, &allowance, e);
    }
    return s;
}

int node_run(struct node *n)
{
    char cluster[UUID_TEXT_SIZE];
    uuid_format(&n->layout.cluster, cluster);
    n->watchdog_ms = notify_watchdog_ms();
    log_info(
        "event=node.started node=%s id=%u site=%s role=%s cluster=%s listen=%s incarnation=%llu "
        "bootstrapped=%d version=%s",
        n->self.me->name, n->self.me->node, n->self.me->site, node_role_name(n->self.me->role),
        cluster, n->config.listen, (unsigned long long)n->data.incarnation, n->data.bootstrapped,
        NODE_VERSION);
    events_add(&n->events, "MQ-EVENT-START", EVENT_BLUE, n->self.me->name, NULL,
               "started, version %s; start number %llu of this data directory", NODE_VERSION,
               (unsigned long long)n->data.incarnation);
    bootstrap_start(&n->bootstrap);
    notify_send("READY=1\nSTATUS=started");
    loop_run(&n->loop);
    return n->self.failed ? 1 : 0;
}

bool node_close(struct node *n)
{
    bool closed = true;
    if (n->loop_open) {
        if (n->listener_open) {
            listener_stop(&n->listener);
            links_stop(&n->links);
        }
        if (n->self.host != NULL) {
            host_freeze(n->self.host);
        }
        notifier_stop(&n->notifier);
        shards_stop(&n->shards);
        for (int i = 0; i < 2000 && executor_threads_pending(n->loop.threads) > 0; i++) {
            uv_run(&n->loop.uv, UV_RUN_NOWAIT);
            uv_sleep(1);
        }
        for (int i = 0; i < 10; i++) {
            uv_run(&n->loop.uv, UV_RUN_NOWAIT);
        }
        if (n->self.host != NULL && executor_threads_pending(n->loop.threads) == 0) {
            host_close(n->self.host);
            n->self.host = NULL;
            shards_deinit(&n->shards);
        }
        closed = loop_deinit(&n->loop);
        service_deinit(&n->service);
        admin_deinit(&n->admin);
        layout_watch_deinit(&n->layout_watch);
        views_deinit(&n->views);
        cluster_config_deinit(&n->cluster_config);
        feed_table_deinit(&n->feeds);
        links_deinit(&n->links);
    }
    tls_context_free(n->self.tls);
    certificates_close(&n->certificates);
    seal_free(n->self.seal);
    if (n->data_open) {
        data_directory_close(&n->data);
    }
    layout_deinit(&n->layout);
    return closed;
}
