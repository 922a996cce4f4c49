"""A lost site comes back with mail that was never copied. `repair` brings this mail home."""
from datetime import datetime, timezone

import pytest

from lib import repairs
from lib.repairs import crash_feed_at_work, listing, mail_keeps_coming
from lib.wait import eventually

ANNA = "anna@beijing.test"


@pytest.mark.parametrize("run", repairs.RUNS)
@pytest.mark.seconds(50, full=70)
def test_stranded_mail_comes_home_although_feeds_are_killed(sites, beijing, shanghai, cluster,
                                                            ledger, full, seed, run):
    def messages_in_the_plan():
        return cluster.ask("repair beijing --plan")["messages"]

    def plan_is_newer_than(time):
        reported = cluster.ask("repair beijing --plan")["reported_up_to"]
        return reported is not None and datetime.fromisoformat(reported) > time

    anna = ledger.client(ANNA)
    sites.choose_stores(run, seed)
    repairs.start(sites, ANNA, full)
    early = anna.gets_mail_by_lmtp(at=beijing, count=60)
    beijing.dovecot.adm(f"mailbox create -s -u {ANNA} Work")
    beijing.dovecot.adm(f"copy -u {ANNA} Work mailbox INBOX uid 1:20")
    sites.wait_until_equal(ANNA)

    # Beijing is lost. Its last changes were not copied, and one of them is a new folder.
    beijing.feed.crash()
    anna.gets_mail_by_lmtp(at=beijing, count=60)
    beijing.dovecot.adm(f"copy -u {ANNA} Work mailbox INBOX uid 81:120")
    beijing.dovecot.adm(rf"flags add -u {ANNA} '\Seen \Answered' mailbox INBOX uid 1:20")
    beijing.dovecot.adm(f"mailbox create -s -u {ANNA} Late")
    beijing.dovecot.adm(f"copy -u {ANNA} Late mailbox INBOX uid 1:5")
    beijing.dovecot.adm(f"expunge -u {ANNA} mailbox INBOX uid 40,41")
    stranded = listing(beijing, ANNA, "mailbox guid") - listing(shanghai, ANNA, "mailbox guid")
    assert len(stranded) == 105
    beijing.dovecot.kill()

    # Anna gets another home, and goes on there.
    cluster.change(f"failover {ANNA} --to shanghai --old-host-is-off killed", confirm=ANNA)
    eventually(lambda: cluster.home_of(ANNA), equals="shanghai")
    # A deletion before the first report of the new home would count as a loss.
    eventually(lambda: cluster.is_led_by("shanghai", ANNA, "INBOX"))
    late = anna.gets_mail_by_lmtp(at=shanghai, count=10)
    shanghai.dovecot.adm(rf"flags add -u {ANNA} '\Flagged' mailbox INBOX uid 10:30")
    anna.deletes(early[49:52], at=shanghai)

    # Beijing returns as a copy. The plan is complete as soon as it says so.
    returned = datetime.now(timezone.utc)
    assert not plan_is_newer_than(returned)
    beijing.dovecot.start()
    beijing.feed.start()
    eventually(lambda: plan_is_newer_than(returned))
    assert messages_in_the_plan() >= 105

    # Beijing gets the new mail, and keeps what only it has.
    eventually(lambda: {(id,) for id in late} <= listing(beijing, ANNA, "hdr.subject"))
    eventually(messages_in_the_plan, equals=105)
    assert stranded - listing(beijing, ANNA, "mailbox guid") == set()

    # Each kill hits another step: the copy collects the mail, or the home gets it or moves it.
    numbered = listing(shanghai, ANNA, "mailbox uid guid")
    victims = (beijing, shanghai, shanghai) if full else (beijing, shanghai)
    with mail_keeps_coming(anna, at=shanghai):
        cluster.change("repair beijing", confirm="beijing")
        assert any([crash_feed_at_work(site, ANNA, "rejoin", 0.1) for site in victims])
        eventually(lambda: stranded - listing(shanghai, ANNA, "mailbox guid"), equals=set(),
                   seconds=120)

    repairs.assert_a_clean_end(sites, ANNA)
    assert stranded - listing(shanghai, ANNA, "mailbox guid") == set()
    assert numbered - listing(shanghai, ANNA, "mailbox uid guid") == set()
    assert ledger.lost(shanghai) == ledger.lost(beijing) == []
    assert ledger.undeleted(shanghai) == []
    assert ledger.renumbered() == ledger.reused_numbers() == []
    eventually(messages_in_the_plan, equals=0)


@pytest.mark.parametrize("run", repairs.RUNS)
@pytest.mark.seconds(40)
def test_stranded_mail_comes_home_although_its_folder_was_deleted(sites, beijing, shanghai, cluster,
                                                                  ledger, full, seed, run):
    anna = ledger.client(ANNA)
    sites.choose_stores(run, seed)
    repairs.start(sites, ANNA, full)
    anna.gets_mail_by_lmtp(at=beijing)
    beijing.dovecot.adm(f"mailbox create -s -u {ANNA} Work")
    deleted = anna.appends(at=beijing, count=3, folder="Work")
    sites.wait_until_equal(ANNA)
    eventually(cluster.says_all_mail_is_twice)
    beijing.feed.crash()
    anna.appends(at=beijing, count=2, folder="Work")

    cluster.change(f"failover {ANNA} --to shanghai --old-host-is-off killed", confirm=ANNA)
    eventually(lambda: cluster.is_led_by("shanghai", ANNA, "Work"))
    with anna.imap(shanghai) as imap:
        imap.delete("Work")
        if (run + seed) % 2:
            imap.create("Work")
            anna.appends(at=shanghai, folder="Work")
    anna.deleting.update(deleted)
    anna.deleted.update(deleted)

    beijing.feed.start()
    eventually(lambda: set(deleted) & set(anna.reads(at=beijing)), equals=set())
    eventually(lambda: cluster.ask("repair beijing --plan")["messages"], equals=2)
    cluster.change("repair beijing", confirm="beijing")
    repairs.assert_a_clean_end(sites, ANNA)
    assert ledger.lost(shanghai) == ledger.undeleted(shanghai) == []
    eventually(cluster.says_all_mail_is_twice)
