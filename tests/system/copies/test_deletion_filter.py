"""No run takes mail from the copy, whatever has happened at home.

Two real Dovecots are joined through mailhost/copy/deletion_filter.h by tests/tools/dsync_joint.c.
The test plays the feeds, and starts each run.

With MQ_TAPES=DIRECTORY, that directory gets the streams of all runs (tests/recorded/dsync).
"""
import os
import re
import shutil
from pathlib import Path

import pytest

from lib.dovecot import Dovecot, versions, with_attributes
from lib.lab import run

ANNA = "anna@beijing.test"
MESSAGE = b"Subject: x\n\n.\nCe\t1\n..\n."  # these lines have a meaning in a dsync stream
pytestmark = [pytest.mark.root, pytest.mark.seconds(3)]


class Pair:
    def __init__(self, lab, version, name):
        self.lab, self.name = lab, name
        self.home, self.copy = Dovecot(lab, "home"), Dovecot(lab, "copy")
        self.maildir = self.home.home(ANNA) / "Maildir"
        self.state, self.runs = "", 0
        for dovecot in (self.home, self.copy):
            dovecot.version, dovecot.format = version, "maildir"
            dovecot.config.append(with_attributes)
            dovecot.start(ANNA)

    def begin_with(self, *folders):
        """Both stores get 30 messages in each folder."""
        for folder in folders:
            self.gets_mail(folder, 30)
        self.mail_at(self.home)  # Dovecot gives each folder its GUID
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

    def run(self, with_state=True):
        """Returns "done", "ended" if the filter has ended the run, or "failed"."""
        self.runs += 1
        tapes = os.environ.get("MQ_TAPES")
        tape = [Path(tapes, f"{self.name}-{self.home.version}.{self.runs}")] if tapes else []
        said = run(self.lab.build / "dsync_joint", self.home.dir / "run/doveadm-server",
                   self.copy.dir / "run/doveadm-server", ANNA, self.state if with_state else "",
                   *tape).stdout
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

    def copy_has_all(self):
        """It has what it had at first, and what the home has now, under the same UIDs."""
        assert set(self.mail_at(self.copy)) == {*self._first_copy, *self.mail_at(self.home)}
        return True


@pytest.fixture(params=[0, pytest.param(1, marks=pytest.mark.full_only)])
def pair(request, lab, seed):
    """The seed draws the version. The full size has both."""
    version = versions()[(seed + request.param) % len(versions())]
    pair = Pair(lab, version, request.node.name)
    yield pair
    assert re.findall(r".*(?:dsync.*Error|Panic).*", pair.home.log() + pair.copy.log()) == []


@pytest.mark.parametrize("with_state", [True, False], ids=["state", "no-state"])
def test_new_mail_passes_and_deletions_do_not(pair, with_state):
    pair.begin_with("INBOX", "Trash", "Work")
    pair.expunge("INBOX uid 3:7,29:30")
    pair.expunge("Trash all")
    pair.home.adm(f"mailbox delete -u {ANNA} Work")
    for _ in range(2):
        pair.gets_mail("INBOX", 2)
        assert pair.run(with_state) == "done" and pair.copy_has_all()


@pytest.mark.parametrize("index", ["index-stays", "index-goes"])
def test_the_copy_keeps_removed_files_under_their_uids(pair, index):
    pair.begin_with("INBOX")
    files = pair.home.message_files(ANNA)
    for file in files[:15] + files[-5:]:
        file.unlink()
    for file in pair.maildir.glob("dovecot.index*") if index == "index-goes" else ():
        file.unlink()
    pair.gets_mail("INBOX", 1)
    pair.run()
    assert pair.run(with_state=False) == "done" and pair.copy_has_all()


def test_a_lost_layout_leaves_the_copy_alone(pair):
    pair.begin_with("INBOX", "A", "B")
    shutil.rmtree(pair.maildir / ".A")
    shutil.rmtree(pair.maildir / ".B")
    for file in [*pair.maildir.glob("dovecot.list*"), *pair.maildir.glob("dovecot.mailbox*")]:
        file.unlink()
    assert pair.run() == "done" and pair.copy_has_all()
    assert pair.run(with_state=False) == "done" and pair.copy_has_all()


def test_a_new_folder_is_not_merged_with_a_deleted_one_of_its_name(pair):
    pair.begin_with("INBOX", "Work")
    pair.home.adm(f"mailbox delete -u {ANNA} Work")
    pair.gets_mail("Work", 2)
    assert pair.run() == "done"
    assert pair.mail_at(pair.copy, "Work") == pair.mail_at(pair.home, "Work")
    assert len(pair.mail_at(pair.copy, "Work-*")) == 30


def test_an_empty_inbox_in_place_of_the_old_one_is_not_copied(pair):
    pair.begin_with("INBOX")
    before = pair.mail_at(pair.copy)
    volume = pair.maildir.rename(pair.maildir.with_name("away"))
    pair.gets_mail("INBOX", 2)
    pair.home.number(ANNA, "messages")  # Dovecot gives the new INBOX its GUID
    pair.run()
    assert pair.run() == "ended" and pair.mail_at(pair.copy) == before

    shutil.rmtree(pair.maildir)
    volume.rename(pair.maildir)
    pair.gets_mail("INBOX", 1)
    assert pair.run() == "done" and pair.is_equal()


def test_the_flags_of_the_home_win_although_the_copy_is_ahead(pair):
    pair.begin_with("INBOX")
    pair.copy.adm(f"mailbox update -u {ANNA} --min-highest-modseq 1000 INBOX")
    for change in ("add", "remove", "add"):
        pair.home.adm(rf"flags {change} -u {ANNA} '\Seen Urgent' mailbox INBOX uid 4")
        assert pair.run() == "done" and pair.is_equal()


@pytest.mark.parametrize("with_state", [True, False], ids=["state", "no-state"])
def test_the_last_script_of_one_second_wins_although_the_copy_is_ahead(pair, with_state):
    pair.begin_with("INBOX")
    pair.copy.adm(f"mailbox update -u {ANNA} --min-highest-modseq 1000 INBOX")
    for _ in range(3):
        pair.home.set_attributes(ANNA)
        os.utime(pair.home.home(ANNA) / "sieve/filter.sieve", (10**9, 10**9))
        assert pair.run(with_state) == "done"
        assert pair.copy.attributes(ANNA) == pair.home.attributes(ANNA)


def test_scripts_go_and_come_back_although_the_copy_is_ahead(pair):
    def scripts(dovecot):
        return sorted(dovecot.adm(f"sieve list -u {ANNA}").splitlines())

    pair.begin_with("INBOX")
    pair.copy.adm(f"mailbox update -u {ANNA} --min-highest-modseq 1000 INBOX")
    # A script that is renamed while it is active loses that mark (docs/copying.md).
    for verb, words in [("put", "a"), ("delete", "a"), ("put", "-a a"), ("deactivate", ""),
                        ("rename", "a b"), ("activate", "b"), ("delete", "-a b"), ("put", "-a b")]:
        pair.home.adm(f"sieve {verb} -u {ANNA} {words}", input="keep;\n")
        assert pair.run() == "done" and scripts(pair.copy) == scripts(pair.home), (verb, words)
