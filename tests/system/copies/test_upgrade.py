"""docs/from-replicator.md, word by word from the replicator to Dovecot 2.4: no mail is lost.

The mail hosts mx1 and mx2 are namespaces of this machine. Each has its own processes, /etc/dovecot,
mail and mailfeed. `ssh` and `systemctl` are scripts that lead there. A user gets mail all the time.
The upgrade to Debian 13 replaces only the programs of Dovecot.
"""
import itertools
import os
import re
import shutil
import threading
from pathlib import Path

import pytest

from lib import debian13
from lib.cluster import THREE_NODES
from lib.dovecot import OWNER
from lib.lab import Process, run
from lib.wait import eventually

ANNA = "anna@example.org"
GUIDE = Path(__file__).resolve().parents[3] / "docs/from-replicator.md"
ADDRESSES = {"mx1": "127.0.0.11", "mx2": "127.0.0.12"}
PLACES = ("etc/dovecot", "etc/mailquorum", "run/dovecot", "srv", "var/lib/dovecot", "var/log")
LOCAL_CONF = "log_path = /var/log/dovecot\nlisten = {}\nssl = no\nfirst_valid_uid = 1\n"
SITE_CONF = """
mail_location = maildir:~/Maildir
passdb {
  driver = passwd-file
  args = /etc/dovecot/users
}
userdb {
  driver = passwd-file
  args = /etc/dovecot/users
}
namespace inbox {
  separator = /
}
mail_plugins = $mail_plugins notify replication
service replicator {
  process_min_avail = 1
  unix_listener replicator-doveadm {
    mode = 0600
    user = nobody
  }
}
service aggregator {
  fifo_listener replication-notify-fifo {
    user = nobody
  }
  unix_listener replication-notify {
    user = nobody
  }
}
service doveadm {
  inet_listener {
    port = 12345
  }
}
doveadm_port = 12345
doveadm_password = secret
plugin {
  mail_replica = tcp:%s
}
"""
SCRIPTS = {
    "clusterctl": '{build}/bin/clusterctl --config {lab}/cluster/operator/clusterctl.conf "$@"',
    "mailfeed": 'exec {build}/bin/mailfeed "$@"',
    "ssh": """ns=/proc/$(cat {lab}/${{1#root@}}/pid)/ns; shift
exec nsenter --mount=$ns/mnt --uts=$ns/uts --pid=$ns/pid_for_children bash -c "$*"
""",
    "systemctl": """file=/run/dovecot/master.pid
[ $2 = dovecot ] || file=/etc/mailquorum/pid
if [ $1 != start ]; then
    pid=$(cat $file) && kill $pid || exit 1
    while kill -0 $pid 2>/dev/null; do sleep 0.1; done
fi
[ $1 != stop ] || exit 0
[ $2 != dovecot ] || exec dovecot >>/var/log/dovecot 2>&1
{build}/bin/mailfeed /etc/mailquorum/mailfeed.conf >>/var/log/mailfeed 2>&1 </dev/null &
echo $! >$file
""",
}


class Host(Process):
    """This process holds the namespaces. Its end ends all processes of the host."""

    def __init__(self, lab, name):
        super().__init__(lab, name)
        self.dir = lab.dir / name

    def boot(self, partner):
        """The host has Debian's configuration, with what its administrator has added."""
        for place in PLACES:
            (self.dir / place).mkdir(parents=True)
        (self.dir / "srv").chmod(0o777)
        for log in ("dovecot", "mailfeed"):  # the lab shows them after a failure
            Process(self.lab, f"{self.name}-{log}").log_file = self.dir / "var/log" / log
        etc = shutil.copytree("/etc/dovecot", self.dir / "etc/dovecot", symlinks=True,
                              dirs_exist_ok=True)
        (etc / "local.conf").write_text(LOCAL_CONF.format(ADDRESSES[self.name]))
        (etc / "conf.d/99-site.conf").write_text(SITE_CONF % partner)
        (etc / "conf.d/auth-system.conf.ext").write_text("")  # no users of the system
        (etc / "users").write_text("".join(
            f"{user}@example.org:{{PLAIN}}secret:{OWNER.pw_uid}:{OWNER.pw_gid}::/srv/{user}\n"
            for user in ("anna", "bo")))
        (self.dir / "hosts").write_text(Path("/etc/hosts").read_text() + "".join(
            f"{address} {name}\n" for name, address in ADDRESSES.items()))
        mounts = "".join(f"mount --mkdir --bind {self.dir}/{place} /{place}; " for place in PLACES)
        self.spawn("unshare", "--uts", "--pid", "--mount-proc", "--kill-child", "sh", "-ec",
                   f"{mounts} mount --bind {self.dir}/hosts /etc/hosts; hostname {self.name}; "
                   "echo up; sleep infinity & wait")
        eventually(lambda: "up\n" in self.log())
        (self.dir / "pid").write_text(str(self.pid))
        self.ssh("systemctl start dovecot")

    def start_feed(self, cluster):
        etc = shutil.copytree(cluster.dir / f"mail-{self.name}", self.dir / "etc/mailquorum",
                              dirs_exist_ok=True)
        # Unlike real machines, both hosts have one network, and no user mailfeed.
        with (etc / "mailfeed.conf").open("a") as config:
            config.write("[feed]\nuser = daemon\n[postfix]\nenabled = no\n"
                         "[dovecot]\nsweep_interval = 2s\n"
                         f"hints = {ADDRESSES[self.name]}:7412\n"
                         "[feed]\nstate_directory = /srv/mailfeed\n"
                         f"[copy]\nlisten = {ADDRESSES[self.name]}:7411\n"
                         "kept_directory = /srv/kept\n")
        self.ssh("systemctl start mailfeed")

    def ssh(self, command, **more):
        return run("ssh", f"root@{self.name}", command, **more)

    def mail(self):
        """Returns what a client must find again, or else it downloads the mail again."""
        uidvalidity = self.ssh(f"doveadm mailbox status -u {ANNA} uidvalidity INBOX").stdout
        rows = self.ssh(f"doveadm -f tab fetch -u {ANNA} 'uid hdr.subject' mailbox INBOX").stdout
        return [(uidvalidity, *row.split("\t")) for row in rows.splitlines()[1:]]


class Sender(threading.Thread):
    """Delivers two messages a second, and notes those that were accepted."""

    def __init__(self, host):
        super().__init__()
        self.host, self.accepted, self._enough = host, [], threading.Event()

    def run(self):
        for subject in (f"message {n}" for n in itertools.count()):
            if self.host.ssh(f"doveadm save -u {ANNA} -m INBOX", code=None,
                             input=f"Subject: {subject}\n\nbody\n").returncode == 0:
                self.accepted.append(subject)
            if self._enough.wait(0.5):
                return

    def stop(self):
        self._enough.set()
        self.join()


def follow_guide(number, host=""):
    """Runs the marked commands of one section, and returns what they print."""
    section, = re.findall(rf"^## {number}\. .*?(?=^## |\Z)", GUIDE.read_text(), re.M | re.S)
    commands = "".join(re.findall(r"<!-- run.*?\n```sh\n(.*?)^```", section, re.M | re.S))
    assert commands
    done = run("bash", "-ec", f"host={host}\n{commands}")
    print(f"section {number}:\n{done.stdout}{done.stderr}")
    return done.stdout + done.stderr


@pytest.fixture
def hosts(lab, monkeypatch):
    (lab.dir / "bin").mkdir()
    for name, text in SCRIPTS.items():
        script = lab.dir / "bin" / name
        script.write_text("#!/bin/sh\n" + text.format(lab=lab.dir, build=lab.build))
        script.chmod(0o755)
    monkeypatch.setenv("PATH", str(lab.dir / "bin"), prepend=os.pathsep)
    return Host(lab, "mx1"), Host(lab, "mx2")


@pytest.mark.root
@pytest.mark.dovecot23
@pytest.mark.seconds(90)
def test_the_guide_leads_from_the_replicator_to_dovecot_2_4(hosts, cluster, lab, request):
    mx1, mx2 = hosts
    with lab.machine_network():
        new = debian13.programs()
    mx1.boot(partner="mx2")
    mx2.boot(partner="mx1")
    cluster.create(THREE_NODES, more="[host mx1]\nsite = beijing\n[host mx2]\nsite = shanghai\n")
    cluster.start_nodes()
    sender = Sender(mx1)
    sender.start()
    request.addfinalizer(sender.stop)
    eventually(lambda: sender.accepted)

    follow_guide(1)
    for host in hosts:
        host.start_feed(cluster)
    eventually(lambda: "remove doveadm_port" in cluster.screen("doctor stores"))
    assert "remove doveadm_port" in follow_guide(2)
    for number in (3, 4, 5):
        follow_guide(number)
    eventually(lambda: cluster.ctl("doctor stores"))  # the doveadm port is closed, too
    # The stores count as reported, although bo has no mail.
    eventually(lambda: re.search(r"the record is \d", cluster.details()))

    before = mx1.mail()
    for host in (mx2, mx1):
        follow_guide(6, host.name)
        host.ssh(f"mount --bind {new}/dovecot /usr/sbin/dovecot && "
                 f"mount --bind {new}/doveadm /usr/bin/doveadm")
        follow_guide(7, host.name)
        assert host.ssh("dovecot --version").stdout.startswith("2.4")
    assert set(before) <= set(mx1.mail())

    sender.stop()
    eventually(mx2.mail, equals=mx1.mail())
    assert sorted(subject for _, _, subject in mx2.mail()) == sorted(sender.accepted)
