/* One voter goes back to a snapshot of its machine, beside the other faults (--rollback).
 *
 * The snapshot is taken at any moment. Later the node starts from it. Nobody can notice that unless
 * a node which has seen the later state is up. So the world waits until one other node has the
 * newest mark. No fault touches these two until the victim has been told. All others fail as
 * before, and nothing that was acknowledged may be lost. In the end the victim is replaced. */
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/must.h"
#include "raft/log_internal.h"
#include "raft/shard_internal.h"
#include "tests/sim/world.h"

#define LOOK_US   5000u
#define NOTICE_US 10000000u
#define FILES_MAX 512u

/* ---- the snapshot: nftw() passes no argument ---- */

static struct saved_file {
    char path[400];
    uint8_t *data; /* NULL: a directory */
    size_t size;
} files[FILES_MAX];
static unsigned files_n;

static int save_one(const char *path, const struct stat *st, int kind, struct FTW *at)
{
    if (at->level > 0) {
        struct saved_file *f = &files[files_n++];
        must(files_n <= FILES_MAX);
        *f = (struct saved_file){.data = NULL};
        snprintf(f->path, sizeof(f->path), "%s", path);
        FILE *in = kind == FTW_F ? fopen(path, "re") : NULL;
        if (in != NULL) {
            f->data = malloc((size_t)st->st_size + 1);
            f->size = fread(f->data, 1, (size_t)st->st_size, in);
            must(fclose(in) == 0);
        }
    }
    return 0;
}

static int by_path(const void *a, const void *b)
{
    return strcmp(((const struct saved_file *)a)->path, ((const struct saved_file *)b)->path);
}

void rollback_deinit(void)
{
    while (files_n > 0) {
        free(files[--files_n].data);
    }
}

static void put_back(struct sim_node *n)
{
    struct disk *d = crash_fs_disk(n->fs);
    qsort(files, files_n, sizeof(files[0]), by_path);
    for (struct saved_file *f = files; f < files + files_n; f++) {
        char *slash = strrchr(f->path, '/');
        must(f->data != NULL || disk_make_dir(d, f->path) == OK);
        *slash = '\0';
        must(f->data != NULL
                 ? disk_replace_file(d, f->path, slash + 1, f->data, f->size, "sim", "sim") == OK
                 : disk_sync_dir(d, f->path, "sim") == OK);
    }
}

/* ---- the story ---- */

static bool is_well(const struct sim_node *n)
{
    return n->up && !n->stopping && !n->injected && !n->full && n->hung == 0 && n->lost == 0 &&
           n->paused_until_us <= n->world->now_us && !crash_fs_is_cut(n->fs);
}

bool rollback_spares(const struct sim_node *n)
{
    const struct world *w = n->world;
    return w->rollback.knower != NULL && (n == w->rollback.knower || n == w->rollback.victim);
}

static void on_look(struct event *e)
{
    struct world *w = e->world;
    const struct sim_node *victim = w->rollback.victim;
    if (victim->up && host_past(victim->host) != PAST_WHOLE && !victim->host->marks.unsaved &&
        !victim->host->marks.saving) {
        world_note(w, "sim: node %u knows that it went back", victim->id);
        w->rollback.knower = NULL;
        w->stats.went_back++;
    } else if (w->now_us > e->a + NOTICE_US) {
        world_violation(w, "node %u went back, and does not notice it", victim->id);
    } else {
        world_event(w, LOOK_US, on_look)->a = e->a;
    }
}

static struct sim_node *find_knower(struct world *w, uint64_t saved_sequence)
{
    struct sim_node *victim = w->rollback.victim;
    uint32_t v = node_index(victim), first = (uint32_t)random_below(&w->random, w->nodes_n);
    for (uint32_t i = 0; i < w->nodes_n && is_well(victim); i++) {
        uint32_t k = (first + i) % w->nodes_n;
        struct sim_node *n = &w->nodes[k];
        if (k != v && is_well(n) && !w->cut[k][v] && !w->cut[v][k] &&
            n->host->marks.file.peers[victim->id].sequence > saved_sequence) {
            return n;
        }
    }
    return NULL;
}

static void on_go_back(struct event *e)
{
    struct world *w = e->world;
    struct sim_node *victim = w->rollback.victim;
    if (w->healing) {
        return;
    }
    w->rollback.knower = find_knower(w, e->a);
    if (w->rollback.knower == NULL) {
        world_event(w, LOOK_US, on_go_back)->a = e->a;
        return;
    }
    w->current = victim;
    world_note(w, "sim: node %u goes back; node %u knows more", victim->id, w->rollback.knower->id);
    crash_fs_arm_cut(w->rollback.knower->fs, 0);
    w->rollback.knower->slow = victim->slow = 1;
    w->rollback.done = true;
    node_wipe(victim);
    put_back(victim);
    if (planted(w, "rollback-not-noticed")) {
        char path[sizeof(victim->log_directory) + 8];
        snprintf(path, sizeof(path), "%s/marks", victim->log_directory);
        must(disk_remove(crash_fs_disk(victim->fs), path) == OK);
        w->rollback.knower = NULL;
    } else {
        world_event(w, LOOK_US, on_look)->a = w->now_us;
    }
    node_restart_in(victim, world_between(w, 1000, 500000));
}

/* The files have all that was written, so they may hold one batch more than is durable. */
static void on_snapshot(struct event *e)
{
    struct world *w = e->world;
    struct sim_node *victim = w->rollback.victim;
    if (!is_well(victim)) {
        world_event(w, LOOK_US, on_snapshot);
        return;
    }
    world_note(w, "sim: a snapshot of node %u", victim->id);
    must(nftw(victim->directory, save_one, 8, FTW_PHYS) == 0);
    uint64_t later_us = world_between(w, 0, world_chance(w, 300000) ? 20000 : 2000000);
    world_event(w, later_us, on_go_back)->a = victim->host->log->next_sequence - 1;
}

void rollback_init(struct world *w)
{
    w->rollback.victim = &w->nodes[random_below(&w->random, w->nodes_n)];
    /* These take the state of a second node, which is more than the cluster promises. */
    w->faults[FAULT_SYNC_FAILS] = w->faults[FAULT_CLOCK] = false;
    world_event(w, world_between(w, 500000, (uint64_t)w->o.chaos_ms * 600), on_snapshot);
}

static void on_replace(struct event *e)
{
    struct world *w = e->world;
    if (w->rollback.knower != NULL) {
        world_event(w, LOOK_US, on_replace);
    } else {
        members_replace(w, w->rollback.victim);
    }
}

void rollback_heal(struct world *w)
{
    if (w->rollback.done) {
        world_event(w, 0, on_replace);
    }
}
