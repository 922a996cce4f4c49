"""Users have moved while their host was off. After its boot it takes no mail by its old map."""
import contextlib
import shutil
import time

import pytest

from lib.cluster import THREE_NODES
from lib.dovecot import versions
from lib.lab import run
from lib.wait import DEADLINE_SECONDS, eventually

USERS = ANNA, BORIS, CARL, DORA = [f"{name}@beijing.test"
                                   for name in ("anna", "boris", "carl", "dora")]
pytestmark = pytest.mark.root


class LabHost:
    """Beijing, with the shell loop of lib/guard.py for systemd. Its feed knows only one node."""

    name = "mail-beijing"

    def __init__(self, site):
        self.site, self.node = site, site.cluster.nodes["bj1"]
        self.guard = site.guard.ctl
        self.is_armed = site.guard.is_armed
        self.hears_a_quorum = self.node.start
        site.dovecot.before_start = lambda: None  # a boot does not run `mailfeed configure`
        *loop, check = site.dovecot.init
        site.dovecot.init = (
            *loop, f"{check} && {site.feed.ours('mailfeed')} check {site.feed.config_file}")

    def goes_off(self, orderly):
        if orderly:
            self.site.feed.stop()
        self.site.kill()
        shutil.rmtree(self.site.dovecot.dir / "guard.run", ignore_errors=True)

    def boots_without_a_quorum(self):
        for program in (self.site.guard, self.site.dovecot, self.site.feed):
            program.start()

    def gets_a_new_dovecot(self):
        """Debian 13 has only one version. There the new configuration lacks our file."""
        dovecot, feed = self.site.dovecot, self.site.feed
        feed.stop()
        dovecot.kill()
        if dovecot.version == versions()[-1]:
            (dovecot.dir / "conf.d/zz-mailquorum.conf").unlink()
        dovecot.version = versions()[-1]
        dovecot.write_config()
        feed.start()
        dovecot.start()

    def is_configured(self):
        self.site.feed.configure("--yes")
        self.site.guard.start_dovecot()

    def is_rebuilt(self):
        dovecot, feed = self.site.dovecot, self.site.feed
        self.goes_off(orderly=False)
        for path in (*dovecot.homes.iterdir(), feed.settings["feed.state_directory"],
                     *(dovecot.dir / name for name in ("guard", "map"))):
            shutil.rmtree(path)
        feed.configure("--yes")  # Dovecot's configuration comes from a backup
        dovecot.start()
        self.site.guard.start()
        feed.start()
        eventually((dovecot.dir / "guard/routes").exists)


class SystemdHost:
    name = "mx1"

    def __init__(self, machines):
        self.site, self._others = machines.beijing, (machines.shanghai, machines.witness)

    def guard(self, line):
        self.site.sh(f"mailguard {line}")

    def is_armed(self):
        return self.site.sh("test -e /var/lib/mailguard/armed", code=None).returncode == 0

    def hears_a_quorum(self):
        for machine in self._others:
            machine.sh("systemctl start mailquorumd")

    def goes_off(self, orderly):
        run("docker", "kill", "-s", "RTMIN+3" if orderly else "KILL", self.site.container)
        run("docker", "wait", self.site.container)

    def boots_without_a_quorum(self):
        for machine in self._others:
            machine.sh("systemctl stop mailquorumd")
        self.site.come_back()

    def gets_a_new_dovecot(self):
        """The image has only one version, so the new configuration lacks our file."""
        self.site.sh("rm /etc/dovecot/conf.d/zz-mailquorum.conf; systemctl restart dovecot")

    def is_configured(self):
        self.site.sh("mailfeed configure --yes; systemctl start dovecot")

    def is_rebuilt(self):
        self.site.sh("""systemctl stop mailfeed mailguard dovecot
            rm -rf /var/lib/mailfeed /var/lib/mailguard /run/mailguard /var/lib/mailquorum-map \\
                /srv/vmail/*
            mailfeed configure --yes; systemctl start dovecot mailfeed""")
        eventually(lambda: self.site.sh("test -e /var/lib/mailguard/routes"))


def the_old_home_takes_no_write(host, shanghai, cluster, ledger, seconds):
    """seconds: how long a client tries while the host must wait."""
    beijing = host.site

    def writes(user, seconds):
        """Tries all the time, because a wrong start may last only a moment."""
        client, deadline = ledger.client(user), time.monotonic() + seconds
        while time.monotonic() < deadline:
            written = None
            with contextlib.suppress(OSError):
                written, = client.appends(at=beijing)
            if written:
                assert written in client.reads(at=shanghai), f"Beijing has served {user}."
                return True
            time.sleep(0.05)
        return False

    def moves(user):
        cluster.change(f"failover {user} --to shanghai --old-host-is-off off", confirm=user)
        eventually(lambda: cluster.home_of(user), equals="shanghai")

    def boots_and_waits(user):
        host.boots_without_a_quorum()
        assert not writes(user, seconds)

    def starts_by_itself(user):
        host.hears_a_quorum()
        assert writes(user, 3 * DEADLINE_SECONDS)

    for user in USERS:
        eventually(lambda: ledger.client(user).appends(at=beijing))
    for user in USERS:
        eventually(lambda: len(cluster.ask(f"mailbox show {user} INBOX")["mailbox"]["stores"]) == 2)
    eventually(cluster.says_all_mail_is_twice)

    print("An orderly shutdown in the mode auto.")
    host.goes_off(orderly=True)
    moves(ANNA)
    boots_and_waits(ANNA)
    starts_by_itself(ANNA)

    print("A power cut during a pause.")
    eventually(lambda: cluster.ctl("pause"))
    eventually(lambda: cluster.ask("explain")["pairs"][0]["stage"], equals="unarmed")
    eventually(host.is_armed, equals=False)
    host.goes_off(orderly=False)
    moves(BORIS)
    boots_and_waits(BORIS)
    starts_by_itself(BORIS)

    print("A power cut in the mode manual. Root lets the host serve for a while.")
    cluster.change("config set failover.mode manual", confirm="failover.mode")
    eventually(lambda: "mode manual" in cluster.screen(f"feed show {host.name}"))
    host.goes_off(orderly=False)
    moves(CARL)
    boots_and_waits(CARL)
    host.guard("serve 1h")
    eventually(lambda: ledger.client(DORA).logs_in(beijing))
    host.guard("serve 0s")
    eventually(lambda: not ledger.client(DORA).logs_in(beijing))
    starts_by_itself(CARL)

    print("Nobody moves, and the partner confirms that.")
    host.goes_off(orderly=False)
    host.boots_without_a_quorum()
    assert writes(CARL, 3 * DEADLINE_SECONDS)
    assert ledger.client(DORA).logs_in(beijing)
    host.hears_a_quorum()

    print("Dovecot is upgraded to 2.4.")
    host.gets_a_new_dovecot()
    assert not writes(CARL, seconds)
    host.is_configured()
    assert writes(CARL, 3 * DEADLINE_SECONDS)

    print("The host is rebuilt, and boots before its feed has reached a quorum.")
    host.goes_off(orderly=False)
    moves(DORA)
    host.boots_without_a_quorum()
    host.is_rebuilt()
    assert not writes(DORA, seconds)
    host.goes_off(orderly=False)
    boots_and_waits(DORA)
    starts_by_itself(DORA)
    assert ledger.lost(shanghai) == ledger.reused_numbers() == []


@pytest.mark.seconds(120, full=200)
def test_dovecot_waits_for_the_homes(sites, beijing, shanghai, cluster, ledger, full):
    beijing.dovecot.version = versions()[0]
    sites.start(*USERS, nodes=THREE_NODES, mode="auto")
    the_old_home_takes_no_write(LabHost(beijing), shanghai, cluster, ledger, 15 if full else 3)


@pytest.mark.container
@pytest.mark.seconds(600)
def test_the_same_holds_under_systemd(machines, ledger, full):
    machines.start(*USERS)
    the_old_home_takes_no_write(SystemdHost(machines), machines.shanghai, machines, ledger,
                                15 if full else 3)
