/* Joins dsync at two private Dovecots, as two feeds do, without a network between them.
 *
 *   dsync_join HOME.conf COPY.conf USER RUNS [early]
 *
 * One run after the other, each with the state of the one before. Prints how both ends of each run
 * ended, and the bytes that passed. Ends with 0 when the last run was successful.
 *
 * Behind each run it writes a command of doveadm to the copy's Dovecot, which would make a mailbox
 * SMUGGLED. early: also before anything else. No Dovecot may take it. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "mailhost/dovecot/dsync.h"
#include "mailhost/helper/helper.h"

#define FULL (256u * 1024u) /* then the other end must wait */

static struct feed_config configs[2];
static struct dsync ends[2]; /* home, copy */
static uv_loop_t loop;
static const char *user;
static struct buffer state;
static size_t bytes;
static unsigned runs, under_way;
static bool early;

static struct dsync *other(const struct dsync *d)
{
    return d == &ends[0] ? &ends[1] : &ends[0];
}

static void smuggle(void)
{
    char command[512];
    int n = snprintf(command, sizeof(command), "\t%s\tmailbox create\tSMUGGLED\n", user);
    dsync_write(&ends[1], command, (size_t)n);
}

static void run(void)
{
    bytes = 0;
    under_way = 1;
    if (dsync_start_home(&ends[0], user, (struct bytes){state.data, state.size}) != OK) {
        printf("no helper\n");
        exit(1);
    }
}

/* Home's Dovecot is there, so the copy's is needed. */
static void opened(struct dsync *d)
{
    if (d == &ends[0]) {
        dsync_pause(d);
        under_way += dsync_start(&ends[1], DSYNC_COPY, user, NULL, NULL) == OK;
    } else {
        if (early) {
            smuggle();
        }
        dsync_resume(&ends[0]);
    }
}

static void data(struct dsync *d, const uint8_t *from, size_t size)
{
    bytes += size;
    if (dsync_write(other(d), from, size) == STATUS_FULL) {
        printf("too much waits\n");
        exit(1);
    }
    if (dsync_queued(other(d)) > FULL) {
        dsync_pause(d);
    }
}

static void drained(struct dsync *d)
{
    dsync_resume(other(d));
}

static void closed(struct dsync *d)
{
    (void)d;
}

static void ended(struct dsync *d)
{
    static const char *const names[] = {"runs", "ok", "more", "again", "no_user", "same", "failed"};
    printf("%s %s. %s\n", d == &ends[0] ? "home" : "copy", names[d->end], d->why);
    smuggle();
    if (d->end == DSYNC_OK) {
        dsync_finish(other(d));
        dsync_resume(other(d));
    } else {
        dsync_cancel(other(d));
    }
    if (--under_way > 0) {
        return;
    }
    printf("%zu bytes\n", bytes);
    buffer_clear(&state);
    if (ends[0].end == DSYNC_OK) {
        buffer_append(&state, ends[0].state.data, ends[0].state.size);
    }
    if (--runs > 0) {
        run();
        return;
    }
    dsync_close(&ends[0], closed);
    dsync_close(&ends[1], closed);
}

int main(int argc, char **argv)
{
    if (argc < 5) {
        fprintf(stderr, "usage: dsync_join HOME.conf COPY.conf USER RUNS [early]\n");
        return 2;
    }
    user = argv[3];
    runs = (unsigned)strtoul(argv[4], NULL, 10);
    early = argc > 5;
    signal(SIGPIPE, SIG_IGN); /* as mailfeed does */
    uv_loop_init(&loop);
    for (int i = 0; i < 2; i++) {
        snprintf(configs[i].doveadm, sizeof(configs[i].doveadm), "/usr/bin/doveadm");
        snprintf(configs[i].doveadm_config, sizeof(configs[i].doveadm_config), "%s", argv[1 + i]);
        configs[i].pull_deadline_ms = 30000;
        configs[i].helper = helper_start(&configs[i]);
        ends[i].opened = opened;
        ends[i].data = data;
        ends[i].drained = drained;
        ends[i].ended = ended;
        dsync_init(&ends[i], &loop, &configs[i]);
    }
    run();
    uv_run(&loop, UV_RUN_DEFAULT);
    bool successful = state.size > 0;
    buffer_deinit(&state);
    return successful ? 0 : 1;
}
