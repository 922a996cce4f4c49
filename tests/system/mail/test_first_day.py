"""After each event of a first day, status, Nagios and the loss report say what Dovecot says.

Two mail hosts with mail from before are attached to a new cluster, as quickstart.md says. Dovecot,
Postfix, a node and a whole site stop, freeze or return. There is no false alarm on the way. The
full size also runs with the Dovecot and the Postfix of Debian 13.
"""
import re
import shutil
import smtplib
from collections import Counter
from pathlib import Path

import pytest

from lib.cluster import Node, ini
from lib.lab import Process, run
from lib.postfix import Postfix
from lib.reporting import Store, with_public_namespace, with_traps
from lib.wait import TIMEOUT_SECONDS, eventually

EXAMPLE = Path(__file__).resolve().parents[3] / "packaging/examples/three.ini"
USERS = ["anna", "bo", "chen"]
SAFE = "all recorded mail exists at two sites"
SEVERITIES = {"OK": 0, "GREEN": 0, "BLUE": 1, "YELLOW": 2, "ORANGE": 3}
EXIT_NO_USER = 67


def with_quota_and_sieve(dovecot):
    return {"2.3": """
# Otherwise each doveadm first waits for the statistics of a frozen Dovecot.
stats_writer_socket_path =
auth_username_format = %Ln
mail_plugins = quota
plugin {
  quota = count:User quota
  quota_rule = *:storage=1G
  quota_vsizes = yes
  sieve = file:~/sieve;active=~/active.sieve
}
protocol lmtp {
  mail_plugins = quota sieve
}""", "2.4": """
auth_username_format = %{user | username | lower}
mail_plugins {
  quota = yes
}
quota "User quota" {
  quota_storage_size = 1G
}
sieve_script personal {
  path = ~/sieve
  active_path = ~/active.sieve
}
protocol lmtp {
  mail_plugins {
    sieve = yes
  }
}"""}[dovecot.version]


class Host:
    def __init__(self, cluster, name, debian13):
        self.store = Store(cluster.lab, name, "2.4" if debian13 else None)
        self.store.config += [with_public_namespace, with_traps, with_quota_and_sieve]
        self.postfix, self.feed = Postfix(cluster.lab, name, self.store), Process(cluster.lab, name)
        self.postfix.version = "3.10" if debian13 else None
        self.config_file = cluster.dir / f"mail-{name}/mailfeed.conf"
        self.answers, self._mail = True, None
        self.store.start(*USERS)
        self.postfix.retry_soon()
        self.postfix.start()

    def attach(self):
        """Only the places of the servers differ from a host of its own."""
        with self.config_file.open("a") as config:
            config.write(ini({
                "feed.user": "daemon", "dovecot.config": self.store.config_file,
                "dovecot.doveadm": self.store.program("doveadm"),
                "dovecot.sweep_interval": self.feed.lab.sweep_interval,
                "postfix.config_directories": self.postfix.config_dir, "postfix.interval": "1s",
                "postfix.postqueue": self.postfix.postqueue}))
        self.start_feed()

    def start_feed(self):
        self.feed.spawn(self.feed.lab.build / "bin/mailfeed", self.config_file)

    def deliver(self, user):
        with smtplib.SMTP("127.0.0.1", self.postfix.smtp_port, "client.test",
                          TIMEOUT_SECONDS) as smtp:
            smtp.sendmail("a@example.org", f"{user}@example.org", "Subject: hello\n\ntext\n")
        eventually(self.postfix.queue, equals=[])

    def mail(self):
        """Counts (user, GUID) in the users' own mailboxes, as Dovecot has last told them."""
        if self.answers and self.store.is_running():
            self._mail = Counter((user, guid) for user in self.store.users
                                 for guid, box in self.store.fetch(user, "guid mailbox")
                                 if not box.startswith("Public"))
        return self._mail


class Screens:
    def __init__(self, cluster, mx1, mx2, full):
        self.cluster, self.mx1, self.mx2, self.full = cluster, mx1, mx2, full
        self.seen = []
        self.first_line()

    def first_line(self):
        done = self.cluster.ctl("status", code=None)
        self.seen.append(" ".join(re.match(r".*(\n  .*)*", done.stdout + done.stderr)[0].split()))
        return self.seen[-1]

    def are_true(self, pattern):
        line, nagios = self.first_line(), self.cluster.ctl("status --nagios", code=None).stdout
        assert re.search(pattern, line), line
        assert nagios.startswith(f"MAILQUORUM {'OK' if pattern == SAFE else 'WARNING'} - ")
        beijing, shanghai = self.mx1.mail(), self.mx2.mail()
        for site, only in (("beijing", beijing - shanghai), ("shanghai", shanghai - beijing)):
            assert self.cluster.ask(f"report lost-site {site}")["totals"]["messages"] == (
                only.total()), site
        return True

    def come_to_say(self, pattern):
        """On the way, no first line may be worse than both the one before and the one after."""
        def severity(line):
            return SEVERITIES.get(re.match("[A-Z]*", line)[0], 4)

        def is_true_and_settled():
            # A lead that moves home later would hide the counts of its shard for a second.
            is_settled = pattern.startswith("^ORANGE") or self.is_whole()
            return self.are_true(pattern) and is_settled

        self.seen = self.seen[-1:]
        eventually(is_true_and_settled, seconds=90)
        for _ in range(3 if self.full else 1):
            self.are_true(pattern)
        print(self.seen[-1])
        worst = max(severity(self.seen[0]), severity(self.seen[-1]))
        assert [line for line in self.seen if severity(line) > worst] == []

    def is_whole(self):
        try:
            return not self.cluster.shards_not_whole()
        except AssertionError:  # during an election `shards` has no answer
            return False


def once(messages):
    return (rf"^YELLOW (\d+ users are served. )?MAIL_ONCE: {messages} messages? [^ ]* exists? "
            "at one site only")


def found_as_the_quickstart_says(cluster):
    topology = re.sub(r"(?m)^install_directory.*", "", EXAMPLE.read_text())
    for name, site in {"bj1": "beijing", "sh1": "shanghai", "wit1": "shenzhen"}.items():
        node = cluster.nodes[name] = Node(cluster, name, site)
        topology = topology.replace(f"{name}:7410", f"127.0.0.1:{node.port}")
    (cluster.lab.dir / "topology.ini").write_text(topology)
    run(cluster.lab.build / "bin/clusterctl", "init", "--from", cluster.lab.dir / "topology.ini",
        "--out", cluster.dir)
    for node in cluster.nodes.values():
        node.start()
    cluster.ctl("status --exit-when-healthy --timeout 170s")
    # A slow machine must not turn the short stops of this test into outages (HOME_DOWN).
    cluster.change("config set copy.delay_max 30m", confirm="copy.delay_max")


def replace_as_each_step_says(cluster, sh1):
    out = cluster.lab.dir
    assert "clusterctl member replace" in cluster.screen("status")
    assert "add --ca DIR" in cluster.screen("member replace sh1")
    assert "clusterctl join sh1.join" in cluster.screen(
        f"member replace sh1 --ca {cluster.dir}/ca --out {out} --confirm sh1 --reason lost")
    shutil.rmtree(sh1.dir)
    said = run(cluster.lab.build / "bin/clusterctl", "join", out / "sh1.join", "--out", sh1.dir)
    assert "mailquorumd --config" in " ".join((said.stdout + said.stderr).split())
    sh1.start()


@pytest.mark.root
@pytest.mark.sanitized()
@pytest.mark.seconds(200)
@pytest.mark.parametrize("debian13", [False, pytest.param(True, marks=pytest.mark.full_only)])
def test_the_screens_are_true_after_each_event(cluster, lab, full, debian13):
    mx1, mx2 = Host(cluster, "mx1", debian13), Host(cluster, "mx2", debian13)
    mx1.store.adm("sieve put -u bo -a lists",
                  input='require ["fileinto", "mailbox"]; fileinto :create "Lists"; keep;\n')
    for user in USERS:
        mx1.deliver(user)
        mx1.store.create(user, "Sent")
        mx1.store.save(user, "Sent")
    mx1.store.create("anna", "Public/News")
    mx1.store.save("anna", "Public/News")

    found_as_the_quickstart_says(cluster)
    bj1, sh1, _ = cluster.nodes.values()
    screens = Screens(cluster, mx1, mx2, full)
    mx1.attach()
    mx2.attach()
    screens.come_to_say(once(7))
    for user in USERS:
        mx1.store.back_up(user, to=mx2.store)
    screens.come_to_say(SAFE)
    mx1.deliver("anna")
    screens.come_to_say(once(1))
    mx1.store.back_up("anna", to=mx2.store)
    screens.come_to_say(SAFE)

    mx1.store.stop()
    screens.come_to_say("YELLOW .*Dovecot on mx1 does not answer")
    mx1.store.start()
    screens.come_to_say(SAFE)
    mx1.store.freeze()
    mx1.answers = False
    screens.come_to_say("YELLOW .*mx1.*(Dovecot|look at all mailboxes)")
    mx1.store.thaw()
    mx1.answers = True
    screens.come_to_say(SAFE)

    mx2.postfix.stop()
    screens.come_to_say("YELLOW .*Postfix on mx2 does not run")
    mx2.postfix.start()
    screens.come_to_say(SAFE)

    bj1.stop()
    screens.come_to_say("^ORANGE .*site beijing .*told to stop")
    bj1.start()
    screens.come_to_say(SAFE)
    sh1.freeze()
    screens.come_to_say("^ORANGE .*site shanghai")
    sh1.thaw()
    screens.come_to_say(SAFE)

    bj1.kill()
    shutil.rmtree(bj1.dir / "data")
    bj1.start()
    screens.come_to_say("^ORANGE .*bj1 has come back with an empty data directory")
    cluster.ctl(cluster.findings()["DISK_EMPTY"]["hint"].removeprefix("clusterctl "))
    screens.come_to_say(SAFE)
    sh1.kill()
    screens.come_to_say("^ORANGE .*site shanghai")
    replace_as_each_step_says(cluster, sh1)
    screens.come_to_say(SAFE)

    mx1.store.add_user("dora")
    mx1.deliver("dora")
    screens.come_to_say(once(1))
    mx2.store.add_user("dora")
    mx1.store.back_up("dora", to=mx2.store)
    screens.come_to_say(SAFE)
    mx2.store.remove_user("chen")
    eventually(lambda: mx2.store.adm("user chen", code=EXIT_NO_USER) is not None)
    shutil.rmtree(mx2.store.home("chen"), ignore_errors=True)
    screens.come_to_say(once(2))

    mx2.feed.stop()
    lab.burn([sh1, mx2.store, mx2.postfix])
    screens.come_to_say("^ORANGE .*site shanghai")
    for process in (sh1, mx2.store, mx2.postfix):
        process.start()
    mx2.start_feed()
    screens.come_to_say(once(2))
