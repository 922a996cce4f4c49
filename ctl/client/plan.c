#include "ctl/client/plan.h"

#include <inttypes.h>
#include <string.h>

#include "base/hash.h"

void plan_add_text(struct plan *p, const char *text)
{
    p->sum = hash_bytes(p->sum, text, strlen(text) + 1);
}

void plan_add_number(struct plan *p, uint64_t number)
{
    p->sum = hash_bytes(p->sum, &number, sizeof(number));
}

void plan_check(struct plan *p, const char *name, bool holds, const char *text)
{
    json_array_append_new(json_object_get(p->s->data, "preconditions"),
                          json_pack("{s:o, s:b, s:o}", "name", json_text(name), "ok", holds, "text",
                                    json_text(text)));
    p->refused = p->refused || !holds;
}

/* The cluster comes last, because its id is known only after the first call. */
static const char *hash_format(const struct plan *p, char text[PLAN_HASH_SIZE])
{
    struct uuid cluster = caller_cluster(p->c->caller);
    snprintf(text, PLAN_HASH_SIZE, "%016" PRIx64,
             hash_bytes(p->sum, cluster.bytes, sizeof(cluster.bytes)));
    return text;
}

bool plan_stale(const struct plan *p)
{
    char hash[PLAN_HASH_SIZE];
    const char *apply = p->c->arguments.options.apply;
    return apply != NULL && strcmp(apply, hash_format(p, hash)) != 0;
}

/* With - for its argument the command has used up standard input. */
static bool may_ask(const struct plan *p)
{
    return strcmp(p->name, "-") != 0 && ctl_at_terminal(p->c);
}

static void show(struct plan *p, const char *hash)
{
    struct screen *s = p->s;
    bool wanted = p->c->arguments.options.plan;
    char effect[sizeof(s->summary)];
    memcpy(effect, s->summary, sizeof(effect));
    screen_summary(s, "PLAN %s  %s", hash, effect);
    if (p->refused) {
        s->severity = SEVERITY_YELLOW;
        s->code = EXIT_REFUSED;
        screen_message(s, "PRECONDITION", SEVERITY_YELLOW, p->name,
                       "a condition does not hold, so this would be refused. Nothing changed", "");
        return;
    }
    if (!wanted && may_ask(p)) {
        p->c->arguments.options.quiet = false; /* the person must see the plan */
        memcpy(p->c->question.hash, hash, PLAN_HASH_SIZE);
        text_format(p->c->question.name, sizeof(p->c->question.name), "%s", p->name);
        return;
    }
    if (!wanted) {
        s->severity = SEVERITY_YELLOW;
        s->code = EXIT_NOT_CONFIRMED;
        screen_message(s, "NOT_CONFIRMED", SEVERITY_YELLOW, p->name,
                       "nothing was done: neither --apply nor --confirm was given", "");
    }
    screen_note(s, "to do it: %s --apply %s%s%s --reason TEXT",
                p->c->arguments.options.plan ? "replace --plan by" : "the same command with", hash,
                p->lacks != NULL ? " " : "", p->lacks != NULL ? p->lacks : "");
}

enum status plan_run(struct ctl *c, const struct plan_ops *ops, void *arg)
{
    const struct arguments *a = &c->arguments;
    const struct options *o = &a->options;
    struct plan p = {.c = c, .s = ctl_screen(c, ops->kind), .sum = HASH_START};
    char hash[PLAN_HASH_SIZE];
    p.name = a->args_n > 0 ? a->args[0] : o->store != NULL ? o->store : "";
    plan_add_text(&p, a->command->words);
    screen_set(p.s, "preconditions", json_array());
    enum status s = ops->make(&p, arg);
    if (s != OK) {
        return s;
    }
    if (o->confirm != NULL && strcmp(o->confirm, p.name) != 0) {
        return ctl_refuse(c, STATUS_NOT_CONFIRMED,
                          "--confirm %s does not fit: this plan needs --confirm %s", o->confirm,
                          p.name);
    }
    if (plan_stale(&p)) {
        return ctl_refuse(c, STATUS_PLAN_STALE,
                          "the plan has changed: look at it again with --plan");
    }
    bool agreed =
        o->apply != NULL || o->confirm != NULL || (a->command->marks & COMMAND_DANGEROUS) == 0;
    bool applies = agreed && !p.refused && !p.needless;
    screen_set(p.s, "hash", json_text(hash_format(&p, hash)));
    screen_set(p.s, "undo", json_text_or_null(p.undo));
    screen_set(p.s, "applied", json_boolean(applies));
    if (applies) {
        buffer_clear(&p.s->notes);
    }
    if (p.undo[0] != '\0' && !p.refused) {
        screen_note(p.s, "undo: %s", p.undo);
    }
    if (!applies && !p.needless) {
        show(&p, hash);
    }
    return applies ? ops->apply(&p, arg) : OK;
}

/* false: the answer is empty, or the input has ended. */
static bool read_answer(char *answer, int size)
{
    bool read = fgets(answer, size, stdin) != NULL;
    answer[read ? strcspn(answer, "\n") : 0] = '\0';
    return answer[0] != '\0';
}

enum status plan_ask(struct ctl *c)
{
    struct options *o = &c->arguments.options;
    struct question *q = &c->question;
    char typed[sizeof(q->name) + 2];
    ctl_endless(c);
    text_clean(q->name);
    (void)fflush(c->out);
    fprintf(c->err, "To do it, type %s: ", q->name);
    if (!read_answer(typed, sizeof(typed)) || strcmp(typed, q->name) != 0) {
        return ctl_refuse(c, STATUS_NOT_CONFIRMED, "not confirmed. Nothing changed");
    }
    if (o->reason == NULL || o->reason[0] == '\0') {
        fprintf(c->err, "Reason, for the record: ");
        if (!read_answer(q->reason, sizeof(q->reason))) {
            return ctl_refuse(c, STATUS_NOT_CONFIRMED, "no reason was given. Nothing changed");
        }
        o->reason = q->reason;
    }
    o->apply = q->hash;
    return OK;
}
