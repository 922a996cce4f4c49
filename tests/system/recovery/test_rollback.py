"""A node that goes back to a snapshot of its machine is noticed, and one command replaces it.

The full size of the simulator has 10,000 clusters. tests/sim/rollback.c says what happens in them.
"""
import pytest

from lib.cluster import THREE_NODES
from lib.wait import eventually


def write(cluster, value):
    eventually(lambda: cluster.ctl(f"dict set prefs key {value} --user anna"))


def read(cluster):
    return eventually(lambda: cluster.ctl("dict get prefs key --user anna").stdout.strip())


@pytest.fixture
def nodes(cluster):
    cluster.start(THREE_NODES)
    cluster.ctl("user assign anna mail-beijing")
    write(cluster, "old")
    return cluster.nodes.values()


@pytest.mark.seconds(20, full=1500)
def test_nothing_is_lost_while_a_node_knows_the_later_state(sim, build, full):
    count, program = (10000, None) if full else (12, build.asan / "sim")
    output = sim.many("--rollback", "--seconds", 5, "--count", count, program=program)
    assert output.number(r"^nodes that went back (\d+)") >= count / 4


@pytest.mark.seconds(10)
def test_without_the_marks_the_simulator_finds_a_loss(sim):
    sim.finds("rollback-not-noticed", "--seconds", 5)


@pytest.mark.seconds(25)
def test_a_follower_goes_back_and_the_printed_command_replaces_it(cluster, nodes):
    bj1, sh1, _ = nodes
    sh1.take_snapshot()
    write(cluster, "new")  # a majority may acknowledge it without a slow sh1
    eventually(lambda: "\nnew\n" in sh1.ctl("dict get prefs key --user anna --local").stdout)
    sh1.go_back()

    finding = eventually(lambda: cluster.findings().get("WENT_BACK"))
    assert (finding["object"], finding["severity"]) == ("sh1", "orange")
    assert "any 1" not in cluster.details()
    local = cluster.ctl("dict get prefs key --user anna --node sh1 --local", code=None)
    assert "old" not in local.stdout.splitlines()

    eventually(lambda: cluster.ctl(finding["hint"].removeprefix("clusterctl ")))
    cluster.wait_until_whole()
    bj1.kill()
    assert read(cluster) == "new"


@pytest.mark.seconds(25)
def test_the_witness_alone_keeps_it_from_voting(cluster, nodes):
    bj1, sh1, _ = nodes
    sh1.take_snapshot()
    write(cluster, "new")
    eventually(lambda: "\nnew\n" in sh1.ctl("dict get prefs key --user anna --local").stdout)
    sh1.stop()  # it shows its newest mark first
    bj1.kill()
    sh1.go_back()

    eventually(lambda: "WENT_BACK" in cluster.findings())
    eventually(cluster.severity, equals="red")
    assert cluster.ctl("dict get prefs key --user anna --timeout 3s", None).stdout == ""
    bj1.start()
    assert read(cluster) == "new"


@pytest.mark.seconds(30)
def test_a_loss_that_nobody_could_notice_turns_red_later(cluster, nodes):
    bj1, sh1, wit1 = nodes
    wit1.stop()
    write(cluster, "old")
    sh1.take_snapshot()
    write(cluster, "new")
    bj1.stop()
    sh1.go_back()
    wit1.start()
    assert read(cluster) == "old"

    bj1.start()
    finding = eventually(lambda: cluster.findings().get("WENT_BACK"))
    assert finding["severity"] == "red" and "may be lost" in finding["text"]
    assert "clusterctl member replace sh1" in finding["hint"]
