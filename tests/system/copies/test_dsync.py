"""The helpers of two feeds copy mail by Dovecot's own socket (tests/tools/dsync_join.c)."""
import itertools
import re

import pytest

from lib.dovecot import Dovecot, versions
from lib.lab import run

ANNA = "anna@beijing.test"
pytestmark = pytest.mark.seconds(3)


def started(lab, name):
    dovecot = Dovecot(lab, name)
    dovecot.version, dovecot.format = versions()[0], "maildir"  # dsync_join runs /usr/bin/doveadm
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


def test_a_user_whom_one_dovecot_does_not_know_is_named(join):
    assert "home no_user. Dovecot does not know this user\n" in join("only-copy", code=1)
    assert "copy no_user. Dovecot does not know this user\n" in join("only-home", code=1)


def test_dovecot_takes_no_command_from_the_feed(home, copy, join):
    join(early=True, code=1)
    assert "SMUGGLED" not in copy.adm(f"mailbox list -u {ANNA}")
    join()  # each run ends with a smuggled command
    assert copy.contents(ANNA) == home.contents(ANNA)
