"""Compares this commit with an older one. Clusters of both run side by side."""
import re
import subprocess
from pathlib import Path
from statistics import median

import pytest

from lib.cluster import Cluster
from lib.lab import Lab, run
from lib.wait import eventually

TOP = Path(__file__).resolve().parents[3]
HEARTBEAT_MS = 50
DEFAULT_TIMERS = {"raft.heartbeat": f"{HEARTBEAT_MS}ms", "raft.election_timeout": "500ms"}
SHARD = "mail-beijing"
ROUNDS = 5


def leader_of(cluster):
    return eventually(lambda: [cluster.nodes[shard["leader"]]
                               for shard in cluster.ask("shards")["shards"]
                               if shard["name"] == SHARD and shard["leader"]])[0]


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
def old_cluster(request, seed, machine_network):
    """A cluster of the commit OLD_COMMIT, which the module of the test names."""
    commit = request.module.OLD_COMMIT
    source = TOP / "build" / commit
    source.mkdir(exist_ok=True)
    subprocess.run(f"git -C ../.. archive {commit} | tar -x && cmake --preset release && "
                   "ninja -C build/release mailquorumd clusterctl bench_load",
                   shell=True, check=True, cwd=source, stdout=subprocess.DEVNULL)
    lab = Lab(source / "build/release", seed, machine_network)
    yield Cluster(lab)
    lab.close(failed=False)


def write_ratios(old, new):
    """Returns writes a second, new to old, for each kind of load."""
    for each in (old, new):
        for n in range(16):
            eventually(lambda: each.ctl(f"user assign bench{n:02} {SHARD}"))
    ratios = {}
    for op in ("report", "dict"):
        rounds = in_turn(f"writes a second ({op})", lambda each: writes_a_second(each, op),
                         old, new)
        ratios[op] = round(median(b / a for a, b in rounds), 3)
    print(f"new to old: {ratios}")
    return ratios
