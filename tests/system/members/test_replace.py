"""A dead voter, the witness and an emptied node are replaced under load.

Each is replaced again with a kill, a freeze, a cut and a full disk in the middle. At the small size
the seed draws one node and one fault. Nothing acknowledged is lost, and afterwards the cluster
survives the loss of a site.
"""
import shutil
import time

import pytest

from lib.cluster import FIVE_NODES
from lib.lab import run
from lib.members import set_line
from lib.wait import eventually

LOSSES = [("bj1", "machine"), ("wit1", "machine"), ("bj2", "disk")]
FAULTS = ["none", "kill", "freeze", "cut", "full"]
FAULT_SECONDS = 3
DISK_SIZE = "600m"


@pytest.mark.root
@pytest.mark.sanitized()
@pytest.mark.seconds(40, full=170)
@pytest.mark.parametrize("draw", [0, *(pytest.param(n, marks=pytest.mark.full_only)
                                       for n in (1, 2))])
def test_a_node_is_replaced_although_a_second_fault_comes(members, cluster, link, lab, full, seed,
                                                          draw):
    name, loss = LOSSES[(seed + draw) % 3]
    members.start(FIVE_NODES)
    node, disk = cluster.nodes[name], lab.dir / "disk"
    lab.mount_disk(disk, DISK_SIZE)
    put_behind_link(members, node, link)
    ledger = members.start_ledger()

    for fault in FAULTS if full else [FAULTS[seed % 5]]:
        print(f"{name} loses its {loss}; second fault: {fault}")
        node.kill()
        members.each_shard(lambda shard: shard["voters_up"] < shard["voters"])
        leader = members.leader("directory", but=node)
        replace_until_admitted(members, node, loss, disk)
        second_fault(fault, members, node, leader, link, disk)
        members.wait_for_change()
        members.voters(5)
        members.wait_until_well()
        survives_without_shanghai(members, cluster)
    ledger.holds()


def put_behind_link(members, node, link):
    port = link.route("all", node.name, node.port)
    link.start()
    node.stop()
    members.order(f"member move {node.name} --address 127.0.0.1:{port}")
    node.start()
    members.wait_until_well()


def replace_until_admitted(members, node, loss, disk):
    if loss == "machine":
        members.invite(f"replace {node.name}", node)
    shutil.rmtree(disk / "data", ignore_errors=True)
    set_line(node, "listen", f"127.0.0.1:{node.port}")
    set_line(node, "data_directory", disk / "data")
    seen = len(node.log())
    node.start()
    if loss == "disk":
        members.finding("DISK_EMPTY")
        members.order(f"member replace {node.name} --no-wait")
    # The fault must come at once, so this looks more often than eventually() does.
    eventually(lambda: any("bootstrap.done" in node.log()[seen:] or time.sleep(0.01)
                           for _ in range(1000)))


def second_fault(fault, members, node, leader, link, disk):
    if fault == "kill":
        members.lab.kill([node, leader])
        node.start()
        leader.start()
    elif fault == "freeze":
        leader.freeze()
        time.sleep(FAULT_SECONDS)
        leader.thaw()
    elif fault == "cut":
        link.cut()
        time.sleep(FAULT_SECONDS)
        members.finding("MEMBER_CHANGE")
        link.heal()
    elif fault == "full":
        run("mount", "-o", f"remount,size={shutil.disk_usage(disk).used + (8 << 20)}", disk)
        run("dd", "if=/dev/zero", f"of={disk}/ballast", "bs=1M", code=1)
        time.sleep(FAULT_SECONDS)
        (disk / "ballast").unlink(missing_ok=True)
        run("mount", "-o", f"remount,size={DISK_SIZE}", disk)
        if not node.is_running():  # as systemd would
            node.wait()
            node.start()


def survives_without_shanghai(members, cluster):
    """The rest is a majority only with the new node."""
    cluster.lab.burn(cluster.nodes_at("shanghai"))
    members.writes()
    for node in cluster.nodes_at("shanghai"):
        node.start()
    members.wait_until_well()
