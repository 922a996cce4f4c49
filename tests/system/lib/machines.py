"""Three containers with systemd and our Debian packages: two mail hosts with a node, and a witness.

They have the Debian release of this machine, and are set up as docs/failover.md says. The test
needs the mark `container`. MQ_PACKAGES=DIR names packages that tools/build-deb.sh has built.
"""
import os
import platform
import shlex
import shutil
from pathlib import Path
from types import SimpleNamespace

from lib.cluster import Cluster
from lib.dovecot import PASSWORD, versions
from lib.lab import run
from lib.routing import issue
from lib.wait import eventually

TOP = Path(__file__).resolve().parents[3]
NODE_PORT, COPY_PORT = 7410, 7411
DOCKERFILE = """FROM mailquorum-base:{release}
ENV DEBIAN_FRONTEND=noninteractive
RUN apt-get update -qq && \\
    apt-get install -y --no-install-recommends systemd-sysv dbus dovecot-imapd dovecot-lmtpd {more}
RUN [ {release} != 12 ] || ( \\
    apt-get indextargets --format 'deb $(REPO_URI) $(CODENAME)-backports main' \\
        'Created-By: Packages' 'Codename: bookworm' >/etc/apt/sources.list.d/backports.list && \\
    apt-get update -qq && apt-get install -y libraft0/bookworm-backports)
COPY *.deb /srv/
RUN apt-get install -y --no-install-recommends /srv/*.deb && systemctl disable dovecot
"""
# The container sees only its own cgroups, in version 2 as Debian has them. So the guard's unit
# finds Dovecot, and nothing else. A process of the machine would be listed as 0.
OWN_CGROUPS = """umount -R /sys/fs/cgroup && mount -t cgroup2 cgroup2 /sys/fs/cgroup &&
    ! grep -qx 0 /sys/fs/cgroup/cgroup.procs"""
DOVECOT = {"2.3": """
disable_plaintext_auth = no
mail_location = maildir:~/Maildir
ssl_cert = </etc/dovecot/tls.crt
ssl_key = </etc/dovecot/tls.key
passdb {
  driver = passwd-file
  args = /etc/dovecot/users
}
userdb {
  driver = passwd-file
  args = /etc/dovecot/users
}""", "2.4": """
dovecot_config_version = 2.4.0
dovecot_storage_version = 2.4.0
auth_allow_cleartext = yes
mail_driver = maildir
mail_path = ~/Maildir
ssl_server_cert_file = /etc/dovecot/tls.crt
ssl_server_key_file = /etc/dovecot/tls.key
passdb passwd-file {
  passwd_file_path = /etc/dovecot/users
}
userdb passwd-file {
  passwd_file_path = /etc/dovecot/users
}"""}
BOTH_DOVECOTS = """
protocols = imap lmtp
listen = *
namespace inbox {
  inbox = yes
  separator = /
}
service anvil {
  unix_listener anvil-auth-penalty {
    mode = 0
  }
}
!include_try conf.d/zz-*.conf
"""


class Machine:
    """A mail host can stand for its site in the ledger."""

    imap_port = 143

    def __init__(self, network, name, node, host=None):
        self.network, self.name, self.node, self.host = network, name, node, host
        self.container = f"{network}-{node}"

    def boot(self, image, *options, on_this_network=False):
        network = ["host"] if on_this_network else [
            self.network, "--network-alias", self.node, "--network-alias", self.host or self.node]
        run("docker", "run", "-d", "--name", self.container, "--hostname", self.host or self.node,
            "--network", *network, "--cgroupns", "private", "-e", "container=docker",
            "--tmpfs", "/run:exec", "--tmpfs", "/run/lock", "--tmpfs", "/tmp:exec",
            "--cap-add", "SYS_ADMIN", "--cap-add", "SYS_PTRACE",
            "--security-opt", "seccomp=unconfined", "--security-opt", "apparmor=unconfined",
            *options, image, "sh", "-c", f"{OWN_CGROUPS} && exec /sbin/init")
        self._wait_for_systemd()

    def burn(self):
        run("docker", "kill", self.container)

    def remove(self):
        run("docker", "rm", "-f", self.container, code=None)

    def come_back(self):
        run("docker", "start", self.container)
        self._wait_for_systemd()

    def _wait_for_systemd(self):
        self.pid, _, self.address = run(
            "docker", "inspect", "-f", "{{.State.Pid}} {{range .NetworkSettings.Networks}}"
            "{{.IPAddress}}{{end}}", self.container).stdout.strip().partition(" ")
        self.dovecot = SimpleNamespace(address=self.address)
        eventually(lambda: self.sh("systemctl is-system-running", code=None).stdout.strip()
                   in ("running", "degraded"))

    def sh(self, script, code=0, input=""):
        __tracebackhide__ = True
        return run("docker", "exec", "-i", self.container, "sh", "-ec", script, code=code,
                   input=input)

    def put(self, source, target):
        run("docker", "cp", source, f"{self.container}:{target}")

    def signal(self, unit, name):
        self.sh(f"systemctl kill --kill-who main -s {name} {unit}")

    def cut(self, other, port, silently):
        """This machine no longer reaches that port. The other direction still works."""
        how = ["DROP"] if silently else ["REJECT", "--reject-with", "tcp-reset"]
        self._iptables("-A", "OUTPUT", "-p", "tcp", "-d", other.address, "--dport", port,
                       "-j", *how)

    def heal(self):
        self._iptables("-F", "OUTPUT")

    def _iptables(self, *words):
        run("nsenter", "-t", self.pid, "-n", "iptables", *words)


class Machines(Cluster):
    """clusterctl runs on the witness."""

    def __init__(self, lab, tag, run_long):
        super().__init__(lab)
        self.image, self.network, self._run_long = f"mailquorum-lab:{tag}", f"mq{tag}", run_long
        self.beijing = Machine(self.network, "beijing", "bj1", "mx1")
        self.shanghai = Machine(self.network, "shanghai", "sh1", "mx2")
        self.witness = Machine(self.network, "shenzhen", "wit1")
        self.hosts = [self.beijing, self.shanghai]
        self.all = [*self.hosts, self.witness]

    def start(self, *users, packages=""):
        """Returns when the pair is armed in the mode `auto`. packages: more of them."""
        self._build_image(packages)
        run("docker", "network", "create", "--internal", self.network)
        files = self.lab.dir / "mail-prod"
        run(self.lab.build / "bin/clusterctl", "init", "--from",
            TOP / "packaging/examples/three.ini", "--out", files)
        for machine in self.all:
            machine.boot(self.image)
            machine.put(f"{files}/{machine.node}/.", "/etc/mailquorum")
            machine.sh("chown mailquorum: /etc/mailquorum/*.key\n"
                       "systemctl enable --now mailquorumd")
        self.witness.put(f"{files}/operator/.", "/etc/mailquorum")
        self.change("config set users.shard '*@beijing.test=mail-beijing "
                    "*@shanghai.test=mail-shanghai'", confirm="users.shard")
        issue(self.lab.dir / "mail-ca")
        for machine in self.hosts:
            self._start_mail(machine, files, users)
        self.change("copy pair", confirm="beijing")
        for mode in ("manual", "auto"):
            self.change(f"config set failover.mode {mode}", confirm="failover.mode")
        self.wait_until_armed()

    def _build_image(self, more):
        release = platform.freedesktop_os_release()["VERSION_ID"]
        context = self.lab.dir / "image"
        if "MQ_PACKAGES" in os.environ:
            shutil.copytree(os.environ["MQ_PACKAGES"], context)
        else:
            self._run_long("tools/install-deps.sh", "package")
            self._run_long("tools/build-deb.sh", context)
        for file in context.glob("*-dbgsym_*"):
            file.unlink()
        (context / "Dockerfile").write_text(DOCKERFILE.format(release=release, more=more))
        self._run_long("docker/base-image.sh", release)
        self._run_long("docker", "build", "-q", "-t", self.image, context)

    def _start_mail(self, machine, files, users):
        tls = self.lab.dir / "tls"
        issue(tls, machine.host, by=self.lab.dir / "mail-ca")
        for file in (f"{tls}.crt", f"{tls}.key", self.lab.dir / "mail-ca.crt"):
            machine.put(file, "/etc/dovecot/")
        machine.sh("cat >/etc/dovecot/dovecot.conf", input=DOVECOT[versions()[0]] + BOTH_DOVECOTS)
        machine.sh("cat >/etc/dovecot/users", input="".join(
            f"{user}:{{PLAIN}}{PASSWORD}:5000:5000::/srv/vmail/{user}\n" for user in users))
        machine.put(f"{files}/mail-{machine.host}/.", "/etc/mailquorum")
        hosts = " ".join(f"{each.name}={each.host}@{each.address}" for each in self.hosts)
        machine.sh("cat >>/etc/mailquorum/mailfeed.conf",
                   input=f"[routing]\nhosts = {hosts}\nca = /etc/dovecot/mail-ca.crt\n")
        machine.sh(f"""install -d -o 5000 /srv/vmail; chown mailfeed: /etc/mailquorum/host.key
            ! command -v postconf || postconf mailbox_transport=lmtp:inet:{machine.address}:24
            systemctl enable --now dovecot; mailfeed configure --yes
            systemctl enable --now mailfeed""")

    def ctl(self, line, code=0):
        __tracebackhide__ = True
        return self.witness.sh(shlex.join(["clusterctl", *shlex.split(line)]), code=code)

    def wait_until_armed(self):
        eventually(lambda: self.ask("explain")["pairs"][0]["stage"], equals="armed", seconds=120)
        for machine in self.hosts:
            eventually(lambda: machine.sh("test -e /var/lib/mailguard/armed"))

    def remove(self, show_logs):
        if show_logs:
            print(self.ctl("status -v", code=None).stdout)
        for machine in self.all:
            if show_logs:
                print(machine.sh("journalctl -q -o short-precise -u mailfeed -u mailguard -u "
                                 "dovecot | grep -vE 'feed.status|(imap|lmtp)[-(]' | tail -n 60",
                                 code=None).stdout)
            machine.remove()
        run("docker", "network", "rm", self.network, code=None)
