"""Each kind of certificate is renewed without a stop, and revoked while it has open connections."""
import os
import shutil
import signal
import time

import pytest

from lib.cluster import THREE_NODES
from lib.holder import NO_POSTFIX, NO_USERS, Holder, start_one_shard
from lib.wait import eventually
from lib.wire import dial

ANNA, LI = "anna@beijing.test", "li@shanghai.test"
NODE_PORT = ["mailquorum-peer/1", "mailquorum-client/1", "mailquorum-snapshot/1"]
COPY_PORT = "mailquorum-mail/2"


class Stolen:
    def __init__(self, lab, certificate):
        self.files = [shutil.copy(f"{certificate}"[:-3] + end, lab.dir / f"stolen.{id(self)}.{end}")
                      for end in ("crt", "key")]

    def is_refused(self, port, alpn, seconds=1):
        """In TLS 1.3 the refusal comes after the handshake."""
        try:
            with dial(port, *self.files, alpn) as connection:
                connection.settimeout(seconds)
                connection.recv(1)
        except OSError as error:
            return "revoked" in str(error)
        return False


def renew(cluster, certificate):
    time.sleep(1)  # certificates are dated in seconds
    cluster.ctl(f"cert renew {certificate} --ca {cluster.dir}/ca")


def revocations(process, holder):
    return [line for line in process.log().splitlines()
            if "is revoked" in line and f"certificate of {holder} " in line]


@pytest.mark.seconds(30)
def test_an_operator_s_old_key_is_refused_also_by_a_node_that_joins_later(cluster, lab):
    cluster.start(THREE_NODES)
    bj1, sh1, _ = cluster.nodes.values()
    certificate = cluster.dir / "operator/operator.crt"
    stolen = Stolen(lab, certificate)
    assert "cert renew" in cluster.screen("cert revoke operator admin --plan")
    watcher = cluster.background("status --watch --node bj1")
    eventually(lambda: "of 3 nodes" in " ".join(watcher.log().split()))

    renew(cluster, certificate)
    assert not stolen.is_refused(bj1.port, NODE_PORT[1])  # the new one is not in use yet
    eventually(lambda: revoked(cluster), equals={("admin", True)})
    eventually(lambda: "connection.revoked" in "".join(revocations(bj1, "operator admin")))
    cluster.change(f"cert revoke operator admin --keep {certificate}", confirm="admin")
    watcher.kill()

    sh1.kill()
    cluster.rebuild(sh1)
    bj1.kill()
    bj1.start()
    for node in cluster.nodes.values():
        for alpn in NODE_PORT:
            eventually(lambda: stolen.is_refused(node.port, alpn))
    cluster.wait_until_whole()


@pytest.mark.seconds(45)
def test_the_keys_of_a_node_and_of_a_mail_host_are_shut_out_on_each_port(sites, beijing, shanghai,
                                                                         cluster, lab):
    sites.start(ANNA, LI, nodes=THREE_NODES)
    bj1, sh1, wit1 = cluster.nodes.values()
    beijing.dovecot.deliver(ANNA)
    shanghai.dovecot.deliver(LI)
    sites.wait_until_equal(ANNA, LI)

    # The reload of a renewed certificate revokes the old one.
    for node in (bj1, wit1):
        stolen = Stolen(lab, node.dir / "node.crt")
        renew(cluster, node.dir)
        os.kill(node.pid, signal.SIGHUP)
        eventually(lambda: (node.name, True) in revoked(cluster))
        for alpn in NODE_PORT:
            eventually(lambda: stolen.is_refused(sh1.port, alpn))
        cluster.wait_until_whole()
    eventually(lambda: len(beijing.feed.events("feed.connected")) >= 2)  # with the new certificate

    certificate = beijing.feed.settings["tls.certificate"]
    stolen, host = Stolen(lab, certificate), "mail-beijing"
    cluster.change(f"cert revoke host {host}", confirm=host)
    for process in (bj1, shanghai.feed):
        eventually(lambda: "connection.revoked" in "".join(revocations(process, f"host {host}")))

    # The other feed keeps the list, also when it starts while no node answers.
    lab.kill(cluster.nodes.values())
    shanghai.feed.stop()
    shanghai.feed.start()
    eventually(lambda: stolen.is_refused(shanghai.copy_port, COPY_PORT))
    beijing.dovecot.deliver(ANNA)
    eventually(lambda: any("revoked" in line for line in beijing.feed.events("gate.refused")))
    assert shanghai.dovecot.number(ANNA, "messages") == 1

    cluster.start_nodes()
    renew(cluster, certificate)
    beijing.feed.stop()  # in the lab only root can read its files
    beijing.feed.start()
    sites.wait_until_equal(ANNA)


def revoked(cluster):
    return {(row["name"], row["recorded"])
            for row in cluster.ask("cert revocations")["revocations"]}


@pytest.mark.seconds(15)
def test_clusterctl_refuses_a_revoked_node(cluster):
    cluster.start(THREE_NODES)
    bj1, sh1, wit1 = cluster.nodes.values()
    bj1.kill()  # the thief's node never hears of its revocation
    eventually(lambda: sh1.ctl("cert revoke node bj1 --confirm bj1 --reason stolen"))
    assert revoked(cluster) == {("bj1", True)}

    cluster.lab.kill([sh1, wit1])
    bj1.start()
    eventually(lambda: "is revoked" in cluster.screen("--node bj1 --local members"))


@pytest.mark.seconds(40)
def test_a_revocation_survives_a_restore_and_recover(cluster, lab):
    def is_refused(holder):
        return Stolen(lab, holder.certificate).is_refused(sh1.port, NODE_PORT[1])

    cluster.start(THREE_NODES, {"raft.checkpoint_interval": "200ms"})
    bj1, sh1, wit1 = cluster.nodes.values()
    eve, mallory = (Holder.operator(cluster, name, "admin") for name in ("eve", "mallory"))
    old, new, topology = cluster.dir, lab.dir / "new", lab.dir / "topology.ini"
    cluster.ctl(f"snapshot save {lab.dir}/backup")
    cluster.change("cert revoke operator eve", confirm="eve")

    print("The backup is older than the revocation.")
    lab.kill(cluster.nodes.values())
    topology.write_text(topology.read_text().replace(str(old), str(new)))
    cluster.ctl(f"snapshot restore {lab.dir}/backup --from {topology} --out {new} --ca {old}/ca")
    cluster.dir = new
    for node in cluster.nodes.values():
        node.dir = new / node.name
    cluster.tune_nodes()
    cluster.start_nodes()
    assert revoked(cluster) == {("eve", True)} and is_refused(eve) and not is_refused(mallory)

    print("No quorum records the next one. Another machine then runs recover.")
    lab.kill([bj1, wit1])
    assert "until they restart" in cluster.screen(
        "cert revoke operator mallory --confirm mallory --reason stolen --timeout 5s")
    assert revoked(cluster) == {("eve", True), ("mallory", False)}
    cluster.bind(sh1.ctl("recover --confirm mail-test --reason fire").stdout)
    assert revoked(cluster) == {("eve", True), ("mallory", True)}
    assert is_refused(eve) and is_refused(mallory)


@pytest.mark.seconds(15)
def test_a_feed_that_reloads_a_renewed_certificate_ends_the_old_one(cluster, lab):
    bj1, *_ = start_one_shard(cluster)
    mx1 = Holder.host(cluster, "mx1", "store1")
    if os.geteuid() == 0:  # the feed reloads as its own user
        for path in (cluster.dir, mx1.key.parent, mx1.key):
            shutil.chown(path, "daemon")
    feed = mx1.feed({"bj1": bj1.port},
                    {"tls.ca": shutil.copy(mx1.ca, mx1.key.parent), **NO_POSTFIX, **NO_USERS})
    eventually(lambda: "event=feed.connected" in feed.log())
    stolen = Stolen(lab, mx1.certificate)
    renew(cluster, mx1.certificate)
    assert revoked(cluster) == set()

    os.kill(feed.pid, signal.SIGHUP)
    eventually(lambda: revoked(cluster), equals={("mx1", True)})
    assert stolen.is_refused(bj1.port, NODE_PORT[1])
    eventually(lambda: feed.log().count("event=feed.connected") >= 2)
