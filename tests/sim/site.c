/* A site is destroyed for good while another one is behind (--sites).
 *
 * Every world has two data sites and a witness. One site falls behind: it is cut off, or its links
 * or disks are slow, or its nodes were down and get a snapshot. At a moment by chance any site
 * burns, mostly the other data site: its nodes crash and never start again. Everything that was
 * acknowledged must then be served by those that are left. The other faults go on meanwhile, but
 * those that take a node's state: two losses at once are more than is promised.
 *
 * In every other world the witness has little room, and must cut nothing: writes are refused
 * instead. When the survivors are level, an operator lets them go on without the lost site. */
#include <string.h>

#include "base/must.h"
#include "tests/sim/world.h"

#define LEVEL_US 10000000u

static const enum sim_fault bearable[] = {
    FAULT_LOSS,  FAULT_DUPLICATE, FAULT_DELAY,    FAULT_KILL,
    FAULT_POWER, FAULT_PAUSE,     FAULT_TRANSFER, FAULT_SNAPSHOT_BREAKS,
};

static bool in_site(const struct sim_node *n, const char *site)
{
    return strcmp(n->site, site) == 0;
}

static const char *site_of(const struct world *w, uint32_t data_site)
{
    return w->nodes[w->nodes_n == 5 ? 2 * data_site : data_site].site;
}

/* ---- one falls behind ---- */

static void links(struct world *w, const char *site, bool cut, uint32_t slow)
{
    for (uint32_t a = 0; a < w->nodes_n; a++) {
        for (uint32_t b = 0; b < w->nodes_n; b++) {
            if (in_site(&w->nodes[a], site) != in_site(&w->nodes[b], site)) {
                w->cut[a][b] = cut;
                w->slow[a][b] = slow;
            }
        }
    }
}

static void on_behind(struct event *e)
{
    struct world *w = e->world;
    const char *site = e->p;
    uint64_t how = random_below(&w->random, 4);
    static const char *const names[] = {"is cut off", "has slow links", "has slow disks",
                                        "is down"};
    if (w->healing) {
        return;
    }
    world_note(w, "sim: site %s %s", site, names[how]);
    links(w, site, how == 0, how == 1 ? (uint32_t)world_between(w, 100, 20000) : 0);
    for (uint32_t i = 0; i < w->nodes_n; i++) {
        struct sim_node *n = &w->nodes[i];
        if (in_site(n, site) && how == 2) {
            n->slow = (unsigned)world_between(w, 50, 1000);
        } else if (in_site(n, site) && how == 3 && n->up) {
            w->current = n;
            node_crash(n, CRASH_POWER);
            node_restart_in(n, world_between(w, 1000000, 8000000));
        }
    }
}

/* It may come back, and get its snapshot when the other one burns. */
static void on_reachable(struct event *e)
{
    world_note(e->world, "sim: site %s is reachable", (const char *)e->p);
    links(e->world, e->p, false, 0);
}

/* ---- one burns ---- */

static void on_burns(struct event *e)
{
    struct world *w = e->world;
    const char *site = e->p;
    world_note(w, "sim: site %s is destroyed", site);
    w->stats.sites_lost++;
    for (uint32_t i = 0; i < w->nodes_n; i++) {
        struct sim_node *n = &w->nodes[i];
        if (in_site(n, site)) {
            n->destroyed = true;
            if (n->up) {
                w->current = n;
                node_crash(n, CRASH_POWER);
            }
        }
    }
}

void sites_init(struct world *w)
{
    uint64_t end_us = (uint64_t)w->o.chaos_ms * 1000;
    uint32_t behind = (uint32_t)random_below(&w->random, 2);
    uint64_t from_us = world_between(w, 500000, end_us / 2);
    uint64_t burns_us = world_between(w, from_us, end_us);
    const char *burns = site_of(w, 1 - behind);
    bool allowed[FAULT_COUNT] = {false};
    for (size_t i = 0; i < sizeof(bearable) / sizeof(bearable[0]); i++) {
        allowed[bearable[i]] = true;
    }
    for (int f = 0; f < FAULT_COUNT; f++) {
        w->faults[f] = w->faults[f] && allowed[f];
    }
    if (random_below(&w->random, 5) == 0) {
        burns =
            random_below(&w->random, 2) == 0 ? site_of(w, behind) : w->nodes[w->nodes_n - 1].site;
    }
    world_event(w, from_us, on_behind)->p = (void *)(uintptr_t)site_of(w, behind);
    if (random_below(&w->random, 2) == 0) {
        world_event(w, world_between(w, from_us, burns_us), on_reachable)->p =
            (void *)(uintptr_t)site_of(w, behind);
    }
    world_event(w, burns_us, on_burns)->p = (void *)(uintptr_t)burns;
}

static void on_let_go_on(struct event *e)
{
    struct world *w = e->world;
    struct host_tuning t = {
        .preference = true, .checkpoint_bytes = 48 * 1024, .checkpoint_ms = 700};
    world_note(w, "sim: writes may go on in one site");
    w->protects = false;
    for (uint32_t i = 0; i < w->nodes_n; i++) {
        if (w->nodes[i].up) {
            host_tune(w->nodes[i].host, &t);
        }
    }
}

void sites_heal(struct world *w)
{
    if (w->protects) {
        world_event(w, LEVEL_US, on_let_go_on);
    }
}
