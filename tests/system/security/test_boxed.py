"""mailfeed works from a systemd sandbox that stops attacks. Needs Docker.

It follows a real Dovecot and a Postfix as a user without rights. A program in the sandbox of its
units can write no crontab, and read no key, no backup and no memory of another process.
Without the sandbox it can. At the small size the seed draws Debian 12 or 13.
"""
import re
from pathlib import Path

import pytest

from lib.cluster import THREE_NODES
from lib.containers import debian_releases
from lib.lab import run
from lib.machines import DOVECOT, TOP, Machine
from lib.wait import eventually

pytestmark = [pytest.mark.container, pytest.mark.sanitized()]
pytest_generate_tests = debian_releases
ANNA = "anna@example.org"
ATTACK = Path(__file__).with_name("attack.pl")
DOCKERFILE = """FROM mailquorum-base:{release}
RUN apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y \\
    --no-install-recommends systemd-sysv dbus dovecot-imapd postfix libssl3{t64} libuv1{t64} \\
    liblmdb0 libjansson4 libinih1 libprotobuf-c1 libxxhash0 liblz4-1 && \\
    systemctl disable dovecot postfix
"""
# The container has the network of this machine, so Dovecot and Postfix open no port.
MORE_DOVECOT = """
ssl = no
protocols =
namespace inbox {
  inbox = yes
  separator = /
}
"""
NOT_OF_THE_SANDBOX = r"(ExecStart|Type|Watchdog|Restart|Standard|Requires|PartOf|Condition)\w*="


@pytest.fixture
def host(lab, release, run, image_tag):
    (lab.dir / "image").mkdir()
    (lab.dir / "image/Dockerfile").write_text(
        DOCKERFILE.format(release=release, t64="t64" * (release > 12)))
    run("docker/base-image.sh", release)
    run("docker", "build", "-q", "-t", f"mailquorum-boxed:{release}", lab.dir / "image")
    host = Machine(f"mq{image_tag}", "beijing", "mx1")
    lab.cleanups.append(host.remove)
    host.boot(f"mailquorum-boxed:{release}", on_this_network=True)
    return host


def test_systemd_gives_each_unit_a_good_score(build):
    units = list(build.release.glob("packaging/*.service"))
    assert units
    for unit in units:
        said = run("systemd-analyze", "security", "--offline=true", "--no-pager", unit).stdout
        assert float(re.search(r"exposure level for .*: ([\d.]+)", said)[1]) <= 2.0, unit.name


def test_the_unit_of_the_helper_hides_each_secret_that_join_installs(build):
    unit = (build.release / "packaging/mailfeed-helper@.service").read_text()
    hidden = " ".join(re.findall(r"(?m)^InaccessiblePaths=(.*)", unit)).split()
    secrets = re.findall(r'"([\w.]+)", \w+, SECRET', (TOP / "ctl/setup/join.c").read_text())
    assert "log.key" in secrets and set(secrets) <= {Path(each).name for each in hidden}
    assert "-/var/backups/mailquorum" in hidden


@pytest.mark.seconds(200)
def test_the_sandbox_lets_the_feed_work_and_stops_attacks(cluster, host, release):
    def messages():
        boxes = cluster.ask(f"mailbox list {ANNA}")["mailboxes"]
        return [int(box["messages"]) for box in boxes if box["name"] == "INBOX"]

    cluster.start(THREE_NODES)
    start_mail(host, release)
    etc = start_feed(cluster, host)
    eventually(messages, equals=[1])
    save_mail(host)
    eventually(messages, equals=[2])
    eventually(lambda: [(each["host"], int(each["open"]))
                        for each in cluster.ask("queue list")["queues"]], equals=[("mx1", 1)])
    assert host.sh("stat -c %U /proc/$(systemctl show mailfeed -p MainPID --value)"
                   ).stdout == "mailfeed\n"

    host.put(ATTACK, "/usr/local/bin/attack")
    knows_passwords = host.sh(f"doveadm user {ANNA} >/dev/null; grep -lsx auth /proc/[0-9]*/comm "
                              "| cut -d/ -f3").stdout.split()[0]
    secrets = f"{etc}/log.key {etc}/console.key {etc}/web.password /var/backups/mailquorum/backup"
    host.sh(f"umask 077; mkdir -p /var/backups/mailquorum; echo secret | tee {secrets}")
    attack = f"/usr/local/bin/attack {knows_passwords} {etc}/node.key {secrets}"
    assert len(host.sh(attack).stdout.splitlines()) == 8
    assert in_sandbox(host, "mailfeed.service", attack) == "runs as mailfeed\n"
    assert in_sandbox(host, "mailfeed-helper@.service", attack) == "runs as root\n"

    # Workers speak to Dovecot's socket, and make one for it. A second Dovecot has the copies.
    home, copy = "/etc/dovecot/dovecot.conf", "/etc/dovecot/copy.conf"
    host.put(cluster.lab.build / "dsync_join", "/usr/local/bin/")
    host.sh(f"""sed 's,/srv/vmail/,&copy-,' /etc/dovecot/users >/etc/dovecot/users-copy
        sed 's,/etc/dovecot/users,&-copy,' {home} >{copy}; echo base_dir = /run/copy >>{copy}
        dovecot -c {copy}""")
    said = in_sandbox(host, "mailfeed-helper@.service",
                      f"/usr/local/bin/dsync_join {home} {copy} {ANNA} 2")
    assert host.sh(f"doveadm -c {copy} mailbox status -u {ANNA} messages INBOX"
                   ).stdout == "INBOX messages=2\n", said


def start_mail(host, release):
    """Postfix delivers nothing, so one message waits in its queue."""
    config = re.sub(r"ssl_.*\n", "", DOVECOT["2.3" if release == 12 else "2.4"])
    host.sh("cat >/etc/dovecot/dovecot.conf", input=config + MORE_DOVECOT)
    host.sh(rf"""echo '{ANNA}:{{PLAIN}}secret:5000:5000::/srv/vmail/anna' >/etc/dovecot/users
        install -d -o 5000 /srv/vmail; install -d -m 1730 /var/spool/cron/crontabs
        postconf 'relayhost=[127.0.0.1]:1' mydestination= inet_interfaces=loopback-only
        postconf -MX smtp/inet; systemctl restart dovecot postfix
        printf 'Subject: waits\n\nx\n' | sendmail -f {ANNA} bo@far.example""")
    save_mail(host)


def save_mail(host):
    host.sh(f"doveadm save -u {ANNA} -m INBOX", input="Subject: new\n\nx\n")


def start_feed(cluster, host):
    """Installs the build, with a node's key beside that of the feed. Returns their directory."""
    build, tree = cluster.lab.build, cluster.lab.dir / "tree"
    run("env", f"DESTDIR={tree}", "cmake", "--install", build)
    etc = re.search(r"ConditionPathExists=(.*)/mailfeed.conf",
                    (build / "packaging/mailfeed.service").read_text())[1]
    run(build / "bin/clusterctl", "cert", "issue", "host", "mx1", "--site", "beijing", "--store",
        "beijing", "--ca", cluster.dir / "ca", "--out", cluster.dir / "hosts")
    host.put(f"{tree}/.", "/")
    host.sh(f"systemd-sysusers; mkdir -p {etc}")
    for file in ("hosts/mx1.crt", "hosts/mx1.key", "bj1/ca.crt", "bj1/node.key"):
        host.put(cluster.dir / file, etc)
    config = (cluster.dir / "mail-beijing/mailfeed.conf").read_text()
    config = config.replace(f"{cluster.dir}/mail-beijing", etc).replace("/host.", "/mx1.")
    host.sh(f"cat >{etc}/mailfeed.conf",
            input=f"{config}[dovecot]\nsweep_interval = 1s\n[postfix]\ninterval = 1s\n")
    host.sh(f"""chown mailfeed: {etc}/mx1.key; chown mailquorum: {etc}/node.key
        systemctl daemon-reload; systemctl start mailfeed""")
    return etc


def in_sandbox(host, unit, command):
    """Returns what the command prints when it runs in place of the program of this unit."""
    text = re.sub(f"(?m)^{NOT_OF_THE_SANDBOX}.*", "", host.sh(f"systemctl cat {unit}").stdout)
    host.sh("cat >/run/systemd/system/taken.service", input=text.replace(
        "[Service]",
        f"[Service]\nType=oneshot\nExecStart={command}\nStandardOutput=append:/run/taken"))
    return host.sh("rm -f /run/taken; systemctl daemon-reload; systemctl start taken || true\n"
                   "cat /run/taken").stdout
