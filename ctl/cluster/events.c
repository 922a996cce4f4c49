/* clusterctl events merges the event rings of all nodes by time. With --follow it polls twice a
 * second. */
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "ctl/client/event_feed.h"
#include "ctl/cli/moment.h"

#define FOLLOW_MS 500

/* Prints the events of the last fetch, one on each line. */
static void tell(struct event_feed *f)
{
    const struct options *o = &f->c->arguments.options;
    for (size_t i = 0; i < f->list.n; i++) {
        char text[600];
        struct screen s;
        if (options_json(o)) {
            json_t *row = event_row_json(&f->list.rows[i]);
            screen_dump_json(row, JSON_COMPACT | JSON_PRESERVE_ORDER, f->c->out);
            fputc('\n', f->c->out);
            json_decref(row);
            continue;
        }
        screen_init(&s, "event");
        s.answer = true;
        screen_line(&s, "%s", event_row_format(&f->list.rows[i], text, sizeof(text)));
        screen_print(&s, o, f->c->out);
        screen_deinit(&s);
    }
    (void)fflush(f->c->out);
}

/* Reports once when a node stops answering, and once when it answers again. */
static void tell_silence(struct event_feed *f, bool silent[FLEET_MAX])
{
    for (unsigned i = 0; i < f->fleet->n; i++) {
        struct fleet_node *n = &f->fleet->nodes[i];
        bool now = n->why.text[0] != '\0';
        text_clean(n->why.text);
        if (now != silent[i] && !f->c->arguments.options.quiet) {
            fprintf(f->c->err, "clusterctl: %s %s%s%s\n", n->name,
                    now ? "does not answer" : "answers again", now ? ": " : "",
                    now ? n->why.text : "");
        }
        silent[i] = now;
    }
}

static enum status follow(struct event_feed *f)
{
    bool silent[FLEET_MAX] = {false};
    ctl_endless(f->c);
    for (;;) {
        tell(f);
        tell_silence(f, silent);
        if (ferror(f->c->out) != 0) {
            return OK; /* ctl_main reports that it could not write */
        }
        (void)poll(NULL, 0, FOLLOW_MS);
        event_feed_fetch(f);
    }
}

static enum status show(struct event_feed *f)
{
    uint64_t limit = f->c->arguments.options.limit;
    size_t first = limit != 0 && limit < f->list.n ? f->list.n - limit : 0;
    json_t *rows = json_array();
    struct screen *s = ctl_screen(f->c, "events");
    fleet_source(f->c, f->fleet, s);
    s->code = fleet_judge(f->fleet, s);
    for (size_t i = first; i < f->list.n; i++) {
        char text[600];
        screen_line(s, "%s", event_row_format(&f->list.rows[i], text, sizeof(text)));
        json_array_append_new(rows, event_row_json(&f->list.rows[i]));
    }
    screen_set(s, "events", rows);
    screen_set(s, "lost", json_boolean(f->lost));
    if (f->list.n == 0) {
        screen_note(s, "the nodes that answer know no event since then");
    }
    s->answer = true;
    return OK;
}

enum status run_events(struct ctl *c)
{
    const struct options *o = &c->arguments.options;
    struct event_feed *f = calloc(1, sizeof(*f));
    uint64_t now = clock_wall_ms(&clock_system), since_ms;
    if (f == NULL) {
        return ctl_refuse(c, STATUS_NO_MEMORY, "out of memory");
    }
    enum status s =
        moment_parse(o->since != NULL ? o->since : "24h", now, &since_ms)
            ? event_feed_open(f, c, since_ms)
            : ctl_usage(c,
                        "--since %s: give an age (10m, 2h) or a time in UTC (2026-11-24T14:00:00Z)",
                        o->since);
    if (s == OK) {
        event_feed_fetch(f);
        s = o->follow ? follow(f) : show(f);
    }
    event_feed_close(f);
    free(f);
    return s;
}
