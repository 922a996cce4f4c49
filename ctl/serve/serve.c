/* clusterctl serve answers browsers and Prometheus. One thread runs libevent's loop.
 *
 *   a request -> its connection has a slot (clients.h) -> it may read (access.h)
 *             -> a file of the console, /metrics, or an object of the cache (cache.h)
 *              | a search: a child asks the cluster, a few times a second at most
 *
 * It changes nothing in the cluster, and cannot, because it has a viewer's certificate. SIGTERM and
 * SIGINT end it. */
#include <errno.h>
#include <event2/buffer.h>
#include <event2/bufferevent_ssl.h>
#include <event2/keyvalq_struct.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/list.h"
#include "base/log_line.h"
#include "ctl/client/ctl.h"
#include "ctl/serve/access.h"
#include "ctl/serve/cache.h"
#include "ctl/serve/clients.h"
#include "ctl/serve/files.h"
#include "proto/tls_foreign.h"

#define TICK_US          100000
#define SEARCHES_MAX     4u   /* at one time */
#define SEARCH_MS        200u /* from one to the next, on average */
#define SEARCH_BURST     10u
#define SEARCH_SILENCE_S 15u
#define SEARCH_BYTES_MAX 255u

#define JSON       "application/json"
#define TEXT       "text/plain; charset=utf-8"
#define EXPOSITION "text/plain; version=0.0.4; charset=utf-8"

struct search {
    struct subcommand command;
    struct evhttp_request *request; /* NULL: it is answered */
};

struct server {
    struct event_base *base;
    struct event *events[3]; /* the tick, and two signals */
    struct access access;
    struct clients clients;
    struct cache cache;
    struct search searches[SEARCHES_MAX];
    uint64_t searched_ms; /* the rate limit: each search adds SEARCH_MS to this time */
};

/* ---- answers ---- */

/* The policy lets no text of a user or a folder become a script, whatever the page does with it. */
static void send_body(struct evhttp_request *r, int code, const char *type)
{
    static const char *const always[][2] = {
        {"Cache-Control", "no-store"},
        {"X-Content-Type-Options", "nosniff"},
        {"Referrer-Policy", "no-referrer"},
        {"Content-Security-Policy",
         "default-src 'self'; base-uri 'none'; form-action 'none'; "
         "frame-ancestors 'none'; require-trusted-types-for 'script'"}};
    struct evkeyvalq *headers = evhttp_request_get_output_headers(r);
    for (size_t i = 0; i < sizeof(always) / sizeof(*always); i++) {
        (void)evhttp_add_header(headers, always[i][0], always[i][1]);
    }
    (void)evhttp_add_header(headers, "Content-Type", type);
    if (evhttp_request_get_command(r) == EVHTTP_REQ_HEAD) { /* libevent 2.1 would send the body */
        struct evbuffer *body = evhttp_request_get_output_buffer(r);
        (void)evbuffer_drain(body, evbuffer_get_length(body));
    }
    evhttp_send_reply(r, code, NULL, NULL);
}

/* text: it lives as long as the program. */
static void send_text(struct evhttp_request *r, int code, const char *type, const char *text)
{
    (void)evbuffer_add_reference(evhttp_request_get_output_buffer(r), text, strlen(text), NULL,
                                 NULL);
    send_body(r, code, type);
}

static void on_sent(const void *data, size_t size, void *block)
{
    (void)data;
    (void)size;
    block_unref(block);
}

/* All slow readers share the one block. */
static void send_block(struct evhttp_request *r, const char *type, struct block *b)
{
    if (evbuffer_add_reference(evhttp_request_get_output_buffer(r), b->data, b->size, on_sent,
                               block_ref(b)) != 0) {
        block_unref(b);
    }
    send_body(r, HTTP_OK, type);
}

#define NO_ANSWER(kind, summary) \
    "{\"api\":\"v1\",\"kind\":\"" kind "\",\"summary\":\"" summary "\",\"data\":{}}\n"

static void send_object(struct evhttp_request *r, const struct cache_entry *e)
{
    char age[24];
    if (e->answer == NULL) {
        send_text(r, 202, JSON, NO_ANSWER("pending", "the first answer has not come yet"));
        return;
    }
    snprintf(age, sizeof(age), "%" PRIu64, clock_monotonic_ms(&clock_system) - e->answered_ms);
    (void)evhttp_add_header(evhttp_request_get_output_headers(r), "Mailquorum-Age-Ms", age);
    send_block(r, JSON, e->answer);
}

static void send_metrics(struct evhttp_request *r, const struct cache *c)
{
    uint64_t age_ms = clock_monotonic_ms(&clock_system) - c->entries[CACHE_METRICS].answered_ms;
    if (c->exposition != NULL && age_ms <= CACHE_FRESH_MS) {
        send_block(r, EXPOSITION, c->exposition);
    } else {
        send_text(r, HTTP_OK, EXPOSITION, METRICS_DOWN);
    }
}

/* ---- searches ---- */

static void on_found(struct subcommand *command, struct bytes line)
{
    struct search *s = container_of(command, struct search, command);
    if (s->request != NULL) {
        (void)evbuffer_add(evhttp_request_get_output_buffer(s->request), line.data, line.size);
        send_body(s->request, HTTP_OK, JSON);
        s->request = NULL;
    }
}

static void on_searched(struct subcommand *command)
{
    struct search *s = container_of(command, struct search, command);
    if (s->request != NULL) {
        send_text(s->request, HTTP_SERVUNAVAIL, JSON, NO_ANSWER("error", "no answer has come"));
        s->request = NULL;
    }
}

/* NULL: too many searches have come. */
static struct search *take_search(struct server *v)
{
    uint64_t now_ms = clock_monotonic_ms(&clock_system);
    for (struct search *s = v->searches; s < v->searches + SEARCHES_MAX; s++) {
        if (s->command.pid == 0 && v->searched_ms < now_ms + SEARCH_BURST * SEARCH_MS) {
            v->searched_ms = (v->searched_ms > now_ms ? v->searched_ms : now_ms) + SEARCH_MS;
            return s;
        }
    }
    return NULL;
}

/* The text of the client stands behind "--", so it cannot be taken for an option. */
static void search(struct server *v, struct evhttp_request *r, const char *name, const char *query)
{
    static const struct {
        const char *name, *key, *words[4];
    } rows[] = {{"users", "match", {"user", "list", "--limit=50", "--"}},
                {"home", "user", {"home", "show", "-q", "--"}},
                {"mailboxes", "user", {"mailbox", "list", "--limit=200", "--"}},
                {"queue", "host", {"queue", "list", "--limit=100", "--"}},
                {"trace", "id", {"trace", "-q", "--no-color", "--"}},
                {"incident", "number", {"incident", "show", "-q", "--"}}};
    struct evkeyvalq fields;
    const char *words[6] = {NULL};
    bool parsed = evhttp_parse_query_str(query, &fields) == 0;
    for (size_t i = 0; parsed && i < sizeof(rows) / sizeof(*rows); i++) {
        if (strcmp(rows[i].name, name) == 0) {
            memcpy(words, rows[i].words, sizeof(rows[i].words));
            words[4] = evhttp_find_header(&fields, rows[i].key);
        }
    }
    bool valid = words[4] != NULL && words[4][0] != '\0' && strlen(words[4]) <= SEARCH_BYTES_MAX;
    struct search *s = valid ? take_search(v) : NULL;
    if (s != NULL) {
        *s = (struct search){
            {.on_line = on_found, .on_end = on_searched, .silence_s_max = SEARCH_SILENCE_S}, r};
        if (cache_ask(&v->cache, words, &s->command) != OK) {
            on_searched(&s->command);
        }
    } else if (valid) {
        (void)evhttp_add_header(evhttp_request_get_output_headers(r), "Retry-After", "1");
        send_text(r, 429, JSON, NO_ANSWER("error", "there are too many searches. Try again"));
    } else {
        send_text(r, HTTP_BADREQUEST, JSON,
                  NO_ANSWER("error", "see docs/monitoring.md for the searches"));
    }
    evhttp_clear_headers(&fields);
}

/* ---- a request ---- */

static bool admit(struct server *v, struct evhttp_request *r, bool for_metrics)
{
    struct bufferevent *connection =
        evhttp_connection_get_bufferevent(evhttp_request_get_connection(r));
    const struct ssl_st *tls = bufferevent_openssl_get_ssl(connection);
    struct evkeyvalq *in = evhttp_request_get_input_headers(r),
                     *out = evhttp_request_get_output_headers(r);
    enum access_verdict verdict = access_judge(
        &v->access, evhttp_find_header(in, "Host"), evhttp_find_header(in, "Authorization"),
        tls != NULL && tls_foreign_is_certified(tls), for_metrics);
    if (!clients_note(&v->clients, connection, verdict == ACCESS_GRANTED)) {
        evhttp_send_error(r, HTTP_SERVUNAVAIL, NULL);
        return false;
    }
    if (verdict == ACCESS_UNKNOWN_CLIENT) {
        (void)evhttp_add_header(out, "WWW-Authenticate", "Basic realm=\"Mailquorum\"");
        send_text(r, 401, TEXT,
                  v->access.is_default
                      ? "Log in with any name. The password is the first word of this command, as "
                        "root: sha256sum /etc/mailquorum/console.key\n"
                      : "This console needs its password, or a certificate.\n");
    } else if (verdict == ACCESS_FOREIGN_HOST) {
        send_text(r, 403, TEXT,
                  "Without [serve] password_file this console answers only to localhost, or to an "
                  "IP address.\n");
    }
    return verdict == ACCESS_GRANTED;
}

static void on_request(struct evhttp_request *r, void *arg)
{
    struct server *v = arg;
    const struct evhttp_uri *uri = evhttp_request_get_evhttp_uri(r);
    const char *path = evhttp_uri_get_path(uri) != NULL ? evhttp_uri_get_path(uri) : "";
    bool for_metrics = strcmp(path, "/metrics") == 0;
    if (!admit(v, r, for_metrics)) {
        return;
    }
    const char *name = strncmp(path, "/v1/", 4) == 0 ? path + 4 : NULL;
    const struct console_file *file = console_file_find(path);
    if (file != NULL) {
        send_text(r, HTTP_OK, file->type, file->text);
    } else if (for_metrics) {
        send_metrics(r, &v->cache);
    } else if (name != NULL && evhttp_uri_get_query(uri) != NULL) {
        search(v, r, name, evhttp_uri_get_query(uri));
    } else if (name != NULL && cache_find(&v->cache, name) != NULL) {
        send_object(r, cache_find(&v->cache, name));
    } else {
        send_text(r, HTTP_NOTFOUND, TEXT,
                  "There is no such page. docs/monitoring.md has the list.\n");
    }
}

/* ---- the process ---- */

static void on_event(evutil_socket_t signal_number, short what, void *arg)
{
    struct server *v = arg;
    if ((what & EV_SIGNAL) != 0) {
        log_info("event=serve.stopping signal=%d", signal_number);
        (void)event_base_loopbreak(v->base);
    } else {
        clients_sweep(&v->clients);
        cache_tick(&v->cache, clock_monotonic_ms(&clock_system));
    }
}

static enum status server_open(struct server *v, struct ctl *c)
{
    static const int signals[] = {-1, SIGTERM, SIGINT};
    if (access_init(&v->access, &c->config, &c->error) != OK) {
        c->error_code = EXIT_CONFIG;
        return c->error.status;
    }
    bool made = (v->base = event_base_new()) != NULL && event_base_priority_init(v->base, 2) == 0 &&
                (v->clients.http = evhttp_new(v->base)) != NULL;
    for (size_t i = 0; made && i < sizeof(signals) / sizeof(*signals); i++) {
        v->events[i] = event_new(v->base, signals[i], i == 0 ? EV_PERSIST : EV_SIGNAL, on_event, v);
        made = v->events[i] != NULL &&
               event_add(v->events[i], i == 0 ? &(struct timeval){.tv_usec = TICK_US} : NULL) == 0;
    }
    if (!made) {
        return ctl_refuse(c, STATUS_NO_MEMORY, "out of memory");
    }
    v->cache.base = v->clients.base = v->base;
    v->cache.config = c->arguments.options.config;
    v->clients.tls = v->access.tls;
    evhttp_set_gencb(v->clients.http, on_request, v);
    enum status s =
        clients_open(&v->clients, (struct sockaddr *)&v->access.address, v->access.address_size);
    return s == OK ? OK
                   : ctl_refuse(c, s, "cannot listen at %s: %s. See [serve] listen",
                                c->config.serve.listen, strerror(errno));
}

static void server_close(struct server *v)
{
    for (struct search *s = v->searches; s < v->searches + SEARCHES_MAX; s++) {
        subcommand_stop(&s->command);
        on_searched(&s->command);
    }
    clients_close(&v->clients);
    cache_close(&v->cache);
    for (size_t i = 0; i < sizeof(v->events) / sizeof(*v->events) && v->events[i] != NULL; i++) {
        event_free(v->events[i]);
    }
    if (v->clients.http != NULL) {
        evhttp_free(v->clients.http);
    }
    if (v->base != NULL) {
        event_base_free(v->base);
    }
    access_deinit(&v->access);
}

enum status run_serve(struct ctl *c)
{
    const struct tls_identity *own = caller_identity(c->caller);
    const struct options *o = &c->arguments.options;
    if (o->nodes.n > 0 || o->local) {
        return ctl_usage(
            c, "serve asks all nodes of its configuration, so leave out --node and --local");
    }
    if (own == NULL || own->kind != TLS_OPERATOR || strcmp(own->role, "viewer") != 0 ||
        c->config.socket[0] != '\0') {
        c->error_code = EXIT_CONFIG;
        return ctl_refuse(
            c, STATUS_INVALID,
            "a web server must not be able to change the cluster. Give --config a file "
            "with a viewer's certificate and without a socket, such as console.conf "
            "from clusterctl init (docs/monitoring.md)");
    }
    struct server *v = calloc(1, sizeof(*v));
    if (v == NULL) {
        return ctl_refuse(c, STATUS_NO_MEMORY, "out of memory");
    }
    ctl_endless(c);
    (void)signal(SIGPIPE, SIG_IGN);
    enum status s = server_open(v, c);
    if (s == OK) {
        log_info("event=serve.started url=%s://%s/", v->access.tls != NULL ? "https" : "http",
                 c->config.serve.listen);
        (void)event_base_dispatch(v->base);
        (void)ctl_screen(c, NULL);
    }
    server_close(v);
    free(v);
    return s;
}
