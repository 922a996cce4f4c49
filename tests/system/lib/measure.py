"""Measurements for the full size. The small size runs them, and never judges the times."""
import contextlib
import imaplib
import itertools
import os
import smtplib
import time
from collections import namedtuple
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from statistics import median
from threading import Event

from lib.dovecot import PASSWORD
from lib.wait import TIMEOUT_SECONDS

SENDERS = 8
# growth_ms: from the median of the first third of the messages to that of the last third.
Delays = namedtuple("Delays", "p50_ms p99_ms growth_ms per_second arrived missing")
_flag_changes = itertools.count()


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
    """Delivers messages of 3 kB to one user after the other, and waits for them at the copy.

    A delay is the time from LMTP's 250 to the file in the Maildir of the copy. The wait ends when
    no more message has arrived for `patience_seconds`.
    """
    began, accepted, delays = time.time(), {}, {}

    def send(first):
        with smtplib.LMTP("127.0.0.1", home.lmtp_port, "client.test",
                          timeout=TIMEOUT_SECONDS) as lmtp:
            for n in range(first, int(rate * seconds), SENDERS):
                time.sleep(max(0, began + n / rate - time.time()))
                subject = f"Subject: {began}-{n}\n"
                lmtp.sendmail("li@example.org", users[n % len(users)],
                              subject + "\n" + 40 * ("y" * 70 + "\n"))
                accepted[subject] = time.time()

    with ThreadPoolExecutor(SENDERS) as pool:
        list(pool.map(send, range(SENDERS)))
    progress, last = time.time(), began
    while len(delays) < len(accepted) and time.time() < progress + patience_seconds:
        time.sleep(2)  # a look at the files must not slow the copying down
        for subject, arrived in _arrivals(copy, users[:len(accepted)], began):
            if subject in accepted and subject not in delays:
                delays[subject], progress = 1000 * (arrived - accepted[subject]), time.time()
                last = max(last, arrived)
    assert delays, "No message has arrived."
    ordered = sorted(delays.values())
    in_turn, third = [delays[x] for x in accepted if x in delays], len(delays) // 3 + 1
    return Delays(*(ordered[int(part * (len(ordered) - 1))] for part in (0.5, 0.99)),
                  median(in_turn[-third:]) - median(in_turn[:third]), len(delays) / (last - began),
                  len(delays), len(accepted) - len(delays))


def change_flags(dovecot, user, folder="INBOX", count=10, pause_seconds=1):
    """Changes a flag of the first message so often, in one session as a mail client does."""
    with imaplib.IMAP4("127.0.0.1", dovecot.imap_port, timeout=TIMEOUT_SECONDS) as imap:
        imap.login(user, PASSWORD)
        imap.select(folder)
        for _ in range(count):
            time.sleep(pause_seconds)
            flags = imap.fetch("1", "FLAGS")[1][0]
            # A keyword makes the end differ from the beginning. Maildir has room for 26.
            imap.store("1", "FLAGS", "()" if b"Seen" in flags else
                       rf"(\Seen k{next(_flag_changes) % 20})")


@contextlib.contextmanager
def clients_change_flags(dovecot, users, bursts_a_second, folder):
    """Meanwhile one user after the other changes ten flags, 1 s apart."""
    over, clients = Event(), []

    def start_clients():
        began = time.time()
        for n in itertools.count():
            if over.wait(began + n / bursts_a_second - time.time()):
                return
            clients.append(pool.submit(change_flags, dovecot, users[n % len(users)], folder))

    with ThreadPoolExecutor(int(15 * bursts_a_second) + 2) as pool:
        starter = pool.submit(start_clients)
        try:
            yield
        finally:
            over.set()
            starter.result()
    for client in clients:
        client.result()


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
