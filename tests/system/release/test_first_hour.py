"""The quickstart runs word by word beside two living mail hosts, and then one is switched off.

It needs Docker. The machines are fresh, and have systemd. At the small size the seed draws Debian
12 or 13. The same machines then show that the units do their work, and that a purge leaves nothing.
On Debian 12 the second host is a spare. On Debian 13 it has a user of its own.
"""
import base64
import re

import pytest

from lib.containers import debian_releases
from lib.quickstart import Quickstart, blocks
from lib.wait import eventually

pytestmark = pytest.mark.container
pytest_generate_tests = debian_releases
ANNA, CHEN, NEWCOMER = "anna@example.org", "chen@example.org", "dora@example.org"
COMMANDS_MAX = 10
PURGE = "apt-get purge -y mailfeed mailquorumd clusterctl"
KEPT_FOR_MAIL = {"/var/lib/mailfeed", "/var/lib/mailquorum-kept"}
OUR_FILES = r"""find / -xdev \( -path /var/tmp -o -path /var/log -o -path /var/lib/systemd \) \
        -prune -o \( -name '*mailquorum*' -o -name '*mailfeed*' -o -name '*mailguard*' \
        -o -name 'clusterctl*' \) -prune -print
    getent passwd mailquorum mailquorum-console mailfeed | cut -d: -f1"""


@pytest.fixture
def cluster(request, lab, image_tag, run):
    cluster = Quickstart(lab, image_tag, run)
    failed_before = request.session.testsfailed
    yield cluster
    cluster.remove(show_logs=request.session.testsfailed > failed_before)


@pytest.mark.seconds(800)
def test_ten_commands_lead_to_automatic_failover(cluster, ledger, release):
    admin, wit1, mx1, mx2 = cluster.boot(release, ["wit1"], ["mx1", "mx2"])
    anna, chen = ledger.client(ANNA), ledger.client(CHEN)
    for host in (mx1, mx2):
        cluster.start_mail(host, ANNA, CHEN, NEWCOMER)
    cluster.has_spare = release == 12
    home_of_chen = mx1 if cluster.has_spare else mx2
    for client, host in ((anna, mx1), (chen, home_of_chen)):
        id = eventually(lambda: host.accepts_mail(client))
        eventually(lambda: client.reads(at=host), equals=[id])
    postfix_before = mx1.sh("postconf -n").stdout

    commands = follow_the_page(cluster, meanwhile=lambda: mx1.accepts_mail(anna))
    print(f"{len(commands)} commands:", *commands, sep="\n  ")
    assert len(commands) <= COMMANDS_MAX
    eventually(lambda: "No accepted mail would be lost" in cluster.screen("status"))
    eventually(lambda: cluster.ask("explain")["pairs"][0]["stage"], equals="armed")
    eventually(lambda: (cluster.severity(), cluster.ask("status")["next"]), equals=("ok", None))
    print(cluster.ctl("status", code=None).stdout)
    mx2.accepts_mail(ledger.client(NEWCOMER))
    eventually(lambda: ledger.lost(mx1) + ledger.lost(mx2), equals=[])
    eventually(lambda: cluster.home_of(NEWCOMER), equals="beijing")
    eventually(lambda: mx2.sh(f"doveadm search -u {NEWCOMER} all").stdout)

    mx1.accepts_mail(anna)
    mx1.burn()
    cluster.desk = mx2
    eventually(lambda: ledger.lost(mx2), equals=[])
    print(cluster.ctl("status", code=None).stdout)
    mx2.accepts_mail(chen)
    mx1.come_back()
    failback, = blocks("after the fire")
    eventually(lambda: failback.text.strip() in cluster.screen("status"))
    eventually(lambda: mx2.types(failback.text))
    eventually(lambda: (cluster.home_of(ANNA), cluster.home_of(CHEN)),
               equals=("beijing", "beijing" if cluster.has_spare else "shanghai"))
    eventually(lambda: ledger.lost(mx1) + ledger.doubled(mx1), equals=[])

    leave, purge = blocks("remove")
    mx1.types(leave.text)
    eventually(lambda: all("mode observe" in cluster.screen(f"feed show {host.name}")
                           for host in (mx1, mx2)))
    console_and_doctor_run_in_their_sandboxes(mx1)
    the_units_tell_a_hang_from_a_mistake(cluster, wit1)
    a_dead_witness_pages_and_is_replaced(cluster, admin, wit1, mx1, mx2)
    a_purge_asks_before_it_deletes_data(mx2)
    a_rebuilt_mail_host_joins_with_one_command(cluster, admin, mx2)
    id = mx1.accepts_mail(anna)
    eventually(lambda: id in anna.reads(at=mx2))
    a_purge_without_a_person_does_what_was_said_before(purge, mx1, wit1)
    assert set(mx1.sh("postconf -n").stdout.splitlines()) - set(postfix_before.splitlines()) <= {
        "enable_long_queue_ids = yes"}
    id = mx1.accepts_mail(anna)
    eventually(lambda: id in anna.reads(at=mx1))


def answers_to_init(cluster):
    for name, site in (("mx1", "beijing"), ("mx2", "shanghai")):
        yield from [("Dovecot: $", f"{name}.example.org"), (r"reach it \[.*: $", ""),
                    ("later .*: $", site)]
    yield r"yes or no\): $", "no" if cluster.has_spare else "yes"
    yield "or address: $", "wit1.example.org"


def follow_the_page(cluster, meanwhile):
    """Returns the commands that count. `status` must name each step before it is typed."""
    commands = []
    for block in filter(cluster.applies, blocks("run", "step")):
        line = block.text.strip()
        for machine in (cluster.machines[name] for name in block.machines):
            if line == "clusterctl init":
                nothing_runs_yet(cluster)
            if line == "clusterctl status":
                cluster.desk = machine
            if block.kind == "step":
                eventually(lambda: line in cluster.screen("status"))
                print(cluster.ctl("status", code=None).stdout)
            screen = machine.types(line, *(answers_to_init(cluster) if "init" in line else ()),
                                   code=None if line == "clusterctl status" else 0)
            if not re.search(r"\b(apt-get|scp|tools/build-deb.sh)\b", line):
                commands += [f"{machine.name}# {each}" for each in line.splitlines()]
                print(commands[-1], screen, sep="\n")
                meanwhile()
    return commands


def nothing_runs_yet(cluster):
    node = cluster.machines["wit1"]
    node.sh("systemctl start mailquorumd")
    assert node.unit("mailquorumd")["ActiveState"] == "inactive"
    backports = [line.split()[0] for line in node.sh("dpkg-query -W").stdout.splitlines()
                 if "bpo" in line]
    assert [name.split(":")[0] for name in backports] == ["libraft0"] * (cluster.release == 12)


def console_and_doctor_run_in_their_sandboxes(host):
    def page(path, header=""):
        return host.sh("bash", input=rf"""exec 3<>/dev/tcp/127.0.0.1/7480
            printf 'GET {path} HTTP/1.0\r\n{header}\r\n' >&3; cat <&3""").stdout

    password = host.sh("sha256sum /etc/mailquorum/console.key").stdout.split()[0]
    login = base64.b64encode(f"li:{password}".encode()).decode()
    eventually(lambda: "\nmailquorum_up 1" in page("/metrics"))
    assert page("/v1/doctor").startswith("HTTP/1.0 401")
    eventually(lambda: "checks passed" in page("/v1/doctor", rf"Authorization: Basic {login}\r\n"))
    assert host.unit("mailquorum-doctor.timer")["ActiveState"] == "active"
    host.sh("! systemctl start mailquorum-doctor")  # nobody has accepted its findings
    eventually(lambda: "MQ-EVENT-DOCTOR" in host.sh("clusterctl events").stdout)
    for line in ("events", "doctor settings -v"):  # the socket leads to no other node
        assert "node of this machine" in host.sh(f"clusterctl {line}", code=None).stdout
    eventually(lambda: re.match("reporting to.*users", host.unit("mailfeed")["StatusText"]))


def the_units_tell_a_hang_from_a_mistake(cluster, node):
    unit = node.unit("mailquorumd")
    assert (unit["Type"], unit["User"], unit["WatchdogUSec"]) == ("notify", "mailquorum", "20s")
    assert re.search(r"running; \d+ of \d+ peers", unit["StatusText"])
    node.signal("mailquorumd", "STOP")
    eventually(lambda: int(node.unit("mailquorumd")["NRestarts"]) > 0)
    assert node.sh("find /var/lib/systemd/coredump /var/lib/mailquorum -name '*core*' -type f",
                   code=None).stdout == ""
    cluster.ctl("status --exit-when-healthy --timeout 2m")

    node.sh(r"""printf '[raft]\nhartbeat = 1s\n' >>/etc/mailquorum/mailquorumd.conf
        ! systemctl restart mailquorumd""")
    unit = node.unit("mailquorumd")
    assert (unit["ActiveState"], unit["ExecMainStatus"]) == ("failed", "78")


def a_dead_witness_pages_and_is_replaced(cluster, admin, witness, *nodes):
    """docs/members.md. The pager writes into /run/mailquorum, which the sandbox allows."""
    for node in nodes:
        node.sh(r"""printf '#!/bin/sh\necho $* >>/run/mailquorum/pages\n' >/usr/local/bin/page
            chmod 755 /usr/local/bin/page
            printf '[node]\nnotify_command = /usr/local/bin/page\n' \
                >>/etc/mailquorum/mailquorumd.conf
            systemctl restart mailquorumd""")
    witness.sh("systemctl disable --now mailquorumd; rm -r /var/lib/mailquorum /etc/mailquorum/*")
    nodes[1].sh("systemctl stop mailquorumd")
    eventually(lambda: nodes[0].sh("grep -E '^(orange|red)' /run/mailquorum/pages"))
    nodes[1].sh("systemctl start mailquorumd")
    admin.types("cp mail-prod/operator/* /etc/mailquorum/")
    eventually(lambda: admin.types("clusterctl member replace wit1 --ca mail-prod/ca"))
    admin.types("""scp wit1.join root@wit1.example.org: && rm wit1.join
        ssh root@wit1.example.org clusterctl join wit1.join
        clusterctl member watch; clusterctl status --exit-when-healthy --timeout 2m""")
    assert witness.sh("ls /root").stdout == ""


def a_purge_asks_before_it_deletes_data(host):
    screen = host.types(f"DEBIAN_FRONTEND=readline TERM=xterm {PURGE}", (r"\[yes/no\]", "yes"))
    assert "Delete this node's data in /var/" in screen
    assert set(host.sh(OUR_FILES).stdout.split()) <= KEPT_FOR_MAIL


def a_rebuilt_mail_host_joins_with_one_command(cluster, admin, host):
    host.types("apt-get install -y /var/tmp/{mailquorumd,clusterctl,mailfeed}_*.deb")
    eventually(lambda: admin.types(f"clusterctl member replace {host.name} --ca mail-prod/ca"))
    admin.types(f"scp {host.name}.join root@{host.node}:")
    host.types(f"clusterctl join {host.name}.join")
    admin.types("clusterctl member watch; clusterctl status --exit-when-healthy --timeout 2m")
    assert host.unit("mailquorum-console")["ActiveState"] == "active"


def a_purge_without_a_person_does_what_was_said_before(purge, host, witness):
    host.types(purge.text)  # DEBIAN_FRONTEND says that nobody can answer
    assert host.sh("ls /var/lib/mailquorum").stdout
    assert set(host.sh(OUR_FILES).stdout.split()) - KEPT_FOR_MAIL <= {
        "/var/lib/mailquorum", "/var/backups/mailquorum", "mailquorum"}

    witness.sh("debconf-set-selections", input="mailquorumd mailquorumd/purge-data boolean true\n")
    witness.sh("apt-get purge -y mailquorumd clusterctl")
    assert witness.sh(OUR_FILES).stdout == ""


@pytest.mark.full_only
@pytest.mark.seconds(700)
def test_five_nodes_come_from_a_topology_file(cluster):
    admin, *nodes = cluster.boot(13, ["bj1", "bj2", "sh1", "sh2", "wit1"], domain="")
    build, install, _, install_node, *_ = blocks("run")
    if cluster.applies(build):
        admin.types(build.text)
    admin.types("\n".join(line for line in install.text.splitlines() if "scp" not in line))
    admin.types("apt-get install -y lintian; lintian --fail-on error,warning build/deb/*.deb")
    for block in blocks("five"):
        admin.types(block.text)
    for node in nodes:
        admin.types(f"""scp build/deb/*.deb root@{node.name}:/var/tmp/
            scp mail-prod/{node.name}.join root@{node.name}:""")
        node.types(install_node.text)
        node.types(f"clusterctl join {node.name}.join")
    admin.types("clusterctl status --exit-when-healthy --timeout 2m; clusterctl verify")
