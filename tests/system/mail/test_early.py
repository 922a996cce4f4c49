"""The cluster replaces a killed leader without waiting for an election timeout.

At the full size the leader is killed 20 times under a client that writes every millisecond. The
median of the longest gaps must be below 100 ms. Simulated nodes believe, rightly and wrongly, that
processes have ended.
"""
import re
import time
from statistics import median

import pytest

from lib.cluster import ini
from lib.lab import Process
from lib.reporting import assign
from lib.replicas import DEFAULT_TIMERS, leader_of
from lib.wait import eventually


def longest_gap_ms(cluster, frozen=False):
    """Kills or freezes the leader of anna's shard, while a client writes every millisecond."""
    cluster.wait_until_whole()
    keys, writer = cluster.dir / "operator", Process(cluster.lab, "writer")
    nodes = [f"127.0.0.1:{node.port}" for node in cluster.nodes.values() if node.site != "witness"]
    writer.spawn(cluster.lab.build / "writer", "--nodes", ",".join(nodes), "--ca", keys / "ca.crt",
                 "--cert", keys / "operator.crt", "--key", keys / "operator.key",
                 "--user", "anna", "--rate", 1000)
    time.sleep(1.5)  # the writer measures only between two answers
    old = leader_of(cluster, "mail-beijing")
    lose, bring_back = (old.freeze, old.thaw) if frozen else (old.kill, old.start)
    lose()
    eventually(lambda: leader_of(cluster, "mail-beijing") is not old)
    time.sleep(1)
    bring_back()
    assert writer.stop() == 0
    print(old.name, "frozen:" if frozen else "killed:", writer.log().splitlines()[-1])
    return float(re.findall(r"gap_ms=(\S+)", writer.log())[-1])


@pytest.mark.sanitized()
@pytest.mark.seconds(30, full=200)
def test_a_killed_leader_is_replaced_at_once(cluster, full):
    cluster.start(settings=DEFAULT_TIMERS if full else None)
    assign(cluster, "mail-beijing", "anna")
    killed = [longest_gap_ms(cluster) for _ in range(20 if full else 2)]
    frozen = [longest_gap_ms(cluster, frozen=True) for _ in range(3 if full else 1)]
    if not full:
        return

    cluster.wait_until_whole()
    for node in cluster.nodes.values():
        node.stop()
        with (node.dir / "mailquorumd.conf").open("a") as config:
            config.write(ini({"raft.early_campaign": "no"}))
    cluster.start_nodes()
    by_timers = [longest_gap_ms(cluster) for _ in range(5)]
    print(f"longest gap between two answers: {median(killed)} ms median, {max(killed)} ms worst "
          f"(by timers alone {median(by_timers)} ms; frozen instead of killed {median(frozen)} ms)")
    assert median(killed) < 100


@pytest.mark.seconds(10, full=500)
def test_false_beliefs_cause_no_violation(sim, full):
    sim.many("--false-beliefs", "--seconds", 8, "--count", 1000 if full else 24)


@pytest.mark.seconds(5)
def test_a_belief_that_counts_as_a_vote_is_found(sim):
    sim.finds("belief-is-a-vote", "--false-beliefs")
