/* Plants faults, one at a time, to show that the simulator finds each of them. No fault needs a
 * line of product code. Each turns a sync site into a no-op, or uses a table (state machine, reads)
 * wrongly. (tests/unit/raft/test_workaround.c tests the workarounds of the engine.) */
#include <string.h>

#include "tests/sim/world.h"

const struct plant plants[] = {
    {"log-not-synced", "the sync of the log says OK and does nothing"},
    {"checkpoint-not-synced", "the sync of a checkpoint's data says OK and does nothing"},
    {"side-file-not-kept", "the directory of a checkpoint's side file is not synced"},
    {"apply-differs", "one node in a while applies an entry without its contents"},
    {"read-without-round", "a linearizable read does not ask a majority"},
    {"session-ignored", "a retry is not recognised by its session and sequence"},
    {"own-clock-alone", "a node takes its own clock for that of all others"},
    {"belief-is-a-vote", "who is believed gone counts as having granted its vote"},
    {"witness-cuts-early", "a witness keeps nothing for a site that is behind"},
    {"two-changes-at-once", "a leader changes the members before its last change is committed"},
    {"voter-not-caught-up", "a standby gets its vote before it has the log"},
    {"majorities-do-not-meet", "one change takes the votes of several members"},
    {"rollback-not-noticed", "a node that went back does not know its own marks"},
};
const unsigned plants_n = sizeof(plants) / sizeof(plants[0]);

bool planted(const struct world *w, const char *name)
{
    return w->o.plant != NULL && strcmp(w->o.plant, name) == 0;
}

void plant_node(struct sim_node *n)
{
    struct world *w = n->world;
    crash_fs_skip_site(n->fs, planted(w, "log-not-synced")          ? "log.batch"
                              : planted(w, "checkpoint-not-synced") ? "checkpoint.data"
                              : planted(w, "side-file-not-kept")    ? "checkpoint.directory"
                                                                    : NULL);
}
