"""Whatever users and their administrator do on an ordinary day, nobody is paged.

Each user plays one part. Then two users lose all their mail on the disk, and that is one red page.
"""
import os
import re
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from lib.cluster import EXIT_RED
from lib.pager import Pager
from lib.wait import eventually

MONTH_SECONDS = 30 * 24 * 3600
PAGER_SECONDS = 12  # a finding must last for 10 s before it pages


def files_mail(client, mail, at):
    client.moves(mail[""], to="Archive", at=at)


def files_mail_without_move(client, mail, at):
    with client.imap(at) as imap:
        imap.create("Archive")
        imap.select("INBOX")
        imap.copy("1:*", "Archive")
    time.sleep(3)  # the feed sees the two steps apart
    client.deletes(mail[""], at=at)


def empties_trash(client, mail, at):
    client.moves(mail[""], to="Trash", at=at)
    client.deletes(mail[""], at=at, folder="Trash")


def deletes_folders(client, mail, at):
    client.deleting.update(mail[".Work"], mail[".Old"])
    with client.imap(at) as imap:
        assert imap.delete("Work")[0] == imap.delete("Old")[0] == "OK"


def deletes_everything(client, mail, at):
    client.deletes(mail[""], at=at)


def fetches_by_pop3(client, mail, at):
    client.pops(at=at, delete=True)
    client.gets_mail_by_lmtp(at=at, count=12)
    client.pops(at=at, delete=True)


PARTS = (files_mail, files_mail_without_move, empties_trash, deletes_folders, deletes_everything,
         fetches_by_pop3)


@pytest.mark.seconds(70, full=500)
def test_an_ordinary_day_pages_nobody_and_lost_mail_pages_once(sites, beijing, shanghai, cluster,
                                                               ledger, lab, full):
    def user(name, folders):
        client = ledger.client(name)
        at = sites.home_of(name)
        mail[name] = {folder: client.gets_files(at, n, folder) for folder, n in folders.items()}
        for file in at.dovecot.message_files(name):
            os.utime(file, (time.time() - MONTH_SECONDS,) * 2)
        return client

    def calm(look):
        """Status must be OK or blue at each look, and not only at the last one."""
        status = cluster.answer("status")
        if status["severity"] not in ("ok", "blue"):
            pytest.fail(f"status is {status['severity']}: {status['summary']}")
        return look()

    pager, mail = Pager(lab), {}
    players = []
    for n in range(194 if full else len(PARTS)):
        part = PARTS[n % len(PARTS)]
        folders = {"": 2, ".Work": 15, ".Old": 15} if part is deletes_folders else {"": 30}
        domain = "shanghai" if n // len(PARTS) % 2 else "beijing"
        players.append((user(f"user{n}@{domain}.test", folders), part))
    mover = user("mover@beijing.test", {"": 3000 if full else 250})
    sorry = user("sorry@beijing.test", {"": 220})
    players += [(mover, files_mail), (sorry, empties_trash)]
    leaves, marries, anna, bo = (user(f"{name}@beijing.test", {"": 15, ".Work": 5})
                                 for name in ("leaves", "marries", "anna", "bo"))
    sites.start(*mail, format="maildir",
                settings={**pager.settings, "raft.election_timeout": "3s"})  # calm() sees each one
    eventually(lambda: ledger.lost(beijing) + ledger.lost(shanghai), equals=[], seconds=300)
    eventually(cluster.says_all_mail_is_twice, seconds=120)
    eventually(pager.is_quiet)  # a slow first copy pages, and the end of that comes later
    pages_of_the_start = pager.pages("")

    # The administrator adds a user, deletes one, and renames one.
    new, married = "new@beijing.test", "married@beijing.test"
    for site in sites:
        site.dovecot.remove_user(leaves.user)
        site.dovecot.remove_user(marries.user)
        eventually(lambda: site.dovecot.adm(f"user {marries.user}", code=67) is not None)
        site.dovecot.home(marries.user).rename(site.dovecot.home(married))
    for site in sites:
        site.dovecot.add_account(new)
        site.dovecot.add_account(married)
    for site in sites:  # status is rightly yellow if one host lacks a user for some seconds
        site.dovecot.write_users()
    beijing.dovecot.deliver(new)
    beijing.dovecot.deliver(married)

    with ThreadPoolExecutor(4) as pool:
        day = [pool.submit(part, client, mail[client.user], sites.home_of(client.user))
               for client, part in players]
        eventually(lambda: calm(lambda: all(each.done() for each in day)), seconds=300)
    assert [each.result() for each in day]
    for name in (new, married, *(client.user for client, _ in players)):
        eventually(lambda: calm(lambda: sites.differences(name)), equals=[], seconds=120)
    assert cluster.held_users() == set()

    # One large deletion is a note, and its command brings the mail back.
    note = cluster.findings()["DELETED"]
    assert note["text"].startswith(f"220 messages of {sorry.user} were deleted. ")
    cluster.change(re.search("clusterctl (undelete .*) --plan", note["hint"])[1], sorry.user)
    eventually(lambda: calm(lambda: set(sorry.reads(at=beijing))), equals=sorry.accepted)
    eventually(lambda: calm(lambda: "DELETED" not in cluster.findings()))
    assert pager.pages("") == pages_of_the_start

    beijing.loses_message_files(anna.user, bo.user)
    began = time.monotonic()
    [page] = eventually(lambda: pager.pages("red"))
    assert time.monotonic() - began < 60
    assert page.startswith(f"red HELD: 2 users have lost 40 messages in 4 mailboxes "
                           f"({anna.user} {bo.user})")
    hint = f"next: clusterctl repair {anna.user} --plan"
    eventually(lambda: hint in cluster.details(code=EXIT_RED))  # an election may intervene
    time.sleep(PAGER_SECONDS if full else 0)
    assert pager.pages("") == [*pages_of_the_start, page]
    for client in (anna, bo):
        assert set(client.reads(at=shanghai)) == client.accepted
