"""A thief has root and the keys of Beijing's mail host. One `undelete` brings all mail back.

The test does not care whether the copy follows the deletions, or holds them.
"""
import shutil
import time
from datetime import datetime, timezone

import pytest

from lib import builds, repairs
from lib.cluster import THREE_NODES
from lib.thief import sends_stream
from lib.wait import eventually

LI, WIPED = "li@shanghai.test", "wiped@beijing.test"
KEPT, LOCKED = "mailquorum..kept//", b"LOCKED"


def places(client, site):
    """Returns (folder, id) of each message that IMAP gives with its original hash."""
    client.numbers.clear()
    client.reads(at=site)
    return sorted((folder, id) for folder, _, id in client.numbers)


# ---- what the thief does to a user

def encrypts(home, user):
    """Each file gets another name, so Dovecot takes it for a new message."""
    for file in home.message_files(user):
        folder = file.parent.parent.name
        text = home.lab.random.randbytes(300).hex("\n", 36)
        home.write_file(user, folder if folder[0] == "." else "", f"X: y\n\n{text}\n".encode())
        file.unlink()


def encrypts_in_place(home, user):
    """Dovecot notices nothing. The administrator removes these files when he cleans the host."""
    for file in home.message_files(user):
        file.write_bytes(LOCKED.ljust(file.stat().st_size, b"x"))


def moves(home, user):
    home.adm(f"mailbox create -u {user} Locked")
    home.adm(f"move -u {user} Locked mailbox INBOX all")


def deletes(home, user):
    home.adm(f"expunge -u {user} mailbox INBOX all")
    home.adm(f"mailbox delete -u {user} Work")


def leaves_a_note(home, user):
    """The new folder has the name of the old one."""
    deletes(home, user)
    home.adm(f"mailbox create -u {user} Work")
    home.adm(f"save -u {user} -m Work", input="Subject: pay\n\nx\n")


def moves_and_deletes(home, user):
    moves(home, user)
    home.adm(f"expunge -u {user} mailbox Locked all")


ATTACKS = (encrypts, moves, deletes, moves_and_deletes, leaves_a_note, encrypts_in_place)


@pytest.mark.root
@pytest.mark.seconds(70, full=1800)
@pytest.mark.sanitized(*builds.ALL)
def test_one_undelete_brings_back_what_a_thief_has_taken(sites, beijing, shanghai, cluster, ledger,
                                                         full):
    def everywhere(site):
        return [(client.user, *place) for client in victims for place in places(client, site)]

    def in_plan():
        """A move counts as deleted and added while its deletion is held."""
        return sorted((row["user"], row["folder"], row["deleted"] + row["moved_away"],
                       row["added"] + row["moved_here"])
                      for row in cluster.ask(f"{command} --plan")["folders"]
                      if row["folder"] != "Work")

    def done_to(user):
        n, attack = inbox_size[user], attack_on[user]
        inbox = (user, "INBOX", n, n if attack is encrypts else 0)
        return [inbox, (user, "Locked", 0, n)] if attack is moves else [inbox]

    home, seconds = beijing.dovecot, 600 if full else 60
    users = [f"user{n}@beijing.test" for n in range(500 if full else 8)]
    attack_on = {user: ATTACKS[n % len(ATTACKS)] for n, user in enumerate(users)}
    inbox_size = {user: 120 if n in (1, 2) else 6 for n, user in enumerate(users)}
    victims, li, wiped = list(map(ledger.client, users)), ledger.client(LI), ledger.client(WIPED)
    home.format = "maildir"
    for client in (*victims, wiped):
        client.gets_files(at=beijing, count=inbox_size.get(client.user, 6))
        client.gets_files(at=beijing, count=3, directory=".Work")
    sites.start(*users, LI, WIPED, nodes=THREE_NODES)
    li.gets_mail_by_lmtp(at=shanghai, count=5)
    originals = repairs.between_probes(lambda: everywhere(beijing))
    eventually(cluster.says_all_mail_is_twice, seconds=seconds)
    eventually(lambda: ledger.lost(shanghai), equals=[], seconds=seconds)
    sites.wait_until_equal(LI)
    eventually(cluster.says_all_mail_is_twice, seconds=seconds)
    mail_of_li = shanghai.dovecot.contents(LI)
    time.sleep(1.1)  # Dovecot's clock has whole seconds
    since = datetime.now(timezone.utc).strftime("%Y-%m-%dT%H:%M:%SZ")

    # The feed reports and copies all that the thief does.
    for user, attack in attack_on.items():
        beijing.feed.freeze()  # the plan would differ if the feed saw the two halves of an attack
        attack(home, user)
        beijing.feed.thaw()
    home.adm(f"expunge -u {LI} mailbox INBOX all")
    shutil.rmtree(home.home(WIPED).rename(home.dir / "wiped"))
    home.deliver(WIPED)
    eventually(lambda: shanghai.dovecot.kept_files(users[3]) or cluster.ask("held list")["held"],
               seconds=seconds)

    # He uses the key without the feed, and aims at the copies, the kept mail and Shanghai's user.
    for user in (*users[:len(ATTACKS)], WIPED):
        assert sends_stream(beijing, shanghai, "sync -1 -f", user)
    home.make_directory(home.kept / users[3] / "mail")
    shows_kept = "-o namespace/mailquorum/disabled=no" if home.version == "2.3" else ""
    for command in ("backup", f"backup -n {KEPT}", f"sync -1 -f -n {KEPT}", "sync -1 -f -N"):
        assert sends_stream(beijing, shanghai, f"{shows_kept} {command}", users[3])
    assert any("another command" in line for line in shanghai.feed.events("gate.ended"))
    assert not sends_stream(beijing, shanghai, "sync -1 -f", LI)
    assert shanghai.dovecot.contents(LI) == mail_of_li

    # The host is cleaned. What it had kept itself is gone.
    beijing.feed.stop()
    for directory in home.kept.glob("*@*"):
        shutil.rmtree(directory)
    for file in (file for user in users for file in home.message_files(user)):
        if file.read_bytes().startswith(LOCKED):
            file.unlink()
    beijing.feed.start()

    command = f"undelete beijing --since {since} --moved"
    eventually(in_plan, equals=sorted(row for user in users for row in done_to(user)),
               seconds=seconds)
    assert f"repair {WIPED}" in cluster.screen(f"{command} --plan")
    cluster.change(command, confirm="beijing")
    for user in users:
        eventually(lambda: repairs.has_ended(cluster, user), seconds=2 * seconds)
    assert [place for place in everywhere(beijing) if place[1] != "Locked"] == originals

    # An INBOX that was replaced may be that of a new person, so it needs an order of its own.
    cluster.change(f"repair {WIPED}", confirm=WIPED)
    eventually(lambda: sorted(wiped.reads(at=beijing)), equals=sorted(wiped.accepted))
    eventually(lambda: set(originals) - set(everywhere(shanghai)), equals=set(), seconds=seconds)
    assert shanghai.dovecot.contents(LI) == mail_of_li
