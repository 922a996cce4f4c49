#include "ctl/client/ctl.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/suggestion.h"
#include "base/text.h"
#include "ctl/output/nagios.h"
#include "ctl/cli/time_limit.h"
#include "proto/unpack.h"

#define TELL_MS      1000u
#define SHOWN_MS     1000u /* between two lines of progress */
#define QUERY_MS_MAX 30000u
#define GRACE_MS     2000u /* over --timeout, until the process ends by force */

/* ---- the answer ---- */

struct screen *ctl_screen(struct ctl *c, const char *kind)
{
    screen_deinit(&c->screen);
    screen_init(&c->screen, kind);
    return &c->screen;
}

void ctl_doing(struct ctl *c, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    text_format_list(c->doing, sizeof(c->doing), format, args);
    va_end(args);
}

enum status ctl_usage(struct ctl *c, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    text_format_list(c->error.text, sizeof(c->error.text), format, args);
    va_end(args);
    c->error_code = EXIT_USAGE;
    return c->error.status = STATUS_INVALID;
}

enum status ctl_refuse(struct ctl *c, enum status s, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    text_format_list(c->error.text, sizeof(c->error.text), format, args);
    va_end(args);
    return c->error.status = s;
}

/* Names the node that answered last as the source of the screen. */
static void source_fill(const struct ctl *c, struct screen *s)
{
    const struct call_answer *a = &c->answer;
    struct uuid cluster = caller_cluster(c->caller);
    uuid_format(&cluster, s->cluster_id);
    snprintf(
        s->cluster_name, sizeof(s->cluster_name), "%s",
        c->layout_result != NULL ? c->layout_result->layout->cluster_name : c->config.cluster_name);
    snprintf(s->node, sizeof(s->node), "%s", a->node);
    s->quorum = !c->arguments.options.local;
    s->age_ms = a->age_ms;
    s->as_of_ms = clock_wall_ms(&clock_system);
    if (!s->quorum) {
        char age[SPAN_TEXT_SIZE];
        bool known = a->age_ms < UINT64_MAX / 2;
        text_format(s->banner, sizeof(s->banner), "LOCAL VIEW of %s, %s%s", a->node,
                    known ? span_format(a->age_ms, age) : "of unknown age", known ? " old" : "");
        text_clean(s->banner);
    }
}

static void error_fill(struct ctl *c, enum status status)
{
    struct screen *s = ctl_screen(c, "error");
    s->code = c->error_code != 0 ? c->error_code : exit_code_of(status);
    s->severity = s->code == EXIT_REFUSED || s->code == EXIT_USAGE ? SEVERITY_YELLOW : SEVERITY_RED;
    s->as_of_ms = clock_wall_ms(&clock_system);
    snprintf(s->cluster_name, sizeof(s->cluster_name), "%s", c->config.cluster_name);
    screen_summary(s, "%s", c->error.text);
    screen_message(s, status_name(status), s->severity, "", c->error.text, "");
}

enum exit_code ctl_report(struct ctl *c, enum status status)
{
    const struct options *o = &c->arguments.options;
    const struct command *command = c->arguments.command;
    struct screen *s = &c->screen;
    if (status != OK) {
        error_fill(c, status);
        text_clean(c->error.text); /* a node may have written it */
    } else if (c->caller != NULL && s->as_of_ms == 0) {
        source_fill(c, s);
    }
    if (o->nagios) {
        nagios_print(s->code, s->summary, c->out);
    } else if (s->kind != NULL && (status == OK || options_json(o))) {
        screen_print(s, o, c->out);
    } else if (s->code == EXIT_REFUSED || s->code == EXIT_PLAN_STALE) {
        bool writes = command != NULL && (command->marks & COMMAND_NEEDS_LEADER) != 0;
        fprintf(c->err, "REFUSED %s: %s%s\n", status_name(status), c->error.text,
                c->changed ? ". Other users may have changed. Repeat the command for the rest"
                : writes   ? ". Nothing changed"
                           : "");
    } else if (status != OK) {
        fprintf(c->err, "clusterctl: %s\n", c->error.text);
    }
    screen_deinit(s);
    return s->code;
}

/* ---- calls ---- */

static enum status refusal(struct ctl *c, const struct call_answer *a)
{
    bool hint = a->status == STATUS_CONFLICT && c->hint != NULL;
    if (a->outcome == MQ__OUTCOME__OUTCOME_UNKNOWN) {
        return ctl_refuse(c, STATUS_UNKNOWN_OUTCOME,
                          "the outcome is unknown: the command may still succeed (%s%s%s)",
                          status_text(a->status), a->text[0] != '\0' ? ": " : "", a->text);
    }
    return ctl_refuse(c, a->status != OK ? a->status : STATUS_INTERNAL, "%s%s%s%s%s", c->doing,
                      c->doing[0] != '\0' ? ": " : "",
                      a->text[0] != '\0' ? a->text : status_text(a->status), hint ? "; " : "",
                      hint ? c->hint : "");
}

static bool asks_shard(const Mq__RequestHeader *h)
{
    return h->op == MQ__OP__OP_QUERY && h->user[0] == '\0' && h->shard < SHARDS_MAX;
}

/* A slow command has minutes for its work. Without a quorum it must not be silent so long, unless
 * the operator asks for that, or a change may be half done. */
static uint64_t call_deadline_ms(const struct ctl *c)
{
    uint64_t soon_ms = caller_now_ms() + QUERY_MS_MAX;
    bool waits = c->has_ordered || c->arguments.options.timeout_ms != 0 || c->patience_ms == 0;
    return waits || c->deadline_at_ms < soon_ms ? c->deadline_at_ms : soon_ms;
}

enum status ctl_call_packed(struct ctl *c, Mq__RequestHeader *header, struct bytes payload,
                            unsigned flags)
{
    c->answer = (struct call_answer){0};
    c->answers++;
    c->has_ordered |= header->op != MQ__OP__OP_QUERY;
    enum status s =
        caller_call(c->caller, header, payload, flags, call_deadline_ms(c), &c->answer, &c->error);
    if (s != OK || c->answer.outcome != MQ__OUTCOME__OUTCOME_APPLIED) {
        return s != OK ? s : refusal(c, &c->answer);
    }
    if (asks_shard(header) && header->consistency == MQ__CONSISTENCY__LINEARIZABLE) {
        c->confirmed[header->shard].epoch = c->answer.epoch;
        c->confirmed[header->shard].index = c->answer.index;
    }
    return OK;
}

enum status ctl_call(struct ctl *c, Mq__RequestHeader *header, const ProtobufCMessage *m,
                     unsigned flags)
{
    struct block *packed = pack_block(m);
    if (packed == NULL) {
        return ctl_refuse(c, STATUS_NO_MEMORY, "out of memory");
    }
    enum status s = ctl_call_packed(c, header, (struct bytes){packed->data, packed->size}, flags);
    block_unref(packed);
    return s;
}

void ctl_tell(struct ctl *c, Mq__RequestHeader *header, const ProtobufCMessage *m)
{
    struct call_answer answer = c->answer;
    uint64_t deadline_at_ms = c->deadline_at_ms;
    c->deadline_at_ms = caller_now_ms() + TELL_MS;
    (void)ctl_call(c, header, m, CALL_THIS_NODE);
    c->deadline_at_ms = deadline_at_ms;
    c->answer = answer;
}

static enum status readable(struct ctl *c, bool is)
{
    return is ? OK : ctl_refuse(c, STATUS_INTERNAL, "the node's answer cannot be read");
}

static Mq__RequestHeader header_of(Mq__Op op, const char *user, uint32_t shard)
{
    Mq__RequestHeader header = MQ__REQUEST_HEADER__INIT;
    header.op = op;
    header.user = user != NULL ? (char *)user : header.user;
    header.shard = shard;
    return header;
}

Mq__RequestHeader ctl_header(const struct ctl *c, Mq__Op op, const char *user, uint32_t shard)
{
    Mq__RequestHeader header = header_of(op, user, shard);
    if (asks_shard(&header)) {
        header.min_epoch = c->confirmed[shard].epoch;
        header.min_index = c->confirmed[shard].index;
    }
    if (op == MQ__OP__OP_QUERY && (c->arguments.options.local || header.min_index != 0)) {
        header.consistency = MQ__CONSISTENCY__LOCAL;
    }
    return header;
}

static enum status ask(struct ctl *c, Mq__RequestHeader header, Mq__Query *query, bool local,
                       unsigned flags, Mq__QueryResult **out_result)
{
    header.consistency = local ? MQ__CONSISTENCY__LOCAL : MQ__CONSISTENCY__LINEARIZABLE;
    if (ctl_call(c, &header, &query->base, CALL_REPEAT | flags) != OK) {
        return c->error.status;
    }
    *out_result = mq__query_result__unpack(NULL, c->answer.payload.size, c->answer.payload.data);
    return readable(c, *out_result != NULL);
}

enum status ctl_query(struct ctl *c, const char *user, uint32_t shard, Mq__Query *query,
                      Mq__QueryResult **out_result)
{
    bool local = c->arguments.options.local;
    return ask(c, header_of(MQ__OP__OP_QUERY, user, shard), query, local,
               local ? CALL_THIS_NODE : 0u, out_result);
}

enum status ctl_query_more(struct ctl *c, const char *user, uint32_t shard, Mq__Query *query,
                           Mq__QueryResult **out_result)
{
    Mq__RequestHeader header = ctl_header(c, MQ__OP__OP_QUERY, user, shard);
    ctl_progress(c);
    if (header.min_index == 0) {
        return ctl_query(c, user, shard, query, out_result);
    }
    enum status s = ask(c, header, query, true, 0, out_result);
    c->answer.age_ms = 0; /* the answer is newer than the start of the command */
    return s;
}

enum status ctl_admin(struct ctl *c, uint32_t shard, Mq__Admin *admin, unsigned flags,
                      Mq__AdminResult **out_result)
{
    Mq__RequestHeader header = header_of(MQ__OP__OP_ADMIN, NULL, shard);
    enum status s = ctl_call(c, &header, &admin->base, flags);
    if (s != OK || out_result == NULL) {
        return s;
    }
    *out_result = mq__admin_result__unpack(NULL, c->answer.payload.size, c->answer.payload.data);
    return readable(c, *out_result != NULL);
}

enum status ctl_submit(struct ctl *c, const char *user, uint32_t shard, Mq__Command *command)
{
    Mq__RequestHeader header = header_of(MQ__OP__OP_SUBMIT, user, shard);
    return ctl_call(c, &header, &command->base, CALL_REPEAT);
}

/* ---- names ---- */

static enum status ask_layout(struct ctl *c, bool local, const Mq__Layout **out_f)
{
    Mq__QueryLayout body = MQ__QUERY_LAYOUT__INIT;
    Mq__Query query = QUERY_OF(LAYOUT, layout, &body);
    Mq__QueryResult *result = c->layout_result;
    enum status s = OK;
    if (result == NULL) {
        s = ask(c, header_of(MQ__OP__OP_QUERY, NULL, 0), &query, local, 0, &result);
    }
    if (s != OK || readable(c, result->layout != NULL) != OK) {
        mq__query_result__free_unpacked(result, NULL);
        return c->error.status;
    }
    revocations_learn(c, result->layout->revoked, result->layout->n_revoked);
    c->layout_result = result;
    *out_f = result->layout;
    return OK;
}

enum status ctl_layout(struct ctl *c, const Mq__Layout **out_f)
{
    return ask_layout(c, true, out_f);
}

enum status ctl_newest_layout(struct ctl *c, const Mq__Layout **out_f)
{
    mq__query_result__free_unpacked(c->layout_result, NULL);
    c->layout_result = NULL;
    return ask_layout(c, c->arguments.options.local, out_f);
}

enum status ctl_shard(struct ctl *c, const char *text, const Mq__LayoutShard **out_shard)
{
    const Mq__Layout *f;
    struct suggestion near;
    uint64_t number = UINT64_MAX;
    enum status s = ctl_layout(c, &f);
    if (s != OK) {
        return s;
    }
    bool numeric = setting_parse_integer(text, &number);
    suggestion_init(&near, text);
    for (size_t i = 0; i < f->n_shards; i++) {
        if (numeric ? f->shards[i]->shard == number : strcmp(f->shards[i]->name, text) == 0) {
            *out_shard = f->shards[i];
            return OK;
        }
        suggestion_offer(&near, f->shards[i]->name);
    }
    return ctl_refuse(c, STATUS_NOT_FOUND, "there is no shard %s%s", text,
                      suggestion_text(&near, ""));
}

enum status ctl_node(struct ctl *c, const char *text, const Mq__LayoutNode **out_node)
{
    const Mq__Layout *f;
    struct suggestion near;
    uint64_t number = UINT64_MAX;
    enum status s = ctl_layout(c, &f);
    if (s != OK) {
        return s;
    }
    bool numeric = setting_parse_integer(text, &number);
    suggestion_init(&near, text);
    for (size_t i = 0; i < f->n_nodes; i++) {
        if (strcmp(f->nodes[i]->name, text) == 0 || (numeric && f->nodes[i]->node == number)) {
            *out_node = f->nodes[i];
            return OK;
        }
        suggestion_offer(&near, f->nodes[i]->name);
    }
    return ctl_refuse(c, STATUS_NOT_FOUND, "there is no node %s%s", text,
                      suggestion_text(&near, ""));
}

enum status ctl_each_shard(struct ctl *c,
                           enum status (*each)(struct ctl *c, const Mq__LayoutShard *shard,
                                               void *arg),
                           void *arg)
{
    const Mq__Layout *f;
    enum status s = ctl_layout(c, &f);
    for (size_t i = 0; s == OK && i < f->n_shards; i++) {
        if (f->shards[i]->shard != SHARD_DIRECTORY) {
            ctl_doing(c, "shard %s", f->shards[i]->name);
            s = each(c, f->shards[i], arg);
        }
    }
    c->doing[0] = '\0';
    return s;
}

uint64_t ctl_limit(const struct ctl *c)
{
    return c->arguments.options.limit != 0 ? c->arguments.options.limit : UINT64_MAX;
}

/* ---- the program ---- */

bool ctl_at_terminal(const struct ctl *c)
{
    return !options_json(&c->arguments.options) && isatty(STDIN_FILENO) == 1 &&
           isatty(fileno(c->out)) == 1 && isatty(fileno(c->err)) == 1;
}

const char *ctl_config_given(const struct ctl *c)
{
    const char *file = c->arguments.options.config;
    return file != NULL ? file : getenv("MAILQUORUM_CONFIG");
}

static enum status read_config(struct ctl *c, struct error *e)
{
    const struct options *o = &c->arguments.options;
    const char *file = ctl_config_given(c);
    bool given = file != NULL;
    enum status s = ctl_config_load(given ? file : CTL_CONFIG_FILE, &c->config, e);
    if (s == STATUS_NOT_FOUND && !given && ctl_config_load(NODE_CONFIG_FILE, &c->config, e) == OK) {
        return OK;
    }
    bool all_sockets = o->nodes.n > 0;
    for (unsigned i = 0; i < o->nodes.n; i++) {
        all_sockets = all_sockets && strncmp(o->nodes.items[i], "unix:", 5) == 0;
    }
    if ((s == STATUS_NOT_FOUND || s == STATUS_PERMISSION) && !given && all_sockets) {
        return OK; /* a unix socket needs no configuration */
    }
    if (s == STATUS_NOT_FOUND) {
        return error_set(
            e, s,
            "there is no configuration %s. What to do: on a new machine, "
            "clusterctl join FILE. Else --config FILE, MAILQUORUM_CONFIG, or --node unix:SOCKET",
            given ? file : CTL_CONFIG_FILE);
    }
    return s;
}

enum status ctl_configure(struct ctl *c, struct error *e)
{
    enum status s = read_config(c, e);
    if (s == OK) {
        c->config.revoked = &c->revoked;
        revocations_load(c);
    }
    return s;
}

enum status ctl_connect(struct ctl *c)
{
    FILE *log = c->arguments.options.verbose ? c->err : NULL;
    enum status s = ctl_configure(c, &c->error);
    s = s == OK ? caller_open(&c->config, &c->arguments.options, log, &c->caller, &c->error) : s;
    c->error_code = s == OK ? 0 : EXIT_CONFIG;
    return s;
}

void ctl_limit_time(const struct ctl *c)
{
    uint64_t now = caller_now_ms();
    uint64_t left = c->deadline_at_ms > now ? c->deadline_at_ms - now : 0;
    time_limit_start(left + GRACE_MS,
                     c->arguments.options.nagios ? (int)NAGIOS_CRITICAL : (int)EXIT_TIMED_OUT,
                     "clusterctl: no answer in time, perhaps from the name server. The command may "
                     "still succeed\n");
}

void ctl_progress(struct ctl *c)
{
    uint64_t now = caller_now_ms();
    if (c->patience_ms == 0) {
        return;
    }
    c->deadline_at_ms = now + c->patience_ms;
    ctl_limit_time(c);
    if (now >= c->shown_ms + SHOWN_MS && !c->arguments.options.quiet) {
        char doing[sizeof(c->doing)];
        memcpy(doing, c->doing, sizeof(doing));
        text_clean(doing);
        fprintf(c->err, "clusterctl: still working, %" PRIu64 " answers so far%s%s\n", c->answers,
                doing[0] != '\0' ? ": " : "", doing);
        c->shown_ms = now;
    }
}

void ctl_endless(struct ctl *c)
{
    c->patience_ms = 0;
    c->deadline_at_ms = UINT64_MAX;
    time_limit_start(0, EXIT_HEALTHY, "");
}
