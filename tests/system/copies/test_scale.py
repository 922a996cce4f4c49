"""1,000,000 messages in 2,000 mailboxes are copied from nothing; a huge Maildir delays nobody.

Both Dovecots share one disk here, so they do not sync it: the rate is that of the processors.
"""
import os
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from lib.dovecot import OWNER, versions
from lib.measure import copy_delays, peak_memory_kib, processor_ms
from lib.wait import eventually

HUGE = "huge@beijing.test"
FOLDERS = ("", *(f".Box{n}" for n in range(1, 10)))
FEED_KIB_MAX = 65536


def fill(dovecot, user, folders, count):
    """The user's mail appears at once: so many messages of 2 kB in each folder."""
    home = dovecot.make_directory(dovecot.dir / "new")
    for folder in folders:
        for name in ("", "cur", "new", "tmp"):
            dovecot.make_directory(home / "Maildir" / folder / name)
        for n in range(count):
            text = f"Subject: {n}\n\n" + 28 * ("y" * 70 + "\n")
            name = f"1700000000.M{n}P1.host{folder},S={len(text)},W={len(text) + 30}:2,S"
            with open(f"{home}/Maildir/{folder}/cur/{name}", "w") as file:
                file.write(text)
                os.fchown(file.fileno(), OWNER.pw_uid, OWNER.pw_gid)
    dovecot.replace_home(user, home)


@pytest.mark.seconds(50, full=1200)
def test_a_first_copy_is_whole_and_delays_nobody(sites, beijing, shanghai, cluster, lab, full):
    users = [f"u{n}@beijing.test" for n in range(200 if full else 4)]
    in_folder, in_huge, seconds = (500, 100_000, 20) if full else (20, 500, 1)
    messages = len(users) * len(FOLDERS) * in_folder
    hosts = (beijing.feed, beijing.dovecot, shanghai.feed, shanghai.dovecot)

    def left():
        return {store["store"]: store["messages_left"]
                for store in cluster.ask("copy status")["stores"]}.get("beijing")

    def wait_until_left(count):
        eventually(left, equals=count, seconds=1500 if full else 120)

    def delay_of_others_ms():
        delays = copy_delays(beijing.dovecot, shanghai.dovecot, users[:20], 5, seconds)
        assert delays.missing == 0
        return delays.p50_ms

    def huge_gets_mail():
        for _ in range(seconds):
            beijing.dovecot.deliver(HUGE)
            time.sleep(1)

    for site in sites:  # docs/performance.md has the figures of this version
        site.dovecot.version = versions()[0] if full else site.dovecot.version
    sites.start(*users, HUGE, format="maildir", dovecot="mail_fsync = never", paired=False,
                feed={"dovecot.sweep_interval": "10s" if full else "2s"})
    for user in users:
        fill(beijing.dovecot, user, FOLDERS, in_folder)
    wait_until_left(messages)

    began, before_ms = time.monotonic(), processor_ms(*hosts)
    sites.pair()
    wait_until_left(0)
    print(f"{messages} messages were copied, {messages / (time.monotonic() - began):.0f} a second, "
          f"with {(processor_ms(*hosts) - before_ms) / messages:.2f} ms of processor time each")
    assert sum(1 for _ in shanghai.dovecot.homes.rglob("[0-9]*,S=*")) == messages
    assert sites.differences(lab.random.choice(users)) == []

    alone = delay_of_others_ms()
    fill(beijing.dovecot, HUGE, [""], in_huge)
    if full:  # a small copy can end between two looks
        eventually(lambda: (shanghai.dovecot.home(HUGE) / "Maildir/cur").exists() and left() > 1000,
                   seconds=300)
    first = delay_of_others_ms()
    wait_until_left(0)
    with ThreadPoolExecutor() as pool:
        deliveries = pool.submit(huge_gets_mail)
        later = delay_of_others_ms()
        deliveries.result()
    wait_until_left(0)
    eventually(lambda: shanghai.dovecot.number(HUGE, "messages"), equals=in_huge + seconds)

    kib = max(peak_memory_kib(site.feed) for site in sites)
    print(f"a feed used at most {kib // 1024} MiB; p50 of other users: {alone:.0f} ms alone, "
          f"{first:.0f} ms beside the first copy of {in_huge} messages in one Maildir, "
          f"{later:.0f} ms while that one gets mail")
    if full:
        assert kib <= FEED_KIB_MAX
        # The huge user takes no lane of the others, but it does share the processors.
        assert max(first, later) <= 4 * alone
