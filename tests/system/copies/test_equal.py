"""Random IMAP operations at two sites, with kills and cuts: both stores end up equal.

Equal are folders, subscriptions, UIDVALIDITY, UIDs, GUIDs, flags, keywords, dates, sizes, Sieve
scripts, METADATA and ACLs. The four runs of the full size have each pair of Dovecot 2.3 and 2.4,
and each format.
"""
import time
from collections import Counter

import pytest

from lib.dovecot import with_attributes
from lib.lab import Process
from lib.wait import eventually

USERS = ("anna@beijing.test", "bo@beijing.test", "li@shanghai.test", "mei@shanghai.test")
RUNS = [0, *(pytest.param(run, marks=pytest.mark.full_only) for run in (1, 2, 3))]


def start_clients(lab, build, site, operations):
    clients = Process(lab, f"clients-{site.name}")
    clients.spawn(build.release / "imap_random", "--port", site.imap_port, "--ops", operations,
                  "--seed", lab.random.randrange(10**6), "--pause-ms", 80,
                  *(user for user in USERS if site.name in user))
    return clients


def accidents(sites, random):
    """Causes one accident in each step, and yields its kind. A round of eight has each kind."""
    while True:
        for kind in random.sample(["feed", "feed", "node", "dovecot"] + 4 * ["link"], 8):
            site = random.choice(list(sites))
            if kind == "link":
                sites.link.cut(f"*>{site.feed.name}")
                sites.link.heal()
            elif kind == "dovecot":
                site.dovecot.kill()
                site.dovecot.start()
            else:
                nodes = list(sites.cluster.nodes.values())
                victim = site.feed if kind == "feed" else random.choice(nodes)
                victim.kill(children=False)
                time.sleep(random.random())
                victim.start()
            yield kind


def change_attributes(sites):
    for user in USERS:
        sites.home_of(user).dovecot.set_attributes(user)


@pytest.mark.parametrize("run", RUNS)
@pytest.mark.seconds(60, full=120)
def test_stores_end_up_equal(sites, beijing, shanghai, cluster, lab, build, full, seed, run):
    sites.choose_stores(run, seed)
    sites.start(*USERS, dovecot=with_attributes, delay_ms=0)
    change_attributes(sites)

    clients = [start_clients(lab, build, site, 500 if full else 80) for site in sites]
    happened = Counter()
    for kind in accidents(sites, lab.random):
        happened[kind] += 1
        if len(happened) == 4 and not any(each.is_running() for each in clients):
            break
        time.sleep(lab.random.uniform(0, 3))
    assert [each.wait() for each in clients] == [0, 0]

    def differences():
        """A feed that was down does not know who has deleted folders, and holds them."""
        for user in cluster.held_users():
            held = sites.home_of(user).feed.events("feed.deletions_held")
            if any(f"user={user} " in line and "why=folders" in line for line in held):
                cluster.apply_plan(f"held release {user}")
        return sites.differences(*USERS)

    cluster.wait_until_whole()
    eventually(differences, equals=[])
    change_attributes(sites)
    for user in USERS:
        eventually(lambda: beijing.dovecot.attributes(user) == shanghai.dovecot.attributes(user))
    # A feed reads what a killed Dovecot could not answer after an hour, or when somebody asks.
    for user in USERS:
        eventually(lambda: cluster.ctl(f"mailbox touch {user} INBOX"))
    eventually(cluster.says_all_mail_is_twice)
    messages = sum(len(beijing.dovecot.fetch(user, "uid")) for user in USERS)
    assert messages > 0
    print(f"{messages} messages are equal at both sites, after these accidents: {dict(happened)}")
