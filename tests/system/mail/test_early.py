"""The cluster replaces a killed leader without waiting for an election timeout.

At the full size the leader is killed 20 times under a client that writes every millisecond. The
median of the longest gaps must be below 100 ms. Simulated nodes believe, rightly and wrongly, that
processes have ended.
"""

import pytest


@pytest.mark.seconds(30, full=200)
def test_a_killed_leader_is_replaced_at_once(run):
    run("early.sh")


@pytest.mark.seconds(10, full=500)
def test_false_beliefs_cause_no_violation(sim, full):
    sim.many("--false-beliefs", "--seconds", 8, "--count", 1000 if full else 24)


@pytest.mark.seconds(5)
def test_a_belief_that_counts_as_a_vote_is_found(sim):
    sim.finds("belief-is-a-vote", "--false-beliefs")
