"""An idle cluster is quiet. It notices the loss of a leader as soon, and writes as fast, as before.

The full size builds the last commit without deltas (proto/delta.h). Clusters of both commits run
side by side, and the rounds measure them in turn.
"""
import re
import subprocess
import time
from pathlib import Path
from statistics import median

import pytest

from lib.cluster import FIVE_NODES, Cluster
from lib.lab import Lab, run
from lib.wait import eventually

TOP = Path(__file__).resolve().parents[3]
OLD_COMMIT = "43bbbdc1"
KB_A_SECOND_MAX = 230 / 3
HEARTBEAT_MS = 50
DEFAULT_TIMERS = {"raft.heartbeat": f"{HEARTBEAT_MS}ms", "raft.election_timeout": "500ms"}
THREE_DATA_NODES = {"bj1": "beijing", "sh1": "shanghai", "sz1": "shenzhen"}
SHARD = "mail-beijing"
ROUNDS = 5


def kb_a_second(cluster, seconds=3):
    """Counts all that the nodes write. That includes TLS, but not the headers of TCP and IP."""
    def written():
        return sum(int(re.search(r"wchar: (\d+)", Path(f"/proc/{node.pid}/io").read_text())[1])
                   for node in cluster.nodes.values())
    began, before = time.monotonic(), written()
    time.sleep(seconds)
    return (written() - before) / 1000 / (time.monotonic() - began)


def leader_of(cluster):
    return eventually(lambda: [cluster.nodes[shard["leader"]]
                               for shard in cluster.ask("shards")["shards"]
                               if shard["name"] == SHARD and shard["leader"]])[0]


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


def writes_a_second(cluster, op):
    """This is the load of tests/bench/versus-etcd."""
    keys = cluster.dir / "operator"
    said = run(cluster.lab.build / "bench_load", "--node", f"127.0.0.1:{leader_of(cluster).port}",
               "--ca", keys / "ca.crt", "--cert", keys / "operator.crt",
               "--key", keys / "operator.key", "--op", op, "--clients", 256, "--connections", 4,
               "--seconds", 3).stdout
    return int(re.search(r" rate (\d+)", said)[1])


def in_turn(title, measure, old, new):
    """Returns the figures of each round as (old, new). The rounds differ in which goes first."""
    rounds = []
    for n in range(ROUNDS):
        figures = {each: measure(each) for each in ((old, new) if n % 2 else (new, old))}
        rounds.append((figures[old], figures[new]))
    print(f"{title}, old/new:", *(f"{a:.0f}/{b:.0f}" for a, b in rounds))
    return rounds


@pytest.fixture
def old_cluster(seed, machine_network):
    source = TOP / "build" / OLD_COMMIT
    source.mkdir(exist_ok=True)
    subprocess.run(f"git -C ../.. archive {OLD_COMMIT} | tar -x && cmake --preset release && "
                   "ninja -C build/release mailquorumd clusterctl bench_load",
                   shell=True, check=True, cwd=source, stdout=subprocess.DEVNULL)
    lab = Lab(source / "build/release", seed, machine_network)
    yield Cluster(lab)
    lab.close(failed=False)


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
        for n in range(16):
            eventually(lambda: each.ctl(f"user assign bench{n:02} {SHARD}"))

    ratios = {}
    for op in ("report", "dict"):
        rounds = in_turn(f"writes a second ({op})", lambda each: writes_a_second(each, op),
                         old_cluster, cluster)
        ratios[op] = round(median(new / old for old, new in rounds), 3)

    print(f"new to old: {ratios}")
    assert min(ratios.values()) >= 0.9
