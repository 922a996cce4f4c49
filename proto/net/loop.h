/* The one loop of a process: libuv, a tick, the end of a turn, completions of job threads, signals.
 *
 * A turn: what the poll brought (reads, completions, timers) -> turn() once -> flush() sends
 * everything that was queued on connections -> poll again. turn() runs right before the poll, so
 * whatever was read at once is one batch. The loop touches no disk. */
#ifndef MQ_PROTO_NET_LOOP_H
#define MQ_PROTO_NET_LOOP_H

#include <uv.h>

#include "base/executor.h"
#include "base/list.h"
#include "base/status.h"

#define LOOP_TICK_MS 25u

struct loop;

struct loop_ops {                             /* turn, deadline_ms and due may be NULL */
    void (*turn)(void *arg);                  /* end of a turn */
    void (*flush)(struct loop *l);            /* after turn(): sends what was queued */
    void (*tick)(void *arg, uint64_t now_ms); /* each LOOP_TICK_MS */
    uint64_t (*deadline_ms)(void *arg);       /* when due() wants to run; UINT64_MAX = never */
    void (*due)(void *arg);
    void (*signal)(void *arg, int number); /* SIGTERM, SIGINT, SIGHUP */
};

struct loop {
    uv_loop_t uv;
    uv_prepare_t prepare;
    uv_timer_t tick_timer, due_timer;
    uv_async_t wake;
    uv_signal_t signals[3];
    struct executor_threads *threads;
    struct list connections, dirty; /* proto/net/connection.c */
    unsigned connections_n;
    uint64_t now_ms; /* at the beginning of the turn, refreshed by each callback group */
    uint64_t due_armed_ms;
    uint64_t trimmed_ms;
    unsigned handshake_steps; /* since the last flush, of connections that others made */
    struct {
        uint64_t since_ns; /* the first client of this turn was read; 0: none yet */
        uint64_t round;    /* each client is read once in a round of several turns */
        bool crowded, left_out;
    } clients;  /* proto/net/connection.c */
    bool again; /* another turn is wanted at once */
    bool stopped;
    const struct loop_ops *ops;
    void *arg;
    uint8_t read_buffer[256 * 1024];
};

/* NO_MEMORY, for every failure of libuv. */
enum status loop_init(struct loop *l, const struct loop_ops *ops, void *arg);
/* Only a program with jobs needs this. Errors: NO_MEMORY. */
enum status loop_start_threads(struct loop *l);
/* Runs until loop_stop(). */
void loop_run(struct loop *l);
/* A program that calls uv_run() itself uses this. uv_run() then returns when the program has closed
 * its own handles. */
void loop_unref(struct loop *l);
void loop_stop(struct loop *l);
/* Another turn follows at once (something was submitted from inside turn()). */
void loop_again(struct loop *l);
/* Closes what is left, joins the threads. False: a resolver has not answered yet, and its thread
 * will write to the loop: the memory must stay until the process ends. */
bool loop_deinit(struct loop *l);

#endif
