"""The helpers of two feeds copy mail by Dovecot's own socket (tests/tools/dsync_join.c)."""
import fcntl
import itertools
import os
import re
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import pytest

from lib.dovecot import OWNER, Dovecot, versions, with_attributes
from lib.lab import run
from lib.wait import eventually

ANNA = "anna@beijing.test"
pytestmark = pytest.mark.seconds(3)


def started(lab, name):
    dovecot = Dovecot(lab, name)
    dovecot.version, dovecot.format = versions()[0], "maildir"  # dsync_join runs /usr/bin/doveadm
    dovecot.config.append(with_attributes)
    dovecot.start(ANNA, f"only-{name}")
    return dovecot


@pytest.fixture
def home(lab):
    home = started(lab, "home")
    for n in range(200):
        home.write_file(ANNA, "", b"From: bo@example.org\nSubject: message %d\n\nx\n" % n)
    return home


@pytest.fixture
def copy(lab):
    return started(lab, "copy")


@pytest.fixture
def join(lab, home, copy):
    """join(...) makes runs, each with the state of the one before, and returns their report."""
    def join(user=ANNA, runs=1, early=False, code=0):
        return run(lab.build / "dsync_join", home.config_file, copy.config_file, user, runs,
                   *["early"] * early, code=code).stdout

    yield join
    assert list(lab.dir.glob("*/run/mailfeed-*")) == [], "A socket is left."


def test_mail_flags_expunges_moves_and_folders_are_copied(home, copy, join):
    join()
    assert copy.number(ANNA, "messages") == 200
    assert copy.contents(ANNA) == home.contents(ANNA)

    home.adm(rf"flags add -u {ANNA} '\Seen Urgent' mailbox INBOX uid 1:50")
    home.adm(f"expunge -u {ANNA} mailbox INBOX uid 60:69")
    home.adm(f"mailbox create -s -u {ANNA} Work")
    home.adm(f"move -u {ANNA} Work mailbox INBOX uid 70:79")
    join(runs=2)
    assert copy.contents(ANNA) == home.contents(ANNA)


def test_the_state_of_a_run_saves_the_next_one_from_listing_each_message(join):
    join()
    without_state, with_state = map(int, re.findall(r"(\d+) bytes", join(runs=2)))
    assert with_state < without_state / 2


def test_a_run_without_a_state_copies_flags_although_the_totals_are_equal(home, copy, join):
    def modseq(dovecot):
        return dovecot.number(ANNA, "highestmodseq", "Few")

    # The copy of 2.3 counts each message that it gets, and the home each command. The copy of 2.4
    # needs two changes to get ahead. Flags close the gap.
    home.adm(f"mailbox create -u {ANNA} Few")
    home.adm(f"copy -u {ANNA} Few mailbox INBOX uid 1:10")
    join()
    for verb in ("add", "remove"):
        copy.adm(f"flags {verb} -u {ANNA} Urgent mailbox Few uid 2")
    flags = itertools.cycle([r"\Seen", r"\Answered", r"\Flagged", r"\Draft"])
    for _ in range(modseq(copy) - modseq(home)):
        home.adm(f"flags replace -u {ANNA} '{next(flags)}' mailbox Few uid 1")
    assert modseq(copy) == modseq(home) and copy.contents(ANNA) != home.contents(ANNA)
    join()
    assert copy.contents(ANNA) == home.contents(ANNA)


class SyncLock:
    """Holds the lock that dsync takes after it has opened a folder of a Maildir."""

    def __init__(self, folder):
        self._file = open(folder / ".dovecot-box-sync.lock", "w")
        os.chown(self._file.name, OWNER.pw_uid, OWNER.pw_gid)
        fcntl.lockf(self._file, fcntl.LOCK_EX)

    def has_waiter(self):
        inode = os.fstat(self._file.fileno()).st_ino
        return re.search(rf"-> .*:{inode} ", Path("/proc/locks").read_text())

    def close(self):
        self._file.close()


def test_a_change_while_dsync_opens_the_mailbox_is_copied(home, copy, join):
    maildir = home.home(ANNA) / "Maildir"
    home.adm(f"mailbox create -u {ANNA} Work")
    join()
    # With young directories Dovecot would read its index again, and notice the change.
    for name in ("new", "cur"):
        os.utime(maildir / name, (1, 1))

    with ThreadPoolExecutor() as pool, closing(SyncLock(maildir / ".Work")) as work:
        runs = pool.submit(join, runs=3)
        eventually(work.has_waiter)  # the first run is done with the INBOX
        home.adm(f"acl set -u {ANNA} INBOX user=bo lookup read")
        with closing(SyncLock(maildir)) as inbox:
            work.close()
            eventually(inbox.has_waiter)  # the second run has opened it
            home.adm(f"acl set -u {ANNA} INBOX user=li lookup read")
    runs.result()
    assert "user=li" in copy.adm(f"acl get -u {ANNA} INBOX")


def test_a_user_whom_one_dovecot_does_not_know_is_named(join):
    assert "home no_user. Dovecot does not know this user\n" in join("only-copy", code=1)
    assert "copy no_user. Dovecot does not know this user\n" in join("only-home", code=1)


def test_dovecot_takes_no_command_from_the_feed(home, copy, join):
    join(early=True, code=1)
    assert "SMUGGLED" not in copy.adm(f"mailbox list -u {ANNA}")
    join()  # each run ends with a smuggled command
    assert copy.contents(ANNA) == home.contents(ANNA)
