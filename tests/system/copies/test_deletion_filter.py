"""Accidents at home do not reach the copy, and everyday deletions do.

Two real Dovecots are joined through mailhost/copy/deletion_filter.h by tests/tools/dsync_joint.c.
The test plays the feeds: it starts each run, and it decides when the record learns of a change.

With MQ_TAPES=DIRECTORY, that directory gets the streams of all runs (tests/recorded/dsync).
"""
import os
import re
import shutil
from pathlib import Path

import pytest

from lib.dovecot import Dovecot, versions
from lib.lab import run

ANNA = "anna@beijing.test"
MESSAGE = b"Subject: x\n\n.\nCe\t1\n..\n."  # these lines have a meaning in a dsync stream
DELETION_FILTER_SLACK = 9
pytestmark = [pytest.mark.root, pytest.mark.seconds(3)]


class Pair:
    def __init__(self, lab, version, name):
        self.lab, self.name = lab, name
        self.home, self.copy = Dovecot(lab, "home"), Dovecot(lab, "copy")
        self.maildir = self.home.home(ANNA) / "Maildir"
        self.record, self.state, self.runs = "", "", 0
        for dovecot in (self.home, self.copy):
            dovecot.version, dovecot.format = version, "maildir"
            dovecot.start(ANNA)

    def begin_with(self, *folders):
        """Both stores get 30 messages in each folder."""
        for folder in folders:
            self.gets_mail(folder, 30)
        self.report()
        self.run()
        assert self.run() == "done" and self.is_equal()
        self._first_copy = self.mail_at(self.copy)

    def gets_mail(self, folder, count):
        if folder != "INBOX":
            self.home.adm(f"mailbox create -u {ANNA} {folder}")
        for _ in range(count):
            self.home.write_file(ANNA, "" if folder == "INBOX" else f".{folder}", MESSAGE)

    def expunge(self, query):
        self.home.adm(f"expunge -u {ANNA} mailbox {query}")

    def report(self):
        """The record learns what the home has now."""
        rows = self.home.table(f"mailbox status -u {ANNA} 'messages uidnext guid' *")
        self.record = "".join(sorted(f"{guid} {messages} {uidnext}\n"
                                     for _, messages, uidnext, guid in rows))

    def run(self, held=False, with_state=True):
        """Returns "done", "ended" if the filter has ended the run, or "failed"."""
        self.runs += 1
        tapes = os.environ.get("MQ_TAPES")
        tape = [Path(tapes, f"{self.name}-{self.home.version}.{self.runs}")] if tapes else []
        said = run(self.lab.build / "dsync_joint", self.home.dir / "run/doveadm-server",
                   self.copy.dir / "run/doveadm-server", ANNA, self.state if with_state else "",
                   "held" if held else "-", *tape, input=self.record).stdout
        print(said, end="")
        end, _, rest = said.strip().partition(" ")
        self.state = rest if end == "done" else ""
        return end

    @staticmethod
    def mail_at(dovecot, folders="*"):
        return dovecot.fetch(ANNA, "mailbox uid guid flags size.physical", f"mailbox {folders}")

    def is_equal(self):
        assert self.mail_at(self.copy) == self.mail_at(self.home)
        return True

    def copy_is_untouched(self):
        assert self.mail_at(self.copy) == self._first_copy
        return True


@pytest.fixture(params=[0, pytest.param(1, marks=pytest.mark.full_only)])
def pair(request, lab, seed):
    """The seed draws the version. The full size has both."""
    version = versions()[(seed + request.param) % len(versions())]
    pair = Pair(lab, version, request.node.name)
    yield pair
    assert re.findall(r".*(?:dsync.*Error|Panic).*", pair.home.log() + pair.copy.log()) == []


def test_a_few_deletions_pass_at_once_and_an_emptied_trash_after_its_report(pair):
    pair.begin_with("INBOX", "Trash")
    pair.expunge("INBOX uid 3:7")
    pair.gets_mail("INBOX", 2)
    assert pair.run() == "done" and pair.is_equal()

    pair.expunge("Trash all")
    assert pair.run() == "ended"
    pair.report()
    assert pair.run() == "done" and pair.is_equal()


def test_an_inbox_that_pop3_has_emptied_is_emptied_after_its_report(pair):
    pair.begin_with("INBOX")
    pair.gets_mail("INBOX", 20)
    pair.expunge("INBOX all")
    assert pair.run() == "ended" and pair.copy_is_untouched()
    pair.report()
    assert pair.run() == "done" and pair.is_equal()


def test_many_runs_without_a_report_add_up_to_no_large_loss(pair):
    pair.begin_with("A", "B", "C", "INBOX")
    for folder in ("A", "B", "C", "INBOX"):
        pair.expunge(f"{folder} uid 1:5")
        pair.run()
    assert len(pair.mail_at(pair.copy)) >= 120 - DELETION_FILTER_SLACK


@pytest.mark.parametrize("index", ["index-stays", "index-goes"])
def test_the_copy_keeps_removed_files_until_they_are_released(pair, index):
    pair.begin_with("INBOX")
    for file in pair.home.message_files(ANNA)[:15]:
        file.unlink()
    for file in pair.maildir.glob("dovecot.index*") if index == "index-goes" else ():
        file.unlink()
    pair.gets_mail("INBOX", 1)
    assert pair.run() in ("ended", "failed") and pair.copy_is_untouched()
    assert pair.run(with_state=False) == "ended" and pair.copy_is_untouched()

    # While the deletions are held, new mail passes and further deletions do not.
    pair.report()
    assert pair.run(held=True) == "done"
    pair.gets_mail("INBOX", 2)
    pair.home.adm(rf"flags add -u {ANNA} '\Flagged' mailbox INBOX uid 31")
    pair.expunge("INBOX uid 30")
    assert pair.run(held=True) == "done"
    assert len(pair.mail_at(pair.copy)) == 33

    # After the release, the state of the last run would hide the deletions.
    pair.report()
    pair.gets_mail("INBOX", 1)
    assert pair.run() == "ended"
    assert pair.run() == "done" and pair.is_equal()


def test_a_deleted_folder_is_deleted_after_its_report(pair):
    pair.begin_with("INBOX", "Work")
    pair.home.adm(f"mailbox delete -u {ANNA} Work")
    assert pair.run() == "ended" and pair.copy_is_untouched()
    pair.report()
    assert pair.run() == "done" and pair.is_equal()


def test_a_lost_layout_leaves_the_copy_alone(pair):
    pair.begin_with("INBOX", "A", "B")
    shutil.rmtree(pair.maildir / ".A")
    shutil.rmtree(pair.maildir / ".B")
    for file in [*pair.maildir.glob("dovecot.list*"), *pair.maildir.glob("dovecot.mailbox*")]:
        file.unlink()
    assert pair.run() == "done" and pair.copy_is_untouched()
    pair.report()
    assert pair.run(with_state=False) == "done" and pair.copy_is_untouched()


@pytest.mark.parametrize("held", [False, True], ids=["free", "held"])
def test_a_new_folder_is_not_merged_with_a_deleted_one_of_its_name(pair, held):
    pair.begin_with("INBOX", "Work")
    pair.home.adm(f"mailbox delete -u {ANNA} Work")
    pair.gets_mail("Work", 2)
    pair.report()
    assert pair.run(held=held) == "done"
    assert pair.mail_at(pair.copy, "Work") == pair.mail_at(pair.home, "Work")
    assert len(pair.mail_at(pair.copy, "Work-*")) == 30
    assert pair.run(with_state=False) == "done" and pair.is_equal()


def test_an_empty_inbox_in_place_of_the_old_one_is_not_copied(pair):
    pair.begin_with("INBOX")
    volume = pair.maildir.rename(pair.maildir.with_name("away"))
    pair.gets_mail("INBOX", 2)
    pair.report()
    pair.run()
    assert pair.run() == "ended" and pair.copy_is_untouched()

    shutil.rmtree(pair.maildir)
    volume.rename(pair.maildir)
    pair.gets_mail("INBOX", 1)
    pair.report()
    assert pair.run() == "done" and pair.is_equal()
