"""An accident at the home does not reach the copy, and the copy takes over from a lost site."""
import time

import pytest

from lib import repairs
from lib.cluster import THREE_NODES
from lib.lab import run
from lib.wait import eventually

ANNA, LI = "anna@beijing.test", "li@shanghai.test"


@pytest.mark.seconds(45)
def test_mail_that_no_client_has_deleted_stays_until_it_is_released(sites, beijing, shanghai,
                                                                    cluster):
    sites.start(ANNA, format="maildir")
    beijing.dovecot.deliver(ANNA, 40)
    sites.wait_until_read_back(ANNA)
    beijing.feed.wait_for_sweeps(3)  # it trusts hints only after a whole look behind the first one

    # While a delivery locks the Maildir, Dovecot's listing counts the lost mail with the new.
    old_files = beijing.dovecot.message_files(ANNA)
    lock = beijing.dovecot.home(ANNA) / "Maildir/dovecot-uidlist.lock"
    beijing.feed.freeze()
    beijing.dovecot.deliver(ANNA, 2)
    eventually(lambda: lock.touch(exist_ok=False) is None)
    for file in old_files:
        file.unlink()
    beijing.feed.thaw()
    time.sleep(3)  # nothing shows that the feed has looked
    lock.unlink()
    eventually(lambda: (cluster.held_users(), shanghai.dovecot.number(ANNA, "messages")),
               equals=({ANNA}, 42))

    eventually(lambda: cluster.apply_plan(f"held release {ANNA}"))
    sites.wait_until_equal(ANNA)
    assert shanghai.dovecot.number(ANNA, "messages") == 2


@pytest.mark.seconds(30)
def test_a_store_that_is_not_mounted_empties_no_copy(sites, beijing, shanghai, cluster, lab):
    sites.start(LI)
    shanghai.dovecot.deliver(LI, 20)
    sites.wait_until_equal(LI)
    eventually(cluster.says_all_mail_is_twice)
    before = beijing.dovecot.contents(LI)

    volume = shanghai.dovecot.home(LI).rename(lab.dir / "volume")
    shanghai.dovecot.deliver(LI, 2)  # Dovecot makes a new INBOX for them
    eventually(lambda: "MQ-COPY-USER" in cluster.findings())
    assert beijing.dovecot.contents(LI) == before

    shanghai.dovecot.replace_home(LI, volume)
    shanghai.dovecot.deliver(LI)
    sites.wait_until_equal(LI)
    assert beijing.dovecot.number(LI, "messages") == 21


def start_with_mail_around_a_snapshot(sites, anna, snapshot):
    """Two messages are older than the snapshot of the home, and two are newer."""
    sites.start(ANNA, nodes=THREE_NODES, feed={"feed.lease_ttl": "2s"})
    anna.gets_mail_by_lmtp(at=sites.beijing, count=2)
    sites.wait_until_equal(ANNA)
    eventually(lambda: run("cp", "-aT", sites.beijing.dovecot.home(ANNA), snapshot))
    anna.gets_mail_by_lmtp(at=sites.beijing, count=2)


@pytest.mark.parametrize("new, feed", [
    pytest.param(new, feed, marks=[] if (new, feed) == (2, "is slow") else pytest.mark.full_only)
    for new in (1, 2, 3) for feed in ("is slow", "is off", "runs")])
@pytest.mark.seconds(80)
def test_new_mail_hides_no_home_that_went_back_to_a_snapshot(sites, beijing, shanghai, cluster,
                                                             ledger, lab, new, feed):
    anna = ledger.client(ANNA)
    start_with_mail_around_a_snapshot(sites, anna, lab.dir / "snapshot")
    sites.wait_until_equal(ANNA)
    eventually(cluster.says_all_mail_is_twice)

    # The new messages get the UIDs of those that only the copy still has.
    beijing.feed.stop() if feed == "is off" else beijing.feed.freeze()
    beijing.dovecot.replace_home(ANNA, lab.dir / "snapshot")
    if feed == "runs":
        beijing.feed.thaw()
        eventually(cluster.held_users, equals={ANNA})
    anna.gets_mail_by_lmtp(at=beijing, count=new)
    beijing.feed.start() if feed == "is off" else beijing.feed.thaw()
    eventually(lambda: "clusterctl repair" in cluster.details(), seconds=90)

    cluster.change(f"repair {ANNA}", confirm=ANNA)
    repairs.assert_a_clean_end(sites, ANNA)
    assert ledger.lost(beijing) == ledger.lost(shanghai) == []
    eventually(cluster.says_all_mail_is_twice)

    # Mail programs have seen other messages under these UIDs, so they must load all again.
    uidvalidity = beijing.dovecot.number(ANNA, "uidvalidity") + 100
    shanghai.feed.freeze()  # a run would take the new number to the copy within seconds
    beijing.dovecot.adm(f"mailbox update --uid-validity {uidvalidity} -u {ANNA} INBOX")
    eventually(lambda: cluster.copy_status("beijing")["messages_left"], equals=len(anna.accepted))
    eventually(lambda: not cluster.says_all_mail_is_twice())
    cluster.change(f"repair {ANNA}", confirm=ANNA)
    shanghai.feed.thaw()
    repairs.assert_a_clean_end(sites, ANNA)
    assert ledger.lost(beijing) == ledger.lost(shanghai) == []
    eventually(cluster.says_all_mail_is_twice)


@pytest.mark.seconds(35)
def test_undelete_brings_back_what_a_snapshot_has_taken_unnoticed(sites, beijing, shanghai, cluster,
                                                                  ledger, lab):
    anna = ledger.client(ANNA)
    start_with_mail_around_a_snapshot(sites, anna, lab.dir / "snapshot")
    beijing.dovecot.adm(f"mailbox create -u {ANNA} New")
    anna.appends(at=beijing, count=2, folder="New")
    sites.wait_until_equal(ANNA)
    eventually(cluster.says_all_mail_is_twice)

    # No UIDNEXT falls, and no message stays under a reused UID.
    beijing.feed.stop()
    beijing.dovecot.replace_home(ANNA, lab.dir / "snapshot")
    anna.moves(anna.gets_mail_by_lmtp(at=beijing, count=2), "Work", at=beijing)
    beijing.feed.start()
    eventually(lambda: len(shanghai.dovecot.fetch(ANNA, "uid", "mailbox Work")), equals=2)
    assert ledger.destroyed(shanghai) == []

    for command in (f"repair {ANNA}", f"undelete {ANNA} --since 1h"):
        cluster.change(command, confirm=ANNA)
        eventually(lambda: repairs.has_ended(cluster, ANNA), seconds=120)
    assert ledger.lost(beijing) == ledger.doubled(beijing) == []


@pytest.mark.seconds(45)
def test_the_users_of_a_lost_site_get_another_home(sites, beijing, shanghai, cluster, lab):
    # More users than a feed takes over at the same time (TAKEOVER_USERS), and before all others.
    unreadable = [f"a{n}@beijing.test" for n in range(1, 10)]
    sites.start(ANNA, *unreadable)
    for user in (ANNA, *unreadable):
        beijing.dovecot.deliver(user)
    sites.wait_until_equal(ANNA, *unreadable)
    eventually(cluster.says_all_mail_is_twice)
    for user in unreadable:
        (lab.dir / "file").touch()
        shanghai.dovecot.replace_home(user, lab.dir / "file")

    lab.kill([beijing.feed, beijing.dovecot])
    uidnext = shanghai.dovecot.number(ANNA, "uidnext")
    cluster.change("failover beijing --to shanghai --old-host-is-off killed --no-wait", "beijing")
    eventually(lambda: cluster.home_of(ANNA), equals="shanghai")
    assert [user for user in unreadable if cluster.home_of(user) == "shanghai"] == []
    # The new home repeats no UID that the lost site may have given out.
    assert shanghai.dovecot.number(ANNA, "uidnext") >= uidnext + 100_000
    shanghai.dovecot.deliver(ANNA, 3)

    beijing.dovecot.start()
    beijing.feed.start()
    sites.wait_until_equal(ANNA)
    assert beijing.dovecot.number(ANNA, "messages") == 4
