"""Benchmark: a node that missed 1,000,000 records catches up from one snapshot.

The transfer is cut half-way, and resumed. Every node uses less than 64 MiB of anonymous memory.
Meanwhile at least 500 writes succeed in each second, with no gap over 1 s.
"""
import re
import time

import pytest

from lib.lab import Process, run
from lib.replicas import DEFAULT_TIMERS, assign, load, others, wait_until_all_follow

RECORDS, MIB = 1_000_000, 2**20
SOURCES = "bj1 bj2 sh1"


def busiest_connection(cluster):
    """Returns (bytes, local, remote) of the connection that has received most from a source."""
    ports = " or ".join(f"dport = :{cluster.nodes[name].port}" for name in SOURCES.split())
    table = run("ss", "-HtniO", "state", "established", f"( {ports} )").stdout
    rows = re.findall(r"(?m)^\d+ +\d+ +(\S+) +(\S+) .*bytes_received:(\d+)", table)
    return max(((int(count), local, remote) for local, remote, count in rows), default=(0, "", ""))


@pytest.mark.root  # ss -K cuts the connection of another process
@pytest.mark.full_only
@pytest.mark.seconds(120)
def test_a_node_catches_up_from_one_snapshot(cluster, lab):
    def snapshots(event):
        return len(re.findall(rf"event=shard.{event} .*name=mail-beijing", sh2.log()[old_log:]))

    cluster.start(settings=DEFAULT_TIMERS | {"raft.log_retain": "64MB"})  # of some 250 MB
    nodes, sh2 = cluster.nodes.values(), cluster.nodes["sh2"]
    assign(cluster, "anna", "mail-beijing")
    sh2.stop()
    old_log = len(sh2.log())
    writes = *load(cluster, "writer", SOURCES), "--user", "anna"
    filler, writer, memwatch = (Process(lab, name) for name in ("filler", "writer", "memwatch"))
    filler.spawn(*writes, "--links", 4, "--name", "missed", "--fill", RECORDS, "--ops", 100,
                 "--value", 200, "--depth", 8)
    assert filler.wait(seconds=900) == 0
    size = max(file.stat().st_size for file in cluster.dir.glob("bj1/data/shards/**/data.mdb"))

    writer.spawn(*writes, "--links", 2, "--name", "meanwhile", "--rate", 800, "--value", 64)
    time.sleep(7)  # a checkpoint of all records is due by now
    sh2.start()
    began = time.monotonic()
    memwatch.spawn(lab.build / "memwatch", "--interval", 50, *(node.pid for node in nodes))

    cut_at = resumed = 0
    while not snapshots("installed"):  # without pauses, because the transfer takes only seconds
        assert time.monotonic() < began + 120, "No snapshot was installed."
        received, local, remote = busiest_connection(cluster)
        if cut_at:
            resumed = max(resumed, received)
        elif received > size / 2:
            run("ss", "-K", "src", local, "dst", remote)
            cut_at = received
    installed_seconds = time.monotonic() - began
    assert cut_at, "The transfer was over before it was cut."
    wait_until_all_follow(cluster)
    caught_up_seconds = time.monotonic() - began
    time.sleep(2)  # the measurement includes the first seconds afterwards
    writer.stop()
    assert memwatch.stop() == 0

    most_kib = max(map(int, re.findall(r"most_kib=(\d+)", memwatch.log())))
    meanwhile = dict(re.findall(r"(\w+)=([\d.]+)", writer.log()))
    print(f"{RECORDS} records missed: a snapshot of {size // MIB} MiB, cut after {cut_at // MIB} "
          f"MiB, installed in {installed_seconds:.1f} s, caught up in {caught_up_seconds:.1f} s; "
          f"at most {most_kib // 1024} MiB of anonymous memory; meanwhile {writer.log()}")
    assert snapshots("installing") == snapshots("installed") == 1
    assert sum(x.log().count("event=snapshot.serving shard=1 ") for x in others(cluster, sh2)) == 2
    assert resumed < size - cut_at / 2  # the second connection went on where the first had ended
    assert most_kib < 64 * 1024
    assert int(meanwhile["slowest_second"]) >= 500
    assert float(meanwhile["gap_ms"]) < 1000
    cluster.ctl("verify --deep --timeout 170s")
