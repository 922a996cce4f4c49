"""A node survives garbage, and clients and peers that are slow, too many or lying."""
import contextlib
import re
import time
from pathlib import Path

import pytest

from lib.holder import ONE_SHARD, THREE_SITES, Holder, addresses, all_voters_follow, patient
from lib.lab import run
from lib.wait import eventually

# The modes of tests/tools/hostile.c. A slow one waits for a deadline of the node.
SLOW = "garbage http silent half-hello byte-a-second no-hello half-frame".split()
QUICK = """request-first wrong-cluster second-hello giant-frame over-limit unknown-kind peer-frame
    malformed-header garbage-command count-bomb later-level internal-command lost-session
    peer-alpn""".split()
GROWTH_KB_MAX = 400000


def hostile(holder, mode):
    return (f"hostile --node {addresses(holder.cluster.nodes['bj1'])} "
            f"--cluster {holder.cluster_id} --mode {mode}")


def serves(cluster, at="bj1", seconds=10):
    cluster.ctl(f"--node {at} --timeout {patient(seconds)}s dict set prefs key x --user alice")


def keeps_its_peers(cluster):
    eventually(lambda: all_voters_follow(cluster), seconds=3)  # a crowd stays some seconds


@contextlib.contextmanager
def crowd(holder, mode, sockets, seconds=None):
    """Without `seconds`, the crowd stays until the end of the block."""
    process = holder.background(f"crowd --node {addresses(holder.cluster.nodes['bj1'])} "
                                f"--mode {mode} --sockets {sockets} --seconds {seconds or 600}")
    time.sleep(1)  # the crowd gathers
    yield
    if seconds:
        assert process.wait() == 0
    process.kill()


def anonymous_kb(node):
    return int(re.search(r"RssAnon:\s*(\d+)", Path(f"/proc/{node.pid}/status").read_text())[1])


def clients_misbehave(cluster, admin):
    slow = {mode: admin.background(hostile(admin, mode)) for mode in SLOW}
    serves(cluster)
    for mode in QUICK:
        admin.tool(hostile(admin, mode))
        serves(cluster)
    for mode, process in slow.items():
        assert process.wait() == 0, f"{mode}: {process.log()}"


def peers_lie(cluster, bj1, sh1):
    for node, claim in ((sh1, "sz1 --id 3"),  # another node
                        (sh1, "nobody --id 9"),  # no node of this cluster
                        (sh1, "sh1 --id 2"),  # the right node, but of another layout
                        (bj1, "bj1 --id 1")):  # the node itself
        liar = Holder(cluster, node.dir / "node.crt")
        liar.tool(hostile(liar, f"peer-hello --name {claim}"))
    eventually(lambda: bj1.log().count("event=peer.refused") >= 4)

    other_ca = cluster.lab.dir / "other-ca"
    run(cluster.lab.build / "bin/clusterctl", "cert", "ca", "init", "--out", other_ca,
        "--name", "other")
    Holder.operator(cluster, "eve", "admin", ca=other_ca).is_refused("status")
    serves(cluster)


def crowds_come(cluster, admin, bj1, far):
    """A silent or reconnecting crowd never shows its certificate, so it consists of strangers."""
    kb_before = anonymous_kb(bj1)
    with crowd(admin, "silent", 600, seconds=4):
        serves(cluster)
        keeps_its_peers(cluster)
    with crowd(admin, "reconnect", 400, seconds=6):
        serves(cluster)
        eventually(lambda: serves(cluster, far, seconds=4), equals=None, seconds=4)
        keeps_its_peers(cluster)
    with crowd(Holder.operator(cluster, "vera", "viewer"), "idle", 60):
        serves(cluster, far, seconds=4)
        serves(cluster, f"unix:{bj1.dir}/sock", seconds=4)
        eventually(lambda: re.search("CROWDED.*vera", cluster.screen("--node bj1 status -o wide")))
    eventually(lambda: admin.tool(hostile(admin, "largest-command")))  # a megabyte to ask for
    with crowd(admin, "greedy", 30, seconds=5):
        serves(cluster)
        time.sleep(2)  # the answers pile up
        assert anonymous_kb(bj1) < kb_before + GROWTH_KB_MAX


def descriptors_are_few(cluster, admin, bj1):
    assert bj1.stop() == 0
    bj1.spawn("prlimit", "--nofile=260:260", cluster.lab.build / "bin/mailquorumd",
              "--config", bj1.dir / "mailquorumd.conf")
    cluster.wait_until_whole()
    with crowd(admin, "silent", 600, seconds=4):
        keeps_its_peers(cluster)
    serves(cluster)
    assert not [node.name for node in cluster.nodes.values() if "environment_lost" in node.log()]


@pytest.mark.seconds(45)
def test_a_node_refuses_hostile_clients_and_peers(cluster, lab, link, build, monkeypatch):
    lab.build = build.asan  # at both sizes
    monkeypatch.setenv("ASAN_OPTIONS", "quarantine_size_mb=16")  # freed memory must not count
    cluster.create(THREE_SITES, shards=ONE_SHARD)
    bj1, sh1, sz1 = cluster.nodes.values()
    with (bj1.dir / "mailquorumd.conf").open("a") as config:
        config.write("[limits]\nconnections_max = 40\n")
    cluster.start_nodes()
    eventually(lambda: cluster.ctl("user assign alice mail"))
    admin, far = Holder(cluster), f"127.0.0.1:{link.route('far', 'bj1', bj1.port)}"
    link.start(delay_ms=40)

    clients_misbehave(cluster, admin)
    peers_lie(cluster, bj1, sh1)
    crowds_come(cluster, admin, bj1, far)
    descriptors_are_few(cluster, admin, bj1)
    assert [node.stop() for node in (bj1, sh1, sz1)] == [0, 0, 0]
