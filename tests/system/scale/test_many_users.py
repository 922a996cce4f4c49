"""Many users stay in step over a real link. Changes, sweeps and restarts cost little.

The feeds call doveadm through a script, which notes each program and the users of each listing.
"""
import os
import shutil
import time

import pytest

from lib.dovecot import versions, with_indexes_apart
from lib.feed import Feed
from lib.lab import run
from lib.measure import (change_flags, clients_change_flags, copy_delays, peak_memory_kib,
                         processor_ms)
from lib.wait import eventually

ANNA, LI = "anna@beijing.test", "li@beijing.test"
FOLDERS = ("", ".Archive", ".Drafts", ".Sent", ".Trash")
LISTED_IN_TURN = 50  # users of each sweep, whatever their files say
pytestmark = pytest.mark.root


class Programs:
    """What the feed of one site has started. Create it before the start."""

    def __init__(self, site):
        self.feed, self._file = site.feed, site.dovecot.dir / "programs"
        script = site.dovecot.dir / "doveadm"
        self._file.touch()
        script.write_text(f"""#!/bin/sh
case "$*" in *"status -F"*) users=$(tr '\\n' ' ' </dev/fd/3) ;; esac
echo "$* $users" >>{self._file}
exec {site.dovecot.program("doveadm")} "$@"
""")
        script.chmod(0o755)
        site.feed.settings["dovecot.doveadm"] = script

    def since_last_call(self):
        lines = self._file.read_text().splitlines()
        os.truncate(self._file, 0)
        return lines

    def listed_in_next_sweep(self):
        wait_for_sweeps(self.feed)
        self.since_last_call()
        wait_for_sweeps(self.feed)
        return {word for line in self.since_last_call() if "status -F" in line
                for word in line.split() if "@" in word}


def wait_for_sweeps(feed, count=1):
    ended = len(feed.events("feed.status"))
    eventually(lambda: len(feed.events("feed.status")) >= ended + count, seconds=120 * count)


def last_run(site):
    """For each run the helper makes a socket in Dovecot's directory."""
    return (site.dovecot.dir / "run").stat().st_mtime_ns


def wait_until_quiet(sites, seconds=60):
    def is_quiet():
        before = last_run(sites.beijing)
        wait_for_sweeps(sites.beijing.feed, 2)
        return sites.cluster.says_all_mail_is_twice() and last_run(sites.beijing) == before
    eventually(is_quiet, seconds=seconds)


def restart_feeds(sites, end, meanwhile=lambda: None, seconds=60):
    """Returns when both feeds have visited all users."""
    for site in sites:
        end(site.feed)
    meanwhile()
    for site in sites:
        site.feed.start()
    wait_for_sweeps(sites.beijing.feed, 2)
    for site in sites:
        eventually(lambda: "waiting=0 running=0" in site.feed.events("feed.status")[-1],
                   seconds=seconds)


def restart_costs_no_run(sites, end=Feed.stop, seconds=60):
    wait_until_quiet(sites)
    before, began = last_run(sites.beijing), time.time()
    restart_feeds(sites, end, seconds=seconds)
    print(f"after a restart all users were visited in {time.time() - began:.0f} s")
    return last_run(sites.beijing) == before


@pytest.mark.seconds(60, full=4000)
def test_many_users_stay_in_step_and_rest_costs_little(sites, beijing, shanghai, full, seed):
    users = [f"u{n}@beijing.test" for n in range(int(os.environ.get("MQ_USERS", 10000))
                                                 if full else 56)]
    for user in users:
        for folder in FOLDERS if full else FOLDERS[:2]:
            beijing.dovecot.write_file(user, folder, b"Subject: old\n\ntext\n")
    # Another version runs here only through a wrapper, which makes each program much dearer.
    beijing.dovecot.version = shanghai.dovecot.version = versions()[0]
    programs = Programs(beijing)
    if seed % 2 and not full:
        beijing.dovecot.config.append(with_indexes_apart)
    sites.start(*users, format="maildir", delay_ms=15,
                feed={"dovecot.sweep_interval": "10s", "feed.lease_ttl": "15s"} if full else
                {"dovecot.sweep_cpu": 50})
    wait_until_quiet(sites, seconds=len(users) / 2 + 60)

    rate, seconds = (10, min(600, len(users) // 10)) if full else (2, 3)
    with clients_change_flags(beijing.dovecot, users[::-1], rate / 2, "Archive"):
        delays = copy_delays(beijing.dovecot, shanghai.dovecot, users, rate, seconds)
    sites.wait_until_equal(users[0], users[-1])
    memory_mib = max(peak_memory_kib(site.feed) for site in sites) // 1024
    print(f"new mail: {delays}; a feed has used {memory_mib} MiB")
    assert delays.missing == 0
    wait_until_quiet(sites)

    eventually(lambda: len(programs.listed_in_next_sweep()) <= LISTED_IN_TURN)
    share = sweep_against_doveadm(beijing) if full else 0
    some = users[::len(users) // 4]  # at the full size their turns are half an hour apart
    for user in some:
        beijing.dovecot.write_file(user, ".Archive", b"Subject: no hint\n\ntext\n")
    sites.wait_until_equal(*some)

    if full:
        assert restart_costs_no_run(sites, seconds=len(users) / 10 + 60)
    assert not full or (delays.growth_ms < 500 and delays.p99_ms <= 2000 and memory_mib <= 128
                        and share <= 0.1)


def sweep_against_doveadm(site, sweeps=5):
    wait_for_sweeps(site.feed)
    before_ms = processor_ms(site.feed, site.dovecot)
    wait_for_sweeps(site.feed, sweeps)
    sweep_ms = (processor_ms(site.feed, site.dovecot) - before_ms) / sweeps
    site.feed.freeze()
    before_ms, own = processor_ms(site.dovecot), sum(os.times()[2:4])
    run(site.dovecot.program("doveadm"), "-c", site.dovecot.config_file, "mailbox", "status", "-F",
        site.dovecot.users_file, "guid uidvalidity uidnext highestmodseq messages", "*")
    status_ms = processor_ms(site.dovecot) - before_ms + 1000 * (sum(os.times()[2:4]) - own)
    site.feed.thaw()
    print(f"an idle sweep: {sweep_ms:.0f} ms; doveadm mailbox status: {status_ms:.0f} ms")
    return sweep_ms / status_ms


@pytest.mark.seconds(30)
def test_changes_start_no_program(sites, beijing, shanghai, ledger):
    anna, programs = ledger.client(ANNA), [Programs(site) for site in sites]
    sites.start(ANNA, feed={"dovecot.sweep_interval": "20s"})
    ids = anna.appends(at=beijing, count=10)
    anna.moves([ids.pop()], "Work", at=beijing)
    eventually(sites.cluster.says_all_mail_is_twice)
    sites.wait_until_equal(ANNA)

    def is_quick(step):
        """Dovecot drops a hint that takes long, and a sweep may come first. So it may fail."""
        for each in programs:
            each.since_last_call()
        step()
        sites.wait_until_equal(ANNA)
        return not [line for each in programs for line in each.since_last_call()
                    if f"-u {ANNA}" in line and "mailbox path" not in line]

    def moves():
        with anna.imap(beijing) as imap:
            imap.select()
            uid = imap.uid("SEARCH", "ALL")[1][0].split()[-1]
            assert imap.uid("MOVE", uid, "Work")[0] == "OK"

    names = ["Work"]

    def makes_folder():
        names.append(f"Work/{len(names)}")
        with anna.imap(beijing) as imap:
            assert imap.create(names[-1])[0] == "OK"
        anna.appends(at=beijing, folder=names[-1])

    def renames():
        names.append(f"Job {len(names)}")
        with anna.imap(beijing) as imap:
            assert imap.rename(f'"{names[-2]}"', f'"{names[-1]}"')[0] == "OK"

    def subscribes():
        with anna.imap(beijing) as imap:
            change = imap.unsubscribe if imap.lsub()[1] != [None] else imap.subscribe
            assert change("Work")[0] == "OK"

    for step in (lambda: anna.gets_mail_by_lmtp(at=beijing),
                 lambda: change_flags(beijing.dovecot, ANNA, count=3, pause_seconds=0),
                 lambda: anna.appends(at=beijing, folder="Work"),
                 moves,
                 lambda: anna.deletes([ids.pop(1)], at=beijing),
                 lambda: anna.pops(at=beijing, delete=True),
                 makes_folder, renames, subscribes):
        assert any(is_quick(step) for _ in range(3))
    eventually(sites.cluster.says_all_mail_is_twice)
    assert ledger.lost(shanghai) == [] and ledger.undeleted(shanghai) == []


@pytest.mark.seconds(65)
def test_a_restart_spares_only_users_whose_changes_were_all_copied(sites, beijing, link, ledger):
    """The record does not know the flags of the copy, and no number shows a snapshot."""
    anna, li, home = ledger.client(ANNA), ledger.client(LI), beijing.dovecot
    sites.start(ANNA, LI, delay_ms=0, feed={"dovecot.sweep_cpu": 50, "feed.lease_ttl": "2s"})
    anna.gets_mail_by_lmtp(at=beijing)
    li.moves(li.appends(at=beijing, count=2)[:1], "Work", at=beijing)

    for end in (Feed.stop, Feed.crash):
        # A user may still rest before its last run. It needs that run after the restart, too.
        eventually(lambda: restart_costs_no_run(sites)
                   and (end == Feed.stop or restart_costs_no_run(sites, end)))
        link.cut("mail-*")
        change_flags(home, ANNA, count=1, pause_seconds=0)
        wait_for_sweeps(beijing.feed, 3)
        restart_feeds(sites, end, meanwhile=link.heal)
        sites.wait_until_equal(ANNA)

    # A name that changes back gives the old digest again.
    wait_until_quiet(sites)
    file = beijing.feed.lab.dir / f"{beijing.feed.name}.state/resume"
    eventually(lambda: LI.encode() in file.read_bytes())
    home.adm(f"mailbox rename -u {LI} Work Job")
    sites.wait_until_equal(LI)
    link.cut("mail-*")
    home.adm(f"mailbox rename -u {LI} Job Work")
    wait_for_sweeps(beijing.feed, 3)
    restart_feeds(sites, Feed.crash, meanwhile=link.heal)
    sites.wait_until_equal(LI)

    def save(text):
        home.adm(f"save -u {LI} -m Work", input=f"Subject: {text}\n\n{text}\n")

    snapshot = home.dir / "snapshot"
    wait_until_quiet(sites)  # cp fails if a lock file vanishes
    run("cp", "-a", home.home(LI), snapshot)
    save("before the accident")
    sites.wait_until_equal(LI)
    wait_until_quiet(sites)
    restart_feeds(sites, Feed.stop, meanwhile=lambda: (
        shutil.rmtree(home.home(LI)), snapshot.rename(home.home(LI)), save("after it")))
    eventually(lambda: sites.cluster.severity() not in ("ok", "blue"))
