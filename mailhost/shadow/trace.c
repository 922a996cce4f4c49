/* A row is a line with tabs between its fields. */
#include "mailhost/shadow/trace.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/list.h"
#include "base/must.h"
#include "mailhost/base/queue_id.h"

#define ROW_SIZE      1024u
#define DAY_MS        86400000u
#define WRITE_MS      500u
#define WAITING_MAX   (16u * 1024u * 1024u)
#define DAYS_DOWN_MAX 60u /* old files are removed up to so many days back */
#define IDS_MAX       16u /* of one message */

enum { AT, STORE, ID, STEP, ADDRESS, OTHER, FIELDS };

struct day_name {
    char text[32];
};

static struct day_name day_name(uint64_t days_ago)
{
    struct day_name n;
    snprintf(n.text, sizeof(n.text), "trace-%" PRIu64,
             clock_wall_ms(&clock_system) / DAY_MS - days_ago);
    return n;
}

void trace_add(struct trace *t, const char *store, const char *id, enum trace_step step,
               const char *address, const char *other)
{
    char row[ROW_SIZE];
    int n = snprintf(row, sizeof(row), "%" PRIu64 "\t%s\t%s\t%u\t%s\t%s\n",
                     clock_wall_ms(&clock_system), store, id, step, address, other);
    if ((size_t)n < sizeof(row) && t->waiting.size < WAITING_MAX) {
        (void)buffer_append(&t->waiting, row, (size_t)n);
    }
}

static bool split(char *row, char *out[FIELDS])
{
    for (unsigned i = 0; i < FIELDS; i++) {
        out[i] = strsep(&row, i == OTHER ? "\n" : "\t");
    }
    return out[OTHER] != NULL;
}

/* ---- in the thread ---- */

static void append(int directory, struct buffer *rows)
{
    struct stat st;
    int fd = rows->size == 0 ? -1
                             : openat(directory, day_name(0).text,
                                      O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600);
    bool known = fd >= 0 && fstat(fd, &st) == 0;
    for (unsigned i = 1; known && st.st_size == 0 && i < DAYS_DOWN_MAX; i++) {
        (void)unlinkat(directory, day_name(TRACE_DAYS + i).text, 0);
    }
    if (known && st.st_size < TRACE_DAY_BYTES_MAX && write(fd, rows->data, rows->size) < 0) {
        /* A trace is no reason to complain of the disk. The spool does that. */
    }
    if (fd >= 0) {
        close(fd);
    }
    buffer_deinit(rows);
}

struct names {
    char ids[IDS_MAX][QUEUE_ID_SIZE];
    unsigned n;
    char message_id[MESSAGE_ID_MAX + 1]; /* which a queue ID has led to */
};

static bool belongs(const char *key, struct names *names, char *const field[FIELDS])
{
    bool begins = strtoul(field[STEP], NULL, 10) <= TRACE_SHADOWED && field[OTHER][0] != '\0';
    for (unsigned i = 0; i < names->n; i++) {
        if (strcmp(field[ID], names->ids[i]) == 0) {
            return true;
        }
    }
    if (strcmp(field[ID], key) == 0) {
        if (begins) {
            snprintf(names->message_id, sizeof(names->message_id), "%s", field[OTHER]);
        }
        return true;
    }
    if (!begins ||
        (strcmp(field[OTHER], key) != 0 && strcmp(field[OTHER], names->message_id) != 0)) {
        return false;
    }
    if (names->n < IDS_MAX) {
        snprintf(names->ids[names->n++], QUEUE_ID_SIZE, "%s", field[ID]);
    }
    return true;
}

static void search_day(int fd, struct trace_search *s, struct names *names)
{
    char row[ROW_SIZE], parts[ROW_SIZE], *field[FIELDS];
    FILE *in = fd >= 0 ? fdopen(fd, "r") : NULL;
    while (in != NULL && !s->more && fgets(row, sizeof(row), in) != NULL) {
        size_t n = strlen(row);
        if (n == 0 || row[n - 1] != '\n' || !split(memcpy(parts, row, n + 1), field) ||
            !belongs(s->key, names, field)) {
            continue;
        }
        s->more = s->size + n >= sizeof(s->text);
        if (!s->more) {
            memcpy(s->text + s->size, row, n + 1);
            s->size += n;
        }
    }
    if (in != NULL) {
        fclose(in);
    }
}

static void on_work(uv_work_t *w)
{
    struct trace *t = container_of(w, struct trace, work);
    struct names names = {0};
    append(t->directory, &t->written);
    for (unsigned i = 0; t->search.key[0] != '\0' && i <= TRACE_DAYS; i++) {
        search_day(openat(t->directory, day_name(TRACE_DAYS - i).text, O_RDONLY | O_CLOEXEC),
                   &t->search, &names);
    }
}

/* ---- in the loop ---- */

static void on_done(uv_work_t *w, int canceled)
{
    struct trace *t = container_of(w, struct trace, work);
    char *field[FIELDS];
    t->works = false;
    if (t->search.key[0] == '\0' || canceled != 0) {
        return;
    }
    t->found = t->search;
    t->found_until_ms = uv_now(w->loop) + TRACE_ANSWER_MS;
    mq__host_trace__init(&t->answer);
    t->answer.number = t->found.number;
    t->answer.rows = t->pointers;
    char *rest = t->found.text;
    while (t->answer.n_rows < TRACE_ROWS_MAX && split(strsep(&rest, "\n"), field)) {
        Mq__TraceRow *r = t->pointers[t->answer.n_rows] = &t->rows[t->answer.n_rows];
        t->answer.n_rows++;
        mq__trace_row__init(r);
        r->at_ms = strtoull(field[AT], NULL, 10);
        r->store = field[STORE];
        r->id = field[ID];
        r->step = (uint32_t)strtoul(field[STEP], NULL, 10);
        r->address = field[ADDRESS];
        r->other = field[OTHER];
    }
    t->answer.more = t->found.more || (rest != NULL && *rest != '\0');
}

void trace_ask(struct trace *t, const Mq__AdminTrace *question)
{
    t->asked.number = question->number;
    snprintf(t->asked.key, sizeof(t->asked.key), "%s", question->key);
}

void trace_tick(struct trace *t, uv_loop_t *loop)
{
    if (t->works ||
        (t->asked.key[0] == '\0' && (t->waiting.size == 0 || uv_now(loop) < t->next_ms))) {
        return;
    }
    t->next_ms = uv_now(loop) + WRITE_MS;
    t->written = t->waiting;
    t->waiting = (struct buffer){0};
    t->search = t->asked;
    t->asked.key[0] = '\0';
    t->works = true;
    must(uv_queue_work(loop, &t->work, on_work, on_done) == 0);
}

Mq__HostTrace *trace_answer(struct trace *t, uint64_t now_ms)
{
    return now_ms < t->found_until_ms ? &t->answer : NULL;
}

void trace_deinit(struct trace *t)
{
    append(t->directory, &t->waiting);
}
