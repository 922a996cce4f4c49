"""A cluster of five is saved, destroyed and restored on three other machines.

Users, homes, messages and entries are equal afterwards, and both feeds report and copy again.
"""
import re
import shutil

import pytest

from lib.cluster import FIVE_NODES, ROLES, SHARDS, Node
from lib.dovecot import versions
from lib.lab import run
from lib.wait import eventually

USERS = ANNA, BO, CHEN = "anna@beijing.test", "bo@beijing.test", "chen@shanghai.test"
NEW_NODES = {"b9": "beijing", "s9": "shanghai", "w9": "witness"}


@pytest.mark.root
@pytest.mark.seconds(50)
def test_a_restored_cluster_has_the_same_records(sites, members, cluster, lab):
    for site in sites:  # the version of Dovecot plays no part here
        site.dovecot.version = versions()[0]
    sites.start(*USERS, nodes=FIVE_NODES)
    mail_is_copied(sites, total=3)

    # A user who moves to the shard of the other site keeps the home.
    cluster.ctl(f"user move {BO} mail-shanghai")
    mail_is_copied(sites, total=6)
    assert cluster.ask(f"user show {BO}")["shard"] == "mail-shanghai"
    assert BO in [home["user"] for home in cluster.ask("home list --store beijing")["homes"]]

    # The cluster is saved and destroyed.
    members.does("dict set prefs colour green")
    before, backup = eventually(lambda: records(cluster)), lab.dir / "backup"
    cluster.ctl(f"snapshot save {backup}")
    keys = ["--ca", cluster.dir / "ca",
            "--log-key", shutil.copy(cluster.dir / "bj1/log.key", lab.dir)]
    lab.kill(cluster.nodes.values())
    for node in cluster.nodes.values():
        shutil.rmtree(node.dir)

    # A damaged file, other shards and a missing key are refused.
    cluster.dir = lab.dir / "new"
    cluster.nodes = {name: Node(cluster, name, site) for name, site in NEW_NODES.items()}
    (lab.dir / "short").write_bytes(backup.read_bytes()[:-9])
    assert restore(cluster, lab.dir / "short", SHARDS, keys).returncode != 0
    assert restore(cluster, backup, SHARDS.replace("mail-shanghai", "other"), keys).returncode != 0
    without_key = restore(cluster, backup, SHARDS, keys=[])
    assert without_key.returncode != 0 and "--log-key" in without_key.stderr
    assert not cluster.dir.exists()

    # The restored records are equal.
    screen = restore(cluster, backup, SHARDS, keys, code=0).stdout
    assert not (cluster.dir / "w9/shard-1.seed").exists()
    cluster.tune_nodes()
    cluster.start_nodes()
    members.wait_until_well()
    assert eventually(lambda: records(cluster)) == before

    # The feeds find the new cluster with their old certificates.
    for site in sites:
        bind(site.feed, *cluster.nodes_at(site.name), screen)
    mail_is_copied(sites, total=9)

    # It restarts without the seeds, and replaces a node.
    lab.kill(cluster.nodes.values())
    seeds = list(cluster.dir.glob("*/*.seed"))
    assert seeds
    for seed in seeds:
        seed.unlink()
    shutil.rmtree(cluster.dir / "b9/data")
    for node in cluster.nodes.values():
        node.start()
    members.follow_hint("DISK_EMPTY")
    members.wait_until_well()
    mail_is_copied(sites, total=12)


def mail_is_copied(sites, total):
    """Each user gets three messages, and then has `total`."""
    def recorded(user):
        return sum(box["messages"] for box in cluster.ask(f"mailbox list {user}")["mailboxes"])

    cluster = sites.cluster
    for user in USERS:
        sites.home_of(user).dovecot.deliver(user, 3)
    for user in USERS:
        eventually(lambda: recorded(user), equals=total)
    sites.wait_until_equal(*USERS)
    eventually(cluster.says_all_mail_is_twice)


def records(cluster):
    return [cluster.ask("user list"), cluster.ctl("dict get prefs colour").stdout,
            [(home["user"], home["home"], home["generation"])
             for home in cluster.ask("home list")["homes"]],
            *(cluster.ask(f"mailbox show {user} INBOX --messages")["messages"] for user in USERS)]


def restore(cluster, backup, shards, keys, code=None):
    topology = cluster.lab.dir / "new.ini"
    topology.write_text("[cluster]\nname = mail-test\n" + "".join(
        f"[node {node.name}]\nsite = {node.site}\naddress = 127.0.0.1:{node.port}\n"
        f"role = {ROLES.get(node.site, 'data')}\nsocket = {node.dir}/sock\n"
        for node in cluster.nodes.values()) + shards)
    return run(cluster.lab.build / "bin/clusterctl", "snapshot", "restore", backup,
               "--from", topology, "--out", cluster.dir, *keys, code=code)


def bind(feed, node, screen):
    """Names the new node in the feed's file, and runs the command that the restore has printed."""
    file = feed.config_file
    feed.crash()
    file.write_text(re.sub(r"(?m)^nodes = .*", f"nodes = {node.name}@127.0.0.1:{node.port}",
                           file.read_text()))
    run("sh", "-c", re.search(r"(?m)^ *sed -i .*", screen)[0].replace("mailfeed.conf", str(file)))
    feed.spawn(feed.lab.build / "bin/mailfeed", file)
