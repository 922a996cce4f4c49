"""Links are cut, silent, slow or one-way. The majority serves, and nothing is lost."""
import re
import time

import pytest

from lib.cluster import EXIT_NO_QUORUM, EXIT_YELLOW
from lib.lab import run
from lib.replicas import (DEFAULT_TIMERS, ONE_SHARD, THREE_SITES, assign, leader_of, others,
                          wait_until_all_follow)
from lib.wait import eventually


@pytest.mark.sanitized()
@pytest.mark.seconds(70)
def test_the_majority_serves_and_the_minority_says_why_not(cluster, link):
    cluster.create(THREE_SITES, DEFAULT_TIMERS, link=link, shards=ONE_SHARD)
    link.start()
    cluster.start_nodes()
    assign(cluster, "alice", "mail")
    bad_links_lose_no_write(cluster, link)
    connections_without_fin_or_rst_are_closed(cluster, link)


def around(link, node, command):
    link.command(command, f"*{node.name}*")


def write(cluster, key, at):
    cluster.ctl(f"dict set prefs {key} one --user alice --node {at.name} --timeout 24s")


def has(cluster, key, at):
    said = cluster.ctl(f"dict get prefs {key} --user alice --node {at.name} --timeout 24s")
    return said.stdout.strip() == "one"


def verdict_of_all_replicas(cluster):
    """The asked node may still dial a peer. Only the codes for silent replicas mean "not yet"."""
    def look():
        done = cluster.ctl("verify --deep", code=None)
        assert done.returncode not in (EXIT_YELLOW, EXIT_NO_QUORUM), done.stdout
        return done
    return eventually(look)


def inbound(node):
    """Counts the connections that others have made to the node. Each peer makes two."""
    return run("ss", "-Htn", "state", "established", f"sport = :{node.port}").stdout.count("\n")


def bad_links_lose_no_write(cluster, link):
    for fault in ("cut", "silent"):
        leader = leader_of(cluster, "mail")
        one, other = others(cluster, leader)
        around(link, leader, fault)
        write(cluster, fault, at=one)
        assert has(cluster, fault, at=other)
        for line in ("dict set prefs lost x", f"dict get prefs {fault}"):
            done = cluster.ctl(f"{line} --user alice --node {leader.name} --timeout 3s", code=None)
            assert done.returncode != 0
        assert "no quorum" in cluster.screen(f"status --node {leader.name} --timeout 8s").lower()
        link.heal()
        wait_until_all_follow(cluster)
        assert has(cluster, fault, at=leader)

    # The leader is heard, and hears nothing.
    leader = leader_of(cluster, "mail")
    one, other = others(cluster, leader)
    link.command("forward-silent", f"*>{leader.name}")
    link.command("backward-silent", f"{leader.name}>*")
    write(cluster, "one-way", at=one)
    assert has(cluster, "one-way", at=other)
    link.heal()
    wait_until_all_follow(cluster)

    link.command("delay 30")
    write(cluster, "slow", at=one)
    assert has(cluster, "slow", at=other)
    link.heal()

    for _ in range(8):  # the links of one node flap
        around(link, one, "cut")
        time.sleep(0.3)
        link.heal()
        time.sleep(0.5)
    wait_until_all_follow(cluster)
    verdict = verdict_of_all_replicas(cluster)
    assert verdict.returncode == 0, verdict.stdout


def connections_without_fin_or_rst_are_closed(cluster, link):
    def controls_lost():
        return len(re.findall(r"event=peer.disconnected.*channel=control", cut_off.log()))

    def bulks_lost():
        return busy.log().count('channel=bulk text="no pong')

    def stands_still():
        busy.freeze()
        time.sleep(0.15)
        busy.thaw()

    cut_off, busy = others(cluster, leader_of(cluster, "mail"))
    eventually(lambda: inbound(cut_off), equals=4)
    before = controls_lost()
    around(link, cut_off, "silent")
    eventually(lambda: controls_lost() >= before + 2)

    link.command("forget")  # as a firewall does that has lost its state
    before = bulks_lost()
    eventually(lambda: stands_still() or bulks_lost() > before)
    eventually(lambda: inbound(cut_off), equals=4)
    eventually(lambda: inbound(busy), equals=4)
    wait_until_all_follow(cluster)

    around(link, cut_off, "silent")  # its machine loses power
    cut_off.kill()
    eventually(lambda: inbound(busy), equals=2)
