"""No change of members makes the quorum depend on a new node, or waits for a dead shard.

test_users.py has the changes of users, and test_backup.py the backup beside a dead shard.
"""
import pytest

from lib.cluster import THREE_NODES
from lib.wait import eventually

# What the leaders log when the new machine has reached a step.
STEPS = {"admitted": "has come with an empty", "standby": "role=standby",
         "old replica removed": "role=none", "voter": "role=voter"}


def all_shards_take_writes(cluster, name):
    for shard in ("mail-beijing", "mail-shanghai"):
        eventually(lambda: cluster.ctl(f"user assign {name}@{shard} {shard}"))


@pytest.mark.seconds(30)
def test_the_new_machine_dies_for_good_at_each_step(cluster):
    cluster.start(THREE_NODES)
    bj1, sh1, _ = cluster.nodes.values()
    for number, line in enumerate(STEPS.values()):
        sh1.kill()
        seen = len(bj1.log())
        cluster.rebuild(sh1)
        eventually(lambda: any(line in bj1.log()[seen:] for _ in range(500)))
        sh1.kill()
        all_shards_take_writes(cluster, f"user{number}")

    cluster.rebuild(sh1)
    cluster.ctl("member watch")
    bj1.kill()
    all_shards_take_writes(cluster, "last")


@pytest.mark.seconds(30)
def test_a_dead_shard_blocks_no_change_of_the_others(cluster):
    cluster.create({**THREE_NODES, "bj2": "beijing", "sh2": "shanghai"},
                   more="[shard small]\nmembers = bj1 bj2 sh2\n")
    cluster.start_nodes()
    cluster.nodes["bj2"].kill()
    cluster.nodes["sh2"].kill()
    eventually(lambda: "QUORUM_LOST" in cluster.findings())

    assert "small has no leader" in eventually(lambda: cluster.screen("drain sh1", code=0))
    cluster.rebuild(cluster.nodes["sh2"])
    cluster.ctl("member watch")
    # The last replica of the dead shard stays.
    assert "NO no shard loses" in cluster.screen("member remove bj1 --plan")


@pytest.mark.seconds(40)
def test_a_node_that_was_away_learns_who_has_come_and_gone(cluster):
    cluster.start(THREE_NODES)
    bj1, sh1, wit1 = cluster.nodes.values()
    wit1.stop()
    bj2 = cluster.add("bj2", "beijing")
    cluster.add("sh2", "shanghai")

    cluster.lab.burn([bj1, sh1])
    wit1.start()
    eventually(lambda: cluster.ctl(f"user assign anna mail-beijing --node 127.0.0.1:{bj2.port}"))

    bj1.start()
    cluster.change("member remove sh1", confirm="sh1")
    sh1.start()
    sh1.wait()
    assert "MQ-NODE-REMOVED" in sh1.log()
