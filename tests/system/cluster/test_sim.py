"""Simulated clusters run without a violation, and the simulator finds each planted fault.

The full size runs for ten minutes on all cores. core/clocks, core/site, core/disks, mail/early and
members/simulated have further kinds of worlds, and their planted faults.
"""

import re

import pytest

# These worlds (nodes, seed) once found bugs. The history of raft/ and storage/ describes the bugs.
KNOWN = [(3, 1067), (5, 224), (5, 34), (5, 36), (5, 38), (5, 12), (5, 5032), (5, 5064), (5, 5068),
         (3, 5087), (5, 5138), (5, 5148), (5, 5172), (5, 9004), (3, 9035), (5, 9070), (5, 1010808),
         (3, 861619), (3, 361603), (3, 4111)]
PLANTS = ["log-not-synced", "checkpoint-not-synced", "side-file-not-kept", "apply-differs",
          "read-without-round", "session-ignored"]


@pytest.mark.seconds(40, full=620)
def test_no_world_has_a_violation(sim, full):
    output = sim.many("--minutes", 10) if full else sim.many("--count", 30)
    if full:
        assert output.number(r"^crashes (\d+)") >= 1000
        assert output.number(r"elections (\d+)") >= 1000
        assert output.number(r"^installs (\d+)") >= 200


@pytest.mark.quick
@pytest.mark.seconds(40)
def test_the_sanitizers_find_nothing(sim, build):
    sim.first += 500000
    sim.many("--count", 6, program=build.asan / "sim")


@pytest.mark.seconds(20)
def test_sealed_commands_are_applied_as_they_were_under_each_leader(sim):
    sim.first += 400000
    sim.many("--sealed", "--count", 12)


@pytest.mark.quick
@pytest.mark.seconds(20)
def test_one_seed_gives_one_trace(sim, build):
    for seed in range(sim.first, sim.first + 4):
        runs = [sim.one(seed, "--seconds", 8, program=build.asan / "sim") for _ in range(2)]
        assert len({re.search(r"trace \w+", output)[0] for output in runs}) == 1


@pytest.mark.seconds(30)
def test_bugs_that_a_seed_once_found_stay_away(sim):
    for nodes, seed in KNOWN:
        sim.one(seed, "--nodes", nodes, "--no-beliefs")
    # A leader that hands over before its first heartbeat must pass on its time.
    sim.one(1263778, "--nodes", 5)
    # A repair puts an older snapshot in place while a confirmed read waits for its thread.
    sim.one(68770)


@pytest.mark.seconds(30, full=120)
def test_each_planted_fault_is_found(sim, full):
    if full:
        sim.many("--plants")
        return
    for plant in PLANTS:
        sim.finds(plant)
