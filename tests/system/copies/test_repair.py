"""`repair` and `copy seed` make home and copy equal, and lose nothing."""
import time

import pytest

from lib import repairs
from lib.cluster import THREE_NODES
from lib.dovecot import with_attributes, with_indexes_apart
from lib.lab import run as run_program
from lib.repairs import crash_feed_at_work, inbox_stays_open, listing, mail_keeps_coming
from lib.wait import eventually

ANNA = "anna@beijing.test"
FOLDER_WITH_A_GUID = "????????*"  # the work folder in which a lost mailbox is filled
pytestmark = pytest.mark.parametrize("run", repairs.RUNS)


@pytest.fixture
def anna(sites, ledger, seed, run):
    sites.choose_stores(run, seed)
    return ledger.client(ANNA)


def start_with_mail_at_both_sites(sites, anna, full, inbox=30):
    """Work and Work/2026 have 30 more messages."""
    home = sites.beijing.dovecot
    repairs.start(sites, ANNA, full, dovecot=with_attributes)
    anna.gets_mail_by_lmtp(at=sites.beijing, count=inbox - 1)
    home.adm(f"mailbox create -s -u {ANNA} Work Work/2026 Empty")
    home.adm(rf"flags add -u {ANNA} '\Seen Urgent' mailbox INBOX uid 3:9")
    home.adm(f"copy -u {ANNA} Work mailbox INBOX uid 1:20")
    home.adm(f"copy -u {ANNA} Work/2026 mailbox INBOX uid 20:29")
    home.set_attributes(ANNA)
    anna.gets_mail_by_lmtp(at=sites.beijing)  # its run also takes the attributes along
    sites.wait_until_read_back(ANNA)


def lose_disk(site):
    site.dovecot.replace_home(ANNA, site.dovecot.make_directory(site.dovecot.dir / "new-disk"))


def assert_all_is_well(sites, ledger):
    repairs.assert_a_clean_end(sites, ANNA)
    assert ledger.lost(sites.beijing) == ledger.lost(sites.shanghai) == []
    eventually(sites.cluster.says_all_mail_is_twice)


@pytest.mark.seconds(50, full=70)
def test_restore_refills_a_new_disk_although_the_feed_is_killed(sites, beijing, shanghai, cluster,
                                                                ledger, anna, full):
    def uidvalidities():
        return [home.number(ANNA, "uidvalidity", name) for name in ("INBOX", "Work", "Empty")]

    home = beijing.dovecot
    start_with_mail_at_both_sites(sites, anna, full, inbox=100)
    old_mail = listing(beijing, ANNA, "mailbox uid guid date.received")
    old_uidvalidities, old_attributes = uidvalidities(), home.attributes(ANNA)
    eventually(lambda: shanghai.dovecot.attributes(ANNA), equals=old_attributes)

    # The disk of the home dies, and Anna works with the new one.
    beijing.feed.crash()
    lose_disk(beijing)
    letters = anna.gets_mail_by_lmtp(at=beijing, count=100)
    home.adm(f"mailbox create -u {ANNA} Work Work/New")
    home.adm(rf"flags add -u {ANNA} '\Flagged Later' mailbox INBOX uid 1:4")
    home.adm(f"move -u {ANNA} Work mailbox INBOX uid 5:6")
    home.adm(f"move -u {ANNA} Work/New mailbox INBOX uid 7")
    anna.deletes([letters[7]], at=beijing)
    new_mail = listing(beijing, ANNA, "mailbox guid")
    beijing.feed.start()
    eventually(lambda: "repair" in cluster.details())
    eventually(lambda: cluster.ask(f"repair {ANNA} --plan")["messages"], equals=130)

    with mail_keeps_coming(anna, at=beijing):
        cluster.change(f"repair {ANNA}", confirm=ANNA)
        for folder in [FOLDER_WITH_A_GUID, "scripts"] + (2 if full else 0) * [FOLDER_WITH_A_GUID]:
            crash_feed_at_work(beijing, ANNA, folder, 0.3)
        eventually(lambda: repairs.has_ended(cluster, ANNA), seconds=120)

    assert_all_is_well(sites, ledger)
    assert old_mail - listing(beijing, ANNA, "mailbox uid guid date.received") == set()
    assert new_mail - listing(beijing, ANNA, "mailbox guid") == set()
    assert uidvalidities() == old_uidvalidities
    assert home.attributes(ANNA) == old_attributes
    assert len(home.fetch(ANNA, "uid", "mailbox INBOX keyword Urgent seen")) == 7
    assert len(home.fetch(ANNA, "uid", "mailbox INBOX keyword Later flagged")) == 4


def lose_20_messages_and_get_10(sites, anna, full, lose):
    """Returns the mail from before the loss."""
    repairs.start(sites, ANNA, full, format="maildir")
    anna.gets_mail_by_lmtp(at=sites.beijing, count=20)
    sites.wait_until_read_back(ANNA)
    old_mail = listing(sites.beijing, ANNA, "mailbox uid guid")
    sites.beijing.feed.crash()
    lose(sites.beijing)
    anna.gets_mail_by_lmtp(at=sites.beijing, count=10)
    sites.beijing.feed.start()
    eventually(lambda: "repair" in sites.cluster.details())
    return old_mail


@pytest.mark.seconds(30)
def test_restore_takes_a_name_that_has_only_folders_below_it(sites, beijing, cluster, ledger, anna,
                                                             full):
    repairs.start(sites, ANNA, full, format="sdbox")
    beijing.dovecot.adm(f"mailbox create -u {ANNA} Work")
    anna.moves(anna.gets_mail_by_lmtp(at=beijing, count=3)[:2], to="Work", at=beijing)
    sites.wait_until_read_back(ANNA)

    # A restore that is killed may leave this, too.
    beijing.feed.crash()
    lose_disk(beijing)
    anna.gets_mail_by_lmtp(at=beijing)
    beijing.dovecot.adm(f"mailbox create -u {ANNA} Work Work/New")
    beijing.dovecot.adm(f"mailbox status -u {ANNA} guid Work")
    beijing.dovecot.adm(f"mailbox delete -e -u {ANNA} Work")
    beijing.feed.start()
    eventually(lambda: "repair" in cluster.details())
    ordered = int(time.time())
    cluster.change(f"repair {ANNA}", confirm=ANNA)
    assert_all_is_well(sites, ledger)

    # A disk from a backup would have an old counter, so a restore raises it.
    beijing.dovecot.adm(f"mailbox create -u {ANNA} Later")
    assert beijing.dovecot.number(ANNA, "uidvalidity", "Later") > ordered


@pytest.mark.parametrize("folder", ["INBOX", "Work"])
@pytest.mark.seconds(50)
def test_a_failover_during_a_restore_leaves_no_mail_in_the_work_folder(
        sites, beijing, shanghai, cluster, ledger, anna, full, folder):
    home = beijing.dovecot
    repairs.start(sites, ANNA, full, format="maildir")
    anna.moves(anna.gets_mail_by_lmtp(at=beijing, count=6)[:3], to="Work", at=beijing)
    sites.wait_until_read_back(ANNA)
    guid = home.adm(f"mailbox status -u {ANNA} guid {folder}").split("=")[1].strip()
    work = repairs.WORK_FOLDER + guid

    # The restore has filled its work folder, and has added the new mail. Then the host fails.
    beijing.feed.crash()
    lose_disk(beijing)
    anna.gets_mail_by_lmtp(at=beijing, count=2)
    home.adm(f"mailbox create -u {ANNA} -g {guid} {work}")
    old = shanghai.dovecot.home(ANNA) / "Maildir" / ("" if folder == "INBOX" else ".Work")
    run_program("cp", "-a", *old.glob("cur/*"), *old.glob("new/*"),
                home.home(ANNA) / f"Maildir/.{work}/cur")
    home.adm(f"move -u {ANNA} {work} mailbox INBOX all")
    cluster.change("failover beijing --to shanghai --old-host-is-off killed --no-wait", "beijing")
    eventually(lambda: cluster.home_of(ANNA), equals="shanghai")

    def repaired():
        if repairs.has_ended(cluster, ANNA) and ledger.lost(shanghai):
            cluster.ctl(f"repair {ANNA} --confirm {ANNA} --reason test")
        return ledger.lost(shanghai) == []
    beijing.feed.start()
    with repairs.feed_is_killed_when_mail_leaves(beijing, home.home(ANNA) / f"Maildir/.{work}"):
        eventually(repaired, seconds=120)
    assert_all_is_well(sites, ledger)
    assert ledger.doubled(shanghai) == []


@pytest.mark.seconds(35)
def test_an_emptied_inbox_is_held_although_a_repair_waits(sites, beijing, shanghai, cluster, ledger,
                                                          anna, full):
    repairs.start(sites, ANNA, full, format="maildir")
    anna.gets_mail_by_lmtp(at=beijing, count=40)
    beijing.dovecot.adm(f"mailbox create -u {ANNA} Old")
    sites.wait_until_read_back(ANNA)
    shanghai.feed.stop()
    cluster.change(f"repair {ANNA}", confirm=ANNA)
    beijing.feed.wait_for_sweeps(3)
    beijing.dovecot.adm(f"mailbox delete -u {ANNA} Old")  # it now waits for the repair
    beijing.feed.wait_for_sweeps(3)  # it trusts hints only after a whole look behind the first one
    beijing.loses_message_files(ANNA)
    eventually(cluster.held_users, equals={ANNA})

    shanghai.feed.start()
    assert_all_is_well(sites, ledger)


@pytest.mark.seconds(25)
def test_restore_keeps_the_uids_although_clients_have_the_inbox_open(sites, beijing, cluster,
                                                                     ledger, anna, full):
    old_mail = lose_20_messages_and_get_10(sites, anna, full, lose_disk)
    eventually(lambda: cluster.ask(f"repair {ANNA} --plan")["messages"], equals=20)
    with inbox_stays_open(anna, at=beijing), inbox_stays_open(anna, at=beijing):
        cluster.change(f"repair {ANNA}", confirm=ANNA)
        eventually(lambda: repairs.has_ended(cluster, ANNA), seconds=120)

    assert old_mail - listing(beijing, ANNA, "mailbox uid guid") == set()
    assert_all_is_well(sites, ledger)


@pytest.mark.seconds(25)
def test_a_session_from_before_the_restore_deletes_no_restored_mail(sites, beijing, cluster, ledger,
                                                                    anna, full):
    lose_20_messages_and_get_10(sites, anna, full, lose_disk)
    eventually(lambda: cluster.ask(f"repair {ANNA} --plan")["messages"], equals=20)
    with pytest.raises(OSError), anna.imap(at=beijing) as imap:
        imap.select("INBOX")
        cluster.change(f"repair {ANNA}", confirm=ANNA)
        eventually(lambda: repairs.has_ended(cluster, ANNA), seconds=120)
        imap.uid("STORE", "1:5", "+FLAGS", r"(\Deleted)")  # the client means the new mail

    assert beijing.dovecot.fetch(ANNA, "uid", "deleted") == []
    assert_all_is_well(sites, ledger)


@pytest.mark.seconds(25)
def test_restore_doubles_no_mail_of_an_inbox_that_lost_only_its_uid_list(sites, beijing, cluster,
                                                                         ledger, anna, full):
    def lose_uid_list(site):
        (site.dovecot.home(ANNA) / "Maildir/dovecot-uidlist").unlink()

    old_mail = lose_20_messages_and_get_10(sites, anna, full, lose_uid_list)
    cluster.change(f"repair {ANNA}", confirm=ANNA)

    assert_all_is_well(sites, ledger)
    assert old_mail - listing(beijing, ANNA, "mailbox uid guid") == set()


@pytest.mark.seconds(30)
def test_restore_brings_held_deletions_back(sites, beijing, cluster, ledger, anna, full):
    start_with_mail_at_both_sites(sites, anna, full, inbox=130)
    old_mail = listing(beijing, ANNA, "mailbox guid")

    [(guid,)] = set(beijing.dovecot.fetch(ANNA, "mailbox-guid", "mailbox Work/2026"))
    beijing.feed.freeze()
    beijing.dovecot.adm(f"expunge -u {ANNA} mailbox * all")  # doveadm is no client
    beijing.feed.thaw()
    eventually(lambda: cluster.ask(f"home show {ANNA}")["messages_held"], equals=len(old_mail))
    beijing.dovecot.adm(f"mailbox delete -u {ANNA} Work/2026")
    # An earlier try can leave a work folder that has another GUID than its name says.
    beijing.dovecot.adm(f"mailbox create -u {ANNA} {repairs.WORK_FOLDER}{guid}")
    cluster.change(f"repair {ANNA}", confirm=ANNA)
    eventually(lambda: repairs.has_ended(cluster, ANNA), seconds=120)

    assert_all_is_well(sites, ledger)
    assert old_mail - listing(beijing, ANNA, "mailbox guid") == set()


@pytest.mark.seconds(40)
def test_repair_keeps_the_mail_of_a_used_copy(sites, beijing, shanghai, cluster, ledger, anna,
                                              full):
    def plan():
        return cluster.ask(f"repair {ANNA} --plan")

    start_with_mail_at_both_sites(sites, anna, full)
    old_mail = listing(beijing, ANNA, "mailbox uid guid")

    # The copy gets mail of its own, and loses a message and a folder.
    anna.gets_mail_by_lmtp(at=shanghai, count=3)
    at_the_copy = listing(shanghai, ANNA, "mailbox guid")
    anna.gets_mail_by_lmtp(at=beijing, count=2)
    shanghai.dovecot.adm(f"expunge -u {ANNA} mailbox Work uid 4")
    shanghai.dovecot.adm(f"mailbox delete -u {ANNA} Work/2026")
    eventually(lambda: plan()["messages"] >= 3 and plan()["messages_missing"] >= 11)
    cluster.change(f"repair {ANNA}", confirm=ANNA)
    crash_feed_at_work(shanghai, ANNA, "refill", 0.1)
    repairs.assert_a_clean_end(sites, ANNA)
    assert old_mail - listing(beijing, ANNA, "mailbox uid guid") == set()
    assert at_the_copy - listing(beijing, ANNA, "mailbox guid") == set()

    # The copy gets a new disk, and makes an INBOX of its own for two stray messages.
    shanghai.feed.crash()
    lose_disk(shanghai)
    anna.gets_mail_by_lmtp(at=shanghai, count=2)
    at_the_copy = listing(shanghai, ANNA, "mailbox guid")
    shanghai.feed.start()
    eventually(lambda: plan()["messages"], equals=2)
    cluster.change(f"repair {ANNA}", confirm=ANNA)
    assert_all_is_well(sites, ledger)
    assert at_the_copy - listing(beijing, ANNA, "mailbox guid") == set()


@pytest.mark.seconds(30)
def test_a_fire_after_a_refill_costs_no_moved_message(sites, beijing, shanghai, cluster, ledger,
                                                      anna, full):
    repairs.start(sites, ANNA, full)
    letters = anna.gets_mail_by_lmtp(at=beijing, count=6)
    sites.wait_until_read_back(ANNA)  # a message that is not read back is "left", too
    shanghai.dovecot.adm(f"expunge -u {ANNA} mailbox INBOX uid 3")
    eventually(lambda: cluster.copy_status("beijing")["messages_left"], equals=1)

    # The repair begins before any run has copied the new folder.
    shanghai.feed.stop()
    anna.moves(letters[:2], "Work", at=beijing)
    cluster.change(f"repair {ANNA}", confirm=ANNA)
    eventually(lambda: cluster.ask("report lost-site beijing")["totals"]["messages"], equals=3)
    shanghai.feed.start()
    eventually(lambda: shanghai.dovecot.kept_files(ANNA))
    beijing.feed.crash()
    eventually(lambda: ledger.lost(shanghai), equals=[])

    beijing.feed.start()
    eventually(lambda: repairs.has_ended(cluster, ANNA), seconds=120)
    sites.wait_until_equal(ANNA)
    eventually(cluster.says_all_mail_is_twice)
    # The repair may have ended before the kill. Then the first run of the new feed is still to
    # come, and makes its probe folder. That folder is gone when this message is at the copy.
    anna.gets_mail_by_lmtp(at=beijing)
    assert_all_is_well(sites, ledger)


def begin_a_swap_that_fails(sites, anna, full):
    """One of five messages is damaged at the copy. Returns the file that is in the way."""
    anna.gets_files(at=sites.beijing, count=5)
    repairs.start(sites, ANNA, full, format="maildir", feed={"copy.scrub_interval": "6s"})
    sites.wait_until_equal(ANNA)
    eventually(sites.cluster.says_all_mail_is_twice)
    sites.shanghai.dovecot.message_files(ANNA)[2].write_bytes(b"")
    eventually(lambda: sites.cluster.copy_status("beijing")["messages_left"], equals=1)

    # NFS leaves such a file behind. Dovecot ignores it, but the directory is not empty.
    obstacle = sites.shanghai.dovecot.home(ANNA) / "Maildir/cur/.nfs0001"
    obstacle.touch()
    sites.cluster.change(f"repair {ANNA}", confirm=ANNA)
    eventually(lambda: "Directory not empty" in sites.shanghai.feed.log())
    return obstacle


@pytest.mark.seconds(45)
def test_a_swap_that_fails_half_way_is_finished_later(sites, cluster, ledger, anna, full):
    sites.shanghai.dovecot.config.append(with_indexes_apart)
    obstacle = begin_a_swap_that_fails(sites, anna, full)
    for site in sites:
        site.feed.crash()
        site.feed.start()
    eventually(lambda: cluster.copy_status("beijing")["messages_left"], equals=5)
    eventually(lambda: "Directory not empty" in cluster.details())

    obstacle.unlink()
    assert_all_is_well(sites, ledger)


@pytest.mark.seconds(30)
def test_a_fire_after_a_failed_swap_leaves_no_mail_in_the_work_folder(sites, beijing, shanghai,
                                                                      cluster, ledger, anna, full):
    begin_a_swap_that_fails(sites, anna, full)
    beijing.burn()
    anna.gets_mail_by_lmtp(at=shanghai)
    cluster.change(f"failover {ANNA} --to shanghai --old-host-is-off burnt", confirm=ANNA)
    eventually(lambda: cluster.ask(f"home show {ANNA}")["home"], equals="shanghai")
    assert shanghai.dovecot.fetch(ANNA, "mailbox") == [("INBOX",)] * 6
    assert ledger.lost(shanghai) == []


@pytest.mark.seconds(20)
def test_a_takeover_finds_the_mail_at_each_step_of_a_refill(sites, beijing, shanghai, cluster,
                                                            ledger, seed, run):
    """The folders are made by hand, as a kill of the helper leaves them."""
    work, copy = "mailquorum-work-refill", shanghai.dovecot
    users = filling, _, deleted = [f"{name}@beijing.test" for name in ("ann", "bo", "cy")]
    sites.choose_stores(run, seed)
    sites.start(*users, nodes=THREE_NODES)
    for user in users:
        ledger.client(user).gets_mail_by_lmtp(at=beijing)
        beijing.dovecot.adm(f"mailbox create -u {user} Work")
        ledger.client(user).appends(at=beijing, count=4, folder="Work")
    sites.wait_until_equal(*users)
    eventually(cluster.says_all_mail_is_twice)
    beijing.burn()

    for user in users:
        staged = copy.table(f"mailbox status -u {user} guid Work")[0][1][:16] + "5" * 16
        copy.adm(f"mailbox create -u {user} -g {staged} {work}")
        # The folder has another GUID if the feed has opened it while doveadm made it.
        copy.adm(f"mailbox update -u {user} --mailbox-guid {staged} {work}")
        copy.adm(f"copy -u {user} {work} mailbox Work all")
        copy.adm(f"expunge -u {user} mailbox Work {'uid 2' if user == filling else 'all'}")
        if user == deleted:
            copy.adm(f"mailbox delete -u {user} Work")

        cluster.change(f"failover {user} --to shanghai --old-host-is-off burnt", confirm=user)
        eventually(lambda: cluster.ask(f"home show {user}")["home"], equals="shanghai")
        folder = copy.adm(f"mailbox list -u {user} -s Rec*").strip() if user == deleted else "Work"
        assert copy.fetch(user, "mailbox") == [("INBOX",)] + [(folder,)] * 4
        # The old home may have given out the next UIDs.
        assert copy.fetch(user, "uid", "mailbox Work* uid 5:100000") == []


@pytest.mark.seconds(25)
def test_seed_completes_an_old_image_and_changes_nothing_at_home(sites, beijing, shanghai, cluster,
                                                                 ledger, lab, anna, full):
    home, copy = beijing.dovecot, shanghai.dovecot
    copy.version, copy.format = home.version, home.format  # an image has the files of the home
    start_with_mail_at_both_sites(sites, anna, full)

    # The record never learns of the messages that the home deletes here.
    beijing.feed.crash()
    shanghai.feed.crash()
    letters = anna.gets_mail_by_lmtp(at=beijing, count=10)
    eventually(lambda: run_program("cp", "-aT", home.home(ANNA), lab.dir / "image"))
    copy.replace_home(ANNA, lab.dir / "image")
    anna.deletes([letters[2], *letters[8:]], at=beijing)
    anna.gets_mail_by_lmtp(at=beijing, count=5)
    copy.adm(f"expunge -u {ANNA} mailbox Work uid 2")
    at_home = listing(beijing, ANNA, "mailbox uid guid")

    shanghai.feed.start()
    eventually(lambda: cluster.ask("copy seed shanghai --plan")["messages"], equals=10)
    cluster.change("copy seed shanghai", confirm="shanghai")
    beijing.feed.start()

    assert_all_is_well(sites, ledger)
    assert listing(beijing, ANNA, "mailbox uid guid") == at_home
    assert ledger.undeleted(shanghai) == []
    assert any(f"user={ANNA}" in line for line in shanghai.feed.events("gate.discards"))
