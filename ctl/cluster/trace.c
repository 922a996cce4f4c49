/* clusterctl trace: the nodes pass the question to all feeds, and each one answers in its status.
 * Both hosts of a pair know most steps, so the way of a message outlives its site. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/random.h"
#include "ctl/cluster/status.h"
#include "proto/words.h"

#define POLL_US      200000u
#define ASK_AGAIN_MS 3000u /* the question of another operator may have replaced ours */
#define LAST_POLL_MS 1500u /* before the deadline */

struct trace {
    Mq__AdminTrace question;
    json_t *rows;     /* by all that they say but their time */
    json_t *answered; /* by host */
    bool more;
};

static void take_rows(struct trace *t, const Mq__HostTrace *answer)
{
    t->more |= answer->more;
    for (size_t i = 0; i < answer->n_rows; i++) {
        const Mq__TraceRow *r = answer->rows[i];
        char key[1024];
        text_format(key, sizeof(key), "%s %s %u %s", r->store, r->id, r->step, r->address);
        text_clean(key);
        const json_t *known = json_object_get(json_object_get(t->rows, key), "at_ms");
        if (known != NULL && (uint64_t)json_integer_value(known) <= r->at_ms) {
            continue;
        }
        bool begins = r->step <= TRACE_SHADOWED;
        json_object_set_new(
            t->rows, key,
            json_pack("{s:I, s:o, s:o, s:o, s:s, s:o, s:o, s:o}", "at_ms", (json_int_t)r->at_ms,
                      "time", json_time(r->at_ms), "store", json_text(r->store), "id",
                      json_text(r->id), "step", words_trace_step(r->step), "recipient",
                      json_text_or_null(r->address), "new_id",
                      json_text_or_null(begins ? "" : r->other), "message_id",
                      json_text_or_null(begins ? r->other : "")));
    }
}

/* Returns how many feeds have not answered yet, and still may. */
static unsigned take_answers(struct trace *t, const Mq__StatusView *v)
{
    unsigned missing = 0;
    for (size_t i = 0; i < v->n_feeds; i++) {
        const Mq__FeedStatus *f = v->feeds[i]->status;
        if (f->trace != NULL && f->trace->number == t->question.number) {
            take_rows(t, f->trace);
            json_object_set_new(t->answered, f->host, json_true());
        }
        missing += f->shadows != NULL && !v->feeds[i]->silent && !f->stopping &&
                   v->feeds[i]->age_ms < ASK_AGAIN_MS &&
                   json_object_get(t->answered, f->host) == NULL;
    }
    return missing;
}

static enum status gather(struct ctl *c, struct trace *t)
{
    Mq__Admin admin = ADMIN_OF(TRACE, trace, &t->question);
    for (uint64_t ask_ms = 0;; usleep(POLL_US)) {
        if (status_fetch_patiently(c) != OK) {
            return c->error.status;
        }
        uint64_t now_ms = caller_now_ms();
        if (take_answers(t, c->view->said) == 0 || now_ms + LAST_POLL_MS > c->deadline_at_ms) {
            return OK;
        }
        if (now_ms >= ask_ms) {
            ask_ms = now_ms + ASK_AGAIN_MS;
            if (ctl_admin(c, SHARD_DIRECTORY, &admin, CALL_THIS_NODE, NULL) != OK) {
                return c->error.status;
            }
        }
    }
}

static int earlier_first(const void *a, const void *b)
{
    json_int_t x = json_integer_value(json_object_get(*(json_t *const *)a, "at_ms"));
    json_int_t y = json_integer_value(json_object_get(*(json_t *const *)b, "at_ms"));
    return (x > y) - (x < y);
}

static enum status show_rows(struct ctl *c, struct trace *t, struct screen *s)
{
    static const struct column columns[] = {{"TIME", "time", AS_IS},
                                            {"QUEUE OF", "store", AS_IS},
                                            {"QUEUE ID", "id", AS_IS},
                                            {"STEP", "step", AS_IS},
                                            {"RECIPIENT", "recipient", OR_DASH},
                                            {"NEW ID", "new_id", OR_DASH},
                                            {"MESSAGE-ID", "message_id", OR_DASH | WIDE_ONLY},
                                            {0}};
    json_t **all = calloc(json_object_size(t->rows) + 1, sizeof(json_t *)), *row;
    const char *key;
    size_t n = 0;
    if (all == NULL) {
        return ctl_refuse(c, STATUS_NO_MEMORY, "out of memory");
    }
    json_object_foreach(t->rows, key, row)
    {
        all[n++] = row;
    }
    qsort(all, n, sizeof(json_t *), earlier_first);
    screen_table(s, "steps", columns);
    for (size_t i = 0; i < n; i++) {
        json_object_del(all[i], "at_ms");
        screen_row(s, json_incref(all[i]));
    }
    free(all);
    return OK;
}

static enum status show(struct ctl *c, struct trace *t)
{
    const Mq__StatusView *v = c->view->said;
    struct screen *s = ctl_screen(c, "trace");
    json_t *missing = json_array();
    char name[TEXT_NAME_SIZE];
    screen_set(s, "hosts_missing", missing);
    screen_set(s, "more", json_boolean(t->more));
    for (size_t i = 0; i < v->n_feeds; i++) {
        const Mq__FeedStatus *f = v->feeds[i]->status;
        if (f->has_postfix && json_object_get(t->answered, f->host) == NULL) {
            json_array_append_new(missing, json_text(f->host));
            screen_note(s, "%s %s, so steps may be missing", f->host,
                        f->shadows != NULL ? "has not answered" : "makes no shadows");
        }
    }
    if (json_object_size(t->answered) == 0) {
        return ctl_refuse(c, STATUS_NOT_FOUND,
                          "no host with shadows has answered. See clusterctl feed list, and "
                          "[postfix] shadow in shadows.md");
    }
    screen_summary(s, "%s of %s in the last 7 days",
                   COUNT(json_object_size(t->rows), "step", "steps"),
                   text_name(t->question.key, name));
    if (json_object_size(t->rows) == 0) {
        screen_note(s, "check the ID. The log of Postfix has it behind message-id=");
    }
    if (t->more) {
        screen_note(s, "there are more steps. The logs of Postfix have each recipient");
    }
    return show_rows(c, t, s);
}

enum status run_trace(struct ctl *c)
{
    const char *given = c->arguments.args[0];
    char key[MESSAGE_ID_MAX + 1];
    struct random r;
    given += given[0] == '<';
    snprintf(key, sizeof(key), "%.*s", (int)strcspn(given, ">"), given);
    if (key[0] == '\0') {
        return ctl_usage(c, "name a Message-ID or a queue ID");
    }
    struct trace t = {MQ__ADMIN_TRACE__INIT, json_object(), json_object(), false};
    random_init_system(&r);
    t.question.number = random_u64(&r);
    t.question.key = key;
    enum status s = gather(c, &t);
    s = s == OK ? show(c, &t) : s;
    json_decref(t.rows);
    json_decref(t.answered);
    return s;
}
