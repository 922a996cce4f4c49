"""A cluster founds itself, serves, loses its leader and recovers.

A node refuses a wrong data directory, configuration or key, and its log has the message id.
"""
import os
import re
import shutil
import signal

import pytest

from lib.lab import Process, run
from lib.replicas import (ONE_SHARD, THREE_SITES, assign, broken_musts, leader_of, others,
                          wait_until_all_follow)
from lib.wait import eventually

pytestmark = pytest.mark.quick
EXIT_TRY_LATER, EXIT_CONFIG = 75, 78


@pytest.fixture
def nodes(cluster, lab, build):
    lab.build = build.asan  # at both sizes
    cluster.create(THREE_SITES, shards=ONE_SHARD)
    yield cluster.nodes.values()
    assert broken_musts(cluster) == []


def write(cluster, key, flags=""):
    """The write may have to wait for the start of a node, and for an election."""
    cluster.ctl(f"dict set prefs {key} {key}-value --user alice --timeout 30s {flags}")


def has(cluster, key, node):
    said = cluster.ctl(f"dict get prefs {key} --user alice --node {node.name} --timeout 30s")
    return said.stdout.strip() == f"{key}-value"


def refusal(node, *flags, code=EXIT_CONFIG):
    """Starts one more process with the files of this node, and returns its log."""
    process = Process(node.lab, f"refused{len(node.lab.processes)}")
    process.spawn(node.lab.build / "bin/mailquorumd", "--config", node.dir / "mailquorumd.conf",
                  *flags)
    assert process.wait() == code
    return process.log()


@pytest.mark.seconds(15)
def test_a_cluster_bootstraps_itself_and_survives_its_leader(cluster, nodes):
    bj1, sh1, sz1 = nodes
    bj1.start()
    sh1.start()
    eventually(lambda: re.search(r'event=bootstrap.waiting.*sz1"', bj1.log()))  # rule I1
    cluster.ctl("status --node bj1", code=None)
    assert "event=shard.bootstrapped" not in bj1.log()
    sz1.start()
    wait_until_all_follow(cluster)

    assign(cluster, "alice", "mail")
    write(cluster, "first", "--node bj1")
    assert all(has(cluster, "first", node) for node in nodes)
    assert cluster.ctl("dict get prefs first --user nobody", code=None).returncode != 0

    leader = leader_of(cluster, "mail")
    leader.kill()
    write(cluster, "second")
    leader.start()
    cluster.wait_until_whole()  # a later move home would race with the switchover
    assert has(cluster, "second", leader)
    eventually(lambda: cluster.ctl("verify --deep"))  # a node that has just started may be busy

    target = others(cluster, leader_of(cluster, "mail"))[0]
    cluster.ctl(f"shard lead mail --to {target.name} --confirm mail --reason smoke")
    eventually(lambda: leader_of(cluster, "mail") is target)
    stale = "shard lead mail --to bj1 --apply 0123456789abcdef --reason smoke"
    assert cluster.ctl(stale, code=None).returncode != 0

    dropped = bj1.log().count("event=peer.disconnected")
    for n in (1, 2, 3):
        os.kill(bj1.pid, signal.SIGHUP)
        eventually(lambda: bj1.log().count("event=tls.reloaded"), equals=n)
    eventually(lambda: cluster.ctl("shards --node bj1"))
    assert bj1.log().count("event=peer.disconnected") == dropped

    assert bj1.stop() == 0
    assert "event=node.stopped code=0" in bj1.log().splitlines()[-1]
    write(cluster, "third", "--node sh1")
    assert sh1.stop() == sz1.stop() == 0  # only now the sanitizer looks for leaks


@pytest.mark.seconds(10)
def test_a_node_runs_only_on_its_own_data_directory(cluster, nodes):
    """These are the rules I4 and I1."""
    bj1, sh1, _ = nodes
    data, original, config = bj1.dir / "data", bj1.dir / "original", bj1.dir / "mailquorumd.conf"
    cluster.start_nodes()
    assign(cluster, "alice", "mail")
    assert "message=MQ-DATA-LOCKED " in refusal(bj1, code=EXIT_TRY_LATER)

    bj1.stop()
    data.rename(original)
    run("cp", "-a", original, data)
    assert "message=MQ-DATA-CLONE " in refusal(bj1)

    shutil.rmtree(data)
    original.rename(data)
    (data / "lock").unlink()
    assert "message=MQ-DATA-CLONE " in refusal(bj1)

    own = config.read_text()
    config.write_text(re.sub(r"(?m)^data_directory = .*", f"data_directory = {sh1.dir}/data", own))
    sh1.stop()
    assert "message=MQ-DATA-NODE " in refusal(bj1)
    config.write_text(own)
    sh1.start()

    shutil.rmtree(data)
    bj1.start()
    eventually(lambda: "message=MQ-BOOTSTRAP-REPLACED" in bj1.log())
    write(cluster, "fourth", "--node sh1")
    for node in nodes:
        node.stop()


@pytest.mark.seconds(2)
def test_a_bad_configuration_is_refused_with_its_line(nodes, lab):
    bj1, *_ = nodes
    config = bj1.dir / "mailquorumd.conf"
    good = config.read_text()
    run(lab.build / "bin/mailquorumd", "--config", config, "--check-config")
    for lines, meant in (("[raft]\nhartbeat = 50ms\n", "heartbeat"),
                         ("[limits]\nconnections_max = 1\n", "")):
        config.write_text(good + lines)
        said = refusal(bj1, "--check-config")
        assert "message=MQ-CONFIG" in said and re.search(rf"mailquorumd.conf:\d+:.*{meant}", said)


@pytest.mark.seconds(2)
def test_a_readable_key_and_the_certificate_of_another_node_are_refused(nodes):
    bj1, sh1, _ = nodes
    (bj1.dir / "node.key").chmod(0o644)
    said = refusal(bj1)
    assert "message=MQ-TLS-FILES " in said and "chmod 600" in said

    for name in ("node.crt", "node.key"):
        shutil.copy(sh1.dir / name, bj1.dir)
    assert "message=MQ-TLS-NAME " in refusal(bj1)
