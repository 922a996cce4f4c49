"""Simulated clusters lose a site for good, and still serve all that was acknowledged.

They have two data sites and a witness. One data site is cut off, slow, down or fetching a snapshot
when any site is destroyed. The full size has 1,000 clusters, and at most 1 % of their writes are
refused for lack of space.
"""

import pytest


@pytest.mark.seconds(30, full=600)
def test_a_site_is_destroyed_while_another_one_is_behind(sim, full):
    count = 1000 if full else 30
    output = sim.many("--sites", "--seconds", 10, "--count", count)
    assert output.number(r"sites destroyed (\d+)") >= count
    if full:
        refused = output.number(r"for want of room (\d+)")
        assert refused * 100 <= output.number(r"^acknowledged (\d+)")


@pytest.mark.seconds(2)
def test_a_site_goes_on_from_the_start_of_the_log_of_the_witness(sim):
    sim.one(825422, "--sites", "--seconds", 10, "--nodes", 5)


@pytest.mark.seconds(5)
def test_a_witness_that_cuts_its_log_too_early_is_found(sim):
    sim.finds("witness-cuts-early")
