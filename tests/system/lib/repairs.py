"""The common parts of the tests of `repair` and `copy seed`."""
import contextlib
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import pytest

from lib.wait import eventually

# For Sites.choose_stores. The full size has each pair of versions, and each format.
RUNS = [0, *(pytest.param(run, marks=pytest.mark.full_only) for run in (1, 2, 3))]
WORK_FOLDER = "mailquorum-work-"


def start(sites, user, full, feed=None, **more):
    feed = {"feed.lease_ttl": "2s", **(feed or {})}  # a killed feed waits for its old lease
    sites.start(user, feed=feed, **more)


def listing(site, user, fields):
    return set(site.dovecot.fetch(user, fields))


def has_ended(cluster, user):
    return cluster.ask(f"home show {user}")["repair"] is None


def between_probes(look):
    """Returns the first result of look() without a probe folder, which must go again by itself.

    The first run of a feed makes that folder, and so does each refused run after it.
    """
    def without_a_probe():
        seen = look()
        assert WORK_FOLDER + "probe" not in str(seen), seen
        return [seen]
    return eventually(without_a_probe)[0]


def assert_a_clean_end(sites, user):
    """The order ends, the stores become equal, no folder has a message twice, and all is tidy."""
    eventually(lambda: has_ended(sites.cluster, user), seconds=120)
    sites.wait_until_equal(user)
    for site in sites:
        messages = between_probes(lambda: Counter(site.dovecot.fetch(user, "mailbox guid")))
        assert [message for message, n in messages.items() if n > 1] == []
        folders = between_probes(lambda: site.dovecot.adm(f"mailbox list -u {user}"))
        assert WORK_FOLDER not in folders


@contextlib.contextmanager
def _again_and_again(step, pause_seconds):
    """Repeats step(enough) in a thread, also after an OSError. The event `enough` ends it."""
    enough = threading.Event()

    def repeat():
        while not enough.wait(pause_seconds):
            with contextlib.suppress(OSError):
                step(enough)

    with ThreadPoolExecutor(1) as pool:
        steps = pool.submit(repeat)
        try:
            yield enough
        finally:
            enough.set()
    steps.result()


@contextlib.contextmanager
def mail_keeps_coming(client, at):
    """A refused message is no failure here. The ledger knows which ones were accepted."""
    before = len(client.accepted)
    with _again_and_again(lambda _: client.gets_mail_by_lmtp(at), pause_seconds=0.3):
        eventually(lambda: len(client.accepted) > before)
        yield


@contextlib.contextmanager
def inbox_stays_open(client, at):
    """The client asks for changes all the time, and logs in again when Dovecot ends its session."""
    opened = threading.Event()

    def poll(enough):
        with client.imap(at) as imap:
            imap.select("INBOX")
            opened.set()
            while not enough.wait(0.001):
                imap.noop()

    with _again_and_again(poll, pause_seconds=0.01):
        eventually(opened.is_set)
        yield


@contextlib.contextmanager
def feed_is_killed_when_mail_leaves(site, maildir):
    """Kills the feed and its helpers when this folder first loses a file, and starts it again."""
    def count():
        return sum(len(list(maildir.glob(f"{name}/*"))) for name in ("new", "cur"))

    def watch(enough):
        if count() < before:
            site.feed.kill()
            print(f"{site.feed.name} was killed with {count()} of {before} in {maildir.name}")
            site.feed.start()
            enough.set()

    before = count()
    with _again_and_again(watch, pause_seconds=0.002) as ended:
        yield
        eventually(ended.is_set, seconds=120)


def crash_feed_at_work(site, user, folder, within_seconds):
    """Kills the feed soon after a work folder with this pattern appears, and starts it again.

    Returns False if the order has ended before such a folder was seen.
    """
    top = site.dovecot.home(user) / "Maildir"

    def is_at_work():
        for _ in range(200):  # a folder may exist for a few milliseconds only
            if any(any(top.glob(start + WORK_FOLDER + folder)) for start in (".", "mailboxes/")):
                return True
            time.sleep(0.005)
        return False

    if eventually(lambda: is_at_work() and "at work"
                  or has_ended(site.cluster, user) and "ended", seconds=120) == "ended":
        return False
    time.sleep(site.feed.lab.random.uniform(0, within_seconds))
    site.feed.crash()
    site.feed.start()
    print(f"{site.feed.name} was killed at its work folder {folder}")
    return True
