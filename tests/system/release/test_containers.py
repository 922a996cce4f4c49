"""Copy, failover and failback with Dovecot and Postfix in containers, as docs/containers.md says.

It needs Docker. Each mail host is a container with systemd and a Docker of its own, so the test can
reboot it, and its guard sees no other cgroups. All files and commands come from that page.
MQ_PACKAGES=DIR names packages that were built for Debian 12.
"""
import contextlib
import json
import os
import re
import shutil
import socket
import threading
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import pytest

from lib.dovecot import PASSWORD
from lib.lab import run
from lib.machines import BOTH_DOVECOTS, DOVECOT, TOP
from lib.quickstart import Quickstart, Server, blocks
from lib.routing import issue
from lib.wait import eventually

pytestmark = pytest.mark.container
ANNA, CHEN = "anna@example.org", "chen@example.org"
BLOCK = re.compile(r"<!-- (\w+): (.+?) -->\n```\w*\n(.*?)```", re.DOTALL)
SERVERS = "mail_dovecot_1 mail_postfix_1"
INSTALL = ("ENV DEBIAN_FRONTEND=noninteractive\n"
           "RUN apt-get update -qq && apt-get install -y --no-install-recommends")
# The mail images have nothing of ours. The inner Docker may write only the sysctls of its network.
IMAGES = {
    "dovecot": f"""RUN groupadd -g 401 dovecot && useradd -r -u 401 -g dovecot dovecot
        {INSTALL} dovecot-imapd dovecot-lmtpd && install -d -o 5000 /srv/vmail
        CMD ["dovecot", "-F"]""",
    "postfix": f"""{INSTALL} postfix && postconf -F '*/*/chroot = n' && \\
            postconf maillog_file=/dev/stdout myhostname=mx.example.org mydestination= \\
            virtual_mailbox_domains=example.org virtual_transport=lmtp:inet:dovecot:24 \\
            smtpd_peername_lookup=no inet_protocols=ipv4 alias_maps= queue_run_delay=2s \\
            minimal_backoff_time=2s maximal_backoff_time=4s && postconf -F qmgr/unix/wakeup=5
        CMD ["postfix", "start-fg"]""",
    "docker-host": f"""{INSTALL} systemd-sysv dbus docker.io docker-compose iptables
        RUN mkdir /etc/systemd/system/docker.service.d && printf '%s\\n' [Service] \\
            'ExecStartPre=mount --bind /proc/sys/net /proc/sys/net' \\
            'ExecStartPre=mount -o remount,bind,rw /proc/sys/net' \\
            >/etc/systemd/system/docker.service.d/net.conf"""}
LMTP_AND_LOG = """log_path = /dev/stderr
service lmtp {
  inet_listener lmtp {
    port = 24
  }
}
"""


def page(kind):
    """Returns (place, text) of the blocks of this kind."""
    return [(place, text) for found, place, text
            in BLOCK.findall((TOP / "docs/containers.md").read_text()) if found == kind]


def at_once(step, machines):
    with ThreadPoolExecutor() as pool:
        list(pool.map(step, machines))


class DockerHost(Server):
    directory = "/srv/mail"

    def write(self, path, text):
        self.sh(f"mkdir -p $(dirname {path}); cat >{path}", input=text)

    def adds_the_files(self):
        for path, text in page("file"):
            self.write(path, text)

    def follows(self, kind):
        for machines, text in page(kind):
            if self.name in machines.split():
                self.types(text)

    def running(self):
        return self.sh("docker inspect -f '{{.State.Status}}' " + SERVERS).stdout.count("running")

    def last_starts(self):
        return self.sh("docker inspect -f '{{.State.StartedAt}}' " + SERVERS).stdout

    def greets(self, port):
        with contextlib.suppress(OSError), socket.create_connection((self.address, port), 1) as s:
            return s.recv(1) != b""
        return False

    def has_on_disk(self, client):
        """A login would be passed on to the user's home, so it cannot show the copy."""
        text = self.sh(f"docker exec mail_dovecot_1 doveadm fetch -u {client.user} "
                       "hdr.message-id all").stdout
        return set(re.findall(r"<(.+)>", text))

    def queue(self):
        return self.sh("docker exec mail_postfix_1 postqueue -j").stdout

    def shuts_out(self, other):
        """The rules come before Docker's, and so also hold for the containers."""
        self._iptables("-t", "mangle", "-A", "PREROUTING", "-s", other.address, "-j", "DROP")
        self._iptables("-t", "mangle", "-A", "POSTROUTING", "-d", other.address, "-j", "DROP")

    def heal(self):
        self._iptables("-t", "mangle", "-F")


class Stacks(Quickstart):
    def __init__(self, lab, tag, run_long):
        super().__init__(lab, tag, run_long)
        self.image = f"mailquorum-lab:{tag}"
        self.machines = {name: DockerHost(self.network, name, f"{name}.example.org")
                         for name in ("wit1", "mx1", "mx2")}

    def build_images(self):
        """Those without our packages stay for the next run."""
        self._run_long("docker/base-image.sh", 12)
        for name, text in IMAGES.items():
            self._build(f"mailquorum-{name}:12", name, f"FROM mailquorum-base:12\n{text}")
        packages = self.lab.dir / "packages"
        if "MQ_PACKAGES" in os.environ:
            shutil.copytree(os.environ["MQ_PACKAGES"], packages, dirs_exist_ok=True)
        else:
            self._run_long("docker", "run", "--rm", "-v", f"{TOP}:/src:ro", "-v",
                           f"{packages}:/out", "-w", "/src", "mailquorum-base:12", "sh", "-ec",
                           "tools/install-deps.sh package; tools/build-deb.sh /out")
        step_1 = "".join(block.text for block in blocks("run")
                         if "mx1" in block.machines and "apt-get" in block.text)
        self._build(self.image, "packages", "FROM mailquorum-docker-host:12\nCOPY *.deb /var/tmp/\n"
                    f"RUN {json.dumps(['bash', '-ec', step_1 + 'mkdir /srv/mail'])}")

    def _build(self, image, directory, dockerfile):
        context = self.lab.dir / directory
        context.mkdir(exist_ok=True)
        (context / "Dockerfile").write_text(dockerfile + "\n")
        self._run_long("docker", "build", "-q", "-t", image, context)

    def boot(self):
        run("docker", "network", "create", self.network)
        at_once(lambda machine: machine.boot(self.image, "--cap-add", "NET_ADMIN", "-v",
                                             "/var/lib/docker"), self.machines.values())

    def start_stacks(self, *hosts):
        issue(self.lab.dir / "mail-ca")
        at_once(self._start_stack, hosts)

    def _start_stack(self, host):
        self._run_long("bash", "-o", "pipefail", "-c", "docker save mailquorum-dovecot:12 "
                       f"mailquorum-postfix:12 | docker exec -i {host.container} docker load -q")
        ca, tls = self.lab.dir / "mail-ca", self.lab.dir / host.name
        issue(tls, host.node, by=ca)
        for path, text in {
                **dict(page("stack")),
                "dovecot/dovecot.conf": DOVECOT["2.3"] + "\n" + LMTP_AND_LOG + BOTH_DOVECOTS,
                "dovecot/users": "".join(f"{user}:{{PLAIN}}{PASSWORD}:5000:5000::/srv/vmail/{user}"
                                         "\n" for user in (ANNA, CHEN)),
                "dovecot/ca.crt": ca.with_suffix(".crt").read_text(),
                "dovecot/tls.crt": tls.with_suffix(".crt").read_text(),
                "dovecot/tls.key": tls.with_suffix(".key").read_text()}.items():
            host.write(os.path.join(host.directory, path), text)
        host.types("""docker tag mailquorum-postfix:12 example/postfix
            printf 'FROM mailquorum-dovecot:12\\nCOPY ca.crt /etc/ssl/certs/ca-certificates.crt' |
                docker build -q -t example/dovecot -f - dovecot
            docker-compose up -d""")

    def init(self, witness, *hosts):
        witness.types("""clusterctl init --witness wit1.example.org --spare \\
                --host beijing=mx1.example.org --host shanghai=mx2.example.org
            clusterctl join mail-prod/wit1.join""")
        for host in hosts:
            file = self.lab.dir / f"{host.name}.join"
            run("docker", "cp", f"{witness.container}:/srv/mail/mail-prod/{file.name}", file)
            host.put(file, host.directory)

    def is_armed(self):
        return self.ask("explain")["pairs"][0]["stage"] == "armed"

    def remove(self, show_logs):
        for machine in self.machines.values():
            if show_logs and machine.name != "wit1":
                print(machine.node, machine.sh("""set +e; cd /srv/mail; clusterctl status -v
                    docker ps -a; journalctl -q -n 20 -u mailguard -u mailfeed -u docker
                    docker-compose logs --no-color --tail 40""", code=None).stdout)
            run("docker", "rm", "-f", "-v", machine.container, code=None)
        run("docker", "network", "rm", self.network, code=None)


@pytest.fixture
def cluster(request, lab, image_tag, run):
    cluster = Stacks(lab, image_tag, run)
    failed_before = request.session.testsfailed
    yield cluster
    cluster.remove(show_logs=request.session.testsfailed > failed_before)


@contextlib.contextmanager
def nobody_is_greeted(host):
    """Clients try IMAP and SMTP all the time, because a wrong start may last only a moment."""
    seen = SimpleNamespace(greetings=[], over=threading.Event())

    def knock():
        while not seen.over.wait(0.02):
            seen.greetings += [port for port in (143, 25) if host.greets(port)]

    thread = threading.Thread(target=knock)
    thread.start()
    try:
        yield
    finally:
        seen.over.set()
        thread.join()
    assert seen.greetings == []


@pytest.mark.seconds(600)
def test_the_fence_holds_the_containers_and_no_mail_is_lost(cluster, ledger):
    wit1, mx1, mx2 = cluster.machines.values()
    anna, chen = ledger.client(ANNA), ledger.client(CHEN)
    cluster.build_images()
    cluster.boot()
    cluster.start_stacks(mx1, mx2)
    eventually(lambda: mx1.accepts_mail(anna))
    eventually(lambda: ledger.lost(mx1), equals=[])

    at_once(DockerHost.adds_the_files, (mx1, mx2))
    at_once(lambda host: host.follows("run"), (mx1, mx2))
    cluster.init(wit1, mx1, mx2)
    mx1.follows("join")
    mx2.follows("join")
    cluster.desk = mx1
    at_once(lambda host: host.follows("nat"), (mx1, mx2))
    for line in dict(page("step"))["mx1"].splitlines():
        eventually(lambda: line in cluster.screen("status"))
        eventually(lambda: mx1.types(line))
    mx1.follows("shadows")
    mx2.follows("shadows")
    eventually(lambda: "No accepted mail would be lost" in cluster.screen("status"))
    assert mx1.greets(143) and not mx1.greets(24)

    eventually(lambda: mx2.accepts_mail(chen))
    anna.appends(at=mx2)
    eventually(lambda: ledger.lost(mx2), equals=[])
    eventually(lambda: (mx2.has_on_disk(anna), mx2.has_on_disk(chen)),
               equals=(anna.accepted, chen.accepted))
    eventually(lambda: mx1.sh("docker logs mail_feed_1 2>&1 | grep ' hints=[1-9]'"))

    mx1.sh("docker exec mail_postfix_1 sh -c 'postconf defer_transports=lmtp; postfix reload'")
    queued = eventually(lambda: mx1.accepts_mail(anna))
    eventually(lambda: "deferred" in mx1.queue())
    eventually(lambda: cluster.is_armed() and cluster.severity() in ("ok", "blue"))
    starts = mx1.last_starts()
    for machine in (wit1, mx2):
        machine.shuts_out(mx1)
    cluster.desk = mx2
    eventually(mx1.running, equals=0)
    with nobody_is_greeted(mx1):
        eventually(lambda: queued in anna.reads(at=mx2))
        mx2.accepts_mail(anna)
        mx1.sh("sed -i /^defer_transports/d /var/lib/docker/volumes/*conf/_data/main.cf")
        nothing_starts_the_containers(mx1)
        eventually(lambda: ledger.lost(mx2), equals=[])
        assert (mx1.running(), mx1.last_starts()) == (0, starts)

    for machine in (wit1, mx2):
        machine.heal()
    eventually(mx1.running, equals=2)
    eventually(lambda: "clusterctl failback beijing" in cluster.screen("status"))
    eventually(lambda: mx2.follows("failback"), equals=None)
    eventually(lambda: (cluster.home_of(ANNA), cluster.home_of(CHEN)), equals=("beijing",) * 2)
    eventually(lambda: mx1.accepts_mail(anna))
    eventually(lambda: mx1.queue() + mx2.queue(), equals="")
    for host in (mx1, mx2):
        eventually(lambda: host.has_on_disk(anna), equals=anna.accepted)

    postfix_waits_for_the_feed(mx1)
    mx1.sh("systemctl stop mailfeed; systemctl restart docker")  # as in an orderly reboot
    eventually(lambda: mx1.accepts_mail(anna))
    assert "not known whether" not in mx1.sh("docker logs mail_postfix_1").stdout
    eventually(lambda: ledger.lost(mx1), equals=[])
    assert ledger.doubled(mx1) == ledger.reused_numbers() == []


def nothing_starts_the_containers(host):
    host.sh(f"cd /srv/mail; ! docker-compose up -d && ! docker restart {SERVERS}")
    host.sh("systemctl restart docker")
    eventually(lambda: host.sh("docker exec mail_feed_1 true"))
    host.burn()
    host.come_back()
    eventually(lambda: host.sh("docker exec mail_feed_1 true"))


def postfix_waits_for_the_feed(host):
    host.sh("systemctl stop mailfeed; docker stop mail_postfix_1")
    host.sh("timeout 5 docker start mail_postfix_1", code=124)
    assert not host.greets(25)
    host.sh("systemctl start mailfeed")
    eventually(lambda: host.greets(25))
