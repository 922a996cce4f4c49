"""The receiving side is a fence: against other names, and a record that forgets."""
import re
import socket
from contextlib import ExitStack

import pytest

from lib.cluster import THREE_NODES, Cluster, Node
from lib.lab import run
from lib.wait import eventually

ANNA, BO, LI = "anna@beijing.test", "bo@beijing.test", "li@shanghai.test"


def ended(site, user):
    """Returns the reasons for which the gate of this site has ended runs of the user."""
    return {re.search(r" end=(\w+)", line)[1] for line in site.feed.events("gate.ended")
            if f" user={user} " in line}


def move(cluster, user, to):
    cluster.change(f"failover {user} --to {to} --old-host-is-off test --no-wait", confirm=user)
    eventually(lambda: cluster.home_of(user), equals=to)


def follow_advice(cluster):
    advice = eventually(lambda: re.search(r"confirm it: clusterctl failover (\S+) --to (\S+) ",
                                          cluster.details()))
    move(cluster, *advice.groups())
    eventually(lambda: "MQ-HOME-UNCONFIRMED" not in cluster.findings())


@pytest.mark.seconds(20)
def test_the_gate_admits_no_other_name(sites, beijing, shanghai, cluster):
    # Somebody has Shanghai's copy port. Its feed sends its own mail all the same.
    with socket.create_server(("127.0.0.1", shanghai.copy_port)):
        sites.start(ANNA, LI, nodes=THREE_NODES)
        shanghai.dovecot.deliver(LI)
        sites.wait_until_equal(LI)
        eventually(lambda: "MQ-COPY-PORT" in cluster.findings())
    beijing.dovecot.deliver(ANNA)
    sites.wait_until_equal(ANNA)

    # Idle connections do not shut out hints, which the answer 200 confirms.
    hints_port = int(beijing.feed.settings["dovecot.hints"].split(":")[1])
    with ExitStack() as strangers:
        for _ in range(70):
            strangers.enter_context(socket.create_connection(("127.0.0.1", hints_port)))
        with socket.create_connection(("127.0.0.1", hints_port)) as hint:
            hint.sendall(b"POST / HTTP/1.1\r\nContent-Length: 2\r\n\r\n{}")
            assert b" 200 " in hint.recv(100)

    # Beijing claims Li under another spelling, which Dovecot takes for Li.
    alias, at_home = "LI@Shanghai.test", shanghai.dovecot.contents(LI)
    cluster.ctl(f"user assign {alias} mail-beijing")
    beijing.dovecot.adm(f"save -u {LI}", input="Subject: forged\n\nx\n")
    with beijing.dovecot.users_file.open("a") as users:
        users.write(f"{alias}\n")
    eventually(lambda: ended(shanghai, alias) or f"user={alias} failures" in beijing.feed.log())
    assert ended(shanghai, alias) <= {"no_user"}  # Beijing's own helper may refuse it first
    assert shanghai.dovecot.contents(LI) == at_home


@pytest.mark.seconds(65)
def test_no_record_turns_the_direction_round(sites, beijing, shanghai, cluster, lab):
    def is_copied_from_shanghai():
        shanghai.dovecot.deliver(ANNA)
        sites.wait_until_equal(ANNA)

    sites.start(ANNA, BO, format="maildir", nodes=THREE_NODES)
    beijing.dovecot.deliver(ANNA, 2)
    beijing.dovecot.deliver(BO, 10)
    sites.wait_until_equal(ANNA, BO)
    eventually(cluster.says_all_mail_is_twice)
    cluster.ctl(f"snapshot save {lab.dir}/backup")
    move(cluster, ANNA, "shanghai")

    # The copy of Bo loses mail, and becomes the home before its feed has seen that.
    shanghai.feed.stop()
    shanghai.feed.settings["dovecot.sweep_interval"] = "1h"
    sweeps = len(shanghai.feed.events("feed.status"))
    shanghai.feed.start()
    eventually(lambda: len(shanghai.feed.events("feed.status")) > sweeps)
    is_copied_from_shanghai()
    for file in shanghai.dovecot.message_files(BO)[:3]:
        file.unlink()
    move(cluster, BO, "shanghai")
    shanghai.dovecot.deliver(BO)
    eventually(lambda: {row["store"]: row["messages"] for row in
                        cluster.ask(f"home show {BO}")["stores"]},
               equals={"beijing": 11, "shanghai": 8})
    assert beijing.dovecot.number(BO, "messages") == 11

    # The record forgets Anna.
    cluster.change(f"user remove {ANNA}", confirm=ANNA)
    eventually(lambda: "MQ-HOME-UNCONFIRMED" in cluster.findings())
    assert cluster.home_of(ANNA) is None
    is_copied_from_shanghai()
    follow_advice(cluster)

    # A new cluster begins with the old backup. Shanghai's feed is bound to it, and Beijing's not.
    new, bind_command = restore(cluster, lab.dir / "backup")
    bind(shanghai.feed, new, bind_command, also=cluster.nodes["bj1"])
    eventually(lambda: "MQ-FEED-CLUSTER" in new.findings())
    shanghai.dovecot.deliver(ANNA)
    eventually(lambda: "other_cluster" in ended(beijing, ANNA))

    bind(beijing.feed, new, bind_command)
    is_copied_from_shanghai()
    assert new.home_of(ANNA) == "beijing"
    eventually(lambda: "home of 2 users" in new.details())
    move(new, BO, "shanghai")
    eventually(lambda: f"clusterctl failover {BO} " not in new.details())  # of either host
    follow_advice(new)
    assert new.home_of(ANNA) == "shanghai"
    is_copied_from_shanghai()


def restore(old, backup):
    """The old nodes live on. The new ones have the same names, and other ports."""
    new = Cluster(old.lab)
    new.dir = old.lab.dir / "restored"
    new.nodes = {name: Node(new, name, node.site) for name, node in old.nodes.items()}
    topology = old.lab.dir / "topology.ini"
    text = topology.read_text().replace(str(old.dir), str(new.dir))
    for name, node in new.nodes.items():
        text = text.replace(f":{old.nodes[name].port}\n", f":{node.port}\n")
        node.log_file = node.log_file.with_suffix(".restored.log")
    topology.write_text(text)
    printed = run(old.lab.build / "bin/clusterctl", "snapshot", "restore", backup, "--from",
                  topology, "--out", new.dir, "--ca", old.dir / "ca").stdout
    new.tune_nodes()
    new.start_nodes()
    return new, re.search(r"sed .*", printed)[0]


def bind(feed, cluster, command, also=None):
    """Root runs the printed command, and names the new node. An old one may stay first."""
    feed.stop()
    run("sh", "-c", command.replace("mailfeed.conf", str(feed.config_file)))
    nodes = [*([also] if also else []), *cluster.nodes_at(feed.site)]
    line = "nodes = " + " ".join(f"{node.name}@127.0.0.1:{node.port}" for node in nodes)
    feed.config_file.write_text(re.sub("nodes = .*", line, feed.config_file.read_text()))
    feed.spawn(feed.lab.build / "bin/mailfeed", feed.config_file)
