"""Measurements for the full size. The small size runs them, and never judges the times."""
import os
import random
import smtplib
import time
from collections import namedtuple
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from lib.wait import TIMEOUT_SECONDS

SENDERS = 8
Delays = namedtuple("Delays", "p50_ms p99_ms arrived missing")


def processor_ms(*processes):
    """Returns the processor time that these processes and all their descendants have used."""
    def ticks(pid):
        try:
            fields = Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2].split()
            children = [child for file in Path(f"/proc/{pid}/task").glob("*/children")
                        for child in file.read_text().split()]
        except OSError:  # the process has ended, and its parent has its time
            return 0
        return sum(map(int, fields[11:15])) + sum(map(ticks, children))
    return sum(ticks(process.pid) for process in processes) * 1000 / os.sysconf("SC_CLK_TCK")


def peak_memory_kib(process):
    return int(Path(f"/proc/{process.pid}/status").read_text().split("VmHWM:")[1].split()[0])


def copy_delays(home, copy, users, rate, seconds, patience_seconds=TIMEOUT_SECONDS):
    """Delivers messages of 3 kB to random users of one Dovecot, and waits for them at another one.

    A delay is the time from LMTP's 250 to the file in the Maildir of the copy. The wait ends when
    no more message has arrived for `patience_seconds`.
    """
    began, accepted, delays = time.time(), {}, {}

    def send(first):
        with smtplib.LMTP("127.0.0.1", home.lmtp_port, "client.test",
                          timeout=TIMEOUT_SECONDS) as lmtp:
            for n in range(first, rate * seconds, SENDERS):
                time.sleep(max(0, began + n / rate - time.time()))
                subject = f"Subject: {began}-{n}\n"
                lmtp.sendmail("li@example.org", random.choice(users),
                              subject + "\n" + 40 * ("y" * 70 + "\n"))
                accepted[subject] = time.time()

    with ThreadPoolExecutor(SENDERS) as pool:
        list(pool.map(send, range(SENDERS)))
    progress = time.time()
    while len(delays) < len(accepted) and time.time() < progress + patience_seconds:
        time.sleep(2)  # a look at the files must not slow the copying down
        for subject, arrived in _arrivals(copy, users, began):
            if subject in accepted and subject not in delays:
                delays[subject], progress = 1000 * (arrived - accepted[subject]), time.time()
    assert delays, "No message has arrived."
    ordered = sorted(delays.values())
    return Delays(*(ordered[int(part * (len(ordered) - 1))] for part in (0.5, 0.99)),
                  len(delays), len(accepted) - len(delays))


def _arrivals(dovecot, users, since):
    for user in users:
        for name in ("new", "cur"):
            for file in dovecot.home(user).glob(f"Maildir/{name}/*"):
                try:
                    if (arrived := file.stat().st_ctime) >= since:
                        with file.open() as lines:
                            yield next(x for x in lines if x.startswith("Subject:")), arrived
                except FileNotFoundError:  # Dovecot has moved the file; the next look finds it
                    continue
