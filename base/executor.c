/* Threads for jobs. Submission appends to the lane's queue under its mutex. A thread takes one job,
 * runs it, and puts it on its lane's list of finished jobs. wake() is called once until the loop
 * has looked at these lists, so a busy loop is woken once for many completions. */
#include "base/executor.h"

#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/resource.h>

#include "base/clock.h"
#include "base/must.h"

#define THREADS_MAX    7
#define SCRUB_NICENESS 10
#define QUERIES_US_MAX 5000u /* for done() of all queries in one call */
#define QUERIES_MAX    32u   /* finished queries; with more, the threads that read wait */

struct lane_queue {
    pthread_mutex_t mutex;
    pthread_cond_t cond;
    struct list jobs;
    bool stop;
};

struct executor_threads {
    struct executor executor;
    struct lane_queue lanes[LANE_COUNT];
    pthread_t threads[THREADS_MAX];
    enum lane lane_of[THREADS_MAX];
    _Atomic uint64_t began_ms[THREADS_MAX]; /* of the job that runs there; 0 = none */
    unsigned threads_n;
    pthread_mutex_t finished_mutex;
    struct list finished[LANE_COUNT];
    bool woken; /* wake() was called, and the loop has not run since */
    bool stopping;
    unsigned queries_n; /* finished, and not yet completed */
    pthread_cond_t queries_taken;
    unsigned pending; /* loop only */
    void (*wake)(void *arg);
    void *wake_arg;
};

struct thread_arg {
    struct executor_threads *e;
    struct lane_queue *queue;
    _Atomic uint64_t *began_ms;
};

static void finish(struct executor_threads *e, struct job *j)
{
    bool query = j->lane == LANE_READ;
    pthread_mutex_lock(&e->finished_mutex);
    while (query && e->queries_n >= QUERIES_MAX && !e->stopping) {
        pthread_cond_wait(&e->queries_taken, &e->finished_mutex);
    }
    bool woken = e->woken;
    e->woken = true;
    e->queries_n += query;
    list_push_back(&e->finished[j->lane], &j->link);
    pthread_mutex_unlock(&e->finished_mutex);
    if (!woken) {
        e->wake(e->wake_arg);
    }
}

static void *thread_main(void *p)
{
    struct thread_arg *arg = p;
    struct lane_queue *q = arg->queue;
    struct executor_threads *e = arg->e;
    _Atomic uint64_t *began_ms = arg->began_ms;
    free(arg);
    if (q == &e->lanes[LANE_SCRUB]) {
        (void)setpriority(PRIO_PROCESS, 0, SCRUB_NICENESS); /* on Linux: only this thread */
    }
    for (;;) {
        pthread_mutex_lock(&q->mutex);
        while (list_empty(&q->jobs) && !q->stop) {
            pthread_cond_wait(&q->cond, &q->mutex);
        }
        struct list *n = list_pop(&q->jobs);
        pthread_mutex_unlock(&q->mutex);
        if (n == NULL) {
            return NULL;
        }
        struct job *j = container_of(n, struct job, link);
        atomic_store(began_ms, clock_monotonic_ms(&clock_system));
        j->work(j);
        atomic_store(began_ms, 0);
        finish(e, j);
    }
}

static void threads_submit(struct executor *executor, enum lane lane, struct job *j)
{
    struct executor_threads *e = container_of(executor, struct executor_threads, executor);
    struct lane_queue *q = &e->lanes[lane];
    j->lane = lane;
    e->pending++;
    pthread_mutex_lock(&q->mutex);
    list_push_back(&q->jobs, &j->link);
    pthread_cond_signal(&q->cond);
    pthread_mutex_unlock(&q->mutex);
}

static const struct executor_ops threads_ops = {threads_submit};

static enum status start_thread(struct executor_threads *e, enum lane lane)
{
    struct thread_arg *arg = malloc(sizeof(*arg));
    if (arg == NULL) {
        return STATUS_NO_MEMORY;
    }
    *arg = (struct thread_arg){e, &e->lanes[lane], &e->began_ms[e->threads_n]};
    e->lane_of[e->threads_n] = lane;
    /* The loop's thread handles all signals. */
    sigset_t all, old;
    sigfillset(&all);
    static const int faults[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGABRT};
    for (unsigned i = 0; i < sizeof(faults) / sizeof(faults[0]); i++) {
        sigdelset(&all, faults[i]); /* a blocked fault skips its handler */
    }
    pthread_sigmask(SIG_SETMASK, &all, &old);
    int rv = pthread_create(&e->threads[e->threads_n], NULL, thread_main, arg);
    pthread_sigmask(SIG_SETMASK, &old, NULL);
    if (rv != 0) {
        free(arg);
        return STATUS_NO_MEMORY;
    }
    e->threads_n++;
    return OK;
}

enum status executor_threads_new(void (*wake)(void *arg), void *arg,
                                 struct executor_threads **out_e)
{
    struct executor_threads *e = calloc(1, sizeof(*e));
    if (e == NULL) {
        return STATUS_NO_MEMORY;
    }
    e->executor.ops = &threads_ops;
    e->wake = wake;
    e->wake_arg = arg;
    pthread_mutex_init(&e->finished_mutex, NULL);
    pthread_cond_init(&e->queries_taken, NULL);
    for (int i = 0; i < LANE_COUNT; i++) {
        pthread_mutex_init(&e->lanes[i].mutex, NULL);
        pthread_cond_init(&e->lanes[i].cond, NULL);
        list_init(&e->lanes[i].jobs);
        list_init(&e->finished[i]);
    }
    enum status s = OK;
    for (int i = 0; i < LANE_COUNT && s == OK; i++) {
        s = start_thread(e, (enum lane)i);
        if (s == OK && i == LANE_READ) {
            s = start_thread(e, LANE_READ);
        }
    }
    if (s != OK) {
        executor_threads_free(e);
        return s;
    }
    *out_e = e;
    return OK;
}

struct executor *executor_threads_executor(struct executor_threads *e)
{
    return &e->executor;
}

static unsigned complete(struct executor_threads *e, struct list *done, uint64_t until_us)
{
    unsigned n = 0;
    while (!list_empty(done) && (until_us == UINT64_MAX || clock_monotonic_us() < until_us)) {
        struct job *j = container_of(list_pop(done), struct job, link);
        must(e->pending > 0);
        e->pending--;
        j->done(j);
        n++;
    }
    return n;
}

void executor_threads_complete(struct executor_threads *e)
{
    struct list done, queries;
    list_init(&done);
    list_init(&queries);
    pthread_mutex_lock(&e->finished_mutex);
    e->woken = false;
    for (int i = 0; i < LANE_COUNT; i++) {
        list_splice(i == LANE_READ ? &queries : &done, &e->finished[i]);
    }
    pthread_mutex_unlock(&e->finished_mutex);
    (void)complete(e, &done, UINT64_MAX);
    if (list_empty(&queries)) {
        return;
    }
    unsigned n = complete(e, &queries, clock_monotonic_us() + QUERIES_US_MAX);
    pthread_mutex_lock(&e->finished_mutex);
    e->queries_n -= n;
    list_splice(&queries, &e->finished[LANE_READ]); /* the rest stays before newer queries */
    list_splice(&e->finished[LANE_READ], &queries);
    bool wake = !list_empty(&e->finished[LANE_READ]) && !e->woken;
    e->woken = e->woken || wake;
    pthread_cond_broadcast(&e->queries_taken);
    pthread_mutex_unlock(&e->finished_mutex);
    if (wake) {
        e->wake(e->wake_arg);
    }
}

unsigned executor_threads_pending(struct executor_threads *e)
{
    return e->pending;
}

uint64_t executor_threads_busy_ms(struct executor_threads *e, enum lane lane)
{
    uint64_t now = clock_monotonic_ms(&clock_system), oldest = now;
    for (unsigned i = 0; i < e->threads_n; i++) {
        uint64_t began = e->lane_of[i] == lane ? atomic_load(&e->began_ms[i]) : 0;
        oldest = began != 0 && began < oldest ? began : oldest;
    }
    return now - oldest;
}

void executor_threads_free(struct executor_threads *e)
{
    if (e == NULL) {
        return;
    }
    pthread_mutex_lock(&e->finished_mutex);
    e->stopping = true;
    pthread_cond_broadcast(&e->queries_taken);
    pthread_mutex_unlock(&e->finished_mutex);
    for (int i = 0; i < LANE_COUNT; i++) {
        pthread_mutex_lock(&e->lanes[i].mutex);
        e->lanes[i].stop = true;
        pthread_cond_broadcast(&e->lanes[i].cond);
        pthread_mutex_unlock(&e->lanes[i].mutex);
    }
    for (unsigned i = 0; i < e->threads_n; i++) {
        pthread_join(e->threads[i], NULL);
    }
    free(e);
}

static void inline_submit(struct executor *executor, enum lane lane, struct job *j)
{
    struct executor_inline *e = container_of(executor, struct executor_inline, executor);
    j->lane = lane;
    list_push_back(&e->queue, &j->link);
}

static const struct executor_ops inline_ops = {inline_submit};

void executor_inline_init(struct executor_inline *e)
{
    e->executor.ops = &inline_ops;
    list_init(&e->queue);
}

void executor_inline_drain(struct executor_inline *e)
{
    for (struct list *n = list_pop(&e->queue); n != NULL; n = list_pop(&e->queue)) {
        struct job *j = container_of(n, struct job, link);
        j->work(j);
        j->done(j);
    }
}
