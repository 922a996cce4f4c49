"""Status, plans and pages say what the two stores really hold, or that they do not know it."""
import re

import pytest

from lib.cluster import EXIT_RED, THREE_NODES
from lib.pager import Pager
from lib.repairs import mail_keeps_coming
from lib.wait import eventually

ANNA, BO = "anna@beijing.test", "bo@beijing.test"
LI, WU = "li@shanghai.test", "wu@shanghai.test"
NAGIOS_WARNING, NAGIOS_CRITICAL = 1, 2


def start(sites, full, *users, settings=None):
    sites.start(*users, format="maildir", nodes=THREE_NODES, settings=settings)
    if not full:
        sites.cluster.change("config set copy.delay_max 8s", confirm="copy.delay_max")
    for user in users:
        sites.home_of(user).dovecot.deliver(user, 10)
    sites.wait_until_equal(*users)
    eventually(sites.cluster.says_all_mail_is_twice)


@pytest.mark.seconds(60, full=150)
def test_new_mail_hides_no_gap_and_yellow_hides_no_loss(sites, beijing, shanghai, cluster, ledger,
                                                        lab, full):
    pager = Pager(lab)
    start(sites, full, ANNA, LI, WU, settings=pager.settings)

    with mail_keeps_coming(ledger.client(ANNA), at=beijing):
        eventually(lambda: cluster.severity() == "ok" and len(ledger.client(ANNA).accepted) > 10)
        for file in shanghai.dovecot.message_files(ANNA)[:5]:
            file.unlink()
        eventually(lambda: "MAIL_ONCE" in cluster.screen("status --nagios", code=NAGIOS_WARNING),
                   seconds=90)
    eventually(lambda: ledger.lost(shanghai), equals=[])  # the record may not know the last one
    eventually(lambda: cluster.copy_status("beijing")["messages_left"], equals=5)
    assert len(beijing.dovecot.fetch(ANNA, "guid")) - len(shanghai.dovecot.fetch(ANNA, "guid")) == 5
    assert not re.search(r"all recorded mail|beijing shanghai 100%", cluster.screen("copy status"))

    shanghai.feed.freeze()
    for user in (LI, WU):
        shanghai.dovecot.replace_home(user, shanghai.dovecot.make_directory(lab.dir / "empty"))
    shanghai.feed.thaw()
    eventually(lambda: re.match("RED MQ-FEED-INBOX-REPLACED: 2 users have lost mail",
                                cluster.screen("status", code=EXIT_RED)))
    eventually(lambda: [page for page in pager.pages("red MQ-FEED-INBOX-REPLACED")
                        if LI in page and WU in page])
    eventually(lambda: pager.pages("yellow MAIL_ONCE"))


@pytest.mark.seconds(35, full=150)
def test_plans_say_how_old_they_are_and_a_lost_home_is_red(sites, beijing, shanghai, cluster, full):
    start(sites, full, ANNA, BO)
    move = "failover beijing --to shanghai --old-host-is-off off --plan"
    eventually(lambda: re.search(r"lacks 0 of their messages as of \S+ ago.*OLD_HOST_RUNS",
                                 cluster.screen(move)))
    for typo in ("bejing --to shanghai", "beijing --to shangai"):
        line = f"failover {typo} --plan"
        eventually(lambda: re.search("there is no.* mail store", cluster.screen(line)))
        assert cluster.ctl(line, code=None).returncode != 0

    def says_that_it_does_not_know(why):
        plan = cluster.screen(move)
        assert "lacks ? of their messages" in plan and why in plan and "OLD_HOST_RUNS" not in plan
        assert "? messages would be lost" in cluster.screen("report lost-site beijing")
        assert cluster.copy_status("beijing")["messages_left"] is None
        assert cluster.severity() not in ("ok", "blue")
        return "all recorded mail" not in cluster.screen("status")

    # Dovecot stops with a message that neither the record nor the copy has.
    beijing.feed.freeze()
    beijing.dovecot.deliver(ANNA)
    beijing.dovecot.stop()
    beijing.feed.thaw()
    eventually(lambda: says_that_it_does_not_know("its Dovecot does not answer"))
    assert shanghai.dovecot.number(ANNA, "messages") == 10
    beijing.dovecot.start()
    sites.wait_until_equal(ANNA)
    eventually(cluster.says_all_mail_is_twice)

    beijing.burn()
    eventually(lambda: says_that_it_does_not_know("its feed is silent"))
    eventually(lambda: "CRITICAL - HOME_DOWN: 2 users probably have no mail" in
               cluster.screen("status --nagios", code=NAGIOS_CRITICAL), seconds=90)
    advice = eventually(lambda: re.search("clusterctl (failover .*) --plan",
                                          cluster.ask("status")["next"] or ""))
    cluster.change(f"{advice[1]} --old-host-is-off burnt", confirm="beijing")
    eventually(lambda: [cluster.home_of(user) for user in (ANNA, BO)], equals=["shanghai"] * 2)
    eventually(cluster.severity, equals="orange")


@pytest.mark.seconds(40)
def test_a_copy_that_was_rebuilt_without_a_message_is_not_believed(sites, beijing, shanghai,
                                                                   cluster, full):
    start(sites, full, ANNA)
    copy = shanghai.dovecot
    shanghai.feed.stop()

    # The mailbox has its old GUID and a higher MODSEQ, and its index knows of no expunge.
    copy.message_files(ANNA)[3].unlink()
    for file in copy.home(ANNA).rglob("dovecot.*index*"):
        file.unlink()
    copy.number(ANNA, "highestmodseq")
    copy.adm(f"mailbox update -u {ANNA} --min-highest-modseq 1000 INBOX")
    copy.adm(f"mailbox create -u {ANNA} Work")  # so the feed looks by IMAP, and trusts VANISHED
    shanghai.feed.start()
    eventually(lambda: "1 message" in cluster.screen("report lost-site beijing"))
    eventually(lambda: "MAIL_ONCE" in cluster.findings())
