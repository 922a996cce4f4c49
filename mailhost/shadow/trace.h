/* The steps of all messages of both hosts, for `clusterctl trace`. A handle. There is one file for
 * each day, and nothing is synced. One thread appends the rows that wait, and then searches. */
#ifndef MQ_MAILHOST_SHADOW_TRACE_H
#define MQ_MAILHOST_SHADOW_TRACE_H

#include <uv.h>

#include "base/buffer.h"
#include "proto/api.pb-c.h"
#include "proto/states.h"

#define TRACE_DAYS          7u
#define TRACE_DAY_BYTES_MAX (512u * 1024u * 1024u)
#define TRACE_ROWS_MAX      100u
#define TRACE_ANSWER_BYTES  (14u * 1024u) /* a status has little room */
#define TRACE_ANSWER_MS     3000u         /* each status repeats the answer for so long */

struct trace_search {
    uint64_t number;
    char key[MESSAGE_ID_MAX + 1]; /* empty: there is no search */
    char text[TRACE_ANSWER_BYTES];
    size_t size;
    bool more;
};

struct trace {
    int directory; /* borrowed; the owner sets it. All else is zero at first */
    struct buffer waiting;
    struct trace_search asked, found;
    uint64_t next_ms, found_until_ms;
    /* The answer points into `found`. */
    Mq__HostTrace answer;
    Mq__TraceRow rows[TRACE_ROWS_MAX], *pointers[TRACE_ROWS_MAX];
    /* The thread has these while `works` is true. */
    bool works;
    uv_work_t work;
    struct buffer written;
    struct trace_search search;
};

/* No text has a tab or a line end. */
void trace_add(struct trace *t, const char *store, const char *id, enum trace_step step,
               const char *address, const char *other);
/* It replaces a question that has not begun. */
void trace_ask(struct trace *t, const Mq__AdminTrace *question);
/* To be called often. */
void trace_tick(struct trace *t, uv_loop_t *loop);
/* NULL: there is none now. Valid until the loop goes on. */
Mq__HostTrace *trace_answer(struct trace *t, uint64_t now_ms);
/* After the loop has run out. It writes what still waits. */
void trace_deinit(struct trace *t);

#endif
