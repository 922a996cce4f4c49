"""Nodes and shards are added, replaced and removed under load, and nothing is lost.

One cluster goes through all steps, and each step needs the one before.
"""
import shutil

import pytest

from lib.cluster import THREE_NODES, Node
from lib.members import set_line
from lib.wait import eventually

EXIT_CONFIG = 78


@pytest.mark.seconds(60)
def test_members_change_under_load_and_nothing_is_lost(members, cluster, lab, build):
    lab.build = build.asan  # also at the full size
    bj1, sh1, wit1 = members.start(THREE_NODES)
    ledger = members.start_ledger()

    three_voters_do_not_become_two(members)
    an_emptied_node_is_replaced_with_the_command_that_status_prints(members, bj1)
    neither_its_old_disk_nor_a_second_empty_one_may_vote(members, bj1, sh1)
    one_change_runs_at_a_time_and_can_be_taken_back(members, cluster)
    bj2, sh2 = three_become_five(members)
    the_witness_moves_and_its_old_certificate_is_refused(members, wit1, sh1)
    sh3 = a_node_gets_another_name_and_another_address(members, sh2)
    a_drain_moves_the_leaders_and_ends_by_itself(members, cluster)
    without_a_suspended_site_one_more_node_may_fail(members, cluster, sh3)
    a_witness_cannot_forge_a_layout(members, wit1, sh1)
    a_shard_comes_and_goes_only_without_users(members, cluster, bj2, sh3)
    five_become_three(members, bj2, sh3)

    ledger.holds()
    for node in (bj1, sh1, wit1):  # the lab then looks for reports of the sanitizers
        node.stop()


def three_voters_do_not_become_two(members):
    members.is_refused("member remove sh1 --confirm sh1 --reason test", "NO no shard falls below")
    members.is_refused("site suspend shanghai --plan", "NO no shard falls below")
    members.voters(3)


def an_emptied_node_is_replaced_with_the_command_that_status_prints(members, bj1):
    bj1.kill()
    (bj1.dir / "data").rename(bj1.dir / "old")
    bj1.start()
    hint = members.finding("DISK_EMPTY")["hint"]
    eventually(lambda: hint in bj1.log())
    members.is_refused(f"member replace sh1 --ca {members.cluster.dir}/ca --plan",
                       "NO no shard loses")
    members.follow_hint("DISK_EMPTY")
    members.wait_until_well()
    members.voters(3)


def neither_its_old_disk_nor_a_second_empty_one_may_vote(members, bj1, sh1):
    data = bj1.dir / "data"

    # The old disk stops when any node shows it the new layout. It may not have greeted sh1 by then.
    def sh1_refuses_the_old_disk():
        bj1.kill()
        (data / "layout").unlink(missing_ok=True)
        bj1.start()
        bj1.wait(seconds=20)
        return "its old data directory" in sh1.log()

    bj1.kill()
    data.rename(bj1.dir / "new")
    (bj1.dir / "old").rename(data)
    eventually(sh1_refuses_the_old_disk)

    shutil.rmtree(data)
    bj1.start()
    members.finding("DISK_EMPTY")

    bj1.kill()
    shutil.rmtree(data)
    (bj1.dir / "new").rename(data)
    (data / "layout").unlink()
    bj1.start()
    members.wait_until_well()


def one_change_runs_at_a_time_and_can_be_taken_back(members, cluster):
    members.add("bj2", "beijing")
    members.finding("MEMBER_CHANGE")
    assert "NODE_DOWN" not in eventually(cluster.findings)
    members.voters(3)
    members.is_refused("member add sh2 --site shanghai --address 127.0.0.1:1 --plan",
                       "NO no other node")
    members.does("member abort")
    assert "MEMBER_CHANGE" not in cluster.findings()


def three_become_five(members):
    bj2 = members.joins(members.add("bj2", "beijing"))
    sh2 = members.joins(members.add("sh2", "shanghai", "--role standby"))
    members.voters(4)
    members.order("member promote sh2")
    members.voters(5)
    members.wait_until_well()
    return bj2, sh2


def the_witness_moves_and_its_old_certificate_is_refused(members, wit1, sh1):
    wit1.port = members.lab.port()
    members.invite(f"replace wit1 --address 127.0.0.1:{wit1.port}", wit1)
    assert not (wit1.dir / "log.key").exists()
    members.joins(wit1)

    old = Node(members.cluster, "wit1.old", "witness")
    shutil.rmtree(old.dir / "data")
    config = old.dir / "mailquorumd.conf"
    config.write_text(config.read_text().replace("/wit1/", "/wit1.old/"))
    old.start()
    eventually(lambda: "its old certificate" in sh1.log())
    old.kill()
    members.wait_until_well()


def a_node_gets_another_name_and_another_address(members, sh2):
    sh3 = Node(members.cluster, "sh3", "shanghai")
    members.invite(f"replace sh2 --name sh3 --address 127.0.0.1:{sh3.port}", sh3)
    members.voters(5)
    members.joins(sh3)
    sh2.wait()
    sh2.start()
    assert sh2.wait() == EXIT_CONFIG

    sh3.stop()
    sh3.port = members.lab.port()
    members.order(f"member move sh3 --address 127.0.0.1:{sh3.port}")
    set_line(sh3, "listen", f"127.0.0.1:{sh3.port}")
    sh3.start()
    members.wait_until_well()
    members.voters(5)
    return sh3


def a_drain_moves_the_leaders_and_ends_by_itself(members, cluster):
    leader = members.leader().name
    members.does(f"drain {leader}")
    members.finding("DRAINED")
    members.each_shard(lambda shard: shard["leader"] != leader)
    members.does(f"drain {leader} --for 1s")
    eventually(lambda: "DRAINED" not in cluster.findings())


def without_a_suspended_site_one_more_node_may_fail(members, cluster, sh3):
    beijing = cluster.nodes_at("beijing")
    cluster.lab.burn(beijing)
    members.writes()
    members.finding("DURABILITY")
    members.each_shard(lambda shard: shard["durability"] != "cross-site")

    members.order("site suspend beijing")
    members.voters(3)
    assert "SITE_DOWN" not in cluster.findings()
    sh3.kill()
    members.writes()

    for node in (*beijing, sh3):
        node.start()
    members.does("site resume beijing")
    members.voters(5)
    members.wait_until_well()
    members.each_shard(lambda shard: shard["durability"] == "cross-site")


def a_witness_cannot_forge_a_layout(members, wit1, sh1):
    file = wit1.dir / "data/layout"
    wit1.stop()
    file.write_bytes(file.read_bytes() + b"\x40\x7f")  # with this version, it sends it to all
    wit1.start()
    eventually(lambda: any("layout.refused version=127 " in line and "signed" in line
                           for line in sh1.log().splitlines()))
    wit1.stop()
    file.write_bytes(file.read_bytes()[:-2])
    wit1.start()
    members.wait_until_well()


def a_shard_comes_and_goes_only_without_users(members, cluster, bj2, sh3):
    members.order("shard add more --site shanghai")
    members.does("user assign chen mail")
    cluster.ctl("user move chen more")
    eventually(lambda: cluster.ask("user show chen")["shard"], equals="more")
    members.is_refused("user move anna more", "dictionary entries")
    members.is_refused("shard remove more --confirm more --reason test", "still has users")
    cluster.ctl("user move chen mail")

    sh3.kill()
    members.order("shard remove more")
    sh3.start()
    bj2.stop()
    bj2.start()
    members.wait_until_well()
    assert not list(bj2.dir.glob("data/shards/2/*"))


def five_become_three(members, bj2, sh3):
    members.order("member remove bj2")
    sh3.kill()
    members.order("member remove sh3")
    members.voters(3)
    members.wait_until_well()
    bj2.kill()  # it may have ended by itself
