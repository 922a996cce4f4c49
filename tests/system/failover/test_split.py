"""Links are cut and programs fail, while both Dovecots live. No user writes at two sites."""
import re
import threading
import time

import pytest

from lib.cluster import THREE_NODES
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


def late_writes(writers):
    """Returns the writes that an old home has acknowledged after one of a later home."""
    return [(writer.client.user, writer.door.name, answered)
            for writer in writers for _, answered, home in writer.writes
            if any(other.client is writer.client and later > home and first < answered
                   for other in writers for _, first, later in other.writes)]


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
    writers = [Writer(ledger.client(user), site) for user in USERS for site in sites]
    try:
        for _ in range(30 if full else 1):
            site, other = random.sample(list(sites), 2)
            fault = random.choice(list(FAULTS)[:None if full else -1])
            user, = (user for user in USERS if sites.home_of(user) is site)
            eventually(sites.stage, equals="armed")
            print(f"{site.name} is {fault}.")
            FAULTS[fault](site, link, random)
            site.guard.kill()  # systemd would start it again
            site.guard.start()
            if FAULTS[fault] is cut_some:
                time.sleep(40)
            else:
                before = max([0] + [home for each in writers if each.client.user == user
                                    for _, _, home in each.writes])
                eventually(lambda: any(each.client.user == user and each.writes
                                       and each.writes[-1][2] > before for each in writers))
                assert site.guard.cgroup.processes() == []
            link.cut()
            link.heal()
            site.feed.thaw() if site.feed.is_running() else site.feed.start()
            for node in cluster.nodes.values():
                node.is_running() or node.start()
            eventually(sites.stage, equals="armed")
            assert late_writes(writers) == []
            eventually(lambda: ledger.lost(other), equals=[], seconds=300)
            for each in sites if full else ():
                cluster.change(f"failback {each.name}", confirm=each.name)
    finally:
        for writer in writers:
            writer.ends.set()
            writer.join()
    moves = sum(len(re.findall("stage=moved lost=1", site.feed.log())) for site in sites)
    print(f"{moves} moves")
    assert late_writes(writers) == ledger.reused_numbers() == []
    assert moves >= (10 if full else 1)
