"""Random work, accidents and commands, and then a fire: the other site has all that reached it.

Mail that somebody has deleted comes back with `undelete`. A lost file at the home looks like a
deletion, so the same holds for it. At random moments the test also compares OK with the stores.
"""
import contextlib
import time

import pytest

from lib import repairs
from lib.cluster import THREE_NODES
from lib.wait import eventually

USERS = ("anna@beijing.test", "bo@beijing.test", "li@shanghai.test")
RUNS = [0, *(pytest.param(run, marks=pytest.mark.full_only) for run in range(1, 40))]
DELAY_MAX_SECONDS = 10
FOLDERS = ("INBOX", "Work", "Archive", "Trash")


class Day:
    def __init__(self, sites, ledger, random):
        self.sites, self.cluster, self.random = sites, sites.cluster, random
        self.clients = [ledger.client(user) for user in USERS]
        self.victim, self.survivor = random.sample(list(sites), 2)
        self.reached = {user: set() for user in USERS}  # the survivor
        self.struck = set()  # by an accident at the survivor
        self.accepted_at = {}

    def holds(self, site, user):
        """Returns {id: (folder, uid)}, without work folders."""
        def look():
            rows = site.dovecot.table(f"fetch -u {user} 'hdr.subject mailbox uid' all", code=None)
            # doveadm leaves out the subject of a message that goes meanwhile. The columns shift.
            assert all(len(row) == 3 and row[2].isdigit() for row in rows), rows
            return [rows]
        return {row[0]: row[1:] for row in eventually(look)[0] if repairs.WORK_FOLDER not in row[1]}

    def step(self):
        client = self.random.choice(self.clients)
        home = self.sites.home_of(client.user)
        [action] = self.random.choices(*zip(*self.ACTIONS))
        print(action.__name__, client.user)
        with contextlib.suppress(OSError):  # the ledger knows what a refused client was told
            action(self, client, home, next(site for site in self.sites if site is not home))
        self.reached[client.user] |= set(self.holds(self.survivor, client.user))

    def some(self, client, site):
        """Returns a folder, and {id: uid} of some of its messages."""
        held = self.holds(site, client.user)
        folder = self.random.choice(sorted({folder for folder, _ in held.values()}) or ["INBOX"])
        ids = sorted(id for id in held if held[id][0] == folder)
        return folder, {id: held[id][1] for id in self.random.sample(ids, (len(ids) + 2) // 3)}

    # ---- users

    def gets_mail(self, client, home, copy):
        for id in client.gets_mail_by_lmtp(at=home, count=self.random.randrange(1, 8)):
            self.accepted_at[id] = time.monotonic()

    def moves(self, client, home, copy):
        folder, uids = self.some(client, home)
        target = self.random.choice([name for name in FOLDERS if name != folder])
        if uids:
            client.moves(uids, target, at=home, folder=folder)

    def deletes(self, client, home, copy):
        folder, uids = self.some(client, home)
        if uids:
            with contextlib.suppress(AssertionError):  # a repair may replace the folder just now
                client.deletes(uids, at=home, folder=folder)

    # ---- accidents

    def lose(self, client, site):
        folder, uids = self.some(client, site)
        for id in uids:
            self.accepted_at.pop(id, None)
        if uids:
            site.dovecot.adm(f"expunge -u {client.user} mailbox '{folder}' "
                             f"uid {','.join(uids.values())}", code=None)
        self.struck |= set(uids) if site is self.survivor else set()
        return set(uids)

    def home_loses_mail(self, client, home, copy):
        client.deleting |= self.lose(client, home)

    def copy_loses_mail(self, client, home, copy):
        self.lose(client, copy)

    def copy_takes_mail(self, client, home, copy):
        client.gets_mail_by_lmtp(at=copy, count=2)

    def something_crashes(self, client, home, copy):
        site = self.random.choice([home, copy])
        victim = self.random.choice([site.feed, site.dovecot, *self.cluster.nodes.values()])
        victim.kill(children=victim is not site.feed)
        victim.start()

    def link_breaks(self, client, home, copy):
        self.sites.link.cut(f"*>{copy.feed.name}")
        self.sites.link.heal()

    # ---- the operator

    def repairs(self, client, home, copy):
        name = self.random.choice([client.user, home.name, copy.name])
        self.cluster.ctl(f"repair {name} --confirm {name} --reason test", code=None)

    def looks(self, client, home, copy):
        before = time.monotonic() - DELAY_MAX_SECONDS - 2
        if self.cluster.ctl("status", code=None).stdout.startswith("OK"):
            print("status is OK")
            old = {id for id in client.accepted - client.deleting
                   if self.accepted_at.get(id, before) < before}
            assert old - set(client.reads(at=copy)) - set(client.reads(at=copy)) == set()

    ACTIONS = [(gets_mail, 8), (moves, 5), (deletes, 3), (home_loses_mail, 1), (copy_loses_mail, 1),
               (copy_takes_mail, 1), (something_crashes, 2), (link_breaks, 1), (repairs, 2),
               (looks, 3)]


@pytest.mark.parametrize("run", RUNS)
@pytest.mark.seconds(70, full=90)
def test_the_surviving_site_has_all_that_reached_it(sites, cluster, ledger, lab, seed, run):
    lab.random.seed(f"{seed} {run}")
    sites.choose_stores(run, seed)
    # Idle sweeps at the usual pace of the tests would take half of the processor time of a run.
    sites.start(*USERS, nodes=THREE_NODES, delay_ms=15,
                feed={"feed.lease_ttl": "2s", "dovecot.sweep_interval": "5s"})
    cluster.change(f"config set copy.delay_max {DELAY_MAX_SECONDS}s", confirm="copy.delay_max")
    day = Day(sites, ledger, lab.random)
    for client in day.clients:
        day.gets_mail(client, sites.home_of(client.user), None)
    sites.wait_until_equal(*USERS)
    for _ in range(lab.random.randrange(30, 70)):
        day.step()
        time.sleep(lab.random.uniform(0, 0.4))

    survivor = day.survivor
    for user in USERS:
        day.reached[user] |= set(day.holds(survivor, user))
    day.victim.burn()
    cluster.change(f"failover {day.victim.name} --old-host-is-off x", confirm=day.victim.name)
    eventually(lambda: {cluster.home_of(user) for user in USERS}, equals={survivor.name})

    def lacks(deleted_too):
        return [(client.user, id) for client in day.clients
                for id in day.reached[client.user] - day.struck - set(client.reads(at=survivor))
                if deleted_too or (id not in client.deleting)]

    assert lacks(deleted_too=False) == []
    # The copy of the survivor's own users has burnt, with their deleted mail.
    day.clients = [client for client in day.clients if sites.home_of(client.user) is day.victim]
    cluster.change(f"undelete {survivor.name} --since 1h", confirm=survivor.name)
    eventually(lambda: lacks(deleted_too=True), equals=[])
