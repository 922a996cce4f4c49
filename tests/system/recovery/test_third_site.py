"""Singapore gets the mail of both homes, delays nothing, and serves everybody after both burn."""
import os
import re
import time

import pytest

from lib.cluster import EXIT_NO_QUORUM, FIVE_NODES, STANDBY, THREE_NODES, printed
from lib.dovecot import versions
from lib.repairs import assert_a_clean_end, has_ended
from lib.wait import eventually

ANNA, LI = "anna@beijing.test", "li@shanghai.test"
TO_SINGAPORE = "*>mail-singapore"


@pytest.fixture
def singapore(sites):
    return sites.add_singapore()


def start(sites, *users, nodes=THREE_NODES, feed=None):
    sites.start(*users, nodes=nodes | STANDBY, paired=False, delay_ms=15,
                feed={"feed.lease_ttl": "2s", **(feed or {})})
    if ANNA in users:
        sites.beijing.dovecot.number(ANNA, "messages")  # this makes her INBOX
        eventually(lambda: sites.cluster.home_of(ANNA), equals="beijing")
    sites.pair()


def lag(cluster):
    rows = cluster.ask("status")["third_stores"]
    assert [row["store"] for row in rows] == ["singapore"]
    return rows[0]["messages_left"], rows[0]["users_waiting"]


def recorded(cluster):
    return {row["store"]: row["messages"] for row in cluster.ask(f"home show {ANNA}")["stores"]}


def all_messages(site):
    users = site.dovecot.users_file
    return set(site.dovecot.table(f"fetch -F {users} 'user mailbox uid guid' all"))


@pytest.mark.seconds(90, full=2400)
def test_both_sites_burn_and_are_rebuilt_from_singapore(sites, beijing, shanghai, singapore,
                                                        cluster, ledger, lab, link, full):
    count = int(os.environ.get("MQ_USERS", 2000)) if full else 6
    homes = {ledger.client(f"u{n}@{site.name}.test"): site
             for n in range(count // 2) for site in (beijing, shanghai)}
    patience = 60 + count
    for client, home in homes.items():
        client.gets_files(at=home, count=2)
        client.gets_files(at=home, directory=".Work")
    for site in sites:
        site.dovecot.format = site.dovecot.format if site is singapore else "maildir"
        site.dovecot.version = versions()[0] if full else site.dovecot.version
    start(sites, *(client.user for client in homes), nodes=FIVE_NODES if full else THREE_NODES,
          feed={"dovecot.sweep_interval": "10s", "feed.lease_ttl": "15s"} if full else {})
    for client, home in homes.items():
        client.reads(at=home)  # the ledger notes the UIDs
    eventually(lambda: lag(cluster), equals=(0, 0), seconds=patience)
    eventually(lambda: len(all_messages(singapore)), equals=3 * count)

    # Both data centres have the last message. The plan must name it all the same.
    link.cut(TO_SINGAPORE)
    first, standby = next(iter(homes)), cluster.nodes["sg1"]
    (last,) = first.gets_mail_by_lmtp(at=beijing)
    eventually(lambda: [store["messages"] for store in standby.ask("store list --local")["stores"]
                        if store["shard"] == "mail-beijing"].count(3 * count // 2 + 1), equals=2)
    lab.burn([cluster.nodes["wit1"]])
    for site in (beijing, shanghai):
        site.burn()
    link.heal()
    began = time.time()
    eventually(lambda: "clusterctl recover" in standby.ctl("status", EXIT_NO_QUORUM).stdout)
    plan = standby.ask("recover --plan")
    assert [store["messages_only_there"] for store in plan["stores"]] == [1, 1]
    named = standby.ctl("report lost-site beijing shanghai --local -o csv", code=None).stdout
    assert re.findall(r"^message,(.*?),", named, re.MULTILINE) == [first.user]
    screen = standby.ctl(f"recover --apply {plan['hash']} --reason fire").stdout
    moves = printed(screen, "failover")
    for line in moves:
        standby.ctl(f"{line} --no-wait --confirm {line.split()[1]} --reason fire")
    eventually(lambda: [row for row in standby.ask("home list")["homes"]
                        if row["home"] != "singapore"], equals=[], seconds=patience)
    commands, seconds = 3 + len(moves), time.time() - began
    print(f"singapore is the home of {count} users after {commands} commands and {seconds:.0f} s")
    assert commands <= 5 and (seconds <= 600 or not full)
    assert ledger.lost(singapore) == [(first.user, last)] and ledger.renumbered() == []
    first.accepted.remove(last)
    for client in list(homes)[:6]:
        client.gets_mail_by_lmtp(at=singapore)

    began = time.time()
    cluster.bind(screen)
    for site in (beijing, shanghai):
        site.lose_disks()
    for line in printed(screen, "member add"):
        cluster.add_again(line)
    for site in (beijing, shanghai):
        site.dovecot.start()
        site.feed.start()
    eventually(cluster.says_all_mail_is_twice, seconds=patience)
    for site in (beijing, shanghai):
        eventually(lambda: all_messages(site) ^ all_messages(singapore), equals=set(),
                   seconds=patience)
    print(f"both sites were rebuilt in {time.time() - began:.0f} s")
    sites.wait_until_equal(*(client.user for client in list(homes)[:6]))
    assert ledger.lost(beijing) == ledger.lost(shanghai) == []
    assert ledger.renumbered() == ledger.reused_numbers() == []
    eventually(cluster.says_all_mail_is_twice, seconds=patience)


@pytest.mark.seconds(70)
def test_the_absence_of_singapore_is_yellow_and_delays_nothing(sites, beijing, shanghai, singapore,
                                                               cluster, ledger, link):
    anna = ledger.client(ANNA)
    start(sites, ANNA, LI)
    cluster.change("config set copy.delay_max 8s", confirm="copy.delay_max")
    old = anna.gets_mail_by_lmtp(at=beijing, count=3)
    sites.wait_until_equal(ANNA)
    eventually(lambda: lag(cluster), equals=(0, 0))

    # The run to Singapore has locked the INBOX, and would need hours.
    link.command("rate 20", TO_SINGAPORE)
    anna.gets_mail_by_lmtp(at=beijing, size=5_000_000)
    eventually(lambda: "COPY_BEHIND" in cluster.findings())
    anna.gets_mail_by_lmtp(at=beijing)
    eventually(lambda: ledger.lost(shanghai), equals=[])
    assert [line for line in beijing.feed.events("copy.failed") if "lock" in line] == []

    singapore.burn()
    anna.deletes(old[:2], at=beijing)
    anna.gets_mail_by_lmtp(at=beijing, count=4)
    eventually(lambda: ledger.lost(shanghai) + ledger.undeleted(shanghai), equals=[])
    eventually(lambda: {"FEED_SILENT", "NODE_DOWN", "COPY_BEHIND"} <= set(cluster.findings()))
    eventually(cluster.severity, equals="yellow")
    assert lag(cluster)[0] > 0

    link.command("rate 0", TO_SINGAPORE)
    singapore.come_back()
    sites.wait_until_equal(ANNA)
    assert ledger.lost(singapore) == ledger.undeleted(singapore) == []
    eventually(cluster.says_all_mail_is_twice)

    cluster.apply_plan("copy off singapore")
    eventually(lambda: cluster.ask("status")["third_stores"], equals=[])
    late = anna.gets_mail_by_lmtp(at=beijing)
    eventually(lambda: ledger.lost(shanghai), equals=[])
    assert ledger.lost(singapore) == [(ANNA, *late)]


@pytest.mark.seconds(90)
def test_singapore_gives_the_new_home_what_only_it_has_got(sites, beijing, shanghai, singapore,
                                                           cluster, ledger, link):
    anna = ledger.client(ANNA)
    start(sites, ANNA, LI)
    cluster.change("config set copy.delay_max 8s", confirm="copy.delay_max")
    anna.gets_mail_by_lmtp(at=beijing, count=3)
    sites.wait_until_equal(ANNA)

    # Two sites have this mail, so only the lag of Shanghai says that something is wrong.
    link.cut("*>mail-shanghai")
    deleted, moved = anna.gets_mail_by_lmtp(at=beijing, count=2)
    eventually(lambda: recorded(cluster), equals={"beijing": 5, "shanghai": 3, "singapore": 5})
    eventually(lambda: cluster.findings().get("COPY_BEHIND", {}).get("object"), equals="shanghai")
    beijing.burn()
    link.heal()
    plan = eventually(lambda: cluster.ask("failover beijing --to shanghai --plan"))
    assert plan["messages_missing"] == 2
    cluster.change("failover beijing --to shanghai --old-host-is-off fire --no-wait", "beijing")
    eventually(lambda: cluster.home_of(ANNA), equals="shanghai")
    anna.gets_mail_by_lmtp(at=shanghai)
    eventually(lambda: recorded(cluster)["shanghai"], equals=4)

    eventually(lambda: "FEED_SILENT" in cluster.findings())  # so the plan does not choose Beijing
    assert cluster.ask(f"repair {ANNA} --plan")["messages"] == 2
    cluster.change(f"repair {ANNA}", confirm=ANNA)
    eventually(lambda: has_ended(cluster, ANNA))
    assert ledger.lost(shanghai) == ledger.lost(singapore) == ledger.doubled(singapore) == []

    # Beijing has the same two messages, and must not bring them home again.
    anna.deletes([deleted], at=shanghai)
    anna.moves([moved], "Work", at=shanghai)
    eventually(lambda: ledger.undeleted(singapore) + ledger.doubled(singapore), equals=[])
    beijing.come_back()
    eventually(lambda: "clusterctl repair beijing" in cluster.details())
    cluster.change("repair beijing", confirm="beijing")
    assert_a_clean_end(sites, ANNA)
    assert ledger.lost(beijing) == ledger.reused_numbers() == []
    assert ledger.undeleted(shanghai) == ledger.doubled(shanghai) == []
    eventually(cluster.says_all_mail_is_twice)


@pytest.mark.seconds(70)
def test_a_restore_from_the_copy_that_lags_deletes_nothing_in_the_other(sites, beijing, singapore,
                                                                        cluster, ledger, link):
    anna = ledger.client(ANNA)
    start(sites, ANNA, LI)
    anna.gets_mail_by_lmtp(at=beijing, count=5)
    sites.wait_until_equal(ANNA)
    link.cut("*>mail-shanghai")
    anna.gets_mail_by_lmtp(at=beijing, count=3)
    eventually(lambda: recorded(cluster), equals={"beijing": 8, "shanghai": 5, "singapore": 8})
    beijing.feed.crash()
    beijing.dovecot.replace_home(ANNA, beijing.dovecot.make_directory(beijing.dovecot.dir / "new"))
    anna.gets_mail_by_lmtp(at=beijing)
    link.heal()
    beijing.feed.start()
    eventually(lambda: "the copy in singapore" in cluster.screen(f"repair {ANNA} --plan"))

    for store in ("shanghai", "singapore", "shanghai"):  # the operator knows better
        cluster.change(f"repair {store}", confirm=store)
        eventually(lambda: has_ended(cluster, ANNA))
    assert_a_clean_end(sites, ANNA)
    assert ledger.lost(beijing) == ledger.reused_numbers() == []
