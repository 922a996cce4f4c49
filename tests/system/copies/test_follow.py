"""Each of two sites has a copy of the other's mail, and the copy follows its home."""
import base64
import time

import pytest

from lib import shadows
from lib.cluster import THREE_NODES
from lib.dovecot import versions
from lib.wait import eventually

ANNA, LI = "anna@beijing.test", "li@shanghai.test"
pytestmark = pytest.mark.seconds(25)


@pytest.mark.quick
def test_mail_flags_deletions_and_folders_follow(sites, beijing, shanghai, cluster):
    sites.start(ANNA, LI)
    beijing.dovecot.deliver(ANNA, 30)
    shanghai.dovecot.deliver(LI, 20)
    sites.wait_until_equal(ANNA, LI)

    beijing.dovecot.adm(rf"flags add -u {ANNA} '\Seen Urgent' mailbox INBOX uid 1:5")
    beijing.dovecot.adm(f"expunge -u {ANNA} mailbox INBOX uid 6")
    beijing.dovecot.adm(f"mailbox create -s -u {ANNA} Work")
    beijing.dovecot.adm(f"move -u {ANNA} Work mailbox INBOX uid 10:12")
    sites.wait_until_equal(ANNA)
    assert shanghai.dovecot.number(ANNA, "messages") == 26
    eventually(cluster.severity, equals="ok")


@pytest.mark.seconds(40)
def test_an_expunge_during_a_run_costs_an_sdbox_no_other_message(sites, beijing, shanghai, ledger):
    """The home has offered the last message, and is still sending the large one before it."""
    sites.start(ANNA, format="sdbox")
    anna = ledger.client(ANNA)
    anna.appends(at=beijing)
    sites.wait_until_equal(ANNA)
    [inbox] = shanghai.dovecot.home(ANNA).glob("**/INBOX/dbox-Mails")
    copy_again = shadows.stop_copying(ANNA, to=shanghai)
    anna.appends(at=beijing, count=20)
    anna.appends(at=beijing, size=20_000_000)
    anna.appends(at=beijing)
    copy_again()
    while not list(inbox.glob(".temp*")) and not (inbox / "u.2").exists():
        time.sleep(0.005)
    shanghai.feed.freeze()
    beijing.dovecot.adm(f"expunge -u {ANNA} mailbox INBOX uid 23")
    shanghai.feed.thaw()
    anna.appends(at=beijing)
    sites.wait_until_equal(ANNA)
    assert "lost uid" not in shanghai.dovecot.log()


def test_a_deleted_folder_does_not_stay_subscribed_at_the_copy(sites, beijing, shanghai):
    sites.start(ANNA)
    beijing.dovecot.deliver(ANNA)
    beijing.dovecot.adm(f"mailbox create -s -u {ANNA} Gone")
    sites.wait_until_equal(ANNA)

    # A slow run subscribes at the copy after the user has unsubscribed at home.
    beijing.feed.crash()
    beijing.dovecot.adm(f"mailbox delete -s -u {ANNA} Gone")
    shanghai.dovecot.adm(f"mailbox unsubscribe -u {ANNA} Gone")
    shanghai.dovecot.adm(f"mailbox subscribe -u {ANNA} Gone")
    beijing.feed.start()
    sites.wait_until_equal(ANNA)
    assert beijing.dovecot.adm(f"mailbox list -s -u {ANNA}") == ""


def test_subscriptions_follow_a_renamed_folder(sites, beijing, shanghai):
    sites.start(ANNA)
    beijing.dovecot.deliver(ANNA)
    beijing.dovecot.adm(f"mailbox create -s -u {ANNA} Old")
    sites.wait_until_equal(ANNA)

    beijing.feed.freeze()  # one run sees the new name and its subscription
    beijing.dovecot.adm(f"mailbox rename -s -u {ANNA} Old New")
    shanghai.dovecot.adm(f"mailbox subscribe -u {ANNA} Old-temp-1")  # as a crash leaves it
    beijing.feed.thaw()
    sites.wait_until_equal(ANNA)
    assert shanghai.dovecot.adm(f"mailbox list -s -u {ANNA}").split() == ["New"]


def test_a_crash_leaves_no_probe_folder_at_home(sites, beijing):
    users = [f"u{n}@beijing.test" for n in range(6)]  # only the first runs of a feed probe again
    sites.start(*users, feed={"copy.runs_max": 1})
    for user in users:
        beijing.dovecot.deliver(user)
    sites.wait_until_equal(*users)

    beijing.feed.crash()
    for user in users:
        beijing.dovecot.adm(f"mailbox create -u {user} mailquorum-work-probe-beijing")
    beijing.feed.start()
    sites.wait_until_equal(*users)


def test_copying_goes_on_after_a_crash_of_either_feed(sites, beijing, shanghai):
    sites.start(ANNA)
    beijing.dovecot.deliver(ANNA)
    sites.wait_until_equal(ANNA)

    shanghai.feed.crash()
    beijing.dovecot.deliver(ANNA, 5)
    assert sites.differences(ANNA) != []
    shanghai.feed.start()
    sites.wait_until_equal(ANNA)

    beijing.dovecot.deliver(ANNA, 20)
    beijing.feed.crash()  # it is still copying the last of these messages
    beijing.dovecot.deliver(ANNA, 20)
    beijing.feed.start()
    sites.wait_until_equal(ANNA)
    assert shanghai.dovecot.number(ANNA, "messages") == 46


@pytest.mark.seconds(45)
def test_new_mail_is_copied_while_a_repair_waits_for_the_nodes(sites, beijing, shanghai, cluster):
    sites.start(ANNA, nodes=THREE_NODES)
    beijing.dovecot.deliver(ANNA)
    sites.wait_until_read_back(ANNA)

    # The feed of the copy reaches only the node of its own site.
    for node in cluster.nodes_at("shanghai"):
        node.kill()
    eventually(lambda: cluster.change(f"repair {ANNA}", confirm=ANNA), equals=None)
    eventually(lambda: beijing.feed.events("copy.failed"))
    beijing.dovecot.deliver(ANNA)
    sites.wait_until_equal(ANNA)
    eventually(lambda: "(clusterctl feed list)" in cluster.findings()["MQ-COPY-USER"]["text"])


@pytest.mark.seconds(30)
def test_a_gap_that_a_cut_run_has_left_is_named_and_repaired(sites, beijing, shanghai, cluster,
                                                             link, lab):
    def uids_at_the_copy():
        return [int(uid) for uid, in shanghai.dovecot.fetch(ANNA, "uid")]

    sites.start(ANNA, format="maildir", delay_ms=0)
    beijing.dovecot.deliver(ANNA)
    sites.wait_until_read_back(ANNA)

    # The messages 2 and 4 have one GUID, so dsync saves both before the large one between them.
    noise = base64.encodebytes(lab.random.randbytes(4_000_000)).decode()
    beijing.feed.freeze()
    beijing.dovecot.deliver(ANNA)
    beijing.dovecot.adm(f"save -u {ANNA}", input=f"Subject: x\n\n{noise}")
    beijing.dovecot.adm(f"copy -u {ANNA} INBOX mailbox INBOX uid 2")
    link.command("rate 50000", "mail-beijing>mail-shanghai")
    beijing.feed.thaw()
    eventually(lambda: len(list(shanghai.dovecot.home(ANNA).glob("Maildir/???/*"))) >= 3)
    link.cut("mail-beijing>mail-shanghai")
    eventually(uids_at_the_copy, equals=[1, 2, 4])

    link.command("rate 0", "mail-beijing>mail-shanghai")
    link.heal()
    cluster.change("config set copy.delay_max 8s", confirm="copy.delay_max")
    eventually(lambda: "MAIL_ONCE" in cluster.findings())
    eventually(lambda: cluster.copy_status("beijing")["messages_left"], equals=1)
    cluster.change(f"repair {ANNA}", confirm=ANNA)
    sites.wait_until_equal(ANNA)
    eventually(cluster.says_all_mail_is_twice)


@pytest.mark.seconds(55)
def test_highestmodseq_of_the_home_catches_up_with_the_copy(sites, beijing, shanghai):
    def modseq(site):
        return site.dovecot.number(ANNA, "highestmodseq", "Many")

    shanghai.dovecot.version = versions()[0]
    sites.start(ANNA, format="maildir")
    beijing.dovecot.deliver(ANNA, 70)
    sites.wait_until_equal(ANNA)

    # The home counts one command once, and Dovecot 2.3 at the copy counts each message.
    beijing.feed.freeze()
    beijing.dovecot.adm(f"mailbox create -u {ANNA} Many")
    beijing.dovecot.adm(f"copy -u {ANNA} Many mailbox INBOX all")
    before = modseq(beijing)
    beijing.feed.thaw()
    sites.wait_until_equal(ANNA)
    if shanghai.dovecot.version == "2.3":
        assert modseq(shanghai) > before + 50  # COPIER_MODSEQ_GAP
    eventually(lambda: modseq(beijing) >= modseq(shanghai))
