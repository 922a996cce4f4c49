"""The copy keeps deleted mail for its retention, and `clusterctl undelete` brings it back."""
import time
from datetime import datetime, timezone

import pytest

from lib import builds, repairs
from lib.cluster import THREE_NODES
from lib.lab import run as run_program
from lib.pager import Pager
from lib.wait import eventually

ANNA = "anna@beijing.test"


def moment():
    """Returns a time after all that has happened so far. Dovecot's clock has whole seconds."""
    time.sleep(1.1)
    return datetime.now(timezone.utc).strftime("%Y-%m-%dT%H:%M:%SZ")


def mail_of(site):
    """Returns what `undelete` must bring back of each message."""
    return sorted((*row[:-1], *sorted(set(row[-1].split()) - {r"\Recent"}))
                  for row in site.dovecot.fetch(ANNA, "mailbox guid date.received flags"))


def kept_at(site):
    """Dovecot 2.3 may keep a message twice."""
    return len({file.read_bytes() for file in site.dovecot.kept_files(ANNA)})


def undelete(cluster, words):
    cluster.change(f"undelete {words}", confirm=words.split()[0])


@pytest.mark.parametrize("run", repairs.RUNS)
@pytest.mark.seconds(50)
@pytest.mark.sanitized(*builds.ALL)
def test_deleted_mail_comes_back_once_with_folder_flags_and_date(sites, beijing, shanghai, cluster,
                                                                 ledger, full, seed, run):
    anna, home = ledger.client(ANNA), beijing.dovecot
    sites.choose_stores(run, seed)
    repairs.start(sites, ANNA, full)
    letters = anna.gets_mail_by_lmtp(at=beijing, count=30)
    home.adm(rf"flags add -u {ANNA} '\Seen Urgent' mailbox INBOX uid 1:12")
    anna.moves(letters[10:15], to="Work/B&APw-ro", at=beijing)
    sites.wait_until_equal(ANNA)
    anna.deletes(letters[:1], at=beijing)
    sites.wait_until_equal(ANNA)
    since, before = moment(), mail_of(beijing)

    # Anna deletes mail in three ways, and files two messages.
    anna.deletes(letters[1:4], at=beijing)
    anna.moves(letters[4:8], to="Trash", at=beijing)
    sites.wait_until_equal(ANNA)
    anna.deletes(letters[4:8], at=beijing, folder="Trash")
    home.adm(f"mailbox delete -u {ANNA} Work/Büro")
    anna.moves(letters[20:22], to="Filed", at=beijing)
    sites.wait_until_equal(ANNA)
    assert ledger.undeleted(shanghai) == ledger.destroyed(shanghai) == []
    filed = [message for message in mail_of(beijing) if message[0] == "Filed"]

    # The record counts the deleted folder until the copy has reported its end.
    eventually(lambda: cluster.ask(f"undelete {ANNA} --since {since} --plan")["messages"], equals=7)
    plan = cluster.ask(f"undelete {ANNA} --since {since} --plan")
    assert plan["messages"] == 7
    assert [row["moved_here"] for row in plan["folders"] if row["folder"] == "Filed"] == [2]
    beijing.feed.crash()
    undelete(cluster, f"{ANNA} --since {since}")
    assert "not finished" in cluster.screen(f"undelete {ANNA} --since {since} --folder X --plan")
    beijing.feed.start()
    repairs.crash_feed_at_work(beijing, ANNA, "rejoin", 0.1)
    repairs.assert_a_clean_end(sites, ANNA)
    unfiled = [message for message in before if ("Filed", *message[1:]) not in filed]
    assert mail_of(beijing) == sorted(unfiled + filed)
    eventually(lambda: cluster.ask(f"undelete {ANNA} --since {since} --moved --plan")["messages"],
               equals=len(filed))

    undelete(cluster, f"beijing --since {since} --moved --folder INBOX")
    repairs.assert_a_clean_end(sites, ANNA)
    assert mail_of(beijing) == sorted(before + filed)


@pytest.mark.seconds(40)
def test_a_fire_during_a_move_loses_nothing_and_the_survivor_undeletes(sites, beijing, shanghai,
                                                                       cluster, ledger, full):
    anna = ledger.client(ANNA)
    sites.start(ANNA, nodes=THREE_NODES, feed={"copy.bandwidth_max": "200KB"})
    letters = anna.gets_mail_by_lmtp(at=beijing, count=100 if full else 25, size=40000)
    anna.gets_mail_by_lmtp(at=beijing)
    sites.wait_until_equal(ANNA)
    since = moment()
    anna.deletes(letters[:3], at=beijing)
    sites.wait_until_equal(ANNA)

    # dsync takes the INBOX before Work, so the loss comes before the gain.
    anna.moves(letters[3:], to="Work", at=beijing)
    eventually(lambda: "Work" in shanghai.dovecot.adm(f"mailbox list -u {ANNA}"))
    assert ledger.lost(shanghai) == []
    beijing.burn()
    assert ledger.lost(shanghai) == []

    eventually(lambda: cluster.change(f"failover {ANNA} --to shanghai --old-host-is-off burnt",
                                      confirm=ANNA) or True)
    eventually(lambda: cluster.home_of(ANNA), equals="shanghai")
    undelete(cluster, f"{ANNA} --since {since}")
    eventually(lambda: set(anna.reads(at=shanghai)), equals=anna.accepted)


@pytest.mark.seconds(35)
def test_only_the_end_of_the_retention_destroys_mail(sites, beijing, shanghai, cluster, ledger):
    anna, copy = ledger.client(ANNA), shanghai.dovecot
    sites.start(ANNA, nodes=THREE_NODES, feed={"feed.lease_ttl": "2s"})
    letters = anna.gets_mail_by_lmtp(at=beijing, count=5)
    sites.wait_until_equal(ANNA)

    # A copy that cannot keep mail deletes none, and says so.
    kept = (copy.dir / "kept").rename(copy.dir / "away")
    copy.kept.mkdir()  # the mount point of a disk that is missing
    anna.deletes(letters[:2], at=beijing)
    eventually(lambda: "cannot keep deleted mail" in cluster.details())
    assert set(anna.reads(at=shanghai)) == set(letters)
    kept.rename(copy.dir / "kept")
    sites.wait_until_equal(ANNA)
    eventually(lambda: "MQ-COPY-USER" not in cluster.findings())
    assert kept_at(shanghai) == 2

    # The helper looks for old mail when it starts.
    shanghai.feed.crash()
    shanghai.feed.start()
    anna.deletes(letters[2:3], at=beijing)
    sites.wait_until_equal(ANNA)
    assert kept_at(shanghai) == 3
    shanghai.feed.crash()
    shanghai.feed.settings["copy.retention"] = "2s"
    shanghai.feed.start()
    eventually(lambda: list(copy.dir.glob(f"kept/{ANNA}/mail/.*")), equals=[])
    assert ledger.lost(shanghai) == []


@pytest.mark.seconds(25)
def test_a_home_that_goes_back_to_a_snapshot_is_held(sites, beijing, shanghai, cluster, ledger,
                                                     lab):
    anna, home = ledger.client(ANNA), beijing.dovecot
    sites.start(ANNA, nodes=THREE_NODES, feed={"feed.lease_ttl": "2s"})
    anna.gets_mail_by_lmtp(at=beijing, count=5)
    sites.wait_until_read_back(ANNA)  # before that, the snapshot could have half a probe folder
    eventually(lambda: run_program("cp", "-aT", home.home(ANNA), lab.dir / "snapshot"))
    anna.gets_mail_by_lmtp(at=beijing, count=2)
    eventually(lambda: [row["messages"] for row in cluster.ask(f"home show {ANNA}")["stores"]],
               equals=[7, 7])

    beijing.feed.crash()
    home.replace_home(ANNA, lab.dir / "snapshot")
    beijing.feed.start()
    eventually(lambda: cluster.ask(f"home show {ANNA}")["messages_held"], equals=2)
    plan = cluster.screen("undelete beijing --since 1h --plan")
    assert "which 1 user has lost" in plan and "2 messages are held" in plan
    undelete(cluster, f"{ANNA} --since 1h")
    eventually(lambda: repairs.has_ended(cluster, ANNA), seconds=120)
    assert ledger.lost(beijing) == ledger.doubled(beijing) == ledger.lost(shanghai) == []
    assert cluster.held_users() == {ANNA}
    cluster.change(f"repair {ANNA}", confirm=ANNA)
    repairs.assert_a_clean_end(sites, ANNA)
    eventually(cluster.held_users, equals=set())


def start_with_mail_in_a_folder(sites, in_inbox):
    home = sites.beijing.dovecot
    sites.start(ANNA, "bo@beijing.test", nodes=THREE_NODES, delay_ms=0)
    home.deliver(ANNA)
    home.adm(f"mailbox create -u {ANNA} Work")
    home.adm(f"move -u {ANNA} Work mailbox INBOX all")
    for _ in range(in_inbox):
        home.deliver(ANNA)
    sites.wait_until_read_back(ANNA)


@pytest.mark.seconds(20)
def test_undelete_leaves_out_a_user_whose_inbox_was_replaced(sites, beijing, cluster):
    home = beijing.dovecot
    start_with_mail_in_a_folder(sites, in_inbox=0)
    assert cluster.ask("undelete beijing --since 1h --plan")["left_out"] == []

    home.replace_home(ANNA, home.make_directory(home.dir / "new"))
    home.deliver(ANNA)
    eventually(lambda: cluster.ask("undelete beijing --since 1h --plan")["left_out"], equals=[ANNA])


@pytest.mark.seconds(30)
@pytest.mark.parametrize("in_inbox", [0, 1])
def test_undelete_of_a_store_leaves_out_a_deleted_inbox(sites, beijing, cluster, link, in_inbox):
    def recorded():
        return [row["messages"] for row in cluster.ask(f"mailbox list {ANNA}")["mailboxes"]]

    home = beijing.dovecot
    beijing.feed.settings["dovecot.inbox_replaced"] = "delete"
    start_with_mail_in_a_folder(sites, in_inbox)
    link.cut("mail-*")  # the record knows the old INBOX only while a copy has it
    home.replace_home(ANNA, home.make_directory(home.dir / "new"))
    eventually(lambda: not any(recorded()))
    assert cluster.ask("undelete beijing --since 1h --plan")["left_out"] == []  # an empty store

    home.deliver(ANNA)
    eventually(lambda: any(recorded()))
    assert cluster.ask("undelete beijing --since 1h --plan")["left_out"] == [ANNA]
    assert f"undelete {ANNA} --since" in cluster.screen("undelete beijing --since 1h --plan")

    # It is the same person after all.
    assert "removed and made again" in cluster.screen(f"undelete {ANNA} --since 1h --plan")
    link.heal()
    undelete(cluster, f"{ANNA} --since 1h")
    repairs.assert_a_clean_end(sites, ANNA)
    assert home.number(ANNA, "messages") == in_inbox + 1
    assert home.number(ANNA, "messages", "Work") == 1


def stop_reports(sites, ledger, client):
    """Freezes the nodes. The visit that reports one more message then waits for them."""
    sites.wait_until_equal(ANNA)
    eventually(sites.cluster.says_all_mail_is_twice)
    for node in sites.cluster.nodes.values():
        node.freeze()
    client.gets_mail_by_lmtp(at=sites.beijing)
    eventually(lambda: ledger.lost(sites.shanghai), equals=[])


@pytest.mark.parametrize("gate_forgets", [False, True])
@pytest.mark.seconds(40)
def test_mail_that_came_and_went_between_two_reports_leaves_the_copy(sites, beijing, shanghai,
                                                                     cluster, ledger, gate_forgets):
    anna = ledger.client(ANNA)
    sites.start(ANNA, nodes=THREE_NODES,
                feed={"dovecot.sweep_interval": "1s", "feed.lease_ttl": "2s"})
    anna.gets_mail_by_lmtp(at=beijing)

    stop_reports(sites, ledger, anna)
    letters = anna.gets_mail_by_lmtp(at=beijing, count=2)
    eventually(lambda: ledger.lost(shanghai), equals=[])
    anna.deletes(letters, at=beijing)
    assert len(ledger.undeleted(shanghai)) == 2
    if gate_forgets:  # after the run that has named these deletions
        anna.gets_mail_by_lmtp(at=beijing)
        eventually(lambda: ledger.lost(shanghai), equals=[])
        time.sleep(3)  # a run that is cut off would lose its state
        shanghai.feed.crash()
        (shanghai.feed.settings["feed.state_directory"] / "seen").unlink()  # as by a power cut
        shanghai.feed.start()
    for node in cluster.nodes.values():
        node.thaw()
    sites.wait_until_equal(ANNA)
    assert kept_at(shanghai) == 2


@pytest.mark.seconds(25)
def test_mail_that_came_and_went_before_its_folder_was_reported_leaves_the_copy(sites, beijing,
                                                                                shanghai, cluster,
                                                                                ledger):
    anna = ledger.client(ANNA)
    sites.start(ANNA, nodes=THREE_NODES,
                feed={"dovecot.sweep_interval": "1s", "feed.lease_ttl": "2s"})
    anna.gets_mail_by_lmtp(at=beijing)

    stop_reports(sites, ledger, anna)
    beijing.dovecot.adm(f"mailbox create -u {ANNA} Work")
    beijing.dovecot.adm(f"copy -u {ANNA} Work mailbox INBOX all")
    sites.wait_until_equal(ANNA)
    beijing.feed.crash()  # it may have read the folder for its next report
    beijing.dovecot.adm(f"expunge -u {ANNA} mailbox Work uid 2")
    beijing.feed.start()
    for node in cluster.nodes.values():
        node.thaw()
    sites.wait_until_equal(ANNA)
    assert kept_at(shanghai) == 1


@pytest.mark.parametrize("gate_crashes", [False, True])
@pytest.mark.seconds(40)
def test_a_deleted_folder_leaves_the_copy_with_mail_that_was_never_reported(sites, beijing,
                                                                            shanghai, cluster,
                                                                            ledger, gate_crashes):
    anna = ledger.client(ANNA)
    sites.start(ANNA, nodes=THREE_NODES,
                feed={"dovecot.sweep_interval": "1s", "feed.lease_ttl": "2s"})
    anna.moves(anna.appends(at=beijing), "Work", at=beijing)

    stop_reports(sites, ledger, anna)
    anna.appends(at=beijing, folder="Work")
    anna.gets_mail_by_lmtp(at=beijing)
    eventually(lambda: ledger.lost(shanghai), equals=[])
    if gate_crashes:  # no later run can offer this message again
        shanghai.feed.crash()
    with anna.imap(beijing) as imap:
        assert imap.delete("Work")[0] == "OK"
    if gate_crashes:
        shanghai.feed.start()
    for node in cluster.nodes.values():
        node.thaw()
    sites.wait_until_equal(ANNA)
    assert kept_at(shanghai) == 2


@pytest.fixture
def small_disk(shanghai):
    """Shanghai's kept mail has a disk of 20 MB."""
    shanghai.dovecot.kept.mkdir()
    run_program("mount", "-t", "tmpfs", "-o", "size=20m,mode=711", "none", shanghai.dovecot.kept)
    yield shanghai.dovecot.kept
    run_program("umount", "--lazy", shanghai.dovecot.kept)


@pytest.mark.root
@pytest.mark.seconds(40)
def test_a_full_disk_stops_the_copying_and_destroys_nothing(sites, beijing, shanghai, cluster,
                                                            ledger, lab, small_disk):
    anna, pager, ballast = ledger.client(ANNA), Pager(lab), small_disk / "ballast"
    sites.start(ANNA, nodes=THREE_NODES, feed={"copy.disk_reserve": "10MB"},
                settings=pager.settings)
    letters = anna.gets_mail_by_lmtp(at=beijing, count=5)
    sites.wait_until_equal(ANNA)
    anna.deletes(letters[:2], at=beijing)
    sites.wait_until_equal(ANNA)
    eventually(cluster.says_all_mail_is_twice)

    ballast.write_bytes(bytes(9 << 20))
    eventually(lambda: "MQ-COPY-DISK-LOW" in cluster.findings())
    anna.gets_mail_by_lmtp(at=beijing)
    sites.wait_until_equal(ANNA)
    assert cluster.severity_without_elections() == "yellow"

    ballast.write_bytes(bytes(12 << 20))
    eventually(lambda: pager.pages("red MQ-COPY-DISK-FULL"))
    late = anna.gets_mail_by_lmtp(at=beijing)
    eventually(lambda: "a disk of store shanghai is full" in cluster.details())
    assert ledger.lost(shanghai) == [(ANNA, *late)]
    assert kept_at(shanghai) == 2

    undelete(cluster, f"{ANNA} --since 1h")
    eventually(lambda: set(anna.reads(at=beijing)), equals=anna.accepted)

    ballast.unlink()
    anna.gets_mail_by_lmtp(at=beijing)
    repairs.assert_a_clean_end(sites, ANNA)
    eventually(cluster.says_all_mail_is_twice)


@pytest.mark.root
@pytest.mark.seconds(40)
def test_a_repair_refills_no_mailbox_below_the_reserve(sites, beijing, shanghai, cluster, ledger,
                                                       small_disk):
    home, copy = beijing.dovecot, shanghai.dovecot
    sites.start(ANNA, format="maildir", nodes=THREE_NODES, feed={"copy.disk_reserve": "10MB"})
    anna = ledger.client(ANNA)
    anna.moves(anna.gets_mail_by_lmtp(at=beijing, count=6)[3:], to="Work", at=beijing)
    anna.gets_mail_by_lmtp(at=beijing)
    sites.wait_until_read_back(ANNA)
    (small_disk / "ballast").write_bytes(bytes(12 << 20))
    eventually(lambda: "MQ-COPY-DISK-FULL" in cluster.findings())

    # Each folder of the copy has a gap, and a message that must go home in spite of the disk.
    for folder in ("INBOX", "Work"):
        copy.adm(f"expunge -u {ANNA} mailbox {folder} uid 2")
        copy.adm(f"save -u {ANNA} -m {folder}", input=f"Subject: stranded in {folder}\n\nx\n")
    shanghai.feed.wait_for_sweeps(2)
    cluster.change(f"repair {ANNA}", confirm=ANNA)
    eventually(lambda: len(home.fetch(ANNA, "uid", "subject stranded")), equals=2)
    eventually(lambda: "a refill needs room" in str(shanghai.feed.events("gate.ended")))
    eventually(lambda: "a disk of store shanghai is full" in cluster.details())
    assert len(ledger.lost(shanghai)) == 2

    (small_disk / "ballast").unlink()
    repairs.assert_a_clean_end(sites, ANNA)
