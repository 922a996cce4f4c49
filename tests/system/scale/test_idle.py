"""An idle cluster is quiet. It notices the loss of a leader as soon, and writes as fast, as before.

The full size builds the last commit without deltas (proto/delta.h). Clusters of both commits run
side by side, and the rounds measure them in turn.
"""
import re
import time
from pathlib import Path
from statistics import median

import pytest

from lib.cluster import FIVE_NODES
from lib.old_commit import DEFAULT_TIMERS, HEARTBEAT_MS, SHARD, in_turn, leader_of, write_ratios
from lib.wait import eventually

OLD_COMMIT = "43bbbdc1"
KB_A_SECOND_MAX = 230 / 3
THREE_DATA_NODES = {"bj1": "beijing", "sh1": "shanghai", "sz1": "shenzhen"}


def kb_a_second(cluster, seconds=3):
    """Counts all that the nodes write. That includes TLS, but not the headers of TCP and IP."""
    def written():
        return sum(int(re.search(r"wchar: (\d+)", Path(f"/proc/{node.pid}/io").read_text())[1])
                   for node in cluster.nodes.values())
    began, before = time.monotonic(), written()
    time.sleep(seconds)
    return (written() - before) / 1000 / (time.monotonic() - began)


def ms_without_leader(cluster):
    """The leader freezes. Its connections stay open, so only its silence shows the loss."""
    def elections():
        """Returns term, time of day in UTC, and the name of the winner."""
        pattern = rf"(\d+):(\d+):([\d.]+) .*event=shard.leading .*name={SHARD} term=(\d+)"
        return {(int(term), 3600 * int(h) + 60 * int(m) + float(s), name)
                for name, node in cluster.nodes.items()
                for h, m, s, term in re.findall(pattern, node.log())}
    before = elections()
    # A node that has just thawed may tell clusterctl that it still leads. So the logs decide.
    leader, began = cluster.nodes[max(before)[2]], time.time()
    leader.freeze()
    seconds = (min(eventually(lambda: elections() - before))[1] - began) % 86400
    leader.thaw()
    cluster.wait_until_whole()
    return 1000 * seconds


@pytest.mark.seconds(20)
def test_idle_nodes_are_quiet_also_on_new_connections(cluster):
    cluster.start()
    eventually(lambda: kb_a_second(cluster) <= KB_A_SECOND_MAX)

    leader = leader_of(cluster)
    leader.kill()
    leader.start()
    cluster.wait_until_whole()
    eventually(lambda: kb_a_second(cluster) <= KB_A_SECOND_MAX)


@pytest.mark.full_only
@pytest.mark.seconds(200)
def test_a_third_of_the_bytes_shows_the_loss_of_a_leader_as_soon(old_cluster, cluster):
    for each in (old_cluster, cluster):
        each.start(FIVE_NODES, DEFAULT_TIMERS)

    traffic = in_turn("kB a second", kb_a_second, old_cluster, cluster)
    pauses = in_turn("ms without a leader", ms_without_leader, old_cluster, cluster)

    assert median(new for _, new in traffic) <= KB_A_SECOND_MAX
    # A leader freezes at any moment between two heartbeats.
    assert median(new - old for old, new in pauses) <= HEARTBEAT_MS


@pytest.mark.full_only
@pytest.mark.seconds(200)
def test_writes_are_as_fast_as_without_deltas(old_cluster, cluster):
    for each in (old_cluster, cluster):
        each.start(THREE_DATA_NODES, DEFAULT_TIMERS)
    assert min(write_ratios(old_cluster, cluster).values()) >= 0.9
