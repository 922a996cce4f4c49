"""`clusterctl doctor` finds nothing in a healthy lab, and each check finds a planted fault."""
import json
import re
import shutil

import pytest

from lib.cluster import EXIT_YELLOW, THREE_NODES, ini
from lib.console import start_sites
from lib.dns import NameServer
from lib.dovecot import with_attributes
from lib.lab import Process, run, with_clock
from lib.pager import Pager
from lib.postfix import Postfix
from lib.wait import eventually

ANNA, BO, GHOST = "anna@beijing.test", "bo@shanghai.test", "ghost@beijing.test"
OF_TIME = {"node-certificates", "host-certificates", "own-certificate", "backup", "drill",
           "read-back"}
OF_DNS = {"addresses", "mx", "spf", "ptr"}
OF_A_SICK_LAB = {"directory", "smtp", "held", "feeds", "links", "nodes", "leaders", "site-loss",
                 "quorum"}
OF_A_BAD_CLUSTER = {"voters", "witness", "durability", "versions", "settings", "clocks",
                    "node-disks", "syncs", "latency", "names", "domains", "pager", "replicas"}
OF_BAD_STORES = {"partners", "copy-lag", "failover", "probes", "queues", "mail-disks", "users",
                 "format", "namespaces", "plugins", "room", "retention", "doveadm", "dovecot"}
EXIT_NOT_CONFIRMED = 22
pytestmark = pytest.mark.root


def checks(cluster, *words):
    done = cluster.ctl(f"doctor -o json {' '.join(words)}", code=None)
    return json.loads(done.stdout)["data"]["checks"]


def failed(rows):
    return {row["check"] for row in rows if row["result"] == "failed"}


def finds(cluster, names, result="failed"):
    """Waits until each of these checks has had this result once."""
    __tracebackhide__ = True
    left = set(names)

    def look():
        left.difference_update(row["check"] for row in checks(cluster, *sorted(left)[:30])
                               if row["result"] == result)
        return sorted(left)
    eventually(look, equals=[])


def small_disk(lab, path):
    """Returns a function that leaves only 8 MiB of that disk free."""
    def fill():
        run("fallocate", "-l", "100M", path / "big")
        run("mount", "-o", f"remount,size={shutil.disk_usage(path).used + (8 << 20)}", path)

    lab.mount_disk(path, "2g")
    return fill


class Relay(Process):
    """The feed of a host that has only Postfix. Its certificate names the store of its site."""

    def __init__(self, site, name="relay"):
        super().__init__(site.cluster.lab, name)
        lab, cluster, node = self.lab, site.cluster, site.cluster.nodes_at(site.name)[0]
        self.postfix = Postfix(lab, name, site.dovecot)
        self.postfix.start()
        run(lab.build / "bin/clusterctl", "cert", "issue", "host", name, "--site", site.name,
            "--store", site.name, "--ca", cluster.dir / "ca", "--out", lab.dir)
        self.settings = {
            "feed.user": "daemon", "feed.state_directory": lab.dir / f"{name}.state",
            "feed.lease_ttl": "2s",
            "feed.nodes": f"{node.name}@127.0.0.1:{node.port}",
            "tls.ca": cluster.dir / "operator/ca.crt", "tls.certificate": lab.dir / f"{name}.crt",
            "tls.key": lab.dir / f"{name}.key", "dovecot.enabled": "no",
            "postfix.enabled": "yes", "postfix.config_directories": self.postfix.config_dir,
            "probe.smtp_port": self.postfix.smtp_port}

    def start(self, **probe):
        file = self.lab.dir / f"{self.name}.conf"
        file.write_text(ini(self.settings | {f"probe.{key}": probe[key] for key in probe}))
        self.spawn(self.lab.build / "bin/mailfeed", file)


@pytest.mark.seconds(200)
def test_a_healthy_lab_has_no_finding_until_it_falls_sick(sites, beijing, shanghai, cluster, ledger,
                                                          build, full):
    dns, lab = NameServer(cluster), cluster.lab
    start_sites(sites, ANNA, BO, build=build.release, delay_ms=0, format="maildir",
                settings=Pager(lab).settings)
    dns.tell_cluster()
    relay = Relay(shanghai)
    relay.start()
    eventually(lambda: "relay does not report" in checks(cluster, "queues")[0]["value"])
    eventually(lambda: cluster.ctl("queue assign relay mail-shanghai"))
    eventually(lambda: "relay is not probed" in checks(cluster, "smtp")[0]["value"])
    relay.stop()
    relay.start(smtp_address="127.0.0.1")
    ledger.client(ANNA).gets_files(at=beijing, count=30)
    ledger.client(BO).appends(at=shanghai)
    sites.wait_until_read_back(BO)
    cluster.ctl(f"snapshot save {lab.dir}/backup")
    eventually(lambda: cluster.ctl(f"drill {BO} --plan"))
    cluster.change(f"drill {BO}", confirm=BO)
    rows = checks(cluster)
    finds(cluster, {row["check"] for row in rows}, "ok")
    if full:  # on a busy machine one of the checks that judge a time is nearly always late
        print(eventually(lambda: cluster.ctl("doctor -v")).stdout)
    assert all(row["value"] and row["limit"] and row["cure"] for row in rows) and len(rows) >= 32
    assert {row["check"] for row in rows} == (OF_TIME | OF_DNS | OF_A_SICK_LAB | OF_A_BAD_CLUSTER
                                              | OF_BAD_STORES)

    print("Time passes.")
    for days, late in (3, {"backup"}), (89, {"backup", "read-back"}), (800, OF_TIME):
        done = run(*with_clock(f"+{days}d"), build.gcc / "bin/clusterctl", "-o", "json",
                   "doctor", *OF_TIME, "--config", cluster.dir / "operator/clusterctl.conf",
                   code=EXIT_YELLOW)
        assert failed(json.loads(done.stdout)["data"]["checks"]) == late

    print("The DNS changes.")
    for record, more, names in (
            ("mx-host=shanghai.test,mx.beijing", (), {"mx"}),
            ("txt-record=spf", ["txt-record=spf.beijing.test,v=spf1 ip4:192.0.2.26 -all"], {"spf"}),
            ("host-record=mx.beijing", (), {"addresses"}),
            ("host-record=mx.beijing", ["address=/mx.beijing.test/192.0.2.25"], {"ptr"})):
        dns.start(without=record, more=more)
        assert failed(checks(cluster, "dns")) == names
    print(cluster.ctl("doctor", code=EXIT_YELLOW).stdout)

    print("An accepted finding is silent until it changes, and a change is an event.")
    assert "you have accepted 1" in cluster.screen("doctor dns --accept", code=0)
    cluster.ctl("doctor dns --event")
    assert "MQ-EVENT-DOCTOR" not in cluster.screen("events")
    dns.start(without="host-record=mx.shanghai", more=["address=/mx.shanghai.test/198.51.100.25"])
    assert [(row["result"], row["accepted"]) for row in checks(cluster, "ptr")] == [
        ("failed", False)]
    dns.start(without="mx-host=shanghai.test,mx.beijing")
    run(*cluster.wrapper, lab.build / "bin/clusterctl", "--config",
        cluster.dir / "console/console.conf", "doctor", "dns", "--event", code=EXIT_YELLOW)
    assert "Worse: mx. Better: ptr" in cluster.screen("events")
    dns.kill()
    assert {row["check"] for row in checks(cluster, *OF_DNS) if row["result"] == "ok"} == set()

    print("One thing after the other breaks.")
    cluster.ctl("pause")
    with beijing.dovecot.users_file.open("a") as names:  # the user database has lost this user
        names.write(f"{GHOST}\n")
    shanghai.postfix.kill()
    relay.postfix.kill()
    beijing.loses_message_files(ANNA)
    finds(cluster, {"directory", "smtp", "held"})
    eventually(lambda: checks(cluster, "smtp")[0]["value"].count("does not greet"), equals=2)
    assert re.findall(r'probe_success{host="relay",probe="(\w+)"} (\d)',
                      cluster.ctl("metrics").stdout) == [("smtp", "0")]
    sites.link.cut("*wit1*sh1*")
    sites.link.cut("*sh1*wit1*")
    finds(cluster, {"links"})
    sites.link.heal()
    beijing.burn()
    finds(cluster, {"nodes", "leaders", "site-loss", "feeds"})
    cluster.nodes["wit1"].kill()
    finds(cluster, {"quorum"})


@pytest.mark.seconds(40)
def test_a_lost_relay_counts_until_its_queue_is_forgotten(cluster, beijing, shanghai):
    def results():
        return [row["result"] for row in checks(cluster, "feeds", "smtp", "queues")]

    cluster.start(THREE_NODES)
    relays = [Relay(beijing, "stays"), Relay(beijing, "retires"), Relay(shanghai, "burns")]
    for relay in relays:
        # A feed that runs would take the shard of its own site first.
        eventually(lambda: cluster.ctl(f"queue assign {relay.name} mail-beijing"))
        relay.start(smtp_address="127.0.0.1")
    finds(cluster, {"feeds", "smtp", "queues"}, "ok")
    eventually(lambda: len(cluster.ask("queue list")["queues"]), equals=3)
    cluster.lab.kill([relays[2], *cluster.nodes.values()])
    cluster.start_nodes()
    eventually(lambda: checks(cluster, "feeds")[0]["value"],
               equals="burns has a queue, but no feed")
    eventually(lambda: "in the queues" in cluster.screen("feed show retires"))
    relays[1].kill()
    eventually(lambda: cluster.ask("feed show retires")["feeds"][0]["silent"])

    cluster.ctl("queue forget burns", code=EXIT_NOT_CONFIRMED)
    for name in "burns", "retires":
        eventually(results, equals=["failed", "unknown", "unknown"])
        cluster.change(f"queue forget {name}", confirm=name)
    finds(cluster, {"feeds", "smtp", "queues"}, "ok")
    assert "no queue of nix is recorded" in cluster.screen("queue list nix")
    assert "in the queues" not in cluster.screen("feed show retires")


@pytest.mark.seconds(60)
def test_a_badly_built_cluster(cluster, link, build):
    lab = cluster.lab
    NameServer(cluster)
    cluster.create({**THREE_NODES, "wit1": "beijing", "wit2": "witness"}, link=link,
                   roles={"wit1": "witness"})
    nodes = cluster.nodes
    with (nodes["sh1"].dir / "mailquorumd.conf").open("a") as config:
        config.write(ini({"limits.node_requests_max": 9999}))
    fill = small_disk(lab, nodes["wit2"].dir / "data")
    link.start()
    nodes["bj1"].start()
    nodes["wit1"].start()
    nodes["sh1"].spawn(lab.build / "next/mailquorumd", "--config",
                       nodes["sh1"].dir / "mailquorumd.conf")
    nodes["wit2"].spawn(*with_clock("+2s"), "FAKETIME_DONT_FAKE_MONOTONIC=1",
                        build.gcc / "bin/mailquorumd", "--config",
                        nodes["wit2"].dir / "mailquorumd.conf")
    cluster.wait_until_whole()
    cluster.change("shard set mail-beijing --durability majority", confirm="mail-beijing")
    cluster.change("config set copy.to beijing=shanghai@gone.test:7411", confirm="copy.to")
    finds(cluster, OF_A_BAD_CLUSTER - {"node-disks", "syncs", "latency", "replicas"})
    link.command("delay 70", "*wit2*")
    finds(cluster, {"latency"})
    print(cluster.ctl("doctor", code=EXIT_YELLOW).stdout)
    slow_disk = Process(lab, "strace")
    slow_disk.spawn("strace", "-f", "-o", "/dev/null", "-p", nodes["wit1"].pid, "-e",
                    "trace=fdatasync", "-e", "inject=fdatasync:delay_enter=8s")
    for name in "syncs", "replicas":
        eventually(lambda: cluster.ctl("dict set prefs a b") and failed(checks(cluster, name)))
    slow_disk.kill()
    fill()
    finds(cluster, {"node-disks"})


@pytest.mark.seconds(40)
def test_two_mail_hosts_that_do_not_fit(sites, beijing, shanghai, cluster):
    copy = shanghai.dovecot
    copy.version, copy.before_start = beijing.dovecot.version, lambda: None
    beijing.dovecot.config.append(with_attributes)
    beijing.dovecot.users = [GHOST]
    copy.config += ["namespace inbox {\n  separator = .\n}",
                    "service doveadm {\n  inet_listener doveadm {\n"
                    f"    port = {cluster.lab.port()}\n  }}\n}}",
                    {"2.3": "mail_location = maildir:~/Maildir:INDEX=MEMORY",
                     "2.4": "mail_index_path = MEMORY"}[copy.version]]
    small_disk(cluster.lab, copy.homes)()
    sites.start(ANNA, format="maildir", paired=False, nodes=THREE_NODES)
    cluster.change("config set copy.delay_max 1s", confirm="copy.delay_max")
    beijing.dovecot.write_file(ANNA, "", b"Subject: large\n\n" + b"0123456789abcde\n" * 600000)
    finds(cluster, OF_BAD_STORES - {"dovecot"})
    print(cluster.ctl("doctor stores", code=EXIT_YELLOW).stdout)
    eventually(lambda: cluster.findings()["DOVEADM_OPEN"]["object"], equals="mail-shanghai")
    shanghai.feed.stop()
    finds(cluster, {"dovecot"})
