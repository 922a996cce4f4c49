"""An idle cluster is quiet, and still notices the loss of a leader soon."""
import re
import time
from pathlib import Path
from statistics import median

import pytest

from lib.cluster import FIVE_NODES
from lib.replicas import DEFAULT_TIMERS, leader_of
from lib.wait import eventually

SHARD = "mail-beijing"
KB_A_SECOND_MAX = 230 / 3
ELECTION_TIMEOUT_MS = 500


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

    leader = leader_of(cluster, SHARD)
    leader.kill()
    leader.start()
    cluster.wait_until_whole()
    eventually(lambda: kb_a_second(cluster) <= KB_A_SECOND_MAX)


@pytest.mark.full_only
@pytest.mark.seconds(60)
def test_quiet_nodes_notice_the_loss_of_a_leader_soon(cluster):
    cluster.start(FIVE_NODES, DEFAULT_TIMERS)
    rounds = [(kb_a_second(cluster), ms_without_leader(cluster)) for _ in range(5)]
    traffic, pause_ms = map(median, zip(*rounds))
    print(f"{traffic:.0f} kB a second, {pause_ms:.0f} ms without a leader")
    assert traffic <= KB_A_SECOND_MAX and pause_ms <= ELECTION_TIMEOUT_MS
