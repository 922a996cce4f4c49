"""Two releases run in one cluster under load. Digests stay equal, and nothing is lost.

Both are builds of this commit. The second has a later feature level (proto/level.h), which adds a
command and changes a refusal. The level does not rise while a node is old or down. Either the
followers are upgraded first, or the leader with a way back. At the small size the seed draws the
order.
"""
import re

import pytest

from lib.load import Load, run_client
from lib.members import THREE_SITES
from lib.wait import eventually

OLD, NEXT = "bin", "next"  # the folders of the build
# How a node answers the new command, and an increment of an entry that is missing.
OLD_LEVEL = ("refused VERSION", "refused CONFLICT: no such entry to increment")
NEW_LEVEL = ("applied", "refused NOT_FOUND: no such entry (test level)")
RAISE = "config set cluster.feature_level 1000"


@pytest.mark.sanitized()
@pytest.mark.seconds(60)
@pytest.mark.parametrize("draw", [0, pytest.param(1, marks=pytest.mark.full_only)])
def test_a_cluster_is_upgraded_node_by_node(members, cluster, lab, seed, draw):
    def start(node, release):
        node.spawn(lab.build / release / "mailquorumd", "--config", node.dir / "mailquorumd.conf")

    def change(node, release):
        print(f"{node.name} changes to {release}/mailquorumd")
        node.stop()
        start(node, release)
        replicas_are_equal(members, ledger)
        answers(cluster, node, OLD_LEVEL)

    nodes = members.start(THREE_SITES, settings={})
    ledger = Load(cluster, "ledger", "--users anna --seconds 3600 --workers 32 --links 6 "
                  f"--rate 300 --seed {seed % 1000000007}")
    leader_first, leader = (seed + draw) % 2, members.leader()
    followers = [node for node in nodes if node is not leader]
    first, second, last = [leader, *followers] if leader_first else [*followers, leader]
    replicas_are_equal(members, ledger)
    answers(cluster, leader, OLD_LEVEL)

    for release in (NEXT, OLD, NEXT) if leader_first else (NEXT,):
        change(first, release)
        change(second, release)
    level_stays(cluster, f"{last.name} understands feature levels up to 2")
    change(last, NEXT)
    first.stop()
    level_stays(cluster, f"{first.name} is not heard")
    start(first, NEXT)
    replicas_are_equal(members, ledger)

    cluster.wait_until_whole()  # if the lead moves home during the change, its outcome is unknown
    eventually(lambda: f"{RAISE} --plan" in cluster.details())
    cluster.apply_plan(RAISE)
    for node in nodes:
        answers(cluster, node, NEW_LEVEL)
    replicas_are_equal(members, ledger)

    killed = members.leader()
    killed.kill()
    start(killed, NEXT)
    answers(cluster, killed, NEW_LEVEL)  # though it has yet to read the level
    replicas_are_equal(members, ledger)

    # A node that goes back to the old release keeps its databases, and goes on after an upgrade.
    behind = members.leader()
    databases = set(behind.dir.rglob("data.mdb"))
    behind.stop()
    start(behind, OLD)
    eventually(lambda: "OUTDATED" in cluster.details())
    for node in set(nodes) - {behind}:
        answers(cluster, node, NEW_LEVEL)
    behind.stop()
    start(behind, NEXT)
    replicas_are_equal(members, ledger)
    assert set(behind.dir.rglob("data.mdb")) == databases
    answers(cluster, behind, NEW_LEVEL)
    ledger.holds()


def answers(cluster, node, level):
    # The program fails only if an outcome is unknown or no session opens, as when the lead moves.
    said = eventually(lambda: run_client(cluster, "next_level", node, "--user anna")).splitlines()
    assert said[0].startswith(level[0]) and said[1].startswith(level[1]), (node.name, said)


def replicas_are_equal(members, ledger):
    """A replica that does not answer yet is asked again. One that differs fails the test."""
    def verdict():
        done = members.cluster.ctl("verify --deep --timeout 60s", code=None)
        assert done.returncode == 0 or re.search("DIFFERS|DISPUTED", done.stdout), done
        return done.stdout

    eventually(members.is_whole)
    screen = eventually(verdict)
    assert not re.search("DIFFERS|DISPUTED", screen), screen
    ledger.goes_on(1)


def level_stays(cluster, reason):
    done = cluster.ctl(f"{RAISE} --confirm cluster.feature_level --reason test", code=None)
    assert done.returncode != 0 and reason in done.stdout + done.stderr, done
