"""Mail counts as copied when both stores have read it. A damaged message is named, and repaired."""
import re

import pytest

from lib import repairs
from lib.cluster import THREE_NODES
from lib.wait import eventually

ANNA, BO = "anna@beijing.test", "bo@beijing.test"
RUNS = [0, pytest.param(1, marks=pytest.mark.full_only)]


def file_of(site, user, uid):
    """The file of a message in the INBOX of a Maildir or an sdbox."""
    top = site.dovecot.home(user) / "Maildir"
    if site.dovecot.format == "sdbox":
        return top / f"mailboxes/INBOX/dbox-Mails/u.{uid}"
    [(name,)] = site.dovecot.fetch(user, "storageid", f"mailbox INBOX uid {uid}")
    [file] = [file for part in ("cur", "new") for file in (top / part).glob(name + "*")]
    return file


def overwrite(file, data):
    """A scrub may read the file now. Dovecot would give up one that is empty for a moment."""
    with file.open("r+b") as same:
        same.write(data)


def flip_a_byte(file):
    """Neither the size nor Dovecot's index shows this."""
    overwrite(file, file.read_bytes().replace(b".a dot", b".a dog"))


def damage(cluster):
    """Returns what status says of each damaged message."""
    return " ".join(message["text"] for message in cluster.answer("status")["messages"]
                    if message["id"] == "MQ-COPY-DAMAGED")


def follow_advice(cluster, user, store="STORE"):
    hint = cluster.findings()["MQ-COPY-DAMAGED"]["hint"]
    command = re.search(r"clusterctl (repair .*?) --plan", hint)[1]
    cluster.change(command.replace("USER", user).replace("STORE", store), confirm=user)


def assert_all_is_well(sites, ledger, *users):
    for user in users:
        repairs.assert_a_clean_end(sites, user)
    eventually(sites.cluster.says_all_mail_is_twice)
    assert ledger.lost(sites.beijing) == ledger.lost(sites.shanghai) == []


@pytest.mark.parametrize("run", RUNS)
@pytest.mark.seconds(80)
def test_the_scrub_finds_damage_and_repair_takes_the_good_side(sites, beijing, shanghai, cluster,
                                                               ledger, seed, run):
    anna = ledger.client(ANNA)
    sites.start(ANNA, format=("maildir", "sdbox")[(seed + run) % 2], nodes=THREE_NODES,
                feed={"copy.scrub_interval": "6s"})
    letters = anna.gets_mail_by_lmtp(at=beijing, count=20)
    beijing.dovecot.adm(rf"flags add -u {ANNA} '\Seen Urgent' mailbox INBOX uid 1:5")
    sites.wait_until_equal(ANNA)
    eventually(cluster.says_all_mail_is_twice)
    eventually(lambda: "All copied mail was read back at both sites" in cluster.details())

    # Wrong flags need no operator.
    flags = beijing.dovecot.contents(ANNA)
    shanghai.dovecot.adm(rf"flags replace -u {ANNA} '\Deleted Wrong' mailbox INBOX uid 4:8")
    sites.wait_until_equal(ANNA)
    assert beijing.dovecot.contents(ANNA) == flags

    flip_a_byte(file_of(shanghai, ANNA, 3))
    file_of(shanghai, ANNA, 9).chmod(0)
    eventually(lambda: re.search(r"2 messages are damaged.*UID 9.*INBOX.*Permission denied",
                                 damage(cluster)))
    flip_a_byte(file_of(beijing, ANNA, 5))
    eventually(lambda: "1 message is damaged: UID 5" in damage(cluster))
    assert cluster.severity_without_elections() == "yellow"
    assert cluster.ask("report lost-site beijing")["totals"]["messages"] == 2
    assert cluster.ask(f"failover {ANNA} --to shanghai --plan")["messages_missing"] == 2
    assert len(ledger.lost(beijing)) == 1

    follow_advice(cluster, ANNA)
    assert_all_is_well(sites, ledger, ANNA)
    assert beijing.dovecot.number(ANNA, "messages") == 20
    assert len(beijing.dovecot.fetch(ANNA, "uid", "keyword Urgent seen")) == 5
    assert any(b".a dog" in file.read_bytes() for file in beijing.dovecot.kept_files(ANNA))

    # Each store still keeps a damaged text, and the copy an unreadable one. undelete takes none.
    anna.deletes([letters[2], letters[4]], at=beijing)
    sites.wait_until_equal(ANNA)
    anna.deleting.clear()
    cluster.change(f"undelete {ANNA} --since 1h", confirm=ANNA)
    assert_all_is_well(sites, ledger, ANNA)
    assert beijing.dovecot.number(ANNA, "messages") == 20


@pytest.mark.seconds(60)
def test_one_bad_message_stops_nothing_else(sites, beijing, shanghai, cluster, ledger):
    anna, bo = ledger.client(ANNA), ledger.client(BO)
    sites.start(ANNA, BO, format="maildir", nodes=THREE_NODES, paired=False)

    # The store has old damage, which nobody has read yet.
    letters = anna.gets_mail_by_lmtp(at=beijing, count=10)
    anna.moves(letters[7:], "Work", at=beijing)
    bad = file_of(beijing, ANNA, 4)
    bad.chmod(0)
    beijing.dovecot.adm(f"mailbox create -u {BO} Empty")
    sites.pair()
    eventually(lambda: re.search(r"UID 4 in mailbox \W?INBOX.*Permission denied", damage(cluster)))
    eventually(lambda: len(shanghai.dovecot.fetch(ANNA, "uid")), equals=9)
    anna.gets_mail_by_lmtp(at=beijing)
    beijing.dovecot.adm(f"expunge -u {ANNA} mailbox INBOX uid 1")
    anna.deleting.add(letters[0])
    eventually(lambda: ledger.lost(shanghai), equals=[(ANNA, letters[3])])
    eventually(lambda: len(shanghai.dovecot.fetch(ANNA, "uid")), equals=9)
    eventually(lambda: cluster.copy_status("beijing")["messages_left"], equals=1)
    assert not cluster.says_all_mail_is_twice()

    # A repair of the corrected file leaves the copy complete at each moment.
    bad.chmod(0o600)
    eventually(lambda: damage(cluster), equals="")
    cluster.change(f"repair {ANNA}", confirm=ANNA)
    assert_all_is_well(sites, ledger, ANNA)

    # The file changes between its reading and its copying, so the stores never agree.
    shanghai.feed.freeze()
    bo.gets_mail_by_lmtp(at=beijing)
    eventually(lambda: any(message["body_hash"] for message in
                           cluster.ask(f"mailbox show {BO} INBOX --messages")["messages"]))
    good = file_of(beijing, BO, 1).read_bytes()
    flip_a_byte(file_of(beijing, BO, 1))
    shanghai.feed.thaw()
    eventually(lambda: "it is not known which one is right" in damage(cluster))
    overwrite(file_of(beijing, BO, 1), good)
    assert "is left out" in cluster.screen(f"repair {BO} --plan")
    follow_advice(cluster, BO, "beijing")
    assert_all_is_well(sites, ledger, BO)


@pytest.mark.seconds(30)
def test_an_unreadable_dbox_file_is_named(sites, beijing, cluster, ledger):
    """Its GUID is in the file, and dsync copies no mailbox without all its GUIDs."""
    sites.start(ANNA, format="sdbox", nodes=THREE_NODES, paired=False)
    beijing.feed.stop()
    ledger.client(ANNA).gets_mail_by_lmtp(at=beijing, count=6)
    bad = file_of(beijing, ANNA, 4)
    bad.chmod(0)
    beijing.feed.start()
    sites.pair()
    eventually(lambda: re.search(r"UID 4 in mailbox \W?INBOX.*Permission denied", damage(cluster)))

    # A repair that comes too early finds a row without a GUID in the record.
    cluster.change(f"repair {ANNA}", confirm=ANNA)
    eventually(lambda: beijing.feed.events("copy.at_home"))
    bad.chmod(0o600)
    eventually(lambda: damage(cluster), equals="")
    cluster.change(f"repair {ANNA}", confirm=ANNA)
    assert_all_is_well(sites, ledger, ANNA)


@pytest.mark.seconds(30)
def test_the_scrub_goes_on_after_a_batch_that_came_before_the_count(sites, beijing, cluster,
                                                                    ledger):
    """The second sweep is the first that counts the store, and the count sets the pace."""
    ledger.client(ANNA).gets_files(at=beijing, count=100)
    sites.start(ANNA, format="maildir", nodes=THREE_NODES,
                feed={"copy.scrub_interval": "6s", "dovecot.sweep_interval": "10s"})
    sites.wait_until_read_back(ANNA)
    flip_a_byte(file_of(beijing, ANNA, 1))
    eventually(lambda: "1 message is damaged: UID 1" in damage(cluster))
    flip_a_byte(file_of(beijing, ANNA, 2))
    eventually(lambda: "2 messages are damaged" in damage(cluster))


@pytest.mark.seconds(50)
def test_moves_do_not_cost_the_last_sound_text(sites, beijing, shanghai, cluster, ledger):
    anna = ledger.client(ANNA)
    sites.start(ANNA, format="maildir", nodes=THREE_NODES, feed={"copy.scrub_interval": "6s"})
    letters = anna.gets_mail_by_lmtp(at=beijing, count=3)
    sites.wait_until_equal(ANNA)

    # The record has a tombstone of the first message, which is alive under UID 4.
    beijing.dovecot.adm(f"mailbox create -u {ANNA} Aside")
    beijing.dovecot.adm(f"move -u {ANNA} Aside mailbox INBOX uid 1")
    beijing.dovecot.adm(f"move -u {ANNA} INBOX mailbox Aside all")
    sites.wait_until_read_back(ANNA)
    flip_a_byte(file_of(beijing, ANNA, 4))
    eventually(lambda: "UID 4" in damage(cluster))

    # Dovecot moves the damaged file, and both stores will agree on its text.
    beijing.dovecot.adm(f"move -u {ANNA} Aside mailbox INBOX uid 4")
    eventually(cluster.held_users, equals={ANNA})
    assert ledger.lost(beijing) == [(ANNA, letters[0])]
    assert ledger.lost(shanghai) == []

    # Back in the INBOX it has the GUID of the held message, and still does not replace it.
    beijing.dovecot.adm(f"move -u {ANNA} INBOX mailbox Aside all")
    eventually(lambda: [bool(message["body_hash"]) for message in cluster.ask(
        f"mailbox show {ANNA} INBOX --messages")["messages"]], equals=[True] * 4)
    cluster.change(f"repair {ANNA}", confirm=ANNA)
    eventually(lambda: repairs.has_ended(cluster, ANNA), seconds=120)
    assert ledger.lost(shanghai) == []

    beijing.dovecot.adm(f"expunge -u {ANNA} mailbox INBOX uid 5:*")
    eventually(lambda: len(cluster.ask(f"mailbox show {ANNA} INBOX --messages")["messages"]),
               equals=3)
    cluster.change(f"repair {ANNA}", confirm=ANNA)
    assert_all_is_well(sites, ledger, ANNA)


@pytest.mark.seconds(35)
def test_a_restore_keeps_the_sound_text_of_the_home(sites, beijing, shanghai, cluster, ledger):
    sites.start(ANNA, format="maildir", nodes=THREE_NODES)
    ledger.client(ANNA).gets_mail_by_lmtp(at=beijing, count=105)
    sites.wait_until_equal(ANNA)
    eventually(cluster.says_all_mail_is_twice)

    # Nobody has found the damage in the copy when the home loses its list of UIDs.
    flip_a_byte(file_of(shanghai, ANNA, 2))
    beijing.feed.stop()
    for file in (beijing.dovecot.home(ANNA) / "Maildir").glob("dovecot*"):
        file.unlink()
    beijing.feed.start()
    eventually(cluster.severity, equals="red")
    cluster.change(f"repair {ANNA}", confirm=ANNA)
    eventually(lambda: repairs.has_ended(cluster, ANNA))
    assert ledger.lost(beijing) == []

    # The repair removes the bad text if the home reads it in time. Otherwise both texts stay, and
    # dsync takes one for both messages, because they have one GUID. Then the bad one must go.
    if beijing.dovecot.number(ANNA, "messages") == 106:
        eventually(lambda: "it is not known which one is right" in damage(cluster))
        beijing.dovecot.adm(f"expunge -u {ANNA} mailbox INBOX uid 2")
        eventually(lambda: shanghai.dovecot.number(ANNA, "messages"), equals=105)
        follow_advice(cluster, ANNA, "beijing")
    assert_all_is_well(sites, ledger, ANNA)


@pytest.mark.seconds(35)
def test_a_repair_replaces_no_sound_text(sites, beijing, shanghai, cluster, ledger):
    anna = ledger.client(ANNA)
    sites.start(ANNA, format="maildir", nodes=THREE_NODES, feed={"feed.lease_ttl": "2s"})
    anna.gets_mail_by_lmtp(at=beijing, count=6)
    sites.wait_until_read_back(ANNA)

    # The copy needs a refill, and nobody has found the damage at home.
    flip_a_byte(file_of(beijing, ANNA, 2))
    file_of(shanghai, ANNA, 4).unlink()
    eventually(lambda: cluster.copy_status("beijing")["messages_left"], equals=1)
    cluster.change(f"repair {ANNA}", confirm=ANNA)
    assert_all_is_well(sites, ledger, ANNA)


@pytest.mark.root
@pytest.mark.seconds(45)
def test_a_repair_that_nobody_has_ordered_settles_no_dispute(sites, beijing, shanghai, cluster,
                                                             ledger):
    anna = ledger.client(ANNA)
    sites.start(ANNA, format="maildir", nodes=THREE_NODES, mode="manual")
    anna.gets_mail_by_lmtp(at=beijing, count=3)
    sites.wait_until_read_back(ANNA)

    # The text changes at home before any feed has read it. The copy also needs a refill.
    for node in cluster.nodes.values():
        node.freeze()
    anna.gets_mail_by_lmtp(at=beijing)
    eventually(lambda: shanghai.dovecot.number(ANNA, "messages"), equals=4)  # IMAP leads home
    flip_a_byte(file_of(beijing, ANNA, 4))
    for node in cluster.nodes.values():
        node.thaw()
    eventually(lambda: "it is not known which one is right" in damage(cluster))
    file_of(shanghai, ANNA, 2).unlink()

    # Mail at the copy makes the feed order a repair.
    shanghai.dovecot.adm(f"save -u {ANNA}", input="Subject: stranded\n\nx\n")
    anna.gets_mail_by_lmtp(at=beijing)
    eventually(lambda: "--good STORE" in cluster.findings()["MQ-COPY-USER"]["text"], seconds=120)
    assert b".a dog" not in file_of(shanghai, ANNA, 4).read_bytes()
    cluster.change(f"repair {ANNA} --good shanghai", confirm=ANNA)
    assert_all_is_well(sites, ledger, ANNA)


@pytest.mark.seconds(35)
def test_a_move_during_a_repair_does_not_cost_the_sound_text(sites, beijing, shanghai, cluster,
                                                             ledger):
    sites.start(ANNA, format="maildir", nodes=THREE_NODES,
                feed={"copy.scrub_interval": "6s", "feed.lease_ttl": "2s"})
    ledger.client(ANNA).gets_mail_by_lmtp(at=beijing, count=3)
    sites.wait_until_read_back(ANNA)
    flip_a_byte(file_of(beijing, ANNA, 2))
    eventually(lambda: "UID 2" in damage(cluster))

    shanghai.feed.stop()
    cluster.change(f"repair {ANNA}", confirm=ANNA)
    beijing.dovecot.adm(f"mailbox create -u {ANNA} Aside")
    beijing.dovecot.adm(f"move -u {ANNA} Aside mailbox INBOX uid 2")
    eventually(lambda: damage(cluster), equals="")
    shanghai.feed.start()
    eventually(lambda: repairs.has_ended(cluster, ANNA), seconds=120)
    assert ledger.lost(beijing) == []


@pytest.mark.parametrize("run", repairs.RUNS)
@pytest.mark.seconds(25)
def test_status_has_the_reason_why_the_copy_cannot_save(sites, beijing, shanghai, cluster, ledger,
                                                        seed, run):
    anna, bo = ledger.client(ANNA), ledger.client(BO)
    sites.choose_stores(run, seed)
    sites.start(ANNA, BO, format="maildir", nodes=THREE_NODES)
    anna.gets_mail_by_lmtp(at=beijing)
    sites.wait_until_equal(ANNA)

    locked = shanghai.dovecot.home(ANNA) / "Maildir/tmp"
    locked.chmod(0o500)
    anna.gets_mail_by_lmtp(at=beijing)
    bo.gets_mail_by_lmtp(at=beijing)
    sites.wait_until_equal(BO)
    eventually(lambda: re.search("INBOX.*Permission denied",
                                 cluster.findings().get("MQ-COPY-USER", {}).get("text", "")))
    locked.chmod(0o700)
    assert_all_is_well(sites, ledger, ANNA, BO)


@pytest.mark.parametrize("run", RUNS)
@pytest.mark.seconds(30)
def test_an_inbox_with_a_new_guid_and_its_old_uidvalidity_is_restored(sites, beijing, cluster,
                                                                      ledger, seed, run):
    home = beijing.dovecot
    sites.choose_stores(2 * run, seed)
    sites.start(ANNA, format="maildir", nodes=THREE_NODES, feed={"feed.lease_ttl": "2s"})
    ledger.client(ANNA).gets_mail_by_lmtp(at=beijing, count=5)
    sites.wait_until_equal(ANNA)
    eventually(cluster.says_all_mail_is_twice)
    before, uidvalidity = home.fetch(ANNA, "uid guid"), home.number(ANNA, "uidvalidity")

    beijing.feed.stop()
    for file in (home.home(ANNA) / "Maildir").glob("dovecot*"):
        file.unlink()
    home.adm(f"mailbox update --uid-validity {uidvalidity} -u {ANNA} INBOX")
    beijing.feed.start()
    eventually(lambda: cluster.ask(f"repair {ANNA} --plan")["messages"], equals=5)
    cluster.change(f"repair {ANNA}", confirm=ANNA)
    assert_all_is_well(sites, ledger, ANNA)
    assert home.fetch(ANNA, "uid guid") == before
