"""Links are cut and programs fail, while both Dovecots live. No user writes at two sites."""
import contextlib
import itertools
import threading
import time

import pytest

from lib.cluster import THREE_NODES
from lib.machines import COPY_PORT, NODE_PORT
from lib.wait import eventually

USERS = ("anna@beijing.test", "bo@shanghai.test")
HEADROOM = 100000  # by which a new home raises the UIDs
pytestmark = pytest.mark.root


class Writer(threading.Thread):
    """Appends in a session that it keeps. The UID of a message shows which home has taken it."""

    def __init__(self, client, door):
        super().__init__()
        self.client, self.door, self.writes = client, door, []  # (asked, answered, home)
        self.ends = threading.Event()
        self.start()

    def run(self):
        while not self.ends.wait(1):
            try:
                with self.client.imap(self.door) as imap:
                    while not self.ends.wait(1):
                        asked = time.monotonic()
                        self.client.appends_in(imap)
                        uid = int(imap.response("APPENDUID")[1][-1].split()[1])
                        self.writes.append((asked, time.monotonic(), uid // HEADROOM))
            except OSError:
                pass


class Writers(contextlib.AbstractContextManager):
    """Each user writes at each door."""

    def __init__(self, ledger, doors):
        self.all = [Writer(ledger.client(user), door) for user in USERS for door in doors]

    def __exit__(self, *_):
        for writer in self.all:
            writer.ends.set()
            writer.join()

    def late_writes(self):
        """Returns the writes that an old home has acknowledged after one of a later home."""
        return [(writer.client.user, writer.door.name, answered)
                for writer in self.all for _, answered, home in writer.writes
                if any(other.client is writer.client and later > home and first < answered
                       for other in self.all for _, first, later in other.writes)]

    def homes(self):
        """Returns the number of each user's latest home, when all have written once more."""
        since = time.monotonic()
        eventually(lambda: {each.client.user for each in self.all
                            if each.writes and each.writes[-1][0] > since}, equals=set(USERS))
        return {user: self.home_of(user) for user in USERS}

    def home_of(self, user):
        return max(home for each in self.all if each.client.user == user
                   for _, _, home in each.writes)


def wait_for_the_copy(cluster, site):
    """A user does not move if the copy is a minute behind (failover.max_lag). The last round can
    leave it so: a lock file of a killed Dovecot can stop the copying for two minutes."""
    def is_close():
        row = cluster.copy_status(site.name)
        return not row["old"] and (row["behind_seconds"] or 0) < 30

    eventually(is_close, seconds=300)


def isolate(site, link, random):
    for name in (site.feed.name, *(node.name for node in site.cluster.nodes_at(site.name))):
        for routes in (f"{name}>*", f"*>{name}"):
            random.choice((link.cut, link.silence))(routes)


def mute(site, link, random):
    """The other site still reaches this mail host."""
    link.cut(f"{site.feed.name}>*")
    site.cluster.lab.burn(site.cluster.nodes_at(site.name))


def cut_some(site, link, random):
    for route in link.routes():
        if random.random() < 0.4:
            random.choice((link.cut, link.silence))(route)


FAULTS = {"isolated": isolate,
          "unable to dial": mute,
          "without a feed": lambda site, link, random: site.feed.crash(),
          "with a frozen feed": lambda site, link, random: site.feed.freeze(),
          "behind random cuts": cut_some}


@pytest.mark.seconds(150, full=4000)
def test_the_old_home_takes_no_write_after_the_new_one(sites, cluster, link, ledger, full):
    random = cluster.lab.random
    sites.start(*USERS, delay_ms=15, nodes=THREE_NODES, mode="auto")
    cluster.change("config set failover.interval_min 0s", confirm="failover.interval_min")
    for user in USERS:
        ledger.client(user).appends(at=sites.home_of(user))
        sites.wait_until_read_back(user)
    moves = 0
    with Writers(ledger, list(sites)) as writers:
        for _ in range(30 if full else 1):
            site, other = random.sample(list(sites), 2)
            fault = random.choice(list(FAULTS)[:None if full else -1])
            user, = (user for user in USERS if sites.home_of(user) is site)
            before = writers.homes()
            wait_for_the_copy(cluster, site)
            eventually(sites.stage, equals="armed")
            print(f"{site.name} is {fault}.")
            FAULTS[fault](site, link, random)
            site.guard.kill()  # systemd would start it again
            site.guard.start()
            if FAULTS[fault] is cut_some:
                time.sleep(40)
            else:
                eventually(lambda: writers.home_of(user) > before[user])
                assert site.guard.cgroup.processes() == []
            link.cut()
            link.heal()
            site.feed.thaw() if site.feed.is_running() else site.feed.start()
            for node in cluster.nodes.values():
                node.is_running() or node.start()
            eventually(sites.stage, equals="armed")
            moves += writers.homes() != before
            assert writers.late_writes() == []
            eventually(lambda: ledger.lost(other), equals=[], seconds=300)
            for each in sites if full else ():
                cluster.change(f"failback {each.name}", confirm=each.name)
    print(f"{moves} moves")
    assert writers.late_writes() == ledger.reused_numbers() == []
    assert moves >= (10 if full else 1)


@pytest.mark.container
@pytest.mark.seconds(600, full=4000)
def test_the_same_holds_under_systemd(machines, ledger, full):
    """The guard fails at a random moment. Only its unit brings it back in time."""
    random = machines.lab.random
    machines.start(*USERS)
    machines.change("config set failover.interval_min 0s", confirm="failover.interval_min")
    routes = list(itertools.product(itertools.permutations(machines.all, 2),
                                    (NODE_PORT, COPY_PORT)))
    faults = ["isolated", "with a frozen feed", "behind random cuts"] * (10 if full else 1)
    moves = 0
    with Writers(ledger, machines.hosts) as writers:
        for fault in faults:
            site, other = random.sample(machines.hosts, 2)
            user, = (user for user in USERS if site.name in user)
            before = writers.homes()
            # After five cuts in a row, `status` rightly says FLAPPING for some minutes.
            eventually(lambda: machines.severity() in ("ok", "blue"), seconds=700)
            wait_for_the_copy(machines, site)
            machines.wait_until_armed()
            print(f"{site.name} is {fault}.")
            for ends, port in routes:
                if {"isolated": site in ends,
                        "behind random cuts": random.random() < 0.4}.get(fault):
                    ends[0].cut(ends[1], port, silently=random.random() < 0.5)
            site.signal("mailfeed", "STOP" if fault == "with a frozen feed"
                        else random.choice(("KILL", "CONT")))
            time.sleep(random.uniform(0, 11))
            site.signal("mailguard", random.choice(("KILL", "STOP")))
            if fault != "isolated":  # the watchdog restarts a frozen feed
                time.sleep(30)
            else:
                eventually(lambda: writers.home_of(user) > before[user])
                assert not ledger.client(user).logs_in(site)
            for machine in machines.all:
                machine.heal()
            eventually(lambda: site.signal("mailfeed", "CONT") is None)
            machines.wait_until_armed()
            moves += writers.homes() != before
            assert writers.late_writes() == []
            eventually(lambda: ledger.lost(other), equals=[], seconds=300)
            for each in machines.hosts:
                machines.change(f"failback {each.name}", confirm=each.name)
    print(f"{moves} moves in {len(faults)} rounds")
    assert writers.late_writes() == ledger.reused_numbers() == []
    assert moves >= len(faults) // 3
