"""Replicated time stays near the median when the clocks of any minority jump.

The simulated jumps range from seconds to years. Replicated time is never more than 5 s ahead of the
median, and never stands still. No session of a connected client ends, and no retry is applied
twice.
"""

import pytest


@pytest.mark.seconds(20, full=620)
def test_wrong_clocks_of_a_minority_move_no_replicated_time(sim, full):
    sim.first += 300000
    output = sim.many("--clocks", *(["--minutes", 10] if full else ["--count", 24]))
    assert output.number(r"clocks stepped (\d+)") >= (100 if full else 1)


@pytest.mark.seconds(5)
def test_a_node_that_trusts_only_its_own_clock_is_found(sim):
    sim.finds("own-clock-alone")
