"""Simulated clusters change their members beside all other faults, without a violation.

The full size has 10,000 clusters. tests/sim/members.c says what happens in them.
"""

import pytest

PLANTS = ["two-changes-at-once", "voter-not-caught-up", "majorities-do-not-meet"]


@pytest.mark.seconds(30, full=2400)
def test_members_change_beside_all_other_faults(sim, build, full):
    if full:
        sim.many("--members", "--seconds", 5, "--count", 10000)
    else:
        sim.many("--members", "--seconds", 8, "--count", 12, program=build.asan / "sim")


@pytest.mark.seconds(3)
def test_bugs_that_a_seed_once_found_stay_away(sim):
    # A new replica that is still empty must give no snapshot.
    sim.one(6986, "--members", "--seconds", 5)
    # A replica that has missed its promotion must vote when its leader is gone.
    sim.one(5117, "--members", "--seconds", 5)


@pytest.mark.seconds(20, full=120)
def test_each_planted_fault_is_found(sim):
    for plant in PLANTS:
        sim.finds(plant, "--members", "--seconds", 5)
