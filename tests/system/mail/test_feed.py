"""mailfeed runs between a real Dovecot and a cluster that misbehaves. The record stays true.

The cluster is tests/tools/feed_fake_cluster.c. It is a plain model, and ends if a feed breaks a
rule of the protocol.
"""
import contextlib
import os
import re
import signal
import socket
import threading
import time

import pytest

from lib.lab import Process, run
from lib.reporting import (BOXES, Reporter, Store, descendants, differences, proc,
                           with_public_namespace, with_traps)
from lib.wait import eventually

pytestmark = pytest.mark.root
USERS = ["anna", "bo", "carl", "dora"]
EXIT_CONFIG = 78


class FakeCluster(Process):
    """To a Feed, this is the cluster and its only node."""

    def __init__(self, lab):
        super().__init__(lab, "fake")
        self.dir, self.port = lab.dir / "cluster", lab.port()
        self.ca, self._socket, self._dump = self.dir / "ca", lab.dir / "sock", lab.dir / "dump"
        self.dir.mkdir()
        run(lab.build / "bin/clusterctl", "cert", "ca", "init", "--out", self.ca)
        run(lab.build / "bin/clusterctl", "cert", "issue", "node", "fake", "--ca", self.ca,
            "--out", self.ca)

    def nodes_at(self, site):
        return [self]

    def start(self, options=""):
        self.spawn(self.lab.build / "feed_fake_cluster", self._socket, self._dump, self.port,
                   self.ca, *options.split())
        eventually(self._socket.exists)

    def touch(self, user):
        run(self.lab.build / "feed_fake_cluster", "touch", self._socket, user)

    def record(self):
        """Returns the rows of lib/reporting.py. That of an unfinished mailbox is longer."""
        def row(kind, user, *fields):
            if kind == "box":
                return "mailbox", user, *fields[1:6], fields[6] != "-", fields[0], *fields[7:]
            flags = re.findall(r"\\\w+", fields[6]) + fields[7].split()
            return "message", user, *fields[:6], *sorted(flags)

        if not self.is_running():
            pytest.fail(f"The cluster has ended: {self.log()}")
        self._dump.unlink(missing_ok=True)
        os.kill(self.pid, signal.SIGUSR1)
        lines = eventually(self._dump.read_text).splitlines()
        return [row(*line.split("\t")) for line in lines if not line.startswith("#")]

    def messages(self, user):
        return sum(row[:2] == ("message", user) for row in self.record())


class Host:
    """A Dovecot, and its feeds. Each feed has a certificate and a log of its own."""

    def __init__(self, fake):
        self.fake, self.store, self._feeds = fake, Store(fake.lab), 0

    def new_feed(self, **dovecot):
        self._feeds += 1
        dovecot = {"imap_children_max": 3, "pull_deadline": "10s", "sweep_cpu": 100,
                   "exclude": "Virtual/", "mass_deletions": "hold", **dovecot}
        return Reporter(self.fake, self.store, name=f"host{self._feeds}", settings={
            "tls.ca": self.fake.ca / "ca.crt", **{f"dovecot.{k}": v for k, v in dovecot.items()}})

    def start_feed(self, **dovecot):
        feed = self.new_feed(**dovecot)
        feed.start()
        return feed

    def differences(self, view=lambda row: row):
        truth = self.store.truth(USERS, without=("Public/", "Virtual/"))
        return differences(map(view, truth), map(view, self.fake.record()))

    def wait_until_true(self):
        __tracebackhide__ = True
        eventually(self.differences, equals=[], seconds=90)


@pytest.fixture
def fake(lab, build):
    lab.build = build.asan  # at the full size, too
    return FakeCluster(lab)


@pytest.fixture
def host(fake):
    """Four users have some mail. The feed's list also has a name that Dovecot does not know."""
    host = Host(fake)
    store = host.store
    store.config.append(with_public_namespace)
    store.start(*USERS)
    with store.users_file.open("a") as users:
        users.write("nobody-here\n")
    for user in USERS:
        store.create(user, *BOXES[1:])
        store.save(user)
        store.save(user, "Work")
    for box in ("Public/Notices", "Virtual/All"):
        store.create("anna", box)
        store.save("anna", box)
    assert "Public/Notices" in store.adm("mailbox list -u anna").splitlines()
    return host


@pytest.fixture
def store(host):
    return host.store


@pytest.mark.seconds(3)
def test_an_unknown_key_is_refused_with_its_line_and_a_suggestion(fake):
    host = Host(fake)
    host.store.write_users()
    host.store.write_config()
    bad = host.new_feed(sweep_intervall="1s")
    assert bad.run_with("--check-config") == EXIT_CONFIG
    assert re.search(rf"{bad.config_file.name}:\d+:.*sweep_interval\b", bad.log())
    assert host.new_feed().run_with("--check-config") == 0


# ---- a look changes nothing

def open_session(feed):
    """Returns the pid of the feed's imap process, if it has had nothing to do for a second."""
    session = [pid for pid in descendants(feed.pid) if proc(pid, "comm") == "imap\n"][0]
    for _ in range(10):
        assert ") S " in proc(session, "stat")
        time.sleep(0.1)
    return session


@pytest.mark.seconds(25)
@pytest.mark.parametrize("version", [None, pytest.param("2.4", marks=pytest.mark.full_only)])
def test_a_look_neither_expunges_nor_counts_as_a_login(fake, version):
    """Dovecot expunges at the end of a session, however the session ends."""
    def files():  # the flags are in the names
        return {(str(file), file.stat().st_size, file.stat().st_mtime_ns)
                for file in store.homes.rglob("*")
                if not file.name.startswith("dovecot") and file.is_file()}

    host = Host(fake)
    store = host.store
    store.version = version or store.version
    store.config.append(with_traps)
    store.start("tom", "ulla")
    for user in store.users:
        store.create(user, "Trash", "Old/2025", "Sent Items", "Later")
        for box in ("INBOX", "Trash", "Old/2025", "Sent Items", "Later"):
            store.save(user, box, count=2)
    # Only the userdb says to expunge Later, so no setting that the feed could know protects it.
    later, add = "userdb_namespace/inbox/mailbox", "+" * (store.version != "2.3")
    store.set_userdb_fields(
        "ulla", f"{later}{add}=Later {later}/Later/name=Later {later}/Later/autoexpunge=1s")
    (store.homes / "last-login").unlink(missing_ok=True)
    time.sleep(3)  # now Dovecot has the new userdb, and the messages are old
    before = files()
    fake.start()
    assert host.new_feed().run_with("--once") == 0
    assert files() == before

    for user, victim, number in (("ulla", "feed", signal.SIGKILL), ("ulla", "feed", signal.SIGTERM),
                                 ("tom", "session", signal.SIGTERM)):
        feed = host.start_feed()
        feed.wait_for_log("event=feed.status.* waiting=0 running=0 .* visits=[1-9]")
        fake.freeze()  # so the next session stays open
        store.save(user)
        before = files()
        session = eventually(lambda: open_session(feed))
        os.kill(feed.pid if victim == "feed" else session, number)
        eventually(lambda: not re.search(r"\) [^Z] ", proc(session, "stat")))
        fake.thaw()
        feed.wait() if victim == "feed" else feed.stop()
        assert files() == before, f"The {victim} has ended by {number.name}."

    store.adm("exec imap -u ulla", input="a LOGOUT\r\n", code=None)  # any other session expunges
    assert len([name for name, *_ in before - files()
                if re.search(r"\.(Trash|Old\.2025|Sent Items|Later)/", name)]) == 7


# ---- the record follows the store

@pytest.mark.seconds(45)
def test_the_record_equals_what_doveadm_says(fake, host, store):
    fake.start()
    feed = host.start_feed()
    store.change_at_random(USERS, 100)
    host.wait_until_true()

    store.import_big_mailbox("anna")
    host.wait_until_true()
    store.adm(r"flags add -u anna '\Seen' mailbox Big/INBOX all")
    store.adm("expunge -u anna mailbox Big/INBOX uid 100:1900")
    host.wait_until_true()
    store.change_at_random(USERS, 60)
    host.wait_until_true()

    # The public mailbox belongs to no user, so four sweeps in a row visit nobody.
    eventually(lambda: feed.counts("visits")[-5:] == feed.counts("visits")[-1:] * 5 != [])


@pytest.mark.seconds(50)
def test_lost_answers_connections_leases_and_feeds_do_no_harm(fake, host, store, lab):
    store.import_big_mailbox("anna")
    store.adm("expunge -u anna mailbox Big/INBOX uid 100:1900")
    fake.start("lose_answer=40 lose_question=40 refuse=40 unknown_applied=60 unknown_not=40 "
               f"resync=10 stale=30 removals=3 too_big=40 seed={lab.random.randrange(32768)}")
    feed = host.start_feed()
    for _ in range(3):
        store.change_at_random(USERS, 60)
        feed.crash()
        feed.start()
    store.change_at_random(USERS, 30)
    host.wait_until_true()
    feed.stop()


@pytest.mark.seconds(15)
def test_a_lost_index_log_loses_nothing(fake, host, store):
    def raise_modseq(messages="all"):
        for change in ("add", "remove"):
            store.adm(rf"flags {change} -u carl '\Seen' mailbox INBOX {messages}")
        return store.number("carl", "highestmodseq")

    def raise_modseq_above_the_record(messages):
        recorded = [int(row[5]) for row in fake.record() if row[1::7] == ("carl", "INBOX")][0]
        assert any(raise_modseq(messages) > recorded for _ in range(200))

    def lose_index():
        for file in store.home("carl").glob("Maildir/dovecot.index*"):
            file.unlink(missing_ok=True)

    def full_comparisons():
        return len(re.findall("feed.full_compare user=carl.*HIGHESTMODSEQ is below", feed.log()))

    fake.start()
    feed = host.start_feed()
    store.save("carl", count=5)
    host.wait_until_true()
    for _ in range(8):  # a new log must not reach this HIGHESTMODSEQ soon
        raise_modseq()
    host.wait_until_true()

    # HIGHESTMODSEQ falls, so the feed compares all. Only that of the record stays as it was.
    before = full_comparisons()
    lose_index()
    store.adm("expunge -u carl mailbox INBOX uid 1:3")
    store.save("carl")
    eventually(lambda: host.differences(lambda row: row[:5] + row[5 + (row[0] == "mailbox"):]),
               equals=[])
    assert full_comparisons() > before
    raise_modseq_above_the_record("all")
    host.wait_until_true()

    # Now a client turns MODSEQs on, and they pass the recorded one before the feed looks. One
    # message comes and one goes, so EXAMINE shows no sign of the loss.
    os.kill(feed.pid, signal.SIGSTOP)
    lose_index()
    store.adm("exec imap -u carl", input="a ENABLE QRESYNC\r\nb SELECT INBOX\r\nc LOGOUT\r\n",
              code=None)
    store.adm("expunge -u carl mailbox INBOX 1")
    store.save("carl")
    raise_modseq_above_the_record("1")
    feed.thaw()
    host.wait_until_true()


@pytest.mark.seconds(15)
def test_feeds_of_one_store_take_turns(fake, host, store):
    fake.start()
    first, second = host.start_feed(), host.start_feed(sweep_interval="500ms")
    eventually(lambda: first.events("feed.connected") and second.events("feed.connected"))
    fake.touch("anna")
    store.save("bo")
    host.wait_until_true()
    for feed in (first, second):
        feed.stop()
        assert "event=feed.stopped code=0" in feed.log()

    store.save("carl")
    assert host.new_feed().run_with("--once") == 0
    eventually(host.differences, equals=[], seconds=3)

    # A feed that was away catches up with its first sweep. A hint needs no second one.
    store.save("dora")
    host.start_feed(sweep_interval="1h")
    host.wait_until_true()
    store.save("anna")
    fake.touch("anna")
    eventually(host.differences, equals=[], seconds=10)


@contextlib.contextmanager
def flood_of_hints(port, user):
    """Sends 100 hints a second, as any local user can."""
    body, enough = b'{"user":"%s"}' % user.encode(), threading.Event()

    def send():
        with socket.create_connection(("127.0.0.1", port)) as connection:
            while not enough.wait(0.01):
                connection.sendall(b"POST / HTTP/1.1\r\nContent-Length: %d\r\n\r\n%s"
                                   % (len(body), body))
                with contextlib.suppress(BlockingIOError):
                    connection.recv(65536, socket.MSG_DONTWAIT)

    sender = threading.Thread(target=send)
    sender.start()
    try:
        yield
    finally:
        enough.set()
        sender.join()


@pytest.mark.seconds(15)
def test_hints_for_nothing_cost_little_and_delay_nobody(fake, host, store, lab):
    fake.start()
    port = lab.port()
    feed = host.start_feed(hints=f"127.0.0.1:{port}", sweep_cpu=10, sweep_interval="2s")
    feed.wait_for_log("event=feed.started")
    host.wait_until_true()
    sweeps = len(feed.counts("all_cpu_ms"))  # the next line has the cost of the first visits
    before_ms, began = eventually(lambda: feed.counts("all_cpu_ms")[sweeps:])[0], time.monotonic()
    with flood_of_hints(port, "carl"):
        eventually(lambda: feed.counts("hints")[-1] > 300)
        store.save("bo")
        host.wait_until_true()
    feed.stop()
    # The limit does not count bo's message, and the last look may be ahead of it.
    assert feed.counts("all_cpu_ms")[-1] - before_ms <= 300 * (time.monotonic() - began) + 1000


@pytest.mark.seconds(8)
def test_users_without_a_shard_are_named_once_and_counted(fake, host):
    fake.start("assigned=anna")
    feed = host.start_feed()
    feed.wait_for_log("event=feed.status sweep=4")
    feed.wait_for_log("unassigned=4")
    assert feed.log().count("event=feed.user_unassigned user=bo") == 1


# ---- one user has a problem, and the others go on

@pytest.mark.seconds(10)
def test_a_doveadm_that_hangs_is_killed_and_its_user_is_named(fake, host, store, network):
    fake.start()
    assert host.new_feed().run_with("--once") == 0
    store.add_user("hang")
    store.save("bo")
    feed = host.start_feed(doveadm=store.doveadm_that_hangs(), pull_deadline="1s",
                           sweep_interval="500ms")
    host.wait_until_true()
    feed.wait_for_log("event=feed.visit_failed user=hang.*killed")
    feed.stop()
    eventually(lambda: [pid for pid in network.processes() if proc(pid, "comm") == "sleep\n"],
               equals=[])


@pytest.mark.seconds(15)
def test_the_holder_of_a_lock_is_named(fake, host, store):
    fake.start()
    assert host.new_feed().run_with("--once") == 0
    messages = fake.messages("anna")
    store.save("bo")
    holder = store.hold_lock("bo")
    store.save("anna")
    # At half the deadline doveadm must have come to the lock.
    seconds = max(1, round(float(os.environ["MQ_PATIENCE"])))
    feed = host.start_feed(pull_deadline=f"{seconds}s", locked_after=f"{2 * seconds}s",
                           sweep_interval="500ms")
    feed.wait_for_log(f"event=feed.user_stuck.*user=bo pid={holder.pid} .* old, holds the lock; "
                      "its command: .*hold_lock")
    eventually(lambda: fake.messages("anna") > messages)
    holder.kill()
    host.wait_until_true()
    feed.wait_for_log("event=feed.user_answers user=bo")


@pytest.mark.seconds(15)
def test_mail_that_cannot_be_read_is_not_taken_for_deleted(fake, host, store):
    def mount():  # Dovecot may make a new directory at any moment
        with contextlib.suppress(FileNotFoundError):
            maildir.rename(maildir.with_name(f"new{time.time_ns()}"))
        return away.rename(maildir)

    fake.start()
    feed = host.start_feed()
    host.wait_until_true()
    maildir, away = store.home("carl") / "Maildir", store.home("carl") / "away"
    messages, mode = fake.messages("carl"), (maildir / ".Work").stat().st_mode

    (maildir / ".Work").chmod(0)
    store.save("carl")
    feed.wait_for_log("event=feed.visit_failed user=carl .*could be listed.*Work")
    eventually(lambda: fake.messages("carl") > messages)
    (maildir / ".Work").chmod(mode)
    host.wait_until_true()
    feed.stop()

    # The volume with carl's mail is not mounted, so Dovecot makes a new INBOX.
    feed = host.start_feed()
    feed.wait_for_log("event=feed.status.* waiting=0 running=0 ")
    host.wait_until_true()
    messages = fake.messages("carl")
    maildir.rename(away)
    feed.wait_for_log("event=feed.visit_failed user=carl .*INBOX is gone")
    store.save("carl")
    fake.touch("carl")
    feed.wait_for_log("event=feed.visit_failed user=carl failures=3")
    eventually(lambda: fake.messages("carl") > messages)
    eventually(mount)
    host.wait_until_true()
    feed.stop()
