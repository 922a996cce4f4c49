"""Users who write all the time move to the other site and back, and lose nothing."""
import select
import smtplib
import statistics
import threading
import time

import pytest

from lib import routing
from lib.cluster import THREE_NODES
from lib.dovecot import with_attributes
from lib.wait import DEADLINE_SECONDS, eventually

ANNA = "anna@beijing.test"
pytestmark = pytest.mark.root


class Writers:
    """Each user keeps a session at one site, and appends. The first ten also get mail by LMTP."""

    def __init__(self, sites, ledger, users, every_s):
        self.ledger, self.every_s = ledger, every_s
        self.pauses, self.bounces = [], []  # seconds from a user's first failure to a new login
        self._ends = threading.Event()
        doors = list(sites)
        self._threads = [
            threading.Thread(target=self._work, args=(ledger.client(user), doors[n % 2],
                                                      doors[1 - n % 2] if n < 10 else None,
                                                      every_s * n / len(users)))
            for n, user in enumerate(users)]

    def __enter__(self):
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self._ends.set()
        for thread in self._threads:
            thread.join()

    def _work(self, client, door, mx, first_s):
        failed, due = None, time.monotonic() + first_s
        self._ends.wait(first_s)
        while not self._ends.is_set():
            try:
                with client.imap(door) as imap:
                    self.pauses += [time.monotonic() - failed] if failed else []
                    failed = None
                    while not self._ends.is_set():
                        if time.monotonic() >= due:
                            due = time.monotonic() + self.every_s
                            client.appends_in(imap)
                            if mx:
                                self._deliver(client, mx)
                        self._idle(imap, due)
            except OSError:
                failed = failed or time.monotonic()
                self._ends.wait(1)

    @staticmethod
    def _idle(imap, due):
        """Returns at once when the server ends the session, as a client in IDLE would."""
        if select.select([imap.socket()], [], [], min(1, max(0, due - time.monotonic())))[0]:
            imap.noop()

    def _deliver(self, client, mx):
        try:
            client.gets_mail_by_lmtp(at=mx)
        except smtplib.SMTPRecipientsRefused as error:
            self.bounces += [answer for answer in error.recipients.values() if answer[0] >= 500]
        except smtplib.SMTPResponseException as error:
            self.bounces += [error.args] if error.smtp_code >= 500 else []
        except OSError:
            pass  # a test has killed that Dovecot


def judge(sites, ledger, writers, users):
    eventually(lambda: ledger.lost(sites.beijing), equals=[])  # the last map needs a second
    assert ledger.doubled(sites.beijing) == []
    assert ledger.renumbered() == ledger.reused_numbers() == []
    assert writers.bounces == []


def homes(cluster):
    return {(row["home"], row["next"]) for row in cluster.ask("home list")["homes"]}


@pytest.mark.seconds(120, full=900)
def test_users_at_work_move_and_come_back(sites, beijing, shanghai, cluster, ledger, full):
    users = [f"u{n}@beijing.test" for n in range(200 if full else 4)]
    sites.start(*users, dovecot=routing.with_many_logins, delay_ms=15, nodes=THREE_NODES,
                mode="manual")
    for user in users:
        ledger.client(user).appends(at=beijing)
    assert ledger.lost(beijing) == []  # the ledger notes the UIDs

    with Writers(sites, ledger, users, every_s=10 if full else 3) as writers:
        time.sleep(writers.every_s)
        for line, home in ("switchover", shanghai), ("failback", beijing):
            command = cluster.background(f"{line} beijing --timeout 10m --confirm beijing "
                                         "--reason upkeep")
            assert command.wait(seconds=900) == 0, command.log()
            assert homes(cluster) == {(home.name, "")}
            time.sleep(writers.every_s)
            eventually(lambda: [ledger.client(user).reads(home) for user in users])
    print(command.log())
    assert "DONE  beijing has become the home of" in command.log()
    judge(sites, ledger, writers, users)
    sites.wait_until_equal(*users)
    assert not beijing.feed.events("copy.repair_ordered")  # no mail has stayed behind
    assert not shanghai.feed.events("copy.repair_ordered")
    median = statistics.median(writers.pauses)
    print(f"{len(writers.pauses)} pauses: median {median:.1f} s, "
          f"longest {max(writers.pauses):.1f} s")
    assert not full or median <= 5


@pytest.mark.seconds(60)
def test_the_last_changes_arrive_and_a_delivery_is_waited_for(sites, beijing, shanghai, cluster,
                                                              ledger):
    sites.start(ANNA, dovecot=with_attributes, nodes=THREE_NODES, mode="manual")
    anna = ledger.client(ANNA)
    deleted, moved, *_ = anna.appends(at=beijing, count=4)
    sites.wait_until_equal(ANNA)

    with routing.delivery(ANNA, at=shanghai) as (lmtp, code), anna.imap(shanghai) as imap:
        assert code == 250
        beijing.feed.freeze()
        anna.deletes([deleted], at=beijing)
        anna.moves([moved], "Work", at=beijing)
        beijing.dovecot.set_attributes(ANNA)
        beijing.feed.thaw()
        cluster.change(f"switchover --user {ANNA} --no-wait", confirm=ANNA)
        eventually(lambda: routing.answer_of_lmtp(ANNA, at=shanghai), equals=451)
        eventually(lambda: imap.socket().recv(1000), equals=b"")
        assert cluster.home_of(ANNA) is None
        id, text = ledger.compose(ANNA, 100)
        assert lmtp.data(text)[0] == 250
        anna.accepted.add(id)
        imap.state = "LOGOUT"

    eventually(lambda: cluster.home_of(ANNA), equals="shanghai")
    beijing.burn()
    eventually(lambda: ledger.lost(shanghai), equals=[])
    assert ledger.undeleted(shanghai) == ledger.doubled(shanghai) == []
    beijing.come_back()
    assert shanghai.dovecot.attributes(ANNA) == beijing.dovecot.attributes(ANNA)


# The map shows how far the switchover is, and the record how far the takeover is.
def has_line(site, user, store):
    return f"{user}:::::::noauthenticate mailquorum={store}\n" in (
        site.dovecot.dir / "map/moves").read_text()


STEPS = {"ordered": lambda old, new, user: True,
         "denied": lambda old, new, user: has_line(old, user, "_moving"),
         "released": lambda old, new, user: has_line(new, user, "_moving"),
         "taken": lambda old, new, user: has_line(new, user, new.name)}
PROGRAMS = {"old feed": lambda old, new: old.feed, "new feed": lambda old, new: new.feed,
            "old Dovecot": lambda old, new: old.dovecot,
            "new Dovecot": lambda old, new: new.dovecot,
            "leader": lambda old, new: old.cluster.nodes["bj1"]}


@pytest.mark.seconds(120, full=900)
def test_a_kill_at_any_step_loses_nothing(sites, beijing, shanghai, cluster, ledger, full):
    users = [f"u{n}@beijing.test" for n in range(10 if full else 3)]
    kills = [(step, program) for step in STEPS for program in PROGRAMS]
    kills = kills if full else cluster.lab.random.sample(kills, 2)
    sites.start(*users, delay_ms=15, nodes=THREE_NODES, mode="manual")
    old, new = beijing, shanghai

    with Writers(sites, ledger, users, every_s=1) as writers:
        for step, program in kills:
            print(f"From {old.name}: the {program} is killed when a user is {step}.")
            eventually(lambda: [ledger.client(user).reads(new) for user in users])
            victim = PROGRAMS[program](old, new)
            cluster.change(f"switchover {old.name} --no-wait", confirm=old.name)
            deadline = time.monotonic() + DEADLINE_SECONDS
            while not any(STEPS[each](old, new, user) for user in users
                          for each in list(STEPS)[list(STEPS).index(step):]):
                assert time.monotonic() < deadline, f"No user is {step}."
                time.sleep(0.01)
            victim.kill()
            victim.start()
            eventually(lambda: homes(cluster), equals={(new.name, "")}, seconds=200)
            old, new = new, old
    judge(sites, ledger, writers, users)


@pytest.mark.seconds(80)
def test_a_user_whom_the_next_home_does_not_take_is_served_again(sites, beijing, shanghai, cluster,
                                                                 ledger):
    sites.start(ANNA, nodes=THREE_NODES, mode="manual")
    anna = ledger.client(ANNA)
    anna.appends(at=beijing)
    map = shanghai.dovecot.dir / "map"
    (map / "new").mkdir()  # Shanghai can no longer write its map, and so confirms nobody
    cluster.change("switchover beijing --no-wait", confirm="beijing")
    eventually(lambda: "its feed is ready" in cluster.screen(f"home show {ANNA}"))
    assert not anna.logs_in(beijing)
    assert "cannot be written" in eventually(lambda: cluster.findings()["MQ-ROUTE-HOST"])["text"]

    eventually(lambda: anna.appends(at=shanghai), seconds=120)
    assert "has not taken" in eventually(lambda: cluster.findings()["MQ-HOME-STAYS"])["text"]
    assert "stays the home" in cluster.apply_plan("failback beijing").stdout
    assert cluster.home_of(ANNA) == "beijing"
    eventually(lambda: ledger.lost(beijing), equals=[])
